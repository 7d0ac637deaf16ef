//! What followers learn from the leader's answers, and when.

#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use std::time::Duration;

use jackdaw_broker_core::controller::testing::{far_epoch, registered, registration};
use jackdaw_broker_core::metadata::image::Configs;
use jackdaw_broker_core::metadata::record::{PartitionState, Record};
use jackdaw_protocol::extensions::fields::{self, Extended, REMOVAL_OFFSET, START_OVER};
use jackdaw_protocol::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
use jackdaw_protocol::messages::fetch_request::{FetchPartition, FetchTopic, ReplicaState};
use jackdaw_protocol::messages::fetch_response::PartitionData;
use jackdaw_protocol::messages::{BrokerId, DeleteRecordsRequest, FetchRequest, FetchResponse, ResponseError};
use jackdaw_storage::StorageError;
use uuid::Uuid;

use crate::partition::NotDurable;
use crate::testing::{TestBroker, damage, topic};

const TOPIC: Uuid = Uuid::from_u128(7_000);
/// As long as nothing but the end of the wait ends it.
const LONG: i32 = 60_000;

/// A broker that leads a partition, of which brokers 11 and 12 have replicas.
async fn leader() -> TestBroker {
    leader_with(&[]).await
}

async fn leader_with(settings: &[(&str, &str)]) -> TestBroker {
    let test = TestBroker::start(settings).await;
    let register = |broker: i32| registered(broker, registration(broker, far_epoch(broker)));
    let created = Record::TopicCreated {
        name: "t".to_owned(),
        id: TOPIC,
        assignments: vec![vec![test.broker().node_id(), 11, 12]],
        configs: Configs::new(),
    };
    let records = (11..=12).flat_map(register).chain([created]).collect();
    test.broker().topics.change(|_| (records, ())).unwrap();
    test
}

/// A follower with a fetch session.
struct Follower<'a> {
    leader: &'a TestBroker,
    id: i32,
    session: i32,
    epoch: i32,
}

impl Follower<'_> {
    /// Asks from `offset` on, having what is below.
    async fn fetch(&mut self, offset: i64, wait_ms: i32) -> Option<PartitionData> {
        let data = self.fetch_in(0, -1, offset, wait_ms).await;
        assert_eq!(data.as_ref().map_or(0, |data| data.error_code), 0);
        data
    }

    /// The same in this leader epoch, with a last record of that one.
    async fn fetch_in(&mut self, epoch: i32, last: i32, offset: i64, wait_ms: i32) -> Option<PartitionData> {
        let partition = FetchPartition::default().with_fetch_offset(offset).with_partition_max_bytes(1 << 20);
        let partition = partition.with_log_start_offset(0);
        let topic = FetchTopic::default()
            .with_topic_id(TOPIC)
            .with_partitions(vec![partition.with_current_leader_epoch(epoch).with_last_fetched_epoch(last)]);
        let replica = ReplicaState::default().with_replica_id(BrokerId(self.id)).with_replica_epoch(far_epoch(self.id));
        let request = FetchRequest::default()
            .with_replica_state(replica)
            .with_max_wait_ms(wait_ms)
            .with_min_bytes(1)
            .with_max_bytes(1 << 20)
            .with_session_id(self.session)
            .with_session_epoch(self.epoch)
            .with_topics(vec![topic]);
        let answer: FetchResponse =
            tokio::time::timeout(Duration::from_secs(20), self.leader.ask(17, request)).await.expect("it waits");
        assert_eq!(answer.error_code, 0);
        (self.session, self.epoch) = (answer.session_id, self.epoch + 1);
        answer.responses.into_iter().flat_map(|topic| topic.partitions).next()
    }
}

fn has_records(data: &PartitionData) -> bool {
    data.records.as_ref().is_some_and(|records| !records.is_empty())
}

