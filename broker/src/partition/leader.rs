//! A leader's state of its followers, from which it computes the high watermark and the ISR. No I/O.
//!
//! A follower reports its *synced offset*, below which its disk has all records. That is its fetch offset, unless it fetches during
//! a sync. So the records below the high watermark, the lowest synced offset in the ISR, are on the disks of all in-sync replicas.
//!
//! An ISR change takes effect when the controller has committed it. Until then the leader uses whichever set is safer: for the
//! high watermark, the union of the old and the new ISR (the "maximal ISR" of KIP-497); for `min.insync.replicas`, the committed
//! ISR.
//!
//! A follower joins the ISR only if it has reached two offsets: the last computed high watermark, even if that is not applied to
//! the log yet, and the start of this leader epoch, which is at or above any high watermark that an earlier leader computed.
//!
//! A replica that the controller has removed from the ISR can still be elected, as an eligible leader replica (ELR). So the
//! leader commits nothing without that replica until it has *confirmed* the smaller ISR to the controller, with a proposal that
//! may leave the ISR unchanged.

mod handover;
mod session;

use std::sync::Arc;
use std::time::Duration;

use jackdaw_broker_core::health::{SILENCE, TICK};
use jackdaw_broker_core::metadata::image::PartitionImage;

use super::throttle::Allowances;
use crate::diskless::windows::Windows;
use handover::Handover;
pub(crate) use handover::HandoverState;
pub(crate) use session::SessionActivity;
pub(super) use session::Stamp;

/// The backoff after the controller has rejected an ISR change, because the controller may first have to learn of another change.
const REFUSED_PAUSE: Duration = Duration::from_millis(500);

/// How often a leader checks for stalled followers while requests wait for acknowledgement.
pub(crate) const LOOK_EVERY: Duration = TICK;
/// The default of `replica.stall.time.max.ms`.
const DEFAULT_STALL_MAX: Duration = Duration::from_millis(1200);

/// The inputs, other than the leader's own state, of its decisions on the high watermark and the ISR.
#[derive(Clone, Copy)]
pub struct Surroundings<'a> {
    /// Monotonic time.
    pub now: Duration,
    /// The leader's log end offset.
    pub end: i64,
    /// The log's current high watermark.
    pub high_watermark: i64,
    /// `replica.lag.time.max.ms`.
    pub lag_max: Duration,
    /// `min.insync.replicas`, or the number of replicas if that is less.
    pub min_isr: usize,
    /// Returns a broker's epoch if the broker may be in the ISR: it is registered, not fenced and not shutting down.
    pub active: &'a dyn Fn(i32) -> Option<i64>,
}

impl Surroundings<'_> {
    /// The ISR does not shrink below this size because of a slow replica. It is at least 2, even with `min.insync.replicas=1`.
    fn smallest_isr(&self) -> usize {
        self.min_isr.max(2)
    }
}

/// The offsets that a follower reports.
#[derive(Clone, Copy, Debug)]
pub struct Position {
    /// The follower's log end offset.
    pub fetch_offset: i64,
    /// The follower's disk has the records below this offset, which is at most the fetch offset.
    pub synced_offset: i64,
    /// The follower's log start offset.
    pub log_start: i64,
}

impl Position {
    /// A follower that has synced its whole log.
    #[cfg(test)]
    pub(crate) fn synced(offset: i64, log_start: i64) -> Position {
        Position { fetch_offset: offset, synced_offset: offset, log_start }
    }
}

/// The leader's state of one follower.
#[derive(Clone, Debug)]
pub(crate) struct Follower {
    /// The follower's broker id.
    pub id: i32,
    /// The broker epoch of the follower's last fetch; -1 if it has not fetched in this leader epoch.
    pub broker_epoch: i64,
    /// The follower's synced offset; `None` before its first fetch.
    pub end: Option<i64>,
    /// The follower's last fetch offset, which proves no sync.
    pub fetch_offset: Option<i64>,
    /// The follower's log start offset.
    pub log_start: i64,
    caught_up_at: Option<Duration>,
    fetched_at: Duration,
    /// When the follower's second-to-last fetch arrived.
    fetched_before: Duration,
    /// The id of the fetch session that the last fetch continued, if any.
    session: Option<i32>,
    /// The request times of the follower's fetch session. Each request of the session counts as a repetition of the last fetch,
    /// even if it does not name this partition.
    activity: Option<Arc<SessionActivity>>,
    /// The latest time at which the follower is known to have regarded this broker as the leader.
    followed_at: Duration,
    /// The leader's log end offset at the follower's last fetch.
    leader_end_then: i64,
    /// Since when the follower has lacked records without making progress.
    stands_since: Option<Duration>,
    /// When the last request of the follower's broker arrived, for any partition.
    requested_at: Option<Duration>,
    /// The follower stalled or was proposed for removal from the ISR, and has made no progress since.
    is_stuck: bool,
    /// The follower reports that its log directory is degraded.
    is_degraded: bool,
    /// False from when the follower leaves the ISR until its next fetch.
    asks: bool,
    /// When the follower last made progress, if it is copying the log: it was empty or below the removal offset in this leader
    /// epoch, and has not caught up yet.
    copied_at: Option<Duration>,
    /// The follower's log end offset when it began to copy the log (see `copied_at`), if its log was not empty then. In that
    /// case, only the follower knows whether its earlier records are still valid after compaction (`removal/resume.rs`).
    resumed_from: Option<i64>,
    allowances: Allowances,
}

