//! `jackdaw chaos`: fault-injection tests.
//!
//! - `run`: starts a temporary cluster and injects faults while clients use it.
//! - `check`: checks a recorded history for anomalies, with `jackdaw-checker`.

mod check;
mod run;

use std::process::ExitCode;

use clap::{Args, Subcommand};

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

/// Runs a `chaos` command.
pub(crate) fn run(args: ChaosArgs) -> ExitCode {
    match args.command {
        ChaosCommand::Run(args) => run::run(&args),
        ChaosCommand::Check(args) => check::run(&args),
        ChaosCommand::Relay(args) => run::relay(&args),
    }
}
