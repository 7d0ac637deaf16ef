//! Search, order and paging, which all tables share.

mod cell;

use askama::Template;
use jackdaw_admin::survey::{Cause, Unknown};
use serde::Deserialize;

pub(super) use self::cell::Cell;
use crate::show::Number;
use crate::visit::Visit;

const PAGE_ROWS: usize = 50;

/// The parameters of a table.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub(super) struct Listing {
    pub(super) q: String,
    /// The key of a column. If it is empty, the rows keep their order.
    pub(super) sort: String,
    /// Whether the column's usual direction is reversed.
    pub(super) reverse: bool,
    pub(super) page: usize,
    /// Precedes the names of the parameters other than `q`, for the second table of a page.
    #[serde(skip)]
    pub(super) prefix: &'static str,
}

/// A column by which a table can be sorted. One without a label is only searched.
#[derive(Clone, Copy)]
pub(super) struct Column<'a> {
    label: &'static str,
    key: &'a str,
    class: &'static str,
    is_descending: bool,
}

/// The visible part of a table.
pub(super) struct Arranged<T> {
    pub(super) headings: Headings,
    pub(super) rows: Vec<T>,
    pub(super) pager: Pager,
}

/// The `th` elements of a table's head, with the links that sort it.
#[derive(Template)]
#[template(path = "headings.html")]
pub(super) struct Headings(Vec<Heading>);

struct Heading {
    label: &'static str,
    class: &'static str,
    link: String,
    /// The value of `aria-sort`, if the table is sorted by this column.
    order: Option<&'static str>,
}

/// The footer of a table.
#[derive(Template)]
#[template(path = "pager.html")]
pub(super) struct Pager {
    first: usize,
    last: usize,
    total: usize,
    /// The number of rows that do not match the search.
    hidden: usize,
    previous: Option<String>,
    next: Option<String>,
}

/// Explains the dashes of a page.
#[derive(Template)]
#[template(path = "unknown.html")]
pub(super) struct Unknowns {
    all: Vec<Unknown>,
    /// Whether a request failed, as opposed to a broker lacking a feature or the principal a permission.
    is_failure: bool,
}

impl<'a> Column<'a> {
    /// A column that is first sorted in ascending order, such as one of names.
    pub(super) const fn ascending(label: &'static str, key: &'a str, class: &'static str) -> Column<'a> {
        Column { label, key, class, is_descending: false }
    }

    /// A column that is first sorted with the largest amount at the top.
    pub(super) const fn descending(label: &'static str, key: &'a str, class: &'static str) -> Column<'a> {
        Column { label, key, class, is_descending: true }
    }

    pub(super) const fn hidden(key: &'a str) -> Column<'a> {
        Column::ascending("", key, "")
    }
}

impl Listing {
    /// The same, sorted by this column unless the request names one.
    pub(super) fn or_sorted_by(self, key: &str) -> Listing {
        if self.sort.is_empty() { Listing { sort: key.to_owned(), ..self } } else { self }
    }

    fn term(&self) -> String {
        self.q.trim().to_lowercase()
    }

    /// Searches, sorts and pages the rows. `cell` returns a row's value in the column with a key. Equal rows keep their order.
    pub(super) fn arrange<T>(
        &self,
        visit: &Visit,
        columns: &[Column<'_>],
        rows: impl IntoIterator<Item = T>,
        cell: impl Fn(&T, &str) -> Cell,
    ) -> Arranged<T> {
        let (mut rows, term) = (Vec::from_iter(rows), self.term());
        let all = rows.len();
        rows.retain(|row| term.is_empty() || columns.iter().any(|column| cell(row, column.key).matches(&term)));
        match columns.iter().find(|column| column.key == self.sort && !column.key.is_empty()) {
            Some(column) => {
                let mut keyed = Vec::from_iter(rows.into_iter().map(|row| (cell(&row, column.key).sort_key(), row)));
                let is_descending = column.is_descending != self.reverse;
                keyed.sort_by(
                    |(left, _), (right, _)| if is_descending { right.compare(left) } else { left.compare(right) },
                );
                rows = keyed.into_iter().map(|(_, row)| row).collect();
            }
            None if self.reverse => rows.reverse(),
            None => {}
        }
        let (rows, pager) = self.page(visit, rows);
        let headings = columns.iter().filter(|column| !column.label.is_empty()).map(|it| self.heading(visit, it));
        Arranged { headings: Headings(headings.collect()), rows, pager: Pager { hidden: all - pager.total, ..pager } }
    }

    /// The rows of the requested page, or of the last one.
    pub(super) fn page<T>(&self, visit: &Visit, rows: Vec<T>) -> (Vec<T>, Pager) {
        let total = rows.len();
        let pages = total.div_ceil(PAGE_ROWS).max(1);
        let page = self.page.clamp(1, pages);
        let skipped = (page - 1) * PAGE_ROWS;
        let name = self.parameter("page");
        let link = |page: usize| (1..=pages).contains(&page).then(|| visit.link_with(&name, &page.to_string()));
        let (first, last) = (skipped + 1, total.min(skipped + PAGE_ROWS));
        let pager = Pager { first, last, total, hidden: 0, previous: link(page - 1), next: link(page + 1) };
        (rows.into_iter().skip(skipped).take(PAGE_ROWS).collect(), pager)
    }

    fn heading(&self, visit: &Visit, &Column { label, key, class, is_descending }: &Column<'_>) -> Heading {
        let is_sorted = self.sort == key;
        let reverse = (is_sorted && !self.reverse).to_string();
        let names = ["sort", "reverse", "page"].map(|name| self.parameter(name));
        let link = visit.link_with_all(&[(&names[0], key), (&names[1], &reverse), (&names[2], "1")]);
        let order = if is_descending != self.reverse { "descending" } else { "ascending" };
        Heading { label, class, link, order: is_sorted.then_some(order) }
    }

    fn parameter(&self, name: &str) -> String {
        format!("{}{name}", self.prefix)
    }
}

impl Unknowns {
    pub(super) fn new(all: &[Unknown]) -> Unknowns {
        Unknowns { all: all.to_vec(), is_failure: all.iter().any(|unknown| unknown.cause == Cause::Unavailable) }
    }
}
