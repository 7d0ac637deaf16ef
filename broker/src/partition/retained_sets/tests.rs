use super::*;

#[test]
fn no_connection_takes_the_whole_budget_and_idle_sets_release_theirs() {
    let sets = RetainedSets::default();
    let put = |connection, size, now_ms| sets.put(connection, SharedSet::default(), size, now_ms);
    assert!(!put(0, PARTITIONS_PER_CONNECTION + 1, 0));
    assert!((0..10).all(|connection| put(connection, PARTITIONS_PER_CONNECTION, connection)));
    assert!(!put(10, 1, 10));
    assert_eq!((sets.take_idle(IDLE_MS - 1).len(), sets.take_idle(IDLE_MS).len()), (0, 1));
    assert!(put(10, PARTITIONS_PER_CONNECTION, IDLE_MS));
    assert!(sets.take(0).is_none() && sets.take(1).is_some());
}
