#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use super::super::Hash;
use super::*;

fn parse(text: &str) -> Result<ScramUser, String> {
    super::parse(text).map(|(user, _)| user)
}

#[test]
fn kafkas_examples_are_read() {
    let user = parse("SCRAM-SHA-256=[name=alice,password=\"alice-secret\"]").unwrap();
    assert_eq!((&user.name[..], user.mechanism, user.credential.iterations), ("alice", Mechanism::ScramSha256, 4096));
    let salt = "MWx2NHBkbnc0ZndxN25vdGN4bTB5Y3VmYmUx";
    let salted = Hash::Sha512.salted_password(b"x", &decode(salt).unwrap(), 8192);
    let text = base64::Engine::encode(&base64::prelude::BASE64_STANDARD, salted);
    let one = parse(&format!("SCRAM-SHA-512=[name=a,iterations=8192,salt=\"{salt}\",saltedpassword=\"{text}\"]"));
    let same = parse(&format!("SCRAM-SHA-512=[name=a,iterations=8192,salt=\"{salt}\",password=x]"));
    assert_eq!(one.unwrap(), same.unwrap());
}

#[test]
fn what_cannot_be_a_user_is_refused_without_its_password() {
    for text in [
        "",
        "SCRAM-SHA-256",
        "PLAIN=[name=a,password=geheim]",
        "SCRAM-SHA-256=name=a,password=geheim",
        "SCRAM-SHA-256=[password=geheim]",
        "SCRAM-SHA-256=[name=a]",
        "SCRAM-SHA-256=[name=a,password=geheim,iterations=1]",
        "SCRAM-SHA-256=[name=a,password=geheim,iterations=16385]",
        "SCRAM-SHA-256=[name=a,saltedpassword=geheim]",
        "SCRAM-SHA-256=[name=a,password=geheim] SCRAM-SHA-256=[name=b,password=other]",
        "SCRAM-SHA-256=[name=a,password=geheim,x=y]",
        "SCRAM-SHA-256=[name=a,password=ab,geheim=ef]",
        "SCRAM-SHA-256=[name=a,password=ab,iterations=geheim]",
        "SCRAM-SHA-256=[name=a,salt=!,password=geheim]",
    ] {
        let error = parse(text).unwrap_err();
        assert!(!error.contains("geheim"), "{error}");
    }
}
