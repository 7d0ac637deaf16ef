use super::*;

const HERE: IpAddr = IpAddr::V4(std::net::Ipv4Addr::LOCALHOST);

fn from(total: usize, of_listener: usize, per_address: usize) -> Origin {
    Origin { listener: "PLAINTEXT".into(), address: HERE, most: Most { total, of_listener, per_address } }
}

/// Opens three client connections, which reach the limit. The second has been idle longest.
fn full(registry: &Registry, origin: &Origin) -> Vec<Arc<Vitals>> {
    let enter = |now_ms| registry.enter(origin.clone(), Comers::Clients, now_ms).unwrap().1;
    [50, 20, 70].map(enter).into()
}

fn closing(clients: &[Arc<Vitals>]) -> Vec<bool> {
    clients.iter().map(|client| client.closing().is_some()).collect()
}

#[test]
fn connections_beyond_the_limits_are_refused_until_one_leaves() {
    let registry = Registry::default();
    let enter = |origin| registry.enter(origin, Comers::Clients, 0);
    let (id, _) = enter(from(10, 10, 1)).unwrap();
    assert_eq!(enter(from(10, 10, 1)).err(), Some(Refused::PerAddress { address: HERE, limit: 1 }));
    assert_eq!(enter(from(1, 10, 10)).err(), Some(Refused::Total(1)));
    let refused = enter(from(10, 1, 10)).err().unwrap();
    assert_eq!(refused.to_string(), "listener.name.plaintext.max.connections=1 reached");
    registry.leave(id);
    assert!(enter(from(1, 1, 1)).is_ok());
}

#[test]
fn a_node_of_the_cluster_takes_the_place_of_the_quietest_client() {
    let (registry, origin) = (Registry::default(), from(3, 10, 10));
    let clients = full(&registry, &origin);
    let enter = |comers| registry.enter(origin.clone(), comers, 80);
    let (_, node) = enter(Comers::Nodes).unwrap();
    assert_eq!(closing(&clients), [false, true, false]);
    assert!(enter(Comers::Clients).is_err());
    assert!((0..3).all(|_| enter(Comers::Nodes).is_ok()), "also where no client is left");
    assert_eq!((closing(&clients), node.closing()), (vec![true; 3], None));
}

#[test]
fn where_clients_and_brokers_come_the_first_request_of_a_broker_gets_it_the_place_of_a_client() {
    for origin in [from(3, 10, 10), from(10, 3, 10), from(10, 10, 3)] {
        let registry = Registry::default();
        let clients = full(&registry, &origin);
        let enter = || registry.enter(origin.clone(), Comers::Both, 80).unwrap();
        let ((client, _), (broker, of_broker)) = (enter(), enter());
        assert_eq!(closing(&clients), [false; 3], "nobody gives way to who has said nothing yet");
        assert!(registry.introduce(client, false).is_err());
        assert_eq!(registry.introduce(broker, true), Ok(()));
        assert_eq!(closing(&clients), [false, true, false]);
        // The first broker's connection is not evicted to admit a second broker.
        let (another, _) = enter();
        assert_eq!(registry.introduce(another, true), Ok(()));
        assert_eq!((closing(&clients), of_broker.closing()), (vec![true, true, false], None));
    }
}

#[test]
fn who_comes_to_a_full_listener_and_says_nothing_is_closed_soon_and_holds_no_place() {
    let (registry, origin) = (Registry::default(), from(3, 10, 10));
    let clients = full(&registry, &origin);
    let enter = |now_ms| registry.enter(origin.clone(), Comers::Both, now_ms).unwrap();
    let silent: Vec<_> = (0..=limits::CONNECTIONS_ON_TRIAL).map(|_| enter(100).1).collect();
    assert!(silent[0].closing().is_some(), "the first one makes room for the last");
    assert!(silent[1..].iter().all(|it| it.closing().is_none()));
    registry.check(101 + limits::TRIAL.as_millis() as u64, u64::MAX);
    assert!(silent.iter().all(|it| it.closing().is_some()));
    assert_eq!(closing(&clients), [false; 3]);
    registry.leave(1);
    let (id, _) = enter(200);
    assert_eq!(registry.introduce(id, false), Ok(()), "a client has left");
}

