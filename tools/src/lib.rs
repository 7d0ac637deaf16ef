//! The command line of the `jackdaw` binary: the list of its commands, and those that need the broker's code.
//!
//! Reading order: this file, `serve`, `dev`; then `cluster`, `log` and `kafka_tools`, which add the commands that work on a
//! node's metadata. `spellings` rewrites a command line, `profile` completes it, and `hints` explains one that fails to parse.
//! `help` groups the commands. All other commands are in the other crates under `tools/`.

#![allow(clippy::disallowed_methods, reason = "a tool runs by the clock of its machine and on the files of its user")]

mod cluster;
mod dev;
mod help;
mod hints;
mod kafka_tools;
mod log;
mod permissions;
mod profile;
mod serve;
mod shell;
mod spellings;

use std::ffi::OsString;
use std::process::ExitCode;
use std::sync::LazyLock;

use clap::{Args, CommandFactory, FromArgMatches, Parser, Subcommand};
use jackdaw_commands::{
    acl, apply, broker, client_list, config, doctor, feature, group, log_dir, mirror, quota, schema, token, topic, txn,
    user, zookeeper_bridge,
};
use jackdaw_console::top;
use jackdaw_records::{consume, produce};
use jackdaw_terminal::{output, stop};
use serve::version::{RELEASE, commit, set_commit};
use serve::{log_dedup, log_escape, log_filter};

static VERSION: LazyLock<String> =
    LazyLock::new(|| commit().map_or_else(|| RELEASE.to_owned(), |commit| format!("{RELEASE} ({commit})")));

/// A Kafka-compatible broker and its command-line tools
#[derive(Parser, Debug)]
#[command(version = VERSION.as_str(), after_help = jackdaw_kafka_tools::HELP)]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

