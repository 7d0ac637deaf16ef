#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use ReplicaState::{Corrupt, Intact, Offline, Recreated};

use super::*;
use crate::controller::recovery::{cluster_records, partition_records};
use crate::controller::testing::{Cluster, DEFAULTS, registered, registration};
use crate::controller::{disks, leaders};
use crate::metadata::catalog::Catalog;
use crate::metadata::features::ELECTION_VERSION;
use crate::metadata::image::Configs;
use crate::metadata::record::Registration;

const UNCLEAN: &str = "unclean.leader.election.enable";
const UNCLEAN_WAIT: u64 = 5;
const RECOVERY_WAIT: u64 = 1_800;
const SETTINGS: Settings = Settings {
    unclean_wait: Duration::from_secs(UNCLEAN_WAIT),
    recovery_wait: Duration::from_secs(RECOVERY_WAIT),
    defaults: DEFAULTS,
};
const EMPTY: ReplicaState = Intact(LogEnd { last_epoch: None, end_offset: 0 });

fn end(last_epoch: i32, end_offset: i64) -> LogEnd {
    LogEnd { last_epoch: Some(last_epoch), end_offset }
}

fn log(last_epoch: i32, end_offset: i64) -> ReplicaState {
    Intact(end(last_epoch, end_offset))
}

/// A controller, and one partition on brokers 1 to 3.
struct Scene {
    cluster: Cluster,
    elections: LogElections,
}

impl Scene {
    fn with_isr(isr: &[i32]) -> Scene {
        let mut cluster = Cluster::of(3);
        cluster.topic("t", &[&[1, 2, 3]]);
        cluster.isr("t", 0, isr);
        Scene { cluster, elections: LogElections::default() }
    }

    /// After a recovery from metadata with this ISR. All brokers are fenced.
    fn recovered(isr: &[i32]) -> Scene {
        let mut scene = Scene::with_isr(isr);
        scene.recover();
        scene
    }

    /// Broker 1 was the only replica in the ISR. All brokers are fenced.
    fn down() -> Scene {
        let mut scene = Scene::with_isr(&[1]);
        [3, 2, 1].into_iter().for_each(|broker| scene.cluster.fence(broker));
        scene
    }

    fn recover(&mut self) {
        let records = [partition_records(self.cluster.image()), cluster_records(self.cluster.image(), 1)].concat();
        records.iter().for_each(|record| self.cluster.apply(record));
    }

    /// As the metadata store commits.
    fn commit(&mut self, records: &[Record]) {
        let catalog = Catalog::restored(self.cluster.image().clone());
        defer_unclean_elections(&catalog, records.to_vec()).iter().for_each(|it| self.cluster.apply(it));
    }

    fn partition(&self) -> PartitionImage {
        self.cluster.partition("t", 0)
    }

    fn id(&self) -> PartitionId {
        (self.cluster.image().topic("t").unwrap().id, 0)
    }

    fn epoch(&self, broker: i32) -> i64 {
        self.cluster.image().brokers[&broker].registration.epoch
    }

    fn report(&mut self, broker: i32, state: ReplicaState) {
        let report = Report { partition: self.id(), leader_epoch: self.partition().leader_epoch, state };
        let (epoch, reports) = (self.epoch(broker), decode_reports(&encode_reports(&[report])));
        assert_eq!(reports, [report]);
        self.elections.report(self.cluster.image(), broker, epoch, &reports).unwrap();
    }

    fn start(&mut self, broker: i32, state: ReplicaState) {
        self.commit(&[Record::BrokerUnfenced { broker, epoch: self.epoch(broker), defaults: DEFAULTS }]);
        self.report(broker, state);
    }

    /// The leader after a check at that time, in seconds.
    fn leader_at(&mut self, now: u64) -> Option<i32> {
        let forgotten = self.elections.forget_recreated(self.cluster.image());
        self.commit(&forgotten);
        for elected in self.elections.due(self.cluster.image(), Duration::from_secs(now), &SETTINGS) {
            self.commit(&[elected.record]);
        }
        Some(self.partition().leader).filter(|leader| *leader != PartitionImage::NO_LEADER)
    }

    fn elect_now(&mut self, named: Option<i32>) -> Result<i32, OverrideError> {
        self.elections.elect_now(self.cluster.image(), ("t", 0), named, &SETTINGS).map(|elected| elected.leader)
    }
}

