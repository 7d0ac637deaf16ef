//! `jackdaw broker drain` and `jackdaw broker uncordon`.

use std::collections::BTreeSet;

use jackdaw_admin::drain::{self as progress, Drain};
use jackdaw_client::Client;
use jackdaw_terminal::output::{self, CliError};
use jackdaw_terminal::report::Report;
use serde_json::json;

use super::plan::{self, Move};
use super::state::{self, Layout};
use super::{MovingArgs, approve, cordon, moves};

/// Cordons a broker, and moves its replicas to brokers that are not cordoned.
pub(crate) async fn drain(client: &Client, id: i32, args: &MovingArgs, report: &mut Report) -> Result<(), CliError> {
    let mut layout = state::to_plan(client).await?;
    check_exists(&layout, id)?;
    let hidden = layout.hidden_replicas(client, id).await?;
    cordon::close(client, &mut layout).await;
    let (planned, stuck) = plan::drain(&layout.nodes, &layout.parts, id);
    if !stuck.is_empty() {
        let some: Vec<String> = stuck.iter().take(5).map(|(topic, index)| format!("{topic}[{index}]")).collect();
        return Err(CliError::Failed(format!(
            "cannot move the replicas of broker {id}: {} partitions already have a replica on every other \
             available, undrained broker ({}{}). Add a broker, run `jackdaw broker uncordon` for a drained one, \
             or lower their replication factor with `jackdaw topic reassign`",
            stuck.len(),
            some.join(", "),
            if stuck.len() > some.len() { ", …" } else { "" }
        )));
    }
    for warning in warnings(client, &layout, &planned, id).await {
        report.say(format!("warning: {warning}"))?;
    }
    let mut if_empty = format!("broker {id} has no replicas");
    if let Some(hidden) = hidden {
        report.failed(&hidden);
        if_empty += " of the topics that you may describe";
    }
    let leaves = |m: &Move| m.from.contains(&id) && !m.to.contains(&id);
    let in_flight = approve(&layout, &planned, &leaves, &if_empty, args, report)?;
    if !args.dry_run {
        match cordon::set(client, &layout, id, true).await {
            Ok(()) => report
                .say(format!("cordoned broker {id}: it gets no new replicas until `jackdaw broker uncordon {id}`"))?,
            Err(error) => {
                output::complain(&format!("cannot cordon broker {id}, so it may get replicas again: {error}"))
            }
        }
    }
    if let Some(in_flight) = in_flight {
        moves::carry_out(client, &planned, &in_flight, args, report).await?;
    }
    if !args.dry_run {
        match progress::current(client).await {
            Ok(drains) => drains.get(&id).map_or(Ok(()), |drain| report.say(progress_line(id, drain)))?,
            Err(error) => output::complain(&format!("cannot check whether broker {id} is safe to stop: {error}")),
        }
    }
    Ok(())
}

/// What a user should know before the drain of a broker starts these moves, in lower case.
pub async fn warnings(client: &Client, layout: &Layout, planned: &[Move], id: i32) -> Vec<String> {
    let mut warnings = jackdaw_admin::balancer::move_warnings(client, &layout.topics, planned).await;
    warnings.extend(cordon::replaced_warning(client, layout, id).await);
    warnings.extend(progress::voter_warning(client, id).await);
    warnings
}

/// The state of a drain, and what to do next.
pub(crate) fn progress_line(id: i32, drain: &Drain) -> String {
    format!("broker {id}: {drain}. {}", drain.advice(id))
}

/// Uncordons a broker, so that the balancer does not continue its drain, and cancels the reassignments that remove its replicas.
pub(crate) async fn cancel(client: &Client, id: i32, args: &MovingArgs, report: &mut Report) -> Result<(), CliError> {
    let layout = state::to_plan(client).await?;
    check_exists(&layout, id)?;
    let leaving: BTreeSet<_> = layout.leaving(id).map(Move::key).collect();
    let is_leaving = |topic: &str, index| leaving.contains(&(topic.to_owned(), index));
    super::cancel(client, args, Some((&format!("from broker {id}"), &is_leaving)), report).await?;
    if args.dry_run {
        return report.say(format!("would uncordon broker {id}"));
    }
    uncordon(client, id, report).await
}

/// Lets a drained broker take replicas again.
pub(crate) async fn uncordon(client: &Client, id: i32, report: &mut Report) -> Result<(), CliError> {
    let layout = state::layout(client).await?;
    check_exists(&layout, id)?;
    cordon::set(client, &layout, id, false).await?;
    report.done(format!("uncordoned broker {id}"), json!({"broker": id, "result": "uncordoned"}))
}

fn check_exists(layout: &Layout, id: i32) -> Result<(), CliError> {
    if layout.nodes.iter().any(|node| node.id == id) {
        return Ok(());
    }
    let known = layout.nodes.iter().map(|node| node.id.to_string()).collect::<Vec<_>>().join(", ");
    Err(CliError::Failed(format!("broker {id} does not exist; the brokers are {known}")))
}
