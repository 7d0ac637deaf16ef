use jackdaw_broker_core::share::partition::Owner;
use uuid::Uuid;

use super::*;

#[test]
fn long_group_ids_count_more_and_a_principal_leaves_share_partitions_for_others() {
    let (leader, inbox) = (ShareLeader::default(), Arc::new(Inbox::new(Owner(1))));
    let group: Arc<str> = "g".repeat(31 * GROUP_ID_BYTES).into();
    let attach = |principal: &str, partition| {
        let key = ShareKey { group: group.clone(), topic_id: Uuid::nil(), partition };
        leader.attach(Some(principal), key, 0, &inbox, drop).ok()
    };
    let loaded: Vec<_> = (0..4_000).map_while(|partition| attach("User:alice", partition)).collect();
    assert_eq!(loaded.len(), MAX_SHARE_PARTITIONS * 8 / 9 / 32);
    assert!(attach("User:bob", 4_000).is_some() && attach("User:alice", 0).is_some());
    loaded[..10].iter().for_each(|attachment| leader.remove(&attachment.led));
    assert!(attach("User:alice", 4_001).is_some());
}

#[test]
fn dropped_records_are_reported_for_a_day_and_for_a_bounded_number_of_partitions() {
    const DAY_MS: u64 = 24 * 3_600_000;
    let drops = Drops::default();
    let key = |partition| ShareKey { group: "g".into(), topic_id: Uuid::nil(), partition };
    let dropped = |records, first_offset| drops::Dropped { topic: "t".into(), state_epoch: 1, records, first_offset };
    drops.add(&key(0), dropped(2, 7), 0);
    drops.add(&key(0), dropped(1, 5), 10);
    drops.forget_if_reset(&key(0), 1);
    assert_eq!(drops.current(DAY_MS), [(key(0), dropped(3, 5))]);
    drops.add(&key(0), dropped(1, 9), DAY_MS + 10);
    assert_eq!(drops.current(2 * DAY_MS), [(key(0), dropped(1, 9))]);
    assert_eq!(drops.current(3 * DAY_MS), []);

    (0..1_100).for_each(|partition| drops.add(&key(partition), dropped(1, 0), partition as u64));
    let partitions = drops.current(2_000).into_iter().map(|(key, _)| key.partition);
    assert_eq!(partitions.min(), Some(100));
}

#[test]
fn groups_beyond_the_limit_share_a_counter_until_others_are_unloaded() {
    let counters = Counters::default();
    let loaded: Vec<_> = (0..5_000).map(|group| counters.of(&group.to_string(), "t")).collect();
    assert!(Arc::ptr_eq(&counters.of("0", "t"), &loaded[0]));
    assert!(Arc::ptr_eq(&counters.of("a", "t"), &counters.of("b", "t")));
    drop(loaded);
    assert!(!Arc::ptr_eq(&counters.of("a", "t"), &counters.of("b", "t")));
}
