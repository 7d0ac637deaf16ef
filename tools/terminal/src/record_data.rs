//! The interpretation of keys and values that `jackdaw consume` and the console share.

use std::collections::BTreeMap;

use jackdaw_client::filter::is_same_number;
use serde_json::Value;
use serde_json::value::RawValue;

/// Reads what Kafka's ShortSerializer, IntegerSerializer and LongSerializer write: a signed big-endian number.
pub fn integer(data: &[u8]) -> Result<i64, String> {
    match *data {
        [a, b] => Ok(i16::from_be_bytes([a, b]).into()),
        [a, b, c, d] => Ok(i32::from_be_bytes([a, b, c, d]).into()),
        _ => data
            .try_into()
            .map(i64::from_be_bytes)
            .map_err(|_| format!("an integer has 2, 4 or 8 bytes, but this has {}", data.len())),
    }
}

/// Whether a key in JSON is the wanted one, which is given as JSON in any layout, or as the text of a string.
pub fn is_same_key(json: &str, wanted: &str) -> bool {
    let parse = |text| serde_json::from_str::<Value>(text).ok();
    let is_same_json = |key| Some(key) == parse(wanted) && has_same_digits(json.trim(), wanted.trim());
    json == wanted || parse(json).is_some_and(|key| key.as_str() == Some(wanted) || is_same_json(key))
}

/// Compares the numbers of two documents that are equal as a [`Value`], which rounds them and limits their depth.
fn has_same_digits(one: &str, other: &str) -> bool {
    fn children(json: &str) -> Option<Vec<&RawValue>> {
        let members = serde_json::from_str::<BTreeMap<String, &RawValue>>(json);
        members.map(|it| it.into_values().collect()).or_else(|_| serde_json::from_str(json)).ok()
    }
    match children(one).zip(children(other)) {
        Some((one, other)) => one.iter().zip(other).all(|(one, other)| has_same_digits(one.get(), other.get())),
        None => !one.ends_with(|last: char| last.is_ascii_digit()) || is_same_number(one, other),
    }
}

#[cfg(test)]
mod tests;
