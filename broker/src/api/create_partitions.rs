//! CreatePartitions, 0 to 3: more partitions for topics that exist. Partitions are never taken away.

use std::collections::HashMap;

use jackdaw_broker_core::config::schemas::{PROTECTED, is_managed};
use jackdaw_broker_core::metadata::catalog::AddPartitions;
use jackdaw_broker_core::metadata::names::is_internal;
use jackdaw_protocol::messages::create_partitions_request::CreatePartitionsTopic;
use jackdaw_protocol::messages::create_partitions_response::CreatePartitionsTopicResult;
use jackdaw_protocol::messages::{
    CreatePartitionsRequest, CreatePartitionsResponse, ResponseError, StrBytes, TopicName,
};
use jackdaw_security::acl::{Operation, ResourceType};

use super::errors::{self, Failure};
use super::shared::metadata_share::MetadataShare;
use super::shared::throttle::MutationQuota;
use super::{Context, Forwarded, Handler, Reply};

/// Clients know that a quota may refuse a change (KIP-599).
const REFUSED_SINCE: i16 = 3;

impl Handler for CreatePartitionsRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<CreatePartitionsResponse> {
        let mut mentions: HashMap<TopicName, usize> = HashMap::new();
        for topic in &self.topics {
            *mentions.entry(topic.name.clone()).or_default() += 1;
        }
        let (once, twice): (Vec<_>, Vec<_>) = self.topics.into_iter().partition(|topic| mentions[&topic.name] == 1);
        let may_alter =
            |topic: &CreatePartitionsTopic| ctx.is_allowed(Operation::Alter, ResourceType::Topic, &topic.name);
        let (once, denied): (Vec<_>, Vec<_>) = once.into_iter().partition(may_alter);
        let (internal, mut once): (Vec<_>, Vec<_>) = once.into_iter().partition(|topic| is_internal(&topic.name));
        let (mut share, mut results) = (MetadataShare::of(ctx), duplicates(twice));
        once.retain(|topic| {
            let admitted = match ctx.broker.topics.topic(&topic.name) {
                Some(found) if is_managed(&found.image.configs) => {
                    Err(Failure::with(ResponseError::PolicyViolation, PROTECTED))
                }
                _ => share.reserve_partitions(&topic.name, topic.count),
            };
            let Err(failure) = admitted else { return true };
            results.push(result(topic.name.clone(), Some(failure)));
            false
        });
        let mut quota = MutationQuota::of(ctx, REFUSED_SINCE);
        let (once, over_quota) = quota.admit(once, |topics| added(ctx, topics));
        let commands: Vec<AddPartitions> = once.iter().map(command).collect();
        let outcomes = ctx.broker.blocking(|| ctx.broker.topics.add_partitions(&commands, self.validate_only));
        results.extend(denied.into_iter().map(|topic| result(topic.name, Some(errors::denied(ResourceType::Topic)))));
        results.extend(internal.into_iter().map(reject_internal));
        results.extend(over_quota.into_iter().map(|topic| result(topic.name, Some(MutationQuota::failure()))));
        for (topic, outcome) in once.into_iter().zip(outcomes) {
            results.push(result(topic.name, outcome.err().map(|error| errors::add_partitions(&error))));
        }
        Reply::Now(CreatePartitionsResponse::default().with_results(results).with_throttle_time_ms(quota.throttle_ms))
    }
}

impl Forwarded for CreatePartitionsRequest {
    fn refuse(self, _version: i16, error: ResponseError, message: &str) -> CreatePartitionsResponse {
        let failure = Failure::with(error, message.to_owned());
        let results = self.topics.into_iter().map(|topic| result(topic.name, Some(failure.clone()))).collect();
        CreatePartitionsResponse::default().with_results(results)
    }
}

/// Coordinators find a key's state by its hash modulo the partition count, so a new count would orphan that state.
fn reject_internal(topic: CreatePartitionsTopic) -> CreatePartitionsTopicResult {
    let reason = format!(
        "The partition count of the internal topic {} cannot change: groups and transactional ids would move to \
         partitions that lack their offsets and transactions. To spread its load, reassign its partitions.",
        topic.name.as_str()
    );
    result(topic.name, Some(Failure::with(ResponseError::InvalidTopicException, reason)))
}

/// How many partitions each topic would get; none where it would be refused.
fn added(ctx: &Context<'_>, topics: &[CreatePartitionsTopic]) -> Vec<usize> {
    let commands: Vec<AddPartitions> = topics.iter().map(command).collect();
    let outcomes = ctx.broker.blocking(|| ctx.broker.topics.add_partitions(&commands, true));
    let image = ctx.broker.topics.image();
    let added = |topic: &CreatePartitionsTopic| {
        let before = image.topic(&topic.name).map_or(0, |topic| topic.partitions.len());
        usize::try_from(topic.count).unwrap_or(0).saturating_sub(before)
    };
    topics.iter().zip(outcomes).map(|(topic, outcome)| outcome.map_or(0, |()| added(topic))).collect()
}

fn command(topic: &CreatePartitionsTopic) -> AddPartitions {
    let replicas = |assignments: &Vec<_>| assignments.iter().map(brokers).collect();
    AddPartitions {
        topic: topic.name.to_string(),
        count: topic.count,
        assignments: topic.assignments.as_ref().map(replicas),
    }
}

fn brokers(assignment: &jackdaw_protocol::messages::create_partitions_request::CreatePartitionsAssignment) -> Vec<i32> {
    assignment.broker_ids.iter().map(|broker| broker.0).collect()
}

fn duplicates(topics: Vec<CreatePartitionsTopic>) -> Vec<CreatePartitionsTopicResult> {
    let mut names: Vec<TopicName> = topics.into_iter().map(|topic| topic.name).collect();
    names.sort();
    names.dedup();
    let duplicate = Failure::with(ResponseError::InvalidRequest, "Duplicate topic name.");
    names.into_iter().map(|name| result(name, Some(duplicate.clone()))).collect()
}

fn result(name: TopicName, failure: Option<Failure>) -> CreatePartitionsTopicResult {
    let result = CreatePartitionsTopicResult::default().with_name(name);
    match failure {
        None => result,
        Some(failure) => {
            let message = failure.message.map(|message| StrBytes::from_string(message.into_owned()));
            result.with_error_code(failure.error.code()).with_error_message(message)
        }
    }
}
