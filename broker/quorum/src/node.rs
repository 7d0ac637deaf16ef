//! One node of the quorum: its startup, its proposals and its shutdown.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use openraft::error::{ClientWriteError, Fatal, RaftError};
use openraft::{Config, LogId, Membership, Raft, ServerState};
use thiserror::Error;
use tokio::sync::watch;

use crate::clock::{Clock, TickSwitch};
use crate::compact;
use crate::disk::Disk;
use crate::election;
use crate::formation;
use crate::identity::{self, Identities};
use crate::leadership::{self, Leadership};
use crate::machine::{At, Machine, StateMachine};
use crate::network::Network;
use crate::options::{Options, StartError, Voters};
use crate::serve::Receiving;
use crate::silence::Silence;
use crate::store::{Command, Peer, Reply, Store, TypeConfig};
use crate::tasks::{QuorumTask, Tasks};
use crate::transport::Transport;

/// Why a proposal failed, or why its outcome is unknown.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum ProposeError {
    /// This node is not the leader, or is not ready yet. Nothing was changed.
    #[error("this node is not the leader of the metadata quorum{}", leader.map_or_else(String::new, |leader| format!(": the leader is node {leader}")))]
    NotLeader {
        /// The id of the current leader, if it is known.
        leader: Option<u64>,
    },
    /// This node lost its leadership before a majority stored the command. The next leader may still commit it.
    #[error("this node lost leadership of the metadata quorum during the request: the change may still be applied")]
    Deposed {
        /// The id of the new leader, if it is known.
        leader: Option<u64>,
    },
    /// No majority stored the command in time. It may still be committed.
    #[error("no majority of the metadata quorum responded within {} ms: the change may still be applied", within.as_millis())]
    TimedOut {
        /// The timeout that expired.
        within: Duration,
    },
    /// The disk has no space for the command. Nothing was changed.
    #[error("no disk space for the metadata log, so nothing was changed: {why}. Free some space and retry")]
    NoDiskSpace {
        /// The file system's error message.
        why: String,
    },
    /// The disk became full after the command was accepted. It may still be committed when space is available.
    #[error("no disk space for the metadata log: {why}. The change may still be applied when space is available")]
    WaitsForDiskSpace {
        /// The file system's error message.
        why: String,
    },
    /// The command exceeds [`COMMAND_MAX`]. Nothing was changed.
    #[error("a change of {bytes} bytes is larger than {limit}: split it into several requests")]
    TooLarge {
        /// The size of the command.
        bytes: usize,
        /// The largest size that is accepted, in bytes.
        limit: usize,
    },
    /// This node has left the quorum, because a write failed or the node was shut down.
    #[error("this node no longer participates in the metadata quorum: {0}")]
    Fatal(String),
}

/// The size limit of a command, in bytes. A command is JSON that is escaped again inside a JSON message, so it can grow
/// several times, and must still fit into [`MESSAGE_MAX`](crate::MESSAGE_MAX).
pub const COMMAND_MAX: usize = 10 << 20;

/// A running node of the quorum. Clones are handles to the same node.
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
    /// The incomplete snapshot that this node is receiving from the leader.
    pub(crate) receiving: tokio::sync::Mutex<Option<Receiving>>,
    pub(crate) download: crate::download::Download,
    /// Held during a membership change, so that only one runs at a time.
    pub(crate) changing: Arc<tokio::sync::Mutex<()>>,
    /// Held while this node handles a vote request, so that it starts no election against that candidate meanwhile.
    pub(crate) voting: tokio::sync::Mutex<()>,
    /// Whether this node has resigned as the leader, and is waiting for a successor.
    pub(crate) resigning: watch::Sender<bool>,
    pub(crate) silence: Arc<Silence>,
    /// A description of what shows that a quorum has existed before. It matters only while the log is empty.
    pub(crate) evidence: parking_lot::Mutex<Option<String>>,
    pub(crate) clock: Clock,
}

impl<M: Machine> Inner<M> {
    /// Whether this node is the leader and also a voter. openraft accepts membership changes from a leader that was
    /// just removed from the voters, but does not handle them correctly.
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

    /// The latest membership in the log, whether or not it is committed.
    pub(crate) fn effective(&self) -> Membership<u64, Peer> {
        self.raft.metrics().borrow().membership_config.membership().clone()
    }
}