/// A request without a session of a follower that has one record, and has synced the log below `synced_offset`.
fn with_one_record(id: i32, synced_offset: i64) -> FetchRequest {
    let partition = FetchPartition::default().with_fetch_offset(1).with_current_leader_epoch(0);
    let partition = partition.with_log_start_offset(0).with_field(fields::SYNCED_OFFSET, synced_offset);
    let topic = FetchTopic::default().with_topic_id(TOPIC).with_partitions(vec![partition]);
    let replica = ReplicaState::default().with_replica_id(BrokerId(id)).with_replica_epoch(far_epoch(id));
    FetchRequest::default().with_replica_state(replica).with_session_epoch(-1).with_topics(vec![topic])
}

#[tokio::test(flavor = "multi_thread")]
async fn record_that_followers_have_fetched_is_committed_only_after_their_sync_reports() {
    let leader = leader().await;
    let partition = leader.broker().topics.find("t", 0).unwrap();
    leader.append("t", &[1]);
    partition.log().flush().unwrap();
    for id in [11, 12] {
        let _: FetchResponse = leader.ask(17, with_one_record(id, 0)).await;
    }
    for id in [11, 12] {
        assert_eq!(partition.log().high_watermark(), 0);
        let response: FetchResponse =
            leader.ask(17, with_one_record(id, 1).with_field(fields::IS_SYNC_REPORT, ())).await;
        assert_eq!(response.responses, []);
    }
    assert_eq!(partition.log().high_watermark(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_writer_waits_no_longer_for_the_replicas_of_a_topic_that_is_deleted() {
    let leader = leader().await;
    let partition = leader.broker().topics.find("t", 0).unwrap();
    leader.append("t", &[1]);
    let waiting = partition.durable(1, partition.leader_epoch());
    tokio::task::block_in_place(|| leader.broker().topics.delete(&[TOPIC])).remove(0).unwrap();
    // Appended before that, and asked for only now.
    let late = partition.durable(1, partition.leader_epoch());
    for waiting in [waiting, late] {
        let told = tokio::time::timeout(Duration::from_secs(20), waiting).await.expect("it waits");
        assert!(matches!(told, Err(NotDurable::Storage(StorageError::Deleted { .. }))), "{told:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn who_deletes_records_waits_no_longer_for_the_replicas_of_a_topic_that_is_deleted() {
    let leader = leader().await;
    leader.append("t", &[1]);
    for id in [11, 12] {
        Follower { leader: &leader, id, session: 0, epoch: 0 }.fetch(1, 0).await;
    }
    let partition = leader.broker().topics.find("t", 0).unwrap();
    let all = DeleteRecordsPartition::default().with_offset(1);
    let all = DeleteRecordsTopic::default().with_name(topic("t")).with_partitions(vec![all]);
    let asked = leader.ask(2, DeleteRecordsRequest::default().with_timeout_ms(LONG).with_topics(vec![all]));
    let deleted = async {
        while partition.log().log_start_offset() < 1 {
            tokio::task::yield_now().await;
        }
        tokio::task::block_in_place(|| leader.broker().topics.delete(&[TOPIC])).remove(0).unwrap();
    };
    let both = async { tokio::join!(asked, deleted).0 };
    let answer = tokio::time::timeout(Duration::from_secs(20), both).await.expect("it waits");
    assert_eq!(answer.topics[0].partitions[0].error_code, ResponseError::UnknownTopicOrPartition.code());
}

#[tokio::test(flavor = "multi_thread")]
async fn an_idle_follower_learns_the_high_watermark_long_before_its_wait_is_over() {
    let leader = leader().await;
    let [mut one, mut other] = [11, 12].map(|id| Follower { leader: &leader, id, session: 0, epoch: 0 });
    assert_eq!(one.fetch(0, 0).await.unwrap().high_watermark, 0);
    assert_eq!(other.fetch(0, 0).await.unwrap().high_watermark, 0);
    leader.append("t", &[1]);
    assert!(has_records(&one.fetch(0, LONG).await.unwrap()));
    assert!(has_records(&other.fetch(0, LONG).await.unwrap()));
    // The first one waits with all there is, until the other one has it too.
    let (told, other_told) = tokio::join!(one.fetch(1, LONG), other.fetch(1, LONG));
    for told in [told.unwrap(), other_told.unwrap()] {
        assert_eq!((told.high_watermark, has_records(&told)), (1, false));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_that_knows_the_high_watermark_waits_as_long_as_it_said() {
    let leader = leader().await;
    let [mut one, mut other] = [11, 12].map(|id| Follower { leader: &leader, id, session: 0, epoch: 0 });
    one.fetch(0, 0).await;
    other.fetch(0, 0).await;
    let asked = leader.broker().clock.monotonic();
    assert_eq!(one.fetch(0, 300).await, None);
    assert!(leader.broker().clock.monotonic() - asked >= Duration::from_millis(300));
    // Nor is it told again and again that another one lags.
    leader.append("t", &[1]);
    assert!(has_records(&one.fetch(0, LONG).await.unwrap()));
    let asked = leader.broker().clock.monotonic();
    assert_eq!(one.fetch(1, 300).await, None);
    assert!(leader.broker().clock.monotonic() - asked >= Duration::from_millis(300));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_throttled_replica_that_is_not_in_sync_is_sent_no_more_than_the_leaders_rate_allows() {
    for (rate, is_sent_more) in [("1", false), ("1000000000", true)] {
        let leader = leader_with(&[("leader.replication.throttled.rate", rate)]).await;
        let node = leader.broker().node_id();
        let configs = Configs::from([("leader.replication.throttled.replicas".to_owned(), "*".to_owned())]);
        let (replicas, isr) = (vec![node, 11, 12], vec![node]);
        let state = PartitionState { replicas, isr, leader: node, partition_epoch: 1, ..PartitionState::default() };
        // Follower 11 is a new replica, and not one that has just left the ISR.
        let before = PartitionState { replicas: vec![node, 12], ..state.clone() };
        leader
            .broker()
            .topics
            .change(|_| (vec![Record::PartitionChanged { id: TOPIC, partition: 0, state: before }], ()))
            .unwrap();
        let state = PartitionState { adding: vec![11], partition_epoch: 2, ..state };
        let alone = Record::PartitionChanged { id: TOPIC, partition: 0, state };
        let throttled = Record::TopicConfigsChanged { id: TOPIC, configs };
        leader.broker().topics.change(|_| (vec![alone, throttled], ())).unwrap();
        leader.append("t", &[1]);
        let mut away = Follower { leader: &leader, id: 11, session: 0, epoch: 0 };
        assert!(has_records(&away.fetch(0, 0).await.unwrap()));
        // That was more than a second allows.
        let more = away.fetch(0, 0).await;
        assert_eq!(more.is_some_and(|data| has_records(&data)), is_sent_more, "{rate} bytes a second");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn what_a_leader_has_lost_to_damage_its_followers_keep() {
    let leader = leader().await;
    (0..4).for_each(|_| leader.append("t", &[1]));
    let leader = leader.restart_after(&[], |data| damage(data, "t-0")).await;
    // The last one in sync, though others may have more of it by now.
    let node = leader.broker().node_id();
    let (replicas, isr, epoch) = (vec![node, 11, 12], vec![node], 9);
    let state = PartitionState { replicas, isr, leader: node, ..PartitionState::default() };
    let state = PartitionState { leader_epoch: epoch, partition_epoch: epoch, ..state };
    leader.broker().topics.change(|_| (vec![Record::PartitionChanged { id: TOPIC, partition: 0, state }], ())).unwrap();
    let partition = leader.broker().topics.find("t", 0).unwrap();
    assert!(partition.log().quarantine().is_some() && partition.is_leader());
    let mut follower = Follower { leader: &leader, id: 11, session: 0, epoch: 0 };
    let answer = follower.fetch_in(epoch, 0, 4, 0).await.unwrap();
    assert_eq!(
        (answer.error_code, answer.diverging_epoch.epoch),
        (ResponseError::KafkaStorageError.code(), -1),
        "it would cut its log"
    );
    let end = partition.log().log_end_offset();
    Follower { leader: &leader, id: 12, session: 0, epoch: 0 }.fetch_in(epoch, 0, end, 0).await;
    let counts = partition.with_leader(|leader| leader.followers().iter().any(|follower| follower.end.is_some()));
    assert_eq!(counts, Some(false), "one that has as little would be in sync, and lead next");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_may_receive_more_than_a_request_may_have() {
    let test = TestBroker::start(&[("socket.request.max.bytes", "1000000")]).await;
    let wanted = test.broker().config().replica_fetch_response_max_bytes;
    let taken = test.broker().channel.peer_config().max_response_bytes;
    assert!(taken > 2 * wanted, "{taken} bytes of answers that may have {wanted}, and more for one batch");
}

/// Makes the test's broker the leader in epoch 9, with this ISR and ELR beside itself.
fn lead_with(leader: &TestBroker, isr: &[i32], elr: &[i32]) {
    let node = leader.broker().node_id();
    let (replicas, isr) = (vec![node, 11, 12], [&[node], isr].concat());
    let state = PartitionState { replicas, isr, elr: elr.to_vec(), leader: node, ..PartitionState::default() };
    let state = PartitionState { leader_epoch: 9, partition_epoch: 9, ..state };
    leader.broker().topics.change(|_| (vec![Record::PartitionChanged { id: TOPIC, partition: 0, state }], ())).unwrap();
}

/// A leader with four records whose removal offset is 3.
async fn leader_after_removal() -> TestBroker {
    let leader = leader().await;
    (0..4).for_each(|_| leader.append("t", &[1]));
    leader.broker().topics.find("t", 0).unwrap().log().raise_removal_offset(3).unwrap();
    leader
}

/// Whether the response to a fetch in epoch 9 has the removal offset, and whether it makes the follower start over.
async fn removal_tags(leader: &TestBroker, id: i32, offset: i64) -> (bool, bool) {
    let data = Follower { leader, id, session: 0, epoch: 0 }.fetch_in(9, -1, offset, 0).await.unwrap();
    assert!(has_records(&data), "a follower of an earlier release continues with them");
    let has = |tag| data.unknown_tagged_fields.contains_key(&tag);
    (has(REMOVAL_OFFSET.tag), has(START_OVER.tag))
}

#[tokio::test(flavor = "multi_thread")]
async fn follower_below_the_removal_offset_starts_over_once() {
    let leader = leader_after_removal().await;
    lead_with(&leader, &[], &[]);
    assert_eq!(removal_tags(&leader, 12, 3).await, (false, false));
    assert_eq!(removal_tags(&leader, 11, 2).await, (true, true));
    for offset in [0, 1, 2] {
        assert_eq!(removal_tags(&leader, 11, offset).await, (true, false), "copying at {offset}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn electable_replica_never_starts_over() {
    let leader = leader_after_removal().await;
    // With a smaller minimum, the leader would confirm its ISR, which clears the ELR.
    let configs = Configs::from([("min.insync.replicas".to_owned(), "3".to_owned())]);
    leader.broker().topics.change(|_| (vec![Record::TopicConfigsChanged { id: TOPIC, configs }], ())).unwrap();
    lead_with(&leader, &[11], &[12]);
    for id in [11, 12] {
        assert_eq!(removal_tags(&leader, id, 2).await, (true, false), "broker {id}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn leader_with_a_corrupt_log_makes_no_follower_start_over() {
    let leader = leader_after_removal().await.restart_after(&[], |data| damage(data, "t-0")).await;
    lead_with(&leader, &[], &[]);
    let data = Follower { leader: &leader, id: 11, session: 0, epoch: 0 }.fetch_in(9, -1, 1, 0).await.unwrap();
    assert_eq!(data.error_code, ResponseError::KafkaStorageError.code());
    assert!(data.unknown_tagged_fields.is_empty());
}
