//! Sends a request to the active controller, in this process or over a connection. Retries until the deadline while
//! there is no active controller, or while the contacted node is no longer the controller.

use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use jackdaw_protocol::guard;
use jackdaw_protocol::messages::{
    AddRaftVoterRequest, AdvanceTieredHeadsRequest, AllocateProducerIdsRequest, AlterClientQuotasRequest,
    AlterConfigsRequest, AlterDeletedTopicRequest, AlterMirrorRequest, AlterPartitionReassignmentsRequest,
    AlterPartitionRequest, AlterUserScramCredentialsRequest, BrokerHeartbeatRequest, BrokerRegistrationRequest,
    CreateAclsRequest, CreateDelegationTokenRequest, CreatePartitionsRequest, CreateTopicsRequest, Decodable,
    DeleteAclsRequest, DeleteTopicsRequest, DescribeConfigsRequest, DescribeQuorumRequest, ElectLeadersRequest,
    EnvelopeRequest, ExpireDelegationTokenRequest, IncrementalAlterConfigsRequest, ListPartitionReassignmentsRequest,
    Message, RemoveRaftVoterRequest, RenewDelegationTokenRequest, ReportMirrorPartitionsRequest, Request,
    ResponseError, UnregisterBrokerRequest, UnregisterControllerRequest, UpdateFeaturesRequest,
};

use crate::broker::Broker;
use crate::cluster::channel::Active;
use crate::peer::PeerError;

/// Why the controller did not answer.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ChannelError {
    /// None was found in time.
    #[error("no active controller responded within {within:?}: {last}")]
    NoController {
        /// How long was tried.
        within: Duration,
        /// What the last attempt came to.
        last: String,
    },
    /// It answered what cannot be understood, or the request cannot be sent.
    #[error(transparent)]
    Peer(PeerError),
    /// This process, the controller itself, cannot handle the request.
    #[error("the controller cannot handle the request: {0}")]
    Here(String),
}

/// A request that only the active controller takes, and whose answer says if it went to the wrong node.
pub(crate) trait ControllerRequest: Request + Send + Sync {
    /// The version that is sent. The controller of the previous release must serve it too.
    const VERSION: i16 = <Self as Message>::VERSIONS.max;

    /// The answer's error code: after NOT_CONTROLLER the next controller is asked for all of it.
    fn error_code(response: &Self::Response) -> i16;

    /// The API key that selects the connection to the controller.
    fn connection_key(&self) -> i16 {
        Self::KEY
    }
}

macro_rules! top_level_error {
    ($($request:ty),*) => {
        $(impl ControllerRequest for $request {
            fn error_code(response: &Self::Response) -> i16 {
                response.error_code
            }
        })*
    };
}

top_level_error!(
    AddRaftVoterRequest,
    AdvanceTieredHeadsRequest,
    AllocateProducerIdsRequest,
    AlterDeletedTopicRequest,
    AlterMirrorRequest,
    AlterPartitionReassignmentsRequest,
    AlterPartitionRequest,
    BrokerRegistrationRequest,
    CreateDelegationTokenRequest,
    DescribeQuorumRequest,
    ExpireDelegationTokenRequest,
    ListPartitionReassignmentsRequest,
    RemoveRaftVoterRequest,
    RenewDelegationTokenRequest,
    ReportMirrorPartitionsRequest,
    UnregisterBrokerRequest,
    UnregisterControllerRequest,
    UpdateFeaturesRequest
);

impl ControllerRequest for BrokerHeartbeatRequest {
    const VERSION: i16 = 1;

    fn error_code(response: &Self::Response) -> i16 {
        response.error_code
    }
}

macro_rules! error_of_each {
    ($($request:ty: $each:ident),*) => {
        $(impl ControllerRequest for $request {
            fn error_code(response: &Self::Response) -> i16 {
                not_controller(response.$each.iter().map(|one| one.error_code))
            }
        })*
    };
}

error_of_each!(
    AlterClientQuotasRequest: entries,
    AlterConfigsRequest: responses,
    AlterUserScramCredentialsRequest: results,
    CreateAclsRequest: results,
    CreatePartitionsRequest: results,
    CreateTopicsRequest: topics,
    DeleteAclsRequest: filter_results,
    DeleteTopicsRequest: responses,
    DescribeConfigsRequest: results,
    IncrementalAlterConfigsRequest: responses
);

