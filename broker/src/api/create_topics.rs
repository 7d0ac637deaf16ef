//! CreateTopics, 0 to 7.
//!
//! Version notes: 1 adds `validate_only` and error messages.
//! Version 4 takes -1 for the default number of partitions and replicas (KIP-464), 5 returns what was made with
//! its configs (KIP-525), 6 may be refused for a quota (KIP-599), 7 has the topic's id.

use std::collections::HashMap;

use jackdaw_broker_core::config::{Config, describe};
use jackdaw_broker_core::metadata::catalog::CreateTopic;
use jackdaw_protocol::messages::create_topics_request::CreatableTopic;
use jackdaw_protocol::messages::create_topics_response::{CreatableTopicConfigs, CreatableTopicResult};
use jackdaw_protocol::messages::{
    CreateTopicsRequest, CreateTopicsResponse, Encodable, ResponseError, StrBytes, TopicName,
};
use jackdaw_security::acl::{Operation, ResourceType};

use super::describe_configs::ENTRY_BYTES;
use super::errors::{self, Failure, Release};
use super::shared::metadata_share::MetadataShare;
use super::shared::response_budget::ResponseLimit;
use super::shared::throttle::MutationQuota;
use super::{Context, Forwarded, Handler, Reply};
use crate::topics::CreatedTopic;

const DESCRIBED_SINCE: i16 = 5;
/// Clients know that a quota may refuse a change.
const REFUSED_SINCE: i16 = 6;

impl Handler for CreateTopicsRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<CreateTopicsResponse> {
        let mut mentions: HashMap<TopicName, usize> = HashMap::new();
        for topic in &self.topics {
            *mentions.entry(topic.name.clone()).or_default() += 1;
        }
        let (once, twice): (Vec<_>, Vec<_>) = self.topics.into_iter().partition(|topic| mentions[&topic.name] == 1);
        let (mut once, denied): (Vec<_>, Vec<_>) =
            once.into_iter().partition(|topic| ctx.is_allowed_here_or_everywhere(Operation::Create, &topic.name));
        let (mut share, mut rejected) = (MetadataShare::of(ctx), Vec::new());
        once.retain(|topic| {
            let checked = check_mirrors(&topic.name, ctx).and_then(|()| share.reserve_topic(command(topic)));
            let Err(failure) = checked else { return true };
            rejected.push(failed(topic.name.clone(), failure));
            false
        });
        let mut quota = MutationQuota::of(ctx, REFUSED_SINCE);
        let (once, over_quota) = quota.admit(once, |topics| {
            let commands: Vec<CreateTopic> = topics.iter().map(command).collect();
            let made = ctx.broker.blocking(|| ctx.broker.topics.create(&commands, true)).into_iter();
            made.map(|made| made.map_or(0, |topic| topic.image.partitions.len())).collect()
        });
        let commands: Vec<CreateTopic> = once.iter().map(command).collect();
        let outcomes = ctx.broker.blocking(|| ctx.broker.topics.create(&commands, self.validate_only));
        let (config, mut limit) = (ctx.broker.config(), ResponseLimit::new(ctx));
        let answer = |(topic, outcome): (CreatableTopic, Result<CreatedTopic, _>)| match outcome {
            Ok(created) if ctx.api_version >= DESCRIBED_SINCE => {
                if !ctx.would_be_allowed(Operation::DescribeConfigs, ResourceType::Topic, &topic.name) {
                    return undescribed(topic.name, &created);
                }
                let result = described(topic.name, &created, &config);
                let memory = result.configs.as_ref().map_or(0, Vec::len) * ENTRY_BYTES;
                match limit.take(memory + result.compute_size(ctx.api_version).unwrap_or(0)) {
                    Ok(()) => result,
                    Err(_) => result.with_configs(None),
                }
            }
            Ok(_) => blank(topic.name).with_configs(None),
            Err(error) => failed(topic.name, errors::create_topic(&error)),
        };
        let mut topics: Vec<_> = once.into_iter().zip(outcomes).map(answer).collect();
        topics.extend(denied.into_iter().map(|topic| failed(topic.name, errors::denied(ResourceType::Topic))));
        topics.extend(over_quota.into_iter().map(|topic| failed(topic.name, MutationQuota::failure())));
        topics.extend(rejected);
        topics.extend(duplicates(twice));
        for topic in &mut topics {
            match ctx.api_version {
                0 => topic.error_code = Release::V0_10_1.code(topic.error_code),
                1 => topic.error_code = Release::V0_10_2.code(topic.error_code),
                _ => {}
            }
        }
        Reply::Now(CreateTopicsResponse::default().with_topics(topics).with_throttle_time_ms(quota.throttle_ms))
    }
}

