//! One connection: requests go out in order, many may be under way, answers are matched by correlation id.

use std::collections::HashMap;
use std::io::{self, IoSlice};
use std::marker::PhantomData;
use std::ops::RangeInclusive;
use std::sync::atomic::{AtomicI32, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use bytes::{Buf, Bytes, BytesMut};
use jackdaw_oauth::sasl::{SaslError, Transport};
use jackdaw_protocol::frame::{Next, Splitter};
use jackdaw_protocol::guard;
use jackdaw_protocol::login::Ask;
use jackdaw_protocol::messages::{
    ApiKey, ApiVersionsRequest, Decodable, Encodable, HeaderVersion, Request, RequestHeader, ResponseHeader, StrBytes,
};
use jackdaw_protocol::splice::Parts;
use jackdaw_security::client::{ClientSecurity, Login};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::oneshot;
use tokio::task::JoinHandle;
use tokio::time::Instant;

use crate::error::ClientError;
use crate::security::{Entered, Reader, Writer, authenticate, enter, explain, sasl_failure};

/// How long the way in may take, and each answer of a later login. A connection on which nothing comes for longer may
/// be dead.
const PATIENCE: Duration = Duration::from_secs(10);
/// How long a broker may take for an answer, beside the time that the request itself grants it.
pub const ANSWER_TIMEOUT: Duration = Duration::from_secs(30);
/// No answer is longer than this: fetches ask for far less.
const MAX_ANSWER: usize = 256 << 20;
const READ_STEP: usize = 256 << 10;

/// Answers awaited, or why none will come any more.
enum Pending {
    Open(HashMap<i32, oneshot::Sender<Bytes>>),
    Closed(String),
}

/// What came last.
struct Heard {
    /// Any bytes.
    at: Instant,
    /// A whole answer, to the request of this id.
    id: i32,
}

/// The sending end, and when to log in again on it.
struct Sending {
    write: Writer,
    renew_at: Option<Instant>,
    /// A part of a request or of a login is written and its rest is not. A caller that finds this set comes after one
    /// that was given up.
    is_halfway: bool,
}

/// A connection to one broker, versions negotiated.
pub struct Connection {
    address: String,
    client_id: StrBytes,
    versions: HashMap<i16, RangeInclusive<i16>>,
    sending: tokio::sync::Mutex<Sending>,
    login: Option<Login>,
    pending: Arc<Mutex<Pending>>,
    heard: Arc<Mutex<Heard>>,
    next_id: AtomicI32,
    reader: JoinHandle<()>,
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.reader.abort();
        // Callers that still wait for an answer learn that none will come.
        *lock(&self.pending) = Pending::Closed("the connection was dropped because it was unresponsive".to_owned());
    }
}

/// An answer under way.
pub struct Answer<R> {
    address: String,
    id: i32,
    version: i16,
    receiver: oneshot::Receiver<Bytes>,
    pending: Arc<Mutex<Pending>>,
    heard: Arc<Mutex<Heard>>,
    request: PhantomData<fn() -> R>,
}

impl Connection {
    /// Connects to `host:port` and asks for the versions that the broker speaks.
    pub async fn open(address: &str, client_id: &str, security: &ClientSecurity) -> Result<Connection, ClientError> {
        let entering = tokio::time::timeout(PATIENCE, enter(address, client_id, security)).await;
        let late = |_| Err(ClientError::connect(address, &io::ErrorKind::TimedOut.into()));
        let Entered { read, write, renew_at } = entering.unwrap_or_else(late)?;
        let pending = Arc::new(Mutex::new(Pending::Open(HashMap::new())));
        let heard = Arc::new(Mutex::new(Heard { at: Instant::now(), id: -1 }));
        let reader = tokio::spawn(read_answers(read, Arc::clone(&pending), Arc::clone(&heard)));
        let mut connection = Connection {
            address: address.to_owned(),
            client_id: StrBytes::from_string(client_id.to_owned()),
            versions: HashMap::from([(ApiKey::ApiVersions as i16, 0..=3)]),
            sending: tokio::sync::Mutex::new(Sending { write, renew_at, is_halfway: false }),
            login: security.login.clone(),
            pending,
            heard,
            next_id: AtomicI32::new(0),
            reader,
        };
        connection.negotiate().await?;
        Ok(connection)
    }