impl Follower {
    fn new(id: i32, caught_up_at: Option<Duration>) -> Follower {
        Follower {
            id,
            broker_epoch: -1,
            end: None,
            fetch_offset: None,
            log_start: -1,
            caught_up_at,
            fetched_at: Duration::ZERO,
            fetched_before: Duration::ZERO,
            session: None,
            activity: None,
            followed_at: Duration::ZERO,
            leader_end_then: i64::MAX,
            stands_since: None,
            requested_at: None,
            is_stuck: false,
            is_degraded: false,
            asks: true,
            copied_at: None,
            resumed_from: None,
            allowances: Allowances::default(),
        }
    }

    /// Updates `copied_at` for a fetch at `offset` from a log that starts at `log_start`.
    fn track_copy(&mut self, offset: i64, log_start: i64, leader_end: i64, now: Duration) {
        let is_empty = log_start >= offset;
        if is_empty {
            self.resumed_from = None;
        }
        self.copied_at = match self.fetch_offset {
            _ if offset >= leader_end => None,
            Some(end) if offset == end && self.copied_at.is_some() => self.copied_at,
            _ if is_empty => Some(now),
            Some(end) if offset > end => self.copied_at.map(|_| now),
            // The fetch offset went backwards, or no copy is in progress. A follower that has lost records no longer counts as
            // copying, because compaction may already have passed its new log end offset.
            _ => None,
        };
    }

    fn is_caught_up(&self, around: &Surroundings<'_>) -> bool {
        self.end == Some(around.end)
            || self.caught_up_at().is_some_and(|at| around.now.saturating_sub(at) <= around.lag_max)
    }

    /// When the follower was last caught up with the leader's log end offset.
    #[must_use]
    pub(crate) fn caught_up_at(&self) -> Option<Duration> {
        let session = self.activity.as_ref().filter(|_| self.was_at_end());
        self.caught_up_at.max(session.map(|session| session.fetched_at.get()))
    }

    /// Whether the follower's last recorded fetch was at the leader's log end offset.
    fn was_at_end(&self) -> bool {
        self.end.is_some_and(|end| end >= self.leader_end_then)
    }

    fn followed_at(&self) -> Duration {
        self.activity.as_ref().map_or(self.followed_at, |session| self.followed_at.max(session.followed_at.get()))
    }

    /// Since when the follower has both lacked records and sent no request; zero if it lacks none and has never sent a request.
    fn silent_since(&self) -> Duration {
        self.stands_since.max(self.requested_at).unwrap_or_default()
    }

    /// Unlinks the follower from its fetch session: keeps the request times so far, and ignores the session's later requests.
    fn leave_session(&mut self) {
        (self.caught_up_at, self.followed_at) = (self.caught_up_at(), self.followed_at());
        self.activity = None;
    }

    /// Whether the follower has fetched with its broker's current epoch. The offset and the broker epoch come from the same
    /// fetch, so a restarted broker is not considered caught up because of a fetch from before its restart (KAFKA-15221).
    fn may_be_in_sync(&self, around: &Surroundings<'_>) -> bool {
        self.end.is_some() && (around.active)(self.id) == Some(self.broker_epoch)
    }
}

/// An ISR change that the leader proposes to the controller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Proposal {
    /// A sequence number that matches the controller's response to this proposal.
    pub number: u64,
    /// The leader epoch of the proposing leader.
    pub leader_epoch: i32,
    /// The partition epoch that the change is based on.
    pub partition_epoch: i32,
    /// The new ISR, as pairs of broker id and broker epoch. The epoch is -1 if the leader does not know it.
    pub isr: Vec<(i32, i64)>,
    /// The brokers that join the ISR.
    pub added: Vec<i32>,
    /// The brokers that leave the ISR.
    pub removed: Vec<i32>,
    /// The value of `min.insync.replicas` that this leader applies to acknowledgements.
    pub min_isr: usize,
}

