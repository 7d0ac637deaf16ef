use super::*;

fn copied(end_offset: i64, high_watermark: i64) -> Copied {
    Copied { end_offset, high_watermark, ..Copied::default() }
}

#[test]
fn the_lag_is_unknown_before_the_first_response() {
    assert_eq!(Tracker::default().progress(7, 1_000), MirrorProgress { end_offset: 7, ..MirrorProgress::default() });
}

#[test]
fn during_a_catch_up_the_lag_is_the_age_of_the_last_copied_record() {
    let mut tracker = Tracker::default();
    tracker.record(&Copied { newest_ms: Some(40_000), bytes: 9, records: 2, ..copied(50, 80) }, 100_000, None);
    let progress = tracker.progress(50, 100_500);
    assert_eq!((progress.lag_ms, progress.last_contact_ms), (Some(60_500), Some(500)));
    assert_eq!((progress.source_high_watermark, progress.bytes, progress.records), (Some(80), 9, 2));
}

#[test]
fn an_idle_partition_has_no_lag_only_while_its_session_responds() {
    let (mut tracker, session) = (Tracker::default(), Arc::new(Contact::default()));
    tracker.record(&copied(80, 80), 1_000, Some(&session));
    session.responded(60_000);
    assert_eq!(tracker.progress(80, 60_400).lag_ms, Some(0));
    assert_eq!(tracker.progress(79, 60_400).lag_ms, Some(400), "not acknowledged yet");
    tracker.leave_session();
    session.responded(90_000);
    assert_eq!(tracker.progress(80, 90_000).lag_ms, Some(30_000));
}

#[test]
fn a_partition_with_an_error_has_no_lag_of_zero() {
    let mut tracker = Tracker::default();
    tracker.record(&copied(80, 80), 1_000, None);
    assert_eq!(tracker.progress(80, 1_400).lag(), Some(0));
    tracker.set_error(Some("not the leader".into()));
    let progress = tracker.progress(80, 1_400);
    assert_eq!((progress.lag(), progress.lag_ms), (None, Some(400)));
}

#[test]
fn tombstones_may_be_missing_after_a_lag_of_delete_retention_ms() {
    let mut tracker = Tracker::default();
    assert!(!tracker.may_miss_tombstones(None, 5_000, 99_000));
    assert!(tracker.may_miss_tombstones(Some(1_000), 5_000, 99_000), "as an earlier leader reported");
    tracker.record(&copied(80, 80), 10_000, None);
    tracker.record(&copied(90, 200), 14_000, None);
    assert!(!tracker.may_miss_tombstones(Some(1_000), 5_000, 15_000));
    assert!(tracker.may_miss_tombstones(Some(1_000), 5_000, 15_001));
}

#[test]
fn a_first_copy_may_take_delete_retention_ms() {
    let mut tracker = Tracker::default();
    tracker.record(&Copied { is_first: true, ..copied(10, 80) }, 10_000, None);
    assert!(!tracker.may_miss_tombstones(Some(1_000), 100, 10_100));
    assert!(tracker.may_miss_tombstones(Some(1_000), 100, 10_101));
}
