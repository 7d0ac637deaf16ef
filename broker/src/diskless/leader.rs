//! The leader of a diskless partition: it withholds new batches from the followers that accept pointers, and serves those.

use std::cell::Cell;
use std::ops::Range;
use std::sync::Arc;

use jackdaw_protocol::extensions::fields::Packed;
use jackdaw_protocol::records::{Batch, Header};

use super::windows::{Route, Windows};
use crate::partition::read::PartitionRead;
use crate::partition::{Partition, View};

/// A response gets no further pointer once its slices have this size. The limits of a fetch do not apply to them, because
/// each round takes as long as a download.
pub(crate) const RESPONSE_SLICE_BYTES: usize = 16 << 20;

impl Partition {
    /// Follows the append of `batches` at `offsets`. Returns whether followers are to wait for their upload.
    #[inline(never)]
    pub(crate) fn withhold_appended(self: &Arc<Self>, view: &View, offsets: &Range<i64>, batches: &[Batch]) -> bool {
        view.uploads.add_bytes(batches.iter().map(Batch::size_in_bytes).sum());
        let mut is_withheld = false;
        self.change_leader_state(|leader| {
            // A transaction marker is hardly larger than its pointer, and an upload would double the time of a commit.
            let is_marker = batches.iter().all(|batch| batch.header().is_control());
            is_withheld = !(view.uploads.is_suspended() || (is_marker && leader.windows().skip(offsets)));
            if is_withheld {
                self.withhold(view, leader.windows(), offsets.end);
            }
        });
        is_withheld
    }

    fn withhold(self: &Arc<Self>, view: &View, windows: &mut Windows, end: i64) {
        let (queue, now) = (&view.uploads, view.now());
        if windows.withhold(end, now + queue.interval + queue.timeout) {
            queue.push(Arc::downgrade(self), now);
        }
    }

    /// Serves a follower that accepts pointers, and whose `offset` is not below the high watermark. `budget` is what is left
    /// of [`RESPONSE_SLICE_BYTES`]. Returns false if the caller has to read the records below `read.bound` instead.
    #[inline(never)]
    pub(crate) fn read_pointers(
        self: &Arc<Self>,
        view: &View,
        offset: i64,
        budget: &Cell<usize>,
        read: &mut PartitionRead,
    ) -> bool {
        let mut route = Route::Direct { until: read.bound };
        if offset < read.bound && !view.uploads.is_suspended() {
            self.change_leader_state(|leader| {
                // The append may not have reached `withhold_appended` yet, or may be older than the topic's setting.
                self.withhold(view, leader.windows(), read.bound);
                route = leader.windows().route(offset, view.now());
            });
        }
        match route {
            Route::Direct { until } => {
                read.bound = read.bound.min(until);
                return false;
            }
            Route::Wait => {}
            Route::Store(pointers) => {
                let mut list = Vec::new();
                for pointer in pointers.iter().take_while(|_| budget.get() > 0) {
                    budget.set(budget.get().saturating_sub(pointer.len as usize));
                    pointer.pack(&mut list);
                }
                (read.has_pointers, read.records) = (!list.is_empty(), list.into());
            }
        }
        true
    }
}

impl PartitionRead {
    /// Whether it has any batch but transaction markers, which a leader also sends directly while the store works.
    pub(crate) fn has_data_batch(&self) -> bool {
        let mut rest = &self.records[..];
        while let Ok(header) = Header::parse(rest)
            && header.is_control()
        {
            rest = rest.get(header.size_in_bytes()..).unwrap_or_default();
        }
        !rest.is_empty()
    }
}
