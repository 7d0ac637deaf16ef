//! Properties files, as `java.util.Properties` reads them: each file that Kafka's own reader takes is taken, and means
//! the same.
//!
//! One thing is different. Java takes every file for Latin-1, which garbles what editors save today; here it is UTF-8 or UTF-16.

use crate::encoding::{Decoded, Undecodable};

/// One setting, and the line that it begins in, counted from 1.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pair {
    pub line: usize,
    pub key: String,
    pub value: String,
}

/// Why a file cannot be read.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Malformed {
    #[error("line {line}: \\u must be followed by four hexadecimal digits; a backslash itself is written \\\\")]
    Escape { line: usize },
    #[error("it contains NUL characters, as UTF-16 without a byte order mark does; save it as UTF-8")]
    Binary,
    #[error(transparent)]
    Undecodable(Undecodable),
}

/// What stands between words; a line may begin with it.
const BLANKS: [char; 3] = [' ', '\t', '\x0c'];

/// The settings of a file, in their order.
///
/// # Errors
/// The first line that Java would reject, or that cannot be decoded and is not a comment.
pub fn parse(bytes: &[u8]) -> Result<Vec<Pair>, Malformed> {
    let file = Decoded::new(bytes);
    if file.text.contains('\0') {
        return Err(Malformed::Binary);
    }
    let pair = |(line, text): (usize, String)| {
        if !file.is_intact(&text) {
            return Err(Malformed::Undecodable(Undecodable { line }));
        }
        let (key, value) = split(&text);
        let plain = |text| unescape(text).ok_or(Malformed::Escape { line });
        Ok(Pair { line, key: plain(key)?, value: plain(value)? })
    };
    logical_lines(&file.text).into_iter().map(pair).collect()
}

/// Whether a value is enclosed in quotes. Unlike a shell, a properties file keeps them as part of the value.
pub fn is_quoted(value: &str) -> bool {
    ['"', '\''].into_iter().any(|quote| value.trim().strip_prefix(quote).is_some_and(|rest| rest.ends_with(quote)))
}

/// Lines that say something, those that end in a backslash joined with the next.
fn logical_lines(text: &str) -> Vec<(usize, String)> {
    let text = text.replace("\r\n", "\n");
    let mut lines = (1..).zip(text.split(['\n', '\r']).map(|line| line.trim_start_matches(BLANKS)));
    let mut found = Vec::new();
    while let Some((number, mut line)) = lines.next() {
        if line.starts_with(['#', '!']) {
            continue;
        }
        let mut joined = String::new();
        while let Some(part) = before_continuation(line) {
            joined.push_str(part);
            // After nothing but a backslash Java begins again: the next line may be a comment.
            line = if joined.is_empty() { "" } else { lines.next().map_or("", |(_, next)| next) };
        }
        joined.push_str(line);
        if !joined.is_empty() {
            found.push((number, joined));
        }
    }
    found
}

/// The line without its last backslash, if that one is not escaped itself: the next line belongs to it.
fn before_continuation(line: &str) -> Option<&str> {
    let backslashes = line.len() - line.trim_end_matches('\\').len();
    (backslashes % 2 == 1).then(|| &line[..line.len() - 1])
}

/// Key and value, which are parted by blanks, and among them at most one `=` or `:`.
fn split(line: &str) -> (&str, &str) {
    let mut escaped = false;
    let ends_key = |c: char| {
        let ends = !escaped && (BLANKS.contains(&c) || matches!(c, '=' | ':'));
        escaped = c == '\\' && !escaped;
        ends
    };
    let (key, rest) = line.split_at(line.find(ends_key).unwrap_or(line.len()));
    let rest = rest.trim_start_matches(BLANKS);
    (key, rest.strip_prefix(['=', ':']).map_or(rest, |value| value.trim_start_matches(BLANKS)))
}

/// What the escapes stand for. They name units of UTF-16: a character beyond the first 65,536 takes two.
fn unescape(text: &str) -> Option<String> {
    let mut units: Vec<u16> = Vec::with_capacity(text.len());
    let mut rest = text.chars();
    while let Some(c) = rest.next() {
        let meant = match c {
            '\\' => match rest.next()? {
                't' => '\t',
                'r' => '\r',
                'n' => '\n',
                'f' => '\x0c',
                'u' => {
                    let (digits, after) = rest.as_str().split_at_checked(4)?;
                    let is_number = digits.bytes().all(|digit| digit.is_ascii_hexdigit());
                    units.push(u16::from_str_radix(digits, 16).ok().filter(|_| is_number)?);
                    rest = after.chars();
                    continue;
                }
                other => other,
            },
            plain => plain,
        };
        units.extend_from_slice(meant.encode_utf16(&mut [0; 2]));
    }
    Some(String::from_utf16_lossy(&units))
}

#[cfg(test)]
mod tests;
