//! Parses `.proto` text, after a linear scan that bounds the parser's work and respells valid text that it would reject.

use prost_reflect::prost::Message;
use prost_reflect::prost_types::{DescriptorProto, EnumDescriptorProto, FileDescriptorProto};

use super::limits::{Limits, MAX_NAME_BYTES, MAX_NESTING, at_most};
use crate::error::{Error, excerpt};

pub(super) const NO_EDITIONS: &str = "Protobuf editions are not supported: use the syntax proto2 or proto3";
/// Precedes every reserved name during parsing, because the parser rejects one like `_id`.
const RESERVED_PREFIX: char = 'R';

/// Returns the encoded descriptor, whose names and options are not resolved yet.
pub(super) fn parse(text: &str, limits: &mut Limits) -> Result<Vec<u8>, Error> {
    let text = &scan_text(text, limits)?;
    if text.trim_start().starts_with("edition") {
        return Err(Error::invalid(NO_EDITIONS));
    }
    let mut file = protox_parse::parse("", text)
        .map_err(|error| syntax_error(text, error.span().map_or(text.len(), |it| it.start), &error.to_string()))?;
    restore_reserved_names(&mut file.message_type, &mut file.enum_type);
    Ok(FileDescriptorProto { source_code_info: None, ..file }.encode_to_vec())
}

fn restore_reserved_names(messages: &mut [DescriptorProto], enums: &mut [EnumDescriptorProto]) {
    let lists =
        messages.iter_mut().map(|it| &mut it.reserved_name).chain(enums.iter_mut().map(|it| &mut it.reserved_name));
    for name in lists.flatten() {
        *name = name.replacen(RESERVED_PREFIX, "", 1);
    }
    messages.iter_mut().for_each(|it| restore_reserved_names(&mut it.nested_type, &mut it.enum_type));
}

fn syntax_error(text: &str, offset: usize, cause: &str) -> Error {
    let line = 1 + text.bytes().take(offset).filter(|byte| *byte == b'\n').count();
    Error::invalid(format!("line {line}: {}", excerpt(cause)))
}

/// Returns the same lines without comments and in ASCII: the lexer can use a stack frame for each other character.
pub(super) fn scan_text(text: &str, limits: &mut Limits) -> Result<String, Error> {
    let mut out = String::with_capacity(text.len());
    let (mut rest, mut previous, mut before_previous) = (text, "", "");
    let (mut name_bytes, mut in_reserved) = (0, false);
    let mut open = Vec::new();
    // The depth of an `extensions` statement and the number of its ranges, each of which gets a copy of its options.
    let mut ranges: Option<(usize, usize)> = None;
    while !rest.is_empty() {
        let token;
        let length = token_length(rest).ok_or_else(|| syntax_error(&out, out.len(), "the comment has no end"))?;
        (token, rest) = rest.split_at(length);
        if token.trim_ascii().is_empty() || token == "\x0b" || ["//", "/*", "#"].iter().any(|it| token.starts_with(it))
        {
            out.extend(token.matches('\n').chain([" "]));
            continue;
        }
        match token {
            "{" => open.push("}"),
            "<" => open.push(">"),
            "[" => open.push("]"),
            "}" | ">" | "]" if open.pop() != Some(token) => {
                return Err(syntax_error(&out, out.len(), &format!("'{token}' has no matching opening bracket")));
            }
            _ => {}
        }
        at_most(open.len(), MAX_NESTING, "levels of nesting")?;
        ranges = match ranges {
            None if previous == "extensions" && token.as_bytes()[0].is_ascii_digit() => Some((open.len(), 1)),
            Some((depth, _)) if open.len() < depth || (open.len() == depth && token == ";") => None,
            Some((depth, count)) if open.len() == depth && token == "," => Some((depth, count + 1)),
            unchanged => unchanged,
        };
        limits.count_tokens(match ranges {
            Some((depth, count)) if open.len() > depth => count.saturating_mul(token.len()),
            _ => 1,
        })?;
        if token.starts_with(is_in_name) {
            name_bytes = token.len() + if previous.ends_with('.') || token.starts_with('.') { name_bytes } else { 0 };
            at_most(name_bytes, MAX_NAME_BYTES, "bytes in a name")?;
        } else {
            name_bytes = 0;
        }
        // The parser accepts options only after a range with two ends.
        if token == "[" && before_previous != "to" && ranges.is_some_and(|(depth, _)| depth + 1 == open.len()) {
            out.extend([" to ", previous]);
        }
        let start = out.len();
        for byte in token.bytes() {
            if byte.is_ascii() { out.push(byte.into()) } else { out.extend(byte.escape_ascii().map(char::from)) }
        }
        let is_string = token.starts_with(['"', '\'']);
        in_reserved = (is_string && previous == "reserved") || (in_reserved && token != ";");
        if in_reserved && is_string && matches!(previous, "reserved" | ",") {
            out.insert(start + 1, RESERVED_PREFIX);
        }
        (before_previous, previous) = (previous, token);
    }
    Ok(out)
}

/// Adds a leading dot to options like `(confluent.field_meta)`, and returns whether there were any.
pub(super) fn qualify_meta(text: &str) -> (String, bool) {
    let (mut out, mut rest) = (String::with_capacity(text.len()), text);
    while let Some(length @ 1..) = token_length(rest) {
        let token;
        (token, rest) = rest.split_at(length);
        let kind = token.strip_prefix("confluent.").and_then(|it| it.strip_suffix("_meta"));
        if out.ends_with('(') && matches!(kind, Some("file" | "message" | "field" | "enum" | "enum_value")) {
            out.push('.');
        }
        out.push_str(token);
    }
    out.push_str(rest);
    let changed = out.len() > text.len();
    (out, changed)
}

fn is_in_name(character: char) -> bool {
    character.is_ascii_alphanumeric() || matches!(character, '_' | '.')
}

/// The length of the first comment, string, name or other character. `None` for an unterminated comment.
fn token_length(text: &str) -> Option<usize> {
    let end = match text.as_bytes() {
        [b'/', b'*', ..] => Some(text[2..].find("*/")? + 4),
        [b'/', b'/', ..] | [b'#', ..] => text.find('\n'),
        [quote @ (b'"' | b'\''), content @ ..] => {
            let mut escaped = false;
            let last = content.iter().position(|byte| {
                let ends = *byte == b'\n' || (byte == quote && !escaped);
                escaped = *byte == b'\\' && !escaped;
                ends
            });
            last.map(|index| index + 2)
        }
        _ if text.starts_with(is_in_name) => text.find(|it| !is_in_name(it)),
        _ => text.chars().next().map(char::len_utf8),
    };
    Some(end.unwrap_or(text.len()))
}
