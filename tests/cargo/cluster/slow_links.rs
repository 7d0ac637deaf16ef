//! On a slow link, a Fetch response takes longer than a leader or a follower may be silent, and followers are seconds behind.

use std::io::{Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::thread;
use std::time::Duration;

use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::{Client, Cluster, ClusterOptions, requests};

use crate::degraded::while_starved;
use crate::lost_logs::snapshots::create_topic;
use crate::numbered;

const TOPIC: &str = "files";
/// A link carries this much in each tick, or 150 kB/s.
const TICK_BYTES: usize = 3_000;
const TICK: Duration = Duration::from_millis(20);

fn relay(mut from: TcpStream, mut to: TcpStream, tick: Duration) {
    let mut bytes = [0; TICK_BYTES];
    while let Ok(len @ 1..) = from.read(&mut bytes) {
        if to.write_all(&bytes[..len]).is_err() {
            break;
        }
        thread::sleep(tick * len as u32 / TICK_BYTES as u32);
    }
    let _ = to.shutdown(Shutdown::Both);
}

/// Forwards connections to `target`. The responses to the brokers in `slowed` take a slow link.
fn proxy(target: SocketAddr, slowed: &'static [i32]) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let serve = move |client: TcpStream| -> std::io::Result<()> {
        let (server, mut head) = (TcpStream::connect(target)?, [0; 64]);
        let len = client.peek(&mut head)?;
        let header = String::from_utf8_lossy(&head[..len]);
        let is_slow = slowed.iter().any(|id| header.contains(&format!("broker-{id}")));
        client.set_nodelay(true)?;
        server.set_nodelay(true)?;
        let (requests, to_server) = (client.try_clone()?, server.try_clone()?);
        thread::spawn(move || relay(requests, to_server, Duration::ZERO));
        relay(server, client, if is_slow { TICK } else { Duration::ZERO });
        Ok(())
    };
    thread::spawn(move || listener.incoming().flatten().for_each(|client| drop(thread::spawn(move || serve(client)))));
    address
}

/// Broker 1 leads, and these followers have a slow link to it.
fn start(slowed: &'static [i32]) -> Cluster {
    let mut cluster = ClusterOptions::nodes(3).separate_listeners().set("min.insync.replicas", 2).prepare();
    let link = proxy(cluster.internal_address(1), slowed);
    cluster.configure(1, "advertised.listeners", format!("PLAINTEXT://{},INTERNAL://{link}", cluster.address(1)));
    cluster.ids().into_iter().for_each(|id| cluster.launch(id));
    cluster.ids().into_iter().for_each(|id| cluster.wait_ready(id));
    cluster.wait_for("three brokers", |cluster| (cluster.metadata_of(1, None)?.brokers.len() == 3).then_some(()));
    create_topic(&cluster, TOPIC, &[1, 2, 3]);
    cluster.produce(TOPIC, 0, &numbered(0, 1));
    cluster
}

/// A slow follower needs 6 s for it.
fn large_record() -> Batch {
    Batch::of([vec![b'x'; 900_000]])
}

fn assert_large_record_changes_no_isr(slowed: &'static [i32]) {
    let cluster = start(slowed);
    let epoch = |cluster: &Cluster| cluster.partition(TOPIC, 0).unwrap().leader_epoch;
    let before = epoch(&cluster);

    let request = requests::produce_request(TOPIC, 0, -1, large_record().bytes());
    let response = Client::connect(cluster.address(1)).call(requests::PRODUCE, &request.with_timeout_ms(30_000));
    assert_eq!(response.responses[0].partition_responses[0].error_code, 0);
    assert_eq!(epoch(&cluster), before);
    assert!(!cluster.all_said().contains("shrinking the ISR"));
}

#[test]
fn leader_stays_while_both_followers_receive_a_long_response() {
    assert_large_record_changes_no_isr(&[2, 3]);
}

#[test]
fn follower_stays_in_the_isr_while_it_alone_receives_a_long_response() {
    assert_large_record_changes_no_isr(&[3]);
}

#[test]
fn degraded_leader_is_replaced_only_when_its_followers_have_its_acks_1_records() {
    let cluster = start(&[2, 3]);
    for _ in 0..2 {
        assert_eq!(cluster.produce_to(1, TOPIC, 0, 1, &large_record()).unwrap().error_code, 0);
    }
    while_starved(&cluster, 1, || _ = cluster.wait_leader(TOPIC, 0, |leader| leader != 1));
    cluster.produce(TOPIC, 0, &numbered(1, 1));
    assert!(cluster.read_all(TOPIC, 0).len() >= 4);
    assert!(cluster.said(1).contains("alone delays commits"));
}
