use uuid::Uuid;

use super::*;
use crate::group::classic::Committer;
use crate::group::commit::{Commit, CommitApi, CommitOffset};
use crate::group::records::{GroupType, GroupValue, Record};
use crate::group::shard::FetchedOffset;

fn commit(world: &mut World, api: CommitApi, member: &str, epoch: i32, partition: i32) -> Result<(), GroupError> {
    let metadata = Arc::default();
    let offset =
        CommitOffset { topic: "in".into(), topic_id: Uuid::nil(), partition, offset: 7, leader_epoch: -1, metadata };
    let committer = Committer { member_id: member.into(), instance_id: None, generation: epoch };
    let commit = Commit { group: GROUP.into(), committer, retention_ms: None, offsets: vec![offset] };
    world.step(|shard, step| match api {
        CommitApi::Transaction => shard.commit_in_transaction(commit, step).map(drop),
        _ => shard.commit(api, commit, step).map(drop),
    })
}

fn has_offset(world: &World) -> bool {
    world.shard.fetch(GROUP, "in", 0, false) != FetchedOffset::Missing
}

#[test]
fn an_older_epoch_commits_only_the_tasks_that_it_had() {
    let mut world = world(1);
    send(&mut world, join("a"));
    world.create_topic("in", 2);
    world.create_topic("changelog", 2);
    assert_eq!(send(&mut world, beat("a", 2)).member_epoch, 3);
    world.reload();
    let stale = [
        (CommitApi::MemberEpochs, GroupError::StaleMemberEpoch),
        (CommitApi::Transaction, GroupError::StaleMemberEpoch),
    ];
    for (api, stale) in stale {
        assert_eq!(commit(&mut world, api, "a", 3, 1), Ok(()));
        assert_eq!(commit(&mut world, api, "a", 2, 0), Ok(()));
        assert_eq!(commit(&mut world, api, "a", 2, 1), Err(stale.clone()));
        assert_eq!(commit(&mut world, api, "a", 4, 0), Err(stale));
        assert_eq!(commit(&mut world, api, "b", 3, 0), Err(GroupError::UnknownMemberId));
    }
    assert_eq!(world.shard.admit_fetch(GROUP, "a", 3), Ok(()));
    assert_eq!(world.shard.admit_fetch(GROUP, "a", 2), Err(GroupError::StaleMemberEpoch));
    assert!(matches!(commit(&mut world, CommitApi::Generations, "a", 3, 0), Err(GroupError::UnsupportedVersion(_))));
}

/// It would take minutes if each offset scanned each repetition.
#[test]
fn repeated_inputs_and_offsets_do_not_multiply_the_cost_of_a_commit() {
    let mut world = world(1);
    let repeating = subtopology("0", &vec!["in"; 100_000], &[], &[], &[]);
    let topology = topology(vec![repeating, subtopology("1", &["in"], &[], &[], &[])]);
    for member in ["a", "b"] {
        send(&mut world, Heartbeat { topology: Some(topology.clone()), ..join(member) });
    }
    settle(&mut world);
    send(&mut world, Heartbeat { topology: Some(topology), ..join("c") });
    let group = settle(&mut world);
    let has_second = |tasks: &Tasks| tasks.active.iter().any(|task| &*task.subtopology == "1");
    let member = group.members.iter().find(|member| has_second(&member.assigned)).unwrap();
    let metadata = Arc::default();
    let offset =
        CommitOffset { topic: "in".into(), topic_id: Uuid::nil(), partition: 0, offset: 7, leader_epoch: -1, metadata };
    let committer = Committer { member_id: member.id.clone(), instance_id: None, generation: member.epoch - 1 };
    let commit = Commit { group: GROUP.into(), committer, retention_ms: None, offsets: vec![offset; 10_000] };
    assert!(world.step(|shard, step| shard.commit(CommitApi::MemberEpochs, commit, step)).is_ok());
}

#[test]
fn a_commit_without_a_member_needs_an_empty_group_or_a_transaction() {
    let mut world = world(1);
    send(&mut world, join("a"));
    assert_eq!(commit(&mut world, CommitApi::MemberEpochs, "", -1, 0), Err(GroupError::UnknownMemberId));
    assert_eq!(commit(&mut world, CommitApi::Transaction, "", -1, 0), Ok(()));
    send(&mut world, beat("a", -1));
    assert_eq!(commit(&mut world, CommitApi::Generations, "", -1, 0), Ok(()));
}

/// KAFKA-19372.
#[test]
fn offsets_and_the_group_expire_only_when_it_is_empty() {
    let mut world = world(1);
    world.config.offsets_retention_ms = 1000;
    send(&mut world, join("a"));
    commit(&mut world, CommitApi::MemberEpochs, "a", 2, 0).unwrap();
    world.advance(2000);
    world.step(|shard, step| shard.expire(None, 10, step));
    assert!(has_offset(&world));
    send(&mut world, beat("a", -1));
    world.advance(999);
    assert_eq!(world.step(|shard, step| shard.evict(&GROUP.into(), step)), 0);
    world.advance(1);
    assert_eq!(world.step(|shard, step| shard.evict(&GROUP.into(), step)), 1);
    world.compact();
    assert_eq!((world.log.len(), world.shard.group_type(GROUP)), (0, None));
}

/// KAFKA-20254.
#[test]
fn a_converted_classic_group_keeps_its_offsets_through_compaction() {
    let mut world = world(1);
    let classic = GroupValue {
        protocol_type: "consumer".into(),
        generation: 4,
        protocol: None,
        leader: None,
        state_since_ms: None,
        members: Vec::new(),
    };
    world.log.push(Record::Group { group: GROUP.into(), value: Some(classic) });
    world.reload();
    commit(&mut world, CommitApi::Generations, "", -1, 0).unwrap();
    send(&mut world, join("a"));
    let before = describe(&world);
    world.compact();
    assert!(matches!(world.log[0], Record::Offset { .. }));
    world.reload();
    assert_eq!(world.shard.group_type(GROUP), Some(GroupType::Streams));
    assert_eq!(describe(&world), before);
    assert!(has_offset(&world));
}
