//! The message browser, its live tail, and the page of one record.

pub(super) mod export;

use std::sync::Arc;

use askama::Template;
use axum::Extension;
use axum::extract::{Path, Query};
use axum::http::header::{CONTENT_DISPOSITION, CONTENT_TYPE};
use axum::response::IntoResponse;
use bytes::Bytes;
use jackdaw_admin::records::{self, Extracts, Field, Filter, MAX_PARTITIONS, Page, Positions, Record, Scan};
use jackdaw_client::consumer::start::{self, Start};
use jackdaw_client::registry::Part;
use jackdaw_terminal::timestamp;
use serde::Deserialize;
use tokio::sync::OwnedSemaphorePermit;

use super::topics::Heading;
use crate::contents::{self, Contents, Wanted};
use crate::decoding::Decoding;
use crate::payload::{self, Encoding, Payload};
use crate::show::{Number, Text};
use crate::visit::{Outcome, Problem, Visit};

const PAGE_RECORDS: usize = 50;
/// How much of a field is shown in the list, and on the record's own page.
const LISTED_BYTES: usize = 4 << 10;
const DETAILED_BYTES: usize = 256 << 10;
/// Only a complete field can be decoded, so this many times more is read than shown.
const DECODED_FACTOR: usize = 4;
const SUGGESTED_COLUMNS: usize = 30;
const ENCODINGS: [(Encoding, &str); 6] = [
    (Encoding::Auto, "Automatic"),
    (Encoding::Text, "Text"),
    (Encoding::Json, "JSON"),
    (Encoding::Hex, "Hex"),
    (Encoding::Integer, "Integer"),
    (Encoding::Schema, "Schema"),
];

/// The browser's form, and the positions in its links.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Search {
    from: String,
    offset: String,
    time: String,
    partition: String,
    key: String,
    /// A part of the value or of a header.
    term: String,
    /// Conditions on fields.
    filter: String,
    /// Fields, which the list shows in place of the value.
    columns: String,
    view: Encoding,
    /// The continuation of the previous page.
    resume: String,
    /// The number of offsets that the previous pages have scanned.
    scanned: i64,
    /// The end offsets that the live tail has seen.
    after: Option<String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct View {
    view: Encoding,
}

#[derive(Template)]
#[template(path = "messages.html")]
struct Browser<'a> {
    heading: Heading<'a>,
    search: &'a Search,
    views: Vec<Choice>,
    records: Vec<Shown>,
    columns: Vec<String>,
    /// The other fields of the first record, each with the link that adds it as a column.
    suggestions: Vec<(String, String)>,
    /// The link to all matches as JSON lines.
    export: String,
    /// CSS class and text.
    notices: Vec<(&'static str, String)>,
    ends: String,
    next: Option<String>,
    /// For a search, the number of offsets that it has scanned, and their total.
    progress: Option<(i64, i64)>,
    /// Whether the scan ended at its limit of bytes or time.
    is_partial: bool,
    is_newest_first: bool,
    is_valid: bool,
    /// Whether the list would have any record of the topic.
    is_unfiltered: bool,
}

#[derive(Template)]
#[template(path = "message.html")]
struct Detail<'a> {
    topic: &'a str,
    record: Shown,
    views: Vec<Choice>,
    can_change: bool,
}

struct Choice {
    value: &'static str,
    label: &'static str,
    is_selected: bool,
}

/// A record's key, value and headers.
#[derive(Template)]
#[template(path = "record.html")]
struct Shown {
    link: String,
    partition: i32,
    offset: i64,
    timestamp: i64,
    key: Payload,
    value: Payload,
    /// Names and values, each on one line.
    headers: Vec<(String, Option<String>)>,
    omitted_headers: usize,
    extracts: Extracts,
    /// The link to the produce form, filled with this record.
    produce_again: String,
}

