//! Search, order and paging, which all tables share.

use askama::Template;
use jackdaw_admin::survey::{Cause, Unknown};
use serde::Deserialize;

use crate::show::Number;
use crate::visit::Visit;

const PAGE_ROWS: usize = 50;

/// The parameters of a table.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Listing {
    pub(super) q: String,
    /// A column of numbers. Otherwise the table has its natural order.
    pub(super) sort: String,
    page: usize,
}

/// The footer of a table.
#[derive(Template)]
#[template(path = "pager.html")]
pub(super) struct Pager {
    first: usize,
    last: usize,
    total: usize,
    previous: Option<String>,
    next: Option<String>,
}

/// The heading of a column by which a table can be ordered.
#[derive(Template)]
#[template(path = "column.html")]
pub(super) struct Column {
    label: &'static str,
    class: &'static str,
    link: String,
    /// The value of `aria-sort`, if the table is ordered by this column.
    order: Option<&'static str>,
}

/// Explains the dashes of a page.
#[derive(Template)]
#[template(path = "unknown.html")]
pub(super) struct Unknowns {
    all: Vec<Unknown>,
    /// Whether a request failed, as opposed to a broker lacking a feature or the principal a permission.
    is_failure: bool,
}

impl Listing {
    /// A predicate for texts that contain the search term, in any case.
    pub(super) fn matcher(&self) -> impl Fn(&str) -> bool + use<> {
        let term = self.q.trim().to_lowercase();
        move |text: &str| term.is_empty() || text.to_lowercase().contains(&term)
    }

    /// The rows of the requested page, or of the last one.
    pub(super) fn page<T>(&self, visit: &Visit, rows: Vec<T>) -> (Vec<T>, Pager) {
        let total = rows.len();
        let pages = total.div_ceil(PAGE_ROWS).max(1);
        let page = self.page.clamp(1, pages);
        let skipped = (page - 1) * PAGE_ROWS;
        let link = |page: usize| (1..=pages).contains(&page).then(|| visit.link_with("page", &page.to_string()));
        let (first, last) = (skipped + 1, total.min(skipped + PAGE_ROWS));
        let pager = Pager { first, last, total, previous: link(page - 1), next: link(page + 1) };
        (rows.into_iter().skip(skipped).take(PAGE_ROWS).collect(), pager)
    }

    /// The headings of a table's columns, given as label, `sort` parameter and CSS class.
    pub(super) fn columns(&self, visit: &Visit, columns: &[(&'static str, &'static str, &'static str)]) -> Vec<Column> {
        let column = |&(label, key, class): &(&'static str, &'static str, &'static str)| {
            let order = if key.is_empty() { "ascending" } else { "descending" };
            Column { label, class, link: visit.link_with("sort", key), order: (self.sort == key).then_some(order) }
        };
        columns.iter().map(column).collect()
    }
}

/// Orders rows by a number, the largest first and the unknown last. Equal rows keep their order.
pub(super) fn sort_descending<T>(rows: &mut [T], number: impl Fn(&T) -> Option<f64>) {
    rows.sort_by(|left, right| number(right).unwrap_or(-1.0).total_cmp(&number(left).unwrap_or(-1.0)));
}

impl Unknowns {
    pub(super) fn new(all: &[Unknown]) -> Unknowns {
        Unknowns { all: all.to_vec(), is_failure: all.iter().any(|unknown| unknown.cause == Cause::Unavailable) }
    }
}
