//! The checks after an event: no record is lost, and no alarm is false.

use std::collections::BTreeMap;
use std::process::Command;

use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::broker::binary;
use jackdaw_test_support::{Cluster, commands};
use serde_json::Value;

use crate::diagnosis;
use crate::traffic::{Ack, Partition};

/// The alarms that an event justifies.
#[derive(Default)]
pub(crate) struct Alarms {
    /// Kinds of the doctor's findings.
    pub(crate) findings: &'static [&'static str],
    /// Parts of the lines that are logged as errors.
    pub(crate) errors: &'static [&'static str],
}

pub(crate) fn check_records(cluster: &Cluster, (topic, index): Partition, acks: &[Ack]) {
    // With acks=1, the last records may not be committed yet. This one commits them.
    cluster.produce(&topic.name(), index, &Batch::of(["end"]));
    let records = cluster.read_all(&topic.name(), index);
    let stored: BTreeMap<_, _> = records.iter().map(|it| (it.offset, it.text())).collect();
    let lost = acks.iter().filter(|it| stored.get(&it.offset).is_none_or(|value| *value != it.value));
    let offsets: Vec<_> = lost.map(|it| it.offset).collect();
    assert!(offsets.is_empty(), "{}-{index} lacks the acknowledged records at {offsets:?}", topic.name());
}

/// `output` is all that the nodes have logged.
pub(crate) fn check_alarms(cluster: &Cluster, output: &str, justified: &Alarms) {
    let jackdaw = |arguments: &[&str]| {
        commands::run(Command::new(binary()).args(arguments).args(["-b", &cluster.bootstrap()]), "")
    };
    let health = jackdaw(&["cluster", "health", "--wait", "30s"]).expect(0);
    let warnings = health.out.lines().chain(health.err.lines()).filter(|it| it.contains("warning"));
    let errors =
        output.lines().filter(|line| line.contains(" ERROR ") && !justified.errors.iter().any(|it| line.contains(it)));
    let mut alarms: Vec<_> = warnings.chain(errors).map(str::to_owned).collect();

    let findings = diagnosis::lasting_findings(cluster);
    alarms.extend(findings.iter().filter(|it| !diagnosis::has_kind(it, justified.findings)).map(Value::to_string));
    assert!(alarms.is_empty(), "false alarms:\n{}", alarms.join("\n"));
}
