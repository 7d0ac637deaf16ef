//! The counters of a share group, and the reports of the records that it drops.

use std::process::Command;
use std::sync::Arc;

use jackdaw_test_support::scrape::{LISTENER, Scrape};
use jackdaw_test_support::share_consumer::{self, ACCEPT, REJECT, RELEASE, ShareConsumer};
use jackdaw_test_support::{broker, commands, requests, share_group};
use serde_json::Value;

use super::{Queue, options};

const WARNING: &str = "a share group is dropping records";

/// A queue on its own broker, whose records have two deliveries.
fn queue(settings: &[(&str, &str)]) -> Queue {
    let options = options().set(LISTENER.0, LISTENER.1).set("offsets.topic.num.partitions", 1);
    Queue::on(Arc::new(options.set("group.share.delivery.count.limit", 2).start()), 0, settings)
}

impl Queue {
    /// The value of one of the group's series. `labels` follow those of the group and the topic.
    fn metric(&self, name: &str, labels: &str) -> Option<f64> {
        let series = format!(r#"jackdaw_sharegroup_{name}{{sharegroup="{0}",topic="{0}"{labels}}}"#, self.name);
        Scrape::of(&self.broker.said()).get(&series)
    }

    fn wait_for_archived(&self, has_dead_letter: bool, reason: &str, records: f64) {
        let labels = format!(r#",dead_letter="{has_dead_letter}",reason="{reason}""#);
        self.broker.wait_for("archived records", || self.metric("archived_records_total", &labels) == Some(records));
    }

    fn jackdaw(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(broker::binary());
        command.env("JACKDAW_BOOTSTRAP_SERVER", self.broker.address().to_string()).args(arguments);
        command
    }

    /// The doctor's finding about dropped records.
    fn finding(&self) -> Option<Value> {
        let out = commands::run(&mut self.jackdaw(&["doctor", "--json"]), "").out;
        let diagnosis: Value = serde_json::from_str(&out).unwrap();
        diagnosis["findings"].as_array().unwrap().iter().find(|it| it["kind"] == "share-records-dropped").cloned()
    }
}

/// Accepts offset 0, rejects offset 1, and releases offsets 2 and 3 twice.
fn fail_two_of_four(queue: &mut Queue) -> ShareConsumer {
    queue.produce(4);
    let mut consumer = queue.consumer();
    assert_eq!(consumer.fetch(500), [(0, 3, 1)]);
    assert_eq!(consumer.acknowledge_and_fetch(0, 3, &[ACCEPT, REJECT, RELEASE, RELEASE]), [(2, 3, 2)]);
    assert_eq!(consumer.acknowledge(2, 3, &[RELEASE]), 0);
    consumer
}

#[test]
fn records_at_the_delivery_limit_are_reported_until_the_doctors_reset_delivers_them_again() {
    let mut queue = queue(&[]);
    let name = queue.name.clone();
    requests::coordinator(&mut queue.admin, &name);
    assert_eq!(queue.admin.call(0, &share_group::alter_offsets(&name, &name, &[0])).error_code, 0);
    drop(fail_two_of_four(&mut queue));
    queue.broker.wait_for_log(WARNING);
    queue.wait_for_archived(false, "delivery_limit", 2.0);
    queue.wait_for_archived(false, "rejected", 1.0);
    let acknowledged = |kind| queue.metric("acknowledgements_total", &format!(r#",type="{kind}""#));
    assert_eq!(["accept", "release", "reject", "renew"].map(acknowledged), [1.0, 4.0, 1.0, 0.0].map(Some));
    assert_eq!(queue.metric("dropped_records", ""), Some(2.0));

    let finding = queue.finding().unwrap();
    assert_eq!(finding["summary"], format!("share group {name} has dropped 2 records of {name}"));
    let mut reset: Vec<&str> = finding["command"].as_str().unwrap().split(' ').skip(1).collect();
    reset.insert(2, "--yes");
    commands::run(&mut queue.jackdaw(&reset), "").expect(0);
    assert_eq!(queue.consumer().fetch(500), [(2, 3, 1)]);
    queue.broker.wait_for("the end of the report", || queue.metric("dropped_records", "").is_none());
    assert_eq!(queue.finding(), None);
}

#[test]
fn the_doctors_reset_skips_no_unfinished_record_before_the_dropped_ones() {
    let mut queue = queue(&[]);
    let name = queue.name.clone();
    requests::coordinator(&mut queue.admin, &name);
    assert_eq!(queue.admin.call(0, &share_group::alter_offsets(&name, &name, &[0])).error_code, 0);
    queue.produce(3);
    let mut consumer = queue.consumer();
    assert_eq!(consumer.fetch(500), [(0, 2, 1)]);
    assert_eq!(consumer.acknowledge(0, 0, &[ACCEPT]), 0);
    assert_eq!(consumer.acknowledge_and_fetch(2, 2, &[RELEASE]), [(2, 2, 2)]);
    assert_eq!(consumer.acknowledge(2, 2, &[RELEASE]), 0);
    queue.broker.wait_for_log(WARNING);
    let expected = format!("jackdaw group reset --offset 1 --partition 0 -- {name} {name}");
    assert_eq!(queue.finding().unwrap()["command"], expected);
}

#[test]
fn records_with_dead_letters_are_counted_and_not_reported() {
    let mut queue = queue(&[("errors.deadletterqueue.topic.name", "dlq.jobs")]);
    requests::create_topic_with(&mut queue.admin, "dlq.jobs", 1, &[("errors.deadletterqueue.group.enable", "true")]);
    let mut consumer = fail_two_of_four(&mut queue);
    queue.wait_for_archived(true, "delivery_limit", 2.0);
    queue.wait_for_archived(true, "rejected", 1.0);

    // A member that rejects a record has decided to drop it.
    share_consumer::set(&mut queue.admin, &queue.name, "errors.deadletterqueue.topic.name", "");
    queue.produce(1);
    assert_eq!(consumer.fetch(500), [(4, 4, 1)]);
    assert_eq!(consumer.acknowledge(4, 4, &[REJECT]), 0);
    queue.wait_for_archived(false, "rejected", 1.0);
    assert_eq!((queue.metric("dropped_records", ""), queue.finding()), (None, None));
    assert!(!queue.broker.said().contains(WARNING));
}

#[test]
fn expired_locks_are_counted() {
    let mut queue = queue(&[("share.record.lock.duration.ms", "1000")]);
    queue.produce(3);
    let mut consumer = queue.consumer();
    assert_eq!(consumer.fetch(500), [(0, 2, 1)]);
    queue.broker.wait_for("expired locks", || queue.metric("expired_locks_total", "") == Some(3.0));
}
