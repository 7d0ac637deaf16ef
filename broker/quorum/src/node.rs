//! One node of the quorum.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use bytes::Bytes;
use openraft::error::{ClientWriteError, Fatal, RaftError};
use openraft::{Config, LogId, Membership, Raft, ServerState};
use thiserror::Error;
use tokio::sync::watch;

use crate::clock::{Clock, Pendulum};
use crate::compact;
use crate::disk::Disk;
use crate::election;
use crate::formation;
use crate::identity::{self, Identities};
use crate::journal::Directory;
use crate::leadership::{self, Leadership};
use crate::machine::{At, Machine, StateMachine};
use crate::network::Network;
use crate::options::{Options, StartError, Voters};
use crate::serve::Receiving;
use crate::silence::Silence;
use crate::store::{Command, Peer, Reply, Store, TypeConfig};
use crate::tasks::{QuorumTask, Tasks};
use crate::transport::Transport;

/// Why a proposal was not carried out, or may not have been.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum ProposeError {
    /// Another node leads, or none does. Nothing was changed.
    #[error("this node is not the leader of the metadata quorum{}", leader.map_or_else(String::new, |leader| format!(": the leader is node {leader}")))]
    NotLeader {
        /// Who leads, if known.
        leader: Option<u64>,
    },
    /// This node led when it was asked, and was deposed before a majority confirmed: it may be carried out yet.
    #[error("this node lost leadership of the metadata quorum during the request: the change may still be applied")]
    Deposed {
        /// Who leads now, if known.
        leader: Option<u64>,
    },
    /// No majority confirmed it in time: it may be carried out yet.
    #[error("no majority of the metadata quorum responded within {} ms: the change may still be applied", within.as_millis())]
    TimedOut {
        /// How long was waited.
        within: Duration,
    },
    /// The disk has no room for it. Nothing was changed.
    #[error("no disk space for the metadata log, so nothing was changed: {why}. Free some space and retry")]
    NoRoom {
        /// What the disk says.
        why: String,
    },
    /// The disk has no room for what was begun.
    #[error("no disk space for the metadata log: {why}. The change may still be applied when space is available")]
    WaitsForRoom {
        /// What the disk says.
        why: String,
    },
    /// It is larger than a member takes. Nothing was changed.
    #[error("a change of {bytes} bytes is larger than {limit}: split it into several requests")]
    TooLarge {
        /// Its size.
        bytes: usize,
        /// What is taken.
        limit: usize,
    },
    /// This node's part in the quorum has ended: a write failed, or it was shut down.
    #[error("this node no longer participates in the metadata quorum: {0}")]
    Fatal(String),
}

/// The largest command. As JSON within JSON it may be several times as long, and has to fit into a message then.
pub const COMMAND_MAX: usize = 10 << 20;

/// A running node of the quorum. Clones are the same node.
pub struct Quorum<M: Machine> {
    pub(crate) inner: Arc<Inner<M>>,
}

impl<M: Machine> Clone for Quorum<M> {
    fn clone(&self) -> Self {
        Quorum { inner: Arc::clone(&self.inner) }
    }
}

pub(crate) struct Inner<M: Machine> {
    pub(crate) options: Options,
    pub(crate) raft: Raft<TypeConfig>,
    pub(crate) machine: StateMachine<M>,
    pub(crate) store: Store,
    pub(crate) identities: Arc<Identities>,
    pub(crate) network: Network,
    pub(crate) leadership: watch::Receiver<Leadership>,
    pub(crate) runtime: tokio::runtime::Handle,
    pub(crate) tasks: Tasks,
    /// A snapshot of which a part has come.
    pub(crate) receiving: tokio::sync::Mutex<Option<Receiving>>,
    pub(crate) download: crate::download::Download,
    /// Held while the membership changes.
    pub(crate) changing: Arc<tokio::sync::Mutex<()>>,
    /// Whether another leader is being sought.
    pub(crate) seeking: AtomicBool,
    /// Whether this leader is waiting for a successor.
    pub(crate) resigning: watch::Sender<bool>,
    pub(crate) silence: Arc<Silence>,
    /// While the log is empty: what shows that a quorum has existed, in words.
    pub(crate) evidence: parking_lot::Mutex<Option<String>>,
    pub(crate) clock: Clock,
}

impl<M: Machine> Inner<M> {
    /// Whether this node leads and is one of the voters. openraft takes changes of the membership from a leader that has just been
    /// taken out, too, and is not made for it.
    pub(crate) fn is_leader(&self) -> bool {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow();
        let votes = metrics.membership_config.voter_ids().any(|id| id == self.options.id);
        metrics.state == ServerState::Leader && votes
    }

