//! Reads and changes the configs of topics, brokers and groups.

use std::collections::HashMap;
use std::sync::Arc;

use futures_util::stream::{self, BoxStream, StreamExt};
use jackdaw_protocol::messages::describe_configs_request::DescribeConfigsResource;
use jackdaw_protocol::messages::describe_configs_response::DescribeConfigsResourceResult;
use jackdaw_protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use jackdaw_protocol::messages::{
    DescribeConfigsRequest, DescribeConfigsResponse, IncrementalAlterConfigsRequest, MetadataRequest, ResponseError,
};

use crate::{Client, ClientError, Connection, text};

/// Kafka's config resource types.
pub const RESOURCE_TOPIC: i8 = 2;
pub const RESOURCE_BROKER: i8 = 4;
pub const RESOURCE_BROKER_LOGGER: i8 = 8;
pub const RESOURCE_CLIENT_METRICS: i8 = 16;
pub const RESOURCE_GROUP: i8 = 32;

/// The operations of IncrementalAlterConfigs.
const OP_SET: i8 = 0;
const OP_DELETE: i8 = 1;

/// The most resources in one request of [`Client::configs_of_each`]. All configs of a topic take a few KiB.
const RESOURCES_PER_REQUEST: usize = 200;
/// The broker builds the next response while the caller processes one.
const REQUESTS_IN_FLIGHT: usize = 2;

/// The configs of one resource, or why they cannot be described.
pub type Described = Result<Vec<DescribeConfigsResourceResult>, ClientError>;

/// A config resource in words. The broker without a name holds the defaults of all brokers.
pub fn resource_name(kind: i8, name: &str) -> String {
    match kind {
        RESOURCE_TOPIC => format!("topic {name}"),
        RESOURCE_GROUP => format!("group {name}"),
        RESOURCE_CLIENT_METRICS => format!("client metrics subscription {name}"),
        RESOURCE_BROKER_LOGGER => format!("node {name}"),
        _ if name.is_empty() => "all brokers".to_owned(),
        _ => format!("broker {name}"),
    }
}

/// A request for the configs of resources of one type, all or those with `keys`.
pub fn describe_request(kind: i8, names: &[&str], keys: Option<&[&str]>) -> DescribeConfigsRequest {
    let resource = |name: &&str| {
        DescribeConfigsResource::default()
            .with_resource_type(kind)
            .with_resource_name(text(name))
            .with_configuration_keys(keys.map(|keys| keys.iter().map(|key| text(key)).collect()))
    };
    DescribeConfigsRequest::default().with_resources(names.iter().map(resource).collect())
}

/// The part of an IncrementalAlterConfigs request for one resource. A key without a value is reset to its default.
pub fn alter_resource((kind, name): (i8, &str), changes: &[(&str, Option<&str>)]) -> AlterConfigsResource {
    let change = |&(key, value): &(&str, Option<&str>)| {
        let operation = if value.is_some() { OP_SET } else { OP_DELETE };
        AlterableConfig::default().with_name(text(key)).with_config_operation(operation).with_value(value.map(text))
    };
    AlterConfigsResource::default()
        .with_resource_type(kind)
        .with_resource_name(text(name))
        .with_configs(changes.iter().map(change).collect())
}

/// The configs in the response for one resource. `what` is the subject of an error.
pub fn described(
    what: &str,
    response: DescribeConfigsResponse,
) -> Result<Vec<DescribeConfigsResourceResult>, ClientError> {
    let mut configs = Vec::new();
    for result in response.results {
        ClientError::check(what, result.error_code, result.error_message.as_deref())?;
        configs.extend(result.configs);
    }
    Ok(configs)
}

/// The subject of an error about the configs of a resource.
fn subject(kind: i8, name: &str) -> String {
    format!("configs of {}", resource_name(kind, name))
}

impl Client {
    /// The configs of a topic, all or those with `keys`.
    pub async fn topic_configs(
        &self,
        name: &str,
        keys: Option<&[&str]>,
    ) -> Result<Vec<DescribeConfigsResourceResult>, ClientError> {
        self.configs(RESOURCE_TOPIC, name, keys).await
    }

    /// The configs of a topic or a group, all or those with `keys`.
    pub async fn configs(
        &self,
        kind: i8,
        name: &str,
        keys: Option<&[&str]>,
    ) -> Result<Vec<DescribeConfigsResourceResult>, ClientError> {
        let response = self.ask(&describe_request(kind, &[name], keys)).await?;
        described(&subject(kind, name), response)
    }

