//! `jackdaw cluster balancer`.

use std::process::ExitCode;

use clap::Subcommand;
use indicatif::HumanBytes;
use jackdaw_admin::{balancer, liveness, members};
use jackdaw_balancer::status::{BrokerStatus, MoveStatus, Status};
use jackdaw_client::Client;
use jackdaw_terminal::output::{self, CliError, ConnectArgs, OutputArgs};
use jackdaw_terminal::report::Report;
use jackdaw_terminal::runtime;
use serde_json::json;

use super::id_list;

#[derive(Debug, Clone, Copy, Subcommand)]
pub enum BalancerCommand {
    /// Show the mode, the load of each broker, and each move with its reason
    Status,
    /// Start no further moves; those in progress continue
    Pause,
    /// Start moves again
    Resume,
}

/// Runs a `cluster balancer` command.
pub fn run(command: BalancerCommand, connect: &ConnectArgs, output: OutputArgs) -> ExitCode {
    runtime::run(async {
        let (client, mut report) = (connect.client().await?, Report::new(output));
        let status = status(&client).await?;
        let result = match command {
            BalancerCommand::Status if output.is_json() => return output::json(&status),
            BalancerCommand::Status => show(&status, &report),
            BalancerCommand::Pause => set_paused(&client, true, &mut report).await,
            BalancerCommand::Resume => set_paused(&client, false, &mut report).await,
        };
        report.end(result)
    })
}

async fn status(client: &Client) -> Result<Status, CliError> {
    let missing = "the active controller has no balancer: it runs Apache Kafka or an earlier release";
    liveness::of_controller(true, || balancer::status(client))
        .await?
        .ok_or_else(|| CliError::Failed(missing.to_owned()))
}

async fn set_paused(client: &Client, is_paused: bool, report: &mut Report) -> Result<(), CliError> {
    balancer::set_paused(client, is_paused).await?;
    let (status, result) = (status(client).await?, if is_paused { "paused" } else { "resumed" });
    if status.paused != is_paused {
        let fix = "the active controller has its own value of balancer.paused; delete that setting of its broker";
        return Err(CliError::Failed(format!("the balancer was not {result}: {fix}")));
    }
    report.done(
        format!("{result} the balancer; its mode is {}", status.mode),
        json!({"result": result, "mode": status.mode}),
    )?;
    if is_paused && !members::reassignments(client).await?.topics.is_empty() {
        report.say("reassignments in progress continue; `jackdaw cluster rebalance --cancel` cancels them")?;
    }
    Ok(())
}

fn show(status: &Status, report: &Report) -> Result<(), CliError> {
    report.say(format!("mode: {}{}", status.mode, if status.paused { " (paused)" } else { "" }))?;
    if let Some(cause) = &status.waiting {
        report.say(format!("waiting: {cause}"))?;
    }
    if status.blocked_replicas > 0 {
        let (count, cause) = (status.blocked_replicas, status.blocked_cause());
        report
            .say(format!("blocked: {count} replicas stay on failed disks or on lost or cordoned brokers: {cause}"))?;
    }
    status.warnings.iter().try_for_each(|warning| report.say(format!("warning: {warning}")))?;
    if status.brokers.is_empty() {
        return Ok(());
    }
    let headings = ["BROKER", "RACK", "STATE", "REPLICAS", "LEADERS", "SIZE", "TRAFFIC", "DISKS"];
    report.table(&headings, &Vec::from_iter(status.brokers.iter().map(broker_row)))?;
    if status.moving_count > 0 {
        report.say("these are the loads after the moves in progress; `jackdaw broker list` shows the present ones")?;
    }
    for (id, disk) in status.brokers.iter().flat_map(|it| it.disks.iter().map(|disk| (it.id, disk))) {
        if disk.arriving_logs > 0 {
            report.say(format!("broker {id} is moving {} logs to {}", disk.arriving_logs, disk.path))?;
        }
    }
    let moving = status.moving.iter().map(|it| move_row(it, "moving"));
    let rows: Vec<_> = moving.chain(status.planned.iter().map(|it| move_row(it, "planned"))).collect();
    if !rows.is_empty() {
        report.say("")?;
        report.table(&["TOPIC", "PARTITION", "FROM", "TO", "SIZE", "STATE", "REASON"], &rows)?;
    }
    let Status { moving_count, planned_count, planned_bytes, .. } = *status;
    let listed =
        if rows.len() < moving_count + planned_count { format!("; {} are listed", rows.len()) } else { String::new() };
    report.say(format!("{moving_count} moving, {planned_count} planned ({}){listed}", HumanBytes(planned_bytes)))
}

fn size(bytes: Option<u64>, suffix: &str) -> String {
    bytes.map_or_else(|| "-".to_owned(), |bytes| format!("{}{suffix}", HumanBytes(bytes)))
}

fn broker_row(it: &BrokerStatus) -> Vec<String> {
    let used = it.disks.iter().map(|disk| 100.0 * disk.space.used as f64 / disk.space.capacity.max(1) as f64);
    vec![
        it.id.to_string(),
        it.rack.clone().unwrap_or_default(),
        it.state.clone(),
        it.replicas.to_string(),
        it.leaders.to_string(),
        size(it.bytes, ""),
        size(it.bytes_per_second, "/s"),
        Vec::from_iter(used.map(|percent| format!("{percent:.0}%"))).join(" "),
    ]
}

fn move_row(it: &MoveStatus, state: &str) -> Vec<String> {
    let (from, to, bytes) = (id_list(&it.from), id_list(&it.to), size(it.bytes, ""));
    vec![it.topic.clone(), it.partition.to_string(), from, to, bytes, state.to_owned(), it.reason.clone()]
}
