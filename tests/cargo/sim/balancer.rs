//! The balancer never makes things worse, through failures of brokers, racks and controllers, and concurrently with users.

mod cluster;
mod healing;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cluster::{Cluster, DEFAULTS, HOUR, RACKS};
use jackdaw_broker_core::controller::balancer::loads::{PartitionReport, Report};
use jackdaw_broker_core::controller::balancer::{Balancer, Change};
use jackdaw_broker_core::controller::reassign::{Reassign, in_progress, is_in_progress, reassign};
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::metadata::placement;
use jackdaw_broker_core::metadata::record::Record;
use jackdaw_quorum::Machine;
use rand::RngExt;

const MINUTE: Duration = Duration::from_secs(60);
const ON: (&str, &str) = ("balancer.mode", "on");
const HEAL: (&str, &str) = ("balancer.mode", "heal");

impl Cluster {
    fn stop(&mut self, broker: i32) {
        let epoch = self.image().brokers[&broker].registration.epoch;
        self.apply(&[Record::BrokerFenced { broker, epoch, defaults: DEFAULTS }]);
    }

    /// The next controller has only a snapshot of the metadata.
    fn fail_over(&mut self) {
        let snapshot = self.machine.snapshot()();
        self.machine.restore(&snapshot).unwrap();
        (self.balancer, self.term) = (Balancer::default(), self.term + 1);
        self.apply(&[]);
    }

    fn request(&mut self, topic: &str, partition: i32, target: Option<Vec<i32>>) {
        let (image, command) =
            (self.image(), Reassign { topic: topic.to_owned(), partition, target, other_factor: false });
        self.apply(reassign(&image, &placement::brokers(&image), &command, DEFAULTS).unwrap().as_slice());
    }

    /// One round after `time`, in which no move completes.
    fn round(&mut self, time: Duration) -> Option<Change> {
        self.pass(time);
        let (decision, _) = self.plan();
        self.execute(&decision)
    }
}

fn replicas_on(image: &Image, broker: i32) -> usize {
    image.topics().flat_map(|it| &it.partitions).filter(|it| it.replicas.contains(&broker)).count()
}

/// Six brokers whose racks are repaired.
fn healed(settings: &[(&str, &str)]) -> Cluster {
    let mut cluster = Cluster::new(1, 6, settings);
    cluster.create("orders", 120, 3, &[]);
    cluster.run(2);
    cluster
}

/// A run with failures, and what the checks know independently of the balancer.
struct Run {
    cluster: Cluster,
    down_since: BTreeMap<i32, Duration>,
    started_at: BTreeMap<i32, Duration>,
    /// The time of the outages that have ended since each broker was last stable.
    downtime: BTreeMap<i32, Duration>,
    /// The partitions of `orders` that a user is reassigning.
    requested: BTreeSet<i32>,
}

impl Run {
    fn stop(&mut self, id: i32) {
        self.down_since.entry(id).or_insert(self.cluster.now);
        if self.started_at.remove(&id).is_some_and(|at| self.cluster.now >= at + 5 * MINUTE) {
            self.downtime.remove(&id);
        }
        self.cluster.stop(id);
    }

    fn start(&mut self, id: i32) {
        if let Some(since) = self.down_since.remove(&id) {
            *self.downtime.entry(id).or_default() += self.cluster.now - since;
        }
        self.started_at.insert(id, self.cluster.now);
        self.cluster.start(id);
    }

    fn disturb(&mut self) {
        let (image, rng) = (self.cluster.image(), &mut self.cluster.rng);
        let count = image.brokers.len() as i32;
        let (id, index) = (rng.random_range(0..count), rng.random_range(0..60));
        let partition = &image.topic("orders").unwrap().partitions[index as usize];
        match rng.random_range(0..100) {
            0..4 => self.stop(id),
            4 => (0..count).filter(|it| it % RACKS == id % RACKS).for_each(|it| self.stop(it)),
            5..9 => self.down_since.clone().into_keys().for_each(|it| self.start(it)),
            9..11 => {
                self.stop(id);
                self.start(id);
            }
            11 if count < 10 => self.start(count),
            12..16 if !is_in_progress(partition) && !partition.replicas.contains(&id) => {
                self.cluster.request("orders", index, Some([&[id], &partition.replicas[1..]].concat()));
                self.requested.insert(index);
            }
            _ => {}
        }
    }

    /// Returns the number of moves that have started.
    fn step(&mut self) -> usize {
        if self.cluster.rng.random_bool(0.02) {
            self.cluster.fail_over();
        }
        self.cluster.replicate(0.4);
        let image = self.cluster.image();
        self.requested.retain(|at| is_in_progress(&image.topic("orders").unwrap().partitions[*at as usize]));
        self.cluster.pass(2 * MINUTE);
        let (decision, status) = self.cluster.plan();
        let requested = status.moving.iter().filter(|it| it.reason == "requested").map(|it| it.partition);
        assert_eq!(BTreeSet::from_iter(requested), self.requested, "the balancer mistakes whose moves these are");
        // The metadata changes between the plan and its command.
        self.disturb();
        let before = self.cluster.image();
        let Some(change) = self.cluster.execute(&decision) else { return 0 };
        self.check(&before, &change);
        change.started.len()
    }

