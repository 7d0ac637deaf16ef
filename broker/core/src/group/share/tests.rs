use std::collections::BTreeSet;

use uuid::Uuid;

use super::*;
use crate::group::Token;
use crate::group::modern::testing::World;

const GROUP: &str = "workers";
const TOKEN: Token = Token(1);

fn request(member: &str, member_epoch: i32, topics: Option<&[&str]>) -> Heartbeat {
    Heartbeat {
        token: TOKEN,
        member_id: member.into(),
        member_epoch,
        rack_id: None,
        client_id: "client".into(),
        client_host: "/127.0.0.1".into(),
        topics: topics.map(|topics| topics.iter().map(|name| Arc::from(*name)).collect()),
    }
}

fn send(world: &mut World, heartbeat: Heartbeat) -> Result<HeartbeatResult, GroupError> {
    world.step(|shard, step| shard.share_heartbeat(GROUP, heartbeat, step))
}

fn join(world: &mut World, member: &str) -> HeartbeatResult {
    send(world, request(member, 0, Some(&["jobs"]))).unwrap()
}

/// A heartbeat with the member's current epoch.
fn beat(world: &mut World, member: &str) -> HeartbeatResult {
    let members = describe(world).members;
    let epoch = members.iter().find(|known| &*known.id == member).unwrap().epoch;
    send(world, request(member, epoch, None)).unwrap()
}

fn describe(world: &World) -> DescribedShareGroup {
    world.shard.describe_share_group(GROUP).unwrap()
}

fn begin(world: &mut World, token: Token, job: &Job) -> Result<JobPlan, GroupError> {
    world.step(|shard, step| shard.begin_share_job(GROUP, token, job, step))
}

fn finish(world: &mut World, outcome: &JobOutcome) -> Result<(), GroupError> {
    world.step(|shard, step| shard.finish_share_job(GROUP, TOKEN, outcome, step))
}

fn success(plan: &JobPlan) -> JobOutcome {
    JobOutcome { deleted: plan.delete.clone(), initialized: plan.initialize.clone(), is_complete: true }
}

fn run(world: &mut World, job: &Job) -> JobPlan {
    let plan = begin(world, TOKEN, job).unwrap();
    finish(world, &success(&plan)).unwrap();
    plan
}

fn partitions(topic: Uuid, indexes: impl IntoIterator<Item = i32>) -> Assignment {
    Assignment::from([(topic, indexes.into_iter().collect())])
}

/// A group whose member `a` has both partitions of `jobs`.
fn stable() -> (World, Uuid) {
    let mut world = World::new();
    let topic = world.create_topic("jobs", 2);
    let joined = join(&mut world, "a");
    assert_eq!((joined.starts_job, joined.assignment), (true, Some(Assignment::new())));
    assert_eq!(run(&mut world, &Job::Initialize).initialize, partitions(topic, 0..2));
    assert_eq!(beat(&mut world, "a").assignment, Some(partitions(topic, 0..2)));
    (world, topic)
}

#[test]
fn a_stable_members_heartbeat_writes_nothing() {
    let (mut world, _) = stable();
    let before = world.log.len();
    let result = beat(&mut world, "a");
    assert_eq!((result.assignment, result.starts_job, world.log.len()), (None, false, before));
}

/// KAFKA-19233
#[test]
fn a_known_member_that_sends_epoch_0_gets_its_assignment() {
    let (mut world, topic) = stable();
    let epoch = describe(&world).group_epoch;
    let rejoined = join(&mut world, "a");
    assert_eq!((rejoined.member_epoch, rejoined.assignment), (epoch, Some(partitions(topic, 0..2))));
    assert_eq!(describe(&world).group_epoch, epoch);
}

#[test]
fn the_previous_epoch_repeats_the_assignment_and_other_epochs_are_fenced() {
    let (mut world, topic) = stable();
    let epoch = describe(&world).group_epoch;
    assert_eq!(send(&mut world, request("a", epoch - 1, None)).unwrap().assignment, Some(partitions(topic, 0..2)));
    for other in [epoch - 2, epoch + 1] {
        assert!(matches!(send(&mut world, request("a", other, None)), Err(GroupError::FencedMemberEpoch(_))));
    }
    assert_eq!(send(&mut world, request("b", epoch, None)), Err(GroupError::UnknownMemberId));
}

