//! ListOffsets, 0 to 11: the offset of a point in time, or of an end of the log.
//!
//! Version notes: 2 adds the isolation level, 4 leader epochs, 7 the largest timestamp (-3), 8 the local log start (-4),
//! 9 the end of tiered storage (-5), 10 a timeout for tiered storage, 11 the earliest offset that awaits upload to it (-6).
//! Lookups by time, including -3, search the local segments and then the object store.
//!
//! Version 0 returns a list instead: the segment boundaries up to that time, newest first, by the files' modification times.
//!
//! An offset that is looked for and not found is -1 with timestamp -1 and no error. Applications then seek to the end, so only
//! a leader that is sure of its leadership responds with that to a lookup by time.
//!
//! Other brokers add [`fields::WANTS_RECORD_TIMES`] to a partition, for the lag of their groups in seconds. It reads
//! batches outside the fetch quota, so it is ignored without CLUSTER_ACTION on the cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use jackdaw_broker_core::limits;
use jackdaw_protocol::extensions::fields::{self, Extended};
use jackdaw_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use jackdaw_protocol::messages::list_offsets_response::{ListOffsetsPartitionResponse, ListOffsetsTopicResponse};
use jackdaw_protocol::messages::{ListOffsetsRequest, ListOffsetsResponse, ResponseError, TopicName};
use jackdaw_security::acl::{Operation, ResourceType};
use jackdaw_storage::TimestampOffset;
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::errors::{self, Release};
use super::{Context, Handler, Reply};
use crate::broker::Broker;
use crate::partition::Partition;
use crate::replication::leader_offsets::{MAX_RECORD_TIMES, record_time, remote_record_time};
use crate::spawn;
use crate::tiering::reads::{Lookup, TieredReads, has_remote_records, is_remote};

const LATEST: i64 = -1;
const EARLIEST: i64 = -2;
const MAX_TIMESTAMP: i64 = -3;
const EARLIEST_LOCAL: i64 = -4;
const LATEST_TIERED: i64 = -5;
const EARLIEST_PENDING_UPLOAD: i64 = -6;

const CONSUMER: i32 = -1;
/// The replica id of tools that compare replicas.
const DEBUGGING: i32 = -2;
const READ_COMMITTED: i8 = 1;
const STORAGE_ERROR_SINCE: i16 = 3;
const LEADER_EPOCH_SINCE: i16 = 4;
const OFFSET_NOT_AVAILABLE_SINCE: i16 = 5;
const UNKNOWN: i64 = -1;
const LEADERSHIP_POLL: Duration = Duration::from_millis(10);

/// What a request means by "latest".
#[derive(Clone, Copy)]
enum Visible {
    /// Committed transactions only.
    Stable,
    HighWatermark,
    /// Followers see the leader's whole log.
    LogEnd,
    /// Tools see the whole log, of a follower too.
    ReplicaEnd,
}

impl Visible {
    fn end(self, partition: &Partition) -> i64 {
        let log = partition.log();
        match self {
            Visible::Stable => log.last_stable_offset(),
            Visible::HighWatermark => log.high_watermark(),
            Visible::LogEnd | Visible::ReplicaEnd => log.log_end_offset(),
        }
    }
}

/// The result of a lookup.
enum Found {
    Offset(Option<TimestampOffset>),
    /// For version 0.
    Boundaries(Vec<i64>),
}

/// A lookup that may wait for the disk.
struct Search {
    topic: TopicName,
    partition: Arc<Partition>,
    request: ListOffsetsPartition,
    /// The offsets whose record times are requested.
    timed_offsets: Option<Vec<i64>>,
}

impl Search {
    async fn finish(
        self,
        mut result: Result<Found, ResponseError>,
        times: Option<Vec<i64>>,
        (visible, version): (Visible, i16),
        (broker, deadline): (&Broker, Instant),
    ) -> (TopicName, ListOffsetsPartitionResponse) {
        if let (Ok(Found::Offset(found)), 0.. | MAX_TIMESTAMP) = (&mut result, self.request.timestamp) {
            // A record that the client cannot fetch yet is not found.
            *found = found.filter(|found| found.offset < visible.end(&self.partition));
            let is_for_consumer = matches!(visible, Visible::Stable | Visible::HighWatermark);
            if found.is_none() && is_for_consumer && !is_current_leader(broker, &self.partition, deadline).await {
                result = Err(offset_not_available(version));
            }
        }
        (self.topic, response(&self.request, result, version).with_field(fields::RECORD_TIMES, times))
    }
}

