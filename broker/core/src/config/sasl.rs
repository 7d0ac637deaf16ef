//! SASL: what the listeners accept, and how this node logs in at others.

mod kerberos;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use jackdaw_security::client::{Login, credentials, file_of};
use jackdaw_security::sasl::allowed_urls::ALLOWED_URLS;
use jackdaw_security::sasl::client::Credentials;
use jackdaw_security::sasl::client_credentials::TokenEndpoint;
use jackdaw_security::sasl::jaas::file::JaasFile;
use jackdaw_security::sasl::jaas::{self, Entry};
use jackdaw_security::sasl::kerberos::{ALLOWED_KEYTABS, Service};
pub use jackdaw_security::sasl::oauth::redacted_url;
use jackdaw_security::sasl::scram::users::{self, ScramUser};
use jackdaw_security::sasl::unsigned_token::UnsignedToken;
use jackdaw_security::sasl::{Mechanism, Secret, jwt};

use super::checks::classes::{self, CALLBACK_HANDLER};
use super::definition;
use super::error::ConfigError;
use super::listener::{Listener, Listeners};
use super::roles::Roles;
use super::values::Values;
use crate::limits::LOGIN_BYTES;

const MECHANISMS: &str = "sasl.enabled.mechanisms";
const JAAS: &str = "sasl.jaas.config";
const TO_BROKERS: &str = "sasl.mechanism.inter.broker.protocol";
const TO_CONTROLLERS: &str = "sasl.mechanism.controller.protocol";
const KEYS_URL: &str = "sasl.oauthbearer.jwks.endpoint.url";
const ISSUER: &str = "sasl.oauthbearer.expected.issuer";
const AUDIENCE: &str = "sasl.oauthbearer.expected.audience";
/// Each claim that a signed token must match, with the setting that waives it.
const EXPECTED_CLAIMS: [(&str, &str); 2] =
    [(ISSUER, "sasl.oauthbearer.allow.unverified.issuer"), (AUDIENCE, "sasl.oauthbearer.allow.unverified.audience")];
const TOKEN_URL: &str = "sasl.oauthbearer.token.endpoint.url";
const MAX_RECEIVE_SIZE: &str = "sasl.server.max.receive.size";
/// Its default with GSSAPI. A ticket of Active Directory lists the user's groups, in up to 64 KiB.
const KERBEROS_RECEIVE_SIZE: usize = 128 * 1024 - 4;
/// The login modules of Apache Kafka and of the JDK.
const KNOWN_MODULES: [&str; 4] = ["Krb5LoginModule", "OAuthBearerLoginModule", "PlainLoginModule", "ScramLoginModule"];
const CUSTOM_MODULE: &str = "names a custom login module, which Jackdaw cannot load: use \
    org.apache.kafka.common.security.plain.PlainLoginModule with user_NAME=\"PASSWORD\" options";

/// All of it. It holds passwords, and prints none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Sasl {
    /// What each listener accepts that speaks SASL, by its name, in the order of the SaslHandshake response.
    pub listeners: BTreeMap<Arc<str>, Vec<Accepted>>,
    /// How this node logs in at other brokers; none where their listener does not speak SASL.
    pub to_brokers: Option<Login>,
    /// The same at controllers.
    pub to_controllers: Option<Login>,
    /// Users by SCRAM that a cluster without any is to have (`--add-scram`).
    pub first_users: Vec<ScramUser>,
    /// The passwords of those that were given with one, by mechanism and name.
    first_passwords: BTreeMap<(Mechanism, String), Secret>,
    pub delegation_tokens: DelegationTokens,
    /// The longest request before a login.
    pub max_receive_size: usize,
    /// How long a refused client waits for its answer.
    pub failure_delay_ms: u64,
    /// `sasl.oauthbearer.jwks.endpoint.refresh.ms`
    pub jwks_refresh_ms: u64,
    /// `sasl.oauthbearer.jwks.endpoint.retry.backoff.ms`
    pub jwks_retry_backoff_ms: u64,
    /// `sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms`
    pub jwks_retry_backoff_max_ms: u64,
    /// `sasl.kerberos.mirror.allowed.keytabs`, a comma-separated list.
    pub mirror_allowed_keytabs: String,
    /// `org.apache.kafka.sasl.oauthbearer.allowed.urls`, a comma-separated list. The URLs may contain secrets.
    pub mirror_allowed_urls: Secret,
}

