//! Of two copies of one cluster, only one uses the bucket.

use std::process::Command;
use std::time::{Duration, Instant};

use jackdaw_protocol::messages::DescribeTieringRequest;
use jackdaw_test_support::broker::binary;
use jackdaw_test_support::{Broker, commands, requests};
use jackdaw_tiered::copy_marker::{CopyMarker, Origin};
use jackdaw_tiered::mock::{Fault, MockS3, Op};
use rustix::process::Signal;
use tempfile::TempDir;

use super::ownership::copy_dir;
use super::restore::{end_offset, jackdaw, options, wait_restorable, wait_served};
use super::support::{
    Bucket, EARLIEST, TIERED, assert_history, fill, listed, record, tiered_topic, until, wait_local_start,
    wait_unfenced, with_store,
};

/// Copies the directory of a running broker at one instant, as a snapshot of its disk does.
fn snapshot(broker: &Broker) -> TempDir {
    let copy = TempDir::new().unwrap();
    broker.signal(Signal::STOP);
    copy_dir(broker.data_dir(), copy.path());
    broker.signal(Signal::CONT);
    copy
}

fn is_fenced(broker: &Broker) -> bool {
    broker.client().call(0, &DescribeTieringRequest::default()).is_fenced
}

fn assert_only_the_copy_is_fenced(live: &Broker, copy: &Broker) {
    until("one of them to be fenced", || (is_fenced(copy) || is_fenced(live)).then_some(()));
    assert!(!is_fenced(live), "the copy has fenced the original");
    tiered_topic(&mut live.client(), "afterwards", 30);
}

fn wait_advice(broker: &Broker, text: &str) -> String {
    until(text, || {
        let error = broker.client().call(0, &DescribeTieringRequest::default()).checkpoint_error?;
        error.contains(text).then(|| error.to_string())
    })
}

#[test]
fn a_snapshot_of_an_idle_broker_loses_to_the_running_original() {
    let bucket = Bucket::new();
    // The copy waits for twice this interval, which leaves the original time on a busy machine.
    let live = options(&bucket).set("remote.log.manager.task.interval.ms", 1500).start();
    requests::create_topic(&mut live.client(), "orders", 1);
    wait_restorable(&bucket, "the topic", |it| end_offset(it, "orders").is_some());
    let disk = snapshot(&live);
    assert_only_the_copy_is_fenced(&live, &options(&bucket).data_dir(disk.path()).start());
}

#[test]
fn a_snapshot_that_starts_during_an_outage_of_the_store_waits_for_the_original_afterwards() {
    let s3 = MockS3::start().unwrap();
    let options = || with_store(Bucket::new().broker(), &s3);
    let mut live = options().start();
    tiered_topic(&mut live.client(), "orders", 30);
    assert!(live.stop().success());
    // Only time shows the wait, which is twice the shortest interval.
    let (wait, before) = (Duration::from_secs(1), s3.keys());
    s3.inject(Op::Any, "", Fault::Hang);
    let copy = options().data_dir(live.data_dir()).start();
    let started = Instant::now();
    copy.wait_for("a long outage", || started.elapsed() > wait);
    let healed = Instant::now();
    s3.heal();
    copy.wait_for("a checkpoint", || s3.keys().iter().any(|key| key.contains("checkpoints/") && !before.contains(key)));
    assert!(healed.elapsed() >= wait, "the original had no time to renew its claim");
}

#[test]
fn a_snapshot_is_fenced_by_uploads_that_no_checkpoint_lists() {
    let bucket = Bucket::new();
    let mut live = bucket.broker().start();
    tiered_topic(&mut live.client(), "orders", 30);
    let disk = snapshot(&live);
    tiered_topic(&mut live.client(), "later", 30);
    live.kill();
    let copy = options(&bucket).set("remote.log.sweep.grace.ms", 10).data_dir(disk.path()).start();
    copy.wait_for("its verdict", || is_fenced(&copy) || copy.said().contains("deleted unused objects"));
    assert!(is_fenced(&copy), "the copy has swept the bucket");
    live.start_again();
    assert_only_the_copy_is_fenced(&live, &copy);
    assert_history(&mut live.client(), "later", 0, 0..30);
}

