//! `jackdaw client list`: the clients that are connected to the brokers, with their rates.

use std::collections::{BTreeMap, BTreeSet};
use std::process::ExitCode;

use clap::{Args, Subcommand, ValueEnum};
use indicatif::HumanBytes;
use jackdaw_admin::clients::{self, Connected};
use jackdaw_client::{human, pattern};
use jackdaw_terminal::output::{self, CliError, ConnectArgs, OutputArgs, Tally};
use jackdaw_terminal::runtime;
use serde::Serialize;

use crate::cluster;

/// Show the connected clients and their request and byte rates
#[derive(Debug, Args)]
pub struct ClientArgs {
    #[command(flatten)]
    connect: ConnectArgs,
    #[command(flatten)]
    output: OutputArgs,
    #[command(subcommand)]
    command: ClientCommand,
}

#[derive(Debug, Subcommand)]
enum ClientCommand {
    /// List the connections by principal, client id, address and software
    ///
    /// Rates are averages over the last seconds. In patterns, * matches any text and ? matches one character.
    ///
    /// The column OLD-PASSWORD appears if connections have authenticated with a SCRAM password that has changed since.
    List(ListArgs),
}

#[derive(Debug, Args)]
struct ListArgs {
    /// Only clients with this client id
    #[arg(long, value_name = "PATTERN")]
    client_id: Option<String>,
    /// Only clients with this principal, such as User:alice
    #[arg(long, value_name = "PATTERN")]
    principal: Option<String>,
    /// Only clients with this IP address
    #[arg(long, value_name = "PATTERN")]
    address: Option<String>,
    /// Only clients with this software, such as 'librdkafka/2.*'
    #[arg(long, value_name = "PATTERN")]
    software: Option<String>,
    /// Only connections to the broker with this node.id
    #[arg(long, value_name = "NODE")]
    broker: Option<i32>,
    /// Include the connections between nodes
    #[arg(long)]
    internal: bool,
    /// List each connection, with its port, instead of the sum for each client
    #[arg(long)]
    connections: bool,
    /// The column to sort by; numbers descend
    #[arg(long, value_enum, default_value = "requests", value_name = "COLUMN")]
    sort: Column,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Column {
    Requests,
    BytesIn,
    BytesOut,
    Connections,
    Principal,
    ClientId,
    Address,
    Software,
}

/// The sum of a client's connections.
#[derive(Default, Serialize)]
struct Row {
    principal: String,
    client_id: String,
    address: String,
    software_name: Option<String>,
    software_version: Option<String>,
    #[serde(skip)]
    software: Option<String>,
    brokers: BTreeSet<i32>,
    connections: usize,
    /// How many of them have authenticated with a password that has changed since; `None` if a broker does not report it.
    old_password_connections: Option<usize>,
    /// The age of the oldest connection.
    age_ms: u64,
    requests_per_second: f64,
    bytes_in_per_second: f64,
    bytes_out_per_second: f64,
}

/// Runs a `client` command.
pub fn run(args: ClientArgs) -> ExitCode {
    runtime::run(execute(args))
}

async fn execute(args: ClientArgs) -> Result<(), CliError> {
    let ClientCommand::List(list) = &args.command;
    let found = clients::list(&args.connect.client().await?).await?;
    let mut tally = Tally::default();
    found.unknown.iter().for_each(|unknown| tally.failed(unknown));
    if found.brokers.is_empty() {
        return tally.finish();
    }
    if let Some(id) = list.broker.filter(|id| !found.brokers.contains(id)) {
        let known = cluster::id_list(&found.brokers);
        return Err(CliError::Failed(format!("broker {id} has not reported its clients; brokers {known} have")));
    }
    if found.omitted > 0 {
        output::complain(&format_args!("the brokers left out {} connections with lower rates", found.omitted));
    }
    let mut rows = rows(&found.connections, list);
    sort(&mut rows, list.sort);
    if args.output.is_json() {
        output::json(&rows)?;
    } else {
        print(&rows)?;
    }
    tally.finish()
}

fn is_meant(it: &Connected, args: &ListArgs) -> bool {
    let matches = |wanted: &Option<String>, text: &str| wanted.as_ref().is_none_or(|it| pattern::matches(it, text));
    let software = [it.software(), it.software_name.clone()].map(Option::unwrap_or_default);
    (args.internal || !it.is_node)
        && args.broker.is_none_or(|id| id == it.broker)
        && matches(&args.client_id, &it.client_id)
        && matches(&args.principal, &it.principal)
        && matches(&args.address, &it.host)
        && software.iter().any(|text| matches(&args.software, text))
}

fn rows(connections: &[Connected], args: &ListArgs) -> Vec<Row> {
    let mut rows = BTreeMap::new();
    for it in connections.iter().filter(|it| is_meant(it, args)) {
        let address = if args.connections { it.address() } else { it.host.clone() };
        let key = (&it.principal, &it.client_id, address.clone(), it.software(), args.connections.then_some(it.broker));
        let row = rows.entry(key).or_insert_with(|| Row {
            principal: it.principal.clone(),
            client_id: it.client_id.clone(),
            address,
            software_name: it.software_name.clone(),
            software_version: it.software_version.clone(),
            software: it.software(),
            old_password_connections: Some(0),
            ..Row::default()
        });
        row.brokers.insert(it.broker);
        row.connections += 1;
        row.old_password_connections =
            row.old_password_connections.zip(it.old_password).map(|(sum, is_old)| sum + usize::from(is_old));
        row.age_ms = row.age_ms.max(it.age_ms);
        row.requests_per_second += it.requests_per_second;
        row.bytes_in_per_second += it.bytes_in_per_second;
        row.bytes_out_per_second += it.bytes_out_per_second;
    }
    rows.into_values().collect()
}

fn sort(rows: &mut [Row], column: Column) {
    rows.sort_by(|one, other| match column {
        Column::Requests => other.requests_per_second.total_cmp(&one.requests_per_second),
        Column::BytesIn => other.bytes_in_per_second.total_cmp(&one.bytes_in_per_second),
        Column::BytesOut => other.bytes_out_per_second.total_cmp(&one.bytes_out_per_second),
        Column::Connections => other.connections.cmp(&one.connections),
        Column::Principal => one.principal.cmp(&other.principal),
        Column::ClientId => one.client_id.cmp(&other.client_id),
        Column::Address => one.address.cmp(&other.address),
        Column::Software => one.software.cmp(&other.software),
    });
}

fn print(rows: &[Row]) -> Result<(), CliError> {
    // Cells have no spaces, so that scripts can split the rows.
    let bytes = |rate: f64| HumanBytes(rate as u64).to_string().replace(' ', "");
    let has_old_passwords = rows.iter().any(|row| row.old_password_connections > Some(0));
    let cells = |row: &Row| {
        let mut cells = vec![
            row.principal.clone(),
            row.client_id.clone(),
            row.address.clone(),
            row.software.clone().unwrap_or_default(),
            cluster::id_list(&Vec::from_iter(row.brokers.iter().copied())),
            row.connections.to_string(),
            human::duration(i64::try_from(row.age_ms).unwrap_or(i64::MAX)).replace(' ', ""),
            format!("{:.1}", row.requests_per_second),
            bytes(row.bytes_in_per_second),
            bytes(row.bytes_out_per_second),
        ];
        if has_old_passwords {
            cells.push(row.old_password_connections.map(|count| count.to_string()).unwrap_or_default());
        }
        cells
    };
    let mut headings = vec![
        "PRINCIPAL",
        "CLIENT-ID",
        "ADDRESS",
        "SOFTWARE",
        "BROKERS",
        "CONNECTIONS",
        "AGE",
        "REQUESTS/S",
        "IN/S",
        "OUT/S",
    ];
    headings.extend(has_old_passwords.then_some("OLD-PASSWORD"));
    output::table(&headings, &rows.iter().map(cells).collect::<Vec<_>>())
}
