//! Lines to records.

use std::collections::BTreeMap;
use std::fmt;
use std::io::{self, BufRead, BufReader, Read};

use base64::Engine;
use encoding_rs::{Encoding, UTF_8};
use encoding_rs_io::DecodeReaderBytesBuilder;
use jackdaw_client::registry::{Encoder, Part};
use jackdaw_terminal::{output, timestamp};
use serde::de::{Deserialize, DeserializeOwned, Deserializer, MapAccess, Visitor};
use serde_json::Value;
use serde_json::value::RawValue;
use tokio::sync::mpsc;

/// A line longer than this is refused: no topic takes such a record, and memory must stay bounded.
const MAX_LINE: u64 = 128 << 20;
/// Lines are handed on in chunks of about so many bytes, or as soon as the input pauses.
const CHUNK_BYTES: usize = 256 << 10;
const READ_BUFFER: usize = 256 << 10;

/// One record to write.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Input {
    pub key: Option<Vec<u8>>,
    pub value: Option<Vec<u8>>,
    pub headers: Vec<(String, Option<Vec<u8>>)>,
    /// The topic must have it.
    pub partition: Option<i32>,
    pub timestamp: Option<i64>,
}

/// What a line holds.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Layout {
    /// A value.
    Value,
    /// A key, this delimiter, and a value; without the delimiter just a value.
    Keyed(String),
    /// A JSON object.
    Json,
}

/// The options that apply to the record of every line.
#[derive(Debug, Default)]
pub(super) struct RecordOptions {
    /// The key of a line that has none.
    pub(super) key: Option<String>,
    /// They follow the line's own headers.
    pub(super) headers: Vec<(String, String)>,
    pub(super) empty_is_null: bool,
    pub(super) ignores_partitions: bool,
    pub(super) renews_timestamps: bool,
}

impl RecordOptions {
    fn clear_ignored(&self, input: &mut Input) {
        input.partition.take_if(|_| self.ignores_partitions);
        input.timestamp.take_if(|_| self.renews_timestamps);
    }
}

/// The schemas of the parts that are given as JSON and written encoded.
#[derive(Clone, Copy, Default)]
pub(super) struct Schemas<'a> {
    pub(super) key: Option<&'a Encoder>,
    pub(super) value: Option<&'a Encoder>,
}

/// A line and what became of it.
pub struct Line {
    pub number: u64,
    pub parsed: Result<Input, String>,
}

/// Lines read together, and how many bytes of the input they end at.
pub struct Chunk {
    pub lines: Vec<Line>,
    pub position: u64,
}

/// Reads lines to the end, on a thread of its own since standard input blocks. Ends early when nobody listens.
pub(super) fn read_lines(
    input: impl Read,
    layout: &Layout,
    options: &RecordOptions,
    schemas: Schemas<'_>,
    chunks: &mpsc::Sender<io::Result<Chunk>>,
) {
    let (mut input, is_utf16) = match transcoded(input) {
        Ok((input, is_utf16)) => (BufReader::with_capacity(READ_BUFFER, input), is_utf16),
        Err(error) => return drop(chunks.blocking_send(Err(error))),
    };
    let mut number = 0;
    let mut position = 0;
    let mut has_warned = false;
    let mut lines_per_chunk = 0;
    loop {
        let mut lines = Vec::with_capacity(lines_per_chunk);
        let mut bytes = 0;
        let end = loop {
            let line = match next_line(&mut input, number + 1) {
                Ok(line) if line.is_empty() => break Some(Ok(())),
                Ok(line) if is_utf16 && String::from_utf8_lossy(&line).contains(char::REPLACEMENT_CHARACTER) => {
                    let reason = format!("line {} is not valid UTF-16: save the file as UTF-8", number + 1);
                    break Some(Err(io::Error::new(io::ErrorKind::InvalidData, reason)));
                }
                Ok(line) => line,
                Err(error) => break Some(Err(error)),
            };
            number += 1;
            position += line.len() as u64;
            bytes += line.len();
            if number == 1 && line.ends_with(b"\r\n") && *layout != Layout::Json && schemas.value.is_none() {
                let decode = if is_utf16 { "iconv -f UTF-16 -t UTF-8 | " } else { "" };
                output::complain(&format_args!(
                    "lines end in CR LF, as on Windows: the CR stays in the values; `{decode}tr -d '\\r'` removes it"
                ));
            }
            // A blank line is no JSON.
            let is_skipped =
                |line: &Vec<u8>| schemas.value.is_some() && !options.empty_is_null && line.trim_ascii().is_empty();
            if let Some(line) = text_of(line, layout).filter(|line| !is_skipped(line)) {
                let parsed = parse(line, layout, options, schemas);
                if !has_warned
                    && let Ok(Input { timestamp: Some(ms), .. }) = &parsed
                    && let Some(warning) = timestamp::record_warning(*ms)
                {
                    has_warned = true;
                    output::complain(&format_args!("line {number}: {warning} (later lines are not reported)"));
                }
                lines.push(Line { number, parsed });
            }
            if bytes >= CHUNK_BYTES || input.buffer().is_empty() {
                break None;
            }
        };
        lines_per_chunk = lines.len().next_power_of_two();
        // The lines read before an error are good.
        if !lines.is_empty() && chunks.blocking_send(Ok(Chunk { lines, position })).is_err() {
            return;
        }
        match end {
            None => {}
            Some(Ok(())) => return,
            Some(Err(error)) => {
                // Nobody may listen any more.
                let _ = chunks.blocking_send(Err(error));
                return;
            }
        }
    }
}

