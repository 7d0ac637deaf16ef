//! Selects the tiered logs that have something to upload, so that an idle log costs nothing.
//!
//! A log is queued when its tiering changes, when it rolls, and with the first append to a segment. It stays queued until its
//! rolled segments are tiered, and its active segment is not waiting to be rolled for its upload age.

use std::sync::Arc;

use super::LogDir;
use crate::log::{Directory, Log};

impl LogDir {
    /// The tiered logs with an [uploadable end](Log::uploadable_end) above their tiered end and their log start offset.
    /// First rolls the active segments that have reached their upload age, and so may block.
    pub fn upload_candidates(&self, now_ms: i64) -> Vec<Arc<Log>> {
        let shared = &self.shared;
        // Take the queue before the checks, so that a concurrent change queues the log again.
        let keys = std::mem::take(&mut *shared.to_upload.lock());
        let mut found = Vec::new();
        for key in keys {
            let Some(log) = shared.logs.lock().get(&key).cloned() else { continue };
            let Some(tiering) = log.tiering().filter(|_| log.quarantine().is_none() && !log.is_moved()) else {
                continue;
            };
            let is_pending = log.roll_for_upload(tiering, now_ms).unwrap_or_else(|error| {
                // A full disk and an offline directory are reported where they are detected.
                tracing::debug!(topic = log.topic(), partition = log.partition(), %error, "cannot roll a segment to upload it");
                true
            });
            if is_pending {
                shared.queue_for_upload(&log);
            }
            if log.uploadable_end() > tiering.tiered_end.max(log.log_start_offset()) {
                found.push(log);
            }
        }
        found
    }
}