#[test]
fn a_backup_that_was_restarted_without_the_bucket_is_fenced() {
    let (bucket, elsewhere, backup) = (Bucket::new(), Bucket::new(), TempDir::new().unwrap());
    let mut live = options(&bucket).start();
    tiered_topic(&mut live.client(), "orders", 30);
    assert!(live.stop().success());
    copy_dir(live.data_dir(), backup.path());
    live.start_again();
    tiered_topic(&mut live.client(), "later", 30);

    let mut copy = options(&elsewhere).data_dir(backup.path()).start();
    for index in 0..40 {
        requests::create_topic(&mut copy.client(), &format!("drill-{index}"), 1);
    }
    assert!(copy.stop().success());
    copy.start_again_with(options(&elsewhere));
    assert!(copy.stop().success());
    copy.start_again_with(options(&bucket));
    wait_advice(&copy, "abandon-bucket");
    assert_only_the_copy_is_fenced(&live, &copy);
}

#[test]
fn a_crash_during_a_renewal_does_not_fence_the_owner() {
    let s3 = MockS3::start().unwrap();
    let mut broker = with_store(Bucket::new().broker(), &s3).start();
    tiered_topic(&mut broker.client(), "orders", 30);
    for (fault, end) in [(Fault::Down, 60), (Fault::LoseResponse, 90)] {
        let before = s3.faults_applied();
        s3.inject(Op::Put, "stamps/", fault);
        broker.wait_for("a renewal", || s3.faults_applied() > before);
        broker.kill();
        s3.heal();
        broker.start_again();
        wait_served(&mut broker.client(), "orders");
        fill(&mut broker.client(), "orders", 0, end - 30..end);
        wait_local_start(&mut broker.client(), "orders", 0, end - 15);
    }
    assert_history(&mut broker.client(), "orders", 0, 0..90);
}

#[test]
fn an_outdated_backup_gets_the_bucket_only_without_the_topics_whose_objects_are_deleted() {
    let (bucket, backup) = (Bucket::new(), TempDir::new().unwrap());
    let mut live = options(&bucket).set("remote.log.sweep.grace.ms", 20).start();
    tiered_topic(&mut live.client(), "orders", 30);
    assert!(live.stop().success());
    copy_dir(live.data_dir(), backup.path());
    let mut segments = bucket.objects();
    segments.retain(|path| path.extension().is_some_and(|it| it == "segment"));
    live.start_again();
    tiered_topic(&mut live.client(), "later", 30);
    let copy = options(&bucket).data_dir(backup.path()).start();
    let advice = wait_advice(&copy, "--new-owner");
    let line = advice.split('`').find(|part| part.starts_with("jackdaw cluster abandon-bucket ")).unwrap();
    let abandon = || commands::run(Command::new(binary()).args(line.split(' ').skip(1)).arg("--yes"), "");
    jackdaw(&live, &["topic", "delete", "orders", "--purge", "--yes"]);
    live.wait_for("the sweeper", || !segments.iter().any(|path| path.exists()));

    let error = abandon().expect(1).err;
    assert!(!bucket.cluster_dir().join("owners/0000000001").exists(), "a command that failed has fenced the owner");
    assert!(error.contains("orders"), "{error}");
    assert!(!wait_advice(&copy, "cannot take over").contains("--new-owner"));

    requests::delete_topic(&mut copy.client(), "orders");
    wait_advice(&copy, "topic orders (deleted)");
    assert!(abandon().expect(1).err.contains("orders (deleted)"));
    jackdaw(&copy, &["topic", "purge", "orders", "--yes"]);
    wait_advice(&copy, line);
    abandon().expect(0);
    tiered_topic(&mut copy.client(), "afterwards", 30);
    live.wait_for_log("this cluster is fenced");
}

