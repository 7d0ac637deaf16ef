use std::collections::BTreeMap;

use jackdaw_client::{Partition, Topic, text};
use jackdaw_protocol::delay_report::DegradedDirectory;
use jackdaw_protocol::extensions::fields::{self, Extended, Json};
use jackdaw_protocol::messages::DescribeNodeResponse;
use jackdaw_protocol::misuse::Misuse;
use jackdaw_protocol::problem_report::{Partitions, ProblemReport, RejectedTls};
use jackdaw_protocol::store_report::{LOSES_EVERYTHING, PartitionLoss, StoreReport, TopicReport};
use jackdaw_protocol::symptom_report::SymptomReport;
use jackdaw_protocol::task_report::TaskReport;

use super::differences::ClockOffset;
use super::facts::sustained_rate;
use super::self_reports::SelfReport;
use super::*;
use crate::clients::Misused;
use crate::disks::Disk;
use crate::drain::{Drain, State};
use crate::groups::find::Group;
use crate::groups::lag::{GroupLag, PartitionLag};
use crate::mirrors::{Mirror, MirrorPartition, MirrorTopic};
use crate::nodes::{Certificate, NodeStats};
use crate::settings::Values;
use crate::status::{Node, Status};
use crate::survey::{Cause, Unknown};
use crate::tiering::{TieredPartition, TieredTopic};

const GIB: u64 = 1 << 30;
const DAY: i64 = 86_400_000;
/// A name that a command must not take for an option.
const TOPIC: &str = "-orders";

/// Three brokers, a topic of 30 partitions, and a group that is a minute behind.
fn healthy() -> Facts {
    let logs = BTreeMap::from([(TOPIC.to_owned(), (0..30).map(|index| (index, GIB)).collect())]);
    let (total_bytes, usable_bytes, log_bytes) = (Some(100 * GIB), Some(60 * GIB), Some(30 * GIB));
    let disk = Disk { total_bytes, usable_bytes, log_bytes, logs, ..Disk::default() };
    let stats = NodeStats { open_descriptors: Some(100), max_descriptors: Some(1024), ..NodeStats::default() };
    let stats = NodeStats { uptime_ms: DAY.cast_unsigned(), ..stats };
    let node = |id| {
        let (disks, stats) = (Some(vec![disk.clone()]), Some(stats.clone()));
        Node {
            id,
            address: Some(format!("[::1]:{}", 9092 + id)),
            broker: Some("active"),
            disks,
            stats,
            ..Node::default()
        }
    };
    let partition = |index: i32| {
        let replicas: Vec<i32> = (index..index + 3).map(|id| id % 3).collect();
        (index, Partition { leader: index % 3, leader_epoch: 0, in_sync: replicas.clone(), replicas, error_code: 0 })
    };
    let partitions = (0..30).map(partition).collect();
    let topic = Topic { name: TOPIC.to_owned(), id: uuid::Uuid::nil(), internal: false, partitions };
    let position = PartitionLag {
        topic: TOPIC.into(),
        log_start_offset: Some(100),
        current_offset: Some(110),
        log_end_offset: Some(200),
        lag: Some(90),
        lag_seconds: Some(60.0),
        ..PartitionLag::default()
    };
    let group = Group { group: "readers".to_owned(), ..Group::default() };
    let mut facts = Facts {
        status: Status { brokers: 3, nodes: (0..3).map(node).collect(), ..Status::default() },
        topics: BTreeMap::from([(TOPIC.to_owned(), topic)]),
        configs: BTreeMap::from([(TOPIC.to_owned(), Values::default())]),
        growth: BTreeMap::from([((TOPIC.to_owned(), 0), 10_000.0)]),
        groups: vec![GroupLag { group, offsets: vec![position], ..GroupLag::default() }],
        ..Facts::default()
    };
    set(&mut facts, "cleanup.policy", "delete");
    set(&mut facts, "retention.ms", 7 * DAY);
    set(&mut facts, "min.insync.replicas", 2);
    set(&mut facts, "segment.bytes", GIB / 8);
    facts
}