impl Shown {
    async fn new(topic: &str, record: &Record, view: Encoding, decoding: &mut Option<Decoding<'_>>) -> Shown {
        let (key, value) = match decoding {
            Some(it) => (it.payload(record, Part::Key).await, it.payload(record, Part::Value).await),
            None => (Payload::new(record.key.as_ref(), view), Payload::new(record.value.as_ref(), view)),
        };
        let value_view = match view {
            Encoding::Json => Encoding::Text,
            Encoding::Schema => Encoding::Auto,
            other => other,
        };
        let header = |(name, value): &(Field, Option<Field>)| {
            (payload::inline(name, Encoding::Text), value.as_ref().map(|value| payload::inline(value, value_view)))
        };
        Shown {
            link: link(topic, record.partition, record.offset),
            partition: record.partition,
            offset: record.offset,
            timestamp: record.timestamp,
            key,
            value,
            headers: record.headers.iter().map(header).collect(),
            omitted_headers: record.omitted_headers,
            extracts: record.extracts.clone(),
            produce_again: format!(
                "/topics/{0}/produce?source={0}/{1}/{2}",
                topic.url(),
                record.partition,
                record.offset
            ),
        }
    }

    fn fields(&self) -> [(&'static str, &Payload); 2] {
        [("Key", &self.key), ("Value", &self.value)]
    }
}

/// The path of a record's page.
pub(super) fn link(topic: &str, partition: i32, offset: i64) -> String {
    format!("/topics/{}/messages/{partition}/{offset}", topic.url())
}

/// Parses a form's partition, which is optional.
pub(super) fn parse_partition(text: &str) -> Result<Option<i32>, String> {
    let text = Some(text.trim()).filter(|text| !text.is_empty());
    text.map(|text| text.parse().map_err(|_| format!("Partition: {text:?} is not a number."))).transpose()
}

/// Parses the position that a form's `choice` selects. The browser and the reset form share these fields.
pub(super) fn parse_start(choice: &str, offset: &str, time: &str) -> Result<Start, String> {
    match choice {
        "" | "end" => Ok(Start::End),
        "beginning" => Ok(Start::Beginning),
        "offset" => start::parse_offset(offset.trim()).map_err(|error| format!("Offset: {error}.")),
        "time" => {
            match timestamp::parse(time).map_err(|error| format!("Time: {error}."))? {
                time if time.ambiguity.is_none() => Ok(Start::Time(time.ms)),
                _ => Err("Time: this number is not a recent time in milliseconds; write it as 2026-01-31T12:00:00Z."
                    .to_owned()),
            }
        }
        other => Err(format!("{other:?} is not a position.")),
    }
}

/// `0-17.1-4` for offset 17 in partition 0 and offset 4 in partition 1.
pub(super) fn positions_text(positions: &Positions) -> String {
    positions.iter().map(|(partition, offset)| format!("{partition}-{offset}")).collect::<Vec<_>>().join(".")
}

pub(super) fn parse_positions(text: &str) -> Result<Positions, String> {
    let position = |pair: &str| {
        let (partition, offset) = pair.split_once('-')?;
        Some((partition.parse().ok()?, offset.parse().ok().filter(|offset: &i64| *offset >= 0)?))
    };
    let positions: Option<Positions> = text.split_terminator('.').map(position).collect();
    positions.ok_or_else(|| "The position in this link is not valid.".to_owned())
}

impl Search {
    fn wanted(&self) -> Result<Wanted, String> {
        Wanted::parse(&self.key, &self.term, &self.filter, &self.columns, self.view)
    }

    fn scan(&self, max_field_bytes: usize) -> Result<Scan<'static>, String> {
        Ok(Scan {
            partition: parse_partition(&self.partition)?,
            start: parse_start(&self.from, &self.offset, &self.time)?,
            resume: parse_positions(&self.resume)?,
            after: self.after.as_deref().map(parse_positions).transpose()?,
            filter: None,
            limit: PAGE_RECORDS,
            max_field_bytes,
        })
    }
}

