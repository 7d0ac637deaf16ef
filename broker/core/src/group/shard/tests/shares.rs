//! The shares of groups and principals in the memory budget.

use super::*;
use crate::budget::{Budget, Usage};
use crate::group::consumer::{Heartbeat, HeartbeatResponse, TopicFilter};
use crate::group::modern::testing::World;
use crate::group::share::{self, Job};

const MIB: usize = 1 << 20;

fn attach(world: &mut World, limit: usize) -> Arc<Budget> {
    let budget = Budget::new("group.state.max.bytes", limit);
    world.shard.attach(&budget);
    budget
}

fn with_budget(limit: usize) -> (World, Arc<Budget>) {
    let mut world = World::new();
    world.create_topic("t", 4);
    let budget = attach(&mut world, limit);
    (world, budget)
}

fn request<T>(world: &mut World, principal: &str, verb: impl FnOnce(&mut Shard, &mut Step) -> T) -> T {
    world.step(|shard, step| shard.on_behalf_of(principal, |shard| verb(shard, step)))
}

fn try_commit(world: &mut World, principal: &str, group: &str, partition: i32) -> Result<(), GroupError> {
    request(world, principal, |shard, step| {
        shard.commit(CommitApi::MemberEpochs, commit(group, "t", partition, 1), step)
    })?
    .remove(0)
}

fn try_pending(world: &mut World, principal: &str, producer: i32, commit: Commit) -> Result<(), GroupError> {
    request(world, principal, |shard, step| {
        for record in shard.commit_in_transaction(commit, step)? {
            shard.apply_transactional(producer.into(), record?);
        }
        Ok(())
    })
}

fn join<'a>(member_id: &'a str, topic: &str) -> Heartbeat<'a> {
    let topics = Some([topic.into()].into());
    Heartbeat { member_id, topics, rebalance_timeout_ms: Some(1000), owned: Some(Vec::new()), ..Heartbeat::default() }
}

fn send(world: &mut World, group: &str, heartbeat: Heartbeat) -> Result<HeartbeatResponse, GroupError> {
    send_as(world, "app", group, heartbeat)
}

fn send_as(
    world: &mut World,
    principal: &str,
    group: &str,
    heartbeat: Heartbeat,
) -> Result<HeartbeatResponse, GroupError> {
    let filter = || -> TopicFilter { Box::new(|_| true) };
    request(world, principal, |shard, step| shard.consumer_heartbeat(group, &heartbeat, &filter, step))
}

/// The number of partitions that a member of `t` gets once the next assignment is computed.
fn assigned(world: &mut World, group: &str, member: &str) -> usize {
    world.advance(1000);
    send(world, group, join(member, "t")).unwrap();
    world.run_jobs();
    send(world, group, join(member, "t")).unwrap().assignment.unwrap().values().map(BTreeSet::len).sum()
}

/// Repeats a request until it is rejected. Returns the number of accepted ones and the error.
fn fill<T>(mut send: impl FnMut(i32) -> Result<T, GroupError>) -> (i32, GroupError) {
    (0..100_000).find_map(|number| Some((number, send(number).err()?))).unwrap()
}

#[track_caller]
fn assert_exceeds(error: &GroupError, holder: &str) {
    assert!(error.is_over_share() && error.to_string().contains(&format!("share of the {holder}")), "{error}");
}

#[test]
fn large_groups_leave_memory_for_other_groups_of_their_principal() {
    let (mut world, _) = with_budget(MIB);
    for group in ["a", "b", "c"] {
        assert_exceeds(&fill(|partition| try_commit(&mut world, "app", group, partition)).1, "group");
        assert_exceeds(&fill(|member| send(&mut world, group, join(&member.to_string(), "t"))).1, "group");
    }
    try_commit(&mut world, "app", "small", 0).unwrap();
    assert_eq!(assigned(&mut world, "small", "a"), 4);
}

#[test]
fn a_principal_leaves_memory_for_others_even_after_restarts() {
    let (mut world, mut budget) = with_budget(4 * MIB);
    let (_, error) = fill(|group| try_commit(&mut world, "greedy", &group.to_string(), 0));
    assert_exceeds(&error, "principal");
    assert_eq!(100 * budget.usage().stored / (3 * MIB), 88);
    for restart in 0..5 {
        world.reload();
        budget = attach(&mut world, 4 * MIB);
        fill(|group| try_commit(&mut world, "greedy", &format!("{restart}-{group}"), 0));
        try_commit(&mut world, "other", &format!("other-{restart}"), 0).unwrap();
    }
    assert!(100 * budget.usage().stored / (3 * MIB) < 93);
}

