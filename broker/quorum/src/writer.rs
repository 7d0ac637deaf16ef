//! The one who writes and syncs the journal.
//!
//! Whatever waits when a sync has ended is written together and synced once. What finds no room is tried again until there is
//! some: nobody was told that it is there, so what a try left behind is cut off before the next one. Any other failure is the last one: nothing is written
//! after it.
//!
//! Disk space for the next appends is reserved in advance, so a node keeps applying metadata when another program fills its disk.

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use tokio::sync::mpsc::UnboundedReceiver;

use crate::disk::{Append, Disk};
use crate::disk_space::{AGAIN, Room, is_want_of_room};
use crate::frame;

/// Told when what was written is on the disk, or never will be.
pub(crate) type Done = Box<dyn FnOnce(io::Result<()>) + Send>;

/// Bytes that are reserved at once.
const AHEAD: u64 = 1 << 20;

pub(crate) enum Job {
    /// Nobody waits for it: it goes along with the next one that somebody waits for.
    Note {
        payloads: Vec<Vec<u8>>,
    },
    Append {
        payloads: Vec<Vec<u8>>,
        done: Done,
    },
    /// Replaces everything so far. Where there is no room for it, nothing has changed, and appends go on.
    Rewrite {
        payloads: Vec<Vec<u8>>,
        done: Done,
    },
    /// Makes sure that so many bytes more fit.
    Reserve {
        bytes: u64,
        done: Done,
    },
}

/// What is done at once.
enum Step {
    Append { payloads: Vec<Vec<u8>>, done: Vec<Done> },
    Rewrite { payloads: Vec<Vec<u8>>, done: Done },
    Reserve { bytes: u64, done: Done },
}

/// Writes and syncs the journal. It ends with the journal.
pub struct Writer {
    pub(crate) state: State,
    pub(crate) jobs: UnboundedReceiver<Job>,
}

impl Writer {
    /// Works until the journal is closed.
    pub fn run(mut self) {
        while let Some(first) = self.jobs.blocking_recv() {
            self.take(first);
            while !self.state.work() {
                std::thread::park_timeout(AGAIN);
            }
        }
        self.state.end();
    }

    /// The same in a simulation: `pause` is what stands between asking for something and its being written.
    pub async fn run_paused<P: Future<Output = ()> + Send>(mut self, pause: impl Fn() -> P + Send) {
        while let Some(first) = self.jobs.recv().await {
            pause().await;
            self.take(first);
            while !self.state.work() {
                tokio::time::sleep(AGAIN).await;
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
    /// None after a failure: whatever is behind `length` is cut off when it is opened again.
    file: Option<Box<dyn Append>>,
    /// Bytes that are written and synced.
    length: u64,
    /// Up to where bytes are known to fit.
    reserved: u64,
    /// The same, for those who ask: how many more.
    left: Arc<AtomicU64>,
    /// The number of the next sync.
    sync: u64,
    steps: VecDeque<Step>,
    /// Records that wait for the next sync, which are older than what comes with it.
    notes: Vec<Vec<u8>>,
    room: Arc<Room>,
    failed: Option<(io::ErrorKind, String)>,
}

impl State {
    /// Goes on behind the first `length` bytes of the file, with this number of a sync.
    pub(crate) fn new(
        disk: &Arc<dyn Disk>,
        name: &'static str,
        (length, sync): (u64, u64),
        room: &Arc<Room>,
    ) -> io::Result<State> {
        let file = Some(disk.append(name, length)?);
        let (disk, room, steps, notes) = (Arc::clone(disk), Arc::clone(room), VecDeque::new(), Vec::new());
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
            room,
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
                // The new state knows what they say.
                self.notes.clear();
                self.steps.push_back(Step::Rewrite { payloads, done });
            }
            (Job::Reserve { bytes, done }, _) => self.steps.push_back(Step::Reserve { bytes, done }),
        }
    }

    /// Does what is planned; false if something has to wait for room.
    fn work(&mut self) -> bool {
        while let Some(step) = self.steps.pop_front() {
            match step {
                Step::Append { payloads, done } => {
                    let result = self.unless_failed(|state| state.append(&payloads));
                    match &result {
                        Ok(()) => self.room.tell(None),
                        Err(error) if self.failed.is_none() && !self.room.is_closed() => {
                            self.room.tell(Some(error));
                            self.steps.push_front(Step::Append { payloads, done });
                            return false;
                        }
                        // Nothing may follow on what is missing.
                        Err(error) => self.fail(error),
                    }
                    done.into_iter().for_each(|done| done(copy(&result)));
                }
                Step::Rewrite { payloads, done } => done(self.unless_failed(|state| state.rewrite(&payloads))),
                Step::Reserve { bytes, done } => done(self.reserve(bytes)),
            }
            if self.failed.is_none() {
                // Without space, the rest of the reserve is used, and the next step retries.
                let _ = self.reserve(AHEAD / 2);
            }
            self.left.store(self.reserved.saturating_sub(self.length), Ordering::Relaxed);
        }
        true
    }

    fn end(&mut self) {
        if !self.notes.is_empty() {
            let payloads = std::mem::take(&mut self.notes);
            // Nobody waits for it, and it may be lost.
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

    /// The file, to be put back when all went well.
    fn open(&mut self) -> io::Result<Box<dyn Append>> {
        self.file.take().map_or_else(|| self.disk.append(self.name, self.length), Ok)
    }

    fn rewrite(&mut self, payloads: &[Vec<u8>]) -> io::Result<()> {
        let mut bytes = Vec::new();
        // A number for each: a file that was replaced as a whole is never torn, so what is broken in it is damage, and those
        // behind have to tell.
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
            let ahead = bytes.max(AHEAD);
            let reserved = file.reserve(self.length, ahead);
            self.file = Some(file);
            reserved?;
            self.reserved = self.length + ahead;
        }
        Ok(())
    }

    /// Does nothing more after the first failure, of which want of room is none.
    fn unless_failed(&mut self, work: impl FnOnce(&mut State) -> io::Result<()>) -> io::Result<()> {
        if let Some((kind, text)) = &self.failed {
            return Err(io::Error::new(*kind, format!("an earlier write failed: {text}")));
        }
        let result = work(self);
        if let Err(error) = &result
            && !is_want_of_room(error)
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
