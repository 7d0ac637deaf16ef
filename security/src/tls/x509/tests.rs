#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use super::*;
use crate::tls::{pem, signatures};

#[test]
fn a_signature_covers_every_byte_of_a_certificate_without_extensions() {
    let certificate = |text: &[u8]| pem::certificates(text).unwrap().remove(0);
    let authority = certificate(include_bytes!("../../../tests/fixtures/tls/authority.pem"));
    let key = Certificate::parse(&authority).unwrap().key;
    let is_signed =
        |bytes: &[u8]| Certificate::parse(bytes).is_some_and(|own| signatures::is_signed_by(&own.signed, key));
    let own = certificate(include_bytes!("../../../tests/fixtures/tls/version-1.pem"));
    assert!(is_signed(&own));
    for at in 0..own.len() {
        let mut changed = own.to_vec();
        changed[at] ^= 1;
        assert!(!is_signed(&changed), "{at}");
    }
}

#[test]
fn trailing_bytes_and_non_minimal_lengths_are_rejected() {
    let own = pem::certificates(include_bytes!("../../../tests/fixtures/tls/version-1.pem")).unwrap().remove(0);
    assert!(Certificate::parse(&own).is_some());
    assert!(Certificate::parse(&[&own[..], &[0]].concat()).is_none());
    // The same length with a leading zero.
    assert!(Certificate::parse(&[&[own[0], own[1] + 1, 0], &own[2..]].concat()).is_none());
}
