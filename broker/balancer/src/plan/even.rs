//! Makes one metric even. These rules keep the plans from oscillating:
//!
//! - A correction begins outside the tolerance, and ends within a quarter of it.
//! - A move takes at most two thirds of the difference between its brokers, so the reverse move is far from useful.
//! - A move keeps each more important metric within three quarters of its tolerance, or brings it closer to the mean. To begin
//!   a correction it must keep it within half, so that noise does not restart one that has ended at this limit.
//! - In one plan of the balancer, a broker either gives or takes, so these rules hold for any part of the plan.

use std::collections::BTreeSet;

use super::assignment::{Assignment, Weights};
use super::{Metric, Mobility, Reason};
use crate::disks::MARGIN;

/// The share of the tolerance within which a correction ends.
const CORRECTED: f64 = 0.25;
/// The share of the tolerance that moves for less important metrics may use, during a correction and to begin one.
const SIDE_EFFECTS: f64 = 0.75;
const FIRST_SIDE_EFFECTS: f64 = 0.5;
/// The most leaders that are exchanged for one.
const MAX_EXCHANGE: usize = 100;
/// A transfer is complete when only this share of it is left.
const REMAINDER: f64 = 0.02;
/// A transfer ends when all its candidates together are less than this share of what is left.
const WORTHWHILE: f64 = 0.1;

/// The loads that count as even.
#[derive(Clone, Copy)]
pub(super) struct Band {
    mean: f64,
    tolerance: f64,
}

/// By [`Metric`].
type Bands = [Band; 4];

#[derive(Clone, Copy, PartialEq, Eq)]
enum Change {
    Leader,
    Copy,
}

/// Load that one broker passes to another.
struct Transfer {
    metric: Metric,
    change: Change,
    from: usize,
    to: usize,
    /// Whether a broker may pass the mean, because racks or large partitions keep the other one from reaching it otherwise.
    may_pass_mean: bool,
    side_effects: f64,
}

