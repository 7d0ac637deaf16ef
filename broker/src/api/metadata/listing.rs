//! Selects the topics of a Metadata response: authorizes them, and creates missing ones.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use jackdaw_broker_core::metadata::catalog::{CreateTopic, CreateTopicError};
use jackdaw_broker_core::metadata::names;
use jackdaw_protocol::messages::metadata_request::MetadataRequestTopic;
use jackdaw_protocol::messages::metadata_response::MetadataResponseTopic;
use jackdaw_protocol::messages::{MetadataRequest, ResponseError, TopicName};
use jackdaw_security::acl::{Operation, ResourceType};
use uuid::Uuid;

use crate::api::Context;
use crate::api::shared::forward;
use crate::api::shared::group::ensure_topic;
use crate::api::shared::metadata_share::MetadataShare;
use crate::api::shared::throttle::MutationQuota;
use crate::api::shared::topology::OPERATIONS_NOT_ASKED;
use crate::control_plane::auto_create;
use crate::topics::{Registry, Topic};

const TOPICS_BY_ID_SINCE: i16 = 12;
/// Clients of older versions give up on a topic that is unknown, and retry only after `LEADER_NOT_AVAILABLE`.
const RETRIES_UNKNOWN_TOPIC_SINCE: i16 = 2;
/// The cluster's allowed operations moved to DescribeCluster in version 11.
pub(super) const CLUSTER_OPERATIONS_IN: std::ops::RangeInclusive<i16> = 8..=10;

/// What a response reports, with all authorization done.
pub(super) struct Listing {
    /// The state that the topics were found in.
    pub(super) registry: Arc<Registry>,
    pub(super) topics: Vec<Listed>,
    pub(super) cluster_operations: i32,
}

/// One topic of a response.
pub(super) enum Listed {
    Found { topic: Arc<Topic>, operations: i32 },
    Failed(Box<MetadataResponseTopic>),
}

impl Listing {
    pub(super) fn of(request: &MetadataRequest, ctx: &Context<'_>) -> Listing {
        let registry = ctx.broker.topics.registry();
        let found = |topic: &Arc<Topic>| Listed::Found {
            topic: topic.clone(),
            operations: match request.include_topic_authorized_operations {
                true => ctx.operations(ResourceType::Topic, topic.name()),
                false => OPERATIONS_NOT_ASKED,
            },
        };
        let topics = topics(request, &registry, found, ctx);
        let wants_operations =
            request.include_cluster_authorized_operations && CLUSTER_OPERATIONS_IN.contains(&ctx.api_version);
        let cluster_operations = if wants_operations { ctx.cluster_operations() } else { OPERATIONS_NOT_ASKED };
        Listing { registry, topics, cluster_operations }
    }

    /// The partitions of all listed topics.
    pub(super) fn partitions(&self) -> usize {
        let of = |listed: &Listed| match listed {
            Listed::Found { topic, .. } => topic.image.partitions.len(),
            Listed::Failed(_) => 0,
        };
        self.topics.iter().map(of).sum()
    }
}

/// The topics that a request names; `None` if it is for all topics.
pub(super) fn named(request: &MetadataRequest, version: i16) -> Option<&[MetadataRequestTopic]> {
    request.topics.as_deref().filter(|topics| !(topics.is_empty() && version == 0))
}

