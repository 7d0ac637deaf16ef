//! When a partition counts as under-replicated. A reassignment adds its replicas before it removes others, and they are
//! outside the ISR until they have caught up, which is no fault.

use std::collections::BTreeMap;

use jackdaw_client::{Client, ClientError, Topic};
use jackdaw_protocol::messages::{ListPartitionReassignmentsRequest, ListPartitionReassignmentsResponse};

use crate::survey::TIMEOUT;
use crate::{elections, liveness};

/// The replicas of one partition.
#[derive(Debug, Clone, Copy)]
pub struct Replicas<'a> {
    /// -1 if there is none.
    pub leader: i32,
    pub assigned: &'a [i32],
    pub in_sync: &'a [i32],
    /// Those of the assigned replicas that a reassignment is adding.
    pub adding: &'a [i32],
}

impl Replicas<'_> {
    /// The replicas that should be in the ISR, but are not.
    pub fn out_of_sync(&self) -> impl Iterator<Item = i32> {
        self.assigned.iter().copied().filter(|id| !self.in_sync.contains(id) && !self.adding.contains(id))
    }

    /// A partition without a leader counts as offline instead.
    pub fn is_under_replicated(&self) -> bool {
        self.leader >= 0 && self.out_of_sync().next().is_some()
    }

    /// The replication factor, until a reassignment completes.
    pub fn factor(&self) -> usize {
        self.assigned.iter().filter(|id| !self.adding.contains(id)).count()
    }
}

/// The replicas that reassignments are adding, by topic and partition.
#[derive(Debug, Clone, Default)]
pub struct Adding(BTreeMap<String, BTreeMap<i32, Vec<i32>>>);

impl Adding {
    pub(crate) fn new(reassignments: &ListPartitionReassignmentsResponse) -> Adding {
        let mut adding = Adding::default();
        for topic in &reassignments.topics {
            let partitions = adding.0.entry(topic.name.to_string()).or_default();
            for it in &topic.partitions {
                partitions.insert(it.partition_index, it.adding_replicas.iter().map(|id| id.0).collect());
            }
        }
        adding
    }

    /// The reassignments that may concern these topics. While all replicas are in the ISR, it sends no request.
    pub async fn in_topics(client: &Client, topics: &[&Topic]) -> Result<Adding, ClientError> {
        if topics.iter().flat_map(|topic| topic.partitions.values()).all(|it| it.in_sync.len() >= it.replicas.len()) {
            return Ok(Adding::default());
        }
        let side = client.for_controller().await;
        let list = liveness::of_controller_within(TIMEOUT, || elections::with_reassignments(&side, None));
        Ok(Adding::new(&client.unless_denied::<ListPartitionReassignmentsRequest, _>("", list).await?.0))
    }

    /// The number of partitions that are being reassigned.
    pub(crate) fn partitions(&self) -> usize {
        self.0.values().map(BTreeMap::len).sum()
    }

    pub(crate) fn of(&self, topic: &str, partition: i32) -> &[i32] {
        self.0.get(topic).and_then(|partitions| partitions.get(&partition)).map_or(&[], Vec::as_slice)
    }

    /// The replicas of each partition of a topic.
    pub fn replicas<'a>(&'a self, topic: &'a Topic) -> impl Iterator<Item = Replicas<'a>> {
        topic.partitions.iter().map(|(&index, it)| Replicas {
            leader: it.leader,
            assigned: &it.replicas,
            in_sync: &it.in_sync,
            adding: self.of(&topic.name, index),
        })
    }

    /// The largest replication factor of a topic's partitions.
    pub fn replication_factor(&self, topic: &Topic) -> usize {
        self.replicas(topic).map(|it| it.factor()).max().unwrap_or(0)
    }
}
