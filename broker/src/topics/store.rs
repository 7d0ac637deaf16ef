//! Where the quorum keeps its files, and the metadata log that stood in its place in earlier releases: `__cluster_metadata-0`
//! in one of the log directories. An import still writes it, for a start to take over; after that it is only kept.
//! It works on log directories, so it is not in `jackdaw_broker_core::metadata`, which is pure.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use jackdaw_broker_core::config::ConfigError;
use jackdaw_broker_core::metadata::catalog::{ApplyError, Catalog};
use jackdaw_broker_core::metadata::codec::DecodeError;
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::metadata::names::CLUSTER_METADATA;
use jackdaw_broker_core::metadata::record::Record;
use jackdaw_protocol::records::{self, Batch, BatchBuilder, BatchError, Codec};
use jackdaw_storage::{
    Append, AppendError, AppendOptions, Log, LogConfig, LogDir, Origin, ReadError, StorageError, is_directory,
};
use uuid::Uuid;

use super::quorum;
use crate::topics::log_dirs::FailedDir;

/// The level of `metadata.version` that a fresh data directory is formatted with. It is part of the stored format, and
/// independent of the level that clients see.
const METADATA_VERSION_LEVEL: i16 = 27;

/// Records of an earlier release that are proposed together.
pub(super) const TAKEN_OVER_AT_ONCE: usize = 1000;

/// Kafka's id of the metadata topic.
const METADATA_TOPIC_ID: Uuid = Uuid::from_u128(1);
/// The one leader of a quorum of one.
const LEADER_EPOCH: i32 = 0;
/// How much is read at a time when replaying.
const READ_BYTES: usize = 1 << 20;
/// Metadata batches are not compressed, so nothing unpacks to more than it is.
const UNPACKED_CAP: usize = 1 << 30;

/// What can go wrong between metadata and its log.
#[derive(Debug, thiserror::Error)]
pub enum MetadataError {
    #[error("{_0}{remedy}", remedy = _0.remedy())]
    Storage(#[from] StorageError),
    /// What is stored does not go with the broker's configuration.
    #[error(transparent)]
    Config(#[from] ConfigError),
    #[error("cannot read the metadata log: {0}")]
    Read(#[from] ReadError),
    #[error("cannot append to the metadata log: {0}")]
    Append(#[from] AppendError),
    #[error("metadata log is corrupt at offset {offset}: {source}")]
    Batch { offset: i64, source: BatchError },
    #[error("metadata log is corrupt at offset {offset}: {source}")]
    Records { offset: i64, source: records::DecodeError },
    #[error("metadata log has no record at offset {offset}, below its end offset {end}")]
    Nothing { offset: i64, end: i64 },
    #[error(
        "the metadata log's record at offset {offset} was not written by this broker ({source}); if the data \
         directory is Apache Kafka's, import its topics with jackdaw log import"
    )]
    Decode { offset: i64, source: DecodeError },
    #[error(
        "both {} and {} contain a metadata log, so they belong to different brokers: remove one from log.dirs",
        first.display(), second.display()
    )]
    TwoLogs { first: PathBuf, second: PathBuf },
    /// Making a new one would make the topics of the old one again, without their records.
    #[error(
        "the metadata log is not in any readable log directory: {reasons}. It is stored in the directory that was \
         first in log.dirs at the first startup: make that directory readable again, or start without it on other \
         directories"
    )]
    Absent { reasons: String },
    /// A new quorum would know nothing of what is in the old one.
    #[error(
        "the metadata is stored in {}, but metadata.log.dir expects it in {}: move the directory there, or restore the previous metadata.log.dir",
        found.display(), configured.display()
    )]
    Elsewhere { found: PathBuf, configured: PathBuf },
    /// The topics would get default settings, and users and access rules would be gone.
    #[error(
        "{} is missing, but log.dirs contain partitions: mount the disk of metadata.log.dir. If it is lost, start \
         without metadata.log.dir: topics are recovered from the log directories, with default settings", folder.display()
    )]
    NotMounted { folder: PathBuf },
    #[error("metadata log is inconsistent at offset {offset}: {source}")]
    Apply { offset: i64, source: ApplyError },
    /// This node's part in the metadata quorum cannot begin.
    #[error(transparent)]
    Quorum(Box<jackdaw_quorum::StartError>),
    /// The quorum did not carry out a change, or may not have.
    #[error(transparent)]
    Propose(jackdaw_quorum::ProposeError),
    #[error("the metadata change was not applied: {0}")]
    Refused(String),
    #[error("this node is shutting down")]
    Stopped,
    #[error("this node is the only voter but has not become the active controller after {} s: its disk may be stuck", within.as_secs())]
    NoLeader { within: std::time::Duration },
    #[error("cannot start a thread: {0}")]
    Thread(std::io::Error),
    /// Its topics would be lost to the cluster, or the cluster's to it.
    #[error(
        "{} holds the metadata of an import or of a single node, which can only form a new cluster: start this node as a \
         controller that is listed in controller.quorum.voters, and the other voters with empty directories. To join an existing \
         cluster and discard that metadata, delete this directory", path.display()
    )]
    WasAlone { path: PathBuf },
    #[error("a later release wrote metadata that this release cannot read: start this node with that release")]
    LaterRelease,
}

