//! A group of a mirror that forwards: its commits go to the source, and its members give way to the source's.

use uuid::Uuid;

use super::{CopyHistory, Seen, Shard};
use crate::group::classic::Leaving;
use crate::group::commit::CommitOffset;
use crate::group::{GroupId, Step, TimerKey, TimerKind};

impl CopyHistory {
    /// Records that the source has accepted a local commit, so that this is not taken for a change there.
    pub fn note_forwarded(&mut self, commit: &CommitOffset) {
        self.0.insert((commit.topic_id, commit.partition), Seen { at_source: commit.offset, copy: None });
    }
}

impl Shard {
    /// The offsets to commit at the source, after [`Shard::copy_offsets`] has had those of `at_source`. `topic` returns the id
    /// of a mirror topic, and its [`MirroredOffset::since_ms`](super::MirroredOffset::since_ms).
    pub fn offsets_to_forward(
        &self,
        group: &str,
        topic: &dyn Fn(&str) -> Option<(Uuid, i64)>,
        at_source: &dyn Fn(&str, i32) -> Option<i64>,
        history: &CopyHistory,
    ) -> Vec<CommitOffset> {
        let Some(present) = self.groups.get(group) else { return Vec::new() };
        let mut due = Vec::new();
        for (name, partition, local) in present.offsets.iter() {
            let is_current = |(id, since_ms): &(Uuid, i64)| {
                !local.is_of_another(Some(*id)) && *since_ms <= local.commit_timestamp_ms
            };
            let Some((topic_id, _)) = topic(name).filter(is_current) else { continue };
            let seen = history.0.get(&(topic_id, partition));
            let is_own = !present.offsets.is_copy(name, partition) && !seen.is_some_and(|it| it.has_copied(local));
            let is_consumed = !present.membership.is_empty() && present.membership.is_subscribed_to(name);
            let is_due = match at_source(name, partition) {
                // The source expires the offsets of a group that is empty there, despite these commits.
                None => is_own || is_consumed,
                Some(offset) if offset == local.offset => false,
                // An offset that the copy has not seen may be the later one.
                Some(offset) => is_own && (is_consumed || seen.is_some_and(|seen| seen.at_source == offset)),
            };
            if is_due {
                let (topic, offset, metadata) = (name.clone(), local.offset, local.metadata.clone());
                // A consumer at the source would validate its position against a leader epoch.
                due.push(CommitOffset { topic, topic_id, partition, offset, leader_epoch: -1, metadata });
            }
        }
        due
    }

    /// The offset that a group has committed in a partition.
    pub fn committed_offset(&self, group: &str, topic: &str, partition: i32) -> Option<i64> {
        Some(self.groups.get(group)?.offsets.get(topic, partition)?.offset)
    }

    /// Removes all members of a group. They learn of it with their next request, and join again.
    pub fn remove_members(&mut self, group: &GroupId, step: &mut Step) {
        for member_id in self.groups.get(group).map(|present| present.membership.member_ids()).unwrap_or_default() {
            // A consumer group becomes a classic one when only classic members remain.
            if self.classic_mut(group).is_some() {
                self.leave(group, &[Leaving { member_id, instance_id: None }], step);
            } else {
                self.timer_fired(&TimerKey { group: group.clone(), kind: TimerKind::Session(member_id) }, step);
            }
        }
    }
}
