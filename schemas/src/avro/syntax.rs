//! A JSON tree that keeps the digits of numbers.
//!
//! `serde_json::Value` would round decimals and some doubles, drop repeated keys of a record silently, and reject the comments
//! that Java accepts in a schema. So `serde_json` reads only the scalars here.

use std::collections::HashMap;
use std::fmt::{self, Write};

use serde_json::value::RawValue;

use super::{ITEM_BYTES, MAX_DEPTH};
use crate::error::{Error, excerpt};

pub(super) type Members = Vec<(String, Json)>;

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Json {
    Null,
    Bool(bool),
    Number(String),
    String(String),
    Array(Vec<Json>),
    Object(Members),
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Dialect {
    /// As in Java: comments are skipped, the last value of a repeated key wins, and fractions become doubles.
    Schema,
    /// Standard JSON, in which nothing is changed.
    Value,
}

impl Json {
    pub(super) fn parse(text: &str, dialect: Dialect) -> Result<Json, Error> {
        let mut parser = Parser { text, rest: text, dialect };
        let value = parser.value(0)?;
        parser.skip_space();
        if parser.rest.is_empty() { Ok(value) } else { Err(parser.expected("the end of the text")) }
    }

    /// A number in Java's spelling, or a string for NaN and the infinities.
    pub(super) fn double(value: f64) -> Json {
        if value.is_nan() {
            "NaN".into()
        } else if value.is_infinite() {
            if value > 0.0 { "Infinity" } else { "-Infinity" }.into()
        } else if value == 0.0 || (1e-3..1e7).contains(&value.abs()) {
            Json::Number(format!("{value:?}"))
        } else {
            let text = format!("{value:E}");
            Json::Number(if text.contains('.') { text } else { text.replace('E', ".0E") })
        }
    }

    pub(super) fn members(&self) -> &[(String, Json)] {
        if let Json::Object(members) = self { members } else { &[] }
    }

    pub(super) fn get(&self, key: &str) -> Option<&Json> {
        self.members().iter().find(|(name, _)| name == key).map(|(_, value)| value)
    }

    pub(super) fn as_str(&self) -> Option<&str> {
        if let Json::String(text) = self { Some(text) } else { None }
    }

    pub(super) fn string_at(&self, key: &str) -> Option<&str> {
        self.get(key)?.as_str()
    }

    /// A member that is a Java `int` and not negative.
    pub(super) fn size_at(&self, key: &str) -> Option<usize> {
        let Json::Number(digits) = self.get(key)? else { return None };
        digits.parse::<i32>().ok()?.try_into().ok()
    }

    /// A copy with the keys of all objects in order.
    pub(super) fn sorted(&self) -> Json {
        match self {
            Json::Array(items) => Json::Array(items.iter().map(Json::sorted).collect()),
            Json::Object(members) => Json::Object(sorted(members)),
            scalar => scalar.clone(),
        }
    }

    /// For a message.
    pub(super) fn summary(&self) -> String {
        match self {
            Json::Array(_) => "an array".into(),
            Json::Object(_) => "an object".into(),
            Json::String(text) => Quoted(&excerpt(text)).to_string(),
            scalar => excerpt(&scalar.to_string()),
        }
    }

    pub(super) fn footprint(&self) -> usize {
        let content = match self {
            Json::Null | Json::Bool(_) => 0,
            Json::Number(text) | Json::String(text) => text.len(),
            Json::Array(items) => items.iter().map(Json::footprint).sum(),
            Json::Object(members) => {
                members.iter().map(|(key, value)| ITEM_BYTES + key.len() + value.footprint()).sum()
            }
        };
        ITEM_BYTES + content
    }
}

pub(super) fn sorted(members: &Members) -> Members {
    let mut members: Members = members.iter().map(|(key, value)| (key.clone(), value.sorted())).collect();
    members.sort_unstable_by(|a, b| a.0.cmp(&b.0));
    members
}

pub(super) fn is_integer(number: &str) -> bool {
    !number.contains(['.', 'e', 'E'])
}

impl From<&str> for Json {
    fn from(text: &str) -> Json {
        Json::String(text.to_owned())
    }
}

impl fmt::Display for Json {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Json::Null => f.write_str("null"),
            Json::Bool(value) => value.fmt(f),
            Json::Number(digits) => f.write_str(digits),
            Json::String(text) => Quoted(text).fmt(f),
            Json::Array(items) => {
                f.write_char('[')?;
                for (index, item) in items.iter().enumerate() {
                    write!(f, "{}{item}", separator(index))?;
                }
                f.write_char(']')
            }
            Json::Object(members) => {
                f.write_char('{')?;
                for (index, (key, value)) in members.iter().enumerate() {
                    write!(f, "{}{}:{value}", separator(index), Quoted(key))?;
                }
                f.write_char('}')
            }
        }
    }
}

