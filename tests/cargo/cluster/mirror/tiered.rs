//! The topics of a mirror are tiered while they are copied.

use bytes::Bytes;
use jackdaw_protocol::messages::describe_configs_request::DescribeConfigsResource;
use jackdaw_protocol::messages::{DescribeConfigsRequest, DescribeTieringRequest};
use jackdaw_protocol::records::EndTransactionMarker;
use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::{Broker, Client, requests};
use jackdaw_tiered::mock::{Fault, MockS3, Op};

use super::scripted::{Scripted, SourceLog, TOPIC, batches_from, fetch, stored, ten};
use super::support::{Destination, options, request};
use crate::tiered::restore::wait_restorable;
use crate::tiered::support::{
    Bucket, EARLIEST, assert_history, fill, listed, read, until, wait_local_start, wait_tiered, with_store,
};

const BY_DEFAULT: &str = "mirror.remote.storage.enable";
/// Two batches of [`large`] do not fit into one segment.
const TIERED: &[(&str, &str)] = &[("remote.storage.enable", "true"), ("internal.segment.bytes", "2048")];

fn large() -> Batch {
    Batch::of(["x".repeat(1500)])
}

fn commit_marker(producer_id: i64, offset: i64) -> Bytes {
    let marker = EndTransactionMarker { committed: true, producer_id, producer_epoch: 0, coordinator_epoch: 0 };
    let mut bytes = marker.to_batch(0).to_vec();
    bytes[..8].copy_from_slice(&offset.to_be_bytes());
    bytes[12..16].fill(0);
    bytes.into()
}

/// An empty source, of which `mirror` has a tiered copy.
fn source_of(mirror: &impl Destination) -> Scripted {
    let source = Scripted::start(SourceLog::default(), &[]);
    mirror.create_mirror(source.proxy.address(), TOPIC);
    mirror.wait_end(TOPIC, 0, 0);
    requests::alter_topic(&mut mirror.clients()[0], TOPIC, TIERED);
    source
}

/// Appends the batches one by one, so that segments roll between them. Each has one offset.
fn append(source: &Scripted, mirror: &impl Destination, batches: impl IntoIterator<Item = (i64, Bytes)>) {
    for (offset, batch) in batches {
        source.change(|log| log.batches.push(batch));
        mirror.wait_end(TOPIC, 0, offset + 1);
    }
}

/// A transaction at offset 0, whose marker is at offset 2 in the second segment, and another one after it.
fn transaction_across_segments() -> impl Iterator<Item = (i64, Bytes)> {
    let first = large().producer(7, 0, 0).transactional();
    let second = Batch::of(["local"]).producer(8, 0, 0).transactional();
    (0..).zip([
        stored(&first, 0, 0),
        stored(&large(), 1, 0),
        commit_marker(7, 2),
        stored(&second, 3, 0),
        commit_marker(8, 4),
    ])
}

fn segment_objects(bucket: &Bucket) -> usize {
    bucket.objects().iter().filter(|path| path.extension().is_some_and(|it| it == "segment")).count()
}

#[test]
fn a_migration_keeps_the_history_in_the_bucket_and_deletes_what_the_source_deletes() {
    let (source, bucket) = (options().start(), Bucket::new());
    requests::create_topic_with(&mut source.client(), "events", 1, &[("retention.ms", "-1")]);
    requests::create_topic_with(&mut source.client(), "brief", 1, &[("retention.ms", "1000")]);
    requests::create_topic_with(&mut source.client(), "table", 1, &[("cleanup.policy", "compact")]);
    let quick = bucket.broker().set("remote.log.sweep.grace.ms", 100).set("remote.log.checkpoint.interval.ms", 50);
    let mut mirror = quick.set(BY_DEFAULT, true).set("log.local.retention.ms", 60_000).start();
    mirror.create_mirror(source.address(), "*");
    let mut client = mirror.client();
    for offsets in [0..10, 10..20, 20..40] {
        fill(&mut source.client(), "events", 0, offsets.clone());
        wait_local_start(&mut client, "events", 0, offsets.end);
    }
    assert_history(&mut client, "events", 0, 0..40);
    assert_eq!(["brief", "table"].map(|topic| is_tiered(&mut client, topic)), [true, false]);

    let objects = segment_objects(&bucket);
    requests::delete_records(&mut source.client(), "events", 0, 10);
    until("the sweeper", || (segment_objects(&bucket) < objects).then_some(()));
    // The hold keeps the sweeper from applying the next deletion before the restart.
    hold_deletions_until(&mut client, i64::MAX);
    requests::delete_records(&mut source.client(), "events", 0, 25);
    mirror.alter(&request("promote"));
    mirror.wait_state("events", "stopped");
    mirror.stop();
    let objects = segment_objects(&bucket);
    mirror.start_again();
    let mut client = mirror.client();
    hold_deletions_until(&mut client, 0);
    until("the sweeper", || (segment_objects(&bucket) < objects).then_some(()));
    assert_eq!(listed(&mut client, "events", 0, EARLIEST).offset, 25);
    assert_history(&mut client, "events", 0, 25..40);
    fill(&mut client, "events", 0, 41..42);
    wait_tiered(&mut client, "events", 0, 40);
}

