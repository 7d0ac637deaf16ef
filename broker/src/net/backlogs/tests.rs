use super::*;

const MIB: usize = 1 << 20;
/// The value of `admin.response.max.bytes` in these tests, which makes the bound on all backlogs 300 MiB.
const RESPONSE: usize = 100 * MIB;

fn client(name: &str) -> Client {
    Client { principal: name.into(), address: None, is_node: name == "node" }
}

fn ids(evictions: &[Eviction]) -> Vec<u64> {
    evictions.iter().map(|eviction| eviction.connection).collect()
}

fn hold(backlogs: &mut Backlogs, id: u64, name: &str, mib: usize) -> Vec<u64> {
    backlogs.set(id, client(name), mib * MIB, 0, id);
    ids(&backlogs.evict_excess(id, RESPONSE))
}

#[test]
fn the_client_that_holds_the_most_loses_its_oldest_connections() {
    let mut backlogs = Backlogs::default();
    assert!(hold(&mut backlogs, 0, "neighbor", 50).is_empty());
    assert!((1..=250).all(|id| hold(&mut backlogs, id, "greedy", 1).is_empty()));
    assert_eq!(hold(&mut backlogs, 251, "neighbor", 2), [1, 2]);
    assert_eq!(hold(&mut backlogs, 252, "greedy", 1), [3]);
    assert_eq!(backlogs.excess_over(&client("neighbor")), (248 - 52) * MIB);
    assert_eq!(backlogs.excess_over(&client("greedy")), 0);

    (0..=252).for_each(|id| backlogs.remove(id));
    let Backlogs { open, by_client, by_size, total, evicted } = backlogs;
    assert_eq!([open.len(), by_client.len(), by_size.len(), total, evicted.len()], [0; 5]);
}

#[test]
fn a_connection_closes_itself_while_evicted_ones_still_hold_their_memory() {
    let mut backlogs = Backlogs::default();
    let evicted: Vec<u64> = (1..=5).flat_map(|id| hold(&mut backlogs, id, "greedy", 100)).collect();
    assert_eq!(evicted, [1, 5]);
    evicted.into_iter().for_each(|id| backlogs.remove(id));
    assert_eq!(hold(&mut backlogs, 6, "greedy", 100), [2]);
}

#[test]
fn a_single_response_may_exceed_the_bound() {
    let mut backlogs = Backlogs::default();
    assert!(hold(&mut backlogs, 1, "leader", 400).is_empty());
    assert_eq!(hold(&mut backlogs, 2, "leader", 400), [1]);
}

#[test]
fn connections_without_progress_are_closed_only_while_memory_is_short() {
    let mut backlogs = Backlogs::default();
    for (id, name, mib) in [(1, "reading", 60), (2, "trickling", 50), (3, "paused", 1)] {
        hold(&mut backlogs, id, name, mib);
    }
    let sent = |id| if id == 1 { PROGRESS_BYTES as u64 } else { 1 };
    assert!(backlogs.evict_stalled(sent, RESPONSE, PROGRESS_MS).is_empty());
    assert_eq!(ids(&backlogs.evict_stalled(sent, RESPONSE, 2 * PROGRESS_MS)), [2]);
    assert!(backlogs.evict_stalled(sent, RESPONSE, 10 * PROGRESS_MS).is_empty());
}

#[test]
fn a_node_keeps_its_connections_unless_nodes_hold_most_of_the_memory() {
    let mut backlogs = Backlogs::default();
    hold(&mut backlogs, 1, "node", 140);
    hold(&mut backlogs, 2, "first", 100);
    assert_eq!(hold(&mut backlogs, 3, "second", 90), [2]);
    assert_eq!(ids(&backlogs.evict_stalled(|_| 0, RESPONSE, 2 * PROGRESS_MS)), [3]);
    (2..=3).for_each(|id| backlogs.remove(id));
    assert_eq!(hold(&mut backlogs, 4, "node", 200), [1]);
}

#[test]
fn a_paused_consumer_is_not_closed_for_the_memory_of_a_slow_reader() {
    let mut backlogs = Backlogs::default();
    for (id, name, mib) in [(1, "reading", 110), (2, "stalled", 50), (3, "paused", 1)] {
        hold(&mut backlogs, id, name, mib);
    }
    let sent = |id| if id == 1 { PROGRESS_BYTES as u64 } else { 0 };
    assert_eq!(ids(&backlogs.evict_stalled(sent, RESPONSE, 2 * PROGRESS_MS)), [2]);
}
