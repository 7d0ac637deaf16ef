//! Sends commands to the share coordinator of another broker. Those that are issued together share a request.

mod messages;

use std::sync::Arc;

use jackdaw_broker_core::share::coordinator::{Command, State};
use jackdaw_broker_core::share::state::{ShareKey, StateError};
use jackdaw_protocol::messages::{
    DeleteShareGroupStateRequest, InitializeShareGroupStateRequest, ReadShareGroupStateRequest,
    ReadShareGroupStateSummaryRequest, StrBytes, WriteShareGroupStateRequest,
};
use tokio::sync::oneshot;

use super::{TIMEOUT, coordinator_of};
use crate::broker::Broker;
use crate::share::calls::{Call, Destination, WithHistory};
use crate::spawn;
use messages::{PartitionResult, StateRequest};

/// The most commands in one request.
const CALLS_PER_REQUEST: usize = 256;

/// One attempt, which ends early if `node` stops being the coordinator.
pub(super) async fn call(
    broker: &Arc<Broker>,
    node: i32,
    key: &ShareKey,
    command: WithHistory<Command>,
) -> Result<WithHistory<State>, StateError> {
    let destination = Destination { node, group: key.group.clone(), kind: std::mem::discriminant(&command.value) };
    let (sender, result) = oneshot::channel();
    let is_first = {
        let mut queued = broker.share_calls.queued.lock();
        let calls = queued.entry(destination.clone()).or_default();
        calls.push(Call { key: key.clone(), command, result: sender });
        calls.len() == 1
    };
    if is_first {
        spawn::task(send_queued(broker.clone(), destination));
    }
    match broker.topics.call_while(|image| coordinator_of(image, key) == Some(node), result).await {
        Some(Ok(result)) => result,
        Some(Err(_)) => Err(StateError::NotAvailable(format!("the response of broker {node} lacks the partition"))),
        None => Err(StateError::NotCoordinator),
    }
}

async fn send_queued(broker: Arc<Broker>, destination: Destination) {
    // Tasks that are ready to run add their commands first.
    tokio::task::yield_now().await;
    let mut calls = broker.share_calls.queued.lock().remove(&destination).unwrap_or_default();
    while !calls.is_empty() {
        let portion = calls.split_off(calls.len().saturating_sub(CALLS_PER_REQUEST));
        let (broker, destination) = (&broker, &destination);
        match portion[0].command.value {
            Command::Initialize { .. } => send::<InitializeShareGroupStateRequest>(broker, destination, portion).await,
            Command::Read { .. } => send::<ReadShareGroupStateRequest>(broker, destination, portion).await,
            Command::Write(_) => send::<WriteShareGroupStateRequest>(broker, destination, portion).await,
            Command::Delete => send::<DeleteShareGroupStateRequest>(broker, destination, portion).await,
            Command::Summary => send::<ReadShareGroupStateSummaryRequest>(broker, destination, portion).await,
        }
    }
}

async fn send<R: StateRequest>(broker: &Broker, destination: &Destination, calls: Vec<Call>) {
    let node = destination.node;
    let request = R::of(StrBytes::from_string(destination.group.to_string()), &calls);
    let peer = broker.channel.broker_for_share_state(&broker.topics.image(), node);
    let response = match peer {
        Some(peer) => peer.call(&request, R::VERSION, TIMEOUT).await.map_err(|error| error.to_string()),
        None => Err("its partition of __share_group_state has no reachable leader".to_owned()),
    };
    // A caller that has given up no longer receives.
    match response {
        Ok(response) => {
            // A coordinator responds in the order of the request.
            for (call, PartitionResult { topic_id, partition, result }) in calls.into_iter().zip(R::results(response)) {
                if (topic_id, partition) == (call.key.topic_id, call.key.partition) {
                    let _ = call.result.send(result);
                }
            }
        }
        Err(cause) => {
            for call in calls {
                let _ = call.result.send(Err(StateError::NotAvailable(cause.clone())));
            }
        }
    }
}
