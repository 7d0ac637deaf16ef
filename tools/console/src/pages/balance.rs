//! The load of the brokers, the balancer's moves, and its pause.

use askama::Template;
use axum::Extension;
use axum::extract::Query;
use jackdaw_admin::balancer;
use jackdaw_balancer::PAUSED;
use jackdaw_balancer::status::{BrokerStatus, Disk, MoveStatus, Status};
use jackdaw_client::RESOURCE_BROKER;

use super::brokers::{State, Usage};
use super::change::{Applied, Change, Effect, invalid};
use super::listing::Listing;
use super::table::{Row, Table};
use crate::show::{Number, Text};
use crate::visit::{Outcome, Visit};

pub(super) const BACK: (&str, &str) = ("Balance", "/balance");
const MOVE_HEADINGS: [&str; 7] = ["Topic", "Partition", "From", "To", "Size", "State", "Reason"];

/// A column of the brokers' table: its value and its format.
type Metric = (fn(&BrokerStatus) -> Option<f64>, fn(&Option<f64>) -> String);
const METRICS: [Metric; 4] = [
    (|it| it.bytes.number(), Number::size),
    (|it| it.replicas.number(), count),
    (|it| it.leaders.number(), count),
    (|it| it.bytes_per_second.number(), Number::throughput),
];

#[derive(Template)]
#[template(path = "balance.html")]
struct Balance<'a> {
    has_balancer: bool,
    can_change: bool,
    status: &'a Status,
    brokers: Vec<BrokerRow<'a>>,
    means: Vec<String>,
    moves: Table,
    unlisted_moves: usize,
}

struct BrokerRow<'a> {
    broker: &'a BrokerStatus,
    state: State,
    /// Each metric, with its deviation from the mean.
    loads: Vec<(String, String)>,
    disks: Vec<(&'a Disk, Usage)>,
}

pub(super) async fn page(Extension(visit): Extension<Visit>, Query(listing): Query<Listing>) -> Outcome {
    let client = visit.viewer.client().await?;
    let status = balancer::status(&client).await?;
    let (has_balancer, status) = (status.is_some(), status.unwrap_or_default());
    let means = METRICS.map(|(value, _)| {
        let values: Vec<f64> = status.brokers.iter().filter(|it| shares_load(it)).map(value).collect::<Option<_>>()?;
        (!values.is_empty()).then(|| values.iter().sum::<f64>() / values.len() as f64)
    });
    let moving = status.moving.iter().map(|it| move_row(it, "In progress"));
    let rows: Vec<Row> = moving.chain(status.planned.iter().map(|it| move_row(it, "Planned"))).collect();
    let page = Balance {
        has_balancer,
        can_change: has_balancer && !visit.gate.read_only,
        status: &status,
        brokers: status.brokers.iter().map(|broker| broker_row(broker, &means)).collect(),
        means: METRICS.iter().zip(&means).map(|((_, format), mean)| format(mean)).collect(),
        unlisted_moves: (status.moving_count + status.planned_count).saturating_sub(rows.len()),
        moves: Table::paged(&visit, &listing, &MOVE_HEADINGS, rows),
    };
    visit.page("Balance", &page)
}

/// A small mean keeps a decimal.
fn count(number: &Option<f64>) -> String {
    number.rate().trim_end_matches(".0").to_owned()
}

/// A broker that is being emptied does not count for the mean.
fn shares_load(broker: &BrokerStatus) -> bool {
    !matches!(broker.state.as_str(), "cordoned" | "lost")
}

fn broker_row<'a>(broker: &'a BrokerStatus, means: &[Option<f64>]) -> BrokerRow<'a> {
    let loads = METRICS.iter().zip(means).map(|((value, format), mean)| {
        let both = value(broker).zip(mean.filter(|mean| *mean > 0.0 && shares_load(broker)));
        let deviation = both.map(|(value, mean)| format!("{:+}%", ((value / mean - 1.0) * 100.0).round() as i64));
        (format(&value(broker)), deviation.unwrap_or_default())
    });
    let (class, state) = match broker.state.as_str() {
        "active" => ("good", "Active"),
        "new" => ("accent", "New"),
        "cordoned" => ("warn", "Cordoned"),
        "down" => ("bad", "Down"),
        "lost" => ("bad", "Lost"),
        other => ("", other),
    };
    let share = |disk: &Disk| (disk.space.capacity > 0).then(|| disk.space.used as f64 / disk.space.capacity as f64);
    let disks = broker.disks.iter().map(|disk| (disk, Usage::new(share(disk)))).collect();
    BrokerRow { broker, state: State(class, state.to_owned()), loads: loads.collect(), disks }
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
    let client = change.client().await?;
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
