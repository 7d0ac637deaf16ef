//! Answers that wait until what they rest on is on the disk, and on that of the replicas in sync.

use std::sync::Arc;

use super::Cell;
use crate::coordinator::Outcome;
use crate::coordinator::machine::{Machine, Unserved};
use crate::partition::NotDurable;

impl<M: Machine> Cell<M> {
    /// Gives an answer that wrote nothing, once what it rests on is committed. That takes no `min.insync.replicas`: a
    /// client that only reads, and says that it is there, goes on while they are missing.
    pub(in crate::coordinator) fn when_committed<T: Send + 'static, E: From<Unserved> + Send + 'static>(
        self: &Arc<Cell<M>>,
        until: i64,
        answer: Result<T, E>,
    ) -> Outcome<Result<T, E>> {
        self.when(until, answer, |why| match why {
            // It is told only of what all replicas in sync have: there are too few of them for the next write.
            Missing::Replicas(_) => None,
            Missing::Time => Some(Unserved::Loading),
        })
    }

    /// Gives the answer once everything below `until` is durable.
    pub(crate) fn when_durable<T: Send + 'static, E: From<Unserved> + Send + 'static>(
        self: &Arc<Cell<M>>,
        until: i64,
        answer: Result<T, E>,
    ) -> Outcome<Result<T, E>> {
        self.when(until, answer, |why| Some(why.into_unavailable::<M>()))
    }

    /// The same for what is written once and asked for again and again: that replicas have left since is no matter.
    pub(in crate::coordinator) fn when_stored<T: Send + 'static, E: From<Unserved> + Send + 'static>(
        self: &Arc<Cell<M>>,
        until: i64,
        answer: Result<T, E>,
    ) -> Outcome<Result<T, E>> {
        self.when(until, answer, |why| match why {
            Missing::Replicas(_) => None,
            Missing::Time => Some(why.into_unavailable::<M>()),
        })
    }

    fn when<T: Send + 'static, E: From<Unserved> + Send + 'static>(
        self: &Arc<Cell<M>>,
        until: i64,
        answer: Result<T, E>,
        otherwise: fn(Missing) -> Option<Unserved>,
    ) -> Outcome<Result<T, E>> {
        let epoch = self.epoch();
        if self.partition.is_acknowledged(until, epoch) {
            return Outcome::Now(answer);
        }
        // The time runs from now on, not from when it is this answer's turn on its connection.
        let durable = tokio::time::timeout(self.commit_timeout, self.partition.durable(until, epoch));
        let cell = self.clone();
        Outcome::Later(Box::pin(async move {
            let missing = match durable.await {
                Ok(Ok(())) => return answer,
                Err(_) | Ok(Err(NotDurable::CutOff)) => Missing::Time,
                Ok(Err(error @ NotDurable::TooFewReplicas { .. })) => Missing::Replicas(error),
                // The publication of that change stops the machine, whose lock a hung append may hold.
                Ok(Err(NotDurable::NotLeader)) if cell.inner.lock_unless_stalled().is_none() => {
                    return Err(Unserved::NotHere.into());
                }
                Ok(Err(error)) => return Err(cell.fail(&mut cell.inner.lock(), &error).into()),
            };
            otherwise(missing).map_or(answer, |error| Err(error.into()))
        }))
    }
}

/// What an answer waited for in vain.
enum Missing {
    Replicas(NotDurable),
    Time,
}

impl Missing {
    /// What is appended stays appended: only the answer is that nobody knows yet.
    fn into_unavailable<M: Machine>(self) -> Unserved {
        Unserved::Unavailable(match self {
            Missing::Replicas(error) => error.to_string(),
            Missing::Time => format!("the replicas of {} did not acknowledge in time", M::TOPIC),
        })
    }
}

#[cfg(test)]
mod tests;
