#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]
#![allow(clippy::disallowed_methods, reason = "a test checks and deletes files")]

use std::collections::BTreeMap;
use std::path::Path;

use arc_swap::ArcSwap;
use jackdaw_broker_core::clock::Clock;
use jackdaw_broker_core::config::{Config, ConfigSources};
use jackdaw_broker_core::controller::testing::{registered, registration};
use jackdaw_broker_core::metadata::record::{PartitionState, Record, Registration};
use jackdaw_protocol::records::{Batch, BatchBuilder, Codec};
use jackdaw_storage::{Append, AppendOptions, LogConfig, LogDir, LogDirOptions, Origin};

use super::*;
use crate::testing;
use crate::topics::MetadataQuorum;

const ID: Uuid = Uuid::from_u128(1001);

/// Broker 1, whose controller ignores reports, as that of an earlier release does. Topic `t` has replicas on brokers 1 and 2.
struct Node {
    root: tempfile::TempDir,
    topics: Arc<Topics>,
}

fn open_dir(root: &Path) -> LogDir {
    LogDir::open(root, LogDirOptions::new(1), &|_| LogConfig::default(), &|_| {}).unwrap()
}

fn changed(replicas: &[i32], isr: &[i32], epoch: i32) -> Record {
    let (replicas, leader, isr) = (replicas.to_vec(), isr.first().copied().unwrap_or(-1), isr.to_vec());
    let state =
        PartitionState { replicas, isr, leader, leader_epoch: epoch, partition_epoch: epoch, ..Default::default() };
    Record::PartitionChanged { id: ID, partition: 0, state }
}

impl Node {
    /// Writes one record to `t-0`, shuts down, lets `tamper` change the directory, and starts with the metadata of `state`.
    fn start(tamper: impl FnOnce(&Path), state: Record) -> Node {
        let (root, clock) = (tempfile::tempdir().unwrap(), Arc::new(Clock::new()));
        let before = open_dir(root.path());
        let mut builder = BatchBuilder::new(Codec::None);
        builder.push(1, None, Some(b"x"), &[]);
        let append = Append { batch: &Batch::check(builder.build()).unwrap(), leader_epoch: 0, origin: Origin::Client };
        before.create("t", ID, 0, LogConfig::default()).unwrap().append(
            &[append],
            AppendOptions::default(),
            1,
            &mut Vec::new(),
        );
        before.close().unwrap();
        drop(before);
        tamper(root.path());
        let dir = open_dir(root.path());
        let quorum = Arc::new(MetadataQuorum::alone(1, &root.path().join("quorum"), dir.cluster_id()).unwrap());
        let handle = testing::dir_handle(Arc::new(dir), clock.clone());
        let overrides = vec![("log.dirs".to_owned(), root.path().display().to_string())];
        let config = Config::load(&ConfigSources { overrides, ..ConfigSources::default() }).unwrap().config;
        let config = Arc::new(ArcSwap::from_pointee(config));
        let node = Node { root, topics: testing::open_topics(quorum, vec![handle], config, clock).unwrap() };
        node.topics.quorum().wait_alone().unwrap();
        (1..=2).for_each(|broker| node.commit(&registered(broker, registration(broker, broker.into()))));
        node.commit(&[created(ID), state]);
        node.topics.host(None).unwrap();
        node
    }

    fn commit(&self, records: &[Record]) {
        self.topics.change(|_| (records.to_vec(), ())).unwrap();
        self.topics.hosting.published.wait_for_all_logs(None);
    }

    fn register(&self) {
        self.commit(&registered(
            1,
            Registration { incarnation: self.topics.view().incarnation(), ..registration(1, 20) },
        ));
    }

    fn log_end(&self) -> Option<i64> {
        self.topics.partition("t", 0).map(|open| open.log().log_end_offset())
    }

    fn has(&self, name: &str) -> bool {
        self.root.path().join(name).exists()
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        self.topics.stop();
        self.topics.dirs()[0].stop();
    }
}

fn created(id: Uuid) -> Record {
    Record::TopicCreated { name: "t".to_owned(), id, assignments: vec![vec![1, 2]], configs: BTreeMap::new() }
}

fn delete_directory(root: &Path) {
    std::fs::remove_dir_all(root.join("t-0")).unwrap();
}

fn mark_suspect(root: &Path) {
    std::fs::write(root.join("suspect-logs"), "").unwrap();
}

fn make_stray(root: &Path) {
    std::fs::rename(root.join("t-0"), root.join("t-0.0123-stray")).unwrap();
}

#[test]
fn suspect_replica_stays_offline_until_the_cluster_no_longer_counts_on_it() {
    for (tamper, end) in [(delete_directory as fn(&Path), 0), (mark_suspect, 1), (make_stray, 1)] {
        let node = Node::start(tamper, changed(&[1, 2], &[1], 1));
        assert_eq!(node.topics.suspect_replicas(), [(ID, 0)]);
        node.register();
        assert_eq!(node.topics.image().topic("t").unwrap().partitions[0].leader, 1);
        assert_eq!(node.log_end(), None, "it leads");
        assert!(!node.has("t-0") || node.has("suspect-logs"), "the next startup would not know");
        node.commit(&[changed(&[1, 2], &[2], 9)]);
        assert_eq!((node.log_end(), node.topics.suspect_replicas()), (Some(end), vec![]));
        node.topics.stop();
        assert!(!node.has("suspect-logs"));
    }
}

#[test]
fn suspect_replica_outside_the_isr_waits_only_until_the_previous_broker_epoch_is_fenced() {
    let node = Node::start(delete_directory, changed(&[1, 2], &[2], 1));
    assert_eq!((node.log_end(), node.topics.suspect_replicas()), (None, vec![(ID, 0)]));
    node.register();
    assert_eq!(node.log_end(), Some(0));
}

