//! JSON values: parsing within limits, printing without changing numbers, and JSON Schema's equality.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::fmt;

use serde::de::{DeserializeSeed, Deserializer, Error, MapAccess, SeqAccess, Visitor};
use serde_json::value::RawValue;
use serde_json::{Map, Number, Value};

use super::MAX_VALUES;
use crate::error::excerpt;

/// Returns a value with sorted keys and fewer than 128 levels, and adds the number of its values to `count`.
pub(super) fn parse(text: &[u8], count: &mut usize) -> serde_json::Result<Value> {
    let mut deserializer = serde_json::Deserializer::from_slice(text);
    let value = Counted(count).deserialize(&mut deserializer)?;
    deserializer.end().map(|()| value)
}

/// `Value`'s own visitor has no size limit, hides duplicate keys, and parses the string under one magic key as JSON.
struct Counted<'a>(&'a mut usize);

impl<'de> DeserializeSeed<'de> for Counted<'_> {
    type Value = Value;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Value, D::Error> {
        *self.0 += 1;
        if *self.0 > MAX_VALUES {
            return Err(Error::custom(format!("the limit of {MAX_VALUES} values is exceeded")));
        }
        deserializer.deserialize_any(self)
    }
}

macro_rules! visit_scalars {
    ($($method:ident: $scalar:ty),*) => {
        $(fn $method<E>(self, scalar: $scalar) -> Result<Value, E> {
            Ok(scalar.into())
        })*
    };
}

impl<'de> Visitor<'de> for Counted<'_> {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a JSON value")
    }

    visit_scalars!(visit_bool: bool, visit_i64: i64, visit_u64: u64, visit_f64: f64, visit_str: &str);

    fn visit_unit<E>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut access: A) -> Result<Value, A::Error> {
        let mut items = Vec::new();
        while let Some(item) = access.next_element_seed(Counted(self.0))? {
            items.push(item);
        }
        Ok(Value::Array(items))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut access: A) -> Result<Value, A::Error> {
        let mut members = Vec::new();
        while let Some(key) = access.next_key::<String>()? {
            members.push((key, access.next_value_seed(Counted(self.0))?));
        }
        members.sort_unstable_by(|a, b| a.0.cmp(&b.0));
        match members.windows(2).find(|pair| pair[0].0 == pair[1].0) {
            Some(pair) => Err(Error::custom(format!("the key {} occurs twice in the object", excerpt(&pair[0].0)))),
            None => Ok(Value::Object(Map::from_iter(members))),
        }
    }
}

/// Removes the whitespace between the tokens of valid JSON.
pub(super) fn compact(json: &str) -> String {
    let (mut quoted, mut escaped) = (false, false);
    let mut text = json.to_owned();
    text.retain(|character| {
        quoted ^= character == '"' && !escaped;
        escaped = character == '\\' && !escaped;
        quoted || !character.is_ascii_whitespace()
    });
    text
}

/// Sorts the keys and unifies the escapes of compact JSON that [`parse`] accepts. Numbers keep their digits.
pub(super) fn sorted(json: &str) -> serde_json::Result<String> {
    let mut parts = Vec::new();
    Ok(match json.as_bytes().first() {
        Some(b'{') => {
            for (key, member) in serde_json::from_str::<BTreeMap<String, &RawValue>>(json)? {
                parts.push(format!("{}:{}", Value::String(key), sorted(member.get())?));
            }
            format!("{{{}}}", parts.join(","))
        }
        Some(b'[') => {
            for item in serde_json::from_str::<Vec<&RawValue>>(json)? {
                parts.push(sorted(item.get())?);
            }
            format!("[{}]", parts.join(","))
        }
        Some(b'"') => Value::String(serde_json::from_str(json)?).to_string(),
        _ => json.to_owned(),
    })
}

/// A total order of the results of [`parse`], in which 1 equals 1.0. Adds its work to `steps`.
pub(super) fn order(a: &Value, b: &Value, steps: &mut u64) -> Ordering {
    let strings = |a: &str, b: &str, steps: &mut u64| {
        *steps += a.len().min(b.len()) as u64 / 64;
        a.cmp(b)
    };
    let exact = |number: &Number| {
        let rounded = number.as_f64().unwrap_or_default();
        (rounded, number.as_i128().unwrap_or(rounded as i128))
    };
    let rank = |value: &Value| match value {
        Value::Null => (0, 0),
        Value::Bool(it) => (1, usize::from(*it)),
        Value::Number(_) => (2, 0),
        Value::String(_) => (3, 0),
        Value::Array(it) => (4, it.len()),
        Value::Object(it) => (5, it.len()),
    };
    *steps += 1;
    rank(a).cmp(&rank(b)).then_with(|| {
        let difference = match (a, b) {
            (Value::Number(a), Value::Number(b)) => exact(a).partial_cmp(&exact(b)),
            (Value::String(a), Value::String(b)) => Some(strings(a, b, steps)),
            (Value::Array(a), Value::Array(b)) => {
                a.iter().zip(b).map(|(a, b)| order(a, b, steps)).find(|it| it.is_ne())
            }
            (Value::Object(a), Value::Object(b)) => {
                let pairs = a.iter().zip(b);
                pairs.map(|(a, b)| strings(a.0, b.0, steps).then_with(|| order(a.1, b.1, steps))).find(|it| it.is_ne())
            }
            _ => None,
        };
        difference.unwrap_or(Ordering::Equal)
    })
}

/// Tolerates the rounding of binary fractions, without which 19.99 is no multiple of 0.01.
pub(super) fn is_multiple(number: &Number, divisor: &Number) -> bool {
    if let (Some(number), Some(divisor)) = (number.as_i128(), divisor.as_i128()) {
        return number.checked_rem(divisor) == Some(0);
    }
    let quotient = number.as_f64().unwrap_or_default() / divisor.as_f64().unwrap_or_default();
    (quotient - quotient.round()).abs() <= 2.0 * f64::EPSILON * quotient.abs()
}

/// The bytes that a value occupies, at most.
pub(super) fn footprint(value: &Value) -> usize {
    let content = match value {
        Value::String(text) => text.len(),
        Value::Array(items) => items.iter().map(footprint).sum(),
        Value::Object(members) => members.iter().map(|(key, it)| 256 + key.len() + footprint(it)).sum(),
        _ => 0,
    };
    2 * size_of::<Value>() + content
}

/// The beginning of a value, for a message.
pub(super) fn quote(value: &Value) -> String {
    excerpt(&value.to_string())
}
