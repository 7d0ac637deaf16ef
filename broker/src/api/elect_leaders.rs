//! ElectLeaders, 0 to 2 (KIP-183, KIP-460): the preferred leader back, or the replica with the best log.
//!
//! Version 1 adds the kind of election; before, it is that of the preferred leader. Where all partitions are asked for, those
//! that have their leader already are not in the answer.

mod unclean;

use jackdaw_broker_core::controller::election_defaults;
use jackdaw_broker_core::controller::leaders::{ElectError, Wanted, elect};
use jackdaw_broker_core::controller::log_election::OverrideError;
use jackdaw_broker_core::metadata::image::{Image, TopicImage};
use jackdaw_protocol::extensions::ELECT_REPLICA;
use jackdaw_protocol::extensions::fields::{self, Extended};
use jackdaw_protocol::messages::elect_leaders_request::TopicPartitions;
use jackdaw_protocol::messages::elect_leaders_response::{PartitionResult, ReplicaElectionResult};
use jackdaw_protocol::messages::{ElectLeadersRequest, ElectLeadersResponse, ResponseError, StrBytes, TopicName};
use jackdaw_security::acl::Operation;

use super::errors::{self, Failure};
use super::shared::response_budget::Room;
use super::{Context, Forwarded, Handler, Reply};
use crate::broker::Broker;
use crate::control_plane::handover::{self, Prepared};
use crate::topics::ChangeError;

const PREFERRED: i8 = 0;
const UNCLEAN: i8 = 1;

impl Handler for ElectLeadersRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<ElectLeadersResponse> {
        if let Err(denied) = ctx.check_cluster(Operation::Alter) {
            return Reply::Now(self.refuse(ctx.api_version, denied.error, &denied.message.unwrap_or_default()));
        }
        let (broker, asked) = (ctx.broker, self.topic_partitions.as_deref());
        let named = self.field(fields::REPLICA);
        let changed = match (self.election_type, named) {
            (PREFERRED, _) => broker.blocking(|| elect_preferred(broker, asked)),
            (UNCLEAN, _) => broker.blocking(|| elect_unclean(broker, asked, None)),
            (ELECT_REPLICA, Some(_)) => broker.blocking(|| elect_unclean(broker, asked, named)),
            (unknown, _) => {
                let failure = Failure::with(ResponseError::InvalidRequest, format!("Unknown election type {unknown}"));
                return Reply::Now(refused(self, ctx.api_version, &failure));
            }
        };
        Reply::Now(match changed {
            Ok(results) => ElectLeadersResponse::default().with_replica_election_results(results),
            Err(error) => refused(self, ctx.api_version, &errors::change(&error)),
        })
    }
}

impl Forwarded for ElectLeadersRequest {
    fn refuse(self, version: i16, error: ResponseError, message: &str) -> ElectLeadersResponse {
        refused(self, version, &Failure::with(error, message.to_owned()))
    }
}

fn elect_preferred(
    broker: &Broker,
    asked: Option<&[TopicPartitions]>,
) -> Result<Vec<ReplicaElectionResult>, ChangeError> {
    let defaults = election_defaults(&broker.config());
    let decide = |image: &Image, prepared: Option<&Prepared>| {
        let (offline, mut records) = (broker.members.offline(), Vec::new());
        let results = results(image, asked, |topic, index| {
            let record = elect(image, &offline, topic, index, Wanted::Preferred, defaults)?;
            if prepared.is_some_and(|it| !it.allows(image, &record)) {
                // It is still catching up, or has become available only since the handover began.
                return Err(ElectError::PreferredNotAvailable.into());
            }
            records.push(record);
            Ok(())
        });
        (records, results)
    };
    let prepared = handover::prepare(broker, handover::PATIENCE, |image| decide(image, None).0);
    broker.topics.change(|catalog| decide(catalog.image(), Some(&prepared)))
}

