//! ShareFetch, 1 and 2: acknowledges records of a share group, and acquires more.
//!
//! Version 2 adds the acquire mode (KIP-1206) and renews locks (KIP-1222).
//!
//! Acknowledgements take effect at once. Records are acquired last, in the round that responds: after those
//! acknowledgements are stored, and after the quota has admitted them. So a fetch that is dropped, or whose session has
//! moved on, acquires nothing.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use jackdaw_broker_core::share::partition::{AckBatch, Acquired, Demand};
use jackdaw_broker_core::share::session::{FINAL_EPOCH, INITIAL_EPOCH};
use jackdaw_protocol::messages::share_fetch_response::{
    AcquiredRecords, LeaderIdAndEpoch, NodeEndpoint, PartitionData, ShareFetchableTopicResponse,
};
use jackdaw_protocol::messages::{Encodable, ResponseError, ShareFetchRequest, ShareFetchResponse};
use jackdaw_protocol::produce::Node;
use jackdaw_protocol::splice::Parts;
use jackdaw_security::acl::Operation;
use tokio::sync::Notify;
use tokio::time::sleep;
use uuid::Uuid;

use super::errors::Failure;
use super::shared::share_session::{self, Member, Results, Status};
use super::shared::throttle::{self, FetchQuota};
use super::shared::topic_failures;
use super::{ConnectionInfo, Context, Handler, Reply};
use crate::broker::Broker;
use crate::clients::racks;
use crate::net::Outgoing;
use crate::partition::traffic::{Cause, Flow};
use crate::share;
use crate::share::leader::partition::{Admission, Attachment, SessionEnd, ShareError, Visit, Wanted};
use crate::share::leader::session::SessionState;
use crate::share::leader::turns::PartitionId;
use crate::share::partition_task;

const BATCH_OPTIMIZED: i8 = 0;
const RECORD_LIMIT: i8 = 1;
/// By how many partitions a session may exceed those of the cluster, for topics that were just created or deleted.
const SPARE_PARTITIONS: usize = 1000;

impl Handler for ShareFetchRequest {
    const ASKS_QUOTAS: bool = true;

    fn handle(self, ctx: &Context<'_>) -> Reply<ShareFetchResponse> {
        let max_wait = Duration::from_millis(u64::try_from(self.max_wait_ms).unwrap_or(0));
        let mut fetch = match Fetch::begin(self, ctx) {
            Ok(fetch) => fetch,
            Err(failure) => return reject(failure, max_wait, ctx),
        };
        if !fetch.results.awaits_writes() && (fetch.round(max_wait.is_zero()) == Round::Respond || max_wait.is_zero()) {
            return Reply::Now(fetch.respond());
        }
        let deadline = sleep(max_wait);
        Reply::later(async move {
            fetch.results.wait_for_writes().await;
            fetch.wait(deadline, max_wait.is_zero()).await;
            fetch.respond()
        })
    }

    /// The records stay slices of their segments.
    fn encode(
        response: ShareFetchResponse,
        correlation_id: i32,
        version: i16,
        out: &mut Outgoing,
    ) -> Result<(), String> {
        let partitions = response.responses.iter().flat_map(|topic| &topic.partitions);
        let mut parts = Parts::with_records(partitions.filter_map(|partition| partition.records.clone()));
        response
            .encode(&mut parts, version)
            .map_err(|error| format!("cannot encode the response in version {version}: {error}"))?;
        // Small slices were copied.
        let partitions = response.responses.iter().flat_map(|topic| &topic.partitions);
        let mut records = partitions.filter_map(|partition| partition.records.as_deref());
        records.try_for_each(jackdaw_storage::check_records).map_err(|error| error.to_string())?;
        let (parts, len) = parts.into_parts();
        // Copied records count as unread only if nothing else refers to them.
        drop(response);
        out.frame_of_parts(correlation_id, true, parts, len);
        Ok(())
    }
}

