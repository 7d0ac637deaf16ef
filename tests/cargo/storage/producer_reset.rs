//! The batch that ends the mirrored part of a log clears the producer state, however that state is rebuilt.

use jackdaw_protocol::records::{Batch, ResetScope, producer_reset};
use jackdaw_storage::{Append, AppendOptions, Buffering, Log, LogConfig, Origin};

use crate::support::*;

fn append_control(log: &Log, batch: &Batch) {
    let mut results = Vec::new();
    log.append(
        &[Append { batch, leader_epoch: 0, origin: Origin::Coordinator }],
        AppendOptions::default(),
        NOW,
        &mut results,
    );
    results.pop().unwrap().unwrap();
}

fn reset(log: &Log) {
    append_control(log, &Batch::check(producer_reset(ResetScope::All, NOW)).unwrap());
}

fn producer_ids(log: &Log) -> Vec<i64> {
    log.producers().iter().map(|producer| producer.producer_id).collect()
}

#[test]
fn after_a_reset_and_a_crash_the_same_producer_id_starts_anew() {
    let (temp, config) = (fast_temp(), LogConfig::default());
    let dir = open(temp.path(), &config);
    let log = create(&dir, &config);
    append(&log, &sequenced(7, 0, 0, &["mirrored"])).unwrap();
    append(&log, &transactional(8, 5, 0, &["committed"])).unwrap();
    append_control(&log, &marker(8, 5, true));
    reset(&log);
    assert!(log.producers().is_empty());
    log.flush().unwrap();
    drop((log, dir));

    let dir = open(temp.path(), &config);
    let log = only_log(&dir);
    let local = append(&log, &sequenced(7, 0, 0, &["local"])).unwrap();
    assert_eq!((local.duplicate, local.base_offset), (false, 4));
    append(&log, &transactional(8, 0, 0, &["in a lower epoch"])).unwrap();
    append_control(&log, &marker(8, 0, true));
    assert_eq!(log.set_high_watermark(7), log.last_stable_offset());
}

#[test]
fn followers_and_moved_logs_apply_the_reset() {
    let (temps, config) = ([fast_temp(), fast_temp(), fast_temp()], LogConfig::default());
    let dirs = temps.each_ref().map(|temp| open(temp.path(), &config));
    let (leader, follower) = (create(&dirs[0], &config), create(&dirs[1], &config));
    append(&leader, &sequenced(7, 0, 0, &["mirrored"])).unwrap();
    reset(&leader);
    append(&leader, &sequenced(9, 0, 0, &["local"])).unwrap();
    follower.append_as_follower(0, &read_batches(&leader, 1 << 20, i64::MAX), Buffering::Off, NOW).unwrap();
    assert_eq!(producer_ids(&follower), [9]);

    let copy = dirs[2].begin_move(&leader).unwrap();
    while copy.copy(1 << 20).unwrap() > 0 {}
    copy.take_over(|_| {}).unwrap();
    assert_eq!(producer_ids(&only_log(&dirs[2])), [9]);
}

#[test]
fn truncating_a_reset_restores_the_producers_and_their_open_transactions() {
    let (temp, config) = (fast_temp(), LogConfig::default());
    let dir = open(temp.path(), &config);
    let log = create(&dir, &config);
    append(&log, &sequenced(7, 0, 0, &["mirrored"])).unwrap();
    append(&log, &transactional(8, 0, 0, &["open"])).unwrap();
    append_control(&log, &marker(8, 0, false));
    reset(&log);
    log.truncate(2).unwrap();
    assert_eq!(producer_ids(&log), [7, 8]);
    assert_eq!(log.first_unstable_offset(), Some(1));
}
