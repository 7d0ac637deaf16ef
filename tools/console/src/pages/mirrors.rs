//! The mirrors, and the topics of one mirror with their lag.

use askama::Template;
use axum::Extension;
use axum::extract::Query;
use jackdaw_admin::mirrors::condition::Condition;
use jackdaw_admin::mirrors::{Mirror, MirrorTopic};
use jackdaw_client::ClientError;
use serde::Deserialize;

use super::brokers::State;
use super::listing::{Arranged, Cell, Column, Listing, Unknowns};
use crate::show::{Number, Text};
use crate::visit::{Outcome, Problem, Visit};

const COLUMNS: [Column<'static>; 7] = [
    Column::ascending("Topic", "topic", ""),
    Column::descending("State", "state", ""),
    Column::descending("Partitions", "partitions", "number optional"),
    Column::descending("Lag", "lag", "number"),
    Column::descending("Lag in time", "seconds", "number"),
    Column::descending("Last contact", "contact", "number optional"),
    Column::hidden("condition"),
];
const MAX_SKIPPED: usize = 50;

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Named {
    name: String,
}

#[derive(Template)]
#[template(path = "mirrors.html")]
struct List<'a> {
    is_supported: bool,
    rows: Vec<(&'a Mirror, State)>,
    unknowns: Unknowns,
}

#[derive(Template)]
#[template(path = "mirror.html")]
struct Detail<'a> {
    q: &'a str,
    mirror: &'a Mirror,
    state: State,
    table: Arranged<(&'a MirrorTopic, Condition)>,
    /// The kind, name and reason of what is not copied.
    skipped: Vec<(&'static str, &'a String, &'a String)>,
    unknowns: Unknowns,
}

/// Green only while records are being copied.
pub(super) fn badge(condition: Condition) -> State {
    let (class, text) = match condition {
        Condition::Copying => ("good", "Mirroring"),
        Condition::Starting => ("", "Starting"),
        Condition::Paused => ("warn", "Paused"),
        Condition::Rewinding => ("warn", "Rewinding"),
        Condition::Stopping => ("warn", "Stopping"),
        Condition::Stopped => ("", "Stopped"),
        Condition::Stalled => ("warn", "Stalled"),
        Condition::SourceUnreachable => ("bad", "Source unreachable"),
        Condition::Failed => ("bad", "Failed"),
        Condition::Unknown => ("", "Unknown"),
    };
    State(class, text.to_owned())
}

/// A mirror that still copies some topics is only partly paused or stalled.
fn mirror_badge(mirror: &Mirror) -> State {
    let is_partly = mirror.topics.iter().any(|topic| mirror.condition_of(topic) == Condition::Copying);
    match mirror.condition() {
        Condition::Paused if is_partly => State("warn", "Partly paused".to_owned()),
        Condition::Stalled if is_partly => State("warn", "Partly stalled".to_owned()),
        condition => badge(condition),
    }
}

fn cell(&(topic, condition): &(&MirrorTopic, Condition), key: &str) -> Cell {
    match key {
        // Of the topics in one condition, those with a warning come first.
        "state" => Cell::amount(condition as usize * 2 + usize::from(topic.problem().is_some())),
        "condition" => Cell::Text(badge(condition).1),
        "partitions" => Cell::amount(topic.partition_count),
        "lag" => Cell::amount(topic.progress.lag(condition)),
        "seconds" => Cell::amount(topic.progress.lag_seconds(condition)),
        "contact" => Cell::amount(topic.progress.last_contact_seconds),
        _ => Cell::text(&topic.name),
    }
}

pub(super) async fn list(Extension(visit): Extension<Visit>) -> Outcome {
    let (found, is_supported) = match visit.viewer.mirrors().await {
        Err(ClientError::Unsupported { .. }) => (Default::default(), false),
        found => (found?, true),
    };
    let rows = found.mirrors.iter().map(|mirror| (mirror, mirror_badge(mirror))).collect();
    visit.page("Mirrors", &List { is_supported, rows, unknowns: Unknowns::new(&found.unknown) })
}

pub(super) async fn detail(
    Extension(visit): Extension<Visit>,
    Query(Named { name }): Query<Named>,
    Query(listing): Query<Listing>,
) -> Outcome {
    let found = visit.viewer.mirrors().await?;
    let mirror = found.mirrors.iter().find(|mirror| mirror.name == name);
    let mirror = mirror.ok_or_else(|| Problem::not_found(format!("The cluster has no mirror {name}.")))?;
    let (listing, rows) = (listing.or_sorted_by("state"), mirror.topics.iter().map(|it| (it, mirror.condition_of(it))));
    let topics = mirror.skipped_topics.iter().take(MAX_SKIPPED).map(|(name, reason)| ("Topic", name, reason));
    let groups = mirror.skipped_groups.iter().take(MAX_SKIPPED).map(|(name, reason)| ("Group", name, reason));
    let page = Detail {
        q: &listing.q,
        mirror,
        state: mirror_badge(mirror),
        table: listing.arrange(&visit, &COLUMNS, rows, cell),
        skipped: topics.chain(groups).collect(),
        unknowns: Unknowns::new(&found.unknown),
    };
    visit.page(&name, &page)
}
