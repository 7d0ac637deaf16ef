//! Selects the target nodes of a fault, and decides whether a disk can be wiped without losing the last copy of any data.

use std::collections::BTreeMap;
use std::time::Instant;

use rand::RngExt;
use rand::seq::IndexedRandom;

use super::effect_check::Topics;
use super::min_isr::MINIMUM;
use super::multi_step::{LOOK, Missed, STEP};
use super::nemesis::{LOOKUP, Nemesis};
use super::schedule::{Fault, Kind};
use crate::run::admin::Eligible;
use crate::run::environment::node::Target;
use crate::run::workloads::load::Key;
use crate::run::workloads::transactional_producer::TRANSACTION;
use crate::run::workloads::{consumer_group, group_member, share_group};

impl Nemesis {
    /// Who leads one of the partitions under load, and is not out of order already.
    async fn leader(&mut self, beside: &[usize], otherwise: usize) -> usize {
        let topics = self.look_before(beside).await.topics;
        let leader = |key: &Key| {
            let found = topics.get(&key.topic)?.partitions.get(&key.partition)?;
            usize::try_from(found.leader).ok().filter(|id| *id > 0 && !beside.contains(id))
        };
        let leaders: Vec<usize> = self.keys.iter().filter_map(leader).collect();
        leaders.choose(&mut self.random).copied().unwrap_or(otherwise)
    }

    /// Who coordinates a group or a transactional id, if anybody says so.
    async fn coordinator(&mut self) -> Option<usize> {
        let lot: u64 = self.random.random();
        let group =
            ["librdkafka", consumer_group::GROUP, group_member::GROUP, share_group::GROUP][(lot >> 62) as usize];
        let found = if self.has_transactions && lot & 1 == 1 {
            self.admin.coordinator_of(TRANSACTION, &format!("copier-{}", lot % 32), LOOKUP).await
        } else {
            self.admin.coordinator(group, LOOKUP).await
        };
        found.ok().and_then(|id| usize::try_from(id).ok()).filter(|id| *id > 0)
    }

    /// Somebody whose loss hurts most, and who is not out of order already: one of the fewest that are in sync for a
    /// partition, or that may lead one although they are not in sync.
    async fn one_of_the_last(&mut self, beside: &[usize], otherwise: usize) -> usize {
        let well = (1..=self.nodes.len()).find(|id| !beside.contains(id));
        let eligible: Vec<Vec<i32>> = self.admin.eligible(well.unwrap_or(otherwise)).await.into_values().collect();
        let mut last = fewest(&eligible, beside);
        if last.is_empty() || self.random.random_bool(0.5) {
            let topics = self.look_before(beside).await.topics;
            let partitions = topics.into_values().flat_map(|topic| topic.partitions.into_values());
            let in_sync: Vec<Vec<i32>> = partitions.map(|partition| partition.in_sync).collect();
            last = fewest(&in_sync, beside);
        }
        last.choose(&mut self.random).copied().unwrap_or(otherwise)
    }

    /// Whom a fault is for; none if it is for a coordinator, and nobody says who that is.
    pub(crate) async fn victim(&mut self, fault: &Fault, beside: Option<&[usize]>) -> Option<usize> {
        let node = match fault.kind {
            Kind::KillLeader | Kind::StopLeader | Kind::IsolateLeader => {
                self.leader(beside.unwrap_or_default(), fault.node).await
            }
            Kind::KillController | Kind::IsolateController => self.controller(fault.node).await,
            Kind::KillCoordinator => return self.coordinator().await,
            kind if kind.can_overlap() && self.random.random_bool(0.7) => match beside {
                // Of a wipe it is known whose disk can go.
                Some(beside) if kind != Kind::Wipe => self.one_of_the_last(beside, fault.node).await,
                _ => fault.node,
            },
            _ => fault.node,
        };
        Some(node)
    }

