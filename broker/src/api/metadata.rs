//! Metadata, 0 to 13: brokers, topics, leaders; creates topics that clients mention (`auto.create.topics.enable`).
//!
//! Version notes: in 0 an empty list means all topics, from 1 on null does; 1 adds the controller, racks and internal
//! topics, 2 the cluster id, 4 the flag against auto-creation (before, it is taken as given), 5 offline replicas, 7
//! leader epochs, 8 allowed operations, 10 topic ids, 12 topics asked by id; 13 a top-level error (KIP-1102).
//!
//! A topic that is created on the way is answered as unknown, as Kafka does; the client's next request finds it.
//!
//! `listing` selects and authorizes the topics, and `response` encodes them. This file decides when and where: a small
//! response comes straight from the codec, a larger one from cached pieces, and a very large one from a blocking thread.

mod listing;
mod response;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use jackdaw_broker_core::limits::{LARGE_RESPONSE_BYTES, UNSENT_RESPONSES};
use jackdaw_protocol::messages::{MetadataRequest, MetadataResponse, StrBytes};
use tokio::sync::OwnedSemaphorePermit;

use super::shared::admission::admit;
use super::shared::{handler, throttle};
use super::{ConnectionInfo, Context, Handler, Reply, Served};
use crate::broker::Broker;
use crate::clients::monitor::{self, Monitor};
use crate::net::Outgoing;
use crate::spawn;
use crate::topics::Caller;
use listing::Listing;
use response::Pieces;

/// Below this many partitions, encoding a response is cheaper than using the cache.
const CACHED_FROM_PARTITIONS: usize = 32;
/// Above this many partitions, a response can take milliseconds, so it is not built on a request worker.
const INLINE_PARTITIONS: usize = 5_000;
const NO_MEMORY: &str =
    "no memory for a large Metadata response: unread responses fill the memory that admin.response.max.bytes allows";

/// The response as a message. Connections use [`serve`], which also bounds memory and the time on a request worker.
impl Handler for MetadataRequest {
    fn auto_creates(&self, ctx: &Context<'_>) -> bool {
        let broker = ctx.broker;
        let names_missing_topic = || {
            let registry = broker.topics.glance();
            let mut names = self.topics.iter().flatten().filter_map(|topic| topic.name.as_ref());
            names.any(|name| registry.topic(name).is_none())
        };
        self.allow_auto_topic_creation && names_missing_topic() && broker.config().auto_create_topics_enable
    }

    fn handle(self, ctx: &Context<'_>) -> Reply<MetadataResponse> {
        Reply::Now(response::message(Listing::of(&self, ctx), ctx))
    }
}

/// Guards, decodes and handles one request body.
pub(super) fn serve(ctx: &Context<'_>, correlation_id: i32, body: Bytes, out: &mut Outgoing) -> Served {
    // A waiting request stays in memory too.
    let may_wait = body.len() <= LARGE_RESPONSE_BYTES;
    let request: MetadataRequest = match super::decode(ctx.api_version, body) {
        Ok(request) => request,
        Err(reason) => return Served::Close(reason),
    };
    let auto_creates = request.auto_creates(ctx);
    let serve = move |ctx: &Context<'_>, out: &mut Outgoing| {
        try_serve(request, may_wait, ctx, correlation_id, out).unwrap_or_else(Served::Close)
    };
    if auto_creates { admit(Caller::AutoCreation, ctx, out, serve) } else { serve(ctx, out) }
}

fn try_serve(
    request: MetadataRequest,
    may_wait: bool,
    ctx: &Context<'_>,
    correlation_id: i32,
    out: &mut Outgoing,
) -> Result<Served, String> {
    let version = ctx.api_version;
    let has_memory = has_memory(ctx.broker, ctx.connection);
    if !has_memory && !may_wait {
        return Err(NO_MEMORY.to_owned());
    }
    let is_for_all = listing::named(&request, version).is_none();
    if is_for_all {
        monitor::with(Monitor::listed_topics);
    }
    if is_for_all && may_wait && ctx.broker.topics.glance().image.partition_count() > INLINE_PARTITIONS {
        // Even authorizing this many topics takes too long.
        return Ok(Deferred::new(request, correlation_id, ctx).serve(Step::List));
    }
    let listing = Listing::of(&request, ctx);
    let partitions = listing.partitions();
    if partitions > INLINE_PARTITIONS && may_wait {
        return Ok(Deferred::new(request, correlation_id, ctx).serve(Step::Encode(listing)));
    }
    if partitions < CACHED_FROM_PARTITIONS && has_memory {
        let response = response::message(listing, ctx);
        handler::write::<MetadataRequest>(response, throttle::of_request(ctx), correlation_id, version, out)?;
        return Ok(Served::Answered);
    }
    let pieces = Pieces::of(&listing, ctx)?;
    if !has_memory && pieces.bytes() > LARGE_RESPONSE_BYTES {
        return Ok(Deferred::new(request, correlation_id, ctx).serve(Step::WaitForMemory));
    }
    pieces.write(throttle::of_request(ctx), correlation_id, out)?;
    Ok(Served::Answered)
}

