//! `jackdaw log import`: topics from the log directories of a stopped Apache Kafka.

mod groups;
mod legacy;
mod target;
mod transactions;

use std::collections::BTreeMap;
use std::io::IsTerminal;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::{SystemTime, UNIX_EPOCH};

use clap::Args;
use indicatif::{ProgressBar, ProgressStyle};
use jackdaw_broker::topics::MetadataError;
use jackdaw_broker::topics::seed::accepted_configs;
use jackdaw_broker_core::config::group;
use jackdaw_broker_core::metadata::features;
use jackdaw_client::escape;
use jackdaw_log_tools::files::{FileError, bytes};
use jackdaw_log_tools::plan::{self, Plan, PlanError, PlannedTopic, Wishes};
use jackdaw_log_tools::source::{self, SourceError};
use jackdaw_log_tools::{CANNOT, DAMAGED, Format, retention};
use jackdaw_storage::inspect::id_to_text;
use jackdaw_storage::{OpenError, StorageError};
use jackdaw_terminal::output;
use serde_json::json;
use thiserror::Error;
use uuid::Uuid;

use crate::permissions::keep_new_files_private;
use target::Target;

/// Import (migrate) topics from the log directories of a stopped Apache Kafka cluster
///
/// Reads log directories of Kafka 2.8 to 4.x and imports topics with their data, ids and configs, and
/// groups of all kinds with their offsets and configs. The metadata is read from __cluster_metadata-0
/// (@metadata-0 in the KRaft preview of 2.8). The log directories of a ZooKeeper cluster contain no
/// metadata: topics are then derived from the partition directories, keep the ids stored there or get
/// new ones, and have unlimited retention. Messages in the formats of Kafka 0.8 to 0.10 are converted
/// and keep their offsets.
///
/// 1. Shut down the Kafka brokers cleanly.
/// 2. jackdaw log import --from KAFKA_LOG_DIR --source-config FILE --data-dir DIR [--dry-run]
/// 3. jackdaw serve --data-dir DIR
///
/// The source is not modified, and is rejected while a broker is running on it. The import is atomic:
/// it is rolled back if anything fails. Transaction state, ACLs, users and quotas are not imported;
/// the command lists what it skips. Open transactions are completed in the copy:
/// committed if Kafka had decided to commit, otherwise aborted. If the sources do not contain the
/// decision, aborting requires --unclean.
///
/// If the sources contain several replicas of a partition, the leader's is used, otherwise one from
/// the ISR. The checksum of every copied batch is verified.
///
/// Exit codes: 0 imported; 1 corruption or a failure, nothing was imported; 2 rejected before the
/// import started.
#[derive(Debug, Args)]
#[command(verbatim_doc_comment)]
pub(crate) struct ImportArgs {
    /// A Kafka log directory (log.dirs, metadata.log.dir); may be repeated, also for several brokers
    #[arg(long, required = true, value_name = "KAFKA_LOG_DIR")]
    from: Vec<PathBuf>,
    /// Kafka's server.properties: the retention and cleanup settings that topics inherit from it become their configs
    #[arg(long, value_name = "FILE")]
    source_config: Option<PathBuf>,
    /// Only these topics; * and ? are wildcards; may be repeated [default: all]
    #[arg(long, value_name = "PATTERN", num_args = 1..)]
    topic: Vec<String>,
    /// Destination: a new or empty directory, or the data directory of a stopped Jackdaw broker
    #[arg(long, value_name = "DIR")]
    data_dir: PathBuf,
    /// node.id of the broker that will serve a new data directory
    #[arg(long, value_name = "ID", default_value_t = 1)]
    node_id: i32,
    /// Only show what would be done
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation
    #[arg(long, short)]
    yes: bool,
    /// Accept a source that was not shut down cleanly: check its logs and truncate torn writes in the copy. Also accept
    /// out-of-sync replicas if the sources have no in-sync replica, and corrupt or missing records
    #[arg(long)]
    unclean: bool,
    /// Create empty partitions for those that are missing from all sources
    #[arg(long)]
    create_missing: bool,
    /// Output format
    #[arg(long, value_enum, default_value = "table")]
    format: Format,
}

