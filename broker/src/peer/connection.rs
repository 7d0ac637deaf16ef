//! One outbound connection to another node. Requests are pipelined, and responses arrive in request order.
//!
//! One task owns the socket. It ends at the first error, or when no caller remains. All pending calls then fail with
//! the reason, and the connection is not reused: [`Peer`](crate::peer::Peer) opens the next one.

use std::collections::VecDeque;
use std::future::Future;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::Poll;
use std::time::Duration;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use jackdaw_protocol::frame::{Next, Splitter};
use jackdaw_protocol::messages::{self, Decodable, Request};
use jackdaw_protocol::{guard, wire};
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::sync::{Notify, OwnedSemaphorePermit, RwLock, RwLockWriteGuard, Semaphore, mpsc, oneshot, watch};

use super::large_buffer::{self, LargeBuffer};
use super::{PeerConfig, PeerError};
use crate::net::buffers;
use crate::net::stream::Stream;
use crate::net::tls::Failure;

/// A request that is queued for writing.
struct Outbound {
    key: i16,
    version: i16,
    body: Bytes,
    response: oneshot::Sender<Bytes>,
    /// The request's share of the limit on requests in flight. It is released with the response.
    permit: OwnedSemaphorePermit,
}

/// A request that was written, and is waiting for its response.
struct Pending {
    correlation_id: i32,
    has_tags: bool,
    response: oneshot::Sender<Bytes>,
    _permit: OwnedSemaphorePermit,
}

/// Counts the reads and writes that have left a message incomplete. While the count rises, a late response is only
/// slow, and does not time out.
#[derive(Clone, Default)]
pub(super) struct Progress(Arc<AtomicU64>);

impl Progress {
    pub(super) fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }

    fn note(&self) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }

    /// Waits for `work`, unless a whole period of `silence` passes without progress.
    pub(super) async fn unless_silent<F: Future>(&self, silence: Duration, mut work: Pin<&mut F>) -> Option<F::Output> {
        loop {
            let before = self.get();
            match tokio::time::timeout(silence, &mut work).await {
                Ok(result) => return Some(result),
                Err(_) if self.get() == before => return None,
                Err(_) => {}
            }
        }
    }
}

/// The state that the reading and writing halves of a connection share.
struct Shared {
    address: String,
    progress: Progress,
    pending: Mutex<VecDeque<Pending>>,
}

/// One connection to another node. It closes when it is dropped, or at the first error.
pub(crate) struct Link {
    requests: mpsc::UnboundedSender<Outbound>,
    /// Limits the sum of the queued requests and those in flight.
    permits: Arc<Semaphore>,
    /// A call holds the read lock while it queues its request. An [`Exclusive`] holds the write lock.
    sending: RwLock<()>,
    ended: watch::Receiver<Option<PeerError>>,
    close: Arc<Notify>,
    responded: watch::Receiver<bool>,
    address: String,
}

/// The sole use of a connection for several requests in a row. Other calls wait until it is dropped.
pub(super) struct Exclusive<'a> {
    link: &'a Link,
    _sending: RwLockWriteGuard<'a, ()>,
}

impl Exclusive<'_> {
    /// Like [`Link::call`], for the holder of the exclusive use.
    pub(super) async fn call(&self, key: i16, version: i16, body: Bytes) -> Result<Bytes, PeerError> {
        self.link.send(key, version, body).await?.await.map_err(|_| self.link.close_reason())
    }
}

impl Link {
    /// Spawns the task that owns a connected socket, and returns the handle to it.
    pub(super) fn start(stream: Stream, address: String, config: &PeerConfig, progress: Progress) -> Link {
        let (requests, queue) = mpsc::unbounded_channel();
        let (end, ended) = watch::channel(None);
        let (first_response, responded) = watch::channel(false);
        let permits = Arc::new(Semaphore::new(config.max_in_flight.max(1)));
        let (client_id, timeout, limit) = (config.client_id.clone(), config.request_timeout, config.max_response_bytes);
        let shared = Shared { address: address.clone(), progress, pending: Mutex::new(VecDeque::new()) };
        let close = Arc::new(Notify::new());
        let link =
            Link { requests, permits, sending: RwLock::new(()), ended, close: close.clone(), responded, address };
        tokio::spawn(async move {
            let (from, to) = stream.split();
            let why = tokio::select! {
                // The reader is polled after the writer, so it sees each new request without a wakeup. A task that
                // wakes itself would also wake another worker.
                biased;
                () = close.notified() => shared.closed("this node closed it"),
                why = write_requests(&shared, to, queue, &client_id) => why,
                why = read_responses(&shared, from, Splitter::new(limit), timeout, &first_response) => why,
            };
            // The reason is published before the pending requests are dropped, because their callers read it as soon as
            // they wake up.
            end.send_replace(Some(why));
            drop(shared);
        });
        link
    }

