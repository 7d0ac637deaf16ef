//! Pure: what a leader knows of its followers, and what follows from it: the high watermark, and which replicas are in
//! sync.
//!
//! A fetch offset means: the follower has everything below it on its disk. So the high watermark, the least of the
//! fetch offsets of all in-sync replicas, is where their disks agree. Only a fetch offset below the high watermark may be unsynced.
//!
//! A change of the in-sync replicas counts when the controller has committed it. Until then the leader believes in the
//! larger of the two sets where that is the safe side: for the high watermark, all of both (the "maximal ISR" of
//! KIP-497); for `min.insync.replicas`, the committed one.
//!
//! A follower joins only if it has reached the last computed high watermark, even one that is not in effect yet, and the start of
//! this leader epoch, which covers what an earlier leader computed.
//!
//! A replica that the controller has removed is still eligible. So the leader first *confirms* the smaller ISR, with a proposal
//! that need not change it, and commits nothing until then.

mod handover;
mod session;

use std::sync::Arc;
use std::time::Duration;

use jackdaw_broker_core::health::{SILENCE, TICK};
use jackdaw_broker_core::metadata::image::PartitionImage;

use super::throttle::Allowance;
use crate::diskless::windows::Windows;
use handover::Handover;
pub(crate) use handover::HandoverState;
pub(crate) use session::SessionActivity;

/// A refused change is not asked for again before: the controller may have to learn something first.
const REFUSED_PAUSE: Duration = Duration::from_millis(500);

/// How often a leader looks who holds up those who wait.
pub const LOOK_EVERY: Duration = TICK;
/// The default of `replica.stall.time.max.ms`.
const DEFAULT_STALL_MAX: Duration = Duration::from_millis(1200);

/// What the rules need from outside.
#[derive(Clone, Copy)]
pub struct Surroundings<'a> {
    /// Monotonic time.
    pub now: Duration,
    /// The leader's log end offset.
    pub end: i64,
    /// The high watermark now in force.
    pub high_watermark: i64,
    /// `replica.lag.time.max.ms`.
    pub lag_max: Duration,
    /// `min.insync.replicas`, or the number of replicas if that is less.
    pub min_isr: usize,
    /// The epoch of a broker that may be in sync: registered, not fenced, not shutting down.
    pub active: &'a dyn Fn(i32) -> Option<i64>,
}

impl Surroundings<'_> {
    /// The ISR does not shrink below this size for a slow replica. One disk is not enough for that, whatever the minimum.
    fn smallest_isr(&self) -> usize {
        self.min_isr.max(2)
    }
}

/// One replica on another broker.
#[derive(Clone, Debug)]
pub struct Follower {
    /// Its broker.
    pub id: i32,
    /// The epoch of the broker that fetched last; -1 if it has not fetched from this leadership.
    pub broker_epoch: i64,
    /// Its last fetch offset; none before its first fetch.
    pub end: Option<i64>,
    /// Where its log starts.
    pub log_start: i64,
    caught_up_at: Option<Duration>,
    fetched_at: Duration,
    /// When the fetch before that came.
    fetched_before: Duration,
    /// The fetch session of the last one, if that went on in one.
    session: Option<i32>,
    /// The times of the session that repeats its last fetch. They count as if each request had named this partition.
    activity: Option<Arc<SessionActivity>>,
    /// It was here then, and followed.
    followed_at: Duration,
    /// The leader's log end at the last fetch.
    leader_end_then: i64,
    /// Since then it lacks records, and has taken none.
    stands_since: Option<Duration>,
    /// When the last request of its broker arrived, for any partition.
    requested_at: Option<Duration>,
    /// It was to leave for that, and has not gone on since.
    is_stuck: bool,
    /// It reports that its log directory is degraded.
    is_degraded: bool,
    /// It has asked since it left the replicas in sync, if it did.
    asks: bool,
    /// When it last made progress, if it is copying the log: it was empty or behind the removal offset in this leader epoch,
    /// and has not caught up yet.
    copied_at: Option<Duration>,
    /// Its end offset when `copied_at` was set, if it was not empty then: only the follower knows whether it may continue.
    resumed_from: Option<i64>,
    allowance: Allowance,
}

