//! The load of the brokers, the balancer's moves, and its pause.

use askama::Template;
use axum::Extension;
use axum::extract::Query;
use jackdaw_admin::drain::is_cordoned;
use jackdaw_admin::status::Node;
use jackdaw_admin::{balancer, liveness};
use jackdaw_balancer::PAUSED;
use jackdaw_balancer::status::{BrokerStatus, Disk, MoveStatus, Status};
use jackdaw_client::RESOURCE_BROKER;

use super::brokers::{State, Usage};
use super::change::{Applied, Change, Effect, invalid};
use super::drain::Drains;
use super::listing::{Listing, Unknowns};
use super::table::{Row, Table};
use crate::show::{Element, Number, Text};
use crate::visit::{Outcome, Problem, Visit};

pub(super) const BACK: (&str, &str) = ("Balance", "/balance");
const MOVE_HEADINGS: [&str; 7] = ["Topic", "Partition", "From", "To", "Size", "State", "Reason"];

/// The name and the format of each load in the brokers' table.
type Metric = (&'static str, fn(&Option<f64>) -> String);
const METRICS: [Metric; 4] =
    [("log-bytes", Number::size), ("replicas", count), ("leaders", count), ("traffic", Number::throughput)];
/// A value for each of [`METRICS`].
type Loads = [Option<f64>; 4];

#[derive(Template)]
#[template(path = "balance.html")]
struct Balance<'a> {
    has_balancer: bool,
    can_change: bool,
    status: &'a Status,
    drains: Drains,
    brokers: Vec<BrokerRow<'a>>,
    means: Vec<String>,
    q: &'a str,
    moves: Table,
    unlisted_moves: usize,
    unknowns: Unknowns,
}

struct BrokerRow<'a> {
    broker: &'a BrokerStatus,
    state: State,
    is_cordoned: bool,
    /// Each present load, with its deviation from the mean, or with its value after the moves in progress.
    loads: Vec<(Element, String)>,
    disks: Vec<(&'a Disk, Usage)>,
}

pub(super) async fn page(Extension(visit): Extension<Visit>, Query(listing): Query<Listing>) -> Outcome {
    let cluster = visit.viewer.status().await?;
    if let Some(error) = cluster.controller_error.as_ref().filter(|error| error.is_retriable()) {
        return Err(Problem::no_controller(error));
    }
    let client = visit.viewer.client().await?.for_controller().await;
    let status = liveness::of_controller(false, || balancer::status_with_current_moves(&client)).await;
    let status =
        status.map_err(|error| if error.is_retriable() { Problem::no_controller(&error) } else { error.into() })?;
    let (has_balancer, status) = (status.is_some(), status.unwrap_or_default());
    let node = |broker: &BrokerStatus| cluster.nodes.iter().find(|node| node.id == broker.id);
    let is_moving = status.moving_count > 0;
    let sharing = status.brokers.iter().filter(|it| shares_load(it));
    let shared = Vec::from_iter(sharing.map(|it| present_loads(it, node(it), is_moving)));
    let means: Loads = std::array::from_fn(|metric| {
        let sum: f64 = shared.iter().map(|loads| loads[metric]).sum::<Option<f64>>()?;
        (!shared.is_empty()).then(|| sum / shared.len() as f64)
    });
    let moving = status.moving.iter().map(|it| move_row(it, "In progress"));
    let rows: Vec<Row> = moving.chain(status.planned.iter().map(|it| move_row(it, "Planned"))).collect();
    let page = Balance {
        has_balancer,
        can_change: has_balancer && !visit.gate.read_only,
        status: &status,
        drains: Drains::read(&visit, &cluster, None).await?,
        brokers: status.brokers.iter().map(|it| broker_row(it, node(it), &means, is_moving)).collect(),
        means: METRICS.iter().zip(&means).map(|((_, format), mean)| format(mean)).collect(),
        q: &listing.q,
        unlisted_moves: (status.moving_count + status.planned_count).saturating_sub(rows.len()),
        moves: Table::paged(&visit, &listing, &MOVE_HEADINGS, &rows),
        unknowns: Unknowns::new(&cluster.unknown),
    };
    visit.page("Balance", &page)
}

/// The loads once the moves in progress are complete and the preferred leaders lead.
fn planned_loads(it: &BrokerStatus) -> Loads {
    [it.bytes.number(), it.replicas.number(), it.leaders.number(), it.bytes_per_second.number()]
}

