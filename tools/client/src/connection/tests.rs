#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use jackdaw_protocol::messages::api_versions_response::ApiVersion;
use jackdaw_protocol::messages::{
    ApiVersionsResponse, HeartbeatRequest, SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest,
    SaslHandshakeResponse,
};
use jackdaw_security::sasl::client::Credentials;
use tokio::net::{TcpListener, TcpStream};

use super::*;

/// Key and id of the next request.
async fn asked(stream: &mut TcpStream) -> (i16, i32) {
    let length = stream.read_u32().await.unwrap();
    let mut frame = vec![0; length as usize];
    stream.read_exact(&mut frame).await.unwrap();
    let mut frame = &frame[..];
    let (key, _version) = (frame.get_i16(), frame.get_i16());
    (key, frame.get_i32())
}

async fn answer(stream: &mut TcpStream, id: i32, version: i16, answer: &impl Encodable) {
    let mut body = BytesMut::new();
    answer.encode(&mut body, version).unwrap();
    stream.write_u32(4 + body.len() as u32).await.unwrap();
    stream.write_i32(id).await.unwrap();
    stream.write_all(&body).await.unwrap();
}

#[tokio::test]
async fn a_broker_that_goes_away_while_the_client_logs_in_again_has_refused_nobody() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let broker = async {
        let (mut stream, _) = listener.accept().await.unwrap();
        let (key, id) = asked(&mut stream).await;
        assert_eq!(key, SaslHandshakeRequest::KEY);
        answer(&mut stream, id, 1, &SaslHandshakeResponse::default()).await;
        let (key, id) = asked(&mut stream).await;
        assert_eq!(key, SaslAuthenticateRequest::KEY);
        // The login holds for less than its answer takes: the next request comes after another one.
        tokio::time::sleep(Duration::from_millis(5)).await;
        answer(&mut stream, id, 1, &SaslAuthenticateResponse::default().with_session_lifetime_ms(1)).await;
        assert_eq!(asked(&mut stream).await.0, SaslHandshakeRequest::KEY);
    };
    let login = Login::With(Credentials::Bearer("a token".into()));
    let security = ClientSecurity { login: Some(login), ..ClientSecurity::default() };
    let (opened, ()) = tokio::join!(Connection::open(&address, "test", &security), broker);
    let error = opened.err().unwrap();
    assert!(error.is_retriable(), "{error}");
}

#[tokio::test]
async fn only_a_request_of_which_a_part_is_written_is_in_the_way_of_the_next() {
    let (near, mut far) = tokio::io::duplex(4);
    let (mut writer, mut is_halfway): (Writer, bool) = (Box::new(near), false);
    let request = [Bytes::from_static(b"abcd")];
    write_parts(&mut writer, &request, &mut is_halfway).await.unwrap();
    let given_up = tokio::time::timeout(Duration::ZERO, write_parts(&mut writer, &request, &mut is_halfway)).await;
    assert!(given_up.is_err() && !is_halfway, "there was no room for any of it");
    far.read_exact(&mut [0; 2]).await.unwrap();
    let given_up = tokio::time::timeout(Duration::ZERO, write_parts(&mut writer, &request, &mut is_halfway)).await;
    assert!(given_up.is_err() && is_halfway);
}

#[tokio::test]
async fn an_answer_that_comes_slowly_is_waited_for() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let broker = async {
        let (mut stream, _) = listener.accept().await.unwrap();
        let (_, id) = asked(&mut stream).await;
        let served = ApiVersion::default().with_api_key(HeartbeatRequest::KEY);
        answer(&mut stream, id, 3, &ApiVersionsResponse::default().with_api_keys(vec![served])).await;
        let (_, id) = asked(&mut stream).await;
        for byte in [&[0, 0, 0, 6][..], &id.to_be_bytes(), &[0, 0]].concat() {
            tokio::time::sleep(Duration::from_millis(300)).await;
            stream.write_u8(byte).await.unwrap();
        }
        stream
    };
    let client = async {
        let connection = Connection::open(&address, "test", &ClientSecurity::default()).await.unwrap();
        connection.send_within(&HeartbeatRequest::default(), Duration::from_millis(1500)).await
    };
    let (answered, _stream) = tokio::join!(client, broker);
    assert_eq!(answered.unwrap().error_code, 0);
}
