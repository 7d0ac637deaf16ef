//! DeleteTopics, 0 to 6: by name, from version 6 on by name or id (KIP-516).
//!
//! Version 5 adds messages. Where `delete.topic.enable` is false all is refused: with 73 from version 3 on.

use std::collections::{HashMap, HashSet};

use jackdaw_broker_core::config::protection;
use jackdaw_protocol::messages::delete_topics_response::DeletableTopicResult;
use jackdaw_protocol::messages::{DeleteTopicsRequest, DeleteTopicsResponse, ResponseError, StrBytes, TopicName};
use jackdaw_security::acl::{CLUSTER, Operation, ResourceType};
use uuid::Uuid;

use super::errors::{self, Failure, Release};
use super::shared::throttle::MutationQuota;
use super::{Context, Forwarded, Handler, Reply};
use crate::topics::{DeleteTopicError, Registry};

const TOPICS_SINCE: i16 = 6;
const DELETION_DISABLED_SINCE: i16 = 3;
/// Clients know that a quota may refuse a change (KIP-599).
const REFUSED_SINCE: i16 = 5;

/// One topic as the request names it.
#[derive(Clone)]
struct Named {
    name: Option<TopicName>,
    id: Uuid,
    is_by_name: bool,
}

impl Handler for DeleteTopicsRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<DeleteTopicsResponse> {
        let named = named(self, ctx.api_version);
        if !ctx.broker.config().delete_topic_enable {
            let error = if ctx.api_version < DELETION_DISABLED_SINCE {
                ResponseError::InvalidRequest
            } else {
                ResponseError::TopicDeletionDisabled
            };
            let disabled = Failure::with(error, "Topic deletion is disabled: delete.topic.enable is false.");
            let responses = named.into_iter().map(|named| result(named, Some(disabled.clone()))).collect();
            return Reply::Now(DeleteTopicsResponse::default().with_responses(responses));
        }
        let (mut responses, resolved) = resolve(named, &ctx.broker.topics.registry(), ctx);
        let mut quota = MutationQuota::of(ctx, REFUSED_SINCE);
        let (resolved, over_quota) = quota.admit(resolved, |topics| {
            let registry = ctx.broker.topics.registry();
            let partitions = |id| registry.topic_by_id(id).map_or(0, |topic| topic.image.partitions.len());
            topics.iter().map(|named| partitions(named.id)).collect()
        });
        responses.extend(over_quota.into_iter().map(|named| result(named, Some(MutationQuota::failure()))));
        let ids: Vec<Uuid> = resolved.iter().map(|named| named.id).collect();
        let deleted = ctx.broker.blocking(|| ctx.broker.topics.delete(&ids));
        // Groups forgot what they committed there before this returned. By now the topic may be there again, with new
        // offsets.
        for (named, outcome) in resolved.into_iter().zip(deleted) {
            responses.push(match outcome {
                // Another request has deleted it since its name was resolved.
                Err(DeleteTopicError::UnknownTopicId) if named.is_by_name => {
                    result(Named { id: Uuid::nil(), ..named }, Some(unknown_name()))
                }
                outcome => result(named, outcome.err().map(|error| errors::delete_topic(&error))),
            });
        }
        if ctx.api_version == 0 {
            responses.iter_mut().for_each(|topic| topic.error_code = Release::V0_10_1.code(topic.error_code));
        }
        Reply::Now(DeleteTopicsResponse::default().with_responses(responses).with_throttle_time_ms(quota.throttle_ms))
    }
}

impl Forwarded for DeleteTopicsRequest {
    fn refuse(self, version: i16, error: ResponseError, message: &str) -> DeleteTopicsResponse {
        let failure = Failure::with(error, message.to_owned());
        let responses = named(self, version).into_iter().map(|named| result(named, Some(failure.clone()))).collect();
        DeleteTopicsResponse::default().with_responses(responses)
    }
}

fn named(request: DeleteTopicsRequest, version: i16) -> Vec<Named> {
    if version >= TOPICS_SINCE {
        return request
            .topics
            .into_iter()
            .map(|topic| Named { is_by_name: topic.name.is_some(), name: topic.name, id: topic.topic_id })
            .collect();
    }
    request.topic_names.into_iter().map(|name| Named { name: Some(name), id: Uuid::nil(), is_by_name: true }).collect()
}

