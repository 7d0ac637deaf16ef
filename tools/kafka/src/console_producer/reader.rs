//! The line format of Kafka's console producer: optional headers, an optional key, and the value.

use std::collections::BTreeMap;

use fancy_regex::Regex;
use jackdaw_records::produce::input::{Input, find};
use jackdaw_terminal::output::CliError;

use crate::client_properties::is_true;
use crate::options::usage;

/// Pairs of properties whose values must differ, or a line would be ambiguous.
const DISTINCT: [(&str, &str); 7] = [
    ("headers.delimiter", "headers.separator"),
    ("headers.delimiter", "headers.key.separator"),
    ("headers.separator", "headers.key.separator"),
    ("null.marker", "key.separator"),
    ("null.marker", "headers.separator"),
    ("null.marker", "headers.delimiter"),
    ("null.marker", "headers.key.separator"),
];

type Header = (String, Option<Vec<u8>>);

/// Parses lines as the reader properties specify.
pub(super) struct LineReader {
    /// Set if lines have a key.
    key_separator: Option<String>,
    /// Set if lines have headers.
    headers_delimiter: Option<String>,
    headers_separator: Regex,
    headers_key_separator: String,
    null_marker: Option<String>,
    /// A missing separator is no error.
    ignores_errors: bool,
}

impl LineReader {
    pub(super) fn new(properties: &BTreeMap<String, String>) -> Result<LineReader, CliError> {
        let get = |key: &str| {
            properties.get(key).map(String::as_str).or(match key {
                "key.separator" | "headers.delimiter" => Some("\t"),
                "headers.separator" => Some(","),
                "headers.key.separator" => Some(":"),
                _ => None,
            })
        };
        if let Some((left, right)) = DISTINCT.iter().find(|(left, right)| get(left) == get(right)) {
            return Err(usage(format!("{left} and {right} may not be equal")));
        }
        let separator = |key: &str| match get(key) {
            None | Some("") => Err(usage(format!("{key} must not be empty; quote it if the shell removed it"))),
            Some(text) => Ok(text.to_owned()),
        };
        let between_headers = separator("headers.separator")?;
        Ok(LineReader {
            key_separator: is_true(properties, "parse.key").then(|| separator("key.separator")).transpose()?,
            headers_delimiter: is_true(properties, "parse.headers")
                .then(|| separator("headers.delimiter"))
                .transpose()?,
            headers_separator: Regex::new(&between_headers).map_err(|error| {
                usage(format!("headers.separator={between_headers} is not a regular expression: {error}"))
            })?,
            headers_key_separator: separator("headers.key.separator")?,
            null_marker: get("null.marker").map(str::to_owned),
            ignores_errors: is_true(properties, "ignore.error"),
        })
    }

    /// Parses line `number`, which has no line terminator.
    pub(super) fn parse(&self, line: &[u8], number: u64) -> Result<Input, String> {
        let mut rest = line;
        let mut field = |separator: Option<&String>, name: &str| {
            let Some(separator) = separator else { return Ok(None) };
            let Some(at) = find(rest, separator.as_bytes()) else {
                if self.ignores_errors {
                    return Ok(None);
                }
                return Err(format!("No {name} found on line number {number}: '{}'", String::from_utf8_lossy(line)));
            };
            let found = self.unless_null(&rest[..at]);
            rest = &rest[at + separator.len()..];
            Ok(found)
        };
        let headers = field(self.headers_delimiter.as_ref(), "headers delimiter")?;
        let key = field(self.key_separator.as_ref(), "key separator")?;
        let headers = match headers {
            Some(text) => self.headers(&String::from_utf8_lossy(&text), number)?,
            None => Vec::new(),
        };
        Ok(Input { key, value: self.unless_null(rest), headers, ..Input::default() })
    }

    fn headers(&self, text: &str, number: u64) -> Result<Vec<Header>, String> {
        let pairs: Result<Vec<&str>, _> = self.headers_separator.split(text).collect();
        let mut pairs = pairs.map_err(|error| format!("Cannot split the headers on line number {number}: {error}"))?;
        // Java's split drops trailing empty parts.
        while pairs.len() > 1 && pairs.last() == Some(&"") {
            pairs.pop();
        }
        let header = |pair: &str| match pair.split_once(self.headers_key_separator.as_str()) {
            Some((key, _)) if self.null_marker.as_deref() == Some(key) => {
                Err(format!("A header key is the null marker '{key}' on line number {number}, but keys cannot be null"))
            }
            Some((key, value)) => Ok((key.to_owned(), self.unless_null(value.as_bytes()))),
            None if self.ignores_errors => Ok((pair.to_owned(), None)),
            None => Err(format!("No header key separator found in pair '{pair}' on line number {number}")),
        };
        pairs.into_iter().map(header).collect()
    }

    fn unless_null(&self, bytes: &[u8]) -> Option<Vec<u8>> {
        self.null_marker.as_ref().is_none_or(|marker| marker.as_bytes() != bytes).then(|| bytes.to_vec())
    }
}

/// The lines in the text up to a line feed. As in Java, a carriage return ends a line too.
pub(super) fn split_lines(text: &[u8]) -> impl Iterator<Item = &[u8]> {
    let text = text.strip_suffix(b"\n").unwrap_or(text);
    text.strip_suffix(b"\r").unwrap_or(text).split(|byte| *byte == b'\r')
}
