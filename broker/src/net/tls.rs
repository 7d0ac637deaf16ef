//! The keys and certificates of this node: for its listeners, and for its calls to other nodes. While it runs, they are read again
//! when their files or settings change; connections that are open stay as they are.

use std::collections::{HashMap, HashSet};
use std::fmt;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use jackdaw_broker_core::clock::Clock;
use jackdaw_broker_core::config::Config;
use jackdaw_broker_core::limits;
use jackdaw_security::Principal;
use jackdaw_security::tls::{Dialer, Server, Settings, TlsError, explain};
use parking_lot::Mutex;
use tokio::net::TcpStream;
use tokio::runtime::Runtime;
use tokio::task::JoinSet;
use tokio::time::Instant;
use tokio_rustls::rustls::pki_types::ServerName;
use tokio_rustls::rustls::server::Acceptor;
use tokio_rustls::{LazyConfigAcceptor, TlsConnector, TlsStream, rustls, server};

use super::stranger::TooMuch;
use super::stream::{ReadAhead, Stream};

/// A certificate that ends within this time is warned of, once an hour.
const ENDS_SOON: Duration = Duration::from_secs(14 * 24 * 3600);
/// Looks at the files from one such warning to the next.
const ROUNDS_AN_HOUR: u32 = (3600 / limits::CERTIFICATE_CHECK.as_secs()) as u32;

/// A listener that cannot be opened.
#[derive(Debug, thiserror::Error)]
#[error("listener {listener}: {error}")]
pub struct NoTls {
    /// Its name.
    pub listener: String,
    /// What is wrong with its settings or files.
    pub error: TlsError,
}

/// All of it.
pub struct Tls {
    doors: HashMap<Arc<str>, Door>,
    /// None where their listeners have no TLS.
    brokers: Option<Arc<Dial>>,
    controllers: Option<Arc<Dial>>,
    complaints: Arc<Complaints>,
    /// None where no listener has TLS.
    greeters: Option<Greeters>,
}

/// A listener with TLS.
struct Door {
    server: Renewable<Server>,
    /// The longest request of clients who have to log in. Others say by their certificates who they are.
    login: Option<usize>,
}

/// How listeners of other nodes are dialled.
pub struct Dial {
    dialer: Renewable<Dialer>,
    complaints: Arc<Complaints>,
}

impl fmt::Debug for Dial {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TLS")
    }
}

/// What settings made, and the settings themselves: those that were tried last, and those that were seen last.
struct Renewable<T> {
    made: ArcSwap<T>,
    known: Mutex<(Settings, Settings)>,
}

impl<T> Renewable<T> {
    fn new(settings: Settings, make: impl Fn(&Settings) -> Result<T, TlsError>) -> Result<Renewable<T>, TlsError> {
        let made = ArcSwap::from_pointee(make(&settings)?);
        Ok(Renewable { made, known: Mutex::new((settings.clone(), settings)) })
    }

    /// Tries settings that are new, once they have been seen twice: somebody may just be writing the files. `None` if there
    /// was nothing to try.
    fn renew(
        &self,
        now: Settings,
        make: impl Fn(&Settings, &T) -> Result<T, TlsError>,
    ) -> Option<Result<(), TlsError>> {
        let mut known = self.known.lock();
        let (tried, seen) = &mut *known;
        if *tried == now {
            return None;
        }
        if *seen != now {
            *seen = now;
            return None;
        }
        tried.clone_from(&now);
        Some(make(&now, &self.made.load()).map(|made| self.made.store(Arc::new(made))))
    }
}

/// A connection that may begin, and whose it is, if its certificate says so.
pub(super) type Admitted = (Stream, Option<Principal>);

/// Why there is no TLS with the other side.
pub(super) enum Failure {
    /// The connection ended.
    Ended(String),
    /// One side does not take the other: the reason, with what to do about it.
    Refused(String),
}

impl Failure {
    pub(super) fn of(error: &io::Error) -> Failure {
        if let Some(too_much) = error.get_ref().and_then(|inner| inner.downcast_ref::<TooMuch>()) {
            return Failure::Refused(too_much.to_string());
        }
        let inner = error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>());
        inner.map_or_else(|| Failure::Ended(error.to_string()), |inner| Failure::Refused(explain(inner)))
    }
}

/// What was said of whom: the log has each thing once for each peer, however often it tries.
#[derive(Default)]
struct Complaints(Mutex<HashSet<(String, String)>>);

impl Complaints {
    fn is_new(&self, peer: &str, reason: &str) -> bool {
        let mut known = self.0.lock();
        known.len() < limits::TLS_COMPLAINTS && known.insert((peer.to_owned(), reason.to_owned()))
    }
}

