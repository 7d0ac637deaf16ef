//! Keeps the report of records that this broker's disks may have lost, for `doctor` and the metrics.
//!
//! Only the startup that follows a loss can detect it, so the report is stored in a log directory. It ends when an operator deletes
//! the file, or after a week.

use std::sync::Arc;
use std::time::Duration;

use jackdaw_storage::LogDir;

use crate::broker::Broker;
use crate::cluster::state::LossReport;
use crate::spawn;

const INTERVAL: Duration = Duration::from_secs(1);
const RETENTION_MS: i64 = 7 * 24 * 3_600_000;
/// Stands for the partitions of a file that cannot be read.
const UNKNOWN_PARTITION: &str = "(unknown: an earlier report was unreadable)";

/// Merges the findings of this startup with the stored reports, and stores the result. Returns the directory that has it. Blocks.
pub(crate) fn store(broker: &Broker) -> Option<Arc<LogDir>> {
    let (now_ms, mut report) = (broker.clock.now_ms(), broker.lifecycle.loss_report.lock().clone());
    report.partitions.extend(broker.topics.take_unreplicated_suspects());
    report.time_ms = if report.is_empty() { 0 } else { now_ms };
    let dirs = || broker.flushers().iter().filter(|it| it.is_available()).map(|it| it.dir());
    let stored: Vec<_> = dirs().filter_map(|dir| Some((dir, read(dir, now_ms)?))).collect();
    stored.iter().for_each(|(_, earlier)| report.merge(earlier));
    let bytes = serde_json::to_vec_pretty(&report).ok().filter(|_| !report.is_empty());
    *broker.lifecycle.loss_report.lock() = report;
    // A directory that has a report comes first, so that the file stays where an operator has seen it.
    let mut candidates = stored.iter().map(|(dir, _)| *dir).chain(dirs());
    let bytes = bytes?;
    let Some(home) = candidates.find(|dir| dir.write_loss_report(Some(&bytes)).is_ok()) else {
        tracing::error!("cannot store the file possible-loss.json in any log directory; a restart ends its report");
        return None;
    };
    stored.iter().filter(|(dir, _)| !Arc::ptr_eq(dir, home)).for_each(|(dir, _)| drop(dir.write_loss_report(None)));
    tracing::warn!(
        dir = %home.path().display(),
        "this broker may have lost records; the file possible-loss.json has the details, and deleting it ends the report"
    );
    Some(home.clone())
}

fn read(dir: &LogDir, now_ms: i64) -> Option<LossReport> {
    let bytes = dir.read_loss_report().transpose()?;
    let parsed = bytes.ok().and_then(|bytes| serde_json::from_slice(&bytes).ok());
    let partitions = [UNKNOWN_PARTITION.to_owned()].into();
    Some(parsed.unwrap_or(LossReport { time_ms: now_ms, rolled_back_to_ms: None, partitions }))
}

/// Ends the report once it has expired, or its file in `home` is deleted.
pub(crate) async fn expire(broker: Arc<Broker>, home: Option<Arc<LogDir>>) {
    while !broker.lifecycle.loss_report.lock().is_empty() {
        let age_ms = broker.clock.now_ms().saturating_sub(broker.lifecycle.loss_report.lock().time_ms);
        let (is_expired, dir) = (age_ms >= RETENTION_MS, home.clone());
        let has_ended = move || match dir {
            Some(dir) if is_expired => dir.write_loss_report(None).is_ok(),
            Some(dir) => matches!(dir.read_loss_report(), Ok(None)),
            None => is_expired,
        };
        if spawn::blocking(has_ended).await.unwrap_or(false) {
            *broker.lifecycle.loss_report.lock() = LossReport::default();
        }
        broker.pause(INTERVAL).await;
    }
}
