//! Deletes the copies of offsets that the source no longer has, so that such a group starts over here as it would there.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;

use futures_util::future::try_join_all;
use jackdaw_broker_core::TopicPartition;
use jackdaw_broker_core::group::GroupId;
use jackdaw_broker_core::metadata::mirrors::Mirror;
use jackdaw_protocol::messages::ResponseError;

use super::{Copier, DENIED, Report, Targets};
use crate::mirror::source::{SourceError, SourceGroup};

/// Topics and partitions by group.
pub(super) type Copies = HashMap<GroupId, Vec<TopicPartition>>;

impl Copier<'_> {
    /// The local copies that a reading of the source lacks.
    pub(super) fn missing_copies(&self, read: &[SourceGroup], mirror: &Mirror, targets: &Targets) -> Copies {
        let mut copies = self.broker.groups.unused_copies(&|topic| Some(targets.get(topic)?.since_ms));
        copies.retain(|group, _| mirror.matches_group(group) && !self.denied.contains_key(group));
        retain_missing(&mut copies, read);
        copies
    }

    /// Deletes those of `copies` whose absence the group's coordinator confirms. A listing also omits the groups that are
    /// hidden from the principal or have no coordinator, and a deleted topic takes its offsets with it.
    pub(super) async fn delete_copies(
        &mut self,
        mut copies: Copies,
        targets: &Targets,
        report: &mut Report,
    ) -> Result<(), SourceError> {
        if copies.is_empty() {
            return Ok(());
        }
        let names: Vec<GroupId> = copies.keys().cloned().collect();
        let topics: BTreeSet<Arc<str>> = copies.values().flatten().map(|it| it.topic.clone()).collect();
        let topics: Vec<Arc<str>> = topics.into_iter().collect();
        let brokers = self.source.metadata(Some(&topics)).await?.brokers;
        let connections: Vec<_> = brokers.keys().filter_map(|id| self.source.broker(*id)).collect();
        let (mut groups, mut calls) = (Vec::new(), Vec::new());
        for connection in &connections {
            calls.push(connection.coordinated_groups(&names, targets));
        }
        groups.extend(try_join_all(calls).await?.into_iter().flatten());
        let mut unconfirmed: BTreeSet<GroupId> = names.iter().cloned().collect();
        for group in &groups {
            match group.offsets {
                Ok(_) | Err(ResponseError::GroupIdNotFound) => {}
                Err(ResponseError::GroupAuthorizationFailed) => {
                    report.skip(&group.id, DENIED);
                    self.denied.insert(group.id.clone(), self.broker.clock.monotonic());
                }
                Err(_) => continue,
            }
            unconfirmed.remove(&group.id);
        }
        for group in unconfirmed {
            report.fail(&group, "it has no coordinator at the source");
            copies.remove(&group);
        }
        retain_missing(&mut copies, &groups);

        // Every broker must still have the topic, because a coordinator may be the first to learn of its deletion.
        let mut valid = targets.clone();
        for connection in &connections {
            let metadata = connection.metadata(&topics).await?;
            valid.retain(|name, target| metadata.topic(name).is_some_and(|it| !it.replaces(target.source_id)));
        }
        let current = super::targets(&self.broker.topics.image(), self.name);
        valid.retain(|name, target| current.get(name) == Some(&*target));
        let mut writes = Vec::new();
        for (group, missing) in copies {
            let missing: HashSet<_> = missing.into_iter().collect();
            let outcome = self.broker.groups.step(&group, |shard, step| {
                let unused = shard.unused_copies(&group, &|topic| Some(valid.get(topic)?.since_ms)).into_iter();
                let due: Vec<_> = unused.filter(|it| missing.contains(it)).collect();
                if due.is_empty() { Ok(()) } else { shard.delete_partition_offsets(&group, &due, step).map(drop) }
            });
            writes.push((group, outcome));
        }
        for (group, outcome) in writes {
            if let Err(error) = outcome.wait().await {
                report.fail(&group, error);
            }
        }
        Ok(())
    }
}

/// Removes the copies that these groups have at the source, or may have.
fn retain_missing(copies: &mut Copies, groups: &[SourceGroup]) {
    for group in groups.iter().filter(|group| !group.is_share_group) {
        let Some(local) = copies.get_mut(&group.id) else { continue };
        match &group.offsets {
            Ok(offsets) => {
                let present: HashSet<_> =
                    offsets.iter().map(|it| TopicPartition::new(it.topic.clone(), it.partition)).collect();
                local.retain(|copy| !present.contains(copy));
            }
            Err(ResponseError::GroupIdNotFound) => {}
            Err(_) => local.clear(),
        }
    }
    copies.retain(|_, local| !local.is_empty());
}
