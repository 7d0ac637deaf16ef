//! Topics with their partitions, record counts and sizes.

use std::collections::BTreeSet;

use jackdaw_client::{Client, ClientError, EARLIEST, LATEST, Offsets, Partition, Topic};
use serde::Serialize;

use crate::coverage::Loss;
use crate::disks::{self, Disks};
use crate::figure::Figure;
use crate::offsets::{self, Topics};
use crate::replicas::{Adding, Replicas};
use crate::survey::{Survey, Unknown};
use crate::tiering::{self, TieredPartition, TieredSummary, Tiering};

/// All topics that the principal may describe, by name.
#[derive(Debug, Clone, Default, Serialize)]
pub struct TopicList {
    pub topics: Vec<TopicSummary>,
    pub unknown: Vec<Unknown>,
}

/// The totals of a topic's partitions.
#[derive(Debug, Clone, Default, Serialize)]
pub struct TopicSummary {
    pub name: String,
    pub id: String,
    pub internal: bool,
    pub partitions: usize,
    pub replication_factor: usize,
    pub without_leader: usize,
    pub under_replicated: usize,
    /// The partitions that a reassignment is adding replicas to.
    pub moving: usize,
    /// The partitions with an in-sync replica on a broker that does not respond.
    pub unreachable: usize,
    /// The offsets between log start and log end. A compacted or transactional topic has fewer records.
    pub records: Option<i64>,
    /// The local size of one replica of each partition.
    pub bytes: Option<u64>,
    /// Only for a tiered topic.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tiered: Option<TieredSummary>,
    /// Only in a cluster with an object store.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub restore: Option<Loss>,
}

impl TopicSummary {
    /// The number of under-replicated partitions, which is incomplete until a silent broker is fenced.
    pub fn under_replicated(&self) -> Figure<usize> {
        Figure::Exact(self.under_replicated).at_least_unless(self.unreachable == 0)
    }

    /// The size, of which a follower may have less than a leader that does not respond.
    pub fn size(&self) -> Figure<u64> {
        Figure::from(self.bytes).at_least_unless(self.records.is_some())
    }

    /// Like [`TopicSummary::under_replicated`], for the partitions without a leader.
    pub fn offline(&self) -> Figure<usize> {
        Figure::Exact(self.without_leader).at_least_unless(self.unreachable == 0)
    }
}

/// A topic and its partitions.
#[derive(Debug, Clone, Default, Serialize)]
pub struct TopicDetail {
    pub summary: TopicSummary,
    pub partitions: Vec<PartitionState>,
    pub unknown: Vec<Unknown>,
}

/// A partition's replicas, offsets and size.
#[derive(Debug, Clone, Default, Serialize)]
pub struct PartitionState {
    pub partition: i32,
    /// -1 if there is none.
    pub leader: i32,
    pub replicas: Vec<i32>,
    pub in_sync: Vec<i32>,
    /// The replicas that a reassignment is adding.
    pub adding: Vec<i32>,
    /// The in-sync replicas whose brokers do not respond. Without a controller, they stay in the ISR.
    pub unreachable: Vec<i32>,
    pub start_offset: Option<i64>,
    pub end_offset: Option<i64>,
    /// The size of the largest replica that was reported.
    pub bytes: Option<u64>,
    /// Only for a partition of a tiered topic whose leader responded.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tiered: Option<TieredPartition>,
}

impl PartitionState {
    /// See [`TopicSummary::size`].
    pub fn size(&self) -> Figure<u64> {
        Figure::from(self.bytes).at_least_unless(self.end_offset.is_some())
    }

    /// See [`Replicas::is_under_replicated`].
    pub fn is_under_replicated(&self) -> bool {
        Replicas { leader: self.leader, assigned: &self.replicas, in_sync: &self.in_sync, adding: &self.adding }
            .is_under_replicated()
    }
}

/// All topics, including the internal ones.
pub async fn list(client: &Client) -> Result<TopicList, ClientError> {
    let (survey, topics, brokers) = (Survey::new(client), client.topics().await?, client.nodes().await?);
    let logs = Logs::describe(&survey, &topics, &brokers, None).await;
    let topics = topics.values().map(|topic| logs.summary(topic, &logs.partitions(topic))).collect();
    Ok(TopicList { topics, unknown: survey.take_unknown() })
}

