//! Offsets that are copied from the source of a mirror.

use super::*;

/// A coordinator that copies the offset of group `g` in `t-0`.
struct Copier {
    world: World,
    history: CopyHistory,
    high_watermark: i64,
    since_ms: i64,
    is_forwarded: bool,
    not_copied: Option<NotCopied>,
    records: usize,
}

impl Copier {
    fn new() -> Copier {
        let (world, history) = (World::new(), CopyHistory::default());
        Copier { world, history, high_watermark: 1000, since_ms: 0, is_forwarded: false, not_copied: None, records: 0 }
    }

    /// Copies an offset of the source, and returns the local one.
    fn copy(&mut self, offset: i64) -> Option<i64> {
        self.world.now_ms += 1000;
        let commit = commit("g", "t", 0, offset).offsets.remove(0);
        let Copier { high_watermark, since_ms, is_forwarded, .. } = *self;
        let offsets = vec![MirroredOffset { commit, high_watermark, since_ms, is_forwarded }];
        let history = &mut self.history;
        let (result, effects) = self.world.step(|shard, step| {
            shard.copy_offsets(&"g".into(), offsets, history, &|commit| Some(commit.clone()), step)
        });
        (self.not_copied, self.records) = (result.unwrap(), effects.records.len());
        self.world.now_ms += 1;
        self.world.offset("g", "t", 0)
    }

    fn epoch(&self) -> i32 {
        let FetchedOffset::Committed(value) = self.world.shard.fetch("g", "t", 0, false) else { panic!("no offset") };
        value.leader_epoch
    }
}

#[test]
fn a_copy_follows_the_source_in_both_directions_and_is_written_only_when_it_changes() {
    let mut copier = Copier::new();
    assert_eq!((copier.copy(50), copier.records, copier.epoch()), (Some(50), 1, 5));
    assert_eq!((copier.copy(50), copier.records), (Some(50), 0));
    assert_eq!(copier.copy(70), Some(70));
    assert_eq!(copier.copy(0), Some(0));
    assert_eq!(copier.not_copied, None);
}

#[test]
fn a_copy_is_not_above_the_high_watermark_and_then_has_no_epoch() {
    let mut copier = Copier { high_watermark: 0, ..Copier::new() };
    assert_eq!((copier.copy(100), copier.epoch()), (Some(0), -1));
    copier.high_watermark = 100;
    assert_eq!((copier.copy(100), copier.epoch()), (Some(100), 5));
}

#[test]
fn a_local_commit_stays_until_the_source_changes_and_passes_it() {
    for local in [10, 80] {
        let mut copier = Copier::new();
        copier.copy(50);
        copier.world.commit("g", "t", 0, local);
        assert_eq!(copier.copy(50), Some(local));
        let kept = NotCopied::CommittedHere { topic: "t".into(), partition: 0, local, at_source: 50 };
        assert_eq!(copier.not_copied, Some(kept));
        assert_eq!(copier.copy(5), Some(local));
        assert_eq!(copier.copy(90), Some(90));
    }
}

#[test]
fn a_new_coordinator_replaces_a_copy_and_keeps_a_local_commit_until_the_offsets_are_equal() {
    let mut copier = Copier::new();
    copier.copy(80);
    copier.history = CopyHistory::default();
    assert_eq!(copier.copy(50), Some(50));
    copier.world.commit("g", "t", 0, 20);
    copier.history = CopyHistory::default();
    assert_eq!(copier.copy(50), Some(20));
    assert_eq!((copier.copy(20), copier.records), (Some(20), 0));
    assert_eq!(copier.copy(10), Some(10));
}

#[test]
fn a_rising_high_watermark_does_not_replace_a_local_commit() {
    let mut copier = Copier { high_watermark: 30, ..Copier::new() };
    copier.copy(80);
    copier.world.commit("g", "t", 0, 20);
    copier.high_watermark = 80;
    assert_eq!(copier.copy(80), Some(20));
}

#[test]
fn offsets_of_a_topic_that_members_consume_here_are_not_copied() {
    let mut copier = Copier::new();
    let member = copier.world.consumer("g", "t");
    assert_eq!(copier.copy(50), None);
    assert_eq!(copier.not_copied, Some(NotCopied::HasMembers { topic: "t".into() }));
    copier.world.leave("g", &member);
    assert_eq!(copier.copy(50), Some(50));
}

#[test]
fn members_that_consume_other_topics_do_not_prevent_the_copy() {
    let mut copier = Copier::new();
    copier.world.consumer("g", "other");
    assert_eq!(copier.copy(50), Some(50));
}

#[test]
fn a_commit_from_before_a_failback_is_replaced_by_a_lower_one() {
    let mut copier = Copier::new();
    copier.world.commit("g", "t", 0, 100);
    copier.since_ms = copier.world.now_ms + 1;
    assert_eq!(copier.copy(90), Some(90));
}

#[test]
fn the_copy_of_an_idle_group_is_renewed_before_it_expires() {
    let mut copier = Copier::new();
    for _ in 0..10 {
        copier.copy(50);
        copier.world.now_ms += DAY_MS;
    }
    copier.world.now_ms += 3 * DAY_MS;
    assert_eq!(copier.world.expire(), []);
}

#[test]
fn with_forwarding_a_new_coordinator_takes_the_higher_offset_for_the_later_one() {
    for (local, later) in [(20, 50), (80, 80)] {
        let mut copier = Copier { is_forwarded: true, ..Copier::new() };
        copier.world.commit("g", "t", 0, local);
        let to_forward = |copier: &Copier| {
            let id = commit("g", "t", 0, 0).offsets[0].topic_id;
            copier.world.shard.offsets_to_forward("g", &|_| Some((id, 0)), &|_, _| Some(50), &copier.history).len()
        };
        assert_eq!(to_forward(&copier), 0, "the copy has not seen the source's offset yet");
        assert_eq!((copier.copy(50), &copier.not_copied), (Some(later), &None));
        assert_eq!(to_forward(&copier), usize::from(later == local));
    }
}
