//! The client for another node: connects on demand, and reconnects after the connection ends.
//!
//! Requests are pipelined and responses arrive in order, so a long poll blocks later requests and needs its own
//! [`Peer`]. Every wait is bounded: by the call's deadline, the connect timeout, the number of requests in flight, and
//! the request timeout, after which an unresponsive connection is closed. A deadline limits silence, so a long message on a
//! slow link takes as long as its bytes keep moving.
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
use jackdaw_broker_core::config::sasl::NodeLogin;
use jackdaw_broker_core::limits;
use jackdaw_protocol::backoff::Backoff;
use jackdaw_protocol::messages::Request;
use socket2::{SockRef, TcpKeepalive};
use tokio::net::TcpStream;
use tokio::sync::Mutex;
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::net::stream::Stream;
use crate::net::tls::{Dial, Failure};
use connection::{Link, Progress};
pub(crate) use identity::NodeIdentity;

/// The kernel takes only this much of a request ahead of the link, so that the writes show its progress.
const UNSENT_BYTES: u32 = 32 << 10;

/// How a node calls another one.
#[derive(Clone, Debug)]
pub struct PeerConfig {
    /// What the requests' headers name: `broker-1`, say.
    pub client_id: String,
    /// How long a connection may take to be made.
    pub connect_timeout: Duration,
    /// A connection on which nothing comes for so long, although an answer is due, is given up. More than the longest
    /// poll asked for.
    pub request_timeout: Duration,
    /// Bytes that are sent, and not received there for so long, end the connection.
    pub unheard: Duration,
    /// The longest answer taken.
    pub max_answer_bytes: usize,
    /// Requests that may wait for their answers, or to be sent.
    pub max_in_flight: usize,
    /// The pause after a connection that was refused, or ended without an answer; doubled each time.
    pub backoff: Duration,
    /// The longest such pause.
    pub max_backoff: Duration,
    /// How this node logs in there; none where nobody has to.
    pub login: Option<NodeLogin>,
    /// How the listener is dialled if it has TLS.
    pub tls: Option<Arc<Dial>>,
}

impl PeerConfig {
    /// The usual bounds, for a node that calls itself so.
    pub fn new(client_id: impl Into<String>) -> PeerConfig {
        let mut client_id = client_id.into();
        // A header has two bytes for its length.
        client_id.truncate((0..=255).rev().find(|at| client_id.is_char_boundary(*at)).unwrap_or(0));
        PeerConfig {
            client_id,
            connect_timeout: Duration::from_secs(2),
            request_timeout: Duration::from_secs(30),
            unheard: limits::PEER_UNHEARD,
            max_answer_bytes: limits::PEER_ANSWER_BYTES,
            max_in_flight: 64,
            backoff: Duration::from_millis(20),
            max_backoff: Duration::from_secs(1),
            login: None,
            tls: None,
        }
    }
}

/// Why a call has no answer.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PeerError {
    /// Nobody listens there: the process is gone, or not up yet.
    #[error("{address} refuses connections: no process is listening")]
    Refused {
        /// `host:port`.
        address: String,
    },
    /// There is no way there.
    #[error("{address} cannot be reached: {reason}")]
    Unreachable {
        /// `host:port`.
        address: String,
        /// The system's reason.
        reason: String,
    },
    /// No answer in time. The request may have taken effect.
    #[error("{address} did not respond within {after:?}")]
    TimedOut {
        /// `host:port`.
        address: String,
        /// How long was waited.
        after: Duration,
    },
    /// The connection ended before the answer came. The request may have taken effect.
    #[error("the connection to {address} ended: {reason}")]
    Closed {
        /// `host:port`.
        address: String,
        /// Why.
        reason: String,
    },
    /// The other side does not let this node in.
    #[error("authentication with {address} failed: {reason}")]
    NoEntry {
        /// `host:port`.
        address: String,
        /// Why.
        reason: String,
    },
    /// One side does not take the other's certificate, or does not speak TLS.
    #[error("TLS handshake with {address} failed: {reason}")]
    Insecure {
        /// `host:port`.
        address: String,
        /// What is wrong, and what to do about it.
        reason: String,
    },
    /// The other side does not speak Kafka's protocol, or not this version of it.
    #[error("cannot parse the response from {address}: {reason}")]
    Malformed {
        /// `host:port`.
        address: String,
        /// What is wrong.
        reason: String,
    },
    /// The request was not sent: it has no form in this version.
    #[error("cannot encode the request in version {version} of API {key}: {reason}")]
    Request {
        /// API key.
        key: i16,
        /// The version asked for.
        version: i16,
        /// What is wrong.
        reason: String,
    },
}

impl PeerError {
    /// Whether nobody is there, for sure and now: the process that listened has ended.
    pub fn is_refused(&self) -> bool {
        matches!(self, PeerError::Refused { .. })
    }
}

