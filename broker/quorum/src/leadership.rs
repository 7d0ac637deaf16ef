//! Tracks which node is the leader, and whether this node is ready to act as the leader. Also has the leader's
//! resignation, and its upkeep of the membership.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use openraft::error::{ClientWriteError, Fatal, ForwardToLeader, RaftError};
use openraft::raft::ClientWriteResponse;
use openraft::{ChangeMembers, Raft, RaftMetrics, ServerState};
use tokio::sync::watch;

use crate::clock::TickSwitch;
use crate::machine::Machine;
use crate::network::Network;
use crate::node::Inner;
use crate::options::Options;
use crate::silence::Silence;
use crate::store::{Peer, TypeConfig};
use crate::tasks::{QuorumTask, Tasks};
use crate::transport::Target;
use crate::wire::RequestKind;

/// This node's view of the quorum's leader.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Leadership {
    /// The leader's node id. It is `None` during an election, and on a leader that has lost contact with the majority.
    pub leader: Option<u64>,
    /// The Raft term, which increases with every election.
    pub term: u64,
    /// This node is the leader, a majority has acknowledged it within the election timeout, and it has applied
    /// everything that was committed before its term. So it can safely decide on its applied state.
    pub ready: bool,
}

/// Spawns the task that derives the [`Leadership`] from openraft's metrics, until openraft shuts down.
pub(crate) fn watch(
    raft: &Raft<TypeConfig>,
    mut tracker: Tracker,
    tick_switch: TickSwitch,
    tasks: &Tasks,
) -> watch::Receiver<Leadership> {
    let (mut metrics, lease, mut resigning) = (raft.metrics(), tracker.lease, tracker.resigning.clone());
    let first = tracker.evaluate(&metrics.borrow_and_update());
    let (sender, receiver) = watch::channel(first);
    tasks.spawn(QuorumTask::Leadership, async move {
        loop {
            let ticks = tick_switch.follow(&metrics.borrow());
            let changed = async {
                tokio::select! {
                    biased;
                    changed = metrics.changed() => changed,
                    Ok(()) = resigning.changed() => Ok(()),
                }
            };
            let changed = if ticks { tokio::time::timeout(lease, changed).await } else { Ok(changed.await) };
            let now = match changed {
                Ok(Ok(())) => tracker.evaluate(&metrics.borrow_and_update()),
                Ok(Err(_)) => Leadership { leader: None, ready: false, ..*sender.borrow() },
                // openraft has published nothing for a whole lease, perhaps because a write blocks it. Its last metrics
                // may be stale.
                Err(_) => tracker.evaluate_stalled(&metrics.borrow()),
            };
            if sender.borrow().ready && !now.ready && !tracker.has_lease(&metrics.borrow()) {
                tracker.silence.back_off();
            }
            sender.send_if_modified(|known| std::mem::replace(known, now) != now);
            let fatal = metrics.borrow().running_state.clone().err().filter(|fatal| *fatal != Fatal::Stopped);
            if let Some(error) = fatal {
                tracing::error!(%error, "this node no longer participates in the metadata quorum");
                return;
            }
            if sender.is_closed() || metrics.has_changed().is_err() {
                sender.send_if_modified(|known| std::mem::take(&mut known.ready));
                return;
            }
        }
    });
    receiver
}

/// Derives the [`Leadership`] from openraft's metrics, the leader's lease, and the time since the last heartbeat.
pub(crate) struct Tracker {
    id: u64,
    lease: Duration,
    /// The term in which this node became the leader, and its last log index at that time. The node is ready once it
    /// has applied that index.
    since: Option<(u64, Option<u64>)>,
    network: Network,
    silence: Arc<Silence>,
    resigning: watch::Receiver<bool>,
}

impl Tracker {
    pub(crate) fn new(
        options: &Options,
        network: Network,
        silence: Arc<Silence>,
        resigning: watch::Receiver<bool>,
    ) -> Tracker {
        Tracker { id: options.id, lease: options.election_timeout, since: None, network, silence, resigning }
    }

