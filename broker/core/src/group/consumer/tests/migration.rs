//! Classic members in a consumer group, and conversions in both directions.

use bytes::Bytes;
use uuid::Uuid;

use super::offsets::{commit, has_offset};
use super::regexes::join_matching;
use super::*;
use crate::group::classic::{Join, StateName, Sync};
use crate::group::consumer::embedded;
use crate::group::shard::CommitApi;
use crate::group::{Answer, GroupType, Joined, Token};

/// Joins as an eager consumer of a topic with a name of one character.
fn classic_join(world: &mut World, member_id: &str, instance_id: Option<&str>, topic: u8) -> Joined {
    join_with_subscription(world, member_id, instance_id, vec![0, 0, 0, 0, 0, 1, 0, 1, topic, 255, 255, 255, 255])
}

fn join_with_subscription(world: &mut World, member_id: &str, instance_id: Option<&str>, bytes: Vec<u8>) -> Joined {
    let join = Join {
        token: Token(1),
        member_id: member_id.into(),
        instance_id: instance_id.map(Arc::from),
        client_id: "old".into(),
        client_host: "/127.0.0.1".into(),
        session_timeout_ms: 30_000,
        rebalance_timeout_ms: REBALANCE_MS,
        protocol_type: "consumer".into(),
        protocols: vec![("range".into(), bytes.into())],
        fresh: Uuid::from_u128(world.log.len() as u128),
        requires_known_id: false,
        can_skip_assignment: true,
    };
    world.step(|shard, step| shard.join(&GROUP.into(), join, step));
    world.advance(0);
    match world.replies.remove(&Token(1)) {
        Some(Answer::Join(Ok(joined))) => joined,
        other => panic!("{other:?}"),
    }
}

fn classic_sync(world: &mut World, joined: &Joined, assignment: Bytes) -> Bytes {
    let sync = Sync {
        token: Token(2),
        member_id: joined.member_id.clone(),
        instance_id: None,
        generation: joined.generation,
        protocol_type: None,
        protocol: None,
        assignments: [(joined.member_id.clone(), assignment)].into(),
    };
    world.step(|shard, step| shard.sync(GROUP, sync, step));
    match world.replies.remove(&Token(2)) {
        Some(Answer::Sync(Ok(synced))) => synced.assignment,
        other => panic!("{other:?}"),
    }
}

fn classic_beat(world: &mut World, joined: &Joined) -> Result<(), GroupError> {
    world.step(|shard, step| shard.heartbeat(GROUP, &joined.member_id, None, joined.generation, step))
}

/// A classic group whose only member owns `all`.
fn start_classic(world: &mut World, all: &[Partition]) -> Joined {
    let held = all.iter().map(|partition| (*partition, 0)).collect();
    let assignment = embedded::encode_assignment(&held, &[0, 0], &world.config.environment.image);
    let joined = classic_join(world, "", None, b't');
    classic_sync(world, &joined, assignment);
    joined
}

#[test]
fn a_live_group_is_upgraded_and_downgraded_with_its_offsets() {
    let (mut world, all) = with_topic(2);
    let old = start_classic(&mut world, &all);
    commit(&mut world, CommitApi::Generations, &old.member_id, old.generation, all[0]).unwrap();
    assert_eq!(send(&mut world, join("new", &["t"])), (2, Some(vec![])));
    world.reload();
    assert_eq!(classic_beat(&mut world, &old), Err(GroupError::RebalanceInProgress));
    let old = classic_join(&mut world, &old.member_id, None, b't');
    assert_eq!((old.generation, &*old.leader), (2, ""));
    let bytes = classic_sync(&mut world, &old, Bytes::new());
    let mut owned = embedded::decode_assignment(&bytes, &world.config.environment.image).unwrap();
    assert_eq!(owned.len(), 1);
    owned.extend(send(&mut world, beat("new", 2)).1.unwrap());
    owned.sort();
    assert_eq!((owned, classic_beat(&mut world, &old)), (all, Ok(())));

    send(&mut world, beat("new", -1));
    assert_eq!(classic_beat(&mut world, &old), Err(GroupError::RebalanceInProgress));
    assert_eq!(classic_join(&mut world, &old.member_id, None, b't').leader, old.member_id);
    world.compact();
    world.reload();
    assert_eq!((world.shard.group_type(GROUP), has_offset(&world)), (Some(GroupType::Classic), true));
}

#[test]
fn a_rejected_upgrade_leaves_the_classic_group_as_it_was() {
    let with_user_data = Bytes::from_static(&[0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 7]);
    let long = "x".repeat(2000);
    let cases = [
        ("downgrade", Bytes::new(), "t", "because online upgrade is disabled."),
        ("upgrade", with_user_data, "t", "because an unsupported custom assignor is in use."),
        ("upgrade", Bytes::from_static(&[0]), "t", "protocol is malformed."),
        ("upgrade", Bytes::new(), long.as_str(), "does not fit"),
    ];
    for (policy, assignment, topic, reason) in cases {
        let mut world = World::with(&[("group.consumer.migration.policy", policy)]);
        world.config.max_record_bytes = 1500;
        let old = classic_join(&mut world, "", None, b't');
        classic_sync(&mut world, &old, assignment);
        let written = world.log.len();
        let error = try_send(&mut world, join("new", &[topic])).unwrap_err();
        assert!(error.to_string().contains(reason), "{error}");
        assert_eq!((world.log.len(), classic_beat(&mut world, &old)), (written, Ok(())));
    }
}

