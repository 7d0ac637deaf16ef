//! The commands of mirrors. In each cluster, the mirror of the other one is named `other`.

use serde_json::Value;

use crate::run::operator::clients::{self, ORDERS, STATE, TOPICS};
use crate::run::operator::shell::{BRIEFLY, Failure, Outcome, PATIENCE, items, until};
use crate::run::operator::step::{Action, Modifier, Step};
use crate::run::operator::trial::{Checkpoints, Trial, within};

/// The standby's mirror; null if it has none or is down.
fn describe(trial: &Trial) -> Outcome<Value> {
    Ok(trial.run(trial.standby(), "mirror describe other --json")?.json())
}

fn is_stopped(mirror: &Value) -> bool {
    mirror["state"] == "stopped" || mirror["state"] == "stopping"
}

fn is_running(mirror: &Value) -> bool {
    mirror["state"].is_string() && !is_stopped(mirror)
}

fn source_addresses(trial: &Trial) -> Vec<String> {
    let source = &trial.clusters[trial.active];
    source.brokers().into_iter().rev().map(|index| source.nodes[index].address()).collect()
}

pub(super) fn create(trial: &mut Trial, step: &Step) -> Outcome {
    let (site, mut addresses) = (trial.standby(), source_addresses(trial));
    if step.has(Modifier::OneAddress) {
        addresses.truncate(1);
    }
    let options = [
        (step.action == Action::Failback, " --failback"),
        (step.has(Modifier::Throttled), " --throttle 10KiB"),
        (step.has(Modifier::NoGroups), " --no-groups"),
    ];
    let options: String = options.into_iter().filter_map(|(is_set, option)| is_set.then_some(option)).collect();
    let line = format!("mirror create other --from {} --topics *{options}", addresses.join(","));
    (trial.is_reset[site], trial.checkpoints[site]) = (false, Checkpoints::Unknown);
    trial.run(site, &format!("{line} --dry-run"))?;
    trial.perform(site, step, &format!("{line} --yes")).map(drop)
}

pub(super) fn copy_acls(trial: &mut Trial, step: &Step) -> Outcome {
    if trial.clusters[trial.active].settings.has_authorizer {
        trial.perform(trial.standby(), step, "mirror copy-acls other --yes")?;
    }
    trial.perform(trial.standby(), step, "mirror copy-quotas other --yes").map(drop)
}

pub(super) fn catch_up(trial: &Trial) -> Outcome {
    let (site, mirror, addresses) = (trial.standby(), describe(trial)?, source_addresses(trial));
    if !is_running(&mirror) {
        return Ok(());
    }
    if !addresses.iter().any(|address| items(&mirror["bootstrap_servers"]).iter().any(|known| known == address)) {
        trial.run(site, &format!("mirror alter other --from {}", addresses.join(",")))?;
    }
    if !mirror["throttle_bytes_per_second"].is_null() {
        trial.run(site, "mirror alter other --throttle 0")?;
    }
    if mirror["state"] == "paused" {
        trial.run(site, "mirror resume other")?;
    }
    let is_settled = |topic: &Value| topic["lag"] == 0 || topic["state"] == "failed";
    until(trial.progress_limit(), || Ok(items(&describe(trial)?["topics"]).iter().all(is_settled))).map(drop)
}

