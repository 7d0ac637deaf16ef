#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use super::*;
use crate::sasl::jaas;

fn endpoint(settings: &[(&str, &str)], options: &str) -> Result<TokenEndpoint, String> {
    let module = jaas::parse(&format!("a.OAuthBearerLoginModule required {options};")).unwrap();
    let setting = |name: &str| settings.iter().find(|(key, _)| *key == name).map(|(_, value)| *value);
    TokenEndpoint::new("https://issuer.example/token", setting, module.first())
}

fn basic(pair: &str) -> String {
    format!("Basic {}", BASE64_STANDARD.encode(pair))
}

#[test]
fn settings_override_the_options_of_the_login_module() {
    let options = r#"clientId="old" clientSecret="a+b" scope="x y" ssl.truststore.location="/t""#;
    let old = endpoint(&[], options).unwrap();
    assert_eq!(old.authorization(), basic("old:a+b"));
    assert_eq!(old.form(), "grant_type=client_credentials&scope=x+y");
    assert_eq!(old.tls_options().collect::<Vec<_>>(), [("ssl.truststore.location", "/t")]);
    let settings = [
        ("sasl.oauthbearer.client.credentials.client.id", "new"),
        ("sasl.oauthbearer.client.credentials.client.secret", "c/d"),
        ("sasl.oauthbearer.scope", "api://kafka"),
        (URL_ENCODE, "true"),
    ];
    let new = endpoint(&settings, options).unwrap();
    assert_eq!(new.authorization(), basic("new:c%2Fd"));
    assert_eq!(new.form(), "grant_type=client_credentials&scope=api%3A%2F%2Fkafka");
    assert!(!format!("{new:?}").contains("Basic"));
}

#[test]
fn a_missing_secret_is_named() {
    let error = endpoint(&[], "clientId=a").unwrap_err();
    assert!(error.contains(CLIENT_SECRET) && error.contains("clientSecret"), "{error}");
}

#[test]
fn the_lifetime_is_the_shorter_of_the_response_and_the_claims() {
    let jwt = format!("e30.{}.", BASE64_URL_SAFE_NO_PAD.encode(r#"{"iat":100,"exp":400}"#));
    for (token, expires_in, seconds) in [
        (jwt.as_str(), "3600", 300),
        (jwt.as_str(), "\"20\"", 20),
        (jwt.as_str(), "null", 300),
        ("opaque", "-1", 60),
        ("opaque", "\"NaN\"", 60),
        ("opaque", "1e300", 86_400),
    ] {
        let grant = Grant::parse(format!(r#"{{"access_token":"{token}","expires_in":{expires_in}}}"#).as_bytes());
        assert_eq!(grant, Ok(Grant { token: token.into(), lifetime: Duration::from_secs(seconds) }), "{expires_in}");
    }
    assert!(Grant::parse(b"{}").unwrap_err().contains("access_token"));
    assert!(Grant::parse(b"<html>").unwrap_err().contains("not JSON"));
}

#[test]
fn an_error_response_is_reported_on_one_line() {
    let body = br#"{"error":"invalid_client","error_description":"no\nsuch client"}"#;
    assert_eq!(error_of(body).unwrap(), "invalid_client: no\\nsuch client");
    assert_eq!(error_of(b"<html>"), None);
}

#[test]
fn extensions_of_the_login_module_are_sent_with_the_token() {
    let with = |options: &str| endpoint(&[], &format!("clientId=a clientSecret=b {options}"));
    let message = |options: &str| with(options).unwrap().credentials("t".into()).begin().1;
    assert_eq!(message(""), b"n,,\x01auth=Bearer t\x01\x01");
    assert_eq!(
        message("extension_logicalCluster=lkc-a extension_pool=p"),
        b"n,,\x01auth=Bearer t\x01logicalCluster=lkc-a\x01pool=p\x01\x01"
    );
    for options in ["extension_auth=a", "extension_a1=a", "extension_a=''", "extension_a='\u{1}'"] {
        assert!(with(options).unwrap_err().contains("an extension needs"), "{options}");
    }
}
