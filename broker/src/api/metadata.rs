//! Metadata, 0 to 13: brokers, topics, leaders; creates topics that clients mention (`auto.create.topics.enable`).
//!
//! Version notes: in 0 an empty list means all topics, from 1 on null does; 1 adds the controller, racks and internal
//! topics, 2 the cluster id, 4 the flag against auto-creation (before, it is taken as given), 5 offline replicas, 7
//! leader epochs, 8 allowed operations, 10 topic ids, 12 topics asked by id; 13 a top-level error (KIP-1102).
//!
//! A topic that is created on the way is answered as unknown, as Kafka does; the client's next request finds it.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use jackdaw_broker_core::limits::{LARGE_RESPONSE_BYTES, UNSENT_RESPONSES};
use jackdaw_broker_core::metadata::catalog::{CreateTopic, CreateTopicError};
use jackdaw_broker_core::metadata::names;
use jackdaw_protocol::messages::metadata_request::MetadataRequestTopic;
use jackdaw_protocol::messages::metadata_response::{
    MetadataResponseBroker, MetadataResponsePartition, MetadataResponseTopic,
};
use jackdaw_protocol::messages::{
    BrokerId, CreateTopicsRequest, Encodable, EnvelopeRequest, MetadataRequest, MetadataResponse, Request,
    ResponseError, StrBytes, TopicName,
};
use jackdaw_security::acl::{Operation, ResourceType};
use uuid::Uuid;

use super::shared::forward;
use super::shared::group::ensure_topic;
use super::shared::throttle::MutationQuota;
use super::shared::topology::{self, Brokers, OPERATIONS_NOT_ASKED};
use super::{Context, Handler, Reply};
use crate::control_plane::auto_create;
use crate::net::{unsent_below, unsent_bytes};
use crate::topics::{Registry, Topic};

const TOPICS_BY_ID_SINCE: i16 = 12;
const LISTENER_NOT_FOUND_SINCE: i16 = 6;
/// The cluster's allowed operations moved to DescribeCluster in version 11.
const CLUSTER_OPERATIONS_IN: std::ops::RangeInclusive<i16> = 8..=10;
const NO_MEMORY: &str =
    "no memory for a large Metadata response: unread responses fill the memory that admin.response.max.bytes allows";

impl Handler for MetadataRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<MetadataResponse> {
        let budget = ctx.broker.config().memory.response_bytes.saturating_mul(UNSENT_RESPONSES);
        if unsent_bytes() < budget {
            return Reply::Now(respond(self, ctx));
        }
        // A waiting request stays in memory too.
        if is_large(&self, ctx.api_version) {
            return Reply::Close(NO_MEMORY.to_owned());
        }
        let response = respond(self.clone(), ctx);
        if is_large(&response, ctx.api_version) { respond_later(self, budget, ctx) } else { Reply::Now(response) }
    }
}

fn is_large(message: &impl Encodable, version: i16) -> bool {
    message.compute_size(version).is_ok_and(|size| size > LARGE_RESPONSE_BYTES)
}

/// Builds a large response once the unread responses are below `budget`. Clients would take a partial response for the
/// whole, and only version 13 has a top-level error, so the connection is closed if the wait times out.
///
/// The API is exclusive: otherwise responses that are queued after this one could hold the memory that it waits for.
fn respond_later(request: MetadataRequest, budget: usize, ctx: &Context<'_>) -> Reply<MetadataResponse> {
    let (broker, connection, client_id) = (ctx.broker.clone(), ctx.connection.clone(), ctx.client_id.cloned());
    let (api_key, api_version) = (ctx.api_key, ctx.api_version);
    let timeout = Duration::from_millis(broker.config().request_timeout_ms);
    Reply::later(async move {
        if tokio::time::timeout(timeout, unsent_below(budget)).await.is_err() {
            broker.connections.close(connection.id, NO_MEMORY);
            // The connection drops this future when it closes.
            std::future::pending::<()>().await;
        }
        let client_id = client_id.as_ref();
        respond(request, &Context { broker: &broker, connection: &connection, client_id, api_key, api_version })
    })
}