#[test]
fn a_restore_brings_back_no_record_that_the_mirror_deleted_before_a_restart_and_a_failover() {
    let (mut source, bucket) = (options().start(), Bucket::new());
    requests::create_topic_with(&mut source.client(), TOPIC, 1, &[("retention.ms", "-1")]);
    fill(&mut source.client(), TOPIC, 0, 0..10);
    let options = bucket.broker().set(BY_DEFAULT, true).set("log.retention.check.interval.ms", 600_000);
    let mut mirror =
        options.set("log.remote.upload.max.age.ms", 100).set("remote.log.checkpoint.interval.ms", 50).start();
    mirror.create_mirror(source.address(), TOPIC);
    wait_tiered(&mut mirror.client(), TOPIC, 0, 10);
    requests::delete_records(&mut source.client(), TOPIC, 0, 4);
    until("the log start offset", || (listed(&mut mirror.client(), TOPIC, 0, EARLIEST).offset == 4).then_some(()));
    source.kill();
    mirror.kill();
    mirror.start_again();
    mirror.alter(&request("failover"));
    let summary = wait_restorable(&bucket, "the topic", |it| it["topics"][0].is_object());
    assert_eq!(summary["topics"][0]["partitions"][0]["log_start_offset"], 4);
}

fn hold_deletions_until(client: &mut Client, time_ms: i64) {
    let request = requests::alter_request(4, "", "log.deletion.hold.until.ms", 0, Some(&time_ms.to_string()));
    assert_eq!(requests::alter(client, &request).0, 0);
}

fn setting(client: &mut Client, name: &str) -> String {
    let resource = DescribeConfigsResource::default().with_resource_type(2).with_resource_name(requests::text(TOPIC));
    let request = DescribeConfigsRequest::default().with_resources(vec![resource.with_configuration_keys(None)]);
    let configs = client.call(4, &request).results.remove(0).configs;
    configs.into_iter().find(|it| it.name.as_str() == name).unwrap().value.unwrap().to_string()
}

#[test]
fn settings_of_the_source_that_conflict_with_tiering_lose_no_record() {
    let (source, bucket) = (options().start(), Bucket::new());
    requests::create_topic_with(&mut source.client(), TOPIC, 1, &[("retention.ms", "-1")]);
    requests::produce(&mut source.client(), TOPIC, 0, &large().key("key"));
    let options = bucket.broker().set(BY_DEFAULT, true).set("log.local.retention.ms", 9_000_000);
    let mirror = options.set("log.remote.upload.max.age.ms", 100).start();
    mirror.create_mirror(source.address(), TOPIC);
    let mut client = mirror.client();
    wait_tiered(&mut client, TOPIC, 0, 1);
    requests::alter_topic(&mut source.client(), TOPIC, &[("retention.ms", "8000000")]);
    mirror.until("a lower local limit", || (setting(&mut client, "local.retention.ms") == "8000000").then_some(()));

    requests::alter_topic(&mut source.client(), TOPIC, &[("cleanup.policy", "compact")]);
    mirror.until("unlimited retention", || (setting(&mut client, "retention.ms") == "-1").then_some(()));
    requests::alter_topic(&mut client, TOPIC, &[("remote.log.delete.on.disable", "true")]);
    let (_, message) = requests::alter(&mut client, &requests::alter_request(2, TOPIC, TIERED[0].0, 0, Some("false")));
    assert!(message.contains("Delete the local topic to copy it again"), "{message}");
}

fn is_tiered(client: &mut Client, topic: &str) -> bool {
    let described = client.call(0, &DescribeTieringRequest::default());
    described.topics.iter().any(|it| it.name.as_str() == topic)
}

/// Replaces the source's batches from `offset` on, as an unclean election does. Returns the cause of the mirror's failure.
fn diverge_and_rewind(source: &Scripted, mirror: &Broker, offset: i64) -> String {
    source.change(|log| {
        log.batches.truncate(offset as usize);
        log.leader_epoch += 1;
        log.batches.push(ten(offset, log.leader_epoch));
    });
    let cause = mirror.wait_state(TOPIC, "failed").cause.unwrap().to_string();
    mirror.until("the rewind", || (mirror.try_alter(&request("rewind")).error_code == 0).then_some(()));
    mirror.wait_end(TOPIC, 0, offset + 10);
    assert_eq!(batches_from(&mut mirror.client(), 0), source.batches());
    cause
}

