//! The memory budget of groups.

use super::*;
use crate::budget::{Budget, Usage};

fn with_budget(limit: usize) -> (World, Arc<Budget>) {
    let (mut world, budget) = (World::new(), Budget::new("group.state.max.bytes", limit));
    world.shard.attach(&budget);
    (world, budget)
}

fn try_commit(world: &mut World, group: &str, partition: i32) -> Result<(), GroupError> {
    world.step(|shard, step| shard.commit(CommitApi::MemberEpochs, commit(group, "t", partition, 1), step)).0?.remove(0)
}

fn is_over_budget<T>(result: &Result<T, GroupError>) -> bool {
    matches!(result, Err(GroupError::OverBudget(_)))
}

#[test]
fn all_memory_is_released_when_members_transactions_and_offsets_are_gone() {
    let (mut world, budget) = with_budget(1 << 20);
    let member = world.consumer("g", "t");
    world.join("g", Join { requires_known_id: true, ..consumer("t") });
    world.shard.apply_transactional(1, pending(1));
    world.shard.apply_transactional(1, pending(2));
    world.shard.apply_transactional(2, pending(3));
    world.shard.apply_transactional(3, pending(4));
    assert!(budget.usage().active > 0);
    world.shard.end_transaction(1, true);
    world.shard.end_transaction(2, false);
    world.leave("g", &member);
    let timer = TimerKey { group: "g".into(), kind: TimerKind::Join };
    world.step(|shard, step| shard.timer_fired(&timer, step));
    world.commit("g", "u", 0, 1);
    world.step(|shard, step| shard.delete_group(&"g".into(), step)).0.unwrap();
    assert_eq!(budget.usage(), Usage::default());
}

#[test]
fn a_full_budget_rejects_new_offsets_while_existing_groups_commit_and_join() {
    let (mut world, budget) = with_budget(1 << 20);
    world.commit("g", "t", 0, 1);
    world.commit(&"x".repeat(30_000), "t", 0, 1);
    budget.set_limit(65_536);
    assert!(is_over_budget(&try_commit(&mut world, "new", 0)));
    assert!(is_over_budget(&try_commit(&mut world, "g", 1)));
    assert_eq!(world.states().len(), 2);
    assert_eq!(try_commit(&mut world, "g", 0), Ok(()));
    let in_transaction = |world: &mut World, partition| {
        let commit = commit("g", "t", partition, 2);
        world.step(|shard, step| shard.commit_in_transaction(commit, step)).0.unwrap().remove(0)
    };
    assert!(in_transaction(&mut world, 0).is_ok());
    assert!(is_over_budget(&in_transaction(&mut world, 1)));
    world.consumer("g", "t");
}

#[test]
fn an_open_transaction_reserves_the_memory_of_its_commit() {
    let (mut world, budget) = with_budget(1 << 20);
    world.shard.apply_transactional(1, pending(1));
    let reserved = budget.usage().stored;
    world.shard.end_transaction(1, true);
    assert_eq!(budget.usage(), Usage::stored(reserved));
}

#[test]
fn member_metadata_and_assignments_above_the_budget_are_rejected() {
    let (mut world, _) = with_budget(65_536);
    let large = Join { protocols: vec![("range".into(), vec![0xff; 20_000].into())], ..consumer("t") };
    let Answer::Join(Err(refused)) = world.join("g", large) else { panic!("it joined") };
    assert!(matches!(refused.error, GroupError::OverBudget(_)));
    assert_eq!(world.states(), []);

    let Answer::Join(Ok(joined)) = world.join("g", consumer("t")) else { panic!("it did not join") };
    let sync = Sync {
        token: Token(u64::MAX),
        member_id: joined.member_id.clone(),
        instance_id: None,
        generation: joined.generation,
        protocol_type: None,
        protocol: None,
        assignments: [(joined.member_id, vec![0; 20_000].into())].into(),
    };
    let ((), mut effects) = world.step(|shard, step| shard.sync("g", sync, step));
    assert!(matches!(take_reply(&mut effects, Token(u64::MAX)), Some(Answer::Sync(Err(GroupError::OverBudget(_))))));
}

#[test]
fn a_commit_that_repeats_a_partition_writes_a_bounded_number_of_bytes() {
    let (mut world, group) = (World::new(), "x".repeat(32_000));
    let mut commit = commit(&group, "t", 0, 1);
    commit.offsets = vec![commit.offsets[0].clone(); 2_000];
    let (verdicts, effects) = world.step(|shard, step| shard.commit(CommitApi::MemberEpochs, commit, step));
    assert!(effects.records.len() * group.len() <= limits::MAX_COMMIT_BYTES);
    assert!(matches!(verdicts.unwrap().last(), Some(Err(GroupError::RecordTooLarge { .. }))));
}

#[test]
fn above_the_limit_a_classic_member_rejoins_with_more_metadata_and_gets_its_former_assignment() {
    let (mut world, budget) = with_budget(16 << 20);
    let member_id = world.consumer("g", "t");
    let mut rebalance = |metadata: usize, assignment: usize| {
        let protocols = vec![("range".into(), vec![0xff; metadata].into())];
        let join = Join { member_id: member_id.clone(), protocols, ..consumer("t") };
        let Answer::Join(Ok(joined)) = world.join("g", join) else { panic!("it did not rejoin") };
        let sync = Sync {
            token: Token(u64::MAX),
            member_id: member_id.clone(),
            instance_id: None,
            generation: joined.generation,
            protocol_type: None,
            protocol: None,
            assignments: [(member_id.clone(), vec![0; assignment].into())].into(),
        };
        let ((), mut effects) = world.step(|shard, step| shard.sync("g", sync, step));
        assert!(matches!(take_reply(&mut effects, Token(u64::MAX)), Some(Answer::Sync(Ok(_)))));
    };
    rebalance(100, 500_000);
    budget.set_limit(100);
    rebalance(200, 0);
    rebalance(300, 500_000);
}
