//! `jackdaw group export` and `jackdaw group import`: a group's offsets in a file, in the CSV format of
//! `kafka-consumer-groups.sh --export` and `--from-file`.

use std::path::PathBuf;

use clap::Args;
use jackdaw_admin::groups::{self, find};
use jackdaw_client::Client;
use jackdaw_terminal::input_file;
use jackdaw_terminal::output::{self, CliError, OutputArgs};
use jackdaw_terminal::report::Report;

use super::offset_rows::{self, Entry};
use super::reset::{self, Confirmation};

#[derive(Debug, Args)]
pub(super) struct ExportArgs {
    #[arg(value_name = "GROUP")]
    name: String,
    /// Only these topics
    #[arg(value_name = "TOPIC")]
    topics: Vec<String>,
}

#[derive(Debug, Args)]
pub(super) struct ImportArgs {
    #[arg(value_name = "GROUP")]
    name: String,
    /// Lines of TOPIC,PARTITION,OFFSET or GROUP,TOPIC,PARTITION,OFFSET, or the output of `group export --json`; - is
    /// standard input
    #[arg(value_name = "FILE")]
    file: PathBuf,
    #[command(flatten)]
    confirmation: Confirmation,
}

pub(super) async fn export(client: &Client, args: &ExportArgs, output: OutputArgs) -> Result<(), CliError> {
    let found = find::find(client, &args.name).await?;
    // A file that silently lacks partitions would be taken for complete.
    if let Some(error) = found.share.and_then(|share| share.errors.into_iter().next()) {
        return Err(error.into());
    }
    let entries: Vec<Entry> = (found.committed.into_iter())
        .filter(|((topic, _), _)| args.topics.is_empty() || args.topics.contains(topic))
        .map(|((topic, partition), offset)| Entry { topic, partition, offset })
        .collect();
    if let Some(topic) = args.topics.iter().find(|topic| !entries.iter().any(|entry| entry.topic == **topic)) {
        return Err(CliError::Failed(format!("group {} has no committed offsets for topic {topic}", args.name)));
    }
    if entries.is_empty() {
        return Err(CliError::Failed(format!("group {} has no committed offsets", args.name)));
    }
    if output.is_json() {
        return output::json(&entries);
    }
    entries.iter().try_for_each(|it| output::line(&format!("{},{},{}", it.topic, it.partition, it.offset)))
}

pub(super) async fn import(client: &Client, args: &ImportArgs, report: &mut Report) -> Result<(), CliError> {
    let selection = offset_rows::of_group(&input_file::read(&args.file)?, &args.name);
    let selection = selection.map_err(|reason| CliError::Failed(format!("{}: {reason}", args.file.display())))?;
    if let Some(skipped) = selection.describe_skipped() {
        output::complain(&skipped);
    }
    let offsets = selection.offsets.into_values().next().unwrap_or_default();
    let plan = groups::reset::plan_offsets(client, &args.name, args.confirmation.share, &offsets).await;
    reset::confirm_and_apply(client, plan, &args.confirmation, report).await
}