    /// Sends a request, and returns the body of its response. The caller must apply its own deadline.
    pub(crate) async fn call(&self, key: i16, version: i16, body: Bytes) -> Result<Bytes, PeerError> {
        let sending = self.sending.read().await;
        let response = self.send(key, version, body).await?;
        drop(sending);
        response.await.map_err(|_| self.close_reason())
    }

    /// Holds back later calls. Requests that are in flight still get their responses.
    pub(super) async fn exclusive(&self) -> Exclusive<'_> {
        Exclusive { link: self, _sending: self.sending.write().await }
    }

    async fn send(&self, key: i16, version: i16, body: Bytes) -> Result<oneshot::Receiver<Bytes>, PeerError> {
        let permit = self.permits.clone().acquire_owned().await.map_err(|_| self.close_reason())?;
        let (response, received) = oneshot::channel();
        self.requests.send(Outbound { key, version, body, response, permit }).map_err(|_| self.close_reason())?;
        Ok(received)
    }

    /// Like [`Link::call`], with encoding and guarded decoding.
    pub(crate) async fn request<R: Request>(&self, request: &R, version: i16) -> Result<R::Response, PeerError> {
        self.queue(request, version).await?.await
    }

    /// Like [`Link::request`], but returns once the request has its place in the order of the connection.
    pub(crate) async fn queue<R: Request>(
        &self,
        request: &R,
        version: i16,
    ) -> Result<impl Future<Output = Result<R::Response, PeerError>> + use<'_, R>, PeerError> {
        let body = encode(request, version)?;
        let sending = self.sending.read().await;
        let response = self.send(R::KEY, version, body).await?;
        drop(sending);
        Ok(async move {
            let response = response.await.map_err(|_| self.close_reason())?;
            decode::<R>(response, version)
                .map_err(|reason| PeerError::Malformed { address: self.address.clone(), reason })
        })
    }

    /// Closes the connection. Pending calls fail.
    pub(crate) fn close(&self) {
        self.close.notify_one();
    }

    /// Whether the connection can still be used.
    pub(crate) fn is_open(&self) -> bool {
        self.ended.borrow().is_none()
    }

    /// Whether any response has arrived on this connection.
    pub(crate) fn has_responded(&self) -> bool {
        *self.responded.borrow()
    }

    /// The error with which the connection closed.
    pub(crate) fn close_reason(&self) -> PeerError {
        let why = self.ended.borrow().clone();
        why.unwrap_or_else(|| PeerError::Closed {
            address: self.address.clone(),
            reason: "it is being closed".to_owned(),
        })
    }

    /// Waits until the connection closes, and returns the reason.
    pub(crate) fn closed(&self) -> impl Future<Output = PeerError> + Send + use<> {
        let (mut ended, address) = (self.ended.clone(), self.address.clone());
        async move {
            let why = match ended.wait_for(Option::is_some).await {
                Ok(why) => why.clone(),
                Err(_) => None,
            };
            why.unwrap_or(PeerError::Closed { address, reason: "this node is shutting down".to_owned() })
        }
    }
}

impl Shared {
    fn closed(&self, reason: impl ToString) -> PeerError {
        PeerError::Closed { address: self.address.clone(), reason: reason.to_string() }
    }

    /// Converts a socket or TLS error. With TLS, the peer's rejection of this node's certificate may arrive only after
    /// the handshake.
    fn failed(&self, error: &io::Error) -> PeerError {
        match Failure::of(error) {
            Failure::Ended(reason) => self.closed(reason),
            Failure::Refused(reason) => PeerError::Insecure { address: self.address.clone(), reason },
        }
    }

    fn malformed(&self, reason: impl ToString) -> PeerError {
        PeerError::Malformed { address: self.address.clone(), reason: reason.to_string() }
    }

    /// Delivers a response to the oldest pending request, after checking its correlation id.
    fn deliver_response(&self, mut frame: Bytes) -> Result<(), PeerError> {
        let pending = self.pending.lock().pop_front();
        let Some(pending) = pending else {
            return Err(self.malformed("received a response with no request in flight"));
        };
        let correlation_id = frame.try_get_i32().map_err(|_| self.malformed("the response header is truncated"))?;
        if correlation_id != pending.correlation_id {
            let expected = pending.correlation_id;
            return Err(
                self.malformed(format!("the response has correlation id {correlation_id}, expected {expected}"))
            );
        }
        if pending.has_tags {
            let tags = wire::tags_len(&frame);
            frame.advance(tags.map_err(|_| self.malformed("the tagged fields of the response header are truncated"))?);
        }
        // The caller may have stopped waiting.
        let _ = pending.response.send(frame);
        Ok(())
    }
}

/// Encodes the body of a request.
pub(super) fn encode<R: Request>(request: &R, version: i16) -> Result<Bytes, PeerError> {
    let mut body = BytesMut::new();
    let encoded = request.encode(&mut body, version);
    encoded.map_err(|error| PeerError::Request { key: R::KEY, version, reason: error.to_string() })?;
    Ok(body.freeze())
}

