#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use std::sync::LazyLock;

use super::*;

/// The exchange of RFC 7677, section 3.
const FIRST: &[u8] = b"n,,n=user,r=rOprNGfwEbeRWgbNEkqO";
const SERVER_NONCE: &str = "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0";
const CHALLENGE: &str = "r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096";
const LAST: &str = "c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,\
                    p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=";
const PROOF: &str = "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=";

fn credential() -> Credential {
    static ONCE: LazyLock<Credential> = LazyLock::new(|| {
        Credential::of_password(Hash::Sha256, b"pencil", decode("W22ZaJ0SNY7soEsUEjb6gQ==").unwrap(), 4096)
    });
    ONCE.clone()
}

fn challenged(first: &[u8]) -> Challenged {
    Hello::parse(first).unwrap().challenge(Hash::Sha256, credential(), SERVER_NONCE).0
}

#[test]
fn the_exchange_of_the_rfc_holds() {
    let hello = Hello::parse(FIRST).unwrap();
    assert_eq!((&hello.name[..], hello.is_token), ("user", false));
    let (challenged, challenge) = hello.challenge(Hash::Sha256, credential(), SERVER_NONCE);
    assert_eq!(String::from_utf8(challenge).unwrap(), CHALLENGE);
    assert_eq!(String::from_utf8(challenged.finish(LAST.as_bytes()).unwrap()).unwrap(), PROOF);
}

#[test]
fn each_prefix_and_each_change_of_a_message_is_refused() {
    for end in 0..FIRST.len() - 20 {
        assert!(Hello::parse(&FIRST[..end]).is_err(), "{end}");
    }
    for end in 0..LAST.len() {
        assert!(challenged(FIRST).finish(&LAST.as_bytes()[..end]).is_err(), "{end}");
    }
    for at in 0..LAST.len() {
        let mut changed = LAST.as_bytes().to_vec();
        changed[at] ^= 1;
        assert!(challenged(FIRST).finish(&changed).is_err(), "{at}");
    }
}

#[test]
fn a_nonce_that_only_ends_as_ours_is_refused() {
    // CVE-2024-56128.
    let longer = LAST.replace("r=", "r=x");
    assert!(challenged(FIRST).finish(longer.as_bytes()).unwrap_err().why.contains("nonce that does not match"));
}

#[test]
fn the_repeated_nonce_of_old_librdkafka_is_named_to_the_client() {
    let repeated = LAST.replace("r=", "r=rOprNGfwEbeRWgbNEkqO");
    let refusal = challenged(FIRST).finish(repeated.as_bytes()).unwrap_err();
    assert!(refusal.told.unwrap().contains("librdkafka before 2.6.1"));
}

#[test]
fn channel_binding_and_what_must_be_understood_are_refused() {
    for first in ["p=tls-unique,,n=user,r=x", "n,,m=x,n=user,r=x", "n,a=eve,n=user,r=x", "n,,n=,r=x", "n,,n=a=b,r=x"] {
        assert!(Hello::parse(first.as_bytes()).is_err(), "{first}");
    }
    // The last message finds out an attacker that rewrites the first header to hide what the client can do.
    assert!(challenged(b"y,,n=user,r=rOprNGfwEbeRWgbNEkqO").finish(LAST.as_bytes()).is_err());
}

#[test]
fn a_token_says_that_it_is_one() {
    assert!(Hello::parse(b"n,,n=id,r=x,tokenauth=true").unwrap().is_token);
    assert!(!Hello::parse(b"n,,n=id,r=x,tokenauth=false").unwrap().is_token);
    assert!(Hello::parse(b"n,a=user,n=user,r=x").is_ok());
}

#[test]
fn who_does_not_exist_has_the_same_salt_each_time() {
    let like = Credential { salt: b"1abc2".to_vec(), ..credential() };
    let eve = made_up(Hash::Sha512, b"secret", "eve", &like);
    assert_eq!(eve.salt, made_up(Hash::Sha512, b"secret", "eve", &like).salt);
    assert_ne!(eve.salt, made_up(Hash::Sha512, b"secret", "eva", &like).salt);
    assert!(eve.salt.len() == 5 && eve.salt.iter().all(u8::is_ascii_alphanumeric));
    let long = Credential { salt: vec![0; 200], ..credential() };
    assert_eq!(made_up(Hash::Sha256, b"secret", "eve", &long).salt.len(), 200);
}

#[test]
fn a_name_keeps_its_look_while_others_come() {
    let mut looks = Looks::default();
    assert!(looks.choose(b"secret", "eve").is_none());
    looks.add(b"abcde", 4096);
    looks.add(b"fghij", 4096);
    assert_eq!(looks.0.len(), 1, "both look the same");
    looks.add(&[0; 32], 8192);
    let chosen = |looks: &Looks, name: &str| looks.choose(b"secret", name).unwrap().salt.len();
    let names: Vec<String> = (0..100).map(|at| format!("stranger-{at}")).collect();
    let before: Vec<usize> = names.iter().map(|name| chosen(&looks, name)).collect();
    assert!(before.contains(&5) && before.contains(&32));
    looks.add(&[0; 64], 4096);
    let is_kept = |(name, before): (&String, &usize)| [*before, 64].contains(&chosen(&looks, name));
    assert!(names.iter().zip(&before).all(is_kept));
}