/// Promotes the standby or fails over to it, and moves the clients if its topics become writable.
pub(super) fn switch(trial: &mut Trial, step: &Step) -> Outcome {
    let (from, to) = (trial.active, trial.standby());
    if !trial.clusters[to].is_complete() {
        trial.start(to)?;
    }
    let mirror = describe(trial)?;
    if !is_running(&mirror) && !trial.is_strict {
        return Ok(());
    }
    // A mirror cannot know that the cluster at its addresses has been replaced.
    trial.strays.iter_mut().for_each(|stray| stray.kill());
    // A promotion does not cover what a forgotten producer writes after its last check.
    let acknowledged = trial.ledger.owed(from).clone();
    let copied = within(BRIEFLY, clients::scan(&trial.clusters[to].bootstrap(), &TOPICS)).unwrap_or_default();
    let verb = if step.action == Action::Promote { "promote --quiet 0s" } else { "failover" };
    let output = trial.perform(
        to,
        step,
        &format!("mirror {verb} other --yes --timeout {}s", trial.progress_limit().as_secs()),
    )?;
    if !output.is_ok && !is_stopped(&describe(trial)?) {
        return Ok(());
    }
    // Not even a failover may lose what was readable before it.
    trial.ledger.acknowledge(to, acknowledged.intersection(&copied).copied());
    if output.is_ok && step.action == Action::Promote {
        trial.ledger.acknowledge(to, acknowledged);
        trial.is_reset[to] |= trial.is_reset[from] && !items(&mirror["group_patterns"]).is_empty();
    }
    (trial.active, trial.age_ms) = (to, 0);
    let found =
        trial.retry(to, "read its records", |_, bootstrap| within(PATIENCE, clients::scan(bootstrap, &TOPICS)))?;
    let found = found.ok_or_else(|| Failure::Unchecked("cannot read what the mirror has copied".to_owned()))?;
    trial.ledger.fail_over(to, &found);
    trial.prepare(to)?;
    // The first cluster still has its state after a failback.
    if to == 0 { Ok(()) } else { trial.reset_share_group() }
}

/// The announcement is what the manual tells the operator to read: `diverged_at`, after a dry run.
pub(super) fn rewind(trial: &mut Trial, step: &Step) -> Outcome {
    let (site, timeout) = (trial.standby(), trial.progress_limit().as_secs());
    if !trial
        .perform(site, &Action::Rewind.into(), &format!("mirror rewind other --dry-run --timeout {timeout}s"))?
        .is_ok
    {
        return Ok(());
    }
    let mirror = describe(trial)?;
    for topic in items(&mirror["topics"]).iter().filter(|topic| topic["state"] == "failed") {
        let Some(name) = topic["name"].as_str() else { continue };
        // A topic that failed after the dry run has not been previewed yet.
        let line = format!("mirror rewind other {name} --timeout {timeout}s");
        if !trial.run(site, &format!("{line} --dry-run"))?.is_ok {
            continue;
        }
        let previewed = describe(trial)?;
        let Some(topic) = items(&previewed["topics"]).iter().find(|topic| topic["name"] == name) else { continue };
        // A second rewind may copy a compacted topic in full.
        let is_run_twice = step.has(Modifier::Repeated) || step.has(Modifier::Interrupted);
        if topic["cause"] != "diverged" || name == STATE && is_run_twice {
            trial.ledger.announce_loss(site, |record| record.topic == name);
        }
        for partition in items(&topic["partitions"]) {
            let Some(offset) = partition["diverged_at"].as_i64() else { continue };
            trial.ledger.announce_loss(site, |it| {
                it.topic == name && partition["partition"] == it.partition && it.offset >= offset
            });
        }
        trial.is_reset[site] &= name != ORDERS;
        trial.perform(site, step, &format!("{line} --yes"))?;
    }
    Ok(())
}

pub(super) fn follow_advice(trial: &mut Trial) -> Outcome {
    let (site, mirror) = (trial.standby(), describe(trial)?);
    if !is_running(&mirror) {
        return Ok(());
    }
    if trial.last_error.contains("failover") {
        return switch(trial, &Action::Failover.into());
    }
    for topic in TOPICS {
        if mirror["skipped_topics"][topic].as_str().is_some_and(|reason| reason.contains("delete")) {
            trial.ledger.announce_loss(site, |record| record.topic == topic);
            trial.is_reset[site] = false;
            trial.run(site, &format!("topic delete {topic} --yes"))?;
        }
    }
    if items(&mirror["topics"]).iter().any(|topic| topic["reason"].as_str().is_some_and(|it| it.contains("rewind"))) {
        rewind(trial, &Action::Rewind.into())?;
    }
    Ok(())
}
