//! What a modern group can read and do in one step.

use std::any::Any;
use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};

use super::record::Change;
use super::stored::Stored;
use super::usage::Demand;
use crate::budget::Usage;
use crate::config::Config;
use crate::config::alter::Settings as Overrides;
use crate::config::group::ExplicitIntervals;
use crate::group::charge::{Admission, Charge, Ledger};
use crate::group::effects::{Job, JobKind};
use crate::group::records::{GroupType, ModernRecord, Part, Record};
use crate::group::{GroupError, GroupId, MemberId, Step, TimerChange, TimerKey, TimerKind, limits};
use crate::metadata::image::Image;

/// The most that a record needs in a batch in addition to its names and its value.
const RECORD_OVERHEAD: usize = 48;

/// The most that `records` need in a batch.
pub(crate) fn batch_size<'a>(records: impl IntoIterator<Item = &'a Record>) -> usize {
    let size = |record: &Record| RECORD_OVERHEAD + record.key().len() + record.value().map_or(0, |value| value.len());
    records.into_iter().map(size).sum()
}

/// One step of one group.
pub(crate) struct Context<'a> {
    pub(in crate::group) id: &'a GroupId,
    pub(in crate::group) group_type: GroupType,
    pub(in crate::group) step: Step<'a>,
    pub(in crate::group) stored: &'a mut Stored,
    pub(in crate::group) ledger: &'a Ledger,
    /// What the group was charged with before this step, unless it is new.
    pub(in crate::group) charge: Option<&'a Charge>,
    /// The part of that which is for its offsets.
    pub(in crate::group) offset_bytes: usize,
    /// The version of the last metadata image in which the shard saw a topic created or deleted.
    pub(in crate::group) topic_list_version: u64,
}

/// The effective settings that all kinds of groups have.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Settings {
    pub(crate) session_timeout_ms: i32,
    pub(crate) heartbeat_interval_ms: i32,
    pub(crate) assignment_interval_ms: i32,
    pub(crate) max_size: usize,
}

type Done = Box<dyn FnOnce(&mut dyn Any, &mut Context) + Send>;

/// The result of a [`Job`], ready to be applied to its group.
pub(crate) struct Completion {
    /// See [`Stored::identity`].
    pub(in crate::group) identity: Weak<()>,
    pub(in crate::group) done: Done,
}

