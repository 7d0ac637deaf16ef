#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use std::path::Path;
use std::sync::mpsc;
use std::thread::JoinHandle;
use std::time::Duration;

use arc_swap::ArcSwap;
use jackdaw_broker_core::clock::Clock;
use jackdaw_broker_core::config::{Config, ConfigSources};
use jackdaw_broker_core::controller::testing::{far_epoch, registered, registration};
use jackdaw_broker_core::controller::{election_defaults, registration::fence};
use jackdaw_broker_core::metadata::catalog::{CreateTopic, CreateTopicError};
use jackdaw_broker_core::metadata::record::{PartitionState, Record};
use jackdaw_protocol::records::{Batch, BatchBuilder, Codec};
use jackdaw_storage::{LogDir, LogDirOptions, Operation};
use parking_lot::Mutex;
use uuid::Uuid;

use super::*;
use crate::testing;
use crate::topics::{FindError, MetadataQuorum, Topics};

const PATIENCE: Duration = Duration::from_secs(20);
const FIRST: Uuid = Uuid::from_u128(1001);
const SECOND: Uuid = Uuid::from_u128(1002);

/// Node 1 with two log directories. In the first, the creation of `slow-0` hangs until it is resumed.
struct Node {
    // First, so that a failed test releases the log worker.
    resume: Option<mpsc::Sender<std::io::Result<()>>>,
    hangs: mpsc::Receiver<()>,
    topics: Arc<Topics>,
    config: Arc<Config>,
    _root: tempfile::TempDir,
}

impl Node {
    fn start() -> Node {
        let root = tempfile::tempdir().unwrap();
        let ((hanging, hangs), (resume, resumed)) = (mpsc::channel(), mpsc::channel());
        let resumed = Mutex::new(resumed);
        let mut slow = LogDirOptions::new(1);
        slow.faults = Some(Arc::new(move |operation: Operation, path: &Path| -> std::io::Result<()> {
            if !matches!(operation, Operation::Create) || !path.ends_with("slow-0") {
                return Ok(());
            }
            let _ = hanging.send(());
            resumed.lock().recv().unwrap_or(Ok(()))
        }));
        let config = Arc::new(Config::load(&ConfigSources::default()).unwrap().config);
        let (clock, log) = (Arc::new(Clock::new()), config.topic_defaults.log());
        let dirs = [("a", slow), ("b", LogDirOptions::new(1))].map(|(name, options)| {
            let dir = LogDir::open(&root.path().join(name), options, &|_| log.clone(), &|_| {}).unwrap();
            testing::dir_handle(Arc::new(dir), clock.clone())
        });
        let quorum = MetadataQuorum::alone(1, &root.path().join("quorum"), dirs[0].dir().cluster_id()).unwrap();
        let shared = Arc::new(ArcSwap::new(config.clone()));
        let topics = testing::open_topics(Arc::new(quorum), dirs.to_vec(), shared, clock).unwrap();
        topics.host(None).unwrap();
        let mut own = registration(1, far_epoch(1));
        own.incarnation = topics.view().incarnation();
        let node = Node { resume: Some(resume), hangs, topics, config, _root: root };
        node.commit([registered(1, own), registered(2, registration(2, far_epoch(2)))].concat());
        node
    }

    /// Commits the records and waits for their publication, but not for their logs.
    fn commit(&self, records: Vec<Record>) {
        self.topics.store().change(|_| (records, ())).unwrap();
        let version = self.topics.hosting.wait_published(Some(PATIENCE));
        assert!(self.topics.image().version >= version, "the publisher waits for a disk");
    }

    /// Creates `slow` as a client would, and returns when the creation of its first log hangs.
    fn create_slow(&self, partitions: i32) -> JoinHandle<Result<(), CreateTopicError>> {
        let assignments = (0..partitions).map(|index| (index, vec![1])).collect();
        let (topics, command) =
            (self.topics.clone(), CreateTopic { assignments, ..CreateTopic::with_defaults("slow") });
        let client = std::thread::spawn(move || topics.create(&[command], false).remove(0).map(drop));
        self.hangs.recv_timeout(PATIENCE).unwrap();
        client
    }

