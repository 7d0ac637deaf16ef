//! Moves a log to another log directory. As in Kafka, the source log is copied into a `-future` directory. The copy then *takes
//! over*: it gets the partition's directory name, and replaces the source.
//!
//! What a crash leaves:
//!
//! - while copying: the log, and a `-future` directory that the next startup discards;
//! - while taking over: the source and the copy, under the same name in two log directories. Only the source gets appends until
//!   the copy has all records, and only the copy afterwards. So startup keeps the longer one; if both end at the same offset,
//!   they are equal.
//!
//! The checkpoint files of the new directory list the copy before it takes over, so that recovery keeps all of it.
//!
//! The log that startup drops never has the only copy of a durable record: the copy is synced up to the source's durable offset
//! before it is renamed, and syncs of the source wait from then on. The copy's first sync also makes its name durable.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use uuid::Uuid;

use super::LogDir;
use crate::discard::Reason;
use crate::disk::Work;
use crate::error::{OpenError, StorageError};
use crate::log::{Directory, Log};
use crate::names::{NAME_MAX, partition_of};
use crate::recovery::discard_unfinished_move;
use crate::suspects::read_copy_id;

use super::shared::Shared;

const FUTURE: &str = "-future";
/// The bytes copied in each step of the final catch-up, during which syncs of the source wait.
const CHUNK: usize = 1 << 20;

/// The copy that will replace a log. If it is dropped without [`FutureLog::take_over`] or [`FutureLog::cancel`], the next startup
/// removes its files.
pub struct FutureLog {
    source: Arc<Log>,
    from: Arc<dyn Directory>,
    log: Arc<Log>,
    to: Arc<Shared>,
    /// The source's number of truncations when the copy began.
    truncations: u32,
}

/// The moves into a directory that a shutdown or a crash has interrupted.
#[derive(Default)]
pub(super) struct InterruptedMoves {
    partitions: Vec<(String, i32)>,
    copy_ids: BTreeMap<(String, i32), i64>,
}

impl LogDir {
    /// Begins to copy `source`, a log of another directory, in order to replace it. The source is not compacted meanwhile.
    ///
    /// # Errors
    /// The source is corrupt or deleted, this directory has a log of that name or cannot be written, or the name is too long for
    /// the suffix of a copy.
    pub fn begin_move(&self, source: &Arc<Log>) -> Result<FutureLog, StorageError> {
        if let Some(error) = source.quarantine() {
            return Err(error.clone());
        }
        let to = Arc::clone(&self.shared);
        let name = format!("{}-{}.{}{FUTURE}", source.topic(), source.partition(), Uuid::new_v4().simple());
        if name.len() > NAME_MAX {
            return Err(StorageError::BadName { name });
        }
        let from = source.directory()?;
        let path: Arc<Path> = Arc::from(to.disk.root().join(name));
        to.disk.check_open()?;
        check_free(&to, source)?;
        to.settle_cleaned()?;
        let key = (Arc::clone(source.topic_arc()), source.partition());
        source.stop_cleaning();
        let truncations = source.truncations();
        let begin = || {
            let base = source.first_base();
            let config = source.config();
            let log = to.fresh_log(&key, source.topic_id(), path, base, config)?;
            log.copy_first_snapshot(source)?;
            Ok(log)
        };
        match begin() {
            Ok(log) => Ok(FutureLog { source: Arc::clone(source), from, log, to, truncations }),
            Err(error) => {
                source.allow_cleaning();
                Err(error)
            }
        }
    }

    /// The topic and partition of each interrupted move into this directory. Startup has discarded their copies.
    pub fn interrupted_moves(&self) -> &[(String, i32)] {
        &self.interrupted.partitions
    }

    /// The [copy id](Log::read_copy_id) of the copy that an interrupted move of this partition left here. Startup has discarded
    /// that copy, so it never replaced its source.
    pub fn interrupted_copy_id(&self, topic: &str, partition: i32) -> Option<i64> {
        self.interrupted.copy_ids.get(&(topic.to_owned(), partition)).copied()
    }
}

impl FutureLog {
    /// The log that is being copied.
    pub fn source(&self) -> &Arc<Log> {
        &self.source
    }

    /// [`Log::write_copy_id`] for the copy. The id is durable before the copy has its final name.
    pub fn write_copy_id(&self, id: i64) -> Result<(), StorageError> {
        self.log.write_copy_id(id)
    }

    /// The offset that is copied next.
    pub fn end_offset(&self) -> i64 {
        self.log.log_end_offset()
    }

    /// How many offsets of the source are not copied yet.
    pub fn lag(&self) -> i64 {
        (self.source.log_end_offset() - self.end_offset()).max(0)
    }

    /// Bytes copied.
    pub fn size_bytes(&self) -> u64 {
        self.log.size_bytes()
    }

    /// Whether no more than about `bytes` are left to be copied.
    pub fn is_close(&self, bytes: u64) -> bool {
        self.log.is_close_to(&self.source, bytes)
    }

    /// Copies about `max_bytes` more, at least one batch. Returns the number of bytes, which is 0 once it has caught up. Waits
    /// for both disks.
    pub fn copy(&self, max_bytes: usize) -> Result<usize, StorageError> {
        if self.source.truncations() != self.truncations {
            return Err(self.source.truncated_error());
        }
        self.source.load(self.end_offset(), max_bytes, Work::Move);
        let copied = self.log.copy_from(&self.source, max_bytes)?;
        self.log.write_back_copy()?;
        Ok(copied)
    }

