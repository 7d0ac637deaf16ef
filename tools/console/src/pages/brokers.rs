//! The nodes of the cluster, their disks and their settings.

use askama::Template;
use axum::Extension;
use axum::extract::{Path, Query};
use jackdaw_admin::disks::Disk;
use jackdaw_admin::drain::is_cordoned;
use jackdaw_admin::figure::Figure;
use jackdaw_admin::settings::Resource;
use jackdaw_admin::status::{Node, Status};

use super::drain::Drains;
use super::listing::{Listing, Unknowns};
use super::settings::Settings;
use crate::show::{Number, Text};
use crate::visit::{Outcome, Problem, Visit};

#[derive(Template)]
#[template(path = "brokers.html")]
struct Brokers<'a> {
    status: &'a Status,
    drains: Drains,
    nodes: Nodes<'a>,
    disks: Disks<'a>,
    unknowns: Unknowns,
}

#[derive(Template)]
#[template(path = "broker.html")]
struct Broker<'a> {
    node: &'a Node,
    state: State,
    counts: Counts,
    drains: Drains,
    can_drain: bool,
    can_uncordon: bool,
    disks: Disks<'a>,
    settings: Result<Settings, Problem>,
}

/// The table of nodes.
#[derive(Template)]
#[template(path = "nodes.html")]
pub(super) struct Nodes<'a> {
    controller: i32,
    rows: Vec<(&'a Node, State, Counts, Usage)>,
}

#[derive(Template)]
#[template(path = "disks.html")]
struct Disks<'a> {
    rows: Vec<(i32, &'a Disk, Usage)>,
}

/// What a broker has now, whatever moves are in progress.
pub(super) struct Counts {
    pub(super) leaders: Figure<usize>,
    pub(super) replicas: Figure<usize>,
    out_of_sync: Figure<usize>,
}

impl Counts {
    pub(super) fn new(status: &Status, node: &Node) -> Counts {
        let figure = |count| Figure::Exact(count).stale_if(status.is_stale());
        Counts { leaders: figure(node.leading), replicas: figure(node.replicas), out_of_sync: figure(node.out_of_sync) }
    }
}

/// A badge: its CSS class and its text.
#[derive(Template)]
#[template(source = r#"<span class="badge dot {{ self.0 }}">{{ self.1 }}</span>"#, ext = "html")]
pub(super) struct State(pub(super) &'static str, pub(super) String);

/// A bar for the used share of a disk.
#[derive(Template)]
#[template(path = "usage.html")]
pub(super) struct Usage {
    percent: Option<f64>,
    class: &'static str,
}

impl Usage {
    pub(super) fn new(share: Option<f64>) -> Usage {
        let class = match share {
            Some(0.95..) => "bad",
            Some(0.85..) => "warn",
            _ => "",
        };
        Usage { percent: share.map(|share| share * 100.0), class }
    }
}

fn state(node: &Node) -> State {
    let (class, text) = match node.broker {
        Some("fenced") => ("bad", "Fenced"),
        Some(_) if node.silent.is_some() => ("bad", "Not responding"),
        Some(_) if node.out_of_sync > 0 => ("warn", "Out of sync"),
        Some(_) if is_cordoned(node) => ("warn", "Cordoned"),
        Some(_) => ("good", "Online"),
        None => ("", "Controller only"),
    };
    State(class, text.to_owned())
}

impl Nodes<'_> {
    pub(super) fn new(status: &Status) -> Nodes<'_> {
        let rows = status
            .nodes
            .iter()
            .map(|node| (node, state(node), Counts::new(status, node), Usage::new(node.disk_used_share())));
        Nodes { controller: status.controller, rows: rows.collect() }
    }
}

fn disks(nodes: &[Node]) -> Disks<'_> {
    let mut rows = Vec::new();
    for node in nodes {
        rows.extend(node.disks.iter().flatten().map(|disk| (node.id, disk, Usage::new(disk.used_share()))));
    }
    Disks { rows }
}

pub(super) async fn list(Extension(visit): Extension<Visit>) -> Outcome {
    let status = visit.viewer.status().await?;
    let (nodes, disks, unknowns) = (Nodes::new(&status), disks(&status.nodes), Unknowns::new(&status.unknown));
    let drains = Drains::read(&visit, &status, None).await?;
    visit.page("Brokers", &Brokers { status: &status, drains, nodes, disks, unknowns })
}

pub(super) async fn detail(
    Extension(visit): Extension<Visit>,
    Path(id): Path<i32>,
    Query(listing): Query<Listing>,
) -> Outcome {
    let status = visit.viewer.status().await?;
    let node = status.nodes.iter().find(|node| node.id == id);
    let node = node.ok_or_else(|| Problem::not_found(format!("The cluster has no node {id}.")))?;
    let settings = match node.is_serving() {
        true => Settings::read(&visit, Resource::Broker(id), &listing).await,
        false => Err(Problem::not_found("Only a broker that is online reports its settings.")),
    };
    let can_drain = node.broker.is_some() && !visit.gate.read_only;
    let can_uncordon = can_drain && is_cordoned(node);
    let page = Broker {
        node,
        can_drain,
        can_uncordon,
        state: state(node),
        counts: Counts::new(&status, node),
        drains: Drains::read(&visit, &status, Some(id)).await?,
        disks: disks(std::slice::from_ref(node)),
        settings,
    };
    visit.page(&format!("Node {id}"), &page)
}
