//! The replicas and loads of all brokers while a plan is computed. Brokers and partitions are indexes into their lists.

use std::collections::BTreeMap;

use super::{Metric, Mobility, Move, Node, Part, Reason};
use crate::disks::Space;

/// A value for each [`Metric`].
pub(super) type Weights = [u64; 4];

pub(super) struct Assignment<'a> {
    pub(super) nodes: Vec<Node>,
    pub(super) parts: &'a [Part],
    pub(super) rack: Vec<usize>,
    pub(super) replicas: Vec<Vec<usize>>,
    pub(super) load: Vec<Weights>,
    /// Whether a partition may change only once, so that each move is useful without the others.
    pub(super) changes_once: bool,
    pub(super) disk_threshold: f64,
    /// The partitions that each broker has or had.
    hosted: Vec<Vec<usize>>,
    reasons: Vec<Option<Reason>>,
    /// With racks of different sizes, every plan tries all pairs of brokers. These caches keep that cheap: the partitions
    /// by leader and follower, the few that may leave a broker for a rack, and those of a broker that add nothing to a metric.
    /// They may miss a partition that has changed since.
    led: BTreeMap<usize, Vec<Vec<usize>>>,
    crossing: BTreeMap<(usize, usize), Vec<usize>>,
    weightless: BTreeMap<(usize, usize), Vec<usize>>,
}

