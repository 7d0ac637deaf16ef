//! Runs the long-lived tasks of a node, so that none fails unnoticed.
//!
//! A task that returns is complete, or not needed on this node. One that panics has *failed*: that is logged and counted under its
//! name, for the metrics and `jackdaw doctor`, and its [`OnFailure`] applies.
//!
//! A task's *jobs* are the work that it starts with [`super::job`] or on a blocking thread. Their panics count as failures of the
//! task, which itself continues.

use std::any::Any;
use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use jackdaw_broker_core::clock::Clock;
use jackdaw_protocol::backoff::Backoff;
use jackdaw_protocol::task_report::TaskReport;
use parking_lot::Mutex;
use tokio::sync::watch;

const BACKOFF: Backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(30));
/// After a task has run for this long, its backoff begins again.
const STABLE_AFTER: Duration = Duration::from_secs(60);

tokio::task_local! {
    static CURRENT: Arc<Task>;
}

/// What follows the failure of a task.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum OnFailure {
    /// It starts again after a backoff. For a task that finds its work again in shared state.
    Restart,
    /// It stays stopped until the node restarts. For a task that would have lost work, if the node can serve without it.
    StayStopped,
    /// The node shuts down. Only for a task that can neither restart nor be missed, and so never for an optional feature.
    ShutDown,
}

/// The long-lived tasks of one node.
pub(crate) struct Supervisor {
    clock: Arc<Clock>,
    tasks: Mutex<BTreeMap<&'static str, Arc<Task>>>,
    /// The first task whose failure shuts the node down.
    fatal: watch::Sender<Option<&'static str>>,
}

/// All tasks of one name, such as the replica fetchers.
pub(super) struct Task {
    name: &'static str,
    clock: Arc<Clock>,
    state: Mutex<State>,
    #[cfg(test)]
    injected: tokio::sync::Notify,
}

#[derive(Default)]
struct State {
    failures: u64,
    /// The monotonic time of the last failure.
    failed_at: Option<Duration>,
    is_stopped: bool,
}

impl Supervisor {
    pub(crate) fn new(clock: Arc<Clock>) -> Arc<Supervisor> {
        Arc::new(Supervisor { clock, tasks: Mutex::default(), fatal: watch::Sender::new(None) })
    }

