use super::*;

fn settings(pairs: &[(&str, &str)]) -> Settings {
    pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
}

#[test]
fn a_stored_value_may_stay_or_be_repaired_but_not_replaced_by_another_wrong_one() {
    let stored = settings(&[("cleanup.policy", "delete")]);
    let is_accepted = |after: &[(&str, &str)]| check_topic(CONSUMER_OFFSETS, &stored, &settings(after)).is_ok();
    assert!(is_accepted(&[("cleanup.policy", "delete"), ("segment.ms", "1000")]));
    assert!(is_accepted(&[("cleanup.policy", "compact")]));
    assert!(!is_accepted(&[("cleanup.policy", "compact,delete")]));
    assert!(!is_accepted(&[]));
}
