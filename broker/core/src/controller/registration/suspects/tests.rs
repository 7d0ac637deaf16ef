use super::*;
use crate::controller::registration::Extras;
use crate::controller::testing::{Cluster, DEFAULTS, registered, registration};
use crate::metadata::record::Registration;

/// Topic `t` has one partition on three brokers, and a minimum ISR of 2.
fn cluster() -> Cluster {
    let mut cluster = Cluster::of(3);
    cluster.topic("t", &[&[1, 2, 3]]);
    cluster.configure("t", "min.insync.replicas", "2");
    cluster
}

fn registration_request(broker: i32) -> RegistrationRequest {
    RegistrationRequest {
        broker,
        cluster_id: String::new(),
        incarnation: Uuid::from_u128(999),
        rack: None,
        listeners: Vec::new(),
        dirs: vec![Uuid::from_u128(1000)],
        previous_epoch: -1,
        extras: Extras::default(),
    }
}

/// Registers the broker after a crash, with partition 0 of each of these topics reported as suspect, and unfences it.
fn restart(cluster: &mut Cluster, broker: i32, topics: &[&str]) {
    let reported: Vec<_> = topics.iter().map(|name| (cluster.image().topic(name).unwrap().id, 0)).collect();
    let records = removals(cluster.image(), &registration_request(broker), &reported, DEFAULTS);
    let own = registration(broker, i64::from(broker));
    records.iter().chain(&registered(broker, own)).for_each(|record| cluster.apply(record));
}

fn fence_all(cluster: &mut Cluster) {
    [1, 2, 3].into_iter().for_each(|broker| cluster.fence(broker));
}

#[test]
fn suspect_replica_waits_for_an_eligible_one() {
    let mut cluster = cluster();
    fence_all(&mut cluster);
    restart(&mut cluster, 3, &["t"]);
    let partition = cluster.partition("t", 0);
    assert_eq!((partition.leader, partition.elr()), (PartitionImage::NO_LEADER, [2].as_slice()));
    restart(&mut cluster, 2, &[]);
    assert_eq!(cluster.partition("t", 0).leader, 2);
}

#[test]
fn suspect_leader_that_is_not_fenced_yet_is_replaced_from_the_isr() {
    let mut cluster = cluster();
    restart(&mut cluster, 1, &["t"]);
    let partition = cluster.partition("t", 0);
    assert_eq!((partition.leader, &*partition.isr, partition.elr()), (2, [2, 3].as_slice(), [].as_slice()));
}

#[test]
fn logs_are_compared_when_all_eligible_replicas_are_suspect() {
    let mut cluster = cluster();
    fence_all(&mut cluster);
    restart(&mut cluster, 2, &["t"]);
    restart(&mut cluster, 3, &["t"]);
    restart(&mut cluster, 1, &[]);
    let partition = cluster.partition("t", 0);
    assert_eq!((partition.leader, partition.last_known_elr()), (PartitionImage::NO_LEADER, [1, 2, 3].as_slice()));
    assert!(partition.isr.is_empty() && partition.elr().is_empty());
}

#[test]
fn last_eligible_replica_with_write_caching_is_suspect_after_a_crash() {
    let mut cluster = cluster();
    cluster.configure("t", "write.caching", "true");
    fence_all(&mut cluster);
    let clean = RegistrationRequest { previous_epoch: 3, ..registration_request(3) };
    assert_eq!(removals(cluster.image(), &clean, &[], DEFAULTS), []);
    restart(&mut cluster, 3, &[]);
    assert_eq!(cluster.partition("t", 0).last_known_elr(), [1, 2, 3]);
}

#[test]
fn only_replica_stays_the_leader() {
    let mut cluster = cluster();
    cluster.topic("single", &[&[1]]);
    restart(&mut cluster, 1, &["single"]);
    assert_eq!(cluster.partition("single", 0).leader, 1);
}

#[test]
fn repeated_and_unknown_partitions_cause_no_further_record() {
    let cluster = cluster();
    let id = cluster.image().topic("t").unwrap().id;
    let reported = [(id, 0), (id, 0), (id, -1), (id, 7), (Uuid::nil(), 0)];
    assert_eq!(removals(cluster.image(), &registration_request(1), &reported, DEFAULTS).len(), 1);
}