    /// The future of a long-lived task, for the caller to spawn on its runtime. `start` is called now, and for each restart.
    pub(crate) fn supervise<F: Future<Output = ()> + Send + 'static>(
        self: &Arc<Self>,
        name: &'static str,
        on_failure: OnFailure,
        mut start: impl FnMut() -> F + Send + 'static,
    ) -> BoxFuture<'static, ()> {
        self.supervise_boxed(name, on_failure, Box::new(move || super::boxed(start())))
    }

    fn supervise_boxed(
        self: &Arc<Self>,
        name: &'static str,
        on_failure: OnFailure,
        mut start: Box<dyn FnMut() -> BoxFuture<'static, ()> + Send>,
    ) -> BoxFuture<'static, ()> {
        let (this, task, mut first) = (self.clone(), self.task(name), Some(start()));
        Box::pin(async move {
            let mut backoff = BACKOFF;
            loop {
                let started_at = this.clock.monotonic();
                let run = async { first.take().unwrap_or_else(&mut start).await };
                #[cfg(test)]
                let run = task.with_injection(run);
                let Err(panic) = AssertUnwindSafe(CURRENT.scope(task.clone(), run)).catch_unwind().await else {
                    return;
                };
                this.fail(&task, on_failure, panic);
                if on_failure != OnFailure::Restart {
                    return;
                }
                if this.clock.monotonic() >= started_at + STABLE_AFTER {
                    backoff.reset();
                }
                tokio::time::sleep(backoff.next_pause(rand::random())).await;
            }
        })
    }

    /// [`Supervisor::supervise`] for the body of a thread. It cannot restart, because a shutdown would wait for its backoff.
    pub(crate) fn supervise_thread<W: FnOnce() + Send + 'static>(
        self: &Arc<Self>,
        name: &'static str,
        on_failure: OnFailure,
        work: W,
    ) -> impl FnOnce() + Send + use<W> {
        debug_assert_ne!(on_failure, OnFailure::Restart);
        let (this, task) = (self.clone(), self.task(name));
        move || catch_unwind(AssertUnwindSafe(work)).unwrap_or_else(|panic| this.fail(&task, on_failure, panic))
    }

    fn task(&self, name: &'static str) -> Arc<Task> {
        let new = || Task {
            name,
            clock: self.clock.clone(),
            state: Mutex::default(),
            #[cfg(test)]
            injected: tokio::sync::Notify::new(),
        };
        self.tasks.lock().entry(name).or_insert_with(|| Arc::new(new())).clone()
    }

    fn fail(&self, task: &Task, on_failure: OnFailure, panic: Box<dyn Any + Send>) {
        task.state.lock().is_stopped |= on_failure != OnFailure::Restart;
        let consequence = match on_failure {
            OnFailure::Restart => "restarting it",
            OnFailure::StayStopped => "it stays stopped until this node is restarted",
            OnFailure::ShutDown => "shutting down",
        };
        task.record(&*panic, consequence);
        if on_failure == OnFailure::ShutDown {
            self.fatal.send_modify(|first| *first = first.or(Some(task.name)));
        }
    }

    /// Returns the reason when the node must shut down.
    pub(crate) async fn fatal_failure(&self) -> String {
        let mut fatal = self.fatal.subscribe();
        let name = fatal.wait_for(Option::is_some).await.ok().and_then(|name| *name).unwrap_or_default();
        format!(
            "background task {name} has failed, and this node cannot serve without it: restart the node, and report the panic in its log"
        )
    }

    /// All tasks that were ever started, by name.
    pub(crate) fn reports(&self) -> Vec<TaskReport> {
        let report = |task: &Arc<Task>| {
            let state = task.state.lock();
            let age = state.failed_at.map(|at| self.clock.monotonic().saturating_sub(at));
            TaskReport {
                name: task.name.to_owned(),
                failures: state.failures,
                failed_ms_ago: age.map(|age| u64::try_from(age.as_millis()).unwrap_or(u64::MAX)),
                is_stopped: state.is_stopped,
            }
        };
        self.tasks.lock().values().map(report).collect()
    }

    /// Lets a running task of this name panic.
    #[cfg(test)]
    pub(crate) fn inject_panic(&self, name: &str) {
        self.tasks.lock()[name].injected.notify_one();
    }
}

impl Task {
    /// The long-lived task that the caller runs in.
    pub(super) fn current() -> Option<Arc<Task>> {
        CURRENT.try_with(Arc::clone).ok()
    }

    /// Runs `future` as a job of this task. The jobs that it starts belong to this task too.
    pub(super) fn job<T: 'static>(self: Arc<Self>, future: BoxFuture<'static, T>) -> BoxFuture<'static, T> {
        let caught = AssertUnwindSafe(CURRENT.scope(self.clone(), future)).catch_unwind();
        Box::pin(caught.map(move |result| result.unwrap_or_else(|panic| self.fail_job(panic))))
    }

    /// Counts the panic of a job, and passes it on to the job's handle.
    pub(super) fn fail_job(&self, panic: Box<dyn Any + Send>) -> ! {
        self.record(&*panic, "the task continues without the result of that job");
        resume_unwind(panic)
    }

    /// The panic hook has logged the location.
    fn record(&self, panic: &(dyn Any + Send), consequence: &str) {
        let error = panic.downcast_ref::<&str>().copied().or_else(|| panic.downcast_ref::<String>().map(|it| &**it));
        let failures = {
            let mut state = self.state.lock();
            (state.failures, state.failed_at) = (state.failures + 1, Some(self.clock.monotonic()));
            state.failures
        };
        tracing::error!(task = self.name, failures, error, "a background task has panicked; {consequence}");
    }

    #[cfg(test)]
    async fn with_injection(&self, run: impl Future<Output = ()>) {
        tokio::select! {
            () = run => {}
            () = self.injected.notified() => panic!("injected by a test"),
        }
    }
}

#[cfg(test)]
mod tests;
