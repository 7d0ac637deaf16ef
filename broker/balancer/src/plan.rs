//! Which replicas and leaders should move. The goals are ordered, and a move for a later one never undoes an earlier one:
//!
//! 1. The replicas of a partition are in different racks.
//! 2. No replica is on a broker that is lost or cordoned, or has an offline log.
//! 3. No broker's disks are above the threshold, and leaders are in their topics' preferred racks.
//! 4. Bytes, traffic, replicas and leaders are even, within a tolerance.
//!
//! `repair` has the first three, and `even` the last. Both change an `assignment`, whose difference from the cluster is the plan.

mod assignment;
mod even;
mod leader_chains;
mod repair;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize, Serializer};

use crate::disks::Space;
use assignment::Assignment;

/// For `cluster rebalance`, bytes within this share of their mean are even.
const COMMAND_TOLERANCE: f64 = 0.05;
/// For the balancer, smaller deviations are never worth a move. By [`Metric`].
const NEGLIGIBLE: [f64; 4] = [(16 << 20) as f64, (1 << 20) as f64, 0.0, 0.0];

/// A broker.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Node {
    pub id: i32,
    pub rack: Option<String>,
    /// Whether it may get replicas and leaders.
    pub open: bool,
    /// Why all its replicas must leave.
    pub evacuation: Option<Reason>,
    /// Its disks that take new logs. Without any, its space is unknown and does not limit a plan.
    pub disks: Vec<Space>,
    /// The bytes of earlier moves that `disks` may not show yet.
    pub arriving: u64,
    pub departing: u64,
}

/// What a plan may change about a partition.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Mobility {
    Fixed,
    /// Only a replica on a lost broker, or with an offline log.
    LostReplica,
    /// Only the order of its replicas.
    Leader,
    #[default]
    Free,
}

/// A partition with its replicas, the preferred leader first.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Part {
    pub topic: Arc<str>,
    pub index: i32,
    pub replicas: Vec<i32>,
    /// The replicas on running brokers whose logs have been offline for so long that they are rebuilt.
    pub offline: Vec<i32>,
    /// Unknown if no replica reports its size. Plans count such a partition as empty.
    pub bytes: Option<u64>,
    /// Its largest recent size. Balance counts this one, which retention and the time of day do not change.
    pub peak_bytes: u64,
    /// Bytes per second.
    pub produced: u64,
    pub consumed: u64,
    pub mobility: Mobility,
    /// The preferred racks of its leader, the best first.
    pub leader_racks: Arc<[String]>,
}

/// Parses [`LEADER_RACKS`](crate::LEADER_RACKS).
pub fn leader_racks(value: &str) -> Arc<[String]> {
    value.split(',').map(str::trim).filter(|rack| !rack.is_empty()).map(str::to_owned).collect()
}

/// Why a partition moves, the most urgent first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reason {
    LostBroker,
    OfflineLog,
    CordonedBroker,
    Racks,
    DiskSpace,
    LeaderRack,
    Bytes,
    Traffic,
    Replicas,
    Leaders,
    #[serde(other)]
    Requested,
}

impl Reason {
    /// Whether the move replaces a lost replica.
    pub fn is_rebuild(self) -> bool {
        matches!(self, Reason::LostBroker | Reason::OfflineLog)
    }

    pub fn describe(self) -> &'static str {
        match self {
            Reason::LostBroker => "broker is lost",
            Reason::OfflineLog => "log is offline",
            Reason::CordonedBroker => "broker is cordoned",
            Reason::Racks => "replicas share a rack",
            Reason::DiskSpace => "disk is above the threshold",
            Reason::LeaderRack => "preferred leader rack",
            Reason::Bytes => "uneven bytes",
            Reason::Traffic => "uneven traffic",
            Reason::Replicas => "uneven replicas",
            Reason::Leaders => "uneven leaders",
            Reason::Requested => "requested",
        }
    }
}

/// What is balanced, the most important first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Metric {
    Bytes,
    Traffic,
    Replicas,
    Leaders,
}

/// Brokers that have left the tolerance of a metric. Later plans continue until these are close to the mean.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Correction {
    pub metric: Metric,
    pub brokers: BTreeSet<i32>,
}

/// The parameters of [`next`].
pub struct Goals<'a> {
    /// The share of the mean by which a broker may deviate.
    pub tolerance: f64,
    /// The share of a disk that may be used.
    pub disk_threshold: f64,
    /// The brokers whose deviation from the mean causes moves.
    pub balanced: &'a BTreeSet<i32>,
    /// That of the previous plan.
    pub correction: Option<&'a Correction>,
}

/// The result of [`next`].
#[derive(Debug, Default)]
pub struct Plan {
    /// Each replaces one replica, or only changes the preferred leader. The most urgent are first.
    pub moves: Vec<Move>,
    pub correction: Option<Correction>,
    /// The partition of each replica that is lost or on a cordoned broker, and that no move replaces.
    pub blocked: Vec<(Arc<str>, i32)>,
}

impl Part {
    /// The bytes per second that the broker of one replica receives and sends.
    pub fn traffic(&self, is_leader: bool) -> u64 {
        if is_leader { self.produced * self.replicas.len() as u64 + self.consumed } else { self.produced }
    }

    /// The bytes that are copied to create this many new replicas.
    pub fn bytes_to_copy(&self, new_replicas: u64) -> Option<u64> {
        if new_replicas == 0 { Some(0) } else { self.bytes.map(|bytes| bytes * new_replicas) }
    }
}