#[test]
fn a_rewind_copies_the_topic_again_instead_of_truncating_tiered_records_or_their_markers() {
    for (offset, cause) in [(3, "diverged"), (2, "tombstones_expired"), (0, "tombstones_expired")] {
        let bucket = Bucket::new();
        let mirror = bucket.broker().start();
        let source = source_of(&mirror);
        append(&source, &mirror, transaction_across_segments());
        assert_eq!(wait_tiered(&mut mirror.client(), TOPIC, 0, 1), 1);
        assert_eq!(diverge_and_rewind(&source, &mirror, offset), cause, "at offset {offset}");
        assert!(is_tiered(&mut mirror.client(), TOPIC));
    }
}

#[test]
fn a_leader_that_lacks_the_marker_of_a_tiered_transaction_copies_it_from_the_source() {
    let bucket = Bucket::new();
    let options = bucket.cluster(3).set("default.replication.factor", 2).set("min.insync.replicas", 1);
    let mut cluster = options.set("unclean.leader.election.enable", true).start();
    let source = source_of(&cluster);
    let leader = cluster.leader(TOPIC, 0);
    let follower = cluster.partition(TOPIC, 0).unwrap().replica_nodes.iter().find(|id| id.0 != leader).unwrap().0;
    cluster.stop(follower);
    append(&source, &cluster, transaction_across_segments());
    assert_eq!(wait_tiered(&mut cluster.client(leader), TOPIC, 0, 1), 1);

    cluster.kill(leader);
    cluster.start_node(follower);
    cluster.until("the new leader's copy", || {
        (fetch(&mut cluster.client(follower), 1).last_stable_offset == 5).then_some(())
    });
    assert_eq!(batches_from(&mut cluster.client(follower), 1), source.batches()[1..]);
    assert_eq!(read(&mut cluster.client(follower), TOPIC, 0, 0..1).len(), 1);
}

#[test]
fn a_gap_is_confirmed_and_audited_with_records_that_are_only_in_the_bucket() {
    let bucket = Bucket::new();
    let mirror = bucket.broker().start();
    let source = source_of(&mirror);
    requests::alter_topic(&mut mirror.client(), TOPIC, &[("local.retention.ms", "1")]);
    for offset in [0, 5, 9] {
        append(&source, &mirror, [(offset, stored(&large().key(&offset.to_string()), offset, 0))]);
        wait_local_start(&mut mirror.client(), TOPIC, 0, offset + 1);
    }
    mirror.until("the audit", || mirror.mirror_topic(TOPIC).filter(|topic| topic.reason.is_none()));
    let records = read(&mut mirror.client(), TOPIC, 0, 0..10);
    assert_eq!(Vec::from_iter(records.iter().map(|it| it.offset)), [0, 5, 9]);
}

#[test]
fn the_copy_of_old_records_waits_while_uploads_fail() {
    let (s3, bucket) = (MockS3::start().unwrap(), Bucket::new());
    s3.inject(Op::Put, "topics/", Fault::Hang);
    let mirror = with_store(bucket.broker(), &s3).start();
    let source = source_of(&mirror);
    let mut end = 0;
    mirror.until("the copy to wait", || {
        source.change(|log| {
            log.batches.push(stored(&large().timestamp(1000), end, 0));
            (end, log.high_watermark) = (end + 1, Some(1_000_000));
        });
        mirror.mirror_topic(TOPIC)?.partitions.pop()?.error.filter(|it| it.contains("waiting for uploads"))
    });
    s3.heal();
    source.change(|log| log.high_watermark = None);
    append(&source, &mirror, [(end, stored(&large(), end, 0))]);
}

#[test]
fn a_log_start_offset_that_lost_files_have_raised_deletes_no_tiered_record() {
    let (source, bucket) = (options().start(), Bucket::new());
    requests::create_topic_with(&mut source.client(), TOPIC, 1, &[("retention.ms", "-1")]);
    let mut mirror = bucket.broker().set(BY_DEFAULT, true).set("log.local.retention.ms", 1).start();
    mirror.create_mirror(source.address(), TOPIC);
    let remote_bytes_after = |mirror: &Broker, offsets: std::ops::Range<i64>| {
        fill(&mut source.client(), TOPIC, 0, offsets.clone());
        wait_local_start(&mut mirror.client(), TOPIC, 0, offsets.end);
        mirror.client().call(0, &DescribeTieringRequest::default()).topics[0].partitions[0].remote_bytes
    };
    let before = remote_bytes_after(&mirror, 0..20);
    // The first loss quarantines the log, and the second is how an operator accepts that.
    for name in ["local-start", "segment-list"] {
        mirror.stop();
        for file in std::fs::read_dir(mirror.data_dir().join(format!("{TOPIC}-0"))).unwrap().flatten() {
            if file.file_name().to_str().unwrap().starts_with(name) {
                std::fs::remove_file(file.path()).unwrap();
            }
        }
        mirror.start_again();
    }
    for offset in 20..23 {
        assert!(remote_bytes_after(&mirror, offset..offset + 1) > before);
    }
}
