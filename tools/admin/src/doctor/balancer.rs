//! Checks of racks and of the balancer.

use std::collections::{BTreeMap, BTreeSet};

use jackdaw_balancer::{LEADER_RACKS, PINNED, plan};
use jackdaw_client::escape;

use super::facts::Facts;
use super::finding::{Finding, Severity};
use crate::health::examples;

pub(super) fn racks(facts: &Facts) -> Vec<Finding> {
    let brokers = || facts.status.nodes.iter().filter(|node| node.broker.is_some());
    let racks: BTreeMap<i32, &str> = brokers().filter_map(|node| Some((node.id, node.rack.as_deref()?))).collect();
    let running: BTreeSet<_> = brokers().filter(|node| node.is_serving()).filter_map(|it| racks.get(&it.id)).collect();
    let (mut concentrated, mut findings) = (Vec::new(), Vec::new());
    for topic in facts.topics.values() {
        let config = |name| facts.configs.get(&topic.name).and_then(|values| values.0.get(name)).map_or("", |it| it);
        for (index, partition) in topic.partitions.iter().filter(|_| config(PINNED) != "true") {
            let used: Option<BTreeSet<_>> = partition.replicas.iter().map(|id| racks.get(id)).collect();
            // The replica that a reassignment is adding is not in the ISR, and needs no rack of its own.
            if used.is_some_and(|used| used.len() < partition.in_sync.len().min(running.len())) {
                concentrated.push(format!("{}-{index}", topic.name));
            }
        }
        if let Some(rack) =
            plan::leader_racks(config(LEADER_RACKS)).iter().find(|it| racks.values().all(|rack| rack != it))
        {
            let summary = format!("topic {} prefers a rack without brokers", topic.name);
            let finding = Finding::new(Severity::Warning, "unknown-leader-rack", summary)
                .with_evidence(format!("{LEADER_RACKS} names {rack}, which is no broker's broker.rack"))
                .with_consequence("Its leaders are in other racks.")
                .with_fix(format!("Correct the topic's {LEADER_RACKS}."))
                .with_command(format!("jackdaw topic describe {}", escape::last_argument(&topic.name)));
            findings.push(finding);
        }
    }
    if !concentrated.is_empty() {
        let finding = Finding::new(Severity::Warning, "rack-violation", "replicas of a partition share a rack")
            .with_evidence(format!("these partitions could be in more racks: {}", examples(&concentrated)))
            .with_consequence("The failure of one rack takes several of their replicas.")
            .with_fix("Give every broker a broker.rack. Then reassign them, or set balancer.mode=heal.")
            .with_command("jackdaw cluster rebalance");
        findings.push(finding);
    }
    findings
}

pub(super) fn findings(facts: &Facts) -> Vec<Finding> {
    let Some(status) = &facts.balancer else { return Vec::new() };
    let mut findings = Vec::new();
    if status.paused {
        let finding = Finding::new(Severity::Warning, "balancer-paused", "the balancer is paused")
            .with_evidence("balancer.paused is true")
            .with_consequence("The replicas of a lost broker are not rebuilt, and full disks are not relieved.")
            .with_fix("Resume it when the maintenance is complete.")
            .with_command("jackdaw cluster balancer resume");
        findings.push(finding);
    }
    if status.blocked_replicas > 0 {
        let summary =
            format!("{} replicas stay on failed disks or on lost or cordoned brokers", status.blocked_replicas);
        let finding = Finding::new(Severity::Warning, "balancer-blocked", summary)
            .with_evidence(status.blocked_cause())
            .with_consequence("Their partitions have fewer replicas without those brokers or disks.")
            .with_fix("Remove the cause, or move them with `jackdaw broker drain`.")
            .with_command("jackdaw cluster balancer status");
        findings.push(finding);
    }
    findings
}
