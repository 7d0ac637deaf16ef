//! What a cluster looks like: its brokers, its partitions with their sizes, and what is moving.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use jackdaw_admin::members::{Broker, Members, members, reassignments};
use jackdaw_admin::{balancer, liveness};
use jackdaw_client::{Client, ClientError, Topic};
use jackdaw_protocol::messages::{BrokerId, DescribeLogDirsRequest, ListPartitionReassignmentsResponse};
use jackdaw_terminal::output;

use super::plan::{Move, Node, Part, Reason};

/// Brokers and partitions, as plans need them.
pub struct Layout {
    pub(crate) members: Members,
    pub nodes: Vec<Node>,
    pub parts: Vec<Part>,
    pub topics: BTreeMap<String, Topic>,
    /// Brokers that are not fenced and do not answer all the same, and why.
    pub silent: BTreeMap<i32, ClientError>,
    /// The brokers with logs of topics that the principal cannot describe.
    with_hidden_logs: BTreeSet<i32>,
    /// What is under way already; in `parts` it has arrived. Filled by [`to_plan`].
    pub(crate) moving: Vec<Move>,
}

impl Layout {
    /// The reassignments in progress that remove a replica from the broker.
    pub fn leaving(&self, id: i32) -> impl Iterator<Item = &Move> {
        self.moving.iter().filter(move |it| it.from.contains(&id) && !it.to.contains(&id))
    }

    /// Why a drain would not empty the broker, if so.
    pub async fn hidden_replicas(&self, client: &Client, id: i32) -> Result<Option<String>, ClientError> {
        let count = liveness::of_controller(self.silent.is_empty(), || balancer::replica_count(client, id)).await?;
        let has_hidden = self.with_hidden_logs.contains(&id) || count > Some(visible_replicas(&self.topics, id));
        let cause = "that are very new, or that you may not describe; drain it again with that permission";
        Ok(has_hidden.then(|| format!("broker {id} keeps its replicas of topics {cause}")))
    }
}

pub(crate) fn visible_replicas(topics: &BTreeMap<String, Topic>, broker: i32) -> usize {
    topics.values().flat_map(|topic| topic.partitions.values()).filter(|it| it.replicas.contains(&broker)).count()
}

/// Asks who holds what. Of a broker that does not say what it holds, the sizes come from the other replicas.
pub(crate) async fn layout(client: &Client) -> Result<Layout, ClientError> {
    let members = members(client).await?;
    let topics = client.topics().await?;
    let silent = liveness::silent(client, &members.active()).await;
    let sizes = sizes(client, &members, &silent).await?;
    let is_open = |broker: &Broker| !broker.fenced && !silent.contains_key(&broker.id);
    let node =
        |broker: &Broker| Node { id: broker.id, rack: broker.rack.clone(), open: is_open(broker), ..Node::default() };
    let nodes = members.brokers.iter().map(node).collect();
    let mut parts = Vec::new();
    for topic in topics.values() {
        let (name, sizes) = (Arc::<str>::from(topic.name.as_str()), sizes.get(&topic.name));
        for (&index, partition) in &topic.partitions {
            let of = |replica: &i32| sizes?.get(&(*replica, index)).copied();
            let bytes = partition.replicas.iter().filter_map(of).max();
            parts.push(Part {
                topic: name.clone(),
                index,
                replicas: partition.replicas.clone(),
                bytes,
                ..Part::default()
            });
        }
    }
    let hidden = sizes.iter().filter(|(topic, _)| !topics.contains_key(*topic));
    let with_hidden_logs = hidden.flat_map(|(_, sizes)| sizes.keys().map(|(broker, _)| *broker)).collect();
    Ok(Layout { with_hidden_logs, members, nodes, parts, topics, silent, moving: Vec::new() })
}

/// The same to make a plan with: a moving replica counts as arrived, and a broker that does not answer gets nothing.
pub async fn to_plan(client: &Client) -> Result<Layout, ClientError> {
    let mut layout = layout(client).await?;
    for (id, error) in &layout.silent {
        output::complain(&format!("broker {id} is not responding and gets no new replicas: {error}"));
    }
    let ongoing = liveness::of_controller(layout.silent.is_empty(), || reassignments(client)).await?;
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
        Some(Move { topic: part.topic.clone(), index: part.index, from, to, bytes, reason: Reason::Requested })
    });
    arrived.collect()
}

/// The bytes of each replica, by topic, and then by broker and partition.
pub(crate) type Sizes = HashMap<String, BTreeMap<(i32, i32), u64>>;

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
            let sizes = sizes.entry(topic.name.to_string()).or_default();
            for partition in topic.partitions.iter().filter(|partition| !partition.is_future_key) {
                let Ok(bytes) = u64::try_from(partition.partition_size) else { continue };
                sizes.insert((broker.id, partition.partition_index), bytes);
            }
        }
    }
    Ok(sizes)
}

#[cfg(test)]
mod tests;
