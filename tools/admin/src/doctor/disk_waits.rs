//! Names the clients that run at the speed of a disk. That protects the other clients, so it is only advice.

use std::collections::BTreeMap;

use super::facts::Facts;
use super::finding::{Finding, Severity};
use crate::clients::Waited;

/// A client is reported if it has waited for this part of the last seconds.
const MIN_SHARE: f64 = 0.1;

/// One finding for each client, topic and direction, however many brokers and hosts it was seen on.
pub(super) fn findings(facts: &Facts) -> Vec<Finding> {
    let mut merged: BTreeMap<_, Vec<&Waited>> = BTreeMap::new();
    for it in facts.disk_waits.iter().filter(|it| it.share >= MIN_SHARE) {
        let wait = &it.wait;
        merged.entry((wait.is_read, &wait.topic, &wait.client_id, &wait.principal)).or_default().push(it);
    }
    merged.values().filter_map(|reports| finding(reports)).collect()
}

fn finding(reports: &[&Waited]) -> Option<Finding> {
    let Waited { broker, wait, share } = reports.iter().max_by(|one, other| one.share.total_cmp(&other.share))?;
    let client = if wait.client_id.is_empty() { "without an id" } else { wait.client_id.as_str() };
    let topic = wait.topic.as_ref().map_or("a topic that you may not describe".to_owned(), |it| format!("topic {it}"));
    let finding = if wait.is_read {
        Finding::new(Severity::Advice, "cold-reads", format!("client {client} waits for the disk to read {topic}"))
            .with_consequence("Its records are not in the page cache, so it reads at its share of the disk's speed.")
    } else {
        let summary = format!("client {client} is slowed by back-pressure on {topic}");
        Finding::new(Severity::Advice, "back-pressure", summary).with_consequence(
            "The topic is written at its share of the disk's speed, so its producers wait. That protects the latency of other \
             topics.",
        )
    };
    let more = if reports.len() > 1 { format!("; {} more reports", reports.len() - 1) } else { String::new() };
    let evidence = format!(
        "it waited for {:.0} % of the last seconds on broker {broker} ({} at {}{more})",
        share * 100.0,
        wait.principal,
        wait.host
    );
    Some(finding.with_evidence(evidence).with_fix(
        "None is needed. For more throughput, compress the records, spread the topic over more brokers or disks, or use faster disks.",
    ))
}
