//! The log's side of tiered storage: uploads, local retention, and the restart at the tiered end.

use std::io::Read;
use std::sync::Arc;

use jackdaw_protocol::records::{Batch, BatchBuilder, Codec};
use jackdaw_storage::{
    Append, AppendError, AppendOptions, Boundary, CleanerMemory, CompactionHooks, Hold, Log, LogConfig, Origin, Pace,
    ReadError, Tiering, Upload,
};
use rand::SeedableRng;
use rand::rngs::StdRng;

use crate::local_start::filled;
use crate::support::faulty::Faulty;
use crate::support::*;

const KEEP: Tiering = Tiering { tiered_end: 0, local_retention_ms: -1, local_retention_bytes: -1, upload_age_ms: -1 };

fn offsets(mut upload: Upload) -> Vec<i64> {
    let mut bytes = Vec::new();
    upload.read_to_end(&mut bytes).unwrap();
    assert_eq!(bytes.len() as u64, upload.size);
    Batch::split_all(bytes.into()).map(|batch| batch.unwrap().header().base_offset()).collect()
}

/// The state of [`filled`] at offset 25.
fn boundary() -> Boundary {
    let temp = fast_temp();
    let dir = open(temp.path(), &tiny());
    filled(&dir).next_upload(20).unwrap().unwrap().end
}

#[test]
fn an_upload_reaches_from_any_batch_to_the_end_of_its_segment() {
    let temp = fast_temp();
    let dir = open(temp.path(), &tiny());
    let log = filled(&dir);
    let upload = log.next_upload(12).unwrap().unwrap();
    assert_eq!(
        (upload.base_offset, upload.end.offset, log.certain_epoch_before(15), upload.end.epochs.len()),
        (12, 15, 1, 2)
    );
    assert_eq!(log.untiered_bytes(12).unwrap(), upload.size + log.untiered_bytes(15).unwrap());
    log.delete_local_before(15).unwrap();
    assert_eq!(offsets(upload), [12, 13, 14]);
    assert!(matches!(log.next_upload(12), Err(ReadError::NotLocal { .. })));
    assert!(log.next_upload(35).unwrap().is_none(), "the active segment");
    assert_eq!(log.local_segments().unwrap().iter().map(|s| s.base_offset).collect::<Vec<_>>(), [15, 20, 25, 30, 35]);
}

#[test]
fn no_epoch_is_certain_where_compaction_has_removed_the_end_of_a_segment() {
    struct Unthrottled;
    impl CompactionHooks for Unthrottled {
        fn throttle(&mut self, _: u64) -> Pace {
            Pace::Go
        }
    }
    let temp = fast_temp();
    let config = LogConfig { compact: true, segment_bytes: 800, min_cleanable_dirty_ratio: 0.0, ..tiny() };
    let dir = open(temp.path(), &config);
    let log = create(&dir, &config);
    for (key, epoch) in [("a", 3), ("b", 4), ("b", 4), ("c", 4), ("d", 4)] {
        let mut batch = BatchBuilder::new(Codec::None);
        batch.push(NOW, Some(key.as_bytes()), Some(&[0; 300]), &[]);
        append_all(&log, &[Batch::check(batch.build()).unwrap()], epoch, NOW).remove(0).unwrap();
    }
    log.set_high_watermark(5);
    assert_eq!(log.certain_epoch_before(2), 4);
    let dirty = log.compaction_candidate(NOW, None).unwrap().unwrap();
    log.compact(&dirty, None, &mut CleanerMemory::new(1 << 20, 0.9, 4096), &mut Unthrottled, NOW).unwrap();
    assert_eq!(log.next_upload(0).unwrap().unwrap().end.offset, 2);
    assert_eq!((log.epoch_at(1), log.certain_epoch_before(2)), (Some(4), -1));
}

#[test]
fn an_upload_rebuilds_a_missing_producer_snapshot() {
    let temp = fast_temp();
    let dir = open(temp.path(), &tiny());
    let log = filled(&dir);
    log.flush().unwrap();
    for snapshot in files_with(&partition_path(temp.path()), "snapshot") {
        std::fs::remove_file(snapshot).unwrap();
    }
    assert_eq!(log.next_upload(20).unwrap().unwrap().end, boundary());
}

