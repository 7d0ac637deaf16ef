//! What the metadata records add up to at one moment. Immutable once published: readers hold an `Arc<Image>` and see
//! one consistent state, writers publish the next one. Whatever clients can grow is in persistent maps, so a clone costs a few
//! pointers, and a change of the clone costs what it changes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use imbl::ordmap::DiffItem;
use imbl::{OrdMap, OrdSet};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::access::Access;
use super::copy_ids::AllCopies;
use super::footprint::{self, Footprint};
use super::losses::AllLosses;
use super::mirrors::Mirrors;
use super::persistent_map::PersistentMap;
use super::record::{PartitionState, Registration};
use super::rewinds::Rewinds;
use super::stamps::Stamps;
use super::tiered::Tiered;
use super::write_times::WriteTimes;

/// Overrides by Kafka's names.
pub type Configs = BTreeMap<String, String>;
/// The configs of resources by name.
pub type NamedConfigs = PersistentMap<String, Configs, Footprint>;

/// All metadata at one moment.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Image {
    /// Number of records applied; grows with every change. Kafka's clients see it as the epoch of finalized features.
    pub version: u64,
    pub(super) by_name: OrdMap<Arc<str>, Arc<TopicImage>>,
    pub(super) by_id: OrdMap<Uuid, Arc<TopicImage>>,
    pub(super) partitions: usize,
    /// The estimated memory of the configs of all topics.
    pub(super) topic_config_bytes: usize,
    /// The topics that override `max.message.bytes`, by its value.
    pub(super) by_max_message_bytes: OrdSet<(u64, Arc<str>)>,
    /// The highest generation of all records that were applied (`record_versions`), even of those whose effect is gone.
    pub(super) generation: u16,
    /// The registered brokers.
    pub brokers: Arc<BTreeMap<i32, BrokerImage>>,
    /// Dynamic configs of all brokers.
    pub cluster_configs: Arc<Configs>,
    /// Dynamic configs of single brokers.
    pub broker_configs: Arc<BTreeMap<i32, Configs>>,
    /// Dynamic configs of groups.
    pub group_configs: Arc<NamedConfigs>,
    /// Subscriptions to client metrics.
    pub client_metrics: Arc<NamedConfigs>,
    /// Finalized features.
    pub features: Arc<BTreeMap<String, i16>>,
    /// Log directories of brokers: ids with the paths they had.
    pub log_dirs: Arc<BTreeMap<i32, BTreeMap<String, String>>>,
    /// Who may do what.
    pub access: Access,
    /// Mirrors and their topics.
    pub mirrors: Mirrors,
    /// Where mirrors have truncated partitions.
    pub(super) rewinds: Rewinds,
    /// When partitions may have lost records.
    pub(super) losses: AllLosses,
    /// When partitions elected a leader that may lack committed records.
    pub(super) uncertain_elections: AllLosses,
    /// The brokers that have registered after a crash, until a controlled shutdown finds all their replicas in the ISR.
    pub(super) crashed_brokers: Arc<BTreeSet<i32>>,
    /// When log directories were last written. It changes without the version.
    pub(super) write_times: Arc<WriteTimes>,
    /// The current copies of the logs that were moved or replaced.
    pub(super) copy_ids: Arc<AllCopies>,
    /// What the balancer is doing. It may change without the version.
    pub(super) balancer: Arc<super::balancer::State>,
    /// The renewals of the claim to the object store.
    pub(super) stamps: Arc<Stamps>,
    /// What partitions have in the object store.
    pub tiered: Tiered,
    /// The topics that can be undeleted, and those that were.
    pub(super) deleted: super::deleted_topics::State,
    /// The first producer id that no broker has.
    pub next_producer_id: i64,
}

/// One topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicImage {
    pub name: Arc<str>,
    pub id: Uuid,
    pub partitions: Vec<PartitionImage>,
    /// What differs from the broker's defaults.
    pub configs: Configs,
}

/// One partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionImage {
    /// Brokers that hold it, the preferred leader first.
    pub replicas: Arc<[i32]>,
    /// Those of them that are in sync.
    pub isr: Arc<[i32]>,
    /// The broker that leads it, -1 if none can.
    pub leader: i32,
    /// Grows with every change of leader.
    pub leader_epoch: i32,
    /// Grows with every change.
    pub partition_epoch: i32,
    /// What few partitions have: most are in no reassignment, and all their replicas are in sync.
    pub rare: Option<Box<RarePartition>>,
}

/// The rest of a partition.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RarePartition {
    /// Replicas that a reassignment adds.
    pub adding: Vec<i32>,
    /// Replicas that a reassignment will remove.
    pub removing: Vec<i32>,
    /// Replicas that left the ISR below `min.insync.replicas`, and hold all that was acknowledged (KIP-966).
    pub elr: Vec<i32>,
    /// Those that were such, or led last, when nobody was left.
    pub last_known_elr: Vec<i32>,
    /// The leader was elected uncleanly.
    pub recovering: bool,
}

