//! Notifies the fetches that are registered with a partition. Appends notify them; they do not poll.
//!
//! A notification puts the partition on the fetch's ready list and counts towards the bytes that it waits for. A fetch
//! that waits for no more bytes is then removed from the partition until it [rearms](Watch::rearm) its watch, so an
//! abandoned session costs appends nothing.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicUsize, Ordering};
use std::sync::{Arc, Weak};
use std::task::Wake;

use parking_lot::Mutex;
use tokio::sync::Notify;

use super::{Partition, wakeups};

/// More bytes than any fetch waits for: for a change whose size is unknown.
pub(crate) const UNKNOWN_BYTES: usize = i32::MAX as usize;
/// The number of uncommitted appends whose sizes a partition tracks separately. Further appends are merged into the last entry.
const UNCOMMITTED_APPENDS: usize = 64;
/// The position of a registration that is not in its partition's list.
const UNLISTED: usize = usize::MAX;

/// One fetch or fetch session, registered with each of its partitions.
pub struct FetchWaiter {
    missing: AtomicI64,
    signal: Arc<Signal>,
    /// The ready list: the partitions that have changed, by their slots (indexes) in the fetch's `FetchSet`.
    ready: Mutex<Vec<usize>>,
    /// The fetch is a follower's, and waits for the uploads of diskless partitions.
    pub(super) accepts_pointers: AtomicBool,
}

#[derive(Default)]
struct Signal(Notify);

impl Wake for Signal {
    fn wake(self: Arc<Self>) {
        self.0.notify_one();
    }
}

impl FetchWaiter {
    /// A fetch that waits for `missing` bytes.
    pub fn new(missing: usize) -> Arc<FetchWaiter> {
        Arc::new(FetchWaiter {
            missing: AtomicI64::new(missing as i64),
            signal: Arc::default(),
            ready: Mutex::default(),
            accepts_pointers: AtomicBool::new(false),
        })
    }

    /// Returns once the missing bytes were appended since the fetch was registered.
    pub(crate) async fn satisfied(&self) {
        self.signal.0.notified().await;
    }

    /// Counts bytes that the fetch found or that were appended.
    pub fn feed(&self, bytes: usize) {
        self.needs_more_after(bytes);
    }

    fn needs_more_after(&self, bytes: usize) -> bool {
        let before = self.missing.fetch_sub(bytes as i64, Ordering::AcqRel);
        if before > 0 && before <= bytes as i64 {
            wakeups::wake(&self.signal);
        }
        before > bytes as i64
    }

    /// Starts to wait for `missing` bytes; 0 stops waiting. Must precede [`FetchWaiter::take_ready`], so that each change is
    /// either on the ready list or counted.
    pub(super) fn wait_for(&self, missing: usize) {
        self.missing.swap(missing.min(UNKNOWN_BYTES) as i64, Ordering::AcqRel);
    }

    /// Empties the ready list.
    pub(super) fn take_ready(&self, each: impl FnMut(usize)) {
        self.ready.lock().drain(..).for_each(each);
    }

    /// Wakes every task that waits on this waiter. A session has two if a new request arrives while the previous one still waits.
    pub(crate) fn wake(&self) {
        self.signal.0.notify_waiters();
        self.signal.0.notify_one();
    }
}

/// The kind of client that fetches, which decides how far it may read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reader {
    /// A consumer: reads up to the high watermark, or the last stable offset.
    Consumer,
    /// A follower: up to the log end offset.
    Replica,
}

/// The registration of one fetch with one partition. The atomics change only under the lock of the partition's `FetchWaiters`.
struct Registration {
    waiter: Arc<FetchWaiter>,
    slot: usize,
    position: AtomicUsize,
    is_ready: AtomicBool,
}

impl Registration {
    fn new(waiter: Arc<FetchWaiter>, slot: usize) -> Arc<Registration> {
        Arc::new(Registration { waiter, slot, position: AtomicUsize::new(UNLISTED), is_ready: AtomicBool::new(false) })
    }
}

/// The fetches of one kind that are registered with one partition.
///
/// A notification and [`Watch::rearm`] take the same lock. So no change is missed: either the read after `rearm` sees it, or its
/// notification reaches the fetch.
#[derive(Default)]
pub(super) struct FetchWaiters(Mutex<WaiterList>);

#[derive(Default)]
struct WaiterList {
    armed: Vec<Arc<Registration>>,
    /// The end offset and size of each append above the high watermark, in ascending order.
    uncommitted: VecDeque<(i64, usize)>,
}

impl WaiterList {
    fn notify(&mut self, bytes: usize) {
        self.notify_each(|_| bytes);
    }

