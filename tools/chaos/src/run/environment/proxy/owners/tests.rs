use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex};

use tokio::task::JoinSet;

use super::*;

#[tokio::test]
async fn connections_that_wait_together_share_a_listing() {
    let owners = Arc::new(Owners::of(Arc::new(Mutex::new([(3, std::process::id())].into()))));
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let clients: Vec<_> = (0..20).map(|_| TcpStream::connect(address).unwrap()).collect();
    let mut lookups = JoinSet::new();
    for port in clients.iter().map(|client| client.local_addr().unwrap().port()) {
        let owners = owners.clone();
        lookups.spawn(async move { owners.find(port, address.port()).await });
    }
    // The kernel may omit a socket while other processes open and close theirs.
    assert!(lookups.join_all().await.contains(&3));
    assert!(owners.begun.load(Ordering::SeqCst) <= 2);
    assert_eq!(owners.find(1, address.port()).await, 0);
}
