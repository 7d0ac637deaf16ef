use x509_cert::der::Tagged;
use x509_cert::der::asn1::AnyRef;

use super::*;
use crate::tls::testing::{first_key, generated};
use crate::tls::{StoreError, x509};

const STORE: &[u8] = generated!("empty-password.p12");

fn definite(tag: u8, content: &[u8]) -> Vec<u8> {
    Value { tag, content: content.to_vec() }.to_der().unwrap()
}

fn indefinite(tag: u8, content: &[u8]) -> Vec<u8> {
    [&[tag, 0x80], content, &[0, 0]].concat()
}

fn in_pieces(tag: u8, string: &[u8]) -> Vec<u8> {
    indefinite(
        tag | CONSTRUCTED,
        &string.chunks(50).flat_map(|piece| definite(OCTET_STRING, piece)).collect::<Vec<_>>(),
    )
}

/// Uses BER wherever it is allowed; with `Payload::Converted` also in the payloads.
fn as_ber(value: AnyRef<'_>, payload: Payload) -> Vec<u8> {
    let tag = value.to_der().unwrap()[0];
    match AnyRef::from_der(value.value()) {
        Ok(inner) if tag == OCTET_STRING && payload == Payload::Converted && has_sequences(inner) => {
            in_pieces(tag, &as_ber(inner, payload))
        }
        _ if matches!(tag, OCTET_STRING | IMPLICIT_0) => in_pieces(tag, value.value()),
        _ if tag & CONSTRUCTED == 0 => definite(tag, value.value()),
        _ => {
            let elements = x509::elements(value.value()).unwrap();
            indefinite(tag, &elements.into_iter().flat_map(|element| as_ber(element, payload)).collect::<Vec<_>>())
        }
    }
}

fn has_sequences(value: AnyRef<'_>) -> bool {
    x509::elements(value.value()).is_some_and(|all| !all.is_empty() && all.iter().all(|it| it.tag() == Tag::Sequence))
}

fn key(store: &[u8], password: Option<&str>) -> Result<Vec<u8>, StoreError> {
    first_key(store, password, None).map(|found| [found.key.secret_der(), &found.chain[0]].concat())
}

#[test]
fn store_in_ber_has_the_same_key_and_certificate() {
    let mut without_mac = Pfx::from_der(STORE).unwrap();
    without_mac.mac_data = None;
    for (store, payload) in [(STORE, Payload::Kept), (&without_mac.to_der().unwrap(), Payload::Converted)] {
        let ber = as_ber(AnyRef::from_der(store).unwrap(), payload);
        assert_eq!(key(&ber, None).unwrap(), key(STORE, None).unwrap());
    }
}

#[test]
fn mac_of_a_store_in_ber_is_verified() {
    let store = AnyRef::from_der(STORE).unwrap();
    let wrong = Err(StoreError::WrongPassword("ssl.keystore.password"));
    assert_eq!(key(&as_ber(store, Payload::Kept), Some("wrong")), wrong);
    // The MAC is that of the payload in DER.
    assert!(matches!(open(&as_ber(store, Payload::Converted), ""), Err(Error::MacError(_))));
}

#[test]
fn truncated_or_deeply_nested_ber_is_rejected() {
    let ber = as_ber(AnyRef::from_der(STORE).unwrap(), Payload::Converted);
    for len in (0..ber.len()).step_by(7) {
        assert!(to_der(&ber[..len], Payload::Kept).is_err(), "{len}");
    }
    assert!(to_der(&[SEQUENCE, 0x80].repeat(100_000), Payload::Kept).is_err());
    assert!(to_der(&[[SEQUENCE, 0x89].as_slice(), &[0xff; 9]].concat(), Payload::Kept).is_err());
}

/// A store with the password `store`, whose key has the password `key`. Its salts are random.
fn with_two_passwords(original: &KeyStore) -> Pfx {
    let written = |password| {
        let writer = original.writer(password).encryption_iterations(1).mac_iterations(1);
        let store = Pfx::from_der(&writer.write().unwrap()).unwrap();
        (Vec::<Vec<Any>>::from_der(store.auth_safe.content.value()).unwrap(), store)
    };
    let ((mut parts, mut store), (mut keys, _)) = (written("store"), written("key"));
    parts.retain(|part| part[0].value() != DATA.as_bytes());
    keys.retain(|part| part[0].value() == DATA.as_bytes());
    store.auth_safe.content = Any::new(Tag::OctetString, [parts, keys].concat().to_der().unwrap()).unwrap();
    store
}

#[test]
fn key_opens_even_if_the_password_of_the_store_decrypts_it_with_valid_padding() {
    let original = open(STORE, "").unwrap();
    let bytes = std::iter::repeat_with(|| Pfx { mac_data: None, ..with_two_passwords(&original) }.to_der().unwrap())
        .take(20_000)
        .find(|bytes| matches!(open(bytes, "store"), Err(Error::InvalidPrivateKey)))
        .unwrap();
    first_key(&bytes, Some("store"), Some("key")).unwrap();
}

#[test]
fn key_may_have_another_password_than_the_store() {
    let mut store = with_two_passwords(&open(STORE, "").unwrap());
    let opened = |store: &Pfx, key_password| {
        first_key(&store.to_der().unwrap(), Some("store"), key_password).map(|found| found.key)
    };
    // The MAC is still that of the store with one password.
    assert_eq!(opened(&store, Some("key")), Err(StoreError::WrongPassword("ssl.keystore.password")));
    store.mac_data = None;
    assert_eq!(opened(&store, Some("key")).unwrap(), first_key(STORE, None, None).unwrap().key);
    let error = opened(&store, Some("wrong")).unwrap_err();
    assert_eq!(error, StoreError::WrongPassword("ssl.key.password"));
}
