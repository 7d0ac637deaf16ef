//! The single writer of the journal, which writes and syncs it.
//!
//! All appends that queue during a sync are written together, and synced once. An append that finds the disk full is
//! retried until space is available. It was not acknowledged, so its partial bytes are truncated before each retry. Any
//! other failure is permanent: nothing is written after it.
//!
//! Disk space for the next appends is reserved in advance, so a node keeps applying metadata when another program fills
//! its disk.

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use tokio::sync::mpsc::UnboundedReceiver;

use crate::disk::{Append, Disk};
use crate::disk_space::{DiskSpace, RETRY_PAUSE, is_out_of_space};
use crate::frame;

/// The callback of a job. It is called when the job's data is on the disk, or the job has failed.
pub(crate) type Done = Box<dyn FnOnce(io::Result<()>) + Send>;

/// Disk space is reserved in steps of at least this many bytes.
const RESERVE_BYTES: u64 = 1 << 20;

pub(crate) enum Job {
    /// Records that need no sync of their own. They are written with the next append.
    Note {
        payloads: Vec<Vec<u8>>,
    },
    Append {
        payloads: Vec<Vec<u8>>,
        done: Done,
    },
    /// Replaces the whole journal. If the disk is full, the old journal stays unchanged, and appends continue.
    Rewrite {
        payloads: Vec<Vec<u8>>,
        done: Done,
    },
    /// Reserves disk space for this many more bytes.
    Reserve {
        bytes: u64,
        done: Done,
    },
}

/// One operation on the disk. Consecutive appends are merged into one step.
enum Step {
    Append { payloads: Vec<Vec<u8>>, done: Vec<Done> },
    Rewrite { payloads: Vec<Vec<u8>>, done: Done },
    Reserve { bytes: u64, done: Done },
}

/// Writes and syncs the journal, until the journal is closed.
pub struct Writer {
    pub(crate) state: State,
    pub(crate) jobs: UnboundedReceiver<Job>,
}

impl Writer {
    /// Runs the queued jobs on the calling thread, until the journal is closed.
    pub fn run(mut self) {
        while let Some(first) = self.jobs.blocking_recv() {
            self.take(first);
            while !self.state.work() {
                std::thread::park_timeout(RETRY_PAUSE);
            }
        }
        self.state.end();
    }

    /// Like [`Writer::run`], for a simulation. `pause` is awaited before each batch of jobs, and simulates the disk's
    /// latency.
    pub async fn run_paused<P: Future<Output = ()> + Send>(mut self, pause: impl Fn() -> P + Send) {
        while let Some(first) = self.jobs.recv().await {
            pause().await;
            self.take(first);
            while !self.state.work() {
                tokio::time::sleep(RETRY_PAUSE).await;
            }
        }
        self.state.end();
    }

    fn take(&mut self, first: Job) {
        self.state.plan(first);
        while let Ok(job) = self.jobs.try_recv() {
            self.state.plan(job);
        }
    }
}

pub(crate) struct State {
    disk: Arc<dyn Disk>,
    name: &'static str,
    /// The open journal; `None` after a failed write or a rewrite. Reopening it truncates the file to `length`.
    file: Option<Box<dyn Append>>,
    /// The number of bytes that are written and synced.
    length: u64,
    /// The file length up to which disk space is reserved.
    reserved: u64,
    /// The reserved bytes that are still unused. The journal's handle reads this without waiting for the writer.
    left: Arc<AtomicU64>,
    /// The sequence number of the next sync, which each frame carries.
    sync: u64,
    steps: VecDeque<Step>,
    /// Records that need no sync of their own. They are written before the records of the next append.
    notes: Vec<Vec<u8>>,
    space: Arc<DiskSpace>,
    failed: Option<(io::ErrorKind, String)>,
}

impl State {
    /// Opens the journal for appends after its first `length` bytes. `sync` is the sequence number of the next sync.
    pub(crate) fn new(
        disk: &Arc<dyn Disk>,
        name: &'static str,
        (length, sync): (u64, u64),
        space: &Arc<DiskSpace>,
    ) -> io::Result<State> {
        let file = Some(disk.append(name, length)?);
        let (disk, space, steps, notes) = (Arc::clone(disk), Arc::clone(space), VecDeque::new(), Vec::new());
        Ok(State {
            disk,
            name,
            file,
            length,
            reserved: 0,
            left: Arc::default(),
            sync,
            steps,
            notes,
            space,
            failed: None,
        })
    }

    pub(crate) fn left(&self) -> Arc<AtomicU64> {
        Arc::clone(&self.left)
    }

