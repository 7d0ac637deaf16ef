//! One phase of a run: its progress bar, and the samples for its timeline.
//!
//! A thread that generates load only stores a counter and, for `--html`, appends to its own list. Other threads draw the
//! bar and build the timeline, so neither a slow terminal nor the merging of histograms delays a request.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use indicatif::{HumanCount, ProgressBar, ProgressDrawTarget, ProgressFinish, ProgressStyle};
use parking_lot::Mutex;

use crate::timeline::{Sample, Timeline};

const DRAW_INTERVAL: Duration = Duration::from_millis(200);
const COLLECT_INTERVAL: Duration = Duration::from_millis(50);

/// The name and the amount of a phase's work.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Plan {
    pub(crate) name: &'static str,
    /// What is counted, in the plural.
    pub(crate) unit: &'static str,
    pub(crate) total: u64,
}

/// What one recorder shares with the threads of its phase. The alignment keeps it out of its neighbours' cache lines.
#[derive(Default)]
#[repr(align(128))]
struct Lane {
    done: AtomicU64,
    samples: Option<Mutex<Vec<(Instant, Sample)>>>,
}

type Lanes = Arc<Mutex<Vec<Arc<Lane>>>>;

/// Counts the work of one thread. The default belongs to no phase.
#[derive(Default)]
pub(crate) struct Recorder {
    lane: Arc<Lane>,
    done: u64,
}

impl Recorder {
    /// Counts an operation that completed at `now`.
    pub(crate) fn record(&mut self, now: Instant, sample: Sample) {
        self.done += sample.count;
        self.lane.done.store(self.done, Ordering::Relaxed);
        if let Some(samples) = &self.lane.samples {
            samples.lock().push((now, sample));
        }
    }
}

/// A running phase. Dropping it clears the bar and completes the timeline.
pub(crate) struct Phase {
    lanes: Lanes,
    keeps_samples: bool,
    _threads: [Option<Periodic>; 2],
}

impl Phase {
    /// Starts a phase that only shows its progress, such as a warm-up.
    pub(crate) fn unmeasured(plan: Plan) -> Phase {
        Phase::start(plan, None)
    }

    /// Starts a phase. It has a thread for the bar only on a terminal, and one for `timeline` only if that is given.
    pub(crate) fn start(plan: Plan, timeline: Option<Arc<Mutex<Timeline>>>) -> Phase {
        let lanes = Lanes::default();
        let keeps_samples = timeline.is_some();
        let threads = [draw(plan, Arc::clone(&lanes)), timeline.map(|timeline| collect(timeline, Arc::clone(&lanes)))];
        Phase { lanes, keeps_samples, _threads: threads }
    }

    /// A recorder for one thread.
    pub(crate) fn recorder(&self) -> Recorder {
        let lane = Arc::new(Lane { done: AtomicU64::new(0), samples: self.keeps_samples.then(Mutex::default) });
        self.lanes.lock().push(Arc::clone(&lane));
        Recorder { lane, done: 0 }
    }
}

fn draw(plan: Plan, lanes: Lanes) -> Option<Periodic> {
    let bar = ProgressBar::with_draw_target(Some(plan.total), ProgressDrawTarget::stderr());
    if bar.is_hidden() || plan.total == 0 {
        return None;
    }
    let template = format!("{} {{wide_bar}} {{human_pos}}/{{human_len}} {}, {{msg}}{{eta}} left", plan.name, plan.unit);
    let style = ProgressStyle::with_template(&template).expect("names and units contain no braces");
    let bar = bar.with_style(style).with_finish(ProgressFinish::AndClear);
    Some(Periodic::start(DRAW_INTERVAL, move || {
        let done = lanes.lock().iter().map(|lane| lane.done.load(Ordering::Relaxed)).sum();
        bar.set_position(done);
        bar.set_message(format!("{}/s, ", HumanCount(bar.per_sec() as u64)));
    }))
}

fn collect(timeline: Arc<Mutex<Timeline>>, lanes: Lanes) -> Periodic {
    let (started, mut taken) = (Instant::now(), Vec::new());
    Periodic::start(COLLECT_INTERVAL, move || {
        let lanes = lanes.lock().clone();
        let mut timeline = timeline.lock();
        for samples in lanes.iter().filter_map(|lane| lane.samples.as_ref()) {
            // The recorder gets an empty list that has its capacity already.
            std::mem::swap(&mut *samples.lock(), &mut taken);
            taken.drain(..).for_each(|(at, sample)| timeline.add(at.saturating_duration_since(started), sample));
        }
    })
}

/// A thread that calls a function at an interval, and once more when it is dropped.
struct Periodic {
    stop: mpsc::Sender<()>,
    thread: Option<JoinHandle<()>>,
}

impl Periodic {
    fn start(interval: Duration, mut call: impl FnMut() + Send + 'static) -> Periodic {
        let (stop, stopped) = mpsc::channel();
        let thread = thread::spawn(move || {
            while stopped.recv_timeout(interval) == Err(RecvTimeoutError::Timeout) {
                call();
            }
            call();
        });
        Periodic { stop, thread: Some(thread) }
    }
}

impl Drop for Periodic {
    fn drop(&mut self) {
        // Both fail only if the thread has panicked, which it has reported.
        let _ = self.stop.send(());
        let _ = self.thread.take().map(JoinHandle::join);
    }
}
