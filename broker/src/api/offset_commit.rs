//! OffsetCommit, 0 to 10: stores a group's offsets. The response waits until they are durable.
//!
//! Version 0 has no member and goes to any broker (`shared/group_relay.rs`). The commit time of version 1 is ignored: it
//! would only move the expiry, and a client that sends 0 or seconds would lose its offsets.
//! Versions 2 to 4 may name a retention time. Version 6 adds the leader epoch, 7 static members, 9 the error
//! `GROUP_ID_NOT_FOUND` for a generation of an unknown group, which is `ILLEGAL_GENERATION` before. Version 10 identifies
//! topics by id.

use jackdaw_broker_core::group::GroupError;
use jackdaw_broker_core::group::classic::Committer;
use jackdaw_broker_core::group::shard::{Commit, CommitApi, CommitOffset};
use jackdaw_protocol::messages::offset_commit_request::OffsetCommitRequestTopic;
use jackdaw_protocol::messages::offset_commit_response::{OffsetCommitResponsePartition, OffsetCommitResponseTopic};
use jackdaw_protocol::messages::{OffsetCommitRequest, OffsetCommitResponse, ResponseError};
use jackdaw_security::acl::{Operation, ResourceType};

use super::errors::{self, Release};
use super::shared::group::{ensure_open, owned, owned_or_none, reply};
use super::shared::{group_relay, misuse};
use super::{Context, Handler, Reply};
use crate::topics::FindError;

const UNKNOWN_GROUP_SINCE: i16 = 9;
const MEMBER_EPOCH_SINCE: i16 = 9;
const TOPIC_IDS_SINCE: i16 = 10;
/// "As long as the broker keeps offsets."
const DEFAULT_RETENTION: i64 = -1;

impl Handler for OffsetCommitRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<OffsetCommitResponse> {
        let version = ctx.api_version;
        let (response, offsets, places) = sort_out(&self, ctx);
        if offsets.is_empty() {
            return Reply::Now(response);
        }
        let opened = ensure_open(ctx);
        if group_relay::is_needed(ctx, &self.group_id) {
            return relay(self, response, places, ctx);
        }
        if let Err(error) = opened {
            return Reply::Now(with_verdicts(response, &places, &vec![Err(error); places.len()], version));
        }
        misuse::committed(ctx.broker, &self.group_id, &offsets);
        let commit = Commit {
            group: owned(&self.group_id),
            committer: Committer {
                member_id: owned(&self.member_id),
                instance_id: owned_or_none(self.group_instance_id.as_ref()),
                generation: self.generation_id_or_member_epoch,
            },
            retention_ms: (self.retention_time_ms != DEFAULT_RETENTION).then_some(self.retention_time_ms),
            offsets,
        };
        let api = if version >= MEMBER_EPOCH_SINCE { CommitApi::MemberEpochs } else { CommitApi::Generations };
        reply(ctx.broker.groups.commit(&ctx.connection.principal().name, api, commit), move |answer| {
            let verdicts = answer.unwrap_or_else(|error| vec![Err(error); places.len()]);
            with_verdicts(response, &places, &verdicts, version)
        })
    }
}

