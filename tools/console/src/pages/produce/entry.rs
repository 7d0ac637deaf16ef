//! A key, a value or a header's value as editable text in a format of its own.

use std::collections::BTreeSet;

use jackdaw_client::escape;
use jackdaw_security::text::needs_escape;
use serde::de::IgnoredAny;

use crate::payload::{self, Encoding};

/// How the text of an [`Entry`] becomes bytes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Format {
    #[default]
    Text,
    /// Validated, and sent as it is.
    Json,
    Hex,
    /// JSON that is encoded with a schema. Only for keys and values.
    Schema,
    /// Only for headers: an empty key is null, and the value has a checkbox.
    Null,
}

impl Format {
    pub(super) const ALL: [Format; 5] = [Format::Text, Format::Json, Format::Hex, Format::Schema, Format::Null];

    pub(super) fn name(self) -> &'static str {
        ["text", "json", "hex", "schema", "null"][self as usize]
    }

    pub(super) fn label(self) -> &'static str {
        ["Text", "JSON", "Hex", "Schema", "Null"][self as usize]
    }
}

/// The fields of the form for one part of a record. It is unedited if it equals the entry that filled the form.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Entry {
    /// Its line breaks are LF.
    pub(super) text: String,
    pub(super) format: Format,
    /// `SUBJECT[:VERSION]`. This and `message` are empty in other formats than [`Format::Schema`].
    pub(super) schema: String,
    pub(super) message: String,
}

impl Entry {
    pub(super) fn new(text: String, format: Format) -> Entry {
        Entry { text, format, ..Entry::default() }
    }

    /// The most readable format whose text has no hidden characters and survives a browser's form.
    pub(super) fn of(bytes: &[u8]) -> Entry {
        let hex = || Entry::new(payload::hex(bytes), Format::Hex);
        let Ok(text) = str::from_utf8(bytes) else { return hex() };
        if looks_like_json(text) && serde_json::from_str::<IgnoredAny>(text).is_ok() {
            return Entry::new(visible_json(&with_lf(text)), Format::Json);
        }
        let text = if has_only_crlf(text) { with_lf(text) } else { text.to_owned() };
        if text.contains(is_hidden) { hex() } else { Entry::new(text, Format::Text) }
    }

    /// The bytes before any schema is applied. An edit keeps what [`Entry::of`] had to respell in `original`.
    pub(super) fn bytes(&self, original: Option<&[u8]>) -> Result<Option<Vec<u8>>, String> {
        let original = original.and_then(|bytes| str::from_utf8(bytes).ok()).unwrap_or_default();
        let text = || if has_only_crlf(original) { self.text.replace('\n', "\r\n") } else { self.text.clone() };
        Ok(Some(match self.format {
            Format::Text => text().into_bytes(),
            Format::Json => payload::parse(&with_hidden_characters_of(original, text()), Encoding::Json)?,
            Format::Hex => payload::parse(&self.text, Encoding::Hex)?,
            Format::Schema => payload::parse(&self.text, Encoding::Json)?,
            Format::Null if self.text.is_empty() => return Ok(None),
            Format::Null => return Err("a null has no text; select another format".to_owned()),
        }))
    }

    /// The height of its control.
    pub(super) fn rows(&self, least: usize) -> usize {
        self.text.split('\n').count().clamp(least, 4 * least)
    }
}

/// Browsers submit every line break as CRLF.
pub(super) fn with_lf(text: &str) -> String {
    text.replace("\r\n", "\n").replace('\r', "\n")
}

/// A number or a word is more likely text.
pub(super) fn looks_like_json(text: &str) -> bool {
    text.trim_start().starts_with(['{', '['])
}

/// The same JSON with escapes for hidden characters. In valid JSON, a tab is layout.
pub(super) fn visible_json(json: &str) -> String {
    Vec::from_iter(json.split('\t').map(escape::json)).join("\t")
}

/// Reverts [`visible_json`] for the characters that `original` has without an escape.
fn with_hidden_characters_of(original: &str, mut json: String) -> String {
    for character in BTreeSet::from_iter(original.chars().filter(|it| *it >= ' ' && is_hidden(*it))) {
        let literal = character.to_string();
        let escaped = visible_json(&literal);
        if !original.contains(&escaped) {
            // An escaped backslash does not begin another escape.
            json = Vec::from_iter(json.split(r"\\").map(|piece| piece.replace(&escaped, &literal))).join(r"\\");
        }
    }
    json
}

fn is_hidden(character: char) -> bool {
    needs_escape(character) && !matches!(character, '\n' | '\t')
}

fn has_only_crlf(text: &str) -> bool {
    let count = text.matches("\r\n").count();
    count > 0 && text.matches(['\r', '\n']).count() == 2 * count
}
