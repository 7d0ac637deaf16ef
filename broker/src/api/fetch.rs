//! The Fetch API, versions 0 to 18. [`legacy`] serves 0 to 3.
//!
//! Version notes: 5 adds the log start offset, 7 sessions (KIP-227), 9 leader epochs (KIP-320), 10 zstd, 11 the rack (KIP-392),
//! 12 is flexible and reports diverging epochs, 13 names topics by id, 15 moves the replica id to a tagged field, 16 names new
//! leaders (KIP-951), 17 directory ids, 18 the follower's high watermark.
//!
//! A request is merged into the [`FetchSet`] of its session, or of its connection. The handler reads the set's pending partitions
//! (those that may have something new for the client) in rounds, until [`fetch_wait`] decides to respond. The first partition
//! with records always returns one whole batch, however small the limits (KIP-74).
//!
//! A follower's request without a session and without partitions ends the preceding long poll on the same connection. The
//! follower can then add partitions to its session immediately. On any connection, such a request also shows that the follower is
//! alive, so the follower sends one while it receives a long response (`replication/silence.rs`). A *sync report* is such a request
//! that also raises the follower's synced offsets (`replication/overlap.rs`).

mod confirmation;
mod legacy;
mod replica;
mod response;

use std::cell::Cell;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use jackdaw_broker_core::fetch::session::{FINAL_EPOCH, INITIAL_EPOCH, NO_SESSION, Params, SessionError, TopicKey};
use jackdaw_protocol::fetch::{BATCHES_SINCE, PartitionRequest, RACK_SINCE, Request, ResponseHead, TOPIC_ID_SINCE};
use jackdaw_protocol::messages::{Decodable, FetchRequest, FetchResponse, ResponseError};
use jackdaw_protocol::produce::Topic;
use jackdaw_security::acl::{Operation, ResourceType};
use jackdaw_storage::HEAVY_BYTES;

use super::shared::misuse;
use super::shared::throttle::FetchQuota;
use super::{ConnectionInfo, Context, Handler, Reply, Served, errors};
use crate::broker::Broker;
use crate::clients::disk_waits::Access;
use crate::clients::{DiskWaitGuard, monitor, racks};
use crate::diskless::leader::RESPONSE_SLICE_BYTES;
use crate::net::Outgoing;
use crate::partition::fetch_set::{Bounds, Client, FetchSet, FollowerFlags, Identity, Round};
use crate::partition::fetch_wait::{self, Progress, Wakeup};
use crate::partition::read::{ConsumerRead, FollowerRead, ReadFor};
use crate::partition::retained_sets::SharedSet;
use crate::partition::throttle;
use crate::partition::traffic::Locality;
use crate::partition::{ClientAccess, Partition};
use crate::topics::{self, Registry};
use response::Response;

const READ_COMMITTED: i8 = 1;

/// Handles one Fetch request. Unlike other APIs, it uses a handwritten decoder and encoder instead of the codec where it can.
pub(super) fn serve(ctx: &Context<'_>, correlation_id: i32, body: Bytes, out: &mut Outgoing) -> Served {
    let version = ctx.api_version;
    if version < BATCHES_SINCE {
        return legacy::serve(ctx, correlation_id, &body, out);
    }
    let mut flags = FollowerFlags::default();
    let mut request = match decode(version, body, &mut flags) {
        Ok(request) => request,
        Err(reason) => return Served::Close(reason),
    };
    match fetch(&mut request, flags, ctx) {
        ControlFlow::Break(response) => {
            response.write(correlation_id, version, out).map_or_else(Served::Close, |()| Served::Answered)
        }
        ControlFlow::Continue((fetch, awaited)) => {
            Served::Later(Box::pin(async move { fetch.wait(awaited).await.into_outgoing(correlation_id, version) }))
        }
    }
}

#[inline]
fn decode(version: i16, body: Bytes, flags: &mut FollowerFlags) -> Result<Request, String> {
    match Request::read(version, &body) {
        Some(request) => Ok(request),
        None => super::decode(version, body).map(|decoded| {
            *flags = replica::flags(&decoded);
            Request::from_codec(version, decoded)
        }),
    }
}

/// The handler for callers that use the codec's message types. Connections use [`serve`], which also supports versions 0 to 3.
impl Handler for FetchRequest {
    const MIN: i16 = 0;
    const ASKS_QUOTAS: bool = true;