/// Defines [`Command`], and a way to define only one of its commands.
macro_rules! commands {
    ($($name:literal => $variant:ident($args:ty),)*) => {
        #[derive(Subcommand, Debug)]
        enum Command {
            $(#[command(name = $name)] $variant($args),)*
        }

        /// The definition of the command with this name.
        fn subcommand(name: &str) -> Option<clap::Command> {
            match name {
                $($name => Some(<$args>::augment_args(clap::Command::new($name))),)*
                _ => None,
            }
        }
    };
}

commands! {
    "serve" => Serve(serve::ServeArgs),
    "dev" => Dev(dev::DevArgs),
    "console" => Console(jackdaw_console::ConsoleArgs),
    "profile" => Profile(profile::ProfileArgs),
    "topic" => Topic(topic::TopicArgs),
    "apply" => Apply(apply::ApplyArgs),
    "export" => Export(apply::export::ExportArgs),
    "produce" => Produce(produce::ProduceArgs),
    "consume" => Consume(consume::ConsumeArgs),
    "schema" => Schema(schema::SchemaArgs),
    "group" => Group(group::GroupArgs),
    "config" => Config(config::ConfigArgs),
    "acl" => Acl(acl::AclArgs),
    "quota" => Quota(quota::QuotaArgs),
    "user" => User(user::UserArgs),
    "token" => Token(token::TokenArgs),
    "txn" => Txn(txn::TxnArgs),
    "broker" => Broker(broker::BrokerArgs),
    "log-dir" => LogDir(log_dir::LogDirArgs),
    "cluster" => Cluster(cluster::ClusterArgs),
    "feature" => Feature(feature::FeatureArgs),
    "mirror" => Mirror(mirror::MirrorArgs),
    "client" => Client(client_list::ClientArgs),
    "doctor" => Doctor(doctor::DoctorArgs),
    "top" => Top(top::TopArgs),
    "log" => Log(log::LogArgs),
    "zookeeper-bridge" => ZookeeperBridge(zookeeper_bridge::BridgeArgs),
    "bench" => Bench(jackdaw_bench::BenchArgs),
    "chaos" => Chaos(jackdaw_chaos::ChaosArgs),
    "completion" => Completion(shell::CompletionArgs),
    "man" => Man(shell::ManArgs),
}

/// The definition of the command line, for tests of suggested commands.
pub fn command() -> clap::Command {
    help::group_commands(Cli::command().mut_subcommands(profile::select::add_option))
}

/// The part of [`command`] that these arguments need. Defining all commands would take a third of a short command's time.
fn command_for(arguments: &[OsString]) -> clap::Command {
    let named = arguments.get(1).and_then(|name| subcommand(name.to_str()?)).map(profile::select::add_option);
    named.map_or_else(command, |named| clap::Command::new(env!("CARGO_PKG_NAME")).subcommand(named))
}

/// Parses the arguments, with the options of their profile. Exits for a syntax error, or after printing help.
fn parse(arguments: Vec<OsString>) -> Result<Command, output::CliError> {
    let mut root = command_for(&arguments);
    let mut arguments = spellings::normalize(&root, arguments);
    let mut matches = root.try_get_matches_from_mut(&arguments).unwrap_or_else(|error| {
        let words: Vec<&str> = arguments.iter().skip(1).filter_map(|word| word.to_str()).collect();
        hints::with_hint(error, &command(), &words).exit()
    });
    let named = matches.subcommand().and_then(|(name, own)| Some((root.find_subcommand(name)?, own)));
    let options = named.map(|(command, own)| profile::select::apply(command, own)).transpose()?.unwrap_or_default();
    if !options.is_empty() {
        arguments.splice(2..2, options);
        matches = command_for(&arguments).get_matches_from(arguments);
    }
    Ok(Cli::from_arg_matches_mut(&mut matches).unwrap_or_else(|error| error.format(&mut root).exit()).command)
}

/// Like [`run`], in a binary that was built from this commit.
pub fn run_with_commit(commit: Option<&'static str>) -> ExitCode {
    set_commit(commit);
    run()
}

/// Runs the command that the arguments of this process name.
pub fn run() -> ExitCode {
    if let Err(error) = stop::exit_on_signals_as_process_1() {
        return output::finish(Err(output::CliError::io("cannot handle signals")(error)));
    }
    let arguments: Vec<_> = std::env::args_os().collect();
    // It is no command, so it stays out of the help and the completions.
    if arguments.get(1).is_some_and(|argument| argument == jackdaw_console::child::ARGUMENT) {
        init_log();
        return jackdaw_console::child::run();
    }
    if let Some(code) = jackdaw_kafka_tools::dispatch(&arguments, kafka_tools::TOOLS) {
        return code;
    }
    let command_line = match parse(arguments) {
        Ok(parsed) => parsed,
        Err(error) => return output::finish(Err(error)),
    };
    match command_line {
        Command::Serve(args) => {
            init_log();
            serve::run(args)
        }
        Command::Dev(args) => dev::run(&args),
        Command::Console(args) => {
            init_log();
            jackdaw_console::run(args)
        }
        Command::Profile(args) => output::finish(profile::run(&args)),
        Command::Topic(args) => topic::run(args),
        Command::Apply(args) => apply::run(&args),
        Command::Export(args) => apply::export::run(&args),
        Command::Produce(args) => produce::run(args),
        Command::Consume(args) => consume::run(args),
        Command::Schema(args) => schema::run(args),
        Command::Group(args) => group::run(args),
        Command::Config(args) => config::run(args),
        Command::Acl(args) => acl::run(args),
        Command::Quota(args) => quota::run(args),
        Command::User(args) => user::run(args, jackdaw_log_tools::credentials::read),
        Command::Token(args) => token::run(args),
        Command::Txn(args) => txn::run(args),
        Command::Broker(args) => broker::run(args),
        Command::LogDir(args) => log_dir::run(args),
        Command::Cluster(args) => cluster::run(args),
        Command::Feature(args) => feature::run(args),
        Command::Mirror(args) => mirror::run(args),
        Command::Client(args) => client_list::run(args),
        Command::Doctor(args) => doctor::run(args),
        Command::Top(args) => top::run(args),
        Command::Log(args) => log::run(args),
        Command::ZookeeperBridge(args) => {
            init_log();
            zookeeper_bridge::run(args)
        }
        Command::Chaos(args) => jackdaw_chaos::run(args, log::audit::bucket),
        Command::Completion(args) => output::finish(shell::completion(&args, command())),
        Command::Man(args) => output::finish(shell::man(&args, command())),
        Command::Bench(args) => jackdaw_bench::run(&args),
    }
}

fn init_log() {
    std::panic::set_hook(Box::new(log_escape::report_panic));
    let startup = log_filter::startup_directives();
    let subscriber = tracing_subscriber::fmt()
        .with_env_filter(startup.as_str())
        .with_target(false)
        .with_ansi(std::io::IsTerminal::is_terminal(&std::io::stderr()))
        .with_writer(log_dedup::LogWriter::default())
        // It would be reported on standard error, which is what fails when the terminal is gone, and that panics.
        .log_internal_errors(false)
        .fmt_fields(log_escape::EscapedFields)
        .with_filter_reloading();
    log_filter::install(startup, subscriber.reload_handle());
    subscriber.init();
}
