//! The partitions of one broker that have an open window, and the time of their upload.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::time::Duration;

use jackdaw_broker_core::config::Config;
use parking_lot::Mutex;
use tokio::sync::Notify;

/// So many appended bytes start an upload before the interval has passed.
pub(super) const UPLOAD_BYTES: usize = 8 << 20;

pub(crate) struct UploadQueue<T> {
    /// `diskless.upload.interval.ms`
    pub(super) interval: Duration,
    /// `diskless.fallback.ms`
    pub(super) timeout: Duration,
    /// While the store is failing, nothing is withheld.
    is_suspended: AtomicBool,
    /// Each with the monotonic time at which it was added.
    partitions: Mutex<Vec<(T, Duration)>>,
    bytes: AtomicUsize,
    /// Notified when [`UploadQueue::due`] becomes earlier.
    pub(super) changed: Notify,
}

impl<T> UploadQueue<T> {
    pub(crate) fn new(config: &Config) -> UploadQueue<T> {
        UploadQueue {
            interval: Duration::from_millis(config.diskless_upload_interval_ms),
            timeout: Duration::from_millis(config.diskless_fallback_ms),
            is_suspended: AtomicBool::new(false),
            partitions: Mutex::default(),
            bytes: AtomicUsize::new(0),
            changed: Notify::new(),
        }
    }

    pub(crate) fn is_suspended(&self) -> bool {
        self.is_suspended.load(Relaxed)
    }

    pub(super) fn set_suspended(&self, is_suspended: bool) {
        self.is_suspended.store(is_suspended, Relaxed);
    }

    pub(super) fn push(&self, partition: T, now: Duration) {
        let mut partitions = self.partitions.lock();
        partitions.push((partition, now));
        if partitions.len() == 1 {
            self.changed.notify_one();
        }
    }

    pub(super) fn add_bytes(&self, bytes: usize) {
        let before = self.bytes.fetch_add(bytes, Relaxed);
        if before < UPLOAD_BYTES && before + bytes >= UPLOAD_BYTES {
            self.changed.notify_one();
        }
    }

    /// When the next upload begins, if the last began at `previous`. After an idle time it waits only for the rest of a burst.
    pub(super) fn due(&self, previous: Duration) -> Option<Duration> {
        let first = self.partitions.lock().first()?.1;
        let is_full = self.bytes.load(Relaxed) >= UPLOAD_BYTES;
        Some(if is_full { first } else { (previous + self.interval).max(first + self.interval / 10) })
    }

    /// Empties the queue. Also returns the bytes that were appended since the last call.
    pub(super) fn take(&self) -> (Vec<T>, usize) {
        let partitions = std::mem::take(&mut *self.partitions.lock());
        (partitions.into_iter().map(|(partition, _)| partition).collect(), self.bytes.swap(0, Relaxed))
    }
}

#[cfg(test)]
mod tests;
