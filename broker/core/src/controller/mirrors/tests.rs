#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use uuid::Uuid;

use super::*;
use crate::config::MemoryLimits;
use crate::controller::testing::Cluster;
use crate::metadata::catalog::{AddPartitions, AddPartitionsError, Catalog, Rules};
use crate::metadata::image::{Configs, Image};
use crate::metadata::mirrors::MirrorState::{Failed, Mirroring, Paused, Rewinding, Stopped, Stopping};
use crate::metadata::mirrors::{Cause, FIRST_SEPARATE_PRODUCER_ID, MirrorState, MirrorTopic, Properties};
use crate::metadata::record::Record;
use crate::metadata::{placement, read_only, record_versions, snapshot};

const LIMITS: MemoryLimits = MemoryLimits {
    group_bytes: 0,
    transaction_bytes: 0,
    transactional_id_eviction_idle_ms: 0,
    producer_bytes: 0,
    metadata_bytes_per_type: 1 << 30,
    partitions_per_broker: 10_000,
    response_bytes: 0,
    unflushed_bytes: 0,
};

/// A cluster of three brokers. Its mirror is named `m`.
struct Site(Catalog);

fn texts(texts: &[&str]) -> Vec<String> {
    texts.iter().map(|text| (*text).to_owned()).collect()
}

fn configs(pairs: &[(&str, &str)]) -> Configs {
    pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
}

fn definition() -> Definition {
    Definition {
        bootstrap_servers: Some(texts(&["source:9092"])),
        properties: Some(Properties(configs(&[("sasl.jaas.config", "hunter2")]))),
        topic_patterns: Some(texts(&["t*", "__*"])),
        ..Definition::default()
    }
}

fn source(name: &str, leader_epochs: &[i32]) -> SourceTopic {
    let (name, leader_epochs) = (name.to_owned(), leader_epochs.to_vec());
    SourceTopic { name, id: Uuid::new_v4(), leader_epochs, replication_factor: 5, configs: Some(Configs::new()) }
}

impl Site {
    fn new() -> Site {
        Site(Catalog::restored(Cluster::of(3).image().clone()))
    }

    fn mirroring(source: &[SourceTopic]) -> Site {
        let mut site = Site::new();
        site.create(&definition(), source);
        site
    }

    fn image(&self) -> &Image {
        self.0.image()
    }

