//! `jackdaw log export`: writes partition directories for a stopped Apache Kafka broker.

mod comparison;
mod directory;
mod epochs;
mod warnings;

use std::collections::{BTreeMap, BTreeSet};
use std::io::IsTerminal;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::Args;
use jackdaw_storage::inspect::{directory_meta, id_from_text, id_to_text, partition_dir};
use jackdaw_terminal::output;
use serde_json::json;
use thiserror::Error;
use uuid::Uuid;

use crate::files::{self, FileError, bytes};
use crate::image::{self, Image};
use crate::plan::{is_internal, matches, unmatched};
use crate::retention::{self, Settings};
use crate::source::{self, FoundPartition, METADATA_LOGS, QUORUM, SourceError};
use crate::{CANNOT, DAMAGED, Format, verify};
pub use comparison::{Metadata, TopicMetadata};

/// Reads the metadata in a `quorum` directory, which needs the broker's code.
pub type ReadMetadata = fn(&Path) -> Result<Metadata, String>;

/// Export topics as partition directories for a stopped Apache Kafka broker
///
/// To export directly into a Kafka log directory (log.dirs):
///
/// 1. Create the topic in Kafka with the same number of partitions, all only on the broker that owns
///    KAFKA_LOG_DIR. For three partitions on broker 1:
///    kafka-topics.sh --create --topic NAME --replica-assignment 1,1,1
/// 2. Shut down the Kafka brokers and the Jackdaw broker cleanly.
/// 3. jackdaw log export --data-dir DIR --to KAFKA_LOG_DIR --topic NAME --replace
/// 4. Start Kafka. It deletes the replaced directories.
/// 5. If you need more replicas, add them with kafka-reassign-partitions.sh. They replicate from this
///    broker.
///
/// Of several replicas, the one with the latest records is exported. Its batches get leader epoch 0,
/// and its directory Kafka's topic id. Their entries in Kafka's checkpoint files are rewritten. If the ISR already includes other brokers, one with an empty log
/// may become leader, which deletes the exported records. The command warns about this and asks for
/// confirmation. In that case, export into the log directories of all those brokers before you start
/// any of them.
///
/// An export into a new or empty directory writes the partition directories and checkpoint files with
/// only their entries. To install them manually: stop Kafka, replace each partition directory with
/// the exported one, set topic_id in its partition.metadata to that of the replaced directory (or
/// export with --topic-id), and replace the entries for these partitions in
/// recovery-point-offset-checkpoint, replication-offset-checkpoint and log-start-offset-checkpoint,
/// updating the count in the second line. Remove their entries from cleaner-offset-checkpoint.
///
/// The command verifies every batch, and compares the partitions and their retention with the metadata.
/// It does not write Kafka's metadata: give the topics the listed retention settings in step 1.
///
/// Exit codes: 0 exported; 1 corruption or a failure, nothing was changed; 2 rejected before the
/// export started.
#[derive(Debug, Args)]
#[command(verbatim_doc_comment)]
pub struct ExportArgs {
    /// Data directory of a stopped Jackdaw broker, which is not modified; may be repeated
    #[arg(long, required = true, value_name = "DIR")]
    data_dir: Vec<PathBuf>,
    /// A new or empty directory, or a log directory of a stopped Apache Kafka broker
    #[arg(long, value_name = "KAFKA_DIR")]
    to: PathBuf,
    /// Only these topics; * and ? are wildcards; may be repeated [default: all except internal topics]
    #[arg(long, value_name = "PATTERN", num_args = 1..)]
    topic: Vec<String>,
    /// The topic's id in Kafka: ID for a single topic, or TOPIC=ID; may be repeated [default: Kafka's id if the topic
    /// exists there, otherwise the current id]
    #[arg(long, value_name = "[TOPIC=]ID")]
    topic_id: Vec<String>,
    /// Replace existing partition directories; Kafka deletes the old ones at startup
    #[arg(long)]
    replace: bool,
    /// Jackdaw's server.properties, for the retention and cleanup settings that topics inherit from it
    #[arg(long, value_name = "FILE")]
    source_config: Option<PathBuf>,
    /// Export even if partitions are missing from the data directories, or records are corrupt
    #[arg(long)]
    accept_data_loss: bool,
    /// Only show what would be done
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation
    #[arg(long, short)]
    yes: bool,
    /// Output format
    #[arg(long, value_enum, default_value = "table")]
    format: Format,
}