fn bytes_to_read(decoding: Option<&Decoding<'_>>, shown: usize) -> usize {
    if decoding.is_some() { shown * DECODED_FACTOR } else { shown }
}

pub(super) fn decoding(visit: &Visit, view: Encoding, shown: usize) -> Result<Option<Decoding<'_>>, Problem> {
    let decodes = view == Encoding::Schema || visit.has_registry();
    decodes.then(|| Ok(Decoding::new(visit.registry()?, view, shown))).transpose()
}

fn views(visit: &Visit, selected: Encoding) -> Vec<Choice> {
    ENCODINGS
        .into_iter()
        .filter(|(encoding, _)| *encoding != Encoding::Schema || visit.has_registry())
        .map(|(encoding, label)| Choice { value: encoding.name(), label, is_selected: encoding == selected })
        .collect()
}

async fn read(visit: &Visit, topic: &str, scan: &Scan<'_>) -> Result<Page, Problem> {
    let client = visit.viewer.record_client().await?;
    let _permit = visit.gate.scans.acquire().await;
    Ok(records::read(&client, topic, scan).await?)
}

fn notices(page: &Page, scan: &Scan<'_>, is_search: bool) -> Vec<(&'static str, String)> {
    let mut notices: Vec<_> =
        page.errors.iter().take(3).map(|error| ("warn", format!("Records are missing: {error}"))).collect();
    if scan.partition.is_none() && page.partitions > MAX_PARTITIONS {
        notices.push((
            "",
            format!(
                "Only the first {} partitions are read. Enter a partition to read another.",
                MAX_PARTITIONS.grouped()
            ),
        ));
    }
    if scan.after.is_some() && page.next.is_some() {
        notices.push(("", "Records arrive faster than the live tail can show them, so it skips some.".to_owned()));
    } else if page.is_partial && !is_search {
        notices.push((
            "",
            "The scan reached its limit before it had searched everything. The next page continues it.".to_owned(),
        ));
    }
    notices
}

pub(super) async fn browse(
    Extension(visit): Extension<Visit>,
    Path(topic): Path<String>,
    Query(search): Query<Search>,
) -> Outcome {
    let mut decoding = decoding(&visit, search.view, LISTED_BYTES)?;
    let wanted = search.wanted();
    let is_search = wanted.as_ref().is_ok_and(Wanted::is_search);
    let columns = Vec::from_iter(wanted.iter().flat_map(|it| &it.columns).map(|column| column.text.clone()));
    let (scan, contents) = match wanted {
        Ok(wanted) => (
            search.scan(bytes_to_read(decoding.as_ref(), LISTED_BYTES)),
            (is_search || !columns.is_empty()).then(|| Contents::new(wanted, decoding.take())),
        ),
        Err(error) => (Err(error), None),
    };
    let (page, mut notices) = match &scan {
        Ok(scan) => {
            let scan = Scan { filter: contents.as_ref().map(|it| it as &dyn Filter), ..scan.clone() };
            let page = read(&visit, &topic, &scan).await?;
            let notices = notices(&page, &scan, is_search);
            (page, notices)
        }
        Err(error) => (Page::default(), vec![("bad", error.clone())]),
    };
    let (mut decoding, undecoded) = contents.map_or((decoding, None), Contents::finish);
    notices.extend(undecoded.map(|reason| ("warn", format!("Some records were not searched completely: {reason}"))));
    let mut records = Vec::new();
    for record in &page.records {
        records.push(Shown::new(&topic, record, search.view, &mut decoding).await);
    }
    if let Some(reason) = records.iter().flat_map(Shown::fields).find_map(|(_, field)| field.failure.as_ref()) {
        notices.push(("warn", format!("Some records are not decoded. The first one: {reason}")));
    }
    let (scan, scanned) = (scan.ok(), search.scanned.max(0).saturating_add(page.offsets_scanned));
    let link = |next| visit.link_with_all(&[("resume", &positions_text(next)), ("scanned", &scanned.to_string())]);
    let suggest = |path: String| {
        let link = visit.link_with("columns", &[&columns[..], std::slice::from_ref(&path)].concat().join(", "));
        (path, link)
    };
    let paths = match page.records.first() {
        Some(first) => contents::paths(first, &mut decoding, SUGGESTED_COLUMNS).await,
        None => Vec::new(),
    };
    let browser = Browser {
        suggestions: paths.into_iter().filter(|path| !columns.contains(path)).map(suggest).collect(),
        export: format!(
            "/topics/{}/messages.jsonl{}",
            topic.url(),
            visit.link_with_all(&[("resume", ""), ("scanned", "0")])
        ),
        columns,
        heading: Heading::new(&visit, &topic, "messages"),
        views: views(&visit, search.view),
        records,
        notices,
        ends: positions_text(&page.ends),
        next: page.next.as_ref().map(link),
        progress: is_search.then_some((scanned, scanned.saturating_add(page.offsets_left))),
        is_partial: page.is_partial,
        is_newest_first: scan.as_ref().is_some_and(|scan| scan.start == Start::End),
        is_valid: scan.is_some(),
        is_unfiltered: scan.as_ref().is_some_and(|scan| {
            matches!(scan.start, Start::End | Start::Beginning)
                && !is_search
                && scan.partition.is_none()
                && scan.resume.is_empty()
        }),
        search: &search,
    };
    visit.page(&topic, &browser)
}