/// The metadata log of an earlier release, or of an import.
pub struct Store {
    log: Arc<Log>,
    /// There is a quorum that has taken it over, or had begun to when its node ended.
    has_heir: bool,
}

/// Policy of the metadata log: nothing is refused for its size or time, and nothing of it is ever deleted.
pub(crate) fn log_config() -> LogConfig {
    LogConfig {
        max_message_bytes: i32::MAX as usize,
        timestamp_before_max_ms: i64::MAX,
        timestamp_after_max_ms: i64::MAX,
        delete: false,
        ..LogConfig::default()
    }
}

/// Where this node keeps the quorum's files, and the metadata log of an earlier release, if it has one to be taken over.
pub(crate) struct QuorumDir {
    pub folder: PathBuf,
    pub earlier: Option<Store>,
}

impl QuorumDir {
    /// Finds the folder among `dirs`, or chooses one; `metadata` is `metadata.log.dir`.
    ///
    /// # Errors
    /// There are two, or the one that there was is not here.
    pub(crate) fn find(
        metadata: Option<&Path>,
        dirs: &[Arc<LogDir>],
        failed: &[FailedDir],
    ) -> Result<QuorumDir, MetadataError> {
        let mut with_quorum = Vec::new();
        for dir in dirs {
            if is_directory(&quorum::folder(dir.path()))? {
                with_quorum.push(dir);
            }
        }
        if let Some(dir) = metadata.filter(|metadata| dirs.iter().all(|dir| dir.path() != *metadata)) {
            let folder = quorum::folder(dir);
            if is_directory(&folder)? {
                return Ok(QuorumDir { folder, earlier: Store::with_heir(dirs) });
            }
            if let Some(found) = with_quorum.first().map(|dir| quorum::folder(dir.path())) {
                return Err(MetadataError::Elsewhere { found, configured: folder });
            }
            return Ok(QuorumDir { folder, earlier: Store::find(dirs)?.map(|(_, log)| log) });
        }
        let mut found = with_quorum.into_iter();
        if let (Some(first), second) = (found.next(), found.next()) {
            if let Some(second) = second {
                return Err(MetadataError::TwoLogs {
                    first: first.path().to_owned(),
                    second: second.path().to_owned(),
                });
            }
            return Ok(QuorumDir { folder: quorum::folder(first.path()), earlier: Store::with_heir(dirs) });
        }
        let preferred = metadata.and_then(|metadata| dirs.iter().find(|dir| dir.path() == metadata));
        match Store::find(dirs)? {
            Some((dir, log)) => {
                let dir = preferred.unwrap_or(&dir);
                Ok(QuorumDir { folder: quorum::folder(dir.path()), earlier: Some(log) })
            }
            None if !failed.is_empty() || is_part_of_something(dirs) => Err(absent(dirs, failed)),
            None => Ok(QuorumDir { folder: quorum::folder(preferred.unwrap_or(&dirs[0]).path()), earlier: None }),
        }
    }

