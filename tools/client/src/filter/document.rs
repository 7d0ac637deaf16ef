//! A key, a value or the headers as a tree that borrows their text.
//!
//! `serde_json::Value` would round numbers. So `serde_json` only validates the text and resolves its escapes.

use std::borrow::Cow;
use std::collections::HashSet;

use jackdaw_schemas::typed::{Meaning, Typed};
use serde::de::IgnoredAny;
use serde_json::Value;

/// Deeper JSON is treated as text, which protects the stack. No Avro or Protobuf value is deeper.
const MAX_DEPTH: usize = 320;
const BYTE_ORDER_MARK: &[u8] = "\u{feff}".as_bytes();

pub(super) struct Node<'a> {
    pub(super) content: Content<'a>,
    pub(super) meaning: Option<&'a Meaning>,
}

pub(super) enum Content<'a> {
    Null,
    /// A number as it is written, `true` or `false`.
    Word(&'a str),
    String(Cow<'a, str>),
    /// A whole key, value or header that is no JSON object, array or string.
    Bytes(&'a [u8]),
    Array(Vec<Node<'a>>),
    Object(Vec<(Cow<'a, str>, Node<'a>)>),
}

/// The two texts of a value that has a [`Meaning`].
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Spelling {
    /// With times in ISO 8601 and decimals as digits.
    Shown,
    /// As in the JSON.
    Json,
}

impl<'a> From<Content<'a>> for Node<'a> {
    fn from(content: Content<'a>) -> Node<'a> {
        Node { content, meaning: None }
    }
}

impl<'a> Node<'a> {
    /// Data without a schema.
    pub(super) fn plain(data: Option<&'a [u8]>) -> Node<'a> {
        let Some(data) = data else { return Content::Null.into() };
        let json = data.strip_prefix(BYTE_ORDER_MARK).unwrap_or(data);
        let json = Some(json).filter(|data| matches!(data.trim_ascii_start().first(), Some(b'{' | b'[' | b'"')));
        let json = json.and_then(|data| str::from_utf8(data).ok());
        let json = json.filter(|json| serde_json::from_str::<IgnoredAny>(json).is_ok());
        json.and_then(|json| Reader { json, position: 0, meanings: &[] }.value(0))
            .unwrap_or_else(|| Content::Bytes(data).into())
    }

    /// Why data that begins like an object with a member was not parsed.
    pub(super) fn json_error(&self) -> Option<String> {
        let Content::Bytes(data) = self.content else { return None };
        let json = data.strip_prefix(BYTE_ORDER_MARK).unwrap_or(data);
        let mut start = json.iter().filter(|byte| !byte.is_ascii_whitespace()).skip_while(|byte| **byte == b'[');
        matches!((start.next()?, start.next()?), (b'{', b'"' | b'\'')).then(|| match str::from_utf8(json) {
            Ok(json) => {
                serde_json::from_str::<IgnoredAny>(json).map_or_else(|it| it.to_string(), |_| "it is too deep".into())
            }
            Err(error) => error.to_string(),
        })
    }

    pub(super) fn typed(Typed { json, meanings }: &'a Typed) -> Node<'a> {
        Reader { json, position: 0, meanings }.value(0).unwrap_or_else(|| Content::Bytes(json.as_bytes()).into())
    }

    /// Of several headers with one name, the last one counts.
    pub(super) fn headers(headers: &[(&'a [u8], Option<&'a [u8]>)]) -> Node<'a> {
        let mut names = HashSet::new();
        let last = headers.iter().rev().filter(|(name, _)| names.insert(*name));
        let mut members =
            Vec::from_iter(last.map(|(name, value)| (String::from_utf8_lossy(name), Node::plain(*value))));
        members.reverse();
        Content::Object(members).into()
    }

    /// The value inside the object that names a union's branch, or else this one.
    pub(super) fn unwrapped(&self) -> &Node<'a> {
        match (self.meaning, &self.content) {
            (Some(Meaning::Branch), Content::Object(members)) => members.first().map_or(self, |(_, value)| value),
            _ => self,
        }
    }

    pub(super) fn is_null(&self) -> bool {
        matches!(self.content, Content::Null)
    }

    /// The items of an array, or the values of an object.
    pub(super) fn children(&self) -> impl Iterator<Item = &Node<'a>> {
        let (items, members) = match &self.content {
            Content::Array(items) => (&items[..], &[][..]),
            Content::Object(members) => (&[][..], &members[..]),
            _ => (&[][..], &[][..]),
        };
        items.iter().chain(members.iter().map(|(_, value)| value))
    }

    /// Whether its two spellings can differ.
    pub(super) fn has_two_spellings(&self) -> bool {
        matches!(self.meaning, Some(Meaning::Time(_) | Meaning::Decimal(_)))
            || self.children().any(Node::has_two_spellings)
    }

    /// A string without its quotes, and anything else as compact JSON.
    pub(super) fn text(&self, spelling: Spelling) -> Cow<'_, str> {
        self.respelled(spelling).unwrap_or_else(|| match &self.content {
            Content::Word(word) => Cow::Borrowed(*word),
            Content::String(text) => Cow::Borrowed(&**text),
            Content::Bytes(bytes) => String::from_utf8_lossy(bytes),
            Content::Null | Content::Array(_) | Content::Object(_) => {
                let mut json = String::new();
                self.write(spelling, &mut json);
                json.into()
            }
        })
    }

    fn respelled(&self, spelling: Spelling) -> Option<Cow<'_, str>> {
        match self.meaning.filter(|_| spelling == Spelling::Shown)? {
            Meaning::Time(time) => time.text().map(Cow::Owned),
            Meaning::Decimal(digits) => Some(digits.into()),
            Meaning::Float | Meaning::Double | Meaning::Branch => None,
        }
    }

    fn write(&self, spelling: Spelling, out: &mut String) {
        let quote = |text: &str, out: &mut String| out.push_str(&Value::from(text).to_string());
        if let Some(text) = self.respelled(spelling) {
            return quote(&text, out);
        }
        match &self.content {
            Content::Null => out.push_str("null"),
            Content::Word(word) => out.push_str(word),
            Content::String(_) | Content::Bytes(_) => quote(&self.text(spelling), out),
            Content::Array(items) => {
                out.push('[');
                for (index, item) in items.iter().enumerate() {
                    out.extend((index > 0).then_some(','));
                    item.write(spelling, out);
                }
                out.push(']');
            }
            Content::Object(members) => {
                out.push('{');
                for (index, (name, value)) in members.iter().enumerate() {
                    out.extend((index > 0).then_some(','));
                    quote(name, out);
                    out.push(':');
                    value.write(spelling, out);
                }
                out.push('}');
            }
        }
    }
}

