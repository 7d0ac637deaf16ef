use std::collections::BTreeMap;

use base64::prelude::{BASE64_STANDARD, Engine};
use x509_cert::der::{Encode, Tag};

use super::*;
use crate::client::JAAS;
use crate::tls::requested_keys::check;
use crate::tls::settings::KEY;
use crate::tls::store;
use crate::tls::testing::{assert_rejected, first_key};

fn sequence(parts: &[Vec<u8>]) -> Vec<u8> {
    AnyRef::new(Tag::Sequence, &parts.concat()).unwrap().to_der().unwrap()
}

fn block() -> Vec<u8> {
    AnyRef::new(Tag::OctetString, &[7; 16]).unwrap().to_der().unwrap()
}

fn oid(text: &str) -> Vec<u8> {
    ObjectIdentifier::new_unwrap(text).to_der().unwrap()
}

fn derivation(function: ObjectIdentifier, numbers: &[u64]) -> Vec<u8> {
    let numbers = numbers.iter().flat_map(|number| number.to_der().unwrap()).collect();
    sequence(&[function.to_der().unwrap(), sequence(&[block(), numbers])])
}

/// An `EncryptedPrivateKeyInfo` with PBES2 and AES.
fn key(function: ObjectIdentifier, numbers: &[u64]) -> Vec<u8> {
    let cipher = sequence(&[oid("2.16.840.1.101.3.4.1.42"), block()]);
    sequence(&[sequence(&[oid("1.2.840.113549.1.5.13"), sequence(&[derivation(function, numbers), cipher])]), block()])
}

fn as_pem(key: &[u8]) -> String {
    format!("-----BEGIN ENCRYPTED PRIVATE KEY----- {} -----END ENCRYPTED PRIVATE KEY-----", BASE64_STANDARD.encode(key))
}

#[test]
fn costly_key_is_rejected_only_if_a_request_adds_it() {
    for (key, reason) in [
        (key(PBKDF2, &[2_000_001]), "2000001 iterations"),
        (key(SCRYPT, &[1 << 17, 8, 1]), "128 MiB"),
        (key(SCRYPT, &[1 << 14, 8, 5]), "80 MiB"),
        (key(SCRYPT, &[1 << 63, 65_535, 65_535]), "the limit is 64 MiB"),
    ] {
        assert!(admit(&key).is_ok());
        let text = as_pem(&key);
        let module = format!("a.Module required ssl.keystore.key=\"{text}\";");
        for (name, value) in [(KEY, &text), ("listener.name.a.ssl.keystore.key", &text), (JAAS, &module)] {
            let requested = BTreeMap::from([(name.to_owned(), value.clone())]);
            assert_rejected(check(&requested, None).map_err(|error| error.to_string()), reason);
            assert_eq!(check(&requested, Some(&requested)), Ok(()));
        }
    }
}

#[test]
fn unusable_parameters_are_rejected_in_pem_and_in_pkcs12() {
    let triple_des = ObjectIdentifier::new_unwrap("1.2.840.113549.1.12.1.3");
    for (key, reason) in [
        (key(SCRYPT, &[0, 8, 1]), "N=0"),
        (sequence(&[derivation(triple_des, &[1 << 30]), block()]), "more than 1000000 iterations"),
    ] {
        assert_rejected(pem::decrypt(&key, "x").map_err(|error| error.to_string()), reason);
        let mut store = pem::pkcs12_with_key(&key).unwrap();
        if store[1] < 0x80 {
            // A store is recognized by the long form of its length.
            store.insert(1, 0x81);
        }
        assert_rejected(first_key(&store, Some("x"), None).map_err(|error| error.to_string()), reason);
        assert_rejected(store::trusted(&store, Some("x")).map_err(|error| error.to_string()), reason);
    }
}

#[test]
fn cost_at_the_limit_is_admitted_and_scrypt_runs_alone() {
    for key in [key(PBKDF2, &[2_000_000]), key(SCRYPT, &[1 << 16, 8, 1])] {
        assert_eq!(check_pem(as_pem(&key).as_bytes()), Ok(()));
    }
    assert!(admit(&key(PBKDF2, &[2_000_000])).unwrap().is_none());
    let turn = admit(&key(SCRYPT, &[1 << 16, 8, 1])).unwrap();
    assert!(turn.is_some() && SCRYPT_TURN.try_lock().is_err());
}
