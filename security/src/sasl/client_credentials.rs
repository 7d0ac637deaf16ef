//! The OAuth client credentials grant (RFC 6749, 4.4): its settings, its request and its response.

use std::collections::BTreeMap;
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD, Engine as _};
use serde_json::Value;

use super::Secret;
use super::client::Credentials;
use super::jaas::Entry;
use super::unsigned_token::{self, UnsignedToken};
use crate::text;

const CLIENT_ID: &str = "sasl.oauthbearer.client.credentials.client.id";
const CLIENT_SECRET: &str = "sasl.oauthbearer.client.credentials.client.secret";
const SCOPE: &str = "sasl.oauthbearer.scope";
const URL_ENCODE: &str = "sasl.oauthbearer.header.urlencode";

/// The lifetime of a token for which neither the response nor the claims give one.
const ASSUMED_LIFETIME: Duration = Duration::from_secs(60);
const MAX_LIFETIME: Duration = Duration::from_secs(24 * 3600);
/// The number of characters of an error response that are reported.
const ERROR_CHARACTERS: usize = 300;

/// An OAuth server's token endpoint, and this client's credentials for it. With unsigned tokens it stands for the client
/// itself, and its URL is empty.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TokenEndpoint {
    url: Secret,
    authorization: Secret,
    form: String,
    tls: BTreeMap<String, Secret>,
    extensions: BTreeMap<String, Secret>,
    unsigned_token: Option<Box<UnsignedToken>>,
}

impl TokenEndpoint {
    /// Reads the credentials for an `http` or `https` URL. Kafka 4.1's settings override the older options of the login module.
    /// Without a URL, the module's `unsecuredLogin*` options describe unsigned tokens.
    ///
    /// # Errors
    /// What is wrong with the URL's setting, and its fix.
    pub fn new<'a>(
        url: &str,
        setting: impl Fn(&str) -> Option<&'a str>,
        module: Option<&'a Entry>,
    ) -> Result<TokenEndpoint, String> {
        if let Some(module) = module.filter(|module| url.is_empty() && UnsignedToken::is_configured(module)) {
            return Ok(TokenEndpoint {
                url: Secret::default(),
                authorization: Secret::default(),
                form: String::new(),
                tls: BTreeMap::new(),
                extensions: extensions(module, unsigned_token::EXTENSION_PREFIX)?,
                unsigned_token: Some(Box::new(UnsignedToken::new(module)?)),
            });
        }
        if !url.starts_with("http://") && !url.starts_with("https://") {
            return Err(
                "set it to the https URL of the OAuth server's token endpoint, or to file:///PATH of a token".into()
            );
        }
        let get = |key: &str, option: &str| {
            setting(key).or_else(|| module?.option(option)).map(str::trim).filter(|value| !value.is_empty())
        };
        let is_encoded = setting(URL_ENCODE).is_some_and(|value| value.trim().eq_ignore_ascii_case("true"));
        let required = |key: &str, option: &str| match get(key, option) {
            Some(value) if is_encoded => Ok(url_encoded(value)),
            Some(value) => Ok(value.to_owned()),
            None => Err(format!("a token request needs {key}, or the option {option} of OAuthBearerLoginModule")),
        };
        let pair = format!("{}:{}", required(CLIENT_ID, "clientId")?, required(CLIENT_SECRET, "clientSecret")?);
        let scope = get(SCOPE, "scope").map(|scope| format!("&scope={}", url_encoded(scope))).unwrap_or_default();
        let mut tls = module.map(|module| module.options.clone()).unwrap_or_default();
        tls.retain(|name, _| name.starts_with("ssl."));
        Ok(TokenEndpoint {
            url: url.into(),
            authorization: format!("Basic {}", BASE64_STANDARD.encode(pair)).into(),
            form: format!("grant_type=client_credentials{scope}"),
            tls,
            extensions: module.map(|module| extensions(module, "extension_")).transpose()?.unwrap_or_default(),
            unsigned_token: None,
        })
    }

    /// The contents of the tokens, if the client issues them itself.
    pub fn unsigned_token(&self) -> Option<&UnsignedToken> {
        self.unsigned_token.as_deref()
    }

    /// What a client authenticates with, given a token of this endpoint.
    pub fn credentials(&self, token: Secret) -> Credentials {
        Credentials::BearerWithExtensions(token, self.extensions.clone())
    }

    /// The URL. It may contain secrets.
    pub fn url(&self) -> &str {
        self.url.reveal()
    }

    /// The value of the request's Authorization header. It contains the client secret.
    pub fn authorization(&self) -> &str {
        self.authorization.reveal()
    }

    /// The body of the request.
    pub fn form(&self) -> &str {
        &self.form
    }

    /// The `ssl.*` options of the login module, which apply to the connection to the OAuth server.
    pub fn tls_options(&self) -> impl Iterator<Item = (&str, &str)> {
        self.tls.iter().map(|(name, value)| (name.as_str(), value.reveal()))
    }
}

