//! Pauses openraft's periodic tick while this node is the leader and the only member.
//!
//! openraft ticks at its heartbeat interval for as long as a node runs. A leader without followers sends no heartbeats,
//! so the tick would only wake an idle process several times a second. openraft uses [`AsyncRuntime::sleep_until`] for
//! the tick and for nothing else, so the tick is paused in that function.

use std::pin::Pin;
use std::time::Duration;

use openraft::{AsyncRuntime, Node, OptionalSend, RaftMetrics, ServerState, TokioRuntime};
use tokio::sync::watch;

tokio::task_local! {
    /// The clock of the node that the current openraft task belongs to.
    static CLOCK: Clock;
}

/// Pauses and resumes the ticks of a node's [`Clock`]s. Dropping it resumes them permanently.
pub(crate) struct TickSwitch(watch::Sender<bool>);

impl TickSwitch {
    /// The ticks are enabled at first.
    pub(crate) fn new() -> TickSwitch {
        TickSwitch(watch::Sender::new(true))
    }

    pub(crate) fn clock(&self) -> Clock {
        Clock(self.0.subscribe())
    }

    /// Pauses the ticks if the node is the leader and the only member, and resumes them otherwise. Returns whether they
    /// are enabled.
    pub(crate) fn follow<N: Node>(&self, metrics: &RaftMetrics<u64, N>) -> bool {
        let leads = metrics.state == ServerState::Leader && metrics.running_state.is_ok();
        let is_ticking = !leads || !metrics.membership_config.nodes().map(|(id, _)| *id).eq([metrics.id]);
        self.0.send_if_modified(|before| std::mem::replace(before, is_ticking) != is_ticking);
        is_ticking
    }
}

/// Lets a task wait while its node's [`TickSwitch`] has paused the ticks.
#[derive(Clone)]
pub(crate) struct Clock(watch::Receiver<bool>);

impl Clock {
    /// Waits until the ticks are enabled.
    pub(crate) async fn ticks(&mut self) {
        // An error means that the sender was dropped, which resumes the ticks.
        let _ = self.0.wait_for(|is_ticking| *is_ticking).await;
    }

    /// Runs `start`, and binds every task that openraft spawns in it to this clock.
    pub(crate) async fn drive<F: Future>(self, start: F) -> F::Output {
        CLOCK.scope(self, start).await
    }
}

/// openraft's tokio runtime, except that its tick can be paused.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Runtime;

impl AsyncRuntime for Runtime {
    type JoinError = <TokioRuntime as AsyncRuntime>::JoinError;
    type JoinHandle<T: OptionalSend + 'static> = <TokioRuntime as AsyncRuntime>::JoinHandle<T>;
    type Sleep = Pin<Box<dyn Future<Output = ()> + Send + Sync>>;
    type Instant = <TokioRuntime as AsyncRuntime>::Instant;
    type TimeoutError = <TokioRuntime as AsyncRuntime>::TimeoutError;
    type Timeout<R, T: Future<Output = R> + OptionalSend> = <TokioRuntime as AsyncRuntime>::Timeout<R, T>;
    type ThreadLocalRng = <TokioRuntime as AsyncRuntime>::ThreadLocalRng;
    type OneshotSender<T: OptionalSend> = <TokioRuntime as AsyncRuntime>::OneshotSender<T>;
    type OneshotReceiver<T: OptionalSend> = <TokioRuntime as AsyncRuntime>::OneshotReceiver<T>;
    type OneshotReceiverError = <TokioRuntime as AsyncRuntime>::OneshotReceiverError;

    fn spawn<T>(future: T) -> Self::JoinHandle<T::Output>
    where
        T: Future + OptionalSend + 'static,
        T::Output: OptionalSend + 'static,
    {
        match CLOCK.try_with(Clock::clone) {
            Ok(clock) => TokioRuntime::spawn(CLOCK.scope(clock, future)),
            Err(_) => TokioRuntime::spawn(future),
        }
    }

    fn sleep(duration: Duration) -> Self::Sleep {
        Box::pin(TokioRuntime::sleep(duration))
    }

    fn sleep_until(deadline: Self::Instant) -> Self::Sleep {
        let clock = CLOCK.try_with(Clock::clone).ok();
        Box::pin(async move {
            if let Some(mut clock) = clock {
                clock.ticks().await;
            }
            TokioRuntime::sleep_until(deadline).await;
        })
    }

    fn timeout<R, F: Future<Output = R> + OptionalSend>(duration: Duration, future: F) -> Self::Timeout<R, F> {
        TokioRuntime::timeout(duration, future)
    }

    fn timeout_at<R, F: Future<Output = R> + OptionalSend>(deadline: Self::Instant, future: F) -> Self::Timeout<R, F> {
        TokioRuntime::timeout_at(deadline, future)
    }

    fn is_panic(join_error: &Self::JoinError) -> bool {
        TokioRuntime::is_panic(join_error)
    }

    fn thread_rng() -> Self::ThreadLocalRng {
        TokioRuntime::thread_rng()
    }

    fn oneshot<T: OptionalSend>() -> (Self::OneshotSender<T>, Self::OneshotReceiver<T>) {
        TokioRuntime::oneshot()
    }
}
