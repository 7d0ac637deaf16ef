//! Lines to records.

use std::io::{self, BufRead};

use base64::Engine;
use serde::Deserialize;
use serde_json::Value;
use serde_json::value::RawValue;
use tokio::sync::mpsc;

use super::text::Text;
use crate::{output, timestamp};

/// A line longer than this is refused: no topic takes such a record, and memory must stay bounded.
const MAX_LINE: u64 = 128 << 20;
/// Lines are handed on in chunks of about so many bytes, or as soon as the input pauses.
const CHUNK_BYTES: usize = 256 << 10;
/// With which some editors begin a file in UTF-8.
const BYTE_ORDER_MARK: &[u8] = "\u{feff}".as_bytes();

/// One record to write.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Input {
    pub(super) key: Option<Vec<u8>>,
    pub(super) value: Option<Vec<u8>>,
    pub(super) headers: Vec<(String, Option<Vec<u8>>)>,
    pub(super) partition: Option<i32>,
    pub(super) timestamp: Option<i64>,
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

/// A line and what became of it.
pub(super) struct Line {
    pub(super) number: u64,
    pub(super) parsed: Result<Input, String>,
}

/// Lines read together, and how many bytes of the input they end at.
pub(super) struct Chunk {
    pub(super) lines: Vec<Line>,
    pub(super) position: u64,
}

