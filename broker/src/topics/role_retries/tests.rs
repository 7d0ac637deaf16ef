#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use std::thread::JoinHandle;

use jackdaw_broker_core::config::MirrorMode;
use jackdaw_broker_core::config::TopicConfig;
use jackdaw_broker_core::metadata::record::{PartitionState, Record};
use jackdaw_protocol::records::{Batch, BatchBuilder, Codec, EndTransactionMarker};
use jackdaw_storage::discard::Reason;
use jackdaw_storage::{AppendError, Appended, Operation, Origin, TxnCheck};

use super::*;
use crate::mirror::replica::MirrorLeader;
use crate::partition::{NotDurable, Records};
use crate::testing::{Hang, TestBroker, batch, until};

const ID: Uuid = Uuid::from_u128(1001);

/// Broker 1, with a replica of `t-0`, which `leader` leads in epoch 1.
async fn replica(leader: i32) -> (TestBroker, Hang, Arc<Partition>) {
    let (test, hang) = TestBroker::with_two_dirs(&[]).await;
    let created = Record::TopicCreated {
        name: "t".to_owned(),
        id: ID,
        assignments: vec![vec![1, 2]],
        configs: Default::default(),
    };
    test.broker().topics.change(|_| (vec![created, led_by(leader, 1, &[1, 2])], ())).unwrap();
    until("the log exists", || test.broker().topics.find("t", 0).is_ok()).await;
    let partition = test.broker().topics.find("t", 0).unwrap();
    (test, hang, partition)
}

fn led_by(leader: i32, epoch: i32, isr: &[i32]) -> Record {
    let (replicas, isr) = (vec![1, 2], isr.to_vec());
    let state =
        PartitionState { replicas, isr, leader, leader_epoch: epoch, partition_epoch: epoch, ..Default::default() };
    Record::PartitionChanged { id: ID, partition: 0, state }
}

fn append(partition: &Arc<Partition>, batch: Batch, origin: Origin) -> Result<Appended, AppendError> {
    let mut results = Vec::new();
    partition.append(Records::new(&[batch], origin, TxnCheck::None), None, 1, &mut results);
    results.remove(0)
}

/// Runs `work` on a thread, and returns when its `operation` on the log hangs.
async fn hung<T: Send + 'static>(
    (hang, operation): (&Hang, Operation),
    partition: &Arc<Partition>,
    work: impl FnOnce(&Arc<Partition>) -> T + Send + 'static,
) -> JoinHandle<T> {
    hang.begin(operation, "t-0/00000000000000000000.log");
    let partition = partition.clone();
    let thread = std::thread::spawn(move || work(&partition));
    hang.reached().await;
    thread
}

