//! The records that a shortened retention deletes are set aside as discarded records.

use jackdaw_test_support::batch::now_ms;
use jackdaw_test_support::{Broker, Medium, Options, requests, segments};

use crate::retention::{a_round, create, segment, starts_at};

const HOUR_MS: i64 = 3_600_000;

/// In memory, because nothing is set aside on a disk that is over 80 % full.
fn options() -> Options {
    Options::new().medium(Medium::Memory).set("log.retention.check.interval.ms", 10)
}

fn set_aside(broker: &Broker, topic: &str) -> Vec<i64> {
    segments::discarded_offsets(broker.data_dir(), topic)
}

/// Creates a topic with three segments, and mistypes its retention.
fn mistype(broker: &Broker, topic: &str) {
    let client = &mut broker.client();
    create(client, topic, &[]);
    (0..3).for_each(|_| segment(client, topic, 0));
    requests::alter_topic(client, topic, &[("retention.ms", "7")]);
    starts_at(client, topic, 30);
}

#[test]
fn the_records_of_a_mistyped_retention_leave_the_log_and_can_be_printed() {
    let mut broker = options().start();
    mistype(&broker, "orders");
    assert_eq!(set_aside(&broker, "orders"), Vec::from_iter(0..30));
    segment(&mut broker.client(), "orders", 0);
    starts_at(&mut broker.client(), "orders", 40);
    broker.kill();
    broker.start_again();

    // The round that erases the entry of another topic has also compared these with the log start offset.
    mistype(&broker, "probe");
    requests::delete_records(&mut broker.client(), "probe", 0, 30);
    broker.wait_for("the probe's erasure", || segments::discarded_entries(broker.data_dir(), "probe").is_empty());
    // If the kill came before the last segment's file was removed, the restarted broker has set that segment aside again.
    let mut offsets = set_aside(&broker, "orders");
    offsets.dedup();
    assert_eq!(offsets, Vec::from_iter(0..40));
    assert!(!broker.said().contains("discarded committed records"), "{}", broker.said());
}

#[test]
fn a_mistyped_size_or_broker_default_is_set_aside_too() {
    let broker = options().start();
    let client = &mut broker.client();
    for topic in ["sized", "inherits"] {
        create(client, topic, &[]);
        (0..3).for_each(|_| segment(client, topic, 0));
    }
    requests::alter_topic(client, "sized", &[("retention.bytes", "1")]);
    starts_at(client, "sized", 20);
    assert_eq!(set_aside(&broker, "sized"), Vec::from_iter(0..20));
    assert_eq!(requests::alter(client, &requests::alter_request(4, "", "log.retention.ms", 0, Some("7"))).0, 0);
    starts_at(client, "inherits", 30);
    assert_eq!(set_aside(&broker, "inherits"), Vec::from_iter(0..30));
}

#[test]
fn ordinary_expiry_and_delete_records_set_nothing_aside() {
    let broker = options().start();
    let client = &mut broker.client();
    create(client, "brief", &[("retention.ms", "7")]);
    create(client, "trimmed", &[]);
    requests::alter_topic(client, "trimmed", &[("retention.ms", &HOUR_MS.to_string())]);
    for topic in ["brief", "trimmed"] {
        (0..2).for_each(|_| segment(client, topic, 0));
    }
    requests::delete_records(client, "trimmed", 0, 20);
    starts_at(client, "brief", 20);
    a_round(client);
    for topic in ["brief", "trimmed"] {
        assert!(set_aside(&broker, topic).is_empty(), "{topic}");
    }
}

#[test]
fn nothing_is_set_aside_without_a_retention_of_discarded_records() {
    let broker = options().set("log.discarded.retention.ms", 0).start();
    mistype(&broker, "orders");
    assert!(set_aside(&broker, "orders").is_empty());
}

#[test]
fn after_a_restart_only_a_log_far_beyond_its_retention_is_set_aside() {
    let mut broker = options().start();
    for topic in ["mistyped", "expired"] {
        create(&mut broker.client(), topic, &[]);
        segment(&mut broker.client(), topic, 100);
    }
    assert!(broker.stop().success());
    for (topic, hours) in [("mistyped", 100), ("expired", 8)] {
        let files = segments::files(&broker.data_dir().join(format!("{topic}-0")));
        segments::set_arrival_ms(&files[0], now_ms() - hours * HOUR_MS);
    }
    broker.start_again_with(options().set("log.retention.hours", 7));
    for topic in ["mistyped", "expired"] {
        starts_at(&mut broker.client(), topic, 10);
    }
    assert_eq!(set_aside(&broker, "mistyped"), Vec::from_iter(0..10));
    assert!(set_aside(&broker, "expired").is_empty());
}
