use super::*;
use crate::config::testing::config;

#[test]
fn secrets_and_the_identity_of_the_node_are_not_saved() {
    let settings = [("ssl.key.password", "hunter2"), ("node.id", "7"), ("num.partitions", "3")];
    let stored = serde_json::to_string(&SavedSettings::of(&config(&settings))).unwrap();
    assert!(stored.contains("num.partitions") && !stored.contains("hunter2") && !stored.contains("node.id"));
}

#[test]
fn the_longest_retention_of_any_broker_is_inherited_and_an_unknown_one_is_unlimited() {
    let brokers = ["1", "2", "-1"].map(|hours| SavedSettings::of(&config(&[("log.retention.hours", hours)])));
    let none = Settings::new();
    assert_eq!(inherited_retention(&brokers[..2], &none)["retention.ms"], "7200000");
    assert_eq!(inherited_retention(&brokers, &none)["retention.ms"], "-1");
    assert_eq!(inherited_retention(&[], &none)["retention.ms"], "-1");
    let dynamic = Settings::from([("log.retention.ms".to_owned(), "5".to_owned())]);
    assert_eq!(inherited_retention(&brokers, &dynamic)["retention.ms"], "5");
}
