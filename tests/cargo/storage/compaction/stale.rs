//! A copy over an older copy brings back the segments that compaction has merged.

use super::*;

#[test]
fn stale_segments_within_a_merged_one_hide_no_record() {
    let temp = fast_temp();
    let dir = open(temp.path(), &compacted());
    let log = create(&dir, &compacted());
    let write = |numbers: std::ops::Range<i32>| {
        numbers.for_each(|n| _ = put(&log, &if n % 10 == 0 { format!("k{n}") } else { "repeated".to_owned() }, "v"));
    };
    write(0..25);
    // The last one is still growing.
    let first_pass = data_files(&partition_path(temp.path())).into_iter().map(|it| (bytes_of(&it).to_vec(), it));
    let first_pass = Vec::from_iter(first_pass);
    write(25..50);
    seal(&log);
    log.flush().unwrap();
    compact_once(&log, NOW).unwrap();
    compact_again(&log, NOW);
    let expected = short(&log);
    dir.close().unwrap();
    drop((log, dir));

    forget_known_times(temp.path());
    let stale = Vec::from_iter(first_pass.iter().filter(|(_, path)| !path.exists()));
    assert!(!stale.is_empty());
    stale.iter().for_each(|(bytes, path)| std::fs::write(path, bytes).unwrap());
    let dir = open(temp.path(), &compacted());
    assert_eq!(short(&only_log(&dir)), expected);
    assert_eq!(dir.discarded().len(), 1);
}
