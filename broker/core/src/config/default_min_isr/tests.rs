use super::*;
use crate::config::{Config, TopicConfig, topic};

fn with(minimum: &str) -> Settings {
    Settings::from([(MIN_ISR.to_owned(), minimum.to_owned())])
}

fn with_default(mut configs: Settings) -> Settings {
    add(&mut configs);
    configs
}

#[test]
fn stored_spellings_are_valid_numbers_and_never_change() {
    let config = Config::default();
    for (given, stored, minimum) in [(Settings::new(), "002", 2), (with("1"), "+01", 1), (with(" 2"), "+02", 2)] {
        let configs = with_default(given);
        assert_eq!(configs, with(stored));
        topic::validate_all("orders", &configs, &config).unwrap();
        assert_eq!(TopicConfig::resolve(&configs, &config).min_insync_replicas, minimum);
        assert_eq!(with_default(configs.clone()), configs);
    }
}

#[test]
fn invalid_minimum_reaches_validation_as_the_client_wrote_it() {
    for invalid in ["0", "-1", "two"] {
        assert_eq!(with_default(with(invalid)), with(invalid));
    }
}

#[test]
fn removing_the_default_leaves_an_operators_minimum() {
    assert_eq!(removed(&with_default(Settings::new())), Some(Settings::new()));
    assert_eq!(removed(&with_default(with("2"))), Some(with("2")));
    assert_eq!(removed(&with("2")), None);
}

#[test]
fn topic_without_the_default_does_not_get_it_from_a_change() {
    let mut after = Settings::new();
    keep(&with("2"), &mut after);
    assert_eq!(after, Settings::new());
}

#[test]
fn cluster_wide_one_is_an_operators_unless_a_replacement_only_repeats_it() {
    for (before, is_named, is_set) in [("1", true, true), ("1", false, false), ("2", false, true), ("+01", false, true)]
    {
        let mut after = with("1");
        mark_for_cluster(&with(before), &mut after, is_named);
        assert_eq!(is_set_for_cluster(&after), is_set, "{before}, {is_named}");
        assert_eq!(value(&after), Some(1));
    }
}
