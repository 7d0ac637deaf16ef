#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use std::sync::OnceLock;

use jackdaw_broker_core::clock::Clock;
use jackdaw_broker_core::config::{Config, ConfigSources};
use jackdaw_broker_core::quota::Worked;
use socket2::SockRef;
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::{Builder, Runtime};

use super::*;
use crate::api::Serving;
use crate::authentication::{Authentication, Login};
use crate::testing::TestBroker;

/// The frames of ApiVersions 0, and of SaslHandshake 1 for a mechanism that is not enabled.
const API_VERSIONS: &[u8] = b"\0\0\0\x0a\0\x12\0\0\0\0\0\x01\xff\xff";
const BY_KERBEROS: &[u8] = b"\0\0\0\x12\0\x11\0\x01\0\0\0\x01\xff\xff\0\x06GSSAPI";
/// A frame with an unknown API key.
const UNKNOWN: &[u8] = b"\0\0\0\x0a\x03\xe7\0\0\0\0\0\x01\xff\xff";
/// The time that a test's client has left to authenticate.
const LEFT: Duration = Duration::from_millis(50);

/// The authentication state of a new connection to a SASL listener.
fn login() -> Login {
    let settings = [
        ("listeners", "SASL_PLAINTEXT://:1"),
        ("sasl.enabled.mechanisms", "PLAIN"),
        ("sasl.jaas.config", "x.PlainLoginModule required user_alice=\"geheim\";"),
    ];
    let overrides = settings.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
    let sources = ConfigSources { overrides: overrides.collect(), ..ConfigSources::default() };
    let config = Config::load(&sources).unwrap().config;
    Authentication::new(&config, Arc::new(Clock::new())).login("SASL_PLAINTEXT", 1).unwrap()
}

fn now() -> Instant {
    sleep(Duration::ZERO).deadline()
}

/// Serves a client that has sent `requests` and reads nothing, shortly before its deadline. Returns the duration and the client.
async fn serve(broker: Arc<Broker>, requests: &[u8]) -> (Duration, TcpStream) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
    let (stream, _) = listener.accept().await.unwrap();
    SockRef::from(&client).set_recv_buffer_size(4096).unwrap();
    SockRef::from(&stream).set_send_buffer_size(4096).unwrap();
    client.write_all(requests).await.unwrap();
    // The paused clock advances whenever the runtime is idle, so all requests must arrive before the test begins.
    while stream.peek(&mut vec![0; requests.len()]).await.unwrap() < requests.len() {}
    let (info, begun) = (info(&stream, Some(login())), now());
    run(Stream::Plain(stream), info, Arc::default(), broker, begun + LEFT).await;
    (now() - begun, client)
}

fn info(stream: &TcpStream, login: Option<Login>) -> Arc<ConnectionInfo> {
    Arc::new(ConnectionInfo {
        id: 1,
        peer: stream.peer_addr().unwrap(),
        local: stream.local_addr().unwrap(),
        listener: "SASL_PLAINTEXT".into(),
        serving: Serving::Clients,
        authenticated: OnceLock::new(),
        login,
        worked: Worked::default(),
    })
}

/// A broker, and a runtime whose paused clock jumps to the next timer when it is idle.
fn scene() -> (Runtime, TestBroker, Runtime) {
    let threads = Runtime::new().unwrap();
    let broker = threads.block_on(TestBroker::start(&[]));
    (threads, broker, Builder::new_current_thread().enable_all().start_paused(true).build().unwrap())
}

#[test]
fn who_does_not_log_in_is_gone_in_time_though_he_reads_no_answers() {
    let (_threads, broker, paused) = scene();
    let (took, _client) = paused.block_on(serve(broker.broker().clone(), &API_VERSIONS.repeat(2000)));
    assert!(took >= LEFT && took < 2 * LEFT, "{took:?}");
}

#[test]
fn who_is_refused_at_the_last_moment_is_answered_and_gone_in_time() {
    let (_threads, broker, paused) = scene();
    let (took, mut client) = paused.block_on(serve(broker.broker().clone(), BY_KERBEROS));
    assert!(took >= LEFT && took < 2 * LEFT, "{took:?}");
    let mut answer = Vec::new();
    paused.block_on(client.read_to_end(&mut answer)).unwrap();
    assert_eq!(answer.get(4..10), Some(&[0, 0, 0, 1, 0, 33][..]), "UNSUPPORTED_SASL_MECHANISM");
}

