//! `jackdaw dev`: brokers with throw-away data, for development and tests.
//!
//! Each node is a `jackdaw serve` process (`nodes`) with its data in a temporary directory (`scratch`). This process
//! supervises the console's process, and runs the user's command (`child`).
//!
//! A node has a process group of its own, so that Ctrl-C reaches only the user's command. `dev` reserves all ports
//! first, because voters must know each other's. A node exits when its standard input closes, so none outlives a killed
//! `dev`.

mod child;
mod nodes;
mod ports;
mod scratch;

use std::ffi::OsString;
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use clap::Args;
use jackdaw_client::consumer::start::Bounds;
use jackdaw_client::registry::URL_VARIABLE;
use jackdaw_client::topics::{NewTopic, TIMEOUT_MS, check_created};
use jackdaw_client::{Client, ClientError, ClientSecurity, READ_UNCOMMITTED};
use jackdaw_commands::apply::{self, Declared};
use jackdaw_console::{Console, Options, Supervision};
use jackdaw_storage::ProcessUsage;
use jackdaw_terminal::output::{self, CliError};

use self::child::Signals;
use self::nodes::Nodes;
use self::ports::RegistryPort;
use self::scratch::Scratch;
use crate::serve::{runs_in_image, version};

/// Not 8080, which the application under development may need.
const CONSOLE_PORT: u16 = 9080;
const READY_TIMEOUT: Duration = Duration::from_secs(60);
const READY_POLL: Duration = Duration::from_millis(5);
/// With these settings, ACLs can be stored, and restrict no client.
const OPEN_AUTHORIZER: [(&str, &str); 2] = [
    ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
    ("super.users", "User:ANONYMOUS"),
];

/// Start a broker with throw-away data, for development and tests
///
/// The broker listens on 127.0.0.1, serves the web console and a Schema Registry, and rebalances groups without
/// delay. It ignores KAFKA_* environment variables. Its data is deleted when it stops.
///
/// With a command, as in `jackdaw dev -- pytest`, runs the command with KAFKA_BOOTSTRAP_SERVERS and
/// SCHEMA_REGISTRY_URL set, stops the broker, and returns the command's exit code.
#[derive(Args, Debug)]
pub(crate) struct DevArgs {
    /// Create a topic, with one partition unless a number is given; may be repeated
    #[arg(short, long = "topic", value_name = "NAME[:PARTITIONS]", value_delimiter = ',', value_parser = new_topic)]
    topics: Vec<(String, i32)>,
    /// Apply a YAML file of topics and users, with at most one replica on each node; may be repeated
    #[arg(long, value_name = "FILE")]
    apply: Vec<PathBuf>,
    /// Number of nodes; topics get up to three replicas
    #[arg(short, long, default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..=9))]
    nodes: u16,
    /// IPv4 address to listen on [default: 127.0.0.1, or 0.0.0.0 in Jackdaw's container image]
    ///
    /// Any client that reaches it has full access. With 0.0.0.0, the broker advertises 127.0.0.1, so publish its port
    /// under the same number. Except on a loopback address, the console requires a token: JACKDAW_CONSOLE_TOKEN, or a
    /// random one that is printed at startup.
    #[arg(long, value_name = "ADDRESS")]
    host: Option<Ipv4Addr>,
    /// Port of the first node; the others take the next ports. 0 selects free ports
    #[arg(short, long, default_value_t = 9092)]
    port: u16,
    /// Override one broker setting; may be repeated
    #[arg(long = "override", value_name = "KEY=VALUE", value_parser = nodes::setting)]
    overrides: Vec<(String, String)>,
    /// Port of the web console [default: 9080, or a free port if that is taken or --port is 0]
    #[arg(long, value_name = "PORT")]
    console_port: Option<u16>,
    /// Do not serve the web console
    #[arg(long, conflicts_with = "console_port")]
    no_console: bool,
    /// Port of the Schema Registry [default: 8081, or a free port if that is taken or --port is 0]
    #[arg(long, value_name = "PORT")]
    schema_registry_port: Option<u16>,
    /// Do not serve the Schema Registry
    #[arg(long, conflicts_with = "schema_registry_port")]
    no_schema_registry: bool,
    /// The command to run, with its arguments
    #[arg(last = true, value_name = "COMMAND")]
    command: Vec<OsString>,
}