/// The outcome of a proposed ISR change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    /// The partition as the controller has committed it.
    Committed {
        /// In-sync replicas.
        isr: Vec<i32>,
        /// The partition epoch.
        partition_epoch: i32,
    },
    /// The controller rejected the change: the old ISR remains, and another proposal may follow.
    Refused,
    /// The change was superseded, or may have been committed. Until the metadata shows which, the maximal ISR applies.
    Unknown,
}

/// Why the leader rejects a follower's fetch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FetchRefused {
    /// The fetching broker is not a replica of the partition.
    #[error("broker {0} is not a replica of the partition")]
    NotAReplica(i32),
    /// The fetch has a stale broker epoch: its broker has registered again since sending it.
    #[error("the fetch has stale broker epoch {epoch}: an earlier fetch had broker epoch {known}")]
    StaleBroker {
        /// The broker epoch of the rejected fetch.
        epoch: i64,
        /// The newer broker epoch of an earlier fetch.
        known: i64,
    },
}

/// The replication state of one partition's leader, for one leader epoch.
#[derive(Clone, Debug)]
pub struct Leader {
    node: i32,
    node_epoch: i64,
    epoch: i32,
    /// The log end offset when this leader epoch began. A follower below it may lack records that an earlier leader committed.
    epoch_start: i64,
    partition_epoch: i32,
    followers: Vec<Follower>,
    isr: Vec<i32>,
    /// This leader must still confirm the ISR: the metadata has an ELR or a last known ELR, and no proposal was committed since.
    is_unconfirmed: bool,
    proposed: Option<Proposal>,
    proposals: u64,
    /// The number of the last proposal of [`Leader::propose_without_stuck`].
    last_for_silence: u64,
    proposed_at: Duration,
    /// When the leader last checked for stalled followers.
    looked: Duration,
    /// When the last proposal was created, if the controller rejected it.
    refused: Option<Duration>,
    /// The last computed high watermark, which may not be applied to the log yet.
    committed: i64,
    /// The records below this offset may have been reported to a client as deleted, so a replica must delete them to join the
    /// ISR.
    deleted: i64,
    /// `replica.stall.time.max.ms`.
    stall_max: Duration,
    /// The last handover, which may have expired.
    handover: Option<Handover>,
    /// Set once the partition has been diskless in this leader epoch.
    windows: Option<Box<Windows>>,
}

impl Leader {
    /// Creates the state for a new leader epoch. The followers in `isr` start as caught up.
    #[must_use]
    pub fn new(
        (node, node_epoch): (i32, i64),
        (epoch, epoch_start): (i32, i64),
        partition_epoch: i32,
        replicas: &[i32],
        isr: &[i32],
        now: Duration,
    ) -> Leader {
        let others = replicas.iter().filter(|&&id| id != node);
        let followers = others.map(|&id| Follower::new(id, isr.contains(&id).then_some(now))).collect();
        Leader {
            node,
            node_epoch,
            epoch,
            epoch_start,
            partition_epoch,
            followers,
            isr: isr.to_vec(),
            is_unconfirmed: false,
            proposed: None,
            proposals: 0,
            last_for_silence: 0,
            proposed_at: Duration::ZERO,
            looked: Duration::ZERO,
            refused: None,
            committed: 0,
            deleted: 0,
            stall_max: DEFAULT_STALL_MAX,
            handover: None,
            windows: None,
        }
    }

    pub(super) fn set_stall_max(&mut self, stall_max: Duration) {
        self.stall_max = stall_max;
    }

    /// Which records of a diskless partition are withheld from followers until their upload. Records of earlier leader epochs are
    /// never withheld, so a failover waits for no upload.
    pub(crate) fn windows(&mut self) -> &mut Windows {
        self.windows.get_or_insert_with(|| Box::new(Windows::new(self.epoch_start)))
    }

    /// The highest offset that a follower can have reached in a log that ends at `end`. Diskless records that are withheld until
    /// their upload do not count as lag.
    fn available_end(&self, end: i64, now: Duration) -> i64 {
        self.windows.as_ref().map_or(end, |windows| end.min(windows.first_withheld(self.committed, now)))
    }

    /// The leader epoch.
    #[must_use]
    pub fn epoch(&self) -> i32 {
        self.epoch
    }

    /// The log end offset when this leader epoch began.
    #[must_use]
    pub(crate) fn epoch_start(&self) -> i64 {
        self.epoch_start
    }

    /// The newest partition epoch known.
    #[must_use]
    pub fn partition_epoch(&self) -> i32 {
        self.partition_epoch
    }

    /// The committed in-sync replicas.
    #[must_use]
    pub fn isr(&self) -> &[i32] {
        &self.isr
    }

    /// The other replicas.
    #[must_use]
    pub(crate) fn followers(&self) -> &[Follower] {
        &self.followers
    }