fn set(facts: &mut Facts, key: &str, value: impl ToString) {
    facts.configs.get_mut(TOPIC).unwrap().0.insert(key.to_owned(), value.to_string());
}

/// Gives the brokers' files these minimums, while the cluster stores 1.
fn min_isr_in_files(facts: &mut Facts, minimums: [i32; 3]) {
    let values = |minimum: i32| Values([("min.insync.replicas".to_owned(), minimum.to_string())].into());
    for (id, minimum) in (0..).zip(minimums) {
        facts.broker_files.insert(id, values(minimum));
        facts.broker_configs.insert(id, values(1));
    }
}

#[test]
fn minimum_in_the_files_is_reported_only_if_all_of_them_differ_from_the_stored_one() {
    let mut facts = healthy();
    for minimums in [[1, 1, 1], [2, 2, 1]] {
        min_isr_in_files(&mut facts, minimums);
        assert!(kinds(&facts).is_empty(), "{minimums:?}");
    }
    facts.broker_files.remove(&2);
    assert!(kinds(&facts).is_empty(), "the third file is unknown");
}

fn stats(facts: &mut Facts) -> &mut NodeStats {
    facts.status.nodes[0].stats.as_mut().unwrap()
}

fn disk(facts: &mut Facts) -> &mut Disk {
    &mut facts.status.nodes[0].disks.as_mut().unwrap()[0]
}

fn partitions(facts: &mut Facts) -> impl Iterator<Item = &mut Partition> {
    facts.topics.values_mut().flat_map(|topic| topic.partitions.values_mut())
}

/// Adds a healthy mirror of one topic.
fn mirror(facts: &mut Facts) -> &mut Mirror {
    let (name, state, partitions) = ("copy".to_owned(), "mirroring".to_owned(), vec![MirrorPartition::default()]);
    let topics = vec![MirrorTopic { name, state: state.clone(), partitions, ..MirrorTopic::default() }];
    facts.mirrors = vec![Mirror { name: "-old".to_owned(), state, topics, ..Mirror::default() }];
    &mut facts.mirrors[0]
}

/// Makes the topic a healthy tiered one, and returns its first partition.
fn tiered(facts: &mut Facts) -> &mut TieredPartition {
    set(facts, "remote.storage.enable", true);
    let topic: &mut TieredTopic = facts.tiering.topics.entry(TOPIC.to_owned()).or_default();
    topic.partitions.entry(0).or_default()
}

fn report(facts: &mut Facts) -> &mut StoreReport {
    facts.tiering.has_store = true;
    facts.tiering.reports.entry(0).or_default()
}

/// Reports this loss for the topic's first partition.
fn losing(facts: &mut Facts, loss_ms: i64) -> &mut TopicReport {
    let partitions = vec![PartitionLoss::default().with_loss_ms(loss_ms)];
    report(facts).topics = vec![TopicReport::default().with_name(text(TOPIC)).with_partitions(partitions)];
    &mut report(facts).topics[0]
}

/// Sets the clocks of the first brokers, as a request that took `delay_ms` has read them.
fn clocks(facts: &mut Facts, times_ms: &[i64], delay_ms: i64) {
    for (id, time_ms) in (0..).zip(times_ms) {
        facts.self_reports.entry(id).or_default().clock = Some(ClockOffset::of(*time_ms, 0, delay_ms));
    }
}

/// Gives each of the first brokers one default.
fn defaults(facts: &mut Facts, settings: &[(&str, &str)]) {
    for (id, (key, value)) in (0..).zip(settings) {
        facts.broker_configs.entry(id).or_default().0.insert((*key).to_owned(), (*value).to_owned());
    }
}

fn problems(facts: &mut Facts) -> &mut ProblemReport {
    facts.self_reports.entry(0).or_default().problems.get_or_insert_default()
}

/// Leaves the settings of `kafka-reassign-partitions.sh --throttle`, with this rate.
fn throttle(facts: &mut Facts, rate: i64) {
    facts.status.moving = Some(0);
    set(facts, "leader.replication.throttled.replicas", "0:1");
    defaults(facts, &[("leader.replication.throttled.rate", &rate.to_string())]);
}

