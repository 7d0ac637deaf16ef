//! The mirrors, and the topics of one mirror with their lag.

use askama::Template;
use axum::Extension;
use axum::extract::Query;
use jackdaw_admin::mirrors::{Mirror, MirrorTopic};
use jackdaw_client::ClientError;
use serde::Deserialize;

use super::brokers::State;
use super::listing::{Column, Listing, Pager, Unknowns, sort_descending};
use crate::show::{Number, Text};
use crate::visit::{Outcome, Problem, Visit};

const COLUMNS: [(&str, &str, &str); 3] =
    [("Lag", "lag", "number"), ("Lag in time", "seconds", "number"), ("Last contact", "contact", "number optional")];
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
    sort: &'a str,
    mirror: &'a Mirror,
    state: State,
    columns: Vec<Column>,
    rows: Vec<(&'a MirrorTopic, State)>,
    pager: Pager,
    /// The kind, name and reason of what is not copied.
    skipped: Vec<(&'static str, &'a String, &'a String)>,
    unknowns: Unknowns,
}

fn badge(state: &str) -> State {
    let (class, text) = match state {
        "mirroring" => ("good", "Mirroring"),
        "paused" => ("warn", "Paused"),
        "failed" => ("bad", "Failed"),
        "rewinding" => ("warn", "Rewinding"),
        "stopping" => ("warn", "Stopping"),
        "stopped" => ("", "Stopped"),
        other => ("", other),
    };
    State(class, text.to_owned())
}

/// The badge of a mirror shows its worst problem.
fn mirror_badge(mirror: &Mirror) -> State {
    if mirror.topics.iter().any(|topic| topic.state == "failed") {
        badge("failed")
    } else if mirror.poll_error.is_some() && mirror.state == "mirroring" {
        State("bad", "Source unreachable".to_owned())
    } else {
        badge(&mirror.state)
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
    let matches = listing.matcher();
    let mut rows: Vec<&MirrorTopic> = mirror.topics.iter().filter(|topic| matches(&topic.name)).collect();
    sort_descending(&mut rows, |topic| match listing.sort.as_str() {
        "lag" => topic.progress.lag.number(),
        "seconds" => topic.progress.lag_seconds,
        "contact" => topic.progress.last_contact_seconds,
        _ => topic.problem().map(|_| 1.0),
    });
    let (rows, pager) = listing.page(&visit, rows);
    let topics = mirror.skipped_topics.iter().take(MAX_SKIPPED).map(|(name, reason)| ("Topic", name, reason));
    let groups = mirror.skipped_groups.iter().take(MAX_SKIPPED).map(|(name, reason)| ("Group", name, reason));
    let page = Detail {
        q: &listing.q,
        sort: &listing.sort,
        mirror,
        state: mirror_badge(mirror),
        columns: listing.columns(&visit, &COLUMNS),
        rows: rows.into_iter().map(|topic| (topic, badge(&topic.state))).collect(),
        pager,
        skipped: topics.chain(groups).collect(),
        unknowns: Unknowns::new(&found.unknown),
    };
    visit.page(&name, &page)
}
