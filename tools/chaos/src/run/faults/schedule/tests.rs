use super::*;

#[test]
fn the_same_seed_gives_the_same_schedule() {
    let some = |seed| Schedule::new(seed, Kind::all(), 3, 50).take(60).map(|fault| format!("{fault:?}"));
    assert!(some(7).eq(some(7)));
    assert!(!some(7).eq(some(8)));
}

#[test]
fn a_fault_lasts_into_another_only_if_both_can() {
    for seed in 0..20 {
        let faults: Vec<Fault> = Schedule::new(seed, Kind::all(), 3, 100).take(200).collect();
        let overlapping = || faults.windows(2).filter(|pair| pair[0].overlaps);
        assert!(overlapping().count() > 20, "seed {seed}");
        assert!(overlapping().all(|pair| pair[0].kind.can_overlap() && pair[1].kind.can_overlap()), "seed {seed}");
        let is_over = |kind: Kind| matches!(kind, Kind::SlowDisk | Kind::Elections | Kind::Wipe);
        assert!(!overlapping().any(|pair| is_over(pair[0].kind)), "seed {seed}");
        assert!(!Schedule::new(seed, Kind::all(), 3, 0).take(200).any(|fault| fault.overlaps));
    }
}

#[test]
fn every_kind_comes_once_in_each_round() {
    let mut schedule = Schedule::new(1, Kind::all(), 5, 50);
    for _ in 0..3 {
        let mut kinds: Vec<String> = schedule.by_ref().take(Kind::all().len()).map(|fault| fault.kind.name()).collect();
        kinds.sort();
        kinds.dedup();
        assert_eq!(kinds.len(), Kind::all().len());
    }
}