impl ControllerRequest for EnvelopeRequest {
    fn error_code(response: &Self::Response) -> i16 {
        response.error_code
    }

    fn connection_key(&self) -> i16 {
        let is_alter_mirror = self.request_data.starts_with(&AlterMirrorRequest::KEY.to_be_bytes());
        if is_alter_mirror { AlterMirrorRequest::KEY } else { Self::KEY }
    }
}

impl ControllerRequest for ElectLeadersRequest {
    fn error_code(response: &Self::Response) -> i16 {
        let partitions = response.replica_election_results.iter().flat_map(|topic| &topic.partition_result);
        match response.error_code {
            // Version 0 has no error of the whole request.
            0 => not_controller(partitions.map(|partition| partition.error_code)),
            code => code,
        }
    }
}

/// NOT_CONTROLLER if it is among the codes of an answer, and 0 if not. It is 0 too where a part was carried out: nobody is to be
/// asked for that again.
fn not_controller(codes: impl Iterator<Item = i16>) -> i16 {
    let (codes, not_controller) = (codes.collect::<Vec<_>>(), ResponseError::NotController.code());
    if codes.contains(&not_controller) && !codes.contains(&0) { not_controller } else { 0 }
}

/// Asks the active controller, in this process or over its connection, and again while there is none or it moves, for
/// so long. A request whose answer got lost is sent again: it must bear that.
pub(crate) async fn call_controller<R: ControllerRequest>(
    broker: &Arc<Broker>,
    request: &R,
    within: Duration,
) -> Result<R::Response, ChannelError> {
    let channel = &broker.channel;
    let until = broker.clock.monotonic() + within;
    let mut left = within;
    loop {
        let controller = channel.active();
        let last = match attempt(broker, &controller, request, left).await? {
            Attempt::Answered(response) => return Ok(response),
            Attempt::Again(last) => last,
        };
        if until <= broker.clock.monotonic() {
            return Err(ChannelError::NoController { within, last });
        }
        channel.rest().await;
        if channel.active() == controller {
            let left = until.saturating_sub(broker.clock.monotonic());
            let mut changes = broker.cluster.leadership();
            changes.mark_unchanged();
            // Voters that are dead take long to not answer, and an election may be over before.
            tokio::select! {
                () = channel.ask_voters() => {}
                Ok(()) = changes.changed() => {}
                () = tokio::time::sleep(left) => {}
            }
        }
        left = until.saturating_sub(broker.clock.monotonic());
        // An attempt without time would hide the cause.
        if left.is_zero() && channel.active() == controller {
            return Err(ChannelError::NoController { within, last });
        }
    }
}

enum Attempt<T> {
    Answered(T),
    Again(String),
}

async fn attempt<R: ControllerRequest>(
    broker: &Arc<Broker>,
    controller: &Active,
    request: &R,
    left: Duration,
) -> Result<Attempt<R::Response>, ChannelError> {
    let version = R::VERSION;
    let answer = match controller {
        Active::Unknown => return Ok(Attempt::Again("the active controller is unknown".to_owned())),
        Active::Here => call_here(broker, request, version).await.map_err(ChannelError::Here)?,
        Active::At(node) => {
            let peer = broker.channel.controller_for(request.connection_key(), node);
            let answer = broker.channel.or_elsewhere(controller, peer.call(request, version, left)).await;
            match answer {
                None => return Ok(Attempt::Again("the controller changed".to_owned())),
                Some(Ok(answer)) => answer,
                Some(Err(error @ (PeerError::Request { .. } | PeerError::Malformed { .. }))) => {
                    return Err(ChannelError::Peer(error));
                }
                Some(Err(error)) => return Ok(Attempt::Again(error.to_string())),
            }
        }
    };
    if R::error_code(&answer) == ResponseError::NotController.code() {
        return Ok(Attempt::Again("the contacted node is not the active controller".to_owned()));
    }
    Ok(Attempt::Answered(answer))
}

/// Sends a request to this process itself.
pub(crate) async fn call_here<R: Request>(
    broker: &Arc<Broker>,
    request: &R,
    version: i16,
) -> Result<R::Response, String> {
    let mut body = BytesMut::new();
    request.encode(&mut body, version).map_err(|error| error.to_string())?;
    let mut answer = (broker.ask_here)(broker.clone(), R::KEY, version, body.freeze()).await?;
    guard::check_response(R::KEY, version, &answer).map_err(|error| error.to_string())?;
    R::Response::decode(&mut answer, version).map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests;
