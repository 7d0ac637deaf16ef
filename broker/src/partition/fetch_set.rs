//! The partitions of a fetch session, or of a connection that fetches without one: resolved, authorized and registered
//! once, and read only when they have changed.
//!
//! A partition is *idle* when the client has everything that it may read, and was sent the current offsets. It is not visited
//! again until the client changes its parameters, the partition notifies its [`Watch`], or a metadata change revokes its
//! authorization or removes it. Every other partition is *pending*: it has records, an error or a redirect to return, its records
//! must be loaded from the disk or the object store, or it is throttled.

use std::any::Any;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;

use jackdaw_broker_core::fetch::partitions::Partitions;
use jackdaw_broker_core::fetch::session::{ReadSummary, TopicKey, Wanted};

use super::cold_reads::{ColdReads, Load};
use super::fetch_wait::Progress;
use super::flusher::sync_together;
use super::invalidations::Invalidations;
use super::leader::SessionActivity;
use super::read::{Cache, Limit, Offsets, PartitionRead, ReadFailure, ReadFor};
use super::traffic::Flow;
use super::{FetchWaiter, Partition, Reader, Wakeups, Watch};
use crate::tiering::reads::download::{self, Download, Polled};

/// What the load of a small segment counts for, in the bytes that one round may load.
const LOAD_MIN_BYTES: usize = 16 << 10;

/// Compares shared values by address. It keeps the address from being reused, but does not keep the value alive.
#[derive(Clone, Debug)]
pub(crate) struct Identity(Weak<dyn Any + Send + Sync>);

impl Identity {
    pub(crate) fn of<T: Any + Send + Sync>(value: &Arc<T>) -> Identity {
        Identity(Arc::<T>::downgrade(value))
    }
}

impl PartialEq for Identity {
    fn eq(&self, other: &Identity) -> bool {
        Weak::ptr_eq(&self.0, &other.0)
    }
}

/// What a follower reports about itself in each request.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct FollowerFlags {
    /// Whether the follower can download the records of diskless partitions.
    pub(crate) accepts_pointers: bool,
    /// Whether the follower's log directory is degraded.
    pub(crate) is_degraded: bool,
}

/// Everything about a client that its authorization and its reads depend on. If it changes, all partitions are resolved again.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Client {
    /// Identifies the connection, and with it the principal and the client address.
    pub(crate) connection: Identity,
    /// A follower's broker id and broker epoch, or the error code if the client's claim to be a follower was rejected.
    pub(crate) follower: Option<Result<(i32, i64), i16>>,
    pub(crate) read_committed: bool,
    pub(crate) may_use_follower: bool,
    pub(crate) is_debugging: bool,
    pub(crate) flags: FollowerFlags,
    pub(crate) rack: Option<Arc<str>>,
}

/// While this value exists, each request of a follower's fetch session counts as a fetch of the partition.
struct SessionLink {
    partition: Weak<Partition>,
    session: Arc<SessionActivity>,
}

impl Drop for SessionLink {
    fn drop(&mut self) {
        if let Some(partition) = self.partition.upgrade() {
            partition.change_leader_state(|leader| leader.leave_session(&self.session));
        }
    }
}

/// The state of one partition in a set.
#[derive(Default)]
pub(crate) struct Member {
    /// The fetch's registration with the partition. Set if the partition was resolved and authorized under the current metadata.
    watch: Option<Watch>,
    /// The error that the current request gets for this partition.
    failure: Option<Box<ReadFailure>>,
    link: Option<SessionLink>,
    load: Option<Box<Load>>,
    download: Option<Box<Download>>,
    /// The last stable offset that was last sent to the client. `Partitions` stores the other offsets.
    last_stable_offset: i64,
}

impl Member {
    fn record_fetch(
        &mut self,
        replica: (i32, i64, Option<i32>),
        is_degraded: bool,
        wanted: &Wanted,
        session: &Arc<SessionActivity>,
    ) {
        let Some(partition) = self.watch.as_ref().and_then(Watch::partition) else { return };
        // The degraded flag need not be cleared while `link` exists: a change of `is_degraded` replaces this `Member`, and a new
        // leader epoch starts with the flag cleared.
        if is_degraded || self.link.is_none() {
            partition.change_leader_state(|leader| leader.set_degraded(replica.0, is_degraded));
        }
        let counts = partition.record_fetch(replica, &wanted.params);
        if matches!(counts, Ok(true)) {
            self.link
                .get_or_insert_with(|| SessionLink { partition: Arc::downgrade(&partition), session: session.clone() });
            let mut replaces = false;
            partition.change_leader_state(|leader| replaces = leader.join_session(replica.0, session));
            if replaces {
                // This may be a late request of a session that the follower has abandoned. Wake its fetches, so that its current
                // session links itself to the partition again.
                partition.replica_fetchers.wake_all();
            }
        } else {
            self.link = None;
        }
        self.failure = counts.err().map(Box::new);
    }

