//! `jackdaw chaos run`: a cluster of its own, clients that write down what they see, and whatever can go wrong.
//!
//! In the order of reading: `fault` (what can be done, and the seeded schedule), `draw` (what the seed chooses beside them), `course`
//! (their order), `nemesis` (does and undoes them), `victim` (to whom), `proof` (whether they bit), `story` (faults of several steps:
//! `minimum`, `replace`, `scarce`, `install`, `throttled`, `successor`), `net`, `switch` and `proxy` (the network), `volume` (the disks),
//! `node` (the processes); `load`, `workload`, `producer`, `consumer`, `member`, `rdkafka`, and in transactions `transactor`, `writer`,
//! `copier` (the clients) with `observer`, which write `history`; `latest` and `places` (topics beside those: `side`); and at the end
//! `ending` (once more without power), `replicas` (the bytes), `timeline` and `plot` (what it cost), `verdict` (all of it).

mod admin;
mod environment;
mod faults;
mod random_config;
mod report;
mod session;
mod workloads;

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Args;
use thiserror::Error;

use crate::client::ClientError;
use crate::output::{self, OutputArgs};
use environment::{namespaces, setup};
use faults::schedule::Kind;
use random_config::{Drawn, Fixed};

/// Break a cluster of one's own in every way, and see whether it keeps its word
///
/// Starts 3 or 5 brokers in network namespaces of their own, each on a disk of its own, lets clients write and read, and
/// injects one fault after another: killed and frozen processes, cut and bad networks, jumping clocks, power cuts, full and slow
/// disks, moves and elections. Then it heals everything, reads everything, judges what the clients saw (as `jackdaw chaos
/// check` does), and compares the replicas' logs byte by byte.
///
/// The seed chooses the faults, the size of the cluster, its settings and the load; all of it is printed, and a flag fixes each.
///
/// Everything it needs is its own, and gone when it ends: it reaches no other address and no other process. Where namespaces
/// are not allowed it runs on loopback, with proxies between the nodes; what a kind of fault needs and this machine lacks is left
/// out, and said; with --strict, nothing is run then.
///
/// Exit codes: 0 all is well; 1 it is not; 2 it could not be run.
#[derive(Debug, Clone, Args)]
pub(crate) struct RunArgs {
    /// Where the history, the logs, the timeline and the report go; made if it is not there
    #[arg(long, value_name = "DIR", default_value = "chaos")]
    out: PathBuf,
    /// Seconds of faults
    #[arg(long, value_name = "SECONDS", default_value_t = 600, value_parser = clap::value_parser!(u64).range(1..=86_400))]
    duration: u64,
    /// Choose the schedule and all other lots [default: another one each time]
    #[arg(long)]
    seed: Option<u64>,
    /// Only these kinds of fault
    #[arg(long, value_enum, value_delimiter = ',', value_name = "KIND")]
    faults: Vec<Kind>,
    /// Not these kinds
    #[arg(long, value_enum, value_delimiter = ',', value_name = "KIND")]
    without: Vec<Kind>,
    /// Of a hundred faults that can, so many begin before the one before them is healed
    #[arg(long, value_name = "PERCENT", default_value_t = 50, value_parser = clap::value_parser!(u8).range(0..=100))]
    overlap: u8,
    /// Fail if this machine lacks what a kind of fault needs, or librdkafka, in place of leaving it out
    #[arg(long)]
    strict: bool,
    /// Print the schedule and do nothing
    #[arg(long)]
    dry_run: bool,
    /// The broker to test [default: this very program]
    #[arg(long, value_name = "PROGRAM")]
    broker: Option<PathBuf>,
    /// Test Apache Kafka instead, with this script (benches/peers/kafka)
    #[arg(long, value_name = "SCRIPT", conflicts_with = "broker")]
    kafka: Option<PathBuf>,
    /// A broker setting, for every node
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = setup::keeps_all)]
    settings: Vec<String>,
    /// A setting of the topic
    #[arg(long = "topic-config", value_name = "KEY=VALUE", value_parser = setup::keeps_all)]
    topic_configs: Vec<String>,
    /// Acknowledgements that the producers ask for: all, or 1, which promises less
    #[arg(long, default_value = "all", value_parser = ["all", "1"])]
    acks: String,
    /// Sends a second, of all producers together
    #[arg(long, default_value_t = 120, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    rate: u32,
    /// Every partition must be back so soon after a fault is healed
    #[arg(long, value_name = "SECONDS", default_value_t = 10)]
    back_within: u64,
    /// Size of each node's disk
    #[arg(long, value_name = "MIB", default_value_t = 512, value_parser = clap::value_parser!(u64).range(128..=65_536))]
    disk: u64,
    /// Make no namespaces and no disks: processes on loopback, with proxies between them
    #[arg(long)]
    loopback: bool,
    #[command(flatten)]
    fixed: Fixed,
    /// What `fixed` and the seed come to.
    #[arg(skip)]
    drawn: Drawn,
    #[command(flatten)]
    output: OutputArgs,
}

