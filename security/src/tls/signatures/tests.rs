use super::*;
use crate::tls::testing::{assert_rejected, first_key, generated, in_both_roles};
use crate::tls::{Identity, pem};

const CAS: &[u8] = generated!("cas.pem");
const TLS_12: &[(&str, &str)] = &[("ssl.enabled.protocols", "TLSv1.2")];

#[test]
fn cas_may_sign_with_p521_sha512_and_pss() {
    for (index, keystore) in [
        generated!("by-p256-sha512.pem"),
        generated!("by-p384-sha512.pem"),
        generated!("by-p521.pem"),
        generated!("by-pss-long-salt.pem"),
        generated!("by-pss-key.pem"),
    ]
    .into_iter()
    .enumerate()
    {
        assert_eq!(in_both_roles(keystore, CAS, &[]), [Ok(()), Ok(())], "{index}");
        let chain = pem::certificates(keystore).unwrap();
        let [own, ca] = [0, 1].map(|index| Certificate::parse(&chain[index]).unwrap());
        let (mut message, mut signature) = (own.signed.message.to_vec(), own.signed.signature.to_vec());
        message[40] ^= 1;
        signature[40] ^= 1;
        assert!(!is_signed_by(&Signed { message: &message, ..own.signed }, ca.key), "{index}");
        assert!(!is_signed_by(&Signed { signature: &signature, ..own.signed }, ca.key), "{index}");
    }
}

#[test]
fn p521_keys_sign_handshakes_of_both_versions() {
    for values in [&[], TLS_12] {
        assert_eq!(in_both_roles(generated!("key-p521.pem"), CAS, values), [Ok(()), Ok(())]);
    }
}

#[test]
fn pss_keys_sign_tls_13_handshakes() {
    for keystore in [generated!("key-pss.pem"), generated!("key-pss-sha384.pem")] {
        assert_eq!(in_both_roles(keystore, CAS, &[]), [Ok(()), Ok(())]);
    }
}

#[test]
fn key_of_another_certificate_is_a_mismatch() {
    let other = generated!("by-p521.pem");
    for (chain, key) in
        [(generated!("key-p521.pem"), other), (generated!("key-pss.pem"), generated!("key-pss-sha384.pem"))]
    {
        let loaded = crate::tls::signing::load(&Identity::from_pem(chain, key, None).unwrap());
        assert!(matches!(loaded, Err(crate::tls::signing::Unusable::Mismatch)));
    }
}

#[test]
fn weak_and_unsupported_algorithms_are_named() {
    for (keystore, reason) in [
        (generated!("by-sha1.pem"), "a signature with SHA-1 is too weak"),
        (generated!("by-pss-sha1.pem"), "a signature with SHA-1 is too weak"),
        (generated!("by-sha1-intermediate.pem"), "a signature with SHA-1 is too weak"),
        (generated!("by-rsa-1024.pem"), "an RSA key of 1024 bits is too weak"),
        (generated!("key-rsa-1024.pem"), "an RSA key of 1024 bits is too weak"),
        (generated!("key-secp256k1.pem"), "the elliptic curve of a key is not supported"),
    ] {
        for result in in_both_roles(keystore, CAS, &[]) {
            assert!(!format!("{result:?}").contains("corrupt"), "{result:?}");
            assert_rejected(result, reason);
        }
    }
}

#[test]
fn sha1_signature_of_a_listed_certificate_is_irrelevant() {
    for keystore in [generated!("by-sha1.pem"), generated!("by-sha1-intermediate.pem")] {
        assert_eq!(in_both_roles(keystore, keystore, &[]), [Ok(()), Ok(())]);
    }
}

#[test]
fn handshake_that_another_key_has_signed_is_rejected() {
    use rustls::sign::{CertifiedKey, SingleCertAndKey};

    use crate::tls::reload::handshake;
    use crate::tls::testing::stores;

    let load = |keystore| crate::tls::signing::load(&first_key(keystore, None, None).unwrap()).ok().unwrap();
    let ordinary = generated!("version-1.pem");
    let (other, pss) = (generated!("by-p521.pem"), [generated!("key-pss-sha384.pem"), generated!("key-pss.pem")]);
    for (values, chain, key) in [(TLS_12, ordinary, other), (&[], ordinary, other), (&[], pss[0], pss[1])] {
        let settings = stores(ordinary, CAS, values);
        let mut dialer = settings.dialer().unwrap();
        let mixed = SingleCertAndKey::from(CertifiedKey::new(load(chain).cert, load(key).key));
        Arc::make_mut(&mut dialer.config).client_auth_cert_resolver = Arc::new(mixed);
        let result = handshake(&settings.server().unwrap(), &dialer).map(drop);
        assert_eq!(result, Err(CertificateError::BadSignature.into()));
    }
}
