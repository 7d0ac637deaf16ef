//! `jackdaw log verify`: whether a data directory, or the bucket of tiered storage, is intact.

mod directory;
mod indexes;
mod partition;
mod quorum;
pub mod remote;
mod report;
mod transactions;

use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::Args;
use jackdaw_storage::inspect::FileKind;
use jackdaw_terminal::output;

use crate::bucket::Depth;
use crate::files::Entry;
use crate::source::FoundPartition;
use crate::{CANNOT, DAMAGED, Format, SOUND};
use report::{Kind, Report, print};

/// Check a data directory for corruption, without modifying it
///
/// Checks the CRC, structure and offset order of every batch, and decompresses and counts its records. Checks indexes,
/// producer snapshots, leader epochs, checkpoints and topic ids against the segments, and abort markers against the
/// transaction indexes. Also checks the journal's frames, the journal and snapshot of the metadata quorum, and files
/// left by interrupted operations. Nothing is locked, so a broker may be running, but the files can then change during
/// the check. Also works on log directories of Apache Kafka.
///
/// These findings are notes, not corruption: offset gaps left by compaction; a torn write above the recovery point
/// after an unclean shutdown, which recovery truncates; a missing index or snapshot, which is rebuilt at startup; and
/// files that belong to no log. A gap between segments that were never compacted is corruption.
///
/// With --remote, checks every object that the newest checkpoint in the bucket of tiered storage refers to, and shows
/// the remote size of each topic. If directories are given too, also shows its local size and the offsets that are not
/// uploaded yet. This downloads all tiered records, unless --no-records is given.
///
/// Exit codes: 0 intact; 1 corruption was found; 2 the directory or bucket could not be checked.
#[derive(Debug, Args)]
pub struct VerifyArgs {
    /// Data directories (log.dirs), or single partition directories
    #[arg(required_unless_present = "remote", value_name = "DIR")]
    dirs: Vec<PathBuf>,
    /// Check only the batches; do not decompress and count their records. With --remote, check only the footers
    #[arg(long)]
    no_records: bool,
    /// Number of partitions to check concurrently [default: one per core]
    #[arg(long, value_name = "N")]
    threads: Option<std::num::NonZeroUsize>,
    /// Output format
    #[arg(long, value_enum, default_value = "table")]
    format: Format,
    #[command(flatten)]
    bucket: remote::RemoteArgs,
}

/// Reports a failure to print, unless the reader has seen enough.
fn has_failed(printed: std::io::Result<()>) -> bool {
    let error = printed.err().filter(|error| error.kind() != std::io::ErrorKind::BrokenPipe);
    error.inspect(|error| output::complain(&format!("standard output: {error}"))).is_some()
}

/// Runs the command.
pub fn run(args: &VerifyArgs, audit: remote::AuditRemote) -> ExitCode {
    let threads = args.threads.or_else(|| std::thread::available_parallelism().ok()).map_or(1, usize::from);
    let (mut unread, mut damages) = (0, 0);
    let mut local = remote::LocalLogs::default();
    for dir in &args.dirs {
        let mut report = Report::default();
        if let Err(error) = directory::verify(dir, !args.no_records, threads, &mut report) {
            output::complain(&error);
            unread += 1;
            continue;
        }
        unread += report.unread();
        damages += report.damages();
        local.add(&report);
        if has_failed(print(dir, &report, args.format)) {
            return ExitCode::from(CANNOT);
        }
    }
    if let Some(url) = &args.bucket.remote {
        match audit(url, &args.bucket, if args.no_records { Depth::Footers } else { Depth::Records }) {
            Ok(audit) if has_failed(remote::print(url, &audit, &local, args.format)) => return ExitCode::from(CANNOT),
            Ok(audit) => {
                let found = remote::count(&audit.partitions);
                (damages, unread) = (damages + found.0, unread + found.1);
            }
            Err(error) => {
                output::complain(&error);
                unread += 1;
            }
        }
    }
    ExitCode::from(match (unread, damages) {
        (0, 0) => SOUND,
        (_, 1..) => DAMAGED,
        _ => CANNOT,
    })
}

/// Describes the records of `found` that are corrupt or missing in `directory`, which is its own or a closed copy. Reads
/// every batch. A replica of a compacted topic copies its leader's gaps, and has them before its own cleaner runs.
pub fn lost_records(found: &FoundPartition, directory: &Path, is_compacted: bool) -> Vec<String> {
    let checkpoint = |offset: Option<i64>| -> HashMap<_, _> {
        offset.map(|offset| ((found.topic.clone(), found.partition), offset)).into_iter().collect()
    };
    let context = partition::Context {
        with_records: false,
        // Kafka continues an exported log with its own, lower epochs, which loses no record.
        with_epochs: false,
        is_settled: true,
        recovery_points: &checkpoint(found.recovery_point),
        log_starts: &checkpoint(found.log_start),
        cleaned: &checkpoint(found.cleaned.or(is_compacted.then_some(0))),
    };
    let name = format!("{}-{}", found.topic, found.partition);
    let entry = Entry { name: name.clone(), path: directory.to_owned(), is_dir: true, len: 0 };
    let report = partition::verify(&entry, &context, &|_| {});
    let mut lost = Vec::new();
    for finding in &report.findings {
        let file = finding.file.file_name().unwrap_or_default().to_string_lossy();
        // A wrong transaction index would expose aborted records. The other files can be rebuilt.
        let matters = matches!(FileKind::of(&file), FileKind::Segment { .. } | FileKind::TxnIndex { .. });
        if finding.kind == Kind::Unread || finding.kind == Kind::Damage && matters {
            lost.push(format!("{name}/{file}: {}", finding.what));
        }
    }
    if let Some(high_watermark) = found.high_watermark.filter(|offset| *offset > report.end_offset) {
        lost.push(format!("{name} ends at offset {}, below its high watermark {high_watermark}", report.end_offset));
    }
    lost
}
