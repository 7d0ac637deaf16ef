use super::*;
use crate::messages::{Encodable, SaslAuthenticateResponse, SaslHandshakeResponse};

fn encoded(message: &impl Encodable) -> Bytes {
    let mut bytes = BytesMut::new();
    message.encode(&mut bytes, 1).unwrap();
    bytes.freeze()
}

fn say_hello() -> Login {
    let (login, ask) = Login::begin("PLAIN", b"hello".to_vec()).unwrap();
    assert_eq!((ask.key, ask.version), (SaslHandshakeRequest::KEY, 1));
    login
}

#[test]
fn a_login_goes_on_until_the_exchange_has_nothing_to_say() {
    let mut login = say_hello();
    let never = |_: &[u8]| panic!("no message has come yet");
    let step = login.take(encoded(&SaslHandshakeResponse::default()), never).unwrap();
    assert!(matches!(step, Step::Ask(ask) if ask.body.ends_with(b"\0\0\0\x05hello")));
    let answer = SaslAuthenticateResponse::default().with_auth_bytes(Bytes::from_static(b"who?"));
    let step = login.take(encoded(&answer), |said| Ok((said == b"who?").then(|| b"me".to_vec()))).unwrap();
    assert!(matches!(step, Step::Ask(ask) if ask.body.ends_with(b"me")));
    for (lifetime, holds) in [(0, None), (-1, None), (5000, Some(5000))] {
        let answer = SaslAuthenticateResponse::default().with_session_lifetime_ms(lifetime);
        assert_eq!(login.take(encoded(&answer), |_| Ok(None)), Ok(Step::Done(holds)));
    }
}

#[test]
fn a_refusal_names_what_would_be_taken_or_why() {
    let handshake = |code: ResponseError| {
        let served = vec![StrBytes::from_static_str("SCRAM-SHA-256")];
        encoded(&SaslHandshakeResponse::default().with_error_code(code.code()).with_mechanisms(served))
    };
    let refused = say_hello().take(handshake(ResponseError::UnsupportedSaslMechanism), |_| Ok(None)).unwrap_err();
    assert_eq!(refused.to_string(), "SASL mechanism PLAIN is not enabled on the server, which supports SCRAM-SHA-256");
    let refused = say_hello().take(handshake(ResponseError::IllegalSaslState), |_| Ok(None));
    assert_eq!(refused, Err(LoginError::Handshake(34)));
    let mut login = say_hello();
    login.take(encoded(&SaslHandshakeResponse::default()), |_| Ok(None)).unwrap();
    let message = Some(StrBytes::from_static_str("wrong password"));
    let answer = SaslAuthenticateResponse::default().with_error_code(58).with_error_message(message);
    let refused = login.take(encoded(&answer), |_| Ok(None)).unwrap_err();
    assert_eq!(refused.to_string(), "the server rejected the authentication: wrong password");
}

#[test]
fn bytes_that_are_no_answer_end_the_login() {
    let mut part = BytesMut::from(&[0, 0, 0, 6, 0, 0][..]);
    assert_eq!(answer(&mut part, 100, 7), Ok(None));
    part.extend_from_slice(&[0, 7, 1, 2]);
    assert_eq!(answer(&mut part.clone(), 100, 7), Ok(Some(Bytes::from_static(&[1, 2]))));
    assert!(answer(&mut part.clone(), 100, 8).is_err());
    assert!(answer(&mut part, 5, 7).is_err());
    assert!(answer(&mut BytesMut::from(&[0, 0, 0, 1, 0][..]), 100, 7).is_err());
    assert!(say_hello().take(Bytes::from_static(&[0, 0, 127, 255, 255, 255]), |_| Ok(None)).is_err());
}
