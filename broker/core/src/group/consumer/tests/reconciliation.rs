//! Members approach their target assignment. Numbers in the comments are Kafka's issues.

use super::*;
use crate::group::classic::StateName;

#[test]
fn a_partition_moves_only_after_its_owner_has_revoked_it() {
    let (mut world, all) = with_topic(2);
    assert_eq!(send(&mut world, join("a", &["t"])), (2, Some(all.clone())));
    assert_eq!(send(&mut world, join("b", &["t"])), (3, Some(vec![])));
    let (epoch, kept) = send(&mut world, beat("a", 2));
    let kept = kept.unwrap();
    assert_eq!((epoch, kept.len(), describe(&world).state), (2, 1, StateName::Reconciling));
    assert_eq!(send(&mut world, beat("a", 2)), (2, None), "null confirms nothing");
    assert_eq!(send(&mut world, owning("a", 2, &all)), (2, None));
    assert_eq!(send(&mut world, beat("b", 3)), (3, None));
    assert_eq!(send(&mut world, owning("a", 2, &kept)).0, 3);
    let moved: Vec<_> = all.into_iter().filter(|partition| !kept.contains(partition)).collect();
    assert_eq!(send(&mut world, beat("b", 3)), (3, Some(moved)));
    assert_eq!(describe(&world).state, StateName::Stable);
}

#[test]
fn a_steady_heartbeat_writes_nothing_and_only_a_full_one_gets_the_assignment() {
    let (mut world, all) = with_topic(2);
    send(&mut world, join("a", &["t"]));
    let written = world.log.len();
    assert_eq!(send(&mut world, beat("a", 2)), (2, None));
    let full = Heartbeat { member_epoch: 2, owned: Some(all.clone()), ..join("a", &["t"]) };
    assert_eq!(send(&mut world, full), (2, Some(all)));
    assert_eq!(world.log.len(), written);
}

#[test]
fn only_the_current_epoch_and_the_previous_one_after_a_lost_response_are_accepted() {
    let (mut world, all) = with_topic(1);
    assert_eq!(try_send(&mut world, beat("a", 1)), Err(GroupError::GroupIdNotFound));
    send(&mut world, join("a", &["t"]));
    assert_eq!(try_send(&mut world, beat("x", 2)), Err(GroupError::UnknownMemberId));
    send(&mut world, join("b", &[]));
    assert_eq!(send(&mut world, beat("a", 2)).0, 3);
    assert_eq!(send(&mut world, owning("a", 2, &all)), (3, Some(all.clone())));
    for request in [beat("a", 4), beat("a", 2), owning("a", 1, &all), owning("a", 2, &[(all[0].0, 9)])] {
        assert!(matches!(try_send(&mut world, request), Err(GroupError::FencedMemberEpoch(_))));
    }
}

/// KAFKA-19233
#[test]
fn a_known_member_may_rejoin_with_epoch_zero_and_gets_its_assignment() {
    let (mut world, all) = with_topic(2);
    send(&mut world, join("a", &["t"]));
    assert_eq!(send(&mut world, join("a", &["t"])), (2, Some(all)));
}

/// KAFKA-19974
#[test]
fn a_member_that_confirms_one_revocation_keeps_its_epoch_if_another_is_due() {
    let (mut world, _) = with_topic(6);
    send(&mut world, join("a", &["t"]));
    send(&mut world, join("b", &["t"]));
    let kept = send(&mut world, beat("a", 2)).1.unwrap();
    send(&mut world, join("c", &["t"]));
    let (epoch, kept) = send(&mut world, owning("a", 2, &kept));
    let kept = kept.unwrap();
    assert_eq!((epoch, kept.len()), (2, 2));
    assert_eq!(send(&mut world, owning("a", 2, &kept)).0, 4);
}

/// KAFKA-19449
#[test]
fn a_partition_that_returns_to_its_revoking_owner_is_assigned_with_the_confirmation() {
    let (mut world, all) = with_topic(2);
    send(&mut world, join("a", &["t"]));
    send(&mut world, join("b", &["t"]));
    let kept = send(&mut world, beat("a", 2)).1.unwrap();
    send(&mut world, beat("b", -1));
    assert_eq!(send(&mut world, owning("a", 2, &kept)), (4, Some(all)));
}

/// KAFKA-19431
#[test]
fn a_topic_leaves_the_assignment_at_once_if_a_revoking_member_unsubscribes() {
    let (mut world, all) = with_topic(2);
    send(&mut world, join("a", &["t"]));
    send(&mut world, join("b", &["t"]));
    send(&mut world, beat("a", 2));
    let unsubscribe = Heartbeat { topics: names(&[]), ..owning("a", 2, &all) };
    assert_eq!(send(&mut world, unsubscribe), (2, Some(vec![])));
    assert_eq!(send(&mut world, beat("b", 3)), (4, Some(vec![])), "a still owns both");
    send(&mut world, owning("a", 2, &[]));
    assert_eq!(send(&mut world, beat("b", 4)), (4, Some(all)));
}