    fn with<T>(&self, run: impl FnOnce(&Catalog, &Surroundings<'_>) -> T) -> T {
        let check_configs = |_: &str, configs: &Configs| match configs.contains_key("max.message.bytes") {
            true => Err("too large".to_owned()),
            false => Ok(()),
        };
        let rules = Rules {
            brokers: placement::brokers(self.image()),
            default_partitions: 1,
            default_replication_factor: 1,
            has_default_min_isr: false,
            check_configs: &check_configs,
            new_id: &Uuid::new_v4,
        };
        run(&self.0, &Surroundings { rules: &rules, limits: &LIMITS, now_ms: 7 })
    }

    /// Commits a decision, and checks that a snapshot keeps the result.
    fn run(&mut self, decide: impl FnOnce(&Catalog, &Surroundings<'_>) -> Plan) -> Plan {
        let plan = self.with(decide);
        for record in plan.commands.iter().flatten() {
            self.0.apply(&Record::decode(&record.encode()).unwrap()).unwrap();
        }
        assert_eq!(snapshot::decode(&snapshot::encode(self.image())).unwrap(), *self.image());
        plan
    }

    fn create(&mut self, definition: &Definition, source: &[SourceTopic]) -> Plan {
        self.run(|catalog, around| create(catalog, around, "m", definition, "cluster", source).unwrap())
    }

    fn follow(&mut self, source: &SourceTopic) -> Plan {
        self.run(|catalog, around| follow(catalog, around, "m", std::slice::from_ref(source)))
    }

    fn act(&mut self, action: fn(&Catalog, &str, &[String]) -> Result<Plan, MirrorError>, topics: &[&str]) -> Plan {
        self.run(|catalog, _| action(catalog, "m", &texts(topics)).unwrap())
    }

    fn rewind(&mut self, source: &[SourceTopic]) -> Plan {
        self.run(|catalog, around| rewind(catalog, around, "m", &texts(&["t"]), source).unwrap())
    }

    fn report_in(&mut self, leader_epoch: i32, partition: i32, event: Event) -> Plan {
        let topic = self.image().topic("t").unwrap().clone();
        let leader = topic.partitions[partition as usize].leader;
        self.run(|catalog, _| report(catalog, leader, &[Report { topic: topic.id, partition, leader_epoch, event }]))
    }

    fn report(&mut self, partition: i32, event: Event) -> Plan {
        self.report_in(self.epochs()[partition as usize], partition, event)
    }

    fn stop(&mut self) {
        self.act(failover, &["t"]);
        (0..self.epochs().len() as i32).for_each(|partition| drop(self.report(partition, Event::Stopped)));
    }

    fn id(&self) -> Uuid {
        self.image().topic("t").unwrap().id
    }

    fn epochs(&self) -> Vec<i32> {
        self.image().topic("t").unwrap().partitions.iter().map(|partition| partition.leader_epoch).collect()
    }

    fn mirrored(&self) -> &MirrorTopic {
        self.image().mirrors.topic(self.id()).unwrap()
    }

    fn state(&self) -> (MirrorState, Option<Cause>) {
        (self.mirrored().state, self.mirrored().problem.as_ref().map(|problem| problem.cause))
    }

    /// Topic `t` as another cluster sees it.
    fn as_source(&self) -> SourceTopic {
        SourceTopic { id: self.id(), ..source("t", &self.epochs()) }
    }
}

fn diverged(offset: i64) -> Event {
    Event::Failed { cause: Cause::Diverged, reason: "diverged".to_owned(), diverged_at: Some(offset) }
}

#[test]
fn a_new_mirror_creates_the_matching_topics_above_the_epochs_of_the_source() {
    let theirs = [source("t", &[40, -1]), source("other", &[0]), source("__consumer_offsets", &[0])];
    let site = Site::mirroring(&theirs);
    assert_eq!(site.image().topics().len(), 1);
    assert!(site.epochs()[0] >= 40 + EPOCH_MARGIN && site.epochs()[1] >= EPOCH_MARGIN);
    assert_eq!(site.image().topic("t").unwrap().partitions[0].replicas.len(), 3, "as many of 5 as there are brokers");
    assert_eq!((site.mirrored().source_id, site.mirrored().since_ms), (theirs[0].id, 7));
    assert_ne!(site.id(), theirs[0].id);
    assert_eq!(record_versions::of(site.image()), 3);
    assert!(!format!("{:?}", site.image()).contains("hunter2"));
}

#[test]
fn the_first_mirror_moves_producer_ids_away_from_those_of_other_clusters() {
    let (mut one, other) = (Site::mirroring(&[]), Site::mirroring(&[]));
    let base = one.image().next_producer_id;
    assert!((FIRST_SEPARATE_PRODUCER_ID..1 << 53).contains(&base));
    assert_ne!(base, other.image().next_producer_id);
    one.run(|catalog, _| delete(catalog, "m").unwrap());
    one.create(&definition(), &[]);
    assert_eq!(one.image().next_producer_id, base);
}

#[test]
fn invalid_definitions_are_rejected_with_the_reason() {
    let site = Site::mirroring(&[]);
    let error = |name: &str, definition: Definition| defined(site.image(), name, &definition).unwrap_err().to_string();
    assert!(error("m", definition()).contains("already exists"));
    assert!(error("a b", definition()).contains("not a valid mirror name"));
    assert!(error("n", Definition::default()).contains("bootstrap servers, not 0"));
    assert!(error("n", Definition { topic_patterns: Some(texts(&["a|b"])), ..definition() }).contains("\"a|b\""));
    assert!(error("n", Definition { group_patterns: Some(texts(&[""])), ..definition() }).contains("bytes, not 0"));
    let large = Properties(configs(&[("ssl.keystore.key", &"k".repeat(1 << 20))]));
    assert!(error("n", Definition { properties: Some(large), ..definition() }).contains("the limit is"));
}

#[test]
fn stored_credentials_are_not_sent_to_new_servers() {
    let site = Site::mirroring(&[]);
    let moved = Definition { bootstrap_servers: Some(texts(&["other:9092"])), ..Definition::default() };
    assert!(altered(site.image(), "m", &moved).unwrap_err().to_string().contains("--from-config"));
    let mirror = altered(site.image(), "m", &Definition { properties: definition().properties, ..moved }).unwrap();
    assert_eq!((mirror.bootstrap_servers, mirror.topic_patterns.len()), (texts(&["other:9092"]), 2));
}

#[test]
fn partitions_and_settings_follow_the_source_and_local_settings_stay() {
    let mut theirs = SourceTopic { configs: None, ..source("t", &[0]) };
    let mut site = Site::mirroring(std::slice::from_ref(&theirs));
    assert_eq!(site.image().topic("t").unwrap().configs["retention.ms"], "-1", "unknown retention is unlimited");
    let local = configs(&[("min.insync.replicas", "2")]);
    site.0.apply(&Record::TopicConfigsChanged { id: site.id(), configs: local }).unwrap();
    let before = site.epochs()[0];
    theirs.leader_epochs = vec![1, 9];
    theirs.configs = Some(configs(&[("retention.ms", "5"), ("min.insync.replicas", "9"), ("vendor.x", "1")]));
    site.follow(&theirs);
    assert_eq!(site.epochs(), [before, before + 9]);
    let expected = configs(&[("min.insync.replicas", "2"), ("retention.ms", "5")]);
    assert_eq!(site.image().topic("t").unwrap().configs, expected);
    assert!(site.follow(&theirs).commands.is_empty());

    theirs.leader_epochs.push(0);
    theirs.configs = Some(configs(&[("max.message.bytes", "99999999")]));
    let plan = site.follow(&theirs);
    assert_eq!(plan.first_error(), Some(("t", &TopicError::Rejected("too large".to_owned()))));
    assert_eq!(site.epochs().len(), 3, "the rejected settings do not hold up the partition");
}

#[test]
fn min_insync_replicas_is_copied_only_upwards_and_below_the_replication_factor() {
    for (default, at_source, copied) in
        [("1", "2", Some("2")), ("1", "5", Some("2")), ("2", "1", None), ("3", "2", None)]
    {
        let mut image = Site::new().image().clone();
        image.cluster_configs = configs(&[("min.insync.replicas", default)]).into();
        let mut site = Site(Catalog::restored(image));
        let theirs = SourceTopic { configs: Some(configs(&[("min.insync.replicas", at_source)])), ..source("t", &[0]) };
        site.create(&definition(), &[theirs]);
        let local = site.image().topic("t").unwrap().configs.get("min.insync.replicas");
        assert_eq!(local.map(String::as_str), copied, "{default} here, {at_source} at the source");
    }
}

#[test]
fn a_topic_above_the_limits_does_not_hold_up_the_others() {
    let mut site = Site::new();
    let theirs = [source("t0", &vec![0; 40_000]), source("t1", &[i32::MAX]), source("t2", &[]), source("t", &[0])];
    let plan = site.create(&definition(), &theirs);
    assert_eq!(plan.outcomes.iter().map(|one| one.result.is_ok()).collect::<Vec<_>>(), [false, false, false, true]);
    assert_eq!(site.image().topics().len(), 1);
}

#[test]
fn the_local_epoch_is_raised_when_half_of_the_margin_is_used() {
    let theirs = source("t", &[0, 0]);
    let mut site = Site::mirroring(std::slice::from_ref(&theirs));
    let first = site.epochs()[0];
    assert!(site.report(0, Event::SourceEpoch(100)).commands.is_empty());
    site.report(0, Event::SourceEpoch(first - 5));
    assert_eq!(site.epochs(), [2 * first - 5, first]);
    site.follow(&SourceTopic { leader_epochs: vec![0, first - 1], ..theirs });
    assert_eq!(site.epochs(), [2 * first - 5, 2 * first - 1]);
    site.report(0, Event::SourceEpoch(i32::MAX));
    assert_eq!(site.state(), (Failed, Some(Cause::LeaderEpochs)));
}

#[test]
fn a_topic_becomes_writable_when_every_current_leader_has_stopped() {
    let theirs = source("t", &[0, 0]);
    let mut site = Site::mirroring(std::slice::from_ref(&theirs));
    let mirroring = site.epochs()[0];
    assert_eq!(promote(&site.0, "m", &[], Some(1)).unwrap_err(), MirrorError::Unchecked);
    site.run(|catalog, _| promote(catalog, "m", &[], Some(2)).unwrap());
    assert!(site.report_in(mirroring, 0, Event::Stopped).commands.is_empty(), "an earlier epoch");
    site.report(1, Event::Stopped);
    site.report(1, Event::Stopped);
    site.report(0, diverged(1));
    assert!(read_only::check_writable(site.image(), site.id()).unwrap_err().is_stopping);
    site.report_in(-1, 0, Event::SourceMoved { reason: "moved".to_owned() });
    site.report(0, Event::Stopped);
    assert_eq!((site.state(), site.epochs()[0]), ((Stopped, Some(Cause::SourceMoved)), mirroring + 2));
    assert_eq!(read_only::check_writable(site.image(), site.id()), Ok(()));
    assert!(promote(&site.0, "m", &[], Some(2)).unwrap().commands.is_empty(), "a repeated request");
    assert!(site.follow(&source("t2", &[0])).commands.is_empty(), "a promoted mirror adds no topics");
    assert_eq!(resume(&site.0, "m", &[]).unwrap_err(), MirrorError::Stopped("m".to_owned()));
}

#[test]
fn an_action_changes_all_of_its_topics_or_none() {
    let mut site = Site::mirroring(&[source("t", &[0]), source("t2", &[0])]);
    assert_eq!(site.act(pause, &["t", "typo"]).first_error(), Some(("typo", &TopicError::Unknown)));
    assert_eq!(site.state().0, Mirroring);
    site.act(pause, &["t"]);
    let plan = promote(&site.0, "m", &[], None).unwrap();
    assert!(plan.commands.is_empty());
    assert!(matches!(plan.first_error(), Some(("t", TopicError::State { state: Paused, .. }))));
    site.act(pause, &[]);
    assert!(site.follow(&source("t3", &[0])).commands.is_empty(), "a paused mirror adds no topics");
    site.act(resume, &[]);
    assert_eq!((site.state().0, site.follow(&source("t3", &[0])).outcomes.len()), (Mirroring, 1));
}

#[test]
fn a_diverged_topic_waits_for_rewind_and_then_continues() {
    let mut site = Site::mirroring(&[source("t", &[0, 0])]);
    assert!(site.rewind(&[]).first_error().is_some(), "nothing has diverged");
    let mirroring = site.epochs()[1];
    site.report(0, diverged(80));
    site.report_in(mirroring, 1, diverged(90));
    assert_eq!(site.state(), (Failed, Some(Cause::Diverged)));
    assert_eq!([0, 1].map(|index| site.mirrored().partition(index).diverged_at), [Some(80), Some(90)]);
    site.rewind(&[]);
    site.report(0, Event::Rewound);
    assert_eq!(site.state().0, Rewinding);
    site.report(1, Event::Rewound);
    assert_eq!((site.state(), site.mirrored().partitions.len()), ((Mirroring, None), 0));
}

#[test]
fn a_rewind_awaits_every_comparison_and_its_truncations_outlast_the_mirror() {
    use crate::metadata::rewinds::truncated_since_epoch;

    let mut site = Site::mirroring(&[source("t", &[0, 0])]);
    site.report(0, diverged(80));
    site.report(0, diverged(70));
    assert!(!site.mirrored().partition(1).is_done);
    site.report(1, Event::Rewound);
    assert_eq!(check_compared(site.image(), "m", &[]), Ok(()));
    assert!(site.report(0, diverged(60)).commands.is_empty(), "the announced offset stays");

    site.rewind(&[]);
    let rewinding = site.epochs()[0];
    site.report(0, Event::Rewound);
    site.report(1, Event::Rewound);
    site.stop();
    site.run(|catalog, _| delete(catalog, "m").unwrap());
    let truncated = |index, epoch| truncated_since_epoch(site.image(), site.id(), index, epoch);
    assert_eq!([truncated(0, rewinding), truncated(0, rewinding + 1), truncated(1, 0)], [Some(70), None, None]);
}

#[test]
fn repeated_reports_of_progress_change_nothing() {
    let mut site = Site::mirroring(&[source("t", &[0, 0])]);
    for event in [Event::Lost(5), Event::CaughtUp(1000)] {
        assert_eq!(site.report(1, event.clone()).commands.len(), 1);
        assert!(site.report(1, event).commands.is_empty());
    }
    site.act(pause, &[]);
    let stored = site.mirrored().partition(1);
    assert_eq!((stored.lost_offsets, stored.caught_up_ms), (Some(5), Some(1000)));
}

#[test]
fn a_recreated_source_topic_replaces_the_local_one_only_on_rewind() {
    let mut site = Site::mirroring(&[source("t", &[0, 0])]);
    let (old, recreated) = (site.id(), source("t", &[0]));
    site.follow(&recreated);
    assert_eq!((site.state(), site.id()), ((Failed, Some(Cause::SourceRecreated)), old));
    assert!(site.act(resume, &["t"]).first_error().is_some());
    assert!(site.rewind(&[]).first_error().unwrap().1.to_string().contains("only copy"));
    assert_eq!(site.rewind(std::slice::from_ref(&recreated)).commands.len(), 1);
    assert_eq!((site.state(), site.epochs().len(), site.mirrored().source_id), ((Mirroring, None), 1, recreated.id));
    assert!(site.image().topic_by_id(old).is_none());
}

#[test]
fn a_protected_topic_keeps_its_protection_and_is_not_replaced() {
    let (original, recreated) = (source("t", &[0]), source("t", &[0]));
    let mut site = Site::mirroring(std::slice::from_ref(&original));
    let id = site.id();
    site.0
        .apply(&Record::TopicConfigsChanged { id, configs: configs(&[("deletion.protection.enable", "true")]) })
        .unwrap();
    site.follow(&original);
    site.follow(&recreated);
    assert!(site.rewind(&[recreated]).first_error().unwrap().1.to_string().contains("deletion.protection.enable"));
    assert_eq!(site.id(), id);
}

#[test]
fn a_rewind_fails_if_the_source_has_recreated_the_topic_since_it_diverged() {
    let original = source("t", &[0]);
    let mut site = Site::mirroring(std::slice::from_ref(&original));
    site.report(0, diverged(80));
    site.rewind(&[]);
    site.follow(&original);
    assert_eq!(site.state().0, Rewinding);
    site.follow(&source("t", &[0]));
    assert_eq!(site.state(), (Failed, Some(Cause::SourceRecreated)));
}

#[test]
fn kafkas_tiered_storage_metadata_is_not_copied() {
    let site = Site::mirroring(&[source("__remote_log_metadata", &[0]), source("__app", &[0])]);
    assert!(site.image().topic("__remote_log_metadata").is_none() && site.image().topic("__app").is_some());
}

#[test]
fn a_deleted_topic_is_copied_again_under_a_new_id_unless_it_was_stopped() {
    let theirs = source("t", &[0]);
    let mut site = Site::mirroring(std::slice::from_ref(&theirs));
    let old = site.id();
    site.0.apply(&Record::TopicRemoved { id: old }).unwrap();
    site.follow(&theirs);
    assert_ne!(site.id(), old);
    site.stop();
    site.0.apply(&Record::TopicRemoved { id: site.id() }).unwrap();
    assert!(site.follow(&theirs).commands.is_empty());
    site.run(|catalog, around| alter(catalog, around, "m", &definition(), &[theirs]).unwrap());
    assert_eq!(site.state().0, Mirroring, "new patterns match it again");
}

#[test]
fn a_mirror_is_deleted_only_when_its_topics_are_stopped() {
    let mut site = Site::mirroring(&[source("t", &[0])]);
    assert!(matches!(delete(&site.0, "m"), Err(MirrorError::InUse { count: 1, .. })));
    site.act(failover, &[]);
    assert_eq!(site.state().0, Stopping);
    assert!(delete(&site.0, "m").is_err());
    site.stop();
    site.run(|catalog, _| delete(catalog, "m").unwrap());
    assert!(site.image().mirrors.is_empty() && site.image().mirrors.topics.is_empty());
    assert!(site.image().topic("t").is_some());
}

#[test]
fn clients_change_only_the_local_settings_of_a_mirror_topic() {
    let site = Site::mirroring(&[source("t", &[0])]);
    let check = |pairs| read_only::check_settings(site.image(), site.image().topic("t").unwrap(), &configs(pairs));
    assert_eq!(check(&[("min.insync.replicas", "2")]), Ok(()));
    assert_eq!(check(&[("balancer.pinned", "true"), ("preferred.leader.racks", "a")]), Ok(()));
    assert!(check(&[("retention.ms", "1")]).unwrap_err().to_string().contains("Change retention.ms at the source"));
    let more = [AddPartitions { topic: "t".to_owned(), count: 2, assignments: None }];
    let added = site.with(|catalog, around| catalog.add_partitions(&more, around.rules));
    assert!(matches!(added[0], Err(AddPartitionsError::ReadOnly(_))));
}

#[test]
fn failback_adopts_only_topics_with_a_shared_history_also_through_a_chain() {
    let mut a = Site::new();
    let assignments = vec![vec![1]];
    a.0.apply(&Record::TopicCreated { name: "t".into(), id: Uuid::new_v4(), assignments, configs: Configs::new() })
        .unwrap();
    let mut b = Site::mirroring(&[a.as_source()]);
    let mut c = Site::mirroring(&[b.as_source()]);
    b.stop();
    assert!(c.follow(&b.as_source()).commands.is_empty(), "C continues above the epochs in which B writes");
    assert!(a.epochs()[0] + EPOCH_MARGIN < b.epochs()[0] && b.epochs()[0] + EPOCH_MARGIN / 2 < c.epochs()[0]);

    let error = |plan: Plan| plan.first_error().unwrap().1.clone();
    assert_eq!(error(a.create(&definition(), &[c.as_source()])), TopicError::NeedsFailback);
    let failback = Definition { failback: true, ..Definition::default() };
    a.run(|catalog, around| alter(catalog, around, "m", &failback, &[]).unwrap());
    assert_eq!(error(a.follow(&source("t", &[0]))), TopicError::NameTaken);
    assert_eq!(error(a.follow(&a.as_source())), TopicError::NameTaken, "copied files have the same id");
    let id = a.id();
    assert_eq!(a.follow(&c.as_source()).outcomes[0].previous, Previous::Local);
    assert_eq!((a.id(), a.state().0), (id, Mirroring));
    assert!(a.epochs()[0] >= c.epochs()[0] + EPOCH_MARGIN);
    let second = a.with(|catalog, around| create(catalog, around, "n", &definition(), "b", &[b.as_source()]).unwrap());
    assert_eq!(error(second), TopicError::OtherMirror("m".to_owned()));
}

#[test]
fn clusters_that_mirror_each_other_fail_before_the_epochs_run_out() {
    let mut a = Site::mirroring(&[source("t", &[0])]);
    a.stop();
    a.run(|catalog, _| delete(catalog, "m").unwrap());
    let mut b = Site::mirroring(&[a.as_source()]);
    a.create(&Definition { failback: true, ..definition() }, &[b.as_source()]);
    for _ in 0..50 {
        b.follow(&a.as_source());
        a.follow(&b.as_source());
    }
    assert_eq!(b.state(), (Failed, Some(Cause::LeaderEpochs)));
    assert!(a.epochs()[0] < 50 * EPOCH_MARGIN);
}

#[test]
fn a_tiered_topic_is_copied_again_only_after_every_comparison_and_without_tiering_if_the_source_compacts_it() {
    let mut source = source("t", &[0, 0]);
    let mut site = Site::mirroring(std::slice::from_ref(&source));
    let tiered = configs(&[("remote.storage.enable", "true")]);
    site.0.apply(&Record::TopicConfigsChanged { id: site.id(), configs: tiered }).unwrap();
    let failed = Event::Failed { cause: Cause::TombstonesExpired, reason: "tiered".to_owned(), diverged_at: Some(10) };
    site.report(0, failed.clone());
    site.report(0, failed);
    assert!(site.image().mirrors.may_rewind(site.id(), 1) && check_compared(site.image(), "m", &[]).is_err());
    site.report(1, Event::Rewound);
    assert_eq!(check_compared(site.image(), "m", &[]), Ok(()));

    source.configs = Some(configs(&[("cleanup.policy", "compact")]));
    site.rewind(std::slice::from_ref(&source));
    assert_eq!(Some(&site.image().topic("t").unwrap().configs), source.configs.as_ref());
}