    /// Whether this node is the only voter.
    pub(crate) fn is_alone(&self) -> bool {
        self.raft.metrics().borrow().membership_config.voter_ids().eq([self.options.id])
    }

    /// The members, as the log names them, committed or not.
    pub(crate) fn effective(&self) -> Membership<u64, Peer> {
        self.raft.metrics().borrow().membership_config.membership().clone()
    }
}

/// Checks that the log and the snapshot, which reaches to `kept`, hold every committed entry. openraft would wait for ever for
/// the missing ones.
fn check_log(disk: &Arc<dyn Disk>, store: &Store, kept: Option<LogId<u64>>) -> Result<(), StartError> {
    let path = PathBuf::from(disk.name());
    if let Some(purged) = store.purged().filter(|purged| Some(*purged) > kept) {
        return Err(StartError::NoSnapshot { path, purged: purged.index, kept: kept.map(|id| id.index) });
    }
    let end = store.last().map(|id| id.index).max(kept.map(|id| id.index));
    let Some(committed) = store.committed().filter(|committed| Some(committed.index) > end) else { return Ok(()) };
    let why = format!(
        "entries up to {} were committed, and the log ends before them. Remove this voter from the quorum, delete this \
         directory, and add the voter again",
        committed.index
    );
    Err(StartError::Io { path, error: std::io::Error::other(why) })
}

impl<M: Machine> Quorum<M> {
    /// Opens the files in the directory and takes part in the quorum, on the current tokio runtime. It should be one that
    /// nothing blocks, since a leader that is late with its heartbeats is given up.
    ///
    /// # Errors
    /// The files cannot be read, or belong elsewhere. Nothing on the disk has been changed then.
    pub async fn start(options: Options, machine: M, transport: Arc<dyn Transport>) -> Result<Quorum<M>, StartError> {
        Quorum::start_wrapped(options, machine, transport, false, |disk| disk).await
    }

    /// Like [`Quorum::start`], for a founder that has state to import into a new quorum. When all other founders have reported
    /// empty logs, it forms the quorum alone. The application then proposes its state and calls [`Quorum::add_founders`].
    ///
    /// # Errors
    /// As [`Quorum::start`].
    pub async fn start_as_seed(
        options: Options,
        machine: M,
        transport: Arc<dyn Transport>,
    ) -> Result<Quorum<M>, StartError> {
        Quorum::start_wrapped(options, machine, transport, true, |disk| disk).await
    }

    /// [`Quorum::start`], or with `seeds` [`Quorum::start_as_seed`], on the disk that `wrap` returns for the directory. A
    /// wrapper can measure the calls to the disk.
    ///
    /// # Errors
    /// As [`Quorum::start`].
    pub async fn start_wrapped(
        options: Options,
        machine: M,
        transport: Arc<dyn Transport>,
        seeds: bool,
        wrap: impl FnOnce(Arc<dyn Disk>) -> Arc<dyn Disk>,
    ) -> Result<Quorum<M>, StartError> {
        Quorum::start_with_evidence(options, machine, transport, seeds, None, wrap).await
    }

    /// [`Quorum::start_wrapped`], for a node whose other files may show that a quorum has existed. `evidence` says so in
    /// words; with it, founders with empty logs form no quorum.
    ///
    /// # Errors
    /// As [`Quorum::start`].
    pub async fn start_with_evidence(
        options: Options,
        machine: M,
        transport: Arc<dyn Transport>,
        seeds: bool,
        evidence: Option<String>,
        wrap: impl FnOnce(Arc<dyn Disk>) -> Arc<dyn Disk>,
    ) -> Result<Quorum<M>, StartError> {
        let disk = Directory::open(&options.directory);
        let disk = disk.map_err(|error| StartError::Io { path: options.directory.clone(), error })?;
        Quorum::launch(wrap(Arc::new(disk)), options, machine, transport, seeds, evidence).await
    }

    /// Like [`Quorum::start`], on a disk of a simulation.
    pub async fn start_on(
        disk: Arc<dyn Disk>,
        options: Options,
        machine: M,
        transport: Arc<dyn Transport>,
    ) -> Result<Quorum<M>, StartError> {
        Quorum::launch(disk, options, machine, transport, false, None).await
    }