    /// Requests the versions that the broker supports.
    pub async fn negotiate(&mut self) -> Result<(), ClientError> {
        let request = ApiVersionsRequest::default()
            .with_client_software_name(StrBytes::from_static_str("jackdaw"))
            .with_client_software_version(StrBytes::from_static_str(env!("CARGO_PKG_VERSION")));
        let mut answer = self.send(&request).await;
        // A broker that does not know our version closes the connection or says so in version 0 (KIP-511);
        // the latter does not read as version 3.
        if matches!(answer, Err(ClientError::Garbled { .. })) {
            self.versions.insert(ApiKey::ApiVersions as i16, 0..=0);
            answer = self.send(&ApiVersionsRequest::default()).await;
        }
        let answer = answer?;
        ClientError::check(format!("ApiVersions at {}", self.address), answer.error_code, None)?;
        self.versions = answer.api_keys.iter().map(|api| (api.api_key, api.min_version..=api.max_version)).collect();
        Ok(())
    }

    /// `host:port`.
    pub fn address(&self) -> &str {
        &self.address
    }

    /// Whether requests can still be sent.
    pub fn is_open(&self) -> bool {
        self.check_open().is_ok()
    }

    /// Whether nothing has come for a while: if an answer is due, the connection may be dead.
    pub(crate) fn is_silent(&self) -> bool {
        self.silence() > PATIENCE
    }

    /// The time since the broker last sent a byte.
    pub(crate) fn silence(&self) -> Duration {
        lock(&self.heard).at.elapsed()
    }

    /// The error is why it is closed.
    fn check_open(&self) -> Result<(), String> {
        match &*lock(&self.pending) {
            Pending::Open(_) => Ok(()),
            Pending::Closed(reason) => Err(reason.clone()),
        }
    }

    /// Gives it up: callers that wait for an answer learn why, and later callers dial again.
    fn close(&self, reason: String) -> String {
        *lock(&self.pending) = Pending::Closed(reason.clone());
        reason
    }

    /// The versions of `R` that the broker supports.
    pub fn supported_versions<R: Request>(&self) -> Option<&RangeInclusive<i16>> {
        self.versions.get(&R::KEY)
    }

    /// Whether the other end is the listener of a controller, which serves DescribeQuorum but no Metadata (KIP-919).
    pub fn is_controller_listener(&self) -> bool {
        let serves = |api: ApiKey| self.versions.contains_key(&(api as i16));
        serves(ApiKey::DescribeQuorum) && !serves(ApiKey::Metadata)
    }

    /// The version in which `R` is sent here.
    pub fn version<R: Request>(&self) -> Result<i16, ClientError> {
        let ours = usable::<R>();
        let theirs = self.supported_versions::<R>();
        let best = theirs.map(|range| (*range.start()).max(*ours.start())..=(*range.end()).min(*ours.end()));
        match best {
            Some(both) if !both.is_empty() => Ok(*both.end()),
            _ => Err(ClientError::Unsupported {
                address: self.address.clone(),
                api: api_name(R::KEY),
                ours,
                theirs: theirs.cloned(),
            }),
        }
    }

    /// Sends `request` and waits for its answer.
    pub async fn send<R: Request>(&self, request: &R) -> Result<R::Response, ClientError> {
        self.send_within(request, ANSWER_TIMEOUT).await
    }

