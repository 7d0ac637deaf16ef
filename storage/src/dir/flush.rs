//! Many logs brought to the disk together.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use super::parallel::in_parallel;
use crate::disk::Disk;
use crate::error::StorageError;
use crate::journal::{Journal, Urgency};
use crate::log::{EpochFile, FlushJob, Log};

/// Syncs of single files that go to the disk at the same time.
pub(super) const SYNCS_AT_ONCE: usize = 8;
/// From so many dirty logs on, syncing the file system is cheaper than syncing their files.
pub(super) const SYNC_TOGETHER_MIN: usize = 16;

/// Flushes in the background that go to the disk at the same time when they are behind.
const BACKGROUND_SYNCS: usize = 4;
/// Between two flushes in the background, producers have the disk to themselves for this long: several syncs, and a few rounds
/// of replication.
const PAUSE: Duration = Duration::from_millis(5);

/// Flushes what these logs have now, as gently as `urgency` allows, which is given the number that are done. A sync of the file
/// system, or many flushes in a row, would fill the disk's queue and delay the syncs that producers wait for.
pub(super) fn flush_in_background(
    disk: &Disk,
    journal: &Journal,
    logs: &[Arc<Log>],
    urgency: impl Fn(usize) -> Urgency,
) -> Result<(), StorageError> {
    let (mut done, mut frames) = (0, journal.frames());
    while let rest @ [next, ..] = &logs[done..] {
        match urgency(done) {
            Urgency::OnSchedule => {
                let has_producers = std::mem::replace(&mut frames, journal.frames()) != frames;
                if has_producers {
                    std::thread::sleep(PAUSE);
                }
                unless_gone(next.flush())?;
                done += 1;
            }
            Urgency::Behind => {
                let count = rest.len().min(BACKGROUND_SYNCS);
                in_parallel(count, count, 1, |at| rest[at.start].flush()).into_iter().try_for_each(unless_gone)?;
                done += count;
            }
            Urgency::Awaited => {
                return flush_many(disk, rest).into_iter().try_for_each(|(_, result)| unless_gone(result));
            }
        }
    }
    Ok(())
}

/// A deleted log needs no flush, and a moved one was flushed in its new directory.
pub(super) fn unless_gone(flushed: Result<i64, StorageError>) -> Result<(), StorageError> {
    match flushed {
        Ok(_) | Err(StorageError::Deleted { .. } | StorageError::Moved { .. }) => Ok(()),
        Err(error) => Err(error),
    }
}

pub(super) fn flush_many(disk: &Disk, logs: &[Arc<Log>]) -> Vec<(usize, Result<i64, StorageError>)> {
    if logs.len() <= SYNC_TOGETHER_MIN {
        return logs.iter().map(|log| log.flush()).enumerate().collect();
    }
    flush_together(disk, logs)
}

/// With one sync of the file system, where that tells of errors.
pub(super) fn flush_together(disk: &Disk, logs: &[Arc<Log>]) -> Vec<(usize, Result<i64, StorageError>)> {
    if !disk.syncs_together(logs.len(), 0) {
        let flush = |range: Range<usize>| (range.start, logs[range.start].flush());
        return in_parallel(SYNCS_AT_ONCE, logs.len(), 1, flush);
    }
    let mut results = Vec::with_capacity(logs.len());
    let mut jobs: Vec<(usize, FlushJob<'_>, EpochFile)> = Vec::with_capacity(logs.len());
    let mut busy = Vec::new(); // being flushed by somebody else, or listed twice
    for (i, log) in logs.iter().enumerate() {
        match log.try_flush_job() {
            None => busy.push(i),
            Some(Err(error)) => results.push((i, Err(error))),
            Some(Ok(job)) => match job.stage() {
                Ok(epochs) => jobs.push((i, job, epochs)),
                Err(error) => results.push((i, Err(job.give_back(error)))),
            },
        }
    }
    match sync_jobs(disk, &jobs) {
        Ok(()) => results.extend(jobs.into_iter().map(|(i, job, epochs)| match job.check_place() {
            Ok(()) => (i, Ok(job.finish(epochs))),
            Err(error) => (i, Err(job.give_back(error))),
        })),
        Err(error) => results.extend(jobs.into_iter().map(|(i, job, _)| (i, Err(job.give_back(error.clone()))))),
    }
    results.extend(busy.into_iter().map(|i| (i, logs[i].flush())));
    results
}

fn sync_jobs(disk: &Disk, jobs: &[(usize, FlushJob<'_>, EpochFile)]) -> Result<(), StorageError> {
    disk.sync_file_system()?;
    // The bytes of the epoch files are on the disk: now they may take their names.
    let mut renamed = false;
    for (_, job, epochs) in jobs {
        renamed |= job.commit_epochs(*epochs)?;
    }
    if renamed {
        disk.sync_file_system()?;
    }
    FlushJob::list_new_logs(jobs.iter().map(|(_, job, _)| job))
}
