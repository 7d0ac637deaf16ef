//! The counters of a store, and the log of its failures.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::runtime::Handle;

use crate::error::Error;

/// The minimum time between two log lines about failures.
const LOG_INTERVAL: Duration = Duration::from_secs(10);

/// The counters of a store since it was opened. Retries within a request are not counted.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct StoreStats {
    /// Download requests.
    pub gets: u64,
    /// Upload requests, including each step of a multipart upload.
    pub puts: u64,
    /// Listings.
    pub lists: u64,
    /// Deletions.
    pub deletes: u64,
    /// Requests that failed, or that found a listed object missing or corrupt.
    pub errors: u64,
    /// Downloads that failed verification.
    pub corrupt: u64,
    /// Bytes downloaded.
    pub bytes_read: u64,
    /// Bytes uploaded.
    pub bytes_written: u64,
    /// The latest error, unless a request has succeeded since.
    pub last_error: Option<String>,
}

#[derive(Default)]
pub(super) struct Recorder {
    pub(super) stats: Mutex<StoreStats>,
    logged_recently: Arc<AtomicBool>,
}

impl Recorder {
    pub(super) fn failure(&self, runtime: &Handle, url: &str, error: &Error) {
        let errors = {
            let mut stats = self.stats.lock();
            stats.errors += 1;
            stats.corrupt += u64::from(matches!(error, Error::Corrupt { .. }));
            stats.last_error = Some(error.to_string());
            stats.errors
        };
        if !self.logged_recently.swap(true, Ordering::Relaxed) {
            tracing::warn!(url, errors, "tiered storage: {error}");
            let logged_recently = self.logged_recently.clone();
            runtime.spawn(async move {
                tokio::time::sleep(LOG_INTERVAL).await;
                logged_recently.store(false, Ordering::Relaxed);
            });
        }
    }
}

/// Describes a client's error in one line of bounded length. The text includes the server's response.
pub(super) fn describe(error: &(dyn std::error::Error + 'static)) -> String {
    let mut text: String = error.to_string().chars().take(600).collect();
    let cause = std::iter::successors(error.source(), |error| error.source()).last().map(|cause| cause.to_string());
    if let Some(cause) = cause.filter(|cause| cause.len() < 200 && !text.contains(cause.as_str())) {
        text = format!("{text}: {cause}");
    }
    text.replace(char::is_control, " ")
}
