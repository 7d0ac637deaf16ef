//! The keys and certificates of this node: for its listeners, and for its calls to other nodes. While it runs, they are read again
//! when their files or settings change; connections that are open stay as they are.

mod endpoint;
pub(crate) mod handshake_limit;

use std::collections::{HashMap, HashSet};
use std::convert::Infallible;
use std::fmt;
use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use arc_swap::ArcSwap;
use jackdaw_broker_core::clock::Clock;
use jackdaw_broker_core::config::Config;
use jackdaw_broker_core::limits;
use jackdaw_security::Principal;
use jackdaw_security::tls::reload::Usage;
use jackdaw_security::tls::{Dialer, Expiry, Server, TlsError, explain};
use parking_lot::Mutex;
use tokio::net::TcpStream;
use tokio::runtime::Runtime;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};
use tokio_rustls::rustls::pki_types::ServerName;
use tokio_rustls::rustls::server::Acceptor;
use tokio_rustls::{LazyConfigAcceptor, TlsConnector, TlsStream, rustls, server};

use super::stream::{ReadAhead, Stream};
use crate::spawn;
use endpoint::Endpoint;
use handshake_limit::LimitExceeded;

/// A certificate that expires within this time causes a warning once an hour.
const ENDS_SOON: Duration = Duration::from_secs(14 * 24 * 3600);
/// The number of polls of the certificate files between two expiry warnings.
const ROUNDS_AN_HOUR: u32 = (3600 / limits::CERTIFICATE_CHECK.as_secs()) as u32;

/// Why a connection ends while this node waits for its dynamic TLS settings.
const NOT_LOADED: &str = "the TLS settings of this node are not loaded yet";

/// A listener that cannot be opened.
#[derive(Debug, thiserror::Error)]
#[error("listener {listener}: {error}")]
pub struct NoTls {
    /// The listener's name.
    pub listener: String,
    /// The error in the listener's TLS settings or files.
    pub error: TlsError,
}

/// The certificate that expires first in the chain of a listener name.
pub(crate) struct Certificate {
    pub(crate) listener: Arc<str>,
    pub(crate) subject: String,
    /// When it expires, in seconds since 1970.
    pub(crate) expires_s: u64,
}

/// The TLS state of a node: its listeners, and its connections to other nodes.
pub struct Tls {
    /// By listener name: the listeners that this node opens, and those of other nodes to which it connects.
    endpoints: HashMap<Arc<str>, Arc<Endpoint>>,
    /// The settings for connecting to brokers and to controllers; `None` if that listener has no TLS.
    brokers: Option<Arc<Dial>>,
    controllers: Option<Arc<Dial>>,
    complaints: Arc<LoggedFailures>,
    /// `None` if no listener has TLS.
    greeters: Option<HandshakeThreads>,
    /// Empty during startup, when [`Tls::restore`] applies the settings.
    watched: OnceLock<Watched>,
    step_timeout: Duration,
}

/// The configuration of the running broker.
struct Watched {
    config: Arc<ArcSwap<Config>>,
    clock: Arc<Clock>,
    /// The last configuration whose dynamic TLS settings were applied.
    applied: tokio::sync::Mutex<Arc<Config>>,
}

/// The TLS settings of outgoing connections.
pub struct Dial(Target);

enum Target {
    /// A node of this cluster, with the current settings of a listener name.
    Node { endpoint: Arc<Endpoint>, complaints: Arc<LoggedFailures> },
    /// Another cluster, with a client's settings.
    OtherCluster(Dialer),
}

impl fmt::Debug for Dial {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TLS")
    }
}

/// An accepted connection, and the principal of its client certificate, if that authenticates it.
pub(crate) type Admitted = (Stream, Option<Principal>);

/// The time that a client has for each step of authentication.
pub(crate) fn step_timeout(config: &Config) -> Duration {
    limits::LOGIN.min(config.timer_caps.authentication_step)
}

