//! This broker's role for a partition, leader or follower, and the operations that depend on it.
//!
//! A role belongs to a leader epoch. Every append, a leader's or a follower's, carries an epoch, and the log rejects epochs that
//! have ended. `role_change` has the rules for a change while a write is in flight.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use jackdaw_broker_core::metadata::image::PartitionImage;
use jackdaw_protocol::records::Batch;
use jackdaw_storage::discard::Reason;
use jackdaw_storage::{AppendError, Arrival, Buffering, StorageError};
use parking_lot::{Mutex, MutexGuard};

use super::fetch_waiters::UNKNOWN_BYTES;
use super::leader::{Answer, FetchRefused, Follower, Leader, Position, Proposal, Surroundings};
use super::location::LogLocation;
use super::traffic::Flow;
use super::{NotDurable, Partition, View, follower};

/// Why this replica cannot serve a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotServed {
    /// Another broker is the leader, or the partition has no leader.
    #[error("broker {leader} is the leader in leader epoch {epoch}")]
    NotLeader {
        /// The leader according to this broker's metadata; -1 if there is none.
        leader: i32,
        /// The leader epoch.
        epoch: i32,
    },
    /// The request has an older leader epoch than this broker.
    #[error("leader epoch {known} is fenced: the current leader epoch is {epoch}")]
    FencedEpoch {
        /// The leader epoch in the request.
        known: i32,
        /// This broker's current leader epoch.
        epoch: i32,
    },
    /// The request has a newer leader epoch than this broker.
    #[error("leader epoch {known} is newer than this broker's leader epoch {epoch}")]
    UnknownEpoch {
        /// The leader epoch in the request.
        known: i32,
        /// This broker's current leader epoch.
        epoch: i32,
    },
    /// This broker is a new leader, and its high watermark has not reached the start of its epoch yet (KIP-207).
    #[error("the high watermark is not yet known in leader epoch {epoch}")]
    OffsetNotAvailable {
        /// The leader epoch.
        epoch: i32,
    },
}

/// This broker's role for a partition in one leader epoch.
pub(super) struct Role {
    pub(super) epoch: i32,
    pub(super) leader: i32,
    /// The leader epoch since which this broker has been the leader without interruption.
    pub(super) leading_since: i32,
    pub(super) kind: Kind,
    /// A write or truncation was in flight when the last role ended, so the replica does not follow `leader` yet.
    pub(super) is_suspended: bool,
}

pub(super) enum Kind {
    /// This broker is the leader and the only replica: all records of its log are committed.
    Alone,
    /// This broker is the leader, and the partition has followers.
    Leading(Box<Leading>),
    /// This broker is a follower, or waits for a leader.
    Following,
}

pub(super) struct Leading {
    pub(super) view: Arc<View>,
    /// Shared by all `Role` values of one leader epoch, even if the replicas change, so that no decision uses an outdated copy.
    pub(super) state: Arc<Mutex<Leader>>,
    pub(super) replicas: usize,
    /// Whether the partition is in the periodic check for stalled followers, which runs while requests wait for acknowledgement.
    pub(super) is_watched: AtomicBool,
}

impl Role {
    /// The initial role of a partition: the only replica, in leader epoch 0.
    pub(super) fn alone() -> Role {
        Role { epoch: 0, leader: -1, leading_since: 0, kind: Kind::Alone, is_suspended: false }
    }

    pub(super) fn leads(&self) -> bool {
        !matches!(self.kind, Kind::Following)
    }

    /// Whether this is a follower's role, not suspended, with this `leader` (-1 for none) and leader epoch.
    pub(super) fn follows(&self, leader: i32, epoch: i32) -> bool {
        !self.leads() && !self.is_suspended && (self.leader, self.epoch) == (leader, epoch)
    }

    pub(super) fn not_leader(&self) -> NotServed {
        NotServed::NotLeader { leader: self.leader, epoch: self.epoch }
    }

    pub(super) fn leading(&self) -> Option<&Leading> {
        match &self.kind {
            Kind::Leading(leading) => Some(leading),
            Kind::Alone | Kind::Following => None,
        }
    }
}

/// What a replica is to do after a change of the metadata.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RoleTask {
    /// The replica is the leader, and fetches nothing.
    Lead,
    /// The replica must fetch from `leader` in `epoch`.
    Follow {
        /// The leader.
        leader: i32,
        /// The leader epoch.
        epoch: i32,
    },
    /// There is no leader.
    Wait,
}

