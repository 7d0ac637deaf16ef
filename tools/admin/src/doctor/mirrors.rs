//! The check for mirrors that have failed, lag, leave something out, or lend their credentials.

use jackdaw_client::{escape, human, pattern};
use jackdaw_protocol::mirror_state::MirrorState;

use super::facts::Facts;
use super::finding::{Finding, Severity};
use crate::mirrors::condition::MAX_SILENCE_SECONDS;
use crate::mirrors::{Mirror, MirrorTopic};

/// The lag from which a mirror is reported, as in the alert `JackdawMirrorLagging`.
const MAX_LAG_SECONDS: f64 = 300.0;

pub(super) fn findings(facts: &Facts) -> Vec<Finding> {
    let mut findings = Vec::new();
    for mirror in &facts.mirrors {
        findings.extend(
            [failed(mirror), source_moved(mirror), split(mirror), lost(mirror), paused(mirror)].into_iter().flatten(),
        );
        findings.extend(lends_credentials(mirror));
        // An unreachable source explains the lag and the old offsets.
        match unreachable(mirror) {
            Some(finding) => findings.push(finding),
            None => findings.extend([lagging(mirror), offsets(mirror), skipped(mirror)].into_iter().flatten()),
        }
    }
    findings
}

/// The first of the topics that fulfil a condition, and the names of all.
fn topics(mirror: &Mirror, condition: impl Fn(&MirrorTopic) -> bool) -> Option<(&MirrorTopic, String)> {
    let found: Vec<&MirrorTopic> = mirror.topics.iter().filter(|topic| condition(topic)).collect();
    let names: Vec<&str> = found.iter().map(|topic| topic.name.as_str()).collect();
    Some((*found.first()?, pattern::some(&names)))
}

fn finding(mirror: &Mirror, severity: Severity, kind: &str, summary: &str) -> Finding {
    Finding::new(severity, kind, format!("mirror {} {summary}", mirror.name))
        .with_command(format!("jackdaw mirror describe {}", escape::last_argument(&mirror.name)))
}

fn problem(topic: &MirrorTopic) -> String {
    format!("{}: {}", topic.name, topic.problem().unwrap_or_else(|| topic.state.clone()))
}

fn failed(mirror: &Mirror) -> Option<Finding> {
    let (first, names) = topics(mirror, |topic| topic.is(MirrorState::Failed))?;
    let finding = finding(mirror, Severity::Critical, "mirror-failed", &format!("has failed for {names}"))
        .with_evidence(problem(first))
        .with_consequence("Nothing is copied to these topics. Their records are kept, and may be the only copy.")
        .with_fix(
            "Resume the mirror once the cause is fixed, rewind it to follow the source again, or fail over to keep \
             the local records.",
        );
    Some(finding)
}

fn source_moved(mirror: &Mirror) -> Option<Finding> {
    let (first, names) = topics(mirror, |topic| topic.is(MirrorState::Stopped) && topic.cause.is_some())?;
    let summary = format!("has stopped, but its source received records for {names}");
    let finding = finding(mirror, Severity::Critical, "mirror-source-moved", &summary)
        .with_evidence(problem(first))
        .with_consequence("Those records are only in the source, so the consumers of this cluster do not see them.")
        .with_fix("Move the remaining producers, produce those records again here, and then delete the mirror.");
    Some(finding)
}

fn split(mirror: &Mirror) -> Option<Finding> {
    let groups = mirror.active_groups.iter().filter(|(_, it)| it.has_source_members && it.has_local_members);
    let names = Vec::from_iter(groups.clone().map(|(name, _)| name.as_str()));
    let (first, group) = groups.clone().next()?;
    let summary = format!("has groups with members in both clusters: {}", pattern::some(&names));
    let topics = pattern::some(&Vec::from_iter(group.topics.iter().map(String::as_str)));
    let finding = finding(mirror, Severity::Warning, "mirror-group-in-both", &summary)
        .with_evidence(format!("{first} has offsets in {}", if topics.is_empty() { "no topic" } else { &topics }))
        .with_consequence("Each cluster assigns all partitions, so records are consumed twice.")
        .with_fix("Stop the members in one cluster. If the two are separate applications, rename one group.");
    Some(finding)
}

fn lost(mirror: &Mirror) -> Option<Finding> {
    let (first, names) = topics(mirror, |topic| !topic.is(MirrorState::Stopped) && topic.lost_offsets() > 0)?;
    let finding = finding(mirror, Severity::Warning, "mirror-lost-records", &format!("has missed records of {names}"))
        .with_evidence(format!(
            "the source deleted or lost {} offsets of {} before they were copied",
            first.lost_offsets(),
            first.name
        ))
        .with_consequence("Consumers of this cluster never see those records.")
        .with_fix("If they expired, raise the retention at the source, or the mirror's throttle. Otherwise check the source's log \
             for corruption, unless the topic is or was compacted.");
    Some(finding)
}

