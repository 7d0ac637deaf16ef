//! The metadata of a cluster that `jackdaw cluster restore` creates from a checkpoint. Pure.

use std::collections::BTreeSet;

use uuid::Uuid;

use super::recovery::{LEADER_EPOCH_MARGIN, PRODUCER_ID_MARGIN};
use crate::config::{schemas, table};
use crate::group::records::{OffsetValue, Record as GroupRecord};
use crate::metadata::access::AccessChange;
use crate::metadata::backups;
use crate::metadata::image::{Configs, Image, PartitionImage, TopicImage};
use crate::metadata::mirrors::MirrorState;
use crate::metadata::names::{self, CONSUMER_OFFSETS};
use crate::metadata::record::{ElectionDefaults, PartitionState, Record, Registration};
use crate::metadata::record_versions;
use crate::metadata::tiered::{self, Head, Owner, Series};

/// A checkpoint, and the brokers that it is restored to.
#[derive(Clone, Copy, Debug)]
pub struct Restore<'a> {
    /// The metadata in the checkpoint.
    pub image: &'a Image,
    /// The node whose data directory is written. It gets the only replicas of `__consumer_offsets` and `_schemas`.
    pub node: i32,
    /// The distinct brokers that replicas are placed on. If empty, each partition keeps its assignment.
    pub brokers: &'a [i32],
}

impl<'a> Restore<'a> {
    /// The topics that are restored, other than `__consumer_offsets`. The coordinators recreate their other topics, and a
    /// new mirror recreates the topics that were being copied.
    pub fn topics(&self) -> impl Iterator<Item = &'a TopicImage> + use<'a> {
        let image = self.image;
        let is_copy = |id: Uuid| image.mirrors.topics.get(&id).is_some_and(|topic| topic.state != MirrorState::Stopped);
        let all = image.topics().map(|topic| &**topic);
        let restored: Vec<_> = all.filter(|topic| !names::is_internal(&topic.name) && !is_copy(topic.id)).collect();
        restored.into_iter()
    }

    /// The head of a partition of a tiered topic. If it still has a backup, that reaches further, and is tiered again.
    fn head(&self, topic: &TopicImage, partition: i32) -> Option<Head> {
        let head = self.image.tiered.head(topic.id, partition).filter(|_| tiered::is_enabled(&topic.configs))?;
        let Head { generation, log_start, .. } = *head;
        Some(match backups::of(&self.image.tiered, topic.id, partition) {
            Some(_) => Head { generation: generation + 1, log_start, end: log_start, ..Head::default() },
            None => head.clone(),
        })
    }

    /// The log start offset and the end offset of a partition after the restore.
    pub fn offsets(&self, topic: &TopicImage, partition: i32) -> (i64, i64) {
        let (start, end) = self.head(topic, partition).map_or((0, 0), |head| (head.log_start, head.next_offset()));
        let backup = backups::of(&self.image.tiered, topic.id, partition);
        backup.map_or((start, end), |backup| (start.max(backup.log_start), backup.end))
    }

    /// The brokers that have replicas after the restore.
    pub fn nodes(&self) -> BTreeSet<i32> {
        let mut nodes: BTreeSet<i32> = self.brokers.iter().copied().chain([self.node]).collect();
        if self.brokers.is_empty() {
            nodes.extend(self.topics().flat_map(|topic| &topic.partitions).flat_map(target_replicas));
        }
        nodes
    }

    /// The whole metadata of the restored cluster, as the records that create it.
    pub fn records(&self, owner: Owner) -> Vec<Record> {
        let image = self.image;
        let level = |(name, level): (&String, &i16)| Record::FeatureLevelChanged { name: name.clone(), level: *level };
        let mut records: Vec<Record> = image.features.iter().map(level).collect();
        records.push(Record::TieredOwnerChanged { owner });
        records.extend(self.nodes().into_iter().map(placeholder));
        let mut configs = Configs::clone(&image.cluster_configs);
        configs.retain(|name, _| !table::may_be_secret(name));
        records.push(Record::BrokerConfigsChanged { broker: None, configs });
        for (group, configs) in image.group_configs.iter() {
            records.push(Record::GroupConfigsChanged { group: group.clone(), configs: configs.clone() });
        }
        for (name, configs) in image.client_metrics.iter() {
            records.push(Record::ClientMetricsChanged { name: name.clone(), configs: configs.clone() });
        }
        records.extend(access_changes(image).into_iter().map(|change| Record::AccessChanged { change }));
        let next = image.next_producer_id.saturating_add(PRODUCER_ID_MARGIN);
        records.push(Record::ProducerIdsAllocated { broker: self.node, next });

        if let Some(topic) = image.topic(CONSUMER_OFFSETS) {
            self.add_topic(topic, vec![vec![self.node]; topic.partitions.len()], &mut records);
        }
        let mut placed = 0;
        for topic in self.topics() {
            if schemas::is_managed(&topic.configs) {
                self.add_topic(topic, vec![vec![self.node]; topic.partitions.len()], &mut records);
                continue;
            }
            let assignments = (placed..).zip(&topic.partitions).map(|(turn, it)| self.replicas(it, turn)).collect();
            placed += topic.partitions.len();
            self.add_topic(topic, assignments, &mut records);
        }
        records
    }

    fn replicas(&self, partition: &PartitionImage, turn: usize) -> Vec<i32> {
        let before = target_replicas(partition);
        if self.brokers.is_empty() {
            return before;
        }
        let count = self.brokers.len();
        self.brokers.iter().copied().cycle().skip(turn % count).take(before.len().min(count)).collect()
    }

