//! `jackdaw broker`: what each broker carries, and how one is emptied.

use std::collections::BTreeMap;
use std::process::ExitCode;

use clap::{Args, Subcommand};
use indicatif::HumanBytes;
use jackdaw_admin::disks::Disk;
use jackdaw_admin::drain::Drain;
use jackdaw_admin::members::Broker;
use jackdaw_admin::{disks, liveness};
use jackdaw_client::{Client, ClientError};
use jackdaw_protocol::messages::DescribeLogDirsRequest;
use jackdaw_terminal::output::{self, CliError, ConnectArgs, OutputArgs, Tally};
use jackdaw_terminal::report::Report;
use jackdaw_terminal::runtime;
use serde::Serialize;

use crate::cluster::{MovingArgs, drain, plan, state};

/// List, drain and uncordon brokers
#[derive(Debug, Args)]
pub struct BrokerArgs {
    #[command(flatten)]
    connect: ConnectArgs,
    #[command(flatten)]
    output: OutputArgs,
    #[command(subcommand)]
    command: BrokerCommand,
}

#[derive(Debug, Subcommand)]
enum BrokerCommand {
    /// List the brokers and their load
    List,
    /// Reassign all replicas of a broker to other brokers, and cordon it so that it gets no new replicas
    Drain {
        /// node.id of the broker
        #[arg(value_name = "NODE")]
        id: i32,
        #[command(flatten)]
        moving: MovingArgs,
        /// Cancel the reassignments away from the broker, and uncordon it
        #[arg(long, conflicts_with_all = ["at_once", "throttle"])]
        cancel: bool,
    },
    /// Allow a drained broker to receive new replicas again
    Uncordon {
        /// node.id of the broker
        #[arg(value_name = "NODE")]
        id: i32,
    },
}

/// Runs a `broker` command.
pub fn run(args: BrokerArgs) -> ExitCode {
    runtime::run(execute(args))
}

async fn execute(args: BrokerArgs) -> Result<(), CliError> {
    let client = args.connect.client().await?;
    match args.command {
        BrokerCommand::List => list(&client, args.output).await,
        BrokerCommand::Drain { id, moving, cancel } => {
            let mut report = Report::new(args.output);
            let result = match cancel {
                true => drain::cancel(&client, id, &moving, &mut report).await,
                false => drain::drain(&client, id, &moving, &mut report).await,
            };
            report.end(result)
        }
        BrokerCommand::Uncordon { id } => {
            let mut report = Report::new(args.output);
            let result = drain::uncordon(&client, id, &mut report).await;
            report.end(result)
        }
    }
}

#[derive(Serialize)]
struct ListedBroker {
    id: i32,
    address: String,
    rack: Option<String>,
    fenced: bool,
    /// Why it does not answer, if it does not.
    silent: Option<String>,
    replicas: usize,
    /// Partitions that it leads now.
    leading: usize,
    /// Partitions that it leads when all is well.
    preferred: usize,
    /// Unknown if the broker is silent, or if no broker reports the size of one of its partitions.
    bytes: Option<u64>,
    /// Only for a broker that is cordoned, or fenced and being emptied.
    drain: Option<Drain>,
}

