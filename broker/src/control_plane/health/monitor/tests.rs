#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use std::sync::{Arc, mpsc};

use jackdaw_broker_core::controller::testing::{DEFAULTS, far_epoch, registered, registration};
use jackdaw_broker_core::metadata::record::{Endpoint, Record, Registration};
use jackdaw_protocol::messages::ApiVersionsRequest;
use jackdaw_storage::Operation;
use parking_lot::Mutex;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use uuid::Uuid;

use super::*;
use crate::peer::{Peer, PeerConfig};
use crate::testing::{self, Hang, TestBroker, batch, until};

/// Broker 1 with two log directories, and a registration of broker 2 that needs no heartbeats.
async fn start() -> (TestBroker, Hang) {
    let (test, hang) = TestBroker::with_two_dirs(&[
        ("log.dir.io.timeout.ms", "1000"),
        ("broker.metadata.stall.timeout.ms", "1000"),
        ("broker.heartbeat.interval.ms", "50"),
        ("broker.session.timeout.ms", "600000"),
    ])
    .await;
    let (name, port) = (test.broker().config().inter_broker_listener_name.clone(), u16::try_from(test.port()).unwrap());
    let listeners = vec![Endpoint { name, host: "127.0.0.1".to_owned(), port, security_protocol: 0 }];
    test.publish(registered(2, Registration { listeners, ..registration(2, far_epoch(2)) }).to_vec()).await;
    (test, hang)
}

fn created(name: &str, assignments: Vec<Vec<i32>>) -> Record {
    Record::TopicCreated { name: name.to_owned(), id: Uuid::new_v4(), assignments, configs: Default::default() }
}

fn leader(test: &TestBroker, topic: &str, index: usize) -> i32 {
    test.broker().topics.image().topic(topic).unwrap().partitions[index].leader
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hung_write_moves_leadership_except_of_the_last_replica_and_its_directory_returns() {
    let (test, hang) = start().await;
    let topics = &test.broker().topics;
    // Partitions 0 and 2 share a directory.
    topics.change(|_| (vec![created("t", vec![vec![1], vec![1], vec![1, 2]])], ())).unwrap();
    until("the logs exist", || (0..3).all(|index| topics.find("t", index).is_ok())).await;
    let last_replica = topics.find("t", 0).unwrap();
    let dir = last_replica.dir_handle();
    hang.begin(Operation::Write, "t-0/00000000000000000000.log");
    let append = std::thread::spawn(move || {
        let mut results = Vec::new();
        last_replica.append(testing::from_client(&[batch(&[1])]), None, 1, &mut results);
        results.remove(0)
    });
    until("the replicated partition has a new leader", || leader(&test, "t", 2) == 2).await;
    assert!(dir.health.is_hung());
    assert_eq!(leader(&test, "t", 0), 1);

    hang.resume();
    assert_eq!(append.join().unwrap().unwrap().base_offset, 0);
    until("the directory is online", || dir.is_available()).await;
    test.append("t", &[2]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hung_log_creation_moves_leadership_and_new_logs_avoid_its_directory() {
    let (test, hang) = start().await;
    let topics = &test.broker().topics;
    hang.begin(Operation::Create, "stuck-0");
    test.publish(vec![created("stuck", vec![vec![1, 2]])]).await;
    until("the partition has a new leader", || leader(&test, "stuck", 0) == 2).await;
    until("only one directory hangs", || topics.dirs()[1].is_available()).await;
    test.publish(vec![created("t", vec![vec![1]; 4])]).await;
    until("the new logs exist", || (0..4).all(|index| topics.find("t", index).is_ok())).await;
    hang.resume();
    until("the log is created", || topics.find("stuck", 0).is_ok()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_broker_that_applies_no_metadata_is_fenced_and_serves_no_client_until_it_has_caught_up() {
    let (test, _) = start().await;
    let topics = &test.broker().topics;
    let is_served = async || {
        let client = Peer::new("127.0.0.1", u16::try_from(test.port()).unwrap(), PeerConfig::new("client"));
        client.call(&ApiVersionsRequest::default(), 0, Duration::from_secs(20)).await.is_ok()
    };
    let is_fenced = || topics.quorum().catalog().image().brokers[&1].fenced;
    assert!(is_served().await);
    let (resume, resumed) = mpsc::channel::<()>();
    let resumed = Mutex::new(resumed);
    topics.on_publish(Arc::new(move |registry| {
        if registry.topic("t").is_some() {
            let _ = resumed.lock().recv();
        }
    }));
    topics.store().change(|_| (vec![created("t", vec![vec![1, 2]])], ())).unwrap();
    until("the broker is fenced", is_fenced).await;
    assert_eq!(topics.quorum().catalog().image().topic("t").unwrap().partitions[0].leader, 2);
    assert!(!is_served().await);
    let mut client = TcpStream::connect(("127.0.0.1", u16::try_from(test.port()).unwrap())).await.unwrap();
    client.write_all(b"\0\0\0\x0a\0\x12\0\0\0\0\0\x01\xff\xff").await.unwrap();
    let error = client.read_u8().await.unwrap_err();
    assert_eq!(error.kind(), std::io::ErrorKind::ConnectionReset, "only that sends kafkajs to another broker");

    drop(resume);
    until("the broker is unfenced", || !is_fenced()).await;
    until("the broker admits clients", || topics.view().client_access() != crate::partition::ClientAccess::Closed)
        .await;
    assert!(is_served().await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_whose_disk_hung_stays_eligible_and_leads_when_its_successor_is_fenced() {
    let (test, hang) = start().await;
    let topics = &test.broker().topics;
    let configs = [("min.insync.replicas".to_owned(), "2".to_owned())].into();
    let (name, id, assignments) = ("t".to_owned(), Uuid::new_v4(), vec![vec![1, 2]]);
    test.publish(vec![Record::TopicCreated { name, id, assignments, configs }]).await;
    until("the log exists", || topics.find("t", 0).is_ok()).await;
    let partition = topics.find("t", 0).unwrap();
    hang.begin(Operation::Write, "t-0/00000000000000000000.log");
    let append = std::thread::spawn(move || {
        partition.append(testing::from_client(&[batch(&[1])]), None, 1, &mut Vec::new());
    });
    until("the partition has a new leader", || leader(&test, "t", 0) == 2).await;
    hang.resume();
    append.join().unwrap();
    test.publish(vec![Record::BrokerFenced { broker: 2, epoch: far_epoch(2), defaults: DEFAULTS }]).await;
    until("broker 1 leads again", || leader(&test, "t", 0) == 1).await;
}