/// Another node's listener. Dropping it ends its connection.
pub struct Peer {
    door: Arc<Door>,
    link: parking_lot::Mutex<Option<Arc<Link>>>,
    /// Held while a connection is waited for.
    dialing: Mutex<Dialing>,
}

/// Where a listener is, and how it is called.
struct Door {
    host: String,
    port: u16,
    config: PeerConfig,
    expected: Option<NodeIdentity>,
    /// Of all its connections.
    progress: Progress,
}

#[derive(Default)]
struct Dialing {
    /// The connection that is being made. It does not end with the call that it was begun for: with TLS and a login, a
    /// node that is far away takes longer to be reached than many a call may take.
    under_way: JoinSet<Result<Arc<Link>, PeerError>>,
    /// Connections in a row that brought nothing.
    failures: u32,
    /// Why the last one failed, and until when no other is tried.
    resting: Option<(PeerError, Instant)>,
}

impl Peer {
    /// Knows an address; the connection is made by the first call.
    pub fn new(host: impl Into<String>, port: u16, config: PeerConfig) -> Peer {
        Peer::expecting(None, host, port, config)
    }

    /// A peer that rejects a connection if its host name has led to another node than the `expected` one.
    pub(crate) fn expecting(
        expected: Option<NodeIdentity>,
        host: impl Into<String>,
        port: u16,
        config: PeerConfig,
    ) -> Peer {
        let door = Arc::new(Door { host: host.into(), port, config, expected, progress: Progress::default() });
        Peer { door, link: parking_lot::Mutex::default(), dialing: Mutex::default() }
    }

    /// `host:port`.
    pub fn address(&self) -> String {
        self.door.address()
    }

    /// Sends a request and waits for its answer, whose bytes are shared, not copied: records in it are slices of the
    /// frame that was received.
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

    /// Sends the body of a request and waits for the body of its answer.
    pub async fn call_raw(&self, key: i16, version: i16, body: Bytes, within: Duration) -> Result<Bytes, PeerError> {
        match self.unless_silent(within, async { self.link().await?.call(key, version, body).await }).await {
            Some(answer) => answer,
            None => Err(self.missed(within).await),
        }
    }

    /// Waits for `work`, unless a whole period of `silence` passes in which no part of a long message moves.
    pub(crate) async fn unless_silent<F: Future>(&self, silence: Duration, work: F) -> Option<F::Output> {
        self.door.progress.unless_silent(silence, std::pin::pin!(work)).await
    }

    /// A number that changes while a long message moves.
    pub(crate) fn progress(&self) -> u64 {
        self.door.progress.get()
    }

    /// Makes the connection if there is none.
    pub async fn connect(&self, within: Duration) -> Result<(), PeerError> {
        match tokio::time::timeout(within, self.link()).await {
            Ok(link) => link.map(|_| ()),
            Err(_) => Err(self.missed(within).await),
        }
    }

    /// Waits until the connection that is open now has ended, and says why; at once if none is open.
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
    pub fn is_connected(&self) -> bool {
        self.open_link().is_some()
    }

    /// Ends the connection; those who wait for answers are told so, and the next call makes another.
    pub fn disconnect(&self) {
        if let Some(link) = self.open_link() {
            link.close();
        }
    }

    /// A deadline that passed: while connections fail, that is what is wrong.
    async fn missed(&self, after: Duration) -> PeerError {
        if !self.is_connected() && jackdaw_dns::is_waiting_for(&self.door.host) {
            let reason = format!("cannot resolve {}: no name server has responded yet", self.door.host);
            return PeerError::Unreachable { address: self.address(), reason };
        }
        let resting = self.dialing.try_lock().ok().and_then(|dialing| Some(dialing.resting.as_ref()?.0.clone()));
        resting.unwrap_or_else(|| PeerError::TimedOut { address: self.address(), after })
    }

    fn open_link(&self) -> Option<Arc<Link>> {
        self.link.lock().as_ref().filter(|link| link.is_open()).cloned()
    }

    /// The open connection, or a new one. Other callers wait meanwhile, each up to its own deadline.
    pub(crate) async fn link(&self) -> Result<Arc<Link>, PeerError> {
        if let Some(link) = self.open_link() {
            return Ok(link);
        }
        let mut dialing = self.dialing.lock().await;
        if let Some(Ok(dialled)) = dialing.under_way.try_join_next() {
            // It came to its end while nobody waited: a failure of then is no answer to a call of now.
            let _ = self.take(&mut dialing, dialled);
        }
        if let Some(link) = self.open_link() {
            return Ok(link);
        }
        if dialing.under_way.is_empty() {
            let before = self.link.lock().take();
            match before {
                Some(link) if link.was_answered() => *dialing = Dialing::default(),
                Some(link) => self.rest(&mut dialing, link.why()),
                None => {}
            }
            if let Some((_, until)) = &dialing.resting {
                tokio::time::sleep_until(*until).await;
            }
            dialing.under_way.spawn(self.door.clone().open());
        }
        match dialing.under_way.join_next().await {
            Some(Ok(dialled)) => self.take(&mut dialing, dialled),
            Some(Err(_)) | None => {
                Err(PeerError::Closed { address: self.address(), reason: "this node is shutting down".to_owned() })
            }
        }
    }