/// Whether no other leader can have later records. A healthy leader lacks the proof only briefly, so this waits for it.
async fn is_current_leader(broker: &Broker, partition: &Partition, deadline: Instant) -> bool {
    if partition.leads_others() && !partition.dir_handle().is_available() {
        return false;
    }
    let confirmation = async {
        if !partition.knows_end() {
            broker.lifecycle.hurry();
        }
        while !partition.knows_end() {
            sleep(LEADERSHIP_POLL).await;
        }
    };
    // The active controller's node gets no proof from its heartbeats. If it was paused, it has noticed that by the deadline.
    timeout_at(deadline, confirmation).await.is_ok() || (broker.cluster.is_active_controller() && partition.is_leader())
}

fn offset_not_available(version: i16) -> ResponseError {
    match version {
        OFFSET_NOT_AVAILABLE_SINCE.. => ResponseError::OffsetNotAvailable,
        _ => ResponseError::LeaderNotAvailable,
    }
}

/// The responses by topic and partition.
type Responses = BTreeMap<TopicName, BTreeMap<i32, ListOffsetsPartitionResponse>>;

impl Handler for ListOffsetsRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<ListOffsetsResponse> {
        if self.has_field(fields::WANTS_COMMITTED_ENDS) {
            // After any response, the crashed broker would conclude that this one has no further records, and might lead without
            // them. Without a response, it waits as for a broker that is down.
            return Reply::Close("the sender runs 0.1.0, which is too old for a rolling upgrade: upgrade it".into());
        }
        let visible = match (self.replica_id.0, self.isolation_level) {
            (CONSUMER, READ_COMMITTED) => Visible::Stable,
            (CONSUMER, _) => Visible::HighWatermark,
            (DEBUGGING, _) => Visible::ReplicaEnd,
            _ => Visible::LogEnd,
        };
        let (version, mut searches) = (ctx.api_version, Vec::new());
        let mut responses = respond_from_memory(self.topics, visible, ctx, &mut searches);
        if searches.is_empty() {
            return Reply::Now(assemble(responses));
        }
        let now_ms = ctx.broker.clock.now_ms();
        // Versions below 10 have no timeout.
        let timeout_ms = u64::try_from(self.timeout_ms).ok().filter(|ms| *ms > 0);
        let within = Duration::from_millis(timeout_ms.unwrap_or(ctx.broker.config().remote.list_offsets_timeout_ms));
        let broker = ctx.broker.clone();
        let searching = spawn::task(async move {
            let (mut found, mut remote, mut times_left) =
                (Vec::with_capacity(searches.len()), Vec::new(), MAX_RECORD_TIMES);
            let tiered = &*broker.cold_reads.tiered;
            let (client, leadership) = ((visible, version), (&*broker, sleep(limits::FOLLOWERS_ASK_WITHIN).deadline()));
            for mut search in searches {
                let Search { partition, request, timed_offsets, .. } = &mut search;
                // The leader may have changed while the lookup was queued.
                let local = || {
                    check(partition, request, visible, version)
                        .and_then(|()| look_up(partition, request, visible, version, now_ms))
                };
                let local = partition.on_disk_thread(local).await;
                let mut times = None;
                if let Some(offsets) = timed_offsets.as_mut().filter(|_| local.is_ok()) {
                    offsets.truncate(times_left);
                    times_left -= offsets.len();
                    times = Some(record_times(partition, offsets).await);
                }
                match local {
                    Ok(local) if has_remote_records(partition) => remote.push(async move {
                        let result = timeout(within, search_remote(tiered, &search, local)).await;
                        if let Some(times) = &mut times {
                            remote_record_times(tiered, &search, times).await;
                        }
                        search
                            .finish(result.unwrap_or(Err(ResponseError::RequestTimedOut)), times, client, leadership)
                            .await
                    }),
                    local => found.push(search.finish(local, times, client, leadership).await),
                }
            }
            // All at once, so that the store's latency counts once. Its cache bounds their memory.
            found.extend(join_all(remote).await);
            found
        });
        Reply::later(async move {
            for (topic, found) in searching.await.unwrap_or_default() {
                responses.entry(topic).or_default().insert(found.partition_index, found);
            }
            assemble(responses)
        })
    }
}

