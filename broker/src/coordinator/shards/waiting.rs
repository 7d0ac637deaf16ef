//! Delays a coordinator's response until the records that it depends on are on the disks of all in-sync replicas, and a final
//! error until this broker has confirmed that it is still the coordinator.

use std::sync::Arc;

use super::Cell;
use crate::coordinator::Outcome;
use crate::coordinator::machine::{Machine, Unserved};
use crate::partition::{Acks, NotDurable};

impl<M: Machine> Cell<M> {
    /// Returns the response of an operation that wrote nothing, once the records below `until` are committed. This does not
    /// require `min.insync.replicas`, so reads and heartbeats continue while the ISR is too small.
    pub(in crate::coordinator) fn when_committed<T: Send + 'static, E: From<Unserved> + Send + 'static>(
        self: &Arc<Cell<M>>,
        until: i64,
        response: Result<T, E>,
    ) -> Outcome<Result<T, E>> {
        self.when(until, response, |failure| match failure {
            // This failure means that the whole ISR has the records, and is only too small for new writes.
            WaitFailure::TooFewReplicas(_) => None,
            WaitFailure::TimedOut => Some(Unserved::Loading),
        })
    }

    /// Returns the response once the records below `until` are durable on an ISR of at least `min.insync.replicas`.
    pub(crate) fn when_durable<T: Send + 'static, E: From<Unserved> + Send + 'static>(
        self: &Arc<Cell<M>>,
        until: i64,
        response: Result<T, E>,
    ) -> Outcome<Result<T, E>> {
        self.when(until, response, |failure| Some(failure.into_unavailable::<M>()))
    }

    /// Like [`Cell::when_durable`], but succeeds even if the ISR has become too small. This is for state that is written once
    /// and requested repeatedly.
    pub(in crate::coordinator) fn when_stored<T: Send + 'static, E: From<Unserved> + Send + 'static>(
        self: &Arc<Cell<M>>,
        until: i64,
        response: Result<T, E>,
    ) -> Outcome<Result<T, E>> {
        self.when(until, response, |failure| match failure {
            WaitFailure::TooFewReplicas(_) => None,
            WaitFailure::TimedOut => Some(failure.into_unavailable::<M>()),
        })
    }

    /// Returns `response`, once this broker has confirmed that it is still the coordinator if `is_final`. Without that proof, the
    /// client is sent to look up its coordinator again.
    pub(in crate::coordinator) fn confirmed_if<T: Send + 'static, E: From<Unserved> + Send + 'static>(
        &self,
        is_final: bool,
        response: Outcome<Result<T, E>>,
    ) -> Outcome<Result<T, E>> {
        let mut confirmation = Acks::default();
        if is_final {
            self.partition.add_confirmation(&mut confirmation, 0);
        }
        if confirmation.is_empty() {
            return response;
        }
        Outcome::Later(Box::pin(async move {
            if confirmation.failed().await.is_empty() { response.wait().await } else { Err(Unserved::NotHere.into()) }
        }))
    }

    fn when<T: Send + 'static, E: From<Unserved> + Send + 'static>(
        self: &Arc<Cell<M>>,
        until: i64,
        response: Result<T, E>,
        error_for: fn(WaitFailure) -> Option<Unserved>,
    ) -> Outcome<Result<T, E>> {
        let epoch = self.epoch();
        if self.partition.is_acknowledged(until, epoch) {
            return Outcome::Now(response);
        }
        // The timeout starts now, not when the connection has sent its earlier responses and polls this one.
        let durable = tokio::time::timeout(self.commit_timeout, self.partition.durable(until, epoch));
        let cell = self.clone();
        Outcome::Later(Box::pin(async move {
            let failure = match durable.await {
                Ok(Ok(())) => return response,
                Err(_) | Ok(Err(NotDurable::CutOff)) => WaitFailure::TimedOut,
                Ok(Err(error @ NotDurable::TooFewReplicas { .. })) => WaitFailure::TooFewReplicas(error),
                // A hung append holds the shard's lock, so do not wait for it. The metadata change that names the new leader
                // stops the shard.
                Ok(Err(NotDurable::NotLeader)) if cell.inner.lock_unless_stalled().is_none() => {
                    return Err(Unserved::NotHere.into());
                }
                Ok(Err(error)) => return Err(cell.fail(&mut cell.inner.lock(), &error).into()),
            };
            error_for(failure).map_or(response, |error| Err(error.into()))
        }))
    }
}

/// Why the records that a response depends on were not acknowledged.
enum WaitFailure {
    TooFewReplicas(NotDurable),
    TimedOut,
}

impl WaitFailure {
    /// The retriable error for the response. The records stay in the log, and may still be committed.
    fn into_unavailable<M: Machine>(self) -> Unserved {
        Unserved::Unavailable(match self {
            WaitFailure::TooFewReplicas(error) => error.to_string(),
            WaitFailure::TimedOut => format!("the replicas of {} did not acknowledge in time", M::TOPIC),
        })
    }
}

#[cfg(test)]
mod tests;
