//! Escapes text that clients chose, such as group ids and client ids, before an operator sees it.

/// Whether a character can change or hide the text around it: control characters, bidirectional controls, line
/// separators and zero-width spaces. The zero-width joiners pass, because scripts and emoji need them.
#[must_use]
pub fn needs_escape(character: char) -> bool {
    character.is_control()
        || matches!(
            character,
            '\u{61c}' | '\u{200b}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2060}'..='\u{206f}' | '\u{feff}'
        )
}

/// The text on one line, with each character that [`needs_escape`] written as in Rust source: `\n`, `\u{1b}`.
///
/// Backslashes stay as they are, so escaping twice gives the same result as escaping once.
#[must_use]
pub fn escape(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for character in text.chars() {
        if needs_escape(character) {
            escaped.extend(character.escape_default());
        } else {
            escaped.push(character);
        }
    }
    escaped
}
