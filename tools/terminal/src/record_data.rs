//! The interpretation of keys and values that `jackdaw consume` and the console share.

use serde_json::Value;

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
    json == wanted || parse(json).is_some_and(|key| key.as_str() == Some(wanted) || Some(key) == parse(wanted))
}