impl Partition {
    /// The body of [`Partition::try_update_role`], for a caller that holds the role lock. A new leader whose log lacks tiered records waits
    /// as if there were no leader. Returns `None`, and changes nothing, if the change needs the append lock and that is not free within
    /// `patience`. Also `None` if the topic was undeleted and the markers that abort its open transactions cannot be appended.
    pub(crate) fn change_role(
        self: &Arc<Self>,
        changing: MutexGuard<'_, ()>,
        view: &Arc<View>,
        image: &PartitionImage,
        leader: i32,
        patience: Duration,
    ) -> Option<RoleTask> {
        let (node, before) = (view.node(), self.role.load_full());
        if image.leader_epoch < before.epoch {
            return Some(self.task_of(&before));
        }
        let is_new_leader = leader == node && (before.leader, before.epoch) != (node, image.leader_epoch);
        // Becoming the only replica needs an idle log, because an append in flight still has the old role, and so would not raise
        // the high watermark to the log end offset.
        let becomes_alone = *image.replicas == [node] && before.leading().is_some();
        let checks_head = is_new_leader && self.tier.exists();
        let needs_idle_log = leader != node || !before.leads() || becomes_alone || checks_head;
        let location = self.location.load_full();
        let mut paused = if needs_idle_log { Some(location.log.pause(patience)?) } else { None };
        if !Arc::ptr_eq(&location, &self.location.load()) {
            drop(paused);
            return self.change_role(changing, view, image, leader, patience);
        }
        let is_deferred =
            checks_head && paused.as_ref().is_some_and(|log| self.tiered_replica().defers_leadership(view, image, log));
        let leader = if is_deferred { PartitionImage::NO_LEADER } else { leader };
        let is_same = image.leader_epoch == before.epoch && leader == before.leader;
        let kind = if leader != node {
            Kind::Following
        } else if *image.replicas == [node] {
            Kind::Alone
        } else if is_same && let Some(leading) = before.leading() {
            let mut state = leading.state.lock();
            state.set_node_epoch(view.node_epoch());
            let learned = state.learned(image.partition_epoch, &image.replicas, &image.isr, view.now());
            state.learn_elr(image);
            drop(state);
            if image.replicas.len() == leading.replicas {
                drop((paused, changing));
                if learned {
                    self.replica_fetchers.wake_all();
                    self.sync_if_no_followers();
                    if view.selects_by_rack() {
                        // The ISR decides the preferred replica of a consumer.
                        self.fetchers.wake_all();
                    }
                }
                // If `min.insync.replicas` was lowered, the high watermark may advance.
                self.update_replicas();
                return Some(RoleTask::Lead);
            }
            self.leading(view, image, leading.state.clone())
        } else {
            let node = (node, view.node_epoch());
            let epoch = (image.leader_epoch, self.log().log_end_offset());
            let (replicas, isr) = (&image.replicas, &image.isr);
            let mut state = Leader::new(node, epoch, image.partition_epoch, replicas, isr, view.now());
            state.learn_elr(image);
            self.leading(view, image, Arc::new(Mutex::new(state)))
        };
        if is_same && matches!((&kind, &before.kind), (Kind::Alone, Kind::Alone)) {
            return Some(self.task_of(&before));
        }
        let is_continued = before.leads() && before.leader == node;
        let leading_since = if is_continued { before.leading_since } else { image.leader_epoch };
        let role = Role { epoch: image.leader_epoch, leader, leading_since, kind, is_suspended: false };
        let task = self.task_of(&role);
        if let Some(log) = paused.as_mut().filter(|_| task != RoleTask::Lead) {
            log.forget_empty_epochs();
        }
        let starts_leading = is_new_leader && task == RoleTask::Lead;
        let undeleted_in = if starts_leading { self.unchecked_undeletion(view, &before) } else { None };
        if let Some(undeleted_in) = undeleted_in {
            // Once the log rejects appends of earlier leader epochs, it stays idle without the append lock, which the markers need.
            location.log.raise_fence(image.leader_epoch);
            drop(paused.take());
            self.abort_interrupted_transactions(view, &location, undeleted_in, image.leader_epoch)?;
        }
        // This fails if a tiered storage task has meanwhile suspended the replica in a later leader epoch.
        let Some(before) = self.set_role(role) else { return Some(RoleTask::Wait) };
        drop(paused);
        self.entered(&before, task);
        if undeleted_in.is_some() {
            self.ask_for_sync();
        }
        if task == RoleTask::Lead && !before.leads() && image.replicas.len() > 1 {
            let (topic, partition, leader_epoch) = (&*self.topic, self.index, image.leader_epoch);
            tracing::info!(topic, partition, leader_epoch, isr = ?image.isr, "became the leader");
        }
        if task != RoleTask::Lead || !before.leads() {
            view.set_role_task(self, task);
        }
        drop(changing);
        self.wake_fetches();
        self.sync_if_no_followers();
        self.update_replicas();
        self.tiered_replica().check_log_start(view);
        Some(task)
    }

