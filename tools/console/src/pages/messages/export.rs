//! Downloads all matches of a search as the JSON lines of `jackdaw consume --json`, with their original bytes.
//!
//! The body is a series of ordinary scans, oldest record first, up to the end offsets of the first one. If a scan may have omitted
//! a match, the response is aborted, so that an incomplete file does not pass for a complete one.

use std::sync::Arc;

use axum::Extension;
use axum::body::Body;
use axum::extract::{Path, Query};
use axum::http::header::{CONTENT_DISPOSITION, CONTENT_TYPE};
use axum::response::IntoResponse;
use futures_util::{StreamExt, stream};
use jackdaw_admin::records::{Field, Filter, MAX_PARTITIONS, Positions, Record, Scan};
use jackdaw_client::consumer::start::Start;
use jackdaw_records::consume::{Message, print_json};
use tokio::sync::OwnedSemaphorePermit;

use super::{LISTED_BYTES, PAGE_RECORDS, Search, decoding, read};
use crate::contents::Contents;
use crate::show::Text;
use crate::viewer::PASSWORD_MAX_AGE;
use crate::visit::{Outcome, Problem, Visit};

/// A scan after the first one has about this many bytes of records, judging by the one before it.
const CHUNK_BYTES: usize = 4 << 20;
const MAX_CHUNK_RECORDS: usize = 5000;
/// What kcat's envelope has for an unknown broker.
const UNKNOWN: i32 = -1;

struct Export {
    visit: Visit,
    topic: String,
    search: Search,
    /// Where the next scan begins; `None` after the last one.
    next: Option<Positions>,
    /// The end offsets of the first scan.
    ends: Option<Positions>,
    /// The most records in the next scan.
    limit: usize,
    _permit: Option<OwnedSemaphorePermit>,
}

impl Export {
    /// The lines of the next scan, or `None` at the end.
    async fn next_lines(&mut self) -> Result<Option<Vec<u8>>, Problem> {
        let Some(resume) = self.next.take() else { return Ok(None) };
        if !self.visit.viewer.is_authenticated(PASSWORD_MAX_AGE).await? {
            return Err(Problem::invalid("The session has ended, because its user was removed or has a new password."));
        }
        let mut wanted = self.search.wanted().map_err(Problem::invalid)?;
        wanted.columns.clear();
        let contents = Contents::new(wanted, decoding(&self.visit, self.search.view, LISTED_BYTES)?);
        let scan = self.search.scan(usize::MAX).map_err(Problem::invalid)?;
        let start = if scan.start == Start::End { Start::Beginning } else { scan.start };
        let scan =
            Scan { start, resume, after: None, filter: Some(&contents as &dyn Filter), limit: self.limit, ..scan };
        let page = read(&self.visit, &self.topic, &scan).await?;
        let is_too_wide = scan.partition.is_none() && page.partitions > MAX_PARTITIONS;
        let omission = (page.errors.first().cloned().or(contents.finish().1.map(|it| it.to_string())))
            .or(is_too_wide.then(|| format!("the topic has over {MAX_PARTITIONS} partitions; enter one")))
            .or(page.records.iter().any(is_truncated).then(|| "the headers of a record are too large".to_owned()));
        if let Some(reason) = omission {
            return Err(Problem::invalid(format!(
                "The download would be incomplete: {reason}. Use `jackdaw consume`."
            )));
        }
        let ends = self.ends.get_or_insert(page.ends);
        let is_before_end = |partition: &i32, offset: &i64| ends.get(partition).is_some_and(|end| offset < end);
        self.next = page.next.filter(|next| next.iter().any(|(partition, offset)| is_before_end(partition, offset)));
        let mut lines = Vec::new();
        for record in page.records.iter().filter(|record| is_before_end(&record.partition, &record.offset)) {
            // Writing to a vector cannot fail.
            let _ = print_json(&message(&self.topic, record), false, &mut lines);
        }
        if let Some(limit) = (CHUNK_BYTES * page.records.len()).checked_div(lines.len()) {
            self.limit = limit.clamp(1, MAX_CHUNK_RECORDS);
        }
        Ok(Some(lines))
    }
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

pub(in crate::pages) async fn download(
    Extension(visit): Extension<Visit>,
    Path(topic): Path<String>,
    Query(search): Query<Search>,
) -> Outcome {
    let disposition = format!("attachment; filename=\"{}.jsonl\"", topic.url());
    let _permit = Arc::clone(&visit.gate.downloads).acquire_owned().await.ok();
    let mut export =
        Export { visit, topic, search, next: Some(Positions::new()), ends: None, limit: PAGE_RECORDS, _permit };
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