fn unknown_name() -> Failure {
    Failure::with(ResponseError::UnknownTopicOrPartition, "This server does not host this topic-partition.")
}

/// Finds name and id of each topic; wrong and repeated ones are answered at once.
fn resolve(named: Vec<Named>, registry: &Registry, ctx: &Context<'_>) -> (Vec<DeletableTopicResult>, Vec<Named>) {
    let may_all = ctx.would_be_allowed(Operation::Delete, ResourceType::Cluster, CLUSTER);
    let may_know = |name: &str| may_all || ctx.is_allowed(Operation::Describe, ResourceType::Topic, name);
    let may_delete = |name: &str| ctx.is_allowed_here_or_everywhere(Operation::Delete, name);
    let denied = || errors::denied(ResourceType::Topic);
    let mut refused = Vec::new();
    let mut mentions: HashMap<Uuid, usize> = HashMap::new();
    let mut names: HashMap<TopicName, usize> = HashMap::new();
    for topic in &named {
        match &topic.name {
            Some(name) => *names.entry(name.clone()).or_default() += 1,
            None => *mentions.entry(topic.id).or_default() += 1,
        }
    }
    let mut resolved: Vec<Named> = Vec::new();
    let mut told = HashSet::new();
    for mut topic in named {
        let invalid = |message: &'static str| Err(Failure::with(ResponseError::InvalidRequest, message));
        let found = match &topic.name {
            None if topic.id.is_nil() => invalid("Neither topic name nor id were specified."),
            Some(_) if !topic.id.is_nil() => invalid("You may not specify both topic name and topic id."),
            None if mentions[&topic.id] > 1 => invalid("Duplicate topic id."),
            Some(name) if names[name] > 1 => invalid("Duplicate topic name."),
            None => match registry.topic_by_id(topic.id) {
                Some(found) if !may_know(found.name()) => Err(denied()),
                found => found.ok_or_else(|| errors::delete_topic(&DeleteTopicError::UnknownTopicId)),
            },
            Some(name) if !may_know(name) => Err(denied()),
            Some(name) => registry.topic(name).ok_or_else(unknown_name),
        };
        let found = found.and_then(|found| match may_delete(found.name()) {
            false => Err(denied()),
            true => protection::check_deletion(&found.image)
                .map(|()| found)
                .map_err(|message| Failure::with(ResponseError::PolicyViolation, message)),
        });
        match found {
            Ok(found) => {
                topic.name = Some(super::shared::topology::topic_name(found.name()));
                topic.id = found.id();
                resolved.push(topic);
            }
            Err(failure) => {
                // A duplicate is told once, as Kafka does.
                if told.insert((topic.name.clone(), topic.id)) {
                    refused.push(result(topic, Some(failure)));
                }
            }
        }
    }
    refuse_named_both_ways(&mut refused, &mut resolved);
    (refused, resolved)
}

/// A topic named once by name and once by id is a mistake too.
fn refuse_named_both_ways(refused: &mut Vec<DeletableTopicResult>, resolved: &mut Vec<Named>) {
    let mut count: HashMap<Uuid, usize> = HashMap::new();
    for topic in resolved.iter() {
        *count.entry(topic.id).or_default() += 1;
    }
    let (twice, once) = std::mem::take(resolved).into_iter().partition(|topic| count[&topic.id] > 1);
    *resolved = once;
    let twice: HashMap<Uuid, Named> = Vec::into_iter(twice).map(|topic: Named| (topic.id, topic)).collect();
    refused.extend(twice.into_values().map(|topic| {
        let message = "The provided topic name maps to an ID that was already supplied.";
        result(topic, Some(Failure::with(ResponseError::InvalidRequest, message)))
    }));
}

fn result(topic: Named, failure: Option<Failure>) -> DeletableTopicResult {
    let result = DeletableTopicResult::default().with_name(topic.name).with_topic_id(topic.id);
    match failure {
        None => result,
        Some(failure) => {
            let message = failure.message.map(|message| StrBytes::from_string(message.into_owned()));
            result.with_error_code(failure.error.code()).with_error_message(message)
        }
    }
}

#[cfg(test)]
mod tests;
