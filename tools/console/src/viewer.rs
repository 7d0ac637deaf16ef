//! The cluster as one set of credentials sees it. Connections, cached results and history belong to a viewer, so
//! nothing that was read with one user's permissions is shown to another.

mod verdict;

use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use jackdaw_admin::clients::{self, Clients};
use jackdaw_admin::doctor::Diagnosis;
use jackdaw_admin::groups::{self, Groups};
use jackdaw_admin::mirrors::{self, Mirrors};
use jackdaw_admin::rates::{self, Rates};
use jackdaw_admin::status::{self, Status};
use jackdaw_admin::topics::{self, TopicList};
use jackdaw_client::registry::Registry;
use jackdaw_client::{Client, ClientError, PasswordCheck, human};
use jackdaw_security::client::{ClientSecurity, Login};
use jackdaw_security::sasl::client::Credentials;
use tokio::sync::{Mutex, OnceCell};

use self::verdict::Diagnosed;
use crate::history::{History, Series, Subject};
use crate::transport::{Reloader, Transport};

const TRAFFIC_PERIOD: Duration = Duration::from_secs(2);
const LAG_PERIOD: Duration = Duration::from_secs(4);
/// Sampling ends this long after the last request for a rate or a chart.
const SAMPLING_TIME: Duration = Duration::from_secs(10 * 60);
/// A result is reused for this many times as long as it took to read, so that a large cluster is read less often.
const REUSE_FACTOR: u32 = 4;
const MIN_REUSE: Duration = Duration::from_secs(2);
const MAX_REUSE: Duration = Duration::from_secs(20);
/// For this long, a session may read without another check of its password. A removed user must be out within five seconds.
pub(crate) const PASSWORD_MAX_AGE: Duration = Duration::from_secs(2);
const REGISTRY_TIMEOUT: Duration = Duration::from_secs(8);

type Shared<T> = Result<Arc<T>, ClientError>;

pub(crate) struct Viewer {
    bootstrap: Vec<String>,
    reloader: Arc<Reloader>,
    /// The credentials of a session, which replace the console's.
    login: Option<Login>,
    /// The SASL user name.
    user: Option<String>,
    password: Mutex<PasswordState>,
    connections: parking_lot::Mutex<Arc<Connections>>,
    status: Cached<Status>,
    topics: Cached<TopicList>,
    groups: Cached<Groups>,
    clients: Cached<Clients>,
    mirrors: Cached<Mirrors>,
    diagnosis: Cached<Diagnosis>,
    /// The latest diagnosis, which can be read while the next one runs.
    diagnosed: parking_lot::Mutex<Option<Diagnosed>>,
    /// `None` while nothing is sampled.
    sampled: parking_lot::Mutex<Option<Sampled>>,
}

/// The clients for one version of the TLS files.
struct Connections {
    transport: Arc<Transport>,
    security: ClientSecurity,
    registry: Option<Arc<Registry>>,
    client: OnceCell<Arc<Client>>,
    record_client: OnceCell<Arc<Client>>,
    password_check: Mutex<PasswordCheck>,
}

/// What the checks of a session's password have found.
#[derive(Default)]
struct PasswordState {
    /// The salt of the SCRAM credential at sign-in. It differs for a user that was recreated with the same password.
    salt: Option<String>,
    /// When the latest check began, and its result.
    latest: Option<(Instant, Result<bool, ClientError>)>,
}

impl Connections {
    fn new(transport: Arc<Transport>, login: Option<&Login>) -> Arc<Connections> {
        let (mut security, mut registry) = (transport.security.clone(), transport.registry.clone());
        if login.is_some() {
            security.login = login.cloned();
            registry = registry.map(|settings| settings.with_login(login));
        }
        let registry = registry.map(|settings| Arc::new(Registry::new(settings, REGISTRY_TIMEOUT)));
        Arc::new(Connections {
            transport,
            security,
            registry,
            client: OnceCell::new(),
            record_client: OnceCell::new(),
            password_check: Mutex::default(),
        })
    }
}

struct Sampled {
    last_request: Instant,
    rates: Arc<Rates>,
    history: History,
}