    /// The configs of many resources that any broker can describe, in the order of the names: all, or those with `keys`.
    pub fn configs_of_each<'a>(
        &'a self,
        kind: i8,
        names: &'a [&'a str],
        keys: Option<&'a [&'a str]>,
        with_synonyms: bool,
    ) -> BoxStream<'a, Described> {
        let batches = names.chunks(RESOURCES_PER_REQUEST);
        let batches: Vec<_> = batches.map(|names| self.configs_of_batch(kind, names, keys, with_synonyms)).collect();
        stream::iter(batches).buffered(REQUESTS_IN_FLIGHT).flat_map(stream::iter).boxed()
    }

    async fn configs_of_batch(
        &self,
        kind: i8,
        names: &[&str],
        keys: Option<&[&str]>,
        with_synonyms: bool,
    ) -> Vec<Described> {
        let request = |names: &[&str]| describe_request(kind, names, keys).with_include_synonyms(with_synonyms);
        let mut results: HashMap<_, _> = match self.ask(&request(names)).await {
            Ok(response) => response.results.into_iter().map(|it| (it.resource_name.to_string(), it)).collect(),
            Err(error) => return vec![Err(error); names.len()],
        };
        // A full response rejects its remaining resources with one of these codes, so those are requested alone.
        let too_large = [ResponseError::InvalidRequest.code(), ResponseError::ThrottlingQuotaExceeded.code()];
        let mut all = Vec::with_capacity(names.len());
        for &name in names {
            let response = match results.remove(name) {
                Some(result) if names.len() == 1 || !too_large.contains(&result.error_code) => {
                    Ok(DescribeConfigsResponse::default().with_results(vec![result]))
                }
                _ => self.ask(&request(&[name])).await,
            };
            all.push(response.and_then(|response| described(&subject(kind, name), response)));
        }
        all
    }

    /// The connection for the loggers of a node. A controller listener serves no Metadata, so a bootstrap address that is
    /// one must belong to that node, which checks the id.
    pub async fn for_loggers(&self, node: i32) -> Result<Arc<Connection>, ClientError> {
        let bootstrap = self.any().await?;
        if bootstrap.version::<MetadataRequest>().is_err() {
            return Ok(bootstrap);
        }
        self.broker(node).await.map_err(|error| match error {
            ClientError::NoLeader { .. } => ClientError::kafka(
                format!("loggers of node {node}"),
                ResponseError::InvalidRequest.code(),
                Some("it is not a running broker; for a dedicated controller, give its controller listener to -b"),
            ),
            error => error,
        })
    }

    /// Sets some configs of a resource and resets others to their defaults, in one atomic change.
    pub async fn alter_configs(
        &self,
        (kind, name): (i8, &str),
        set: &[(String, String)],
        delete: &[String],
        validate_only: bool,
    ) -> Result<(), ClientError> {
        let set = set.iter().map(|(key, value)| (key.as_str(), Some(value.as_str())));
        let changes: Vec<_> = set.chain(delete.iter().map(|key| (key.as_str(), None))).collect();
        let connection = match name.parse() {
            // A broker validates its own configs.
            Ok(node) if kind == RESOURCE_BROKER => self.broker(node).await?,
            Ok(node) if kind == RESOURCE_BROKER_LOGGER => self.for_loggers(node).await?,
            _ => self.controller().await?,
        };
        connection.alter_configs((kind, name), &changes, validate_only).await
    }
}

impl Connection {
    /// Changes the configs of a resource atomically, through this broker. A key without a value is reset to its default.
    pub async fn alter_configs(
        &self,
        (kind, name): (i8, &str),
        changes: &[(&str, Option<&str>)],
        validate_only: bool,
    ) -> Result<(), ClientError> {
        let resource = alter_resource((kind, name), changes);
        let request =
            IncrementalAlterConfigsRequest::default().with_resources(vec![resource]).with_validate_only(validate_only);
        let result = self.send(&request).await?.responses.pop();
        let result = result.ok_or_else(|| self.missing_result::<IncrementalAlterConfigsRequest>())?;
        ClientError::check(resource_name(kind, name), result.error_code, result.error_message.as_deref())
    }
}
