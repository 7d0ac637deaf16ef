//! How a record is printed: kcat's format tokens, or kcat's JSON envelope.

use std::io::{self, Write};

use base64::Engine;
use jackdaw_client::escape;
use jiff::Timestamp;
use serde::Serialize;
use serde_json::Value;
use serde_json::value::RawValue;

/// A record with all that can be printed of it.
#[derive(Debug, Clone)]
pub struct Message<'a> {
    pub topic: &'a str,
    pub partition: i32,
    pub offset: i64,
    pub timestamp: i64,
    pub log_append_time: bool,
    /// Of the record's batch; negative if it has none.
    pub leader_epoch: i32,
    pub broker: i32,
    pub key: Option<&'a [u8]>,
    pub value: Option<&'a [u8]>,
    pub headers: Vec<(&'a [u8], Option<&'a [u8]>)>,
    /// What the key and the value hold.
    pub contents: [Content; 2],
}

/// Whether a schema was applied to a key or value.
#[derive(Debug, Clone, Copy, Default)]
pub enum Content {
    #[default]
    Raw,
    /// JSON in place of the record's bytes.
    Decoded,
    /// The record's bytes, which must not pass for decoded ones.
    Undecodable,
}

/// How records are printed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Printer {
    /// Pieces of a format, one after another.
    Pieces(Vec<Piece>),
    /// One JSON object a line.
    Json(JsonStyle),
}

/// Departures from kcat's JSON envelope. `jackdaw produce --json` reads each of them.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct JsonStyle {
    /// Keys and values that are JSON objects or arrays are not quoted.
    pub(super) is_nested: bool,
    /// `ts` is a UTC time instead of a number.
    pub(super) has_iso_time: bool,
}

/// A piece of a format.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Piece {
    Text(Vec<u8>),
    Value,
    /// Length in bytes, -1 for null.
    ValueLength,
    /// Length as a big-endian 32-bit number, for programs that read the output.
    ValueLengthBinary,
    Key,
    KeyLength,
    Topic,
    Partition,
    Offset,
    Timestamp,
    IsoTime,
    Headers,
}

/// Reads a format: `json`, or text with `%` tokens and the escapes `\n \r \t \0 \\ \xHH`.
pub(super) fn parse(format: &str) -> Result<Printer, String> {
    // Other commands and rpk have formats with these names. As text, a name would be printed in place of each record,
    // which a group then commits.
    match format.to_ascii_lowercase().as_str() {
        "json" => return Ok(Printer::Json(JsonStyle::default())),
        "table" | "text" | "wide" | "yaml" => {
            return Err(format!("records have no format {format}: use json, or tokens such as '%k %s\\n'"));
        }
        _ => {}
    }
    let mut pieces = Vec::new();
    let mut plain = Vec::new();
    let mut letters = format.chars();
    while let Some(letter) = letters.next() {
        match letter {
            '\\' => plain.push(escape(&mut letters)?),
            '%' => {
                let token = letters.next();
                if token == Some('%') {
                    plain.push(b'%');
                    continue;
                }
                if !plain.is_empty() {
                    pieces.push(Piece::Text(std::mem::take(&mut plain)));
                }
                pieces.push(piece(token)?);
            }
            other => plain.extend_from_slice(other.encode_utf8(&mut [0; 4]).as_bytes()),
        }
    }
    if !plain.is_empty() {
        pieces.push(Piece::Text(plain));
    }
    Ok(Printer::Pieces(pieces))
}

fn piece(token: Option<char>) -> Result<Piece, String> {
    Ok(match token {
        Some('s') => Piece::Value,
        Some('S') => Piece::ValueLength,
        Some('R') => Piece::ValueLengthBinary,
        Some('k') => Piece::Key,
        Some('K') => Piece::KeyLength,
        Some('t') => Piece::Topic,
        Some('p') => Piece::Partition,
        Some('o') => Piece::Offset,
        Some('T') => Piece::Timestamp,
        Some('h') => Piece::Headers,
        Some(other) => {
            return Err(format!("unknown token %{other}: use %s %S %R %k %K %t %p %o %T %h, or %% for a percent sign"));
        }
        None => return Err("the format ends after a %; write %% for a percent sign".to_owned()),
    })
}

