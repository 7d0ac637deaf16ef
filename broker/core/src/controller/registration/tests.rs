#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use std::time::Duration;

use super::*;
use crate::controller::disks::NAMED_AT_ONCE;
use crate::controller::testing::{Cluster, DEFAULTS};
use crate::metadata::catalog::Catalog;
use crate::metadata::image::PartitionImage;

const TOPIC: Uuid = Uuid::from_u128(7000);

fn request_of(broker: i32) -> RegistrationRequest {
    let id = u128::try_from(broker).unwrap();
    RegistrationRequest {
        broker,
        cluster_id: "c".into(),
        incarnation: Uuid::from_u128(1000 + id),
        rack: Some("r".into()),
        listeners: vec![Endpoint {
            name: "L".into(),
            host: "h".into(),
            port: 9000 + u16::try_from(broker).unwrap(),
            security_protocol: 0,
        }],
        dirs: vec![Uuid::from_u128(500 + id)],
        previous_epoch: -1,
        extras: Extras { message_max_bytes: 1000, reads: record_versions::READS, ..Extras::default() },
    }
}

fn restarted_request(broker: i32, previous_epoch: i64) -> RegistrationRequest {
    RegistrationRequest { incarnation: Uuid::new_v4(), previous_epoch, ..request_of(broker) }
}

fn apply(catalog: &mut Catalog, records: &[Record]) {
    records.iter().for_each(|record| catalog.apply(record).unwrap());
}

fn join(catalog: &mut Catalog, request: &RegistrationRequest) -> i64 {
    let granted = register(catalog.image(), "c", Presence::Gone, request, DEFAULTS).unwrap();
    apply(catalog, &granted.records);
    granted.epoch
}

fn heartbeat_of(broker: i32, epoch: i64) -> Heartbeat {
    Heartbeat { broker, epoch, applied: i64::MAX, ..Heartbeat::default() }
}

/// Decides on a heartbeat while no other broker has reported an offline or full partition.
fn decide(image: &Image, request: &Heartbeat, defaults: ElectionDefaults) -> Result<HeartbeatReply, BrokerEpochError> {
    heartbeat(image, &Offline::default(), &Full::default(), request, defaults)
}

fn send_heartbeat(catalog: &mut Catalog, request: &Heartbeat) -> HeartbeatReply {
    let reply = decide(catalog.image(), request, DEFAULTS).unwrap();
    apply(catalog, &reply.records);
    reply
}

/// Fences and unfences brokers 2 and 3, which leaves only broker 1 in the ISR.
fn fall_behind(catalog: &mut Catalog, epochs: &[i64]) {
    for broker in [2, 3] {
        let epoch = epochs[usize::try_from(broker).unwrap() - 1];
        let gone = fence(catalog.image(), broker, epoch, DEFAULTS).unwrap();
        apply(catalog, &[gone]);
        send_heartbeat(catalog, &heartbeat_of(broker, epoch));
    }
}

/// A cluster of brokers 1 to 3, and their epochs. Its topic has two partitions on all brokers, led by 1 and 2, and a
/// third on broker 1 only.
fn three_brokers() -> (Catalog, [i64; 3]) {
    let mut catalog = Catalog::default();
    let epochs = [1, 2, 3].map(|broker| {
        let epoch = join(&mut catalog, &request_of(broker));
        send_heartbeat(&mut catalog, &heartbeat_of(broker, epoch));
        epoch
    });
    let assignments = vec![vec![1, 2, 3], vec![2, 1, 3], vec![1]];
    let created = Record::TopicCreated { name: "t".into(), id: TOPIC, assignments, configs: BTreeMap::new() };
    catalog.apply(&created).unwrap();
    (catalog, epochs)
}

fn partition(catalog: &Catalog, index: usize) -> &PartitionImage {
    &catalog.image().topic_by_id(TOPIC).unwrap().partitions[index]
}