/// One registered broker.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BrokerImage {
    /// What it said of itself.
    pub registration: Registration,
    /// It may not lead, and is not shown to clients.
    pub fenced: bool,
    /// It is about to stop, and may not lead.
    pub in_controlled_shutdown: bool,
    /// `cordoned.log.dirs` names all that it has: it gets no new partition.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub cordoned: bool,
}

impl TopicImage {
    /// Its entry in [`Image::by_max_message_bytes`].
    fn max_message_bytes(&self) -> Option<(u64, Arc<str>)> {
        Some((self.configs.get("max.message.bytes")?.trim().parse().ok()?, self.name.clone()))
    }
}

impl BrokerImage {
    /// Whether it may lead, and join an ISR.
    pub fn is_active(&self) -> bool {
        !self.fenced && !self.in_controlled_shutdown
    }
}

impl PartitionImage {
    /// No leader can be had.
    pub const NO_LEADER: i32 = -1;

    /// A new partition: all replicas are in sync, the first leads.
    pub fn new(replicas: Arc<[i32]>) -> PartitionImage {
        let leader = replicas.first().copied().unwrap_or(Self::NO_LEADER);
        PartitionImage { isr: replicas.clone(), replicas, leader, leader_epoch: 0, partition_epoch: 0, rare: None }
    }

    /// Replicas that a reassignment adds.
    pub fn adding(&self) -> &[i32] {
        self.rare.as_ref().map_or(&[], |rare| &rare.adding)
    }

    /// Replicas that a reassignment will remove.
    pub fn removing(&self) -> &[i32] {
        self.rare.as_ref().map_or(&[], |rare| &rare.removing)
    }

    /// How many replicas it is meant to have: while it is reassigned, it has more for a time.
    pub(crate) fn replication_factor(&self) -> usize {
        self.replicas.iter().filter(|id| !self.removing().contains(id)).count()
    }

    /// Eligible leader replicas (KIP-966).
    pub fn elr(&self) -> &[i32] {
        self.rare.as_ref().map_or(&[], |rare| &rare.elr)
    }

    /// The last known eligible leader replicas, or the last known leader.
    pub fn last_known_elr(&self) -> &[i32] {
        self.rare.as_ref().map_or(&[], |rare| &rare.last_known_elr)
    }

    /// Nobody is eligible any more but those in sync.
    pub(super) fn forget_eligible(&mut self) {
        if let Some(mut rare) = self.rare.take() {
            (rare.elr, rare.last_known_elr) = (Vec::new(), Vec::new());
            self.rare = Some(rare).filter(|rare| **rare != RarePartition::default());
        }
    }

    /// Whether the leader was elected uncleanly and has not said yet that it has recovered.
    pub fn is_recovering(&self) -> bool {
        self.rare.as_ref().is_some_and(|rare| rare.recovering)
    }

    /// Everything, as a record tells it.
    pub fn state(&self) -> PartitionState {
        let rare = self.rare.as_deref().cloned().unwrap_or_default();
        PartitionState {
            replicas: self.replicas.to_vec(),
            isr: self.isr.to_vec(),
            leader: self.leader,
            leader_epoch: self.leader_epoch,
            partition_epoch: self.partition_epoch,
            adding: rare.adding,
            removing: rare.removing,
            elr: rare.elr,
            last_known_elr: rare.last_known_elr,
            recovering: rare.recovering,
        }
    }
}

impl From<PartitionState> for PartitionImage {
    fn from(state: PartitionState) -> PartitionImage {
        let replicas: Arc<[i32]> = state.replicas.into();
        let isr = if *replicas == *state.isr { replicas.clone() } else { state.isr.into() };
        let PartitionState { adding, removing, elr, last_known_elr, recovering, .. } = state;
        let rare = RarePartition { adding, removing, elr, last_known_elr, recovering };
        let rare = (rare != RarePartition::default()).then(|| Box::new(rare));
        let (leader, leader_epoch, partition_epoch) = (state.leader, state.leader_epoch, state.partition_epoch);
        PartitionImage { replicas, isr, leader, leader_epoch, partition_epoch, rare }
    }
}

impl Image {
    /// The topic of that name.
    pub fn topic(&self, name: &str) -> Option<&Arc<TopicImage>> {
        self.by_name.get(name)
    }

    /// The topic of that id.
    pub fn topic_by_id(&self, id: Uuid) -> Option<&Arc<TopicImage>> {
        self.by_id.get(&id)
    }

    /// All topics, sorted by name.
    pub fn topics(&self) -> impl ExactSizeIterator<Item = &Arc<TopicImage>> {
        self.by_name.values()
    }

    /// The topics whose name is not below `from`, sorted by name.
    pub fn topics_from(&self, from: &str) -> impl Iterator<Item = &Arc<TopicImage>> {
        self.by_name.range::<_, str>((std::ops::Bound::Included(from), std::ops::Bound::Unbounded)).map(|(_, t)| t)
    }