fn escape(letters: &mut std::str::Chars<'_>) -> Result<u8, String> {
    match letters.next() {
        Some('n') => Ok(b'\n'),
        Some('r') => Ok(b'\r'),
        Some('t') => Ok(b'\t'),
        Some('0') => Ok(0),
        Some('\\') => Ok(b'\\'),
        Some('x') => {
            let digits: String = letters.by_ref().take(2).collect();
            let byte = u8::from_str_radix(&digits, 16).ok().filter(|_| digits.len() == 2);
            byte.ok_or_else(|| format!("\\x{digits} is not a byte: give two hex digits"))
        }
        Some(other) => Err(format!("unknown escape \\{other}: use \\n \\r \\t \\0 \\\\ or \\xHH")),
        None => Err("the format ends after a backslash; write \\\\ for one".to_owned()),
    }
}

impl Printer {
    /// The same format, with `%T` as a UTC time.
    pub(super) fn with_iso_time(mut self) -> Printer {
        match &mut self {
            Printer::Pieces(pieces) => {
                pieces.iter_mut().filter(|piece| **piece == Piece::Timestamp).for_each(|piece| *piece = Piece::IsoTime);
            }
            Printer::Json(style) => style.has_iso_time = true,
        }
        self
    }

    /// Prints one record, byte for byte.
    pub(super) fn print(&self, message: &Message<'_>, out: &mut impl Write) -> io::Result<()> {
        match self {
            Printer::Json(style) => {
                serde_json::to_writer(&mut *out, &Envelope::new(message, *style))?;
                out.write_all(b"\n")
            }
            Printer::Pieces(pieces) => pieces.iter().try_for_each(|piece| piece.print(message, out)),
        }
    }

    /// Prints one record to a terminal: the record's data is escaped, and the text of the format is not.
    pub(super) fn print_escaped(&self, message: &Message<'_>, out: &mut impl Write) -> io::Result<()> {
        let pieces = match self {
            Printer::Pieces(pieces) => pieces,
            Printer::Json(style) => {
                return writeln!(out, "{}", escape::json(&serde_json::to_string(&Envelope::new(message, *style))?));
            }
        };
        for piece in pieces {
            if let Piece::Text(text) = piece {
                out.write_all(text)?;
            } else {
                let mut data = Vec::new();
                piece.print(message, &mut data)?;
                escape::write_record_data(&data, out)?;
            }
        }
        Ok(())
    }
}

/// Prints one record as `consume --json` does, which `produce --json` reads.
pub fn print_json(message: &Message<'_>, is_terminal: bool, out: &mut impl Write) -> io::Result<()> {
    let printer = Printer::Json(JsonStyle::default());
    if is_terminal { printer.print_escaped(message, out) } else { printer.print(message, out) }
}

impl Piece {
    fn print(&self, message: &Message<'_>, out: &mut impl Write) -> io::Result<()> {
        match self {
            Piece::Text(text) => out.write_all(text),
            Piece::Value => out.write_all(message.value.unwrap_or_default()),
            Piece::ValueLength => write!(out, "{}", length(message.value)),
            Piece::ValueLengthBinary => out.write_all(&length(message.value).to_be_bytes()),
            Piece::Key => out.write_all(message.key.unwrap_or_default()),
            Piece::KeyLength => write!(out, "{}", length(message.key)),
            Piece::Topic => out.write_all(message.topic.as_bytes()),
            Piece::Partition => write!(out, "{}", message.partition),
            Piece::Offset => write!(out, "{}", message.offset),
            Piece::Timestamp => write!(out, "{}", message.timestamp),
            Piece::IsoTime => match iso_time(message.timestamp) {
                Some(time) => out.write_all(time.as_bytes()),
                None => write!(out, "{}", message.timestamp),
            },
            Piece::Headers => print_headers(message, out),
        }
    }
}

/// `None` for a record without a timestamp, or with one after the year 9999.
fn iso_time(ms: i64) -> Option<String> {
    Timestamp::from_millisecond(ms).ok().filter(|_| ms >= 0).map(|time| format!("{time:.3}"))
}

fn length(field: Option<&[u8]>) -> i32 {
    field.map_or(-1, |bytes| bytes.len() as i32)
}

/// `key=value` with commas between; NULL for null.
fn print_headers(message: &Message<'_>, out: &mut impl Write) -> io::Result<()> {
    for (index, (key, value)) in message.headers.iter().enumerate() {
        if index > 0 {
            out.write_all(b",")?;
        }
        out.write_all(key)?;
        out.write_all(b"=")?;
        out.write_all(value.unwrap_or(b"NULL"))?;
    }
    Ok(())
}