#[test]
fn a_broker_is_fenced_until_it_has_applied_the_metadata_up_to_its_registration() {
    let mut catalog = Catalog::default();
    let epoch = join(&mut catalog, &request_of(1));
    assert!(catalog.image().brokers[&1].fenced);
    let early = send_heartbeat(&mut catalog, &Heartbeat { applied: epoch - 1, ..heartbeat_of(1, epoch) });
    assert_eq!((early.caught_up, early.fenced), (false, true));
    let later = send_heartbeat(&mut catalog, &Heartbeat { applied: epoch, ..heartbeat_of(1, epoch) });
    assert_eq!((later.caught_up, later.fenced), (true, false));
    assert!(catalog.image().is_active(1));
    assert!(
        send_heartbeat(&mut catalog, &heartbeat_of(1, epoch)).records.is_empty(),
        "later heartbeats change nothing"
    );
}

#[test]
fn repeated_registration_keeps_the_broker_epoch_and_a_restart_raises_it() {
    let mut catalog = Catalog::default();
    let epoch = join(&mut catalog, &request_of(1));
    let same = register(catalog.image(), "c", Presence::Connected, &request_of(1), DEFAULTS).unwrap();
    assert_eq!(same, Granted { epoch, records: Vec::new() });
    let next = register(catalog.image(), "c", Presence::Gone, &restarted_request(1, epoch), DEFAULTS).unwrap();
    assert!(next.epoch > epoch);
}

#[test]
fn node_id_is_rejected_while_another_process_has_it() {
    let (catalog, _) = three_brokers();
    let other = RegistrationRequest { listeners: request_of(5).listeners, ..restarted_request(1, -1) };
    let try_with =
        |presence, request: &RegistrationRequest| register(catalog.image(), "c", presence, request, DEFAULTS);
    let error = try_with(Presence::Connected, &other).unwrap_err();
    assert!(matches!(error, RegistrationError::Duplicate { .. }));
    assert!(error.to_string().contains("node id 1 is in use by a live broker at h:9001"));
    assert!(try_with(Presence::Disconnected, &other).is_err());
    assert!(try_with(Presence::Gone, &other).is_ok());
    // The new process has the address of the old one, whose connection is closed, so the old one has exited.
    assert!(try_with(Presence::Disconnected, &restarted_request(1, -1)).is_ok());
    assert!(try_with(Presence::Connected, &restarted_request(1, -1)).is_err());
}

#[test]
fn other_cluster_id_copied_disk_and_invalid_fields_are_rejected() {
    let (catalog, _) = three_brokers();
    let rejected = |request: RegistrationRequest| {
        let error = register(catalog.image(), "c", Presence::Gone, &request, DEFAULTS).unwrap_err();
        assert!(!matches!(error, RegistrationError::Duplicate { .. }));
        error.to_string()
    };
    let foreign = rejected(RegistrationRequest { cluster_id: "x".into(), ..request_of(4) });
    assert!(foreign.contains("broker 4 belongs to cluster x, but this is cluster c"), "{foreign}");
    let copied = rejected(RegistrationRequest { dirs: request_of(2).dirs, ..request_of(4) });
    assert!(copied.contains("is also used by broker 2"), "{copied}");
    let twice = [request_of(4).dirs, request_of(4).dirs].concat();
    assert!(rejected(RegistrationRequest { dirs: twice, ..request_of(4) }).contains("two of its log directories"));
    assert!(rejected(RegistrationRequest { dirs: vec![Uuid::nil()], ..request_of(4) }).contains("reserved"));
    assert!(rejected(RegistrationRequest { incarnation: Uuid::nil(), ..request_of(4) }).contains("incarnation"));
    assert!(rejected(RegistrationRequest { listeners: Vec::new(), ..request_of(4) }).contains("listener"));
    assert!(rejected(RegistrationRequest { broker: -1, ..request_of(4) }).contains("negative"));
    assert!(
        rejected(RegistrationRequest { extras: Extras::default(), ..request_of(4) }).contains("only Jackdaw brokers")
    );
}

