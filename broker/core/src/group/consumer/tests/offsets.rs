//! Committing, fetching, deleting and expiring the offsets of a consumer group.

use super::*;
use crate::TopicPartition;
use crate::group::classic::Committer;
use crate::group::shard::{Commit, CommitApi, CommitOffset, FetchedOffset};

pub(super) fn commit(
    world: &mut World,
    api: CommitApi,
    member: &str,
    epoch: i32,
    at: Partition,
) -> Result<(), GroupError> {
    let offset = CommitOffset {
        topic: "t".into(),
        topic_id: at.0,
        partition: at.1,
        offset: 7,
        leader_epoch: -1,
        metadata: "".into(),
    };
    let committer = Committer { member_id: member.into(), instance_id: None, generation: epoch };
    let commit = Commit { group: GROUP.into(), committer, retention_ms: None, offsets: vec![offset] };
    world.step(|shard, step| match api {
        CommitApi::Transaction => shard.commit_in_transaction(commit, step).map(drop),
        _ => shard.commit(api, commit, step).map(drop),
    })
}

pub(super) fn has_offset(world: &World) -> bool {
    world.shard.fetch(GROUP, "t", 0, false) != FetchedOffset::Missing
}

#[test]
fn an_older_epoch_commits_only_what_the_member_has_held_since() {
    use CommitApi::{Generations, MemberEpochs, Transaction};
    let (mut world, all) = with_topic(1);
    let (old, new) = (all[0], (all[0].0, 1));
    send(&mut world, join("a", &["t"]));
    world.create_topic("t", 2);
    assert_eq!(send(&mut world, beat("a", 2)).0, 3);
    world.reload();
    let cases = [
        (MemberEpochs, "a", 3, (old.0, 9), Ok(())),
        (MemberEpochs, "a", 2, old, Ok(())),
        (MemberEpochs, "a", 2, new, Err(GroupError::StaleMemberEpoch)),
        (MemberEpochs, "a", 4, old, Err(GroupError::StaleMemberEpoch)),
        (MemberEpochs, "", -1, old, Err(GroupError::UnknownMemberId)),
        (Transaction, "a", 2, new, Err(GroupError::StaleMemberEpoch)),
        (Transaction, "", -1, old, Ok(())),
    ];
    for (api, member, epoch, partition, expected) in cases {
        assert_eq!(commit(&mut world, api, member, epoch, partition), expected, "{api:?} {member} {epoch}");
    }
    assert!(matches!(commit(&mut world, Generations, "a", 3, old), Err(GroupError::UnsupportedVersion(_))));
    assert_eq!(world.shard.admit_fetch(GROUP, "a", 3), Ok(()));
    assert_eq!(world.shard.admit_fetch(GROUP, "a", 2), Err(GroupError::StaleMemberEpoch));
}

#[test]
fn offsets_of_subscribed_topics_stay_and_the_empty_group_expires_with_its_last_one() {
    let (mut world, all) = with_topic(1);
    world.config.offsets_retention_ms = 1000;
    send(&mut world, join("a", &["t"]));
    commit(&mut world, CommitApi::MemberEpochs, "a", 2, all[0]).unwrap();
    world.advance(1000);
    world.step(|shard, step| shard.expire(None, 10, step));
    assert!(has_offset(&world));
    let deleted =
        world.step(|shard, step| shard.delete_partition_offsets(&GROUP.into(), &[TopicPartition::new("t", 0)], step));
    assert_eq!(deleted, Ok(vec![Err(GroupError::GroupSubscribedToTopic)]));
    assert_eq!(world.step(|shard, step| shard.delete_group(&GROUP.into(), step)), Err(GroupError::NonEmptyGroup));
    send(&mut world, beat("a", -1));
    world.advance(1000);
    world.step(|shard, step| shard.expire_unless_unread(&GROUP.into(), &[(all[0], 0..7)].into(), step));
    world.compact();
    assert_eq!((world.shard.list().count(), world.log.len()), (0, 0));
}
