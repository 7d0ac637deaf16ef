//! What a replica knows of its partition's backup, and whether its log continues that backup.

use jackdaw_broker_core::metadata::tiered::{Extent, Head};
use jackdaw_storage::{Log, PausedLog};

#[derive(Clone, Default)]
pub(super) struct BackupState {
    /// As of the last published metadata.
    pub(super) head: Option<Head>,
    /// Where the backup ended, if the operator has deleted it.
    pub(super) deleted: Option<Extent>,
    /// The leader epoch for which the backup is being downloaded, and how far that is.
    pub(super) download: Option<(i32, Download)>,
    /// Up to this generation, the backup lacks objects, or has records that an unclean election has replaced in the log.
    pub(super) diverged_generation: Option<u64>,
    /// For group offsets and schemas: the last leader epoch before the last uncertain election.
    pub(super) uncertain_election: Option<i32>,
    /// The last such election after which the log is known to need nothing from the bucket.
    pub(super) compared_election: Option<i32>,
    /// Whether a task is updating the backup.
    pub(super) has_task: bool,
    /// When the last such task started.
    pub(super) started_ms: Option<i64>,
    /// The offset from which that task reads the log.
    pub(super) copying_from: Option<i64>,
    /// The leader epoch in which all objects were last found in the store, and when.
    pub(super) checked: Option<(i32, i64)>,
    /// Why the last upload or download failed; none after a success.
    pub(super) error: Option<String>,
}

/// What a download builds on.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Download {
    /// A log that was not compared with the backup yet.
    Unchecked,
    /// A log with the same history, which may have been compacted differently.
    Continued,
    /// A log that has only batches of this backup.
    Whole,
}

impl BackupState {
    /// Whether the log lacks records or markers of the backup, even of a deleted one, so that this broker cannot lead yet.
    pub(super) fn needs_download(&self, log: &Log, paused: &PausedLog<'_>) -> bool {
        let Some(head) = self.head.as_ref().map(Extent::from).or(self.deleted) else { return false };
        let is_continued = head.log_start < head.end && !diverges(head, paused.epoch_at(head.end - 1));
        log.log_end_offset() < head.end || (is_continued && paused.has_open_transaction_before(head.end))
    }

    pub(super) fn download_in(&self, epoch: i32) -> Option<Download> {
        self.download.filter(|(of, _)| *of == epoch).map(|(_, download)| download)
    }

    /// Ends any download. Returns the offset below which the backup proves that the log's records are committed.
    pub(super) fn begin_leading(&mut self, log: &Log, paused: &PausedLog<'_>) -> i64 {
        (self.download, self.error, self.started_ms) = (None, None, None);
        let Some(head) = &self.head else { return 0 };
        if log.log_end_offset() < head.end || diverges(head.into(), paused.epoch_at(head.end - 1)) {
            self.diverged_generation = Some(head.generation);
            return 0;
        }
        head.end
    }

    /// Whether `head` has other records than the log.
    pub(super) fn is_diverged(&self, head: &Head) -> bool {
        self.diverged_generation.is_some_and(|generation| head.generation <= generation)
    }
}

/// `epoch` is that of the log at the backup's last offset.
fn diverges(head: Extent, epoch: Option<i32>) -> bool {
    head.last_epoch >= 0 && epoch.is_some_and(|epoch| epoch != head.last_epoch)
}