/// Why a run could not be.
#[derive(Debug, Error)]
pub(super) enum RunError {
    #[error("{what}: {error}")]
    System { what: String, error: std::io::Error },
    #[error("{0}")]
    Broken(String),
    #[error(transparent)]
    Client(#[from] ClientError),
    #[error("interrupted; everything that was started is gone")]
    Interrupted,
}

impl RunError {
    fn system(what: &str, error: std::io::Error) -> RunError {
        RunError::System { what: what.to_owned(), error }
    }
}

/// It is well.
const WELL: u8 = 0;
/// It is not.
const BAD: u8 = 1;
/// It could not be run.
const UNABLE: u8 = 2;
/// As shells have it for SIGINT.
const INTERRUPTED: u8 = 130;

/// Runs the command.
pub(super) fn run(args: &RunArgs) -> ExitCode {
    let seed = args.seed.unwrap_or_else(|| u64::from(rand::random::<u32>()));
    let args = &RunArgs { seed: Some(seed), drawn: args.fixed.draw(seed), ..args.clone() };
    let means = setup::Means::find(args);
    if args.dry_run {
        return finish(setup::print_schedule(args, &means).map(|()| true));
    }
    if means.namespaces && !namespaces::is_inside() {
        let ended = block_on(async { namespaces::enter().await.map_err(|error| RunError::system("unshare", error)) });
        return ended.map_or_else(|error| finish(Err(error)), ExitCode::from);
    }
    finish(block_on(interruptible(args, &means)))
}

fn block_on<T>(work: impl Future<Output = Result<T, RunError>>) -> Result<T, RunError> {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build();
    let runtime = runtime.map_err(|error| RunError::system("cannot start the runtime", error))?;
    let result = runtime.block_on(work);
    runtime.shutdown_background();
    result
}

fn finish(result: Result<bool, RunError>) -> ExitCode {
    ExitCode::from(match result {
        Ok(true) => WELL,
        Ok(false) => BAD,
        Err(error) => {
            output::complain(&error);
            if matches!(error, RunError::Interrupted) { INTERRUPTED } else { UNABLE }
        }
    })
}

/// The run, which ends at once on Ctrl-C or SIGTERM: dropping it kills the nodes, and the namespaces end with this process.
async fn interruptible(args: &RunArgs, means: &setup::Means) -> Result<bool, RunError> {
    tokio::select! {
        // Signals first: much is done before the run waits for anything.
        biased;
        told = told_to_end() => {
            told.map_err(|error| RunError::system("signals", error))?;
            Err(RunError::Interrupted)
        }
        () = namespaces::outside_ends(), if namespaces::is_inside() => Err(RunError::Interrupted),
        result = session::run(args, means) => result,
    }
}

/// Returns on Ctrl-C or SIGTERM.
async fn told_to_end() -> std::io::Result<()> {
    use tokio::signal::unix::{SignalKind, signal};
    let mut terminate = signal(SignalKind::terminate())?;
    tokio::select! {
        told = tokio::signal::ctrl_c() => told,
        _ = terminate.recv() => Ok(()),
    }
}
