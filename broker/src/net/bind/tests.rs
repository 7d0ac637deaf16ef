#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use super::*;

#[tokio::test]
async fn every_address_is_one_of_ipv4_and_one_of_ipv6_and_a_client_has_its_own_kind() {
    let bound = bind("PLAINTEXT", "", 0).await.unwrap();
    let port = bound.address.port();
    // Skip the IPv6 client on a machine without IPv6.
    let has_ipv6 = TcpListener::bind((Ipv6Addr::LOCALHOST, 0)).await.is_ok();
    for host in [Some("127.0.0.1"), has_ipv6.then_some("::1")].into_iter().flatten() {
        let client = TcpStream::connect((host, port)).await.unwrap();
        let (_, peer) = bound.listener.accept().await.unwrap();
        assert_eq!(plain(peer), client.local_addr().unwrap());
        assert_eq!(plain(peer).ip().to_string(), host);
    }
}

#[tokio::test]
async fn a_port_that_is_taken_is_no_reason_to_take_half_of_the_addresses() {
    let taken = bind("A", "", 0).await.unwrap();
    assert!(matches!(bind("B", "", taken.address.port()).await, Err(ListenError::InUse { .. })));
}

#[tokio::test]
async fn accepted_connections_have_tcp_keepalive() {
    let bound = bind("PLAINTEXT", "127.0.0.1", 0).await.unwrap();
    let _client = TcpStream::connect(bound.address).await.unwrap();
    let (accepted, _) = bound.accept().await.unwrap();
    assert!(socket2::SockRef::from(&accepted).keepalive().unwrap());
}