#[test]
fn the_latest_epoch_and_then_the_largest_end_offset_leads() {
    let deleted = |end_offset| Intact(LogEnd { last_epoch: None, end_offset });
    for (logs, leader) in [
        ([log(0, 1), log(0, 500), log(0, 499)], 2),
        ([log(1, 900), log(1, 500), log(2, 501)], 3),
        ([EMPTY, log(0, 7), log(0, 7)], 2),
        ([log(3, 100), deleted(500), Recreated], 2),
        ([deleted(500), log(3, 500), deleted(100)], 2),
        ([EMPTY, EMPTY, Recreated], 1),
    ] {
        let mut scene = Scene::recovered(&[1, 2, 3]);
        scene.cluster.configure("t", "min.insync.replicas", "2");
        for (broker, state) in (1..).zip(logs) {
            assert_eq!(scene.leader_at(0), None);
            scene.start(broker, state);
        }
        assert_eq!(scene.leader_at(0), Some(leader), "{logs:?}");
        assert!(!scene.partition().is_recovering(), "it is not counted as an unclean election");
        assert!(scene.partition().last_known_elr().is_empty());
    }
}

#[test]
fn the_wait_for_an_unknown_log_starts_with_the_first_usable_one() {
    for unknown in [None, Some(Offline), Some(Corrupt(end(9, 900)))] {
        let mut scene = Scene::recovered(&[1, 2, 3]);
        unknown.into_iter().for_each(|state| scene.start(3, state));
        assert_eq!([0, 10_000].map(|now| scene.leader_at(now)), [None; 2]);
        scene.start(1, log(0, 1));
        assert_eq!(scene.leader_at(10_000), None);
        scene.start(2, log(0, 5));
        let overview =
            scene.elections.overview(scene.cluster.image(), Duration::from_secs(10_800), &SETTINGS, 0, |_, _| true);
        assert_eq!((overview.waiting, overview.awaited, overview.remaining_ms), (1, [3].into(), Some(1_000_000)));
        assert_eq!(scene.leader_at(10_000 + RECOVERY_WAIT - 1), None);
        assert_eq!(scene.leader_at(10_000 + RECOVERY_WAIT), Some(2));
        assert!(scene.partition().is_recovering());
    }
}

#[test]
fn without_the_log_of_a_former_isr_member_only_an_operator_elects() {
    for (lost, other) in [(Offline, log(0, 1)), (Recreated, log(0, 1)), (EMPTY, log(0, 1)), (Recreated, EMPTY)] {
        let mut scene = Scene::recovered(&[1]);
        // The second recovery keeps what the first one knew.
        scene.recover();
        [(1, lost), (2, other), (3, other)].into_iter().for_each(|(broker, state)| scene.start(broker, state));
        assert_eq!([0, 2 * RECOVERY_WAIT].map(|now| scene.leader_at(now)), [None; 2], "{lost:?}");
        assert!(scene.elect_now(None).is_ok());
    }
}

#[test]
fn a_report_of_an_earlier_broker_epoch_or_leader_epoch_does_not_count() {
    let mut scene = Scene::recovered(&[1, 2, 3]);
    (1..=3).for_each(|broker| scene.start(broker, log(0, broker.into())));
    scene.commit(&registered(3, registration(3, 50)));
    assert_eq!(scene.elect_now(None), Err(OverrideError::NotReported(3)));
    let stale = Report { partition: scene.id(), leader_epoch: scene.partition().leader_epoch - 1, state: log(0, 3) };
    assert!(scene.elections.report(scene.cluster.image(), 3, 3, &[]).is_err());
    scene.elections.report(scene.cluster.image(), 3, 50, &[stale]).unwrap();
    assert_eq!(scene.leader_at(0), None);
    scene.report(3, EMPTY);
    assert_eq!(scene.elect_now(None), Ok(2));
    let epochs = vec![scene.partition().leader_epoch + 1];
    scene.commit(&[Record::LeaderEpochsRaised { id: scene.id().0, epochs }]);
    assert_eq!(scene.elect_now(None), Err(OverrideError::NotReported(1)));
}