    fn check(&self, before: &Image, change: &Change) {
        for record in &change.records {
            let Record::PartitionChanged { id, partition, state } = record else { panic!("{record:?}") };
            let topic = before.topic_by_id(*id).unwrap();
            let old = &topic.partitions[*partition as usize];
            assert_ne!(&*topic.name, "pinned");
            assert!(
                &*topic.name != "orders" || !self.requested.contains(partition),
                "a user's reassignment is changed"
            );
            assert_eq!(state.isr, *old.isr);
            assert!(old.elr().iter().all(|it| state.replicas.contains(it)), "an eligible replica is removed");
            assert!(state.removing.is_empty() || old.leader >= 0, "a partition without a leader moves");
        }
        let now = self.cluster.now;
        let is_stable =
            |id: &i32| before.is_active(*id) && self.started_at.get(id).is_none_or(|at| now >= *at + 5 * MINUTE);
        let is_lost = |id: &i32| {
            let outage = self.down_since.get(id).map_or(Duration::ZERO, |at| now - *at);
            !is_stable(id) && outage + self.downtime.get(id).copied().unwrap_or_default() >= 15 * MINUTE
        };
        for it in &change.started {
            let leader = before.topic(&it.topic).unwrap().partitions[it.index as usize].leader;
            let mut added = it.to.iter().filter(|id| !it.from.contains(id));
            assert!(is_stable(&leader) && added.all(is_stable), "the leader or the target is unstable: {it:?}");
            let is_rebuild = it.from.iter().any(|id| !it.to.contains(id) && is_lost(id));
            let is_settled = before.brokers.keys().all(|id| is_stable(id) || is_lost(id));
            assert!(is_rebuild || is_settled, "moves during a restart, or before the timeout: {it:?}");
        }
    }
}

#[test]
fn balancer_keeps_its_rules_through_failures_and_repairs_the_cluster_afterwards() {
    let seeds = std::env::var("SIM_SEEDS").ok().and_then(|it| it.parse().ok()).unwrap_or(super::SEEDS).div_ceil(25);
    let mut moves = 0;
    for seed in jackdaw_test_seeds::seeds(seeds) {
        println!("seed {seed}");
        let mut cluster = Cluster::new(seed, 4 + (seed % 2) as i32 * 2, &[ON, ("balancer.load.window.ms", "7200000")]);
        cluster.create("orders", 60, 3, &[]);
        cluster.create("zonal", 10, 2, &[("preferred.leader.racks", "1")]);
        cluster.create("single", 2, 1, &[]);
        cluster.create("pinned", 1, 3, &[("balancer.pinned", "true")]);
        let (down_since, started_at, downtime, requested) = Default::default();
        let mut run = Run { cluster, down_since, started_at, downtime, requested };
        moves += (0..300).map(|_| run.step()).sum::<usize>();
        run.down_since.clone().into_keys().for_each(|id| run.start(id));
        run.cluster.run(5);
        run.stop(0);
        run.cluster.run(4);
        let image = run.cluster.image();
        for (name, factor) in [("orders", 3), ("zonal", 2)] {
            for it in &image.topic(name).unwrap().partitions {
                assert_eq!(BTreeSet::from_iter(it.isr.iter().map(|id| id % RACKS)).len(), factor, "{it:?}");
                assert!(it.replicas.len() == factor && (name == "orders" || it.replicas[0] % RACKS == 1), "{it:?}");
            }
        }
    }
    assert!(moves as u64 > 30 * seeds, "only {moves} moves");
}

#[test]
fn balanced_cluster_commits_nothing_for_a_week_of_daily_load_changes() {
    let mut cluster = Cluster::new(1, 9, &[ON]);
    (0..20).for_each(|topic| cluster.create(&format!("t{topic}"), 50, 3, &[]));
    assert!(cluster.run(50) > 100);
    assert!(cluster.plan().1.brokers.iter().all(|it| it.leaders.abs_diff(111) <= 11));
    assert!((0..7 * 24).all(|_| cluster.round(HOUR).is_none()));
}

#[test]
fn upgraded_or_paused_cluster_only_shows_its_plan() {
    for (settings, mode) in [(&[][..], "plan"), (&[ON, ("balancer.paused", "true")], "on")] {
        let mut cluster = healed(settings);
        cluster.stop(0);
        assert_eq!(cluster.run(1), 0);
        let (status, lost) = (cluster.plan().1, replicas_on(&cluster.image(), 0));
        assert_eq!(
            (&*status.mode, &*status.planned[0].reason, status.blocked_replicas),
            (mode, "broker is lost", lost)
        );
    }
}

