//! Builds the response for a [`Listing`]: as the codec's message, or as bytes from cached encodings of its topics.

use std::sync::Arc;

use bytes::BytesMut;
use jackdaw_broker_core::metadata::names;
use jackdaw_protocol::messages::metadata_response::{
    MetadataResponseBroker, MetadataResponsePartition, MetadataResponseTopic,
};
use jackdaw_protocol::messages::{BrokerId, Encodable, MetadataResponse, ResponseError, StrBytes};
use jackdaw_protocol::splice::Appender;
use jackdaw_protocol::wire::Writer;

use super::listing::{CLUSTER_OPERATIONS_IN, Listed, Listing};
use crate::api::Context;
use crate::api::shared::topology::{self, Brokers, NO_LEADER, OPERATIONS_NOT_ASKED};
use crate::cluster::metadata_cache::Variant;
use crate::metrics::requests::ErrorCounts;
use crate::net::Outgoing;
use crate::topics::Topic;

const LISTENER_NOT_FOUND_SINCE: i16 = 6;
const FLEXIBLE_SINCE: i16 = 9;
const ERROR_CODE_SINCE: i16 = 13;

/// The response as the codec's message.
pub(super) fn message(listing: Listing, ctx: &Context<'_>) -> MetadataResponse {
    let (brokers, takes_writes) = (Brokers::of(ctx, &listing.registry.image), ctx.broker.topics.takes_writes());
    let topic = |listed| match listed {
        Listed::Found { topic, operations } => {
            found(&brokers, &topic, takes_writes, ctx.api_version).with_topic_authorized_operations(operations)
        }
        Listed::Failed(topic) => *topic,
    };
    without_topics(&brokers, &listing, ctx).with_topics(listing.topics.into_iter().map(topic).collect())
}

fn without_topics(brokers: &Brokers, listing: &Listing, ctx: &Context<'_>) -> MetadataResponse {
    let broker = |node: topology::Node| {
        MetadataResponseBroker::default()
            .with_node_id(BrokerId(node.id))
            .with_host(node.host)
            .with_port(node.port)
            .with_rack(node.rack)
    };
    MetadataResponse::default()
        .with_brokers(brokers.listed().into_iter().map(broker).collect())
        .with_cluster_id(Some(StrBytes::from_string(ctx.broker.cluster_id().to_owned())))
        .with_controller_id(brokers.controller(ctx.broker.channel.controller_id()))
        .with_cluster_authorized_operations(listing.cluster_operations)
}

fn found(brokers: &Brokers, topic: &Topic, takes_writes: bool, version: i16) -> MetadataResponseTopic {
    let error = |error: Option<ResponseError>| match error {
        None => 0,
        // A client that old does not know the error.
        Some(ResponseError::ListenerNotFound) if version < LISTENER_NOT_FOUND_SINCE => {
            ResponseError::LeaderNotAvailable.code()
        }
        Some(error) => error.code(),
    };
    let partition = |(index, image)| {
        let mut view = topology::view(brokers, topic, index, image, takes_writes);
        if view.awaits_log {
            // A producer that waits for a leader sends nothing that would be rejected, so its first batches stay in order.
            (view.error, view.leader) = (Some(ResponseError::LeaderNotAvailable), BrokerId(NO_LEADER));
        }
        if version == 0 && !view.offline.is_empty() {
            // Clients of Kafka 0.8 look each replica up in the list of brokers, and fail if it is missing.
            view.replicas.retain(|id| !view.offline.contains(id));
            view.isr.retain(|id| !view.offline.contains(id));
            view.error.get_or_insert(ResponseError::ReplicaNotAvailable);
        }
        MetadataResponsePartition::default()
            .with_error_code(error(view.error))
            .with_partition_index(index as i32)
            .with_leader_id(view.leader)
            .with_leader_epoch(view.leader_epoch)
            .with_replica_nodes(view.replicas)
            .with_isr_nodes(view.isr)
            .with_offline_replicas(view.offline)
    };
    MetadataResponseTopic::default()
        .with_name(Some(topology::topic_name(topic.name())))
        .with_topic_id(topic.id())
        .with_is_internal(names::is_internal(topic.name()))
        .with_partitions(topic.image.partitions.iter().enumerate().map(partition).collect())
}

/// A response whose topics are encoded already. It writes the same bytes as the codec does for [`message`].
pub(super) struct Pieces {
    version: i16,
    without_topics: MetadataResponse,
    /// Each with the client's authorized operations, which are not cached.
    topics: Vec<(Arc<[u8]>, i32)>,
    topic_bytes: usize,
    errors: ErrorCounts,
}

