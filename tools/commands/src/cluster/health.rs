//! `jackdaw cluster health`: reports the cluster's problems, and has an exit code for scripts.

use std::time::Duration;

use clap::Args;
use jackdaw_admin::health::{self, Problem};
use jackdaw_admin::status::{self, Status};
use jackdaw_admin::survey::{Cause, Unknown};
use jackdaw_client::{Client, human};
use jackdaw_terminal::output::{self, CliError, ConnectArgs, OutputArgs};
use serde::Serialize;
use tokio::time::Instant;

const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Check that all nodes are up and all partitions are fully replicated
///
/// The exit code is 0 if the cluster is healthy, 1 if it is not or cannot be reached, and 3 if no problem was found but
/// a check lacked a permission or a response. Lost records cause only a warning; `jackdaw doctor` fails for them.
#[derive(Debug, Args)]
pub struct HealthArgs {
    /// Wait until the cluster is reachable and healthy, at most this long [default: 5m]
    #[arg(long, value_name = "DURATION", num_args = 0..=1, default_missing_value = "5m", value_parser = human::length)]
    wait: Option<i64>,
}

#[derive(Serialize)]
struct Health {
    /// `None` if no problem was found, but something is unknown.
    healthy: Option<bool>,
    problems: Vec<Problem>,
    unknown: Vec<Unknown>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    warnings: Vec<String>,
    nodes: usize,
    partitions: usize,
}

impl Health {
    fn new(status: &Status) -> Health {
        let (problems, unknown) = (health::problems(status), health::unknown(status));
        let healthy = (!problems.is_empty() || unknown.is_empty()).then_some(problems.is_empty());
        let warnings = [health::loss_warnings(status), health::quorum_warnings(status)].concat();
        Health { healthy, problems, unknown, warnings, nodes: status.nodes.len(), partitions: status.partitions }
    }

    /// Whether waiting cannot improve the result.
    fn is_final(&self) -> bool {
        self.problems.is_empty() && self.unknown.iter().all(|unknown| unknown.cause != Cause::Unavailable)
    }
}

pub(super) async fn run(args: &HealthArgs, connect: &ConnectArgs, output: OutputArgs) -> Result<(), CliError> {
    let (started, patience) = (Instant::now(), Duration::from_millis(args.wait.unwrap_or(0).unsigned_abs()));
    let (mut client, mut reported) = (None, Vec::new());
    let health = loop {
        let checked = check(&mut client, connect).await;
        let may_wait = started.elapsed() < patience;
        let (kinds, reason) = match checked {
            Ok(health) if may_wait && !health.is_final() => {
                let kinds = health.problems.iter().map(|problem| Some((problem.kind, problem.node))).collect();
                (kinds, health.problems.into_iter().next().map(|problem| problem.message))
            }
            Err(CliError::Client(error)) if may_wait && error.is_retriable() => (vec![None], Some(error.to_string())),
            result => break result?,
        };
        if let Some(reason) = reason.filter(|_| kinds != reported) {
            output::complain(&output::visible(&format!("waiting: {reason}")));
        }
        reported = kinds;
        tokio::time::sleep(POLL_INTERVAL).await;
    };
    if output.is_json() {
        output::json(&health)?;
    } else {
        print(&health)?;
    }
    match health.healthy {
        Some(true) => Ok(()),
        Some(false) => Err(CliError::Reported),
        None => Err(CliError::Incomplete),
    }
}

/// Connects first, unless an earlier call has.
async fn check(client: &mut Option<Client>, connect: &ConnectArgs) -> Result<Health, CliError> {
    let client = match client {
        Some(client) => client,
        None => client.insert(connect.client().await?),
    };
    Ok(Health::new(&status::status(client).await?))
}

fn print(health: &Health) -> Result<(), CliError> {
    health.warnings.iter().for_each(|warning| output::complain(&format!("warning: {warning}")));
    health.problems.iter().try_for_each(|problem| output::field("unhealthy: ", &problem.message))?;
    match health.healthy {
        Some(true) => output::line(&format!("healthy: {} nodes, {} partitions", health.nodes, health.partitions)),
        Some(false) => Ok(()),
        None => health.unknown.iter().try_for_each(|unknown| output::field("unknown: ", unknown)),
    }
}
