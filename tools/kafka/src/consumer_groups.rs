//! `kafka-consumer-groups`: its command line, and the actions that list and delete.

mod describe;
mod reset;

use std::collections::BTreeSet;
use std::process::ExitCode;
use std::time::Duration;

use jackdaw_admin::groups::find::{self, Found, GroupType};
use jackdaw_admin::groups::{self, ListedGroup};
use jackdaw_client::{Client, ClientError, Offsets};
use jackdaw_commands::group::delete::{delete_committed_offsets, delete_one};
use jackdaw_protocol::messages::ResponseError;
use jackdaw_terminal::output::{CliError, column_width};

use crate::bootstrap::Bootstrap;
use crate::exception;
use crate::options::{CONNECTION, Flag, Options, Syntax, Tool, usage};
use crate::printing::{joined, print, talk};

pub(crate) const TOOL: Tool = Tool {
    name: "kafka-consumer-groups",
    about: "List, describe and delete consumer groups, and reset their offsets",
    syntax: Syntax::Jopt,
    flags: &[CONNECTION, FLAGS, reset::FLAGS],
    run,
};

const FLAGS: &[Flag] = &[
    Flag::switch("list", "List groups"),
    Flag::switch("describe", "Describe groups"),
    Flag::switch("delete", "Delete groups"),
    Flag::switch("reset-offsets", "Reset the offsets of inactive groups"),
    Flag::switch("delete-offsets", "Delete a group's offsets of some topics"),
    Flag::value("group", "GROUP", "A group; may be repeated"),
    Flag::switch("all-groups", "All consumer groups"),
    Flag::value("topic", "TOPIC[:N,...]", "A topic, or some of its partitions; may be repeated"),
    Flag::switch("offsets", "Describe offsets and lag (the default)"),
    Flag::switch("members", "Describe the members"),
    Flag::optional("state", "STATE,...", "Describe or list the state; list only groups in these states"),
    Flag::optional("type", "TYPE,...", "List the type; list only groups of these types"),
    Flag::switch("verbose", "Describe epochs and assignments too"),
    Flag::value("timeout", "MS", "How long to wait for a broker; 30000 by default"),
];

const STATES: &[&str] =
    &["Dead", "CompletingRebalance", "Empty", "Stable", "Assigning", "Reconciling", "PreparingRebalance"];
const TYPES: &[&str] = &["Classic", "Consumer"];

fn run(options: &Options) -> ExitCode {
    talk(async {
        let action = check(options)?;
        let result = execute(options, action).await;
        if let Err(CliError::Client(error)) = &result {
            report(&format!("Executing consumer group command failed due to {}", exception::as_java(error)))?;
        }
        result
    })
}

async fn execute(options: &Options, action: &str) -> Result<(), CliError> {
    let mut bootstrap = Bootstrap::new(options)?;
    bootstrap.timeout = Duration::from_millis(options.parsed("timeout")?.unwrap_or(30_000));
    let client = bootstrap.client().await?;
    match action {
        "list" => list(&client, options).await,
        "describe" => describe::describe(&client, options).await,
        "delete" => delete(&client, options).await,
        "reset-offsets" => reset::reset(&client, options).await,
        _ => delete_offsets(&client, options).await,
    }
}

/// Checks the combination of flags, and returns the action.
fn check(options: &Options) -> Result<&'static str, CliError> {
    let action = options.action(&["list", "describe", "delete", "reset-offsets", "delete-offsets"])?;
    if action == "delete-offsets" {
        options.required("group")?;
        if !options.has("topic") {
            return Err(usage("Option [delete-offsets] takes the following options: [topic], [group]"));
        }
    } else if action != "list" && !options.has("group") && !options.has("all-groups") {
        return Err(usage(format!("Option [{action}] takes one of these options: [all-groups], [group]")));
    }
    options.exclude("topic", &["list", "describe", "delete"])?;
    options.exclude("group", &["list", "all-groups"])?;
    options.exclude("members", &["offsets", "state"])?;
    options.exclude("offsets", &["state"])?;
    options.exclude("dry-run", &["execute"])?;
    Ok(action)
}

