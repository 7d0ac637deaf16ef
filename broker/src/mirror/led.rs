//! A mirror partition that this broker leads.

use std::sync::Arc;

use jackdaw_broker_core::metadata::mirrors::MirrorPartition;
use uuid::Uuid;

use crate::mirror::replica::MirrorLeader;
use crate::partition::Partition;

/// The local topic id and the partition index.
pub(super) type Key = (Uuid, i32);

/// One leadership of a mirror partition. Each change of the topic's state begins another.
pub(super) struct Led {
    pub(super) partition: Arc<Partition>,
    /// The local leader epoch.
    pub(super) epoch: i32,
    /// Nil if the source has no topic ids.
    pub(super) source_id: Uuid,
    /// Whether the log may be truncated to match the source's.
    pub(super) is_rewinding: bool,
    /// What the metadata had when the leadership began.
    pub(super) stored: MirrorPartition,
}

impl Led {
    /// The operations on its log, which fail after this leader epoch.
    pub(super) fn leader(&self) -> MirrorLeader<'_> {
        MirrorLeader::new(&self.partition, self.epoch)
    }

    pub(super) fn key(&self) -> Key {
        (self.partition.topic_id(), self.partition.index())
    }

    pub(super) fn is_same(&self, other: &Led) -> bool {
        Arc::ptr_eq(&self.partition, &other.partition) && self.epoch == other.epoch
    }

    /// Whether the leadership has not ended.
    pub(super) fn is_current(&self) -> bool {
        self.partition.check_leader(self.epoch).is_ok()
            && self.partition.mirror().is_read_only()
            && !self.partition.log().is_deleted()
    }
}