#[test]
fn a_topic_that_appears_or_grows_during_a_job_is_still_assigned() {
    let mut world = World::new();
    assert!(!join(&mut world, "a").starts_job);
    let topic = world.create_topic("jobs", 1);
    assert!(beat(&mut world, "a").starts_job);
    let plan = begin(&mut world, TOKEN, &Job::Initialize).unwrap();
    world.create_topic("jobs", 3);
    assert!(!beat(&mut world, "a").starts_job);
    finish(&mut world, &success(&plan)).unwrap();
    world.advance(1000);
    let result = beat(&mut world, "a");
    assert_eq!((result.starts_job, result.assignment), (true, Some(partitions(topic, [0]))));
    assert_eq!(run(&mut world, &Job::Initialize).initialize, partitions(topic, 1..3));
    assert_eq!(beat(&mut world, "a").assignment, Some(partitions(topic, 0..3)));
}

#[test]
fn new_partitions_and_their_initialization_share_an_epoch() {
    let (mut world, topic) = stable();
    let epoch = describe(&world).group_epoch;
    world.create_topic("jobs", 3);
    assert_eq!(beat(&mut world, "a").member_epoch, epoch);
    run(&mut world, &Job::Initialize);
    let result = beat(&mut world, "a");
    assert_eq!((result.member_epoch, result.assignment), (epoch + 1, Some(partitions(topic, 0..3))));
}

#[test]
fn retries_and_failovers_do_not_confuse_added_partitions_with_those_of_a_new_topic() {
    let mut world = World::new();
    let topic = world.create_topic("jobs", 2);
    join(&mut world, "a");
    assert_eq!(begin(&mut world, TOKEN, &Job::Initialize).unwrap().added, Assignment::new());
    finish(&mut world, &JobOutcome { initialized: partitions(topic, [0]), ..JobOutcome::default() }).unwrap();
    world.create_topic("jobs", 4);
    for _ in 0..2 {
        let plan = begin(&mut world, TOKEN, &Job::Initialize).unwrap();
        assert_eq!((plan.initialize, plan.added), (partitions(topic, 0..4), partitions(topic, 2..4)));
        world.reload();
    }
    run(&mut world, &Job::Initialize);
    assert_eq!(beat(&mut world, "a").assignment, Some(partitions(topic, 0..4)));
}

#[test]
fn a_new_epoch_does_not_repeat_an_unchanged_assignment() {
    let (mut world, _) = stable();
    let epoch = send(&mut world, request("b", 0, Some(&["other"]))).unwrap().member_epoch;
    let result = beat(&mut world, "a");
    assert_eq!((result.member_epoch, result.assignment), (epoch, None));
}

#[test]
fn a_recreated_topic_is_initialized_again() {
    let (mut world, _) = stable();
    world.delete_topic("jobs");
    let recreated = world.create_topic("jobs", 1);
    let result = beat(&mut world, "a");
    assert_eq!((result.starts_job, result.assignment), (true, Some(Assignment::new())));
    run(&mut world, &Job::Initialize);
    assert_eq!(world.shard.share_partitions(GROUP), partitions(recreated, [0]));
}

#[test]
fn initialization_is_retried_after_a_failure_a_timeout_and_a_failover() {
    let mut world = World::new();
    let topic = world.create_topic("jobs", 2);
    join(&mut world, "a");
    let plan = begin(&mut world, TOKEN, &Job::Initialize).unwrap();
    finish(&mut world, &JobOutcome { initialized: partitions(topic, [1]), ..JobOutcome::default() }).unwrap();
    let result = beat(&mut world, "a");
    assert_eq!((result.starts_job, result.assignment), (false, Some(partitions(topic, [1]))));
    for pause_ms in [1000, 31_000] {
        world.advance(pause_ms);
        assert!(beat(&mut world, "a").starts_job);
    }
    world.reload();
    assert!(finish(&mut world, &success(&plan)).is_err(), "the job of the former coordinator");
    assert!(beat(&mut world, "a").starts_job);
    run(&mut world, &Job::Initialize);
    assert_eq!(beat(&mut world, "a").assignment, Some(partitions(topic, 0..2)));
}

#[test]
fn a_loaded_group_keeps_its_assignment_while_it_verifies_its_state() {
    let (mut world, topic) = stable();
    let before = describe(&world);
    world.compact();
    world.reload();
    assert!(beat(&mut world, "a").starts_job);
    assert_eq!(run(&mut world, &Job::Initialize).initialize, partitions(topic, 0..2));
    assert!(!beat(&mut world, "a").starts_job);
    assert_eq!(describe(&world), before);
}

