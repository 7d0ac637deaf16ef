//! Downloads all matches of a search as the JSON lines of `jackdaw consume --json`, with their original bytes.
//!
//! A download is a series of ordinary scans, oldest record first, up to the end offsets of the first one. It fails if a scan may
//! have omitted a match, so that an incomplete file does not pass for a complete one.
//!
//! A response that has begun can only be aborted, without a reason. `messages.js` therefore requests each scan as a [`step`],
//! and saves the file after the last one. Other clients get one response from [`download`].

use std::sync::Arc;
use std::time::Duration;

use axum::Extension;
use axum::body::Body;
use axum::extract::{Path, Query};
use axum::http::header::{CONTENT_DISPOSITION, CONTENT_TYPE};
use axum::response::IntoResponse;
use bytes::Bytes;
use futures_util::{StreamExt, stream};
use jackdaw_admin::records::{Field, Filter, MAX_PARTITIONS, Page, Record, Scan};
use jackdaw_client::consumer::start::Start;
use jackdaw_records::consume::{Message, print_json};
use serde::{Deserialize, Serialize};
use tokio::sync::OwnedSemaphorePermit;

use super::search::Search;
use super::{LISTED_BYTES, PAGE_RECORDS, decoding, parse_positions, positions_text, read, undecoded_in};
use crate::contents::Contents;
use crate::show::{Number, Text, without_hidden_characters};
use crate::viewer::PASSWORD_MAX_AGE;
use crate::visit::{Outcome, Problem, Visit};

/// A scan after the first one has about this many bytes of records, judging by the one before it.
const CHUNK_BYTES: usize = 4 << 20;
const MAX_CHUNK_RECORDS: usize = 5000;
/// What kcat's envelope has for an unknown broker.
const UNKNOWN: i32 = -1;
/// Long enough for the failover of a broker that has crashed.
const RETRY_FOR: Duration = Duration::from_secs(12);

/// Where a download continues. The default is its beginning.
#[derive(Debug, Default, Deserialize, Serialize)]
#[serde(default)]
pub(in crate::pages) struct Cursor {
    next: String,
    /// The end offsets of the first scan.
    ends: String,
    /// The most records in the next scan.
    limit: Option<usize>,
    /// Whether the user accepts a file without the records that cannot be decoded.
    skip_undecoded: bool,
}

/// The result of one scan.
#[derive(Serialize)]
struct Chunk {
    lines: String,
    records: usize,
    undecoded: u64,
    offsets_left: i64,
    /// `None` after the last scan.
    cursor: Option<Cursor>,
}

#[derive(Serialize)]
struct Failure {
    #[serde(rename = "error", serialize_with = "detail")]
    problem: Problem,
    /// Whether [`Cursor::skip_undecoded`] avoids it.
    is_undecoded: bool,
}

fn detail<S: serde::Serializer>(problem: &Problem, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(&without_hidden_characters(&problem.detail))
}

impl From<Problem> for Failure {
    fn from(problem: Problem) -> Failure {
        Failure { problem, is_undecoded: false }
    }
}

fn incomplete(reason: &str) -> Problem {
    Problem::invalid(format!("The download would be incomplete: {reason}."))
}

/// Why a page may lack a match or a part of one, other than by records that could not be decoded.
fn omission(page: &Page, scan: &Scan<'_>) -> Option<String> {
    if scan.partition.is_none() && page.partitions > MAX_PARTITIONS {
        return Some(format!(
            "the topic has over {MAX_PARTITIONS} partitions; enter one, or use `jackdaw consume --json`"
        ));
    }
    let too_large = |Record { partition, offset, .. }: &Record| {
        format!("the headers at offset {offset} of partition {partition} are too large; use `jackdaw consume --json`")
    };
    page.errors.first().cloned().or_else(|| page.records.iter().find(|it| is_truncated(it)).map(too_large))
}

async fn chunk(visit: &Visit, topic: &str, search: &Search, cursor: Cursor) -> Result<Chunk, Failure> {
    let mut wanted = search.wanted().map_err(Problem::invalid)?;
    wanted.columns.clear();
    let contents = Contents::new(wanted, decoding(visit, search.view, LISTED_BYTES)?);
    let scan = search.scan(usize::MAX).map_err(Problem::invalid)?;
    let scan = Scan {
        start: if scan.start == Start::End { Start::Beginning } else { scan.start },
        is_backward: false,
        resume: parse_positions(&cursor.next).map_err(Problem::invalid)?,
        until: Some(parse_positions(&cursor.ends).map_err(Problem::invalid)?).filter(|ends| !ends.is_empty()),
        filter: Some(&contents as &dyn Filter),
        limit: cursor.limit.unwrap_or(PAGE_RECORDS).clamp(1, MAX_CHUNK_RECORDS),
        retry_for: RETRY_FOR,
        ..scan
    };
    let page = read(visit, topic, &scan).await?;
    if let Some(reason) = omission(&page, &scan) {
        return Err(incomplete(&reason).into());
    }
    let (ends, limit) = (positions_text(scan.until.as_ref().unwrap_or(&page.ends)), scan.limit);
    let undecoded = undecoded_in(&page, contents.finish().1);
    if let Some(undecoded) = undecoded.as_ref().filter(|_| !cursor.skip_undecoded) {
        let (records, reason) = (undecoded.count.counted("record"), &undecoded.reason);
        let problem = incomplete(&format!("at least {records} could not be decoded or compared: {reason}"));
        return Err(Failure { problem, is_undecoded: true });
    }
    let (mut lines, records) = (Vec::new(), page.records.len());
    for record in page.records {
        // Writing to a vector cannot fail.
        let _ = print_json(&message(topic, &record), false, &mut lines);
    }
    let limit = Some((CHUNK_BYTES * records).checked_div(lines.len()).unwrap_or(limit));
    Ok(Chunk {
        lines: String::from_utf8(lines).map_err(|error| incomplete(&error.to_string()))?,
        records,
        undecoded: undecoded.map_or(0, |it| it.count),
        offsets_left: page.offsets_left,
        cursor: page.next.map(|next| Cursor { next: positions_text(&next), ends, limit, ..cursor }),
    })
}

