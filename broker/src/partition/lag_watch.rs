//! The periodic check for lagging followers. A follower that stops fetching causes no event, so only a timer notices it. It
//! can lag only after its partition has changed, so the check covers only those partitions.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use super::role::Leading;
use super::{DirHandle, Partition, View};

impl Partition {
    /// Includes this partition in the next check. Must follow each change of its log or of its leader state.
    pub(super) fn watch_lag(self: &Arc<Self>, leading: &Leading) {
        if !self.is_lag_watched.load(Ordering::SeqCst) && !self.is_lag_watched.swap(true, Ordering::SeqCst) {
            leading.view.lag_watched.lock().push(Arc::downgrade(self));
        }
    }

    /// Whether the partition needs no lag check: all followers are in the ISR and have the whole log, or this broker leads no
    /// followers.
    fn is_settled(&self) -> bool {
        let is_settled = self.with_leader(|leader| {
            let end = self.log().log_end_offset();
            leader.proposed().is_none()
                && leader
                    .followers()
                    .iter()
                    .all(|follower| follower.end == Some(end) && leader.isr().contains(&follower.id))
        });
        is_settled.unwrap_or(true)
    }
}

impl View {
    /// The partitions that this broker leads and whose followers may lack records.
    pub(crate) fn unsettled_partitions(&self) -> Vec<Arc<Partition>> {
        let watched = self.lag_watched.lock().clone();
        watched.iter().filter_map(|partition| partition.upgrade()).filter(|partition| !partition.is_settled()).collect()
    }

    /// Whether producers write to some partition in `directory` faster than any of its in-sync followers replicates it.
    pub(crate) fn is_outrun(&self, directory: &Arc<DirHandle>) -> bool {
        let (watched, now) = (self.lag_watched.lock().clone(), self.now());
        watched.iter().filter_map(|partition| partition.upgrade()).any(|partition| {
            let end = partition.log().log_end_offset();
            partition.with_leader(|leader| leader.is_outrun(end, now)) == Some(true)
                && Arc::ptr_eq(&partition.dir_handle(), directory)
        })
    }

    /// Proposes ISR changes for the partitions that have changed since the last call, or that then had a follower behind or
    /// outside the ISR. Returns how many partitions it visited.
    pub(crate) fn check_lags(&self) -> usize {
        let watched = std::mem::take(&mut *self.lag_watched.lock());
        for partition in watched.iter().filter_map(|partition| partition.upgrade()) {
            // Clear the flag first, so that a change which this check misses adds the partition again.
            partition.is_lag_watched.store(false, Ordering::SeqCst);
            if !partition.is_settled() && !partition.log().is_deleted() {
                partition.update_replicas();
            }
        }
        watched.len()
    }
}
