//! The Produce API, versions 0 to 13.
//!
//! Version notes: 1 adds the throttle time, 2 timestamps, 3 replaces message sets (see [`legacy`]) with batches, 4 adds
//! KAFKA_STORAGE_ERROR, 5 the log start offset, 7 allows zstd, 8 adds error messages (KIP-467), 9 is flexible, 10 names the new
//! leader (KIP-951), 13 names topics by id (KIP-516).
//!
//! Requests that arrived together on one connection form one [`ProduceRun`], which appends to each partition once, with one
//! write, however many requests it has. Batches are stored as received. Their records are validated in place, and are extracted
//! only if the topic's settings require it.

use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use jackdaw_broker_core::limits;
use jackdaw_broker_core::metadata::names::is_internal;
use jackdaw_broker_core::metadata::read_only;
use jackdaw_protocol::messages::{
    HeaderVersion, Message, ProduceRequest, ProduceResponse, Request as _, ResponseError, StrBytes, VersionRange,
};
use jackdaw_protocol::produce::{self, BATCHES_SINCE, Data, Leaders, PartitionResponse, Request, Topic, write_answer};
use jackdaw_protocol::records::legacy::is_message_set;
use jackdaw_protocol::records::{Batch, Codec, Header};
use jackdaw_security::acl::{Operation, ResourceType};
use jackdaw_storage::{AppendError, Appended, Origin, Ticket, TxnCheck};

use super::errors::{self, Failure};
use super::shared::leader_hints::LeaderHints;
use super::shared::throttle;
use super::shared::topic_failures;
use super::{ConnectionInfo, Context, decode as decode_request};
use crate::broker::Broker;
use crate::clients::activity::Identity;
use crate::clients::disk_waits::Access;
use crate::clients::{monitor, racks};
use crate::metrics::commit_phases::CommitPhases;
use crate::metrics::requests::{ErrorCounts, InFlight};
use crate::mirror::forwarding;
use crate::net::Outgoing;
use crate::net::response_queue::ResponseQueue;
use crate::partition::traffic::{Cause, Flow};
use crate::partition::{Acks, Partition, Records, Wakeups, validation};

mod deferred;
mod first_batch;
mod forward;
mod legacy;
mod schemas;
mod transactions;

use deferred::Unfinished;
use first_batch::{Rejections, Sequenced};
use transactions::{ADDS_SINCE, InTransaction};

/// API key.
pub(crate) const KEY: i16 = ProduceRequest::KEY;
/// Versions served.
pub(crate) const VERSIONS: VersionRange = VersionRange { min: 0, max: ProduceRequest::VERSIONS.max };
/// Lowest version advertised in ApiVersions.
pub(crate) const ADVERTISED_MIN: i16 = 0;

/// The value of `acks` for acks=all.
const ALL: i16 = -1;
/// The minimum timeout with acks=1. Kafka ignores the timeout of such requests, so a client may send one that is too short for a
/// leader handover, a diskless upload or forwarding.
const MIN_ACKS_1_TIMEOUT: Duration = Duration::from_secs(30);
const STORAGE_ERROR_SINCE: i16 = 4;
const ZSTD_SINCE: i16 = 7;
const TOPIC_ID_SINCE: i16 = 13;
/// A `ProduceRun` keeps its vectors for reuse only if they have capacity for at most this many partition responses.
const KEPT_OUTCOMES: usize = 32;
/// Clients with this id may write internal topics, as in Kafka.
const ADMIN_CLIENT_ID: &str = "__admin_client";

/// One produce request of a [`ProduceRun`].
struct Pending {
    in_flight: Option<InFlight>,
    correlation_id: i32,
    version: i16,
    acks: i16,
    timeout_ms: i32,
    /// The throttle time for the response.
    throttle_ms: i32,
    /// The number of this request's entries in the `ProduceRun`'s `topics` and `outcomes`.
    topics: usize,
    outcomes: usize,
}

/// The target partition of one produced batch, and the index of its result in `outcomes`.
struct Item {
    partition: Arc<Partition>,
    outcome: usize,
    /// The batch's request has acks=all.
    awaits_sync: bool,
    is_forwarded: bool,
}

/// What a batch needs before it is in the log.
#[derive(Default)]
struct Needs {
    schema_validation: bool,
    forwarding: bool,
}

/// The memory address of a partition, and the index of an item for it. Sorting these pairs gives the order of the appends.
type AppendKey = (usize, usize);

