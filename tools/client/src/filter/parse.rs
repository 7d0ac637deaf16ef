//! The syntax of filters and of lists of fields.
//!
//! Paths have no expression, no union and one `..` at most, because a shared link could
//! otherwise take time or memory that is exponential in its length.

use std::cmp::Ordering::{self, Equal, Greater, Less};
use std::str::FromStr;

use serde_json::Value;

use super::path::{Selector, Step};
use super::{FieldFilter, FieldPath, Literal, Root, Test};

pub(super) const ROOTS: [(&str, Root); 3] = [("value", Root::Value), ("key", Root::Key), ("headers", Root::Headers)];
pub(super) const MAX_BYTES: usize = 1024;
/// The most fields in a list.
pub const MAX_COLUMNS: usize = 8;
/// No operator follows one with which it begins.
const COMPARISONS: [(&str, &[Ordering]); 6] = [
    ("==", &[Equal]),
    ("=", &[Equal]),
    ("<=", &[Less, Equal]),
    ("<", &[Less]),
    (">=", &[Greater, Equal]),
    (">", &[Greater]),
];

/// Why a filter or a list of fields is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("at character {position}: {reason}")]
pub struct SyntaxError {
    /// From 1.
    position: usize,
    reason: String,
}

impl FromStr for FieldFilter {
    type Err = SyntaxError;

    fn from_str(text: &str) -> Result<FieldFilter, SyntaxError> {
        let mut parser = Parser::new(text)?;
        let mut conditions = vec![(parser.field()?, parser.test()?)];
        while !parser.is_at_end() {
            if parser.peek_while(is_in_name).eq_ignore_ascii_case("or") || parser.rest.starts_with("||") {
                return Err(parser
                    .error("`or` is not supported: all conditions must hold; search for each alternative separately"));
            }
            if !parser.keyword("and") {
                return Err(parser.error("expected `and`; put a value that has spaces in quotes"));
            }
            conditions.push((parser.field()?, parser.test()?));
        }
        Ok(FieldFilter::new(conditions))
    }
}

impl FieldPath {
    /// Parses fields with commas between them.
    pub fn parse_list(text: &str) -> Result<Vec<FieldPath>, SyntaxError> {
        let (mut parser, mut fields) = (Parser::new(text)?, Vec::new());
        while !parser.is_at_end() {
            if fields.len() == MAX_COLUMNS {
                return Err(parser.error(format!("the limit is {MAX_COLUMNS} fields")));
            }
            fields.push(parser.field()?);
            if !parser.is_at_end() && !parser.symbol(",") {
                return Err(parser.error("expected a comma"));
            }
        }
        Ok(fields)
    }
}

/// Unlike in JSONPath, a name without brackets may have dashes, as most headers do.
fn is_in_name(character: char) -> bool {
    character.is_alphanumeric() || matches!(character, '_' | '-')
}

/// The step of a path that selects this member.
pub(super) fn member(name: &str) -> String {
    if !name.is_empty() && name.chars().all(is_in_name) {
        format!(".{name}")
    } else {
        format!("[{}]", Value::from(name))
    }
}

/// Parses the text between brackets.
fn selector(text: &str) -> Option<Selector> {
    if text.starts_with(['"', '\'']) {
        let mut parser = Parser { text, rest: text };
        return parser.quoted().ok().filter(|_| parser.is_at_end()).map(Selector::Name);
    }
    let optional = |text: &str| if text.is_empty() { Some(None) } else { text.parse().ok().map(Some) };
    let slice = |start, end, step| {
        Some(Selector::Slice { start: optional(start)?, end: optional(end)?, step: optional(step)?.unwrap_or(1) })
    };
    match Vec::from_iter(text.split(':').map(str::trim))[..] {
        ["*"] => Some(Selector::All),
        [index] => index.parse().ok().map(Selector::Index),
        [start, end] => slice(start, end, ""),
        [start, end, step] => slice(start, end, step),
        _ => None,
    }
}

struct Parser<'a> {
    text: &'a str,
    rest: &'a str,
}

impl<'a> Parser<'a> {
    fn new(text: &'a str) -> Result<Parser<'a>, SyntaxError> {
        if text.len() > MAX_BYTES {
            let parser = Parser { text, rest: &text[text.floor_char_boundary(MAX_BYTES)..] };
            return Err(parser.error(format!("the limit is {MAX_BYTES} bytes")));
        }
        Ok(Parser { text, rest: text })
    }

    fn error(&self, reason: impl Into<String>) -> SyntaxError {
        SyntaxError { position: self.text.chars().count() - self.rest.chars().count() + 1, reason: reason.into() }
    }

    /// Skips white space.
    fn is_at_end(&mut self) -> bool {
        self.rest = self.rest.trim_start();
        self.rest.is_empty()
    }

    fn symbol(&mut self, symbol: &str) -> bool {
        self.rest.strip_prefix(symbol).map(|rest| self.rest = rest).is_some()
    }

    fn peek_while(&self, is_wanted: fn(char) -> bool) -> &'a str {
        &self.rest[..self.rest.find(|character| !is_wanted(character)).unwrap_or(self.rest.len())]
    }

