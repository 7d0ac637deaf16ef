//! Drains a broker, and uncordons it.

use jackdaw_balancer::plan::{self, Move, Reason};
use jackdaw_client::Client;
use jackdaw_commands::cluster::state::{self, Layout};
use jackdaw_commands::cluster::{cordon, moves};

use super::balance::{BACK, id_list};
use super::change::{Applied, Change, Effect, Halt, failed_after, invalid};
use super::table::Row;
use crate::show::Number;

/// Well below the 10,000 records that a controller accepts for one request.
const MOVES_PER_REQUEST: usize = 1_000;
/// The confirmation contains the moves, and must fit into the body of a request.
const MAX_STATE_BYTES: usize = 1 << 20;

pub(super) async fn drain(change: &mut Change) -> Applied {
    change.form("Drain broker", BACK, Vec::new())?;
    let client = change.client().await?;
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
    let mut found = jackdaw_admin::balancer::move_warnings(&client, &layout.topics, &planned).await;
    found.extend(cordon::replaced_warning(&client, &layout, id).await);
    found.extend(layout.silent.keys().map(|id| format!("broker {id} is not responding, and gets no replicas")));
    change.confirm(Effect {
        summary: format!(
            "Broker {id} will be cordoned, so that it gets no new replicas. {count} will move, which copies {}.",
            moves::total_size(&planned)
        ),
        headings: &["Topic", "Partition", "Replicas before", "Replicas after"],
        rows: planned.iter().map(row).collect(),
        warnings: found.into_iter().map(sentence).chain((!planned.is_empty()).then(|| warning.to_owned())).collect(),
        state,
        ..Effect::default()
    })?;
    cordon::set(&client, &layout, id, true).await?;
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
    Ok(format!("Cordoned broker {id}, and started to move {count}."))
}

pub(super) async fn uncordon(change: &mut Change) -> Applied {
    change.form("Uncordon broker", BACK, Vec::new())?;
    let client = change.client().await?;
    let (id, layout) = broker(&client, change.parameter("id")).await?;
    cordon::validate(&client, &layout, id, false).await?;
    let summary = format!(
        "Broker {id} will accept new replicas again, unless its properties file sets cordoned.log.dirs. Moves in \
         progress continue; `jackdaw broker drain {id} --cancel` cancels them."
    );
    let warnings = Vec::from_iter(cordon::replaced_warning(&client, &layout, id).await.map(sentence));
    change.confirm(Effect { summary, warnings, state: id.to_string(), ..Effect::default() })?;
    cordon::set(&client, &layout, id, false).await?;
    Ok(format!("Uncordoned broker {id}."))
}

fn sentence(warning: String) -> String {
    format!("Warning: {warning}.")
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