    /// The same for a node that does not vote. It keeps no metadata: none are missing where a disk failed or is new.
    pub(crate) fn of_observer(
        metadata: Option<&Path>,
        dirs: &[Arc<LogDir>],
        failed: &[FailedDir],
    ) -> Result<QuorumDir, MetadataError> {
        match QuorumDir::find(metadata, dirs, failed) {
            Err(MetadataError::Absent { .. } | MetadataError::Elsewhere { .. }) => {
                Ok(QuorumDir { folder: quorum::folder(dirs[0].path()), earlier: None })
            }
            found => found,
        }
    }

    /// Checks that the metadata are not on a disk of their own that is not here. To be asked by a node alone: in a cluster, the
    /// others have them.
    pub(crate) fn check_is_mounted(&self, dirs: &[Arc<LogDir>]) -> Result<(), MetadataError> {
        let is_apart = dirs.iter().all(|dir| quorum::folder(dir.path()) != self.folder);
        let is_missing = is_apart && self.earlier.is_none() && !is_directory(&self.folder)?;
        if is_missing && dirs.iter().any(|dir| !dir.logs().is_empty()) {
            return Err(MetadataError::NotMounted { folder: self.folder.clone() });
        }
        Ok(())
    }
}

impl Store {
    /// The metadata log among those loaded from `dirs`.
    fn find(dirs: &[Arc<LogDir>]) -> Result<Option<(Arc<LogDir>, Store)>, MetadataError> {
        let of_dir =
            |dir: &Arc<LogDir>| dir.logs().into_iter().find(|log| is_metadata(log)).map(|log| (dir.clone(), log));
        let mut found: Vec<_> = dirs.iter().filter_map(of_dir).collect();
        if let [(first, _), (second, _), ..] = &found[..] {
            return Err(MetadataError::TwoLogs { first: first.path().to_owned(), second: second.path().to_owned() });
        }
        let Some((dir, log)) = found.pop() else { return Ok(None) };
        log.update_config(log_config());
        log.set_high_watermark(log.log_end_offset());
        Ok(Some((dir, Store { log, has_heir: false })))
    }

    /// The metadata log beside a quorum. Of two, none is its own.
    fn with_heir(dirs: &[Arc<LogDir>]) -> Option<Store> {
        let (_, store) = Store::find(dirs).ok()??;
        Some(Store { has_heir: true, ..store })
    }

    /// The metadata log in the directory; made if it is not there.
    pub fn open(dir: &Arc<LogDir>) -> Result<Store, MetadataError> {
        if let Some((_, store)) = Store::find(std::slice::from_ref(dir))? {
            return Ok(store);
        }
        let log = dir.create(CLUSTER_METADATA, METADATA_TOPIC_ID, 0, log_config())?;
        Ok(Store { log, has_heir: false })
    }

    /// Applies all stored records in order.
    pub fn replay(&self, catalog: &mut Catalog) -> Result<(), MetadataError> {
        self.read(|offset, record| catalog.apply(&record).map_err(|source| MetadataError::Apply { offset, source }))
    }

    /// All stored records in order; they add up.
    pub fn records(&self) -> Result<Vec<Record>, MetadataError> {
        let (mut records, mut catalog) = (Vec::new(), Catalog::default());
        self.read(|offset, record| {
            catalog.apply(&record).map_err(|source| MetadataError::Apply { offset, source })?;
            records.push(record);
            Ok(())
        })?;
        Ok(records)
    }

    /// The records that a quorum in this state has still to take over: all, or those left when its node ended.
    pub(super) fn left_for(&self, image: &Image) -> Result<Vec<Record>, MetadataError> {
        if image.version == 0 {
            return self.records();
        }
        if u64::try_from(self.log.log_end_offset()).is_ok_and(|end| end < image.version) {
            return Ok(Vec::new()); // more has happened than the log tells of
        }
        // Taken over long ago, it may be damaged by now.
        let mut records = self.records().unwrap_or_default();
        let taken = taken_by(image, &records).unwrap_or(records.len());
        Ok(records.split_off(taken))
    }

    /// Whether it is of a node that was alone, and no quorum has it yet.
    pub(crate) fn has_no_heir(&self) -> bool {
        !self.has_heir && !self.is_empty()
    }

    /// Where it is.
    pub fn path(&self) -> PathBuf {
        self.log.path().to_owned()
    }