fn same_partition(a: &AppendKey, b: &AppendKey) -> bool {
    a.0 == b.0
}

/// Produce requests of one connection that are appended together.
#[derive(Default)]
pub(crate) struct ProduceRun {
    /// The request being decoded. It is a field so that its allocations are reused.
    request: Request,
    requests: Vec<Pending>,
    /// The topics of all requests, concatenated in request order.
    topics: Vec<Topic>,
    outcomes: Vec<PartitionResponse>,
    items: Vec<Item>,
    batches: Vec<Batch>,
    /// `order` and `results` are scratch space for the current append. They are fields so that their allocations are reused.
    order: Vec<AppendKey>,
    results: Vec<Result<Appended, AppendError>>,
    /// The last offset of each item's batch, or -1 if the batch was rejected.
    last_offsets: Vec<i64>,
    /// The leader epoch in which each item's batch was appended.
    epochs: Vec<i32>,
    bytes: usize,
    /// The time at which the first batch was validated; `None` after slow work that may have made it stale.
    now_ms: Option<i64>,
    /// The items whose transactions must be verified.
    transactions: Vec<InTransaction>,
    /// The indexes of the entries in `transactions` whose transaction is not yet open in their partition.
    unopened: Vec<usize>,
    /// The items that could not be appended without waiting for the disk, sorted by partition like `order`.
    queued: Vec<AppendKey>,
    /// The items that go to the source of a mirror, sorted likewise.
    forwarded: Vec<AppendKey>,
    /// The items that still need validation against their topic's schema policy.
    unvalidated: Vec<usize>,
    /// The connection's previous `ProduceRun`, while it waits for a disk, a transaction coordinator, schema validation or a source.
    before: Option<Unfinished>,
    rejections: Rejections,
}

impl ProduceRun {
    /// Creates an empty `ProduceRun`. The state of its new producers counts against the principal of `connection`.
    pub(crate) fn of_connection(connection: Arc<ConnectionInfo>) -> ProduceRun {
        ProduceRun { rejections: Rejections::of_connection(connection), ..ProduceRun::default() }
    }

    /// The number of requests that were added.
    pub(crate) fn len(&self) -> usize {
        self.requests.len()
    }

    /// Whether no request was added.
    pub(crate) fn is_empty(&self) -> bool {
        self.requests.is_empty()
    }

    /// Whether these requests must be appended before another one is added.
    pub(crate) fn is_full(&self) -> bool {
        self.requests.len() >= limits::PRODUCE_RUN_REQUESTS || self.bytes >= limits::PRODUCE_RUN_BYTES
    }