    /// Like [`Connection::send`] with a timeout of its own, for requests that the broker answers late by intent.
    pub async fn send_within<R: Request>(&self, request: &R, timeout: Duration) -> Result<R::Response, ClientError> {
        match tokio::time::timeout(timeout, self.start(request, [])).await {
            Ok(started) => started?.wait(timeout).await,
            // A broker that is frozen takes nothing more once the buffers between are full.
            Err(_) => {
                Err(ClientError::Timeout { address: self.address.clone(), api: api_name(R::KEY), after: timeout })
            }
        }
    }

    /// Sends `request`, and returns its answer to wait for. `records` are the batches in it, which are not copied.
    pub async fn start<R: Request>(
        &self,
        request: &R,
        records: impl IntoIterator<Item = Bytes>,
    ) -> Result<Answer<R>, ClientError> {
        let version = self.version::<R>()?;
        let id = self.next_id.fetch_add(1, Ordering::Relaxed);
        let frame = self.encode(request, version, id, records)?;
        let receiver = self.write::<R, _>(&frame, || self.expect(id)).await?;
        Ok(Answer {
            address: self.address.clone(),
            id,
            version,
            receiver,
            pending: Arc::clone(&self.pending),
            heard: Arc::clone(&self.heard),
            request: PhantomData,
        })
    }

    /// The answer to the request of that id, from now on.
    fn expect(&self, id: i32) -> Result<oneshot::Receiver<Bytes>, String> {
        let (sender, receiver) = oneshot::channel();
        match &mut *lock(&self.pending) {
            Pending::Open(waiting) => drop(waiting.insert(id, sender)),
            Pending::Closed(reason) => return Err(reason.clone()),
        }
        Ok(receiver)
    }

    /// Sends a request that is never answered: Produce with acks=0.
    pub async fn send_unanswered<R: Request>(
        &self,
        request: &R,
        records: impl IntoIterator<Item = Bytes>,
    ) -> Result<(), ClientError> {
        let id = self.next_id.fetch_add(1, Ordering::Relaxed);
        let frame = self.encode(request, self.version::<R>()?, id, records)?;
        self.write::<R, _>(&frame, || Ok(())).await
    }

    fn encode<R: Request>(
        &self,
        request: &R,
        version: i16,
        id: i32,
        records: impl IntoIterator<Item = Bytes>,
    ) -> Result<Vec<Bytes>, ClientError> {
        let header = RequestHeader::default()
            .with_request_api_key(R::KEY)
            .with_request_api_version(version)
            .with_correlation_id(id)
            .with_client_id(Some(self.client_id.clone()));
        let mut parts = Parts::with_records(records);
        header
            .encode(&mut parts, R::header_version(version))
            .and_then(|()| request.encode(&mut parts, version))
            .map_err(|error| ClientError::Encode { api: api_name(R::KEY), reason: error.to_string() })?;
        Ok(parts.into_frame().0)
    }

    /// Writes a request when its turn comes. `expect` is called just before: from then on it may be answered.
    async fn write<R: Request, T>(
        &self,
        frame: &[Bytes],
        expect: impl FnOnce() -> Result<T, String>,
    ) -> Result<T, ClientError> {
        let mut turn = self.sending.lock().await;
        let sending = &mut *turn;
        self.check_open().map_err(|reason| self.closed::<R>(reason))?;
        if sending.is_halfway {
            // The broker would read these bytes as the rest of that.
            return Err(self.closed::<R>(self.close("a request was cancelled while it was being sent".to_owned())));
        }
        if let Some(login) = self.login.as_ref().filter(|_| sending.renew_at.is_some_and(|at| at <= Instant::now())) {
            sending.is_halfway = true;
            let mut in_use = InUse { connection: self, write: &mut sending.write };
            let renewed = authenticate(&mut in_use, &self.address, login).await;
            sending.is_halfway = false;
            sending.renew_at = renewed.map_err(|error| match error {
                SaslError::NoResponse(reason) => self.closed::<R>(reason),
                other => sasl_failure(&self.address, other),
            })?;
        }
        let expected = expect().map_err(|reason| self.closed::<R>(reason))?;
        let written = write_parts(&mut sending.write, frame, &mut sending.is_halfway).await;
        written.map_err(|error| self.closed::<R>(explain(&error)))?;
        Ok(expected)
    }

