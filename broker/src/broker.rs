//! The broker as a whole: the state that its parts share. [`start`](crate::start) builds it.

use std::net::IpAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::{ArcSwap, Guard};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use jackdaw_broker_core::clock::Clock;
use jackdaw_broker_core::config::Config;
use jackdaw_broker_core::fetch::session::Sessions;
use jackdaw_broker_core::quota::Quotas;

use crate::authentication::Authentication;
use crate::authorizer::Authorizer;
use crate::cleaner::Cleaner;
use crate::clients::Clients;
use crate::cluster::Cluster;
use crate::cluster::channel::{BROKER_PREFIX, Channel};
use crate::cluster::metadata_cache::MetadataCache;
use crate::cluster::state::{Creations, Lifecycle, Members, ProducerIds};
use crate::coordinator::verification_state::Verification;
use crate::coordinator::{Groups, Transactions};
use crate::metrics::Metrics;
use crate::metrics::requests::RequestMetrics;
use crate::metrics::workers::WorkerLoad;
use crate::mirror::holds::Holds;
use crate::mirror::routes::MirrorRoutes;
use crate::mirror::status::MirrorStatuses;
use crate::net::{Registry, RequestBudget, Tls, is_at};
use crate::partition::DirHandle;
use crate::partition::cold_reads::ColdReads;
use crate::partition::new_producers::NewProducers;
use crate::partition::retained_sets::RetainedSets;
use crate::schemas::state::Schemas;
use crate::share::calls::ShareCalls;
use crate::share::coordinator::ShareStates;
use crate::share::leader::ShareLeader;
use crate::spawn::{self, OnFailure, Supervisor};
use crate::tiering::gate::TieringGate;
use crate::tiering::reader::BucketReader;
use crate::topics::Topics;

/// The body of an answer that this node gives itself.
pub(crate) type AnswerHere = Pin<Box<dyn Future<Output = Result<Bytes, String>> + Send>>;

/// One running broker.
pub struct Broker {
    /// The clock.
    pub clock: Arc<Clock>,
    /// Runs the long-lived tasks.
    pub(crate) supervisor: Arc<Supervisor>,
    /// Who may log in.
    pub authentication: Arc<Authentication>,
    /// Topics and their partitions.
    pub topics: Arc<Topics>,
    /// This node's place in the cluster.
    pub cluster: Arc<Cluster>,
    /// Consumer groups.
    pub groups: Arc<Groups>,
    /// Transactions.
    pub transactions: Arc<Transactions>,
    /// Who is connected.
    pub connections: Arc<Registry>,
    /// Who judges what clients may do; without one they may do everything.
    pub authorizer: Option<Authorizer>,
    /// Keys and certificates.
    pub tls: Arc<Tls>,
    /// What is counted for `metrics.listener`.
    pub metrics: Metrics,
    /// Compaction.
    pub cleaner: Arc<Cleaner>,
    /// Who the active controller is, and connections to other nodes.
    pub channel: Channel,
    /// Topics asked of the controller.
    pub creations: Creations,
    /// Producer ids that are this broker's to give.
    pub producer_ids: ProducerIds,
    /// Its registration with the cluster.
    pub lifecycle: Lifecycle,
    /// The cluster's brokers, while this node is the active controller.
    pub members: Members,
    /// Questions to the coordinators of transactions.
    pub verification: Verification,
    /// Incremental fetch sessions.
    pub fetch_sessions: Sessions,
    /// What clients may use.
    pub quotas: Arc<Quotas>,
    /// What requests larger than a read buffer may hold together.
    pub request_budget: RequestBudget,
    /// Bounds the requests that run off the request workers because they are large.
    pub(crate) large_requests: Arc<tokio::sync::Semaphore>,
    /// Handles a request of this node to itself: the API's key, a version and a body in, the answer's body out.
    pub(crate) ask_here: fn(Arc<Broker>, i16, i16, Bytes) -> AnswerHere,
    pub(crate) requests: Arc<RequestMetrics>,
    pub(crate) worker_load: WorkerLoad,
    pub(crate) share_states: Arc<ShareStates>,
    pub(crate) share_calls: ShareCalls,
    pub(crate) clients: Arc<Clients>,
    pub(crate) cold_reads: ColdReads,
    pub(crate) new_producers: NewProducers,
    pub(crate) retained_fetches: RetainedSets,
    pub(crate) config: Arc<ArcSwap<Config>>,
    pub(crate) dir_handles: Vec<Arc<DirHandle>>,
    pub(crate) cluster_id: String,
    pub(crate) metadata_cache: MetadataCache,
    pub(crate) mirror_status: MirrorStatuses,
    pub(crate) mirror_routes: MirrorRoutes,
    pub(crate) mirror_holds: Holds,
    pub(crate) schemas: Arc<Schemas>,
    pub(crate) share_leader: ShareLeader,
    /// None if `remote.log.storage.url` is not set.
    pub(crate) bucket_reader: Option<BucketReader>,
    /// Dereferences to `None` if `remote.log.storage.url` is not set, and during a restore drill.
    pub(crate) tiering: TieringGate,
    pub(crate) ports: ArcSwap<Vec<(Arc<str>, u16)>>,
}

