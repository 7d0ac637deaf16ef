//! `jackdaw group`: lists, describes, resets and deletes classic, consumer, share and Streams groups.

mod delete;
mod describe;
mod reset;

use clap::{Args, Subcommand};

use crate::admin::groups::find::GroupType;
use crate::admin::groups::{self, GroupList, ListedGroup};
use crate::client::Client;
use crate::output::{self, CliError, ConnectArgs, OutputArgs, Tally};
use crate::report::Report;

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

async fn list(client: &Client, types: &[GroupType], output: OutputArgs) -> Result<(), CliError> {
    let GroupList { groups: mut listed, unknown } = groups::list(client).await?;
    listed.retain(|group| types.is_empty() || types.iter().any(|&wanted| group.has_type(wanted)));
    let mut tally = Tally::default();
    unknown.iter().for_each(|unknown| tally.failed(&unknown.reason));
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