    /// The proposed ISR change that waits for the controller, if any.
    #[must_use]
    pub fn proposed(&self) -> Option<&Proposal> {
        self.proposed.as_ref()
    }

    /// Whether the ISR has at least `min_isr` replicas, as acks=all requires.
    #[must_use]
    pub fn has_min_isr(&self, min_isr: usize) -> bool {
        self.isr.len() >= min_isr
    }

    /// Whether the high watermark is blocked only because this leader has not yet confirmed the ISR to the controller.
    pub(super) fn awaits_confirmation(&self, min_isr: usize) -> bool {
        self.is_unconfirmed && self.has_min_isr(min_isr)
    }

    /// The highest result of [`Leader::high_watermark`].
    pub(super) fn committed(&self) -> i64 {
        self.committed
    }

    /// Whether a follower in the maximal ISR has regarded this broker as the leader at `then` or later, or the maximal ISR has no
    /// followers.
    #[must_use]
    pub(crate) fn is_followed_since(&self, then: Duration) -> bool {
        let mut others = self.followers.iter().filter(|follower| self.counts(follower.id)).peekable();
        others.peek().is_none()
            || others.any(|follower| follower.followed_at() >= then && !follower.followed_at().is_zero())
    }

    /// Whether every other replica that can be elected has regarded this broker as the leader at `then` or later. That is never
    /// known while replicas outside the ISR may be eligible.
    pub(super) fn is_followed_by_all_eligible(&self, then: Duration, min_isr: usize) -> bool {
        let mut others = self.followers.iter().filter(|follower| self.counts(follower.id));
        self.has_min_isr(min_isr) && !self.is_unconfirmed && others.all(|follower| follower.followed_at() >= then)
    }

    /// Records that the leader's log of a mirror topic was truncated to `end`. The offset of a follower beyond `end` is unknown
    /// until that follower has truncated its log and fetched again.
    pub(crate) fn truncated_to(&mut self, end: i64) {
        self.epoch_start = self.epoch_start.min(end);
        self.committed = self.committed.min(end);
        self.deleted = self.deleted.min(end);
        self.windows = None;
        for follower in self.followers.iter_mut().filter(|follower| follower.fetch_offset > Some(end)) {
            follower.leave_session();
            follower.end = None;
            follower.fetch_offset = None;
        }
    }

    /// Whether every follower in the ISR has fetched from an offset at which its log agrees with this one.
    pub(crate) fn has_isr_fetched(&self) -> bool {
        self.followers.iter().all(|follower| follower.end.is_some() || !self.counts(follower.id))
    }

    /// A follower's log start offset, as it last reported it.
    #[must_use]
    pub(crate) fn log_start_of(&self, id: i32) -> Option<i64> {
        self.followers.iter().find(|follower| follower.id == id).map(|follower| follower.log_start)
    }

    /// Records a follower's fetch.
    ///
    /// # Errors
    /// The broker is not a replica, or its broker epoch is stale. The state is then unchanged.
    pub fn fetched(
        &mut self,
        id: i32,
        broker_epoch: i64,
        position: Position,
        leader_end: i64,
        now: Duration,
    ) -> Result<(), FetchRefused> {
        let Position { fetch_offset: offset, synced_offset, log_start } = position;
        let leader_end = self.available_end(leader_end, now);
        let has_backlog = offset < self.committed && !self.counts(id);
        let follower = self.followers.iter_mut().find(|follower| follower.id == id);
        let follower = follower.ok_or(FetchRefused::NotAReplica(id))?;
        if broker_epoch < follower.broker_epoch {
            return Err(FetchRefused::StaleBroker { epoch: broker_epoch, known: follower.broker_epoch });
        }
        follower.caught_up_at = follower.caught_up_at();
        if broker_epoch > follower.broker_epoch {
            follower.leave_session();
        }
        // The fetch offset decides whether a follower keeps up, because one whose sync is late stops fetching the partition.
        if offset >= leader_end {
            follower.caught_up_at = Some(now);
        } else if offset >= follower.leader_end_then && follower.end.is_some() {
            // The follower has reached the leader's log end offset as of its previous fetch, so it was caught up at that time.
            follower.caught_up_at = follower.caught_up_at.max(Some(follower.fetched_at));
        } else if has_backlog {
            // A follower with a backlog may be throttled, so the high watermark must not wait for it.
            follower.caught_up_at = None;
        }
        let has_progressed = follower.end < Some(synced_offset) || follower.fetch_offset < Some(offset);
        if synced_offset >= leader_end || has_progressed {
            follower.is_stuck = false;
            follower.stands_since = (synced_offset < leader_end).then_some(now);
        }
        follower.track_copy(offset, log_start, leader_end, now);
        (follower.broker_epoch, follower.asks) = (broker_epoch, true);
        follower.end = Some(synced_offset);
        follower.fetch_offset = Some(offset);
        follower.log_start = log_start;
        follower.fetched_before = std::mem::replace(&mut follower.fetched_at, now);
        follower.leader_end_then = leader_end;
        Ok(())
    }

