//! `jackdaw top`: a live view of brokers, topics, groups and clients.
//!
//! [`source`] turns the results of the admin library into a [`snapshot`] of four [`sheet`]s. [`state`] and [`draw`] are
//! pure, and [`screen`] connects them with the terminal. The admin library is polled in a task, so keys never wait for
//! the cluster.

mod draw;
mod screen;
mod sheet;
mod snapshot;
mod source;
mod state;

use std::io::{self, IsTerminal};
use std::process::ExitCode;
use std::time::Duration;

use self::sheet::Subject;
use self::source::Source;
use self::state::State;
use jackdaw_client::human;
use jackdaw_terminal::output::{self, CliError, ConnectArgs, OutputArgs};
use jackdaw_terminal::runtime;

const MIN_INTERVAL_MS: i64 = 100;

/// Watch brokers, topics by rate, groups by lag, and clients; without a terminal, print one snapshot
#[derive(Debug, clap::Args)]
pub struct TopArgs {
    #[command(flatten)]
    connect: ConnectArgs,
    #[command(flatten)]
    output: OutputArgs,
    /// Time between two samples, such as 500ms or 10s
    #[arg(long, default_value = "2s", value_name = "DURATION", value_parser = interval)]
    interval: i64,
    /// Print one snapshot and exit, even on a terminal
    #[arg(long)]
    once: bool,
}

fn interval(text: &str) -> Result<i64, String> {
    let ms = human::length(text)?;
    if ms >= MIN_INTERVAL_MS { Ok(ms) } else { Err(format!("the shortest interval is {MIN_INTERVAL_MS}ms")) }
}

/// Runs the live view, or prints one snapshot.
pub fn run(args: TopArgs) -> ExitCode {
    runtime::run(execute(args))
}

async fn execute(args: TopArgs) -> Result<(), CliError> {
    let mut source = Source::new(args.connect.client().await?);
    let interval = Duration::from_millis(args.interval.unsigned_abs());
    if has_terminal() && !args.once && !args.output.is_json() {
        let state = State::new(args.connect.bootstrap_server.join(","), args.interval);
        return screen::show(source, state, interval).await.map_err(CliError::io("the terminal"));
    }
    source.begin_rates().await?;
    tokio::time::sleep(interval).await;
    let snapshot = source.snapshot().await;
    if args.output.is_json() {
        output::json(&snapshot.to_json())?;
    } else {
        snapshot.print()?;
    }
    if snapshot.sheet(Subject::Brokers).is_known { Ok(()) } else { Err(CliError::Reported) }
}

fn has_terminal() -> bool {
    io::stdin().is_terminal() && io::stdout().is_terminal() && std::env::var_os("TERM").is_none_or(|it| it != "dumb")
}
