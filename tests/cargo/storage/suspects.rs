//! Startup reports the logs that may have lost records, and keeps reporting them until the report is cleared.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use jackdaw_storage::{Log, LogDir, LogDirOptions, StorageError};
use rand::SeedableRng;
use rand::rngs::StdRng;
use uuid::Uuid;

use crate::support::faulty::Faulty;
use crate::support::*;

/// A crashed directory with partitions 0 and 1. Each has several segments, and its last record is in the journal.
fn crashed() -> tempfile::TempDir {
    let temp = fast_temp();
    let dir = open_with(temp.path(), &tiny(), |options| options.journal_bytes = 64 << 10);
    dir.tend_journal().unwrap();
    for partition in 0..2 {
        let log = dir.create(TOPIC, Uuid::from_u128(7), partition, tiny()).unwrap();
        while log.segment_count() < 3 {
            append(&log, &batch(&["flushed"])).unwrap();
        }
        log.flush().unwrap();
        append(&log, &batch(&["journaled"])).unwrap();
        assert!(dir.journal(&[log]).left.is_empty());
    }
    temp
}

fn suspects(dir: &LogDir) -> Vec<i32> {
    (0..2).filter(|partition| dir.is_suspect(TOPIC, *partition)).collect()
}

fn edit(path: &Path, change: impl FnOnce(&mut Vec<u8>)) {
    let mut bytes = fs::read(path).unwrap();
    change(&mut bytes);
    fs::write(path, bytes).unwrap();
}

type Loss = (&'static str, fn(&Path), &'static [i32]);

const LOSSES: [Loss; 10] = [
    ("corrupt batch in an earlier segment", |root| edit(&data_files(&partition_path(root))[0], |it| it[70] ^= 1), &[0]),
    ("corrupt batch before an intact one", |root| edit(&data_files(&partition_path(root))[2], |it| it[70] ^= 1), &[0]),
    ("corrupt last frame", |root| edit(&root.join("journal-a"), |it| it[2 * 4096 + 70] ^= 3), &[0, 1]),
    (
        "erased frame before an intact one",
        |root| edit(&root.join("journal-a"), |it| it[4096..2 * 4096].fill(0)),
        &[0, 1],
    ),
    ("corrupt journal", |root| edit(&root.join("journal-a"), |it| it[0] ^= 1), &[0, 1]),
    ("deleted journal", |root| fs::remove_file(root.join("journal-a")).unwrap(), &[0, 1]),
    ("emptied journal", |root| fs::write(root.join("journal-b"), b"").unwrap(), &[0, 1]),
    ("no segment", |root| data_files(&partition_path(root)).iter().for_each(|it| fs::remove_file(it).unwrap()), &[0]),
    ("no last segment", |root| fs::remove_file(data_files(&partition_path(root)).pop().unwrap()).unwrap(), &[0]),
    (
        "end below the high watermark",
        |root| {
            fs::write(root.join("recovery-point-offset-checkpoint"), "0\n0\n").unwrap();
            fs::write(root.join("replication-offset-checkpoint"), "0\n1\norders 1 500\n").unwrap();
        },
        &[1],
    ),
];

#[test]
fn crash_or_clean_shutdown_alone_makes_no_log_suspect() {
    let temp = crashed();
    for is_clean in [false, true, false] {
        let dir = open(temp.path(), &tiny());
        assert_eq!(suspects(&dir), [] as [i32; 0]);
        dir.tend_journal().unwrap();
        if is_clean {
            dir.close().unwrap();
        }
    }
    assert!(!temp.path().join("suspect-logs").exists());
}

#[test]
fn power_failure_during_a_truncation_makes_no_log_suspect() {
    type Truncation = fn(&Log) -> Result<(), StorageError>;
    let truncations: [(&str, Truncation); 5] = [
        ("to the start", |log| log.truncate(0)),
        ("to the middle", |log| log.truncate(3)),
        ("restart in the middle", |log| log.restart(3, 3)),
        ("restart beyond the end", |log| log.restart(500, 500)),
        ("restart within a batch", |log| log.restart(500, 502)),
    ];
    for ((name, truncate), records) in truncations.into_iter().flat_map(|it| [(it, 4), (it, 40)]) {
        for operations in 0.. {
            let temp = fast_temp();
            let disk = Arc::new(Faulty::new(temp.path()));
            let dir = open_with(temp.path(), &tiny(), |options| options.faults = Some(disk.clone()));
            dir.clear_suspects().unwrap();
            let log = create(&dir, &tiny());
            append_all(&log, &vec![batch(&["diverged"]); records], 0, NOW);
            log.flush().unwrap();
            dir.checkpoint().unwrap();
            disk.cut_power_after(operations);
            drop(truncate(&log));
            for seed in 0..6 {
                let left = fast_temp();
                disk.materialize(left.path(), &mut StdRng::seed_from_u64(operations * 6 + seed));
                for startup in 0..2 {
                    let found = suspects(&open(left.path(), &tiny()));
                    assert!(found.is_empty(), "{name}, {records} records, {operations} operations, startup {startup}");
                }
            }
            if !disk.is_off() {
                break;
            }
        }
    }
}