/// The memory that the unread responses of all connections can use.
fn budget(broker: &Broker) -> usize {
    broker.config().memory.response_bytes.saturating_mul(UNSENT_RESPONSES)
}

fn has_memory(broker: &Broker, connection: &ConnectionInfo) -> bool {
    let budget = budget(broker);
    broker.connections.unsent_bytes(connection.id, budget) < budget
}

/// A request whose response is built on a blocking thread.
struct Deferred {
    request: MetadataRequest,
    correlation_id: i32,
    throttle_ms: i32,
    broker: Arc<Broker>,
    connection: Arc<ConnectionInfo>,
    client_id: Option<StrBytes>,
    api_key: i16,
    api_version: i16,
}

/// The next step of a deferred request.
enum Step {
    List,
    Encode(Listing),
    /// The response is large, and the budget was used up. The topics are listed again after the wait.
    WaitForMemory,
}

impl Deferred {
    fn new(request: MetadataRequest, correlation_id: i32, ctx: &Context<'_>) -> Arc<Deferred> {
        Arc::new(Deferred {
            request,
            correlation_id,
            throttle_ms: throttle::of_request(ctx),
            broker: ctx.broker.clone(),
            connection: ctx.connection.clone(),
            client_id: ctx.client_id.cloned(),
            api_key: ctx.api_key,
            api_version: ctx.api_version,
        })
    }

    /// The API is exclusive: otherwise responses that are queued after this one could hold the memory that it waits for.
    fn serve(self: Arc<Deferred>, mut step: Step) -> Served {
        Served::Later(Box::pin(async move {
            loop {
                let permit = match &step {
                    Step::WaitForMemory => self.builder_with_memory().await,
                    Step::List | Step::Encode(_) => self.broker.metadata_cache.builder().await,
                };
                let this = self.clone();
                let build = move || {
                    // Held until the response counts as unread, even if the connection closes first.
                    let _permit = permit;
                    this.charged(|| this.build(step))
                };
                match spawn::blocking(build).await {
                    Ok(Ok(Some(out))) => return out,
                    Ok(Ok(None)) => step = Step::WaitForMemory,
                    Ok(Err(reason)) => return Outgoing::broken(reason),
                    Err(error) => return Outgoing::broken(format!("cannot build a Metadata response: {error}")),
                }
            }
        }))
    }

    /// Waits until a builder is free while the unread responses are below the budget. Clients would take a partial response for
    /// the whole, and only version 13 has a top-level error, so the connection is closed if the wait times out.
    async fn builder_with_memory(&self) -> OwnedSemaphorePermit {
        let wait = async {
            loop {
                self.broker.connections.unsent_below(self.connection.id, budget(&self.broker)).await;
                let permit = self.broker.metadata_cache.builder().await;
                if has_memory(&self.broker, &self.connection) {
                    return permit;
                }
            }
        };
        let timeout = Duration::from_millis(self.broker.config().request_timeout_ms);
        let Ok(permit) = tokio::time::timeout(timeout, wait).await else {
            self.broker.connections.close(self.connection.id, NO_MEMORY);
            // The connection drops this future when it closes.
            return std::future::pending().await;
        };
        permit
    }

    /// The response, or `None` if it has to wait for memory.
    fn build(&self, step: Step) -> Result<Option<Outgoing>, String> {
        let Deferred { broker, connection, api_key, api_version, .. } = self;
        let client_id = self.client_id.as_ref();
        let ctx = Context { broker, connection, client_id, api_key: *api_key, api_version: *api_version };
        let has_waited = matches!(step, Step::WaitForMemory);
        let listing = match step {
            Step::Encode(listing) => listing,
            Step::List | Step::WaitForMemory => Listing::of(&self.request, &ctx),
        };
        let pieces = Pieces::of(&listing, &ctx)?;
        if !has_waited && !has_memory(broker, connection) && pieces.bytes() > LARGE_RESPONSE_BYTES {
            return Ok(None);
        }
        let mut out = Outgoing::default();
        pieces.write(self.throttle_ms, self.correlation_id, &mut out)?;
        Ok(Some(out))
    }

    /// Charges the time of `work` to the client's `request_percentage`, as the connection does for time on a request worker.
    fn charged<T>(&self, work: impl FnOnce() -> T) -> T {
        let started = self.broker.clock.monotonic();
        let result = work();
        self.connection.worked.add(self.broker.clock.monotonic().saturating_sub(started));
        result
    }
}

#[cfg(test)]
mod tests;
