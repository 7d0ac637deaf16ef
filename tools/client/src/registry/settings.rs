//! The URLs, TLS settings and credentials of a registry, from the properties of Confluent's clients.

use std::collections::BTreeMap;

use base64::prelude::{BASE64_STANDARD, Engine};
use hyper::Uri;
use jackdaw_security::client::Login;
use jackdaw_security::sasl::client::Credentials;
use jackdaw_security::sasl::client_credentials::TokenEndpoint;
use jackdaw_security::sasl::{Mechanism, Secret};
use jackdaw_security::tls::{self, Dialer};
use percent_encoding::percent_decode_str;

use crate::properties::read_file;

pub const URL_VARIABLE: &str = "SCHEMA_REGISTRY_URL";
pub const URL_PROPERTY: &str = "schema.registry.url";
const PREFIX: &str = "schema.registry.";
const BASIC_SOURCE: &str = "basic.auth.credentials.source";
const BEARER_SOURCE: &str = "bearer.auth.credentials.source";
const USER_INFO: &str = "basic.auth.user.info";
const TOKEN: &str = "bearer.auth.token";
const ISSUER: &str = "bearer.auth.issuer.endpoint.url";
/// Properties that are sent as headers, which Confluent Cloud requires with a token.
const HEADERS: [(&str, &str); 2] = [
    ("bearer.auth.logical.cluster", "target-sr-cluster"),
    ("bearer.auth.identity.pool.id", "confluent-identity-pool-id"),
];

type Properties = BTreeMap<String, String>;

/// How to reach a registry.
#[derive(Clone)]
pub struct Settings {
    /// At least one.
    pub(super) endpoints: Vec<Endpoint>,
    pub(super) headers: Vec<(&'static str, String)>,
}

#[derive(Clone)]
pub(super) struct Endpoint {
    /// Without credentials.
    pub(super) url: Uri,
    pub(super) tls: Option<Dialer>,
    login: Option<Login>,
}

impl Settings {
    /// `urls` is a list with commas. `kafka` is used only if the properties ask to inherit it. `read` reads TLS stores.
    pub fn new(
        urls: &str,
        properties: &Properties,
        kafka: Option<&Login>,
        read: &dyn Fn(&str) -> Result<Vec<u8>, String>,
    ) -> Result<Settings, String> {
        let configured = login(properties, kafka)?;
        let endpoint = |text: &str| {
            let (url, own) = parse_url(text.trim()).ok_or_else(|| {
                // In a malformed list, any part could belong to a password.
                let is_public = !urls.contains(['@', '?', '#']);
                let shown = if is_public { format!("{text:?}") } else { "(hidden)".to_owned() };
                format!("the Schema Registry URL {shown} is invalid: write http://HOST:PORT or https://HOST:PORT")
            })?;
            let tls = (url.scheme_str() == Some("https")).then(|| dialer(properties, read)).transpose()?;
            Ok::<_, String>(Endpoint { url, tls, login: own.or_else(|| configured.clone()) })
        };
        let headers = HEADERS.iter().filter_map(|(key, header)| Some((*header, get(properties, key)?.to_owned())));
        Ok(Settings { endpoints: urls.split(',').map(endpoint).collect::<Result<_, _>>()?, headers: headers.collect() })
    }

    /// The URLs without their credentials, separated by commas.
    pub fn public_urls(&self) -> String {
        let shown = |it: &Endpoint| it.url.to_string().trim_end_matches('/').to_owned();
        Vec::from_iter(self.endpoints.iter().map(shown)).join(",")
    }

    /// Whether a request would have a password, a token or a client certificate.
    pub fn has_credentials(&self) -> bool {
        self.endpoints.iter().any(|it| it.login.is_some() || it.tls.as_ref().is_some_and(Dialer::has_certificate))
    }