#[test]
fn an_empty_consumer_group_yields_to_a_classic_member() {
    let (mut world, _) = with_topic(1);
    send(&mut world, join("a", &["t"]));
    send(&mut world, beat("a", -1));
    assert_eq!(classic_join(&mut world, "", None, b't').generation, 1);
    assert_eq!(world.shard.group_type(GROUP), Some(GroupType::Classic));
}

#[test]
fn a_classic_member_that_does_not_rejoin_is_removed() {
    let (mut world, all) = with_topic(2);
    let old = start_classic(&mut world, &all);
    send(&mut world, join("new", &["t"]));
    for _ in 0..2 {
        assert_eq!(classic_beat(&mut world, &old), Err(GroupError::RebalanceInProgress));
        world.advance(i64::from(REBALANCE_MS) / 2);
    }
    assert_eq!(send(&mut world, beat("new", 2)), (3, Some(all)));
}

/// KAFKA-19720
#[test]
fn a_classic_static_member_removes_the_expression_of_the_member_that_it_replaces() {
    let (mut world, _) = with_topic(1);
    let other = world.create_topic("u", 1);
    send(&mut world, join("stays", &[]));
    send(&mut world, Heartbeat { instance_id: Some("i"), ..join_matching("a", "t") });
    world.run_jobs();
    send(&mut world, beat("a", 2));
    classic_join(&mut world, "", Some("i"), b'u');
    let member = describe(&world).members.into_iter().find(|member| member.is_classic).unwrap();
    assert_eq!((&*member.regex, partitions(&member.target).collect()), ("", vec![(other, 0)]));
    world.compact();
    assert!(world.log.iter().all(|record| record.key()[1] != 16));
}

/// KAFKA-19546
#[test]
fn a_classic_static_member_with_other_topics_gets_them_when_it_causes_a_downgrade() {
    let (mut world, _) = with_topic(1);
    let other = world.create_topic("u", 1);
    send(&mut world, static_join("a", "i", &["t"]));
    let joined = classic_join(&mut world, "", Some("i"), b'u');
    assert_eq!(world.shard.group_type(GROUP), Some(GroupType::Classic));
    // Kafka rebalances here. The member has been reassigned before the conversion, so that is not needed.
    let bytes = classic_sync(&mut world, &joined, Bytes::new());
    assert_eq!(embedded::decode_assignment(&bytes, &world.config.environment.image), Ok(vec![(other, 0)]));
}

/// KAFKA-20272
#[test]
fn classic_members_rejoin_only_when_the_target_is_ahead() {
    let (mut world, all) = with_topic(2);
    world.set_group_config(GROUP, "consumer.assignment.interval.ms", "1000");
    let old = start_classic(&mut world, &all);
    send(&mut world, join("a", &[]));
    let old = classic_join(&mut world, &old.member_id, None, b't');
    classic_sync(&mut world, &old, Bytes::new());
    send(&mut world, join("b", &["t"]));
    assert_eq!((describe(&world).state, classic_beat(&mut world, &old)), (StateName::Assigning, Ok(())));
    world.advance(1000);
    assert_eq!(classic_beat(&mut world, &old), Err(GroupError::RebalanceInProgress));
}

#[test]
fn an_upgrade_by_a_static_member_assigns_partitions_that_have_no_owner() {
    let (mut world, all) = with_topic(2);
    let assignment = embedded::encode_assignment(&[(all[0], 0)].into(), &[0, 0], &world.config.environment.image);
    let old = classic_join(&mut world, "", Some("i"), b't');
    classic_sync(&mut world, &old, assignment);
    assert_eq!(send(&mut world, static_join("new", "i", &["t"])).1, Some(all));
}

#[test]
fn an_upgrade_during_a_cooperative_rebalance_waits_for_owned_partitions() {
    let (mut world, _) = with_topic(2);
    // Version 1: subscribes to `t`, and owns its partitions 0 and 1.
    let mut subscription = vec![0, 1, 0, 0, 0, 1, 0, 1, b't', 255, 255, 255, 255];
    subscription.extend([0, 0, 0, 1, 0, 1, b't', 0, 0, 0, 2, 0, 0, 0, 0, 0, 0, 0, 1]);
    let old = join_with_subscription(&mut world, "", None, subscription);
    assert_eq!(send(&mut world, join("new", &["t"])), (2, Some(vec![])));
    classic_join(&mut world, &old.member_id, None, b't');
    assert_eq!(send(&mut world, beat("new", 2)).1.unwrap().len(), 1);
}

#[test]
fn the_rebalance_after_a_downgrade_survives_a_reload() {
    let (mut world, all) = with_topic(2);
    let old = start_classic(&mut world, &all);
    send(&mut world, join("new", &["t"]));
    let old = classic_join(&mut world, &old.member_id, None, b't');
    classic_sync(&mut world, &old, Bytes::new());
    send(&mut world, beat("new", -1));
    world.reload();
    assert_eq!(world.shard.group_type(GROUP), Some(GroupType::Classic));
    assert_eq!(classic_beat(&mut world, &old), Err(GroupError::RebalanceInProgress));
    assert_eq!(classic_join(&mut world, &old.member_id, None, b't').leader, old.member_id);
}
