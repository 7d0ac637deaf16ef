//! The allowlist for token URLs that arrive in a request. Without it, a client could make brokers post to any address that
//! they can reach. URLs are compared as text, as in Kafka, and the HTTP client follows no redirects.

use std::collections::BTreeMap;

use super::jaas::file::system_properties;
use super::oauth::redacted_url;
use crate::client::{TOKEN_URL, file_of, given};

/// The name of the setting, and of Kafka's system property.
pub const ALLOWED_URLS: &str = "org.apache.kafka.sasl.oauthbearer.allowed.urls";

/// The list that the JVM options in these environment variables give.
pub fn from_jvm_options(env: &BTreeMap<String, String>) -> Option<String> {
    system_properties(env).remove(ALLOWED_URLS)
}

/// Checks the token URL in the `requested` client properties against the comma-separated list `allowed`. The URL of the `stored`
/// properties, which they replace, stays allowed. The caller rejects `file:` URLs, like all other files.
///
/// # Errors
/// The URL without its secrets, and the fix.
pub fn check(
    requested: &BTreeMap<String, String>,
    stored: Option<&BTreeMap<String, String>>,
    allowed: &str,
) -> Result<(), String> {
    let Some(url) = given(requested, TOKEN_URL).filter(|url| file_of(url).is_none()) else { return Ok(()) };
    let stored = stored.and_then(|stored| given(stored, TOKEN_URL));
    if allowed.split(',').map(str::trim).chain(stored).any(|allowed| allowed == url) {
        return Ok(());
    }
    Err(format!(
        "{TOKEN_URL}={} is not allowed: add the exact URL to {ALLOWED_URLS} in the configuration of each controller, \
         and restart them",
        redacted_url(url)
    ))
}
