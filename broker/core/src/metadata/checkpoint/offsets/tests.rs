use jackdaw_test_seeds::seeds;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use uuid::Uuid;

use super::builder::{MAX_RESETS, MIN_KEPT_MS};
use super::*;

/// A negative offset gives a tombstone.
fn record(offset: i64) -> Record {
    let value = (offset >= 0).then(|| OffsetValue {
        offset,
        leader_epoch: -1,
        metadata: offset.to_string().into(),
        commit_timestamp_ms: 0,
        expire_timestamp_ms: None,
        topic_id: Uuid::from_u128(1),
    });
    Record::Offset { group: "group".into(), topic: "topic".into(), partition: 0, value }
}

#[derive(Clone, Copy, Debug)]
enum Write {
    Commit(i64),
    Pending { producer: i64, offset: i64 },
    Marker { producer: i64, is_committed: bool },
}

/// One offset, which starts at 100. The time of a copy is its index.
struct Coordinator {
    log: Vec<Write>,
    /// The offset of each producer's transaction, with its position.
    pending: BTreeMap<i64, (usize, i64)>,
    current: (usize, i64),
    /// Every value that the offset has had, with the time of the next copy.
    values: Vec<(i64, i64)>,
    copies: Vec<OffsetsCopy>,
    copied_end: i64,
}

impl Coordinator {
    fn new() -> Coordinator {
        let (log, copies) = (vec![Write::Commit(100)], vec![OffsetsCopy::initial([record(100)])]);
        Coordinator { log, pending: BTreeMap::new(), current: (0, 100), values: vec![(1, 100)], copies, copied_end: 1 }
    }

    fn write(&mut self, write: Write) {
        match write {
            Write::Commit(offset) => self.current = (self.log.len(), offset),
            Write::Pending { producer, offset } => drop(self.pending.insert(producer, (self.log.len(), offset))),
            Write::Marker { producer, is_committed } => {
                self.current = self.pending.remove(&producer).filter(|_| is_committed).max(Some(self.current)).unwrap();
            }
        }
        self.log.push(write);
        self.values.push((self.copies.len() as i64, self.current.1));
    }

    fn copy(&mut self, point_ms: i64) -> &OffsetsCopy {
        let (preceding, now_ms) = (self.copies.last().unwrap().clone(), self.copies.len() as i64);
        let mut builder = Builder::new(vec![record(self.current.1)], Some(preceding), self.copied_end);
        for (position, write) in (0..).zip(&self.log).skip(builder.first_position().unwrap() as usize) {
            match *write {
                Write::Commit(offset) => builder.add(position, None, record(offset)),
                Write::Pending { producer, offset } => builder.add(position, Some(producer), record(offset)),
                Write::Marker { producer, is_committed } => builder.end_transaction(position, producer, is_committed),
            }
        }
        self.copied_end = self.log.len() as i64;
        let copy = builder.finish(self.copied_end, Some(point_ms), now_ms);
        assert_eq!(OffsetsCopy::decode(&copy.encode()).unwrap(), copy);
        self.values.push((now_ms + 1, self.current.1));
        self.copies.push(copy);
        &self.copies[now_ms as usize]
    }

    /// From only the newest copy and that of `earlier_ms`.
    fn restored(&self, point_ms: i64, earlier_ms: i64) -> Option<OffsetValue> {
        let newest = self.copies.last().unwrap();
        assert!(newest.header.unwrap().resets_since_ms < point_ms);
        let mut record = newest.records().next()?;
        for copy in [newest, &self.copies[earlier_ms as usize]] {
            if needs_earlier_copy(&record, point_ms) {
                copy.rewind(&mut record, point_ms);
            }
        }
        newest.apply_preceding_reset(&mut record, point_ms);
        split(record)?.1
    }
}