const CORRUPT_COPIES: &str = "these copies are corrupt, as are their sources:";
const LOST_RECORDS: &str = "records are corrupt or missing; import another replica, or accept the loss with --unclean:";

/// Why nothing was imported.
#[derive(Debug, Error)]
enum ImportError {
    #[error(transparent)]
    Source(#[from] SourceError),
    #[error(transparent)]
    Plan(#[from] PlanError),
    #[error(transparent)]
    File(#[from] FileError),
    #[error(transparent)]
    Open(#[from] OpenError),
    #[error(transparent)]
    Storage(#[from] StorageError),
    #[error(transparent)]
    Store(#[from] MetadataError),
    #[error("cannot parse {}: {reason}", path.display())]
    BadFile { path: PathBuf, reason: String },
    #[error("{} is neither empty nor a Jackdaw data directory: choose another", .0.display())]
    NotOurs(PathBuf),
    #[error("a broker is running on {}: stop it first", .0.display())]
    TargetRuns(PathBuf),
    #[error("{} has partitions but no metadata: start a broker on it once to create their topics", .0.display())]
    NoMetadata(PathBuf),
    #[error("the data directory already has topics with these names or ids: {0}; select other topics with --topic")]
    TopicsExist(String),
    #[error("{} changed while it was being copied: another process is modifying the source", .0.display())]
    Changed(PathBuf),
    #[error(
        "cannot convert the old message format in {} at byte {position}: {reason}; import another replica, or select \
         other topics with --topic",
        path.display()
    )]
    Unconvertible { path: PathBuf, position: u64, reason: String },
    #[error("{CORRUPT_COPIES}\n{}", .0.join("\n"))]
    Damaged(Vec<String>),
    #[error("{LOST_RECORDS}\n{}", .0.join("\n"))]
    Lost(Vec<String>),
    #[error(
        "transactions are open in {0}, and the __transaction_state partitions that record their outcome are \
         missing or incomplete: add the log directories of the other brokers with --from, or abort the \
         transactions with --unclean"
    )]
    Undecided(String),
    #[error("not confirmed; pass --yes to skip the confirmation")]
    NotConfirmed,
    #[error(
        "the new broker may delete records that Kafka kept: pass Kafka's server.properties with --source-config, or \
         accept that with --yes"
    )]
    UnknownRetention,
    #[error("standard output: {0}")]
    Print(#[from] std::io::Error),
}

impl ImportError {
    /// The message, divided at its own line breaks and not at those in a path.
    fn lines(&self) -> Vec<String> {
        match self {
            ImportError::Plan(PlanError::Missing(topics)) => topics.clone(),
            ImportError::Damaged(copies) => [&[CORRUPT_COPIES.to_owned()], copies.as_slice()].concat(),
            ImportError::Lost(lost) => [&[LOST_RECORDS.to_owned()], lost.as_slice()].concat(),
            other => vec![other.to_string()],
        }
    }

    fn code(&self) -> u8 {
        match self {
            ImportError::Source(SourceError::Image(_))
            | ImportError::Storage(_)
            | ImportError::Store(_)
            | ImportError::Changed(_)
            | ImportError::Unconvertible { .. }
            | ImportError::Damaged(_)
            | ImportError::Lost(_)
            | ImportError::Undecided(_)
            | ImportError::Print(_) => DAMAGED,
            ImportError::Source(_)
            | ImportError::Plan(_)
            | ImportError::File(_)
            | ImportError::Open(_)
            | ImportError::BadFile { .. }
            | ImportError::NotOurs(_)
            | ImportError::TargetRuns(_)
            | ImportError::NoMetadata(_)
            | ImportError::TopicsExist(_)
            | ImportError::UnknownRetention
            | ImportError::NotConfirmed => CANNOT,
        }
    }
}

/// Runs the command.
pub(super) fn run(args: &ImportArgs) -> ExitCode {
    keep_new_files_private();
    match import(args) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            output::complain_in_lines(&error.lines());
            ExitCode::from(error.code())
        }
    }
}