fn kinds(facts: &Facts) -> Vec<String> {
    examine(facts).findings.into_iter().map(|finding| finding.kind).collect()
}

#[test]
fn a_stopped_broker_without_replicas_is_critical_only_as_a_voter() {
    for (is_voter, severity, command) in [
        (false, Severity::Warning, "jackdaw cluster unregister 0"),
        (true, Severity::Critical, "jackdaw cluster remove-voter 0"),
    ] {
        let mut facts = healthy();
        facts.status.nodes[0].broker = Some("fenced");
        facts.drains.insert(0, Drain { state: State::Stopped, replicas_left: 0, is_voter });
        let finding = replication::nodes(&facts).remove(0);
        assert_eq!((finding.severity, finding.command.as_deref()), (severity, Some(command)));
        assert!(finding.fix.contains("unregister 0") && !finding.fix.contains("drain"), "{}", finding.fix);
    }
}

#[test]
fn a_healthy_cluster_passes_every_check() {
    let diagnosis = examine(&healthy());
    assert!(diagnosis.checks.iter().all(|check| check.outcome == Outcome::Passed), "{diagnosis:?}");
}

#[test]
fn each_fault_has_one_finding_whose_command_parses() {
    type Fault = fn(&mut Facts);
    let faults: &[(&str, Fault)] = &[
        ("dead-node", |facts| facts.status.nodes[0].broker = Some("fenced")),
        ("no-controller", |facts| facts.status.controller = -1),
        ("descriptors", |facts| stats(facts).open_descriptors = Some(1000)),
        ("connections", |facts| (stats(facts).connections, stats(facts).max_connections) = (90, Some(100))),
        ("memory-budgets", |facts| {
            stats(facts).total_memory_bytes = Some(GIB / 4);
            facts.budgets.insert(0, Values([("queued.max.request.bytes".to_owned(), "-1".to_owned())].into()));
        }),
        ("clocks-differ", |facts| clocks(facts, &[0, 30 * DAY, 0], 10)),
        ("retention-defaults-differ", |facts| {
            defaults(facts, &[("log.retention.hours", "7"), ("log.retention.ms", "7")])
        }),
        ("retention-defaults-differ", |facts| {
            defaults(facts, &[("log.cleanup.policy", "delete"), ("log.cleanup.policy", "compact")]);
        }),
        ("wrong-address", |facts| facts.self_reports.entry(0).or_default().node_id = Some(1)),
        ("wrong-address", |facts| facts.cluster_ids = [(0, "another".to_owned())].into()),
        ("logged-errors", |facts| {
            facts.self_reports.entry(0).or_default().symptoms = Some(vec![SymptomReport::default()])
        }),
        ("failed-requests", |facts| {
            let symptom = SymptomReport { error_code: 56, ..SymptomReport::default() };
            facts.self_reports.entry(0).or_default().symptoms = Some(vec![symptom]);
        }),
        ("duplicate-address", |facts| facts.status.nodes[1].address = facts.status.nodes[0].address.clone()),
        ("duplicate-address", |facts| {
            defaults(
                facts,
                &[("advertised.listeners", "A://a:1, B://lb:2"), ("advertised.listeners", "A://b:1,B://LB:2")],
            );
        }),
        ("forgotten-throttle", |facts| throttle(facts, 1000)),
        ("late-transaction", |facts| problems(facts).late_transactions.count = 1),
        ("uncleanable-partitions", |facts| problems(facts).uncleanable.count = 1),
        ("certificate-rejected", |facts| {
            problems(facts).rejected_tls =
                vec![RejectedTls { listener: "SSL".to_owned(), reason: "expired".to_owned() }];
        }),
        ("mixed-versions", |facts| stats(facts).version = "9".to_owned()),
        ("certificate-expiry", |facts| {
            let (listener, subject) = ("SSL".to_owned(), "CN=a".to_owned());
            stats(facts).certificates.push(Certificate { listener, subject, expires_ms: 3 * DAY });
        }),
        ("disk-nearly-full", |facts| disk(facts).usable_bytes = Some(8 * GIB)),
        ("offline-log-directory", |facts| (disk(facts).offline, disk(facts).error) = (true, Some("error".to_owned()))),
        ("absent-log-directory", |facts| stats(facts).absent_dirs = Some("/data (id A)".to_owned())),
        ("corrupt-log", |facts| stats(facts).corrupt_partitions = Some(1)),
        ("retention-exceeds-disk", |facts| {
            facts.status.nodes.truncate(1);
            facts.growth.values_mut().for_each(|rate| *rate = 1e6);
        }),
        ("single-replica", |facts| partitions(facts).for_each(|partition| partition.replicas.truncate(1))),
        ("internal-topic-replicas", |facts| {
            partitions(facts).for_each(|partition| partition.replicas.truncate(1));
            facts.topics.values_mut().for_each(|topic| topic.internal = true);
        }),
        ("min-isr-too-high", |facts| set(facts, "min.insync.replicas", 3)),
        ("min-isr-not-applied", |facts| min_isr_in_files(facts, [2, 2, 2])),
        ("leader-imbalance", |facts| partitions(facts).for_each(|partition| partition.leader = 0)),
        ("assignment-imbalance", |facts| {
            partitions(facts).for_each(|it| (it.leader, it.replicas) = (0, vec![0, 1, 2]))
        }),
        ("lag-near-retention", |facts| facts.groups[0].offsets[0].lag_seconds = Some(6.0 * 86_400.0)),
        ("lag-near-retention", |facts| set(facts, "retention.bytes", GIB)),
        ("lag-beyond-retention", |facts| facts.groups[0].offsets[0].current_offset = Some(5)),
        ("mirror-failed", |facts| mirror(facts).topics[0].state = "failed".to_owned()),
        ("mirror-paused", |facts| mirror(facts).topics[0].state = "paused".to_owned()),
        ("mirror-lends-credentials", |facts| mirror(facts).lending_brokers = [1].into()),
        ("mirror-lagging", |facts| mirror(facts).topics[0].progress.lag_seconds = Some(600.0)),
        ("mirror-lost-records", |facts| mirror(facts).topics[0].partitions[0].lost_offsets = 5),
        ("mirror-offsets-stale", |facts| mirror(facts).offsets_error = Some("denied".to_owned())),
        ("mirror-skipped-topics", |facts| {
            mirror(facts).skipped_topics = [("a".to_owned(), "exists".to_owned())].into()
        }),
        ("mirror-source-unreachable", |facts| mirror(facts).poll_error = Some("timeout".to_owned())),
        ("mirror-source-unreachable", |facts| {
            let topic = &mut mirror(facts).topics[0];
            topic.progress.lag_seconds = Some(600.0);
            topic.partitions[0].progress.last_contact_seconds = Some(600.0);
        }),
        ("mirror-source-moved", |facts| {
            let topic = &mut mirror(facts).topics[0];
            (topic.state, topic.cause) = ("stopped".to_owned(), Some("source_moved".to_owned()));
        }),
        ("tiering-fenced", |facts| {
            tiered(facts).upload_lag_seconds = Some(1000.0);
            facts.tiering.fenced = true;
        }),
        ("tiering-without-store", |facts| {
            tiered(facts);
            facts.tiering.without_store = vec![1];
        }),
        ("tiering-uploads-lagging", |facts| tiered(facts).upload_lag_seconds = Some(1000.0)),
        ("tiering-uploads-failing", |facts| {
            let partition = tiered(facts);
            (partition.upload_lag_seconds, partition.upload_error) = (Some(1000.0), Some("denied".to_owned()));
            facts.tiering.checkpoint_error = Some("denied".to_owned());
        }),
        ("backup-overdue", |facts| losing(facts, 2 * DAY).backup_target_ms = DAY),
        ("diskless-fallback", |facts| (facts.fallback_rate, report(facts).diskless_error) = (1, Some(text("denied")))),
        ("diskless-fallback", |facts| {
            (report(facts).is_suspended, report(facts).diskless_error) = (true, Some(text("denied")))
        }),
        ("backup-without-store", |facts| (report(facts).backup_default, facts.tiering.has_store) = (1, false)),
        ("backup-defaults-differ", |facts| {
            report(facts).backup_default = 1;
            facts.tiering.reports.entry(1).or_default().backup_default = 0;
        }),
        ("backup-downloading", |facts| losing(facts, 0).downloading = vec![0]),
        ("backup-download-failing", |facts| {
            let topic = losing(facts, 0);
            (topic.downloading, topic.download_error) = (vec![0], Some(text("corrupt")));
        }),
        ("diskless-defaults-differ", |facts| {
            report(facts).diskless_default = 1;
            facts.tiering.reports.entry(1).or_default().diskless_default = 0;
        }),
        ("tiering-without-store", |facts| (facts.tiering.has_store, facts.tiering.without_store) = (true, vec![1])),
        ("restore-point-overdue", |facts| {
            let topic = losing(facts, 2 * DAY);
            (topic.name, topic.backup_target_ms) = (text("__consumer_offsets"), DAY);
        }),
        ("diskless-deletion-failing", |facts| report(facts).sweep_error = Some(text("denied"))),
        ("tiering-checkpoint-failing", |facts| facts.tiering.checkpoint_error = Some("denied".to_owned())),
        ("tiering-store-failing", |facts| facts.tiering.store_errors = [(1, "denied".to_owned())].into()),
    ];
    for (kind, fault) in faults {
        let mut facts = healthy();
        fault(&mut facts);
        assert_eq!(kinds(&facts), [*kind]);
        let finding = examine(&facts).findings.remove(0);
        assert!(![&finding.evidence, &finding.consequence, &finding.fix].iter().any(|text| text.is_empty()), "{kind}");
        let command = finding.command.unwrap();
        if command.starts_with("jackdaw") {
            jackdaw::command()
                .try_get_matches_from(command.split(' '))
                .unwrap_or_else(|error| panic!("{command}: {error}"));
        }
    }
}

