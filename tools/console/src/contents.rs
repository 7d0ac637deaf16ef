//! The search in the keys, values and headers of records. A field that has a schema is decoded, whichever view shows it.

mod text;

use futures_util::future::BoxFuture;
use jackdaw_admin::records::{self, Extracts, Field, Filter, Verdict};
use jackdaw_client::filter::{Census, Doubt, Failure, FieldFilter, FieldPath, Fields, Reading, Root, Undecoded};
use jackdaw_client::registry::{Part, Read, Typed};
use jackdaw_protocol::records::Record;
use jackdaw_schemas::Schema;
use jackdaw_schemas::framing::Framed;
use tokio::sync::Mutex;

use self::text::{Key, Term};
use crate::decoding::{Decoding, field_of};
use crate::payload::{self, Encoding};

/// The largest key or value that is decoded, as on a record's own page. JSON of this size is always parsed.
pub(crate) const MAX_DECODED_BYTES: usize = 1 << 20;
/// Larger JSON is parsed up to this size, if it has few values: each takes about 64 bytes of memory.
const MAX_PARSED_BYTES: usize = 16 << 20;
const MAX_PARSED_VALUES: usize = 1 << 18;
/// What a header adds to the size of the headers beyond its bytes, so that many empty ones are bounded too.
const HEADER_BYTES: usize = 64;
const MAX_COLUMN_BYTES: usize = 400;
const ROOTS: [Root; 3] = [Root::Key, Root::Value, Root::Headers];
const PARTS: [Part; 2] = [Part::Key, Part::Value];
/// The JSON that a list shows, in which a key or a text is searched.
const AS_SHOWN: Read<Typed> = |schema, message, payload| schema.decode(message, payload).map(Typed::from);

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
}

/// The filter of one page.
pub(crate) struct Contents<'a> {
    wanted: Wanted,
    /// The scans of all leaders share it. Locking it also yields now and then, so other requests proceed.
    reader: Mutex<Reader<'a>>,
}

struct Reader<'a> {
    /// `None` without a registry.
    decoding: Option<Decoding<'a>>,
    census: Census,
}

