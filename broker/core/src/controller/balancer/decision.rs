//! Turns a plan into records, on metadata that may have changed since the plan.

use std::collections::{BTreeMap, BTreeSet};

use jackdaw_balancer::disks::Space;
use jackdaw_balancer::plan::{Move, Node, Plan, Reason};

use super::model::Model;
use super::offline_logs::Replica;
use super::settings::Settings;
use crate::controller::reassign::{Reassign, reassign};
use crate::metadata::balancer::{StartedMove, State, state};
use crate::metadata::election::{Election, Goal, least, rules, settle};
use crate::metadata::image::{Image, TopicImage};
use crate::metadata::placement;
use crate::metadata::record::Record;

/// The most copies in progress, and the most changes in one command. Each command stores all copies.
const MAX_MOVES: usize = 500;
/// A copy is cancelled when this share of its target's disks is used, unless the threshold is higher.
const FULL: f64 = 0.95;

/// The result of a round.
pub struct Decision {
    planned_on: Image,
    settings: Settings,
    moves: Vec<Move>,
    /// The new replicas whose copies are cancelled.
    abandoned_targets: BTreeSet<Replica>,
    /// The lost brokers. One in a crash loop is in an ISR now and then.
    lost: BTreeSet<i32>,
    /// The next state, without the moves that start.
    state: State,
}

/// One command of the balancer.
pub struct Change {
    pub records: Vec<Record>,
    pub state: State,
    pub started: Vec<Move>,
    pub cancelled: Vec<StartedMove>,
}

impl Decision {
    /// A plan that `is_partial` has left out goals.
    pub(super) fn new(model: &Model<'_>, plan: Option<Plan>, is_partial: bool) -> Decision {
        let (mut state, settings) = (state(model.image).clone(), *model.settings);
        state.moves.retain(|it| it.is_in_progress(model.image));
        let plan = plan.filter(|_| settings.may_move());
        if let Some(plan) = plan.as_ref().filter(|_| !is_partial) {
            if !plan.moves.is_empty() {
                state.correction.clone_from(&plan.correction);
            } else if state.moves.is_empty() && !model.is_incomplete {
                state.correction = None;
                state.new_brokers.retain(|id| model.image.brokers.contains_key(id) && !model.nodes[id].open);
            }
        }
        let is_closed = |node: &Node| {
            node.evacuation.is_some() || !Space::sum(&node.disks).takes(0, FULL.max(settings.disk_threshold))
        };
        let is_abandoned = |it: &Replica| model.lost_logs.contains(it) || model.nodes.get(&it.1).is_some_and(is_closed);
        let targets = state.moves.iter().map(|it| (it.partition, it.to));
        let abandoned_targets = targets.filter(|it| settings.may_move() && is_abandoned(it)).collect();
        let moves = plan.unwrap_or_default().moves;
        let lost =
            model.nodes.values().filter(|it| it.evacuation == Some(Reason::LostBroker)).map(|it| it.id).collect();
        Decision { planned_on: model.image.clone(), settings, moves, abandoned_targets, lost, state }
    }

    /// The command for the current `image`; none if nothing changes, or if brokers or settings have changed since the plan.
    pub fn change(&self, image: &Image) -> Option<Change> {
        let old = &self.planned_on;
        if (&image.brokers, &image.cluster_configs, &image.broker_configs, state(image))
            != (&old.brokers, &old.cluster_configs, &old.broker_configs, state(old))
        {
            return None;
        }
        let brokers = placement::brokers(image);
        let request = |topic: &TopicImage, partition, target| {
            let command = Reassign { topic: topic.name.to_string(), partition, target, other_factor: false };
            reassign(image, &brokers, &command, self.settings.elections).ok().flatten()
        };
        let (mut records, mut next, mut started) = (Vec::new(), self.state.clone(), Vec::new());
        let cancel = |it: &mut StartedMove| {
            let topic = image.topic_by_id(it.partition.0);
            let has_returned = it.reason.is_rebuild()
                && !self.lost.contains(&it.from)
                && image.is_in_sync(it.from, it.partition.0, it.partition.1);
            let is_useless =
                self.abandoned_targets.contains(&(it.partition, it.to)) || (has_returned && self.settings.may_move());
            let topic = topic.filter(|_| is_useless && it.is_in_progress(image));
            topic.and_then(|topic| request(topic, it.partition.1, None)).map(|record| records.push(record)).is_some()
        };
        let cancelled = next.moves.extract_if(.., cancel).collect();
        // Lost replicas do not wait for other copies.
        let slot = |to: i32, reason: Reason| (to, reason.is_rebuild());
        let mut copies = BTreeMap::<_, usize>::new();
        next.moves.iter().for_each(|it| *copies.entry(slot(it.to, it.reason)).or_default() += 1);
        for planned in &self.moves {
            if records.len().max(next.moves.len()) >= MAX_MOVES {
                break;
            }
            let Some(topic) = self.unchanged_topic(image, planned) else { continue };
            let only_in = |one: &[i32], other: &[i32]| one.iter().copied().find(|id| !other.contains(id));
            let record = match only_in(&planned.from, &planned.to).zip(only_in(&planned.to, &planned.from)) {
                None => self.change_leader(image, topic, planned),
                Some((_, to)) if copies.get(&slot(to, planned.reason)) >= Some(&self.settings.moves_per_broker) => None,
                Some((from, to)) => request(topic, planned.index, Some(planned.to.clone())).inspect(|_| {
                    *copies.entry(slot(to, planned.reason)).or_default() += 1;
                    next.moves.push(StartedMove {
                        partition: (topic.id, planned.index),
                        from,
                        to,
                        reason: planned.reason,
                    });
                }),
            };
            started.extend(record.is_some().then(|| planned.clone()));
            records.extend(record);
        }
        (!records.is_empty() || next != *state(image)).then_some(Change { records, state: next, started, cancelled })
    }

    /// The move's topic, if its settings and the partition are those of the plan.
    fn unchanged_topic<'a>(&self, image: &'a Image, planned: &Move) -> Option<&'a TopicImage> {
        let (old, index) = (self.planned_on.topic(&planned.topic)?, planned.index as usize);
        let topic = image.topic_by_id(old.id)?;
        (topic.configs == old.configs && topic.partitions.get(index) == old.partitions.get(index)).then_some(&**topic)
    }

    /// Reorders the replicas, and elects the first.
    fn change_leader(&self, image: &Image, topic: &TopicImage, planned: &Move) -> Option<Record> {
        let min_isr = rules(topic, &image.cluster_configs, least(image, self.settings.elections)).min_insync_replicas;
        let goal = Goal { replicas: Some(&planned.to), ..Goal::elect(Election::Preferred, min_isr) };
        let after = settle(topic.partitions.get(planned.index as usize)?, &goal, &|id| image.is_active(id))?;
        Some(Record::PartitionChanged { id: topic.id, partition: planned.index, state: after.state() })
    }
}