/// Responds for all partitions that need no disk. The others are added to `searches`, and have an error until they are done.
fn respond_from_memory(
    topics: Vec<ListOffsetsTopic>,
    visible: Visible,
    ctx: &Context<'_>,
    searches: &mut Vec<Search>,
) -> Responses {
    let mut duplicates = BTreeSet::new();
    let (mut answers, version, now_ms) = (Responses::new(), ctx.api_version, ctx.broker.clock.now_ms());
    for topic in topics {
        let answers = answers.entry(topic.name.clone()).or_default();
        let allowed = ctx.check(Operation::Describe, ResourceType::Topic, &topic.name).map_err(|denied| denied.error);
        for asked in topic.partitions {
            let is_duplicate = answers.contains_key(&asked.partition_index);
            // Version 0 tolerates duplicates; the first one counts.
            if version == 0 && is_duplicate {
                continue;
            }
            let mut deleted_end = None;
            let result = if let Err(denied) = allowed {
                Err(denied)
            } else if is_duplicate {
                duplicates.insert((topic.name.clone(), asked.partition_index));
                Err(ResponseError::InvalidRequest)
            } else {
                find(&topic.name, &asked, ctx).and_then(|partition| {
                    check(&partition, &asked, visible, ctx.api_version)?;
                    if asked.has_field(fields::WANTS_DELETED_END) {
                        deleted_end = Some(partition.retention_history().deleted_end());
                    }
                    let is_timed = asked.has_field(fields::WANTS_RECORD_TIMES)
                        && ctx.check_cluster(Operation::ClusterAction).is_ok();
                    let timed_offsets = if is_timed { asked.field(fields::WANTS_RECORD_TIMES) } else { None };
                    if timed_offsets.is_none() && !needs_disk(&partition, asked.timestamp) {
                        return look_up(&partition, &asked, visible, version, now_ms);
                    }
                    searches.push(Search {
                        topic: topic.name.clone(),
                        partition,
                        request: asked.clone(),
                        timed_offsets,
                    });
                    Err(errors::PLACEHOLDER)
                })
            };
            let response = response(&asked, result, ctx.api_version).with_field(fields::DELETED_END, deleted_end);
            answers.insert(asked.partition_index, response);
        }
    }
    searches.retain(|it| !duplicates.contains(&(it.topic.clone(), it.request.partition_index)));
    answers
}

/// Extends the result of a lookup by time to the object store.
async fn search_remote(
    tiered: &TieredReads,
    Search { partition, request, .. }: &Search,
    local: Found,
) -> Result<Found, ResponseError> {
    let extend = |lookup, local| async move {
        tiered.extend(partition, lookup, local).await.map_err(|_| ResponseError::KafkaStorageError)
    };
    match (local, request.timestamp) {
        (Found::Offset(local), MAX_TIMESTAMP) => extend(Lookup::MaxTimestamp, local).await.map(Found::Offset),
        (Found::Offset(local), time_ms @ 0..) => extend(Lookup::Time(time_ms), local).await.map(Found::Offset),
        (Found::Boundaries(local), time_ms @ 0..) if local.is_empty() => {
            let Some(newest) = extend(Lookup::WrittenBy(time_ms), None).await? else {
                return Ok(Found::Boundaries(local));
            };
            let older = Some(partition.log().log_start_offset()).filter(|start| *start < newest.offset);
            let count = usize::try_from(request.max_num_offsets).unwrap_or(0);
            Ok(Found::Boundaries(std::iter::once(newest.offset).chain(older).take(count).collect()))
        }
        (local, _) => Ok(local),
    }
}

/// Each lookup is a job of its own, so that other work for the disk gets its turn.
async fn record_times(partition: &Partition, offsets: &[i64]) -> Vec<i64> {
    let mut times = Vec::with_capacity(offsets.len());
    for &offset in offsets {
        times.push(partition.on_disk_thread(|| record_time(partition, offset)).await);
    }
    times
}