impl Sasl {
    /// What does not depend on the listeners.
    pub(super) fn from_values(values: &Values) -> Self {
        Self {
            delegation_tokens: DelegationTokens::from_values(values),
            max_receive_size: values.given(MAX_RECEIVE_SIZE).map_or(LOGIN_BYTES, |_| values.size(MAX_RECEIVE_SIZE)),
            failure_delay_ms: values.long("connection.failed.authentication.delay.ms").unsigned_abs(),
            jwks_refresh_ms: values.unsigned("sasl.oauthbearer.jwks.endpoint.refresh.ms"),
            jwks_retry_backoff_ms: values.unsigned("sasl.oauthbearer.jwks.endpoint.retry.backoff.ms"),
            jwks_retry_backoff_max_ms: values.unsigned("sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms"),
            mirror_allowed_keytabs: values.text(ALLOWED_KEYTABS).unwrap_or_default(),
            mirror_allowed_urls: values.text(ALLOWED_URLS).unwrap_or_default().into(),
            ..Self::default()
        }
    }

    /// What a client needs to authenticate as one of [`Sasl::first_users`]. None if the user was given with a salted password, or
    /// if no listener accepts its mechanism.
    pub fn first_credentials(&self, user: &ScramUser) -> Option<Credentials> {
        self.listeners.values().flatten().find(|accepted| accepted.mechanism == user.mechanism)?;
        let password = self.first_passwords.get(&(user.mechanism, user.name.clone()))?.clone();
        Some(Credentials::Password { mechanism: user.mechanism, name: user.name.clone(), password, is_token: false })
    }
}

/// One mechanism of one listener.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Accepted {
    pub mechanism: Mechanism,
    /// `connections.max.reauth.ms`: after this time a client has to log in again; none lets it stay.
    pub session_ms: Option<u64>,
    /// For PLAIN, the users of `sasl.jaas.config` with their passwords.
    pub users: BTreeMap<String, Secret>,
    /// What tokens of OAUTHBEARER must say.
    pub tokens: Option<TokenRules>,
    /// For GSSAPI, the keytab and the rules that name a user. As in Kafka, a session may outlast its ticket.
    pub kerberos: Option<Arc<Service>>,
}

/// Which tokens are taken.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TokenRules {
    /// Those that a key of this set has signed.
    Signed { rules: jwt::Rules, keys: KeySource },
    /// Those that nobody has signed: for trials.
    Unsecured(jwt::Unsecured),
}

/// Where a JSON Web Key Set is read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum KeySource {
    File(PathBuf),
    /// By `http` or `https`. `tls` has the `ssl.*` options of the login module; without them, the server is to have a certificate that
    /// this machine trusts.
    Url {
        url: String,
        tls: BTreeMap<String, Secret>,
    },
}

/// Delegation tokens (KIP-48).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DelegationTokens {
    /// None: there are no tokens.
    pub secret_key: Option<Secret>,
    pub max_lifetime_ms: i64,
    pub expiry_time_ms: i64,
    /// How often expired ones are looked for.
    pub check_interval_ms: u64,
}

impl DelegationTokens {
    pub(super) fn from_values(values: &Values) -> Self {
        Self {
            secret_key: values.text("delegation.token.secret.key").filter(|key| !key.is_empty()).map(Secret::from),
            max_lifetime_ms: values.long("delegation.token.max.lifetime.ms"),
            expiry_time_ms: values.long("delegation.token.expiry.time.ms"),
            check_interval_ms: values.long("delegation.token.expiry.check.interval.ms").unsigned_abs(),
        }
    }
}

/// The JAAS file, if one is named. A failure to load it is an error only for a listener that needs it.
type NamedJaasFile<'a> = Option<&'a Result<JaasFile, String>>;