    /// Raises the synced offset of a follower's last fetch. A report about any other fetch is ignored.
    pub fn synced(&mut self, id: i32, broker_epoch: i64, position: Position) {
        let Some(follower) = self.followers.iter_mut().find(|follower| follower.id == id) else { return };
        if follower.broker_epoch == broker_epoch && follower.fetch_offset == Some(position.fetch_offset) {
            follower.end = follower.end.max(Some(position.synced_offset));
        }
    }

    /// Records the session of the follower's latest fetch. A fetch that continues a session proves that the follower received the
    /// previous response, so it still regarded this broker as the leader when the previous fetch arrived. The arrival time of the
    /// latest fetch proves nothing: if this process was paused, the request may have waited in the socket for a long time.
    pub(crate) fn went_on(&mut self, id: i32, session: Option<i32>) {
        let Some(follower) = self.followers.iter_mut().find(|follower| follower.id == id) else { return };
        if session.is_some() && follower.session == session {
            follower.followed_at = follower.fetched_before;
        }
        follower.session = session;
    }

    /// Links a follower to `session`: each later request of the session counts as a repetition of the fetch that was just
    /// recorded. So if the log or the fetch has changed, the caller must record the next fetch itself before it updates the
    /// session.
    ///
    /// Returns whether `session` replaces another session of the follower.
    pub(super) fn join_session(&mut self, id: i32, session: &Arc<SessionActivity>) -> bool {
        let Some(follower) = self.followers.iter_mut().find(|follower| follower.id == id) else { return false };
        if follower.activity.as_ref().is_some_and(|known| Arc::ptr_eq(known, session)) {
            return false;
        }
        let replaces = follower.activity.is_some();
        follower.leave_session();
        follower.activity = Some(session.clone());
        replaces
    }

    /// Unlinks the followers from `session`, whose requests no longer fetch this partition.
    pub(super) fn leave_session(&mut self, session: &Arc<SessionActivity>) {
        let is_in = |f: &&mut Follower| f.activity.as_ref().is_some_and(|known| Arc::ptr_eq(known, session));
        self.followers.iter_mut().filter(is_in).for_each(Follower::leave_session);
    }

    /// Whether a follower's unchanged fetch need not be recorded again, because the request times of its session are sufficient.
    pub(super) fn is_idle(&self, id: i32, session: &Arc<SessionActivity>) -> bool {
        let is_in = |f: &Follower| f.activity.as_ref().is_some_and(|known| Arc::ptr_eq(known, session));
        let is_settled = |f: &Follower| f.is_degraded || self.isr.contains(&id);
        self.followers.iter().any(|f| f.id == id && is_settled(f) && f.was_at_end() && is_in(f))
    }

    pub(super) fn set_degraded(&mut self, id: i32, is_degraded: bool) {
        self.followers.iter_mut().filter(|f| f.id == id).for_each(|f| f.is_degraded = is_degraded);
    }

    /// Whether a follower outside the ISR should join it. A degraded follower would delay commits, so it joins only if the ISR is
    /// too small.
    fn is_wanted(&self, follower: &Follower, around: &Surroundings<'_>) -> bool {
        !follower.is_stuck && (!follower.is_degraded || self.isr.len() < around.smallest_isr())
    }

    /// Whether a follower outside the ISR has all committed records, and has fetched in this leader epoch and since it left the
    /// ISR.
    fn can_join(&self, follower: &Follower, around: &Surroundings<'_>) -> bool {
        let committed = around.high_watermark.max(self.epoch_start).max(self.committed);
        !self.isr.contains(&follower.id)
            && follower.asks
            && follower.log_start >= self.deleted
            && follower.end.is_some_and(|end| end >= committed)
            && follower.may_be_in_sync(around)
    }

    /// Computes the high watermark from the followers' offsets; `None` if it must not change. While the ISR is smaller than
    /// `min.insync.replicas`, it does not advance (KIP-966): committed records are on at least that many disks, so losing all but
    /// one of them loses nothing.
    ///
    /// A replica that joins the ISR later must have every record below the result, even before the result is applied to the log.
    #[must_use]
    pub fn high_watermark(&mut self, around: &Surroundings<'_>) -> Option<i64> {
        if self.is_unconfirmed || !self.has_min_isr(around.min_isr) {
            return None;
        }
        let mut least = around.end;
        for follower in &self.followers {
            if self.counts(follower.id) {
                least = least.min(follower.end?);
            } else if self.is_wanted(follower, around)
                && follower.is_caught_up(around)
                && follower.may_be_in_sync(around)
            {
                // This follower is about to join the ISR, and could not if the high watermark advanced past it.
                least = least.min(follower.end?);
            }
        }
        self.committed = self.committed.max(least);
        Some(least)
    }