fn topics(
    request: &MetadataRequest,
    registry: &Registry,
    found: impl Fn(&Arc<Topic>) -> Listed,
    ctx: &Context<'_>,
) -> Vec<Listed> {
    let Some(asked) = named(request, ctx.api_version) else {
        return registry.topics().filter(|topic| is_seen(ctx, topic)).map(found).collect();
    };
    let needs_ids = |topic: &MetadataRequestTopic| topic.name.is_none() || !topic.topic_id.is_nil();
    if ctx.api_version < TOPICS_BY_ID_SINCE && asked.iter().any(needs_ids) {
        let refuse = |name: Option<TopicName>| failed(name.unwrap_or_default(), ResponseError::InvalidRequest);
        return asked.iter().map(|topic| refuse(topic.name.clone())).collect();
    }
    if asked.iter().any(|topic| !topic.topic_id.is_nil()) {
        let ids: HashSet<Uuid> = asked.iter().map(|topic| topic.topic_id).filter(|id| !id.is_nil()).collect();
        let listed = |id| match registry.topic_by_id(id) {
            Some(topic) if ctx.is_allowed(Operation::Describe, ResourceType::Topic, topic.name()) => found(topic),
            Some(_) => failed_id(id, ResponseError::TopicAuthorizationFailed),
            None => failed_id(id, ResponseError::UnknownTopicId),
        };
        return ids.into_iter().map(listed).collect();
    }
    let may_create = request.allow_auto_topic_creation && ctx.broker.config().auto_create_topics_enable;
    let mut seen = HashSet::with_capacity(asked.len());
    let names = asked.iter().filter_map(|topic| topic.name.as_ref()).filter(|name| seen.insert(*name)).cloned();
    let (mut names, mut denied): (Vec<_>, Vec<_>) =
        names.partition(|name| ctx.is_allowed(Operation::Describe, ResourceType::Topic, name));
    if may_create {
        let may_be_told = |name: &TopicName| {
            registry.topic(name).is_some() || ctx.is_allowed_here_or_everywhere(Operation::Create, name)
        };
        denied.extend(names.extract_if(.., |name| !may_be_told(name)));
    }
    let mut topics = by_name(names, registry, found, may_create, ctx);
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
    found: impl Fn(&Arc<Topic>) -> Listed,
    may_create: bool,
    ctx: &Context<'_>,
) -> Vec<Listed> {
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
    let is_old_client = ctx.api_version < RETRIES_UNKNOWN_TOPIC_SINCE;
    let answer = |name: TopicName| match (known(&name), created.remove(name.as_str())) {
        (Some(topic), _) => found(topic),
        (None, Some(Ok(topic))) if is_old_client => found(&topic),
        // Clients have come to count on it: rust-rdkafka tests that a first message can time out meanwhile.
        (None, Some(Ok(_))) => failed(name, ResponseError::UnknownTopicOrPartition),
        (None, _) if names::check(&name).is_err() => failed(name, ResponseError::InvalidTopicException),
        (None, Some(Err(error))) => {
            // Clients ask again after this code, and give up on others, though brokers may come, or room.
            auto_create::tell_not_made(ctx.broker, &name, &error);
            failed(name, ResponseError::UnknownTopicOrPartition)
        }
        // Another node is creating it.
        (None, None) if is_old_client && may_create && !names::is_internal(&name) => {
            failed(name, ResponseError::LeaderNotAvailable)
        }
        (None, None) => failed(name, ResponseError::UnknownTopicOrPartition),
    };
    names.into_iter().map(answer).collect()
}

/// Creates topics, charged to the client's `controller_mutation_rate`. Those beyond the quota, and those left to another
/// controller, have no result: the client retries.
fn auto_create(mut topics: Vec<String>, ctx: &Context<'_>) -> HashMap<String, Result<Arc<Topic>, CreateTopicError>> {
    let (broker, mut quota) = (ctx.broker, MutationQuota::strict(ctx));
    let image = broker.topics.image();
    topics.retain(|name| {
        let Some(reason) = image.mirrors.reservation(name) else { return true };
        if names::check(name).is_ok() {
            auto_create::tell_not_made(broker, name, &reason);
        }
        false
    });
    // Another controller checks the share again, because its `num.partitions` may apply.
    let mut share = MetadataShare::of(ctx);
    topics.retain(|name| share.reserve_topic(CreateTopic::with_defaults(name)).is_ok());
    if !broker.channel.is_active() {
        topics.retain(|name| names::check(name).is_ok());
        let define = |name: &str| auto_create::with_defaults(broker, name);
        auto_create::request_topics(broker, topics, define, |request| {
            (quota.applies() || share.applies()).then(|| forward::as_client(request, ctx)).flatten()
        });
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

fn failed(name: TopicName, error: ResponseError) -> Listed {
    let topic = MetadataResponseTopic::default().with_is_internal(names::is_internal(&name));
    Listed::Failed(Box::new(topic.with_error_code(error.code()).with_name(Some(name))))
}

fn failed_id(id: Uuid, error: ResponseError) -> Listed {
    let topic = MetadataResponseTopic::default().with_name(None).with_topic_id(id);
    Listed::Failed(Box::new(topic.with_error_code(error.code())))
}
