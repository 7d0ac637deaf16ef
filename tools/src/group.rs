//! `jackdaw group`: lists, describes, resets and deletes classic, consumer, share and Streams groups.

mod delete;
mod describe;
mod find;
mod lag;
mod reset;

use std::collections::BTreeMap;

use clap::{Args, Subcommand};
use jackdaw_protocol::messages::ListGroupsRequest;
use serde::Serialize;

use crate::client::{Client, ClientError};
use crate::output::{self, CliError, ConnectArgs, OutputArgs, Tally};
use crate::report::Report;
use find::GroupType;

/// The topic that stores the groups.
const CONSUMER_OFFSETS: &str = "__consumer_offsets";

/// Manage consumer, share and Streams groups: show members, offsets and lag; reset offsets; delete groups
#[derive(Debug, Args)]
pub(crate) struct GroupArgs {
    #[command(flatten)]
    connect: ConnectArgs,
    #[command(flatten)]
    output: OutputArgs,
    #[command(subcommand)]
    command: GroupCommand,
}

#[derive(Debug, Subcommand)]
enum GroupCommand {
    /// List the groups in the cluster
    List {
        /// Only groups of this type; may be repeated
        #[arg(long = "type", value_enum, value_name = "TYPE")]
        types: Vec<GroupType>,
    },
    /// Show a group's members, and the committed offset and consumer lag of each partition
    Describe {
        #[arg(required = true, value_name = "GROUP")]
        names: Vec<String>,
    },
    /// Reset the committed offsets of an inactive group, or the start offsets of a share group
    Reset(reset::ResetArgs),
    /// Delete inactive groups and their committed offsets
    Delete(delete::DeleteArgs),
    /// Delete a group's committed offsets for topics that it no longer consumes
    DeleteOffsets(delete::DeleteOffsetsArgs),
}

/// Runs a `group` command.
pub(crate) async fn run(args: GroupArgs) -> Result<(), CliError> {
    let client = args.connect.client().await?;
    let mut report = Report::new(args.output);
    let result = match &args.command {
        GroupCommand::List { types } => return list(&client, types, args.output).await,
        GroupCommand::Describe { names } => return describe::describe(&client, names, args.output).await,
        GroupCommand::Reset(args) => reset::reset(&client, args, &mut report).await,
        GroupCommand::Delete(args) => delete::delete(&client, args, &mut report).await,
        GroupCommand::DeleteOffsets(args) => delete::delete_offsets(&client, args, &mut report).await,
    };
    report.end(result)
}

#[derive(Serialize)]
struct ListedGroup {
    group: String,
    protocol_type: String,
    state: String,
    #[serde(rename = "type")]
    kind: String,
    coordinator: i32,
}

async fn list(client: &Client, types: &[GroupType], output: OutputArgs) -> Result<(), CliError> {
    let mut listed = BTreeMap::new();
    // A broker lists the groups that it coordinates.
    let mut tally = Tally::default();
    let (nodes, lost) = client.coordinators(CONSUMER_OFFSETS).await?;
    if lost > 0 {
        tally.failed(&format!("{lost} partitions of {CONSUMER_OFFSETS} have no leader: their groups are not listed"));
    }
    for node in nodes {
        let answer = match client.broker(node).await {
            Ok(connection) => connection.send(&ListGroupsRequest::default()).await,
            Err(error) => Err(error),
        };
        let what = || format!("groups of broker {node}");
        let answer = answer.and_then(|answer| ClientError::check(what(), answer.error_code, None).map(|()| answer));
        let answer = match answer {
            Ok(answer) => answer,
            Err(error) => {
                tally.failed(&format!("the groups of broker {node} are not listed: {error}"));
                continue;
            }
        };
        for group in answer.groups {
            // Brokers that report no type have only classic groups.
            let kind = if group.group_type.is_empty() { GroupType::Classic.name() } else { group.group_type.as_str() };
            if !types.is_empty() && !types.iter().any(|wanted| kind.eq_ignore_ascii_case(wanted.name())) {
                continue;
            }
            let name = group.group_id.to_string();
            let listed_group = ListedGroup {
                group: name.clone(),
                protocol_type: group.protocol_type.to_string(),
                state: group.group_state.to_string(),
                kind: group.group_type.to_string(),
                coordinator: node,
            };
            listed.insert(name, listed_group);
        }
    }
    let listed: Vec<ListedGroup> = listed.into_values().collect();
    if output.is_json() {
        output::json(&listed)?;
        return tally.finish();
    }
    let row = |group: &ListedGroup| {
        vec![
            group.group.clone(),
            group.state.clone(),
            group.kind.clone(),
            group.protocol_type.clone(),
            group.coordinator.to_string(),
        ]
    };
    output::table(
        &["GROUP", "STATE", "TYPE", "PROTOCOL-TYPE", "COORDINATOR"],
        &listed.iter().map(row).collect::<Vec<_>>(),
    )?;
    tally.finish()
}
