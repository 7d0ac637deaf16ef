//! Quotas as a whole, with the time in hand.

use std::collections::BTreeMap;

use super::*;
use crate::config::testing::config;
use crate::metadata::access::Limit;

const ALICE: Who<'_> = Who { user: "alice", client_id: "app" };
const HERE: IpAddr = IpAddr::V4(std::net::Ipv4Addr::LOCALHOST);

fn quotas(limits: &[(&str, f64)]) -> Quotas {
    quotas_with(&Config::default(), limits)
}

fn quotas_with(config: &Config, limits: &[(&str, f64)]) -> Quotas {
    let quotas = Quotas::new(config);
    let limits = limits.iter().map(|(key, limit)| ((*key).to_owned(), Limit(*limit))).collect();
    let entity = BTreeMap::from([(rules::USER.to_owned(), Some("alice".to_owned()))]);
    quotas.follow(&Arc::new(access::Quotas(BTreeMap::from([(entity, limits)]).into())));
    quotas
}

#[test]
fn without_quotas_nobody_waits_and_nothing_is_noted() {
    let quotas = Quotas::new(&Config::default());
    assert!(!quotas.is_on() && !quotas.has_mutations(ALICE));
    assert_eq!(quotas.produced(ALICE, usize::MAX, 0), 0);
    assert_eq!(quotas.most_fetched(ALICE), usize::MAX);
    assert_eq!(quotas.produced.count(), 0);
    assert_eq!(quotas.connected("A", HERE, Rates::default(), 0), Door::Open);
}

#[test]
fn a_fetch_that_gets_nothing_costs_nothing() {
    let quotas = quotas(&[("consumer_byte_rate", 1_000.0)]);
    assert_eq!(quotas.most_fetched(ALICE), 10_000);
    assert_eq!(quotas.fetched(ALICE, 10_000, 0), 0);
    assert_eq!(quotas.fetched(ALICE, 10_000, 0), 10_000);
    assert_eq!(quotas.fetched(ALICE, 10_000, 5_000), 10_000);
    assert_eq!(quotas.fetched(ALICE, 0, 5_000), 0);
}

#[test]
fn a_batch_larger_than_the_quota_comes_through_and_is_paid_for_afterwards() {
    let quotas = quotas(&[("consumer_byte_rate", 1_000.0)]);
    assert_eq!(quotas.fetched(ALICE, 1_000_000, 0), 0);
    assert!(quotas.fetched(ALICE, 1, 5_000) > 0 && quotas.fetched(ALICE, 0, 10_000) > 0);
    assert_eq!(quotas.fetched(ALICE, 1_000_000, 11_000), 0);
}

#[test]
fn the_longest_wait_for_thread_time_is_a_window() {
    let quotas = quotas(&[("request_percentage", 1.0)]);
    assert_eq!(quotas.worked(ALICE, Duration::from_millis(100), 0), 0);
    assert_eq!(quotas.worked(ALICE, Duration::from_millis(1), 0), 100);
    assert_eq!(quotas.worked(ALICE, Duration::from_secs(9), 0), 1_000);
}

#[test]
fn changes_of_topics_are_refused_once_too_many_were_made_and_old_clients_only_wait() {
    let quotas = quotas(&[("controller_mutation_rate", 1.0)]);
    assert_eq!(quotas.changed(ALICE, &[13], true, 0), (vec![false], 0), "the last one may go beyond");
    assert_eq!(quotas.changed(ALICE, &[1], true, 0), (vec![true], 2_000));
    assert_eq!(quotas.changed(ALICE, &[1], false, 0), (vec![false], 3_000));
    assert_eq!(quotas.changed(ALICE, &[1], true, 3_000), (vec![false], 0));
}

#[test]
fn who_changes_many_topics_with_one_request_waits_once() {
    for (is_strict, are_refused, wait_ms) in [(true, [false, false, true, true], 2_000), (false, [false; 4], 4_000)] {
        let quotas = quotas(&[("controller_mutation_rate", 1.0)]);
        let changed = quotas.changed(ALICE, &[13, 0, 1, 1], is_strict, 0);
        assert_eq!(changed, (are_refused.to_vec(), wait_ms));
        assert_eq!(quotas.used(0)[0].throttled_ms, wait_ms, "what the metrics tell");
    }
}

#[test]
fn connections_wait_for_the_rate_of_the_listener_and_are_closed_for_that_of_the_address() {
    let quotas = Quotas::new(&Config::default());
    let enter = |rates, now_ms| quotas.connected("A", HERE, rates, now_ms);
    let address = Rates { address: Some(1.0), ..Rates::default() };
    assert!((0..10).all(|_| enter(address, 0) == Door::Open));
    assert_eq!(enter(address, 0), Door::Closed(1_000));
    assert_eq!(enter(address, 11_000), Door::Open);
    for rates in [Rates { broker: Some(1.0), ..Rates::default() }, Rates { listener: Some(1.0), ..Rates::default() }] {
        assert!((0..10).all(|_| enter(rates, 0) == Door::Open));
        assert_eq!(enter(rates, 0), Door::Wait(1_000));
    }
}

#[test]
fn a_change_of_quotas_holds_at_once_for_what_was_used_before() {
    let quotas = quotas(&[("producer_byte_rate", 1_000.0)]);
    assert_eq!(quotas.produced(ALICE, 20_000, 0), 10_000);
    let entity = BTreeMap::from([(rules::USER.to_owned(), Some("alice".to_owned()))]);
    let more = BTreeMap::from([("producer_byte_rate".to_owned(), Limit(4_000.0))]);
    quotas.follow(&Arc::new(access::Quotas(BTreeMap::from([(entity, more)]).into())));
    assert_eq!(quotas.produced(ALICE, 0, 0), 0);
    quotas.follow(&Arc::default());
    assert!(!quotas.is_on());
}

#[test]
fn longer_windows_let_more_be_used_at_once() {
    let longer = config(&[("quota.window.size.seconds", "2"), ("controller.quota.window.size.seconds", "3")]);
    let quotas = quotas_with(&longer, &[("consumer_byte_rate", 1_000.0), ("controller_mutation_rate", 1.0)]);
    assert_eq!(quotas.most_fetched(ALICE), 20_000);
    assert_eq!(quotas.changed(ALICE, &[35], true, 0), (vec![false], 0));
    assert_eq!(quotas.changed(ALICE, &[1], true, 0), (vec![true], 2_000), "33 may be changed at once");
}