fn elect_unclean(
    broker: &Broker,
    asked: Option<&[TopicPartitions]>,
    named: Option<i32>,
) -> Result<Vec<ReplicaElectionResult>, ChangeError> {
    let image = broker.topics.store().active_catalog()?.image().clone();
    let mut partitions = std::collections::BTreeSet::new();
    match asked {
        Some(asked) => {
            for topic in asked {
                partitions.extend(topic.partitions.iter().map(|index| (topic.topic.0.clone(), *index)));
            }
        }
        None => {
            for topic in image.topics() {
                let name = StrBytes::from_string(topic.name.to_string());
                partitions.extend((0..topic.partitions.len() as i32).map(|index| (name.clone(), index)));
            }
        }
    }
    // Unknown partitions need no state, however many a request names.
    partitions.retain(|name| unclean::partition(&image, name).is_some());
    let outcomes = unclean::run(broker, &partitions, named)?;
    Ok(results(&image, asked, |topic, partition| {
        let topic = topic.to_owned();
        match outcomes.get(&(StrBytes::from_string(topic.clone()), partition)) {
            Some(outcome) => outcome.clone(),
            None if image.topic(&topic).is_some() => Err(ElectError::UnknownPartition { topic, partition }.into()),
            None => Err(ElectError::UnknownTopic(topic).into()),
        }
    }))
}

/// The results of the requested partitions, or of all partitions that needed an election.
fn results(
    image: &Image,
    asked: Option<&[TopicPartitions]>,
    mut one: impl FnMut(&str, i32) -> Result<(), OverrideError>,
) -> Vec<ReplicaElectionResult> {
    let mut room = Room::for_messages();
    let mut result = |index, outcome: Result<(), OverrideError>| {
        let failure = outcome.err().map(|error| match &error {
            OverrideError::Elect(error) => errors::elect(error),
            _ => Failure::with(ResponseError::EligibleLeadersNotAvailable, error.to_string()),
        });
        let message = failure.as_ref().and_then(|failure| room.message(failure));
        answered(index, failure.as_ref(), message)
    };
    match asked {
        Some(asked) => {
            let mut answer = |asked: &TopicPartitions| {
                let result = |index: &i32| result(*index, one(&asked.topic, *index));
                of_topic(asked.topic.clone(), asked.partitions.iter().map(result).collect())
            };
            asked.iter().map(&mut answer).collect()
        }
        None => {
            let mut answer = |topic: &std::sync::Arc<TopicImage>| {
                let outcomes = (0..topic.partitions.len() as i32).map(|index| (index, one(&topic.name, index)));
                let needed = outcomes.filter(|(_, outcome)| *outcome != Err(ElectError::NotNeeded.into()));
                let results = needed.map(|(index, outcome)| result(index, outcome)).collect();
                of_topic(TopicName(StrBytes::from_string(topic.name.to_string())), results)
            };
            image.topics().map(&mut answer).collect()
        }
    }
}

fn of_topic(topic: TopicName, results: Vec<PartitionResult>) -> ReplicaElectionResult {
    ReplicaElectionResult::default().with_topic(topic).with_partition_result(results)
}

fn answered(partition: i32, failure: Option<&Failure>, message: Option<StrBytes>) -> PartitionResult {
    PartitionResult::default()
        .with_partition_id(partition)
        .with_error_code(failure.map_or(0, |failure| failure.error.code()))
        .with_error_message(message)
}

/// The same error for everything: version 0 has no place for one of the whole request.
fn refused(request: ElectLeadersRequest, version: i16, failure: &Failure) -> ElectLeadersResponse {
    let message = failure.message.as_ref().map(|message| StrBytes::from_string(message.to_string()));
    let topic = |topic: TopicPartitions| {
        let result = |index: &i32| answered(*index, Some(failure), message.clone());
        let results = topic.partitions.iter().map(result).collect();
        of_topic(topic.topic, results)
    };
    ElectLeadersResponse::default()
        .with_error_code(if version >= 1 { failure.error.code() } else { 0 })
        .with_replica_election_results(request.topic_partitions.unwrap_or_default().into_iter().map(topic).collect())
}
