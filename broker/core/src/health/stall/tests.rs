use super::*;

const TIMEOUT: Duration = Duration::from_secs(30);

fn at(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

#[test]
fn a_directory_hangs_after_the_timeout_and_until_later_operations_have_ended_too() {
    let mut detector = HangDetector::default();
    assert_eq!((0..99).find(|second| detector.check(at(*second), false, TIMEOUT)), Some(30));
    let hangs = [true, false, true].map(|have_ended| detector.check(at(31), have_ended, TIMEOUT));
    assert_eq!(hangs, [true, true, false]);
}

#[test]
fn neither_slow_operations_nor_a_paused_process_are_a_hang() {
    let mut detector = HangDetector::default();
    assert!(!(0..999).any(|second| detector.check(at(second), second % 29 == 0, TIMEOUT)));
    assert!(!detector.check(at(999), true, TIMEOUT));
    assert!(!detector.check(at(9999), false, TIMEOUT));
}

fn progress(version: u64, steps: u64) -> MetadataProgress {
    MetadataProgress { version, steps }
}

#[test]
fn a_broker_is_stalled_after_the_timeout_and_until_it_has_caught_up() {
    let mut watch = MetadataWatch::default();
    assert_eq!((0..99).find(|second| watch.check(at(*second), progress(5, 0), Some(9), TIMEOUT)), Some(30));
    assert!(watch.check(at(31), progress(8, 1), Some(10), TIMEOUT));
    assert!(!watch.check(at(32), progress(10, 2), None, TIMEOUT));
    assert!(!watch.check(at(33), progress(10, 2), Some(11), TIMEOUT));
}

#[test]
fn a_broker_that_is_idle_slow_paused_or_without_a_controller_is_not_stalled() {
    let stalls = |state: fn(u64) -> (MetadataProgress, Option<u64>)| {
        let mut watch = MetadataWatch::default();
        (0..999).any(|second| watch.check(at(second), state(second).0, state(second).1, TIMEOUT))
    };
    assert!(!stalls(|_| (progress(5, 0), Some(5))), "idle");
    assert!(!stalls(|second| (progress(5, second / 20), Some(6))), "one large change");
    assert!(!stalls(|second| (progress(second / 20, 0), Some(second))), "always behind");
    assert!(!stalls(|second| (progress(5, 0), (second % 500 == 0).then_some(6))), "no controller");
}

#[test]
fn a_broker_is_in_doubt_while_its_metadata_neither_is_current_nor_advances() {
    let first_doubt = |is_current, advances: bool, has_stepped_down| {
        let mut watch = DoubtWatch::default();
        let own = |ms| progress(7, if advances { ms } else { 0 });
        (0..9_000)
            .step_by(100)
            .find(|ms| watch.check(Duration::from_millis(*ms), own(*ms), is_current, has_stepped_down))
    };
    assert_eq!(first_doubt(false, false, false), Some(1_500));
    assert_eq!(first_doubt(false, false, true), Some(100));
    assert_eq!([first_doubt(true, false, true), first_doubt(false, true, true)], [None, None]);
}