/// Reports that a group is in the wrong state. Kafka's tool does so on standard output, and still exits with 0.
fn report(message: &str) -> Result<(), CliError> {
    print("")?;
    print(&format!("Error: {message}"))
}

/// The error of a deletion, as Kafka's tool prints it.
fn deletion_error(error: &ClientError) -> String {
    format!("{}: {}", exception::class(error), exception::default_message(error))
}

/// Prints rows as Java's `%-Ns` would. `widths` has the least width of each column.
fn print_rows(rows: &[Vec<String>], widths: &[usize]) -> Result<(), CliError> {
    let line = |row: &Vec<String>| joined(row.iter().zip(widths).map(|(cell, &width)| format!("{cell:width$}")), " ");
    rows.iter().try_for_each(|row| print(&line(row)))
}

/// The width of a column that grows with its cells.
fn width(rows: &[Vec<String>], column: usize, least: usize) -> usize {
    column_width(rows.iter().filter_map(|row| row.get(column))).max(least)
}

fn row(cells: &[&str]) -> Vec<String> {
    cells.iter().map(|cell| (*cell).to_owned()).collect()
}

/// Fails if the list would be incomplete.
async fn consumer_groups(client: &Client) -> Result<Vec<ListedGroup>, CliError> {
    let mut listed = groups::list(client).await?;
    if let Some(unknown) = listed.unknown.first() {
        return Err(CliError::Failed(unknown.to_string()));
    }
    listed.groups.retain(|group| matches!(group.protocol_type.as_str(), "" | "consumer"));
    listed.groups.retain(|group| group.has_type(GroupType::Classic) || group.has_type(GroupType::Consumer));
    Ok(listed.groups)
}

/// The groups of `--group` or `--all-groups`.
async fn selected(client: &Client, options: &Options) -> Result<BTreeSet<String>, CliError> {
    if options.has("all-groups") {
        return Ok(consumer_groups(client).await?.into_iter().map(|listed| listed.group).collect());
    }
    Ok(options.values("group").into_iter().map(str::to_owned).collect())
}

/// Checks that a consumer group was found. The inner error is Kafka's reason why there is none.
fn consumers(name: &str, found: Result<Found, ClientError>) -> Result<Result<Found, String>, ClientError> {
    match found {
        Ok(found) if matches!(found.group.kind, GroupType::Classic | GroupType::Consumer) => Ok(Ok(found)),
        Ok(_) => Ok(Err(format!("Group {name} is not a consumer group."))),
        Err(error) if find::is_missing(&error) => Ok(Err(format!("Group {name} not found."))),
        Err(error) => Err(error),
    }
}

async fn list(client: &Client, options: &Options) -> Result<(), CliError> {
    let (states, types) = (filter(options, "state", STATES)?, filter(options, "type", TYPES)?);
    let mut rows = vec![row(&["GROUP", "TYPE", "STATE"])];
    for group in consumer_groups(client).await? {
        let kind = if group.has_type(GroupType::Consumer) { "Consumer" } else { "Classic" };
        if (states.is_empty() || states.contains(&group.state.as_str())) && (types.is_empty() || types.contains(&kind))
        {
            rows.push(row(&[&group.group, kind, &group.state]));
        }
    }
    if !options.has("state") && !options.has("type") {
        return rows[1..].iter().try_for_each(|row| print(&row[0]));
    }
    for (column, flag) in [(2, "state"), (1, "type")] {
        if !options.has(flag) {
            rows.iter_mut().for_each(|row| drop(row.remove(column)));
        }
    }
    print_rows(&rows, &[width(&rows, 0, 15) + 10, 20, 20])
}