    fn handle(self, ctx: &Context<'_>) -> Reply<FetchResponse> {
        let version = ctx.api_version;
        let decode = move |response: Response| {
            let mut body = BytesMut::new();
            body.extend(response.parts);
            FetchResponse::decode(&mut body.freeze(), version).expect("the codec reads what ResponseWriter writes")
        };
        match fetch(&mut Request::from_codec(version, self), FollowerFlags::default(), ctx) {
            ControlFlow::Break(response) => Reply::Now(decode(response)),
            ControlFlow::Continue((fetch, awaited)) => Reply::later(async move { decode(fetch.wait(awaited).await) }),
        }
    }
}

/// Begins a Fetch and reads its partitions once. Returns the response, or the fetch if it has to wait.
fn fetch(request: &mut Request, flags: FollowerFlags, ctx: &Context<'_>) -> ControlFlow<Response, (Fetch, Awaited)> {
    if request.is_sync_report {
        replica::take_sync_report(request, ctx);
    }
    let fetch = match Fetch::begin(request, flags, ctx) {
        Ok(fetch) => fetch,
        Err(error) => return ControlFlow::Break(Response::session_error(ctx.api_version, error)),
    };
    let awaited = fetch.round(if fetch.max_wait.is_zero() { Wakeup::Deadline } else { Wakeup::Change })?;
    ControlFlow::Continue((fetch, awaited))
}

/// What a fetch waits for after a round.
enum Awaited {
    Records(Progress),
    /// The round is complete, but it would reset the consumer's position: see [`confirmation`].
    Confirmation(Box<Round>),
}

/// How a request relates to a fetch session.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Session {
    None,
    /// A full request that opens a new fetch session if the cache has capacity.
    Requested,
    /// An incremental request in the session with this id.
    Resumed(i32),
}

/// One Fetch in progress. It holds no slice of the request, which a wait would keep in memory.
struct Fetch {
    broker: Arc<Broker>,
    connection: Arc<ConnectionInfo>,
    version: i16,
    client: Client,
    session: Session,
    set: SharedSet,
    /// The sequence number of this request within its fetch set.
    number: u64,
    bounds: Bounds,
    /// `max_bytes` of the request, before any limit of the broker.
    requested_bytes: i32,
    max_wait: Duration,
    quota: Option<FetchQuota>,
}

impl Fetch {
    fn begin(request: &Request, flags: FollowerFlags, ctx: &Context<'_>) -> Result<Fetch, SessionError> {
        let (broker, version) = (ctx.broker, ctx.api_version);
        let follower = replica::of(request, ctx);
        let replica = follower.and_then(Result::ok).map(|replica| (replica, broker.clock.monotonic()));
        let client = Client {
            connection: Identity::of(ctx.connection),
            follower: follower.map(|follower| follower.map_err(|error| error.code())),
            read_committed: request.isolation_level == READ_COMMITTED && replica.is_none(),
            may_use_follower: version >= RACK_SINCE,
            is_debugging: request.replica_id == replica::DEBUGGING,
            flags,
            rack: Some(request.rack.as_str()).filter(|rack| !rack.is_empty()).map(Arc::from),
        };
        let quota = FetchQuota::of(ctx, replica.is_some());
        let (shared, mut session) = find_set(request, ctx)?;
        let mut set = shared.lock();
        merge(&mut set, &mut session, request, ctx)?;
        // Load the metadata before the ACLs are checked: if the ACLs are newer, the next request resolves all partitions again.
        let registry = broker.topics.glance();
        resolve(&mut set, &client, &registry, ctx);
        if let Some(((id, epoch), arrived)) = replica {
            broker.topics.view().note_request(id, arrived);
            if request.session_epoch == FINAL_EPOCH && request.partitions.is_empty() {
                end_poll(ctx);
            }
            let session = if let Session::Resumed(id) = session { Some(id) } else { None };
            set.record_fetch((id, epoch, session), arrived);
        }
        let max_bytes = usize::try_from(request.max_bytes).unwrap_or(0).min(broker.config().fetch_max_bytes);
        let max_bytes = quota.as_ref().map_or(max_bytes, |quota| max_bytes.min(quota.most_bytes(broker)));
        // Cap `min_bytes` at the size limits, so that a fetch never waits for more bytes than its response can hold.
        let fits = usize::try_from(set.partitions.max_bytes()).unwrap_or(usize::MAX).min(max_bytes);
        let min_bytes = usize::try_from(request.min_bytes).unwrap_or(0);
        let max_wait_ms = if min_bytes == 0 { 0 } else { u64::try_from(request.max_wait_ms).unwrap_or(0) };
        let number = set.request;
        drop(set);
        Ok(Fetch {
            broker: broker.clone(),
            connection: ctx.connection.clone(),
            version,
            client,
            session,
            set: shared,
            number,
            bounds: Bounds { min_bytes: min_bytes.min(fits).max(1), max_bytes, each_gets_a_batch: false },
            requested_bytes: request.max_bytes,
            max_wait: Duration::from_millis(max_wait_ms),
            quota,
        })
    }

