//! The last measurement of a log directory's disk space, for callers that must not wait for the disk.

use jackdaw_balancer::disks::Space;
use jackdaw_storage::LogDir;
use parking_lot::Mutex;

#[derive(Default)]
pub(super) struct DirSpace(Mutex<Option<Space>>);

impl DirSpace {
    pub(super) fn last(&self) -> Option<Space> {
        *self.0.lock()
    }

    /// Discarded records that are kept only until their space is needed count as free space.
    pub(super) fn measure(&self, dir: &LogDir) {
        let discarded = dir.discarded_bytes(|kept| kept.yields_space());
        let space = |(capacity, usable): (u64, u64)| Space {
            capacity,
            used: capacity.saturating_sub(usable).saturating_sub(discarded),
        };
        let space = dir.total_and_usable_bytes().ok().map(space);
        *self.0.lock() = space;
    }
}
