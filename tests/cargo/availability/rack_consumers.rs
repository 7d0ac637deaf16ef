//! A consumer with `client.rack` reads from the follower in its rack, and that follower stops replicating.

use std::time::{Duration, Instant};

use jackdaw_test_support::batch::{self, Batch};
use jackdaw_test_support::volume::{FileSystem, Volume};
use jackdaw_test_support::{Cluster, requests};
use tempfile::TempDir;

use crate::disks::{FULL, Hang, fill};
use crate::run::{MAX_OUTAGE, Run};
use crate::setup::Setup;
use crate::verdict::Alarms;

const TOPIC: &str = "near";
const FOLLOWER: i32 = 3;

/// As in Java and librdkafka, it stays on its preferred read replica until that returns an error or closes the connection.
#[derive(Default)]
struct RackConsumer {
    preferred_replica: Option<i32>,
    offset: i64,
}

impl RackConsumer {
    fn poll(&mut self, cluster: &Cluster) {
        let broker = self.preferred_replica.unwrap_or_else(|| cluster.leader(TOPIC, 0));
        let request = requests::fetch_request(TOPIC, 0, self.offset, 200, 1).with_rack_id(requests::text("c"));
        let data =
            cluster.ask(broker, requests::FETCH, &request).and_then(|mut it| it.responses.pop()?.partitions.pop());
        match data.filter(|it| it.error_code == 0) {
            None => self.preferred_replica = None,
            Some(data) if data.preferred_read_replica.0 >= 0 => {
                self.preferred_replica = Some(data.preferred_read_replica.0)
            }
            Some(data) => {
                let records = batch::read(data.records.unwrap_or_default());
                self.offset = records.last().map_or(self.offset, |it| it.offset + 1);
            }
        }
    }

    /// Writes a record, and expects to read it in time.
    fn expect_new_record(&mut self, cluster: &Cluster) {
        let offset = cluster.produce(TOPIC, 0, &Batch::of([vec![b'x'; 500_000]]));
        let written = Instant::now();
        while self.offset <= offset {
            assert!(written.elapsed() <= MAX_OUTAGE, "the consumer gets no record from {:?}", self.preferred_replica);
            self.poll(cluster);
            std::thread::sleep(Duration::from_millis(10));
        }
    }

    fn wait_for_its_rack(&mut self, cluster: &Cluster) {
        cluster.wait_for("the consumer to read from its rack", |cluster| {
            self.expect_new_record(cluster);
            (self.preferred_replica == Some(FOLLOWER)).then_some(())
        });
    }
}

fn racks() -> Setup {
    Setup::racks("abc")
        .set("replica.selector.class", "org.apache.kafka.common.replica.RackAwareReplicaSelector")
        .only_topics(|it| it.replicas == 3)
}

/// The follower's metadata is on another disk, so that its broker stays unfenced.
fn racks_with(volume: &Volume, metadata: &TempDir) -> Setup {
    racks().disks(FOLLOWER, &[volume.path()]).set_of(FOLLOWER, "metadata.log.dir", metadata.path().to_str().unwrap())
}

fn start(setup: Setup) -> (Run, RackConsumer) {
    let (run, mut consumer) = (setup.start(), RackConsumer::default());
    run.cluster.create_topic_on(TOPIC, &[1, 2, FOLLOWER], &[("min.insync.replicas", "2")]);
    consumer.wait_for_its_rack(&run.cluster);
    (run, consumer)
}

#[test]
fn follower_of_a_rack_consumer_killed() {
    let (mut run, mut consumer) = start(racks());
    run.kill(&[FOLLOWER]);
    consumer.expect_new_record(&run.cluster);
    run.start(&[FOLLOWER]);
    consumer.wait_for_its_rack(&run.cluster);
    run.finish();
}

#[test]
fn disk_of_a_rack_consumers_follower_full() {
    let (volume, metadata) = (Volume::new(FileSystem::Ext4, 128), TempDir::new().unwrap());
    let (mut run, mut consumer) = start(racks_with(&volume, &metadata));
    let filler = volume.path().join("filler");
    run.cluster.wait_for("the consumer to leave the full follower", |cluster| {
        fill(&filler);
        consumer.expect_new_record(cluster);
        consumer.preferred_replica.is_none().then_some(())
    });
    run.expect_writes_without(&[FOLLOWER]);
    std::fs::remove_file(filler).unwrap();
    run.cluster.wait_isr(TOPIC, 0, &[1, 2, FOLLOWER]);
    consumer.wait_for_its_rack(&run.cluster);
    run.finish_with(&FULL);
}

#[test]
fn disk_of_a_rack_consumers_follower_hangs() {
    let (volume, metadata) = (Volume::new(FileSystem::Ext4, 512), TempDir::new().unwrap());
    let (run, mut consumer) = start(racks_with(&volume, &metadata));
    let hang = Hang::new(&volume);
    consumer.expect_new_record(&run.cluster);
    drop(hang);
    run.finish_with(&Alarms { findings: &["degraded-log-directory"], errors: &[] });
}
