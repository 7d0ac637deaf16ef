//! Which offsets outlast their retention.

use std::ops::Range;

use super::offsets::has_offset;
use super::regexes::join_matching;
use super::*;
use crate::group::classic::Committer;
use crate::group::shard::{Commit, CommitApi, CommitOffset, Overdue, StoredRanges};

const RETENTION_MS: i64 = 1000;
const KAFKA: &[(&str, &str)] = &[("offsets.retention.unread.enable", "false")];

/// A world in which the group has committed offset 7 in the only partition of `t`.
fn with_offset(settings: &[(&str, &str)]) -> (World, Partition) {
    let mut world = World::with(settings);
    world.config.offsets_retention_ms = RETENTION_MS;
    let partition = (world.create_topic("t", 1), 0);
    commit(&mut world, GROUP, partition);
    (world, partition)
}

fn commit(world: &mut World, group: &str, (topic_id, partition): Partition) {
    let offset =
        CommitOffset { topic: "t".into(), topic_id, partition, offset: 7, leader_epoch: -1, metadata: "".into() };
    let committer = Committer { generation: -1, ..Committer::default() };
    let commit = Commit { group: group.into(), committer, retention_ms: None, offsets: vec![offset] };
    assert_eq!(world.step(|shard, step| shard.commit(CommitApi::MemberEpochs, commit, step)), Ok(vec![Ok(())]));
}

fn find_overdue(world: &mut World) -> Overdue {
    let mut found = Overdue::default();
    assert_eq!(world.step(|shard, step| shard.find_overdue(None, 100, &mut found, step)), None);
    found
}

/// Runs a whole check, in which the leader responds with `stored`. Returns whether the offset is kept.
fn check(world: &mut World, stored: Option<Range<i64>>) -> bool {
    world.step(|shard, step| shard.expire(None, 100, step));
    let found = find_overdue(world);
    let ranges: StoredRanges = partitions(&found.partitions).filter_map(|it| Some((it, stored.clone()?))).collect();
    for group in found.groups {
        world.step(|shard, step| shard.expire_unless_unread(&group.id, &ranges, step));
    }
    has_offset(world)
}

#[test]
fn an_offset_is_kept_while_its_next_record_is_stored_or_that_is_unknown() {
    for (stored, is_kept) in
        [(Some(0..8), true), (Some(7..8), true), (None, true), (Some(0..7), false), (Some(8..9), false)]
    {
        let (mut world, _) = with_offset(&[]);
        world.advance(100 * RETENTION_MS);
        assert_eq!(check(&mut world, stored.clone()), is_kept, "{stored:?}");
        assert_eq!(world.shard.list().count(), usize::from(is_kept));
    }
}

#[test]
fn an_offset_of_a_recreated_topic_is_not_kept() {
    let (mut world, _) = with_offset(&[]);
    world.delete_topic("t");
    world.create_topic("t", 1);
    world.advance(RETENTION_MS);
    assert!(!check(&mut world, Some(0..100)));
}

#[test]
fn only_the_partitions_of_overdue_offsets_are_looked_up() {
    let (mut world, partition) = with_offset(&[]);
    world.create_topic("t", 2);
    world.advance(RETENTION_MS - 1);
    commit(&mut world, "recent", (partition.0, 1));
    assert!(find_overdue(&mut world).partitions.is_empty());
    world.advance(1);
    assert_eq!(partitions(&find_overdue(&mut world).partitions).collect::<Vec<_>>(), [partition]);
}

#[test]
fn a_commit_during_the_lookup_keeps_the_offset() {
    let (mut world, partition) = with_offset(&[]);
    world.advance(RETENTION_MS);
    assert_eq!(find_overdue(&mut world).groups.len(), 1);
    commit(&mut world, GROUP, partition);
    world.step(|shard, step| shard.expire_unless_unread(&GROUP.into(), &[(partition, 0..7)].into(), step));
    assert!(has_offset(&world));
}

#[test]
fn a_hold_keeps_the_offset_until_it_is_removed() {
    let (mut world, _) = with_offset(&[]);
    world.set_topic_config("t", "retention.hold.groups", "other, g");
    world.advance(RETENTION_MS);
    assert!(check(&mut world, Some(0..7)));
    send(&mut world, join("a", &["another"]));
    assert!(check(&mut world, Some(0..7)), "the hold also applies to a group that has left the topic");
    world.set_topic_config("t", "retention.hold.groups", "other");
    assert!(!check(&mut world, Some(0..7)));
}

#[test]
fn a_running_group_loses_the_offset_of_a_topic_that_it_has_left() {
    let (mut world, _) = with_offset(&[]);
    send(&mut world, join("a", &["another"]));
    world.advance(RETENTION_MS);
    assert!(!check(&mut world, Some(0..100)));
}

#[test]
fn a_group_whose_expression_is_not_resolved_yet_has_left_no_topic() {
    let (mut world, _) = with_offset(&[]);
    world.advance(RETENTION_MS);
    send(&mut world, join_matching("a", "t.*"));
    assert!(check(&mut world, Some(0..7)));
    world.run_jobs();
    assert!(check(&mut world, Some(0..7)));
}

#[test]
fn the_retention_counts_from_the_departure_of_the_last_member() {
    for times_out in [false, true] {
        let (mut world, _) = with_offset(&[]);
        send(&mut world, join("a", &["t"]));
        if times_out {
            world.advance(SESSION_MS);
        } else {
            world.advance(10 * RETENTION_MS);
            send(&mut world, beat("a", -1));
        }
        world.advance(RETENTION_MS - 1);
        assert!(check(&mut world, Some(0..7)));
        world.advance(1);
        assert!(!check(&mut world, Some(0..7)));
    }
}

#[test]
fn a_setting_restores_the_expiry_of_kafka() {
    let (mut world, _) = with_offset(KAFKA);
    world.set_topic_config("t", "retention.hold.groups", GROUP);
    send(&mut world, join("a", &["t"]));
    world.advance(RETENTION_MS);
    assert!(check(&mut world, Some(0..100)));
    send(&mut world, beat("a", -1));
    assert!(!check(&mut world, Some(0..100)));
}

#[test]
fn eviction_takes_the_oldest_groups_first_and_held_groups_last_and_no_recent_offset() {
    let (mut world, partition) = with_offset(&[]);
    world.set_topic_config("t", "retention.hold.groups", GROUP);
    for group in ["z", "a"] {
        world.advance(1);
        commit(&mut world, group, partition);
    }
    world.advance(RETENTION_MS);
    commit(&mut world, "recent", partition);
    let mut groups = find_overdue(&mut world).groups;
    groups.sort();
    assert_eq!(groups.iter().map(|group| &*group.id).collect::<Vec<_>>(), ["z", "a", GROUP]);
    assert_eq!(world.shard.abandoned(world.now_ms, RETENTION_MS).count(), 3);
    let evicted = ["z", "a", GROUP, "recent"].map(|group| world.step(|shard, step| shard.evict(&group.into(), step)));
    assert_eq!((evicted, world.shard.list().count()), ([1, 1, 1, 0], 1));
}