/// Reads the settings of the SASL listeners, and adds mistakes to `errors`.
pub(super) fn read(
    values: &Values,
    jaas_file: NamedJaasFile<'_>,
    listeners: &Listeners,
    errors: &mut Vec<ConfigError>,
    warnings: &mut Vec<String>,
) -> Sasl {
    let mut sasl = Sasl::from_values(values);
    for listener in listeners.clients.iter().chain(&listeners.controllers).filter(|own| own.protocol.has_sasl()) {
        match accepted(values, jaas_file, listener) {
            Ok(accepted) => {
                if accepted.iter().any(|way| matches!(way.tokens, Some(TokenRules::Unsecured(_)))) {
                    warnings.push(unsecured(&listener.name));
                }
                if accepted.iter().any(|way| way.kerberos.is_some()) && values.given(MAX_RECEIVE_SIZE).is_none() {
                    sasl.max_receive_size = KERBEROS_RECEIVE_SIZE;
                }
                sasl.listeners.insert(listener.name.clone(), accepted);
            }
            Err(error) => errors.push(error),
        }
    }
    let is_alone = super::quorum::is_alone(values, &listeners.controllers);
    let mut login = |listener: &str, key: &str| match node_login(values, jaas_file, listener, key) {
        Ok(login) => Some(login),
        Err(error) => {
            // A node alone has nobody to log in at.
            errors.extend((!is_alone).then_some(error));
            None
        }
    };
    let inter_broker = listeners.clients.iter().find(|own| *own.name == *listeners.inter_broker);
    if let Some(own) = inter_broker.filter(|own| own.protocol.has_sasl()) {
        // With dedicated controllers, the configuration does not show whether this is the only broker.
        if !Roles::from_values(values).controller && has_no_token(values, jaas_file, &own.name) {
            warnings.push(format!(
                "This broker cannot connect to other brokers, because it has no OAUTHBEARER token for listener {}: \
                 set {TOKEN_URL}, unless it is the only broker.",
                own.name
            ));
        } else {
            sasl.to_brokers = login(&own.name, TO_BROKERS);
        }
    }
    if let Some((name, _)) = listeners.to_controllers.as_ref().filter(|to| to.1.has_sasl()) {
        sasl.to_controllers = login(name, TO_CONTROLLERS);
    }
    sasl
}

/// Adds the SCRAM users that the variables of an image define.
pub(super) fn add_users_of_image(sasl: &mut Sasl, users: Vec<Credentials>) {
    for credentials in users {
        if let Some(user) = ScramUser::of(&credentials) {
            add_first_user(sasl, user, Some(credentials));
        }
    }
}

fn add_first_user(sasl: &mut Sasl, user: ScramUser, credentials: Option<Credentials>) {
    if let Some(Credentials::Password { mechanism, name, password, .. }) = credentials {
        sasl.first_passwords.insert((mechanism, name), password);
    }
    sasl.first_users.push(user);
}

/// Reads the users of `--add-scram`.
pub(super) fn add_first_users(sasl: &mut Sasl, texts: &[String], errors: &mut Vec<ConfigError>) {
    for text in texts {
        match users::parse(text) {
            Ok((user, credentials)) => add_first_user(sasl, user, credentials),
            Err(why) => {
                let message = format!("Cannot read a value of --add-scram: {why}.");
                errors.push(ConfigError::new("--add-scram", None, message));
            }
        }
    }
}

/// The places where a setting of a listener's mechanism may stand, the narrowest first.
fn places(listener: &str, mechanism: Mechanism, name: &str) -> [String; 3] {
    let (listener, mechanism) = (listener.to_ascii_lowercase(), mechanism.name().to_ascii_lowercase());
    [
        format!("listener.name.{listener}.{mechanism}.{name}"),
        format!("listener.name.{listener}.{name}"),
        name.to_owned(),
    ]
}

/// The settings of a listener's mechanism.
struct Scope<'a> {
    values: &'a Values,
    jaas_file: NamedJaasFile<'a>,
    listener: &'a str,
    mechanism: Mechanism,
}

