//! Three brokers with a mock store, and a diskless topic whose records are numbered.

use std::cell::Cell;

use jackdaw_test_support::batch::{self, Batch};
use jackdaw_test_support::messages::ProduceRequest;
use jackdaw_test_support::scrape::{LISTENER, Scrape};
use jackdaw_test_support::{Client, Cluster, ClusterOptions, requests};
use jackdaw_tiered::mock::MockS3;

use crate::tiered::support::QUICK;
use crate::{Producer, expected};

pub(super) const TOPIC: &str = "t";
pub(super) const NODES: [i32; 3] = [1, 2, 3];
/// The part of a key that only shared objects have.
pub(super) const SHARED: &str = "diskless/";
pub(super) const ENABLED: (&str, &str) = ("diskless.enable", "true");
pub(super) const PRODUCE: i16 = 9;

pub(super) struct Fixture {
    pub(super) cluster: Cluster,
    pub(super) s3: MockS3,
    pub(super) producer: Producer,
    /// The records that were sent to [`TOPIC`].
    pub(super) sent: Cell<usize>,
}

impl Fixture {
    /// Returns once [`TOPIC`] replicates through the store. Unless `settings` say otherwise, a busy machine causes no fallback.
    pub(super) fn start(settings: &[(&str, &str)]) -> Fixture {
        let s3 = MockS3::start().unwrap();
        let store = s3.config();
        let options = ClusterOptions::nodes(3)
            .set(LISTENER.0, LISTENER.1)
            .set("diskless.upload.interval.ms", 20)
            .set("diskless.fallback.ms", 10_000)
            .set("replica.stall.time.max.ms", 20_000)
            .set("remote.log.storage.url", store.url)
            .set("remote.log.storage.endpoint", store.endpoint.unwrap())
            .set("remote.log.storage.region", store.region.unwrap())
            .set("remote.log.storage.access.key.id", store.access_key.unwrap())
            .set("remote.log.storage.secret.access.key", store.secret_key.unwrap());
        let cluster = QUICK.iter().chain(settings).fold(options, |it, (key, value)| it.set(key, value)).start();
        cluster.create_topic(TOPIC, 1, 3, &[ENABLED]);
        let fixture = Fixture { producer: Producer::new(&cluster), cluster, s3, sent: Cell::new(0) };
        fixture.wait_for_pointers();
        fixture
    }

    /// The sum of `jackdaw_diskless_NAME_total` on all brokers.
    pub(super) fn count(&self, name: &str) -> usize {
        self.sum(&format!("jackdaw_diskless_{name}_total"))
    }

    pub(super) fn sum(&self, metric: &str) -> usize {
        NODES.iter().map(|id| Scrape::of(&self.cluster.said(*id)).count(metric)).sum()
    }

    pub(super) fn leader(&self) -> i32 {
        self.cluster.leader(TOPIC, 0)
    }

    pub(super) fn client(&self) -> Client {
        self.cluster.client(self.leader())
    }

    /// A batch with the next record.
    pub(super) fn next(&self) -> Batch {
        self.producer.batch(self.sent.replace(self.sent.get() + 1), 1)
    }

    pub(super) fn produce(&self) {
        self.cluster.produce(TOPIC, 0, &self.next());
    }

    /// Produces until both followers download a record.
    pub(super) fn wait_for_pointers(&self) {
        self.cluster.wait_isr(TOPIC, 0, &NODES);
        self.cluster.wait_for("replication through the store", |_| {
            let (downloads, direct) = (self.count("downloads"), self.count("fallback_bytes"));
            self.produce();
            (self.count("downloads") >= downloads + 2 && self.count("fallback_bytes") == direct).then_some(())
        });
    }

    pub(super) fn wait_for_faults(&self, count: u64) {
        self.cluster.wait_for("requests to meet the fault", |_| (self.s3.faults_applied() >= count).then_some(()));
    }

    pub(super) fn objects(&self) -> Vec<String> {
        self.s3.keys().into_iter().filter(|key| key.contains(SHARED)).collect()
    }

    /// Creates a topic with the replicas and the leader of [`TOPIC`] for all partitions.
    pub(super) fn create_next_to(&self, name: &str, partitions: i32, configs: &[(&str, &str)]) {
        let mut replicas = NODES.map(Into::into).to_vec();
        replicas.rotate_left(self.leader() as usize - 1);
        let mut request = requests::create_request(name, -1, configs);
        request.topics[0].replication_factor = -1;
        request.topics[0].assignments.resize_with(partitions as usize, Default::default);
        for (index, assignment) in (0..).zip(&mut request.topics[0].assignments) {
            (assignment.partition_index, assignment.broker_ids) = (index, replicas.clone());
        }
        assert_eq!(self.client().call(7, &request).topics[0].error_code, 0);
        self.cluster.wait_for("the leader", |cluster| cluster.high_watermark(self.leader(), name, partitions - 1));
    }

    /// Checks that every replica of [`TOPIC`] has each record once, in order.
    pub(super) fn assert_replicas(&self) {
        for node in NODES {
            let mut texts = Vec::new();
            self.cluster.wait_for("a replica to have all records", |cluster| {
                let request = requests::fetch_request(TOPIC, 0, texts.len() as i64, 500, 1);
                let data = cluster.ask(node, requests::FETCH, &request)?.responses.pop()?.partitions.pop()?;
                texts.extend(batch::texts(data.records?));
                (texts.len() >= self.sent.get()).then_some(())
            });
            assert_eq!(texts, expected(self.sent.get()), "node {node}");
        }
    }
}

/// Sends a batch to each of the first partitions of a topic, and returns the correlation id.
pub(super) fn send(client: &mut Client, topic: &str, acks: i16, batches: impl IntoIterator<Item = Batch>) -> i32 {
    let mut each = (0..).zip(batches).map(|(index, it)| requests::produce_request(topic, index, acks, it.bytes()));
    let mut request = each.next().unwrap();
    request.topic_data[0].partition_data.extend(each.flat_map(|mut it| it.topic_data.remove(0).partition_data));
    client.send(PRODUCE, &request)
}

/// Waits for the response to [`send`], and returns the offset in the first partition.
pub(super) fn acknowledged(client: &mut Client, correlation_id: i32) -> usize {
    let partitions = client.recv::<ProduceRequest>(PRODUCE, correlation_id).responses.remove(0).partition_responses;
    assert_eq!(partitions.iter().find(|it| it.error_code != 0), None);
    partitions[0].base_offset as usize
}
