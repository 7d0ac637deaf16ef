//! Brokers that take no new replicas. `broker drain` marks one with `cordoned.log.dirs=*` (KIP-1066), which the controller
//! respects for new topics too.

use std::collections::BTreeSet;

use jackdaw_client::configs::{describe_request, described};
use jackdaw_client::{Client, ClientError};
use jackdaw_terminal::output;

use super::state::Layout;

const CORDONED: &str = "cordoned.log.dirs";
const LOG_DIRS: &str = "log.dirs";
const ALL: &str = "*";
const RESOURCE_BROKER: i8 = 4;
const SOURCE_DYNAMIC_BROKER: i8 = 2;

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
pub async fn close(client: &Client, layout: &mut Layout) -> BTreeSet<i32> {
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
    let request = describe_request(RESOURCE_BROKER, &[&id.to_string()], Some(&[CORDONED, LOG_DIRS]));
    let configs = described(&format!("broker {id}"), client.broker(id).await?.send(&request).await?)?;
    let find = |name: &str| configs.iter().find(|config| *config.name == *name);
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

/// A warning if [`set`] would drop a dynamic cordon of single directories.
pub async fn replaced_warning(client: &Client, layout: &Layout, id: i32) -> Option<String> {
    let request = describe_request(RESOURCE_BROKER, &[&id.to_string()], Some(&[CORDONED]));
    let configs = async { described(&format!("broker {id}"), client.broker(id).await?.send(&request).await?) };
    let Some(configs) = (if is_running(layout, id) { configs.await.ok() } else { None }) else {
        return Some(format!("cannot read {CORDONED} of broker {id}, whose dynamic value this replaces"));
    };
    let value = configs.into_iter().find(|it| it.config_source == SOURCE_DYNAMIC_BROKER)?.value?;
    (!["", ALL].contains(&value.trim())).then(|| {
        format!(
            "this replaces {CORDONED}={}, so those directories get new logs once the broker is uncordoned",
            value.as_str()
        )
    })
}

fn is_running(layout: &Layout, id: i32) -> bool {
    layout.members.brokers.iter().any(|broker| broker.id == id && !broker.fenced) && !layout.silent.contains_key(&id)
}

/// Cordons a broker, or lifts its dynamic cordon. The request goes to the broker itself if it is running, as Kafka requires.
pub async fn set(client: &Client, layout: &Layout, id: i32, cordoned: bool) -> Result<(), ClientError> {
    alter(client, layout, id, cordoned, false).await
}

/// Checks that the cluster would accept [`set`].
pub async fn validate(client: &Client, layout: &Layout, id: i32, cordoned: bool) -> Result<(), ClientError> {
    alter(client, layout, id, cordoned, true).await
}

async fn alter(client: &Client, layout: &Layout, id: i32, cordoned: bool, dry_run: bool) -> Result<(), ClientError> {
    let connection = if is_running(layout, id) { client.broker(id).await? } else { client.controller().await? };
    connection.alter_configs((RESOURCE_BROKER, &id.to_string()), &[(CORDONED, cordoned.then_some(ALL))], dry_run).await
}
