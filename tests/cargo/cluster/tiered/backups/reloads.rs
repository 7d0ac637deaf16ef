//! Group offsets and schemas come back from the bucket when brokers lose their disks and the controller survives.

use std::process::Command;

use jackdaw_protocol::records::{BatchBuilder, Codec};
use jackdaw_test_support::broker::binary;
use jackdaw_test_support::messages::ProduceRequest;
use jackdaw_test_support::registry::{LISTENER, Registry, avro};
use jackdaw_test_support::{Cluster, commands, wire};
use serde_json::Value;

use super::*;
use crate::tiered::restore::committed;
use crate::tiered::support::{fill, wait_unfenced};

const OFFSETS: &str = "__consumer_offsets";

/// Node 1 is only a controller. The bucket has ten records, one schema, and offset 4 of the group `billing`.
fn start(bucket: &Bucket, brokers: &[i32]) -> Cluster {
    let count = brokers.len() as i16;
    let options = bucket.cluster(1).and_brokers(count.into()).set("min.insync.replicas", 1);
    let options = options.set("offsets.topic.num.partitions", 1).set("offsets.topic.replication.factor", count);
    let options = brokers.iter().fold(options, |options, id| options.set_of(*id, LISTENER.0, LISTENER.1));
    let mut cluster = SETTINGS.iter().fold(options, |options, (key, value)| options.set(key, value)).prepare();
    let listener = format!("CONTROLLER://{}", cluster.controller_address(1));
    for (key, value) in [("process.roles", "controller"), ("listeners", &listener), ("advertised.listeners", &listener)]
    {
        cluster.configure(1, key, value);
    }
    cluster.launch(1);
    start_all(&mut cluster, brokers);
    cluster.create_topic(TABLE, 1, count, &[(ENABLE, "true"), ("retention.ms", "-1")]);
    fill(&mut leader(&cluster, TABLE), TABLE, 0, 0..10);
    wait_backed_up(bucket, &mut leader(&cluster, TABLE), TABLE);
    assert_eq!(Registry::of(&cluster.said(2)).register("first", &avro("First")), Ok(1));
    cluster.jackdaw(&["consume", TABLE, "--group", "billing", "--from-beginning", "-n", "4"]);
    wait_restorable(bucket, "the offset and the schema", |it| has(it, 4, 1));
    cluster
}

fn start_all(cluster: &mut Cluster, brokers: &[i32]) {
    brokers.iter().for_each(|id| cluster.start_node(*id));
    brokers.iter().for_each(|id| wait_unfenced(&mut cluster.client(brokers[0]), *id));
}

fn has(summary: &Value, offset: i64, schemas: usize) -> bool {
    summary["groups"][0]["offsets"][0]["offset"] == offset
        && summary["notes"].to_string().contains(&format!("with {schemas} schema"))
}

fn leader(cluster: &Cluster, topic: &str) -> Client {
    let mut client = cluster.client(cluster.wait_leader(topic, 0, |leader| leader > 0));
    wait_served(&mut client, topic);
    client
}

fn commit(cluster: &Cluster, group: &str, offset: i64) {
    let client = &mut leader(cluster, OFFSETS);
    requests::coordinator(client, group);
    assert_eq!(requests::commit(client, group, TABLE, offset, ""), 0);
}

#[track_caller]
fn assert_offset(cluster: &Cluster, group: &str, offset: i64) {
    let found = committed(&mut leader(cluster, OFFSETS), group);
    assert_eq!(found.first().map(|it| it.1), Some(offset), "{group}");
}

fn lose_disks(cluster: &mut Cluster, brokers: &[i32]) {
    cluster.kill_all(brokers);
    brokers.iter().for_each(|id| cluster.wipe(*id));
}

fn start_and_elect(cluster: &mut Cluster, brokers: &[i32]) {
    start_all(cluster, brokers);
    cluster.wait_for("the unclean elections", |cluster| {
        cluster.try_jackdaw(&["topic", "elect", "--unclean", "--yes"]).ok()?;
        let has_leader = |topic| cluster.partition(topic, 0).is_some_and(|it| brokers.contains(&it.leader_id.0));
        [TABLE, OFFSETS, "_schemas"].into_iter().all(has_leader).then_some(())
    });
}

/// Makes the listing of the group offsets fail with a link to itself, and returns the link.
fn break_listing(bucket: &Bucket) -> PathBuf {
    let link = bucket.cluster_dir().join("offsets/loop");
    std::os::unix::fs::symlink(".", &link).unwrap();
    link
}