#[test]
fn broker_whose_release_is_too_old_for_a_rolling_upgrade_is_rejected() {
    let (catalog, _) = three_brokers();
    let restart = |generation: u16| {
        let mut request = restarted_request(1, -1);
        request.extras.reads = generation;
        register(catalog.image(), "c", Presence::Gone, &request, DEFAULTS)
    };
    // The last build of 0.1.0 reports generation 6, and 0.3.0 reports generation 8.
    let error = restart(6).unwrap_err().to_string();
    assert!(error.contains("broker 1 is rejected: its release is too old for a rolling upgrade"), "{error}");
    assert!(restart(8).is_ok());
}

#[test]
fn broker_that_cannot_fetch_the_largest_batch_is_rejected() {
    let (catalog, _) = three_brokers();
    let mut small = request_of(4);
    small.extras.replica_fetch_max_bytes = Some(1000);
    assert!(register(catalog.image(), "c", Presence::Gone, &small, DEFAULTS).is_ok());
    small.extras.message_max_bytes = 10;
    small.extras.replica_fetch_max_bytes = Some(999);
    let error = register(catalog.image(), "c", Presence::Gone, &small, DEFAULTS).unwrap_err();
    assert!(matches!(error, RegistrationError::Size(_)));
}

#[test]
fn brokers_must_advertise_a_host_once_there_are_two() {
    let without_host = |mut request: RegistrationRequest| {
        request.listeners[0].host.clear();
        request
    };
    let rejected = |catalog: &Catalog, request: &RegistrationRequest| {
        register(catalog.image(), "c", Presence::Gone, request, DEFAULTS).unwrap_err().to_string()
    };
    let (catalog, _) = three_brokers();
    let error = rejected(&catalog, &without_host(request_of(4)));
    assert!(error.contains("start it with advertised.listeners=L://HOST:9004"), "{error}");
    // A single broker needs no advertised host until a second broker registers.
    let mut alone = Catalog::default();
    let granted = register(alone.image(), "c", Presence::Gone, &without_host(request_of(1)), DEFAULTS).unwrap();
    granted.records.iter().for_each(|record| alone.apply(record).unwrap());
    let error = rejected(&alone, &request_of(2));
    assert!(error.contains("restart broker 1 with advertised.listeners=L://HOST:9001"), "{error}");
}

#[test]
fn shutdown_was_clean_only_if_the_previous_epoch_matches() {
    let (catalog, epochs) = three_brokers();
    for (previous, expected) in [(-1, true), (epochs[0] + 1, true), (epochs[0], false)] {
        let granted =
            register(catalog.image(), "c", Presence::Gone, &restarted_request(1, previous), DEFAULTS).unwrap();
        let Record::BrokerRegistered { unclean, .. } = &granted.records[0] else { panic!("{granted:?}") };
        assert_eq!(*unclean, expected);
    }
}

#[test]
fn log_directories_are_recorded_once_there_are_several() {
    let mut catalog = Catalog::default();
    let dirs = |ids: &[&str]| ids.iter().map(|id| ((*id).to_owned(), format!("/{id}"))).collect::<BTreeMap<_, _>>();
    let mut request = request_of(1);
    request.extras.known_dirs = dirs(&["a"]);
    assert_eq!(register(catalog.image(), "c", Presence::Gone, &request, DEFAULTS).unwrap().records.len(), 1);
    for (ids, news) in [(&["a", "b"][..], true), (&["a", "b"], false), (&["a"], true)] {
        request.extras.known_dirs = dirs(ids);
        request.incarnation = Uuid::new_v4();
        let records = register(catalog.image(), "c", Presence::Gone, &request, DEFAULTS).unwrap().records;
        assert_eq!(records.len() == 2, news, "{ids:?}");
        apply(&mut catalog, &records);
        assert_eq!(catalog.image().log_dirs[&1], dirs(ids));
    }
}

