use super::*;
use crate::extensions::fields::LOG_FACTS;

fn decode(bytes: &[u8]) -> Option<LogFacts> {
    LOG_FACTS.decode(bytes).ok()
}

#[test]
fn facts_survive_the_wire_and_those_not_known_stay_so() {
    let facts = LogFacts { log_start_offset: Some(-1), distinct_keys: Some(i64::MAX), ..LogFacts::default() }
        .with_cleanable_ratio(0.25);
    assert_eq!(decode(&facts.to_packed()), Some(facts));
    assert_eq!(facts.cleanable_ratio(), Some(0.25));
    assert_eq!(decode(&[]), Some(LogFacts::default()));
}

#[test]
fn a_fact_of_a_later_version_is_passed_over_and_a_cut_list_is_none() {
    let mut bytes = LogFacts { segments: Some(3), ..LogFacts::default() }.to_packed().to_vec();
    bytes.extend_from_slice(&[250, 0, 0, 0, 0, 0, 0, 0, 9]);
    assert_eq!(decode(&bytes).and_then(|facts| facts.segments), Some(3));
    assert_eq!(decode(&bytes[1..]), None);
}
