//! Partitions that are taken over, given up, read, and read again after their disk was full.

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

/// The pauses between attempts to read a partition.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(RESUME_EVERY_MS), Duration::from_secs(60));

impl<M: Machine> Shards<M> {
    /// Follows the metadata: takes over the partitions that this broker leads now, and gives up those that others lead,
    /// whose parked requests are sent to look for the coordinator again. It does not wait: until a partition is read, which
    /// happens elsewhere, what it coordinates is answered with [`Unserved::Loading`].
    pub(crate) fn follow(self: &Arc<Self>, registry: &Registry, node: i32) {
        match registry.topic(M::TOPIC) {
            Some(topic) => self.lead(topic.id(), &led(topic, node)),
            None => self.lead_nothing(),
        }
    }

    /// The partitions that this broker leads from now on, by their index.
    fn lead(self: &Arc<Self>, topic_id: Uuid, led: &[Option<Led>]) {
        let before = self.cells.load_full();
        let known = before.as_ref().filter(|cells| cells.topic_id == topic_id);
        let commit_timeout = self.with_config(|config| Duration::from_millis(M::commit_timeout_ms(config)));
        let cell = |(index, led): (usize, &Option<Led>)| {
            let led = led.as_ref()?;
            let known = known.and_then(|cells| cells.by_partition.get(index)?.as_ref());
            match known.filter(|cell| cell.goes_on(led)) {
                Some(cell) => Some(cell.clone()),
                None => {
                    let (partition, failed) = (led.partition.clone(), self.earlier.clone());
                    Some(Arc::new(Cell::new(partition, led.epoch, commit_timeout, failed)))
                }
            }
        };
        let by_partition: Vec<_> = led.iter().enumerate().map(cell).collect();
        let kept = |cell: &Arc<Cell<M>>| by_partition.iter().flatten().any(|kept| Arc::ptr_eq(kept, cell));
        let ended: Vec<_> =
            before.iter().flat_map(|cells| cells.by_partition.iter().flatten()).filter(|cell| !kept(cell)).collect();
        // First: what one of them still wrote would be missing in the next machine of its partition, which may be read as
        // soon as it is known.
        ended.iter().for_each(|cell| self.resign(cell));
        let is_new = |(index, cell): &(usize, &Arc<Cell<M>>)| {
            let old = known.and_then(|cells| cells.by_partition.get(*index)?.as_ref());
            old.is_none_or(|old| !Arc::ptr_eq(old, cell))
        };
        let led_cells = by_partition.iter().enumerate().filter_map(|(index, cell)| Some((index, cell.as_ref()?)));
        let new: Vec<_> = led_cells.filter(is_new).map(|(_, cell)| cell).collect();
        for cell in &new {
            // A partition without records needs no reading: after this, the first key of a new cluster does not wait.
            if cell.partition.log().log_end_offset() == cell.partition.log().log_start_offset() {
                cell.load(self);
            }
        }
        self.cells.store(Some(Arc::new(Cells { topic_id, by_partition: by_partition.clone() })));
        if !new.is_empty() {
            self.to_load.notify_one();
        }
    }

    fn lead_nothing(self: &Arc<Self>) {
        // Its id stays, so that only who looks for a coordinator has the topic made again.
        let Some(before) = self.cells.load_full() else { return };
        self.cells.store(Some(Arc::new(Cells { topic_id: before.topic_id, by_partition: Vec::new() })));
        before.by_partition.iter().flatten().for_each(|cell| self.resign(cell));
    }

    /// Reads the partitions that [`Shards::follow`] found records in, and shows each to `loaded`. Waits for the disk; the
    /// groups or transactions of a partition are served as soon as it is read.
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

    /// Whether this broker can coordinate the key now.
    pub(crate) fn coordinates(&self, key: &str) -> Result<(), Unserved> {
        let serves = self.cell(key).is_ok_and(|cell| {
            // A machine that is locked for long is appending.
            let status = cell.inner.lock_unless_stalled().map_or(Status::Ready, |inner| inner.status);
            let is_there = matches!(status, Status::Ready | Status::Loading);
            is_there && cell.partition.flusher().dir().is_online()
        });
        if serves {
            return Ok(());
        }
        Err(Unserved::Unavailable(format!("cannot write to the coordinator's partition of {}", M::TOPIC)))
    }

