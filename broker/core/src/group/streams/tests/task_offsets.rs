use super::*;
use crate::budget::Budget;
use crate::group::streams::member_settings::MemberSettings;
use crate::group::streams::task_offsets::TaskOffsets;
use crate::group::streams::topology::KeyValue;

fn report(world: &mut World, request: Heartbeat, offsets: &[(i32, i64)]) {
    let offsets = TaskOffsets::new(offsets.iter().map(|&(partition, offset)| ("0", partition, offset))).unwrap();
    send(world, Heartbeat { task_offsets: Some(offsets), ..request });
}

#[test]
fn after_a_restart_each_task_goes_to_the_member_with_the_most_local_state() {
    let mut world = world(3);
    world.set_group_config(GROUP, "streams.initial.rebalance.delay.ms", "3000");
    report(&mut world, join("a"), &[(0, 5), (1, 70), (9, 1)]);
    report(&mut world, join("b"), &[]);
    report(&mut world, join("c"), &[(0, 90)]);
    world.advance(3000);
    let assigned: Vec<Tasks> = settle(&mut world).members.into_iter().map(|member| member.assigned).collect();
    assert_eq!(assigned, [tasks(&[1], &[]), tasks(&[2], &[]), tasks(&[0], &[])]);
}

#[test]
fn offsets_are_charged_and_are_discarded_if_they_do_not_fit() {
    let (mut world, budget) = (world(1), Budget::new("group.state.max.bytes", 1 << 20));
    world.shard.attach(&budget);
    send(&mut world, join("a"));
    let (base, written) = (budget.usage().active, world.log.len());
    for (count, kept) in [(100, 100), (20_000, 0), (10, 10)] {
        report(&mut world, beat("a", 2), &(0..count).map(|partition| (partition, 1)).collect::<Vec<_>>());
        let progress = world.shard.streams_progress(GROUP).unwrap().remove(0);
        assert_eq!((progress.offsets.entries().len(), budget.usage().active), (kept, base + progress.bytes()));
    }
    assert_eq!(world.log.len(), written);
    send(&mut world, beat("a", -1));
    assert_eq!(budget.usage().active, 0);
}

#[test]
fn a_member_gets_the_settings_of_its_group_or_else_of_the_broker() {
    let mut world = World::with(&[
        ("group.streams.min.task.offset.interval.ms", "100"),
        ("group.streams.task.offset.interval.ms", "200"),
        ("group.streams.acceptable.recovery.lag", "7"),
        ("group.streams.rack.aware.assignment.tags", "zone, rack"),
    ]);
    let settings = |world: &mut World| {
        let request = Heartbeat { client_tags: Some(vec![KeyValue::default().with_key("zone".into())]), ..join("a") };
        let response = send(world, Heartbeat { wants_settings: true, ..request });
        let MemberSettings { task_offset_interval_ms, acceptable_recovery_lag, missing_tags } =
            response.settings.unwrap();
        (task_offset_interval_ms, acceptable_recovery_lag, missing_tags)
    };
    assert_eq!(settings(&mut world), (200, 7, vec!["rack".to_owned()]));
    world.set_group_config(GROUP, "streams.task.offset.interval.ms", "1");
    world.set_group_config(GROUP, "streams.acceptable.recovery.lag", "8");
    world.set_group_config(GROUP, "streams.rack.aware.assignment.tags", "zone");
    assert_eq!(settings(&mut world), (100, 8, Vec::new()));
}
