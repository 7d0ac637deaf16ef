#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use jsonwebtoken::{EncodingKey, Header};
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair};
use serde_json::json;

use super::*;

const NOW: i64 = 1_700_000_000_000;

/// Who signs: the key, and the set with its public half.
fn signer(kid: &str) -> (EncodingKey, Value) {
    let random = SystemRandom::new();
    let pkcs8 = EcdsaKeyPair::generate_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, &random).unwrap();
    let pair = EcdsaKeyPair::from_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, pkcs8.as_ref(), &random).unwrap();
    let point = pair.public_key().as_ref();
    let (x, y) = (BASE64_URL_SAFE_NO_PAD.encode(&point[1..33]), BASE64_URL_SAFE_NO_PAD.encode(&point[33..]));
    let key = json!({"kty": "EC", "crv": "P-256", "alg": "ES256", "use": "sig", "kid": kid, "x": x, "y": y});
    (EncodingKey::from_ec_der(pkcs8.as_ref()), key)
}

fn set(keys: &[&Value]) -> Keys {
    let unknown = json!({"kty": "RSA", "alg": "of tomorrow", "n": "AQAB", "e": "AQAB"});
    let secret = json!({"kty": "oct", "k": "c2VjcmV0", "alg": "HS256"});
    let keys: Vec<&Value> = keys.iter().copied().chain([&unknown, &secret]).collect();
    Keys::parse(json!({ "keys": keys }).to_string().as_bytes()).unwrap()
}

fn sign(key: &EncodingKey, kid: Option<&str>, claims: &Value) -> String {
    let header = Header { kid: kid.map(str::to_owned), ..Header::new(Algorithm::ES256) };
    jsonwebtoken::encode(&header, claims, key).unwrap()
}

fn rules() -> Rules {
    Rules {
        audience: vec!["kafka".to_owned()],
        issuer: Some("https://issuer".to_owned()),
        skew_ms: 30_000,
        scope_claim: "scope".to_owned(),
        name_claim: "sub".to_owned(),
    }
}

fn claims() -> Value {
    let (issued, until) = (NOW / 1000 - 10, NOW / 1000 + 60);
    json!({"sub": "alice", "iss": "https://issuer", "aud": ["x", "kafka"], "iat": issued, "exp": until, "scope": "a b"})
}

#[test]
fn a_signed_token_names_its_user_until_it_expires() {
    let ((key, public), (_, other)) = (signer("one"), signer("two"));
    let keys = set(&[&other, &public]);
    for kid in [Some("one"), None] {
        let token = rules().check(&sign(&key, kid, &claims()), &keys, NOW);
        assert_eq!(token, Ok(Token { name: "alice".to_owned(), until_ms: NOW + 60_000 }));
    }
    // The clocks may be half a minute apart.
    assert!(rules().check(&sign(&key, None, &claims()), &keys, NOW + 89_000).is_ok());
    assert_eq!(
        rules().check(&sign(&key, None, &claims()), &keys, NOW + 90_000),
        Err(Invalid::Other("it has expired".into()))
    );
}

#[test]
fn each_claim_that_is_wrong_or_missing_refuses_a_token() {
    let (key, public) = signer("one");
    let keys = set(&[&public]);
    let later = NOW / 1000 + 40;
    for (name, value) in [
        ("sub", Value::Null),
        ("sub", json!(" ")),
        ("iss", json!("https://other")),
        ("aud", json!("other")),
        ("aud", Value::Null),
        ("iat", Value::Null),
        ("exp", json!("soon")),
        ("exp", json!(-1)),
        ("nbf", json!(later)),
        ("scope", json!(["a", "a"])),
    ] {
        let mut claims = claims();
        claims.as_object_mut().unwrap().insert(name.to_owned(), value.clone());
        assert!(rules().check(&sign(&key, None, &claims), &keys, NOW).is_err(), "{name}={value}");
    }
    let any = Rules { audience: Vec::new(), ..rules() };
    assert!(any.check(&sign(&key, None, &claims()), &keys, NOW).is_err(), "an audience that nobody expects");
}

