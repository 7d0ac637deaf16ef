//! The source's brokers, topics and leaders, validated and copied out of a Metadata response.

use std::collections::BTreeMap;
use std::sync::Arc;

use jackdaw_protocol::messages::metadata_response::MetadataResponseTopic;
use jackdaw_protocol::messages::{MetadataResponse, ResponseError};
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

    /// A topic that the response lists without an error.
    pub(crate) fn topic(&self, name: &str) -> Option<&SourceTopic> {
        self.topics.get(name)?.as_ref().ok()
    }

    /// The node id of a partition's leader, if it has one whose address is known.
    pub(crate) fn leader(&self, topic: &str, index: i32) -> Option<i32> {
        let partition = self.topic(topic)?.partitions.get(usize::try_from(index).ok()?)?;
        self.brokers.contains_key(&partition.leader).then_some(partition.leader)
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
    Ok(SourceTopic { id: topic.topic_id, is_internal: topic.is_internal, partitions: partitions.collect() })
}
