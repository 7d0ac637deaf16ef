//! The real metadata and the real balancer, with simulated brokers. `benchmark.rs` uses it too.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use jackdaw_balancer::disks::Space;
use jackdaw_balancer::status::{Disk, Status};
use jackdaw_broker_core::config::Config;
use jackdaw_broker_core::controller::balancer::loads::{Loads, PartitionReport, Report};
use jackdaw_broker_core::controller::balancer::{Balancer, Change, Decision, Settings};
use jackdaw_broker_core::metadata::codec;
use jackdaw_broker_core::metadata::election::{Election, Goal, settle};
use jackdaw_broker_core::metadata::image::{Configs, Image};
use jackdaw_broker_core::metadata::machine::{self, CommandResult, MetadataMachine};
use jackdaw_broker_core::metadata::record::{ElectionDefaults, Record, Registration};
use jackdaw_quorum::{At, Command, Machine};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use uuid::Uuid;

pub(crate) const DEFAULTS: ElectionDefaults = ElectionDefaults { min_insync_replicas: 2, unclean: false };
pub(crate) const HOUR: Duration = Duration::from_secs(3600);
pub(crate) const RACKS: i32 = 3;

/// The means of a partition over a day, and the hour of its peak.
struct Workload {
    size: f64,
    rates: [f64; 2],
    peak_hour: f64,
}

pub(crate) struct Cluster {
    pub(crate) machine: MetadataMachine,
    pub(crate) balancer: Balancer,
    pub(crate) loads: Loads,
    pub(crate) term: u64,
    pub(crate) now: Duration,
    pub(crate) rng: StdRng,
    workloads: BTreeMap<Uuid, Vec<Workload>>,
    file: Config,
}

fn configs(settings: &[(&str, &str)]) -> Configs {
    settings.iter().map(|(name, value)| (name.to_string(), value.to_string())).collect()
}

impl Cluster {
    /// Broker `n` is in rack `n % RACKS`.
    pub(crate) fn new(seed: u64, brokers: i32, settings: &[(&str, &str)]) -> Cluster {
        let (balancer, loads, term, now, workloads, file) = Default::default();
        let (machine, rng) = (MetadataMachine::new(Arc::default()), StdRng::seed_from_u64(seed));
        let mut cluster = Cluster { machine, balancer, loads, term, now, rng, workloads, file };
        cluster.configure(None, settings);
        (0..brokers).for_each(|id| cluster.start(id));
        cluster
    }

    pub(crate) fn image(&self) -> Image {
        self.machine.catalog().image().clone()
    }

    fn commit(&mut self, command: Command) {
        let result = machine::result_of(&self.machine.apply(At { term: self.term, index: 0 }, command));
        assert!(matches!(result, CommandResult::Applied(_)), "{result:?}");
        self.balancer.observe(self.machine.catalog().image(), self.now);
    }

    pub(crate) fn apply(&mut self, records: &[Record]) {
        self.commit(codec::encode(&self.image(), self.image().version, records));
    }

    pub(crate) fn configure(&mut self, broker: Option<i32>, settings: &[(&str, &str)]) {
        self.apply(&[Record::BrokerConfigsChanged { broker, configs: configs(settings) }]);
    }

    pub(crate) fn start(&mut self, broker: i32) {
        let epoch = self.image().version as i64;
        let registration = Registration {
            epoch,
            incarnation: Uuid::from_u128(self.rng.random()),
            rack: Some((broker % RACKS).to_string()),
            listeners: Vec::new(),
            dirs: vec![broker.to_string()],
            message_max_bytes: 1,
            replica_fetch_max_bytes: None,
            write_caching: false,
            min_insync_replicas: Some(DEFAULTS.min_insync_replicas),
            reads: 0,
            settings: Configs::new(),
        };
        self.apply(&[
            Record::BrokerRegistered { broker, registration, unclean: false, defaults: DEFAULTS },
            Record::BrokerUnfenced { broker, epoch, defaults: DEFAULTS },
        ]);
    }