#[test]
fn the_original_gets_its_history_back_from_a_backup_that_ran_while_it_was_down() {
    let (bucket, backup) = (Bucket::new(), TempDir::new().unwrap());
    let mut live = options(&bucket).start();
    tiered_topic(&mut live.client(), "orders", 30);
    assert!(live.stop().success());
    copy_dir(live.data_dir(), backup.path());
    let mut manifests = bucket.objects();
    manifests.retain(|path| path.extension().is_some_and(|it| it == "manifest"));
    let mut copy = options(&bucket).set("remote.log.sweep.grace.ms", 20).data_dir(backup.path()).start();
    wait_served(&mut copy.client(), "orders");
    copy.wait_for_log("confirm-restore");
    jackdaw(&copy, &["cluster", "confirm-restore", "--yes"]);
    for _ in 0..12 {
        requests::produce(&mut copy.client(), "orders", 0, &record(0));
    }
    copy.wait_for("the sweeper", || !manifests.iter().any(|path| path.exists()));
    copy.kill();

    live.start_again();
    let advice = wait_advice(&live, "belongs to another cluster");
    let line = advice.split('`').find(|part| part.starts_with("jackdaw cluster abandon-bucket ")).expect(&advice);
    let ended = commands::run(Command::new(binary()).args(line.split(' ').skip(1)).arg("--yes"), "").expect(0);
    assert!(ended.err.contains("manifests of orders"), "{}", ended.err);
    let client = &mut live.client();
    wait_served(client, "orders");
    fill(client, "orders", 0, 30..60);
    wait_local_start(client, "orders", 0, 45);
    assert_history(client, "orders", 0, 0..60);
}

#[test]
fn a_backup_with_a_shorter_retention_deletes_nothing_until_it_is_confirmed() {
    let (bucket, backup) = (Bucket::new(), TempDir::new().unwrap());
    let mut live = options(&bucket).set("log.retention.ms", -1).start();
    let inheriting: Vec<_> = TIERED.iter().copied().filter(|(name, _)| *name != "retention.ms").collect();
    requests::create_topic_with(&mut live.client(), "orders", 1, &inheriting);
    fill(&mut live.client(), "orders", 0, 0..30);
    wait_local_start(&mut live.client(), "orders", 0, 15);
    assert!(live.stop().success());
    copy_dir(live.data_dir(), backup.path());

    let mut copy = options(&bucket)
        .set("remote.log.sweep.grace.ms", 10)
        .set("log.retention.arrival.time.enable", false)
        .data_dir(backup.path())
        .start();
    let log_start = |broker: &Broker| listed(&mut broker.client(), "orders", 0, EARLIEST).offset;
    for topic in ["first", "second"] {
        tiered_topic(&mut copy.client(), topic, 30);
    }
    assert_eq!(log_start(&copy), 0);
    assert_history(&mut copy.client(), "orders", 0, 0..30);

    jackdaw(&copy, &["cluster", "confirm-restore", "--yes"]);
    copy.wait_for("retention", || log_start(&copy) > 0);
    assert!(copy.stop().success());
    copy.start_again();
    tiered_topic(&mut copy.client(), "third", 30);
    assert!(jackdaw(&copy, &["cluster", "confirm-restore"]).contains("no restore awaits"));
}

#[test]
fn a_node_that_moves_to_another_disk_in_a_running_cluster_causes_no_hold() {
    let (bucket, moved) = (Bucket::new(), TempDir::new().unwrap());
    let mut cluster = bucket.cluster(3).start();
    cluster.create_topic("orders", 1, 3, TIERED);
    let client = &mut cluster.client(cluster.leader("orders", 0));
    fill(client, "orders", 0, 0..30);
    wait_local_start(client, "orders", 0, 15);
    let node = crate::another(&cluster, cluster.controller());
    cluster.stop(node);
    let dir = cluster.data_dir(node).to_owned();
    let marker = CopyMarker::of(&dir.join("quorum"));
    // The old marker stays, so that the new one cannot reuse its inode.
    std::fs::rename(marker.path(), moved.path().join("marker")).unwrap();
    std::fs::copy(moved.path().join("marker"), marker.path()).unwrap();
    assert_eq!(marker.origin().unwrap(), Origin::Copy);
    cluster.start_node(node);
    until("the copy to count as an original", || marker.origin().ok().filter(|it| *it == Origin::Original));
    assert!(cluster.jackdaw(&["cluster", "confirm-restore"]).contains("no restore awaits"));
}

#[test]
fn a_broker_without_the_controller_role_needs_no_marker() {
    let bucket = Bucket::new();
    let mut cluster = bucket.cluster(1).and_brokers(1).start();
    cluster.start_node(2);
    wait_unfenced(&mut cluster.client(2), 2);
    cluster.create_topic("orders", 1, 2, TIERED);
    let client = &mut cluster.client(cluster.leader("orders", 0));
    fill(client, "orders", 0, 0..30);
    wait_local_start(client, "orders", 0, 15);
    assert_eq!(cluster.client(2).call(0, &DescribeTieringRequest::default()).checkpoint_error, None);
}
