//! What `topic describe`, the doctor and the metrics report that a restore would lose.

use jackdaw_protocol::extensions::fields::{self, Extended};
use jackdaw_protocol::messages::DescribeTieringRequest;
use jackdaw_test_support::scrape::{LISTENER, Scrape};
use jackdaw_test_support::{Cluster, ClusterOptions};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::numbered;

fn with_store(options: ClusterOptions, bucket: &TempDir) -> ClusterOptions {
    options
        .set(LISTENER.0, LISTENER.1)
        .set("remote.log.storage.url", format!("file://{}", bucket.path().display()))
        .set("remote.log.manager.task.interval.ms", 20)
        .set("remote.log.checkpoint.interval.ms", 20)
}

fn wait_loss(cluster: &Cluster, topic: &str, loss: &str) {
    cluster.wait_for(&format!("{topic} to lose {loss}"), |cluster| {
        let output = cluster.try_jackdaw(&["topic", "describe", topic]).unwrap_or_else(|output| output);
        output.contains(&format!("\nrestore  would lose {loss}")).then_some(())
    });
}

#[test]
fn each_topic_shows_its_loss_and_an_uncovered_one_does_not_fail_the_doctor() {
    let bucket = TempDir::new().unwrap();
    let cluster = with_store(ClusterOptions::nodes(1), &bucket).start();
    cluster.create_topic("plain", 1, 1, &[]);
    cluster.create_topic("saved", 1, 1, &[("remote.backup.enable", "true"), ("remote.backup.interval.ms", "1000")]);
    cluster.create_topic("tiered", 1, 1, &[("remote.storage.enable", "true"), ("remote.upload.max.age.ms", "100")]);
    for (topic, loss) in [("plain", "everything"), ("saved", "nothing"), ("tiered", "nothing")] {
        cluster.produce(topic, 0, &numbered(0, 3));
        wait_loss(&cluster, topic, loss);
    }
    cluster.jackdaw(&["config", "set", "--topic=tiered", "remote.upload.max.age.ms=3600000"]);
    cluster.produce("tiered", 0, &numbered(3, 3));
    wait_loss(&cluster, "tiered", "the last ");

    let scrape = Scrape::of(&cluster.said(1));
    let gauge = |name: &str, topic: &str| scrape.get(&format!(r#"jackdaw_restore_{name}{{topic="{topic}"}}"#));
    assert_eq!([gauge("loss_seconds", "plain"), gauge("loss_seconds", "saved")], [Some(f64::INFINITY), Some(0.0)]);
    assert!((0.001..60.0).contains(&gauge("loss_seconds", "tiered").unwrap()));
    let targets = ["plain", "saved", "tiered"].map(|topic| gauge("loss_target_seconds", topic));
    assert_eq!(targets, [None, Some(1.04), Some(3600.04)]);

    let output = cluster.jackdaw(&["doctor"]);
    assert!(output.starts_with("restore: would lose everything of plain\nrestore: would lose the last "), "{output}");
    let diagnosis: Value = serde_json::from_str(&cluster.jackdaw(&["doctor", "--json"])).unwrap();
    assert_eq!(diagnosis["restore"]["saved"], json!({ "loses": "nothing" }));
    assert!(diagnosis["restore"]["tiered"]["seconds"].is_u64(), "{diagnosis}");
}

#[test]
fn the_loss_is_unknown_while_the_leader_is_down() {
    let bucket = TempDir::new().unwrap();
    let mut cluster = with_store(ClusterOptions::nodes(1).and_brokers(1), &bucket).start();
    cluster.start_node(2);
    cluster.wait_for("both brokers", |cluster| cluster.metadata(None).filter(|it| it.brokers.len() == 2));
    cluster.create_topic("t", 2, 1, &[("remote.backup.enable", "true")]);
    wait_loss(&cluster, "t", "nothing");
    cluster.stop(2);
    wait_loss(&cluster, "t", "an unknown part");
    cluster.wait_for("the metric", |cluster| {
        Scrape::of(&cluster.said(1)).get(r#"jackdaw_restore_unknown_partitions{topic="t"}"#).filter(|it| *it == 1.0)
    });
}

#[test]
fn the_report_omits_topics_that_the_principal_may_not_describe() {
    let bucket = TempDir::new().unwrap();
    let cluster = with_store(ClusterOptions::nodes(1), &bucket)
        .set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer")
        .set("allow.everyone.if.no.acl.found", true)
        .start();
    for topic in ["public", "secret"] {
        cluster.create_topic(topic, 1, 1, &[]);
    }
    cluster.jackdaw(&["acl", "add", "--allow-principal", "User:owner", "--operation", "all", "--topic", "secret"]);
    let request = DescribeTieringRequest::default().with_field(fields::WANTS_STORE_REPORT, ());
    let topics = cluster.client(1).call(0, &request).field(fields::STORE_REPORT).unwrap().topics;
    assert_eq!(topics.iter().map(|topic| topic.name.as_str()).collect::<Vec<_>>(), ["public"]);
}
