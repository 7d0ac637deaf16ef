//! `jackdaw log discarded`: the records that a broker has set aside. `entry` reads what is there, and `records` prints it.

mod entry;
mod records;

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::{Args, ValueEnum};
use jackdaw_storage::discard::Severity;
use jackdaw_storage::inspect::id_to_text;
use jackdaw_terminal::output::{self, CliError, OutputArgs};
use serde_json::json;

use crate::files::{self, FileError};
use crate::{CANNOT, DAMAGED, SOUND};
use entry::Found;

/// List the records that a broker has discarded and still keeps, or print them
///
/// A broker keeps what it truncates from a log, and replicas that it no longer hosts, for log.discarded.retention.ms.
/// Each truncation or removal is an entry: a directory in the log directory. An incident is an entry with records
/// below the replica's high watermark. The records of an unconfirmed entry may have been committed too, because the
/// broker had restarted and knew only an older high watermark. Stray partitions are listed too.
///
/// With --records, prints the records of the given entries in the form that `jackdaw produce --json` reads, with their
/// partition, timestamp, key, value and headers. Transaction markers and the records of aborted transactions are never
/// printed. It also reads a partition's directory, as on an old disk that was shut down cleanly. Nothing is locked or changed, so the broker may be running.
///
/// Exit codes: 0 complete; 1 something is corrupt or was left out; 2 a directory or file could not be read.
#[derive(Debug, Args)]
pub struct DiscardedArgs {
    /// Data directories (log.dirs), or single entries; with --records, entries or directories of partitions
    #[arg(required = true, value_name = "DIR")]
    dirs: Vec<PathBuf>,
    /// Print the records of the entries, one JSON object per line
    #[arg(long)]
    records: bool,
    /// Skip the records below this offset, such as those that the partition still has
    #[arg(long, requires = "records", value_name = "OFFSET", value_parser = clap::value_parser!(i64).range(0..))]
    from_offset: Option<i64>,
    /// What to do with records of transactions whose marker is not in the entry [default: skip them, and exit with 1]
    #[arg(long, requires = "records", value_enum, value_name = "ACTION")]
    open_transactions: Option<OpenTransactions>,
    #[command(flatten)]
    output: OutputArgs,
}

/// What becomes of records that are not known to be committed or aborted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum OpenTransactions {
    /// Treat them as aborted.
    Skip,
    /// Treat them as committed.
    Print,
}

/// The exit code so far. Each problem is printed when it is found.
struct Outcome(u8);

impl Outcome {
    fn incomplete(&mut self, path: &Path, what: &str) {
        output::complain(&format_args!("{}: {what}", path.display()));
        self.0 = self.0.max(DAMAGED);
    }

    fn check_files(&mut self, found: &Found) {
        if found.missing_bytes() > 0 {
            self.incomplete(&found.path, &format!("{} bytes of its segment files are missing", found.missing_bytes()));
        }
    }

    fn failed(&mut self, error: &dyn std::fmt::Display) {
        output::complain(error);
        self.0 = CANNOT;
    }
}

/// Runs the command.
pub fn run(args: &DiscardedArgs) -> ExitCode {
    let mut outcome = Outcome(SOUND);
    if args.records {
        for dir in &args.dirs {
            if let Err(error) = print_records(dir, args, &mut outcome) {
                outcome.failed(&error);
                break; // later records must not pass for the continuation
            }
        }
    } else {
        let mut found = Vec::new();
        for dir in &args.dirs {
            if let Err(error) = find(dir, &mut found, &mut outcome) {
                outcome.failed(&error);
            }
        }
        found.sort_by(|a, b| (a.entry.time_ms, &a.path).cmp(&(b.entry.time_ms, &b.path)));
        found.iter().for_each(|one| outcome.check_files(one));
        if let Err(error) = print_list(&found, args.output.is_json()) {
            outcome.failed(&error);
        }
    }
    ExitCode::from(outcome.0)
}