    /// The topics of `before` that this image does not have under their names. For an earlier version of this image, the cost is that of the
    /// changes since.
    pub fn topics_removed_since<'a>(&'a self, before: &'a Image) -> impl Iterator<Item = &'a Arc<TopicImage>> {
        before.by_id.diff(&self.by_id).filter_map(|change| match change {
            DiffItem::Remove(_, topic) => Some(topic),
            DiffItem::Update { old, new } if old.1.name != new.1.name => Some(old.1),
            DiffItem::Add(..) | DiffItem::Update { .. } => None,
        })
    }

    /// The names of the topics that were created, deleted or given more partitions since `before`, and whether any was
    /// created or deleted. For an earlier version of this image, the cost is that of the changes since.
    pub fn topics_resized_since(&self, before: &Image) -> (Vec<Arc<str>>, bool) {
        let (mut names, mut list_changed) = (Vec::new(), false);
        for change in before.by_id.diff(&self.by_id) {
            match change {
                DiffItem::Add(_, topic) | DiffItem::Remove(_, topic) => {
                    names.push(topic.name.clone());
                    list_changed = true;
                }
                DiffItem::Update { old, new } if old.1.name != new.1.name => {
                    names.extend([old.1.name.clone(), new.1.name.clone()]);
                    list_changed = true;
                }
                DiffItem::Update { old, new } if old.1.partitions.len() != new.1.partitions.len() => {
                    names.push(new.1.name.clone());
                }
                DiffItem::Update { .. } => {}
            }
        }
        (names, list_changed)
    }

    /// The ids of the topics that were created, deleted or changed since `before`. For an earlier version of this image, the
    /// cost is that of the changes since.
    pub(crate) fn topics_changed_since<'a>(&'a self, before: &'a Image) -> impl Iterator<Item = Uuid> {
        before.by_id.diff(&self.by_id).map(|change| match change {
            DiffItem::Add(id, _) | DiffItem::Remove(id, _) | DiffItem::Update { new: (id, _), .. } => *id,
        })
    }

    /// Replaces or removes a topic, without the totals that the controller keeps.
    #[cfg(test)]
    pub(crate) fn set_topic_for_test(&mut self, name: &str, topic: Option<TopicImage>) {
        if let Some(old) = self.by_name.remove(name) {
            self.by_id.remove(&old.id);
        }
        if let Some(topic) = topic.map(Arc::new) {
            self.by_id.insert(topic.id, topic.clone());
            self.by_name.insert(topic.name.clone(), topic);
        }
    }

    /// The name of the topic with the largest `max.message.bytes` of its own, and that value.
    pub(crate) fn largest_max_message_bytes(&self) -> Option<(&str, u64)> {
        self.by_max_message_bytes.get_max().map(|(bytes, name)| (&**name, *bytes))
    }

    /// The broker, if it is registered with this epoch.
    pub fn broker_of_epoch(&self, broker: i32, epoch: i64) -> Option<&BrokerImage> {
        self.brokers.get(&broker).filter(|known| known.registration.epoch == epoch)
    }

    /// Whether the broker has a replica of the partition that is in sync.
    pub fn is_in_sync(&self, broker: i32, topic: Uuid, partition: i32) -> bool {
        let (topic, index) = (self.topic_by_id(topic), usize::try_from(partition));
        let partition = topic.and_then(|topic| topic.partitions.get(index.ok()?));
        partition.is_some_and(|partition| partition.isr.contains(&broker))
    }

    /// Whether the broker may lead, and join an ISR.
    pub fn is_active(&self, broker: i32) -> bool {
        self.brokers.get(&broker).is_some_and(BrokerImage::is_active)
    }

    /// Partitions of all topics together.
    pub fn partition_count(&self) -> usize {
        self.partitions
    }

    pub(super) fn put(&mut self, topic: impl Into<Arc<TopicImage>>) {
        let topic = topic.into();
        if let Some(old) = self.by_id.insert(topic.id, topic.clone()) {
            self.subtract(&old);
        }
        self.partitions += topic.partitions.len();
        self.topic_config_bytes += footprint::configs(&topic.configs);
        if let Some(entry) = topic.max_message_bytes() {
            self.by_max_message_bytes.insert(entry);
        }
        self.by_name.insert(topic.name.clone(), topic);
    }

    pub(super) fn remove(&mut self, id: Uuid) -> Option<Arc<TopicImage>> {
        let topic = self.by_id.remove(&id)?;
        self.subtract(&topic);
        self.by_name.remove(&topic.name);
        Some(topic)
    }

    /// Removes a topic from what is derived from all topics.
    fn subtract(&mut self, topic: &TopicImage) {
        self.partitions -= topic.partitions.len();
        self.topic_config_bytes -= footprint::configs(&topic.configs);
        if let Some(entry) = topic.max_message_bytes() {
            self.by_max_message_bytes.remove(&entry);
        }
    }
}
