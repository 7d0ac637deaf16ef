//! Delays wakeups to the end of a request, so that the request is the unit of work.
//!
//! Otherwise the first partition of a request would wake a follower, a consumer or the sync thread, which would handle that
//! partition alone and leave the others for a second round. Only the wakeup is delayed: every change is visible at once, and a
//! task that is already awake handles it.

use std::cell::RefCell;
use std::marker::PhantomData;
use std::sync::Arc;
use std::task::{Wake, Waker};

thread_local! {
    static DELAYED: RefCell<Delayed> = const { RefCell::new(Delayed { scopes: 0, wakers: Vec::new() }) };
}

struct Delayed {
    scopes: usize,
    wakers: Vec<Waker>,
}

/// A guard that delays the wakeups which this thread issues. They are delivered when the outermost guard is dropped, so a guard
/// must not be held across an await.
pub(crate) struct Wakeups(PhantomData<*const ()>);

impl Wakeups {
    pub(crate) fn delay() -> Wakeups {
        DELAYED.with_borrow_mut(|delayed| delayed.scopes += 1);
        Wakeups(PhantomData)
    }

    /// Delivers the wakeups so far. Must precede a wait for a disk, and an append to another log directory, whose disk may hang.
    pub(crate) fn deliver() {
        while let Some(waker) = DELAYED.with_borrow_mut(|delayed| delayed.wakers.pop()) {
            waker.wake();
        }
    }
}

impl Drop for Wakeups {
    fn drop(&mut self) {
        let is_outermost = DELAYED.with_borrow_mut(|delayed| {
            delayed.scopes -= 1;
            delayed.scopes == 0
        });
        if is_outermost {
            Wakeups::deliver();
        }
    }
}

/// Wakes a task, now or at the end of this thread's [`Wakeups`].
pub(super) fn wake_task(waker: Waker) {
    let undelayed = DELAYED.try_with(|delayed| delayed.borrow().scopes == 0);
    if undelayed.unwrap_or(true) {
        return waker.wake();
    }
    DELAYED.with_borrow_mut(|Delayed { wakers, .. }| {
        // Each partition of a request wakes the same sync thread.
        if !wakers.last().is_some_and(|last| last.will_wake(&waker)) {
            wakers.push(waker);
        }
    });
}

/// Wakes a fetch or a sync thread, at once or when this thread's `Wakeups` guard is dropped.
pub(super) fn wake<T: Wake + Send + Sync + 'static>(sleeper: &Arc<T>) {
    wake_task(Waker::from(sleeper.clone()));
}

#[cfg(test)]
mod tests;
