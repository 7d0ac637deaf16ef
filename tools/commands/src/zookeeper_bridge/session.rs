//! One ZooKeeper session. It keeps a copy of the tree, in which it rereads only the nodes that watches report.

use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use jackdaw_terminal::output::visible;
use tokio::sync::mpsc::{self, Receiver, Sender};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tracing::{info, warn};
use zookeeper_client::{
    Acls, AddWatchMode, Client, CreateMode, CreateOptions, Error, EventType, MultiWriteError, SessionState,
    StateWatcher, WatchedEvent,
};

use super::tree::{Tree, Write, Znode};
use super::znodes::{self, CLUSTER_ID, CONTROLLER, CONTROLLER_EPOCH, ROOTS, TOPICS};

const PERSISTENT: CreateOptions<'static> = CreateMode::Persistent.with_acls(Acls::anyone_all());
const EPHEMERAL: CreateOptions<'static> = CreateMode::Ephemeral.with_acls(Acls::anyone_all());
/// Reads in flight.
const PIPELINE: usize = 500;
/// Small transactions are combined into one request up to this size.
const REQUEST_BYTES: usize = 256 * 1024;
/// A burst of events is collected for this long before a round begins.
const DEBOUNCE: Duration = Duration::from_millis(50);
const EVENT_QUEUE: usize = 65_536;
/// Keeps the largest transaction below ZooKeeper's limit for a request.
const MAX_CHROOT_BYTES: usize = 100;

/// The value of `--zookeeper`.
#[derive(Debug, Clone)]
pub(super) struct Ensemble {
    servers: String,
    /// Empty, or an absolute path.
    chroot: String,
}

impl Ensemble {
    pub(super) fn parse(text: &str) -> Result<Ensemble, String> {
        let (servers, chroot) = text.split_at(text.find('/').unwrap_or(text.len()));
        let chroot = chroot.strip_suffix('/').unwrap_or(chroot);
        for server in servers.split(',') {
            let has_port = server.contains(':') && !server.ends_with(']');
            let host = if has_port { jackdaw_protocol::address::split_remote(server).unzip().0 } else { Some(server) };
            if host.is_none_or(|host| host.is_empty() || host.contains(char::is_whitespace)) {
                return Err(format!("{server:?} is not HOST:PORT"));
            }
        }
        let is_invalid = |name: &str| matches!(name, "" | "." | "..") || name.contains(char::is_control);
        if chroot.split('/').skip(1).any(is_invalid) || chroot.contains(',') {
            return Err(format!(
                "{chroot:?} is not a chroot; write one path after the last server, as in a:2181,b:2181/kafka"
            ));
        }
        if chroot.len() > MAX_CHROOT_BYTES {
            return Err(format!("the chroot is longer than {MAX_CHROOT_BYTES} bytes"));
        }
        Ok(Ensemble { servers: servers.to_owned(), chroot: chroot.to_owned() })
    }
}

impl fmt::Display for Ensemble {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}{}", self.servers, self.chroot)
    }
}

/// Dropping it closes the session, which deletes its ephemeral nodes.
pub(super) struct Session {
    client: Client,
    tree: Tree,
    /// One task for each watch forwards its events.
    watches: JoinSet<()>,
    events: (Sender<WatchedEvent>, Receiver<WatchedEvent>),
    /// Paths to reread.
    dirty: BTreeSet<String>,
    /// Whether events may have been missed, so that everything must be reread.
    reload_due: bool,
    connected: bool,
    /// The version of `/controller_epoch` after this session's claim.
    fence: Option<i32>,
}

impl Session {
    /// Connects, and creates the chroot if it is missing.
    pub(super) async fn open(ensemble: &Ensemble, session_timeout: Duration) -> Result<Session, Error> {
        let connector = Client::connector().with_session_timeout(session_timeout).with_fail_eagerly();
        let mut client = connector.connect(&ensemble.servers).await?;
        if !ensemble.chroot.is_empty() {
            if client.check_stat(&ensemble.chroot).await?.is_none() {
                client.mkdir(&ensemble.chroot, &PERSISTENT).await?;
            }
            client = client.chroot(ensemble.chroot.clone()).map_err(|_| Error::BadArguments(&"invalid chroot"))?;
        }
        Ok(Session {
            client,
            tree: Tree::default(),
            watches: JoinSet::new(),
            events: mpsc::channel(EVENT_QUEUE),
            dirty: BTreeSet::new(),
            reload_due: false,
            connected: true,
            fence: None,
        })
    }

