//! The `jackdaw cluster` commands that are clients of a cluster: its status, its voters, its brokers and their balance.

pub mod balancer;
pub mod cordon;
pub mod drain;
mod election;
mod health;
pub mod moves;
pub mod quorum;
pub mod state;
mod status;
mod throttle;
pub(crate) mod topic;

use std::collections::BTreeMap;
use std::process::ExitCode;

use clap::{Args, Subcommand};
use indicatif::HumanBytes;
use jackdaw_admin::members;
pub(crate) use jackdaw_balancer::plan;
use jackdaw_client::{Client, ClientError};
use jackdaw_protocol::messages::{BrokerId, UnregisterBrokerRequest};
use jackdaw_terminal::output::{self, CliError, ConnectArgs, OutputArgs};
use jackdaw_terminal::report::Report;
use jackdaw_terminal::runtime;
use serde_json::json;

use plan::{Load, Move};
use state::Layout;

#[derive(Debug, Subcommand)]
pub enum QuorumCommand {
    /// Show the metadata quorum, the nodes with their versions and disk use, and offline or under-replicated partitions
    Status,
    Health(health::HealthArgs),
    /// Add a controller to the voters of the metadata quorum
    AddVoter(quorum::AddVoterArgs),
    /// Remove a voter from the metadata quorum
    RemoveVoter(quorum::RemoveVoterArgs),
}

#[derive(Debug, Subcommand)]
pub enum BrokersCommand {
    /// Reassign partitions to balance the replicas across the brokers
    Rebalance(RebalanceArgs),
    /// Unregister a broker that has been removed permanently
    Unregister(UnregisterArgs),
}

#[derive(Debug, Args)]
pub struct RebalanceArgs {
    #[command(flatten)]
    moving: MovingArgs,
    /// Cancel all partition reassignments in progress
    #[arg(long, conflicts_with_all = ["at_once", "throttle"])]
    cancel: bool,
}

/// Options for partition reassignments.
#[derive(Debug, Args)]
pub(crate) struct MovingArgs {
    /// Only show the reassignment plan
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    pub(crate) yes: bool,
    /// Maximum number of partitions to reassign concurrently
    #[arg(long, default_value_t = 50, value_parser = clap::value_parser!(u16).range(1..))]
    pub(crate) at_once: u16,
    /// Recovery traffic per second that each broker may send and receive meanwhile, such as 50MiB
    /// [default: replica.recovery.max.bytes.per.second]
    #[arg(long, value_name = "RATE", value_parser = throttle::parse)]
    pub(crate) throttle: Option<u64>,
}

#[derive(Debug, Args)]
pub struct UnregisterArgs {
    /// node.id of the broker
    #[arg(value_name = "NODE")]
    id: i32,
    /// Unregister the broker even if it still has replicas; their partitions lose them
    #[arg(long)]
    force: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
    /// Only show what would be done
    #[arg(long)]
    dry_run: bool,
}

/// Runs a command that shows the cluster's state or changes its voters.
pub fn run_quorum(command: &QuorumCommand, connect: &ConnectArgs, output: OutputArgs) -> ExitCode {
    runtime::run(async {
        let mut report = Report::new(output);
        let result = match command {
            QuorumCommand::Status => return status::show(&connect.client().await?, output).await,
            QuorumCommand::Health(args) => return health::run(args, connect, output).await,
            QuorumCommand::AddVoter(args) => quorum::add_voter(&connect.client().await?, args, &mut report).await,
            QuorumCommand::RemoveVoter(args) => quorum::remove_voter(&connect.client().await?, args, &mut report).await,
        };
        report.end(result)
    })
}

/// Runs a command that rebalances or unregisters brokers.
pub fn run_brokers(command: &BrokersCommand, connect: &ConnectArgs, output: OutputArgs) -> ExitCode {
    runtime::run(async {
        let client = connect.client().await?;
        let mut report = Report::new(output);
        let result = match command {
            BrokersCommand::Rebalance(args) if args.cancel => cancel(&client, &args.moving, None, &mut report).await,
            BrokersCommand::Rebalance(args) => rebalance(&client, &args.moving, &mut report).await,
            BrokersCommand::Unregister(args) => unregister(&client, args, &mut report).await,
        };
        report.end(result)
    })
}

