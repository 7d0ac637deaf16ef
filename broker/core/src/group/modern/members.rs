//! The members of a modern group, with the counts from which its state follows in constant time.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::epochs::Epochs;
use crate::group::classic::StateName;
use crate::group::{GroupError, MemberId};

/// What [`Members`] needs to know about a member.
pub(crate) trait Member {
    /// The member's epoch, unless it still has to revoke something or waits for something.
    fn settled_epoch(&self) -> Option<i32>;

    fn instance_id(&self) -> Option<&Arc<str>> {
        None
    }
}

#[derive(Debug)]
pub(crate) struct Members<M> {
    by_id: BTreeMap<MemberId, M>,
    index: Index,
}

#[derive(Debug, Default)]
struct Index {
    by_instance: BTreeMap<Arc<str>, MemberId>,
    /// The number of settled members in each epoch.
    settled: BTreeMap<i32, usize>,
}

impl<M> Default for Members<M> {
    fn default() -> Self {
        Members { by_id: BTreeMap::new(), index: Index::default() }
    }
}

impl<M: Member> Members<M> {
    pub(crate) fn len(&self) -> usize {
        self.by_id.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.by_id.is_empty()
    }

    pub(crate) fn iter(&self) -> impl ExactSizeIterator<Item = (&MemberId, &M)> {
        self.by_id.iter()
    }

    pub(crate) fn get(&self, id: &str) -> Option<&M> {
        self.by_id.get(id)
    }

    /// The member with its shared id.
    pub(crate) fn entry(&self, id: &str) -> Option<(&MemberId, &M)> {
        self.by_id.get_key_value(id)
    }

    /// Like [`entry`](Members::entry), with Kafka's error for an unknown member.
    pub(crate) fn find(&self, id: &str) -> Result<(&MemberId, &M), GroupError> {
        self.entry(id).ok_or(GroupError::UnknownMemberId)
    }

    pub(crate) fn by_instance(&self, instance_id: &str) -> Option<(&MemberId, &M)> {
        self.entry(self.index.by_instance.get(instance_id)?)
    }

    /// Adds or replaces a member, and returns the replaced one.
    pub(crate) fn insert(&mut self, id: MemberId, member: M) -> Option<M> {
        let old = self.remove(&id);
        self.index.add(&id, &member);
        self.by_id.insert(id, member);
        old
    }

    pub(crate) fn remove(&mut self, id: &str) -> Option<M> {
        let member = self.by_id.remove(id)?;
        self.index.remove(id, &member);
        Some(member)
    }

    /// Changes a member, if it exists.
    pub(crate) fn update<T>(&mut self, id: &str, change: impl FnOnce(&mut M) -> T) -> Option<T> {
        let id = self.entry(id)?.0.clone();
        let member = self.by_id.get_mut(&id)?;
        self.index.remove(&id, member);
        let result = change(member);
        self.index.add(&id, member);
        Some(result)
    }

    /// Changes a member, which is created if it is missing.
    pub(crate) fn upsert(&mut self, id: &MemberId, change: impl FnOnce(&mut M))
    where
        M: Default,
    {
        let mut member = self.remove(id).unwrap_or_default();
        change(&mut member);
        self.insert(id.clone(), member);
    }

    pub(crate) fn state(&self, epochs: &Epochs) -> StateName {
        if self.is_empty() {
            StateName::Empty
        } else if epochs.is_assigning() {
            StateName::Assigning
        } else if self.index.settled.get(&epochs.target) == Some(&self.len()) {
            StateName::Stable
        } else {
            StateName::Reconciling
        }
    }
}

impl Index {
    fn add(&mut self, id: &MemberId, member: &impl Member) {
        if let Some(instance_id) = member.instance_id() {
            self.by_instance.insert(instance_id.clone(), id.clone());
        }
        if let Some(epoch) = member.settled_epoch() {
            *self.settled.entry(epoch).or_default() += 1;
        }
    }

    fn remove(&mut self, id: &str, member: &impl Member) {
        // In a compacted log, the successor of a static member can precede its tombstone.
        if let Some(instance_id) = member.instance_id()
            && self.by_instance.get(instance_id).is_some_and(|owner| **owner == *id)
        {
            self.by_instance.remove(instance_id);
        }
        if let Some(epoch) = member.settled_epoch()
            && let Some(count) = self.settled.get_mut(&epoch)
        {
            *count -= 1;
            if *count == 0 {
                self.settled.remove(&epoch);
            }
        }
    }
}