/// Commits the offsets at `places` on the coordinator, and adds its error codes to `response`.
#[cold]
fn relay(
    mut request: OffsetCommitRequest,
    mut response: OffsetCommitResponse,
    places: Vec<ResponseIndex>,
    ctx: &Context<'_>,
) -> Reply<OffsetCommitResponse> {
    fn codes(response: &OffsetCommitResponse) -> impl Iterator<Item = i16> {
        response.topics.iter().flat_map(|topic| &topic.partitions).map(|partition| partition.error_code)
    }
    let allowed = |places: &[ResponseIndex]| {
        let topic = &request.topics[places[0].0];
        let partitions = places.iter().map(|(_, partition)| topic.partitions[*partition].clone()).collect();
        OffsetCommitRequestTopic::default().with_name(topic.name.clone()).with_partitions(partitions)
    };
    request.topics = places.chunk_by(|a, b| a.0 == b.0).map(allowed).collect();
    let broker = ctx.broker.clone();
    Reply::later(async move {
        let is_final = |response: &OffsetCommitResponse| !codes(response).any(group_relay::is_coordinator_error);
        let relayed = group_relay::call(&broker, &request.group_id, &request, is_final).await.unwrap_or_default();
        let codes = codes(&relayed).chain(std::iter::repeat(ResponseError::RequestTimedOut.code()));
        for ((topic, partition), code) in places.into_iter().zip(codes) {
            response.topics[topic].partitions[partition].error_code = Release::V0_8_1.code(code);
        }
        response
    })
}

/// Where in the answer the verdict on an offset goes: topic and partition by position.
type ResponseIndex = (usize, usize);

/// The answer with the verdict on partitions that do not exist, or that the client may not read, and what is left to commit.
fn sort_out(
    request: &OffsetCommitRequest,
    ctx: &Context<'_>,
) -> (OffsetCommitResponse, Vec<CommitOffset>, Vec<ResponseIndex>) {
    let (mut offsets, mut places) = (Vec::new(), Vec::new());
    let mut response = OffsetCommitResponse::default();
    let of_group = ctx.check(Operation::Read, ResourceType::Group, &request.group_id).map_err(|denied| denied.error);
    for (topic_at, topic) in request.topics.iter().enumerate() {
        let id = (ctx.api_version >= TOPIC_IDS_SINCE).then_some(topic.topic_id);
        let known = of_group.and_then(|()| ctx.authorized_topic(Operation::Read, &topic.name, id));
        let mut answers = Vec::with_capacity(topic.partitions.len());
        for (partition_at, partition) in topic.partitions.iter().enumerate() {
            let index = partition.partition_index;
            let mut answer = OffsetCommitResponsePartition::default().with_partition_index(index);
            match &known {
                Err(error) => answer.error_code = error.code(),
                Ok(known) if known.partition(index).err() != Some(FindError::UnknownPartition) => {
                    places.push((topic_at, partition_at));
                    offsets.push(CommitOffset {
                        topic: known.name().clone(),
                        topic_id: known.id(),
                        partition: index,
                        offset: partition.committed_offset,
                        leader_epoch: partition.committed_leader_epoch,
                        metadata: partition.committed_metadata.as_ref().map(owned).unwrap_or_default(),
                    });
                }
                Ok(_) => answer.error_code = ResponseError::UnknownTopicOrPartition.code(),
            }
            answers.push(answer);
        }
        let topic = OffsetCommitResponseTopic::default().with_name(topic.name.clone()).with_topic_id(topic.topic_id);
        response.topics.push(topic.with_partitions(answers));
    }
    (response, offsets, places)
}

fn with_verdicts(
    mut response: OffsetCommitResponse,
    places: &[ResponseIndex],
    verdicts: &[Result<(), GroupError>],
    version: i16,
) -> OffsetCommitResponse {
    for ((topic, partition), verdict) in places.iter().zip(verdicts) {
        if let Err(error) = verdict {
            response.topics[*topic].partitions[*partition].error_code = code(error, version);
        }
    }
    response
}

fn code(error: &GroupError, version: i16) -> i16 {
    let error = match error {
        GroupError::GroupIdNotFound if version < UNKNOWN_GROUP_SINCE => ResponseError::IllegalGeneration,
        GroupError::RecordTooLarge { .. } => ResponseError::InvalidCommitOffsetSize,
        other if other.is_over_share() => ResponseError::InvalidCommitOffsetSize,
        other => errors::group(other).error,
    };
    match version {
        0 => Release::V0_8_1.code(error.code()),
        1 => Release::V0_9.code(error.code()),
        _ => error.code(),
    }
}
