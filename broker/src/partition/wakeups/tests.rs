use std::sync::atomic::{AtomicUsize, Ordering};

use super::*;
use crate::partition::NotDurable;
use crate::partition::acks::Acks;

#[derive(Default)]
struct Counter(AtomicUsize);

impl Wake for Counter {
    fn wake(self: Arc<Self>) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }
}

impl Counter {
    fn count(&self) -> usize {
        self.0.load(Ordering::Relaxed)
    }
}

#[test]
fn wakeups_are_delivered_once_when_the_outermost_scope_ends() {
    let sleeper = Arc::new(Counter::default());
    let request = Wakeups::delay();
    for _partition in 0..100 {
        let _nested = Wakeups::delay();
        wake(&sleeper);
    }
    assert_eq!(sleeper.count(), 0);
    drop(request);
    assert_eq!(sleeper.count(), 1);
    wake(&sleeper);
    assert_eq!(sleeper.count(), 2);
}

#[test]
fn only_the_last_acknowledgement_wakes_the_request_and_a_missing_one_has_timed_out() {
    let (sleeper, mut acks) = (Arc::new(Counter::default()), Acks::default());
    let mut waits: Vec<_> = (10..13).map(|number| acks.add(number)).collect();
    let waker = Waker::from(sleeper.clone());
    assert!(std::pin::pin!(acks.ended()).poll(&mut std::task::Context::from_waker(&waker)).is_pending());
    waits[0].end(Ok(()));
    waits[1].end(Err(NotDurable::NotLeader));
    assert_eq!(sleeper.count(), 0);
    waits[2].end(Ok(()));
    assert_eq!(sleeper.count(), 1);

    let late = acks.add(13);
    assert!(matches!(acks.into_failures()[..], [(11, NotDurable::NotLeader), (13, NotDurable::TimedOut)]));
    assert!(late.is_abandoned());
}