fn reject(failure: Failure, max_wait: Duration, ctx: &Context<'_>) -> Reply<ShareFetchResponse> {
    let is_limit = failure.error == ResponseError::ShareSessionLimitReached;
    let Status { code, message } = failure.into();
    let response = ShareFetchResponse::default()
        .with_throttle_time_ms(throttle::of_request(ctx))
        .with_error_code(code)
        .with_error_message(message);
    if !is_limit {
        return Reply::Now(response);
    }
    ctx.broker.share_leader.log_limit(ctx.broker.clock.coarse_ms());
    // Clients retry at once, so the response takes the request's wait time.
    let (broker, deadline) = (ctx.broker.clone(), sleep(max_wait));
    Reply::later(async move {
        let _ = tokio::time::timeout_at(deadline.deadline(), broker.connections.stopping()).await;
        response
    })
}

fn validate(request: &ShareFetchRequest) -> Result<(), Failure> {
    let mut partitions = request.topics.iter().flat_map(|topic| &topic.partitions);
    let limits = [request.max_bytes, request.min_bytes, request.max_records, request.max_wait_ms];
    let message = if request.share_session_epoch == INITIAL_EPOCH
        && partitions.any(|partition| !partition.acknowledgement_batches.is_empty())
    {
        "A request that opens a share session cannot acknowledge records."
    } else if request.is_renew_ack && limits != [0; 4] {
        "With IsRenewAck, MaxBytes, MinBytes, MaxRecords and MaxWaitMs must be 0."
    } else if ![BATCH_OPTIMIZED, RECORD_LIMIT].contains(&request.share_acquire_mode) {
        "ShareAcquireMode must be 0 (batch_optimized) or 1 (record_limit)."
    } else {
        return share_session::check_distinct(request.topics.iter().flat_map(|topic| {
            let acknowledged = topic.partitions.iter().filter(|it| !it.acknowledgement_batches.is_empty());
            acknowledged.map(|partition| (topic.topic_id, partition.partition_index))
        }));
    };
    Err(Failure::with(ResponseError::InvalidRequest, message))
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Round {
    Respond,
    Wait,
    /// A partition skipped offsets, and may have records after them.
    Repeat,
}

/// One ShareFetch in progress. It holds no slice of the request.
struct Fetch {
    broker: Arc<Broker>,
    connection: Arc<ConnectionInfo>,
    api_key: i16,
    member: Member,
    /// Its number among the fetches of the session.
    number: u64,
    demand: Demand,
    min_bytes: usize,
    max_bytes: usize,
    quota: Option<FetchQuota>,
    results: Results,
    /// The size of the acquired batches.
    bytes: usize,
    throttle_time_ms: i32,
}

/// Passes on the session's turns when a fetch stops waiting, also if it is dropped.
struct Waiting<'a>(&'a mut Fetch);

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.0.member.session.lock().stop_waiting(self.0.number);
    }
}

impl Fetch {
    /// Updates the session and applies the acknowledgements.
    fn begin(request: ShareFetchRequest, ctx: &Context<'_>) -> Result<Fetch, Failure> {
        let (broker, epoch) = (ctx.broker, request.share_session_epoch);
        let count = request.topics.iter().map(|topic| topic.partitions.len()).sum();
        let key = share_session::authorize(ctx, request.group_id.as_ref(), request.member_id.as_ref(), count)?;
        validate(&request)?;
        let member = Member::enter(ctx, key, epoch)?;
        let (mut results, mut added) = (Results::default(), Vec::with_capacity(count));
        for topic in request.topics {
            for partition in topic.partitions {
                let (id, batches) = ((topic.topic_id, partition.partition_index), partition.acknowledgement_batches);
                let batches: Vec<_> = batches
                    .into_iter()
                    .map(|it| AckBatch { first: it.first_offset, last: it.last_offset, types: it.acknowledge_types })
                    .collect();
                added.push(id);
                results.entry(id);
                if !batches.is_empty() {
                    results.acknowledge(ctx, &member, id, &batches, request.is_renew_ack);
                }
            }
        }
        let forgotten = request.forgotten_topics_data.iter();
        let forgotten = forgotten.flat_map(|topic| topic.partitions.iter().map(|index| (topic.topic_id, *index)));
        let number = update_session(broker, &member, epoch, &added, forgotten.collect())?;
        let quota = FetchQuota::of(ctx, false);
        let max_bytes = usize::try_from(request.max_bytes).unwrap_or(0).min(broker.config().fetch_max_bytes);
        let max_bytes = quota.as_ref().map_or(max_bytes, |quota| max_bytes.min(quota.most_bytes(broker)));
        let demand = Demand {
            // Unlike a Fetch, a request for no bytes gets no first batch.
            max_records: if request.max_bytes > 0 { request.max_records.into() } else { 0 },
            batch_size: if request.batch_size > 0 { request.batch_size.into() } else { i64::MAX },
            is_exact: request.share_acquire_mode == RECORD_LIMIT,
        };
        Ok(Fetch {
            broker: broker.clone(),
            connection: ctx.connection.clone(),
            api_key: ctx.api_key,
            member,
            number,
            demand,
            min_bytes: usize::try_from(request.min_bytes).unwrap_or(0).min(max_bytes),
            max_bytes,
            quota,
            results,
            bytes: 0,
            throttle_time_ms: 0,
        })
    }