/// Decodes the body of a response after the guard has checked it.
pub(super) fn decode<R: Request>(mut body: Bytes, version: i16) -> Result<R::Response, String> {
    guard::check_response(R::KEY, version, &body).map_err(|error| error.to_string())?;
    R::Response::decode(&mut body, version).map_err(|error| error.to_string())
}

async fn write_requests(
    shared: &Shared,
    mut to: impl AsyncWrite + Unpin,
    mut queue: mpsc::UnboundedReceiver<Outbound>,
    client_id: &str,
) -> PeerError {
    let mut correlation_id = 0i32;
    while let Some(request) = queue.recv().await {
        // The caller has stopped waiting, so the request is dropped. If it were sent, it could take effect after its
        // timeout.
        if request.response.is_closed() {
            continue;
        }
        correlation_id = correlation_id.wrapping_add(1);
        let head = head(&request, correlation_id, client_id);
        let has_tags = messages::response_header_version(request.key, request.version) == Some(1);
        shared.pending.lock().push_back(Pending {
            correlation_id,
            has_tags,
            response: request.response,
            _permit: request.permit,
        });
        let mut bytes = head.chain(request.body);
        let sent = async {
            while bytes.has_remaining() {
                if to.write_buf(&mut bytes).await? == 0 {
                    return Err(io::ErrorKind::WriteZero.into());
                }
                if bytes.has_remaining() {
                    shared.progress.note();
                }
            }
            to.flush().await
        };
        if let Err(error) = sent.await {
            return shared.failed(&error);
        }
    }
    shared.closed("it is no longer needed")
}

/// Encodes the length and the header of a request. Jackdaw's own APIs, whose keys Kafka does not know, use a header
/// without tagged fields.
fn head(request: &Outbound, correlation_id: i32, client_id: &str) -> Bytes {
    let is_flexible = messages::is_flexible(request.key, request.version) == Some(true);
    let len = 10 + client_id.len() + usize::from(is_flexible);
    let mut head = BytesMut::with_capacity(4 + len);
    head.put_u32((len + request.body.len()) as u32);
    head.put_i16(request.key);
    head.put_i16(request.version);
    head.put_i32(correlation_id);
    head.put_i16(client_id.len() as i16);
    head.put_slice(client_id.as_bytes());
    if is_flexible {
        head.put_u8(0);
    }
    head.freeze()
}

async fn read_responses(
    shared: &Shared,
    mut from: impl AsyncRead + Unpin,
    splitter: Splitter,
    timeout: Duration,
    first_response: &watch::Sender<bool>,
) -> PeerError {
    let mut input = BytesMut::new();
    let (mut frame_bytes, mut large) = (0, LargeBuffer::default());
    loop {
        large.reuse(&mut input, frame_bytes).into_iter().for_each(buffers::give);
        let (at_most, size) = (buffers::room_for_frame(&mut input, frame_bytes), frame_bytes);
        let read = read_some(shared, &mut from, &mut input, at_most, timeout);
        let read = if large.is_kept() { tokio::time::timeout(large_buffer::IDLE, read).await } else { Ok(read.await) };
        let Ok(read) = read else {
            large = LargeBuffer::default();
            continue;
        };
        match read {
            Err(why) => return why,
            Ok(0) => return shared.closed("the peer closed it"),
            Ok(_) => {}
        }
        frame_bytes = loop {
            match splitter.next(&mut input) {
                Ok(Next::Frame(frame)) => {
                    if let Err(why) = shared.deliver_response(frame) {
                        return why;
                    }
                    first_response.send_if_modified(|responded| !std::mem::replace(responded, true));
                }
                Ok(Next::NeedMore { at_least }) => break if input.is_empty() { 0 } else { input.len() + at_least },
                Err(error) => return shared.malformed(error),
            }
        };
        if input.is_empty() {
            large.keep(std::mem::take(&mut input), size).into_iter().for_each(buffers::give);
        } else {
            shared.progress.note();
        }
    }
}

/// Reads the next bytes. While a response is due, they must arrive within the request timeout, which detects a peer
/// that has silently become unreachable.
async fn read_some(
    shared: &Shared,
    from: &mut (impl AsyncRead + Unpin),
    input: &mut BytesMut,
    at_most: usize,
    timeout: Duration,
) -> Result<usize, PeerError> {
    let mut target = input.limit(at_most);
    let mut reading = std::pin::pin!(from.read_buf(&mut target));
    let failed = |error: io::Error| shared.failed(&error);
    let until_response_is_due = std::future::poll_fn(|cx| {
        let is_idle = shared.pending.lock().is_empty();
        if is_idle { reading.as_mut().poll(cx).map(Some) } else { Poll::Ready(None) }
    });
    if let Some(read) = until_response_is_due.await {
        return read.map_err(failed);
    }
    match shared.progress.unless_silent(timeout, reading).await {
        Some(read) => read.map_err(failed),
        None => Err(PeerError::TimedOut { address: shared.address.clone(), after: timeout }),
    }
}
