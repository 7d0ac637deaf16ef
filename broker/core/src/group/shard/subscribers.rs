//! The index from a topic to the modern groups that subscribe to it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::group::GroupId;

#[derive(Debug, Default)]
pub(super) struct Subscribers(BTreeMap<Arc<str>, BTreeSet<GroupId>>);

impl Subscribers {
    pub(super) fn of(&self, topic: &str) -> impl Iterator<Item = &GroupId> {
        self.0.get(topic).into_iter().flatten()
    }

    pub(super) fn add(&mut self, group: &GroupId, topics: &[Arc<str>]) {
        for topic in topics {
            self.0.entry(topic.clone()).or_default().insert(group.clone());
        }
    }

    pub(super) fn remove(&mut self, group: &str, topics: &[Arc<str>]) {
        for topic in topics {
            if self.0.get_mut(topic).is_some_and(|groups| groups.remove(group) && groups.is_empty()) {
                self.0.remove(topic);
            }
        }
    }
}