/// The loads as the page Brokers has them. The balancer reports only the planned traffic.
fn present_loads(broker: &BrokerStatus, node: Option<&Node>, is_moving: bool) -> Loads {
    let Some(node) = node else { return Loads::default() };
    let traffic = broker.bytes_per_second.filter(|_| !is_moving && node.is_serving());
    [node.log_bytes().number(), node.replicas.number(), node.leading.number(), traffic.number()]
}

/// A small mean keeps a decimal.
fn count(number: &Option<f64>) -> String {
    number.rate().trim_end_matches(".0").to_owned()
}

/// A broker that is being emptied does not count for the mean.
fn shares_load(broker: &BrokerStatus) -> bool {
    !matches!(broker.state.as_str(), "cordoned" | "lost")
}

fn broker_row<'a>(broker: &'a BrokerStatus, node: Option<&Node>, means: &Loads, is_moving: bool) -> BrokerRow<'a> {
    let (present, planned) = (present_loads(broker, node, is_moving), planned_loads(broker));
    let loads = METRICS.iter().enumerate().map(|(metric, (name, format))| {
        let detail = if is_moving {
            planned[metric].map(|load| format!("{} afterwards", format(&Some(load))))
        } else {
            let both = present[metric].zip(means[metric].filter(|mean| *mean > 0.0 && shares_load(broker)));
            both.map(|(value, mean)| format!("{:+}%", ((value / mean - 1.0) * 100.0).round() as i64))
        };
        (present[metric].figure(name).element(|figure| format(&figure.value())), detail.unwrap_or_default())
    });
    // The balancer's state lags by a round.
    let is_cordoned = node.filter(|node| node.disks.is_some()).map_or(broker.state == "cordoned", is_cordoned);
    let (class, state) = match broker.state.as_str() {
        _ if is_cordoned => ("warn", "Cordoned"),
        "active" | "cordoned" => ("good", "Active"),
        "new" => ("accent", "New"),
        "down" => ("bad", "Down"),
        "lost" => ("bad", "Lost"),
        other => ("", other),
    };
    let share = |disk: &Disk| (disk.space.capacity > 0).then(|| disk.space.used as f64 / disk.space.capacity as f64);
    let disks = broker.disks.iter().map(|disk| (disk, Usage::new(share(disk)))).collect();
    BrokerRow { broker, state: State(class, state.to_owned()), is_cordoned, loads: loads.collect(), disks }
}

fn move_row(it: &MoveStatus, state: &str) -> Row {
    let (from, to) = (id_list(&it.from), id_list(&it.to));
    Row::new(&[&it.topic, &it.partition.to_string(), &from, &to, &it.bytes.size(), state, &it.reason])
}

pub(super) fn id_list(ids: &[i32]) -> String {
    Vec::from_iter(ids.iter().map(i32::to_string)).join(", ")
}

pub(super) async fn set_paused(change: &mut Change, is_paused: bool) -> Applied {
    change.form(if is_paused { "Pause balancer" } else { "Resume balancer" }, BACK, Vec::new())?;
    let client = change.client_with_controller().await?;
    let status = balancer::status(&client).await?.ok_or_else(|| invalid("The cluster has no balancer."))?;
    let status = Status { paused: is_paused, ..status };
    let summary = if is_paused {
        let moving = status.moving_count.counted("move");
        format!(
            "The balancer will start no moves, not even to replace a lost broker. {moving} in progress will continue."
        )
    } else if status.is_enabled() {
        let (planned, bytes) = (status.planned_count.counted("move"), status.planned_bytes.size());
        format!("The balancer will start moves again. Its current plan has {planned} and copies {bytes}.")
    } else {
        format!("The balancer will still start no moves, because balancer.mode is {}.", status.mode)
    };
    client.alter_configs((RESOURCE_BROKER, ""), &[(PAUSED.to_owned(), is_paused.to_string())], &[], true).await?;
    change.confirm(Effect { summary, state: status.mode, ..Effect::default() })?;
    balancer::set_paused(&client, is_paused).await?;
    if balancer::status(&client).await?.is_some_and(|status| status.paused != is_paused) {
        return Err(invalid("The active controller overrides balancer.paused. Delete that setting of its broker."));
    }
    Ok(format!("{} the balancer.", if is_paused { "Paused" } else { "Resumed" }))
}