fn new_topic(text: &str) -> Result<(String, i32), String> {
    let (name, count) = text.split_once(':').unwrap_or((text, "1"));
    match count.parse() {
        Ok(partitions) if partitions > 0 => Ok((name.to_owned(), partitions)),
        _ => Err(format!("{count:?} is not a number of partitions: write it as in orders:3")),
    }
}

/// Runs the brokers until a signal arrives or the command exits.
pub(crate) fn run(args: &DevArgs) -> ExitCode {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(CliError::io("cannot start the runtime"));
    runtime.and_then(|runtime| runtime.block_on(supervise(args))).unwrap_or_else(|error| output::finish(Err(error)))
}

async fn supervise(args: &DevArgs) -> Result<ExitCode, CliError> {
    let mut declared = Declared::read(&args.apply)?;
    declared.limit_replicas(args.nodes.cast_signed());
    let authorizer = OPEN_AUTHORIZER.into_iter().filter(|_| declared.has_acls());
    let mut overrides = Vec::from_iter(authorizer.map(|(key, value)| (key.to_owned(), value.to_owned())));
    overrides.extend_from_slice(&args.overrides);
    let mut signals = Signals::listen().map_err(CliError::io("cannot handle signals"))?;
    // A published port does not reach a container's loopback address.
    let host = args.host.unwrap_or(if runs_in_image() { Ipv4Addr::UNSPECIFIED } else { Ipv4Addr::LOCALHOST });
    // Declared before the nodes, so that it is deleted after they have exited.
    let scratch = Scratch::create()?;
    let console = (!args.no_console).then(|| bind_console(args, host, &scratch)).transpose()?;
    let mut nodes =
        Nodes::start(args.nodes, host, args.port, registry_port(args, &declared), &overrides, scratch.path())?;
    let ready = tokio::time::timeout(READY_TIMEOUT, prepare(&mut nodes, args, &declared));
    tokio::select! {
        ready = ready => ready.map_err(|_| not_ready())??,
        signal = signals.next() => {
            return Ok(if args.command.is_empty() { ExitCode::SUCCESS } else { child::code_of_signal(signal.as_raw()) });
        }
    }
    let console = console.map(|console| console.with_local_registry(nodes.registry_urls()));
    let console_url = console.as_ref().map(Console::url);
    let supervision =
        Supervision { total_memory_bytes: ProcessUsage::memory_limit(), warn: |failure| output::complain(&failure) };
    let _supervisor = console.map(|console| console.spawn(nodes.addresses(), supervision)).transpose()?;
    let bootstrap = nodes.addresses().join(",");
    let registry = nodes.registry_urls().map(|urls| format!("{URL_VARIABLE}={urls}"));
    if let Some((program, arguments)) = args.command.split_first() {
        // Standard output belongs to the command.
        let console = console_url.map(|url| format!(", console at {url}")).unwrap_or_default();
        let registry = registry.map(|variable| format!(", {variable}")).unwrap_or_default();
        output::complain(&format_args!("{}={bootstrap}{registry}{console}", child::BOOTSTRAP_VARIABLE));
        return child::run(program, arguments, &bootstrap, &mut signals, &mut nodes).await;
    }
    output::line(&format!("jackdaw {}, throw-away data in {}", version::full(), scratch.path().display()))?;
    nodes.describe().iter().try_for_each(|line| output::line(line))?;
    console_url.map(|url| output::line(&format!("console: {url}"))).transpose()?;
    if let Some(variable) = registry {
        // Scripts parse the lines of standard output.
        output::complain(&variable);
    }
    crate::profile::select::warn_unless_used(&nodes.addresses());
    output::line(&format!("ready: {}={bootstrap}", child::BOOTSTRAP_VARIABLE))?;
    tokio::select! {
        _ = signals.next() => Ok(ExitCode::SUCCESS),
        () = nodes.all_exited() => Err(CliError::Reported),
    }
}

