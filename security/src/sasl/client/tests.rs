use super::*;

#[test]
fn plain_and_bearer_send_one_message() {
    let (name, password) = ("alice".to_owned(), Secret::from("geheim"));
    let plain = Credentials::Password { mechanism: Mechanism::Plain, name, password, is_token: false };
    let (mut login, first) = plain.begin();
    assert_eq!(first, b"\0alice\0geheim");
    assert_eq!(login.take(b""), Ok(Next::Done));
    let (mut login, _) = Credentials::Bearer("t".into()).begin();
    assert!(login.take(b"{\"status\":\"invalid_token\"}").is_err());
    assert!(!format!("{plain:?}").contains("geheim"));
}
