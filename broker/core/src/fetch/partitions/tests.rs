use super::*;

const QUIET: ReadSummary =
    ReadSummary { has_records: false, high_watermark: 0, log_start_offset: 0, has_error: false, has_redirect: false };

fn topic() -> TopicKey {
    TopicKey::Name("t".into())
}

fn at(fetch_offset: i64) -> Params {
    Params { fetch_offset, log_start_offset: -1, max_bytes: 10, current_leader_epoch: -1, last_fetched_epoch: -1 }
}

fn indexes(table: &Partitions<bool>, slots: &[usize]) -> Vec<i32> {
    slots.iter().map(|slot| table.entry(*slot).wanted().partition).collect()
}

/// Reports all pending partitions as idle, sets their state, and returns their indexes.
fn round(table: &mut Partitions<bool>) -> Vec<i32> {
    let pending = table.pending();
    for &slot in &pending {
        *table.entry_mut(slot).1 = true;
        table.report(slot, &QUIET, true);
    }
    indexes(table, &pending)
}

fn replace(table: &mut Partitions<bool>, request: &[(i32, i64)]) {
    let topic = topic();
    table.replace(request.iter().map(|(partition, offset)| (&topic, *partition, at(*offset))));
}

#[test]
fn a_rotated_full_request_makes_only_changed_partitions_pending() {
    let mut table = Partitions::default();
    replace(&mut table, &[(0, 0), (1, 0), (2, 0)]);
    assert_eq!(round(&mut table), [0, 1, 2]);
    replace(&mut table, &[(1, 0), (2, 5), (0, 0)]);
    assert_eq!(indexes(&table, table.listing()), [1, 2, 0]);
    assert_eq!(round(&mut table), [2]);
    assert!(round(&mut table).is_empty());
}

#[test]
fn any_sequence_of_full_requests_is_listed_in_order_and_loses_no_pending_partition() {
    let (mut table, mut random) = (Partitions::default(), 1u32);
    let mut draw = |below: u32| {
        random = random.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
        (random >> 16) % below
    };
    for _ in 0..2_000 {
        let request: Vec<(i32, i64)> = (0..draw(12)).map(|_| (draw(9) as i32, i64::from(draw(2)))).collect();
        replace(&mut table, &request);
        let mut expected = Vec::new();
        for (partition, _) in &request {
            if !expected.contains(partition) {
                expected.push(*partition);
            }
        }
        assert_eq!(indexes(&table, table.listing()), expected);
        assert_eq!(table.max_bytes(), 10 * expected.len() as u64);
        if draw(3) > 0 {
            let pending = round(&mut table);
            expected.retain(|partition| pending.contains(partition));
            assert_eq!(pending, expected);
            assert!((0..table.len()).all(|slot| table.entry(slot).state), "a new or moved entry was not pending");
        }
    }
}

#[test]
fn forgotten_partitions_release_their_memory() {
    let mut table = Partitions::<bool>::default();
    for partition in 0..2_000 {
        table.put(&topic(), partition, at(0));
    }
    (1..2_000).for_each(|partition| table.forget(&topic(), partition));
    assert!(table.slots.capacity() < 100 && table.entries.capacity() < 100 && table.pending.capacity() < 200);
    assert_eq!(round(&mut table), [0]);
}
