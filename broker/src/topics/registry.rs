//! What this broker hosts at one moment: the image, and for each topic its settings in force and its open partitions.

use std::hash::{BuildHasherDefault, Hasher};
use std::sync::Arc;

use imbl::shared_ptr::DefaultSharedPtr;
use imbl::{GenericHashMap, OrdSet};
use jackdaw_broker_core::config::TopicConfig;
use jackdaw_broker_core::config::schemas::SchemaPolicy;
use jackdaw_broker_core::metadata::image::{Image, TopicImage};
use jackdaw_broker_core::metadata::machine::RemovedCredentials;
use jackdaw_security::acl::Index;
use jackdaw_storage::Log;
use uuid::Uuid;

use super::replica_state::Replicas;
use crate::partition::invalidations::{Invalidated, Invalidations};
use crate::partition::traffic::{Traffic, TrafficTotals};
use crate::partition::{DirHandle, Partition};

/// One topic as hosted here.
#[derive(Clone)]
pub struct Topic {
    /// What the metadata says.
    pub image: Arc<TopicImage>,
    /// The settings in force.
    pub config: Arc<TopicConfig>,
    /// This broker.
    pub(super) node_id: i32,
    pub(super) replicas: Replicas,
    /// Shared with its partitions.
    pub(super) traffic: Arc<Traffic>,
}

/// Why a partition cannot be had.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FindError {
    #[error("the topic does not exist")]
    UnknownTopic,
    #[error("the topic has no such partition")]
    UnknownPartition,
    #[error("the partition's log directory is offline")]
    Offline,
    /// Also while the log of a new replica is being created: clients retry.
    #[error("this broker has no replica of the partition")]
    Elsewhere,
}

impl Topic {
    /// Topic name.
    pub fn name(&self) -> &Arc<str> {
        &self.image.name
    }

    /// Topic id.
    pub fn id(&self) -> Uuid {
        self.image.id
    }

    /// Its counters on this broker.
    pub(crate) fn traffic(&self) -> &Traffic {
        &self.traffic
    }

    /// The partition of that index.
    pub fn partition(&self, index: i32) -> Result<&Arc<Partition>, FindError> {
        let index = usize::try_from(index).map_err(|_| FindError::UnknownPartition)?;
        match self.replicas.hosted().get(index) {
            Some(Some(hosted)) => Ok(hosted),
            None => Err(FindError::UnknownPartition),
            Some(None) => {
                let replicas = self.image.partitions.get(index).map(|partition| &partition.replicas);
                let is_ours = replicas.is_none_or(|replicas| replicas.contains(&self.node_id));
                Err(if is_ours && !self.is_creating(index) { FindError::Offline } else { FindError::Elsewhere })
            }
        }
    }

    /// Whether the first attempt to create or open the partition's log is still in flight.
    pub(crate) fn is_creating(&self, index: usize) -> bool {
        self.replicas.state(index).is_first_attempt()
    }

    /// The partitions that are hosted and online, in order.
    pub fn partitions(&self) -> impl Iterator<Item = &Arc<Partition>> {
        self.replicas.hosted().iter().flatten()
    }

    /// A partition of this topic that is not open yet.
    pub(super) fn new_partition(&self, index: usize, log: Arc<Log>, handle: &Arc<DirHandle>) -> Arc<Partition> {
        let (name, config, traffic) = (self.name().clone(), self.config.clone(), self.traffic.clone());
        Partition::new(name, self.id(), index as i32, log, config, handle.clone(), traffic)
    }
}

/// Topic ids are random, and made by this cluster alone: their own bits are a hash that nobody can choose.
#[derive(Default)]
struct IdHasher(u64);

impl Hasher for IdHasher {
    fn write(&mut self, bytes: &[u8]) {
        for chunk in bytes.as_chunks().0 {
            self.0 ^= u64::from_le_bytes(*chunk);
        }
    }

    fn finish(&self) -> u64 {
        self.0
    }
}