fn print_records(dir: &Path, args: &DiscardedArgs, outcome: &mut Outcome) -> Result<(), CliError> {
    let failed = |error: FileError| CliError::Failed(error.to_string());
    if !entry::is_entry(dir).map_err(failed)? && !entry::is_partition(dir).map_err(failed)? {
        return Err(CliError::Failed(format!(
            "{} is not an entry of discarded records: with --records, give a path that `jackdaw log discarded` lists, or a \
             partition's directory",
            dir.display()
        )));
    }
    if entry::is_partition(dir).map_err(failed)? && entry::has_journal(dir).map_err(failed)? {
        outcome.incomplete(
            dir,
            "its broker is running or has crashed; after a power failure, the newest records are only in the journal. \
             To include them, start the broker on this directory and shut it down cleanly",
        );
    }
    let found = Found::read(dir).map_err(failed)?;
    outcome.check_files(&found);
    let selection = records::Selection { from_offset: args.from_offset.unwrap_or(0), open: args.open_transactions };
    records::print(&found, selection, outcome).map_err(failed)
}

fn find(dir: &Path, found: &mut Vec<Found>, outcome: &mut Outcome) -> Result<(), FileError> {
    if entry::is_entry(dir)? {
        found.push(Found::read(dir)?);
        return Ok(());
    }
    if entry::is_partition(dir)? {
        let reason = "it is the directory of a partition: add --records to print its records";
        return Err(FileError::new("list", dir)(std::io::Error::other(reason)));
    }
    let names = files::list_named(dir, &|name| name == "meta.properties" || entry::is_entry_name(name))?;
    if !names.iter().any(|it| it.name == "meta.properties") {
        return Err(FileError::new("use", dir)(std::io::Error::other(
            "it has no meta.properties, so it is not a data directory",
        )));
    }
    for candidate in names.iter().filter(|it| it.is_dir && entry::is_entry_name(&it.name)) {
        match Found::read(&candidate.path) {
            Ok(one) => found.push(one),
            // It has expired meanwhile.
            Err(_) if !files::exists(&candidate.path)? => {}
            Err(error) => outcome.failed(&error),
        }
    }
    Ok(())
}

fn print_list(found: &[Found], is_json: bool) -> Result<(), CliError> {
    if is_json {
        return output::json(&found.iter().map(as_json).collect::<Vec<_>>());
    }
    if found.is_empty() {
        return output::line("no discarded records");
    }
    let offsets = |from: i64, end: i64| if from < end { format!("{from}-{}", end - 1) } else { "none".to_owned() };
    let row = |Found { entry, path, bytes, .. }: &Found| {
        vec![
            files::time(entry.time_ms),
            format!("{}-{}", entry.topic, entry.partition),
            entry.reason.name().to_owned(),
            entry.severity.name().to_owned(),
            offsets(entry.first_offset, entry.end_offset),
            offsets(entry.kept_from, entry.end_offset),
            files::bytes(*bytes),
            path.display().to_string(),
        ]
    };
    let headings = ["TIME", "PARTITION", "REASON", "SEVERITY", "OFFSETS", "KEPT", "SIZE", "ENTRY"];
    output::table(&headings, &found.iter().map(row).collect::<Vec<_>>())
}

fn as_json(Found { entry, path, bytes, .. }: &Found) -> serde_json::Value {
    json!({
        "path": path.display().to_string(),
        "time_ms": entry.time_ms,
        "topic": &*entry.topic,
        "topic_id": (!entry.topic_id.is_nil()).then(|| id_to_text(entry.topic_id)),
        "partition": entry.partition,
        "reason": entry.reason.name(),
        "severity": entry.severity.name(),
        "incident": entry.severity == Severity::Incident,
        "first_offset": entry.first_offset,
        "end_offset": entry.end_offset,
        "kept_from": entry.has_records().then_some(entry.kept_from),
        "high_watermark": (entry.high_watermark >= 0).then_some(entry.high_watermark),
        "bytes": bytes,
    })
}
