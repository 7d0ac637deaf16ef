//! The connections of clients.

use askama::Template;
use axum::Extension;
use axum::extract::Query;
use jackdaw_admin::clients::{Clients, Connected};
use serde::Deserialize;

use super::listing::{Arranged, Cell, Column, Listing, Unknowns};
use crate::show::{Number, Text};
use crate::visit::{Outcome, Visit};

const COLUMNS: [Column<'static>; 8] = [
    Column::ascending("Client id and principal", "client", ""),
    Column::ascending("Address", "address", ""),
    Column::ascending("Software", "software", "optional"),
    Column::descending("Requests/s", "requests", "number"),
    Column::descending("In", "in", "number optional"),
    Column::descending("Out", "out", "number optional"),
    Column::descending("Age", "age", "number optional"),
    Column::hidden("principal"),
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
    nodes: bool,
    clients: &'a Clients,
    total: usize,
    table: Arranged<&'a Connected>,
    unknowns: Unknowns,
}

impl Page<'_> {
    /// Whether a broker reports that the connection's client id misuses it.
    fn is_named(&self, it: &Connected) -> bool {
        let mut misuse = self.clients.misuse.iter();
        misuse.any(|found| found.client_id == it.client_id && found.principal == it.principal && found.host == it.host)
    }
}

pub(super) async fn list(
    Extension(visit): Extension<Visit>,
    Query(listing): Query<Listing>,
    Query(Filter { nodes }): Query<Filter>,
) -> Outcome {
    let (clients, listing) = (visit.viewer.clients().await?, listing.or_sorted_by("requests"));
    let all = || clients.connections.iter().filter(|it| nodes || !it.is_node);
    let table = listing.arrange(&visit, &COLUMNS, all(), |it, key| match key {
        "principal" => Cell::text(&it.principal),
        "address" => Cell::Text(it.address()),
        "software" => Cell::Text(it.software().unwrap_or_default()),
        "requests" => Cell::amount(it.requests_per_second),
        "in" => Cell::amount(it.bytes_in_per_second),
        "out" => Cell::amount(it.bytes_out_per_second),
        "age" => Cell::amount(it.age_ms),
        _ => Cell::text(&it.client_id),
    });
    let (total, unknowns) = (all().count(), Unknowns::new(&clients.unknown));
    visit.page("Clients", &Page { q: &listing.q, nodes, clients: &clients, total, table, unknowns })
}