#[test]
fn stale_broker_epoch_and_unknown_broker_get_different_errors() {
    let (catalog, epochs) = three_brokers();
    let stale = BrokerEpochError::Stale { broker: 1, given: epochs[0] - 1, current: epochs[0] };
    assert_eq!(decide(catalog.image(), &heartbeat_of(1, epochs[0] - 1), DEFAULTS), Err(stale));
    assert_eq!(
        decide(catalog.image(), &heartbeat_of(9, 1), DEFAULTS),
        Err(BrokerEpochError::NotRegistered { broker: 9 })
    );
}

#[test]
fn controlled_shutdown_moves_leadership_first() {
    let (mut catalog, epochs) = three_brokers();
    let stop = Heartbeat { want_shut_down: true, ..heartbeat_of(1, epochs[0]) };
    let reply = send_heartbeat(&mut catalog, &stop);
    assert!(reply.should_shut_down && !reply.fenced);
    assert_eq!((partition(&catalog, 0).leader, &*partition(&catalog, 0).isr), (2, [2, 3].as_slice()));
    assert_eq!(&*partition(&catalog, 1).isr, [2, 3]);
    assert_eq!(partition(&catalog, 2).leader, 1, "the only replica leads until it is fenced");
    let reply = send_heartbeat(&mut catalog, &stop);
    assert!(reply.should_shut_down && reply.records.is_empty());
    let last = send_heartbeat(&mut catalog, &Heartbeat { want_fence: true, ..stop });
    assert!(last.fenced);
    assert_eq!(partition(&catalog, 2).leader, -1);
}

#[test]
fn fenced_broker_is_unfenced_by_its_next_heartbeat() {
    let (mut catalog, epochs) = three_brokers();
    let record = fence(catalog.image(), 1, epochs[0], DEFAULTS).unwrap();
    apply(&mut catalog, &[record]);
    assert_eq!((partition(&catalog, 0).leader, partition(&catalog, 2).leader), (2, -1));
    assert_eq!(fence(catalog.image(), 1, epochs[0], DEFAULTS), None, "already fenced");
    assert_eq!(fence(catalog.image(), 1, epochs[0] - 1, DEFAULTS), None, "an earlier broker epoch");
    assert!(!send_heartbeat(&mut catalog, &heartbeat_of(1, epochs[0])).fenced);
    assert_eq!((partition(&catalog, 0).leader, partition(&catalog, 2).leader), (2, 1));
    assert!(send_heartbeat(&mut catalog, &Heartbeat { want_fence: true, ..heartbeat_of(1, epochs[0]) }).fenced);
}

#[test]
fn failed_disk_moves_leadership_unless_it_has_the_only_replica() {
    let (mut catalog, epochs) = three_brokers();
    let unknown = Uuid::from_u128(1);
    let offline = vec![(TOPIC, 0), (TOPIC, 1), (TOPIC, 2), (TOPIC, 9), (TOPIC, -1), (unknown, 0)];
    let report = Heartbeat { offline, ..heartbeat_of(1, epochs[0]) };
    assert_eq!(send_heartbeat(&mut catalog, &report).records.len(), 2);
    assert_eq!((partition(&catalog, 0).leader, &*partition(&catalog, 0).isr), (2, [2, 3].as_slice()));
    assert_eq!((partition(&catalog, 1).leader, &*partition(&catalog, 1).isr), (2, [2, 3].as_slice()));
    assert_eq!(partition(&catalog, 2).leader, 1);
    assert!(send_heartbeat(&mut catalog, &report).records.is_empty());
    assert!(catalog.image().is_active(1), "its other disks serve");
}