    /// All replicas are equally empty, so all are eligible, and the first broker that starts leads. With a backup, only the
    /// first is: the others would stay eligible after its download, although the backup can be deleted before they have copied it.
    fn add_topic(&self, topic: &TopicImage, assignments: Vec<Vec<i32>>, records: &mut Vec<Record>) {
        let (name, id, configs) = (topic.name.to_string(), topic.id, topic.configs.clone());
        records.push(Record::TopicCreated { name, id, assignments: assignments.clone(), configs });
        for ((partition, before), replicas) in (0..).zip(&topic.partitions).zip(assignments) {
            let eligible = if backups::of(&self.image.tiered, id, partition).is_some() { 1 } else { replicas.len() };
            let state = PartitionState {
                elr: replicas.iter().copied().take(eligible).collect(),
                replicas,
                leader: PartitionImage::NO_LEADER,
                leader_epoch: before.leader_epoch.saturating_add(LEADER_EPOCH_MARGIN),
                partition_epoch: 1,
                ..PartitionState::default()
            };
            records.push(Record::PartitionChanged { id, partition, state });
            if let Some(head) = self.head(topic, partition) {
                records.push(Record::TieredHeadChanged { id, partition, head });
            }
            if let Some(head) = backups::of(&self.image.tiered, id, partition).cloned() {
                records.push(Record::head_changed(id, Series::Backup(partition), head));
            }
        }
    }

    /// A committed offset as the restored cluster stores it: at most the end of its partition, and committed at `now_ms`,
    /// so that it does not expire before the group returns. `None` if the checkpoint lacks its partition.
    pub fn group_offset(&self, record: GroupRecord, now_ms: i64) -> Option<GroupRecord> {
        let GroupRecord::Offset { group, topic, partition, value: Some(value) } = record else { return None };
        let known = self.image.topic(&topic).filter(|known| !value.is_of_another(Some(known.id)))?;
        known.partitions.get(usize::try_from(partition).ok()?)?;
        let offset = value.offset.min(self.offsets(known, partition).1);
        let value =
            OffsetValue { offset, leader_epoch: -1, commit_timestamp_ms: now_ms, expire_timestamp_ms: None, ..value };
        Some(GroupRecord::Offset { group, topic, partition, value: Some(value) })
    }

    /// What the operator has to set again, one line for each item.
    pub fn omissions(&self) -> Vec<String> {
        let image = self.image;
        let secrets = image.cluster_configs.keys().filter(|name| table::may_be_secret(name));
        let mut lines: Vec<String> =
            secrets.map(|name| format!("the setting {name} is not restored: it may contain a secret")).collect();
        for (broker, configs) in image.broker_configs.iter() {
            let names: Vec<&str> = configs.keys().map(String::as_str).collect();
            lines.push(format!("the dynamic settings of broker {broker} are not restored: {}", names.join(", ")));
        }
        let mirrors = image.mirrors.by_name.keys();
        lines.extend(mirrors.map(|name| format!("mirror {name} and the topics that it still copies are not restored")));
        lines
    }
}

/// Whether a partition of a restored cluster is older than the restore, which has raised its leader epoch.
pub fn predates_restore(leader_epoch: i32) -> bool {
    leader_epoch >= LEADER_EPOCH_MARGIN
}

/// The replicas that remain when a reassignment in progress ends.
fn target_replicas(partition: &PartitionImage) -> Vec<i32> {
    partition.replicas.iter().copied().filter(|replica| !partition.removing().contains(replica)).collect()
}

/// Registers a fenced broker without log directories. An unknown broker would count as one that has lost its disks when
/// it first registers, and would not be eligible.
fn placeholder(broker: i32) -> Record {
    let registration = Registration {
        // What an empty directory reports as its previous epoch, so its first startup does not count as one after a crash.
        epoch: -1,
        incarnation: Uuid::nil(),
        rack: None,
        listeners: Vec::new(),
        dirs: Vec::new(),
        message_max_bytes: 0,
        replica_fetch_max_bytes: None,
        write_caching: false,
        min_insync_replicas: None,
        reads: record_versions::READS,
        settings: Configs::new(),
    };
    // No partition exists yet, so these decide nothing.
    let defaults = ElectionDefaults { min_insync_replicas: 1, unclean: false };
    Record::BrokerRegistered { broker, registration, unclean: false, defaults }
}

/// Whether a restore has registered the broker, which has not run since.
pub fn awaits_first_startup(image: &Image, broker: i32) -> bool {
    image.brokers.get(&broker).is_some_and(|it| it.registration.epoch == -1 && it.registration.incarnation.is_nil())
}

fn access_changes(image: &Image) -> Vec<AccessChange> {
    let access = &image.access;
    let mut changes: Vec<AccessChange> =
        access.acls.iter().map(|(id, acl)| AccessChange::AclCreated { id: *id, acl: acl.clone() }).collect();
    for (user, mechanisms) in access.scram.iter() {
        changes.extend(mechanisms.iter().map(|(mechanism, credential)| AccessChange::ScramCredential {
            user: user.clone(),
            mechanism: mechanism.clone(),
            credential: Some(credential.clone()),
        }));
    }
    for (entity, limits) in access.quotas.0.iter() {
        changes.push(AccessChange::Quotas { entity: entity.clone().into_iter().collect(), limits: limits.clone() });
    }
    changes
}

#[cfg(test)]
mod tests;