/// Whether a record lacks a part of its headers, which even a scan of complete values limits.
pub(in crate::pages) fn is_truncated(record: &Record) -> bool {
    let mut fields = record.headers.iter().flat_map(|(name, value)| [Some(name), value.as_ref()]).flatten();
    record.omitted_headers > 0 || fields.any(|field| field.start.len() < field.size)
}

fn message<'a>(topic: &'a str, record: &'a Record) -> Message<'a> {
    let bytes = |field: &'a Option<Field>| field.as_ref().map(|field| &field.start[..]);
    Message {
        topic,
        partition: record.partition,
        offset: record.offset,
        timestamp: record.timestamp,
        log_append_time: record.is_log_append_time,
        leader_epoch: UNKNOWN,
        broker: UNKNOWN,
        key: bytes(&record.key),
        value: bytes(&record.value),
        headers: record.headers.iter().map(|(name, value)| (&name.start[..], bytes(value))).collect(),
        contents: Default::default(),
    }
}

/// A response body that keeps its permit until it has been sent.
pub(super) fn holding(body: Vec<u8>, permit: Option<OwnedSemaphorePermit>) -> Bytes {
    struct Holding {
        body: Vec<u8>,
        _permit: Option<OwnedSemaphorePermit>,
    }
    impl AsRef<[u8]> for Holding {
        fn as_ref(&self) -> &[u8] {
            &self.body
        }
    }
    Bytes::from_owner(Holding { body, _permit: permit })
}

/// One scan of a download, as the JSON of a [`Chunk`] or of a [`Failure`].
pub(in crate::pages) async fn step(
    Extension(visit): Extension<Visit>,
    Path(topic): Path<String>,
    Query(search): Query<Search>,
    Query(cursor): Query<Cursor>,
) -> Outcome {
    let permit = Arc::clone(&visit.gate.downloads).acquire_owned().await.ok();
    let json = match chunk(&visit, &topic, &search, cursor).await {
        Ok(chunk) => serde_json::to_vec(&chunk),
        Err(failure) => serde_json::to_vec(&failure),
    };
    let json = json.map_err(|error| incomplete(&error.to_string()))?;
    Ok(([(CONTENT_TYPE, "application/json")], holding(json, permit)).into_response())
}

struct Download {
    visit: Visit,
    topic: String,
    search: Search,
    cursor: Option<Cursor>,
    _permit: Option<OwnedSemaphorePermit>,
}

impl Download {
    /// The lines of the next scan, or `None` at the end.
    async fn next_lines(&mut self) -> Result<Option<String>, Problem> {
        let Some(cursor) = self.cursor.take() else { return Ok(None) };
        if !self.visit.viewer.is_authenticated(PASSWORD_MAX_AGE).await? {
            return Err(Problem::invalid("The session has ended, because its user was removed or has a new password."));
        }
        let chunk = chunk(&self.visit, &self.topic, &self.search, cursor).await.map_err(|failure| failure.problem)?;
        self.cursor = chunk.cursor;
        Ok(Some(chunk.lines))
    }
}

/// All scans in one response, which is aborted if one of them fails.
pub(in crate::pages) async fn download(
    Extension(visit): Extension<Visit>,
    Path(topic): Path<String>,
    Query(search): Query<Search>,
    Query(cursor): Query<Cursor>,
) -> Outcome {
    let disposition = format!("attachment; filename=\"{}.jsonl\"", topic.url());
    let _permit = Arc::clone(&visit.gate.downloads).acquire_owned().await.ok();
    let mut export = Download { visit, topic, search, cursor: Some(cursor), _permit };
    // An error in the first scan still gets a page.
    let first = export.next_lines().await?.unwrap_or_default();
    let rest = stream::try_unfold(export, |mut export| async {
        match export.next_lines().await {
            Ok(lines) => Ok(lines.map(|lines| (lines, export))),
            Err(problem) => {
                tracing::warn!(topic = export.topic, reason = problem.detail, "aborted a download of records");
                Err(problem.detail)
            }
        }
    });
    let headers = [(CONTENT_TYPE, "application/jsonl".to_owned()), (CONTENT_DISPOSITION, disposition)];
    Ok((headers, Body::from_stream(stream::iter([Ok(first)]).chain(rest))).into_response())
}