/// Why nothing was exported.
#[derive(Debug, Error)]
enum ExportError {
    #[error(transparent)]
    Source(#[from] SourceError),
    #[error(transparent)]
    File(#[from] FileError),
    #[error("{} is not a Jackdaw data directory", .0.display())]
    NotOurs(PathBuf),
    #[error("{} was not shut down cleanly: start and stop the broker, so that its indexes are flushed to disk", .0.display())]
    Unclean(PathBuf),
    #[error("a broker is running on {}: stop it first", .0.display())]
    Running(PathBuf),
    #[error("no topic in the data directory matches; its topics are: {0}")]
    NothingMatches(String),
    #[error("the export would be incomplete ({0}): pass --accept-data-loss to accept the losses in the notes")]
    Incomplete(String),
    #[error("--topic-id {0}: not an id of 22 base64url characters, or no such topic among those to export")]
    BadTopicId(String),
    #[error("{} is neither empty nor a Kafka log directory", .0.display())]
    BadTarget(PathBuf),
    #[error("the data directories have two topics named {0}, with different ids: leave out the outdated directory")]
    TwoTopics(String),
    #[error(
        "topic {0} does not exist in Kafka: create it there with the same number of partitions, then stop \
         Kafka again"
    )]
    UnknownTopic(String),
    #[error("topic {topic} has {kafkas} partitions in Kafka and {ours} in Jackdaw: the counts must match")]
    PartitionCount { topic: String, kafkas: usize, ours: usize },
    #[error(
        "these partitions already exist: {0}; pass --replace to replace their directories, and Kafka deletes \
         the old ones"
    )]
    InTheWay(String),
    #[error("cannot read {}: {reason}", path.display())]
    BadFile { path: PathBuf, reason: String },
    #[error("{} changed while it was being copied", .0.display())]
    Changed(PathBuf),
    #[error("not confirmed; pass --yes to skip the confirmation")]
    NotConfirmed,
    #[error("standard output: {0}")]
    Print(#[from] std::io::Error),
}

impl ExportError {
    fn code(&self) -> u8 {
        match self {
            ExportError::BadFile { .. }
            | ExportError::Changed(_)
            | ExportError::Incomplete(_)
            | ExportError::Print(_) => DAMAGED,
            _ => CANNOT,
        }
    }
}

/// One partition on its way.
struct Outgoing<'a> {
    found: &'a FoundPartition,
    topic_id: Uuid,
}

/// Where they go.
struct Destination {
    path: PathBuf,
    /// A log directory of Kafka's, not a fresh one.
    is_kafkas: bool,
    /// Of the broker that it belongs to; -1 for none.
    node_id: i64,
    image: Option<Image>,
}

/// Runs the command.
pub fn run(args: &ExportArgs, read_metadata: ReadMetadata) -> ExitCode {
    match export(args, read_metadata) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            output::complain(&error);
            ExitCode::from(error.code())
        }
    }
}

