use super::*;

#[test]
fn the_least_recently_used_gives_way_and_pinned_ones_stay() {
    let budget = Budget::new(3);
    let slots: Vec<_> = (0..5).map(|_| Slot::empty()).collect();
    slots[0].pin(true);
    for (i, slot) in slots.iter().enumerate().take(3) {
        budget.admit(slot, Arc::new(i));
    }
    budget.admit(&slots[3], Arc::new(3)); // sweeps: all were used once, 1 is the first unpinned to give way
    assert!(slots[0].get().is_some());
    assert!(slots[1].get().is_none());
    assert_eq!(budget.held(), 3);
    slots.iter().for_each(|s| s.pin(true));
    budget.admit(&slots[4], Arc::new(4));
    assert!(budget.is_over());
    slots.iter().for_each(|s| s.pin(false));
    budget.shrink();
    assert_eq!(budget.held(), 3);
    assert!(!budget.is_over());
}

#[test]
fn what_is_not_used_from_one_round_to_the_next_goes_and_pinned_ones_stay() {
    let budget = Budget::new(10);
    let slots: Vec<_> = (0..3).map(|_| Slot::empty()).collect();
    for (i, slot) in slots.iter().enumerate() {
        budget.admit(slot, Arc::new(i));
    }
    slots[0].pin(true);
    budget.let_go_of_unused();
    assert_eq!(budget.held(), 3);
    assert!(slots[1].get().is_some());
    budget.let_go_of_unused();
    assert!(slots[0].get().is_some() && slots[1].get().is_some() && slots[2].get().is_none());
    slots[0].pin(false);
    budget.let_go_of_unused();
    budget.let_go_of_unused();
    assert_eq!(budget.held(), 0);
}

#[test]
fn a_place_cleared_by_its_owner_frees_its_share() {
    let budget = Budget::new(2);
    let slots: Vec<_> = (0..3).map(|_| Slot::empty()).collect();
    budget.admit(&slots[0], Arc::new(0));
    slots[0].clear();
    budget.admit(&slots[0], Arc::new(7));
    budget.admit(&slots[1], Arc::new(1));
    budget.admit(&slots[2], Arc::new(2));
    assert!(budget.held() <= 2);
}