#[test]
fn replica_on_a_full_disk_leaves_the_isr_if_enough_others_remain() {
    let (mut catalog, epochs) = three_brokers();
    let report = Heartbeat { full: vec![(TOPIC, 0), (TOPIC, 1), (TOPIC, 2), (TOPIC, 9)], ..heartbeat_of(1, epochs[0]) };
    assert_eq!(send_heartbeat(&mut catalog, &report).records.len(), 2);
    assert_eq!((partition(&catalog, 0).leader, &*partition(&catalog, 0).isr), (2, [2, 3].as_slice()));
    assert_eq!((partition(&catalog, 1).leader, &*partition(&catalog, 1).isr), (2, [2, 3].as_slice()));
    assert_eq!(partition(&catalog, 2).leader, 1, "the only replica");
    assert!(send_heartbeat(&mut catalog, &report).records.is_empty());
    send_heartbeat(&mut catalog, &Heartbeat { full: vec![(TOPIC, 1)], ..heartbeat_of(3, epochs[2]) });
    assert_eq!((partition(&catalog, 1).leader, &*partition(&catalog, 1).isr), (2, [2].as_slice()));
    // Broker 1 is full too, so the ISR would be too small without broker 2. Broker 2 stays, and loses no records while
    // it waits for space.
    let configs = [("min.insync.replicas".to_owned(), "2".to_owned())].into();
    apply(&mut catalog, &[Record::TopicConfigsChanged { id: TOPIC, configs }]);
    let (report, mut full) = (Heartbeat { full: vec![(TOPIC, 0)], ..heartbeat_of(2, epochs[1]) }, Full::default());
    full.said(Duration::ZERO, 1, &report.full);
    assert!(heartbeat(catalog.image(), &Offline::default(), &full, &report, DEFAULTS).unwrap().records.is_empty());
    // Broker 1 has space again, and may only be unable to reach this leader, so broker 2 leaves the ISR.
    send_heartbeat(&mut catalog, &report);
    assert_eq!((partition(&catalog, 0).leader, &*partition(&catalog, 0).isr), (3, [3].as_slice()));
}

#[test]
fn leadership_stops_moving_for_a_while_if_all_replicas_are_on_full_disks() {
    let (mut catalog, epochs) = three_brokers();
    let mut full = Full::default();
    for (second, broker, leader) in [(1, 1, 2), (2, 2, 3), (3, 3, 3), (40, 3, 1)] {
        let epoch = epochs[usize::try_from(broker).unwrap() - 1];
        let report = Heartbeat { full: vec![(TOPIC, 0)], ..heartbeat_of(broker, epoch) };
        full.said(Duration::from_secs(second), broker, &report.full);
        let reply = heartbeat(catalog.image(), &Offline::default(), &full, &report, DEFAULTS).unwrap();
        apply(&mut catalog, &reply.records);
        assert_eq!(partition(&catalog, 0).leader, leader, "after {second} s");
        // The former leader has all records, so it rejoins the ISR.
        let mut state = partition(&catalog, 0).state();
        (state.isr, state.partition_epoch) = (vec![1, 2, 3], state.partition_epoch + 1);
        apply(&mut catalog, &[Record::PartitionChanged { id: TOPIC, partition: 0, state }]);
    }
}

#[test]
fn cordon_survives_a_controller_failover_and_a_new_registration() {
    let (mut catalog, epochs) = three_brokers();
    let cordoned = |catalog: &Catalog| catalog.image().brokers[&1].cordoned;
    let request = Heartbeat { cordoned: Some(true), ..heartbeat_of(1, epochs[0]) };
    assert_eq!(send_heartbeat(&mut catalog, &request).records.len(), 1);
    assert!(cordoned(&catalog));
    assert!(send_heartbeat(&mut catalog, &request).records.is_empty());
    assert!(
        send_heartbeat(&mut catalog, &heartbeat_of(1, epochs[0])).records.is_empty(),
        "a heartbeat without the field changes nothing"
    );
    // The next controller may start from a snapshot.
    let image = crate::metadata::snapshot::decode(&crate::metadata::snapshot::encode(catalog.image())).unwrap();
    assert!(image.brokers[&1].cordoned && !image.brokers[&2].cordoned);
    let epoch = join(&mut catalog, &restarted_request(1, epochs[0]));
    assert!(cordoned(&catalog));
    send_heartbeat(&mut catalog, &Heartbeat { cordoned: Some(false), ..heartbeat_of(1, epoch) });
    assert!(!cordoned(&catalog));
}

