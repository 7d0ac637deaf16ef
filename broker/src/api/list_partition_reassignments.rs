//! ListPartitionReassignments, 0 (KIP-455): the partitions whose replicas are coming and going, all or those named.
//!
//! A named partition that does not move, or does not exist, is not in the answer. With a tagged field of our own, the
//! response also has the pending elections of those partitions, and with others the balancer's status or a broker's replica count.

use std::collections::HashSet;

use jackdaw_broker_core::controller::reassign::in_progress;
use jackdaw_broker_core::metadata::image::{PartitionImage, TopicImage};
use jackdaw_protocol::extensions::fields::{self, Extended, Json};
use jackdaw_protocol::messages::list_partition_reassignments_response::{
    OngoingPartitionReassignment, OngoingTopicReassignment,
};
use jackdaw_protocol::messages::{
    BrokerId, ListPartitionReassignmentsRequest, ListPartitionReassignmentsResponse, ResponseError, StrBytes, TopicName,
};
use jackdaw_security::acl::Operation;

use super::shared::response_budget::{ResponseLimit, once};
use super::{Context, Forwarded, Handler, Reply};
use crate::balancer;
use crate::control_plane::log_elections;

/// The most elections that a response lists. Its totals cover all of them.
const LISTED_ELECTIONS: usize = 1_000;

impl Handler for ListPartitionReassignmentsRequest {
    fn handle(mut self, ctx: &Context<'_>) -> Reply<ListPartitionReassignmentsResponse> {
        if let Err(denied) = ctx.check_cluster(Operation::Describe) {
            return Reply::Now(self.refuse(ctx.api_version, denied.error, &denied.message.unwrap_or_default()));
        }
        let mut response = ListPartitionReassignmentsResponse::default().with_error_message(None);
        if self.has_field(fields::WANTS_ELECTIONS) {
            response = response.with_field(fields::ELECTIONS, ctx.broker.blocking(|| elections(&self, ctx)));
        }
        if self.has_field(fields::WANTS_BALANCER) {
            let Some(status) = balancer::rounds::status(ctx.broker) else {
                return Reply::Now(self.refuse(
                    ctx.api_version,
                    ResponseError::NotController,
                    "the controller has changed",
                ));
            };
            response = response.with_field(fields::BALANCER, Json::of(&status));
        }
        let image = ctx.broker.topics.image();
        if let Some(id) = self.field(fields::WANTS_REPLICA_COUNT) {
            let hosted = image.topics().flat_map(|topic| &topic.partitions).filter(|it| it.replicas.contains(&id));
            let count = ctx.broker.blocking(|| hosted.count());
            response = response.with_field(fields::REPLICA_COUNT, count as i64);
        }
        let mut limit = ResponseLimit::new(ctx);
        let topics = match self.topics.take() {
            None => limit.collect(image.topics().filter_map(|topic| ongoing(topic, None))),
            Some(named) => {
                let named = once(
                    named,
                    |topic| topic.name.clone(),
                    |first, again| {
                        first.partition_indexes.extend(again.partition_indexes);
                    },
                );
                let known = |name: &TopicName| image.topic(name);
                limit.collect(named.iter().filter_map(|one| ongoing(known(&one.name)?, Some(&one.partition_indexes))))
            }
        };
        Reply::Now(match topics {
            Ok(topics) => response.with_topics(topics),
            Err(too_large) => self.refuse(ctx.api_version, too_large.error(), &too_large.message()),
        })
    }
}

impl Forwarded for ListPartitionReassignmentsRequest {
    const IS_READ_ONLY: bool = true;

    fn refuse(self, _version: i16, error: ResponseError, message: &str) -> ListPartitionReassignmentsResponse {
        ListPartitionReassignmentsResponse::default()
            .with_error_code(error.code())
            .with_error_message(Some(StrBytes::from_string(message.to_owned())))
    }
}

/// The pending elections of the requested partitions.
fn elections(request: &ListPartitionReassignmentsRequest, ctx: &Context<'_>) -> Json {
    let mut named = HashSet::new();
    for topic in request.topics.iter().flatten() {
        named.extend(topic.partition_indexes.iter().map(|index| (topic.name.as_str(), *index)));
    }
    let is_wanted = |topic: &str, index| request.topics.is_none() || named.contains(&(topic, index));
    Json::of(&log_elections::overview(ctx.broker, LISTED_ELECTIONS, is_wanted))
}

fn ongoing(topic: &TopicImage, asked: Option<&[i32]>) -> Option<OngoingTopicReassignment> {
    let wanted = |(index, _): &(i32, &PartitionImage)| asked.is_none_or(|asked| asked.contains(index));
    let partitions: Vec<_> =
        in_progress(topic).filter(wanted).map(|(index, partition)| moving(index, partition)).collect();
    let name = TopicName(StrBytes::from_string(topic.name.to_string()));
    (!partitions.is_empty()).then(|| OngoingTopicReassignment::default().with_name(name).with_partitions(partitions))
}

fn moving(index: i32, partition: &PartitionImage) -> OngoingPartitionReassignment {
    let ids = |replicas: &[i32]| replicas.iter().copied().map(BrokerId).collect();
    OngoingPartitionReassignment::default()
        .with_partition_index(index)
        .with_replicas(ids(&partition.replicas))
        .with_adding_replicas(ids(partition.adding()))
        .with_removing_replicas(ids(partition.removing()))
}