/// Reads lines to the end, on a thread of its own since standard input blocks. Ends early when nobody listens.
pub(super) fn read_lines(
    mut input: impl BufferedBytes,
    layout: &Layout,
    empty_is_null: bool,
    chunks: &mpsc::Sender<io::Result<Chunk>>,
) {
    let mut number = 0;
    let mut position = 0;
    let mut has_warned = false;
    loop {
        let mut lines = Vec::new();
        let mut bytes = 0;
        let end = loop {
            let line = match next_line(&mut input, number + 1) {
                Ok(line) if line.is_empty() => break Some(Ok(())),
                Ok(line) => line,
                Err(error) => break Some(Err(error)),
            };
            number += 1;
            position += line.len() as u64;
            bytes += line.len();
            if number == 1 && line.ends_with(b"\r\n") && *layout != Layout::Json {
                let decode = if input.is_utf16() { "iconv -f UTF-16 -t UTF-8 | " } else { "" };
                output::complain(&format_args!(
                    "lines end in CR LF, as on Windows: the CR stays in the values; `{decode}tr -d '\\r'` removes it"
                ));
            }
            if let Some(line) = text_of(line, number, layout) {
                let parsed = parse(line, layout, empty_is_null);
                if !has_warned
                    && let Ok(Input { timestamp: Some(ms), .. }) = &parsed
                    && let Some(warning) = timestamp::record_warning(*ms)
                {
                    has_warned = true;
                    output::complain(&format_args!("line {number}: {warning} (later lines are not reported)"));
                }
                lines.push(Line { number, parsed });
            }
            if bytes >= CHUNK_BYTES || !input.has_buffered() {
                break None;
            }
        };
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

/// The next line with its end; empty at the end of the input.
fn next_line(input: &mut impl BufRead, number: u64) -> io::Result<Vec<u8>> {
    let mut line = Vec::new();
    let read = io::Read::take(&mut *input, MAX_LINE).read_until(b'\n', &mut line)?;
    if read as u64 == MAX_LINE && line.last() != Some(&b'\n') {
        let reason = format!("line {number} is longer than {MAX_LINE} bytes");
        return Err(io::Error::new(io::ErrorKind::InvalidData, reason));
    }
    Ok(line)
}

/// What a line says, without its end and what editors put before the first one; none for an empty line between JSON records.
fn text_of(mut line: Vec<u8>, number: u64, layout: &Layout) -> Option<Vec<u8>> {
    line.pop_if(|last| *last == b'\n');
    if number == 1 && line.starts_with(BYTE_ORDER_MARK) {
        line.drain(..BYTE_ORDER_MARK.len());
    }
    let is_record = *layout != Layout::Json || !line.trim_ascii().is_empty();
    is_record.then_some(line)
}

/// A reader that knows whether the next read would wait for the system.
pub(super) trait BufferedBytes: BufRead {
    /// Whether bytes are at hand.
    fn has_buffered(&self) -> bool;

    /// Whether the input was UTF-16.
    fn is_utf16(&self) -> bool;
}

impl<R: io::Read> BufferedBytes for io::BufReader<Text<R>> {
    fn has_buffered(&self) -> bool {
        !self.buffer().is_empty()
    }

    fn is_utf16(&self) -> bool {
        self.get_ref().is_utf16()
    }
}

/// One line to a record, or what is wrong with it.
pub(super) fn parse(line: Vec<u8>, layout: &Layout, empty_is_null: bool) -> Result<Input, String> {
    let mut input = match layout {
        Layout::Value => Input { value: Some(line), ..Input::default() },
        Layout::Keyed(delimiter) => match find(&line, delimiter.as_bytes()) {
            None => Input { value: Some(line), ..Input::default() },
            Some(at) => Input {
                key: Some(line[..at].to_vec()),
                value: Some(line[at + delimiter.len()..].to_vec()),
                ..Input::default()
            },
        },
        Layout::Json => json(&line)?,
    };
    if empty_is_null {
        input.key = input.key.filter(|key| !key.is_empty());
        input.value = input.value.filter(|value| !value.is_empty());
    }
    Ok(input)
}

fn find(line: &[u8], delimiter: &[u8]) -> Option<usize> {
    line.windows(delimiter.len()).position(|window| window == delimiter)
}

/// The fields of a line; those that `consume --json` prints beside them are known but mean nothing here.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct JsonRecord<'a> {
    #[serde(borrow)]
    key: Option<&'a RawValue>,
    key_base64: Option<String>,
    #[serde(borrow, alias = "payload")]
    value: Option<&'a RawValue>,
    #[serde(alias = "payload_base64")]
    value_base64: Option<String>,
    headers: Option<Value>,
    headers_base64: Option<Vec<Option<String>>>,
    partition: Option<i32>,
    #[serde(alias = "ts")]
    timestamp: Option<i64>,
    #[serde(rename = "topic")]
    _topic: Option<serde::de::IgnoredAny>,
    #[serde(rename = "offset")]
    _offset: Option<serde::de::IgnoredAny>,
    #[serde(rename = "tstype")]
    _timestamp_type: Option<serde::de::IgnoredAny>,
    #[serde(rename = "broker")]
    _broker: Option<serde::de::IgnoredAny>,
}

fn json(line: &[u8]) -> Result<Input, String> {
    let record: JsonRecord<'_> = serde_json::from_slice(line).map_err(|error| format!("not a JSON record: {error}"))?;
    if record.partition.is_some_and(|partition| partition < 0) {
        return Err("a negative partition".to_owned());
    }
    Ok(Input {
        key: field(record.key, record.key_base64)?,
        value: field(record.value, record.value_base64)?,
        headers: match record.headers_base64 {
            Some(list) => binary_headers(&list)?,
            None => record.headers.map_or(Ok(Vec::new()), headers)?,
        },
        partition: record.partition,
        timestamp: record.timestamp,
    })
}

/// A string stands for its text, null for null, and any other JSON for itself as written.
fn field(raw: Option<&RawValue>, base64: Option<String>) -> Result<Option<Vec<u8>>, String> {
    if let Some(text) = base64 {
        return decoded(&text).map(Some);
    }
    let Some(raw) = raw.map(RawValue::get).filter(|raw| *raw != "null") else { return Ok(None) };
    if raw.starts_with('"') {
        let text: String = serde_json::from_str(raw).map_err(|error| error.to_string())?;
        return Ok(Some(text.into_bytes()));
    }
    Ok(Some(raw.as_bytes().to_vec()))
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
