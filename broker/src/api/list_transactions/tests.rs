#![allow(clippy::unwrap_used, reason = "a failed unwrap fails the test")]

use super::*;

fn listed(state: State, started_ms: i64) -> Listed {
    Listed { id: "orders-1".into(), producer_id: 7, state, started_ms }
}

#[test]
fn filters_of_states_producers_and_durations_must_all_agree() {
    let all = ListTransactionsRequest::default;
    let states = |names: &[&'static str]| names.iter().map(|name| StrBytes::from_static_str(name)).collect();
    let open = listed(State::Ongoing, 1_000);
    assert!(selects(&all(), &open, 5_000));
    for (request, expected) in [
        (all().with_state_filters(states(&["Empty", "Ongoing"])), true),
        (all().with_state_filters(states(&["ongoing"])), false),
        (all().with_producer_id_filters(vec![ProducerId(8), ProducerId(7)]), true),
        (all().with_producer_id_filters(vec![ProducerId(8)]), false),
        (all().with_duration_filter(3_999), true),
        (all().with_duration_filter(4_000), false),
        (all().with_duration_filter(0).with_state_filters(states(&["Empty"])), false),
    ] {
        assert_eq!(selects(&request, &open, 5_000), expected, "{request:?}");
    }
    assert!(selects(&all().with_duration_filter(4_000), &listed(State::Empty, -1), 5_000));
}

#[test]
fn a_name_must_match_as_a_whole() {
    let matches = |pattern: &str, name: &str| names(pattern).unwrap().unwrap().is_match(name);
    assert!(matches("orders-.*", "orders-1"));
    assert!(!matches("orders", "orders-1"));
    assert!(!matches("rders-1", "orders-1"));
    assert!(matches("a|orders-1", "orders-1"));
    assert!(!matches("a|orders", "orders-1"));
    assert!(names("").unwrap().is_none());
}

#[test]
fn what_is_no_pattern_or_a_very_large_one_is_refused() {
    for pattern in ["(", "a)|(b", "x{100000}", "((a{99}){99}){99}"] {
        assert!(names(pattern).is_err(), "{pattern}");
    }
}
