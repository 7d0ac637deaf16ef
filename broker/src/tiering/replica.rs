//! A replica of a tiered partition: its head, and the steps that bring its log in line with that head.
//!
//! The thread that publishes metadata only records the head. Steps wait for a disk or the object store, so a task runs them
//! (`tiering/tasks/steps.rs`). A new leader whose log lacks tiered records has no role until its steps are done.
//!
//! A log has a *log start offset* and a *local start offset*; the records between them are only in the store. While
//! they differ, the file `local-start` (`storage/src/local_start.rs`) keeps recovery from raising the first to the
//! second, and has the epochs and producers of the deleted segments.
//!
//! # Invariants
//!
//! - A read below the local start offset fails with `NotLocal`; it never skips ahead. Leader epochs cover both tiers.
//! - Each replica deletes a local segment only below its high watermark and the committed tiered end, and only after
//!   `local-start` is durable.
//! - A follower that gets OFFSET_MOVED_TO_TIERED_STORAGE continues at or below the leader's local start offset
//!   (`tiering/catch_up.rs`). One that skips records instead keeps tiering from being disabled (`tiering/disabling.rs`).
//! - A new leader whose log ends below the tiered end, or has another leader epoch there (`tiering/head_check.rs`), drops
//!   its log and continues at the tiered end before it serves. It also writes the lost markers of tiered transactions. Only
//!   these cases need the store; a clean election does not.
//! - A new leader serves no record below the log start offset of the head, even if a crash has lost its own.
//! - A replica whose head is empty has no remote part: its log start offset rises to its local start offset.

use std::sync::Arc;
use std::time::Duration;

use jackdaw_broker_core::config::{MirrorMode, schemas};
use jackdaw_broker_core::metadata::image::{Image, PartitionImage, TopicImage};
use jackdaw_broker_core::metadata::names::CONSUMER_OFFSETS;
use jackdaw_broker_core::metadata::tiered::{Head, Tiered};
use jackdaw_broker_core::metadata::{backups, losses};
use jackdaw_storage::discard::Reason;
use jackdaw_storage::{Arrival, Log, PausedLog, Tiering};

use crate::partition::{Partition, View};
use crate::tiering::backup::BackupState;
use crate::tiering::catch_up::Downloaded;
use crate::tiering::head_check::{HeadCheck, check_head, missed_disabling};
use crate::tiering::state::TierState;

/// One step towards the head.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum TierStep {
    /// Raise the log start offset.
    RaiseStart(i64),
    /// [`HeadCheck::RestartAt`], before this broker leads in `epoch`.
    RestartAt { epoch: i32, offset: i64 },
    /// Drop the log and continue at the tiered end, before this broker leads in `epoch`.
    RestartAtTieredEnd { epoch: i32, head: Head },
    /// Bring the log closer to `target`, from which the leader of `epoch` can serve this follower.
    CatchUp { epoch: i32, head: Head, target: i64 },
    /// Append the lost markers of tiered transactions, before this broker leads in `epoch`.
    EndTransactions { epoch: i32, head: Head },
    /// Apply the committed log start offset, before this broker leads in `epoch`.
    DeleteBefore { epoch: i32, offset: i64 },
    /// Download a part of the backup (`tiering/tasks/download.rs`), before this broker leads in `epoch`.
    DownloadBackup { epoch: i32 },
    /// Compare the log with its copy in the bucket (`tiering/tasks/reload.rs`), before this broker leads in `epoch`.
    Reload { epoch: i32, intact_epoch: i32 },
    /// Take the deferred leadership.
    Lead,
}