    /// The error for a response that omits the one resource of its request.
    pub fn missing_result<R: Request>(&self) -> ClientError {
        ClientError::Garbled {
            address: self.address.clone(),
            api: api_name(R::KEY),
            reason: "it has no result".to_owned(),
        }
    }

    fn closed<R: Request>(&self, reason: String) -> ClientError {
        ClientError::Closed { address: self.address.clone(), api: Some(api_name(R::KEY)), reason }
    }
}

/// A connection on which the client logs in again: other requests wait, answers still come.
struct InUse<'a> {
    connection: &'a Connection,
    write: &'a mut Writer,
}

impl Transport for InUse<'_> {
    async fn send(&mut self, request: Ask) -> Result<Bytes, SaslError> {
        let connection = self.connection;
        let id = connection.next_id.fetch_add(1, Ordering::Relaxed);
        let response = connection.expect(id).map_err(SaslError::NoResponse)?;
        let frame = request.frame(id, &connection.client_id);
        // Until its end, the login counts as halfway in any case.
        write_parts(self.write, &[frame], &mut false).await.map_err(|error| SaslError::NoResponse(explain(&error)))?;
        match tokio::time::timeout(PATIENCE, response).await {
            // The body follows the correlation id.
            Ok(Ok(response)) => Ok(response.slice(4..)),
            Ok(Err(_)) => Err(SaslError::NoResponse("the connection ended during re-authentication".to_owned())),
            Err(_) => Err(SaslError::NoResponse(connection.close("re-authentication timed out".to_owned()))),
        }
    }
}

impl<R: Request> Answer<R> {
    /// The answer, decoded. The timeout begins again with all that comes of this answer or of one in front of it: a slow
    /// link is no silent broker.
    pub async fn wait(self, timeout: Duration) -> Result<R::Response, ClientError> {
        let (api, mut receiver) = (api_name(R::KEY), self.receiver);
        let rest = || {
            let heard = lock(&self.heard);
            timeout.checked_sub(heard.at.elapsed()).filter(|rest| heard.id < self.id && !rest.is_zero())
        };
        let mut patience = timeout;
        let body = loop {
            match tokio::time::timeout(patience, &mut receiver).await {
                Ok(Ok(body)) => break body,
                Ok(Err(_)) => {
                    let reason = match &*lock(&self.pending) {
                        Pending::Closed(reason) => reason.clone(),
                        Pending::Open(_) => "the response was dropped".to_owned(),
                    };
                    return Err(ClientError::Closed { address: self.address, api: Some(api), reason });
                }
                Err(_) => match rest() {
                    Some(rest) => patience = rest,
                    None => return Err(ClientError::Timeout { address: self.address, api, after: timeout }),
                },
            }
        };
        decode::<R>(body, self.version).map_err(|reason| ClientError::Garbled {
            address: self.address,
            api,
            reason: format!("{reason}; is it a Kafka broker?"),
        })
    }
}

fn decode<R: Request>(mut body: Bytes, version: i16) -> Result<R::Response, String> {
    ResponseHeader::decode(&mut body, R::Response::header_version(version)).map_err(|error| error.to_string())?;
    guard::check_response(R::KEY, version, &body).map_err(|error| error.to_string())?;
    R::Response::decode(&mut body, version).map_err(|error| error.to_string())
}

/// `is_halfway` is set as long as a part of them is written and the rest is not, also if this is given up.
async fn write_parts(writer: &mut Writer, parts: &[Bytes], is_halfway: &mut bool) -> io::Result<()> {
    let mut slices: Vec<IoSlice<'_>> = parts.iter().map(|part| IoSlice::new(part)).collect();
    let mut left = &mut slices[..];
    while !left.is_empty() {
        let written = writer.write_vectored(left).await?;
        if written == 0 {
            return Err(io::ErrorKind::WriteZero.into());
        }
        IoSlice::advance_slices(&mut left, written);
        *is_halfway = !left.is_empty();
    }
    writer.flush().await
}