    /// The low watermark: the offset below which all replicas in the maximal ISR have deleted their records. `own` is the
    /// leader's log start offset. The result is -1 while an `active` follower has not fetched in its current broker epoch,
    /// because its log start offset is unknown.
    pub fn deleted_below(&mut self, own: i64, active: impl Fn(i32) -> Option<i64>) -> i64 {
        let others = self.followers.iter().filter(|follower| self.counts(follower.id)).filter_map(|follower| {
            let epoch = active(follower.id)?;
            Some(if epoch == follower.broker_epoch { follower.log_start } else { -1 })
        });
        let deleted = others.fold(own, i64::min);
        self.deleted = self.deleted.max(deleted);
        deleted
    }

    /// Must be called before recording a fetch of follower `id`; `own` is the leader's log start offset. An earlier leader may
    /// have acknowledged a deletion up to `own`, so a follower that is new to this leader must apply that deletion before it
    /// joins the ISR. So must a follower that has restarted, perhaps with another log: the leader has no epochs below `own`, so
    /// it cannot detect a divergence there.
    pub fn inherit_deletions(&mut self, id: i32, broker_epoch: i64, own: i64) {
        let is_new = |follower: &Follower| follower.end.is_none() || follower.broker_epoch < broker_epoch;
        if own < self.deleted || self.followers.iter().any(|follower| follower.id == id && is_new(follower)) {
            self.deleted = own;
        }
    }

    /// The offset below which every assigned replica has the log; 0 until each has fetched in this leader epoch.
    pub(crate) fn replicated_offset(&self) -> i64 {
        self.followers.iter().map(|follower| follower.end.unwrap_or(0)).min().unwrap_or(i64::MAX)
    }

    /// The lowest offset of the followers that are copying the log. A copy without progress for `max_pause` is abandoned.
    pub(super) fn copy_offset(&mut self, now: Duration, max_pause: Duration) -> i64 {
        for follower in &mut self.followers {
            follower.copied_at = follower.copied_at.filter(|at| now.saturating_sub(*at) < max_pause);
        }
        let copying = self.followers.iter().filter(|follower| follower.copied_at.is_some());
        copying.filter_map(|follower| follower.end).min().unwrap_or(i64::MAX)
    }

    /// Marks a follower that has fetched at `offset`, below the removal offset, as copying the log. Returns its log end offset
    /// when the copy began; `None` if its log was empty then.
    pub(super) fn keep_ahead_of(&mut self, id: i32, offset: i64, now: Duration) -> Option<i64> {
        let follower =
            self.followers.iter_mut().find(|follower| follower.id == id && follower.fetch_offset == Some(offset))?;
        if follower.copied_at.is_none() {
            (follower.copied_at, follower.resumed_from) = (Some(now), Some(offset));
        }
        follower.resumed_from
    }

    /// Whether a follower may keep its log although it ends below the removal offset. It may if it began to copy with an empty
    /// log, and so has missed no tombstone or marker, or if it is in the ISR, and so may be elected at any moment.
    pub(super) fn may_continue(&self, id: i32) -> bool {
        let began_empty = |follower: &Follower| follower.copied_at.is_some() && follower.resumed_from.is_none();
        self.counts(id) || self.followers.iter().any(|follower| follower.id == id && began_empty(follower))
    }

    /// Whether the recovery rate applies to a follower: neither `min_isr` nor the high watermark waits for it.
    pub(super) fn is_recovering(&self, id: i32, min_isr: usize, caught_up_since: Duration) -> bool {
        let is_behind = |f: &Follower| f.id == id && f.caught_up_at().is_none_or(|at| at < caught_up_since);
        !self.counts(id) && self.isr.len() >= min_isr && self.followers.iter().any(is_behind)
    }

    pub(super) fn allowances(&mut self, id: i32) -> Option<&mut Allowances> {
        self.followers.iter_mut().find(|follower| follower.id == id).map(|follower| &mut follower.allowances)
    }

    /// Whether a replica is in the maximal ISR: it is in the committed ISR, or the pending proposal adds it.
    pub(super) fn counts(&self, id: i32) -> bool {
        self.isr.contains(&id) || self.proposed.as_ref().is_some_and(|proposed| proposed.added.contains(&id))
    }

