use super::*;
use crate::group::classic::StateName;

/// Two settled instances with one task each, of which `a1` is the static member `a`.
fn pair() -> (World, Description) {
    let mut world = world(2);
    send_as(&mut world, "a", join("a1")).unwrap();
    send(&mut world, join("b"));
    let group = settle(&mut world);
    (world, group)
}

#[test]
fn a_restarted_member_gets_its_tasks_back_without_a_rebalance_even_after_a_failover() {
    let (mut world, before) = pair();
    world.set_group_config(GROUP, "streams.initial.rebalance.delay.ms", "3000");
    assert_eq!(send_as(&mut world, "a", beat("a1", -2)).unwrap().member_epoch, -2);
    world.reload();
    assert_eq!(send(&mut world, beat("b", before.group_epoch)).assignment, None);

    let joined = send_as(&mut world, "a", Heartbeat { client_host: "new".into(), ..join("a2") }).unwrap();
    assert_eq!(joined.member_epoch, before.group_epoch);
    assert_eq!(joined.assignment.unwrap(), before.members[0].assigned);
    world.compact();
    world.reload();
    let after = describe(&world);
    assert_eq!((after.state, after.members.len()), (StateName::Stable, 2));
    assert_eq!((&*after.members[0].id, &*after.members[0].profile.client_host), ("a2", "new"));
    assert_eq!(send_as(&mut world, "a", beat("a1", before.group_epoch)), Err(GroupError::FencedInstanceId));
}

#[test]
fn an_instance_id_belongs_to_one_running_member() {
    let (mut world, group) = pair();
    assert_eq!(send_as(&mut world, "a", join("a2")), Err(GroupError::UnreleasedInstanceId));
    assert_eq!(send_as(&mut world, "a", beat("b", -2)), Err(GroupError::FencedInstanceId));
    assert_eq!(send_as(&mut world, "c", beat("a1", -1)), Err(GroupError::UnknownMemberId));
    assert_eq!(send_as(&mut world, "a", join("a1")).unwrap().member_epoch, group.group_epoch, "after a lost response");

    send_as(&mut world, "a", beat("a1", -2)).unwrap();
    assert!(send_as(&mut world, "a", Heartbeat { topology: Some(word_count()), ..join("a2") }).is_err());
    assert!(send_as(&mut world, "a", join("a3")).is_ok(), "the rejected join has not taken the instance id");
}

#[test]
fn the_tasks_of_a_member_that_does_not_return_move_after_its_session() {
    let (mut world, group) = pair();
    send_as(&mut world, "a", beat("a1", -2)).unwrap();
    world.advance(30_000);
    assert_eq!(send(&mut world, beat("b", group.group_epoch)).assignment, None);
    world.advance(30_000);
    assert_eq!(send(&mut world, beat("b", group.group_epoch)).assignment, Some(tasks(&[0, 1], &[])));
}

#[test]
fn a_member_does_not_inherit_tasks_that_its_new_process_has() {
    let (mut world, _) = pair();
    world.set_group_config(GROUP, "streams.num.standby.replicas", "1");
    let before = settle(&mut world);
    send_as(&mut world, "a", beat("a1", -2)).unwrap();
    let joined = send_as(&mut world, "a", join("b2")).unwrap();
    assert_eq!((joined.member_epoch, joined.assignment), (before.group_epoch + 1, Some(Tasks::default())));
    assert!(settle(&mut world).members.iter().all(|member| member.assigned.len() == 1));
}

#[test]
fn a_member_that_is_replaced_while_the_assignor_runs_gets_its_tasks() {
    let mut world = world(2500);
    send_as(&mut world, "a", join("a1")).unwrap();
    send_as(&mut world, "a", beat("a1", -2)).unwrap();
    send_as(&mut world, "a", join("a2")).unwrap();
    for _ in 0..2 {
        world.run_jobs();
        settle(&mut world);
    }
    assert_eq!(describe(&world).members[0].assigned.len(), 2500);
}

#[test]
fn an_application_can_restart_after_a_requested_shutdown() {
    let (mut world, group) = pair();
    send_as(&mut world, "a", Heartbeat { shutdown: true, ..beat("a1", -2) }).unwrap();
    assert_eq!(codes(&send(&mut world, beat("b", group.group_epoch))), [StatusCode::ShutdownApplication]);
    send(&mut world, beat("b", -1));
    assert!(send_as(&mut world, "a", join("a2")).unwrap().statuses.is_empty());
}