async fn hung_append(hang: &Hang, partition: &Arc<Partition>) -> JoinHandle<Result<Appended, AppendError>> {
    hung((hang, Operation::Write), partition, |partition| append(partition, batch(&[1]), Origin::Client)).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_with_a_hung_append_steps_down_at_once_and_never_acknowledges_it() {
    let (test, hang, partition) = replica(1).await;
    append(&partition, batch(&[1]), Origin::Client).unwrap();
    let waiting = partition.durable(1, 1);
    let late = hung_append(&hang, &partition).await;
    test.publish(vec![led_by(2, 2, &[1, 2])]).await;
    assert!(matches!(waiting.await, Err(NotDurable::NotLeader)));
    assert_eq!(partition.leader_and_epoch(), (2, 2));
    assert!(!partition.truncate(2, 0, Reason::Diverged).unwrap(), "it follows only after the append");

    // Even if it leads again by then.
    test.publish(vec![led_by(1, 3, &[1, 2])]).await;
    assert!(!partition.is_leader());
    hang.resume();
    assert!(matches!(late.join().unwrap(), Err(AppendError::Fenced { .. })), "acknowledged by a deposed leader");
    until("it leads", || partition.is_leader()).await;
    assert!(matches!(partition.durable(2, 1).await, Err(NotDurable::NotLeader)));
    assert_eq!(append(&partition, batch(&[1]), Origin::Client).unwrap().base_offset, 2);
    assert_eq!(partition.log().epoch_end_offset(1), Some((1, 2)));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_continues_in_its_next_epoch_and_commits_markers_while_an_append_hangs() {
    let (test, hang, partition) = replica(1).await;
    let mut records = BatchBuilder::new(Codec::None).producer(7, 0, 0).transactional(true);
    records.push(1, None, Some(b"v"), &[]);
    append(&partition, Batch::check(records.build()).unwrap(), Origin::Client).unwrap();
    let marker = EndTransactionMarker { committed: true, producer_id: 7, producer_epoch: 0, coordinator_epoch: 0 };
    append(&partition, Batch::check(marker.to_batch(1)).unwrap(), Origin::Coordinator).unwrap();
    let late = hung_append(&hang, &partition).await;
    test.publish(vec![led_by(1, 2, &[1])]).await;
    assert!(partition.is_leader());
    assert_eq!((partition.log().high_watermark(), partition.log().last_stable_offset()), (2, 0));
    hang.resume();
    assert_eq!(late.join().unwrap().unwrap().base_offset, 2);
    until("the transaction is stable", || partition.log().last_stable_offset() == 3).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_leads_only_after_its_hung_append() {
    let (test, hang, partition) = replica(2).await;
    let late = hung((&hang, Operation::Write), &partition, |it| it.append_as_follower(1, &[batch(&[1])], 1)).await;
    test.publish(vec![led_by(1, 2, &[1, 2])]).await;
    assert!(!partition.is_leader());
    hang.resume();
    late.join().unwrap().unwrap();
    until("it leads", || partition.is_leader()).await;
    assert_eq!(partition.with_leader(|leader| leader.epoch_start()), Some(1));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_leads_only_after_its_hung_truncation() {
    let (test, hang, partition) = replica(1).await;
    for _ in 0..2 {
        append(&partition, batch(&[1]), Origin::Client).unwrap();
    }
    test.publish(vec![led_by(2, 2, &[1, 2])]).await;
    until("it follows", || !partition.is_suspended()).await;
    let late =
        hung((&hang, Operation::Truncate), &partition, |partition| partition.truncate(2, 1, Reason::Diverged)).await;
    test.publish(vec![led_by(1, 3, &[1, 2])]).await;
    assert!(!partition.is_leader());
    hang.resume();
    assert!(late.join().unwrap().unwrap());
    until("it leads", || partition.is_leader()).await;
    assert_eq!(partition.with_leader(|leader| leader.epoch_start()), Some(1));
}

fn follow_mirror(partition: &Partition) {
    let mut config = TopicConfig::clone(&partition.topic_config());
    config.mirror = MirrorMode::Following;
    partition.update_config(Arc::new(config));
    assert!(partition.mirror().try_set(MirrorMode::Following, Duration::MAX));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mirror_becomes_writable_only_after_its_hung_append() {
    let (test, hang, partition) = replica(1).await;
    follow_mirror(&partition);
    let late =
        hung((&hang, Operation::Write), &partition, |it| MirrorLeader::new(it, 1).append(0, &[batch(&[1])], 1)).await;
    // The metadata has no mirror, so new settings end that mode.
    let configs = [("retention.ms".to_owned(), "-1".to_owned())].into();
    test.publish(vec![Record::TopicConfigsChanged { id: ID, configs }, led_by(1, 2, &[1, 2])]).await;
    assert!(partition.mirror().is_read_only() && !partition.is_leader());
    hang.resume();
    late.join().unwrap().unwrap();
    until("it leads", || partition.is_leader()).await;
    assert!(!partition.mirror().is_read_only());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_topic_is_deleted_while_an_append_hangs() {
    let (test, hang, partition) = replica(1).await;
    let late = hung_append(&hang, &partition).await;
    test.publish(vec![led_by(2, 2, &[1, 2])]).await;
    test.publish(vec![Record::TopicRemoved { id: ID }]).await;
    hang.resume();
    assert!(late.join().unwrap().is_err());
    until("the log is deleted", || partition.log().is_deleted()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_is_not_suspended_within_its_epoch() {
    let (test, hang, partition) = replica(1).await;
    follow_mirror(&partition);
    let late =
        hung((&hang, Operation::Write), &partition, |it| MirrorLeader::new(it, 1).append(0, &[batch(&[1])], 1)).await;
    let configs = [("retention.ms".to_owned(), "-1".to_owned())].into();
    test.publish(vec![Record::TopicConfigsChanged { id: ID, configs }]).await;
    assert!(partition.mirror().is_read_only() && partition.is_leader(), "it forgot its pending ISR changes");
    hang.resume();
    late.join().unwrap().unwrap();
    until("the mode changes", || !partition.mirror().is_read_only()).await;
}