    fn resume(&mut self) {
        self.resume = None;
        self.topics.hosting.published.wait_for_all_logs(Some(PATIENCE));
    }

    fn wait_until(&self, what: &str, is_so: impl Fn(&Topics) -> bool) {
        let (publishes, published) = mpsc::channel();
        self.topics.on_publish(Arc::new(move |_| _ = publishes.send(())));
        while !is_so(&self.topics) {
            published.recv_timeout(PATIENCE).expect(what);
        }
    }

    /// The topic ids of all logs on disk, after checking the directory loads against them.
    fn logs(&self) -> Vec<Uuid> {
        let logs: Vec<_> = self.topics.dirs().iter().map(|handle| handle.dir().logs()).collect();
        assert_eq!(self.topics.hosting.queues.lock().loads, logs.iter().map(Vec::len).collect::<Vec<_>>());
        logs.iter().flatten().map(|log| log.topic_id()).collect()
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        self.resume = None;
        self.topics.stop();
        self.topics.dirs().iter().for_each(|handle| handle.stop());
    }
}

fn created(name: &str, id: Uuid, assignments: Vec<Vec<i32>>) -> Record {
    Record::TopicCreated { name: name.to_owned(), id, assignments, configs: Default::default() }
}

fn assigned(replicas: &[i32], epoch: i32) -> Record {
    let (replicas, isr) = (replicas.to_vec(), vec![2]);
    let state =
        PartitionState { replicas, isr, leader: 2, leader_epoch: epoch, partition_epoch: epoch, ..Default::default() };
    Record::PartitionChanged { id: FIRST, partition: 0, state }
}

#[test]
fn fencing_and_leader_changes_complete_while_the_creation_of_a_log_hangs() {
    let mut node = Node::start();
    // One partition in each directory.
    node.topics.change(|_| (vec![created("t", FIRST, vec![vec![2, 1]; 2])], ())).unwrap();
    let client = node.create_slow(2);
    node.commit(Vec::from_iter(fence(&node.topics.image(), 2, far_epoch(2), election_defaults(&node.config))));
    assert!((0..2).all(|index| node.topics.find("t", index).unwrap().is_leader()));
    node.topics.allocate_producer_ids().unwrap();
    node.wait_until("the other directory creates its log", |topics| topics.find("slow", 1).is_ok());
    assert_eq!(node.topics.find("slow", 0).err(), Some(FindError::Elsewhere), "a retriable error, and not offline");
    assert!(!client.is_finished(), "the client waits for its logs");
    node.resume();
    client.join().unwrap().unwrap();
    assert!(node.topics.find("slow", 0).unwrap().is_leader());
}

#[test]
fn a_topic_that_is_recreated_while_its_logs_are_created_gets_only_new_logs() {
    let mut node = Node::start();
    let client = node.create_slow(6);
    let id = node.topics.topic("slow").unwrap().id();
    node.commit(vec![Record::TopicRemoved { id }]);
    node.commit(vec![created("slow", SECOND, vec![vec![1]; 4])]);
    node.resume();
    client.join().unwrap().unwrap();
    assert_eq!(node.logs(), [SECOND; 4]);
    assert_eq!(node.topics.topic("slow").unwrap().partitions().count(), 4);
}

#[test]
fn a_new_log_gets_the_role_and_settings_that_were_published_during_its_creation() {
    let mut node = Node::start();
    node.commit(vec![created("slow", FIRST, vec![vec![1, 2]])]);
    node.hangs.recv_timeout(PATIENCE).unwrap();
    node.commit(vec![assigned(&[2], 1)]);
    let configs = [("max.message.bytes".to_owned(), "4000".to_owned())].into();
    node.commit(vec![assigned(&[2, 1], 2), Record::TopicConfigsChanged { id: FIRST, configs }]);
    node.resume();
    let partition = node.topics.find("slow", 0).unwrap();
    assert_eq!((partition.is_leader(), partition.leader_epoch()), (false, 2));
    assert_eq!(partition.log().config().max_message_bytes, 4000);
    assert_eq!(node.logs(), [FIRST]);
}

