//! `jackdaw cluster verify-backup`: compares the bucket with the running cluster.

use jackdaw_test_support::commands::Ended;
use jackdaw_test_support::registry::{Registry, avro};
use jackdaw_test_support::{Broker, requests};
use serde_json::Value;
use tempfile::TempDir;

use super::handovers::{SAVED, extend, options, production};
use super::ownership::copy_dir;
use super::restore::{attempt, restore};
use super::support::{Bucket, fill, tiered_topic, until};

fn verify(broker: &Broker, bucket: &Bucket, arguments: &[&str]) -> Ended {
    attempt(broker, &[&["cluster", "verify-backup", "--json", "--from", &bucket.url()], arguments].concat())
}

fn wait_passed(broker: &Broker, bucket: &Bucket) -> Ended {
    until("the backup to pass", || Some(verify(broker, bucket, &[])).filter(|it| it.err.is_empty())).expect(0)
}

fn part(ended: &Ended, name: &str) -> Value {
    let report: Value = serde_json::from_str(&ended.out).unwrap();
    report["parts"].as_array().unwrap().iter().find(|it| it["name"] == name || it["part"] == name).unwrap().clone()
}

#[test]
fn it_fails_for_old_records_uncovered_topics_missing_objects_and_a_fence() {
    let bucket = Bucket::new();
    let live = production(&bucket);
    let client = &mut live.client();
    tiered_topic(client, "orders", 30);
    let passed = wait_passed(&live, &bucket);
    for name in ["metadata", "group offsets", "schemas", "orders"] {
        assert!(part(&passed, name)["age_ms"].is_i64(), "{name}");
    }
    assert_eq!(part(&passed, SAVED)["age_ms"], 0);

    requests::alter_topic(client, SAVED, &[("remote.backup.interval.ms", "9000000000000000")]);
    fill(client, SAVED, 0, 10..13);
    assert_eq!(part(&wait_passed(&live, &bucket), SAVED)["missing_offsets"], 3);
    assert!(verify(&live, &bucket, &["--max-age", "1ms"]).expect(1).err.contains("orders, saved"));

    requests::create_topic_with(client, "scratch", 1, &[("retention.ms", "-1")]);
    fill(client, "scratch", 0, 0..1);
    assert!(verify(&live, &bucket, &[]).expect(1).err.contains("of scratch"));
    verify(&live, &bucket, &["--exclude", "scr*"]).expect(0);

    restore(&bucket, TempDir::new().unwrap().path(), &["--yes"]).expect(0);
    assert!(verify(&live, &bucket, &[]).expect(1).err.contains("fenced"));
    for object in bucket.objects().iter().filter(|it| it.extension().is_some_and(|it| it == "segment")) {
        std::fs::remove_file(object).unwrap();
    }
    assert!(verify(&live, &bucket, &[]).expect(1).err.contains("a restore would fail"));
}

#[test]
fn it_fails_for_an_outdated_replica_although_the_brokers_report_no_loss() {
    let (bucket, replica) = (Bucket::new(), Bucket::new());
    let mut before = production(&bucket);
    assert!(before.stop().success());
    copy_dir(bucket.path(), replica.path());
    let live = options(&bucket).data_dir(before.data_dir()).start();
    extend(&live, &bucket, 10..20);
    Registry::of(&live.said()).register("second", &avro("Second")).unwrap();
    wait_passed(&live, &bucket);
    let failed = verify(&live, &replica, &["--max-age", "100ms"]).expect(1);
    assert_eq!(part(&failed, SAVED)["missing_offsets"], 10);
    assert!(failed.err.contains("_schemas, saved"), "{}", failed.err);
    assert!(verify(&live, &Bucket::new(), &[]).expect(1).err.contains("no checkpoint"));
}

#[test]
fn pending_records_of_a_tiered_topic_pass_after_a_restart() {
    let bucket = Bucket::new();
    let mut live = options(&bucket).start();
    tiered_topic(&mut live.client(), "orders", 35);
    wait_passed(&live, &bucket);
    assert!(live.stop().success());
    live.start_again();
    assert!(part(&wait_passed(&live, &bucket), "orders")["missing_offsets"].as_i64() > Some(0));
}
