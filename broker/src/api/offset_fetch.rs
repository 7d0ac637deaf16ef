//! OffsetFetch, 0 to 10: what groups have committed.
//!
//! Version 0 goes to any broker (`shared/group_relay.rs`), and reports a missing offset as `UNKNOWN_TOPIC_OR_PARTITION`.
//! Versions 0 and 1 have no top-level error, so each partition carries it. From version 2 null topics mean all. Version 5 adds
//! the leader epoch, 7 `require_stable`, 8 asks for many groups and leaves the old fields empty, 9 adds member id and
//! epoch, which only mean something in groups of the newer protocol. Version 10 identifies topics by id (`topic_ids`).

use std::sync::Arc;

use jackdaw_broker_core::TopicPartition;
use jackdaw_broker_core::group::GroupError;
use jackdaw_broker_core::group::records::OffsetValue;
use jackdaw_broker_core::group::shard::FetchedOffset;
use jackdaw_protocol::messages::offset_fetch_request::{
    OffsetFetchRequestGroup, OffsetFetchRequestTopic, OffsetFetchRequestTopics,
};
use jackdaw_protocol::messages::offset_fetch_response::{
    OffsetFetchResponseGroup, OffsetFetchResponsePartition, OffsetFetchResponsePartitions, OffsetFetchResponseTopic,
    OffsetFetchResponseTopics,
};
use jackdaw_protocol::messages::{OffsetFetchRequest, OffsetFetchResponse, ResponseError, StrBytes};
use jackdaw_security::acl::{Operation, ResourceType};
use parking_lot::Mutex;
use uuid::Uuid;

use super::errors::{self, Release};
use super::shared::group::{ensure_open, owned, reply, wire};
use super::shared::group_relay;
use super::shared::response_budget::{ResponseLimit, once};
use super::{Context, Handler, Reply};
use crate::broker::Broker;
use crate::control_plane::confirm_leadership;
use crate::coordinator::Outcome;
use topic_ids::TopicIds;

mod topic_ids;
mod undeletion;

const TOP_LEVEL_ERROR_SINCE: i16 = 2;
const LEADER_EPOCH_SINCE: i16 = 5;
const MANY_GROUPS_SINCE: i16 = 8;
/// The fixed fields of a partition in the response.
const PARTITION_BYTES: usize = 20;

type Asked = Vec<TopicPartition>;
type Fetched = Vec<(Arc<str>, i32, FetchedOffset)>;
/// The same, with what the client may not know.
type FetchedPartitions = Vec<(Arc<str>, i32, Result<FetchedOffset, ResponseError>)>;

impl Handler for OffsetFetchRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<OffsetFetchResponse> {
        if ctx.api_version >= MANY_GROUPS_SINCE { many_groups(self, ctx) } else { one_group(&self, ctx) }
    }
}

fn many_groups(mut request: OffsetFetchRequest, ctx: &Context<'_>) -> Reply<OffsetFetchResponse> {
    request.groups = once(
        request.groups,
        |group| group.group_id.clone(),
        |first, again| {
            // No topics are all topics.
            first.topics = first.topics.take().zip(again.topics).map(|(mut one, other)| {
                one.extend(other);
                one
            });
        },
    );
    let ids: Vec<_> = request.groups.iter_mut().map(|group| TopicIds::resolve(ctx, group)).collect();
    let limit = Arc::new(Mutex::new(ResponseLimit::new(ctx)));
    let ask = |group: &OffsetFetchRequestGroup| {
        let flat = |topics: &Vec<OffsetFetchRequestTopics>| -> Asked {
            topics.iter().flat_map(|topic| asked(&topic.name, &topic.partition_indexes)).collect()
        };
        if let Err(error) = check_member(ctx, group) {
            return Outcome::Now(Err(error));
        }
        let wanted = group.topics.as_ref().map(flat);
        fetch(ctx, &owned(&group.group_id), wanted, request.require_stable, limit.clone())
    };
    let outcome = Outcome::all(request.groups.iter().map(ask).collect());
    reply(outcome, move |answers| {
        let groups = request.groups.into_iter().zip(answers).zip(ids).map(|((group, answer), ids)| {
            let response = OffsetFetchResponseGroup::default().with_group_id(group.group_id);
            match answer {
                Ok(fetched) => response.with_topics(match ids {
                    Some(ids) => ids.topics(fetched),
                    None => topics_of_group(fetched),
                }),
                Err(error) => response.with_error_code(error.code()),
            }
        });
        OffsetFetchResponse::default().with_groups(groups.collect())
    })
}

