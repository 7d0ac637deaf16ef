//! `jackdaw chaos`: fault-injection tests.
//!
//! - `run`: starts a temporary cluster and injects faults while clients use it.
//! - `check`: checks a recorded history for anomalies, with `jackdaw-checker`.

mod check;
mod run;

use std::process::ExitCode;

use clap::{Args, Subcommand};

use crate::log::bucket::AuditBucket;

/// Run fault-injection tests and check client histories for anomalies
#[derive(Debug, Args)]
pub(crate) struct ChaosArgs {
    #[command(subcommand)]
    command: ChaosCommand,
}

#[derive(Debug, Subcommand)]
enum ChaosCommand {
    Run(Box<run::RunArgs>),
    Check(check::CheckArgs),
    #[command(hide = true)]
    Relay(run::RelayArgs),
}

/// Runs a `chaos` command. `audit` checks the bucket at the end of a tiered run.
pub(crate) fn run(args: ChaosArgs, audit: AuditBucket) -> ExitCode {
    match args.command {
        ChaosCommand::Run(args) => run::run(&args, audit),
        ChaosCommand::Check(args) => check::run(&args),
        ChaosCommand::Relay(args) => run::relay(&args),
    }
}