#[test]
fn local_listeners_and_the_address_of_a_replaced_broker_are_no_duplicates() {
    let mut facts = healthy();
    defaults(&mut facts, &[("advertised.listeners", "A://localhost:1,B://127.0.0.1:2,C://[::1]:3,D://:4,E://a:0"); 2]);
    assert!(kinds(&facts).is_empty());
    (facts.status.nodes[1].address, facts.status.nodes[1].broker) =
        (facts.status.nodes[0].address.clone(), Some("fenced"));
    assert_eq!(kinds(&facts), ["dead-node"]);
}

#[test]
fn a_throttle_is_no_finding_during_a_reassignment_or_without_a_rate() {
    let mut facts = healthy();
    throttle(&mut facts, i64::MAX);
    assert!(kinds(&facts).is_empty());
    throttle(&mut facts, 1000);
    facts.status.moving = Some(1);
    assert!(kinds(&facts).is_empty());
}

#[test]
fn a_transaction_within_its_timeout_is_only_advice() {
    let mut facts = healthy();
    problems(&mut facts).idle_transactions = Partitions { count: 3, examples: vec![("orders".to_owned(), 7)] };
    let Diagnosis { findings, advice, .. } = examine(&facts);
    assert!(findings.is_empty() && advice[0].evidence.ends_with("in orders-7 and 2 more"), "{findings:?} {advice:?}");
}

