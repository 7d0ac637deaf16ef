//! InitializeShareGroupState, 0: the group coordinator creates or resets the state of share partitions.

use jackdaw_broker_core::share::coordinator::Command;
use jackdaw_broker_core::share::history::EpochHistory;
use jackdaw_protocol::messages::initialize_share_group_state_request::PartitionData;
use jackdaw_protocol::messages::initialize_share_group_state_response::{InitializeStateResult, PartitionResult};
use jackdaw_protocol::messages::{InitializeShareGroupStateRequest, InitializeShareGroupStateResponse};

use super::shared::share_state::{Executed, Requested, execute};
use super::{Context, Handler, Reply};
use crate::share::calls::WithHistory;

impl Handler for InitializeShareGroupStateRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<InitializeShareGroupStateResponse> {
        let topics = self.topics.iter().map(|topic| (topic.topic_id, topic.partitions.iter().map(command).collect()));
        execute(ctx, &self.group_id, topics, |topics| {
            let results = topics.into_iter().map(|(topic_id, partitions)| {
                let partitions = partitions.into_iter().map(result).collect();
                InitializeStateResult::default().with_topic_id(topic_id).with_partitions(partitions)
            });
            InitializeShareGroupStateResponse::default().with_results(results.collect())
        })
    }
}

fn command(data: &PartitionData) -> Requested {
    let value = Command::Initialize { state_epoch: data.state_epoch, start_offset: data.start_offset };
    (data.partition, Ok(WithHistory { value, history: EpochHistory::from_tags(&data.unknown_tagged_fields) }))
}

fn result(executed: Executed) -> PartitionResult {
    PartitionResult::default()
        .with_partition(executed.partition)
        .with_error_code(executed.error_code)
        .with_error_message(executed.error_message)
}
