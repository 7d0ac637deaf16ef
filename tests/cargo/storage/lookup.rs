//! Lookups by time, held to a plain list of offsets and timestamps: out of order, across segments and codecs, after
//! cuts at both ends and restarts.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use jackdaw_protocol::records::{Batch, Codec};
use jackdaw_storage::{FileSystem, Log, LogConfig, LogDir, TimestampType};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use crate::support::*;

/// Later than any timestamp.
const END_OF_TIME: i64 = 130;

/// Offset and timestamp of each record.
type Model = Vec<(i64, i64)>;

fn check(log: &Log, model: &Model, when: &str) {
    let start = log.log_start_offset();
    let live = || model.iter().copied().filter(|(offset, _)| *offset >= start);
    for time in 0..=END_OF_TIME {
        let expected = live().find(|(_, timestamp)| *timestamp >= time);
        let found = log.offset_for_timestamp(time).unwrap().map(|found| (found.offset, found.timestamp));
        assert_eq!(found, expected, "{when}: time {time}, log from {start}");
    }
    let largest = live().map(|(_, timestamp)| timestamp).max().filter(|&timestamp| timestamp >= 0);
    let expected = largest.and_then(|largest| live().find(|(_, timestamp)| *timestamp == largest));
    let found = log.max_timestamp().unwrap().map(|found| (found.offset, found.timestamp));
    assert_eq!(found, expected, "{when}: largest, log from {start}");
}

/// Answers where the batches begin. Appends batches of 1 to 6 records of any codec, whose times wander and jump; some have none, or a
/// header that does not name them.
fn fill(log: &Log, model: &mut Model, random: &mut StdRng, batches: usize) -> Vec<i64> {
    let mut bases = Vec::new();
    let mut around = random.random_range(0..100);
    for _ in 0..batches {
        around = if random.random_bool(0.1) { random.random_range(0..100) } else { (around + 2) % 100 };
        let records: Vec<(i64, &[u8])> = (0..random.random_range(1..=6))
            .map(|_| if random.random_bool(0.15) { -1 } else { around + random.random_range(0..20) })
            .map(|timestamp| (timestamp, b"some value".as_slice()))
            .collect();
        let codec = Codec::ALL[random.random_range(0..5)];
        let mut batch = batch_of(codec, &records);
        if records[0].0 >= 0 && random.random_bool(0.3) {
            // -1, as some producers leave it, or anything else that the first record contradicts.
            batch = batch.with_max_timestamp(random.random_range(-1..records[0].0.max(0)));
        }
        let base = append(log, &batch).unwrap().base_offset;
        bases.push(base);
        model.extend(records.iter().zip(base..).map(|((timestamp, _), offset)| (offset, *timestamp)));
    }
    log.set_high_watermark(i64::MAX);
    bases
}

/// Small segments of up to so many bytes, with more or fewer entries in their indexes.
fn any_config(random: &mut StdRng, segment_max: u32) -> LogConfig {
    LogConfig {
        segment_bytes: random.random_range(400..segment_max),
        index_interval_bytes: random.random_range(0..600),
        ..LogConfig::default()
    }
}

#[test]
fn every_time_finds_the_first_record_that_is_not_older_whatever_happened_to_the_log() {
    for seed in 0..12 {
        let mut random = StdRng::seed_from_u64(seed);
        let config = any_config(&mut random, 3000);
        let temp = fast_temp();
        let mut dir = open(temp.path(), &config);
        let mut log = create(&dir, &config);
        let mut model = Model::new();
        let when = |what: &str| format!("seed {seed}, {what}");
        check(&log, &model, &when("empty"));
        for round in 0..4 {
            let bases = fill(&log, &mut model, &mut random, 25);
            check(&log, &model, &when("appended"));
            let before = random.random_range(log.log_start_offset()..=log.log_end_offset());
            if random.random_bool(0.5) {
                log.delete_records_before(before).unwrap();
                check(&log, &model, &when("deleted at the front"));
            }
            if round % 2 == 0 {
                if random.random_bool(0.5) {
                    dir.close().unwrap();
                }
                drop((log, dir));
                dir = open(temp.path(), &config);
                log = only_log(&dir);
                log.set_high_watermark(i64::MAX);
                check(&log, &model, &when("opened again"));
            } else {
                // A leader's epochs end between batches.
                let to = bases[random.random_range(0..bases.len())].max(log.log_start_offset());
                log.truncate(to).unwrap();
                let end = log.log_end_offset();
                model.retain(|(offset, _)| *offset < end);
                check(&log, &model, &when("truncated"));
            }
        }
    }
}