#[test]
fn a_broker_that_is_unregistered_leads_nothing_and_is_unknown_afterwards() {
    let (mut catalog, epochs) = three_brokers();
    let records = unregister(catalog.image(), 1, DEFAULTS).unwrap();
    apply(&mut catalog, &records);
    assert_eq!((partition(&catalog, 0).leader, &*partition(&catalog, 0).isr), (2, [2, 3].as_slice()));
    assert_eq!(check_epoch(catalog.image(), 1, epochs[0]), Err(BrokerEpochError::NotRegistered { broker: 1 }));
    assert!(unregister(catalog.image(), 1, DEFAULTS).is_err());
}

#[test]
fn replica_with_write_caching_is_not_eligible_after_an_unclean_shutdown() {
    for (cached, topic, in_doubt) in
        [(false, None, false), (true, None, true), (true, Some("false"), false), (false, Some("TRUE"), true)]
    {
        let (mut catalog, _) = three_brokers();
        let own = topic.map(|value| ("write.caching".to_owned(), value.to_owned()));
        let all_three = ("min.insync.replicas".to_owned(), "3".to_owned());
        let configs = own.into_iter().chain([all_three]).collect();
        apply(&mut catalog, &[Record::TopicConfigsChanged { id: TOPIC, configs }]);
        let mut restarted = restarted_request(1, -1);
        restarted.extras.write_caching = cached;
        join(&mut catalog, &restarted);
        assert_eq!(&*partition(&catalog, 0).isr, [2, 3]);
        assert_eq!(partition(&catalog, 0).elr().is_empty(), in_doubt, "{cached} {topic:?}");
        assert_eq!(partition(&catalog, 2).elr(), [1], "the only replica stays eligible");
    }
}

#[test]
fn failed_disk_of_the_last_isr_member_moves_leadership_to_the_elr() {
    let (mut catalog, epochs) = three_brokers();
    let configs = BTreeMap::from([("min.insync.replicas".to_owned(), "3".to_owned())]);
    apply(&mut catalog, &[Record::TopicConfigsChanged { id: TOPIC, configs }]);
    fall_behind(&mut catalog, &epochs);
    assert_eq!((&*partition(&catalog, 0).isr, partition(&catalog, 0).elr()), ([1].as_slice(), [3, 2].as_slice()));
    send_heartbeat(&mut catalog, &Heartbeat { offline: vec![(TOPIC, 0)], ..heartbeat_of(1, epochs[0]) });
    assert_eq!((partition(&catalog, 0).leader, partition(&catalog, 0).elr()), (2, [3].as_slice()));
}

#[test]
fn failed_disk_of_the_last_eligible_replica_moves_leadership_only_with_unclean_elections() {
    let (mut catalog, epochs) = three_brokers();
    fall_behind(&mut catalog, &epochs);
    let report = Heartbeat { offline: vec![(TOPIC, 0), (TOPIC, 2)], ..heartbeat_of(1, epochs[0]) };
    assert!(send_heartbeat(&mut catalog, &report).records.is_empty());
    assert_eq!((partition(&catalog, 0).leader, &*partition(&catalog, 0).isr), (1, [1].as_slice()));
    let configs = BTreeMap::from([("unclean.leader.election.enable".to_owned(), "true".to_owned())]);
    apply(&mut catalog, &[Record::TopicConfigsChanged { id: TOPIC, configs }]);
    send_heartbeat(&mut catalog, &report);
    assert_eq!((partition(&catalog, 0).leader, &*partition(&catalog, 0).isr), (2, [2].as_slice()));
    assert_eq!(partition(&catalog, 2).leader, 1, "the only replica");
}

