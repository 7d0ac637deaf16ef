//! The list of the message browser, with the links to the pages on both sides of it.
//!
//! `messages.js` requests the same page for each further step of a search, and for the live tail. A response to the tail has
//! the newest records after its position, and a [`Gap`] for those that do not fit.

use askama::Template;
use axum::Extension;
use axum::extract::{Path, Query};
use axum::http::StatusCode;
use jackdaw_admin::records::{Field, Filter, MAX_PARTITIONS, OpenTransaction, Page, Positions, Record, Scan};
use jackdaw_client::consumer::start::Start;
use jackdaw_client::filter::MAX_COLUMNS;

use super::record::{Choice, Shown, views};
use super::search::{Search, Toward};
use super::{LISTED_BYTES, bytes_to_read, decoding, positions_text, read, read_one, undecoded_in};
use crate::contents::{self, Contents, MAX_DECODED_BYTES, Wanted};
use crate::decoding::Decoding;
use crate::pages::topics::Heading;
use crate::show::{Number, Text};
use crate::visit::{Outcome, Problem, Visit};

const SUGGESTED_COLUMNS: usize = 30;
/// The live tail does not try to fill a larger gap, because it would only fall further behind.
const MAX_CATCH_UP_OFFSETS: i64 = 900;

#[derive(Template)]
#[template(path = "messages.html")]
struct Browser<'a> {
    heading: Heading<'a>,
    search: &'a Search,
    views: Vec<Choice>,
    /// Or why the form is not valid.
    list: Result<List, String>,
}