/// Sets the times of the offsets that are only in the object store.
async fn remote_record_times(tiered: &TieredReads, search: &Search, times: &mut [i64]) {
    let mut lookups = Vec::new();
    for (&offset, time) in search.timed_offsets.iter().flatten().zip(times) {
        if is_remote(&search.partition, offset) {
            lookups.push(async move { *time = remote_record_time(tiered, &search.partition, offset).await });
        }
    }
    join_all(lookups).await;
}

fn assemble(responses: Responses) -> ListOffsetsResponse {
    let topic = |(name, partitions): (_, BTreeMap<_, _>)| {
        ListOffsetsTopicResponse::default().with_name(name).with_partitions(partitions.into_values().collect())
    };
    ListOffsetsResponse::default().with_topics(responses.into_iter().map(topic).collect())
}

fn needs_disk(partition: &Partition, timestamp: i64) -> bool {
    match timestamp {
        0.. | MAX_TIMESTAMP => true,
        // Their leader epoch is read under the append lock.
        EARLIEST | EARLIEST_LOCAL | EARLIEST_PENDING_UPLOAD => partition.is_stalled(),
        LATEST => partition.mirror().is_read_only() && partition.is_stalled(),
        _ => false,
    }
}

fn find(topic: &str, asked: &ListOffsetsPartition, ctx: &Context<'_>) -> Result<Arc<Partition>, ResponseError> {
    if ctx.api_version > 0 && !is_known(asked.timestamp, ctx.api_version) {
        return Err(ResponseError::UnsupportedVersion);
    }
    ctx.broker.topics.find(topic, asked.partition_index).map_err(errors::find)
}

/// Checks that this replica may respond, and knows the offsets that the request needs.
fn check(
    partition: &Partition,
    asked: &ListOffsetsPartition,
    visible: Visible,
    version: i16,
) -> Result<(), ResponseError> {
    let not_served = |error| errors::not_served(&error);
    if matches!(visible, Visible::ReplicaEnd) {
        return partition.check_replica(asked.current_leader_epoch).map_err(not_served);
    }
    partition.check_leader(asked.current_leader_epoch).map_err(not_served)?;
    let is_early = matches!(asked.timestamp, EARLIEST | EARLIEST_LOCAL | LATEST_TIERED | EARLIEST_PENDING_UPLOAD);
    if !is_early && !matches!(visible, Visible::LogEnd) {
        partition.check_high_watermark().map_err(|error| match not_served(error) {
            ResponseError::OffsetNotAvailable => offset_not_available(version),
            code => code,
        })?;
    }
    Ok(())
}

fn look_up(
    partition: &Partition,
    request: &ListOffsetsPartition,
    visible: Visible,
    version: i16,
    now_ms: i64,
) -> Result<Found, ResponseError> {
    let end = visible.end(partition);
    match version {
        0 => boundaries(partition, request, end, now_ms).map(Found::Boundaries),
        _ if request.timestamp >= 0 && request.has_field(fields::BY_ARRIVAL) => {
            first_retained(partition, request.timestamp, end).map(Found::Offset)
        }
        _ => offset(partition, request.timestamp, end).map(Found::Offset),
    }
}

/// The first local record whose retention counts from `time_ms` or later.
fn first_retained(partition: &Partition, time_ms: i64, end: i64) -> Result<Option<TimestampOffset>, ResponseError> {
    let by_timestamp = offset(partition, time_ms, end)?;
    if !partition.with_config(|config| config.retention_from_arrival) {
        return Ok(by_timestamp);
    }
    let by_arrival = partition.log().first_arrived_since(time_ms).map_err(|error| errors::storage(&error).error)?;
    let by_arrival = by_arrival.map(|offset| TimestampOffset { offset, timestamp: UNKNOWN, leader_epoch: -1 });
    Ok(by_timestamp.into_iter().chain(by_arrival).min_by_key(|found| found.offset))
}

