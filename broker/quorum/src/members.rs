//! The members of the quorum, their replication status, and membership changes, of which one runs at a time.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use openraft::error::{ChangeMembershipError, ClientWriteError, RaftError};
use openraft::{ChangeMembers, Raft, RaftMetrics};
use thiserror::Error;

use crate::directory::DirectoryId;
use crate::leadership::{Changed, outcome};
use crate::machine::Machine;
use crate::network::OTHER_GENERATION;
use crate::node::Quorum;
use crate::options::Voters;
use crate::store::{Peer, TypeConfig};
use crate::transport::Target;

/// Why a membership change failed, or why its outcome is unknown.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum MembershipError {
    /// This node is not the leader.
    #[error("this node is not the leader of the metadata quorum")]
    NotLeader {
        /// The id of the current leader, if it is known.
        leader: Option<u64>,
    },
    /// No majority stored the change in time. It may still be committed.
    #[error("no majority of the metadata quorum responded within {} ms: the change may still be applied", within.as_millis())]
    TimedOut {
        /// The timeout that expired.
        within: Duration,
    },
    /// The node was added as a learner, but its log lags too far behind for it to become a voter.
    #[error(
        "node {id} is not a voter yet: it did not catch up with the metadata log within {} ms{}. Check its log and \
         retry: replication resumes where it stopped",
        within.as_millis(),
        why.as_ref().map_or_else(String::new, |why| format!(" ({why})"))
    )]
    Behind {
        /// The learner's node id.
        id: u64,
        /// How long the leader waited for the learner to catch up.
        within: Duration,
        /// The error of the last exchange, if the learner rejected a request or sent an invalid response.
        why: Option<String>,
    },
    /// Another membership change is in progress.
    #[error("another voter change is in progress: retry later")]
    Busy,
    /// The node to add is already a voter.
    #[error("node {id} is already a member of the quorum, at {address}")]
    AlreadyVoter {
        /// The voter's node id.
        id: u64,
        /// The voter's current address.
        address: String,
    },
    /// The node is not a member of the quorum.
    #[error("node {id} is not a member of the quorum")]
    Unknown {
        /// The requested node id.
        id: u64,
    },
    /// The only voter cannot be removed.
    #[error("node {id} is the only voter: add another one first")]
    LastVoter {
        /// The voter's node id.
        id: u64,
    },
    /// No majority of the remaining voters follows the leader. The removal could not be committed, and would block all
    /// later changes.
    #[error(
        "node {id} is still needed: no majority of the remaining voters, {left:?}, follows the leader. Start them, \
         or first remove those that are permanently lost"
    )]
    TooFewLeft {
        /// The id of the voter to remove.
        id: u64,
        /// The ids of the voters that would remain.
        left: Vec<u64>,
    },
    /// The node to add is unreachable, has another identity than the requested one, or belongs to another quorum.
    #[error("the node at {address} cannot be added: {why}")]
    CannotAdd {
        /// The requested address.
        address: String,
        /// A description of the failure or the mismatch.
        why: String,
    },
    /// The disk has no space for the change. Nothing was changed.
    #[error("no disk space for the metadata log, so nothing was changed: {why}. Free some space and retry")]
    NoDiskSpace {
        /// The file system's error message.
        why: String,
    },
    /// This node has left the quorum, because a write failed or the node was shut down.
    #[error("this node no longer participates in the metadata quorum: {0}")]
    Fatal(String),
}

/// A member of the quorum, according to the latest membership in the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Member {
    /// The `host:port` of the member's controller listener.
    pub address: String,
    /// The id of the member's quorum directory, if it is known.
    pub directory: Option<DirectoryId>,
    /// True for a voter, and false for a learner.
    pub voter: bool,
}

