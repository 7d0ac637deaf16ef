//! Appends that wait for acknowledgement: for the local fsync, and for replication to the ISR.

use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use jackdaw_broker_core::limits;
use jackdaw_protocol::records::Batch;
use jackdaw_storage::{Log, StorageError};

use super::acks::{Ack, Acks};
use super::location::LogLocation;
use super::role::{Kind, Leading, Role};
use super::workers::off_worker;
use super::{NotDurable, Partition, RoleTask, View};

/// So many may have given up before somebody looks for them.
const PURGE_FROM: usize = 64;

struct Wait {
    offset: i64,
    ack: Ack,
}

/// Those who wait at one partition, in no order.
#[derive(Default)]
pub(super) struct Waits {
    list: Vec<Wait>,
    purge_at: usize,
    /// A follower was sent what is below, or has it.
    sent: i64,
}

impl Waits {
    fn push(&mut self, wait: Wait) {
        if self.list.len() >= self.purge_at.max(PURGE_FROM) {
            // A request that has timed out waits no more, though the offset may never be reached.
            self.list.retain(|wait| !wait.ack.is_abandoned());
            self.purge_at = 2 * self.list.len();
        }
        self.list.push(wait);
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
    /// Returns once every byte below `offset`, appended in `epoch`, is acknowledged: on the disk (unless
    /// `write.caching=true` applies), and on that of every replica in sync.
    ///
    /// Must be called on a partition whose records below `offset` are appended; the sync is seen to before it returns its
    /// future, so the caller may drop or await it later.
    pub fn durable(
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

    /// [`Partition::durable`] as one of the waits of a request, which reports its failure under `number`.
    pub(crate) fn add_wait(self: &Arc<Self>, acks: &mut Acks, number: usize, offset: i64, epoch: i32) {
        if let Err(error) = self.wait_for(offset, epoch, || acks.add(number)) {
            acks.add(number).end(Err(error));
        }
    }

    /// Whether there is nothing to wait for.
    pub fn is_acknowledged(&self, offset: i64, epoch: i32) -> bool {
        let role = self.role.load();
        epoch >= role.leading_since && self.acknowledged(&role) >= offset && self.enough_replicas(&role).is_ok()
    }

    fn wait_for(self: &Arc<Self>, offset: i64, epoch: i32, ack: impl FnOnce() -> Ack) -> Result<(), NotDurable> {
        let mut waits = self.waits.lock();
        // Under the lock: a change of role that is not seen here will see the wait.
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
        waits.push(Wait { offset, ack: ack() });
        let is_later = waits.sent < offset && has_others_in_sync(&role);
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
            // A replica's fetch, or another task's sync such as a compaction's, may have come between the look at the
            // offsets and the wait, and has not seen the wait.
            self.acknowledge();
        }
        Ok(())
    }

    /// Everything below this offset is acknowledged; -1 where another broker leads.
    pub fn acknowledged_offset(&self) -> i64 {
        self.acknowledged(&self.role.load())
    }

    /// Below it, everything is where an acknowledgement needs it to be.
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

    /// The offset below which this replica may acknowledge records. `write.caching=true` lifts the limit, except in the
    /// internal topics and while a transaction marker is unsynced: if a marker is lost, the producer's next marker decides
    /// both transactions.
    pub(crate) fn on_disk(&self) -> i64 {
        self.on_disk_of(&self.log())
    }

    pub(crate) fn on_disk_of(&self, log: &Log) -> i64 {
        let durable = log.durable_offset();
        let is_cached = self.settings.write_caching() && durable >= self.sync_required_below.load(Ordering::Acquire);
        if is_cached { i64::MAX } else { durable }
    }

    /// The high watermark once the followers have reached `offset`. Consumers get a record of acks=all only after this leader has
    /// synced it too, because it stays eligible through a power failure.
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

    /// Precedes a producer's append.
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

    /// Replicas may have left after the records had come to all of them.
    fn enough_replicas(&self, role: &Role) -> Result<(), NotDurable> {
        let Some(leading) = role.leading() else { return Ok(()) };
        let (wanted, in_sync) = (self.min_isr(leading), leading.state.lock().isr().len());
        if in_sync >= wanted { Ok(()) } else { Err(NotDurable::TooFewReplicas { in_sync, wanted }) }
    }

    /// Whether anybody waits; if not, whoever comes next has it looked after again.
    pub(super) fn is_waited_for(&self, leading: &Leading) -> bool {
        // First: a request that comes after the look finds that nobody is watching.
        leading.is_watched.store(false, Ordering::Release);
        let waits = self.waits.lock();
        waits.list.iter().any(|wait| !wait.ack.is_abandoned()) && !leading.is_watched.swap(true, Ordering::AcqRel)
    }

    /// Ends the waits for what is acknowledged by now.
    pub(super) fn acknowledge(&self) {
        let mut waits = self.waits.lock();
        if waits.list.is_empty() {
            return;
        }
        let role = self.role.load();
        let acknowledged = self.acknowledged(&role);
        if waits.list.iter().any(|wait| wait.offset <= acknowledged) {
            waits.end(|offset| offset <= acknowledged, &self.enough_replicas(&role));
        }
    }

    /// To be called when the log is deleted: no disk will have anything more of it, and nobody is to wait for that.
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

    /// Lets those who wait for the disk go on waiting in the directory that the log was moved to.
    pub fn resume_syncs(self: &Arc<Self>) {
        if !self.waits.lock().list.is_empty() {
            self.ask_for_sync();
        }
    }

    /// A follower has what is below `offset`, or will soon: where somebody waits for that, it is brought to this disk too.
    ///
    /// Not before: with others in sync an acknowledgement takes their syncs anyway, which begin no earlier. So a leader
    /// under load syncs as often as it is asked for records, and not once for each batch or two.
    pub fn sent_to_follower(self: &Arc<Self>, offset: i64) {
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
        !waits.list.is_empty() || self.commits_after_sync.load(Ordering::Relaxed)
    }

    /// To be called after a change of the replicas in sync: where none is left but this one, no follower asks any more.
    pub(super) fn sync_if_no_followers(self: &Arc<Self>) {
        if !has_others_in_sync(&self.role.load()) {
            self.resume_syncs();
        }
    }

    /// What `flush.messages` and `flush.ms` ask for after an append. As with Kafka, a producer waits for the first, so that with
    /// `flush.messages=1` acks=1 means this disk. A writer that is no client waits for the disk by itself.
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
            match off_worker(|| location.flusher.timed(|| location.log.flush())) {
                Ok(flushed) => self.synced(Ok(flushed)),
                // To another directory, where all of it is on the disk.
                Err(StorageError::Moved { .. }) => {}
                Err(error) => return Err(error),
            }
        } else if ms < i64::MAX {
            location.flusher.ask_within(self, location, Duration::from_millis(u64::try_from(ms).unwrap_or(0)));
        }
        Ok(())
    }

    /// To be called for a log whose topic id is new on its disk, so that it is synced even if nothing is appended.
    pub fn sync_soon(self: &Arc<Self>) {
        let ms = self.with_config(|config| config.flush_ms);
        let within = Duration::from_millis(u64::try_from(ms).unwrap_or(0)).min(limits::NEW_LOG_SYNC);
        let location = self.location.load_full();
        // This flushes only a log that the journal cannot recreate, which a power failure would make suspect.
        location.flusher.ask_within(self, &location, within);
        location.log.flush_in_background();
    }

    pub(crate) fn ask_for_sync(self: &Arc<Self>) {
        let location = self.location.load();
        location.flusher.ask(self, &location);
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
