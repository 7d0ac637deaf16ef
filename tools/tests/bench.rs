//! `jackdaw bench` against a cluster.

use std::path::Path;
use std::process::Command;

use jackdaw_protocol::messages::ApiKey;
use jackdaw_test_support::commands::{self, Ended};
use jackdaw_test_support::fake::{FakeBroker, Reply};
use jackdaw_test_support::{Broker, ClusterOptions};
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

fn bench(broker: &Broker, arguments: &str, html: &Path) -> Ended {
    let mut command = Command::new(jackdaw_test_support::broker::binary());
    command.arg("bench").args(arguments.split(' ')).arg("--html").arg(html);
    commands::run(command.arg("--bootstrap-server").arg(broker.address().to_string()), "")
}

#[test]
fn every_benchmark_with_a_timeline_writes_a_self_contained_page() {
    let (broker, directory) = (Broker::shared(), tempfile::tempdir().unwrap());
    let path = directory.path().join("<script>.html");
    for (arguments, charts) in [
        ("produce --requests 50 --connections 2 --threads 2", 4),
        ("produce --requests 50 --acks 0", 2),
        ("consume --fill 64KiB --bytes 256KiB --fetch-size 32KiB", 4),
        ("latency --records 20 --warmup 2", 6),
        ("connect --count 5", 3),
        ("share --records 500 --consumers 1", 4),
    ] {
        let ended = bench(&broker, arguments, &path).expect(0);
        assert_eq!(ended.err, "", "progress is only for terminals");
        let page = std::fs::read_to_string(&path).unwrap();
        assert_eq!(page.matches("<figure").count(), charts, "{arguments}");
        assert!(page.contains("<polyline") && page.contains("Settings") && page.contains(arguments), "{arguments}");
        for forbidden in ["<script", "src=", "href=", "url(", "NaN"] {
            assert!(!page.contains(forbidden), "{arguments}: {forbidden}");
        }
    }
}

#[test]
fn a_report_that_cannot_be_written_fails_before_the_run() {
    let (broker, directory) = (Broker::shared(), tempfile::tempdir().unwrap());
    for path in [directory.path(), &directory.path().join("missing/report.html")] {
        let ended = bench(&broker, "produce --requests 1", path).expect(1);
        assert!(ended.out.is_empty() && ended.err.contains("cannot write the report"), "{ended:?}");
    }
    let mut start = Command::new(jackdaw_test_support::broker::binary());
    start.args(["bench", "start", "--html", "report.html", "--bootstrap-server", &broker.address().to_string()]);
    assert!(commands::run(start.args(["--", "true"]), "").expect(1).err.contains("--html works with produce"));
}

#[test]
fn a_failed_run_keeps_an_earlier_report_and_creates_none() {
    let (broker, directory) = (Broker::shared(), tempfile::tempdir().unwrap());
    let (earlier, new) = (directory.path().join("earlier.html"), directory.path().join("new.html"));
    std::fs::write(&earlier, "earlier").unwrap();
    for path in [&earlier, &new] {
        bench(&broker, "produce --requests 1 --replication-factor 9", path).expect(1);
    }
    assert_eq!(std::fs::read_to_string(earlier).unwrap(), "earlier");
    assert!(!new.exists());
}

#[test]
fn a_terminal_shows_the_progress_of_each_phase() {
    let (broker, binary) = (Broker::shared(), jackdaw_test_support::broker::binary());
    let arguments = format!("bench latency --records 20 --warmup 5 --bootstrap-server {}", broker.address());
    let line = format!("stty cols 100; '{}' {arguments} > /dev/null", binary.display());
    let mut script = Command::new("script");
    let shown =
        commands::run(script.args(["-qec", &line, "/dev/null"]).env("TERM", "xterm").env_remove("NO_COLOR"), "");
    for text in ["warm-up", "round trip", "end to end", "20/20 requests"] {
        assert!(shown.out.contains(text), "{text}: {shown:?}");
    }
}

#[test]
fn a_malformed_response_fails_the_run_with_an_error() {
    // Each follows the correlation id, and ends in an array that claims 2^32 - 2 entries.
    let after_zeros = |zeros: usize| [&vec![0; zeros][..], b"\xff\xff\xff\xff\x0f"].concat();
    let broker = Broker::shared();
    for (api, body, arguments) in [
        (ApiKey::Metadata, after_zeros(5), "produce --requests 1"),
        (ApiKey::CreateTopics, after_zeros(5), "produce --requests 1"),
        (ApiKey::ListOffsets, after_zeros(5), "produce --requests 1"),
        (ApiKey::DeleteTopics, after_zeros(5), "produce --requests 1"),
        (ApiKey::Produce, after_zeros(1), "produce --requests 1"),
        (ApiKey::Produce, after_zeros(1), "latency --records 1 --warmup 1"),
        (ApiKey::Fetch, after_zeros(11), "latency --records 1 --warmup 1"),
        (ApiKey::Fetch, after_zeros(11), "consume --fill 16KiB --bytes 32KiB"),
    ] {
        let (proxy, real) = (FakeBroker::listen(), broker.address());
        let mut command = Command::new(jackdaw_test_support::broker::binary());
        command.arg("bench").args(arguments.split(' ')).arg("--bootstrap-server").arg(proxy.address().to_string());
        proxy.answer(move |request| match request.forward(real) {
            Reply::Frame(frame) if request.api == api => Reply::Frame([&frame[..4], &body].concat().into()),
            reply => reply,
        });
        let ended = commands::run(&mut command, "").expect(1);
        assert!(ended.err.contains(&format!("{api:?} response")), "{arguments}: {ended:?}");
    }
}