#[test]
fn an_unclean_election_is_deferred_wherever_it_is_enabled() {
    let enabled = || Configs::from([(UNCLEAN.to_owned(), "true".to_owned())]);
    for source in ["topic", "cluster", "file"] {
        let mut scene = Scene::down();
        match source {
            "topic" => scene.cluster.configure("t", UNCLEAN, "true"),
            "cluster" => scene.cluster.apply(&Record::BrokerConfigsChanged { broker: None, configs: enabled() }),
            _ => {}
        }
        let before = scene.cluster.image().clone();
        let defaults = ElectionDefaults { unclean: source == "file", ..DEFAULTS };
        scene.commit(&[Record::BrokerUnfenced { broker: 2, epoch: 2, defaults }]);
        let after = scene.cluster.image();
        assert_eq!(
            (after.topic("t"), &after.cluster_configs),
            (before.topic("t"), &before.cluster_configs),
            "{source}"
        );
        assert!(after.is_active(2));
    }
}

#[test]
fn a_topic_that_allows_unclean_elections_waits_briefly_and_only_for_brokers() {
    let mut scene = Scene::down();
    scene.start(2, log(0, 1));
    scene.start(3, log(0, 5));
    assert_eq!(scene.leader_at(0), None);
    scene.cluster.configure("t", UNCLEAN, "true");
    assert_eq!([0, UNCLEAN_WAIT - 1, UNCLEAN_WAIT].map(|now| scene.leader_at(now)), [None, None, Some(3)]);

    // The new leader's disk fails, and the other logs are compared at once.
    scene.cluster.unfence(1);
    let mut offline = disks::Offline::default();
    offline.said(3, 3, &[scene.id()]);
    let replaced = leaders::elect(scene.cluster.image(), &offline, "t", 0, leaders::Wanted::Unclean, DEFAULTS).unwrap();
    scene.commit(&[replaced]);
    assert_eq!(scene.leader_at(10), None);
    [(1, log(0, 9)), (2, log(2, 6)), (3, Offline)].into_iter().for_each(|(broker, state)| scene.report(broker, state));
    assert_eq!(scene.leader_at(10), Some(2));
}

#[test]
fn an_eligible_replica_that_returns_during_the_wait_leads_cleanly() {
    let mut scene = Scene::down();
    scene.cluster.configure("t", UNCLEAN, "true");
    scene.start(2, log(0, 1));
    assert_eq!(scene.leader_at(0), None);
    scene.start(1, log(0, 9));
    assert_eq!((scene.partition().leader, scene.partition().is_recovering()), (1, false));
}

#[test]
fn an_unclean_leader_that_returns_without_its_disk_needs_an_operator_again() {
    let mut scene = Scene::down();
    scene.commit(&registered(2, Registration { dirs: vec!["old".to_owned()], ..registration(2, 40) }));
    scene.report(2, log(0, 1));
    let elected = scene.elections.elect_now(scene.cluster.image(), ("t", 0), None, &SETTINGS).unwrap();
    scene.commit(&[elected.record]);
    scene.commit(&registered(2, Registration { dirs: vec!["new".to_owned()], ..registration(2, 50) }));
    scene.report(2, EMPTY);
    [1, 3].into_iter().for_each(|broker| scene.start(broker, log(0, 1)));
    assert_eq!([0, 2 * RECOVERY_WAIT].map(|now| scene.leader_at(now)), [None; 2]);
}

#[test]
fn replicas_that_all_may_have_lost_records_are_compared_without_a_deadline() {
    let mut scene = Scene::down();
    let state = PartitionState { elr: Vec::new(), last_known_elr: vec![1, 2, 3], ..scene.partition().state() };
    scene.commit(&[Record::PartitionChanged { id: scene.id().0, partition: 0, state }]);
    scene.start(1, EMPTY);
    scene.start(2, log(0, 5));
    assert_eq!([0, 2 * RECOVERY_WAIT].map(|now| scene.leader_at(now)), [None; 2]);
    scene.start(3, log(0, 4));
    assert_eq!(scene.leader_at(2 * RECOVERY_WAIT), Some(2));
}

#[test]
fn a_broker_of_an_earlier_release_is_preferred_only_to_an_empty_log() {
    for (other, leaders) in [(EMPTY, [Some(3); 2]), (log(0, 1), [None, Some(2)])] {
        let mut scene = Scene::down();
        scene.cluster.configure("t", UNCLEAN, "true");
        scene.commit(&registered(3, Registration { reads: 4, ..registration(3, 50) }));
        scene.start(2, other);
        assert_eq!([0, UNCLEAN_WAIT].map(|now| scene.leader_at(now)), leaders);
    }
}

