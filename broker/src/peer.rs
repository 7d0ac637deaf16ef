//! The client for another node: connects on demand, and reconnects after the connection ends.
//!
//! Requests are pipelined and responses arrive in order, so a long poll blocks later requests and needs its own
//! [`Peer`]. Every wait is bounded: by the call's deadline, the connect timeout, the number of requests in flight, and
//! the request timeout, after which an unresponsive connection is closed. A deadline limits silence, so a long message
//! on a slow link takes as long as its bytes keep moving.
//!
//! - `connection`: one connection and its task. `large_buffer`: the memory of its large responses.
//! - `authentication`: SASL authentication on that connection. `identity`: the check of which node has responded.

pub(crate) mod authentication;
pub(crate) mod connection;
mod identity;
mod large_buffer;

use std::future::Future;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use jackdaw_broker_core::limits;
use jackdaw_protocol::backoff::Backoff;
use jackdaw_protocol::messages::Request;
use jackdaw_security::client::Login;
use socket2::{SockRef, TcpKeepalive};
use tokio::net::TcpStream;
use tokio::sync::Mutex;
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::net::stream::Stream;
use crate::net::tls::{Dial, Failure};
use connection::{Link, Progress};
pub use identity::NodeIdentity;

/// The kernel buffers at most this many unsent bytes of a request, so that completed writes reflect the progress on the
/// network.
const UNSENT_BYTES: u32 = 32 << 10;

/// The settings of the connections to another node.
#[derive(Clone, Debug)]
pub struct PeerConfig {
    /// The client id in the request headers, such as `broker-1`.
    pub client_id: String,
    /// The timeout of each step that establishes a connection: TCP, TLS, SASL and the identity check.
    pub connect_timeout: Duration,
    /// The connection is closed if no byte arrives for this long while a response is due. It must exceed the longest
    /// long poll.
    pub request_timeout: Duration,
    /// The kernel closes the connection if sent bytes stay unacknowledged for this long (`TCP_USER_TIMEOUT`).
    pub unacknowledged_timeout: Duration,
    /// The size limit of a response.
    pub max_response_bytes: usize,
    /// The most requests that may be queued or waiting for their responses.
    pub max_in_flight: usize,
    /// The pause before a reconnect, after a connection that failed or that closed without any response. It doubles
    /// with each failure.
    pub backoff: Duration,
    /// The upper limit of the reconnect backoff.
    pub max_backoff: Duration,
    /// This node's SASL credentials; `None` if the listener needs no authentication.
    pub login: Option<Login>,
    /// The TLS client settings; `None` if the listener has no TLS.
    pub tls: Option<Arc<Dial>>,
    /// The node that the peer must be, if it is known. A connection fails if the host name resolves to another node.
    pub expected: Option<NodeIdentity>,
}

impl PeerConfig {
    /// Returns the default timeouts and limits, without TLS or SASL.
    pub fn new(client_id: impl Into<String>) -> PeerConfig {
        let mut client_id = client_id.into();
        // The client id is truncated, so that its length always fits the two-byte field of the request header.
        client_id.truncate((0..=255).rev().find(|at| client_id.is_char_boundary(*at)).unwrap_or(0));
        PeerConfig {
            client_id,
            connect_timeout: Duration::from_secs(2),
            request_timeout: Duration::from_secs(30),
            unacknowledged_timeout: limits::PEER_UNACKNOWLEDGED_TIMEOUT,
            max_response_bytes: limits::PEER_RESPONSE_BYTES,
            max_in_flight: 64,
            backoff: Duration::from_millis(20),
            max_backoff: Duration::from_secs(1),
            login: None,
            tls: None,
            expected: None,
        }
    }
}

