#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use std::sync::mpsc;

use jackdaw_broker_core::controller::testing::command;
use jackdaw_broker_core::controller::testing::{far_epoch, registered, registration};

use super::*;
use crate::testing::TestBroker;

/// A slow disk on the controller can delay a command, and heartbeats then wait for that command.
#[tokio::test(flavor = "multi_thread")]
async fn slow_command_on_the_controller_fences_no_broker() {
    let test = TestBroker::start(&[]).await;
    let here = test.broker();
    let (begins, begun) = mpsc::channel();
    let (end, ended) = mpsc::channel::<()>();
    let topics = here.topics.clone();
    let command = std::thread::spawn(move || {
        topics.change(|_| {
            begins.send(()).unwrap();
            let _ = ended.recv();
            (Vec::new(), ())
        })
    });
    begun.recv().unwrap();
    let now = here.clock.monotonic();
    here.members.liveness.lock().heartbeat_received(now, 7, 70, Some(700));
    // The controller checks the sessions once a second, for a minute.
    let fenced: Vec<_> = (1..=60).flat_map(|at| check_sessions(here, now + Duration::from_secs(at)).0.fence).collect();
    drop(end);
    command.join().unwrap().unwrap();
    assert!(fenced.is_empty(), "{fenced:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn session_expires_after_the_configured_timeout() {
    let test = TestBroker::start(&[("broker.session.timeout.ms", "5000")]).await;
    let now = test.broker().clock.monotonic();
    let mut liveness = test.broker().members.liveness.lock();
    liveness.heartbeat_received(now, 7, 70, Some(700));
    let after = |ms| liveness.presence(now + Duration::from_millis(ms), 7);
    assert_eq!([after(4_999), after(5_000)], [Presence::Connected, Presence::Gone]);
}

#[tokio::test(flavor = "multi_thread")]
async fn new_controller_tracks_brokers_that_are_not_published_yet() {
    let test = TestBroker::start(&[]).await;
    let here = test.broker();
    let quorum = here.topics.quorum();
    let register = |broker: i32| {
        let records = registered(broker, registration(broker, far_epoch(broker)));
        quorum.as_voter().unwrap().propose_blocking(command(quorum.version(), &records)).unwrap();
    };
    let (blocks, blocked) = mpsc::channel();
    let (resume, resumed) = mpsc::channel::<()>();
    let resumed = parking_lot::Mutex::new(resumed);
    here.topics.on_publish(Arc::new(move |registry| {
        if registry.image.brokers.contains_key(&6) {
            let _ = blocks.send(());
            let _ = resumed.lock().recv();
        }
    }));
    register(6);
    blocked.recv().unwrap();
    register(7);
    assert!(!here.topics.image().brokers.contains_key(&7));
    begin_or_end(here, here.clock.monotonic(), true);
    let presence = here.members.liveness.lock().presence(here.clock.monotonic(), 7);
    drop(resume);
    assert_ne!(presence, Presence::Gone);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_heartbeat_that_changes_nothing_does_not_wait_for_the_command_lock() {
    let test = TestBroker::start(&[]).await;
    let here = test.broker();
    here.topics.change(|_| (registered(6, registration(6, far_epoch(6))).to_vec(), ())).unwrap();
    let request = Heartbeat { broker: 6, epoch: far_epoch(6), applied: far_epoch(6), ..Heartbeat::default() };
    let under_lock = || {
        let (responds, response) = mpsc::channel();
        let (broker, request) = (here.clone(), request.clone());
        let in_flight = |_: &Catalog| {
            std::thread::spawn(move || responds.send(heartbeat(&broker, &request, Some(60)).unwrap().unwrap()).is_ok());
            (Vec::new(), response.recv_timeout(Duration::from_secs(20)))
        };
        here.topics.change(in_flight).unwrap().unwrap()
    };
    assert!(under_lock().grants_lease);
    here.members.fencing.lock().insert((6, far_epoch(6)));
    assert!(!under_lock().grants_lease, "no lease for a broker that is being fenced");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_heartbeat_that_fencing_overtakes_grants_no_lease() {
    let test = TestBroker::start(&[]).await;
    let here = test.broker();
    let epoch = far_epoch(6);
    here.topics.change(|_| (registered(6, registration(6, epoch)).to_vec(), ())).unwrap();
    let request = Heartbeat { broker: 6, epoch, applied: epoch, ..Heartbeat::default() };
    // The heartbeat blocks on the lock of `full`, while it holds the lock of `offline`.
    let (full, broker) = (here.members.full.lock(), here.clone());
    let in_flight = std::thread::spawn(move || heartbeat(&broker, &request, Some(60)).unwrap().unwrap());
    while !here.members.offline.is_locked() {
        std::thread::yield_now();
    }
    here.members.fencing.lock().insert((6, epoch));
    drop(full);
    assert!(!in_flight.join().unwrap().grants_lease);
}

#[tokio::test(flavor = "multi_thread")]
async fn fencing_and_producer_ids_do_not_wait_for_publication() {
    let test = TestBroker::start(&[("request.timeout.ms", "600000")]).await;
    let here = test.broker();
    let (resume, resumed) = mpsc::channel::<()>();
    let resumed = parking_lot::Mutex::new(resumed);
    here.topics.on_publish(Arc::new(move |registry| {
        if registry.image.brokers.contains_key(&6) {
            let _ = resumed.lock().recv();
        }
    }));
    here.topics.store().change(|_| (registered(6, registration(6, far_epoch(6))).to_vec(), ())).unwrap();
    let broker = here.clone();
    let decisions = tokio::spawn(async move {
        fence(broker.clone(), vec![(6, far_epoch(6))]).await;
        crate::control_plane::producer_ids::next(&broker).await
    });
    let decided = tokio::time::timeout(Duration::from_secs(20), decisions).await;
    let unfenced = unfenced(here);
    drop(resume);
    decided.unwrap().unwrap().unwrap();
    assert!(unfenced.iter().all(|(id, _)| *id != 6));
}

/// The record that unfences a broker can be committed after its heartbeat has failed.
#[tokio::test(flavor = "multi_thread")]
async fn broker_that_was_unfenced_without_a_successful_heartbeat_gets_a_session() {
    let test = TestBroker::start(&[]).await;
    let here = test.broker();
    let records = registered(6, registration(6, far_epoch(6))).to_vec();
    here.topics.change(|_| (records, ())).unwrap();
    let now = here.clock.monotonic();
    check_sessions(here, now);
    assert_ne!(here.members.liveness.lock().presence(now, 6), Presence::Gone);
}

#[test]
fn learner_that_receives_no_metadata_is_added_again() {
    for (votes, due) in [(None, [true, true, false]), (Some(false), [false, true, true]), (Some(true), [false; 3])] {
        let needed =
            [(true, false), (true, true), (false, false)].map(|(is, waits)| needs_learner_change(votes, is, waits));
        assert_eq!(needed, due, "{votes:?}: with an address, also without metadata, without an address");
    }
}

#[tokio::test]
async fn connect_probe_detects_a_process_that_accepts_a_connection_and_exits() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let ending = tokio::spawn(async move {
        drop(listener.accept().await.unwrap());
        drop(listener);
    });
    let config = PeerConfig::new("test");
    assert_eq!(connect_probe("127.0.0.1", port, &config).await, ProbeResult::Refused);
    ending.await.unwrap();
}

#[tokio::test]
async fn connect_probe_reaches_a_process_that_keeps_a_connection_or_closes_all() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let config = PeerConfig::new("test");
    // The process does not call `accept`, but the kernel completes the connection.
    assert_eq!(connect_probe("127.0.0.1", port, &config).await, ProbeResult::Reached);
    let full = tokio::spawn(async move {
        loop {
            drop(listener.accept().await.unwrap());
        }
    });
    assert_eq!(connect_probe("127.0.0.1", port, &config).await, ProbeResult::Reached);
    full.abort();
}

#[tokio::test]
async fn request_probe_distinguishes_paused_running_and_exited_processes() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let config = PeerConfig::new("test");
    // As for a paused process, the kernel completes the connection, but no response follows.
    assert_eq!(request_probe("127.0.0.1", port, &config).await, ProbeResult::Unknown);
    // Like a running broker at its connection limit, the listener closes each new connection.
    let full = tokio::spawn(async move {
        loop {
            drop(listener.accept().await.unwrap());
        }
    });
    assert_eq!(request_probe("127.0.0.1", port, &config).await, ProbeResult::Reached);
    full.abort();
    let _ = full.await;
    assert_eq!(request_probe("127.0.0.1", port, &config).await, ProbeResult::Refused);
}

#[test]
fn unresponsive_timeout_follows_the_session_timeout_unless_it_is_set() {
    let timeout = |settings| unresponsive_timeout(&jackdaw_broker_core::config::testing::config(settings)).as_millis();
    assert_eq!(timeout(&[]), 1500);
    assert_eq!(timeout(&[("broker.session.timeout.ms", "60000")]), 10_000);
    assert_eq!(timeout(&[("broker.session.timeout.ms", "60000"), ("broker.unresponsive.timeout.ms", "2000")]), 2000);
}
