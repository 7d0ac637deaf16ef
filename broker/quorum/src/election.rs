//! Decides when this voter starts an election.
//!
//! A voter first runs a pre-vote: it polls the other voters, and becomes a candidate only if a majority has no leader
//! either. Without that, a voter that was paused or partitioned would return with a higher term, and depose a healthy
//! leader. So openraft's own election timer is enabled only for a single voter.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use openraft::ServerState;
use tokio::task::JoinSet;

use crate::machine::Machine;
use crate::node::Inner;
use crate::tasks::QuorumTask;
use crate::transport::Target;
use crate::wire::Hello;

/// Whether this node is the leader, or receives heartbeats from one.
pub(crate) fn is_led<M: Machine>(inner: &Inner<M>) -> bool {
    inner.leadership.borrow().leader == Some(inner.options.id) || inner.silence.is_led()
}

/// Spawns the task that starts an election whenever this node has no leader. It runs until the node shuts down.
pub(crate) fn watch<M: Machine>(inner: &Arc<Inner<M>>) {
    let (tasks, timeout) = (inner.tasks.clone(), inner.options.election_timeout);
    let silence = Arc::clone(&inner.silence);
    let (inner, mut clock) = (Arc::downgrade(inner), inner.clock.clone());
    tasks.spawn(QuorumTask::Upkeep, async move {
        let mut backoff_factor = 1.0_f64;
        loop {
            clock.ticks().await;
            let Some(node) = inner.upgrade() else { return };
            if node.raft.metrics().borrow().running_state.is_err() {
                return;
            }
            if silence.is_led() {
                backoff_factor = 1.0;
            }
            // The pause is random, so that voters that lose their leader at the same time do not split the vote.
            let pause = match silence.left() {
                Duration::ZERO if may_lead(&node) => timeout.mul_f64(backoff_factor * rand::random_range(0.01..0.12)),
                Duration::ZERO => timeout / 2,
                // The task sleeps in short steps, because it detects a pause of this process only when it wakes up.
                left => left.min(timeout / 5),
            };
            drop(node);
            silence.sleep(pause).await;
            let Some(node) = inner.upgrade() else { return };
            let is_due = || silence.left().is_zero() && may_lead(&node);
            // `is_due` is checked again, because a heartbeat may arrive during the pre-vote.
            if is_due() && wins_pre_vote(&node).await && is_due() {
                silence.wait(timeout.mul_f64(backoff_factor * rand::random_range(0.1..0.4)));
                backoff_factor = (backoff_factor * 1.5).min(4.0);
                if node.raft.trigger().elect().await.is_err() {
                    return;
                }
            }
        }
    });
}

fn may_lead<M: Machine>(node: &Inner<M>) -> bool {
    let metrics = node.raft.metrics();
    let metrics = metrics.borrow();
    metrics.state != ServerState::Leader
        && metrics.membership_config.voter_ids().any(|id| id == node.options.id)
        && node.store.space().shortage().borrow().is_none()
        && node.machine.read(M::has_read_all)
}

/// The pre-vote. Returns whether a majority of the voters has no leader, and has no log that is ahead of this node's.
async fn wins_pre_vote<M: Machine>(node: &Arc<Inner<M>>) -> bool {
    let membership = node.effective();
    let mut agreed = BTreeSet::from([node.options.id]);
    let is_enough = |agreed: &BTreeSet<u64>| {
        let majority = |voters: &BTreeSet<u64>| 2 * voters.intersection(agreed).count() > voters.len();
        membership.get_joint_config().iter().all(majority)
    };
    let (mut requests, last) = (JoinSet::new(), node.store.last());
    for id in membership.voter_ids().filter(|id| *id != node.options.id) {
        let Some(peer) = membership.get_node(&id) else { continue };
        let (network, target) = (node.network.clone(), Target { id, address: node.network.address(id, peer) });
        let (known, generation) = (node.identities.directory_of(id, peer.directory), node.identities.generation());
        requests.spawn(async move {
            // A voter that has lost its directory would not vote, and the election would only raise the term.
            let may_vote = |hello: &Hello| known.map_or(hello.last.is_some(), |known| known == hello.directory);
            let is_peer = |hello: &Hello| hello.last.is_none() || hello.generation == generation;
            let agrees = |hello: Hello| !hello.is_led && hello.last <= last && may_vote(&hello) && is_peer(&hello);
            network.hello(target).await.is_ok_and(agrees).then_some(id)
        });
    }
    let responses = async {
        while !is_enough(&agreed) {
            match requests.join_next().await {
                Some(response) => agreed.extend(response.ok().flatten()),
                None => return false,
            }
        }
        true
    };
    tokio::time::timeout(node.options.election_timeout / 2, responses).await.unwrap_or(false)
}
