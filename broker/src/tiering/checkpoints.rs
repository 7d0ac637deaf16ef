//! The state of the claim, of the checkpoints and of the sweeper, for metrics and `doctor`.

use std::collections::BTreeMap;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};
use std::time::Duration;

use jackdaw_broker_core::config::saved::SavedSettings;
use jackdaw_broker_core::metadata::stamps::Stamp;
use jackdaw_broker_core::metadata::tiered::Owner;
use jackdaw_tiered::PartitionId;
use parking_lot::Mutex;

/// The job whose errors begin with `TOPIC-PARTITION: `.
pub(crate) const BACKUP_JOB: &str = "transfer a backup";

/// An attempt to renew the claim to the bucket.
#[derive(Debug)]
pub(crate) struct Renewal {
    pub(crate) owner: Owner,
    /// By the monotonic clock.
    pub(crate) began: Duration,
    pub(crate) result: Result<Stamp, String>,
}

/// What the tasks in `tasks/bucket` report.
#[derive(Debug, Default)]
pub(crate) struct CheckpointStatus {
    /// When the newest checkpoint last had all metadata, in milliseconds since the epoch. 0 if that is unknown, as on every
    /// node but the active controller.
    pub(crate) current_at_ms: AtomicI64,
    /// The objects that this node has deleted.
    pub(crate) swept_objects: AtomicU64,
    /// The settings that this broker has uploaded. It is locked while the claim is being confirmed.
    pub(crate) saved_settings: tokio::sync::Mutex<Option<SavedSettings>>,
    /// When this node first found the cluster's claim in its store, by the monotonic clock.
    pub(crate) reached_at: OnceLock<Duration>,
    /// Whether the store rejects a conditional write to an existing object, once this node has tested that.
    pub(crate) has_conditional_writes: OnceLock<bool>,
    /// Whether the wait before this node's first renewal is over.
    pub(crate) has_waited: AtomicBool,
    /// This node's last renewal. It is locked during the next.
    pub(crate) renewal: tokio::sync::Mutex<Option<Renewal>>,
    /// In a fenced cluster: the monotonic time of the next check, and the partitions whose objects the last found missing.
    pub(crate) missing_records: tokio::sync::Mutex<(Duration, Vec<PartitionId>)>,
    /// The owner whose claim this node has found in its store. It is never a fenced one.
    confirmed: Mutex<Option<Owner>>,
    /// The error of each job whose last attempt failed.
    errors: Mutex<BTreeMap<&'static str, String>>,
}

impl CheckpointStatus {
    /// Whether this node has found the claim of `owner` in its store.
    pub(crate) fn is_confirmed(&self, owner: Owner) -> bool {
        *self.confirmed.lock() == Some(owner)
    }

    pub(crate) fn set_confirmed(&self, owner: Owner) {
        *self.confirmed.lock() = Some(owner);
    }

    /// How long ago the newest checkpoint last had all metadata, if that is known.
    pub(crate) fn age_ms(&self, now_ms: i64) -> Option<i64> {
        let current_at_ms = self.current_at_ms.load(Ordering::Relaxed);
        (current_at_ms > 0).then(|| (now_ms - current_at_ms).max(0))
    }

    /// Why a job is failing, if one is.
    pub(crate) fn error(&self) -> Option<String> {
        self.errors.lock().first_key_value().map(|(job, error)| format!("cannot {job}: {error}"))
    }

    /// [`CheckpointStatus::error`] for a principal that may describe only some topics.
    pub(crate) fn error_for(&self, may_describe: impl Fn(&str) -> bool) -> Option<String> {
        let (error, prefix) = (self.error()?, format!("cannot {BACKUP_JOB}: "));
        let named = error.strip_prefix(&prefix).and_then(|rest| rest.split_once(": ")?.0.rsplit_once('-'));
        let is_hidden = named.is_some_and(|(topic, _)| !may_describe(topic));
        Some(if is_hidden { format!("{prefix}see the broker's log") } else { error })
    }

    /// Stores the result of an attempt, and logs the first failure and the recovery. `job` follows "cannot" in messages.
    pub(crate) fn record(&self, job: &'static str, result: Result<(), String>) {
        let mut errors = self.errors.lock();
        match result {
            Ok(()) => {
                if errors.remove(job).is_some() {
                    tracing::info!("tiered storage can {job} again");
                }
            }
            Err(error) => {
                if errors.insert(job, error.clone()).is_none() {
                    tracing::warn!(error, "tiered storage cannot {job}; retrying");
                }
            }
        }
    }
}

#[cfg(test)]
mod tests;
