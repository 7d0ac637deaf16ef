//! The steps for each kind of state. A step continues with what the earlier ones have left.

use std::sync::atomic::{AtomicUsize, Ordering};

use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::messages::DescribeLogDirsRequest;
use jackdaw_test_support::messages::describe_log_dirs_request::DescribableLogDirTopic;
use jackdaw_test_support::{requests, transactions};

use crate::Growth::{Flat, Linear, Quadratic};
use crate::nodes::{Nodes, TOPIC};
use crate::{Step, compare};

/// The special times of ListOffsets.
const LATEST: i64 = -1;
const EARLIEST: i64 = -2;
const EARLIEST_LOCAL: i64 = -4;

const PARTITIONS: &[Step] = &[
    ("creating partitions", Linear, |it| it.create(TOPIC, it.size)),
    ("rolling", Linear, |it| (0..2).for_each(|segment| it.produce(it.size, segment))),
    ("replicating to one partition", Flat, |it| it.produce(1, 1)),
    ("a scrape", Linear, |it| drop(it.scrape())),
    ("doctor", Linear, |it| it.doctor()),
    ("describing", Linear, |it| it.run("topic describe TOPIC")),
    ("describing the log of one partition", Flat, |it| (0..100).for_each(|_| describe_first_log(it))),
    ("listing replicas", Linear, |it| it.run("log-dir replicas")),
    ("a broker setting", Linear, |it| it.run("config set --all-brokers message.max.bytes=2000000")),
    ("compaction", Linear, |it| it.compact(it.size)),
    ("deleting records", Linear, |it| it.run("topic trim TOPIC --offset 2 --yes")),
    ("retention", Linear, |it| it.expire(it.size)),
    ("producing", Linear, |it| it.produce(it.size, 2)),
    ("a clean restart", Linear, |it| it.restart_follower(it.size, false)),
    ("replacing a disk", Linear, |it| it.restart_follower(it.size, true)),
    ("moving a replica between disks", Linear, move_first_partition),
    ("moving leaders", Linear, |it| it.run("topic reassign TOPIC --replicas 2,1 --at-once 1000 --yes")),
    ("checking preferred leaders", Linear, |it| it.run("topic elect TOPIC --yes")),
    ("removing replicas", Linear, |it| it.run("topic reassign TOPIC --replicas 1 --at-once 1000 --yes")),
    ("adding replicas", Linear, |it| it.run("topic reassign TOPIC --replicas 1,2 --at-once 1000 --yes")),
    ("resetting a group", Linear, |it| it.run("group reset readers TOPIC --offset beginning --yes")),
    ("adding a partition", Linear, |it| it.run(&format!("topic alter TOPIC --partitions {}", it.size + 1))),
    ("recovery", Linear, Nodes::crash),
    ("deleting the topic", Linear, |it| it.run("topic delete TOPIC --yes")),
];

const SEGMENTS: &[Step] = &[
    ("creating a topic", Linear, |it| it.create(TOPIC, 1)),
    // Each roll rewrites the segment list, which has 12 bytes for a segment.
    ("rolling", Quadratic, |it| (0..it.size).for_each(|segment| it.produce(1, segment))),
    ("appending", Flat, |it| it.produce(1, it.size)),
    ("a lookup by time", Flat, |it| {
        let time = it.timestamp(it.size - 1);
        assert_eq!(requests::list_offset(&mut it.client, TOPIC, 0, time), 2 * i64::from(it.size - 1));
    }),
    ("the largest timestamp", Flat, |it| assert!(requests::list_offset(&mut it.client, TOPIC, 0, -3) > 0)),
    ("a read_committed fetch", Flat, fetch_committed),
    ("a scrape", Flat, |it| drop(it.scrape())),
    ("deleting records", Linear, |it| it.run("topic trim TOPIC --offset 2 --yes")),
    ("a clean restart", Linear, |it| it.restart_follower(1, false)),
    ("replacing a disk", Linear, |it| it.restart_follower(1, true)),
    ("moving a replica between disks", Linear, move_first_partition),
    ("compaction", Linear, |it| it.compact(1)),
    ("ending compaction", Flat, |it| requests::alter_topic(&mut it.client, TOPIC, &[("cleanup.policy", "delete")])),
    ("rolling again", Quadratic, |it| (it.size..2 * it.size).for_each(|segment| it.produce(1, segment))),
    ("recovery", Linear, Nodes::crash),
    ("retention", Linear, |it| it.expire(1)),
];

