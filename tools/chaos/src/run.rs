//! `jackdaw chaos run`: starts a temporary cluster, injects faults under load, and checks what the clients observed.
//!
//! Reading order:
//!
//! 1. `session`: one run, from startup to the verdict. `store_checks` has what an object store adds to it.
//! 2. `random_config`: the cluster size, settings and load that the seed selects.
//! 3. `environment`: the broker processes, their network and their disks.
//! 4. `workloads`: the clients, and the history that they record.
//! 5. `faults`: the schedule, and how each fault is injected, verified and healed. `admin` sends the admin requests for this.
//! 6. `report`: the replica comparison, the availability timeline and the verdict.
//!
//! `operator` is the run of `--operator`, which has its own clusters and checker. `external` lends the workloads to the simulator.
//!
//! With `--tiered`, `--diskless` or `--backup`, the store is a mock in the harness, which each node reaches on its own
//! 127.0.0.1. The final check of the bucket is that of `log verify --remote` (`tools/src/log/audit.rs`): it judges by
//! the newest checkpoint, as a restore does.

mod admin;
mod environment;
pub mod external;
mod faults;
mod node_settings;
mod operator;
mod random_config;
mod report;
mod session;
mod store_checks;
mod workloads;

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Args;
use jackdaw_client::ClientError;
use jackdaw_log_tools::bucket::AuditBucket;
use jackdaw_terminal::duration::Unit;
use jackdaw_terminal::output::{self, OutputArgs};
use thiserror::Error;

pub(crate) use environment::store::{RelayArgs, relay};
use environment::volume::FileSystem;
use environment::{namespaces, setup};
use faults::schedule::Kind;
use random_config::{Drawn, Fixed};

/// Start a temporary cluster, inject faults under load, and check for data loss and anomalies
///
/// Starts 3 or 5 brokers, each with its own network namespace and disk, runs producers and consumers, and injects a series of
/// faults: killed and paused processes, network partitions, packet loss and delay, clock jumps, power cuts, full and slow disks,
/// reassignments and leader elections. It then heals all faults, reads all records, checks the client history (as `jackdaw chaos
/// check` does), and compares the replicas' logs byte by byte.
///
/// The seed selects the faults, the cluster size, the settings and the load. The selected values are printed, and each has a flag
/// that overrides it.
///
/// The run is isolated: it contacts no other address or process, and its processes, namespaces and disks are removed when it ends.
/// If namespaces are not permitted, it runs on loopback with proxies between the nodes. Fault kinds that this machine does not
/// support are skipped and reported; with --strict, the run does not start.
///
/// Exit codes: 0 passed; 1 failed; 2 the test could not be run.
#[derive(Debug, Clone, Args)]
pub(crate) struct RunArgs {
    /// Directory for the history, broker logs, timeline and report; created if missing
    #[arg(long, value_name = "DIR", default_value = "chaos")]
    out: PathBuf,
    /// How long to inject faults
    #[arg(long, value_name = "SECONDS", default_value_t = 600, value_parser = Unit::Seconds.whole::<u64>(1..=86_400))]
    duration: u64,
    /// Seed for the fault schedule and all other random choices [default: random]
    #[arg(long)]
    seed: Option<u64>,
    /// Inject only these fault kinds
    #[arg(long, value_enum, value_delimiter = ',', value_name = "KIND")]
    faults: Vec<Kind>,
    /// Exclude these fault kinds
    #[arg(long, value_enum, value_delimiter = ',', value_name = "KIND")]
    without: Vec<Kind>,
    /// Percentage of eligible faults that start before the previous fault is healed
    #[arg(long, value_name = "PERCENT", default_value_t = 50, value_parser = clap::value_parser!(u8).range(0..=100))]
    overlap: u8,
    /// Fail instead of skipping if a fault kind or librdkafka is unavailable on this machine
    #[arg(long)]
    strict: bool,
    /// Print the fault schedule without running it
    #[arg(long)]
    dry_run: bool,
    /// Broker binary to test [default: this binary]
    #[arg(long, value_name = "PROGRAM")]
    broker: Option<PathBuf>,
    /// Test Apache Kafka instead, started by this script (benches/peers/kafka)
    #[arg(long, value_name = "SCRIPT", conflicts_with = "broker")]
    kafka: Option<PathBuf>,
    /// Broker setting for every node (repeatable)
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = setup::keeps_all)]
    settings: Vec<String>,
    /// Config of the main test topic (repeatable)
    #[arg(long = "topic-config", value_name = "KEY=VALUE", value_parser = setup::keeps_all)]
    topic_configs: Vec<String>,
    /// Producer acks: all, or 1, which can lose acknowledged records
    #[arg(long, default_value = "all", value_parser = ["all", "1"])]
    acks: String,
    /// Total sends per second across all producers
    #[arg(long, default_value_t = 120, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    rate: u32,
    /// Fail if a partition takes longer than this to recover after a fault is healed
    #[arg(long, value_name = "SECONDS", default_value_t = 10, value_parser = Unit::Seconds.whole::<u64>(0..=u64::MAX))]
    back_within: u64,
    /// Size of each node's disk
    #[arg(long, value_name = "MIB", default_value_t = 512, value_parser = clap::value_parser!(u64).range(128..=65_536))]
    disk: u64,
    /// File system of the nodes' disks; XFS needs 300 MiB
    #[arg(long, value_enum, default_value = "ext4")]
    file_system: FileSystem,
    /// Run the nodes on loopback with proxies between them, without namespaces or separate disks
    #[arg(long)]
    loopback: bool,
    #[command(flatten)]
    operator: operator::OperatorArgs,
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
pub(crate) enum RunError {
    #[error("{what}: {error}")]
    System { what: String, error: std::io::Error },
    #[error("{0}")]
    Broken(String),
    #[error(transparent)]
    Client(#[from] ClientError),
    #[error("interrupted; all processes of the run were stopped")]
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
pub(crate) fn run(args: &RunArgs, audit: AuditBucket) -> ExitCode {
    let seed = args.seed.unwrap_or_else(|| u64::from(rand::random::<u32>()));
    let args = &RunArgs { seed: Some(seed), drawn: args.fixed.draw(seed), ..args.clone() };
    if args.operator.operator {
        return finish(operator::run(args));
    }
    let means = setup::Means::find(args);
    if args.dry_run {
        return finish(setup::print_schedule(args, &means).map(|()| true));
    }
    if means.namespaces && !namespaces::is_inside() {
        let ended = block_on(async {
            namespaces::enter().await.map_err(|error| RunError::system("cannot run unshare", error))
        });
        return ended.map_or_else(|error| finish(Err(error)), ExitCode::from);
    }
    finish(block_on(interruptible(args, &means, audit)))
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
async fn interruptible(args: &RunArgs, means: &setup::Means, audit: AuditBucket) -> Result<bool, RunError> {
    tokio::select! {
        // Signals first: much is done before the run waits for anything.
        biased;
        told = told_to_end() => {
            told.map_err(|error| RunError::system("cannot install the signal handlers", error))?;
            Err(RunError::Interrupted)
        }
        () = namespaces::outside_ends(), if namespaces::is_inside() => Err(RunError::Interrupted),
        result = session::run(args, means, audit) => result,
    }
}

/// Returns on Ctrl-C or SIGTERM.
async fn told_to_end() -> std::io::Result<()> {
    jackdaw_terminal::stop::Stop::listen()?.asked().await;
    Ok(())
}
