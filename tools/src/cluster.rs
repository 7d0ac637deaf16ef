//! `jackdaw cluster`: adds `recover` and `restore`, which write a node's metadata, to the commands that are clients.

mod recover;
pub(crate) mod restore;

use std::process::ExitCode;

use clap::{Args, Subcommand};
use jackdaw_commands::cluster::{self, BrokersCommand, QuorumCommand};
use jackdaw_terminal::output::{ConnectArgs, OutputArgs};
use jackdaw_terminal::report::Report;
use jackdaw_terminal::runtime;

/// Show cluster health, manage the metadata quorum, and rebalance partitions
#[derive(Debug, Args)]
pub(crate) struct ClusterArgs {
    #[command(flatten)]
    connect: ConnectArgs,
    #[command(flatten)]
    output: OutputArgs,
    #[command(subcommand)]
    command: ClusterCommand,
}

#[derive(Debug, Subcommand)]
enum ClusterCommand {
    #[command(flatten)]
    Quorum(QuorumCommand),
    Recover(recover::RecoverArgs),
    Restore(restore::RestoreArgs),
    #[command(flatten)]
    Brokers(BrokersCommand),
}

/// Runs a `cluster` command.
pub(crate) fn run(args: ClusterArgs) -> ExitCode {
    match &args.command {
        ClusterCommand::Quorum(command) => cluster::run_quorum(command, &args.connect, args.output),
        ClusterCommand::Brokers(command) => cluster::run_brokers(command, &args.connect, args.output),
        ClusterCommand::Restore(restore) => runtime::run(restore::run(restore, args.output)),
        ClusterCommand::Recover(recover) => runtime::run(async {
            let mut report = Report::new(args.output);
            let result = recover::run(recover, &mut report).await;
            report.end(result)
        }),
    }
}