    fn cache(&mut self, offset: i64) -> Cache {
        match &self.load {
            Some(load) if load.offset != offset => {
                self.load = None;
                Cache::Unknown
            }
            // Do not probe the page cache after a load, so that a wrong probe result cannot block the client forever.
            Some(load) if load.is_done() => Cache::Loaded,
            Some(_) => Cache::Loading,
            None => Cache::Unknown,
        }
    }
}

/// The result for one pending partition.
pub(crate) struct Visit {
    pub(crate) slot: usize,
    pub(crate) result: Result<PartitionRead, ReadFailure>,
    is_idle: bool,
}

/// One pass over the pending partitions, in serving order.
pub(crate) struct Round {
    pub(crate) visits: Vec<Visit>,
    pub(crate) progress: Progress,
}

impl Round {
    /// The number of partitions that were not found or not authorized.
    pub(crate) fn rejected(&self) -> usize {
        self.visits.iter().filter(|visit| matches!(visit.result, Err(ReadFailure::Rejected(_)))).count()
    }
}

/// The limits of a request, in bytes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Bounds {
    pub(crate) min_bytes: usize,
    pub(crate) max_bytes: usize,
    /// Every partition returns a batch whatever the limits, not only the first: down-conversion applies them afterwards.
    pub(crate) each_gets_a_batch: bool,
}

/// The partitions of one client.
pub(crate) struct FetchSet {
    pub(crate) partitions: Partitions<Member>,
    /// The number of requests so far. A waiting request uses it to detect that a later one has arrived.
    pub(crate) request: u64,
    /// Requests up to this number must respond without waiting any longer.
    pub(crate) ended_request: u64,
    /// The number of partition reads so far.
    pub(crate) reads: u64,
    waiter: Arc<FetchWaiter>,
    /// The client that the partitions were resolved for, and the value of `Invalidations::count` at that time.
    client: Option<Client>,
    invalidations: u64,
    activity: Arc<SessionActivity>,
    /// The client's previous set was dropped, so the high watermarks that it was sent are unknown.
    lacks_history: bool,
}

impl Default for FetchSet {
    fn default() -> FetchSet {
        FetchSet {
            partitions: Partitions::default(),
            request: 0,
            ended_request: 0,
            reads: 0,
            waiter: FetchWaiter::new(0),
            client: None,
            invalidations: 0,
            activity: Arc::default(),
            lacks_history: false,
        }
    }
}

impl FetchSet {
    /// Creates the set of a follower whose previous set could not be retained. Its request does not respond early for a new high
    /// watermark: every high watermark would seem new, and the follower would fetch in a busy loop.
    pub(crate) fn after_dropped() -> FetchSet {
        FetchSet { lacks_history: true, ..FetchSet::default() }
    }

    pub(crate) fn waiter(&self) -> &Arc<FetchWaiter> {
        &self.waiter
    }

