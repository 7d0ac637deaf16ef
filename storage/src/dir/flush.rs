//! Flushes of many logs: in groups while the broker serves, and with `syncfs` for startup, shutdown and bulk changes.
//!
//! A group starts the writeback of all its files before it syncs any, so that they share one commit of the file system. Unlike
//! `syncfs`, it never waits for the files of other logs.

use std::ops::Range;
use std::sync::Arc;

use super::parallel::in_parallel;
use crate::checkpointer::GROUP_LOGS;
use crate::disk::Disk;
use crate::error::StorageError;
use crate::log::{EpochFile, FlushJob, Log, Scope};

/// The number of file syncs that run concurrently.
pub(super) const SYNCS_AT_ONCE: usize = 8;
/// Above this many dirty logs, syncing the file system is cheaper than syncing their files.
pub(super) const SYNC_TOGETHER_MIN: usize = 16;

/// The result of each log's flush, with the log's index in the input, in any order.
type Flushed = Vec<(usize, Result<i64, StorageError>)>;
/// A log's index in the input, and its flush job, whose files are written but not synced yet.
type Staged<'a> = (usize, FlushJob<'a>, EpochFile);

/// Ignores the flush errors of deleted logs, which need no flush, and of moved logs, which were flushed in their new directory.
pub(super) fn unless_gone(flushed: Result<i64, StorageError>) -> Result<(), StorageError> {
    match flushed {
        Ok(_) | Err(StorageError::Deleted { .. } | StorageError::Moved { .. }) => Ok(()),
        Err(error) => Err(error),
    }
}

pub(super) fn flush_in_groups(logs: &[Arc<Log>]) -> Flushed {
    if let [log] = logs {
        return vec![(0, log.flush())];
    }
    let groups = logs.chunks(GROUP_LOGS).enumerate().flat_map(|(number, group)| {
        flush_group(group, Scope::All, &|| {}).into_iter().map(move |(at, result)| (number * GROUP_LOGS + at, result))
    });
    groups.collect()
}

/// Flushes a group, with a `pause` after it has started the writeback of each file.
pub(super) fn flush_group(logs: &[Arc<Log>], scope: Scope, pause: &dyn Fn()) -> Flushed {
    let (mut started, mut results) = (Vec::new(), Vec::new());
    for (at, log) in logs.iter().enumerate() {
        match log.start_writeback(pause) {
            Ok(()) => started.push((at, &**log)),
            Err(error) => results.push((at, Err(error))),
        }
    }
    results.extend(flush_with(started, scope, |staged| {
        let jobs = Vec::from_iter(staged.iter().map(|(_, job, _)| job));
        jobs.iter().for_each(|job| job.start_writeback_of_epochs());
        let sync = |range: Range<usize>| jobs[range].iter().try_for_each(|job| job.sync_staged());
        in_parallel(SYNCS_AT_ONCE, jobs.len(), SYNC_TOGETHER_MIN, sync).into_iter().collect::<Result<(), _>>()?;
        commit_epochs(staged)?;
        FlushJob::sync_names(&jobs)
    }));
    results
}

/// Flushes the logs, with one sync of the file system if there are many.
pub(super) fn flush_many(disk: &Disk, logs: &[Arc<Log>]) -> Flushed {
    if logs.len() <= SYNC_TOGETHER_MIN {
        return logs.iter().map(|log| log.flush()).enumerate().collect();
    }
    flush_together(disk, logs)
}

/// Flushes the logs with one `syncfs`, or in groups if this kernel's `syncfs` does not report errors.
pub(super) fn flush_together(disk: &Disk, logs: &[Arc<Log>]) -> Flushed {
    if !disk.syncs_together(logs.len(), 0) {
        return flush_in_groups(logs);
    }
    flush_with(logs.iter().map(|log| &**log).enumerate().collect(), Scope::All, |staged| {
        disk.sync_file_system()?;
        if commit_epochs(staged)? {
            disk.sync_file_system()?;
        }
        FlushJob::list_new_logs(staged.iter().map(|(_, job, _)| job))
    })
}

/// Writes the files that each log's flush must sync, calls `sync` once for all logs, and completes the flushes if it succeeds.
fn flush_with(
    logs: Vec<(usize, &Log)>,
    scope: Scope,
    sync: impl FnOnce(&[Staged<'_>]) -> Result<(), StorageError>,
) -> Flushed {
    let (mut results, mut staged) = (Vec::with_capacity(logs.len()), Vec::with_capacity(logs.len()));
    let mut busy = Vec::new(); // logs that another thread is flushing, or that are listed twice
    for (at, log) in logs {
        match log.try_flush_job(scope) {
            None => busy.push((at, log)),
            Some(Err(error)) => results.push((at, Err(error))),
            Some(Ok(job)) => match job.stage() {
                Ok(epochs) => staged.push((at, job, epochs)),
                Err(error) => results.push((at, Err(job.give_back(error)))),
            },
        }
    }
    let synced = sync(&staged);
    results.extend(staged.into_iter().map(|(at, job, epochs)| match synced.clone().and_then(|()| job.check_place()) {
        Ok(()) => (at, Ok(job.finish(epochs))),
        Err(error) => (at, Err(job.give_back(error))),
    }));
    results.extend(busy.into_iter().map(|(at, log)| (at, log.flush())));
    results
}

/// Renames the new leader epoch files into place; they must be synced already. Returns whether there were any.
fn commit_epochs(staged: &[Staged<'_>]) -> Result<bool, StorageError> {
    staged.iter().try_fold(false, |renamed, (_, job, epochs)| Ok(job.commit_epochs(*epochs)? || renamed))
}