fn export(args: &ExportArgs, read_metadata: ReadMetadata) -> Result<(), ExportError> {
    let mut partitions = Vec::new();
    for dir in &args.data_dir {
        partitions.extend(ours(dir)?);
    }
    let topics = chosen(&partitions, &args.topic)?;
    let destination = destination(&args.to)?;
    let metadata = metadata(&args.data_dir, read_metadata)?;
    let ids = topic_ids(&topics, metadata.as_ref().ok(), &destination, &args.topic_id)?;
    let outgoing: Vec<Outgoing<'_>> = topics
        .iter()
        .flat_map(|(topic, found)| found.iter().map(|&found| Outgoing { found, topic_id: ids[topic] }))
        .collect();
    let mut there = Vec::new();
    for name in outgoing.iter().map(|one| directory::name(one.found)) {
        if files::exists(&destination.path.join(&name))? {
            there.push(name);
        }
    }
    if !there.is_empty() && !args.replace {
        return Err(ExportError::InTheWay(there.join(", ")));
    }
    directory::check(&destination, &outgoing)?;
    let file = args.source_config.as_deref().map(retention::read_properties).transpose()?;
    let retention_of = |topic| Some((topic, comparison::retention_of(topic, metadata.as_ref().ok(), file.as_ref())?));
    let settings: BTreeMap<&str, Settings> = topics.keys().copied().filter_map(retention_of).collect();
    let comparison::Missing { lost: mut losses, on_other_brokers } =
        comparison::missing_partitions(&topics, metadata.as_ref().ok(), &|it| is_selected(&args.topic, it));
    for found in topics.values().flatten() {
        let is_compacted = settings.get(found.topic.as_str()).is_some_and(retention::is_compacted);
        losses.extend(verify::lost_records(found, &found.path, is_compacted));
    }
    // These can lose records too, so they need a confirmation even without a terminal.
    let risks = [
        on_other_brokers,
        warnings::tiered_records(&topics)?,
        comparison::shorter_retention(&settings, &destination),
        replica_notes(&topics, &destination),
    ]
    .concat();
    let notes = [
        losses.clone(),
        risks.clone(),
        unmatched(&args.topic, &topics.keys().copied().collect::<Vec<_>>()),
        warnings::other_brokers(&args.data_dir)?,
        warnings::not_compared(metadata.err(), file.is_some(), &destination),
        warnings::committed_offsets(&partitions, &topics),
        comparison::offsets_of_other_ids(&topics, &ids),
        warnings::share_state(&partitions, &topics),
        warnings::underscored_topics(&partitions, &args.topic),
        warnings::open_transactions(&topics)?,
        warnings::other_directories(&topics, &destination)?,
    ]
    .concat();
    tell(&topics, &ids, &settings, &notes, args)?;
    if args.dry_run {
        return say(args, "nothing was done (--dry-run)");
    }
    if !losses.is_empty() && !args.accept_data_loss {
        return Err(ExportError::Incomplete(losses.swap_remove(0)));
    }
    confirm(args, there.len(), !risks.is_empty())?;
    directory::write_all(&destination, &outgoing)?;
    say(args, &format!("exported {} partitions to {}", outgoing.len(), args.to.display()))
}

/// The metadata of the first directory that has any, with the nodes of all, or the reason why there is none.
fn metadata(dirs: &[PathBuf], read: ReadMetadata) -> Result<Result<Metadata, String>, FileError> {
    let mut first = Err(format!("no --data-dir contains {QUORUM}/"));
    for quorum in dirs.iter().map(|dir| dir.join(QUORUM)) {
        if files::is_dir(&quorum)? {
            match &mut first {
                Ok(Metadata { nodes, .. }) => nodes.extend(read(&quorum).into_iter().flat_map(|other| other.nodes)),
                Err(_) => first = read(&quorum),
            }
        }
    }
    Ok(first)
}

/// The partitions of a stopped data directory of ours.
fn ours(dir: &Path) -> Result<Vec<FoundPartition>, ExportError> {
    let entries = files::list(dir)?;
    // A separate metadata.log.dir.
    if entries.iter().any(|entry| entry.name == QUORUM)
        && !entries.iter().any(|entry| entry.is_dir && partition_dir(&entry.name).is_some())
    {
        return Ok(Vec::new());
    }
    let metadata = dir.join(METADATA_LOGS[0]);
    let has_metadata = files::is_dir(&metadata)?;
    if !has_metadata || source::is_kafkas(&metadata)? {
        // Of several log directories of a broker, one has the metadata.
        let is_data = entries.iter().any(|entry| entry.name == "meta.properties") && !has_metadata;
        if !is_data || files::exists(&dir.join(METADATA_LOGS[1]))? {
            return Err(ExportError::NotOurs(dir.to_path_buf()));
        }
    }
    if files::is_locked(dir)? {
        return Err(ExportError::Running(dir.to_path_buf()));
    }
    if !files::exists(&dir.join(".kafka_cleanshutdown"))? {
        return Err(ExportError::Unclean(dir.to_path_buf()));
    }
    Ok(source::partitions(dir, &entries, true)?)
}

type Topics<'a> = BTreeMap<&'a str, Vec<&'a FoundPartition>>;

