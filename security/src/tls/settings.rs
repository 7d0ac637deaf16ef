//! What `ssl.*` settings say, for a listener or for who dials, and the configurations that they make.

use std::collections::BTreeMap;
use std::sync::Arc;

use rustls::client::Resumption;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::CertificateDer;
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{ClientHello, NoServerSessionStorage, WebPkiClientVerifier};
use rustls::{ClientConfig, ServerConfig};

use super::expiry::Expiry;
use super::revocation::Revocations;
use super::rules::{NoRule, Rules};
use super::selection::Keys;
use super::signing::{self, Unusable};
use super::store::{self, Identity, StoreError};
use super::trust::{Clients, Servers, Trust};
use super::{names, suites};
use crate::Principal;

pub(crate) const KEYSTORE: &str = "ssl.keystore.location";
pub(crate) const KEY: &str = "ssl.keystore.key";
const CHAIN: &str = "ssl.keystore.certificate.chain";
const TRUSTSTORE: &str = "ssl.truststore.location";
const TRUSTED: &str = "ssl.truststore.certificates";
const CRL: &str = "ssl.crl.location";
const CLIENT_AUTH: &str = "ssl.client.auth";
const RULES: &str = "ssl.principal.mapping.rules";
const DN_CHANGES: &str = "ssl.allow.dn.changes";
const SAN_CHANGES: &str = "ssl.allow.san.changes";

/// Why settings make no TLS.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TlsError {
    /// A store gives nothing.
    #[error("{place}: {fault}")]
    Store {
        /// The setting, and its value if that is a path.
        place: String,
        /// What is wrong.
        fault: StoreError,
    },
    /// A value that says nothing.
    #[error("{setting}={value}: {reason}")]
    Setting {
        /// Its name.
        setting: &'static str,
        /// Its value.
        value: String,
        /// What is wrong, and what would be right.
        reason: String,
    },
    /// A server needs one.
    #[error(
        "no private key is configured: set ssl.keystore.location to a JKS, PKCS12 or PEM file, or ssl.keystore.key \
         and ssl.keystore.certificate.chain to PEM, with ssl.keystore.type=PEM"
    )]
    NoKey,
    /// Somebody mixed up files.
    #[error("{0}: the private key does not match the first certificate: put the key's certificate first in the chain")]
    Mismatch(String),
    /// The other certificate would surprise clients.
    #[error(
        "the new certificate is for {new}, the one in use for {old}: set {setting}=true if that is intended, or \
         restart"
    )]
    Other {
        /// What the new one is for.
        new: String,
        /// What the old one is for.
        old: String,
        /// The setting that allows it.
        setting: &'static str,
    },
    /// Anything else.
    #[error("{0}")]
    Rustls(String),
}

/// The `ssl.*` settings of one listener, or of a client, and what their files hold. It has secrets, and so no `Debug`.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Settings {
    values: BTreeMap<String, String>,
    /// By the setting that names the file.
    files: BTreeMap<&'static str, Result<Vec<u8>, String>>,
    /// The truststore and the revocation list are ignored, and every peer's certificate is rejected.
    pub(super) trusts_no_peer: bool,
}

/// What a listener needs.
#[derive(Debug)]
pub struct Server {
    /// For rustls.
    pub config: Arc<ServerConfig>,
    /// For clients that know a quick group: see [`Server::config_for`].
    quick: Arc<ServerConfig>,
    skipped: Vec<TlsError>,
    rules: Rules,
}

/// What is needed to dial.
#[derive(Clone, Debug)]
pub struct Dialer {
    /// For rustls.
    pub config: Arc<ClientConfig>,
}

impl Dialer {
    /// Whether the client presents a certificate.
    pub fn has_certificate(&self) -> bool {
        self.config.client_auth_cert_resolver.has_certs()
    }
}

