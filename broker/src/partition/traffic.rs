//! The traffic of a topic on this broker. Its partitions share the counters, so a request needs no lookup, and the counts
//! outlast a partition that is reassigned.

use std::ops::{AddAssign, Index};
use std::sync::atomic::{AtomicU64, Ordering};

/// What is counted. As in Kafka, a request counts once for each of its partitions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Flow {
    /// Bytes of batches appended as the leader.
    BytesIn,
    /// Records appended as the leader.
    MessagesIn,
    /// Bytes of batches sent to consumers and share consumers.
    BytesOut,
    /// Bytes of batches appended as a follower.
    ReplicationBytesIn,
    /// Bytes of batches sent to followers.
    ReplicationBytesOut,
    ProduceRequests,
    FailedProduceRequests,
    FetchRequests,
    FailedFetchRequests,
}

const FLOWS: usize = Flow::FailedFetchRequests as usize + 1;

/// The counters of one topic.
#[derive(Debug, Default)]
pub(crate) struct Traffic([AtomicU64; FLOWS]);

impl Traffic {
    #[inline]
    pub(crate) fn add(&self, flow: Flow, amount: u64) {
        self.0[flow as usize].fetch_add(amount, Ordering::Relaxed);
    }

    pub(crate) fn read(&self) -> TrafficTotals {
        TrafficTotals(self.0.each_ref().map(|counter| counter.load(Ordering::Relaxed)))
    }
}

/// The counts of one or more topics since startup, indexed by [`Flow`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct TrafficTotals([u64; FLOWS]);

impl TrafficTotals {
    /// Whether nothing was counted.
    pub(crate) fn is_empty(&self) -> bool {
        self.0 == [0; FLOWS]
    }
}

impl Index<Flow> for TrafficTotals {
    type Output = u64;

    fn index(&self, flow: Flow) -> &u64 {
        &self.0[flow as usize]
    }
}

impl AddAssign for TrafficTotals {
    fn add_assign(&mut self, other: TrafficTotals) {
        self.0.iter_mut().zip(other.0).for_each(|(total, count)| *total += count);
    }
}
