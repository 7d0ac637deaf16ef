//! The partitions that may have lost records because a suspect replica of this broker had no intact one to copy from.
//!
//! Only the startup that follows a loss can detect it, so the report is stored in a log directory before the evidence is
//! overwritten. It ends when an operator deletes the file, or after a week.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use jackdaw_storage::LogDir;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use crate::partition::DirHandle;

const RETENTION_MS: i64 = 7 * 24 * 3_600_000;
/// Stands for the partitions of a file that cannot be read.
const UNKNOWN_PARTITION: &str = "(unknown: an earlier report was unreadable)";

/// A partition as `TOPIC-PARTITION`, and the end offset of what is left.
pub(crate) type PossibleLoss = (String, i64);

/// The content of `possible-loss.json`.
#[derive(Default, Serialize, Deserialize)]
struct Content {
    /// The time of the latest finding.
    time_ms: i64,
    /// By `TOPIC-PARTITION`, the lowest end offset that a finding has left.
    end_offsets: BTreeMap<String, i64>,
}

#[derive(Default)]
struct State {
    content: Content,
    /// The directory that has the file.
    home: Option<Arc<LogDir>>,
}

/// This broker's report.
#[derive(Default)]
pub(crate) struct LossReport {
    /// Held across IO.
    state: Mutex<State>,
    partitions: AtomicUsize,
}

impl LossReport {
    /// The number of partitions. Does not block.
    pub(crate) fn partitions(&self) -> usize {
        self.partitions.load(Ordering::Relaxed)
    }

    /// Merges the stored reports of all directories with these new partitions, and stores the result in one directory. Blocks.
    pub(crate) fn add(&self, dirs: &[Arc<DirHandle>], partitions: Vec<PossibleLoss>, now_ms: i64) {
        let State { content, home } = &mut *self.state.lock();
        if let Some((first, _)) = partitions.first() {
            tracing::error!(
                partitions = partitions.len(), %first,
                "the logs of partitions without an intact replica are missing or may have lost records; serving what is left"
            );
            content.time_ms = now_ms;
        }
        content.extend(partitions);
        let available = || dirs.iter().filter(|it| it.is_available()).map(|it| it.dir());
        let stored: Vec<_> = available().filter(|dir| content.merge_stored(dir, now_ms)).collect();
        self.partitions.store(content.end_offsets.len(), Ordering::Relaxed);
        if content.end_offsets.is_empty() {
            return;
        }
        let bytes = serde_json::to_vec_pretty(content).expect("a report has numbers and strings");
        // A directory that has the file comes first, so that it stays where an operator has seen it.
        *home =
            stored.iter().copied().chain(available()).find(|dir| dir.write_loss_report(Some(&bytes)).is_ok()).cloned();
        let Some(home) = home else {
            return tracing::error!("cannot store possible-loss.json in any log directory; a restart ends its report");
        };
        // One that cannot be removed is merged again at the next startup.
        stored.into_iter().filter(|dir| !Arc::ptr_eq(dir, home)).for_each(|dir| drop(dir.write_loss_report(None)));
        tracing::warn!(
            dir = %home.path().display(),
            "the file possible-loss.json lists partitions that may have lost records; delete it to end their report"
        );
    }

    /// Ends the report if it has expired, or its file was deleted. Blocks.
    pub(crate) fn expire(&self, now_ms: i64) {
        let mut state = self.state.lock();
        let is_expired = now_ms.saturating_sub(state.content.time_ms) >= RETENTION_MS;
        let has_ended = match &state.home {
            Some(dir) if is_expired => dir.write_loss_report(None).is_ok(),
            Some(dir) => matches!(dir.read_loss_report(), Ok(None)),
            None => is_expired,
        };
        if has_ended {
            *state = State::default();
            self.partitions.store(0, Ordering::Relaxed);
        }
    }
}

impl Content {
    fn extend(&mut self, losses: impl IntoIterator<Item = PossibleLoss>) {
        for (partition, end) in losses {
            self.end_offsets.entry(partition).and_modify(|it| *it = end.min(*it)).or_insert(end);
        }
    }

    /// Adds the report in `dir`, and returns whether there is one.
    fn merge_stored(&mut self, dir: &LogDir, now_ms: i64) -> bool {
        let Some(bytes) = dir.read_loss_report().transpose() else { return false };
        let parsed = bytes.ok().and_then(|bytes| serde_json::from_slice(&bytes).ok());
        let stored =
            parsed.unwrap_or(Content { time_ms: now_ms, end_offsets: [(UNKNOWN_PARTITION.to_owned(), 0)].into() });
        self.time_ms = self.time_ms.max(stored.time_ms);
        self.extend(stored.end_offsets);
        true
    }
}

#[cfg(test)]
mod tests;
