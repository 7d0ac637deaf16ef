//! `kafka-cluster`.

use jackdaw_client::{Client, ClientError, host_in_address};
use jackdaw_protocol::messages::describe_cluster_response::DescribeClusterBroker;
use jackdaw_protocol::messages::{BrokerId, UnregisterBrokerRequest, UnregisterControllerRequest};
use jackdaw_terminal::output::{CliError, column_width};

use crate::bootstrap::Bootstrap;
use crate::broker_api_versions::print_node;
use crate::options::{Flag, Options, Syntax, Tool, usage};
use crate::printing::{print, print_error, talk};

pub(crate) const TOOL: Tool = Tool {
    name: "kafka-cluster",
    about: "Print the cluster id (cluster-id), the nodes (list-endpoints) or their APIs (api-versions), or unregister a \
            broker (unregister) or a controller (unregister-controller)",
    syntax: Syntax::Argparse,
    flags: &[&[
        Flag::value("bootstrap-server", "HOST:PORT,...", "The brokers to connect to").or(&["b"]),
        Flag::value(
            "bootstrap-controller",
            "HOST:PORT,...",
            "The controller listeners to connect to, instead of brokers",
        )
        .or(&["C"]),
        Flag::value("command-config", "FILE", "Client properties for TLS and SASL").or(&["c"]),
        Flag::value("config", "FILE", "The deprecated name of --command-config"),
        Flag::value("id", "ID", "The broker or controller to unregister").or(&["i"]),
        Flag::switch("include-fenced-brokers", "List fenced brokers too"),
    ]],
    run: |options| talk(run(options)),
};

const SUBCOMMANDS: &[(&str, &[&str])] = &[
    ("cluster-id", &[]),
    ("list-endpoints", &["include-fenced-brokers"]),
    ("api-versions", &[]),
    ("unregister", &["id"]),
    ("unregister-controller", &["id"]),
];

async fn run(options: &Options) -> Result<(), CliError> {
    let subcommand = options.subcommand(SUBCOMMANDS)?;
    let bootstrap = Bootstrap::with_deprecated(options, "config")?;
    if subcommand == "unregister" {
        let id = options.required_parsed("id")?;
        return unregister(&bootstrap.client().await?, id).await;
    }
    if subcommand == "unregister-controller" {
        let id = options.required_parsed("id")?;
        unregister_controller(&bootstrap.client().await?, id).await?;
        return print(&format!("Controller {id} is no longer registered."));
    }
    let include_fenced = options.has("include-fenced-brokers");
    if include_fenced && bootstrap.is_controller {
        return Err(usage("--include-fenced-brokers needs --bootstrap-server: controllers list only themselves"));
    }
    let cluster = bootstrap.read(async |client| Ok(bootstrap.describe_cluster(&client, include_fenced).await?)).await?;
    match subcommand {
        "cluster-id" => print(&format!("Cluster ID: {}", cluster.cluster_id.as_str())),
        "api-versions" => print_api_versions(&bootstrap, &cluster.brokers).await,
        _ => print_endpoints(&cluster.brokers, bootstrap.is_controller),
    }
}

async fn print_api_versions(bootstrap: &Bootstrap, nodes: &[DescribeClusterBroker]) -> Result<(), CliError> {
    let client = bootstrap.client().await?;
    for node in nodes {
        let address = format!("{}:{}", host_in_address(&node.host), node.port);
        print_node(bootstrap, &client, node.broker_id.0, &address, node.rack.as_deref()).await?;
    }
    Ok(())
}

fn print_endpoints(nodes: &[DescribeClusterBroker], are_controllers: bool) -> Result<(), CliError> {
    let width = |widest: usize, default: usize| if widest == 0 { default } else { widest };
    let hosts = width(column_width(nodes.iter().map(|node| node.host.as_str())), 100);
    let racks = width(column_width(nodes.iter().filter_map(|node| node.rack.as_deref())), 10);
    let print_row = |[id, host, port, rack, state, kind]: [&str; 6]| {
        let state = if are_controllers { String::new() } else { format!("{state:10} ") };
        print(&format!("{id:10} {host:hosts$} {port:10} {rack:racks$} {state}{kind:15}"))
    };
    print_row(["ID", "HOST", "PORT", "RACK", "STATE", "ENDPOINT_TYPE"])?;
    nodes.iter().try_for_each(|node| {
        print_row([
            &node.broker_id.0.to_string(),
            node.host.as_str(),
            &node.port.to_string(),
            node.rack.as_deref().unwrap_or("null"),
            if node.is_fenced { "fenced" } else { "unfenced" },
            if are_controllers { "controller" } else { "broker" },
        ])
    })
}

async fn unregister(client: &Client, id: i32) -> Result<(), CliError> {
    // Only for the warning: a controller listener does not list topics, and unregistering needs no permission to.
    let topics = client.topics().await.unwrap_or_default();
    let partitions = topics.values().flat_map(|topic| topic.partitions.values());
    let replicas = partitions.filter(|partition| partition.replicas.contains(&id)).count();
    let request = UnregisterBrokerRequest::default().with_broker_id(BrokerId(id));
    let response = client.any().await?.send(&request).await?;
    ClientError::check(format!("broker {id}"), response.error_code, response.error_message.as_deref())?;
    if replicas > 0 {
        print_error(&format!(
            "WARN: {replicas} partitions still have a replica on broker {id}: start it again, or reassign them"
        ));
    }
    print(&format!("Broker {id} is no longer registered."))
}

pub(crate) async fn unregister_controller(client: &Client, id: i32) -> Result<(), ClientError> {
    let response = client.any().await?.send(&UnregisterControllerRequest::default().with_controller_id(id)).await?;
    ClientError::check(format!("controller {id}"), response.error_code, response.error_message.as_deref())
}