    /// Reads the partition that holds the key again if it could not be written or read and can be again, and shows it
    /// to `loaded`. Waits for the disk.
    pub(in crate::coordinator) fn resume(&self, key: &str, loaded: impl FnOnce(&Arc<Cell<M>>)) {
        let Ok(cell) = self.cell(key) else { return };
        if cell.may_resume(self.now_ms()) {
            cell.load(self);
            loaded(&cell);
        }
    }

    /// Has those partitions read again that could not be written or read and can be again. Whether some are left.
    pub(super) fn resume_failed(&self) -> bool {
        let mut left = false;
        for cell in self.all() {
            if cell.may_resume(self.now_ms()) {
                self.to_load.notify_one();
            }
            left |= cell.inner.lock_unless_stalled().is_none_or(|inner| inner.status == Status::Failed);
        }
        left
    }
}

/// A partition that this broker leads.
struct Led {
    partition: Arc<Partition>,
    /// The leader epoch.
    epoch: i32,
}

fn led(topic: &Topic, node: i32) -> Vec<Option<Led>> {
    let led = |(index, image): (usize, &PartitionImage)| {
        let partition = topic.partition(i32::try_from(index).ok()?).ok().filter(|_| image.leader == node)?;
        // Until it has its role, a write or truncation may still change its log.
        (!partition.is_suspended()).then(|| Led { partition: partition.clone(), epoch: image.leader_epoch })
    };
    topic.image.partitions.iter().enumerate().map(led).collect()
}

impl<M: Machine> Cell<M> {
    /// Whether it could not be written or read and can be again: then it is to be read.
    fn may_resume(&self, now_ms: u64) -> bool {
        let flusher = self.partition.flusher();
        let Some(mut inner) = self.inner.lock_unless_stalled() else { return false };
        if inner.status != Status::Failed || now_ms < inner.again_ms {
            return false;
        }
        if !flusher.dir().is_online() || flusher.dir().is_full() {
            return false;
        }
        inner.status = Status::Loading;
        self.needs_load.store(true, Ordering::Release);
        true
    }

    /// Whether what is in memory is still what the log says: nobody else led in between, since an epoch has one leader and
    /// at most one more has begun.
    fn goes_on(&self, led: &Led) -> bool {
        let before = self.led_in();
        let goes_on = Arc::ptr_eq(&self.partition, &led.partition)
            && (before..=before.saturating_add(1)).contains(&led.epoch)
            && !self.is_stopped();
        if goes_on {
            self.led_in.store(led.epoch, Ordering::Release);
        }
        goes_on
    }

    /// Reads the partition without holding the lock: nothing else touches a machine that is loading.
    fn load(self: &Arc<Cell<M>>, shards: &Shards<M>) {
        // The bucket's copy may replace the log until this broker takes the leadership (`tiering/tasks/steps.rs`).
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
            Err(error) => self.not_read(&mut inner, shards.now_ms(), &error),
        }
    }

    /// What is damaged stays so. For any other reason it is tried again: descriptors may be free in a moment, and a log that was
    /// moved meanwhile is whole in its new directory.
    fn not_read(&self, inner: &mut Inner<M>, now_ms: u64, error: &LoadError) {
        let (partition, topic) = (self.partition.index(), M::TOPIC);
        if error.is_damage() {
            inner.status = Status::Broken;
            tracing::error!(topic, partition, %error, "cannot load the coordinator partition: its groups or transactions are unavailable");
            return;
        }
        if inner.load_failures == 0 {
            tracing::error!(topic, partition, %error, "cannot load the coordinator partition; retrying, and its groups or transactions are unavailable until then");
        }
        inner.status = Status::Failed;
        // The jitter only shortens the pause: a longer one would miss its poll, and wait for the next.
        let pause = BACKOFF.pause(inner.load_failures, rand::random::<u32>() / 2);
        inner.load_failures = inner.load_failures.saturating_add(1);
        inner.again_ms = now_ms + pause.as_millis() as u64;
        self.failed.notify_one();
    }
}

#[cfg(test)]
mod tests;