impl Tls {
    /// Reads the settings and files of all listeners.
    ///
    /// # Errors
    /// A listener has no usable key or certificate, or there is no thread for handshakes.
    pub fn load(config: &Config) -> Result<Tls, NoTls> {
        let complaints = Arc::new(Complaints::default());
        let failed = |listener: &str| {
            let listener = listener.to_owned();
            move |error| NoTls { listener, error }
        };
        let mut doors = HashMap::new();
        for listener in config.listeners_with_tls() {
            let Some(settings) = config.tls_of(&listener.name) else { continue };
            let server = Renewable::new(settings, Settings::server).map_err(failed(&listener.name))?;
            tell(&listener.name, &server.made.load());
            let login = listener.protocol.has_sasl().then_some(config.sasl.max_receive_size);
            doors.insert(listener.name.clone(), Door { server, login });
        }
        let dial = |listener: &str| {
            let Some(settings) = config.tls_of(listener) else { return Ok(None) };
            let dialer = Renewable::new(settings, Settings::dialer).map_err(failed(listener))?;
            Ok(Some(Arc::new(Dial { dialer, complaints: complaints.clone() })))
        };
        let (brokers, controllers) =
            (dial(&config.inter_broker_listener_name)?, dial(&config.controller_listener_name())?);
        let greeters = doors.keys().next().map(|listener| {
            let no_thread = |error: io::Error| failed(listener)(TlsError::Rustls(error.to_string()));
            Greeters::start().map_err(no_thread)
        });
        Ok(Tls { brokers, controllers, complaints, greeters: greeters.transpose()?, doors })
    }

    /// How other brokers are called.
    pub fn to_brokers(&self) -> Option<Arc<Dial>> {
        self.brokers.clone()
    }

    /// How controllers are called.
    pub fn to_controllers(&self) -> Option<Arc<Dial>> {
        self.controllers.clone()
    }

    /// Reads settings and files again. Unusable ones change nothing.
    fn renew(&self, config: &Config) {
        for (listener, door) in &self.doors {
            let Some(settings) = config.tls_of(listener) else { continue };
            let make = |settings: &Settings, before: &Server| {
                let server = settings.server()?;
                server.check_successor_of(before).map(|()| server)
            };
            match door.server.renew(settings, make) {
                None => {}
                Some(Ok(())) => tell(listener, &door.server.made.load()),
                Some(Err(error)) => {
                    tracing::error!(%listener, %error, "the new key or certificate cannot be used: the one before stays");
                }
            }
        }
        let dialled = [
            (&self.brokers, config.inter_broker_listener_name.clone()),
            (&self.controllers, config.controller_listener_name()),
        ];
        for (dial, listener) in dialled {
            let Some((dial, settings)) = dial.as_ref().zip(config.tls_of(&listener)) else { continue };
            if let Some(Err(error)) = dial.dialer.renew(settings, |settings, _| settings.dialer()) {
                tracing::error!(%listener, %error, "other nodes are called with the key and certificates of before");
            }
        }
    }

    /// Looks again and again at settings and files, until the task is dropped.
    pub async fn watch(self: Arc<Tls>, config: Arc<ArcSwap<Config>>, clock: Arc<Clock>) {
        if self.doors.is_empty() && self.brokers.is_none() && self.controllers.is_none() {
            return;
        }
        for round in 0u32.. {
            let (tls, config, clock) = (self.clone(), config.clone(), clock.clone());
            let look = move || {
                tls.renew(&config.load());
                if round % ROUNDS_AN_HOUR == 0 {
                    tls.remind(u64::try_from(clock.now_ms()).unwrap_or(0) / 1000);
                }
            };
            // A panic in there has been reported by the panic hook.
            let _ = tokio::task::spawn_blocking(look).await;
            tokio::time::sleep(limits::CERTIFICATE_CHECK).await;
        }
    }

    /// What is to be said now and then: certificates that end soon, and who is refused all the same.
    fn remind(&self, now_s: u64) {
        self.complaints.0.lock().clear();
        for (listener, door) in &self.doors {
            let server = door.server.made.load();
            if let Some((_, until)) = server.validity().filter(|(_, until)| *until < now_s + ENDS_SOON.as_secs()) {
                let (subject, hours) = (server.subject(), until.saturating_sub(now_s) / 3600);
                tracing::warn!(%listener, subject, hours, "the certificate ends soon, or has ended: replace its file");
            }
        }
    }

    /// Takes a connection to a listener: shakes hands, if the listener has TLS, and learns from the certificate whose it is.
    ///
    /// # Errors
    /// What the log is to say.
    async fn take(&self, stream: TcpStream, listener: &str, deadline: Instant) -> Result<Admitted, Failure> {
        let Some((door, greeters)) = self.doors.get(listener).zip(self.greeters.as_ref()) else {
            return Ok((Stream::Plain(stream), None));
        };
        let server = door.server.made.load_full();
        let accept = async {
            check_hello(&stream).await?;
            greeters.shake_hands(stream, server.clone()).await
        };
        let stream = match tokio::time::timeout_at(deadline, accept).await {
            Ok(Ok(stream)) => stream,
            Ok(Err(error)) => return Err(Failure::of(&error)),
            Err(_) => {
                let reason = format!("it did not finish the TLS handshake within {:?}", limits::LOGIN);
                return Err(Failure::Refused(reason));
            }
        };
        let certificate =
            stream.get_ref().1.peer_certificates().and_then(|chain| chain.first()).filter(|_| door.login.is_none());
        let principal = certificate.map(|certificate| server.principal(certificate)).transpose();
        let principal = principal.map_err(|error| Failure::Refused(error.to_string()))?;
        Ok((Stream::taken(stream, door.login), principal))
    }

