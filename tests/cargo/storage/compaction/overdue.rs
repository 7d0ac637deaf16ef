//! An idle segment is rolled for `max.compaction.lag.ms`.

use jackdaw_storage::LogDir;

use super::*;

const HOUR: i64 = 3_600_000;

fn with_lag(max_compaction_lag_ms: i64) -> LogConfig {
    LogConfig { max_compaction_lag_ms, ..compacted() }
}

/// Commits the directory's log, and returns its number of segments after a check at each of these times since `NOW`.
fn segments_after<const N: usize>(dir: &LogDir, times: [i64; N]) -> [usize; N] {
    only_log(dir).set_high_watermark(i64::MAX);
    times.map(|ms| {
        dir.roll_overdue_segments(NOW + ms);
        only_log(dir).segment_count()
    })
}

#[test]
fn an_idle_segment_is_rolled_once_and_again_after_an_append_or_a_truncation() {
    let (temp, config) = (fast_temp(), with_lag(5000));
    let dir = open(temp.path(), &config);
    let log = create(&dir, &config);
    put(&log, "a", "1");
    put(&log, "a", "2");
    assert_eq!(segments_after(&dir, [5000, 5001, HOUR]), [1, 2, 2]);
    assert!(log.compaction_candidate(NOW + 5001, None).unwrap().unwrap().is_due(1.0));
    put(&log, "a", "3");
    assert_eq!(segments_after(&dir, [HOUR]), [3]);
    log.truncate(1).unwrap();
    assert_eq!(segments_after(&dir, [0, HOUR]), [1, 2]);
}

#[test]
fn only_a_compacted_log_with_a_maximum_lag_is_rolled() {
    let temp = fast_temp();
    let dir = open(temp.path(), &compacted());
    let log = create(&dir, &compacted());
    put(&log, "a", "1");
    for (config, segments) in [(compacted(), 1), (LogConfig { compact: false, ..with_lag(1) }, 1), (with_lag(1), 2)] {
        log.update_config(config);
        assert_eq!(segments_after(&dir, [1000 * HOUR]), [segments]);
    }
}

#[test]
fn the_lag_counts_from_the_timestamp_but_a_segment_stays_active_for_an_hour() {
    for (appended, due) in [(10 * HOUR, 24 * HOUR), (100 * HOUR, 101 * HOUR)] {
        let (temp, config) = (fast_temp(), with_lag(24 * HOUR));
        let dir = open(temp.path(), &config);
        append_all(&create(&dir, &config), &[keyed(Codec::None, &[("a", None)])], 0, NOW + appended);
        assert_eq!(segments_after(&dir, [due, due + 1]), [1, 2]);
    }
}

#[test]
fn a_segment_is_rolled_after_a_restart_and_the_compacted_log_survives_the_next() {
    for is_clean in [true, false] {
        let (temp, config) = (fast_temp(), with_lag(5000));
        let restart = |dir: LogDir| {
            if is_clean {
                dir.close().unwrap();
            }
            drop(dir);
            open(temp.path(), &config)
        };
        let dir = open(temp.path(), &config);
        put(&create(&dir, &config), "a", "1");
        put(&only_log(&dir), "a", "2");
        let dir = restart(dir);
        assert_eq!(segments_after(&dir, [0, 5001]), [1, 2]);
        let dir = restart(dir);
        assert_eq!(segments_after(&dir, [HOUR]), [2]);
        compact_once(&only_log(&dir), NOW).unwrap();
        let dir = restart(dir);
        put(&only_log(&dir), "b", "1");
        assert_eq!(short(&only_log(&dir)), expected(&[(1, "a", "2"), (2, "b", "1")]));
    }
}

#[test]
fn a_first_record_from_the_future_postpones_neither_the_roll_nor_the_compaction() {
    let (temp, config) = (fast_temp(), with_lag(HOUR));
    let dir = open(temp.path(), &config);
    let log = create(&dir, &config);
    // The age of a rolled segment is that of its file, so this test needs the real time.
    let now_ms = jackdaw_test_support::batch::now_ms();
    let mut builder = BatchBuilder::new(Codec::None);
    builder.push(now_ms + HOUR * 5 / 6, Some(b"a"), None, &[]);
    append_all(&log, &[Batch::check(builder.build()).unwrap()], 0, now_ms).remove(0).unwrap();
    let [early, late] = [HOUR - 60_000, HOUR + 60_000].map(|ms| now_ms + ms);
    assert_eq!(segments_after(&dir, [early - NOW, late - NOW]), [1, 2]);
    assert_eq!([early, late].map(|ms| log.compaction_candidate(ms, None).unwrap().unwrap().is_due(1.0)), [false, true]);
}
