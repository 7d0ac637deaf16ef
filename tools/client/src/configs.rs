//! Reads and changes the configs of topics, brokers and groups.

use jackdaw_protocol::messages::describe_configs_request::DescribeConfigsResource;
use jackdaw_protocol::messages::describe_configs_response::DescribeConfigsResourceResult;
use jackdaw_protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use jackdaw_protocol::messages::{DescribeConfigsRequest, IncrementalAlterConfigsRequest};

use crate::{Client, ClientError, text};

/// Kafka's config resource types.
pub const RESOURCE_TOPIC: i8 = 2;
pub const RESOURCE_BROKER: i8 = 4;
pub const RESOURCE_BROKER_LOGGER: i8 = 8;
pub const RESOURCE_CLIENT_METRICS: i8 = 16;
pub const RESOURCE_GROUP: i8 = 32;

/// The operations of IncrementalAlterConfigs.
pub const OP_SET: i8 = 0;
pub const OP_DELETE: i8 = 1;

/// A config resource in words. The broker without a name holds the defaults of all brokers.
pub fn resource_name(kind: i8, name: &str) -> String {
    match kind {
        RESOURCE_TOPIC => format!("topic {name}"),
        RESOURCE_GROUP => format!("group {name}"),
        RESOURCE_CLIENT_METRICS => format!("client metrics subscription {name}"),
        _ if name.is_empty() => "all brokers".to_owned(),
        _ => format!("broker {name}"),
    }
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
        let resource = DescribeConfigsResource::default()
            .with_resource_type(kind)
            .with_resource_name(text(name))
            .with_configuration_keys(keys.map(|keys| keys.iter().map(|key| text(key)).collect()));
        let response = self.ask(&DescribeConfigsRequest::default().with_resources(vec![resource])).await?;
        let mut configs = Vec::new();
        for result in response.results {
            let what = format!("configs of {}", resource_name(kind, name));
            ClientError::check(what, result.error_code, result.error_message.as_deref())?;
            configs.extend(result.configs);
        }
        Ok(configs)
    }

    /// Sets some configs of a resource and resets others to their defaults, in one atomic change.
    pub async fn alter_configs(
        &self,
        (kind, name): (i8, &str),
        set: &[(String, String)],
        delete: &[String],
        validate_only: bool,
    ) -> Result<(), ClientError> {
        let change = |key: &str, operation, value: Option<&str>| {
            AlterableConfig::default().with_name(text(key)).with_config_operation(operation).with_value(value.map(text))
        };
        let set = set.iter().map(|(key, value)| change(key, OP_SET, Some(value.as_str())));
        let resource = AlterConfigsResource::default()
            .with_resource_type(kind)
            .with_resource_name(text(name))
            .with_configs(set.chain(delete.iter().map(|key| change(key, OP_DELETE, None))).collect());
        let request =
            IncrementalAlterConfigsRequest::default().with_resources(vec![resource]).with_validate_only(validate_only);
        let connection = match name.parse() {
            // A broker validates its own configs.
            Ok(node) if matches!(kind, RESOURCE_BROKER | RESOURCE_BROKER_LOGGER) => self.broker(node).await?,
            _ => self.controller().await?,
        };
        for result in connection.send(&request).await?.responses {
            ClientError::check(resource_name(kind, name), result.error_code, result.error_message.as_deref())?;
        }
        Ok(())
    }
}
