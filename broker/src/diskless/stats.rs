//! The counters and the latest failure of diskless topics on one broker.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;

/// How long a failure is reported.
const REPORTED_FOR: Duration = Duration::from_secs(60);
/// The minimum time between two log lines about failures.
const LOG_INTERVAL: Duration = Duration::from_secs(10);

#[derive(Default)]
pub(crate) struct Stats {
    pub(crate) uploaded_objects: AtomicU64,
    pub(crate) uploaded_bytes: AtomicU64,
    pub(crate) upload_errors: AtomicU64,
    pub(crate) downloads: AtomicU64,
    pub(crate) downloaded_bytes: AtomicU64,
    pub(crate) download_errors: AtomicU64,
    /// The records that this broker has sent directly to followers that were caught up.
    pub(crate) fallback_bytes: AtomicU64,
    pub(crate) swept_objects: AtomicU64,
    pub(crate) sweep_errors: AtomicU64,
    /// Why the last sweep failed; none after a success.
    pub(crate) sweep_error: Mutex<Option<String>>,
    /// The last cause of a fallback that was logged, with its monotonic time.
    failure: Mutex<Option<(Duration, String)>>,
}

impl Stats {
    /// The cause of a fallback in the last minute. `now` is the monotonic time.
    pub(crate) fn error(&self, now: Duration) -> Option<String> {
        self.failure.lock().clone().filter(|(at, _)| now < *at + REPORTED_FOR).map(|(_, error)| error)
    }

    /// Counts a failure in `counter`, and reports it.
    pub(super) fn fail(&self, counter: &AtomicU64, error: String, now: Duration) {
        counter.fetch_add(1, Ordering::Relaxed);
        self.report(error, now);
    }

    /// Logs and keeps the cause of a fallback, unless another was logged recently.
    pub(crate) fn report(&self, error: String, now: Duration) {
        let mut failure = self.failure.lock();
        if failure.as_ref().is_none_or(|(at, _)| *at + LOG_INTERVAL <= now) {
            tracing::warn!("diskless topics: {error}");
            *failure = Some((now, error));
        }
    }
}