/// All topics. Each publication replaces the registry by a copy that shares its unchanged parts.
#[derive(Clone, Default)]
pub struct Registry {
    /// What the metadata says.
    pub image: Arc<Image>,
    /// Its hasher has a random seed, and is fast enough to pay for the levels of a persistent map.
    by_name: GenericHashMap<Arc<str>, Arc<Topic>, foldhash::quality::RandomState, DefaultSharedPtr>,
    by_id: GenericHashMap<Uuid, Arc<Topic>, BuildHasherDefault<IdHasher>, DefaultSharedPtr>,
    /// Topics with partitions whose logs could not be created.
    unmade: OrdSet<Uuid>,
    /// Topics with withheld replicas.
    withholding: OrdSet<Uuid>,
    /// What fetch sets must resolve again: changed partitions, and all after a change of a broker, an ACL or a broker setting.
    pub(crate) invalidations: Invalidations,
    /// The SCRAM credentials that were removed between the previous image and this one.
    pub(crate) removed_credentials: Arc<RemovedCredentials>,
    /// Whether this node has ever hosted a topic that validates its records.
    pub(crate) needs_schemas: bool,
    /// Keeps the totals from decreasing when a topic is deleted.
    traffic_of_deleted: TrafficTotals,
}

impl Registry {
    /// The index of the ACLs.
    pub fn rules(&self) -> &Index {
        &self.image.access.acls.summary().index
    }

    /// The topic of that name.
    pub fn topic(&self, name: &str) -> Option<&Arc<Topic>> {
        self.by_name.get(name)
    }

    /// The topic of that id.
    pub fn topic_by_id(&self, id: Uuid) -> Option<&Arc<Topic>> {
        self.by_id.get(&id)
    }

    /// All topics, in no order.
    pub fn topics(&self) -> impl Iterator<Item = &Arc<Topic>> {
        self.by_id.values()
    }

    /// Topics with partitions that should be here, and whose logs could not be made yet.
    pub(crate) fn unmade(&self) -> impl ExactSizeIterator<Item = Uuid> {
        self.unmade.iter().copied()
    }

    /// Topics with withheld replicas.
    pub(super) fn withholding(&self) -> impl ExactSizeIterator<Item = Uuid> {
        self.withholding.iter().copied()
    }

    /// The traffic of all topics since startup, including deleted ones. It visits every topic.
    pub(crate) fn traffic(&self) -> TrafficTotals {
        let mut totals = self.traffic_of_deleted;
        self.topics().for_each(|topic| totals += topic.traffic.read());
        totals
    }

    pub(super) fn put(&mut self, topic: Topic) {
        let topic = Arc::new(topic);
        let is_validated = matches!(topic.config.schema_policy(), Some(SchemaPolicy::Validated(_)));
        self.needs_schemas |= is_validated && topic.partitions().next().is_some();
        if topic.replicas.errors().next().is_none() {
            self.unmade.remove(&topic.id());
        } else {
            self.unmade.insert(topic.id());
        }
        if topic.replicas.withheld().next().is_none() {
            self.withholding.remove(&topic.id());
        } else {
            self.withholding.insert(topic.id());
        }
        self.by_name.insert(topic.name().clone(), topic.clone());
        if let Some(before) = self.by_id.insert(topic.id(), topic.clone()) {
            self.invalidate(&before, Some(&topic));
        }
    }

    /// Invalidates the hosted partitions of `before` that differ `after` the change. Fetch sets resolve the others with each request.
    fn invalidate(&mut self, before: &Topic, after: Option<&Topic>) {
        for open in before.partitions() {
            let index = open.index();
            let epoch = |topic: &Topic| topic.image.partitions.get(index as usize).map(|it| it.partition_epoch);
            let is_same = |after: &Topic| {
                epoch(after) == epoch(before) && after.partition(index).is_ok_and(|it| Arc::ptr_eq(it, open))
            };
            if !after.is_some_and(is_same) {
                self.invalidations.add(Invalidated { topic: before.name().clone(), topic_id: before.id(), index });
            }
        }
    }

    pub(super) fn remove(&mut self, id: Uuid) -> Option<Arc<Topic>> {
        let topic = self.by_id.remove(&id)?;
        self.invalidate(&topic, None);
        self.unmade.remove(&id);
        self.withholding.remove(&id);
        self.traffic_of_deleted += topic.traffic.read();
        // The name may already be another topic's: deleted and made again in one go.
        if self.by_name.get(topic.name()).is_some_and(|named| named.id() == id) {
            self.by_name.remove(topic.name());
        }
        Some(topic)
    }
}
