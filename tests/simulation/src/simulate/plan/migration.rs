//! Draws a migration: clients move between the source and the cluster that mirrors it, until that is promoted.
//!
//! The nodes of both clusters crash, pause and are partitioned, and so is the link between them. No disk has a fault.

use std::time::Duration;

use rand::rngs::StdRng;
use rand::seq::{IndexedRandom, SliceRandom};
use rand::{RngExt, SeedableRng};

use super::{EPISODES, NODE_FAULTS, Planner, REPLICAS, Setup, Step, broker_address, draw_setup, pick};

/// The topic that the source has and the mirror copies.
pub(crate) const MIRRORED_TOPIC: &str = "orders";

pub(super) fn draw(seed: u64) -> (Setup, Vec<Step>) {
    let random = &mut StdRng::seed_from_u64(seed);
    let count = random.random_range(1..=3);
    let faults = Vec::from_iter(NODE_FAULTS.sample(random, count).copied());
    let setup = Setup { nodes: REPLICAS, source_nodes: REPLICAS, ..draw_setup(random, &faults) };
    let mut planner = Planner { random, setup: &setup, faults, steps: vec![Step::ExpectRecovery] };
    (0..EPISODES).for_each(|_| planner.add_migration_episode());
    planner.add_promotion();
    planner.add_migration_episode();
    let steps = planner.steps;
    (setup, steps)
}

impl Planner<'_> {
    fn add_migration_episode(&mut self) {
        self.steps.push(Step::Sleep(Duration::from_millis(self.random.random_range(0..3_000))));
        self.add_migration_faults(1, 5);
        self.add_sleep();
        if self.random.random_bool(0.5) {
            let absent = self.random.random_range(self.setup.all_nodes());
            self.steps.push(Step::ExpectServiceWithout(absent));
        }
        self.steps.push(if self.random.random_bool(0.3) { Step::Heal } else { Step::ExpectRecovery });
    }

    fn add_promotion(&mut self) {
        self.steps.push(Step::MoveClients);
        let source = Vec::from_iter(self.setup.source());
        match self.random.random_range(0..6) {
            0 => return self.steps.push(Step::ExpectSmoothPromotion),
            1 => {
                self.add_migration_faults(0, 2);
                // The source is lost, or it still stores forwarded batches that are never copied.
                if self.random.random() {
                    self.steps.push(Step::CutPower(source));
                } else {
                    self.steps.extend((1..=REPLICAS).map(|node| Step::Partition(node, source.clone())));
                }
                self.add_sleep();
                self.steps.push(Step::FailOver);
            }
            2 => {
                self.add_migration_faults(0, 2);
                self.steps.push(Step::FailOver);
            }
            _ => {
                self.add_migration_faults(0, 1);
                self.steps.push(Step::Promote);
            }
        }
        self.add_migration_faults(1, 3);
        self.add_sleep();
        self.steps.push(Step::ExpectRecovery);
    }

    /// Each is a fault within one cluster, a partition of the link, or an election.
    fn add_migration_faults(&mut self, least: usize, most: usize) {
        for _ in 0..self.random.random_range(least..=most) {
            let mut clusters = [self.shuffled(REPLICAS), self.shuffled(REPLICAS)];
            clusters[1].iter_mut().for_each(|node| *node += REPLICAS);
            clusters.shuffle(self.random);
            let [nodes, others] = clusters;
            match self.random.random_range(0..5) {
                0 => {
                    self.add_sleep();
                    let (near, far) = (pick(self.random, &[1, REPLICAS]), pick(self.random, &[1, REPLICAS]));
                    self.steps.extend(nodes[..near].iter().map(|node| Step::Partition(*node, others[..far].to_vec())));
                }
                1 => self.add_election(&nodes),
                _ => self.add_fault(&nodes),
            }
            self.steps.extend(nodes.into_iter().filter(|_| self.random.random_bool(0.3)).map(Step::Start));
        }
    }

    /// Makes the first of a cluster's nodes the leader of the mirrored topic.
    fn add_election(&mut self, nodes: &[usize]) {
        let options = format!("{MIRRORED_TOPIC} --bootstrap-server {} --yes", broker_address(nodes[0]));
        self.steps.extend([
            Step::Command(format!("topic reassign {options} --replicas {},{},{}", nodes[0], nodes[1], nodes[2])),
            Step::Sleep(Duration::from_secs(1)),
            Step::Command(format!("topic elect {options}")),
            Step::Sleep(Duration::from_millis(300)),
        ]);
    }
}