pub fn id_list(ids: &[i32]) -> String {
    ids.iter().map(i32::to_string).collect::<Vec<_>>().join(",")
}

async fn rebalance(client: &Client, args: &MovingArgs, report: &mut Report) -> Result<(), CliError> {
    let mut layout = state::to_plan(client).await?;
    let mut drained = cordon::close(client, &mut layout).await;
    layout.nodes.iter_mut().for_each(|node| node.open |= drained.contains(&node.id));
    for unknown in jackdaw_admin::balancer::apply_topic_settings(client, &layout.topics, &mut layout.parts).await {
        output::complain(&format!("the plan may move pinned topics: cannot read {}: {}", unknown.what, unknown.reason));
    }
    let moves = plan::even(&layout.nodes, &layout.parts);
    drained.retain(|id| moves.iter().any(|m| m.to.contains(id)));
    for id in &drained {
        report.say(format!("broker {id} was drained: this plan uncordons and refills it"))?;
    }
    let Some(in_flight) =
        approve(&layout, &moves, &|_| true, "the cluster is balanced: nothing to reassign", args, report)?
    else {
        return Ok(());
    };
    for id in drained {
        cordon::set(client, &layout, id, false).await?;
    }
    moves::carry_out(client, &moves, &in_flight, args, report).await
}

/// Shows a plan, asks, carries it out, and waits for all of it, and for what is under way already and concerns it. `nothing`
/// says why there is nothing to do.
pub(crate) async fn follow(
    client: &Client,
    layout: &Layout,
    moves: &[Move],
    concerns: &dyn Fn(&Move) -> bool,
    nothing: &str,
    args: &MovingArgs,
    report: &mut Report,
) -> Result<(), CliError> {
    match approve(layout, moves, concerns, nothing, args, report)? {
        Some(in_flight) => moves::carry_out(client, moves, &in_flight, args, report).await,
        None => Ok(()),
    }
}

/// Shows a plan and asks for confirmation. Returns the reassignments in flight that concern it, or `None` if there is nothing
/// to carry out or wait for.
fn approve(
    layout: &Layout,
    moves: &[Move],
    concerns: &dyn Fn(&Move) -> bool,
    nothing: &str,
    args: &MovingArgs,
    report: &mut Report,
) -> Result<Option<Vec<Move>>, CliError> {
    let is_planned = |m: &Move| moves.iter().any(|planned| planned.topic == m.topic && planned.index == m.index);
    let under_way: Vec<Move> = layout.moving.iter().filter(|m| concerns(m) && !is_planned(m)).cloned().collect();
    if moves.is_empty() && under_way.is_empty() {
        return report.say(nothing).map(|()| None);
    }
    if !moves.is_empty() {
        show(layout, moves, args, report)?;
    }
    if !under_way.is_empty() {
        report.say(format!("already being reassigned: {} partitions", under_way.len()))?;
    }
    if args.dry_run {
        let told = moves.iter().map(|m| (m, "would move")).chain(under_way.iter().map(|m| (m, "moving")));
        told.into_iter().try_for_each(|(step, result)| report.entry(moves::Ended { step, result }))?;
        return Ok(None);
    }
    let under = layout.topics.values().flat_map(|topic| topic.partitions.values());
    let under = under.filter(|partition| partition.in_sync.len() < partition.replicas.len()).count();
    let note = if under > 0 { format!(" ({under} partitions are under-replicated now)") } else { String::new() };
    if !moves.is_empty() && !args.yes && !output::confirmed(&format!("Move them?{note} [y/N] "))? {
        return Err(CliError::Failed("nothing was moved".to_owned()));
    }
    Ok(Some(under_way))
}

