//! The cluster of one run, and the actions that its steps share. Node 1 is the controller, and node 2 only a broker.
//!
//! Waits read logs and files, or poll one partition, because other requests would add work that grows with both size and time.

use std::fs;
use std::path::PathBuf;

use jackdaw_test_support::batch::{Batch, now_ms};
use jackdaw_test_support::messages::create_topics_request::CreatableReplicaAssignment;
use jackdaw_test_support::scrape::{LISTENER, Scrape};
use jackdaw_test_support::{Broker, Client, Cluster, ClusterOptions, requests};
use tempfile::TempDir;

use crate::work::{Meter, Work};

/// It is long, so that a file with a line for each partition stands out.
pub(crate) const TOPIC: &str = "company.department.application.environment.orders.changelog.version-1";

pub(crate) struct Nodes {
    pub(crate) size: i32,
    pub(crate) cluster: Cluster,
    /// Connected to node 1.
    pub(crate) client: Client,
    /// The source of a mirror. Its work is not counted.
    source: Option<Broker>,
    meter: Meter,
    started_ms: i64,
    disks: TempDir,
}

impl Nodes {
    pub(crate) fn start(size: i32) -> Nodes {
        // In memory if possible, where syncs take no time.
        let disks = TempDir::new_in("/dev/shm").or_else(|_| TempDir::new()).unwrap();
        let root = disks.path().display();
        let mut cluster = ClusterOptions::nodes(1)
            .and_brokers(1)
            .concurrent()
            .set_of(1, "log.dirs", format!("{root}/1/a,{root}/1/b"))
            .set_of(2, "log.dirs", format!("{root}/2"))
            .set(LISTENER.0, LISTENER.1)
            .set("log.retention.check.interval.ms", 300)
            // It allocates its files in the background, which would count for a later step.
            .set("log.journal.max.bytes", 0)
            .set("log.cleaner.backoff.ms", 300)
            .set("log.segment.delete.delay.ms", 0)
            .set("transaction.state.log.num.partitions", 2)
            .set("transaction.partition.verification.enable", false)
            .set("broker.session.timeout.ms", 60_000)
            .prepare();
        let executable_dir = cluster.config(1).parent().unwrap().to_owned();
        let meter = Meter::attach(&mut cluster, &executable_dir);
        cluster.start_node(1);
        cluster.start_node(2);
        cluster.wait_for("both brokers", |it| (it.metadata_of(1, None)?.brokers.len() == 2).then_some(()));
        Nodes { size, client: cluster.client(1), cluster, source: None, meter, started_ms: now_ms(), disks }
    }

    pub(crate) fn work(&mut self) -> Work {
        let running: Vec<_> = [1, 2].into_iter().filter(|id| self.cluster.is_running(*id)).collect();
        self.meter.read(&running.iter().map(|id| self.cluster.pid(*id)).collect::<Vec<_>>())
    }

    /// `1/a`, `1/b` or `2`.
    pub(crate) fn log_dir(&self, name: &str) -> PathBuf {
        self.disks.path().join(name)
    }

    /// Runs a command, in which `TOPIC` stands for [`TOPIC`].
    pub(crate) fn run(&self, line: &str) {
        self.cluster.jackdaw(&line.replace("TOPIC", TOPIC).split(' ').collect::<Vec<_>>());
    }

    /// Its exit code depends on the machine.
    pub(crate) fn doctor(&self) {
        let report = self.cluster.try_jackdaw(&["doctor", "--json"]).unwrap_or_else(|report| report);
        assert!(report.starts_with(['{', '[']), "{report}");
    }

    pub(crate) fn scrape(&self) -> Scrape {
        Scrape::of(&self.cluster.said(1))
    }

    /// Creates a topic that node 1 leads and node 2 follows.
    pub(crate) fn create(&mut self, name: &str, partitions: i32) {
        let mut request = requests::create_request(name, -1, &[("segment.ms", "1000")]);
        let on_both = CreatableReplicaAssignment::default().with_broker_ids(vec![1.into(), 2.into()]);
        request.topics[0].replication_factor = -1;
        request.topics[0].assignments =
            (0..partitions).map(|index| on_both.clone().with_partition_index(index)).collect();
        assert_eq!(self.client.call(7, &request).topics[0].error_code, 0);
    }

    /// Creates a topic, replicates a record, and deletes the topic.
    pub(crate) fn use_short_lived_topic(&mut self, name: &str) {
        self.create(name, 1);
        requests::produce(&mut self.client, name, 0, &Batch::of(["value"]));
        requests::delete_topic(&mut self.client, name);
    }

