//! The bits that stand for the map where there is memory for them: the same records stay with all, some and none.

use super::*;

#[test]
fn the_same_records_stay_however_many_offsets_have_a_bit() {
    // Bits for all offsets, and for 1,472 of them: they end within a batch.
    for (map_bytes, codec) in [(1 << 20, Codec::None), (12_000, Codec::None), (12_000, Codec::Lz4)] {
        let temp = fast_temp();
        let config = LogConfig { segment_bytes: 8000, ..compacted() };
        let dir = open(temp.path(), &config);
        let log = create(&dir, &config);
        // The second round finds a clean part, which has no bits.
        for _ in 0..2 {
            for batch in 0..400 {
                // Most batches lose all of their records, the others all but one, in any place.
                let key = |i| if batch % 3 == 0 && i == batch % 7 { format!("own{batch}") } else { format!("k{i}") };
                let keys: Vec<String> = (0..7).map(key).collect();
                let records: Vec<_> = keys.iter().map(|key| (key.as_str(), Some("v"))).collect();
                append(&log, &keyed(codec, &records)).unwrap();
            }
            seal(&log);
            let all = rows(&log);
            let last: std::collections::HashMap<_, _> = all.iter().map(|row| (&row.1, row.0)).collect();
            let wanted: Vec<Row> = all.iter().filter(|row| last[&row.1] == row.0).cloned().collect();
            let dirty = log.compaction_candidate(NOW, None).unwrap().unwrap();
            let done =
                log.compact(&dirty, None, &mut CleanerMemory::new(map_bytes, 0.9, 4096), &mut Free, NOW).unwrap();
            assert_eq!(done.clean_until, dirty.first_uncleanable_offset);
            assert_eq!(rows(&log), wanted, "{map_bytes} {codec}");
        }
    }
}

#[test]
fn a_batch_that_claims_an_offset_of_the_next_segment_takes_no_record_with_it() {
    // The damaged batch is in the dirty part, or in the clean one.
    for cleaned in [0, 1] {
        let temp = fast_temp();
        let dir = open(temp.path(), &compacted());
        let log = create(&dir, &compacted());
        // One to a segment.
        for key in ["a", "only", "b", "a", "b", "active"] {
            put(&log, key, &"v".repeat(600));
        }
        log.set_high_watermark(i64::MAX);
        log.flush().unwrap();
        log.set_cleaned_offset(cleaned).unwrap();
        let files = data_files(&partition_path(temp.path()));
        let mut bytes = bytes_of(&files[0]).to_vec();
        bytes[7] = 1 + cleaned as u8;
        std::fs::write(&files[0], &bytes).unwrap();
        let before: Vec<_> = files.iter().map(|file| bytes_of(file)).collect();
        let error = compact_once(&log, NOW).unwrap_err();
        assert!(matches!(&error, CompactError::Damaged { path, .. } if *path == files[0]), "{error}");
        assert_eq!(files.iter().map(|file| bytes_of(file)).collect::<Vec<_>>(), before);
    }
}
