//! The record type that the metadata store commits and every node applies.

use jackdaw_protocol::PartitionId;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::record::Record;
use super::{balancer, copy_ids, stamps, tiered, write_times};

/// One change of the metadata. A new variant is stored under its name; the skipped ones have their forms in [`super::codec`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub enum AnyRecord {
    /// A change that the released type names. Create it with `into`, which recognizes the stored forms of the others.
    #[serde(skip)]
    Released(Record),
    #[serde(skip)]
    BackupChanged {
        partition: PartitionId,
        backup: tiered::Backup,
    },
    #[serde(skip)]
    StampsChanged(stamps::Stamps),
    /// The only record of its command.
    #[serde(skip)]
    CopyIdsChanged(copy_ids::Change),
    /// The only record of its command, which applies to any version of the image and does not advance it.
    #[serde(skip)]
    WriteTimesReported(write_times::WriteTimes),
    /// Applies after the other records of its command, and does not advance the image's version.
    #[serde(skip)]
    BalancerChanged(balancer::State),
    /// Ends the first command of a new cluster, and does not advance the image's version.
    #[serde(skip)]
    SoftDeletionIsDefault,
    TopicSoftDeleted {
        id: Uuid,
        deleted_ms: i64,
    },
    /// With the ELR of each partition, and the end offsets of those that may lack their last records.
    TopicUndeleted {
        id: Uuid,
        name: String,
        elrs: Vec<Vec<i32>>,
        truncated: Vec<(i32, i64)>,
    },
    TopicPurged {
        id: Uuid,
    },
}

impl AnyRecord {
    /// Converts copies of released records.
    pub fn list(records: &[Record]) -> Vec<AnyRecord> {
        records.iter().cloned().map(Into::into).collect()
    }

    pub fn released(&self) -> Option<&Record> {
        if let AnyRecord::Released(record) = self { Some(record) } else { None }
    }
}