impl Settings {
    /// Takes the `ssl.*` settings among `values`, without a listener's prefix, and reads the files that they name.
    pub fn new<'a>(
        values: impl IntoIterator<Item = (&'a str, &'a str)>,
        read: impl Fn(&str) -> Result<Vec<u8>, String>,
    ) -> Settings {
        let values = values.into_iter().filter(|(name, _)| name.starts_with("ssl."));
        let values: BTreeMap<String, String> =
            values.map(|(name, value)| (name.to_owned(), value.trim().to_owned())).collect();
        let paths = [KEYSTORE, TRUSTSTORE, CRL].into_iter().filter_map(|name| Some((name, values.get(name)?)));
        let files = paths.filter(|(_, path)| !path.is_empty()).map(|(name, path)| (name, read(path))).collect();
        Settings { values, files, trusts_no_peer: false }
    }

    /// These settings, with those whose names start with `prefix` taken from `other`, together with their files.
    pub(super) fn with_part_of(&self, other: &Settings, prefix: &str) -> Settings {
        let mut mixed = self.clone();
        let is_part = |name: &str| name.starts_with(prefix);
        mixed.values.retain(|name, _| !is_part(name));
        mixed.values.extend(other.values.clone().into_iter().filter(|(name, _)| is_part(name)));
        mixed.files.retain(|name, _| !is_part(name));
        mixed.files.extend(other.files.clone().into_iter().filter(|(name, _)| is_part(name)));
        if is_part(TRUSTSTORE) {
            mixed.trusts_no_peer = other.trusts_no_peer;
        }
        mixed
    }

    /// These settings without any trust, if they name another truststore or revocation list than `before` and it is unusable.
    pub(super) fn without_unusable_trust(&self, before: &Settings) -> Option<Settings> {
        let is_replaced = [TRUSTSTORE, TRUSTED, CRL].iter().any(|name| self.get(name) != before.get(name));
        (is_replaced && (self.lacks_client_truststore() || self.trust().is_err()))
            .then(|| Settings { trusts_no_peer: true, ..self.clone() })
    }

    /// The first certificate of each usable key.
    pub(super) fn certificates(&self) -> Result<Vec<CertificateDer<'static>>, TlsError> {
        Ok(self.keys()?.map(|(keys, _)| keys.certificates()).unwrap_or_default())
    }

    /// The first expiry in the chains of the keys that have no successor in the keystore; none without a usable key.
    pub(super) fn first_expiry(&self) -> Option<Expiry> {
        let (Keys(keys), _) = self.keys().ok()??;
        // A listener that requests no client certificate works without a usable truststore.
        let trusted = self.trust().map(|trust| trust.listed).unwrap_or_default();
        let chains =
            Vec::from_iter(keys.iter().filter_map(|key| Some((&key.cert[0], Expiry::of(&key.cert, &trusted)?))));
        let until = |certificate| names::validity(certificate).map(|(_, until)| until);
        let is_renewed =
            |old| chains.iter().any(|(new, _)| until(*new) > until(old) && check_names(new, old, false, false).is_ok());
        let current = chains.iter().filter(|(own, _)| !is_renewed(*own));
        current.map(|(_, expiry)| expiry).min_by_key(|expiry| expiry.expires_s).cloned()
    }

    /// Checks that `new`, the certificates of these settings, keep the subjects and the hosts of `old`, unless a setting allows
    /// the change.
    pub(super) fn check_names(&self, new: &[CertificateDer<'_>], old: &[CertificateDer<'_>]) -> Result<(), TlsError> {
        check_successors(new, old, self.is_set(DN_CHANGES), self.is_set(SAN_CHANGES))
    }

    fn get(&self, name: &str) -> Option<&str> {
        self.values.get(name).map(String::as_str).filter(|value| !value.is_empty())
    }

    fn is_set(&self, name: &str) -> bool {
        self.get(name).is_some_and(|value| value.eq_ignore_ascii_case("true"))
    }

    /// The bytes of the file that a setting names.
    fn file(&self, setting: &str) -> Option<(String, Result<&[u8], TlsError>)> {
        let path = self.get(setting)?;
        let place = format!("{setting}={path}");
        let bytes = match self.files.get(setting) {
            Some(Ok(bytes)) => Ok(bytes.as_slice()),
            Some(Err(error)) => Err(StoreError::Unreadable(error.clone())),
            None => Err(StoreError::Unreadable("it was not read".to_owned())),
        };
        Some((place.clone(), bytes.map_err(|fault| TlsError::Store { place, fault })))
    }

    fn identities(&self) -> Result<Option<(String, Vec<Identity>)>, TlsError> {
        let (password, key_password) = (self.get("ssl.keystore.password"), self.get("ssl.key.password"));
        let (place, identity) = match (self.get(KEY), self.get(CHAIN), self.file(KEYSTORE)) {
            (None, None, None) => return Ok(None),
            (None, None, Some((place, bytes))) => (place, Identity::from_store(bytes?, password, key_password)),
            (Some(key), Some(chain), None) => (
                KEY.to_owned(),
                Identity::from_pem(chain.as_bytes(), key.as_bytes(), key_password).map(|only| vec![only]),
            ),
            (Some(_), None, _) => (CHAIN.to_owned(), Err(StoreError::NoCertificate)),
            (None, Some(_), _) => (KEY.to_owned(), Err(StoreError::NoKey)),
            (Some(_), Some(_), Some((place, _))) => {
                let reason = format!("{KEY} is also set: remove one of them");
                return Err(TlsError::Setting {
                    setting: KEYSTORE,
                    value: place.replace(&format!("{KEYSTORE}="), ""),
                    reason,
                });
            }
        };
        identity.map(|identity| Some((place.clone(), identity))).map_err(|fault| TlsError::Store { place, fault })
    }

    /// The usable keys, and why the others are skipped; none without a keystore. Fails if no key is usable.
    fn keys(&self) -> Result<Option<(Keys, Vec<TlsError>)>, TlsError> {
        let Some((place, identities)) = self.identities()? else { return Ok(None) };
        let (mut keys, mut skipped) = (Vec::new(), Vec::new());
        for identity in &identities {
            match signing::load(identity) {
                Ok(key) => keys.push(Arc::new(key)),
                Err(Unusable::Mismatch) => skipped.push(TlsError::Mismatch(place.clone())),
                Err(Unusable::Store(fault)) => skipped.push(TlsError::Store { place: place.clone(), fault }),
            }
        }
        if keys.is_empty() {
            return Err(skipped.into_iter().next().unwrap_or(TlsError::NoKey));
        }
        Ok(Some((Keys(keys), skipped)))
    }

    /// Whether client certificates are requested without a truststore. The system's CAs are no default for them, because
    /// they issue certificates to the public.
    fn lacks_client_truststore(&self) -> bool {
        let has_truststore = self.get(TRUSTSTORE).is_some() || self.get(TRUSTED).is_some();
        self.get(CLIENT_AUTH).is_some_and(|word| word != "none") && !has_truststore && !self.trusts_no_peer
    }

    /// The truststore or, without one, the CAs of this machine: the only files that this crate reads.
    fn trust(&self) -> Result<Trust, TlsError> {
        if self.trusts_no_peer {
            return Ok(Trust::new(Vec::new(), Revocations::default()));
        }
        let password = self.get("ssl.truststore.password");
        let (place, listed) = match (self.get(TRUSTED), self.file(TRUSTSTORE)) {
            (Some(text), _) => (TRUSTED.to_owned(), store::trusted(text.as_bytes(), None)),
            (None, Some((place, bytes))) => (place, store::trusted(bytes?, password)),
            (None, None) => return self.with_revocations(rustls_native_certs::load_native_certs().certs),
        };
        let trust = self.with_revocations(listed.map_err(|fault| TlsError::Store { place: place.clone(), fault })?)?;
        if trust.is_empty() {
            return Err(TlsError::Store { place, fault: StoreError::NoCertificate });
        }
        Ok(trust)
    }

    fn with_revocations(&self, listed: Vec<CertificateDer<'static>>) -> Result<Trust, TlsError> {
        let Some((place, bytes)) = self.file(CRL) else { return Ok(Trust::new(listed, Revocations::default())) };
        let revoked = Revocations::parse(bytes?, &listed).map_err(|fault| TlsError::Store { place, fault })?;
        Ok(Trust::new(listed, revoked))
    }

    /// For a listener.
    ///
    /// # Errors
    /// There is no key, or something that cannot be used.
    pub fn server(&self) -> Result<Server, TlsError> {
        let provider = suites::provider(self.get("ssl.cipher.suites"))?;
        let protocols = suites::protocols(self.get("ssl.enabled.protocols"))?;
        let (keys, skipped) = self.keys()?.ok_or(TlsError::NoKey)?;
        let keys = Arc::new(keys);
        let verifier: Arc<dyn ClientCertVerifier> = match self.get(CLIENT_AUTH).unwrap_or("none") {
            "none" => WebPkiClientVerifier::no_client_auth(),
            word if self.lacks_client_truststore() => {
                let reason = format!(
                    "client certificates need a truststore: set {TRUSTSTORE} to a file with the CAs that issue them. To \
                     accept the certificates of all public CAs, name the system's bundle there"
                );
                return Err(TlsError::Setting { setting: CLIENT_AUTH, value: word.to_owned(), reason });
            }
            word => Arc::new(Clients { trust: self.trust()?, is_required: word == "required" }),
        };
        let text = self.get(RULES).unwrap_or("DEFAULT");
        let unread = |reason| TlsError::Setting { setting: RULES, value: text.to_owned(), reason };
        let rules = Rules::parse(text).map_err(unread)?;
        let config = |provider: Arc<CryptoProvider>| -> Result<Arc<ServerConfig>, TlsError> {
            let builder = ServerConfig::builder_with_provider(provider).with_protocol_versions(&protocols);
            let builder = builder.map_err(|error| TlsError::Rustls(error.to_string()))?;
            let mut config = builder.with_client_cert_verifier(verifier.clone()).with_cert_resolver(keys.clone());
            if verifier.offer_client_auth() {
                // A resumed session skips certificate validation, and would outlive the client's certificate.
                config.session_storage = Arc::new(NoServerSessionStorage {});
                config.send_tls13_tickets = 0;
            }
            Ok(Arc::new(config))
        };
        Ok(Server {
            quick: config(Arc::new(suites::without_slow_group(&provider)))?,
            config: config(provider)?,
            skipped,
            rules,
        })
    }

    /// For who dials. It says who it is if there is a key.
    ///
    /// # Errors
    /// Something that cannot be used.
    pub fn dialer(&self) -> Result<Dialer, TlsError> {
        // Only the empty text switches it off: where nothing is said, hosts are checked.
        self.dialer_with(self.values.get("ssl.endpoint.identification.algorithm").is_none_or(|value| !value.is_empty()))
    }

    pub(super) fn dialer_with(&self, checks_host: bool) -> Result<Dialer, TlsError> {
        let provider = suites::provider(self.get("ssl.cipher.suites"))?;
        let protocols = suites::protocols(self.get("ssl.enabled.protocols"))?;
        let servers = Arc::new(Servers { trust: self.trust()?, checks_host });
        let builder = ClientConfig::builder_with_provider(provider).with_protocol_versions(&protocols);
        let builder = builder.map_err(|error| TlsError::Rustls(error.to_string()))?;
        let builder = builder.dangerous().with_custom_certificate_verifier(servers);
        let mut config = match self.keys()? {
            None => builder.with_no_client_auth(),
            Some((keys, _)) => builder.with_client_cert_resolver(Arc::new(keys)),
        };
        // A resumed session would outlive the server's certificate.
        config.resumption = Resumption::disabled();
        Ok(Dialer { config: Arc::new(config) })
    }
}

