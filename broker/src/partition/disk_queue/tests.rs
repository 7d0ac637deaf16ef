use std::time::Duration;

use super::*;

fn queue(workers: &Arc<Workers>) -> DiskQueue {
    DiskQueue::new(Arc::new(Clock::new()), workers.clone())
}

#[test]
fn the_limit_of_workers_holds_over_all_directories() {
    let workers = Workers::with_limit(2);
    let queues = [(); 3].map(|()| queue(&workers));
    let mut appending: Vec<_> = queues.iter().filter_map(DiskQueue::begin_inline).collect();
    assert_eq!(appending.len(), 2);
    appending.pop();
    assert!(queues[2].begin_inline().is_some());
}

#[test]
fn the_limit_of_many_workers_is_exact() {
    for limit in [0, 8, 9, 63] {
        let workers = Workers::with_limit(limit);
        assert_eq!((0..100).filter_map(|_| workers.enter()).count(), limit);
    }
}

#[test]
fn no_worker_follows_an_append_that_has_not_returned() {
    let workers = Workers::with_limit(8);
    let (hung, healthy) = (queue(&workers), queue(&workers));
    let _hanging = hung.begin_inline().unwrap();
    std::thread::sleep(limits::SLOW_APPEND + Duration::from_millis(1));
    assert!(hung.begin_inline().is_none() && hung.is_slow());
    assert!(healthy.begin_inline().is_some());
}

#[test]
fn a_directory_stays_slow_until_appends_have_finished() {
    let queue = queue(&Workers::with_limit(8));
    queue.mark_slow();
    let begun: Vec<_> = (0..2 * limits::SLOW_DIRECTORY_APPENDS).map(|_| queue.begin_blocking()).collect();
    assert!(queue.is_slow());
    drop(begun);
    assert!((0..1_000_000).any(|_| {
        drop(queue.begin_blocking());
        !queue.is_slow()
    }));
}

#[test]
fn waiters_beyond_the_limit_are_rejected() {
    fn nested(queue: &DiskQueue) -> usize {
        queue.try_wait(|| 1 + nested(queue)).unwrap_or(0)
    }
    assert_eq!(nested(&queue(&Workers::unlimited())), limits::DISK_WAITER_THREADS);
}
