//! Quorum, an API of our own, on the controller listener only. Version 0 carries what the parts of the metadata quorum say to
//! each other, which `jackdaw_quorum` understands; version 1 asks a node who it is, or with a body for the credentials of
//! some SCRAM users.

use bytes::Bytes;
use jackdaw_protocol::extensions::QUORUM_WHO;
use jackdaw_security::acl::Operation;

use super::{Context, Served};
use crate::authentication::{Login, confirm};
use crate::authorizer::shown;
use crate::broker::Broker;
use crate::cluster::preflight::Who;
use crate::net::Outgoing;

/// What another node wants.
enum QuorumRequest {
    /// To say something to this node's part in the quorum.
    Message(Bytes),
    /// To know who is here.
    Who,
    /// The credentials of these SCRAM users.
    Users(Bytes),
}

impl QuorumRequest {
    fn of(version: i16, body: Bytes) -> QuorumRequest {
        match version {
            QUORUM_WHO if body.is_empty() => QuorumRequest::Who,
            QUORUM_WHO => QuorumRequest::Users(body),
            _ => QuorumRequest::Message(body),
        }
    }
}

/// This node's answer to who it is.
fn who(broker: &Broker) -> Bytes {
    // Other nodes wait until imported metadata is in the quorum: a registration must not become the first record.
    let is_seeding = broker.topics.quorum().as_voter().is_some_and(jackdaw_quorum::Quorum::is_seeding);
    let (active, cluster) =
        (broker.cluster.is_active_controller() && !is_seeding, Some(broker.cluster_id().to_owned()));
    // Read behind that: who starts takes the version of the active controller for that of all that is committed.
    let version = broker.topics.quorum().version();
    let (listed, voters) = (broker.config().listed_voters(), broker.cluster.voters());
    let refused = broker.topics.quorum().refused();
    Who { node: broker.node_id(), cluster, active, version, listed, voters, refused, ..Who::default() }.encode()
}

/// Answers one request.
pub(super) fn serve(ctx: &Context<'_>, correlation_id: i32, body: Bytes, out: &mut Outgoing) -> Served {
    if ctx.check_cluster(Operation::ClusterAction).is_err() {
        // A node of a new cluster is also rejected for a moment, until this node has loaded the ACLs.
        return Served::Close(format!(
            "only super users are served until the metadata is loaded, and then principals with CLUSTER_ACTION: if this \
             continues and {} is a node, add it to super.users",
            shown(&ctx.connection.principal().to_string())
        ));
    }
    match QuorumRequest::of(ctx.api_version, body) {
        QuorumRequest::Who => {
            // Each voter sends this on the connection that it keeps to the active controller.
            ctx.connection.login.iter().for_each(Login::mark_as_node);
            let who = who(ctx.broker);
            let len = who.len();
            out.frame_of_parts(correlation_id, false, [who], len);
            Served::Answered
        }
        QuorumRequest::Users(request) => {
            let (topics, authentication) = (&ctx.broker.topics, &ctx.broker.authentication);
            let users =
                confirm::users_response(authentication, &topics.image().access, topics.quorum().version(), &request);
            let len = users.len();
            out.frame_of_parts(correlation_id, false, [users], len);
            Served::Answered
        }
        QuorumRequest::Message(message) => {
            let quorum = ctx.broker.topics.quorum().clone();
            Served::Later(Box::pin(async move {
                let Some(answer) = quorum.answer(message).await else {
                    return Outgoing::broken("this node is not a controller".to_owned());
                };
                let (mut out, len) = (Outgoing::default(), answer.len());
                out.frame_of_parts(correlation_id, false, [answer], len);
                out
            }))
        }
    }
}
