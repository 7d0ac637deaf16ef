//! Tiered storage of the active cluster: enabling and disabling it, restores, and the ownership of the bucket.

use jackdaw_client::Client;
use jackdaw_protocol::messages::ResponseError;
use jackdaw_tiered::mock::{Fault, Op};
use serde_json::Value;

use super::rehearsals;
use crate::run::operator::clients::{ORDERS, SECRET};
use crate::run::operator::cluster::{Cluster, Role};
use crate::run::operator::ledger::{Kind, Record, Violation};
use crate::run::operator::shell::{BRIEFLY, Failure, Outcome, PATIENCE, items, sleep_ms, until};
use crate::run::operator::step::{Action, Modifier, Step};
use crate::run::operator::trial::{Checkpoints, Trial, within};

/// The newest offsets of a partition that are always within the local retention of `keep-tail`.
const TAIL_OFFSETS: i64 = 3;

pub(super) fn enable(trial: &mut Trial, step: &Step) -> Outcome {
    let local = if step.has(Modifier::KeepTail) { "local.retention.bytes=500" } else { "local.retention.ms=1" };
    let line = format!("topic alter {ORDERS} -c remote.storage.enable=true -c remote.upload.max.age.ms=200 -c {local}");
    trial.perform(trial.active, step, &line).map(drop)
}

/// Disabling announces the deletion of the records that are only remote, or past the local retention.
pub(super) fn disable(trial: &mut Trial, step: &Step) -> Outcome {
    let site = trial.active;
    let described = trial.describe_orders(site)?;
    if described["tiered"].is_null() {
        return Ok(());
    }
    let kept = if described["configs"]["local.retention.ms"] == "1" { 0 } else { TAIL_OFFSETS };
    let first_kept =
        |it: &Value| Some((it["end_offset"].as_i64()? - kept).max(it["tiered"]["local_start_offset"].as_i64()?));
    let starts: Option<Vec<i64>> = items(&described["partitions"]).iter().map(first_kept).collect();
    let Some(starts) = starts else { return Ok(()) };
    let line = format!("topic alter {ORDERS} -c remote.storage.enable=false -c remote.log.delete.on.disable=true -y");
    // After another failure, the change may have been applied.
    if !trial.perform(site, step, &line)?.stderr.contains("could lose local records") {
        trial
            .ledger
            .announce_deletion(site, |it| it.topic == ORDERS && Some(&it.offset) < starts.get(it.partition as usize));
    }
    Ok(())
}

/// Waits until all records are uploaded, and then until a checkpoint lists them.
pub(super) fn await_upload(trial: &mut Trial) -> Outcome {
    let (site, mut topic) = (trial.active, Value::Null);
    let is_uploaded =
        |it: &Value| it["end_offset"].as_i64() > Some(0) && it["tiered"]["tiered_end_offset"] == it["end_offset"];
    let is_done = until(trial.progress_limit(), || {
        topic = trial.describe_orders(site)?;
        Ok(topic["tiered"].is_null() || items(&topic["partitions"]).iter().all(is_uploaded))
    })?;
    if !is_done || topic["tiered"].is_null() || !trial.is_intact(site) {
        return if trial.is_strict {
            Err(Failure::Unchecked("the records are not uploaded".to_owned()))
        } else {
            Ok(())
        };
    }
    sleep_ms(400)?;
    let dry_run = restore_command(trial, &trial.clusters[site].id()?)? + " --dry-run";
    let ends =
        |topic: &Value| items(&topic["partitions"]).iter().map(|it| it["end_offset"].as_i64()).collect::<Vec<_>>();
    until(trial.progress_limit(), || {
        Ok(items(&trial.shell.run(&dry_run)?.json()["topics"]).iter().any(|it| ends(it) == ends(&topic)))
    })?;
    trial.uploaded = trial.ledger.owed(site).iter().filter(|record| record.topic == ORDERS).copied().collect();
    if trial.checkpoints[site] == Checkpoints::Unknown {
        trial.checkpoints[site] = Checkpoints::Newest;
    }
    Ok(())
}

pub(super) fn restore_command(trial: &Trial, cluster_id: &str) -> Outcome<String> {
    let cluster = &trial.clusters[trial.active];
    let (url, config, directory) = (trial.store.config().url, cluster.configure(0)?, &cluster.nodes[0].name);
    Ok(format!(
        "cluster restore --from {url} --cluster-id={cluster_id} --config {config} --data-dir {directory} --json"
    ))
}

