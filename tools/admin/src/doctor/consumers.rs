//! The check for groups whose offsets are outside the log, or that retention is about to overtake.

use std::collections::BTreeMap;

use jackdaw_client::{escape, human};

use super::facts::{Facts, NEAR_LIMIT, RETENTION_BYTES, RETENTION_MS};
use super::finding::{Finding, Severity};
use crate::groups::lag::PartitionLag;

/// A consumer that has read everything may still be this far behind: by the marker of the last transaction.
const MARKER_LAG: i64 = 1;
/// Each pair of a group and a topic can have a finding. Those beyond these limits are only counted.
const MAX_FINDINGS_PER_GROUP: usize = 100;
const MAX_FINDINGS: usize = 2_000;
/// The most abandoned groups that are named.
const NAMED_GROUPS: usize = 5;

pub(super) fn lag(facts: &Facts) -> Vec<Finding> {
    let (mut findings, mut omitted) = (Vec::new(), BTreeMap::<(Severity, String), (Finding, usize)>::new());
    for group in facts.groups.iter().filter(|group| !group.group.is_abandoned) {
        let name = &group.group.group;
        let severity = if group.group.members.is_empty() { Severity::Warning } else { Severity::Critical };
        let limit = MAX_FINDINGS.min(findings.len() + MAX_FINDINGS_PER_GROUP);
        for partitions in group.offsets.chunk_by(|one, other| one.topic == other.topic) {
            let by_retention = overtaken(name, severity, partitions).or_else(|| near_limit(facts, name, partitions));
            for it in by_retention.into_iter().chain(beyond_end(name, severity, partitions)) {
                if findings.len() < limit {
                    findings.push(it);
                } else {
                    omitted.entry((it.severity, it.kind.clone())).or_insert((it, 0)).1 += 1;
                }
            }
        }
    }
    findings.extend(omitted.into_values().map(|(first, count)| Finding {
        summary: format!("{count} more findings of this kind, the first: {}", first.summary),
        ..first
    }));
    findings.extend(abandoned(facts));
    findings
}

/// Only advice, because the offsets of such groups can stay for as long as their topics keep the unread records.
fn abandoned(facts: &Facts) -> Option<Finding> {
    let groups: Vec<_> = facts.groups.iter().filter(|group| group.group.is_abandoned).collect();
    let names: Vec<_> = groups.iter().take(NAMED_GROUPS).map(|it| escape::abbreviate(&it.group.group)).collect();
    let summary = match groups.len() {
        0 => return None,
        1 => "1 group has been inactive for longer than offsets.retention.minutes".to_owned(),
        count => format!("{count} groups have been inactive for longer than offsets.retention.minutes"),
    };
    let others = groups.len() - names.len();
    let others = if others > 0 { format!(" and {others} more") } else { String::new() };
    let advice = Finding::new(Severity::Advice, "abandoned-groups", summary)
        .with_evidence(format!("the offsets of {}{others} are kept for unread records or for a hold", names.join(", ")))
        .with_consequence("Their lag is not checked, and their offsets are evicted near a limit on groups.")
        .with_fix("Start their consumers, or delete the groups that are no longer used.");
    Some(advice)
}

/// `partitions` are those of one topic.
fn overtaken(group: &str, severity: Severity, partitions: &[PartitionLag]) -> Option<Finding> {
    let lost = |it: &PartitionLag| Some((it.partition, it.log_start_offset?.saturating_sub(it.current_offset?)));
    let lost: Vec<(i32, i64)> =
        partitions.iter().filter_map(lost).filter(|(_, records)| *records > MARKER_LAG).collect();
    let topic = &partitions.first().filter(|_| !lost.is_empty())?.topic;
    let records = lost.iter().map(|(_, records)| *records).fold(0, i64::saturating_add);
    let summary = format!("records of {topic} were deleted before group {} read them", escape::abbreviate(group));
    let finding = Finding::new(severity, "lag-beyond-retention", summary)
        .with_evidence(format!("its offsets in {} partitions are {records} records below the log start", lost.len()))
        .with_consequence("With auto.offset.reset=latest, its consumers also skip the records that are left.")
        .with_fix("Stop its consumers and reset it to the log start. Delete the group if it is no longer used.")
        .with_optional_command(reset_command(group, topic, lost.iter().map(|(partition, _)| *partition)));
    Some(finding)
}

