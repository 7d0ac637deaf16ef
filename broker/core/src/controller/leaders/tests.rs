#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use super::*;
use crate::config::testing::config;
use crate::controller::disks::NAMED_AT_ONCE;
use crate::controller::disks::Offline;
use crate::controller::election_defaults;
use crate::controller::testing::{Cluster, DEFAULTS};

#[test]
fn the_preferred_leader_gets_its_partition_back_and_asking_again_is_not_needed() {
    let mut cluster = Cluster::of(3);
    cluster.topic("t", &[&[1, 2, 3]]);
    cluster.fence(1);
    assert_eq!(cluster.partition("t", 0).leader, 2);
    let elect = |cluster: &Cluster| elect(cluster.image(), &Offline::default(), "t", 0, Wanted::Preferred, DEFAULTS);
    assert_eq!(elect(&cluster), Err(ElectError::PreferredNotAvailable), "it is fenced");
    cluster.unfence(1);
    assert_eq!(elect(&cluster), Err(ElectError::PreferredNotAvailable), "it is not in sync");
    cluster.isr("t", 0, &[2, 3, 1]);
    let record = elect(&cluster).unwrap();
    cluster.apply(&record);
    let after = cluster.partition("t", 0);
    assert_eq!((after.leader, &*after.isr), (1, [2, 3, 1].as_slice()));
    assert_eq!(elect(&cluster), Err(ElectError::NotNeeded));
}

#[test]
fn an_unclean_election_is_for_partitions_without_leader_and_takes_who_is_there() {
    let mut cluster = Cluster::of(2);
    cluster.topic("t", &[&[1, 2]]);
    let elect = |cluster: &Cluster| elect(cluster.image(), &Offline::default(), "t", 0, Wanted::Unclean, DEFAULTS);
    assert_eq!(elect(&cluster), Err(ElectError::NotNeeded));
    cluster.fence(2);
    cluster.fence(1);
    assert_eq!(cluster.partition("t", 0).leader, PartitionImage::NO_LEADER);
    assert_eq!(elect(&cluster), Err(ElectError::NobodyEligible));
    cluster.unfence(2);
    assert_eq!(cluster.partition("t", 0).leader, PartitionImage::NO_LEADER, "2 may lack records");
    let record = elect(&cluster).unwrap();
    cluster.apply(&record);
    let after = cluster.partition("t", 0);
    assert_eq!((after.leader, &*after.isr, after.is_recovering()), (2, [2].as_slice(), true));
}

#[test]
fn a_leader_whose_log_is_offline_counts_as_none_and_who_is_chosen_instead_leads_with_what_it_has() {
    let mut cluster = Cluster::of(3);
    cluster.topic("t", &[&[1, 2, 3]]);
    for broker in [2, 3] {
        cluster.fence(broker);
        cluster.unfence(broker);
    }
    assert_eq!((cluster.partition("t", 0).leader, &*cluster.partition("t", 0).isr), (1, [1].as_slice()));
    let id = cluster.image().topic("t").unwrap().id;
    let elect = |cluster: &Cluster, epoch| {
        let mut offline = Offline::default();
        offline.said(1, epoch, &[(id, 0)]);
        elect(cluster.image(), &offline, "t", 0, Wanted::Unclean, DEFAULTS)
    };
    assert_eq!(elect(&cluster, 0), Err(ElectError::NotNeeded), "it was so in an earlier life");
    cluster.fence(2);
    let record = elect(&cluster, 1).unwrap();
    cluster.fence(3);
    assert_eq!(elect(&cluster, 1), Err(ElectError::NobodyEligible), "what is on the disk is all there is");
    cluster.unfence(3);
    cluster.apply(&record);
    let after = cluster.partition("t", 0);
    assert_eq!(
        (after.leader, &*after.isr, after.elr(), after.is_recovering()),
        (3, [3].as_slice(), [].as_slice(), true)
    );
    assert_eq!(elect(&cluster, 1), Err(ElectError::NotNeeded));
}