/// Replaces the nodes of the active cluster with empty ones that are not started, and returns the cluster id.
fn lose_disks(trial: &mut Trial, step: &Step) -> Outcome<String> {
    let cluster = &mut trial.clusters[trial.active];
    let id = cluster.id()?;
    if step.has(Modifier::OldRunning) {
        let roles: Vec<Role> = cluster.nodes.iter().map(|node| node.role).collect();
        let name = format!("replacement{}", trial.strays.len());
        let replacement = Cluster::new(&trial.shell, name, &roles, cluster.settings.clone())?;
        trial.strays.push(std::mem::replace(cluster, replacement));
    }
    cluster.kill();
    (0..cluster.nodes.len()).try_for_each(|index| cluster.wipe(index))?;
    cluster.nodes.iter_mut().for_each(|node| node.wrong_setting = None);
    cluster.settings.cluster_id = Some(id.clone());
    (trial.age_ms, trial.is_reset) = (0, [false; 2]);
    Ok(id)
}

pub(super) fn recreate_cluster(trial: &mut Trial, step: &Step) -> Outcome {
    lose_disks(trial, step)?;
    start_empty(trial)
}

fn start_empty(trial: &mut Trial) -> Outcome {
    let site = trial.active;
    trial.ledger.announce_loss(site, |_| true);
    trial.checkpoints[site] = Checkpoints::Unknown;
    trial.start(site)?;
    trial.prepare(site)
}

pub(super) fn restore(trial: &mut Trial, step: &Step) -> Outcome {
    let (site, id) = (trial.active, lose_disks(trial, step)?);
    trial.store.heal();
    trial.has_store_fault = false;
    let original = if step.has(Modifier::SecondAttempt) { rehearsals::first_attempt(trial, &id)? } else { None };
    let cluster = &mut trial.clusters[site];
    let was_dedicated = std::mem::replace(&mut cluster.nodes[0].role, Role::Combined) == Role::Controller;
    if step.has(Modifier::DefaultSettings) {
        (cluster.settings.retention_ms, cluster.settings.has_authorizer) = (None, false);
    }
    let mut missing = None;
    if step.has(Modifier::MissingObject) {
        let segments = trial.store.keys().into_iter().filter(|key| key.starts_with(&id) && key.ends_with(".segment"));
        // The generation precedes the random part of the name.
        if let Some(newest) = segments.max_by_key(|key| key.rsplit('-').nth(1).and_then(|it| it.parse::<u64>().ok())) {
            trial.shell.note(&format!("deleting the object {newest}"));
            let bytes = trial.store.object(&newest);
            trial.store.set_object(&newest, None);
            missing = Some((newest, bytes));
        }
    }
    let mut line = restore_command(trial, &id)?;
    let preview = trial.shell.run(&format!("{line} --dry-run"))?.json();
    if let Some(oldest) = preview["checkpoints"][0]["checkpoint"].as_str().filter(|_| step.has(Modifier::Earlier)) {
        line += &format!(" --checkpoint {oldest}");
    } else if let Some(chosen) = rehearsals::choose(&preview, original) {
        line += &format!(" --checkpoint {chosen}");
    }
    line += " --yes";
    let mut output = trial.perform_offline(step, &mut line)?;
    if !output.is_ok {
        // An interrupted restore leaves a directory that is not empty.
        trial.clusters[site].wipe(0)?;
        output = trial.perform_offline(&Action::Restore.into(), &mut line)?;
    }
    if !output.is_ok {
        let has_checkpoint = trial.store.keys().iter().any(|key| key.starts_with(&format!("{id}/checkpoints/")));
        let has_records = !trial.uploaded.is_disjoint(trial.ledger.owed(site));
        if has_checkpoint && has_records && trial.checkpoints[site] != Checkpoints::Unknown {
            let message = format!("uploaded records cannot be restored: {}", output.stderr.trim());
            return Err(Violation { kind: Kind::Lost, message }.into());
        }
        trial.clusters[site].wipe(0)?;
        return start_empty(trial);
    }
    let summary = output.json();
    announce_restore(trial, step, &summary)?;
    // An old cluster that is still running may have uploaded later segments. The restore then reports a gap, at which consumers stop.
    let is_gap = |loss: &Value| loss["reason"].as_str().is_some_and(|reason| reason.contains("until it returns"));
    if let Some((key, bytes)) = missing.filter(|_| items(&summary["losses"]).iter().any(is_gap)) {
        trial.shell.note(&format!("the object {key} returns"));
        trial.store.set_object(&key, bytes);
    }
    trial.start(site)?;
    trial.prepare(site)?;
    trial.reset_share_group()?;
    if was_dedicated {
        trial.perform(site, &Action::Restore.into(), "broker drain 1 --yes")?;
    }
    if summary["acls"].as_u64() > Some(0) && !line.contains("--without-authorizer") {
        check_denied(trial)?;
    }
    Ok(())
}

