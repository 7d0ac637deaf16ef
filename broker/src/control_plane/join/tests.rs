#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use jackdaw_broker_core::config::testing::config;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::transport::SILENCE;
use super::*;

#[test]
fn election_and_snapshot_settings_reach_the_quorum() {
    let options = |settings: &[(&str, &str)]| quorum_options(&config(settings), "/q".as_ref(), "c");
    let set = options(&[
        ("controller.quorum.election.timeout.ms", "500"),
        ("metadata.log.max.record.bytes.between.snapshots", "7"),
        ("metadata.log.max.snapshot.interval.ms", "9"),
    ]);
    let ms = Duration::from_millis;
    assert_eq!((set.election_timeout, set.heartbeat), (ms(500), ms(100)));
    assert_eq!((set.snapshot_bytes, set.snapshot_interval), (7, Some(ms(9))));
    assert_eq!(options(&[("metadata.log.max.snapshot.interval.ms", "0")]).snapshot_interval, None, "never");
}

#[test]
fn node_with_a_configured_cluster_id_is_new_if_its_directories_are() {
    let mut configured = config(&[]);
    configured.cluster_id = Some("A".to_owned());
    let of = |known: Option<&str>| {
        let own = own_identity(&configured, known.map(str::to_owned));
        (own.cluster, own.is_new)
    };
    assert_eq!([of(None), of(Some("A"))], [(Some("A".to_owned()), true), (Some("A".to_owned()), false)]);
}

/// Reads one request, and returns the header of its response: the length and the correlation id.
async fn read_request<S: AsyncReadExt + Unpin>(stream: &mut S, response: &[u8]) -> Vec<u8> {
    let mut frame = vec![0; stream.read_u32().await.unwrap() as usize];
    stream.read_exact(&mut frame).await.unwrap();
    [&(response.len() as u32 + 4).to_be_bytes()[..], &frame[4..8]].concat()
}

#[tokio::test]
async fn slow_response_reaches_an_observer_as_long_as_its_bytes_keep_arriving() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let voter = async {
        let (mut stream, _) = listener.accept().await.unwrap();
        let head = read_request(&mut stream, b"news").await;
        let pieces: [&[u8]; 3] = [&head, b"ne", b"ws"];
        for piece in pieces {
            // Each pause is shorter than the silence timeout, but their sum is longer.
            tokio::time::sleep(SILENCE / 2).await;
            stream.write_all(piece).await.unwrap();
        }
        stream
    };
    let wire = QuorumTransport::with(PeerConfig::new("test"), "c").for_observer();
    let (response, _stream) = tokio::join!(wire.pull(&address, Bytes::new()), voter);
    assert_eq!(response.as_deref(), Ok(&b"news"[..]));
}

#[tokio::test]
async fn exit_of_a_leader_is_detected_at_once_unless_it_never_responded() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let peer = Peer::new("127.0.0.1", port, PeerConfig::new("test"));
    let exited = tokio::sync::Notify::new();
    let ends = async {
        let (mut stream, _) = listener.accept().await.unwrap();
        let who = Who::default().encode();
        let head = read_request(&mut stream, &who).await;
        stream.write_all(&[&head[..], &who[..]].concat()).await.unwrap();
        drop((stream, listener));
        exited.notified().await;
    };
    tokio::select! {
        () = ends => {}
        () = on_exit(&peer, || exited.notify_one()) => {}
    }
    let other = Peer::new("127.0.0.1", port, PeerConfig::new("test"));
    let watching = on_exit(&other, || panic!("the peer never responded"));
    assert!(tokio::time::timeout(PAUSE, watching).await.is_err());
}

#[test]
fn node_that_has_run_before_starts_although_a_voters_name_leads_to_another_node() {
    let settings = config(&[]);
    let other = Who { node: 3, ..Who::default() };
    let check = |cluster: Option<&str>, address| {
        check_response(&settings, &own_identity(&settings, cluster.map(str::to_owned)), (Some(2), address), &other)
    };
    assert_eq!(check(Some("A"), "node-2:9093"), Ok(()));
    assert!(check(Some("A"), "10.0.0.2:9093").is_err());
    assert!(check(None, "node-2:9093").is_err());
}