impl<'a> Scope<'a> {
    fn text(&self, name: &str) -> Option<&'a str> {
        let given = places(self.listener, self.mechanism, name).into_iter().find_map(|place| self.values.given(&place));
        given.or_else(|| self.values.fallback(name)).filter(|text| !text.is_empty())
    }

    fn long(&self, name: &str) -> i64 {
        self.text(name).and_then(|text| text.parse().ok()).unwrap_or_default()
    }

    fn list(&self, name: &str) -> Vec<String> {
        definition::list(self.text(name).unwrap_or_default()).into_iter().map(str::to_owned).collect()
    }

    /// The entry of the mechanism's login module, from the settings or else from the JAAS file.
    fn jaas(&self) -> Result<Option<Entry>, ConfigError> {
        let of_settings = self.jaas_of_settings()?;
        let [narrow, ..] = places(self.listener, self.mechanism, JAAS);
        // Kafka reads only the narrowest setting, so a wider one without users is meant for clients.
        let is_for_clients = |entry: &Entry| {
            self.mechanism == Mechanism::Plain
                && self.values.given(&narrow).is_none()
                && !entry.options.keys().any(|key| key.starts_with("user_"))
        };
        if of_settings.as_ref().is_some_and(|entry| !is_for_clients(entry)) {
            return Ok(of_settings);
        }
        let of_file = self.jaas_of_file().map_err(|reason| {
            ConfigError::new(JAAS, None, format!("Listener {} uses {}: {reason}.", self.listener, self.mechanism))
        })?;
        Ok(of_file.or(of_settings))
    }

    fn jaas_of_file(&self) -> Result<Option<Entry>, String> {
        let Some(file) = self.jaas_file else { return Ok(None) };
        let file = file.as_ref().map_err(String::clone)?;
        let section = file.server_section(self.listener);
        let entry = file.module(section, self.mechanism.login_module())?;
        if entry.is_none() && self.mechanism == Mechanism::Plain && section.iter().any(is_custom) {
            return Err(format!("the JAAS file {} {CUSTOM_MODULE}", file.path()));
        }
        Ok(entry)
    }

    /// The entry in the narrowest setting that has one.
    fn jaas_of_settings(&self) -> Result<Option<Entry>, ConfigError> {
        let mut custom = None;
        for place in places(self.listener, self.mechanism, JAAS) {
            let Some(text) = self.values.given(&place).filter(|text| !text.is_empty()) else { continue };
            let module = self.mechanism.login_module();
            let entries = jaas::parse(text).map_err(|why| {
                fault(
                    self.values,
                    &place,
                    format!(
                        "Cannot read {place}: {why}. The format is org.apache.kafka.common.security...{module} \
                         required username=\"...\" password=\"...\";"
                    ),
                )
            })?;
            if let Some(entry) = entries.iter().find(|entry| entry.is_module(module)) {
                return custom.map_or_else(|| Ok(Some(entry.clone())), Err);
            }
            if self.mechanism == Mechanism::Plain && custom.is_none() && entries.iter().any(is_custom) {
                // The wider setting typically holds the brokers' own users, which must not stand in for this module's.
                custom = Some(fault(self.values, &place, format!("{place} {CUSTOM_MODULE}.")));
            }
        }
        Ok(None)
    }

    /// The setting that applies, with its prefix.
    fn key(&self, name: &str) -> String {
        let mut places = places(self.listener, self.mechanism, name).into_iter();
        places.find(|place| self.values.given(place).is_some()).unwrap_or_else(|| name.to_owned())
    }

    fn no_jaas(&self, what_for: &str) -> ConfigError {
        let [narrow, ..] = places(self.listener, self.mechanism, JAAS);
        let module = match self.mechanism {
            Mechanism::Plain => "org.apache.kafka.common.security.plain.PlainLoginModule",
            _ => "org.apache.kafka.common.security.scram.ScramLoginModule",
        };
        fault(
            self.values,
            &narrow,
            format!(
                "Listener {} uses {}, but no setting defines {what_for}: set {narrow}={module} required \
                 username=\"...\" password=\"...\"; or add that entry to the KafkaServer section of a JAAS file, and \
                 set KAFKA_OPTS=-Djava.security.auth.login.config=FILE",
                self.listener, self.mechanism
            ),
        )
    }
}

fn is_custom(entry: &Entry) -> bool {
    !KNOWN_MODULES.iter().any(|known| entry.is_module(known))
}

/// The setting with the mechanisms of a listener, and their names.
fn enabled<'a>(values: &'a Values, listener: &str) -> (String, Vec<&'a str>) {
    let own = format!("listener.name.{}.{MECHANISMS}", listener.to_ascii_lowercase());
    let key = if values.given(&own).is_some() { own } else { MECHANISMS.to_owned() };
    let names = definition::list(values.given(&key).or_else(|| values.fallback(&key)).unwrap_or_default());
    (key, names)
}

fn accepted(values: &Values, jaas_file: NamedJaasFile<'_>, listener: &Listener) -> Result<Vec<Accepted>, ConfigError> {
    let (key, names) = enabled(values, &listener.name);
    let key = key.as_str();
    let mut accepted: Vec<Accepted> = Vec::new();
    for name in &names {
        let Some(mechanism) = Mechanism::from_name(name) else {
            let served: Vec<_> = Mechanism::ALL.iter().map(|mechanism| mechanism.name()).collect();
            let message = format!(
                "Listener {} enables {name} ({key}), which Jackdaw does not support: choose from {}.",
                listener.name,
                served.join(", ")
            );
            return Err(fault(values, key, message));
        };
        if accepted.iter().all(|other| other.mechanism != mechanism) {
            accepted.push(accept(&Scope { values, jaas_file, listener: &listener.name, mechanism })?);
        }
    }
    if names.is_empty() {
        let message =
            format!("Listener {} uses SASL, but {key} is empty: set a mechanism, such as PLAIN.", listener.name);
        return Err(fault(values, key, message));
    }
    // GSSAPI comes first, and the others keep their order.
    accepted.sort_by_key(|way| way.mechanism != Mechanism::Gssapi);
    Ok(accepted)
}