/// What precedes an item of an array or object.
pub(super) fn separator(index: usize) -> &'static str {
    if index == 0 { "" } else { "," }
}

/// A JSON string with Java's escapes. The alternate form also escapes DEL and the C1 controls, which terminals interpret.
pub(super) struct Quoted<'a>(pub(super) &'a str);

impl fmt::Display for Quoted<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_char('"')?;
        for c in self.0.chars() {
            match c {
                '"' | '\\' | '\n' | '\r' | '\t' => c.escape_default().fmt(f),
                '\u{8}' => f.write_str("\\b"),
                '\u{c}' => f.write_str("\\f"),
                _ if c < ' ' || (f.alternate() && c.is_control()) => write!(f, "\\u{:04X}", u32::from(c)),
                _ => f.write_char(c),
            }?;
        }
        f.write_char('"')
    }
}

struct Parser<'a> {
    text: &'a str,
    rest: &'a str,
    dialect: Dialect,
}

impl Parser<'_> {
    fn value(&mut self, depth: usize) -> Result<Json, Error> {
        if depth > MAX_DEPTH {
            Err(Error::invalid(format!("the JSON is nested more than {MAX_DEPTH} levels deep")))
        } else if self.eat('[') {
            let mut items = Vec::new();
            while self.has_item(']', items.is_empty())? {
                items.push(self.value(depth + 1)?);
            }
            items.shrink_to_fit();
            Ok(Json::Array(items))
        } else if self.eat('{') {
            let mut members = Vec::new();
            while self.has_item('}', members.is_empty())? {
                members.push((self.key()?, self.value(depth + 1)?));
            }
            Ok(Json::Object(if self.dialect == Dialect::Schema { without_repeated_keys(members) } else { members }))
        } else if self.rest.starts_with('"') {
            self.string().map(Json::String)
        } else {
            self.literal().ok_or_else(|| self.expected("a value"))
        }
    }

    fn has_item(&mut self, close: char, is_first: bool) -> Result<bool, Error> {
        if self.eat(close) {
            return Ok(false);
        }
        if is_first || self.eat(',') { Ok(true) } else { Err(self.expected(&format!("',' or '{close}'"))) }
    }

    fn key(&mut self) -> Result<String, Error> {
        self.skip_space();
        let key = self.string()?;
        if self.eat(':') { Ok(key) } else { Err(self.expected("':'")) }
    }

    fn string(&mut self) -> Result<String, Error> {
        let mut stream = serde_json::Deserializer::from_str(self.rest).into_iter();
        let Some(Ok(text)) = stream.next() else { return Err(self.expected("a valid string in double quotes")) };
        self.rest = &self.rest[stream.byte_offset()..];
        Ok(text)
    }

    fn literal(&mut self) -> Option<Json> {
        let rest = self.rest.trim_start_matches(|c: char| c.is_ascii_alphanumeric() || matches!(c, '+' | '-' | '.'));
        let token: &RawValue = serde_json::from_str(&self.rest[..self.rest.len() - rest.len()]).ok()?;
        self.rest = rest;
        Some(match (token.get(), self.dialect) {
            ("null", _) => Json::Null,
            ("true", _) => Json::Bool(true),
            ("false", _) => Json::Bool(false),
            ("-0", Dialect::Schema) => Json::Number("0".into()),
            (number, Dialect::Schema) if !is_integer(number) => Json::double(number.parse().ok()?),
            (number, _) => Json::Number(number.into()),
        })
    }

    fn eat(&mut self, token: char) -> bool {
        self.skip_space();
        self.rest.strip_prefix(token).inspect(|rest| self.rest = rest).is_some()
    }

    fn skip_space(&mut self) {
        loop {
            self.rest = self.rest.trim_start_matches([' ', '\t', '\n', '\r']);
            let comment = match (self.rest.split_at_checked(2), self.dialect) {
                (Some(("//", rest)), Dialect::Schema) => rest.split_once(['\n', '\r']).or(Some((rest, ""))),
                (Some(("/*", rest)), Dialect::Schema) => rest.split_once("*/"),
                _ => None,
            };
            let Some((_, rest)) = comment else { return };
            self.rest = rest;
        }
    }

    fn expected(&self, what: &str) -> Error {
        let before = &self.text[..self.text.len() - self.rest.len()];
        let (line, column) = (before.split('\n').count(), before.chars().rev().take_while(|c| *c != '\n').count() + 1);
        Error::invalid(format!("invalid JSON at line {line}, column {column}: expected {what}"))
    }
}

fn without_repeated_keys(members: Members) -> Members {
    let mut positions = HashMap::with_capacity(members.len());
    let mut unique = Members::with_capacity(members.len());
    for (key, value) in members {
        let position = *positions.entry(key.clone()).or_insert(unique.len());
        match unique.get_mut(position) {
            Some(earlier) => earlier.1 = value,
            None => unique.push((key, value)),
        }
    }
    unique
}
