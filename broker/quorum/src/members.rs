//! Who belongs to the quorum, how far each is, and how that changes: one member at a time.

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

/// Why the membership was not changed, or may not have been.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum MembershipError {
    /// Another node leads, or none does.
    #[error("this node is not the leader of the metadata quorum")]
    NotLeader {
        /// Who leads, if known.
        leader: Option<u64>,
    },
    /// No majority confirmed it in time: it may be carried out yet.
    #[error("no majority of the metadata quorum responded within {} ms: the change may still be applied", within.as_millis())]
    TimedOut {
        /// How long was waited.
        within: Duration,
    },
    /// It was added, and has too little of the log to vote yet.
    #[error(
        "node {id} is not a voter yet: it did not catch up with the metadata log within {} ms{}. Check its log and \
         retry: replication resumes where it stopped",
        within.as_millis(),
        why.as_ref().map_or_else(String::new, |why| format!(" ({why})"))
    )]
    Behind {
        /// Which.
        id: u64,
        /// How long was waited.
        within: Duration,
        /// Why it is of no use, if it says so.
        why: Option<String>,
    },
    /// Another change is under way.
    #[error("another voter change is in progress: retry later")]
    Busy,
    /// It is a member already.
    #[error("node {id} is already a member of the quorum, at {address}")]
    Known {
        /// Which.
        id: u64,
        /// Where.
        address: String,
    },
    /// It is no member.
    #[error("node {id} is not a member of the quorum")]
    Unknown {
        /// Which.
        id: u64,
    },
    /// The last voter stays.
    #[error("node {id} is the only voter: add another one first")]
    LastVoter {
        /// Which.
        id: u64,
    },
    /// Those who would be left could decide nothing: the change would stay half-way, and all others behind it.
    #[error(
        "node {id} is still needed: no majority of the remaining voters, {left:?}, follows the leader. Start them, \
         or first remove those that are permanently lost"
    )]
    TooFewLeft {
        /// Which.
        id: u64,
        /// Who would be left.
        left: Vec<u64>,
    },
    /// Whoever is at the address is not who it should be.
    #[error("the node at {address} cannot be added: {why}")]
    NotThere {
        /// Where.
        address: String,
        /// Why.
        why: String,
    },
    /// The disk has no room for it. Nothing was changed.
    #[error("no disk space for the metadata log, so nothing was changed: {why}. Free some space and retry")]
    NoRoom {
        /// What the disk says.
        why: String,
    },
    /// This node's part in the quorum has ended.
    #[error("this node no longer participates in the metadata quorum: {0}")]
    Fatal(String),
}

/// A member, as the quorum's log names it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Member {
    /// Its controller listener.
    pub address: String,
    /// The id of its directory, where known.
    pub directory: Option<DirectoryId>,
    /// Whether it votes; else it learns.
    pub voter: bool,
}

/// How far a member is, as the leader knows it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberStatus {
    /// Who it is.
    pub member: Member,
    /// The last entry that is known to be on its disk; none where this node does not lead.
    pub matched: Option<u64>,
    /// How long ago it last answered this leader; none for the leader itself, or when it never did.
    pub since_contact: Option<Duration>,
    /// Why it is of no use though it answers, for example because it lost its directory.
    pub refused: Option<String>,
    /// The generation of commands that it can read; none where it has not answered this node.
    pub reads: Option<u16>,
}

/// The state of the quorum, for `DescribeQuorum`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Status {
    /// Who leads.
    pub leader: Option<u64>,
    /// The term.
    pub term: u64,
    /// The last entry that this node has applied: everything up to it is committed.
    pub high_watermark: u64,
    /// Whether a change of the voters is under way, so that majorities of the old and the new ones are needed.
    pub changing: bool,
    /// All members.
    pub members: BTreeMap<u64, MemberStatus>,
}

impl<M: Machine> Quorum<M> {
    /// All members, as this node knows them.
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

    /// The state of the quorum; how far the others are is known to the leader only.
    pub fn status(&self) -> Status {
        let leadership = *self.inner.leadership.borrow();
        let metrics = self.inner.raft.metrics().borrow().clone();
        let replication = metrics.replication.unwrap_or_default();
        let leads = !replication.is_empty();
        let status = |(id, member)| {
            let matched = replication.get(&id).copied().flatten().map(|id| id.index);
            let since_contact = self.inner.network.since_contact(id).filter(|_| leads && id != self.inner.options.id);
            let refused = self.inner.network.refused(id);
            let own = (id == self.inner.options.id).then_some(self.inner.options.reads);
            let reads = own.or_else(|| self.inner.network.reads(id));
            (id, MemberStatus { member, matched, since_contact, refused, reads })
        };
        Status {
            leader: leadership.leader,
            term: leadership.term,
            changing: metrics.membership_config.membership().get_joint_config().len() > 1,
            high_watermark: self.inner.machine.applied().borrow().index,
            members: self.members().into_iter().map(status).collect(),
        }
    }

