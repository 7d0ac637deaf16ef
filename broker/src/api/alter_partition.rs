//! AlterPartition, 2 and 3: a leader asks for a change of in-sync replicas. Served on the controller's listener only; version
//! 3 tells the epochs of the brokers.
//!
//! With a tagged field of our own, the request instead reports a broker's logs of partitions that have no leader, the ids
//! of its logs' current copies, or its load.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::time::Duration;

use jackdaw_broker_core::controller::election_defaults;
use jackdaw_broker_core::controller::isr::{self, IsrChange, IsrError};
use jackdaw_broker_core::controller::log_election::{decode_reports, locate};
use jackdaw_broker_core::health::step_down;
use jackdaw_broker_core::metadata::image::{Image, PartitionImage};
use jackdaw_broker_core::metadata::record::{ElectionDefaults, Record};
use jackdaw_protocol::extensions::fields::{self, Extended};
use jackdaw_protocol::messages::alter_partition_request::PartitionData as Asked;
use jackdaw_protocol::messages::alter_partition_response::{PartitionData, TopicData};
use jackdaw_protocol::messages::{AlterPartitionRequest, AlterPartitionResponse, BrokerId, ResponseError};
use jackdaw_security::acl::Operation;
use uuid::Uuid;

use super::{Context, Handler, Reply, errors};
use crate::balancer;
use crate::broker::Broker;
use crate::control_plane::{copy_ids, handover, health, log_elections};
use crate::topics::ChangeError;

const BROKER_EPOCHS_SINCE: i16 = 3;
const UNKNOWN_EPOCH: i64 = -1;

impl Handler for AlterPartitionRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<AlterPartitionResponse> {
        if let Err(denied) = ctx.check_cluster(Operation::ClusterAction) {
            return Reply::Now(AlterPartitionResponse::default().with_error_code(denied.error.code()));
        }
        if let Some(result) = receive_report(&self, ctx.broker) {
            let failed = |error| AlterPartitionResponse::default().with_error_code(errors::change(&error).error.code());
            return Reply::Now(result.unwrap_or_else(failed));
        }
        let defaults = election_defaults(&ctx.broker.config());
        let version = ctx.api_version;
        let changed = ctx.broker.blocking(|| {
            // The leader repeats a rejected change, and its other changes wait for this response.
            let planned = |image: &Image| changes_of_removed_leaders(&self, image, version, defaults);
            let prepared = handover::prepare(ctx.broker, Duration::ZERO, planned);
            ctx.broker.topics.store().change(|catalog| {
                let mut records = Vec::new();
                let unreachable = health::controller::unreachable_for(ctx.broker, catalog.image(), Duration::ZERO);
                let response = decide(self, catalog.image(), &unreachable, &prepared, version, defaults, &mut records);
                (records, response)
            })
        });
        Reply::Now(changed.unwrap_or_else(|error| {
            let code = errors::change(&error).error;
            if code != ResponseError::NotController {
                tracing::error!(%error, "cannot commit ISR changes");
            }
            AlterPartitionResponse::default().with_error_code(code.code())
        }))
    }
}

/// `None` if the request has no report.
fn receive_report(
    request: &AlterPartitionRequest,
    broker: &Broker,
) -> Option<Result<AlterPartitionResponse, ChangeError>> {
    let (sender, response) = ((request.broker_id.0, request.broker_epoch), AlterPartitionResponse::default());
    if let Some(reports) = request.field(fields::LOG_REPORTS) {
        Some(broker.blocking(|| log_elections::report(broker, sender, &decode_reports(&reports))).map(|it| match it {
            Ok(term) => response.with_field(fields::LOG_REPORTS_TERM, term),
            Err(stale) => response.with_error_code(errors::broker_epoch(stale).error.code()),
        }))
    } else if let Some(report) = request.field(fields::LOAD_REPORT) {
        let result = broker.blocking(|| balancer::reports::receive(broker, sender, report.parse().ok()));
        Some(result.map(|is_stored| response.with_field(fields::LOAD_IS_STORED, is_stored)))
    } else {
        request.field(fields::COPY_IDS).map(|entries| broker.blocking(|| copy_ids::record(broker, request, &entries)))
    }
}