#[test]
fn shutdown_finishes_the_queued_deletions_and_creations() {
    let mut node = Node::start();
    node.topics.change(|_| (vec![created("t", FIRST, vec![vec![1]; 2])], ())).unwrap();
    let client = node.create_slow(1);
    let slow = node.topics.topic("slow").unwrap().id();
    node.commit(vec![Record::TopicRemoved { id: FIRST }, created("new", SECOND, vec![vec![1]; 4])]);
    node.topics.hosting.published.close();
    client.join().unwrap().unwrap();
    node.resume = None;
    node.topics.stop();
    let mut logs = node.logs();
    logs.sort_unstable();
    assert_eq!(logs, [SECOND, SECOND, SECOND, SECOND, slow]);
}

#[test]
fn a_creation_does_not_wait_for_the_end_of_a_large_deletion() {
    let mut node = Node::start();
    node.topics.change(|_| (vec![created("large", FIRST, vec![vec![1]; 2 * DELETION_BATCH + 2])], ())).unwrap();
    let client = node.create_slow(1);
    node.commit(vec![Record::TopicRemoved { id: FIRST }, created("new", SECOND, vec![vec![1]; 4])]);
    let (dir, (passes, passed)) = (node.topics.dirs()[0].dir().clone(), mpsc::channel());
    node.topics.on_publish(Arc::new(move |registry| {
        // The creation that hangs has locked the list.
        let logs = if registry.topic("slow").unwrap().replicas.awaits_any_log() { Vec::new() } else { dir.logs() };
        _ = passes.send([FIRST, SECOND].iter().all(|id| logs.iter().any(|log| log.topic_id() == *id)));
    }));
    node.resume();
    client.join().unwrap().unwrap();
    assert!(passed.try_iter().any(|has_both| has_both));
    assert!(!node.logs().contains(&FIRST));
}

#[test]
fn a_creation_does_not_pass_the_deletion_of_its_own_topic() {
    let node = Node::start();
    node.topics.change(|_| (vec![created("t", FIRST, vec![vec![1]])], ())).unwrap();
    let deletion = || Job::Delete(vec![node.topics.find("t", 0).unwrap()]);
    let creation = |topic_id| Job::Create(vec![LogId { topic: "renamed".into(), topic_id, index: 0 }]);
    let mut jobs = VecDeque::from([deletion(), creation(SECOND), creation(FIRST)]);
    put_creations_first(&mut jobs);
    let created = |job: &Job| if let Job::Create(logs) = job { Some(logs[0].topic_id) } else { None };
    assert_eq!(Vec::from_iter(jobs.iter().map(created)), [Some(SECOND), None, Some(FIRST)]);
}

#[test]
fn a_failed_creation_does_not_roll_back_a_topic_that_has_records() {
    let node = Node::start();
    let client = node.create_slow(2);
    node.wait_until("the other directory creates its log", |topics| topics.find("slow", 1).is_ok());
    let mut builder = BatchBuilder::new(Codec::None);
    builder.push(1, None, Some(b"v"), &[]);
    let partition = node.topics.find("slow", 1).unwrap();
    partition.append(testing::from_client(&[Batch::check(builder.build()).unwrap()]), None, 1, &mut Vec::new());
    node.resume.as_ref().unwrap().send(Err(std::io::ErrorKind::StorageFull.into())).unwrap();
    assert!(matches!(client.join().unwrap(), Err(CreateTopicError::Storage(_))));
    assert_eq!(node.topics.find("slow", 1).unwrap().log().log_end_offset(), 1);
    assert_eq!(node.topics.find("slow", 0).err(), Some(FindError::Offline));
}