/// A result with its expiry. Concurrent requests share one read.
struct Cached<T>(Mutex<Option<(Instant, Shared<T>)>>);

impl<T> Cached<T> {
    fn new() -> Cached<T> {
        Cached(Mutex::new(None))
    }

    async fn get(&self, read: impl Future<Output = Result<T, ClientError>>) -> Shared<T> {
        let mut cached = self.0.lock().await;
        let started = Instant::now();
        if let Some((_, result)) = cached.as_ref().filter(|(expiry, _)| started < *expiry) {
            return result.clone();
        }
        let result = read.await.map(Arc::new);
        let reuse = if result.is_ok() { reuse_after(started) } else { MIN_REUSE };
        *cached = Some((Instant::now() + reuse, result.clone()));
        result
    }
}

fn reuse_after(started: Instant) -> Duration {
    (started.elapsed() * REUSE_FACTOR).clamp(MIN_REUSE, MAX_REUSE)
}

impl Viewer {
    pub(crate) fn new(bootstrap: &[String], reloader: &Arc<Reloader>, login: Option<Login>) -> Arc<Viewer> {
        let connections = Connections::new(reloader.current(), login.as_ref());
        let user = match &connections.security.login {
            Some(Login::With(Credentials::Password { name, .. })) => Some(name.clone()),
            _ => None,
        };
        Arc::new(Viewer {
            bootstrap: bootstrap.to_vec(),
            reloader: Arc::clone(reloader),
            login,
            user,
            password: Mutex::default(),
            connections: parking_lot::Mutex::new(connections),
            status: Cached::new(),
            topics: Cached::new(),
            groups: Cached::new(),
            clients: Cached::new(),
            mirrors: Cached::new(),
            diagnosis: Cached::new(),
            diagnosed: parking_lot::Mutex::new(None),
            sampled: parking_lot::Mutex::new(None),
        })
    }

    /// The SASL user name.
    pub(crate) fn user(&self) -> Option<&str> {
        self.user.as_deref()
    }

    /// Whether the cluster still has the credential that the session signed in with, by a check that began at most `max_age`
    /// ago. Once false, it stays false.
    pub(crate) async fn is_authenticated(&self, max_age: Duration) -> Result<bool, ClientError> {
        if self.login.is_none() {
            return Ok(true);
        }
        let requested = Instant::now();
        let mut state = self.password.lock().await;
        match &state.latest {
            Some((_, Ok(false))) => return Ok(false),
            Some((began, result)) if *began + max_age >= requested => return result.clone(),
            _ => {}
        }
        let (began, connections) = (Instant::now(), self.connections());
        let check = async { connections.password_check.lock().await.run(&*self.client().await?).await };
        let result = match Box::pin(check).await {
            Ok(salt) => Ok(salt.is_none_or(|salt| *state.salt.get_or_insert_with(|| salt.clone()) == salt)),
            Err(ClientError::NoEntry { .. }) => Ok(false),
            Err(error) => Err(error),
        };
        state.latest = Some((began, result.clone()));
        result
    }

    fn connections(&self) -> Arc<Connections> {
        let (mut connections, transport) = (self.connections.lock(), self.reloader.current());
        if !Arc::ptr_eq(&connections.transport, &transport) {
            *connections = Connections::new(transport, self.login.as_ref());
        }
        Arc::clone(&connections)
    }

    pub(crate) fn registry(&self) -> Option<Arc<Registry>> {
        self.connections().registry.clone()
    }

    /// Connects on first use, so that a console can start before its cluster.
    pub(crate) async fn client(&self) -> Shared<Client> {
        let connections = self.connections();
        self.connect(&connections.client, &connections.security).await
    }

    /// The client for scans and writes. Responses arrive in order, so on a shared connection a write that waits for a
    /// follower would make its leader seem dead.
    pub(crate) async fn record_client(&self) -> Shared<Client> {
        let connections = self.connections();
        self.connect(&connections.record_client, &connections.security).await
    }

    async fn connect(&self, client: &OnceCell<Arc<Client>>, security: &ClientSecurity) -> Shared<Client> {
        let connect = || async {
            let client = Client::connect_by(&self.bootstrap, security.clone()).await?;
            Ok(Arc::new(client.remembering_denials()))
        };
        client.get_or_try_init(connect).await.cloned()
    }

