//! Certificates and handshakes for the tests of this module.

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use rustls::pki_types::CertificateDer;

use super::reload::handshake;
use super::{Identity, Settings, StoreError, explain};

pub(super) type Ca = CertifiedIssuer<'static, KeyPair>;

/// A file that `tests/fixtures/tls/generate.sh` has created.
macro_rules! generated {
    ($name:literal) => {
        include_bytes!(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fixtures/tls/generated/", $name)).as_slice()
    };
}
pub(super) use generated;

/// The first key of a keystore.
pub(crate) fn first_key(
    store: &[u8],
    password: Option<&str>,
    key_password: Option<&str>,
) -> Result<Identity, StoreError> {
    Identity::from_store(store, password, key_password).map(|mut keys| keys.remove(0))
}

/// A certificate for `localhost` with this common name.
pub(super) fn named(name: &str) -> CertificateParams {
    let mut params = CertificateParams::new(["localhost".to_owned()]).unwrap();
    params.distinguished_name.push(DnType::CommonName, name);
    params
}

pub(super) fn named_ca(name: &str) -> CertificateParams {
    let mut params = named(name);
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params
}

pub(super) fn ca(name: &str) -> Ca {
    CertifiedIssuer::self_signed(named_ca(name), KeyPair::generate().unwrap()).unwrap()
}

/// A PEM keystore.
pub(super) fn issue(ca: &Ca, params: &CertificateParams) -> String {
    let key = KeyPair::generate().unwrap();
    key.serialize_pem() + &params.signed_by(&key, ca).unwrap().pem()
}

/// Settings with mutual TLS. Each file is given by the setting that names it.
pub(super) fn settings(files: &[(&str, &[u8])], values: &[(&str, &str)]) -> Settings {
    let paths = files.iter().map(|(name, _)| (*name, *name));
    let values = paths.chain([("ssl.client.auth", "required")]).chain(values.iter().copied());
    Settings::new(values, |path| Ok(files.iter().find(|(name, _)| *name == path).unwrap().1.to_vec()))
}

pub(super) fn stores(keystore: &[u8], truststore: &[u8], values: &[(&str, &str)]) -> Settings {
    settings(&[("ssl.keystore.location", keystore), ("ssl.truststore.location", truststore)], values)
}

/// The server's certificate, or the message of the first error.
pub(super) fn connect(client: &Settings, server: &Settings) -> Result<CertificateDer<'static>, String> {
    let server = server.server().map_err(|error| error.to_string())?;
    let client = handshake(&server, &client.dialer().map_err(|error| error.to_string())?);
    client.map(|client| client.peer_certificates().unwrap()[0].clone()).map_err(|error| explain(&error))
}

/// The results of using a keystore as a client and as a server. The peer has an ordinary certificate.
pub(super) fn in_both_roles(keystore: &[u8], truststore: &[u8], values: &[(&str, &str)]) -> [Result<(), String>; 2] {
    let ca = ca("of the peer");
    let own = stores(keystore, ca.pem().as_bytes(), values);
    let peer = stores(issue(&ca, &named("peer")).as_bytes(), truststore, values);
    [connect(&own, &peer).map(drop), connect(&peer, &own).map(drop)]
}

#[track_caller]
pub(super) fn assert_rejected<T: std::fmt::Debug>(result: Result<T, String>, reason: &str) {
    assert!(result.as_ref().is_err_and(|error| error.contains(reason)), "{reason}: {result:?}");
}

/// A self-signed certificate whose subject has these attributes.
pub(super) fn with_subject(attributes: &[(DnType, &str)]) -> CertificateDer<'static> {
    let mut params = CertificateParams::default();
    params.distinguished_name = rcgen::DistinguishedName::new();
    attributes.iter().for_each(|(kind, value)| params.distinguished_name.push(kind.clone(), *value));
    params.self_signed(&KeyPair::generate().unwrap()).unwrap().der().clone()
}