#[test]
fn a_silent_member_is_removed_after_the_groups_session_timeout() {
    let (mut world, topic) = stable();
    world.set_group_config(GROUP, "share.session.timeout.ms", "50000");
    join(&mut world, "b");
    beat(&mut world, "a");
    world.advance(49_000);
    beat(&mut world, "a");
    assert_eq!(describe(&world).members.len(), 2);
    world.advance(2000);
    assert_eq!(beat(&mut world, "a").assignment, Some(partitions(topic, 0..2)));
    assert_eq!(describe(&world).members.len(), 1);
}

#[test]
fn partitions_are_not_assigned_while_their_offsets_are_altered() {
    let (mut world, topic) = stable();
    let alter = Job::Alter(partitions(topic, [0]));
    assert_eq!(begin(&mut world, TOKEN, &alter), Err(GroupError::NonEmptyGroup));
    send(&mut world, request("a", -1, None)).unwrap();
    let plan = begin(&mut world, TOKEN, &alter).unwrap();
    assert_eq!(begin(&mut world, Token(2), &Job::DeleteAll), Err(GroupError::LoadInProgress));
    let joined = join(&mut world, "b");
    assert_eq!((joined.starts_job, joined.assignment), (false, Some(partitions(topic, [1]))));
    finish(&mut world, &success(&plan)).unwrap();
    assert_eq!(beat(&mut world, "b").assignment, Some(partitions(topic, 0..2)));
}

#[test]
fn a_group_is_deleted_only_after_its_state_even_across_a_failover() {
    let (mut world, topic) = stable();
    send(&mut world, request("a", -1, None)).unwrap();
    begin(&mut world, TOKEN, &Job::DeleteAll).unwrap();
    world.reload();
    let delete = |world: &mut World| world.step(|shard, step| shard.delete_group(&GROUP.into(), step));
    assert!(matches!(delete(&mut world), Err(GroupError::NotAvailable(_))));
    assert_eq!(run(&mut world, &Job::DeleteAll).delete, BTreeSet::from([topic]));
    delete(&mut world).unwrap();
    world.compact();
    assert_eq!(world.log, []);
}

#[test]
fn invalid_heartbeats_and_a_full_group_change_nothing() {
    let mut world = World::with(&[("group.share.max.size", "1")]);
    let jobs = Some(&["jobs"][..]);
    let long = "m".repeat(37);
    let invalid = [request("", 0, jobs), request(&long, 0, jobs), request("a", 0, Some(&[])), request("a", -2, jobs)];
    for heartbeat in invalid {
        assert!(matches!(send(&mut world, heartbeat), Err(GroupError::InvalidRequest(_))));
    }
    assert_eq!(send(&mut world, request("a", 3, jobs)), Err(GroupError::GroupIdNotFound));
    assert_eq!(world.log, []);
    join(&mut world, "a");
    let before = world.log.len();
    assert_eq!(send(&mut world, request("b", 0, jobs)), Err(GroupError::GroupMaxSizeReached));
    world.config.environment.has_min_isr = false;
    assert!(matches!(send(&mut world, request("a", 0, Some(&["other"]))), Err(GroupError::NotAvailable(_))));
    world.create_topic("other", 1);
    assert!(!beat(&mut world, "a").starts_job);
    assert_eq!(world.log.len(), before);
}

#[test]
fn the_record_of_initialized_partitions_has_the_layout_of_kafkas_schema() {
    let (world, topic) = stable();
    let key = [&[0, 15, 0, 7][..], GROUP.as_bytes()].concat();
    let value = world.log.iter().rfind(|record| record.key() == key).unwrap().value().unwrap();
    let initialized = [&[2][..], topic.as_bytes(), b"\x05jobs", &[3, 0, 0, 0, 0, 0, 0, 0, 1, 0]].concat();
    assert_eq!(value, [&[0, 0, 1][..], &initialized, &[1, 0]].concat());
}

#[test]
fn a_group_that_never_had_a_target_is_deleted_with_the_tombstones_that_kafka_requires() {
    use crate::group::records::{Part, Record};
    let mut world = World::new();
    let topic = world.create_topic("jobs", 1);
    run(&mut world, &Job::Alter(partitions(topic, [0])));
    run(&mut world, &Job::DeleteAll);
    world.step(|shard, step| shard.delete_group(&GROUP.into(), step)).unwrap();
    let tombstone = |part: Part| {
        world.log.iter().position(|it| matches!(it, Record::Modern(it) if it.part == part && it.value.is_none()))
    };
    assert!(tombstone(Part::TargetEpoch).unwrap() < tombstone(Part::Metadata).unwrap());
}