    fn plan(&mut self, job: Job) {
        match (job, self.steps.back_mut()) {
            (Job::Note { payloads: notes }, Some(Step::Append { payloads, .. })) => payloads.extend(notes),
            (Job::Note { payloads }, _) => self.notes.extend(payloads),
            (Job::Append { payloads: more, done: also }, Some(Step::Append { payloads, done })) => {
                payloads.extend(more);
                done.push(also);
            }
            (Job::Append { payloads, done }, _) => {
                let payloads = std::mem::take(&mut self.notes).into_iter().chain(payloads).collect();
                self.steps.push_back(Step::Append { payloads, done: vec![done] });
            }
            (Job::Rewrite { payloads, done }, _) => {
                // The rewritten journal already includes the effect of the pending notes.
                self.notes.clear();
                self.steps.push_back(Step::Rewrite { payloads, done });
            }
            (Job::Reserve { bytes, done }, _) => self.steps.push_back(Step::Reserve { bytes, done }),
        }
    }

    /// Runs the planned steps. Returns false if an append must be retried, because the disk is full.
    fn work(&mut self) -> bool {
        while let Some(step) = self.steps.pop_front() {
            match step {
                Step::Append { payloads, done } => {
                    let result = self.unless_failed(|state| state.append(&payloads));
                    match &result {
                        Ok(()) => self.space.report(None),
                        Err(error) if self.failed.is_none() && !self.space.is_closed() => {
                            self.space.report(Some(error));
                            self.steps.push_front(Step::Append { payloads, done });
                            return false;
                        }
                        // The failure is permanent, because a later append would leave a gap in the journal.
                        Err(error) => self.fail(error),
                    }
                    done.into_iter().for_each(|done| done(copy(&result)));
                }
                Step::Rewrite { payloads, done } => done(self.unless_failed(|state| state.rewrite(&payloads))),
                Step::Reserve { bytes, done } => done(self.reserve(bytes)),
            }
            if self.failed.is_none() {
                // If the disk is full, appends use the rest of the reserved space, and the next step retries the
                // reservation.
                let _ = self.reserve(RESERVE_BYTES / 2);
            }
            self.left.store(self.reserved.saturating_sub(self.length), Ordering::Relaxed);
        }
        true
    }

    fn end(&mut self) {
        if !self.notes.is_empty() {
            let payloads = std::mem::take(&mut self.notes);
            // Notes may be lost, and no caller waits for them, so an error is ignored.
            let _ = self.unless_failed(|state| state.append(&payloads));
        }
    }

    fn append(&mut self, payloads: &[Vec<u8>]) -> io::Result<()> {
        let mut bytes = Vec::new();
        payloads.iter().for_each(|payload| frame::encode(self.sync, payload, &mut bytes));
        let mut file = self.open()?;
        file.write(&bytes)?;
        file.sync()?;
        self.file = Some(file);
        self.length += bytes.len() as u64;
        self.sync += 1;
        Ok(())
    }

    /// Takes the open file, or reopens it. The caller puts it back only if it has left no partial write in it.
    fn open(&mut self) -> io::Result<Box<dyn Append>> {
        self.file.take().map_or_else(|| self.disk.append(self.name, self.length), Ok)
    }

    fn rewrite(&mut self, payloads: &[Vec<u8>]) -> io::Result<()> {
        let mut bytes = Vec::new();
        // Each frame gets its own sync number. An atomically replaced file is never torn, so an invalid frame in it is
        // corruption, which a scan recognizes by the higher numbers that follow.
        let numbered = (self.sync..).zip(payloads);
        numbered.for_each(|(sync, payload)| frame::encode(sync, payload, &mut bytes));
        self.disk.replace(self.name, &bytes)?;
        (self.file, self.length, self.reserved) = (None, bytes.len() as u64, 0);
        self.sync += payloads.len() as u64;
        Ok(())
    }

    fn reserve(&mut self, bytes: u64) -> io::Result<()> {
        if self.reserved < self.length + bytes {
            let mut file = self.open()?;
            let ahead = bytes.max(RESERVE_BYTES);
            let reserved = file.reserve(self.length, ahead);
            self.file = Some(file);
            reserved?;
            self.reserved = self.length + ahead;
        }
        Ok(())
    }

    /// Runs `work` unless an earlier write has failed. Records its error as a permanent failure, unless the disk is
    /// only full.
    fn unless_failed(&mut self, work: impl FnOnce(&mut State) -> io::Result<()>) -> io::Result<()> {
        if let Some((kind, text)) = &self.failed {
            return Err(io::Error::new(*kind, format!("an earlier write failed: {text}")));
        }
        let result = work(self);
        if let Err(error) = &result
            && !is_out_of_space(error)
        {
            self.fail(error);
        }
        result
    }

    fn fail(&mut self, error: &io::Error) {
        self.failed.get_or_insert_with(|| (error.kind(), error.to_string()));
    }
}

fn copy(result: &io::Result<()>) -> io::Result<()> {
    match result {
        Ok(()) => Ok(()),
        Err(error) => Err(io::Error::new(error.kind(), error.to_string())),
    }
}

#[cfg(test)]
mod tests;