    /// The same for a client, who is refused if that fails.
    pub(super) async fn admit(
        &self,
        stream: TcpStream,
        peer: SocketAddr,
        listener: &str,
        deadline: Instant,
    ) -> Option<Admitted> {
        match self.take(stream, listener, deadline).await {
            Ok(admitted) => Some(admitted),
            Err(Failure::Refused(reason)) if self.complaints.is_new(&peer.ip().to_string(), &reason) => {
                tracing::warn!(%peer, listener, reason, "connection refused; the next ones of this peer for this reason are not logged");
                None
            }
            Err(Failure::Refused(reason) | Failure::Ended(reason)) => {
                tracing::debug!(%peer, listener, reason, "no TLS");
                None
            }
        }
    }

    /// The same before there is a broker: who fails tries again.
    pub(super) async fn admit_early(&self, stream: TcpStream, listener: &str) -> Option<Stream> {
        self.take(stream, listener, tokio::time::sleep(limits::LOGIN).deadline()).await.ok().map(|(stream, _)| stream)
    }
}

impl Dial {
    /// Shakes hands with the listener of another node.
    ///
    /// # Errors
    /// Why it does not trust this node, or this node it.
    pub(super) async fn connect(&self, host: &str, stream: TcpStream) -> Result<Stream, Failure> {
        let unnamed = |_| Failure::Refused(format!("{host:?} is no name of a host"));
        let name = ServerName::try_from(host.to_owned()).map_err(unnamed)?;
        let connector = TlsConnector::from(self.dialer.made.load().config.clone());
        let limit = |session: &mut rustls::ClientConnection| session.set_buffer_limit(Some(limits::TLS_BUFFER_BYTES));
        let connected = connector.connect_with(name, ReadAhead::called(stream), limit).await;
        connected.map(|stream| Stream::Tls(Box::new(TlsStream::Client(stream)))).map_err(|error| Failure::of(&error))
    }

    /// Says once what keeps this node from another one.
    pub(super) fn complain(&self, address: &str, reason: &str) {
        if self.complaints.is_new(address, reason) {
            tracing::warn!(address, reason, "no TLS with another node");
        }
    }
}

/// Threads of their own for handshakes. The arithmetic of each takes as long as many requests, and a worker looks for what has arrived on
/// other connections only after dozens of tasks: a crowd at the door would hold up everybody inside.
struct Greeters(Option<Runtime>);

impl Greeters {
    fn start() -> io::Result<Greeters> {
        let threads = std::thread::available_parallelism().map_or(1, |cores| cores.get().div_ceil(2));
        let mut runtime = tokio::runtime::Builder::new_multi_thread();
        runtime.worker_threads(threads).thread_name("greeter").build().map(|runtime| Greeters(Some(runtime)))
    }

    async fn shake_hands(&self, stream: TcpStream, server: Arc<Server>) -> io::Result<server::TlsStream<ReadAhead>> {
        let stopping = || io::Error::other("the broker stops");
        let shaking = async move {
            let hello = LazyConfigAcceptor::new(Acceptor::default(), ReadAhead::taken(stream)).await?;
            let config = server.config_for(&hello.client_hello());
            hello.into_stream_with(config, |session| session.set_buffer_limit(Some(limits::LOGIN_ANSWER_BYTES))).await
        };
        // It ends with whoever waits for it.
        let mut task = JoinSet::new();
        task.spawn_on(shaking, self.0.as_ref().ok_or_else(stopping)?.handle());
        task.join_next().await.ok_or_else(stopping)?.map_err(io::Error::other)?
    }
}

impl Drop for Greeters {
    fn drop(&mut self) {
        // Where tasks run, nobody may wait for threads to end.
        if let Some(runtime) = self.0.take() {
            runtime.shutdown_background();
        }
    }
}

/// Waits for the first byte, and looks whether TLS begins so. A client without TLS would take an alert for the length of an answer, and
/// reserve 350 MB for it: it gets none.
async fn check_hello(stream: &TcpStream) -> io::Result<()> {
    const HANDSHAKE: u8 = 22;
    let mut first = [0];
    match stream.peek(&mut first).await? {
        0 => Err(io::ErrorKind::UnexpectedEof.into()),
        _ if first[0] == HANDSHAKE => Ok(()),
        _ => Err(io::Error::other(rustls::Error::InvalidMessage(rustls::InvalidMessage::InvalidContentType))),
    }
}

fn tell(listener: &str, server: &Server) {
    tracing::info!(listener, subject = server.subject(), "key and certificate are read");
}
