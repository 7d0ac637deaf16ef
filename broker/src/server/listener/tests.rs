#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use std::net::Ipv4Addr;

use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::*;
use crate::testing::TestBroker;

#[tokio::test(flavor = "multi_thread")]
async fn no_more_clients_wait_to_be_accepted_than_are_set() {
    let settings = [
        ("socket.listen.backlog.size", "1"),
        // After the first connection, the broker accepts one each second.
        ("max.connection.creation.rate", "1"),
        ("quota.window.num", "2"),
    ];
    let test = TestBroker::start(&settings).await;
    let address = SocketAddr::from((Ipv4Addr::LOCALHOST, u16::try_from(test.port()).unwrap()));
    // Once a connection is served, the listener has applied the backlog setting.
    let mut served = TcpStream::connect(address).await.unwrap();
    served.write_all(b"\0\0\0\x0a\0\x12\0\0\0\0\0\x01\xff\xff").await.unwrap();
    served.read_u32().await.unwrap();
    let mut waiting = Vec::new();
    while let Ok(connected) = tokio::time::timeout(Duration::from_millis(200), TcpStream::connect(address)).await {
        waiting.push(connected.unwrap());
        assert!(waiting.len() < 20, "all of them may wait");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 17)]
async fn several_acceptors_serve_a_listener_and_end_with_it() {
    let test = TestBroker::start(&[]).await;
    let address = SocketAddr::from((Ipv4Addr::LOCALHOST, u16::try_from(test.port()).unwrap()));
    let request = |_| async move {
        let mut client = TcpStream::connect(address).await.unwrap();
        client.write_all(b"\0\0\0\x0a\0\x12\0\0\0\0\0\x01\xff\xff").await.unwrap();
        client.read_u32().await.unwrap()
    };
    assert!(futures_util::future::join_all((0..40).map(request)).await.iter().all(|len| *len > 0));
    let (running, _dir) = test.into_parts();
    running.stop().await;
    while TcpStream::connect(address).await.is_ok() {
        tokio::task::yield_now().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn connection_whose_runtime_ends_does_not_delay_the_shutdown() {
    let test = TestBroker::start(&[]).await;
    let listener = tokio::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
    let _client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
    let (stream, peer) = listener.accept().await.unwrap();
    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    let entered = runtime.enter();
    admit(stream, peer, &"PLAINTEXT".into(), test.broker());
    drop(entered);
    assert_eq!(test.broker().connections.count(), 1);
    runtime.shutdown_background();
    assert_eq!(test.broker().connections.count(), 0);
}