/// The segment boundaries up to the requested time, descending. `end` replaces those that the client cannot fetch yet.
fn boundaries(
    partition: &Partition,
    request: &ListOffsetsPartition,
    end: i64,
    now_ms: i64,
) -> Result<Vec<i64>, ResponseError> {
    let log = partition.log();
    let newest = match request.timestamp {
        LATEST => Some(end),
        EARLIEST => Some(log.log_start_offset()),
        ..0 => None,
        time_ms if time_ms >= now_ms => Some(end),
        time_ms => log.last_segment_modified_by(time_ms).map_err(|error| errors::storage(&error).error)?,
    };
    let Some(newest) = newest.map(|offset| offset.min(end)) else { return Ok(Vec::new()) };
    let count = usize::try_from(request.max_num_offsets).unwrap_or(0);
    let older = if count > 1 { log.segment_boundaries() } else { Vec::new() };
    // The tiered records count as one segment.
    let tiered = has_remote_records(partition).then(|| log.log_start_offset());
    let older = older.into_iter().rev().chain(tiered).filter(|offset| *offset < newest);
    Ok(std::iter::once(newest).chain(older).take(count).collect())
}

fn offset(partition: &Partition, timestamp: i64, end: i64) -> Result<Option<TimestampOffset>, ResponseError> {
    let log = partition.log();
    let at = |offset, leader_epoch| TimestampOffset { offset, timestamp: UNKNOWN, leader_epoch };
    let head = || partition.tier().head().filter(|head| !head.is_empty());
    let first_at = |offset| {
        // The first record of an empty log will have the current epoch, unless it comes from a source.
        let none = if offset == log.log_end_offset() && !partition.mirror().is_read_only() {
            partition.leader_epoch()
        } else {
            -1
        };
        Ok(Some(at(offset, log.epoch_at(offset).unwrap_or(none))))
    };
    let found = match timestamp {
        // A mirror's next records have the source's epochs. Clients stop committing if those are below the epoch given here.
        LATEST if partition.mirror().is_read_only() => return Ok(Some(at(end, log.epoch_at(end - 1).unwrap_or(-1)))),
        LATEST => return Ok(Some(at(end, partition.leader_epoch()))),
        EARLIEST => return first_at(log.log_start_offset()),
        EARLIEST_LOCAL => return first_at(log.local_start_offset()),
        LATEST_TIERED => {
            return Ok(Some(head().map_or(at(UNKNOWN, -1), |head| at(head.end - 1, head.last_epoch))));
        }
        EARLIEST_PENDING_UPLOAD if partition.with_config(|config| config.remote.enabled) => {
            return first_at(head().map_or(0, |head| head.end).max(log.log_start_offset()));
        }
        EARLIEST_PENDING_UPLOAD => return Ok(Some(at(UNKNOWN, -1))),
        MAX_TIMESTAMP => log.max_timestamp(),
        timestamp => log.offset_for_timestamp(timestamp),
    };
    found.map_err(|error| errors::storage(&error).error)
}

/// Whether this version knows the special timestamp; times are known always.
fn is_known(timestamp: i64, version: i16) -> bool {
    match timestamp {
        0.. | LATEST | EARLIEST => true,
        MAX_TIMESTAMP => version >= 7,
        EARLIEST_LOCAL => version >= 8,
        LATEST_TIERED => version >= 9,
        EARLIEST_PENDING_UPLOAD => version >= 11,
        _ => false,
    }
}

fn response(
    asked: &ListOffsetsPartition,
    result: Result<Found, ResponseError>,
    version: i16,
) -> ListOffsetsPartitionResponse {
    let response = ListOffsetsPartitionResponse::default()
        .with_partition_index(asked.partition_index)
        .with_timestamp(UNKNOWN)
        .with_offset(UNKNOWN);
    match result {
        // Clients before Kafka 1.0 do not know the code; after this one they refresh their metadata and retry.
        Err(ResponseError::KafkaStorageError) if version < STORAGE_ERROR_SINCE => {
            response.with_error_code(ResponseError::NotLeaderOrFollower.code())
        }
        Err(error) if version == 0 => response.with_error_code(Release::V0_8_1.code(error.code())),
        Err(error) => response.with_error_code(error.code()),
        Ok(Found::Boundaries(offsets)) => response.with_old_style_offsets(offsets),
        Ok(Found::Offset(None)) => response,
        Ok(Found::Offset(Some(found))) => response
            .with_timestamp(found.timestamp)
            .with_offset(found.offset)
            .with_leader_epoch(if version >= LEADER_EPOCH_SINCE { found.leader_epoch } else { -1 }),
    }
}

#[cfg(test)]
mod tests;