/// kcat's envelope. Bytes that are no text go to the fields `key_base64` and `payload_base64`, which
/// `jackdaw produce --json` reads as well. Where a header's value is no text, `headers_base64` has the values of all.
#[derive(Serialize)]
struct Envelope<'a> {
    topic: &'a str,
    partition: i32,
    offset: i64,
    tstype: &'static str,
    ts: Value,
    broker: i32,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    headers: Vec<Option<String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    headers_base64: Option<Vec<Option<String>>>,
    #[serde(skip_serializing_if = "Field::is_binary")]
    key: Field<'a>,
    #[serde(skip_serializing_if = "Option::is_none")]
    key_base64: Option<String>,
    #[serde(skip_serializing_if = "Field::is_binary")]
    payload: Field<'a>,
    #[serde(skip_serializing_if = "Option::is_none")]
    payload_base64: Option<String>,
    /// The fields that a schema has turned into JSON. A null in one of them is no tombstone.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    decoded: Vec<&'static str>,
}

/// A key or value as JSON sees it.
enum Field<'a> {
    Null,
    Text(&'a str),
    Nested(Box<RawValue>),
    Binary(&'a [u8]),
}

impl<'a> Envelope<'a> {
    fn new(message: &Message<'a>, style: JsonStyle) -> Envelope<'a> {
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        let pair = |(key, value): &(&[u8], Option<&[u8]>)| [Some(text(key)), value.map(text)];
        let binary_pair = |(key, value): &(&[u8], Option<&[u8]>)| [Some(text(key)), value.map(base64)];
        let has_binary = message.headers.iter().any(|(_, value)| Field::from(*value).is_binary());
        let field = |bytes: Option<&'a [u8]>, content| match content {
            Content::Raw if style.is_nested => Field::from(bytes).nested(),
            Content::Raw => Field::from(bytes),
            Content::Decoded => Field::from(bytes).unquoted(),
            Content::Undecodable => bytes.map_or(Field::Null, Field::Binary),
        };
        let (key, payload) = (field(message.key, message.contents[0]), field(message.value, message.contents[1]));
        let time = if style.has_iso_time { iso_time(message.timestamp) } else { None };
        let contents = ["key", "payload"].into_iter().zip(message.contents);
        Envelope {
            topic: message.topic,
            partition: message.partition,
            offset: message.offset,
            tstype: if message.log_append_time { "logappend" } else { "create" },
            ts: time.map_or(Value::from(message.timestamp), Value::String),
            broker: message.broker,
            headers: message.headers.iter().flat_map(pair).collect(),
            headers_base64: has_binary.then(|| message.headers.iter().flat_map(binary_pair).collect()),
            key_base64: key.base64(),
            key,
            payload_base64: payload.base64(),
            payload,
            decoded: contents.filter(|(_, it)| matches!(it, Content::Decoded)).map(|(name, _)| name).collect(),
        }
    }
}

fn base64(bytes: &[u8]) -> String {
    base64::engine::general_purpose::STANDARD.encode(bytes)
}

impl<'a> From<Option<&'a [u8]>> for Field<'a> {
    fn from(bytes: Option<&'a [u8]>) -> Field<'a> {
        match bytes {
            None => Field::Null,
            Some(bytes) => std::str::from_utf8(bytes).map_or(Field::Binary(bytes), Field::Text),
        }
    }
}

impl Field<'_> {
    /// Scalars stay quoted, so that a string in the output always is the record's text.
    fn nested(self) -> Self {
        match self {
            Field::Text(text) if text.trim_start().starts_with(['{', '[']) => self.unquoted(),
            _ => self,
        }
    }

    /// Text that is JSON, as that JSON.
    fn unquoted(self) -> Self {
        let Field::Text(text) = self else { return self };
        // In valid JSON a line break can only be white space, and the envelope must stay on one line.
        let valid = serde_json::from_str::<&RawValue>(text);
        valid.and_then(|raw| RawValue::from_string(raw.get().replace(['\n', '\r'], " "))).map_or(self, Field::Nested)
    }

    fn is_binary(&self) -> bool {
        matches!(self, Field::Binary(_))
    }

    fn base64(&self) -> Option<String> {
        match self {
            Field::Binary(bytes) => Some(base64(bytes)),
            Field::Null | Field::Text(_) | Field::Nested(_) => None,
        }
    }
}

impl Serialize for Field<'_> {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Field::Text(text) => serializer.serialize_str(text),
            Field::Nested(json) => json.serialize(serializer),
            Field::Null | Field::Binary(_) => serializer.serialize_none(),
        }
    }
}

#[cfg(test)]
mod tests;