    pub(super) fn id(&self) -> i64 {
        self.client.session_id().0
    }

    pub(super) fn state_watcher(&self) -> StateWatcher {
        self.client.state_watcher()
    }

    pub(super) fn tree(&self) -> &Tree {
        &self.tree
    }

    /// Whether the tree shows that this session is no longer the active bridge.
    pub(super) fn is_deposed(&self) -> bool {
        self.tree.get(CONTROLLER).map(|node| node.owner) != Some(self.id())
            || self.tree.get(CONTROLLER_EPOCH).map(|node| node.version) != self.fence
    }

    /// Replaces the copy by the two nodes that a standby needs.
    pub(super) async fn read_owner(&mut self) -> Result<(), Error> {
        self.tree = Tree::default();
        self.read(&[CLUSTER_ID.to_owned(), CONTROLLER.to_owned()]).await.map(drop)
    }

    /// Watches and reads all nodes.
    pub(super) async fn load(&mut self) -> Result<(), Error> {
        if self.watches.is_empty() {
            for root in ROOTS {
                let mut watch = self.client.watch(root, AddWatchMode::PersistentRecursive).await?;
                let events = self.events.0.clone();
                self.watches.spawn(async move {
                    loop {
                        let event = watch.changed().await;
                        let is_last = event.session_state.is_terminated();
                        if events.send(event).await.is_err() || is_last {
                            return;
                        }
                    }
                });
            }
        }
        self.tree = Tree::default();
        self.dirty.clear();
        let mut level: Vec<String> = ROOTS.map(str::to_owned).into();
        while !level.is_empty() {
            let (_, parents) = self.read(&level).await?;
            level.clear();
            for parents in parents.chunks(PIPELINE) {
                let listings: Vec<_> = parents.iter().map(|path| self.client.list_children(path)).collect();
                for (path, listing) in parents.iter().zip(listings) {
                    let names = existing(listing.await)?.unwrap_or_default();
                    level.extend(names.iter().map(|name| format!("{path}/{name}")));
                }
            }
        }
        // A topic that was requested during the listing may lack its configs.
        let requested = self.tree.children(TOPICS).filter(|(name, _)| znodes::published_id(&self.tree, name).is_none());
        let configs: Vec<String> = requested.map(|(name, _)| znodes::config_path(name)).collect();
        self.read(&configs).await.map(drop)
    }

    /// Removes the watches of a bridge that has lost an election.
    pub(super) fn unwatch(&mut self) {
        self.watches = JoinSet::new();
        self.events = mpsc::channel(EVENT_QUEUE);
    }

    /// Brings the copy up to date, waiting for a lost connection to return. Returns whether the copy may have changed.
    pub(super) async fn refresh(&mut self) -> Result<bool, Error> {
        loop {
            while let Ok(event) = self.events.1.try_recv() {
                self.note(event);
            }
            let result = if std::mem::take(&mut self.reload_due) {
                self.load().await.map(|()| true)
            } else {
                // In this order a topic is read before its configs, which Kafka's tools write first.
                let paths: Vec<String> = std::mem::take(&mut self.dirty).into_iter().collect();
                self.read(&paths).await.map(|(changed, _)| changed)
            };
            match result {
                Err(error) if is_disconnect(&error) => self.reload_due = true,
                result => return result,
            }
            sleep(DEBOUNCE).await;
        }
    }

    /// Returns when a watched node changes, or after `interval`.
    pub(super) async fn wait(&mut self, interval: Duration) {
        if let Ok(Some(event)) = timeout(interval, self.events.1.recv()).await {
            self.note(event);
            sleep(DEBOUNCE).await;
        }
    }

    fn note(&mut self, event: WatchedEvent) {
        if event.event_type != EventType::Session {
            let topic = event.path.strip_prefix(TOPICS).and_then(|rest| rest.strip_prefix('/'));
            self.dirty.extend(topic.filter(|name| !name.contains('/')).map(znodes::config_path));
            self.dirty.insert(event.path);
            return;
        }
        self.reload_due = true;
        // Each watch reports the same change, so the client's own state decides what is logged.
        let connected = self.client.state() == SessionState::SyncConnected;
        match (std::mem::replace(&mut self.connected, connected), connected) {
            (true, false) => warn!("disconnected from ZooKeeper; reconnecting"),
            (false, true) => info!("reconnected to ZooKeeper"),
            _ => {}
        }
    }

