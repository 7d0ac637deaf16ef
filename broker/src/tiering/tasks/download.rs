//! Fills the log of a new leader from its backup, one block in each step. That is needed after a restore, and after an unclean
//! election of a replica whose log ends before the backup does. The followers then copy from the leader.
//!
//! Nothing but the log is stored, so a download resumes after a crash as it does for any other short log. Such a log is continued
//! only with batches that compaction has not touched, because the backup may lack a tombstone or marker that the log needs.

use std::sync::Arc;

use bytes::Bytes;
use jackdaw_broker_core::metadata::tiered::Head;
use jackdaw_protocol::records::{Batch, filler};
use jackdaw_storage::discard::Reason;
use jackdaw_storage::{AbortedTxn, AppendError, Arrival, Log};
use jackdaw_tiered::{PartitionId, View};

use crate::broker::Broker;
use crate::partition::Partition;
use crate::tiering::backup::Download;
use crate::tiering::reader::BucketReader;
use crate::tiering::view_of;

type Result<T, E = Box<dyn std::error::Error + Send + Sync>> = std::result::Result<T, E>;

/// Brings the log closer to the backup, unless this broker no longer waits to lead in `epoch`.
pub(super) async fn step(broker: &Broker, partition: &Arc<Partition>, epoch: i32) -> Result<(), String> {
    let result = Downloader { broker, partition, epoch }.step().await.map_err(|error| {
        format!(
            "the partition is offline until its backup is downloaded: {error}. If an object is lost or corrupt, start the former \
             leader, or delete the object and restore again with --accept-data-loss. As a last resort, set \
             remote.backup.enable=false on the topic, which deletes the backups of all its partitions"
        )
    });
    partition.tier().with_backup(|state| state.error = result.clone().err());
    result
}

struct Downloader<'a> {
    broker: &'a Broker,
    partition: &'a Arc<Partition>,
    epoch: i32,
}