    /// Decodes and validates one request, and adds it. Errors in a partition's records go into the response. Returns
    /// the throttle time in milliseconds, during which the connection must not be read. An error is the reason to close the
    /// connection.
    ///
    /// `in_flight` is recorded in the metrics when the response is ready. `waiting` is the number of the connection's earlier
    /// requests, outside this `ProduceRun`, that have no response yet.
    pub(crate) fn add(
        &mut self,
        in_flight: Option<InFlight>,
        waiting: usize,
        ctx: &Context<'_>,
        correlation_id: i32,
        body: Bytes,
    ) -> Result<i32, String> {
        let (body_bytes, is_large) = (body.len(), body.len() > limits::READ_BUFFER_BYTES);
        if !self.request.read(ctx.api_version, &body) {
            decode(ctx.api_version, body, &mut self.request)?;
        }
        let (acks, timeout_ms) = (self.request.acks, self.request.timeout_ms);
        // Some clients send an empty transactional id instead of null.
        let transactional_id = self.request.transactional_id.take().filter(|id| !id.is_empty());
        let transactional_id: Option<Arc<str>> = transactional_id.map(|id| id.as_str().into());
        let refused = match acks {
            // A transactional request needs Write permission on its transactional id.
            -1..=1 => transactional_id
                .as_ref()
                .and_then(|id| ctx.check(Operation::Write, ResourceType::TransactionalId, id).err()),
            acks => Some(Failure::with(ResponseError::InvalidRequiredAcks, format!("acks={acks} is not -1, 0 or 1"))),
        };
        let (outcomes, unanswered) = (self.request.data.len(), waiting + self.requests.len() + 1);
        self.outcomes.reserve(outcomes);
        let mut data = self.request.data.drain(..);
        for topic in &self.request.topics {
            let refused = refused.clone().or_else(|| denied(ctx, &topic.name, topic.id));
            for data in data.by_ref().take(topic.partitions) {
                let mut outcome = not_appended(data.index);
                let header = data.records.as_ref().and_then(|records| Header::parse(records).ok());
                let sequenced = header.map(|header| Sequenced::of(&header));
                let mut needs = Needs::default();
                let admitted = match &refused {
                    Some(failure) => Err(failure.clone()),
                    None => find(ctx, &topic.name, topic.id, data.index).and_then(|partition| {
                        partition.traffic().add(Flow::ProduceRequests, 1);
                        let batch = admit(ctx, &partition, data.records, acks, &mut self.now_ms, &mut needs)
                            .inspect_err(|failure| count_error(&partition, failure.error.code()))?;
                        Ok((batch, partition))
                    }),
                };
                match admitted {
                    Ok((batch, partition)) if batch.header().is_transactional() && transactional_id.is_none() => {
                        let reason = "the request has a transactional batch but no transactional_id";
                        fail(&mut outcome, Failure::with(ResponseError::TransactionalIdAuthorizationFailed, reason));
                        count_error(&partition, outcome.error_code);
                    }
                    Ok((batch, partition)) => {
                        if let Some(id) = transactional_id.as_ref().filter(|_| batch.header().is_transactional())
                            && is_verified(ctx)
                        {
                            let (item, version) = (self.items.len(), ctx.api_version);
                            self.transactions.push(InTransaction { item, transactional_id: id.clone(), version });
                        }
                        if needs.schema_validation {
                            self.unvalidated.push(self.items.len());
                        }
                        monitor::with(|monitor| monitor.produced(&partition, &batch, outcomes == 1, unanswered));
                        self.bytes += batch.bytes().len();
                        self.batches.push(batch);
                        let (outcome, is_forwarded) = (self.outcomes.len(), needs.forwarding);
                        self.items.push(Item { partition, outcome, awaits_sync: acks == ALL, is_forwarded });
                    }
                    Err(failure) => {
                        if let Some(batch) = sequenced {
                            self.rejections.add_unadmitted(ctx, (topic, data.index), batch, failure.error);
                        }
                        fail(&mut outcome, failure);
                    }
                }
                self.outcomes.push(outcome);
            }
        }
        drop(data);
        if ctx.broker.clients.rack.is_some() {
            self.count_transfers(outcomes);
        }
        if is_large && acks != 0 {
            // The response may wait for the ISR. Copy the topic names, because a slice would keep the whole request in memory.
            for topic in &mut self.request.topics {
                topic.name = StrBytes::from_string(topic.name.to_string());
            }
        }
        let throttle_ms = throttle::of_produce(ctx, body_bytes, acks != 0);
        let (topics, version) = (self.request.topics.len(), ctx.api_version);
        self.topics.append(&mut self.request.topics);
        self.requests.push(Pending {
            in_flight,
            correlation_id,
            version,
            acks,
            timeout_ms,
            throttle_ms,
            topics,
            outcomes,
        });
        Ok(throttle_ms)
    }

    /// Counts the bytes of the last request's admitted batches by the producer's rack. `outcomes` is that request's number of
    /// partitions.
    #[inline(never)]
    fn count_transfers(&self, outcomes: usize) {
        let (locality, first) = (racks::of_connection(), self.outcomes.len() - outcomes);
        for (item, batch) in self.items.iter().zip(&self.batches).rev().take_while(|(item, _)| item.outcome >= first) {
            item.partition.traffic().add_transfer(locality, Cause::Produce, batch.bytes().len());
        }
    }

