//! The syncs that a fetcher does not wait for, so that the network and the disk work at the same time.
//!
//! A round waits for the syncs of light topics, whose next fetch offset is then their acknowledgement. The records of heavy topics are
//! synced during the next rounds. Meanwhile their partitions send a lower *synced offset* beside the fetch offset, and the leader
//! commits only what is below that. If such a sync ends during a request, a *sync report* follows the request at once.
//!
//! A leader of an earlier release would take the fetch offset for the acknowledgement. So an overlap begins only with a response that
//! has `READS_SYNCED_OFFSET`, and it ends with the partition's leader epoch.

use std::convert::Infallible;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use foldhash::HashMap;
use futures_util::future::select_all;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt as _, StreamExt as _};
use tokio::time::{Sleep, sleep};

use super::round::{Followed, Key};
use super::{FETCH_VERSION, request};
use crate::broker::Broker;
use crate::partition::{ReplicaSyncs, SyncErrors};
use crate::peer::Peer;

/// With the syncs of this many responses in flight, the fetcher waits. If some of them are late, it waits for each new one instead.
pub(super) const RESPONSES_MAX: usize = 4;

pub(super) type Partitions = HashMap<Key, Arc<Followed>>;

/// The syncs of one response.
struct InFlight {
    partitions: Partitions,
    syncs: ReplicaSyncs,
    deadline: Pin<Box<Sleep>>,
}

impl InFlight {
    /// Returns whether the syncs are late.
    async fn end(&mut self) -> bool {
        tokio::select! {
            biased;
            _ = self.syncs.ended() => false,
            () = &mut self.deadline => true,
        }
    }
}

/// The syncs of one response, which have ended or are late.
pub(super) struct Ended {
    pub(super) partitions: Partitions,
    pub(super) errors: SyncErrors,
    pub(super) is_late: bool,
}

#[derive(Default)]
pub(super) struct Overlap {
    in_flight: Vec<InFlight>,
    ended: Vec<Ended>,
    /// The syncs that were late, and may still be running.
    late: Vec<ReplicaSyncs>,
}

impl Overlap {
    /// Starts the syncs of a response, unless the disk is too far behind. They are late after `patience`.
    pub(super) fn start(&mut self, partitions: Partitions, patience: Duration) {
        self.late.retain_mut(|syncs| syncs.ended().now_or_never().is_none());
        if !partitions.is_empty() && self.in_flight.len() + self.late.len() < RESPONSES_MAX {
            let syncs = ReplicaSyncs::start(partitions.values().map(|followed| &followed.partition));
            self.in_flight.push(InFlight { partitions, syncs, deadline: Box::pin(sleep(patience)) });
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.in_flight.is_empty()
    }

    pub(super) fn is_full(&self) -> bool {
        self.in_flight.len() >= RESPONSES_MAX
    }

    /// Whether a partition may be fetched although it has unsynced records.
    pub(super) fn covers(&self, key: &Key) -> bool {
        self.in_flight.iter().any(|it| it.partitions.contains_key(key))
    }

    /// Ends the overlap of a partition, and releases its token.
    pub(super) fn forget(&mut self, key: &Key) {
        self.ended.iter_mut().for_each(|it| drop(it.partitions.remove(key)));
        self.in_flight.iter_mut().for_each(|it| drop(it.partitions.remove(key)));
        self.in_flight.retain(|it| !it.partitions.is_empty());
    }

    /// Waits until the syncs of a response have ended or are late, and returns its partitions. The caller may cancel the wait.
    pub(super) async fn next_end(&mut self) -> &Partitions {
        if self.is_empty() {
            return std::future::pending().await;
        }
        let any = select_all(self.in_flight.iter_mut().map(|it| Box::pin(it.end())));
        let (is_late, at) = any.map(|(is_late, at, _others)| (is_late, at)).await;
        let InFlight { partitions, syncs, .. } = self.in_flight.remove(at);
        let errors = syncs.take_errors();
        self.late.extend(is_late.then_some(syncs));
        &self.ended.push_mut(Ended { partitions, errors, is_late }).partitions
    }

    /// Sends a sync report to `leader` whenever the syncs of a response end. It runs during a fetch, which may take `timeout`.
    pub(super) async fn report_ends(&mut self, broker: &Broker, leader: &Peer, timeout: Duration) -> Infallible {
        // The responses are empty, and a broken connection fails the fetch too. But a call that is dropped may not be sent.
        let mut calls = FuturesUnordered::new();
        loop {
            tokio::select! {
                partitions = self.next_end() => {
                    let report = request::sync_report(broker, partitions);
                    calls.push(async move { drop(leader.call(&report, FETCH_VERSION, timeout).await) });
                }
                Some(()) = calls.next() => {}
            }
        }
    }

    /// The syncs that have ended or become late since the last call.
    pub(super) fn take_ended(&mut self) -> Vec<Ended> {
        while !self.is_empty() && self.next_end().now_or_never().is_some() {}
        std::mem::take(&mut self.ended)
    }
}
