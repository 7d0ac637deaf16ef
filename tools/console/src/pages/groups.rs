//! The list of groups, a group's members and lag, and its deletion.

use std::collections::BTreeSet;

use askama::Template;
use axum::Extension;
use axum::extract::Query;
use jackdaw_admin::groups;
use jackdaw_admin::groups::find::{Member, has_members};
use jackdaw_admin::groups::lag::{GroupLag, PartitionLag};
use jackdaw_commands::group::delete::delete_one;
use serde::Deserialize;

use super::brokers::State;
use super::change::{Applied, Change, Effect, invalid};
use super::listing::{Column, Listing, Pager, Unknowns, sort_descending};
use super::table::Row;
use crate::show::{Number, Text};
use crate::visit::{Outcome, Problem, Visit};

const COLUMNS: [(&str, &str, &str); 4] = [
    ("Group", "", ""),
    ("Members", "members", "number optional"),
    ("Lag", "lag", "number"),
    ("Lag in time", "time", "number"),
];
const MAX_MEMBERS: usize = 200;

#[derive(Debug, Deserialize)]
pub(super) struct Named {
    pub(super) name: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Done {
    reset: bool,
}

#[derive(Template)]
#[template(path = "groups.html")]
struct Groups<'a> {
    q: &'a str,
    sort: &'a str,
    total: usize,
    columns: Vec<Column>,
    rows: Vec<&'a GroupLag>,
    pager: Pager,
    unknowns: Unknowns,
}

/// A short table of groups, for other pages.
#[derive(Template)]
#[template(path = "group_table.html")]
pub(super) struct GroupTable<'a> {
    pub(super) rows: Vec<&'a GroupLag>,
}

#[derive(Template)]
#[template(path = "group.html")]
struct Group<'a> {
    it: &'a GroupLag,
    can_change: bool,
    was_reset: bool,
    /// Each with the number of its partitions.
    members: Vec<(&'a Member, usize)>,
    /// Each with the client id of its member.
    partitions: Vec<(&'a PartitionLag, Option<&'a str>)>,
    pager: Pager,
    unknowns: Unknowns,
}

trait Badge {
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
pub(super) fn topics_of(group: &GroupLag) -> Vec<String> {
    let topics: BTreeSet<&str> = group.offsets.iter().map(|partition| &*partition.topic).collect();
    topics.into_iter().map(str::to_owned).collect()
}

pub(super) async fn describe(visit: &Visit, name: &str) -> Result<GroupLag, Problem> {
    // Describing a group in a cluster that never had one would create __consumer_offsets.
    let client = visit.viewer.client().await?;
    if client.topic("__consumer_offsets").await.is_err_and(|error| error.is_unknown_topic()) {
        return Err(Problem::not_found("The cluster has no groups."));
    }
    Ok(groups::describe(&client, name).await?)
}

pub(super) async fn list(Extension(visit): Extension<Visit>, Query(listing): Query<Listing>) -> Outcome {
    let all = visit.viewer.groups().await?;
    let matches = listing.matcher();
    let is_wanted = |it: &&GroupLag| matches(&it.group.group) || it.offsets.iter().any(|offset| matches(&offset.topic));
    let mut rows: Vec<&GroupLag> = all.groups.iter().filter(is_wanted).collect();
    sort_descending(&mut rows, |it| match listing.sort.as_str() {
        "members" => it.group.members.len().number(),
        "lag" | "time" if it.is_beyond_end() => Some(f64::INFINITY),
        "lag" => it.lag().number(),
        "time" => it.lag_seconds(),
        _ => None,
    });
    let (rows, pager) = listing.page(&visit, rows);
    let (columns, unknowns) = (listing.columns(&visit, &COLUMNS), Unknowns::new(&all.unknown));
    let (q, sort, total) = (listing.q.as_str(), listing.sort.as_str(), all.groups.len());
    visit.page("Groups", &Groups { q, sort, total, columns, rows, pager, unknowns })
}

pub(super) async fn detail(
    Extension(visit): Extension<Visit>,
    Query(Named { name }): Query<Named>,
    Query(listing): Query<Listing>,
    Query(done): Query<Done>,
) -> Outcome {
    let it = describe(&visit, &name).await?;
    let members = &it.group.members;
    let (partitions, pager) = listing.page(&visit, it.offsets.iter().collect());
    let client_of = |partition: &PartitionLag| partition.member_index.map(|index| members[index].client.as_str());
    let group = Group {
        it: &it,
        can_change: !visit.gate.read_only,
        was_reset: done.reset,
        members: members.iter().take(MAX_MEMBERS).map(|it| (it, it.partitions.values().map(Vec::len).sum())).collect(),
        partitions: partitions.into_iter().map(|partition| (partition, client_of(partition))).collect(),
        pager,
        unknowns: Unknowns::new(&it.unknown),
    };
    visit.page(&name, &group)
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