    async fn launch(
        disk: Arc<dyn Disk>,
        options: Options,
        machine: M,
        transport: Arc<dyn Transport>,
        seeds: bool,
        evidence: Option<String>,
    ) -> Result<Quorum<M>, StartError> {
        let config = options.config()?;
        identity::check_options(&options)?;
        let identities = Identities::load(&disk, &options)?;
        let store = Store::on(&disk)?;
        let io = |error| StartError::Io { path: PathBuf::from(disk.name()), error };
        let machine = StateMachine::on(Arc::clone(&disk), machine, Arc::clone(store.room())).map_err(io)?;
        let kept = machine.kept().borrow().upto;
        check_log(&disk, &store, kept)?;
        store.keep_what_is_in_no_snapshot(machine.kept());
        let membership = store.last_membership().unwrap_or_else(|| machine.membership());
        store.lead_no_more(options.id, &membership);
        identity::check_voters(&options, identities.as_ref(), &membership)?;
        let identities = match identities {
            Some(identities) => identities,
            None if !store.is_fresh() => return Err(StartError::NoIdentity { path: PathBuf::from(disk.name()) }),
            None => Identities::make(&disk, &options, seeds)?,
        };
        if store.last().or(kept).is_some() {
            identities.join(identities.generation()).map_err(io)?;
        }
        let identities = Arc::new(identities);
        let network = Network::new(&options, &identities, transport);
        let fatal = |error: &dyn std::fmt::Display| StartError::Raft { error: error.to_string() };
        let config = Config { enable_elect: membership.voter_ids().eq([options.id]), ..config };
        let pendulum = Pendulum::new();
        let clock = pendulum.clock();
        let raft = Raft::new(options.id, Arc::new(config), network.clone(), store.clone(), machine.clone());
        let raft = clock.clone().drive(raft).await.map_err(|error| fatal(&error))?;
        let (own, metrics) = (identities.own(), raft.metrics());
        network.tell_where_named(move || identity::named_at(&metrics.borrow().membership_config, own));
        if let Voters::Founding(voters) = &options.voters
            && voters.len() == 1
            && !raft.is_initialized().await.map_err(|error| fatal(&error))?
        {
            identities.join(identities.generation()).map_err(io)?;
            raft.initialize(formation::peers(voters)).await.map_err(|error| fatal(&error))?;
        }
        let silence = Arc::new(Silence::new(options.election_timeout));
        let tasks = Tasks::new();
        let resigning = watch::Sender::new(false);
        let judge = leadership::Judge::new(&options, network.clone(), Arc::clone(&silence), resigning.subscribe());
        let watched = leadership::watch(&raft, judge, pendulum, &tasks);
        let inner = Inner {
            options,
            raft,
            machine,
            store,
            identities,
            network,
            leadership: watched,
            runtime: tokio::runtime::Handle::current(),
            tasks,
            receiving: tokio::sync::Mutex::default(),
            download: Default::default(),
            changing: Arc::default(),
            seeking: AtomicBool::new(false),
            resigning,
            silence,
            evidence: parking_lot::Mutex::new(evidence),
            clock,
        };
        let inner = Arc::new(inner);
        leadership::tend(&inner);
        leadership::leave_to_those_who_follow(&inner);
        election::watch(&inner);
        formation::watch(&inner, membership);
        compact::as_it_grows(&inner);
        Ok(Quorum { inner })
    }

    /// Returns true when such a task has panicked, and false when the node has ended without that.
    pub fn has_failed(&self, task: QuorumTask) -> impl Future<Output = bool> + Send + use<M> {
        self.inner.tasks.has_failed(task)
    }

    /// Proposes a command, and waits until it is applied here. Only a leader that is ready takes one.
    pub async fn propose(&self, command: Command) -> Result<Reply, ProposeError> {
        let bytes = command.0.len();
        if bytes > COMMAND_MAX {
            return Err(ProposeError::TooLarge { bytes, limit: COMMAND_MAX });
        }
        let leadership = *self.inner.leadership.borrow();
        if let Err(fatal) = &self.inner.raft.metrics().borrow().running_state {
            return Err(ProposeError::Fatal(fatal.to_string()));
        }
        let mut missing = self.inner.store.room().missing();
        if let Some(why) = missing.borrow_and_update().clone() {
            return Err(ProposeError::NoRoom { why });
        }
        if !leadership.ready {
            return Err(ProposeError::NotLeader { leader: leadership.leader });
        }
        // Where there are others, one of them leads when this one is out of room.
        if self.inner.is_alone()
            && let Err(error) = self.inner.store.reserve(bytes).await
        {
            return Err(ProposeError::NoRoom { why: error.to_string() });
        }
        let within = self.inner.options.request_timeout;
        let written = tokio::time::timeout(within, self.inner.raft.client_write(command));
        let written = tokio::select! {
            biased;
            written = written => written,
            Ok(why) = missing.wait_for(Option::is_some) => {
                return Err(ProposeError::WaitsForRoom { why: why.clone().unwrap_or_default() });
            }
        };
        match written {
            Ok(Ok(written)) => Ok(written.data),
            // openraft says so when it never took the entry, and also when another leader replaced it in this node's log: yet
            // another one may still have it.
            Ok(Err(RaftError::APIError(ClientWriteError::ForwardToLeader(to)))) => {
                Err(ProposeError::Deposed { leader: to.leader_id.filter(|leader| *leader != self.inner.options.id) })
            }
            Ok(Err(error)) => Err(ProposeError::Fatal(error.to_string())),
            Err(_) => Err(ProposeError::TimedOut { within }),
        }
    }

