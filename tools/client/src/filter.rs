//! Selects records by their fields, for `jackdaw consume --filter` and the console: `value.total > 10 and headers.region = eu`.
//!
//! A field is `key`, `value` or `headers`, followed by a JSONPath. It may select several values, and a condition holds if one of
//! them satisfies it. `!=` is the negation of `=`, so it also holds for a missing field.
//!
//! Reading order: `parse` (the syntax), `document` (a record's data as a tree), `path` (what a field selects), `literal` (how a value
//! compares), and `undecoded` (the records that could not be judged).

mod document;
mod literal;
mod parse;
mod path;
mod undecoded;

use std::cell::OnceCell;
use std::cmp::Ordering;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::AtomicU8;
use std::sync::atomic::Ordering::Relaxed;

use document::{Content, Node, Spelling};
use literal::Literal;
pub use literal::is_same_number;
pub use parse::{MAX_COLUMNS, SyntaxError};
pub use undecoded::{Census, Doubt, Failure, MAX_IDS, Reading, Undecoded, is_likely_id};

use crate::binary;
use crate::registry::Part;

/// The characters that an [`Excerpt`] has before its match, of its match, and after it.
const EXCERPT_CHARACTERS: [usize; 3] = [40, 200, 60];

/// The part of a record at which a field begins.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Root {
    Key,
    Value,
    Headers,
}

impl From<Part> for Root {
    fn from(part: Part) -> Root {
        if part == Part::Key { Root::Key } else { Root::Value }
    }
}

/// A path into a record, such as `value.items[0].sku`.
#[derive(Debug, Clone)]
pub struct FieldPath {
    /// As the user wrote it.
    pub text: String,
    pub root: Root,
    path: Vec<path::Step>,
}

/// Conditions that must all hold.
#[derive(Debug, Clone)]
pub struct FieldFilter {
    conditions: Vec<(FieldPath, Test)>,
    /// For each condition, the highest [`Presence`] of its field so far.
    presence: Arc<[AtomicU8]>,
}

enum Presence {
    Untested,
    Absent,
    Found,
}

#[derive(Debug, Clone)]
enum Test {
    Exists,
    /// In lowercase.
    Contains(String),
    NotEqual(Literal),
    /// It holds for these results of comparing the field with the literal.
    Compare(&'static [Ordering], Literal),
}

/// A record's data, which is parsed when a field first needs it.
pub struct Fields<'a> {
    key: Option<&'a [u8]>,
    value: Option<&'a [u8]>,
    headers: &'a [(&'a [u8], Option<&'a [u8]>)],
    /// By [`Root`]; the headers have none.
    readings: &'a [Reading],
    /// By [`Root`].
    parsed: [OnceCell<Node<'a>>; 3],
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
        Fields { key, value, headers, readings: &[], parsed: Default::default() }
    }

    /// Applies what the schemas of the key and the value have yielded.
    pub fn with_readings(self, readings: &'a [Reading; 2]) -> Fields<'a> {
        Fields { readings, ..self }
    }

    fn root(&self, root: Root) -> &Node<'a> {
        self.parsed[root as usize].get_or_init(|| match (self.readings.get(root as usize), root) {
            (Some(Reading::Decoded(typed)), _) => Node::typed(typed),
            (_, Root::Key) => Node::plain(self.key),
            (_, Root::Value) => Node::plain(self.value),
            (_, Root::Headers) => Node::headers(self.headers),
        })
    }

    fn select(&self, field: &FieldPath) -> Vec<&Node<'a>> {
        path::select(self.root(field.root), &field.path)
    }

    /// Why a key or value that begins like a JSON object is not read as one.
    fn json_error(&self, root: Root) -> Option<String> {
        let name = [Part::Key, Part::Value].get(root as usize)?.name();
        Some(format!("its {name} is not valid JSON: {}", self.root(root).json_error()?))
    }

    /// The field's values with commas between them, in about `max_bytes`; binary data as an integer or in hex. `None` if it is missing.
    pub fn text(&self, field: &FieldPath, max_bytes: usize) -> Option<String> {
        let mut values = self.select(field).into_iter().map(|value| match value.content {
            Content::Bytes(bytes) if !binary::is_text(bytes, false) => {
                let hex = || Vec::from_iter(bytes.iter().take(max_bytes).map(|byte| format!("{byte:02x}"))).join(" ");
                binary::integer(bytes).map_or_else(hex, |number| number.to_string()).into()
            }
            _ => value.text(Spelling::Shown),
        });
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
        for (name, root) in parse::ROOTS {
            let root = self.root(root).unwrapped();
            if has_members(root) {
                add_paths(root, name.to_owned(), most, &mut paths);
            }
        }
        paths
    }
}

/// A date or a decimal is one value, although Protobuf's JSON has an object for it.
fn has_members(value: &Node<'_>) -> bool {
    value.meaning.is_none() && matches!(&value.content, Content::Object(members) if !members.is_empty())
}

