use super::*;

const MIB: u64 = 1 << 20;

fn add(backlog: &mut Backlog, partition: i32, bytes: u64, period: u32) -> bool {
    backlog.add(("orders".into(), partition), bytes, period)
}

fn due(backlog: &mut Backlog, period: u32) -> Vec<i32> {
    backlog.take_due(period).into_iter().map(|((_, partition), _)| partition).collect()
}

#[test]
fn busy_log_is_due_at_once_and_a_slow_one_after_seconds() {
    let mut backlog = Backlog::default();
    assert!(add(&mut backlog, 0, MIB, 7), "the first report starts the timer");
    assert!(!add(&mut backlog, 1, 3 * MIB, 7));
    assert!(add(&mut backlog, 1, MIB, 7));
    assert_eq!(due(&mut backlog, 7), [1]);
    add(&mut backlog, 0, MIB, 9);
    assert!(due(&mut backlog, 9).is_empty());
    assert_eq!(due(&mut backlog, 10), [0]);
    assert!(backlog.is_empty());
}

#[test]
fn oldest_logs_are_due_when_all_together_have_too_much() {
    let mut backlog = Backlog::default();
    let wakeups: Vec<i32> = (0..64).filter(|partition| add(&mut backlog, *partition, MIB, 0)).collect();
    assert_eq!(wakeups, [0, 63]);
    assert_eq!(due(&mut backlog, 0), Vec::from_iter(0..32));
    assert!(due(&mut backlog, 0).is_empty());
}
