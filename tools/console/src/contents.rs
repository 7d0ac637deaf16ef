//! The search in the keys, values and headers of records. A field is searched as the page shows it: decoded, if it has a schema.

use std::sync::OnceLock;

use futures_util::future::BoxFuture;
use jackdaw_admin::records::{Extracts, Filter};
use jackdaw_client::filter::{Excerpt, FieldFilter, FieldPath, Fields, Root, find_lowercase};
use jackdaw_client::registry::Part;
use jackdaw_protocol::records::Record;
use jackdaw_schemas::framing::Framed;
use jackdaw_terminal::record_data::is_same_key;
use tokio::sync::Mutex;

use crate::decoding::Decoding;
use crate::payload::{self, Encoding};

const MAX_TERM_BYTES: usize = 1024;
/// The largest key or value that is decoded, as on a record's own page, or parsed for a filter or a column.
const MAX_DECODED_BYTES: usize = 1 << 20;
/// What a header adds to that size beyond its bytes, so that many empty ones are bounded too.
const HEADER_BYTES: usize = 64;
const MAX_COLUMN_BYTES: usize = 400;
/// The bytes on each side of a match in hex. They are more than an excerpt shows, so that it marks the omission.
const HEX_CONTEXT_BYTES: usize = 24;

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
    fn find_in_record(&self, record: &Record<'_>, json: Option<&str>, view: Encoding) -> Option<Excerpt> {
        let find = |label: &str, data: &[u8]| {
            self.find(label, payload::integer(data, view).as_ref().map_or(data, |it| it.as_bytes()))
        };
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

/// The fields of the search form.
pub(crate) struct Wanted {
    key: Option<Key>,
    term: Option<Term>,
    filter: Option<FieldFilter>,
    pub(crate) columns: Vec<FieldPath>,
    view: Encoding,
}

impl Wanted {
    /// The error is a sentence that names the field.
    pub(crate) fn parse(key: &str, term: &str, filter: &str, columns: &str, view: Encoding) -> Result<Wanted, String> {
        let filter = (!filter.trim().is_empty()).then(|| filter.parse());
        Ok(Wanted {
            key: Key::parse(key, view).map_err(|error| format!("Key: {error}."))?,
            term: Term::parse(term, view).map_err(|error| format!("Value or header: {error}."))?,
            filter: filter.transpose().map_err(|error| format!("Filter, {error}."))?,
            columns: FieldPath::parse_list(columns).map_err(|error| format!("Columns, {error}."))?,
            view,
        })
    }

    /// Whether it rejects any record.
    pub(crate) fn is_search(&self) -> bool {
        self.key.is_some() || self.term.is_some() || self.filter.is_some()
    }

    fn filter_reads(&self, root: Root) -> bool {
        self.filter.as_ref().is_some_and(|filter| filter.reads(root))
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

    /// Returns the decoding with its schemas, and why some keys or values could not be searched as the page shows them.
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

    /// Calls `read` with the record's fields, unless a part that it `reads` is too large to parse. `json` has the key and the
    /// value, where they were decoded.
    fn with_fields<T>(
        &self,
        record: &Record<'_>,
        json: &[Option<String>; 2],
        reads: impl Fn(Root) -> bool,
        read: impl FnOnce(&Fields<'_>) -> T,
    ) -> Option<T> {
        let [key, value] = [(&json[0], record.key), (&json[1], record.value)]
            .map(|(json, data)| json.as_ref().map(String::as_bytes).or(data));
        let header_bytes =
            || record.headers().map(|it| HEADER_BYTES + it.key.len() + it.value.map_or(0, <[u8]>::len)).sum();
        let size = |root| match root {
            Root::Key => key.map_or(0, <[u8]>::len),
            Root::Value => value.map_or(0, <[u8]>::len),
            Root::Headers => header_bytes(),
        };
        if [Root::Key, Root::Value, Root::Headers].into_iter().any(|root| reads(root) && size(root) > MAX_DECODED_BYTES)
        {
            self.undecoded
                .get_or_init(|| "a record is too large to parse; `jackdaw consume --filter` has no limit".to_owned());
            return None;
        }
        let headers =
            Vec::from_iter(record.headers().take_while(|_| reads(Root::Headers)).map(|it| (it.key, it.value)));
        Some(read(&Fields::new(key, value, &headers)))
    }
}

impl Filter for Contents<'_> {
    fn matches<'a>(&'a self, record: &'a Record<'_>, budget: &'a mut usize) -> BoxFuture<'a, bool> {
        Box::pin(async move {
            let Wanted { key, term, filter, view, .. } = &self.wanted;
            let mut json = [None, None];
            if key.is_some() || self.wanted.filter_reads(Root::Key) {
                json[0] = self.decoded(record, Part::Key, budget).await;
            }
            if key
                .as_ref()
                .is_some_and(|wanted| !record.key.is_some_and(|key| wanted.matches(key, json[0].as_deref(), *view)))
            {
                return false;
            }
            if term.is_some() || self.wanted.filter_reads(Root::Value) {
                json[1] = self.decoded(record, Part::Value, budget).await;
            }
            term.as_ref().is_none_or(|term| term.find_in_record(record, json[1].as_deref(), *view).is_some())
                && filter.as_ref().is_none_or(|filter| {
                    self.with_fields(record, &json, |root| filter.reads(root), |fields| filter.matches(fields))
                        == Some(true)
                })
        })
    }

    fn extract<'a>(&'a self, record: &'a Record<'_>, budget: &'a mut usize) -> BoxFuture<'a, Extracts> {
        Box::pin(async move {
            let Wanted { term, filter, columns, view, .. } = &self.wanted;
            let reads = |root| self.wanted.filter_reads(root) || columns.iter().any(|column| column.root == root);
            let mut json = [None, None];
            if reads(Root::Key) {
                json[0] = self.decoded(record, Part::Key, budget).await;
            }
            if term.is_some() || reads(Root::Value) {
                json[1] = self.decoded(record, Part::Value, budget).await;
            }
            let of_fields = self.with_fields(record, &json, reads, |fields| Extracts {
                matches: filter.as_ref().map(|filter| filter.excerpts(fields)).unwrap_or_default(),
                columns: columns.iter().map(|column| fields.text(column, MAX_COLUMN_BYTES)).collect(),
            });
            let mut extracts =
                of_fields.unwrap_or_else(|| Extracts { matches: Vec::new(), columns: vec![None; columns.len()] });
            extracts
                .matches
                .extend(term.as_ref().and_then(|term| term.find_in_record(record, json[1].as_deref(), *view)));
            extracts
        })
    }
}
