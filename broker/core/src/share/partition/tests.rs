mod model;

use super::*;
use crate::share::coordinator::merge::merge;

const A: Owner = Owner(1);
const B: Owner = Owner(2);
const ACCEPT: i8 = 1;
const RELEASE: i8 = 2;
const REJECT: i8 = 3;
const RENEW: i8 = 4;
const BACKOFF: RedeliveryBackoff = RedeliveryBackoff { first_ms: 100, max_ms: 500 };
/// The time of each acknowledgement.
const ACK_MS: u64 = 500;

/// A share partition over a log.
struct Leader {
    state: SharePartition,
    log: Vec<LogBatch>,
    limits: Limits,
}

fn stored(first_offset: i64, last_offset: i64, state: DeliveryState, delivery_count: i16) -> StateBatch {
    StateBatch { first_offset, last_offset, state, delivery_count }
}

fn leader(log: &[(i64, i64)]) -> Leader {
    loaded(0, &[], log)
}

fn loaded(start: i64, batches: &[StateBatch], log: &[(i64, i64)]) -> Leader {
    let limits = Limits {
        delivery_count: 5,
        record_locks: 100,
        lock_duration_ms: 1000,
        has_dead_letters: false,
        backoff: RedeliveryBackoff::NONE,
    };
    let log = log.iter().map(|&(first, last)| LogBatch { first, last, is_skipped: false }).collect();
    Leader { state: SharePartition::new(start, batches, &limits), log, limits }
}

impl Leader {
    /// First offset, last offset and delivery count of each acquired range.
    fn fetch_with(&mut self, owner: Owner, demand: Demand, now_ms: u64) -> Vec<(i64, i64, i16)> {
        let Some(offset) = self.state.next_offset(&self.limits) else { return Vec::new() };
        let batches = self.log.iter().copied().filter(|batch| batch.last >= offset);
        let plan = self.state.plan(batches, &demand, &self.limits);
        self.state.acquire(&plan, owner, now_ms, &self.limits);
        plan.acquired.iter().map(|range| (range.first, range.last, range.delivery_count)).collect()
    }

    fn fetch(&mut self, owner: Owner, max_records: i64) -> Vec<(i64, i64, i16)> {
        self.fetch_with(owner, Demand { max_records, batch_size: 500, is_exact: false }, 0)
    }

    fn fetch_exactly(&mut self, owner: Owner, max_records: i64) -> Vec<(i64, i64, i16)> {
        self.fetch_with(owner, Demand { max_records, batch_size: 500, is_exact: true }, 0)
    }

    fn ack(&mut self, owner: Owner, first: i64, last: i64, types: &[i8]) -> Result<bool, AckError> {
        self.state.acknowledge(&[AckBatch { first, last, types: types.to_vec() }], owner, ACK_MS, &self.limits)
    }

    fn write(&mut self) -> Update {
        let update = self.state.begin_write().unwrap();
        self.state.end_write(true);
        update
    }

    fn fail_write(&mut self) {
        self.state.begin_write().unwrap();
        self.state.end_write(false);
    }

    fn ack_durably(&mut self, owner: Owner, first: i64, last: i64, kind: i8) -> Update {
        assert_eq!(self.ack(owner, first, last, &[kind]), Ok(true));
        self.write()
    }
}

#[test]
fn batch_mode_rounds_up_to_a_batch_and_record_mode_is_exact() {
    let mut leader = leader(&[(0, 9), (10, 19), (20, 29), (30, 39), (40, 49), (50, 59)]);
    assert_eq!(leader.fetch(A, 11), [(0, 19, 1)]);
    assert_eq!(leader.fetch_exactly(B, 3), [(20, 22, 1)]);
    let in_ranges_of_15 = Demand { max_records: 500, batch_size: 15, is_exact: false };
    assert_eq!(leader.fetch_with(A, in_ranges_of_15, 0), [(23, 39, 1), (40, 59, 1)]);
    assert_eq!(leader.fetch(B, 10), []);
}

