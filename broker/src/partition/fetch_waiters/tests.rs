use super::*;

fn is_woken(waiter: &FetchWaiter) -> bool {
    use futures_util::FutureExt;
    waiter.satisfied().now_or_never().is_some()
}

fn register(waiters: &FetchWaiters, missing: usize) -> Arc<Registration> {
    let registration = Registration::new(FetchWaiter::new(missing), 7);
    waiters.arm(&registration);
    registration
}

fn ready(waiter: &FetchWaiter) -> Vec<usize> {
    let mut slots = Vec::new();
    waiter.take_ready(|slot| slots.push(slot));
    slots
}

#[test]
fn a_fetch_wakes_when_its_missing_bytes_have_come() {
    let waiters = FetchWaiters::default();
    let fetch = register(&waiters, 100);
    waiters.appended(60);
    assert!(!is_woken(&fetch.waiter));
    waiters.appended(60);
    assert!(is_woken(&fetch.waiter));
    assert_eq!(ready(&fetch.waiter), [7]);
}

#[test]
fn a_fetch_that_left_is_not_fed() {
    let waiters = FetchWaiters::default();
    let fetches = [(); 3].map(|()| register(&waiters, 1));
    waiters.disarm(&fetches[0]);
    waiters.disarm(&fetches[2]);
    assert_eq!(waiters.armed(), 1);
    waiters.appended(60);
    assert_eq!(fetches.map(|fetch| is_woken(&fetch.waiter)), [false, true, false]);
}

#[test]
fn a_deleted_partition_wakes_its_fetches_at_once() {
    let waiters = FetchWaiters::default();
    let fetch = register(&waiters, 1_000);
    waiters.wake_all();
    assert!(is_woken(&fetch.waiter));
}

#[test]
fn a_session_that_does_not_wait_is_notified_once_until_it_rearms() {
    let waiters = FetchWaiters::default();
    let session = register(&waiters, 0);
    for _ in 0..2 {
        waiters.appended(60);
        assert_eq!((waiters.armed(), ready(&session.waiter)), (0, vec![7]));
        assert!(!is_woken(&session.waiter));
        waiters.arm(&session);
    }
}

#[test]
fn the_high_watermark_counts_the_bytes_that_it_passes() {
    let waiters = FetchWaiters::default();
    let fetch = register(&waiters, 2_000);
    (1..=200).for_each(|end| waiters.appended_uncommitted(end, 10));
    assert_eq!(waiters.0.lock().uncommitted.len(), UNCOMMITTED_APPENDS);
    (1..50).for_each(|high_watermark| waiters.committed(high_watermark));
    assert!(!is_woken(&fetch.waiter));
    waiters.committed(200);
    assert!(is_woken(&fetch.waiter));

    let fetch = register(&waiters, 2_000);
    waiters.committed(201);
    assert!(is_woken(&fetch.waiter), "the size of that advance is unknown");
}
