//! AlterDeletedTopic, 0: undeletes or purges a deleted topic. The API is specific to Jackdaw.
//!
//! Both need DELETE on the former name, and an undeletion needs CREATE on the new one. Another name has other ACLs, so it also
//! needs READ on the former one.

use jackdaw_broker_core::controller::deleted_topics::{BestCopies, DeletedTopicError};
use jackdaw_broker_core::metadata::catalog::CreateTopic;
use jackdaw_broker_core::metadata::deleted_topics::{self, DeletedTopic};
use jackdaw_protocol::messages::{AlterDeletedTopicRequest, AlterDeletedTopicResponse, ResponseError};
use jackdaw_security::acl::{Operation, ResourceType};
use uuid::Uuid;

use super::errors::{self, Failure};
use super::shared::metadata_share::MetadataShare;
use super::shared::response_budget::Room;
use super::{Context, Forwarded, Handler, Reply};

impl Handler for AlterDeletedTopicRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<AlterDeletedTopicResponse> {
        let result = match self.action.as_str() {
            "undelete" => undelete(ctx, self),
            "purge" => purge(ctx, &self),
            _ => Err(Failure::with(ResponseError::InvalidRequest, "The action must be undelete or purge.")),
        };
        Reply::Now(result.err().as_ref().map(rejected).unwrap_or_default())
    }
}

impl Forwarded for AlterDeletedTopicRequest {
    fn refuse(self, _version: i16, error: ResponseError, message: &str) -> AlterDeletedTopicResponse {
        rejected(&Failure::with(error, message.to_owned()))
    }
}

fn undelete(ctx: &Context<'_>, request: AlterDeletedTopicRequest) -> Result<(), Failure> {
    let (id, name) = (request.topic_id, request.name.as_str());
    require(ctx.is_allowed_here_or_everywhere(Operation::Create, name))?;
    let topic = find(ctx, id)?;
    require(*topic.name == *name || ctx.is_allowed(Operation::Read, ResourceType::Topic, &topic.name))?;
    let configs = topic.configs.into_iter().map(|(key, value)| (key, Some(value))).collect();
    let (mut share, partitions) = (MetadataShare::of(ctx), topic.partitions.len() as i32);
    share.reserve_topic(CreateTopic { partitions, configs, ..CreateTopic::with_defaults(name) })?;
    let best =
        Vec::from_iter(request.partitions.into_iter().map(|it| BestCopies {
            replicas: it.best_replicas,
            truncated_at: it.is_truncated.then_some(it.end_offset),
        }));
    let result = ctx.broker.blocking(|| ctx.broker.topics.undelete(id, name, &best, request.validate_only));
    result.map_err(|error| errors::deleted_topic(&error))?;
    if !request.validate_only {
        tracing::info!(topic = name, former_name = &*topic.name, %id, "undeleted a topic");
    }
    Ok(())
}

fn purge(ctx: &Context<'_>, request: &AlterDeletedTopicRequest) -> Result<(), Failure> {
    let (id, topic) = (request.topic_id, find(ctx, request.topic_id)?);
    let result = ctx.broker.blocking(|| ctx.broker.topics.purge(id, request.validate_only));
    result.map_err(|error| errors::deleted_topic(&error))?;
    if !request.validate_only {
        tracing::info!(topic = &*topic.name, %id, "purged a deleted topic");
    }
    Ok(())
}

/// The deleted topic, if the principal may delete topics of its name.
fn find(ctx: &Context<'_>, id: Uuid) -> Result<DeletedTopic, Failure> {
    // Not the published metadata, which may lack a deletion that was just acknowledged.
    let catalog = ctx.broker.topics.store().active_catalog().map_err(|error| errors::change(&error))?;
    let topic =
        deleted_topics::get(catalog.image(), id).ok_or_else(|| errors::deleted_topic(&DeletedTopicError::Unknown))?;
    require(ctx.is_allowed_here_or_everywhere(Operation::Delete, &topic.name))?;
    Ok(topic.clone())
}

fn require(is_allowed: bool) -> Result<(), Failure> {
    is_allowed.then_some(()).ok_or_else(|| errors::denied(ResourceType::Topic))
}

fn rejected(failure: &Failure) -> AlterDeletedTopicResponse {
    let message = Room::for_messages().message(failure);
    AlterDeletedTopicResponse::default().with_error_code(failure.error.code()).with_error_message(message)
}
