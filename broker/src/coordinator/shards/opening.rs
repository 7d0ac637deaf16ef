//! Creates and stops shards when the leaders of their partitions change, loads them, and reloads them after a failure.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use jackdaw_broker_core::metadata::image::PartitionImage;
use jackdaw_protocol::backoff::Backoff;
use uuid::Uuid;

use super::{Cell, Cells, Inner, RESUME_EVERY_MS, Shards, Status};
use crate::coordinator::load::{self, LoadError};
use crate::coordinator::machine::{Machine, Unserved};
use crate::partition::Partition;
use crate::topics::{Registry, Topic};

/// The backoff between attempts to load a partition.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(RESUME_EVERY_MS), Duration::from_secs(60));

impl<M: Machine> Shards<M> {
    /// Applies a metadata change: creates shards for the partitions that this broker has begun to lead, and stops those of
    /// partitions with another leader, whose waiting requests get NOT_COORDINATOR. Does not wait for the disk: a new shard is
    /// loaded in the background, and returns [`Unserved::Loading`] until then.
    ///
    /// Only a listener of [`Topics::on_publish`](crate::topics::Topics::on_publish) may call this. Any other caller's registry can
    /// be outdated, even with the latest metadata version, and would stop the shards of the logs that were opened since.
    pub(crate) fn follow(self: &Arc<Self>, registry: &Registry, node: i32) {
        match registry.topic(M::TOPIC) {
            Some(topic) => self.lead(topic.id(), &led(topic, node)),
            None => self.lead_nothing(),
        }
    }

    /// Replaces the cells to match `led`, which has an entry at the index of each partition that this broker leads.
    fn lead(self: &Arc<Self>, topic_id: Uuid, led: &[Option<Led>]) {
        let before = self.cells.load_full();
        let known = before.as_ref().filter(|cells| cells.topic_id == topic_id);
        let commit_timeout = self.with_config(|config| Duration::from_millis(M::commit_timeout_ms(config)));
        let cell = |(index, led): (usize, &Option<Led>)| {
            let led = led.as_ref()?;
            let known = known.and_then(|cells| cells.by_partition.get(index)?.as_ref());
            match known.filter(|cell| cell.can_continue(led)) {
                Some(cell) => Some(cell.clone()),
                None => {
                    let (partition, timer_wakeup) = (led.partition.clone(), self.timer_wakeup.clone());
                    Some(Arc::new(Cell::new(partition, led.epoch, commit_timeout, timer_wakeup)))
                }
            }
        };
        let by_partition: Vec<_> = led.iter().enumerate().map(cell).collect();
        let kept = |cell: &Arc<Cell<M>>| by_partition.iter().flatten().any(|kept| Arc::ptr_eq(kept, cell));
        let ended: Vec<_> =
            before.iter().flat_map(|cells| cells.by_partition.iter().flatten()).filter(|cell| !kept(cell)).collect();
        // Stop the old shards before the new ones are published. Otherwise an old shard could append a record after its
        // successor has loaded the log.
        ended.iter().for_each(|cell| self.resign(cell));
        let is_new = |(index, cell): &(usize, &Arc<Cell<M>>)| {
            let old = known.and_then(|cells| cells.by_partition.get(*index)?.as_ref());
            old.is_none_or(|old| !Arc::ptr_eq(old, cell))
        };
        let led_cells = by_partition.iter().enumerate().filter_map(|(index, cell)| Some((index, cell.as_ref()?)));
        let new: Vec<_> = led_cells.filter(is_new).map(|(_, cell)| cell).collect();
        for cell in &new {
            // An empty partition needs no disk read, so it is loaded here. The first request to a new cluster then does not
            // wait.
            if cell.partition.log().log_end_offset() == cell.partition.log().log_start_offset() {
                cell.load(self);
            }
        }
        self.cells.store(Some(Arc::new(Cells { topic_id, by_partition: by_partition.clone() })));
        if !new.is_empty() {
            self.load_wakeup.notify_one();
        }
    }

    fn lead_nothing(self: &Arc<Self>) {
        // Keep the id of the deleted topic, so that only a FindCoordinator request recreates the topic.
        let Some(before) = self.cells.load_full() else { return };
        self.cells.store(Some(Arc::new(Cells { topic_id: before.topic_id, by_partition: Vec::new() })));
        before.by_partition.iter().flatten().for_each(|cell| self.resign(cell));
    }

    /// Loads the shards that need it, and calls `loaded` for each. Blocks on the disk. Each shard serves requests as soon as it
    /// is loaded.
    pub(crate) fn load(&self, mut loaded: impl FnMut(&Arc<Cell<M>>)) {
        for cell in self.all().iter().filter(|cell| cell.needs_load.load(Ordering::Acquire)) {
            cell.load(self);
            loaded(cell);
        }
    }

    /// Whether this broker leads the key's partition and has not loaded it yet.
    pub(in crate::coordinator) fn is_loading(&self, key: &str) -> bool {
        let Ok(cell) = self.cell(key) else { return false };
        cell.inner.lock_unless_stalled().is_some_and(|inner| inner.status == Status::Loading)
    }

    /// Checks that this broker leads the key's partition, that its shard is ready or loading, and that its disk is online.
    pub(crate) fn coordinates(&self, key: &str) -> Result<(), Unserved> {
        let serves = self.cell(key).is_ok_and(|cell| {
            // A shard whose lock is held for long is in a slow append, so it counts as ready.
            let status = cell.inner.lock_unless_stalled().map_or(Status::Ready, |inner| inner.status);
            let is_served = matches!(status, Status::Ready | Status::Loading);
            is_served && cell.partition.dir_handle().dir().is_online()
        });
        if serves {
            return Ok(());
        }
        Err(Unserved::Unavailable(format!("cannot write to the coordinator's partition of {}", M::TOPIC)))
    }

