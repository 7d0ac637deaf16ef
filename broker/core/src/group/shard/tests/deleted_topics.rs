//! What becomes of offsets in topics that are deleted, and made again.

use super::*;

#[test]
fn a_deleted_topic_takes_the_offsets_of_all_groups_with_it() {
    let mut world = World::new();
    world.commit("g", "t", 0, 1);
    world.commit("h", "t", 1, 1);
    world.commit("h", "u", 1, 1);
    world.commit("h", "v", 0, 1);
    let deleted = Successors::from([("t".into(), None), ("v".into(), None)]);
    let ((), effects) = world.step(|shard, step| shard.topics_deleted(&deleted, step));
    assert_eq!(effects.records, [tombstone("g", "t", 0), tombstone("h", "t", 1), tombstone("h", "v", 0)]);
    assert_eq!((world.offset("h", "t", 1), world.offset("h", "u", 1)), (None, Some(1)));
}

#[test]
fn a_topic_that_has_the_name_of_a_deleted_one_keeps_only_its_own_offsets() {
    let (old, new) = (Uuid::from_u128(1001), Uuid::from_u128(1002));
    let committed = |topic_id| {
        let mut world = World::new();
        for (group, id) in [("g", old), ("h", new), ("i", Uuid::nil())] {
            let mut commit = commit(group, "t", 0, 5);
            commit.offsets[0].topic_id = id;
            assert_eq!(
                world.step(|shard, step| shard.commit(CommitApi::MemberEpochs, commit, step)).0,
                Ok(vec![Ok(())])
            );
        }
        world.step(|shard, step| shard.resume(step));
        let (_, effects) = world.step(|shard, step| shard.forget_replaced(&|_| topic_id, step));
        (effects.records.len(), ["g", "h", "i"].map(|group| world.offset(group, "t", 0).is_some()))
    };
    assert_eq!(committed(Some(new)), (2, [false, true, false]), "a nil id is of a time before the successor");
    assert_eq!(committed(None), (3, [false; 3]));
}

#[test]
fn only_a_consumed_topic_makes_a_deletion_visit_the_groups_and_its_successor_still_does() {
    let (mut world, new) = (World::new(), Uuid::from_u128(1002));
    let mut commit = commit("g", "t", 0, 5);
    commit.offsets[0].topic_id = new;
    assert_eq!(world.step(|shard, step| shard.commit(CommitApi::MemberEpochs, commit, step)).0, Ok(vec![Ok(())]));
    for (successor, offset) in [(Some(new), Some(5)), (None, None)] {
        world.step(|shard, step| shard.topics_deleted(&Successors::from([("t".into(), successor)]), step));
        assert_eq!(world.offset("g", "t", 0), offset);
        assert_eq!(world.shard.consumed_topics.len(), usize::from(offset.is_some()));
    }
}

#[test]
fn offsets_of_an_unknown_topic_id_stay_while_nothing_was_replaced() {
    let mut world = World::new();
    world.commit("g", "t", 0, 5);
    let (_, effects) = world.step(|shard, step| shard.forget_replaced(&|_| Some(Uuid::from_u128(1001)), step));
    assert_eq!((effects.records.len(), world.offset("g", "t", 0)), (0, Some(5)));
}

#[test]
fn an_offset_in_a_topic_that_is_newer_than_the_metadata_looked_at_stays() {
    let mut world = World::new();
    world.step(|shard, step| shard.resume(step));
    let mut commit = commit("g", "t", 0, 5);
    commit.offsets[0].topic_id = Uuid::from_u128(1001);
    assert_eq!(world.step(|shard, step| shard.commit(CommitApi::MemberEpochs, commit, step)).0, Ok(vec![Ok(())]));
    let (_, effects) = world.step(|shard, step| shard.forget_replaced(&|_| None, step));
    assert_eq!((effects.records.len(), world.offset("g", "t", 0)), (0, Some(5)));
}

#[test]
fn a_deleted_topic_takes_the_offsets_of_open_transactions_with_it_whoever_they_are_for() {
    const SUCCESSOR: Option<Uuid> = Some(Uuid::from_u128(1002));
    let hears = |shard: &mut Shard, step: &mut Step| {
        shard.topics_deleted(&Successors::from([("t".into(), SUCCESSOR)]), step);
    };
    let is_loaded_later = |shard: &mut Shard, step: &mut Step| {
        shard.resume(step);
        shard.forget_replaced(&|_| SUCCESSOR, step);
    };
    for learns in [hears as fn(&mut Shard, &mut Step), is_loaded_later] {
        let mut world = World::new();
        world.shard.apply_transactional(1, pending_in(10, Uuid::from_u128(1001)));
        let ((), effects) = world.step(learns);
        assert_eq!(effects.records, [tombstone("g", "t", 0)]);
        world.shard.end_transaction(1, true);
        assert_eq!(world.offset("g", "t", 0), None);
    }
}

#[test]
fn offsets_in_the_successor_of_a_deleted_topic_stay_whether_a_transaction_holds_them_or_the_old_ones() {
    let (old, new) = (Uuid::from_u128(1001), Uuid::from_u128(1002));
    let commit_in = |world: &mut World, topic_id| {
        let mut commit = commit("g", "t", 0, 5);
        commit.offsets[0].topic_id = topic_id;
        assert_eq!(world.step(|shard, step| shard.commit(CommitApi::MemberEpochs, commit, step)).0, Ok(vec![Ok(())]));
    };
    let offset_after = |mut world: World| {
        world.step(|shard, step| shard.topics_deleted(&Successors::from([("t".into(), Some(new))]), step));
        world.shard.end_transaction(1, true);
        world.offset("g", "t", 0)
    };
    let mut world = World::new();
    commit_in(&mut world, old);
    world.shard.apply_transactional(1, pending_in(10, new));
    assert_eq!(offset_after(world), Some(10));
    let mut world = World::new();
    world.shard.apply_transactional(1, pending_in(10, old));
    commit_in(&mut world, new);
    assert_eq!(offset_after(world), Some(5));
}
