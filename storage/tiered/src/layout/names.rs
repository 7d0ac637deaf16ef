//! The keys of a partition's objects: `topics/TOPIC-ID/PARTITION/OWNER-EPOCH-GENERATION-NONCE.KIND`. Those of its backup
//! are in `PARTITION-backup`.

use std::fmt;
use std::str::FromStr;

use bytes::{Buf, BufMut, Bytes};
use uuid::Uuid;

use super::envelope::Malformed;
use crate::error::Error;

/// The directory that holds the objects of all topics.
pub const TOPICS_DIR: &str = "topics";
const BACKUP_SUFFIX: &str = "-backup";

/// The directory that holds the objects of one topic.
pub fn topic_dir(topic_id: Uuid) -> String {
    format!("{TOPICS_DIR}/{topic_id}")
}

/// A partition. A recreated topic has another id, and so other keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct PartitionId {
    /// The id of its topic.
    pub topic_id: Uuid,
    /// Which of its two series of objects is meant.
    pub purpose: Purpose,
    /// Its index in the topic.
    pub partition: i32,
}

/// What a partition's objects are for. Each purpose has its own directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Purpose {
    /// A copy of a log that is not tiered.
    Backup,
    /// The tiered records.
    Tiered,
}

impl PartitionId {
    /// The id under which the tiered records of a partition are stored.
    pub const fn tiered(topic_id: Uuid, partition: i32) -> PartitionId {
        PartitionId { topic_id, purpose: Purpose::Tiered, partition }
    }

    /// The id under which the backup of a partition is stored.
    pub const fn backup(topic_id: Uuid, partition: i32) -> PartitionId {
        PartitionId { topic_id, purpose: Purpose::Backup, partition }
    }

    /// Whether this is the backup of a partition.
    pub fn is_backup(&self) -> bool {
        self.purpose == Purpose::Backup
    }

    /// The directory that holds the partition's objects.
    pub fn dir(&self) -> String {
        format!("{}/{}{}", topic_dir(self.topic_id), self.partition, if self.is_backup() { BACKUP_SUFFIX } else { "" })
    }

    /// The key of one of the partition's objects.
    pub fn key(&self, kind: Kind, id: ObjectId) -> String {
        format!("{}/{id}.{}", self.dir(), kind.extension())
    }
}

/// The kinds of a partition's objects.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Kind {
    /// Record batches and a footer.
    Segment,
    /// The list of pages and of the newest segment objects.
    Manifest,
    /// A list of older segment objects.
    Page,
}

impl Kind {
    fn extension(self) -> &'static str {
        match self {
            Kind::Segment => "segment",
            Kind::Manifest => "manifest",
            Kind::Page => "page",
        }
    }
}

/// The name of an object within its partition. It identifies the attempt that wrote the object, from which the sweeper
/// concludes whether the object can still be committed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct ObjectId {
    /// The owner number of the cluster, which each restore raises.
    pub owner: u32,
    /// The leader epoch of the writer.
    pub leader_epoch: i32,
    /// The generation of the head that the object was written for.
    pub generation: u64,
    /// A random number that distinguishes attempts.
    pub nonce: u64,
}

impl ObjectId {
    /// Creates a name that has not been used before.
    pub fn new(owner: u32, leader_epoch: i32, generation: u64) -> ObjectId {
        // Each half of a random UUID has a few fixed bits, at different positions.
        let (high, low) = Uuid::new_v4().as_u64_pair();
        ObjectId { owner, leader_epoch, generation, nonce: high ^ low }
    }

    pub(crate) fn put(&self, body: &mut Vec<u8>) {
        body.put_u32(self.owner);
        body.put_i32(self.leader_epoch);
        body.put_u64(self.generation);
        body.put_u64(self.nonce);
    }

    pub(crate) fn get(body: &mut Bytes) -> Result<ObjectId, Malformed> {
        Ok(ObjectId {
            owner: body.try_get_u32()?,
            leader_epoch: body.try_get_i32()?,
            generation: body.try_get_u64()?,
            nonce: body.try_get_u64()?,
        })
    }
}

impl fmt::Display for ObjectId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}-{}-{:016x}", self.owner, self.leader_epoch, self.generation, self.nonce)
    }
}

impl FromStr for ObjectId {
    type Err = Error;

    fn from_str(text: &str) -> Result<ObjectId, Error> {
        let parse = || {
            // The epoch is what remains, because it may have a minus sign.
            let (owner, rest) = text.split_once('-')?;
            let (rest, nonce) = rest.rsplit_once('-')?;
            let (leader_epoch, generation) = rest.rsplit_once('-')?;
            Some(ObjectId {
                owner: owner.parse().ok()?,
                leader_epoch: leader_epoch.parse().ok()?,
                generation: generation.parse().ok()?,
                nonce: u64::from_str_radix(nonce, 16).ok()?,
            })
        };
        parse().ok_or_else(|| Error::Invalid(format!("{text:?} is not of the form OWNER-EPOCH-GENERATION-NONCE")))
    }
}

/// The inverse of [`PartitionId::key`]. Returns `None` for every key that Jackdaw would not have written.
pub fn parse_key(key: &str) -> Option<(PartitionId, Kind, ObjectId)> {
    let mut parts = key.split('/').skip(1);
    let (topic_id, dir) = (parts.next()?.parse().ok()?, parts.next()?);
    let (purpose, index) = dir.strip_suffix(BACKUP_SUFFIX).map_or((Purpose::Tiered, dir), |it| (Purpose::Backup, it));
    let partition = PartitionId { topic_id, purpose, partition: index.parse().ok().filter(|index| *index >= 0)? };
    let (id, extension) = parts.next()?.split_once('.')?;
    let kind = [Kind::Segment, Kind::Manifest, Kind::Page].into_iter().find(|kind| kind.extension() == extension)?;
    let id = id.parse().ok()?;
    (partition.key(kind, id) == key).then_some((partition, kind, id))
}