/// Shows a plan to people.
fn show(layout: &Layout, moves: &[Move], args: &MovingArgs, report: &Report) -> Result<(), CliError> {
    let (before, after) = (plan::loads(&layout.parts), plan::loads(&plan::after(&layout.parts, moves)));
    let of = |loads: &BTreeMap<i32, Load>, id: i32| loads.get(&id).copied().unwrap_or_default();
    let change = |before: String, after: String| if before == after { after } else { format!("{before} → {after}") };
    let size = |load: Load| if load.unknown_sizes == 0 { HumanBytes(load.bytes).to_string() } else { "-".to_owned() };
    let row = |node: &plan::Node| {
        let (old, new) = (of(&before, node.id), of(&after, node.id));
        vec![
            node.id.to_string(),
            node.rack.clone().unwrap_or_default(),
            change(old.replicas.to_string(), new.replicas.to_string()),
            change(old.leaders.to_string(), new.leaders.to_string()),
            change(size(old), size(new)),
        ]
    };
    let rows: Vec<Vec<String>> = layout.nodes.iter().map(row).collect();
    if args.dry_run {
        let row = |m: &Move| {
            let bytes = m.bytes.map(|bytes| HumanBytes(bytes).to_string()).unwrap_or_default();
            vec![m.topic.to_string(), m.index.to_string(), id_list(&m.from), id_list(&m.to), bytes]
        };
        let rows: Vec<Vec<String>> = moves.iter().map(row).collect();
        report.table(&["TOPIC", "PARTITION", "FROM", "TO", "COPIED"], &rows)?;
        report.say("")?;
    }
    report.table(&["BROKER", "RACK", "REPLICAS", "LEADERS", "SIZE"], &rows)?;
    let verb = if args.dry_run { "would move" } else { "to move" };
    report.say(format!("{verb}: {} partitions, {} to copy", moves.len(), moves::total_size(moves)))
}

/// A phrase such as "of topic orders", and which partitions it selects.
type Selection<'a> = (&'a str, &'a dyn Fn(&str, i32) -> bool);

/// Cancels the reassignments in progress, of all partitions or of the selected ones.
pub(crate) async fn cancel(
    client: &Client,
    args: &MovingArgs,
    of: Option<Selection<'_>>,
    report: &mut Report,
) -> Result<(), CliError> {
    let ongoing = members::reassignments(client).await?;
    let is_meant = |(topic, index): &(String, i32)| of.is_none_or(|(_, wanted)| wanted(topic, *index));
    let reassignments: Vec<moves::Reassignment> =
        members::named(&ongoing).filter(is_meant).map(|(topic, index)| (topic, index, None)).collect();
    if reassignments.is_empty() {
        let what = of.map_or_else(|| "no reassignment".to_owned(), |(name, _)| format!("no reassignment {name}"));
        return report.say(format!("{what} is in progress"));
    }
    let entry = |topic: &str, index: i32, result| json!({"topic": topic, "partition": index, "result": result});
    if args.dry_run {
        reassignments.iter().try_for_each(|(topic, index, _)| report.entry(entry(topic, *index, "would give up")))?;
        return report.say(format!("would cancel {} reassignments", reassignments.len()));
    }
    if !args.yes && !output::confirmed(&format!("Cancel {} reassignments? [y/N] ", reassignments.len()))? {
        return Err(CliError::Failed("nothing was changed".to_owned()));
    }
    let given_up = moves::reassign(client, &reassignments, report.tally()).await?;
    given_up.iter().try_for_each(|(topic, index)| report.entry(entry(topic, *index, "given up")))?;
    report.say(format!("cancelled {} reassignments", given_up.len()))
}

async fn unregister(client: &Client, args: &UnregisterArgs, report: &mut Report) -> Result<(), CliError> {
    let held = match jackdaw_admin::balancer::replica_count(client, args.id).await? {
        Some(count) => count,
        None => state::visible_replicas(&client.topics().await?, args.id),
    };
    if held > 0 && !args.force {
        return Err(CliError::Failed(format!(
            "broker {} has replicas of {held} partitions: reassign them with `jackdaw broker drain {}`, or \
             abandon them with --force",
            args.id, args.id
        )));
    }
    let entry = |result| json!({"broker": args.id, "replicas": held, "result": result});
    if args.dry_run {
        let line = format!("would unregister broker {}, which has {held} replicas", args.id);
        return report.done(line, entry("would forget"));
    }
    if !args.yes && !output::confirmed(&format!("Unregister broker {}? [y/N] ", args.id))? {
        return Err(CliError::Failed("nothing was changed".to_owned()));
    }
    let request = UnregisterBrokerRequest::default().with_broker_id(BrokerId(args.id));
    let answer = client.any().await?.send(&request).await?;
    ClientError::check(format!("broker {}", args.id), answer.error_code, answer.error_message.as_deref())?;
    report.done(format!("unregistered broker {}", args.id), entry("forgotten"))
}