    /// Reads nodes into the copy. Returns whether it has changed, and the paths that have children.
    async fn read(&mut self, paths: &[String]) -> Result<(bool, Vec<String>), Error> {
        let (mut changed, mut parents) = (false, Vec::new());
        for paths in paths.chunks(PIPELINE) {
            // The client sends each request when its future is created.
            let reads: Vec<_> = paths.iter().map(|path| self.client.get_data(path)).collect();
            for (path, read) in paths.iter().zip(reads) {
                let found = existing(read.await)?;
                if found.as_ref().is_some_and(|(_, stat)| stat.num_children > 0) {
                    parents.push(path.clone());
                }
                let node = found.map(|(data, stat)| Znode { data, version: stat.version, owner: stat.ephemeral_owner });
                changed |= self.tree.update(path, node);
            }
        }
        Ok((changed, parents))
    }

    /// Commits the transaction of an election. Returns whether this bridge has won.
    pub(super) async fn claim(&mut self, transaction: &[Write]) -> Result<bool, Error> {
        match self.commit(transaction.iter()).await {
            Ok(()) => {}
            Err(MultiWriteError::OperationFailed { source: Error::NodeExists | Error::BadVersion, .. }) => {
                self.unwatch();
                return Ok(false);
            }
            Err(error) => return Err(error.into()),
        }
        self.fence = Some(self.tree.get(CONTROLLER_EPOCH).map_or(0, |node| node.version.wrapping_add(1)));
        self.dirty.extend(transaction.iter().map(|write| write.path().to_owned()));
        self.client.mkdir(znodes::CONSUMERS, &PERSISTENT).await?;
        Ok(true)
    }

    /// Commits transactions in order. Returns false if one failed for a reason that a new plan may fix.
    pub(super) async fn write(&mut self, mut transactions: &[Vec<Write>]) -> Result<bool, Error> {
        while !transactions.is_empty() {
            let (chroot, mut bytes) = (self.client.path().len(), 0);
            let fitting = transactions.iter().take_while(|transaction| {
                bytes += transaction.iter().map(|write| chroot + write.size()).sum::<usize>();
                bytes <= REQUEST_BYTES
            });
            let (batch, rest) = transactions.split_at(fitting.count().max(1));
            transactions = rest;
            let writes = batch.iter().flatten();
            match self.commit(writes.clone()).await {
                Ok(()) => {
                    self.dirty.extend(writes.map(|write| write.path().to_owned()));
                    continue;
                }
                Err(MultiWriteError::RequestFailed { source }) if is_disconnect(&source) => {}
                Err(MultiWriteError::OperationFailed { index, source }) => {
                    let path = std::iter::once(CONTROLLER_EPOCH).chain(writes.map(Write::path)).nth(index);
                    warn!("cannot write {}: {source}; rereading ZooKeeper", visible(path.unwrap_or_default()));
                }
                Err(error) => return Err(error.into()),
            }
            self.reload_due = true;
            return Ok(false);
        }
        Ok(true)
    }

    async fn commit(&self, writes: impl Iterator<Item = &Write>) -> Result<(), MultiWriteError> {
        let mut multi = self.client.new_multi_writer();
        if let Some(version) = self.fence {
            multi.add_check_version(CONTROLLER_EPOCH, version)?;
        }
        for write in writes {
            match write {
                Write::Create { path, data, ephemeral } => {
                    multi.add_create(path, data.as_bytes(), if *ephemeral { &EPHEMERAL } else { &PERSISTENT })?;
                }
                Write::Set { path, data, version } => multi.add_set_data(path, data.as_bytes(), Some(*version))?,
                Write::Delete { path, version } => multi.add_delete(path, Some(*version))?,
            }
        }
        multi.commit().await.map(drop)
    }
}

/// Whether the connection failed and the session may survive. The client returns a reset or a timeout as `Custom`.
fn is_disconnect(error: &Error) -> bool {
    matches!(error, Error::ConnectionLoss | Error::Custom(_))
}

/// Turns "no such node" into `None`, and keeps every other error.
fn existing<T>(result: Result<T, Error>) -> Result<Option<T>, Error> {
    match result {
        Err(Error::NoNode) => Ok(None),
        result => result.map(Some),
    }
}

#[cfg(test)]
mod tests;
