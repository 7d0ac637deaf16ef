//! Dropped records leave gaps, within segments and between them: reads and questions about time lead to the next record
//! that is left, also once the indexes were lost and made again.

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::*;
use jackdaw_storage::Buffering;

/// Batches of one to four records, of few keys and times that wander.
fn fill(log: &Log, random: &mut StdRng) {
    for i in 0..120 {
        let mut builder = BatchBuilder::new(Codec::ALL[random.random_range(0..5)]);
        if random.random_bool(0.1) {
            builder = builder.producer(1000 + log.log_end_offset(), 0, 0); // whose last batch stays, maybe empty
        }
        for _ in 0..random.random_range(1..=4) {
            let key = if random.random_bool(0.2) { i } else { random.random_range(0..9) };
            let time = NOW + 2 * i - random.random_range(0..40);
            builder.push(time, Some(format!("k{key}").as_bytes()), Some(b"some value"), &[]);
        }
        append(log, &Batch::check(builder.build()).unwrap()).unwrap();
    }
}

fn check(log: &Log, when: &str) {
    let (end, all) = (log.log_end_offset(), batches(log));
    for offset in 0..end {
        let slice = log.read(offset, 1, true, end).unwrap();
        let found = Batch::split_all(slice.bytes).next().unwrap().unwrap();
        let expected = all.iter().find(|batch| batch.header().last_offset() >= offset).unwrap();
        assert_eq!(found.bytes(), expected.bytes(), "{when}: a read from {offset}");
    }
    let left: Vec<(i64, i64)> = all.iter().flat_map(rows_of).map(|(offset, _, _, time)| (offset, time)).collect();
    for time in NOW - 41..=NOW + 241 {
        let expected = left.iter().copied().find(|(_, at)| *at >= time);
        let found = log.offset_for_timestamp(time).unwrap().map(|found| (found.offset, found.timestamp));
        assert_eq!(found, expected, "{when}: time {}", time - NOW);
    }
    let largest = left.iter().map(|(_, at)| *at).max().unwrap();
    let expected = left.iter().copied().find(|(_, at)| *at == largest);
    let found = log.max_timestamp().unwrap().map(|found| (found.offset, found.timestamp));
    assert_eq!(found, expected, "{when}: the largest time");
}

#[test]
fn reads_and_times_lead_to_what_is_left() {
    for seed in 0..6 {
        let mut random = StdRng::seed_from_u64(seed);
        let config = LogConfig {
            segment_bytes: random.random_range(500..3000),
            index_interval_bytes: random.random_range(0..400),
            ..compacted()
        };
        let temp = fast_temp();
        let dir = open(temp.path(), &config);
        let log = create(&dir, &config);
        fill(&log, &mut random);
        seal(&log);
        check(&log, &format!("seed {seed}, before"));
        let done = compact_once(&log, NOW).unwrap();
        assert!(done.records_out < done.records_in);
        check(&log, &format!("seed {seed}, compacted"));
        fill(&log, &mut random);
        seal(&log);
        compact_once(&log, NOW).unwrap();
        check(&log, &format!("seed {seed}, compacted twice"));
        dir.close().unwrap();
        drop((log, dir));
        for suffix in ["index", "timeindex"] {
            files_with(&partition_path(temp.path()), suffix)
                .iter()
                .for_each(|file| std::fs::remove_file(file).unwrap());
        }
        let dir = open(temp.path(), &config);
        check(&only_log(&dir), &format!("seed {seed}, without index files"));
    }
}

#[test]
fn a_batch_that_compaction_cannot_read_is_found_by_a_time_that_its_header_does_not_name() {
    let temp = fast_temp();
    let dir = open(temp.path(), &compacted());
    let log = create(&dir, &compacted());
    put(&log, "a", "1");
    put(&log, "a", "2");
    let mut builder = BatchBuilder::new(Codec::None);
    builder.push(NOW, Some(b"b"), Some(b"x"), &[]);
    builder.push(NOW + 50, Some(b"c"), Some(b"y"), &[]);
    let mut bytes = Batch::check(builder.build()).unwrap().with_max_timestamp(-1).bytes().to_vec();
    bytes[73] = 0; // both records claim the first offset
    let base = append(&log, &summed_up(bytes)).unwrap().base_offset;
    seal(&log);
    assert_eq!(compact_once(&log, NOW).unwrap().unreadable, 1);
    let found = log.offset_for_timestamp(NOW + 50).unwrap().map(|found| (found.offset, found.timestamp));
    assert_eq!(found, Some((base, NOW + 50)));
}

/// The batch as a leader sends it that has it at `offset`.
fn sent_at(offset: i64, batch: &Batch) -> Batch {
    let mut bytes = batch.bytes().to_vec();
    bytes[..8].copy_from_slice(&offset.to_be_bytes());
    bytes[12..16].fill(0); // of leader epoch 0
    Batch::from_log(bytes.into()).unwrap()
}

#[test]
fn a_key_is_found_though_the_next_record_that_is_left_comes_billions_of_offsets_later() {
    const MIDDLE: i64 = 2_000_000_000;
    const FAR: i64 = 6_500_000_000;
    let (temp, config) = (fast_temp(), compacted());
    let dir = open(temp.path(), &config);
    let log = create(&dir, &config);
    put(&log, "old", "value");
    for (offset, key) in [(MIDDLE, "middle"), (FAR, "new")] {
        let sent = sent_at(offset, &keyed(Codec::None, &[(key, Some("value"))]));
        log.append_as_follower(0, &[sent], Buffering::Off, NOW).unwrap();
    }
    seal(&log);
    let expected = expected(&[(0, "old", "value"), (MIDDLE, "middle", "value"), (FAR, "new", "value")]);
    for round in 0..3 {
        assert_eq!(short(&log), expected, "after {round} compactions");
        compact_again(&log, NOW);
    }
    let other_temp = fast_temp();
    let other = open(other_temp.path(), &config);
    let copy = other.begin_move(&log).unwrap();
    let moved = copy.take_over(|_| {}).unwrap();
    assert_eq!(short(&moved), expected, "on another disk");
    assert_eq!(moved.delete_records_before(1).unwrap(), 1);
    assert_eq!(short(&moved), expected[1..], "once the first was deleted");
    drop((moved, log, copy));
    dir.close().unwrap();
}