impl<'a> Context<'a> {
    pub(crate) fn group(&self) -> &'a GroupId {
        self.id
    }

    pub(crate) fn now_ms(&self) -> i64 {
        self.step.now_ms
    }

    pub(crate) fn image(&self) -> &'a Arc<Image> {
        &self.step.config.environment.image
    }

    pub(crate) fn broker(&self) -> &'a Config {
        &self.step.config.environment.broker
    }

    /// The group's own settings.
    pub(crate) fn overrides(&self) -> Option<&'a Overrides> {
        self.image().group_configs.get::<str>(self.id)
    }

    pub(crate) fn settings(&self) -> Settings {
        macro_rules! of {
            ($kind:expr) => {{
                let group = $kind.of_group(self.overrides());
                Settings {
                    session_timeout_ms: group.session_timeout_ms,
                    heartbeat_interval_ms: group.heartbeat_interval_ms,
                    assignment_interval_ms: group.assignment_interval_ms,
                    max_size: $kind.max_size.min(limits::MAX_MEMBERS),
                }
            }};
        }
        match self.group_type {
            GroupType::Classic | GroupType::Consumer => of!(self.broker().consumer_groups),
            GroupType::Share => of!(self.broker().share_groups),
            GroupType::Streams => of!(self.broker().streams_groups),
        }
    }

    pub(super) fn explicit_intervals(&self) -> ExplicitIntervals {
        let (broker, overrides) = (self.broker(), self.overrides());
        match self.group_type {
            GroupType::Classic | GroupType::Consumer => broker.consumer_groups.explicit_intervals(overrides),
            GroupType::Share => broker.share_groups.explicit_intervals(overrides),
            GroupType::Streams => broker.streams_groups.explicit_intervals(overrides),
        }
    }

    pub(super) fn members_on_broker(&self) -> usize {
        self.step.config.environment.members.load(Ordering::Relaxed)
    }

    /// Checks that a group of `members` may take another.
    pub(crate) fn check_capacity(&self, members: usize) -> Result<(), GroupError> {
        if members < self.settings().max_size { Ok(()) } else { Err(GroupError::GroupMaxSizeReached) }
    }

    /// Writes all of `changes` or none. They may be split over several batches, of which a failover can keep a prefix.
    pub(crate) fn write(&mut self, changes: impl IntoIterator<Item = Change>) -> Result<(), GroupError> {
        self.write_checked(changes.into_iter().collect(), None)
    }

    /// Like [`write`](Context::write), for records after which the whole group has `demand`.
    pub(crate) fn write_subscription(
        &mut self,
        changes: impl IntoIterator<Item = Change>,
        demand: Demand,
    ) -> Result<(), GroupError> {
        self.write_checked(changes.into_iter().collect(), Some(demand))
    }

    fn write_checked(&mut self, changes: Vec<Change>, demand: Option<Demand>) -> Result<(), GroupError> {
        if !changes.is_empty() && !self.step.config.environment.has_min_isr {
            let why = "the group's partition of __consumer_offsets has fewer in-sync replicas than min.insync.replicas";
            return Err(GroupError::NotAvailable(why.into()));
        }
        changes.iter().try_for_each(|change| self.check_record(change))?;
        self.check_budget(&changes, demand)?;
        self.write_unchecked(changes);
        if let Some(demand) = demand {
            self.stored.totals.reserve(self.group_type, demand);
        }
        Ok(())
    }

    fn check_budget(&self, changes: &[Change], demand: Option<Demand>) -> Result<(), GroupError> {
        let (old, mut new) = (self.stored.totals, self.stored.totals);
        // The last change of a key counts. A list of share partitions is admitted with their state, which is larger.
        let checked = changes.iter().filter(|change| change.part != Part::StatePartitions);
        let sizes: BTreeMap<_, _> = checked.map(|it| (&it.part, it.value.as_ref().map(|value| value.len()))).collect();
        for (part, size) in sizes {
            new.replace(self.id, self.group_type, part, self.stored.size_of(part), size);
        }
        match demand {
            Some(demand) => new.reserve(self.group_type, demand),
            None => new.settle(),
        }
        let [before, after] = [old, new]
            .map(|totals| totals.usage(self.id) + Usage::stored(totals.share_state(self.id) + self.offset_bytes));
        let added = if self.stored.is_empty() { after } else { after.saturating_sub(before) };
        // The earlier writes of this step are not charged yet. They count in the parts that this write adds to.
        let uncharged = after.saturating_sub(self.charge.map(Charge::held).unwrap_or_default());
        let growth = Usage {
            stored: if added.stored > 0 { uncharged.stored } else { 0 },
            active: if added.active > 0 { uncharged.active } else { 0 },
        };
        let is_new = new.members > old.members || new.topics > old.topics;
        Ok(self.ledger.check(self.charge, growth, if is_new { Admission::New } else { Admission::Admitted })?)
    }

    /// Charges the group for `bytes` of memory that no record stands for. Returns whether they fit into the budget.
    pub(crate) fn reserve_unstored(&mut self, bytes: usize) -> bool {
        let held = self.charge.map(Charge::held).unwrap_or_default();
        let growth = (self.stored.totals.usage(self.id).active + bytes).saturating_sub(held.active);
        let fits =
            bytes == 0 || growth == 0 || self.ledger.check(self.charge, Usage::active(growth), Admission::New).is_ok();
        if fits {
            self.stored.totals.unstored += bytes;
        }
        fits
    }

    pub(crate) fn release_unstored(&mut self, bytes: usize) {
        self.stored.totals.unstored = self.stored.totals.unstored.saturating_sub(bytes);
    }

    /// Like [`write`](Context::write), and fails unless the step's records up to here fit into one batch.
    pub(crate) fn write_atomically(&mut self, changes: impl IntoIterator<Item = Change>) -> Result<(), GroupError> {
        let changes: Vec<Change> = changes.into_iter().collect();
        let size: usize = changes.iter().map(|change| self.size_of(change)).sum();
        self.check_size(batch_size(&self.step.effects.records) + size)?;
        self.write(changes)
    }

    /// Writes records that cannot be too large: tombstones and epochs. It skips needless tombstones.
    pub(crate) fn write_unchecked(&mut self, changes: impl IntoIterator<Item = Change>) {
        for Change { part, value, is_valid } in changes {
            if !is_valid || value.is_none() && !self.stored.needs_tombstone(&part) {
                continue;
            }
            self.stored.put(self.id, &part, value.as_ref().map(|value| value.len()));
            let record = ModernRecord { group: self.id.clone(), group_type: self.group_type, part, value };
            self.step.effects.records.push(Record::Modern(record));
        }
        self.stored.totals.settle();
    }

    fn size_of(&self, change: &Change) -> usize {
        let name = change.part.name().map_or(0, |name| name.len());
        RECORD_OVERHEAD + self.id.len() + name + change.value.as_ref().map_or(0, |value| value.len())
    }

    /// Checks that the log can take `change`, without writing it.
    pub(crate) fn check_record(&self, change: &Change) -> Result<(), GroupError> {
        self.check_size(self.size_of(change))?;
        if !change.is_valid {
            return Err(GroupError::InvalidRequest(format!("a name exceeds the limit of {} bytes", limits::MAX_NAME)));
        }
        super::check_names(change.part.name())
    }

    /// Checks that `size` bytes fit into a batch.
    pub(crate) fn check_size(&self, size: usize) -> Result<(), GroupError> {
        let limit = self.step.config.max_record_bytes;
        if size <= limit { Ok(()) } else { Err(GroupError::RecordTooLarge { size, limit }) }
    }

    pub(crate) fn set_timer(&mut self, kind: TimerKind, after_ms: u64) {
        self.change_timer(kind, Some(after_ms));
    }

    pub(crate) fn cancel_timer(&mut self, kind: TimerKind) {
        self.change_timer(kind, None);
    }

    fn change_timer(&mut self, kind: TimerKind, after_ms: Option<u64>) {
        self.step.effects.timers.push(TimerChange { key: TimerKey { group: self.id.clone(), kind }, after_ms });
    }

    /// Restarts the member's session timer.
    pub(crate) fn extend_session(&mut self, member: &MemberId) {
        let timeout_ms = self.settings().session_timeout_ms.max(0) as u64;
        self.set_timer(TimerKind::Session(member.clone()), timeout_ms);
    }

    /// Tombstones the member's records and cancels its timers.
    pub(crate) fn forget_member(&mut self, member: &MemberId) {
        self.write_unchecked(
            [Part::Current, Part::Target, Part::Member].map(|part| Change::delete(part(member.clone()))),
        );
        for timer in [TimerKind::Session, TimerKind::Rebalance, TimerKind::MemberSync] {
            self.cancel_timer(timer(member.clone()));
        }
    }

    /// Runs `work` outside the shard's lock, and `done` in a later step, unless the group was deleted or reloaded since.
    pub(crate) fn offload<G: Any, R: Send + 'static>(
        &mut self,
        kind: JobKind,
        work: impl FnOnce() -> R + Send + 'static,
        done: impl FnOnce(&mut G, R, &mut Context) + Send + 'static,
    ) {
        let identity = Arc::downgrade(&self.stored.identity);
        self.step.effects.jobs.push(Job::new(self.id.clone(), kind, move || {
            let result = work();
            let done: Done = Box::new(move |group, cx| {
                if let Some(group) = group.downcast_mut() {
                    done(group, result, cx);
                }
            });
            Completion { identity, done }
        }));
    }
}
