//! BrokerHeartbeat, 0 and 1: a broker says that it is there, and how far it knows the metadata. Controller listener only.
//!
//! Version notes: 1 adds the log directories that failed. Which partitions are on them, Kafka's controller knows by
//! itself; here they are in one of [our own fields](fields).

use jackdaw_broker_core::controller::registration::Heartbeat;
use jackdaw_protocol::extensions::fields::{self, Extended, Json};
use jackdaw_protocol::messages::{BrokerHeartbeatRequest, BrokerHeartbeatResponse};
use jackdaw_security::acl::Operation;

use super::{Context, Handler, Reply, errors};
use crate::control_plane::members::{self, LocalController};
use crate::control_plane::{health, write_times};

impl Handler for BrokerHeartbeatRequest {
    // Version 2 reports cordoned log directories, which each broker applies itself.
    const MAX: i16 = 1;

    fn handle(self, ctx: &Context<'_>) -> Reply<BrokerHeartbeatResponse> {
        if let Err(denied) = ctx.check_cluster(Operation::ClusterAction) {
            return Reply::Now(BrokerHeartbeatResponse::default().with_error_code(denied.error.code()));
        }
        let request = Heartbeat {
            broker: self.broker_id.0,
            epoch: self.broker_epoch,
            applied: self.current_metadata_offset,
            want_fence: self.want_fence,
            want_shut_down: self.want_shut_down,
            cordoned: self.field(fields::CORDONED),
            missed: self.field(fields::MISSED).unwrap_or_default(),
            offline: self.field(fields::OFFLINE).unwrap_or_default(),
            hung: self.field(fields::HUNG).unwrap_or_default(),
            full: self.field(fields::FULL).unwrap_or_default(),
        };
        let connection = (ctx.connection.id != 0).then_some(ctx.connection.id);
        let response = BrokerHeartbeatResponse::default();
        if let Some(address) = self.field(fields::CONTROLLER)
            && ctx.broker.cluster.is_active_controller()
        {
            let controller = match request.epoch {
                // A starting broker has no epoch, because it cannot register before it has the metadata.
                ..0 => LocalController::AwaitsMetadata(address),
                _ => LocalController::Running(address),
            };
            members::update_learner(ctx.broker, request.broker, controller);
        }
        let failure = match members::heartbeat(ctx.broker, &request, connection) {
            Ok(Ok(reply)) => {
                if let Some(end) = self.field(fields::METADATA_END) {
                    members::record_observer_end(ctx.broker, request.broker, end);
                }
                if let Some(times) = self.field(fields::WRITE_TIMES) {
                    write_times::receive(ctx.broker, request.broker, times.parse().unwrap_or_default());
                }
                let delays = self.field(fields::DELAYS).and_then(|it| it.parse().ok());
                let leaving = self.field(fields::DEGRADED).unwrap_or_default();
                let delays = health::controller::receive(ctx.broker, &request, delays, &leaving);
                let version = reply.grants_lease.then(|| ctx.broker.topics.quorum().version());
                let answer = response.with_is_caught_up(reply.caught_up).with_is_fenced(reply.fenced);
                let answer = answer
                    .with_field(fields::METADATA_VERSION, version)
                    .with_field(fields::CLUSTER_DELAYS, Json::of(&delays));
                return Reply::Now(answer.with_should_shut_down(reply.should_shut_down));
            }
            Ok(Err(stale)) => errors::broker_epoch(stale),
            Err(error) => errors::change(&error),
        };
        Reply::Now(response.with_error_code(failure.error.code()))
    }
}
