//! `jackdaw group reset`: resets the committed offsets of an inactive group, or the start offsets of a share group.

use clap::Args;
use jackdaw_admin::groups::reset::{self, Change, Plan, ResetError, ResetRequest};
use jackdaw_client::Client;
use jackdaw_terminal::output::{self, CliError};
use jackdaw_terminal::report::Report;
use serde::Serialize;

use crate::position::PositionArgs;

#[derive(Debug, Args)]
pub(super) struct ResetArgs {
    #[arg(value_name = "GROUP")]
    name: String,
    /// Topics [default: all topics for which the group has committed offsets]
    #[arg(value_name = "TOPIC")]
    topics: Vec<String>,
    /// Only these partitions, such as 0,1; may be repeated
    #[arg(short, long = "partition", value_name = "N", value_delimiter = ',', requires = "topics")]
    partitions: Vec<i32>,
    #[command(flatten)]
    place: PositionArgs,
    #[command(flatten)]
    confirmation: Confirmation,
}

/// The options that `group reset` and `group import` share.
#[derive(Debug, Args)]
pub(super) struct Confirmation {
    /// If the group does not exist, create it as a share group
    #[arg(long)]
    pub(super) share: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
    /// Only show what would change
    #[arg(long)]
    dry_run: bool,
}

#[derive(Serialize)]
struct Entry<'a> {
    group: &'a str,
    #[serde(flatten)]
    change: &'a Change,
    result: &'static str,
}

pub(super) async fn reset(client: &Client, args: &ResetArgs, report: &mut Report) -> Result<(), CliError> {
    args.place.print_date();
    let request = ResetRequest {
        group: args.name.clone(),
        topics: args.topics.clone(),
        partitions: args.partitions.clone(),
        to: args.place.start(),
        share: args.confirmation.share,
    };
    confirm_and_apply(client, reset::plan(client, &request).await, &args.confirmation, report).await
}

/// Shows a plan, asks for confirmation, and carries it out.
pub(super) async fn confirm_and_apply(
    client: &Client,
    plan: Result<Plan, ResetError>,
    args: &Confirmation,
    report: &mut Report,
) -> Result<(), CliError> {
    let plan = plan.map_err(|error| match error {
        ResetError::Rejected(message) => CliError::Failed(message),
        ResetError::Client(error) => error.into(),
    })?;
    plan.skipped.iter().for_each(|error| report.failed(error));
    plan.notes.iter().for_each(|note| output::complain(note));
    let row = |it: &Change| {
        let before = it.before.map(|offset| offset.to_string()).unwrap_or_default();
        vec![it.topic.clone(), it.partition.to_string(), before, it.after.to_string(), it.lag.to_string()]
    };
    let rows: Vec<Vec<String>> = plan.changes.iter().map(row).collect();
    report.table(&["TOPIC", "PARTITION", "BEFORE", "AFTER", "LAG"], &rows)?;
    if args.dry_run {
        for change in &plan.changes {
            report.entry(Entry { group: &plan.group, change, result: "would reset" })?;
        }
        return report.say(format!("would reset {} partitions", plan.changes.len()));
    }
    if plan.changes.is_empty() {
        return Ok(());
    }
    if !args.yes && !output::confirmed(&format!("Reset group {}? [y/N] ", plan.group))? {
        return Err(CliError::Failed("nothing was changed".to_owned()));
    }
    let results = reset::apply(client, &plan).await?;
    for (change, result) in plan.changes.iter().zip(&results) {
        match result {
            Ok(()) => report.entry(Entry { group: &plan.group, change, result: "reset" })?,
            Err(error) => report.failed(error),
        }
    }
    report.say(format!("reset {} partitions of group {}", results.iter().flatten().count(), plan.group))
}