/// Reads only the partition and the timestamp of each JSON line. It skips what is invalid, which [`read_lines`] reports.
pub(super) fn scan(input: impl Read, options: &RecordOptions, mut visit: impl FnMut(u64, &Input)) -> io::Result<()> {
    #[derive(serde::Deserialize)]
    struct Placement<'a> {
        partition: Option<i32>,
        #[serde(borrow, alias = "ts")]
        timestamp: Option<&'a RawValue>,
    }
    let mut input = BufReader::with_capacity(READ_BUFFER, transcoded(input)?.0);
    for number in 1.. {
        let line = next_line(&mut input, number)?;
        if line.is_empty() {
            break;
        }
        if let Ok(Placement { partition, timestamp }) = serde_json::from_slice(&line)
            && let Ok(timestamp) = timestamp.map_or(Ok(None), timestamp_of)
        {
            let mut placed = Input { partition, timestamp, ..Input::default() };
            options.clear_ignored(&mut placed);
            visit(number, &placed);
        }
    }
    Ok(())
}

/// The input without its byte order mark, and whether it is converted from UTF-16. All other bytes are unchanged.
fn transcoded<'a>(input: impl Read + 'a) -> io::Result<(Box<dyn Read + 'a>, bool)> {
    // The decoder waits for three bytes, which would hold back a shorter first line of a pipe.
    let (mut input, mut start) = (BufReader::new(input), Vec::new());
    input.by_ref().take(3).read_until(b'\n', &mut start)?;
    let encoding = Encoding::for_bom(&start);
    let input = io::Cursor::new(start).chain(input);
    let Some((encoding, _)) = encoding else { return Ok((Box::new(input), false)) };
    Ok((Box::new(DecodeReaderBytesBuilder::new().utf8_passthru(true).strip_bom(true).build(input)), encoding != UTF_8))
}

/// The next line with its end; empty at the end of the input.
pub fn next_line(input: &mut impl BufRead, number: u64) -> io::Result<Vec<u8>> {
    let mut line = Vec::new();
    let read = input.take(MAX_LINE).read_until(b'\n', &mut line)?;
    if read as u64 == MAX_LINE && line.last() != Some(&b'\n') {
        let reason = format!("line {number} is longer than {MAX_LINE} bytes");
        return Err(io::Error::new(io::ErrorKind::InvalidData, reason));
    }
    Ok(line)
}

/// A line without its end. `None` for a blank line in keyed or JSON input, which is skipped.
fn text_of(mut line: Vec<u8>, layout: &Layout) -> Option<Vec<u8>> {
    line.pop_if(|last| *last == b'\n');
    let is_blank = line.trim_ascii().is_empty();
    let is_record = match layout {
        Layout::Value => true,
        // A tab alone is an empty key and an empty value.
        Layout::Keyed(delimiter) => !is_blank || find(&line, delimiter.as_bytes()).is_some(),
        Layout::Json => !is_blank,
    };
    is_record.then_some(line)
}