#[test]
fn a_broker_of_an_earlier_release_is_not_elected_while_its_log_is_offline() {
    let mut scene = Scene::down();
    scene.commit(&registered(3, Registration { reads: 4, ..registration(3, 50) }));
    scene.start(2, EMPTY);
    let mut offline = disks::Offline::default();
    offline.said(3, 50, &[scene.id()]);
    scene.elections.set_offline(offline);
    assert_eq!(scene.elect_now(None), Ok(2));
}

#[test]
fn an_unregistered_replica_is_awaited() {
    let mut scene = Scene::recovered(&[1, 2, 3]);
    scene.commit(&[Record::BrokerUnregistered { broker: 3 }]);
    (1..=2).for_each(|broker| scene.start(broker, log(0, 1)));
    assert_eq!(scene.leader_at(0), None);
}

#[test]
fn a_replica_that_needs_an_operator_does_not_use_up_the_wait() {
    let mut scene = Scene::recovered(&[2, 3]);
    scene.start(1, log(0, 1));
    assert_eq!(scene.leader_at(0), None);
    scene.start(2, log(0, 10));
    assert_eq!(scene.leader_at(2 * RECOVERY_WAIT), None);
}

#[test]
fn an_empty_log_is_not_elected_in_place_of_a_corrupt_one() {
    let mut scene = Scene::down();
    scene.cluster.configure("t", UNCLEAN, "true");
    scene.start(2, Corrupt(end(0, 199)));
    scene.start(3, EMPTY);
    assert_eq!([0, UNCLEAN_WAIT].map(|now| scene.leader_at(now)), [None; 2]);
    assert_eq!(scene.elect_now(None), Ok(2));
}

#[test]
fn after_a_recovery_an_empty_log_leads_neither_by_timeout_nor_after_it_was_missing() {
    let mut scene = Scene::recovered(&[1, 2, 3]);
    scene.start(1, EMPTY);
    assert_eq!([0, RECOVERY_WAIT].map(|now| scene.leader_at(now)), [None; 2]);

    let mut scene = Scene::recovered(&[1, 2, 3]);
    (1..=3).for_each(|broker| scene.start(broker, Recreated));
    assert_eq!(scene.leader_at(0), None);
    for broker in 1..=3 {
        scene.commit(&registered(broker, registration(broker, 50)));
        scene.report(broker, EMPTY);
    }
    assert_eq!(scene.leader_at(0), None);
}

#[test]
fn an_operator_gets_the_best_active_replica_or_the_named_one() {
    let mut scene = Scene::down();
    assert_eq!(scene.elect_now(None), Err(ElectError::NobodyEligible.into()));
    scene.start(2, Corrupt(end(0, 9)));
    assert_eq!(scene.elect_now(None), Ok(2), "nothing else is left");
    scene.start(3, log(0, 5));
    assert_eq!((scene.elect_now(None), scene.elect_now(Some(2))), (Ok(3), Ok(2)));
    assert_eq!(scene.elect_now(Some(1)), Err(OverrideError::CannotLead(1, ReplicaState::Absent)));
    assert_eq!(scene.elect_now(Some(7)), Err(OverrideError::NotAReplica(7)));
}

#[test]
fn after_a_recovery_empty_disks_are_awaited_if_they_could_have_acknowledged_alone() {
    let mut scene = Scene::recovered(&[1, 2, 3]);
    scene.cluster.configure("t", "min.insync.replicas", "2");
    [(1, log(0, 5)), (2, Recreated), (3, Recreated)].into_iter().for_each(|(broker, state)| scene.start(broker, state));
    assert_eq!(scene.leader_at(0), None);
    scene.commit(&registered(2, registration(2, 50)));
    scene.report(2, EMPTY);
    assert_eq!(scene.leader_at(1), None, "after another restart");
    let late = scene.elections.due(scene.cluster.image(), SETTINGS.recovery_wait, &SETTINGS);
    assert_eq!((late[0].leader, late[0].is_unclean), (1, true));
    scene.commit(&registered(3, registration(3, 51)));
    scene.report(3, log(1, 100));
    assert_eq!((scene.leader_at(2), scene.partition().is_recovering()), (Some(3), false));
}

