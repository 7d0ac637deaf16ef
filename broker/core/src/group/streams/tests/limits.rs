use super::*;
use crate::budget::Budget;
use crate::group::streams::endpoints::{EndpointList, Entry};
use crate::group::streams::records::Endpoint;
use crate::group::streams::topology::KeyValue;

fn at(host: &str, request: Heartbeat) -> Heartbeat {
    Heartbeat { endpoint: Some(Endpoint::default().with_host(host.into())), ..request }
}

fn endpoints(world: &mut World, request: Heartbeat) -> EndpointList {
    send(world, request).endpoints.unwrap()
}

fn pairs(keys: impl IntoIterator<Item = usize>) -> Vec<KeyValue> {
    keys.into_iter().map(|key| KeyValue::default().with_key(key.to_string().into())).collect()
}

#[test]
fn a_heartbeat_rebuilds_only_the_entry_of_its_own_endpoint() {
    let mut world = world(8);
    world.set_group_config(GROUP, "streams.initial.rebalance.delay.ms", "3000");
    let members = ["a", "b", "c", "d"];
    let [.., mut last] = members.map(|member| endpoints(&mut world, at(member, join(member))));
    world.advance(3000);
    for (position, member) in members.into_iter().enumerate() {
        let next = endpoints(&mut world, at(member, join(member)));
        let rebuilt: Vec<usize> = (0..4).filter(|&entry| !Arc::ptr_eq(&last.0[entry], &next.0[entry])).collect();
        assert_eq!(rebuilt, [position]);
        last = next;
    }
    assert!(last.entries().all(|entry| entry.active[0].1.len() == 2));

    let moved = endpoints(&mut world, at("b", join("a")));
    assert_eq!(moved.entries().map(|entry| entry.active[0].1.len()).collect::<Vec<_>>(), [4, 2, 2]);
}

#[test]
fn the_partitions_of_tasks_with_many_inputs_are_not_retained() {
    let (mut world, inputs) = (world(1), ["a", "b", "c", "d", "e"]);
    for topic in inputs {
        world.create_topic(topic, 2);
    }
    let wide = topology(vec![subtopology("0", &inputs, &[], &[], &[])]);
    let list = endpoints(&mut world, at("host", Heartbeat { topology: Some(wide), ..join("a") }));
    assert!(matches!(*list.0[0], Entry::Compact { .. }));
    assert_eq!(list.entries().next().unwrap().active, inputs.map(|topic| (Arc::<str>::from(topic), vec![0, 1])));
}

#[test]
fn hosts_and_tags_are_limited() {
    let mut world = world(1);
    let tagged = |tags| Heartbeat { client_tags: Some(tags), ..join("a") };
    send(&mut world, at(&"h".repeat(255), tagged(pairs(0..16))));
    for request in [at(&"h".repeat(256), beat("a", 2)), tagged(pairs(0..17)), tagged(pairs([1, 2, 1]))] {
        assert!(matches!(try_send(&mut world, request), Err(GroupError::InvalidRequest(_))));
    }
}

#[test]
fn a_topic_config_cannot_be_repeated() {
    let mut repeating = table();
    repeating.subtopologies[0].changelog_topics[0].configs = pairs([1, 1]);
    assert!(repeating.validate().unwrap_err().contains("more than once"));
}

#[test]
fn each_reported_field_starts_an_epoch_only_when_it_changes() {
    let changes: [fn(&mut Heartbeat); 7] = [
        |it| it.rack_id = Some("rack".into()),
        |it| it.client_id = "client".into(),
        |it| it.client_host = "host".into(),
        |it| it.rebalance_timeout_ms = Some(1),
        |it| it.process_id = Some("other".into()),
        |it| it.endpoint = Some(Endpoint::default()),
        |it| it.client_tags = Some(pairs([1])),
    ];
    for change in changes {
        let mut world = world(1);
        send(&mut world, join("a"));
        for mut request in [beat("a", 2), beat("a", 3)] {
            change(&mut request);
            assert_eq!(send(&mut world, request).member_epoch, 3);
        }
    }
}

#[test]
fn a_heartbeat_that_cannot_write_still_extends_the_session() {
    let mut world = world(1);
    send(&mut world, join("a"));
    world.set_group_config(GROUP, "streams.num.standby.replicas", "1");
    world.config.environment.has_min_isr = false;
    for _ in 0..3 {
        world.advance(30_000);
        assert!(matches!(try_send(&mut world, beat("a", 2)), Err(GroupError::NotAvailable(_))));
    }
    world.config.environment.has_min_isr = true;
    assert_eq!(send(&mut world, beat("a", 2)).member_epoch, 3);
}

#[test]
fn a_group_without_members_holds_none_of_the_memory_for_members() {
    let (mut world, budget) = (world(2), Budget::new("group.state.max.bytes", 1 << 20));
    world.shard.attach(&budget);
    send(&mut world, join("a"));
    assert!(budget.usage().active > 0);
    send(&mut world, beat("a", -1));
    assert_eq!(budget.usage().active, 0);

    world.config.environment.has_min_isr = false;
    assert!(try_send(&mut world, join("a")).is_err());
    assert_eq!(budget.usage().active, 0, "after a rejected join");
    world.config.environment.has_min_isr = true;
    world.reload();
    world.shard.attach(&budget);
    assert_eq!(budget.usage().active, 0, "after a failover");

    assert_eq!(try_send(&mut world, beat("a", 2)), Err(GroupError::UnknownMemberId));
    assert_eq!(describe(&world).topology.unwrap().subtopologies[0].changelog_topics[0].partitions, 2);
    world.create_topic("in", 3);
    world.create_topic("changelog", 3);
    assert_eq!(send(&mut world, join("a")).assignment, Some(tasks(&[0, 1, 2], &[])));
}

#[test]
fn the_topics_of_a_topology_are_charged_before_its_member_is_accepted() {
    let (mut world, budget) = (world(1), Budget::new("group.state.max.bytes", 1 << 20));
    world.shard.attach(&budget);
    let sources = (0..800).map(|number| Arc::from(number.to_string())).collect();
    let wide = topology(vec![Subtopology::default().with_source_topics(sources)]);
    let error = try_send(&mut world, Heartbeat { topology: Some(wide), ..join("a") }).unwrap_err();
    assert!(error.to_string().contains("group.state.max.bytes"), "{error}");
    assert_eq!((budget.usage().active, world.log.len()), (0, 0));
}
