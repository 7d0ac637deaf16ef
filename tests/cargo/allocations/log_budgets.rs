//! `log.journal.buffer.bytes` and `log.cleaner.dedupe.buffer.size`, compared with the memory that is allocated.

use std::ops::Range;

use jackdaw_protocol::records::{Batch, BatchBuilder, Codec};
use jackdaw_storage::{
    Append, AppendOptions, BufferBudget, Buffering, CleanerMemory, Log, LogConfig, LogDir, LogDirOptions, Origin,
};

use crate::large_batches::Unthrottled;

const MIB: usize = 1 << 20;
/// What a log allocates once for its buffer counts as the partition's own memory.
const FIXED_BYTES: usize = 256;

fn append(log: &Log, keys: Range<u32>, buffering: Buffering) {
    let (mut builder, mut results) = (BatchBuilder::new(Codec::None), Vec::new());
    keys.for_each(|key| builder.push(1, Some(&key.to_be_bytes()), Some(b""), &[]));
    let batch = Batch::check(builder.build()).unwrap();
    let append = Append { batch: &batch, origin: Origin::Client, leader_epoch: 0 };
    log.append(&[append], AppendOptions { buffering, ..AppendOptions::default() }, 1, &mut results);
    results.remove(0).unwrap();
}

#[test]
fn buffers_of_the_smallest_batches_are_charged_their_memory() {
    let (temp, budget) = (tempfile::tempdir().unwrap(), BufferBudget::new(64 * MIB));
    let mut options = LogDirOptions::new(1);
    options.buffer_budget = Some(budget.clone());
    let dir = LogDir::open(temp.path(), options, &|_| LogConfig::default(), &|_| {}).unwrap();
    dir.tend_journal().unwrap();
    let retained = |topic: &str, batches: i32, buffering: Buffering| {
        let log = dir.create(topic, uuid::Uuid::new_v4(), batches, LogConfig::default()).unwrap();
        append(&log, 0..1, Buffering::Off);
        log.flush().unwrap();
        let measured = allocation_counter::measure(|| (0..batches).for_each(|_| append(&log, 0..1, buffering)));
        usize::try_from(measured.bytes_current).unwrap()
    };
    for batches in [50, 200, 800] {
        let before = budget.used();
        // The indexes grow without a buffer too.
        let used = retained("buffered", batches, Buffering::Deferred) - retained("plain", batches, Buffering::Off);
        let charge = budget.used() - before + FIXED_BYTES;
        assert!((used..=2 * used).contains(&charge), "{batches} batches take {used} bytes, and are charged {charge}");
    }
}

#[test]
fn compaction_of_more_keys_than_fit_stays_within_its_budget() {
    let (temp, budget, io_bytes) = (tempfile::tempdir().unwrap(), 4 * MIB, 64 << 10);
    let config = LogConfig { compact: true, segment_bytes: MIB as u32, ..LogConfig::default() };
    let dir = LogDir::open(temp.path(), LogDirOptions::new(1), &|_| config.clone(), &|_| {}).unwrap();
    let log = dir.create("table", uuid::Uuid::from_u128(7), 0, config.clone()).unwrap();
    (0..500).for_each(|batch| append(&log, batch * 1_000..(batch + 1) * 1_000, Buffering::Off));
    log.set_high_watermark(i64::MAX);
    let measured = allocation_counter::measure(|| {
        let dirty = log.compaction_candidate(1, None).unwrap().unwrap();
        log.compact(&dirty, None, &mut CleanerMemory::new(budget, 0.9, io_bytes), &mut Unthrottled, 1).unwrap();
    });
    let used = usize::try_from(measured.bytes_max).unwrap();
    assert!((budget * 9 / 10..budget + MIB / 2).contains(&used), "compaction took {used} bytes");
}
