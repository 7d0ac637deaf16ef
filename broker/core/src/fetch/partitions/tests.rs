use super::*;

const QUIET: ReadSummary =
    ReadSummary { has_records: false, high_watermark: 0, log_start_offset: 0, has_error: false, has_redirect: false };

fn topic() -> TopicKey {
    TopicKey::Name("t".into())
}

fn at(fetch_offset: i64) -> Params {
    Params {
        fetch_offset,
        synced_offset: fetch_offset,
        log_start_offset: -1,
        max_bytes: 10,
        current_leader_epoch: -1,
        last_fetched_epoch: -1,
    }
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

/// A table of `count` partitions, all of which were sent to the client.
fn reported(count: i32) -> Partitions<bool> {
    let mut table = Partitions::default();
    replace(&mut table, &Vec::from_iter((0..count).map(|partition| (partition, 0))));
    round(&mut table);
    table
}

/// Reports one summary for each partition, in serving order. Returns the partitions that an incremental response includes.
fn included(table: &mut Partitions<bool>, summaries: &[ReadSummary]) -> Vec<i32> {
    let mut slots = table.in_order();
    let mut summaries = summaries.iter();
    slots.retain(|slot| table.report(*slot, summaries.next().expect("a summary for each partition"), false));
    indexes(table, &slots)
}

#[test]
fn an_incremental_response_includes_only_what_changed() {
    let mut table = reported(5);
    let (grown, trimmed) = (ReadSummary { high_watermark: 11, ..QUIET }, ReadSummary { log_start_offset: 3, ..QUIET });
    let redirect = ReadSummary { has_redirect: true, ..QUIET };
    let error = ReadSummary { high_watermark: -1, log_start_offset: -1, has_error: true, ..QUIET };
    assert_eq!(included(&mut table, &[QUIET, grown, trimmed, redirect, error]), [1, 2, 3, 4]);
    let recovered = included(&mut table, &[QUIET, grown, trimmed, QUIET, QUIET]);
    assert_eq!(recovered, [3, 4], "a partition is sent again after its error or redirect");
}

#[test]
fn a_follower_is_sent_the_high_watermark_again_after_it_has_truncated_its_log() {
    let mut table = reported(1);
    let diverging = ReadSummary { has_redirect: true, ..QUIET };
    let sent = [diverging, QUIET, diverging, QUIET, QUIET].map(|summary| included(&mut table, &[summary]).len());
    assert_eq!(sent, [1, 1, 1, 1, 0]);
}

#[test]
fn an_incremental_request_updates_adds_and_forgets_partitions() {
    let mut table = reported(3);
    table.put(&topic(), 1, at(42));
    table.put(&TopicKey::Name("u".into()), 7, at(5));
    table.forget(&topic(), 0);
    table.forget(&TopicKey::Name("unknown".into()), 3);
    let wanted = table.in_order().into_iter().map(|slot| table.entry(slot).wanted());
    let offsets: Vec<_> = wanted.map(|wanted| (wanted.partition, wanted.params.fetch_offset)).collect();
    assert_eq!(offsets, [(1, 42), (2, 0), (7, 5)]);
    assert_eq!(included(&mut table, &[QUIET; 3]), [7], "a new partition is always sent once");
}

#[test]
fn a_partition_that_a_full_request_names_twice_is_read_once() {
    let mut table = Partitions::default();
    replace(&mut table, &[(0, 1), (0, 2)]);
    assert_eq!((round(&mut table), table.entry(0).wanted().params), (vec![0], at(2)));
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