#[test]
fn suspect_logs_are_reported_at_each_startup_until_cleared() {
    for (name, lose, expected) in LOSSES {
        let temp = crashed();
        lose(temp.path());
        for is_clean in [false, true, false] {
            let dir = open(temp.path(), &tiny());
            assert_eq!(suspects(&dir), expected, "{name}");
            if is_clean {
                dir.close().unwrap();
            }
        }
        open(temp.path(), &tiny()).clear_suspects().unwrap();
        assert_eq!(suspects(&open(temp.path(), &tiny())), [] as [i32; 0], "{name}");
    }
}

#[test]
fn power_failure_during_startup_keeps_a_log_suspect() {
    for (name, lose, expected) in LOSSES {
        for operations in 0.. {
            let temp = crashed();
            lose(temp.path());
            let disk = Arc::new(Faulty::new(temp.path()));
            disk.cut_power_after(operations);
            let mut options = LogDirOptions::new(1);
            options.faults = Some(disk.clone());
            drop(LogDir::open(temp.path(), options, &|_| tiny(), &|_| {}));
            let left = fast_temp();
            disk.materialize(left.path(), &mut StdRng::seed_from_u64(operations));
            let found = suspects(&open(left.path(), &tiny()));
            assert!(expected.iter().all(|it| found.contains(it)), "{name}, after {operations} operations");
            if !disk.is_off() {
                break;
            }
        }
    }
}

#[test]
fn power_failure_during_startup_does_not_quarantine_the_replacement_of_a_lost_log() {
    for operations in 0.. {
        let temp = crashed();
        open(temp.path(), &tiny()).finish_recovery().unwrap();
        fs::remove_dir_all(partition_path(temp.path())).unwrap();
        fs::create_dir(partition_path(temp.path())).unwrap();
        let disk = Arc::new(Faulty::new(temp.path()));
        disk.cut_power_after(operations);
        let mut options = LogDirOptions::new(1);
        options.faults = Some(disk.clone());
        drop(LogDir::open(temp.path(), options, &|_| tiny(), &|_| {}));
        let left = fast_temp();
        disk.materialize(left.path(), &mut StdRng::seed_from_u64(operations));
        let dir = open(left.path(), &tiny());
        assert!(dir.is_suspect(TOPIC, 0) && !dir.has_quarantined_logs(), "after {operations} operations");
        if !disk.is_off() {
            break;
        }
    }
}

#[test]
fn new_log_counts_as_lost_only_if_it_has_vanished_after_a_sync() {
    let id = Uuid::from_u128(7);
    for operations in 0.. {
        let temp = fast_temp();
        let disk = Arc::new(Faulty::new(temp.path()));
        let dir = open_with(temp.path(), &tiny(), |options| options.faults = Some(disk.clone()));
        dir.clear_suspects().unwrap();
        disk.cut_power_after(operations);
        let log = dir.create(TOPIC, id, 0, tiny());
        let is_synced = log.is_ok_and(|log| append(&log, &batch(&["first"])).is_ok() && log.flush().is_ok());
        drop(dir.checkpoint());
        for seed in 0..8 {
            let left = fast_temp();
            disk.materialize(left.path(), &mut StdRng::seed_from_u64(seed));
            if is_synced {
                fs::remove_dir_all(partition_path(left.path())).unwrap();
                match seed % 4 {
                    0 => fs::create_dir(partition_path(left.path())).unwrap(),
                    1 => fs::remove_file(left.path().join("synced-logs")).unwrap(),
                    2 => fs::write(left.path().join("synced-logs"), "").unwrap(),
                    _ => fs::write(left.path().join("recovery-point-offset-checkpoint"), "0\n0\n").unwrap(),
                }
            }
            for startup in 0..2 {
                let dir = open(left.path(), &tiny());
                let is_lost = dir.is_suspect(TOPIC, 0) || (dir.logs().is_empty() && dir.may_have_synced(TOPIC, 0));
                assert_eq!(is_lost, is_synced, "startup {startup} after {operations} operations, seed {seed}");
            }
        }
        if !disk.is_off() {
            break;
        }
    }
}

