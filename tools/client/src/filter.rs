//! Selects records by their fields, for `jackdaw consume --filter` and the console: `value.total > 10 and headers.region = eu`.
//!
//! A field is `key`, `value` or `headers`, followed by a JSONPath. It may select several values, and a condition holds if one of
//! them satisfies it. `!=` is the negation of `=`, so it also holds for a missing field.

mod parse;

use std::borrow::Cow;
use std::cell::OnceCell;
use std::cmp::Ordering;
use std::ops::Range;

use serde_json::Value;
use serde_json_path::JsonPath;

pub use parse::SyntaxError;

/// The characters that an [`Excerpt`] has before its match, of its match, and after it.
const EXCERPT_CHARACTERS: [usize; 3] = [40, 200, 60];

/// The part of a record at which a field begins.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Root {
    Key,
    Value,
    Headers,
}

/// A path into a record, such as `value.items[0].sku`.
#[derive(Debug, Clone)]
pub struct FieldPath {
    /// As the user wrote it.
    pub text: String,
    pub root: Root,
    path: JsonPath,
}

/// Conditions that must all hold.
#[derive(Debug, Clone)]
pub struct FieldFilter(Vec<(FieldPath, Test)>);

#[derive(Debug, Clone)]
enum Test {
    Exists,
    /// In lowercase.
    Contains(String),
    NotEqual(Literal),
    /// It holds for these results of comparing the field with the literal.
    Compare(&'static [Ordering], Literal),
}

#[derive(Debug, Clone)]
struct Literal {
    text: String,
    /// A number without quotes is compared as a number, also with a string of digits, which is how Protobuf's JSON has an int64.
    is_number: bool,
}

/// A record's data, which is parsed when a field first needs it. A key or a value that has a schema is given as its JSON.
pub struct Fields<'a> {
    key: Option<&'a [u8]>,
    value: Option<&'a [u8]>,
    headers: &'a [(&'a [u8], Option<&'a [u8]>)],
    /// By [`Root`].
    parsed: [OnceCell<Value>; 3],
}

/// A match with the text around it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Excerpt {
    /// The field or header that has the match.
    pub label: String,
    pub before: String,
    pub matched: String,
    pub after: String,
}

impl<'a> Fields<'a> {
    pub fn new(
        key: Option<&'a [u8]>,
        value: Option<&'a [u8]>,
        headers: &'a [(&'a [u8], Option<&'a [u8]>)],
    ) -> Fields<'a> {
        Fields { key, value, headers, parsed: Default::default() }
    }

    /// Of several headers with one name, the last one counts.
    fn root(&self, root: Root) -> &Value {
        self.parsed[root as usize].get_or_init(|| match root {
            Root::Key => document(self.key),
            Root::Value => document(self.value),
            Root::Headers => {
                let header =
                    |(name, value): &(&[u8], _)| (String::from_utf8_lossy(name).into_owned(), document(*value));
                Value::Object(self.headers.iter().map(header).collect())
            }
        })
    }

    fn select(&self, field: &FieldPath) -> Vec<&Value> {
        field.path.query(self.root(field.root)).all()
    }

    /// The field's values with commas between them, in about `max_bytes`. `None` if it is missing.
    pub fn text(&self, field: &FieldPath, max_bytes: usize) -> Option<String> {
        let mut values = self.select(field).into_iter().map(text_of);
        let mut text = values.next()?.into_owned();
        while let Some(value) = values.next().filter(|_| text.len() <= max_bytes) {
            text.extend([", ", &value]);
        }
        let kept = &text[..text.floor_char_boundary(max_bytes)];
        Some(format!("{kept}{}", if kept.len() < text.len() { "…" } else { "" }))
    }

    /// The paths of the first `most` fields that have no members, with `[*]` for the items of an array.
    pub fn paths(&self, most: usize) -> Vec<String> {
        let mut paths = Vec::new();
        for (name, root) in parse::ROOTS.into_iter().filter(|(_, root)| self.root(*root).is_object()) {
            add_paths(self.root(root), name.to_owned(), most, &mut paths);
        }
        paths.retain(|path| path.contains(['.', '[']));
        paths
    }
}

fn add_paths(value: &Value, path: String, most: usize, paths: &mut Vec<String>) {
    match value {
        _ if paths.len() >= most || path.len() > parse::MAX_BYTES / parse::MAX_COLUMNS => {}
        Value::Object(members) if !members.is_empty() => {
            for (name, member) in members {
                add_paths(member, path.clone() + &parse::member(name), most, paths);
            }
        }
        Value::Array(items) if items.first().is_some_and(Value::is_object) => {
            add_paths(&items[0], path + "[*]", most, paths);
        }
        _ => paths.push(path),
    }
}

