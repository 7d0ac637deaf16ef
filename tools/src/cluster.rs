//! `jackdaw cluster`: adds the commands for recovery and restore, which need the broker's code, to those that are clients.

mod abandon_bucket;
mod handover;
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
    ConfirmRestore(restore::confirm::ConfirmRestoreArgs),
    UndoRestore(restore::undo::UndoRestoreArgs),
    VerifyBackup(restore::verify::VerifyBackupArgs),
    AbandonBucket(abandon_bucket::AbandonBucketArgs),
    ClaimBucket(restore::claim_bucket::ClaimBucketArgs),
    #[command(flatten)]
    Brokers(BrokersCommand),
    /// Show, pause or resume the balancer
    #[command(subcommand)]
    Balancer(cluster::balancer::BalancerCommand),
}

/// Runs a `cluster` command.
pub(crate) fn run(args: ClusterArgs) -> ExitCode {
    match &args.command {
        ClusterCommand::Quorum(command) => cluster::run_quorum(command, &args.connect, args.output),
        ClusterCommand::Brokers(command) => cluster::run_brokers(command, &args.connect, args.output),
        ClusterCommand::Balancer(command) => cluster::balancer::run(*command, &args.connect, args.output),
        ClusterCommand::Restore(restore) => runtime::run(restore::run(restore, args.output)),
        ClusterCommand::AbandonBucket(abandon) => runtime::run(abandon_bucket::run(abandon, args.output)),
        ClusterCommand::ClaimBucket(claim) => runtime::run(restore::claim_bucket::run(claim, args.output)),
        ClusterCommand::UndoRestore(undo) => runtime::run(restore::undo::run(undo, args.output)),
        ClusterCommand::VerifyBackup(verify) => runtime::run(restore::verify::run(verify, &args.connect, args.output)),
        ClusterCommand::ConfirmRestore(confirm) => runtime::run(async {
            let mut report = Report::new(args.output);
            let result = restore::confirm::run(confirm, &args.connect, &mut report).await;
            report.end(result)
        }),
        ClusterCommand::Recover(recover) => runtime::run(async {
            let mut report = Report::new(args.output);
            let result = recover::run(recover, &mut report).await;
            report.end(result)
        }),
    }
}
