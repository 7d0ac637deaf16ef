//! The form that produces one record.

mod original;

use askama::Template;
use axum::Extension;
use axum::extract::{Form, Path, Query};
use axum::response::{IntoResponse, Redirect};
use jackdaw_admin::records::{self, NewRecord};
use jackdaw_client::registry::{Part, optional};
use serde::Deserialize;

use self::original::Original;
use super::messages::{self, parse_partition};
use super::topics::Heading;
use crate::decoding::{OPTIONAL_TIMEOUT, no_response};
use crate::payload::{self, Encoding};
use crate::show::Text;
use crate::visit::{Outcome, Problem, Visit};

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Draft {
    key: String,
    value: String,
    /// `NAME: VALUE`, one on each line.
    headers: String,
    partition: String,
    encoding: Encoding,
    tombstone: bool,
    /// `SUBJECT[:VERSION]`. If it is empty, the key is text.
    key_schema: String,
    key_message: String,
    /// If it is empty, the subject is `TOPIC-value`.
    value_schema: String,
    value_message: String,
    /// `TOPIC/PARTITION/OFFSET` of the record that has filled the form, if any.
    source: String,
    /// The destination of such a record. If it is empty, that is the topic of the page.
    topic: String,
}

#[derive(Template)]
#[template(path = "produce.html")]
struct Produce<'a> {
    heading: Heading<'a>,
    draft: &'a Draft,
    has_registry: bool,
    /// Why it is unknown whether the topic has a schema.
    unknown_schema: Option<String>,
    error: Option<String>,
    /// The path, partition and offset of the record that was just written.
    written: Option<(String, i32, i64)>,
}

impl Draft {
    /// Selects the subjects `TOPIC-value` and `TOPIC-key`, if they exist.
    async fn select_schemas(&mut self, visit: &Visit, topic: &str) -> Result<(), String> {
        let Some(registry) = &visit.registry else { return Ok(()) };
        for (part, field) in [("value", &mut self.value_schema), ("key", &mut self.key_schema)] {
            let subject = format!("{topic}-{part}");
            let versions = tokio::time::timeout(OPTIONAL_TIMEOUT, registry.versions(&subject, false)).await;
            if optional(versions.map_err(|_| no_response())?).map_err(|error| error.to_string())?.is_some() {
                *field = subject;
            }
        }
        Ok(())
    }

    /// Replaces the JSON of the record with its encoding.
    async fn encode(&self, visit: &Visit, topic: &str, record: &mut NewRecord) -> Result<(), Problem> {
        let default = format!("{topic}-value");
        let parts = [
            ("Key", Part::Key, &mut record.key, given(&self.key_schema), &self.key_message),
            (
                "Value",
                Part::Value,
                &mut record.value,
                given(&self.value_schema).or(Some(&default)),
                &self.value_message,
            ),
        ];
        for (label, part, data, selector, message) in parts {
            let (Some(data), Some(selector)) = (data, selector) else { continue };
            let invalid = |reason: String| Problem::invalid(format!("{label}: {reason}."));
            let codec = visit.registry()?.encoder(&selector.parse().map_err(invalid)?, given(message)).await?;
            *data = codec.encode(data).map_err(invalid)?;
            // The header of a copied record would override the new schema id.
            record.headers.retain(|(name, _)| name != part.header());
        }
        Ok(())
    }

    /// The record, before any schema is applied. It lacks the parts for which `original` has the bytes.
    fn record(&self, original: Option<&Original>) -> Result<NewRecord, String> {
        let header = |line: &str| {
            let (name, value) = line.split_once(':').ok_or_else(|| format!("Headers: {line:?} is not NAME: VALUE."))?;
            Ok::<_, String>((name.trim().to_owned(), Some(value.trim().into())))
        };
        let lines = self.headers.lines().filter(|line| !line.trim().is_empty());
        let headers = lines.map(|line| original.and_then(|it| it.header(line)).map_or_else(|| header(line), Ok));
        let is_edited = |part| original.is_none_or(|it| it.unedited(self, part).is_none());
        let key_encoding = if self.encoding == Encoding::Hex { Encoding::Hex } else { Encoding::Text };
        let key = (!self.key.is_empty() && is_edited(Part::Key)).then(|| payload::parse(&self.key, key_encoding));
        let value = (!self.tombstone && is_edited(Part::Value)).then(|| payload::parse(&self.value, self.encoding));
        Ok(NewRecord {
            partition: parse_partition(&self.partition)?,
            key: key.transpose().map_err(|error| format!("Key: {error}."))?,
            value: value.transpose().map_err(|error| format!("Value: {error}."))?,
            headers: original.and_then(|it| it.unedited_headers(self)).map_or_else(|| headers.collect(), Ok)?,
        })
    }
}