    /// Lower broker ids get more replicas, a tenth of the partitions have two replicas in one rack, and loads are skewed.
    pub(crate) fn create(&mut self, name: &str, partitions: usize, factor: usize, settings: &[(&str, &str)]) {
        let (brokers, rng) = (self.image().brokers.len() as i32, &mut self.rng);
        let (id, mut assignments) = (Uuid::from_u128(rng.random()), vec![Vec::new(); partitions]);
        for replicas in &mut assignments {
            let modulus = if rng.random_bool(0.1) { brokers } else { RACKS };
            while replicas.len() < factor {
                let next = (rng.random::<f64>().powf(1.2) * f64::from(brokers)) as i32;
                if replicas.iter().all(|it: &i32| it % modulus != next % modulus) {
                    replicas.push(next);
                }
            }
        }
        let peak_hour = rng.random_range(0.0..24.0);
        let mut skewed = |most: f64| most / rng.random_range(1.0..1000.0);
        let workload = |_| Workload { size: skewed(1e11), rates: [skewed(2e7), skewed(1e8)], peak_hour };
        self.workloads.insert(id, (0..partitions).map(workload).collect());
        self.apply(&[Record::TopicCreated { name: name.to_owned(), id, assignments, configs: configs(settings) }]);
    }

    /// In each partition with a leader, a running replica joins the ISR with this probability.
    pub(crate) fn replicate(&mut self, probability: f64) {
        let (image, mut records) = (self.image(), Vec::new());
        for topic in image.topics() {
            for (partition, before) in (0..).zip(&topic.partitions) {
                let behind = before.replicas.iter().find(|id| !before.isr.contains(id) && image.is_active(**id));
                let Some(joins) = behind.filter(|_| before.leader >= 0 && self.rng.random_bool(probability)) else {
                    continue;
                };
                let isr = [&before.isr[..], &[*joins]].concat();
                let goal = Goal { isr: Some(&isr), ..Goal::elect(Election::Online, DEFAULTS.min_insync_replicas) };
                let after = settle(before, &goal, &|id| image.is_active(id)).expect("the ISR has changed");
                assert!(after.isr.len() >= before.isr.len(), "the ISR shrinks from {before:?} to {after:?}");
                records.push(Record::PartitionChanged { id: topic.id, partition, state: after.state() });
            }
        }
        self.apply(&records);
    }

    /// Lets time pass, and the brokers report. Within a day, sizes vary by 30 % and rates by 80 %, each with 5 % of noise.
    pub(crate) fn pass(&mut self, time: Duration) {
        self.now += time;
        let (image, hour) = (self.image(), self.now.div_duration_f64(HOUR));
        let mut led = BTreeMap::<i32, Vec<PartitionReport>>::new();
        for topic in image.topics() {
            for ((index, partition), load) in (0..).zip(&topic.partitions).zip(&self.workloads[&topic.id]) {
                let phase = ((hour - load.peak_hour) / 24.0 * std::f64::consts::TAU).cos();
                let mut vary =
                    |mean: f64, share: f64| (mean * (1.0 + share * phase) * self.rng.random_range(0.95..1.05)) as u64;
                let (size, traffic) =
                    (Some(vary(load.size, 0.3)), load.rates.map(|it| vary(it * time.as_secs_f64(), 0.8)));
                led.entry(partition.leader).or_default().push(PartitionReport { id: (topic.id, index), size, traffic });
            }
        }
        self.loads.enter_term(self.term, self.now - time);
        for (id, broker) in image.brokers.iter().filter(|(_, it)| it.is_active()) {
            let disks = Some(vec![Disk { space: Space { capacity: 1 << 50, used: 0 }, ..Disk::default() }]);
            let report = Report { is_first: true, partitions: led.remove(id).unwrap_or_default(), disks };
            assert!(self.loads.add(&image, (*id, broker.registration.epoch), report));
        }
        self.loads.advance(&image, self.settings(&image).load_window, self.now);
    }

    fn settings(&self, image: &Image) -> Settings {
        let config = self.file.with_dynamic(Configs::clone(&image.cluster_configs), Configs::new());
        Settings::of(&config.expect("the settings are valid"), image, 0)
    }

    pub(crate) fn plan(&mut self) -> (Decision, Status) {
        let image = self.image();
        self.balancer.round(&image, &self.loads, &self.settings(&image), self.now)
    }

    pub(crate) fn execute(&mut self, decision: &Decision) -> Option<Change> {
        let change = decision.change(&self.image())?;
        let records = [change.records.clone(), vec![Record::BalancerChanged(change.state.clone())]];
        self.commit(codec::encode(&self.image(), self.image().version, &records.concat()));
        Some(change)
    }

    /// Each hour, completes moves until the balancer starts none. Returns their number.
    pub(crate) fn run(&mut self, hours: u32) -> usize {
        let mut moves = 0;
        for _ in 0..hours {
            self.pass(HOUR);
            loop {
                self.replicate(1.0);
                let (decision, _) = self.plan();
                let Some(change) = self.execute(&decision) else { break };
                moves += change.started.len();
                assert!(moves < 20 * self.image().partition_count(), "the balancer oscillates");
            }
        }
        moves
    }
}
