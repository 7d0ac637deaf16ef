use jackdaw_broker_core::group::{TimerKey, TimerKind};

use super::*;

fn key(name: &str) -> TimerKey {
    TimerKey { group: "g".into(), kind: TimerKind::Session(name.into()) }
}

#[test]
fn timers_fire_in_the_order_of_their_deadlines_and_not_before() {
    let mut timers = Timers::default();
    timers.set(key("late"), 20);
    timers.set(key("early"), 10);
    assert_eq!(timers.next_ms(), Some(10));
    assert_eq!(timers.pop_due(9), None);
    assert_eq!(timers.pop_due(25), Some(key("early")));
    assert_eq!(timers.pop_due(25), Some(key("late")));
    assert_eq!((timers.pop_due(25), timers.next_ms()), (None, None));
}

#[test]
fn a_timer_moved_later_fires_once_at_its_new_time() {
    let mut timers = Timers::default();
    timers.set(key("m"), 10);
    timers.set(key("m"), 30);
    timers.set(key("m"), 50);
    assert_eq!(timers.pop_due(40), None);
    assert_eq!(timers.next_ms(), Some(50));
    assert_eq!(timers.pop_due(50), Some(key("m")));
    assert_eq!(timers.pop_due(1000), None);
}

#[test]
fn a_timer_moved_earlier_fires_once_at_its_new_time() {
    let mut timers = Timers::default();
    timers.set(key("m"), 50);
    timers.set(key("m"), 10);
    assert_eq!(timers.pop_due(10), Some(key("m")));
    assert_eq!(timers.pop_due(1000), None);
}

#[test]
fn a_cancelled_timer_never_fires_and_its_key_can_be_used_again() {
    let mut timers = Timers::default();
    timers.set(key("m"), 10);
    timers.cancel(&key("m"));
    assert_eq!(timers.pop_due(10), None);
    timers.set(key("m"), 5);
    timers.cancel(&key("m"));
    timers.set(key("m"), 20);
    assert_eq!(timers.pop_due(19), None);
    assert_eq!(timers.pop_due(20), Some(key("m")));
}

#[test]
fn cancelled_timers_do_not_pile_up() {
    let mut timers = Timers::default();
    for round in 0..10_000 {
        timers.set(key(&format!("m{round}")), 1_000_000);
        timers.cancel(&key(&format!("m{round}")));
    }
    assert!(timers.queue.len() <= 65, "{}", timers.queue.len());
}
