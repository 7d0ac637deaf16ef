//! The goals that come before balance: racks, lost replicas, cordoned brokers, disk space, and the preferred racks of leaders.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;

use super::assignment::Assignment;
use super::{Mobility, Reason};
use crate::disks::{MARGIN, Space};

impl Assignment<'_> {
    /// Replaces the lost replicas, and then those on cordoned brokers. Returns a partition for each replica that has to stay.
    pub(super) fn evacuate(&mut self) -> Vec<(Arc<str>, i32)> {
        let mut leaving = BTreeSet::new();
        for (part, replicas) in self.replicas.iter().enumerate() {
            for &from in replicas {
                let offline = self.parts[part].offline.contains(&self.nodes[from].id).then_some(Reason::OfflineLog);
                if let Some(reason) = offline.or(self.nodes[from].evacuation) {
                    // The large ones first, so that the small ones fill the gaps.
                    leaving.insert((reason, from, Reverse((self.size(part), part))));
                }
            }
        }
        let mut blocked = Vec::new();
        for (reason, from, Reverse((_, part))) in leaving {
            let may_move = self.mobility(part) == Mobility::Free
                || (self.mobility(part) == Mobility::LostReplica && reason.is_rebuild());
            match self.best_target(part, from, 0.0, |_| may_move) {
                Some(to) => self.shift(part, from, to, reason),
                None => blocked.push((self.parts[part].topic.clone(), self.parts[part].index)),
            }
        }
        blocked
    }

    /// Moves replicas that share a rack to racks that have none, unless an open broker lacks a rack.
    pub(super) fn spread_racks(&mut self) {
        let open = self.open_nodes();
        if open.iter().any(|node| self.nodes[*node].rack.is_none()) {
            return;
        }
        // A rack's number is the index of its first broker.
        let racks: BTreeSet<usize> = open.iter().map(|node| self.rack[*node]).collect();
        for part in 0..self.parts.len() {
            while self.mobility(part) == Mobility::Free
                && let Some(from) = self.redundant_replica(part)
                && racks.iter().any(|rack| !self.shares_rack(part, *rack, from))
                && let Some(to) = self.best_target(part, from, MARGIN, |to| !self.shares_rack(part, to, from))
            {
                self.shift(part, from, to, Reason::Racks);
            }
        }
    }

    /// The follower on the fullest open broker that shares its rack with another replica.
    fn redundant_replica(&self, part: usize) -> Option<usize> {
        let followers = self.replicas[part].iter().copied().skip(1).filter(|node| self.nodes[*node].open);
        followers.filter(|node| self.shares_rack(part, *node, *node)).max_by_key(|node| self.fullness(*node))
    }

    /// Brings each broker that is above the threshold to [`MARGIN`] below it. A broker moves logs between its own disks itself.
    pub(super) fn relieve_disks(&mut self) {
        for from in self.open_nodes() {
            let mut space = Space::sum(&self.nodes[from].disks);
            space.used = space.used.saturating_sub(self.nodes[from].departing);
            let Some(mut excess) = space.excess(self.disk_threshold) else { continue };
            let mut candidates = self.by_size(from);
            candidates.retain(|(size, part)| space.is_worth_moving(*size) && self.mobility(*part) == Mobility::Free);
            while excess > 0
                && let Some(&(size, part)) = candidates.range((excess, 0)..).next().or(candidates.last())
            {
                candidates.remove(&(size, part));
                if let Some(to) = self.best_target(part, from, MARGIN, |to| self.fits(part, from, to)) {
                    self.shift(part, from, to, Reason::DiskSpace);
                    excess = excess.saturating_sub(size);
                }
            }
        }
    }

    /// Makes the replica in the most preferred rack the leader. Copies one only if no preferred rack has any.
    pub(super) fn prefer_leader_racks(&mut self) {
        for part in 0..self.parts.len() {
            let racks = self.parts[part].leader_racks.len();
            let Some(&leader) = self.replicas[part].first().filter(|_| racks > 0) else { continue };
            let rank = |node: usize| self.leader_rank(part, node);
            let open = self.replicas[part].iter().copied().filter(|node| self.nodes[*node].open);
            if let Some(best) = open.min_by_key(|node| rank(*node)).filter(|best| rank(*best) < rank(leader)) {
                if self.mobility(part) >= Mobility::Leader {
                    self.lead(part, best, Reason::LeaderRack);
                }
            } else if self.mobility(part) == Mobility::Free
                && self.replicas[part].iter().all(|node| rank(*node) == racks)
                && let Some(to) = self.best_target(part, leader, MARGIN, |to| rank(to) < racks)
            {
                self.shift(part, leader, to, Reason::LeaderRack);
            }
        }
    }

    fn by_size(&self, node: usize) -> BTreeSet<(u64, usize)> {
        self.parts_on(node).map(|part| (self.size(part), part)).collect()
    }

    /// The emptiest allowed broker with space, preferably in a rack without another replica, and in a preferred one for a leader.
    fn best_target(&self, part: usize, from: usize, margin: f64, is_allowed: impl Fn(usize) -> bool) -> Option<usize> {
        let is_possible = |&to: &usize| {
            self.nodes[to].open
                && is_allowed(to)
                && !self.replicas[part].contains(&to)
                && self.has_space(part, to, margin)
        };
        let rank = |to| if self.replicas[part].first() == Some(&from) { self.leader_rank(part, to) } else { 0 };
        let cost = |&to: &usize| (self.shares_rack(part, to, from), rank(to), self.fullness(to), self.nodes[to].id);
        (0..self.nodes.len()).filter(is_possible).min_by_key(cost)
    }
}
