use super::*;
use crate::group::classic::StateName;
use crate::group::streams::records::Endpoint;
use crate::group::streams::topology::CopartitionGroup;

#[test]
fn a_task_moves_only_after_its_owner_has_revoked_it() {
    let mut world = world(2);
    let first = send(&mut world, join("a"));
    assert_eq!((first.member_epoch, first.assignment), (2, Some(tasks(&[0, 1], &[]))));
    let waiting = send(&mut world, join("b"));
    assert_eq!((waiting.member_epoch, waiting.assignment), (3, Some(Tasks::default())));
    let revoking = send(&mut world, beat("a", 2));
    assert_eq!((revoking.member_epoch, revoking.assignment), (2, Some(tasks(&[0], &[]))));
    assert_eq!(send(&mut world, beat("a", 2)).member_epoch, 2, "a heartbeat without tasks confirms nothing");
    assert_eq!(send(&mut world, beat("b", 3)).assignment, None);
    assert_eq!(describe(&world).state, StateName::Reconciling);

    assert_eq!(send(&mut world, owning("a", 2, tasks(&[0], &[]))).member_epoch, 3);
    let settled = send(&mut world, beat("b", 3));
    assert_eq!(settled.assignment, Some(tasks(&[1], &[])));
    assert_eq!(describe(&world).state, StateName::Stable);
    assert!(waiting.heartbeat_interval_ms < settled.heartbeat_interval_ms);
}

/// KAFKA-19233.
#[test]
fn a_known_member_may_rejoin_with_epoch_zero_and_gets_its_assignment() {
    let mut world = world(2);
    let first = send(&mut world, join("a"));
    let again = send(&mut world, join("a"));
    assert_eq!((again.member_epoch, again.assignment), (first.member_epoch, Some(tasks(&[0, 1], &[]))));
}

#[test]
fn only_the_previous_epoch_with_assigned_tasks_is_accepted() {
    let mut world = world(1);
    send(&mut world, join("a"));
    world.create_topic("in", 2);
    world.create_topic("changelog", 2);
    assert_eq!(send(&mut world, beat("a", 2)).member_epoch, 3);
    // That response was lost.
    let repeated = send(&mut world, owning("a", 2, tasks(&[0], &[])));
    assert_eq!((repeated.member_epoch, repeated.assignment), (3, Some(tasks(&[0, 1], &[]))));
    for request in [beat("a", 2), beat("a", 4), owning("a", 1, Tasks::default())] {
        assert!(matches!(try_send(&mut world, request), Err(GroupError::FencedMemberEpoch(_))));
    }
    assert_eq!(try_send(&mut world, beat("b", 3)), Err(GroupError::UnknownMemberId));
}

#[test]
fn a_member_that_never_revokes_is_removed_after_its_rebalance_timeout() {
    let mut world = world(2);
    send(&mut world, join("a"));
    send(&mut world, join("b"));
    for _ in 0..4 {
        send(&mut world, owning("a", 2, tasks(&[0, 1], &[])));
        world.advance(i64::from(REBALANCE_TIMEOUT_MS) / 4);
    }
    assert_eq!(try_send(&mut world, beat("a", 2)), Err(GroupError::UnknownMemberId));
    assert_eq!(send(&mut world, beat("b", 3)).assignment, Some(tasks(&[0, 1], &[])));
}

#[test]
fn sessions_follow_the_group_setting_and_restart_after_a_failover() {
    let mut world = world(1);
    world.set_group_config(GROUP, "streams.session.timeout.ms", "50000");
    send(&mut world, join("a"));
    world.advance(49_999);
    world.reload();
    world.advance(49_999);
    assert_eq!(describe(&world).members.len(), 1);
    world.advance(1);
    assert_eq!(describe(&world).state, StateName::Empty);
}

/// KAFKA-19926.
#[test]
fn the_initial_delay_applies_whenever_the_group_was_empty() {
    let mut world = world(2);
    world.set_group_config(GROUP, "streams.initial.rebalance.delay.ms", "3000");
    for _ in 0..2 {
        let first = send(&mut world, join("a"));
        assert_eq!((codes(&first), first.heartbeat_interval_ms), (vec![StatusCode::AssignmentDelayed], 3000));
        assert_eq!(first.assignment, Some(Tasks::default()));
        world.advance(2999);
        let second = send(&mut world, join("b"));
        assert_eq!(describe(&world).state, StateName::Assigning);
        world.advance(1);
        let assigned = send(&mut world, beat("b", second.member_epoch));
        assert_eq!((assigned.statuses, assigned.assignment), (vec![], Some(tasks(&[1], &[]))));
        send(&mut world, beat("a", -1));
        send(&mut world, beat("b", -1));
    }
}

#[test]
fn standbys_follow_the_group_setting_and_take_over_without_a_revocation() {
    let mut world = world(2);
    send(&mut world, join("a"));
    send(&mut world, join("b"));
    assert_eq!(settle(&mut world).members[0].assigned, tasks(&[0], &[]));
    world.set_group_config(GROUP, "streams.num.standby.replicas", "1");
    let group = settle(&mut world);
    assert_eq!(group.members[0].assigned, tasks(&[0], &[1]));
    send(&mut world, beat("b", -1));
    assert_eq!(send(&mut world, beat("a", group.group_epoch)).assignment, Some(tasks(&[0, 1], &[])));
}

