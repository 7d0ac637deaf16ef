#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use std::convert::Infallible;
use std::path::Path;

use arc_swap::ArcSwap;
use jackdaw_broker_core::clock::Clock;
use jackdaw_broker_core::config::{Config, ConfigSources};
use jackdaw_broker_core::controller::testing::{DEFAULTS, far_epoch, registered, registration};
use jackdaw_broker_core::metadata::catalog::CreateTopic;
use jackdaw_broker_core::metadata::record::Registration;
use jackdaw_storage::{LogDir, LogDirOptions};

use super::*;
use crate::testing;
use crate::topics::{MetadataError, MetadataQuorum};

fn open(dir: &Path, overrides: &[(&str, &str)]) -> Result<(Arc<Topics>, Arc<ArcSwap<Config>>), MetadataError> {
    let overrides = overrides.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect();
    let config = Config::load(&ConfigSources { overrides, ..ConfigSources::default() }).unwrap().config;
    let config = Arc::new(ArcSwap::from_pointee(config));
    let clock = Arc::new(Clock::new());
    let log = config.load().topic_defaults.log();
    let logs = LogDir::open(dir, LogDirOptions::new(1), &|_| log.clone(), &|_| {}).unwrap();
    let handle = testing::dir_handle(Arc::new(logs), clock.clone());
    let quorum = MetadataQuorum::alone(1, &dir.join("quorum"), handle.dir().cluster_id())?;
    let topics = testing::open_topics(Arc::new(quorum), vec![handle], config.clone(), clock)?;
    if let Err(error) = topics.host(None) {
        close(topics);
        return Err(error);
    }
    Ok((topics, config))
}

fn close(topics: Arc<Topics>) {
    topics.stop();
    let handle = topics.dirs()[0].clone();
    handle.stop();
    handle.dir().close().unwrap();
}

fn one(name: &str, value: &str) -> Configs {
    Configs::from([(name.to_owned(), value.to_owned())])
}

fn set(topics: &Topics, broker: Option<i32>, configs: Configs) -> Result<(), AlterBrokerConfigsError<Infallible>> {
    topics.alter_broker_configs(broker, false, |_| Ok(configs))
}

fn make_topic(topics: &Topics, configs: &[(&str, &str)]) -> Result<(), String> {
    let configs = configs.iter().map(|(k, v)| ((*k).to_owned(), Some((*v).to_owned()))).collect();
    let command = CreateTopic { configs, ..CreateTopic::with_defaults("t") };
    topics.create(&[command], false).remove(0).map(drop).map_err(|error| error.to_string())
}

#[test]
fn a_setting_made_at_run_time_reaches_topics_at_once_and_survives_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    let (topics, config) = open(dir.path(), &[]).unwrap();
    make_topic(&topics, &[]).unwrap();
    set(&topics, None, one("message.max.bytes", "2000000")).unwrap();
    assert_eq!(config.load().message_max_bytes, 2_000_000);
    assert_eq!(topics.partition("t", 0).unwrap().topic_config().max_message_bytes, 2_000_000);
    set(&topics, Some(1), one("message.max.bytes", "3000000")).unwrap();
    set(&topics, Some(2), one("message.max.bytes", "4000000")).unwrap();
    close(topics);
    let (topics, config) = open(dir.path(), &[]).unwrap();
    assert_eq!(config.load().message_max_bytes, 3_000_000);
    assert_eq!(topics.partition("t", 0).unwrap().topic_config().max_message_bytes, 3_000_000);
    close(topics);
}

#[test]
fn a_change_that_does_not_hold_or_is_only_tried_changes_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let (topics, config) = open(dir.path(), &[]).unwrap();
    let refused = set(&topics, None, one("message.max.bytes", "many"));
    assert!(matches!(refused, Err(AlterBrokerConfigsError::Invalid(_))));
    let of_another = set(&topics, Some(2), one("log.cleaner.backoff.ms", "abc"));
    assert!(matches!(of_another, Err(AlterBrokerConfigsError::Invalid(_))), "no broker would take it");
    topics.alter_broker_configs::<Infallible>(None, true, |_| Ok(one("message.max.bytes", "5"))).unwrap();
    assert_eq!(config.load().message_max_bytes, 1_048_588);
    assert!(topics.image().cluster_configs.is_empty());
    close(topics);
}

#[test]
fn what_any_broker_would_refuse_is_refused_and_an_old_conflict_is_in_nobodys_way() {
    const BUFFER: &str = "log.cleaner.dedupe.buffer.size";
    let dir = tempfile::tempdir().unwrap();
    let (topics, _) = open(dir.path(), &[]).unwrap();
    set(&topics, Some(2), one("log.cleaner.min.compaction.lag.ms", "2000")).unwrap();
    let refused = set(&topics, None, one("log.cleaner.max.compaction.lag.ms", "1000")).unwrap_err().to_string();
    assert!(
        refused.contains("min.compaction.lag.ms=2000") && refused.contains("max.compaction.lag.ms=1000"),
        "{refused}"
    );
    set(&topics, None, one(BUFFER, "50000000")).unwrap();
    close(topics);
    let (topics, config) = open(dir.path(), &[("log.cleaner.threads", "100")]).unwrap();
    assert_eq!(config.load().log_cleaner_dedupe_buffer_size, 134_217_728, "which the file's threads contradict");
    let both = Configs::from(
        [one(BUFFER, "50000000"), one("log.retention.ms", "77")].map(|one| one.into_iter().next().unwrap()),
    );
    set(&topics, None, both).unwrap();
    assert_eq!(config.load().topic_defaults.retention_ms, 77);
    close(topics);
}