    fn keyword(&mut self, keyword: &str) -> bool {
        let word = self.peek_while(is_in_name);
        word.eq_ignore_ascii_case(keyword) && self.symbol(word)
    }

    fn field(&mut self) -> Result<FieldPath, SyntaxError> {
        self.rest = self.rest.trim_start();
        let start = self.rest;
        let named = ROOTS.into_iter().find(|(name, _)| self.keyword(name)).map(|(_, root)| root);
        let root = named.or_else(|| self.symbol("$").then_some(Root::Value));
        let root = root.ok_or_else(|| self.error("expected a field of key, value or headers, such as value.id"))?;
        let (mut path, mut has_descended) = (Vec::new(), false);
        while self.rest.starts_with(['.', '[']) {
            if self.rest.starts_with("..") && std::mem::replace(&mut has_descended, true) {
                return Err(self.error("a field can have only one `..`"));
            }
            let descends = self.symbol("..");
            let has_dot = !descends && self.symbol(".");
            let selector = if !has_dot && self.rest.starts_with('[') { self.brackets()? } else { self.name()? };
            path.push(Step { descends, selector });
        }
        Ok(FieldPath { text: start[..start.len() - self.rest.len()].to_owned(), root, path })
    }

    /// A name or `*` after a dot.
    fn name(&mut self) -> Result<Selector, SyntaxError> {
        let name = self.peek_while(is_in_name);
        if !name.is_empty() && self.symbol(name) {
            Ok(Selector::Name(name.to_owned()))
        } else if self.symbol("*") {
            Ok(Selector::All)
        } else {
            Err(self.error("expected a name; write one with other characters as [\"a name\"]"))
        }
    }

    fn brackets(&mut self) -> Result<Selector, SyntaxError> {
        let start = Parser { ..*self };
        while !self.symbol("]") {
            match self.rest.chars().next() {
                None => return Err(start.error("this `[` has no `]`")),
                Some('"' | '\'') => drop(self.quoted()?),
                Some('?' | ',') => {
                    return Err(self.error("brackets can have only a quoted name, an index, a slice or `*`"));
                }
                Some(other) => self.rest = &self.rest[other.len_utf8()..],
            }
        }
        let inside = start.rest[1..start.rest.len() - self.rest.len() - 1].trim();
        selector(inside).ok_or_else(|| start.error("expected a quoted name, an index, a slice or `*` in the brackets"))
    }

    /// A string in double quotes has JSON's escapes. In single quotes, a backslash only protects the next character.
    fn quoted(&mut self) -> Result<String, SyntaxError> {
        let mut characters = self.rest.chars();
        let (quote, mut text) = (characters.next(), String::new());
        loop {
            match characters.next() {
                None => return Err(self.error("this quote is not closed")),
                Some('\\') => text.extend(characters.next()),
                closing if closing == quote => break,
                other => text.extend(other),
            }
        }
        if quote == Some('"') {
            let json = &self.rest[..self.rest.len() - characters.as_str().len()];
            text = serde_json::from_str(json)
                .map_err(|_| self.error("this is no JSON string; write \\\\ for a backslash"))?;
        }
        self.rest = characters.as_str();
        Ok(text)
    }

    fn test(&mut self) -> Result<Test, SyntaxError> {
        self.rest = self.rest.trim_start();
        if self.keyword("exists") {
            Ok(Test::Exists)
        } else if self.keyword("contains") {
            Ok(Test::Contains(self.literal()?.text.to_lowercase()))
        } else if self.symbol("!=") {
            Ok(Test::NotEqual(self.literal()?))
        } else if let Some((_, accepted)) = COMPARISONS.into_iter().find(|(operator, _)| self.symbol(operator)) {
            Ok(Test::Compare(accepted, self.literal()?))
        } else {
            Err(self.error("expected =, !=, <, >, <=, >=, contains or exists"))
        }
    }

    fn literal(&mut self) -> Result<Literal, SyntaxError> {
        if self.is_at_end() || self.rest.starts_with(['=', '<', '>', '~']) {
            return Err(self.error("expected a value"));
        }
        if self.rest.starts_with(['"', '\'']) {
            return Ok(Literal::new(self.quoted()?, true));
        }
        let word = self.peek_while(|character| !character.is_whitespace());
        self.symbol(word);
        Ok(Literal::new(word.to_owned(), false))
    }
}
