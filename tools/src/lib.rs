//! The command line of the `jackdaw` binary: `serve`, and the commands of a client.
#![allow(clippy::disallowed_methods, reason = "a tool runs by the clock of its machine and on the files of its user")]

mod acl;
mod admin;
mod bench;
mod broker;
mod chaos;
mod client;
mod client_list;
mod cluster;
mod config;
mod console;
mod consume;
mod dev;
mod doctor;
mod escape;
mod group;
mod human;
mod kafka_tools;
mod log;
mod log_facts;
mod mirror;
mod output;
mod pattern;
mod position;
mod produce;
mod quota;
mod report;
mod runtime;
mod serve;
mod shell;
mod stop;
mod store_settings;
mod timestamp;
mod top;
mod topic;
mod txn;
mod user;
mod zookeeper_bridge;

use std::process::ExitCode;

use clap::{CommandFactory, Parser, Subcommand};
use serve::log_dedup;

/// A Kafka-compatible broker and its command-line tools
#[derive(Parser, Debug)]
#[command(version, after_help = kafka_tools::HELP)]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand, Debug)]
enum Command {
    Serve(serve::ServeArgs),
    Dev(dev::DevArgs),
    Console(console::ConsoleArgs),
    Topic(topic::TopicArgs),
    Produce(produce::ProduceArgs),
    Consume(consume::ConsumeArgs),
    Group(group::GroupArgs),
    Config(config::ConfigArgs),
    Acl(acl::AclArgs),
    Quota(quota::QuotaArgs),
    User(user::UserArgs),
    Txn(txn::TxnArgs),
    Broker(broker::BrokerArgs),
    Cluster(cluster::command::ClusterArgs),
    Mirror(mirror::MirrorArgs),
    Client(client_list::ClientArgs),
    Doctor(doctor::DoctorArgs),
    Top(top::TopArgs),
    Log(log::command::LogArgs),
    ZookeeperBridge(zookeeper_bridge::BridgeArgs),
    Bench(bench::BenchArgs),
    Chaos(chaos::ChaosArgs),
    Completion(shell::CompletionArgs),
    Man(shell::ManArgs),
}

/// The definition of the command line, for tests of suggested commands.
#[doc(hidden)]
pub fn command() -> clap::Command {
    Cli::command()
}

/// Runs the command that the arguments of this process name.
pub fn run() -> ExitCode {
    let arguments: Vec<_> = std::env::args_os().collect();
    if let Some(code) = kafka_tools::dispatch(&arguments, kafka_tools::local::TOOLS) {
        return code;
    }
    match Cli::parse_from(produce::like_kcat(arguments.into_iter())).command {
        Command::Serve(args) => {
            init_log();
            serve::run(args)
        }
        Command::Dev(args) => dev::run(&args),
        Command::Console(args) => {
            init_log();
            console::run(args)
        }
        Command::Topic(args) => topic::run(args),
        Command::Produce(args) => produce::run(args),
        Command::Consume(args) => consume::run(args),
        Command::Group(args) => group::run(args),
        Command::Config(args) => config::run(args),
        Command::Acl(args) => acl::run(args),
        Command::Quota(args) => quota::run(args),
        Command::User(args) => user::run(args),
        Command::Txn(args) => txn::run(args),
        Command::Broker(args) => broker::run(args),
        Command::Cluster(args) => cluster::command::run(args),
        Command::Mirror(args) => mirror::run(args),
        Command::Client(args) => client_list::run(args),
        Command::Doctor(args) => doctor::run(args),
        Command::Top(args) => top::run(args),
        Command::Log(args) => log::command::run(args),
        Command::ZookeeperBridge(args) => {
            init_log();
            zookeeper_bridge::run(args)
        }
        Command::Chaos(args) => chaos::run(args, log::audit::bucket),
        Command::Completion(args) => output::finish(shell::completion(&args, command())),
        Command::Man(args) => output::finish(shell::man(&args, command())),
        Command::Bench(args) => bench::run(&args),
    }
}

fn init_log() {
    let filter = tracing_subscriber::EnvFilter::try_from_env("JACKDAW_LOG").unwrap_or_else(|_| {
        tracing_subscriber::EnvFilter::new("info,openraft=off,zookeeper_client=off,object_store=warn")
    });
    tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_target(false)
        .with_ansi(std::io::IsTerminal::is_terminal(&std::io::stderr()))
        .with_writer(log_dedup::LogWriter::default())
        // It would be reported on standard error, which is what fails when the terminal is gone, and that panics.
        .log_internal_errors(false)
        .init();
}