impl Follower {
    fn new(id: i32, caught_up_at: Option<Duration>) -> Follower {
        Follower {
            id,
            broker_epoch: -1,
            end: None,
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
            allowance: Allowance::default(),
        }
    }

    /// Updates `copied_at` for a fetch at `offset` from a log that starts at `log_start`.
    fn track_copy(&mut self, offset: i64, log_start: i64, leader_end: i64, now: Duration) {
        let is_empty = log_start >= offset;
        if is_empty {
            self.resumed_from = None;
        }
        self.copied_at = match self.end {
            _ if offset >= leader_end => None,
            Some(end) if offset == end && self.copied_at.is_some() => self.copied_at,
            _ if is_empty => Some(now),
            Some(end) if offset > end => self.copied_at.map(|_| now),
            // If it has lost records, compaction may have passed its new end.
            _ => None,
        };
    }

    fn is_caught_up(&self, around: &Surroundings<'_>) -> bool {
        self.end == Some(around.end)
            || self.caught_up_at().is_some_and(|at| around.now.saturating_sub(at) <= around.lag_max)
    }

    /// When it last had everything.
    #[must_use]
    pub fn caught_up_at(&self) -> Option<Duration> {
        let session = self.activity.as_ref().filter(|_| self.was_at_end());
        self.caught_up_at.max(session.map(|session| session.fetched_at.get()))
    }

    /// Whether its last recorded fetch was at the leader's log end offset.
    fn was_at_end(&self) -> bool {
        self.end.is_some_and(|end| end >= self.leader_end_then)
    }

    fn followed_at(&self) -> Duration {
        self.activity.as_ref().map_or(self.followed_at, |session| self.followed_at.max(session.followed_at.get()))
    }

    /// Since when it has lacked records, and its broker has been silent; zero if it lacks none and was never heard.
    fn silent_since(&self) -> Duration {
        self.stands_since.max(self.requested_at).unwrap_or_default()
    }

    /// Keeps the session's times so far, and ignores its later requests.
    fn leave_session(&mut self) {
        (self.caught_up_at, self.followed_at) = (self.caught_up_at(), self.followed_at());
        self.activity = None;
    }

    /// Offset and broker epoch come of one fetch: so a broker that was restarted is not taken for the one that had
    /// caught up (KAFKA-15221).
    fn may_be_in_sync(&self, around: &Surroundings<'_>) -> bool {
        self.end.is_some() && (around.active)(self.id) == Some(self.broker_epoch)
    }
}

/// A change of the in-sync replicas that the controller is asked for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Proposal {
    /// Tells the answers of different proposals apart.
    pub number: u64,
    /// Epoch of this leadership.
    pub leader_epoch: i32,
    /// The partition epoch that it starts from.
    pub partition_epoch: i32,
    /// The new set, each with the epoch of the broker as this leader knows it; -1 where it does not.
    pub isr: Vec<(i32, i64)>,
    /// Those who join.
    pub added: Vec<i32>,
    /// Those who leave.
    pub removed: Vec<i32>,
    /// `min.insync.replicas` by which this leader acknowledges.
    pub min_isr: usize,
}

/// What became of a proposal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    /// The partition as the controller has committed it.
    Committed {
        /// In-sync replicas.
        isr: Vec<i32>,
        /// The partition epoch.
        partition_epoch: i32,
    },
    /// Certainly not done: the old set stands, and another proposal may follow.
    Refused,
    /// Superseded, or perhaps done: the metadata will tell. Until then the larger set counts.
    Unknown,
}

/// Why a fetch of a replica is not taken into account.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FetchRefused {
    /// No such replica.
    #[error("broker {0} is not a replica of the partition")]
    NotAReplica(i32),
    /// The broker was restarted since.
    #[error("the fetch has stale broker epoch {epoch}: an earlier fetch had broker epoch {known}")]
    StaleBroker {
        /// Of the fetch.
        epoch: i64,
        /// Seen before.
        known: i64,
    },
}

