//! Changes of role that never wait for a disk.
//!
//! A new role needs a log with no write or truncation in flight, because that would change the log end offset that the new role
//! starts from. The exception is a leader that remains the leader. If the log is busy, the replica is *suspended*: its old role
//! ends at once, and it has no role until a later attempt succeeds (`topics/role_retries.rs`).

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use jackdaw_broker_core::limits;
use jackdaw_broker_core::metadata::image::PartitionImage;
use jackdaw_storage::{AppendError, Appended};

use super::location::LogLocation;
use super::role::{Kind, Role};
use super::{NotDurable, Partition, RoleTask, View};

/// How long a change waits for a lock of a log whose directory is known to be slow.
const SLOW_DIRECTORY_PATIENCE: Duration = Duration::from_millis(1);

impl Partition {
    /// Whether this replica is a follower outside the ISR, which may get no further record.
    pub(super) fn is_follower_outside_isr(&self) -> bool {
        self.isr_membership.is_outside() && !self.is_leader()
    }

    /// Records which replicas a change of the metadata removes from the ISR.
    pub(crate) fn note_isr_removals(&self, view: &View, before: &PartitionImage, after: &PartitionImage) {
        self.isr_membership.note_removals(view.now(), before, after);
    }

    /// Whether `replica` has left the ISR within `replica.lag.time.max.ms`. Kafka would still have a stalled follower in the ISR,
    /// so its throttles would not apply yet.
    pub(crate) fn has_just_left_isr(&self, view: &View, replica: i32) -> bool {
        self.isr_membership.removed_at(replica).is_some_and(|at| view.now().saturating_sub(at) < view.lag_max())
    }

    /// Takes the role that the metadata assigns to this broker, and the mirror mode of the topic's settings. Must be called after
    /// each change of the partition, in order; an image with an older leader epoch is ignored.
    ///
    /// It waits no longer than an append to the page cache takes.
    /// If it returns `false`, the caller must call [`Partition::retry_role`] until that succeeds.
    #[must_use]
    pub(crate) fn try_update_role(self: &Arc<Self>, view: &Arc<View>, image: &PartitionImage) -> bool {
        let is_slow = self.log().dir_handle().queue().is_slow();
        let patience = if is_slow { SLOW_DIRECTORY_PATIENCE } else { limits::SLOW_APPEND };
        let is_done = self.update_role_within(view, image, patience);
        if !is_done {
            self.log().dir_handle().queue().mark_slow();
        }
        is_done
    }

    /// [`Partition::try_update_role`] without any wait.
    pub(crate) fn retry_role(self: &Arc<Self>, view: &Arc<View>, image: &PartitionImage) -> bool {
        self.update_role_within(view, image, Duration::ZERO)
    }

    fn update_role_within(self: &Arc<Self>, view: &Arc<View>, image: &PartitionImage, patience: Duration) -> bool {
        if self.isr_membership.set_outside(!image.isr.contains(&view.node())) {
            self.fetchers.wake_all();
        }
        let leader = view.leader_of(image);
        if self.mirror.try_set(self.with_config(|config| config.mirror), patience) {
            if self.role.load().follows(leader, image.leader_epoch) {
                return true;
            }
            let change = |changing| self.change_role(changing, view, image, leader, patience);
            if self.changing_role.try_lock_for(patience).and_then(change).is_some() {
                return true;
            }
        }
        // A leader is never suspended within its epoch: it would forget an ISR change that the controller may still commit.
        if self.leader_and_epoch() != (leader, image.leader_epoch) {
            self.suspend(view, leader, image.leader_epoch);
        }
        false
    }

    /// Ends the current role without taking the next one.
    fn suspend(self: &Arc<Self>, view: &View, leader: i32, epoch: i32) {
        let leader = if leader == view.node() { PartitionImage::NO_LEADER } else { leader };
        let before = self.role.load_full();
        if before.is_suspended && (before.leader, before.epoch) == (leader, epoch) {
            return;
        }
        let role = Role { epoch, leader, leading_since: epoch, kind: Kind::Following, is_suspended: true };
        let Some(before) = self.set_role(role) else { return };
        if before.leads() {
            self.synced(Err(NotDurable::NotLeader));
        }
        view.set_role_task(self, RoleTask::Wait);
        self.wake_fetches();
    }

    /// Whether the replica has no role because its log is busy.
    pub(crate) fn is_suspended(&self) -> bool {
        self.role.load().is_suspended
    }

    /// Replaces the role and returns the previous one, unless the current role has a later epoch. It first raises the log's epoch fence,
    /// the lowest leader epoch in which the log accepts appends, so that no append in the old epoch follows one in the new epoch.
    pub(super) fn set_role(&self, role: Role) -> Option<Arc<Role>> {
        let _role_stays = self.raising_alone.lock();
        if role.epoch < self.leader_epoch() {
            return None;
        }
        self.log().raise_fence(role.epoch);
        Some(self.role.swap(Arc::new(role)))
    }

    /// The current role, after waiting for any role change that has already raised the log's epoch fence.
    pub(super) fn settled_role(&self) -> Arc<Role> {
        let _role_stays = self.raising_alone.lock();
        self.role.load_full()
    }

    /// Fails the results of an append in `epoch` if this broker has stopped leading meanwhile. The batches stay in the log as
    /// an unreplicated tail, which the next leader's epochs truncate.
    #[cold]
    pub(super) fn reject_if_deposed(&self, epoch: i32, results: &mut [Result<Appended, AppendError>]) {
        let role = self.settled_role();
        if !role.leads() || role.leading_since > epoch {
            results.fill(Err(AppendError::Fenced { epoch, current: role.epoch }));
        }
    }

    /// Advances the last stable offset. Must follow each rise of the high watermark. If a slow write holds the append lock, a
    /// sync thread does this later.
    #[inline]
    pub(super) fn advance_stable_offset(self: &Arc<Self>, location: &LogLocation) {
        if location.log.has_unreplicated_marker() && !location.try_advance_stable_offset() {
            self.is_stable_offset_due.store(true, Ordering::Release);
            self.ask_for_sync();
        }
    }

    /// Completes [`Partition::advance_stable_offset`]. Waits for the append lock.
    pub(super) fn advance_due_stable_offset(&self) {
        if self.is_stable_offset_due.load(Ordering::Acquire) && self.is_stable_offset_due.swap(false, Ordering::AcqRel)
        {
            self.on_log(|log| log.advance_stable_offset(Duration::MAX));
            self.wake_fetches();
        }
    }
}

impl View {
    /// The leader in `image`, as this broker must treat it: it leads nothing before its own registration is applied.
    pub(super) fn leader_of(&self, image: &PartitionImage) -> i32 {
        if self.is_in_former_life() && image.leader == self.node() { PartitionImage::NO_LEADER } else { image.leader }
    }
}
