//! `jackdaw bench connect`: new connections by schedule, each with a full handshake, a login if one is set, and one question.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use hdrhistogram::Histogram;
use jackdaw_client::ClientSecurity;
use jackdaw_protocol::messages::ApiVersionsRequest;
use serde_json::json;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::task::JoinSet;
use tokio::time::Instant;
use tokio_rustls::rustls::client::Resumption;

use crate::args::Observe;
use crate::phase::{Plan, Recorder};
use crate::process::{Watch, own_cpu_seconds};
use crate::reporter::Reporter;
use crate::timeline::Sample;
use crate::wire::{self, CLIENT_ID};
use crate::{BenchError, report};

/// For one connection, from its first packet to its answer.
const PATIENCE: Duration = Duration::from_secs(30);
const CORRELATION_ID: i32 = 1;

#[derive(Debug, clap::Args)]
pub(crate) struct ConnectArgs {
    /// Broker to measure.
    #[arg(long, default_value = "127.0.0.1:9092", value_name = "HOST:PORT")]
    bootstrap_server: String,
    /// Kafka client properties for TLS or SASL authentication.
    #[arg(long, value_name = "FILE", env = "JACKDAW_COMMAND_CONFIG")]
    command_config: Option<PathBuf>,
    /// Total number of connections.
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..))]
    count: u32,
    /// New connections per second (open loop).
    #[arg(long, default_value_t = 1_000, value_parser = clap::value_parser!(u32).range(1..), value_name = "CONNECTIONS")]
    rate: u32,
    /// Maximum number of open connections; further ones wait, and the wait counts as latency.
    #[arg(long, default_value_t = 64, value_parser = clap::value_parser!(u16).range(1..), value_name = "CONNECTIONS")]
    at_once: u16,
    #[command(flatten)]
    observe: Observe,
}

/// What each connection does.
struct Visit {
    broker: String,
    security: ClientSecurity,
    question: Bytes,
}

pub(crate) fn run(args: &ConnectArgs, html: Option<&Path>) -> Result<(), BenchError> {
    let reporter = Reporter::new(&args.bootstrap_server, &args.observe, html)?;
    let security = args.command_config.as_deref().map(jackdaw_client::read_security).transpose();
    let mut security = security.map_err(BenchError::Arguments)?.unwrap_or_default();
    if let Some(tls) = &mut security.tls {
        // A session that is resumed spares the broker its signature.
        Arc::make_mut(&mut tls.config).resumption = Resumption::disabled();
    }
    let settings = json!({
        "rate": args.rate, "at_once": args.at_once, "tls": security.tls.is_some(), "login": security.login.is_some(),
    });
    let question = wire::encode(&ApiVersionsRequest::default(), 0, CORRELATION_ID)?.freeze();
    let visit = Arc::new(Visit { broker: args.bootstrap_server.clone(), security, question });
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let watch = Watch::start(args.observe.broker_pid)?;
    let phase = reporter.measure(Plan { name: "connect", unit: "connections", total: args.count.into() });
    let (own, started) = (own_cpu_seconds(), Instant::now());
    let latency = runtime.block_on(by_schedule(args, &visit, phase.recorder()))?;
    let seconds = started.elapsed().as_secs_f64();
    let mut report = json!({
        "command": "connect",
        "settings": settings,
        "connections": latency.len(),
        "seconds": seconds,
        "connections_per_second": latency.len() as f64 / seconds,
        "generator_cpu_seconds": own_cpu_seconds() - own,
        "latency_us": report::latency(&latency),
    });
    if let Some(watch) = watch {
        report["broker"] = watch.stop()?.to_json(latency.len(), 0, 0);
    }
    drop(phase);
    reporter.finish(&report)
}

/// Opens all connections, and returns the time of each from when it was due to its response.
async fn by_schedule(
    args: &ConnectArgs,
    visit: &Arc<Visit>,
    mut recorder: Recorder,
) -> Result<Histogram<u64>, BenchError> {
    let (mut latency, mut open, started) = (report::histogram(), JoinSet::new(), Instant::now());
    let mut begun = 0;
    loop {
        while begun < args.count && open.len() < usize::from(args.at_once) {
            let due = started + Duration::from_secs(begun.into()) / args.rate;
            open.spawn(Arc::clone(visit).at(due));
            begun += 1;
        }
        let Some(ended) = open.join_next().await else { return Ok(latency) };
        let took = ended.unwrap_or_else(|panic| std::panic::resume_unwind(panic.into_panic()))?;
        latency.saturating_record(u64::try_from(took.as_nanos()).unwrap_or(u64::MAX));
        recorder.record(Instant::now().into_std(), Sample { latency: Some(took), count: 1, bytes: 0 });
    }
}

impl Visit {
    async fn at(self: Arc<Self>, due: Instant) -> Result<Duration, BenchError> {
        tokio::time::sleep_until(due).await;
        tokio::time::timeout(PATIENCE, self.ask()).await.map_err(std::io::Error::from)??;
        Ok(due.elapsed())
    }

    async fn ask(&self) -> Result<(), BenchError> {
        let mut entered = jackdaw_client::enter(&self.broker, CLIENT_ID, &self.security).await?;
        entered.write.write_all(&self.question).await?;
        entered.write.flush().await?;
        let mut answer = vec![0; wire::answer_size(entered.read.read_i32().await?)?];
        entered.read.read_exact(&mut answer).await?;
        let got = answer.first_chunk::<4>().map_or(-1, |id| i32::from_be_bytes(*id));
        if got != CORRELATION_ID {
            return Err(BenchError::OutOfOrder { expected: CORRELATION_ID, got });
        }
        let code = answer[4..].first_chunk::<2>().map_or(-1, |code| i16::from_be_bytes(*code));
        wire::refuse("ApiVersions", code, None)
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]
mod tests;