    /// Appends all batches and queues the responses in request order. An error is the reason to close the connection.
    pub(crate) fn finish(
        &mut self,
        broker: &Arc<Broker>,
        connection: &Arc<ConnectionInfo>,
        responses: &mut ResponseQueue,
    ) -> Result<(), String> {
        let before = self.before.take().and_then(|mut before| (!before.is_over()).then_some(before));
        let is_validated = self.unvalidated.is_empty() || self.validate_at_once(broker);
        let appends_now = is_validated && before.is_none();
        // Delay wakeups, so that the responses register their waits before a follower or the sync thread wakes.
        let _wakeups = Wakeups::delay();
        if appends_now {
            // With several batches, read the clock again: other connections may have appended during validation, and append times
            // must not decrease.
            let now_ms = self.now_ms.take().filter(|_| self.items.len() < 2);
            self.append(broker, now_ms.unwrap_or_else(|| broker.clock.now_ms()));
        }
        if !appends_now || !self.unopened.is_empty() || !self.queued.is_empty() || !self.forwarded.is_empty() {
            self.finish_later(before, broker, connection, responses);
            return Ok(());
        }
        self.rejections.end_run();
        let answered = self.answer(&ResponseEncoder { broker, connection }, &monitor::client, responses);
        if self.outcomes.capacity() > KEPT_OUTCOMES {
            *self = ProduceRun { rejections: std::mem::take(&mut self.rejections), ..ProduceRun::default() };
            return answered;
        }
        self.items.clear();
        self.batches.clear();
        self.transactions.clear();
        self.topics.clear();
        self.outcomes.clear();
        self.requests.clear();
        self.last_offsets.clear();
        self.epochs.clear();
        self.bytes = 0;
        answered
    }

    /// Queues the responses. `client` is called only if a request waits for its share of the disk.
    fn answer(
        &self,
        encoder: &ResponseEncoder<'_>,
        client: &dyn Fn() -> Option<Arc<Identity>>,
        responses: &mut ResponseQueue,
    ) -> Result<(), String> {
        let _wakeups = Wakeups::delay();
        let (mut topics, mut outcomes) = (&self.topics[..], &self.outcomes[..]);
        let appended = self.last_offsets.iter().zip(&self.epochs);
        let (mut items, mut first) = (self.items.iter().zip(appended).peekable(), 0);
        for pending in &self.requests {
            let (own_topics, other_topics) = topics.split_at(pending.topics);
            let (own_outcomes, other_outcomes) = outcomes.split_at(pending.outcomes);
            (topics, outcomes) = (other_topics, other_outcomes);
            let sampled = pending.in_flight.filter(|_| pending.acks == ALL && CommitPhases::is_next_sampled());
            let since_read = sampled.map(|request| request.since_read);
            let (mut acks, mut waits_for_others, mut disk_wait) = (Acks::timed_from(since_read), false, None);
            while let Some((item, (last_offset, epoch))) =
                items.next_if(|(item, _)| item.outcome < first + pending.outcomes)
            {
                if *last_offset < 0 {
                    let error_code = self.outcomes[item.outcome].error_code;
                    count_error(&item.partition, error_code);
                    if pending.acks != 0 && depends_on_producer_state(error_code) {
                        item.partition.add_confirmation(&mut acks, item.outcome - first);
                    }
                } else if waits_for_isr(pending.acks, &item.partition)
                    || (pending.acks == 1
                        && (item.is_forwarded || !item.partition.acknowledges_alone(last_offset + 1, *epoch)))
                {
                    waits_for_others = waits_for_others || item.partition.leads_others();
                    item.partition.add_wait(&mut acks, item.outcome - first, last_offset + 1, *epoch);
                    if item.partition.take_was_paced() && disk_wait.is_none() {
                        let (clients, topic) = (&encoder.broker.clients, item.partition.topic());
                        disk_wait = client().and_then(|it| clients.begin_disk_wait(&it, Access::Write, topic));
                    }
                }
            }
            first += pending.outcomes;
            let (correlation_id, version) = (pending.correlation_id, pending.version);
            let throttle_ms = pending.throttle_ms;
            match pending.acks {
                0 => {
                    let mut errors = ErrorCounts::default();
                    own_outcomes.iter().for_each(|outcome| errors.add(outcome.error_code));
                    responses.end_silent(pending.in_flight, errors);
                    close_on_error(own_outcomes)?;
                }
                _ if !acks.is_empty() => {
                    let (own_topics, mut own_outcomes) = (own_topics.to_vec(), own_outcomes.to_vec());
                    let timeout = Duration::from_millis(u64::try_from(pending.timeout_ms).unwrap_or(0));
                    let timeout = if pending.acks == ALL { timeout } else { timeout.max(MIN_ACKS_1_TIMEOUT) };
                    // Only a wait for replication can time out.
                    let deadline = waits_for_others.then(|| Box::pin(tokio::time::sleep(timeout)));
                    let (broker, connection) = (encoder.broker.clone(), encoder.connection.clone());
                    let response = Box::pin(async move {
                        match deadline {
                            None => acks.ended().await,
                            Some(deadline) => tokio::select! {
                                biased;
                                () = acks.ended() => {}
                                () = deadline => {}
                            },
                        }
                        drop(disk_wait);
                        if let Some((since_read, [appended, fetched, synced, ended])) =
                            since_read.zip(acks.stage_times())
                        {
                            broker.requests.commit_phases.record([
                                appended,
                                fetched,
                                synced,
                                ended,
                                since_read.elapsed(),
                            ]);
                        }
                        for (at, error) in acks.into_failures() {
                            own_outcomes[at].base_offset = -1;
                            fail(&mut own_outcomes[at], errors::not_durable(&error));
                        }
                        let mut out = Outgoing::default();
                        let encoder = ResponseEncoder { broker: &broker, connection: &connection };
                        match encoder.write(correlation_id, version, &own_topics, &own_outcomes, throttle_ms, &mut out)
                        {
                            Ok(()) => out,
                            Err(reason) => Outgoing::broken(reason),
                        }
                    });
                    responses.later(pending.in_flight, response, 0);
                }
                _ => {
                    let out = responses.place();
                    let start = out.len();
                    encoder.write(correlation_id, version, own_topics, own_outcomes, throttle_ms, out)?;
                    responses.end(pending.in_flight, start);
                }
            }
        }
        Ok(())
    }

