//! The first page, and the data of all charts.

use askama::Template;
use axum::extract::Query;
use axum::{Extension, Json};
use jackdaw_admin::health::{self, Problem, ProblemKind};
use jackdaw_admin::rates::Traffic;
use jackdaw_admin::status::Status;
use serde::Deserialize;

use super::brokers::Nodes;
use super::groups::GroupTable;
use super::listing::Unknowns;
use crate::history::{self, Series, Subject};
use crate::show::{Number, Text};
use crate::visit::{Outcome, Visit};

const TOP_ROWS: usize = 5;

#[derive(Template)]
#[template(path = "overview.html")]
struct Overview<'a> {
    status: &'a Status,
    problems: Vec<Problem>,
    /// Whether clients are affected.
    is_critical: bool,
    /// Whether everything that decides the health is known.
    is_known: bool,
    online: usize,
    groups: Option<usize>,
    stored_bytes: Option<u64>,
    /// Whether there are two samples yet.
    has_rates: bool,
    busiest: Vec<(&'a String, &'a Traffic)>,
    lagging: GroupTable<'a>,
    nodes: Nodes<'a>,
    unknowns: Unknowns,
}

pub(super) async fn page(Extension(visit): Extension<Visit>) -> Outcome {
    let (status, groups) = tokio::join!(visit.viewer.status(), visit.viewer.groups());
    let (status, groups, rates) = (status?, groups?, visit.viewer.rates());
    let problems = health::problems(&status);
    let is_critical = |problem: &Problem| {
        matches!(problem.kind, ProblemKind::NoController | ProblemKind::OfflinePartitions | ProblemKind::UnderMinIsr)
    };
    let brokers = || status.nodes.iter().filter(|node| node.broker.is_some());
    let busiest = history::busiest_topics(&rates).into_iter().filter(|(name, _)| !name.starts_with("__"));
    let overview = Overview {
        status: &status,
        is_critical: problems.iter().any(is_critical),
        problems,
        is_known: health::unknown(&status).is_empty(),
        online: brokers().filter(|node| node.is_serving()).count(),
        groups: Some(groups.groups.len()).filter(|count| *count > 0 || groups.unknown.is_empty()),
        stored_bytes: brokers().map(|node| node.log_bytes()).sum(),
        has_rates: rates.time_ms > 0,
        busiest: busiest.take(TOP_ROWS).collect(),
        lagging: GroupTable { rows: history::most_lagging(&groups).into_iter().take(TOP_ROWS).collect() },
        nodes: Nodes::new(&status),
        unknowns: Unknowns::new(&[&status.unknown[..], &groups.unknown[..]].concat()),
    };
    visit.page("Overview", &overview)
}

/// Without any of these, the traffic of the cluster.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Charted {
    broker: Option<i32>,
    topic: Option<String>,
    group: Option<String>,
    all_groups: bool,
}

pub(super) async fn history(Extension(visit): Extension<Visit>, Query(charted): Query<Charted>) -> Json<Series> {
    let named = charted.topic.map(Subject::Topic).or(charted.group.map(Subject::Group));
    let whole = if charted.all_groups { Subject::AllGroups } else { Subject::Cluster };
    Json(visit.viewer.history(named.or(charted.broker.map(Subject::Broker)).unwrap_or(whole)))
}
