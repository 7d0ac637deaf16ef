//! Turns the proto3 JSON mapping into a payload.
//!
//! Fields are written in the order of their numbers and without implicit defaults, as generated code does, so that a key
//! hashes to the same partition. Values stay JSON text until their type is known, which keeps numbers exact.

use std::collections::{BTreeMap, HashMap};

use base64::prelude::{BASE64_STANDARD_NO_PAD, Engine};
use prost_reflect::prost::Message as _;
use prost_reflect::prost_types::{Any, Duration, FieldMask, Timestamp};
use serde::Deserialize;
use serde_json::value::RawValue;

use super::fault::{Fault, descend};
use super::model::{Field, Form, Message, Model, Shape, Type};
use super::wire::{self, Raw, WireType};
use crate::error::excerpt;

type Object<'a> = BTreeMap<String, &'a RawValue>;

pub(super) fn encode(model: &Model, message: &Message, json: &str) -> Result<Vec<u8>, Fault> {
    let json: &RawValue =
        serde_json::from_str(json).map_err(|error| Fault::new(format!("the value is not JSON: {error}")))?;
    Encoder { model, depth: 0 }.message(message, json.get())
}

#[derive(Clone, Copy)]
struct Encoder<'a> {
    model: &'a Model,
    depth: usize,
}

impl Encoder<'_> {
    fn message(mut self, message: &Message, json: &str) -> Result<Vec<u8>, Fault> {
        self.depth = descend(self.depth)?;
        let only_field = match message.form {
            Form::Object => return self.members(message, &parse(json, "an object")?),
            Form::Any => return self.any(parse(json, "an object")?),
            Form::Timestamp | Form::Duration => return time(message.form, json),
            Form::FieldMask => return field_mask(json),
            Form::Transparent => 0,
            Form::Value => {
                message.by_name[match json.bytes().next() {
                    Some(b'n') => "null_value",
                    Some(b'"') => "string_value",
                    Some(b't' | b'f') => "bool_value",
                    Some(b'{') => "struct_value",
                    Some(b'[') => "list_value",
                    _ => "number_value",
                }]
            }
        };
        let mut out = Vec::new();
        self.field(&message.fields[only_field], json, &mut out)?;
        Ok(out)
    }

    fn members(self, message: &Message, object: &Object<'_>) -> Result<Vec<u8>, Fault> {
        let (mut present, mut oneofs) = (BTreeMap::new(), HashMap::new());
        for (name, json) in object {
            let fault = |cause: String| Fault::new(cause).in_field(&excerpt(name));
            let unknown = || fault(format!("{} has no such field", excerpt(&message.name)));
            let index = *message.by_name.get(name).ok_or_else(unknown)?;
            let field = &message.fields[index];
            if json.get() == "null" && !self.holds_null(field) {
                continue;
            }
            if present.insert(index, json.get()).is_some() {
                return Err(fault("the field is also set by its other name".to_owned()));
            }
            if let Some(other) = field.oneof.as_ref().and_then(|oneof| oneofs.insert(oneof, name)) {
                return Err(fault(format!("{} is in the same oneof: set only one of them", excerpt(other))));
            }
        }
        if present.keys().filter(|index| message.fields[**index].is_required()).count() < message.required
            && let Some((field, _)) =
                message.fields.iter().zip(0..).find(|(it, index)| it.is_required() && !present.contains_key(index))
        {
            return Err(field.missing());
        }
        let mut out = Vec::new();
        for (index, json) in present {
            let field = &message.fields[index];
            self.field(field, json, &mut out).map_err(|fault| fault.in_field(&field.name))?;
        }
        Ok(out)
    }

    /// Whether `null` is a value of the field, rather than its absence.
    fn holds_null(self, field: &Field) -> bool {
        match field.kind {
            _ if field.is_repeated() => false,
            Type::Message => self.model.messages[field.target].form == Form::Value,
            Type::Enum => self.model.enums[field.target].is_null(),
            _ => false,
        }
    }

    fn any(self, mut object: Object<'_>) -> Result<Vec<u8>, Fault> {
        if object.is_empty() {
            return Ok(Vec::new());
        }
        let url = object.remove("@type").ok_or_else(|| Fault::new("an Any needs the member @type"))?;
        let type_url: String = parse(url.get(), "a type URL")?;
        let only = |name: &str| object.get(name).filter(|_| object.len() == 1).map(|it| it.get());
        let value = match (self.model.at_url(&type_url), only("@value"), only("value")) {
            (_, Some(json), _) => base64(json)?,
            (Some(message), ..) if message.form == Form::Object => self.members(message, &object)?,
            (Some(message), _, Some(json)) => self.message(message, json)?,
            (Some(_), ..) => return Err(Fault::new("an Any of a well-known type needs exactly @type and value")),
            (None, ..) => {
                let url = excerpt(&type_url);
                return Err(Fault::new(format!("the schema has no type {url}: give its bytes in Base64 as @value")));
            }
        };
        Ok(Any { type_url, value }.encode_to_vec())
    }

    fn field(mut self, field: &Field, json: &str, out: &mut Vec<u8>) -> Result<(), Fault> {
        let delimit = |bytes: &[u8], out: &mut Vec<u8>| {
            wire::write_field(field.number, WireType::LengthDelimited, Raw { bits: 0, bytes }, out);
        };
        match field.shape {
            Shape::Map => {
                self.depth = descend(self.depth)?;
                for (key, value) in parse::<Object<'_>>(json, "an object")? {
                    delimit(&self.entry(field, &key, value.get()).map_err(|fault| fault.in_element(&key))?, out);
                }
            }
            Shape::Repeated | Shape::Packed => {
                let mut packed = Vec::new();
                for (index, element) in parse::<Vec<&RawValue>>(json, "an array")?.into_iter().enumerate() {
                    let out = if field.shape == Shape::Packed { &mut packed } else { &mut *out };
                    self.single(field, element.get(), out).map_err(|fault| fault.in_element(index))?;
                }
                if !packed.is_empty() {
                    delimit(&packed, out);
                }
            }
            _ => self.single(field, json, out)?,
        }
        Ok(())
    }

    fn entry(self, map: &Field, key: &str, value: &str) -> Result<Vec<u8>, Fault> {
        let (fields, mut out) = (&self.model.messages[map.target].fields, Vec::new());
        let quoted = serde_json::Value::from(key).to_string();
        self.single(&fields[0], if fields[0].kind == Type::Bool { key } else { &quoted }, &mut out)?;
        self.single(&fields[1], value, &mut out)?;
        Ok(out)
    }

    fn single(self, field: &Field, json: &str, out: &mut Vec<u8>) -> Result<(), Fault> {
        let (bits, bytes) = match field.kind {
            Type::Message | Type::Group => (0, self.message(&self.model.messages[field.target], json)?),
            Type::String => (0, parse::<String>(json, "a string")?.into_bytes()),
            Type::Bytes => (0, base64(json)?),
            _ => {
                let invalid = || expected(&format!("a value of {}", self.model.type_name(field)), json);
                (self.bits(field, json).ok_or_else(invalid)?, Vec::new())
            }
        };
        let raw = Raw { bits, bytes: &bytes };
        match field.shape {
            Shape::Implicit if bits == 0 && bytes.is_empty() => {}
            Shape::Packed => wire::write_value(field.number, field.wire, raw, out),
            _ => wire::write_field(field.number, field.wire, raw, out),
        }
        Ok(())
    }

    fn bits(self, field: &Field, json: &str) -> Option<u64> {
        let unquoted: Option<String> = json.starts_with('"').then(|| serde_json::from_str(json).ok()).flatten();
        let text = unquoted.as_deref().unwrap_or(json);
        let not_finite = matches!(text, "NaN" | "Infinity" | "-Infinity");
        let int32 = || i32::try_from(integer(text)?).ok();
        let int64 = || i64::try_from(integer(text)?).ok();
        let zigzag = |value: i64| (value << 1 ^ value >> 63) as u64;
        Some(match field.kind {
            Type::Bool => json.parse::<bool>().ok()?.into(),
            Type::Int32 | Type::Sfixed32 => int32()? as u64,
            Type::Int64 | Type::Sfixed64 => int64()? as u64,
            Type::Sint32 => zigzag(int32()?.into()),
            Type::Sint64 => zigzag(int64()?),
            Type::Uint32 | Type::Fixed32 => u32::try_from(integer(text)?).ok()?.into(),
            Type::Uint64 | Type::Fixed64 => u64::try_from(integer(text)?).ok()?,
            Type::Float => text.parse::<f32>().ok().filter(|it| it.is_finite() || not_finite)?.to_bits().into(),
            Type::Double => text.parse::<f64>().ok().filter(|it| it.is_finite() || not_finite)?.to_bits(),
            Type::Enum if json == "null" && self.model.enums[field.target].is_null() => 0,
            Type::Enum => self.model.enums[field.target].numbers.get(text).copied().or_else(int32)? as u64,
            Type::String | Type::Bytes | Type::Message | Type::Group => return None,
        })
    }
}

