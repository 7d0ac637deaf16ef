//! The source's brokers, topics and leaders, validated and copied out of a Metadata response.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use jackdaw_protocol::messages::metadata_response::MetadataResponseTopic;
use jackdaw_protocol::messages::{MetadataResponse, ResponseError};
use jackdaw_security::acl::Operation;
use uuid::Uuid;

use super::SourceError;

/// One Metadata response of the source.
#[derive(Clone, Debug, Default)]
pub(crate) struct SourceMetadata {
    pub(crate) cluster_id: String,
    /// Host and port by node id.
    pub(crate) brokers: BTreeMap<i32, (String, u16)>,
    /// A topic that was requested by name may have an error, such as UNKNOWN_TOPIC_OR_PARTITION.
    pub(crate) topics: BTreeMap<Arc<str>, Result<SourceTopic, ResponseError>>,
}

/// A topic of the source.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SourceTopic {
    /// Nil if the source assigns no topic ids, as with an `inter.broker.protocol.version` below 2.8.
    pub(crate) id: Uuid,
    pub(crate) is_internal: bool,
    /// The most replicas of a partition.
    pub(crate) replication_factor: usize,
    /// A bit for each operation that the principal may perform; negative if they were not requested.
    authorized_operations: i32,
    /// By partition index.
    pub(crate) partitions: Vec<SourcePartition>,
}

/// A partition of the source.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SourcePartition {
    /// The leader's node id, or -1.
    pub(crate) leader: i32,
    /// -1 if the source does not report it.
    pub(crate) leader_epoch: i32,
}

impl SourceTopic {
    /// Whether [`Source::permissions`](super::Source::permissions) has reported that the principal lacks this one.
    pub(crate) fn denies(&self, operation: Operation) -> bool {
        u32::try_from(self.authorized_operations).is_ok_and(|allowed| allowed != 0 && allowed & operation.bit() == 0)
    }

    /// Whether this is not the topic that had the id `known`. Without topic ids that cannot be detected.
    pub(crate) fn replaces(&self, known: Uuid) -> bool {
        !self.id.is_nil() && !known.is_nil() && self.id != known
    }
}

impl SourceMetadata {
    pub(super) fn new(response: MetadataResponse) -> Result<SourceMetadata, SourceError> {
        SourceError::check("Metadata", response.error_code)?;
        let brokers = response.brokers.iter();
        let brokers =
            brokers.filter_map(|it| Some((it.node_id.0, (it.host.to_string(), u16::try_from(it.port).ok()?))));
        let brokers: BTreeMap<_, _> = brokers.collect();
        // A broker responds like this during its startup, when it knows no topic either.
        if brokers.is_empty() {
            return Err(SourceError::Unavailable("the source lists no brokers; it may be starting".to_owned()));
        }
        let topics = response.topics.iter().filter_map(|it| Some((Arc::from(it.name.as_ref()?.as_str()), topic(it))));
        let cluster_id = response.cluster_id.as_deref().unwrap_or_default().to_owned();
        Ok(SourceMetadata { cluster_id, brokers, topics: topics.collect() })
    }

    /// `HOST:PORT` of each broker, sorted.
    pub(crate) fn addresses(&self) -> Vec<String> {
        let address = |(host, port): &(String, u16)| match host.contains(':') {
            true => format!("[{host}]:{port}"),
            false => format!("{host}:{port}"),
        };
        self.brokers.values().map(address).collect::<BTreeSet<_>>().into_iter().collect()
    }

    /// Combines the responses of two brokers to one request, and returns whether `other` is the newer one. A broker that
    /// has lost its controller responds without an error, and only its lower leader epochs reveal it.
    pub(super) fn merge(&mut self, other: SourceMetadata) -> bool {
        match (self.has_higher_epoch(&other), other.has_higher_epoch(self)) {
            (true, false) => {}
            (false, true) => {
                *self = other;
                return true;
            }
            _ => self.unite(other),
        }
        false
    }

    fn has_higher_epoch(&self, other: &SourceMetadata) -> bool {
        let pairs = self.topics.iter().filter_map(|(name, topic)| Some((topic.as_ref().ok()?, other.topic(name)?)));
        let same = pairs.filter(|(ours, theirs)| ours.id == theirs.id);
        let mut partitions = same.flat_map(|(ours, theirs)| ours.partitions.iter().zip(&theirs.partitions));
        partitions.any(|(ours, theirs)| ours.leader_epoch > theirs.leader_epoch)
    }

    /// Keeps every topic and partition that either response has, for when neither is known to be newer.
    fn unite(&mut self, other: SourceMetadata) {
        for (name, theirs) in other.topics {
            let Ok(theirs) = theirs else { continue };
            let united = match self.topics.remove(&name) {
                Some(Ok(ours)) if ours.replaces(theirs.id) => Err(ResponseError::InconsistentTopicId),
                Some(Err(error @ ResponseError::InconsistentTopicId)) => Err(error),
                Some(Ok(mut ours)) => {
                    for (index, partition) in theirs.partitions.into_iter().enumerate() {
                        match ours.partitions.get_mut(index) {
                            Some(known) if known.leader_epoch < partition.leader_epoch => *known = partition,
                            Some(_) => {}
                            None => ours.partitions.push(partition),
                        }
                    }
                    Ok(ours)
                }
                Some(Err(_)) | None => Ok(theirs),
            };
            self.topics.insert(name, united);
        }
    }

    /// A topic that the response lists without an error.
    pub(crate) fn topic(&self, name: &str) -> Option<&SourceTopic> {
        self.topics.get(name)?.as_ref().ok()
    }
}

fn topic(topic: &MetadataResponseTopic) -> Result<SourceTopic, ResponseError> {
    if let Some(error) = ResponseError::try_from_code(topic.error_code) {
        return Err(error);
    }
    let mut listed: Vec<_> = topic.partitions.iter().collect();
    listed.sort_unstable_by_key(|partition| partition.partition_index);
    // A broker may know only some partitions of a topic that is being created.
    if listed.is_empty() || !listed.iter().zip(0..).all(|(partition, index)| partition.partition_index == index) {
        return Err(ResponseError::LeaderNotAvailable);
    }
    let partitions = listed.iter().map(|it| SourcePartition { leader: it.leader_id.0, leader_epoch: it.leader_epoch });
    Ok(SourceTopic {
        id: topic.topic_id,
        is_internal: topic.is_internal,
        replication_factor: listed.iter().map(|it| it.replica_nodes.len()).max().unwrap_or(0),
        authorized_operations: topic.topic_authorized_operations,
        partitions: partitions.collect(),
    })
}
