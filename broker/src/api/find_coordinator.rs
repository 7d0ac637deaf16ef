//! FindCoordinator, 0 to 6: the coordinator of a group, a transactional id or a share partition.
//!
//! Version 0 knows only groups. Version 4 asks for many keys at once and leaves the old fields empty. Versions 5 and 6
//! only add error codes and the key type of share partitions, which brokers use.

use jackdaw_broker_core::metadata::features::SHARE_VERSION;
use jackdaw_broker_core::metadata::image::PartitionImage;
use jackdaw_broker_core::metadata::names::{CONSUMER_OFFSETS, SHARE_GROUP_STATE, TRANSACTION_STATE};
use jackdaw_protocol::messages::find_coordinator_response::Coordinator;
use jackdaw_protocol::messages::{FindCoordinatorRequest, FindCoordinatorResponse, ResponseError, StrBytes};
use jackdaw_protocol::placement::partition_for;
use jackdaw_security::acl::{Operation, ResourceType};

use super::errors::{self, Failure};
use super::shared::group::ensure_topic;
use super::shared::topology::{Brokers, Node};
use super::shared::txn;
use super::{Context, Handler, Reply};
use crate::share;
use crate::share::coordinator::{coordinator_key, parse_coordinator_key};

const MANY_KEYS_SINCE: i16 = 4;
const ERROR_MESSAGE_SINCE: i16 = 1;
const SHARE_SINCE: i16 = 6;
const GROUP: i8 = 0;
const TRANSACTION: i8 = 1;
const SHARE: i8 = 2;

impl Handler for FindCoordinatorRequest {
    fn auto_creates(&self, ctx: &Context<'_>) -> bool {
        let topic = match self.key_type {
            GROUP => CONSUMER_OFFSETS,
            TRANSACTION => TRANSACTION_STATE,
            SHARE => SHARE_GROUP_STATE,
            _ => return false,
        };
        ctx.broker.topics.glance().topic(topic).is_none()
    }

    fn handle(self, ctx: &Context<'_>) -> Reply<FindCoordinatorResponse> {
        let find = |key: &StrBytes| find(ctx, self.key_type, key);
        let mut response = FindCoordinatorResponse::default();
        if ctx.api_version >= MANY_KEYS_SINCE {
            response.coordinators = self.coordinator_keys.iter().map(find).collect();
            return Reply::Now(response);
        }
        let found = find(&self.key);
        response.error_code = found.error_code;
        response.node_id = found.node_id;
        response.host = found.host;
        response.port = found.port;
        if ctx.api_version >= ERROR_MESSAGE_SINCE {
            response.error_message = found.error_message;
        }
        Reply::Now(response)
    }
}

fn find(ctx: &Context<'_>, key_type: i8, key: &StrBytes) -> Coordinator {
    let mut coordinator = Coordinator::default().with_key(key.clone());
    match coordinates(ctx, key_type, key) {
        Ok(node) => {
            coordinator.node_id = node.id.into();
            coordinator.host = node.host;
            coordinator.port = node.port;
        }
        Err(failure) => {
            coordinator.error_code = failure.error.code();
            coordinator.error_message = failure.message.map(|message| StrBytes::from_string(message.into_owned()));
            coordinator.node_id = (-1).into();
            coordinator.port = -1;
        }
    }
    coordinator
}

fn coordinates(ctx: &Context<'_>, key_type: i8, key: &str) -> Result<Node, Failure> {
    match key_type {
        GROUP => ctx.check(Operation::Describe, ResourceType::Group, key).and_then(|()| group(ctx, key)),
        TRANSACTION => {
            ctx.check(Operation::Describe, ResourceType::TransactionalId, key).and_then(|()| transaction(ctx, key))
        }
        SHARE => ctx.check_cluster(Operation::ClusterAction).and_then(|()| share_partition(ctx, key)),
        other => {
            let message =
                format!("coordinator key type {other} is unknown; 0 is a group, 1 a transaction, 2 a share partition");
            Err(Failure::with(ResponseError::InvalidRequest, message))
        }
    }
}

fn group(ctx: &Context<'_>, key: &str) -> Result<Node, Failure> {
    if ctx.broker.topics.topic(CONSUMER_OFFSETS).is_none() {
        ensure_topic(ctx).map_err(|error| errors::group(&error))?;
    }
    if let Some(elsewhere) = leader(ctx, CONSUMER_OFFSETS, key)? {
        return Ok(elsewhere);
    }
    let groups = &ctx.broker.groups;
    let ready = groups.coordinates(key).or_else(|_| {
        // The topic was deleted; or the disk was full, and has room again.
        ctx.broker.blocking(|| groups.resume(key));
        ensure_topic(ctx)?;
        groups.coordinates(key)
    });
    ready.map_err(|error| errors::group(&error))?;
    Ok(this(ctx))
}

fn transaction(ctx: &Context<'_>, key: &str) -> Result<Node, Failure> {
    if ctx.broker.topics.topic(TRANSACTION_STATE).is_none() {
        txn::ensure_topic(ctx).map_err(|error| errors::transaction(&error))?;
    }
    if let Some(elsewhere) = leader(ctx, TRANSACTION_STATE, key)? {
        return Ok(elsewhere);
    }
    let transactions = &ctx.broker.transactions;
    let ready = transactions.coordinates(key).or_else(|_| {
        ctx.broker.blocking(|| transactions.resume(key));
        txn::ensure_topic(ctx)?;
        transactions.coordinates(key)
    });
    ready.map_err(|error| errors::transaction(&error))?;
    Ok(this(ctx))
}

fn share_partition(ctx: &Context<'_>, key: &str) -> Result<Node, Failure> {
    let invalid = |message: &'static str| Failure::with(ResponseError::InvalidRequest, message);
    if ctx.api_version < SHARE_SINCE {
        return Err(invalid("coordinator key type 2 needs version 6 of FindCoordinator"));
    }
    let key =
        parse_coordinator_key(key).ok_or_else(|| invalid("the key must have the form group:topicId:partition"))?;
    let key = coordinator_key(&key);
    if ctx.broker.topics.topic(SHARE_GROUP_STATE).is_none() {
        ctx.check_feature(&SHARE_VERSION)?;
        ctx.broker.blocking(|| share::state::ensure_topic(ctx.broker)).map_err(|error| errors::share_state(&error))?;
    }
    if let Some(elsewhere) = leader(ctx, SHARE_GROUP_STATE, &key)? {
        return Ok(elsewhere);
    }
    ctx.broker.share_states.coordinates(&key).map_err(|error| errors::share_state(&error))?;
    Ok(this(ctx))
}

fn this(ctx: &Context<'_>) -> Node {
    Brokers::of(ctx, &ctx.broker.topics.image()).this().clone()
}

/// Who leads the partition that a key lives in; `None` if this broker does.
fn leader(ctx: &Context<'_>, topic: &str, key: &str) -> Result<Option<Node>, Failure> {
    let registry = ctx.broker.topics.registry();
    let unavailable = |why: String| Failure::with(ResponseError::CoordinatorNotAvailable, why);
    let known = registry.topic(topic).ok_or_else(|| unavailable(format!("{topic} does not exist")))?;
    let index = partition_for(key, known.image.partitions.len());
    let leader = known.image.partitions.get(index).map_or(PartitionImage::NO_LEADER, |partition| partition.leader);
    let brokers = Brokers::of(ctx, &registry.image);
    if leader == brokers.this().id {
        return Ok(None);
    }
    let led = |_| unavailable(format!("partition {index} of {topic} has no reachable leader"));
    brokers.node(leader).map(Some).map_err(led)
}