/// One line to a record, or what is wrong with it.
pub(super) fn parse(
    mut line: Vec<u8>,
    layout: &Layout,
    options: &RecordOptions,
    mut schemas: Schemas<'_>,
) -> Result<Input, String> {
    line.pop_if(|last| *last == b'\r' && schemas.value.is_some());
    let mut input = match layout {
        Layout::Value => Input { value: Some(line), ..Input::default() },
        Layout::Keyed(delimiter) => match find(&line, delimiter.as_bytes()) {
            None => Input { value: Some(line), ..Input::default() },
            Some(at) => {
                let key = line[..at].to_vec();
                line.drain(..at + delimiter.len());
                Input { key: Some(key), value: Some(line), ..Input::default() }
            }
        },
        Layout::Json => json(&line, &mut schemas)?,
    };
    options.clear_ignored(&mut input);
    input.key = input.key.or_else(|| options.key.clone().map(String::into_bytes));
    input.headers.extend(options.headers.iter().map(|(name, value)| (name.clone(), Some(value.clone().into_bytes()))));
    for (part, field, encoder) in
        [(Part::Key, &mut input.key, schemas.key), (Part::Value, &mut input.value, schemas.value)]
    {
        let empty: &[u8] = if encoder.is_some() && *layout == Layout::Json { b"\"\"" } else { b"" };
        field.take_if(|data| options.empty_is_null && data == empty);
        if let (Some(data), Some(encoder)) = (field, encoder) {
            // The encoder sees a single line, so its line number would mislead.
            let explain = |reason: String| reason.replace(" line 1,", " line 1").replace(" line 1 column", " column");
            *data = encoder.encode(data).map_err(|reason| format!("{}: {}", part.name(), explain(reason)))?;
            // The header of a copied record would override the new schema id.
            input.headers.retain(|(name, _)| name != part.header());
        }
    }
    Ok(input)
}

/// The position of the first `delimiter`, which must not be empty.
pub fn find(line: &[u8], delimiter: &[u8]) -> Option<usize> {
    // Comparing the first byte saves a call of memcmp at nearly every position.
    line.windows(delimiter.len()).position(|window| window[0] == delimiter[0] && window == delimiter)
}

/// The longest part of a wrong value that an error repeats, in characters.
const QUOTED_LENGTH: usize = 60;

/// Removes the schema of a part that is given in base64, which is written unchanged.
fn json(line: &[u8], schemas: &mut Schemas<'_>) -> Result<Input, String> {
    let Fields(fields) = serde_json::from_slice(line).map_err(|error| {
        // The parser sees a single line, so its line number would mislead.
        let reason = error.to_string().replace(" at line 1 column ", " at column ");
        format!("not a JSON record: {reason}")
    })?;
    let mut input = Input::default();
    let mut seen = BTreeMap::new();
    // Some fields override the plain ones, so they are applied last.
    let (overriding, plain): (Vec<_>, Vec<_>) =
        fields.iter().partition(|(name, _)| name.ends_with("_base64") || name == "decoded");
    for (name, raw) in plain.into_iter().chain(overriding) {
        let field = match name.as_str() {
            "payload" => "value",
            "payload_base64" => "value_base64",
            "ts" => "timestamp",
            other => other,
        };
        let set = match seen.insert(field, name) {
            Some(first) => Err(format!("it repeats the field {first:?}")),
            None => set_field(&mut input, field, raw, schemas),
        };
        set.map_err(|reason| format!("field {name:?} with value {}: {reason}", shortened(raw.get())))?;
    }
    Ok(input)
}

/// The fields of a JSON object in their order, including repeated ones.
struct Fields<'a>(Vec<(String, &'a RawValue)>);

impl<'a> Deserialize<'a> for Fields<'a> {
    fn deserialize<D: Deserializer<'a>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(Fields(Vec::new()))
    }
}

impl<'a> Visitor<'a> for Fields<'a> {
    type Value = Self;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(r#"an object such as {"key":"k","value":"v"}"#)
    }

    fn visit_map<M: MapAccess<'a>>(mut self, mut map: M) -> Result<Self, M::Error> {
        while let Some(field) = map.next_entry()? {
            self.0.push(field);
        }
        Ok(self)
    }
}

fn set_field(input: &mut Input, field: &str, raw: &RawValue, schemas: &mut Schemas<'_>) -> Result<(), String> {
    match field {
        "key" => input.key = bytes_of(raw, schemas.key.is_some())?,
        "value" => input.value = bytes_of(raw, schemas.value.is_some())?,
        "key_base64" | "value_base64" => {
            if let Some(text) = typed::<String>(raw, "a string in base64")? {
                match field {
                    "key_base64" => (input.key, schemas.key) = (Some(decoded(&text)?), None),
                    _ => (input.value, schemas.value) = (Some(decoded(&text)?), None),
                }
            }
        }
        "decoded" => {
            for name in typed::<Vec<String>>(raw, "a list of field names")?.unwrap_or_default() {
                let (part, data, schema) = if name == "key" {
                    ("key", &mut input.key, schemas.key)
                } else {
                    ("value", &mut input.value, schemas.value)
                };
                schema.ok_or_else(|| format!("pass --{part}-schema, or remove this field to write plain JSON"))?;
                data.get_or_insert_with(|| b"null".to_vec());
            }
        }
        "headers" => input.headers = typed(raw, "an object")?.map_or(Ok(Vec::new()), headers)?,
        "headers_base64" => {
            if let Some(list) = typed::<Vec<Option<String>>>(raw, "an array of names and values in base64")? {
                input.headers = binary_headers(&list)?;
            }
        }
        "partition" => {
            input.partition = typed(raw, "a partition number, without quotes")?;
            if input.partition.is_some_and(|partition| partition < 0) {
                return Err("a partition cannot be negative".to_owned());
            }
        }
        "timestamp" => input.timestamp = timestamp_of(raw)?,
        // `consume --json` prints these, and they mean nothing here.
        "topic" | "offset" | "tstype" | "broker" => {}
        _ => {
            let known = "key, value, headers, partition, timestamp, key_base64, value_base64 or headers_base64";
            return Err(format!("unknown field; use {known}"));
        }
    }
    Ok(())
}