#[test]
fn answers_on_their_way_to_a_slow_client_outlast_a_request_that_nobody_can_read() {
    const ASKED: usize = 1_000;
    let (_threads, broker, _) = scene();
    let together = Builder::new_current_thread().enable_all().build().unwrap();
    let answers = together.block_on(async {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let (stream, _) = listener.accept().await.unwrap();
        let info = info(&stream, None);
        let serving = run(Stream::Plain(stream), info, Arc::default(), broker.broker().clone(), now());
        let asking = async move {
            client.write_all(&API_VERSIONS.repeat(ASKED)).await.unwrap();
            // When the client's socket is readable, all responses are in the broker's socket, and only a few fit into the client's.
            client.readable().await.unwrap();
            // The broker may close the connection before it has read all of these bytes.
            let _ = client.write_all(&[UNKNOWN, &API_VERSIONS.repeat(20_000)].concat()).await;
            let mut answers = Vec::new();
            let _ = client.read_to_end(&mut answers).await;
            answers
        };
        tokio::join!(serving, asking).1
    });
    let one = 4 + u32::from_be_bytes(*answers.first_chunk().unwrap()) as usize;
    assert_eq!(answers.len(), ASKED * one);
}

/// How long a connection lasts whose client sends `steps` ApiVersions requests, 6 s apart, and never authenticates.
fn lifetime_with_slow_steps(steps: usize) -> Duration {
    let (_threads, broker, paused) = scene();
    paused.block_on(async {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        client.set_nodelay(true).unwrap();
        let (stream, _) = listener.accept().await.unwrap();
        let (info, begun) = (info(&stream, Some(login())), now());
        let serving =
            run(Stream::Plain(stream), info, Arc::default(), broker.broker().clone(), begun + limits::LOGIN_TOTAL);
        let sending = async {
            // The paused clock jumps to the next timer whenever the runtime is idle, so the timers are close together.
            for tick in 1..=usize::MAX {
                sleep(Duration::from_millis(100)).await;
                if tick % 60 == 0 && tick / 60 <= steps {
                    let _ = client.write_all(API_VERSIONS).await;
                }
            }
        };
        tokio::select! {
            () = serving => now() - begun,
            () = sending => unreachable!(),
        }
    })
}

#[test]
fn each_step_of_authentication_restarts_its_deadline_up_to_a_total() {
    assert_eq!(lifetime_with_slow_steps(0).as_secs(), 10);
    assert_eq!(lifetime_with_slow_steps(3).as_secs(), 28);
    assert_eq!(lifetime_with_slow_steps(100).as_secs(), limits::LOGIN_TOTAL.as_secs());
}

#[test]
fn a_scan_without_a_turn_delays_only_its_own_connection() {
    /// ListGroups 0, with the correlation id 7.
    const LIST_GROUPS: &[u8] = b"\0\0\0\x0a\0\x10\0\0\0\0\0\x07\xff\xff";
    async fn next_correlation_id(client: &mut TcpStream) -> i32 {
        let mut response = vec![0; client.read_u32().await.unwrap() as usize];
        client.read_exact(&mut response).await.unwrap();
        i32::from_be_bytes(*response.first_chunk().unwrap())
    }
    let (threads, broker, _) = scene();
    threads.block_on(async {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let connect = async |requests: &[u8]| {
            let mut client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
            let (stream, _) = listener.accept().await.unwrap();
            let info = info(&stream, None);
            client.write_all(requests).await.unwrap();
            tokio::spawn(run(Stream::Plain(stream), info, Arc::default(), broker.broker().clone(), now()));
            client
        };
        let turns = &broker.broker().large_requests;
        let taken = turns.acquire_many(turns.available_permits() as u32).await.unwrap();
        let mut scanning = connect(&[API_VERSIONS, LIST_GROUPS, API_VERSIONS].concat()).await;
        assert_eq!(next_correlation_id(&mut scanning).await, 1);
        assert_eq!(next_correlation_id(&mut connect(API_VERSIONS).await).await, 1);
        assert_eq!(scanning.try_read(&mut [0]).unwrap_err().kind(), io::ErrorKind::WouldBlock);

        drop(taken);
        assert_eq!(next_correlation_id(&mut scanning).await, 7);
        assert_eq!(next_correlation_id(&mut scanning).await, 1);
    });
}