#[test]
fn a_partition_added_after_a_recovery_awaits_an_absent_replica_only_if_it_has_records() {
    for (found, expected) in [(EMPTY, vec![(1, false)]), (log(3, 50), vec![])] {
        let mut scene = Scene::recovered(&[1, 2, 3]);
        (1..=2).for_each(|broker| scene.start(broker, log(0, 1)));
        let (id, leader_epoch) = (scene.id().0, scene.partition().leader_epoch);
        scene.commit(&[Record::PartitionsAdded { id, assignments: vec![vec![1, 2, 3], vec![2]] }]);
        let added = [1, 2].map(|index| scene.cluster.partition("t", index)).map(|it| (it.leader, it.leader_epoch));
        assert_eq!(added, [(PartitionImage::NO_LEADER, leader_epoch), (2, leader_epoch)]);
        for (broker, state) in [(1, EMPTY), (2, found)] {
            let report = Report { partition: (id, 1), leader_epoch, state };
            scene.elections.report(scene.cluster.image(), broker, broker.into(), &[report]).unwrap();
        }
        let due = scene.elections.due(scene.cluster.image(), Duration::ZERO, &SETTINGS);
        assert_eq!(due.iter().map(|it| (it.leader, it.is_unclean)).collect::<Vec<_>>(), expected);
    }
}

#[test]
fn an_election_that_fails_leaves_the_partition_to_its_offline_leader() {
    let (mut scene, mut offline) = (Scene::with_isr(&[1]), disks::Offline::default());
    scene.cluster.fence(3);
    offline.said(1, 1, &[scene.id()]);
    let deposal = |named| depose(scene.cluster.image(), &offline, ("t", 0), Some(named), DEFAULTS);
    assert_eq!(deposal(3), Err(OverrideError::CannotLead(3, ReplicaState::Absent)));
    assert_eq!(deposal(1), Err(OverrideError::CannotLead(1, Offline)));
    assert_eq!(deposal(7), Err(OverrideError::NotAReplica(7)));
    let deposed = deposal(2).unwrap();
    scene.commit(&[deposed]);
    assert_eq!(scene.elect_now(Some(2)), Err(OverrideError::NotReported(2)));
    scene.commit(&[reinstate(scene.cluster.image(), ("t", 0), DEFAULTS).unwrap()]);
    assert_eq!((scene.partition().leader, scene.partition().is_recovering()), (1, false));
}

#[test]
fn a_deposed_leader_returns_with_its_disk_if_the_election_was_interrupted() {
    let (mut scene, mut offline) = (Scene::with_isr(&[2]), disks::Offline::default());
    offline.said(2, 2, &[scene.id()]);
    scene.commit(&[depose(scene.cluster.image(), &offline, ("t", 0), None, DEFAULTS).unwrap()]);
    scene.elections.set_offline(offline);
    (1..=2).for_each(|broker| scene.report(broker, log(0, 5)));
    assert_eq!(scene.leader_at(0), None);
    scene.elections.set_offline(disks::Offline::default());
    assert_eq!((scene.leader_at(0), scene.partition().is_recovering()), (Some(2), false));
}

#[test]
fn a_disk_that_was_missing_before_the_other_replicas_became_suspect_is_awaited() {
    let mut scene = Scene::down();
    let state = PartitionState { elr: Vec::new(), last_known_elr: vec![1, 2, 3], ..scene.partition().state() };
    scene.commit(&[Record::PartitionChanged { id: scene.id().0, partition: 0, state }]);
    [(1, Recreated), (2, log(0, 5)), (3, log(0, 4))].into_iter().for_each(|(broker, state)| scene.start(broker, state));
    assert_eq!(scene.elections.due(scene.cluster.image(), Duration::ZERO, &SETTINGS), []);
    assert_eq!(scene.leader_at(0), None);
    scene.commit(&registered(1, registration(1, 50)));
    scene.report(1, EMPTY);
    assert_eq!(scene.leader_at(0), None, "after another restart");
    assert_eq!(scene.elect_now(None), Ok(2));
}