#[test]
fn expected_losses_and_a_fallback_that_has_ended_are_no_findings() {
    for (loss_ms, target_ms) in [(LOSES_EVERYTHING, -1), (DAY, -1), (DAY, DAY), (LOSES_EVERYTHING, DAY)] {
        let mut facts = healthy();
        losing(&mut facts, loss_ms).backup_target_ms = target_ms;
        report(&mut facts).diskless_error = Some(text("timeout"));
        assert!(kinds(&facts).is_empty(), "{loss_ms} {target_ms}");
    }
}

#[test]
fn the_loss_is_unknown_with_an_earlier_release_and_not_shown_without_a_store() {
    let mut facts = healthy();
    assert!(examine(&facts).losses().is_empty());
    facts.tiering.has_store = true;
    assert_eq!(examine(&facts).losses(), ["an unknown part of -orders"]);
    assert!(kinds(&facts).is_empty());
}

#[test]
fn the_broker_whose_clock_differs_is_named_whatever_the_clock_of_the_doctor_is() {
    let found = |times_ms: &[i64], delay_ms| {
        let mut facts = healthy();
        clocks(&mut facts, times_ms, delay_ms);
        Vec::from_iter(examine(&facts).findings.into_iter().map(|finding| finding.summary))
    };
    assert!(found(&[DAY, DAY, DAY], 10).is_empty());
    assert!(found(&[0, 0, 60_000], 60_000).is_empty(), "a slow response is no skew");
    assert_eq!(found(&[DAY, 0, DAY], 10), ["the clock of broker 1 differs"]);
    assert_eq!(found(&[-DAY, 0], 10), ["the clock of broker 0 differs"]);
}

