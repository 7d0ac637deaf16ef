//! Who leads, and whether that is us and safe to act on.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use openraft::error::{ClientWriteError, Fatal, ForwardToLeader, RaftError};
use openraft::raft::ClientWriteResponse;
use openraft::{ChangeMembers, Raft, RaftMetrics, ServerState};
use tokio::sync::watch;

use crate::clock::Pendulum;
use crate::machine::Machine;
use crate::network::Network;
use crate::node::Inner;
use crate::options::Options;
use crate::silence::Silence;
use crate::store::{Peer, TypeConfig};
use crate::tasks::{QuorumTask, Tasks};
use crate::transport::Target;
use crate::wire::Ask;

/// Who leads the quorum, as this node knows it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Leadership {
    /// The leader; none while one is sought, or where this node leads and has lost touch with the majority.
    pub leader: Option<u64>,
    /// Grows with every election.
    pub term: u64,
    /// This node leads, a majority heard it within the election timeout, and everything committed before its term is applied:
    /// decisions on the applied state are safe.
    pub ready: bool,
}

/// Follows openraft until it ends.
pub(crate) fn watch(
    raft: &Raft<TypeConfig>,
    mut judge: Judge,
    pendulum: Pendulum,
    tasks: &Tasks,
) -> watch::Receiver<Leadership> {
    let (mut metrics, lease, mut resigning) = (raft.metrics(), judge.lease, judge.resigning.clone());
    let first = judge.judge(&metrics.borrow_and_update());
    let (sender, receiver) = watch::channel(first);
    tasks.spawn(QuorumTask::Leadership, async move {
        loop {
            let ticks = pendulum.follow(&metrics.borrow());
            let changed = async {
                tokio::select! {
                    biased;
                    changed = metrics.changed() => changed,
                    Ok(()) = resigning.changed() => Ok(()),
                }
            };
            let changed = if ticks { tokio::time::timeout(lease, changed).await } else { Ok(changed.await) };
            let now = match changed {
                Ok(Ok(())) => judge.judge(&metrics.borrow_and_update()),
                Ok(Err(_)) => Leadership { leader: None, ready: false, ..*sender.borrow() },
                // openraft is stuck, in a write perhaps: what it said last may no longer hold.
                Err(_) => judge.silent(&metrics.borrow()),
            };
            if sender.borrow().ready && !now.ready && !judge.has_lease(&metrics.borrow()) {
                judge.silence.back_off();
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

/// Makes what openraft says into what may be relied on.
pub(crate) struct Judge {
    id: u64,
    lease: Duration,
    /// The term we were first seen to lead, and the last entry then: what is to be applied before we are ready.
    since: Option<(u64, Option<u64>)>,
    network: Network,
    silence: Arc<Silence>,
    resigning: watch::Receiver<bool>,
}

impl Judge {
    pub(crate) fn new(
        options: &Options,
        network: Network,
        silence: Arc<Silence>,
        resigning: watch::Receiver<bool>,
    ) -> Judge {
        Judge { id: options.id, lease: options.election_timeout, since: None, network, silence, resigning }
    }

    fn judge(&mut self, metrics: &RaftMetrics<u64, Peer>) -> Leadership {
        let term = metrics.current_term;
        let ended = metrics.running_state.is_err();
        // A leader that was taken out of the quorum leads on until that is committed, and decides nothing any more.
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

    /// Whether a majority has acknowledged this leader within the election timeout, and it has not released them since.
    fn has_lease(&self, metrics: &RaftMetrics<u64, Peer>) -> bool {
        !*self.resigning.borrow() && self.network.is_heard(self.id, metrics.membership_config.membership(), self.lease)
    }

    /// Nothing was heard of openraft for a lease. Whoever is alone is not deposed meanwhile.
    fn silent(&mut self, metrics: &RaftMetrics<u64, Peer>) -> Leadership {
        if metrics.membership_config.voter_ids().eq([self.id]) {
            return self.judge(metrics);
        }
        Leadership { leader: self.other_leader(metrics), term: metrics.current_term, ready: false }
    }

    /// Another node that leads, as long as it is heard.
    fn other_leader(&self, metrics: &RaftMetrics<u64, Peer>) -> Option<u64> {
        metrics.current_leader.filter(|leader| *leader != self.id && self.silence.is_led())
    }
}

/// As long as the node lives, lets it lead only while it can read what was committed, unless there is nobody else. It votes and
/// keeps the log in any case.
pub(crate) fn leave_to_those_who_follow<M: Machine>(inner: &Arc<Inner<M>>) {
    let (mut metrics, tasks) = (inner.raft.metrics(), inner.tasks.clone());
    let (inner, mut leads) = (Arc::downgrade(inner), true);
    tasks.spawn(QuorumTask::Upkeep, async move {
        while metrics.changed().await.is_ok() {
            let Some(node) = inner.upgrade() else { return };
            let may_lead = node.machine.read(M::follows) || node.is_alone();
            if may_lead != std::mem::replace(&mut leads, may_lead) {
                // A leader that says nothing is given up.
                node.raft.runtime_config().heartbeat(may_lead);
            }
            node.raft.runtime_config().elect(node.is_alone());
        }
    });
}

/// Gives up the lease, stops the heartbeats, and lets the other voters begin an election at once. Those of an earlier release
/// begin after their timeout.
pub(crate) fn resign<M: Machine>(inner: &Arc<Inner<M>>) -> bool {
    let (membership, timeout) = (inner.effective(), inner.options.election_timeout);
    if !inner.leadership.borrow().ready || inner.is_alone() || inner.resigning.send_replace(true) {
        return false;
    }
    inner.raft.runtime_config().heartbeat(false);
    let voters = membership.voter_ids().filter(|id| *id != inner.options.id);
    for (id, peer) in voters.filter_map(|id| Some((id, membership.get_node(&id)?))) {
        let (network, target) = (inner.network.clone(), Target { id, address: inner.network.address(id, peer) });
        inner.runtime.spawn(async move { drop(network.greet(target, Ask::Resign).await) });
    }
    let node = Arc::downgrade(inner);
    inner.runtime.spawn(async move {
        tokio::time::sleep(2 * timeout).await;
        let Some(node) = node.upgrade() else { return };
        node.raft.runtime_config().heartbeat(node.machine.read(M::follows) || node.is_alone());
        node.resigning.send_replace(false);
    });
    true
}

/// Starts an election soon, and again, unless there is another leader by then.
///
/// A voter keeps to its leader for the election timeout, and refuses the others until then; but not once it is a candidate
/// itself. So when all who lost the leader try a few times, one of them finds the others free. The pauses grow: where a vote
/// takes longer than the first ones, candidates would depose each other, and leaders nobody has heard of yet, without end.
pub(crate) fn seek_another<M: Machine>(inner: &Arc<Inner<M>>, lost: u64) {
    if inner.options.id == lost || !inner.machine.read(M::follows) || inner.seeking.swap(true, Ordering::SeqCst) {
        return;
    }
    let (raft, timeout) = (inner.raft.clone(), inner.options.election_timeout);
    let (runtime, inner) = (inner.runtime.clone(), Arc::downgrade(inner));
    runtime.spawn(async move {
        let term = raft.metrics().borrow().current_term;
        let (mut waited, mut patience) = (Duration::ZERO, 1.0);
        while waited < timeout {
            let pause = timeout.mul_f64(patience * rand::random_range(0.02..0.1));
            patience *= 1.5;
            waited += pause;
            tokio::time::sleep(pause).await;
            let metrics = raft.metrics().borrow().clone();
            let found = metrics.current_leader.is_some_and(|leader| leader != lost || metrics.current_term > term);
            if found || raft.trigger().elect().await.is_err() {
                break;
            }
        }
        if let Some(inner) = inner.upgrade() {
            inner.seeking.store(false, Ordering::SeqCst);
        }
    });
}

/// As long as this node leads, brings to its end what an earlier leader left half-way, and writes into the log where the
/// members are and which directories they have: until all know that, a member that lost its directory may be taken for a new one by those who never heard it.
pub(crate) fn tend<M: Machine>(inner: &Arc<Inner<M>>) {
    let (tasks, mut leadership) = (inner.tasks.clone(), inner.leadership.clone());
    let (inner, pause) = (Arc::downgrade(inner), inner.options.heartbeat);
    tasks.spawn(QuorumTask::Upkeep, async move {
        while leadership.wait_for(|now| now.ready).await.is_ok() {
            // The others are heard with the first heartbeats.
            tokio::time::sleep(pause).await;
            let Some(inner) = inner.upgrade() else { return };
            let done = tend_once(&inner).await;
            drop(inner);
            if done && leadership.changed().await.is_err() {
                return;
            }
        }
    });
}

pub(crate) type Changed = Result<ClientWriteResponse<TypeConfig>, RaftError<u64, ClientWriteError<u64, Peer>>>;

/// What a change of the members comes to. openraft never answers one whose leader was deposed and got a snapshot in
/// place of its entry: it is given up so long after the leader was deposed.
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
            let nobody = ForwardToLeader { leader_id: None, leader_node: None };
            Err(RaftError::APIError(ClientWriteError::ForwardToLeader(nobody)))
        }
    }
}

/// Whether there is no more to do.
async fn tend_once<M: Machine>(inner: &Inner<M>) -> bool {
    let _one_at_a_time = inner.changing.lock().await;
    if !inner.is_leader() {
        return false;
    }
    let membership = inner.effective();
    let unlogged = inner.identities.unlogged(&membership, |id, peer| inner.network.address(id, peer));
    let change = if membership.get_joint_config().len() > 1 {
        // Nothing more is asked for than the voters that it was to have.
        ChangeMembers::AddVoterIds(BTreeSet::new())
    } else if unlogged.is_empty() {
        return membership.nodes().all(|(_, peer)| peer.directory.is_some());
    } else {
        ChangeMembers::SetNodes(unlogged)
    };
    // A voter that is being taken out is kept as no learner: if it leads, openraft would let it lead on.
    let change = inner.raft.change_membership(change, false);
    if let Err(error) = outcome(&inner.raft, inner.options.request_timeout, change).await {
        tracing::debug!(%error, "cannot update the membership of the metadata quorum yet");
    }
    false
}
