//! Metadata and logs over restarts, on a whole broker.

#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]
#![allow(clippy::disallowed_methods, reason = "a test looks at the files and damages them")]

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc;

use jackdaw_broker_core::controller::testing::{far_epoch, registered, registration};
use jackdaw_broker_core::metadata::catalog::{AddPartitions, AddPartitionsError, CreateTopic};
use jackdaw_broker_core::metadata::image::Configs;
use jackdaw_broker_core::metadata::record::Record;
use jackdaw_storage::{AppendOptions, LogDir, LogDirOptions, Operation};
use parking_lot::Mutex;

use super::commands::new_topic_id;
use super::*;
use crate::start::StartOptions;
use crate::testing::{self, TestBroker};

/// Everything that the metadata says but the leader epochs, which grow with each start.
fn summary(broker: &TestBroker) -> String {
    let image = broker.broker().topics.image();
    let topics: Vec<_> = image
        .topics()
        .map(|topic| {
            let replicas: Vec<_> =
                topic.partitions.iter().map(|p| (p.replicas.clone(), p.isr.clone(), p.leader)).collect();
            (topic.name.clone(), topic.id, topic.configs.clone(), replicas)
        })
        .collect();
    let Image { cluster_configs, broker_configs, group_configs, features, next_producer_id, .. } = &*image;
    format!("{topics:?} {cluster_configs:?} {broker_configs:?} {group_configs:?} {features:?} {next_producer_id}")
}

fn entries(dir: &Path, wanted: impl Fn(&str) -> bool) -> Vec<PathBuf> {
    let paths = std::fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
    paths.filter(|path| wanted(path.file_name().unwrap().to_str().unwrap())).collect()
}

fn end_of(broker: &TestBroker, topic: &str) -> i64 {
    broker.broker().topics.find(topic, 0).unwrap().log().log_end_offset()
}