    fn evaluate(&mut self, metrics: &RaftMetrics<u64, Peer>) -> Leadership {
        let term = metrics.current_term;
        let ended = metrics.running_state.is_err();
        // A leader that was removed from the voters stays openraft's leader until the removal is committed, but must
        // not decide anything.
        let votes = metrics.membership_config.voter_ids().any(|id| id == self.id);
        if metrics.state != ServerState::Leader || ended || !votes {
            self.since = None;
            let leader = self.other_leader(metrics).filter(|_| !ended);
            return Leadership { leader, term, ready: false };
        }
        if self.since.is_none_or(|(since, _)| since != term) {
            self.since = Some((term, metrics.last_log_index));
        }
        if !self.has_lease(metrics) {
            return Leadership { leader: None, term, ready: false };
        }
        let first = self.since.and_then(|(_, last)| last);
        let applied = metrics.last_applied;
        let ready = applied.is_some_and(|id| id.leader_id.term == term && Some(id.index) >= first);
        Leadership { leader: Some(self.id), term, ready }
    }

    /// Whether a majority has acknowledged this leader within the election timeout, and the leader has not resigned
    /// since.
    fn has_lease(&self, metrics: &RaftMetrics<u64, Peer>) -> bool {
        !*self.resigning.borrow()
            && self.network.has_majority(self.id, metrics.membership_config.membership(), self.lease)
    }

    /// The leadership after openraft has published no metrics for a whole lease. Only a single voter stays the leader,
    /// because no other node can have replaced it.
    fn evaluate_stalled(&mut self, metrics: &RaftMetrics<u64, Peer>) -> Leadership {
        if metrics.membership_config.voter_ids().eq([self.id]) {
            return self.evaluate(metrics);
        }
        Leadership { leader: self.other_leader(metrics), term: metrics.current_term, ready: false }
    }

    /// The leader's id, if it is another node whose heartbeats have not timed out.
    fn other_leader(&self, metrics: &RaftMetrics<u64, Peer>) -> Option<u64> {
        metrics.current_leader.filter(|leader| *leader != self.id && self.silence.is_led())
    }
}

/// Spawns the task that stops this node's heartbeats while it cannot read a committed command, so that another voter
/// takes over. A single voter stays the leader. In either case, the node still votes and stores the log.
pub(crate) fn step_down_on_unreadable_commands<M: Machine>(inner: &Arc<Inner<M>>) {
    let (mut metrics, tasks) = (inner.raft.metrics(), inner.tasks.clone());
    let (inner, mut leads) = (Arc::downgrade(inner), true);
    tasks.spawn(QuorumTask::Upkeep, async move {
        while metrics.changed().await.is_ok() {
            let Some(node) = inner.upgrade() else { return };
            let may_lead = node.machine.read(M::has_read_all) || node.is_alone();
            if may_lead != std::mem::replace(&mut leads, may_lead) {
                // Without heartbeats, the followers elect another leader.
                node.raft.runtime_config().heartbeat(may_lead);
            }
            node.raft.runtime_config().elect(node.is_alone());
        }
    });
}

/// Steps down: releases the lease, stops the heartbeats, and notifies the other voters, which elect a successor
/// without waiting for the election timeout.
pub(crate) fn resign<M: Machine>(inner: &Arc<Inner<M>>) -> bool {
    let timeout = inner.options.election_timeout;
    if !inner.leadership.borrow().ready || inner.is_alone() || inner.resigning.send_replace(true) {
        return false;
    }
    inner.raft.runtime_config().heartbeat(false);
    send_resignation(inner);
    let node = Arc::downgrade(inner);
    inner.runtime.spawn(async move {
        tokio::time::sleep(2 * timeout).await;
        let Some(node) = node.upgrade() else { return };
        node.raft.runtime_config().heartbeat(node.machine.read(M::has_read_all) || node.is_alone());
        node.resigning.send_replace(false);
    });
    true
}

fn send_resignation<M: Machine>(inner: &Inner<M>) {
    let membership = inner.effective();
    let voters = membership.voter_ids().filter(|id| *id != inner.options.id);
    for (id, peer) in voters.filter_map(|id| Some((id, membership.get_node(&id)?))) {
        let (network, target) = (inner.network.clone(), Target { id, address: inner.network.address(id, peer) });
        inner.runtime.spawn(async move { drop(network.greet(target, RequestKind::Resign).await) });
    }
}