#[test]
fn concurrent_acknowledgements_share_a_write_that_counts_finished_records() {
    let mut leader = leader(&[(0, 9)]);
    leader.fetch_exactly(A, 5);
    leader.fetch_exactly(B, 5);
    leader.ack(A, 0, 4, &[ACCEPT, ACCEPT, RELEASE, REJECT, 0]).unwrap();
    leader.ack(B, 5, 7, &[ACCEPT]).unwrap();
    let batches = vec![
        stored(2, 2, DeliveryState::Available, 1),
        stored(3, 4, DeliveryState::Archived, 1),
        stored(5, 7, DeliveryState::Acknowledged, 1),
    ];
    assert_eq!(leader.state.begin_write(), Some(Update { start_offset: 2, delivery_complete_count: 5, batches }));
    leader.ack(B, 8, 9, &[ACCEPT]).unwrap();
    assert_eq!(leader.state.begin_write(), None);
    assert_eq!((leader.state.window.start(), leader.fetch(B, 10)), (0, vec![]));
    leader.state.end_write(true);
    assert_eq!((leader.state.window.start(), leader.fetch(B, 10)), (2, vec![(2, 2, 2)]));
    assert_eq!(leader.write().delivery_complete_count, 7);
    assert_eq!(
        leader.ack_durably(B, 2, 2, ACCEPT),
        Update { start_offset: 10, delivery_complete_count: 0, batches: vec![] }
    );
    assert!(leader.state.is_idle());
}

#[test]
fn a_failed_write_returns_the_locks_to_their_member() {
    let mut leader = leader(&[(0, 9)]);
    leader.fetch(A, 10);
    leader.ack(A, 0, 9, &[ACCEPT]).unwrap();
    leader.state.begin_write().unwrap();
    leader.state.end_write(false);
    assert_eq!((leader.state.window.start(), leader.state.next_expiry_ms()), (0, Some(1000)));
    assert_eq!(leader.ack_durably(A, 0, 9, ACCEPT).start_offset, 10);
}

#[test]
fn acknowledgements_of_records_without_a_lock_change_nothing() {
    let mut leader = leader(&[(0, 4), (5, 9)]);
    assert_eq!(leader.ack(A, 0, 0, &[ACCEPT]), Err(AckError::NotAcquired(0)));
    leader.fetch(A, 1);
    leader.fetch(B, 1);
    assert_eq!(leader.ack(A, 0, 5, &[ACCEPT]), Err(AckError::NotAcquired(5)));
    assert_eq!(leader.ack(B, 5, i64::MAX, &[ACCEPT]), Err(AckError::NeverDelivered(i64::MAX)));
    assert!(!leader.state.needs_write());
    leader.ack_durably(A, 0, 4, ACCEPT);
    assert_eq!(leader.ack(B, 0, 4, &[RELEASE]), Ok(false));
}

#[test]
fn malformed_acknowledgements_are_rejected() {
    let batch = |first, last, types: &[i8]| AckBatch { first, last, types: types.to_vec() };
    let check = |batches: &[AckBatch]| AckBatch::validate(batches, false, true);
    assert_eq!(check(&[batch(0, 1, &[1, 2]), batch(2, i64::MAX, &[0])]), Ok(()));
    assert_eq!(check(&[batch(0, 1, &[1]), batch(1, 2, &[1])]), Err(AckError::Order(1, 2)));
    assert_eq!(check(&[batch(i64::MIN, i64::MAX, &[1, 1])]), Err(AckError::Order(i64::MIN, i64::MAX)));
    assert_eq!(check(&[batch(3, 2, &[1])]), Err(AckError::Order(3, 2)));
    assert_eq!(check(&[batch(0, 0, &[])]), Err(AckError::TypeCount(0, 0, 0)));
    assert_eq!(check(&[batch(0, 2, &[1, 1])]), Err(AckError::TypeCount(0, 2, 2)));
    assert_eq!(check(&[batch(0, 0, &[5])]), Err(AckError::UnknownType(5)));
    assert_eq!(check(&[batch(0, 0, &[RENEW])]), Err(AckError::UndeclaredRenew));
    assert_eq!(AckBatch::validate(&[batch(0, 0, &[RENEW])], true, false), Err(AckError::RenewDisabled));
}

