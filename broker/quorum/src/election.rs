//! Decides when this voter starts an election, and handles the vote requests of other candidates.
//!
//! One loop starts the elections, whether the leader has timed out, resigned or exited: `silence` tracks all three.
//! A voter first runs a pre-vote: it polls the other voters, and becomes a candidate only if a majority has no leader
//! either. Without that, a voter that was paused, partitioned or disconnected would depose a healthy leader with its
//! higher term. So openraft's own election timer is enabled only for a single voter.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use openraft::error::RaftError;
use openraft::raft::{VoteRequest, VoteResponse};
use openraft::{ServerState, Snapshot, SnapshotMeta};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use tokio::task::JoinSet;

use crate::machine::Machine;
use crate::node::Inner;
use crate::silence::Wakeup;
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
    let mut rng = SmallRng::seed_from_u64(inner.options.election_seed);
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
                Duration::ZERO if may_lead(&node) => timeout.mul_f64(backoff_factor * rng.random_range(0.01..0.12)),
                Duration::ZERO => timeout / 2,
                // The task sleeps in short steps, because it detects a pause of this process only when it wakes up.
                left => left.min(timeout / 5),
            };
            drop(node);
            if silence.sleep(pause).await == Wakeup::LeaderLost {
                backoff_factor = 1.0;
                continue;
            }
            let Some(node) = inner.upgrade() else { return };
            let is_due = || silence.left().is_zero() && may_lead(&node) && node.voting.try_lock().is_ok();
            // `is_due` is checked again, because a heartbeat or a vote request may arrive during the pre-vote.
            if is_due() && wins_pre_vote(&node).await && is_due() {
                silence.wait(timeout.mul_f64(backoff_factor * rng.random_range(0.1..0.4)));
                backoff_factor = (backoff_factor * 1.5).min(4.0);
                if node.raft.trigger().elect().await.is_err() {
                    return;
                }
            }
        }
    });
}

/// Handles a candidate's vote request. After granting it, this voter gives the candidate time to win.
pub(crate) async fn vote<M: Machine>(
    node: &Inner<M>,
    request: VoteRequest<u64>,
) -> Result<VoteResponse<u64>, RaftError<u64>> {
    let _voting = node.voting.lock().await;
    let followed = node.raft.metrics().borrow().vote;
    if node.silence.has_lost(followed) {
        // openraft rejects every candidate until the lost leader's lease expires, and has no call that ends a lease.
        // But it adopts the higher term that comes with a snapshot, and ignores the snapshot itself if it is empty.
        // This grants nothing: the vote below still compares the logs.
        let empty = Snapshot { meta: SnapshotMeta::default(), snapshot: Box::default() };
        node.raft.install_full_snapshot(request.vote, empty).await?;
    }
    let response = node.raft.vote(request).await?;
    if response.vote_granted {
        node.silence.wait(node.options.election_timeout / 3);
    }
    Ok(response)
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
    let poll_interval = node.options.election_timeout / 20;
    let (mut requests, last) = (JoinSet::new(), node.store.last());
    for id in membership.voter_ids().filter(|id| *id != node.options.id) {
        let Some(peer) = membership.get_node(&id) else { continue };
        let (network, target) = (node.network.clone(), Target { id, address: node.network.address(id, peer) });
        let (known, generation) = (node.identities.directory_of(id, peer.directory), node.identities.generation());
        requests.spawn(async move {
            // A voter that has lost its directory would not vote, and the election would only raise the term.
            let may_vote = |hello: &Hello| known.map_or(hello.last.is_some(), |known| known == hello.directory);
            let is_peer = |hello: &Hello| hello.last.is_none() || hello.generation == generation;
            loop {
                let hello = network.hello(target.clone()).await.ok()?;
                if !hello.is_led {
                    return (hello.last <= last && may_vote(&hello) && is_peer(&hello)).then_some(id);
                }
                // The voter may notice the loss a moment later. The next pre-vote would be too late for that, because
                // this one may wait for the failed leader's response until it times out.
                tokio::time::sleep(poll_interval).await;
            }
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