/// The next step of a replica that is to lead in `epoch`; `None` if it may lead.
fn step_before_leading(
    partition: &Partition,
    log: &Log,
    paused: &PausedLog<'_>,
    head: &Head,
    backup: &BackupState,
    epoch: i32,
) -> Option<TierStep> {
    if let Some(intact_epoch) = backup.uncertain_election.filter(|it| Some(*it) != backup.compared_election) {
        return Some(TierStep::Reload { epoch, intact_epoch });
    }
    // Once records are tiered, leaders follow those, so the log may have another history than a remaining backup.
    if !head.has_had_records() && backup.needs_download(log, paused) {
        return Some(TierStep::DownloadBackup { epoch });
    }
    // The next offsets of a mirror belong to its source, which has the markers.
    let writes_markers = !head.is_empty() && partition.with_config(|config| config.mirror != MirrorMode::Following);
    match check_head(head, log.log_end_offset(), |offset| paused.epoch_at(offset)) {
        HeadCheck::RestartAt(offset) => Some(TierStep::RestartAt { epoch, offset }),
        HeadCheck::RestartAtTieredEnd => Some(TierStep::RestartAtTieredEnd { epoch, head: head.clone() }),
        HeadCheck::Matches if writes_markers && paused.has_open_transaction_before(head.end) => {
            Some(TierStep::EndTransactions { epoch, head: head.clone() })
        }
        HeadCheck::Matches if log.log_start_offset() < head.log_start => {
            Some(TierStep::DeleteBefore { epoch, offset: head.log_start })
        }
        HeadCheck::Matches => None,
    }
}

/// Whether the bucket gets copies of the topic's state instead of its records.
pub(crate) fn has_copies(image: &Image, topic: &TopicImage) -> bool {
    (&*topic.name == CONSUMER_OFFSETS || schemas::is_managed(&topic.configs))
        && image.mirrors.read_only(topic.id).is_none()
}

/// The operations that keep a replica's log in line with its head. Only `set_head` affects a partition that was never tiered.
///
/// The partition's role lock is taken before the append lock, and both before the lock of the [`TierState`].
pub(crate) struct TieredReplica<'a> {
    partition: &'a Arc<Partition>,
}

impl Partition {
    /// The operations of tiered storage on this replica.
    pub(crate) fn tiered_replica(self: &Arc<Self>) -> TieredReplica<'_> {
        TieredReplica { partition: self }
    }
}

