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
use crate::log::{EpochFile, FlushJob, Log, Scope, WrittenBack};

/// The number of file syncs that run concurrently.
pub(super) const SYNCS_AT_ONCE: usize = 8;
/// The most threads of [`WrittenGroup::sync_concurrently`].
const CONCURRENT_LOGS: usize = 16;
/// Above this many dirty logs, syncing the file system is cheaper than syncing their files.
pub(super) const SYNC_TOGETHER_MIN: usize = 16;

/// The result of each log's flush, with the log's index in the input, in any order.
type Flushed = Vec<(usize, Result<i64, StorageError>)>;
/// A log's index in the input, and how much of it to flush.
type Scoped<'a> = (usize, &'a Log, Scope<'a>);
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
    in_batches(logs, GROUP_LOGS, |group| WrittenGroup::write_back(disk, group.to_vec(), work, || ()).sync_all(disk))
}

fn in_batches(logs: &[Arc<Log>], size: usize, flush: impl Fn(&[Arc<Log>]) -> Flushed) -> Flushed {
    let results = |(number, batch)| flush(batch).into_iter().map(move |(at, result)| (number * size + at, result));
    logs.chunks(size).enumerate().flat_map(results).collect()
}

/// Logs whose files are written back, and wait for their sync.
pub struct WrittenGroup {
    logs: Vec<Arc<Log>>,
    written: Vec<Result<WrittenBack, StorageError>>,
}

impl WrittenGroup {
    /// `on_started` is called once the last piece is in flight.
    pub(super) fn write_back(disk: &Disk, logs: Vec<Arc<Log>>, work: Work, on_started: impl FnOnce()) -> WrittenGroup {
        let mut writeback = Writeback::new(disk, work);
        let mut written = Vec::from_iter(logs.iter().map(|log| log.write_back(&mut writeback)));
        for (log, written) in logs.iter().zip(&mut written) {
            // The sync of a rolled segment would write all that it has received meanwhile.
            if written.as_ref().is_ok_and(|written| log.has_changed_since(written)) {
                *written = log.write_back(&mut writeback);
            }
        }
        on_started();
        WrittenGroup { logs, written }
    }

    pub(super) fn logs(&self) -> &[Arc<Log>] {
        &self.logs
    }

    /// Syncs at least all records that were appended before the writeback.
    pub(super) fn sync_all(&self, disk: &Disk) -> Flushed {
        sync_logs(&self.scopes(disk, Scope::All))
    }

    /// The same with a thread for each of a few logs, whose next writeback may have begun. That changes their inodes again, so syncs
    /// in sequence would each wait for another commit of the file system.
    pub(super) fn sync_concurrently(&self, disk: &Disk) -> Flushed {
        let logs = self.scopes(disk, Scope::All);
        let share = logs.len().div_ceil(CONCURRENT_LOGS).max(1);
        in_parallel(CONCURRENT_LOGS, logs.len(), share, |range| sync_logs(&logs[range])).into_iter().flatten().collect()
    }

    /// The same in the background, without the records that were buffered meanwhile.
    pub(super) fn sync_written(&self, disk: &Disk) -> Flushed {
        let mut logs = self.scopes(disk, Scope::Written);
        logs.retain(|(at, ..)| self.written[*at].is_ok());
        let failures =
            self.written.iter().enumerate().filter_map(|(at, it)| Some((at, Err(it.as_ref().err()?.clone()))));
        failures.chain(sync_group(&logs)).collect()
    }

    /// What was appended since the writeback shares the sync, as far as `wider` reaches, unless it is much. The sync would write it
    /// at once, and small commits would wait behind it.
    fn scopes<'a>(&'a self, disk: &Disk, wider: Scope<'a>) -> Vec<Scoped<'a>> {
        let appended: u64 = self.logs.iter().map(|log| log.unwritten_bytes()).sum();
        let is_much = disk.pacer().is_some_and(|pacer| appended > pacer.window() / 4);
        let scope = |at: usize| self.written[at].as_ref().ok().filter(|_| is_much).map_or(wider, Scope::Until);
        self.logs.iter().enumerate().map(|(at, log)| (at, &**log, scope(at))).collect()
    }
}

/// The flush meets the errors of the writeback again.
fn sync_logs(logs: &[Scoped<'_>]) -> Flushed {
    match *logs {
        [(at, log, scope)] => vec![(at, log.flush_scope(scope))],
        _ => sync_group(logs),
    }
}

fn sync_group(logs: &[Scoped<'_>]) -> Flushed {
    flush_with(logs, |staged| {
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
        let logs = Vec::from_iter(batch.iter().enumerate().map(|(at, log)| (at, &**log, Scope::All)));
        flush_with(&logs, |staged| {
            disk.sync_file_system()?;
            if commit_epochs(staged)? {
                disk.sync_file_system()?;
            }
            FlushJob::list_new_logs(staged.iter().map(|(_, job, _)| job))
        })
    })
}

/// Writes the files that each log's flush must sync, calls `sync` once for all logs, and completes the flushes if it succeeds.
fn flush_with(logs: &[Scoped<'_>], sync: impl FnOnce(&[Staged<'_>]) -> Result<(), StorageError>) -> Flushed {
    let (mut results, mut staged) = (Vec::with_capacity(logs.len()), Vec::with_capacity(logs.len()));
    let mut busy = Vec::new(); // logs that another thread is flushing, or that are listed twice
    for &(at, log, scope) in logs {
        match log.try_flush_job(scope) {
            None => busy.push((at, log, scope)),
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
    results.extend(busy.into_iter().map(|(at, log, scope)| (at, log.flush_scope(scope))));
    results
}

/// Renames the new leader epoch files into place; they must be synced already. Returns whether there were any.
fn commit_epochs(staged: &[Staged<'_>]) -> Result<bool, StorageError> {
    staged.iter().try_fold(false, |renamed, (_, job, epochs)| Ok(job.commit_epochs(*epochs)? || renamed))
}