const GROUPS: &[Step] = &[
    ("creating a topic", Linear, |it| it.create(TOPIC, 1)),
    ("creating groups", Linear, |it| commit(it, it.size)),
    ("one commit", Flat, |it| commit(it, 1)),
    ("producing", Flat, |it| it.produce(1, 0)),
    ("listing", Linear, |it| it.run("group list")),
    ("describing one", Flat, |it| it.run("group describe group-00000")),
    ("resetting one", Flat, |it| it.run("group reset group-00000 --offset beginning --yes")),
    ("a scrape", Linear, |it| drop(it.scrape())),
    ("doctor", Linear, |it| it.doctor()),
    ("retention", Linear, |it| it.expire(1)),
    ("deleting one", Linear, |it| it.run("group delete group-00001 --yes")),
    ("recovery", Linear, Nodes::crash),
    ("deleting their topic", Linear, |it| it.run("topic delete TOPIC --yes")),
];

const UNRELATED_GROUPS: &[Step] = &[
    ("creating a topic", Linear, |it| it.create(TOPIC, 1)),
    ("creating groups", Linear, |it| commit(it, it.size)),
    ("creating other topics", Linear, |it| (0..60).for_each(|n| it.create(&format!("other-{n}"), 1))),
    ("deleting some of those", Flat, delete_other_topics),
];

const PRODUCERS: &[Step] = &[
    ("creating a topic", Linear, |it| it.create(TOPIC, 1)),
    ("aborting transactions", Linear, abort_transactions),
    ("one more producer", Flat, |it| {
        let (id, epoch) = requests::producer_id(&mut it.client);
        requests::produce(&mut it.client, TOPIC, 0, &Batch::of(["value"]).key("key").producer(id, epoch, 0));
    }),
    ("a read_committed fetch", Flat, fetch_committed),
    ("describing", Linear, |it| it.run("txn producers TOPIC")),
    ("a scrape", Flat, |it| drop(it.scrape())),
    ("a clean restart", Linear, |it| it.restart_follower(1, false)),
    ("replacing a disk", Linear, |it| it.restart_follower(1, true)),
    ("recovery", Linear, Nodes::crash),
    ("expiry", Linear, expire_producers),
    ("retention", Linear, |it| it.expire(1)),
];

const TIERED_PARTITIONS: &[Step] = &[
    ("claiming the bucket", Linear, add_bucket),
    ("creating partitions", Linear, |it| it.create(TOPIC, it.size)),
    ("rolling", Linear, |it| (0..2).for_each(|segment| it.produce(it.size, segment))),
    ("uploading", Linear, |it| upload(it, it.size, 4)),
    ("reading", Linear, |it| it.run("consume TOPIC --from-beginning --exit")),
    ("a scrape", Linear, |it| drop(it.scrape())),
    ("replacing a disk", Linear, |it| it.restart_follower(it.size, true)),
    ("remote retention", Linear, |it| expire_remotely(it, it.size, 4)),
    ("deleting the topic", Linear, |it| it.run("topic delete TOPIC --yes")),
];

const TIERED_SEGMENTS: &[Step] = &[
    ("claiming the bucket", Linear, add_bucket),
    ("creating a topic", Linear, |it| it.create(TOPIC, 1)),
    // The segment list, as in `SEGMENTS`.
    ("rolling", Quadratic, |it| (0..it.size).for_each(|segment| it.produce(1, segment))),
    ("uploading", Linear, |it| upload(it, 1, 2 * it.size)),
    ("reading", Linear, |it| it.run("consume TOPIC --from-beginning --exit")),
    ("a lookup by time", Flat, |it| it.wait_for_offset(1, it.timestamp(it.size - 1), 2 * i64::from(it.size - 1))),
    ("replacing a disk", Linear, |it| it.restart_follower(1, true)),
    ("remote retention", Linear, |it| expire_remotely(it, 1, 2 * it.size)),
];

const MIRRORED_PARTITIONS: &[Step] = &[
    ("copying", Linear, create_mirror),
    ("copying one record", Flat, |it| {
        let offset = requests::produce(&mut it.source().client(), TOPIC, 0, &Batch::of(["value"]));
        it.wait_for_offset(1, LATEST, offset + 1);
    }),
    ("describing", Linear, |it| it.run("mirror describe standby")),
    ("pausing", Linear, |it| it.run("mirror pause standby")),
    ("resuming", Linear, |it| it.run("mirror resume standby")),
    ("promoting", Linear, |it| it.run("mirror promote standby --quiet 0s --yes")),
];