fn given(text: &str) -> Option<&str> {
    Some(text.trim()).filter(|text| !text.is_empty())
}

#[derive(Debug, Default, Deserialize)]
pub(super) struct Parameters {
    source: Option<String>,
    encoding: Option<Encoding>,
    partition: Option<i32>,
    offset: Option<i64>,
}

pub(super) async fn form(
    Extension(visit): Extension<Visit>,
    Path(topic): Path<String>,
    Query(Parameters { source, encoding, partition, offset }): Query<Parameters>,
) -> Outcome {
    if visit.gate.read_only {
        return Err(Problem::read_only());
    }
    visit.viewer.client().await?.topic(&topic).await?;
    let written = partition.zip(offset).map(|(index, offset)| (messages::link(&topic, index, offset), index, offset));
    let heading = Heading::new(&visit, &topic, "produce");
    let (mut draft, has_registry) = (Draft::default(), visit.has_registry());
    let unknown_schema = if let Some(source) = source {
        let original = Original::read(&visit, &source).await?;
        draft = Draft { source, topic: topic.clone(), ..original.draft };
        original.undecoded
    } else {
        let unknown_schema = draft.select_schemas(&visit, &topic).await.err();
        let default = if draft.value_schema.is_empty() { Encoding::Text } else { Encoding::Schema };
        draft.encoding = encoding.unwrap_or(default);
        unknown_schema
    };
    visit.page(&topic, &Produce { heading, draft: &draft, has_registry, unknown_schema, error: None, written })
}

pub(super) async fn submit(
    Extension(visit): Extension<Visit>,
    Path(topic): Path<String>,
    Form(mut draft): Form<Draft>,
) -> Outcome {
    // Browsers submit every line break as CRLF.
    draft.value = draft.value.replace("\r\n", "\n");
    draft.headers = draft.headers.replace("\r\n", "\n");
    let destination = given(&draft.topic).unwrap_or(&topic);
    match produce(&visit, destination, &draft).await {
        // A redirect, so that reloading the page does not produce the record again.
        Ok((partition, offset)) => {
            let encoding = if draft.encoding == Encoding::Schema { "&encoding=schema" } else { "" };
            let next = format!("/topics/{}/produce?partition={partition}&offset={offset}{encoding}", destination.url());
            Ok(Redirect::to(&next).into_response())
        }
        Err(problem) => {
            let heading = Heading::new(&visit, &topic, "produce");
            let (has_registry, error) = (visit.has_registry(), Some(problem.detail));
            let page = Produce { heading, draft: &draft, has_registry, unknown_schema: None, error, written: None };
            Ok((problem.status, visit.page(&topic, &page)?).into_response())
        }
    }
}

async fn produce(visit: &Visit, topic: &str, draft: &Draft) -> Result<(i32, i64), Problem> {
    let original = match given(&draft.source) {
        Some(source) => Some(Original::read(visit, source).await?),
        None => None,
    };
    let mut record = draft.record(original.as_ref()).map_err(Problem::invalid)?;
    if draft.encoding == Encoding::Schema {
        draft.encode(visit, topic, &mut record).await?;
    }
    for (part, data) in [(Part::Key, &mut record.key), (Part::Value, &mut record.value)] {
        if let Some(unedited) = original.as_ref().and_then(|it| it.unedited(draft, part)) {
            *data = unedited.map(<[u8]>::to_vec);
        }
    }
    let client = visit.viewer.record_client().await?;
    visit.begin_change();
    records::produce(&client, topic, &record).await.map_err(|error| {
        let is_uncertain = error.is_retriable() && !error.is_unknown_topic();
        let mut problem = Problem::from(error);
        if is_uncertain {
            problem.detail += ". The record may have been written; check before you retry.";
        }
        problem
    })
}