impl Forwarded for CreateTopicsRequest {
    fn refuse(self, _version: i16, error: ResponseError, message: &str) -> CreateTopicsResponse {
        let failure = Failure::with(error, message.to_owned());
        let topics = self.topics.into_iter().map(|topic| failed(topic.name, failure.clone())).collect();
        CreateTopicsResponse::default().with_topics(topics)
    }
}

/// An existing topic gets TOPIC_ALREADY_EXISTS, which applications that declare their topics expect.
fn check_mirrors(name: &str, ctx: &Context<'_>) -> Result<(), Failure> {
    let image = ctx.broker.topics.image();
    match image.mirrors.exclusive_reservation(name).filter(|_| image.topic(name).is_none()) {
        Some(reason) => Err(Failure::with(ResponseError::PolicyViolation, reason)),
        None => Ok(()),
    }
}

fn command(topic: &CreatableTopic) -> CreateTopic {
    let replicas = |ids: &[jackdaw_protocol::messages::BrokerId]| ids.iter().map(|id| id.0).collect();
    CreateTopic {
        name: topic.name.to_string(),
        partitions: topic.num_partitions,
        replication_factor: topic.replication_factor,
        assignments: topic.assignments.iter().map(|a| (a.partition_index, replicas(&a.broker_ids))).collect(),
        configs: topic
            .configs
            .iter()
            .map(|config| (config.name.to_string(), config.value.as_ref().map(|value| value.to_string())))
            .collect(),
    }
}

fn blank(name: TopicName) -> CreatableTopicResult {
    CreatableTopicResult::default()
        .with_name(name)
        .with_error_message(None)
        .with_num_partitions(-1)
        .with_replication_factor(-1)
}

/// For who may make a topic, and not see its settings.
fn undescribed(name: TopicName, created: &CreatedTopic) -> CreatableTopicResult {
    blank(name)
        .with_topic_id(created.image.id)
        .with_topic_config_error_code(ResponseError::TopicAuthorizationFailed.code())
        .with_configs(Some(Vec::new()))
}

fn described(name: TopicName, created: &CreatedTopic, config: &Config) -> CreatableTopicResult {
    let mut entries = describe::topic(&created.image.configs, config);
    entries.sort_by(|a, b| a.name.cmp(&b.name));
    let entry = |entry: describe::Entry| {
        CreatableTopicConfigs::default()
            .with_name(StrBytes::from_string(entry.name))
            .with_value(entry.value.map(StrBytes::from_string))
            .with_read_only(entry.read_only)
            .with_config_source(entry.source as i8)
            .with_is_sensitive(entry.sensitive)
    };
    let partitions = &created.image.partitions;
    blank(name)
        .with_topic_id(created.image.id)
        .with_num_partitions(partitions.len() as i32)
        .with_replication_factor(partitions.first().map_or(-1, |partition| partition.replicas.len() as i16))
        .with_configs(Some(entries.into_iter().map(entry).collect()))
}

fn failed(name: TopicName, failure: Failure) -> CreatableTopicResult {
    let message = failure.message.map(|message| StrBytes::from_string(message.into_owned()));
    blank(name).with_error_code(failure.error.code()).with_error_message(message)
}

fn duplicates(topics: Vec<CreatableTopic>) -> impl Iterator<Item = CreatableTopicResult> {
    let mut names: Vec<TopicName> = topics.into_iter().map(|topic| topic.name).collect();
    names.sort();
    names.dedup();
    let duplicate = Failure::with(ResponseError::InvalidRequest, "Duplicate topic name.");
    names.into_iter().map(move |name| failed(name, duplicate.clone()))
}