fn respond(request: MetadataRequest, ctx: &Context<'_>) -> MetadataResponse {
    let topic_operations = request.include_topic_authorized_operations;
    let cluster_operations =
        request.include_cluster_authorized_operations && CLUSTER_OPERATIONS_IN.contains(&ctx.api_version);
    let mut topics = topics(request, ctx);
    for topic in topics.iter_mut().filter(|topic| topic_operations && topic.error_code == 0) {
        let name = topic.name.as_ref().map_or("", |name| name.as_str());
        topic.topic_authorized_operations = ctx.operations(ResourceType::Topic, name);
    }
    let brokers = Brokers::of(ctx, &ctx.broker.topics.image());
    let broker = |node: topology::Node| {
        MetadataResponseBroker::default()
            .with_node_id(BrokerId(node.id))
            .with_host(node.host)
            .with_port(node.port)
            .with_rack(node.rack)
    };
    MetadataResponse::default()
        .with_brokers(brokers.alive().into_iter().map(broker).collect())
        .with_cluster_id(Some(StrBytes::from_string(ctx.broker.cluster_id().to_owned())))
        .with_controller_id(brokers.controller(ctx.broker.channel.controller_id()))
        .with_topics(topics)
        .with_cluster_authorized_operations(if cluster_operations {
            ctx.cluster_operations()
        } else {
            OPERATIONS_NOT_ASKED
        })
}

fn topics(request: MetadataRequest, ctx: &Context<'_>) -> Vec<MetadataResponseTopic> {
    let registry = ctx.broker.topics.registry();
    let found = finder(ctx, &registry);
    let asked = match request.topics {
        Some(asked) if !(asked.is_empty() && ctx.api_version == 0) => asked,
        _ => return registry.topics().filter(|topic| is_seen(ctx, topic)).map(&found).collect(),
    };
    let needs_ids = |topic: &MetadataRequestTopic| topic.name.is_none() || !topic.topic_id.is_nil();
    if ctx.api_version < TOPICS_BY_ID_SINCE && asked.iter().any(needs_ids) {
        let refuse = |name: Option<TopicName>| failed(name.unwrap_or_default(), ResponseError::InvalidRequest);
        return asked.into_iter().map(|topic| refuse(topic.name)).collect();
    }
    if asked.iter().any(|topic| !topic.topic_id.is_nil()) {
        let ids: HashSet<Uuid> = asked.iter().map(|topic| topic.topic_id).filter(|id| !id.is_nil()).collect();
        let seen = |id| registry.topic_by_id(id).filter(|topic| is_seen(ctx, topic));
        return ids.into_iter().map(|id| seen(id).map_or_else(|| unknown_id(id), &found)).collect();
    }
    let may_create = request.allow_auto_topic_creation && ctx.broker.config().auto_create_topics_enable;
    let mut seen = HashSet::with_capacity(asked.len());
    let names = asked.into_iter().filter_map(|topic| topic.name).filter(|name| seen.insert(name.clone()));
    let (mut names, mut denied): (Vec<_>, Vec<_>) =
        names.partition(|name| ctx.is_allowed(Operation::Describe, ResourceType::Topic, name));
    if may_create {
        let may_be_told = |name: &TopicName| {
            registry.topic(name).is_some() || ctx.is_allowed_here_or_everywhere(Operation::Create, name)
        };
        denied.extend(names.extract_if(.., |name| !may_be_told(name)));
    }
    let mut topics = by_name(names, &registry, found, may_create, ctx);
    topics.extend(denied.into_iter().map(|name| failed(name, ResponseError::TopicAuthorizationFailed)));
    topics
}

/// Whether the client may know of a topic that it did not name.
fn is_seen(ctx: &Context<'_>, topic: &Topic) -> bool {
    ctx.would_be_allowed(Operation::Describe, ResourceType::Topic, topic.name())
}

