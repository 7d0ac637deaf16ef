//! Keys, values and headers as text, JSON, hex or integers.

use std::fmt::Write;

use jackdaw_admin::records::Field;
use jackdaw_client::binary;
pub(crate) use jackdaw_client::binary::is_text;
use jackdaw_client::human::indent_json;
use jackdaw_schemas::framing::SchemaId;
use serde::Deserialize;
use serde::de::IgnoredAny;

const SUMMARY_BYTES: usize = 400;
const HEX_LINE: usize = 16;

/// How bytes are shown.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Encoding {
    /// Decoded if a schema id resolves, else JSON if the bytes are JSON, else text if they are text, else hex.
    #[default]
    Auto,
    Text,
    Json,
    Hex,
    /// Like `Auto`, but what [`integer`] accepts is a number.
    Integer,
    /// JSON, with a schema of the registry.
    Schema,
}

impl Encoding {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Encoding::Auto => "auto",
            Encoding::Text => "text",
            Encoding::Json => "json",
            Encoding::Hex => "hex",
            Encoding::Integer => "integer",
            Encoding::Schema => "schema",
        }
    }
}

/// A field of a record, ready for a template.
pub(crate) struct Payload {
    pub(crate) is_null: bool,
    /// The encoding that was applied.
    pub(crate) encoding: &'static str,
    pub(crate) text: String,
    /// The start of the field, for a single line.
    pub(crate) summary: String,
    pub(crate) size: usize,
    /// How many bytes `text` shows.
    pub(crate) shown: usize,
    /// The schema with which the field was decoded.
    pub(crate) schema: Option<SchemaId>,
    /// The full name of its Protobuf message.
    pub(crate) message: Option<String>,
    /// Why it could not be decoded.
    pub(crate) failure: Option<String>,
}

impl Payload {
    pub(crate) fn new(field: Option<&Field>, wanted: Encoding) -> Payload {
        let (bytes, size) = field.map_or((&[][..], 0), |field| (&field.start[..], field.size));
        let is_json =
            || bytes.len() == size && is_text(bytes, false) && serde_json::from_slice::<IgnoredAny>(bytes).is_ok();
        let number = integer(bytes, wanted).filter(|_| bytes.len() == size);
        let encoding = match wanted {
            _ if number.is_some() => Encoding::Integer,
            Encoding::Auto | Encoding::Integer if !is_text(bytes, bytes.len() < size) => Encoding::Hex,
            Encoding::Auto | Encoding::Integer | Encoding::Json if is_json() => Encoding::Json,
            Encoding::Hex => Encoding::Hex,
            _ => Encoding::Text,
        };
        let start = &bytes[..bytes.len().min(SUMMARY_BYTES)];
        let (text, summary) = match (encoding, number) {
            (_, Some(number)) => (number.clone(), number),
            (Encoding::Hex, _) => (hex_dump(bytes), hex(&start[..start.len().min(64)])),
            (Encoding::Json, _) => (indent_json(&String::from_utf8_lossy(bytes)), text(start)),
            _ => (text(bytes), text(start)),
        };
        Payload {
            is_null: field.is_none(),
            encoding: encoding.name(),
            text,
            summary,
            size,
            shown: bytes.len(),
            schema: None,
            message: None,
            failure: None,
        }
    }

    /// A field of `size` bytes that was decoded to `json`, of which `max_bytes` are shown.
    pub(crate) fn decoded(json: &str, schema: SchemaId, size: usize, max_bytes: usize) -> Payload {
        let start = |bytes| &json[..json.floor_char_boundary(bytes)];
        let text = indent_json(start(max_bytes)) + if json.len() > max_bytes { "…" } else { "" };
        let (summary, schema) = (start(SUMMARY_BYTES).to_owned(), Some(schema));
        Payload {
            is_null: false,
            encoding: "json",
            text,
            summary,
            size,
            shown: size,
            schema,
            message: None,
            failure: None,
        }
    }
}

/// A header's name or value, without indentation or columns.
pub(crate) fn inline(field: &Field, wanted: Encoding) -> String {
    let is_truncated = field.start.len() < field.size;
    if let Some(number) = integer(&field.start, wanted).filter(|_| !is_truncated) {
        return number;
    }
    let is_automatic = matches!(wanted, Encoding::Auto | Encoding::Integer);
    let is_hex = wanted == Encoding::Hex || is_automatic && !is_text(&field.start, is_truncated);
    let shown = if is_hex { hex(&field.start) } else { text(&field.start) };
    if is_truncated { shown + "…" } else { shown }
}

/// The number that a view shows for a complete field. Printable text stays text, so that a short key remains readable next to a count.
pub(crate) fn integer(bytes: &[u8], view: Encoding) -> Option<String> {
    binary::integer(bytes).filter(|_| view == Encoding::Integer).map(|number| number.to_string())
}

/// Invalid UTF-8 is written as `\xNN`.
pub(crate) fn text(bytes: &[u8]) -> String {
    let mut text = Vec::with_capacity(bytes.len());
    // Writing to a vector cannot fail.
    let _ = jackdaw_client::escape::write_record_data(bytes, &mut text);
    String::from_utf8_lossy(&text).into_owned()
}

pub(crate) fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect::<Vec<_>>().join(" ")
}

fn hex_dump(bytes: &[u8]) -> String {
    let printable = |byte: &u8| if (b' '..=b'~').contains(byte) { char::from(*byte) } else { '.' };
    let mut dump = String::new();
    for (index, line) in bytes.chunks(HEX_LINE).enumerate() {
        let characters: String = line.iter().map(printable).collect();
        let _ = writeln!(dump, "{:06x}  {:47}  {characters}", index * HEX_LINE, hex(line));
    }
    dump
}

/// The bytes of a form's field.
pub(crate) fn parse(text: &str, encoding: Encoding) -> Result<Vec<u8>, String> {
    match encoding {
        Encoding::Hex => {
            let digit =
                |character: char| character.to_digit(16).ok_or_else(|| format!("{character:?} is not a hex digit"));
            let digits = text.chars().filter(|character| !character.is_whitespace()).map(digit);
            let digits: Vec<u32> = digits.collect::<Result<_, _>>()?;
            if !digits.len().is_multiple_of(2) {
                return Err("hex needs two digits for each byte".to_owned());
            }
            Ok(digits.as_chunks().0.iter().map(|[high, low]| (high * 16 + low) as u8).collect())
        }
        Encoding::Json | Encoding::Schema => match serde_json::from_str::<IgnoredAny>(text) {
            Ok(_) => Ok(text.into()),
            Err(error) => Err(format!("invalid JSON: {error}")),
        },
        Encoding::Auto | Encoding::Text | Encoding::Integer => Ok(text.into()),
    }
}

#[cfg(test)]
mod tests;
