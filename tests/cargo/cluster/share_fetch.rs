//! A share partition through the failover of its leader.

use jackdaw_test_support::messages::CreateTopicsRequest;
use jackdaw_test_support::messages::create_topics_request::CreatableReplicaAssignment;
use jackdaw_test_support::share_consumer::{self, ACCEPT, REJECT, RELEASE, ShareConsumer};
use jackdaw_test_support::{ClusterOptions, requests};

use crate::{another, numbered, texts};

const NOT_LEADER_OR_FOLLOWER: i16 = 6;

#[test]
fn the_next_leader_delivers_unfinished_records_and_writes_pending_dead_letters() {
    let mut cluster = ClusterOptions::nodes(3).set("share.coordinator.state.topic.num.partitions", 1).start();
    cluster.create_topic("jobs", 1, 3, &[]);
    cluster.produce("jobs", 0, &numbered(0, 6));
    let leader = cluster.leader("jobs", 0);
    share_consumer::set(&mut cluster.client(leader), "g", "errors.deadletterqueue.topic.name", "dlq.jobs");
    share_consumer::set(&mut cluster.client(leader), "g", "errors.deadletterqueue.copy.record.enable", "true");
    cluster.wait_for("share state", |cluster| {
        cluster.ids().into_iter().find(|id| share_consumer::try_initialize(&mut cluster.client(*id), "g", "jobs", 1, 0))
    });
    let misdirected = ShareConsumer::new(cluster.client(another(&cluster, leader)), "g", "jobs").poll(0);
    assert_eq!((misdirected.error_code, misdirected.current_leader.leader_id), (NOT_LEADER_OR_FOLLOWER, leader));

    let mut consumer = ShareConsumer::new(cluster.client(leader), "g", "jobs");
    assert_eq!(consumer.fetch(500), [(0, 5, 1)]);
    assert_eq!(consumer.acknowledge(0, 4, &[ACCEPT, REJECT, RELEASE, ACCEPT, ACCEPT]), 0);
    cluster.kill(leader);
    let next = cluster.wait_leader("jobs", 0, |id| id != leader);

    let mut consumer = ShareConsumer::new(cluster.client(next), "g", "jobs");
    let ranges =
        cluster.wait_for("records", |_| Some(consumer.poll(1000).acquired_records).filter(|it| !it.is_empty()));
    let ranges: Vec<_> = ranges.iter().map(|it| (it.first_offset, it.last_offset, it.delivery_count)).collect();
    assert_eq!(ranges, [(2, 2, 2), (5, 5, 1)]);

    // The dead-letter topic appears only now, on the other surviving broker.
    let third = cluster.ids().into_iter().find(|id| ![leader, next].contains(id)).unwrap();
    let mut create: CreateTopicsRequest =
        requests::create_request("dlq.jobs", -1, &[("errors.deadletterqueue.group.enable", "true")]);
    create.topics[0].replication_factor = -1;
    create.topics[0].assignments = vec![CreatableReplicaAssignment::default().with_broker_ids(vec![third.into()])];
    cluster.wait_for("the dead-letter topic", |cluster| {
        matches!(cluster.ask(next, 7, &create)?.topics[0].error_code, 0 | 36).then_some(())
    });
    cluster.wait_for("the dead letter", |cluster| cluster.high_watermark(third, "dlq.jobs", 0).filter(|end| *end > 0));
    assert_eq!(texts(&cluster.read_all("dlq.jobs", 0))[0], "record 1");
}