    fn txn_check(&self) -> TxnCheck {
        if self.transactions.is_empty() { TxnCheck::None } else { TxnCheck::Open(Ticket::NONE) }
    }

    /// Appends the batches in `items` and records their results. Those that must wait for a disk are left in `queued`, and those
    /// whose transaction is not open in their partition in `unopened`.
    fn append(&mut self, broker: &Broker, now_ms: i64) {
        let check = self.txn_check();
        self.last_offsets.resize(self.items.len(), -1);
        self.epochs.resize(self.items.len(), -1);
        let mut order = std::mem::take(&mut self.order);
        order.extend(self.items.iter().enumerate().map(|(at, item)| (Arc::as_ptr(&item.partition).addr(), at)));
        // Sort by partition and then by index, so that each partition's batches are appended in request order.
        order.sort_unstable();
        let _wakeups = Wakeups::delay();
        if broker.dir_handles().len() == 1 {
            order.chunk_by(same_partition).for_each(|group| self.append_together(broker, group, check, now_ms));
        } else {
            let with_directory = |group: &'_ [AppendKey]| self.items[group[0].1].partition.directory_address();
            let mut groups: Vec<_> = order.chunk_by(same_partition).map(|it| (with_directory(it), it)).collect();
            groups.sort_by_key(|(directory, _)| *directory);
            for of_directory in groups.chunk_by(|a, b| a.0 == b.0) {
                Wakeups::deliver();
                of_directory.iter().for_each(|(_, group)| self.append_together(broker, group, check, now_ms));
            }
        }
        order.clear();
        self.order = order;
    }

    /// Appends the items of one partition.
    fn append_together(&mut self, broker: &Broker, group: &[AppendKey], check: TxnCheck, now_ms: i64) {
        let Some(&(_, first)) = group.first() else { return };
        if self.items[first].is_forwarded {
            return self.forwarded.extend_from_slice(group);
        }
        let mut results = std::mem::take(&mut self.results);
        let batches = self.batches_of(group);
        let records = self.records(group, &batches, check);
        let partition = &self.items[first].partition;
        let epoch = partition.try_append(records, Some(&self.rejections.gate(broker, partition)), now_ms, &mut results);
        drop(batches);
        match epoch {
            Some(epoch) => self.settle_together(broker, group, epoch, &mut results),
            None => self.queued.extend_from_slice(group),
        }
        self.results = results;
    }