/// Splits valid JSON into its values.
struct Reader<'a> {
    json: &'a str,
    position: usize,
    /// Those of the remaining values.
    meanings: &'a [(usize, Meaning)],
}

impl<'a> Reader<'a> {
    /// Skips to the next value or closing bracket, and returns its first byte.
    fn peek(&mut self) -> Option<u8> {
        loop {
            match *self.json.as_bytes().get(self.position)? {
                b' ' | b'\t' | b'\n' | b'\r' | b',' | b':' => self.position += 1,
                byte => return Some(byte),
            }
        }
    }

    /// Consumes the closing bracket if it is next.
    fn is_closed(&mut self) -> Option<bool> {
        let is_closed = matches!(self.peek()?, b']' | b'}');
        self.position += usize::from(is_closed);
        Some(is_closed)
    }

    /// `None` if it is too deep.
    fn value(&mut self, depth: usize) -> Option<Node<'a>> {
        let (first, start) = (self.peek()?, self.position);
        let meaning = match self.meanings {
            [(offset, meaning), rest @ ..] if *offset == start => {
                self.meanings = rest;
                Some(meaning)
            }
            _ => None,
        };
        let content = match first {
            b'[' | b'{' if depth == MAX_DEPTH => return None,
            b'[' => {
                let mut items = Vec::new();
                self.position += 1;
                while !self.is_closed()? {
                    items.push(self.value(depth + 1)?);
                }
                Content::Array(items)
            }
            b'{' => {
                let mut members = Vec::new();
                self.position += 1;
                while !self.is_closed()? {
                    members.push((self.string()?, self.value(depth + 1)?));
                }
                Content::Object(members)
            }
            b'"' => Content::String(self.string()?),
            _ => {
                self.position += 1;
                while let Some(b'0'..=b'9' | b'a'..=b'z' | b'E' | b'.' | b'+' | b'-') =
                    self.json.as_bytes().get(self.position)
                {
                    self.position += 1;
                }
                if first == b'n' { Content::Null } else { Content::Word(self.json.get(start..self.position)?) }
            }
        };
        Some(Node { content, meaning })
    }

    fn string(&mut self) -> Option<Cow<'a, str>> {
        let (bytes, start) = (self.json.as_bytes(), self.position);
        let (mut end, mut has_escapes) = (start + 1, false);
        loop {
            match *bytes.get(end)? {
                b'"' => break,
                b'\\' => (end, has_escapes) = (end + 2, true),
                _ => end += 1,
            }
        }
        self.position = end + 1;
        // Half a surrogate pair has no character, so a string with one keeps its escapes.
        let unescaped = if has_escapes { serde_json::from_str(self.json.get(start..=end)?).ok() } else { None };
        Some(unescaped.map_or(Cow::Borrowed(self.json.get(start + 1..end)?), Cow::Owned))
    }
}