fn decide(
    request: AlterPartitionRequest,
    image: &Image,
    unreachable: &BTreeMap<i32, BTreeSet<i32>>,
    prepared: &handover::Prepared,
    version: i16,
    defaults: ElectionDefaults,
    records: &mut Vec<Record>,
) -> AlterPartitionResponse {
    let leader = request.broker_id.0;
    let mut changed = HashSet::new();
    if image.broker_of_epoch(leader, request.broker_epoch).is_none() {
        return AlterPartitionResponse::default().with_error_code(ResponseError::StaleBrokerEpoch.code());
    }
    let topics = request.topics.into_iter().map(|topic| {
        let id = topic.topic_id;
        let partitions = topic.partitions.iter().map(|asked| {
            // Each partition once: the next request finds what this one has changed.
            let answer = PartitionData::default().with_partition_index(asked.partition_index);
            if changed.contains(&(id, asked.partition_index)) {
                return answer.with_error_code(ResponseError::InvalidRequest.code());
            }
            match isr::change(image, leader, &change(id, asked, version), defaults) {
                // Its followers are about to replace it, which they cannot do from outside the ISR.
                Ok(done) if done.after.isr.len() == 1 && is_unreachable(image, id, asked, unreachable) => {
                    answer.with_error_code(ResponseError::OperationNotAttempted.code())
                }
                Ok(done) if done.record.as_ref().is_some_and(|record| prepared.is_catching_up(image, record)) => {
                    answer.with_error_code(ResponseError::OperationNotAttempted.code())
                }
                Ok(done) => {
                    if done.record.is_some() {
                        changed.insert((id, asked.partition_index));
                    }
                    records.extend(done.record);
                    told(answer, image, id, &done.after)
                }
                Err(error) => {
                    tracing::debug!(topic = %id, partition = asked.partition_index, leader, %error, "ISR change not applied");
                    answer.with_error_code(code(&error).code())
                }
            }
        });
        let partitions = partitions.collect();
        TopicData::default().with_topic_id(id).with_partitions(partitions)
    });
    AlterPartitionResponse::default().with_topics(topics.collect())
}

/// Whether its followers report the leader, and one of them can succeed it.
fn is_unreachable(image: &Image, id: Uuid, asked: &Asked, unreachable: &BTreeMap<i32, BTreeSet<i32>>) -> bool {
    locate(image, (id, asked.partition_index)).is_some_and(|(_, it)| {
        step_down::is_unreachable(it, unreachable) && it.isr.iter().any(|replica| !unreachable.contains_key(replica))
    })
}

/// The records of the partitions whose leader a reassignment removes. A change of their ISR can complete it.
fn changes_of_removed_leaders(
    request: &AlterPartitionRequest,
    image: &Image,
    version: i16,
    defaults: ElectionDefaults,
) -> Vec<Record> {
    let leader = request.broker_id.0;
    let record = |id: Uuid, asked: &Asked| {
        let partition = image.topic_by_id(id)?.partitions.get(usize::try_from(asked.partition_index).ok()?)?;
        if !partition.removing().contains(&leader) {
            return None;
        }
        isr::change(image, leader, &change(id, asked, version), defaults).ok()?.record
    };
    request
        .topics
        .iter()
        .flat_map(|topic| topic.partitions.iter().filter_map(|it| record(topic.topic_id, it)))
        .collect()
}

fn change(topic: Uuid, asked: &Asked, version: i16) -> IsrChange {
    let isr = if version >= BROKER_EPOCHS_SINCE {
        asked.new_isr_with_epochs.iter().map(|state| (state.broker_id.0, state.broker_epoch)).collect()
    } else {
        asked.new_isr.iter().map(|id| (id.0, UNKNOWN_EPOCH)).collect()
    };
    IsrChange {
        topic,
        partition: asked.partition_index,
        leader_epoch: asked.leader_epoch,
        partition_epoch: asked.partition_epoch,
        isr,
        is_recovering: asked.leader_recovery_state == 1,
        min_isr: asked.field(fields::MIN_ISR),
    }
}

/// A change may complete a reassignment, and with it end the leadership: then the metadata tell the rest.
fn told(answer: PartitionData, image: &Image, id: Uuid, after: &PartitionImage) -> PartitionData {
    let index = usize::try_from(answer.partition_index).unwrap_or(usize::MAX);
    let before = image.topic_by_id(id).and_then(|topic| topic.partitions.get(index));
    if let Some(before) = before {
        if before.leader != after.leader {
            return answer.with_error_code(ResponseError::NewLeaderElected.code());
        }
        if before.leader_epoch != after.leader_epoch {
            return answer.with_error_code(ResponseError::FencedLeaderEpoch.code());
        }
    }
    answer
        .with_leader_id(BrokerId(after.leader))
        .with_leader_epoch(after.leader_epoch)
        .with_isr(after.isr.iter().copied().map(BrokerId).collect())
        .with_leader_recovery_state(i8::from(after.is_recovering()))
        .with_partition_epoch(after.partition_epoch)
}

fn code(error: &IsrError) -> ResponseError {
    match error {
        IsrError::UnknownTopic => ResponseError::UnknownTopicId,
        IsrError::UnknownPartition => ResponseError::UnknownTopicOrPartition,
        IsrError::FencedLeader { .. } => ResponseError::FencedLeaderEpoch,
        IsrError::FromTheFuture => ResponseError::NotController,
        IsrError::NotTheLeader { .. } | IsrError::Invalid(_) => ResponseError::InvalidRequest,
        IsrError::InvalidVersion { .. } => ResponseError::InvalidUpdateVersion,
        IsrError::Ineligible { .. } => ResponseError::IneligibleReplica,
    }
}
