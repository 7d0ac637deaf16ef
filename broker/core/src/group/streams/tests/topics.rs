use super::*;
use crate::group::classic::StateName;

/// KAFKA-19945.
#[test]
fn a_group_is_not_ready_until_its_source_and_internal_topics_exist() {
    let mut world = world(1);
    world.delete_topic("in");
    world.delete_topic("changelog");
    let first = send(&mut world, join("a"));
    assert_eq!((codes(&first), first.heartbeat_interval_ms), (vec![StatusCode::MissingSourceTopics], 5000));
    assert_eq!(describe(&world).state, StateName::NotReady);

    world.create_topic("in", 2);
    let second = send(&mut world, beat("a", first.member_epoch));
    assert_eq!(codes(&second), [StatusCode::MissingInternalTopics]);
    assert_eq!(*second.missing_topics, [internal("changelog").with_partitions(2)]);

    world.create_topic("changelog", 2);
    let third = send(&mut world, beat("a", second.member_epoch));
    assert_eq!((third.statuses, third.assignment), (vec![], Some(tasks(&[0, 1], &[]))));
    assert_eq!(describe(&world).topology.unwrap().subtopologies[0].changelog_topics[0].partitions, 2);
}

#[test]
fn tasks_are_revoked_when_a_source_topic_outgrows_its_changelog() {
    let mut world = world(1);
    send(&mut world, join("a"));
    world.create_topic("in", 2);
    let response = send(&mut world, beat("a", 2));
    assert_eq!(codes(&response), [StatusCode::IncorrectlyPartitionedTopics]);
    assert_eq!(response.assignment, Some(Tasks::default()));
}

#[test]
fn a_member_with_an_older_topology_gets_a_status() {
    let mut world = world(1);
    send(&mut world, Heartbeat { topology: Some(table().with_epoch(1)), ..join("a") });
    let stale = send(&mut world, Heartbeat { topology: Some(word_count()), ..join("b") });
    assert_eq!(codes(&stale), [StatusCode::StaleTopology]);
}

#[test]
fn a_topology_that_exceeds_a_record_creates_no_group() {
    let mut world = world(1);
    world.config.max_record_bytes = 2000;
    let many = (0..200).map(|id| subtopology(&id.to_string(), &["in"], &[], &[], &[])).collect();
    let result = try_send(&mut world, Heartbeat { topology: Some(topology(many)), ..join("a") });
    assert!(matches!(result, Err(GroupError::InvalidTopology(_))), "{result:?}");
    assert_eq!((world.log.len(), world.shard.group_type(GROUP)), (0, None));
}

#[test]
fn records_have_the_bytes_of_kafkas_schemas() {
    let mut world = world(1);
    send(&mut world, join("a"));
    let value = |record_type: u8| {
        let record = world.log.iter().rfind(|record| record.key()[..2] == [0, record_type]).unwrap();
        record.value().unwrap()[2..].to_vec()
    };
    let task = [2, 2, b'0', 2, 0, 0, 0, 0];
    assert_eq!(value(21), [&task[..], &[0, 1, 1, 0]].concat());
    let (epochs_and_state, assignment_epochs) = ([0, 0, 0, 2, 0, 0, 0, 0, 1], [1, 0, 5, 2, 0, 0, 0, 2]);
    assert_eq!(value(22), [&epochs_and_state[..], &task, &assignment_epochs, &[1, 1, 1, 1, 1, 0]].concat());
    assert_eq!(value(19), [0, 0, 1, 1, 0, 0, 0x27, 0x10, 0, 0, 0, 0, 2, b'a', 0xff, 1, 0]);
    assert_eq!(value(23), b"\0\0\0\0\x02\x020\x02\x03in\x01\x02\x0achangelog\0\0\0\0\0\0\x01\0\x01\x01\x01\0\0");
    assert_eq!(value(17)[12..], *b"\x02\0\x04\0\0\0\0\x01\x19\x02\x15num.standby.replicas\x020\0");
}
