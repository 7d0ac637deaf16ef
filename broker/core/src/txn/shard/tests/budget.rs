//! Tests of the memory budget of transactional ids, and of their eviction.

use super::*;
use crate::budget::Budget;

const HOUR_MS: i64 = 60 * 60 * 1000;

/// A shard whose budget has space for three ids with one-character names.
fn world() -> (World, Arc<Budget>) {
    let (mut world, budget) = (World::new(TxnVersion::V2), Budget::new("transaction.state.max.bytes", 1800));
    world.shard.attach(&budget);
    (world, budget)
}

/// Initializes an id, one millisecond after the previous one.
fn init(world: &mut World, id: &str) -> Result<(i64, i16), TxnError> {
    (world.id, world.now_ms) = (id.into(), world.now_ms + 1);
    world.init(None)
}

fn ids(world: &World) -> String {
    world.shard.list().map(|listed| listed.id.to_string()).collect()
}

#[test]
fn a_new_id_evicts_the_id_that_has_been_idle_longest() {
    let (mut world, _) = world();
    for id in ["a", "b", "c", "a"] {
        init(&mut world, id).unwrap();
    }
    assert_eq!(init(&mut world, "d"), Err(TxnError::TooManyIds), "no id has been idle for an hour");
    world.now_ms += HOUR_MS;
    init(&mut world, "d").unwrap();
    assert_eq!(ids(&world), "acd");
    init(&mut world, "e").unwrap();
    assert_eq!(ids(&world), "ade");
    world.crash();
    assert_eq!(ids(&world), "ade", "evictions are in the log");
}

#[test]
fn an_id_with_an_unfinished_transaction_is_never_evicted() {
    let (mut world, budget) = world();
    let open = init(&mut world, "a").unwrap();
    world.add(open, &[P]).unwrap();
    let ending = init(&mut world, "b").unwrap();
    world.add(ending, &[P]).unwrap();
    world.end(ending, true).unwrap();
    init(&mut world, "c").unwrap();
    world.config.eviction_idle_ms = 0;
    for id in ["d", "e"] {
        init(&mut world, id).unwrap();
    }
    assert_eq!(ids(&world), "abe");
    world.write_markers();
    world.id = "a".into();
    world.end(open, false).unwrap();
    world.write_markers();
    world.now_ms += 10;
    world.step(|shard, step| shard.evict_idle(eviction::UNKNOWN, usize::MAX, step));
    assert_eq!((ids(&world), budget.usage()), (String::new(), Usage::default()));
}

#[test]
fn ids_that_were_loaded_above_the_limit_keep_working_and_shrink_to_it() {
    let mut world = World::new(TxnVersion::V2);
    for id in ["a", "b", "c", "d", "e"] {
        init(&mut world, id).unwrap();
    }
    world.crash();
    world.shard.attach(&Budget::new("transaction.state.max.bytes", 1800));
    let producer = init(&mut world, "a").unwrap();
    world.add(producer, &[P]).unwrap();
    world.now_ms += HOUR_MS;
    init(&mut world, "f").unwrap();
    assert_eq!(ids(&world), "adef");
    init(&mut world, "g").unwrap();
    assert_eq!(ids(&world), "afg");
}

#[test]
fn partitions_above_the_budget_are_rejected_until_a_transaction_ends() {
    let (mut world, _) = world();
    let partitions: Vec<_> = (0..6).map(|index| ("t", index)).collect();
    let second = init(&mut world, "b").unwrap();
    let first = init(&mut world, "a").unwrap();
    world.add(first, &partitions).unwrap();
    world.id = "b".into();
    assert!(matches!(world.add(second, &partitions), Err(TxnError::OverBudget(_))));
    world.id = "a".into();
    world.end(first, true).unwrap();
    world.write_markers();
    world.id = "b".into();
    world.add(second, &partitions).unwrap();
}
