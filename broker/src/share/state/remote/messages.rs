//! Commands as requests to a share coordinator, and its responses as their results.

use jackdaw_broker_core::share::coordinator::{Command, State};
use jackdaw_broker_core::share::history::EpochHistory;
use jackdaw_broker_core::share::state::{DeliveryState, StateBatch, StateError};
use jackdaw_protocol::messages::{
    DeleteShareGroupStateRequest, InitializeShareGroupStateRequest, ReadShareGroupStateRequest,
    ReadShareGroupStateSummaryRequest, Request, ResponseError, StrBytes, WriteShareGroupStateRequest,
    delete_share_group_state_request as delete, initialize_share_group_state_request as initialize,
    read_share_group_state_request as read, read_share_group_state_response,
    read_share_group_state_summary_request as summary, write_share_group_state_request as write,
};
use uuid::Uuid;

use crate::share::calls::{Call, WithHistory};

/// The request for one kind of [`Command`].
pub(super) trait StateRequest: Request {
    /// The version that brokers send.
    const VERSION: i16;

    /// The request for `calls`, in their order.
    fn of(group: StrBytes, calls: &[Call]) -> Self;

    /// The results in the order of the response.
    fn results(response: Self::Response) -> Vec<PartitionResult>;
}

pub(super) struct PartitionResult {
    pub(super) topic_id: Uuid,
    pub(super) partition: i32,
    pub(super) result: Result<WithHistory<State>, StateError>,
}

/// The five APIs have the same structure, but no types in common. `$command => $data` gives the request's entry for a command, and
/// `$state` reads the response's entry.
macro_rules! state_request {
    ($request:ty, $version:literal, $topic:ty, $command:pat => $data:expr, |$entry:pat_param| $state:expr) => {
        impl StateRequest for $request {
            const VERSION: i16 = $version;

            fn of(group: StrBytes, calls: &[Call]) -> Self {
                let topics = calls.chunk_by(|a, b| a.key.topic_id == b.key.topic_id).map(|calls| {
                    let partitions = calls.iter().filter_map(|call| match &call.command.value {
                        $command => {
                            let tags = EpochHistory::to_tags(call.command.history.as_ref());
                            Some($data.with_partition(call.key.partition).with_unknown_tagged_fields(tags))
                        }
                        _ => None,
                    });
                    <$topic>::default().with_topic_id(calls[0].key.topic_id).with_partitions(partitions.collect())
                });
                Self::default().with_group_id(group).with_topics(topics.collect())
            }

            fn results(response: Self::Response) -> Vec<PartitionResult> {
                let mut results = Vec::new();
                for topic in &response.results {
                    for entry in &topic.partitions {
                        let $entry = entry;
                        let result = match ResponseError::try_from_code(entry.error_code) {
                            Some(error) => Err(state_error(error, entry.error_message.as_deref())),
                            None => $state,
                        };
                        let history = EpochHistory::from_tags(&entry.unknown_tagged_fields);
                        let result = result.map(|value| WithHistory { value, history });
                        results.push(PartitionResult { topic_id: topic.topic_id, partition: entry.partition, result });
                    }
                }
                results
            }
        }
    };
}

state_request!(
    InitializeShareGroupStateRequest, 0, initialize::InitializeStateData,
    Command::Initialize { state_epoch, start_offset } => {
        initialize::PartitionData::default().with_state_epoch(*state_epoch).with_start_offset(*start_offset)
    },
    |_| Ok(State::default())
);

state_request!(
    ReadShareGroupStateRequest, 0, read::ReadStateData,
    Command::Read { leader_epoch } => read::PartitionData::default().with_leader_epoch(*leader_epoch),
    |entry| read_state(entry)
);

state_request!(
    WriteShareGroupStateRequest, 1, write::WriteStateData,
    Command::Write(change) => write::PartitionData::default()
        .with_state_epoch(change.state_epoch)
        .with_leader_epoch(change.leader_epoch)
        .with_start_offset(change.start_offset)
        .with_delivery_complete_count(change.delivery_complete_count)
        .with_state_batches(change.batches.iter().map(written_batch).collect()),
    |_| Ok(State::default())
);

state_request!(
    DeleteShareGroupStateRequest, 0, delete::DeleteStateData,
    Command::Delete => delete::PartitionData::default(),
    |_| Ok(State::default())
);

state_request!(
    ReadShareGroupStateSummaryRequest, 1, summary::ReadStateSummaryData,
    Command::Summary => summary::PartitionData::default(),
    |entry| Ok(State {
        state_epoch: entry.state_epoch,
        leader_epoch: entry.leader_epoch,
        start_offset: entry.start_offset,
        delivery_complete_count: entry.delivery_complete_count,
        batches: Vec::new(),
    })
);

fn written_batch(batch: &StateBatch) -> write::StateBatch {
    write::StateBatch::default()
        .with_first_offset(batch.first_offset)
        .with_last_offset(batch.last_offset)
        .with_delivery_state(batch.state as i8)
        .with_delivery_count(batch.delivery_count)
}

fn read_state(entry: &read_share_group_state_response::PartitionResult) -> Result<State, StateError> {
    let batches = entry.state_batches.iter().map(|batch| {
        Ok(StateBatch {
            first_offset: batch.first_offset,
            last_offset: batch.last_offset,
            state: DeliveryState::try_from(batch.delivery_state)?,
            delivery_count: batch.delivery_count,
        })
    });
    let batches = batches.collect::<Result<_, StateError>>()?;
    Ok(State { state_epoch: entry.state_epoch, start_offset: entry.start_offset, batches, ..State::default() })
}

fn state_error(error: ResponseError, message: Option<&str>) -> StateError {
    let message = message.map_or_else(|| error.to_string(), str::to_owned);
    match error {
        ResponseError::CoordinatorLoadInProgress => StateError::LoadInProgress,
        ResponseError::NotCoordinator => StateError::NotCoordinator,
        ResponseError::FencedLeaderEpoch => StateError::FencedLeaderEpoch,
        ResponseError::FencedStateEpoch => StateError::FencedStateEpoch,
        ResponseError::UnknownTopicOrPartition => StateError::UnknownPartition,
        // Kafka has no code of its own for this error.
        ResponseError::InvalidRequest if message == StateError::Uninitialized.to_string() => StateError::Uninitialized,
        ResponseError::InvalidRequest => StateError::Invalid(message),
        _ => StateError::NotAvailable(message),
    }
}
