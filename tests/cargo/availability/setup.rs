//! The nodes, disks and topics of a cluster before its event.

use std::path::Path;

use jackdaw_test_support::{Cluster, ClusterOptions};

use crate::run::Run;
use crate::topic::{PARTITIONS, Topic};

pub(crate) struct Setup {
    cluster: Cluster,
    brokers: Vec<i32>,
    /// The nodes that start before the event.
    founders: Vec<i32>,
    topics: Vec<Topic>,
    acks: i16,
}

impl Setup {
    /// Brokers, of which the first three are voters too.
    pub(crate) fn brokers(count: i32) -> Setup {
        Setup::new(count.min(3), count, (1..=count).collect())
    }

    /// Dedicated controllers with the first ids, and three brokers.
    pub(crate) fn dedicated_controllers(count: i32) -> Setup {
        let setup = Setup::new(count, count + 3, (count + 1..=count + 3).collect());
        for id in 1..=count {
            setup.cluster.configure(id, "process.roles", "controller");
            for key in ["listeners", "advertised.listeners"] {
                setup.cluster.configure(id, key, format!("CONTROLLER://{}", setup.cluster.controller_address(id)));
            }
        }
        setup
    }

    /// One broker for each character, which names its rack.
    pub(crate) fn racks(racks: &str) -> Setup {
        let setup = Setup::brokers(racks.len() as i32);
        (1..).zip(racks.chars()).for_each(|(id, rack)| setup.cluster.configure(id, "broker.rack", rack));
        setup
    }

    fn new(voters: i32, nodes: i32, brokers: Vec<i32>) -> Setup {
        // The host's disk may be nearly full.
        let options = ClusterOptions::nodes(voters).set("balancer.disk.max.percent", 100);
        let cluster = options.and_brokers(nodes - voters).concurrent().prepare();
        let topics = [(3, 2), (3, 1), (2, 2), (2, 1), (1, 1)].map(|(replicas, min_isr)| Topic { replicas, min_isr });
        let topics = topics.into_iter().filter(|it| it.replicas <= brokers.len()).collect();
        Setup { founders: cluster.ids(), cluster, brokers, topics, acks: -1 }
    }

    pub(crate) fn set(self, key: &str, value: &str) -> Setup {
        self.cluster.ids().into_iter().for_each(|id| self.cluster.configure(id, key, value));
        self
    }

    pub(crate) fn set_of(self, id: i32, key: &str, value: &str) -> Setup {
        self.cluster.configure(id, key, value);
        self
    }

    /// Shortens the balancer's timers from minutes to seconds.
    pub(crate) fn fast_balancer(self) -> Setup {
        self.set("balancer.broker.lost.timeout.ms", "8000")
            .set("balancer.stabilization.ms", "5000")
            .set("balancer.report.interval.ms", "1000")
    }

    /// Gives a node one log directory on each of these disks. The first has its metadata.
    pub(crate) fn disks(self, id: i32, disks: &[&Path]) -> Setup {
        let directories: Vec<_> = disks.iter().map(|it| it.join("data").display().to_string()).collect();
        self.cluster.configure(id, "log.dirs", directories.join(","));
        self
    }

    /// Leaves out the topics that cannot tolerate the event.
    pub(crate) fn only_topics(mut self, tolerates: fn(&Topic) -> bool) -> Setup {
        self.topics.retain(tolerates);
        self
    }

    /// The event starts this node.
    pub(crate) fn spare(mut self, id: i32) -> Setup {
        self.founders.retain(|it| *it != id);
        self
    }

    pub(crate) fn acks(self, acks: i16) -> Setup {
        Setup { acks, ..self }
    }

    pub(crate) fn start(self) -> Run {
        let Setup { mut cluster, brokers, founders, topics, acks } = self;
        founders.iter().for_each(|id| cluster.launch(*id));
        founders.iter().for_each(|id| cluster.wait_ready(*id));
        cluster.jackdaw(&["cluster", "health", "--wait", "60s"]);
        for it in &topics {
            cluster.create_topic(
                &it.name(),
                PARTITIONS,
                it.replicas as i16,
                &[("min.insync.replicas", &it.min_isr.to_string())],
            );
        }
        Run::new(cluster, &brokers, &topics, acks)
    }
}