    /// Runs rounds until one responds. `is_last` is for a request without a wait time.
    async fn wait(&mut self, deadline: impl Future<Output = ()>, mut is_last: bool) {
        let (broker, wakeup) = (self.broker.clone(), Arc::new(Notify::new()));
        self.member.session.lock().start_waiting(self.number, &wakeup);
        let waiting = Waiting(self);
        let (mut deadline, mut stopping) = (pin!(deadline), pin!(broker.connections.stopping()));
        loop {
            let round = waiting.0.round(is_last);
            if round == Round::Respond || is_last {
                return;
            }
            is_last = tokio::select! {
                () = wakeup.notified() => false,
                () = tokio::task::yield_now(), if round == Round::Repeat => false,
                () = &mut deadline => true,
                () = &mut stopping => return,
            };
            let fetch = &mut *waiting.0;
            let group = &fetch.member.key.group;
            fetch.member.settings = share::leader::settings(&broker.config(), &broker.topics.glance().image, group);
        }
    }

    /// Visits the pending partitions.
    fn round(&mut self, is_last: bool) -> Round {
        let session = self.member.session.clone();
        let mut state = session.lock();
        if !state.may_acquire(self.number) || self.demand.max_records <= 0 || state.partition_count() == 0 {
            return Round::Respond;
        }
        let mut round = Round::Respond;
        if self.min_bytes > 1 && !is_last {
            round = self.visit_pending(&mut state, true, false);
        }
        if round == Round::Respond {
            round = self.visit_pending(&mut state, false, is_last);
        }
        state.pass_turns();
        round
    }

    /// Acquires records, or with `only_measures` returns [`Round::Respond`] if there are enough for `min_bytes`.
    fn visit_pending(&mut self, state: &mut SessionState, only_measures: bool, is_last: bool) -> Round {
        let (mut round, mut measured, mut demand) = (Round::Wait, 0, self.demand);
        let now_ms = share_session::now_ms(&self.broker);
        for _ in 0..state.collect_pending() {
            let Some((id, attachment)) = state.next_pending() else { break };
            // It failed while measuring. A partition with an error must have no records.
            if self.results.has_fetch_error(id) {
                state.keep_pending(id);
                round = Round::Respond;
                continue;
            }
            let wanted = Wanted {
                settings: &self.member.settings,
                demand,
                max_bytes: self.max_bytes.saturating_sub(self.bytes),
                at_least_one: self.bytes == 0,
                may_overtake: is_last,
                now_ms,
                cold_reads: &self.broker.cold_reads,
            };
            let (mut is_enough, mut throttle_time_ms) = (false, 0);
            let visit = self.visit(id, attachment, &wanted, |bytes, is_full| {
                if only_measures {
                    measured += bytes;
                    is_enough = is_full || measured >= self.min_bytes;
                    return Admission::Wait;
                }
                throttle_time_ms = self.quota.as_ref().map_or(0, |quota| quota.excess_ms(&self.broker, bytes));
                if throttle_time_ms > 0 { Admission::Decline } else { Admission::Acquire }
            });
            if !matches!(visit, Ok(Visit::Queued)) {
                state.keep_pending(id);
            }
            match visit {
                Ok(Visit::Acquired(records, acquired)) => {
                    demand.max_records -= acquired.iter().map(|range| range.last - range.first + 1).sum::<i64>();
                    self.bytes += records.len();
                    let result = self.results.entry(id);
                    (result.records, result.acquired, round) = (records, acquired, Round::Respond);
                }
                Ok(Visit::Skipped) if round == Round::Wait => round = Round::Repeat,
                Ok(_) => {}
                Err(failure) => {
                    self.results.fail_fetch(id, failure);
                    round = Round::Respond;
                }
            }
            self.throttle_time_ms = throttle_time_ms;
            let is_full = demand.max_records <= 0 || self.bytes >= self.max_bytes.max(1);
            if is_enough || is_full || throttle_time_ms > 0 {
                return Round::Respond;
            }
        }
        round
    }