/// The deadline of a step of authentication that begins now, if all steps must end by `deadline`.
pub(crate) fn step_deadline(timeout: Duration, deadline: Instant) -> Instant {
    tokio::time::sleep(timeout).deadline().min(deadline)
}

/// Why a TLS handshake has failed.
pub(crate) enum Failure {
    /// The connection ended.
    Ended(String),
    /// One side has rejected the other. The text has the cause and the fix.
    Refused(String),
}

impl Failure {
    pub(crate) fn of(error: &io::Error) -> Failure {
        if let Some(too_much) = error.get_ref().and_then(|inner| inner.downcast_ref::<LimitExceeded>()) {
            return Failure::Refused(too_much.to_string());
        }
        let inner = error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>());
        inner.map_or_else(|| Failure::Ended(error.to_string()), |inner| Failure::Refused(explain(inner)))
    }
}

/// The peers and reasons of the handshake failures that were logged, so that a retry is not logged again.
#[derive(Default)]
struct LoggedFailures(Mutex<HashSet<(String, String)>>);

impl LoggedFailures {
    fn is_new(&self, peer: &str, reason: &str) -> bool {
        let mut known = self.0.lock();
        known.len() < limits::TLS_COMPLAINTS && known.insert((peer.to_owned(), reason.to_owned()))
    }
}

impl Tls {
    /// Reads the settings and files of all listeners. One that is not `required` may be unusable until [`Tls::restore`].
    ///
    /// # Errors
    /// A required listener has no usable key or certificate, or there is no thread for handshakes.
    pub(crate) fn load(config: &Config, required: impl Fn(&str) -> bool) -> Result<Tls, NoTls> {
        let complaints = Arc::new(LoggedFailures::default());
        let dialled = [config.inter_broker_listener_name.clone(), config.controller_listener_name()];
        let mut endpoints: HashMap<Arc<str>, Arc<Endpoint>> = HashMap::new();
        for listener in config.listeners_with_tls() {
            let usage = Usage { accepts: true, connects: dialled.iter().any(|name| **name == *listener.name) };
            let login = listener.protocol.has_sasl().then_some(config.sasl.max_receive_size);
            endpoints.insert(listener.name.clone(), Arc::new(Endpoint::new(listener.name.clone(), usage, login)));
        }
        let greeters = endpoints.keys().next().map(|listener| {
            let no_thread =
                |error: io::Error| NoTls { listener: listener.to_string(), error: TlsError::Rustls(error.to_string()) };
            HandshakeThreads::start().map_err(no_thread)
        });
        let [brokers, controllers] = dialled.map(|name| {
            config.tls_of(&name)?;
            let (name, usage) = (Arc::<str>::from(name), Usage { accepts: false, connects: true });
            let endpoint = endpoints.entry(name.clone()).or_insert_with(|| Arc::new(Endpoint::new(name, usage, None)));
            Some(Arc::new(Dial(Target::Node { endpoint: endpoint.clone(), complaints: complaints.clone() })))
        });
        let tls = Tls {
            endpoints,
            brokers,
            controllers,
            complaints,
            greeters: greeters.transpose()?,
            watched: OnceLock::new(),
            step_timeout: step_timeout(config),
        };
        tls.restore(config, required)?;
        Ok(tls)
    }

    /// Applies the settings of `config` at once, during startup. Dynamic settings become known only with the metadata, and may
    /// replace a keystore that no longer exists.
    ///
    /// # Errors
    /// A `required` listener has no usable settings.
    pub(crate) fn restore(&self, config: &Config, required: impl Fn(&str) -> bool) -> Result<(), NoTls> {
        for (listener, endpoint) in &self.endpoints {
            let Some(Err(error)) = config.tls_of(listener).map(|settings| endpoint.restore(settings)) else { continue };
            if required(listener) {
                return Err(NoTls { listener: listener.to_string(), error });
            }
            tracing::warn!(%listener, %error, "the TLS settings are unusable: startup will fail unless dynamic settings replace them");
        }
        Ok(())
    }