/// Checks the member id and epoch that members of consumer and Streams groups send. Administrators send neither.
fn check_member(ctx: &Context<'_>, group: &OffsetFetchRequestGroup) -> Result<(), ResponseError> {
    let member_id = group.member_id.as_deref().unwrap_or_default();
    // A principal without permission gets its error from `fetch`, and learns nothing about members.
    if member_id.is_empty() && group.member_epoch < 0
        || !ctx.would_be_allowed(Operation::Describe, ResourceType::Group, &group.group_id)
    {
        return Ok(());
    }
    let admitted = ctx.broker.groups.admit_fetch(&group.group_id, member_id, group.member_epoch);
    admitted.map_err(|error| errors::group(&error).error)
}

fn topics_of_group(fetched: FetchedPartitions) -> Vec<OffsetFetchResponseTopics> {
    let partition = |index, answer: PartitionAnswer| {
        OffsetFetchResponsePartitions::default()
            .with_partition_index(index)
            .with_committed_offset(answer.offset)
            .with_committed_leader_epoch(answer.leader_epoch)
            .with_metadata(Some(answer.metadata))
            .with_error_code(answer.error_code)
    };
    let topic = |name: &str, partitions| {
        OffsetFetchResponseTopics::default().with_name(wire(name).into()).with_partitions(partitions)
    };
    by_topic(fetched, partition, topic)
}

fn one_group(request: &OffsetFetchRequest, ctx: &Context<'_>) -> Reply<OffsetFetchResponse> {
    let version = ctx.api_version;
    let flat = |topics: &Vec<OffsetFetchRequestTopic>| -> Asked {
        topics.iter().flat_map(|topic| asked(&topic.name, &topic.partition_indexes)).collect()
    };
    let wanted = request.topics.as_ref().map(flat);
    let limit = Arc::new(Mutex::new(ResponseLimit::new(ctx)));
    let outcome = fetch(ctx, &owned(&request.group_id), wanted.clone(), request.require_stable, limit);
    reply(outcome, move |answer| match answer {
        Ok(fetched) => OffsetFetchResponse::default().with_topics(topics(fetched, version, 0)),
        Err(error) => {
            let code = error.code();
            if version >= TOP_LEVEL_ERROR_SINCE {
                return OffsetFetchResponse::default().with_error_code(code);
            }
            let missing = |TopicPartition { topic, partition }| (topic, partition, Ok(FetchedOffset::Missing));
            let nothing = wanted.unwrap_or_default().into_iter().map(missing).collect();
            OffsetFetchResponse::default().with_topics(topics(nothing, version, code))
        }
    })
}

/// `error_code` is that of the whole group, for the version that has no other place for it.
fn topics(fetched: FetchedPartitions, version: i16, error_code: i16) -> Vec<OffsetFetchResponseTopic> {
    let partition = |index, answer: PartitionAnswer| {
        let code = if error_code == 0 { answer.error_code } else { error_code };
        let code = match version {
            0 if code == 0 && answer.offset == -1 => ResponseError::UnknownTopicOrPartition.code(),
            0 => Release::V0_8_1.code(code),
            1 => Release::V0_9.code(code),
            _ => code,
        };
        OffsetFetchResponsePartition::default()
            .with_partition_index(index)
            .with_committed_offset(answer.offset)
            .with_committed_leader_epoch(if version >= LEADER_EPOCH_SINCE { answer.leader_epoch } else { -1 })
            .with_metadata(Some(answer.metadata))
            .with_error_code(code)
    };
    let topic = |name: &str, partitions| {
        OffsetFetchResponseTopic::default().with_name(wire(name).into()).with_partitions(partitions)
    };
    by_topic(fetched, partition, topic)
}

fn asked<'a>(topic: &StrBytes, partitions: &'a [i32]) -> impl Iterator<Item = TopicPartition> + use<'a> {
    let topic = owned(topic);
    partitions.iter().map(move |partition| TopicPartition::new(topic.clone(), *partition))
}

