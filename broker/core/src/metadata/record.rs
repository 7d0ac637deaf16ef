//! The changes of the metadata. One record is one change, and applying records is the only way in which the state changes.
//! [`codec`](super::codec) has their stored forms.

use std::collections::BTreeMap;

use jackdaw_protocol::PartitionId;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::access::AccessChange;
use super::mirrors::{Mirror, MirrorTopic};
use super::stamps::Stamps;
use super::tiered::{Backup, Head as TieredHead, Owner, Series};
use super::write_times::WriteTimes;
use super::{balancer, copy_ids};

/// One change of the metadata. A variant is stored under its name and those of its fields, so they never change. The codec
/// stores the skipped variants in other forms.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub enum Record {
    /// A topic with all its partitions: `assignments[p]` are the replicas of partition `p`, the leader first.
    TopicCreated { name: String, id: Uuid, assignments: Vec<Vec<i32>>, configs: BTreeMap<String, String> },
    /// Partitions after the existing ones.
    PartitionsAdded { id: Uuid, assignments: Vec<Vec<i32>> },
    /// What a partition is from now on: its replicas, who is in sync, who leads it. Epochs are in it.
    PartitionChanged { id: Uuid, partition: i32, state: PartitionState },
    /// The leader epoch of each partition is at least this: their logs hold records of that epoch already, which were
    /// written elsewhere.
    LeaderEpochsRaised { id: Uuid, epochs: Vec<i32> },
    /// A topic is deleted with all its partitions.
    TopicRemoved { id: Uuid },
    /// The topic's overrides from now on, all of them.
    TopicConfigsChanged { id: Uuid, configs: BTreeMap<String, String> },
    /// The dynamic configs of one broker from now on, or, without `broker`, of all brokers.
    BrokerConfigsChanged { broker: Option<i32>, configs: BTreeMap<String, String> },
    /// The dynamic configs of a group from now on.
    GroupConfigsChanged { group: String, configs: BTreeMap<String, String> },
    /// The settings of a subscription to client metrics from now on.
    ClientMetricsChanged { name: String, configs: BTreeMap<String, String> },
    /// Producer ids below `next` are given out (or in some broker's hands).
    ProducerIdsAllocated { broker: i32, next: i64 },
    /// A finalized feature.
    FeatureLevelChanged { name: String, level: i16 },
    /// A broker came up: it leads its partitions in a new epoch. Not written any more, but in every metadata log that a
    /// node alone takes over (the broker's `topics::store::Store`).
    BrokerStarted { broker: i32 },
    /// A broker came, or came back. It is fenced, and leads nothing, until [`Record::BrokerUnfenced`].
    BrokerRegistered {
        broker: i32,
        registration: Registration,
        /// Records that it held only in memory may be lost: it did not stop cleanly.
        unclean: bool,
        /// Whose rules of election hold where topics do not say.
        defaults: ElectionDefaults,
    },
    /// The broker is not heard any more: it leaves every ISR, and others lead its partitions.
    BrokerFenced { broker: i32, epoch: i64, defaults: ElectionDefaults },
    /// The broker is heard, and knows the metadata: it may lead.
    BrokerUnfenced { broker: i32, epoch: i64, defaults: ElectionDefaults },
    /// The broker asks to stop: it leaves every ISR that has others, and others lead what they can.
    BrokerInControlledShutdown { broker: i32, epoch: i64, defaults: ElectionDefaults },
    /// All log directories of the broker are cordoned from now on, or not all any more (KIP-1066).
    BrokerCordoned { broker: i32, epoch: i64, cordoned: bool },
    /// The broker is none of the cluster any more.
    BrokerUnregistered { broker: i32 },
    /// The log directories of a broker from now on, by their ids, with the path that each had: a partition that is in
    /// none of the present ones may be in an absent one.
    LogDirsChanged { broker: i32, dirs: BTreeMap<String, String> },
    /// Who may do what changed.
    AccessChanged { change: AccessChange },
    /// The mirror of that name from now on, or none.
    MirrorChanged { name: String, mirror: Option<Mirror> },
    /// The mirror state of a topic from now on, or none.
    MirrorTopicChanged { id: Uuid, topic: Option<MirrorTopic> },
    /// What a partition has in the object store from now on.
    TieredHeadChanged { id: Uuid, partition: i32, head: TieredHead },
    /// The cluster's claim to the object store from now on.
    TieredOwnerChanged { owner: Owner },
    /// The topic is deleted, and can be undeleted until it is purged.
    TopicSoftDeleted { id: Uuid, deleted_ms: i64 },
    /// A deleted topic returns, with the ELR of each partition and the end offsets of those that may lack their last records.
    TopicUndeleted { id: Uuid, name: String, elrs: Vec<Vec<i32>>, truncated: Vec<(i32, i64)> },
    /// A deleted topic can no longer be undeleted.
    TopicPurged { id: Uuid },
    /// The new state of a partition's backup.
    #[serde(skip)]
    BackupChanged { partition: PartitionId, backup: Backup },
    /// The cluster's new stamps in the object store.
    #[serde(skip)]
    StampsChanged(Stamps),
    /// The current copies of a broker's logs. It is the only record of its command.
    #[serde(skip)]
    CopyIdsChanged(copy_ids::Change),
    /// The last writes of log directories. It is the only record of its command, which applies to any version of the image and
    /// does not advance it.
    #[serde(skip)]
    WriteTimesReported(WriteTimes),
    /// The balancer's new state. It applies after the other records of its command, and does not advance the image's version.
    #[serde(skip)]
    BalancerChanged(balancer::State),
    /// Ends the first command of a new cluster, and does not advance the image's version.
    #[serde(skip)]
    SoftDeletionIsDefault,
}