fn is_selected(patterns: &[String], topic: &str) -> bool {
    match patterns {
        [] => !topic.starts_with("__"),
        patterns => patterns.iter().any(|pattern| matches(pattern, topic)),
    }
}

fn chosen<'a>(partitions: &'a [FoundPartition], patterns: &[String]) -> Result<Topics<'a>, ExportError> {
    let mut topics = Topics::new();
    for found in partitions.iter().filter(|found| is_selected(patterns, &found.topic)) {
        let known = topics.entry(found.topic.as_str()).or_default();
        // The last leader has the highest leader epoch, and the longest log in it. All logs are synced to their ends.
        let rank = |it: &FoundPartition| (it.latest_epoch, it.recovery_point, it.high_watermark);
        match known.iter_mut().find(|one: &&mut &FoundPartition| one.partition == found.partition) {
            Some(other) if other.id != found.id => return Err(ExportError::TwoTopics(found.topic.clone())),
            Some(other) if rank(other) < rank(found) => *other = found,
            Some(_) => {}
            None => known.push(found),
        }
    }
    if topics.is_empty() {
        let mut there: Vec<&str> = partitions.iter().map(|found| found.topic.as_str()).collect();
        there.sort_unstable();
        there.dedup();
        return Err(ExportError::NothingMatches(there.join(" ")));
    }
    Ok(topics)
}

fn destination(path: &Path) -> Result<Destination, ExportError> {
    let entries = match files::list(path) {
        Ok(entries) => entries,
        Err(error) if error.error.kind() == std::io::ErrorKind::NotFound => Vec::new(),
        Err(error) => return Err(error.into()),
    };
    if entries.iter().all(|entry| entry.name == "lost+found") {
        return Ok(Destination { path: path.to_path_buf(), is_kafkas: false, node_id: -1, image: None });
    }
    let meta = path.join("meta.properties");
    let Some(bytes) = files::small(&meta)? else { return Err(ExportError::BadTarget(path.to_path_buf())) };
    let node_id = directory_meta(&bytes).map_or(-1, |meta| i64::from(meta.node_id));
    if files::is_dir(&path.join(QUORUM))? {
        return Err(ExportError::BadTarget(path.to_path_buf()));
    }
    let metadata = source::metadata_log(path)?;
    if let Some(metadata) = &metadata
        && !source::is_kafkas(metadata)?
    {
        return Err(ExportError::BadTarget(path.to_path_buf()));
    }
    if files::is_locked(path)? {
        return Err(ExportError::Running(path.to_path_buf()));
    }
    if !files::exists(&path.join(".kafka_cleanshutdown"))? {
        return Err(SourceError::Unclean(path.to_path_buf()).into());
    }
    let image = metadata.map(|dir| image::load(&dir, false)).transpose().map_err(SourceError::from)?;
    Ok(Destination { path: path.to_path_buf(), is_kafkas: true, node_id, image })
}

/// The id of each topic: as asked, else as Kafka has it, else ours.
fn topic_ids<'a>(
    topics: &Topics<'a>,
    metadata: Option<&Metadata>,
    destination: &Destination,
    asked: &[String],
) -> Result<BTreeMap<&'a str, Uuid>, ExportError> {
    let mut ids = BTreeMap::new();
    for (topic, found) in topics {
        let kafkas = destination.image.as_ref().map(|image| image.topics.get(*topic));
        if let Some(known) = kafkas {
            let known = known.ok_or_else(|| ExportError::UnknownTopic((*topic).to_owned()))?;
            let ours = metadata.and_then(|it| it.topics.get(*topic)).map_or(found.len(), |it| it.replicas.len());
            let kafkas = known.partitions.len();
            if kafkas != ours {
                return Err(ExportError::PartitionCount { topic: (*topic).to_owned(), kafkas, ours });
            }
        }
        let id_in_place = |found| directory::topic_id(&destination.path.join(directory::name(found))).transpose();
        let in_place = found.iter().copied().find_map(id_in_place).transpose()?;
        let kept = found.iter().find_map(|found| found.id);
        let id = kafkas.flatten().map(|topic| topic.id).or(in_place).or(kept);
        ids.insert(*topic, id.unwrap_or_else(Uuid::new_v4));
    }
    for text in asked {
        let bad = || ExportError::BadTopicId(text.clone());
        let (topic, id) = match text.split_once('=') {
            Some((topic, id)) => (topics.keys().copied().find(|known| *known == topic), id),
            None => (topics.keys().copied().next().filter(|_| topics.len() == 1), text.as_str()),
        };
        ids.insert(topic.ok_or_else(bad)?, id_from_text(id).ok_or_else(bad)?);
    }
    Ok(ids)
}

