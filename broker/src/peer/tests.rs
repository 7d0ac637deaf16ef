#![allow(clippy::unwrap_used, reason = "a failed unwrap fails the test")]

use bytes::BytesMut;
use jackdaw_protocol::messages::{ApiVersionsRequest, ApiVersionsResponse, MetadataRequest, MetadataResponse};
use jackdaw_security::sasl::Mechanism;
use jackdaw_security::sasl::client::Credentials;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;

use jackdaw_protocol::messages::Encodable;

use super::*;

const LONG: Duration = Duration::from_secs(20);

fn config() -> PeerConfig {
    PeerConfig {
        backoff: Duration::from_millis(1),
        max_backoff: Duration::from_millis(5),
        ..PeerConfig::new("broker-7")
    }
}

async fn listen() -> (TcpListener, Peer) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    (listener, Peer::new("127.0.0.1", port, config()))
}

/// Reads one request, and returns its correlation id and its whole frame.
async fn request(stream: &mut TcpStream) -> (i32, Vec<u8>) {
    let mut frame = vec![0; stream.read_u32().await.unwrap() as usize];
    stream.read_exact(&mut frame).await.unwrap();
    (i32::from_be_bytes(*frame[4..].first_chunk().unwrap()), frame)
}

async fn respond(stream: &mut TcpStream, correlation_id: i32, body: &[u8]) {
    let mut frame = Vec::new();
    frame.extend_from_slice(&(body.len() as u32 + 4).to_be_bytes());
    frame.extend_from_slice(&correlation_id.to_be_bytes());
    frame.extend_from_slice(body);
    stream.write_all(&frame).await.unwrap();
}

#[tokio::test]
async fn typed_call_sends_header_and_body_and_decodes_the_response() {
    let (listener, peer) = listen().await;
    let server = tokio::spawn(async move {
        let (mut stream, _) = listener.accept().await.unwrap();
        let (id, frame) = request(&mut stream).await;
        assert_eq!(frame[..4], [0, 3, 0, 12], "Metadata 12");
        assert_eq!(frame[8..19], *b"\0\x08broker-7\0", "client id and no tags");
        let mut body = BytesMut::from(&b"\0"[..]);
        MetadataResponse::default().with_controller_id(3.into()).encode(&mut body, 12).unwrap();
        respond(&mut stream, id, &body).await;
    });
    let response = peer.call(&MetadataRequest::default(), 12, LONG).await.unwrap();
    assert_eq!(response.controller_id, 3);
    server.await.unwrap();
}

#[tokio::test]
async fn connection_has_a_tcp_user_timeout_and_keepalive() {
    let (_listener, peer) = listen().await;
    let (Stream::Plain(stream), _) = peer.connector.connect().await.unwrap() else { panic!("TLS is not configured") };
    let socket = SockRef::from(&stream);
    assert_eq!(socket.tcp_user_timeout().unwrap(), Some(limits::PEER_UNACKNOWLEDGED_TIMEOUT));
    assert!(socket.keepalive().unwrap());
    assert_eq!(socket.tcp_keepalive_time().unwrap(), limits::PEER_KEEPALIVE);
    assert_eq!(socket.tcp_keepalive_interval().unwrap(), limits::PEER_KEEPALIVE);
}

#[tokio::test]
async fn a_host_is_reached_at_its_second_address_where_the_first_is_silent() {
    let silent = tokio::net::TcpSocket::new_v4().unwrap();
    silent.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    // This listener never accepts, and one connection fills its backlog, so further attempts time out.
    let silent = silent.listen(0).unwrap();
    let _first = TcpStream::connect(silent.local_addr().unwrap()).await.unwrap();
    let (listener, _) = listen().await;
    let addresses = [&silent, &listener].map(|listener| listener.local_addr().unwrap());
    let stream = connect_to_any(&addresses[..], Duration::from_secs(1)).await.unwrap();
    assert_eq!(stream.peer_addr().unwrap(), addresses[1]);
    let error = connect_to_any(&addresses[..1], Duration::from_millis(100)).await.unwrap_err();
    assert_eq!(error.kind(), io::ErrorKind::TimedOut);
}