impl Record {
    /// The record that replaces the head of a partition's tiered records or of its backup.
    pub fn head_changed(topic: Uuid, series: Series, head: TieredHead) -> Record {
        match series {
            Series::Tiered(partition) => Record::TieredHeadChanged { id: topic, partition, head },
            Series::Backup(partition) => {
                Record::BackupChanged { partition: (topic, partition), backup: Backup { head, deleted: None } }
            }
        }
    }
}

/// A partition as a record tells of it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PartitionState {
    pub replicas: Vec<i32>,
    pub isr: Vec<i32>,
    pub leader: i32,
    pub leader_epoch: i32,
    pub partition_epoch: i32,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub adding: Vec<i32>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub removing: Vec<i32>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub elr: Vec<i32>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub last_known_elr: Vec<i32>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub recovering: bool,
}

/// What a broker says of itself when it registers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Registration {
    /// Grows with each registration; the requests of an earlier life of the broker are told by it.
    pub epoch: i64,
    /// New for each start of the process.
    pub incarnation: Uuid,
    pub rack: Option<String>,
    pub listeners: Vec<Endpoint>,
    /// The ids of its log directories, as text.
    pub dirs: Vec<String>,
    /// The settings that the size rule compares.
    pub message_max_bytes: u64,
    /// None where it follows the others.
    pub replica_fetch_max_bytes: Option<u64>,
    /// Its `log.write.caching`: what topics that do not say otherwise have there only in memory.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub write_caching: bool,
    /// Its `min.insync.replicas`, by which it acknowledges where nothing else was set; none from an earlier release.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub min_insync_replicas: Option<i32>,
    /// The generation of records that it can read; 0 from an earlier release.
    #[serde(default, skip_serializing_if = "is_first")]
    pub reads: u16,
    /// What its file says of settings that must go with some made at run time; nothing from an earlier release.
    /// It also names the broker's SCRAM users.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub settings: BTreeMap<String, String>,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "as serde calls it")]
fn is_first(generation: &u16) -> bool {
    *generation == 0
}

/// Where a broker can be reached.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Endpoint {
    pub name: String,
    pub host: String,
    pub port: u16,
    /// Kafka's number of the security protocol (0 is PLAINTEXT).
    pub security_protocol: i16,
}

/// What holds for partitions whose topic says nothing; in the record, since each node may be configured otherwise.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ElectionDefaults {
    /// `min.insync.replicas`
    pub min_insync_replicas: i32,
    /// `unclean.leader.election.enable`
    pub unclean: bool,
}

impl ElectionDefaults {
    /// With this `min.insync.replicas`, if it is less.
    #[must_use]
    pub fn with_min_isr(self, other: Option<i32>) -> ElectionDefaults {
        let min_insync_replicas = other.map_or(self.min_insync_replicas, |other| self.min_insync_replicas.min(other));
        ElectionDefaults { min_insync_replicas, ..self }
    }
}

#[cfg(test)]
mod tests;
