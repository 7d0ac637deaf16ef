//! This node's part in the metadata quorum: a voter, or one that follows it without a vote.
//!
//! It runs on threads of its own, which nothing else blocks: a leader that is late with its heartbeats is given up.
//! So it is not in `jackdaw_broker_core::metadata`, which is pure.

mod stats;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use jackdaw_broker_core::latency::{Histogram, Latencies};
use jackdaw_broker_core::metadata::catalog::Catalog;
use jackdaw_broker_core::metadata::codec;
use jackdaw_broker_core::metadata::machine::{self, CommandResult, MetadataMachine, News};
use jackdaw_broker_core::metadata::record::Record;
use jackdaw_broker_core::metadata::record_versions::READS;
use jackdaw_broker_core::metadata::write_times::WriteTimes;
use jackdaw_quorum::{Disk, Leadership, NoTransport, Observer, Options, ProposeError, Quorum, Transport, Voters};
use parking_lot::Mutex;
use tokio::runtime::{Handle, Runtime};
use tokio::sync::watch;

use super::error::ChangeError;
use super::store::MetadataError;
use super::timed_disk::Timed;
use crate::spawn;
use stats::{Counted, QuorumStats};

/// How long a node alone may take until it leads itself: it has only its own files to read.
const ALONE_PATIENCE: Duration = Duration::from_secs(60);

enum Node {
    Voter(Quorum<MetadataMachine>),
    Observer(Observer<MetadataMachine>),
}

/// This node's part in the quorum.
pub struct MetadataQuorum {
    /// See [`MetadataQuorum::set_importing`].
    is_importing: AtomicBool,
    node: Node,
    news: Arc<News>,
    handle: Handle,
    threads: Mutex<Option<Threads>>,
    /// This node, on a voter.
    id: u64,
    /// The syncs of its log, on a voter.
    syncs: Option<Arc<Histogram>>,
    stats: Arc<QuorumStats>,
}

/// The threads of the quorum, and of the controller listener.
pub(crate) struct Threads(Option<Runtime>);

impl Threads {
    /// Starts them.
    pub(crate) fn start() -> std::io::Result<Threads> {
        let mut builder = tokio::runtime::Builder::new_multi_thread();
        Ok(Threads(Some(builder.worker_threads(2).thread_name("quorum").enable_all().build()?)))
    }

    /// For tasks that are to run on them.
    pub(crate) fn handle(&self) -> Handle {
        self.0.as_ref().map_or_else(Handle::current, |runtime| runtime.handle().clone())
    }
}

impl Drop for Threads {
    fn drop(&mut self) {
        if let Some(runtime) = self.0.take() {
            // Nothing waits for it here: a drop may happen on a thread that must not.
            runtime.shutdown_background();
        }
    }
}

impl MetadataQuorum {
    /// A quorum of one in this directory.
    pub(crate) fn alone(node_id: i32, directory: &Path, cluster_id: &str) -> Result<MetadataQuorum, MetadataError> {
        let id = u64::try_from(node_id).unwrap_or_default();
        let voters = Voters::Founding([(id, String::new())].into());
        let options = Options::new(id, directory, cluster_id, voters);
        let threads = Threads::start().map_err(MetadataError::Thread)?;
        MetadataQuorum::voter(threads, options, Arc::new(NoTransport))
    }

