//! The page that lists ACLs, users or quotas.

use askama::Template;
use axum::http::StatusCode;
use axum::response::IntoResponse;
use jackdaw_client::ClientError;
use jackdaw_protocol::messages::ResponseError;

use super::listing::Listing;
use super::table::{Row, Table};
use crate::visit::{Outcome, Problem, Visit};

pub(super) struct Tab {
    pub(super) noun: &'static str,
    pub(super) headings: &'static [&'static str],
    pub(super) add_label: &'static str,
    pub(super) add_link: &'static str,
}

#[derive(Template)]
#[template(path = "security.html")]
struct Security<'a> {
    tab: &'a Tab,
    q: &'a str,
    can_add: bool,
    table: Table,
    error: Option<String>,
}

/// A denial is shown below the tabs, because each list needs another permission.
pub(super) fn page<T>(
    visit: &Visit,
    listing: &Listing,
    tab: &Tab,
    items: Result<Vec<T>, ClientError>,
    row: &dyn Fn(&T) -> Row,
) -> Outcome {
    let (status, items, error) = match items {
        Ok(items) => (StatusCode::OK, items, None),
        Err(error) if error.code() == Some(ResponseError::SecurityDisabled) => {
            let note = "The cluster has no authorizer, so it allows everything. Set authorizer.class.name to use ACLs.";
            (StatusCode::OK, Vec::new(), Some(note.to_owned()))
        }
        Err(error) => {
            let problem = Problem::from(error);
            if problem.status.is_server_error() {
                return Err(problem);
            }
            (problem.status, Vec::new(), Some(problem.detail))
        }
    };
    let table = Table::of_items(visit, listing, tab.headings, &items, row);
    let page = Security { tab, q: &listing.q, can_add: !visit.gate.read_only && error.is_none(), table, error };
    Ok((status, visit.page("Security", &page)?).into_response())
}