    fn records<'a>(&self, group: &[AppendKey], batches: &'a [Batch], check: TxnCheck) -> Records<'a> {
        let awaits_sync = group.iter().all(|&(_, item)| self.items[item].awaits_sync);
        Records { batches, origin: Origin::Client, check, awaits_sync }
    }

    /// The batches of one partition's items.
    fn batches_of(&self, group: &[AppendKey]) -> Cow<'_, [Batch]> {
        let (&[(_, first), ..], &[.., (_, last)]) = (group, group) else { return Cow::Borrowed(&[]) };
        match &self.batches[first..=last] {
            in_a_row if in_a_row.len() == group.len() => Cow::Borrowed(in_a_row),
            _ => group.iter().map(|&(_, item)| self.batches[item].clone()).collect(),
        }
    }

    /// Records the results of one partition's append, and empties `results`.
    fn settle_together(
        &mut self,
        broker: &Broker,
        group: &[AppendKey],
        epoch: i32,
        results: &mut Vec<Result<Appended, AppendError>>,
    ) {
        debug_assert_eq!(results.len(), group.len());
        for (&(_, item), result) in group.iter().zip(results.drain(..)) {
            if matches!(result, Err(AppendError::NotInTransaction { .. })) {
                self.unopened.extend(self.transactions.binary_search_by_key(&item, |begun| begun.item).ok());
            }
            self.epochs[item] = epoch;
            self.settle_append(broker, item, result);
        }
    }

    /// Records the result of one item's append, and converts an append error to a Kafka error.
    #[inline]
    fn settle_append(&mut self, broker: &Broker, item: usize, result: Result<Appended, AppendError>) {
        let failure =
            |error| self.rejections.failure(broker, &self.items[item].partition, &self.batches[item].header(), &error);
        self.settle(item, result.map_err(failure));
    }

    /// Stores an item's offsets or its error in the partition's response.
    fn settle(&mut self, item: usize, result: Result<Appended, Failure>) {
        let outcome = &mut self.outcomes[self.items[item].outcome];
        match result {
            Ok(appended) => {
                (outcome.error_code, outcome.error_message) = (0, None);
                outcome.base_offset = appended.base_offset;
                outcome.log_append_time_ms = appended.log_append_time;
                outcome.log_start_offset = appended.log_start_offset;
                self.last_offsets[item] = appended.last_offset;
            }
            Err(failure) => {
                self.rejections.add_failed(&self.items[item].partition, &self.batches[item].header(), failure.error);
                fail(outcome, failure);
            }
        }
    }
}

/// Whether a write is acknowledged only when the ISR has it. This includes acks=1 on a diskless partition: its followers lag by
/// one upload, so every leader change would otherwise lose the records of that upload.
#[inline]
fn waits_for_isr(acks: i16, partition: &Partition) -> bool {
    acks == ALL || (partition.is_diskless() && acks == 1 && partition.leads_others())
}

/// Whether this error ends a producer or its transaction because of the producer state of the log. A replaced leader lacks the
/// batches and markers of its successor, so it could return such an error to a correct producer.
fn depends_on_producer_state(code: i16) -> bool {
    use ResponseError::{InvalidProducerEpoch, InvalidTxnState, OutOfOrderSequenceNumber};
    matches!(
        ResponseError::try_from_code(code),
        Some(OutOfOrderSequenceNumber | InvalidProducerEpoch | InvalidTxnState)
    )
}

/// The authorization error if the client lacks Write permission on the topic.
fn denied(ctx: &Context<'_>, name: &str, id: uuid::Uuid) -> Option<Failure> {
    if ctx.api_version >= TOPIC_ID_SINCE {
        return ctx.check_topic_id(Operation::Write, id).err();
    }
    ctx.check(Operation::Write, ResourceType::Topic, name).err()
}

fn find(ctx: &Context<'_>, name: &str, id: uuid::Uuid, index: i32) -> Result<Arc<Partition>, Failure> {
    let topics = &ctx.broker.topics;
    if ctx.api_version >= TOPIC_ID_SINCE {
        let registry = topics.glance();
        let topic = registry.topic_by_id(id).ok_or(ResponseError::UnknownTopicId)?;
        return topic.partition(index).cloned().map_err(|error| errors::find(error).into());
    }
    topics.find(name, index).map_err(|error| errors::find(error).into())
}

/// Checks that a write to a read-only partition of a mirror topic can be forwarded. The error is retriable if the topic is about to
/// become writable, or if the metadata image does not have the partition's latest state yet.
#[cold]
fn check_forwarded(ctx: &Context<'_>, partition: &Partition, records: Option<&Bytes>) -> Result<(), Failure> {
    let image = ctx.broker.topics.image();
    if image.mirrors.forwarded(partition.topic_id()).is_some() {
        let header = records.filter(|records| !is_message_set(records)).and_then(|records| Header::parse(records).ok());
        return header.map_or(Ok(()), |header| forwarding::check_batch(&image, partition, &header));
    }
    Err(match read_only::check_writable(&image, partition.topic_id()) {
        Err(error) if !error.is_stopping => Failure::with(ResponseError::PolicyViolation, error.for_producers()),
        _ => Failure::with(ResponseError::NotLeaderOrFollower, "the mirror topic is changing its state: retry"),
    })
}

