#![allow(clippy::unwrap_used, reason = "tests")]

use super::*;

fn check(settings: &[(&str, &str)]) -> Result<(), String> {
    let settings = settings.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect();
    validate_all(&settings, &Config::default()).map_err(|error| error.to_string())
}

#[test]
fn a_groups_settings_stay_within_the_brokers_bounds() {
    assert_eq!(check(&[("consumer.session.timeout.ms", "50000"), ("share.auto.offset.reset", "earliest")]), Ok(()));
    for (name, value, bound) in [
        ("consumer.session.timeout.ms", "44999", "group.consumer.min.session.timeout.ms=45000"),
        ("consumer.session.timeout.ms", "60001", "group.consumer.max.session.timeout.ms=60000"),
        ("share.delivery.count.limit", "11", "group.share.max.delivery.count.limit=10"),
    ] {
        let error = check(&[(name, value)]).unwrap_err();
        assert!(error.contains(bound) && error.contains(value), "{error}");
    }
}

#[test]
fn unknown_names_and_wrong_values_are_refused() {
    assert!(check(&[("consumer.session.timeout", "1")]).unwrap_err().contains("Did you mean"));
    assert!(check(&[("share.isolation.level", "dirty")]).unwrap_err().contains("read_committed"));
}
