//! BrokerHeartbeat, 0 and 1: a broker says that it is there, and how far it knows the metadata. Controller listener only.
//!
//! Version notes: 1 adds the log directories that failed. Which partitions are on them, Kafka's controller knows by
//! itself; here they are in a tagged field of our own, 20 bytes each, and in another one those on disks that are full. Two more say
//! how far a broker that does not vote has come in the log of the metadata, and whether all its log directories are cordoned, which
//! Kafka's brokers tell by id. One names brokers that do not answer, and one says where the controller in the same
//! process is. Another names the offline partitions whose disk only hangs, and one has the last write time of each log
//! directory.

use jackdaw_broker_core::controller::registration::Beat;
use jackdaw_protocol::extensions::{
    CONTROLLER_TAG, CORDONED_TAG, END_TAG, FULL_TAG, HUNG_TAG, MISSED_TAG, OFFLINE_TAG, SURE_TAG, WRITE_TIMES_TAG,
    read_brokers, read_partitions,
};
use jackdaw_protocol::messages::{BrokerHeartbeatRequest, BrokerHeartbeatResponse};
use jackdaw_security::acl::Operation;

use super::{Context, Handler, Reply, errors};
use crate::control_plane::{members, write_times};

impl Handler for BrokerHeartbeatRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<BrokerHeartbeatResponse> {
        if let Err(denied) = ctx.check_cluster(Operation::ClusterAction) {
            return Reply::Now(BrokerHeartbeatResponse::default().with_error_code(denied.error.code()));
        }
        let said = Beat {
            broker: self.broker_id.0,
            epoch: self.broker_epoch,
            applied: self.current_metadata_offset,
            want_fence: self.want_fence,
            want_shut_down: self.want_shut_down,
            cordoned: self.unknown_tagged_fields.get(&CORDONED_TAG).map(|bytes| **bytes == [1]),
            missed: self.unknown_tagged_fields.get(&MISSED_TAG).map_or_else(Vec::new, read_brokers),
            offline: self.unknown_tagged_fields.get(&OFFLINE_TAG).map_or_else(Vec::new, read_partitions),
            full: self.unknown_tagged_fields.get(&FULL_TAG).map_or_else(Vec::new, read_partitions),
        };
        let connection = (ctx.connection.id != 0).then_some(ctx.connection.id);
        let response = BrokerHeartbeatResponse::default();
        if let Some(address) = self.unknown_tagged_fields.get(&CONTROLLER_TAG)
            && ctx.broker.cluster.is_active_controller()
        {
            let address = String::from_utf8_lossy(address).into_owned();
            match said.epoch {
                // It starts, and cannot register before it knows the metadata.
                ..0 => members::hears_nothing(ctx.broker, said.broker, address),
                _ => members::learns(ctx.broker, said.broker, Some(address)),
            }
        }
        let hung = self.unknown_tagged_fields.get(&HUNG_TAG).map_or_else(Vec::new, read_partitions);
        let failure = match members::beat_with_hung(ctx.broker, &said, &hung, connection) {
            Ok(Ok(reply)) => {
                let end = self.unknown_tagged_fields.get(&END_TAG).and_then(|bytes| bytes.first_chunk().copied());
                if let Some(end) = end.map(i64::from_be_bytes) {
                    members::follows(ctx.broker, said.broker, end);
                }
                if let Some(times) = self.unknown_tagged_fields.get(&WRITE_TIMES_TAG) {
                    write_times::receive(ctx.broker, said.broker, times);
                }
                let mut answer = response.with_is_caught_up(reply.caught_up).with_is_fenced(reply.fenced);
                if reply.is_sure {
                    let version = ctx.broker.topics.quorum().version();
                    answer = answer.with_unknown_tagged_field(SURE_TAG, version.to_be_bytes().to_vec().into());
                }
                return Reply::Now(answer.with_should_shut_down(reply.should_shut_down));
            }
            Ok(Err(stale)) => errors::broker_epoch(stale),
            Err(error) => errors::change(&error),
        };
        Reply::Now(response.with_error_code(failure.error.code()))
    }
}