#[test]
fn heal_fills_a_new_broker_across_a_failover_but_not_one_that_was_drained() {
    let mut cluster = healed(&[HEAL, ("balancer.max.moves.per.broker", "1")]);
    cluster.start(6);
    assert_eq!(cluster.round(HOUR).unwrap().started.len(), 1);
    cluster.fail_over();
    cluster.run(3);
    assert!(replicas_on(&cluster.image(), 6) > 10);
    cluster.configure(Some(6), &[("cordoned.log.dirs", "*")]);
    cluster.run(2);
    cluster.configure(Some(6), &[]);
    cluster.run(2);
    assert_eq!(replicas_on(&cluster.image(), 6), 0);
}

#[test]
fn degraded_broker_gets_neither_replicas_nor_leaders_until_it_has_recovered() {
    let mut cluster = healed(&[ON]);
    cluster.start(6);
    cluster.balancer.observe_degraded([6].into(), cluster.now);
    cluster.run(3);
    assert_eq!(replicas_on(&cluster.image(), 6), 0);
    cluster.balancer.observe_degraded([].into(), cluster.now);
    cluster.run(3);
    assert!(replicas_on(&cluster.image(), 6) > 10);
}

#[test]
fn wider_tolerance_causes_fewer_moves() {
    let [narrow, wide] = ["5", "100"].map(|percent| {
        let mut cluster = healed(&[HEAL]);
        cluster.configure(None, &[ON, ("balancer.tolerance.percent", percent)]);
        cluster.run(1)
    });
    assert!(narrow > 0 && wide == 0, "{narrow} and {wide}");
}

#[test]
fn moves_to_a_lost_broker_are_cancelled() {
    let mut cluster = healed(&[HEAL]);
    cluster.start(6);
    let started = cluster.round(HOUR).unwrap().started.len();
    cluster.stop(6);
    assert!(cluster.round(MINUTE).is_none());
    assert_eq!(cluster.round(HOUR).unwrap().cancelled.len(), started);
    assert_eq!(replicas_on(&cluster.image(), 6), 0);
}

#[test]
fn move_that_a_user_has_cancelled_does_not_start_again_at_once() {
    let mut cluster = healed(&[HEAL, ("balancer.max.moves.per.broker", "500")]);
    cluster.configure(Some(0), &[("cordoned.log.dirs", "*")]);
    let index = cluster.round(HOUR).unwrap().started[0].index;
    cluster.request("orders", index, None);
    for (time, is_moving) in [(MINUTE, false), (30 * MINUTE, false), (HOUR, true)] {
        cluster.round(time);
        assert_eq!(in_progress(cluster.image().topic("orders").unwrap()).any(|it| it.0 == index), is_moving);
    }
}

#[test]
fn lost_replica_stays_while_the_log_of_its_leader_is_corrupt() {
    let mut cluster = healed(&[HEAL]);
    cluster.stop(0);
    cluster.pass(HOUR);
    let image = cluster.image();
    let topic = image.topic("orders").unwrap();
    let (index, partition) = (0..).zip(&topic.partitions).find(|(_, it)| it.replicas.contains(&0)).unwrap();
    let partitions = vec![PartitionReport { id: (topic.id, index), size: None, traffic: [0; 2] }];
    let leader = (partition.leader, image.brokers[&partition.leader].registration.epoch);
    cluster.loads.add(&image, leader, Report { partitions, ..Report::default() });
    let status = cluster.plan().1;
    assert!(status.blocked_replicas == 1 && status.planned.iter().all(|it| it.partition != index), "{status:?}");
}

#[test]
fn lost_replicas_are_rebuilt_although_a_user_has_cancelled_their_earlier_moves() {
    let mut cluster = healed(&[HEAL]);
    cluster.configure(Some(0), &[("cordoned.log.dirs", "*")]);
    cluster.round(HOUR).unwrap().started.iter().for_each(|it| cluster.request("orders", it.index, None));
    cluster.stop(0);
    cluster.run(1);
    assert_eq!(replicas_on(&cluster.image(), 0), 0);
}

#[test]
fn reassignment_to_a_lost_broker_is_reported_and_does_not_hold_up_the_balancer() {
    let mut cluster = Cluster::new(1, 6, &[HEAL]);
    cluster.create("orders", 120, 3, &[]);
    cluster.start(6);
    cluster.request("orders", 0, Some(vec![6, 1, 2]));
    cluster.stop(6);
    assert!(!cluster.round(HOUR).unwrap().started.is_empty());
    cluster.round(MINUTE);
    cluster.pass(HOUR);
    let warnings = cluster.plan().1.warnings;
    assert!(warnings[0].contains("over an hour") && warnings[1].contains("lost broker: orders-0"), "{warnings:?}");
}

#[test]
fn rebuild_is_cancelled_when_the_lost_replica_rejoins_the_isr() {
    let mut cluster = healed(&[HEAL]);
    cluster.stop(0);
    let started = cluster.round(HOUR).unwrap().started.len();
    // The only target in that rack, so that no copy completes.
    cluster.stop(RACKS);
    cluster.start(0);
    assert!(cluster.round(MINUTE).is_none());
    cluster.replicate(1.0);
    assert_eq!(cluster.round(MINUTE).unwrap().cancelled.len(), started);
}
