#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use jackdaw_broker_core::controller::testing::{far_epoch, registered, registration};
use jackdaw_broker_core::metadata::record::{Endpoint, Registration};
use jackdaw_protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use jackdaw_protocol::messages::{FindCoordinatorRequest, OffsetCommitRequest, StrBytes};

use super::*;
use crate::testing::{TestBroker, topic};

/// Another broker as this one knows it.
fn register(test: &TestBroker, broker: i32, port: i32) {
    let endpoint = Endpoint {
        name: test.broker().config().inter_broker_listener_name.clone(),
        host: "127.0.0.1".to_owned(),
        port: u16::try_from(port).unwrap(),
        security_protocol: 0,
    };
    let own = Registration { listeners: vec![endpoint], ..registration(broker, far_epoch(broker)) };
    let records = registered(broker, own).into();
    test.broker().topics.change(|_| (records, ())).unwrap();
}

async fn commit(test: &TestBroker, group: &str, name: &str, offset: i64) {
    let group = StrBytes::from_string(group.to_owned());
    test.ask(1, FindCoordinatorRequest::default().with_key(group.clone())).await;
    let partition = OffsetCommitRequestPartition::default().with_partition_index(2).with_committed_offset(offset);
    let committed = OffsetCommitRequestTopic::default().with_name(topic(name)).with_partitions(vec![partition]);
    let request = OffsetCommitRequest::default()
        .with_group_id(group.into())
        .with_generation_id_or_member_epoch(-1)
        .with_topics(vec![committed]);
    assert_eq!(test.ask(7, request).await.topics[0].partitions[0].error_code, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn retention_knows_what_groups_have_read_that_another_broker_coordinates() {
    let (leader, coordinator) = (TestBroker::start(&[]).await, TestBroker::start(&[]).await);
    coordinator.create("orders", 3, &[]);
    coordinator.create("other", 3, &[]);
    commit(&coordinator, "billing", "orders", 7).await;
    commit(&coordinator, "billing", "other", 8).await;
    commit(&coordinator, "audit", "orders", 3).await;
    register(&leader, 11, coordinator.port());
    // One that does not answer keeps nobody from asking the others.
    register(&leader, 12, 1);
    let first =
        |count: usize| (0..count as i32).map(|index| TopicPartition::new("orders", index)).collect::<Partitions>();
    let (few, many) = (first(3), first(NAMED_PARTITIONS_MAX + 1));
    assert_eq!(named_topics(&few).unwrap()[0].partition_indexes.len(), 3);
    assert!(named_topics(&many).is_none());
    let (found, among_all) = (committed(leader.broker(), &few).await, committed(leader.broker(), &many).await);
    assert_eq!((found.len(), among_all.len(), among_all[&TopicPartition::new("orders", 2)].len()), (1, 1, 2));
    let shared = leader.broker().channel.broker(&leader.broker().topics.image(), 11).unwrap();
    assert!(!shared.is_connected(), "the lookups use a connection of their own");
    let mut offsets: Vec<_> = found[&TopicPartition::new("orders", 2)]
        .iter()
        .map(|it| (it.group.to_string(), it.offset, it.is_active))
        .collect();
    offsets.sort();
    assert_eq!(offsets, [("audit".to_owned(), 3, false), ("billing".to_owned(), 7, false)]);
    // This broker's own knowledge is newer.
    let own = CommittedOffset { group: "billing".into(), offset: 9, is_active: true };
    let mut known = CommittedOffsets::from([(TopicPartition::new("orders", 2), vec![own.clone()])]);
    add(&mut known, found);
    let known = &known[&TopicPartition::new("orders", 2)];
    assert_eq!((known.len(), known.contains(&own)), (2, true));
}