/// Accepts `1e3` and `1.0` in the range where a double is exact.
fn integer(text: &str) -> Option<i128> {
    let is_exact = |it: &f64| it.fract() == 0.0 && it.abs() < (1_u64 << f64::MANTISSA_DIGITS) as f64;
    text.parse().ok().or_else(|| text.parse().ok().filter(is_exact).map(|it| it as i128))
}

/// Accepts both alphabets, with or without padding.
fn base64(json: &str) -> Result<Vec<u8>, Fault> {
    let text = parse::<String>(json, "a Base64 string")?.replace('-', "+").replace('_', "/");
    BASE64_STANDARD_NO_PAD.decode(text.trim_end_matches('=')).map_err(|_| expected("a Base64 string", json))
}

fn time(form: Form, json: &str) -> Result<Vec<u8>, Fault> {
    let text: String = serde_json::from_str(json).unwrap_or_default();
    let (time, example) = match form {
        Form::Timestamp => (text.parse().ok().map(|it: Timestamp| (it.seconds, it.nanos)), "2024-05-17T09:30:00Z"),
        _ => (text.parse().ok().map(|it: Duration| (it.seconds, it.nanos)), "1.5s"),
    };
    let (seconds, nanos) = time.ok_or_else(|| expected(&format!("a string like \"{example}\""), json))?;
    form.check_time(seconds, nanos)?;
    // Both types have the same fields.
    Ok(Duration { seconds, nanos }.encode_to_vec())
}

fn field_mask(json: &str) -> Result<Vec<u8>, Fault> {
    let snake_case = |it: char| it.is_ascii_uppercase().then_some('_').into_iter().chain([it.to_ascii_lowercase()]);
    let text: String = parse(json, "a string of paths")?;
    let paths = text.split_terminator(',').map(|path| path.chars().flat_map(snake_case).collect()).collect();
    Ok(FieldMask { paths }.encode_to_vec())
}

fn parse<'a, T: Deserialize<'a>>(json: &'a str, what: &str) -> Result<T, Fault> {
    serde_json::from_str(json).map_err(|_| expected(what, json))
}

fn expected(what: &str, json: &str) -> Fault {
    Fault::new(format!("expected {what}, found {}", excerpt(json)))
}
