//! Members with a `group.instance.id`.

use super::*;

fn leave<'a>(member_id: &'a str, instance_id: &'a str) -> Heartbeat<'a> {
    Heartbeat { instance_id: Some(instance_id), ..beat(member_id, -2) }
}

/// The full group is KAFKA-20601.
#[test]
fn a_static_member_returns_to_a_full_group_with_its_assignment_and_no_new_epoch() {
    let mut world = World::with(&[("group.consumer.max.size", "1")]);
    let all = vec![(world.create_topic("t", 1), 0)];
    send(&mut world, static_join("a", "i", &["t"]));
    assert_eq!(try_send(&mut world, join("x", &["t"])), Err(GroupError::GroupMaxSizeReached));
    assert_eq!(try_send(&mut world, static_join("b", "i", &["t"])), Err(GroupError::UnreleasedInstanceId));
    assert_eq!(send(&mut world, leave("a", "i")), (-2, None));
    assert_eq!(send(&mut world, static_join("b", "i", &["t"])), (2, Some(all)));
    let named = |member_id, instance_id| Heartbeat { instance_id: Some(instance_id), ..beat(member_id, 2) };
    assert_eq!(try_send(&mut world, named("a", "i")), Err(GroupError::FencedInstanceId));
    assert_eq!(try_send(&mut world, named("b", "other")), Err(GroupError::UnknownMemberId));
    let before = describe(&world);
    world.reload();
    assert_eq!(describe(&world), before);
}

#[test]
fn a_static_member_that_does_not_return_times_out() {
    let (mut world, _) = with_topic(1);
    send(&mut world, static_join("a", "i", &["t"]));
    send(&mut world, leave("a", "i"));
    world.advance(SESSION_MS);
    assert!(describe(&world).members.is_empty());
}

/// KAFKA-20434
#[test]
fn returning_static_members_change_the_assignor_once_they_are_the_majority() {
    let (mut world, _) = with_topic(3);
    for id in ["a", "b", "c"] {
        send(&mut world, Heartbeat { assignor: Some("uniform"), ..static_join(id, id, &["t"]) });
    }
    for (old, new, assignor, epoch) in [("a", "x", "uniform", 4), ("b", "y", "range", 5)] {
        send(&mut world, leave(old, old));
        send(&mut world, Heartbeat { assignor: Some("range"), ..static_join(new, old, &["t"]) });
        let group = describe(&world);
        assert_eq!((group.assignor, group.assignment_epoch), (assignor, epoch));
    }
}