    async fn wait(self, awaited: Awaited) -> Response {
        let mut round = match awaited {
            Awaited::Confirmation(round) => round,
            Awaited::Records(progress) => match self.wait_for_records(progress).await {
                ControlFlow::Break(response) => return response,
                ControlFlow::Continue(round) => round,
            },
        };
        Box::pin(self.confirm_resets(&mut round)).await;
        let mut set = self.set.lock();
        self.if_superseded(&set).unwrap_or_else(|| self.respond(&mut set, *round))
    }

    /// Returns the response, or else the complete round that needs a confirmation.
    async fn wait_for_records(&self, progress: Progress) -> ControlFlow<Response, Box<Round>> {
        let waiter = self.set.lock().waiter().clone();
        let stopping = self.broker.connections.stopping();
        let mut disk_wait = progress.cold_slot.and_then(|slot| self.begin_disk_wait(slot));
        let round = |wakeup| {
            drop(disk_wait.take());
            match self.round(wakeup) {
                ControlFlow::Break(response) => ControlFlow::Break(ControlFlow::Break(response)),
                ControlFlow::Continue(Awaited::Confirmation(round)) => ControlFlow::Break(ControlFlow::Continue(round)),
                ControlFlow::Continue(Awaited::Records(progress)) => {
                    disk_wait = progress.cold_slot.and_then(|slot| self.begin_disk_wait(slot));
                    ControlFlow::Continue(progress)
                }
            }
        };
        fetch_wait::wait(&waiter, self.max_wait, progress, stopping, round).await
    }

    #[cold]
    fn begin_disk_wait(&self, slot: usize) -> Option<DiskWaitGuard> {
        // A later request may have changed the slots.
        let partition = Some(self.set.lock()).filter(|set| set.request == self.number)?.partition(slot)?;
        self.broker.clients.begin_disk_wait(&*monitor::client()?, Access::Read, partition.topic())
    }

    /// Reads the pending partitions, and returns the response if the fetch need not wait any longer.
    fn round(&self, wakeup: Wakeup) -> ControlFlow<Response, Awaited> {
        let mut set = self.set.lock();
        if let Some(response) = self.if_superseded(&set) {
            return ControlFlow::Break(response);
        }
        let round = self.read(&mut set);
        if !round.progress.is_complete(wakeup, self.bounds.min_bytes) && set.ended_request != self.number {
            return ControlFlow::Continue(Awaited::Records(round.progress));
        }
        set.stop_waiting();
        if self.needs_confirmation(&set, &round) {
            return ControlFlow::Continue(Awaited::Confirmation(Box::new(round)));
        }
        ControlFlow::Break(self.respond(&mut set, round))
    }

    /// The response if a later request has taken over the session.
    #[inline]
    fn if_superseded(&self, set: &FetchSet) -> Option<Response> {
        let Session::Resumed(session_id) = self.session else { return None };
        if set.request == self.number {
            return None;
        }
        // Both requests use the same waiter, so wake it again: this wakeup may have been meant for the later request.
        set.waiter().wake();
        Some(Response::session_error(self.version, SessionError::InvalidEpoch { session_id }))
    }

    fn read(&self, set: &mut FetchSet) -> Round {
        let (broker, client) = (&self.broker, &self.client);
        let Some(Ok((id, _))) = client.follower else {
            let Client { read_committed, may_use_follower, is_debugging, .. } = *client;
            let is_isolated = broker.topics.view().client_access() == ClientAccess::Isolated;
            let rack = client.rack.as_deref();
            let consumer = ConsumerRead { read_committed, may_use_follower, is_debugging, rack, is_isolated };
            return set.read(&ReadFor::Consumer(consumer), self.bounds, &broker.cold_reads);
        };
        let pointer_budget = Cell::new(RESPONSE_SLICE_BYTES);
        let follower = FollowerRead {
            id,
            view: broker.topics.view(),
            throttled_rate: &|| broker.config().leader_replication_throttled_rate as f64,
            recovery_rate: &|| throttle::recovery_rate(&broker.config()),
            is_electable: &|partition: &Partition| replica::is_electable(broker, partition, id),
            is_adding: &|it: &Partition| throttle::is_adding(&broker.topics.image(), it.topic_id(), it.index(), id),
            pointer_budget: client.flags.accepts_pointers.then_some(&pointer_budget),
        };
        set.read(&ReadFor::Follower(follower), self.bounds, &broker.cold_reads)
    }

