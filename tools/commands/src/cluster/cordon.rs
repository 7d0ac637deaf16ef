//! Brokers that take no new replicas. `broker drain` marks one with `cordoned.log.dirs=*` (KIP-1066), which the controller
//! respects for new topics too.

use std::collections::BTreeSet;

use jackdaw_client::{Client, ClientError, text};
use jackdaw_protocol::messages::describe_configs_request::DescribeConfigsResource;
use jackdaw_protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use jackdaw_protocol::messages::{DescribeConfigsRequest, IncrementalAlterConfigsRequest};
use jackdaw_terminal::output;

use super::state::Layout;

const CORDONED: &str = "cordoned.log.dirs";
const LOG_DIRS: &str = "log.dirs";
const ALL: &str = "*";
const RESOURCE_BROKER: i8 = 4;
const SOURCE_DYNAMIC_BROKER: i8 = 2;
const OP_SET: i8 = 0;
const OP_DELETE: i8 = 1;

/// Whether a broker takes new replicas.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Cordon {
    Open,
    /// Cordoned by a dynamic `*`, as `broker drain` does it.
    Dynamic,
    /// Cordoned in another way, which only the operator lifts.
    Other,
}

/// Closes the cordoned brokers of a layout to new replicas. Returns those that are drained: cordoned as `broker drain` does it,
/// and empty.
pub(super) async fn close(client: &Client, layout: &mut Layout) -> BTreeSet<i32> {
    let mut drained = BTreeSet::new();
    for node in layout.nodes.iter_mut().filter(|node| node.open) {
        let id = node.id;
        let cordon = describe(client, id).await.unwrap_or_else(|error| {
            output::complain(&format!("cannot check whether broker {id} was drained, so it may get replicas: {error}"));
            Cordon::Open
        });
        node.open = cordon == Cordon::Open;
        if cordon == Cordon::Dynamic && !layout.parts.iter().any(|part| part.replicas.contains(&id)) {
            drained.insert(id);
        }
    }
    drained
}

async fn describe(client: &Client, id: i32) -> Result<Cordon, ClientError> {
    let resource = DescribeConfigsResource::default()
        .with_resource_type(RESOURCE_BROKER)
        .with_resource_name(text(&id.to_string()))
        .with_configuration_keys(Some(vec![text(CORDONED), text(LOG_DIRS)]));
    let request = DescribeConfigsRequest::default().with_resources(vec![resource]);
    let response = client.broker(id).await?.send(&request).await?;
    for result in &response.results {
        ClientError::check(format!("broker {id}"), result.error_code, result.error_message.as_deref())?;
    }
    let find =
        |name: &str| response.results.iter().flat_map(|result| &result.configs).find(|config| *config.name == *name);
    let list = |name: &str| -> Vec<&str> {
        let value = find(name).and_then(|config| config.value.as_deref()).unwrap_or_default();
        value.split(',').map(str::trim).filter(|entry| !entry.is_empty()).collect()
    };
    let (cordoned, dirs) = (list(CORDONED), list(LOG_DIRS));
    let is_dynamic = find(CORDONED).is_some_and(|config| config.config_source == SOURCE_DYNAMIC_BROKER);
    Ok(match cordoned[..] {
        [ALL] if is_dynamic => Cordon::Dynamic,
        [ALL] => Cordon::Other,
        _ if !dirs.is_empty() && dirs.iter().all(|dir| cordoned.contains(dir)) => Cordon::Other,
        _ => Cordon::Open,
    })
}

/// Cordons a broker, or lifts its dynamic cordon. The request goes to the broker itself if it is running, as Kafka requires.
pub(super) async fn set(client: &Client, layout: &Layout, id: i32, cordoned: bool) -> Result<(), ClientError> {
    let config = AlterableConfig::default()
        .with_name(text(CORDONED))
        .with_config_operation(if cordoned { OP_SET } else { OP_DELETE })
        .with_value(cordoned.then(|| text(ALL)));
    let resource = AlterConfigsResource::default()
        .with_resource_type(RESOURCE_BROKER)
        .with_resource_name(text(&id.to_string()))
        .with_configs(vec![config]);
    let request = IncrementalAlterConfigsRequest::default().with_resources(vec![resource]);
    let is_unfenced = layout.members.brokers.iter().any(|broker| broker.id == id && !broker.fenced);
    let is_running = is_unfenced && !layout.silent.contains_key(&id);
    let connection = if is_running { client.broker(id).await? } else { client.controller().await? };
    let response = connection.send(&request).await?;
    let mut results = response.responses.iter();
    results.try_for_each(|it| ClientError::check(format!("broker {id}"), it.error_code, it.error_message.as_deref()))
}