/// The time indexes of a closed log as earlier versions made them: they went by what the headers say.
fn believe_headers(temp: &Path) {
    for data in data_files(&partition_path(temp)) {
        let base: i64 = data.file_stem().unwrap().to_str().unwrap().parse().unwrap();
        let index = bytes_of(&data.with_extension("index"));
        let batches: Vec<Batch> = Batch::split_all(bytes_of(&data)).map(|batch| batch.unwrap()).collect();
        let (mut largest, mut written, mut times) = ((-1, 0), -1, Vec::new());
        for (i, batch) in batches.iter().enumerate() {
            let header = batch.header();
            let last = ((header.last_offset() - base) as u32).to_be_bytes();
            if header.max_timestamp() > largest.0 {
                largest = (header.max_timestamp(), header.last_offset() - base);
            }
            let has_entry = index.chunks(8).any(|entry| entry[..4] == last);
            if (has_entry || i + 1 == batches.len()) && largest.0 > written {
                times.extend_from_slice(&largest.0.to_be_bytes());
                times.extend_from_slice(&(largest.1 as u32).to_be_bytes());
                written = largest.0;
            }
        }
        std::fs::write(data.with_extension("timeindex"), times).unwrap();
    }
}

#[test]
fn a_batch_that_an_earlier_version_left_out_of_the_time_index_is_found_between_others() {
    let value = [b'x'; 100];
    let config = LogConfig { segment_bytes: 1100, index_interval_bytes: 100, ..LogConfig::default() };
    let put = |log: &Log, model: &mut Model, time: i64, is_labelled: bool| {
        let batch = batch_of(Codec::None, &[(5, &value[..1]), (time, &value)]);
        let batch = if is_labelled { batch } else { batch.with_max_timestamp(-1) };
        let base = append(log, &batch).unwrap().base_offset;
        model.extend([(base, 5), (base + 1, time)]);
    };
    // In the active segment, and in sealed ones before and behind those with later times.
    for before in [0, 6, 14] {
        let temp = fast_temp();
        let dir = open(temp.path(), &config);
        let (log, mut model) = (create(&dir, &config), Model::new());
        (0..before).for_each(|i| put(&log, &mut model, 10 + i, true));
        for (time, is_labelled) in [(30, true), (100, false), (40, true), (50, true), (60, true)] {
            put(&log, &mut model, time, is_labelled);
        }
        (0..before).for_each(|i| put(&log, &mut model, 70 + i, true));
        let when = |what: &str| format!("{before} before and behind, {what}");
        check(&log, &model, &when("appended"));
        dir.close().unwrap();
        drop((log, dir));
        believe_headers(temp.path());
        forget_known_times(temp.path());
        let dir = open(temp.path(), &config);
        let log = only_log(&dir);
        put(&log, &mut model, 65, true);
        check(&log, &model, &when("from an earlier version"));
        put(&log, &mut model, 110, true);
        check(&log, &model, &when("appended to"));
        dir.close().unwrap();
        drop((log, dir));
        check(&only_log(&open(temp.path(), &config)), &model, &when("opened again"));
        for suffix in ["index", "timeindex"] {
            files_with(&partition_path(temp.path()), suffix)
                .iter()
                .for_each(|file| std::fs::remove_file(file).unwrap());
        }
        check(&only_log(&open(temp.path(), &config)), &model, &when("without index files"));
    }
}

#[test]
fn every_time_finds_its_record_in_what_an_earlier_version_left() {
    for seed in 0..12 {
        let mut random = StdRng::seed_from_u64(seed);
        let config = any_config(&mut random, 6000);
        let temp = fast_temp();
        let dir = open(temp.path(), &config);
        let (log, mut model) = (create(&dir, &config), Model::new());
        fill(&log, &mut model, &mut random, 60);
        dir.close().unwrap();
        drop((log, dir));
        believe_headers(temp.path());
        forget_known_times(temp.path());
        let dir = open(temp.path(), &config);
        let log = only_log(&dir);
        let largest = model.iter().map(|(_, time)| *time).max();
        assert_eq!(log.max_timestamp().unwrap().map(|found| found.timestamp), largest, "seed {seed}, asked first");
        check(&log, &model, &format!("seed {seed}"));
        dir.close().unwrap();
        drop((log, dir));
        std::fs::remove_file(temp.path().join("clean-shutdown-index")).unwrap(); // which has the active segment's
        check(&only_log(&open(temp.path(), &config)), &model, &format!("seed {seed}, opened again"));
    }
}