#[test]
fn unclean_election_skips_offline_replicas_and_keeps_the_leader_if_all_are_offline() {
    let (mut catalog, epochs) = three_brokers();
    fall_behind(&mut catalog, &epochs);
    let configs = BTreeMap::from([("unclean.leader.election.enable".to_owned(), "true".to_owned())]);
    apply(&mut catalog, &[Record::TopicConfigsChanged { id: TOPIC, configs }]);
    let mut offline = Offline::default();
    offline.said(2, epochs[1], &[(TOPIC, 0)]);
    let report = Heartbeat { offline: vec![(TOPIC, 0)], ..heartbeat_of(1, epochs[0]) };
    let reply = heartbeat(catalog.image(), &offline, &Full::default(), &report, DEFAULTS).unwrap();
    apply(&mut catalog, &reply.records);
    assert_eq!((partition(&catalog, 0).leader, &*partition(&catalog, 0).isr), (3, [3].as_slice()));
    offline.said(1, epochs[0], &[(TOPIC, 0)]);
    let report = Heartbeat { offline: vec![(TOPIC, 0)], ..heartbeat_of(3, epochs[2]) };
    let reply = heartbeat(catalog.image(), &offline, &Full::default(), &report, DEFAULTS).unwrap();
    assert!(reply.records.is_empty());
}

#[test]
fn leadership_stops_moving_when_more_partitions_are_offline_than_one_heartbeat_can_report() {
    let mut cluster = Cluster::of(2);
    cluster.topic("t", &vec![&[1, 2][..]; NAMED_AT_ONCE + 1]);
    cluster.configure("t", "unclean.leader.election.enable", "true");
    let mut offline = Offline::default();
    let send = |broker: i32| {
        let topic = cluster.image().topic("t").unwrap();
        let mut named: Vec<_> = (0..).zip(&topic.partitions).map(|(index, p)| (p.leader != broker, index)).collect();
        named.sort_unstable(); // Like a real broker, it reports the partitions that it leads first.
        let named = named.into_iter().take(NAMED_AT_ONCE).map(|(_, index)| (topic.id, index)).collect();
        let report = Heartbeat { offline: named, ..heartbeat_of(broker, i64::from(broker)) };
        let reply = heartbeat(cluster.image(), &offline, &Full::default(), &report, DEFAULTS).unwrap();
        offline.heard(cluster.image(), broker, report.epoch, &report.offline);
        reply.records.iter().for_each(|record| cluster.apply(record));
        reply.records.len()
    };
    let moved = [1, 2, 1, 2, 1, 2].map(send);
    assert_eq!(moved, [NAMED_AT_ONCE, 0, 1, 0, 0, 0]);
}

#[test]
fn replica_that_was_offline_and_rejoined_the_isr_is_preferred_to_one_that_lacks_records() {
    let (mut catalog, epochs) = three_brokers();
    let configs = BTreeMap::from([("unclean.leader.election.enable".to_owned(), "true".to_owned())]);
    let gone = fence(catalog.image(), 3, epochs[2], DEFAULTS).unwrap();
    apply(&mut catalog, &[Record::TopicConfigsChanged { id: TOPIC, configs }, gone]);
    send_heartbeat(&mut catalog, &heartbeat_of(3, epochs[2]));
    assert_eq!(&*partition(&catalog, 0).isr, [1, 2]);
    let mut offline = Offline::default();
    offline.said(2, epochs[1], &[(TOPIC, 0)]);
    let report = Heartbeat { offline: vec![(TOPIC, 0)], ..heartbeat_of(1, epochs[0]) };
    let reply = heartbeat(catalog.image(), &offline, &Full::default(), &report, DEFAULTS).unwrap();
    apply(&mut catalog, &reply.records);
    assert_eq!((partition(&catalog, 0).leader, &*partition(&catalog, 0).isr), (2, [2].as_slice()));
}