#[test]
fn equal_retention_defaults_in_other_spellings_are_no_finding() {
    let mut facts = healthy();
    defaults(
        &mut facts,
        &[("log.retention.hours", "1"), ("log.retention.minutes", "60"), ("log.retention.ms", "3600000")],
    );
    defaults(&mut facts, &[("log.cleanup.policy", "compact,delete"), ("log.cleanup.policy", "delete, compact")]);
    assert!(kinds(&facts).is_empty());
}

#[test]
fn a_large_disk_that_other_files_fill_has_enough_space() {
    let mut facts = healthy();
    (disk(&mut facts).total_bytes, disk(&mut facts).usable_bytes) = (Some(1000 * GIB), Some(50 * GIB));
    assert!(kinds(&facts).is_empty());
}

#[test]
fn a_size_limit_keeps_a_fast_topic_within_its_disk() {
    let mut facts = healthy();
    facts.growth.values_mut().for_each(|rate| *rate = 1e6);
    set(&mut facts, "retention.bytes", 10 * GIB);
    assert!(kinds(&facts).is_empty());
}

#[test]
fn the_disk_of_a_tiered_topic_is_judged_and_limited_by_its_local_retention() {
    let mut facts = healthy();
    facts.status.nodes.truncate(1);
    facts.growth.values_mut().for_each(|rate| *rate = 1e6);
    tiered(&mut facts);
    set(&mut facts, "local.retention.ms", -2);
    let command = examine(&facts).findings.remove(0).command.unwrap();
    assert!(command.contains(" local.retention.bytes="), "{command}");
    set(&mut facts, "local.retention.ms", DAY / 24);
    assert!(kinds(&facts).is_empty());
}

#[test]
fn checkpoints_that_no_broker_reports_are_unknown() {
    let mut tiering = healthy().tiering;
    assert!(tiering.unknown_checkpoint().is_none());
    tiering.has_store = true;
    assert!(tiering.unknown_checkpoint().is_some());
    tiering.checkpoint_age_seconds = Some(1.0);
    assert!(tiering.unknown_checkpoint().is_none());
}

#[test]
fn a_restart_names_its_host() {
    let mut facts = healthy();
    (disk(&mut facts).offline, disk(&mut facts).error) = (true, Some("error".to_owned()));
    facts.status.nodes[1].broker = Some("fenced");
    let commands: Vec<String> = examine(&facts).findings.into_iter().filter_map(|finding| finding.command).collect();
    assert_eq!(commands, ["sudo systemctl start jackdaw", "ssh -t ::1 sudo systemctl restart jackdaw"]);
}

#[test]
fn a_size_limit_is_suggested_only_if_it_deletes_a_segment() {
    let command = |segment_bytes: u64| {
        let mut facts = healthy();
        disk(&mut facts).usable_bytes = Some(8 * GIB);
        set(&mut facts, "segment.bytes", segment_bytes);
        examine(&facts).findings.remove(0).command.unwrap()
    };
    assert!(command(GIB / 4 * 3).contains(&format!("retention.bytes={} ", GIB / 4)));
    assert!(command(2 * GIB).starts_with("sudo du "));
}

