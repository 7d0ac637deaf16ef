//! Escaping for JSON, record data and suggested commands. [`needs_escape`] decides which characters are unsafe to print.

use std::borrow::Cow;
use std::io::{self, Write};
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use jackdaw_security::text::needs_escape;

/// Writes unsafe characters other than line breaks as `\uXXXX`. A JSON document keeps its meaning: its serializer
/// leaves such characters only inside strings.
pub(crate) fn json(text: &str) -> Cow<'_, str> {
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
pub(crate) fn write_record_data(bytes: &[u8], out: &mut impl Write) -> io::Result<()> {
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
pub(crate) fn last_argument(name: &str) -> String {
    let end_of_options = if name.starts_with('-') { "-- " } else { "" };
    format!("{end_of_options}{}", shell_word(name))
}

/// A path as the value of an option in a suggested command.
pub(crate) fn path_argument(path: &Path) -> String {
    let bytes = path.as_os_str().as_bytes();
    // A value that starts with a dash would be read as another option.
    let prefix = if bytes.starts_with(b"-") { "./" } else { "" };
    format!("{prefix}{}", path.to_str().map_or_else(|| with_octal_escapes(bytes), shell_word))
}

/// Quotes text as one word for a shell, if it needs quotes.
pub(crate) fn shell_word(text: &str) -> String {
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
mod tests {
    #![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

    use std::process::Command;

    use super::*;

    #[test]
    fn escaped_json_has_the_same_value() {
        let value = serde_json::json!({"name\u{202e}": ["\\\u{9b}\u{7f}\u{1b}\n", "ü🦜"]});
        let document = serde_json::to_string_pretty(&value).unwrap();
        let escaped = json(&document);
        assert!(escaped.lines().all(|line| !line.contains(needs_escape)), "{escaped:?}");
        assert_eq!(serde_json::from_str::<serde_json::Value>(&escaped).unwrap(), value);
    }

    #[test]
    fn record_data_keeps_line_breaks_and_tabs() {
        let mut out = Vec::new();
        write_record_data(b"a\tb\n\r\x1b[2J\xc3\xbc\x9b\xe2\x80\xae", &mut out).unwrap();
        assert_eq!(String::from_utf8(out).unwrap(), "a\tb\n\\r\\u{1b}[2Jü\\x9b\\u{202e}");
    }

    #[test]
    fn a_shell_reads_a_quoted_name_unchanged() {
        for name in ["orders.eu-1", "", "a b; echo x $(echo y) `echo z`", "it's", "~", "*", "ü", "a\n1\u{202e}'\\n!$x"]
        {
            let word = shell_word(name);
            assert!(!word.contains(needs_escape), "{word:?}");
            let printed = Command::new("bash").args(["-c", &format!("printf '<%s>' {word}")]).output().unwrap();
            assert_eq!(String::from_utf8(printed.stdout).unwrap(), format!("<{name}>"), "{word}");
        }
        assert_eq!((last_argument("orders"), last_argument("-y")), ("orders".to_owned(), "-- -y".to_owned()));
    }
}
