//! Flushes of many logs: in groups while the broker serves, and with `syncfs` for startup, shutdown and bulk changes.
//!
//! A group writes back all its files before it syncs any, so that they share one commit of the file system, and it takes its flush
//! locks only for the syncs. Unlike `syncfs`, it never waits for the files of other logs.

use std::ops::Range;
use std::sync::Arc;

use super::parallel::in_parallel;
use crate::checkpointer::GROUP_LOGS;
use crate::disk::{Disk, Work, Writeback};
use crate::error::StorageError;
use crate::log::{EpochFile, FlushJob, Log, Scope};

/// The number of file syncs that run concurrently.
pub(super) const SYNCS_AT_ONCE: usize = 8;
/// Above this many dirty logs, syncing the file system is cheaper than syncing their files.
pub(super) const SYNC_TOGETHER_MIN: usize = 16;
/// A writeback leaves this many bytes to the sync, if its writer appends as many during each pass.
const STEADY_BYTES: u64 = 1 << 20;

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

pub(super) fn flush_in_groups(disk: &Disk, logs: &[Arc<Log>], work: Work) -> Flushed {
    in_batches(logs, GROUP_LOGS, |group| {
        // The flush meets the errors again.
        write_back(disk, group, work);
        flush_written(group)
    })
}

fn in_batches(logs: &[Arc<Log>], size: usize, flush: impl Fn(&[Arc<Log>]) -> Flushed) -> Flushed {
    let results = |(number, batch)| flush(batch).into_iter().map(move |(at, result)| (number * size + at, result));
    logs.chunks(size).enumerate().flat_map(results).collect()
}

/// Writes back the files of a group, and returns the logs for which that failed. A sync also writes what was appended meanwhile, so
/// this follows the writers until little is left. They cannot outrun it, because they are [held back](Log::is_held_back).
pub(super) fn write_back(disk: &Disk, logs: &[Arc<Log>], work: Work) -> Flushed {
    let mut writeback = Writeback::new(disk, work);
    let failures =
        logs.iter().enumerate().filter_map(|(at, log)| Some((at, Err(log.write_back(&mut writeback).err()?))));
    let (failures, mut followed, mut before) = (failures.collect(), 0, u64::MAX);
    writeback.finish();
    while let Some(pacer) = disk.pacer().filter(|_| disk.failure().is_none()) {
        let left: u64 = logs.iter().map(|log| log.unwritten_bytes()).sum();
        followed += left;
        let is_steady = (std::mem::replace(&mut before, left)..=STEADY_BYTES).contains(&left);
        // The last limit is for the few writers that do not wait, such as coordinators.
        if left <= pacer.window() / 2 || is_steady || followed > 2 * pacer.burst_bytes() {
            break;
        }
        logs.iter().for_each(|log| _ = log.dirty_file().inspect(|file| writeback.add(log.topic(), file)));
        writeback.finish();
    }
    failures
}

/// Flushes a group after its [`write_back`].
pub(super) fn flush_written(logs: &[Arc<Log>]) -> Flushed {
    match logs {
        [log] => vec![(0, log.flush())],
        _ => sync_group(logs.iter().map(|log| &**log).enumerate().collect(), Scope::All),
    }
}

/// Flushes a group in the background, without the records that are buffered meanwhile.
pub(super) fn flush_group(disk: &Disk, logs: &[Arc<Log>], work: Work) -> Flushed {
    let mut results = write_back(disk, logs, work);
    let written = logs.iter().map(|log| &**log).enumerate().filter(|(at, _)| results.iter().all(|it| it.0 != *at));
    results.extend(sync_group(written.collect(), Scope::Written));
    results
}

fn sync_group(logs: Vec<(usize, &Log)>, scope: Scope) -> Flushed {
    flush_with(logs, scope, |staged| {
        let jobs = Vec::from_iter(staged.iter().map(|(_, job, _)| job));
        jobs.iter().for_each(|job| job.start_writeback_of_epochs());
        let sync = |range: Range<usize>| jobs[range].iter().try_for_each(|job| job.sync_staged());
        in_parallel(SYNCS_AT_ONCE, jobs.len(), SYNC_TOGETHER_MIN, sync).into_iter().collect::<Result<(), _>>()?;
        commit_epochs(staged)?;
        FlushJob::sync_names(&jobs)
    })
}

/// Flushes the logs, with one sync of the file system if there are many.
pub(super) fn flush_many(disk: &Disk, logs: &[Arc<Log>]) -> Flushed {
    if logs.len() <= SYNC_TOGETHER_MIN {
        return logs.iter().map(|log| log.flush()).enumerate().collect();
    }
    flush_together(disk, logs)
}

/// Flushes the logs with one `syncfs`, or in groups if this kernel's `syncfs` does not report errors. Each log holds a descriptor
/// during its flush, so more logs than the budget allows take several.
pub(super) fn flush_together(disk: &Disk, logs: &[Arc<Log>]) -> Flushed {
    if !disk.syncs_together(logs.len(), 0) {
        return flush_in_groups(disk, logs, Work::Flush);
    }
    in_batches(logs, disk.files.batch_size(), |batch| {
        flush_with(batch.iter().map(|log| &**log).enumerate().collect(), Scope::All, |staged| {
            disk.sync_file_system()?;
            if commit_epochs(staged)? {
                disk.sync_file_system()?;
            }
            FlushJob::list_new_logs(staged.iter().map(|(_, job, _)| job))
        })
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
