//! The connections of clients.

use askama::Template;
use axum::Extension;
use axum::extract::Query;
use jackdaw_admin::clients::{Clients, Connected};
use serde::Deserialize;

use super::listing::{Column, Listing, Pager, Unknowns, sort_descending};
use crate::show::{Number, Text};
use crate::visit::{Outcome, Visit};

const COLUMNS: [(&str, &str, &str); 4] = [
    ("Requests/s", "requests", "number"),
    ("In", "in", "number optional"),
    ("Out", "out", "number optional"),
    ("Age", "age", "number optional"),
];

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Filter {
    nodes: bool,
}

#[derive(Template)]
#[template(path = "clients.html")]
struct Page<'a> {
    q: &'a str,
    sort: &'a str,
    nodes: bool,
    clients: &'a Clients,
    total: usize,
    columns: Vec<Column>,
    /// Each with whether a broker reports that its client id misuses it.
    rows: Vec<(&'a Connected, bool)>,
    pager: Pager,
    unknowns: Unknowns,
}

pub(super) async fn list(
    Extension(visit): Extension<Visit>,
    Query(mut listing): Query<Listing>,
    Query(Filter { nodes }): Query<Filter>,
) -> Outcome {
    if listing.sort.is_empty() {
        listing.sort = "requests".to_owned();
    }
    let clients = visit.viewer.clients().await?;
    let all = || clients.connections.iter().filter(|it| nodes || !it.is_node);
    let matches = listing.matcher();
    let is_wanted = |it: &&Connected| {
        matches(&it.client_id)
            || matches(&it.principal)
            || matches(&it.address())
            || it.software().is_some_and(|it| matches(&it))
    };
    let mut rows: Vec<&Connected> = all().filter(is_wanted).collect();
    sort_descending(&mut rows, |it| match listing.sort.as_str() {
        "in" => Some(it.bytes_in_per_second),
        "out" => Some(it.bytes_out_per_second),
        "age" => it.age_ms.number(),
        _ => Some(it.requests_per_second),
    });
    let (rows, pager) = listing.page(&visit, rows);
    let is_named = |it: &Connected| {
        clients
            .misuse
            .iter()
            .any(|found| found.client_id == it.client_id && found.principal == it.principal && found.host == it.host)
    };
    let page = Page {
        q: &listing.q,
        sort: &listing.sort,
        nodes,
        clients: &clients,
        total: all().count(),
        columns: listing.columns(&visit, &COLUMNS),
        rows: rows.into_iter().map(|it| (it, is_named(it))).collect(),
        pager,
        unknowns: Unknowns::new(&clients.unknown),
    };
    visit.page("Clients", &page)
}
