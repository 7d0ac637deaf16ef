//! ReadShareGroupState, 0: a leader loads the state of share partitions, and thereby fences former leaders.

use jackdaw_broker_core::share::coordinator::Command;
use jackdaw_broker_core::share::history::EpochHistory;
use jackdaw_protocol::messages::read_share_group_state_request::PartitionData;
use jackdaw_protocol::messages::read_share_group_state_response::{PartitionResult, ReadStateResult, StateBatch};
use jackdaw_protocol::messages::{ReadShareGroupStateRequest, ReadShareGroupStateResponse};

use super::shared::share_state::{Executed, Requested, execute};
use super::{Context, Handler, Reply};
use crate::share::calls::WithHistory;

impl Handler for ReadShareGroupStateRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<ReadShareGroupStateResponse> {
        let topics = self.topics.iter().map(|topic| (topic.topic_id, topic.partitions.iter().map(command).collect()));
        execute(ctx, &self.group_id, topics, |topics| {
            let results = topics.into_iter().map(|(topic_id, partitions)| {
                let partitions = partitions.into_iter().map(result).collect();
                ReadStateResult::default().with_topic_id(topic_id).with_partitions(partitions)
            });
            ReadShareGroupStateResponse::default().with_results(results.collect())
        })
    }
}

fn command(data: &PartitionData) -> Requested {
    let value = Command::Read { leader_epoch: data.leader_epoch };
    (data.partition, Ok(WithHistory { value, history: EpochHistory::from_tags(&data.unknown_tagged_fields) }))
}

fn result(executed: Executed) -> PartitionResult {
    let batches = executed.state.batches.iter().map(|batch| {
        StateBatch::default()
            .with_first_offset(batch.first_offset)
            .with_last_offset(batch.last_offset)
            .with_delivery_state(batch.state as i8)
            .with_delivery_count(batch.delivery_count)
    });
    PartitionResult::default()
        .with_partition(executed.partition)
        .with_error_code(executed.error_code)
        .with_error_message(executed.error_message)
        .with_state_epoch(executed.state.state_epoch)
        .with_start_offset(executed.state.start_offset)
        .with_state_batches(batches.collect())
        .with_unknown_tagged_fields(EpochHistory::to_tags(executed.history.as_ref()))
}
