//! Translates the topic ids of OffsetFetch 10 to the names under which offsets are stored, and back.

use std::collections::HashMap;
use std::sync::Arc;

use jackdaw_broker_core::group::shard::FetchedOffset;
use jackdaw_protocol::messages::offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics};
use jackdaw_protocol::messages::offset_fetch_response::{OffsetFetchResponsePartitions, OffsetFetchResponseTopics};
use jackdaw_security::acl::Operation;
use uuid::Uuid;

use super::{FetchedPartitions, topics_of_group};
use crate::api::Context;
use crate::api::shared::group::wire;
use crate::broker::Broker;

const TOPIC_IDS_SINCE: i16 = 10;

/// The topic ids for the response about one group.
pub(super) enum TopicIds {
    /// The request is for all topics, whose ids are looked up once the offsets are read.
    All(Arc<Broker>),
    /// The request lists its topics.
    Listed { by_name: HashMap<Arc<str>, Uuid>, rejected: Vec<OffsetFetchResponseTopics> },
}

impl TopicIds {
    /// Fills in the names of the group's topics, and removes the topics that are unknown or not authorized. Returns `None` for
    /// versions without topic ids.
    pub(super) fn resolve(ctx: &Context<'_>, group: &mut OffsetFetchRequestGroup) -> Option<TopicIds> {
        if ctx.api_version < TOPIC_IDS_SINCE {
            return None;
        }
        let Some(topics) = &mut group.topics else { return Some(TopicIds::All(ctx.broker.clone())) };
        let (mut by_name, mut rejected) = (HashMap::new(), Vec::new());
        topics.retain_mut(|topic| match ctx.authorized_topic_by_id(Operation::Describe, topic.topic_id) {
            Ok(known) => {
                topic.name = wire(known.name()).into();
                by_name.insert(known.name().clone(), topic.topic_id);
                true
            }
            Err(failure) => {
                rejected.push(with_error(topic, failure.error.code()));
                false
            }
        });
        Some(TopicIds::Listed { by_name, rejected })
    }

    /// The topics of the response. A topic that no longer exists has no id, so a request for all topics omits it.
    pub(super) fn topics(self, mut fetched: FetchedPartitions) -> Vec<OffsetFetchResponseTopics> {
        let id_of = |name: &str| match &self {
            TopicIds::All(broker) => broker.topics.topic(name).map(|topic| topic.id()),
            TopicIds::Listed { by_name, .. } => by_name.get(name).copied(),
        };
        // The topic may have been recreated while the request waited.
        for (name, _, offset) in &mut fetched {
            if matches!(offset, Ok(FetchedOffset::Committed(value)) if value.is_of_another(id_of(name))) {
                *offset = Ok(FetchedOffset::Missing);
            }
        }
        let with_id = |topic: OffsetFetchResponseTopics| id_of(&topic.name).map(|id| topic.with_topic_id(id));
        let mut topics: Vec<_> = topics_of_group(fetched).into_iter().filter_map(with_id).collect();
        if let TopicIds::Listed { rejected, .. } = self {
            topics.extend(rejected);
        }
        topics
    }
}

fn with_error(topic: &OffsetFetchRequestTopics, code: i16) -> OffsetFetchResponseTopics {
    let partition = |index: &i32| {
        let partition = OffsetFetchResponsePartitions::default().with_partition_index(*index);
        partition.with_committed_offset(-1).with_error_code(code)
    };
    let partitions = topic.partition_indexes.iter().map(partition).collect();
    OffsetFetchResponseTopics::default().with_topic_id(topic.topic_id).with_partitions(partitions)
}
