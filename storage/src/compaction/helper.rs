//! A thread that does one job at a time for a compaction, which goes on meanwhile.

use std::sync::mpsc::{Receiver, SyncSender, TryRecvError, sync_channel};
use std::thread::{Builder, JoinHandle};

/// The thread. Dropping it waits for its job: nothing is done to a file after its owner has gone on.
pub(crate) struct Helper<Job, Done> {
    /// `None` tells the thread to end.
    jobs: SyncSender<Option<Job>>,
    done: Receiver<Done>,
    thread: Option<JoinHandle<()>>,
    is_busy: bool,
}

impl<Job: Send + 'static, Done: Send + 'static> Helper<Job, Done> {
    /// `None` if the system has no thread to give.
    pub(crate) fn start(name: &str, mut work: impl FnMut(Job) -> Done + Send + 'static) -> Option<Self> {
        let ((jobs, given), (tell, done)) = (sync_channel(1), sync_channel(1));
        let run = move || {
            while let Ok(Some(job)) = given.recv() {
                if tell.send(work(job)).is_err() {
                    return;
                }
            }
        };
        let thread = Builder::new().name(name.to_owned()).spawn(run).ok()?;
        Some(Helper { jobs, done, thread: Some(thread), is_busy: false })
    }

    /// Whether a job was begun, and what came of it has not been taken.
    pub(crate) fn is_busy(&self) -> bool {
        self.is_busy
    }

    /// Begins a job. It must not be busy.
    pub(crate) fn begin(&mut self, job: Job) {
        assert!(!self.is_busy, "what came of the last job was not looked at");
        self.is_busy = true;
        let _ = self.jobs.send(Some(job)); // a thread that is gone is noticed when the job is waited for
    }

    /// Waits for what comes of the job; `None` if there is none.
    pub(crate) fn wait(&mut self) -> Option<Done> {
        // A job that has panicked must not pass for one that was done.
        std::mem::take(&mut self.is_busy).then(|| self.done.recv().expect("the helper's job has not panicked"))
    }

    /// What came of the job, if that is known by now.
    pub(crate) fn poll(&mut self) -> Option<Done> {
        match self.done.try_recv() {
            Ok(done) => {
                self.is_busy = false;
                Some(done)
            }
            Err(TryRecvError::Empty) => None,
            Err(TryRecvError::Disconnected) => self.wait(),
        }
    }
}

impl<Job, Done> Drop for Helper<Job, Done> {
    fn drop(&mut self) {
        let _ = self.jobs.send(None);
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}
