#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use std::collections::BTreeMap;

use super::*;
use crate::config::topic::validate_all;
use crate::config::{Config, ConfigSources, TopicConfig};

const STORE: (&str, &str) = ("remote.log.storage.url", "file:///bucket");

fn load(settings: &[(&str, &str)]) -> Result<Config, String> {
    let overrides = settings.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
    let loaded = Config::load(&ConfigSources { overrides, ..ConfigSources::default() });
    loaded.map(|loaded| loaded.config).map_err(|errors| errors.to_string())
}

fn tiered(settings: &[(&str, &str)]) -> BTreeMap<String, String> {
    let all = settings.iter().chain(&[("remote.storage.enable", "true")]);
    all.map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
}

#[test]
fn broker_settings_are_typed_and_the_secret_is_hidden() {
    let config = load(&[
        STORE,
        ("remote.log.storage.endpoint", "http://127.0.0.1:1"),
        ("remote.log.storage.region", "r"),
        ("remote.log.storage.access.key.id", "id"),
        ("remote.log.storage.secret.access.key", "hunter2"),
        ("remote.log.storage.request.timeout.ms", "1"),
        ("remote.log.cache.bytes", "16777216"),
        ("remote.log.upload.buffer.bytes", "33554432"),
        ("remote.log.checkpoint.interval.ms", "20"),
        ("remote.log.sweep.grace.ms", "30"),
        ("remote.log.manager.task.interval.ms", "4"),
        ("remote.log.manager.copier.thread.pool.size", "5"),
        ("remote.log.manager.copy.max.bytes.per.second", "6"),
        ("remote.log.manager.fetch.max.bytes.per.second", "7"),
        ("remote.fetch.max.wait.ms", "8"),
        ("remote.list.offsets.request.timeout.ms", "9"),
    ])
    .unwrap();
    let expected = RemoteSettings {
        url: Some(STORE.1.to_owned()),
        endpoint: Some("http://127.0.0.1:1".to_owned()),
        region: Some("r".to_owned()),
        access_key_id: Some("id".to_owned()),
        secret_access_key: Some(Secret("hunter2".to_owned())),
        request_timeout_ms: 1,
        cache_bytes: 16 << 20,
        upload_buffer_bytes: 32 << 20,
        checkpoint_interval_ms: 20,
        sweep_grace_ms: 30,
        task_interval_ms: 4,
        copier_threads: 5,
        copy_max_bytes_per_second: Some(6),
        fetch_max_bytes_per_second: Some(7),
        fetch_max_wait_ms: 8,
        list_offsets_timeout_ms: 9,
        follower_skips_tiered: false,
    };
    assert_eq!(config.remote, expected);
    assert!(!format!("{:?}", config.remote).contains("hunter2"));
    assert_eq!(Config::default().remote.copy_max_bytes_per_second, None);
}

#[test]
fn the_url_needs_a_known_scheme_and_must_agree_with_kafkas_switch() {
    assert!(load(&[(URL, "bucket/prefix")]).unwrap_err().contains("s3://"));
    assert!(load(&[(SYSTEM_ENABLE, "true")]).unwrap_err().contains(URL));
    assert!(load(&[STORE, (SYSTEM_ENABLE, "false")]).unwrap_err().contains("contradicts"));
    load(&[STORE, (SYSTEM_ENABLE, "true")]).unwrap();
}

#[test]
fn local_limits_default_to_the_brokers_and_then_to_the_total_ones() {
    let own = tiered(&[("retention.ms", "900"), ("retention.bytes", "800")]);
    let limits = |own: &BTreeMap<String, String>, broker: &[(&str, &str)]| {
        let remote = TopicConfig::resolve(own, &load(broker).unwrap()).remote;
        (remote.local_retention_ms, remote.local_retention_bytes, remote.upload_max_age_ms)
    };
    assert_eq!(limits(&own, &[]), (900, 800, 3_600_000));
    let broker =
        [("log.local.retention.ms", "1"), ("log.local.retention.bytes", "2"), ("log.remote.upload.max.age.ms", "3")];
    assert_eq!(limits(&own, &broker), (1, 2, 3));
    assert_eq!(limits(&tiered(&[("remote.upload.max.age.ms", "-1")]), &broker), (1, 2, -1));
}

#[test]
fn topic_settings_are_checked_as_in_kafka() {
    let broker = load(&[STORE]).unwrap();
    let check = |topic, own: &[(&str, &str)]| validate_all(topic, &tiered(own), &broker).map_err(|it| it.to_string());
    for (own, expected) in [
        (&[("cleanup.policy", "compact,delete")][..], "compacted"),
        (&[("local.retention.ms", "-1")], "local.retention.ms: Value must not be -1"),
        (&[("retention.bytes", "5"), ("local.retention.bytes", "6")], "more than retention.bytes property value: 5"),
        (&[("remote.log.copy.disable", "true"), ("local.retention.ms", "1")], "be -2 or equal"),
    ] {
        let error = check("t", own).unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
    assert!(check("__consumer_offsets", &[]).unwrap_err().contains("internal"));
    check("t", &[("cleanup.policy", ""), ("retention.ms", "-1"), ("local.retention.ms", "-1")]).unwrap();
    check("t", &[("remote.log.copy.disable", "true"), ("remote.log.delete.on.disable", "true")]).unwrap();
}

#[test]
fn a_later_broker_default_does_not_compact_a_tiered_topic() {
    let broker = load(&[STORE, ("log.cleanup.policy", "compact")]).unwrap();
    assert!(!TopicConfig::resolve(&tiered(&[]), &broker).compact);
    assert!(validate_all("t", &tiered(&[]), &broker).is_err());
}
