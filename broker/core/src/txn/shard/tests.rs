#![allow(clippy::unwrap_used, reason = "a failed unwrap fails the test")]

use std::sync::Arc;

use super::super::records::tests::kafka_records;
use super::*;
use crate::txn::testing::{World, named};

mod budget;

const BOTH: [TxnVersion; 2] = [TxnVersion::V0, TxnVersion::V2];
const P: (&str, i32) = ("orders", 0);
/// The highest epoch that the coordinator assigns to a producer.
const LAST: i16 = i16::MAX - 1;

/// A shard with one transactional id in this epoch, and that id's producer id and epoch.
fn with_epoch(version: TxnVersion, epoch: i16) -> (World, (i64, i16)) {
    let mut world = World::new(version);
    world.init(None).unwrap();
    let mut record = world.log.pop().unwrap();
    record.value.as_mut().unwrap().producer_epoch = epoch;
    world.log.push(record);
    world.crash();
    (world, (101, epoch))
}

#[test]
fn a_transaction_ends_when_all_its_partitions_have_their_marker() {
    for (version, next_epoch) in [(TxnVersion::V0, 0), (TxnVersion::V2, 1)] {
        let mut world = World::new(version);
        let producer = world.init(None).unwrap();
        assert_eq!(producer, (101, 0));
        world.add(producer, &[("b", 1), ("a", 2)]).unwrap();
        world.add(producer, &[("b", 0)]).unwrap();
        assert_eq!(world.timers.get(&world.id), Some(&60_000));
        assert_eq!(world.end(producer, true), Ok((101, next_epoch)));
        assert_eq!((world.state(), world.timers.len()), (State::PrepareCommit, 0));

        let ending = world.endings.pop().unwrap();
        assert_eq!((ending.producer_id, ending.producer_epoch, ending.commit), (101, next_epoch, true));
        assert_eq!(ending.partitions, named(&[("a", 2), ("b", 0), ("b", 1)]));
        world.step(|shard, step| shard.markers_written(&ending, &named(&[("b", 1), ("a", 2)]), step));
        assert_eq!(world.state(), State::PrepareCommit);
        world.step(|shard, step| shard.markers_written(&ending, &named(&[("b", 0)]), step));
        assert_eq!(world.state(), State::CompleteCommit);
        let states: Vec<State> = world.log.iter().map(|record| record.value.as_ref().unwrap().state).collect();
        let all = [State::Empty, State::Ongoing, State::Ongoing, State::PrepareCommit, State::CompleteCommit];
        assert_eq!(states, all);
    }
}

#[test]
fn the_same_history_writes_the_same_records_as_kafka() {
    for (version, release) in [(TxnVersion::V0, "2.8.2"), (TxnVersion::V2, "4.3.1")] {
        let mut world = World::new(version);
        (world.next_producer_id, world.timeout_ms) = (-1, 30_000);
        world.id = "till-1".into();
        let mut producer = world.init(None).unwrap();
        world.add(producer, &[("orders", 2)]).unwrap();
        world.add(producer, &[("orders", 0)]).unwrap();
        producer = world.end(producer, true).unwrap();
        world.write_markers();
        world.add(producer, &[("bills", 0)]).unwrap();
        world.add(producer, &[("__consumer_offsets", 0)]).unwrap();
        world.end(producer, false).unwrap();
        world.write_markers();
        // A second producer fences one that has an open transaction.
        world.id = "till-2".into();
        producer = world.init(None).unwrap();
        world.add(producer, &[("orders", 1)]).unwrap();
        assert_eq!(world.init(None), Err(TxnError::ConcurrentTransactions));
        world.write_markers();
        world.init(None).unwrap();
        // A transaction times out.
        (world.id, world.timeout_ms) = ("till-3".into(), 1_000);
        producer = world.init(None).unwrap();
        world.add(producer, &[("orders", 1)]).unwrap();
        world.time_out();
        world.write_markers();
        world.now_ms += world.config.id_expiration_ms;
        world.step(|shard, step| shard.expire(None, 10, step));

        let without_times = |mut record: Record| {
            if let Some(value) = &mut record.value {
                (value.updated_ms, value.started_ms) = (0, value.started_ms.min(0));
            }
            record
        };
        let kafkas: Vec<Record> = kafka_records(release).map(|(record, _)| without_times(record)).collect();
        let as_stored = |record: Record| Record::decode(&record.key(), record.value().as_deref()).unwrap().unwrap();
        let ours: Vec<Record> = world.log.into_iter().map(as_stored).map(without_times).collect();
        assert_eq!(ours.len(), kafkas.len());
        for (ours, kafkas) in ours.into_iter().zip(kafkas) {
            assert_eq!(ours, kafkas, "Kafka {release}");
        }
    }
}

