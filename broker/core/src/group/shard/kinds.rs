//! Runs the steps of consumer, share and Streams groups, replays their records, and changes the kind of a group.
//!
//! A group has one kind at a time. In a load, the kind with the latest record wins, and the keys of other kinds are
//! tombstoned afterwards. Such keys exist where a release that skipped them has used or deleted an imported group.

use std::any::Any;
use std::collections::BTreeSet;
use std::sync::Arc;

use super::Shard;
use super::membership::{Membership, Modern};
use crate::group::classic::ClassicGroup;
use crate::group::effects::JobResult;
use crate::group::modern::{Completion, Context, Protocol};
use crate::group::records::{GroupType, ModernRecord, Part, Record, RecordError};
use crate::group::share::ShareGroup;
use crate::group::{GroupError, GroupId, Step};

/// An empty group of a modern kind.
fn create(group_type: GroupType) -> Option<Box<dyn Protocol>> {
    match group_type {
        GroupType::Classic => None,
        GroupType::Consumer => Some(Box::<crate::group::consumer::ConsumerGroup>::default()),

        GroupType::Share => Some(Box::<ShareGroup>::default()),

        GroupType::Streams => Some(Box::<crate::group::streams::StreamsGroup>::default()),
    }
}

fn tombstone(id: &GroupId, group_type: GroupType, part: Part) -> Record {
    Record::Modern(ModernRecord { group: id.clone(), group_type, part, value: None })
}

/// The records that remove `membership` from the log.
pub(super) fn tombstones(id: &GroupId, membership: &Membership) -> Vec<Record> {
    match membership.modern() {
        Some(modern) => {
            let prerequisites = modern.stored.parts().filter_map(Part::tombstoned_before);
            let parts: BTreeSet<Part> = modern.stored.parts().cloned().chain(prerequisites).collect();
            parts.into_iter().map(|part| tombstone(id, membership.group_type(), part)).collect()
        }
        None => vec![Record::Group { group: id.clone(), value: None }],
    }
}

impl Shard {
    /// The kind of a group, if it exists.
    pub fn group_type(&self, id: &str) -> Option<GroupType> {
        self.groups.get(id).map(|group| group.membership.group_type())
    }

    /// The number of members of a group of any kind, including pending ones; 0 if the group does not exist.
    pub fn group_size(&self, id: &str) -> usize {
        self.groups.get(id).map_or(0, |group| match &group.membership {
            Membership::Classic(classic) => classic.size(),
            Membership::Modern(modern) => modern.state.member_count(),
        })
    }

    pub(crate) fn modern<G: Protocol + Default>(&self, id: &str) -> Result<&G, GroupError> {
        let group = self.groups.get(id).ok_or(GroupError::GroupIdNotFound)?;
        let state = group.membership.modern().and_then(Modern::downcast);
        state.ok_or_else(|| GroupError::wrong_type(id, G::default().group_type()))
    }

    pub(crate) fn modern_groups<G: Protocol>(&self) -> impl Iterator<Item = (&GroupId, &G)> {
        self.groups.iter().filter_map(|(id, group)| Some((id, group.membership.modern()?.downcast()?)))
    }

    /// Runs `verb` on a group of the kind `G`. With `create`, a missing group or an empty classic group becomes
    /// one, provided that `verb` succeeds and stores something.
    pub(crate) fn update<G: Protocol + Default, T>(
        &mut self,
        id: &str,
        create: bool,
        step: &mut Step,
        verb: impl FnOnce(&mut G, &mut Context) -> Result<T, GroupError>,
    ) -> Result<T, GroupError> {
        let wrong_type = || GroupError::wrong_type(id, G::default().group_type());
        let verb = |state: &mut dyn Protocol, cx: &mut Context| {
            verb((state as &mut dyn Any).downcast_mut().ok_or_else(wrong_type)?, cx)
        };
        let state = G::default;
        match self.groups.get_key_value(id) {
            Some((id, group)) if group.membership.modern().and_then(Modern::downcast::<G>).is_some() => {
                let id = id.clone();
                return self.run(&id, step, verb).unwrap_or(Err(GroupError::GroupIdNotFound));
            }
            Some((_, group)) => {
                let is_replaceable = group.membership.classic().is_some_and(ClassicGroup::is_empty);
                // A share group has no offsets, so it must not take those of another kind.
                if !create || !is_replaceable || state().group_type() == GroupType::Share {
                    return Err(wrong_type());
                }
            }
            None if create => self.check_new(&id.into())?,
            None => return Err(GroupError::GroupIdNotFound),
        }
        self.replace_if_stored(&id.into(), Box::new(state()), step, verb)
    }

