//! `kafka-reassign-partitions`: its command line, `--list`, `--verify` and `--cancel`.
//!
//! `plan` is the file of a reassignment, `state` reads the cluster, and `directories` and `throttles` change one aspect each.

mod directories;
mod execute;
mod generate;
mod plan;
mod state;
mod throttles;

use std::collections::BTreeSet;
use std::time::Duration;

use jackdaw_admin::members;
use jackdaw_client::Client;
use jackdaw_commands::cluster::moves::{Reassignment, request_reassignments};
use jackdaw_terminal::output::CliError;

use crate::bootstrap::{BROKERS, Bootstrap, CONTROLLERS};
use crate::exception;
use crate::options::{Flag, Options, Syntax, Tool, usage};
use crate::printing::{joined, print, print_ending, talk};
use directories::Directories;
use plan::{Plan, plural};

pub(crate) const TOOL: Tool = Tool {
    name: "kafka-reassign-partitions",
    about: "Move replicas between brokers and between log directories",
    syntax: Syntax::Jopt,
    flags: &[BROKERS, CONTROLLERS, FLAGS],
    run: |options| talk(run(options)),
};

const FLAGS: &[Flag] = &[
    Flag::switch("generate", "Print the current assignment of some topics, and a proposed one"),
    Flag::switch("execute", "Start a reassignment"),
    Flag::switch("verify", "Print the progress of a reassignment, and remove the throttles once all are complete"),
    Flag::switch("cancel", "Cancel a reassignment, and remove the throttles"),
    Flag::switch("list", "List the reassignments in progress"),
    Flag::value("topics-to-move-json-file", "FILE", "The topics for --generate"),
    Flag::value("broker-list", "ID,...", "The brokers for --generate"),
    Flag::switch("disable-rack-aware", "Ignore racks in --generate"),
    Flag::value("reassignment-json-file", "FILE", "The reassignment, as --generate prints it"),
    Flag::switch("additional", "Execute although other reassignments are in progress, or change their throttle"),
    Flag::switch("disallow-replication-factor-change", "Reject a change of a partition's number of replicas"),
    Flag::value("throttle", "BYTES", "The most bytes per second that a broker copies to or from other brokers"),
    Flag::value("replica-alter-log-dirs-throttle", "BYTES", "The most bytes per second between log directories"),
    Flag::switch("preserve-throttles", "Keep the throttles in --verify and --cancel"),
    Flag::value("timeout", "MS", "How long to wait until moves between log directories start; 10000 by default"),
];

const FILE: &str = "reassignment-json-file";
const ACTIONS: &[(&str, &[&str])] = &[
    ("generate", &["topics-to-move-json-file", "broker-list", "disable-rack-aware"]),
    (
        "execute",
        &[
            FILE,
            "additional",
            "disallow-replication-factor-change",
            "throttle",
            "replica-alter-log-dirs-throttle",
            "timeout",
        ],
    ),
    ("verify", &[FILE, "preserve-throttles"]),
    ("cancel", &[FILE, "preserve-throttles", "timeout", "bootstrap-controller"]),
    ("list", &["bootstrap-controller"]),
];

async fn run(options: &Options) -> Result<(), CliError> {
    let reason = match act(options).await {
        Err(CliError::Client(error)) => exception::as_java(&error),
        Err(CliError::Failed(reason)) => reason,
        other => return other,
    };
    print(&format!("Error: {reason}"))?;
    Err(CliError::Reported)
}

async fn act(options: &Options) -> Result<(), CliError> {
    let (action, bootstrap) = (options.action_with_flags(ACTIONS)?, Bootstrap::new(options)?);
    match action {
        "list" => return list(&bootstrap.client().await?).await,
        "generate" => return generate::generate(&bootstrap, options).await,
        _ => {}
    }
    let timeout =
        Duration::from_millis(options.parsed::<i64>("timeout")?.map_or(10_000, |ms| ms.max(0).unsigned_abs()));
    let (plan, clears) = (Plan::read(options.required(FILE)?)?, !options.has("preserve-throttles"));
    match action {
        "execute" => execute::execute(&bootstrap, options, &plan, timeout).await,
        "verify" => verify(&bootstrap.client().await?, &plan, clears).await,
        _ => cancel(&bootstrap, &plan, clears, timeout).await,
    }
}

