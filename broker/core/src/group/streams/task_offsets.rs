//! How much of each task's state a member has on its disk. The assignor prefers members that need to restore the least.
//!
//! As in Kafka, the offsets are not stored: after a failover, members report them again.

use std::sync::Arc;

use super::group::StreamsGroup;
use super::tasks::{self, Task};
use super::topology::MAX_TASKS;
use crate::group::GroupError;
use crate::group::modern::Context;

/// The memory of an entry, without the text of its subtopology's id.
const ENTRY_BYTES: usize = 80;

/// For each task, the sum of the offsets in its changelogs.
#[derive(Clone, Debug, Default)]
pub struct TaskOffsets {
    entries: Arc<[(Task, i64)]>,
    bytes: usize,
}

impl TaskOffsets {
    /// Validates a list of subtopologies, partitions and offsets.
    pub fn new<'a>(reported: impl ExactSizeIterator<Item = (&'a str, i32, i64)>) -> Result<TaskOffsets, GroupError> {
        let count = reported.len();
        if count > MAX_TASKS {
            let message = format!("The member reports the offsets of {count} tasks; the limit is {MAX_TASKS}.");
            return Err(GroupError::InvalidRequest(message));
        }
        let (mut entries, mut bytes) = (Vec::with_capacity(count), 0);
        for (id, partition, offset) in reported {
            tasks::check_subtopology_id(id)?;
            entries.push((Task { subtopology: id.into(), partition }, offset));
            bytes += ENTRY_BYTES + id.len();
        }
        entries.sort_unstable();
        if let Some(pair) = entries.windows(2).find(|pair| pair[0].0 == pair[1].0) {
            let Task { subtopology, partition } = &pair[0].0;
            return Err(GroupError::InvalidRequest(format!(
                "Task offsets contain a duplicate entry for subtopology {subtopology} and partition {partition}."
            )));
        }
        Ok(TaskOffsets { entries: entries.into(), bytes })
    }

    /// The offsets, sorted by task.
    pub fn entries(&self) -> &[(Task, i64)] {
        &self.entries
    }

    pub(super) fn get(&self, task: &Task) -> Option<i64> {
        let position = self.entries.binary_search_by(|(other, _)| other.cmp(task)).ok()?;
        Some(self.entries[position].1)
    }
}

/// The offsets that a member has reported last.
#[derive(Clone, Debug, Default)]
pub struct Progress {
    /// The offsets of its local state.
    pub offsets: TaskOffsets,
    /// The end offsets of the changelogs.
    pub end_offsets: TaskOffsets,
}

impl Progress {
    pub(super) fn bytes(&self) -> usize {
        self.offsets.bytes + self.end_offsets.bytes
    }
}

impl StreamsGroup {
    /// Replaces the lists that a heartbeat has. They are only hints, so a full budget discards them without an error.
    pub(super) fn note_progress(
        &mut self,
        member: &str,
        offsets: Option<TaskOffsets>,
        end_offsets: Option<TaskOffsets>,
        cx: &mut Context,
    ) {
        if offsets.is_none() && end_offsets.is_none() {
            return;
        }
        self.members.update(member, |member| {
            let old = std::mem::take(&mut member.progress);
            cx.release_unstored(old.bytes());
            let new = Progress {
                offsets: offsets.unwrap_or(old.offsets),
                end_offsets: end_offsets.unwrap_or(old.end_offsets),
            };
            if cx.reserve_unstored(new.bytes()) {
                member.progress = new;
            }
        });
    }
}
