//! Three brokers, each on a file system of its own: one or all lose their power, and now and then one its disk, or that of
//! its metadata. One runs out of disk space.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use jackdaw_test_support::batch::{Batch, now_ms};
use jackdaw_test_support::volume::{FileSystem, Volume};
use jackdaw_test_support::{Cluster, ClusterOptions, Ledger, Over, PATIENCE, requests};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use rustix::process::Signal;

const TOPIC: &str = "power";
/// In every third one, a node comes back with an empty disk.
const ROUNDS: usize = 9;

/// All at the same instant: none does anything more while the disk of another is cut.
fn cut_power(cluster: &mut Cluster, volumes: &mut [Volume; 3], nodes: &[i32]) {
    nodes.iter().for_each(|id| cluster.signal(*id, Signal::STOP));
    nodes.iter().for_each(|id| volumes[*id as usize - 1].cut_power());
    cluster.kill_all(nodes);
    nodes.iter().for_each(|id| volumes[*id as usize - 1].mount_again());
}

#[test]
fn what_three_brokers_acknowledged_survives_power_cuts_and_the_loss_of_a_disk() {
    let mut volumes = [FileSystem::Ext4; 3].map(|kind| Volume::new(kind, 256));
    let options = (1..).zip(&volumes).fold(ClusterOptions::nodes(3), |options, (id, volume)| {
        options.set_of(id, "log.dirs", volume.path().join("data").display())
    });
    let mut cluster = options.set("min.insync.replicas", 2).start();
    cluster.create_topic(TOPIC, 2, 3, &[("segment.bytes", "1048576")]);
    let nodes = [1, 2, 3].map(|id| cluster.address(id));
    let id = |cluster: &Cluster| Some(requests::producer_id(&mut cluster.client(1)));
    let mut producers = [0, 1].map(|partition| Ledger::new(TOPIC, partition, id(&cluster)));
    let mut random = StdRng::seed_from_u64(9);
    for round in 0..ROUNDS {
        let (acks, over) = (AtomicU64::new(0), AtomicBool::new(false));
        (0..2).for_each(|partition| cluster.wait_isr(TOPIC, partition, &[1, 2, 3]));
        std::thread::scope(|scope| {
            let _over = Over(&over);
            for producer in &mut producers {
                let (acks, over) = (&acks, &over);
                scope.spawn(move || producer.run_in(&nodes, acks, over));
            }
            let (wanted, deadline) = (random.random_range(20..200), Instant::now() + PATIENCE);
            while acks.load(Ordering::Relaxed) < wanted {
                assert!(Instant::now() < deadline, "round {round}: the producers do not go on");
                std::thread::sleep(Duration::from_micros(200));
            }
            // Linux may report a sync as done that the cut has just aborted: a power cut reports nothing afterwards.
            over.store(true, Ordering::SeqCst);
            let one = random.random_range(1..=3);
            match round % 3 {
                0 => cut_power(&mut cluster, &mut volumes, &[one]),
                1 => cut_power(&mut cluster, &mut volumes, &[1, 2, 3]),
                _ => {
                    cluster.kill(one);
                    cluster.replace_disk(one);
                }
            }
        });
        for id in cluster.ids() {
            if !cluster.is_running(id) {
                cluster.launch(id);
            }
        }
        cluster.ids().into_iter().for_each(|id| cluster.wait_ready(id));
        producers.iter().for_each(|producer| producer.check_in(&cluster));
    }
    let acknowledged: usize = producers.iter().map(Ledger::acknowledged).sum();
    assert!(acknowledged > 50 * ROUNDS, "only {acknowledged} records were acknowledged: this proves little");
}

#[test]
fn a_node_ends_and_says_why_when_the_disk_of_its_metadata_fails_and_the_others_go_on_making_topics() {
    let mut volume = Volume::new(FileSystem::Ext4, 64);
    let place = volume.path().join("metadata");
    let mut cluster = ClusterOptions::nodes(3).set_of(3, "metadata.log.dir", place.display()).start();
    cluster.create_topic("before", 1, 3, &[]);
    volume.cut_power();
    // The next change has to be written there.
    let change = requests::create_request("meanwhile", 1, &[]);
    cluster.wait_for("the node to say why it ends", |cluster| {
        cluster.ask(1, 7, &change);
        cluster.said(3).contains("its metadata log failed: ").then_some(())
    });
    assert!(!cluster.stop(3).success(), "it ended by itself, which is no clean stop");
    cluster.wait_for("the others to do without it", |cluster| {
        (cluster.metadata_of(1, None)?.brokers.len() == 2).then_some(())
    });
    cluster.create_topic("afterwards", 2, 2, &[]);
}

#[test]
fn a_follower_with_a_full_disk_recovers_by_itself_when_the_leader_deletes_old_records() {
    const RECORD_BYTES: usize = 500_000;
    let (volume, metadata) = (Volume::new(FileSystem::Ext4, 64), tempfile::tempdir().unwrap());
    let cluster = ClusterOptions::nodes(3)
        .set_of(3, "log.dirs", volume.path().join("data").display())
        .set_of(3, "metadata.log.dir", metadata.path().display())
        .set("log.retention.check.interval.ms", 50)
        .set("log.retention.arrival.time.enable", false)
        .set("log.journal.max.bytes", 0)
        .set("balancer.mode", "off")
        .start();
    cluster.create_topic_on(TOPIC, &[1, 2, 3], &[("segment.bytes", "4194304"), ("retention.ms", "-1")]);

    // The leader keeps the newer records, so its log start offset stays within the follower's log, which lacks the last of them.
    let record = Batch::of(["x".repeat(RECORD_BYTES)]);
    let old = record.clone().timestamp(now_ms() - 7_200_000);
    for _ in 0..80 {
        cluster.produce(TOPIC, 0, &old);
    }
    while !cluster.said(3).contains("log directory is full") {
        cluster.produce(TOPIC, 0, &record);
    }
    cluster.produce(TOPIC, 0, &record);
    cluster.wait_isr(TOPIC, 0, &[1, 2]);

    let shorten = requests::alter_request(2, TOPIC, "retention.ms", 0, Some("3600000"));
    assert_eq!(requests::alter(&mut cluster.client(1), &shorten), (0, String::new()));
    cluster.wait_isr(TOPIC, 0, &[1, 2, 3]);
    assert!(!cluster.said(3).contains("truncating the whole log"), "{}", cluster.said(3));
}
