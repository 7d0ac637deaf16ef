//! A cluster under traffic: the steps of events, and the measurement of their outages.

use std::collections::{BTreeMap, BTreeSet};
use std::thread::sleep;
use std::time::{Duration, Instant};

use jackdaw_test_support::Cluster;
use jackdaw_test_support::messages::metadata_response::MetadataResponsePartition;
use rustix::process::Signal;

use crate::diagnosis;
use crate::topic::{PARTITIONS, Topic};
use crate::traffic::{Partition, Traffic};
use crate::verdict::{self, Alarms};

/// The longest time for which a partition may acknowledge no write.
pub(crate) const MAX_OUTAGE: Duration = Duration::from_secs(10);
/// A measurement continues for this long after its event, because the cluster's reaction can cause an outage too.
const REACTION: Duration = Duration::from_secs(2);
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(200);

pub(crate) struct Run {
    pub(crate) traffic: Traffic,
    pub(crate) cluster: Cluster,
    /// The assignment before the event.
    replicas: BTreeMap<Partition, Vec<i32>>,
    measured_from: Instant,
    /// The output of the processes that were replaced.
    earlier_output: String,
}

impl Run {
    pub(crate) fn new(cluster: Cluster, brokers: &[i32], topics: &[Topic], acks: i16) -> Run {
        let mut replicas = BTreeMap::new();
        for (topic, index) in topics.iter().flat_map(|it| (0..PARTITIONS).map(move |index| (*it, index))) {
            let partition = cluster.wait_for("the assignment", |it| it.partition(&topic.name(), index));
            replicas.insert((topic, index), partition.replica_nodes.iter().map(|id| id.0).collect());
        }
        let traffic = Traffic::start(&cluster, brokers, topics, acks);
        cluster.wait_for("the first writes", |_| replicas.keys().all(|it| traffic.acks(*it).len() >= 3).then_some(()));
        Run { traffic, cluster, replicas, measured_from: Instant::now(), earlier_output: String::new() }
    }

    /// Freezes these nodes at one instant, with writes in flight.
    pub(crate) fn freeze(&self, ids: &[i32]) {
        self.traffic.busy_during(|| ids.iter().for_each(|id| self.cluster.signal(*id, Signal::STOP)));
    }

    pub(crate) fn kill(&mut self, ids: &[i32]) {
        self.freeze(ids);
        self.cluster.kill_all(ids);
    }

    pub(crate) fn shut_down(&mut self, id: i32) {
        assert!(self.cluster.stop(id).success(), "the shutdown of node {id} has failed");
    }

    pub(crate) fn launch(&mut self, id: i32) {
        self.earlier_output += &format!("--- an earlier process of node {id}:\n{}", self.cluster.said(id));
        self.cluster.launch(id);
    }

    pub(crate) fn start(&mut self, ids: &[i32]) {
        ids.iter().for_each(|id| self.launch(*id));
        ids.iter().for_each(|id| self.cluster.wait_ready(*id));
    }

    /// Starts nodes that partitions cannot work without, and measures from the beginning of their startup.
    pub(crate) fn restore(&mut self, ids: &[i32]) {
        self.measure_from_now();
        self.start(ids);
    }

    pub(crate) fn measure_from_now(&mut self) {
        self.measured_from = Instant::now();
    }

    /// Checks the outages since the last measurement, in the partitions that have enough replicas without the `absent` nodes.
    #[track_caller]
    pub(crate) fn expect_writes_without(&mut self, absent: &[i32]) {
        self.expect_diagnosis(absent);
        let (end, mut longest) = (Instant::now() + REACTION, BTreeMap::<String, Duration>::new());
        for (&(topic, index), replicas) in &self.replicas {
            if replicas.iter().filter(|id| !absent.contains(id)).count() >= topic.min_isr {
                let (name, outage) = (topic.name(), self.outage((topic, index), end));
                assert!(
                    outage <= MAX_OUTAGE,
                    "{name}-{index} on {replicas:?} acknowledged no write for {outage:.1?} without {absent:?}: {:?}",
                    self.cluster.partition(&name, index)
                );
                longest.entry(name).and_modify(|it| *it = outage.max(*it)).or_insert(outage);
            }
        }
        assert!(!longest.is_empty(), "no partition can work without {absent:?}");
        println!("outages without {absent:?}: {longest:.1?}");
        self.measure_from_now();
    }

