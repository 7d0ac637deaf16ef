#![allow(clippy::unwrap_used, reason = "tests")]

use super::*;
use crate::config::ConfigSources;

fn map(settings: &[(&str, &str)]) -> BTreeMap<String, String> {
    settings.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect()
}

#[test]
fn a_setting_of_this_broker_wins_over_that_of_all_and_that_over_the_file() {
    let overrides = vec![("message.max.bytes".to_owned(), "1000".to_owned())];
    let fixed = Config::load(&ConfigSources { overrides, ..ConfigSources::default() }).unwrap().config;
    let all = fixed.with_dynamic(map(&[("message.max.bytes", "2000")]), map(&[])).unwrap();
    let own = fixed.with_dynamic(map(&[("message.max.bytes", "2000")]), map(&[("message.max.bytes", "3000")])).unwrap();
    assert_eq!((fixed.message_max_bytes, all.message_max_bytes, own.message_max_bytes), (1000, 2000, 3000));
    assert_eq!(own.topic_defaults.max_message_bytes, 3000);
    assert_eq!(own.with_dynamic(map(&[]), map(&[])).unwrap(), fixed);
}

#[test]
fn a_change_that_breaks_the_size_rule_is_refused() {
    let overrides = vec![("replica.fetch.max.bytes".to_owned(), "2000000".to_owned())];
    let fixed = Config::load(&ConfigSources { overrides, ..ConfigSources::default() }).unwrap().config;
    fixed.with_dynamic(map(&[("message.max.bytes", "2000000")]), map(&[])).unwrap();
    let error = fixed.with_dynamic(map(&[("message.max.bytes", "2000001")]), map(&[])).unwrap_err().to_string();
    assert!(
        error.contains("message.max.bytes=2000001") && error.contains("replica.fetch.max.bytes=2000000"),
        "{error}"
    );
}

#[test]
fn what_a_broker_tells_of_its_file_is_enough_to_know_what_it_would_refuse() {
    type One = (&'static str, &'static str);
    let (least, buffer) = ("log.cleaner.min.compaction.lag.ms", ("log.cleaner.dedupe.buffer.size", "50000000"));
    let (interval, per_ip) = ("group.consumer.assignment.interval.ms", ("max.connections.per.ip", "0"));
    let longest: One = ("group.consumer.max.assignment.interval.ms", "20000");
    let dirs: One = ("log.dirs", "/a,/b");
    let cases: [(&[One], One, bool); 12] = [
        (&[("log.cleaner.max.compaction.lag.ms", "1000")], (least, "1000"), true),
        (&[("log.cleaner.max.compaction.lag.ms", "1000")], (least, "1001"), false),
        (&[("log.cleaner.threads", "10")], buffer, true),
        (&[("log.cleaner.threads", "100")], buffer, false),
        (&[], ("log.cleaner.threads", "500"), false),
        (&[], (interval, "15001"), false),
        (&[longest], (interval, "15001"), true),
        (&[longest], (interval, "20001"), false),
        (&[], per_ip, false),
        (&[("max.connections.per.ip.overrides", "10.0.0.1:7")], per_ip, true),
        (&[dirs], ("cordoned.log.dirs", "/b"), true),
        (&[dirs], ("cordoned.log.dirs", "/c"), false),
    ];
    for (file, setting, fits) in cases {
        let overrides = file.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect();
        let config = Config::load(&ConfigSources { overrides, ..ConfigSources::default() }).unwrap().config;
        let (all, none) = (map(&[setting]), Settings::new());
        assert_eq!(config.with_dynamic(all.clone(), none.clone()).is_ok(), fits, "{file:?} {setting:?}");
        let told = config.with_dynamic(map(&[("log.cleaner.threads", "2")]), map(&[])).unwrap().tied_to_dynamic();
        assert_eq!(check_other(&told, &all, &none).is_ok(), fits, "{file:?} {setting:?}, of {told:?}");
        assert_eq!(check_other(&none, &all, &none), Ok(()), "an earlier release tells nothing");
    }
}

#[test]
fn a_value_of_the_wrong_type_is_refused() {
    let error = Config::default().with_dynamic(map(&[("log.segment.bytes", "x")]), map(&[])).unwrap_err();
    assert!(error.to_string().contains("log.segment.bytes"), "{error}");
}

#[test]
fn names_that_need_a_restart_or_do_not_exist_are_refused() {
    let check = |name: &str| check_names([&name.to_owned()]);
    assert_eq!(check("log.retention.ms"), Ok(()));
    assert_eq!(check("leader.replication.throttled.rate"), Ok(()));
    assert_eq!(check("num.recovery.threads.per.data.dir"), Ok(()), "as on Kafka, though only a start reads it");
    assert!(matches!(check("num.partitions"), Err(NameError::ReadOnly(_))));
    assert!(matches!(check("listeners"), Err(NameError::ReadOnly(_))));
    assert!(check("log.retention.msx").unwrap_err().to_string().contains("Did you mean log.retention.ms?"));
}

