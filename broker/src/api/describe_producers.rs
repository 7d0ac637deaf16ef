//! DescribeProducers, 0: the producers that a partition remembers, for finding hanging transactions (KIP-664).
//! Followers respond too, so that replicas can be compared.

use jackdaw_broker_core::metadata::names;
use jackdaw_protocol::messages::describe_producers_request::TopicRequest;
use jackdaw_protocol::messages::describe_producers_response::{PartitionResponse, ProducerState, TopicResponse};
use jackdaw_protocol::messages::{DescribeProducersRequest, DescribeProducersResponse, ProducerId, ResponseError};
use jackdaw_security::acl::{Operation, ResourceType};

use super::errors::{self, Failure};
use super::shared::response_budget::{ResponseLimit, Room, once};
use super::{Context, Handler, Reply};
use crate::topics::FindError;

impl Handler for DescribeProducersRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<DescribeProducersResponse> {
        let topics = once(
            self.topics,
            |topic| topic.name.clone(),
            |first, again| first.partition_indexes.extend(again.partition_indexes),
        );
        let (mut room, mut limit) = (Room::for_messages(), ResponseLimit::new(ctx));
        let describe = |topic: TopicRequest| {
            let invalid =
                |error: names::InvalidName| Failure::with(ResponseError::InvalidTopicException, error.to_string());
            let allowed = ctx.check(Operation::Read, ResourceType::Topic, &topic.name);
            let name = allowed.and_then(|()| names::check(&topic.name).map_err(invalid)).map(|()| topic.name.as_str());
            let describe = |index| {
                let response = PartitionResponse::default().with_partition_index(index);
                match name.clone().and_then(|name| producers(name, index, ctx, &mut limit)) {
                    Ok(producers) => response.with_active_producers(producers),
                    Err(failure) => {
                        response.with_error_code(failure.error.code()).with_error_message(room.message(&failure))
                    }
                }
            };
            let indexes = once(topic.partition_indexes, |index| *index, |_, _| {});
            let partitions = indexes.into_iter().map(describe).collect();
            TopicResponse::default().with_name(topic.name).with_partitions(partitions)
        };
        Reply::Now(DescribeProducersResponse::default().with_topics(topics.into_iter().map(describe).collect()))
    }
}

fn producers(
    topic: &str,
    index: i32,
    ctx: &Context<'_>,
    limit: &mut ResponseLimit,
) -> Result<Vec<ProducerState>, Failure> {
    let partition = ctx.broker.topics.find(topic, index).map_err(|error| Failure {
        error: errors::find(error),
        message: (error == FindError::UnknownTopic).then(|| "This server does not host this topic-partition.".into()),
        records: Vec::new(),
    })?;
    partition.check_replica(-1).map_err(|error| errors::not_served(&error))?;
    let describe = |state: jackdaw_storage::ProducerState| {
        ProducerState::default()
            .with_producer_id(ProducerId(state.producer_id))
            .with_producer_epoch(i32::from(state.epoch))
            .with_last_sequence(state.last_sequence)
            .with_last_timestamp(state.last_timestamp)
            .with_coordinator_epoch(state.coordinator_epoch)
            .with_current_txn_start_offset(state.txn_start_offset.unwrap_or(-1))
    };
    limit.take(0)?;
    let producers = partition.read_locked(|| partition.log().producers());
    Ok(limit.collect(producers.into_iter().map(describe))?)
}
