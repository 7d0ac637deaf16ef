//! `jackdaw log verify`: whether a data directory is sound.

mod directory;
mod indexes;
mod partition;
mod quorum;
mod report;
mod transactions;

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Args;

use super::{CANNOT, DAMAGED, Format, SOUND};
use crate::output;
use report::{Report, print};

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
/// Exit codes: 0 intact; 1 corruption was found; 2 the directory could not be checked.
#[derive(Debug, Args)]
pub(crate) struct VerifyArgs {
    /// Data directories (log.dirs), or single partition directories
    #[arg(required = true, value_name = "DIR")]
    dirs: Vec<PathBuf>,
    /// Check only the batches; do not decompress and count their records
    #[arg(long)]
    no_records: bool,
    /// Number of partitions to check concurrently [default: one per core]
    #[arg(long, value_name = "N")]
    threads: Option<std::num::NonZeroUsize>,
    /// Output format
    #[arg(long, value_enum, default_value = "table")]
    format: Format,
}

/// Runs the command.
pub(super) fn run(args: &VerifyArgs) -> ExitCode {
    let threads = args.threads.or_else(|| std::thread::available_parallelism().ok()).map_or(1, usize::from);
    let (mut unread, mut damages) = (0, 0);
    for dir in &args.dirs {
        let mut report = Report::default();
        if let Err(error) = directory::verify(dir, !args.no_records, threads, &mut report) {
            output::complain(&error);
            unread += 1;
            continue;
        }
        unread += report.unread();
        damages += report.damages();
        match print(dir, &report, args.format) {
            Err(error) if error.kind() == std::io::ErrorKind::BrokenPipe => {}
            Err(error) => {
                output::complain(&format!("standard output: {error}"));
                return ExitCode::from(CANNOT);
            }
            Ok(()) => {}
        }
    }
    ExitCode::from(match (unread, damages) {
        (0, 0) => SOUND,
        (_, 1..) => DAMAGED,
        _ => CANNOT,
    })
}
