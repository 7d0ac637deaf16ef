//! Records, and loading them from compacted or imported logs.

use super::offsets::{commit, has_offset};
use super::*;
use crate::group::GroupType;
use crate::group::classic::ClassicGroup;
use crate::group::records::{Part, Record};
use crate::group::shard::CommitApi;

#[test]
fn records_have_kafkas_layout() {
    let (mut world, all) = with_topic(1);
    send(&mut world, join("a", &["t"]));
    let types: Vec<u8> = world.log.iter().map(|record| record.key()[1]).collect();
    assert_eq!(types, [3, 5, 7, 6, 8]);
    assert_eq!(world.log[4].key(), [0, 8, 0, 1, b'g', 0, 1, b'a']);
    let epochs_and_state = [0, 0, 0, 0, 0, 2, 0, 0, 0, 0, 0, 2];
    let partitions_and_tag = [2, 0, 0, 0, 0, 1, 0, 5, 2, 0, 0, 0, 2, 1, 0];
    let expected = [&epochs_and_state[..], all[0].0.as_bytes(), &partitions_and_tag].concat();
    assert_eq!(world.log[4].value(), Some(expected));
}

/// KAFKA-19862
#[test]
fn a_load_succeeds_if_compaction_hides_the_release_of_a_partition() {
    let (mut world, all) = with_topic(1);
    send(&mut world, join("a", &["t"]));
    send(&mut world, Heartbeat { topics: names(&[]), ..owning("a", 2, &[]) });
    let release = world.log.len() - 1;
    assert!(matches!(&world.log[release], Record::Modern(record) if record.part == Part::Current("a".into())));
    send(&mut world, join("b", &["t"]));
    send(&mut world, beat("a", 3));
    world.log.remove(release);
    world.reload();
    assert_eq!(send(&mut world, join("b", &["t"])), (4, Some(all)));
    assert!(describe(&world).members[0].assignment.is_empty());
}

#[test]
fn offsets_that_precede_the_groups_records_belong_to_it() {
    let (mut world, all) = with_topic(1);
    commit(&mut world, CommitApi::MemberEpochs, "", -1, all[0]).unwrap();
    send(&mut world, join("a", &["t"]));
    for _ in 0..2 {
        world.reload();
        assert_eq!((world.shard.group_type(GROUP), has_offset(&world)), (Some(GroupType::Consumer), true));
        world.compact();
    }
}

#[test]
fn records_that_an_earlier_release_skipped_neither_revive_nor_replace_its_group() {
    let deleted = Record::Group { group: GROUP.into(), value: None };
    let classic = ClassicGroup::new(GROUP.into(), None).to_record();
    for (later, kind) in [(deleted, None), (classic, Some(GroupType::Classic))] {
        let (mut world, _) = with_topic(1);
        send(&mut world, join("a", &["t"]));
        world.log.push(later);
        world.reload();
        assert_eq!((world.shard.group_type(GROUP), world.timers.len()), (kind, 0));
        world.compact();
        assert!(!world.log.iter().any(|record| matches!(record, Record::Modern(_))));
        world.reload();
        assert_eq!(world.shard.group_type(GROUP), kind);
    }
}
