//! Deletes a topic by mistake, and undeletes it. No loss is announced, so the ledger still requires all of its records.

use jackdaw_protocol::records::{BatchBuilder, Codec};

use super::nodes;
use crate::run::operator::clients::{ORDERS, STATE, Write};
use crate::run::operator::ledger::{Kind, Violation};
use crate::run::operator::shell::{BRIEFLY, Failure, Outcome, PATIENCE, until};
use crate::run::operator::step::{Modifier, Step};
use crate::run::operator::trial::{Checkpoints, Trial, within};

const OTHER_NAME: &str = "undeleted";

pub(super) fn run(trial: &mut Trial, step: &Step) -> Outcome {
    let (site, topic) = (trial.active, if step.has(Modifier::Compacted) { STATE } else { ORDERS });
    // An older binary lacks the command or its flag, and a mirror would copy the topic again.
    if !trial.is_intact(site)
        || !trial.shell.run("topic undelete -y -h")?.is_ok
        || trial.run(site, "mirror describe other --json")?.json().is_object()
    {
        return Ok(());
    }
    let Some(id) = id_of(trial, topic)? else { return Ok(()) };
    // An imported cluster has it disabled.
    trial.insist(site, "config set --all-brokers delete.topic.undo.enable=true")?;
    if step.has(Modifier::BrokerDown) {
        nodes::stop(trial, step);
    }
    // The newest checkpoint may lack the topic, or have another of its name.
    trial.checkpoints[site] = Checkpoints::Unknown;
    delete(trial, topic)?;
    if step.has(Modifier::Killed) {
        trial.clusters[site].kill();
    }
    if step.has(Modifier::Killed) || step.has(Modifier::Restarted) {
        nodes::restart(trial, site)?;
    }
    if step.has(Modifier::NameReused) {
        trial.insist(site, &format!("topic create {topic} --if-not-exists -r 1"))?;
        // This record is not owed. It has the offset of one that is.
        trial.retry(site, "produce", |trial, bootstrap| {
            within(BRIEFLY, Write::one(topic).send(bootstrap, BatchBuilder::new(Codec::None), trial.new_keys(1)))
        })?;
        undelete(trial, step, &id, OTHER_NAME)?;
        delete(trial, topic)?;
        delete(trial, OTHER_NAME)?;
    }
    undelete(trial, step, &id, topic)
}

fn id_of(trial: &Trial, topic: &str) -> Outcome<Option<String>> {
    Ok(trial.run(trial.active, &format!("topic describe {topic} --json"))?.json()[0]["id"].as_str().map(str::to_owned))
}

fn delete(trial: &Trial, topic: &str) -> Outcome {
    trial.insist(trial.active, &format!("topic delete {topic} --if-exists --yes"))
}

/// A stopped broker may have the only complete copy, so the command has to succeed only once all brokers run.
fn undelete(trial: &mut Trial, step: &Step, id: &str, name: &str) -> Outcome {
    let (site, line) = (trial.active, format!("topic undelete {id} --as {name} -y"));
    let mut output = trial.perform(site, step, &line)?;
    if output.is_ok && name == ORDERS {
        trial.produce(site, -1)?;
    }
    trial.start(site)?;
    let has_returned = until(PATIENCE, || {
        let exists = id_of(trial, name)?.as_deref() == Some(id);
        if !exists {
            output = trial.run(site, &line)?;
        }
        Ok(exists)
    })?;
    let message = format!("`jackdaw {line}` does not bring the topic back: {}", output.stderr.trim());
    if has_returned { Ok(()) } else { Err(Failure::Violation(Violation { kind: Kind::Lost, message })) }
}