fn timestamp_of(raw: &RawValue) -> Result<Option<i64>, String> {
    let text = serde_json::from_str::<&str>(raw.get()).ok();
    match text.and_then(|text| text.parse::<jiff::Timestamp>().ok()) {
        Some(time) => Ok(Some(time.as_millisecond())),
        None => typed(raw, r#"milliseconds since 1970 without quotes, or a time such as "2026-01-31T12:00:00Z""#),
    }
}

/// The value of a field that may be null.
fn typed<T: DeserializeOwned>(raw: &RawValue, expected: &str) -> Result<Option<T>, String> {
    serde_json::from_str(raw.get()).map_err(|_| format!("expected {expected}"))
}

fn shortened(text: &str) -> String {
    match text.char_indices().nth(QUOTED_LENGTH) {
        Some((end, _)) => format!("{}...", &text[..end]),
        None => text.to_owned(),
    }
}

/// A string is its text, null is null, and any other JSON is itself as written. For a schema, a string is JSON too.
fn bytes_of(raw: &RawValue, has_schema: bool) -> Result<Option<Vec<u8>>, String> {
    if raw.get() == "null" || raw.get().starts_with('"') && !has_schema {
        return Ok(typed::<String>(raw, "a string of valid Unicode")?.map(String::into_bytes));
    }
    Ok(Some(raw.get().as_bytes().to_vec()))
}

fn decoded(text: &str) -> Result<Vec<u8>, String> {
    base64::engine::general_purpose::STANDARD.decode(text).map_err(|error| format!("bad base64: {error}"))
}

type Headers = Vec<(String, Option<Vec<u8>>)>;

/// `["k", "AP8="]`: names, and values in base64.
fn binary_headers(list: &[Option<String>]) -> Result<Headers, String> {
    let pair = |pair: &[Option<String>]| match pair {
        [Some(key), value] => Ok((key.clone(), value.as_deref().map(decoded).transpose()?)),
        _ => Err("headers_base64 must be an array of names, each before its value".to_owned()),
    };
    list.chunks(2).map(pair).collect()
}

/// `{"k": "v"}`, `[["k", "v"]]`, `[{"key": "k", "value": "v"}]`, or kcat's `["k", "v"]`.
fn headers(value: Value) -> Result<Headers, String> {
    const FORMS: &str = "headers must be an object, or an array of pairs";
    match value {
        Value::Null => Ok(Vec::new()),
        Value::Object(map) => Ok(map.into_iter().map(|(key, value)| (key, plain(value))).collect()),
        Value::Array(items) if items.iter().all(|item| item.is_string() || item.is_null()) => {
            let pairs = items.chunks(2).map(|pair| match pair {
                [Value::String(key), value] => Ok((key.clone(), plain(value.clone()))),
                _ => Err(FORMS.to_owned()),
            });
            pairs.collect()
        }
        Value::Array(items) => items.into_iter().map(pair).collect(),
        _ => Err(FORMS.to_owned()),
    }
}

fn pair(item: Value) -> Result<(String, Option<Vec<u8>>), String> {
    match item {
        Value::Array(pair) => match <[Value; 2]>::try_from(pair) {
            Ok([Value::String(key), value]) => Ok((key, plain(value))),
            _ => Err("a header must be a pair of a string and a value".to_owned()),
        },
        Value::Object(mut map) => match (map.remove("key"), map.remove("value")) {
            (Some(Value::String(key)), value) => Ok((key, plain(value.unwrap_or(Value::Null)))),
            _ => Err("a header needs a \"key\"".to_owned()),
        },
        _ => Err("a header must be a pair of a string and a value".to_owned()),
    }
}

fn plain(value: Value) -> Option<Vec<u8>> {
    match value {
        Value::Null => None,
        Value::String(text) => Some(text.into_bytes()),
        other => Some(other.to_string().into_bytes()),
    }
}

#[cfg(test)]
mod tests;
