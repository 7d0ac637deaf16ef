//! The form of the message browser, and the positions in its links.

use jackdaw_admin::records::Scan;
use jackdaw_client::consumer::start::Start;
use serde::Deserialize;

use super::{PAGE_RECORDS, RETRY_FOR, parse_partition, parse_positions, parse_start};
use crate::contents::Wanted;
use crate::payload::Encoding;

/// The direction of a page from its position.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Toward {
    Older,
    Newer,
}

impl Toward {
    pub(super) fn name(self) -> &'static str {
        match self {
            Toward::Older => "older",
            Toward::Newer => "newer",
        }
    }

    pub(super) fn opposite(self) -> Toward {
        match self {
            Toward::Older => Toward::Newer,
            Toward::Newer => Toward::Older,
        }
    }
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(in crate::pages) struct Search {
    pub(super) from: String,
    pub(super) offset: String,
    pub(super) time: String,
    pub(super) partition: String,
    pub(super) key: String,
    /// A part of the value or of a header.
    pub(super) term: String,
    /// Conditions on fields.
    pub(super) filter: String,
    /// Fields, which the list shows in place of the value.
    pub(super) columns: String,
    pub(super) view: Encoding,
    /// The position at which the previous page began or ended.
    resume: String,
    /// By default, the order of the list.
    toward: Option<Toward>,
    /// The number of offsets that the previous pages have scanned.
    pub(super) scanned: i64,
    /// The number of records that they could not decode.
    pub(super) undecoded: u64,
    /// The position up to which the live tail has the records.
    after: String,
}

impl Search {
    pub(super) fn wanted(&self) -> Result<Wanted, String> {
        Wanted::parse(&self.key, &self.term, &self.filter, &self.columns, self.view)
    }

    fn start(&self) -> Result<Start, String> {
        // An empty field shows 0 as its placeholder.
        let offset = if self.offset.trim().is_empty() { "0" } else { &self.offset };
        parse_start(&self.from, offset, &self.time)
    }

    /// The order of the list, which is the same on all its pages.
    pub(super) fn order(&self) -> Toward {
        if self.start() == Ok(Start::End) { Toward::Older } else { Toward::Newer }
    }

    /// The direction in which this page is read.
    pub(super) fn toward(&self) -> Toward {
        self.toward.unwrap_or_else(|| self.order())
    }

    /// The scan for this page, without its filter. The error is a sentence that names the field.
    pub(super) fn scan(&self, max_field_bytes: usize) -> Result<Scan<'static>, String> {
        Ok(Scan {
            partition: parse_partition(&self.partition)?,
            start: self.start()?,
            is_backward: self.toward() == Toward::Older,
            resume: parse_positions(&self.resume)?,
            until: Some(parse_positions(&self.after)?).filter(|after| !after.is_empty()),
            filter: None,
            limit: PAGE_RECORDS,
            max_field_bytes,
            keeps_order: false,
            retry_for: RETRY_FOR,
        })
    }
}
