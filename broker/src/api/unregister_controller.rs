//! UnregisterController, 0 (KIP-1312): removes a controller that is not a voter from the cluster.
//!
//! The metadata has no controller registrations: a controller is known by its membership of the quorum. The request therefore
//! removes a learner, such as a node that AddRaftVoter failed to promote. It also succeeds once for a voter that this controller
//! has removed, because Kafka's tools send it after RemoveRaftVoter.

use jackdaw_protocol::messages::{ResponseError, StrBytes, UnregisterControllerRequest, UnregisterControllerResponse};
use jackdaw_quorum::MembershipError;
use jackdaw_security::acl::Operation;

use super::errors::{self, Failure};
use super::{Context, Forwarded, Handler, Reply};
use crate::broker::Broker;

impl Handler for UnregisterControllerRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<UnregisterControllerResponse> {
        if let Err(denied) = ctx.check_cluster(Operation::Alter) {
            return Reply::Now(rejection(denied));
        }
        let broker = ctx.broker.clone();
        Reply::later(
            async move { unregister(&broker, self.controller_id).await.err().map(rejection).unwrap_or_default() },
        )
    }
}

impl Forwarded for UnregisterControllerRequest {
    fn refuse(self, _version: i16, error: ResponseError, message: &str) -> UnregisterControllerResponse {
        rejection(Failure::with(error, message.to_owned()))
    }
}

async fn unregister(broker: &Broker, id: i32) -> Result<(), Failure> {
    let not_controller = || Failure::from(ResponseError::NotController);
    let not_registered =
        || Failure::with(ResponseError::ControllerIdNotRegistered, format!("Controller {id} is not registered"));
    let quorum = broker.topics.quorum().as_voter().ok_or_else(not_controller)?;
    let node = u64::try_from(id).map_err(|_| not_registered())?;
    let member = quorum.members().remove(&node);
    if member.as_ref().is_some_and(|member| member.voter) {
        let message = format!("Controller {id} is a voter: remove it from the metadata quorum first");
        return Err(Failure::with(ResponseError::InvalidRequest, message));
    }
    // A learner that is a registered broker receives its metadata that way. UnregisterBroker removes it.
    let is_removable = member.is_some() && !broker.topics.image().brokers.contains_key(&id);
    if is_removable {
        quorum.remove_learner(node).await.map_err(|error| match error {
            MembershipError::NotLeader { .. } => not_controller(),
            error => errors::membership(&error),
        })?;
    }
    let was_voter = broker.members.removed_voters.lock().remove(&id);
    if !is_removable && !was_voter {
        return Err(not_registered());
    }
    tracing::info!(controller = id, "unregistered a controller");
    Ok(())
}

fn rejection(failure: Failure) -> UnregisterControllerResponse {
    let message = failure.message.map(|message| StrBytes::from_string(message.into_owned()));
    UnregisterControllerResponse::default().with_error_code(failure.error.code()).with_error_message(message)
}