    /// Whether nothing is in it.
    pub fn is_empty(&self) -> bool {
        self.log.log_end_offset() == self.log.log_start_offset()
    }

    fn read(&self, mut take: impl FnMut(i64, Record) -> Result<(), MetadataError>) -> Result<(), MetadataError> {
        let end = self.log.log_end_offset();
        let mut offset = self.log.log_start_offset();
        while offset < end {
            let batches = self.log.read_copy(offset, READ_BYTES, end)?;
            let started_at = offset;
            for batch in Batch::split_all(batches) {
                let batch = batch.map_err(|source| MetadataError::Batch { offset, source })?;
                read_batch(&batch, &mut take)?;
                offset = batch.header().last_offset() + 1;
            }
            if offset == started_at {
                // The log promises at least one whole batch below its end.
                return Err(MetadataError::Nothing { offset, end });
            }
        }
        Ok(())
    }

    /// Appends `records` as one batch and returns when they are on the disk.
    pub fn append(&self, records: &[Record], now_ms: i64) -> Result<(), MetadataError> {
        let mut builder = BatchBuilder::new(Codec::None);
        for record in records {
            builder.push(now_ms, None, Some(&record.encode()), &[]);
        }
        let offset = self.log.log_end_offset();
        let batch = Batch::check(builder.build()).map_err(|source| MetadataError::Batch { offset, source })?;
        let append = Append { batch: &batch, leader_epoch: LEADER_EPOCH, origin: Origin::Coordinator };
        let mut results = Vec::with_capacity(1);
        self.log.append(&[append], AppendOptions::default(), now_ms, &mut results);
        for result in results {
            result?;
        }
        let durable = self.log.flush()?;
        self.log.set_high_watermark(durable);
        Ok(())
    }
}

/// How many of the records this state comes from; `None` if from others, or from all of them.
fn taken_by(image: &Image, records: &[Record]) -> Option<usize> {
    let mut catalog = Catalog::default();
    if !records.iter().take(TAKEN_OVER_AT_ONCE).any(is_format_record) {
        catalog.apply(&format_record()).ok()?; // it came with the first command
    }
    for (taken, record) in records.iter().enumerate() {
        if catalog.image().version == image.version {
            return (catalog.image() == image).then_some(taken);
        }
        catalog.apply(record).ok()?;
    }
    None
}

/// A directory is empty and another is not: it may be the mount point of a disk that is not mounted.
fn is_part_of_something(dirs: &[Arc<LogDir>]) -> bool {
    dirs.iter().any(|dir| dir.is_fresh()) && dirs.iter().any(|dir| !dir.logs().is_empty())
}

fn absent(dirs: &[Arc<LogDir>], failed: &[FailedDir]) -> MetadataError {
    let empty = dirs.iter().filter(|dir| dir.is_fresh()).map(|dir| format!("{} is empty", dir.path().display()));
    let failed = failed.iter().map(|failed| failed.reason.clone());
    MetadataError::Absent { reasons: failed.chain(empty).collect::<Vec<_>>().join("; ") }
}

/// Whether this log is the metadata log.
pub(crate) fn is_metadata(log: &Log) -> bool {
    log.topic() == CLUSTER_METADATA
}

fn read_batch(
    batch: &Batch,
    take: &mut impl FnMut(i64, Record) -> Result<(), MetadataError>,
) -> Result<(), MetadataError> {
    let offset = batch.header().base_offset();
    let decoded = records::records(batch, UNPACKED_CAP).map_err(|source| MetadataError::Records { offset, source })?;
    for record in decoded.iter() {
        let record = record.map_err(|source| MetadataError::Records { offset, source })?;
        let offset = decoded.offset(&record);
        let stored = record.value.unwrap_or_default();
        take(offset, Record::decode(stored).map_err(|source| MetadataError::Decode { offset, source })?)?;
    }
    Ok(())
}

/// Whether the record is a [`format_record`], of any level.
pub(super) fn is_format_record(record: &Record) -> bool {
    matches!(record, Record::FeatureLevelChanged { name, .. } if name == "metadata.version")
}

/// The first record of all.
pub(super) fn format_record() -> Record {
    Record::FeatureLevelChanged { name: "metadata.version".into(), level: METADATA_VERSION_LEVEL }
}