impl TieredReplica<'_> {
    /// [`TieredReplica::set_head`], for the partition's backup too.
    pub(crate) fn set_heads(&self, view: &View, tiered: &Tiered) {
        let (id, index, tier) = (self.partition.topic_id(), self.partition.index(), self.partition.tier());
        let (backup, deleted) = (backups::of(tiered, id, index), backups::deleted(tiered, id, index));
        if backup.is_some() || deleted.is_some() || tier.exists() {
            tier.with_backup(|state| (state.head, state.deleted) = (backup.cloned(), deleted));
        }
        self.set_head(view, tiered.head(id, index));
    }

    /// Records an election after which the bucket may have a better copy than the leader. To be called before
    /// [`Partition::try_update_role`] with the same metadata.
    pub(crate) fn set_uncertain_election(&self, image: &Image) {
        let id = self.partition.topic_id();
        if !image.tiered.owner.token.is_nil()
            && let Some(epoch) = losses::last_uncertain_election(image, id, self.partition.index())
            && image.topic_by_id(id).is_some_and(|topic| has_copies(image, topic))
        {
            self.partition.tier().with_backup(|state| state.uncertain_election = Some(epoch));
        }
    }

    /// Applies the head and the topic's settings of tiering. To be called after either changes, and before
    /// [`Partition::try_update_role`] with the same metadata.
    pub(crate) fn set_head(&self, view: &View, head: Option<&Head>) {
        let remote = self.partition.with_config(|config| {
            config.remote.enabled.then(|| Tiering {
                tiered_end: head.filter(|head| !head.is_empty()).map_or(0, |head| head.end),
                local_retention_ms: config.remote.local_retention_ms,
                local_retention_bytes: config.remote.local_retention_bytes,
                upload_age_ms: if config.remote.uploads() { config.remote.upload_max_age_ms } else { -1 },
            })
        });
        let has_remote_part = || self.partition.on_log(|log| log.local_start_offset() > log.log_start_offset());
        if remote.is_none() && head.is_none() && self.partition.tier().get().is_none() && !has_remote_part() {
            return;
        }
        let tier = self.partition.tier().get_or_init();
        let (start, local_start) = self.partition.on_log(|log| (log.log_start_offset(), log.local_start_offset()));
        // Before the log's limits, so that a reader finds the head of every record that has left the disk.
        let mut state = tier.lock();
        state.head = head.cloned();
        if head.is_some_and(|head| missed_disabling(head, start, local_start)) {
            state.disabled_until = local_start;
        }
        drop(state);
        self.partition.on_log(|log| log.set_tiering(remote));
        self.check_log_start(view);
    }

    /// Schedules a [`TierStep::RaiseStart`] if one is due.
    pub(crate) fn check_log_start(&self, view: &View) {
        if self.start_to_raise().is_some() {
            self.schedule_steps(view, |_| {});
        }
    }

    fn start_to_raise(&self) -> Option<i64> {
        let disabled_until = self.partition.tier().get()?.lock().disabled_until;
        let log = self.partition.log();
        // Before the head: segments that are deleted under a later head stay readable.
        let local_start = log.local_start_offset();
        let head = self.partition.tier().head().unwrap_or_default();
        // A follower takes its log start offset from the leader, once it knows that their logs agree.
        let committed = if self.partition.is_leader() { head.log_start } else { 0 };
        let start = committed.max(if head.is_empty() { local_start } else { disabled_until.min(local_start) });
        Some(start.min(log.high_watermark())).filter(|start| *start > log.log_start_offset())
    }

    /// The leader of `epoch` has the next records of this follower only in tiered storage. The follower is to fetch from
    /// `target` on, or else from the tiered end.
    pub(crate) fn moved_to_tiered_storage(&self, view: &View, epoch: i32, target: Option<i64>) {
        self.schedule_steps(view, |state| state.moved_in = Some((epoch, target)));
    }

    /// Whether this broker must not take the leadership in `image` yet. The caller holds the role lock.
    pub(crate) fn defers_leadership(&self, view: &View, image: &PartitionImage, paused: &PausedLog<'_>) -> bool {
        let Some(tier) = self.partition.tier().get() else { return false };
        let (log, head) = (self.partition.log(), self.partition.tier().head().unwrap_or_default());
        let backup = tier.lock().backup.clone();
        // A corrupt log cannot restart, and the controller elects another replica.
        if log.quarantine().is_none()
            && step_before_leading(self.partition, &log, paused, &head, &backup, image.leader_epoch).is_some()
        {
            self.schedule_steps(view, |state| state.deferred = Some(image.clone()));
            return true;
        }
        tier.lock().deferred = None;
        let backed_up = tier.lock().backup.begin_leading(&log, paused);
        log.raise_high_watermark(head.next_offset().max(backed_up));
        false
    }

    fn schedule_steps(&self, view: &View, change: impl FnOnce(&mut TierState)) {
        let Some(tier) = self.partition.tier().get() else { return };
        let mut state = tier.lock();
        change(&mut state);
        state.has_changed = true;
        if !std::mem::replace(&mut state.has_task, true) {
            view.queue_tier_steps(self.partition);
        }
    }

    /// The step to run next. After `None`, the next change queues the partition again. May wait for the append lock.
    pub(crate) fn next_step(&self) -> Option<TierStep> {
        let tier = self.partition.tier().get()?;
        loop {
            let state = {
                let mut state = tier.lock();
                state.has_changed = false;
                state.clone()
            };
            if let Some(step) = self.step_for(state) {
                return Some(step);
            }
            let mut state = tier.lock();
            if !state.has_changed {
                state.has_task = false;
                return None;
            }
        }
    }

    fn step_for(&self, state: TierState) -> Option<TierStep> {
        // A deferred leadership is recorded before the role changes.
        let _role_stays = self.partition.lock_role();
        let (log, head) = (self.partition.log(), state.head.unwrap_or_default());
        if log.is_deleted() || log.quarantine().is_some() || !log.dir_handle().dir().is_online() {
            return None;
        }
        if let Some(image) = state.deferred.filter(|image| self.partition.follows_in(image.leader_epoch)) {
            let paused = log.pause(Duration::MAX)?;
            return Some(
                step_before_leading(self.partition, &log, &paused, &head, &state.backup, image.leader_epoch)
                    .unwrap_or(TierStep::Lead),
            );
        }
        // With an older head than the leader's, the follower fetches again and gets the same error.
        let log_end = log.log_end_offset();
        let moved = state.moved_in.map(|(epoch, target)| (epoch, target.unwrap_or(head.end).min(head.end)));
        match moved
            .filter(|(epoch, target)| head.contains(log_end) && log_end < *target && self.partition.follows_in(*epoch))
        {
            Some((epoch, target)) => Some(TierStep::CatchUp { epoch, head, target }),
            None => self.start_to_raise().map(TierStep::RaiseStart),
        }
    }

    /// Runs a step, unless the role has changed since it was chosen. Waits for the disk.
    pub(crate) fn run_step(
        &self,
        view: &Arc<View>,
        step: &TierStep,
        downloaded: Option<&Downloaded>,
        now_ms: i64,
    ) -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
        let Some(tier) = self.partition.tier().get() else { return Ok(()) };
        let (log, topic, partition) = (self.partition.log(), &**self.partition.topic(), self.partition.index());
        if let TierStep::RaiseStart(offset) = step {
            let raised = log.follow_log_start(*offset);
            let mut state = tier.lock();
            if log.log_start_offset() >= state.disabled_until {
                state.disabled_until = 0;
            }
            drop(state);
            self.partition.wake_fetches();
            self.partition.notify_fetcher();
            return Ok(raised.map(drop)?);
        }
        let changing = self.partition.lock_role();
        let end = log.log_end_offset();
        match (step, downloaded) {
            (TierStep::Lead, _) => {
                let deferred = tier.lock().deferred.take();
                if let Some(image) = deferred
                    && self.partition.change_role(changing, view, &image, image.leader, Duration::MAX).is_none()
                {
                    let _role_stays = self.partition.lock_role();
                    if self.partition.follows_in(image.leader_epoch) {
                        tier.lock().deferred.get_or_insert(image);
                        return Err("cannot abort the open transactions of the undeleted topic".into());
                    }
                }
                return Ok(());
            }
            (TierStep::DeleteBefore { epoch, offset }, _) if self.partition.follows_in(*epoch) => {
                log.raise_high_watermark(*offset);
                log.follow_log_start(*offset)?;
            }
            (TierStep::RestartAt { epoch, offset }, _) if self.partition.follows_in(*epoch) => {
                log.restart_at(*offset, *offset, Reason::Diverged)?;
                tracing::info!(topic, partition, end, offset, "restarted the log at the committed log start offset");
            }
            (TierStep::RestartAtTieredEnd { epoch, head }, Some(Downloaded::Footer { end: boundary, .. }))
                if self.partition.follows_in(*epoch) =>
            {
                log.restart_at_tiered(*epoch, head.log_start, boundary)?;
                // A mirror reports only synced offsets as copied, and its source may have no further record.
                log.flush()?;
                report_restart(self.partition, end, head);
            }
            // The leader has counted what a follower fetched meanwhile as replicated.
            (TierStep::CatchUp { epoch, head, .. }, Some(Downloaded::Footer { end: boundary, .. }))
                if self.partition.follows_in(*epoch) && end < boundary.offset =>
            {
                log.restart_at_tiered(*epoch, head.log_start, boundary)?;
                let offset = boundary.offset;
                tracing::info!(topic, partition, end, offset, "the log continues after records that are tiered");
            }
            (TierStep::CatchUp { epoch, .. }, Some(Downloaded::Batches { from, batches }))
                if self.partition.follows_in(*epoch) && end == *from =>
            {
                self.partition.append_replicated(*epoch, batches, i64::MAX, Arrival::Unknown, now_ms)?;
            }
            (TierStep::EndTransactions { epoch, head }, Some(Downloaded::Footer { aborted, .. }))
                if self.partition.follows_in(*epoch) =>
            {
                log.end_tiered_transactions(head.end, aborted, *epoch, now_ms)?;
                log.flush()?;
                tracing::info!(topic, partition, "wrote the missing markers of tiered transactions");
            }
            _ => {}
        }
        drop(changing);
        self.partition.wake_fetches();
        self.partition.notify_fetcher();
        Ok(())
    }
}

fn report_restart(replica: &Partition, end: i64, head: &Head) {
    let (topic, partition, tiered_end) = (&**replica.topic(), replica.index(), head.end);
    if end == 0 {
        tracing::info!(topic, partition, end, tiered_end, "the log continues at the end of the tiered records");
    } else {
        tracing::warn!(
            topic,
            partition,
            end,
            tiered_end,
            "the new leader lacks tiered records after an unclean leader election: discarded its local log, and continuing \
             at the end of the tiered records"
        );
    }
}

#[cfg(test)]
mod tests;
