#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use super::*;
use crate::sasl::{jaas, jwt};

fn configured(options: &str) -> Result<UnsignedToken, String> {
    UnsignedToken::new(&jaas::parse(&format!("a.OAuthBearerLoginModule required {options};")).unwrap()[0])
}

#[test]
fn a_validator_accepts_the_claims_for_their_lifetime() {
    let options = r#"unsecuredLoginPrincipalClaimName="user" unsecuredLoginStringClaim_user="a\"b"
        unsecuredLoginListClaim_scope="|read|write" unsecuredLoginLifetimeSeconds="60""#;
    let token = configured(options).unwrap().issue(1_000_000);
    let validator = jwt::Unsecured {
        name_claim: "user".to_owned(),
        scope_claim: "scope".to_owned(),
        required_scope: vec!["read".to_owned(), "write".to_owned()],
        skew_ms: 0,
    };
    assert_eq!(validator.check(token.reveal(), 1_000_000).unwrap().name, "a\"b");
    assert!(validator.check(token.reveal(), 1_059_999).is_ok());
    assert!(validator.check(token.reveal(), 1_060_000).is_err());
}

#[test]
fn an_invalid_or_missing_option_is_named() {
    for option in ["unsecuredLoginLifetimeSeconds", "unsecuredLoginNumberClaim_age", "unsecuredLoginStringClaim_exp"] {
        let error = configured(&format!(r#"unsecuredLoginStringClaim_sub="alice" {option}="soon""#)).unwrap_err();
        assert!(error.contains(option), "{error}");
    }
    let error = configured(r#"unsecuredLoginStringClaim_name="alice""#).unwrap_err();
    assert!(error.contains("unsecuredLoginStringClaim_sub"), "{error}");
}
