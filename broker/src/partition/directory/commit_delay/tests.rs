use super::*;

fn ms(count: u64) -> Duration {
    Duration::from_millis(count)
}

#[test]
fn long_flush_counts_only_while_no_other_sync_completes() {
    let mut syncs = CommitSyncs::default();
    syncs.begin(ms(1_000));
    assert_eq!(syncs.sample(ms(1_010), ms(0)), None);
    syncs.begin(ms(1_100));
    syncs.end(ms(1_102), Some(ms(2)));
    assert_eq!(syncs.sample(ms(1_200), ms(0)), Some(ms(2)));
    assert_eq!(syncs.sample(ms(1_402), ms(0)), Some(ms(300)));
    syncs.end(ms(1_500), Some(ms(500)));
    assert_eq!([1_600, 1_800].map(|now| syncs.sample(ms(now), ms(0))), [Some(ms(500)), None]);
}

#[test]
fn neither_an_empty_sync_nor_a_fast_one_hides_blocked_appends() {
    let mut syncs = CommitSyncs::default();
    syncs.begin(ms(0));
    syncs.end(ms(0), None);
    assert_eq!(syncs.sample(ms(200), ms(0)), None);
    syncs.begin(ms(200));
    syncs.end(ms(201), Some(ms(1)));
    assert_eq!(syncs.sample(ms(400), ms(300)), Some(ms(300)));
}

#[test]
fn background_work_pauses_for_as_long_as_a_slow_commit_during_its_step() {
    let mut syncs = CommitSyncs::default();
    for (ended_at, duration) in [(100, 80), (110, 10)] {
        syncs.begin(ms(ended_at - duration));
        syncs.end(ms(ended_at), Some(ms(duration)));
    }
    assert_eq!([0, 105].map(|since| syncs.pause_for("a move", ms(since), ms(120))), [ms(80), ms(0)]);
    assert_eq!([120, 121].map(|since| syncs.background_work_since(ms(since))), [Some("a move"), None]);
}

#[test]
fn background_work_does_not_pause_for_what_the_disk_always_takes() {
    let mut syncs = CommitSyncs::default();
    let pauses = Vec::from_iter((0..50).map(|tick| ms(tick * 200)).map(|began| {
        syncs.begin(began);
        syncs.end(began + ms(30), Some(ms(30)));
        syncs.sample(began + ms(100), ms(0));
        syncs.pause_for("a move", began, began + ms(100))
    }));
    assert_eq!((pauses[0], pauses[49]), (ms(30), ms(0)));
}