#[test]
fn offsets_and_schemas_come_back_after_all_brokers_lose_their_disks() {
    let bucket = Bucket::new();
    let mut cluster = start(&bucket, &[2, 3]);
    commit(&cluster, "past-the-backup", 15);
    wait_restorable(&bucket, "both groups", |it| it["groups"][1].is_object());
    lose_disks(&mut cluster, &[2, 3]);
    start_and_elect(&mut cluster, &[2, 3]);

    assert_offset(&cluster, "billing", 4);
    assert_offset(&cluster, "past-the-backup", 10);
    let registry = Registry::of(&cluster.said(2));
    assert_eq!(registry.schema(1), Ok(avro("First")));
    assert!(registry.register("second", &avro("Second")).unwrap() > 1_000_000);
    wait_restorable(&bucket, "the old offset and both schemas", |it| has(it, 4, 2));

    // A clean election does not need the bucket.
    cluster.wait_isr(OFFSETS, 0, &[2, 3]);
    break_listing(&bucket);
    let former = cluster.leader(OFFSETS, 0);
    cluster.stop(former);
    cluster.wait_leader(OFFSETS, 0, |leader| leader == 5 - former);
    assert_offset(&cluster, "billing", 4);
}

#[test]
fn an_only_replica_waits_for_the_bucket_and_skips_a_corrupt_copy() {
    let bucket = Bucket::new();
    let mut cluster = start(&bucket, &[2]);
    lose_disks(&mut cluster, &[2]);
    let copy = bucket.objects().into_iter().find(|path| path.to_str().unwrap().contains("/offsets/")).unwrap();
    std::fs::write(copy.with_file_name("0-0-999"), "not a copy of the group offsets").unwrap();
    let link = break_listing(&bucket);
    start_and_elect(&mut cluster, &[2]);
    until("the error", || cluster.said(2).contains("offline until it is compared with its copy").then_some(()));

    cluster.kill(2);
    std::fs::remove_file(link).unwrap();
    start_all(&mut cluster, &[2]);
    assert_offset(&cluster, "billing", 4);
    assert!(cluster.said(2).contains("skipping a corrupt copy"));
    assert_eq!(Registry::of(&cluster.said(2)).schema(1), Ok(avro("First")));
}

#[test]
fn a_group_restarts_at_0_in_a_lost_topic_without_a_backup() {
    let bucket = Bucket::new();
    let mut cluster = start(&bucket, &[2]);
    cluster.create_topic("plain", 1, 1, &[("retention.ms", "-1")]);
    fill(&mut leader(&cluster, "plain"), "plain", 0, 0..5);
    assert_eq!(requests::commit(&mut leader(&cluster, OFFSETS), "of-plain", "plain", 5, ""), 0);
    wait_restorable(&bucket, "both groups", |it| it["groups"][1].is_object());
    lose_disks(&mut cluster, &[2]);
    start_and_elect(&mut cluster, &[2]);
    assert_offset(&cluster, "of-plain", 0);
}

#[test]
fn a_replacement_without_the_url_waits_for_it() {
    let bucket = Bucket::new();
    let mut cluster = start(&bucket, &[2]);
    lose_disks(&mut cluster, &[2]);
    let properties = std::fs::read_to_string(cluster.config(2)).unwrap();
    std::fs::write(cluster.config(2), properties.replace("remote.log.storage.url", "#")).unwrap();
    start_and_elect(&mut cluster, &[2]);
    let error = "its copy in the bucket: remote.log.storage.url is not set";
    until("both errors", || (cluster.said(2).matches(error).count() >= 2).then_some(()));

    cluster.kill(2);
    std::fs::write(cluster.config(2), properties).unwrap();
    start_all(&mut cluster, &[2]);
    assert_offset(&cluster, "billing", 4);
    assert_eq!(Registry::of(&cluster.said(2)).schema(1), Ok(avro("First")));
}

#[test]
fn an_unclean_leader_with_records_does_not_wait_for_the_url() {
    let bucket = Bucket::new();
    let mut cluster = start(&bucket, &[2, 3]);
    [OFFSETS, "_schemas"].into_iter().for_each(|topic| cluster.wait_isr(topic, 0, &[2, 3]));
    cluster.stop(3);
    cluster.wait_isr(OFFSETS, 0, &[2]);
    cluster.stop(2);
    let properties = std::fs::read_to_string(cluster.config(3)).unwrap();
    std::fs::write(cluster.config(3), properties.replace("remote.log.storage.url", "#")).unwrap();
    start_and_elect(&mut cluster, &[3]);
    assert_offset(&cluster, "billing", 4);
}

#[test]
fn a_replacement_does_not_reload_from_an_outdated_copy_of_the_bucket() {
    let (bucket, outdated) = (Bucket::new(), Bucket::new());
    let mut cluster = start(&bucket, &[2]);
    let copy = || Command::new("cp").arg("-r").arg(bucket.cluster_dir()).arg(outdated.path()).status().unwrap();
    until("a copy during which no object is deleted", || copy().success().then_some(()));
    commit(&cluster, "billing", 7);
    wait_restorable(&bucket, "the later offset", |it| has(it, 7, 1));
    lose_disks(&mut cluster, &[2]);
    cluster.configure(2, "remote.log.storage.url", outdated.url());
    start_and_elect(&mut cluster, &[2]);
    until("the error", || cluster.said(2).contains("offline until it is compared with its copy").then_some(()));

    cluster.kill(2);
    cluster.configure(2, "remote.log.storage.url", bucket.url());
    start_all(&mut cluster, &[2]);
    assert_offset(&cluster, "billing", 7);
}