    /// A voter, or one that waits to be made one.
    pub(crate) fn voter(
        threads: Threads,
        mut options: Options,
        transport: Arc<dyn Transport>,
    ) -> Result<MetadataQuorum, MetadataError> {
        options.reads = READS;
        let news: Arc<News> = Arc::default();
        let (id, handle) = (options.id, threads.handle());
        let machine = MetadataMachine::new(news.clone());
        let (sender, receiver) = std::sync::mpsc::sync_channel(1);
        let syncs = Arc::<Histogram>::default();
        let stats = Arc::<QuorumStats>::default();
        let transport = Arc::new(Counted { transport, stats: stats.clone() });
        let recorded = syncs.clone();
        let timed = move |inner: Arc<dyn Disk>| -> Arc<dyn Disk> { Arc::new(Timed { inner, syncs: recorded }) };
        handle.spawn(spawn::boxed(async move {
            let is_alone = matches!(&options.voters, Voters::Founding(voters) if voters.len() == 1);
            let started = async move { Quorum::start(timed(options.open_disk()?), options, machine, transport).await };
            let started = started.await;
            // The members of a log are reported a moment after startup.
            let is_pending = |quorum: &Quorum<_>| {
                (is_alone || !quorum.is_empty()) && quorum.members().is_empty() && quorum.failure().is_none()
            };
            while started.as_ref().is_ok_and(is_pending) {
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
            let _ = sender.send(started);
        }));
        let started = receiver.recv().map_err(|_| MetadataError::Stopped)?;
        let node = Node::Voter(started.map_err(|error| MetadataError::Quorum(Box::new(error)))?);
        Ok(MetadataQuorum {
            node,
            news,
            handle,
            threads: Mutex::new(Some(threads)),
            id,
            syncs: Some(syncs),
            stats,
            is_importing: AtomicBool::default(),
        })
    }

    /// One that follows.
    pub(crate) fn observer(threads: Threads, cluster_id: &str) -> MetadataQuorum {
        let news: Arc<News> = Arc::default();
        let node = Node::Observer(Observer::new(cluster_id, MetadataMachine::new(news.clone())));
        let handle = threads.handle();
        MetadataQuorum {
            node,
            news,
            handle,
            threads: Mutex::new(Some(threads)),
            id: 0,
            syncs: None,
            stats: Arc::default(),
            is_importing: AtomicBool::default(),
        }
    }

    /// The threads that it runs on.
    pub fn handle(&self) -> &Handle {
        &self.handle
    }

    /// How long the syncs of the metadata log took; `None` on an observer, which has no log.
    pub(crate) fn syncs(&self) -> Option<Latencies> {
        self.syncs.as_deref().map(Histogram::read)
    }

    /// The counters of its requests and commits.
    pub(crate) fn stats(&self) -> &QuorumStats {
        &self.stats
    }

    /// The offset after the last entry that this node has applied.
    pub(crate) fn high_watermark(&self) -> u64 {
        let applied = match &self.node {
            Node::Voter(quorum) => quorum.applied(),
            Node::Observer(observer) => observer.applied(),
        };
        applied.borrow().index + 1
    }

    /// The offset after the last entry that this node has. An observer has only those that it has applied.
    pub(crate) fn log_end_offset(&self) -> u64 {
        self.as_voter().and_then(Quorum::last_index).map_or_else(|| self.high_watermark(), |index| index + 1)
    }

    pub(super) fn news(&self) -> &Arc<News> {
        &self.news
    }

    /// The node of openraft, on a voter.
    pub(crate) fn as_voter(&self) -> Option<&Quorum<MetadataMachine>> {
        match &self.node {
            Node::Voter(quorum) => Some(quorum),
            Node::Observer(_) => None,
        }
    }

    /// The observer, on a broker that is no voter.
    pub(crate) fn as_observer(&self) -> Option<&Observer<MetadataMachine>> {
        match &self.node {
            Node::Voter(_) => None,
            Node::Observer(observer) => Some(observer),
        }
    }

    /// The state as of now. Whoever keeps it makes the next change copy all of it.
    pub fn catalog(&self) -> Arc<Catalog> {
        self.look(MetadataMachine::catalog)
    }

    /// The version of the metadata that this node has applied.
    pub fn version(&self) -> u64 {
        self.look(|machine| machine.catalog().image().version)
    }

    pub(super) fn look<T>(&self, look: impl FnOnce(&MetadataMachine) -> T) -> T {
        match &self.node {
            Node::Voter(quorum) => quorum.read(look),
            Node::Observer(observer) => observer.read(look),
        }
    }

    /// Who leads.
    pub fn leadership(&self) -> watch::Receiver<Leadership> {
        match &self.node {
            Node::Voter(quorum) => quorum.leadership(),
            Node::Observer(observer) => observer.leadership(),
        }
    }

    /// Whether a majority of the voters confirms now that this node leads them; all that they had agreed on is applied then.
    pub(crate) async fn is_confirmed(&self) -> bool {
        let Some(quorum) = self.as_voter().cloned() else { return false };
        // On its own threads, where its timers are.
        self.handle.spawn(spawn::boxed(async move { quorum.is_confirmed().await })).await.unwrap_or(false)
    }

    /// Rejects changes until an imported metadata log is in the quorum. The import is skipped if another record comes first,
    /// such as the registration of a broker that was waiting for a leader.
    pub(crate) fn set_importing(&self, is_importing: bool) {
        self.is_importing.store(is_importing, Ordering::SeqCst);
    }

    pub(super) fn is_importing(&self) -> bool {
        self.is_importing.load(Ordering::SeqCst)
    }

    /// The state as of now, if decisions on it are safe here.
    pub(super) fn active_catalog(&self) -> Result<Arc<Catalog>, ChangeError> {
        let leadership = *self.leadership().borrow();
        if leadership.ready || self.is_alone() {
            // Read only now: before this node was ready, something that is committed may have been missing.
            return Ok(self.catalog());
        }
        Err(ChangeError::NotController { leader: leadership.leader.and_then(|id| i32::try_from(id).ok()) })
    }

    /// Answers a request of another node's part in the quorum.
    pub async fn answer(&self, request: Bytes) -> Option<Bytes> {
        match &self.node {
            Node::Voter(quorum) => Some(quorum.handle(request).await),
            Node::Observer(_) => None,
        }
    }

    /// Commits write times. They depend on no other metadata, so the caller needs no command lock.
    pub(crate) fn propose_write_times(&self, times: &WriteTimes) -> Result<(), ChangeError> {
        self.propose(self.version(), &[Record::WriteTimesReported(times.clone())]).map(drop)
    }

    /// Has the records carried out on version `base`, all or none; the version afterwards. Not from a thread of the quorum.
    pub(super) fn propose(&self, base: u64, records: &[Record]) -> Result<u64, ChangeError> {
        let Node::Voter(quorum) = &self.node else {
            let leader = self.leadership().borrow().leader.and_then(|id| i32::try_from(id).ok());
            return Err(ChangeError::NotController { leader });
        };
        let command = codec::encode(self.catalog().image(), base, records);
        let commit = || quorum.propose_blocking(command);
        let reply = self.stats.time_commit(commit).map_err(|error| match error {
            ProposeError::NotLeader { leader } => {
                ChangeError::NotController { leader: leader.and_then(|id| i32::try_from(id).ok()) }
            }
            error @ (ProposeError::NoDiskSpace { .. } | ProposeError::WaitsForDiskSpace { .. })
                if self.voters().len() > 1 =>
            {
                ChangeError::GivesWay(error)
            }
            error => ChangeError::Storage(MetadataError::Propose(error)),
        })?;
        match machine::result_of(&reply) {
            CommandResult::Applied(version) => Ok(version),
            // Somebody else decided meanwhile, so this node had not been the one to do so.
            CommandResult::Stale(_) => Err(ChangeError::NotController { leader: None }),
            CommandResult::Refused(reason) => Err(ChangeError::Storage(MetadataError::Refused(reason))),
        }
    }

    /// Fails if this node has left the quorum, so that its metadata is stale.
    pub(crate) fn check_running(&self) -> Result<(), MetadataError> {
        let Some(error) = self.as_voter().and_then(Quorum::failure) else { return Ok(()) };
        Err(MetadataError::Quorum(Box::new(jackdaw_quorum::StartError::Raft { error })))
    }

    /// On a node alone, waits until its own state is whole.
    pub(super) fn wait_alone(&self) -> Result<(), MetadataError> {
        self.check_running()?;
        if !self.is_alone() {
            return Ok(());
        }
        let mut leadership = self.leadership();
        let (sender, receiver) = std::sync::mpsc::sync_channel(1);
        self.handle.spawn(spawn::boxed(async move {
            let ready = tokio::time::timeout(ALONE_PATIENCE, leadership.wait_for(|now| now.ready)).await;
            let _ = sender.send(matches!(ready, Ok(Ok(_))));
        }));
        if receiver.recv() == Ok(true) { Ok(()) } else { Err(MetadataError::NoLeader { within: ALONE_PATIENCE }) }
    }

    /// Whether this node is the only voter.
    pub fn is_alone(&self) -> bool {
        self.as_voter().is_some_and(|quorum| {
            let members = quorum.members();
            members.len() == 1 && members.get(&self.id).is_some_and(|member| member.voter)
        })
    }

    /// Whether this node is a controller that no quorum has taken in yet.
    pub(crate) fn is_stranger(&self) -> bool {
        self.as_voter().is_some_and(|quorum| !quorum.members().contains_key(&self.id))
    }

    /// The voters with their controller listeners, as far as this node knows.
    pub fn voters(&self) -> BTreeMap<i32, String> {
        let voters: BTreeMap<u64, String> = match &self.node {
            Node::Voter(quorum) => {
                let members = quorum.members().into_iter().filter(|(_, member)| member.voter);
                members.map(|(id, member)| (id, member.address)).collect()
            }
            Node::Observer(observer) => observer.voters(),
        };
        voters.into_iter().filter_map(|(id, address)| Some((i32::try_from(id).ok()?, address))).collect()
    }

    /// Members that answer this node and are of no use to it, with the reasons.
    pub(crate) fn refused(&self) -> BTreeMap<i32, String> {
        let members = self.as_voter().map(|quorum| quorum.status().members).unwrap_or_default();
        members.into_iter().filter_map(|(id, known)| Some((i32::try_from(id).ok()?, known.last_error?))).collect()
    }

    /// The generation of records that each voter can read, as far as this node was told.
    pub(crate) fn voters_read(&self) -> BTreeMap<i32, Option<u16>> {
        let members = self.as_voter().map(|quorum| quorum.status().members).unwrap_or_default();
        let voters = members.into_iter().filter(|(_, known)| known.member.voter);
        voters.filter_map(|(id, known)| Some((i32::try_from(id).ok()?, known.reads))).collect()
    }

    /// Ends this node's part; what was asked for is on the disk afterwards.
    pub(super) fn stop(&self) {
        self.news.close();
        if let Node::Voter(quorum) = &self.node {
            let (sender, receiver) = std::sync::mpsc::sync_channel::<()>(1);
            let quorum = quorum.clone();
            self.handle.spawn(spawn::boxed(async move {
                quorum.compact_before_shutdown().await;
                quorum.shutdown().await;
                drop(sender);
            }));
            // Ends with an error, when the sender is dropped.
            let _ = receiver.recv();
        }
        drop(self.threads.lock().take());
    }
}

/// The folder of the quorum's files in a log directory.
pub(super) fn folder(dir: &Path) -> PathBuf {
    dir.join("quorum")
}
