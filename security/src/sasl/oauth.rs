//! OAUTHBEARER (RFC 7628): the client sends a token that somebody else has signed.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{Refusal, Secret};

/// The maximum size of a response of an OAuth server: a key set or a token.
pub const MAX_RESPONSE_BYTES: usize = 1024 * 1024;
/// The time limit of one request to an OAuth server.
pub const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

const SEPARATOR: char = '\u{1}';

/// What a client's message says.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Bearer {
    pub token: Secret,
    /// Who it wants to be; empty for whom the token names.
    pub authorization: String,
}

/// Reads a client's message. Extensions are passed over, as Kafka does without a validator for them.
pub fn parse(message: &[u8]) -> Result<Bearer, Refusal> {
    let malformed = |why: &str| Refusal::silent(format!("the OAUTHBEARER message {why}"));
    let text = std::str::from_utf8(message).map_err(|_| malformed("is not UTF-8"))?;
    let (header, pairs) = text.split_once(SEPARATOR).ok_or_else(|| malformed("ends within its header"))?;
    let authorization = match header.strip_prefix("n,").and_then(|rest| rest.strip_suffix(',')) {
        Some("") => "",
        Some(other) => other.strip_prefix("a=").ok_or_else(|| malformed("has a malformed header"))?,
        None => return Err(malformed("has a malformed header, or requests channel binding")),
    };
    let pairs = pairs.strip_suffix("\u{1}\u{1}").ok_or_else(|| malformed("is not terminated correctly"))?;
    let auth = pairs.split(SEPARATOR).find_map(|pair| pair.strip_prefix("auth="));
    let auth = auth.ok_or_else(|| malformed("has no auth field"))?;
    let (scheme, token) = auth.split_once(' ').ok_or_else(|| malformed("has an auth field without a token"))?;
    let token = token.trim_start_matches(' ');
    let is_letter = |byte: u8| byte.is_ascii_alphanumeric() || b"-_~+/.=".contains(&byte);
    if !scheme.eq_ignore_ascii_case("bearer") || token.is_empty() || !token.bytes().all(is_letter) {
        return Err(malformed("has no bearer token"));
    }
    Ok(Bearer { token: token.into(), authorization: authorization.replace("=2C", ",").replace("=3D", "=") })
}

/// A client's only message, with SASL extensions (RFC 7628, 3.1).
pub(super) fn message(token: &Secret, extensions: &BTreeMap<String, Secret>) -> Vec<u8> {
    let mut message = format!("n,,{SEPARATOR}auth=Bearer {}{SEPARATOR}", token.reveal());
    message.extend(extensions.iter().map(|(name, value)| format!("{name}={}{SEPARATOR}", value.reveal())));
    message.push(SEPARATOR);
    message.into_bytes()
}

/// A URL without the parts that may hold secrets: user, password, query and fragment.
pub fn redacted_url(url: &str) -> String {
    let (scheme, rest) = url.split_at(url.find("://").map_or(0, |at| at + "://".len()));
    let start = rest.rfind('@').map_or(0, |at| at + 1);
    let end = rest.find(['?', '#']).unwrap_or(rest.len());
    // An `@` after a `?` or `#` is ambiguous: the text before it may be a password, and the text after it a query.
    format!("{scheme}{}", rest.get(start..end).unwrap_or("[redacted]"))
}

#[cfg(test)]
mod tests;