fn import(args: &ImportArgs) -> Result<(), ImportError> {
    let mut sources = args.from.iter().map(|path| source::scan(path, args.unclean)).collect::<Result<Vec<_>, _>>()?;
    source::measure_rivals(&mut sources)?;
    let (create_missing, unclean) = (args.create_missing, args.unclean);
    let wishes = Wishes { patterns: &args.topic, create_missing, unclean, new_id: &new_topic_id };
    let mut plan = plan::plan(&sources, &wishes)?;
    let file = args.source_config.as_deref().map(retention::read_properties).transpose()?;
    let may_lose_records = plan::keep_retention(&mut plan, &sources, file.as_ref());
    leave_out_refused_configs(&mut plan);
    let is_new = target::node_of(&args.data_dir)?.is_none();
    keep_applicable_features(&mut plan, is_new);
    target::check_names(&args.data_dir, &plan.topics)?;
    target::check_room(&args.data_dir, &plan.topics)?;
    tell(&plan, args)?;
    if args.dry_run {
        return say(args, "nothing was done (--dry-run)");
    }
    confirm(args, may_lose_records)?;
    let target = Target::open(&args.data_dir, args.node_id, plan.cluster_id.clone())?;
    let bar = progress(plan.topics.iter().map(PlannedTopic::bytes).sum());
    let staged = target.check(&plan.topics).and_then(|()| target.stage(&plan, unclean, now_ms(), &mut |n| bar.inc(n)));
    bar.finish_and_clear();
    let staged = match staged {
        Ok(staged) => staged,
        Err(error) => return Err(target.give_up(error)),
    };
    for (partition, cut) in &staged.cut {
        output::complain(&format!("{partition}: truncated a torn write of {cut} bytes in the copy"));
    }
    staged.warnings.iter().for_each(|warning| output::complain(warning));
    target.publish(&plan, &staged, now_ms())?;
    say(args, &format!("imported {} topics into {}", plan.topics.len(), args.data_dir.display()))
}

/// Settings that this broker does not have are named and left out: the data matters more.
fn leave_out_refused_configs(plan: &mut Plan<'_>) {
    for topic in &mut plan.topics {
        plan.notes.extend(keep_accepted_configs(&topic.name, &mut topic.configs));
    }
    // The broker's bounds are not checked: they are unknown here, and the coordinator clamps values to them.
    for (name, configs) in &mut plan.group_configs {
        configs.retain(|key, value| {
            let note = |error| plan.notes.push(format!("config {key} of group {name} is not imported: {error}"));
            group::validate(key, value).map_err(note).is_ok()
        });
    }
    plan.group_configs.retain(|_, configs| !configs.is_empty());
}

/// Removes the configs that a topic cannot have here, and returns a note for each.
fn keep_accepted_configs(topic: &str, configs: &mut BTreeMap<String, String>) -> Vec<String> {
    let mut notes = Vec::new();
    if configs.remove("remote.storage.enable").is_some_and(|value| value.trim().eq_ignore_ascii_case("true")) {
        notes.push(format!(
            "only the local records of the tiered topic {topic} are imported: use a mirror to copy its whole history, and \
             enable tiering afterwards"
        ));
    }
    let (accepted, refused) = accepted_configs(topic, configs);
    notes
        .extend(refused.iter().map(|(key, reason)| format!("config {key} of topic {topic} is not imported: {reason}")));
    *configs = accepted;
    notes
}