/// Why a request to another node failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PeerError {
    /// The connection was refused: the node's process has exited, or is not listening yet.
    #[error("{address} refuses connections: no process is listening")]
    Refused {
        /// The peer's `host:port`.
        address: String,
    },
    /// The host cannot be resolved or reached, or its name resolves to another node.
    #[error("{address} cannot be reached: {reason}")]
    Unreachable {
        /// The peer's `host:port`.
        address: String,
        /// A description of the failure, usually from the operating system.
        reason: String,
    },
    /// No response arrived in time. The request may have taken effect.
    #[error("{address} did not respond within {after:?}")]
    TimedOut {
        /// The peer's `host:port`.
        address: String,
        /// The timeout that expired.
        after: Duration,
    },
    /// The connection closed before the response arrived. The request may have taken effect.
    #[error("the connection to {address} ended: {reason}")]
    Closed {
        /// The peer's `host:port`.
        address: String,
        /// Why the connection closed.
        reason: String,
    },
    /// This node's SASL authentication with the peer failed.
    #[error("authentication with {address} failed: {reason}")]
    AuthenticationFailed {
        /// The peer's `host:port`.
        address: String,
        /// The error message of the SASL exchange.
        reason: String,
    },
    /// The TLS handshake failed: one side rejects the other's certificate, or does not use TLS.
    #[error("TLS handshake with {address} failed: {reason}")]
    Insecure {
        /// The peer's `host:port`.
        address: String,
        /// A description of the failure and its fix.
        reason: String,
    },
    /// The response is not valid in Kafka's protocol, or in the requested version.
    #[error("cannot parse the response from {address}: {reason}")]
    Malformed {
        /// The peer's `host:port`.
        address: String,
        /// The decoder's error message.
        reason: String,
    },
    /// The request was not sent, because it cannot be encoded in this version.
    #[error("cannot encode the request in version {version} of API {key}: {reason}")]
    Request {
        /// The request's API key.
        key: i16,
        /// The requested API version.
        version: i16,
        /// The encoder's error message.
        reason: String,
    },
}

impl PeerError {
    /// Whether the connection was refused, which proves that no process is listening at the address now.
    pub(crate) fn is_refused(&self) -> bool {
        matches!(self, PeerError::Refused { .. })
    }
}

/// The client for one listener of another node. Dropping it closes its connection.
pub struct Peer {
    connector: Arc<Connector>,
    link: parking_lot::Mutex<Option<Arc<Link>>>,
    /// Held by the caller that is waiting for a new connection.
    connecting: Mutex<ConnectState>,
}

/// Opens connections to one listener: it has the address and the settings, and is shared with the attempt in flight.
struct Connector {
    host: String,
    port: u16,
    config: PeerConfig,
    /// The progress counter that all connections to this listener share.
    progress: Progress,
}

#[derive(Default)]
struct ConnectState {
    /// The connection attempt in flight. It outlives the call that started it, because with TLS and SASL, connecting to
    /// a distant node can take longer than a call's deadline.
    in_flight: JoinSet<Result<Arc<Link>, PeerError>>,
    /// The number of consecutive connections that failed, or closed without any response.
    failures: u32,
    /// The error of the last failed connection, and the earliest time of the next attempt.
    last_failure: Option<(PeerError, Instant)>,
}

impl Peer {
    /// Creates the client without connecting. The first call opens the connection.
    pub fn new(host: impl Into<String>, port: u16, config: PeerConfig) -> Peer {
        let connector = Arc::new(Connector { host: host.into(), port, config, progress: Progress::default() });
        Peer { connector, link: parking_lot::Mutex::default(), connecting: Mutex::default() }
    }

    /// The peer's address, as `host:port`.
    pub fn address(&self) -> String {
        self.connector.address()
    }

    /// Sends a request and waits for its response. Records in the response are not copied: they are slices of the
    /// received frame.
    pub async fn call<R: Request>(
        &self,
        request: &R,
        version: i16,
        within: Duration,
    ) -> Result<R::Response, PeerError> {
        let response = self.call_raw(R::KEY, version, connection::encode(request, version)?, within).await?;
        connection::decode::<R>(response, version)
            .map_err(|reason| PeerError::Malformed { address: self.address(), reason })
    }

    /// Sends an encoded request body, and waits for the body of the response.
    pub(crate) async fn call_raw(
        &self,
        key: i16,
        version: i16,
        body: Bytes,
        within: Duration,
    ) -> Result<Bytes, PeerError> {
        match self.unless_silent(within, async { self.link().await?.call(key, version, body).await }).await {
            Some(response) => response,
            None => Err(self.deadline_error(within).await),
        }
    }

    /// Waits for `work`. Returns `None` if a whole period of `silence` passes in which no part of a long message is
    /// sent or received.
    pub(crate) async fn unless_silent<F: Future>(&self, silence: Duration, work: F) -> Option<F::Output> {
        self.connector.progress.unless_silent(silence, std::pin::pin!(work)).await
    }

    /// A counter that increases while a long message is being sent or received.
    pub(crate) fn progress(&self) -> u64 {
        self.connector.progress.get()
    }

    /// Opens a connection, unless one is already open.
    pub async fn connect(&self, within: Duration) -> Result<(), PeerError> {
        match tokio::time::timeout(within, self.link()).await {
            Ok(link) => link.map(|_| ()),
            Err(_) => Err(self.deadline_error(within).await),
        }
    }

    /// Waits until the current connection has closed, and returns the reason. Returns at once if no connection is open.
    pub fn closed(&self) -> impl Future<Output = PeerError> + Send + use<> {
        let closed = self.link.lock().as_ref().map(|link| link.closed());
        let address = self.address();
        async move {
            match closed {
                Some(closed) => closed.await,
                None => PeerError::Closed { address, reason: "no connection was established".to_owned() },
            }
        }
    }