/// Hands answers to those who wait for them, until the connection ends.
async fn read_answers(mut read: Reader, pending: Arc<Mutex<Pending>>, heard: Arc<Mutex<Heard>>) {
    let splitter = Splitter::new(MAX_ANSWER);
    let (mut buf, mut answers) = (BytesMut::new(), 0_u64);
    let reason = loop {
        match splitter.next(&mut buf) {
            Ok(Next::Frame(frame)) if frame.len() >= 4 => {
                answers += 1;
                lock(&heard).id = frame.clone().get_i32();
                deliver(frame, &pending);
            }
            Ok(Next::Frame(_)) => break "it sent a response without a correlation id".to_owned(),
            Ok(Next::NeedMore { at_least }) => {
                buf.reserve(at_least.clamp(4096, READ_STEP));
                match read.read_buf(&mut buf).await {
                    Ok(0) => break "end of stream; check the broker's log for the cause".to_owned(),
                    Ok(_) => lock(&heard).at = Instant::now(),
                    Err(error) => break explain(&error),
                }
            }
            Err(_) if buf.starts_with(b"HTTP") => {
                let reason = "it sent an HTTP response, as a console or a Schema Registry does; use the port of a Kafka listener";
                *lock(&pending) = Pending::Closed(reason.to_owned());
                return;
            }
            Err(error) => break error.to_string(),
        }
    };
    // A listener that asks for more answers what it serves, at most.
    let hint = if answers < 2 { "; if it requires TLS or SASL authentication, pass --command-config" } else { "" };
    *lock(&pending) = Pending::Closed(reason + hint);
}

fn deliver(mut frame: Bytes, pending: &Mutex<Pending>) {
    // Peeked, since the header is decoded with its tags by who waits.
    let id = frame.clone().get_i32();
    if let Pending::Open(waiting) = &mut *lock(pending)
        && let Some(sender) = waiting.remove(&id)
    {
        // A caller that gave up waiting needs no answer.
        let _ = sender.send(std::mem::take(&mut frame));
    }
}

fn lock<T>(shared: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The versions of `R` that this client uses. It omits those that replace topic names with ids.
fn usable<R: Request>() -> RangeInclusive<i16> {
    let all = R::VERSIONS.min..=R::VERSIONS.max;
    let (lowest, highest) = match ApiKey::try_from(R::KEY) {
        Ok(ApiKey::Produce) => (3, 12),
        Ok(ApiKey::Fetch) => (4, 12),
        // Before version 2, all topics of a group could not be asked for.
        Ok(ApiKey::OffsetFetch) => (2, 9),
        Ok(ApiKey::OffsetCommit) => (2, 9),
        Ok(ApiKey::TxnOffsetCommit) => (0, 5),
        // Older versions lack fields that the commands depend on.
        Ok(ApiKey::ListOffsets | ApiKey::DescribeConfigs) => (1, i16::MAX),
        Ok(ApiKey::DescribeAcls | ApiKey::CreateAcls | ApiKey::DeleteAcls) => (1, i16::MAX),
        Ok(ApiKey::CreateTopics | ApiKey::OffsetForLeaderEpoch) => (2, i16::MAX),
        Ok(ApiKey::JoinGroup) => (5, 9),
        // During an upgrade, a broker may forward it to a controller that lacks version 1.
        Ok(ApiKey::AddRaftVoter) => (0, 0),
        // Before version 4, the response omits the features that can be disabled.
        Ok(ApiKey::ApiVersions) => (0, 4),
        _ => (i16::MIN, i16::MAX),
    };
    (*all.start()).max(lowest)..=(*all.end()).min(highest)
}

fn api_name(key: i16) -> &'static str {
    guard::api(key).map_or("an unknown API", |api| api.name)
}

#[cfg(test)]
mod tests;