fn accept(scope: &Scope<'_>) -> Result<Accepted, ConfigError> {
    let mechanism = scope.mechanism;
    let session_ms = u64::try_from(scope.long("connections.max.reauth.ms")).ok().filter(|ms| *ms > 0);
    let mut accepted = Accepted { mechanism, session_ms, users: BTreeMap::new(), tokens: None, kerberos: None };
    match mechanism {
        Mechanism::Plain => {
            let entry = scope.jaas()?.ok_or_else(|| scope.no_jaas("the users that may authenticate"))?;
            let user = |(key, password): (String, Secret)| Some((key.strip_prefix("user_")?.to_owned(), password));
            accepted.users = entry.options.into_iter().filter_map(user).collect();
        }
        Mechanism::OAuthBearer => accepted.tokens = Some(token_rules(scope)?),
        Mechanism::Gssapi => accepted.kerberos = Some(Arc::new(kerberos::service(scope)?)),
        // Their users are in the metadata.
        Mechanism::ScramSha256 | Mechanism::ScramSha512 => {}
    }
    Ok(accepted)
}

/// Tokens must be signed if keys or a validating handler are configured.
fn token_rules(scope: &Scope<'_>) -> Result<TokenRules, ConfigError> {
    let (keys, handler) = (scope.text(KEYS_URL), scope.text(CALLBACK_HANDLER));
    if keys.is_none() && handler.is_none_or(|class| class.ends_with(classes::UNSECURED_VALIDATOR)) {
        return unsigned_rules(scope, handler.is_some()).map(TokenRules::Unsecured);
    }
    let keys = key_source(scope, keys.unwrap_or_default())?;
    check_expected_claims(scope)?;
    let rules = jwt::Rules {
        audience: scope.list(AUDIENCE),
        issuer: scope.text(ISSUER).map(str::to_owned),
        skew_ms: scope.long("sasl.oauthbearer.clock.skew.seconds").saturating_mul(1000),
        scope_claim: scope.text("sasl.oauthbearer.scope.claim.name").unwrap_or("scope").to_owned(),
        name_claim: scope.text("sasl.oauthbearer.sub.claim.name").unwrap_or("sub").to_owned(),
    };
    Ok(TokenRules::Signed { rules, keys })
}

/// Kafka accepts unsigned tokens by default, so a misspelled setting admits any client. Here they must be enabled explicitly.
fn unsigned_rules(scope: &Scope<'_>, has_unsecured_handler: bool) -> Result<jwt::Unsecured, ConfigError> {
    let no_keys = |rest: String| {
        let message =
            format!("Listener {} enables OAUTHBEARER without signing keys: set {KEYS_URL}. {rest}", scope.listener);
        fault(scope.values, KEYS_URL, message)
    };
    if let Some(claim) = [ISSUER, AUDIENCE].into_iter().find(|claim| scope.text(claim).is_some()) {
        return Err(no_keys(format!("Without them, {} cannot be verified.", scope.key(claim))));
    }
    let entry = scope.jaas()?;
    let mut options = entry.iter().flat_map(|entry| entry.options.keys());
    if !has_unsecured_handler && !options.any(|name| name.starts_with("unsecured")) {
        let [key, ..] = places(scope.listener, scope.mechanism, CALLBACK_HANDLER);
        return Err(no_keys(format!(
            "For a test with unsigned tokens, which any client can forge, set \
             {key}=org.apache.kafka.common.security.oauthbearer.internals.unsecured.{}.",
            classes::UNSECURED_VALIDATOR
        )));
    }
    let option = |name: &str| entry.as_ref().and_then(|entry| entry.option(&format!("unsecuredValidator{name}")));
    Ok(jwt::Unsecured {
        name_claim: option("PrincipalClaimName").unwrap_or("sub").to_owned(),
        scope_claim: option("ScopeClaimName").unwrap_or("scope").to_owned(),
        required_scope: option("RequiredScope").unwrap_or_default().split_whitespace().map(str::to_owned).collect(),
        skew_ms: option("AllowableClockSkewMs").and_then(|ms| ms.parse().ok()).unwrap_or_default(),
    })
}

