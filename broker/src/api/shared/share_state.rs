//! What the five APIs of the share coordinator have in common. Brokers send them, so they need ClusterAction.

use std::collections::HashSet;

use jackdaw_broker_core::share::coordinator::{Command, State};
use jackdaw_broker_core::share::history::EpochHistory;
use jackdaw_broker_core::share::state::{ShareKey, StateError};
use jackdaw_protocol::messages::StrBytes;
use jackdaw_security::acl::Operation;
use uuid::Uuid;

use super::group::{owned, reply};
use super::response_budget::Room;
use crate::api::{Context, Reply, errors};
use crate::coordinator::Outcome;
use crate::share::calls::WithHistory;

/// The most partitions that one request runs commands for. Each record repeats the group id, so the records can be far larger
/// than the request.
const MAX_PARTITIONS: usize = 1024;

/// The command of a request for one partition, or why it is invalid.
pub(crate) type Requested = (i32, Result<WithHistory<Command>, StateError>);

/// The result for one partition. After an error, `state` has default values.
pub(crate) struct Executed {
    pub(crate) partition: i32,
    pub(crate) error_code: i16,
    pub(crate) error_message: Option<StrBytes>,
    pub(crate) state: State,
    pub(crate) history: Option<EpochHistory>,
}

/// Runs the commands of a request, and gives `respond` their results in the same order.
pub(crate) fn execute<R>(
    ctx: &Context<'_>,
    group: &StrBytes,
    topics: impl Iterator<Item = (Uuid, Vec<Requested>)>,
    respond: impl FnOnce(Vec<(Uuid, Vec<Executed>)>) -> R + Send + 'static,
) -> Reply<R> {
    let (group, allowed) = (owned(group), ctx.check_cluster(Operation::ClusterAction));
    let mut seen = HashSet::new();
    let mut run = |key: ShareKey, command: Result<WithHistory<Command>, StateError>| -> Result<_, StateError> {
        // Retriable, because a broker merges the commands of independent callers.
        if seen.len() >= MAX_PARTITIONS || !seen.insert((key.topic_id, key.partition)) {
            let cause = format!("a request can name {MAX_PARTITIONS} partitions, and each only once");
            return Err(StateError::NotAvailable(cause));
        }
        Ok(ctx.broker.share_states.execute(&key, command?))
    };
    let (mut messages, mut results, mut pending) = (Room::for_messages(), Vec::new(), Vec::new());
    for (topic_id, requested) in topics {
        let mut partitions = Vec::with_capacity(requested.len());
        for (partition, command) in requested {
            let mut result =
                Executed { partition, error_code: 0, error_message: None, state: State::default(), history: None };
            let key = ShareKey { group: group.clone(), topic_id, partition };
            match allowed.clone().and_then(|()| run(key, command).map_err(|error| errors::share_state(&error))) {
                Ok(outcome) => {
                    let at = (results.len(), partitions.len());
                    pending.push(outcome.map(move |result| (at, result)));
                }
                Err(failure) => result.fail(&failure, &mut messages),
            }
            partitions.push(result);
        }
        results.push((topic_id, partitions));
    }
    reply(Outcome::all(pending), move |finished| {
        for ((topic, partition), result) in finished {
            let executed = &mut results[topic].1[partition];
            match result {
                Ok(state) => (executed.state, executed.history) = (state.value, state.history),
                Err(error) => executed.fail(&errors::share_state(&error), &mut messages),
            }
        }
        respond(results)
    })
}

impl Executed {
    fn fail(&mut self, failure: &errors::Failure, messages: &mut Room) {
        (self.error_code, self.error_message) = (failure.error.code(), messages.message(failure));
    }
}
