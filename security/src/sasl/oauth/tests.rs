#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use super::*;

#[test]
fn the_token_is_found_among_what_else_a_client_says() {
    let bearer = parse(&message(&"a.b-c_~+/=".into(), &BTreeMap::new())).unwrap();
    assert_eq!((bearer.token.reveal(), &bearer.authorization[..]), ("a.b-c_~+/=", ""));
    let bearer = parse(b"n,a=alice,\x01host=x\x01auth=bearer  t\x01port=1\x01\x01").unwrap();
    assert_eq!((bearer.token.reveal(), &bearer.authorization[..]), ("t", "alice"));
}

#[test]
fn what_holds_no_token_is_refused() {
    let whole = message(&"token".into(), &BTreeMap::new());
    for end in 0..whole.len() {
        assert!(parse(&whole[..end]).is_err(), "{end}");
    }
    for text in ["p,,\x01auth=Bearer t\x01\x01", "n,,\x01auth=Basic t\x01\x01", "n,,\x01auth=Bearer t t\x01\x01"] {
        assert!(parse(text.as_bytes()).is_err(), "{text:?}");
    }
}