fn fetch(
    ctx: &Context<'_>,
    group: &Arc<str>,
    wanted: Option<Asked>,
    require_stable: bool,
    limit: Arc<Mutex<ResponseLimit>>,
) -> Outcome<Result<FetchedPartitions, ResponseError>> {
    if let Err(denied) = ctx.check(Operation::Describe, ResourceType::Group, group) {
        return Outcome::Now(Err(denied.error));
    }
    let is_all = wanted.is_none();
    let (wanted, denied) = wanted.map(|wanted| sort_out(ctx, wanted)).unzip();
    let viewer = ctx.viewer();
    look_up(ctx, group, wanted, require_stable).map(move |answer| {
        let fetched = answer.map_err(|error| errors::group(&error).error)?.into_iter();
        let seen = fetched.filter(|(topic, ..)| !is_all || viewer.sees_topic(topic));
        let allowed = seen.map(|(topic, index, offset)| (topic, index, Ok(offset)));
        let denied = denied.unwrap_or_default().into_iter();
        let denied = denied.map(|it| (it.topic, it.partition, Err(ResponseError::TopicAuthorizationFailed)));
        let all: FetchedPartitions = allowed.chain(denied).collect();
        limit.lock().take(response_bytes(&all)).map_err(|too_large| too_large.consumer_error())?;
        Ok(all)
    })
}

/// The size of the offsets in a response, before their metadata is copied into it.
fn response_bytes(offsets: &FetchedPartitions) -> usize {
    let names: usize = offsets.chunk_by(|a, b| a.0 == b.0).map(|topic| topic[0].0.len()).sum();
    let partitions = offsets.iter().map(|(.., offset)| match offset {
        Ok(FetchedOffset::Committed(value)) => PARTITION_BYTES + value.metadata.len(),
        _ => PARTITION_BYTES,
    });
    names + partitions.sum::<usize>()
}

/// Those whose topics the client may describe, and the others.
fn sort_out(ctx: &Context<'_>, wanted: Asked) -> (Asked, Asked) {
    if ctx.broker.authorizer.is_none() {
        return (wanted, Asked::new());
    }
    let (mut allowed, mut denied) = (Asked::new(), Asked::new());
    for of_topic in wanted.chunk_by(|one, other| one.topic == other.topic) {
        let topic = of_topic.first().map_or("", |first| &first.topic);
        let is_allowed = ctx.is_allowed(Operation::Describe, ResourceType::Topic, topic);
        let place = if is_allowed { &mut allowed } else { &mut denied };
        place.extend_from_slice(of_topic);
    }
    (allowed, denied)
}

fn look_up(
    ctx: &Context<'_>,
    group: &Arc<str>,
    wanted: Option<Asked>,
    require_stable: bool,
) -> Outcome<Result<Fetched, GroupError>> {
    if group_relay::is_needed(ctx, group) {
        // No FindCoordinator has created the offsets topic. If this fails, the relayed request times out.
        let _ = ensure_open(ctx);
        return Outcome::Later(Box::pin(relay(ctx.broker.clone(), group.clone(), wanted.unwrap_or_default())));
    }
    if !ctx.broker.groups.is_unconfirmed(group) && !undeletion::may_be_pending(ctx.broker, group, wanted.as_deref()) {
        return read(ctx.broker, group, wanted, require_stable);
    }
    let (broker, group) = (ctx.broker.clone(), group.clone());
    Outcome::Later(Box::pin(async move {
        confirm_leadership::coordinator(&broker, &group).await;
        if undeletion::may_be_pending(&broker, &group, wanted.as_deref()) {
            undeletion::confirm(&broker, &group, wanted.as_deref()).await?;
        }
        read(&broker, &group, wanted, require_stable).wait().await
    }))
}

