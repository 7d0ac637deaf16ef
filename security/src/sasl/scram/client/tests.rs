#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use super::super::server::Hello;
use super::super::{Credential, random_bytes};
use super::*;

fn exchange(hash: Hash, name: &str, password: &str) -> Result<(), String> {
    let credential = Credential::of_password(hash, "geheim".as_bytes(), random_bytes(16), 4096);
    let (greeted, first) = greet(hash, name, &password.into(), false, "abc");
    let hello = Hello::parse(&first).unwrap();
    assert_eq!(hello.name, name);
    let (challenged, challenge) = hello.challenge(hash, credential, "def");
    let (proven, proof) = greeted.prove(&challenge)?;
    let answer = challenged.finish(&proof).map_err(|refusal| refusal.why)?;
    proven.check(&answer)
}

#[test]
fn both_sides_agree_with_both_hashes() {
    for hash in [Hash::Sha256, Hash::Sha512] {
        assert_eq!(exchange(hash, "a=b,c", "geheim"), Ok(()));
        assert_eq!(exchange(hash, "alice", "falsch"), Err("unknown user or wrong password".to_owned()));
    }
}

#[test]
fn a_server_that_asks_for_too_little_or_does_not_know_the_user_is_refused() {
    let greeted = || greet(Hash::Sha256, "alice", &"geheim".into(), false, "abc").0;
    for challenge in ["r=abcdef,s=AAAA,i=1", "r=abcdef,s=AAAA,i=2000000000", "r=abc,s=AAAA,i=4096", "r=xabcdef", ""] {
        assert!(greeted().prove(challenge.as_bytes()).is_err(), "{challenge}");
    }
    let proven = || greeted().prove(b"r=abcdef,s=AAAA,i=4096").unwrap().0;
    for answer in ["", "v=", "v=AAAA", "e=other-error"] {
        assert!(proven().check(answer.as_bytes()).is_err(), "{answer}");
    }
}
