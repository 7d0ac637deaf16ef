//! ReadShareGroupStateSummary, 0 to 1: the start offsets of share partitions. Version 1 adds the number of finished records, for
//! the lag.

use jackdaw_broker_core::share::coordinator::Command;
use jackdaw_protocol::messages::read_share_group_state_summary_request::PartitionData;
use jackdaw_protocol::messages::read_share_group_state_summary_response::{PartitionResult, ReadStateSummaryResult};
use jackdaw_protocol::messages::{ReadShareGroupStateSummaryRequest, ReadShareGroupStateSummaryResponse};

use super::shared::share_state::{Executed, Requested, execute};
use super::{Context, Handler, Reply};

impl Handler for ReadShareGroupStateSummaryRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<ReadShareGroupStateSummaryResponse> {
        let topics = self.topics.iter().map(|topic| (topic.topic_id, topic.partitions.iter().map(command).collect()));
        execute(ctx, &self.group_id, topics, |topics| {
            let results = topics.into_iter().map(|(topic_id, partitions)| {
                let partitions = partitions.into_iter().map(result).collect();
                ReadStateSummaryResult::default().with_topic_id(topic_id).with_partitions(partitions)
            });
            ReadShareGroupStateSummaryResponse::default().with_results(results.collect())
        })
    }
}

fn command(data: &PartitionData) -> Requested {
    (data.partition, Ok(Command::Summary.into()))
}

fn result(executed: Executed) -> PartitionResult {
    PartitionResult::default()
        .with_partition(executed.partition)
        .with_error_code(executed.error_code)
        .with_error_message(executed.error_message)
        .with_state_epoch(executed.state.state_epoch)
        .with_leader_epoch(executed.state.leader_epoch)
        .with_start_offset(executed.state.start_offset)
        .with_delivery_complete_count(executed.state.delivery_complete_count)
}