/// Spawns the task that notifies the other voters when a candidate has deposed this leader. That candidate may have no
/// majority, and the followers would then reject every election until this leader's heartbeats time out.
pub(crate) fn resign_when_deposed<M: Machine>(inner: &Arc<Inner<M>>) {
    // Every leader writes an entry, so the log shows even a leadership that was too short to appear in the metrics.
    let last_leader = |node: &Inner<M>| node.store.last().filter(|last| last.index > 0).map(|last| last.leader_id);
    let mut reported = last_leader(inner);
    let mut metrics = inner.raft.server_metrics();
    let weak = Arc::downgrade(inner);
    inner.tasks.spawn(QuorumTask::Upkeep, async move {
        while metrics.changed().await.is_ok() {
            let Some(node) = weak.upgrade() else { return };
            let own_leadership = last_leader(&node).filter(|leader| leader.node_id == node.options.id);
            if own_leadership > reported && !metrics.borrow().vote.committed {
                reported = own_leadership;
                send_resignation(&node);
            }
        }
    });
}

/// Spawns the task that maintains the membership while this node is the leader. It completes a joint configuration that
/// an earlier leader left unfinished, and writes the members' addresses and directory ids to the log. Until the ids are
/// in the log, a node that never had contact with a member cannot detect that this member has lost its directory.
pub(crate) fn maintain_membership<M: Machine>(inner: &Arc<Inner<M>>) {
    let (tasks, mut leadership) = (inner.tasks.clone(), inner.leadership.clone());
    let (inner, pause) = (Arc::downgrade(inner), inner.options.heartbeat);
    tasks.spawn(QuorumTask::Upkeep, async move {
        while leadership.wait_for(|now| now.ready).await.is_ok() {
            // The members' directory ids arrive with their responses to the first heartbeats.
            tokio::time::sleep(pause).await;
            let Some(inner) = inner.upgrade() else { return };
            let done = update_membership(&inner).await;
            drop(inner);
            if done && leadership.changed().await.is_err() {
                return;
            }
        }
    });
}

pub(crate) type Changed = Result<ClientWriteResponse<TypeConfig>, RaftError<u64, ClientWriteError<u64, Peer>>>;

/// Waits for the result of a membership change, but for at most `patience` after this node has lost its leadership.
/// openraft never completes a change whose entry was replaced by the next leader's snapshot.
pub(crate) async fn outcome(
    raft: &Raft<TypeConfig>,
    patience: Duration,
    change: impl Future<Output = Changed>,
) -> Changed {
    let mut metrics = raft.metrics();
    let deposed = async {
        let _ = metrics.wait_for(|now| now.state != ServerState::Leader).await;
        tokio::time::sleep(patience).await;
    };
    tokio::select! {
        biased;
        changed = change => changed,
        () = deposed => {
            let unknown_leader = ForwardToLeader { leader_id: None, leader_node: None };
            Err(RaftError::APIError(ClientWriteError::ForwardToLeader(unknown_leader)))
        }
    }
}

/// Commits at most one pending update of the membership. Returns true if the membership needs no more updates.
async fn update_membership<M: Machine>(inner: &Inner<M>) -> bool {
    let _one_at_a_time = inner.changing.lock().await;
    if !inner.is_leader() {
        return false;
    }
    let membership = inner.effective();
    let unlogged = inner.identities.unlogged(&membership, |id, peer| inner.network.address(id, peer));
    let change = if membership.get_joint_config().len() > 1 {
        // An empty change makes openraft leave the joint configuration for its new set of voters.
        ChangeMembers::AddVoterIds(BTreeSet::new())
    } else if unlogged.is_empty() {
        return membership.nodes().all(|(_, peer)| peer.directory.is_some());
    } else {
        ChangeMembers::SetNodes(unlogged)
    };
    // A removed voter is not retained as a learner. If it is the leader, openraft would otherwise keep it as the
    // leader.
    let change = inner.raft.change_membership(change, false);
    if let Err(error) = outcome(&inner.raft, inner.options.request_timeout, change).await {
        tracing::debug!(%error, "cannot update the membership of the metadata quorum yet");
    }
    false
}
