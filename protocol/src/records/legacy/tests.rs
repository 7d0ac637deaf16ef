use jackdaw_test_seeds::seeds;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::*;
use crate::records::{Batch, BatchBuilder, DecodeError, filler, records, stamp_log_append_time};

const CAP: usize = 8 << 20;
const CODECS: [Codec; 4] = [Codec::None, Codec::Gzip, Codec::Snappy, Codec::Lz4];

/// Offset, timestamp, key and value.
type Row = (i64, i64, Option<Vec<u8>>, Option<Vec<u8>>);

fn rows_of(log: &[u8]) -> Vec<Row> {
    let mut rows = Vec::new();
    for batch in Batch::split_all(log.to_vec().into()) {
        let decoded = records(&batch.unwrap(), CAP).unwrap();
        for record in decoded.iter().map(Result::unwrap) {
            let (key, value) = (record.key.map(<[u8]>::to_vec), record.value.map(<[u8]>::to_vec));
            rows.push((decoded.offset(&record), decoded.timestamp(&record), key, value));
        }
    }
    rows
}

fn random_field(rng: &mut StdRng, longest: usize) -> Option<Vec<u8>> {
    let (length, largest) = (rng.random_range(0..=longest), if rng.random() { 255 } else { 1 });
    rng.random_bool(0.9).then(|| (0..length).map(|_| rng.random_range(0..=largest)).collect())
}

/// Batches with headers, gaps, both timestamp types, and batches without records for a client.
fn random_log(rng: &mut StdRng, codec: Codec) -> (Vec<u8>, Vec<Row>) {
    let (mut log, mut rows, mut offset) = (Vec::new(), Vec::new(), rng.random_range(0..1i64 << 40));
    for _ in 0..rng.random_range(1..5) {
        let is_control = !rows.is_empty() && rng.random_bool(0.2);
        let mut builder = BatchBuilder::new(codec).base_offset(offset).control(is_control);
        let longest = if rng.random_bool(0.1) { 9000 } else { 100 };
        for _ in 0..rng.random_range(1..30) {
            let (key, value) = (random_field(rng, 8), random_field(rng, longest));
            builder.push(rng.random_range(-1..1 << 41), key.as_deref(), value.as_deref(), &[("h", Some(b"v"))]);
        }
        offset += builder.count() as i64;
        let mut batch = builder.build().to_vec();
        if rng.random_bool(0.2) {
            let header = stamp_log_append_time(&Batch::check(batch.clone().into()).unwrap(), 1234);
            batch[..header.len()].copy_from_slice(&header);
        }
        rows.extend(if is_control { Vec::new() } else { rows_of(&batch) });
        log.extend(batch);
        log.extend(filler(offset, offset + 2, 0));
        offset += rng.random_range(3..10);
    }
    (log, rows)
}

fn down(mut log: &[u8], magic: Magic, offset: i64, max_bytes: usize) -> Vec<u8> {
    let mut converter = DownConverter::new(magic, offset, max_bytes);
    converter.push(&mut log, CAP).unwrap();
    converter.finish()
}

fn imported(mut set: &[u8]) -> Result<Vec<u8>, LegacyError> {
    let (mut converter, mut log) = (LogConverter::default(), Vec::new());
    while !set.is_empty() {
        converter.push(set, CAP, &mut log)?;
        Message::read(&mut set)?;
    }
    converter.flush(&mut log).map(|()| log)
}

fn as_seen_in(magic: Magic, mut rows: Vec<Row>) -> Vec<Row> {
    if magic == Magic::V0 {
        rows.iter_mut().for_each(|row| row.1 = NO_TIMESTAMP);
    }
    rows
}

fn each_format(mut check: impl FnMut(Magic, Codec)) {
    for magic in [Magic::V0, Magic::V1] {
        Codec::ALL.into_iter().for_each(|codec| check(magic, codec));
    }
}

#[test]
fn down_and_up_keeps_keys_values_order_offsets_and_timestamps_at_any_fetch_size() {
    for seed in seeds(12) {
        let rng = &mut StdRng::seed_from_u64(seed);
        each_format(|magic, codec| {
            let (log, mut expected) = random_log(rng, codec);
            expected.drain(..rng.random_range(0..expected.len()));
            let max_bytes = 1 << rng.random_range(7..21);
            let (mut offset, mut found) = (expected[0].0, Vec::new());
            loop {
                let set = down(&log, magic, offset, max_bytes);
                let rows = rows_of(&imported(&set).unwrap());
                assert!(set.len() <= max_bytes || rows.len() == 1, "seed {seed}, {magic:?}, {codec}");
                let Some(last) = rows.last() else { break };
                offset = last.0 + 1;
                found.extend(rows);
            }
            assert!(found == as_seen_in(magic, expected), "seed {seed}, {magic:?}, {codec}");
        });
    }
}