    /// Runs `verb` on `state`, which takes the place of the group's membership if `verb` succeeds and stores something.
    pub(super) fn replace_if_stored<T>(
        &mut self,
        id: &GroupId,
        state: Box<dyn Protocol>,
        step: &mut Step,
        verb: impl FnOnce(&mut dyn Protocol, &mut Context) -> Result<T, GroupError>,
    ) -> Result<T, GroupError> {
        let before = (step.effects.records.len(), step.effects.timers.len(), step.effects.jobs.len());
        // The tombstones come first: a classic tombstone after modern records means that the group was deleted.
        step.effects
            .records
            .extend(self.groups.get(id).into_iter().flat_map(|group| tombstones(id, &group.membership)));
        let (mut modern, replaced) = (Modern::new(state), self.groups.get(id));
        let mut cx = Context {
            id,
            group_type: modern.state.group_type(),
            step: step.reborrow(),
            stored: &mut modern.stored,
            ledger: &self.ledger,
            charge: replaced.map(|group| &group.charged),
            offset_bytes: replaced.map_or(0, |group| group.offsets.bytes(id)),
            topic_list_version: self.topic_list_version,
        };
        let result = verb(&mut *modern.state, &mut cx);
        if result.is_err() || modern.stored.is_empty() {
            step.effects.records.truncate(before.0);
            step.effects.timers.truncate(before.1);
            step.effects.jobs.truncate(before.2);
            return result;
        }
        if let Membership::Classic(mut classic) = self.set_membership(id, Membership::Modern(modern)) {
            classic.release_requests(step);
        }
        // This indexes and counts the new group.
        self.run(id, step, |_, _| ());
        result
    }

    /// Runs `verb` on the group if it is modern, and then updates what the shard tracks for it.
    pub(super) fn run<T>(
        &mut self,
        id: &GroupId,
        step: &mut Step,
        verb: impl FnOnce(&mut dyn Protocol, &mut Context) -> T,
    ) -> Option<T> {
        let group = self.groups.get_mut(id)?;
        let modern = group.membership.modern_mut()?;
        let records_before = step.effects.records.len();
        let mut cx = Context {
            id,
            group_type: modern.state.group_type(),
            step: step.reborrow(),
            stored: &mut modern.stored,
            ledger: &self.ledger,
            charge: Some(&group.charged),
            offset_bytes: group.offsets.bytes(id),
            topic_list_version: self.topic_list_version,
        };
        let result = verb(&mut *modern.state, &mut cx);
        if step.effects.records.len() > records_before {
            modern.changed_ms = Some(step.now_ms);
        }
        if modern.state.topics_mut().take_unindexed() {
            self.subscribers.remove(id, &modern.indexed);
            modern.indexed = modern.state.topics().names().cloned().collect();
            self.subscribers.add(id, &modern.indexed);
        }
        modern.stored.totals.topics = modern.indexed.len();
        modern.count_members(&step.config.environment.members);
        group.charge(id, &mut self.ledger);
        Some(result)
    }

    /// Replaces a group's membership in memory, and returns the old one. The group is created if it is missing.
    pub(super) fn set_membership(&mut self, id: &GroupId, mut membership: Membership) -> Membership {
        self.change_group(id, -1, |group| std::mem::swap(&mut group.membership, &mut membership));
        if let Some(old) = membership.modern() {
            self.subscribers.remove(id, &old.indexed);
        }
        membership
    }

    /// Tombstones a modern group, which becomes `classic` and keeps its offsets.
    pub(super) fn make_classic(&mut self, id: &GroupId, classic: ClassicGroup, step: &mut Step) {
        let old = self.set_membership(id, Membership::Classic(classic));
        if old.modern().is_some() {
            step.effects.records.extend(tombstones(id, &old));
        }
    }

