//! The topics that a group subscribes to, with their ids and partition counts.

use std::collections::BTreeMap;
use std::sync::Arc;

use uuid::Uuid;

use super::Demand;
use crate::metadata::image::Image;

#[derive(Debug, Default)]
pub(crate) struct Topics {
    by_name: BTreeMap<Arc<str>, Topic>,
    partition_counts: BTreeMap<Uuid, i32>,
    hash: i64,
    /// Whether the ids, counts and hash match the names and the metadata.
    is_fresh: bool,
    /// Whether the shard's index has these names.
    is_indexed: bool,
}

#[derive(Debug, Default)]
struct Topic {
    subscriptions: usize,
    /// The id and the number of partitions, if the topic exists.
    resolved: Option<(Uuid, i32)>,
}

impl Topics {
    /// Counts one more subscription to each of `names`.
    pub(crate) fn add<'a>(&mut self, names: impl IntoIterator<Item = &'a Arc<str>>) {
        for name in names {
            let topic = self.by_name.entry(name.clone()).or_default();
            topic.subscriptions += 1;
            if topic.subscriptions == 1 {
                (self.is_fresh, self.is_indexed) = (false, false);
            }
        }
    }

    /// Undoes an [`add`](Topics::add) of `names`.
    pub(crate) fn remove<'a>(&mut self, names: impl IntoIterator<Item = &'a Arc<str>>) {
        for name in names {
            let Some(topic) = self.by_name.get_mut(name) else { continue };
            topic.subscriptions -= 1;
            if topic.subscriptions == 0 {
                self.by_name.remove(name);
                (self.is_fresh, self.is_indexed) = (false, false);
            }
        }
    }

    pub(crate) fn contains(&self, name: &str) -> bool {
        self.by_name.contains_key(name)
    }

    pub(crate) fn names(&self) -> impl ExactSizeIterator<Item = &Arc<str>> {
        self.by_name.keys()
    }

    /// Looks the topics up, if the names or one of these topics changed since the last call. Returns whether it did.
    pub(crate) fn refresh(&mut self, image: &Image) -> bool {
        if std::mem::replace(&mut self.is_fresh, true) {
            return false;
        }
        for (name, topic) in &mut self.by_name {
            topic.resolved = image.topic(name).map(|topic| (topic.id, topic.partitions.len() as i32));
        }
        self.partition_counts = self.by_name.values().filter_map(|topic| topic.resolved).collect();
        self.hash = hash(&self.partition_counts);
        true
    }

    /// The hash of the existing topics at the last refresh; 0 if there are none.
    pub(crate) fn hash(&self) -> i64 {
        self.hash
    }

    /// The id and partition count of a subscribed topic at the last refresh.
    pub(crate) fn get(&self, name: &str) -> Option<(Uuid, i32)> {
        self.by_name.get(name)?.resolved
    }

    pub(crate) fn partition_counts(&self) -> &BTreeMap<Uuid, i32> {
        &self.partition_counts
    }

    /// What these topics needed at the last refresh.
    pub(crate) fn demand(&self) -> Demand {
        let partitions = self.partition_counts.values().map(|count| *count as usize).sum();
        Demand { topics: self.by_name.len(), partitions, share_partitions: 0 }
    }

    /// Notes that one of the topics was created, grown or deleted.
    pub(in crate::group) fn invalidate(&mut self) {
        self.is_fresh = false;
    }

    /// Whether the names changed since the last call.
    pub(in crate::group) fn take_unindexed(&mut self) -> bool {
        !std::mem::replace(&mut self.is_indexed, true)
    }
}

/// FNV-1a. The hash is stored, so it must not depend on the build. It differs from Kafka's, which costs an imported group
/// one new epoch.
fn hash(partition_counts: &BTreeMap<Uuid, i32>) -> i64 {
    if partition_counts.is_empty() {
        return 0;
    }
    let bytes = partition_counts.iter().flat_map(|(id, count)| id.into_bytes().into_iter().chain(count.to_be_bytes()));
    bytes.fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3)) as i64
}
