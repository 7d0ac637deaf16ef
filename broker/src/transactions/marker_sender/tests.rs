#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use std::pin::pin;

use futures_util::FutureExt;
use jackdaw_broker_core::controller::testing::{far_epoch, registered, registration};
use jackdaw_broker_core::metadata::image::Configs;
use jackdaw_broker_core::metadata::names::TRANSACTION_STATE;
use jackdaw_broker_core::metadata::record::{Endpoint, Record, Registration};
use jackdaw_broker_core::txn::{Ending, InitProducer, Partitions, TransactionalId, TxnVersion};
use jackdaw_protocol::messages::FindCoordinatorRequest;
use jackdaw_protocol::records::{Batch, BatchBuilder, Codec};
use jackdaw_storage::Origin;
use jackdaw_storage::TxnCheck;
use uuid::Uuid;

use super::*;
use crate::coordinator::verification_state::PendingWrite;
use crate::partition::DirHandle;
use crate::partition::Records;
use crate::testing::TestBroker;
use crate::transactions::verification;

/// The id under which the partition's leader is registered in the coordinator's metadata.
const LEADER: i32 = 12;
/// The id of a follower that is in the ISR, but never fetches.
const SILENT: i32 = 11;

fn created(name: &str, replicas: Vec<i32>, configs: Configs) -> Record {
    Record::TopicCreated { name: name.to_owned(), id: Uuid::new_v4(), assignments: vec![replicas], configs }
}

fn change(test: &TestBroker, broker: [Record; 2], topics: Vec<Record>) {
    let records = broker.into_iter().chain(topics).collect();
    test.broker().topics.change(|_| (records, ())).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_marker_that_waits_for_a_replica_does_not_delay_the_verification_of_another_transaction() {
    let (coordinator, leader) = (TestBroker::start(&[]).await, TestBroker::start(&[]).await);
    // The leader also coordinates transactions.
    let find = || FindCoordinatorRequest::default().with_key_type(1).with_key("txn".into());
    while leader.ask(3, find()).await.error_code != 0 {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    let both = Configs::from([("min.insync.replicas".to_owned(), "2".to_owned())]);
    let replicas = vec![leader.broker().node_id(), SILENT];
    let silent = registered(SILENT, registration(SILENT, far_epoch(SILENT)));
    change(&leader, silent, vec![created("t", replicas, both)]);
    let endpoint = Endpoint {
        name: coordinator.broker().config().inter_broker_listener_name.clone(),
        host: "127.0.0.1".to_owned(),
        port: u16::try_from(leader.port()).unwrap(),
        security_protocol: 0,
    };
    let known = Registration { listeners: vec![endpoint], ..registration(LEADER, far_epoch(LEADER)) };
    let led = ["t", TRANSACTION_STATE].map(|name| created(name, vec![LEADER], Configs::new()));
    change(&coordinator, registered(LEADER, known), led.into());

    let partitions = [TopicPartition::new("t", 0)];
    let marker =
        Marker { producer_id: 7, producer_epoch: 0, coordinator_epoch: 0, commit: true, transaction_version: 0 };
    let log = leader.broker().topics.find("t", 0).unwrap().log().clone();
    let mut sending = pin!(send_to_peer(coordinator.broker(), LEADER, marker, &partitions));
    while log.log_end_offset() == 0 {
        tokio::select! {
            _ = &mut sending => panic!("the marker waits for no replica"),
            () = tokio::time::sleep(Duration::from_millis(1)) => {}
        }
    }
    let write = PendingWrite {
        transactional_id: "txn".into(),
        producer_id: 8,
        producer_epoch: 0,
        partitions: vec![TopicPartition::new("t", 0)],
        adds: false,
    };
    tokio::select! {
        biased;
        _ = &mut sending => panic!("the marker got its response first"),
        verdicts = verification::verify(coordinator.broker(), &write) => {
            assert_eq!(verdicts, [Err(ResponseError::InvalidProducerIdMapping)]);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_outdated_marker_task_does_not_end_the_next_transaction_of_the_same_epoch() {
    let test = TestBroker::start(&[]).await;
    test.create(TRANSACTION_STATE, 1, &[]);
    test.create("t", 1, &[]);
    let (broker, transactions) = (test.broker(), &test.broker().transactions);
    let (id, partitions): (TransactionalId, Partitions) = ("txn".into(), vec![TopicPartition::new("t", 0)]);
    let init = InitProducer { timeout_ms: 60_000, ..InitProducer::default() };
    let producer = transactions.init(None, &id, init, async { Ok::<_, String>(7) }).await.unwrap();
    transactions.add_partitions_to_txn(&id, producer, partitions.clone(), TxnVersion::V0).wait().await.unwrap();
    let mut batch = BatchBuilder::new(Codec::None).producer(producer.0, producer.1, 0).transactional(true);
    batch.push(0, None, Some(b"v"), &[]);
    let partition = broker.topics.find("t", 0).unwrap();
    let mut results = Vec::new();
    partition.append(
        Records::new(&[Batch::check(batch.build()).unwrap()], Origin::Coordinator, TxnCheck::None),
        None,
        0,
        &mut results,
    );
    results.remove(0).unwrap();

    let ending = Ending {
        id: id.clone(),
        producer_id: producer.0,
        producer_epoch: producer.1,
        commit: false,
        partitions,
        version: TxnVersion::V0,
        number: 0,
    };
    let cell = transactions.shards.cell(&id).unwrap();
    send_markers(transactions.shards.clone(), broker.clone(), Decided { ending, cell, until: 0 }).await;
    assert_eq!(partition.log().producers().remove(0).txn_start_offset, Some(0), "the transaction is still open");
}

/// Calls `run` while all slots for requests that wait for the log directory are occupied.
fn with_all_waiters_busy(handle: &DirHandle, run: &mut dyn FnMut() -> bool) -> bool {
    let result = handle.queue().try_wait(|| with_all_waiters_busy(handle, run));
    result.unwrap_or_else(run)
}

#[tokio::test(flavor = "multi_thread")]
async fn markers_are_not_abandoned_while_the_coordinators_disk_is_slow() {
    let test = TestBroker::start(&[]).await;
    test.create(TRANSACTION_STATE, 1, &[]);
    let (broker, transactions) = (test.broker(), &test.broker().transactions);
    let id: TransactionalId = "txn".into();
    let init = InitProducer { timeout_ms: 60_000, ..InitProducer::default() };
    let (producer_id, producer_epoch) = transactions.init(None, &id, init, async { Ok::<_, String>(7) }).await.unwrap();
    let cell = transactions.shards.cell(&id).unwrap();
    let (partitions, version) = (Vec::new(), TxnVersion::V0);
    let ending = Ending { id, producer_id, producer_epoch, commit: true, partitions, version, number: 0 };
    let decided = Decided { ending, cell: cell.clone(), until: 0 };
    let mut task = pin!(send_markers(transactions.shards.clone(), broker.clone(), decided));
    let has_returned = {
        let _appending = cell.ready().unwrap();
        with_all_waiters_busy(&cell.partition.dir_handle(), &mut || task.as_mut().now_or_never().is_some())
    };
    assert!(!has_returned);
    task.await;
}