#[test]
fn client_auth_classes_and_cluster_wide_tls_settings_cannot_be_set_at_run_time() {
    let (none, keystore) = (map(&[]), map(&[("listener.name.ssl.ssl.keystore.location", "/k")]));
    assert_eq!(check_tls_change(Some(1), &none, &keystore), Ok(()));
    assert!(check_tls_change(None, &none, &keystore).unwrap_err().to_string().contains("each broker"));
    for setting in [
        ("listener.name.ssl.ssl.client.auth", "none"),
        ("listener.name.ssl.ssl.provider", "BCFIPS"),
        ("listener.name.ssl.ssl.trustmanager.algorithm", "Spiffe"),
    ] {
        let stored = map(&[setting]);
        assert!(check_tls_change(Some(1), &none, &stored).unwrap_err().to_string().contains(setting.0));
        assert_eq!(check_tls_change(None, &stored, &stored), Ok(()), "an earlier release stored it");
        assert_eq!(check_tls_change(Some(1), &stored, &none), Ok(()));
    }
}

#[test]
fn a_stored_setting_that_no_longer_holds_is_dropped_and_the_rest_kept() {
    let stored = map(&[("message.max.bytes", "5000000"), ("min.insync.replicas", "2"), ("log.roll.ms", "0")]);
    let overrides = vec![("replica.fetch.max.bytes".to_owned(), "2000000".to_owned())];
    let fixed = Config::load(&ConfigSources { overrides, ..ConfigSources::default() }).unwrap().config;
    let (config, dropped) = fixed.with_stored_dynamic(stored, map(&[]));
    let dropped: Vec<_> = dropped.iter().map(|error| error.key.as_str()).collect();
    assert_eq!(dropped, ["log.roll.ms", "message.max.bytes"]);
    assert_eq!(config.message_max_bytes, 1_048_588);
    assert_eq!(config.replica_fetch_max_bytes, Some(2_000_000));
    assert_eq!(config.topic_defaults.min_insync_replicas, 2);
}

#[test]
fn a_stored_setting_that_the_file_contradicts_takes_no_other_with_it() {
    let file = [("log.cleaner.max.compaction.lag.ms", "1000"), ("log.retention.ms", "5000")];
    let overrides = file.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect();
    let fixed = Config::load(&ConfigSources { overrides, ..ConfigSources::default() }).unwrap().config;
    let all = map(&[("log.cleaner.min.compaction.lag.ms", "2000"), ("log.retention.ms", "900000000")]);
    let (config, dropped) = fixed.with_stored_dynamic(all, map(&[("log.segment.delete.delay.ms", "7")]));
    assert_eq!(config.topic_defaults.retention_ms, 900_000_000);
    assert_eq!(config.topic_defaults.file_delete_delay_ms, 7);
    assert_eq!(config.topic_defaults.min_compaction_lag_ms, 0);
    let [error] = &dropped[..] else { panic!("{dropped:?}") };
    let text = error.to_string();
    for part in ["log.cleaner.min.compaction.lag.ms=2000", "all brokers", "log.cleaner.max.compaction.lag.ms=1000"] {
        assert!(text.contains(part), "{part} is not in {text}");
    }
}

#[test]
fn stored_settings_that_hold_together_only_are_kept_together_beside_one_that_does_not_hold() {
    let all = map(&[
        ("log.cleaner.dedupe.buffer.size", "1000000000"),
        ("log.cleaner.threads", "500"),
        ("num.partitions", "7"),
    ]);
    let (config, dropped) = Config::default().with_stored_dynamic(map(&[]), all);
    assert_eq!((config.log_cleaner_threads, config.log_cleaner_dedupe_buffer_size), (500, 1_000_000_000));
    assert_eq!(dropped.iter().map(|error| error.key.as_str()).collect::<Vec<_>>(), ["num.partitions"]);
    assert_eq!(config.num_partitions, 1);
}

#[test]
fn a_stored_java_class_is_reported_and_does_not_fail_startup() {
    let key = "listener.name.ssl.ssl.engine.factory.class";
    let own = map(&[(key, "org.example.Factory"), ("log.retention.ms", "5")]);
    let (config, ignored) = Config::default().with_stored_dynamic(map(&[]), own);
    assert_eq!(config.topic_defaults.retention_ms, 5);
    assert!(matches!(&ignored[..], [error] if error.key == key && error.to_string().contains("Remove")), "{ignored:?}");
}