#[test]
fn a_transaction_marker_is_not_an_unread_record() {
    let mut facts = healthy();
    let position = &mut facts.groups[0].offsets[0];
    (position.current_offset, position.lag, position.lag_seconds) = (Some(99), Some(1), Some(1e9));
    assert!(kinds(&facts).is_empty());
}

#[test]
fn a_burst_is_not_a_sustained_rate() {
    assert_eq!(sustained_rate(360_000, [0, 0, 3000, 3600]), 100.0);
    assert_eq!([sustained_rate(GIB, [0, 0, 0, 3600]), sustained_rate(GIB, [0, 0, -1, 3600])], [0.0; 2]);
}

#[test]
fn a_group_name_is_quoted_for_the_shell() {
    let mut facts = healthy();
    facts.groups[0].group.group = "a'; $(b)".to_owned();
    facts.groups[0].offsets[0].current_offset = Some(5);
    let command = examine(&facts).findings.remove(0).command.unwrap();
    assert_eq!(command, r"jackdaw group reset --offset beginning --partition 0 -- 'a'\''; $(b)' -orders");
}

#[test]
fn misuse_on_several_brokers_is_one_finding() {
    for kind in Misuse::ALL.into_iter().map(Misuse::name).chain(["of-a-later-release"]) {
        let report = |broker| Misused { broker, kind: kind.to_owned(), ..Misused::default() };
        let Diagnosis { findings, advice, .. } = examine(&Facts { misuse: vec![report(1), report(2)], ..healthy() });
        // A client's defaults fail no check.
        let (reported, other) = if kind == "in-flight-limit" { (advice, findings) } else { (findings, advice) };
        assert_eq!((Vec::from_iter(reported.iter().map(|it| it.kind.as_str())), other.len()), (vec![kind], 0));
    }
}

#[test]
fn a_check_without_its_facts_is_unknown() {
    let unknown = vec![(Source::Stats, Unknown::because("statistics", Cause::Denied, "denied"))];
    let checks = examine(&Facts { unknown, ..healthy() }).checks;
    let names: Vec<&str> = checks.iter().filter(|it| it.outcome == Outcome::Unknown).map(|it| it.name).collect();
    assert_eq!(
        names,
        [
            "descriptors and connections",
            "certificates",
            "certificate renewals",
            "open transactions",
            "compaction",
            "share groups",
            "versions",
            "clocks",
            "discarded records",
            "deletion hold",
            "ACL enforcement",
            "memory budgets",
            "stored schemas",
            "background tasks",
            "slow disks and nodes",
            "advertised addresses",
            "recurring errors"
        ]
    );
}

#[test]
fn a_group_with_a_long_id_and_many_topics_has_few_short_findings() {
    let mut facts = healthy();
    facts.groups[0].offsets[0].current_offset = Some(5);
    let mut large = facts.groups[0].clone();
    large.group.group = "g".repeat(32_000);
    let position = large.offsets[0].clone();
    large.offsets = (0..3_000).map(|it| PartitionLag { topic: format!("t{it}").into(), ..position.clone() }).collect();
    facts.groups.insert(0, large);
    let findings = serde_json::to_string(&examine(&facts).findings).unwrap();
    assert!(findings.len() < 100_000, "{} bytes", findings.len());
    assert!(findings.contains("before group readers read") && findings.contains("2900 more"), "{findings}");
}

#[test]
fn replicas_that_could_be_in_more_racks_and_misspelled_racks_are_found() {
    let mut facts = healthy();
    facts.status.nodes.push(Node { id: 3, address: None, ..facts.status.nodes[0].clone() });
    facts.status.nodes.iter_mut().zip(["a", "a", "b", "c"]).for_each(|(node, rack)| node.rack = Some(rack.to_owned()));
    assert_eq!(kinds(&facts), ["rack-violation"]);
    facts.status.nodes[3].rack = Some("b".to_owned());
    set(&mut facts, "preferred.leader.racks", "b,A");
    assert_eq!(kinds(&facts), ["unknown-leader-rack"]);
}

#[test]
fn paused_balancer_with_a_lost_broker_is_found() {
    let balancer = Some(jackdaw_balancer::status::Status { paused: true, blocked_replicas: 3, ..Default::default() });
    assert_eq!(kinds(&Facts { balancer, ..healthy() }), ["balancer-paused", "balancer-blocked"]);
}