#[test]
fn a_produced_set_becomes_one_batch_from_offset_0() {
    for seed in seeds(12) {
        let rng = &mut StdRng::seed_from_u64(seed);
        each_format(|magic, codec| {
            let (log, mut expected) = random_log(rng, codec);
            expected.iter_mut().zip(0..).for_each(|(row, offset)| row.0 = offset);
            let converted = convert_produced(&down(&log, magic, 0, usize::MAX), CAP, CAP).unwrap();
            let batch = Batch::check(converted.compressed().unwrap().bytes().clone()).unwrap();
            let mut found = rows_of(batch.bytes());
            if batch.header().is_log_append_time() {
                found.iter_mut().zip(&expected).for_each(|(row, expected)| row.1 = expected.1);
            }
            assert!(found == as_seen_in(magic, expected), "seed {seed}, {magic:?}, {codec}");
        });
    }
}

fn message(magic: Magic, codec: Codec, offset: i64, value: &[u8]) -> Vec<u8> {
    let (mut set, value) = (Vec::new(), codec.compress(value, None).unwrap());
    Message { offset, magic, codec, is_log_append_time: false, timestamp: 7, key: None, value: Some(&value) }
        .write(&mut set);
    set
}

fn offsets(log: &[u8]) -> Vec<i64> {
    rows_of(log).iter().map(|row| row.0).collect()
}

#[test]
fn gaps_within_a_compacted_wrapper_survive_both_directions() {
    for codec in CODECS.into_iter().skip(1) {
        for (magic, inner) in [(Magic::V0, [100, 103, 109]), (Magic::V1, [2, 5, 11])] {
            let inner = inner.map(|offset| message(magic, Codec::None, offset, &[b'x'; 500])).concat();
            let log = imported(&message(magic, codec, 109, &inner)).unwrap();
            assert_eq!(offsets(&log), [100, 103, 109]);
            let set = down(&log, magic, 101, CAP);
            assert_eq!(Message::read(&mut &set[..]).unwrap().codec, codec);
            assert_eq!(offsets(&imported(&set).unwrap()), [103, 109]);
        }
    }
}

#[test]
fn stored_offsets_must_rise() {
    let set = [5, 5].map(|offset| message(Magic::V1, Codec::None, offset, b"x")).concat();
    assert_eq!(imported(&set), Err(LegacyError::BadOffset { offset: 5, previous: 5 }));
}

fn compressible(codec: Codec) -> Vec<u8> {
    let mut builder = BatchBuilder::new(codec);
    builder.push(1, None, Some(&[0; 1000]), &[]);
    builder.build().to_vec()
}

#[test]
fn lz4_has_the_old_header_checksum_only_with_magic_0() {
    for (magic, checksum) in [(Magic::V0, 0x1a), (Magic::V1, 0x82)] {
        let set = down(&compressible(Codec::Lz4), magic, 0, CAP);
        let frame = Message::read(&mut &set[..]).unwrap().value.unwrap();
        assert_eq!(frame[..7], [0x04, 0x22, 0x4d, 0x18, 0x60, 0x40, checksum]);
    }
}

#[test]
fn a_corrupt_batch_does_not_get_new_checksums() {
    let mut log = compressible(Codec::None);
    log[500] ^= 1;
    let mut converter = DownConverter::new(Magic::V1, 0, CAP);
    assert!(matches!(converter.push(&mut &log[..], CAP), Err(DecodeError::Batch(_))));
    assert_eq!(converter.resume_offset(), Some(0));
}

#[test]
fn a_batch_above_the_cap_is_converted_with_a_larger_one() {
    let log = compressible(Codec::Zstd);
    let (mut converter, mut rest) = (DownConverter::new(Magic::V1, 0, CAP), &log[..]);
    let pushed = converter.push(&mut rest, 100);
    assert!(matches!(pushed, Err(DecodeError::Compression(CompressionError::TooLarge { .. }))));
    converter.push_large(&mut rest, CAP).unwrap();
    let set = converter.finish();
    assert_eq!(Message::read(&mut &set[..]).unwrap().codec, Codec::Gzip);
    assert_eq!(rows_of(&imported(&set).unwrap()), rows_of(&log));
}

