use super::*;

const NO_BULK_IO: (Option<Duration>, Duration) = (None, Duration::ZERO);

fn ms(count: u64) -> Duration {
    Duration::from_millis(count)
}

#[test]
fn long_flush_counts_only_while_no_other_sync_completes() {
    let mut syncs = CommitSyncs::default();
    syncs.begin(ms(1_000));
    assert_eq!(syncs.sample(ms(1_010), ms(0), NO_BULK_IO), None);
    syncs.begin(ms(1_100));
    syncs.end(ms(1_102), Some(ms(2)));
    assert_eq!(syncs.sample(ms(1_200), ms(0), NO_BULK_IO), Some(ms(2)));
    assert_eq!(syncs.sample(ms(1_402), ms(0), NO_BULK_IO), Some(ms(300)));
    syncs.end(ms(1_500), Some(ms(500)));
    assert_eq!([1_600, 1_800].map(|now| syncs.sample(ms(now), ms(0), NO_BULK_IO)), [Some(ms(500)), None]);
}

#[test]
fn neither_an_empty_sync_nor_a_fast_one_hides_blocked_appends() {
    let mut syncs = CommitSyncs::default();
    syncs.begin(ms(0));
    syncs.end(ms(0), None);
    assert_eq!(syncs.sample(ms(200), ms(0), NO_BULK_IO), None);
    syncs.begin(ms(200));
    syncs.end(ms(201), Some(ms(1)));
    assert_eq!(syncs.sample(ms(400), ms(300), NO_BULK_IO), Some(ms(300)));
}

#[test]
fn writeback_counts_with_the_disks_time_for_one_mib_and_only_while_commits_wait_for_it() {
    let mut syncs = CommitSyncs::default();
    assert_eq!(syncs.sample(ms(0), ms(0), (Some(ms(400)), ms(0))), None);
    syncs.begin_writeback();
    assert_eq!(syncs.sample(ms(5_000), ms(0), (Some(ms(8)), ms(1))), Some(ms(8)));
    assert_eq!(syncs.sample(ms(5_200), ms(0), NO_BULK_IO), None);
    assert_eq!(syncs.sample(ms(5_400), ms(0), (None, ms(190))), Some(ms(190)));
}