    /// Waits until each partition has acknowledged a new write, or none for too long. `doctor` must explain the latter.
    #[track_caller]
    pub(crate) fn expect_diagnosis(&self, faulty: &[i32]) {
        if faulty.is_empty() {
            return;
        }
        let (began, last_ack) = (Instant::now(), |it: &Partition| self.traffic.acks(*it).pop().unwrap());
        let is_unavailable = |it: &Partition| last_ack(it).received.elapsed() > MAX_OUTAGE;
        while !self.replicas.keys().all(|it| last_ack(it).sent > began || is_unavailable(it)) {
            sleep(POLL_INTERVAL);
        }
        let mut unexplained = Vec::from_iter(self.replicas.keys().copied().filter(is_unavailable));
        if unexplained.is_empty() {
            return;
        }
        let findings = diagnosis::findings(&self.cluster);
        let kinds = BTreeSet::from_iter(findings.iter().filter_map(|it| it["kind"].as_str()));
        println!("{} partitions are unavailable without {faulty:?}, and doctor reports {kinds:?}", unexplained.len());
        unexplained.retain(|(topic, _)| !diagnosis::names_cause(&findings, *topic, faulty));
        if !unexplained.is_empty() {
            // The outage may have ended just before the check.
            sleep(REACTION);
            unexplained.retain(is_unavailable);
        }
        assert!(unexplained.is_empty(), "doctor does not explain the outage of {unexplained:?}: {findings:#?}");
    }

    /// The longest time without an acknowledgement. Waits for that of a write after `end`, or until the outage is too long.
    fn outage(&self, partition: Partition, end: Instant) -> Duration {
        loop {
            let acks = self.traffic.acks(partition);
            let received = acks.iter().map(|it| it.received).filter(|at| *at > self.measured_from);
            let times: Vec<_> = [self.measured_from].into_iter().chain(received).chain([Instant::now()]).collect();
            let longest = times.windows(2).map(|pair| pair[1] - pair[0]).max().unwrap();
            if longest > MAX_OUTAGE || acks.last().is_some_and(|it| it.sent > end) {
                return longest;
            }
            sleep(POLL_INTERVAL);
        }
    }

    /// The partitions of all topics.
    pub(crate) fn partitions(&self) -> Vec<MetadataResponsePartition> {
        let metadata = self.cluster.wait_for("metadata", |it| it.metadata(None).filter(|it| !it.topics.is_empty()));
        metadata.topics.into_iter().flat_map(|it| it.partitions).collect()
    }

    /// Polls slowly enough to leave the CPU to the nodes.
    pub(crate) fn wait_until(&self, what: &str, holds: impl Fn(&Run) -> bool) {
        self.cluster.wait_for(what, |_| {
            sleep(POLL_INTERVAL);
            holds(self).then_some(())
        });
    }

    /// All that the nodes have logged.
    pub(crate) fn output(&self) -> String {
        format!("{}{}", self.earlier_output, self.cluster.all_said())
    }

    /// Starts the nodes that are down, and checks the writes of all partitions, their records, and that no alarm is raised.
    pub(crate) fn finish(self) {
        self.finish_with(&Alarms::default());
    }

    /// [`Run::finish`], for an event that justifies some alarms.
    pub(crate) fn finish_with(mut self, justified: &Alarms) {
        let down: Vec<_> = self.cluster.ids().into_iter().filter(|id| !self.cluster.is_running(*id)).collect();
        self.start(&down);
        self.expect_writes_without(&[]);
        self.traffic.stop();
        self.replicas.keys().for_each(|it| verdict::check_records(&self.cluster, *it, &self.traffic.acks(*it)));
        verdict::check_alarms(&self.cluster, &self.output(), justified);
    }
}

impl Drop for Run {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("{}", self.earlier_output);
        }
    }
}
