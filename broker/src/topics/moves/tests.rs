#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use std::sync::mpsc;

use arc_swap::ArcSwap;
use jackdaw_broker_core::clock::Clock;
use jackdaw_broker_core::config::{Config, ConfigSources};
use jackdaw_broker_core::metadata::catalog::CreateTopic;
use jackdaw_protocol::records::{Batch, BatchBuilder, Codec};
use jackdaw_storage::discard::Reason;
use jackdaw_storage::{LogDir, LogDirOptions, Operation};

use super::*;
use crate::broker::Broker;
use crate::start::StartOptions;
use crate::testing;
use crate::topics::{MetadataQuorum, Topics};

const RATE: &str = "replica.alter.log.dirs.io.max.bytes.per.second";

fn append(partition: &Arc<Partition>) {
    let mut builder = BatchBuilder::new(Codec::None);
    builder.push(1, None, Some(b"v"), &[]);
    let batch = Batch::check(builder.build()).unwrap();
    partition.append(testing::from_client(&[batch]), None, 1, &mut Vec::new());
}

/// Of a broker with two log directories.
fn two_dirs(root: &Path, (name, value): (&str, &str)) -> Config {
    let sources = ConfigSources {
        overrides: vec![
            ("log.dirs".to_owned(), format!("{0}/a,{0}/b", root.display())),
            (name.to_owned(), value.to_owned()),
        ],
        listen: vec!["127.0.0.1:0".to_owned()],
        ..ConfigSources::default()
    };
    Config::load(&sources).unwrap().config
}

/// Hosts the topic `t` with one record in the first of two log directories.
fn host_one_record(root: &Path, [a, b]: [LogDirOptions; 2]) -> (Arc<Topics>, [Arc<DirHandle>; 2]) {
    let config = Config::load(&ConfigSources::default()).unwrap().config;
    let (clock, log) = (Arc::new(Clock::new()), config.topic_defaults.log());
    let dir_handles = [("a", a), ("b", b)].map(|(name, options)| {
        let dir = LogDir::open(&root.join(name), options, &|_| log.clone(), &|_| {}).unwrap();
        testing::dir_handle(Arc::new(dir), clock.clone())
    });
    let quorum = MetadataQuorum::alone(1, &root.join("quorum"), dir_handles[0].dir().cluster_id()).unwrap();
    let config = Arc::new(ArcSwap::from_pointee(config));
    let topics = testing::open_topics(Arc::new(quorum), dir_handles.to_vec(), config, clock).unwrap();
    topics.host(None).unwrap();
    topics.create(&[CreateTopic::with_defaults("t")], false).remove(0).unwrap();
    append(&topics.partition("t", 0).unwrap());
    (topics, dir_handles)
}

fn await_end_of_moves(topics: &Topics) {
    let clock = Clock::new();
    let deadline = clock.monotonic() + Duration::from_secs(30);
    while !topics.hosting.moves.state.lock().moves.is_empty() {
        assert!(clock.monotonic() < deadline, "the move does not end");
        std::thread::sleep(Duration::from_millis(5));
    }
}

fn stop(topics: &Topics) {
    topics.stop_moves();
    topics.stop();
    topics.dirs().iter().for_each(|handle| handle.stop());
}

fn path(handle: &DirHandle) -> String {
    absolute(handle.dir().path()).to_str().unwrap().to_owned()
}