    /// A connection that was made, or why it was not.
    fn take(&self, dialing: &mut Dialing, dialled: Result<Arc<Link>, PeerError>) -> Result<Arc<Link>, PeerError> {
        match &dialled {
            Ok(link) => {
                dialing.resting = None;
                *self.link.lock() = Some(link.clone());
            }
            Err(why) => self.rest(dialing, why.clone()),
        }
        dialled
    }

    fn rest(&self, dialing: &mut Dialing, why: PeerError) {
        let config = &self.door.config;
        let pause = Backoff::new(config.backoff, config.max_backoff).pause(dialing.failures, rand::random());
        dialing.failures = dialing.failures.saturating_add(1);
        if let (PeerError::Insecure { address, reason }, Some(tls)) = (&why, &config.tls) {
            tls.complain(address, reason);
        }
        // A timeout has already delayed the next attempt.
        let pause = match why {
            PeerError::TimedOut { .. } => Duration::ZERO,
            _ => pause,
        };
        dialing.resting = Some((why, tokio::time::sleep(pause).deadline()));
    }
}

impl Door {
    fn address(&self) -> String {
        if self.host.contains(':') {
            format!("[{}]:{}", self.host, self.port)
        } else {
            format!("{}:{}", self.host, self.port)
        }
    }

    /// A connection that is ready for requests.
    async fn open(self: Arc<Door>) -> Result<Arc<Link>, PeerError> {
        let (mut stream, session) = self.dial().await?;
        // An IP address changes only with the metadata or the settings, and then gets another peer.
        if let Some(expected) = self.expected.as_ref().filter(|_| self.host.parse::<IpAddr>().is_err()) {
            identity::check(&mut stream, expected, self.address(), &self.config).await?;
        }
        let link = Arc::new(Link::start(stream, self.address(), &self.config, self.progress.clone()));
        if let (Some(login), Some(session)) = (&self.config.login, session) {
            tokio::spawn(authentication::renew(Arc::downgrade(&link), self.host.clone(), login.clone(), session));
        }
        Ok(link)
    }

    /// An authenticated connection, and the delay before its session is renewed.
    async fn dial(&self) -> Result<(Stream, Option<Duration>), PeerError> {
        let mut stream = self.dial_alone().await?;
        let Some(login) = &self.config.login else { return Ok((stream, None)) };
        let (address, after) = (self.address(), self.config.connect_timeout);
        let authenticated = authentication::first(&mut stream, &self.host, login, &self.config.client_id);
        match tokio::time::timeout(after, authenticated).await {
            Ok(Ok(session)) => Ok((stream, session)),
            Ok(Err(reason)) => Err(PeerError::NoEntry { address, reason }),
            Err(_) => Err(PeerError::TimedOut { address, after }),
        }
    }

    async fn dial_alone(&self) -> Result<Stream, PeerError> {
        let after = self.config.connect_timeout;
        let address = || self.address();
        let unreachable = |error: io::Error| PeerError::Unreachable { address: address(), reason: error.to_string() };
        let addresses = jackdaw_dns::resolve(&self.host, self.port).await.map_err(unreachable)?;
        let stream = reach(&addresses, after).await.map_err(|error| match error.kind() {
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
        if let Err(error) = end_when_unheard(&stream, self.config.unheard) {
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

/// A connection to the first address of a host that takes one. A silent one has only its part of the time: it may be of
/// IPv6, where only IPv4 gets through.
async fn reach(found: &[SocketAddr], within: Duration) -> io::Result<TcpStream> {
    let silence = || io::Error::from(io::ErrorKind::TimedOut);
    // Those who are far away need some time, too.
    let part = within / found.len().clamp(1, 4) as u32;
    let (mut is_silent, mut refusal) = (false, None);
    for address in found {
        match tokio::time::timeout(part, TcpStream::connect(address)).await {
            Ok(Ok(stream)) => return Ok(stream),
            Ok(Err(error)) => refusal = Some(error),
            Err(_) => is_silent = true,
        }
    }
    // Somebody may be where it is silent, whatever the others say.
    Err(refusal.filter(|_| !is_silent).unwrap_or_else(silence))
}

/// Lets the kernel end a connection whose other end hears nothing any more. A new one is made within a second of two nodes
/// hearing each other again; the old one might take as long again as they did not.
fn end_when_unheard(stream: &TcpStream, unheard: Duration) -> io::Result<()> {
    let socket = SockRef::from(stream);
    socket.set_tcp_user_timeout(Some(unheard))?;
    let probes = TcpKeepalive::new().with_time(limits::PEER_PROBE).with_interval(limits::PEER_PROBE);
    socket.set_tcp_keepalive(&probes)
}

#[cfg(test)]
mod tests;