    /// Retries the truststores that [`Tls::restore`] could not use, because the node may need them to catch up with the metadata.
    /// Never returns: the caller drops the future.
    pub(crate) async fn await_truststores(&self, config: &Config) -> Infallible {
        loop {
            tokio::time::sleep(limits::CERTIFICATE_CHECK).await;
            for (listener, endpoint) in self.endpoints.iter().filter(|(_, endpoint)| endpoint.trusts_no_peer()) {
                spawn::in_place(|| config.tls_of(listener).map(|settings| endpoint.restore_trust(&settings)));
            }
        }
    }

    /// Checks a change of dynamic settings, from `before` to `after`, without applying it.
    ///
    /// # Errors
    /// A listener whose settings change would not accept them.
    pub(crate) fn validate(&self, before: &Config, after: &Config, now_s: u64) -> Result<(), NoTls> {
        for (listener, endpoint) in &self.endpoints {
            let changed = after.tls_of(listener).filter(|after| before.tls_of(listener).as_ref() != Some(after));
            if let Some((settings, active)) = changed.zip(endpoint.active()) {
                active.validate(settings, now_s).map_err(|error| NoTls { listener: listener.to_string(), error })?;
            }
        }
        Ok(())
    }

    /// The TLS settings for connections to other brokers.
    pub(crate) fn to_brokers(&self) -> Option<Arc<Dial>> {
        self.brokers.clone()
    }

    /// The TLS settings for connections to controllers.
    pub(crate) fn to_controllers(&self) -> Option<Arc<Dial>> {
        self.controllers.clone()
    }

    /// Reloads the TLS settings and certificate files of all listeners.
    fn renew(&self, config: &Config, now_s: u64) {
        for (listener, endpoint) in &self.endpoints {
            if let Some(settings) = config.tls_of(listener) {
                endpoint.poll(settings, now_s);
            }
        }
    }

    /// Applies changed dynamic settings without waiting for the next polls. A handshake calls this first, so that it uses
    /// the settings that DescribeConfigs shows.
    async fn apply_dynamic(&self) {
        let Some(watched) = self.watched.get() else { return };
        let mut applied = watched.applied.lock().await;
        let current = watched.config.load_full();
        if Arc::ptr_eq(&*applied, &current) {
            return;
        }
        let now_s = u64::try_from(watched.clock.now_ms()).unwrap_or(0) / 1000;
        for (listener, endpoint) in &self.endpoints {
            if applied.has_same_dynamic_tls(&current, listener) {
                continue;
            }
            let (listener, endpoint, config) = (listener.clone(), endpoint.clone(), current.clone());
            // Poll twice, because an endpoint applies only settings that two polls in a row have read. The request that changed
            // the settings has already validated the files.
            let poll_twice = move || {
                for settings in (0..2).filter_map(|_| config.tls_of(&listener)) {
                    endpoint.poll(settings, now_s);
                }
            };
            // Ignore the error: it can only be a panic, which the panic hook has logged.
            let _ = spawn::blocking(poll_twice).await;
        }
        *applied = current;
    }

    /// Polls the TLS settings and certificate files for changes, until the task is dropped.
    pub async fn watch(self: Arc<Tls>, config: Arc<ArcSwap<Config>>, clock: Arc<Clock>) {
        if self.endpoints.is_empty() {
            return;
        }
        let applied = tokio::sync::Mutex::new(config.load_full());
        self.watched.get_or_init(|| Watched { config: config.clone(), clock: clock.clone(), applied });
        for round in (0..ROUNDS_AN_HOUR).cycle() {
            self.apply_dynamic().await;
            let (tls, config, clock) = (self.clone(), config.clone(), clock.clone());
            let look = move || {
                let now_s = u64::try_from(clock.now_ms()).unwrap_or(0) / 1000;
                tls.renew(&config.load(), now_s);
                if round == 0 {
                    tls.remind(now_s);
                }
            };
            // The only error is a panic of the job, which the panic hook has reported.
            let _ = spawn::blocking(look).await;
            tokio::time::sleep(limits::CERTIFICATE_CHECK).await;
        }
    }