/// Reads the offsets from the coordinator.
async fn relay(broker: Arc<Broker>, group: Arc<str>, wanted: Asked) -> Result<Fetched, GroupError> {
    fn codes(response: &OffsetFetchResponse) -> impl Iterator<Item = i16> {
        response.topics.iter().flat_map(|topic| &topic.partitions).map(|partition| partition.error_code)
    }
    let topic = |partitions: &[TopicPartition]| {
        OffsetFetchRequestTopic::default()
            .with_name(wire(&partitions[0].topic).into())
            .with_partition_indexes(partitions.iter().map(|wanted| wanted.partition).collect())
    };
    let topics = wanted.chunk_by(|a, b| a.topic == b.topic).map(topic).collect();
    let request = OffsetFetchRequest::default().with_group_id(wire(&group).into()).with_topics(Some(topics));
    let is_final = |response: &OffsetFetchResponse| !codes(response).any(group_relay::is_coordinator_error);
    let response = group_relay::call(&broker, &group, &request, is_final).await.ok_or(GroupError::NotCoordinator)?;
    if let Some(code) = codes(&response).find(|code| *code != 0) {
        return Err(GroupError::NotAvailable(format!("the coordinator responded with error code {code}")));
    }
    let mut fetched = Fetched::new();
    for topic in response.topics {
        let name = owned(&topic.name);
        fetched.extend(topic.partitions.into_iter().map(|partition| {
            let value = OffsetValue {
                offset: partition.committed_offset,
                leader_epoch: partition.committed_leader_epoch,
                metadata: partition.metadata.as_ref().map(owned).unwrap_or_default(),
                commit_timestamp_ms: -1,
                expire_timestamp_ms: None,
                topic_id: Uuid::nil(),
            };
            (name.clone(), partition.partition_index, FetchedOffset::Committed(value))
        }));
    }
    Ok(fetched)
}

fn read(
    broker: &Arc<Broker>,
    group: &Arc<str>,
    wanted: Option<Asked>,
    require_stable: bool,
) -> Outcome<Result<Fetched, GroupError>> {
    let now = broker.clone();
    // An offset in a topic that was deleted means nothing in the one that has its name now. Asked when the offsets are
    // there: older metadata might not know the topic of one that was committed just now.
    let replaced = move || {
        let image = now.topics.image();
        move |topic: &str, offset: &FetchedOffset| {
            let FetchedOffset::Committed(value) = offset else { return false };
            value.is_of_another(image.topic(topic).map(|topic| topic.id))
        }
    };
    let Some(wanted) = wanted else {
        return broker.groups.fetch_all(group, require_stable).map(move |answer| {
            let is_replaced = replaced();
            Ok(answer?.into_iter().filter(|(topic, _, offset)| !is_replaced(topic, offset)).collect())
        });
    };
    let wanted = once(wanted, Clone::clone, |_, _| {});
    broker.groups.fetch_offsets(group, &wanted, require_stable).map(move |answer| {
        let is_replaced = replaced();
        let one = |(TopicPartition { topic, partition }, offset): (TopicPartition, FetchedOffset)| {
            let offset = if is_replaced(&topic, &offset) { FetchedOffset::Missing } else { offset };
            (topic, partition, offset)
        };
        Ok(wanted.into_iter().zip(answer?).map(one).collect())
    })
}

struct PartitionAnswer {
    offset: i64,
    leader_epoch: i32,
    metadata: StrBytes,
    error_code: i16,
}

impl From<Result<FetchedOffset, ResponseError>> for PartitionAnswer {
    fn from(fetched: Result<FetchedOffset, ResponseError>) -> PartitionAnswer {
        let none = |error_code| PartitionAnswer { offset: -1, leader_epoch: -1, metadata: StrBytes::new(), error_code };
        match fetched {
            Ok(FetchedOffset::Committed(value)) => PartitionAnswer {
                offset: value.offset,
                leader_epoch: value.leader_epoch,
                metadata: wire(&value.metadata),
                error_code: 0,
            },
            Ok(FetchedOffset::Missing) => none(0),
            Ok(FetchedOffset::Unstable) => none(ResponseError::UnstableOffsetCommit.code()),
            Err(denied) => none(denied.code()),
        }
    }
}

/// Neighbours of one topic share its entry.
fn by_topic<P, T>(
    fetched: FetchedPartitions,
    partition: impl Fn(i32, PartitionAnswer) -> P,
    topic: impl Fn(&str, Vec<P>) -> T,
) -> Vec<T> {
    let mut topics = Vec::new();
    let mut current: Option<(Arc<str>, Vec<P>)> = None;
    for (name, index, offset) in fetched {
        let answer = partition(index, offset.into());
        match &mut current {
            Some((open, partitions)) if *open == name => partitions.push(answer),
            _ => {
                if let Some((done, partitions)) = current.replace((name, vec![answer])) {
                    topics.push(topic(&done, partitions));
                }
            }
        }
    }
    topics.extend(current.map(|(done, partitions)| topic(&done, partitions)));
    topics
}