struct List {
    records: Vec<Shown>,
    columns: Vec<String>,
    /// The other fields of the first record, each with the link that adds it as a column.
    suggestions: Vec<(String, String)>,
    /// CSS class and text.
    notices: Vec<(&'static str, String)>,
    /// How many records the search could not decode so far, and a reason if some are of this step.
    undecoded: (u64, Option<String>),
    /// A field of the filter that no tested record has.
    absent_field: Option<String>,
    /// The one that hides the most offsets, and the number of the others.
    open_transaction: Option<(OpenTransaction, usize)>,
    links: Links,
    /// For a search, the number of offsets that it has scanned, and their total.
    progress: Option<(i64, i64)>,
    /// Whether the scan ended at its limit of bytes or time.
    is_partial: bool,
    /// Whether the list would have any record of the topic.
    is_unfiltered: bool,
}

struct Links {
    /// The `rel` of the links to the pages before and after this one, each with the link if there is such a page.
    pages: [(&'static str, Option<PageLink>); 2],
    /// The next request of the live tail, if the newest record comes first.
    tail: Option<String>,
    gap: Option<Gap>,
}

struct PageLink {
    href: String,
    toward: Toward,
    /// Whether it continues in the direction in which this page was read.
    is_continuation: bool,
}

/// The offsets between a response to the live tail and the previous one.
struct Gap {
    offsets: i64,
    /// The page that begins with them.
    href: String,
    /// The request with which the tail catches up.
    fill: Option<String>,
}

impl Links {
    fn new(visit: &Visit, search: &Search, scan: &Scan<'_>, page: &Page, totals: (i64, u64), is_search: bool) -> Links {
        let link = |resume: &Positions, toward: Toward, after: &Positions, (scanned, undecoded): (i64, u64)| {
            visit.link_with_all(&[
                ("resume", &positions_text(resume)),
                ("toward", toward.name()),
                ("after", &positions_text(after)),
                ("scanned", &scanned.to_string()),
                ("undecoded", &undecoded.to_string()),
            ])
        };
        let (toward, none) = (search.toward(), &Positions::new());
        let page_link = |resume: &Positions, to: Toward, totals| PageLink {
            href: link(resume, to, none, totals),
            toward: to,
            is_continuation: to == toward,
        };
        let onward = match &scan.until {
            Some(after) => Some(page_link(after, toward, (0, 0))),
            None => page.next.as_ref().map(|next| page_link(next, toward, totals)),
        };
        let back = page.has_previous.then(|| page_link(&page.origin, toward.opposite(), (0, 0)));
        let (previous, next) = if toward == search.order() { (back, onward) } else { (onward, back) };
        let newest = if scan.is_backward { &page.origin } else { &page.ends };
        let gap = |(after, next)| Gap {
            offsets: page.offsets_left,
            href: link(next, toward, none, (0, 0)),
            // A search may have few matches in any number of offsets.
            fill: (is_search || page.offsets_left <= MAX_CATCH_UP_OFFSETS).then(|| link(next, toward, after, totals)),
        };
        Links {
            pages: [("prev", previous), ("next", next)],
            tail: (search.order() == Toward::Older).then(|| link(none, Toward::Older, newest, totals)),
            gap: scan.until.as_ref().zip(page.next.as_ref()).filter(|_| page.offsets_left > 0).map(gap),
        }
    }

    /// Whether the live tail can add its records to the top of this page.
    fn can_tail(&self) -> bool {
        self.tail.is_some() && self.pages[0].1.is_none()
    }

    fn has_continuation(&self) -> bool {
        self.pages.iter().any(|(_, link)| link.as_ref().is_some_and(|link| link.is_continuation))
    }
}

fn notices(page: &Page, scan: &Scan<'_>, records: &[Shown], is_search: bool) -> Vec<(&'static str, String)> {
    let missing = |error| ("warn", format!("Records are missing: {error}. They follow once they can be read."));
    let mut notices = Vec::from_iter(page.errors.iter().take(3).map(missing));
    if scan.partition.is_none() && page.partitions > MAX_PARTITIONS {
        let most = MAX_PARTITIONS.grouped();
        notices.push(("", format!("Only the first {most} partitions are read. Enter a partition to read another.")));
    }
    if page.is_partial && !is_search && scan.until.is_none() {
        let text = "The scan reached its limit before it had searched everything. The next page continues it.";
        notices.push(("", text.to_owned()));
    }
    if let Some(reason) = records.iter().flat_map(Shown::fields).find_map(|(_, field)| field.failure.as_ref()) {
        notices.push(("warn", format!("Some records are not decoded. The first one: {reason}")));
    }
    notices
}

/// The fields of a record that can be added to `columns`, each with its link.
async fn suggestions(
    visit: &Visit,
    topic: &str,
    record: &Record,
    columns: &[String],
    decoding: &mut Option<Decoding<'_>>,
) -> Vec<(String, String)> {
    let has_more = |field: &Field| field.start.len() < field.size && field.size <= MAX_DECODED_BYTES;
    let is_truncated = [&record.key, &record.value].into_iter().flatten().any(has_more);
    let complete = match is_truncated {
        // The list is useful without suggestions.
        true => read_one(visit, &(topic.to_owned(), record.partition, record.offset), MAX_DECODED_BYTES).await.ok(),
        false => None,
    };
    let paths = contents::paths(complete.as_ref().unwrap_or(record), decoding, SUGGESTED_COLUMNS).await;
    let suggest = |path: String| {
        let link = visit.link_with("columns", &[columns, std::slice::from_ref(&path)].concat().join(", "));
        (path, link)
    };
    paths.into_iter().filter(|path| !columns.contains(path)).map(suggest).collect()
}

async fn list(
    visit: &Visit,
    topic: &str,
    search: &Search,
    wanted: Wanted,
    scan: Scan<'_>,
    mut decoding: Option<Decoding<'_>>,
) -> Result<List, Problem> {
    let is_search = wanted.is_search();
    let columns = Vec::from_iter(wanted.columns.iter().map(|column| column.text.clone()));
    let contents = (is_search || !columns.is_empty()).then(|| Contents::new(wanted, decoding.take()));
    let filter = contents.as_ref().map(|it| it as &dyn Filter);
    let mut page = read(visit, topic, &Scan { filter, keeps_order: is_search, ..scan.clone() }).await?;
    let absent_field = contents.as_ref().and_then(Contents::absent_field);
    let (mut decoding, undecoded) = contents.map_or((decoding, None), Contents::finish);
    if search.toward() != search.order() {
        page.records.reverse();
    }
    let mut records = Vec::new();
    for record in &page.records {
        records.push(Shown::new(topic, record, search.view, &mut decoding).await);
    }
    let suggestions = match page.records.iter().find(|record| record.value.is_some()).or(page.records.first()) {
        Some(record) if columns.len() < MAX_COLUMNS && scan.until.is_none() => {
            suggestions(visit, topic, record, &columns, &mut decoding).await
        }
        _ => Vec::new(),
    };
    let scanned = search.scanned.max(0).saturating_add(page.offsets_scanned);
    let undecoded = undecoded_in(&page, undecoded);
    let undecoded_count = search.undecoded.saturating_add(undecoded.as_ref().map_or(0, |it| it.count));
    let largest = page.open_transactions.iter().max_by_key(|it| it.hidden_offsets);
    Ok(List {
        notices: notices(&page, &scan, &records, is_search),
        records,
        columns,
        suggestions,
        undecoded: (undecoded_count, undecoded.map(|it| it.reason)),
        absent_field,
        open_transaction: largest.map(|it| (*it, page.open_transactions.len() - 1)),
        links: Links::new(visit, search, &scan, &page, (scanned, undecoded_count), is_search),
        progress: is_search.then_some((scanned, scanned.saturating_add(page.offsets_left))),
        is_partial: page.is_partial,
        is_unfiltered: matches!(scan.start, Start::End | Start::Beginning)
            && !is_search
            && scan.partition.is_none()
            && scan.resume.is_empty(),
    })
}

/// The message for the form, if the topic exists and lacks this partition.
async fn missing_partition(visit: &Visit, topic: &str, partition: Option<i32>) -> Option<String> {
    let (partition, topic) = (partition?, visit.viewer.record_client().await.ok()?.topic(topic).await.ok()?);
    let last = topic.partitions.len().saturating_sub(1);
    topic
        .partition(partition)
        .err()
        .map(|_| format!("Partition: the topic has partitions 0 to {last}, not {partition}."))
}

pub(in crate::pages) async fn page(
    Extension(visit): Extension<Visit>,
    Path(topic): Path<String>,
    Query(search): Query<Search>,
) -> Outcome {
    let decoding = decoding(&visit, search.view, LISTED_BYTES)?;
    let list = match (search.wanted(), search.scan(bytes_to_read(decoding.as_ref(), LISTED_BYTES))) {
        (Err(error), _) | (_, Err(error)) => Err(error),
        (Ok(wanted), Ok(scan)) => {
            let partition = scan.partition;
            match list(&visit, &topic, &search, wanted, scan, decoding).await {
                Err(problem) if problem.status == StatusCode::NOT_FOUND => {
                    Err(missing_partition(&visit, &topic, partition).await.ok_or(problem)?)
                }
                result => Ok(result?),
            }
        }
    };
    let (heading, views) = (Heading::new(&visit, &topic, "messages"), views(&visit, search.view));
    visit.page(&topic, &Browser { heading, search: &search, views, list })
}