    /// Proposes an ISR change if one is needed and no other proposal is pending. A replica joins once it has all committed
    /// records and has reached the start of this leader epoch. A replica that the controller has removed, for example because its
    /// disk failed, joins only after it has fetched again.
    pub fn propose(&mut self, around: &Surroundings<'_>) -> Option<Proposal> {
        if !self.may_propose(around.now) {
            return None;
        }
        let out = |f: &&Follower| self.isr.contains(&f.id) && f.end != Some(around.end) && !f.is_caught_up(around);
        let back = |f: &&Follower| self.can_join(f, around) && self.is_wanted(f, around);
        let added: Vec<i32> = self.followers.iter().filter(back).map(|f| f.id).collect();
        // A proposal either expands or shrinks the ISR. Expansion comes first, because it does not depend on a timeout.
        let removed: Vec<i32> =
            if added.is_empty() { self.followers.iter().filter(out).map(|f| f.id).collect() } else { Vec::new() };
        // A removed follower must make progress before it rejoins. Below `min.insync.replicas` the high watermark stops, so the
        // follower would otherwise still have all committed records, and would rejoin and leave in an endless cycle.
        self.set_stuck(&removed);
        self.propose_change(around, added, removed)
    }

    /// Whether the ISR has followers, and all of them have been behind the log's `end` for a while.
    pub(super) fn is_outrun(&self, end: i64, now: Duration) -> bool {
        let is_outrun = |f: &Follower| f.end < Some(end) && f.caught_up_at().is_none_or(|at| at + SILENCE < now);
        self.has_successor() && self.followers.iter().filter(|f| self.counts(f.id)).all(is_outrun)
    }

    /// Records when each follower's broker last sent a request, which `last_request` returns for a broker id.
    pub(super) fn note_requests(&mut self, last_request: impl Fn(i32) -> Option<Duration>) {
        for follower in &mut self.followers {
            follower.requested_at = last_request(follower.id);
        }
    }

    /// Proposes to remove the followers that alone block acks=all: they have sent no request for `replica.stall.time.max.ms`,
    /// while the remaining replicas, at least two and at least `min.insync.replicas`, have more records. Such a broker is frozen
    /// or partitioned: a busy one still sends requests while it waits for its disk, and reports a slow disk itself. A degraded
    /// follower replaces a stalled one if the ISR would otherwise be too small. The high watermark also stops waiting for a
    /// follower outside the ISR that makes no progress for the same time.
    ///
    /// Must be called every [`LOOK_EVERY`] while requests wait. A longer gap means that this process was paused, so the stall
    /// timers of all followers restart.
    pub fn propose_without_stuck(&mut self, around: &Surroundings<'_>) -> Option<Proposal> {
        let has_paused = around.now.saturating_sub(self.looked) > 3 * LOOK_EVERY;
        self.looked = around.now;
        let available_end = self.available_end(around.end, around.now);
        for follower in &mut self.followers {
            match follower.stands_since {
                _ if follower.end >= Some(available_end) => follower.stands_since = None,
                Some(_) if !has_paused => {}
                _ => follower.stands_since = Some(around.now),
            }
        }
        let has_lasted = |since: Duration| around.now.saturating_sub(since) >= self.stall_max;
        let is_stalled = |f: &&Follower| {
            f.stands_since
                .is_some_and(|since| has_lasted(if self.isr.contains(&f.id) { f.silent_since() } else { since }))
        };
        let stalled = self.followers.iter().filter(is_stalled).map(|f| f.id);
        let (removed, outside): (Vec<i32>, Vec<i32>) = stalled.partition(|id| self.isr.contains(id));
        self.set_stuck(&outside);
        if !self.may_propose(around.now) {
            return None;
        }
        let missing = around.smallest_isr().saturating_sub(self.isr.len() - removed.len());
        let is_substitute =
            |f: &&Follower| !removed.is_empty() && f.is_degraded && !f.is_stuck && self.can_join(f, around);
        let added: Vec<i32> = self.followers.iter().filter(is_substitute).map(|f| f.id).take(missing).collect();
        let remains = |f: &&Follower| added.contains(&f.id) || (self.isr.contains(&f.id) && !removed.contains(&f.id));
        let least = self.followers.iter().filter(remains).map(|f| f.end.unwrap_or(-1)).min().unwrap_or(around.end);
        if added.len() < missing || least <= around.high_watermark.max(self.committed) {
            return None;
        }
        self.set_stuck(&removed);
        self.propose_change(around, added, removed).inspect(|proposal| self.last_for_silence = proposal.number)
    }

    /// Whether `proposal` removes followers because they sent no requests, and not because they lag.
    pub(crate) fn is_for_silence(&self, proposal: &Proposal) -> bool {
        self.last_for_silence == proposal.number
    }

