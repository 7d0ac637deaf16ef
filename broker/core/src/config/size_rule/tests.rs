#![allow(clippy::unwrap_used, reason = "tests")]

use super::*;
use crate::config::ConfigSources;

fn config(overrides: &[(&str, &str)]) -> Result<Config, String> {
    let overrides = overrides.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect();
    let sources = ConfigSources { overrides, ..ConfigSources::default() };
    Config::load(&sources).map(|loaded| loaded.config).map_err(|errors| errors.to_string())
}

#[test]
fn unset_replica_fetch_max_bytes_follows_the_largest() {
    let config = config(&[("message.max.bytes", "3000000")]).unwrap();
    assert_eq!(config.replica_fetch_max_bytes, None);
    assert_eq!(config.effective_replica_fetch_max_bytes(0), 3_000_000);
    assert_eq!(config.effective_replica_fetch_max_bytes(5_000_000), 5_000_000);
    assert_eq!(Config::default().effective_replica_fetch_max_bytes(0), 1_048_588);
}

#[test]
fn a_follower_asks_for_replica_fetch_max_bytes_where_it_is_set() {
    let config = config(&[("replica.fetch.max.bytes", "2000000")]).unwrap();
    assert_eq!(config.effective_replica_fetch_max_bytes(5_000_000), 2_000_000);
}

#[test]
fn replica_fetch_max_bytes_below_message_max_bytes_is_refused_naming_both() {
    let error = config(&[("replica.fetch.max.bytes", "1000"), ("message.max.bytes", "2000")]).unwrap_err();
    assert!(error.contains("replica.fetch.max.bytes=1000"), "{error}");
    assert!(error.contains("message.max.bytes=2000"), "{error}");
}

#[test]
fn an_unset_message_max_bytes_gives_way_by_twelve_bytes_and_no_more() {
    let lowered = config(&[("replica.fetch.max.bytes", "1048576")]).unwrap();
    assert_eq!(lowered.message_max_bytes, 1_048_576);
    assert_eq!(lowered.topic_defaults.max_message_bytes, 1_048_576);
    assert_eq!(lowered.values.effective(MESSAGE_MAX_BYTES), Some("1048576"));
    let enough = config(&[("replica.fetch.max.bytes", "1048588")]).unwrap();
    assert_eq!(enough.message_max_bytes, 1_048_588);
    let error = config(&[("replica.fetch.max.bytes", "1048575")]).unwrap_err();
    assert!(error.contains("message.max.bytes=1048588 (its default)"), "{error}");
}

#[test]
fn kafkas_default_replica_fetch_max_bytes_is_raised_by_twelve_bytes_and_no_more() {
    let raised = config(&[("replica.fetch.max.bytes", "1048576"), ("message.max.bytes", "1048588")]).unwrap();
    assert_eq!((raised.replica_fetch_max_bytes, raised.message_max_bytes), (Some(1_048_588), 1_048_588));
    assert!(config(&[("replica.fetch.max.bytes", "2000000"), ("message.max.bytes", "2000001")]).is_err());
    let error = config(&[("replica.fetch.max.bytes", "1048576"), ("message.max.bytes", "1048589")]).unwrap_err();
    assert!(error.contains("replica.fetch.max.bytes=1048576"), "{error}");
}

#[test]
fn a_topic_above_a_set_replica_fetch_max_bytes_is_refused_naming_topic_values_and_fix() {
    let config = config(&[("replica.fetch.max.bytes", "2000000")]).unwrap();
    assert!(check_topic("orders", 2_000_000, &config).is_ok());
    let error = check_topic("orders", 2_000_001, &config).unwrap_err().to_string();
    for part in ["orders", "max.message.bytes=2000001", "replica.fetch.max.bytes=2000000", "at most 2000000"] {
        assert!(error.contains(part), "{error}");
    }
    assert!(check_topic("orders", 1 << 30, &Config::default()).is_ok());
}