#[test]
fn a_shutdown_request_holds_until_the_group_is_empty() {
    let mut world = world(1);
    send(&mut world, join("a"));
    send(&mut world, join("b"));
    send(&mut world, Heartbeat { shutdown: true, ..beat("a", -1) });
    assert_eq!(codes(&send(&mut world, beat("b", 3))), [StatusCode::ShutdownApplication]);
    send(&mut world, beat("b", -1));
    assert_eq!(codes(&send(&mut world, join("a"))), []);
}

#[test]
fn endpoints_are_sent_when_they_change_and_after_a_failover() {
    let mut world = world(2);
    let endpoint = Endpoint::default().with_host("a.test".into()).with_port(80);
    let joined = send(&mut world, Heartbeat { endpoint: Some(endpoint.clone()), ..join("a") });
    let all = joined.endpoints.unwrap();
    let first = all.entries().next().unwrap().into_owned();
    assert_eq!((&first.endpoint, &first.active), (&endpoint, &vec![("in".into(), vec![0, 1])]));
    let knowing = |endpoint_epoch| Heartbeat { endpoint_epoch, ..beat("a", 2) };
    assert_eq!(send(&mut world, knowing(joined.endpoint_epoch)).endpoints, None);
    world.advance(1000);
    world.reload();
    assert_eq!(send(&mut world, knowing(joined.endpoint_epoch)).endpoints, Some(all));

    let other = send(&mut world, join("b"));
    send(&mut world, beat("a", -1));
    let after = send(&mut world, Heartbeat { endpoint_epoch: other.endpoint_epoch, ..beat("b", 3) });
    assert_eq!(after.endpoints.unwrap().entries().count(), 0);
}

/// KAFKA-20782.
#[test]
fn the_threads_of_an_instance_share_one_endpoint_entry() {
    let mut world = world(2);
    let endpoint = Endpoint::default().with_host("a.test".into()).with_port(80);
    for thread in ["a1", "a2"] {
        send(&mut world, Heartbeat { endpoint: Some(endpoint.clone()), ..join(thread) });
    }
    let group = settle(&mut world);
    assert!(group.members.iter().all(|member| member.assigned.active.len() == 1));
    let all = send(&mut world, beat("a1", group.group_epoch)).endpoints.unwrap();
    let all: Vec<_> = all.entries().collect();
    assert_eq!((all.len(), &all[0].active), (1, &vec![("in".into(), vec![0, 1])]));
}

#[test]
fn a_member_may_send_the_sets_of_the_topology_in_another_order() {
    let joining = |member, ids: [&str; 2], groups: [[i16; 2]; 2]| {
        let groups = groups.map(|indexes| CopartitionGroup::default().with_source_topics(indexes.into()));
        let parts =
            ids.map(|id| subtopology(id, &["a", "b", "c"], &[], &[], &[]).with_copartition_groups(groups.to_vec()));
        Heartbeat { topology: Some(topology(parts.into())), ..join(member) }
    };
    let mut world = world(1);
    send(&mut world, joining("a", ["0", "1"], [[0, 1], [1, 2]]));
    send(&mut world, joining("b", ["1", "0"], [[2, 1], [1, 0]]));
    let changed = try_send(&mut world, joining("c", ["0", "1"], [[0, 1], [0, 2]]));
    assert!(matches!(changed, Err(GroupError::InvalidRequest(_))), "{changed:?}");
}

#[test]
fn a_full_group_admits_only_its_members() {
    let mut world = World::with(&[("group.streams.max.size", "1")]);
    send(&mut world, join("a"));
    assert_eq!(try_send(&mut world, join("b")), Err(GroupError::GroupMaxSizeReached));
    send(&mut world, join("a"));
}

#[test]
fn malformed_heartbeats_change_nothing() {
    let mut world = world(1);
    send(&mut world, join("a"));
    let written = world.log.len();
    let requests = [
        beat("", 2),
        beat("a", -2),
        owning("a", 2, tasks(&[7], &[])),
        Heartbeat { topology: Some(table()), ..beat("a", 2) },
        Heartbeat { topology: None, ..join("b") },
        Heartbeat { topology: Some(word_count()), ..join("b") },
        Heartbeat { rebalance_timeout_ms: None, ..join("b") },
        Heartbeat { owned: None, ..join("b") },
        Heartbeat { owned: Some(tasks(&[0], &[])), ..join("b") },
    ];
    for request in requests {
        let result = try_send(&mut world, request.clone());
        assert!(matches!(result, Err(GroupError::InvalidRequest(_))), "{request:?}: {result:?}");
    }
    assert_eq!(world.log.len(), written);
}

#[test]
fn a_large_group_is_assigned_outside_the_lock() {
    let mut world = world(3000);
    let waiting = send(&mut world, join("a"));
    assert_eq!(codes(&waiting), [StatusCode::AssignmentDelayed]);
    world.run_jobs();
    assert_eq!(send(&mut world, beat("a", waiting.member_epoch)).assignment.unwrap().active.len(), 3000);
}