impl Pieces {
    /// Encodes the topics that are not cached, and caches them.
    pub(super) fn of(listing: &Listing, ctx: &Context<'_>) -> Result<Pieces, String> {
        let (version, cache) = (ctx.api_version, &ctx.broker.metadata_cache);
        let (brokers, takes_writes) = (Brokers::of(ctx, &listing.registry.image), ctx.broker.topics.takes_writes());
        let (alive, unreachable) = brokers.liveness();
        let variant =
            Variant { version: first_with_same_topics(version), alive, unreachable, shows_elr: brokers.shows_elr() };
        cache.evict_deleted(&listing.registry.image);
        let cached = cache.entries(&variant);
        // A directory goes offline without a metadata change, and stays offline. From then on, cached topics could be wrong.
        let uses_cache = ctx.broker.topics.dirs().iter().all(|handle| handle.dir().is_online());
        let mut buffer = BytesMut::new();
        let mut encode = |topic: &MetadataResponseTopic| -> Result<Arc<[u8]>, String> {
            buffer.clear();
            topic.encode(&mut Appender(&mut buffer), version).map_err(|error| not_encoded(version, error))?;
            Ok(buffer[..].into())
        };
        let (mut topics, mut errors) = (Vec::with_capacity(listing.topics.len()), ErrorCounts::default());
        for listed in &listing.topics {
            topics.push(match listed {
                Listed::Failed(topic) => {
                    errors.add(topic.error_code);
                    (encode(topic)?, OPERATIONS_NOT_ASKED)
                }
                Listed::Found { topic, operations } => match cached.get(topic).filter(|_| uses_cache) {
                    Some(bytes) => (bytes.clone(), *operations),
                    None => {
                        let bytes = encode(&found(&brokers, topic, takes_writes, version))?;
                        if uses_cache {
                            cache.insert(&variant, topic, bytes.clone());
                        }
                        (bytes, *operations)
                    }
                },
            });
        }
        let topic_bytes = topics.iter().map(|(bytes, _)| bytes.len()).sum();
        Ok(Pieces { version, without_topics: without_topics(&brokers, listing, ctx), topics, topic_bytes, errors })
    }

    /// The size of the response's body.
    pub(super) fn bytes(&self) -> usize {
        let without_topics = self.without_topics.compute_size(self.version).unwrap_or(0);
        without_topics + self.topic_bytes + self.array_length(self.topics.len()).len() - self.array_length(0).len()
    }

    fn array_length(&self, count: usize) -> Vec<u8> {
        let mut writer = Writer::new(self.version >= FLEXIBLE_SINCE);
        writer.count(Some(count));
        writer.finish()
    }

    /// Appends the response to `out`. The pieces are copied, so that `out` counts all the memory that an unread response holds.
    pub(super) fn write(mut self, throttle_ms: i32, correlation_id: i32, out: &mut Outgoing) -> Result<(), String> {
        let (version, size, is_flexible) = (self.version, self.bytes(), self.version >= FLEXIBLE_SINCE);
        self.without_topics.throttle_time_ms = throttle_ms;
        let mut around = BytesMut::new();
        self.without_topics.encode(&mut Appender(&mut around), version).map_err(|error| not_encoded(version, error))?;
        // After the topics come the cluster's operations, the error code and the tagged fields.
        let after_topics = size_of::<i32>() * usize::from(CLUSTER_OPERATIONS_IN.contains(&version))
            + size_of::<i16>() * usize::from(version >= ERROR_CODE_SINCE)
            + usize::from(is_flexible);
        let (head, tail) = around.split_at(around.len() - after_topics);
        let head = &head[..head.len() - self.array_length(0).len()];
        out.frame(correlation_id, is_flexible, |body| {
            body.reserve(size);
            body.extend_from_slice(head);
            body.extend_from_slice(&self.array_length(self.topics.len()));
            for (bytes, operations) in &self.topics {
                body.extend_from_slice(bytes);
                if *operations != OPERATIONS_NOT_ASKED {
                    // Only versions with this field can request it. It is the last before the topic's tagged fields.
                    let end = body.len() - usize::from(is_flexible);
                    body[end - size_of::<i32>()..end].copy_from_slice(&operations.to_be_bytes());
                }
            }
            body.extend_from_slice(tail);
            Ok::<(), String>(())
        })?;
        out.errors = self.errors;
        out.pause(throttle_ms);
        Ok(())
    }
}

/// The lowest version that encodes a topic as `version` does.
fn first_with_same_topics(version: i16) -> i16 {
    match version {
        1..=4 => 1,
        10..=13 => 10,
        _ => version,
    }
}

fn not_encoded(version: i16, error: impl std::fmt::Display) -> String {
    format!("cannot encode the response in version {version}: {error}")
}
