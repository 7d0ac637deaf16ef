//! `jackdaw log`: adds what needs the broker's metadata, `import` and the `audit` of a bucket, to the other log tools.

pub(crate) mod audit;
mod import;
mod metadata;

use std::process::ExitCode;

use clap::{Args, Subcommand};
use jackdaw_log_tools::{discarded, dump, export, verify};

/// Dump and verify log files, and import from or export to Apache Kafka
///
/// These commands work on files, not on a cluster: run them on the machine that has the data directory.
#[derive(Debug, Args)]
pub(crate) struct LogArgs {
    #[command(subcommand)]
    command: LogCommand,
}

#[derive(Debug, Subcommand)]
enum LogCommand {
    Dump(dump::DumpArgs),
    Verify(verify::VerifyArgs),
    Discarded(discarded::DiscardedArgs),
    Import(import::ImportArgs),
    Export(export::ExportArgs),
}

/// Runs a `log` command.
pub(crate) fn run(args: LogArgs) -> ExitCode {
    match args.command {
        LogCommand::Dump(args) => dump::run(&args),
        LogCommand::Verify(args) => verify::run(&args, audit::remote),
        LogCommand::Discarded(args) => discarded::run(&args),
        LogCommand::Import(args) => import::run(&args),
        LogCommand::Export(args) => export::run(&args, metadata::read),
    }
}