impl Assignment<'_> {
    /// The bands of the open brokers, with tolerances that are `shares` of the means, and at least `least`.
    pub(super) fn bands(&self, shares: [f64; 4], least: [f64; 4]) -> Bands {
        let open = self.open_nodes();
        std::array::from_fn(|at| {
            let mean = open.iter().map(|node| self.load[*node][at] as f64).sum::<f64>() / open.len().max(1) as f64;
            Band { mean, tolerance: least[at].max(mean * shares[at]) }
        })
    }

    /// Corrects the `balanced` brokers that are outside the tolerance or already `correcting`, and returns both.
    pub(super) fn even(
        &mut self,
        metric: Metric,
        bands: &Bands,
        balanced: &BTreeSet<i32>,
        mut correcting: BTreeSet<i32>,
    ) -> BTreeSet<i32> {
        let changes: &[Change] = match metric {
            Metric::Bytes | Metric::Replicas => &[Change::Copy],
            Metric::Traffic => &[Change::Leader, Change::Copy],
            Metric::Leaders => &[Change::Leader],
        };
        let mut nodes = self.open_nodes();
        nodes.retain(|node| balanced.contains(&self.nodes[*node].id));
        nodes.sort_by_key(|node| -self.surplus(*node, metric, bands).abs() as i64);
        let (mut giving, mut taking) = (BTreeSet::new(), BTreeSet::new());
        for (change, may_pass_mean) in changes.iter().flat_map(|it| [(*it, false), (*it, true)]) {
            for &node in &nodes {
                let id = self.nodes[node].id;
                for other in self.partners(node, metric, bands) {
                    let (share, side_effects) =
                        if correcting.contains(&id) { (CORRECTED, SIDE_EFFECTS) } else { (1.0, FIRST_SIDE_EFFECTS) };
                    let tolerance = bands[metric as usize].tolerance * share;
                    let surplus = |node| self.surplus(node, metric, bands);
                    let (from, to) = if surplus(node) > 0.0 { (node, other) } else { (other, node) };
                    let (deviation, difference) = (surplus(node).abs(), surplus(from) - surplus(to));
                    let amount =
                        if may_pass_mean { deviation.min(difference / 2.0) } else { surplus(from).min(-surplus(to)) };
                    if deviation.min(difference) <= tolerance
                        || amount <= 0.0
                        || (self.changes_once && (taking.contains(&from) || giving.contains(&to)))
                    {
                        continue;
                    }
                    let transfer = Transfer { metric, change, from, to, may_pass_mean, side_effects };
                    if self.transfer(&transfer, amount, bands) {
                        correcting.insert(id);
                        giving.insert(from);
                        taking.insert(to);
                    } else if metric == Metric::Leaders
                        && may_pass_mean
                        && giving.is_empty()
                        && self.exchange(&transfer, amount, bands)
                    {
                        correcting.insert(id);
                        return correcting;
                    }
                }
            }
        }
        correcting
    }

    /// Where traffic keeps leaders from moving, passes several quiet ones in exchange for a busy one. This is a plan of its own,
    /// because only all of it is an improvement.
    fn exchange(&mut self, transfer: &Transfer, amount: f64, bands: &Bands) -> bool {
        let (at, reverse) = (Metric::Traffic as usize, Transfer { from: transfer.to, to: transfer.from, ..*transfer });
        let [quiet, busy] = [transfer, &reverse].map(|it| {
            let possible = self.possible_parts(it, bands).into_iter();
            BTreeSet::from_iter(possible.map(|part| (self.effect(it, part)[at], part)))
        });
        let found = (2..=quiet.len().min(amount as usize + 1).min(MAX_EXCHANGE)).rev().find_map(|count| {
            let sum: u64 = quiet.iter().take(count).map(|(traffic, _)| traffic).sum();
            let mut nearest = busy.range((sum, 0)..).next().into_iter().chain(busy.range(..(sum, 0)).next_back());
            let (_, part) =
                nearest.find(|(traffic, _)| self.is_harmless(transfer, at, sum as f64 - *traffic as f64, bands))?;
            Some((count, *part))
        });
        let Some((count, part)) = found else { return false };
        quiet.iter().take(count).for_each(|(_, part)| self.lead(*part, transfer.to, Reason::Leaders));
        self.lead(part, transfer.from, Reason::Leaders);
        true
    }

    fn surplus(&self, node: usize, metric: Metric, bands: &Bands) -> f64 {
        self.load[node][metric as usize] as f64 - bands[metric as usize].mean
    }

    /// The open brokers: first those in the rack of `node`, and then those whose load differs most from its own.
    fn partners(&self, node: usize, metric: Metric, bands: &Bands) -> Vec<usize> {
        let (mut partners, sign) = (self.open_nodes(), self.surplus(node, metric, bands).signum() as i128);
        partners
            .sort_by_key(|&it| (self.rack[it] != self.rack[node], sign * i128::from(self.load[it][metric as usize])));
        partners
    }

    /// Passes about `amount`. Returns whether anything has moved.
    fn transfer(&mut self, transfer: &Transfer, amount: f64, bands: &Bands) -> bool {
        let &Transfer { metric, change, from, to, .. } = transfer;
        let (at, mut left) = (metric as usize, amount);
        // Counts are evened out with the partitions that change the other metrics least.
        let (reason, sorted_by) = match metric {
            Metric::Bytes => (Reason::Bytes, Metric::Bytes),
            Metric::Traffic => (Reason::Traffic, Metric::Traffic),
            Metric::Replicas => (Reason::Replicas, Metric::Bytes),
            Metric::Leaders => (Reason::Leaders, Metric::Traffic),
        };
        let possible = self.possible_parts(transfer, bands).into_iter();
        let weighed = possible.map(|part| (self.effect(transfer, part), part));
        let useful = weighed.filter(|(effect, _)| self.is_improvement(transfer, effect, bands));
        let mut candidates: BTreeSet<_> = useful.map(|(effect, part)| (effect[sorted_by as usize], part)).collect();
        let mut available: f64 = candidates.iter().map(|(_, part)| self.effect(transfer, *part)[at] as f64).sum();
        while left > amount * REMAINDER || (sorted_by != metric && left >= 1.0) {
            let limit = left + bands[at].tolerance * CORRECTED;
            let fitting = match sorted_by == metric {
                true if available < left * WORTHWHILE => break,
                true => {
                    let ideal = (self.ideal_weight(transfer, left, bands), 0);
                    let above = candidates.range(ideal..).next().filter(|(weight, _)| *weight as f64 <= limit);
                    above.or_else(|| candidates.range(..ideal).next_back())
                }
                false => candidates.first().filter(|_| limit >= 1.0),
            };
            let too_large = candidates.first().filter(|_| transfer.may_pass_mean && left >= amount);
            let Some(&(key, part)) = fitting.or(too_large) else { break };
            candidates.remove(&(key, part));
            let effect = self.effect(transfer, part);
            available -= effect[at] as f64;
            if self.is_possible(transfer, part) && self.is_improvement(transfer, &effect, bands) {
                match change {
                    Change::Leader => self.lead(part, to, reason),
                    Change::Copy => self.shift(part, from, to, reason),
                }
                left -= effect[at] as f64;
            }
        }
        left < amount
    }

    /// The weight with which `left` moves in as many steps as the numbers of replicas or leaders need anyway.
    fn ideal_weight(&self, transfer: &Transfer, left: f64, bands: &Bands) -> u64 {
        let count = if transfer.change == Change::Copy { Metric::Replicas } else { Metric::Leaders };
        let steps = self.surplus(transfer.from, count, bands).min(-self.surplus(transfer.to, count, bands));
        (left / steps.max(1.0)) as u64
    }

    fn possible_parts(&mut self, transfer: &Transfer, bands: &Bands) -> Vec<usize> {
        let exhausted = (0..transfer.metric as usize).find(|at| !self.is_harmless(transfer, *at, 1.0, bands));
        let mut parts = match (transfer.change, exhausted) {
            (Change::Leader, _) => self.led_with_follower(transfer.from, transfer.to),
            (Change::Copy, Some(at)) => self.without_weight(transfer.from, at),
            (Change::Copy, None) => self.fitting_rack(transfer.from, transfer.to),
        };
        parts.retain(|part| self.replicas[*part].contains(&transfer.from) && self.is_possible(transfer, *part));
        parts
    }

    fn is_possible(&self, &Transfer { change, from, to, .. }: &Transfer, part: usize) -> bool {
        let replicas = &self.replicas[part];
        let is_allowed = match change {
            Change::Leader => replicas[0] == from && replicas.contains(&to) && self.mobility(part) >= Mobility::Leader,
            Change::Copy => {
                self.fits(part, from, to) && self.mobility(part) == Mobility::Free && self.has_space(part, to, MARGIN)
            }
        };
        is_allowed && !self.displaces_leader(part, from, to)
    }

    /// The load that passes with one partition.
    fn effect(&self, transfer: &Transfer, part: usize) -> Weights {
        let whole = self.weights(part, self.replicas[part][0] == transfer.from);
        let staying = if transfer.change == Change::Leader { self.weights(part, false) } else { [0; 4] };
        std::array::from_fn(|at| whole[at] - staying[at])
    }

    fn is_improvement(&self, transfer: &Transfer, effect: &Weights, bands: &Bands) -> bool {
        let at = transfer.metric as usize;
        let difference = self.load[transfer.from][at].saturating_sub(self.load[transfer.to][at]);
        effect[at] > 0
            && effect[at].saturating_mul(3) <= difference.saturating_mul(2)
            && (0..at).all(|at| self.is_harmless(transfer, at, effect[at] as f64, bands))
    }

    /// Whether `weight` of the more important metric `at` may pass.
    fn is_harmless(&self, transfer: &Transfer, at: usize, weight: f64, bands: &Bands) -> bool {
        [(transfer.from, -weight), (transfer.to, weight)].into_iter().all(|(node, added)| {
            let surplus = self.load[node][at] as f64 - bands[at].mean;
            (surplus + added).abs() <= surplus.abs().max(bands[at].tolerance * transfer.side_effects)
        })
    }
}
