//! DescribeConfigs, 0 to 4.
//!
//! Version notes: 1 adds sources and synonyms (KIP-226), 3 adds types and documentation (KIP-569), 4 is flexible.
//! Version 0 reports only whether a value is the default.

use std::cell::LazyCell;
use std::collections::BTreeMap;

use jackdaw_broker_core::config::describe::{self, Entry, Source};
use jackdaw_broker_core::controller::size_rule;
use jackdaw_broker_core::metadata::names;
use jackdaw_protocol::messages::describe_configs_request::DescribeConfigsResource;
use jackdaw_protocol::messages::describe_configs_response::{
    DescribeConfigsResourceResult, DescribeConfigsResult, DescribeConfigsSynonym,
};
use jackdaw_protocol::messages::{DescribeConfigsRequest, DescribeConfigsResponse, ResponseError, StrBytes};
use jackdaw_security::acl::Operation;

use super::errors::Failure;
use super::incremental_alter_configs::{self, Resource};
use super::shared::response_budget::{self, ResponseLimit, Room, TooLarge};
use super::{Context, Handler, Reply};
use crate::broker::Broker;
use crate::loggers;

/// The memory of one entry before it is encoded, which is several times its size in the response.
pub(super) const ENTRY_BYTES: usize = 192;

impl Handler for DescribeConfigsRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<DescribeConfigsResponse> {
        let (synonyms, documentation) = (self.include_synonyms, self.include_documentation);
        let (config, none) = (ctx.broker.config(), BTreeMap::new());
        let to_wire = |entry| wire(entry, synonyms, documentation, ctx.api_version);
        // Topics and groups differ only in their overrides, so the rest is described once.
        let topic_defaults = LazyCell::new(|| Vec::from_iter(describe::topic(&none, &config).into_iter().map(to_wire)));
        let group_defaults = LazyCell::new(|| Vec::from_iter(describe::group(&none, &config).into_iter().map(to_wire)));
        let shown = |resource: DescribeConfigsResource| {
            let mut result = DescribeConfigsResult::default()
                .with_resource_type(resource.resource_type)
                .with_resource_name(resource.resource_name.clone());
            let (kind, name) = (resource.resource_type, resource.resource_name.as_str());
            let allowed = incremental_alter_configs::check(ctx, Operation::DescribeConfigs, kind, name);
            match allowed.and_then(|()| entries(ctx.broker, &resource)) {
                Ok(entries) => {
                    let keys = resource.configuration_keys.filter(|keys| !keys.is_empty());
                    let is_wanted = |name: &str| keys.as_ref().is_none_or(|keys| keys.iter().any(|key| **key == *name));
                    let defaults = match Resource::of(kind) {
                        Some(Resource::Topic) => topic_defaults.as_slice(),
                        Some(Resource::Group) => group_defaults.as_slice(),
                        _ => &[],
                    };
                    let own = entries.into_iter().filter(|entry| is_wanted(&entry.name)).map(to_wire);
                    result.configs = overlay(defaults.iter().filter(|it| is_wanted(&it.name)).collect(), own);
                }
                Err(failure) => {
                    result.error_code = failure.error.code();
                    // "" where there is nothing to say, as Kafka has it.
                    result.error_message =
                        Some(StrBytes::from_string(failure.message.unwrap_or_default().into_owned()));
                }
            }
            result
        };
        let (mut limit, mut room) = (ResponseLimit::new(ctx), Room::for_messages());
        let told = |resource: DescribeConfigsResource| {
            let (kind, name) = (resource.resource_type, resource.resource_name.clone());
            let admitted = limit.admit(|| shown(resource)).and_then(|result| {
                // Other resources need not exist, so only the request bounds their number.
                if Resource::of(kind) != Some(Resource::Topic) {
                    limit.take(result.configs.len() * ENTRY_BYTES)?;
                }
                Ok(result)
            });
            admitted.unwrap_or_else(|error| too_large(kind, name, error, &mut room))
        };
        let results = resources(self.resources).into_iter().map(told).collect();
        Reply::Now(DescribeConfigsResponse::default().with_results(results))
    }
}

/// The defaults, which are sorted by name, with the entries of `own` in their places.
fn overlay(
    defaults: Vec<&DescribeConfigsResourceResult>,
    own: impl Iterator<Item = DescribeConfigsResourceResult>,
) -> Vec<DescribeConfigsResourceResult> {
    let mut all = Vec::from_iter(defaults.iter().copied().cloned());
    for entry in own {
        match defaults.binary_search_by(|default| default.name.as_str().cmp(&entry.name)) {
            Ok(at) => all[at] = entry,
            Err(_) => all.push(entry),
        }
    }
    all.shrink_to_fit();
    all
}

