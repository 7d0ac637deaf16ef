//! Parses `.proto` text, after a linear scan that bounds the parser's work and respells valid text that it would reject.

use prost_reflect::prost::Message;
use prost_reflect::prost_types::{DescriptorProto, EnumDescriptorProto, FileDescriptorProto};

use super::limits::{Limits, MAX_NAME_BYTES, MAX_NESTING, at_most};
use super::{maps, tree};
use crate::error::{Error, excerpt};

pub(super) const NO_EDITIONS: &str = "Protobuf editions are not supported: use the syntax proto2 or proto3";
/// Precedes every reserved name during parsing, because the parser rejects one like `_id`.
const RESERVED_PREFIX: char = 'R';
/// During parsing, this replaces a hyphen in a name.
const HYPHEN: &str = "X0ESCAPED0HYPHEN";
/// During parsing, this precedes a part of a name that begins with a digit.
const BEFORE_DIGIT: &str = "X0ESCAPED0DIGIT";
/// Begins an aggregate that only wraps the value of an option: a list or `-inf`. No valid aggregate begins like this.
pub(super) const WRAPPED_VALUE: &str = ": ";

/// Returns the encoded descriptor, whose names and options are not resolved yet.
pub(super) fn parse(text: &str, limits: &mut Limits) -> Result<Vec<u8>, Error> {
    let is_from_confluent = has_confluent_layout(text);
    let scanned = scan_text(text, limits)?;
    let text = &escape_extended_syntax(&scanned);
    if text.trim_start().starts_with("edition") {
        return Err(Error::invalid(NO_EDITIONS));
    }
    let mut file = protox_parse::parse("", text).map_err(|error| {
        syntax_error(text, error.span().map_or(text.len(), |it| it.start), &unescape_names(&error.to_string()))
    })?;
    restore_reserved_names(&mut file.message_type, &mut file.enum_type);
    if is_from_confluent {
        maps::move_leading_entries_last(&mut file.message_type);
    }
    let descriptor = FileDescriptorProto { source_code_info: None, ..file }.encode_to_vec();
    if *text == scanned { Ok(descriptor) } else { tree::map_strings(&descriptor, unescape_names) }
}

/// Confluent prints no comments, and an empty line before nested types but not before the package. Our own texts have
/// no empty line in a message.
fn has_confluent_layout(text: &str) -> bool {
    let is_nested_type =
        |line: &str| line.starts_with("  ") && ["message ", "enum "].iter().any(|it| line.trim_start().starts_with(it));
    let text = text.replace("\r\n", "\n").replace('\r', "\n");
    text.split("\n\n").skip(1).any(is_nested_type) && !text.contains("\n\npackage ") && !tokens(&text).any(is_comment)
}

/// Respells what only Confluent's parser accepts, in the output of [`scan_text`].
fn escape_extended_syntax(text: &str) -> String {
    let significant = |token: &&str| !token.trim_ascii().is_empty();
    let is_proto3 = tokens(text).filter(significant).nth(2).is_some_and(|it| matches!(it, "\"proto3\"" | "'proto3'"));
    let (mut out, mut offset) = (String::with_capacity(text.len()), 0);
    let (mut previous, mut before_previous) = ("", "");
    // For each open square bracket, whether it begins the value of an option.
    let mut lists = Vec::new();
    let mut is_negated = false;
    for token in tokens(text) {
        offset += token.len();
        if !significant(&token) {
            out.push_str(token);
            continue;
        }
        let (after, is_value) =
            (text[offset..].trim_ascii_start(), previous == "=" && (is_proto3 || before_previous != "default"));
        match token {
            _ if std::mem::take(&mut is_negated) => out.extend([token, "}"]),
            "-" if is_value && after.starts_with(char::is_alphabetic) => {
                out.extend(["{", WRAPPED_VALUE, token]);
                is_negated = true;
            }
            "[" => {
                lists.push(is_value);
                out.extend(if is_value { ["{", WRAPPED_VALUE, token] } else { ["", "", token] });
            }
            "]" if lists.pop() == Some(true) => out.push_str("]}"),
            // proto3 has no defaults, so this is an undefined option like any other.
            "default" if is_proto3 && matches!(previous, "[" | ",") && after.starts_with('=') => {
                out.push_str("(default)")
            }
            _ if is_name(token, previous) => {
                for part in token.split_inclusive('.') {
                    let prefix = if part.starts_with(char::is_numeric) { BEFORE_DIGIT } else { "" };
                    out.extend([prefix, &part.replace('-', HYPHEN)]);
                }
            }
            _ => out.push_str(token),
        }
        (before_previous, previous) = (previous, token);
    }
    out
}

/// Whether a token is neither a number nor a keyword with a negative one.
fn is_name(token: &str, previous: &str) -> bool {
    let has_number =
        matches!(token.split_once('-'), Some(("reserved" | "to", rest)) if rest.starts_with(char::is_numeric));
    let is_numeric = has_number || token.trim_start_matches('.').starts_with(char::is_numeric);
    token.starts_with(is_in_name) && (!is_numeric || previous == "package" || token.matches('.').count() > 1)
}

fn unescape_names(text: &str) -> String {
    text.replace(HYPHEN, "-").replace(BEFORE_DIGIT, "")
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
        if token.trim_ascii().is_empty() || token == "\x0b" || is_comment(token) {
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

fn is_comment(token: &str) -> bool {
    ["//", "/*", "#"].iter().any(|it| token.starts_with(it))
}

/// Includes whitespace and comments, and ends before an unterminated comment.
pub(super) fn tokens(mut text: &str) -> impl Iterator<Item = &str> {
    std::iter::from_fn(move || {
        let token;
        (token, text) = text.split_at(token_length(text).filter(|it| *it > 0)?);
        Some(token)
    })
}

fn is_in_name(character: char) -> bool {
    character.is_ascii_alphanumeric() || matches!(character, '_' | '.')
}

/// The length of the first comment, string, name or other character. `None` for an unterminated comment.
fn token_length(text: &str) -> Option<usize> {
    let end = match text.as_bytes() {
        [b'/', b'*', ..] => Some(text[2..].find("*/")? + 4),
        [b'/', b'/', ..] | [b'#', ..] => text.find(['\n', '\r']),
        [quote @ (b'"' | b'\''), content @ ..] => {
            let mut escaped = false;
            let last = content.iter().position(|byte| {
                let ends = *byte == b'\n' || (byte == quote && !escaped);
                escaped = *byte == b'\\' && !escaped;
                ends
            });
            last.map(|index| index + 2)
        }
        _ if text.starts_with(is_in_name) => text.find(|it| !is_in_name(it) && it != '-'),
        _ => text.chars().next().map(char::len_utf8),
    };
    Some(end.unwrap_or(text.len()))
}