impl Server {
    /// For a client that says hello so. One that knows a quick way to agree on keys goes it.
    pub fn config_for(&self, hello: &ClientHello<'_>) -> Arc<ServerConfig> {
        let mut quick = self.quick.crypto_provider().kx_groups.iter();
        let is_quick = hello.named_groups().is_some_and(|known| quick.any(|group| known.contains(&group.name())));
        if is_quick { self.quick.clone() } else { self.config.clone() }
    }

    /// Who a client is, by its certificate.
    ///
    /// # Errors
    /// No rule fits it.
    pub fn principal(&self, certificate: &CertificateDer<'_>) -> Result<Principal, NoRule> {
        self.rules.principal(certificate)
    }

    /// Why keys of the keystore are not used, if it has unusable ones among others.
    pub fn skipped_keys(&self) -> &[TlsError] {
        &self.skipped
    }
}

/// Each old certificate needs a successor, and no subject may be added: with mutual TLS it could become the node's principal.
fn check_successors(
    new: &[CertificateDer<'_>],
    old: &[CertificateDer<'_>],
    may_rename: bool,
    may_lose_hosts: bool,
) -> Result<(), TlsError> {
    let kept = old
        .iter()
        .map(|old| new.iter().map(|new| check_names(new, old, may_rename, may_lose_hosts)).reduce(Result::or));
    let added = new.iter().map(|new| old.iter().map(|old| check_names(new, old, may_rename, true)).reduce(Result::or));
    kept.chain(added).flatten().collect()
}

fn check_names(
    certificate: &CertificateDer<'_>,
    before: &CertificateDer<'_>,
    may_rename: bool,
    may_lose_hosts: bool,
) -> Result<(), TlsError> {
    let (new, old) = (names::subject(certificate).unwrap_or_default(), names::subject(before).unwrap_or_default());
    if !may_rename && !new.eq_ignore_ascii_case(&old) {
        return Err(TlsError::Other { new, old, setting: DN_CHANGES });
    }
    let (new, old) = (names::alternative_names(certificate), names::alternative_names(before));
    if !may_lose_hosts && !old.iter().all(|name| new.contains(name)) {
        let (new, old) = (format!("{new:?}"), format!("{old:?}"));
        return Err(TlsError::Other { new, old, setting: SAN_CHANGES });
    }
    Ok(())
}

#[cfg(test)]
mod tests;
