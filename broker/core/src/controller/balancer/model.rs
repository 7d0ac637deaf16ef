//! The cluster as the planner and the status see it. A reassignment in progress counts as complete.

use std::collections::{BTreeMap, BTreeSet};

use jackdaw_balancer::plan::{self, Mobility, Node, Part, Reason};
use jackdaw_balancer::status::{BrokerStatus, LISTED_MOVES, MoveStatus, Status};

use super::loads::{Loads, PartitionLoad};
use super::offline_logs::Replica;
use super::settings::Settings;
use crate::controller::log_election::PartitionId;
use crate::controller::reassign::{in_progress, is_in_progress};
use crate::metadata::balancer::{is_pinned, state};
use crate::metadata::election::rules;
use crate::metadata::image::{Image, PartitionImage};
use crate::metadata::placement::is_cordoned;

pub(super) struct Model<'a> {
    pub(super) image: &'a Image,
    pub(super) loads: &'a Loads,
    pub(super) settings: &'a Settings,
    /// The registered brokers, and the unregistered ones that still have replicas.
    pub(super) nodes: BTreeMap<i32, Node>,
    /// The lost replicas of brokers that are not lost.
    pub(super) lost_logs: BTreeSet<Replica>,
    /// The brokers from which reassignments are removing replicas.
    pub(super) shedding: BTreeSet<i32>,
    /// Users' reassignments to a lost broker, and whether they have others.
    pub(super) stranded: Vec<PartitionId>,
    pub(super) has_user_moves: bool,
    /// A leader's report is missing, so the next plan may find more moves.
    pub(super) is_incomplete: bool,
    totals: BTreeMap<i32, Totals>,
    moving: Vec<MoveStatus>,
}

/// The load of one broker.
#[derive(Clone, Copy, Default)]
struct Totals {
    load: plan::Load,
    traffic: u64,
}

impl<'a> Model<'a> {
    pub(super) fn new(
        image: &'a Image,
        loads: &'a Loads,
        settings: &'a Settings,
        mut lost_logs: BTreeSet<Replica>,
        is_lost: impl Fn(i32) -> bool,
    ) -> Self {
        let (mut totals, mut part, mut is_incomplete) = (BTreeMap::<i32, Totals>::new(), Part::default(), false);
        for topic in image.topics() {
            for (partition, load) in topic.partitions.iter().zip(loads.of_topic(topic.id)) {
                fill(&mut part, partition, &load);
                is_incomplete |= image.is_active(partition.leader) && load.intact_on != Some(partition.leader);
                partition.removing().iter().for_each(|id| _ = totals.entry(*id).or_default());
                for (at, id) in part.replicas.iter().enumerate() {
                    let total = totals.entry(*id).or_default();
                    total.load.add(&part, at == 0);
                    total.traffic += part.traffic(at == 0);
                }
            }
        }
        lost_logs.retain(|(_, broker)| !is_lost(*broker));
        let nodes =
            totals.keys().chain(image.brokers.keys()).map(|&id| (id, node(image, loads, id, is_lost(id)))).collect();
        let (moving, shedding, stranded) = Default::default();
        let mut model = Model {
            image,
            loads,
            settings,
            nodes,
            lost_logs,
            shedding,
            stranded,
            has_user_moves: false,
            is_incomplete,
            totals,
            moving,
        };
        model.add_reassignments();
        model
    }

    fn add_reassignments(&mut self) {
        let own = state(self.image).moves.iter().filter(|it| it.is_in_progress(self.image));
        let reasons: BTreeMap<_, _> = own.map(|it| (it.partition, it.reason)).collect();
        for topic in self.image.topics() {
            for (index, partition) in in_progress(topic) {
                let id = (topic.id, index);
                self.expect_copy(id, partition.removing(), partition.adding());
                self.shedding.extend(partition.removing());
                let is_lost = |id| self.nodes.get(id).is_some_and(|it| it.evacuation == Some(Reason::LostBroker));
                match (reasons.contains_key(&id), partition.adding().iter().any(is_lost)) {
                    (true, _) => {}
                    (false, true) => self.stranded.push(id),
                    (false, false) => self.has_user_moves = true,
                }
                self.moving.push(MoveStatus {
                    topic: topic.name.to_string(),
                    partition: index,
                    from: without(partition, partition.adding()).collect(),
                    to: without(partition, partition.removing()).collect(),
                    bytes: self.loads.size(id).map(|size| size * partition.adding().len() as u64),
                    reason: reasons.get(&id).unwrap_or(&Reason::Requested).describe().to_owned(),
                });
            }
        }
    }

    /// Counts a move that the brokers' disks may not show yet.
    pub(super) fn expect_copy(&mut self, id: PartitionId, from: &[i32], to: &[i32]) {
        let size = self.loads.size(id).unwrap_or(0);
        from.iter().for_each(|id| _ = self.nodes.entry(*id).and_modify(|node| node.departing += size));
        to.iter().for_each(|id| _ = self.nodes.entry(*id).and_modify(|node| node.arriving += size));
    }

