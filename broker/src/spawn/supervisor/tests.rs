#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use std::sync::atomic::{AtomicU32, Ordering};

use super::*;
use crate::spawn;

fn supervisor() -> Arc<Supervisor> {
    Supervisor::new(Arc::new(Clock::new()))
}

/// The failures of the only task, whether it is stopped, and whether the node must shut down.
fn outcome(supervisor: &Supervisor) -> (u64, bool, bool) {
    let report = supervisor.reports().remove(0);
    (report.failures, report.is_stopped, supervisor.fatal_failure().now_or_never().is_some())
}

/// Runs a task that panics twice, and then returns. Returns how often it was started.
async fn panic_twice(supervisor: &Arc<Supervisor>, on_failure: OnFailure) -> u32 {
    let starts = Arc::new(AtomicU32::new(0));
    let counted = starts.clone();
    let start = move || {
        let earlier = counted.fetch_add(1, Ordering::Relaxed);
        async move { assert!(earlier >= 2, "a bug") }
    };
    supervisor.supervise("task", on_failure, start).await;
    starts.load(Ordering::Relaxed)
}

#[tokio::test]
async fn a_task_restarts_after_a_growing_backoff_until_it_returns() {
    let supervisor = supervisor();
    assert_eq!(panic_twice(&supervisor, OnFailure::Restart).await, 3);
    assert_eq!(outcome(&supervisor), (2, false, false));
    assert!(supervisor.clock.monotonic() >= BACKOFF.pause(0, 0) + BACKOFF.pause(1, 0));
}

#[tokio::test]
async fn a_task_that_cannot_restart_shuts_the_node_down_only_if_it_is_required() {
    for (on_failure, is_fatal) in [(OnFailure::StayStopped, false), (OnFailure::ShutDown, true)] {
        let (of_task, of_thread) = (supervisor(), supervisor());
        assert_eq!(panic_twice(&of_task, on_failure).await, 1);
        of_thread.supervise_thread("thread", on_failure, || panic!("a bug"))();
        assert_eq!([outcome(&of_task), outcome(&of_thread)], [(1, true, is_fatal); 2]);
    }
}

#[tokio::test]
async fn panics_of_jobs_count_for_their_task_which_continues() {
    let supervisor = supervisor();
    let start = || async {
        assert!(spawn::blocking(|| panic!("a bug")).await.is_err());
        assert!(spawn::background(|| panic!("a bug")).await.is_err());
        assert!(tokio::spawn(spawn::job(async { panic!("a bug") })).await.is_err());
    };
    supervisor.supervise("task", OnFailure::ShutDown, start).await;
    assert_eq!(outcome(&supervisor), (3, false, false));
}