impl<'a> Assignment<'a> {
    pub(super) fn new(nodes: &[Node], parts: &'a [Part]) -> Assignment<'a> {
        let mut nodes = nodes.to_vec();
        let mut indexes: BTreeMap<i32, usize> = nodes.iter().enumerate().map(|(at, node)| (node.id, at)).collect();
        // An unknown broker keeps its replicas.
        let mut index_of = |&id: &i32| {
            *indexes.entry(id).or_insert_with(|| {
                nodes.push(Node { id, ..Node::default() });
                nodes.len() - 1
            })
        };
        let replicas = parts.iter().map(|part| part.replicas.iter().map(&mut index_of).collect()).collect();
        let mut assignment = Assignment {
            rack: nodes.iter().map(|node| nodes.iter().take_while(|it| it.rack != node.rack).count()).collect(),
            load: vec![[0; 4]; nodes.len()],
            hosted: vec![Vec::new(); nodes.len()],
            reasons: vec![None; parts.len()],
            changes_once: false,
            led: BTreeMap::new(),
            crossing: BTreeMap::new(),
            weightless: BTreeMap::new(),
            disk_threshold: 1.0,
            replicas,
            nodes,
            parts,
        };
        for part in 0..parts.len() {
            assignment.count(part, u64::saturating_add);
            assignment.replicas[part].iter().for_each(|node| assignment.hosted[*node].push(part));
        }
        assignment
    }

    pub(super) fn open_nodes(&self) -> Vec<usize> {
        (0..self.nodes.len()).filter(|node| self.nodes[*node].open).collect()
    }

    pub(super) fn parts_on(&self, node: usize) -> impl Iterator<Item = usize> {
        self.hosted[node].iter().copied().filter(move |part| self.replicas[*part].contains(&node))
    }

    pub(super) fn led_with_follower(&mut self, leader: usize, follower: usize) -> Vec<usize> {
        let by_follower = self.led.entry(leader).or_insert_with(|| {
            let mut by_follower = vec![Vec::new(); self.nodes.len()];
            for &part in self.hosted[leader].iter().filter(|part| self.replicas[**part][0] == leader) {
                self.replicas[part][1..].iter().for_each(|node| by_follower[*node].push(part));
            }
            by_follower
        });
        by_follower[follower].clone()
    }

    pub(super) fn without_weight(&mut self, node: usize, metric: usize) -> Vec<usize> {
        if !self.weightless.contains_key(&(node, metric)) {
            let parts =
                self.hosted[node].iter().copied().filter(|part| self.weights(*part, false)[metric] == 0).collect();
            self.weightless.insert((node, metric), parts);
        }
        self.weightless[&(node, metric)].clone()
    }

    /// At least the partitions of `from` that may move to the rack of `to`.
    pub(super) fn fitting_rack(&mut self, from: usize, to: usize) -> Vec<usize> {
        if self.rack[from] == self.rack[to] {
            return self.hosted[from].clone();
        }
        if let Some(parts) = self.crossing.get(&(from, self.rack[to])) {
            return parts.clone();
        }
        let parts: Vec<_> = self.parts_on(from).filter(|part| self.keeps_racks(*part, from, to)).collect();
        if parts.len() <= self.hosted[from].len() / 4 {
            self.crossing.insert((from, self.rack[to]), parts.clone());
        }
        parts
    }

    pub(super) fn size(&self, part: usize) -> u64 {
        self.parts[part].bytes.unwrap_or(0)
    }

    /// What one replica adds to the load of its broker.
    pub(super) fn weights(&self, part: usize, is_leader: bool) -> Weights {
        let it = &self.parts[part];
        [self.size(part).max(it.peak_bytes), it.traffic(is_leader), 1, u64::from(is_leader)]
    }

    /// Orders brokers from the emptiest to the fullest.
    pub(super) fn fullness(&self, node: usize) -> (u64, u64) {
        (self.load[node][Metric::Bytes as usize], self.load[node][Metric::Replicas as usize])
    }

    pub(super) fn mobility(&self, part: usize) -> Mobility {
        if self.changes_once && self.reasons[part].is_some() { Mobility::Fixed } else { self.parts[part].mobility }
    }

    pub(super) fn is_changed(&self) -> bool {
        self.reasons.iter().any(Option::is_some)
    }

    /// Whether a replica other than that on `except` is in the rack of `node`.
    pub(super) fn shares_rack(&self, part: usize, node: usize, except: usize) -> bool {
        self.replicas[part].iter().any(|other| *other != except && self.rack[*other] == self.rack[node])
    }

    /// Whether `to` lacks the partition, and would keep it in as many racks.
    pub(super) fn fits(&self, part: usize, from: usize, to: usize) -> bool {
        !self.replicas[part].contains(&to) && self.keeps_racks(part, from, to)
    }

    fn keeps_racks(&self, part: usize, from: usize, to: usize) -> bool {
        !self.shares_rack(part, to, from) || self.shares_rack(part, from, from)
    }

    /// The position of the broker's rack among the preferred racks of the partition's leader; lower is better.
    pub(super) fn leader_rank(&self, part: usize, node: usize) -> usize {
        self.parts[part].leader_racks.iter().take_while(|rack| Some(*rack) != self.nodes[node].rack.as_ref()).count()
    }

    /// Whether the leader would move to a less preferred rack.
    pub(super) fn displaces_leader(&self, part: usize, from: usize, to: usize) -> bool {
        self.replicas[part].first() == Some(&from) && self.leader_rank(part, to) > self.leader_rank(part, from)
    }

    /// Whether the broker stays `margin` below the threshold with the partition, in total and on one of its disks.
    pub(super) fn has_space(&self, part: usize, node: usize, margin: f64) -> bool {
        let (Node { disks, arriving, .. }, share) = (&self.nodes[node], self.disk_threshold - margin);
        disks.is_empty()
            || (Space::sum(disks).takes(arriving + self.size(part), share)
                && disks.iter().any(|disk| disk.takes(self.size(part), share)))
    }

    /// Replaces a replica, which keeps its position.
    pub(super) fn shift(&mut self, part: usize, from: usize, to: usize, reason: Reason) {
        self.change(part, reason, |replicas| replicas.iter_mut().filter(|it| **it == from).for_each(|it| *it = to));
        self.hosted[to].push(part);
        self.nodes[to].arriving += self.size(part);
        self.nodes[from].departing += self.size(part);
    }

    pub(super) fn lead(&mut self, part: usize, node: usize, reason: Reason) {
        self.change(part, reason, |replicas| replicas.sort_by_key(|it| *it != node));
    }

    /// Adds a replica on the emptiest broker of a new rack, or else of any; none if every open broker has one.
    pub(super) fn add_one(&mut self, part: usize) -> Option<()> {
        let free = self.open_nodes().into_iter().filter(|to| !self.replicas[part].contains(to));
        let to = free.min_by_key(|&to| (self.shares_rack(part, to, to), self.fullness(to), self.nodes[to].id))?;
        self.change(part, Reason::Requested, |replicas| replicas.push(to));
        self.hosted[to].push(part);
        Some(())
    }

    /// Removes the least useful replica: one whose broker is closed, or else a follower that shares its rack, on the fullest broker.
    pub(super) fn drop_one(&mut self, part: usize) {
        let least = self.replicas[part].iter().copied().enumerate().max_by_key(|&(at, node)| {
            (!self.nodes[node].open, at > 0, self.shares_rack(part, node, node), self.fullness(node), at)
        });
        if let Some((_, node)) = least {
            self.change(part, Reason::Requested, |replicas| replicas.retain(|it| *it != node));
        }
    }

    fn change(&mut self, part: usize, reason: Reason, edit: impl FnOnce(&mut Vec<usize>)) {
        self.count(part, u64::saturating_sub);
        edit(&mut self.replicas[part]);
        self.count(part, u64::saturating_add);
        self.reasons[part].get_or_insert(reason);
    }

    fn count(&mut self, part: usize, combine: impl Fn(u64, u64) -> u64) {
        for (at, &node) in self.replicas[part].iter().enumerate() {
            let weights = self.weights(part, at == 0);
            self.load[node].iter_mut().zip(weights).for_each(|(load, weight)| *load = combine(*load, weight));
        }
    }

    pub(super) fn moves(&self) -> Vec<Move> {
        let moved = |(at, part): (usize, &Part)| {
            let reason = self.reasons[at]?;
            let to: Vec<i32> = self.replicas[at].iter().map(|node| self.nodes[*node].id).collect();
            let bytes = part.bytes_to_copy(to.iter().filter(|id| !part.replicas.contains(id)).count() as u64);
            let (topic, from) = (part.topic.clone(), part.replicas.clone());
            (to != from).then_some(Move { topic, index: part.index, from, to, bytes, reason })
        };
        self.parts.iter().enumerate().filter_map(moved).collect()
    }
}