/// The replication status of a member. Only the leader knows all of it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberStatus {
    /// The member's address, directory id and role.
    pub member: Member,
    /// The index of the last entry that is known to be on the member's disk; `None` if this node is not the leader.
    pub matched: Option<u64>,
    /// The time since the member last responded to this leader; `None` for the leader itself, and if it never
    /// responded.
    pub since_contact: Option<Duration>,
    /// The error of the last exchange, if the member rejected a request or sent an invalid response, as after the loss
    /// of its directory.
    pub last_error: Option<String>,
    /// The newest version of the command format that the member can read; `None` until it has responded to this node.
    pub reads: Option<u16>,
}

/// The state of the quorum, for `DescribeQuorum`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Status {
    /// The id of the current leader, if it is known.
    pub leader: Option<u64>,
    /// The current Raft term.
    pub term: u64,
    /// The index of the last entry that this node has applied. All entries up to it are committed.
    pub high_watermark: u64,
    /// Whether the membership is a joint configuration, in which a commit needs majorities of both the old and the new
    /// voters.
    pub changing: bool,
    /// The voters and learners, by node id.
    pub members: BTreeMap<u64, MemberStatus>,
}

impl<M: Machine> Quorum<M> {
    /// The voters and learners in this node's latest membership, by node id.
    pub fn members(&self) -> BTreeMap<u64, Member> {
        let membership = self.inner.effective();
        let voters: Vec<u64> = membership.voter_ids().collect();
        let member = |(id, peer): (&u64, &Peer)| {
            let (address, directory) = (self.inner.network.address(*id, peer), peer.directory);
            (*id, Member { address, directory, voter: voters.contains(id) })
        };
        membership.nodes().map(member).collect()
    }

    /// The index of the last entry in this node's log, committed or not.
    pub fn last_index(&self) -> Option<u64> {
        self.inner.raft.metrics().borrow().last_log_index
    }

    /// The node that this node voted for in the current term.
    pub fn vote(&self) -> Option<u64> {
        self.inner.raft.metrics().borrow().vote.leader_id().voted_for()
    }

    /// The state of the quorum. Only the leader knows the replication progress of the other members.
    pub fn status(&self) -> Status {
        let leadership = *self.inner.leadership.borrow();
        let metrics = self.inner.raft.metrics().borrow().clone();
        let replication = metrics.replication.unwrap_or_default();
        let leads = !replication.is_empty();
        let status = |(id, member)| {
            let matched = replication.get(&id).copied().flatten().map(|id| id.index);
            let since_contact = self.inner.network.since_contact(id).filter(|_| leads && id != self.inner.options.id);
            let last_error = self.inner.network.last_error(id);
            let own = (id == self.inner.options.id).then_some(self.inner.options.reads);
            let reads = own.or_else(|| self.inner.network.reads(id));
            (id, MemberStatus { member, matched, since_contact, last_error, reads })
        };
        Status {
            leader: leadership.leader,
            term: leadership.term,
            changing: metrics.membership_config.membership().get_joint_config().len() > 1,
            high_watermark: self.inner.machine.applied().borrow().index,
            members: self.members().into_iter().map(status).collect(),
        }
    }

