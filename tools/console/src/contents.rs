//! The search in the keys, values and headers of records. A field is searched as the page shows it: decoded, if it has a schema.

use std::pin::Pin;
use std::sync::OnceLock;

use jackdaw_admin::records::Filter;
use jackdaw_client::registry::Part;
use jackdaw_protocol::records::Record;
use jackdaw_schemas::framing::Framed;
use jackdaw_terminal::record_data::is_same_key;
use tokio::sync::Mutex;

use crate::decoding::Decoding;
use crate::payload::{self, Encoding};

const MAX_TERM_BYTES: usize = 1024;
/// The largest field that is decoded, as on a record's own page.
const MAX_DECODED_BYTES: usize = 1 << 20;

/// A complete key to search for.
struct Key {
    text: String,
    /// The bytes that the text spells in hex, in which the list shows a binary key.
    binary: Option<Vec<u8>>,
}

impl Key {
    /// `None` for an empty field.
    fn parse(text: &str, view: Encoding) -> Result<Option<Key>, String> {
        let binary = payload::parse(text, Encoding::Hex);
        let binary = if view == Encoding::Hex { Some(binary?) } else { binary.ok() };
        Ok((!text.is_empty()).then(|| Key { text: text.to_owned(), binary }))
    }

    /// `decoded` is the key's JSON, if it has a schema or is shown as a number.
    fn matches(&self, key: &[u8], decoded: Option<&str>, view: Encoding) -> bool {
        let is_spelled_in_hex = self.binary.as_deref() == Some(key);
        if view == Encoding::Hex {
            return is_spelled_in_hex;
        }
        // Numbers are compared as text, because parsing could round them.
        let plain_json = || str::from_utf8(key).ok().filter(|text| text.starts_with(['{', '[', '"']));
        key == self.text.as_bytes()
            || decoded.or_else(plain_json).is_some_and(|json| is_same_key(json, &self.text))
            || is_spelled_in_hex && decoded.is_none() && !payload::is_text(key, false)
            || self.text.contains('\\') && payload::text(key) == self.text
    }
}

/// A part of a value or header to search for. It is not empty.
enum Term {
    /// Alternative spellings, in lowercase.
    Text(Vec<String>),
    Bytes(Vec<u8>),
}

impl Term {
    /// `None` for an empty field.
    fn parse(text: &str, view: Encoding) -> Result<Option<Term>, String> {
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

    fn is_in(&self, data: &[u8]) -> bool {
        match self {
            Term::Bytes(bytes) => data.windows(bytes.len()).any(|window| window == bytes),
            Term::Text(spellings) => {
                let has_spelling = |text: &str| {
                    let text = text.to_lowercase();
                    spellings.iter().any(|spelling| text.contains(spelling))
                };
                let mut texts = data.utf8_chunks().map(|chunk| chunk.valid());
                texts.any(|text| has_spelling(text) || unescaped(text).is_some_and(|text| has_spelling(&text)))
            }
        }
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

/// The fields of the search form.
pub(crate) struct Wanted {
    key: Option<Key>,
    term: Option<Term>,
    view: Encoding,
}

impl Wanted {
    /// `None` if both fields are empty. The error is a sentence that names the field.
    pub(crate) fn parse(key: &str, term: &str, view: Encoding) -> Result<Option<Wanted>, String> {
        let key = Key::parse(key, view).map_err(|error| format!("Key: {error}."))?;
        let term = Term::parse(term, view).map_err(|error| format!("Value or header: {error}."))?;
        Ok((key.is_some() || term.is_some()).then_some(Wanted { key, term, view }))
    }
}

/// The filter of one page.
pub(crate) struct Contents<'a> {
    wanted: Wanted,
    /// The scans of all leaders share it. Locking it also yields now and then, so other requests proceed.
    decoding: Mutex<Option<Decoding<'a>>>,
    undecoded: OnceLock<String>,
}

impl<'a> Contents<'a> {
    pub(crate) fn new(wanted: Wanted, decoding: Option<Decoding<'a>>) -> Contents<'a> {
        Contents { wanted, decoding: Mutex::new(decoding), undecoded: OnceLock::new() }
    }

    /// Returns the decoding with its schemas, and why only the bytes of some fields were searched.
    pub(crate) fn finish(self) -> (Option<Decoding<'a>>, Option<String>) {
        (self.decoding.into_inner(), self.undecoded.into_inner())
    }

    /// The JSON of a field that has a schema or is shown as a number. Its size is subtracted from `budget`.
    async fn decoded(&self, record: &Record<'_>, part: Part, budget: &mut usize) -> Option<String> {
        let mut decoding = self.decoding.lock().await;
        let data = if part == Part::Key { record.key } else { record.value }?;
        if let Some(number) = payload::integer(data, self.wanted.view) {
            return Some(number);
        }
        let decoding = decoding.as_mut()?;
        let header = record.headers().filter(|it| it.key == part.header().as_bytes()).last().and_then(|it| it.value);
        let id = Framed::parse(data, header)?.id;
        let result = match data.len() {
            ..=MAX_DECODED_BYTES => decoding.decode(id, data, header).await,
            _ => Err(format!("a {} is too large to decode", part.name())),
        };
        let json = result.map_err(|reason| self.undecoded.get_or_init(|| reason)).ok()?.ok()?;
        *budget = budget.saturating_sub(json.len());
        Some(json)
    }
}

impl Filter for Contents<'_> {
    fn matches<'a>(
        &'a self,
        record: &'a Record<'_>,
        budget: &'a mut usize,
    ) -> Pin<Box<dyn Future<Output = bool> + Send + 'a>> {
        Box::pin(async move {
            let Wanted { key, term, view } = &self.wanted;
            if let Some(wanted) = key {
                let json = self.decoded(record, Part::Key, budget).await;
                if !record.key.is_some_and(|key| wanted.matches(key, json.as_deref(), *view)) {
                    return false;
                }
            }
            let Some(term) = term else { return true };
            let json = self.decoded(record, Part::Value, budget).await;
            let has_term =
                |data: &[u8]| term.is_in(payload::integer(data, *view).as_ref().map_or(data, |it| it.as_bytes()));
            json.as_ref().map(String::as_bytes).or(record.value).is_some_and(has_term)
                || record.headers().any(|header| has_term(header.key) || header.value.is_some_and(has_term))
        })
    }
}