#[test]
fn a_lock_expires_unless_it_is_renewed() {
    let mut leader = leader(&[(0, 9)]);
    leader.fetch(A, 10);
    assert_eq!(leader.ack(A, 0, 3, &[RENEW]), Ok(false));
    leader.state.expire_locks(1000, &leader.limits);
    assert_eq!(leader.write().batches, [stored(4, 9, DeliveryState::Available, 1)]);
    assert_eq!(leader.state.next_expiry_ms(), Some(1500));
    assert_eq!(leader.ack(A, 4, 4, &[ACCEPT]), Err(AckError::NotAcquired(4)));
    assert_eq!(leader.fetch(B, 10), [(4, 9, 2)]);
}

#[test]
fn a_poisonous_record_does_not_take_its_batch_along() {
    let mut leader = leader(&[(0, 39)]);
    let mut accepted = 0;
    while let Some(&(first, last, _)) = leader.fetch(A, 500).first() {
        let is_poisoned = (first..=last).contains(&17);
        accepted += if is_poisoned { 0 } else { last - first + 1 };
        leader.ack_durably(A, first, last, if is_poisoned { RELEASE } else { ACCEPT });
    }
    assert_eq!((accepted, leader.state.window.start()), (39, 40));
}

#[test]
fn each_throttled_delivery_of_a_record_is_half_as_large_as_the_previous_one() {
    let mut leader = leader(&[(0, 511)]);
    leader.limits.delivery_count = 10;
    let sizes = [512, 512, 512, 512, 512, 256, 128, 64, 32, 1];
    while let Some(&(first, last, count)) = leader.fetch(A, 512).first() {
        assert_eq!(last - first + 1, sizes[count as usize - 1], "delivery {count} of offset {first}");
        leader.ack_durably(A, first, last, RELEASE);
    }
    assert_eq!(leader.state.window.start(), 512);
}

#[test]
fn compacted_and_aborted_offsets_are_archived_without_a_delivery() {
    let mut leader = leader(&[(5, 9), (10, 14), (20, 24)]);
    leader.log[1].is_skipped = true;
    assert_eq!(leader.fetch(A, 500), [(5, 9, 1), (20, 24, 1)]);
    assert_eq!(leader.write(), Update { start_offset: 5, delivery_complete_count: 10, batches: vec![] });
    assert_eq!(leader.ack_durably(A, 5, 9, ACCEPT).start_offset, 20);
}

#[test]
fn a_record_is_archived_only_after_its_dead_letter() {
    let mut leader = leader(&[(0, 1)]);
    leader.limits.has_dead_letters = true;
    leader.fetch(A, 2);
    leader.ack(A, 0, 1, &[REJECT, ACCEPT]).unwrap();
    assert_eq!(leader.state.undeliverable().count(), 0);
    let update = leader.write();
    let mut next = loaded(update.start_offset, &update.batches, &[(0, 1)]);
    let due: Vec<_> = next.state.undeliverable().collect();
    assert_eq!(due, [Undeliverable { first: 0, last: 0, delivery_count: 1, cause: Cause::Rejected }]);
    next.state.set_log_start_offset(2);
    assert_eq!((next.fetch(A, 2), next.state.window.start(), next.state.is_idle()), (vec![], 0, false));
    next.state.dead_letters_written(&due);
    assert_eq!(next.write().start_offset, 2);
}

/// KAFKA-19972.
#[test]
fn a_record_whose_consumers_crash_is_archived_at_the_limit() {
    let mut leader = leader(&[(0, 0)]);
    for count in 1..=5 {
        assert_eq!(leader.fetch(A, 1), [(0, 0, count)]);
        leader.state.release(A, 0, &leader.limits);
        leader.write();
    }
    assert_eq!((leader.fetch(A, 1), leader.state.window.start()), (vec![], 1));
}

/// KAFKA-19953.
#[test]
fn closing_a_session_releases_its_records_around_those_of_another() {
    let mut leader = leader(&[(0, 9)]);
    for owner in [B, A, B] {
        leader.fetch_exactly(owner, 3);
    }
    leader.state.release(B, 0, &leader.limits);
    leader.write();
    assert_eq!(leader.fetch(A, 500), [(0, 2, 2), (6, 8, 2), (9, 9, 1)]);
}

