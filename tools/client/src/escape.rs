//! Escaping for JSON, record data and suggested commands. [`needs_escape`] decides which characters are unsafe to print.

use std::borrow::Cow;
use std::io::{self, Write};
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use jackdaw_security::text::needs_escape;

/// The longest name that is repeated in full. Clients can choose ids of 32 KiB.
pub const MAX_REPEATED_BYTES: usize = 512;

/// A name for output that repeats it, for example in the row of each partition.
pub fn abbreviate(name: &str) -> String {
    abbreviate_above(name, MAX_REPEATED_BYTES)
}

/// Replaces the middle of a name of more than `limit` bytes with `…`. The end stays, because member ids differ there.
pub fn abbreviate_above(name: &str, limit: usize) -> String {
    if name.len() <= limit {
        return name.to_owned();
    }
    let kept = limit / 8;
    format!("{}…{}", &name[..name.floor_char_boundary(kept)], &name[name.ceil_char_boundary(name.len() - kept)..])
}

/// Writes unsafe characters other than line breaks as `\uXXXX`. A JSON document keeps its meaning: its serializer
/// leaves such characters only inside strings.
pub fn json(text: &str) -> Cow<'_, str> {
    let is_unsafe = |character: char| character != '\n' && needs_escape(character);
    if !text.contains(is_unsafe) {
        return Cow::Borrowed(text);
    }
    let mut escaped = String::with_capacity(text.len());
    for character in text.chars() {
        if is_unsafe(character) {
            escaped.extend(character.encode_utf16(&mut [0; 2]).iter().map(|unit| format!("\\u{unit:04x}")));
        } else {
            escaped.push(character);
        }
    }
    Cow::Owned(escaped)
}

/// Writes record data to a terminal. Line breaks and tabs pass; other unsafe characters and invalid UTF-8 are escaped.
pub fn write_record_data(bytes: &[u8], out: &mut impl Write) -> io::Result<()> {
    for chunk in bytes.utf8_chunks() {
        for character in chunk.valid().chars() {
            if needs_escape(character) && !matches!(character, '\n' | '\t') {
                write!(out, "{}", character.escape_default())?;
            } else {
                out.write_all(character.encode_utf8(&mut [0; 4]).as_bytes())?;
            }
        }
        chunk.invalid().iter().try_for_each(|byte| write!(out, "\\x{byte:02x}"))?;
    }
    Ok(())
}

/// A name as the last positional argument of a suggested command, so that a shell passes it on unchanged.
pub fn last_argument(name: &str) -> String {
    let end_of_options = if name.starts_with('-') { "-- " } else { "" };
    format!("{end_of_options}{}", shell_word(name))
}

/// A path as the value of an option in a suggested command.
pub fn path_argument(path: &Path) -> String {
    let bytes = path.as_os_str().as_bytes();
    // A value that starts with a dash would be read as another option.
    let prefix = if bytes.starts_with(b"-") { "./" } else { "" };
    format!("{prefix}{}", path.to_str().map_or_else(|| with_octal_escapes(bytes), shell_word))
}

/// Quotes text as one word for a shell, if it needs quotes.
pub fn shell_word(text: &str) -> String {
    let is_plain = |character: char| character.is_ascii_alphanumeric() || "-_.,:/@+".contains(character);
    if !text.is_empty() && text.chars().all(is_plain) {
        return text.to_owned();
    }
    if !text.contains(needs_escape) {
        return format!("'{}'", text.replace('\'', r"'\''"));
    }
    with_octal_escapes(text.as_bytes())
}

/// Quotes bytes as `$'...'`, the only form that can spell invalid UTF-8 or a character that must not be printed.
fn with_octal_escapes(bytes: &[u8]) -> String {
    let octal = |byte: u8| format!("\\{byte:03o}");
    let mut word = String::from("$'");
    for chunk in bytes.utf8_chunks() {
        for character in chunk.valid().chars() {
            if needs_escape(character) || matches!(character, '\'' | '\\' | '!') {
                word.extend(character.encode_utf8(&mut [0; 4]).bytes().map(octal));
            } else {
                word.push(character);
            }
        }
        word.extend(chunk.invalid().iter().copied().map(octal));
    }
    word + "'"
}

#[cfg(test)]
mod tests;