    /// Authorizes one partition and visits its share partition, which is attached first if necessary.
    fn visit(
        &self,
        id: PartitionId,
        attachment: &mut Option<Attachment>,
        wanted: &Wanted<'_>,
        mut admit: impl FnMut(usize, bool) -> Admission,
    ) -> Result<Visit, Failure> {
        let (broker, inbox) = (&self.broker, &self.member.session.inbox);
        let ctx =
            Context { broker, connection: &self.connection, client_id: None, api_key: self.api_key, api_version: 0 };
        ctx.check_topic_id(Operation::Read, id.0)?;
        // The second attempt follows a share partition that was dropped with its leader epoch.
        for _ in 0..2 {
            if attachment.is_none() {
                let partition = share_session::led_partition(broker, id)?;
                let epoch = partition.leader_epoch();
                let start = |led| partition_task::start(broker.clone(), led, partition);
                let (principal, key) = (self.connection.share_holder(broker), self.member.share_key(id));
                let attached = broker.share_leader.attach(principal.as_deref(), key, epoch, inbox, start);
                if matches!(attached, Err(ShareError::TooManyPartitions)) {
                    broker.share_leader.log_limit(broker.clock.coarse_ms());
                }
                *attachment = Some(attached.map_err(share_session::failure)?);
            }
            match attachment.as_ref().map(|attached| attached.led.visit(inbox, wanted, &mut admit)) {
                Some(Visit::Closed(Some(error))) => {
                    *attachment = None;
                    return Err(share_session::failure(error));
                }
                Some(Visit::Closed(None)) | None => *attachment = None,
                Some(Visit::Failed(error)) => return Err(share_session::failure(error)),
                Some(visit) => return Ok(visit),
            }
        }
        Err(share_session::failure(ShareError::Unloaded))
    }

    fn respond(self) -> ShareFetchResponse {
        let throttle_time_ms = match &self.quota {
            Some(quota) if self.bytes == 0 && self.throttle_time_ms == 0 => quota.excess_ms(&self.broker, 0),
            _ => self.throttle_time_ms,
        };
        let range = |Acquired { first, last, delivery_count }| {
            AcquiredRecords::default()
                .with_first_offset(first)
                .with_last_offset(last)
                .with_delivery_count(delivery_count)
        };
        let (topics, nodes) =
            self.results.into_topics(&self.broker, &self.connection, |index, result, (leader, epoch)| {
                PartitionData::default()
                    .with_partition_index(index)
                    .with_error_code(result.fetch.code)
                    .with_error_message(result.fetch.message)
                    .with_acknowledge_error_code(result.acknowledge.code)
                    .with_acknowledge_error_message(result.acknowledge.message)
                    .with_current_leader(LeaderIdAndEpoch::default().with_leader_id(leader).with_leader_epoch(epoch))
                    .with_records(Some(result.records))
                    .with_acquired_records(result.acquired.into_iter().map(range).collect())
            });
        count_traffic(&self.broker, &topics);
        if self.broker.clients.rack.is_some() {
            count_transfers(&self.broker, &topics);
        }
        let topic =
            |(id, partitions)| ShareFetchableTopicResponse::default().with_topic_id(id).with_partitions(partitions);
        let endpoint = |node: Node| {
            NodeEndpoint::default()
                .with_node_id(node.id.into())
                .with_host(node.host)
                .with_port(node.port)
                .with_rack(node.rack)
        };
        ShareFetchResponse::default()
            .with_throttle_time_ms(throttle_time_ms)
            .with_acquisition_lock_timeout_ms(self.member.settings.config.record_lock_duration_ms)
            .with_responses(topics.into_iter().map(topic).collect())
            .with_node_endpoints(nodes.into_iter().map(endpoint).collect())
    }
}

