//! `jackdaw bench`: fixed amounts of pre-encoded work against any Kafka-compatible broker, and what they cost.
//!
//! The generator is meant to be cheap beside the broker: requests are encoded once and replayed with a new correlation
//! id, answers are checked at fixed places, and every ready answer of a connection is handled in one go. Latency is
//! counted from the moment a request was *due*, so a stall of the broker is seen by every request that it delayed.
//!
//! Reading order: [`args`] (units and shared options), [`relay`] (the way through TLS and logins), [`control`] and [`topic`]
//! (the setup of a run), [`wire`] (sockets), [`frames`] (templates of the hot
//! requests), [`load`] (the event loop), [`produce`], [`consume`], [`share`], [`latency`], [`connect`], [`start`], then [`limit`] and
//! [`sendfile`]: small programs that do only the unavoidable part of a broker's work. Results take this way: [`phase`] (progress and
//! samples), [`timeline`], [`reporter`], and then [`report`] (table and JSON) or [`html`].
//!
//! A load thread only counts and appends samples (`phase.rs`). Other threads draw the progress bar and build the
//! timeline, which has at most 200 intervals (`timeline.rs`).

#![allow(clippy::disallowed_methods, reason = "a tool runs by the clock of its machine and on the files of its user")]

mod args;
mod batch;
mod connect;
mod consume;
mod control;
mod error;
mod frames;
mod html;
mod latency;
mod limit;
mod load;
mod phase;
mod process;
mod produce;
mod relay;
mod report;
mod reporter;
mod sendfile;
mod share;
mod start;
mod store;
mod timeline;
mod topic;
mod wire;

use std::path::PathBuf;
use std::process::ExitCode;

use jackdaw_terminal::output;

pub(crate) use error::BenchError;

/// Benchmark a broker: throughput, latency, and CPU and memory use.
#[derive(Debug, clap::Args)]
pub struct BenchArgs {
    #[command(subcommand)]
    command: BenchCommand,
    /// Also write the report to FILE as one HTML page, with throughput and latency over time; not for `start`.
    #[arg(long, value_name = "FILE", global = true)]
    html: Option<PathBuf>,
}

#[derive(Debug, clap::Subcommand)]
enum BenchCommand {
    /// Measure produce throughput and latency with pre-encoded Produce requests.
    Produce(produce::ProduceArgs),
    /// Measure consume throughput with raw Fetch requests, and verify the fetched batches.
    Consume(consume::ConsumeArgs),
    /// Measure the throughput of a share group whose members fetch and accept every record.
    Share(share::ShareArgs),
    /// Measure produce latency and end-to-end latency, one record at a time.
    Latency(latency::LatencyArgs),
    /// Open connections at a fixed rate, each with a full handshake and one request.
    Connect(connect::ConnectArgs),
    /// Start a broker and measure the time to its first response, then its idle memory and CPU use.
    Start(start::StartArgs),
    /// Measure the limits of this machine with minimal servers and disk loops, as a baseline for a broker.
    #[command(hide = true)]
    Limit(limit::LimitArgs),
    /// Serve a mock S3 bucket from memory on 127.0.0.1, for benchmarks of tiered storage.
    #[command(hide = true)]
    Store(store::StoreArgs),
}

/// Runs one benchmark to its end and prints its report.
pub fn run(args: &BenchArgs) -> ExitCode {
    match execute(args) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            output::complain(&error);
            ExitCode::FAILURE
        }
    }
}

fn execute(args: &BenchArgs) -> Result<(), BenchError> {
    let html = args.html.as_deref();
    match &args.command {
        BenchCommand::Produce(args) => produce::run(args, html),
        BenchCommand::Consume(args) => consume::run(args, html),
        BenchCommand::Share(args) => share::run(args, html),
        BenchCommand::Latency(args) => latency::run(args, html),
        BenchCommand::Connect(args) => connect::run(args, html),
        BenchCommand::Start(_) | BenchCommand::Limit(_) | BenchCommand::Store(_) if html.is_some() => {
            Err(BenchError::NoTimeline)
        }
        BenchCommand::Start(args) => start::run(args),
        BenchCommand::Limit(args) => limit::run(args),
        BenchCommand::Store(args) => store::run(args),
    }
}
