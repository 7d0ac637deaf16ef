//! The cluster's metadata, merged from the responses of all brokers so that a stale one removes nothing. Pure.

use std::collections::{BTreeMap, BTreeSet};

use jackdaw_client::host_in_address;
use jackdaw_protocol::messages::{BrokerId, MetadataResponse};
use uuid::Uuid;

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct View {
    pub(super) cluster_id: String,
    pub(super) controller: i32,
    /// The live brokers.
    pub(super) brokers: BTreeMap<i32, Broker>,
    pub(super) topics: BTreeMap<String, Topic>,
    /// Topics whose state is unknown, because of an error or because brokers disagree about their id.
    pub(super) uncertain: BTreeSet<String>,
    /// Whether every live broker has contributed and lists the same brokers. Only then is a missing topic known to be
    /// deleted.
    pub(super) complete: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Broker {
    pub(super) host: String,
    pub(super) port: i32,
    pub(super) rack: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Topic {
    pub(super) id: Uuid,
    pub(super) internal: bool,
    /// By index.
    pub(super) partitions: Vec<Partition>,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Partition {
    /// -1 for none.
    pub(super) leader: i32,
    pub(super) leader_epoch: i32,
    pub(super) replicas: Vec<i32>,
    pub(super) isr: Vec<i32>,
}

impl Broker {
    pub(super) fn address(&self) -> String {
        format!("{}:{}", host_in_address(&self.host), self.port)
    }
}

impl View {
    /// The view of one broker.
    pub(super) fn of(response: MetadataResponse) -> View {
        let cluster_id = response.cluster_id.as_deref().unwrap_or_default().to_owned();
        let mut view = View { cluster_id, controller: response.controller_id.0, ..View::default() };
        for broker in response.brokers {
            let rack = broker.rack.as_deref().map(str::to_owned);
            view.brokers.insert(broker.node_id.0, Broker { host: broker.host.to_string(), port: broker.port, rack });
        }
        let ids = |ids: Vec<BrokerId>| ids.into_iter().map(|id| id.0).collect();
        for mut topic in response.topics {
            let Some(name) = topic.name.as_ref().map(|name| name.to_string()) else { continue };
            topic.partitions.sort_by_key(|partition| partition.partition_index);
            let has_gap = topic.partitions.iter().zip(0..).any(|(partition, index)| partition.partition_index != index);
            if topic.error_code != 0 || topic.partitions.is_empty() || has_gap {
                view.uncertain.insert(name);
                continue;
            }
            let partitions = topic.partitions.into_iter().map(|partition| Partition {
                leader: partition.leader_id.0,
                leader_epoch: partition.leader_epoch,
                replicas: ids(partition.replica_nodes),
                isr: ids(partition.isr_nodes),
            });
            let partitions = partitions.collect();
            view.topics.insert(name, Topic { id: topic.topic_id, internal: topic.is_internal, partitions });
        }
        view
    }

    /// Merges the views of one cluster's brokers, given by address. `None` if no live broker is among them.
    ///
    /// A broker is live if most views list it, which excludes a fenced broker that is cut off from the controller. A topic
    /// exists if any live broker lists it, and the highest leader epoch decides a partition's state.
    pub(super) fn merge(mut views: BTreeMap<String, View>) -> Option<View> {
        let mut votes: BTreeMap<(i32, String), (usize, Broker)> = BTreeMap::new();
        for (id, broker) in views.values().flat_map(|view| &view.brokers) {
            votes.entry((*id, broker.address())).or_insert_with(|| (0, broker.clone())).0 += 1;
        }
        let live = votes.into_iter().filter(|(_, (votes, _))| 2 * votes > views.len());
        let brokers: BTreeMap<i32, Broker> = live.map(|((id, _), (_, broker))| (id, broker)).collect();
        let trusted: Vec<View> = brokers.values().filter_map(|broker| views.remove(&broker.address())).collect();
        let complete = trusted.len() == brokers.len() && trusted.iter().all(|view| view.brokers == brokers);
        let mut merged = trusted.into_iter().reduce(View::absorb)?;
        merged.topics.retain(|name, _| !merged.uncertain.contains(name));
        Some(View { brokers, complete, ..merged })
    }

    fn absorb(mut self, other: View) -> View {
        self.uncertain.extend(other.uncertain);
        for (name, theirs) in other.topics {
            let Some(ours) = self.topics.get_mut(&name) else {
                self.topics.insert(name, theirs);
                continue;
            };
            if ours.id != theirs.id {
                self.uncertain.insert(name);
                continue;
            }
            for (index, partition) in theirs.partitions.into_iter().enumerate() {
                match ours.partitions.get_mut(index) {
                    Some(known) if known.leader_epoch >= partition.leader_epoch => {}
                    Some(known) => *known = partition,
                    None => ours.partitions.push(partition),
                }
            }
        }
        self
    }
}

#[cfg(test)]
mod tests;