#[test]
fn a_change_for_all_brokers_is_refused_by_the_name_of_the_one_whose_file_contradicts_it() {
    let dir = tempfile::tempdir().unwrap();
    let (topics, _) = open(dir.path(), &[]).unwrap();
    let settings = one("log.cleaner.max.compaction.lag.ms", "1000");
    let other = Registration { settings, ..registration(2, far_epoch(2)) };
    topics.change(|_| (registered(2, other).to_vec(), ())).unwrap();
    let change = one("log.cleaner.min.compaction.lag.ms", "2000");
    for whose in [None, Some(2)] {
        let refused = set(&topics, whose, change.clone()).unwrap_err().to_string();
        assert!(
            refused.contains("Broker 2 cannot combine this change") && !refused.contains("unregister"),
            "{refused}"
        );
    }
    set(&topics, Some(1), change.clone()).unwrap();
    let fenced = Record::BrokerFenced { broker: 2, epoch: far_epoch(2), defaults: DEFAULTS };
    topics.change(|_| (vec![fenced], ())).unwrap();
    let refused = set(&topics, None, change.clone()).unwrap_err().to_string();
    assert!(refused.contains("jackdaw cluster unregister 2"), "{refused}");
    topics.change(|_| (vec![Record::BrokerUnregistered { broker: 2 }], ())).unwrap();
    set(&topics, None, change).unwrap();
    let wrong = set(&topics, None, one("log.retention.ms", "0")).unwrap_err().to_string();
    assert!(!wrong.contains("Broker"), "no broker would take it: {wrong}");
    close(topics);
}

#[test]
fn the_size_rule_is_kept_when_a_topic_is_made_and_when_the_broker_starts() {
    let dir = tempfile::tempdir().unwrap();
    let fetch = [("replica.fetch.max.bytes", "2000000")];
    let (topics, _) = open(dir.path(), &fetch).unwrap();
    let error = make_topic(&topics, &[("max.message.bytes", "2000001")]).unwrap_err();
    assert!(error.contains("Topic t") && error.contains("replica.fetch.max.bytes=2000000"), "{error}");
    close(topics);
    let (topics, _) = open(dir.path(), &[]).unwrap();
    make_topic(&topics, &[("max.message.bytes", "2000001")]).unwrap();
    close(topics);
    let error = open(dir.path(), &fetch).map(drop).unwrap_err().to_string();
    assert!(error.contains("Topic t") && error.contains("max.message.bytes=2000001"), "{error}");
}

#[test]
fn no_broker_has_a_minimum_of_replicas_in_sync_of_its_own() {
    let dir = tempfile::tempdir().unwrap();
    let (topics, _) = open(dir.path(), &[]).unwrap();
    let refused = set(&topics, Some(1), one("min.insync.replicas", "2")).unwrap_err().to_string();
    assert!(refused.contains("set it for all brokers, or for a topic"), "{refused}");
    set(&topics, None, one("min.insync.replicas", "2")).unwrap();
    close(topics);
}

#[test]
fn one_minimum_set_for_all_brokers_holds_for_one_that_an_earlier_release_gave_its_own() {
    let dir = tempfile::tempdir().unwrap();
    let (topics, config) = open(dir.path(), &[("min.insync.replicas", "4")]).unwrap();
    let own = Record::BrokerConfigsChanged { broker: Some(1), configs: one(MIN_ISR, "3") };
    topics.change(|_| (vec![own], ())).unwrap();
    assert_eq!(config.load().topic_defaults.min_insync_replicas, 3);
    set(&topics, None, one(MIN_ISR, "2")).unwrap();
    assert_eq!(config.load().topic_defaults.min_insync_replicas, 2);
    close(topics);
    let (topics, config) = open(dir.path(), &[]).unwrap();
    assert_eq!(config.load().topic_defaults.min_insync_replicas, 2);
    close(topics);
}

#[test]
fn a_minimum_of_one_broker_that_an_earlier_release_set_and_that_is_removed_leaves_nobody_eligible() {
    let dir = tempfile::tempdir().unwrap();
    let (topics, _) = open(dir.path(), &[]).unwrap();
    let own = Record::BrokerConfigsChanged { broker: Some(1), configs: one(MIN_ISR, "2") };
    let created = |name: &str, id, configs| {
        let created = Record::TopicCreated { name: name.to_owned(), id, assignments: vec![vec![1, 2]], configs };
        let (replicas, isr, elr) = (vec![1, 2], vec![1], vec![2]);
        let state = PartitionState { replicas, isr, elr, leader: 1, partition_epoch: 1, ..Default::default() };
        [created, Record::PartitionChanged { id, partition: 0, state }]
    };
    let by_file = created("by-file", uuid::Uuid::from_u128(1001), Configs::new());
    let by_itself = created("by-itself", uuid::Uuid::from_u128(1002), one(MIN_ISR, "2"));
    topics.change(|_| ([own].into_iter().chain(by_file).chain(by_itself).collect(), ())).unwrap();
    let eligible =
        || ["by-file", "by-itself"].map(|name| topics.image().topic(name).unwrap().partitions[0].elr().len());
    assert_eq!(eligible(), [1, 1]);
    set(&topics, Some(1), Configs::new()).unwrap();
    assert_eq!(eligible(), [0, 1]);
    close(topics);
}

#[test]
fn settings_of_a_group_are_kept() {
    let dir = tempfile::tempdir().unwrap();
    let (topics, _) = open(dir.path(), &[]).unwrap();
    topics.alter_group_configs::<Infallible>("g", |_| Ok(one("share.isolation.level", "read_committed"))).unwrap();
    close(topics);
    let (topics, _) = open(dir.path(), &[]).unwrap();
    assert_eq!(topics.image().group_configs["g"], one("share.isolation.level", "read_committed"));
    close(topics);
}
