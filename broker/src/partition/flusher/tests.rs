#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use jackdaw_broker_core::config::{Config, ConfigSources, TopicConfig};
use jackdaw_broker_core::limits;
use jackdaw_protocol::records::{Batch, BatchBuilder, Codec};
use jackdaw_storage::{Append, AppendOptions, LogDirOptions, Origin};
use uuid::Uuid;

use super::*;
use crate::testing;

fn append(partition: &Partition) {
    let mut builder = BatchBuilder::new(Codec::None);
    builder.push(1, None, Some(b"x"), &[]);
    let batch = Batch::check(builder.build()).unwrap();
    let mut out = Vec::new();
    partition.log().append(
        &[Append { batch: &batch, origin: Origin::Client, leader_epoch: 0 }],
        AppendOptions::default(),
        1,
        &mut out,
    );
    out.remove(0).unwrap();
}

/// A partition in its own log directory, with these topic settings.
fn partition_with(dir: &std::path::Path, settings: &[(&str, &str)]) -> Arc<Partition> {
    let own = settings.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect();
    let config = Arc::new(TopicConfig::resolve(&own, &Config::default()));
    let options = LogDirOptions { journal_bytes: 2 << 20, ..LogDirOptions::new(1) };
    let dir = LogDir::open(dir, options, &|_| config.log(), &|_| {}).unwrap();
    let handle = testing::dir_handle(Arc::new(dir), Arc::new(Clock::new()));
    let log = handle.dir().create("t", Uuid::from_u128(7), 0, config.shared_log()).unwrap();
    Partition::new("t".into(), Uuid::from_u128(7), 0, log, config, handle, Arc::default())
}

fn produce(partition: &Arc<Partition>) {
    let mut builder = BatchBuilder::new(Codec::None);
    builder.push(1, None, Some(b"x"), &[]);
    let mut out = Vec::new();
    partition.append(testing::from_client(&[Batch::check(builder.build()).unwrap()]), None, 1, &mut out);
    out.remove(0).unwrap();
}

#[test]
fn so_many_records_as_flush_messages_says_are_on_the_disk_when_their_append_returns() {
    let temp = tempfile::tempdir().unwrap();
    let partition = partition_with(temp.path(), &[("flush.messages", "3")]);
    let synced = [0, 0, 3, 3, 3, 6].map(|_| {
        produce(&partition);
        partition.log().flushed_offset()
    });
    assert_eq!(synced, [0, 0, 3, 3, 3, 6]);
    partition.dir_handle().stop();
}

#[test]
fn what_nobody_waits_for_is_synced_when_flush_ms_is_over() {
    let temp = tempfile::tempdir().unwrap();
    let partition = partition_with(temp.path(), &[("flush.ms", "1")]);
    for end in 1..=3 {
        produce(&partition);
        while partition.log().durable_offset() < end {
            std::thread::yield_now();
        }
    }
    partition.dir_handle().stop();
}

/// Appends one record and waits until it is acknowledged. Returns whether it was synced through the journal, without a flush.
fn is_journaled(partition: &Arc<Partition>) -> bool {
    partition.dir_handle().dir().run_checkpointer().unwrap();
    produce(partition);
    let end = partition.log().log_end_offset();
    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    runtime.block_on(partition.durable(end, partition.leader_epoch())).unwrap();
    assert_eq!(partition.log().durable_offset(), end);
    partition.log().flushed_offset() < end
}

#[test]
fn small_appends_are_acknowledged_from_a_journal_that_is_made_when_it_is_missed_and_emptied_when_it_is_full() {
    let temp = tempfile::tempdir().unwrap();
    let partition = partition_with(temp.path(), &[]);
    assert!(!temp.path().join("journal-a").exists());
    assert!((0..10_000).any(|_| is_journaled(&partition)), "no journal was made");
    let flushed = partition.log().flushed_offset();
    assert!((0..10_000).any(|_| !is_journaled(&partition) || partition.log().flushed_offset() > flushed));
    assert!((0..10_000).any(|_| is_journaled(&partition)), "it took nothing more");
    partition.dir_handle().stop();
}

#[test]
fn what_is_in_the_page_cache_is_acknowledged_where_write_caching_says_so() {
    for (caching, is_acknowledged) in [("false", false), ("true", true)] {
        let temp = tempfile::tempdir().unwrap();
        let partition = partition_with(temp.path(), &[("write.caching", caching)]);
        produce(&partition);
        assert_eq!(partition.log().flushed_offset(), 0);
        assert_eq!(partition.is_acknowledged(1, partition.leader_epoch()), is_acknowledged);
        partition.dir_handle().stop();
    }
}

#[test]
fn a_log_is_synced_with_its_own_directory_though_its_partition_is_moved_meanwhile() {
    let (from, to) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let [partition, copy] = [&from, &to].map(|dir| partition_with(dir.path(), &[]));
    let (log, old, new) = (partition.log(), partition.dir_handle(), copy.dir_handle());
    partition.move_to(copy.log().clone(), new.clone());
    assert!(Arc::ptr_eq(log.dir_handle(), &old));
    assert!(Arc::ptr_eq(partition.log().dir_handle(), &new));
    [old, new].iter().for_each(|handle| handle.stop());
}

#[test]
fn what_was_asked_for_is_synced_when_the_threads_have_ended_be_it_of_one_log_or_of_a_hundred() {
    let config = Arc::new(Config::load(&ConfigSources::default()).unwrap().config.topic_defaults);
    for count in [1, limits::SYNC_THREADS as i32 + 1, 100] {
        let temp = tempfile::tempdir().unwrap();
        let dir = LogDir::open(temp.path(), LogDirOptions::new(1), &|_| config.log(), &|_| {}).unwrap();
        let handle = testing::dir_handle(Arc::new(dir), Arc::new(Clock::new()));
        let make = |index| {
            let log = handle.dir().create("t", Uuid::from_u128(7), index, config.shared_log()).unwrap();
            Partition::new("t".into(), Uuid::from_u128(7), index, log, config.clone(), handle.clone(), Arc::default())
        };
        let partitions: Vec<_> = (0..count).map(make).collect();
        for _ in 0..5 {
            for partition in &partitions {
                append(partition);
                partition.ask_for_sync();
            }
        }
        handle.stop();
        for partition in &partitions {
            assert_eq!((partition.log().durable_offset(), partition.log().log_end_offset()), (5, 5));
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn next_records_of_a_heavy_topic_are_written_back_during_the_sync_of_the_last_ones() {
    let (broker, hang) = testing::TestBroker::with_two_dirs(&[("log.io.pacing.enable", "false")]).await;
    broker.create("t", 1, &[]);
    let partition = broker.broker().topics.partition("t", 0).unwrap();
    partition.log().flush().unwrap();
    hang.begin(jackdaw_storage::Operation::Sync, "t-0/00000000000000000000.log");
    for _ in 0..2 {
        let mut builder = BatchBuilder::new(Codec::None);
        builder.push(1, None, Some(&vec![0; 200_000]), &[]);
        let batches = [Batch::check(builder.build()).unwrap()];
        partition.append(testing::from_client(&batches), None, 1, &mut Vec::new());
        assert!(partition.log().unwritten_bytes() > 0);
        partition.ask_for_sync();
        testing::until("the record is on its way to the disk", || partition.log().unwritten_bytes() == 0).await;
    }
    assert_eq!(partition.log().durable_offset(), 0);
}