pub(super) async fn read_one(
    visit: &Visit,
    (topic, partition, offset): &(String, i32, i64),
    max_field_bytes: usize,
) -> Result<Record, Problem> {
    let (start, resume) = (Start::Offset(*offset), Positions::new());
    let scan =
        Scan { partition: Some(*partition), start, resume, after: None, filter: None, limit: 1, max_field_bytes };
    let record = read(visit, topic, &scan).await?.records.pop().filter(|record| record.offset == *offset);
    record.ok_or_else(|| {
        Problem::not_found(format!(
            "Partition {partition} of {topic} has no readable record at offset {offset}. It may have been deleted or \
             compacted, or follow a transaction that is still open."
        ))
    })
}

pub(super) async fn one(
    Extension(visit): Extension<Visit>,
    Path(path): Path<(String, i32, i64)>,
    Query(View { view }): Query<View>,
) -> Outcome {
    let mut decoding = decoding(&visit, view, DETAILED_BYTES)?;
    let max_field_bytes = bytes_to_read(decoding.as_ref(), DETAILED_BYTES);
    let record = read_one(&visit, &path, max_field_bytes).await?;
    let record = Shown::new(&path.0, &record, view, &mut decoding).await;
    let views = views(&visit, view);
    visit.page(
        &format!("Offset {} of {}", path.2, path.0),
        &Detail { topic: &path.0, record, views, can_change: !visit.gate.read_only },
    )
}

/// A response body that keeps its permit until it has been sent.
struct Download {
    value: Vec<u8>,
    _permit: Option<OwnedSemaphorePermit>,
}

impl AsRef<[u8]> for Download {
    fn as_ref(&self) -> &[u8] {
        &self.value
    }
}

/// The complete value, with headers that keep a browser from interpreting it.
pub(super) async fn download(Extension(visit): Extension<Visit>, Path(path): Path<(String, i32, i64)>) -> Outcome {
    let permit = Arc::clone(&visit.gate.downloads).acquire_owned().await.ok();
    let value = read_one(&visit, &path, usize::MAX).await?.value;
    let value = value.ok_or_else(|| Problem::not_found("The value of this record is null."))?;
    let disposition = format!("attachment; filename=\"{}-{}-{}.bin\"", path.0.url(), path.1, path.2);
    let headers = [(CONTENT_TYPE, "application/octet-stream".to_owned()), (CONTENT_DISPOSITION, disposition)];
    Ok((headers, Bytes::from_owner(Download { value: value.start, _permit: permit })).into_response())
}
