//! The fault kinds, and the seeded schedule of a run.

use std::time::Duration;

use clap::ValueEnum;
use rand::rngs::StdRng;
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};
use serde::Serialize;

/// What can be done to a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, ValueEnum, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Kind {
    /// Kill a random node (SIGKILL)
    KillOne,
    /// Kill the leader of a partition under load
    KillLeader,
    /// Kill the active controller
    KillController,
    /// Kill a group or transaction coordinator
    KillCoordinator,
    /// Kill a majority of the nodes at once
    KillMajority,
    /// Kill all nodes at once
    KillAll,
    /// Shut down a partition leader with SIGTERM, then restart it
    StopLeader,
    /// Shut down and restart each node in turn
    RollingRestart,
    /// Pause one node with SIGSTOP, then resume it
    Pause,
    /// Pause and resume one node repeatedly
    Stutter,
    /// Drop all packets from one node to the other nodes
    Mute,
    /// Drop all packets from the other nodes to one node
    Deafen,
    /// Partition the network into a ring: of 3 nodes, each receives from one neighbour; of 5, each reaches only its two neighbours
    Ring,
    /// Partition the network into two sides that both reach one node
    Bridge,
    /// Isolate a partition leader from the other nodes, but not from clients
    IsolateLeader,
    /// Isolate the active controller from the other nodes, but not from clients
    IsolateController,
    /// Drop a fraction of all packets
    Loss,
    /// Delay all packets between nodes
    Delay,
    /// Duplicate and reorder packets
    Disorder,
    /// Reset connections repeatedly
    Resets,
    /// Shift each node's wall clock by a different amount
    ClockJump,
    /// Cut the power of one node, which loses its unsynced writes
    PowerCut,
    /// Cut the power of all nodes at once
    PowerCutAll,
    /// Fill the disk of one node, then free the space
    FullDisk,
    /// Stall the disk of one node repeatedly
    SlowDisk,
    /// Exhaust the file descriptors of one node
    FewFiles,
    /// Delete all data of one node and restart it
    Wipe,
    /// Fail one of a node's disks and replace it with an empty one
    ReplaceDisk,
    /// Unregister a broker and replace it with an empty one, then kill the only complete replica
    ReplaceBroker,
    /// Reassign partitions under load
    Reassign,
    /// Trigger leader elections repeatedly
    Elections,
    /// Remove a voter from the metadata quorum and add it again
    Membership,
    /// Kill a node while it installs a metadata snapshot
    KillInstalling,
    /// Lower min.insync.replicas to 1, kill the only in-sync replica, and restart a stale replica first
    MinIsr,
    /// Kill the source or the target of a throttled reassignment
    MoveThrottled,
    /// Delete and recreate a topic repeatedly while a group consumes it
    MakeAgain,
    /// Restart a majority of the voters with empty directories, then restore their data
    EmptyMajority,
    /// Fail the reads and writes of a leader's second disk, and fetch from it
    ReadErrors,
    /// Kill the last in-sync replica, delete its partition directory, and restart it first
    LosePartition,
    /// Cut the power of the last in-sync replica, corrupt a synced frame of its journal, and restart it first
    CorruptJournal,
    /// With --tiered: the object store fails every request
    StoreDown,
    /// With --tiered: the object store delays every request by up to 5 s
    StoreSlow,
    /// With --tiered: the object store throttles every request
    StoreThrottle,
    /// With --tiered: the object store applies requests, and loses their responses
    StoreLostResponses,
    /// With --tiered: the object store returns corrupt objects
    StoreCorrupt,
    /// With --tiered: the object store reports that objects are missing
    StoreMissing,
}

/// What a kind needs to be possible.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Need {
    Nothing,
    /// Packets in its own hands: to TCP, a proxy can do the rest.
    Packets,
    /// A file system for each node.
    Volumes,
    /// A wall clock that can be made to jump.
    Clock,
    /// Voters that can change.
    DynamicQuorum,
    /// A file system for each node, and Jackdaw's journal on it.
    Journal,
    /// An object store.
    Store,
}

