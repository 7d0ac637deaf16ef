//! AddRaftVoter, 0 to 1 (KIP-853): adds a voter to the metadata quorum. The node first catches up as a learner, so that the
//! other voters never wait for it.
//!
//! In version 1 the request may be acknowledged before the new set of voters is committed (KIP-1186). A node that adds itself
//! needs this if the commit depends on it and it does nothing else until the response arrives.

use std::time::Duration;

use jackdaw_protocol::messages::{AddRaftVoterRequest, AddRaftVoterResponse, ResponseError, StrBytes};
use jackdaw_quorum::{DirectoryId, MembershipError};
use jackdaw_security::acl::Operation;

use super::errors::{self, Failure};
use super::shared::forward::Forwarded;
use super::{Context, Handler, Reply};
use crate::spawn;

/// How often a request that does not wait for the commit checks whether the change is in the leader's log.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

impl Handler for AddRaftVoterRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<AddRaftVoterResponse> {
        if let Err(denied) = ctx.check_cluster(Operation::Alter) {
            return Reply::Now(self.refuse(ctx.api_version, denied.error, &denied.message.unwrap_or_default()));
        }
        let (id, address) = match check(&self, ctx) {
            Ok(checked) => checked,
            Err(failure) => return Reply::Now(answer(Some(&failure))),
        };
        let directory = (!self.voter_directory_id.is_nil()).then_some(DirectoryId(self.voter_directory_id));
        let (broker, ack_when_committed) = (ctx.broker.clone(), self.ack_when_committed);
        Reply::later(async move {
            let quorum = broker.topics.quorum();
            let Some(quorum) = quorum.as_voter() else {
                return answer(Some(&errors::membership(&MembershipError::NotLeader { leader: None })));
            };
            if let Err(error) = quorum.add_learner(id, &address, directory).await {
                return answer(Some(&errors::membership(&error)));
            }
            // A task, because the change has two steps and must finish after an early response.
            let promoting = quorum.clone();
            let committed = spawn::task(async move {
                let result = promoting.promote(id).await;
                match &result {
                    Ok(()) => tracing::info!(voter = id, %address, "added a voter to the metadata quorum"),
                    Err(error) => {
                        tracing::warn!(voter = id, %address, %error, "cannot add a voter to the metadata quorum")
                    }
                }
                result
            });
            let appended = async {
                while !quorum.members().get(&id).is_some_and(|member| member.voter) {
                    tokio::time::sleep(POLL_INTERVAL).await;
                }
            };
            let added = tokio::select! {
                result = committed => result.unwrap_or(Err(MembershipError::NotLeader { leader: None })),
                () = appended, if !ack_when_committed => Ok(()),
            };
            answer(added.err().map(|error| errors::membership(&error)).as_ref())
        })
    }
}

impl Forwarded for AddRaftVoterRequest {
    fn refuse(self, _version: i16, error: ResponseError, message: &str) -> AddRaftVoterResponse {
        answer(Some(&Failure::with(error, message.to_owned())))
    }
}

fn check(request: &AddRaftVoterRequest, ctx: &Context<'_>) -> Result<(u64, String), Failure> {
    check_cluster(request.cluster_id.as_deref(), ctx)?;
    let id = u64::try_from(request.voter_id).map_err(|_| {
        Failure::with(ResponseError::InvalidRequest, format!("{} is not a valid voter id", request.voter_id))
    })?;
    let config = ctx.broker.config();
    let ours = |name: &str| config.controller_listener_names.iter().any(|known| known.eq_ignore_ascii_case(name));
    let listener = request.listeners.iter().find(|listener| ours(&listener.name)).ok_or_else(|| {
        let names = config.controller_listener_names.join(", ");
        let message =
            format!("The voter's listeners must include the controller listener {names}: pass it with --listener");
        Failure::with(ResponseError::InvalidRequest, message)
    })?;
    let host = listener.host.as_str();
    let host = if host.contains(':') { format!("[{host}]") } else { host.to_owned() };
    Ok((id, format!("{host}:{}", listener.port)))
}

/// A request that names a cluster is for no other.
pub(super) fn check_cluster(given: Option<&str>, ctx: &Context<'_>) -> Result<(), Failure> {
    match given {
        Some(given) if given != ctx.broker.cluster_id() => {
            let message = format!(
                "Cluster id mismatch: this cluster is {}, but the request has {given}",
                ctx.broker.cluster_id()
            );
            Err(Failure::with(ResponseError::InconsistentClusterId, message))
        }
        _ => Ok(()),
    }
}

fn answer(failure: Option<&Failure>) -> AddRaftVoterResponse {
    let message = failure.and_then(|failure| failure.message.as_ref());
    AddRaftVoterResponse::default()
        .with_error_code(failure.map_or(0, |failure| failure.error.code()))
        .with_error_message(message.map(|message| StrBytes::from_string(message.to_string())))
}