#[tokio::test]
async fn calls_are_pipelined_and_each_gets_its_own_response() {
    let (listener, peer) = listen().await;
    let server = tokio::spawn(async move {
        let (mut stream, _) = listener.accept().await.unwrap();
        let mut received = Vec::new();
        // The server responds only after all requests have arrived, so the test hangs unless they are pipelined.
        for _ in 0..10 {
            let (id, frame) = request(&mut stream).await;
            received.push((id, frame[frame.len() - 1]));
        }
        for (id, byte) in received {
            respond(&mut stream, id, &[byte]).await;
        }
    });
    let calls = (0..10u8).map(|byte| peer.call_raw(0x7000, 0, Bytes::from(vec![byte]), LONG));
    let responses = futures_util::future::join_all(calls).await;
    let responses: Vec<_> = responses.into_iter().map(|response| response.unwrap()[0]).collect();
    assert_eq!(responses, (0..10).collect::<Vec<_>>());
    server.await.unwrap();
}

#[tokio::test]
async fn refused_connection_is_reported_and_a_later_call_reconnects() {
    let (listener, peer) = listen().await;
    let address = listener.local_addr().unwrap();
    drop(listener);
    let error = peer.call_raw(3, 0, Bytes::new(), LONG).await.unwrap_err();
    assert_eq!(error, PeerError::Refused { address: address.to_string() });
    let listener = TcpListener::bind(address).await.unwrap();
    let server = tokio::spawn(async move {
        let (mut stream, _) = listener.accept().await.unwrap();
        let (id, _) = request(&mut stream).await;
        respond(&mut stream, id, b"here").await;
    });
    assert_eq!(&peer.call_raw(3, 0, Bytes::new(), LONG).await.unwrap()[..], b"here");
    server.await.unwrap();
}

#[tokio::test]
async fn closed_connection_fails_pending_calls_and_notifies_watchers_at_once() {
    let (listener, peer) = listen().await;
    peer.connect(LONG).await.unwrap();
    assert!(peer.is_connected());
    let closed = peer.closed();
    let (mut stream, _) = listener.accept().await.unwrap();
    let call = peer.call_raw(3, 0, Bytes::new(), LONG);
    let close = async {
        request(&mut stream).await;
        drop(stream);
    };
    let (response, ()) = tokio::join!(call, close);
    assert!(matches!(response, Err(PeerError::Closed { .. })), "{response:?}");
    assert!(matches!(closed.await, PeerError::Closed { .. }));
    assert!(!peer.is_connected());
    // The next call opens a new connection.
    let server = tokio::spawn(async move {
        let (mut stream, _) = listener.accept().await.unwrap();
        let (id, _) = request(&mut stream).await;
        respond_and_wait(&mut stream, id).await;
    });
    assert_eq!(&peer.call_raw(3, 0, Bytes::new(), LONG).await.unwrap()[..], b"again");
    drop(peer);
    server.await.unwrap();
}

async fn respond_and_wait(stream: &mut TcpStream, id: i32) {
    respond(stream, id, b"again").await;
    assert_eq!(stream.read(&mut [0]).await.unwrap(), 0, "a peer that is dropped closes its connection");
}

#[tokio::test]
async fn call_times_out_at_its_deadline_and_later_calls_still_get_their_responses() {
    let (listener, peer) = listen().await;
    let late = peer.call_raw(3, 0, Bytes::new(), Duration::from_millis(50)).await;
    assert!(matches!(late, Err(PeerError::TimedOut { .. })), "{late:?}");
    let server = tokio::spawn(async move {
        let (mut stream, _) = listener.accept().await.unwrap();
        let (first, _) = request(&mut stream).await;
        let (second, _) = request(&mut stream).await;
        respond(&mut stream, first, b"late").await;
        respond(&mut stream, second, b"second").await;
    });
    assert_eq!(&peer.call_raw(3, 0, Bytes::new(), LONG).await.unwrap()[..], b"second");
    server.await.unwrap();
}

