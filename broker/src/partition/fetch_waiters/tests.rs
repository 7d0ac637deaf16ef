use super::*;

fn is_woken(waiter: &FetchWaiter) -> bool {
    use futures_util::FutureExt;
    waiter.satisfied().now_or_never().is_some()
}

#[test]
fn a_fetch_wakes_when_its_missing_bytes_have_come() {
    let (waiters, waiter) = (FetchWaiters::default(), FetchWaiter::new(100));
    waiters.add(waiter.clone());
    waiters.appended(60);
    assert!(!is_woken(&waiter));
    waiters.appended(60);
    assert!(is_woken(&waiter));
}

#[test]
fn a_fetch_that_left_is_not_fed() {
    let (waiters, waiter) = (FetchWaiters::default(), FetchWaiter::new(1));
    waiters.add(waiter.clone());
    waiters.remove(&waiter);
    waiters.appended(60);
    assert!(!is_woken(&waiter));
    assert_eq!(waiters.count.load(Ordering::SeqCst), 0);
}

#[test]
fn a_deleted_partition_wakes_its_fetches_at_once() {
    let (waiters, waiter) = (FetchWaiters::default(), FetchWaiter::new(1_000));
    waiters.add(waiter.clone());
    waiters.wake_all();
    assert!(is_woken(&waiter));
}
