//! The order in which the parts of a broker start and stop.

mod background;
mod shutdown;

use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use futures_util::future::BoxFuture;
use futures_util::future::join_all;
use jackdaw_broker_core::clock::Clock;
use jackdaw_broker_core::config::{Config, Listener, authorization};
use jackdaw_broker_core::controller::features;
use jackdaw_broker_core::fetch::session::Sessions;
use jackdaw_broker_core::limits;
use jackdaw_broker_core::metadata::features::is_drill;
use jackdaw_broker_core::quota::Quotas;
use jackdaw_protocol::extensions::{QUORUM_KEY, QUORUM_WHO};
use tokio::task::{JoinHandle, JoinSet};

use crate::api::TABLE;
use crate::api::shared::local_dispatch;
use crate::authentication::{Authentication, MetadataState, confirm};
use crate::authorizer::Authorizer;
use crate::broker::{Broker, Serving};
use crate::cleaner::Cleaner;
use crate::clients::Clients;
use crate::cluster::Cluster;
use crate::cluster::channel::Channel;
use crate::cluster::dedicated_runtime::DedicatedRuntime;
use crate::cluster::metadata_cache::MetadataCache;
use crate::cluster::preflight::Misfit;
use crate::cluster::state::{Creations, Lifecycle, Members, ProducerIds, Refused};
use crate::control_plane::{
    copy_ids, growth, health, join, lifecycle, log_elections, members, suspensions, write_times,
};
use crate::coordinator::verification_state::Verification;
use crate::coordinator::{Groups, Transactions};
use crate::http::health::Phase;
use crate::http::server::MetricsListener;
use crate::metrics::Metrics;
use crate::metrics::requests::RequestMetrics;
use crate::metrics::workers::WorkerLoad;
use crate::mirror::holds::Holds;
use crate::mirror::routes::MirrorRoutes;
use crate::mirror::status::MirrorStatuses;
use crate::net::bind::{Bound, ListenError, Reserved, bind, reserve};
use crate::net::{NoTls, Registry, RequestBudget, Tls};
use crate::partition::cold_reads::ColdReads;
use crate::partition::new_producers::NewProducers;
use crate::partition::retained_sets::RetainedSets;
use crate::schemas::server::RegistryPort;
use crate::server::listener::serve;
use crate::server::startup_listener::{Early, serve_early};
use crate::share::calls::ShareCalls;
use crate::share::coordinator::ShareStates;
use crate::share::leader::ShareLeader;
use crate::spawn::OnFailure::{Restart, ShutDown};
use crate::spawn::{self, Supervisor};
use crate::tasks::{cleaner, credential_upkeep, heap, key_refresh, retention};
use crate::tiering::Tiering;
use crate::tiering::gate::TieringGate;
use crate::tiering::reader::BucketReader;
use crate::tiering::reads::TieredReads;
use crate::topics::Topics;
use crate::topics::log_dirs;
use crate::topics::log_dirs::{DirsError, Opened};
use crate::topics::quorum::Threads;
use crate::topics::store::{QuorumDir, Store};

