//! Committed offsets, share state and transactions of an undeleted topic.

use jackdaw_test_support::messages::offset_fetch_request::OffsetFetchRequestTopic;
use jackdaw_test_support::messages::{GroupId, OffsetFetchRequest};
use jackdaw_test_support::producer::{Producer, Protocol};
use jackdaw_test_support::share_consumer::{ACCEPT, RELEASE, ShareConsumer};
use jackdaw_test_support::transactions::{self, COMMITTED, UNVERIFIED};
use jackdaw_test_support::{Cluster, ClusterOptions, requests, share_group};

use crate::numbered;

fn options(nodes: i32) -> ClusterOptions {
    ClusterOptions::nodes(nodes)
        .set("offsets.topic.num.partitions", 1)
        .set("transaction.state.log.num.partitions", 1)
        .set("share.coordinator.state.topic.num.partitions", 1)
}

/// Deletes the topic `t`, and waits until all nodes know.
fn delete(cluster: &Cluster) {
    requests::delete_topic(&mut cluster.client(1), "t");
    for id in cluster.ids() {
        cluster.wait_for("the deletion", |it| (it.metadata_of(id, Some("t"))?.topics[0].error_code != 0).then_some(()));
    }
}

/// The offset of group `g` in the first response without an error.
fn committed(cluster: &Cluster, name: &str) -> i64 {
    let topic = OffsetFetchRequestTopic::default().with_name(requests::topic(name)).with_partition_indexes(vec![0]);
    let request =
        OffsetFetchRequest::default().with_group_id(GroupId(requests::text("g"))).with_topics(Some(vec![topic]));
    cluster.wait_for("the coordinator", |cluster| {
        let mut responses = cluster.ids().into_iter().filter_map(|id| cluster.ask(id, 5, &request));
        Some(responses.find(|it| it.error_code == 0)?.topics[0].partitions[0].committed_offset)
    })
}

/// Waits until `t` is stable up to `end`, and returns the first offsets of its aborted transactions.
fn aborted_below(cluster: &Cluster, leader: i32, end: i64) -> Vec<i64> {
    let data = cluster.wait_for("the last stable offset", |cluster| {
        let data = transactions::fetch(&mut cluster.client(leader), 12, "t", COMMITTED, 0, 1 << 20);
        (data.last_stable_offset == end).then_some(data)
    });
    transactions::aborted(&data).unwrap().into_iter().map(|(_, first)| first).collect()
}

#[test]
fn offsets_return_under_a_new_name_after_reuse_of_the_old_one_and_a_failover() {
    let mut cluster = options(3).start();
    let create_and_commit = |offset: &str| {
        cluster.create_topic("t", 1, 3, &[]);
        cluster.produce("t", 0, &numbered(0, 10));
        cluster
            .wait_for("a commit", |it| it.try_jackdaw(&["group", "reset", "g", "t", "--offset", offset, "--yes"]).ok());
    };
    create_and_commit("7");
    assert_eq!(committed(&cluster, "t"), 7);
    delete(&cluster);
    assert_eq!(committed(&cluster, "t"), -1);
    create_and_commit("2");
    let coordinator = cluster.leader("__consumer_offsets", 0);
    cluster.kill(coordinator);
    cluster.wait_leader("__consumer_offsets", 0, |id| id != coordinator);
    cluster.jackdaw(&["topic", "undelete", "t", "--as", "u"]);
    assert_eq!((committed(&cluster, "u"), committed(&cluster, "t")), (7, 2));
}

#[test]
fn share_state_returns_after_a_restart_unless_its_group_was_deleted() {
    let mut cluster = options(1).start();
    cluster.create_topic("t", 1, 1, &[]);
    cluster.produce("t", 0, &numbered(0, 3));
    for group in ["kept", "deleted"] {
        requests::coordinator(&mut cluster.client(1), group);
        assert_eq!(cluster.client(1).call(0, &share_group::alter_offsets(group, "t", &[0])).error_code, 0);
        let mut consumer = ShareConsumer::new(cluster.client(1), group, "t");
        assert_eq!(consumer.fetch(10), [(0, 2, 1)]);
        assert_eq!(consumer.acknowledge(0, 2, &[ACCEPT, RELEASE, ACCEPT]), 0);
    }
    delete(&cluster);
    cluster.jackdaw(&["group", "delete", "deleted", "--yes"]);
    cluster.restart(1);
    cluster.jackdaw(&["topic", "undelete", "t", "--as", "u"]);
    assert_eq!(ShareConsumer::new(cluster.client(1), "kept", "u").fetch(10), [(1, 1, 2)]);
    assert_ne!(ShareConsumer::new(cluster.client(1), "deleted", "u").poll(20_000).error_code, 0, "it has no state");
}

#[test]
fn only_transactions_from_before_the_deletion_are_aborted_also_by_the_next_leader() {
    let mut cluster = options(3).set(UNVERIFIED.0, UNVERIFIED.1).start();
    cluster.create_topic("t", 1, 3, &[]);
    assert_eq!(transactions::write(&mut cluster.client(cluster.leader("t", 0)), "t", 1, 0, "interrupted"), 0);
    delete(&cluster);
    cluster.jackdaw(&["topic", "undelete", "t"]);
    cluster.wait_isr("t", 0, &[1, 2, 3]);
    let leader = cluster.leader("t", 0);
    assert_eq!(aborted_below(&cluster, leader, 2), [0]);
    assert_eq!(transactions::write(&mut cluster.client(leader), "t", 1, 1, "next"), 0);
    cluster.kill(leader);
    let next = cluster.wait_leader("t", 0, |id| id != leader);
    assert_eq!(transactions::end(&mut cluster.client(next), "t", 1, true), 0);
    assert_eq!(aborted_below(&cluster, next, 4), [0]);
}

#[test]
fn a_transaction_that_spans_the_deletion_and_the_undeletion_cannot_commit() {
    let cluster = options(1).start();
    cluster.create_topic("t", 1, 1, &[]);
    cluster.create_topic("other", 1, 1, &[]);
    let mut client = cluster.client(1);
    let cases = [("old", Protocol::Old, "t"), ("new", Protocol::New, "t"), ("unrelated", Protocol::New, "other")];
    let [old, new, mut unrelated] = cases.map(|(id, protocol, topic)| {
        let mut producer = Producer::begin(&mut client, id, protocol, 600_000);
        assert_eq!(producer.write(&mut client, topic, "first"), 0);
        producer
    });
    delete(&cluster);
    cluster.jackdaw(&["topic", "undelete", "t"]);
    for mut producer in [old, new] {
        assert_ne!(producer.write(&mut client, "t", "second"), 0);
        assert_ne!(producer.end(&mut client, true), 0);
    }
    assert_eq!(unrelated.end(&mut client, true), 0);
    // Each has a record, the leader's marker and the coordinator's.
    assert_eq!(aborted_below(&cluster, 1, 6), [0, 1]);
}