#[test]
fn a_wrong_producer_id_or_epoch_is_rejected() {
    for version in BOTH {
        let mut world = World::new(version);
        assert_eq!(world.add((1, 0), &[P]), Err(TxnError::InvalidProducerIdMapping));
        assert_eq!(world.end((1, 0), true), Err(TxnError::InvalidProducerIdMapping));
        assert_eq!(world.verify((1, 0), P), Err(TxnError::InvalidProducerIdMapping));
        let (producer_id, epoch) = world.init(None).unwrap();
        for other in [(producer_id + 1, epoch), (producer_id - 1, epoch)] {
            assert_eq!(world.add(other, &[P]), Err(TxnError::InvalidProducerIdMapping));
            assert_eq!(world.end(other, false), Err(TxnError::InvalidProducerIdMapping));
        }
        for stale in [(producer_id, epoch - 1), (producer_id, epoch + 1)] {
            assert_eq!(world.add(stale, &[P]), Err(TxnError::ProducerFenced));
            assert_eq!(world.verify(stale, P), Err(TxnError::ProducerFenced));
            assert_eq!(world.end(stale, false), Err(TxnError::ProducerFenced));
        }
    }
}

#[test]
fn an_invalid_timeout_or_id_is_rejected_and_stores_nothing() {
    let mut world = World::new(TxnVersion::V2);
    world.timeout_ms = 900_001;
    let too_long = TxnError::InvalidTransactionTimeout { got: 900_001, max: 900_000 };
    assert_eq!(world.init(None), Err(too_long));
    world.timeout_ms = 0;
    assert!(matches!(world.init(None), Err(TxnError::InvalidTransactionTimeout { got: 0, .. })));
    world.timeout_ms = 1;
    for id in [String::new(), "x".repeat(MAX_ID_BYTES + 1)] {
        world.id = id.into();
        assert!(matches!(world.init(None), Err(TxnError::InvalidRequest(_))));
        assert!(matches!(world.add((1, 0), &[P]), Err(TxnError::InvalidRequest(_))));
        assert!(matches!(world.end((1, 0), true), Err(TxnError::InvalidRequest(_))));
    }
    assert_eq!((world.log.len(), world.shard.list().count()), (0, 0));
}

#[test]
fn a_second_producer_fences_the_first_and_aborts_its_transaction() {
    for version in BOTH {
        let mut world = World::new(version);
        let zombie = world.init(None).unwrap();
        world.add(zombie, &[P]).unwrap();
        assert_eq!(world.init(None), Err(TxnError::ConcurrentTransactions));
        assert_eq!(world.init(None), Err(TxnError::ConcurrentTransactions));
        let [ending] = &world.write_markers()[..] else { panic!("one transaction, one ending") };
        assert_eq!((ending.commit, ending.producer_epoch), (false, 1));
        let producer = world.init(None).unwrap();
        assert_eq!(producer, (101, 2));
        assert_eq!(world.add(zombie, &[P]), Err(TxnError::ProducerFenced));
        assert_eq!(world.end(zombie, true), Err(TxnError::ProducerFenced));
        assert_eq!(world.end(zombie, false), Err(TxnError::ProducerFenced));
        assert_eq!(world.init(Some(zombie)), Err(TxnError::ProducerFenced));
        world.add(producer, &[P]).unwrap();
        assert_eq!(world.init(Some(zombie)), Err(TxnError::ProducerFenced), "and aborts nothing");
        assert_eq!(world.state(), State::Ongoing);
    }
}