    #[inline]
    fn notify_each(&mut self, bytes_for: impl Fn(&FetchWaiter) -> usize) {
        for position in (0..self.armed.len()).rev() {
            let Registration { waiter, slot, is_ready, .. } = &*self.armed[position];
            if !is_ready.load(Ordering::Relaxed) {
                is_ready.store(true, Ordering::Relaxed);
                waiter.ready.lock().push(*slot);
            }
            if !waiter.needs_more_after(bytes_for(waiter)) {
                self.remove(position);
            }
        }
    }

    fn remove(&mut self, position: usize) {
        self.armed.swap_remove(position).position.store(UNLISTED, Ordering::Relaxed);
        if let Some(moved) = self.armed.get(position) {
            moved.position.store(position, Ordering::Relaxed);
        }
    }
}

impl FetchWaiters {
    /// Notifies the fetches that `bytes` have become readable.
    pub(super) fn appended(&self, bytes: usize) {
        self.0.lock().notify(bytes);
    }

    /// Notifies the fetches of an append to a diskless partition. The bytes do not count for followers that wait for their
    /// upload.
    #[inline(never)]
    pub(super) fn withheld(&self, bytes: usize) {
        self.0.lock().notify_each(|waiter| if waiter.accepts_pointers.load(Ordering::Relaxed) { 0 } else { bytes });
    }

    /// Records an append that becomes readable when the high watermark reaches `end`.
    pub(super) fn appended_uncommitted(&self, end: i64, mut bytes: usize) {
        let uncommitted = &mut self.0.lock().uncommitted;
        // Merge entries with a later end offset into this one: they belong to a concurrent append, or were truncated.
        while let Some(&(last_end, last_bytes)) = uncommitted.back()
            && (last_end >= end || uncommitted.len() >= UNCOMMITTED_APPENDS)
        {
            uncommitted.pop_back();
            bytes = bytes.saturating_add(last_bytes).min(UNKNOWN_BYTES);
        }
        uncommitted.push_back((end, bytes.min(UNKNOWN_BYTES)));
    }

    /// Notifies the fetches that the high watermark has advanced. If it passed no recorded append, the number of new bytes is
    /// unknown, and every fetch is woken.
    pub(super) fn committed(&self, high_watermark: i64) {
        let (mut listed, mut bytes) = (self.0.lock(), 0usize);
        while let Some(&(end, appended)) = listed.uncommitted.front()
            && end <= high_watermark
        {
            listed.uncommitted.pop_front();
            bytes = bytes.saturating_add(appended).min(UNKNOWN_BYTES);
        }
        listed.notify(if bytes == 0 { UNKNOWN_BYTES } else { bytes });
    }

    /// Wakes every fetch, however many bytes it waits for. This is for changes other than appends.
    pub(super) fn wake_all(&self) {
        self.appended(UNKNOWN_BYTES);
    }

    fn arm(&self, registration: &Arc<Registration>) {
        let armed = &mut self.0.lock().armed;
        registration.is_ready.store(false, Ordering::Relaxed);
        if registration.position.load(Ordering::Relaxed) == UNLISTED {
            registration.position.store(armed.len(), Ordering::Relaxed);
            armed.push(registration.clone());
        }
    }

    fn disarm(&self, registration: &Registration) {
        let mut listed = self.0.lock();
        match registration.position.load(Ordering::Relaxed) {
            UNLISTED => {}
            position => listed.remove(position),
        }
    }

    /// The number of fetches that a change would notify.
    #[cfg(test)]
    pub(super) fn armed(&self) -> usize {
        self.0.lock().armed.len()
    }
}

/// A fetch's registration with one partition, which ends when this is dropped. It does not keep a deleted partition's files open.
pub struct Watch {
    partition: Weak<Partition>,
    registration: Arc<Registration>,
    reader: Reader,
}

impl Watch {
    /// Registers a waiter, whose ready list gets `slot` when the partition changes.
    pub(super) fn new(partition: &Arc<Partition>, waiter: Arc<FetchWaiter>, reader: Reader, slot: usize) -> Watch {
        let registration = Registration::new(waiter, slot);
        partition.fetchers_of(reader).arm(&registration);
        Watch { partition: Arc::downgrade(partition), registration, reader }
    }

    /// Whether this watch is registered with `partition`.
    pub(super) fn is_of(&self, partition: &Arc<Partition>) -> bool {
        std::ptr::eq(self.partition.as_ptr(), Arc::as_ptr(partition))
    }

    /// The partition, unless it was deleted and dropped.
    pub(super) fn partition(&self) -> Option<Arc<Partition>> {
        self.partition.upgrade()
    }

    /// Requests a notification of the next change, and returns the partition. Must precede each read.
    pub(super) fn rearm(&self) -> Option<Arc<Partition>> {
        self.partition().inspect(|partition| partition.fetchers_of(self.reader).arm(&self.registration))
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        if let Some(partition) = self.partition() {
            partition.fetchers_of(self.reader).disarm(&self.registration);
        }
    }
}

#[cfg(test)]
mod tests;