#[test]
fn quarantined_replica_is_reported_unless_it_is_the_last_eligible_one() {
    let truncate = |root: &Path| std::fs::write(root.join("t-0/00000000000000000000.log"), "").unwrap();
    for (isr, expected) in [(&[1, 2][..], vec![(ID, 0)]), (&[1], vec![])] {
        assert_eq!(Node::start(truncate, changed(&[1, 2], isr, 1)).topics.suspect_replicas(), expected);
    }
}

#[test]
fn withheld_log_is_deleted_with_its_topic_or_its_replica() {
    let node = Node::start(mark_suspect, changed(&[1, 2], &[1], 1));
    node.commit(&[Record::TopicRemoved { id: ID }, created(Uuid::from_u128(1002))]);
    assert_eq!(node.log_end(), Some(0));
    let node = Node::start(mark_suspect, changed(&[1, 2], &[1], 1));
    node.commit(&[changed(&[2], &[2], 2)]);
    node.topics.stop();
    assert!(!node.has("t-0"));
}

#[test]
fn only_replica_serves_its_stray() {
    let node = Node::start(make_stray, changed(&[1], &[1], 1));
    assert_eq!((node.log_end(), node.topics.suspect_replicas()), (Some(1), vec![]));
}

#[test]
fn replica_that_is_reassigned_back_takes_its_stray_only_if_no_replica_is_eligible() {
    for (isr, end) in [(&[2][..], 0), (&[], 1)] {
        let node = Node::start(|_| {}, changed(&[2], &[2], 1));
        assert!(!node.has("t-0"));
        node.commit(&[changed(&[1, 2], isr, 2)]);
        assert_eq!(node.log_end(), Some(end));
        assert!(!node.topics.dirs()[0].dir().has_strays_of(ID, 0), "a stale stray could be taken back later");
    }
}

#[test]
fn stray_is_not_superseded_by_the_isr_of_a_new_partition() {
    let node = Node::start(|_| {}, changed(&[2], &[2], 1));
    node.commit(&[changed(&[1, 2], &[1, 2], 2)]);
    assert_eq!(node.log_end(), None);
    node.commit(&[changed(&[1, 2], &[1], 3)]);
    node.topics.make_missing_logs();
    assert_eq!(node.log_end(), Some(1));
}

#[test]
fn stray_replaces_an_empty_log_that_an_earlier_release_created_beside_it() {
    let create_empty = |root: &Path| {
        make_stray(root);
        let dir = open_dir(root);
        dir.create("t", ID, 0, LogConfig::default()).unwrap();
        dir.close().unwrap();
    };
    assert_eq!(Node::start(create_empty, changed(&[1], &[1], 1)).log_end(), Some(1));
}

#[test]
fn only_copy_with_a_later_leader_epoch_keeps_its_partition_offline_until_it_is_moved_away() {
    let stray_of_later_epoch = |root: &Path| {
        std::fs::write(root.join("t-0/leader-epoch-checkpoint"), "0\n1\n9 0\n").unwrap();
        make_stray(root);
    };
    let node = Node::start(stray_of_later_epoch, changed(&[1], &[1], 1));
    assert!(!node.has("t-0") && !node.has("t-0.0123-stray/superseded"));
    std::fs::remove_dir_all(node.root.path().join("t-0.0123-stray")).unwrap();
    node.topics.make_missing_logs();
    assert_eq!(node.log_end(), Some(0));
}

#[test]
fn lost_log_is_reported_before_the_registration_and_one_that_was_never_created_is_not() {
    let interrupt_a_startup = |root: &Path| {
        delete_directory(root);
        open_dir(root).close().unwrap();
    };
    let node = Node::start(interrupt_a_startup, changed(&[1], &[1], 1));
    assert!(node.topics.loss_report().partitions() == 1 && node.has("possible-loss.json"));
    let node = Node::start(|_| {}, Record::PartitionsAdded { id: ID, assignments: vec![vec![1]] });
    assert!(node.topics.partition("t", 1).is_some() && !node.has("possible-loss.json"));
}

#[test]
fn log_that_was_deleted_just_before_a_crash_is_not_reported_for_its_successor() {
    let delete = |root: &Path| std::fs::rename(root.join("t-0"), root.join("t-0.0123-delete")).unwrap();
    assert!(!Node::start(delete, changed(&[1], &[1], 1)).has("possible-loss.json"));
}

#[test]
fn replacement_is_created_only_after_its_id_is_recorded() {
    let node = Node::start(delete_directory, changed(&[1, 2], &[2], 1));
    node.topics.enable_copy_ids();
    node.register();
    assert!(node.log_end().is_none() && !node.has("t-0"));
    let requests = node.topics.copy_id_requests();
    node.topics.end_copy_id_requests(requests.clone(), false);
    node.topics.hosting.published.wait_for_all_logs(None);
    assert_eq!(node.topics.partition("t", 0).unwrap().log().read_copy_id().unwrap(), requests[0].1.id);
}

#[test]
fn replica_that_is_reassigned_while_its_id_is_recorded_gets_no_log() {
    let node = Node::start(delete_directory, changed(&[1, 2], &[2], 1));
    node.topics.enable_copy_ids();
    node.register();
    let requests = node.topics.copy_id_requests();
    node.commit(&[changed(&[2], &[2], 9)]);
    node.topics.end_copy_id_requests(requests, true);
    node.topics.stop();
    assert!(!node.has("t-0"));
}
