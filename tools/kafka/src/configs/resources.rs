//! `kafka-configs --describe` for config resources.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::{StreamExt, stream};
use jackdaw_admin::groups;
use jackdaw_admin::settings::source_name;
use jackdaw_client::configs::{describe_request, described};
use jackdaw_client::{
    Client, ClientError, RESOURCE_BROKER, RESOURCE_BROKER_LOGGER, RESOURCE_CLIENT_METRICS, RESOURCE_GROUP,
    RESOURCE_TOPIC,
};
use jackdaw_protocol::messages::describe_configs_response::DescribeConfigsResourceResult;
use jackdaw_protocol::messages::{ListConfigResourcesRequest, ResponseError};
use jackdaw_terminal::output::CliError;

use super::{Entity, singular};
use crate::options::{retry, usage};
use crate::printing::{joined, print};

/// The resource type of an entity type, if it is one.
pub(super) fn code(kind: &str) -> Option<i8> {
    match kind {
        "topics" => Some(RESOURCE_TOPIC),
        "brokers" => Some(RESOURCE_BROKER),
        "broker-loggers" => Some(RESOURCE_BROKER_LOGGER),
        "client-metrics" => Some(RESOURCE_CLIENT_METRICS),
        "groups" => Some(RESOURCE_GROUP),
        _ => None,
    }
}

/// The source of the configs that are set on the resource itself.
fn dynamic_source(code: i8, name: &str) -> &'static str {
    match code {
        RESOURCE_TOPIC => "DYNAMIC_TOPIC_CONFIG",
        RESOURCE_BROKER if name.is_empty() => "DYNAMIC_DEFAULT_BROKER_CONFIG",
        RESOURCE_BROKER => "DYNAMIC_BROKER_CONFIG",
        RESOURCE_BROKER_LOGGER => "DYNAMIC_BROKER_LOGGER_CONFIG",
        RESOURCE_CLIENT_METRICS => "DYNAMIC_CLIENT_METRICS_CONFIG",
        _ => "DYNAMIC_GROUP_CONFIG",
    }
}

pub(super) async fn describe(client: &Client, code: i8, (kind, name): Entity<'_>, all: bool) -> Result<(), CliError> {
    let mut names = match existing(client, code).await {
        // Listing needs a cluster permission and Kafka 4.1; describing one group does not.
        Err(error) if code == RESOURCE_GROUP && cannot_list(&error) => match name {
            Some(name) => vec![name.to_owned()],
            None => group_names(client).await?,
        },
        names => names?,
    };
    match name {
        None if code == RESOURCE_BROKER_LOGGER => {
            return Err(usage("An entity name must be specified with --describe of broker-loggers"));
        }
        None => {}
        // With --all, Kafka describes the defaults that such a resource would have.
        Some(name) if all || names.iter().any(|known| known == name) => names = vec![name.to_owned()],
        Some(name) => {
            return print(&format!("The {} '{name}' doesn't exist and doesn't have dynamic config.", singular(kind)));
        }
    }
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    let mut described = if matches!(code, RESOURCE_BROKER | RESOURCE_BROKER_LOGGER) {
        stream::iter(&names).then(|name| broker_configs(client, code, name)).boxed_local()
    } else {
        client.configs_of_each(code, &names, None, true).map(|configs| Ok(configs?)).boxed_local()
    };
    for &name in &names {
        print(&match name {
            "" => format!("Default configs for {kind} in the cluster are:"),
            _ => format!("{} configs for {} {name} are:", if all { "All" } else { "Dynamic" }, singular(kind)),
        })?;
        let mut configs = described.next().await.transpose()?.unwrap_or_default();
        configs.retain(|config| all || source_name(config.config_source) == dynamic_source(code, name));
        configs.sort_by(|one, other| one.name.as_str().cmp(other.name.as_str()));
        configs.iter().try_for_each(|config| print(&config_line(config)))?;
    }
    Ok(())
}

/// The names of all resources of a type. The brokers' defaults come last, with an empty name.
async fn existing(client: &Client, code: i8) -> Result<Vec<String>, ClientError> {
    if code == RESOURCE_TOPIC {
        return Ok(client.topics().await?.into_keys().collect());
    }
    if matches!(code, RESOURCE_BROKER | RESOURCE_BROKER_LOGGER) {
        let nodes = BTreeSet::from_iter(client.nodes().await?);
        return Ok(nodes.iter().map(i32::to_string).chain([String::new()]).collect());
    }
    let response = client.ask(&ListConfigResourcesRequest::default().with_resource_types(vec![code])).await?;
    ClientError::check("config resources", response.error_code, None)?;
    let mut names: BTreeSet<String> = response.config_resources.iter().map(|it| it.resource_name.to_string()).collect();
    if code == RESOURCE_GROUP {
        names.extend(group_names(client).await?);
    }
    Ok(names.into_iter().collect())
}

async fn group_names(client: &Client) -> Result<Vec<String>, ClientError> {
    Ok(groups::list(client).await?.groups.into_iter().map(|listed| listed.group).collect())
}

fn cannot_list(error: &ClientError) -> bool {
    let is_denied = error.code() == Some(ResponseError::ClusterAuthorizationFailed);
    is_denied || matches!(error, ClientError::Unsupported { .. } | ClientError::Encode { .. })
}

/// The configs or loggers of a broker, which only it can describe, or the defaults of all brokers.
async fn broker_configs(client: &Client, code: i8, name: &str) -> Result<Vec<DescribeConfigsResourceResult>, CliError> {
    /// A broker that has just started is missing from the metadata until it is unfenced.
    const BROKER_TIMEOUT: Duration = Duration::from_secs(15);
    let request = describe_request(code, &[name], None).with_include_synonyms(true);
    let response = match name.parse() {
        Ok(node) => retry(Some(BROKER_TIMEOUT), async || Ok(client.broker(node).await?)).await?.send(&request).await?,
        Err(_) => client.ask(&request).await?,
    };
    Ok(described(&format!("configs of {name}"), response)?)
}

fn config_line(config: &DescribeConfigsResourceResult) -> String {
    let synonyms = config
        .synonyms
        .iter()
        .map(|it| format!("{}:{}={}", source_name(it.source), it.name.as_str(), it.value.as_deref().unwrap_or("null")));
    let (name, value) = (config.name.as_str(), config.value.as_deref().unwrap_or("null"));
    format!("  {name}={value} sensitive={} synonyms={{{}}}", config.is_sensitive, joined(synonyms, ", "))
}
