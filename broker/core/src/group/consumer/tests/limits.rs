//! Requests that are invalid or too large change nothing.

use super::*;
use crate::budget::Budget;

#[test]
fn invalid_requests_get_kafkas_errors() {
    let mut world = World::new();
    let long = "x".repeat(40_000);
    for request in [
        join("", &["t"]),
        join(&long, &["t"]),
        beat("a", -2),
        beat("a", -3),
        static_join("a", " ", &["t"]),
        Heartbeat { owned: None, ..join("a", &["t"]) },
        Heartbeat { topics: None, ..join("a", &["t"]) },
        Heartbeat { rebalance_timeout_ms: None, ..join("a", &["t"]) },
    ] {
        assert!(matches!(try_send(&mut world, request), Err(GroupError::InvalidRequest(_))));
    }
    let result = try_send(&mut world, Heartbeat { assignor: Some("sticky"), ..join("a", &[]) });
    assert!(matches!(result, Err(GroupError::UnsupportedAssignor(_))));
    let result = try_send(&mut world, Heartbeat { regex: Some("("), ..join("a", &[]) });
    assert!(matches!(result, Err(GroupError::InvalidRegularExpression(_))));
    assert_eq!((world.log.len(), world.shard.list().count()), (0, 0));
}

#[test]
fn a_subscription_larger_than_a_record_is_rejected_before_it_changes_the_group() {
    let (mut world, _) = with_topic(1);
    world.config.max_record_bytes = 1000;
    let long = "x".repeat(2000);
    assert!(matches!(try_send(&mut world, join("a", &[&long])), Err(GroupError::RecordTooLarge { .. })));
    assert_eq!((world.log.len(), world.shard.list().count(), world.timers.len()), (0, 0, 0));
    send(&mut world, join("a", &["t"]));
    let before = describe(&world);
    assert!(try_send(&mut world, Heartbeat { topics: names(&[&long]), ..beat("a", 2) }).is_err());
    assert_eq!(send(&mut world, beat("a", 2)), (2, None));
    assert_eq!(describe(&world), before);
}

#[test]
fn a_storm_of_joins_stops_at_the_budget_and_leaves_no_memory_behind() {
    let (mut world, _) = with_topic(1);
    let budget = Budget::new("group.state.max.bytes", 400_000);
    world.shard.attach(&budget);
    let error = (0..1000).find_map(|id| try_send(&mut world, join(&id.to_string(), &["t"])).err());
    assert!(matches!(error, Some(GroupError::OverBudget(_))), "{error:?}");
    world.advance(SESSION_MS);
    assert_eq!(budget.usage().active, 0);
    world.step(|shard, step| shard.delete_group(&GROUP.into(), step)).unwrap();
    assert_eq!(budget.usage().stored, 0);
}

#[test]
fn members_stay_but_nothing_is_handed_out_while_replicas_are_missing() {
    let (mut world, _) = with_topic(1);
    send(&mut world, join("a", &["t"]));
    world.config.environment.has_min_isr = false;
    assert!(matches!(try_send(&mut world, join("b", &["t", "u"])), Err(GroupError::NotAvailable(_))));
    assert_eq!(send(&mut world, beat("a", 2)), (2, None));
}