/// `partitions` are those of one topic.
fn beyond_end(group: &str, severity: Severity, partitions: &[PartitionLag]) -> Option<Finding> {
    let beyond: Vec<&PartitionLag> = partitions.iter().filter(|it| it.beyond_end).collect();
    let PartitionLag { topic, partition, current_offset, log_end_offset, .. } = beyond.first()?;
    let (offset, end) = current_offset.zip(*log_end_offset)?;
    let others = if beyond.len() > 1 { format!("; {} partitions are affected", beyond.len()) } else { String::new() };
    let summary = format!("group {} has offsets beyond the end of {topic}", escape::abbreviate(group));
    let finding = Finding::new(severity, "offset-beyond-end", summary)
        .with_evidence(format!("its offset in partition {partition} is {offset}, but the log ends at {end}{others}"))
        .with_consequence("Its lag is unknown, and its consumers can skip records without an error.")
        .with_fix(
            "Stop its consumers. If the topic was recreated, reset the group to the log start. If the log was \
             truncated, use --timestamp with the time of the truncation instead.",
        )
        .with_optional_command(reset_command(group, topic, beyond.iter().map(|it| it.partition)));
    Some(finding)
}

/// The command that resets partitions to the log start, unless the group's name is too long to repeat.
fn reset_command(group: &str, topic: &str, partitions: impl Iterator<Item = i32>) -> Option<String> {
    (group.len() <= escape::MAX_REPEATED_BYTES).then(|| {
        let options: String = partitions.map(|partition| format!(" --partition {partition}")).collect();
        let names = format!("{} {}", escape::shell_word(group), escape::shell_word(topic));
        format!("jackdaw group reset --offset beginning{options} -- {names}")
    })
}

fn near_limit(facts: &Facts, group: &str, partitions: &[PartitionLag]) -> Option<Finding> {
    let topic = &partitions.first().filter(|first| facts.has_retention(&first.topic))?.topic;
    let near = |key: &'static str, unread: &dyn Fn(&PartitionLag) -> Option<f64>| {
        let limit = facts.config(topic, key).filter(|limit| *limit > 0)?;
        let lagging = partitions.iter().filter(|it| it.lag > Some(MARKER_LAG));
        let unread = lagging.filter_map(|it| Some((unread(it)?, it.partition)));
        let (most, partition) = unread.max_by(|one, other| one.0.total_cmp(&other.0))?;
        (most >= limit as f64 * NEAR_LIMIT).then_some((key, limit, most, partition))
    };
    let unread_bytes = |it: &PartitionLag| {
        let records = it.log_end_offset?.checked_sub(it.log_start_offset?).filter(|records| *records > 0)?;
        Some(facts.bytes(topic, it.partition)? as f64 * it.lag? as f64 / records as f64)
    };
    let has_arrived_recently = |it: &PartitionLag| {
        let recent = facts.recent_offsets.get(&(topic.to_string(), it.partition));
        recent.zip(it.current_offset).is_some_and(|(recent, offset)| *recent <= offset)
    };
    let by_time = near(RETENTION_MS, &|it| Some(it.lag_seconds.filter(|_| !has_arrived_recently(it))? * 1000.0));
    let (key, limit, most, partition) = by_time.or_else(|| near(RETENTION_BYTES, &unread_bytes))?;
    let in_words = |number: i64| match key {
        RETENTION_MS => human::duration(number),
        _ => indicatif::HumanBytes(number as u64).to_string(),
    };
    let summary = format!("group {} is near the retention limit of {topic}", escape::abbreviate(group));
    let raised = limit.max(most as i64).saturating_mul(2);
    let command = format!("jackdaw topic alter --config {key}={raised} {}", escape::last_argument(topic));
    let finding = Finding::new(Severity::Warning, "lag-near-retention", summary)
        .with_evidence(format!(
            "it is {} behind in partition {partition}, and {key} is {}",
            in_words(most as i64),
            in_words(limit)
        ))
        .with_consequence("Retention will delete records that the group has not read.")
        .with_fix("Start or add consumers, and extend the retention until the group has caught up.")
        .with_optional_command((!facts.is_mirrored(topic)).then_some(command));
    Some(finding)
}