    /// The same registry with only these credentials.
    pub fn with_login(mut self, login: Option<&Login>) -> Settings {
        self.endpoints.iter_mut().for_each(|endpoint| endpoint.login = login.cloned());
        self
    }
}

impl Endpoint {
    /// The value of the `Authorization` header.
    pub(super) async fn authorization(&self) -> Result<Option<String>, String> {
        let token: Secret = match &self.login {
            None => return Ok(None),
            Some(Login::With(Credentials::Password { name, password, .. })) => {
                return Ok(Some(format!("Basic {}", BASE64_STANDARD.encode(format!("{name}:{}", password.reveal())))));
            }
            Some(Login::With(Credentials::Bearer(token) | Credentials::BearerWithExtensions(token, _))) => {
                token.clone()
            }
            Some(Login::TokenFile(path)) => {
                let token = std::fs::read_to_string(path);
                token.map_err(|error| format!("cannot read the token in {path}: {error}"))?.trim().into()
            }
            Some(Login::OAuth(endpoint)) => jackdaw_oauth::token(endpoint, read_file).await?,
            Some(Login::Kerberos(_)) => return Err("a Schema Registry does not accept Kerberos tickets".to_owned()),
        };
        Ok(Some(format!("Bearer {}", token.reveal())))
    }
}

/// Separates a URL from its credentials.
fn parse_url(text: &str) -> Option<(Uri, Option<Login>)> {
    let (scheme, rest) = text.split_once("://")?;
    let (user_info, rest) = rest.rsplit_once('@').map_or((None, rest), |(info, rest)| (Some(info), rest));
    let url: Uri = format!("{scheme}://{rest}").parse().ok()?;
    let is_valid = matches!(url.scheme_str()?, "http" | "https")
        && !rest.contains(['?', '#'])
        && !url.host()?.is_empty()
        && (url.port().is_some() || url.authority()?.as_str() == url.host()?);
    is_valid.then(|| (url, user_info.map(|info| basic(&percent_decode_str(info).decode_utf8_lossy()))))
}

fn basic(user_info: &str) -> Login {
    let (name, password) = user_info.split_once(':').unwrap_or((user_info, ""));
    let (name, password) = (name.to_owned(), password.into());
    Login::With(Credentials::Password { mechanism: Mechanism::Plain, name, password, is_token: false })
}

fn get<'a>(properties: &'a Properties, key: &str) -> Option<&'a str> {
    let value = properties.get(&format!("{PREFIX}{key}")).or_else(|| properties.get(key));
    value.map(|value| value.trim()).filter(|value| !value.is_empty())
}

/// Without settings of its own, a registry gets those for Kafka: the built-in one has the keys of a Kafka listener.
fn dialer(properties: &Properties, read: &dyn Fn(&str) -> Result<Vec<u8>, String>) -> Result<Dialer, String> {
    let prefix = if properties.keys().any(|key| key.starts_with("schema.registry.ssl.")) { PREFIX } else { "" };
    let values = properties.iter().filter_map(|(key, value)| Some((key.strip_prefix(prefix)?, value.as_str())));
    tls::Settings::new(values, read).dialer().map_err(|error| format!("{prefix}ssl.*: {error}"))
}

fn login(properties: &Properties, kafka: Option<&Login>) -> Result<Option<Login>, String> {
    let get = |key: &str| get(properties, key);
    let (key, source) = match (get(BEARER_SOURCE), get(BASIC_SOURCE)) {
        (Some(source), _) => (BEARER_SOURCE, source),
        (_, Some(source)) => (BASIC_SOURCE, source),
        _ if get(TOKEN).is_some() => (BEARER_SOURCE, "STATIC_TOKEN"),
        _ if get(USER_INFO).is_some() => (BASIC_SOURCE, "USER_INFO"),
        _ => return Ok(None),
    };
    let required = |needed: &str| get(needed).ok_or_else(|| format!("{key}={source} needs {needed}"));
    Ok(Some(match (key, source.to_ascii_uppercase().as_str()) {
        (BASIC_SOURCE, "URL") => return Ok(None),
        (BASIC_SOURCE, "USER_INFO") => match required(USER_INFO)? {
            info if info.contains(':') => basic(info),
            _ => return Err(format!("{USER_INFO} has no colon: write USER:PASSWORD")),
        },
        (BASIC_SOURCE, "SASL_INHERIT") | (BEARER_SOURCE, "SASL_OAUTHBEARER_INHERIT") => {
            let usable = kafka.filter(|it| !matches!(it, Login::Kerberos(_)));
            let needed = "security.protocol=SASL_SSL or SASL_PLAINTEXT, with PLAIN, SCRAM or OAUTHBEARER";
            usable.cloned().ok_or_else(|| format!("{key}={source} needs {needed}"))?
        }
        (BEARER_SOURCE, "STATIC_TOKEN") => Login::With(Credentials::Bearer(required(TOKEN)?.into())),
        (BEARER_SOURCE, "OAUTHBEARER") => match jackdaw_security::client::file_of(required(ISSUER)?) {
            Some(path) => Login::TokenFile(path.to_owned()),
            None => {
                let (id, secret) = (required("bearer.auth.client.id")?, required("bearer.auth.client.secret")?);
                let setting = |kafka_key: &str| match kafka_key {
                    "sasl.oauthbearer.client.credentials.client.id" => Some(id),
                    "sasl.oauthbearer.client.credentials.client.secret" => Some(secret),
                    "sasl.oauthbearer.scope" => get("bearer.auth.scope"),
                    _ => None,
                };
                let endpoint = TokenEndpoint::new(required(ISSUER)?, setting, None);
                Login::OAuth(endpoint.map_err(|reason| format!("{ISSUER}: {reason}"))?)
            }
        },
        // The value is not repeated, because credentials are easily put there by mistake.
        (BASIC_SOURCE, _) => return Err(format!("{key} must be URL, USER_INFO or SASL_INHERIT")),
        _ => return Err(format!("{key} must be STATIC_TOKEN, OAUTHBEARER or SASL_OAUTHBEARER_INHERIT")),
    }))
}