#[test]
fn what_a_broker_said_last_of_its_logs_is_what_counts() {
    let mut cluster = Cluster::of(2);
    cluster.topic("t", &[&[1, 2], &[1, 2]]);
    let id = cluster.image().topic("t").unwrap().id;
    let mut offline = Offline::default();
    offline.said(1, 1, &[(id, 0)]);
    offline.said(2, 2, &[]);
    let is_offline = |offline: &Offline| [0, 1].map(|partition| offline.contains(cluster.image(), 1, id, partition));
    assert_eq!(is_offline(&offline), [true, false]);
    offline.said(1, 1, &[(id, 1)]);
    assert_eq!(is_offline(&offline), [false, true]);
    offline.said(1, 1, &[]);
    assert_eq!(is_offline(&offline), [false, false]);
}

#[test]
fn a_leader_that_has_its_log_again_leads_on_though_its_broker_names_many_other_partitions() {
    let mut cluster = Cluster::of(2);
    cluster.topic("t", &vec![&[1, 2][..]; NAMED_AT_ONCE + 1]);
    let (id, last) = (cluster.image().topic("t").unwrap().id, i32::try_from(NAMED_AT_ONCE).unwrap());
    let all: Vec<_> = (0..=last).map(|index| (id, index)).collect();
    let mut offline = Offline::default();
    offline.heard(cluster.image(), 1, 1, &all[1..]);
    cluster.isr("t", NAMED_AT_ONCE, &[2]);
    offline.heard(cluster.image(), 1, 1, &all[..NAMED_AT_ONCE]);
    assert!(offline.contains(cluster.image(), 1, id, last), "one heartbeat cannot name them all");
    // It has filled a new log, and is the only one in sync.
    cluster.isr("t", NAMED_AT_ONCE, &[2, 1]);
    cluster.isr("t", NAMED_AT_ONCE, &[1]);
    offline.heard(cluster.image(), 1, 1, &all[..NAMED_AT_ONCE]);
    let elected = elect(cluster.image(), &offline, "t", last, Wanted::Unclean, DEFAULTS);
    assert_eq!(elected, Err(ElectError::NotNeeded), "the other one may lack records");
}

#[test]
fn what_does_not_exist_is_named() {
    let mut cluster = Cluster::of(1);
    cluster.topic("t", &[&[1]]);
    let error = |topic: &str, partition: i32| {
        elect(cluster.image(), &Offline::default(), topic, partition, Wanted::Preferred, DEFAULTS)
            .unwrap_err()
            .to_string()
    };
    assert_eq!(error("u", 0), "No such topic as u");
    assert_eq!(error("t", 1), "No such partition as t-1");
    assert_eq!(error("t", -1), "No such partition as t--1");
}

#[test]
fn balancing_moves_leadership_only_to_preferred_leaders_in_sync() {
    let mut cluster = Cluster::of(3);
    cluster.topic("t", &[&[1, 2], &[2, 3], &[3, 1], &[1, 3]]);
    assert!(balance(cluster.image(), DEFAULTS, &BTreeSet::new()).is_empty());
    cluster.fence(1);
    cluster.unfence(1);
    assert!(balance(cluster.image(), DEFAULTS, &BTreeSet::new()).is_empty(), "1 is not in sync yet");
    cluster.isr("t", 0, &[2, 1]);
    let records = balance(cluster.image(), DEFAULTS, &BTreeSet::new());
    assert_eq!(records.len(), 1);
    cluster.apply(&records[0]);
    assert_eq!((cluster.partition("t", 0).leader, cluster.partition("t", 3).leader), (1, 3));
}

#[test]
fn a_broker_allows_unclean_elections_for_the_topics_that_do_not_override_it() {
    let mut cluster = Cluster::of(2);
    for topic in ["t", "careful", "available"] {
        cluster.topic(topic, &[&[1, 2]]);
    }
    cluster.configure("careful", "unclean.leader.election.enable", "false");
    cluster.configure("available", "unclean.leader.election.enable", "true");
    let allowed = |value| {
        let (image, defaults) =
            (cluster.image(), election_defaults(&config(&[("unclean.leader.election.enable", value)])));
        ["t", "careful", "available"]
            .map(|name| rules(image.topic(name).unwrap(), &image.cluster_configs, defaults).unclean)
    };
    assert_eq!([allowed("false"), allowed("true")], [[false, false, true], [true, false, true]]);
}
