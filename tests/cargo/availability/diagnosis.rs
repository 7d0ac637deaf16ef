//! The findings of `doctor`: it names the cause of a long outage, and passes again within a minute of the repair.

use std::process::Command;

use jackdaw_test_support::broker::binary;
use jackdaw_test_support::{Cluster, commands};
use serde_json::Value;

use crate::topic::Topic;

/// These follow from the topics and the producers of the matrix, or end at the next periodic election of preferred leaders.
const UNRELATED: &[&str] = &["single-replica", "min-isr-too-high", "leader-imbalance", "tiny-batches", "metadata-loop"];
/// These outlast their cause by up to a minute.
const SYMPTOMS: &[&str] = &["logged-errors", "failed-requests"];

/// The findings that concern the event.
pub(crate) fn findings(cluster: &Cluster) -> Vec<Value> {
    let ended = commands::run(Command::new(binary()).args(["doctor", "--json", "-b", &cluster.bootstrap()]), "");
    let report: Value = serde_json::from_str(&ended.out).unwrap_or_else(|_| panic!("doctor has no report: {ended:?}"));
    let findings = report["findings"].as_array().unwrap();
    assert!(findings.is_empty() || ended.code == 1, "doctor passes with findings: {ended:?}");
    findings.iter().filter(|it| !has_kind(it, UNRELATED)).cloned().collect()
}

/// The findings that remain when those of past errors have ended.
pub(crate) fn lasting_findings(cluster: &Cluster) -> Vec<Value> {
    cluster.wait_for("doctor to report no recurring errors", |cluster| {
        let findings = findings(cluster);
        if findings.iter().any(|it| has_kind(it, SYMPTOMS)) {
            std::thread::sleep(std::time::Duration::from_secs(1));
            return None;
        }
        Some(findings)
    })
}

pub(crate) fn has_kind(finding: &Value, kinds: &[&str]) -> bool {
    kinds.iter().any(|kind| finding["kind"] == *kind)
}

/// Whether a finding names the topic or one of the faulty nodes, and none declares another node down.
pub(crate) fn names_cause(findings: &[Value], topic: Topic, faulty: &[i32]) -> bool {
    // Node ids have one digit.
    let names_node =
        |text: &str| faulty.iter().any(|id| ["node", "broker"].iter().any(|it| text.contains(&format!("{it} {id}"))));
    let text = |finding: &Value| format!("{} {}", finding["summary"], finding["evidence"]);
    let blames_another = findings.iter().any(|it| it["kind"] == "dead-node" && !names_node(&text(it)));
    !blames_another && findings.iter().map(text).any(|text| names_node(&text) || text.contains(&topic.name()))
}
