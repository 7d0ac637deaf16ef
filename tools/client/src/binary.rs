//! Guesses about keys and values that have no schema.

/// Whether bytes are UTF-8 without the control characters of binary formats. Truncation may split the last character.
pub fn is_text(bytes: &[u8], is_truncated: bool) -> bool {
    let is_utf8 = str::from_utf8(bytes).map_or_else(|error| is_truncated && error.error_len().is_none(), |_| true);
    is_utf8 && !bytes.iter().any(|byte| *byte < b'\t')
}

/// A signed big-endian number of 2, 4 or 8 bytes, unless they are printable text.
pub fn integer(bytes: &[u8]) -> Option<i64> {
    let is_printable = || str::from_utf8(bytes).is_ok_and(|text| !text.contains(char::is_control));
    let (first, rest) = bytes.split_first().filter(|_| matches!(bytes.len(), 2 | 4 | 8) && !is_printable())?;
    Some(rest.iter().fold(first.cast_signed().into(), |number: i64, byte| number << 8 | i64::from(*byte)))
}