fn set(key: &str, value: &str) -> impl FnOnce(&Configs) -> Result<Configs, String> {
    let (key, value) = (key.to_owned(), value.to_owned());
    move |before| {
        let mut after = before.clone();
        after.insert(key, value);
        Ok(after)
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_metadata_is_the_same_after_a_restart() {
    let broker = TestBroker::start(&[]).await;
    broker.create("kept", 3, &[("retention.ms", "5")]);
    broker.create("gone", 1, &[]);
    let topics = &broker.broker().topics;
    topics.delete(&[topics.topic("gone").unwrap().id()]).remove(0).unwrap();
    broker.configure("kept", "segment.bytes", "2000000");
    topics.alter_broker_configs(None, false, set("log.retention.ms", "77")).unwrap();
    topics.alter_group_configs("g", set("consumer.session.timeout.ms", "50000")).unwrap();
    topics.allocate_producer_ids().unwrap();
    topics.wait_published_for_request();
    let before = summary(&broker);
    assert!(before.contains("metadata.version"), "a directory knows the level it was formatted with");
    let broker = broker.restart(&[]).await;
    assert_eq!(summary(&broker), before);
    let kept = broker.broker().topics.topic("kept").unwrap();
    assert_eq!((kept.config.retention_ms, kept.config.segment_bytes), (5, 2_000_000));
    assert_eq!(broker.broker().topics.find("kept", 0).unwrap().log().config().segment_bytes, 2_000_000);
    assert_eq!(broker.broker().config().topic_defaults.retention_ms, 77);
}

#[tokio::test(flavor = "multi_thread")]
async fn leaders_begin_a_new_epoch_with_each_start() {
    let mut broker = TestBroker::start(&[]).await;
    broker.create("t", 1, &[]);
    for epoch in 0..3 {
        let partition = broker.broker().topics.find("t", 0).unwrap();
        assert_eq!(partition.leader_epoch(), epoch);
        assert_eq!(broker.broker().topics.image().topic("t").unwrap().partitions[0].leader_epoch, epoch);
        drop(partition);
        broker = broker.restart(&[]).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn changed_settings_reach_the_open_partitions() {
    let broker = TestBroker::start(&[]).await;
    broker.create("own", 1, &[("max.message.bytes", "3000")]);
    broker.create("inherits", 1, &[]);
    let topics = &broker.broker().topics;
    let limit = |topic: &str| topics.find(topic, 0).unwrap().with_config(|config| config.max_message_bytes);
    broker.configure("own", "max.message.bytes", "4000");
    topics.alter_broker_configs(Some(1), false, set("message.max.bytes", "5000")).unwrap();
    assert_eq!((limit("own"), limit("inherits")), (4000, 5000));
    assert_eq!(topics.find("inherits", 0).unwrap().log().config().max_message_bytes, 5000);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stray_partition_is_set_aside_with_its_data() {
    let broker = TestBroker::start(&[]).await;
    broker.create("t", 1, &[]);
    broker.create("other", 1, &[]);
    broker.append("t", &[1, 2, 3]);
    // The directory of a topic that this broker's metadata does not know: as if restored from somewhere.
    let broker =
        broker.restart_after(&[], |data| std::fs::rename(data.join("t-0"), data.join("stray-7")).unwrap()).await;
    let data = broker.data_dir();
    assert!(!data.join("stray-7").exists());
    let aside = entries(&data, |name| name.starts_with("stray-7.") && name.ends_with("-stray"));
    assert_eq!(aside.len(), 1);
    assert!(std::fs::metadata(aside[0].join("00000000000000000000.log")).unwrap().len() > 0);
    assert_eq!(end_of(&broker, "t"), 0, "a log that is missing is created empty");
    let broker = broker.restart(&[]).await;
    assert_eq!(entries(&broker.data_dir(), |name| name.ends_with("-stray")).len(), 1, "and then left alone");
}

/// Without a process of its own: until it runs its program, that one holds the locks of all directories open here.
fn copy_files(from: &Path, to: &Path) {
    std::fs::create_dir(to).unwrap();
    for file in std::fs::read_dir(from).unwrap().map(|file| file.unwrap()) {
        std::fs::copy(file.path(), to.join(file.file_name())).unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_log_of_an_earlier_topic_of_that_name_is_not_mistaken_for_the_new_ones() {
    let broker = TestBroker::start(&[]).await;
    broker.create("t", 1, &[]);
    broker.append("t", &[1, 2, 3]);
    let kept = tempfile::tempdir().unwrap();
    let copy = kept.path().join("t-0");
    let topics = &broker.broker().topics;
    copy_files(&broker.data_dir().join("t-0"), &copy);
    topics.delete(&[topics.topic("t").unwrap().id()]).remove(0).unwrap();
    broker.create("t", 1, &[]);
    let put_back = |data: &Path| {
        std::fs::remove_dir_all(data.join("t-0")).unwrap();
        copy_files(&copy, &data.join("t-0"));
    };
    let broker = broker.restart_after(&[], put_back).await;
    assert_eq!(end_of(&broker, "t"), 0);
    assert_eq!(entries(&broker.data_dir(), |name| name.ends_with("-stray")).len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_topic_that_is_deleted_and_made_again_in_one_go_has_its_logs_at_once() {
    let broker = TestBroker::start(&[]).await;
    broker.create("t", 1, &[]);
    broker.append("t", &[1, 2, 3]);
    let topics = &broker.broker().topics;
    let (before, id) = (topics.topic("t").unwrap().id(), new_topic_id());
    let assignments = vec![vec![broker.broker().node_id()]; 2];
    let made = Record::TopicCreated { name: "t".to_owned(), id, assignments, configs: Configs::default() };
    topics.change(|_| (vec![Record::TopicRemoved { id: before }, made], ())).unwrap();
    let topic = topics.topic("t").unwrap();
    assert_eq!((topic.id(), topic.partitions().count()), (id, 2));
    assert_eq!(end_of(&broker, "t"), 0);
    broker.append("t", &[1]);
    assert_eq!(end_of(&broker, "t"), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn data_without_metadata_is_taken_over_not_thrown_out() {
    let broker = TestBroker::start(&[]).await;
    broker.create("t", 2, &[]);
    broker.append("t", &[1, 2, 3]);
    let id = broker.broker().topics.topic("t").unwrap().id();
    let lose = |data: &Path| std::fs::remove_dir_all(data.join("quorum")).unwrap();
    let broker = broker.restart_after(&[], lose).await;
    let topic = broker.broker().topics.topic("t").unwrap();
    assert_eq!((topic.id(), topic.partitions().count()), (id, 2));
    assert_eq!(end_of(&broker, "t"), 3);
}

/// Leaves the metadata of topic `t` as such a release did: in a log, and no quorum.
fn turn_back(data: &Path, id: Uuid) -> Arc<LogDir> {
    std::fs::remove_dir_all(data.join("quorum")).unwrap();
    let none = |_: &str| jackdaw_storage::LogConfig::default();
    let dir = Arc::new(LogDir::open(data, LogDirOptions::new(1), &none, &|_| {}).unwrap());
    let configs = Configs::from([("retention.ms".to_owned(), "5".to_owned())]);
    let topic = seed::SeedTopic { name: "t".to_owned(), id, leader_epochs: vec![4, 0], configs };
    seed::seed(&dir, 1, &seed::Seed { topics: vec![topic], next_producer_id: 5000, ..seed::Seed::default() }, 1)
        .unwrap();
    dir
}

#[tokio::test(flavor = "multi_thread")]
async fn the_metadata_log_of_an_earlier_release_is_taken_over_once() {
    let broker = TestBroker::start(&[]).await;
    broker.create("t", 2, &[]);
    broker.append("t", &[1, 2, 3]);
    let id = broker.broker().topics.topic("t").unwrap().id();
    let broker = broker.restart_after(&[], |data| turn_back(data, id).close().unwrap()).await;
    let topic = broker.broker().topics.topic("t").unwrap();
    assert_eq!((topic.id(), topic.partitions().count(), topic.config.retention_ms), (id, 2, 5));
    assert!(broker.broker().topics.image().next_producer_id >= 5000);
    assert!(topic.image.partitions[0].leader_epoch >= 4);
    drop(topic);
    broker.broker().topics.delete(&[id]).remove(0).unwrap();
    let broker = broker.restart(&[]).await;
    assert!(broker.data_dir().join("__cluster_metadata-0").exists(), "the old log stays, and says nothing any more");
    assert!(broker.broker().topics.topic("t").is_none());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_start_that_ended_while_it_took_over_a_metadata_log_leaves_the_rest_to_the_next() {
    // Of four records: the format, the topic, its epochs, the producer ids.
    for taken in [0, 2] {
        let broker = TestBroker::start(&[]).await;
        broker.create("t", 2, &[]);
        broker.append("t", &[1, 2, 3]);
        let id = broker.broker().topics.topic("t").unwrap().id();
        let interrupt = |data: &Path| {
            let dir = turn_back(data, id);
            let records = Store::open(&dir).unwrap().records().unwrap();
            assert_eq!(records.len(), 4);
            let quorum = MetadataQuorum::alone(1, &data.join("quorum"), dir.cluster_id()).unwrap();
            quorum.wait_alone().unwrap();
            if taken > 0 {
                quorum.propose(0, &records[..taken]).unwrap();
            }
            quorum.stop();
            dir.close().unwrap();
        };
        let broker = broker.restart_after(&[], interrupt).await;
        let topic = broker.broker().topics.topic("t").unwrap();
        assert_eq!((topic.id(), topic.partitions().count(), topic.config.retention_ms), (id, 2, 5), "after {taken}");
        assert!(topic.image.partitions[0].leader_epoch >= 4);
        assert!(broker.broker().topics.image().next_producer_id >= 5000);
        assert_eq!(end_of(&broker, "t"), 3);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn partitions_go_to_the_log_directory_with_the_fewest() {
    let dirs = tempfile::tempdir().unwrap();
    let list = format!("{0}/a,{0}/b", dirs.path().display());
    let running = crate::broker::Broker::start(config_with_dirs(&list), StartOptions::default()).await.unwrap();
    let topics = &running.broker.topics;
    let command = CreateTopic { partitions: 7, ..CreateTopic::with_defaults("t") };
    topics.create(&[command], false).remove(0).unwrap();
    let mut counts = [topics.partitions_in(0).len(), topics.partitions_in(1).len()];
    counts.sort_unstable();
    assert_eq!(counts, [3, 4]);
    running.stop().await;
    // The directories may be named in another order: the metadata is found where it is.
    let list = format!("{0}/b,{0}/a", dirs.path().display());
    let running = crate::testing::start(config_with_dirs(&list)).await;
    assert_eq!(running.broker.topics.topic("t").unwrap().partitions().count(), 7);
    running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_metadata_is_kept_where_metadata_log_dir_says() {
    let temp = tempfile::tempdir().unwrap();
    let elsewhere = temp.path().join("metadata");
    let broker = TestBroker::start(&[("metadata.log.dir", elsewhere.to_str().unwrap())]).await;
    let is_in = |dir: &Path| quorum::folder(dir).is_dir();
    assert!(is_in(&elsewhere) && !is_in(&broker.data_dir()));
}

fn config_with_dirs(dirs: &str) -> Config {
    let sources = jackdaw_broker_core::config::ConfigSources {
        overrides: vec![("log.dirs".to_owned(), dirs.to_owned())],
        listen: vec!["127.0.0.1:0".to_owned()],
        ..jackdaw_broker_core::config::ConfigSources::default()
    };
    Config::load(&sources).unwrap().config
}

#[tokio::test(flavor = "multi_thread")]
async fn a_topic_created_by_many_at_once_is_created_once() {
    let broker = TestBroker::start(&[]).await;
    let creators: Vec<_> = (0..8)
        .map(|_| {
            let broker = broker.broker().clone();
            std::thread::spawn(move || broker.topics.auto_create(&["t".to_owned()]).remove(0).unwrap().id())
        })
        .collect();
    let mut ids: Vec<Uuid> = creators.into_iter().map(|creator| creator.join().unwrap()).collect();
    ids.dedup();
    assert_eq!(ids.len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_topic_that_the_quorum_agreed_on_is_answered_as_made_though_the_controller_stops_meanwhile() {
    let broker = TestBroker::start(&[]).await;
    let topics = &broker.broker().topics;
    let nothing_is_published = topics.hosting.queues.lock();
    topics.hosting.published.close();
    let made = topics.create(&[CreateTopic::with_defaults("t")], false).remove(0);
    drop(nothing_is_published);
    assert!(made.is_ok(), "{made:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stop_waits_for_the_change_that_takes_effect_meanwhile() {
    let broker = TestBroker::start(&[]).await;
    let topics = broker.broker().topics.clone();
    let (begins, begun) = mpsc::channel();
    let (stops, stopped) = mpsc::channel();
    let (ends, ended) = mpsc::channel();
    let stopped = Mutex::new(stopped);
    topics.on_publish(Arc::new(move |registry| {
        if registry.topic("t").is_some() {
            begins.send(()).unwrap();
            ends.send(stopped.lock().recv_timeout(Duration::from_millis(300)).is_ok()).unwrap();
        }
    }));
    let creator = topics.clone();
    let creating = std::thread::spawn(move || drop(creator.create(&[CreateTopic::with_defaults("t")], false)));
    begun.recv().unwrap();
    topics.stop();
    stops.send(()).unwrap();
    assert!(!ended.recv().unwrap(), "the stop was over before the change was");
    creating.join().unwrap();
}

#[test]
fn while_the_controllers_own_disk_is_full_topics_are_made_that_others_have() {
    let temp = tempfile::tempdir().unwrap();
    let is_full = Arc::new(AtomicBool::new(false));
    let (mut options, full) = (LogDirOptions::new(1), is_full.clone());
    options.faults = Some(Arc::new(move |operation: Operation, _: &Path| match operation {
        Operation::Create if full.load(Ordering::Relaxed) => Err(std::io::Error::from(std::io::ErrorKind::StorageFull)),
        _ => Ok(()),
    }));
    let config = Config::load(&jackdaw_broker_core::config::ConfigSources::default()).unwrap().config;
    let (clock, log) = (Arc::new(Clock::new()), config.topic_defaults.log());
    let logs = LogDir::open(temp.path(), options, &|_| log.clone(), &|_| {}).unwrap();
    let handle = testing::dir_handle(Arc::new(logs), clock.clone());
    let quorum = MetadataQuorum::alone(1, &temp.path().join("quorum"), handle.dir().cluster_id()).unwrap();
    let config = Arc::new(ArcSwap::from_pointee(config));
    let topics = testing::open_topics(Arc::new(quorum), vec![handle.clone()], config, clock).unwrap();
    topics.host(None).unwrap();
    let create = |name: &str| topics.create(&[CreateTopic::with_defaults(name)], false).remove(0);
    is_full.store(true, Ordering::Relaxed);
    create("found-full").unwrap_err();
    assert!(handle.dir().is_full());
    create("here").unwrap_err();
    topics.change(|_| (registered(2, registration(2, far_epoch(2))).to_vec(), ())).unwrap();
    let made = create("elsewhere").unwrap();
    assert_eq!(*made.image.partitions[0].replicas, [2]);
    topics.stop();
    handle.stop();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_topic_whose_logs_cannot_be_made_is_not_created() {
    let broker = TestBroker::start(&[]).await;
    std::fs::write(broker.data_dir().join("t-1"), b"in the way").unwrap();
    let command = CreateTopic { partitions: 3, ..CreateTopic::with_defaults("t") };
    let error = broker.broker().topics.create(std::slice::from_ref(&command), false).remove(0).unwrap_err();
    assert!(error.to_string().contains("t-1 already exists"), "{error}");
    assert!(broker.broker().topics.topic("t").is_none());
    assert!(!broker.data_dir().join("t-0").exists());
    std::fs::remove_file(broker.data_dir().join("t-1")).unwrap();
    broker.broker().topics.create(&[command], false).remove(0).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn partitions_that_were_added_do_not_fail_for_one_that_failed_before() {
    let broker = TestBroker::start(&[]).await;
    broker.create("t", 1, &[]);
    let add = |count: i32| {
        let command = AddPartitions { topic: "t".to_owned(), count, assignments: None };
        broker.broker().topics.add_partitions(&[command], false).remove(0)
    };
    // A file is in its place.
    std::fs::write(broker.data_dir().join("t-1"), "in the way").unwrap();
    assert!(matches!(add(2), Err(AddPartitionsError::Storage(_))));
    add(3).unwrap();
    assert!(broker.broker().topics.find("t", 1).is_err());
    assert!(broker.broker().topics.find("t", 2).is_ok());
}

#[tokio::test(flavor = "multi_thread")]
async fn records_of_a_remounted_disk_that_retention_by_size_has_passed_are_kept() {
    use jackdaw_storage::discard::{Reason, Severity};
    use jackdaw_storage::{Append, LogConfig, Origin};
    let (test, _) = TestBroker::with_two_dirs(&[]).await;
    test.create("t", 1, &[("retention.bytes", "1000000")]);
    let (topics, batch) = (&test.broker().topics, crate::testing::batch(&[1]));
    let (topic_id, mut found) = (topics.topic("t").unwrap().id(), FoundLogs::default());
    for (index, (leader_epoch, start, end)) in [(0, 0, 2), (1, 3, 4)].into_iter().enumerate() {
        let dir = topics.dirs()[index].dir();
        let log = dir.logs().pop().unwrap_or_else(|| dir.create("t", topic_id, 0, LogConfig::default()).unwrap());
        for _ in 0..end {
            log.append(
                &[Append { batch: &batch, leader_epoch, origin: Origin::Client }],
                AppendOptions::default(),
                1,
                &mut Vec::new(),
            );
        }
        log.set_high_watermark(end);
        log.delete_records_before(start).unwrap();
        found.add(index, vec![log]);
    }
    found.set_strays_aside(&topics.image(), &test.broker().config(), topics.dirs());
    let entries = topics.dirs()[0].dir().discarded();
    let found = Vec::from_iter(entries.iter().map(|it| (it.entry.end_offset, it.entry.reason, it.entry.severity)));
    assert_eq!(found, [(2, Reason::Retention, Severity::Unconfirmed)]);
}

#[tokio::test(flavor = "multi_thread")]
async fn committed_records_that_only_a_remounted_disk_has_are_an_incident() {
    use jackdaw_storage::discard::{Kept, Reason, Severity};
    use jackdaw_storage::{Append, LogConfig, Origin};
    for replaced_by in [1, 5] {
        let (test, _) = TestBroker::with_two_dirs(&[]).await;
        test.create("t", 1, &[]);
        let (topics, one) = (&test.broker().topics, crate::testing::batch(&[1]));
        let topic_id = topics.topic("t").unwrap().id();
        let mut found = FoundLogs::default();
        for (dir, epochs) in [vec![0; 4], [vec![0], vec![1; replaced_by]].concat()].into_iter().enumerate() {
            let dir = topics.dirs()[dir].dir();
            let log = dir.logs().pop().unwrap_or_else(|| dir.create("t", topic_id, 0, LogConfig::default()).unwrap());
            for leader_epoch in epochs {
                log.append(
                    &[Append { batch: &one, leader_epoch, origin: Origin::Client }],
                    AppendOptions::default(),
                    1,
                    &mut Vec::new(),
                );
            }
            log.set_high_watermark(log.log_end_offset());
        }
        (0..2).for_each(|dir| found.add(dir, topics.dirs()[dir].dir().logs()));
        found.set_strays_aside(&topics.image(), &test.broker().config(), topics.dirs());
        let describe =
            |it: &Arc<Kept>| (it.entry.first_offset, it.entry.end_offset, it.entry.reason, it.entry.severity);
        let mut entries: Vec<_> = topics.dirs()[0].dir().discarded().iter().map(describe).collect();
        entries.sort_by_key(|it| it.0);
        let expected = [(0, 1, Reason::Duplicate, Severity::Ordinary), (1, 4, Reason::Diverged, Severity::Incident)];
        assert_eq!(entries, expected);
    }
}