#[test]
fn displaced_leaders_are_only_advice_soon_after_a_restart() {
    let mut facts = healthy();
    partitions(&mut facts).filter(|it| it.leader == 0).for_each(|it| it.leader = 1);
    assert_eq!(kinds(&facts), ["leader-imbalance"]);
    stats(&mut facts).uptime_ms = 60_000;
    assert!(kinds(&facts).is_empty());
    assert_eq!(examine(&facts).advice[0].kind, "leader-imbalance");
}

#[test]
fn a_task_that_has_restarted_is_found_for_a_day_and_a_stopped_one_until_the_restart() {
    let found = |age_ms: i64, is_stopped| {
        let failed_ms_ago = Some(age_ms.cast_unsigned());
        let tasks = [TaskReport { name: "retention".to_owned(), failures: 1, failed_ms_ago, is_stopped }];
        let response = DescribeNodeResponse::default().with_field(fields::FAILED_TASKS, Json::of(&tasks));
        kinds(&Facts { self_reports: [(0, SelfReport::of(&response))].into(), ..healthy() })
    };
    assert_eq!(found(DAY - 1, false), ["task-failed"]);
    assert!(found(DAY, false).is_empty());
    assert_eq!(found(DAY, true), ["task-stopped"]);
}

#[test]
fn a_degraded_directory_is_found_once_with_its_delay_however_many_brokers_report_it() {
    let dir = DegradedDirectory {
        broker: 2,
        path: "/data".to_owned(),
        delay_ms: 200,
        peers_delay_ms: 3,
        ..Default::default()
    };
    let report = SelfReport::of(&DescribeNodeResponse::default().with_field(fields::DEGRADED_DIRS, Json::of(&[dir])));
    let findings = examine(&Facts { self_reports: [(0, report.clone()), (1, report)].into(), ..healthy() }).findings;
    assert_eq!(findings.len(), 1);
    let text = format!("{findings:?}");
    assert!(["/data of broker 2", "200 ms", "3 ms", "left the ISRs"].iter().all(|it| text.contains(it)), "{text}");
}

#[test]
fn recovered_directory_is_advice_that_names_the_catch_up_and_the_load_instead_of_a_new_disk() {
    let dir = DegradedDirectory {
        bytes_per_second: 90 << 20,
        background_work: Some("a catch-up".to_owned()),
        ended_ms_ago: Some(7_200_000),
        ..Default::default()
    };
    let report = SelfReport::of(&DescribeNodeResponse::default().with_field(fields::RECOVERED_DIRS, Json::of(&[dir])));
    let diagnosis = examine(&Facts { self_reports: [(0, report)].into(), ..healthy() });
    assert!(diagnosis.checks.iter().all(|check| check.outcome == Outcome::Passed));
    let text = format!("{:?}", diagnosis.advice);
    assert!(["Advice", "until 2h ago", "a catch-up", "90 MiB/s"].iter().all(|it| text.contains(it)), "{text}");
    assert!(!text.contains("replace the disk"), "{text}");
}

#[test]
fn a_full_disk_gives_up_deleted_topics_before_live_records() {
    let mut facts = healthy();
    disk(&mut facts).usable_bytes = Some(4 * GIB);
    for (deleted, advice) in [(GIB, "topic list --deleted"), (4096, "retention.bytes")] {
        disk(&mut facts).deleted_topic_bytes = Some(deleted);
        let finding = format!("{:?}", super::storage::disks(&facts));
        assert!(finding.contains("deleted topics take") && finding.contains(advice), "{finding}");
    }
}

#[test]
fn the_space_of_deleted_topics_is_available_to_growing_logs() {
    let mut facts = healthy();
    disk(&mut facts).usable_bytes = Some(GIB);
    assert_eq!(super::storage::retention(&facts).len(), 1);
    disk(&mut facts).deleted_topic_bytes = Some(50 * GIB);
    assert!(super::storage::retention(&facts).is_empty());
}