#[test]
fn topics_that_are_created_grown_or_recreated_between_heartbeats_are_assigned() {
    let mut world = World::new();
    assert_eq!(send(&mut world, join("a", &["t"])), (2, Some(vec![])));
    let id = world.create_topic("t", 1);
    assert_eq!(send(&mut world, beat("a", 2)), (3, Some(vec![(id, 0)])));
    world.create_topic("other", 1);
    assert_eq!(send(&mut world, beat("a", 3)), (3, None));
    world.create_topic("t", 2);
    assert_eq!(send(&mut world, beat("a", 3)), (4, Some(vec![(id, 0), (id, 1)])));
    world.delete_topic("t");
    let new_id = world.create_topic("t", 1);
    assert_eq!(send(&mut world, beat("a", 4)), (4, Some(vec![])));
    assert_eq!(send(&mut world, owning("a", 4, &[])), (5, Some(vec![(new_id, 0)])));
}

#[test]
fn a_large_group_is_assigned_outside_the_lock_and_sees_a_topic_created_meanwhile() {
    let (mut world, all) = with_topic(6000);
    assert_eq!(send(&mut world, join("a", &["t", "late"])), (1, Some(vec![])));
    world.create_topic("late", 1);
    assert_eq!(send(&mut world, beat("a", 1)), (1, None));
    assert_eq!((world.jobs.len(), describe(&world).state), (1, StateName::Assigning));
    world.run_jobs();
    world.advance(1000);
    assert_eq!(send(&mut world, beat("a", 1)), (2, Some(all)));
    world.run_jobs();
    assert_eq!(send(&mut world, beat("a", 2)).1.unwrap().len(), 6001);
}

#[test]
fn a_member_that_never_revokes_is_removed_after_its_rebalance_timeout() {
    let (mut world, all) = with_topic(2);
    send(&mut world, join("a", &["t"]));
    send(&mut world, join("b", &["t"]));
    send(&mut world, beat("a", 2));
    world.advance(i64::from(REBALANCE_MS) - 1);
    send(&mut world, owning("a", 2, &all));
    world.advance(1);
    assert_eq!(try_send(&mut world, beat("a", 2)), Err(GroupError::UnknownMemberId));
    assert_eq!(send(&mut world, beat("b", 3)), (4, Some(all)));
}

#[test]
fn the_session_timeout_is_that_of_the_group() {
    let (mut world, _) = with_topic(1);
    world.set_group_config(GROUP, "consumer.session.timeout.ms", "50000");
    send(&mut world, join("a", &["t"]));
    world.advance(49_999);
    assert_eq!(describe(&world).members.len(), 1);
    world.advance(1);
    assert_eq!((describe(&world).state, world.timers.len()), (StateName::Empty, 0));
}

#[test]
fn heartbeat_intervals_are_short_for_waiting_members_and_for_small_populations() {
    let (mut world, _) = with_topic(2);
    let interval = |world: &mut World, request: Heartbeat| try_send(world, request).unwrap().heartbeat_interval_ms;
    assert_eq!(interval(&mut world, join("a", &["t"])), 500);
    assert_eq!(interval(&mut world, join("b", &["t"])), 100);
    world.advance(10_000);
    assert_eq!(interval(&mut world, beat("b", 3)), 500, "a long wait backs off");
    send(&mut world, beat("b", -1));
    let members = world.config.environment.members.clone();
    assert_eq!(members.fetch_add(9_999, std::sync::atomic::Ordering::Relaxed), 1);
    assert_eq!(interval(&mut world, beat("a", 2)), 5000);
    members.fetch_sub(9_999, std::sync::atomic::Ordering::Relaxed);
    world.set_group_config(GROUP, "consumer.heartbeat.interval.ms", "6000");
    assert_eq!(interval(&mut world, beat("a", 4)), 6000);
}

#[test]
fn a_client_that_uses_the_interval_as_a_timeout_always_gets_the_configured_one() {
    let (mut world, _) = with_topic(2);
    let interval = |world: &mut World, request: Heartbeat| {
        try_send(world, Heartbeat { interval_is_timeout: true, ..request }).unwrap().heartbeat_interval_ms
    };
    assert_eq!(interval(&mut world, join("a", &["t"])), 5000);
    assert_eq!(interval(&mut world, join("b", &["t"])), 5000, "it waits for a partition");
    world.set_group_config(GROUP, "consumer.heartbeat.interval.ms", "6000");
    assert_eq!(interval(&mut world, beat("b", 3)), 6000);
}
