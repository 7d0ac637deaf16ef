//! The search for a complete key, and for a part of a value or header.

use jackdaw_client::filter::{Excerpt, find_lowercase};
use jackdaw_protocol::records::Record;
use jackdaw_schemas::framing::Framed;
use jackdaw_terminal::record_data::is_same_key;

use crate::payload::{self, Encoding};

const MAX_TERM_BYTES: usize = 1024;
/// The bytes on each side of a match in hex. They are more than an excerpt shows, so that it marks the omission.
const HEX_CONTEXT_BYTES: usize = 24;

/// A complete key to search for.
pub(super) struct Key {
    text: String,
    /// The bytes that the text spells in hex, in which the list shows a binary key.
    binary: Option<Vec<u8>>,
}

impl Key {
    /// `None` for an empty field.
    pub(super) fn parse(text: &str, view: Encoding) -> Result<Option<Key>, String> {
        let binary = payload::parse(text, Encoding::Hex);
        let binary = if view == Encoding::Hex { Some(binary?) } else { binary.ok() };
        Ok((!text.is_empty()).then(|| Key { text: text.to_owned(), binary }))
    }

    /// Whether the text spells a key with its schema id in hex, as the list shows one that it cannot decode.
    pub(super) fn has_schema_id(&self) -> bool {
        self.binary.as_deref().is_some_and(|key| Framed::parse(key, None).is_some())
    }

    /// `decoded` is the key's JSON, if it has a schema.
    pub(super) fn matches(&self, key: &[u8], decoded: Option<&str>, view: Encoding) -> bool {
        let is_spelled_in_hex = self.binary.as_deref() == Some(key);
        if view == Encoding::Hex {
            return is_spelled_in_hex;
        }
        let number = payload::integer(key, view);
        let decoded = number.as_deref().or(decoded);
        // Numbers are compared as text, because parsing could round them.
        let plain_json = || str::from_utf8(key).ok().filter(|text| text.starts_with(['{', '[', '"']));
        key == self.text.as_bytes()
            || decoded.or_else(plain_json).is_some_and(|json| is_same_key(json, &self.text))
            || is_spelled_in_hex && decoded.is_none() && !payload::is_text(key, false)
            || self.text.contains('\\') && payload::text(key) == self.text
    }
}

/// A part of a value or header to search for. It is not empty.
pub(super) enum Term {
    /// Alternative spellings, in lowercase.
    Text(Vec<String>),
    Bytes(Vec<u8>),
}

impl Term {
    /// `None` for an empty field.
    pub(super) fn parse(text: &str, view: Encoding) -> Result<Option<Term>, String> {
        if text.len() > MAX_TERM_BYTES {
            return Err(format!("the limit is {MAX_TERM_BYTES} bytes"));
        }
        if view == Encoding::Hex {
            return Ok(Some(payload::parse(text, view)?).filter(|bytes| !bytes.is_empty()).map(Term::Bytes));
        }
        // A member that is copied from indented JSON has a space that the record may lack.
        let mut spellings = vec![text.to_lowercase(), text.to_lowercase().replace("\": ", "\":")];
        spellings.dedup();
        Ok((!text.is_empty()).then_some(Term::Text(spellings)))
    }

    /// The first match in `data`.
    fn find(&self, label: &str, data: &[u8]) -> Option<Excerpt> {
        match self {
            Term::Bytes(bytes) => {
                let start = data.windows(bytes.len()).position(|window| window == bytes)?;
                let (first, end) = (start.saturating_sub(HEX_CONTEXT_BYTES), start + bytes.len());
                let text = payload::hex(&data[first..data.len().min(end + HEX_CONTEXT_BYTES)]);
                Some(Excerpt::new(label, &text, 3 * (start - first)..3 * (end - first) - 1))
            }
            Term::Text(spellings) => {
                let find_in = |text: &str| {
                    let range = spellings.iter().find_map(|spelling| find_lowercase(text, spelling))?;
                    Some(Excerpt::new(label, text, range))
                };
                let mut texts = data.utf8_chunks().map(|chunk| chunk.valid());
                texts.find_map(|text| find_in(text).or_else(|| find_in(&unescaped(text)?)))
            }
        }
    }

    /// The first match in a record's value, which is `json` if it was decoded, or else in its headers.
    pub(super) fn find_in_record(&self, record: &Record<'_>, json: Option<&str>, view: Encoding) -> Option<Excerpt> {
        let find = |label: &str, data: &[u8]| {
            self.find(label, payload::integer(data, view).as_ref().map_or(data, |it| it.as_bytes()))
        };
        let json = json.filter(|_| record.value.is_some_and(|value| payload::integer(value, view).is_none()));
        json.map(str::as_bytes).or(record.value).and_then(|value| find("value", value)).or_else(|| {
            record.headers().find_map(|header| {
                let label = || format!("header {}", payload::text(header.key));
                find("header", header.key).or_else(|| find(&label(), header.value?))
            })
        })
    }
}

/// JSON with the escapes in its strings resolved, such as the `\u00e4` that Python writes. `None` if it has none, or is not JSON.
fn unescaped(json: &str) -> Option<String> {
    if !json.contains('\\') {
        return None;
    }
    let (mut text, mut rest) = (String::new(), json);
    while let Some(start) = rest.find('"') {
        let mut strings = serde_json::Deserializer::from_str(&rest[start..]).into_iter::<String>();
        text.extend([&rest[..=start], strings.next()?.ok()?.as_str(), "\""]);
        rest = &rest[start + strings.byte_offset()..];
    }
    Some(text + rest)
}
