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
use output::CliError;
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
    Cluster(cluster::ClusterArgs),
    Mirror(mirror::MirrorArgs),
    Client(client_list::ClientArgs),
    Doctor(doctor::DoctorArgs),
    Top(top::TopArgs),
    Log(log::LogArgs),
    ZookeeperBridge(zookeeper_bridge::BridgeArgs),
    Bench(bench::BenchArgs),
    Chaos(chaos::ChaosArgs),
    Completion(shell::CompletionArgs),
    Man(shell::ManArgs),
}

/// Runs the command that the arguments of this process name.
pub fn run() -> ExitCode {
    let arguments: Vec<_> = std::env::args_os().collect();
    if let Some(code) = kafka_tools::dispatch(&arguments) {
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
            talk(console::run(args))
        }
        Command::Topic(args) => talk(topic::run(args)),
        Command::Produce(args) => talk(produce::run(args)),
        Command::Consume(args) => talk(consume::run(args)),
        Command::Group(args) => talk(group::run(args)),
        Command::Config(args) => talk(config::run(args)),
        Command::Acl(args) => talk(acl::run(args)),
        Command::Quota(args) => talk(quota::run(args)),
        Command::User(args) => talk(user::run(args)),
        Command::Txn(args) => talk(txn::run(args)),
        Command::Broker(args) => talk(broker::run(args)),
        Command::Cluster(args) => talk(cluster::run(args)),
        Command::Mirror(args) => talk(mirror::run(args)),
        Command::Client(args) => talk(client_list::run(args)),
        Command::Doctor(args) => talk(doctor::run(args)),
        Command::Top(args) => talk(top::run(args)),
        Command::Log(args) => log::run(args),
        Command::ZookeeperBridge(args) => {
            init_log();
            talk(zookeeper_bridge::run(args))
        }
        Command::Chaos(args) => chaos::run(args),
        Command::Completion(args) => output::finish(shell::completion(&args, Cli::command())),
        Command::Man(args) => output::finish(shell::man(&args, Cli::command())),
        Command::Bench(args) => match bench::run(&args) {
            Ok(()) => ExitCode::SUCCESS,
            Err(error) => {
                output::complain(&error);
                ExitCode::FAILURE
            }
        },
    }
}

/// Runs a command that talks to a cluster as a client.
fn talk(command: impl Future<Output = Result<(), CliError>>) -> ExitCode {
    output::finish(block_on(command))
}

fn block_on(command: impl Future<Output = Result<(), CliError>>) -> Result<(), CliError> {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build();
    match runtime {
        Ok(runtime) => {
            let result = runtime.block_on(command);
            // A thread may still wait for a line of standard input; the process need not.
            runtime.shutdown_background();
            result
        }
        Err(error) => Err(CliError::io("cannot start the runtime")(error)),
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