#[test]
fn the_cap_applies_to_all_wrappers_of_a_set_together() {
    let wrapper = message(Magic::V1, Codec::Gzip, 0, &message(Magic::V1, Codec::None, 0, &[0; 966]));
    assert!(convert_produced(&wrapper.repeat(3), CAP, 3000).is_ok());
    let error = convert_produced(&wrapper.repeat(3), CAP, 2999).unwrap_err();
    assert!(matches!(error, LegacyError::Compression(CompressionError::TooLarge { .. })));
}

fn mutate(rng: &mut StdRng, bytes: &mut Vec<u8>) {
    for _ in 0..rng.random_range(1..4) {
        let at = rng.random_range(0..bytes.len().max(1));
        let extreme = [i64::MAX, i64::MIN, -1, 0, i32::MAX.into()][rng.random_range(0..5)].to_be_bytes();
        match rng.random_range(0..8) {
            0 => bytes.truncate(at),
            1 => bytes.insert(at, rng.random()),
            2 => bytes.iter_mut().skip(at).zip(extreme).for_each(|(byte, new)| *byte = new),
            3 => bytes.iter_mut().zip(extreme).for_each(|(byte, new)| *byte = new),
            _ => bytes.iter_mut().skip(at).take(1).for_each(|byte| *byte ^= 1 << rng.random_range(0..8)),
        }
    }
}

/// Corrects the CRCs, so that a mutation reaches the code after that check.
fn reseal(mut set: &mut [u8]) {
    while let Some(size) = set.get(8..).and_then(|rest| rest.first_chunk()).map(|size| u32::from_be_bytes(*size))
        && let Some(message) = set.split_off_mut(..LENGTH_END + size as usize)
        && message.len() > MAGIC_AT
    {
        let crc = crc32fast::hash(&message[MAGIC_AT..]);
        message[LENGTH_END..MAGIC_AT].copy_from_slice(&crc.to_be_bytes());
    }
}

/// `JACKDAW_FUZZ_CASES` sets the number of cases.
#[test]
fn mutated_input_is_rejected_or_becomes_valid_output_without_a_panic() {
    let cases = std::env::var("JACKDAW_FUZZ_CASES").map_or(3000, |cases| cases.parse().unwrap());
    let (mut accepted, mut rejected) = (0, 0);
    for seed in seeds(cases) {
        let rng = &mut StdRng::seed_from_u64(seed);
        let (magic, codec) = (if rng.random() { Magic::V0 } else { Magic::V1 }, CODECS[rng.random_range(0..4)]);
        let mut set = [0, 1, 3].map(|offset| message(magic, Codec::None, offset, &[b'x'; 20])).concat();
        let mut batch = imported(&message(magic, CODECS[rng.random_range(1..4)], 3, &set)).unwrap();
        let mutates_inner = codec == Codec::None || rng.random();
        if mutates_inner {
            mutate(rng, &mut set);
            reseal(&mut set);
        }
        if codec != Codec::None {
            set = message(magic, codec, [3, 1000, i64::MAX][rng.random_range(0..3)], &set);
        }
        if !mutates_inner {
            mutate(rng, &mut set);
            reseal(&mut set);
        }
        let allocated = allocation_counter::measure(|| match convert_produced(&set, CAP, CAP) {
            Ok(converted) => {
                assert_eq!(rows_of(converted.batch.bytes()).len() as i32, converted.batch.header().record_count());
                accepted += 1;
            }
            Err(_) => rejected += 1,
        });
        assert!(allocated.bytes_max < 1 << 20, "seed {seed}: {allocated:?}");
        if let Ok(log) = imported(&set) {
            rows_of(&log);
            batch = if rng.random() { log } else { batch };
        }
        mutate(rng, &mut batch);
        if batch.len() > 21 {
            let crc = crate::crc::crc32c(&batch[21..]);
            batch[17..21].copy_from_slice(&crc.to_be_bytes());
        }
        let mut converter = DownConverter::new(magic, 0, rng.random_range(0..300));
        let _ = converter.push(&mut &batch[..], CAP);
        let set = converter.finish();
        let mut rest = &set[..];
        while !rest.is_empty() {
            Message::read(&mut rest).unwrap();
        }
    }
    assert!(accepted > cases / 50 && rejected > cases / 5, "{accepted} accepted, {rejected} rejected");
}