fn by_name(
    names: Vec<TopicName>,
    registry: &Registry,
    found: impl Fn(&Arc<Topic>) -> MetadataResponseTopic,
    may_create: bool,
    ctx: &Context<'_>,
) -> Vec<MetadataResponseTopic> {
    let is_missing = |name: &&TopicName| registry.topic(name).is_none();
    let missing: Vec<&TopicName> = names.iter().filter(is_missing).collect();
    let mut coordinators = None;
    if may_create && missing.iter().any(|name| name.as_str() == names::CONSUMER_OFFSETS) {
        // Why it could not be made is in the log; the client hears that it is not there.
        let _ = ensure_topic(ctx);
        coordinators = ctx.broker.topics.topic(names::CONSUMER_OFFSETS);
    }
    // Internal topics have settings of their own, which only their coordinators know.
    let missing: Vec<String> =
        missing.into_iter().filter(|name| !names::is_internal(name)).map(|name| name.to_string()).collect();
    let mut created = if may_create && !missing.is_empty() { auto_create(missing, ctx) } else { HashMap::new() };
    let known = |name: &str| registry.topic(name).or(coordinators.as_ref().filter(|topic| **topic.name() == *name));
    let answer = |name: TopicName| match (known(&name), created.remove(name.as_str())) {
        (Some(topic), _) => found(topic),
        // Clients have come to count on it: rust-rdkafka tests that a first message can time out meanwhile.
        (None, Some(Ok(_))) => failed(name, ResponseError::UnknownTopicOrPartition),
        (None, _) if names::check(&name).is_err() => failed(name, ResponseError::InvalidTopicException),
        (None, Some(Err(error))) => {
            // Clients ask again after this code, and give up on others, though brokers may come, or room.
            auto_create::tell_not_made(ctx.broker, &name, &error);
            failed(name, ResponseError::UnknownTopicOrPartition)
        }
        (None, None) => failed(name, ResponseError::UnknownTopicOrPartition),
    };
    names.into_iter().map(answer).collect()
}

/// Creates topics, charged to the client's `controller_mutation_rate`. Those beyond the quota, and those left to another
/// controller, have no result: the client retries.
fn auto_create(mut topics: Vec<String>, ctx: &Context<'_>) -> HashMap<String, Result<Arc<Topic>, CreateTopicError>> {
    let (broker, mut quota) = (ctx.broker, MutationQuota::strict(ctx));
    if !broker.channel.is_active() {
        topics.retain(|name| names::check(name).is_ok());
        auto_create::ask_with(broker, topics, |request| quota.applies().then(|| as_client(request, ctx)).flatten());
        return HashMap::new();
    }
    let (topics, _over_quota) = quota.admit(topics, |topics| {
        let commands: Vec<CreateTopic> = topics.iter().map(|name| CreateTopic::with_defaults(name)).collect();
        let validated = broker.blocking(|| broker.topics.create(&commands, true)).into_iter();
        validated.map(|topic| topic.map_or(0, |topic| topic.image.partitions.len())).collect()
    });
    let results = broker.blocking(|| broker.topics.auto_create(&topics));
    topics.into_iter().zip(results).collect()
}

/// Wraps a request so that the controller charges it to this client.
fn as_client(request: &CreateTopicsRequest, ctx: &Context<'_>) -> Option<EnvelopeRequest> {
    let (api_key, api_version) = (CreateTopicsRequest::KEY, auto_create::ENVELOPED_VERSION);
    let mut body = BytesMut::new();
    request.encode(&mut body, api_version).ok()?;
    Some(forward::envelope::<CreateTopicsRequest>(&Context { api_key, api_version, ..*ctx }, &body.freeze()))
}

/// Tells of topics that exist.
fn finder(ctx: &Context<'_>, registry: &Registry) -> impl Fn(&Arc<Topic>) -> MetadataResponseTopic + use<> {
    let (version, takes_writes) = (ctx.api_version, ctx.broker.topics.takes_writes());
    let brokers = Brokers::of(ctx, &registry.image);
    move |topic| found(&brokers, topic, takes_writes, version)
}

fn found(brokers: &Brokers, topic: &Arc<Topic>, takes_writes: bool, version: i16) -> MetadataResponseTopic {
    let error = |error: Option<ResponseError>| match error {
        None => 0,
        // A client that old does not know the error.
        Some(ResponseError::ListenerNotFound) if version < LISTENER_NOT_FOUND_SINCE => {
            ResponseError::LeaderNotAvailable.code()
        }
        Some(error) => error.code(),
    };
    let partition = |(index, image)| {
        let view = topology::view(brokers, topic, index, image, takes_writes);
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

fn failed(name: TopicName, error: ResponseError) -> MetadataResponseTopic {
    let internal = names::is_internal(&name);
    MetadataResponseTopic::default().with_error_code(error.code()).with_name(Some(name)).with_is_internal(internal)
}

fn unknown_id(id: Uuid) -> MetadataResponseTopic {
    MetadataResponseTopic::default()
        .with_error_code(ResponseError::UnknownTopicId.code())
        .with_name(None)
        .with_topic_id(id)
}