#[test]
fn what_a_clean_stop_has_left_is_not_looked_through_again() {
    let config = LogConfig { segment_bytes: 1100, index_interval_bytes: 100, ..LogConfig::default() };
    let temp = fast_temp();
    let dir = open(temp.path(), &config);
    let log = create(&dir, &config);
    for (time, is_labelled) in [(30, true), (100, false), (40, true), (50, true), (60, true), (70, true), (80, true)] {
        let batch = batch_of(Codec::None, &[(time, &[b'x'; 100])]);
        append(&log, &if is_labelled { batch } else { batch.with_max_timestamp(-1) }).unwrap();
    }
    assert_eq!(log.segment_count(), 2);
    dir.close().unwrap();
    drop((log, dir));
    believe_headers(temp.path());
    let found = |dir: &LogDir| only_log(dir).offset_for_timestamp(45).unwrap().map(|found| found.offset);
    // The index that was changed behind its back is believed: nothing but a look at every batch could tell.
    assert_eq!(found(&open(temp.path(), &config)), Some(3));
    assert_eq!(found(&open(temp.path(), &config)), Some(3), "after a crash too");
    std::fs::write(partition_path(temp.path()).join("segment-list-times.tmp"), [0; 12]).unwrap();
    // With a corrupt file, nothing is known.
    assert_eq!(found(&open(temp.path(), &config)), Some(1));
}

#[test]
fn what_a_lookup_completed_is_complete_after_a_clean_stop_though_nothing_was_appended() {
    // Each batch has an entry in the indexes, also where these are made again.
    let config = LogConfig { segment_bytes: 33_000, index_interval_bytes: 100, ..LogConfig::default() };
    let temp = fast_temp();
    let dir = open(temp.path(), &config);
    let log = create(&dir, &config);
    // The last three are in the active segment.
    for time in [30, -100, 40, 50, 60, 70, 80, -200, 90_i64] {
        let batch = batch_of(Codec::None, &[(time.abs(), &[b'x'; 5000])]);
        append(&log, &if time > 0 { batch } else { batch.with_max_timestamp(-1) }).unwrap();
    }
    assert_eq!(log.segment_count(), 2);
    dir.close().unwrap();
    drop((log, dir));
    believe_headers(temp.path());
    forget_known_times(temp.path());
    let found = |dir: &LogDir, time| only_log(dir).offset_for_timestamp(time).unwrap().map(|found| found.offset);
    let dir = open(temp.path(), &config);
    assert_eq!((found(&dir, 45), found(&dir, 150)), (Some(1), Some(7)));
    dir.close().unwrap();
    drop(dir);
    std::fs::remove_file(temp.path().join("clean-shutdown-index")).unwrap(); // which has the active segment's
    let dir = open(temp.path(), &config);
    assert_eq!(found(&dir, 150), Some(7), "the file of the active segment's index was not written");
    dir.close().unwrap();
    drop(dir);
    believe_headers(temp.path());
    // As above: a file that is believed is not looked through.
    assert_eq!(found(&open(temp.path(), &config), 45), Some(3));
}

#[test]
fn with_log_append_time_the_brokers_clock_counts_for_every_record() {
    let temp = fast_temp();
    let config = LogConfig { timestamp_type: TimestampType::LogAppendTime, ..tiny() };
    let dir = open(temp.path(), &config);
    let log = create(&dir, &config);
    let mut model = Model::new();
    for (round, codec) in Codec::ALL.into_iter().cycle().take(40).enumerate() {
        let now = 2 * round as i64;
        let batch = batch_of(codec, &[(99, b"a long way ahead"), (-1, b"without a time"), (3, b"late")]);
        let base = append_all(&log, &[batch], 0, now).pop().unwrap().unwrap().base_offset;
        model.extend((base..base + 3).map(|offset| (offset, now)));
    }
    assert!(log.segment_count() > 3);
    check(&log, &model, "as appended");
    log.set_high_watermark(i64::MAX);
    log.delete_records_before(61).unwrap();
    check(&log, &model, "from the middle of a batch on");
}

