//! The stored form of commands, and of the parts of a [`snapshot`](super::snapshot) that differ from the image.
//!
//! A record is a JSON object with its `type` and a version `v`. Unknown fields are skipped, so that a later release may add some.
//! An unknown type or a higher version is an error, because skipping a change would lose it.
//!
//! Earlier releases stop at an unknown record, skip an unknown field and drop it from their snapshots, and refuse to start with
//! an unknown feature above level 0. So some metadata was released in forms that do not name it. Only this file knows them.
//!
//! | metadata | stored form |
//! |---|---|
//! | a backup | a head under the bitwise complement of its partition's index, also in requests |
//! | a deleted backup | that head with negated offsets |
//! | stamps | JSON text, as a log directory of a node id that no node can have |
//! | copy ids | a field of a command whose record repeats the broker's log directories, to advance every node's version |
//! | write times | a field of a command that is stale for earlier releases |
//! | the balancer's state; soft deletion as the default | a field of a command |
//! | a cluster that was created with a balancer | a feature of level 0 |
//! | the ELR's feature at its highest level | level -1 |

use std::collections::BTreeMap;
use std::sync::Arc;

use jackdaw_quorum::Command;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::value::RawValue;
use uuid::Uuid;

use super::features::{ELR_VERSION, Feature};
use super::image::Image;
use super::record::Record;
use super::stamps::Stamps;
use super::tiered::{Backup, Extent, Head, Owner, Series, Tiered};
use super::{balancer, copy_ids, write_times};

/// The version of commands that this release writes, and the highest it reads.
const VERSION: u16 = 0;
/// The same for records.
const RECORD_VERSION: u16 = 0;
const STAMPS_NODE: i32 = i32::MIN;
const STAMPS_DIR: &str = "bucket-stamps";
const NEW_CLUSTER: &str = "jackdaw.balancer.heals";
const HIGHEST_LEVEL: i16 = -1;

#[derive(Serialize, Deserialize)]
struct Envelope<R> {
    v: u16,
    base: u64,
    records: Vec<R>,
    #[serde(skip_serializing_if = "Option::is_none")]
    write_times: Option<write_times::WriteTimes>,
    #[serde(skip_serializing_if = "Option::is_none")]
    copy_ids: Option<copy_ids::Change>,
    #[serde(skip_serializing_if = "Option::is_none")]
    balancer: Option<balancer::State>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    soft_deletion_is_default: bool,
}

#[derive(Serialize)]
struct Versioned<'a> {
    #[serde(flatten)]
    record: &'a Record,
    v: u16,
}

#[derive(Deserialize)]
struct Header {
    r#type: String,
    v: u16,
}

/// A stored record that this release cannot read.
#[derive(Debug, thiserror::Error)]
pub enum DecodeError {
    #[error("cannot parse a metadata record: {0}")]
    Malformed(#[from] serde_json::Error),
    #[error(
        "metadata record '{kind}' has version {version}, this release reads up to {RECORD_VERSION}: \
         start the release that wrote it, or a later one"
    )]
    TooNew { kind: String, version: u16 },
}

