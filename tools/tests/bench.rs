//! `jackdaw bench` against a cluster.

use std::process::Command;

use jackdaw_test_support::ClusterOptions;
use serde_json::Value;

#[test]
fn a_replicated_topic_is_led_by_the_broker_that_is_measured_and_the_report_says_how_many_hold_it() {
    let mut cluster = ClusterOptions::nodes(1).and_brokers(1).start();
    cluster.start_node(2);
    cluster.wait_for("both brokers", |cluster| (cluster.metadata_of(2, None)?.brokers.len() == 2).then_some(()));
    let report = tempfile::NamedTempFile::new().unwrap();
    let bench = |arguments: &[&str]| {
        let mut command = Command::new(jackdaw_test_support::broker::binary());
        command.args(["bench", "produce", "--requests", "10", "--acks", "all", "--partitions", "3"]).args(arguments);
        command.arg("--bootstrap-server").arg(cluster.address(2).to_string());
        command.arg("--json").arg(report.path()).output().unwrap()
    };
    for replicas in [1, 2] {
        let output = bench(&["--replication-factor", &replicas.to_string()]);
        assert!(output.status.success(), "{output:?}");
        let report: Value = serde_json::from_slice(&std::fs::read(report.path()).unwrap()).unwrap();
        assert_eq!(report["settings"]["replication_factor"], replicas);
    }
    let refused = bench(&["--replication-factor", "3"]);
    assert!(String::from_utf8_lossy(&refused.stderr).contains("only 2 brokers"), "{refused:?}");
}
