//! Makes the numbers of leaders exactly even, also between brokers that share no partition.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::assignment::Assignment;
use super::{Mobility, Reason};

impl Assignment<'_> {
    /// Swaps leaders with followers along chains, from a broker with too many to one with too few.
    pub(super) fn even_leaders(&mut self) {
        let mut led: BTreeMap<(usize, usize), BTreeSet<usize>> = BTreeMap::new();
        let mut leads = vec![0usize; self.nodes.len()];
        for (part, replicas) in self.replicas.iter().enumerate() {
            let Some((first, others)) = replicas.split_first() else { continue };
            leads[*first] += 1;
            let is_free = self.parts[part].mobility >= Mobility::Leader && self.parts[part].leader_racks.is_empty();
            for other in others.iter().filter(|_| is_free) {
                led.entry((*first, *other)).or_default().insert(part);
            }
        }
        let mut nodes = self.open_nodes();
        while let Some(&from) = nodes.iter().max_by_key(|node| leads[**node]) {
            let Some(chain) = self.chain(&led, &leads, from) else {
                nodes.retain(|node| *node != from);
                continue;
            };
            for pair in chain.windows(2) {
                let Some(part) = led.get(&(pair[0], pair[1])).and_then(|parts| parts.first().copied()) else { break };
                for other in self.replicas[part].iter().skip(1) {
                    led.entry((pair[0], *other)).or_default().remove(&part);
                }
                self.lead(part, pair[1], Reason::Leaders);
                for other in self.replicas[part].iter().skip(1) {
                    led.entry((pair[1], *other)).or_default().insert(part);
                }
                leads[pair[0]] -= 1;
                leads[pair[1]] += 1;
            }
        }
    }

    /// The shortest chain of brokers, each leading a partition that the next one follows, to one that leads less by two.
    fn chain(
        &self,
        led: &BTreeMap<(usize, usize), BTreeSet<usize>>,
        leads: &[usize],
        from: usize,
    ) -> Option<Vec<usize>> {
        let mut before: Vec<Option<usize>> = vec![None; self.nodes.len()];
        let mut queue = VecDeque::from([from]);
        while let Some(node) = queue.pop_front() {
            if leads[node] + 1 < leads[from] {
                let mut chain = vec![node];
                while let Some(previous) = chain.last().and_then(|last| before[*last]) {
                    chain.push(previous);
                }
                chain.reverse();
                return Some(chain);
            }
            for ((_, next), parts) in led.range((node, 0)..=(node, usize::MAX)) {
                if !parts.is_empty() && self.nodes[*next].open && *next != from && before[*next].is_none() {
                    before[*next] = Some(node);
                    queue.push_back(*next);
                }
            }
        }
        None
    }
}