    /// [`Quorum::propose`] for a thread that is none of the quorum's runtime.
    pub fn propose_blocking(&self, command: Command) -> Result<Reply, ProposeError> {
        let (sender, receiver) = std::sync::mpsc::sync_channel(1);
        let quorum = self.clone();
        // Nobody may wait any more; that is not our matter.
        self.inner.runtime.spawn(async move { drop(sender.send(quorum.propose(command).await)) });
        receiver.recv().unwrap_or_else(|_| Err(ProposeError::Fatal("its runtime has stopped".to_owned())))
    }

    /// Whether this node's log is empty: it waits for the quorum to form, or to be added to it.
    pub fn is_empty(&self) -> bool {
        self.inner.store.last().is_none()
    }

    /// Why this node has left the quorum although its files are intact: they do not go with those of the other voters.
    pub fn halted(&self) -> Option<String> {
        self.inner.identities.halted().borrow().clone()
    }

    /// Who leads, and whether decisions here are safe.
    pub fn leadership(&self) -> watch::Receiver<Leadership> {
        self.inner.leadership.clone()
    }

    /// Whether a majority confirms that this node leads, asked now. All that was committed before is applied here then.
    pub async fn is_confirmed(&self) -> bool {
        let confirmed = tokio::time::timeout(self.inner.options.request_timeout, self.inner.raft.ensure_linearizable());
        matches!(confirmed.await, Ok(Ok(_)))
    }

    /// Looks at the application's machine, between two commands.
    pub fn read<T>(&self, look: impl FnOnce(&M) -> T) -> T {
        self.inner.machine.read(look)
    }

    /// The last entry that is applied here. It changes after what was applied can be read.
    pub fn applied(&self) -> watch::Receiver<At> {
        self.inner.machine.applied()
    }

    /// Answers a request of another node, as its [`Transport`] brought it. The bytes are not trusted: what cannot be understood
    /// is answered so.
    pub async fn handle(&self, request: Bytes) -> Bytes {
        crate::serve::handle(&self.inner, request).await
    }

    /// The connection to the leader closed and cannot be made again: seek another one soon, rather than after the election timeout.
    pub fn leader_connection_lost(&self, leader: u64) {
        self.inner.silence.end_backoff();
        leadership::seek_another(&self.inner, leader);
    }

    /// Lets another voter lead, if there is one. Returns whether this leader has stepped down; it still votes, and resumes if none
    /// is elected. Waits neither for a disk nor for the election.
    pub fn resign(&self) -> bool {
        leadership::resign(&self.inner)
    }

    /// Waits until this node's part in the quorum ends, and says why: a failed write, or [`Quorum::shutdown`]. A node that had a vote
    /// should not go on without it.
    pub async fn ended(&self) -> String {
        let mut metrics = self.inner.raft.metrics();
        let ended = metrics.wait_for(|now| now.running_state.is_err()).await;
        let fatal = ended.ok().and_then(|now| now.running_state.clone().err());
        fatal.map_or_else(|| "it was stopped".to_owned(), |fatal| fatal.to_string())
    }

    /// The same for an end that nobody asked for.
    pub async fn failed(&self) -> String {
        self.ended().await;
        match self.failure() {
            Some(why) => why,
            None => std::future::pending().await,
        }
    }

    /// Why this node's part in the quorum has ended, if nobody asked for that. Known before [`Quorum::leadership`] closes.
    pub fn failure(&self) -> Option<String> {
        let metrics = self.inner.raft.metrics();
        let is_gone = metrics.has_changed().is_err();
        let why = match metrics.borrow().running_state.clone() {
            Err(Fatal::Stopped) => self.halted(),
            Err(fatal) => Some(fatal.to_string()),
            // Who panics leaves no word.
            Ok(()) => is_gone.then(|| "it panicked".to_owned()),
        };
        why.filter(|_| !self.inner.store.room().is_closed())
    }

    /// Ends this node's part in the quorum; what was asked for is on the disk afterwards. What waits for room on the disk is given up.
    pub async fn shutdown(&self) {
        self.inner.store.room().close();
        if let Err(error) = self.inner.raft.shutdown().await {
            tracing::warn!(%error, "the metadata quorum did not shut down cleanly");
        }
        self.inner.machine.close().await;
    }
}