impl<'a> Contents<'a> {
    pub(crate) fn new(wanted: Wanted, decoding: Option<Decoding<'a>>) -> Contents<'a> {
        Contents { wanted, reader: Mutex::new(Reader { decoding, census: Census::default() }) }
    }

    /// A field of the filter that no tested record has.
    pub(crate) fn absent_field(&self) -> Option<String> {
        Some(self.wanted.filter.as_ref()?.absent_field()?.to_owned())
    }

    /// Returns the decoding with its schemas, and the records that may match but could not be decoded.
    pub(crate) fn finish(self) -> (Option<Decoding<'a>>, Option<Undecoded>) {
        let Reader { decoding, census } = self.reader.into_inner();
        (decoding, census.undecoded())
    }

    /// Decodes a part if it has a schema, and subtracts the size of its JSON from `budget`.
    async fn read(&self, record: &Record<'_>, part: Part, read: Read<Typed>, budget: &mut usize) -> Reading {
        let Reader { decoding, census } = &mut *self.reader.lock().await;
        let Some(data) = (if part == Part::Key { record.key } else { record.value }) else { return Reading::Raw };
        let header = record.headers().filter(|it| it.key == part.header().as_bytes()).last().and_then(|it| it.value);
        let name = part.name();
        let failure = match (Framed::parse(data, header), decoding) {
            (None, _) | (_, None) => None,
            _ if data.len() > MAX_DECODED_BYTES => Some(Failure::Undecodable(format!(
                "its {name} is too large to decode; `jackdaw consume --filter` has no limit"
            ))),
            (Some(Framed { id, .. }), Some(decoding)) => match decoding.read(id, data, header, read).await {
                Ok(typed) => {
                    *budget = budget.saturating_sub(typed.json.len());
                    return census.decoded(part, typed);
                }
                Err(failure) => Some(failure),
            },
        };
        census.not_decoded(part, data, header, |id| {
            failure.unwrap_or_else(|| {
                Failure::Undecodable(format!(
                    "its {name} has schema id {id}, and this console has no Schema Registry; start it with --schema-registry URL"
                ))
            })
        })
    }

    /// Reads a part for the key or the text of the search. Those are compared with the bytes if they are in hex.
    async fn as_shown(&self, record: &Record<'_>, part: Part, budget: &mut usize) -> Reading {
        if self.wanted.view == Encoding::Hex { Reading::Raw } else { self.read(record, part, AS_SHOWN, budget).await }
    }

    /// Reads the parts that a filter or a column `reads`, by [`Root`].
    async fn typed(&self, record: &Record<'_>, reads: [bool; 3], budget: &mut usize) -> [Reading; 2] {
        let mut readings = [Reading::Raw, Reading::Raw];
        for part in PARTS.into_iter().filter(|part| reads[*part as usize]) {
            readings[part as usize] = self.read(record, part, Schema::decode_typed, budget).await;
        }
        readings
    }

    /// Whether the record matches as far as it could be decoded, and why that may be wrong.
    async fn judge(&self, record: &Record<'_>, budget: &mut usize) -> (bool, Option<Doubt>) {
        let Wanted { key, term, filter, view, .. } = &self.wanted;
        let mut doubt = None;
        if let Some(wanted) = key {
            let reading = self.as_shown(record, Part::Key, budget).await;
            if !record.key.is_some_and(|key| wanted.matches(key, json(&reading), *view)) {
                let Some(reason) = reading.doubt().filter(|_| !wanted.has_schema_id()) else { return (false, None) };
                doubt = Some(reason.clone());
            }
        }
        if let Some(term) = term {
            let reading = self.as_shown(record, Part::Value, budget).await;
            if term.find_in_record(record, json(&reading), *view).is_none() {
                let Some(reason) = reading.doubt() else { return (false, None) };
                doubt = Some(reason.clone());
            }
        }
        let Some(filter) = filter else { return (doubt.is_none(), doubt) };
        let reads = ROOTS.map(|root| filter.reads(root));
        let readings = self.typed(record, reads, budget).await;
        let judged = with_fields(record, &readings, reads, |fields| (filter.matches(fields), filter.doubt(fields)));
        match judged {
            Some((false, None)) => (false, None),
            Some((is_match, of_filter)) => (is_match && doubt.is_none(), of_filter.or(doubt)),
            None => {
                let reason = "it is too large to parse; `jackdaw consume --filter` has no limit";
                (false, Some(Doubt::certain(reason.to_owned())))
            }
        }
    }
}

fn json(reading: &Reading) -> Option<&str> {
    if let Reading::Decoded(typed) = reading { Some(&typed.json) } else { None }
}

fn is_parsable(data: &[u8]) -> bool {
    let values = || data.iter().filter(|byte| matches!(byte, b',' | b'[' | b'{')).count();
    data.len() <= MAX_DECODED_BYTES || data.len() <= MAX_PARSED_BYTES && values() <= MAX_PARSED_VALUES
}

/// Calls `read` with the record's fields, unless a part that it `reads` is too large to parse.
fn with_fields<T>(
    record: &Record<'_>,
    readings: &[Reading; 2],
    [reads_key, reads_value, reads_headers]: [bool; 3],
    read: impl FnOnce(&Fields<'_>) -> T,
) -> Option<T> {
    let fits =
        |reading, data: Option<&[u8]>| is_parsable(json(reading).map_or(data.unwrap_or_default(), str::as_bytes));
    let header_bytes = record.headers().map(|it| HEADER_BYTES + it.key.len() + it.value.map_or(0, <[u8]>::len));
    if reads_key && !fits(&readings[0], record.key)
        || reads_value && !fits(&readings[1], record.value)
        || reads_headers && header_bytes.sum::<usize>() > MAX_DECODED_BYTES
    {
        return None;
    }
    let headers = Vec::from_iter(record.headers().take_while(|_| reads_headers).map(|it| (it.key, it.value)));
    Some(read(&Fields::new(record.key, record.value, &headers).with_readings(readings)))
}

impl Filter for Contents<'_> {
    fn matches<'a>(&'a self, record: &'a Record<'_>, budget: &'a mut usize) -> BoxFuture<'a, Verdict> {
        Box::pin(async move {
            let (is_match, doubt) = self.judge(record, budget).await;
            if let Some(doubt) = &doubt {
                self.reader.lock().await.census.count(doubt);
            }
            Verdict { is_match, is_undecoded: doubt.is_some() }
        })
    }

    fn extract<'a>(&'a self, record: &'a Record<'_>, budget: &'a mut usize) -> BoxFuture<'a, Extracts> {
        Box::pin(async move {
            let Wanted { term, filter, columns, view, .. } = &self.wanted;
            let reads = ROOTS.map(|root| {
                filter.as_ref().is_some_and(|filter| filter.reads(root))
                    || columns.iter().any(|column| column.root == root)
            });
            let mut readings = self.typed(record, reads, budget).await;
            for (reading, data) in readings.iter_mut().zip([record.key, record.value]) {
                if let Some(number) =
                    data.and_then(|data| payload::integer(data, *view)).filter(|_| json(reading).is_none())
                {
                    *reading = Reading::Decoded(number.into());
                }
            }
            let of_fields = with_fields(record, &readings, reads, |fields| Extracts {
                matches: filter.as_ref().map(|filter| filter.excerpts(fields)).unwrap_or_default(),
                columns: columns.iter().map(|column| fields.text(column, MAX_COLUMN_BYTES)).collect(),
            });
            let mut extracts =
                of_fields.unwrap_or_else(|| Extracts { matches: Vec::new(), columns: vec![None; columns.len()] });
            if let Some(term) = term {
                let reading = self.as_shown(record, Part::Value, budget).await;
                extracts.matches.extend(term.find_in_record(record, json(&reading), *view));
            }
            extracts
        })
    }
}

/// The paths of the first `most` fields of a record, as a filter reads it. A truncated key or value has none.
pub(crate) async fn paths(record: &records::Record, decoding: &mut Option<Decoding<'_>>, most: usize) -> Vec<String> {
    let (mut data, mut readings) = ([None, None], [Reading::Raw, Reading::Raw]);
    for part in PARTS {
        let Some((Field { start, .. }, header)) = field_of(record, part).filter(|(it, _)| it.start.len() == it.size)
        else {
            continue;
        };
        data[part as usize] = Some(&start[..]).filter(|data| is_parsable(data));
        if let (Some(Framed { id, .. }), Some(decoding)) = (Framed::parse(start, header), &mut *decoding) {
            let typed = decoding.read(id, start, header, Schema::decode_typed).await.ok();
            readings[part as usize] =
                typed.filter(|it| is_parsable(it.json.as_bytes())).map_or(Reading::Raw, Reading::Decoded);
        }
    }
    let headers = Vec::from_iter(record.headers.iter().map(|(name, _)| (&name.start[..], None)));
    Fields::new(data[0], data[1], &headers).with_readings(&readings).paths(most)
}