/// Anything but a JSON object, array or string is text. A number then keeps its spelling, and is still compared as a number.
fn document(data: Option<&[u8]>) -> Value {
    let Some(data) = data else { return Value::Null };
    let is_json = matches!(data.trim_ascii_start().first(), Some(b'{' | b'[' | b'"'));
    let parsed = is_json.then(|| serde_json::from_slice(data).ok()).flatten();
    parsed.unwrap_or_else(|| Value::String(String::from_utf8_lossy(data).into_owned()))
}

fn text_of(value: &Value) -> Cow<'_, str> {
    value.as_str().map_or_else(|| value.to_string().into(), Cow::Borrowed)
}

impl FieldFilter {
    /// Whether a condition reads that part of a record.
    pub fn reads(&self, root: Root) -> bool {
        self.0.iter().any(|(field, _)| field.root == root)
    }

    pub fn matches(&self, fields: &Fields<'_>) -> bool {
        self.0.iter().all(|(field, test)| {
            let values = fields.select(field);
            match test {
                Test::NotEqual(_) => values.iter().all(|value| test.holds_for(value)),
                _ => values.iter().any(|value| test.holds_for(value)),
            }
        })
    }

    /// For each condition, the first value that satisfies it.
    pub fn excerpts(&self, fields: &Fields<'_>) -> Vec<Excerpt> {
        let excerpt = |(field, test): &(FieldPath, Test)| {
            let text = text_of(fields.select(field).into_iter().find(|value| test.holds_for(value))?);
            let range = if let Test::Contains(part) = test { find_lowercase(&text, part)? } else { 0..text.len() };
            Some(Excerpt::new(&field.text, &text, range))
        };
        self.0.iter().filter_map(excerpt).collect()
    }
}

impl Test {
    fn holds_for(&self, value: &Value) -> bool {
        match self {
            Test::Exists => !value.is_null(),
            Test::Contains(part) => !value.is_null() && text_of(value).to_lowercase().contains(part),
            Test::NotEqual(literal) => literal.order_of(value) != Some(Ordering::Equal),
            Test::Compare(accepted, literal) => literal.order_of(value).is_some_and(|order| accepted.contains(&order)),
        }
    }
}

impl Literal {
    /// How `value` compares with this. Only numbers and strings have an order.
    fn order_of(&self, value: &Value) -> Option<Ordering> {
        let text = text_of(value);
        if !self.is_number {
            return Some((*text).cmp(self.text.as_str())).filter(|order| value.is_string() || order.is_eq());
        }
        // Ids of 64 bits differ in digits that a float lacks.
        match (text.parse::<i128>(), self.text.parse::<i128>()) {
            (Ok(own), Ok(other)) => Some(own.cmp(&other)),
            _ => number(&text)?.partial_cmp(&number(&self.text)?),
        }
    }
}

fn number(text: &str) -> Option<f64> {
    text.parse().ok().filter(|number: &f64| number.is_finite())
}

/// The first range of `text` whose lowercase form has `lowercase`.
pub fn find_lowercase(text: &str, lowercase: &str) -> Option<Range<usize>> {
    let start = text.to_lowercase().find(lowercase)?;
    let (mut range, mut position) = (0..text.len(), 0);
    // A character and its lowercase form can differ in length.
    for (index, character) in text.char_indices() {
        if position <= start {
            range.start = index;
        } else if position >= start + lowercase.len() {
            range.end = index;
            break;
        }
        position += character.to_lowercase().map(char::len_utf8).sum::<usize>();
    }
    Some(range)
}

impl Excerpt {
    /// An ellipsis marks each omission.
    pub fn new(label: &str, text: &str, range: Range<usize>) -> Excerpt {
        let [before, matched, after] = EXCERPT_CHARACTERS;
        let start_of = |text: &str, characters| match text.char_indices().nth(characters) {
            Some((end, _)) => format!("{}…", &text[..end]),
            None => text.to_owned(),
        };
        let before = match text[..range.start].char_indices().nth_back(before - 1) {
            Some((start, _)) if start > 0 => format!("…{}", &text[start..range.start]),
            _ => text[..range.start].to_owned(),
        };
        let after = start_of(&text[range.end..], after);
        Excerpt { label: start_of(label, matched), before, matched: start_of(&text[range], matched), after }
    }
}

#[cfg(test)]
mod tests;