/// What a listener is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Serving {
    /// Clients and brokers.
    Clients,
    /// Controllers, and brokers that ask the controller.
    Controller,
}

impl Broker {
    /// The configuration now in effect.
    pub fn config(&self) -> Guard<Arc<Config>> {
        self.config.load()
    }

    /// Whether no other node is part of the cluster.
    pub fn is_alone(&self) -> bool {
        let node = self.node_id();
        self.cluster.is_alone() && self.topics.image().brokers.keys().all(|id| *id == node)
    }

    /// [`Supervisor::supervise`] for a task that needs only the broker.
    pub(crate) fn supervise<F: Future<Output = ()> + Send + 'static>(
        self: &Arc<Self>,
        name: &'static str,
        on_failure: OnFailure,
        mut run: impl FnMut(Arc<Broker>) -> F + Send + 'static,
    ) -> BoxFuture<'static, ()> {
        let broker = self.clone();
        self.supervisor.supervise(name, on_failure, move || run(broker.clone()))
    }

    /// Sleeps between two runs of a periodic task, for at most `period`. A period of whole seconds ends on a whole second of the
    /// monotonic clock, so that the tasks of an idle broker share one wakeup.
    pub(crate) async fn pause(&self, period: Duration) {
        let past_second = Duration::new(0, self.clock.monotonic().subsec_nanos());
        let is_aligned = period.subsec_nanos() == 0;
        tokio::time::sleep(if is_aligned { period.saturating_sub(past_second) } else { period }).await;
    }

    /// This broker's `node.id`.
    pub fn node_id(&self) -> i32 {
        self.config().node_id
    }

    /// The cluster's id.
    pub fn cluster_id(&self) -> &str {
        &self.cluster_id
    }

    /// What clients of a listener are told to connect to: its advertised address, else the address bound.
    pub fn advertised(&self, listener: &str) -> Option<(String, u16)> {
        let config = self.config();
        let listener = config.listeners.iter().find(|own| &*own.name == listener)?;
        let bound = self.ports.load().iter().find(|(name, _)| *name == listener.name).map(|(_, port)| *port);
        let host = listener.advertised_host.as_ref().unwrap_or(&listener.host);
        Some((host.clone(), listener.advertised_port.or(bound).unwrap_or(listener.port)))
    }

    /// What a listener of that name is for.
    pub fn serving(&self, listener: &str) -> Serving {
        let is_controller = self.config().controller_listeners.iter().any(|own| *own.name == *listener);
        if is_controller { Serving::Controller } else { Serving::Clients }
    }

    /// Whether only nodes of the cluster come to a listener of that name: it is a controller's, or one that brokers have for
    /// themselves.
    pub(crate) fn is_for_nodes(&self, listener: &str) -> bool {
        let config = self.config();
        let inter_broker = config.inter_broker_listener_name == listener && config.listeners.len() > 1;
        inter_broker || self.serving(listener) == Serving::Controller
    }

    /// Whether other brokers come to a listener of that name as well as clients.
    pub(crate) fn is_also_for_nodes(&self, listener: &str) -> bool {
        self.config().inter_broker_listener_name == listener && self.topics.image().brokers.len() > 1
    }

    /// Whether a request's client id is that of another broker of the cluster.
    pub(crate) fn is_name_of_node(&self, client_id: &str) -> bool {
        let id = client_id.strip_prefix(BROKER_PREFIX).and_then(|id| id.parse::<i32>().ok());
        id.is_some_and(|id| id != self.node_id() && self.topics.image().brokers.contains_key(&id))
    }

    /// The sync threads, one per log directory.
    pub(crate) fn dir_handles(&self) -> &[Arc<DirHandle>] {
        &self.dir_handles
    }

    /// `max.connections` and `max.connections.per.ip` for an address.
    pub(crate) fn connection_limits(&self, address: IpAddr) -> (usize, usize) {
        let config = self.config();
        let per_address = if config.max_connections_per_ip_overrides.is_empty() {
            config.max_connections_per_ip
        } else {
            let own = config.max_connections_per_ip_overrides.iter().find(|(host, _)| is_at(host, address));
            own.map_or(config.max_connections_per_ip, |(_, limit)| *limit)
        };
        (config.max_connections, per_address)
    }

    /// Runs blocking work after another thread has taken over this worker's tasks. Each call occupies a thread of the blocking
    /// pool, so the number of concurrent callers must be bounded. Waits for a data disk belong in `partition::disk_queue`.
    pub(crate) fn blocking<T>(&self, work: impl FnOnce() -> T) -> T {
        spawn::in_place(work)
    }
}