/// Adds the partitions of a response to the traffic of their topics.
fn count_traffic(broker: &Broker, topics: &[(Uuid, Vec<PartitionData>)]) {
    let registry = broker.topics.glance();
    for (id, partitions) in topics {
        let Some(topic) = registry.topic_by_id(*id) else { continue };
        let traffic = topic.traffic();
        // As in Fetch, a principal without permission does not change a topic's metrics.
        for partition in partitions.iter().filter(|it| it.error_code != ResponseError::TopicAuthorizationFailed.code())
        {
            traffic.add(Flow::FetchRequests, 1);
            if let (Some(records), Ok(hosted)) = (&partition.records, topic.partition(partition.partition_index)) {
                hosted.count_consumed(records.len() as u64);
            }
            if partition.error_code != 0 {
                topic_failures::count(traffic, Flow::FailedFetchRequests, partition.error_code);
            }
        }
    }
}

/// Counts the records of a response by the consumer's rack.
fn count_transfers(broker: &Broker, topics: &[(Uuid, Vec<PartitionData>)]) {
    let (registry, locality) = (broker.topics.glance(), racks::of_connection());
    for (id, partitions) in topics {
        let bytes = partitions.iter().filter_map(|it| it.records.as_deref()).map(<[u8]>::len).sum();
        if let Some(topic) = registry.topic_by_id(*id).filter(|_| bytes > 0) {
            topic.traffic().add_transfer(locality, Cause::Consume, bytes);
        }
    }
}

/// Applies a request's epoch and partitions to its session, and returns the number of the fetch. A session that
/// outgrows its own limit or the broker's is closed.
fn update_session(
    broker: &Broker,
    member: &Member,
    epoch: i32,
    added: &[PartitionId],
    forgotten: Vec<PartitionId>,
) -> Result<u64, Failure> {
    let mut state = member.session.lock();
    let (number, before) = (state.begin_fetch(), state.retained_count());
    if epoch == FINAL_EPOCH {
        state.close(SessionEnd::Closed, share_session::now_ms(broker));
        return Ok(number);
    }
    state.update(added, forgotten, epoch == INITIAL_EPOCH);
    let count = state.retained_count();
    if count != before {
        let fits = if count > before { check_session_size(broker, state.partition_count()) } else { Ok(()) };
        let mut sessions = broker.share_leader.sessions.lock();
        let resized = fits.and_then(|()| sessions.resize(&member.key, count).map_err(share_session::session_failure));
        if let Err(failure) = resized {
            let _ = sessions.close(&member.key);
            drop(sessions);
            state.close(SessionEnd::Failed, share_session::now_ms(broker));
            return Err(failure);
        }
    }
    Ok(number)
}

/// Keeps one session from using up the broker's limit with partitions that do not exist.
fn check_session_size(broker: &Broker, count: usize) -> Result<(), Failure> {
    if count <= SPARE_PARTITIONS {
        return Ok(());
    }
    let existing = broker.topics.image().partition_count();
    if count <= existing + SPARE_PARTITIONS {
        return Ok(());
    }
    Err(Failure::with(
        ResponseError::ShareSessionLimitReached,
        format!("The share session has {count} partitions, but the cluster has {existing}: fetch only assigned ones."),
    ))
}
