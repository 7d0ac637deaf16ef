//! Fetch 0 to 3, whose clients read message sets instead of batches.
//!
//! Version notes: 1 adds the throttle time, 2 magic 1, 3 a limit for the whole response (KIP-74).
//!
//! The request waits like any other. Its records are then converted on a blocking thread, a few responses at a time, and
//! count as unsent memory until the client has read them.

use std::num::NonZero;
use std::ops::ControlFlow;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use bytes::Bytes;
use jackdaw_protocol::fetch::{BATCHES_SINCE, MAX_BYTES_SINCE, ResponseHead, with_current_fields};
use jackdaw_protocol::records::legacy::Magic;
use tokio::sync::{Semaphore, SemaphorePermit};

use super::response::{Encoder, Response};
use super::{Fetch, decode};
use crate::api::{Context, Served};
use crate::clients::racks;
use crate::net::{Outgoing, counted};
use crate::partition::down_conversion::{self, Format};
use crate::partition::fetch_set::FollowerFlags;
use crate::partition::fetch_set::Round;
use crate::partition::fetch_wait::{self, Progress, Wakeup};
use crate::partition::traffic::Locality;
use crate::spawn;

const MAGIC_1_SINCE: i16 = 2;
/// The maximum bytes of records in one response, whatever the request allows. Unlike mapped batches, converted records use heap
/// memory.
const RESPONSE_BYTES: i32 = 8 * 1024 * 1024;
/// How long a response waits for unread responses to release memory, before it is sent without records.
const MEMORY_WAIT: Duration = Duration::from_secs(5);

/// Conversions may use half of the cores, and at least two threads.
static CONVERTERS: LazyLock<Semaphore> =
    LazyLock::new(|| Semaphore::new((std::thread::available_parallelism().map_or(1, NonZero::get) / 2).max(2)));

/// Handles one Fetch request of version 0 to 3.
#[cold]
pub(super) fn serve(ctx: &Context<'_>, correlation_id: i32, body: &Bytes, out: &mut Outgoing) -> Served {
    let version = ctx.api_version;
    let mut request = match decode(BATCHES_SINCE, with_current_fields(version, body), &mut FollowerFlags::default()) {
        Ok(request) => request,
        Err(reason) => return Served::Close(format!("version {version}, read as version {BATCHES_SINCE}: {reason}")),
    };
    request.max_bytes = request.max_bytes.min(RESPONSE_BYTES);
    let mut fetch = match Fetch::begin(&request, FollowerFlags::default(), ctx) {
        Ok(fetch) => fetch,
        Err(error) => {
            let written = Response::session_error(version, error).write(correlation_id, version, out);
            return written.map_or_else(Served::Close, |()| Served::Answered);
        }
    };
    // Read at least one batch of each partition, because a batch above the fetch size may contain messages that fit.
    fetch.bounds.each_gets_a_batch = true;
    let deadline = ctx.broker.clock.monotonic() + fetch.max_wait;
    Served::Later(Box::pin(async move {
        match respond(Arc::new(fetch), deadline).await {
            Ok(response) => response.into_outgoing(correlation_id, version),
            Err(error) => Outgoing::broken(format!("cannot down-convert a Fetch response: {error}")),
        }
    }))
}

async fn respond(fetch: Arc<Fetch>, deadline: Duration) -> Result<Response, tokio::task::JoinError> {
    loop {
        let mut round = complete_round(&fetch, deadline).await;
        fetch.confirm_resets(&mut round).await;
        if round.progress.bytes == 0 {
            return Ok(encode(&fetch, round, None));
        }
        let Some(permit) = converter(&fetch).await else {
            tracing::warn!("an old client gets no records: unread responses exceed admin.response.max.bytes");
            drop_records(&mut round);
            return Ok(encode(&fetch, round, None));
        };
        let (fetch, locality) = (fetch.clone(), fetch.locality());
        let converting = spawn::blocking(move || {
            let _permit = permit;
            convert(&fetch, round, deadline, locality)
        });
        if let Some(response) = converting.await? {
            return Ok(response);
        }
    }
}

