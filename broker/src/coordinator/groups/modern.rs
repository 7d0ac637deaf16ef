//! Runs the steps of consumer, share and Streams groups, and the work that they offload.

use std::sync::Arc;

use jackdaw_broker_core::group::effects::JobKind;
use jackdaw_broker_core::group::shard::Shard;
use jackdaw_broker_core::group::{GroupError, Step};

use super::Groups;
use super::machine::log_if_limit;
use crate::coordinator::outcome::Outcome;
use crate::spawn;

impl Groups {
    /// Runs a heartbeat. Its response hands out epochs and partitions, so it waits until the group's membership records are
    /// committed. It does not wait for the group's offset commits.
    pub(crate) fn member_step<T: Send + 'static>(
        &self,
        principal: &str,
        group: &str,
        verb: impl FnOnce(&mut Shard, &mut Step) -> Result<T, GroupError>,
    ) -> Outcome<Result<T, GroupError>> {
        let run = || -> Result<_, GroupError> {
            let cell = self.shards.cell(group)?;
            let mut inner = cell.ready()?;
            let (result, wrote) = self.shards.take_step(&cell, &mut inner, group, |shard, step| {
                (shard.on_behalf_of(principal, |shard| verb(shard, step)), !step.effects.records.is_empty())
            })?;
            self.shards.publish_due(&cell, &inner);
            let until = inner.machine.assignment_depends_on(group);
            drop(inner);
            if let Err(error) = &result {
                log_if_limit(&self.shards.outside, group, error);
            }
            let is_final = result.as_ref().is_err_and(GroupError::depends_on_group_state);
            let response = if wrote { cell.when_durable(until, result) } else { cell.when_stored(until, result) };
            Ok(cell.confirmed_if(is_final, response))
        };
        run().unwrap_or_else(|error| Outcome::Now(Err(error)))
    }

    /// Reads a group's current state without waiting for the log.
    pub(crate) fn inspect<T>(
        &self,
        group: &str,
        read: impl FnOnce(&Shard) -> Result<T, GroupError>,
    ) -> Result<T, GroupError> {
        if self.topic_id().is_none() {
            return Err(GroupError::GroupIdNotFound);
        }
        let cell = self.shards.cell(group)?;
        let inner = cell.ready()?;
        read(&inner.machine)
    }

    /// Runs the jobs of one kind one at a time, so that they use at most one core, and applies their results.
    pub(super) async fn run_jobs(self: &Arc<Self>, kind: JobKind) {
        let queue = self.shards.outside.queue(kind);
        loop {
            let next = queue.jobs.lock().pop_front();
            let Some((cell, job)) = next else {
                queue.added.notified().await;
                continue;
            };
            let groups = self.clone();
            let work = move || {
                let result = job.run();
                groups.shards.housekeeping(&cell, |shard, step| shard.job_done(result, step));
            };
            if let Err(error) = spawn::blocking(work).await {
                tracing::debug!(%error, "a group's background job did not finish");
            }
        }
    }
}

#[cfg(test)]
mod tests;