    /// Verifies the identity of the node at `address`, adds it as a learner, and waits until it has nearly caught up. A
    /// repeated call for the same learner only verifies and waits again.
    pub async fn add_learner(
        &self,
        id: u64,
        address: &str,
        directory: Option<DirectoryId>,
    ) -> Result<(), MembershipError> {
        let address = address.to_owned();
        let cannot_add = |why: String| MembershipError::CannotAdd { address: address.clone(), why };
        let known = self.members().remove(&id);
        if let Some(known) = known.as_ref().filter(|known| known.voter) {
            return Err(MembershipError::AlreadyVoter { id, address: known.address.clone() });
        }
        let hello = self.inner.network.hello(Target { id, address: address.clone() }).await.map_err(cannot_add)?;
        if directory.is_some_and(|directory| directory != hello.directory) {
            return Err(cannot_add(format!("its directory is {}", hello.directory)));
        }
        if hello.last.is_some() && hello.generation != self.inner.identities.generation() {
            return Err(cannot_add(OTHER_GENERATION.to_owned()));
        }
        // A node that was removed from this quorum may list voters that were removed later, so unknown voters are
        // accepted if it lists this leader too. A node that lists only itself is a separate single-voter quorum.
        let is_unknown = |voter: &u64| *voter != id && !self.members().contains_key(voter);
        let knows_us = hello.voters.contains(&self.inner.options.id);
        let elsewhere = (hello.voters.iter().any(is_unknown) && !knows_us) || hello.voters.iter().eq([&id]);
        if elsewhere && !hello.voters.is_empty() {
            return Err(cannot_add(format!("it belongs to a different quorum, of nodes {:?}", hello.voters)));
        }
        let peer = Peer { address, directory: Some(hello.directory) };
        let is_same = |known: &Member| known.address == peer.address && known.directory == peer.directory;
        // An unchanged learner is not added again, because each membership change restarts openraft's snapshot
        // transfers.
        if !known.as_ref().is_some_and(is_same) {
            // The learner has a new disk or address. It is removed first, or the membership would keep the former one.
            if known.is_some() {
                self.remove_learner(id).await?;
            }
            self.run_change(move |raft| async move { raft.add_learner(id, peer, false).await }).await?;
        }
        self.wait_until_caught_up(id).await
    }

    /// Waits until a learner has nearly all of the log. It may never catch up, so this wait does not block other
    /// membership changes.
    async fn wait_until_caught_up(&self, id: u64) -> Result<(), MembershipError> {
        let options = &self.inner.options;
        let (within, missing) = (options.request_timeout, options.snapshot_entries + options.kept_entries);
        let is_near = |now: &RaftMetrics<u64, Peer>| {
            // This node is no longer the leader. The caller's next membership change reports that.
            let Some(replication) = &now.replication else { return true };
            // The learner must have stored at least one entry. Otherwise it may be broken, and as a voter it could
            // block commits.
            let matched = replication.get(&id).copied().flatten();
            matched.is_some_and(|matched| matched.index + missing >= now.last_log_index.unwrap_or_default())
        };
        let mut metrics = self.inner.raft.metrics();
        let is_near = tokio::time::timeout(within, metrics.wait_for(is_near)).await.is_ok();
        let behind = || MembershipError::Behind { id, within, why: self.inner.network.last_error(id) };
        if is_near { Ok(()) } else { Err(behind()) }
    }

    /// Promotes a learner to a voter.
    pub async fn promote(&self, id: u64) -> Result<(), MembershipError> {
        match self.members().get(&id) {
            None => Err(MembershipError::Unknown { id }),
            Some(member) if member.voter => Ok(()),
            Some(_) => {
                let change = ChangeMembers::AddVoterIds([id].into());
                self.run_change(|raft| async move { raft.change_membership(change, false).await }).await
            }
        }
    }

    /// Whether this node was started as the [seed](crate::Options::seeds) of a new quorum, and has not added the other
    /// founders yet.
    pub fn is_seeding(&self) -> bool {
        self.inner.identities.seeds()
    }

    /// On the seed, adds the other founders as voters. They are promoted in one change, because another leader would
    /// not add the rest.
    pub async fn add_founders(&self) -> Result<(), MembershipError> {
        if let Voters::Founding(founders) = &self.inner.options.voters
            && self.is_seeding()
            && self.inner.is_alone()
        {
            for (id, address) in founders.iter().filter(|(id, _)| **id != self.inner.options.id) {
                self.add_learner(*id, address, None).await?;
            }
            let change = ChangeMembers::AddVoterIds(founders.keys().copied().collect());
            self.run_change(|raft| async move { raft.change_membership(change, false).await }).await?;
        }
        self.inner.identities.end_seeding().map_err(|error| MembershipError::Fatal(error.to_string()))
    }

