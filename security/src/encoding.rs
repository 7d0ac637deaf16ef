//! Decodes text files: UTF-8, or UTF-16 with a byte order mark.

use encoding_rs::UTF_8;

/// A value has bytes that are not text. The message repeats none of them, because it may be a password.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line} is not valid UTF-8: save the file as UTF-8")]
pub struct Undecodable {
    /// Counted from 1.
    pub line: usize,
}

/// A file whose comments may be in any encoding. Its parser checks each value with [`Decoded::is_intact`].
pub struct Decoded {
    /// Has U+FFFD in place of the bytes that cannot be decoded, and no leading byte order mark.
    pub text: String,
    has_errors: bool,
}

impl Decoded {
    pub fn new(bytes: &[u8]) -> Decoded {
        let (text, _, has_errors) = UTF_8.decode(bytes);
        Decoded { text: text.into_owned(), has_errors }
    }

    /// Whether all bytes of this part of the text were decoded.
    pub fn is_intact(&self, part: &str) -> bool {
        !(self.has_errors && part.contains(char::REPLACEMENT_CHARACTER))
    }
}

/// The text of a file that has no comments.
///
/// # Errors
/// The first line that cannot be decoded.
pub fn decode(bytes: &[u8]) -> Result<String, Undecodable> {
    let file = Decoded::new(bytes);
    let undecodable = file.text.lines().position(|line| !file.is_intact(line));
    undecodable.map_or(Ok(file.text), |index| Err(Undecodable { line: index + 1 }))
}
