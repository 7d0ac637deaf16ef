use std::time::Duration;

use jackdaw_tiered::diskless::{Pointer, SharedObject};

use super::{MAX_POINTERS, Route, Windows};

const NOW: Duration = Duration::from_secs(1);
const DEADLINE: Duration = Duration::from_secs(3);

fn pointer() -> Pointer {
    SharedObject::default().push("batches".into())
}

/// A leader epoch from offset 10 on, with the uploads of 10..20 and 20..30 in flight.
fn two_uploads() -> Windows {
    let mut windows = Windows::new(10);
    for end in [20, 30] {
        assert!(windows.withhold(end - 5, DEADLINE) && !windows.withhold(end, DEADLINE));
        assert_eq!(windows.close(0..end, NOW), Some(end - 10..end));
    }
    windows
}

#[test]
fn a_later_upload_is_not_offered_before_an_earlier_one() {
    let (mut windows, first, second) = (two_uploads(), pointer(), pointer());
    windows.add_pointer(20..30, second);
    assert_eq!((windows.route(10, NOW), windows.first_withheld(0, NOW)), (Route::Wait, 10));
    windows.add_pointer(10..20, first);
    assert_eq!(windows.route(15, NOW), Route::Store(vec![first, second]));
    assert_eq!((windows.route(20, NOW), windows.first_withheld(0, NOW)), (Route::Store(vec![second]), i64::MAX));
}

#[test]
fn offsets_of_an_earlier_epoch_or_a_failed_upload_are_sent_directly_up_to_the_next_window() {
    let mut windows = two_uploads();
    assert_eq!(windows.route(5, NOW), Route::Direct { until: 10 });
    windows.release(10);
    assert_eq!((windows.route(10, NOW), windows.first_withheld(0, NOW)), (Route::Direct { until: 20 }, 20));
}

#[test]
fn nothing_is_withheld_after_its_deadline_even_if_no_upload_begins() {
    let mut windows = two_uploads();
    windows.withhold(40, DEADLINE);
    for offset in [10, 25, 35] {
        assert_eq!(windows.route(offset, NOW), Route::Wait);
        assert_eq!(windows.route(offset, DEADLINE), Route::Direct { until: i64::MAX });
    }
    assert_eq!(windows.first_withheld(0, DEADLINE), i64::MAX);
}

#[test]
fn committed_offsets_are_not_uploaded() {
    let mut windows = two_uploads();
    windows.withhold(40, DEADLINE);
    assert_eq!(windows.close(35..40, NOW), Some(35..40));
    windows.withhold(50, DEADLINE);
    assert_eq!(windows.close(50..50, NOW), None);
}

#[test]
fn a_marker_skips_the_upload_only_if_it_would_be_alone_in_it() {
    let mut windows = two_uploads();
    assert!(windows.skip(&(30..31)) && !windows.withhold(31, DEADLINE));
    assert!(windows.withhold(40, DEADLINE) && !windows.skip(&(40..41)));
    assert_eq!(windows.route(30, NOW), Route::Direct { until: 31 });
    assert_eq!(windows.close(0..41, NOW), Some(31..41));
}

#[test]
fn the_oldest_pointers_are_dropped_while_the_high_watermark_is_stuck() {
    let mut windows = Windows::new(0);
    for end in 1..=1000 {
        windows.withhold(end, DEADLINE);
        let offsets = windows.close(0..end, NOW).unwrap();
        windows.add_pointer(offsets, pointer());
    }
    assert_eq!(windows.route(0, NOW), Route::Direct { until: 1000 - MAX_POINTERS as i64 });
}