#[tokio::test]
async fn connection_attempt_outlives_its_call_and_serves_the_next_one() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let (name, password) = ("node".to_owned(), "geheim".into());
    let login = Credentials::Password { mechanism: Mechanism::Plain, name, password, is_token: false };
    let peer = Peer::new("127.0.0.1", port, PeerConfig { login: Some(Login::With(login)), ..config() });
    let (given_up, when_given_up) = tokio::sync::oneshot::channel();
    let server = tokio::spawn(async move {
        let (mut stream, _) = listener.accept().await.unwrap();
        let (handshake, _) = request(&mut stream).await;
        when_given_up.await.unwrap();
        // A SaslHandshake response without an error, and with an empty list of mechanisms.
        respond(&mut stream, handshake, &[0; 6]).await;
        let (token, _) = request(&mut stream).await;
        // A SaslAuthenticate response without an error, an error message, SASL bytes or a session lifetime.
        respond(&mut stream, token, &[0, 0, 0xff, 0xff, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0]).await;
        let (id, _) = request(&mut stream).await;
        respond(&mut stream, id, b"far").await;
    });
    let late = peer.call_raw(3, 0, Bytes::new(), Duration::from_millis(50)).await;
    assert!(matches!(late, Err(PeerError::TimedOut { .. })), "{late:?}");
    given_up.send(()).unwrap();
    assert_eq!(&peer.call_raw(3, 0, Bytes::new(), LONG).await.unwrap()[..], b"far");
    server.await.unwrap();
}

#[tokio::test]
async fn silent_connection_is_closed_and_replaced() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let peer = Peer::new("127.0.0.1", port, PeerConfig { request_timeout: Duration::from_millis(50), ..config() });
    let silent = peer.call_raw(3, 0, Bytes::new(), LONG).await;
    assert!(matches!(silent, Err(PeerError::TimedOut { .. })), "{silent:?}");
    let server = tokio::spawn(async move {
        let (_silent, _) = listener.accept().await.unwrap();
        let (mut stream, _) = listener.accept().await.unwrap();
        let (id, _) = request(&mut stream).await;
        respond(&mut stream, id, b"fresh").await;
    });
    assert_eq!(&peer.call_raw(3, 0, Bytes::new(), LONG).await.unwrap()[..], b"fresh");
    server.await.unwrap();
}

#[tokio::test]
async fn response_with_a_wrong_correlation_id_closes_the_connection() {
    let (listener, peer) = listen().await;
    let server = tokio::spawn(async move {
        let (mut stream, _) = listener.accept().await.unwrap();
        let (id, _) = request(&mut stream).await;
        respond(&mut stream, id + 1, b"?").await;
        assert_eq!(stream.read(&mut [0]).await.unwrap_or(0), 0);
    });
    let error = peer.call_raw(3, 0, Bytes::new(), LONG).await.unwrap_err();
    assert!(matches!(error, PeerError::Malformed { .. }), "{error}");
    server.await.unwrap();
}

#[tokio::test]
async fn oversized_or_malformed_response_is_rejected() {
    let (listener, _) = listen().await;
    let port = listener.local_addr().unwrap().port();
    let peer = Peer::new("127.0.0.1", port, PeerConfig { max_response_bytes: 64, ..config() });
    let server = tokio::spawn(async move {
        let (mut stream, _) = listener.accept().await.unwrap();
        let (id, _) = request(&mut stream).await;
        // A response of six bytes that claims an array of two billion elements.
        respond(&mut stream, id, &[0, 0, 0x7f, 0xff, 0xff, 0xff]).await;
        request(&mut stream).await;
        stream.write_all(&65u32.to_be_bytes()).await.unwrap();
        assert_eq!(stream.read(&mut [0]).await.unwrap_or(0), 0);
    });
    let unreadable = peer.call(&ApiVersionsRequest::default(), 0, LONG).await;
    assert!(matches!(unreadable, Err::<ApiVersionsResponse, _>(PeerError::Malformed { .. })), "{unreadable:?}");
    assert!(peer.is_connected(), "the frame was whole, so the connection is still good");
    let long = peer.call_raw(3, 0, Bytes::new(), LONG).await.unwrap_err();
    assert!(matches!(&long, PeerError::Malformed { reason, .. } if reason.contains("65")), "{long}");
    server.await.unwrap();
}