    fn leading(&self, view: &Arc<View>, image: &PartitionImage, state: Arc<Mutex<Leader>>) -> Kind {
        let view = view.clone();
        Kind::Leading(Box::new(Leading {
            view,
            state,
            replicas: image.replicas.len(),
            is_watched: AtomicBool::new(false),
        }))
    }

    fn entered(self: &Arc<Self>, before: &Role, task: RoleTask) {
        if task == RoleTask::Lead {
            if matches!(self.role.load().kind, Kind::Alone) {
                self.on_log(|log| log.raise_high_watermark(log.log_end_offset()));
            }
            self.advance_stable_offset(&self.location.load());
        } else if before.leads() {
            self.synced(Err(NotDurable::NotLeader));
        }
    }

    fn task_of(&self, role: &Role) -> RoleTask {
        match (&role.kind, role.leader) {
            _ if role.is_suspended => RoleTask::Wait,
            (Kind::Following, PartitionImage::NO_LEADER) => RoleTask::Wait,
            (Kind::Following, leader) => RoleTask::Follow { leader, epoch: role.epoch },
            (Kind::Alone | Kind::Leading(_), _) => RoleTask::Lead,
        }
    }

    /// Checks that this broker is the leader, and that the request's leader epoch is current. An epoch of -1 is not checked.
    pub(crate) fn check_leader(&self, known_epoch: i32) -> Result<(), NotServed> {
        let role = self.role.load();
        check_epoch(known_epoch, role.epoch)?;
        if role.leads() { Ok(()) } else { Err(role.not_leader()) }
    }

    /// Checks that a consumer may read from this replica, as the leader or a follower (KIP-392), and that its leader epoch is
    /// current.
    pub(crate) fn check_replica(&self, known_epoch: i32) -> Result<(), NotServed> {
        let role = self.role.load();
        check_epoch(known_epoch, role.epoch)?;
        if role.is_suspended || role.leader == PartitionImage::NO_LEADER && !role.leads() {
            return Err(role.not_leader());
        }
        Ok(())
    }

    /// Checks that the high watermark has reached the start of this leader epoch. Until then, records that an earlier leader
    /// committed may be above it (KIP-207).
    pub(crate) fn check_high_watermark(&self) -> Result<(), NotServed> {
        let role = self.role.load();
        match role.leading() {
            Some(leading) if self.log().high_watermark() < leading.state.lock().epoch_start() => {
                Err(NotServed::OffsetNotAvailable { epoch: role.epoch })
            }
            _ => Ok(()),
        }
    }

    /// Whether the ISR has at least `min.insync.replicas` replicas, as acks=all requires.
    pub fn has_min_isr(&self) -> bool {
        let role = self.role.load();
        role.leading().is_none_or(|leading| leading.state.lock().has_min_isr(self.min_isr(leading)))
    }

    /// Whether this leader still has to confirm its ISR to the controller, which will clear the ELR.
    pub(crate) fn awaits_isr_confirmation(&self) -> bool {
        let role = self.role.load();
        role.leading().is_some_and(|leading| leading.state.lock().awaits_confirmation(self.min_isr(leading)))
    }

    /// The minimum and the current size of the ISR.
    pub fn in_sync(&self) -> (usize, usize) {
        let role = self.role.load();
        role.leading().map_or((1, 1), |leading| (self.min_isr(leading), leading.state.lock().isr().len()))
    }

    /// Whether this broker leads.
    pub(crate) fn is_leader(&self) -> bool {
        self.role.load().leads()
    }

    /// Whether this broker leads in exactly this leader epoch.
    pub(crate) fn leads_in(&self, epoch: i32) -> bool {
        let role = self.role.load();
        role.leads() && role.epoch == epoch
    }