    fn respond(&self, set: &mut FetchSet, mut round: Round) -> Response {
        let bytes = round.progress.bytes;
        let throttle_time_ms = self.quota.as_ref().map_or(0, |quota| quota.excess_ms(&self.broker, bytes));
        let session_id = self.keep(set, &round, throttle_time_ms == 0);
        let reads_synced_offset = self.client.follower.is_some() && bytes as u64 > HEAVY_BYTES;
        let head = ResponseHead { throttle_time_ms, error_code: 0, session_id, reads_synced_offset };
        if throttle_time_ms > 0 {
            // The throttled client waits and repeats its request, so the partitions stay pending.
            return Response::empty(self.version, head);
        }
        if bytes > 0 && self.client.follower.is_none() {
            misuse::fetched(&self.broker, set, &round, self.requested_bytes);
        } else if bytes > 0 && self.broker.tiering.is_some() && matches!(self.client.follower, Some(Ok(_))) {
            replica::count_fallback(&self.broker, &round);
        }
        if let Some(locality) = self.locality() {
            racks::count_fetch(locality, &self.client, set, &round);
        }
        let is_incremental = matches!(self.session, Session::Resumed(_));
        set.report(&mut round, is_incremental);
        let encoder = response::Encoder {
            broker: &self.broker,
            connection: &self.connection,
            version: self.version,
            read_committed: self.client.read_committed,
        };
        encoder.encode(head, set, round.visits, is_incremental)
    }

    /// The client's rack relative to this broker's; `None` without `broker.rack`. It must be called on the connection's task.
    #[inline]
    fn locality(&self) -> Option<Locality> {
        Some(racks::of_fetcher(self.broker.clients.rack.as_deref()?, &self.client, self.broker.topics.view()))
    }

    /// Keeps the fetch set for the next request, in a session or else with the connection. Returns the session id.
    fn keep(&self, set: &FetchSet, round: &Round, may_create: bool) -> i32 {
        let (broker, size) = (&self.broker, set.partitions.len());
        match self.session {
            Session::Resumed(id) => return id,
            _ if !set.partitions.may_be_cached() => return NO_SESSION,
            Session::Requested if may_create => {
                let (by_topic_id, is_follower) =
                    (self.version >= TOPIC_ID_SINCE, matches!(self.client.follower, Some(Ok(_))));
                let id = broker.fetch_sessions.create(&self.set, size, by_topic_id, is_follower, broker.clock.now_ms());
                if id != NO_SESSION {
                    if is_follower {
                        broker.fetch_sessions.bind_to_connection(id, self.connection.id);
                    }
                    return id;
                }
            }
            Session::Requested | Session::None => {}
        }
        let retain = |set, size| broker.retained_fetches.put(self.connection.id, set, size, broker.clock.coarse_ms());
        // Do not retain a fetch set in which most partitions were rejected: those are looked up again for each request anyway.
        let is_retained = 2 * round.rejected() <= size && retain(self.set.clone(), size);
        if !is_retained && matches!(self.client.follower, Some(Ok(_))) {
            retain(Arc::new(FetchSet::after_dropped().into()), 0);
        }
        NO_SESSION
    }
}

/// Ends the long poll of this connection's fetch session, so that the waiting request responds immediately.
#[cold]
fn end_poll(ctx: &Context<'_>) {
    let Some(set): Option<SharedSet> = ctx.broker.fetch_sessions.of_connection(ctx.connection.id) else { return };
    let mut set = set.lock();
    set.ended_request = set.request;
    set.waiter().wake();
}

/// Returns the fetch set of the request's session, or else the set that its connection has retained, or a new one.
fn find_set(request: &Request, ctx: &Context<'_>) -> Result<(SharedSet, Session), SessionError> {
    let (broker, id) = (ctx.broker, request.session_id);
    let session = match request.session_epoch {
        INITIAL_EPOCH => Session::Requested,
        FINAL_EPOCH => Session::None,
        epoch => {
            let set =
                broker.fetch_sessions.resume(id, epoch, ctx.api_version >= TOPIC_ID_SINCE, broker.clock.now_ms())?;
            return Ok((set, Session::Resumed(id)));
        }
    };
    broker.fetch_sessions.close(id);
    Ok((broker.retained_fetches.take(ctx.connection.id).unwrap_or_default(), session))
}