#[tokio::test]
async fn request_that_times_out_in_the_queue_is_not_sent() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let peer = Peer::new("127.0.0.1", port, PeerConfig { max_in_flight: 1, ..config() });
    let (given_up, when_given_up) = tokio::sync::oneshot::channel();
    let server = tokio::spawn(async move {
        let (mut stream, _) = listener.accept().await.unwrap();
        let (first, _) = request(&mut stream).await;
        when_given_up.await.unwrap();
        respond(&mut stream, first, b"1").await;
        let (third, frame) = request(&mut stream).await;
        respond(&mut stream, third, &frame[frame.len() - 1..]).await;
    });
    // The first request fills the limit, so the second times out unsent. The server receives the third one next.
    let first = peer.call_raw(3, 0, Bytes::from_static(b"1"), LONG);
    let second = async {
        let response = peer.call_raw(3, 0, Bytes::from_static(b"2"), Duration::from_millis(20)).await;
        given_up.send(()).unwrap();
        response
    };
    let (first, second) = tokio::join!(first, second);
    assert_eq!(&first.unwrap()[..], b"1");
    assert!(second.is_err());
    assert_eq!(&peer.call_raw(3, 0, Bytes::from_static(b"3"), LONG).await.unwrap()[..], b"3");
    server.await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn name_that_leads_to_another_node_gets_no_connection() {
    let test = crate::testing::TestBroker::start(&[]).await;
    let (own_cluster, port) = (test.broker().cluster_id(), u16::try_from(test.port()).unwrap());
    for (cluster_id, node_id, is_right) in [(own_cluster, 1, true), (own_cluster, 2, false), ("other", 1, false)] {
        let expected = NodeIdentity { cluster_id: cluster_id.to_owned(), node_id };
        let peer = Peer::new("localhost", port, PeerConfig { expected: Some(expected), ..config() });
        let result = peer.call(&ApiVersionsRequest::default(), 0, LONG).await;
        assert_eq!(peer.is_connected(), is_right, "{result:?}");
        assert_eq!(result.is_err_and(|error| error.to_string().contains("leads to another node")), !is_right);
    }
}

#[tokio::test]
async fn deadline_counts_from_the_last_byte_of_a_response() {
    const DEADLINE: Duration = Duration::from_millis(500);
    let (listener, peer) = listen().await;
    let server = async {
        let (mut stream, _) = listener.accept().await.unwrap();
        for sent in [30, 10] {
            let (id, _) = request(&mut stream).await;
            stream.write_all(&[34_i32.to_be_bytes(), id.to_be_bytes()].concat()).await.unwrap();
            for _ in 0..sent {
                tokio::time::sleep(DEADLINE / 10).await;
                stream.write_u8(7).await.unwrap();
            }
        }
        stream
    };
    let call = || peer.call_raw(0x7000, 0, Bytes::new(), DEADLINE);
    let ((slow, stopped), _stream) = tokio::join!(async { (call().await, call().await) }, server);
    assert_eq!(slow.unwrap(), [7; 30][..]);
    assert!(matches!(stopped, Err(PeerError::TimedOut { .. })), "{stopped:?}");
}

#[tokio::test]
async fn deadline_counts_from_the_last_byte_of_a_request() {
    const DEADLINE: Duration = Duration::from_millis(500);
    const PART_BYTES: usize = 64 << 10;
    let socket = tokio::net::TcpSocket::new_v4().unwrap();
    socket.set_recv_buffer_size(PART_BYTES as u32).unwrap();
    socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let listener = socket.listen(1).unwrap();
    let peer = Peer::new("127.0.0.1", listener.local_addr().unwrap().port(), config());
    let server = async {
        let (mut stream, _) = listener.accept().await.unwrap();
        let mut frame = vec![0; stream.read_u32().await.unwrap() as usize];
        for part in frame.chunks_mut(PART_BYTES) {
            tokio::time::sleep(DEADLINE / 20).await;
            stream.read_exact(part).await.unwrap();
        }
        respond(&mut stream, i32::from_be_bytes(*frame[4..].first_chunk().unwrap()), b"ok").await;
        stream
    };
    let (response, _stream) = tokio::join!(peer.call_raw(0x7000, 0, vec![0; 60 * PART_BYTES].into(), DEADLINE), server);
    assert_eq!(response.unwrap(), b"ok"[..]);
}