/// One topic. Fails with UNKNOWN_TOPIC_OR_PARTITION if it does not exist.
pub async fn describe(client: &Client, name: &str) -> Result<TopicDetail, ClientError> {
    let (survey, topic, all) = (Survey::new(client), client.topic(name).await?, client.nodes().await?);
    let mut brokers = all.clone();
    brokers.retain(|node| topic.partitions.values().any(|partition| partition.replicas.contains(node)));
    // Any broker knows whether the cluster has a store.
    brokers.extend(all.first().filter(|_| brokers.is_empty()));
    let topics = Topics::from([(topic.name.clone(), topic.clone())]);
    let logs = Logs::describe(&survey, &topics, &brokers, Some(&topic)).await;
    let partitions = logs.partitions(&topic);
    Ok(TopicDetail { summary: logs.summary(&topic, &partitions), partitions, unknown: survey.take_unknown() })
}

/// The offsets, sizes and reassignments of logs.
struct Logs {
    starts: Offsets,
    ends: Offsets,
    disks: Disks,
    tiering: Tiering,
    adding: Adding,
    unreachable: BTreeSet<i32>,
}

impl Logs {
    async fn describe(survey: &Survey<'_>, topics: &Topics, brokers: &[i32], only: Option<&Topic>) -> Logs {
        let lookups = offsets::everywhere(topics, &[EARLIEST, LATEST]);
        let name = only.map(|topic| topic.name.as_str());
        let all = Vec::from_iter(topics.values());
        let (listed, disks, tiering, adding) = tokio::join!(
            offsets::list(survey, topics, &lookups),
            disks::describe(survey, brokers, only),
            tiering::gather(survey, brokers, name.as_slice()),
            Adding::in_topics(survey.client, &all)
        );
        let adding = adding.inspect_err(|error| survey.failed("the reassignments", error)).unwrap_or_default();
        // Without a store, nothing is missing.
        tiering.unknown.iter().filter(|_| tiering.has_store).for_each(|unknown| survey.note(unknown.clone()));
        survey.failed_many("the offsets of some partitions", &listed.errors);
        let (starts, ends) = (listed.offsets(EARLIEST), listed.offsets(LATEST));
        Logs { starts, ends, disks, tiering, adding, unreachable: survey.unreachable() }
    }

    fn summary(&self, topic: &Topic, partitions: &[PartitionState]) -> TopicSummary {
        let tiered = self.tiering.topics.get(&topic.name).map(|tiered| tiered.summary(partitions.len()));
        TopicSummary { tiered, restore: self.tiering.loss(topic), ..summary(topic, partitions, &self.adding) }
    }

    fn partitions(&self, topic: &Topic) -> Vec<PartitionState> {
        let state = |(&index, partition): (&i32, &Partition)| {
            let key = (topic.name.clone(), index);
            let size = |node: &i32| disks::replica_bytes(&self.disks, *node, &topic.name, index);
            PartitionState {
                partition: index,
                leader: partition.leader,
                replicas: partition.replicas.clone(),
                in_sync: partition.in_sync.clone(),
                adding: self.adding.of(&topic.name, index).to_vec(),
                unreachable: partition.in_sync.iter().copied().filter(|id| self.unreachable.contains(id)).collect(),
                start_offset: self.starts.get(&key).copied(),
                end_offset: self.ends.get(&key).copied(),
                bytes: partition.replicas.iter().filter_map(size).max(),
                tiered: self.tiering.topics.get(&topic.name).and_then(|it| it.partitions.get(&index).cloned()),
            }
        };
        topic.partitions.iter().map(state).collect()
    }
}

fn summary(topic: &Topic, partitions: &[PartitionState], adding: &Adding) -> TopicSummary {
    let records = |it: &PartitionState| Some(it.end_offset?.saturating_sub(it.start_offset?).max(0));
    TopicSummary {
        name: topic.name.clone(),
        id: id_text(topic.id),
        internal: topic.internal,
        partitions: partitions.len(),
        replication_factor: adding.replication_factor(topic),
        without_leader: partitions.iter().filter(|it| it.leader < 0).count(),
        under_replicated: partitions.iter().filter(|it| it.is_under_replicated()).count(),
        moving: partitions.iter().filter(|it| !it.adding.is_empty()).count(),
        unreachable: partitions.iter().filter(|it| !it.unreachable.is_empty()).count(),
        records: partitions.iter().try_fold(0_i64, |sum, it| Some(sum.saturating_add(records(it)?))),
        bytes: partitions.iter().try_fold(0_u64, |sum, it| Some(sum.saturating_add(it.bytes?))),
        tiered: None,
        restore: None,
    }
}

pub use jackdaw_client::topics::id_text;

/// The inverse of [`id_text`].
pub(crate) fn parse_id(text: &str) -> Option<uuid::Uuid> {
    use base64::Engine;
    uuid::Uuid::from_slice(&base64::engine::general_purpose::URL_SAFE_NO_PAD.decode(text).ok()?).ok()
}
