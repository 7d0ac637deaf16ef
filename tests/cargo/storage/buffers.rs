//! Tail buffers: small durable appends reach the journal first, and their segment later.

use std::io::{self, Read as _};
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, mpsc};
use std::time::Duration;

use jackdaw_protocol::records::{Batch, Codec};
use jackdaw_storage::{
    Append, AppendOptions, BufferBudget, Buffering, FileSystem, Hold, Log, LogConfig, LogDir, Operation, Origin,
};
use rand::SeedableRng;
use rand::rngs::StdRng;
use uuid::Uuid;

use crate::support::faulty::Faulty;
use crate::support::*;

struct Node<F> {
    temp: tempfile::TempDir,
    disk: Arc<F>,
    dir: LogDir,
    budget: Arc<BufferBudget>,
    config: LogConfig,
}

impl<F: FileSystem + 'static> Node<F> {
    fn on(disk: impl FnOnce(&Path) -> F, config: LogConfig, budget: usize) -> Node<F> {
        let temp = fast_temp();
        let (disk, budget) = (Arc::new(disk(temp.path())), BufferBudget::new(budget));
        let dir = open_with(temp.path(), &config, |options| {
            options.faults = Some(disk.clone());
            options.buffer_budget = Some(budget.clone());
        });
        dir.tend_journal().unwrap();
        Node { temp, disk, dir, budget, config }
    }

    /// A new log that has had its first flush.
    fn log(&self, partition: i32) -> Arc<Log> {
        let log = self.dir.create(TOPIC, Uuid::from_u128(7), partition, self.config.clone()).unwrap();
        log.flush().unwrap();
        log
    }

    /// Appends a record, which the journal alone must make durable.
    fn acknowledge(&self, log: &Arc<Log>, value: &str) {
        buffer(log, &batch(&[value]), Buffering::Deferred, 0);
        self.journal(std::slice::from_ref(log));
    }

    fn journal(&self, logs: &[Arc<Log>]) {
        assert_eq!(self.dir.journal(logs).left, [] as [usize; 0]);
        assert!(logs.iter().all(|log| log.durable_offset() == log.log_end_offset()));
    }
}

impl Node<Faulty> {
    fn new(config: LogConfig) -> Node<Faulty> {
        Node::on(|root| Faulty::new(root).with_reservations(), config, 1 << 30)
    }
}

fn after_power_failures(disk: &Faulty, config: &LogConfig, check: impl Fn(&LogDir)) {
    for seed in 0..20 {
        let left = fast_temp();
        disk.materialize(left.path(), &mut StdRng::seed_from_u64(seed));
        check(&open(left.path(), config));
    }
}

fn buffer(log: &Log, batch: &Batch, buffering: Buffering, leader_epoch: i32) {
    let (appends, mut results) = ([Append { batch, leader_epoch, origin: Origin::Client }], Vec::new());
    log.append(&appends, AppendOptions { buffering, ..AppendOptions::default() }, NOW, &mut results);
    results.remove(0).unwrap();
}

/// The bytes of the log that its files lack.
fn unwritten(log: &Log) -> u64 {
    log.size_bytes() - data_files(log.path()).iter().map(|file| file.metadata().unwrap().len()).sum::<u64>()
}

/// Counts the reads and writes of segments.
#[derive(Default)]
struct SegmentCalls(AtomicUsize);

impl SegmentCalls {
    fn count(&self, path: &Path) {
        self.0.fetch_add(path.extension().is_some_and(|it| it == "log").into(), Ordering::Relaxed);
    }
}