fn paused(mirror: &Mirror) -> Option<Finding> {
    let (first, names) = topics(mirror, |topic| topic.is(MirrorState::Paused))?;
    let finding = finding(mirror, Severity::Warning, "mirror-paused", &format!("is paused for {names}"))
        .with_evidence(format!("the state of {} is paused", first.name))
        .with_consequence("A failover loses the records since the pause, and the source's retention may delete them.")
        .with_fix("Resume the mirror.")
        .with_command(format!("jackdaw mirror resume {}", escape::last_argument(&mirror.name)));
    Some(finding)
}

fn lends_credentials(mirror: &Mirror) -> Option<Finding> {
    // A paused mirror forwards again when it is resumed, but a stopped one never does.
    let is_stopped = mirror.is(MirrorState::Stopped) && mirror.topics.iter().all(|it| it.is(MirrorState::Stopped));
    let broker = mirror.lending_brokers.first().filter(|_| !is_stopped)?;
    let finding =
        finding(mirror, Severity::Critical, "mirror-lends-credentials", "lends its credentials to every client")
            .with_evidence(format!("it forwards writes, and broker {broker} has no authorizer"))
            .with_consequence(
                "Every client of this cluster can write and commit at the source as the mirror's principal.",
            )
            .with_fix(
                "Set authorizer.class.name on all nodes and run `jackdaw mirror copy-acls`, or end the forwarding with \
             `jackdaw mirror alter --no-forward`.",
            );
    Some(finding)
}

fn unreachable(mirror: &Mirror) -> Option<Finding> {
    // A leader that has never reached the source has only an error.
    let is_silent = |topic: &MirrorTopic| {
        topic.is(MirrorState::Mirroring)
            && topic.partitions.iter().any(|it| {
                it.progress.last_contact_seconds.map_or(it.error.is_some(), |seconds| seconds > MAX_SILENCE_SECONDS)
            })
    };
    let of_poll = mirror.poll_error.clone().filter(|_| mirror.is(MirrorState::Mirroring));
    let evidence = of_poll.or_else(|| topics(mirror, is_silent).map(|(first, _)| problem(first)))?;
    let summary = format!("cannot read from its source {}", mirror.bootstrap_servers.join(","));
    let effect = if mirror.forward { "Forwarded writes and starting groups wait" } else { "The mirror falls behind" };
    let finding = finding(mirror, Severity::Critical, "mirror-source-unreachable", &summary)
        .with_evidence(evidence)
        .with_consequence(format!("{effect}. It continues by itself when the source responds again."))
        .with_fix("Check the source, the network and the mirror's credentials. If the source is lost, fail over.");
    Some(finding)
}

fn lagging(mirror: &Mirror) -> Option<Finding> {
    let (first, names) =
        topics(mirror, |topic| topic.is(MirrorState::Mirroring) && topic.progress.lag_seconds > Some(MAX_LAG_SECONDS))?;
    let behind = human::duration((first.progress.lag_seconds? * 1000.0) as i64);
    let fix = match mirror.throttle_bytes_per_second {
        Some(_) => "Unless it is still copying the existing records, raise its throttle.",
        None => "Unless it is still copying the existing records, check the network and the source's quotas.",
    };
    let finding = finding(mirror, Severity::Warning, "mirror-lagging", &format!("lags in {names}"))
        .with_evidence(format!("{} is {behind} behind the source", first.name))
        .with_consequence("A failover loses the records that are not copied yet.")
        .with_fix(fix);
    Some(finding)
}

fn offsets(mirror: &Mirror) -> Option<Finding> {
    let is_stale = mirror.offsets_age_seconds.is_none_or(|age| age > MAX_SILENCE_SECONDS);
    let error = mirror.offsets_error.as_ref().filter(|_| is_stale && mirror.is(MirrorState::Mirroring))?;
    let finding = finding(mirror, Severity::Warning, "mirror-offsets-stale", "cannot copy group offsets")
        .with_evidence(error)
        .with_consequence("After a failover, consumers reread records or start at their auto.offset.reset.")
        .with_fix("Check the source's coordinators, and that the mirror's principal has DESCRIBE on the groups.");
    Some(finding)
}

fn skipped(mirror: &Mirror) -> Option<Finding> {
    let (first, reason) = mirror.skipped_topics.first_key_value().filter(|_| mirror.is(MirrorState::Mirroring))?;
    let names = pattern::some(&mirror.skipped_topics.keys().map(String::as_str).collect::<Vec<_>>());
    let finding = finding(mirror, Severity::Warning, "mirror-skipped-topics", &format!("does not copy {names}"))
        .with_evidence(format!("{first}: {reason}"))
        .with_consequence("This cluster has no copy of these source topics.")
        .with_fix("Fix the cause, or alter the mirror's patterns so that they do not match these topics.");
    Some(finding)
}