/// As in Kafka 4.4, signed tokens need an expected issuer and audience, unless a setting waives them.
fn check_expected_claims(scope: &Scope<'_>) -> Result<(), ConfigError> {
    let is_missing = |(claim, waiver): &(&str, &str)| scope.text(claim).is_none() && scope.text(waiver) != Some("true");
    let Some((claim, waiver)) = EXPECTED_CLAIMS.into_iter().find(is_missing) else { return Ok(()) };
    let message = format!(
        "Listener {} would accept OAUTHBEARER tokens that the same keys signed for another tenant or service: set {claim}, or \
         {waiver}=true if the tokens lack that claim.",
        scope.listener
    );
    Err(fault(scope.values, claim, message))
}

fn unsecured(listener: &str) -> String {
    format!(
        "Listener {listener} accepts unsigned OAUTHBEARER tokens: any client can claim any principal. Set {KEYS_URL} \
         unless this is a test."
    )
}

fn key_source(scope: &Scope<'_>, url: &str) -> Result<KeySource, ConfigError> {
    if let Some(path) = file_of(url) {
        return Ok(KeySource::File(path.into()));
    }
    if url.starts_with("http://") || url.starts_with("https://") {
        let options = scope.jaas()?.map(|entry| entry.options).unwrap_or_default();
        let tls = options.into_iter().filter(|(name, _)| name.starts_with("ssl.")).collect();
        return Ok(KeySource::Url { url: url.to_owned(), tls });
    }
    let url = redacted_url(url);
    let message = format!(
        "{KEYS_URL}={url} must locate the signing keys of OAUTHBEARER tokens: set it to file:///PATH, or to an http \
         or https URL."
    );
    Err(fault(scope.values, KEYS_URL, message))
}

/// Whether brokers authenticate with OAUTHBEARER on this listener, and no source of tokens is configured.
fn has_no_token(values: &Values, jaas_file: NamedJaasFile<'_>, listener: &str) -> bool {
    let scope = Scope { values, jaas_file, listener, mechanism: Mechanism::OAuthBearer };
    values.effective(TO_BROKERS).and_then(Mechanism::from_name) == Some(Mechanism::OAuthBearer)
        && scope.text(TOKEN_URL).unwrap_or_default().is_empty()
        && scope.jaas().is_ok_and(|module| !module.as_ref().is_some_and(UnsignedToken::is_configured))
}

/// How this node logs in at the listener of that name at other nodes, by the mechanism that `key` names.
fn node_login(values: &Values, jaas_file: NamedJaasFile<'_>, listener: &str, key: &str) -> Result<Login, ConfigError> {
    let name = values.effective(key).unwrap_or_default();
    let Some(mechanism) = Mechanism::from_name(name) else {
        let message = format!(
            "Listener {listener}, which connects the nodes, uses SASL, but {key}={name} is not a supported \
             mechanism: set it to PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER or GSSAPI."
        );
        return Err(fault(values, key, message));
    };
    let scope = Scope { values, jaas_file, listener, mechanism };
    if mechanism == Mechanism::Gssapi {
        return kerberos::client(&scope, key).map(Login::Kerberos);
    }
    if mechanism == Mechanism::OAuthBearer {
        let url = scope.text(TOKEN_URL).unwrap_or_default();
        if let Some(path) = file_of(url) {
            return Ok(Login::TokenFile(path.into()));
        }
        let module = scope.jaas()?;
        let endpoint = TokenEndpoint::new(url, |name| scope.text(name), module.as_ref());
        return endpoint.map(Login::OAuth).map_err(|reason| {
            let (key, url) = (scope.key(TOKEN_URL), redacted_url(url));
            fault(
                values,
                &key,
                format!("This node authenticates to other nodes with OAUTHBEARER, and {key}={url}: {reason}."),
            )
        });
    }
    let credentials = scope.jaas()?.and_then(|module| credentials(mechanism, &module));
    credentials
        .map(Login::With)
        .ok_or_else(|| scope.no_jaas("the credentials with which this node authenticates to other nodes"))
}

/// Values of these settings may be secrets: none is repeated beyond what the message says.
fn fault(values: &Values, key: &str, message: String) -> ConfigError {
    let error = ConfigError::new(key, None, message);
    match values.fixed.get(key) {
        Some(given) => error.at(&given.origin),
        None => error,
    }
}

#[cfg(test)]
mod tests;