#[test]
fn a_transaction_is_uploaded_once_decided_and_keeps_its_outcome_if_the_marker_is_lost() {
    let temp = fast_temp();
    let config = LogConfig { segment_bytes: 400, ..tiny() };
    let (dir, other) = (open(&temp.path().join("a"), &config), open(&temp.path().join("b"), &config));
    let log = create(&dir, &config);
    let value = "v".repeat(100);
    for batch in [transactional(1, 0, 0, &[&value]), transactional(2, 0, 0, &[&value]), batch(&[&value])] {
        append(&log, &batch).unwrap();
    }
    log.set_high_watermark(3);
    assert!(log.next_upload(0).unwrap().is_none());
    for marker in [marker(1, 0, false), marker(2, 0, true)] {
        log.append(
            &[Append { batch: &marker, leader_epoch: 0, origin: Origin::Coordinator }],
            AppendOptions::default(),
            NOW,
            &mut Vec::new(),
        );
    }
    log.set_high_watermark(5);
    let upload = log.next_upload(0).unwrap().unwrap();
    assert_eq!((upload.end.offset, upload.aborted.len(), upload.aborted[0].producer_id), (2, 1, 1));

    let restored = create(&other, &config);
    restored.restart_at_tiered(1, 0, &upload.end).unwrap();
    assert!(restored.has_open_transaction_before(2));
    restored.end_tiered_transactions(2, &upload.aborted, 1, NOW).unwrap();
    assert_eq!(restored.set_high_watermark(4), 4);
    assert_eq!(restored.last_stable_offset(), 4);
    let aborted = restored.aborted_transactions(2, 4).unwrap();
    assert_eq!(aborted.iter().map(|txn| (txn.producer_id, txn.first_offset)).collect::<Vec<_>>(), [(1, 0)]);
}

#[test]
fn local_retention_deletes_only_what_is_tiered() {
    let temp = fast_temp();
    let dir = open(temp.path(), &tiny());
    let log = filled(&dir);
    log.update_config(LogConfig { retention_bytes: 0, ..tiny() });
    for (tiered_end, local_start) in [(0, 0), (12, 10), (35, 35), (40, 40)] {
        log.set_tiering(Some(Tiering { tiered_end, local_retention_bytes: 0, ..KEEP }));
        assert_eq!(dir.retention_candidates(NOW).len(), usize::from(tiered_end > 0));
        log.retain(NOW, Hold::NONE).unwrap();
        assert_eq!((log.log_start_offset(), log.local_start_offset()), (0, local_start));
    }
}

#[test]
fn future_timestamps_do_not_keep_tiered_segments_on_the_disk() {
    let temp = fast_temp();
    let config = LogConfig { timestamp_after_max_ms: i64::MAX, ..tiny() };
    let dir = open(temp.path(), &config);
    let log = create(&dir, &config);
    for _ in 0..3 {
        append(&log, &batch_of(Codec::None, &[(10 * NOW, &[0; 600])])).unwrap();
    }
    log.set_high_watermark(3);
    log.set_tiering(Some(Tiering { tiered_end: 2, local_retention_ms: 60_000, ..KEEP }));
    let written_ms = log.next_upload(1).unwrap().unwrap().written_ms;
    assert_eq!(log.retain(written_ms, Hold::NONE).unwrap().dropped, []);
    log.retain(written_ms + 60_001, Hold::NONE).unwrap();
    assert_eq!(log.local_start_offset(), 2);
}

#[test]
fn the_active_segment_becomes_uploadable_at_the_upload_age() {
    let temp = fast_temp();
    let dir = open(temp.path(), &tiny());
    let log = create(&dir, &tiny());
    log.set_tiering(Some(Tiering { upload_age_ms: 1000, ..KEEP }));
    assert!(dir.upload_candidates(NOW).is_empty());
    append(&log, &batch(&["a"])).unwrap();
    log.set_high_watermark(1);
    assert!(dir.upload_candidates(NOW + 999).is_empty());
    assert_eq!((dir.upload_candidates(NOW + 1000).len(), log.uploadable_end()), (1, 1));
    assert_eq!(dir.upload_candidates(NOW + 2000).len(), 1, "the upload is not committed yet");
    log.set_tiering(Some(Tiering { tiered_end: 1, upload_age_ms: 1000, ..KEEP }));
    assert!(dir.upload_candidates(NOW + 9000).is_empty());
    assert_eq!(log.segment_count(), 2);
}