#[test]
fn replaced_disk_needs_no_record_before_the_registration() {
    let mut cluster = cluster();
    let own = Registration { dirs: vec![Uuid::from_u128(500).to_string()], ..registration(1, 1) };
    registered(1, own).iter().for_each(|record| cluster.apply(record));
    cluster.isr("t", 0, &[1, 2, 3]);
    let id = cluster.image().topic("t").unwrap().id;
    assert_eq!(removals(cluster.image(), &registration_request(1), &[(id, 0)], DEFAULTS), []);
}

#[test]
fn all_replicas_on_an_older_copy_of_the_disk_are_suspect() {
    let mut cluster = cluster();
    fence_all(&mut cluster);
    let older = RegistrationRequest { previous_epoch: 2, ..registration_request(3) };
    removals(cluster.image(), &older, &[], DEFAULTS).iter().for_each(|record| cluster.apply(record));
    assert_eq!(cluster.partition("t", 0).elr(), [2]);
}

/// Registers the broker with these disks after a crash, and unfences it. `is_suspect` reports its replica of `t` as
/// suspect.
fn restart_with(cluster: &mut Cluster, broker: i32, disks: &[u128], is_suspect: bool) {
    let dirs: Vec<Uuid> = disks.iter().copied().map(Uuid::from_u128).collect();
    let (epoch, defaults) = (i64::from(broker), DEFAULTS);
    let registration = Registration { dirs: dirs.iter().map(Uuid::to_string).collect(), ..registration(broker, epoch) };
    let reported = is_suspect.then(|| (cluster.image().topic("t").unwrap().id, 0));
    let mut records = removals(
        cluster.image(),
        &RegistrationRequest { dirs, ..registration_request(broker) },
        reported.as_slice(),
        defaults,
    );
    records.push(Record::BrokerRegistered { broker, registration, unclean: true, defaults });
    records.push(Record::BrokerUnfenced { broker, epoch, defaults });
    records.iter().for_each(|record| cluster.apply(record));
}

#[test]
fn broker_without_its_disk_prevents_an_automatic_election_in_any_order() {
    const BOTH: &[u128] = &[1000, 1001];
    let (suspect, other) = ((1, BOTH, true), (2, BOTH, true));
    let (unmounted, half_mounted) = ((1, &[2000][..], true), (1, &BOTH[..1], false));
    let orders = [
        vec![unmounted, other],
        vec![other, unmounted],
        vec![half_mounted, other],
        vec![other, (1, &BOTH[..1], true)],
        vec![suspect, unmounted, other],
        vec![suspect, other, unmounted],
    ];
    for (order, is_fenced) in orders.iter().flat_map(|order| [(order, true), (order, false)]) {
        let mut cluster = cluster();
        restart_with(&mut cluster, 1, BOTH, false);
        cluster.isr("t", 0, &[1, 2]);
        if is_fenced {
            fence_all(&mut cluster);
        }
        order.iter().for_each(|&(broker, disks, is_suspect)| restart_with(&mut cluster, broker, disks, is_suspect));
        let partition = cluster.partition("t", 0);
        assert_eq!(partition.leader, PartitionImage::NO_LEADER);
        assert_eq!(partition.last_known_elr(), [2, 3], "{order:?}, fenced: {is_fenced}");
    }
}

#[test]
fn logs_are_compared_after_several_eligible_replicas_with_write_caching_have_crashed() {
    let mut cluster = cluster();
    let configs = [("log.write.caching".to_owned(), "true".to_owned())].into();
    cluster.apply(&Record::BrokerConfigsChanged { broker: None, configs });
    fence_all(&mut cluster);
    (1..=3).for_each(|broker| restart_with(&mut cluster, broker, &[], false));
    assert_eq!(cluster.partition("t", 0).last_known_elr(), [1, 2, 3]);
}

#[test]
fn removals_that_exceed_one_command_are_split() {
    let mut cluster = Cluster::of(2);
    cluster.topic("t", &vec![&[1, 2][..]; REPORTED_AT_ONCE + 1]);
    let older = RegistrationRequest { previous_epoch: 1, ..registration_request(2) };
    let sizes = [(); 3].map(|()| {
        let records = removals(cluster.image(), &older, &[], DEFAULTS);
        records.iter().for_each(|record| cluster.apply(record));
        records.len()
    });
    assert_eq!(sizes, [REPORTED_AT_ONCE, 1, 0]);
}