const SHARE_PARTITIONS: &[Step] = &[
    ("creating partitions", Linear, |it| it.create(TOPIC, it.size)),
    ("producing", Linear, |it| it.produce(it.size, 0)),
    ("creating the group", Linear, |it| it.run("group reset workers TOPIC --share --offset beginning --yes")),
    ("consuming", Linear, |it| it.run(&format!("consume TOPIC --share-group workers -n {}", 2 * it.size))),
    ("describing", Linear, |it| it.run("group describe workers")),
    ("a scrape", Linear, |it| drop(it.scrape())),
    ("deleting the group", Linear, |it| it.run("group delete workers --yes")),
    ("recovery", Linear, Nodes::crash),
];

const BALANCED_PARTITIONS: &[Step] = &[
    ("starting the balancer", Linear, |it| {
        it.restart_with(&[("balancer.stabilization.ms", "1000"), ("balancer.report.interval.ms", "1000")]);
    }),
    ("creating partitions", Linear, |it| it.create(TOPIC, it.size)),
    ("producing", Linear, |it| it.produce(it.size, 0)),
    ("planning", Linear, |it| it.run("config set --all-brokers balancer.mode=plan")),
    ("the status", Linear, |it| it.run("cluster balancer status")),
    ("rebalancing", Linear, |it| it.run("cluster rebalance --at-once 1000 --yes")),
];

const PAST_TOPICS: &[Step] = &[
    ("creating a topic", Linear, |it| it.create(TOPIC, 1)),
    ("creating and deleting", Linear, |it| (0..it.size).for_each(|n| it.use_short_lived_topic(&format!("past-{n}")))),
    ("one more topic", Flat, |it| it.use_short_lived_topic("next")),
    ("replicating", Flat, |it| it.produce(1, 0)),
    ("a scrape", Flat, scrape_fetch_sessions),
    ("the status", Flat, |it| it.run("cluster status")),
    ("a clean restart", Linear, |it| it.restart_follower(1, false)),
    ("recovery", Linear, Nodes::crash),
];

const DELETED_PARTITIONS: &[Step] = &[
    ("creating and deleting", Linear, |it| {
        for name in (0..it.size / 50).map(|n| format!("past-{n}")) {
            it.create(&name, 50);
            requests::delete_topic(&mut it.client, &name);
        }
        it.use_short_lived_topic(TOPIC);
    }),
    ("listing one", Flat, |it| it.run("topic list --deleted TOPIC")),
    ("undeleting one", Flat, |it| {
        it.run("topic undelete TOPIC");
        it.run("topic delete TOPIC --yes");
    }),
    ("purging one", Flat, |it| {
        it.use_short_lived_topic("next");
        it.run("topic purge next --yes");
    }),
    ("deleting and purging one", Flat, |it| {
        it.create("next", 1);
        it.run("topic delete next --purge --yes");
    }),
    ("listing all", Linear, |it| it.run("topic list --deleted")),
];

#[test]
fn work_is_bounded_by_the_partitions() {
    compare(25, PARTITIONS);
}

#[test]
fn work_is_bounded_by_the_segments() {
    compare(20, SEGMENTS);
}

#[test]
fn work_is_bounded_by_the_groups() {
    compare(100, GROUPS);
}

#[test]
fn deleting_a_topic_visits_no_group_of_another() {
    compare(400, UNRELATED_GROUPS);
}

#[test]
fn work_is_bounded_by_the_producers() {
    compare(40, PRODUCERS);
}

#[test]
fn deleted_topics_leave_no_work() {
    compare(10, PAST_TOPICS);
}

#[test]
fn an_operation_on_one_deleted_topic_does_not_read_the_others() {
    compare(100, DELETED_PARTITIONS);
}

#[test]
fn tiering_is_bounded_by_the_partitions() {
    compare(10, TIERED_PARTITIONS);
}

#[test]
fn tiering_is_bounded_by_the_segments() {
    compare(30, TIERED_SEGMENTS);
}

#[test]
fn mirroring_is_bounded_by_the_partitions() {
    compare(20, MIRRORED_PARTITIONS);
}

#[test]
fn a_share_group_is_bounded_by_the_partitions() {
    compare(20, SHARE_PARTITIONS);
}

#[test]
fn balancing_is_bounded_by_the_partitions() {
    compare(20, BALANCED_PARTITIONS);
}

fn add_bucket(nodes: &mut Nodes) {
    let url = nodes.bucket_url();
    nodes.restart_with(&[("remote.log.storage.url", &url), ("remote.log.manager.task.interval.ms", "300")]);
}