    /// A time of yesterday. Each number gives a record a segment of its own.
    pub(crate) fn timestamp(&self, segment: i32) -> i64 {
        self.started_ms - 86_400_000 + 2_000 * i64::from(segment)
    }

    /// Appends two records of one key to each of the first `partitions`, and waits for the ISR.
    pub(crate) fn produce(&mut self, partitions: i32, segment: i32) {
        let batch = Batch::of(["old", "new"]).key("key").timestamp(self.timestamp(segment));
        let mut request = requests::produce_request(TOPIC, 0, -1, batch.bytes());
        let first = request.topic_data[0].partition_data.remove(0);
        request.topic_data[0].partition_data = (0..partitions).map(|index| first.clone().with_index(index)).collect();
        for partition in &self.client.call(requests::PRODUCE, &request).responses[0].partition_responses {
            assert_eq!(partition.error_code, 0);
        }
    }

    /// Changes the configs of [`TOPIC`], and waits until both nodes have logged one of `events` so many more times.
    pub(crate) fn alter_until(&mut self, configs: &[(&str, &str)], events: &[&str], times: i32) {
        let count = |cluster: &Cluster, id| events.iter().map(|it| cluster.said(id).matches(it).count()).sum::<usize>();
        let wanted = [1, 2].map(|id| (id, count(&self.cluster, id) + times as usize));
        requests::alter_topic(&mut self.client, TOPIC, configs);
        self.cluster
            .wait_for(events[0], |it| wanted.iter().all(|(id, wanted)| count(it, *id) >= *wanted).then_some(()));
    }

    pub(crate) fn compact(&mut self, partitions: i32) {
        self.alter_until(&[("cleanup.policy", "compact,delete")], &["log compacted"], partitions);
    }

    /// Lets retention delete all records. A follower may start over instead, if a new leader has deleted them first.
    pub(crate) fn expire(&mut self, partitions: i32) {
        self.alter_until(
            &[("cleanup.policy", "delete"), ("retention.ms", "1")],
            &["retention deleted segments", "truncating the whole log"],
            partitions,
        );
        requests::alter_topic(&mut self.client, TOPIC, &[("retention.ms", "-1")]);
    }

    /// Restarts node 2, and waits until it is in the ISR of so many partitions.
    pub(crate) fn restart_follower(&mut self, partitions: i32, loses_disk: bool) {
        self.cluster.stop(2);
        if loses_disk {
            fs::remove_dir_all(self.log_dir("2")).unwrap();
        }
        let before = self.cluster.said(1).len();
        self.cluster.start_node(2);
        let joined = |line: &str| {
            let (_, count) = line.split_once("has caught up follower=2 partitions=")?;
            count.split(' ').next()?.parse::<i32>().ok()
        };
        self.cluster.wait_for("the ISR", |it| {
            (it.said(1)[before..].lines().filter_map(joined).sum::<i32>() >= partitions).then_some(())
        });
    }

    /// Restarts both nodes with more settings, for the tasks that would otherwise add work to all steps.
    pub(crate) fn restart_with(&mut self, settings: &[(&str, &str)]) {
        for (key, value) in settings {
            [1, 2].into_iter().for_each(|id| self.cluster.configure(id, key, value));
        }
        self.crash();
        self.cluster.wait_for("both brokers", |it| (it.metadata_of(1, None)?.brokers.len() == 2).then_some(()));
    }

    pub(crate) fn bucket_url(&self) -> String {
        let bucket = self.disks.path().join("bucket");
        fs::create_dir_all(&bucket).unwrap();
        format!("file://{}", bucket.display())
    }

    pub(crate) fn source(&mut self) -> &Broker {
        self.source.get_or_insert_with(Broker::start)
    }

    /// Waits until ListOffsets returns at least `offset` for this special `time`, in each of the first `partitions`.
    pub(crate) fn wait_for_offset(&self, partitions: i32, time: i64, offset: i64) {
        let mut clients = [1, 2].map(|id| self.cluster.client(id));
        for request in (0..partitions).map(|partition| requests::list_offsets_request(TOPIC, partition, time)) {
            let has_it = |client: &mut Client| client.call(9, &request).topics[0].partitions[0].offset >= offset;
            self.cluster.wait_for("the offset", |_| clients.iter_mut().any(has_it).then_some(()));
        }
    }

    /// Kills both nodes, and restarts them.
    pub(crate) fn crash(&mut self) {
        self.cluster.kill_all(&[1, 2]);
        self.cluster.launch(1);
        self.cluster.start_node(2);
        self.cluster.wait_ready(1);
        self.client = self.cluster.client(1);
    }
}
