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