/// A new cluster enables all features, except those that an operator has downgraded in Kafka. An existing one keeps its levels.
fn keep_applicable_features(plan: &mut Plan<'_>, is_new: bool) {
    plan.downgraded_features.retain(|name, level| {
        is_new && features::find(name).is_some_and(|known| known.may_fall && (known.min..known.max).contains(&*level))
    });
    for (name, level) in &plan.downgraded_features {
        plan.notes.push(format!(
            "{name} was downgraded in Kafka and stays at {level}: raise it with jackdaw feature upgrade {name}"
        ));
    }
}

fn tell(plan: &Plan<'_>, args: &ImportArgs) -> Result<(), ImportError> {
    if args.format == Format::Json {
        for topic in &plan.topics {
            let missing: Vec<usize> = (0..topic.partitions.len()).filter(|&p| topic.partitions[p].is_none()).collect();
            let line = json!({
                "type": "topic", "topic": topic.name, "topic_id": id_to_text(topic.id), "new_id": topic.id_is_fresh,
                "partitions": topic.partitions.len(), "made_empty": missing, "bytes": topic.bytes(),
                "leader_epochs": topic.leader_epochs, "configs": topic.configs,
            });
            output::write_json_line(&line)?;
        }
        for note in &plan.notes {
            output::write_json_line(&json!({"type": "note", "note": note}))?;
        }
        return Ok(());
    }
    let row = |topic: &PlannedTopic<'_>| {
        let configs: Vec<String> = topic.configs.iter().map(|(key, value)| format!("{key}={value}")).collect();
        let id = if topic.id_is_fresh { "new".to_owned() } else { id_to_text(topic.id) };
        let count = topic.partitions.len().to_string();
        vec![topic.name.clone(), count, bytes(topic.bytes()), id, configs.join(", ")]
    };
    let rows: Vec<Vec<String>> = plan.topics.iter().map(row).collect();
    let printed = output::table(&["TOPIC", "PARTITIONS", "SIZE", "TOPIC ID", "CONFIGS"], &rows);
    printed.map_err(std::io::Error::other)?;
    for note in &plan.notes {
        output::write_line(&format!("note: {note}"))?;
    }
    Ok(())
}

/// A last word, for people and for programs.
fn say(args: &ImportArgs, text: &str) -> Result<(), ImportError> {
    if args.format == Format::Json {
        let line = json!({"type": "result", "imported": !args.dry_run, "text": text});
        return Ok(output::write_json_line(&line)?);
    }
    output::write_line(text)?;
    if !args.dry_run {
        output::write_line(&format!(
            "serve them with: jackdaw serve --data-dir {}",
            escape::path_argument(&args.data_dir)
        ))?;
    }
    Ok(())
}

fn confirm(args: &ImportArgs, may_lose_records: bool) -> Result<(), ImportError> {
    if args.yes {
        return Ok(());
    }
    if !std::io::stdin().is_terminal() {
        return Err(if may_lose_records { ImportError::UnknownRetention } else { ImportError::NotConfirmed });
    }
    let risk = if may_lose_records { ", although the new broker may delete records" } else { "" };
    let question = format!("import these topics into {}{risk}? [y/N] ", args.data_dir.display());
    if output::ask(&question)? { Ok(()) } else { Err(ImportError::NotConfirmed) }
}

/// Shown on a terminal only.
fn progress(total: u64) -> ProgressBar {
    let style = ProgressStyle::with_template("{bytes}/{total_bytes} {wide_bar} {binary_bytes_per_sec} {eta}");
    let bar = ProgressBar::new(total);
    match style {
        Ok(style) => bar.with_style(style),
        Err(_) => bar,
    }
}

fn now_ms() -> i64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(since.as_millis()).unwrap_or(i64::MAX)
}

/// An id as Kafka makes them: none whose text begins with a dash, which command lines take for an option.
fn new_topic_id() -> Uuid {
    loop {
        let id = Uuid::new_v4();
        if !id_to_text(id).starts_with('-') {
            return id;
        }
    }
}

#[cfg(test)]
mod tests;