/// KAFKA-19954.
#[test]
fn a_start_offset_inside_a_batch_delivers_nothing_twice() {
    let mut leader = loaded(5, &[], &[(0, 99)]);
    assert_eq!(leader.fetch_exactly(A, 5), [(5, 9, 1)]);
    leader.ack_durably(A, 5, 9, ACCEPT);
    assert_eq!(leader.fetch_exactly(A, 5), [(10, 14, 1)]);
}

/// KAFKA-19632.
#[test]
fn a_hole_in_loaded_state_is_delivered_up_to_the_stored_range() {
    let mut leader = loaded(10, &[stored(15, 18, DeliveryState::Available, 2)], &[(10, 19)]);
    assert_eq!(leader.fetch(A, 1), [(10, 14, 1)]);
    assert_eq!(leader.fetch(A, 500), [(15, 18, 3), (19, 19, 1)]);
}

/// KAFKA-19859.
#[test]
fn the_start_offset_does_not_fall_after_the_log_start_has_passed_acquired_records() {
    let mut leader = leader(&[(0, 9), (10, 19), (20, 29)]);
    leader.fetch(A, 20);
    leader.state.set_log_start_offset(15);
    assert_eq!(leader.ack(A, 0, 9, &[RELEASE]), Ok(false));
    assert_eq!(leader.ack_durably(A, 10, 19, RELEASE).start_offset, 15);
    assert_eq!(leader.fetch(B, 1), [(15, 19, 2)]);
    leader.state.set_log_start_offset(25);
    assert_eq!((leader.write().start_offset, leader.fetch(B, 1)), (25, vec![(25, 29, 1)]));
}

/// KAFKA-19555.
#[test]
fn a_full_window_delivers_only_its_released_records() {
    let mut leader = leader(&[(0, 49), (50, 109), (110, 119)]);
    assert_eq!(leader.fetch(A, 500), [(0, 109, 1)]);
    leader.ack_durably(A, 1, 108, ACCEPT);
    assert_eq!(leader.state.next_offset(&leader.limits), None);
    leader.ack_durably(A, 109, 109, RELEASE);
    assert_eq!(leader.fetch(B, 500), [(109, 109, 2)]);
    leader.ack_durably(A, 0, 0, ACCEPT);
    assert_eq!(leader.fetch(B, 500), [(110, 119, 1)]);
}

#[test]
fn the_backoff_doubles_up_to_its_maximum_and_does_not_delay_archiving() {
    let mut leader = leader(&[(0, 0)]);
    leader.limits.backoff = BACKOFF;
    for (count, pause_ms) in (1..).zip([100, 200, 400, 500]) {
        assert_eq!(leader.fetch(A, 1), [(0, 0, count)]);
        leader.ack_durably(A, 0, 0, RELEASE);
        let until_ms = ACK_MS + pause_ms;
        assert_eq!((leader.state.next_expiry_ms(), leader.state.is_idle()), (Some(until_ms), false));
        leader.state.expire_locks(until_ms - 1, &leader.limits);
        assert_eq!(leader.fetch(B, 1), []);
        leader.state.expire_locks(until_ms, &leader.limits);
    }
    assert_eq!(leader.fetch(A, 1), [(0, 0, 5)]);
    assert_eq!(leader.ack_durably(A, 0, 0, RELEASE).start_offset, 1);
}

#[test]
fn an_expired_lock_starts_a_backoff() {
    let mut leader = leader(&[(0, 0)]);
    leader.limits.backoff = BACKOFF;
    leader.fetch(A, 1);
    leader.state.expire_locks(1000, &leader.limits);
    leader.write();
    assert_eq!((leader.fetch(B, 1), leader.state.next_expiry_ms()), (vec![], Some(1100)));
}

/// A group with a backoff, whose first record is paused. Each record of the log is a batch.
fn with_a_paused_record(records: i64) -> Leader {
    let mut leader = leader(&(0..records).map(|offset| (offset, offset)).collect::<Vec<_>>());
    leader.limits.backoff = BACKOFF;
    leader.fetch(A, 1);
    leader.ack_durably(A, 0, 0, RELEASE);
    leader
}

