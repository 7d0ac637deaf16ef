use super::*;

/// Whether each of a log's successive unsynced tails, with sizes in KiB, would be journaled.
fn decisions<const N: usize>(kib: [u32; N], is_busy: bool) -> [bool; N] {
    let mut tail = TailSize::default();
    kib.map(|kib| {
        tail = tail.followed_by(kib << 10);
        is_worth_journaling(tail, is_busy)
    })
}

#[test]
fn a_quiet_disk_journals_all_but_large_tails() {
    assert_eq!(decisions([1, 128, 129, 4_000, 100], false), [true, true, false, false, true]);
}

#[test]
fn a_busy_disk_journals_only_logs_whose_tails_are_usually_small() {
    assert_eq!(decisions([1, 16, 32, 33], true), [true, true, true, false]);
    assert_eq!(decisions([256, 1, 0, 1, 1], true), [false, false, true, false, true]);
}

#[test]
fn a_directory_is_busy_until_a_whole_period_was_quiet() {
    let load = Load::default();
    load.add(BUSY_BYTES - 1, 7);
    assert!(!load.is_busy(7));
    load.add(1, 7);
    assert_eq!([7, 8, 9].map(|now| load.is_busy(now)), [true, true, false]);
    load.add(1, 8);
    assert_eq!([8, 9].map(|now| load.is_busy(now)), [true, false]);
    load.add(BUSY_BYTES, 8);
    load.add(1, 10);
    assert!(!load.is_busy(10));
}

#[test]
fn logs_of_a_closed_file_are_hurried_only_if_the_journal_is_filling_up() {
    let urgencies =
        [(0.1, 0.1), (0.3, 0.3), (1.0, 0.0), (1.0, 0.6), (0.1, 1.0)].map(|(closed, other)| Urgency::of(closed, other));
    assert_eq!(urgencies, [Urgency::Low, Urgency::Due, Urgency::Due, Urgency::High, Urgency::High]);
}