/// What a broker carries.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Load {
    pub replicas: usize,
    /// Partitions that it leads when all is well.
    pub leaders: usize,
    /// The sum of the known sizes.
    pub bytes: u64,
    /// The number of replicas whose size is unknown.
    pub unknown_sizes: usize,
}

impl Load {
    pub fn add(&mut self, part: &Part, is_leader: bool) {
        self.replicas += 1;
        self.leaders += usize::from(is_leader);
        self.bytes += part.bytes.unwrap_or(0);
        self.unknown_sizes += usize::from(part.bytes.is_none());
    }
}

/// Other replicas for one partition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Move {
    #[serde(serialize_with = "as_text")]
    pub topic: Arc<str>,
    #[serde(rename = "partition")]
    pub index: i32,
    pub from: Vec<i32>,
    pub to: Vec<i32>,
    /// What is copied for it, if that is known.
    pub bytes: Option<u64>,
    #[serde(skip)]
    pub reason: Reason,
}

impl Move {
    /// Topic and index of the partition.
    pub fn key(&self) -> (String, i32) {
        (self.topic.to_string(), self.index)
    }
}

fn as_text<S: Serializer>(text: &Arc<str>, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(text)
}

/// What each broker carries.
pub fn loads(parts: &[Part]) -> BTreeMap<i32, Load> {
    let mut loads: BTreeMap<i32, Load> = BTreeMap::new();
    for part in parts {
        for (at, replica) in part.replicas.iter().enumerate() {
            loads.entry(*replica).or_default().add(part, at == 0);
        }
    }
    loads
}

/// The partitions after the moves.
pub fn after(parts: &[Part], moves: &[Move]) -> Vec<Part> {
    let moved: BTreeMap<(&str, i32), &Move> = moves.iter().map(|m| ((&*m.topic, m.index), m)).collect();
    let place = |part: &Part| {
        let replicas = moved.get(&(&*part.topic, part.index)).map_or(&part.replicas, |m| &m.to);
        Part { replicas: replicas.clone(), ..part.clone() }
    };
    parts.iter().map(place).collect()
}

/// The balancer's next moves: all repairs, or else those of the first metric that is uneven.
pub fn next(nodes: &[Node], parts: &[Part], goals: &Goals<'_>) -> Plan {
    let mut assignment = Assignment::new(nodes, parts);
    (assignment.changes_once, assignment.disk_threshold) = (true, goals.disk_threshold);
    // A new replica goes to a new rack if it can, so this serves the first goal too.
    let blocked = assignment.evacuate();
    assignment.spread_racks();
    assignment.relieve_disks();
    assignment.prefer_leader_racks();
    let mut correction = None;
    if !assignment.is_changed() {
        let bands = assignment.bands([goals.tolerance; 4], NEGLIGIBLE);
        correction =
            [Metric::Bytes, Metric::Traffic, Metric::Replicas, Metric::Leaders].into_iter().find_map(|metric| {
                let earlier = goals.correction.filter(|it| it.metric == metric).map(|it| it.brokers.clone());
                let brokers = assignment.even(metric, &bands, goals.balanced, earlier.unwrap_or_default());
                assignment.is_changed().then_some(Correction { metric, brokers })
            });
    }
    let mut moves = assignment.moves();
    moves.sort_by_key(|it| it.reason);
    Plan { moves, correction, blocked }
}

/// Moves that spread the replicas over the racks, and make the load even.
pub fn even(nodes: &[Node], parts: &[Part]) -> Vec<Move> {
    let mut assignment = Assignment::new(nodes, parts);
    assignment.spread_racks();
    assignment.prefer_leader_racks();
    let bands = assignment.bands([COMMAND_TOLERANCE, COMMAND_TOLERANCE, 0.0, 0.0], [0.0; 4]);
    let all = nodes.iter().map(|node| node.id).collect();
    for metric in [Metric::Bytes, Metric::Replicas] {
        assignment.even(metric, &bands, &all, BTreeSet::new());
    }
    assignment.even_leaders();
    assignment.moves()
}

/// Moves that leave nothing on the broker, and the partitions for which there is no other place.
pub fn drain(nodes: &[Node], parts: &[Part], leaving: i32) -> (Vec<Move>, Vec<(Arc<str>, i32)>) {
    let mut nodes = nodes.to_vec();
    for node in nodes.iter_mut().filter(|node| node.id == leaving) {
        (node.open, node.evacuation) = (false, Some(Reason::CordonedBroker));
    }
    let mut assignment = Assignment::new(&nodes, parts);
    let stuck = assignment.evacuate();
    (assignment.moves(), stuck)
}

/// Moves that give each partition of the chosen topics `factor` replicas; `None` if there are too few brokers.
pub fn resize(nodes: &[Node], parts: &[Part], is_chosen: &dyn Fn(&str) -> bool, factor: usize) -> Option<Vec<Move>> {
    let mut assignment = Assignment::new(nodes, parts);
    for part in (0..parts.len()).filter(|part| is_chosen(&parts[*part].topic)) {
        while assignment.replicas[part].len() > factor.max(1) {
            assignment.drop_one(part);
        }
        while assignment.replicas[part].len() < factor {
            assignment.add_one(part)?;
        }
    }
    Some(assignment.moves())
}

#[cfg(test)]
mod tests;