/// Each resource once, with all the keys that it is asked for.
fn resources(asked: Vec<DescribeConfigsResource>) -> Vec<DescribeConfigsResource> {
    let key = |resource: &DescribeConfigsResource| (resource.resource_type, resource.resource_name.clone());
    response_budget::once(asked, key, |first, again| {
        let both = first.configuration_keys.take().zip(again.configuration_keys);
        // No keys are all keys.
        let both = both.filter(|(one, other)| !one.is_empty() && !other.is_empty());
        first.configuration_keys = both.map(|(mut one, other)| {
            one.extend(other);
            one
        });
    })
}

fn too_large(kind: i8, name: StrBytes, error: TooLarge, room: &mut Room) -> DescribeConfigsResult {
    let code = match error.error() {
        // This API has always used this code.
        ResponseError::PolicyViolation => ResponseError::InvalidRequest,
        other => other,
    };
    DescribeConfigsResult::default()
        .with_error_code(code.code())
        .with_error_message(Some(room.message(&error.into()).unwrap_or_default()))
        .with_resource_type(kind)
        .with_resource_name(name)
}

/// The settings of a resource; of a topic or a group, only its overrides.
fn entries(broker: &Broker, resource: &DescribeConfigsResource) -> Result<Vec<Entry>, Failure> {
    let config = broker.config();
    let image = broker.topics.image();
    let name = resource.resource_name.as_str();
    let invalid = |message: String| Failure::with(ResponseError::InvalidRequest, message);
    match Resource::of(resource.resource_type) {
        Some(Resource::Topic) => {
            names::check(name)
                .map_err(|error| Failure::with(ResponseError::InvalidTopicException, error.to_string()))?;
            let topic = image.topic(name).ok_or(ResponseError::UnknownTopicOrPartition)?;
            Ok(describe::topic_settings(topic.configs.keys(), &topic.configs, &config))
        }
        Some(Resource::Broker) if name.is_empty() => Ok(describe::all_brokers(&config)),
        Some(Resource::Broker) => {
            check_node(name, config.node_id, " or empty string,").map_err(invalid)?;
            let cluster = describe::ClusterState {
                largest_batch: usize::try_from(size_rule::largest_batch(&image)).unwrap_or(usize::MAX),
                replication_factor: broker.topics.default_replication_factor(&image, &config),
            };
            Ok(describe::broker(&config, cluster))
        }
        Some(Resource::BrokerLogger) => match name {
            "" => Err(invalid("Broker id must not be empty".to_owned())),
            name => check_node(name, config.node_id, "").map(|()| loggers::describe()).map_err(invalid),
        },
        Some(Resource::ClientMetrics) => match name {
            "" => Err(invalid("Client metrics subscription name must not be empty".to_owned())),
            name => Ok(describe::client_metrics(image.client_metrics.get(name).unwrap_or(&Default::default()))),
        },
        Some(Resource::Group) => match name {
            "" => Err(invalid("Group name must not be empty".to_owned())),
            name => {
                Ok(describe::group_overrides(image.group_configs.get(name).unwrap_or(&Default::default()), &config))
            }
        },
        None => Err(invalid(format!("Unexpected resource type {} for resource {name}", resource.resource_type))),
    }
}

fn check_node(name: &str, node: i32, or: &str) -> Result<(), String> {
    match name.parse::<i32>() {
        Ok(id) if id == node => Ok(()),
        Ok(_) => Err(format!("Unexpected broker id, expected {node}{or} but received {name}")),
        Err(_) => Err(format!("Broker id must be an integer, but it is: {name}")),
    }
}

/// A value as text of the wire, which has 32,767 bytes at most. A longer one is not shown: no client could read the rest of the answer.
fn text(value: Option<String>) -> Option<StrBytes> {
    value.filter(|value| value.len() <= i16::MAX as usize).map(StrBytes::from_string)
}

fn wire(entry: Entry, synonyms: bool, documentation: bool, version: i16) -> DescribeConfigsResourceResult {
    let kind = entry.kind();
    let doc = entry.def.filter(|_| documentation).map(|def| StrBytes::from_string(def.documentation()));
    let synonym = |synonym: describe::Synonym| {
        DescribeConfigsSynonym::default()
            .with_name(StrBytes::from_string(synonym.name))
            .with_value(text(synonym.value))
            .with_source(synonym.source as i8)
    };
    DescribeConfigsResourceResult::default()
        .with_name(StrBytes::from_string(entry.name))
        .with_value(text(entry.value))
        .with_read_only(entry.read_only)
        .with_is_default(version == 0 && entry.source == Source::Default)
        .with_config_source(entry.source as i8)
        .with_is_sensitive(entry.sensitive)
        .with_synonyms(if synonyms { entry.synonyms.into_iter().map(synonym).collect() } else { Vec::new() })
        .with_config_type(kind)
        .with_documentation(doc)
}

#[cfg(test)]
mod tests;
