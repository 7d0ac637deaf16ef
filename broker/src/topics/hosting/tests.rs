#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]
#![allow(clippy::disallowed_methods, reason = "a test looks at the files and damages them")]

use std::collections::BTreeMap;
use std::path::Path;

use arc_swap::ArcSwap;
use jackdaw_broker_core::clock::Clock;
use jackdaw_broker_core::config::{Config, ConfigSources};
use jackdaw_broker_core::controller::testing::{far_epoch, registered, registration};
use jackdaw_broker_core::metadata::catalog::{AddPartitions, Catalog};
use jackdaw_broker_core::metadata::record::{PartitionState, Record, Registration};
use jackdaw_protocol::records::{Batch, BatchBuilder, Codec};
use jackdaw_storage::{Append, AppendOptions, Log, LogConfig, LogDir, LogDirOptions, Origin};
use uuid::Uuid;

use super::*;
use crate::start::StartOptions;
use crate::testing::{self, TestBroker};
use crate::topics::verdict::found_logs::FoundLogs;

#[tokio::test(flavor = "multi_thread")]
async fn a_partition_whose_log_could_not_be_made_is_made_as_soon_as_that_can_be() {
    let broker = TestBroker::start(&[]).await;
    broker.create("t", 1, &[]);
    let topics = &broker.broker().topics;
    let in_the_way = broker.data_dir().join("t-1");
    std::fs::write(&in_the_way, "").unwrap();
    let two = AddPartitions { topic: "t".to_owned(), count: 2, assignments: None };
    topics.add_partitions(&[two], false).remove(0).unwrap_err();
    topics.make_missing_logs();
    assert!(topics.partition("t", 1).is_none());
    std::fs::remove_file(&in_the_way).unwrap();
    topics.make_missing_logs();
    assert!(topics.partition("t", 1).unwrap().is_leader());
    assert_eq!(topics.registry().unmade().len(), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_logs_of_a_topic_that_is_deleted_while_a_broker_starts_are_not_in_the_way_of_the_next_one_of_its_name() {
    let broker = TestBroker::start(&[]).await;
    let topics = &broker.broker().topics;
    topics.dirs()[0].dir().create("t", Uuid::from_u128(1001), 0, LogConfig::default()).unwrap();
    // By the time that the logs are hosted, the metadata do not name it any more.
    topics.hosting.publish(&mut FoundLogs::scan(topics.dirs()), true);
    broker.create("t", 1, &[]);
    assert!(topics.partition("t", 0).is_some());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_whose_log_could_not_be_made_is_reported_and_another_one_leads() {
    let broker = TestBroker::start(&[("broker.heartbeat.interval.ms", "100")]).await;
    let topics = &broker.broker().topics;
    topics.change(|_| (registered(7, registration(7, far_epoch(7))).to_vec(), ())).unwrap();
    std::fs::write(broker.data_dir().join("t-0"), "in the way").unwrap();
    let (id, assignments) = (Uuid::from_u128(1001), vec![vec![broker.broker().node_id(), 7]]);
    let created = Record::TopicCreated { name: "t".to_owned(), id, assignments, configs: Default::default() };
    topics.change(|_| (vec![created], ())).unwrap();
    let handed_over = async {
        while topics.image().topic("t").unwrap().partitions[0].leader != 7 {
            tokio::time::sleep(std::time::Duration::from_millis(5)).await;
        }
    };
    tokio::time::timeout(std::time::Duration::from_secs(20), handed_over).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn whose_a_new_log_is_reaches_the_disk_before_its_first_record() {
    let broker = TestBroker::start(&[]).await;
    broker.create("t", 1, &[("flush.ms", "1")]);
    let partition = broker.broker().topics.partition("t", 0).unwrap();
    let handle = partition.dir_handle();
    // The checkpointer flushes a log 20 s after its first change, so the directory's clock is advanced.
    for minutes in 1..=1000 {
        handle.dir().set_time(std::time::Duration::from_mins(minutes));
        handle.dir().run_checkpointer().unwrap();
        if !partition.log().needs_flush() {
            return;
        }
        tokio::time::sleep(std::time::Duration::from_millis(20)).await;
    }
    panic!("the checkpointer never flushed the new log");
}

fn with_dirs(root: &Path) -> Config {
    let sources = ConfigSources {
        overrides: vec![("log.dirs".to_owned(), format!("{0}/a,{0}/b", root.display()))],
        listen: vec!["127.0.0.1:0".to_owned()],
        ..ConfigSources::default()
    };
    Config::load(&sources).unwrap().config
}

#[tokio::test(flavor = "multi_thread")]
async fn what_was_on_a_disk_that_was_replaced_comes_back_from_those_who_have_it_and_stays_offline_where_nobody_has() {
    let root = tempfile::tempdir().unwrap();
    let running = crate::broker::Broker::start(with_dirs(root.path()), StartOptions::default()).await.unwrap();
    let topics = &running.broker.topics;
    let node = running.broker.node_id();
    let own = registration(node + 1, far_epoch(node + 1));
    topics.change(|_| (registered(node + 1, own).to_vec(), ())).unwrap();
    let ids = [Uuid::from_u128(1001), Uuid::from_u128(1002)];
    for (id, name) in ids.into_iter().zip(["shared", "alone"]) {
        let replicas = if name == "alone" { vec![node] } else { vec![node + 1, node] };
        let assignments = vec![replicas.clone(), replicas];
        let created = Record::TopicCreated { name: name.to_owned(), id, assignments, configs: Default::default() };
        topics.change(|_| (vec![created], ())).unwrap();
    }
    let behind = |partition| {
        let (replicas, isr, leader) = (vec![node + 1, node], vec![node + 1], node + 1);
        let state = PartitionState { replicas, isr, leader, partition_epoch: 1, ..PartitionState::default() };
        Record::PartitionChanged { id: ids[0], partition, state }
    };
    topics.change(|_| (vec![behind(0), behind(1)], ())).unwrap();
    running.stop().await;
    std::fs::remove_dir_all(root.path().join("b")).unwrap();
    let running = crate::testing::start(with_dirs(root.path())).await;
    let online = |name| running.broker.topics.topic(name).unwrap().partitions().count();
    assert_eq!((online("shared"), online("alone")), (2, 1));
    running.stop().await;
}

#[test]
fn no_empty_log_replaces_a_missing_one_while_the_former_life_of_the_broker_may_still_join() {
    let (root, clock) = (tempfile::tempdir().unwrap(), Arc::new(Clock::new()));
    let dir = LogDir::open(root.path(), LogDirOptions::new(1), &|_| LogConfig::default(), &|_| {}).unwrap();
    let quorum = Arc::new(MetadataQuorum::alone(1, &root.path().join("quorum"), dir.cluster_id()).unwrap());
    let handle = testing::dir_handle(Arc::new(dir), clock.clone());
    let config = Arc::new(ArcSwap::from_pointee(with_dirs(root.path())));
    let topics = testing::open_topics(quorum, vec![handle.clone()], config, clock).unwrap();
    topics.quorum().wait_alone().unwrap();
    let commit = |records: &[Record]| topics.change(|_| (records.to_vec(), ())).unwrap();
    let led_by = |leader, id, epoch| {
        let (replicas, isr, leader_epoch, partition_epoch) = (vec![2, 1], vec![leader], epoch, epoch);
        let state = PartitionState { replicas, isr, leader, leader_epoch, partition_epoch, ..Default::default() };
        Record::PartitionChanged { id, partition: 0, state }
    };
    (1..=2).for_each(|broker| commit(&registered(broker, registration(broker, broker.into()))));
    commit(&[Record::LogDirsChanged { broker: 1, dirs: [("id".to_owned(), "/replaced".to_owned())].into() }]);
    let ids = [Uuid::from_u128(1001), Uuid::from_u128(1002)];
    for (id, name) in ids.into_iter().zip(["joined", "behind"]) {
        let (name, assignments) = (name.to_owned(), vec![vec![2, 1]]);
        commit(&[Record::TopicCreated { name, id, assignments, configs: BTreeMap::new() }, led_by(2, id, 1)]);
    }
    topics.host(None).unwrap();
    // Before this life registers, a leader's request from before the start arrives, and the leader fails.
    commit(&[led_by(1, ids[0], 3)]);
    commit(&registered(1, Registration { incarnation: topics.view().incarnation(), ..registration(1, 20) }));
    assert!(topics.partition("joined", 0).is_none(), "it leads with an empty log");
    assert!(topics.partition("behind", 0).is_some(), "broker 2 has everything");
    topics.stop();
    handle.stop();
}

fn append(log: &Log, leader_epoch: i32) {
    let mut builder = BatchBuilder::new(Codec::None);
    builder.push(1, None, Some(b"x"), &[]);
    let batch = Batch::check(builder.build()).unwrap();
    let mut results = Vec::new();
    log.append(
        &[Append { batch: &batch, leader_epoch, origin: Origin::Client }],
        AppendOptions::default(),
        1,
        &mut results,
    );
    results.remove(0).unwrap();
}

#[test]
fn of_two_logs_of_a_partition_the_one_of_the_later_leader_epoch_is_kept_though_the_other_is_longer() {
    let (root, id) = (tempfile::tempdir().unwrap(), Uuid::from_u128(1001));
    let open = |name: &str, epochs: &[i32]| {
        let (path, options) = (root.path().join(name), LogDirOptions::new(1));
        let dir = LogDir::open(&path, options, &|_| LogConfig::default(), &|_| {}).unwrap();
        let log = dir.create("t", id, 0, LogConfig::default()).unwrap();
        epochs.iter().for_each(|epoch| append(&log, *epoch));
        testing::dir_handle(Arc::new(dir), Arc::new(Clock::new()))
    };
    // The disk that was away ends with records that nobody else has taken.
    let dirs = [open("away", &[5, 5, 5]), open("here", &[5, 6])];
    let mut catalog = Catalog::default();
    let (name, assignments) = ("t".to_owned(), vec![vec![1]]);
    catalog.apply(&Record::TopicCreated { name, id, assignments, configs: Default::default() }).unwrap();
    FoundLogs::scan(&dirs).set_strays_aside(catalog.image(), &Config::default(), &dirs);
    assert_eq!(dirs.each_ref().map(|handle| handle.dir().logs().len()), [0, 1]);
    dirs.iter().for_each(|handle| handle.stop());
}

#[test]
fn a_damaged_log_of_a_partition_gives_way_to_one_that_lacks_records_only_where_others_have_them() {
    for (in_sync, is_fenced, kept) in [(1, true, [1, 0]), (2, true, [0, 1]), (2, false, [1, 0])] {
        let (root, id) = (tempfile::tempdir().unwrap(), Uuid::from_u128(1001));
        let open = |name: &str| {
            let (path, options) = (root.path().join(name), LogDirOptions::new(1));
            LogDir::open(&path, options, &|_| LogConfig::default(), &|_| {}).unwrap()
        };
        for (name, records) in [("here", 3), ("away", 1)] {
            let dir = open(name);
            let log = dir.create("t", id, 0, LogConfig::default()).unwrap();
            (0..records).for_each(|_| append(&log, 5));
            log.flush().unwrap();
            dir.checkpoint().unwrap();
        }
        let file = root.path().join("here/t-0/00000000000000000000.log");
        let mut bytes = std::fs::read(&file).unwrap();
        bytes[8] = 0x7f; // the length of the first batch
        std::fs::write(&file, bytes).unwrap();
        let dirs = ["here", "away"].map(|name| testing::dir_handle(Arc::new(open(name)), Arc::new(Clock::new())));
        assert!(dirs[0].dir().logs()[0].quarantine().is_some());
        let mut catalog = Catalog::default();
        let [registered, unfenced] = registered(1, registration(1, 1));
        catalog.apply(&registered).unwrap();
        if !is_fenced {
            catalog.apply(&unfenced).unwrap();
        }
        let (name, assignments) = ("t".to_owned(), vec![vec![1, 2]]);
        catalog.apply(&Record::TopicCreated { name, id, assignments, configs: Default::default() }).unwrap();
        let (replicas, isr) = (vec![1, 2], vec![in_sync]);
        let state = PartitionState { replicas, isr, leader: in_sync, partition_epoch: 1, ..PartitionState::default() };
        catalog.apply(&Record::PartitionChanged { id, partition: 0, state }).unwrap();
        FoundLogs::scan(&dirs).set_strays_aside(catalog.image(), &Config::default(), &dirs);
        assert_eq!(dirs.each_ref().map(|handle| handle.dir().logs().len()), kept);
        dirs.iter().for_each(|handle| handle.stop());
    }
}