    /// The certificate that needs renewal first, for each listener name that has a key.
    pub(crate) fn certificates(&self) -> Vec<Certificate> {
        let certificate = |(listener, endpoint): (&Arc<str>, &Arc<Endpoint>)| {
            let Expiry { subject, expires_s, .. } = endpoint.active()?.expiry()?.clone();
            Some(Certificate { listener: listener.clone(), subject, expires_s })
        };
        self.endpoints.iter().filter_map(certificate).collect()
    }

    /// Each listener name, and why it has rejected its current files or settings, if it has.
    pub(crate) fn rejections(&self) -> impl Iterator<Item = (&str, Option<Arc<TlsError>>)> {
        self.endpoints.iter().map(|(listener, endpoint)| (&**listener, endpoint.rejection()))
    }

    /// Warns of certificates that expire soon, and lets failed handshakes be logged again.
    fn remind(&self, now_s: u64) {
        self.complaints.0.lock().clear();
        for Certificate { listener, subject, expires_s } in self.certificates() {
            if expires_s < now_s + ENDS_SOON.as_secs() {
                let hours = expires_s.saturating_sub(now_s) / 3600;
                tracing::warn!(%listener, subject, hours, "the TLS certificate expires soon or has expired: replace its file");
            }
        }
    }

    /// Runs the TLS handshake of a new connection, if its listener has TLS, and maps the client certificate to a principal.
    ///
    /// # Errors
    /// The handshake has failed or timed out, or the certificate maps to no principal.
    async fn take(&self, stream: TcpStream, listener: &str, deadline: Instant) -> Result<Admitted, Failure> {
        let Some(endpoint) = self.endpoints.get(listener) else { return Ok((Stream::Plain(stream), None)) };
        let next_deadline = || step_deadline(self.step_timeout, deadline);
        if timeout_at(next_deadline(), self.apply_dynamic()).await.is_err() {
            return Err(Failure::Ended(NOT_LOADED.to_owned()));
        }
        let Some((server, greeters)) = endpoint.server().zip(self.greeters.as_ref()) else {
            return Err(Failure::Ended(NOT_LOADED.to_owned()));
        };
        let timed_out = |_| Failure::Refused(format!("the TLS handshake timed out after {:?}", self.step_timeout));
        let hello = timeout_at(next_deadline(), check_hello(&stream)).await.map_err(timed_out)?;
        hello.map_err(|error| Failure::of(&error))?;
        let handshake = timeout_at(next_deadline(), greeters.shake_hands(stream, server.clone()));
        let stream = handshake.await.map_err(timed_out)?.map_err(|error| Failure::of(&error))?;
        let certificate =
            stream.get_ref().1.peer_certificates().and_then(|chain| chain.first()).filter(|_| endpoint.login.is_none());
        let principal = certificate.map(|certificate| server.principal(certificate)).transpose();
        let principal = principal.map_err(|error| Failure::Refused(error.to_string()))?;
        Ok((Stream::taken(stream, endpoint.login), principal))
    }

    /// Runs the TLS handshake of a new connection, if its listener has TLS. Logs a failure, and returns `None` for it.
    pub(crate) async fn admit(
        &self,
        stream: TcpStream,
        peer: SocketAddr,
        listener: &str,
        deadline: Instant,
    ) -> Option<Admitted> {
        match self.take(stream, listener, deadline).await {
            Ok(admitted) => Some(admitted),
            Err(Failure::Refused(reason)) if self.complaints.is_new(&peer.ip().to_string(), &reason) => {
                tracing::warn!(%peer, listener, reason, "connection refused: TLS handshake failed; repeats from this peer for this reason are not logged");
                None
            }
            Err(Failure::Refused(reason) | Failure::Ended(reason)) => {
                tracing::debug!(%peer, listener, reason, "TLS handshake failed");
                None
            }
        }
    }
}

