//! Diskless topics and backups in the bucket, outages of the store, and the final check for orphans.

use jackdaw_tiered::mock::{Fault, Op};
use serde_json::Value;

use super::{bucket, traffic};
use crate::run::operator::clients::{ORDERS, STATE};
use crate::run::operator::ledger::{Kind, Violation};
use crate::run::operator::shell::{Failure, Outcome, PATIENCE, items, until};
use crate::run::operator::step::{Action, Modifier, Step};
use crate::run::operator::trial::Trial;

const FAULTS: [Fault; 6] =
    [Fault::Down, Fault::Hang, Fault::Throttle, Fault::LoseResponse, Fault::Corrupt, Fault::Missing];

pub(super) fn switch_diskless(trial: &mut Trial, step: &Step) -> Outcome {
    let (site, is_enabled) = (trial.active, step.action == Action::DisklessOn);
    for topic in [ORDERS, STATE] {
        trial.perform(site, step, &format!("topic alter {topic} -c diskless.enable={is_enabled} -y"))?;
    }
    let must_upload = is_enabled && trial.is_strict;
    if must_upload && !until(PATIENCE, || trial.produce(site, -1).and_then(|()| Ok(diskless_objects(trial)? > 0)))? {
        return Err(Failure::Unchecked("the leaders upload no diskless object".to_owned()));
    }
    Ok(())
}

fn diskless_objects(trial: &Trial) -> Outcome<usize> {
    let directory = format!("{}/diskless/", trial.clusters[trial.active].id()?);
    Ok(trial.store.keys().iter().filter(|key| key.starts_with(&directory)).count())
}

pub(super) fn switch_backups(trial: &mut Trial, step: &Step) -> Outcome {
    let is_enabled = step.action == Action::RemoteBackupOn;
    trial.may_back_up |= is_enabled;
    let line = format!("config set --all-brokers log.remote.backup.enable={is_enabled} -y");
    trial.perform(trial.active, step, &line).map(drop)
}

/// Waits until a checkpoint lists all records of the compacted topic.
pub(super) fn await_backup(trial: &mut Trial) -> Outcome {
    let site = trial.active;
    let dry_run = bucket::restore_command(trial, &trial.clusters[site].id()?)? + " --dry-run";
    let end = |topic: &Value| topic["partitions"][0]["end_offset"].as_i64();
    let is_done = until(trial.progress_limit(), || {
        let wanted = end(&trial.run(site, &format!("topic describe {STATE} --json"))?.json()[0]);
        let summary = trial.shell.run(&dry_run)?.json();
        Ok(items(&summary["topics"]).iter().any(|it| it["topic"] == STATE && end(it) == wanted))
    })?;
    if is_done {
        trial.uploaded.extend(trial.ledger.owed(site).iter().filter(|record| record.topic == STATE));
    } else if trial.is_strict {
        return Err(Failure::Unchecked(format!("topic {STATE} is not backed up")));
    }
    Ok(())
}

/// The cluster counts as intact meanwhile, because writes must not depend on the store.
pub(super) fn outage(trial: &mut Trial) -> Outcome {
    let fault = FAULTS[trial.new_keys(1) as usize % FAULTS.len()];
    trial.shell.note(&format!("the store has the fault {fault:?}"));
    trial.store.inject(Op::Any, "", fault);
    trial.produce(trial.active, -1)?;
    traffic::transact(trial, &Step { action: Action::Transact, modifiers: [Modifier::Compacted].into() })?;
    trial.store.heal();
    trial.has_store_fault = false;
    Ok(())
}

/// Waits until the active cluster has deleted its unused objects. A fenced cluster deletes nothing.
pub(super) fn check_orphans(trial: &mut Trial) -> Outcome {
    trial.strays.clear();
    trial.run(trial.active, "cluster confirm-restore --yes")?;
    // This purges the deleted topics.
    trial.run(trial.active, "config set --all-brokers log.discarded.retention.ms=0 -y")?;
    let cluster = &trial.clusters[trial.active];
    let (url, id, config) = (trial.store.config().url, cluster.id()?, cluster.configure(0)?);
    let verify = format!("log verify --remote {url} --cluster-id={id} --config {config} --no-records --format json");
    let (mut unreferenced, mut diskless) = (None, 0);
    let is_swept = until(PATIENCE, || {
        let count = |line: &str| serde_json::from_str::<Value>(line).ok()?["unreferenced_objects"].as_u64();
        let report = trial.shell.run(&verify)?.stdout;
        unreferenced = report.lines().find_map(count).filter(|_| !report.contains("(deleted)"));
        diskless = diskless_objects(trial)?;
        Ok((unreferenced, diskless) == (Some(0), 0)
            || trial.run(trial.active, "doctor")?.stdout.contains("[tiering-fenced]"))
    })?;
    match unreferenced {
        _ if is_swept => Ok(()),
        None => Err(Failure::Unchecked(format!("`jackdaw {verify}` printed no report, or one with a deleted topic"))),
        Some(count) => {
            let message = format!("the sweeper has left {count} unreferenced and {diskless} diskless objects");
            Err(Violation { kind: Kind::Orphan, message }.into())
        }
    }
}
