//! Encodes a tree of values in each format that requests contain, and reads any response by its shape.

use bytes::{Buf, BufMut};
use jackdaw_protocol::guard::shape::{Field, Holds, Message};
use jackdaw_protocol::records::{BatchBuilder, Codec};
use jackdaw_test_support::batch::now_ms;

/// `None` is null.
pub(crate) enum Value {
    Fixed(Vec<u8>),
    String(Option<Vec<u8>>),
    Bytes(Option<Vec<u8>>),
    Array(Option<Vec<Value>>),
    /// Each field with its tag, or -1.
    Struct(Vec<(i32, Value)>),
    NullableStruct(Option<Box<Value>>),
}

#[derive(Clone, Copy)]
pub(crate) enum Format {
    Kafka {
        is_flexible: bool,
    },
    /// A subscription or an assignment, after its version.
    Consumer {
        version: i16,
    },
    /// A request after its header.
    Request {
        key: i16,
        version: i16,
        is_flexible: bool,
    },
    RecordBatch,
    Protobuf,
    /// The first field, with structures as arrays.
    Json,
}

impl Format {
    pub(crate) fn encode(self, value: &Value) -> Vec<u8> {
        let mut out = Vec::new();
        match self {
            Format::Kafka { is_flexible } => kafka(value, is_flexible, &mut out),
            Format::Consumer { version } => {
                out.put_i16(version);
                kafka(value, false, &mut out);
            }
            Format::Request { key, version, is_flexible } => {
                out = header(key, version, is_flexible, &Value::String(None));
                kafka(value, is_flexible, &mut out);
            }
            Format::RecordBatch => out = record_batch(value),
            Format::Protobuf => value.fields().iter().for_each(|(number, field)| protobuf(*number, field, &mut out)),
            Format::Json => out = json(value.field(0)).to_string().into_bytes(),
        }
        out
    }
}

impl Value {
    fn fields(&self) -> &[(i32, Value)] {
        if let Value::Struct(fields) = self { fields } else { &[] }
    }

    fn field(&self, index: usize) -> &Value {
        &self.fields()[index].1
    }

    fn entries(&self) -> &[Value] {
        if let Value::Array(Some(entries)) = self { entries } else { &[] }
    }

    fn text(&self) -> &str {
        if let Value::String(Some(text)) = self { str::from_utf8(text).unwrap() } else { "" }
    }
}

pub(crate) fn header(key: i16, version: i16, is_flexible: bool, client_id: &Value) -> Vec<u8> {
    let mut out = Vec::new();
    out.put_i16(key);
    out.put_i16(version);
    out.put_i32(1);
    kafka(client_id, false, &mut out);
    out.extend(is_flexible.then_some(0));
    out
}

fn put_varint(mut number: usize, out: &mut Vec<u8>) {
    while number >= 0x80 {
        out.push(number as u8 | 0x80);
        number >>= 7;
    }
    out.push(number as u8);
}

fn put_tagged(tag: i32, content: &[u8], out: &mut Vec<u8>) {
    put_varint(tag as usize, out);
    put_varint(content.len(), out);
    out.extend_from_slice(content);
}

fn kafka(value: &Value, is_flexible: bool, out: &mut Vec<u8>) {
    let put_length = |length: Option<usize>, out: &mut Vec<u8>| match value {
        _ if is_flexible => put_varint(length.map_or(0, |length| length + 1), out),
        Value::String(_) => out.put_i16(length.map_or(-1, |length| length.try_into().unwrap())),
        _ => out.put_i32(length.map_or(-1, |length| length.try_into().unwrap())),
    };
    match value {
        Value::Fixed(bytes) => out.extend_from_slice(bytes),
        Value::String(bytes) | Value::Bytes(bytes) => {
            put_length(bytes.as_ref().map(Vec::len), out);
            out.extend_from_slice(bytes.as_deref().unwrap_or_default());
        }
        Value::Array(entries) => {
            put_length(entries.as_ref().map(Vec::len), out);
            value.entries().iter().for_each(|entry| kafka(entry, is_flexible, out));
        }
        Value::NullableStruct(None) => out.put_i8(-1),
        Value::NullableStruct(Some(inner)) => {
            out.put_i8(1);
            kafka(inner, is_flexible, out);
        }
        Value::Struct(fields) => {
            let mut tagged = Vec::new();
            for (tag, field) in fields {
                match tag {
                    -1 => kafka(field, is_flexible, out),
                    _ => tagged.push((*tag, Format::Kafka { is_flexible }.encode(field))),
                }
            }
            if is_flexible {
                put_varint(tagged.len(), out);
                tagged.iter().for_each(|(tag, content)| put_tagged(*tag, content, out));
            }
        }
    }
}