#[test]
fn the_copies_from_before_an_undone_restore_are_reloaded() {
    let (bucket, dir) = (Bucket::new(), tempfile::TempDir::new().unwrap());
    let mut cluster = start(&bucket, &[2]);
    lose_disks(&mut cluster, &[2]);
    restore::restore(&bucket, dir.path(), &["--yes"]).expect(0);
    until("the fence", || cluster.said(1).contains("this cluster is fenced").then_some(()));
    commands::run(Command::new(binary()).args(["cluster", "undo-restore", "--url", &bucket.url(), "--yes"]), "")
        .expect(0);
    start_and_elect(&mut cluster, &[2]);
    assert_offset(&cluster, "billing", 4);
    assert_eq!(Registry::of(&cluster.said(2)).schema(1), Ok(avro("First")));
}

#[test]
fn only_an_interrupted_reload_is_repeated_after_a_restart() {
    let bucket = Bucket::new();
    let mut cluster = start(&bucket, &[2]);
    lose_disks(&mut cluster, &[2]);
    start_and_elect(&mut cluster, &[2]);
    leader(&cluster, "_schemas");
    assert_offset(&cluster, "billing", 4);

    // The log ends as after a crash in a reload. Only this client id, instead of "test", may write to it.
    let mut batch = BatchBuilder::new(Codec::None);
    batch.push(1, Some(b"\0\x02\0\x05group".as_slice()), None, &[("jackdaw.reloaded", None)]);
    let frame = wire::encode(9, 1, &requests::produce_request(OFFSETS, 0, -1, batch.build()));
    let client = &mut cluster.client(2);
    client.send_frame(&[&frame[..8], b"\0\x0e__admin_client".as_slice(), &frame[14..]].concat());
    assert_eq!(client.recv::<ProduceRequest>(9, 1).responses[0].partition_responses[0].error_code, 0);

    cluster.kill(2);
    start_all(&mut cluster, &[2]);
    leader(&cluster, "_schemas");
    assert_offset(&cluster, "billing", 4);
    assert_eq!(cluster.said(2).matches("replaced its log with the copy").count(), 1);
}

#[test]
fn an_unclean_leader_replaces_only_the_logs_that_are_older_than_their_copies() {
    let bucket = Bucket::new();
    let mut cluster = start(&bucket, &[2, 3]);
    cluster.create_topic("plain", 1, 2, &[("retention.ms", "-1")]);
    [OFFSETS, "_schemas", "plain"].into_iter().for_each(|topic| cluster.wait_isr(topic, 0, &[2, 3]));
    fill(&mut leader(&cluster, "plain"), "plain", 0, 0..5);
    assert_eq!(requests::commit(&mut leader(&cluster, OFFSETS), "of-plain", "plain", 5, ""), 0);
    cluster.stop(3);
    cluster.wait_isr(OFFSETS, 0, &[2]);
    commit(&cluster, "billing", 7);
    wait_restorable(&bucket, "the later offset", |it| has(it, 7, 1));
    cluster.stop(2);
    start_and_elect(&mut cluster, &[3]);

    assert_offset(&cluster, "billing", 7);
    assert_offset(&cluster, "of-plain", 5);
    assert_eq!(Registry::of(&cluster.said(3)).schema(1), Ok(avro("First")));
    assert_eq!(cluster.said(3).matches("replaced its log with the copy").count(), 1);
    commit(&cluster, "billing", 8);
    cluster.start_node(2);
    cluster.wait_isr(OFFSETS, 0, &[2, 3]);
    cluster.stop(3);
    cluster.wait_leader(OFFSETS, 0, |leader| leader == 2);
    assert_offset(&cluster, "billing", 8);
}

#[test]
fn a_lost_copy_of_idle_group_offsets_is_uploaded_again() {
    let bucket = Bucket::new();
    let (_broker, mut client, mut table) = start_with_table(options(&bucket).set("remote.log.sweep.grace.ms", 1000));
    table.put(&mut client, "key");
    requests::coordinator(&mut client, "billing");
    assert_eq!(requests::commit(&mut client, "billing", TABLE, 1, ""), 0);
    let has_offset = |summary: &Value| summary["groups"][0]["offsets"][0]["offset"] == 1;
    wait_restorable(&bucket, "the offset", has_offset);
    std::fs::rename(bucket.cluster_dir().join("offsets"), bucket.cluster_dir().join("lost")).unwrap();
    wait_restorable(&bucket, "the offset again", has_offset);
}