#[test]
fn nodes_have_a_bound_too() {
    let (registry, origin) = (Registry::default(), from(1, usize::MAX, usize::MAX));
    let enter = || registry.enter(origin.clone(), Comers::Nodes, 0);
    assert!((0..=limits::PLACES_OF_NODES).all(|_| enter().is_ok()));
    assert_eq!(enter().err(), Some(Refused::Total(1)));
    let own = from(usize::MAX, 1, usize::MAX);
    assert!(registry.enter(own, Comers::Nodes, 0).is_err(), "the limit of a listener that is for nodes alone");
}

#[test]
fn an_idle_connection_is_closed_and_an_active_one_is_not() {
    let registry = Registry::default();
    let enter = |now_ms| registry.enter(from(10, 10, 10), Comers::Clients, now_ms).unwrap().1;
    let (idle, active) = (enter(0), enter(900));
    registry.check(1_001, 1_000);
    assert_eq!(idle.closing(), Some("the connection was idle for connections.max.idle.ms"));
    assert_eq!(active.closing(), None);
}

#[test]
fn a_large_frame_may_take_its_time_but_not_pause_for_long() {
    let pause = limits::FRAME_PAUSE.as_millis() as u64;
    let vitals = Vitals::default();
    vitals.holds_memory.store(true, Ordering::Relaxed);
    for now in (0..100 * pause).step_by(pause as usize / 2) {
        assert!(vitals.overdue(now, u64::MAX).is_none());
        vitals.active_ms.store(now, Ordering::Relaxed);
    }
    assert!(vitals.overdue(101 * pause, u64::MAX).is_some());
    vitals.holds_memory.store(false, Ordering::Relaxed);
    assert!(vitals.overdue(101 * pause, u64::MAX).is_none(), "a small one costs others nothing");
}

#[test]
fn the_time_in_which_a_frame_waits_for_memory_is_not_its_clients() {
    let vitals = Vitals::default();
    vitals.holds_memory.store(true, Ordering::Relaxed);
    vitals.active_ms.store(HELD_UP, Ordering::Relaxed);
    assert!(vitals.overdue(1 << 40, 1_000).is_none());
}

#[test]
fn who_is_not_read_for_his_quota_owes_nothing_of_his_frame_meanwhile() {
    let (vitals, long) = (Vitals::default(), 10 * limits::FRAME_PAUSE.as_millis() as u64);
    vitals.holds_memory.store(true, Ordering::Relaxed);
    vitals.is_paused.store(true, Ordering::Relaxed);
    assert_eq!(vitals.overdue(long, u64::MAX), None);
    assert!(vitals.overdue(long, long - 1).is_some(), "he may have left long ago");
    vitals.is_paused.store(false, Ordering::Relaxed);
    assert!(vitals.overdue(long, u64::MAX).is_some());
}

#[test]
fn a_slow_handler_does_not_make_its_client_miss_a_deadline() {
    let vitals = Vitals::default();
    vitals.holds_memory.store(true, Ordering::Relaxed);
    vitals.stall(1);
    vitals.active_ms.store(BUSY, Ordering::Relaxed);
    assert_eq!(vitals.overdue(1 << 40, 1_000), None);
    assert!(!vitals.sends_slowly(1 << 40));
}

#[test]
fn a_frame_that_trickles_is_closed_once_another_waits_for_memory() {
    let (registry, now_ms) = (Registry::default(), 2 * PROGRESS_MS);
    let clients = full(&registry, &from(10, 10, 10));
    for (vitals, (active_ms, progress_ms)) in clients.iter().zip([(now_ms, 0), (now_ms, now_ms), (HELD_UP, 0)]) {
        vitals.holds_memory.store(true, Ordering::Relaxed);
        vitals.active_ms.store(active_ms, Ordering::Relaxed);
        vitals.frame_progress_ms.store(progress_ms, Ordering::Relaxed);
    }
    registry.check(now_ms, u64::MAX);
    assert_eq!(closing(&clients), [false; 3]);
    clients[2].waits_for_memory.store(true, Ordering::Relaxed);
    registry.check(now_ms, u64::MAX);
    assert_eq!(closing(&clients), [true, false, false]);
}

#[test]
fn check_reaches_every_connection_of_a_large_registry() {
    let (registry, origin) = (Registry::default(), from(usize::MAX, usize::MAX, usize::MAX));
    let enter = |_| registry.enter(origin.clone(), Comers::Clients, 0).unwrap().1;
    let clients: Vec<_> = (0..2 * COPIED_AT_ONCE + 1).map(enter).collect();
    registry.check(10, 5);
    assert!(registry.all().len() == clients.len() && !closing(&clients).contains(&false));
}
