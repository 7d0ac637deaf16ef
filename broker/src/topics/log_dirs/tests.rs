use jackdaw_broker_core::config::testing::config;
use jackdaw_storage::LogConfig;

use super::*;

#[test]
fn so_many_logs_of_a_directory_are_opened_at_once_as_is_set() {
    for (set, threads) in [("1", 1), ("7", 7)] {
        let config = config(&[("num.recovery.threads.per.data.dir", set)]);
        assert_eq!(options(None, &config).recovery_threads, threads);
    }
}

#[test]
fn the_files_of_a_journal_are_no_larger_than_is_set() {
    for (set, size) in [("0", 0), ("100000", 98_304)] {
        let (temp, config) = (tempfile::tempdir().unwrap(), config(&[("log.journal.max.bytes", set)]));
        let dir = open_one(temp.path(), None, &config, &Arc::new(Clock::new())).unwrap();
        dir.tend_journal().unwrap();
        let len = |name| temp.path().join(name).metadata().map_or(0, |file| file.len());
        assert_eq!(len("journal-a") + len("journal-b"), size);
    }
}

#[test]
fn a_directory_that_stopped_cleanly_did_so_too_after_a_start_that_another_one_refused() {
    let root = tempfile::tempdir().unwrap();
    let log_dirs = format!("{0}/ours,{0}/of-another-cluster", root.path().display());
    let config = config(&[("log.dirs", log_dirs.as_str())]);
    let open_alone = |name: &str| {
        let (path, options) = (root.path().join(name), LogDirOptions::new(config.node_id));
        LogDir::open(&path, options, &|_| LogConfig::default(), &|_| {}).unwrap()
    };
    let ours = open_alone("ours");
    ours.set_broker_epoch(7);
    ours.close().unwrap();
    drop((ours, open_alone("of-another-cluster")));
    let refused = open(&config, &Arc::new(Clock::new()));
    assert!(matches!(refused, Err(DirsError::Open(OpenError::OtherCluster { .. }))));
    assert_eq!(open_alone("ours").previous_broker_epoch(), 7);
}

#[test]
fn what_is_left_is_told_from_the_pace_so_far() {
    assert_eq!(seconds_left(Duration::from_secs(10), 250, 1000), 30);
    assert_eq!(seconds_left(Duration::from_secs(10), 1001, 1000), 0);
    assert_eq!((share(250, 1000), share(0, 0), share(1001, 1000)), (25, 100, 100));
}
