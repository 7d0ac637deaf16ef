//! Which partitions of a share group have state at the share coordinator.
//!
//! An intent is stored before the share coordinator is called, so the next group coordinator can finish the work.

use std::collections::{BTreeMap, BTreeSet};

use uuid::Uuid;

use crate::group::assignors::Assignment;
use crate::group::modern::{Demand, Topics};
use crate::metadata::deleted_topics;
use crate::metadata::image::Image;

/// The value of Kafka's ShareGroupStatePartitionMetadata record, without the names of the topics.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct StatePartitions {
    /// These may have state, and are not assigned.
    pub(super) initializing: Assignment,
    /// These have state.
    pub(super) initialized: Assignment,
    /// These topics may have state, which must be deleted before they are initialized again.
    pub(super) deleting: BTreeSet<Uuid>,
}

impl StatePartitions {
    pub(super) fn is_empty(&self) -> bool {
        self.initializing.is_empty() && self.initialized.is_empty() && self.deleting.is_empty()
    }

    /// The initialized and the initializing partitions.
    pub(super) fn all(&self) -> Assignment {
        let mut all = self.initialized.clone();
        add(&mut all, &self.initializing);
        all
    }

    /// The partitions of topics of these sizes that are not initialized.
    pub(super) fn missing(&self, partition_counts: &BTreeMap<Uuid, i32>) -> Assignment {
        let mut missing = partition_counts.iter().map(|(topic, count)| (*topic, (0..*count).collect())).collect();
        subtract(&mut missing, &self.initialized);
        missing
    }

    /// Those of `partitions` that the group does not know, although it knows others of their topic.
    pub(super) fn added(&self, partitions: &Assignment) -> Assignment {
        let known = self.all();
        let mut added = partitions.clone();
        added.retain(|topic, _| known.contains_key(topic));
        subtract(&mut added, &known);
        added
    }

    /// What a group with these partitions needs if it subscribes to `topics`.
    pub(super) fn demand(&self, topics: &Topics) -> Demand {
        let with_state = self.initialized.iter().chain(&self.initializing);
        let unsubscribed = with_state.filter(|(topic, _)| !topics.partition_counts().contains_key(topic));
        let (demand, unsubscribed) =
            (topics.demand(), unsubscribed.map(|(_, partitions)| partitions.len()).sum::<usize>());
        Demand { share_partitions: demand.partitions + unsubscribed, ..demand }
    }

    pub(super) fn begin_initializing(&mut self, partitions: &Assignment) {
        subtract(&mut self.initialized, partitions);
        add(&mut self.initializing, partitions);
    }

    pub(super) fn finish_initializing(&mut self, partitions: &Assignment) {
        subtract(&mut self.initializing, partitions);
        add(&mut self.initialized, partitions);
    }

    pub(super) fn begin_deleting(&mut self, topic: Uuid) {
        let (initializing, initialized) = (self.initializing.remove(&topic), self.initialized.remove(&topic));
        if initializing.is_some() || initialized.is_some() {
            self.deleting.insert(topic);
        }
    }

    /// The share coordinators delete the state of deleted topics by themselves, once these cannot be undeleted.
    pub(super) fn forget_deleted_topics(&mut self, image: &Image) {
        let exists = |topic: &Uuid| deleted_topics::is_known(image, *topic);
        self.initializing.retain(|topic, _| exists(topic));
        self.initialized.retain(|topic, _| exists(topic));
        self.deleting.retain(exists);
    }
}

pub(super) fn add(set: &mut Assignment, more: &Assignment) {
    for (topic, partitions) in more {
        set.entry(*topic).or_default().extend(partitions);
    }
}

pub(super) fn subtract(set: &mut Assignment, less: &Assignment) {
    set.retain(|topic, partitions| {
        if let Some(less) = less.get(topic) {
            partitions.retain(|partition| !less.contains(partition));
        }
        !partitions.is_empty()
    });
}
