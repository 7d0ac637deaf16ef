//! What the properties of Kafka's clients say of how a client connects: `security.protocol`, `ssl.*` and `sasl.*`.

use std::collections::BTreeMap;

use crate::sasl::Mechanism;
use crate::sasl::client::Credentials;
use crate::sasl::client_credentials::TokenEndpoint;
use crate::sasl::jaas::{self, Entry};
use crate::sasl::kerberos;
use crate::sasl::oauth::redacted_url;
use crate::tls::settings::{KEY, KEYSTORE};
use crate::tls::{Dialer, Settings, TlsError};

const PROTOCOL: &str = "security.protocol";
const MECHANISM: &str = "sasl.mechanism";
pub(crate) const JAAS: &str = "sasl.jaas.config";
pub(crate) const TOKEN_URL: &str = "sasl.oauthbearer.token.endpoint.url";

/// A client's TLS and SASL settings. With neither, it connects in plaintext and is anonymous.
#[derive(Clone, Debug, Default)]
pub struct ClientSecurity {
    /// `None` without TLS.
    pub tls: Option<Dialer>,
    /// `None` without SASL.
    pub login: Option<Login>,
}

/// What a client logs in with.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Login {
    /// These.
    With(Credentials),
    /// The token that stands in this file when a connection is made.
    TokenFile(String),
    /// A token from an OAuth server, or an unsigned one.
    OAuth(TokenEndpoint),
    /// A ticket from a Kerberos KDC.
    Kerberos(kerberos::Client),
}

/// Why a client's properties are unusable. The message repeats no secret.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ClientSecurityError {
    /// A value that cannot be used.
    #[error("{name}={value}: {reason}")]
    Setting {
        /// The name of the setting.
        name: &'static str,
        /// As it is given, or what holds where it is not.
        value: String,
        /// What is wrong, and what would be right.
        reason: String,
    },
    /// `sasl.jaas.config` has no credentials.
    #[error(
        "{JAAS} {0}: write {JAAS}=org.apache.kafka.common.security.{1} required username=\"...\" password=\"...\";"
    )]
    NoCredentials(String, &'static str),
    /// A key, a certificate or another of the `ssl.*` settings.
    #[error(transparent)]
    Tls(#[from] TlsError),
}

type Properties = BTreeMap<String, String>;

impl ClientSecurity {
    /// Reads the properties, and by `read` the files that they name.
    ///
    /// # Errors
    /// What they ask for cannot be had.
    pub fn new(
        properties: &Properties,
        read: impl Fn(&str) -> Result<Vec<u8>, String>,
    ) -> Result<ClientSecurity, ClientSecurityError> {
        let protocol = given(properties, PROTOCOL).unwrap_or("PLAINTEXT");
        let (has_tls, has_sasl) = match protocol.to_ascii_uppercase().as_str() {
            "PLAINTEXT" => (false, false),
            "SSL" => (true, false),
            "SASL_PLAINTEXT" => (false, true),
            "SASL_SSL" => (true, true),
            _ => return Err(unusable(PROTOCOL, protocol, "set it to PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL")),
        };
        let values = properties.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        let tls = has_tls.then(|| Settings::new(values, read).dialer()).transpose()?;
        let login = has_sasl.then(|| login(properties)).transpose()?;
        Ok(ClientSecurity { tls, login })
    }
}

/// Whether a client with these properties authenticates, with SASL or with a certificate.
pub fn has_credentials(properties: &Properties) -> bool {
    let protocol = given(properties, PROTOCOL).unwrap_or_default().to_ascii_uppercase();
    let has_key = given(properties, KEY).is_some() || given(properties, KEYSTORE).is_some();
    protocol.starts_with("SASL_") || protocol == "SSL" && has_key
}

pub(crate) fn given<'a>(properties: &'a Properties, name: &str) -> Option<&'a str> {
    properties.get(name).map(|value| value.trim()).filter(|value| !value.is_empty())
}

fn unusable(name: &'static str, value: &str, reason: &str) -> ClientSecurityError {
    ClientSecurityError::Setting { name, value: value.to_owned(), reason: reason.to_owned() }
}

