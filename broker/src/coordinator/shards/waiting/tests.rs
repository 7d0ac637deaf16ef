#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use jackdaw_broker_core::TopicPartition;
use jackdaw_broker_core::config::Config;
use jackdaw_broker_core::controller::testing::{DEFAULTS, far_epoch, registered, registration};
use jackdaw_broker_core::group::classic::Committer;
use jackdaw_broker_core::group::consumer::{Heartbeat, HeartbeatResponse, TopicFilter};
use jackdaw_broker_core::group::shard::{Commit, CommitApi, CommitOffset, FetchedOffset};
use jackdaw_broker_core::group::{GroupError, GroupId};
use jackdaw_broker_core::metadata::image::Configs;
use jackdaw_broker_core::metadata::names::CONSUMER_OFFSETS;
use jackdaw_broker_core::metadata::record::Record;
use uuid::Uuid;

use crate::coordinator::{Groups, Outcome};
use crate::partition::leader::Position;
use crate::testing::{PRINCIPAL, TestBroker};

/// The id of a follower that is in the ISR, but never fetches unless the test does so for it.
const SILENT: i32 = 11;

fn commit(group: &str, offset: i64) -> Commit {
    let offset = CommitOffset {
        topic: "t".into(),
        topic_id: Uuid::nil(),
        partition: 0,
        offset,
        leader_epoch: -1,
        metadata: "".into(),
    };
    let committer = Committer { generation: -1, ..Committer::default() };
    Commit { group: group.into(), committer, retention_ms: None, offsets: vec![offset] }
}

/// A broker whose `__consumer_offsets` has the follower `SILENT` and `min.insync.replicas=2`. Responses time out after a
/// second.
async fn with_silent_replica() -> TestBroker {
    let test = TestBroker::start(&[("offsets.commit.timeout.ms", "1000")]).await;
    let offsets = Record::TopicCreated {
        name: CONSUMER_OFFSETS.to_owned(),
        id: Uuid::new_v4(),
        assignments: vec![vec![test.broker().node_id(), SILENT]],
        configs: Configs::from([("min.insync.replicas".to_owned(), "2".to_owned())]),
    };
    let silent = registered(SILENT, registration(SILENT, far_epoch(SILENT)));
    let records = silent.into_iter().chain([offsets]).collect();
    test.broker().topics.change(|_| (records, ())).unwrap();
    test
}

#[tokio::test(flavor = "multi_thread")]
async fn responses_that_wait_for_a_silent_replica_time_out_concurrently() {
    let timeout = Duration::from_secs(1);
    let test = with_silent_replica().await;
    let commits: Vec<_> = (0..5)
        .map(|offset| test.broker().groups.commit(PRINCIPAL, CommitApi::MemberEpochs, commit("g", offset)))
        .collect();
    let requested_at = test.broker().clock.monotonic();
    for committed in commits {
        assert!(matches!(committed.wait().await, Err(GroupError::NotAvailable(_))));
    }
    let waited = test.broker().clock.monotonic() - requested_at;
    assert!(waited < 3 * timeout, "{waited:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn below_min_isr_a_new_coordinator_returns_offsets_unless_their_group_has_an_unreplicated_commit() {
    let test = with_silent_replica().await;
    let broker = test.broker();
    let committed = broker.groups.commit(PRINCIPAL, CommitApi::MemberEpochs, commit("committed", 7));
    let partition = broker.topics.partition(CONSUMER_OFFSETS, 0).unwrap();
    let (epoch, end) = (partition.leader_epoch(), partition.log().log_end_offset());
    partition.replica_fetched(epoch, (SILENT, far_epoch(SILENT), None), Position::synced(end, 0)).unwrap();
    assert_eq!(committed.wait().await, Ok(vec![Ok(())]));
    let _unreplicated = broker.groups.commit(PRINCIPAL, CommitApi::MemberEpochs, commit("committing", 8));
    let fenced = Record::BrokerFenced { broker: SILENT, epoch: far_epoch(SILENT), defaults: DEFAULTS };
    broker.topics.change(|_| (vec![fenced], ())).unwrap();
    assert!(!partition.has_min_isr());
    let next = Groups::new(Arc::new(ArcSwap::from_pointee(Config::clone(&broker.config()))), broker.clock.clone());
    next.follow(&broker.topics.registry(), broker.node_id());
    tokio::task::block_in_place(|| next.load());
    // Simulate the controller heartbeat that the OffsetFetch handler waits for before it reads offsets.
    broker.topics.view().heard(broker.clock.monotonic() + Duration::from_secs(3600));
    let fetched = |group: &str| next.fetch_offsets(&GroupId::from(group), &[TopicPartition::new("t", 0)], true);
    let offsets = fetched("committed").wait().await.unwrap();
    assert!(matches!(&offsets[..], [FetchedOffset::Committed(value)] if value.offset == 7), "{offsets:?}");
    assert_eq!(fetched("committing").wait().await, Err(GroupError::LoadInProgress), "the commit can still be lost");
    let described = next.describe(&GroupId::from("committing")).wait().await;
    assert!(described.unwrap().is_some());
}

fn heartbeat(groups: &Groups, member_epoch: i32) -> Outcome<Result<HeartbeatResponse, GroupError>> {
    let request = Heartbeat { member_id: "a", member_epoch, ..Heartbeat::default() };
    let filter = || -> TopicFilter { Box::new(|_| true) };
    groups.member_step("app", "g", |shard, step| shard.consumer_heartbeat("g", &request, &filter, step))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_heartbeat_waits_for_a_load_and_for_its_epoch_but_not_for_offset_commits() {
    let test = with_silent_replica().await;
    let broker = test.broker();
    let joined = heartbeat(&broker.groups, 0);
    assert!(matches!(joined, Outcome::Later(_)));
    assert!(matches!(heartbeat(&broker.groups, 0), Outcome::Later(_)), "a retry depends on the same records");
    let partition = broker.topics.partition(CONSUMER_OFFSETS, 0).unwrap();
    let (epoch, end) = (partition.leader_epoch(), partition.log().log_end_offset());
    partition.replica_fetched(epoch, (SILENT, far_epoch(SILENT), None), Position::synced(end, 0)).unwrap();
    let generation = joined.wait().await.unwrap().member_epoch;

    let committer = Committer { member_id: "a".into(), instance_id: None, generation };
    assert!(matches!(
        broker.groups.commit(PRINCIPAL, CommitApi::MemberEpochs, Commit { committer, ..commit("g", 7) }),
        Outcome::Later(_)
    ));
    assert!(matches!(heartbeat(&broker.groups, generation), Outcome::Now(Ok(_))));

    let next = Groups::new(Arc::new(ArcSwap::from_pointee(Config::clone(&broker.config()))), broker.clock.clone());
    next.follow(&broker.topics.registry(), broker.node_id());
    assert_eq!(heartbeat(&next, generation).wait().await, Err(GroupError::LoadInProgress));
}
