//! A batch that is too large to decompress as a whole follows the same rules as a small one.

use super::*;

const DAY: i64 = 86_400_000;

/// Compacts one batch in three rounds: with an overwrite, with the tombstone's horizon set, and after that has passed.
/// Returns each round's records, with their values as lengths, and the timestamps in the batch's header.
fn rounds(codec: Codec, value_bytes: usize) -> Vec<(Vec<Row>, i64, i64)> {
    let (temp, config) = (fast_temp(), LogConfig { segment_bytes: 200_000, delete_retention_ms: DAY, ..compacted() });
    let dir = open(temp.path(), &config);
    let log = create(&dir, &config);
    let (mut builder, value) = (BatchBuilder::new(codec), vec![b'v'; value_bytes]);
    for (age, key, has_value) in [(9, "a", true), (2, "b", true), (7, "a", true), (5, "c", false), (1, "d", true)] {
        builder.push(NOW - age, Some(key.as_bytes()), has_value.then_some(&value[..]), &[("h", Some(b"x"))]);
    }
    append(&log, &Batch::check(builder.build()).unwrap()).unwrap();
    put(&log, "d", "later");
    seal(&log);
    let round = |now_ms| {
        assert_eq!(compact_again(&log, now_ms).unreadable, 0);
        let batch = batches(&log).remove(0);
        let mut rows = rows_of(&batch);
        rows.iter_mut().for_each(|row| row.2 = row.2.as_ref().map(|it| (it.len() / value_bytes).to_string()));
        assert_eq!(batch.header().codec(), Ok(codec));
        (rows, batch.header().base_timestamp(), batch.header().max_timestamp())
    };
    [NOW, NOW + 1, NOW + DAY].map(round).into()
}

#[test]
fn a_large_batch_keeps_the_same_records_and_timestamps_as_a_small_one() {
    for codec in [Codec::Gzip, Codec::Snappy, Codec::Lz4, Codec::Zstd] {
        let small = rounds(codec, 10);
        assert_eq!(Vec::from_iter(small.iter().map(|(rows, ..)| rows.len())), [3, 3, 2]);
        assert_eq!(rounds(codec, if codec == Codec::Snappy { 600_000 } else { 1_100_000 }), small, "{codec}");
    }
}

#[test]
fn a_large_batch_with_a_missing_record_supersedes_nothing() {
    let (temp, config) = (fast_temp(), LogConfig { segment_bytes: 40_000, ..compacted() });
    let dir = open(temp.path(), &config);
    let log = create(&dir, &config);
    put(&log, "a", "1");
    let mut bytes = keyed(Codec::Zstd, &[("a", Some(&"0".repeat(3 << 20)))]).bytes().to_vec();
    (bytes[26], bytes[60]) = (1, 2);
    append(&log, &summed_up(bytes)).unwrap();
    seal(&log);
    assert_eq!(compact_once(&log, NOW).unwrap().unreadable, 1);
    assert_eq!(Vec::from_iter(batches(&log).iter().take(2).map(|batch| batch.header().base_offset())), [0, 1]);
}
