use p12_keystore::{Certificate as Stored, KeyStore, KeyStoreEntry, PrivateKey, PrivateKeyChain};
use rcgen::{CertificateParams, SanType, date_time_ymd};

use super::*;
use crate::tls::reload::{Active, Usage};
use crate::tls::testing::{ca, connect, first_key, generated, issue, named, stores};
use crate::tls::{Identity, Settings, signing};

const PASSWORD: &[(&str, &str)] = &[("ssl.keystore.password", "secret")];

/// Settings whose PKCS12 keystore has the keys of these PEM keystores, in this order.
fn with_keys(keystores: &[&str], truststore: &str) -> Settings {
    let mut store = KeyStore::new();
    for (index, keystore) in keystores.iter().enumerate() {
        let Identity { chain, key } = identity(keystore);
        let (key, chain) = (PrivateKey::from_der(key.secret_der()).unwrap(), [Stored::from_der(&chain[0]).unwrap()]);
        let id = p12_keystore::LocalKeyId(vec![index as u8]);
        store.add_entry(&index.to_string(), KeyStoreEntry::PrivateKeyChain(PrivateKeyChain::new(id, key, chain)));
    }
    let store = store.writer("secret").encryption_iterations(1).mac_iterations(1).write().unwrap();
    stores(&store, truststore.as_bytes(), PASSWORD)
}

fn identity(keystore: &str) -> Identity {
    first_key(keystore.as_bytes(), None, None).unwrap()
}

fn expired() -> CertificateParams {
    let mut params = named("node");
    params.not_after = date_time_ymd(2020, 1, 1);
    params
}

fn for_other_host() -> CertificateParams {
    let mut params = named("node");
    params.subject_alt_names = vec![SanType::DnsName("other.test".try_into().unwrap())];
    params.not_after = date_time_ymd(2100, 1, 1);
    params
}

#[test]
fn server_presents_the_valid_certificate_for_the_requested_host() {
    let ca = ca("ca");
    let [other, old, good] = [for_other_host(), expired(), named("node")].map(|params| issue(&ca, &params));
    let server = with_keys(&[&other, &old, &good], &ca.pem());
    assert_eq!(connect(&with_keys(&[&good], &ca.pem()), &server).unwrap(), identity(&good).chain[0]);
    let (_, until) = names::validity(&identity(&other).chain[0]).unwrap();
    assert_eq!(server.first_expiry().unwrap().expires_s, until, "the next to renew");
}

#[test]
fn client_presents_the_certificate_of_a_ca_that_the_server_trusts() {
    let (ca, other) = (ca("ca"), ca("other"));
    let (untrusted, good) = (issue(&other, &named("node")), issue(&ca, &named("node")));
    let server = with_keys(&[&good], &ca.pem());
    connect(&with_keys(&[&untrusted, &good], &ca.pem()), &server).unwrap();
    connect(&with_keys(&[&untrusted], &ca.pem()), &server).unwrap_err();
}

#[test]
fn key_whose_algorithm_the_peer_supports_is_preferred() {
    let load = |keystore| Arc::new(signing::load(&first_key(keystore, None, None).unwrap()).ok().unwrap());
    let keys = Keys(vec![load(generated!("key-p521.pem")), load(generated!("version-1.pem"))]);
    for (index, scheme) in [(0, SignatureScheme::ECDSA_NISTP521_SHA512), (1, SignatureScheme::ECDSA_NISTP256_SHA256)] {
        assert_eq!(keys.choose(&[scheme], |_| false).unwrap().cert, keys.0[index].cert);
    }
}

#[test]
fn dsa_key_among_others_is_skipped_and_reported() {
    let node = stores(generated!("several.jks"), generated!("cas.pem"), PASSWORD);
    connect(&node, &node).unwrap();
    assert_eq!(node.certificates().unwrap().len(), 2);
    let server = node.server().unwrap();
    let [skipped] = server.skipped_keys() else { panic!("{:?}", server.skipped_keys()) };
    assert!(skipped.to_string().contains("a DSA key is not supported"), "{skipped}");
}

#[test]
fn reload_checks_every_key() {
    let ca = ca("ca");
    let [other, old, good, renewed, renamed] =
        [for_other_host(), expired(), named("node"), named("node"), named("renamed")].map(|params| issue(&ca, &params));
    let usage = Usage { accepts: true, connects: false };
    let active = Active::new(with_keys(&[&old, &good, &other], &ca.pem()), usage).unwrap();
    let rejected = |keystores: &[&str]| active.reload(&with_keys(keystores, &ca.pem()), 1_800_000_000).rejected;
    assert_eq!(rejected(&[&old, &renewed, &other]), None);
    assert!(rejected(&[&renewed]).unwrap().to_string().contains("ssl.allow.san.changes"));
    assert!(rejected(&[&renamed, &good, &other]).unwrap().to_string().contains("ssl.allow.dn.changes"));
    assert!(rejected(&[&issue(&ca, &expired()), &good, &other]).unwrap().to_string().contains("expired"));
}
