//! `jackdaw log dump`: what the files of a data directory hold.

mod printer;
mod quorum;
mod segment;
mod small;

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::{Args, ValueEnum};
use jackdaw_storage::inspect::{FileKind, abort_flag_base, loss_check_purpose, partition_dir};
use serde_json::json;

use crate::files::{Entry, FileError};
use crate::{CANNOT, DAMAGED, Format, SOUND, schema};
use printer::{DumpError, Printer};

/// Print the contents of log segments and related files
///
/// Reads segments (.log), their indexes, producer snapshots, checkpoints, partition.metadata, meta.properties, the
/// journal and snapshot of the metadata quorum, and the corresponding files of Apache Kafka. For a directory, dumps all
/// files in it. Nothing is locked or modified, so the broker may be running; a file that it is writing may then appear
/// incomplete.
///
/// Corruption is reported with its byte position, and the dump continues after it.
///
/// Exit codes: 0 all files are intact; 1 corruption was found; 2 a file could not be read.
#[derive(Debug, Args)]
pub struct DumpArgs {
    /// Files or directories to dump
    #[arg(required = true, value_name = "FILE|DIR")]
    paths: Vec<PathBuf>,
    /// Also show the records of each batch (keys, values, headers) and the metadata records of the quorum
    #[arg(long, short)]
    records: bool,
    /// Decode the records as those of a Kafka internal topic [default with --records: chosen by the topic name]
    #[arg(long, value_enum, value_name = "TYPE")]
    decode: Option<Decode>,
    /// How to show keys and values (JSON output uses base64 for binary data)
    #[arg(long, value_enum, default_value = "text")]
    bytes: Bytes,
    /// Skip batches that end before this offset
    #[arg(long, value_name = "OFFSET", default_value_t = 0)]
    from_offset: i64,
    /// Output format
    #[arg(long, value_enum, default_value = "table")]
    format: Format,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Decode {
    /// Do not decode keys and values
    None,
    /// __consumer_offsets: committed offsets and groups
    Offsets,
    /// __cluster_metadata (@metadata in Kafka 2.8): topics, partitions, configs
    Metadata,
    /// __transaction_state
    Transactions,
    /// __share_group_state
    Share,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Bytes {
    /// Text, with \xHH for other bytes
    Text,
    /// Hex digits
    Hex,
}

impl Decode {
    fn topic(self) -> Option<schema::Topic> {
        match self {
            Decode::Offsets => Some(schema::Topic::Offsets),
            Decode::Transactions => Some(schema::Topic::Transactions),
            Decode::Share => Some(schema::Topic::Share),
            Decode::None | Decode::Metadata => None,
        }
    }

    /// What the records of a file are, by the directory that it is in.
    fn guess(path: &Path) -> Decode {
        let absolute = path.canonicalize().unwrap_or_else(|_| path.to_path_buf());
        let dir = absolute.parent().and_then(Path::file_name).and_then(|name| name.to_str()).unwrap_or("");
        match partition_dir(dir).map_or("", |(topic, _)| topic) {
            "__consumer_offsets" => Decode::Offsets,
            "__cluster_metadata" | "@metadata" => Decode::Metadata,
            "__transaction_state" => Decode::Transactions,
            "__share_group_state" => Decode::Share,
            _ => Decode::None,
        }
    }
}

/// Runs the command.
pub fn run(args: &DumpArgs) -> ExitCode {
    let mut printer = Printer::new(args.format);
    let mut unread = 0;
    for path in &args.paths {
        match dump(path, args, &mut printer) {
            Ok(()) => {}
            // The reader has seen enough, as `head` does.
            Err(DumpError::Print(error)) if error.kind() == std::io::ErrorKind::BrokenPipe => return ExitCode::SUCCESS,
            Err(error) => {
                jackdaw_terminal::output::complain(&error);
                unread += 1;
            }
        }
    }
    if let Err(error) = printer.flush() {
        jackdaw_terminal::output::complain(&error);
        return ExitCode::from(CANNOT);
    }
    ExitCode::from(match (unread + printer.unread(), printer.damages()) {
        (0, 0) => SOUND,
        (0, _) => DAMAGED,
        _ => CANNOT,
    })
}

fn dump(path: &Path, args: &DumpArgs, printer: &mut Printer) -> Result<(), DumpError> {
    let meta = std::fs::metadata(path).map_err(FileError::new("access", path))?;
    let name = path.file_name().map(|name| name.to_string_lossy().into_owned()).unwrap_or_default();
    if !meta.is_dir() {
        return file(&Entry { name, path: path.to_path_buf(), is_dir: false, len: meta.len() }, args, printer);
    }
    directory(path, args, printer)
}

fn directory(path: &Path, args: &DumpArgs, printer: &mut Printer) -> Result<(), DumpError> {
    let (dirs, entries): (Vec<Entry>, Vec<Entry>) =
        crate::journal::list(path)?.into_iter().partition(|entry| entry.is_dir);
    for entry in entries.iter().chain(&dirs) {
        let result = if entry.is_dir { directory(&entry.path, args, printer) } else { file(entry, args, printer) };
        match result {
            Err(DumpError::File(error)) => printer.cannot_read(&error),
            other => other?,
        }
    }
    Ok(())
}

fn file(entry: &Entry, args: &DumpArgs, printer: &mut Printer) -> Result<(), DumpError> {
    let path = &entry.path;
    printer.begin(path);
    if let Some(kind) = jackdaw_quorum::inspect::FileKind::of(&entry.name) {
        return quorum::dump(kind, path, args, printer);
    }
    match FileKind::of(&entry.name) {
        FileKind::Segment { base } => segment::dump(path, base, entry.len, args, printer),
        FileKind::MetadataSnapshot { .. } => segment::dump_metadata_snapshot(path, entry.len, args, printer),
        FileKind::OffsetIndex { base } => small::offset_index(path, base, printer),
        FileKind::TimeIndex { base } => small::time_index(path, base, printer),
        FileKind::TxnIndex { .. } => small::txn_index(path, printer),
        FileKind::ProducerSnapshot { offset } => small::producers(path, offset, printer),
        FileKind::LeaderEpochs => small::epochs(path, printer),
        FileKind::OffsetCheckpoint => small::offsets(path, printer),
        FileKind::PartitionMetadata => small::partition_metadata(path, printer),
        FileKind::MetaProperties => small::meta_properties(path, printer),
        FileKind::CleanShutdown => printer.note("the last shutdown was clean", json!({"clean": true})),
        FileKind::ClosedIndex => {
            let text =
                format!("{} bytes: the state of every partition, for a fast startup after a clean shutdown", entry.len);
            printer.note(&text, json!({"closed_index_bytes": entry.len}))
        }
        FileKind::LocalStart => {
            let text =
                format!("{} bytes: the leader epochs and producers of the records that are only tiered", entry.len);
            printer.note(&text, json!({"local_start_bytes": entry.len}))
        }
        FileKind::Journal => {
            let text = format!(
                "{} bytes: copies of the latest appends, which recovery replays into their segments",
                entry.len
            );
            printer.note(&text, json!({"journal_bytes": entry.len}))
        }
        FileKind::UnfinishedImport => {
            printer.note("marks an interrupted import or restore; repeat that command", json!({}))
        }
        FileKind::DamageReport => printer.note("a human-readable report of corruption found at startup", json!({})),
        FileKind::QuorumState => small::quorum_state(path, printer),
        FileKind::KeySketch { base } => {
            let text = format!("{} bytes: a sketch of the distinct keys of the segment", entry.len);
            printer.note(&text, json!({"key_sketch_of": base, "bytes": entry.len}))
        }
        FileKind::Lock => printer.note("the lock of a running broker", json!({})),
        FileKind::Leftover { suffix } => {
            let what = match suffix.as_str() {
                "deleted" => "marked for deletion; removed after a delay or at the next startup",
                "swap" => "output of an interrupted compaction; the next startup swaps it in",
                _ => "left by an interrupted operation; removed at the next startup",
            };
            printer.note(&format!("{} bytes: {what}", entry.len), json!({"leftover": suffix, "bytes": entry.len}))
        }
        FileKind::Unknown if abort_flag_base(&entry.name).is_some() => {
            printer.note("marks its segment as having aborted transactions", json!({"bytes": entry.len}))
        }
        FileKind::Unknown => {
            let unknown = format!("{} bytes of an unknown file type", entry.len);
            printer.note(loss_check_purpose(&entry.name).unwrap_or(&unknown), json!({"bytes": entry.len}))
        }
    }
}