#[test]
fn a_deleted_record_in_the_middle_of_a_batch_is_never_found() {
    let temp = fast_temp();
    let dir = open(temp.path(), &tiny());
    let log = create(&dir, &tiny());
    for codec in Codec::ALL {
        let base = log.log_end_offset();
        append(&log, &batch_of(codec, &[(90, b"gone"), (50, b"stays"), (10, b"stays")])).unwrap();
        log.set_high_watermark(i64::MAX);
        log.delete_records_before(base + 1).unwrap();
        let model = vec![(base + 1, 50), (base + 2, 10)];
        check(&log, &model, codec.name());
    }
}

#[test]
fn a_record_that_claims_an_offset_beyond_its_batch_is_found_where_the_batch_is() {
    let temp = fast_temp();
    let dir = open(temp.path(), &tiny());
    let log = create(&dir, &tiny());
    let mut bytes = batch_of(Codec::None, &[(70, b"value")]).bytes().to_vec();
    bytes[64] = 126; // 63 behind the first offset of the batch
    append(&log, &summed_up(bytes)).unwrap();
    append(&log, &batch_of(Codec::None, &[(80, b"next")])).unwrap();
    check(&log, &vec![(0, 70), (1, 80)], "appended");
}

#[test]
fn a_batch_that_does_not_decode_is_answered_for_by_its_head() {
    let temp = fast_temp();
    let dir = open(temp.path(), &tiny());
    let log = create(&dir, &tiny());
    let mut bytes = batch_of(Codec::Gzip, &[(70, b"value")]).bytes().to_vec();
    let middle = bytes.len() - 8;
    bytes[middle..].fill(0xee);
    append(&log, &summed_up(bytes)).unwrap();
    assert_eq!(log.offset_for_timestamp(70).unwrap().map(|found| (found.offset, found.timestamp)), Some((0, 70)));
    assert_eq!(log.offset_for_timestamp(71).unwrap(), None);
}

#[test]
fn time_indexes_of_an_earlier_version_stay_unverified_through_a_roll_and_a_crash() {
    for seed in 0..6 {
        let (mut random, temp, mut model) = (StdRng::seed_from_u64(seed), fast_temp(), Model::new());
        let config = any_config(&mut random, 3000);
        let dir = open(temp.path(), &config);
        fill(&create(&dir, &config), &mut model, &mut random, 60);
        dir.close().unwrap();
        drop(dir);
        believe_headers(temp.path());
        forget_known_times(temp.path());
        let dir = open(temp.path(), &config);
        fill(&only_log(&dir), &mut model, &mut random, 60);
        only_log(&dir).flush().unwrap();
        dir.checkpoint().unwrap();
        drop(dir);
        assert!(partition_path(temp.path()).join("segment-list-times.tmp").exists());
        check(&only_log(&open(temp.path(), &config)), &model, &format!("seed {seed}"));
    }
}

/// Counts the bytes that are read from index files.
#[derive(Default)]
struct IndexReads(AtomicUsize);

impl IndexReads {
    fn add(&self, path: &Path, bytes: usize) {
        if path.to_string_lossy().ends_with("index") {
            self.0.fetch_add(bytes, Ordering::Relaxed);
        }
    }
}

impl FileSystem for IndexReads {
    fn read_at(&self, file: &File, path: &Path, buffer: &mut [u8], position: u64) -> io::Result<usize> {
        file.read_at(buffer, position).inspect(|read| self.add(path, *read))
    }

    fn read_file(&self, path: &Path) -> io::Result<Vec<u8>> {
        std::fs::read(path).inspect(|bytes| self.add(path, bytes.len()))
    }
}

#[test]
fn a_lookup_in_a_sealed_segment_reads_few_index_entries() {
    let (temp, reads) = (fast_temp(), Arc::new(IndexReads::default()));
    let config = LogConfig { segment_bytes: 64 << 10, index_interval_bytes: 0, ..LogConfig::default() };
    let dir = open_with(temp.path(), &config, |options| options.faults = Some(reads.clone()));
    let log = create(&dir, &config);
    for time in 0..1000 {
        append(&log, &batch_of(Codec::None, &[(NOW + time, b"value")])).unwrap();
    }
    log.flush().unwrap();
    assert_eq!(log.segment_count(), 2);
    log.offset_for_timestamp(NOW).unwrap();
    for time in [1, 400, 800] {
        reads.0.store(0, Ordering::Relaxed);
        assert_eq!(log.offset_for_timestamp(NOW + time).unwrap().unwrap().offset, time);
        let bytes = reads.0.load(Ordering::Relaxed);
        assert!((1..400).contains(&bytes), "{bytes} bytes of indexes with about 900 entries");
    }
}
