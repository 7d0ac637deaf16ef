//! Simulated time, and the order of threads. Times are nanoseconds.

use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};

pub const MICROSECOND: i64 = 1_000;
pub const MILLISECOND: i64 = 1_000_000;
pub const SECOND: i64 = 1_000_000_000;
pub const DAY: i64 = 86_400 * SECOND;
pub const NEVER: i64 = i64::MAX;
/// The monotonic time at which a run begins.
pub const START: i64 = 3_600 * SECOND;
/// The wall clock minus the monotonic one. A run begins at 2026-01-01T00:00:00Z.
const WALL_CLOCK_OFFSET: i64 = 1_767_225_600 * SECOND - START;

pub const THREADS: usize = 1_024;
/// The harness, the nodes by their ids, and commands. Each is on a host of its own.
pub const PROCESSES: usize = 8;
pub const HARNESS: usize = 0;

/// What wakes a thread before its time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Wait {
    Nothing,
    Futex(usize),
    Epoll(i32),
    /// The end of the thread with this `pthread_t`.
    Join(u64),
    HungDisk,
}

#[derive(Debug, Clone, Copy)]
pub struct Thread {
    pub process: usize,
    pub handle: u64,
    pub wait: Wait,
    pub due: i64,
}

pub struct Process {
    pub is_paused: bool,
    pub has_pending_sigterm: bool,
    /// How far the wall clock of its host is ahead.
    pub clock_skew: i64,
    /// The source of its `getrandom`.
    pub entropy: SmallRng,
}

/// What a node is about to do. A log line marks startups, elections and ISR changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Event {
    Write,
    Sync,
    Rename,
    Send,
    LogLine,
}

/// Pauses a node at its `count`-th next event of a kind, so that the harness can inject a fault exactly there.
#[derive(Debug, Clone, Copy)]
pub struct Trigger {
    pub node: usize,
    pub event: Event,
    pub count: u32,
}

/// What has passed the baton for the last time, and still runs in the kernel.
#[derive(Clone, Copy)]
pub enum Exiting {
    Thread { pid: u32, tid: i64 },
    Process { pid: u32 },
}

pub struct Scheduler {
    pub now: i64,
    pub random: SmallRng,
    /// One in so many system calls of a node is delayed; none if 0.
    pub stall_one_in: u32,
    /// A hash of the schedule, and of all bytes that were sent, stored or logged.
    pub trace: u64,
    pub processes: [Process; PROCESSES],
    pub trigger: Option<Trigger>,
    pub exiting: Option<Exiting>,
    /// The thread that has the baton.
    pub running: usize,
    threads: [Option<Thread>; THREADS],
    /// No later slot has been used.
    used: usize,
}

impl Scheduler {
    pub(crate) fn new(seed: u64) -> Scheduler {
        let mut random = SmallRng::seed_from_u64(seed);
        let process = |_| Process {
            is_paused: false,
            has_pending_sigterm: false,
            clock_skew: 0,
            entropy: SmallRng::seed_from_u64(random.random()),
        };
        let mut scheduler = Scheduler {
            now: START,
            processes: std::array::from_fn(process),
            random,
            stall_one_in: 0,
            trace: 0,
            trigger: None,
            exiting: None,
            running: 0,
            threads: [None; THREADS],
            used: 0,
        };
        scheduler.add_thread(HARNESS);
        scheduler
    }

    /// The wall clock of the process that has the baton. It also dates the files that this process writes.
    pub fn wall_clock(&self) -> i64 {
        let skew = self.threads[self.running].map_or(0, |thread| self.processes[thread.process].clock_skew);
        self.now + WALL_CLOCK_OFFSET + skew
    }

    pub fn thread(&mut self, index: usize) -> &mut Thread {
        self.threads[index].as_mut().expect("the thread exists")
    }

    /// The process that has the baton.
    pub fn process(&mut self) -> usize {
        self.thread(self.running).process
    }

    pub fn add_thread(&mut self, process: usize) -> usize {
        let index = self.threads.iter().position(Option::is_none).expect("a run has at most THREADS threads");
        let due = self.now + self.random.random_range(0..100 * MICROSECOND);
        self.threads[index] = Some(Thread { process, handle: 0, wait: Wait::Nothing, due });
        self.used = self.used.max(index + 1);
        index
    }

    pub fn has_thread(&self, process: usize, handle: u64) -> bool {
        self.threads.iter().flatten().any(|thread| (thread.process, thread.handle) == (process, handle))
    }

    pub fn end_running_thread(&mut self) {
        if let Some(thread) = self.threads[self.running].take() {
            self.wake(thread.process, Wait::Join(thread.handle), 1);
        }
    }

    pub fn end_process(&mut self, process: usize) {
        for slot in &mut self.threads {
            slot.take_if(|thread| thread.process == process);
        }
        self.processes[process].is_paused = false;
        self.processes[process].has_pending_sigterm = false;
    }

    /// Wakes up to `limit` threads, each after a short delay, and returns their number.
    pub fn wake(&mut self, process: usize, wait: Wait, limit: usize) -> usize {
        let mut woken = 0;
        let threads = self.threads[..self.used].iter_mut().flatten();
        for thread in threads.filter(|thread| thread.process == process && thread.wait == wait).take(limit) {
            thread.wait = Wait::Nothing;
            thread.due = thread.due.min(self.now + self.random.random_range(0..50 * MICROSECOND));
            woken += 1;
        }
        woken
    }

    /// How long a loaded machine delays the running thread, whatever locks it holds: up to 262 ms.
    pub fn stall(&mut self) -> Option<i64> {
        let stalls =
            self.stall_one_in > 0 && self.process() != HARNESS && self.random.random_ratio(1, self.stall_one_in);
        stalls.then(|| MICROSECOND << self.random.random_range(0..=18))
    }

    /// Counts an event of the running thread. Returns whether the trigger has paused its process.
    pub fn count(&mut self, event: Event) -> bool {
        let process = self.process();
        let fired = self.trigger.take_if(|trigger| {
            trigger.count -= u32::from((trigger.node, trigger.event) == (process, event));
            trigger.count == 0
        });
        self.processes[process].is_paused = fired.is_some();
        fired.is_some()
    }

    pub fn trace_bytes(&mut self, bytes: &[u8]) {
        let (words, rest) = bytes.as_chunks();
        words.iter().for_each(|word| self.trace_word(u64::from_le_bytes(*word)));
        rest.iter().for_each(|byte| self.trace_word((*byte).into()));
    }

    fn trace_word(&mut self, word: u64) {
        self.trace = (self.trace.rotate_left(5) ^ word).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    }

    /// The time and the index of the next thread.
    pub(crate) fn earliest(&self) -> (i64, usize) {
        let mut earliest = (NEVER, 0);
        for (index, thread) in self.threads[..self.used].iter().enumerate() {
            if let Some(thread) = thread
                && thread.due < earliest.0
                && !self.processes[thread.process].is_paused
            {
                earliest = (thread.due, index);
            }
        }
        earliest
    }

    pub(crate) fn run(&mut self, thread: usize, due: i64) {
        assert_ne!(due, NEVER, "all threads wait without a timeout");
        (self.now, self.running) = (self.now.max(due), thread);
        self.trace_word(thread as u64);
        self.trace_word(self.now as u64);
    }
}
