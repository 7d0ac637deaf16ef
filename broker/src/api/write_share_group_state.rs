//! WriteShareGroupState, 0 to 1: a leader stores changes of share partitions. Version 1 adds the number of finished records.

use jackdaw_broker_core::share::coordinator::Command;
use jackdaw_broker_core::share::state::{DeliveryState, StateBatch, StateError, StateWrite};
use jackdaw_protocol::messages::write_share_group_state_request::PartitionData;
use jackdaw_protocol::messages::write_share_group_state_response::{PartitionResult, WriteStateResult};
use jackdaw_protocol::messages::{WriteShareGroupStateRequest, WriteShareGroupStateResponse};

use super::shared::share_state::{Executed, Requested, execute};
use super::{Context, Handler, Reply};

impl Handler for WriteShareGroupStateRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<WriteShareGroupStateResponse> {
        let topics = self.topics.iter().map(|topic| (topic.topic_id, topic.partitions.iter().map(command).collect()));
        execute(ctx, &self.group_id, topics, |topics| {
            let results = topics.into_iter().map(|(topic_id, partitions)| {
                let partitions = partitions.into_iter().map(result).collect();
                WriteStateResult::default().with_topic_id(topic_id).with_partitions(partitions)
            });
            WriteShareGroupStateResponse::default().with_results(results.collect())
        })
    }
}

fn command(data: &PartitionData) -> Requested {
    let batches = data.state_batches.iter().map(|batch| {
        Ok(StateBatch {
            first_offset: batch.first_offset,
            last_offset: batch.last_offset,
            state: DeliveryState::try_from(batch.delivery_state)?,
            delivery_count: batch.delivery_count,
        })
    });
    let write = batches.collect::<Result<_, StateError>>().map(|batches| StateWrite {
        state_epoch: data.state_epoch,
        leader_epoch: data.leader_epoch,
        start_offset: data.start_offset,
        delivery_complete_count: data.delivery_complete_count,
        batches,
    });
    (data.partition, write.map(|write| Command::Write(write).into()))
}

fn result(executed: Executed) -> PartitionResult {
    PartitionResult::default()
        .with_partition(executed.partition)
        .with_error_code(executed.error_code)
        .with_error_message(executed.error_message)
}