    /// Whether a connection is open.
    pub(crate) fn is_connected(&self) -> bool {
        self.open_link().is_some()
    }

    /// Closes the connection. Pending calls fail, and the next call reconnects.
    pub(crate) fn disconnect(&self) {
        if let Some(link) = self.open_link() {
            link.close();
        }
    }

    /// The error for a call whose deadline has expired. If name resolution or the last connection attempt is the cause,
    /// returns that instead of a timeout.
    async fn deadline_error(&self, after: Duration) -> PeerError {
        if !self.is_connected() && jackdaw_dns::is_waiting_for(&self.connector.host) {
            let reason = format!("cannot resolve {}: no name server has responded yet", self.connector.host);
            return PeerError::Unreachable { address: self.address(), reason };
        }
        let last_failure =
            self.connecting.try_lock().ok().and_then(|connecting| Some(connecting.last_failure.as_ref()?.0.clone()));
        last_failure.unwrap_or_else(|| PeerError::TimedOut { address: self.address(), after })
    }

    fn open_link(&self) -> Option<Arc<Link>> {
        self.link.lock().as_ref().filter(|link| link.is_open()).cloned()
    }

    /// Returns the open connection, or opens a new one. Concurrent callers wait for the same attempt, each until its
    /// own deadline.
    pub(crate) async fn link(&self) -> Result<Arc<Link>, PeerError> {
        if let Some(link) = self.open_link() {
            return Ok(link);
        }
        let mut connecting = self.connecting.lock().await;
        if let Some(Ok(result)) = connecting.in_flight.try_join_next() {
            // This attempt ended while no caller was waiting. Its connection is used, but its error is too old to fail
            // this call.
            let _ = self.finish_attempt(&mut connecting, result);
        }
        if let Some(link) = self.open_link() {
            return Ok(link);
        }
        if connecting.in_flight.is_empty() {
            let before = self.link.lock().take();
            match before {
                Some(link) if link.has_responded() => *connecting = ConnectState::default(),
                Some(link) => self.back_off(&mut connecting, link.close_reason()),
                None => {}
            }
            if let Some((_, until)) = &connecting.last_failure {
                tokio::time::sleep_until(*until).await;
            }
            connecting.in_flight.spawn(self.connector.clone().open());
        }
        match connecting.in_flight.join_next().await {
            Some(Ok(result)) => self.finish_attempt(&mut connecting, result),
            Some(Err(_)) | None => {
                Err(PeerError::Closed { address: self.address(), reason: "this node is shutting down".to_owned() })
            }
        }
    }

    /// Records the result of a connection attempt: stores the connection, or starts the backoff.
    fn finish_attempt(
        &self,
        connecting: &mut ConnectState,
        result: Result<Arc<Link>, PeerError>,
    ) -> Result<Arc<Link>, PeerError> {
        match &result {
            Ok(link) => {
                connecting.last_failure = None;
                *self.link.lock() = Some(link.clone());
            }
            Err(why) => self.back_off(connecting, why.clone()),
        }
        result
    }

    fn back_off(&self, connecting: &mut ConnectState, why: PeerError) {
        let config = &self.connector.config;
        let pause = Backoff::new(config.backoff, config.max_backoff).pause(connecting.failures, rand::random());
        connecting.failures = connecting.failures.saturating_add(1);
        if let (PeerError::Insecure { address, reason }, Some(tls)) = (&why, &config.tls) {
            tls.complain(address, reason);
        }
        // After a timeout, no pause is needed, because the timeout itself has delayed the next attempt.
        let pause = match why {
            PeerError::TimedOut { .. } => Duration::ZERO,
            _ => pause,
        };
        connecting.last_failure = Some((why, tokio::time::sleep(pause).deadline()));
    }
}

impl Connector {
    fn address(&self) -> String {
        if self.host.contains(':') {
            format!("[{}]:{}", self.host, self.port)
        } else {
            format!("{}:{}", self.host, self.port)
        }
    }

    /// Opens a connection that is ready for requests: authenticated, and checked against the expected identity.
    async fn open(self: Arc<Connector>) -> Result<Arc<Link>, PeerError> {
        let (mut stream, session) = self.connect().await?;
        // Only a host name can be stale. An IP address changes only with the metadata or the settings, and then a new
        // `Peer` is created.
        if let Some(expected) = self.config.expected.as_ref().filter(|_| self.host.parse::<IpAddr>().is_err()) {
            identity::check(&mut stream, expected, self.address(), &self.config).await?;
        }
        let link = Arc::new(Link::start(stream, self.address(), &self.config, self.progress.clone()));
        if let (Some(login), Some(session)) = (&self.config.login, session) {
            tokio::spawn(authentication::renew(Arc::downgrade(&link), self.host.clone(), login.clone(), session));
        }
        Ok(link)
    }