    /// Removes a learner from the quorum. openraft rejects the change if the learner has become a voter meanwhile.
    pub async fn remove_learner(&self, id: u64) -> Result<(), MembershipError> {
        let learner = ChangeMembers::RemoveNodes([id].into());
        self.run_change(|raft| async move { raft.change_membership(learner, false).await }).await
    }

    /// Removes a voter or a learner from the quorum. A leader that removes itself steps down.
    pub async fn remove(&self, id: u64) -> Result<(), MembershipError> {
        let members = self.members();
        let change = match members.get(&id) {
            None => return Err(MembershipError::Unknown { id }),
            Some(member) if !member.voter => ChangeMembers::RemoveNodes([id].into()),
            Some(_) => {
                let left = members.iter().filter(|(other, member)| member.voter && **other != id);
                let left: BTreeSet<u64> = left.map(|(other, _)| *other).collect();
                if left.is_empty() {
                    return Err(MembershipError::LastVoter { id });
                }
                if !self.is_followed_by(&left).await {
                    return Err(MembershipError::TooFewLeft { id, left: left.into_iter().collect() });
                }
                ChangeMembers::RemoveVoters([id].into())
            }
        };
        self.run_change(|raft| async move { raft.change_membership(change, false).await }).await
    }

    /// Waits until a majority of these voters follows this node, and returns false on a timeout. Returns true if this
    /// node is not the leader, because the membership change then reports that error.
    async fn is_followed_by(&self, voters: &BTreeSet<u64>) -> bool {
        let (options, network) = (&self.inner.options, &self.inner.network);
        let followed = async {
            while self.inner.is_leader() && !network.has_majority_of(voters, options.id, options.election_timeout) {
                tokio::time::sleep(options.heartbeat).await;
            }
        };
        tokio::time::timeout(options.request_timeout, followed).await.is_ok()
    }

    /// Runs a membership change in a task of its own, and waits for it for the request timeout. The change continues
    /// after a timeout, because an unfinished one would leave a joint configuration, which needs two majorities.
    async fn run_change<F>(&self, change: impl FnOnce(Raft<TypeConfig>) -> F) -> Result<(), MembershipError>
    where
        F: Future<Output = Changed> + Send + 'static,
    {
        if let Some(why) = self.inner.store.space().shortage().borrow().clone() {
            return Err(MembershipError::NoDiskSpace { why });
        }
        let within = self.inner.options.request_timeout;
        let lock = Arc::clone(&self.inner.changing).lock_owned();
        let one_at_a_time = tokio::time::timeout(within, lock).await.map_err(|_| MembershipError::Busy)?;
        if !self.inner.is_leader() {
            return Err(MembershipError::NotLeader { leader: self.inner.leadership.borrow().leader });
        }
        let raft = self.inner.raft.clone();
        let change = change(raft.clone());
        let changed = self.inner.runtime.spawn(async move {
            let _one_at_a_time = one_at_a_time;
            outcome(&raft, within, change).await
        });
        let result = match tokio::time::timeout(within, changed).await {
            Ok(Ok(result)) => result,
            Ok(Err(error)) => return Err(MembershipError::Fatal(error.to_string())),
            Err(_) => return Err(MembershipError::TimedOut { within }),
        };
        match result {
            Ok(_) => Ok(()),
            Err(RaftError::APIError(ClientWriteError::ForwardToLeader(to))) => {
                Err(MembershipError::NotLeader { leader: to.leader_id })
            }
            Err(RaftError::APIError(ClientWriteError::ChangeMembershipError(error))) => Err(match error {
                ChangeMembershipError::InProgress(_) => MembershipError::Busy,
                ChangeMembershipError::LearnerNotFound(error) => MembershipError::Unknown { id: error.node_id },
                ChangeMembershipError::EmptyMembership(_) => MembershipError::LastVoter { id: self.inner.options.id },
            }),
            Err(RaftError::Fatal(error)) => Err(MembershipError::Fatal(error.to_string())),
        }
    }
}