fn not_ready() -> CliError {
    let limit = READY_TIMEOUT.as_secs();
    CliError::Failed(format!("the brokers were not ready within {limit} s: set JACKDAW_LOG=info to see why"))
}

fn topic_names<'a>(args: &'a DevArgs, declared: &'a Declared) -> impl Iterator<Item = &'a str> {
    args.topics.iter().map(|(name, _)| name.as_str()).chain(declared.topic_names())
}

fn registry_port(args: &DevArgs, declared: &Declared) -> RegistryPort {
    match args.schema_registry_port {
        Some(port) => RegistryPort::Exactly(port),
        // That topic is for another registry, whose writes the built-in one would reject.
        None if args.no_schema_registry || topic_names(args, declared).any(|name| name == "_schemas") => {
            RegistryPort::Off
        }
        None if args.port == 0 => RegistryPort::Exactly(0),
        None => RegistryPort::Preferred,
    }
}

fn bind_console(args: &DevArgs, host: Ipv4Addr, scratch: &Scratch) -> Result<Console, CliError> {
    let lacks_token = !host.is_loopback() && std::env::var_os("JACKDAW_CONSOLE_TOKEN").is_none();
    let token = lacks_token.then(|| uuid::Uuid::new_v4().simple().to_string());
    let mut options = Options::default();
    if let Some(token) = &token {
        let file = options.token_file.insert(scratch.path().join("console-token"));
        std::fs::write(file, token).map_err(CliError::io("cannot store the console's token"))?;
    }
    let bind = |port: u16| Console::bind(&Options { listen: format!("{host}:{port}"), ..options.clone() });
    let console = match args.console_port {
        Some(port) => bind(port),
        None if args.port == 0 => bind(0),
        None => bind(CONSOLE_PORT).or_else(|_| bind(0)),
    }?;
    if let Some(token) = token {
        output::complain(&format_args!("console token: {token}"));
    }
    Ok(console)
}

/// Creates the topics, and returns when a client's first request succeeds, whichever node it goes to.
async fn prepare(nodes: &mut Nodes, args: &DevArgs, declared: &Declared) -> Result<(), CliError> {
    nodes.listening().await?;
    let addresses = nodes.addresses();
    let mut clients = Vec::new();
    for address in &addresses {
        let client = Client::connect(std::slice::from_ref(address)).await?;
        while client.nodes().await?.len() < addresses.len() {
            tokio::time::sleep(READY_POLL).await;
        }
        clients.push(client);
    }
    let Some((first, address)) = clients.first().zip(addresses.first()) else { return Ok(()) };
    if !args.topics.is_empty() {
        create_topics(first, &args.topics).await?;
    }
    if !args.apply.is_empty() {
        apply::at_startup(declared, address.clone(), ClientSecurity::default(), Duration::ZERO, apply::warn).await?;
    }
    for name in topic_names(args, declared) {
        let mut partitions = Vec::new();
        for client in &clients {
            partitions = client.ready_topic(name, false).await?.partitions.into_keys().collect();
        }
        // Leaders respond once they have created their logs.
        Bounds::fetch(first, name, &partitions, READ_UNCOMMITTED).await?;
    }
    Ok(())
}

async fn create_topics(client: &Client, topics: &[(String, i32)]) -> Result<(), ClientError> {
    let topic = |(name, count): &(String, i32)| NewTopic { partitions: Some(*count), ..NewTopic::named(name) };
    let topics: Vec<_> = topics.iter().map(topic).collect();
    client.controller().await?.create_topics(&topics, TIMEOUT_MS, false).await?.iter().try_for_each(check_created)
}
