#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use std::sync::mpsc;

use jackdaw_broker_core::controller::testing::{far_epoch, registered, registration};
use jackdaw_broker_core::metadata::machine::command;

use super::*;
use crate::testing::TestBroker;

/// A slow disk of the controller's own may hold a command up, and heartbeats wait for their turn behind it.
#[tokio::test(flavor = "multi_thread")]
async fn a_controller_that_is_busy_with_one_command_gives_no_broker_up_meanwhile() {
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
    here.members.liveness.lock().heard(now, 7, 70, Some(700));
    // As often as the controller looks, for a minute.
    let fenced: Vec<_> = (1..=60).flat_map(|at| look(here, now + Duration::from_secs(at)).0.fence).collect();
    drop(end);
    command.join().unwrap().unwrap();
    assert!(fenced.is_empty(), "{fenced:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_broker_is_given_up_after_the_silence_that_is_set() {
    let test = TestBroker::start(&[("broker.session.timeout.ms", "5000")]).await;
    let now = test.broker().clock.monotonic();
    let mut liveness = test.broker().members.liveness.lock();
    liveness.heard(now, 7, 70, Some(700));
    let after = |ms| liveness.presence(now + Duration::from_millis(ms), 7);
    assert_eq!([after(4_999), after(5_000)], [Presence::Here, Presence::Gone]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_controller_looks_after_brokers_that_are_not_published_yet() {
    let test = TestBroker::start(&[]).await;
    let here = test.broker();
    let quorum = here.topics.quorum();
    let register = |broker: i32| {
        let records = registered(broker, registration(broker, far_epoch(broker)));
        quorum.as_voter().unwrap().propose_blocking(command(quorum.version(), &records)).unwrap();
    };
    let (stands, standing) = mpsc::channel();
    let (go_on, goes_on) = mpsc::channel::<()>();
    let goes_on = parking_lot::Mutex::new(goes_on);
    here.topics.on_publish(Arc::new(move |registry| {
        if registry.image.brokers.contains_key(&6) {
            let _ = stands.send(());
            let _ = goes_on.lock().recv();
        }
    }));
    register(6);
    standing.recv().unwrap();
    register(7);
    assert!(!here.topics.image().brokers.contains_key(&7));
    begin_or_end(here, here.clock.monotonic(), true);
    let presence = here.members.liveness.lock().presence(here.clock.monotonic(), 7);
    drop(go_on);
    assert_ne!(presence, Presence::Gone);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_heartbeat_that_changes_nothing_does_not_wait_for_the_command_lock() {
    let test = TestBroker::start(&[]).await;
    let here = test.broker();
    here.topics.change(|_| (registered(6, registration(6, far_epoch(6))).to_vec(), ())).unwrap();
    let said = Beat { broker: 6, epoch: far_epoch(6), applied: far_epoch(6), ..Beat::default() };
    let under_lock = || {
        let (responds, response) = mpsc::channel();
        let (broker, said) = (here.clone(), said.clone());
        let heartbeat = |_: &Catalog| {
            std::thread::spawn(move || responds.send(beat(&broker, &said, Some(60)).unwrap().unwrap()).is_ok());
            (Vec::new(), response.recv_timeout(Duration::from_secs(20)))
        };
        here.topics.change(heartbeat).unwrap().unwrap()
    };
    assert!(under_lock().is_sure);
    here.members.fencing.lock().insert((6, far_epoch(6)));
    assert!(!under_lock().is_sure, "no lease for a broker that is being fenced");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_heartbeat_that_fencing_overtakes_grants_no_lease() {
    let test = TestBroker::start(&[]).await;
    let here = test.broker();
    let epoch = far_epoch(6);
    here.topics.change(|_| (registered(6, registration(6, epoch)).to_vec(), ())).unwrap();
    let said = Beat { broker: 6, epoch, applied: epoch, ..Beat::default() };
    // The heartbeat stops at this lock, while it holds `offline`.
    let (full, broker) = (here.members.full.lock(), here.clone());
    let heartbeat = std::thread::spawn(move || beat(&broker, &said, Some(60)).unwrap().unwrap());
    while !here.members.offline.is_locked() {
        std::thread::yield_now();
    }
    here.members.fencing.lock().insert((6, epoch));
    drop(full);
    assert!(!heartbeat.join().unwrap().is_sure);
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

/// The heartbeat that lets a broker in may be answered with an error, and be carried out later.
#[tokio::test(flavor = "multi_thread")]
async fn a_broker_that_was_let_in_without_being_heard_is_looked_after() {
    let test = TestBroker::start(&[]).await;
    let here = test.broker();
    let records = registered(6, registration(6, far_epoch(6))).to_vec();
    here.topics.change(|_| (records, ())).unwrap();
    let now = here.clock.monotonic();
    look(here, now);
    assert_ne!(here.members.liveness.lock().presence(now, 6), Presence::Gone);
}

#[test]
fn a_learner_that_waits_for_the_metadata_in_vain_is_made_one_again() {
    for (votes, due) in [(None, [true, true, false]), (Some(false), [false, true, true]), (Some(true), [false; 3])] {
        let is_due = [(true, false), (true, true), (false, false)].map(|(is, waits)| is_due(votes, is, waits));
        assert_eq!(is_due, due, "{votes:?}: there, there and waiting, gone");
    }
}

#[tokio::test]
async fn a_process_that_takes_a_connection_and_ends_is_found_gone_at_once() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let ending = tokio::spawn(async move {
        drop(listener.accept().await.unwrap());
        drop(listener);
    });
    let config = PeerConfig::new("test");
    assert_eq!(knock("127.0.0.1", port, &config).await, Dialed::Refused);
    ending.await.unwrap();
}

#[tokio::test]
async fn a_process_that_keeps_a_connection_or_drops_all_of_them_is_there() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let config = PeerConfig::new("test");
    // Nobody accepts: the system has taken it.
    assert_eq!(knock("127.0.0.1", port, &config).await, Dialed::Taken);
    let full = tokio::spawn(async move {
        loop {
            drop(listener.accept().await.unwrap());
        }
    });
    assert_eq!(knock("127.0.0.1", port, &config).await, Dialed::Taken);
    full.abort();
}

#[tokio::test]
async fn a_process_that_takes_a_question_and_says_nothing_is_told_from_one_that_answers() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let config = PeerConfig::new("test");
    // Frozen: the system takes the connection.
    assert_eq!(question("127.0.0.1", port, &config).await, Dialed::Unknown);
    // It lives, and has too many connections.
    let full = tokio::spawn(async move {
        loop {
            drop(listener.accept().await.unwrap());
        }
    });
    assert_eq!(question("127.0.0.1", port, &config).await, Dialed::Taken);
    full.abort();
    let _ = full.await;
    assert_eq!(question("127.0.0.1", port, &config).await, Dialed::Refused);
}

#[test]
fn unresponsive_timeout_follows_the_session_timeout_unless_it_is_set() {
    let timeout = |settings| unresponsive_timeout(&jackdaw_broker_core::config::testing::config(settings)).as_millis();
    assert_eq!(timeout(&[]), 1500);
    assert_eq!(timeout(&[("broker.session.timeout.ms", "60000")]), 10_000);
    assert_eq!(timeout(&[("broker.session.timeout.ms", "60000"), ("broker.unresponsive.timeout.ms", "2000")]), 2000);
}
