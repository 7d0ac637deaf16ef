//! Rewrites what is valid in JSON but not in YAML, so that one parser reads both.

use serde::de::IgnoredAny;
use serde_json::Deserializer;

/// One or more JSON objects as a YAML list with the same line numbers. `None` if the text is anything else.
pub(super) fn as_yaml_list(text: &str) -> Option<String> {
    if !text.trim_start().starts_with('{') {
        return None;
    }
    let (mut objects, mut start) = (Vec::new(), 0);
    let mut stream = Deserializer::from_str(text).into_iter::<IgnoredAny>();
    while stream.next().transpose().ok()?.is_some() {
        objects.push(&text[start..stream.byte_offset()]);
        start = stream.byte_offset();
    }
    // Strings have no raw tabs, so these are only white space.
    Some(escape_controls(&join_surrogates(&format!("[{}]", objects.join(",")).replace('\t', " "))))
}

/// Escapes the characters that a JSON string may have, but that YAML rejects or takes for line breaks.
fn escape_controls(json: &str) -> String {
    let mut yaml = String::with_capacity(json.len());
    for character in json.chars() {
        match character {
            '\u{7f}'..='\u{9f}' | '\u{2028}' | '\u{2029}' | '\u{fffe}' | '\u{ffff}' => {
                yaml.push_str(&format!("\\u{:04X}", u32::from(character)));
            }
            _ => yaml.push(character),
        }
    }
    yaml
}

/// Replaces each escaped surrogate pair with YAML's escape for its character.
fn join_surrogates(mut json: &str) -> String {
    let mut yaml = String::with_capacity(json.len());
    while let Some(index) = json.find('\\') {
        let (before, escape) = json.split_at(index);
        let unit = |at: usize| u16::from_str_radix(escape.get(at..at + 6)?.strip_prefix("\\u")?, 16).ok();
        let pair = unit(0).zip(unit(6)).and_then(|(high, low)| char::decode_utf16([high, low]).next()?.ok());
        // In valid JSON, an ASCII character follows each backslash.
        let (replacement, length) = match pair.filter(|it| it.len_utf16() == 2) {
            Some(character) => (format!("\\U{:08X}", u32::from(character)), 12),
            None => (escape[..2].to_owned(), 2),
        };
        yaml.extend([before, &replacement]);
        json = &escape[length..];
    }
    yaml + json
}