    /// Connects and authenticates. Returns the stream, and the delay before its SASL session must be renewed.
    async fn connect(&self) -> Result<(Stream, Option<Duration>), PeerError> {
        let mut stream = self.connect_transport().await?;
        let Some(login) = &self.config.login else { return Ok((stream, None)) };
        let (address, after) = (self.address(), self.config.connect_timeout);
        let authenticated = authentication::first(&mut stream, &self.host, login, &self.config.client_id);
        match tokio::time::timeout(after, authenticated).await {
            Ok(Ok(session)) => Ok((stream, session)),
            Ok(Err(reason)) => Err(PeerError::AuthenticationFailed { address, reason }),
            Err(_) => Err(PeerError::TimedOut { address, after }),
        }
    }

    /// Opens the TCP connection and completes the TLS handshake, if the listener has TLS.
    async fn connect_transport(&self) -> Result<Stream, PeerError> {
        let after = self.config.connect_timeout;
        let address = || self.address();
        let unreachable = |error: io::Error| PeerError::Unreachable { address: address(), reason: error.to_string() };
        let addresses = jackdaw_dns::resolve(&self.host, self.port).await.map_err(unreachable)?;
        let stream = connect_to_any(&addresses, after).await.map_err(|error| match error.kind() {
            io::ErrorKind::TimedOut => PeerError::TimedOut { address: address(), after },
            io::ErrorKind::ConnectionRefused => PeerError::Refused { address: address() },
            _ => unreachable(error),
        })?;
        if let Err(error) = stream.set_nodelay(true) {
            tracing::debug!(address = self.address(), %error, "cannot set TCP_NODELAY");
        }
        if let Err(error) = SockRef::from(&stream).set_tcp_notsent_lowat(UNSENT_BYTES) {
            tracing::debug!(address = self.address(), %error, "cannot set TCP_NOTSENT_LOWAT");
        }
        if let Err(error) = set_dead_peer_timeout(&stream, self.config.unacknowledged_timeout) {
            tracing::debug!(address = self.address(), %error, "cannot set TCP_USER_TIMEOUT or SO_KEEPALIVE");
        }
        let Some(tls) = &self.config.tls else { return Ok(Stream::Plain(stream)) };
        match tokio::time::timeout(after, tls.connect(&self.host, stream)).await {
            Ok(Ok(stream)) => Ok(stream),
            Ok(Err(Failure::Ended(reason))) => Err(PeerError::Closed { address: address(), reason }),
            Ok(Err(Failure::Refused(reason))) => Err(PeerError::Insecure { address: address(), reason }),
            Err(_) => Err(PeerError::TimedOut { address: address(), after }),
        }
    }
}

/// Connects to the first of a host's addresses that accepts. Each address gets only a share of the time, because one
/// may drop all packets, such as an IPv6 address on an IPv4 network.
async fn connect_to_any(found: &[SocketAddr], within: Duration) -> io::Result<TcpStream> {
    let silence = || io::Error::from(io::ErrorKind::TimedOut);
    // Each share is at least a quarter of the time, so that a distant host with many addresses is still reached.
    let part = within / found.len().clamp(1, 4) as u32;
    let (mut has_timed_out, mut refusal) = (false, None);
    for address in found {
        match tokio::time::timeout(part, TcpStream::connect(address)).await {
            Ok(Ok(stream)) => return Ok(stream),
            Ok(Err(error)) => refusal = Some(error),
            Err(_) => has_timed_out = true,
        }
    }
    // A timeout overrides a refusal, because the node may be running at the address that did not respond.
    Err(refusal.filter(|_| !has_timed_out).unwrap_or_else(silence))
}

/// Makes the kernel close the connection once the peer has acknowledged nothing for `unacknowledged_timeout`. After a
/// network partition, a new connection works within a second, while TCP's retransmission backoff could stall the old
/// one for as long as the partition lasted.
fn set_dead_peer_timeout(stream: &TcpStream, unacknowledged_timeout: Duration) -> io::Result<()> {
    let socket = SockRef::from(stream);
    socket.set_tcp_user_timeout(Some(unacknowledged_timeout))?;
    let probes = TcpKeepalive::new().with_time(limits::PEER_KEEPALIVE).with_interval(limits::PEER_KEEPALIVE);
    socket.set_tcp_keepalive(&probes)
}

#[cfg(test)]
mod tests;