/// Validates one partition's records as Kafka does for clients: they must be exactly one batch in the current format.
fn admit(
    ctx: &Context<'_>,
    partition: &Partition,
    records: Option<Bytes>,
    acks: i16,
    now_ms: &mut Option<i64>,
    needs: &mut Needs,
) -> Result<Batch, Failure> {
    partition.check_leader(-1).map_err(|error| Failure::from(errors::not_served(&error)))?;
    if partition.mirror().is_read_only() {
        check_forwarded(ctx, partition, records.as_ref())?;
        needs.forwarding = true;
    }
    let needs_isr = waits_for_isr(acks, partition) || (needs.forwarding && acks == 1);
    partition.set_commits_after_sync(needs_isr);
    if needs_isr && !partition.has_min_isr() {
        let (wanted, in_sync) = partition.in_sync();
        let reason =
            format!("the ISR size is {in_sync}, but min.insync.replicas is {wanted}: no records were appended");
        return Err(Failure::with(ResponseError::NotEnoughReplicas, reason));
    }
    let invalid = |reason: &str| Failure::with(ResponseError::InvalidRecord, reason.to_owned());
    if partition.topic().starts_with("__") && is_internal(partition.topic()) && ctx.client_id() != ADMIN_CLIENT_ID {
        return Err(Failure::from(ResponseError::InvalidTopicException));
    }
    let records = records
        .filter(|records| !records.is_empty())
        .ok_or_else(|| invalid("the request has no record batch for the partition"))?;
    if ctx.api_version < BATCHES_SINCE && is_message_set(&records) {
        // Discard the cached time, because other connections may append during the conversion.
        *now_ms = None;
        needs.schema_validation = partition.with_config(|config| config.schema_policy().is_some());
        return legacy::admit(ctx, partition, &records);
    }
    let size = records.len();
    let batch = Batch::check(records).map_err(|error| errors::batch(&error))?;
    let header = batch.header();
    if header.base_offset() != 0 {
        return Err(invalid("the base offset of a produced batch must be 0"));
    }
    if header.is_control() {
        return Err(invalid("clients may not write control records"));
    }
    if header.is_log_append_time() {
        let reason = "the batch has timestamp type LogAppendTime, which only the broker may set";
        return Err(Failure::with(ResponseError::InvalidTimestamp, reason));
    }
    if header.is_transactional() && header.producer_id() < 0 {
        return Err(invalid("a transactional batch requires a producer id"));
    }
    if ctx.api_version < ZSTD_SINCE && header.codec().is_ok_and(|codec| codec == Codec::Zstd) {
        return Err(Failure::with(
            ResponseError::UnsupportedCompressionType,
            "zstd requires Produce version 7 or later",
        ));
    }
    let now = *now_ms.get_or_insert_with(|| ctx.broker.clock.now_ms());
    let taken = partition.with_config(|config| {
        needs.schema_validation = config.schema_policy().is_some();
        if size > config.max_message_bytes {
            return Err(Failure::with(
                ResponseError::MessageTooLarge,
                format!("the batch has {size} bytes, max.message.bytes is {}", config.max_message_bytes),
            ));
        }
        Ok(validation::take_in_at_once(&batch, config, now))
    })?;
    let taken = taken.unwrap_or_else(|| {
        // Discard the cached time, because other connections may append during the blocking validation.
        *now_ms = None;
        ctx.broker.blocking(|| validation::take_in(&batch, &partition.topic_config(), now))
    });
    taken.map_err(|error| errors::intake(&error))
}

/// The initial response for a partition, before its records are appended.
fn not_appended(index: i32) -> PartitionResponse {
    PartitionResponse {
        index,
        error_code: 0,
        base_offset: -1,
        log_append_time_ms: -1,
        log_start_offset: -1,
        error_message: None,
        record_errors: Vec::new(),
    }
}

/// Whether a transaction is verified with its coordinator before its first batch is appended to a partition.
fn is_verified(ctx: &Context<'_>) -> bool {
    ctx.api_version >= ADDS_SINCE || ctx.broker.config().transactions.verification
}

fn count_error(partition: &Partition, code: i16) {
    topic_failures::count(partition.traffic(), Flow::FailedProduceRequests, code);
}