/// A name, a change to a file, and whether it makes the log suspect.
type Change = (&'static str, fn(&mut Vec<u8>), bool);

#[test]
fn corrupt_last_batch_makes_a_log_suspect_and_a_torn_one_does_not() {
    let changes: [Change; 8] = [
        ("flipped record", |it| it[1000] ^= 1, true),
        ("flipped length", |it| it[9] ^= 1, true),
        ("flipped magic", |it| it[16] ^= 4, true),
        ("erased sector", |it| it[512..1024].fill(0), true),
        ("partial header", |it| it.truncate(30), false),
        ("partial batch", |it| it.truncate(1000), false),
        ("unwritten end", |it| it[1024..].fill(0), false),
        ("unwritten batch", |it| it.fill(0), false),
    ];
    for (name, change, is_suspect) in changes {
        let (temp, config) = (fast_temp(), jackdaw_storage::LogConfig::default());
        let dir = open(temp.path(), &config);
        append(&create(&dir, &config), &batch(&[&"x".repeat(3000)])).unwrap();
        drop(dir);
        edit(&data_files(&partition_path(temp.path()))[0], change);
        let dir = open(temp.path(), &config);
        assert_eq!((only_log(&dir).log_end_offset(), dir.is_suspect(TOPIC, 0)), (0, is_suspect), "{name}");
    }
}

#[test]
fn flipped_bit_in_the_last_journal_frame_makes_logs_suspect_and_a_torn_frame_does_not() {
    let changes: [Change; 3] = [
        ("flipped record", |it| it[4096 + 1000] ^= 16, true),
        ("flipped checksum", |it| it[4096 + 12] ^= 128, true),
        ("unwritten sector", |it| it[4096 + 512..4096 + 1024].fill(0), false),
    ];
    for (name, change, is_suspect) in changes {
        let (temp, config) = (fast_temp(), jackdaw_storage::LogConfig::default());
        let dir = open_with(temp.path(), &config, |options| options.journal_bytes = 64 << 10);
        dir.tend_journal().unwrap();
        let log = create(&dir, &config);
        append(&log, &batch(&["flushed"])).unwrap();
        log.flush().unwrap();
        append(&log, &batch(&[&"x".repeat(3000)])).unwrap();
        assert!(dir.journal(&[log]).left.is_empty());
        drop(dir);
        edit(&temp.path().join("journal-a"), change);
        assert_eq!(open(temp.path(), &config).is_suspect(TOPIC, 0), is_suspect, "{name}");
    }
}

#[test]
fn previous_broker_epoch_survives_crashes_until_the_broker_has_registered() {
    let temp = fast_temp();
    let dir = open(temp.path(), &tiny());
    dir.set_broker_epoch(7);
    dir.close().unwrap();
    drop(dir);
    for _ in 0..3 {
        assert_eq!(open(temp.path(), &tiny()).previous_broker_epoch(), 7);
    }
    open(temp.path(), &tiny()).set_broker_epoch(8);
    assert_eq!(open(temp.path(), &tiny()).previous_broker_epoch(), -1);
}

#[test]
fn previous_broker_epoch_ends_with_a_registration_whose_response_was_never_received() {
    let temp = fast_temp();
    let dir = open(temp.path(), &tiny());
    dir.set_broker_epoch(7);
    dir.close().unwrap();
    drop(dir);
    let start = |incarnation, registered| {
        let dir = open(temp.path(), &tiny());
        dir.set_incarnation(Uuid::from_u128(incarnation), Some(Uuid::from_u128(registered))).unwrap();
        dir.previous_broker_epoch()
    };
    assert_eq!([start(2, 1), start(3, 1)], [7, 7]);
    assert_eq!([start(4, 3), start(5, 1)], [-1, -1]);
}

#[test]
fn disk_without_space_for_another_file_keeps_no_outdated_list_of_missing_disks() {
    let temp = fast_temp();
    let disk = Arc::new(Faulty::new(temp.path()));
    let dir = open_with(temp.path(), &tiny(), |options| options.faults = Some(disk.clone()));
    dir.set_missing_disks(&["first".to_owned()]).unwrap();
    disk.set_room(Some(0));
    dir.set_missing_disks(&["second".to_owned()]).unwrap();
    assert_eq!(dir.missing_disks(), ["unknown"]);
}