/// The options of the login module that have this prefix, by the rest of their names.
fn extensions(module: &Entry, prefix: &str) -> Result<BTreeMap<String, Secret>, String> {
    let mut extensions = BTreeMap::new();
    for (option, value) in &module.options {
        let Some(name) = option.strip_prefix(prefix) else { continue };
        let is_name = !name.is_empty() && name != "auth" && name.bytes().all(|byte| byte.is_ascii_alphabetic());
        let is_text = |byte: u8| byte.is_ascii_graphic() || b" \t\r\n".contains(&byte);
        if !is_name || value.reveal().is_empty() || !value.reveal().bytes().all(is_text) {
            return Err(format!(
                "the option {} of OAuthBearerLoginModule is invalid: an extension needs a name of letters other than \
                 auth, and a value of printable ASCII characters",
                text::escape(option)
            ));
        }
        extensions.insert(name.to_owned(), value.clone());
    }
    Ok(extensions)
}

fn url_encoded(text: &str) -> String {
    form_urlencoded::byte_serialize(text.as_bytes()).collect()
}

/// A token that the OAuth server has issued.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Grant {
    /// The access token.
    pub token: Secret,
    /// How long it is valid, at most a day.
    pub lifetime: Duration,
}

impl Grant {
    /// Parses the body of a successful response.
    ///
    /// # Errors
    /// The body has no token. The message does not repeat the body.
    pub fn parse(body: &[u8]) -> Result<Grant, String> {
        let response: Value = serde_json::from_slice(body).map_err(|_| "the response is not JSON")?;
        let field = |name: &str| response.get(name)?.as_str().map(str::trim).filter(|token| !token.is_empty());
        let token = field("access_token").or_else(|| field("id_token")).ok_or("the response has no access_token")?;
        // Some servers send the number as a string.
        let stated =
            response.get("expires_in").and_then(|value| value.as_f64().or_else(|| value.as_str()?.parse().ok()));
        let seconds =
            stated.into_iter().chain(claimed_seconds(token)).filter(|seconds| *seconds > 0.0).reduce(f64::min);
        let lifetime = seconds
            .map_or(ASSUMED_LIFETIME, |seconds| Duration::from_secs_f64(seconds.min(MAX_LIFETIME.as_secs_f64())));
        Ok(Grant { token: token.into(), lifetime })
    }
}

/// The lifetime according to the claims of a JWT.
fn claimed_seconds(token: &str) -> Option<f64> {
    let claims = BASE64_URL_SAFE_NO_PAD.decode(token.split('.').nth(1)?.trim_end_matches('=')).ok()?;
    let claims: Value = serde_json::from_slice(&claims).ok()?;
    Some(claims.get("exp")?.as_f64()? - claims.get("iat")?.as_f64()?)
}

/// The error code and description in the body of a failed response (RFC 6749, 5.2), escaped and shortened for a log line.
pub fn error_of(body: &[u8]) -> Option<String> {
    let response: Value = serde_json::from_slice(body).ok()?;
    let fields: Vec<&str> =
        ["error", "error_description"].iter().filter_map(|name| response.get(*name)?.as_str()).collect();
    let error: String = fields.join(": ").chars().take(ERROR_CHARACTERS).collect();
    (!error.is_empty()).then(|| text::escape(&error))
}

#[cfg(test)]
mod tests;