    /// Reloads the key's shard if it has failed and may be retried, and then calls `loaded`. Blocks on the disk.
    pub(in crate::coordinator) fn resume(&self, key: &str, loaded: impl FnOnce(&Arc<Cell<M>>)) {
        let Ok(cell) = self.cell(key) else { return };
        if cell.may_resume(self.now_ms()) {
            cell.load(self);
            loaded(&cell);
        }
    }

    /// Schedules a reload of the failed shards that may be retried. Returns whether the caller must check again later, because
    /// a shard is still failed or its lock is held.
    pub(super) fn resume_failed(&self) -> bool {
        let mut left = false;
        for cell in self.all() {
            if cell.may_resume(self.now_ms()) {
                self.load_wakeup.notify_one();
            }
            left |= cell.inner.lock_unless_stalled().is_none_or(|inner| inner.status == Status::Failed);
        }
        left
    }
}

/// A partition that this broker leads.
struct Led {
    partition: Arc<Partition>,
    /// The partition's leader epoch in the metadata.
    epoch: i32,
}

fn led(topic: &Topic, node: i32) -> Vec<Option<Led>> {
    let led = |(index, image): (usize, &PartitionImage)| {
        let partition = topic.partition(i32::try_from(index).ok()?).ok().filter(|_| image.leader == node)?;
        // A suspended replica is not served yet, because a write or a truncation may still change its log.
        (!partition.is_suspended()).then(|| Led { partition: partition.clone(), epoch: image.leader_epoch })
    };
    topic.image.partitions.iter().enumerate().map(led).collect()
}

impl<M: Machine> Cell<M> {
    /// Returns true, and marks the shard for loading, if it has failed, its backoff has passed, and its disk is online and not
    /// full.
    fn may_resume(&self, now_ms: u64) -> bool {
        let handle = self.partition.dir_handle();
        let Some(mut inner) = self.inner.lock_unless_stalled() else { return false };
        if inner.status != Status::Failed || now_ms < inner.retry_at_ms {
            return false;
        }
        if !handle.dir().is_online() || handle.dir().is_full() {
            return false;
        }
        inner.status = Status::Loading;
        self.needs_load.store(true, Ordering::Release);
        true
    }

    /// Whether the shard's memory still matches the log in the leader epoch of `led`; if so, adopts that epoch. That holds if
    /// the epoch has increased by at most one, because no other broker can then have led in between.
    fn can_continue(&self, led: &Led) -> bool {
        let before = self.coordinator_epoch();
        let can_continue = Arc::ptr_eq(&self.partition, &led.partition)
            && (before..=before.saturating_add(1)).contains(&led.epoch)
            && !self.is_stopped();
        if can_continue {
            self.coordinator_epoch.store(led.epoch, Ordering::Release);
        }
        can_continue
    }

    /// Loads the shard from its log. The lock is released during the read, because no operation runs on a shard that is
    /// loading.
    fn load(self: &Arc<Cell<M>>, shards: &Shards<M>) {
        // Do not load while the log can still change: an earlier shard may append to it, or tiered storage may replace it with
        // the bucket's copy before this broker takes the leadership (`tiering/tasks/steps.rs`).
        if shards.has_predecessor(self) || self.partition.tier().defers_leadership() {
            return;
        }
        {
            let mut inner = self.inner.lock();
            self.needs_load.store(false, Ordering::Release);
            if inner.status != Status::Loading || std::mem::replace(&mut inner.is_being_read, true) {
                return;
            }
        }
        let loaded = load::load::<M>(&self.partition.log());
        let mut inner = self.inner.lock();
        inner.is_being_read = false;
        if inner.status != Status::Loading {
            return;
        }
        match loaded {
            Ok(machine) => {
                inner.machine = machine;
                inner.machine.attach(&shards.outside);
                (inner.status, inner.load_failures) = (Status::Ready, 0);
                let _ = shards.take_step(self, &mut inner, "", |machine, step| machine.resume(step));
                shards.publish_due(self, &inner);
            }
            Err(error) => self.load_failed(&mut inner, shards.now_ms(), &error),
        }
    }

    /// Handles a failed load. Corruption is permanent. Any other error is retried after a backoff: file descriptors may become
    /// free, and a log that was moved during the read is intact in its new directory.
    fn load_failed(&self, inner: &mut Inner<M>, now_ms: u64, error: &LoadError) {
        let (partition, topic) = (self.partition.index(), M::TOPIC);
        if error.is_damage() {
            inner.status = Status::Corrupt;
            tracing::error!(topic, partition, %error, "cannot load the coordinator partition: its groups or transactions are unavailable");
            return;
        }
        if inner.load_failures == 0 {
            tracing::error!(topic, partition, %error, "cannot load the coordinator partition; retrying, and its groups or transactions are unavailable until then");
        }
        inner.status = Status::Failed;
        // The jitter only shortens the backoff. A longer one would miss the timer task's next poll, and wait for the one after
        // it.
        let pause = BACKOFF.pause(inner.load_failures, rand::random::<u32>() / 2);
        inner.load_failures = inner.load_failures.saturating_add(1);
        inner.retry_at_ms = now_ms + pause.as_millis() as u64;
        self.timer_wakeup.notify_one();
    }
}

#[cfg(test)]
mod tests;
