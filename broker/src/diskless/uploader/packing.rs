//! Closes the windows of partitions, and copies their batches from the logs into shared objects. It may wait for a disk.

use std::ops::Range;
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use jackdaw_tiered::diskless::{Pointer, SharedObject};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::diskless::queue::UPLOAD_BYTES;
use crate::diskless::windows::Windows;
use crate::partition::Partition;
use crate::partition::read::end_offset;

/// An object takes no further slice at this size. The margin keeps the appends that have filled the queue from needing a
/// second object.
const OBJECT_BYTES: usize = UPLOAD_BYTES + UPLOAD_BYTES / 2;

/// Offsets of one partition whose followers wait for an upload.
pub(super) struct ClosedWindow {
    pub(super) partition: Arc<Partition>,
    leader_epoch: i32,
    offsets: Range<i64>,
    followers: Vec<i32>,
}

impl ClosedWindow {
    /// Closes the open windows. Those of the same followers are adjacent, so that each follower needs few requests.
    pub(super) fn of_all(partitions: &[Weak<Partition>], now: Duration) -> Vec<ClosedWindow> {
        let mut closed = Vec::new();
        for partition in partitions.iter().filter_map(Weak::upgrade) {
            partition.change_leader_state(|leader| {
                // Read under the lock, so that the window has every append that found it open.
                let uncommitted = partition.on_log(|log| log.high_watermark()..log.log_end_offset());
                let Some(offsets) = leader.windows().close(uncommitted, now) else { return };
                let mut followers: Vec<i32> = leader.followers().iter().map(|follower| follower.id).collect();
                followers.sort_unstable();
                let leader_epoch = leader.epoch();
                closed.push(ClosedWindow { partition: partition.clone(), leader_epoch, offsets, followers });
            });
        }
        closed.sort_by(|a, b| a.followers.cmp(&b.followers));
        closed
    }

    /// Does nothing after the leader epoch has ended: the log may have other batches at these offsets since.
    pub(super) fn change(&self, change: impl FnOnce(&mut Windows)) {
        self.partition.change_leader_state(|leader| {
            if leader.epoch() == self.leader_epoch {
                change(leader.windows());
            }
        });
    }

    /// Lets the followers fetch these offsets directly.
    pub(super) fn release(&self) {
        self.change(|windows| windows.release(self.offsets.start));
        self.partition.wake_followers();
    }

    /// The batches from `from` on, with their end offset. After an error, the follower's own fetch reports it.
    fn copy(&self, from: i64, max_bytes: usize) -> Option<(Bytes, i64)> {
        let log = Arc::clone(&self.partition.log());
        log.check_readable().ok()?;
        let batches = log.read_copy(from, max_bytes, self.offsets.end).ok()?;
        let end = end_offset(&batches).filter(|end| (from + 1..=self.offsets.end).contains(end))?;
        Some((batches, end))
    }
}

/// The part of a window that is in one segment and one object.
pub(super) struct Slice {
    pub(super) window: Arc<ClosedWindow>,
    pub(super) offsets: Range<i64>,
    pub(super) pointer: Pointer,
    _memory: OwnedSemaphorePermit,
}

#[derive(Default)]
pub(super) struct Packed {
    pub(super) object: SharedObject,
    pub(super) slices: Vec<Slice>,
}

/// Builds the objects, and releases the windows that cannot be read or exceed `memory`. Also returns whether any exceeded it.
pub(super) fn pack(windows: Vec<ClosedWindow>, memory: &Arc<Semaphore>) -> (Vec<Packed>, bool) {
    let (mut objects, mut current, mut lacked_memory) = (Vec::new(), Packed::default(), false);
    let reserve = |batches: &Bytes| memory.clone().try_acquire_many_owned(batches.len().try_into().ok()?).ok();
    for window in windows.into_iter().map(Arc::new) {
        let mut from = window.offsets.start;
        while from < window.offsets.end {
            let copied = window.copy(from, OBJECT_BYTES - current.object.bytes());
            let reserved = copied.as_ref().and_then(|(batches, _)| reserve(batches));
            lacked_memory |= copied.is_some() && reserved.is_none();
            let Some(((batches, end), _memory)) = copied.zip(reserved) else {
                window.release();
                break;
            };
            let pointer = current.object.push(batches);
            current.slices.push(Slice { window: window.clone(), offsets: from..end, pointer, _memory });
            from = end;
            if current.object.bytes() >= OBJECT_BYTES {
                objects.push(std::mem::take(&mut current));
            }
        }
    }
    objects.extend(Some(current).filter(|last| !last.slices.is_empty()));
    (objects, lacked_memory)
}
