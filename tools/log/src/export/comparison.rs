//! Compares what an export would write with the metadata of both clusters. Pure.

use std::collections::BTreeMap;

use uuid::Uuid;

use super::{Destination, Topics};
use crate::plan::CONSUMER_OFFSETS;
use crate::retention::{self, Settings};

/// The metadata in the data directories.
pub struct Metadata {
    /// The nodes that the directories belong to.
    pub nodes: Vec<i32>,
    pub topics: BTreeMap<String, TopicMetadata>,
    /// The dynamic settings that apply to the broker.
    pub broker_settings: Settings,
}

/// One topic in the metadata.
pub struct TopicMetadata {
    pub id: Uuid,
    /// The brokers of each partition.
    pub replicas: Vec<Vec<i32>>,
    pub configs: Settings,
}

/// A note for each topic of which partitions are missing.
#[derive(Default)]
pub(super) struct Missing {
    pub(super) lost: Vec<String>,
    /// Only other brokers have these partitions. A cluster can be exported one broker at a time.
    pub(super) on_other_brokers: Vec<String>,
}

impl Metadata {
    fn is_on_other_brokers(&self, topic: &str, partition: usize) -> bool {
        let replicas = self.topics.get(topic).and_then(|topic| topic.replicas.get(partition));
        replicas.is_some_and(|replicas| !replicas.iter().any(|broker| self.nodes.contains(broker)))
    }
}

/// The selected topics of which the data directories lack partitions.
pub(super) fn missing_partitions(
    topics: &Topics<'_>,
    metadata: Option<&Metadata>,
    is_selected: &dyn Fn(&str) -> bool,
) -> Missing {
    let mut counts = BTreeMap::new();
    for (topic, found) in topics {
        counts.insert(*topic, found.iter().map(|one| one.partition as usize + 1).max().unwrap_or(0));
    }
    let known = metadata.into_iter().flat_map(|metadata| &metadata.topics).filter(|(name, _)| is_selected(name));
    counts.extend(known.map(|(name, topic)| (name.as_str(), topic.replicas.len())));
    let mut notes = Missing::default();
    for (topic, count) in counts {
        let id = metadata.and_then(|metadata| Some(metadata.topics.get(topic)?.id));
        let found = topics.get(topic).into_iter().flatten().filter(|one| one.id.zip(id).is_none_or(|(a, b)| a == b));
        let found: Vec<usize> = found.map(|one| one.partition as usize).collect();
        let missing: Vec<usize> = (0..count).filter(|it| !found.contains(it)).collect();
        if !missing.is_empty() {
            let is_elsewhere =
                metadata.is_some_and(|it| missing.iter().all(|index| it.is_on_other_brokers(topic, *index)));
            let notes = if is_elsewhere { &mut notes.on_other_brokers } else { &mut notes.lost };
            let missing: Vec<String> = missing.iter().map(ToString::to_string).collect();
            notes.push(format!(
                "found {} partitions of topic {topic}, but it has at least {count} (missing: {}): add the other data \
                 directories with --data-dir",
                found.len(),
                missing.join(", ")
            ));
        }
    }
    notes
}

/// The retention settings of a topic in Jackdaw, without defaults. `file` has the broker's static settings.
pub(super) fn retention_of(topic: &str, metadata: Option<&Metadata>, file: Option<&Settings>) -> Option<Settings> {
    let metadata = metadata?;
    Some(retention::configured(Some(&metadata.topics.get(topic)?.configs), &[Some(&metadata.broker_settings), file]))
}

/// The topics whose settings in Kafka delete records that Jackdaw keeps.
pub(super) fn shorter_retention(ours: &BTreeMap<&str, Settings>, destination: &Destination) -> Vec<String> {
    let mut notes = Vec::new();
    for (topic, ours) in ours.iter().filter(|_| destination.is_kafkas) {
        let kafkas = destination.image.as_ref().map(|image| image.retention(topic, destination.node_id, None));
        let kafkas = retention::with_defaults(kafkas.unwrap_or_default());
        let mut needed = retention::with_defaults(ours.clone());
        needed.retain(|name, value| retention::deletes_more(name, &kafkas[name], value));
        if !needed.is_empty() {
            notes.push(format!(
                "Kafka may delete records of topic {topic} that Jackdaw keeps: before the export, set {} on the topic \
                 in Kafka (kafka-configs.sh)",
                retention::list(&needed)
            ));
        }
    }
    notes
}

/// A committed offset is stored with its topic's id, and Kafka can ignore it for a topic with another one.
pub(super) fn offsets_of_other_ids(topics: &Topics<'_>, ids: &BTreeMap<&str, Uuid>) -> Vec<String> {
    let changed = topics.iter().filter(|(topic, found)| !super::is_internal(topic) && found[0].id != Some(ids[*topic]));
    let changed: Vec<&str> = changed.map(|(topic, _)| *topic).collect();
    if changed.is_empty() || !topics.contains_key(CONSUMER_OFFSETS) {
        return Vec::new();
    }
    vec![format!(
        "Kafka may ignore the committed offsets of {}, because these topics get other ids: read the offsets with \
         `jackdaw group describe`, and set them in Kafka with kafka-consumer-groups.sh --reset-offsets",
        changed.join(", ")
    )]
}