#[test]
fn first_broker_of_a_new_cluster_sets_the_cluster_wide_min_isr() {
    const MIN_ISR: &str = "min.insync.replicas";
    let with = |min_insync_replicas| {
        let request = request_of(1);
        RegistrationRequest { extras: Extras { min_insync_replicas, ..request.extras.clone() }, ..request }
    };
    let value =
        |catalog: &Catalog, request: &RegistrationRequest| match first_settings(catalog.image(), request, DEFAULTS) {
            Some(Record::BrokerConfigsChanged { broker: None, configs }) => configs.get(MIN_ISR).cloned(),
            other => other.map(|record| format!("{record:?}")),
        };
    let mut catalog = Catalog::default();
    assert_eq!(value(&catalog, &with(Some(2))).as_deref(), Some("2"));
    assert_eq!(value(&catalog, &with(None)).as_deref(), Some("1"));
    catalog
        .apply(&Record::BrokerConfigsChanged { broker: None, configs: [(MIN_ISR.to_owned(), "3".to_owned())].into() })
        .unwrap();
    assert_eq!(value(&catalog, &with(Some(2))), None, "a cluster-wide value is already set");
    let (existing, _) = three_brokers();
    assert_eq!(value(&existing, &with(Some(2))), None, "an existing cluster keeps its static values");
}

/// The controller's static `min.insync.replicas` is 2. The leader's is 1, either from the beginning or since its last
/// restart.
#[test]
fn elr_stays_empty_if_the_leader_has_a_lower_min_isr_than_the_controller() {
    let two = ElectionDefaults { min_insync_replicas: 2, ..DEFAULTS };
    let start = |catalog: &mut Catalog, broker, min_isr| {
        let mut request = restarted_request(broker, -1);
        request.extras.min_insync_replicas = Some(min_isr);
        let granted = register(catalog.image(), "c", Presence::Gone, &request, two).unwrap();
        apply(catalog, &granted.records);
        let reply = decide(catalog.image(), &heartbeat_of(broker, granted.epoch), two).unwrap();
        apply(catalog, &reply.records);
        granted.epoch
    };
    let without_follower = |leaders_min_isr| {
        let mut catalog = Catalog::default();
        start(&mut catalog, 1, leaders_min_isr);
        let epoch = start(&mut catalog, 2, 2);
        let (name, assignments) = ("t".to_owned(), vec![vec![1, 2]]);
        apply(&mut catalog, &[Record::TopicCreated { name, id: TOPIC, assignments, configs: BTreeMap::new() }]);
        let gone = fence(catalog.image(), 2, epoch, two).unwrap();
        apply(&mut catalog, &[gone]);
        catalog
    };
    let state = |catalog: &Catalog| {
        let partition = &catalog.image().topic("t").unwrap().partitions[0];
        (partition.leader, partition.elr().to_vec())
    };
    assert_eq!(state(&without_follower(1)), (1, vec![]));
    let mut catalog = without_follower(2);
    assert_eq!(state(&catalog), (1, vec![2]));
    start(&mut catalog, 1, 1);
    assert_eq!(state(&catalog), (1, vec![]));
}

#[test]
fn unregistering_a_broker_lifts_its_cordon() {
    let mut cluster = crate::controller::testing::Cluster::of(2);
    let configs = [("cordoned.log.dirs".to_owned(), "*".to_owned())].into();
    cluster.apply(&Record::BrokerConfigsChanged { broker: Some(2), configs });
    let records = unregister(cluster.image(), 2, crate::controller::testing::DEFAULTS).unwrap();
    records.iter().for_each(|record| cluster.apply(record));
    assert!(cluster.image().broker_configs.is_empty());
}