impl Dial {
    /// The TLS settings for connections to a mirror's source cluster. The mirror reports failed handshakes itself.
    pub(crate) fn to_other_cluster(dialer: Dialer) -> Dial {
        Dial(Target::OtherCluster(dialer))
    }

    /// Runs the TLS handshake with the listener of another node.
    ///
    /// # Errors
    /// One of the two nodes does not trust the other's certificate, or the connection has ended.
    pub(crate) async fn connect(&self, host: &str, stream: TcpStream) -> Result<Stream, Failure> {
        let unnamed = |_| Failure::Refused(format!("{host:?} is not a valid host name"));
        let name = ServerName::try_from(host.to_owned()).map_err(unnamed)?;
        let config = match &self.0 {
            Target::Node { endpoint, .. } => endpoint.active().and_then(|active| Some(active.dialer()?.config.clone())),
            Target::OtherCluster(dialer) => Some(dialer.config.clone()),
        };
        let connector = TlsConnector::from(config.ok_or_else(|| Failure::Ended(NOT_LOADED.to_owned()))?);
        let limit = |session: &mut rustls::ClientConnection| session.set_buffer_limit(Some(limits::TLS_BUFFER_BYTES));
        let connected = connector.connect_with(name, ReadAhead::called(stream), limit).await;
        connected.map(|stream| Stream::Tls(Box::new(TlsStream::Client(stream)))).map_err(|error| Failure::of(&error))
    }

    /// Logs a failed handshake with another node, once for each address and reason.
    pub(crate) fn complain(&self, address: &str, reason: &str) {
        if matches!(&self.0, Target::Node { complaints, .. } if complaints.is_new(address, reason)) {
            tracing::warn!(address, reason, "TLS handshake with another node failed");
        }
    }
}

/// Dedicated threads for TLS handshakes. One handshake takes as much CPU time as many requests, and a request worker polls its
/// sockets only after dozens of tasks, so a burst of new connections would delay all established ones.
struct HandshakeThreads(Option<Runtime>);

impl HandshakeThreads {
    fn start() -> io::Result<HandshakeThreads> {
        let threads = std::thread::available_parallelism().map_or(1, |cores| cores.get().div_ceil(2));
        let mut runtime = tokio::runtime::Builder::new_multi_thread();
        runtime.worker_threads(threads).thread_name("greeter").build().map(|runtime| HandshakeThreads(Some(runtime)))
    }

    async fn shake_hands(&self, stream: TcpStream, server: Arc<Server>) -> io::Result<server::TlsStream<ReadAhead>> {
        let stopping = || io::Error::other("the broker is shutting down");
        let shaking = async move {
            let hello = LazyConfigAcceptor::new(Acceptor::default(), ReadAhead::taken(stream)).await?;
            let config = server.config_for(&hello.client_hello());
            hello.into_stream_with(config, |session| session.set_buffer_limit(Some(limits::LOGIN_ANSWER_BYTES))).await
        };
        // Dropping the set aborts the handshake, so it cannot outlive its connection.
        let mut task = JoinSet::new();
        task.spawn_on(shaking, self.0.as_ref().ok_or_else(stopping)?.handle());
        task.join_next().await.ok_or_else(stopping)?.map_err(io::Error::other)?
    }
}

impl Drop for HandshakeThreads {
    fn drop(&mut self) {
        // This may run on an async worker, which must not block until the threads end.
        if let Some(runtime) = self.0.take() {
            runtime.shutdown_background();
        }
    }
}

/// Waits for the first byte, and checks that it begins a TLS handshake. A client without TLS gets no alert, because it would read
/// the alert as the length of a response, and allocate 350 MB.
async fn check_hello(stream: &TcpStream) -> io::Result<()> {
    const HANDSHAKE: u8 = 22;
    let mut first = [0];
    match stream.peek(&mut first).await? {
        0 => Err(io::ErrorKind::UnexpectedEof.into()),
        _ if first[0] == HANDSHAKE => Ok(()),
        _ => Err(io::Error::other(rustls::Error::InvalidMessage(rustls::InvalidMessage::InvalidContentType))),
    }
}
