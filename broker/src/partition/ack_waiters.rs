//! Appends that wait for acknowledgement: for the local fsync, and for replication to the ISR.

use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use jackdaw_broker_core::limits;
use jackdaw_protocol::records::Batch;
use jackdaw_storage::{Log, StorageError};

use super::acks::{Ack, Acks, Stage};
use super::location::LogLocation;
use super::role::{Kind, Leading, Role};
use super::workers::off_worker;
use super::{NotDurable, Partition, RoleTask, View};

/// The minimum length of a partition's wait list at which abandoned waits are purged.
const PURGE_FROM: usize = 64;

struct Wait {
    offset: i64,
    ack: Ack,
}

/// The appends that wait for acknowledgement on one partition, in no particular order.
#[derive(Default)]
pub(super) struct Waits {
    list: Vec<Wait>,
    purge_at: usize,
    /// At least one follower has, or was sent, the records below this offset.
    sent: i64,
}

impl Waits {
    fn push(&mut self, wait: Wait) {
        if self.list.len() >= self.purge_at.max(PURGE_FROM) {
            // Drop the waits of requests that have timed out, because their offsets may never be reached.
            self.list.retain(|wait| !wait.ack.is_abandoned());
            self.purge_at = 2 * self.list.len();
        }
        self.list.push(wait);
    }

    /// Records that the records below `offset` have reached `stage`.
    fn reach(&mut self, offset: i64, stage: Stage) {
        self.list.iter_mut().filter(|wait| wait.offset <= offset).for_each(|wait| wait.ack.reach(stage));
    }

    fn end(&mut self, is_over: impl Fn(i64) -> bool, result: &Result<(), NotDurable>) {
        let mut at = 0;
        while at < self.list.len() {
            if is_over(self.list[at].offset) {
                self.list.swap_remove(at).ack.end(result.clone());
            } else {
                at += 1;
            }
        }
    }
}

fn has_others_in_sync(role: &Role) -> bool {
    role.leading().is_some_and(|leading| leading.state.lock().isr().len() > 1)
}

impl Partition {
    /// Returns once all records below `offset`, appended in `epoch`, are acknowledged: synced on this broker (unless
    /// `write.caching=true` applies) and on every in-sync replica.
    ///
    /// The records below `offset` must already be appended. The sync is arranged before the future is returned, so the caller may
    /// drop the future or await it later.
    pub(crate) fn durable(
        self: &Arc<Self>,
        offset: i64,
        epoch: i32,
    ) -> impl Future<Output = Result<(), NotDurable>> + Send + use<> {
        let mut acks = Acks::default();
        self.add_wait(&mut acks, 0, offset, epoch);
        async move {
            acks.ended().await;
            acks.into_failures().pop().map_or(Ok(()), |(_, error)| Err(error))
        }
    }

    /// Like [`Partition::durable`], but adds the wait to a request's `acks`, where `number` identifies it if it fails.
    pub(crate) fn add_wait(self: &Arc<Self>, acks: &mut Acks, number: usize, offset: i64, epoch: i32) {
        if let Err(error) = self.wait_for(offset, epoch, || acks.add(number)) {
            acks.add(number).end(Err(error));
        }
    }

    /// Whether the records below `offset`, appended in `epoch`, are already acknowledged, so that no wait is needed.
    pub(crate) fn is_acknowledged(&self, offset: i64, epoch: i32) -> bool {
        let role = self.role.load();
        epoch >= role.leading_since && self.acknowledged(&role) >= offset && self.enough_replicas(&role).is_ok()
    }

    fn wait_for(self: &Arc<Self>, offset: i64, epoch: i32, ack: impl FnOnce() -> Ack) -> Result<(), NotDurable> {
        let mut waits = self.waits.lock();
        // Load the role under the lock, so that a later role change finds this wait and ends it.
        let role = self.role.load();
        if !role.leads() || epoch < role.leading_since {
            return Err(NotDurable::NotLeader);
        }
        if self.acknowledged(&role) >= offset {
            return self.enough_replicas(&role);
        }
        if self.log().is_deleted() {
            return Err(self.deleted());
        }
        let is_later = waits.sent < offset && has_others_in_sync(&role);
        let mut ack = ack();
        if !is_later {
            ack.reach(Stage::Fetched);
        }
        waits.push(Wait { offset, ack });
        drop(waits);
        if let Some(leading) = role.leading()
            && !leading.is_watched.swap(true, Ordering::AcqRel)
        {
            leading.view.watch_waits(self);
        }
        let is_on_disk = self.on_disk() >= offset;
        if !is_on_disk && !is_later {
            self.ask_for_sync();
        }
        if is_on_disk || role.leading().is_some() {
            // A follower's fetch, or another task's sync such as a compaction's, may have completed between the check of the
            // offsets and the registration of this wait, and so missed the wait.
            self.acknowledge();
        }
        Ok(())
    }

