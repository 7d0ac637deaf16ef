//! The background work on a log needs little memory for a batch that decompresses to much.

use jackdaw_protocol::records::{Batch, BatchBuilder, Codec};
use jackdaw_storage::{
    Append, AppendOptions, CleanerMemory, CompactionHooks, LogConfig, LogDir, LogDirOptions, Origin, Pace,
};

const MIB: usize = 1 << 20;

pub(crate) struct Unthrottled;

impl CompactionHooks for Unthrottled {
    fn throttle(&mut self, _: u64) -> Pace {
        Pace::Go
    }
}

/// The first two records have the same key.
fn batch(records: u32, value_bytes: usize) -> Batch {
    let (mut builder, value) = (BatchBuilder::new(Codec::Lz4), vec![7; value_bytes]);
    for number in 0..records {
        builder.push(1, Some(&number.max(1).to_be_bytes()), Some(&value), &[]);
    }
    Batch::check(builder.build()).unwrap()
}

#[test]
fn counting_the_keys_of_a_large_batch_and_compacting_it_take_a_few_mib() {
    for (records, value_bytes) in [(2, 24 * MIB), (24_000, 2_000)] {
        let (temp, large) = (tempfile::tempdir().unwrap(), batch(records, value_bytes));
        let config = LogConfig { compact: true, segment_bytes: large.size_in_bytes() as u32, ..LogConfig::default() };
        let dir = LogDir::open(temp.path(), LogDirOptions::new(1), &|_| config.clone(), &|_| {}).unwrap();
        let log = dir.create("table", uuid::Uuid::from_u128(7), 0, config.clone()).unwrap();
        for batch in [&large, &batch(1, 1)] {
            let (append, mut results) = (Append { batch, origin: Origin::Client, leader_epoch: 0 }, Vec::new());
            log.append(&[append], AppendOptions::default(), 1, &mut results);
            results.remove(0).unwrap();
        }
        log.set_high_watermark(i64::MAX);
        let measured = allocation_counter::measure(|| {
            assert_eq!(log.distinct_keys(u64::MAX).unwrap().records, u64::from(records) + 1);
            let dirty = log.compaction_candidate(1, None).unwrap().unwrap();
            let done = log.compact(&dirty, None, &mut CleanerMemory::new(MIB, 0.9, MIB), &mut Unthrottled, 1).unwrap();
            assert_eq!((done.records_in, done.records_out), (records.into(), u64::from(records) - 1));
        });
        assert!(measured.bytes_max < 16 * MIB as u64, "{} bytes for {records} records", measured.bytes_max);
    }
}
