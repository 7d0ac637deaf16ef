//! Files that start Apache Kafka, such as generated ones that spell out every default. Each fixture names its source.

use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::broker::repository;
use jackdaw_test_support::{Options, requests};

use crate::configs;

const KRAFT: &str = "process.roles=broker,controller\nnode.id=1";
const ZOOKEEPER: &str = "broker.id=0\nzookeeper.connect=localhost:2181";
/// Kafka 4 rejects these topic settings too.
const REMOVED: [&str; 3] =
    ["message.downconversion.enable", "message.format.version", "message.timestamp.difference.max.ms"];

fn defaults(resource: &str, version: &str) -> String {
    let path = repository().join(format!("tests/cargo/behavior/kafka_defaults/{resource}-{version}.properties"));
    std::fs::read_to_string(path).unwrap()
}

#[test]
fn a_broker_and_a_topic_work_with_every_default_of_kafka_spelled_out() {
    for (version, mode) in [("2.8", ZOOKEEPER), ("2.8", KRAFT), ("3.9", ZOOKEEPER), ("3.9", KRAFT), ("4.4", KRAFT)] {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, format!("{}{mode}\nlisteners=PLAINTEXT://127.0.0.1:0\n", defaults("broker", version)))
            .unwrap();
        let broker = Options::new().argument("--config").argument(file.path().display()).start();
        let (mut client, topic) = (broker.client(), defaults("topic", version));
        let pairs = topic.lines().filter(|line| !line.starts_with('#')).map(|line| line.split_once('=').unwrap());
        let pairs: Vec<_> = pairs.filter(|(name, _)| !REMOVED.contains(name)).collect();
        requests::create_topic_with(&mut client, "orders", 1, &pairs);
        requests::produce(&mut client, "orders", 0, &Batch::of(["first"]));
        assert_eq!(requests::texts(&mut client, "orders", 0), ["first"]);
        broker.wait_for_log("replica.fetch.max.bytes is raised to 1048588");
        assert!(version != "4.4" || !broker.said().contains("unknown setting"), "{version}: {}", broker.said());
    }
}

#[test]
fn only_the_retention_time_that_applies_must_be_valid() {
    let broker = Options::new().set("log.retention.hours", 0).set("log.retention.minutes", 10).start();
    broker.wait_for_log("log.retention.hours=0 has no effect, because log.retention.minutes overrides it");
    requests::create_topic(&mut broker.client(), "orders", 1);
    assert_eq!(configs::topic_value(&mut broker.client(), "orders", "retention.ms"), "600000");
    let output = Options::new().set("log.retention.hours", 1).set("log.retention.minutes", 0).refused();
    assert!(String::from_utf8_lossy(&output.stderr).contains("log.retention.minutes=0 must be at least 1"));
}