/// Merges a request's partitions into its fetch set. A session that loses its last partition is closed.
fn merge(set: &mut FetchSet, session: &mut Session, request: &Request, ctx: &Context<'_>) -> Result<(), SessionError> {
    let keys = |topics: &[Topic]| -> Vec<(TopicKey, usize)> {
        let key = |topic: &Topic| match ctx.api_version >= TOPIC_ID_SINCE {
            true => TopicKey::Id(topic.id),
            false => TopicKey::Name(topic.name.as_str().into()),
        };
        topics.iter().map(|topic| (key(topic), topic.partitions)).collect()
    };
    set.request += 1;
    let (topics, partitions) = (keys(&request.topics), &mut set.partitions);
    let named = with_topics(&topics, &request.partitions).map(|(topic, named)| (topic, named.index, params(named)));
    let Session::Resumed(id) = *session else {
        partitions.replace(named);
        return Ok(());
    };
    let size = partitions.len();
    for (topic, index, params) in named {
        partitions.put(topic, index, params);
    }
    let forgotten = keys(&request.forgotten_topics);
    with_topics(&forgotten, &request.forgotten).for_each(|(topic, index)| partitions.forget(topic, *index));
    let sessions = &ctx.broker.fetch_sessions;
    if partitions.is_empty() {
        sessions.close(id);
        partitions.replace([]);
        *session = Session::None;
        Ok(())
    } else if !partitions.may_be_cached() {
        sessions.close(id);
        Err(SessionError::NotFound)
    } else if partitions.len() != size {
        sessions.resize(id, partitions.len(), ctx.broker.clock.now_ms())
    } else {
        Ok(())
    }
}

/// Pairs each item with its topic. `topics` has the number of consecutive items of each.
fn with_topics<'a, T>(topics: &'a [(TopicKey, usize)], items: &'a [T]) -> impl Iterator<Item = (&'a TopicKey, &'a T)> {
    topics.iter().flat_map(|(topic, count)| std::iter::repeat_n(topic, *count)).zip(items)
}

fn params(named: &PartitionRequest) -> Params {
    let PartitionRequest {
        fetch_offset,
        synced_offset,
        log_start_offset,
        max_bytes,
        current_leader_epoch,
        last_fetched_epoch,
        ..
    } = *named;
    Params { fetch_offset, synced_offset, log_start_offset, max_bytes, current_leader_epoch, last_fetched_epoch }
}

/// Looks up and authorizes the partitions that are new or whose metadata has changed. Consecutive partitions of a topic share one
/// lookup.
fn resolve(set: &mut FetchSet, client: &Client, registry: &Arc<Registry>, ctx: &Context<'_>) {
    let mut last: Option<(TopicKey, Result<&topics::Topic, i16>)> = None;
    set.resolve(client, &registry.invalidations, |wanted| {
        let topic = match (&last, client.follower) {
            // A rejected follower does not even learn which topics exist.
            (_, Some(Err(code))) => Err(code),
            (Some((key, topic)), _) if *key == wanted.topic => *topic,
            _ => {
                let topic = find_topic(&wanted.topic, client, registry, ctx).map_err(|error| error.code());
                last = Some((wanted.topic.clone(), topic));
                topic
            }
        };
        topic?.partition(wanted.partition).map_err(|error| errors::find(error).code())
    });
}

fn find_topic<'a>(
    key: &TopicKey,
    client: &Client,
    registry: &'a Registry,
    ctx: &Context<'_>,
) -> Result<&'a topics::Topic, ResponseError> {
    // A follower needs no topic ACL, because it was already authorized for ClusterAction.
    if client.follower.is_none() {
        match key {
            TopicKey::Name(name) => ctx.check(Operation::Read, ResourceType::Topic, name),
            TopicKey::Id(id) => ctx.check_topic_id(Operation::Read, *id),
        }
        .map_err(|denied| denied.error)?;
    }
    let topic = match key {
        TopicKey::Name(name) => registry.topic(name).ok_or(ResponseError::UnknownTopicOrPartition),
        TopicKey::Id(id) => registry.topic_by_id(*id).ok_or(ResponseError::UnknownTopicId),
    };
    topic.map(|topic| &**topic)
}

#[cfg(test)]
mod tests;