fn record_batch(batch: &Value) -> Vec<u8> {
    let (mut builder, now_ms) = (BatchBuilder::new(Codec::None), now_ms());
    for record in batch.field(0).entries() {
        let headers = record.field(2).entries().iter();
        let headers: Vec<_> = headers.map(|it| (it.field(0).text(), Some(it.field(1).text().as_bytes()))).collect();
        let [key, value] = [0, 1].map(|index| Some(record.field(index).text().as_bytes()));
        builder.push(now_ms, key, value, &headers);
    }
    builder.build().to_vec()
}

fn protobuf(number: i32, value: &Value, out: &mut Vec<u8>) {
    let (fixed64, delimited) = (number << 3 | 1, number << 3 | 2);
    match value {
        Value::Fixed(bytes) => {
            put_varint(fixed64 as usize, out);
            out.extend(bytes.iter().rev());
        }
        Value::Array(_) => value.entries().iter().for_each(|entry| protobuf(number, entry, out)),
        Value::Struct(_) => put_tagged(delimited, &Format::Protobuf.encode(value), out),
        _ => put_tagged(delimited, value.text().as_bytes(), out),
    }
}

fn json(value: &Value) -> serde_json::Value {
    match value {
        Value::Array(_) => value.entries().iter().map(json).collect(),
        Value::Struct(fields) => fields.iter().map(|(_, field)| json(field)).collect(),
        _ => value.text().into(),
    }
}

/// What a test needs of a response.
#[derive(Default)]
pub(crate) struct Response<'a> {
    /// The first error code that is not 0, at any depth.
    pub(crate) error: i16,
    /// The numbers, strings and bytes, of each array only those of its first entry.
    pub(crate) values: Vec<(&'static str, &'a [u8])>,
}

impl<'a> Response<'a> {
    pub(crate) fn read(shape: &Message, version: i16, body: &'a [u8]) -> Response<'a> {
        let mut reader = Reader { body, version, is_flexible: version >= shape.flexible, found: Response::default() };
        reader.structure(shape.fields, true);
        assert!(reader.body.is_empty(), "the response is longer than its shape");
        reader.found
    }

    pub(crate) fn get(&self, field: &str) -> &'a [u8] {
        self.values.iter().find(|(name, _)| *name == field).map(|(_, value)| *value).unwrap_or_default()
    }
}

struct Reader<'a> {
    body: &'a [u8],
    version: i16,
    is_flexible: bool,
    found: Response<'a>,
}

impl Reader<'_> {
    fn structure(&mut self, fields: &[Field], is_first: bool) {
        for field in fields {
            if field.tag < 0 && field.is_in(self.version) {
                let has_marker = matches!(field.holds, Holds::Object(_)) && field.is_nullable(self.version);
                if !has_marker || self.body.get_i8() == 1 {
                    self.value(field.name, field.holds, is_first);
                }
            }
        }
        if self.is_flexible {
            for _ in 0..self.varint() {
                let (_tag, size) = (self.varint(), self.varint());
                self.body.advance(size);
            }
        }
    }

    fn value(&mut self, name: &'static str, holds: Holds, is_first: bool) {
        let size = match holds {
            Holds::Scalar(scalar) => scalar.width(),
            Holds::String => self.length(2),
            Holds::Bytes => self.length(4),
            Holds::Object(fields) => return self.structure(fields, is_first),
            _ => {
                return (0..self.length(4)).for_each(|index| self.value(name, entry_of(holds), is_first && index == 0));
            }
        };
        let (value, rest) = self.body.split_at(size);
        self.body = rest;
        if size == 2 && self.found.error == 0 && name.ends_with("error_code") {
            self.found.error = i16::from_be_bytes([value[0], value[1]]);
        }
        if is_first {
            self.found.values.push((name, value));
        }
    }

    /// 0 for null.
    fn length(&mut self, width: usize) -> usize {
        if self.is_flexible { self.varint().saturating_sub(1) } else { self.body.get_int(width).max(0) as usize }
    }

    fn varint(&mut self) -> usize {
        let byte = usize::from(self.body[0]);
        self.body = &self.body[1..];
        if byte < 0x80 { byte } else { (byte & 0x7f) | (self.varint() << 7) }
    }
}

/// What each entry of an array holds.
pub(crate) fn entry_of(array: Holds) -> Holds {
    match array {
        Holds::Scalars(scalar) => Holds::Scalar(scalar),
        Holds::Strings => Holds::String,
        Holds::Array { fields, .. } => Holds::Object(fields),
        _ => unreachable!("{array:?} is not an array"),
    }
}
