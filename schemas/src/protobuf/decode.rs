//! Writes a payload in the proto3 JSON mapping, with the field names of the `.proto` file.
//!
//! It builds no tree of values, which could take hundreds of times the size of the payload. Like other parsers, it
//! merges the occurrences of a singular message, and otherwise keeps the last value. An unknown field becomes `"@NUMBER"`.
//!
//! The mapping omits a field that is not in the payload. The typed form has each one that cannot be absent: a list, a map, and a
//! scalar of proto3 that is neither `optional` nor in a oneof.

use std::collections::{BTreeMap, HashMap};
use std::fmt::{Debug, Display, Write};

use base64::prelude::{BASE64_STANDARD, Engine};
use prost_reflect::prost_types::{Duration, Timestamp};
use serde_json::Value;

use super::fault::{Fault, descend};
use super::meaning;
use super::model::{Field, Form, Message, Model, Shape, Type};
use super::print::camel_case;
use super::wire::{self, Raw};
use crate::budget::Budget;
use crate::typed::{Meaning, Time, TimeForm, Typed};

/// The values of the fields that are present, by number.
type Values<'a> = BTreeMap<u32, Vec<Raw<'a>>>;

pub(super) fn decode(
    model: &Model,
    message: &Message,
    payload: &[u8],
    budget: &mut Budget,
    is_typed: bool,
) -> Result<Typed, Fault> {
    let mut decoder = Decoder { model, budget, out: String::new(), meanings: Vec::new(), is_typed };
    decoder.message(message, &[Raw { bits: 0, bytes: payload }], 0)?;
    Ok(Typed { json: decoder.out, meanings: decoder.meanings })
}

struct Decoder<'a> {
    model: &'a Model,
    budget: &'a mut Budget,
    out: String,
    meanings: Vec<(usize, Meaning)>,
    /// Whether defaults are written, and `meanings` is filled.
    is_typed: bool,
}