impl Kind {
    pub(crate) fn all() -> &'static [Kind] {
        Kind::value_variants()
    }

    /// Its name on the command line.
    pub(crate) fn name(self) -> String {
        self.to_possible_value().map_or_else(|| format!("{self:?}"), |value| value.get_name().to_owned())
    }

    pub(crate) fn need(self) -> Need {
        match self {
            Kind::Disorder => Need::Packets,
            Kind::PowerCut | Kind::PowerCutAll | Kind::FullDisk | Kind::SlowDisk | Kind::ReplaceDisk => Need::Volumes,
            Kind::ReadErrors => Need::Volumes,
            Kind::CorruptJournal => Need::Journal,
            Kind::ClockJump => Need::Clock,
            Kind::Membership | Kind::EmptyMajority => Need::DynamicQuorum,
            Kind::StoreDown
            | Kind::StoreSlow
            | Kind::StoreThrottle
            | Kind::StoreLostResponses
            | Kind::StoreCorrupt
            | Kind::StoreMissing => Need::Store,
            _ => Need::Nothing,
        }
    }

    /// Whether it waits until everything is in sync, if no other fault lasts: it takes something away for good, or begins
    /// with all nodes.
    pub(crate) fn needs_all(self) -> bool {
        self.takes_a_disk()
            || matches!(self, Kind::MinIsr | Kind::MoveThrottled | Kind::MakeAgain | Kind::KillInstalling)
            || matches!(self, Kind::ReadErrors | Kind::LosePartition | Kind::CorruptJournal)
    }

    /// Whether it is over when it is healed, and another one may come before that.
    pub(crate) fn can_overlap(self) -> bool {
        let kills = [Kind::KillOne, Kind::KillLeader, Kind::KillController, Kind::KillCoordinator, Kind::StopLeader];
        let silences = [Kind::Pause, Kind::Mute, Kind::Deafen, Kind::IsolateLeader, Kind::IsolateController];
        let others =
            [Kind::Loss, Kind::Delay, Kind::Resets, Kind::SlowDisk, Kind::PowerCut, Kind::Wipe, Kind::Elections];
        kills.contains(&self) || silences.contains(&self) || others.contains(&self) || self.is_of_the_store()
    }

    /// Whether it affects the object store.
    pub(crate) fn is_of_the_store(self) -> bool {
        self.need() == Need::Store
    }

    /// Whether it goes on by itself while the next one comes.
    fn goes_on(self) -> bool {
        // What is done again and again ends when something else is done. And without the vote of one node, the loss of another
        // ends all that could be shown.
        self.can_overlap() && !matches!(self, Kind::SlowDisk | Kind::Elections) && !self.takes_a_vote()
    }

    /// Whether it is done to the network.
    pub(crate) fn is_of_the_network(self) -> bool {
        let cuts = [Kind::Mute, Kind::Deafen, Kind::Ring, Kind::Bridge, Kind::IsolateLeader, Kind::IsolateController];
        cuts.contains(&self) || matches!(self, Kind::Loss | Kind::Delay | Kind::Disorder | Kind::Resets)
    }

    /// Whether it shows only when somebody is given up, which takes a while.
    fn takes_patience(self) -> bool {
        matches!(self, Kind::Pause | Kind::SlowDisk | Kind::Ring | Kind::Bridge)
            || matches!(self, Kind::Mute | Kind::Deafen | Kind::IsolateLeader | Kind::IsolateController)
    }

    /// Whether only the sends of clients can show that it bit: no controller is left to replace anybody, or the node is there
    /// again before anybody would do without it.
    pub(crate) fn shows_to_clients_only(self) -> bool {
        matches!(self, Kind::KillMajority | Kind::KillAll | Kind::PowerCutAll | Kind::Stutter)
    }

    /// Whether what one node has is gone for good.
    pub(crate) fn takes_a_disk(self) -> bool {
        matches!(self, Kind::Wipe | Kind::ReplaceDisk | Kind::ReplaceBroker)
    }

    /// Whether a voter is taken out of the quorum for it.
    pub(crate) fn takes_a_vote(self) -> bool {
        matches!(self, Kind::Wipe | Kind::Membership | Kind::ReplaceBroker)
    }

    /// Whether a node goes short of something, and must be of use afterwards as it is.
    pub(crate) fn starves(self) -> bool {
        matches!(self, Kind::FullDisk | Kind::FewFiles | Kind::KillInstalling)
    }
}

/// One fault of a schedule.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct Fault {
    pub(crate) kind: Kind,
    /// Which node, where the kind leaves that to chance; also the seed of its other choices.
    pub(crate) node: usize,
    pub(crate) lasts_ms: u64,
    /// Quiet time after it is healed.
    pub(crate) rest_ms: u64,
    /// The next one comes before it is healed.
    pub(crate) overlaps: bool,
}

impl Fault {
    pub(crate) fn lasts(&self) -> Duration {
        Duration::from_millis(self.lasts_ms)
    }

    pub(crate) fn rest(&self) -> Duration {
        Duration::from_millis(self.rest_ms)
    }
}

/// How long most faults last, in milliseconds.
const LASTS: std::ops::Range<u64> = 2_000..12_000;
/// One of so many that take patience lasts longer than any session.
const LONG_ONES: f64 = 0.25;
const LASTS_LONG: std::ops::Range<u64> = 12_000..40_000;

/// Faults without end for a seed: every kind once in each round, in an order of its own.
pub(crate) struct Schedule {
    kinds: Vec<Kind>,
    nodes: usize,
    overlap: f64,
    random: StdRng,
    round: Vec<Kind>,
}

impl Schedule {
    /// `overlap` of a hundred faults that can last into the next one do.
    pub(crate) fn new(seed: u64, kinds: &[Kind], nodes: usize, overlap: u8) -> Schedule {
        let (random, overlap) = (StdRng::seed_from_u64(seed), f64::from(overlap) / 100.0);
        Schedule { kinds: kinds.to_vec(), nodes, overlap, random, round: Vec::new() }
    }

    /// Draws whether a fault lasts into the next one, which is one that allows that, if any is left in this round.
    fn draws_another(&mut self, kind: Kind) -> bool {
        let wanted = self.random.random_bool(self.overlap) && kind.goes_on();
        let other = self.round.iter().rposition(|other| other.can_overlap());
        match other {
            Some(at) if wanted => {
                let next = self.round.remove(at);
                self.round.push(next);
                true
            }
            _ => false,
        }
    }
}

impl Iterator for Schedule {
    type Item = Fault;

    fn next(&mut self) -> Option<Fault> {
        if self.round.is_empty() {
            self.round.clone_from(&self.kinds);
            self.round.shuffle(&mut self.random);
        }
        let kind = self.round.pop()?;
        let overlaps = self.draws_another(kind);
        let is_long = self.random.random_bool(LONG_ONES) && kind.takes_patience();
        Some(Fault {
            kind,
            node: self.random.random_range(1..=self.nodes),
            lasts_ms: self.random.random_range(if is_long { LASTS_LONG } else { LASTS }),
            rest_ms: self.random.random_range(1_000..6_000),
            overlaps,
        })
    }
}

#[cfg(test)]
mod tests;