#[test]
fn a_restored_offset_is_the_lowest_since_the_restore_point() {
    for seed in seeds(2_000) {
        let (mut random, mut coordinator, mut point_ms) = (StdRng::seed_from_u64(seed), Coordinator::new(), 1);
        for now_ms in 1..=MAX_RESETS as i64 {
            for _ in 0..random.random_range(0..5) {
                let (producer, offset) = (random.random_range(0..2), random.random_range(95..105));
                coordinator.write(match random.random_range(0..20) {
                    0 => Write::Commit(-1),
                    1..6 => Write::Commit(offset),
                    6..13 => Write::Pending { producer, offset },
                    kind => Write::Marker { producer, is_committed: kind > 14 },
                });
            }
            coordinator.copy(point_ms);
            point_ms += random.random_range(0..2);
            for point_ms in point_ms..=now_ms + 1 {
                let restored = coordinator.restored(point_ms, point_ms - 1);
                assert_eq!(restored.is_none(), coordinator.current.1 < 0, "a deleted offset stays deleted");
                let Some(restored) = restored else { continue };
                let lowest = coordinator.values.iter().filter(|it| it.0 >= point_ms).map(|it| it.1).min().unwrap();
                let metadata = if lowest < 0 { String::new() } else { lowest.to_string() };
                let found = (restored.offset, restored.metadata.to_string());
                assert_eq!(found, (lowest, metadata), "seed {seed} at {point_ms}: {:?}", coordinator.log);
                let after_sweep = coordinator.restored(point_ms, random.random_range(0..point_ms)).unwrap();
                assert!(after_sweep.offset <= lowest, "seed {seed} at {point_ms}: {:?}", coordinator.log);
            }
        }
    }
}

#[test]
fn frequent_resets_take_bounded_space_and_still_become_outdated() {
    let mut coordinator = Coordinator::new();
    for now_ms in 1..200 {
        coordinator.write(Write::Commit(now_ms));
        coordinator.write(Write::Commit(1_000));
        let point_ms = (now_ms - 20).max(1);
        assert!(coordinator.copy(point_ms).entries.values().all(|entry| entry.resets.len() <= MAX_RESETS));
        assert!((point_ms - 20..=point_ms).contains(&coordinator.restored(point_ms, point_ms - 1).unwrap().offset));
    }
    assert_eq!(coordinator.copy(200 + MIN_KEPT_MS).header.unwrap().resets_since_ms, 199);
}

#[test]
fn the_offset_of_an_open_transaction_is_kept_until_it_is_truncated_or_overridden() {
    let mut coordinator = Coordinator::new();
    coordinator.write(Write::Pending { producer: 1, offset: 50 });
    let copy = coordinator.copy(0).clone();
    let kept = |end| Builder::new(vec![record(100)], Some(copy.clone()), end).finish(end, Some(0), 2).pending.len();
    assert_eq!((kept(2), kept(1)), (1, 0));
    coordinator.write(Write::Commit(100));
    assert!(coordinator.copy(0).pending.is_empty());
}

/// The encoder of the releases that have only the first format.
fn encode_first_format(records: &[Record]) -> Vec<u8> {
    let mut out = Writer::new(false);
    for record in records {
        out.bytes(&record.key());
        out.bytes(&record.value().unwrap());
    }
    out.finish()
}

/// The decoder of those releases.
fn decode_first_format(bytes: &[u8]) -> Vec<Record> {
    let (mut input, mut records) = (Reader::new(bytes), Vec::new());
    while !input.rest().is_empty() {
        let (key, value) = (input.bytes("key").unwrap(), input.bytes("value").unwrap());
        records.extend(Record::decode(key, Some(value)).unwrap());
    }
    records
}

#[test]
fn both_decoders_read_both_formats_and_a_truncated_copy_or_a_later_format_is_rejected() {
    let mut coordinator = Coordinator::new();
    coordinator.write(Write::Commit(0));
    coordinator.write(Write::Commit(100));
    coordinator.write(Write::Pending { producer: 1, offset: 50 });
    let copy = coordinator.copy(0);
    let (mut bytes, records) = (copy.encode(), Vec::from_iter(copy.records()));
    assert_eq!(decode_first_format(&bytes), records);
    let first = OffsetsCopy::decode(&encode_first_format(&records)).unwrap();
    assert_eq!((Vec::from_iter(first.records()), first.header), (records, None));
    assert!(OffsetsCopy::decode(&bytes[..bytes.len() - 1]).is_err());
    bytes[11] = 3;
    assert_eq!(OffsetsCopy::decode(&bytes).unwrap_err().to_string(), "format version 3 is unknown");
}
