//! `jackdaw chaos`: fault-injection tests.
//!
//! - `run`: starts a temporary cluster and injects faults while clients use it.
//! - `check`: checks a recorded history for anomalies, with `jackdaw-checker`.
//!
//! Reading order: `check`, then `run`, whose header continues it.

#![allow(clippy::disallowed_methods, reason = "a tool runs by the clock of its machine and on the files of its user")]

mod check;
mod run;

use std::process::ExitCode;

use clap::{Args, Subcommand};
use jackdaw_log_tools::bucket::AuditBucket;
pub use run::external;

/// Run fault-injection tests and check client histories for anomalies
#[derive(Debug, Args)]
pub struct ChaosArgs {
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
pub fn run(args: ChaosArgs, audit: AuditBucket) -> ExitCode {
    match args.command {
        ChaosCommand::Run(args) => run::run(&args, audit),
        ChaosCommand::Check(args) => check::run(&args),
        ChaosCommand::Relay(args) => run::relay(&args),
    }
}
