//! The form that produces one record.
//!
//! A `draft` has an `entry` for the key, the value and each header, and `compose` turns it into a record. If an `original`
//! has filled the form, the user first confirms a `preview` of the differences.

mod compose;
mod draft;
mod entry;
mod original;
mod preview;

use askama::Template;
use axum::Extension;
use axum::extract::{Form, Path, Query};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Redirect};
use jackdaw_admin::records::{self, NewRecord};
use jackdaw_client::registry::{Part, optional};
use serde::Deserialize;

use self::draft::{Draft, Fields, given};
use self::entry::{Entry, Format};
use self::original::Original;
use self::preview::Preview;
use super::change::OUT_OF_DATE;
use super::messages;
use super::topics::Heading;
use crate::decoding::{OPTIONAL_TIMEOUT, no_response};
use crate::show::Text;
use crate::visit::{Outcome, Problem, Visit};

#[derive(Template)]
#[template(path = "produce.html")]
struct Produce<'a> {
    heading: Heading<'a>,
    draft: Draft,
    original: Option<Original>,
    has_registry: bool,
    /// Why it is unknown whether the topic has a schema.
    unknown_schema: Option<String>,
    /// The user has just requested another row.
    adds_header: bool,
    preview: Option<Preview>,
    error: Option<String>,
    /// The path, partition and offset of the record that was just written.
    written: Option<(String, i32, i64)>,
}

#[derive(Debug, Default, Deserialize)]
pub(super) struct Parameters {
    source: Option<String>,
    encoding: Option<String>,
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
    let fields = Fields::from_iter(encoding.map(|name| ("encoding".to_owned(), name)));
    let mut page = Produce::new(&visit, &topic, &fields)?;
    page.written = partition.zip(offset).map(|(index, offset)| (messages::link(&topic, index, offset), index, offset));
    if let Some(source) = source {
        let original = Original::read(&visit, &source).await?;
        page.draft = original.draft(source, topic.clone());
        page.unknown_schema =
            [Part::Key, Part::Value].iter().find_map(|it| original.opened(*it).lookup_failure.clone());
        page.original = Some(original);
    } else {
        page.unknown_schema = select_schemas(&visit, &mut page.draft, fields.is_empty()).await.err();
    }
    page.draft.add_header_row();
    visit.page(&topic, &page)
}

/// Selects the subjects `TOPIC-key` and, if `selects_value`, `TOPIC-value`, if they exist.
async fn select_schemas(visit: &Visit, draft: &mut Draft, selects_value: bool) -> Result<(), String> {
    let Some(registry) = &visit.registry else { return Ok(()) };
    let value = selects_value.then_some(("value", &mut draft.value));
    for (part, entry) in value.into_iter().chain([("key", &mut draft.key)]) {
        let subject = format!("{}-{part}", draft.topic);
        let versions = tokio::time::timeout(OPTIONAL_TIMEOUT, registry.versions(&subject, false)).await;
        if optional(versions.map_err(|_| no_response())?).map_err(|error| error.to_string())?.is_some() {
            (entry.format, entry.schema) = (Format::Schema, subject);
        }
    }
    Ok(())
}

pub(super) async fn submit(
    Extension(visit): Extension<Visit>,
    Path(topic): Path<String>,
    Form(fields): Form<Fields>,
) -> Outcome {
    let mut page = Produce::new(&visit, &topic, &fields)?;
    let status = match page.process(&visit, fields.get("digest")).await {
        // A redirect, so that reloading the page does not produce the record again.
        Ok(Some((partition, offset))) => {
            let encoding = if page.draft.value.format == Format::Schema { "&encoding=schema" } else { "" };
            let destination = page.draft.topic.url();
            let next = format!("/topics/{destination}/produce?partition={partition}&offset={offset}{encoding}");
            return Ok(Redirect::to(&next).into_response());
        }
        Ok(None) => StatusCode::OK,
        Err(problem) => {
            page.error = Some(problem.detail);
            problem.status
        }
    };
    Ok((status, visit.page(&topic, &page)?).into_response())
}

impl<'a> Produce<'a> {
    fn new(visit: &'a Visit, topic: &'a str, fields: &Fields) -> Result<Produce<'a>, Problem> {
        Ok(Produce {
            heading: Heading::new(visit, topic, "produce"),
            draft: Draft::parse(fields, topic).map_err(Problem::invalid)?,
            original: None,
            has_registry: visit.has_registry(),
            unknown_schema: None,
            adds_header: fields.contains_key("add_header"),
            preview: None,
            error: None,
            written: None,
        })
    }

    /// Returns the partition and the offset if it has produced the record. `confirmed` is the digest of a preview.
    async fn process(&mut self, visit: &Visit, confirmed: Option<&String>) -> Result<Option<(i32, i64)>, Problem> {
        if let Some(source) = given(&self.draft.source) {
            let original = self.original.insert(Original::read(visit, source).await?);
            // The browser omits the value of a tombstone, and the user may clear the checkbox again.
            if self.draft.tombstone && self.draft.value.text.is_empty() {
                self.draft.value = original.opened(Part::Value).entry.clone();
            }
        }
        if self.adds_header {
            self.draft.add_header_row();
            return Ok(None);
        }
        let record = compose::record(visit, &self.draft, self.original.as_ref()).await?;
        if let Some(original) = &self.original {
            let topic = visit.viewer.client().await?.topic(&self.draft.topic).await?;
            record.partition.map(|index| topic.partition(index)).transpose()?;
            let preview = Preview::new(visit, original, &topic, &record).await;
            if confirmed != Some(&preview.digest) {
                self.preview = Some(preview);
                return confirmed
                    .map_or(Ok(None), |_| Err(Problem::invalid(format!("Nothing was produced. {OUT_OF_DATE}"))));
            }
        }
        produce(visit, &self.draft.topic, &record).await.map(Some)
    }

    /// The formats that an entry can have, and whether each is selected.
    fn formats(&self, entry: &Entry, is_header: bool) -> Vec<(Format, bool)> {
        let is_offered = |format: &Format| match format {
            Format::Schema => self.has_registry && !is_header,
            Format::Null => is_header,
            _ => true,
        };
        Format::ALL.into_iter().filter(is_offered).map(|format| (format, format == entry.format)).collect()
    }

    /// What an empty schema field means.
    fn default_schema(&self, part: Part) -> String {
        match self.original.as_ref().and_then(|it| it.opened(part).schema.as_ref()) {
            Some((id, _)) => format!("The record's own: id {id}"),
            None if self.original.is_some() => format!("TOPIC-{}", part.name()),
            None => format!("{}-{}", self.draft.topic, part.name()),
        }
    }

    /// The number of rows that belong to the original's headers.
    fn original_headers(&self) -> usize {
        self.original.as_ref().map_or(0, |it| it.record.headers.len())
    }
}

async fn produce(visit: &Visit, topic: &str, record: &NewRecord) -> Result<(i32, i64), Problem> {
    let client = visit.viewer.record_client().await?;
    visit.begin_change();
    records::produce(&client, topic, record).await.map_err(|error| {
        let is_uncertain = error.is_retriable() && !error.is_unknown_topic();
        let mut problem = Problem::from(error);
        if is_uncertain {
            problem.detail += ". The record may have been written; check before you retry.";
        }
        problem
    })
}