#[test]
fn the_upload_age_applies_to_an_active_segment_whose_records_another_replica_has_uploaded() {
    let temp = fast_temp();
    let dir = open(temp.path(), &tiny());
    let log = create(&dir, &tiny());
    append(&log, &batch(&["a"])).unwrap();
    log.set_tiering(Some(Tiering { tiered_end: 1, upload_age_ms: 1000, ..KEEP }));
    assert!(dir.upload_candidates(NOW).is_empty());
    append(&log, &batch(&["b"])).unwrap();
    log.set_high_watermark(2);
    assert_eq!((dir.upload_candidates(NOW + 1000).len(), log.uploadable_end()), (1, 2));
}

#[test]
fn an_append_after_a_restart_does_not_reset_the_upload_age() {
    let (temp, config) = (fast_temp(), LogConfig { segment_ms: i64::MAX, ..tiny() });
    let dir = open(temp.path(), &config);
    append(&create(&dir, &config), &batch(&["a"])).unwrap();
    drop(dir);
    let dir = open(temp.path(), &config);
    let (log, later_ms) = (dir.logs().remove(0), std::time::UNIX_EPOCH.elapsed().unwrap().as_millis() as i64 + 2000);
    log.append(
        &[Append { batch: &batch(&["b"]), leader_epoch: 0, origin: Origin::Client }],
        AppendOptions::default(),
        later_ms,
        &mut Vec::new(),
    );
    log.set_high_watermark(2);
    log.set_tiering(Some(Tiering { upload_age_ms: 1000, ..KEEP }));
    assert_eq!((dir.upload_candidates(later_ms).len(), log.uploadable_end()), (1, 2));
}

fn assert_restarted(log: &Log) {
    assert_eq!((log.log_start_offset(), log.local_start_offset(), log.log_end_offset()), (3, 25, 25));
    assert_eq!((log.high_watermark(), log.epoch_at(3), log.epoch_end_offset(1)), (25, Some(0), Some((1, 20))));
    assert_eq!(log.producers().iter().map(|p| (p.producer_id, p.last_sequence)).collect::<Vec<_>>(), [(7, 24)]);
}

#[test]
fn a_restart_at_the_tiered_end_is_rejected_for_an_old_epoch_or_corrupt_producers() {
    let temp = fast_temp();
    let dir = open(temp.path(), &tiny());
    let log = filled(&dir);
    log.raise_fence(5);
    assert!(matches!(log.restart_at_tiered(4, 3, &boundary()), Err(AppendError::Fenced { .. })));
    assert!(log.restart_at_tiered(5, 3, &Boundary { producers: vec![1; 20], ..boundary() }).is_err());
    assert_eq!(values(&log).len(), 40);
}

#[test]
fn a_power_cut_during_a_restart_at_the_tiered_end_never_mixes_two_histories() {
    let end = boundary();
    for (records, operations) in [10, 25, 40].into_iter().flat_map(|records| (0..).map(move |n| (records, n)).take(130))
    {
        let (temp, after) = (fast_temp(), fast_temp());
        let disk = Arc::new(Faulty::new(temp.path()));
        let dir = open_with(temp.path(), &tiny(), |options| options.faults = Some(disk.clone()));
        let log = create(&dir, &tiny());
        append_all(&log, &vec![batch(&["another history"]); records], 9, NOW);
        log.flush().unwrap();
        dir.checkpoint().unwrap();
        disk.cut_power_after(operations);
        let is_done = log.restart_at_tiered(10, 3, &end).is_ok();
        if is_done {
            assert_restarted(&log);
        }
        assert!(is_done || operations < 129, "the last step is covered");
        disk.cut_power_after(0);
        drop((log, dir));
        disk.materialize(after.path(), &mut StdRng::seed_from_u64(operations));
        let dir = open(after.path(), &tiny());
        let log = only_log(&dir);
        assert!(log.quarantine().is_none(), "{records} records, {operations} operations");
        if is_done || log.local_start_offset() > log.log_start_offset() {
            assert_restarted(&log);
        } else {
            assert!(log.producers().is_empty() && log.latest_epoch().is_none_or(|epoch| epoch == 9));
        }
    }
}
