use super::*;
use crate::clients::activity::tests::client;

fn observation(count: u64) -> Observation {
    Observation::new(Misuse::MetadataLoop, count, "requests", 1_000)
}

#[test]
fn a_finding_is_new_once_and_expires_after_its_last_observation() {
    let (mut findings, app) = (Findings::default(), client("app"));
    assert!(findings.record(&app, observation(1), 1_000).is_some());
    assert!(findings.record(&app, observation(2), 9_000).is_none());
    let finding = findings.current(8_999 + FINDING_MS).next().unwrap();
    assert_eq!((finding.first_seen_ms, finding.last_seen_ms, &finding.observation), (1_000, 9_000, &observation(2)));
    assert_eq!(findings.current(9_000 + FINDING_MS).count(), 0);
    assert!(findings.record(&app, observation(3), 9_000 + FINDING_MS).is_some());
}

#[test]
fn nodes_are_never_reported() {
    let node = Identity { is_node: true, ..client("broker-2") };
    assert!(Findings::default().record(&node, observation(1), 0).is_none());
}

#[test]
fn the_tables_are_bounded_and_admit_clients_again_when_entries_expire() {
    let mut findings = Findings::default();
    for number in 0..2 * MAX_TRACKED {
        let app = client(&format!("{number}-app"));
        findings.record(&app, observation(1), 0);
        findings.short_connection(&app, 0);
    }
    assert_eq!((findings.current(0).count(), findings.short_connections.entries.len()), (MAX_FINDINGS, MAX_TRACKED));
    assert!(findings.record(&client("late"), observation(1), FINDING_MS).is_some());
}

#[test]
fn a_producer_for_each_message_is_reported_although_its_ids_are_numbered() {
    let first = |interval_ms: u64| {
        let mut findings = Findings::default();
        (0..1_000).find_map(|n| findings.short_connection(&client(&format!("producer-{n}")), n * interval_ms))
    };
    assert_eq!(first(100).unwrap().evidence, "100 connections for one message each in 9.9 s");
    assert_eq!(first(1_000), None, "a command that runs once a second");
}

fn joins(sizes: impl IntoIterator<Item = u64>) -> Option<Observation> {
    let mut findings = Findings::default();
    let mut joins = (0..).zip(sizes);
    joins.find_map(|(n, size): (u64, u64)| findings.new_member(&client("app"), "group".into(), size, n * 1_000))
}

#[test]
fn a_member_that_keeps_leaving_and_joining_is_reported() {
    let found = joins([3; 100]).unwrap();
    assert_eq!(found.evidence, "16 joins as a new member in 15.0 s, in a group of at most 3 members");
    assert_eq!(found.group.as_deref(), Some("group"));
}

#[test]
fn a_startup_with_rolling_deploys_and_a_command_in_its_own_group_are_not_reported() {
    assert_eq!(joins((1..=100).chain([100; 200])), None);
    assert_eq!(joins((1..=100).chain([2; 10])), None);
    assert_eq!(joins([1; 500]), None);
}
