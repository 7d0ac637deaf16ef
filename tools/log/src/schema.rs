//! The records of Kafka's internal topics, decoded by description: one table of text says which fields each has.
//!
//! A field is `name:type`, then `/2+` or `/1` for the versions that have it, then `@0` for a tagged field's number. A type
//! is a name of Kafka's message definitions, `[]` before it for an array, or `{...}` for fields of its own (with `?`
//! where it may be null). Every length is checked against the bytes that remain.

mod tables;

use base64::Engine;
use jackdaw_protocol::wire::{Reader, WireError};
use serde_json::{Map, Value};
use thiserror::Error;
use uuid::Uuid;

/// Why bytes are not the record that they should be.
#[derive(Debug, Error, PartialEq, Eq)]
pub enum SchemaError {
    #[error(transparent)]
    Wire(#[from] WireError),
    #[error("unknown frame version {0}; expected 0 (Kafka 2.8) or 1")]
    Frame(u32),
    #[error("unknown record type {0}")]
    UnknownType(u32),
    #[error("{name}: {left} bytes after the last field")]
    Trailing { name: String, left: usize },
}

/// A record with its name and its fields.
#[derive(Debug, Clone, PartialEq)]
pub struct Decoded {
    /// The type's name.
    pub(crate) name: String,
    pub(crate) version: i16,
    pub fields: Map<String, Value>,
}

/// Which topic's records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Topic {
    Offsets,
    Transactions,
    Share,
}

/// Key and value of a record of a coordinator's topic; no value for a tombstone.
pub fn coordinator(topic: Topic, key: &[u8], value: Option<&[u8]>) -> Result<(Decoded, Option<Decoded>), SchemaError> {
    let table = match topic {
        Topic::Offsets => tables::OFFSETS,
        Topic::Transactions => tables::TRANSACTIONS,
        Topic::Share => tables::SHARE,
    };
    let mut input = Reader::new(key);
    let kind = input.i16("key version")?;
    let unknown = || SchemaError::UnknownType(u32::from(kind as u16));
    let mut shapes = table.iter().filter_map(|line| Shape::parse(line)).filter(|shape| shape.number == kind);
    let shape = shapes.next().ok_or_else(unknown)?;
    let key = shape.decode(&mut input, 0)?;
    let mut shape = shapes.next().ok_or_else(unknown)?;
    if topic == Topic::Offsets && kind == 0 {
        // Both kinds of keys have had values of all versions.
        shape = table.iter().filter_map(|line| Shape::parse(line)).nth(3).ok_or_else(unknown)?;
    }
    let value = value.map(|value| {
        let mut input = Reader::new(value);
        let version = input.i16("value version")?;
        shape.decode(&mut input, version)
    });
    Ok((key, value.transpose()?))
}

/// A record of Kafka's metadata log: frame version, type, version, fields. The preview of KRaft in Kafka 2.8 wrote
/// frame version 0.
pub(crate) fn metadata(value: &[u8]) -> Result<Decoded, SchemaError> {
    let mut input = Reader::new(value);
    let frame = input.varint("frame version")?;
    if frame > 1 {
        return Err(SchemaError::Frame(frame));
    }
    let kind = input.varint("record type")?;
    let version = input.varint("record version")? as i16;
    let is_kind = |shape: &Shape| shape.number as u32 == kind;
    let table = if frame == 0 { tables::METADATA_2_8 } else { tables::METADATA };
    let shape = table.iter().filter_map(|line| Shape::parse(line)).find(is_kind);
    let shape = shape.ok_or(SchemaError::UnknownType(kind))?;
    shape.decode(&mut input, version)
}

/// One line of a table.
struct Shape {
    number: i16,
    name: &'static str,
    /// The first version with compact lengths and tagged fields.
    flexible_from: i16,
    fields: Vec<Field>,
}

struct Field {
    name: &'static str,
    kind: Kind,
    versions: std::ops::RangeInclusive<i16>,
    tag: Option<u32>,
}

enum Kind {
    Plain(&'static str),
    Array(Box<Kind>),
    Struct { fields: Vec<Field>, nullable: bool },
}

impl Shape {
    fn parse(line: &'static str) -> Option<Shape> {
        let mut words = line.splitn(4, ' ');
        let number = words.next()?.parse().ok()?;
        let name = words.next()?;
        let flexible_from = words.next()?.parse().unwrap_or(i16::MAX);
        let mut rest = words.next().unwrap_or("");
        Some(Shape { number, name, flexible_from, fields: fields(&mut rest)? })
    }