/// The values in a list, as `valid` spells them.
fn filter(options: &Options, flag: &str, valid: &[&'static str]) -> Result<Vec<&'static str>, CliError> {
    let find = |text: &str| {
        let found = valid.iter().copied().find(|known| known.eq_ignore_ascii_case(text.trim()));
        found.ok_or_else(|| usage(format!("Invalid {flag} '{text}'. Valid values are: {}", valid.join(", "))))
    };
    options.value(flag)?.unwrap_or_default().split(',').filter(|text| !text.is_empty()).map(find).collect()
}

async fn delete(client: &Client, options: &Options) -> Result<(), CliError> {
    let (mut deleted, mut failed) = (Vec::new(), Vec::new());
    for name in selected(client, options).await? {
        match delete_one(client, &name).await {
            Ok(()) => deleted.push(format!("'{name}'")),
            Err(error) => failed.push((name, error)),
        }
    }
    if failed.is_empty() {
        return print(&format!("Deletion of requested consumer groups ({}) was successful.", deleted.join(", ")));
    }
    report("Deletion of some consumer groups failed:")?;
    for (name, error) in &failed {
        print(&format!("* Group '{name}' could not be deleted due to: {}", deletion_error(error)))?;
    }
    if !deleted.is_empty() {
        print("")?;
        print(&format!("These consumer groups were deleted successfully: {}", deleted.join(", ")))?;
    }
    let is_expected =
        |error: &ClientError| find::is_missing(error) || error.code() == Some(ResponseError::NonEmptyGroup);
    if failed.iter().all(|(_, error)| is_expected(error)) { Ok(()) } else { Err(CliError::Reported) }
}

/// The partitions of one `--topic`: those after its colon, or else all.
async fn partitions(client: &Client, argument: &str) -> Result<Vec<(String, i32)>, CliError> {
    let Some((name, list)) = argument.split_once(':') else {
        let topic = client.topic(argument).await?;
        return Ok(topic.partitions.into_keys().map(|index| (argument.to_owned(), index)).collect());
    };
    let parse = |index: &str| match index.parse() {
        Ok(index) => Ok((name.to_owned(), index)),
        Err(_) => Err(usage(format!("Invalid partition '{index}' specified in topic arg '{argument}'"))),
    };
    list.split(',').map(parse).collect()
}

async fn delete_offsets(client: &Client, options: &Options) -> Result<(), CliError> {
    let (group, mut due, mut rows) = (options.required("group")?, Offsets::new(), Vec::new());
    let failure = |error: &ClientError| format!("Error: {}", deletion_error(error));
    for argument in options.values("topic") {
        match partitions(client, argument).await {
            Err(CliError::Client(error)) if error.is_unknown_topic() => {
                rows.push(row(&[argument, "-", &failure(&error)]))
            }
            found => due.extend(found?.into_iter().map(|partition| (partition, 0))),
        }
    }
    let results = match delete_committed_offsets(client, group, &due).await {
        Ok(results) if results.iter().all(|(.., result)| result.is_ok()) => {
            print(&format!("Request succeeded for deleting offsets from group {group}."))?;
            results
        }
        Ok(results) => {
            report("Encountered some partition-level error, see the follow-up details.")?;
            results
        }
        Err(error) if matches!(error.code(), Some(ResponseError::GroupIdNotFound | ResponseError::NonEmptyGroup)) => {
            report(&exception::default_message(&error))?;
            due.into_keys().map(|(topic, index)| (topic, index, Err(error.clone()))).collect()
        }
        Err(error) => return Err(error.into()),
    };
    for (topic, index, result) in results {
        let status = result.map_or_else(|error| failure(&error), |()| "Successful".to_owned());
        rows.push(vec![topic, index.to_string(), status]);
    }
    rows.sort();
    rows.insert(0, row(&["TOPIC", "PARTITION", "STATUS"]));
    print("")?;
    print_rows(&rows, &[width(&rows, 0, 15), 10, 15])
}
