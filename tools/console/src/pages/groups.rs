//! The list of groups, and the deletion of one. `group` is the page of one group.

use std::collections::BTreeSet;
use std::sync::Arc;

use askama::Template;
use axum::Extension;
use axum::extract::Query;
use jackdaw_admin::figure::Figure;
use jackdaw_admin::groups;
use jackdaw_admin::groups::find::has_members;
use jackdaw_admin::groups::lag::{GroupLag, PartitionLag};
use jackdaw_client::Client;
use jackdaw_commands::group::delete::delete_one;
use jackdaw_protocol::messages::MetadataRequest;
use serde::Deserialize;

use super::brokers::State;
use super::change::{Applied, Change, Effect, invalid};
use super::listing::{Arranged, Cell, Column, Listing, Unknowns};
use super::table::Row;
use crate::history::lag_rank;
use crate::show::{Number, Text};
use crate::visit::{Outcome, Problem, Visit};

const OFFSETS_TOPIC: &str = "__consumer_offsets";
const COLUMNS: [Column<'static>; 7] = [
    Column::ascending("Group", "", ""),
    Column::ascending("State", "state", "optional"),
    Column::ascending("Type", "type", "optional"),
    Column::descending("Members", "members", "number optional"),
    Column::descending("Lag", "lag", "number"),
    Column::descending("Lag in time", "time", "number"),
    Column::hidden("topics"),
];

#[derive(Debug, Deserialize)]
pub(super) struct Named {
    pub(super) name: String,
}

#[derive(Template)]
#[template(path = "groups.html")]
struct Groups<'a> {
    q: &'a str,
    total: Figure<usize>,
    table: Arranged<&'a GroupLag>,
    unknowns: Unknowns,
}

/// A short table of groups, for other pages.
#[derive(Template)]
#[template(path = "group_table.html")]
pub(super) struct GroupTable<'a> {
    pub(super) rows: Vec<&'a GroupLag>,
}

pub(super) trait Badge {
    fn badge(&self) -> State;
}

impl Badge for GroupLag {
    fn badge(&self) -> State {
        let (class, text) = match self.group.state.as_str() {
            "Stable" => ("good", "Stable"),
            "Empty" => ("", "Empty"),
            "PreparingRebalance" | "CompletingRebalance" => ("warn", "Rebalancing"),
            other => ("warn", other),
        };
        State(class, text.to_owned())
    }
}

/// The path of a group's page.
pub(super) fn link(name: &str) -> String {
    format!("/groups/detail?name={}", name.url())
}

/// The topics in which a group has an offset or an assignment.
fn topics_of(group: &GroupLag) -> Vec<String> {
    let topics: BTreeSet<&str> = group.offsets.iter().map(|partition| &*partition.topic).collect();
    topics.into_iter().map(str::to_owned).collect()
}

pub(super) async fn describe(visit: &Visit, name: &str) -> Result<GroupLag, Problem> {
    let client = client_for_group(visit).await?;
    Ok(groups::describe(&client, name).await?)
}

/// Fails in a cluster that never had a group, where describing one would create `__consumer_offsets`.
pub(super) async fn client_for_group(visit: &Visit) -> Result<Arc<Client>, Problem> {
    let client = visit.viewer.client().await?;
    let offsets = client.unless_denied::<MetadataRequest, _>(OFFSETS_TOPIC, client.topic(OFFSETS_TOPIC)).await;
    if offsets.is_err_and(|error| error.is_unknown_topic()) {
        return Err(Problem::not_found("The cluster has no groups."));
    }
    Ok(client)
}

pub(super) async fn list(Extension(visit): Extension<Visit>, Query(listing): Query<Listing>) -> Outcome {
    let all = visit.viewer.groups().await?;
    let table = listing.arrange(&visit, &COLUMNS, &all.groups, |it, key| match key {
        "state" => Cell::Text(it.badge().1),
        "type" => Cell::text(it.group.kind.name()),
        "members" => Cell::amount(it.group.members.len()),
        "lag" => Cell::Amount(lag_rank(it, it.lag())),
        "time" => Cell::Amount(lag_rank(it, it.lag_seconds())),
        "topics" => Cell::Text(topics_of(it).join("\n")),
        _ => Cell::text(&it.group.group),
    });
    visit.page("Groups", &Groups { q: &listing.q, total: all.count(), table, unknowns: Unknowns::new(&all.unknown) })
}

pub(super) async fn delete(change: &mut Change) -> Applied {
    change.form("Delete group", ("Groups", "/groups"), Vec::new())?;
    let name = change.parameter("name").to_owned();
    let found = describe(&change.visit, &name).await?;
    if let Some(reason) = has_members(&found.group) {
        return Err(invalid(format!("{}.", reason.shown())));
    }
    let row =
        |it: &PartitionLag| Some(Row::new(&[&it.topic, &it.partition.to_string(), &it.current_offset?.to_string()]));
    let warning = "Its offsets will be deleted. Consumers that use this group again will start where their reset policy \
                   selects, and may skip records or read them again.";
    change.confirm(Effect {
        summary: format!("Group {} has no active members. Lag: {}.", name.shown(), found.lag().grouped()),
        headings: &["Topic", "Partition", "Offset"],
        rows: found.offsets.iter().filter_map(row).collect(),
        warnings: vec![warning.to_owned()],
        name_to_confirm: Some(name.clone()),
        ..Effect::default()
    })?;
    let client = change.client().await?;
    delete_one(&client, &name).await?;
    change.visit.viewer.forget_groups().await;
    Ok(format!("Deleted group {}.", name.shown()))
}