#[test]
fn an_outdated_log_competes_only_in_the_election_of_an_operator() {
    for (end_offset, best) in [(3, 2), (6, 1)] {
        let mut scene = Scene::down();
        let state = PartitionState { elr: Vec::new(), last_known_elr: vec![1, 2, 3], ..scene.partition().state() };
        scene.commit(&[Record::PartitionChanged { id: scene.id().0, partition: 0, state }]);
        let outdated = ReplicaState::Outdated(LogEnd { last_epoch: Some(0), end_offset });
        [(1, outdated), (2, log(0, 5)), (3, log(0, 4))].into_iter().for_each(|(broker, it)| scene.start(broker, it));
        assert_eq!(scene.leader_at(0), None);
        assert_eq!(scene.elect_now(None), Ok(best));
    }
}

#[test]
fn replica_that_is_being_added_leads_only_if_the_operator_names_it() {
    let mut scene = Scene::down();
    scene.cluster.configure("t", UNCLEAN, "true");
    let state =
        PartitionState { replicas: vec![2, 1], adding: vec![2], removing: vec![1], ..scene.partition().state() };
    scene.commit(&[Record::PartitionChanged { id: scene.id().0, partition: 0, state }]);
    scene.start(2, EMPTY);
    assert_eq!([0, 2 * UNCLEAN_WAIT].map(|now| scene.leader_at(now)), [None; 2]);
    assert_eq!(scene.elect_now(None), Err(ElectError::NobodyEligible.into()));
    assert_eq!(scene.elect_now(Some(2)), Ok(2));
}

/// With `jackdaw.election.version=1`, all brokers have crashed and are fenced. The leader had confirmed `isr`.
fn after_a_power_failure(isr: &[i32], wait_ms: u64) -> Scene {
    let mut scene = Scene::with_isr(isr);
    scene.commit(&[Record::FeatureLevelChanged { name: ELECTION_VERSION.name.to_owned(), level: 1 }]);
    for broker in 1..=3 {
        let settings = Configs::from([("crash.leader.election.wait.ms".to_owned(), wait_ms.to_string())]);
        let registration = Registration { settings, ..registration(broker, 10) };
        scene.commit(&[Record::BrokerRegistered { broker, registration, unclean: true, defaults: DEFAULTS }]);
    }
    scene
}

#[test]
fn any_replica_of_the_last_confirmed_isr_leads_within_seconds() {
    for (broker, leader) in [(1, Some(1)), (2, Some(2)), (3, None)] {
        let mut scene = after_a_power_failure(&[1, 2], 0);
        scene.start(broker, log(0, 10));
        assert_eq!([0, 2].map(|now| scene.leader_at(now)), [None, leader], "a longer log may be starting");
    }
}

#[test]
fn best_eligible_log_leads_and_the_others_stay_eligible_until_it_confirms_the_isr() {
    let mut scene = after_a_power_failure(&[1, 2], 0);
    [(1, log(0, 10)), (2, log(0, 11)), (3, log(1, 12))].into_iter().for_each(|(id, log)| scene.start(id, log));
    assert_eq!((scene.leader_at(0), scene.partition().elr()), (Some(2), &[1][..]));
    scene.cluster.isr("t", 0, &[2]);
    assert!(scene.partition().elr().is_empty());
}

#[test]
fn unclean_setting_does_not_pass_over_a_running_eligible_replica() {
    let mut scene = after_a_power_failure(&[1, 2], 0);
    scene.cluster.configure("t", UNCLEAN, "true");
    scene.start(3, log(0, 5));
    scene.commit(&[Record::BrokerUnfenced { broker: 1, epoch: scene.epoch(1), defaults: DEFAULTS }]);
    assert_eq!([0, UNCLEAN_WAIT].map(|now| scene.leader_at(now)), [None, None]);
    scene.report(1, log(0, 10));
    assert_eq!([0, 2].map(|later| scene.leader_at(UNCLEAN_WAIT + later)), [None, Some(1)]);
}

#[test]
fn explicit_wait_ends_by_itself_or_with_a_second_eligible_replica() {
    for second_returns in [false, true] {
        let mut scene = after_a_power_failure(&[1, 2, 3], 60_000);
        scene.start(1, log(0, 10));
        assert_eq!([0, 59].map(|now| scene.leader_at(now)), [None, None]);
        if second_returns {
            scene.start(2, log(0, 11));
            assert_eq!(scene.leader_at(59), Some(2));
        } else {
            assert_eq!(scene.leader_at(60), Some(1));
        }
    }
}