fn login(properties: &Properties) -> Result<Login, ClientSecurityError> {
    if let Some(client) = kerberos_client(properties)? {
        return Ok(Login::Kerberos(client));
    }
    let name = given(properties, MECHANISM).unwrap_or_default();
    let mechanism = Mechanism::from_name(name).ok_or_else(|| {
        unusable(
            MECHANISM,
            name,
            "the mechanism is not supported; set it to PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER or GSSAPI",
        )
    })?;
    if mechanism == Mechanism::OAuthBearer {
        return bearer_login(properties);
    }
    let module = match mechanism {
        Mechanism::Plain => "plain.PlainLoginModule",
        _ => "scram.ScramLoginModule",
    };
    let no_credentials = |why: String| ClientSecurityError::NoCredentials(why, module);
    let text = given(properties, JAAS).ok_or_else(|| no_credentials("is not set".to_owned()))?;
    let entries = jaas::parse(text).map_err(|why| no_credentials(format!("cannot be parsed, because {why}")))?;
    let [entry] = entries.as_slice() else {
        return Err(no_credentials(format!("names {} login modules, but a client needs exactly one", entries.len())));
    };
    let credentials = credentials(mechanism, entry);
    credentials.map(Login::With).ok_or_else(|| no_credentials("has no username or no password".to_owned()))
}

/// The login modules of `sasl.jaas.config`, if it is set.
fn modules(properties: &Properties) -> Result<Vec<Entry>, ClientSecurityError> {
    let entries = given(properties, JAAS).map_or(Ok(Vec::new()), jaas::parse);
    entries.map_err(|why| unusable(JAAS, "(hidden)", &format!("it cannot be parsed, because {why}")))
}

/// The Kerberos settings, if the properties use SASL with GSSAPI, which is the default mechanism.
pub fn kerberos_client(properties: &Properties) -> Result<Option<kerberos::Client>, ClientSecurityError> {
    let has_sasl = given(properties, PROTOCOL).is_some_and(|name| name.to_ascii_uppercase().starts_with("SASL_"));
    let mechanism = given(properties, MECHANISM);
    if !has_sasl || mechanism.is_some_and(|name| name != Mechanism::Gssapi.name()) {
        return Ok(None);
    }
    let modules = modules(properties)?;
    let client = match modules.iter().find(|entry| entry.is_module(kerberos::LOGIN_MODULE)) {
        None if !modules.is_empty() => Err(format!("{JAAS} has no {}", kerberos::LOGIN_MODULE)),
        module => kerberos::Client::new(|name| given(properties, name), module),
    };
    let others = "; without Kerberos, set sasl.mechanism to PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER";
    client
        .map(Some)
        .map_err(|reason| unusable(MECHANISM, Mechanism::Gssapi.name(), &(reason + mechanism.map_or(others, |_| ""))))
}

fn bearer_login(properties: &Properties) -> Result<Login, ClientSecurityError> {
    let url = given(properties, TOKEN_URL).unwrap_or_default();
    if let Some(path) = file_of(url) {
        return Ok(Login::TokenFile(path.to_owned()));
    }
    let modules = modules(properties)?;
    let endpoint = TokenEndpoint::new(url, |name| given(properties, name), modules.first());
    endpoint.map(Login::OAuth).map_err(|reason| unusable(TOKEN_URL, &redacted_url(url), &reason))
}

/// The path of `file:/path` or `file:///path`.
pub fn file_of(url: &str) -> Option<&str> {
    let path = url.strip_prefix("file:")?;
    Some(path.strip_prefix("//").unwrap_or(path)).filter(|path| path.starts_with('/'))
}

/// As whom a login module logs in; none where it names nobody.
pub fn credentials(mechanism: Mechanism, module: &Entry) -> Option<Credentials> {
    let (name, password) = (module.option("username")?.to_owned(), module.option("password")?.into());
    let is_token = module.option("tokenauth").is_some_and(|value| value.eq_ignore_ascii_case("true"));
    Some(Credentials::Password { mechanism, name, password, is_token })
}

#[cfg(test)]
mod tests;