    /// Takes the role lock, which [`Partition::change_role`] needs.
    pub(crate) fn lock_role(&self) -> MutexGuard<'_, ()> {
        self.changing_role.lock()
    }

    /// Whether this broker is the leader and has recent proof of it: a response from the controller, or fetches from in-sync
    /// followers. Without that, another broker may have been elected while this one was frozen or partitioned, and a response
    /// from local state alone may be stale.
    pub(crate) fn leadership_confirmed(&self) -> bool {
        let role = self.role.load();
        let Some(leading) = role.leading() else { return role.leads() };
        let view = &leading.view;
        let since = view.now().saturating_sub(view.asked_within());
        view.is_heard() || (!self.is_alone_with_elr(leading) && leading.state.lock().is_followed_since(since))
    }

    /// Whether the leader is alone in the ISR while other replicas are eligible (ELR). No follower can then confirm its
    /// leadership, although another replica may be elected.
    fn is_alone_with_elr(&self, leading: &Leading) -> bool {
        let (min_isr, state) = (self.min_isr(leading), leading.state.lock());
        state.isr().len() == 1 && (min_isr > 1 || state.awaits_confirmation(min_isr))
    }

    /// Whether this leader may have been replaced without knowing it, because it reaches neither the controller nor an in-sync
    /// follower.
    pub(super) fn is_cut_off(&self) -> bool {
        let role = self.role.load();
        role.leading().is_some_and(|leading| leading.view.is_unanswered()) && !self.leadership_confirmed()
    }

    /// Whether this log's end is known to be the partition's end. That is false on a follower, and on a leader that may have been
    /// replaced.
    pub(crate) fn knows_end(&self) -> bool {
        // A leader that is alone in the ISR has no follower to confirm its leadership, and on the active controller's node the
        // controller confirms it only on demand. Without this case, such a leader would never know the partition's end.
        let is_undisputed = |leading: &Leading| self.is_alone_with_elr(leading) && !leading.view.is_unanswered();
        self.leadership_confirmed() || self.role.load().leading().is_some_and(is_undisputed)
    }

    /// On a leader with followers: reports to the controller that this replica is blocked, as by a full disk, so that another can
    /// lead.
    pub(crate) fn tell_full(self: &Arc<Self>) {
        if let Some(leading) = self.role.load().leading() {
            leading.view.tell_full(self);
        }
    }

    /// The leader and the leader epoch, according to this broker's metadata.
    pub(crate) fn leader_and_epoch(&self) -> (i32, i32) {
        let role = self.role.load();
        (role.leader, role.epoch)
    }

    /// Whether this broker is the leader of a partition that has followers.
    pub(crate) fn leads_others(&self) -> bool {
        self.role.load().leading().is_some()
    }

    /// Whether a sync of the log would delay a commit that involves other brokers. The sync of a follower that is catching up does not.
    /// It still counts if `is_degraded`, because a degraded directory has no other syncs by which to measure its health.
    pub(super) fn delays_commits(&self, is_degraded: bool) -> bool {
        let log = self.log();
        let is_awaited = match self.role.load().kind {
            Kind::Alone => false,
            Kind::Following => is_degraded || log.high_watermark() < log.log_end_offset(),
            _ => true,
        };
        is_awaited && self.on_disk_of(&log) < log.log_end_offset()
    }

    /// Calls `look` with the leader's state, if this broker is a leader with followers.
    pub(crate) fn with_leader<T>(&self, look: impl FnOnce(&Leader) -> T) -> Option<T> {
        let role = self.role.load();
        role.leading().map(|leading| look(&leading.state.lock()))
    }

    /// Changes the leader's state, if this broker is a leader with followers.
    pub(crate) fn change_leader_state(&self, change: impl FnOnce(&mut Leader)) {
        if let Some(leading) = self.role.load().leading() {
            change(&mut leading.state.lock());
        }
    }

    /// The preferred read replica for a consumer in `rack`: of the in-sync followers in that rack for which `serves` is true, the
    /// one with the highest offset. `None` if the leader is in that rack, no follower qualifies, or selection by rack is off.
    pub(crate) fn near(&self, rack: &str, serves: impl Fn(&Follower) -> bool) -> Option<i32> {
        let role = self.role.load();
        let leading = role.leading().filter(|leading| leading.view.selects_by_rack())?;
        let brokers = leading.view.brokers();
        let is_there = |id: i32| brokers.get(&id).is_some_and(|broker| broker.rack.as_deref() == Some(rack));
        if is_there(leading.view.node()) {
            return None;
        }
        let state = leading.state.lock();
        let in_sync = state.followers().iter().filter(|follower| {
            let broker = brokers.get(&follower.id);
            // Skip a fenced broker, which may be down, and a restarted one, whose offsets are outdated (KAFKA-15390).
            let is_active = broker.is_some_and(|broker| broker.is_active && broker.epoch == follower.broker_epoch);
            is_active && state.isr().contains(&follower.id) && is_there(follower.id) && serves(follower)
        });
        in_sync.max_by_key(|follower| (follower.end, follower.caught_up_at())).map(|follower| follower.id)
    }

    pub(super) fn min_isr(&self, leading: &Leading) -> usize {
        self.settings.min_isr().min(leading.replicas)
    }

    fn around<T>(&self, leading: &Leading, look: impl FnOnce(&Surroundings<'_>) -> T) -> T {
        let log = self.log();
        let brokers = leading.view.brokers();
        look(&Surroundings {
            now: leading.view.now(),
            end: log.log_end_offset(),
            high_watermark: log.high_watermark(),
            lag_max: leading.view.lag_max(),
            min_isr: self.min_isr(leading),
            active: &|id| brokers.get(&id).filter(|broker| broker.is_active).map(|broker| broker.epoch),
        })
    }

    /// Records a follower's fetch in leader epoch `epoch`. `session` is the fetch session that the request continues.
    ///
    /// # Errors
    /// The broker is not a replica, its broker epoch is stale, or this broker is not the leader in `epoch`.
    pub(crate) fn replica_fetched(
        self: &Arc<Self>,
        epoch: i32,
        (replica, broker_epoch, session): (i32, i64, Option<i32>),
        position: Position,
    ) -> Result<(), ReplicaRefused> {
        let role = self.role.load();
        check_epoch(epoch.max(0), role.epoch)?;
        let Some(leading) = role.leading() else {
            return match role.kind {
                Kind::Following => Err(ReplicaRefused::NotServed(role.not_leader())),
                _ => Err(ReplicaRefused::Fetch(FetchRefused::NotAReplica(replica))),
            };
        };
        let log = self.log();
        let end = log.log_end_offset();
        let mut state = leading.state.lock();
        state.inherit_deletions(replica, broker_epoch, log.log_start_offset());
        let log_start_before = state.log_start_of(replica);
        state.fetched(replica, broker_epoch, position, end, leading.view.now())?;
        state.went_on(replica, session);
        drop(state);
        if log_start_before != Some(position.log_start) {
            leading.view.log_starts.notify_waiters();
            if leading.view.selects_by_rack() {
                // This follower may have become the preferred replica of a consumer.
                self.fetchers.wake_all();
            }
        }
        self.sent_to_follower(position.fetch_offset);
        self.update_replicas();
        Ok(())
    }

    /// The offset below which records are deleted on the leader and on all in-sync replicas, so that no election brings them
    /// back.
    ///
    /// # Errors
    /// Another broker leads.
    pub fn low_watermark(&self) -> Result<i64, NotServed> {
        let role = self.role.load();
        if !role.leads() {
            return Err(role.not_leader());
        }
        let own = self.log().log_start_offset();
        let Some(leading) = role.leading() else { return Ok(own) };
        let brokers = leading.view.brokers();
        let active = |id| brokers.get(&id).filter(|broker| broker.is_active).map(|broker| broker.epoch);
        Ok(leading.state.lock().deleted_below(own, active))
    }

    /// Acts on the followers' state: advances the high watermark, completes waiting appends, and proposes an ISR change if a
    /// follower has caught up or fallen behind.
    pub(crate) fn update_replicas(self: &Arc<Self>) {
        let role = self.role.load();
        let Some(leading) = role.leading() else { return };
        let proposal = self.around(leading, |around| {
            let committed = leading.state.lock().high_watermark(around);
            if let Some(offset) = committed.filter(|offset| *offset > around.high_watermark) {
                // The leader state must not be locked here, because completing the waiting appends locks it.
                self.raise_high_watermark(&role, self.limit_to_own_sync(offset));
            }
            let now = Surroundings { high_watermark: self.log().high_watermark(), ..*around };
            let mut state = leading.state.lock();
            // A leader with a corrupt log must not confirm the ISR: that would clear the ELR, whose replicas could replace it.
            if state.awaits_confirmation(now.min_isr) && self.log().quarantine().is_some() {
                return None;
            }
            state.propose(&now)
        });
        self.watch_lag(leading);
        if let Some(proposal) = proposal {
            leading.view.ask(self, proposal);
        }
    }

    /// After a sync, raises a high watermark that has waited for it.
    pub(super) fn commit_synced(self: &Arc<Self>) {
        if self.with_leader(Leader::committed).is_some_and(|offset| offset > self.log().high_watermark()) {
            self.update_replicas();
        }
    }

    /// The periodic check while appends wait for acknowledgement: proposes to remove stalled followers from the ISR. Returns
    /// whether appends were still waiting.
    pub(crate) fn look_after_waits(self: &Arc<Self>) -> bool {
        let role = self.role.load();
        let Some(leading) = role.leading() else { return false };
        if !self.is_waited_for(leading) {
            return false;
        }
        if self.is_cut_off() {
            // Fail the waiting requests, so that their clients look up the leader at other brokers.
            self.synced(Err(NotDurable::CutOff));
        }
        let propose = |around: &Surroundings<'_>| {
            let mut state = leading.state.lock();
            state.set_stall_max(leading.view.stall_max());
            state.note_requests(|follower| leading.view.last_request(follower));
            state.propose_without_stuck(around)
        };
        if let Some(proposal) = self.around(leading, propose) {
            leading.view.ask(self, proposal);
        }
        // The high watermark may be waiting for a follower that is about to join the ISR. No event reports that such a follower
        // has stopped fetching, so check here.
        self.update_replicas();
        true
    }

    /// Applies the controller's response to a proposed ISR change.
    pub(crate) fn isr_answered(self: &Arc<Self>, proposal: &Proposal, answer: Answer) {
        let role = self.role.load();
        let Some(leading) = role.leading().filter(|_| role.epoch == proposal.leader_epoch) else { return };
        if leading.state.lock().answered(proposal.number, answer) {
            self.replica_fetchers.wake_all();
            self.sync_if_no_followers();
            self.update_replicas();
        }
    }

    /// Whether `proposal` is still pending.
    pub(crate) fn is_proposed(&self, proposal: &Proposal) -> bool {
        let role = self.role.load();
        role.epoch == proposal.leader_epoch
            && role.leading().is_some_and(|leading| leading.state.lock().proposed() == Some(proposal))
    }

    /// Raises the high watermark to `end` if this is the only replica. Returns false, and changes nothing, if the role has
    /// changed.
    pub(super) fn raise_alone(self: &Arc<Self>, location: &Arc<LogLocation>, end: i64) -> bool {
        let stays_alone = self.raising_alone.lock();
        if !matches!(self.role.load().kind, Kind::Alone) {
            return false;
        }
        location.log.raise_high_watermark(end);
        // The log may have been moved since `location` was loaded. It cannot move again while `stays_alone` is held.
        let current = self.location.load();
        if !Arc::ptr_eq(location, &current) {
            current.log.raise_high_watermark(end);
        }
        drop(stays_alone);
        self.advance_stable_offset(&current);
        true
    }

    /// Raises the high watermark, unless the role has changed. Notifies consumers, and completes the acks=all requests below it.
    fn raise_high_watermark(self: &Arc<Self>, role: &Arc<Role>, offset: i64) {
        let (role_stays, location) = (self.raising_alone.lock(), self.location.load());
        let is_raised = Arc::ptr_eq(role, &self.role.load()) && location.log.raise_high_watermark(offset);
        drop(role_stays);
        if is_raised {
            self.advance_stable_offset(&location);
            self.fetchers.committed(offset);
            self.acknowledge();
        }
    }

    /// Appends batches that were fetched from the leader of `epoch`, and returns the log end offset.
    pub fn append_as_follower(
        self: &Arc<Self>,
        epoch: i32,
        batches: &[Batch],
        now_ms: i64,
    ) -> Result<i64, AppendError> {
        self.append_replicated(epoch, batches, i64::MAX, Arrival::Now, now_ms)
    }

    /// [`Partition::append_as_follower`] of records with a known `arrival`, from a response with this high watermark. Records above
    /// it are synced before the next fetch acknowledges them, so they may stay in the log's buffer.
    pub(crate) fn append_replicated(
        self: &Arc<Self>,
        epoch: i32,
        batches: &[Batch],
        high_watermark: i64,
        arrival: Arrival,
        now_ms: i64,
    ) -> Result<i64, AppendError> {
        let location = self.location.load();
        let is_uncommitted = high_watermark <= location.log.log_end_offset();
        let buffering =
            if is_uncommitted && !self.settings.write_caching() { Buffering::Deferred } else { Buffering::Off };
        let appended = location.log.append_copy(epoch, batches, buffering, arrival, now_ms);
        // Do this even after an error, which may leave some batches appended. No sync is requested here, because the fetcher
        // syncs before it acknowledges the batches.
        self.require_sync_of_markers(batches, location.log.log_end_offset());
        let end = appended?;
        self.traffic.add(Flow::ReplicationBytesIn, batches.iter().map(|batch| batch.bytes().len() as u64).sum());
        let readable = |batch: &Batch| if batch.header().is_control() { UNKNOWN_BYTES } else { batch.bytes().len() };
        self.fetchers.appended_uncommitted(end, batches.iter().map(readable).fold(0, usize::saturating_add));
        if self.settings.flushes() {
            self.flush_as_set(&location, false)?;
        }
        if location.log.needs_tending() {
            super::tend(&location);
        }
        Ok(end)
    }

    /// Adopts the high watermark and the log start offset from a response of the leader of `epoch`, at most up to the log end
    /// offset. The response must report no divergence, and its records must be appended first, as far as they fit on the disk.
    pub fn follow(&self, epoch: i32, high_watermark: i64, log_start: i64) -> Result<(), StorageError> {
        let _stays = self.changing_role.lock();
        if !self.follows_in(epoch) {
            return Ok(());
        }
        let log = self.log();
        let before = log.high_watermark();
        let committed = log.set_high_watermark(follower::high_watermark(high_watermark, log.log_end_offset()));
        if committed > before {
            self.fetchers.committed(committed);
        }
        let start_before = log.log_start_offset();
        if log_start > start_before && log.follow_log_start(log_start)? > start_before {
            self.wake_fetches();
        }
        Ok(())
    }

    /// Truncates the log to `offset`, where it diverges from that of the leader of `epoch`. The discarded records are stored with
    /// `reason`. Returns false, and changes nothing, if this broker no longer follows in that epoch.
    pub(crate) fn truncate(&self, epoch: i32, offset: i64, reason: Reason) -> Result<bool, StorageError> {
        // The role must not change meanwhile: a follower's truncation never applies to a log that this broker leads.
        let _stays = self.changing_role.lock();
        let follows = self.follows_in(epoch);
        if follows {
            self.log().truncate_to(offset, reason)?;
            self.wake_fetches();
        }
        Ok(follows)
    }

    /// Like [`Partition::truncate`], but discards the whole log and restarts it at `offset`, the log start offset of the leader.
    pub(crate) fn restart_at(&self, epoch: i32, offset: i64, reason: Reason) -> Result<bool, StorageError> {
        let _stays = self.changing_role.lock();
        let follows = self.follows_in(epoch);
        if follows {
            self.log().restart_at(offset, offset, reason)?;
            self.wake_fetches();
        }
        Ok(follows)
    }

    pub(crate) fn follows_in(&self, epoch: i32) -> bool {
        let role = self.role.load();
        role.epoch == epoch && !role.leads() && !role.is_suspended
    }
}

/// Why a follower's fetch is rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ReplicaRefused {
    /// This broker does not lead.
    #[error(transparent)]
    NotServed(#[from] NotServed),
    /// The fetching broker is not a replica, or its broker epoch is stale.
    #[error(transparent)]
    Fetch(#[from] FetchRefused),
}

/// KIP-320: rejects a request whose leader epoch is older or newer than this broker's, so that the client refreshes its metadata.
fn check_epoch(known: i32, epoch: i32) -> Result<(), NotServed> {
    match known {
        known if known < 0 || known == epoch => Ok(()),
        known if known < epoch => Err(NotServed::FencedEpoch { known, epoch }),
        known => Err(NotServed::UnknownEpoch { known, epoch }),
    }
}

impl follower::EndOfLog for jackdaw_storage::Log {
    fn start(&self) -> i64 {
        self.log_start_offset()
    }

    fn end(&self) -> i64 {
        self.log_end_offset()
    }

    fn epoch_end(&self, epoch: i32) -> Option<(i32, i64)> {
        self.epoch_end_offset(epoch)
    }
}

#[cfg(test)]
mod tests;