/// A leadership of one partition, from its election to the next.
#[derive(Clone, Debug)]
pub struct Leader {
    node: i32,
    node_epoch: i64,
    epoch: i32,
    /// Log end when the leadership began: a follower that has not come so far does not know what is committed.
    epoch_start: i64,
    partition_epoch: i32,
    followers: Vec<Follower>,
    isr: Vec<i32>,
    /// The metadata has an ELR or a last known ELR, and no proposal was committed since.
    is_unconfirmed: bool,
    proposed: Option<Proposal>,
    proposals: u64,
    /// The number of the last proposal of [`Leader::propose_without_stuck`].
    last_for_silence: u64,
    proposed_at: Duration,
    /// When it was last looked who holds up writers.
    looked: Duration,
    /// When the last proposal was made, if it was refused.
    refused: Option<Duration>,
    /// The high watermark as it was worked out last. It may not be in force yet.
    committed: i64,
    /// A client was told that the records below are deleted: a replica that joins must have deleted them.
    deleted: i64,
    /// `replica.stall.time.max.ms`.
    stall_max: Duration,
    /// The last one, which may have expired.
    handover: Option<Handover>,
    /// Set once the partition has been diskless in this leader epoch.
    windows: Option<Box<Windows>>,
}

impl Leader {
    /// A leadership that begins: replicas in sync by the metadata are taken for caught up.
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

    /// The state of a diskless partition. Followers get the records of earlier epochs directly, so a failover waits for no upload.
    pub(crate) fn windows(&mut self) -> &mut Windows {
        self.windows.get_or_insert_with(|| Box::new(Windows::new(self.epoch_start)))
    }

    /// The offset that a follower can have reached in a log that ends at `end`: it does not lag by what awaits an upload.
    fn available_end(&self, end: i64, now: Duration) -> i64 {
        self.windows.as_ref().map_or(end, |windows| end.min(windows.first_withheld(self.committed, now)))
    }

    /// The leader epoch.
    #[must_use]
    pub fn epoch(&self) -> i32 {
        self.epoch
    }