/// Reads the partitions repeatedly until there is enough data for a response, or the deadline passes.
async fn complete_round(fetch: &Fetch, deadline: Duration) -> Round {
    let read = |wakeup| -> ControlFlow<Round, Progress> {
        let mut set = fetch.set.lock();
        let round = fetch.read(&mut set);
        if !round.progress.is_complete(wakeup, fetch.bounds.min_bytes) {
            return ControlFlow::Continue(round.progress);
        }
        set.stop_waiting();
        ControlFlow::Break(round)
    };
    let max_wait = deadline.saturating_sub(fetch.broker.clock.monotonic());
    let progress = match read(if max_wait.is_zero() { Wakeup::Deadline } else { Wakeup::Change }) {
        ControlFlow::Break(round) => return round,
        ControlFlow::Continue(progress) => progress,
    };
    let waiter = fetch.set.lock().waiter().clone();
    fetch_wait::wait(&waiter, max_wait, progress, fetch.broker.connections.stopping(), read).await
}

/// Waits for memory and for a permit to convert. Conversions stop at half of the budget for unsent responses, so that old
/// consumers that do not read cannot block the responses of other APIs.
async fn converter(fetch: &Fetch) -> Option<SemaphorePermit<'static>> {
    let budget = fetch.broker.config().memory.response_bytes;
    let (connections, id) = (&fetch.broker.connections, fetch.connection.id);
    loop {
        tokio::time::timeout(MEMORY_WAIT, connections.unsent_below(id, budget)).await.ok()?;
        let permit = CONVERTERS.acquire().await.ok()?;
        if connections.unsent_bytes(id, budget) < budget {
            return Some(permit);
        }
    }
}

/// Down-converts the records and encodes the response. `None` if no record is visible to the client, and the request may still
/// wait or has more to read.
fn convert(fetch: &Fetch, mut round: Round, deadline: Duration, locality: Option<Locality>) -> Option<Response> {
    let (clock, version) = (&fetch.broker.clock, fetch.version);
    let started = clock.monotonic();
    let magic = if version >= MAGIC_1_SINCE { Magic::V1 } else { Magic::V0 };
    let format = Format { magic, accepts_oversized: version >= MAX_BYTES_SINCE };
    // Before version 3, clients do not rotate their partitions. Start at a random one, so that the last ones do not starve.
    let first = if version >= MAX_BYTES_SINCE { 0 } else { started.subsec_micros() as usize % round.visits.len() };
    let has_skipped =
        down_conversion::convert(&mut fetch.set.lock(), &mut round, format, fetch.bounds.max_bytes, first);
    let now = clock.monotonic();
    if fetch.quota.is_some() {
        fetch.connection.worked.add(now.saturating_sub(started));
    }
    if has_skipped && round.progress.bytes == 0 && (now < deadline || round.progress.leaves_records) {
        return None;
    }
    let mut response = encode(fetch, round, locality);
    // `Outgoing` does not count the memory of every second part, which it assumes to be mapped. So interleave empty parts.
    response.parts = response.parts.into_iter().flat_map(|part| [counted(part.into()), Bytes::new()]).collect();
    Some(response)
}

/// Encodes the response. Unlike in later versions, a throttled response lists its partitions: Kafka 0.8's consumers fail on a
/// missing one.
fn encode(fetch: &Fetch, mut round: Round, locality: Option<Locality>) -> Response {
    let Fetch { broker, connection, version, quota, .. } = fetch;
    let throttle_time_ms = quota.as_ref().map_or(0, |quota| quota.excess_ms(broker, round.progress.bytes));
    if throttle_time_ms > 0 {
        drop_records(&mut round);
    }
    let mut set = fetch.set.lock();
    fetch.keep(&set, &round, false);
    if let Some(locality) = locality {
        racks::count_fetch(locality, &fetch.client, &set, &round);
    }
    set.report(&mut round, false);
    let encoder = Encoder { broker, connection, version: *version, read_committed: false };
    encoder.encode(ResponseHead { throttle_time_ms, ..ResponseHead::default() }, &set, round.visits, false)
}

fn drop_records(round: &mut Round) {
    round.progress.bytes = 0;
    for read in round.visits.iter_mut().filter_map(|visit| visit.result.as_mut().ok()) {
        read.records = Bytes::new();
    }
}
