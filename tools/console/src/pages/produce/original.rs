//! "Produce again": the record that has filled the form.
//!
//! The form has only text. So the record is read again when the form is submitted, which also finds its schemas again.

use jackdaw_admin::records::{Field, NewRecord};
use jackdaw_client::human::indent_json;
use jackdaw_client::registry::{Encoder, Part, Registry, RegistryError};
use jackdaw_schemas::framing::{Framed, SchemaId};
use jackdaw_security::text::escape;

use super::draft::{Draft, HeaderRow, MAX_HEADERS};
use super::entry::{Entry, Format, visible_json};
use crate::decoding::{OPTIONAL_TIMEOUT, no_response};
use crate::pages::messages::{self, export};
use crate::visit::{Problem, Visit};

/// The largest key or value, and the largest JSON of one. In hex, it still fits into a request's body.
const MAX_BYTES: usize = 1 << 20;

pub(super) type Header = (String, Option<Vec<u8>>);

pub(super) struct Original {
    pub(super) topic: String,
    pub(super) partition: i32,
    pub(super) offset: i64,
    pub(super) timestamp: i64,
    pub(super) record: NewRecord,
    key: Opened,
    value: Opened,
}

/// A key or a value as the form shows it.
pub(super) struct Opened {
    pub(super) entry: Entry,
    /// The schema that it names, if that decodes it.
    pub(super) schema: Option<(SchemaId, Encoder)>,
    /// Why the schema that it seems to name could not be looked up.
    pub(super) lookup_failure: Option<String>,
}

impl Original {
    /// `source` is `TOPIC/PARTITION/OFFSET`.
    pub(super) async fn read(visit: &Visit, source: &str) -> Result<Original, Problem> {
        let path = match Vec::from_iter(source.split('/'))[..] {
            [topic, partition, offset] => {
                partition.parse().ok().zip(offset.parse().ok()).map(|it| (topic.to_owned(), it.0, it.1))
            }
            _ => None,
        };
        let path = path.ok_or_else(|| Problem::invalid("The record in this link is not valid."))?;
        let read = messages::read_one(visit, &path, MAX_BYTES).await?;
        if export::is_truncated(&read)
            || read.headers.len() > MAX_HEADERS
            || [&read.key, &read.value].into_iter().flatten().any(|it| it.size > MAX_BYTES)
        {
            let detail =
                "This record is too large for the form. Use `jackdaw consume --json` and `jackdaw produce --json`.";
            return Err(Problem::invalid(detail));
        }
        let data = |field: Option<Field>| field.map(|field| field.start);
        let header = |(name, value): (Field, _)| Some((String::from_utf8(name.start).ok()?, data(value)));
        let headers = read.headers.into_iter().map(header).collect::<Option<_>>();
        let headers = headers.ok_or_else(|| Problem::invalid("This record has a header name that is not UTF-8."))?;
        let record = NewRecord { partition: None, key: data(read.key), value: data(read.value), headers };
        let (key, value) = tokio::join!(Opened::of(visit, &record, Part::Key), Opened::of(visit, &record, Part::Value));
        let (topic, partition, offset) = path;
        Ok(Original { topic, partition, offset, timestamp: read.timestamp, record, key, value })
    }

    pub(super) fn opened(&self, part: Part) -> &Opened {
        if part == Part::Key { &self.key } else { &self.value }
    }

    /// The form as it is filled in.
    pub(super) fn draft(&self, source: String, topic: String) -> Draft {
        Draft {
            source,
            topic,
            partition: String::new(),
            key: self.key.entry.clone(),
            value: self.value.entry.clone(),
            tombstone: self.record.value.is_none(),
            headers: self.record.headers.iter().map(header_row).collect(),
        }
    }
}

impl Opened {
    pub(super) async fn of(visit: &Visit, record: &NewRecord, part: Part) -> Opened {
        let plain = |lookup_failure| Opened {
            entry: Entry::of(data(record, part).unwrap_or_default()),
            schema: None,
            lookup_failure,
        };
        let (Some(registry), Some(data), Some(framed)) = (&visit.registry, data(record, part), framed(record, part))
        else {
            return plain(None);
        };
        match tokio::time::timeout(OPTIONAL_TIMEOUT, reopen(registry, framed, data)).await {
            Ok(Ok(Some((json, encoder)))) => {
                let indented = (part == Part::Value).then(|| indent_json(&json)).filter(|it| it.len() <= MAX_BYTES);
                let text = visible_json(&indented.unwrap_or(json));
                let message = encoder.message_name().unwrap_or_default();
                let entry = Entry { message, ..Entry::new(text, Format::Schema) };
                Opened { entry, schema: Some((framed.id, encoder)), lookup_failure: None }
            }
            Ok(Ok(None)) => plain(None),
            // Other binary data can begin like a schema id.
            Ok(Err(error)) if error.is_not_found() => plain(None),
            Ok(Err(error)) => plain(Some(error.to_string())),
            Err(_) => plain(Some(no_response())),
        }
    }
}

/// `None` if the schema does not decode the data.
async fn reopen(
    registry: &Registry,
    framed: Framed<'_>,
    data: &[u8],
) -> Result<Option<(String, Encoder)>, RegistryError> {
    let schema = registry.resolve("", &registry.by_id(framed.id, "").await?).await?;
    Ok(Encoder::reopen(&schema, framed, data).ok().filter(|(json, _)| json.len() <= MAX_BYTES))
}

pub(super) fn data(record: &NewRecord, part: Part) -> Option<&[u8]> {
    if part == Part::Key { record.key.as_deref() } else { record.value.as_deref() }
}

/// The value of the header that has the schema id of a part.
pub(super) fn id_header(record: &NewRecord, part: Part) -> Option<&[u8]> {
    record.headers.iter().rfind(|(name, _)| name == part.header())?.1.as_deref()
}

fn framed(record: &NewRecord, part: Part) -> Option<Framed<'_>> {
    Framed::parse(data(record, part)?, id_header(record, part))
}

pub(super) fn header_row((name, value): &Header) -> HeaderRow {
    let value = value.as_deref().map_or_else(|| Entry::new(String::new(), Format::Null), Entry::of);
    HeaderRow { name: escape(name), value, is_removed: false }
}