impl Decoder<'_> {
    /// Output is charged, because one byte of a payload can stand for a long name.
    fn put(&mut self, text: impl Display) -> Result<(), Fault> {
        let start = self.out.len();
        write!(self.out, "{text}").expect("writing to a string cannot fail");
        Ok(self.budget.spend(3 * (self.out.len() - start) as u64)?)
    }

    fn quoted(&mut self, text: impl Display) -> Result<(), Fault> {
        self.put(format_args!("\"{text}\""))
    }

    /// Describes the value that is written next.
    fn mean(&mut self, meaning: impl FnOnce() -> Option<Meaning>) -> Result<(), Fault> {
        let Some(meaning) = self.is_typed.then(meaning).flatten() else { return Ok(()) };
        if let Meaning::Decimal(digits) = &meaning {
            self.budget.spend(3 * digits.len() as u64)?;
        }
        self.meanings.push((self.out.len(), meaning));
        Ok(())
    }

    fn separate(&mut self) {
        if !self.out.ends_with(['{', '[']) {
            self.out.push(',');
        }
    }

    fn read<'p>(&mut self, message: &Message, parts: &[Raw<'p>]) -> Result<Values<'p>, Fault> {
        let (mut values, mut oneofs) = (Values::new(), HashMap::new());
        for mut input in parts.iter().map(|it| it.bytes) {
            self.budget.spend(10 + input.len() as u64 / 2)?;
            while !input.is_empty() {
                let (number, wire) = wire::read_tag(&mut input)?;
                let Some(field) = message.field(number) else {
                    self.budget.spend(10)?;
                    values.entry(number).or_default().push(wire::read_value(&mut input, number, wire)?);
                    continue;
                };
                let displaced = field.oneof.as_ref().and_then(|oneof| oneofs.insert(oneof, number));
                if let Some(other) = displaced.filter(|it| *it != number) {
                    values.remove(&other);
                }
                read_field(field, wire, &mut input, values.entry(number).or_default())
                    .map_err(|fault| fault.in_field(&field.name))?;
            }
        }
        if self.is_typed && message.form == Form::Object {
            self.budget.spend(message.fields.len() as u64 / 4)?;
            for field in message.fields.iter().filter(|it| it.has_default_value()) {
                values.entry(field.number).or_default();
            }
        }
        Ok(values)
    }

    fn message(&mut self, message: &Message, parts: &[Raw<'_>], depth: usize) -> Result<(), Fault> {
        let depth = descend(depth)?;
        let values = self.read(message, parts)?;
        let (first, second) = (all(&values, 1), all(&values, 2));
        match message.form {
            Form::Any if !values.is_empty() => self.any(last(first).text()?, last(second), depth),
            Form::Object | Form::Any => {
                self.mean(|| meaning::of_message(&message.name, |number| last(all(&values, number))))?;
                self.put("{")?;
                self.members(message, &values, depth)?;
                self.put("}")
            }
            Form::Transparent => self.field(&message.fields[0], first, depth),
            Form::Value => match message.fields.iter().find(|it| values.contains_key(&it.number)) {
                Some(field) => self.field(field, all(&values, field.number), depth),
                None => self.put("null"),
            },
            Form::FieldMask => {
                let paths: Result<Vec<_>, _> = first.iter().map(|it| it.text()).collect();
                self.put(Value::from(camel_case(&paths?.join(","))))
            }
            form @ (Form::Timestamp | Form::Duration) => {
                let (seconds, nanos) = (last(first).bits as i64, last(second).bits as i32);
                form.check_time(seconds, nanos)?;
                self.mean(|| {
                    let form = if form == Form::Timestamp { TimeForm::Zoned } else { TimeForm::Duration };
                    Some(Meaning::Time(Time { form, nanos: i128::from(seconds) * 1_000_000_000 + i128::from(nanos) }))
                })?;
                match form {
                    Form::Timestamp => self.quoted(Timestamp { seconds, nanos }),
                    _ => self.quoted(Duration { seconds, nanos }),
                }
            }
        }
    }

    fn members(&mut self, message: &Message, values: &Values<'_>, depth: usize) -> Result<(), Fault> {
        for (number, values) in values {
            self.separate();
            let Some(field) = message.field(*number) else {
                self.unknown(*number, values)?;
                continue;
            };
            self.put(format_args!("\"{}\":", field.name))?;
            self.field(field, values, depth).map_err(|fault| fault.in_field(&field.name))?;
        }
        Ok(())
    }

    /// Each occurrence is its bits as a number, or its bytes in Base64. Empty bytes are 0.
    fn unknown(&mut self, number: u32, values: &[Raw<'_>]) -> Result<(), Fault> {
        self.put(format_args!("\"@{number}\":["))?;
        for Raw { bits, bytes } in values {
            self.separate();
            if bytes.is_empty() { self.put(bits) } else { self.quoted(BASE64_STANDARD.encode(bytes)) }?;
        }
        self.put("]")
    }

    fn any(&mut self, url: &str, content: Raw<'_>, depth: usize) -> Result<(), Fault> {
        self.put(format_args!("{{\"@type\":{}", Value::from(url)))?;
        match self.model.at_url(url) {
            Some(message) if message.form == Form::Object => {
                let values = self.read(message, &[content])?;
                self.members(message, &values, depth)?;
            }
            Some(message) => {
                self.put(",\"value\":")?;
                self.message(message, &[content], depth)?;
            }
            // The mapping has no form for an unknown type, and the rest of the record is still worth reading.
            None => self.put(format_args!(",\"@value\":\"{}\"", BASE64_STANDARD.encode(content.bytes)))?,
        }
        self.put("}")
    }

    fn field(&mut self, field: &Field, values: &[Raw<'_>], depth: usize) -> Result<(), Fault> {
        match field.shape {
            Shape::Map => self.map(&self.model.messages[field.target], values, descend(depth)?),
            Shape::Repeated | Shape::Packed => {
                self.put("[")?;
                for (index, value) in values.chunks(1).enumerate() {
                    self.separate();
                    self.single(field, value, depth).map_err(|fault| fault.in_element(index))?;
                }
                self.put("]")
            }
            _ => self.single(field, values, depth),
        }
    }

    fn map(&mut self, entry: &Message, entries: &[Raw<'_>], depth: usize) -> Result<(), Fault> {
        let mut by_key = BTreeMap::new();
        for (index, raw) in entries.chunks(1).enumerate() {
            let mut values = self.read(entry, raw).map_err(|fault| fault.in_element(index))?;
            let start = self.out.len();
            self.scalar(&entry.fields[0], last(all(&values, 1))).map_err(|fault| fault.in_element(index))?;
            by_key.insert(self.out.split_off(start), values.remove(&2).unwrap_or_default());
        }
        self.put("{")?;
        for (key, value) in by_key {
            self.separate();
            let quote = if key.starts_with('"') { "" } else { "\"" };
            self.put(format_args!("{quote}{key}{quote}:"))?;
            self.single(&entry.fields[1], &value, depth).map_err(|fault| fault.in_element(key.trim_matches('"')))?;
        }
        self.put("}")
    }

    fn single(&mut self, field: &Field, values: &[Raw<'_>], depth: usize) -> Result<(), Fault> {
        if field.is_message() {
            return self.message(&self.model.messages[field.target], values, depth);
        }
        self.scalar(field, last(values))
    }

    fn scalar(&mut self, field: &Field, raw: Raw<'_>) -> Result<(), Fault> {
        let unzigzag = |bits: u64| (bits >> 1) as i64 ^ -((bits & 1) as i64);
        let bits = raw.bits;
        match field.kind {
            Type::Bool => self.put(bits != 0),
            Type::Int32 | Type::Sfixed32 => self.put(bits as i32),
            Type::Uint32 | Type::Fixed32 => self.put(bits as u32),
            Type::Sint32 => self.put(unzigzag(u64::from(bits as u32))),
            Type::Int64 | Type::Sfixed64 => self.quoted(bits as i64),
            Type::Uint64 | Type::Fixed64 => self.quoted(bits),
            Type::Sint64 => self.quoted(unzigzag(bits)),
            Type::Float => self.float(f32::from_bits(bits as u32), Meaning::Float),
            Type::Double => self.float(f64::from_bits(bits), Meaning::Double),
            Type::String => self.put(Value::from(raw.text()?)),
            Type::Enum if self.model.enums[field.target].is_null() => self.put("null"),
            Type::Enum => match self.model.enums[field.target].names.get(&(bits as i32)) {
                Some(name) => self.quoted(name),
                None => self.put(bits as i32),
            },
            Type::Bytes | Type::Message | Type::Group => self.quoted(BASE64_STANDARD.encode(raw.bytes)),
        }
    }

    fn float(&mut self, value: impl Into<f64> + Debug + Copy, meaning: Meaning) -> Result<(), Fault> {
        self.mean(|| Some(meaning))?;
        match value.into() {
            f64::INFINITY => self.quoted("Infinity"),
            f64::NEG_INFINITY => self.quoted("-Infinity"),
            wide if wide.is_nan() => self.quoted("NaN"),
            _ => self.put(format_args!("{value:?}")),
        }
    }
}

fn read_field<'p>(
    field: &Field,
    wire: wire::WireType,
    input: &mut &'p [u8],
    values: &mut Vec<Raw<'p>>,
) -> Result<(), Fault> {
    let packed = field.arrives_packed(wire)?;
    let mut raw = wire::read_value(input, field.number, wire)?;
    if packed {
        while !raw.bytes.is_empty() {
            values.push(wire::read_value(&mut raw.bytes, field.number, field.wire)?);
        }
    } else {
        values.push(raw);
    }
    Ok(())
}

fn all<'v, 'p>(values: &'v Values<'p>, number: u32) -> &'v [Raw<'p>] {
    values.get(&number).map_or(&[], Vec::as_slice)
}

fn last<'p>(values: &[Raw<'p>]) -> Raw<'p> {
    values.last().copied().unwrap_or_default()
}