async fn list(client: &Client, output: OutputArgs) -> Result<(), CliError> {
    let layout = state::layout(client).await?;
    // First, because a request for an absent controller stays in flight and delays later responses on its connection.
    let reporting = reporting_sizes(client, &layout).await;
    let is_open =
        |broker: &Broker| reporting.get(&broker.id).is_some_and(|disks| disks.iter().any(|it| !it.is_cordoned));
    let drains = match liveness::controller(client, layout.silent.is_empty()).await {
        Ok(()) if layout.members.brokers.iter().all(is_open) => Ok(BTreeMap::new()),
        Ok(()) => jackdaw_admin::drain::current(client).await,
        Err(error) => Err(error),
    };
    let loads = plan::loads(&layout.parts);
    let is_size_known = |broker: &Broker| {
        let mut held = layout.parts.iter().filter(|part| part.replicas.contains(&broker.id));
        // The size of a fenced broker is estimated from the other replicas.
        (broker.fenced || reporting.contains_key(&broker.id))
            && held.all(|part| part.replicas.iter().any(|replica| reporting.contains_key(replica)))
    };
    let partitions = || layout.topics.values().flat_map(|topic| topic.partitions.values());
    let broker = |broker: &Broker| {
        let load = loads.get(&broker.id).copied().unwrap_or_default();
        let silent = layout.silent.get(&broker.id).map(ToString::to_string);
        ListedBroker {
            id: broker.id,
            address: broker.address.clone(),
            rack: broker.rack.clone(),
            fenced: broker.fenced,
            replicas: load.replicas,
            leading: partitions().filter(|partition| partition.leader == broker.id).count(),
            preferred: load.leaders,
            bytes: is_size_known(broker).then_some(load.bytes),
            drain: drains.as_ref().ok().and_then(|drains| drains.get(&broker.id)).copied(),
            silent,
        }
    };
    let listed: Vec<ListedBroker> = layout.members.brokers.iter().map(broker).collect();
    if output.is_json() {
        output::json(&listed)?;
    } else {
        print(&listed)?;
    }
    let mut tally = Tally::default();
    layout.silent.iter().for_each(|(id, error)| tally.failed(&format!("broker {id} is not responding: {error}")));
    if let Err(error) = drains {
        tally.failed(&liveness::no_controller(&error));
    }
    tally.finish()
}

/// The disks of the brokers that report the sizes of all their logs. Prints why an active broker does not.
async fn reporting_sizes(client: &Client, layout: &state::Layout) -> BTreeMap<i32, Vec<Disk>> {
    let mut reporting = BTreeMap::new();
    let is_active = |broker: &&Broker| !broker.fenced && !layout.silent.contains_key(&broker.id);
    for id in layout.members.brokers.iter().filter(is_active).map(|broker| broker.id) {
        match check_log_dirs(client, id).await {
            Ok(disks) => drop(reporting.insert(id, disks)),
            Err(error) => output::complain(&format_args!("the size of broker {id} is unknown: {error}")),
        }
    }
    reporting
}

async fn check_log_dirs(client: &Client, id: i32) -> Result<Vec<Disk>, ClientError> {
    let request = DescribeLogDirsRequest::default().with_topics(Some(Vec::new()));
    let response = client.broker(id).await?.send(&request).await?;
    let disks = disks::in_response(&response)?;
    let mut dirs = response.results.iter();
    dirs.try_for_each(|dir| {
        ClientError::check(format!("log directory {}", dir.log_dir.as_str()), dir.error_code, None)
    })?;
    Ok(disks)
}

fn print(listed: &[ListedBroker]) -> Result<(), CliError> {
    let state = |broker: &ListedBroker| match (broker.fenced, &broker.silent) {
        (true, _) => "fenced",
        (false, Some(_)) => "silent",
        (false, None) => "active",
    };
    let row = |broker: &ListedBroker| {
        vec![
            broker.id.to_string(),
            broker.address.clone(),
            broker.rack.clone().unwrap_or_default(),
            state(broker).to_owned(),
            broker.replicas.to_string(),
            broker.leading.to_string(),
            broker.preferred.to_string(),
            broker.bytes.map(|bytes| HumanBytes(bytes).to_string()).unwrap_or_default(),
        ]
    };
    let rows: Vec<Vec<String>> = listed.iter().map(row).collect();
    output::table(&["BROKER", "ADDRESS", "RACK", "STATE", "REPLICAS", "LEADING", "PREFERRED", "SIZE"], &rows)?;
    listed
        .iter()
        .filter_map(|it| Some(drain::progress_line(it.id, &it.drain?)))
        .try_for_each(|line| output::line(&line))
}