    /// Applies the result of a [`Job`](crate::group::effects::Job).
    pub fn job_done(&mut self, result: JobResult, step: &mut Step) {
        let Ok(completion) = result.value.downcast::<Completion>() else { return };
        self.run(&result.group, step, |state, cx| {
            if completion.identity.upgrade().is_some_and(|identity| Arc::ptr_eq(&identity, &cx.stored.identity)) {
                (completion.done)(state, cx);
            }
        });
    }

    /// Notifies the subscribers of topics that were created, grown or deleted. `list_version` is the version of the
    /// metadata image if the set of topics changed.
    pub fn topics_changed(&mut self, names: &[Arc<str>], list_version: Option<u64>) {
        self.topic_list_version = self.topic_list_version.max(list_version.unwrap_or(0));
        for id in names.iter().flat_map(|name| self.subscribers.of(name)) {
            if let Some(modern) = self.groups.get_mut(id).and_then(|group| group.membership.modern_mut()) {
                modern.state.topics_mut().invalidate();
            }
        }
    }

    /// Replaces a group's membership during a load, because a record of another kind follows.
    pub(super) fn supersede(&mut self, id: &GroupId, membership: Membership) {
        let old = self.set_membership(id, membership);
        let parts = old.modern().into_iter().flat_map(|modern| modern.stored.parts());
        self.superseded.extend(parts.map(|part| (id.clone(), old.group_type(), part.clone())));
    }

    pub(super) fn replay_modern(&mut self, record: ModernRecord) -> Result<(), RecordError> {
        let ModernRecord { group: id, group_type, part, value } = record;
        let is_current = self.group_type(&id) == Some(group_type);
        if value.is_some() && !is_current && part != Part::PartitionMetadata {
            let Some(state) = create(group_type) else { return Ok(()) };
            self.supersede(&id, Membership::Modern(Modern::new(state)));
        }
        let key = (id.clone(), group_type, part.clone());
        if value.is_some() && part == Part::PartitionMetadata {
            self.superseded.insert(key);
            return Ok(());
        }
        self.superseded.remove(&key);
        let modern = self.groups.get_mut(&id).and_then(|group| group.membership.modern_mut());
        let Some(modern) = modern.filter(|modern| modern.state.group_type() == group_type) else { return Ok(()) };
        if value.is_none() && !modern.stored.contains(&part) {
            return Ok(());
        }
        modern.stored.put(&id, &part, value.as_ref().map(|value| value.len()));
        modern.stored.totals.settle();
        let replayed = modern.state.replay(&part, value.as_deref());
        if modern.stored.is_empty() {
            self.forget_membership(id);
        }
        replayed
    }

    /// Notes the timestamp of the modern group's record that was replayed last. Kafka's values do not store when the last member
    /// left, but each departure writes the group's epoch, and compaction keeps that record.
    pub fn modern_record_was_written_at(&mut self, id: &str, timestamp_ms: i64) {
        if let Some(modern) = self.groups.get_mut(id).and_then(|group| group.membership.modern_mut()) {
            modern.changed_ms = Some(timestamp_ms);
        }
    }

    /// Tombstones the superseded keys, and starts the modern groups.
    pub(super) fn resume_modern(&mut self, step: &mut Step) {
        let stored = std::mem::take(&mut self.superseded);
        // A group that has this kind again may use the keys that are not superseded.
        let replaced = stored.iter().filter(|(id, group_type, _)| self.group_type(id) != Some(*group_type));
        let prerequisites =
            replaced.filter_map(|(id, group_type, part)| Some((id.clone(), *group_type, part.tombstoned_before()?)));
        let superseded = prerequisites.chain(stored.iter().cloned()).collect::<BTreeSet<_>>().into_iter();
        step.effects.records.extend(superseded.map(|(id, group_type, part)| tombstone(&id, group_type, part)));
        let modern = self.groups.iter().filter(|(_, group)| group.membership.modern().is_some());
        for id in modern.map(|(id, _)| id.clone()).collect::<Vec<_>>() {
            self.run(&id, step, |state, cx| state.resume(cx));
        }
    }
}
