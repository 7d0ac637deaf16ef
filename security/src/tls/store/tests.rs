//! The stores in `stores/` are keytool's: the key of `CN=alice`, with the store's password or, in JKS, one of its own.

use super::*;
use crate::tls::testing::{first_key, generated};

const STORE: Option<&str> = Some("storepass");
const KEY: Option<&str> = Some("keypass1");
const TRUST: Option<&str> = Some("trustpass");
const JKS: &[u8] = include_bytes!("../../../tests/fixtures/tls/k.jks");
const PKCS12: &[u8] = include_bytes!("../../../tests/fixtures/tls/k.p12");
const CERTIFICATE: &[u8] = include_bytes!("../../../tests/fixtures/tls/certificate.pem");
const ENCRYPTED: &[u8] = include_bytes!("../../../tests/fixtures/tls/encrypted-key.pem");
/// By `openssl pkcs8 -topk8 -v1 PBE-SHA1-3DES`.
const AS_IN_PKCS12: &[u8] = include_bytes!("../../../tests/fixtures/tls/encrypted-as-in-pkcs12.pem");
/// By `openssl pkcs8 -topk8 -v1 PBE-MD5-DES`.
const BY_DES: &[u8] = b"-----BEGIN ENCRYPTED PRIVATE KEY-----
MGcwGwYJKoZIhvcNAQUDMA4ECMlitwOzU5aZAgIIAARI5o5pz/3zfr1U0xet+NTl
YYESIrdh2A/Ds+G4tyBcvpwsQCwG7f0iHxmo1+2D3SslIPZ+SrFv2OmVkY+pY61k
rVN7V3Tnoeke
-----END ENCRYPTED PRIVATE KEY-----";

#[test]
fn one_key_and_its_certificate_come_out_of_every_kind_of_keystore() {
    let pem = Identity::from_pem(CERTIFICATE, ENCRYPTED, KEY).unwrap();
    let one_file = [ENCRYPTED, CERTIFICATE].concat();
    let one_line = String::from_utf8(one_file.clone()).unwrap().replace('\n', " ");
    for (store, password, key_password) in
        [(JKS, STORE, KEY), (PKCS12, STORE, None), (&one_file, None, KEY), (one_line.as_bytes(), None, KEY)]
    {
        let found = first_key(store, password, key_password).unwrap();
        assert_eq!(found.chain, pem.chain);
        assert_eq!(found.key.secret_der(), pem.key.secret_der());
        crate::tls::cryptography().key_provider.load_private_key(found.key).unwrap();
    }
}

#[test]
fn a_key_is_read_that_is_encrypted_as_java_17_reads_it() {
    let [newer, older] = [ENCRYPTED, AS_IN_PKCS12].map(|key| Identity::from_pem(CERTIFICATE, key, KEY).unwrap().key);
    assert_eq!(newer, older);
    let wrong = Identity::from_pem(CERTIFICATE, AS_IN_PKCS12, Some("wrong")).unwrap_err();
    assert_eq!(wrong, StoreError::WrongPassword("ssl.key.password"));
    let unread = Identity::from_pem(CERTIFICATE, BY_DES, KEY).unwrap_err();
    assert!(matches!(unread, StoreError::Encryption(_)), "{unread}");
}

#[test]
fn truststores_of_every_kind_list_the_same_certificate() {
    let expected = trusted(CERTIFICATE, None).unwrap();
    for (store, password) in [
        (&include_bytes!("../../../tests/fixtures/tls/t.jks")[..], TRUST),
        (include_bytes!("../../../tests/fixtures/tls/t.jks"), None),
        (include_bytes!("../../../tests/fixtures/tls/t.p12"), TRUST),
        (JKS, STORE),
        (PKCS12, STORE),
    ] {
        assert_eq!(trusted(store, password).unwrap(), expected);
    }
}

#[test]
fn a_password_that_is_wrong_or_missing_is_told_with_its_setting() {
    let wrong = Some("wrong");
    for (store, password, key_password, expected) in [
        (JKS, wrong, KEY, StoreError::WrongPassword("ssl.keystore.password")),
        (JKS, STORE, wrong, StoreError::WrongPassword("ssl.key.password")),
        (JKS, None, KEY, StoreError::NoPassword("ssl.keystore.password")),
        (PKCS12, wrong, None, StoreError::WrongPassword("ssl.keystore.password")),
        (ENCRYPTED, None, wrong, StoreError::WrongPassword("ssl.key.password")),
        (ENCRYPTED, None, None, StoreError::NoPassword("ssl.key.password")),
        (CERTIFICATE, None, None, StoreError::NoKey),
        (b"hello", None, None, StoreError::Unknown),
    ] {
        assert_eq!(first_key(store, password, key_password).unwrap_err(), expected);
    }
    let of_trust = StoreError::WrongPassword("ssl.truststore.password");
    assert_eq!(trusted(include_bytes!("../../../tests/fixtures/tls/t.jks"), wrong), Err(of_trust.clone()));
    assert_eq!(trusted(include_bytes!("../../../tests/fixtures/tls/t.p12"), wrong), Err(of_trust));
}

#[test]
fn empty_password_may_be_set_or_omitted() {
    for store in [generated!("empty-password.p12"), generated!("empty-password.pem")] {
        let [omitted, set] = [None, Some("")].map(|password| first_key(store, password, password).unwrap());
        assert_eq!((omitted.chain, omitted.key), (set.chain, set.key));
    }
    assert_eq!(first_key(PKCS12, None, None).unwrap_err(), StoreError::NoPassword("ssl.keystore.password"));
}

#[test]
fn a_store_that_is_cut_off_anywhere_is_refused() {
    for store in [JKS, PKCS12, CERTIFICATE] {
        for len in 0..store.len() - 1 {
            // The rest of a text may be a whole certificate.
            let _ = trusted(&store[..len], None);
            assert!(first_key(&store[..len], STORE, KEY).is_err(), "{len}");
        }
    }
}