    /// The number of lost replicas that no reassignment is replacing.
    pub(super) fn lost_replicas(&self) -> usize {
        let brokers = self.nodes.values().filter(|it| it.evacuation == Some(Reason::LostBroker));
        let on_lost_brokers: usize = brokers.filter_map(|it| self.totals.get(&it.id)).map(|it| it.load.replicas).sum();
        let stays = |((topic, index), broker): &&Replica| {
            let partition = self.image.topic_by_id(*topic).and_then(|it| it.partitions.get(*index as usize));
            partition.is_some_and(|it| !it.removing().contains(broker))
        };
        on_lost_brokers + self.lost_logs.iter().filter(stays).count()
    }

    /// `limit` returns the most that may change about a partition with this leader.
    pub(super) fn parts(&self, limit: impl Fn(PartitionId, i32) -> Mobility) -> Vec<Part> {
        let mut parts = Vec::with_capacity(self.image.partition_count());
        for topic in self.image.topics() {
            let leader_racks =
                plan::leader_racks(topic.configs.get(jackdaw_balancer::LEADER_RACKS).map_or("", |it| it));
            let common = Part { topic: topic.name.clone(), leader_racks, ..Part::default() };
            let min_isr = rules(topic, &self.image.cluster_configs, self.settings.elections).min_insync_replicas;
            for ((index, partition), load) in (0..).zip(&topic.partitions).zip(self.loads.of_topic(topic.id)) {
                let is_fixed = is_pinned(topic) || load.intact_on != Some(partition.leader);
                let mobility = if is_fixed { Mobility::Fixed } else { self.mobility(partition, min_isr) };
                let id = (topic.id, index);
                let mut part = Part { index, mobility: mobility.min(limit(id, partition.leader)), ..common.clone() };
                part.offline.extend(partition.replicas.iter().filter(|it| self.lost_logs.contains(&(id, **it))));
                fill(&mut part, partition, &load);
                parts.push(part);
            }
        }
        parts
    }

    fn mobility(&self, partition: &PartitionImage, min_isr: i32) -> Mobility {
        if is_in_progress(partition) || partition.is_recovering() || !self.image.is_active(partition.leader) {
            Mobility::Fixed
        } else if partition.isr.len() < partition.replicas.len() {
            Mobility::LostReplica
        } else if (partition.replicas.len() as i32) < min_isr {
            // An additional replica would raise the minimum in effect, and acks=all would fail until it has caught up.
            Mobility::Leader
        } else {
            Mobility::Free
        }
    }

    /// The status without a plan.
    pub(super) fn status(&self, waiting: Option<String>) -> Status {
        Status {
            mode: self.settings.mode.name().to_owned(),
            paused: self.settings.is_paused,
            waiting,
            blocked_replicas: self.lost_replicas(),
            brokers: self.nodes.values().map(|node| self.broker_status(node)).collect(),
            moving: self.moving.iter().take(LISTED_MOVES).cloned().collect(),
            moving_count: self.moving.len(),
            ..Status::default()
        }
    }

    fn broker_status(&self, node: &Node) -> BrokerStatus {
        let Totals { load, traffic } = self.totals.get(&node.id).copied().unwrap_or_default();
        let state = match node.evacuation {
            Some(Reason::LostBroker) => "lost",
            Some(_) => "cordoned",
            None if !self.image.is_active(node.id) => "down",
            None if state(self.image).new_brokers.contains(&node.id) => "new",
            None => "active",
        };
        BrokerStatus {
            id: node.id,
            rack: node.rack.clone(),
            state: state.to_owned(),
            replicas: load.replicas,
            leaders: load.leaders,
            bytes: (load.unknown_sizes == 0).then_some(load.bytes),
            bytes_per_second: self.loads.has_rates.then_some(traffic),
            disks: self.loads.disks(self.image, node.id).unwrap_or_default().to_vec(),
        }
    }
}

fn node(image: &Image, loads: &Loads, id: i32, is_lost: bool) -> Node {
    let disks = loads.disks(image, id).unwrap_or_default().iter().filter(|disk| !disk.cordoned);
    let disks: Vec<_> = disks.map(|disk| disk.space).collect();
    let cordoned = (image.is_active(id) && is_cordoned(image, id)).then_some(Reason::CordonedBroker);
    Node {
        id,
        rack: image.brokers.get(&id).and_then(|it| it.registration.rack.clone()),
        open: image.is_active(id) && cordoned.is_none() && !disks.is_empty(),
        evacuation: if is_lost { Some(Reason::LostBroker) } else { cordoned },
        disks,
        ..Node::default()
    }
}

fn fill(part: &mut Part, partition: &PartitionImage, load: &PartitionLoad) {
    part.replicas.clear();
    part.replicas.extend(without(partition, partition.removing()));
    (part.bytes, part.peak_bytes) = (load.size, load.peaks[0].max(load.peaks[1]));
    [part.produced, part.consumed] = load.rates;
}

fn without(partition: &PartitionImage, others: &[i32]) -> impl Iterator<Item = i32> {
    partition.replicas.iter().copied().filter(|id| !others.contains(id))
}
