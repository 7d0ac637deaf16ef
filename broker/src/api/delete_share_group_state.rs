//! DeleteShareGroupState, 0: the group coordinator deletes the state of share partitions.

use jackdaw_broker_core::share::coordinator::Command;
use jackdaw_protocol::messages::delete_share_group_state_request::PartitionData;
use jackdaw_protocol::messages::delete_share_group_state_response::{DeleteStateResult, PartitionResult};
use jackdaw_protocol::messages::{DeleteShareGroupStateRequest, DeleteShareGroupStateResponse};

use super::shared::share_state::{Executed, Requested, execute};
use super::{Context, Handler, Reply};

impl Handler for DeleteShareGroupStateRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<DeleteShareGroupStateResponse> {
        let topics = self.topics.iter().map(|topic| (topic.topic_id, topic.partitions.iter().map(command).collect()));
        execute(ctx, &self.group_id, topics, |topics| {
            let results = topics.into_iter().map(|(topic_id, partitions)| {
                let partitions = partitions.into_iter().map(result).collect();
                DeleteStateResult::default().with_topic_id(topic_id).with_partitions(partitions)
            });
            DeleteShareGroupStateResponse::default().with_results(results.collect())
        })
    }
}

fn command(data: &PartitionData) -> Requested {
    (data.partition, Ok(Command::Delete.into()))
}

fn result(executed: Executed) -> PartitionResult {
    PartitionResult::default()
        .with_partition(executed.partition)
        .with_error_code(executed.error_code)
        .with_error_message(executed.error_message)
}