fn fail(outcome: &mut PartitionResponse, failure: Failure) {
    outcome.error_code = failure.error.code();
    let faults = failure.records.into_iter();
    outcome.record_errors = faults.map(|(index, reason)| (index, StrBytes::from_string(reason))).collect();
    outcome.error_message = failure.message.map(|message| StrBytes::from_string(message.into_owned()));
}

/// With acks=0 there is no response to carry an error. As in Kafka, the connection is closed, so that the producer notices.
fn close_on_error(outcomes: &[PartitionResponse]) -> Result<(), String> {
    match outcomes.iter().find(|outcome| outcome.error_code != 0) {
        None => Ok(()),
        Some(outcome) => Err(format!(
            "a batch sent with acks=0 was rejected with error {} {}",
            outcome.error_code,
            outcome.error_message.as_deref().unwrap_or_default()
        )),
    }
}

/// Maps the error codes to those that producers of this version know, because they drop their records after an unknown code.
#[inline]
fn known(version: i16, outcomes: &[PartitionResponse]) -> Cow<'_, [PartitionResponse]> {
    if version >= STORAGE_ERROR_SINCE || outcomes.iter().all(|outcome| outcome.error_code == 0) {
        return Cow::Borrowed(outcomes);
    }
    let mut known = outcomes.to_vec();
    for outcome in &mut known {
        outcome.error_code = legacy::known_code(version, outcome.error_code);
    }
    Cow::Owned(known)
}

/// The broker and connection that are needed to encode a response.
struct ResponseEncoder<'a> {
    broker: &'a Arc<Broker>,
    connection: &'a Arc<ConnectionInfo>,
}

impl ResponseEncoder<'_> {
    fn write(
        &self,
        correlation_id: i32,
        version: i16,
        topics: &[Topic],
        outcomes: &[PartitionResponse],
        throttle_ms: i32,
        out: &mut Outgoing,
    ) -> Result<(), String> {
        let flexible = ProduceResponse::header_version(version) >= 1;
        let leaders = self.leaders(version, topics, outcomes);
        let outcomes = known(version, outcomes);
        outcomes.iter().for_each(|outcome| out.errors.add(outcome.error_code));
        out.frame(correlation_id, flexible, |tail| {
            write_answer(version, topics, &outcomes, &leaders, throttle_ms, tail);
            Ok(())
        })
    }

    /// The current leaders of the partitions that were rejected with NOT_LEADER_OR_FOLLOWER (KIP-951).
    fn leaders(&self, version: i16, topics: &[Topic], outcomes: &[PartitionResponse]) -> Leaders {
        let asks_elsewhere =
            |outcome: &PartitionResponse| outcome.error_code == ResponseError::NotLeaderOrFollower.code();
        if version < produce::LEADER_HINTS_SINCE || !outcomes.iter().any(asks_elsewhere) {
            return Leaders::default();
        }
        let mut hints = LeaderHints::new(self.broker, self.connection);
        let mut of = Vec::new();
        let topics = topics.iter().flat_map(|topic| std::iter::repeat_n(topic, topic.partitions));
        for (place, (topic, outcome)) in topics.zip(outcomes).enumerate().filter(|(_, (_, it))| asks_elsewhere(it)) {
            let leader = hints.leader(&topic.name, topic.id, outcome.index);
            of.extend(leader.map(|(leader, epoch)| (place, leader, epoch)));
        }
        Leaders { of, nodes: hints.nodes() }
    }
}

/// Decodes a request with the general codec, as a fallback when the handwritten decoder cannot read it.
fn decode(version: i16, body: Bytes, into: &mut Request) -> Result<(), String> {
    let decoded: ProduceRequest = match version {
        BATCHES_SINCE.. => decode_request(version, body)?,
        _ => decode_request(BATCHES_SINCE, produce::with_current_fields(&body))
            .map_err(|reason| format!("version {version}, read as version {BATCHES_SINCE}: {reason}"))?,
    };
    into.clear();
    into.transactional_id = decoded.transactional_id.map(|id| id.0);
    into.acks = decoded.acks;
    into.timeout_ms = decoded.timeout_ms;
    for topic in decoded.topic_data {
        let partitions = topic.partition_data.len();
        into.topics.push(Topic { name: topic.name.0, id: topic.topic_id, partitions });
        let data = topic.partition_data.into_iter();
        into.data.extend(data.map(|data| Data { index: data.index, records: data.records }));
    }
    Ok(())
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "tests")]
mod tests;
