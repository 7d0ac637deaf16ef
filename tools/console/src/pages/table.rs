//! A table of plain text, for previews and for the lists that need no template of their own.

use askama::Template;

use super::listing::{Listing, Pager};
use crate::show::Text;
use crate::visit::Visit;

#[derive(Template)]
#[template(path = "table.html")]
pub(super) struct Table {
    pub(super) headings: &'static [&'static str],
    pub(super) rows: Vec<Row>,
    pub(super) pager: Option<Pager>,
}

#[derive(Hash)]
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

    /// The requested page of the rows.
    pub(super) fn paged(visit: &Visit, listing: &Listing, headings: &'static [&'static str], rows: Vec<Row>) -> Table {
        let (mut rows, pager) = listing.page(visit, rows);
        if visit.gate.read_only {
            rows.iter_mut().for_each(|row| row.actions.clear());
        }
        Table { headings, rows, pager: Some(pager) }
    }
}