/// Why a broker does not start. Each message says what to do about it.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// A log directory cannot be opened.
    #[error(transparent)]
    LogDir(#[from] jackdaw_storage::OpenError),
    /// The metadata cannot be read.
    #[error(transparent)]
    Topics(#[from] crate::topics::MetadataError),
    /// Two entries of `log.dirs` are one directory.
    #[error("{} and {} in log.dirs are the same directory: list it once", first.display(), second.display())]
    SameDirectory {
        /// The one.
        first: std::path::PathBuf,
        /// The other.
        second: std::path::PathBuf,
    },
    /// A listener cannot be bound.
    #[error(transparent)]
    Listen(#[from] ListenError),
    /// A listener has no usable key or certificate.
    #[error(transparent)]
    Tls(#[from] NoTls),
    /// The cluster does not take this broker.
    #[error(transparent)]
    Refused(#[from] Refused),
    /// It does not go with the controllers that its configuration names.
    #[error(transparent)]
    Misfit(#[from] Misfit),
    /// The settings of the object store are unusable.
    #[error("cannot use remote.log.storage.url: {0}")]
    ObjectStore(#[from] jackdaw_tiered::Error),
    /// The system refuses a thread.
    #[error("cannot start a thread: {0}")]
    Thread(#[from] std::io::Error),
}

impl StartError {
    /// Whether another process has the port of a listener.
    pub fn is_port_in_use(&self) -> bool {
        matches!(self, StartError::Listen(ListenError::InUse { .. }))
    }
}

impl From<DirsError> for StartError {
    fn from(error: DirsError) -> StartError {
        match error {
            DirsError::Open(error) => StartError::LogDir(error),
            DirsError::Same { first, second } => StartError::SameDirectory { first, second },
            DirsError::AllNew { .. } => StartError::Refused(Refused { reason: error.to_string() }),
            DirsError::Thread(error) => StartError::Thread(error),
        }
    }
}

/// A broker that serves; [`Running::stop`] ends it.
pub struct Running {
    /// The broker.
    pub broker: Arc<Broker>,
    /// Listener names with the addresses they are bound to.
    pub listening: Vec<(Arc<str>, std::net::SocketAddr)>,
    tasks: Vec<JoinHandle<()>>,
    /// They read the keys that sign tokens.
    readers: JoinSet<()>,
    liveness: DedicatedRuntime,
    metrics_listener: MetricsListener,
    /// Has the connections of the Schema Registry, if that is on.
    registry_runtime: Option<DedicatedRuntime>,
}

/// What there is before the data directories are open.
#[derive(Clone)]
struct EarlyParts {
    clock: Arc<Clock>,
    supervisor: Arc<Supervisor>,
    authentication: Arc<Authentication>,
    tls: Arc<Tls>,
}

/// Fails startup if a listener with GSSAPI could not verify any ticket.
fn check_kerberos(config: &Config, authentication: &Authentication) -> Result<(), ListenError> {
    config.listeners.iter().chain(&config.controller_listeners).try_for_each(|listener| {
        authentication.check_kerberos(&listener.name).map_err(|reason| ListenError::Other {
            name: listener.name.to_string(),
            host: listener.host.clone(),
            port: listener.port,
            source: std::io::Error::other(format!("GSSAPI: {reason}")),
        })
    })
}

/// How a node reports its startup.
#[derive(Clone, Copy, Debug)]
pub struct StartOptions {
    /// Is called with the description of each step.
    pub progress: fn(&str),
    /// The node serves, but `/readyz` fails until [`Running::release_readiness`].
    pub is_held: bool,
}

impl Default for StartOptions {
    fn default() -> StartOptions {
        StartOptions { progress: |_| {}, is_held: false }
    }
}

impl Broker {
    /// Opens the log directories, binds the listeners and serves. Must run on a multi-thread tokio runtime.
    ///
    /// A future is compiled in the crate that polls it, with every task that it spawns. Behind this function the server is
    /// compiled once, at this crate's level of optimization.
    #[inline(never)]
    pub fn start(config: Config, options: StartOptions) -> BoxFuture<'static, Result<Running, StartError>> {
        Box::pin(Broker::start_up(config, options))
    }

    async fn start_up(config: Config, StartOptions { progress, is_held }: StartOptions) -> Result<Running, StartError> {
        let clock = Arc::new(Clock::new());
        let authentication = Arc::new(Authentication::new(&config, clock.clone()));
        authentication.set_metadata_state(MetadataState::Missing);
        check_kerberos(&config, &authentication)?;
        // A node that has run before may have dynamic settings that replace those of its file.
        let is_new = log_dirs::known_cluster(&config.log_dirs).is_none();
        let tls = Arc::new(Tls::load(&config, |_| is_new)?);
        let early = EarlyParts { supervisor: Supervisor::new(clock.clone()), clock, authentication, tls };
        let threads = Threads::start()?;
        let liveness = DedicatedRuntime::start("liveness")?;
        // Bound before the data is touched, so that a port in use does not cost a recovery. Clients are refused until the broker
        // serves: they try another broker at once, instead of waiting for their timeout.
        let mut bound = Vec::with_capacity(config.listeners.len());
        for listener in &config.listeners {
            bound.push(reserve(&listener.name, &listener.host, listener.port).await?);
        }
        let mut controllers = Vec::with_capacity(config.controller_listeners.len());
        for Listener { name, host, port, .. } in config.controller_listeners.clone() {
            let bound = threads.handle().spawn(spawn::boxed(async move { bind(&name, &host, port).await })).await;
            controllers.push(bound.map_err(std::io::Error::other)??);
        }
        let registry_port = RegistryPort::reserve(&config).await?;
        let mut metrics_listener = MetricsListener::new(&early.clock, progress);
        metrics_listener.monitor.hold_readiness(is_held);
        if let Some((host, port)) = config.metrics_listener.clone() {
            metrics_listener.listen(DedicatedRuntime::start("metrics")?, &early.supervisor, host, port).await?;
        }
        let readers = key_refresh::begin(&early.authentication, &config, &early.supervisor).await;
        let (config, controllers) = Broker::settle_cluster(config, &early, controllers, &threads).await?;
        metrics_listener.monitor.enter(Phase::Starting("opening and recovering the log directories"));
        let (broker, earlier) = spawn::in_place(|| Broker::open(config, early, threads))?;
        let listening: Vec<_> = bound.iter().map(|bound| (bound.name.clone(), bound.address)).collect();
        broker.ports.store(Arc::new(listening.iter().map(|(name, address)| (name.clone(), address.port())).collect()));
        let mut running = Running {
            broker,
            listening,
            tasks: Vec::new(),
            readers,
            liveness,
            metrics_listener,
            registry_runtime: None,
        };
        match running.begin(controllers, bound, registry_port, earlier).await {
            Ok(()) => Ok(running),
            Err(error) => {
                running.abandon().await;
                Err(error)
            }
        }
    }

    /// The configuration with the id of the cluster that the node is of, or is to be of.
    async fn settle_cluster(
        mut config: Config,
        early: &EarlyParts,
        controllers: Vec<Bound>,
        threads: &Threads,
    ) -> Result<(Config, Vec<Bound>), StartError> {
        if join::is_alone(&config) {
            return Ok((config, controllers));
        }
        log_dirs::check_any_is_readable(&config.log_dirs)?;
        let known = log_dirs::known_cluster(&config.log_dirs);
        let EarlyParts { tls, authentication, .. } = early.clone();
        let settled = threads.handle().spawn(spawn::boxed(async move {
            let own = join::own_identity(&config, known);
            let told = own.encode();
            // The others are answered too: they may wait for this node.
            let early = Early {
                api: (QUORUM_KEY, QUORUM_WHO),
                answer: told,
                authentication: authentication.clone(),
                longest_login: config.sasl.max_receive_size,
                tls: tls.clone(),
            };
            let early = Arc::new(early);
            let serving = join_all(controllers.iter().map(|bound| serve_early(bound, early.clone())));
            config.cluster_id = tokio::select! {
                settled = join::determine_cluster_id(&config, &tls, &own) => settled?,
                never = confirm::run(&authentication, &config, &tls), if own.is_new => match never {},
                _ = serving, if !controllers.is_empty() => own.cluster.clone(),
            };
            Ok((config, controllers))
        }));
        settled.await.map_err(std::io::Error::other)?
    }

    fn open(config: Config, early: EarlyParts, threads: Threads) -> Result<(Arc<Broker>, Option<Store>), StartError> {
        let opened = log_dirs::open(&config, &early.clock, &early.supervisor)?;
        let dir_handles = opened.dir_handles.clone();
        // Left as cleanly as they were found.
        Broker::open_with(config, early, threads, opened).inspect_err(|_| log_dirs::close(&dir_handles))
    }

    fn open_with(
        config: Config,
        EarlyParts { clock, supervisor, authentication, tls }: EarlyParts,
        threads: Threads,
        opened: Opened,
    ) -> Result<(Arc<Broker>, Option<Store>), StartError> {
        let Opened { dir_handles, failed, has_kafkas, cluster_id } = opened;
        let log_dirs: Vec<_> = dir_handles.iter().map(|handle| handle.dir().clone()).collect();
        let find = if config.process_roles.controller || has_kafkas { QuorumDir::find } else { QuorumDir::of_observer };
        let quorum_dir = find(config.metadata_log_dir.as_deref(), &log_dirs, &failed)?;
        if join::is_alone(&config) {
            quorum_dir.check_is_mounted(&log_dirs)?;
        }
        let QuorumDir { folder, earlier } = quorum_dir;
        let tiering = Tiering::open(&config, &cluster_id, &folder)?;
        let quorum = Arc::new(join::join(&config, &tls, threads, &folder, &log_dirs, &cluster_id, earlier.as_ref())?);
        let budget = config.queued_max_request_bytes.unwrap_or(limits::REQUEST_BUDGET_BYTES);
        heap::limit_freed_buffers(budget);
        let cluster = Arc::new(Cluster::new(&config, &cluster_id, quorum.clone()));
        let slots = config.max_incremental_fetch_session_cache_slots;
        let config = Arc::new(ArcSwap::from_pointee(config));
        let topics =
            Topics::open(quorum, dir_handles.clone(), failed, config.clone(), clock.clone(), supervisor.clone())?;
        let groups = Arc::new(Groups::new(config.clone(), clock.clone()));
        let transactions = Arc::new(Transactions::new(config.clone(), clock.clone()));
        let bucket_reader = tiering.as_ref().map(|tiering| BucketReader::new(tiering.remote.clone()));
        let tiered_reads = TieredReads::new(bucket_reader.clone(), config.clone(), clock.clone());
        let broker = Arc::new(Broker {
            channel: Channel::new(config.clone(), cluster.clone(), tls.clone()),
            share_states: Arc::new(ShareStates::new(config.clone(), clock.clone(), groups.budget())),
            share_calls: ShareCalls::default(),
            creations: Creations::default(),
            producer_ids: ProducerIds::default(),
            lifecycle: Lifecycle::default(),
            verification: Verification::default(),
            members: Members::new(Duration::from_millis(config.load().broker_session_timeout_ms)),
            fetch_sessions: Sessions::new(slots, rand::random()),
            quotas: Arc::new(Quotas::new(&config.load())),
            request_budget: RequestBudget::new(budget),
            large_requests: crate::server::large_requests::turns(),
            ask_here: local_dispatch::answer,
            clients: Arc::new(Clients::new(&config.load(), clock.clone())),
            cold_reads: ColdReads::new(&dir_handles, tiered_reads),
            new_producers: NewProducers::default(),
            retained_fetches: RetainedSets::default(),
            schemas: Arc::default(),
            share_leader: ShareLeader::default(),
            connections: Arc::new(Registry::default()),
            authorizer: Authorizer::of(&config.load()),
            tls,
            metrics: Metrics::default(),
            requests: Arc::new(RequestMetrics::new(TABLE.iter().map(|row| (row.key, row.name)))),
            worker_load: WorkerLoad::of(&tokio::runtime::Handle::current()),
            metadata_cache: MetadataCache::default(),
            mirror_status: MirrorStatuses::default(),
            mirror_routes: MirrorRoutes::default(),
            mirror_holds: Holds::default(),
            cleaner: Arc::new(
                Cleaner::new(config.clone(), clock.clone(), dir_handles.clone()).with_topics(topics.clone()),
            ),
            cluster,
            cluster_id,
            bucket_reader,
            tiering: TieringGate::new(tiering),
            ports: ArcSwap::default(),
            clock,
            supervisor,
            authentication,
            topics,
            groups,
            transactions,
            config,
            dir_handles,
        });
        broker.follow_credentials();
        Ok((broker, earlier))
    }

    /// Verifies SCRAM against the published metadata, and closes the connections of removed credentials.
    fn follow_credentials(&self) {
        let (sessions, connections) = (self.authentication.scram_sessions.clone(), self.connections.clone());
        self.topics.on_publish(Arc::new(move |registry| {
            for id in sessions.update(registry.image.version, &registry.image.access, &registry.removed_credentials) {
                connections.close(id, "the SCRAM credential of its user was removed");
            }
        }));
    }

    /// Applies the ACLs, users and TLS settings that this node has stored, before the controller listeners are served.
    fn secure_controller_listeners(&self) -> Result<(), NoTls> {
        let has_metadata = self.topics.wait_published() > 0;
        self.set_metadata_state(if has_metadata { MetadataState::Stored } else { MetadataState::Missing });
        if !self.cluster.is_alone() {
            self.authentication.own_credential.accept();
        }
        let config = self.config();
        let dialled = config.controller_listener_name();
        self.tls.restore(&config, |listener| listener == dialled || self.serving(listener) == Serving::Controller)
    }

    /// Fails if this node would allow all requests, although the metadata that it knows requires an authorizer.
    fn check_authorizer(&self) -> Result<(), Refused> {
        let has_acls = !self.topics.quorum().catalog().image().access.acls.is_empty();
        authorization::check_required(&self.config(), has_acls).map_err(|reason| Refused { reason })
    }

    fn set_metadata_state(&self, state: MetadataState) {
        self.authentication.set_metadata_state(state);
        if let Some(authorizer) = &self.authorizer {
            authorizer.set_loaded(state != MetadataState::Missing);
        }
    }

    /// Takes part in the cluster: others are answered from now on.
    fn join(self: &Arc<Broker>, controllers: Vec<Bound>) -> Vec<JoinHandle<()>> {
        let handle = self.topics.quorum().handle();
        let serve = |bound: Bound| {
            tracing::info!(name = %bound.name, address = %bound.address, "controller listener started");
            handle.spawn(spawn::boxed(serve(bound, self.clone())))
        };
        let mut tasks: Vec<_> = controllers.into_iter().map(serve).collect();
        tasks.push(match self.topics.quorum().as_observer() {
            Some(_) => handle.spawn(self.supervise("metadata-fetcher", ShutDown, join::observe)),
            None => handle.spawn(self.supervise("controller-watch", Restart, join::watch_leader)),
        });
        tasks
    }

    /// Opens the partitions that this broker has.
    fn host(&self, earlier: Option<&Store>) -> Result<(), StartError> {
        self.topics.host(earlier)?;
        self.topics.resume_moves();
        // Coordinators go where the partitions of their topics are led.
        let (groups, transactions) = (self.groups.clone(), self.transactions.clone());
        let (share_states, schemas) = (self.share_states.clone(), self.schemas.clone());
        let (view, node, quotas) = (self.topics.view().clone(), self.node_id(), self.quotas.clone());
        self.topics.on_publish(Arc::new(move |registry| {
            quotas.follow(&registry.image.access.quotas);
            if registry.needs_schemas {
                schemas.activate();
            }
            // Nor does it coordinate the partitions that it led in its life before: it knows what is committed when it
            // leads.
            if !view.is_of_former_life(&registry.image) {
                groups.follow(registry, node);
                transactions.follow(registry, node);
                share_states.follow(registry, node);
            }
        }));
        Ok(())
    }
}

impl Running {
    /// Lets `/readyz` succeed on a node that was started with `is_held`.
    pub fn release_readiness(&self) {
        self.metrics_listener.monitor.hold_readiness(false);
    }

    /// Catches up with the cluster, opens the partitions, registers, and serves.
    async fn begin(
        &mut self,
        controllers: Vec<Bound>,
        reserved: Vec<Reserved>,
        registry_port: Option<RegistryPort>,
        earlier: Option<Store>,
    ) -> Result<(), StartError> {
        let (broker, tasks) = (self.broker.clone(), &mut self.tasks);
        let monitor = self.metrics_listener.monitor.clone();
        let failing = broker.clone();
        tasks.push(spawn::task(async move { failing.lifecycle.give_up(failing.supervisor.fatal_failure().await) }));
        monitor.enter(Phase::Starting("catching up with the active controller"));
        spawn::in_place(|| broker.secure_controller_listeners())?;
        // A node without its authorizer must not serve the controller listeners either. The check is repeated with the current
        // metadata, before clients are served.
        broker.check_authorizer()?;
        tasks.extend(broker.join(controllers));
        if !broker.cluster.is_alone() {
            let config = broker.config.load_full();
            tokio::select! {
                () = join::catch_up(&broker) => {}
                never = confirm::run(&broker.authentication, &config, &broker.tls) => match never {},
                never = broker.tls.await_truststores(&config) => match never {},
            }
            broker.topics.quorum().check_running()?;
            // Before the logs are opened, which can take long: brokers wait to register with this controller.
            spawn::in_place(|| broker.topics.wait_published());
            broker.set_metadata_state(MetadataState::Current);
        }
        let levels = features::check_this_build(broker.topics.quorum().catalog().image());
        levels.map_err(|unsupported| Refused { reason: unsupported.to_string() })?;
        let start_controller = || {
            [
                self.liveness.spawn(broker.supervise("fencing", Restart, members::run)),
                spawn::task(broker.supervise("log-elections", Restart, log_elections::run)),
                spawn::task(broker.supervise(
                    "unreachable-leaders",
                    Restart,
                    health::controller::replace_unreachable_leaders,
                )),
            ]
        };
        // Fencing and elections must not wait for this node's log directories. An only voter may still have to import its metadata.
        let is_alone = broker.cluster.is_alone();
        if !is_alone {
            tasks.extend(start_controller());
        }
        monitor.enter(Phase::Starting("opening the partitions"));
        spawn::in_place(|| lifecycle::store_incarnation(&broker));
        spawn::in_place(|| broker.topics.inspect_disks());
        broker.topics.enable_copy_ids();
        spawn::in_place(|| broker.host(earlier.as_ref()))?;
        // Only now has the quorum of a restored node taken over its metadata.
        broker.tiering.decide(is_drill(broker.topics.quorum().catalog().image()));
        let replaces_logs = broker.topics.has_withheld_replicas() || broker.topics.awaits_copy_ids();
        broker.check_authorizer()?;
        broker.set_metadata_state(MetadataState::Current);
        spawn::in_place(|| broker.tls.restore(&broker.config(), |_| true))?;
        tasks.extend(background::start(&broker));
        monitor.attach(broker.clone());
        if is_alone {
            tasks.extend(start_controller());
        }
        tasks.push(spawn::task(broker.supervise("internal-topics", Restart, growth::run)));
        tasks.push(spawn::task(broker.supervise("credentials", Restart, credential_upkeep::run)));
        tasks.push(spawn::task(broker.supervise("mirror-sources", Restart, crate::mirror::tasks::run)));
        if broker.cluster.roles().broker {
            monitor.enter(Phase::Starting("registering with the active controller"));
            // This opens the connection for heartbeats, whose task stays on the runtime that opened it.
            let joining = broker.clone();
            self.liveness
                .spawn(async move { lifecycle::join_at_startup(&joining).await })
                .await
                .map_err(std::io::Error::other)??;
            tasks.push(spawn::task(broker.supervise("copy-ids", Restart, copy_ids::run)));
        }
        // After the registration: until then, the next startup would compare the logs with `log-ends.json`.
        tasks.push(spawn::task(broker.supervise("retention", Restart, retention::run)));
        tasks.push(spawn::task(broker.supervise("log-cleaner", Restart, |it| cleaner::run(it.cleaner.clone()))));
        // Before the first heartbeat, which unfences the broker.
        let bound = reserved.into_iter().map(Reserved::listen).collect::<Result<Vec<_>, _>>()?;
        tasks.extend(bound.into_iter().map(|bound| spawn::task(serve(bound, broker.clone()))));
        if let Some(port) = registry_port {
            let runtime = self.registry_runtime.insert(DedicatedRuntime::start("schemas")?);
            tasks.push(port.serve(broker.clone(), runtime).await?);
        }
        if broker.cluster.roles().broker {
            if replaces_logs {
                monitor.enter(Phase::Starting("recording the copy ids of logs"));
                copy_ids::wait_until_recorded(&broker).await;
            }
            tasks.push(self.liveness.spawn(broker.supervise("heartbeats", Restart, lifecycle::run)));
            tasks.push(self.liveness.spawn(broker.supervise("commit-delays", Restart, health::run)));
            for handle in broker.dir_handles() {
                let (dir, handle) = (handle.dir().clone(), handle.clone());
                let resume = move |broker| suspensions::resume(broker, dir.clone());
                tasks.push(spawn::task(broker.supervise("suspended-replicas", Restart, resume)));
                let store = move |broker| write_times::store(broker, handle.clone());
                tasks.push(spawn::task(broker.supervise("write-times", Restart, store)));
            }
            if replaces_logs {
                spawn::in_place(|| broker.topics.wait_for_queued_logs());
            }
        }
        monitor.enter(Phase::Serving);
        Ok(())
    }

    /// Ends a startup that has failed. A directory that had crashed still counts as crashed, so the next startup checks its logs.
    pub(crate) async fn abandon(self) {
        let dirs = || self.broker.dir_handles().iter().map(|it| it.dir());
        // A directory that was added after a clean shutdown has no mark of it.
        if dirs().filter(|dir| !dir.is_fresh()).map(|dir| dir.previous_broker_epoch()).min().unwrap_or(-1) < 0 {
            dirs().filter(|dir| dir.previous_broker_epoch() < 0).for_each(|dir| dir.set_broker_epoch(-1));
        }
        self.stop().await;
    }

    /// Hands over what it leads, takes no more requests, closes connections, and leaves the data directories clean.
    pub async fn stop(self) {
        self.metrics_listener.monitor.enter(Phase::Stopping);
        if self.broker.cluster.roles().broker {
            copy_ids::finish(&self.broker).await;
            self.hand_over().await;
        }
        self.metrics_listener.monitor.detach();
        self.broker.connections.stop();
        self.broker.groups.stop();
        self.broker.transactions.stop();
        self.broker.share_states.stop();
        // Calls that wait for a majority that is gone too are to wait no longer.
        spawn::in_place(|| self.broker.topics.stop());
        drop(self.readers);
        for task in self.tasks {
            task.abort();
            // The supervisor has reported any failure.
            let _ = task.await;
        }
        drop(self.registry_runtime);
        let broker = self.broker;
        broker.connections.emptied(limits::STOP_DEADLINE).await;
        spawn::in_place(|| {
            broker.topics.stop_moves();
            broker.cleaner.stop();
            log_dirs::close(broker.dir_handles());
            if broker.lifecycle.epoch() >= 0 {
                broker.topics.store_log_ends();
            }
        });
        self.metrics_listener.stop().await;
    }
}

#[cfg(test)]
mod tests;
