//! One group: its lag in each partition, and its members.

use askama::Template;
use axum::Extension;
use axum::extract::Query;
use jackdaw_admin::groups::find::Member;
use jackdaw_admin::groups::lag::{GroupLag, PartitionLag};
use serde::Deserialize;

use super::groups::{Badge, Named, describe};
use super::listing::{Arranged, Cell, Column, Listing, Unknowns};
use crate::show::{Number, Text};
use crate::visit::{Outcome, Visit};

const PARTITION_COLUMNS: [Column<'static>; 7] = [
    Column::ascending("Topic", "topic", ""),
    Column::ascending("Partition", "partition", "number"),
    Column::ascending("Client", "client", "optional"),
    Column::descending("Offset", "offset", "number optional"),
    Column::descending("Log end", "end", "number optional"),
    Column::descending("Lag", "lag", "number"),
    Column::descending("Lag in time", "time", "number optional"),
];
const MEMBER_COLUMNS: [Column<'static>; 4] = [
    Column::ascending("Client id", "client", ""),
    Column::ascending("Host", "host", ""),
    Column::ascending("Member id", "member", "optional"),
    Column::descending("Partitions", "partitions", "number"),
];

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Parameters {
    /// Whether the offsets were just reset.
    reset: bool,
    members_sort: String,
    members_reverse: bool,
    members_page: usize,
}

#[derive(Template)]
#[template(path = "group.html")]
struct Group<'a> {
    it: &'a GroupLag,
    q: &'a str,
    can_change: bool,
    was_reset: bool,
    /// The partitions that have records but no committed offset.
    uncommitted: usize,
    /// Each with the number of its partitions.
    members: Arranged<(&'a Member, usize)>,
    /// Each with the client id of its member.
    partitions: Arranged<(&'a PartitionLag, Option<&'a str>)>,
    unknowns: Unknowns,
}

pub(super) async fn page(
    Extension(visit): Extension<Visit>,
    Query(Named { name }): Query<Named>,
    Query(listing): Query<Listing>,
    Query(parameters): Query<Parameters>,
) -> Outcome {
    let (it, listing) = (describe(&visit, &name).await?, listing.or_sorted_by("lag"));
    let Parameters { reset, members_sort: sort, members_reverse: reverse, members_page: page } = parameters;
    let members_listing = Listing { q: listing.q.clone(), sort, reverse, page, prefix: "members_" };
    let members = &it.group.members;
    let partitions = it.offsets.iter().map(|row| (row, row.member_index.map(|index| members[index].client.as_str())));
    let members = members.iter().map(|it| (it, it.partitions.values().map(Vec::len).sum()));
    let group = Group {
        it: &it,
        q: &listing.q,
        can_change: !visit.gate.read_only,
        was_reset: reset,
        uncommitted: it.offsets.iter().filter(|it| it.current_offset.is_none() && it.max_lag > Some(0)).count(),
        members: members_listing.arrange(&visit, &MEMBER_COLUMNS, members, member_cell),
        partitions: listing.arrange(&visit, &PARTITION_COLUMNS, partitions, partition_cell),
        unknowns: Unknowns::new(&it.unknown),
    };
    visit.page(&name, &group)
}

fn partition_cell(&(row, client): &(&PartitionLag, Option<&str>), key: &str) -> Cell {
    match key {
        "partition" => Cell::Id(row.partition),
        "client" => Cell::Text(client.map(Text::brief).unwrap_or_default()),
        "offset" => Cell::amount(row.current_offset),
        "end" => Cell::amount(row.log_end_offset),
        "lag" | "time" if row.beyond_end => Cell::Amount(f64::INFINITY),
        "lag" => Cell::amount(row.lag()),
        "time" => Cell::amount(row.lag_seconds),
        _ => Cell::text(&*row.topic),
    }
}

fn member_cell(&(member, partitions): &(&Member, usize), key: &str) -> Cell {
    match key {
        "host" => Cell::text(&member.host),
        "member" => Cell::Text(member.member.brief()),
        "partitions" => Cell::amount(partitions),
        _ => Cell::Text(member.client.brief()),
    }
}
