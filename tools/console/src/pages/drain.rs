//! Drains a broker, shows how far that is, and uncordons it.

use std::collections::BTreeMap;

use askama::Template;
use jackdaw_admin::drain::{Drain, State, drains};
use jackdaw_admin::status::Status;
use jackdaw_balancer::plan::{self, Move, Reason};
use jackdaw_client::{Client, ClientError};
use jackdaw_commands::cluster::state::{self, Layout};
use jackdaw_commands::cluster::{self, cordon, moves};

use super::balance::{BACK, id_list};
use super::change::{Applied, Change, Effect, Halt, failed_after, invalid, warning_sentence};
use super::table::Row;
use crate::show::Number;
use crate::visit::Visit;

/// Well below the 10,000 records that a controller accepts for one request.
const MOVES_PER_REQUEST: usize = 1_000;
/// The confirmation contains the moves, and must fit into the body of a request.
const MAX_STATE_BYTES: usize = 1 << 20;

/// The notices of the brokers that are being drained.
#[derive(Template)]
#[template(path = "drains.html")]
pub(super) struct Drains {
    all: BTreeMap<i32, Drain>,
    error: Option<ClientError>,
}

impl Drains {
    /// The drains of all brokers, or of only one.
    pub(super) async fn read(visit: &Visit, status: &Status, only: Option<i32>) -> Result<Drains, ClientError> {
        let client = visit.viewer.client().await?;
        let found = Box::pin(drains(&client, status)).await;
        let (error, mut all) = (found.as_ref().err().cloned(), found.unwrap_or_default());
        all.retain(|id, _| only.is_none_or(|only| only == *id));
        Ok(Drains { all, error })
    }

    /// The CSS class of each notice, and the parts of its advice. Every second part is a command.
    fn notices(&self) -> Vec<(i32, Drain, &'static str, Vec<String>)> {
        let notice = |(&id, &drain): (&i32, &Drain)| {
            let tone = if drain.state == State::Drained { "good" } else { "warn" };
            (id, drain, tone, drain.advice(id).split('`').map(str::to_owned).collect())
        };
        self.all.iter().map(notice).collect()
    }
}

pub(super) async fn drain(change: &mut Change) -> Applied {
    change.form("Drain broker", BACK, Vec::new())?;
    let client = change.client_with_controller().await?;
    let (id, mut layout) = broker(&client, change.parameter("id")).await?;
    if let Some(hidden) = layout.hidden_replicas(&client, id).await? {
        return Err(invalid(format!("Nothing was changed: {hidden}.")));
    }
    cordon::close(&client, &mut layout).await;
    let planned = previewed_moves(change.previewed_state(), &layout, id).map_or_else(|| new_moves(&layout, id), Ok)?;
    let state = Vec::from_iter(planned.iter().map(encoded)).join(";");
    if state.len() > MAX_STATE_BYTES {
        return Err(invalid(format!("The plan is too large for the console. Run `jackdaw broker drain {id}`.")));
    }
    cordon::validate(&client, &layout, id, true).await?;
    let count = planned.len().counted("partition");
    let row = |it: &Move| Row::new(&[&it.topic, &it.index.to_string(), &id_list(&it.from), &id_list(&it.to)]);
    let warning = "All moves start at once, even if the balancer is paused. Only the cluster's own rate limits apply.";
    let mut found = cluster::drain::warnings(&client, &layout, &planned, id).await;
    found.extend(layout.silent.keys().map(|id| format!("broker {id} is not responding, and gets no replicas")));
    change.confirm(Effect {
        summary: summary(id, &planned, layout.leaving(id).count()),
        headings: &["Topic", "Partition", "Replicas before", "Replicas after"],
        rows: planned.iter().map(row).collect(),
        warnings: found
            .into_iter()
            .map(warning_sentence)
            .chain((!planned.is_empty()).then(|| warning.to_owned()))
            .collect(),
        state,
        ..Effect::default()
    })?;
    cordon::set(&client, &layout, id, true).await?;
    change.visit.viewer.forget_status().await;
    let mut started = 0;
    for batch in planned.chunks(MOVES_PER_REQUEST) {
        let batch = Vec::from_iter(batch.iter().map(|it| (it.topic.to_string(), it.index, Some(it.to.clone()))));
        let result = moves::request_reassignments(&client, &batch, true).await.and_then(|results| {
            started += results.iter().filter(|(_, result)| result.is_ok()).count();
            results.into_iter().try_for_each(|(_, result)| result)
        });
        if let Err(error) = result {
            return Err(failed_after(
                &format!("Cordoned broker {id}, and started to move {started} of {count}."),
                error,
            ));
        }
    }
    let started = if planned.is_empty() { String::new() } else { format!(", and started to move {count}") };
    Ok(format!("Cordoned broker {id}{started}. Keep it running until its page shows that it is safe to stop."))
}