fn add_paths(value: &Node<'_>, path: String, most: usize, paths: &mut Vec<String>) {
    match &value.content {
        _ if paths.len() >= most || path.len() > parse::MAX_BYTES / MAX_COLUMNS => {}
        Content::Object(members) if has_members(value) => {
            for (name, member) in members {
                add_paths(member.unwrapped(), path.clone() + &parse::member(name), most, paths);
            }
        }
        Content::Array(items) if items.first().is_some_and(|item| has_members(item.unwrapped())) => {
            add_paths(items[0].unwrapped(), path + "[*]", most, paths);
        }
        _ => paths.push(path),
    }
}

impl FieldFilter {
    fn new(conditions: Vec<(FieldPath, Test)>) -> FieldFilter {
        let presence = conditions.iter().map(|_| AtomicU8::new(Presence::Untested as u8)).collect();
        FieldFilter { conditions, presence }
    }

    /// Whether a condition reads that part of a record.
    pub fn reads(&self, root: Root) -> bool {
        self.conditions.iter().any(|(field, _)| field.root == root)
    }

    /// A part that is not decoded is compared as its bytes; see [`FieldFilter::doubt`].
    pub fn matches(&self, fields: &Fields<'_>) -> bool {
        self.conditions.iter().zip(&*self.presence).all(|((field, test), presence)| {
            let values = fields.select(field);
            presence.fetch_max(if values.is_empty() { Presence::Absent } else { Presence::Found } as u8, Relaxed);
            test.holds(&values)
        })
    }

    /// A field that [`FieldFilter::matches`] has tested, and never found. It may be misspelled.
    pub fn absent_field(&self) -> Option<&str> {
        let mut fields = self.conditions.iter().zip(&*self.presence);
        fields.find(|(_, presence)| presence.load(Relaxed) == Presence::Absent as u8).map(|((it, _), _)| &*it.text)
    }

    /// Why [`FieldFilter::matches`] may be wrong: a condition depends on a part that is not decoded, or orders values of different
    /// types, and all others hold.
    pub fn doubt(&self, fields: &Fields<'_>) -> Option<Doubt> {
        let mut first = None;
        for (field, test) in &self.conditions {
            let undecoded = fields.readings.get(field.root as usize).and_then(Reading::doubt);
            if let Some(doubt) = undecoded.filter(|_| !field.path.is_empty() || !test.is_about_null()) {
                first.get_or_insert_with(|| doubt.clone());
            } else if let Some(error) = (!field.path.is_empty()).then(|| fields.json_error(field.root)).flatten() {
                first.get_or_insert(Doubt::certain(error));
            } else if let values = fields.select(field)
                && !test.holds(&values)
            {
                let mismatch = values.iter().find_map(|value| test.mismatch(value))?;
                first.get_or_insert_with(|| Doubt::certain(format!("{} {mismatch}", field.text)));
            }
        }
        first
    }

    /// For each condition, the first value that satisfies it.
    pub fn excerpts(&self, fields: &Fields<'_>) -> Vec<Excerpt> {
        let excerpt = |(field, test): &(FieldPath, Test)| {
            let value = fields.select(field).into_iter().find(|value| test.holds_for(value))?;
            [Spelling::Shown, Spelling::Json].into_iter().find_map(|spelling| {
                let text = value.text(spelling);
                let range = if let Test::Contains(part) = test { find_lowercase(&text, part)? } else { 0..text.len() };
                Some(Excerpt::new(&field.text, &text, range))
            })
        };
        self.conditions.iter().filter_map(excerpt).collect()
    }
}

impl Test {
    fn holds(&self, values: &[&Node<'_>]) -> bool {
        match self {
            Test::NotEqual(_) => values.iter().all(|value| self.holds_for(value)),
            _ => values.iter().any(|value| self.holds_for(value)),
        }
    }

    fn holds_for(&self, value: &Node<'_>) -> bool {
        match self {
            Test::Exists => !value.is_null(),
            Test::Contains(part) => {
                let is_in = |spelling| value.text(spelling).to_lowercase().contains(part);
                !value.is_null() && (is_in(Spelling::Json) || value.has_two_spellings() && is_in(Spelling::Shown))
            }
            Test::NotEqual(literal) => literal.order_of(value) != Some(Ordering::Equal),
            Test::Compare(accepted, literal) => literal.order_of(value).is_some_and(|order| accepted.contains(&order)),
        }
    }

    fn mismatch(&self, value: &Node<'_>) -> Option<String> {
        match self {
            Test::Compare(accepted, literal) if *accepted != [Ordering::Equal] => literal.mismatch(value),
            _ => None,
        }
    }

    fn is_about_null(&self) -> bool {
        match self {
            Test::Exists => true,
            Test::Contains(_) => false,
            Test::NotEqual(literal) | Test::Compare(_, literal) => literal.text == "null",
        }
    }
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
