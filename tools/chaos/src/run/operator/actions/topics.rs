//! Changes of topics. A deletion that the operator requests counts as announced even if its command fails, because it may
//! have been applied in part.

use crate::run::operator::clients::{LATE, ORDERS, STATE, Write};
use crate::run::operator::ledger::Site;
use crate::run::operator::shell::{BRIEFLY, Outcome, items, sleep_ms, until};
use crate::run::operator::step::{Modifier, Step};
use crate::run::operator::trial::{Checkpoints, HOUR_MS, Trial};

pub(super) fn create(trial: &mut Trial, step: &Step) -> Outcome {
    if trial.perform(trial.active, step, &format!("topic create {LATE} --if-not-exists"))?.is_ok {
        trial.write(trial.active, Write { count: 5, ..Write::one(LATE) })?;
    }
    Ok(())
}

pub(super) fn recreate(trial: &mut Trial, step: &Step) -> Outcome {
    let site = trial.active;
    if !trial.is_intact(site) {
        return Ok(());
    }
    trial.ledger.announce_loss(site, |record| record.topic == ORDERS);
    (trial.checkpoints[site], trial.is_reset) = (Checkpoints::Unknown, [false; 2]);
    trial.perform(site, step, &format!("topic delete {ORDERS} --yes"))?;
    trial.prepare(site)?;
    // A broker that still has the deleted topic would acknowledge records into it.
    sleep_ms(500)
}

pub(super) fn trim(trial: &mut Trial, step: &Step) -> Outcome {
    let site = trial.site(step);
    for described in items(&trial.describe_orders(site)?["partitions"]) {
        let (Some(end), partition) = (described["end_offset"].as_i64(), &described["partition"]) else { continue };
        let offset = if step.has(Modifier::KeepTail) { (end - 3).max(0) } else { end };
        let trimmed =
            trial.perform(site, step, &format!("topic trim {ORDERS} -p {partition} --offset {offset} --yes"))?;
        if !trimmed.stderr.contains("POLICY_VIOLATION") {
            trial
                .ledger
                .announce_deletion(site, |it| it.topic == ORDERS && *partition == it.partition && it.offset < offset);
        }
    }
    Ok(())
}

pub(super) fn expire(trial: &mut Trial, step: &Step) -> Outcome {
    let line = format!("topic alter {ORDERS} -c retention.ms={} -y", 12 * HOUR_MS);
    let altered = trial.perform(trial.site(step), step, &line)?;
    if ["POLICY_VIOLATION", "UNKNOWN_TOPIC"].into_iter().any(|code| altered.stderr.contains(code)) {
        return Ok(());
    }
    // A mirror copies the setting, so it may apply to both clusters.
    let first_recent = trial.first_recent_key;
    (0..2).for_each(|site| trial.ledger.announce_loss(site, |it| it.topic == ORDERS && it.key < first_recent));
    trial.age_ms = 0;
    sleep_ms(600)
}

pub(super) fn compact(trial: &mut Trial, step: &Step) -> Outcome {
    let line = format!("topic alter {STATE} -c delete.retention.ms=1000 -c min.cleanable.dirty.ratio=0.0001 -y");
    trial.perform(trial.active, step, &line).map(drop)
}

/// Makes the step's broker the preferred leader of `orders`.
pub(super) fn reassign(trial: &mut Trial, step: &Step) -> Outcome {
    let (site, leader) = (trial.site(step), trial.broker(step));
    let cluster = &trial.clusters[site];
    let follower = cluster.brokers().into_iter().find(|index| *index != leader && !step.has(Modifier::OneReplica));
    let replicas: Vec<String> =
        [leader].into_iter().chain(follower).map(|index| cluster.nodes[index].id.to_string()).collect();
    trial.perform(site, step, &format!("topic reassign {ORDERS} --replicas {} --yes", replicas.join(","))).map(drop)
}

/// Only reorders the replicas, because a new one would be a copy of the leader.
pub(super) fn elect_each(trial: &Trial, site: Site) -> Outcome {
    if !trial.is_intact(site) || trial.clusters[site].brokers().len() < 2 {
        return Ok(());
    }
    let described = trial.describe_orders(site)?;
    let partitions = items(&described["partitions"]);
    for turn in 1..partitions.iter().map(|it| items(&it["replicas"]).len()).max().unwrap_or(0) {
        for partition in partitions {
            let replicas = items(&partition["replicas"]);
            let leader = replicas.iter().position(|id| *id == partition["leader"]).unwrap_or(0);
            let order = replicas.iter().cycle().skip(leader + turn).take(replicas.len());
            let (order, index) =
                (order.map(ToString::to_string).collect::<Vec<_>>().join(","), &partition["partition"]);
            trial.run(site, &format!("topic reassign {ORDERS} --partition {index} --replicas {order} --yes"))?;
        }
        until(BRIEFLY, || {
            trial.run(site, &format!("topic elect {ORDERS} --yes"))?;
            Ok(items(&trial.describe_orders(site)?["partitions"]).iter().all(|it| it["leader"] == it["replicas"][0]))
        })?;
        trial.check(site)?;
    }
    Ok(())
}