    /// Begins a request, after its partitions were merged into this set. `find` resolves and authorizes a partition, or returns
    /// an error code. It is called for new, rejected and invalidated partitions, and for all if the client has changed.
    pub(crate) fn resolve<'a>(
        &mut self,
        client: &Client,
        invalidations: &Invalidations,
        mut find: impl FnMut(&Wanted) -> Result<&'a Arc<Partition>, i16>,
    ) {
        let is_other_client = self.client.as_ref() != Some(client);
        let is_outdated = is_other_client || self.invalidations != invalidations.count();
        let slots: Vec<usize> = if is_other_client {
            self.client = Some(client.clone());
            self.waiter.accepts_pointers.store(client.flags.accepts_pointers, Ordering::Relaxed);
            (0..self.partitions.len()).collect()
        } else if is_outdated {
            self.outdated_slots(invalidations)
        } else {
            self.partitions.pending()
        };
        self.invalidations = invalidations.count();
        let reader = if matches!(client.follower, Some(Ok(_))) { Reader::Replica } else { Reader::Consumer };
        for slot in slots {
            let (wanted, member) = self.partitions.entry_mut(slot);
            if is_other_client {
                *member = Member::default();
            } else if !is_outdated && member.watch.is_some() {
                continue;
            }
            match find(wanted) {
                Ok(partition) if member.watch.as_ref().is_some_and(|watch| watch.is_of(partition)) => {
                    // A consumer with a rack needs another read, because its preferred read replica may have changed. Unlike a
                    // change of the partition's role or ISR, that does not notify the watch.
                    if client.rack.is_none() {
                        continue;
                    }
                }
                Ok(partition) => {
                    let watch = Some(Watch::new(partition, self.waiter.clone(), reader, slot));
                    *member = Member { watch, ..Member::default() };
                }
                Err(code) => {
                    *member = Member { failure: Some(Box::new(ReadFailure::Rejected(code))), ..Member::default() };
                }
            }
            self.partitions.mark(slot);
        }
    }

    /// The slots of the pending and the invalidated partitions, or all slots if that is less work.
    fn outdated_slots(&mut self, invalidations: &Invalidations) -> Vec<usize> {
        let Some(invalidated) = invalidations.since(self.invalidations, self.partitions.len()) else {
            return (0..self.partitions.len()).collect();
        };
        let mut slots = self.partitions.pending();
        for partition in invalidated {
            let keys = [TopicKey::Id(partition.topic_id), TopicKey::Name(partition.topic.clone())];
            slots.extend(keys.into_iter().filter_map(|key| self.partitions.slot(key, partition.index)));
        }
        slots.sort_unstable();
        slots.dedup();
        slots
    }

    /// Records a follower's request, which arrived at `now`: for each pending partition, and once for all idle ones.
    /// `replica` is as for [`Partition::replica_fetched`].
    pub(crate) fn record_fetch(&mut self, replica: (i32, i64, Option<i32>), now: Duration) {
        let _wakeups = Wakeups::delay();
        let is_degraded = self.client.as_ref().is_some_and(|client| client.flags.is_degraded);
        for slot in self.pending() {
            let (wanted, member) = self.partitions.entry_mut(slot);
            member.record_fetch(replica, is_degraded, wanted, &self.activity);
        }
        self.activity.fetched(now, replica.2.is_some());
    }

    fn pending(&mut self) -> Vec<usize> {
        self.waiter.take_ready(|slot| self.partitions.mark(slot));
        self.partitions.pending()
    }

    /// Reads the pending partitions, and starts to load the cold ones. If the round has fewer than `min_bytes`, the waiter is
    /// woken once the missing bytes have become readable.
    pub(crate) fn read(&mut self, client: &ReadFor<'_>, bounds: Bounds, cold_reads: &ColdReads) -> Round {
        self.waiter.wait_for(bounds.min_bytes);
        let pending = self.pending();
        let mut round = Round { visits: Vec::with_capacity(pending.len()), progress: Progress::default() };
        // A round loads about one response's worth of records.
        let mut loadable = bounds.max_bytes.max(1);
        // The memory held by this round's tiered records and downloads.
        let mut held = 0;
        let mut unsynced = Vec::new();
        for slot in pending {
            self.reads += 1;
            let reported = if self.lacks_history { i64::MAX } else { self.partitions.entry(slot).high_watermark() };
            let (wanted, member) = self.partitions.entry_mut(slot);
            let (offset, progress) = (wanted.params.fetch_offset, &mut round.progress);
            let limit = Limit {
                max_bytes: bounds.max_bytes.saturating_sub(progress.bytes),
                at_least_one: progress.bytes == 0 || bounds.each_gets_a_batch,
                cache: member.cache(offset),
            };
            let result = match (&member.failure, member.watch.as_ref().and_then(Watch::rearm)) {
                (Some(failure), _) => Err(ReadFailure::clone(failure)),
                (None, None) => Err(ReadFailure::Deleted),
                (None, Some(partition)) => partition.read(client, &wanted.params, limit).map(|read| (partition, read)),
            };
            let (partition, mut read) = match result {
                Ok(read) => read,
                Err(failure) => {
                    progress.is_urgent = true;
                    round.visits.push(Visit { slot, result: Err(failure), is_idle: false });
                    continue;
                }
            };
            if read.is_remote {
                let max_bytes = usize::try_from(wanted.params.max_bytes).unwrap_or(0).min(bounds.max_bytes);
                let may_start = held < cold_reads.tiered.share_of_cache();
                let wanted = download::Wanted { offset, max_bytes, limit, may_start };
                let waiter = self.waiter.clone();
                match cold_reads.tiered.poll(&partition, wanted, &mut read, &mut member.download, move || waiter.wake())
                {
                    Polled::Ready if read.records.len() < download::COPIED_BYTES && member.download.is_none() => {
                        held += read.records.len()
                    }
                    // Do not respond early for a failed download: clients repeat a failed fetch at once, so the error is returned
                    // only with other records or at the deadline.
                    Polled::Failed { .. } => {
                        round.visits.push(Visit { slot, result: Err(ReadFailure::NotLocal), is_idle: false });
                        continue;
                    }
                    polled => {
                        progress.awaits_disk |= polled == Polled::Imminent;
                        held = held.saturating_add(download::BLOCK_BYTES);
                    }
                }
            }
            progress.bytes += read.records.len();
            progress.is_urgent |= read.is_redirect();
            let mut is_idle = offset >= read.bound && !read.is_redirect();
            let (reader, read_committed) = match client {
                ReadFor::Consumer(consumer) => {
                    if read.is_cold {
                        (progress.awaits_disk, progress.cold_slot) = (true, progress.cold_slot.or(Some(slot)));
                    }
                    progress.leaves_records |= progress.bytes < bounds.min_bytes && read.leaves_records(offset);
                    (Reader::Consumer, consumer.read_committed)
                }
                ReadFor::Follower(follower) => {
                    if !read.records.is_empty() && partition.note_sent(read.bound) {
                        unsynced.push((partition.clone(), partition.location.load_full()));
                    }
                    if reported < read.bound {
                        progress.high_watermark_pause = Some(follower.view.high_watermark_pause());
                    }
                    progress.has_high_watermark |= reported < read.offsets.high_watermark;
                    // A follower's fetches advance the high watermark and let it rejoin the ISR, so the partition stays pending
                    // until both have happened.
                    is_idle = is_idle
                        && read.offsets.high_watermark >= read.bound
                        && partition.with_leader(|leader| leader.is_idle(follower.id, &self.activity)) == Some(true);
                    (Reader::Replica, false)
                }
            };
            if read.is_cold && member.load.is_none() && loadable > 0 {
                let max_bytes = usize::try_from(wanted.params.max_bytes).unwrap_or(0).min(bounds.max_bytes);
                let bytes = max_bytes.min(partition.log().loadable_bytes(offset));
                loadable = loadable.saturating_sub(bytes.max(LOAD_MIN_BYTES));
                let (permits, bound) = (cold_reads.permits(&partition, reader), read.bound);
                let work = move || {
                    partition.load_records(reader, offset, max_bytes, bound, read_committed);
                    move || partition.read_ahead(reader, offset, max_bytes)
                };
                member.load = Some(Box::new(Load::start(permits, offset, self.waiter.clone(), work)));
            }
            round.visits.push(Visit { slot, result: Ok(read), is_idle });
        }
        if !unsynced.is_empty() {
            sync_together(unsynced);
        }
        round.progress.is_urgent |= self.partitions.is_empty();
        if round.progress.bytes < bounds.min_bytes {
            self.waiter.feed(round.progress.bytes);
        }
        round
    }

    /// Ends the current request's wait.
    pub(crate) fn stop_waiting(&self) {
        self.waiter.wait_for(0);
    }

    /// Records that the client is sent the results in `round`. For an incremental response, it removes the partitions that have
    /// nothing new from `round`.
    pub(crate) fn report(&mut self, round: &mut Round, is_incremental: bool) {
        self.lacks_history = false;
        let is_follower = self.client.as_ref().is_some_and(|client| client.follower.is_some());
        round.visits.retain(|visit| {
            let read = visit.result.as_ref().ok();
            let summary = ReadSummary {
                has_records: read.is_some_and(|read| !read.records.is_empty()),
                high_watermark: read.map_or(-1, |read| read.offsets.high_watermark),
                log_start_offset: read.map_or(-1, |read| read.offsets.log_start_offset),
                has_error: read.is_none(),
                has_redirect: read.is_some_and(PartitionRead::is_redirect),
            };
            let (_, member) = self.partitions.entry_mut(visit.slot);
            member.last_stable_offset = read.map_or(-1, |read| read.offsets.last_stable_offset);
            if let Some(partition) = member.watch.as_ref().and_then(Watch::partition) {
                partition.traffic().add(Flow::FetchRequests, 1);
                let bytes = read.map_or(0, |read| read.records.len() as u64);
                if is_follower {
                    partition.traffic().add(Flow::ReplicationBytesOut, bytes);
                } else {
                    partition.count_consumed(bytes);
                }
            }
            if summary.has_records {
                (member.load, member.download) = (None, None);
                if is_incremental {
                    self.partitions.move_to_back(visit.slot);
                }
            }
            self.partitions.report(visit.slot, &summary, visit.is_idle) || !is_incremental
        });
    }

    /// The partition in a slot, if it was resolved and still exists.
    pub(crate) fn partition(&self, slot: usize) -> Option<Arc<Partition>> {
        self.partitions.entry(slot).state.watch.as_ref().and_then(Watch::partition)
    }

    /// The offsets of an idle partition.
    #[inline]
    pub(crate) fn idle_offsets(&self, slot: usize) -> Offsets {
        let entry = self.partitions.entry(slot);
        Offsets {
            high_watermark: entry.high_watermark(),
            last_stable_offset: entry.state.last_stable_offset,
            log_start_offset: entry.log_start_offset(),
        }
    }
}
