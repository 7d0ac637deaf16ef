use super::*;

/// The decision for each of a log's tails, given in KiB.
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
fn emptying_yields_while_it_keeps_ahead_of_the_other_file() {
    let yields = |(flushed, used)| Urgency::of_emptying(flushed, used) == Urgency::OnSchedule;
    assert_eq!(
        [(0.0, 0.1), (0.0, 0.2), (0.5, 0.4), (0.5, 0.5), (0.99, 0.8)].map(yields),
        [true, false, true, false, false]
    );
}
