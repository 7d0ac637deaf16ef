use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use tokio::sync::Notify;

use super::probe::Probe;
use super::rates::{Totals, Window};
use super::*;

#[tokio::test(start_paused = true)]
async fn a_reading_that_hangs_is_not_started_again_and_the_previous_value_stays() {
    let (probe, started, release) = (Probe::default(), Arc::new(AtomicUsize::new(0)), Arc::new(Notify::new()));
    probe.refresh(async { Some(1) });
    probe.finished().await;
    for _ in 0..3 {
        let (started, release) = (started.clone(), release.clone());
        probe.refresh(async move {
            started.fetch_add(1, Ordering::Relaxed);
            release.notified().await;
            Some(2)
        });
        assert!(tokio::time::timeout(Duration::from_secs(1), probe.finished()).await.is_err());
    }
    assert_eq!((started.load(Ordering::Relaxed), probe.latest().as_deref()), (1, Some(&1)));
    release.notify_one();
    probe.finished().await;
    assert_eq!(probe.latest().as_deref(), Some(&2));
}

#[test]
fn rates_cover_a_whole_window_however_often_they_are_scraped() {
    let at = |seconds, metadata_end, commits: u64| Totals {
        at: Duration::from_secs(seconds),
        metadata_end,
        commits,
        commit_micros: commits * 4_000,
    };
    let window = Window::new(at(0, 0, 0));
    assert_eq!(window.advance(at(30, 60, 5)), Rates { metadata_entries: Some(2.0), commit_ms: Some(4.0) });
    assert_eq!(window.advance(at(40, 60, 5)).metadata_entries, Some(1.5));
    assert_eq!(window.advance(at(60, 60, 5)), Rates { metadata_entries: Some(0.0), commit_ms: None });
}
