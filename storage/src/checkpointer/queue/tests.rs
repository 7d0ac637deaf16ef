use super::*;

const MIB: u64 = 1 << 20;

fn log(partition: i32) -> Key {
    ("orders".into(), partition)
}

/// A queue of this many logs, which changed in period 0.
fn queue_of(count: i32) -> Queue {
    let mut queue = Queue::default();
    (0..count).for_each(|partition| assert_eq!(queue.add_log(log(partition), 0), partition == 0));
    queue
}

/// The partitions of the next group.
fn next(queue: &mut Queue, period: u32, mark: u64, urgency: Urgency) -> Vec<i32> {
    let group = queue.take_group(period, (mark, urgency), u64::MAX).unwrap_or_default();
    group.large.iter().chain(&group.old).map(|(_, partition)| *partition).collect()
}

#[test]
fn busy_log_is_due_at_once_and_a_slow_one_after_20_seconds() {
    let mut queue = queue_of(2);
    assert!(!queue.add_bytes(log(0), MIB, u64::MAX) && !queue.add_bytes(log(1), 3 * MIB, u64::MAX));
    assert!(queue.add_bytes(log(1), MIB, u64::MAX));
    assert_eq!(next(&mut queue, 0, 0, Urgency::Low), [1]);
    queue.add_log(log(0), 9);
    assert!(next(&mut queue, 9, 0, Urgency::Low).is_empty());
    assert_eq!(next(&mut queue, 10, 0, Urgency::Low), [0, 1]);
    assert!(queue.numbers().is_empty());
}

#[test]
fn oldest_logs_are_due_when_all_together_have_too_much() {
    let mut queue = queue_of(64);
    let wakeups = Vec::from_iter((0..64).filter(|partition| queue.add_bytes(log(*partition), MIB, u64::MAX)));
    assert_eq!(wakeups, [63]);
    assert_eq!(next(&mut queue, 0, 0, Urgency::Low), [0, 1, 2, 3]);
    assert!(next(&mut queue, 0, 0, Urgency::Low).is_empty());
}

#[test]
fn journal_that_fills_up_gets_only_the_logs_before_its_mark() {
    let mut queue = queue_of(100);
    assert!(next(&mut queue, 0, 70, Urgency::Low).is_empty());
    assert_eq!(next(&mut queue, 0, 70, Urgency::Due), Vec::from_iter(0..64));
    assert_eq!(next(&mut queue, 0, 70, Urgency::Due), Vec::from_iter(64..70));
    assert_eq!(queue.numbers(), 70..100);
}

#[test]
fn bulk_writes_and_old_logs_share_a_group() {
    let mut queue = queue_of(100);
    [98, 99].into_iter().for_each(|partition| _ = queue.add_bytes(log(partition), 4 * MIB, u64::MAX));
    assert_eq!(next(&mut queue, 10, 0, Urgency::Low), Vec::from_iter([98].into_iter().chain(0..63)));
}

#[test]
fn log_that_has_rolled_is_due_at_once() {
    let mut queue = queue_of(3);
    [2, 1, 2].into_iter().for_each(|partition| queue.add_roll(log(partition)));
    assert_eq!(next(&mut queue, 0, 0, Urgency::Low), [2, 1]);
    assert!(next(&mut queue, 0, 0, Urgency::Low).is_empty());
}

#[test]
fn every_log_is_due_before_writers_are_held_back() {
    let mut queue = queue_of(2);
    assert_eq!([0, 1].map(|partition| queue.add_bytes(log(partition), MIB, 4 * MIB)), [false, true]);
    assert!(queue.take_group(0, (0, Urgency::Low), 5 * MIB).is_none());
    assert_eq!(queue.take_group(0, (0, Urgency::Low), 4 * MIB).unwrap_or_default().large.len(), 2);
}