/// A replica that is in sync may lead: if it is empty, the others cut what was exported to match it.
fn replica_notes(topics: &Topics<'_>, destination: &Destination) -> Vec<String> {
    let Some(image) = &destination.image else { return Vec::new() };
    let mut notes = Vec::new();
    for (topic, found) in topics {
        let known = found.iter().filter_map(|one| image.topics.get(*topic)?.partitions.get(&one.partition));
        let others: BTreeSet<i64> =
            known.flat_map(|known| known.in_sync()).copied().filter(|node| *node != destination.node_id).collect();
        if !others.is_empty() {
            let others: Vec<String> = others.iter().map(ToString::to_string).collect();
            notes.push(format!(
                "the ISR of topic {topic} also includes brokers {}, and if one of them becomes leader with an \
                 empty log, the exported records are deleted: recreate the topic on this broker only \
                 (kafka-topics.sh --replica-assignment {}) and add replicas afterwards, or also export into their \
                 log directories before any of these brokers starts",
                others.join(", "),
                vec![destination.node_id.to_string(); found.len()].join(",")
            ));
        }
    }
    notes
}

fn tell(
    topics: &Topics<'_>,
    ids: &BTreeMap<&str, Uuid>,
    settings: &BTreeMap<&str, Settings>,
    notes: &[String],
    args: &ExportArgs,
) -> Result<(), ExportError> {
    let size = |found: &[&FoundPartition]| found.iter().map(|one| one.bytes).sum::<u64>();
    if args.format == Format::Json {
        for (topic, found) in topics {
            let line = json!({
                "type": "topic", "topic": topic, "topic_id": id_to_text(ids[topic]),
                "partitions": found.iter().map(|one| one.partition).collect::<Vec<_>>(), "bytes": size(found),
                "retention": settings.get(topic),
            });
            output::write_json_line(&line)?;
        }
        for note in notes {
            output::write_json_line(&json!({"type": "note", "note": note}))?;
        }
        return Ok(());
    }
    let row = |(topic, found): (&&str, &Vec<&FoundPartition>)| {
        let retention = settings.get(topic).map_or_else(|| "unknown".to_owned(), retention::list);
        vec![(*topic).to_owned(), found.len().to_string(), bytes(size(found)), id_to_text(ids[topic]), retention]
    };
    let rows: Vec<Vec<String>> = topics.iter().map(row).collect();
    output::table(&["TOPIC", "PARTITIONS", "SIZE", "TOPIC ID", "RETENTION"], &rows).map_err(std::io::Error::other)?;
    for note in notes {
        output::write_line(&format!("note: {note}"))?;
    }
    Ok(())
}

fn say(args: &ExportArgs, text: &str) -> Result<(), ExportError> {
    let printed = match args.format {
        Format::Json => output::write_json_line(&json!({"type": "result", "exported": !args.dry_run, "text": text})),
        Format::Table => output::write_line(text),
    };
    Ok(printed?)
}

fn confirm(args: &ExportArgs, replaced: usize, may_lose_records: bool) -> Result<(), ExportError> {
    if args.yes || (replaced == 0 && !may_lose_records && !std::io::stdin().is_terminal()) {
        return Ok(());
    }
    if !std::io::stdin().is_terminal() {
        return Err(ExportError::NotConfirmed);
    }
    let what = if replaced == 0 { String::new() } else { format!(", replacing {replaced} directories") };
    let risk = if may_lose_records { ", although records may be lost as noted above" } else { "" };
    let question = format!("export to {}{what}{risk}? [y/N] ", args.to.display());
    if output::ask(&question)? { Ok(()) } else { Err(ExportError::NotConfirmed) }
}