/// Checks that the log and the snapshot, whose last entry is `kept`, together hold every committed entry. Otherwise
/// openraft would wait forever for the missing entries.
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
    /// Opens the files on `disk`, which usually comes from [`Options::open_disk`], and joins the quorum on the current
    /// tokio runtime. Nothing may block that runtime, because the followers replace a leader whose heartbeats are late.
    ///
    /// # Errors
    /// The files cannot be read, or belong to another node or cluster. Nothing on the disk has been changed then.
    pub async fn start(
        disk: Arc<dyn Disk>,
        options: Options,
        machine: M,
        transport: Arc<dyn Transport>,
    ) -> Result<Quorum<M>, StartError> {
        let config = options.config()?;
        identity::check_options(&options)?;
        let identities = Identities::load(&disk, &options)?;
        let store = Store::open(&disk)?;
        let io = |error| StartError::Io { path: PathBuf::from(disk.name()), error };
        let machine = StateMachine::open(Arc::clone(&disk), machine, Arc::clone(store.space())).map_err(io)?;
        let kept = machine.snapshot_status().borrow().upto;
        check_log(&disk, &store, kept)?;
        store.purge_only_after_snapshot(machine.snapshot_status());
        let membership = store.last_membership().unwrap_or_else(|| machine.membership());
        store.require_reelection(options.id, &membership);
        identity::check_voters(&options, identities.as_ref(), &membership)?;
        let identities = match identities {
            Some(identities) => identities,
            None if !store.is_fresh() => return Err(StartError::NoIdentity { path: PathBuf::from(disk.name()) }),
            None => Identities::create(&disk, &options)?,
        };
        if store.last().or(kept).is_some() {
            identities.join(identities.generation()).map_err(io)?;
        }
        let identities = Arc::new(identities);
        let network = Network::new(&options, &identities, transport);
        let fatal = |error: &dyn std::fmt::Display| StartError::Raft { error: error.to_string() };
        let config = Config { enable_elect: membership.voter_ids().eq([options.id]), ..config };
        let tick_switch = TickSwitch::new();
        let clock = tick_switch.clock();
        let raft = Raft::new(options.id, Arc::new(config), network.clone(), store.clone(), machine.clone());
        let raft = clock.clone().drive(raft).await.map_err(|error| fatal(&error))?;
        let (own, metrics) = (identities.own(), raft.metrics());
        network.set_named_at(move || identity::named_at(&metrics.borrow().membership_config, own));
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
        let tracker = leadership::Tracker::new(&options, network.clone(), Arc::clone(&silence), resigning.subscribe());
        let watched = leadership::watch(&raft, tracker, tick_switch, &tasks);
        let evidence = parking_lot::Mutex::new(options.evidence.clone());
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
            voting: tokio::sync::Mutex::default(),
            resigning,
            silence,
            evidence,
            clock,
        };
        let inner = Arc::new(inner);
        leadership::maintain_membership(&inner);
        leadership::step_down_on_unreadable_commands(&inner);
        leadership::resign_when_deposed(&inner);
        election::watch(&inner);
        formation::watch(&inner, membership);
        compact::watch(&inner);
        Ok(Quorum { inner })
    }

    /// Returns true when a task of this kind has panicked, and false when the node has shut down without such a panic.
    pub fn has_failed(&self, task: QuorumTask) -> impl Future<Output = bool> + Send + use<M> {
        self.inner.tasks.has_failed(task)
    }

    /// Proposes a command, and waits until this node has applied it. Only a [ready](Leadership::ready) leader accepts
    /// commands.
    pub async fn propose(&self, command: Command) -> Result<Reply, ProposeError> {
        let bytes = command.0.len();
        if bytes > COMMAND_MAX {
            return Err(ProposeError::TooLarge { bytes, limit: COMMAND_MAX });
        }
        let leadership = *self.inner.leadership.borrow();
        if let Err(fatal) = &self.inner.raft.metrics().borrow().running_state {
            return Err(ProposeError::Fatal(fatal.to_string()));
        }
        let mut shortage = self.inner.store.space().shortage();
        if let Some(why) = shortage.borrow_and_update().clone() {
            return Err(ProposeError::NoDiskSpace { why });
        }
        if !leadership.ready {
            return Err(ProposeError::NotLeader { leader: leadership.leader });
        }
        // Only a single voter reserves disk space first. In a larger quorum, another voter takes over from a leader
        // with a full disk.
        if self.inner.is_alone()
            && let Err(error) = self.inner.store.reserve(bytes).await
        {
            return Err(ProposeError::NoDiskSpace { why: error.to_string() });
        }
        let within = self.inner.options.request_timeout;
        let written = tokio::time::timeout(within, self.inner.raft.client_write(command));
        let written = tokio::select! {
            biased;
            written = written => written,
            Ok(why) = shortage.wait_for(Option::is_some) => {
                return Err(ProposeError::WaitsForDiskSpace { why: why.clone().unwrap_or_default() });
            }
        };
        match written {
            Ok(Ok(written)) => Ok(written.data),
            // openraft returns this error if it never appended the entry, but also if a new leader overwrote the entry
            // in this node's log. A third node may still have the entry, so the outcome is unknown.
            Ok(Err(RaftError::APIError(ClientWriteError::ForwardToLeader(to)))) => {
                Err(ProposeError::Deposed { leader: to.leader_id.filter(|leader| *leader != self.inner.options.id) })
            }
            Ok(Err(error)) => Err(ProposeError::Fatal(error.to_string())),
            Err(_) => Err(ProposeError::TimedOut { within }),
        }
    }

    /// Like [`Quorum::propose`], but blocks the calling thread, which must not belong to the quorum's runtime.
    pub fn propose_blocking(&self, command: Command) -> Result<Reply, ProposeError> {
        let (sender, receiver) = std::sync::mpsc::sync_channel(1);
        let quorum = self.clone();
        // The send fails only if the caller has stopped waiting.
        self.inner.runtime.spawn(async move { drop(sender.send(quorum.propose(command).await)) });
        receiver.recv().unwrap_or_else(|_| Err(ProposeError::Fatal("its runtime has stopped".to_owned())))
    }

    /// Whether this node's log is empty, because it is waiting for the quorum to form, or to be added to it.
    pub fn is_empty(&self) -> bool {
        self.inner.store.last().is_none()
    }

    /// Why this node has left the quorum although its files are intact, if it has: its metadata conflicts with that of
    /// the other voters.
    pub fn halted(&self) -> Option<String> {
        self.inner.identities.halted().borrow().clone()
    }

    /// Watches which node is the leader, and whether this node is ready to accept commands.
    pub fn leadership(&self) -> watch::Receiver<Leadership> {
        self.inner.leadership.clone()
    }

    /// Confirms with a majority of the voters that this node is still the leader. If this returns true, the node has
    /// applied everything that was committed before the call.
    pub async fn is_confirmed(&self) -> bool {
        let confirmed = tokio::time::timeout(self.inner.options.request_timeout, self.inner.raft.ensure_linearizable());
        matches!(confirmed.await, Ok(Ok(_)))
    }

    /// Runs a closure on the application's state machine. No command is applied meanwhile.
    pub fn read<T>(&self, inspect: impl FnOnce(&M) -> T) -> T {
        self.inner.machine.read(inspect)
    }

    /// Watches the last entry that this node has applied. The value changes only after [`Quorum::read`] can see that
    /// entry's effect.
    pub fn applied(&self) -> watch::Receiver<At> {
        self.inner.machine.applied()
    }

    /// Handles a request that another node has sent through its [`Transport`], and returns the response. The bytes are
    /// not trusted: a malformed request gets an error response.
    pub async fn handle(&self, request: Bytes) -> Bytes {
        crate::serve::handle(&self.inner, request).await
    }

    /// Stops waiting for this leader's heartbeats. The application calls this when its connection to the leader has
    /// closed, and the leader's port refuses a new one. An election starts as soon as a majority has lost the leader.
    pub fn leader_connection_lost(&self, leader: u64) {
        self.inner.silence.end_backoff();
        self.inner.silence.expire(leader);
    }

    /// Steps down as the leader if there is another voter, and returns whether it did. The node still votes, and
    /// resumes as the leader if no other is elected. Waits neither for the disk nor for the election.
    pub fn resign(&self) -> bool {
        leadership::resign(&self.inner)
    }

    /// Why this node has left the quorum, unless it is running or was shut down on purpose. The reason is available
    /// before the channel of [`Quorum::leadership`] closes.
    pub fn failure(&self) -> Option<String> {
        let metrics = self.inner.raft.metrics();
        let is_gone = metrics.has_changed().is_err();
        let why = match metrics.borrow().running_state.clone() {
            Err(Fatal::Stopped) => self.halted(),
            Err(fatal) => Some(fatal.to_string()),
            // After a panic, openraft's task closes the metrics channel without storing an error.
            Ok(()) => is_gone.then(|| "it panicked".to_owned()),
        };
        why.filter(|_| !self.inner.store.space().is_closed())
    }

    /// Leaves the quorum, and completes the pending writes. Writes that are waiting for disk space fail.
    pub async fn shutdown(&self) {
        self.inner.store.space().close();
        if let Err(error) = self.inner.raft.shutdown().await {
            tracing::warn!(%error, "the metadata quorum did not shut down cleanly");
        }
        self.inner.machine.close().await;
    }
}
