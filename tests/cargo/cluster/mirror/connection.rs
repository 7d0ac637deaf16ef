//! The connections to a source that is unreachable, stalled or throttling, or whose SASL sessions expire.

use std::sync::atomic::{AtomicU32, Ordering::SeqCst};
use std::sync::{Arc, Mutex, RwLock};
use std::time::{Duration, Instant};

use jackdaw_protocol::messages::alter_mirror_request::MirrorProperty;
use jackdaw_protocol::messages::{
    FetchRequest, MetadataRequest, Request, ResponseError, SaslAuthenticateRequest, SaslHandshakeRequest,
};
use jackdaw_test_support::requests::{self, text};

use super::following::source_with;
use super::proxy::Proxy;
use super::support::{Destination, create_request, options, request};
use crate::{expected, numbered};

#[test]
fn an_unreachable_source_is_reported_and_the_mirror_continues_when_it_returns() {
    let (source, target) = (source_with("t"), options().start());
    let proxy = Proxy::to(source.address());
    target.create_mirror(proxy.address(), "t");
    target.wait_end("t", 0, 5);

    proxy.redirect(None);
    requests::produce(&mut source.client(), "t", 0, &numbered(5, 5));
    let error = target.until("the partition's error", || target.mirror_topic("t")?.partitions.pop()?.error);
    assert!(error.contains(&proxy.address().to_string()), "{error}");
    let response = target.try_alter(&request("promote"));
    assert_eq!(response.error_code, ResponseError::OffsetNotAvailable.code(), "{response:?}");
    assert!(response.error_message.unwrap().contains("use `failover`"));

    proxy.redirect(Some(source.address()));
    target.wait_end("t", 0, 10);
    assert_eq!(requests::texts(&mut target.client(), "t", 0), expected(10));
}

#[test]
fn a_fetcher_reconnects_if_its_broker_keeps_denying_that_it_leads() {
    let (source, target) = (source_with("t"), options().start());
    let proxy = Proxy::to(source.address());
    proxy.edit::<FetchRequest>(|_, response| {
        for partition in response.responses.iter_mut().flat_map(|topic| &mut topic.partitions) {
            (partition.error_code, partition.records) = (ResponseError::NotLeaderOrFollower.code(), None);
        }
    });
    target.create_mirror(proxy.address(), "t");
    let connections = || proxy.sequences().iter().filter(|keys| keys.contains(&FetchRequest::KEY)).count();
    target.until("a second connection that fetches", || (connections() > 1).then_some(()));
    proxy.restore::<FetchRequest>();
    target.wait_end("t", 0, 5);
}

#[test]
fn a_stalled_source_blocks_neither_local_topics_nor_a_failover() {
    let (source, target) = (source_with("t"), options().start());
    let proxy = Proxy::to(source.address());
    target.create_mirror(proxy.address(), "t");
    target.wait_end("t", 0, 5);

    let (gate, held) = (Arc::new(RwLock::new(())), Arc::new(AtomicU32::new(0)));
    let _closed = gate.write().unwrap();
    let hold = {
        let (gate, held) = (gate.clone(), held.clone());
        move || {
            held.fetch_add(1, SeqCst);
            drop(gate.read());
        }
    };
    let hold_too = hold.clone();
    proxy.edit::<FetchRequest>(move |_, _| hold());
    proxy.edit::<MetadataRequest>(move |_, _| hold_too());
    target.until("the fetcher, the poller and the offset copier to wait", || (held.load(SeqCst) >= 3).then_some(()));

    let client = &mut target.client();
    requests::create_topic(client, "local", 1);
    requests::produce(client, "local", 0, &numbered(0, 3));
    assert_eq!(requests::texts(client, "local", 0), expected(3));
    requests::coordinator(client, "app");
    assert_eq!(requests::commit(client, "app", "local", 3, ""), 0);
    assert_eq!(target.mirror().unwrap().poll_error, None, "no request to the source has timed out yet");
    target.alter(&request("failover"));
    target.wait_state("t", "stopped");
    assert_eq!(requests::texts(client, "t", 0)[..5], expected(5));
}

#[test]
fn a_throttled_fetch_delays_the_next_one_and_loses_nothing() {
    const THROTTLE: Duration = Duration::from_millis(400);
    let (source, target) = (source_with("t"), options().start());
    let (proxy, throttled_at) = (Proxy::to(source.address()), Arc::new(Mutex::new(None)));
    let first = throttled_at.clone();
    // A broker whose fetch quota is exceeded responds without partitions.
    proxy.edit::<FetchRequest>(move |_, response| {
        first.lock().unwrap().get_or_insert_with(|| {
            response.throttle_time_ms = THROTTLE.as_millis() as i32;
            response.session_id = 0;
            response.responses.clear();
            Instant::now()
        });
    });
    target.create_mirror(proxy.address(), "t");
    target.wait_end("t", 0, 5);
    let throttled_at = throttled_at.lock().unwrap().unwrap();
    assert!(proxy.requests::<FetchRequest>()[1].1 >= throttled_at + THROTTLE);
    assert_eq!(requests::texts(&mut target.client(), "t", 0), expected(5));
}

/// Apache Kafka closes a connection on which that happens.
#[test]
fn no_request_interrupts_a_sasl_reauthentication() {
    const MODULE: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required";
    let listeners = ["--listen", "PLAINTEXT://127.0.0.1:0", "--listen", "SASL_PLAINTEXT://127.0.0.1:0"];
    let source = listeners.into_iter().fold(options(), |options, argument| options.argument(argument));
    let source = source.set("sasl.enabled.mechanisms", "PLAIN").set("connections.max.reauth.ms", 2000);
    let (source, target) = (source.set("sasl.jaas.config", format!("{MODULE} user_a=b;")).start(), options().start());
    requests::create_topic(&mut source.client(), "t", 1);
    let log = source.said();
    let ready = log.lines().find_map(|line| line.strip_prefix("ready: listening on ")).unwrap();
    let address = ready.split(", ").find_map(|listener| listener.strip_prefix("SASL_PLAINTEXT://")).unwrap();
    let proxy = Proxy::to(address.parse().unwrap());
    let properties = [
        ("security.protocol", "SASL_PLAINTEXT".to_owned()),
        ("sasl.mechanism", "PLAIN".to_owned()),
        ("sasl.jaas.config", format!("{MODULE} username=a password=b;")),
    ];
    let properties =
        properties.map(|(name, value)| MirrorProperty::default().with_name(text(name)).with_value(value.into()));
    target.alter(&create_request(proxy.address(), "t").with_properties(Some(properties.to_vec())));
    // The response to the Fetch before the handshake then arrives first, and makes the next Fetch due.
    proxy.edit::<SaslHandshakeRequest>(|_, _| std::thread::sleep(Duration::from_millis(100)));
    let next = target.until("a fetcher to re-authenticate", || {
        let keys = proxy.sequences().into_iter();
        let mut triples = keys.flat_map(|keys| keys.windows(3).map(<[i16]>::to_vec).collect::<Vec<_>>());
        triples.find(|keys| keys[..2] == [FetchRequest::KEY, SaslHandshakeRequest::KEY]).map(|keys| keys[2])
    });
    assert_eq!(next, SaslAuthenticateRequest::KEY);
    requests::produce(&mut source.client(), "t", 0, &numbered(0, 5));
    target.wait_end("t", 0, 5);
}
