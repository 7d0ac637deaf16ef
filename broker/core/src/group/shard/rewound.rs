//! Lowers the offsets that predate a mirror's rewind to where it truncated.
//!
//! The order of the shard's log decides which those are. Once a coordinator has applied a rewind, it marks every offset that
//! it writes for that partition with the rewind's leader epoch. So whatever precedes the first such record predates the
//! rewind, also after compaction, and a load can repeat the decision.

use std::collections::BTreeMap;

use uuid::Uuid;

use super::Shard;
use crate::group::Step;
use crate::group::records::{OffsetValue, Record};
use crate::metadata::rewinds;

/// By topic id and partition: the leader epoch of each applied rewind, and the last sequence before it. Both ascend.
#[derive(Debug, Default)]
pub(super) struct AppliedRewinds(BTreeMap<(Uuid, i32), Vec<(i32, u64)>>);

impl AppliedRewinds {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Notes that the records after `sequence` follow the rewind of this leader epoch.
    pub(super) fn add(&mut self, partition: (Uuid, i32), epoch: i32, sequence: u64) {
        if self.latest(partition) < Some(epoch) {
            self.0.entry(partition).or_default().push((epoch, sequence));
        }
    }

    /// The leader epoch of the last rewind.
    pub(super) fn latest(&self, partition: (Uuid, i32)) -> Option<i32> {
        self.before(partition, u64::MAX)
    }

    /// The leader epoch of the last rewind before the record of this sequence.
    fn before(&self, partition: (Uuid, i32), sequence: u64) -> Option<i32> {
        self.0.get(&partition)?.iter().rfind(|(_, last)| *last < sequence).map(|(epoch, _)| *epoch)
    }
}

impl Shard {
    /// Applies the rewinds in the metadata. Lowered offsets keep their commit time, so that the source's offsets still
    /// replace them in a failback.
    pub fn lower_rewound_offsets(&mut self, step: &mut Step) {
        let image = step.config.environment.image.clone();
        for (id, partition, list) in rewinds::all(&image) {
            list.iter().for_each(|rewind| self.rewinds.add((id, partition), rewind.leader_epoch, self.sequence));
        }
        if self.rewinds.is_empty() {
            return;
        }
        let applied = &self.rewinds;
        let truncated_at = |topic: &str, partition: i32, sequence: u64, value: &OffsetValue| {
            let id = image.topic(topic).map(|topic| topic.id).filter(|id| !value.is_of_another(Some(*id)))?;
            let epoch = applied.before((id, partition), sequence).unwrap_or(-1);
            rewinds::truncated_since_epoch(&image, id, partition, epoch).filter(|offset| *offset < value.offset)
        };
        // Only its producer can write in a transaction, so the next load lowers these again.
        self.transactions.lower(truncated_at);
        let mut lowered = Vec::new();
        for (group, present) in &self.groups {
            for (topic, partition, value) in present.offsets.iter() {
                if let Some(offset) = truncated_at(topic, partition, present.offsets.sequence(topic, partition), value)
                {
                    // The new record also overrides what an open transaction has written before it.
                    let offset = offset.min(self.transactions.lowest(group, topic, partition).unwrap_or(offset));
                    let value = Some(OffsetValue { offset, leader_epoch: -1, ..value.clone() });
                    let record = Record::Offset { group: group.clone(), topic: topic.clone(), partition, value };
                    lowered.push((record, present.offsets.is_copy(topic, partition)));
                }
            }
        }
        for (record, is_copy) in lowered {
            self.write_marked(record, is_copy, step);
        }
    }
}