#[test]
fn a_producer_bumps_its_own_epoch_and_may_retry_the_request() {
    for version in BOTH {
        let mut world = World::new(version);
        let first = world.init(None).unwrap();
        let second = world.init(Some(first)).unwrap();
        assert_eq!(second, (101, 1));
        assert_eq!(world.init(Some(first)), Ok(second), "a retry after a lost response");
        assert_eq!(world.init(Some(first)), Ok(second), "a second retry");
        world.init(None).unwrap();
        assert_eq!(world.init(Some(first)), Err(TxnError::ProducerFenced));
        assert_eq!(world.init(Some(second)), Err(TxnError::ProducerFenced));
        assert_eq!(world.init(Some((7, 0))), Err(TxnError::ProducerFenced));
    }
}

#[test]
fn init_returns_a_new_producer_id_when_the_epochs_are_exhausted() {
    for version in BOTH {
        let (mut world, last) = with_epoch(version, LAST);
        assert_eq!(world.init(Some(last)), Ok((102, 0)));
        assert_eq!(world.init(Some(last)), Ok((102, 0)), "a retry after a lost response");
        assert_eq!(world.init(Some(last)), Ok((102, 0)), "a second retry");
        assert_eq!(world.init(None), Ok((102, 1)));
        assert_eq!(world.init(Some(last)), Err(TxnError::ProducerFenced));
    }
}

#[test]
fn end_txn_in_the_last_epoch_returns_a_new_producer_id() {
    for crashes in [false, true] {
        let (mut world, last) = with_epoch(TxnVersion::V2, LAST);
        world.add(last, &[P]).unwrap();
        assert_eq!(world.end(last, true), Ok((102, 0)));
        if crashes {
            world.crash();
        }
        assert_eq!(world.add((102, 0), &[P]), Err(TxnError::ConcurrentTransactions));
        assert_eq!(world.end(last, true), Err(TxnError::ConcurrentTransactions));
        let endings = world.write_markers();
        assert_eq!((endings[0].producer_id, endings[0].producer_epoch), (101, i16::MAX));
        assert_eq!(world.end(last, true), Ok((102, 0)), "a retry after a lost response");
        assert_eq!(world.end(last, false), Err(TxnError::InvalidTxnState));
        world.add((102, 0), &[P]).unwrap();
        assert_eq!(world.end(last, true), Err(TxnError::InvalidProducerIdMapping));
    }
}

#[test]
fn a_transaction_that_times_out_is_aborted_and_its_producer_is_fenced() {
    let mut world = World::new(TxnVersion::V0);
    let producer = world.init(None).unwrap();
    world.add(producer, &[P]).unwrap();
    world.time_out();
    assert_eq!(world.end(producer, true), Err(TxnError::ProducerFenced));
    assert!(!world.write_markers()[0].commit);
    assert_eq!(world.end(producer, false), Err(TxnError::ProducerFenced));

    let mut world = World::new(TxnVersion::V2);
    let producer = world.init(None).unwrap();
    world.add(producer, &[P]).unwrap();
    world.time_out();
    assert_eq!(world.end(producer, true), Err(TxnError::ConcurrentTransactions));
    world.write_markers();
    assert_eq!(world.end(producer, true), Err(TxnError::ProducerFenced), "it has not committed");
    assert_eq!(world.end(producer, false), Ok((101, 1)), "it has aborted");
    world.add((101, 1), &[P]).unwrap();
}

#[test]
fn a_producer_gets_a_new_producer_id_after_a_timeout_in_the_last_epoch() {
    let (mut world, last) = with_epoch(TxnVersion::V2, LAST);
    world.add(last, &[P]).unwrap();
    world.time_out();
    world.write_markers();
    assert_eq!(world.end(last, false), Ok((102, 0)));
    assert_eq!(world.end(last, false), Ok((102, 0)), "a retry after a lost response");
    assert_eq!(world.timers.len(), 0);

    let (mut world, last) = with_epoch(TxnVersion::V0, LAST);
    world.add(last, &[P]).unwrap();
    world.time_out();
    world.write_markers();
    assert_eq!(world.init(None), Ok((102, 0)));
}

