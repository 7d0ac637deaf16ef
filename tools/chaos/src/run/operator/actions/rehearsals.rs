//! Restores onto a spare node that must cost no record: drills, undone restores, and first attempts.

use serde_json::Value;

use crate::run::operator::clients::{self, ORDERS, STATE};
use crate::run::operator::cluster::{Cluster, Role};
use crate::run::operator::ledger::{Kind, Violation};
use crate::run::operator::shell::{BRIEFLY, Outcome, Output, PATIENCE, items, until};
use crate::run::operator::trial::{Trial, within};

/// The flags with which a restore proceeds whatever the state of the bucket is.
const FORCED: &str = "--yes --accept-data-loss --without-authorizer --fence-running-cluster";

/// A single node with the settings of the active cluster.
struct Spare {
    cluster: Cluster,
    /// The options that name its configuration and the cluster in the bucket.
    options: String,
    id: String,
}

impl Spare {
    fn new(trial: &mut Trial, id: &str) -> Outcome<Spare> {
        let (name, settings) = (format!("spare{}", trial.new_keys(1)), trial.clusters[trial.active].settings.clone());
        let cluster = Cluster::new(&trial.shell, name, &[Role::Combined], settings)?;
        let options = format!("{} --cluster-id={id} --config {}", trial.store.config().url, cluster.configure(0)?);
        Ok(Spare { cluster, options, id: id.to_owned() })
    }

    fn restore(&self, trial: &Trial, flags: &str) -> Outcome<Output> {
        let (options, directory) = (&self.options, &self.cluster.nodes[0].name);
        trial.shell.run(&format!("cluster restore --from {options} --data-dir {directory} --brokers 1 --json {flags}"))
    }

    fn run(&self, trial: &Trial, line: &str) -> Outcome<Output> {
        trial.shell.run(&format!("{line} -b {}", self.cluster.nodes[0].address()))
    }

    /// Runs the restored node until it has uploaded two checkpoints. The second has the interval of its stamps, which
    /// shortens the next command's check that it has stopped.
    fn try_out(&mut self, trial: &Trial, summary: &Value) -> Outcome {
        self.cluster.start()?;
        let prefix = format!("{}/checkpoints/{}-", self.id, summary["owner"]);
        let mut round = 0;
        until(PATIENCE, || {
            round += 1;
            self.run(trial, &format!("topic create trial-{round}"))?;
            Ok(trial.store.keys().iter().filter(|key| key.starts_with(&prefix)).count() > 1)
        })?;
        self.cluster.kill();
        Ok(())
    }
}

/// Without a mistake, the drill must serve the uploaded records. The checks after each step show any harm to the active cluster.
pub(super) fn drill(trial: &mut Trial) -> Outcome {
    // An older binary has no drills.
    if !trial.is_intact(trial.active) || !trial.shell.run("cluster restore -h")?.stdout.contains("--drill") {
        return Ok(());
    }
    let id = trial.clusters[trial.active].id()?;
    let mut spare = Spare::new(trial, &id)?;
    let output = spare.restore(trial, "--drill")?;
    if !output.is_ok {
        return if trial.is_strict { output.require("cluster restore --drill").map(drop) } else { Ok(()) };
    }
    spare.cluster.start()?;
    let expected = Vec::from_iter(trial.uploaded.intersection(trial.ledger.owed(trial.active)));
    let is_complete = until(trial.progress_limit(), || {
        let found = within(BRIEFLY, clients::scan(&spare.cluster.bootstrap(), &[ORDERS, STATE]));
        Ok(found.is_ok_and(|found| expected.iter().all(|record| found.contains(*record))))
    })?;
    if trial.is_strict && !is_complete {
        return Err(Violation { kind: Kind::Lost, message: "the drill lacks uploaded records".to_owned() }.into());
    }
    spare.run(trial, "cluster confirm-restore --yes")?;
    spare.run(trial, &format!("topic delete {ORDERS} {STATE} --yes"))?;
    trial.strays.push(spare.cluster);
    Ok(())
}

pub(super) fn restore_and_undo(trial: &mut Trial) -> Outcome {
    let cluster = &trial.clusters[trial.active];
    if !trial.is_intact(trial.active) || cluster.logs()?.contains("this cluster is fenced") {
        return Ok(());
    }
    let id = cluster.id()?;
    let mut spare = Spare::new(trial, &id)?;
    let output = spare.restore(trial, FORCED)?;
    if output.is_ok {
        spare.try_out(trial, &output.json())?;
        let line = format!("cluster undo-restore --url {} --yes", spare.options);
        trial.shell.finish(trial.shell.start(&line)?, 3 * PATIENCE)?.require(&line)?;
    }
    Ok(())
}

/// Restores and starts the oldest checkpoint. Returns the owner number of the cluster that the operator wants instead.
pub(super) fn first_attempt(trial: &mut Trial, id: &str) -> Outcome<Option<u64>> {
    let mut spare = Spare::new(trial, id)?;
    let preview = spare.restore(trial, "--dry-run")?.json();
    let Some(oldest) = preview["checkpoints"][0]["checkpoint"].as_str() else { return Ok(None) };
    let output = spare.restore(trial, &format!("{FORCED} --checkpoint {oldest}"))?;
    if !output.is_ok {
        return Ok(None);
    }
    spare.try_out(trial, &output.json())?;
    let (original, second) = (preview["owner"].as_u64(), spare.restore(trial, "--dry-run")?.json());
    if second["owner"].as_u64() != original && choose(&second, original).is_none() {
        let message = "a second restore would repeat the first, without offering the original's checkpoint".to_owned();
        return Err(Violation { kind: Kind::Lost, message }.into());
    }
    Ok(original)
}

/// If a dry run requires a choice: the offered checkpoint of this owner, or else the newest.
pub(super) fn choose(preview: &Value, owner: Option<u64>) -> Option<&str> {
    let note = items(&preview["notes"]).iter().filter_map(Value::as_str).find(|it| it.contains("requires a choice"))?;
    let mut offered = note.split("--checkpoint ").skip(1).filter_map(|rest| rest.split(' ').next());
    offered.find(|id| owner.is_none_or(|owner| id.starts_with(&format!("{owner}-"))))
}
