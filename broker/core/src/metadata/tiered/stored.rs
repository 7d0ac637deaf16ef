//! The encoding of heads and backups in snapshots, records and requests.
//!
//! These formats have only a partition index and a head. A backup is encoded under the bitwise complement of its partition's
//! index, and a deleted one with negated offsets.

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::{Backup, Extent, Head, Owner, Series, Tiered};
use crate::metadata::record::{Record, uuid_text};

impl Series {
    /// Decodes the `partition` of a record or of an `Advance`.
    pub fn decode(index: i32) -> Series {
        if index < 0 { Series::Backup(!index) } else { Series::Tiered(index) }
    }

    /// The inverse of [`Series::decode`].
    pub fn encode(self) -> i32 {
        match self {
            Series::Backup(partition) => !partition,
            Series::Tiered(partition) => partition,
        }
    }

    /// The record that replaces the head of this series.
    pub fn record(self, topic: Uuid, head: Head) -> Record {
        Record::TieredHeadChanged { id: topic, partition: self.encode(), head }
    }
}

impl Backup {
    fn decode(head: Head) -> Backup {
        if head.end >= 0 {
            return Backup { head, deleted: None };
        }
        let (log_start, end) = (head.log_start.saturating_neg(), head.end.saturating_neg());
        Backup::empty(head.generation, Some(Extent { log_start, end, last_epoch: head.last_epoch }))
    }

    fn encode(&self) -> Head {
        let head = self.head.clone();
        match self.deleted {
            Some(Extent { log_start, end, last_epoch }) => {
                Head { log_start: -log_start, end: -end, last_epoch, ..head }
            }
            None => head,
        }
    }
}

impl Tiered {
    /// Applies the head of a record or a snapshot.
    pub(in crate::metadata) fn set_encoded(&mut self, topic: Uuid, series: Series, head: Head) {
        match series {
            Series::Backup(partition) => self.set_backup(topic, partition, Backup::decode(head)),
            Series::Tiered(partition) => self.set_head(topic, partition, head),
        }
    }
}

/// [`Tiered`] in a snapshot. The heads of a topic are sorted by their encoded indexes.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Stored {
    owner: Owner,
    topics: Vec<(StoredId, Vec<(i32, Head)>)>,
}

#[derive(Serialize, Deserialize)]
struct StoredId(#[serde(with = "uuid_text")] Uuid);

impl From<Tiered> for Stored {
    fn from(tiered: Tiered) -> Stored {
        let heads = |id| {
            let backups = tiered.backups_of(id).rev().map(|(index, it)| (Series::Backup(index).encode(), it.encode()));
            backups.chain(tiered.heads_of(id).map(|(index, head)| (index, head.clone()))).collect()
        };
        Stored { owner: tiered.owner, topics: tiered.topics().map(|id| (StoredId(id), heads(id))).collect() }
    }
}

impl From<Stored> for Tiered {
    fn from(stored: Stored) -> Tiered {
        let mut tiered = Tiered { owner: stored.owner, ..Tiered::default() };
        for (StoredId(id), heads) in stored.topics {
            tiered.topics.insert(id);
            heads.into_iter().for_each(|(index, head)| tiered.set_encoded(id, Series::decode(index), head));
        }
        tiered
    }
}