    fn decode(&self, input: &mut Reader<'_>, version: i16) -> Result<Decoded, SchemaError> {
        input.set_flexible(version >= self.flexible_from);
        let fields = object(input, &self.fields, version)?;
        if !input.rest().is_empty() {
            return Err(SchemaError::Trailing { name: self.name.to_owned(), left: input.rest().len() });
        }
        Ok(Decoded { name: self.name.to_owned(), version, fields })
    }
}

/// Fields up to the end of `rest`, or up to a closing brace, which is taken.
fn fields(rest: &mut &'static str) -> Option<Vec<Field>> {
    let mut all = Vec::new();
    loop {
        *rest = rest.trim_start();
        if rest.is_empty() {
            return Some(all);
        }
        if let Some(after) = rest.strip_prefix('}') {
            *rest = after;
            return Some(all);
        }
        let (name, after) = rest.split_once(':')?;
        *rest = after;
        let kind = kind(rest)?;
        let mut versions = 0..=i16::MAX;
        if let Some(after) = rest.strip_prefix('/') {
            let text = word(after);
            *rest = &after[text.len()..];
            let from = text.trim_end_matches('+').parse().ok()?;
            versions = from..=if text.ends_with('+') { i16::MAX } else { from };
        }
        let mut tag = None;
        if let Some(after) = rest.strip_prefix('@') {
            let text = word(after);
            *rest = &after[text.len()..];
            tag = Some(text.parse().ok()?);
        }
        all.push(Field { name, kind, versions, tag });
    }
}

fn kind(rest: &mut &'static str) -> Option<Kind> {
    if let Some(after) = rest.strip_prefix("[]") {
        *rest = after;
        return Some(Kind::Array(Box::new(kind(rest)?)));
    }
    if let Some(after) = rest.strip_prefix('{') {
        *rest = after;
        let fields = fields(rest)?;
        let nullable = rest.starts_with('?');
        *rest = rest.strip_prefix('?').unwrap_or(rest);
        return Some(Kind::Struct { fields, nullable });
    }
    let name = word(rest);
    *rest = &rest[name.len()..];
    Some(Kind::Plain(name))
}

/// Letters, digits and a plus at the front.
fn word(text: &str) -> &str {
    let end = text.find(|c: char| !(c.is_ascii_alphanumeric() || c == '+')).unwrap_or(text.len());
    &text[..end]
}

fn object(input: &mut Reader<'_>, fields: &[Field], version: i16) -> Result<Map<String, Value>, SchemaError> {
    let mut map = Map::new();
    let present = |field: &&Field| field.versions.contains(&version);
    for field in fields.iter().filter(present).filter(|field| field.tag.is_none()) {
        map.insert(field.name.to_owned(), value(input, &field.kind, version, field.name)?);
    }
    let mut tagged = Vec::new();
    input.tags(|tag, bytes| tagged.push((tag, bytes)))?;
    for (tag, bytes) in tagged {
        let Some(field) = fields.iter().filter(present).find(|field| field.tag == Some(tag)) else {
            map.insert(format!("tag{tag}"), Value::from(base64(bytes)));
            continue;
        };
        let mut input = Reader::new(bytes);
        input.set_flexible(true);
        map.insert(field.name.to_owned(), value(&mut input, &field.kind, version, field.name)?);
    }
    Ok(map)
}

fn value(input: &mut Reader<'_>, kind: &Kind, version: i16, field: &'static str) -> Result<Value, SchemaError> {
    Ok(match kind {
        Kind::Plain(name) => plain(input, name, field)?,
        Kind::Array(item) => match input.count(1, field)? {
            None => Value::Null,
            Some(count) => (0..count).map(|_| value(input, item, version, field)).collect::<Result<_, _>>()?,
        },
        Kind::Struct { nullable: true, .. } if input.i8(field)? < 0 => Value::Null,
        Kind::Struct { fields, .. } => Value::Object(object(input, fields, version)?),
    })
}

fn plain(input: &mut Reader<'_>, name: &str, field: &'static str) -> Result<Value, SchemaError> {
    Ok(match name {
        "bool" => Value::from(input.i8(field)? != 0),
        "int8" => Value::from(input.i8(field)?),
        "int16" => Value::from(input.i16(field)?),
        "uint16" => Value::from(u16::from_be_bytes(input.array(field)?)),
        "int32" => Value::from(input.i32(field)?),
        "int64" => Value::from(input.i64(field)?),
        "float64" => Value::from(f64::from_be_bytes(input.array(field)?)),
        "uuid" => Value::from(jackdaw_storage::inspect::id_to_text(Uuid::from_bytes(input.array(field)?))),
        "string" => input.nullable_string(field)?.map_or(Value::Null, |text| Value::from(&*text)),
        _ => match input.count(1, field)? {
            None => Value::Null,
            Some(len) => Value::from(base64(input.take(len, field)?)),
        },
    })
}

fn base64(bytes: &[u8]) -> String {
    base64::engine::general_purpose::STANDARD.encode(bytes)
}

#[cfg(test)]
mod tests;
