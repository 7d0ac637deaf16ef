//! What a cluster looks like: its brokers, its partitions with their sizes, and what is moving.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use jackdaw_protocol::messages::describe_cluster_response::DescribeClusterBroker;
use jackdaw_protocol::messages::list_partition_reassignments_response::OngoingTopicReassignment;
use jackdaw_protocol::messages::{
    BrokerId, DescribeClusterRequest, DescribeLogDirsRequest, ListPartitionReassignmentsRequest,
    ListPartitionReassignmentsResponse,
};

use super::health;
use super::plan::{Move, Node, Part};
use crate::client::{Client, ClientError, Topic, host_in_address};
use crate::output;

const TIMEOUT_MS: i32 = 30_000;
/// From this version on, DescribeCluster tells of brokers that are fenced, too.
const TELLS_FENCED: i16 = 2;

/// One broker.
#[derive(Debug, Clone)]
pub(crate) struct Broker {
    pub(crate) id: i32,
    pub(crate) address: String,
    pub(crate) rack: Option<String>,
    /// Registered, and not heard.
    pub(crate) fenced: bool,
}

impl Broker {
    fn of(told: &DescribeClusterBroker) -> Broker {
        Broker {
            id: told.broker_id.0,
            address: format!("{}:{}", host_in_address(&told.host), told.port),
            rack: told.rack.as_ref().map(ToString::to_string),
            fenced: told.is_fenced,
        }
    }
}

/// The cluster's id, its controller and its brokers.
#[derive(Debug, Clone)]
pub(crate) struct Members {
    pub(crate) cluster_id: String,
    pub(crate) controller: i32,
    pub(crate) brokers: Vec<Broker>,
}

/// Asks who belongs to the cluster.
pub(crate) async fn members(client: &Client) -> Result<Members, ClientError> {
    let tells_fenced = client.any().await?.version::<DescribeClusterRequest>()? >= TELLS_FENCED;
    let request = DescribeClusterRequest::default().with_include_fenced_brokers(tells_fenced);
    let answer = client.ask(&request).await?;
    ClientError::check("cluster", answer.error_code, answer.error_message.as_deref())?;
    let mut brokers: Vec<Broker> = answer.brokers.iter().map(Broker::of).collect();
    brokers.sort_by_key(|broker| broker.id);
    Ok(Members { cluster_id: answer.cluster_id.to_string(), controller: answer.controller_id.0, brokers })
}

/// Brokers and partitions, as plans need them.
pub(crate) struct Layout {
    pub(crate) members: Members,
    pub(crate) nodes: Vec<Node>,
    pub(crate) parts: Vec<Part>,
    pub(crate) topics: BTreeMap<String, Topic>,
    /// Brokers that are not fenced and do not answer all the same, and why.
    pub(crate) silent: BTreeMap<i32, ClientError>,
    /// What is under way already; in `parts` it has arrived. Filled by [`to_plan`].
    pub(crate) moving: Vec<Move>,
}

/// Asks who holds what. Of a broker that does not say what it holds, the sizes come from the other replicas.
pub(crate) async fn layout(client: &Client) -> Result<Layout, ClientError> {
    let members = members(client).await?;
    let topics = client.topics().await?;
    let active = members.brokers.iter().filter(|broker| !broker.fenced).map(|broker| broker.id);
    let silent = health::silent(client, active).await;
    let sizes = sizes(client, &members, &silent).await?;
    let is_open = |broker: &Broker| !broker.fenced && !silent.contains_key(&broker.id);
    let node = |broker: &Broker| Node { id: broker.id, rack: broker.rack.clone(), open: is_open(broker) };
    let nodes = members.brokers.iter().map(node).collect();
    let mut parts = Vec::new();
    for topic in topics.values() {
        let name: Arc<str> = topic.name.as_str().into();
        for (&index, partition) in &topic.partitions {
            let of = |replica: &i32| sizes.get(&(*replica, topic.name.clone(), index)).copied();
            let bytes = partition.replicas.iter().filter_map(of).max();
            parts.push(Part { topic: name.clone(), index, replicas: partition.replicas.clone(), bytes });
        }
    }
    Ok(Layout { members, nodes, parts, topics, silent, moving: Vec::new() })
}

