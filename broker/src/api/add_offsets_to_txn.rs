//! AddOffsetsToTxn, 0 to 4: the transaction will commit offsets of a group, so it writes to the group's partition of
//! `__consumer_offsets`. Version 2 knows PRODUCER_FENCED.

use jackdaw_broker_core::TopicPartition;
use jackdaw_broker_core::metadata::names::CONSUMER_OFFSETS;
use jackdaw_broker_core::txn::TxnVersion;
use jackdaw_protocol::messages::{AddOffsetsToTxnRequest, AddOffsetsToTxnResponse};
use jackdaw_protocol::placement::partition_for;
use jackdaw_security::acl::{Operation, ResourceType};

use super::shared::group::{ensure_open, reply};
use super::shared::txn::{owned, refusal};
use super::{Context, Handler, Reply, errors};

const FENCED_SINCE: i16 = 2;

impl Handler for AddOffsetsToTxnRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<AddOffsetsToTxnResponse> {
        let version = ctx.api_version;
        let allowed = ctx.check(Operation::Write, ResourceType::TransactionalId, &self.transactional_id);
        let allowed = allowed.and_then(|()| ctx.check(Operation::Read, ResourceType::Group, &self.group_id));
        if let Err(failure) = allowed.and_then(|()| ensure_open(ctx).map_err(|error| errors::group(&error))) {
            let code = failure.error.code();
            return Reply::Now(AddOffsetsToTxnResponse::default().with_error_code(code));
        }
        let partitions = ctx.broker.topics.image().topic(CONSUMER_OFFSETS).map_or(0, |topic| topic.partitions.len());
        let index = i32::try_from(partition_for(&self.group_id, partitions)).unwrap_or_default();
        let producer = (self.producer_id.0, self.producer_epoch);
        let partition = vec![TopicPartition::new(CONSUMER_OFFSETS, index)];
        let id = owned(&self.transactional_id);
        reply(ctx.broker.transactions.add_partitions_to_txn(&id, producer, partition, TxnVersion::V0), move |answer| {
            let code = answer.map_or_else(|error| refusal(&error, version, FENCED_SINCE).code(), |()| 0);
            AddOffsetsToTxnResponse::default().with_error_code(code)
        })
    }
}
