//! A table of plain text, for previews and for the lists that need no template of their own.

use std::cell::OnceCell;

use askama::Template;

use super::listing::{Arranged, Cell, Column, Headings, Listing, Pager};
use crate::show::Text;
use crate::visit::Visit;

#[derive(Template)]
#[template(path = "table.html")]
pub(super) struct Table {
    headings: &'static [&'static str],
    pub(super) rows: Vec<Row>,
    /// The links that sort and page it.
    controls: Option<(Headings, Pager)>,
}

#[derive(Clone, Hash)]
pub(super) struct Row {
    pub(super) cells: Vec<String>,
    /// The label and the URL of each change that applies to the row.
    pub(super) actions: Vec<(&'static str, String)>,
}

impl Row {
    pub(super) fn new(cells: &[&str]) -> Row {
        Row { cells: cells.iter().map(|cell| (*cell).to_owned()).collect(), actions: Vec::new() }
    }
}

impl Table {
    /// The cells of a row, each with its heading.
    fn labeled<'a>(&self, row: &'a Row) -> Vec<(&'static str, &'a str)> {
        self.headings.iter().copied().zip(row.cells.iter().map(String::as_str)).collect()
    }

    /// All rows in their order, for a page whose URL cannot be requested again.
    pub(super) fn plain(headings: &'static [&'static str], rows: Vec<Row>) -> Table {
        Table { headings, rows, controls: None }
    }

    /// The requested page of the rows that match the search, in the requested order.
    pub(super) fn paged(visit: &Visit, listing: &Listing, headings: &'static [&'static str], rows: &[Row]) -> Table {
        Table::of_items(visit, listing, headings, rows, &Row::clone)
    }

    /// Like [`Table::paged`], with a row for each item. Without a search or an order, it formats only the visible rows.
    pub(super) fn of_items<T>(
        visit: &Visit,
        listing: &Listing,
        headings: &'static [&'static str],
        items: &[T],
        row: &dyn Fn(&T) -> Row,
    ) -> Table {
        let keys = Vec::from_iter(headings.iter().map(|heading| heading.to_lowercase()));
        let columns = Vec::from_iter(headings.iter().zip(&keys).map(|(label, key)| Column::ascending(label, key, "")));
        let cell = |(item, formatted): &(&T, OnceCell<Row>), key: &str| {
            let found = keys.iter().zip(&formatted.get_or_init(|| row(item)).cells).find(|(own, _)| *own == key);
            Cell::text(found.map_or("", |(_, cell)| cell.as_str()))
        };
        let items = items.iter().map(|item| (item, OnceCell::new()));
        let Arranged { headings: links, rows: visible, pager } = listing.arrange(visit, &columns, items, cell);
        let mut rows: Vec<Row> = visible.into_iter().map(|(item, _)| row(item)).collect();
        if visit.gate.read_only {
            rows.iter_mut().for_each(|row| row.actions.clear());
        }
        Table { headings, rows, controls: Some((links, pager)) }
    }
}