    /// Whose disk can go while another fault lasts, which is done to these nodes: that of the node that was drawn, or
    /// that of the next; none if that fault has to be healed first.
    ///
    /// It may be the last one in sync of a partition, where another one in order is eligible to lead: nothing was acknowledged
    /// without that one. Its disk goes only after the other one was elected ([`Nemesis::lose_disk`]); by then the cluster itself has
    /// judged whether a power cut has left that one everything.
    pub(crate) async fn whose_disk_can_go(&mut self, drawn: usize, beside: &[usize]) -> Option<usize> {
        if matches!(self.plan.target, Target::Kafka(_)) {
            // An empty voter votes as soon as it is back there, maybe for one that lacks what was decided.
            return None;
        }
        let topic = self.keys.first()?.topic.clone();
        let minimum = self.admin.own_setting(&topic, MINIMUM, LOOKUP).await.ok()??;
        // One disk has to be fewer than the copies of whatever is acknowledged.
        if minimum.parse::<usize>().ok()? < 2 {
            return None;
        }
        let (views, nodes) = (self.seen_by_all_but(beside).await?, self.nodes.len());
        let eligible = self.admin.eligible((1..=nodes).find(|id| !beside.contains(id))?).await;
        let mut in_turn = (0..nodes).map(|more| (drawn - 1 + more) % nodes + 1);
        in_turn.find(|node| can_lose(*node, beside, nodes, &views, &eligible))
    }

    /// Takes away the vote of a node that was killed, and then its data, if everything is elsewhere too; `beside` are the
    /// nodes of a fault that lasts.
    pub(crate) async fn lose_disk(&mut self, node: usize, beside: Option<&[usize]>) -> Result<(), Missed> {
        // It comes back without its vote: until it is added again it is nobody whom the others would ask.
        let taken = match beside {
            Some(_) => self.take_out(node).await,
            None => self.take_out_or_complain(node).await,
        };
        taken.map_err(|Missed(why)| Missed(format!("the disk of node {node} was not wiped: {why}")))?;
        let beside = beside.unwrap_or_default();
        let out: Vec<usize> = beside.iter().copied().chain([node]).collect();
        let deadline = Instant::now() + STEP;
        // Who was in sync a moment ago may have been dropped before the node died. Who was only eligible has to lead by now.
        loop {
            let views = self.seen_by_all_but(&out).await.unwrap_or_default();
            if can_lose(node, beside, self.nodes.len(), &views, &Eligible::new()) {
                break;
            }
            if Instant::now() > deadline {
                return Err(Missed(format!(
                    "the disk of node {node} was not wiped: no other healthy node has all of its data"
                )));
            }
            tokio::time::sleep(LOOK).await;
        }
        self.node(node).wipe()?;
        Ok(())
    }

    /// The topics as each node sees them that is none of these; none if one does not say.
    pub(crate) async fn seen_by_all_but(&mut self, out: &[usize]) -> Option<Vec<Topics>> {
        let mut views = Vec::new();
        for node in (1..=self.nodes.len()).filter(|id| !out.contains(id)) {
            views.push(self.admin.seen_by(node).await?.0);
        }
        Some(views)
    }
}

/// The shortest of these lists of nodes, without those that are out of order already; empty if none is left in any.
fn fewest(lists: &[Vec<i32>], beside: &[usize]) -> Vec<usize> {
    let well = |ids: &Vec<i32>| -> Vec<usize> {
        let ids = ids.iter().filter_map(|id| usize::try_from(*id).ok());
        ids.filter(|id| *id > 0 && !beside.contains(id)).collect()
    };
    lists.iter().map(well).filter(|left| !left.is_empty()).min_by_key(Vec::len).unwrap_or_default()
}

/// Whether one of so many nodes can lose its disk while a fault is done to those `beside` it: the others are a majority
/// of the voters that are left, and each partition has one of them in sync, as everybody says who was asked, or eligible.
fn can_lose(node: usize, beside: &[usize], nodes: usize, views: &[Topics], eligible: &Eligible) -> bool {
    let others: Vec<usize> = (1..=nodes).filter(|id| *id != node && !beside.contains(id)).collect();
    others.len() > (nodes - 1) / 2 && others_have_all(&others, views, eligible)
}

/// Whether each partition has one of these nodes in its ISR in all views, or as an eligible replica.
pub(crate) fn others_have_all(others: &[usize], views: &[Topics], eligible: &Eligible) -> bool {
    let mut in_sync: BTreeMap<(&str, i32), Vec<usize>> = BTreeMap::new();
    for (name, topic) in views.iter().flatten() {
        for (index, partition) in &topic.partitions {
            let complete = in_sync.entry((name.as_str(), *index)).or_insert_with(|| others.to_vec());
            let eligible = eligible.get(&(name.clone(), *index));
            let all = || partition.in_sync.iter().chain(eligible.into_iter().flatten());
            complete.retain(|id| all().any(|one| usize::try_from(*one) == Ok(*id)));
        }
    }
    !in_sync.is_empty() && in_sync.values().all(|complete| !complete.is_empty())
}

#[cfg(test)]
mod tests;
