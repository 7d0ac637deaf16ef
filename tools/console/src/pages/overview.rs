//! The first page, and the data of all charts.

use askama::Template;
use axum::extract::Query;
use axum::{Extension, Json};
use jackdaw_admin::doctor::{Diagnosis, Verdict};
use jackdaw_admin::figure::Figure;
use jackdaw_admin::health;
use jackdaw_admin::rates::Traffic;
use jackdaw_admin::status::Status;
use serde::Deserialize;

use super::brokers::Nodes;
use super::groups::GroupTable;
use super::listing::Unknowns;
use crate::history::{self, Series, Subject};
use crate::show::{Number, Text};
use crate::visit::{Outcome, Problem, Visit};

const TOP_ROWS: usize = 5;
const MAX_HEADLINES: usize = 10;

#[derive(Template)]
#[template(path = "overview.html")]
struct Overview<'a> {
    status: &'a Status,
    health: Health<'a>,
    online: usize,
    groups: Figure<usize>,
    stored_bytes: Figure<i64>,
    /// Whether there are two samples yet.
    has_rates: bool,
    busiest: Vec<(&'a String, &'a Traffic)>,
    lagging: GroupTable<'a>,
    nodes: Nodes<'a>,
    unknowns: Unknowns,
}

/// The doctor's verdict, as the overview shows it.
struct Health<'a> {
    name: &'static str,
    class: &'static str,
    text: String,
    /// The kind of each finding, and one line about it.
    headlines: Vec<(&'a str, String)>,
}

impl<'a> Health<'a> {
    /// Without a diagnosis, it lists the problems that the status alone shows.
    fn new(diagnosis: Option<&'a Diagnosis>, status: &Status) -> Health<'a> {
        let problems = || health::problems(status).into_iter().map(|problem| ("", problem.message)).collect();
        let mut headlines: Vec<_> = diagnosis.map_or_else(problems, |diagnosis| diagnosis.headlines(status));
        let findings = headlines.len().counted("finding");
        let (name, class, text) = match diagnosis.map(Diagnosis::verdict) {
            None => ("pending", if headlines.is_empty() { "" } else { "warn" }, "Checking…"),
            Some(Verdict::Healthy) => ("healthy", "good", "Healthy"),
            Some(Verdict::Incomplete) => ("incomplete", "", "Health partly unknown"),
            Some(Verdict::Warning) => ("warning", "warn", findings.as_str()),
            Some(Verdict::Critical) => ("critical", "bad", findings.as_str()),
        };
        headlines.truncate(MAX_HEADLINES);
        Health { name, class, text: text.to_owned(), headlines }
    }
}

pub(super) async fn page(Extension(visit): Extension<Visit>) -> Outcome {
    let diagnosed = async {
        let status = visit.viewer.status().await?;
        Ok::<_, Problem>((visit.viewer.recent_diagnosis(&status).await, status))
    };
    let (diagnosed, groups) = tokio::join!(diagnosed, visit.viewer.groups());
    let ((diagnosis, status), groups, rates) = (diagnosed?, groups?, visit.viewer.rates());
    let brokers = || status.nodes.iter().filter(|node| node.broker.is_some());
    let busiest = history::busiest_topics(&rates).into_iter().filter(|(name, _)| !name.starts_with("__"));
    let overview = Overview {
        status: &status,
        health: Health::new(diagnosis.as_deref(), &status),
        online: brokers().filter(|node| node.is_serving()).count(),
        groups: groups.count(),
        stored_bytes: Figure::sum(brokers().map(|node| node.log_bytes().map(u64::cast_signed).into())),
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
