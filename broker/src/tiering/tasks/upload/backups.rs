//! Keeps the backups of the led partitions current. A backup is a copy of the log in the objects of tiered storage, with a head
//! of its own (`broker/core/src/metadata/backups.rs`). Only a new leader reads it (`tiering/tasks/download.rs`).
//!
//! A partition that has changed gets a task (`update`) once in each `remote.backup.interval.ms`. The intervals are aligned to the
//! clock, so busy partitions end at nearly the same time on all brokers. `plan` decides which objects an update replaces.
//!
//! # Invariants
//!
//! - A backup ends at or below the last stable offset, and its end never falls.
//! - It is continued only at or above the log's removal offset, and otherwise replaced. So it has the tombstone or marker for each
//!   record that needs one, and compaction does not wait for the next upload.
//! - A round of compaction that begins during an update removes no tombstone or marker that the update reads. An earlier round
//!   removes only those whose records were gone before it began.
//! - It reaches as far as compaction can have reached when its objects were read. So no key lacks the record that superseded it.

mod plan;
mod update;

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::mpsc;
use tokio::task::JoinSet;

use super::commit_all;
use super::partition::Shared;
use crate::partition::Partition;
use crate::spawn;
use crate::tiering::checkpoints::BACKUP_JOB;
use crate::tiering::coverage;
use crate::tiering::heads::MAX_PARTITIONS;
use update::{CHECK_MS, Updater};

/// A tick visits every covered partition, so its period grows with their number, up to `remote.log.manager.task.interval.ms`.
const TICK_MS: u64 = 1000;
const TICK_MS_PER_PARTITION: u64 = 5;

/// Runs until its task is dropped.
pub(super) async fn run(shared: Arc<Shared>) {
    if shared.broker.cluster.roles().broker {
        tokio::join!(schedule(&shared), coverage::watch_checkpoints(&shared.broker, &shared.tiering));
    }
}

async fn schedule(shared: &Arc<Shared>) {
    let Shared { broker, tiering, .. } = &**shared;
    // During an upgrade, a request with a backup fails as a whole, so tiered partitions do not share it.
    let (commits, proposed) = mpsc::channel(MAX_PARTITIONS);
    let (mut tasks, mut previous) = (JoinSet::new(), None);
    tasks.spawn(commit_all(broker, proposed));
    loop {
        let (due, failure) = broker.blocking(|| {
            let mut hosted = coverage::sample(broker, tiering, &mut previous);
            let (failure, now_ms) = (hosted.iter().find_map(|partition| failure(partition)), broker.clock.now_ms());
            hosted.retain(|partition| is_due(partition, now_ms));
            (hosted, failure)
        });
        tiering.checkpoints.record(BACKUP_JOB, failure.map_or(Ok(()), Err));
        for partition in due {
            tasks.spawn(spawn::job(Updater::new(shared.clone(), commits.clone(), partition).run()));
        }
        let tick_ms = TICK_MS.max(TICK_MS_PER_PARTITION * tiering.timelines.len() as u64);
        broker.pause(Duration::from_millis(broker.config().remote.task_interval_ms.min(tick_ms))).await;
        while tasks.try_join_next().is_some() {}
    }
}

/// The error of an update or a download that is still being retried.
fn failure(partition: &Partition) -> Option<String> {
    let epoch = partition.leader_epoch();
    let error = partition
        .tier()
        .with_backup(|it| it.error.clone().filter(|_| it.has_task || it.download_in(epoch).is_some()))?;
    Some(format!("{}-{}: {error}", partition.topic(), partition.index()))
}

fn is_due(partition: &Partition, now_ms: i64) -> bool {
    let (config, log) = (partition.topic_config(), partition.log());
    // A new leader's last stable offset may be below records that its predecessor has compacted.
    if config.remote.enabled || !partition.is_leader() || partition.check_high_watermark().is_err() {
        return false;
    }
    partition.tier().with_backup(|state| {
        let interval = |time_ms: i64| time_ms / config.backup_interval_ms.max(1);
        if state.has_task || state.started_ms.map(interval) == Some(interval(now_ms)) {
            return false;
        }
        let head = state.head.clone().unwrap_or_default();
        log.last_stable_offset() > head.end
            || log.log_start_offset() > head.log_start
            || plan::is_oversized(head.bytes, log.size_bytes())
            || (!head.is_empty() && state.checked.is_none_or(|(_, at_ms)| at_ms + CHECK_MS <= now_ms))
            || (head.end > 0 && state.is_diverged(&head))
    })
}
