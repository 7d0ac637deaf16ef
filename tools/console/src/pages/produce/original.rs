//! "Produce again": the record that has filled the form.
//!
//! The form has only text. So the record is read again when the form is submitted, and each part whose text and format are as
//! they were filled in is sent with its original bytes.

use jackdaw_admin::records::{Field, Record};
use jackdaw_client::registry::Part;
use jackdaw_schemas::framing::Framed;
use jackdaw_security::text::escape;

use super::Draft;
use crate::pages::messages::{self, export};
use crate::payload::{self, Encoding};
use crate::visit::{Problem, Visit};

/// The largest key or value, and the largest JSON of one. In hex, it still fits into a request's body.
const MAX_BYTES: usize = 1 << 20;

type Header = (String, Option<Vec<u8>>);

pub(super) struct Original {
    /// The form as it is filled in.
    pub(super) draft: Draft,
    /// Why the registry could not decode a part.
    pub(super) undecoded: Option<String>,
    record: Record,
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
        let record = messages::read_one(visit, &path, MAX_BYTES).await?;
        if export::is_truncated(&record)
            || [&record.key, &record.value].into_iter().flatten().any(|it| it.size > MAX_BYTES)
        {
            let detail =
                "This record is too large for the form. Use `jackdaw consume --json` and `jackdaw produce --json`.";
            return Err(Problem::invalid(detail));
        }
        let mut decoding = messages::decoding(visit, Encoding::Auto, MAX_BYTES)?;
        let (mut json, mut undecoded) = ([None, None], None);
        for (part, json) in [Part::Key, Part::Value].into_iter().zip(&mut json) {
            let (Some(data), Some(decoding)) = (bytes(&record, part), &mut decoding) else { continue };
            let header = record.headers.iter().rfind(|(name, _)| name.start == part.header().as_bytes());
            let header = header.and_then(|(_, value)| Some(&value.as_ref()?.start[..]));
            let Some(Framed { id, .. }) = Framed::parse(data, header) else { continue };
            match decoding.decode(id, data, header).await {
                Ok(decoded) => *json = decoded.ok().filter(|json| json.len() <= MAX_BYTES),
                Err(reason) => undecoded = Some(reason),
            }
        }
        Ok(Original { draft: fill(&path.0, &record, json), undecoded, record })
    }

    /// The original bytes of a part, or `None` if it was edited.
    pub(super) fn unedited(&self, submitted: &Draft, part: Part) -> Option<Option<&[u8]>> {
        let is_same = |field: fn(&Draft) -> &String| field(submitted) == field(&self.draft);
        // The browser omits the fields of the schemas in any other format.
        let is_same_format = |schema, message| {
            submitted.encoding == self.draft.encoding
                && (submitted.encoding != Encoding::Schema || is_same(schema) && is_same(message))
        };
        let is_unedited = match part {
            Part::Key => is_same(|it| &it.key) && is_same_format(|it| &it.key_schema, |it| &it.key_message),
            Part::Value => {
                is_same(|it| &it.value)
                    && submitted.tombstone == self.draft.tombstone
                    && is_same_format(|it| &it.value_schema, |it| &it.value_message)
            }
        };
        is_unedited.then(|| bytes(&self.record, part))
    }

    pub(super) fn unedited_headers(&self, submitted: &Draft) -> Option<Vec<Header>> {
        (submitted.headers == self.draft.headers).then(|| self.record.headers.iter().map(copy).collect())
    }

    /// The original header that has filled in this line.
    pub(super) fn header(&self, line: &str) -> Option<Header> {
        self.draft.headers.lines().position(|filled| filled == line).map(|index| copy(&self.record.headers[index]))
    }
}

fn bytes(record: &Record, part: Part) -> Option<&[u8]> {
    (if part == Part::Key { &record.key } else { &record.value }).as_ref().map(|field| &field.start[..])
}

fn copy((name, value): &(Field, Option<Field>)) -> Header {
    (String::from_utf8_lossy(&name.start).into_owned(), value.as_ref().map(|value| value.start.clone()))
}

/// `json` has the key and the value, where they were decoded. All texts survive a browser's form unchanged.
fn fill(topic: &str, record: &Record, [key_json, value_json]: [Option<String>; 2]) -> Draft {
    let [key, value] = [Part::Key, Part::Value].map(|part| bytes(record, part).unwrap_or_default());
    let value_text = str::from_utf8(value).ok().map(|text| text.replace("\r\n", "\n"));
    let value_text = value_text.filter(|text| payload::text(text.as_bytes()) == *text);
    let key_text = escape(&payload::text(key));
    let json = |json: String| jackdaw_client::escape::json(&json).into_owned();
    let line = |(name, value): &(Field, Option<Field>)| {
        let value = value.as_ref().map_or("null".to_owned(), |value| payload::inline(value, Encoding::Auto));
        escape(&format!("{}: {value}", payload::text(&name.start)))
    };
    let headers = Vec::from_iter(record.headers.iter().map(line)).join("\n");
    let draft = Draft { headers, tombstone: record.value.is_none(), ..Draft::default() };
    if value_json.is_some() || key_json.is_some() && draft.tombstone {
        let key_schema = if key_json.is_some() { format!("{topic}-key") } else { String::new() };
        let (key, value) = (key_json.map_or(key_text, json), value_json.map(json).unwrap_or_default());
        Draft { key, value, encoding: Encoding::Schema, key_schema, value_schema: format!("{topic}-value"), ..draft }
    } else if let Some(value) = value_text.filter(|_| key_text.as_bytes() == key) {
        Draft { key: key_text, value, encoding: Encoding::Text, ..draft }
    } else {
        Draft { key: payload::hex(key), value: payload::hex(value), encoding: Encoding::Hex, ..draft }
    }
}