#[test]
fn a_principal_with_an_empty_name_has_a_share_too() {
    let (mut world, budget) = with_budget(4 * MIB);
    assert_exceeds(&fill(|group| try_commit(&mut world, "", &group.to_string(), 0)).1, "principal");
    assert_eq!(100 * budget.usage().stored / (3 * MIB), 88);
}

#[test]
fn a_principal_gets_only_a_share_of_the_groups_of_a_partition() {
    let (mut world, _) = with_budget(512 * MIB);
    let filled = fill(|group| try_commit(&mut world, "greedy", &group.to_string(), 0));
    assert_eq!(filled, (17_777, GroupError::TooManyGroups));
    try_commit(&mut world, "other", "other", 0).unwrap();
    assert_eq!(world.shard.principals_with_most_groups().to_string(), r#""greedy" (17777), "other" (1)"#);
    for group in ["0", "1"] {
        world.step(|shard, step| shard.delete_group(&group.into(), step)).unwrap();
    }
    try_commit(&mut world, "greedy", "again", 0).unwrap();
}

#[test]
fn pending_offsets_count_for_their_group_and_principal() {
    let (mut world, budget) = with_budget(16 * MIB);
    let (accepted, error) = fill(|producer| try_pending(&mut world, "app", producer, commit("a", "t", 0, 1)));
    assert_exceeds(&error, "group");
    try_pending(&mut world, "app", accepted, commit("b", "t", 0, 1)).unwrap();
    for producer in 0..=accepted {
        world.shard.end_transaction(producer.into(), true);
    }
    assert_eq!(budget.usage().active, 0);
    assert_eq!(world.shard.principals_with_most_groups().to_string(), r#""app" (2)"#);
}

#[test]
fn assignments_are_checked_before_a_member_is_admitted() {
    let (mut world, budget) = with_budget(MIB);
    // So many partitions are assigned in the background, after the join.
    world.create_topic("wide", 6000);
    assert_exceeds(&send(&mut world, "g", join("a", "wide")).unwrap_err(), "group");
    assert_eq!((budget.usage(), world.log.len(), world.jobs.len()), (Usage::default(), 0, 0));
}

#[test]
fn members_get_an_error_if_their_topic_grows_far_beyond_the_share() {
    let (mut world, _) = with_budget(MIB);
    assert_eq!(assigned(&mut world, "g", "a"), 4);
    world.create_topic("t", 10_000);
    assert_exceeds(&send(&mut world, "g", join("a", "t")).unwrap_err(), "group");
}

#[test]
fn the_topics_of_a_regular_expression_are_checked() {
    let (mut world, budget) = with_budget(MIB);
    for number in 0..400 {
        world.create_topic(&format!("t{number}"), 1);
    }
    let heartbeat = || Heartbeat { regex: Some("t.+"), ..join("a", "t") };
    send(&mut world, "g", heartbeat()).unwrap();
    let before = budget.usage();
    world.run_jobs();
    assert!(matches!(send(&mut world, "g", heartbeat()), Err(GroupError::InvalidRegularExpression(_))));
    assert_eq!(budget.usage(), before);
}

#[test]
fn share_state_counts_for_its_group_before_it_is_created() {
    let (mut world, _) = with_budget(MIB);
    let topic = world.create_topic("wide", 600);
    let heartbeat = share::Heartbeat {
        token: Token(1),
        member_id: "a".into(),
        member_epoch: 0,
        rack_id: None,
        client_id: "client".into(),
        client_host: "/127.0.0.1".into(),
        topics: Some(["wide".into()].into()),
    };
    let joined = request(&mut world, "app", |shard, step| shard.share_heartbeat("g", heartbeat, step));
    assert_exceeds(&joined.unwrap_err(), "group");
    let job = Job::Alter([(topic, (0..200).collect())].into());
    let (accepted, error) = fill(|group| {
        request(&mut world, "app", |shard, step| shard.begin_share_job(&group.to_string(), Token(1), &job, step))
    });
    assert_exceeds(&error, "group");
    assert_eq!(accepted, 3);
}

#[test]
fn a_member_takes_over_partitions_after_other_groups_have_taken_the_free_memory() {
    let (mut world, _) = with_budget(16 * MIB);
    world.create_topic("t", 20_000);
    world.create_topic("u", 1);
    for member in ["a", "b", "a", "b"] {
        assigned(&mut world, "g", member);
    }
    send(&mut world, "g", Heartbeat { member_epoch: -1, ..join("b", "t") }).unwrap();
    fill(|group| send(&mut world, &group.to_string(), join("a", "u")));
    assert_eq!(assigned(&mut world, "g", "a"), 20_000);
}

#[test]
fn above_the_limit_applications_continue_and_new_members_retry() {
    let (mut world, _) = with_budget(MIB);
    try_commit(&mut world, "app", "g", 0).unwrap();
    assert_eq!(assigned(&mut world, "g", "a"), 4);
    world.reload();
    attach(&mut world, 100);
    world.create_topic("t", 100);
    assert_eq!(assigned(&mut world, "g", "a"), 100);
    try_pending(&mut world, "app", 1, commit("g", "t", 0, 2)).unwrap();
    assert!(!send(&mut world, "g", join("b", "t")).unwrap_err().is_over_share());
}

#[test]
fn overdrafts_do_not_fill_the_budget() {
    let (mut world, budget) = with_budget(4 * MIB);
    let (groups, _) = fill(|group| send(&mut world, &group.to_string(), join("a", "t")));
    world.create_topic("t", 100);
    world.advance(1000);
    let grown = (0..groups).filter(|group| send(&mut world, &group.to_string(), join("a", "t")).is_ok()).count();
    assert!(grown > 0 && 100 * budget.usage().active / MIB < 92);
    try_pending(&mut world, "other", 1, commit("other", "t", 0, 1)).unwrap();
}

#[test]
fn an_application_retries_if_other_groups_of_its_principal_took_its_memory_during_a_restart() {
    for members in [2, 60] {
        let (mut world, _) = with_budget(4 * MIB);
        for member_epoch in [0, -1] {
            for member in 0..members {
                send(&mut world, "g", Heartbeat { member_epoch, ..join(&member.to_string(), "t") }).unwrap();
            }
        }
        for member in 1..members - 1 {
            send(&mut world, "g", join(&member.to_string(), "t")).unwrap();
        }
        // With a short member id, the groups would fill the stored part first.
        let id = "a".repeat(250);
        assert_exceeds(&fill(|group| send(&mut world, &group.to_string(), join(&id, "t"))).1, "principal");
        let (_, error) = fill(|member| send(&mut world, "g", join(&format!("n{member}"), "t")));
        assert!(matches!(error, GroupError::OverBudget(_)) && !error.is_over_share(), "{error}");
    }
}

#[test]
fn transactions_of_a_large_principal_commit_after_another_has_taken_its_share_and_its_overdraft() {
    let (mut world, budget) = with_budget(16 * MIB);
    for principal in ["app", "greedy"] {
        try_commit(&mut world, principal, principal, 0).unwrap();
    }
    while budget.usage().active < 2 * MIB {
        let group = format!("app-{}", world.log.len());
        send(&mut world, &group, join("a", "t")).unwrap();
    }
    fill(|group| send_as(&mut world, "greedy", &group.to_string(), join("a", "t")));
    let (open, error) = fill(|producer| try_pending(&mut world, "greedy", producer, commit("greedy", "t", 0, 2)));
    assert!(!error.is_over_share(), "{error}");
    for offset in 2..100 {
        try_pending(&mut world, "app", open, commit("app", "t", 0, offset)).unwrap();
        world.shard.end_transaction(open.into(), true);
    }
}

#[test]
fn the_first_pending_offsets_of_many_groups_do_not_fill_the_budget() {
    let (mut world, budget) = with_budget(4 * MIB);
    let (_, error) = fill(|group| {
        try_commit(&mut world, "app", &group.to_string(), 0).unwrap();
        try_pending(&mut world, "app", group, commit(&group.to_string(), "t", 0, 2))
    });
    assert!(!error.is_over_share(), "{error}");
    assert!((90..92).contains(&(100 * budget.usage().active / MIB)));
}

#[test]
fn idle_groups_of_another_principal_do_not_block_new_offsets_after_a_failover() {
    let (mut world, _) = with_budget(4 * MIB);
    for partition in 0..400 {
        try_commit(&mut world, "app", "g", partition).unwrap();
    }
    fill(|group| try_commit(&mut world, "greedy", &group.to_string(), 0));
    world.reload();
    attach(&mut world, 4 * MIB);
    let (accepted, error) = fill(|partition| try_commit(&mut world, "app", "g", partition));
    assert!(accepted > 420 && !error.is_over_share(), "after {accepted}: {error}");
    try_commit(&mut world, "app", "new", 0).unwrap();
}

#[test]
fn a_group_of_10_000_members_and_100_000_offsets_fits_by_default() {
    let (mut world, _) = with_budget(crate::config::testing::config(&[]).memory.group_bytes);
    world.create_topic("t", 10_000);
    let mut all = commit("g", "t", 0, 1);
    all.offsets = (0..100_000).map(|partition| CommitOffset { partition, ..all.offsets[0].clone() }).collect();
    for member in 0..10_000 {
        send(&mut world, "g", join(&format!("{member:036}"), "t")).unwrap();
    }
    try_pending(&mut world, "app", 1, all).unwrap();
    world.shard.end_transaction(1, true);
    world.run_jobs();
    assert_eq!(assigned(&mut world, "g", &"0".repeat(36)), 1);
}
