#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use super::*;
use crate::controller::testing::{Cluster, DEFAULTS, registered, registration};
use crate::metadata::features::{ELECTION_VERSION, GROUP_VERSION, SHARE_VERSION, STREAMS_VERSION, TRANSACTION_VERSION};
use crate::metadata::record::Registration;
use crate::metadata::record_versions::READS;
use crate::metadata::snapshot;

const OLD: u16 = 1;
const OFF: [i16; 3] = [0; 3];
const ON: [i16; 3] = [GROUP_VERSION.max, SHARE_VERSION.max, STREAMS_VERSION.max];

fn levels(cluster: &Cluster) -> [i16; 3] {
    [GROUP_VERSION, SHARE_VERSION, STREAMS_VERSION].map(|feature| feature.level(cluster.image()))
}

/// Registers a broker as the active controller does.
fn register(cluster: &mut Cluster, broker: i32, generation: u16, voters: &[(i32, Option<u16>)]) {
    let enabling = enable_with_registration(cluster.image(), voters.iter().copied().collect(), broker, generation);
    let registering = registered(broker, Registration { reads: generation, ..registration(broker, broker.into()) });
    registering.iter().chain(&enabling).for_each(|record| cluster.apply(record));
}

/// Runs the active controller's periodic check.
fn poll(cluster: &mut Cluster, voters: &[(i32, Option<u16>)]) {
    let nodes = generations(cluster.image(), voters.iter().copied().collect());
    enable(cluster.image(), &nodes).iter().for_each(|record| cluster.apply(record));
}

fn old_cluster() -> Cluster {
    let mut cluster = Cluster::of(0);
    (1..=3).for_each(|broker| register(&mut cluster, broker, OLD, &[]));
    cluster
}

#[test]
fn unset_features_are_off_except_transactions() {
    let cluster = old_cluster();
    assert_eq!(levels(&cluster), OFF);
    assert_eq!(TRANSACTION_VERSION.level(cluster.image()), 2);
}

#[test]
fn the_first_registration_of_a_new_cluster_enables_everything_even_if_a_voter_is_slow() {
    let mut cluster = Cluster::of(0);
    register(&mut cluster, 1, READS, &[(1, Some(READS)), (2, Some(READS)), (3, None)]);
    assert_eq!(levels(&cluster), ON);
}

#[test]
fn a_new_cluster_with_an_old_voter_keeps_features_off() {
    let mut cluster = Cluster::of(0);
    register(&mut cluster, 1, READS, &[(1, Some(READS)), (2, Some(OLD))]);
    assert_eq!(levels(&cluster), OFF);
}

#[test]
fn a_rolling_upgrade_enables_features_with_the_last_broker() {
    let mut cluster = old_cluster();
    for broker in 1..=3 {
        poll(&mut cluster, &[]);
        assert_eq!(levels(&cluster), OFF, "before broker {broker}");
        register(&mut cluster, broker, READS, &[]);
    }
    assert_eq!(levels(&cluster), ON);
}

#[test]
fn a_fenced_old_broker_keeps_features_off_until_it_is_unregistered() {
    let mut cluster = old_cluster();
    cluster.apply(&Record::BrokerFenced { broker: 3, epoch: 3, defaults: DEFAULTS });
    (1..=2).for_each(|broker| register(&mut cluster, broker, READS, &[]));
    poll(&mut cluster, &[]);
    assert_eq!(levels(&cluster), OFF);
    cluster.apply(&Record::BrokerUnregistered { broker: 3 });
    poll(&mut cluster, &[]);
    assert_eq!(levels(&cluster), ON);
}

#[test]
fn an_old_or_silent_controller_keeps_features_off() {
    let mut cluster = old_cluster();
    (1..=3).for_each(|broker| register(&mut cluster, broker, READS, &[(9, None)]));
    poll(&mut cluster, &[(9, None)]);
    poll(&mut cluster, &[(9, Some(OLD))]);
    // Node 3 was downgraded, and has not registered again yet.
    poll(&mut cluster, &[(3, Some(OLD)), (9, Some(READS))]);
    assert_eq!(levels(&cluster), OFF);
    poll(&mut cluster, &[(3, None), (9, Some(READS))]);
    assert_eq!(levels(&cluster), ON);
}

#[test]
fn a_feature_that_an_operator_disables_during_an_upgrade_stays_off() {
    let mut cluster = old_cluster();
    cluster.apply(&set(cluster.image(), &SHARE_VERSION, 0).unwrap());
    assert_eq!(set(cluster.image(), &SHARE_VERSION, 0), None);
    (1..=3).for_each(|broker| register(&mut cluster, broker, READS, &[]));
    assert_eq!(levels(&cluster), [ON[0], 0, ON[2]]);
}

#[test]
fn an_old_node_is_admitted_only_while_all_features_are_off() {
    let mut cluster = Cluster::of(0);
    register(&mut cluster, 1, READS, &[]);
    assert_eq!(check_generation(cluster.image(), READS), Ok(()));
    for feature in [GROUP_VERSION, SHARE_VERSION, STREAMS_VERSION, ELECTION_VERSION]
        .iter()
        .filter(|feature| feature.is_supported())
    {
        let error = check_generation(cluster.image(), OLD).unwrap_err().to_string();
        assert!(error.contains(&format!("jackdaw feature downgrade {}=0", feature.name)), "{error}");
        cluster.apply(&set(cluster.image(), feature, 0).unwrap());
    }
    assert_eq!(check_generation(cluster.image(), OLD), Ok(()));
}

#[test]
fn enabled_features_leave_snapshots_readable_for_a_downgrade() {
    let mut cluster = Cluster::of(0);
    register(&mut cluster, 1, READS, &[]);
    assert!(snapshot::encode(cluster.image()).starts_with(br#"{"v":0,"#));
}

#[test]
fn this_build_rejects_levels_of_a_later_release() {
    for (name, level, is_supported) in [
        ("group.version", GROUP_VERSION.max, true),
        ("group.version", GROUP_VERSION.max + 1, false),
        ("later.version", 1, false),
        ("later.version", 0, true),
        ("metadata.version", 99, true),
    ] {
        let mut cluster = Cluster::of(1);
        cluster.apply(&Record::FeatureLevelChanged { name: name.to_owned(), level });
        assert_eq!(check_this_build(cluster.image()).is_ok(), is_supported, "{name}={level}");
    }
}

#[test]
fn elr_is_on_by_default_and_never_stores_a_level_that_an_earlier_release_refuses() {
    let (mut cluster, elr) = (old_cluster(), &features::ELR_VERSION);
    assert_eq!(elr.level(cluster.image()), 1);
    for level in [0, 1] {
        let record = set(cluster.image(), elr, level).unwrap();
        cluster.apply(&record);
        assert_eq!(elr.level(cluster.image()), level);
        assert!(cluster.image().features[elr.name] <= 0);
        assert_eq!(check_generation(cluster.image(), OLD), Ok(()));
    }
}