    /// Adds a member that does not vote yet, and waits until it has nearly everything. Whoever is at the address is
    /// asked first who it is. Called again, it waits again.
    pub async fn add_learner(
        &self,
        id: u64,
        address: &str,
        directory: Option<DirectoryId>,
    ) -> Result<(), MembershipError> {
        let address = address.to_owned();
        let not_there = |why: String| MembershipError::NotThere { address: address.clone(), why };
        let known = self.members().remove(&id);
        if let Some(known) = known.as_ref().filter(|known| known.voter) {
            return Err(MembershipError::Known { id, address: known.address.clone() });
        }
        let hello = self.inner.network.hello(Target { id, address: address.clone() }).await.map_err(not_there)?;
        if directory.is_some_and(|directory| directory != hello.directory) {
            return Err(not_there(format!("its directory is {}", hello.directory)));
        }
        if hello.last.is_some() && hello.generation != self.inner.identities.generation() {
            return Err(not_there(OTHER_GENERATION.to_owned()));
        }
        // One that was taken out still knows the voters of then, itself among them, and others that were taken out since; but then
        // this leader too. One that knows only itself decides alone.
        let stranger = |voter: &u64| *voter != id && !self.members().contains_key(voter);
        let knows_us = hello.voters.contains(&self.inner.options.id);
        let elsewhere = (hello.voters.iter().any(stranger) && !knows_us) || hello.voters.iter().eq([&id]);
        if elsewhere && !hello.voters.is_empty() {
            return Err(not_there(format!("it belongs to a different quorum, of nodes {:?}", hello.voters)));
        }
        let peer = Peer { address, directory: Some(hello.directory) };
        let is_same = |known: &Member| known.address == peer.address && known.directory == peer.directory;
        // With each change of the members openraft begins a snapshot anew that is on its way to one of them.
        if !known.as_ref().is_some_and(is_same) {
            // One that was added and never voted may have another disk or address by now: it would be known by the former.
            if known.is_some() {
                self.remove_learner(id).await?;
            }
            self.within(move |raft| async move { raft.add_learner(id, peer, false).await }).await?;
        }
        self.catches_up(id).await
    }

    /// Waits until a member has nearly all of the log. It may never have: no other change of the members waits for it.
    async fn catches_up(&self, id: u64) -> Result<(), MembershipError> {
        let options = &self.inner.options;
        let (within, missing) = (options.request_timeout, options.snapshot_entries + options.kept_entries);
        let is_near = |now: &RaftMetrics<u64, Peer>| {
            // Another one leads: whoever asks next is told so.
            let Some(replication) = &now.replication else { return true };
            // One that has taken nothing may never do, and as a voter it would be waited for.
            let matched = replication.get(&id).copied().flatten();
            matched.is_some_and(|matched| matched.index + missing >= now.last_log_index.unwrap_or_default())
        };
        let mut metrics = self.inner.raft.metrics();
        let is_near = tokio::time::timeout(within, metrics.wait_for(is_near)).await.is_ok();
        let behind = || MembershipError::Behind { id, within, why: self.inner.network.refused(id) };
        if is_near { Ok(()) } else { Err(behind()) }
    }

    /// Lets a learner vote.
    pub async fn promote(&self, id: u64) -> Result<(), MembershipError> {
        match self.members().get(&id) {
            None => Err(MembershipError::Unknown { id }),
            Some(member) if member.voter => Ok(()),
            Some(_) => {
                let change = ChangeMembers::AddVoterIds([id].into());
                self.within(|raft| async move { raft.change_membership(change, false).await }).await
            }
        }
    }

    /// Whether this node was [started as the seed](Quorum::start_as_seed), and has not added the other founders yet.
    pub fn is_seeding(&self) -> bool {
        self.inner.identities.seeds()
    }

    /// On the seed, makes the other founders voters. They are promoted in one change, because no other leader would finish it.
    pub async fn add_founders(&self) -> Result<(), MembershipError> {
        if let Voters::Founding(founders) = &self.inner.options.voters
            && self.is_seeding()
            && self.inner.is_alone()
        {
            for (id, address) in founders.iter().filter(|(id, _)| **id != self.inner.options.id) {
                self.add_learner(*id, address, None).await?;
            }
            let change = ChangeMembers::AddVoterIds(founders.keys().copied().collect());
            self.within(|raft| async move { raft.change_membership(change, false).await }).await?;
        }
        self.inner.identities.end_seeding().map_err(|error| MembershipError::Fatal(error.to_string()))
    }

    /// Takes a member out of the quorum that does not vote. openraft refuses this where it has become a voter meanwhile.
    pub async fn remove_learner(&self, id: u64) -> Result<(), MembershipError> {
        let learner = ChangeMembers::RemoveNodes([id].into());
        self.within(|raft| async move { raft.change_membership(learner, false).await }).await
    }

    /// Takes a member, voter or not, out of the quorum. A leader that removes itself steps down.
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
        self.within(|raft| async move { raft.change_membership(change, false).await }).await
    }

    /// Waits until a majority of these voters follows this node, and says whether it does. Who does not lead is told so later.
    async fn is_followed_by(&self, voters: &BTreeSet<u64>) -> bool {
        let (options, network) = (&self.inner.options, &self.inner.network);
        let followed = async {
            while self.inner.is_leader() && !network.is_heard_by(voters, options.id, options.election_timeout) {
                tokio::time::sleep(options.heartbeat).await;
            }
        };
        tokio::time::timeout(options.request_timeout, followed).await.is_ok()
    }

    /// Carries a change out, even when it takes longer than is waited: one left half-way needs two majorities.
    async fn within<F>(&self, change: impl FnOnce(Raft<TypeConfig>) -> F) -> Result<(), MembershipError>
    where
        F: Future<Output = Changed> + Send + 'static,
    {
        if let Some(why) = self.inner.store.room().missing().borrow().clone() {
            return Err(MembershipError::NoRoom { why });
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
