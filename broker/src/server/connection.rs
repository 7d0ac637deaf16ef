//! One client connection: a single task that reads requests, handles them and writes responses.
//!
//! Frames are split from one read buffer, and Produce requests that arrived together are appended together. Responses
//! are sent in request order, as Kafka's protocol guide requires, coalesced into one vectored write. A pending response
//! (a long poll, a join, a durable ack) holds a slot while a bounded number of later requests are handled.

use std::future::poll_fn;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Context as TaskContext, Poll, ready};
use std::time::Duration;

use bytes::{BufMut, Bytes, BytesMut};
use jackdaw_broker_core::clock::Stopwatch;
use jackdaw_broker_core::limits;
use jackdaw_protocol::frame::{self, Frame, FrameError, Next, Splitter};
use jackdaw_protocol::messages::{
    FetchRequest, FindCoordinatorRequest, MetadataRequest, OffsetCommitRequest, ProduceRequest, Request,
};
use jackdaw_security::sasl::Mechanism;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::{Instant, Sleep, sleep};

use super::identity::{identify, record_header};
use super::large_requests::Place;
use super::pre_auth::{self, LoginDeadlines};
use crate::api::produce::ProduceRun;
use crate::api::{self, ConnectionInfo, Context, Served};
use crate::authentication::Barred;
use crate::authorizer;
use crate::broker::{Broker, Serving};
use crate::loggers::THROTTLING;
use crate::metrics::requests::{ErrorCounts, InFlight};
use crate::net::backlogs::{PROGRESS_BYTES, UNCOUNTED_BYTES};
use crate::net::buffers;
use crate::net::connections::{BUSY, HELD_UP, Refused, Vitals};
use crate::net::request_budget::Share;
use crate::net::response_queue::ResponseQueue;
use crate::net::stream::Stream;
use crate::net::tls::step_timeout;
use crate::partition::ClientAccess;