    /// Syncs the copy, so that [`FutureLog::take_over`] has little left to sync.
    pub fn sync(&self) -> Result<(), StorageError> {
        self.log.flush().map(drop)
    }

    /// Replaces the source with the copy, including all that was appended meanwhile. `adopt` is called with the new log while
    /// appends to the source are blocked, and before any such append is rejected. The source can be read until the caller deletes
    /// it ([`LogDir::detach`]).
    ///
    /// To be called when [`FutureLog::lag`] is small: syncs of the source wait for the whole call, and appends for its last step.
    ///
    /// # Errors
    /// One of the disks failed, or the source was truncated since the copy began. The source then stays in service.
    pub fn take_over(&self, adopt: impl FnOnce(&Arc<Log>)) -> Result<Arc<Log>, StorageError> {
        let source = &self.source;
        // Void the journal entries of any former log of this name: after a crash, they would be replayed into the new log.
        self.to.leave_journal(&[source.key()], i64::MAX)?;
        let syncs_wait = source.hold_flushes();
        catch_up(&self.log, source)?;
        self.log.flush()?;
        self.log.copy_local_start(source)?;
        // After the rename, a crash can leave the copy as the log, so it needs the source's start offset.
        self.log.adopt_start(source);
        self.log.sync_log_start()?;
        check_free(&self.to, source)?;
        if self.to.checkpointing.lock().contains(&(Arc::clone(source.topic_arc()), source.partition())) {
            // The checkpoint entries of a former log of this name would be mistaken for the new log's.
            self.to.checkpoint()?;
        }
        self.to.disk.rename_deleted_logs(source.topic(), source.partition())?;
        let path: Arc<Path> = Arc::from(self.to.disk.root().join(format!("{}-{}", source.topic(), source.partition())));
        self.to.disk.rename(self.log.path(), &path)?;
        let log = self.named(&path).inspect_err(|_| {
            // Remove the renamed copy, which is not in service. If that fails too, the next startup prefers the longer source.
            let _ = self.log.discard_all(Reason::Moved, |permit| permit.remove_directory(&path, 0));
        })?;
        let taken = self.put_in_place(&log, || adopt(&log));
        drop(syncs_wait);
        if let Err(error) = taken {
            // Remove the copy with `detach`, because the checkpoint files may already list it.
            let _ = self.to.detach(std::slice::from_ref(&log), Reason::Moved);
            return Err(error);
        }
        Ok(log)
    }

    fn named(&self, path: &Arc<Path>) -> Result<Arc<Log>, StorageError> {
        self.to.disk.sync_dir(self.to.disk.root())?;
        Ok(Arc::new(self.log.renamed(path)?))
    }

    /// Checkpoints the copy before it takes over. Above the recovery point, recovery would mistake a gap that compaction or
    /// retention has left between two segments for a lost tail, and truncate there.
    fn put_in_place(&self, log: &Arc<Log>, adopt: impl FnOnce()) -> Result<(), StorageError> {
        // Register the log first, so that after any failure `detach` finds it and removes its directory.
        self.to.logs.lock().insert((Arc::clone(log.topic_arc()), log.partition()), Arc::clone(log));
        catch_up(log, &self.source)?;
        log.flush()?;
        log.adopt_start(&self.source);
        self.to.queue_for_compaction(log);
        if let Some(cleaned) = self.from.cleaned_offset(&self.source) {
            self.to.set_cleaned_offset(log, cleaned)?;
        }
        self.to.checkpoint()?;
        self.source.hand_over(log, &*self.to, self.truncations, adopt)
    }

    /// Cancels the move, and removes the copy.
    pub fn cancel(&self) -> Result<(), StorageError> {
        self.log.mark_deleted();
        self.log.discard_all(Reason::Moved, |permit| permit.erase_directory(self.log.path()))
    }
}

impl Drop for FutureLog {
    fn drop(&mut self) {
        self.source.allow_cleaning();
    }
}

/// Copies up to the source's current end. Concurrent appends may outpace it.
fn catch_up(log: &Log, source: &Log) -> Result<(), StorageError> {
    let end = source.log_end_offset();
    while log.log_end_offset() < end && log.copy_from(source, CHUNK)? > 0 {}
    Ok(())
}

/// Fails if `to` has a log or a file with the name of `source`.
fn check_free(to: &Shared, source: &Log) -> Result<(), StorageError> {
    let path = to.disk.root().join(format!("{}-{}", source.topic(), source.partition()));
    let key = (Arc::clone(source.topic_arc()), source.partition());
    if to.logs.lock().contains_key(&key) || to.disk.exists(&path)? {
        return Err(StorageError::Exists { path: Arc::from(path) });
    }
    Ok(())
}

/// Discards the copies of interrupted moves. Their sources are complete, because a copy is renamed before it takes over.
pub(super) fn remove_unfinished(shared: &Shared) -> Result<InterruptedMoves, OpenError> {
    let (disk, mut moves) = (&shared.disk, InterruptedMoves::default());
    for directory in disk.directories()? {
        let Some(name) = directory.strip_suffix(FUTURE) else { continue };
        let partition = name.rsplit_once('.').and_then(|(name, _)| partition_of(name));
        let path = disk.root().join(&directory);
        let copy_id = read_copy_id(disk, &path).map_or(0, |(id, _)| id);
        discard_unfinished_move(disk, &shared.discarded, &path, partition.unwrap_or((name, 0)))?;
        if let Some(key) = partition.map(|(topic, partition)| (topic.to_owned(), partition)) {
            moves.copy_ids.extend((copy_id > 0).then(|| (key.clone(), copy_id)));
            moves.partitions.push(key);
        }
    }
    Ok(moves)
}