#[test]
fn the_names_of_claims_and_how_far_clocks_may_be_apart_are_those_of_the_rules() {
    let (key, public) = signer("one");
    let keys = set(&[&public]);
    let own = Rules { name_claim: "email".to_owned(), scope_claim: "scp".to_owned(), skew_ms: 5_000, ..rules() };
    let mut claims = claims();
    claims["email"] = json!("alice@here");
    let check = |claims: &Value, now_ms| own.check(&sign(&key, None, claims), &keys, now_ms);
    assert_eq!(check(&claims, NOW).unwrap().name, "alice@here");
    assert!(check(&claims, NOW + 64_000).is_ok() && check(&claims, NOW + 65_000).is_err());
    claims["scp"] = json!(["a", "a"]);
    assert!(check(&claims, NOW).is_err());
}

#[test]
fn who_has_no_key_of_the_set_cannot_make_a_token() {
    let ((key, public), (stranger, _)) = (signer("one"), signer("two"));
    let keys = set(&[&public]);
    let wrong = rules().check(&sign(&stranger, Some("one"), &claims()), &keys, NOW);
    assert_eq!(wrong, Err(Invalid::Other("its signature is invalid".to_owned())));
    let unknown = rules().check(&sign(&stranger, Some("two"), &claims()), &keys, NOW);
    assert_eq!(unknown, Err(Invalid::UnknownKey(Some("two".to_owned()))));
    // With the secret key that somebody has put into a public set.
    let header = Header::new(Algorithm::HS256);
    let token = jsonwebtoken::encode(&header, &claims(), &EncodingKey::from_secret(b"secret").unwrap()).unwrap();
    assert!(rules().check(&token, &keys, NOW).is_err());
    let good = sign(&key, None, &claims());
    for end in 0..good.len() {
        assert!(rules().check(&good[..end], &keys, NOW).is_err(), "{end}");
    }
    assert!(rules().check(&unsigned("none", &claims()), &keys, NOW).is_err());
}

fn unsigned(algorithm: &str, claims: &Value) -> String {
    let part = |value: &Value| BASE64_URL_SAFE_NO_PAD.encode(value.to_string());
    format!("{}.{}.", part(&json!({ "alg": algorithm })), part(claims))
}

#[test]
fn an_unsigned_token_is_taken_only_where_it_says_so() {
    let rules = Unsecured {
        name_claim: "sub".to_owned(),
        scope_claim: "scope".to_owned(),
        required_scope: vec!["a".to_owned()],
        skew_ms: 0,
    };
    assert_eq!(rules.check(&unsigned("none", &claims()), NOW).unwrap().name, "alice");
    assert!(rules.check(&unsigned("none", &claims()), NOW + 60_000).is_err());
    assert!(rules.check(&unsigned("RS256", &claims()), NOW).is_err());
    assert!(rules.check(&(unsigned("none", &claims()) + "x"), NOW).is_err());
    let strict = Unsecured { required_scope: vec!["c".to_owned()], ..rules };
    assert_eq!(strict.check(&unsigned("none", &claims()), NOW), Err(Invalid::Scope));
}

#[test]
fn what_is_no_set_of_keys_says_why() {
    for text in ["", "{}", "{\"keys\":[]}", "{\"keys\":[{\"kty\":\"oct\",\"k\":\"AA\"}]}"] {
        assert!(Keys::parse(text.as_bytes()).is_err(), "{text}");
    }
}

#[test]
fn critical_header_extension_is_rejected_by_name() {
    let (key, public) = signer("one");
    let check = |header: Value| {
        let message = [header, claims()].map(|part| BASE64_URL_SAFE_NO_PAD.encode(part.to_string())).join(".");
        let signature = jsonwebtoken::crypto::sign(message.as_bytes(), &key, Algorithm::ES256).unwrap();
        rules().check(&format!("{message}.{signature}"), &set(&[&public]), NOW).map_err(|error| error.to_string())
    };
    check(json!({"alg": "ES256", "tenant": "a"})).unwrap();
    assert!(check(json!({"alg": "ES256", "tenant": "a", "crit": ["tenant"]})).unwrap_err().contains("(crit)"));
}

