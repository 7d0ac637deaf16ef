//! The options of `jackdaw chaos run`.

use std::path::PathBuf;

use clap::Args;
use jackdaw_terminal::duration::Unit;
use jackdaw_terminal::output::OutputArgs;

use super::environment::setup;
use super::environment::volume::FileSystem;
use super::faults::schedule::Kind;
use super::operator::OperatorArgs;
use super::random_config::{Drawn, Fixed};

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
    pub(super) out: PathBuf,
    /// How long to inject faults
    #[arg(long, value_name = "SECONDS", default_value_t = 600, value_parser = Unit::Seconds.whole::<u64>(1..=86_400))]
    pub(super) duration: u64,
    /// Seed for the fault schedule and all other random choices [default: random]
    #[arg(long)]
    pub(super) seed: Option<u64>,
    /// Inject only these fault kinds
    #[arg(long, value_enum, value_delimiter = ',', value_name = "KIND")]
    pub(super) faults: Vec<Kind>,
    /// Exclude these fault kinds
    #[arg(long, value_enum, value_delimiter = ',', value_name = "KIND")]
    pub(super) without: Vec<Kind>,
    /// Percentage of eligible faults that start before the previous fault is healed
    #[arg(long, value_name = "PERCENT", default_value_t = 50, value_parser = clap::value_parser!(u8).range(0..=100))]
    pub(super) overlap: u8,
    /// Fail instead of skipping if a fault kind or librdkafka is unavailable on this machine
    #[arg(long)]
    pub(super) strict: bool,
    /// Print the fault schedule without running it
    #[arg(long)]
    pub(super) dry_run: bool,
    /// Broker binary to test [default: this binary]
    #[arg(long, value_name = "PROGRAM")]
    pub(super) broker: Option<PathBuf>,
    /// Test Apache Kafka instead, started by this script (benches/peers/kafka)
    #[arg(long, value_name = "SCRIPT", conflicts_with = "broker")]
    pub(super) kafka: Option<PathBuf>,
    /// Broker setting for every node (repeatable)
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = setup::keeps_all)]
    pub(super) settings: Vec<String>,
    /// Config of the main test topic (repeatable)
    #[arg(long = "topic-config", value_name = "KEY=VALUE", value_parser = setup::keeps_all)]
    pub(super) topic_configs: Vec<String>,
    /// Producer acks: all, or 1, which can lose acknowledged records
    #[arg(long, default_value = "all", value_parser = ["all", "1"])]
    pub(super) acks: String,
    /// Total sends per second across all producers
    #[arg(long, default_value_t = 120, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    pub(super) rate: u32,
    /// Fail if a partition takes longer than this to recover after a fault is healed
    #[arg(long, value_name = "SECONDS", default_value_t = 10, value_parser = Unit::Seconds.whole::<u64>(0..=u64::MAX))]
    pub(super) back_within: u64,
    /// Size of each node's disk
    #[arg(long, value_name = "MIB", default_value_t = 512, value_parser = clap::value_parser!(u64).range(128..=65_536))]
    pub(super) disk: u64,
    /// File system of the nodes' disks; XFS needs 300 MiB
    #[arg(long, value_enum, default_value = "ext4")]
    pub(super) file_system: FileSystem,
    /// Run the nodes on loopback with proxies between them, without namespaces or separate disks
    #[arg(long)]
    pub(super) loopback: bool,
    #[command(flatten)]
    pub(super) operator: OperatorArgs,
    #[command(flatten)]
    pub(super) fixed: Fixed,
    /// The values of `fixed`, completed from the seed.
    #[arg(skip)]
    pub(super) drawn: Drawn,
    #[command(flatten)]
    pub(super) output: OutputArgs,
}