async fn is_moved(partition: &Partition, to: &Arc<DirHandle>) {
    let moved = async {
        while !Arc::ptr_eq(&partition.dir_handle(), to) {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(30), moved).await.expect("the move has ended, and nothing moved");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_move_begins_again_when_the_log_is_cut_where_it_parts_from_its_leaders() {
    let root = tempfile::tempdir().unwrap();
    // A batch or two a second.
    let running = Broker::start(two_dirs(root.path(), (RATE, "100")), StartOptions::default()).await.unwrap();
    let topics = &running.broker.topics;
    topics.create(&[CreateTopic::with_defaults("t")], false).remove(0).unwrap();
    let partition = topics.partition("t", 0).unwrap();
    (0..20).for_each(|_| append(&partition));
    let from = partition.dir_handle();
    let to = topics.dirs().iter().find(|dir| !Arc::ptr_eq(dir, &from)).unwrap();
    topics.move_partition("t", 0, &path(to)).unwrap();
    let log = partition.log().clone();
    log.truncate_to(1, Reason::Diverged).unwrap();
    is_moved(&partition, to).await;
    assert_eq!(partition.log().log_end_offset(), 1);
    running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn what_a_moved_partition_left_behind_is_not_in_the_way_of_the_next_topic_of_its_name() {
    let root = tempfile::tempdir().unwrap();
    let running = Broker::start(two_dirs(root.path(), (RATE, "1000000")), StartOptions::default()).await.unwrap();
    let topics = &running.broker.topics;
    let create = || topics.create(&[CreateTopic::with_defaults("t")], false).remove(0).unwrap();
    let first = create();
    let partition = topics.partition("t", 0).unwrap();
    let from = partition.dir_handle();
    let to = topics.dirs().iter().find(|dir| !Arc::ptr_eq(dir, &from)).unwrap();
    topics.move_partition("t", 0, &path(to)).unwrap();
    is_moved(&partition, to).await;
    topics.delete(&[first.image.id]).remove(0).unwrap();
    // The next one shall be where this one began.
    assert!(matches!(topics.move_partition("t", 0, &path(&from)), Err(MoveError::UnknownPartition)));
    create();
    assert!(Arc::ptr_eq(&topics.partition("t", 0).unwrap().dir_handle(), &from));
    running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_log_that_moved_is_synced_as_flush_ms_says_though_nobody_writes_to_it_any_more() {
    let root = tempfile::tempdir().unwrap();
    let running =
        Broker::start(two_dirs(root.path(), ("log.flush.interval.ms", "1")), StartOptions::default()).await.unwrap();
    let topics = &running.broker.topics;
    topics.create(&[CreateTopic::with_defaults("t")], false).remove(0).unwrap();
    let partition = topics.partition("t", 0).unwrap();
    append(&partition);
    let from = partition.dir_handle();
    let to = topics.dirs().iter().find(|dir| !Arc::ptr_eq(dir, &from)).unwrap();
    topics.move_partition("t", 0, &path(to)).unwrap();
    is_moved(&partition, to).await;
    let synced = async {
        while partition.log().needs_flush() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(30), synced).await.expect("it is not synced");
    running.stop().await;
}

#[test]
fn metadata_take_effect_while_a_slow_disk_takes_in_what_was_copied_of_a_moved_partition() {
    let temp = tempfile::tempdir().unwrap();
    let (begins, begun) = mpsc::channel();
    let (go_on, goes_on) = mpsc::channel::<()>();
    let goes_on = Mutex::new(goes_on);
    let mut slow = LogDirOptions::new(1);
    slow.faults = Some(Arc::new(move |operation: Operation, path: &Path| -> std::io::Result<()> {
        if matches!(operation, Operation::Sync) && path.to_string_lossy().contains("-future") {
            let _ = begins.send(());
            let _ = goes_on.lock().recv();
        }
        Ok(())
    }));
    let (topics, dir_handles) = host_one_record(temp.path(), [LogDirOptions::new(1), slow]);
    topics.move_partition("t", 0, absolute(dir_handles[1].dir().path()).to_str().unwrap()).unwrap();
    begun.recv_timeout(Duration::from_secs(20)).unwrap();
    let (creator, (made, is_made)) = (topics.clone(), mpsc::channel());
    let creating = std::thread::spawn(move || {
        let created = creator.create(&[CreateTopic::with_defaults("other")], false).remove(0);
        made.send(created.is_ok())
    });
    let is_made = is_made.recv_timeout(Duration::from_secs(20));
    drop(go_on);
    assert_eq!(is_made, Ok(true));
    creating.join().unwrap().unwrap();
    stop(&topics);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_name_that_is_too_long_to_move_is_reported_before_an_unknown_directory() {
    let root = tempfile::tempdir().unwrap();
    let running = Broker::start(two_dirs(root.path(), (RATE, "1000000")), StartOptions::default()).await.unwrap();
    let moved = |length| running.broker.topics.move_partition(&"x".repeat(length), 0, "unknown");
    assert!(matches!(moved(213), Err(MoveError::UnknownDir(_))));
    assert!(matches!(moved(214), Err(MoveError::Storage(jackdaw_storage::StorageError::BadName { .. }))));
    running.stop().await;
}

/// Waits for the only request, which the test answers in place of a controller.
fn next_request(topics: &Topics) -> ((Uuid, i32), Copies) {
    let clock = Clock::new();
    let deadline = clock.monotonic() + Duration::from_secs(30);
    while !topics.awaits_copy_ids() {
        assert!(clock.monotonic() < deadline, "no request");
        std::thread::sleep(Duration::from_millis(5));
    }
    topics.copy_id_requests()[0]
}

#[test]
fn both_copies_are_recorded_before_one_takes_over_and_afterwards_the_one_in_use() {
    for fails in [true, false] {
        let temp = tempfile::tempdir().unwrap();
        let (mut target, copy) = (LogDirOptions::new(1), temp.path().join("b/t-0"));
        let named = copy.clone();
        target.faults = Some(Arc::new(move |_: Operation, _: &Path| -> std::io::Result<()> {
            if fails && named.exists() { Err(std::io::ErrorKind::Other.into()) } else { Ok(()) }
        }));
        let (topics, [from, to]) = host_one_record(temp.path(), [LogDirOptions::new(1), target]);
        topics.enable_copy_ids();
        topics.move_partition("t", 0, &path(&to)).unwrap();
        let (id, both) = next_request(&topics);
        let running = topics.hosting.moves.state.lock().moves[0].clone();
        topics.hosting.step(&running);
        assert!(both.next.is_some() && !copy.exists(), "{both:?}");
        topics.end_copy_id_requests(vec![(id, both)], true);
        await_end_of_moves(&topics);
        let partition = topics.partition("t", 0).unwrap();
        assert_eq!(Arc::ptr_eq(&partition.dir_handle(), &from), fails);
        let in_use = partition.log().read_copy_id().unwrap();
        assert_eq!(Some(in_use), if fails { Some(both.id) } else { both.next });
        assert_eq!(next_request(&topics), (id, Copies::of(in_use)));
        stop(&topics);
    }
}

#[test]
fn a_move_completes_under_a_controller_that_ignores_its_requests_and_repeats_the_last_one() {
    let temp = tempfile::tempdir().unwrap();
    let (topics, [_, to]) = host_one_record(temp.path(), [LogDirOptions::new(1), LogDirOptions::new(1)]);
    topics.enable_copy_ids();
    topics.move_partition("t", 0, &path(&to)).unwrap();
    topics.end_copy_id_requests(vec![next_request(&topics)], false);
    await_end_of_moves(&topics);
    assert!(Arc::ptr_eq(&topics.partition("t", 0).unwrap().dir_handle(), &to));
    let last = vec![next_request(&topics)];
    topics.end_copy_id_requests(last.clone(), false);
    assert!(!topics.awaits_copy_ids() && topics.copy_id_requests() == last);
    topics.end_copy_id_requests(last, true);
    assert_eq!(topics.copy_id_requests(), []);
    stop(&topics);
}

#[test]
fn a_move_takes_over_once_it_is_recorded_although_the_throttle_holds_the_next_copy() {
    let temp = tempfile::tempdir().unwrap();
    let (topics, [_, to]) = host_one_record(temp.path(), [LogDirOptions::new(1), LogDirOptions::new(1)]);
    // Its record takes over a minute.
    let config =
        Config { replica_alter_log_dirs_io_max_bytes_per_second: 1, ..Config::clone(&topics.hosting.config.load()) };
    topics.hosting.config.store(Arc::new(config));
    topics.enable_copy_ids();
    topics.move_partition("t", 0, &path(&to)).unwrap();
    topics.end_copy_id_requests(vec![next_request(&topics)], true);
    await_end_of_moves(&topics);
    assert!(Arc::ptr_eq(&topics.partition("t", 0).unwrap().dir_handle(), &to));
    stop(&topics);
}