    /// Everything below this offset is acknowledged; -1 where another broker leads.
    pub(crate) fn acknowledged_offset(&self) -> i64 {
        self.acknowledged(&self.role.load())
    }

    /// The offset below which all records are synced and replicated as acks=all requires; -1 on a follower.
    fn acknowledged(&self, role: &Role) -> i64 {
        match role.kind {
            Kind::Alone => self.on_disk(),
            Kind::Leading(_) => {
                let log = self.log();
                self.on_disk_of(&log).min(log.high_watermark())
            }
            Kind::Following => -1,
        }
    }

    /// The offset below which this replica may acknowledge records: normally the synced offset. `write.caching=true` lifts the
    /// limit, except in the internal topics and while a transaction marker is unsynced. If a marker were lost, the producer's
    /// next marker would commit or abort the earlier transaction together with its own.
    pub(crate) fn on_disk(&self) -> i64 {
        self.on_disk_of(&self.log())
    }

    pub(crate) fn on_disk_of(&self, log: &Log) -> i64 {
        let durable = log.durable_offset();
        let is_cached = self.settings.write_caching() && durable >= self.sync_required_below.load(Ordering::Acquire);
        if is_cached { i64::MAX } else { durable }
    }

    /// The high watermark once the followers have reached `offset`. Consumers get an acks=all record only after this leader has
    /// synced it too, because this replica can be elected again after a power failure and must then still have the record.
    pub(super) fn limit_to_own_sync(self: &Arc<Self>, offset: i64) -> i64 {
        let on_disk = self.on_disk();
        let is_unsynced = |wait: &Wait| on_disk < wait.offset && wait.offset <= offset;
        if on_disk >= offset {
            offset
        } else if self.waits.lock().list.iter().any(is_unsynced) {
            on_disk
        } else if self.commits_after_sync.load(Ordering::Relaxed) {
            self.ask_for_sync();
            on_disk
        } else {
            offset
        }
    }

    /// Sets whether the high watermark waits for the leader's own sync. Must be called before a producer's append.
    #[inline]
    pub(crate) fn set_commits_after_sync(&self, needs_isr: bool) {
        self.commits_after_sync.store(needs_isr, Ordering::Relaxed);
    }

    /// Exempts the log below `end` from `write.caching` if the appended batches include a marker. Returns whether that
    /// requires a sync which the topic would not otherwise get.
    pub(crate) fn require_sync_of_markers(&self, batches: &[Batch], end: i64) -> bool {
        batches.iter().any(|batch| batch.header().is_control())
            && self.sync_required_below.fetch_max(end, Ordering::AcqRel) < end
            && self.settings.write_caching()
    }

    /// Checks `min.insync.replicas` again, because the ISR may have shrunk since the records were appended.
    fn enough_replicas(&self, role: &Role) -> Result<(), NotDurable> {
        let Some(leading) = role.leading() else { return Ok(()) };
        let (wanted, in_sync) = (self.min_isr(leading), leading.state.lock().isr().len());
        if in_sync >= wanted { Ok(()) } else { Err(NotDurable::TooFewReplicas { in_sync, wanted }) }
    }

    /// Whether requests still wait for acknowledgement, so that the partition must stay in the periodic check for stalled
    /// followers. If none does, the next waiting request adds the partition to that check again.
    pub(super) fn is_waited_for(&self, leading: &Leading) -> bool {
        // Clear the flag first, so that a request which arrives after the scan below registers the partition again.
        leading.is_watched.store(false, Ordering::Release);
        let waits = self.waits.lock();
        waits.list.iter().any(|wait| !wait.ack.is_abandoned()) && !leading.is_watched.swap(true, Ordering::AcqRel)
    }

    /// Completes the waits whose records are acknowledged.
    pub(super) fn acknowledge(&self) {
        let mut waits = self.waits.lock();
        if waits.list.is_empty() {
            return;
        }
        let role = self.role.load();
        let acknowledged = self.acknowledged(&role);
        waits.reach(self.on_disk(), Stage::Synced);
        if waits.list.iter().any(|wait| wait.offset <= acknowledged) {
            waits.end(|offset| offset <= acknowledged, &self.enough_replicas(&role));
        }
    }

