//! `kafka-broker-api-versions`.

use std::process::ExitCode;
use std::time::Duration;

use jackdaw_admin::members::members;
use jackdaw_client::{Client, ClientError, text};
use jackdaw_protocol::guard;
use jackdaw_protocol::messages::{ApiVersionsRequest, ApiVersionsResponse};
use jackdaw_terminal::output::CliError;

use crate::bootstrap::Bootstrap;
use crate::options::{CONNECTION, Options, Syntax, Tool};
use crate::printing::{print, talk};

pub(crate) const TOOL: Tool = Tool {
    name: "kafka-broker-api-versions",
    about: "Print the API versions of each broker",
    syntax: Syntax::Jopt,
    flags: &[CONNECTION],
    run,
};

fn run(options: &Options) -> ExitCode {
    talk(list(options))
}

async fn list(options: &Options) -> Result<(), CliError> {
    // Health checks call this tool, and Kafka's does not wait for a broker either.
    let mut bootstrap = Bootstrap::new(options)?;
    bootstrap.timeout = Duration::ZERO;
    let client = bootstrap.client().await.map_err(|error| match error {
        CliError::Client(error) if error.is_retriable() => {
            CliError::Failed(format!("java.lang.RuntimeException: {error}"))
        }
        error => error,
    })?;
    for broker in members(&client).await?.brokers.iter().filter(|broker| !broker.fenced) {
        print_node(&bootstrap, &client, broker.id, &broker.address, broker.rack.as_deref()).await?;
    }
    Ok(())
}

/// Prints the API versions of a broker or controller, or the error of the request.
pub(crate) async fn print_node(
    bootstrap: &Bootstrap,
    client: &Client,
    id: i32,
    address: &str,
    rack: Option<&str>,
) -> Result<(), CliError> {
    let node = format!("{address} (id: {id} rack: {} isFenced: false)", rack.unwrap_or("null"));
    match versions(bootstrap, client, id).await {
        Ok(response) => print_versions(&node, response),
        Err(error) => print(&format!("{node} -> ERROR: {error}")),
    }
}

async fn versions(bootstrap: &Bootstrap, client: &Client, node: i32) -> Result<ApiVersionsResponse, CliError> {
    // A broker lists Jackdaw's own APIs only for the software name `jackdaw`.
    let request = ApiVersionsRequest::default()
        .with_client_software_name(text(TOOL.name))
        .with_client_software_version(text(env!("CARGO_PKG_VERSION")));
    let response = if bootstrap.is_controller {
        bootstrap.controller(client, Some(node)).await?.ask(&request).await?
    } else {
        client.broker(node).await?.send(&request).await?
    };
    ClientError::check("ApiVersions", response.error_code, None)?;
    Ok(response)
}

fn print_versions(node: &str, mut response: ApiVersionsResponse) -> Result<(), CliError> {
    print(&format!("{node} -> ("))?;
    response.api_keys.sort_by_key(|api| api.api_key);
    for (index, api) in response.api_keys.iter().enumerate() {
        let (key, min, max) = (api.api_key, api.min_version, api.max_version);
        let range = if min == max { min.to_string() } else { format!("{min} to {max}") };
        let comma = if index + 1 < response.api_keys.len() { "," } else { "" };
        print(&match guard::api(key) {
            Some(known) => format!("\t{}({key}): {range} [usable: {max}]{comma}", known.name),
            None => format!("\tUNKNOWN({key}): {range}{comma}"),
        })?;
    }
    print(")")
}