/// Why a connection ends.
#[derive(Debug, thiserror::Error)]
enum Closing {
    #[error("the client closed it")]
    ByPeer,
    #[error("{0}")]
    Watch(&'static str),
    #[error("{0}")]
    Io(#[from] io::Error),
    #[error("{0}")]
    Frame(#[from] FrameError),
    #[error("{0}")]
    Request(String),
    #[error("{0}")]
    Refused(#[from] Refused),
    #[error("{0}")]
    Barred(#[from] Barred),
    #[error("this broker's metadata is stale")]
    StaleMetadata,
    /// Not a failure: pauses request handling while a Kerberos ticket is verified. It is an error variant so that the path of
    /// other requests needs no extra branch.
    #[error("a Kerberos ticket awaits verification")]
    Ticket(Bytes),
}

impl Closing {
    /// The kind of invalid input. Before authentication each kind is logged once for each address, so that a misconfigured
    /// client is visible among port scanners.
    fn kind(&self) -> &'static str {
        match self {
            Closing::Frame(FrameError::TlsHello) => "TLS instead of a request",
            Closing::Frame(FrameError::Http) => "HTTP instead of a request",
            _ => "invalid request",
        }
    }
}

struct Connection {
    stream: Stream,
    info: Arc<ConnectionInfo>,
    vitals: Arc<Vitals>,
    /// Whether the connection has been classified as a client's or another node's.
    is_known: bool,
    broker: Arc<Broker>,
    splitter: Splitter,
    input: BytesMut,
    /// The time since the latest socket read, at which every complete frame in `input` had arrived.
    since_read: Stopwatch,
    /// The total size of the incomplete frame in `input`; 0 between frames.
    frame_bytes: usize,
    /// The part of the request budget that a frame larger than a read buffer holds, while it arrives and is handled.
    share: Share,
    /// The bytes of the large frame that had arrived when its progress was last recorded.
    frame_mark: usize,
    /// The size of the large frame's buffer.
    share_bytes: usize,
    /// Whether `input` may have unhandled frames, because backpressure has stopped their processing.
    held_back: bool,
    run: ProduceRun,
    /// A request that waits: for earlier Produce requests to be appended, for earlier responses, for its turn as a large
    /// request, or for the verification of its Kerberos ticket.
    postponed: Option<Box<(&'static api::Row, Frame, InFlight)>>,
    /// Whether the postponed request waits for nothing but its turn.
    awaits_turn: bool,
    place: Arc<Place>,
    responses: ResponseQueue,
    /// The memory of unread responses that the registry has counted.
    backlog: usize,
    /// The deadlines for authentication. Set on a SASL listener until the client has authenticated.
    entry: Option<LoginDeadlines>,
    /// The throttle of a client that has exceeded its quota. Until it ends, the connection reads and handles no request.
    pause: Option<Pin<Box<Sleep>>>,
    /// Whether the client has produced, fetched or committed while this broker could reach no other node.
    has_used_partition: bool,
}

/// Serves a connection until either side closes it. On a SASL listener, the client must authenticate by `deadline`.
pub(crate) async fn run(
    stream: Stream,
    info: Arc<ConnectionInfo>,
    vitals: Arc<Vitals>,
    broker: Arc<Broker>,
    deadline: Instant,
) {
    identify(&vitals.activity, &info, &broker, None);
    let entry = info.login.as_ref().map(|_| LoginDeadlines::until(deadline, step_timeout(&broker.config())));
    let splitter = Splitter::new(match &entry {
        Some(_) => broker.config().sasl.max_receive_size,
        None => broker.config().socket_request_max_bytes,
    });
    let shared = vitals.clone();
    let mut connection = Connection {
        stream,
        run: ProduceRun::of_connection(info.clone()),
        info,
        is_known: vitals.is_known,
        vitals,
        since_read: broker.clock.stopwatch(),
        responses: ResponseQueue::counted_in(broker.requests.clone()),
        place: Place::new(broker.large_requests.clone()),
        broker,
        splitter,
        input: BytesMut::new(),
        frame_bytes: 0,
        share: Share::default(),
        frame_mark: 0,
        share_bytes: 0,
        backlog: 0,
        held_back: false,
        postponed: None,
        awaits_turn: false,
        entry,
        pause: None,
        has_used_partition: false,
    };
    // The guard is declared after the connection, so that it is dropped before the socket closes.
    let _lent = shared.socket.lend(connection.stream.descriptor());
    let closing = connection.serve_timed().await;
    connection.report(&closing);
}

impl Connection {
    /// Serves the connection. If quotas exist, it records the thread time that this takes, for the request quota.
    async fn serve_timed(&mut self) -> Closing {
        let (broker, info, place) = (self.broker.clone(), self.info.clone(), self.place.clone());
        let mut serving = std::pin::pin!(self.serve());
        poll_fn(|cx| {
            let started = broker.quotas.is_on().then(|| broker.clock.monotonic());
            let polled = serving.as_mut().poll(cx);
            if let Some(started) = started {
                info.worked.add(broker.clock.monotonic().saturating_sub(started));
            }
            place.after_poll(cx);
            polled
        })
        .await
    }

    async fn serve(&mut self) -> Closing {
        let closing = loop {
            let ticket = match self.work() {
                Ok(()) => None,
                Err(Closing::Ticket(token)) => Some(token),
                Err(closing) => break closing,
            };
            if let Some(token) = ticket
                && let Err(closing) = Box::pin(self.verify_ticket(token)).await
            {
                break closing;
            }
            if let Err(closing) = poll_fn(|cx| self.poll_progress(cx)).await {
                break closing;
            }
        };
        let delay = Duration::from_millis(self.broker.config().sasl.failure_delay_ms);
        let end = self.entry.as_ref().map(|entry| entry.end(delay));
        let is_barred = matches!(closing, Closing::Barred(_));
        if is_barred {
            self.broker.authentication.refused.inc();
            // The delay of each rejection slows down the guessing of passwords.
            pre_auth::until(end, sleep(delay)).await;
        }
        if self.may_owe_responses(&closing) {
            pre_auth::until(end, self.take_leave(is_barred)).await;
        } else if matches!(closing, Closing::StaleMetadata | Closing::Refused(_)) {
            // kafkajs tries its next bootstrap server after a reset, but not after an orderly close.
            self.stream.reset_on_close();
        }
        closing
    }

    /// Whether responses may still be in the queue, the TLS buffer or the socket. Closing a socket that has unread input discards
    /// its unsent output, and unread input is usual after an invalid request.
    fn may_owe_responses(&self, closing: &Closing) -> bool {
        match closing {
            _ if self.vitals.is_evicted.load(Ordering::Relaxed) => false,
            Closing::ByPeer | Closing::Io(_) => false,
            Closing::Frame(_) | Closing::Request(_) => true,
            _ => !self.responses.is_empty() || self.vitals.stalled_since_ms.load(Ordering::Relaxed) != 0,
        }
    }

    /// Sends the responses that become ready soon, and closes the connection. With `may_go_first`, the client gets time to close
    /// first: some clients notice a closed connection before its last response, and would miss the reason for their rejection.
    async fn take_leave(&mut self, may_go_first: bool) {
        let flush = |connection: &mut Self, cx: &mut TaskContext<'_>| match connection.poll_responses(cx) {
            Ok(()) if !connection.responses.is_empty() => Poll::Pending,
            sent => Poll::Ready(sent.is_ok()),
        };
        let sent = tokio::time::timeout(limits::LAST_ANSWERS, poll_fn(|cx| flush(self, cx))).await;
        if sent == Ok(true) && may_go_first {
            let _ = tokio::time::timeout(limits::LINGER, self.read_to_end()).await;
        }
        if sent == Ok(true) {
            let _ = tokio::time::timeout(limits::LINGER, self.shut_down()).await;
        }
    }

    /// Ends the output and drains the input, because closing a socket with unread input discards its unsent output.
    async fn shut_down(&mut self) {
        if self.stream.shutdown().await.is_ok() {
            self.read_to_end().await;
        }
    }

    async fn read_to_end(&mut self) {
        self.input.clear();
        while matches!(self.stream.read_buf(&mut (&mut self.input).limit(limits::READ_BUFFER_BYTES)).await, Ok(1..)) {
            self.input.clear();
        }
    }

    /// Handles every complete frame, until backpressure stops it.
    fn work(&mut self) -> Result<(), Closing> {
        self.vitals.active_ms.store(BUSY, Ordering::Relaxed);
        let outcome = self.work_on_frames();
        self.finish_run()?;
        if !self.share.is_empty() {
            self.follow_large_frame();
        }
        outcome
    }

    /// Notes the progress of a large frame, or releases its memory once it is handled.
    fn follow_large_frame(&mut self) {
        // Reads stop at the end of a large frame, so an empty input means that the frame has been taken for handling.
        if self.input.is_empty() && !self.run.waits_for_disk() && !self.awaits_turn {
            if self.share_bytes > limits::POOLED_BUFFER_BYTES {
                // Free the large buffer now. Otherwise the next frame would keep it allocated, uncounted by the request budget.
                self.input = BytesMut::new();
            }
            self.share = Share::default();
            self.vitals.holds_memory.store(false, Ordering::Relaxed);
        } else if self.input.len().abs_diff(self.frame_mark) >= PROGRESS_BYTES {
            self.note_frame_progress();
        }
    }

    fn note_frame_progress(&mut self) {
        self.frame_mark = self.input.len();
        self.vitals.frame_progress_ms.store(self.broker.clock.coarse_ms(), Ordering::Relaxed);
    }

    fn work_on_frames(&mut self) -> Result<(), Closing> {
        self.frame_bytes = 0;
        self.held_back = true;
        while self.has_room() {
            if let Some(postponed) = self.postponed.take() {
                let (row, frame, request) = *postponed;
                self.handle(row, frame, request)?;
                continue;
            }
            match self.splitter.next(&mut self.input).map_err(|error| self.misframed(error))? {
                Next::Frame(bytes) => self.take_frame(bytes)?,
                Next::NeedMore { at_least } => {
                    self.frame_bytes = if self.input.is_empty() { 0 } else { self.input.len() + at_least };
                    self.held_back = false;
                    break;
                }
            }
        }
        Ok(())
    }

    fn has_room(&self) -> bool {
        if self.awaits_turn {
            // It had room before. If it waited for that again, a client that reads slowly could hold the memory of its frame.
            return !self.place.is_waiting();
        }
        let most = if self.entry.is_some() { limits::LOGIN_ANSWER_BYTES } else { limits::OUTGOING_BYTES };
        self.pause.is_none()
            && !self.responses.blocks_requests()
            && !self.run.waits_for_disk()
            && self.responses.waiting() + self.run.len() < limits::IN_FLIGHT_PER_CONNECTION
            && self.responses.bytes() < most
            && !self.postponed.as_ref().is_some_and(|postponed| self.awaits_responses(postponed.0, &postponed.1))
    }

    /// Whether a request must wait for earlier responses. A large frame never does, because its client could then hold that
    /// memory indefinitely.
    fn awaits_responses(&self, row: &api::Row, frame: &Frame) -> bool {
        self.responses.waiting() > 0 && row.follows_responses() && frame.size <= limits::READ_BUFFER_BYTES
    }

    /// The entry point of every request. The response queue records its completion: see [`crate::metrics::requests`].
    fn take_frame(&mut self, bytes: Bytes) -> Result<(), Closing> {
        if self.entry.is_some() && self.info.login.as_ref().is_some_and(|login| login.detect_raw_token(&bytes)) {
            return self.take_raw_token(&bytes);
        }
        let frame = frame::parse_header(bytes, api::is_flexible)?;
        if self.broker.topics.is_stalled() || self.broker.topics.view().client_access() != ClientAccess::Open {
            self.check_stale_metadata(frame.api_key)?;
        }
        let activity = &self.vitals.activity;
        activity.received(size_of::<i32>() + frame.size, self.broker.clock.coarse_ms());
        if activity.needs_header() {
            record_header(activity, &self.info, &self.broker, &frame);
        }
        if !self.is_known {
            let is_of_node = frame.client_id.as_ref().is_some_and(|name| self.broker.is_name_of_node(name));
            self.broker.connections.introduce(self.info.id, is_of_node)?;
            self.is_known = true;
        }
        let Some(position) = api::position(frame.api_key) else {
            return Err(Closing::Request(format!("API key {} is not supported", frame.api_key)));
        };
        let row = &api::TABLE[position];
        if !row.scope.is_served(self.info.serving) {
            return Err(Closing::Request(format!("{} is not enabled on this listener", row.name)));
        }
        if let Some(login) = &self.info.login {
            pre_auth::check(login, row, self.broker.clock.coarse_ms())?;
            if pre_auth::is_of_login(row)
                && (row.min..=row.max).contains(&frame.api_version)
                && let Some(token) = pre_auth::ticket_in(login, &frame)
            {
                let request = self.broker.requests.begin(position, size_of::<i32>() + frame.size, self.since_read);
                self.postponed = Some(Box::new((row, frame, request)));
                return Err(Closing::Ticket(token));
            }
        }
        let request = self.broker.requests.begin(position, size_of::<i32>() + frame.size, self.since_read);
        if !(row.min..=row.max).contains(&frame.api_version) {
            return self.refuse_version(row, &frame, request);
        }
        self.handle(row, frame, request)
    }

    /// Closes a client's connection if this broker's metadata is stale: unlike an error code, that makes the client try other
    /// brokers. A broker that merely reaches no other node may be the last one left, so it waits until the client has
    /// produced, fetched or committed, and then sends Metadata or FindCoordinator.
    #[cold]
    fn check_stale_metadata(&mut self, api_key: i16) -> Result<(), Closing> {
        let topics = &self.broker.topics;
        let is_closed = topics.is_stalled() || topics.view().client_access() == ClientAccess::Closed;
        self.has_used_partition |=
            matches!(api_key, ProduceRequest::KEY | FetchRequest::KEY | OffsetCommitRequest::KEY);
        let returns = self.has_used_partition && matches!(api_key, MetadataRequest::KEY | FindCoordinatorRequest::KEY);
        if self.info.serving == Serving::Clients && (is_closed || returns) {
            Err(Closing::StaleMetadata)
        } else {
            Ok(())
        }
    }

    /// Handles a request of a supported version.
    #[inline]
    fn handle(&mut self, row: &'static api::Row, frame: Frame, request: InFlight) -> Result<(), Closing> {
        let Some(serve) = row.each() else {
            return self.take_produce(frame, request);
        };
        self.finish_run()?;
        let is_next = !self.run.waits_for_disk() && !self.awaits_responses(row, &frame);
        let admission = is_next.then(|| self.place.admit(row, frame.size, || self.vitals.is_of_node())).flatten();
        self.awaits_turn = is_next && admission.is_none();
        let Some(admission) = admission else {
            self.postponed = Some(Box::new((row, frame, request)));
            return Ok(());
        };
        let ctx = Context {
            broker: &self.broker,
            connection: &self.info,
            client_id: frame.client_id.as_ref(),
            api_key: frame.api_key,
            api_version: frame.api_version,
        };
        let (request, out) = (Some(request), self.responses.place());
        let start = out.len();
        let serve = || serve(&ctx, frame.correlation_id, frame.body, out);
        match self.place.serve(row, admission, serve) {
            Served::Answered => {
                self.responses.end(request, start);
                self.take_pause();
                // Report the backlog now: the next request may block on a coordinator's lock, and hundreds of connections could
                // hold uncounted responses while they wait for it.
                if row.is_eager && !self.input.is_empty() && self.responses.may_exceed(UNCOUNTED_BYTES) {
                    self.report_backlog()?;
                }
            }
            Served::Silent => self.responses.end_silent(request, ErrorCounts::default()),
            Served::Later(response) if row.is_exclusive_in(frame.api_version) => {
                self.responses.later_exclusive(request, response, frame.size)
            }
            Served::Later(response) if row.is_eager && self.responses.waiting() > 0 => {
                self.responses.later_eager(request, response, frame.size);
                if row.is_listing {
                    self.responses.block_requests();
                }
            }
            Served::Later(response) => self.responses.later(request, response, frame.size),
            Served::Close(reason) => return Err(Closing::Request(format!("{}: {reason}", row.name))),
        }
        if pre_auth::is_of_login(row) { self.follow_login() } else { Ok(()) }
    }

    /// Waits for the verification of a Kerberos ticket, which came in the postponed request or as a raw token.
    async fn verify_ticket(&mut self, token: Bytes) -> Result<(), Closing> {
        let info = self.info.clone();
        let Some(login) = &info.login else { return Ok(()) };
        login.verify_ticket(token.clone()).await;
        if self.postponed.is_some() { Ok(()) } else { self.take_raw_token(&token) }
    }

    /// Handles a SASL token without a request header, as sent after SaslHandshake version 0 or without a handshake.
    fn take_raw_token(&mut self, token: &Bytes) -> Result<(), Closing> {
        let Some(login) = &self.info.login else { return Ok(()) };
        if login.awaits_ticket() {
            return Err(Closing::Ticket(token.clone()));
        }
        // A rejected client gets no response, because raw tokens cannot carry an error.
        if let Ok(answer) = login.take(token, &self.broker.authentication, &self.info.authenticated) {
            // In GSSAPI the client sends the last token, which gets no response.
            let is_over = login.has_been_open() && login.mechanism() == Some(Mechanism::Gssapi.name());
            if !is_over {
                self.responses.place().token(&answer.token);
            }
        }
        self.follow_login()
    }

    /// Applies the result of a step of authentication: fails after a rejection, and lifts the limits after a success.
    fn follow_login(&mut self) -> Result<(), Closing> {
        let Some(login) = &self.info.login else { return Ok(()) };
        if let Some(entry) = &mut self.entry {
            entry.begin_step();
        }
        if let Some(barred) = login.barred() {
            return Err(barred.into());
        }
        if self.entry.is_some() && login.has_been_open() {
            self.entry = None;
            identify(&self.vitals.activity, &self.info, &self.broker, None);
            if let Some(mechanism) = login.mechanism().filter(|_| self.broker.authorizer.is_some()) {
                let info = &self.info;
                authorizer::log_authenticated(info.principal(), info.peer.ip(), &info.listener, mechanism);
            }
            self.stream.read_ahead();
            self.splitter = Splitter::new(self.broker.config().socket_request_max_bytes);
        }
        Ok(())
    }

    fn misframed(&self, error: FrameError) -> Closing {
        match (&self.entry, error) {
            (Some(_), FrameError::TooLarge { size, limit }) => pre_auth::too_large(size, limit).into(),
            (_, error) => error.into(),
        }
    }

    /// An unsupported version of ApiVersions gets UNSUPPORTED_VERSION in version 0 (KIP-511). Any other API closes the connection.
    fn refuse_version(&mut self, row: &api::Row, frame: &Frame, request: InFlight) -> Result<(), Closing> {
        if row.key != api::api_versions::KEY || frame.api_version < 0 {
            return Err(Closing::Request(format!(
                "{} version {} is not supported: supported versions are {} to {}",
                row.name, frame.api_version, row.min, row.max
            )));
        }
        self.finish_run()?;
        let out = self.responses.place();
        let start = out.len();
        api::api_versions::unsupported(frame.correlation_id, out).map_err(Closing::Request)?;
        self.responses.end(Some(request), start);
        Ok(())
    }

    fn take_produce(&mut self, frame: Frame, request: InFlight) -> Result<(), Closing> {
        if self.run.is_full() {
            self.finish_run()?;
        }
        let ctx = Context {
            broker: &self.broker,
            connection: &self.info,
            client_id: frame.client_id.as_ref(),
            api_key: frame.api_key,
            api_version: frame.api_version,
        };
        let throttle_ms = self
            .run
            .add(Some(request), self.responses.waiting(), &ctx, frame.correlation_id, frame.body)
            .map_err(|reason| Closing::Request(format!("Produce: {reason}")))?;
        self.pause(throttle_ms);
        Ok(())
    }

    /// Throttles the connection for the time that its queued responses report to the client.
    fn take_pause(&mut self) {
        let ms = self.responses.out().take_pause();
        self.pause(ms);
    }

    fn pause(&mut self, ms: i32) {
        if let Ok(ms @ 1..) = u64::try_from(ms) {
            self.throttle(ms);
        }
    }

    #[cold]
    fn throttle(&mut self, ms: u64) {
        tracing::debug!(target: THROTTLING, peer = %self.info.peer, principal = %self.info.principal(), ms, "throttling a connection");
        let pause = sleep(Duration::from_millis(ms));
        if self.pause.as_ref().is_none_or(|before| before.deadline() < pause.deadline()) {
            self.pause = Some(Box::pin(pause));
            self.vitals.is_paused.store(true, Ordering::Relaxed);
        }
    }

    /// Appends the Produce requests collected so far and queues their responses.
    fn finish_run(&mut self) -> Result<(), Closing> {
        if self.run.is_empty() {
            return Ok(());
        }
        self.run.finish(&self.broker, &self.info, &mut self.responses).map_err(Closing::Request)
    }

    /// Writes the responses that are ready, and reads. Ready when there may be a request to handle.
    fn poll_progress(&mut self, cx: &mut TaskContext<'_>) -> Poll<Result<(), Closing>> {
        self.vitals.waker.register(cx.waker());
        if let Some(reason) = self.vitals.closing() {
            return Poll::Ready(Err(Closing::Watch(reason)));
        }
        if let Some(entry) = &mut self.entry
            && let Poll::Ready(barred) = entry.poll_late(cx)
        {
            return Poll::Ready(Err(barred.into()));
        }
        // TLS may still hold bytes of responses that have left the queue.
        if !self.responses.is_empty() || self.stream.is_over_tls() {
            self.poll_responses(cx)?;
        }
        if self.pause.as_mut().is_some_and(|pause| pause.as_mut().poll(cx).is_ready()) {
            self.pause = None;
            // The idle and progress timeouts restart when the throttle ends.
            self.vitals.active_ms.store(self.broker.clock.coarse_ms(), Ordering::Relaxed);
            self.note_frame_progress();
            self.vitals.is_paused.store(false, Ordering::Relaxed);
        }
        if self.run.waits_for_disk() && self.run.poll_disk(cx).is_ready() {
            return Poll::Ready(Ok(()));
        }
        match self.has_room() {
            true if self.held_back => Poll::Ready(Ok(())),
            true => self.poll_read(cx),
            false => {
                // A connection that is blocked for longer than the idle timeout is closed, because its client may be gone.
                // Unread responses do not suspend the deadlines of an incomplete frame, whose memory others may need.
                if self.pause.is_none() && (self.share.is_empty() || self.input.is_empty()) {
                    self.vitals.active_ms.store(HELD_UP, Ordering::Relaxed);
                } else if self.vitals.active_ms.load(Ordering::Relaxed) >= BUSY {
                    self.vitals.active_ms.store(self.broker.clock.coarse_ms(), Ordering::Relaxed);
                }
                Poll::Pending
            }
        }
    }

    /// Writes responses until none is ready, or the socket is full.
    fn poll_responses(&mut self, cx: &mut TaskContext<'_>) -> Result<(), Closing> {
        loop {
            let is_all = self.responses.poll_ready(cx, limits::OUTGOING_BYTES).map_err(Closing::Request)?;
            self.take_pause();
            self.poll_write(cx)?;
            if is_all || !self.responses.out().is_empty() {
                let has_backlog =
                    self.backlog > 0 || !self.responses.is_empty() && self.responses.may_exceed(UNCOUNTED_BYTES);
                if !has_backlog || !self.poll_backlog(cx)? {
                    return Ok(());
                }
            }
        }
    }

    /// Reports the memory of the responses that cannot be written now. Returns whether another response became ready.
    #[cold]
    fn poll_backlog(&mut self, cx: &mut TaskContext<'_>) -> Result<bool, Closing> {
        // Register the waker here, because a connection that is already closing must also notice its eviction.
        self.vitals.waker.register(cx.waker());
        self.report_backlog()?;
        // A backlog is not evicted for its size if it is the only one, so it must stop growing. Once it is full, later responses
        // are encoded only when it is their turn to be sent.
        let is_full =
            self.backlog > limits::OUTGOING_BYTES && self.backlog > self.broker.config().memory.response_bytes;
        Ok(!is_full && self.responses.poll_eager(cx))
    }

    /// Reports the memory of unwritten responses to the registry. Fails if this connection is evicted.
    #[cold]
    fn report_backlog(&mut self) -> Result<(), Closing> {
        let backlog = Some(self.responses.memory()).filter(|bytes| *bytes > UNCOUNTED_BYTES).unwrap_or(0);
        if std::mem::replace(&mut self.backlog, backlog) != backlog {
            let (response_bytes, now_ms) = (self.broker.config().memory.response_bytes, self.broker.clock.coarse_ms());
            self.broker.connections.set_backlog(self.info.id, backlog, response_bytes, now_ms);
        }
        match self.vitals.closing() {
            Some(reason) if self.vitals.is_evicted.load(Ordering::Relaxed) => Err(Closing::Watch(reason)),
            _ => Ok(()),
        }
    }

    fn poll_write(&mut self, cx: &mut TaskContext<'_>) -> Result<(), Closing> {
        let out = self.responses.out();
        let now = self.broker.clock.coarse_ms();
        while !out.is_empty() {
            match self.stream.poll_send(cx, out) {
                Poll::Ready(Ok(0)) => return Err(Closing::ByPeer),
                Poll::Ready(Ok(written)) => {
                    out.advance(written);
                    self.vitals.activity.sent(written);
                    self.vitals.active_ms.store(now, Ordering::Relaxed);
                    self.vitals.stalled_since_ms.store(0, Ordering::Relaxed);
                }
                Poll::Ready(Err(error)) => return Err(error.into()),
                Poll::Pending => {
                    self.vitals.stall(now);
                    return Ok(());
                }
            }
        }
        if !self.stream.is_over_tls() {
            return Ok(());
        }
        match self.stream.poll_sent(cx) {
            Poll::Ready(sent) => {
                sent?;
                self.vitals.stalled_since_ms.store(0, Ordering::Relaxed);
            }
            Poll::Pending => self.vitals.stall(now),
        }
        Ok(())
    }

    fn poll_read(&mut self, cx: &mut TaskContext<'_>) -> Poll<Result<(), Closing>> {
        if let Some(size) = buffers::next_size(&self.input, self.frame_bytes) {
            ready!(self.poll_memory(cx, size));
        }
        if self.vitals.active_ms.load(Ordering::Relaxed) >= BUSY {
            self.vitals.active_ms.store(self.broker.clock.coarse_ms(), Ordering::Relaxed);
        }
        let at_most = match self.entry {
            Some(_) => buffers::room_before_login(&mut self.input, self.frame_bytes),
            None => buffers::room_for_frame(&mut self.input, self.frame_bytes),
        };
        let polled = std::pin::pin!(self.stream.read_buf(&mut (&mut self.input).limit(at_most))).poll(cx);
        match polled {
            Poll::Pending => {
                if self.input.is_empty() {
                    buffers::give(std::mem::take(&mut self.input));
                }
                Poll::Pending
            }
            Poll::Ready(Err(error)) => Poll::Ready(Err(error.into())),
            Poll::Ready(Ok(0)) => Poll::Ready(Err(Closing::ByPeer)),
            Poll::Ready(Ok(_)) => {
                self.since_read = self.broker.clock.stopwatch();
                Poll::Ready(Ok(()))
            }
        }
    }

    /// Ready once the request budget allows a buffer of `size` bytes for the incoming frame.
    fn poll_memory(&mut self, cx: &mut TaskContext<'_>, size: usize) -> Poll<()> {
        if size <= limits::READ_BUFFER_BYTES {
            return Poll::Ready(());
        }
        self.share_bytes = size;
        self.note_frame_progress();
        self.vitals.holds_memory.store(true, Ordering::Relaxed);
        let frame = || (self.vitals.client(), self.frame_bytes);
        let covered = self.share.poll_cover(cx, &self.broker.request_budget, size, frame);
        self.vitals.waits_for_memory.store(covered.is_pending(), Ordering::Relaxed);
        if covered.is_pending() {
            self.vitals.active_ms.store(HELD_UP, Ordering::Relaxed);
        }
        covered
    }

    fn report(&self, closing: &Closing) {
        let peer = self.info.peer;
        // Each attempt has another source port. The log omits the port, so that repeated lines are suppressed.
        let address = peer.ip();
        match closing {
            Closing::ByPeer | Closing::Io(_) | Closing::StaleMetadata | Closing::Ticket(_) => {
                tracing::debug!(%peer, %closing, "connection closed")
            }
            Closing::Refused(refused) => tracing::warn!(peer = %address, %refused, "connection refused"),
            Closing::Watch(reason) => tracing::info!(%peer, reason, "connection closed by the broker"),
            Closing::Barred(Barred { kind, .. }) if !self.broker.authentication.is_news(address, kind) => {
                tracing::debug!(%peer, %closing, "connection closed for a reason that was already logged");
            }
            Closing::Barred(barred) => {
                tracing::warn!(%peer, listener = %self.info.listener, reason = %barred, "authentication failed; repeats of this kind from this address are not logged for ten minutes");
            }
            // An unauthenticated client can vary its input, so repeats are recognized by their kind.
            Closing::Frame(_) | Closing::Request(_)
                if self.entry.is_some() && !self.broker.authentication.is_news(address, closing.kind()) =>
            {
                tracing::debug!(%peer, %closing, "connection closed for a reason that was already logged");
            }
            Closing::Frame(_) | Closing::Request(_) => {
                tracing::warn!(peer = %address, listener = %self.info.listener, reason = %closing, "connection closed: invalid or unsupported Kafka request");
            }
        }
    }
}

#[cfg(test)]
mod tests;