/// Waits until the records before `end` are only in the bucket.
fn upload(nodes: &mut Nodes, partitions: i32, end: i32) {
    let configs = [("remote.storage.enable", "true"), ("local.retention.ms", "1")];
    requests::alter_topic(&mut nodes.client, TOPIC, &configs);
    nodes.wait_for_offset(partitions, EARLIEST_LOCAL, end.into());
    for partition in 0..partitions {
        let segment = nodes.log_dir("2").join(format!("{TOPIC}-{partition}/{:020}.log", end - 2));
        nodes.cluster.wait_for("the follower's local retention", |_| (!segment.exists()).then_some(()));
    }
}

fn expire_remotely(nodes: &mut Nodes, partitions: i32, end: i32) {
    requests::alter_topic(&mut nodes.client, TOPIC, &[("retention.ms", "1")]);
    nodes.wait_for_offset(partitions, EARLIEST, end.into());
}

fn create_mirror(nodes: &mut Nodes) {
    let (address, mut source) = (nodes.source().address(), nodes.source().client());
    requests::create_topic(&mut source, TOPIC, nodes.size);
    for partition in 0..nodes.size {
        requests::produce(&mut source, TOPIC, partition, &Batch::of(["value"]));
    }
    nodes.run(&format!("mirror create standby --from {address} --topics TOPIC"));
    nodes.wait_for_offset(nodes.size, LATEST, 1);
}

fn expire_producers(nodes: &mut Nodes) {
    nodes.restart_with(&[("producer.id.expiration.ms", "1"), ("producer.id.expiration.check.interval.ms", "300")]);
    nodes.cluster.wait_for("the expiry", |it| {
        it.try_jackdaw(&["txn", "producers", TOPIC, "--json"]).ok().filter(|listed| !listed.contains("1000000"))
    });
}

fn scrape_fetch_sessions(nodes: &mut Nodes) {
    // The follower has a session once it has replicated a record.
    nodes.produce(1, 0);
    let scrape = nodes.scrape();
    let metric = |name| scrape.get(&format!("kafka_server_fetchsessioncache_{name}")).unwrap();
    let sessions = metric("numincrementalfetchsessions");
    assert!((1.0..10.0).contains(&sessions), "one follower has {sessions} sessions");
    assert!(metric("numincrementalfetchpartitionscached") >= 1.0);
    assert_eq!(metric("incrementalfetchsessionevictions_total"), 0.0);
}

fn move_first_partition(nodes: &mut Nodes) {
    let dirs = ["1/a", "1/b"].map(|name| nodes.log_dir(name));
    let other = dirs.iter().find(|dir| !dir.join(format!("{TOPIC}-0")).exists()).unwrap();
    nodes.run(&format!("log-dir move TOPIC -p 0 --broker 1 --to {} --yes", other.display()));
}

fn describe_first_log(nodes: &mut Nodes) {
    let topic = DescribableLogDirTopic::default().with_topic(requests::topic(TOPIC)).with_partitions(vec![0]);
    let response = nodes.client.call(4, &DescribeLogDirsRequest::default().with_topics(Some(vec![topic])));
    assert_eq!(response.results.iter().flat_map(|dir| &dir.topics).flat_map(|it| &it.partitions).count(), 1);
}

fn fetch_committed(nodes: &mut Nodes) {
    let data = transactions::fetch(&mut nodes.client, requests::FETCH, TOPIC, transactions::COMMITTED, 0, 1);
    assert!(!data.records.unwrap().is_empty());
}

/// Deletes the next 20 topics that no group consumes, one at a time.
fn delete_other_topics(it: &mut Nodes) {
    static DELETED: AtomicUsize = AtomicUsize::new(0);
    for _ in 0..20 {
        requests::delete_topic(&mut it.client, &format!("other-{}", DELETED.fetch_add(1, Ordering::Relaxed) % 60));
    }
}

/// Commits an offset for each of the first `groups`, at whichever node coordinates it.
fn commit(nodes: &mut Nodes, groups: i32) {
    nodes.run("group reset first TOPIC --offset beginning --yes");
    let mut clients = [1, 2].map(|id| nodes.cluster.client(id));
    for group in (0..groups).map(|n| format!("group-{n:05}")) {
        nodes.cluster.wait_for("a coordinator", |_| {
            clients.iter_mut().any(|client| requests::commit(client, &group, TOPIC, 0, "") == 0).then_some(())
        });
    }
}

fn abort_transactions(nodes: &mut Nodes) {
    requests::alter_topic(&mut nodes.client, TOPIC, &[("segment.ms", "3600000")]);
    for producer in (0..nodes.size).map(|n| 1_000_000 + i64::from(n)) {
        assert_eq!(transactions::write(&mut nodes.client, TOPIC, producer, 0, "value"), 0);
        assert_eq!(transactions::end(&mut nodes.client, TOPIC, producer, false), 0);
    }
}