fn signed_with(algorithm: &str, sign: impl Fn(&[u8]) -> Vec<u8>) -> String {
    let token = unsigned(algorithm, &claims());
    let signature = BASE64_URL_SAFE_NO_PAD.encode(sign(token.trim_end_matches('.').as_bytes()));
    token + &signature
}

#[test]
fn rsa_modulus_may_have_a_leading_zero_padding_or_the_standard_alphabet() {
    use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE};
    use pkcs8::der::Decode;

    let keystore = include_bytes!("../../../tests/fixtures/tls/generated/key-pss.pem");
    let key = crate::tls::testing::first_key(keystore, None, None).unwrap().key;
    let key = pkcs8::PrivateKeyInfoRef::from_der(key.secret_der()).unwrap().private_key;
    let pair = ring::rsa::KeyPair::from_der(key.as_bytes()).unwrap();
    let token = signed_with("RS256", |message| {
        let mut signature = vec![0; 256];
        pair.sign(&ring::signature::RSA_PKCS1_SHA256, &SystemRandom::new(), message, &mut signature).unwrap();
        signature
    });
    let check = |n: String| rules().check(&token, &set(&[&json!({"kty": "RSA", "n": n, "e": "AAEAAQ=="})]), NOW);
    let modulus = ring::rsa::PublicKeyComponents::<Vec<u8>>::from(pair.public()).n;
    for modulus in [modulus.clone(), [&[0], &modulus[..]].concat()] {
        for engine in [BASE64_URL_SAFE_NO_PAD, BASE64_URL_SAFE, BASE64_STANDARD] {
            check(engine.encode(&modulus)).unwrap();
        }
    }
    assert!(check(BASE64_URL_SAFE.encode(&modulus[..128])).unwrap_err().to_string().contains("too weak"));
}

#[test]
fn a_correct_signature_of_a_weak_rsa_key_is_rejected() {
    // Signed by OpenSSL, with a key of 1,024 bits.
    let modulus = "lRwXNu9bTzyMpYQ94Gc1yGgW6A_LS70taGh6wrwnDlTa05Zkh7h0kS8VLuVjoW19WPHShDj_kRMhOMK_nnPSViXnY4\
                   RlredqBf1l1IAcRGno6o6aa6ZM3ITd0g0rQtiTGvECVF0_T-oQdnsfLNyAfB9acaSBfGdXSh36GScYbnc";
    let token = "eyJhbGciOiJSUzI1NiJ9.e30.LoKDhhvM49bZj_hoP66pO8j8exC-99ulVI5c_yaNWWfGBS9KRhnMsy72ypHM0oQSqexxUv06OFW\
                 VAD_-kljwi1HyqZTKE1ymxMaKxW_WoPorDdO9MOeHvJpO6xQvS1W0WK3d0RlPi25XVxjLjo3RG-e_UacvRiK_LAL3m9zaABo";
    let keys = set(&[&json!({"kty": "RSA", "e": "AQAB", "n": modulus})]);
    assert!(keys.open(token).unwrap_err().to_string().contains("too weak"));
}

#[test]
fn es512_tokens_are_verified() {
    use p521::ecdsa::signature::Signer;
    use p521::ecdsa::{Signature, SigningKey};

    let key = SigningKey::from_slice(&[7; 65]).unwrap();
    let point = key.verifying_key().to_sec1_point(false);
    // As Java writes a number: with a sign byte.
    let [x, y] = [1..67, 67..133].map(|range| BASE64_URL_SAFE_NO_PAD.encode([&[0], &point.as_bytes()[range]].concat()));
    let keys = set(&[&json!({"kty": "EC", "crv": "P-521", "alg": "ES512", "x": x, "y": y})]);
    let sign = |message: &[u8]| Signer::<Signature>::sign(&key, message).to_bytes().to_vec();
    let token = signed_with("ES512", sign);
    assert_eq!(rules().check(&token, &keys, NOW).unwrap().name, "alice");
    assert_eq!(rules().check(&signed_with("ES512", |_| sign(b"other")), &keys, NOW), Err(other(BAD_SIGNATURE)));
    assert_eq!(rules().check(&token, &set(&[&signer("one").1]), NOW), Err(Invalid::UnknownKey(None)));
}