impl Downloader<'_> {
    async fn step(&self) -> Result<()> {
        let (partition, log) = (self.partition, self.partition.log());
        let (head, download) =
            partition.tier().with_backup(|state| (state.head.clone(), state.download_in(self.epoch)));
        let Some(head) = head else { return self.give_up().await };
        let end = log.log_end_offset();
        let Some(download) = download else {
            tracing::info!(
                topic = %partition.topic(), partition = partition.index(), end, backup_end = head.end, bytes = head.bytes,
                "downloading the backup before leading"
            );
            self.set(Download::Unchecked);
            return Ok(());
        };
        if head.is_empty() {
            return self.restart(&head).await;
        }
        let remote = self.broker.bucket_reader.as_ref().ok_or("remote.log.storage.url is not set on this broker")?;
        let view = view_of(PartitionId::backup(partition.topic_id(), partition.index()), &head);
        let view = view.ok_or("the manifest id in the metadata is not of this release's format")?;
        if end >= head.end {
            return self.end_transactions(remote, view, &head).await;
        }
        if download == Download::Unchecked {
            if end <= head.log_start.max(log.log_start_offset()) || !self.has_same_history(remote, view, end).await? {
                return self.restart_if_readable(remote, view, &head).await;
            }
            self.set(Download::Continued);
            return Ok(());
        }
        let start_offset = end.max(head.log_start);
        let mut batches = read(remote, view, start_offset, usize::MAX).await?;
        let objects = remote.segments_page(View { start_offset, ..view }).await?;
        let object =
            batches.last().and_then(|last| objects.iter().find(|it| it.end_offset > last.header().last_offset()));
        let arrival = object.or(objects.first()).map_or(Arrival::Unknown, |object| Arrival::At(object.written_ms));
        if batches.is_empty() {
            batches.push(filler_before(head.end, head.last_epoch));
        }
        let is_compacted = has_gaps(end, &batches);
        if is_compacted && download == Download::Continued {
            return self.restart_if_readable(remote, view, &head).await;
        }
        self.change(|log| {
            if is_compacted {
                log.raise_removal_offset(head.end)?;
            }
            if partition.append_replicated(self.epoch, &batches, i64::MAX, arrival, self.broker.clock.now_ms())?
                >= head.end
            {
                log.flush()?;
            }
            Ok(())
        })
        .await
    }

    /// Whether the log's last batch, which ends at `end`, is in the backup.
    async fn has_same_history(&self, remote: &BucketReader, view: View, end: i64) -> Result<bool> {
        let epoch = self.partition.on_disk_thread(|| self.partition.log().epoch_at(end - 1)).await;
        let batches = read(remote, view, end - 1, 1).await?;
        Ok(batches
            .first()
            .map(Batch::header)
            .is_some_and(|it| it.last_offset() == end - 1 && Some(it.leader_epoch()) == epoch))
    }

    /// The log's records may be the best copy that is left, so they are dropped only for a backup that is known to be intact.
    async fn restart_if_readable(&self, remote: &BucketReader, view: View, head: &Head) -> Result<()> {
        if self.partition.on_log(|log| log.log_end_offset() > log.log_start_offset().max(head.log_start)) {
            let objects = remote.segments(view).await?;
            // The footers first, so that the retries for a missing object download no records.
            for with_records in [false, true] {
                for object in &objects {
                    remote.verify(view.partition, object, with_records).await?;
                }
            }
        }
        // The backup may have been disabled meanwhile.
        if self.partition.tier().has_backup() { self.restart(head).await } else { Ok(()) }
    }

    async fn restart(&self, head: &Head) -> Result<()> {
        self.change(|log| {
            let start = head.log_start.max(log.log_start_offset());
            if (log.log_start_offset(), log.log_end_offset()) != (start, start) {
                log.restart_at(start, start, Reason::Diverged)?;
            }
            self.set(Download::Whole);
            Ok(())
        })
        .await
    }

    /// A backup ends below the last stable offset, so its objects have the outcome of each transaction whose marker it lacks.
    async fn end_transactions(&self, remote: &BucketReader, view: View, head: &Head) -> Result<()> {
        let producers = self.partition.on_disk_thread(|| self.partition.log().producers()).await;
        let mut aborted = Vec::new();
        for producer in producers {
            let Some(first) = producer.txn_start_offset.filter(|first| *first < head.end) else { continue };
            let start_offset = first.max(head.log_start);
            if let Some(object) = remote.segments_page(View { start_offset, ..view }).await?.first() {
                let of_object = remote.aborted(view.partition, object).await?;
                aborted.extend(of_object.into_iter().filter(|txn| txn.producer_id == producer.producer_id));
            }
        }
        self.change(|log| self.write_markers(log, head.end, &aborted)).await
    }

    /// The backup was deleted before the log had all of it, so the outcomes of the open transactions are unknown. The log
    /// continues at the backup's end, because a group may have an offset up to there, and would skip new records below it.
    async fn give_up(&self) -> Result<()> {
        let Some(deleted) = self.partition.tier().with_backup(|state| state.deleted) else { return Ok(()) };
        self.change(|log| {
            let (end, backup_end) = (log.log_end_offset(), deleted.end);
            let abort = |producer_id| AbortedTxn {
                producer_id,
                first_offset: 0,
                last_offset: backup_end,
                last_stable_offset: backup_end,
            };
            let producers = log.producers();
            // A leader of an earlier release may have continued the short log, and its transactions are not decided.
            let is_later = |first: i64| end < backup_end && log.epoch_at(first) > Some(deleted.last_epoch);
            let later = producers.iter().filter_map(|it| it.txn_start_offset).filter(|first| is_later(*first)).min();
            let aborted: Vec<_> = producers.iter().map(|it| abort(it.producer_id)).collect();
            // The markers come first: after a crash, only a short log is certain to repeat this step.
            self.write_markers(log, later.unwrap_or(backup_end), &aborted)?;
            let aborted_transactions = log.log_end_offset() - end;
            // The new leader epoch begins before the gap, so that a replica with the lost records truncates them all.
            for next in [backup_end.min(end + 1), backup_end] {
                if log.log_end_offset() < next {
                    let filler = [filler_before(next, self.epoch)];
                    self.partition.append_as_follower(self.epoch, &filler, self.broker.clock.now_ms())?;
                }
            }
            log.flush()?;
            tracing::warn!(
                topic = %self.partition.topic(), partition = self.partition.index(), end, backup_end, aborted_transactions,
                "the new leader lacks records or transaction markers of a deleted backup: continuing after the backup's end"
            );
            Ok(())
        })
        .await
    }

    fn write_markers(&self, log: &Log, end: i64, aborted: &[AbortedTxn]) -> Result<(), AppendError> {
        log.end_tiered_transactions(end, aborted, self.epoch, self.broker.clock.now_ms())?;
        Ok(log.flush().map(drop)?)
    }

    fn set(&self, download: Download) {
        self.partition.tier().with_backup(|state| state.download = Some((self.epoch, download)));
    }

    /// Changes the log, unless the role has changed.
    async fn change(&self, change: impl FnOnce(&Log) -> Result<(), AppendError>) -> Result<()> {
        let in_epoch = || {
            let _role_stays = self.partition.lock_role();
            if self.partition.follows_in(self.epoch) { change(&self.partition.log()) } else { Ok(()) }
        };
        Ok(self.partition.on_disk_thread(in_epoch).await?)
    }
}

/// A batch without records, after which a log ends at `end`.
fn filler_before(end: i64, leader_epoch: i32) -> Batch {
    Batch::from_log(Bytes::copy_from_slice(&filler(end - 1, end - 1, leader_epoch))).expect("a filler is a valid batch")
}

async fn read(remote: &BucketReader, view: View, offset: i64, max_bytes: usize) -> Result<Vec<Batch>> {
    let records = remote.read(view, offset, max_bytes, true).await?;
    Ok(Batch::split_all(records.bytes).collect::<Result<_, _>>()?)
}

/// Whether an offset from `next` up to the end of the batches has no record.
fn has_gaps(mut next: i64, batches: &[Batch]) -> bool {
    batches.iter().map(Batch::header).any(|header| {
        let expected = std::mem::replace(&mut next, header.last_offset().saturating_add(1));
        header.base_offset() > expected || header.record_count() <= header.last_offset_delta()
    })
}
