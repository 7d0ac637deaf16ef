use std::sync::mpsc;

use tokio::time::timeout;

use super::*;

const HOST: &str = "node.test";

type Results = mpsc::SyncSender<io::Result<Vec<SocketAddr>>>;

fn at(last_byte: u8) -> Vec<SocketAddr> {
    vec![SocketAddr::from(([10, 0, 0, last_byte], 0))]
}

/// Each lookup waits for a result from the test.
fn resolver() -> (Resolver, Results) {
    let (results, received) = mpsc::sync_channel(8);
    let received = Mutex::new(received);
    let look_up = move |_: &str| {
        let received = received.try_lock().expect("one lookup is in flight");
        received.recv().unwrap_or_else(|_| Ok(Vec::new()))
    };
    (Resolver::new(look_up), results)
}

async fn await_end_of_lookup(resolver: &Resolver) {
    let mut name = resolver.names.lock()[HOST].subscribe();
    name.wait_for(|it| it.late_at.is_none()).await.unwrap();
}

#[tokio::test]
async fn slow_lookup_outlives_its_callers_and_serves_the_next_one() {
    let (resolver, results) = resolver();
    for _ in 0..2 {
        assert!(timeout(2 * LATE_AFTER, resolver.resolve(HOST)).await.is_err());
        assert!(resolver.is_waiting_for(HOST));
    }
    results.send(Ok(at(1))).unwrap();
    await_end_of_lookup(&resolver).await;
    // Its own lookup never ends.
    assert_eq!(resolver.resolve(HOST).await.unwrap(), at(1));
    assert!(!resolver.is_waiting_for(HOST));
}

#[tokio::test]
async fn last_known_address_outlasts_failed_lookups_until_the_name_has_another() {
    let (resolver, results) = resolver();
    for (result, expected) in [(Ok(at(1)), at(1)), (Err(io::Error::other("down")), at(1)), (Ok(at(2)), at(2))] {
        results.send(result).unwrap();
        resolver.resolve(HOST).await.unwrap();
        await_end_of_lookup(&resolver).await;
        assert_eq!(resolver.names.lock()[HOST].borrow().addresses, expected);
    }
    assert_eq!(resolver.resolve(HOST).await.unwrap(), at(2));
}

#[tokio::test]
async fn removed_name_has_no_address_until_it_exists_again() {
    let (resolver, results) = resolver();
    let removed = io::Error::new(io::ErrorKind::NotFound, "no such name");
    for (result, expected) in
        [(Ok(at(1)), at(1)), (Err(removed), vec![]), (Err(io::Error::other("down")), vec![]), (Ok(at(2)), at(2))]
    {
        results.send(result).unwrap();
        resolver.begin_lookup(HOST);
        await_end_of_lookup(&resolver).await;
        assert_eq!(resolver.names.lock()[HOST].borrow().addresses, expected);
    }
}

#[tokio::test]
async fn name_that_has_never_resolved_fails_with_the_cause() {
    let (resolver, results) = resolver();
    results.send(Err(io::Error::other("no such name"))).unwrap();
    assert_eq!(resolver.resolve(HOST).await.unwrap_err().to_string(), "cannot resolve node.test: no such name");
}

#[tokio::test]
async fn addresses_and_local_names_get_their_port() {
    for address in ["10.0.0.1:9092", "[::1]:9092"] {
        assert_eq!(resolve_address(address).await.unwrap(), [address.parse().unwrap()]);
    }
    let local = resolve_address("localhost:9092").await.unwrap();
    assert!(local.iter().all(|it| it.ip().is_loopback() && it.port() == 9092), "{local:?}");
    assert!(resolve_address("localhost").await.is_err());
}