/// A restore announces the loss of every record outside the offsets that it lists. Without a mistake, it must list all uploaded ones.
fn announce_restore(trial: &mut Trial, step: &Step, summary: &Value) -> Outcome {
    let site = trial.active;
    let topics =
        summary["topics"].as_array().ok_or_else(|| Failure::Unchecked("the restore lists no topics".to_owned()))?;
    let listed = |record: &Record, field: &str| {
        let topic = topics.iter().find(|topic| topic["topic"] == record.topic)?;
        topic["partitions"][record.partition as usize][field].as_i64()
    };
    let is_same_log = match std::mem::replace(&mut trial.checkpoints[site], Checkpoints::Unknown) {
        Checkpoints::All => true,
        Checkpoints::Newest => !step.has(Modifier::Earlier),
        Checkpoints::Unknown => false,
    };
    // Records may have been replaced since their upload.
    trial.uploaded.retain(|record| trial.ledger.owed(site).contains(record));
    if items(&summary["losses"]).is_empty() {
        trial.ledger.roll_back(site, |it| Some(it.offset) >= listed(it, "end_offset"));
    }
    trial.ledger.announce_deletion(site, |it| Some(it.offset) < listed(it, "log_start_offset"));
    trial.ledger.announce_loss(site, |it| !is_same_log || Some(it.offset) >= listed(it, "end_offset"));
    if trial.is_strict && trial.ledger.owed(site).is_empty() {
        return Err(Failure::Unchecked("the restore lists no records".to_owned()));
    }
    if trial.is_strict {
        trial.ledger.acknowledge(site, std::mem::take(&mut trial.uploaded));
    }
    Ok(())
}

fn check_denied(trial: &Trial) -> Outcome {
    let bootstrap = trial.clusters[trial.active].bootstrap();
    match within(PATIENCE, async { Client::connect(&bootstrap).await?.topic(SECRET).await }) {
        Err(error) if error.code() == Some(ResponseError::TopicAuthorizationFailed) => Ok(()),
        Err(error) if !error.is_unknown_topic() => Err(error.into()),
        _ => {
            let message = format!("the restore listed the ACL that denies topic {SECRET}, but it is not enforced");
            Err(Violation { kind: Kind::Exposed, message }.into())
        }
    }
}

pub(super) fn confirm_restore(trial: &mut Trial, step: &Step) -> Outcome {
    // An older binary has no such command, and needs none.
    if trial.shell.run("cluster confirm-restore -h")?.is_ok {
        trial.perform(trial.active, step, "cluster confirm-restore --yes")?;
    }
    Ok(())
}

pub(super) fn wrong_prefix(trial: &mut Trial, step: &Step) -> Outcome {
    let (site, index) = (trial.site(step), trial.broker(step));
    let node = &mut trial.clusters[site].nodes[index];
    node.wrong_setting = Some(format!("remote.log.storage.url={}-typo", trial.store.config().url));
    node.stop()?;
    trial.start(site)?;
    trial.run(site, "topic elect --yes").map(drop)
}

pub(super) fn deny_list(trial: &mut Trial) {
    trial.store.inject(Op::List, "", Fault::Down);
    trial.has_store_fault = true;
}

/// Takes the bucket over in the way that the log of a fenced cluster advises.
pub(super) fn follow_advice(trial: &Trial) -> Outcome {
    let (cluster, mut advice) = (&trial.clusters[trial.active], None);
    sleep_ms(600)?;
    until(BRIEFLY / 3, || {
        let is_advice = |line: &&str| line.contains("this cluster is fenced") && !line.contains("logs why");
        // Lines begin with their time.
        advice = cluster.logs()?.lines().filter(is_advice).max().map(str::to_owned);
        Ok(advice.is_some())
    })?;
    let Some(advice) = advice else { return Ok(()) };
    let word_after = |prefix: &str| {
        let (_, rest) = advice.split_once(prefix)?;
        rest.split(|it: char| !it.is_ascii_alphanumeric() && it != '-').next().map(str::to_owned)
    };
    let (id, url, config) = (cluster.id()?, trial.store.config().url, cluster.configure(0)?);
    if let Some(token) = word_after("--new-owner ") {
        let line =
            format!("cluster abandon-bucket --url {url} --cluster-id={id} --new-owner {token} --config {config} --yes");
        trial.shell.finish(trial.shell.start(&line)?, 2 * BRIEFLY)?;
    } else if let Some(number) = word_after("delete the object owners/") {
        trial.shell.note(&format!("deleting the object owners/{number}"));
        trial.store.set_object(&format!("{id}/owners/{number}"), None);
    }
    Ok(())
}