    /// Log end when the leadership began.
    #[must_use]
    pub fn epoch_start(&self) -> i64 {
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
    pub fn followers(&self) -> &[Follower] {
        &self.followers
    }

    /// Whether a change waits for the controller.
    #[must_use]
    pub fn proposed(&self) -> Option<&Proposal> {
        self.proposed.as_ref()
    }

    /// Whether acks=all can be promised: enough replicas are in sync.
    #[must_use]
    pub fn has_min_isr(&self, min_isr: usize) -> bool {
        self.isr.len() >= min_isr
    }

    /// Whether only the confirmation of the ISR keeps the high watermark from advancing.
    pub(super) fn awaits_confirmation(&self, min_isr: usize) -> bool {
        self.is_unconfirmed && self.has_min_isr(min_isr)
    }

    /// The highest result of [`Leader::high_watermark`].
    pub(super) fn committed(&self) -> i64 {
        self.committed
    }

    /// Whether nobody else is in sync, or may be by now, or one of them has followed this leader since then.
    #[must_use]
    pub fn is_followed_since(&self, then: Duration) -> bool {
        let mut others = self.followers.iter().filter(|follower| self.counts(follower.id)).peekable();
        others.peek().is_none()
            || others.any(|follower| follower.followed_at() >= then && !follower.followed_at().is_zero())
    }

    /// The log of a mirror now ends at `end`. A follower that had more counts again once it has truncated its log and fetched.
    pub(crate) fn truncated_to(&mut self, end: i64) {
        self.epoch_start = self.epoch_start.min(end);
        self.committed = self.committed.min(end);
        self.deleted = self.deleted.min(end);
        self.windows = None;
        for follower in self.followers.iter_mut().filter(|follower| follower.end > Some(end)) {
            follower.leave_session();
            follower.end = None;
        }
    }

    /// Whether every follower in the ISR has fetched from an offset at which its log agrees with this one.
    pub(crate) fn has_isr_fetched(&self) -> bool {
        self.followers.iter().all(|follower| follower.end.is_some() || !self.counts(follower.id))
    }

    /// Where the log of a follower starts, as far as it has said.
    #[must_use]
    pub fn log_start_of(&self, id: i32) -> Option<i64> {
        self.followers.iter().find(|follower| follower.id == id).map(|follower| follower.log_start)
    }

    /// A follower asks for records from `offset` on.
    ///
    /// # Errors
    /// It is no replica, or not of the broker's newest epoch: nothing has changed.
    pub fn fetched(
        &mut self,
        id: i32,
        broker_epoch: i64,
        offset: i64,
        log_start: i64,
        leader_end: i64,
        now: Duration,
    ) -> Result<(), FetchRefused> {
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
        if offset >= leader_end {
            follower.caught_up_at = Some(now);
        } else if offset >= follower.leader_end_then && follower.end.is_some() {
            // It has all that was there when it asked last.
            follower.caught_up_at = follower.caught_up_at.max(Some(follower.fetched_at));
        } else if has_backlog {
            // It may be throttled, so the high watermark must not wait for it.
            follower.caught_up_at = None;
        }
        if offset >= leader_end || follower.end.is_none_or(|end| offset > end) {
            follower.is_stuck = false;
            follower.stands_since = (offset < leader_end).then_some(now);
        }
        follower.track_copy(offset, log_start, leader_end, now);
        (follower.broker_epoch, follower.asks) = (broker_epoch, true);
        follower.end = Some(offset);
        follower.log_start = log_start;
        follower.fetched_before = std::mem::replace(&mut follower.fetched_at, now);
        follower.leader_end_then = leader_end;
        Ok(())
    }

    /// The fetch of this follower, just taken in, goes on in this session. Then it has had the answer to the one before, and
    /// followed when that came. The arrival itself says nothing of when it was sent: a frozen process finds requests of before.
    pub fn went_on(&mut self, id: i32, session: Option<i32>) {
        let Some(follower) = self.followers.iter_mut().find(|follower| follower.id == id) else { return };
        if session.is_some() && follower.session == session {
            follower.followed_at = follower.fetched_before;
        }
        follower.session = session;
    }

    /// From now on, each request of `session` repeats the fetch of this follower that was just recorded. So the caller has
    /// to record the next fetch itself if the log or the fetch has changed, before it updates the session.
    ///
    /// Returns whether it replaces another session of the follower.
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

    /// The requests of `session` no longer fetch this partition.
    pub(super) fn leave_session(&mut self, session: &Arc<SessionActivity>) {
        let is_in = |f: &&mut Follower| f.activity.as_ref().is_some_and(|known| Arc::ptr_eq(known, session));
        self.followers.iter_mut().filter(is_in).for_each(Follower::leave_session);
    }

    /// Whether recording a follower's unchanged fetch again would add nothing to the times of its session.
    pub(super) fn is_idle(&self, id: i32, session: &Arc<SessionActivity>) -> bool {
        let is_in = |f: &Follower| f.activity.as_ref().is_some_and(|known| Arc::ptr_eq(known, session));
        let is_settled = |f: &Follower| f.is_degraded || self.isr.contains(&id);
        self.followers.iter().any(|f| f.id == id && is_settled(f) && f.was_at_end() && is_in(f))
    }

    pub(super) fn set_degraded(&mut self, id: i32, is_degraded: bool) {
        self.followers.iter_mut().filter(|f| f.id == id).for_each(|f| f.is_degraded = is_degraded);
    }

    /// Whether a follower outside the ISR should join it. A degraded one would slow it down, and only replaces a missing replica.
    fn is_wanted(&self, follower: &Follower, around: &Surroundings<'_>) -> bool {
        !follower.is_stuck && (!follower.is_degraded || self.isr.len() < around.smallest_isr())
    }

    /// Whether a follower outside the ISR has all that is committed, and has fetched in this leader epoch and since it left.
    fn can_join(&self, follower: &Follower, around: &Surroundings<'_>) -> bool {
        let committed = around.high_watermark.max(self.epoch_start).max(self.committed);
        !self.isr.contains(&follower.id)
            && follower.asks
            && follower.log_start >= self.deleted
            && follower.end.is_some_and(|end| end >= committed)
            && follower.may_be_in_sync(around)
    }

    /// The high watermark that the offsets known allow; none where it must stay what it is. Below
    /// `min.insync.replicas` it does not move at all (KIP-966): committed records are on as many disks as were asked
    /// for, so that losing all but one loses nothing.
    ///
    /// A replica that joins from now on must have every record below it, even before it is in force.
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
                // About to join: would the high watermark run ahead of it, it could not.
                least = least.min(follower.end?);
            }
        }
        self.committed = self.committed.max(least);
        Some(least)
    }

    /// Records below are deleted on all replicas that lead or may lead next, this leader's own log starting at `own`; a follower
    /// that is not `active` in the epoch it came in has not said yet what it has.
    pub fn deleted_below(&mut self, own: i64, active: impl Fn(i32) -> Option<i64>) -> i64 {
        let others = self.followers.iter().filter(|follower| self.counts(follower.id)).filter_map(|follower| {
            let epoch = active(follower.id)?;
            Some(if epoch == follower.broker_epoch { follower.log_start } else { -1 })
        });
        let deleted = others.fold(own, i64::min);
        self.deleted = self.deleted.max(deleted);
        deleted
    }

    /// Precedes a fetch of follower `id`, when this log starts at `own`. An earlier leader may have acknowledged a deletion up
    /// to there, so a follower that is new to this leader must have followed it before it joins the ISR. So must one that has
    /// restarted, perhaps with another log: this log has no epochs below its start, so it cannot find a divergence there.
    #[doc(hidden)]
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

    /// Treats a follower that has fetched at `offset`, behind the removal offset, as copying the log. Returns its end offset when
    /// that began; none if it was empty.
    pub(super) fn keep_ahead_of(&mut self, id: i32, offset: i64, now: Duration) -> Option<i64> {
        let follower = self.followers.iter_mut().find(|follower| follower.id == id && follower.end == Some(offset))?;
        if follower.copied_at.is_none() {
            (follower.copied_at, follower.resumed_from) = (Some(now), Some(offset));
        }
        follower.resumed_from
    }

    /// Whether a follower keeps its log although it ends below the removal offset: it began empty, so that it has
    /// missed nothing, or it is in the ISR, so that it may be elected at any moment.
    pub(super) fn may_continue(&self, id: i32) -> bool {
        let began_empty = |follower: &Follower| follower.copied_at.is_some() && follower.resumed_from.is_none();
        self.counts(id) || self.followers.iter().any(|follower| follower.id == id && began_empty(follower))
    }

    /// Whether the recovery rate applies to a follower: neither `min_isr` nor the high watermark waits for it.
    pub(super) fn is_recovering(&self, id: i32, min_isr: usize, caught_up_since: Duration) -> bool {
        let is_behind = |f: &Follower| f.id == id && f.caught_up_at().is_none_or(|at| at < caught_up_since);
        !self.counts(id) && self.isr.len() >= min_isr && self.followers.iter().any(is_behind)
    }

    pub(super) fn allowance(&mut self, id: i32) -> Option<&mut Allowance> {
        self.followers.iter_mut().find(|follower| follower.id == id).map(|follower| &mut follower.allowance)
    }

    /// Whether a replica is in sync, or will be if what is proposed is committed.
    pub(super) fn counts(&self, id: i32) -> bool {
        self.isr.contains(&id) || self.proposed.as_ref().is_some_and(|proposed| proposed.added.contains(&id))
    }

    /// Who should join the in-sync replicas or leave them, if anybody, and if no such question is open. A replica joins
    /// once it has all that is committed and has come into this leadership's epoch. One that the controller has taken
    /// out, since its disk has failed, say, joins only after it has asked again.
    pub fn propose(&mut self, around: &Surroundings<'_>) -> Option<Proposal> {
        if !self.may_propose(around.now) {
            return None;
        }
        let out = |f: &&Follower| self.isr.contains(&f.id) && f.end != Some(around.end) && !f.is_caught_up(around);
        let back = |f: &&Follower| self.can_join(f, around) && self.is_wanted(f, around);
        let added: Vec<i32> = self.followers.iter().filter(back).map(|f| f.id).collect();
        // One thing at a time: a replica that joins is good news, and needs no clock.
        let removed: Vec<i32> =
            if added.is_empty() { self.followers.iter().filter(out).map(|f| f.id).collect() } else { Vec::new() };
        // Below the minimum nothing is committed any more: it would join again at once, and leave again, without end.
        self.set_stuck(&removed);
        self.propose_change(around, added, removed)
    }

    /// Whether the ISR has followers, and all of them have been behind the log's `end` for a while.
    pub(super) fn is_outrun(&self, end: i64, now: Duration) -> bool {
        let is_outrun = |f: &Follower| f.end < Some(end) && f.caught_up_at().is_none_or(|at| at + SILENCE < now);
        self.has_successor() && self.followers.iter().filter(|f| self.counts(f.id)).all(is_outrun)
    }

    /// `last_request` returns when the last request of a broker arrived.
    pub(super) fn note_requests(&mut self, last_request: impl Fn(i32) -> Option<Duration>) {
        for follower in &mut self.followers {
            follower.requested_at = last_request(follower.id);
        }
    }

    /// Proposes to remove the followers that alone block acks=all: they have sent no request for `replica.stall.time.max.ms`, and the
    /// others, at least two and `min.insync.replicas`, have more. That is a broker that is frozen or partitioned. A busy one sends
    /// requests, also while it waits for its disk, and reports that disk itself. A degraded follower replaces one that could not leave
    /// otherwise. The high watermark stops waiting for a follower outside the ISR that makes no progress for the same time.
    ///
    /// To be called every [`LOOK_EVERY`] while somebody waits. After a longer pause it was this process that stood still, and
    /// everybody gets the whole time again.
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

    /// Whether the latest proposal removes its followers for their silence, and not for their lag.
    pub(crate) fn is_for_silence(&self, proposal: &Proposal) -> bool {
        self.last_for_silence == proposal.number
    }

    /// They join again only after they have taken something.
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

    /// The controller's answer to a proposal; whether anything changed.
    pub fn answered(&mut self, number: u64, answer: Answer) -> bool {
        if self.proposed.as_ref().is_none_or(|proposed| proposed.number != number) {
            return false; // the metadata was faster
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
            // An older state than the one known: its news is on the way.
            Answer::Committed { .. } | Answer::Unknown => false,
        }
    }

    /// The metadata's word on the partition, in the same leadership; whether anything changed. An older one, which a
    /// direct answer has overtaken, is none.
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

    /// Must follow [`Leader::new`] and [`Leader::learned`], before the high watermark is computed. Internal to Jackdaw.
    #[doc(hidden)]
    pub fn learn_elr(&mut self, image: &PartitionImage) {
        if image.partition_epoch == self.partition_epoch {
            self.is_unconfirmed = !image.elr().is_empty() || !image.last_known_elr().is_empty();
        }
    }

    /// A replica that left had everything a moment ago, and is not about to join for that: writers do not wait for it
    /// to catch up. One that joins has the committed records, and `lag_max` to get the rest: else it would leave again
    /// at once.
    fn set_isr(&mut self, isr: Vec<i32>) {
        let before = std::mem::replace(&mut self.isr, isr);
        for follower in &mut self.followers {
            match (before.contains(&follower.id), self.isr.contains(&follower.id)) {
                (true, false) => {
                    follower.allowance = Allowance::default();
                    (follower.caught_up_at, follower.leader_end_then, follower.asks) = (None, i64::MAX, false);
                }
                (false, true) => follower.caught_up_at = follower.caught_up_at.max(Some(self.proposed_at)),
                _ => {}
            }
        }
    }

    /// This broker registered again, and goes on leading.
    pub fn set_node_epoch(&mut self, epoch: i64) {
        self.node_epoch = epoch;
    }
}

#[cfg(test)]
mod tests;