    /// Lets the requests that were denied be sent again. Refreshes and sampling do not repeat them.
    pub(crate) fn forget_denials(&self) {
        let connections = self.connections();
        connections.client.get().into_iter().chain(connections.record_client.get()).for_each(|it| it.forget_denials());
    }

    pub(crate) async fn status(&self) -> Shared<Status> {
        let client = self.client().await?;
        self.status.get(Box::pin(status::status(&client))).await
    }

    pub(crate) async fn forget_status(&self) {
        *self.status.0.lock().await = None;
    }

    pub(crate) async fn topics(&self) -> Shared<TopicList> {
        let client = self.client().await?;
        self.topics.get(Box::pin(topics::list(&client))).await
    }

    pub(crate) async fn forget_topics(&self) {
        *self.topics.0.lock().await = None;
    }

    pub(crate) async fn groups(&self) -> Shared<Groups> {
        let client = self.client().await?;
        self.groups.get(Box::pin(groups::describe_all(&client))).await
    }

    pub(crate) async fn forget_groups(&self) {
        *self.groups.0.lock().await = None;
    }

    pub(crate) async fn clients(&self) -> Shared<Clients> {
        let client = self.client().await?;
        self.clients.get(Box::pin(clients::list(&client))).await
    }

    pub(crate) async fn mirrors(&self) -> Shared<Mirrors> {
        let client = self.client().await?;
        self.mirrors.get(Box::pin(mirrors::describe(&client, &[]))).await
    }

    /// The latest rates. They are unknown until there are two samples.
    pub(crate) fn rates(self: &Arc<Viewer>) -> Arc<Rates> {
        self.keep_sampling(|sampled| Arc::clone(&sampled.rates))
    }

    pub(crate) fn history(self: &Arc<Viewer>, subject: Subject) -> Series {
        self.keep_sampling(|sampled| sampled.history.view(subject))
    }

    fn keep_sampling<T>(self: &Arc<Viewer>, read: impl FnOnce(&mut Sampled) -> T) -> T {
        let mut sampled = self.sampled.lock();
        let sampled = sampled.get_or_insert_with(|| {
            tokio::spawn(sample(Arc::downgrade(self)));
            Sampled { last_request: Instant::now(), rates: Arc::default(), history: History::default() }
        });
        sampled.last_request = Instant::now();
        read(sampled)
    }
}

/// Samples until the viewer is dropped or has not been used for a while. Lag is slower to read, so it has its own loop.
async fn sample(viewer: Weak<Viewer>) {
    tokio::select! {
        () = sample_traffic(&viewer) => {}
        () = sample_lag(&viewer) => {}
    }
}

async fn sample_traffic(viewer: &Weak<Viewer>) {
    let mut earlier = None;
    while let Some(viewer) = viewer.upgrade() {
        let started = Instant::now();
        let later = match viewer.client().await {
            Ok(client) => rates::sample(&client).await.ok(),
            Err(_) => None,
        };
        let rates = earlier.as_ref().zip(later.as_ref()).map(|(earlier, later)| rates::between(earlier, later));
        earlier = later;
        {
            let mut sampled = viewer.sampled.lock();
            sampled.take_if(|sampled| sampled.last_request.elapsed() > SAMPLING_TIME);
            let Some(sampled) = sampled.as_mut() else { return };
            sampled.rates = Arc::new(rates.unwrap_or_default());
            sampled.history.add_traffic(human::now_ms(), &sampled.rates);
        }
        drop(viewer);
        tokio::time::sleep(TRAFFIC_PERIOD.max(reuse_after(started))).await;
    }
}

async fn sample_lag(viewer: &Weak<Viewer>) {
    while let Some(viewer) = viewer.upgrade() {
        let started = Instant::now();
        let groups = viewer.groups().await.ok();
        if let Some(sampled) = viewer.sampled.lock().as_mut() {
            sampled.history.add_lag(human::now_ms(), groups.as_deref());
        }
        drop(viewer);
        tokio::time::sleep(LAG_PERIOD.max(reuse_after(started))).await;
    }
}