    /// Must be called when the log is deleted. Fails the waiting appends, which can never be synced, wakes the waiting fetches,
    /// and stops a follower's fetching.
    pub(crate) fn gone(self: &Arc<Self>, view: &View) {
        self.synced(Err(self.deleted()));
        self.wake_fetches();
        if !self.is_leader() {
            view.set_role_task(self, RoleTask::Wait);
        }
    }

    fn deleted(&self) -> NotDurable {
        StorageError::Deleted { topic: self.topic.clone(), partition: self.index }.into()
    }

    /// Requests a sync if appends wait for one, as after the log was moved to another directory.
    pub(crate) fn resume_syncs(self: &Arc<Self>) {
        if !self.waits.lock().list.is_empty() {
            self.ask_for_sync();
        }
    }

    /// Records that a follower has the records below `offset`, or soon will, and requests the leader's own sync if a commit waits
    /// for it.
    ///
    /// The leader does not sync earlier, because an acknowledgement also needs the followers' syncs, which cannot begin before
    /// this point. So a leader under load syncs once per follower fetch, and not once for every batch or two.
    pub(crate) fn sent_to_follower(self: &Arc<Self>, offset: i64) {
        if self.note_sent(offset) {
            self.ask_for_sync();
        }
    }

    /// [`Partition::sent_to_follower`] that returns whether the caller must request the sync.
    pub(super) fn note_sent(&self, offset: i64) -> bool {
        if self.on_disk() >= offset {
            return false;
        }
        let mut waits = self.waits.lock();
        waits.sent = waits.sent.max(offset);
        waits.reach(offset, Stage::Fetched);
        !waits.list.is_empty() || self.commits_after_sync.load(Ordering::Relaxed)
    }

    /// Must be called after an ISR change. If only the leader is left, no follower's fetch triggers its sync, so this requests
    /// it.
    pub(super) fn sync_if_no_followers(self: &Arc<Self>) {
        if !has_others_in_sync(&self.role.load()) {
            self.resume_syncs();
        }
    }

    /// Applies `flush.messages` and `flush.ms` after an append. As in Kafka, a producer waits for the flush of `flush.messages`,
    /// so with `flush.messages=1`, acks=1 implies a sync on the leader. For internal writers the sync is only requested, because
    /// they wait for it themselves.
    pub(crate) fn flush_as_set(
        self: &Arc<Self>,
        location: &Arc<LogLocation>,
        is_client: bool,
    ) -> Result<(), StorageError> {
        let (messages, ms) = self.with_config(|config| (config.flush_messages, config.flush_ms));
        if messages < i64::MAX && location.log.log_end_offset() - location.log.durable_offset() >= messages {
            if !is_client {
                self.ask_for_sync();
                return Ok(());
            }
            match off_worker(|| location.handle.flusher.timed(|| location.log.flush())) {
                Ok(flushed) => self.synced(Ok(flushed)),
                // The log was moved to another directory, where the move schedules a sync of its last records.
                Err(StorageError::Moved { .. }) => {}
                Err(error) => return Err(error),
            }
        } else if ms < i64::MAX {
            location.handle.flusher.ask_within(self, location, Duration::from_millis(u64::try_from(ms).unwrap_or(0)));
        }
        Ok(())
    }

    /// Schedules a sync even if nothing is appended. Must be called for a log whose topic id is not yet stored durably on its disk.
    pub(crate) fn sync_soon(self: &Arc<Self>) {
        let ms = self.with_config(|config| config.flush_ms);
        let within = Duration::from_millis(u64::try_from(ms).unwrap_or(0)).min(limits::NEW_LOG_SYNC);
        let location = self.location.load_full();
        // The sync flushes the log's own files only if recovery could not recreate the log from the journal. Without that flush,
        // such a log would seem to have lost data after a power failure.
        location.handle.flusher.ask_within(self, &location, within);
        location.log.flush_in_background();
    }

    pub(crate) fn ask_for_sync(self: &Arc<Self>) {
        let location = self.location.load();
        location.handle.flusher.ask(self, &location);
    }

    /// Ends the waits that a sync satisfies, or all on an error.
    pub(super) fn synced(self: &Arc<Self>, result: Result<i64, NotDurable>) {
        self.end_fetcher_sync(&result);
        match result {
            Ok(_) => {
                self.commit_synced();
                self.acknowledge();
            }
            Err(error) => self.waits.lock().end(|_| true, &Err(error)),
        }
    }
}