/// The same to make a plan with: a moving replica counts as arrived, and a broker that does not answer gets nothing.
pub(crate) async fn to_plan(client: &Client) -> Result<Layout, ClientError> {
    let mut layout = layout(client).await?;
    for (id, error) in &layout.silent {
        output::complain(&format!("broker {id} is not responding and gets no new replicas: {error}"));
    }
    let ongoing = health::of_controller(layout.silent.is_empty(), async || reassignments(client).await).await?;
    layout.moving = arrive(&mut layout.parts, &ongoing);
    Ok(layout)
}

/// Gives the partitions that are moving the replicas that they will have: until then they have the old ones too, and a plan
/// that began with all of them would keep all of them. Returns the moves.
fn arrive(parts: &mut [Part], ongoing: &ListPartitionReassignmentsResponse) -> Vec<Move> {
    let mut places: HashMap<(&str, i32), _> = HashMap::new();
    for topic in &ongoing.topics {
        places
            .extend(topic.partitions.iter().map(|partition| ((&*topic.name.0, partition.partition_index), partition)));
    }
    let arrived = parts.iter_mut().filter_map(|part| {
        let partition = places.get(&(&*part.topic, part.index))?;
        let without = |leaving: &[BrokerId]| -> Vec<i32> {
            partition.replicas.iter().filter(|id| !leaving.contains(id)).map(|id| id.0).collect()
        };
        let (from, to) = (without(&partition.adding_replicas), without(&partition.removing_replicas));
        part.replicas.clone_from(&to);
        let bytes = part.bytes_to_copy(partition.adding_replicas.len() as u64);
        Some(Move { topic: part.topic.clone(), index: part.index, from, to, bytes })
    });
    arrived.collect()
}

/// Bytes of a partition on a broker.
pub(crate) type Sizes = HashMap<(i32, String, i32), u64>;

/// What each broker holds that is there and not silent.
pub(crate) async fn sizes(
    client: &Client,
    members: &Members,
    silent: &BTreeMap<i32, ClientError>,
) -> Result<Sizes, ClientError> {
    let mut sizes = Sizes::new();
    for broker in members.brokers.iter().filter(|broker| !broker.fenced && !silent.contains_key(&broker.id)) {
        let request = DescribeLogDirsRequest::default().with_topics(None);
        let answer = match client.broker(broker.id).await {
            Ok(connection) => connection.send(&request).await,
            Err(error) => Err(error),
        };
        let answer = match answer {
            // It died just now.
            Err(error) if error.is_retriable() => continue,
            answer => answer?,
        };
        for topic in answer.results.iter().flat_map(|result| &result.topics) {
            for partition in topic.partitions.iter().filter(|partition| !partition.is_future_key) {
                let Ok(bytes) = u64::try_from(partition.partition_size) else { continue };
                sizes.insert((broker.id, topic.name.to_string(), partition.partition_index), bytes);
            }
        }
    }
    Ok(sizes)
}

/// The partitions that are being reassigned.
pub(crate) async fn reassignments(client: &Client) -> Result<ListPartitionReassignmentsResponse, ClientError> {
    let request = ListPartitionReassignmentsRequest::default().with_timeout_ms(TIMEOUT_MS).with_topics(None);
    // Where there is a ZooKeeper, nobody passes it on.
    let answer = client.controller().await?.send(&request).await?;
    ClientError::check("reassignments", answer.error_code, answer.error_message.as_deref())?;
    Ok(answer)
}

/// What is named in an answer of [`reassignments`].
pub(crate) fn named(ongoing: &ListPartitionReassignmentsResponse) -> impl Iterator<Item = (String, i32)> {
    let named = |topic: &OngoingTopicReassignment| {
        let name = topic.name.to_string();
        topic.partitions.iter().map(move |partition| (name.clone(), partition.partition_index)).collect::<Vec<_>>()
    };
    ongoing.topics.iter().flat_map(named)
}

#[cfg(test)]
mod tests;