#[test]
fn a_paused_record_takes_one_lock_and_does_not_stop_its_partition() {
    let mut leader = with_a_paused_record(1000);
    for first in (1..900).step_by(99) {
        assert_eq!(leader.fetch(A, 500), [(first, first + 98, 1)]);
        assert_eq!(leader.fetch(B, 500), []);
        leader.ack(A, first, first + 98, &[ACCEPT]).unwrap();
        assert_eq!(leader.fetch(B, 500), [], "the acknowledgement is not stored yet");
        assert_eq!(leader.write().delivery_complete_count as i64, first + 98);
    }
    leader.state.expire_locks(ACK_MS + 100, &leader.limits);
    assert_eq!(leader.fetch(B, 1), [(0, 0, 2)]);
    assert_eq!(leader.ack_durably(B, 0, 0, ACCEPT).start_offset, 991);
}

#[test]
fn rejections_and_markers_after_a_paused_record_neither_stop_its_partition_nor_grow_its_state() {
    let mut leader = with_a_paused_record(30_000);
    leader.log.iter_mut().skip(1).step_by(3).for_each(|batch| batch.is_skipped = true);
    let mut stored = Vec::new();
    while let acquired @ [_, ..] = &leader.fetch(A, 500)[..] {
        let acknowledge = |&(first, last, _): &(i64, i64, i16)| {
            let types = (first..=last).map(|offset| if offset % 2 == 0 { ACCEPT } else { REJECT }).collect();
            AckBatch { first, last, types }
        };
        let batches: Vec<_> = acquired.iter().map(acknowledge).collect();
        leader.state.acknowledge(&batches, A, ACK_MS, &leader.limits).unwrap();
        stored = merge(stored.iter().chain(&leader.write().batches), 0);
        assert!(stored.len().max(leader.state.window.iter().len()) < 200);
    }
    assert_eq!(leader.state.window.end(), 30_000);
    let mut next = loaded(0, &stored, &[]);
    next.log = leader.log;
    assert_eq!(next.fetch(B, 500), [(0, 0, 1)], "the next leader delivers only the paused record");
}

#[test]
fn a_backoff_blocks_neither_a_rollback_nor_later_records_nor_retention() {
    let mut leader = leader(&[(0, 0), (1, 1)]);
    leader.limits.backoff = BACKOFF;
    leader.fetch(A, 1);
    leader.ack(A, 0, 0, &[RELEASE]).unwrap();
    leader.fail_write();
    assert_eq!(leader.state.next_expiry_ms(), Some(1000), "the lock is restored");
    leader.state.release(A, 0, &leader.limits);
    leader.fail_write();
    assert!(!leader.state.needs_write());
    assert_eq!(leader.fetch(B, 10), [(1, 1, 1)]);
    leader.state.set_log_start_offset(1);
    assert_eq!(leader.state.window.start(), 1);
}

#[test]
fn a_record_counts_as_dropped_only_once_that_is_stored() {
    let mut leader = leader(&[(0, 2)]);
    leader.limits.delivery_count = 1;
    leader.fetch(A, 3);
    leader.ack(A, 0, 2, &[RELEASE]).unwrap();
    leader.fail_write();
    assert_eq!(leader.state.take_counts(), Counts { released: 3, ..Counts::default() });
    leader.ack_durably(A, 0, 0, ACCEPT);
    leader.state.expire_locks(1000, &leader.limits);
    leader.fail_write();
    leader.write();
    let dropped = ByCause { rejected: 0, delivery_limit: 2 };
    let expected =
        Counts { accepted: 1, expired_locks: 2, dropped, first_dropped_at_limit: Some(1), ..Counts::default() };
    assert_eq!(leader.state.take_counts(), expected);
}

#[test]
fn records_count_as_dropped_if_their_group_loses_its_dead_letter_topic() {
    let mut leader = leader(&[(0, 1)]);
    leader.limits.delivery_count = 1;
    leader.limits.has_dead_letters = true;
    leader.fetch(A, 2);
    leader.ack_durably(A, 0, 0, RELEASE);
    let due: Vec<_> = leader.state.undeliverable().collect();
    leader.state.dead_letters_written(&due);
    leader.ack_durably(A, 1, 1, RELEASE);
    leader.state.drop_undeliverable();
    assert_eq!(leader.write().start_offset, 2);
    let counts = leader.state.take_counts();
    let one = ByCause { rejected: 0, delivery_limit: 1 };
    assert_eq!((counts.dead_letters, counts.dropped, counts.first_dropped_at_limit), (one, one, Some(1)));
}