impl FileSystem for SegmentCalls {
    fn write_at(&self, file: &std::fs::File, path: &Path, parts: &[io::IoSlice<'_>], at: u64) -> io::Result<usize> {
        self.count(path);
        Ok(rustix::io::pwritev(file, parts, at)?)
    }

    fn read_at(&self, file: &std::fs::File, path: &Path, buffer: &mut [u8], at: u64) -> io::Result<usize> {
        self.count(path);
        Ok(rustix::io::pread(file, buffer, at)?)
    }
}

#[test]
fn a_thousand_small_appends_share_a_few_writes_and_are_never_read_back() {
    for (buffering, calls) in [(Buffering::Deferred, 15..30), (Buffering::Copied, 1000..1001)] {
        let node = Node::on(|_| SegmentCalls::default(), LogConfig::default(), 1 << 20);
        let (log, value) = (node.log(0), "x".repeat(1000));
        for offset in 0..1000 {
            buffer(&log, &batch(&[&value]), buffering, 0);
            assert_eq!(log.read(offset, 1 << 20, true, offset + 1).unwrap().first_offset, offset);
            node.journal(std::slice::from_ref(&log));
        }
        let made = node.disk.0.load(Ordering::Relaxed);
        assert!(calls.contains(&made), "{buffering:?}: {made}");
    }
}

#[test]
fn journal_takes_more_logs_than_there_are_descriptors() {
    let temp = fast_temp();
    let dir = open_with(temp.path(), &LogConfig::default(), |options| {
        options.descriptor_budget = 8;
        options.buffer_budget = Some(BufferBudget::new(1 << 20));
    });
    dir.clear_suspects().and_then(|()| dir.tend_journal()).unwrap();
    let create = |partition| dir.create(TOPIC, Uuid::from_u128(7), partition, LogConfig::default()).unwrap();
    let logs: Vec<_> = (0..100).map(create).collect();
    for _ in 0..3 {
        logs.iter().for_each(|log| buffer(log, &batch(&["small"]), Buffering::Deferred, 0));
        assert_eq!(dir.journal(&logs).left, [] as [usize; 0]);
        dir.run_checkpointer().unwrap();
    }
    assert!(!dir.holds_too_many_files());
    assert!(logs.iter().all(|log| (log.flushed_offset(), log.durable_offset()) == (0, 3)));
}

#[test]
fn buffered_log_whose_directory_was_removed_takes_its_disk_offline() {
    let node = Node::new(LogConfig::default());
    let log = node.log(0);
    node.acknowledge(&log, "buffered");
    (0..2).for_each(|_| node.dir.let_go_of_idle_files());
    std::fs::remove_dir_all(log.path()).unwrap();
    node.dir.set_time(Duration::from_secs(20));
    assert!(node.dir.run_checkpointer().is_err() && !node.dir.is_online());
}

#[test]
fn records_that_only_the_journal_has_survive_a_kill_a_power_failure_and_both() {
    let node = Node::new(LogConfig::default());
    let log = node.log(0);
    ["first", "second"].iter().for_each(|value| node.acknowledge(&log, value));
    assert_eq!(unwritten(&log), log.size_bytes());
    let has_both = |dir: &LogDir| assert_eq!(values(&only_log(dir)), ["first", "second"]);
    after_power_failures(&node.disk, &node.config, has_both);
    drop((log, node.dir));
    has_both(&open_with(node.temp.path(), &node.config, |options| options.faults = Some(node.disk.clone())));
    after_power_failures(&node.disk, &node.config, has_both);
}

#[test]
fn a_new_leader_epoch_and_a_roll_need_only_the_journal() {
    for is_killed_first in [false, true] {
        let node = Node::new(tiny());
        let (log, large) = (node.log(0), "x".repeat(900));
        buffer(&log, &batch(&["first"]), Buffering::Deferred, 3);
        buffer(&log, &batch(&[&large]), Buffering::Deferred, 4);
        node.journal(std::slice::from_ref(&log));
        assert_eq!((log.segment_count(), log.flushed_offset()), (2, 0));
        if is_killed_first {
            drop((log, node.dir));
            open_with(node.temp.path(), &node.config, |options| options.faults = Some(node.disk.clone()));
        }
        after_power_failures(&node.disk, &node.config, |dir| {
            let found = only_log(dir);
            assert_eq!(values(&found), ["first", &large]);
            assert_eq!([found.epoch_at(0), found.epoch_at(1)], [Some(3), Some(4)]);
            assert!(!dir.is_suspect(TOPIC, 0));
        });
    }
}

#[test]
fn a_torn_write_after_the_last_batch_before_an_undone_roll_loses_no_record() {
    let node = Node::new(tiny());
    let (log, large) = (node.log(0), "x".repeat(900));
    ["first", &large].iter().for_each(|value| node.acknowledge(&log, value));
    let [first, second] = data_files(log.path()).try_into().unwrap();
    drop((log, node.dir));
    std::fs::remove_file(second).unwrap();
    std::fs::write(&first, [std::fs::read(&first).unwrap(), vec![0; 100]].concat()).unwrap();

    let dir = open(node.temp.path(), &node.config);
    assert_eq!(values(&only_log(&dir)), ["first", &large]);
    assert!(!dir.is_suspect(TOPIC, 0));
}

#[test]
fn a_listed_segment_that_is_missing_is_not_taken_for_an_undone_roll() {
    let node = Node::new(tiny());
    let log = node.log(0);
    ["first", &"x".repeat(900)].iter().for_each(|value| node.acknowledge(&log, value));
    log.seal_rolled().unwrap();
    std::fs::remove_file(data_files(log.path()).pop().unwrap()).unwrap();
    drop((log, node.dir));
    assert!(open(node.temp.path(), &node.config).is_suspect(TOPIC, 0));
}

#[test]
fn an_append_that_hangs_does_not_stop_the_journal() {
    let ((arrived, has_arrived), (resume, may_resume)) = (mpsc::channel(), mpsc::channel::<()>());
    let gate = Mutex::new(Some(may_resume));
    let disk = move |operation: Operation, path: &Path| {
        let is_segment = operation == Operation::Write && path.extension().is_some_and(|it| it == "log");
        let gate = gate.lock().unwrap().take_if(|_| is_segment);
        if let Some(gate) = gate {
            arrived.send(()).unwrap();
            let _ = gate.recv_timeout(Duration::from_secs(60));
        }
        Ok(())
    };
    let node = Node::on(|_| disk, LogConfig::default(), 1 << 20);
    let logs = [node.log(0), node.log(1)];
    logs.iter().for_each(|log| buffer(log, &batch(&["buffered"]), Buffering::Deferred, 0));
    std::thread::scope(|scope| {
        let _resume = resume;
        let hung = scope.spawn(|| append(&logs[0], &batch(&["hangs"])).unwrap());
        has_arrived.recv().unwrap();
        node.journal(&logs);
        assert_eq!(values(&logs[0]), ["buffered"]);
        assert!(!hung.is_finished());
    });
}

#[test]
fn unbuffered_and_large_appends_write_what_is_buffered_before_them() {
    let node = Node::new(LogConfig::default());
    let log = node.log(0);
    for (value, buffering) in
        [("a", Buffering::Off), ("b", Buffering::Copied), (&"c".repeat(9000), Buffering::Deferred)]
    {
        node.acknowledge(&log, "buffered");
        assert!(unwritten(&log) > 0);
        buffer(&log, &batch(&[value]), buffering, 0);
        assert_eq!(unwritten(&log), 0, "{buffering:?}");
    }
    assert_eq!(bytes_of(&data_files(log.path())[0]), log.read(0, 1 << 20, true, 6).unwrap().bytes);
}

#[test]
fn one_read_returns_the_end_of_the_file_and_the_buffer() {
    let node = Node::new(LogConfig::default());
    let log = node.log(0);
    append(&log, &batch(&["written"])).unwrap();
    ["first", "second"].iter().for_each(|value| node.acknowledge(&log, value));
    assert_eq!(log.read(0, 1 << 20, true, 3).unwrap().bytes.len() as u64, log.size_bytes());
    assert_eq!(Batch::split_all(log.read(0, 1 << 20, true, 2).unwrap().bytes).count(), 2);
    // Neither may touch the map beyond the end of the file.
    node.dir.set_time(Duration::from_secs(60));
    assert!(!log.probably_cold(1, 1 << 20));
    log.read(0, 1 << 20, true, 3).unwrap().populate();
    assert!(node.dir.is_online());
}

#[test]
fn appends_are_written_at_once_beyond_the_budget_until_a_flushed_log_returns_its_buffer() {
    let node = Node::on(|_| SegmentCalls::default(), LogConfig::default(), 2 << 10);
    let (first, second) = (node.log(0), node.log(1));
    [&first, &second].iter().for_each(|log| node.acknowledge(log, "small"));
    assert_eq!((unwritten(&first) > 0, unwritten(&second)), (true, 0));
    node.dir.set_time(Duration::from_secs(20));
    node.dir.run_checkpointer().unwrap();
    assert_eq!((unwritten(&first), node.budget.used()), (0, 0));
    node.acknowledge(&second, "small");
    assert!(unwritten(&second) > 0);
}

#[test]
fn readers_share_a_buffer_and_keep_its_charge_until_the_last_one_drops_it() {
    let node = Node::new(LogConfig::default());
    let log = node.log(0);
    node.acknowledge(&log, "first");
    let (one_buffer, read) = (node.budget.used(), || log.read(0, 1 << 20, true, 1).unwrap().bytes);
    let (held, other) = (read(), read());
    assert_eq!((held.as_ptr(), node.budget.used()), (other.as_ptr(), one_buffer));

    node.acknowledge(&log, "second");
    assert_eq!((&held, node.budget.used()), (&read(), 2 * one_buffer));
    log.flush().unwrap();
    assert_eq!((&held, node.budget.used()), (&read(), one_buffer));
    drop((held, other));
    assert_eq!(node.budget.used(), 0);
}

#[test]
fn append_is_written_at_once_while_readers_hold_the_whole_budget() {
    let node = Node::on(|_| SegmentCalls::default(), LogConfig::default(), 2 << 10);
    let log = node.log(0);
    node.acknowledge(&log, "first");
    let held = log.read(0, 1 << 20, true, 1).unwrap().bytes;
    node.acknowledge(&log, "second");
    assert_eq!((unwritten(&log), &held), (0, &log.read(0, 1 << 20, true, 1).unwrap().bytes));
    drop(held);
    node.acknowledge(&log, "third");
    assert!(unwritten(&log) > 0);
}

#[test]
fn the_file_of_a_busy_log_lags_by_at_most_20_seconds_and_is_complete_after_a_shutdown() {
    let node = Node::new(LogConfig::default());
    let log = node.log(0);
    let is_complete_at = |second| {
        node.dir.set_time(Duration::from_secs(second));
        buffer(&log, &batch(&["never synced"]), Buffering::Deferred, 0);
        node.dir.run_checkpointer().unwrap();
        unwritten(&log) == 0
    };
    assert_eq!(Vec::from_iter((0..25).filter(|second| is_complete_at(*second))), [20]);
    node.dir.close().unwrap();
    assert_eq!((unwritten(&log), node.budget.used()), (0, 0));
}

#[test]
fn a_full_disk_takes_what_was_buffered_and_nothing_is_deferred_without_reserved_space() {
    let node = Node::new(LogConfig::default());
    let (log, unreserved) = (node.log(0), node.log(1));
    node.acknowledge(&log, "buffered");
    node.disk.set_room(Some(1000));
    buffer(&unreserved, &batch(&["written"]), Buffering::Deferred, 0);
    assert_eq!(unwritten(&unreserved), 0);
    node.disk.set_room(Some(0));
    assert!(append(&log, &batch(&[&"x".repeat(20_000)])).is_err());
    assert_eq!((unwritten(&log), values(&log)), (0, vec!["buffered".to_owned()]));
    assert!(node.dir.is_online());
}

#[test]
fn freeing_preallocated_blocks_on_a_full_disk_writes_the_buffer_first() {
    let node = Node::new(LogConfig::default());
    let (log, other) = (node.log(0), node.log(1));
    node.acknowledge(&log, "buffered");
    node.disk.set_room(Some(0));
    assert!(append(&other, &batch(&["rejected"])).is_err());
    node.dir.probe_space();
    assert_eq!(unwritten(&log), 0);
}

#[test]
fn a_log_whose_disk_has_failed_is_read_and_moved_with_its_buffer() {
    let is_broken = Arc::new(AtomicBool::new(false));
    let fails = is_broken.clone();
    let disk = move |_: Operation, _: &Path| {
        if fails.load(Ordering::SeqCst) { Err(io::Error::other("broken")) } else { Ok(()) }
    };
    let (node, other) = (Node::on(|_| disk, LogConfig::default(), 1 << 20), Node::new(LogConfig::default()));
    let log = node.log(0);
    append(&log, &batch(&["written"])).unwrap();
    node.acknowledge(&log, "buffered");
    is_broken.store(true, Ordering::SeqCst);
    assert!(log.flush().is_err() && !node.dir.is_online());
    assert_eq!(values(&log), ["written", "buffered"]);
    assert_eq!(values(&other.dir.begin_move(&log).unwrap().take_over(|_| {}).unwrap()), ["written", "buffered"]);
}

#[test]
fn backups_and_lookups_by_time_see_buffered_records() {
    let node = Node::new(LogConfig::default());
    let log = node.log(0);
    (0..3).for_each(|at| buffer(&log, &batch_of(Codec::None, &[(NOW + at, b"value")]), Buffering::Deferred, 0));
    log.set_high_watermark(3);
    let mut excerpt = Vec::new();
    log.excerpt(1..3).unwrap().read_to_end(&mut excerpt).unwrap();
    assert_eq!(excerpt, log.read(1, 1 << 20, true, 3).unwrap().bytes);
    assert_eq!(log.offset_for_timestamp(NOW + 1).unwrap().map(|found| found.offset), Some(1));
    assert_eq!(unwritten(&log), log.size_bytes());
}

#[test]
fn a_log_that_is_set_aside_takes_its_buffered_records_along() {
    let node = Node::new(LogConfig::default());
    let log = node.log(0);
    buffer(&log, &batch(&["not in the journal yet"]), Buffering::Deferred, 0);
    let aside = node.dir.set_aside(&log).unwrap();
    assert_eq!(bytes_of(&data_files(&aside)[0]).len() as u64, log.size_bytes());
}

#[test]
fn a_buffered_record_without_a_timestamp_is_as_old_as_its_append() {
    let node = Node::new(LogConfig { retention_ms: 60_000, ..LogConfig::default() });
    let log = node.log(0);
    let long_ago = std::time::UNIX_EPOCH + Duration::from_millis(NOW as u64 - 3_600_000);
    buffer(&log, &batch_of(Codec::None, &[(-1, b"value")]), Buffering::Deferred, 0);
    std::fs::File::open(&data_files(log.path())[0]).unwrap().set_modified(long_ago).unwrap();
    log.set_high_watermark(1);
    log.retain(NOW + 1000, Hold::NONE).unwrap();
    assert_eq!(values(&log), ["value"]);
}