#[test]
fn init_without_end_txn_returns_a_new_producer_id_after_a_timeout_in_the_last_epoch() {
    let (mut world, producer) = with_epoch(TxnVersion::V2, LAST);
    world.add(producer, &[P]).unwrap();
    world.time_out();
    world.write_markers();
    // After a timeout, librdkafka sends InitProducerId without an EndTxn before it.
    let next = world.init(Some(producer)).unwrap();
    assert_eq!(next.1, 0);
    assert_ne!(next.0, producer.0);
    assert_eq!(world.init(Some(producer)), Ok(next), "a retry after a lost response");
}

#[test]
fn without_epoch_bumps_end_txn_can_be_retried_only_with_the_same_outcome() {
    for commit in [true, false] {
        let mut world = World::new(TxnVersion::V0);
        let producer = world.init(None).unwrap();
        assert_eq!(world.end(producer, commit), Err(TxnError::InvalidTxnState), "nothing is open");
        world.add(producer, &[P]).unwrap();
        world.end(producer, commit).unwrap();
        assert_eq!(world.end(producer, commit), Err(TxnError::ConcurrentTransactions));
        assert_eq!(world.add(producer, &[P]), Err(TxnError::ConcurrentTransactions));
        assert_eq!(world.verify(producer, P), Err(TxnError::ConcurrentTransactions));
        world.write_markers();
        assert_eq!(world.end(producer, commit), Ok(producer));
        assert_eq!(world.end(producer, !commit), Err(TxnError::InvalidTxnState));
    }
}

#[test]
fn with_epoch_bumps_the_old_epoch_retries_end_txn_and_the_new_one_ends_the_next_transaction() {
    for commit in [true, false] {
        let mut world = World::new(TxnVersion::V2);
        let old = world.init(None).unwrap();
        world.add(old, &[P]).unwrap();
        let new = world.end(old, commit).unwrap();
        assert_eq!(world.end(old, commit), Err(TxnError::ConcurrentTransactions));
        assert_eq!(world.end(new, false), Err(TxnError::ConcurrentTransactions));
        world.write_markers();
        assert_eq!(world.end(old, commit), Ok(new), "a retry after a lost response");
        let other = if commit { TxnError::InvalidTxnState } else { TxnError::ProducerFenced };
        assert_eq!(world.end(old, !commit), Err(other));
        assert_eq!(world.end(new, true), Err(TxnError::InvalidTxnState), "nothing is open");
        assert_eq!(world.end(new, false), Ok((101, 2)), "an abort needs no open transaction");
        assert_eq!((world.state(), world.endings.len()), (State::CompleteAbort, 0));
        assert_eq!(world.add(new, &[P]), Err(TxnError::ProducerFenced));
    }
    let mut world = World::new(TxnVersion::V2);
    let fresh = world.init(None).unwrap();
    assert_eq!(world.end(fresh, true), Err(TxnError::InvalidTxnState));
    assert_eq!(world.end(fresh, false), Ok((101, 1)));
}

#[test]
fn a_partition_is_part_of_a_transaction_once_it_is_added() {
    let mut world = World::new(TxnVersion::V0);
    let producer = world.init(None).unwrap();
    assert_eq!(world.verify(producer, P), Err(TxnError::TransactionAbortable));
    world.add(producer, &[P]).unwrap();
    assert_eq!(world.verify(producer, P), Ok(()));
    assert_eq!(world.verify(producer, ("orders", 1)), Err(TxnError::TransactionAbortable));
    let written = world.log.len();
    world.add(producer, &[P, P]).unwrap();
    assert_eq!(world.log.len(), written, "adding a partition again writes no record");
    world.end(producer, true).unwrap();
    world.write_markers();
    assert_eq!(world.verify(producer, P), Err(TxnError::TransactionAbortable));
}