/// A command that this release cannot read.
#[derive(Debug, thiserror::Error)]
pub(super) enum CommandError {
    #[error(transparent)]
    Malformed(#[from] serde_json::Error),
    #[error("a command of version {0}, this release reads up to {VERSION}")]
    TooNew(u16),
    #[error(transparent)]
    Record(#[from] DecodeError),
}

/// The command of `records`, which were decided on version `base`. Only copy ids need `image`, the metadata of that version.
pub fn encode(image: &Image, base: u64, records: &[Record]) -> Command {
    let mut out = Envelope {
        v: VERSION,
        base,
        records: Vec::new(),
        write_times: None,
        copy_ids: None,
        balancer: None,
        soft_deletion_is_default: false,
    };
    let carrier;
    match records {
        [Record::WriteTimesReported(times)] => (out.base, out.write_times) = (u64::MAX, Some(times.clone())),
        [Record::CopyIdsChanged(change)] => {
            let dirs = image.log_dirs.get(&change.broker).cloned().unwrap_or_default();
            carrier = Record::LogDirsChanged { broker: change.broker, dirs };
            (out.records, out.copy_ids) = (vec![StoredRecord(&carrier)], Some(change.clone()));
        }
        _ => records.iter().for_each(|record| match record {
            Record::BalancerChanged(state) => out.balancer = Some(state.clone()),
            Record::SoftDeletionIsDefault => out.soft_deletion_is_default = true,
            _ => out.records.push(StoredRecord(record)),
        }),
    }
    let mut text = serde_json::to_string(&out).expect("copy ids and write times are alone in their commands");
    // The quorum keeps it until the next snapshot, and counts only its length.
    text.shrink_to_fit();
    Command(text)
}

/// The version that a command applies to, unless it applies to any, and its records.
pub(super) fn decode(command: &Command) -> Result<(Option<u64>, Vec<Record>), CommandError> {
    match serde_json::from_str::<Envelope<&RawValue>>(&command.0)? {
        Envelope { v, .. } if v > VERSION => Err(CommandError::TooNew(v)),
        Envelope { write_times: Some(times), .. } => Ok((None, vec![Record::WriteTimesReported(times)])),
        Envelope { base, copy_ids: Some(change), .. } => Ok((Some(base), vec![Record::CopyIdsChanged(change)])),
        Envelope { base, records, balancer, soft_deletion_is_default, .. } => {
            let records = records.iter().map(|raw| Record::decode(raw.get().as_bytes()));
            let state = balancer.map(|state| Ok(Record::BalancerChanged(state)));
            let default = soft_deletion_is_default.then_some(Ok(Record::SoftDeletionIsDefault));
            Ok((Some(base), records.chain(state).chain(default).collect::<Result<_, _>>()?))
        }
    }
}

impl Record {
    /// The stored form of the record alone. Panics if the record is stored as a field of its command.
    pub fn encode(&self) -> Vec<u8> {
        serde_json::to_vec(&StoredRecord(self)).expect("the record is not a field of its command")
    }

    /// Reads what [`encode`](Record::encode) wrote.
    pub fn decode(bytes: &[u8]) -> Result<Record, DecodeError> {
        let header: Header = serde_json::from_slice(bytes)?;
        if header.v > RECORD_VERSION {
            return Err(DecodeError::TooNew { kind: header.r#type, version: header.v });
        }
        Ok(match serde_json::from_slice(bytes)? {
            Record::TieredHeadChanged { id, partition: index @ ..0, head } => {
                Record::BackupChanged { partition: (id, !index), backup: Backup::decode(head) }
            }
            Record::LogDirsChanged { broker: STAMPS_NODE, dirs } => Record::StampsChanged(Stamps::decode(&dirs)),
            record => record,
        })
    }
}

/// The bytes that `record` adds to a command; none if it cannot share a command with other changes.
pub fn shared_len(record: &Record) -> Option<usize> {
    serde_json::to_vec(&StoredRecord(record)).ok().map(|bytes| bytes.len())
}

/// An element of [`Envelope::records`]. It fails to serialize if the record has a field of the envelope instead.
struct StoredRecord<'a>(&'a Record);

impl Serialize for StoredRecord<'_> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let record = match self.0 {
            Record::BackupChanged { partition: (id, index), backup } => &Record::TieredHeadChanged {
                id: *id,
                partition: Series::Backup(*index).encode(),
                head: backup.encode(),
            },
            Record::StampsChanged(stamps) => &Record::LogDirsChanged { broker: STAMPS_NODE, dirs: stamps.encode() },
            record => record,
        };
        Versioned { record, v: RECORD_VERSION }.serialize(to)
    }
}

impl Stamps {
    fn decode(dirs: &BTreeMap<String, String>) -> Stamps {
        dirs.get(STAMPS_DIR).and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default()
    }

    fn encode(&self) -> BTreeMap<String, String> {
        [(STAMPS_DIR.to_owned(), serde_json::to_string(self).expect("stamps are strings and numbers"))].into()
    }
}

/// The image whose fields a snapshot stores.
pub(super) fn pack(mut image: Image) -> Image {
    if *image.stamps != Stamps::default() {
        Arc::make_mut(&mut image.log_dirs).insert(STAMPS_NODE, image.stamps.encode());
    }
    image
}

/// The inverse of [`pack`].
pub(super) fn unpack(mut image: Image) -> Image {
    let dirs = Arc::make_mut(&mut image.log_dirs).remove(&STAMPS_NODE).unwrap_or_default();
    Image { stamps: Arc::new(Stamps::decode(&dirs)), ..image }
}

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

/// [`Tiered`] in a snapshot. The heads of a topic are sorted by their encoded indexes.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct StoredTiered {
    owner: Owner,
    topics: Vec<(Uuid, Vec<(i32, Head)>)>,
}

impl Serialize for Tiered {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let heads = |id| {
            let backups = self.backups_of(id).rev().map(|(index, it)| (Series::Backup(index).encode(), it.encode()));
            backups.chain(self.heads_of(id).map(|(index, head)| (index, head.clone()))).collect()
        };
        StoredTiered { owner: self.owner, topics: self.topics().map(|id| (id, heads(id))).collect() }.serialize(to)
    }
}

impl<'de> Deserialize<'de> for Tiered {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Tiered, D::Error> {
        let (stored, mut tiered) = (StoredTiered::deserialize(from)?, Tiered::default());
        tiered.owner = stored.owner;
        for (id, heads) in stored.topics {
            tiered.topics.insert(id);
            heads.into_iter().for_each(|(index, head)| match Series::decode(index) {
                Series::Backup(partition) => tiered.set_backup(id, partition, Backup::decode(head)),
                Series::Tiered(partition) => tiered.set_head(id, partition, head),
            });
        }
        Ok(tiered)
    }
}

impl Feature {
    pub(crate) fn encode_level(&self, level: i16) -> i16 {
        if self.name == ELR_VERSION.name && level == self.max { HIGHEST_LEVEL } else { level }
    }

    pub(super) fn decode_level(&self, stored: i16) -> i16 {
        if stored == HIGHEST_LEVEL { self.max } else { stored.min(self.max) }
    }
}

/// The record that marks a new cluster, for its first command.
pub fn new_cluster_record(image: &Image) -> Option<Record> {
    (image.version == 0).then(|| Record::FeatureLevelChanged { name: NEW_CLUSTER.to_owned(), level: 0 })
}

/// False for a cluster that was upgraded or imported.
pub(crate) fn is_new_cluster(image: &Image) -> bool {
    image.features.contains_key(NEW_CLUSTER)
}

#[cfg(test)]
mod tests;
