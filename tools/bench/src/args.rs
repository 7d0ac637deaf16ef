//! Units and options that several benchmarks share.

use std::net::{SocketAddr, ToSocketAddrs};
use std::path::PathBuf;

use jackdaw_client::human;
pub(crate) use jackdaw_client::human::bytes;

use crate::{BenchError, relay};

/// The broker's address and the topic for the run.
#[derive(Debug, Clone, clap::Args)]
pub(crate) struct Target {
    /// Broker to measure.
    #[arg(long, default_value = "127.0.0.1:9092", value_name = "HOST:PORT")]
    pub(crate) bootstrap_server: String,
    /// Kafka client properties for TLS or SASL authentication; the load then passes through a relay in this process.
    #[arg(long, value_name = "FILE", env = "JACKDAW_COMMAND_CONFIG")]
    pub(crate) command_config: Option<PathBuf>,
    /// Topic to create for this run [default: a generated name].
    #[arg(long)]
    pub(crate) topic: Option<String>,
    /// Number of partitions of the topic.
    #[arg(long, default_value_t = 1)]
    pub(crate) partitions: i32,
    /// Replication factor of the topic.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(i16).range(1..), value_name = "BROKERS")]
    pub(crate) replication_factor: i16,
    /// Topic config; may be repeated.
    #[arg(long = "config", value_name = "KEY=VALUE", value_parser = human::setting)]
    pub(crate) configs: Vec<(String, String)>,
    /// Set `write.caching=true` (acknowledge from the page cache), if the broker supports it.
    #[arg(long)]
    pub(crate) write_caching: bool,
    /// Do not delete the topic after the run.
    #[arg(long)]
    pub(crate) keep: bool,
    /// Use the existing topic given by --topic and --partitions; do not create, fill or delete it.
    #[arg(long, requires = "topic")]
    pub(crate) existing: bool,
    /// The server is a `bench limit` server: create no topic and send no setup requests.
    #[arg(long, hide = true)]
    pub(crate) bare: bool,
}

impl Target {
    /// Where the load goes: the first address that the name stands for, or a relay to it.
    pub(crate) fn address(&self) -> Result<SocketAddr, BenchError> {
        match &self.command_config {
            None => resolve(&self.bootstrap_server),
            Some(properties) => relay::open(&self.bootstrap_server, properties),
        }
    }

    /// Whether the topic stays when the run is over.
    pub(crate) fn keeps(&self) -> bool {
        self.keep || self.existing
    }

    /// The topic's name: the one given, or one that no earlier run used.
    pub(crate) fn topic_name(&self, kind: &str) -> String {
        self.topic.clone().unwrap_or_else(|| format!("bench-{kind}-{}", std::process::id()))
    }
}

/// The process to measure and the report file.
#[derive(Debug, Clone, clap::Args)]
pub(crate) struct Observe {
    /// Process id of the broker, to report its CPU time, context switches and memory.
    #[arg(long, value_name = "PID")]
    pub(crate) broker_pid: Option<u32>,
    /// Also write the report to FILE as JSON.
    #[arg(long, value_name = "FILE")]
    pub(crate) json: Option<PathBuf>,
}

/// Shape of the batches that are produced.
#[derive(Debug, Clone, clap::Args)]
pub(crate) struct BatchShape {
    /// Size of each record's value.
    #[arg(long, default_value = "100", value_parser = bytes, value_name = "BYTES")]
    pub(crate) record_size: u64,
    /// Maximum batch size, before compression [default: one record per batch].
    #[arg(long, value_parser = bytes, value_name = "BYTES")]
    pub(crate) batch_size: Option<u64>,
    /// Compression: none, gzip, snappy, lz4, zstd.
    #[arg(long, default_value = "none")]
    pub(crate) codec: String,
}

/// How the load is generated.
#[derive(Debug, Clone, clap::Args)]
pub(crate) struct Drive {
    /// Number of connections, distributed over the threads.
    #[arg(long, default_value_t = 1)]
    pub(crate) connections: usize,
    /// Maximum number of in-flight requests per connection.
    #[arg(long, default_value_t = 1)]
    pub(crate) depth: usize,
    /// Number of load generator threads.
    #[arg(long, default_value_t = 1)]
    pub(crate) threads: usize,
    /// Send this many requests per second (open loop) instead of as fast as responses arrive.
    #[arg(long, value_name = "REQUESTS")]
    pub(crate) rate: Option<f64>,
    /// Number of warm-up requests, which are not measured.
    #[arg(long, default_value_t = 0, value_name = "REQUESTS")]
    pub(crate) warmup: u64,
}

impl Drive {
    /// Refuses shapes that cannot run.
    pub(crate) fn check(&self) -> Result<(), BenchError> {
        let fail = |text: &str| Err(BenchError::Arguments(text.to_owned()));
        if self.connections == 0 || self.depth == 0 || self.threads == 0 {
            return fail("--connections, --depth and --threads must be at least 1");
        }
        if self.threads > self.connections {
            return fail("--threads must not exceed --connections: each connection belongs to one thread");
        }
        if self.rate.is_some_and(|rate| !(rate.is_finite() && rate > 0.0)) {
            return fail("--rate must be above 0");
        }
        Ok(())
    }
}

pub(crate) fn resolve(address: &str) -> Result<SocketAddr, BenchError> {
    let fail = |source| BenchError::Address { address: address.to_owned(), source };
    address.to_socket_addrs().map_err(fail)?.next().ok_or_else(|| fail(std::io::ErrorKind::NotFound.into()))
}