/// `leaving` is the number of its replicas that are moving already.
fn summary(id: i32, planned: &[Move], leaving: usize) -> String {
    let (count, size) = (planned.len().counted("partition"), moves::total_size(planned));
    let plan = match (planned.len(), leaving) {
        (0, 0) => "It has no replicas to move.".to_owned(),
        (0, _) => "No other partition has to move.".to_owned(),
        _ => format!("{count} will move, which copies {size}."),
    };
    let cordon = format!("Broker {id} will be cordoned, so that it gets no new replicas.");
    match leaving {
        0 => format!("{cordon} {plan}"),
        _ => format!(
            "Broker {id} still has {} with a move in progress, so keep it running. {plan} {cordon}",
            leaving.counted("replica")
        ),
    }
}

pub(super) async fn uncordon(change: &mut Change) -> Applied {
    change.form("Uncordon broker", BACK, Vec::new())?;
    let client = change.client_with_controller().await?;
    let (id, layout) = broker(&client, change.parameter("id")).await?;
    cordon::validate(&client, &layout, id, false).await?;
    let summary = format!(
        "Broker {id} will accept new replicas again, unless its properties file sets cordoned.log.dirs. Moves in \
         progress continue; `jackdaw broker drain {id} --cancel` cancels them."
    );
    let warnings = Vec::from_iter(cordon::replaced_warning(&client, &layout, id).await.map(warning_sentence));
    change.confirm(Effect { summary, warnings, state: id.to_string(), ..Effect::default() })?;
    cordon::set(&client, &layout, id, false).await?;
    change.visit.viewer.forget_status().await;
    Ok(format!("Uncordoned broker {id}."))
}

async fn broker(client: &Client, id: &str) -> Result<(i32, Layout), Halt> {
    let layout = state::to_plan(client).await?;
    let known = id.parse::<i32>().ok().filter(|id| layout.nodes.iter().any(|node| node.id == *id));
    Ok((known.ok_or_else(|| invalid(format!("The cluster has no broker {id}.")))?, layout))
}

/// The moves in the order of `layout.parts`.
fn new_moves(layout: &Layout, id: i32) -> Result<Vec<Move>, Halt> {
    let (mut planned, stuck) = plan::drain(&layout.nodes, &layout.parts, id);
    if let Some((topic, index)) = stuck.first() {
        return Err(invalid(format!(
            "Broker {id} cannot be drained: no other broker can take its replica of {}, such as {topic}[{index}]. Add \
             or uncordon a broker, or lower the replication factor with `jackdaw topic reassign`.",
            stuck.len().counted("partition")
        )));
    }
    planned.sort_by(|left, right| (&left.topic, left.index).cmp(&(&right.topic, right.index)));
    Ok(planned)
}

fn encoded(it: &Move) -> String {
    format!("{}:{}:{}:{}", it.topic, it.index, id_list(&it.from), id_list(&it.to))
}

/// The moves of a preview, if the broker's partitions are unchanged and the targets still accept replicas. A new plan
/// could differ only because the partitions have grown.
fn previewed_moves(state: &str, layout: &Layout, id: i32) -> Option<Vec<Move>> {
    let is_open = |target: &i32| layout.nodes.iter().any(|node| node.id == *target && node.open);
    let mut entries = state.split(';');
    let hosted = layout.parts.iter().filter(|part| part.replicas.contains(&id));
    let previewed = hosted.map(|part| {
        let entry = entries.next()?;
        let to = entry.rsplit(':').next()?.split(", ").map(|id| id.parse().ok()).collect::<Option<Vec<i32>>>()?;
        let (topic, from) = (part.topic.clone(), part.replicas.clone());
        let is_valid = to.len() == from.len() && to.iter().all(|it| *it != id && (from.contains(it) || is_open(it)));
        let step = Move { topic, index: part.index, from, to, bytes: part.bytes, reason: Reason::Requested };
        (is_valid && encoded(&step) == entry).then_some(step)
    });
    previewed.collect()
}