    /// Marks these followers as stuck: they rejoin the ISR only after they have made progress.
    fn set_stuck(&mut self, removed: &[i32]) {
        self.followers.iter_mut().filter(|f| removed.contains(&f.id)).for_each(|f| f.is_stuck = true);
    }

    fn may_propose(&self, now: Duration) -> bool {
        let is_too_early = |refused| now.saturating_sub(refused) < REFUSED_PAUSE;
        self.proposed.is_none() && !self.refused.is_some_and(is_too_early)
    }

    fn propose_change(&mut self, around: &Surroundings<'_>, added: Vec<i32>, removed: Vec<i32>) -> Option<Proposal> {
        if added.is_empty() && removed.is_empty() && !self.awaits_confirmation(around.min_isr) {
            return None;
        }
        let stays = self.isr.iter().copied().filter(|id| !removed.contains(id));
        let isr = stays.chain(added.iter().copied()).map(|id| (id, self.broker_epoch(id))).collect();
        self.proposals += 1;
        let (leader_epoch, partition_epoch) = (self.epoch, self.partition_epoch);
        let (number, min_isr) = (self.proposals, around.min_isr);
        let proposal = Proposal { number, leader_epoch, partition_epoch, isr, added, removed, min_isr };
        self.proposed = Some(proposal.clone());
        (self.proposed_at, self.refused) = (around.now, None);
        Some(proposal)
    }

    fn broker_epoch(&self, id: i32) -> i64 {
        if id == self.node {
            return self.node_epoch;
        }
        self.followers.iter().find(|f| f.id == id).map_or(-1, |f| f.broker_epoch)
    }

    /// Applies the controller's response to proposal `number`. Returns whether the state changed.
    pub fn answered(&mut self, number: u64, answer: Answer) -> bool {
        if self.proposed.as_ref().is_none_or(|proposed| proposed.number != number) {
            return false; // a metadata update has already resolved the proposal
        }
        match answer {
            Answer::Committed { isr, partition_epoch } if partition_epoch >= self.partition_epoch => {
                self.partition_epoch = partition_epoch;
                self.set_isr(isr);
                (self.proposed, self.is_unconfirmed) = (None, false);
                true
            }
            Answer::Refused => {
                self.proposed = None;
                self.refused = Some(self.proposed_at);
                true
            }
            // The response is outdated or inconclusive, so the proposal stays pending until a metadata update resolves it.
            Answer::Committed { .. } | Answer::Unknown => false,
        }
    }

    /// Applies a metadata update within the same leader epoch, and returns whether the state changed. An update is ignored unless
    /// its partition epoch is newer, because the controller's direct response may have arrived first.
    pub fn learned(&mut self, partition_epoch: i32, replicas: &[i32], isr: &[i32], now: Duration) -> bool {
        if partition_epoch <= self.partition_epoch {
            return false;
        }
        self.partition_epoch = partition_epoch;
        self.followers.retain(|follower| replicas.contains(&follower.id));
        for &id in replicas.iter().filter(|&&id| id != self.node) {
            if !self.followers.iter().any(|follower| follower.id == id) {
                self.followers.push(Follower::new(id, isr.contains(&id).then_some(now)));
            }
        }
        self.set_isr(isr.to_vec());
        (self.proposed, self.refused) = (None, None);
        true
    }

    /// Notes whether the partition has an ELR or a last known ELR, in which case this leader must confirm the ISR. Must be called
    /// after [`Leader::new`] and [`Leader::learned`], before the high watermark is computed.
    pub fn learn_elr(&mut self, image: &PartitionImage) {
        if image.partition_epoch == self.partition_epoch {
            self.is_unconfirmed = !image.elr().is_empty() || !image.last_known_elr().is_empty();
        }
    }

    /// Replaces the ISR. A replica that leaves no longer counts as caught up, so producers do not wait for it as for one that is
    /// about to join. A replica that joins has the committed records, and gets `lag_max` to fetch the rest; otherwise it would be
    /// removed again at once.
    fn set_isr(&mut self, isr: Vec<i32>) {
        let before = std::mem::replace(&mut self.isr, isr);
        for follower in &mut self.followers {
            match (before.contains(&follower.id), self.isr.contains(&follower.id)) {
                (true, false) => {
                    follower.allowances = Allowances::default();
                    (follower.caught_up_at, follower.leader_end_then, follower.asks) = (None, i64::MAX, false);
                }
                (false, true) => follower.caught_up_at = follower.caught_up_at.max(Some(self.proposed_at)),
                _ => {}
            }
        }
    }

    /// Updates this broker's epoch after it has registered again and remained the leader.
    pub fn set_node_epoch(&mut self, epoch: i64) {
        self.node_epoch = epoch;
    }
}

#[cfg(test)]
mod tests;