#[test]
fn a_late_marker_result_does_not_complete_the_next_transaction_of_the_same_epoch() {
    let mut world = World::new(TxnVersion::V0);
    let producer = world.init(None).unwrap();
    world.add(producer, &[P]).unwrap();
    world.end(producer, true).unwrap();
    let lost = world.crash();
    world.write_markers();
    world.add(producer, &[P]).unwrap();
    world.end(producer, true).unwrap();
    world.step(|shard, step| shard.markers_written(&lost[0], &lost[0].partitions, step));
    assert_eq!(world.state(), State::PrepareCommit);
    world.write_markers();
    assert_eq!(world.state(), State::CompleteCommit);
}

#[test]
fn a_restart_keeps_the_deadlines_of_open_transactions_and_resends_pending_markers() {
    let mut world = World::new(TxnVersion::V2);
    let open = world.init(None).unwrap();
    world.add(open, &[P]).unwrap();
    world.id = "orders-2".into();
    let decided = world.init(None).unwrap();
    world.add(decided, &[P, ("orders", 1)]).unwrap();
    world.end(decided, true).unwrap();
    for (later_ms, left_ms) in [(20_000, 40_000), (-50_000, 60_000), (200_000, 0)] {
        world.now_ms += later_ms;
        let before = world.endings.pop().unwrap();
        world.crash();
        assert_eq!(world.timers.values().copied().collect::<Vec<_>>(), [left_ms]);
        assert_eq!(world.endings.len(), 1);
        assert_eq!((&world.endings[0].partitions, world.endings[0].commit), (&before.partitions, true));
    }
    world.write_markers();
    assert_eq!(world.state(), State::CompleteCommit);
}

#[test]
fn a_restart_completes_an_interrupted_abort_without_partitions() {
    let mut world = World::new(TxnVersion::V2);
    let producer = world.init(None).unwrap();
    world.end(producer, false).unwrap();
    world.log.pop();
    world.crash();
    assert_eq!((world.state(), world.log.len()), (State::CompleteAbort, 3));
}

#[test]
fn idle_ids_expire_but_ids_with_an_open_transaction_do_not() {
    let mut world = World::new(TxnVersion::V0);
    for id in ["a", "b", "c", "d"] {
        world.id = id.into();
        let producer = world.init(None).unwrap();
        if id == "b" {
            world.add(producer, &[P]).unwrap();
        }
    }
    world.now_ms += world.config.id_expiration_ms - 1;
    world.init(None).unwrap();
    assert_eq!(world.step(|shard, step| shard.expire(None, 10, step)), None);
    assert_eq!(world.shard.list().count(), 4);
    world.now_ms += 1;
    let next = world.step(|shard, step| shard.expire(None, 3, step));
    assert_eq!(next.as_deref(), Some("c"));
    assert_eq!(world.step(|shard, step| shard.expire(next, 3, step)), None);
    let left = |world: &World| world.shard.list().map(|listed| listed.id.to_string()).collect::<Vec<_>>();
    assert_eq!(left(&world), ["b", "d"]);
    assert_eq!(world.shard.depends_on("a"), world.log.len() as i64, "a response waits for the tombstone");
    world.crash();
    assert_eq!(left(&world), ["b", "d"]);
}

#[test]
fn a_transaction_that_does_not_fit_into_one_record_is_rejected() {
    let mut world = World::new(TxnVersion::V2);
    let producer = world.init(None).unwrap();
    let topic: Arc<str> = "t".into();
    let all: Partitions = (0..300_000).map(|index| TopicPartition::new(topic.clone(), index)).collect();
    let id = world.id.clone();
    let rejected =
        world.step(|shard, step| shard.add_partitions_to_txn(&id, producer.0, producer.1, &all, TxnVersion::V2, step));
    assert!(matches!(rejected, Err(TxnError::RecordTooLarge { .. })), "{rejected:?}");
    assert_eq!(world.state(), State::Empty);
}
