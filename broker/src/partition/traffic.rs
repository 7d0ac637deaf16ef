//! The traffic of a topic on this broker. Its partitions share the counters, so a request needs no lookup, and the counts
//! outlast a partition that is reassigned.

use std::ops::{AddAssign, Index};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};

/// The kinds of traffic counter. As in Kafka, a request counts once for each of its partitions.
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
    /// The time that writers were held back, summed over the partitions.
    HeldBackMicros,
}

const FLOWS: usize = Flow::HeldBackMicros as usize + 1;

/// The rack of a client or a follower, compared with this broker's rack.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Locality {
    SameRack,
    OtherRack,
    Unknown,
}

/// Why bytes were exchanged with a client or a follower.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Cause {
    Produce,
    Consume,
    /// Records for a caught-up follower of a classic topic, and transaction markers that need no upload.
    Replication,
    /// Records for a follower below the high watermark.
    CatchUp,
    /// Records for a caught-up follower of a diskless topic.
    DisklessFallback,
    DisklessPointers,
}

const CAUSES: usize = Cause::DisklessPointers as usize + 1;
/// The number of transfer counters: one for each cause for other racks, then one for each cause for unknown racks.
const TRANSFERS: usize = 2 * CAUSES;

/// The counters of one topic.
#[derive(Debug, Default)]
pub(crate) struct Traffic {
    flows: [AtomicU64; FLOWS],
    /// The cross-rack byte counters. Allocated on first use, so idle topics and brokers without a rack have none.
    transfers: OnceLock<Box<[AtomicU64; TRANSFERS]>>,
}

impl Traffic {
    #[inline]
    pub(crate) fn add(&self, flow: Flow, amount: u64) {
        self.flows[flow as usize].fetch_add(amount, Ordering::Relaxed);
    }

    /// Counts bytes that may have left this broker's rack, or entered it.
    pub(crate) fn add_transfer(&self, peer: Locality, cause: Cause, bytes: usize) {
        let index = match peer {
            Locality::SameRack => return,
            Locality::OtherRack => cause as usize,
            Locality::Unknown => CAUSES + cause as usize,
        };
        self.transfers.get_or_init(Box::default)[index].fetch_add(bytes as u64, Ordering::Relaxed);
    }

    pub(crate) fn read(&self) -> TrafficTotals {
        let mut counters = self.flows.iter().chain(self.transfers.get().into_iter().flat_map(|it| it.iter()));
        TrafficTotals(std::array::from_fn(|_| counters.next().map_or(0, |counter| counter.load(Ordering::Relaxed))))
    }
}

/// The counts of one or more topics since startup, indexed by [`Flow`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct TrafficTotals([u64; FLOWS + TRANSFERS]);

impl TrafficTotals {
    /// Whether nothing was counted.
    pub(crate) fn is_empty(&self) -> bool {
        *self == TrafficTotals::default()
    }

    pub(crate) fn cross_rack(&self, cause: Cause) -> u64 {
        self.0[FLOWS + cause as usize]
    }

    pub(crate) fn unknown_rack(&self, cause: Cause) -> u64 {
        self.0[FLOWS + CAUSES + cause as usize]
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
