//! One record: in the list, on its own page, and its value as a download.

use std::sync::Arc;

use askama::Template;
use axum::Extension;
use axum::extract::{Path, Query};
use axum::http::header::{CONTENT_DISPOSITION, CONTENT_TYPE};
use axum::response::IntoResponse;
use jackdaw_admin::records::{Extracts, Field, Record};
use jackdaw_client::registry::Part;
use serde::Deserialize;

use super::export::holding;
use super::{bytes_to_read, decoding, link, read_one};
use crate::decoding::Decoding;
use crate::payload::{self, Encoding, Payload};
use crate::show::{Number, Text};
use crate::visit::{Outcome, Problem, Visit};

/// How much of a field is shown on the record's own page.
const DETAILED_BYTES: usize = 256 << 10;
const ENCODINGS: [(Encoding, &str); 6] = [
    (Encoding::Auto, "Automatic"),
    (Encoding::Text, "Text"),
    (Encoding::Json, "JSON"),
    (Encoding::Hex, "Hex"),
    (Encoding::Integer, "Integer"),
    (Encoding::Schema, "Schema"),
];

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(in crate::pages) struct View {
    view: Encoding,
}

#[derive(Template)]
#[template(path = "message.html")]
struct Detail<'a> {
    topic: &'a str,
    record: Shown,
    views: Vec<Choice>,
    can_change: bool,
}

/// An option of "Show as".
pub(super) struct Choice {
    pub(super) value: &'static str,
    pub(super) label: &'static str,
    pub(super) is_selected: bool,
}

/// A record's key, value and headers.
#[derive(Template)]
#[template(path = "record.html")]
pub(super) struct Shown {
    pub(super) link: String,
    pub(super) partition: i32,
    pub(super) offset: i64,
    pub(super) timestamp: i64,
    key: Payload,
    pub(super) value: Payload,
    /// Names and values, each on one line.
    headers: Vec<(String, Option<String>)>,
    omitted_headers: usize,
    pub(super) extracts: Extracts,
    /// The link to the produce form, filled with this record.
    pub(super) produce_again: String,
}

impl Shown {
    pub(super) async fn new(
        topic: &str,
        record: &Record,
        view: Encoding,
        decoding: &mut Option<Decoding<'_>>,
    ) -> Shown {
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

    pub(super) fn fields(&self) -> [(&'static str, &Payload); 2] {
        [("Key", &self.key), ("Value", &self.value)]
    }
}

pub(super) fn views(visit: &Visit, selected: Encoding) -> Vec<Choice> {
    ENCODINGS
        .into_iter()
        .filter(|(encoding, _)| *encoding != Encoding::Schema || visit.has_registry())
        .map(|(encoding, label)| Choice { value: encoding.name(), label, is_selected: encoding == selected })
        .collect()
}

pub(in crate::pages) async fn one(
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

/// The complete value, with headers that keep a browser from interpreting it.
pub(in crate::pages) async fn download(
    Extension(visit): Extension<Visit>,
    Path(path): Path<(String, i32, i64)>,
) -> Outcome {
    let permit = Arc::clone(&visit.gate.downloads).acquire_owned().await.ok();
    let value = read_one(&visit, &path, usize::MAX).await?.value;
    let value = value.ok_or_else(|| Problem::not_found("The value of this record is null."))?;
    let disposition = format!("attachment; filename=\"{}-{}-{}.bin\"", path.0.url(), path.1, path.2);
    let headers = [(CONTENT_TYPE, "application/octet-stream".to_owned()), (CONTENT_DISPOSITION, disposition)];
    Ok((headers, holding(value.start, permit)).into_response())
}