async fn list(client: &Client) -> Result<(), CliError> {
    let ongoing = state::ongoing(client).await?;
    print(if ongoing.is_empty() { "No partition reassignments found." } else { "Current partition reassignments:" })?;
    let field =
        |label, ids: &[i32]| if ids.is_empty() { String::new() } else { format!(" {label}: {}.", joined(ids, ",")) };
    ongoing.iter().try_for_each(|(partition, it)| {
        let (adding, removing) = (field("adding", &it.adding), field("removing", &it.removing));
        print(&format!("{partition}: replicas: {}.{adding}{removing}", joined(&it.replicas, ",")))
    })
}

async fn verify(client: &Client, plan: &Plan, clears: bool) -> Result<(), CliError> {
    let ongoing = state::ongoing(client).await?;
    let current = state::assignment(client, &plan.topics()).await?;
    print("Status of partition reassignment:")?;
    for (partition, target) in &plan.replicas {
        let replicas = current.get(partition).map_or(&[][..], Vec::as_slice);
        print(&if ongoing.contains_key(partition) {
            format!("Reassignment of partition {partition} is still in progress.")
        } else if replicas == target {
            format!("Reassignment of partition {partition} is completed.")
        } else {
            let (replicas, target) = (joined(replicas, ","), joined(target, ","));
            format!(
                "There is no active reassignment of partition {partition}, but replica set is {replicas} \
                 rather than {target}."
            )
        })?;
    }
    let directories = Directories::describe(client, plan.moving_brokers()).await?;
    let are_moves_done = directories.print_progress(&plan.directories)?;
    // The rates apply to all reassignments of a broker, so those outside the plan count too.
    if clears && are_moves_done && ongoing.is_empty() {
        throttles::clear(client, plan, registered_brokers(client).await?).await?;
    }
    Ok(())
}

/// Includes the fenced ones, because a stopped broker that is being replaced gets a throttle too.
async fn registered_brokers(client: &Client) -> Result<BTreeSet<i32>, CliError> {
    Ok(members::members(client).await?.brokers.iter().map(|broker| broker.id).collect())
}

async fn cancel(bootstrap: &Bootstrap, plan: &Plan, clears: bool, timeout: Duration) -> Result<(), CliError> {
    if bootstrap.is_controller && !plan.directories.is_empty() {
        return Err(usage("Controllers cannot cancel moves between log directories: use --bootstrap-server"));
    }
    let client = bootstrap.client().await?;
    let mut ongoing = state::ongoing(&client).await?;
    ongoing.retain(|partition, it| {
        plan.replicas.contains_key(partition) && !(it.adding.is_empty() && it.removing.is_empty())
    });
    if ongoing.is_empty() {
        print("None of the specified partition reassignments are active.")?;
    } else {
        let cancellations: Vec<Reassignment> = ongoing.keys().map(|it| (it.topic.clone(), it.index, None)).collect();
        let results = request_reassignments(&client, &cancellations, true).await?;
        let failures = plural(results.iter().filter(|(_, result)| result.is_err()).count());
        execute::check_results(&format!("Error cancelling partition reassignment{failures} for:"), results)?;
        let (suffix, names) = (plural(ongoing.len()), joined(ongoing.keys(), ","));
        print(&format!("Successfully cancelled partition reassignment{suffix} for: {names}"))?;
    }
    let returning = Directories::describe(&client, plan.moving_brokers()).await?.sources_of_moves(&plan.directories);
    if returning.is_empty() {
        print_ending("None of the specified partition moves are active.", "")?;
    }
    directories::start_moves(&client, returning, timeout).await?;
    if !clears {
        return Ok(());
    }
    // A controller does not list the brokers.
    let brokers = match bootstrap.is_controller {
        true => ongoing.into_values().flat_map(|it| it.replicas).collect(),
        false => registered_brokers(&client).await?,
    };
    throttles::clear(&client, plan, brokers).await
}
