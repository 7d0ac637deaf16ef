//! A comparison that could not be made is no evidence. The broker plays both sides.

#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use std::sync::mpsc;

use bytes::Bytes;
use jackdaw_broker_core::config::Config;
use jackdaw_broker_core::metadata::record::Record;
use jackdaw_protocol::extensions::{
    COMMITTED_ENDS_TAG, LONGER_LOGS_TAG, RELATIONS_TAG, read_longs, read_partition_values,
};
use jackdaw_protocol::messages::ListOffsetsRequest;
use jackdaw_storage::Operation;
use uuid::Uuid;

use super::*;
use crate::api::{Handler, Reply};
use crate::replication::leader_offsets::LIST_OFFSETS_VERSION;
use crate::testing::{self, TestBroker};

/// A broker whose log of this partition has two records, in leader epoch 0.
async fn with_two_records() -> (TestBroker, PartitionId) {
    let test = TestBroker::start(&[]).await;
    test.create("t", 1, &[]);
    test.append("t", &[1]);
    test.append("t", &[2]);
    let id = test.broker().topics.image().topic("t").unwrap().id;
    (test, (id, 0))
}

/// Holds the append lock, as a slow write does, until the result is dropped.
fn lock(test: &TestBroker, (id, index): PartitionId) -> mpsc::Sender<()> {
    let log = test.broker().topics.partition_by_id(id, index).unwrap().log();
    let ((release, released), (report, locked)) = (mpsc::channel(), mpsc::channel());
    std::thread::spawn(move || {
        let _paused = log.pause(Duration::MAX);
        report.send(()).unwrap();
        released.recv().unwrap_err();
    });
    locked.recv().unwrap();
    release
}

/// The relation and the leader epoch in the response to a replica that has only the first record.
fn response_to_a_shorter_log(test: &TestBroker, id: PartitionId) -> Option<(i64, i64)> {
    let request = write_partition_values([(id, [0, 1, 0, 1, 0])].into_iter());
    let tags = longer_logs(test.broker(), &request).unknown_tagged_fields;
    assert!(read_partition_values::<3>(&tags[&LONGER_LOGS_TAG]).is_empty());
    read_partition_values::<4>(&tags[&RELATIONS_TAG]).into_iter().map(|(_, [_, epoch, _, code])| (code, epoch)).next()
}

#[tokio::test(flavor = "multi_thread")]
async fn locked_log_does_not_confirm_a_shorter_one() {
    let (test, id) = with_two_records().await;
    let _lock = lock(&test, id);
    assert_eq!(response_to_a_shorter_log(&test, id), Some((Relation::Offline as i64, PENDING)), "[DATA_LOSS]");
}

#[tokio::test(flavor = "multi_thread")]
async fn log_that_is_not_open_yet_has_not_returned() {
    let (test, hang) = TestBroker::with_two_dirs(&[("log.dir.io.timeout.ms", "600000")]).await;
    let id = Uuid::new_v4();
    hang.begin(Operation::Create, "t-0");
    let created =
        Record::TopicCreated { name: "t".to_owned(), id, assignments: vec![vec![1]], configs: BTreeMap::new() };
    test.publish(vec![created]).await;
    assert_eq!(response_to_a_shorter_log(&test, (id, 0)), Some((Relation::Offline as i64, PENDING)), "[DATA_LOSS]");
    assert_eq!(read_longs(&committed_ends(test.broker(), &write_partitions(&[(id, 0)]))), [UNKNOWN, PENDING]);
}

#[tokio::test(flavor = "multi_thread")]
async fn comparison_is_repeated_until_the_log_is_unlocked() {
    let (test, id) = with_two_records().await;
    let (lock, partitions) = (lock(&test, id), [id]);
    let mut comparing = std::pin::pin!(evidence(test.broker(), 1, &partitions));
    assert!(tokio::time::timeout(10 * LOCK_TIMEOUT, &mut comparing).await.is_err(), "it has judged a locked log");
    drop(lock);
    let ends: Vec<_> = comparing.await.comparisons.iter().map(|it| (it.last_epoch, it.end)).collect();
    assert_eq!(ends, [(0, 2)]);
}

#[tokio::test(flavor = "multi_thread")]
async fn log_whose_high_watermark_was_not_compared_confirms_nothing() {
    let (test, id) = with_two_records().await;
    let compared = longer_logs::comparisons(test.broker(), 1, &[id], &[id].into()).await.unwrap();
    assert_eq!(Vec::from_iter(compared.iter().map(|it| it.relation)), [Relation::Offline], "[DATA_LOSS]");
}

#[tokio::test(flavor = "multi_thread")]
async fn unauthorized_comparison_fails_instead_of_finding_nothing() {
    let authorizer = ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer");
    let test = TestBroker::start(&[authorizer, ("super.users", "User:admin")]).await;
    for tag in [COMMITTED_ENDS_TAG, LONGER_LOGS_TAG] {
        let request = ListOffsetsRequest::default().with_unknown_tagged_field(tag, Bytes::new());
        assert!(matches!(request.handle(&test.context(LIST_OFFSETS_VERSION)), Reply::Close(_)), "[DATA_LOSS]");
    }
}

#[test]
fn short_log_is_incomplete_unless_a_retry_shows_an_unclean_election() {
    let is_incomplete = |responses: &[[i64; 2]]| {
        let mut findings = Findings::default();
        responses.iter().for_each(|committed| findings.note((Uuid::nil(), 0), [5, 1], *committed));
        !findings.into_incomplete(&Image::default(), 2).is_empty()
    };
    assert!(is_incomplete(&[[9, PENDING]]), "[DATA_LOSS]");
    assert!(is_incomplete(&[[9, PENDING], [UNKNOWN, PENDING]]), "[DATA_LOSS]");
    assert!(is_incomplete(&[[9, PENDING], [3, 1]]), "[DATA_LOSS] a restart has lowered the high watermark");
    assert!(is_incomplete(&[[9, 1], [7, 0]]), "[DATA_LOSS] a restart has lowered it into an earlier epoch");
    assert!(!is_incomplete(&[[9, PENDING], [9, 0]]));
}

/// A response of broker 2.
fn comparison(relation: Relation, is_pending: bool) -> Comparison {
    let replica = Successor { partition: (Uuid::nil(), 0), broker: 2, broker_epoch: 1 };
    Comparison { replica, relation, last_epoch: 1, end: 9, is_suspended: false, lacks_disk: false, is_pending }
}

#[test]
fn longer_log_remains_evidence_until_a_retry_has_read_it() {
    use Relation::{Continues, Level, Offline, Unknown};
    let result = |first: Relation, retry: Option<Relation>| {
        let mut known = BTreeMap::new();
        merge_comparison(&mut known, comparison(first, true), true);
        if let Some(retry) = retry {
            merge_comparison(&mut known, comparison(retry, retry == Offline), false);
        }
        known.into_values().next().map(|it| it.relation)
    };
    for retry in [None, Some(Offline), Some(Unknown)] {
        assert_eq!(result(Continues, retry), Some(Continues), "[DATA_LOSS] {retry:?}");
        assert_eq!(result(Offline, retry), retry);
    }
    assert_eq!(result(Continues, Some(Level)), Some(Level));
}

#[test]
fn replica_that_has_responded_before_it_became_eligible_is_awaited() {
    let mut partition = PartitionImage::new([1, 2].into());
    (partition.leader, partition.isr) = (PartitionImage::NO_LEADER, [].into());
    partition.rare.get_or_insert_default().elr = vec![1, 2];
    for relation in [Relation::Replaces, Relation::Skipped] {
        let other = comparison(relation, false);
        assert!(matches!(verdict(&partition, 1, true, 1, &[other], |_| false), Verdict::Unconfirmed), "[DATA_LOSS]");
    }
}

#[tokio::test(flavor = "multi_thread")]
#[allow(clippy::disallowed_methods, reason = "a test removes the mark of a clean shutdown")]
async fn startup_that_fails_after_the_registration_does_not_hide_a_crash() {
    let crash = |data: &std::path::Path| std::fs::remove_file(data.join(".kafka_cleanshutdown")).unwrap();
    let test = TestBroker::start(&[]).await.restart_after(&[], crash).await;
    let config = Config::clone(&test.broker().config());
    let (running, _dir) = test.into_parts();
    running.abandon().await;
    let running = testing::start(config).await;
    assert_eq!(running.broker.flushers()[0].dir().previous_broker_epoch(), -1, "[DATA_LOSS]");
}

#[tokio::test(flavor = "multi_thread")]
#[allow(clippy::disallowed_methods, reason = "a test removes the mark of a clean shutdown")]
async fn directory_that_was_added_in_a_failed_startup_is_no_crash() {
    let (test, _) = with_two_records().await;
    let (mut config, data) = (Config::clone(&test.broker().config()), test.data_dir());
    let (running, dir) = test.into_parts();
    running.stop().await;
    config.log_dirs.push(dir.path().join("added"));
    testing::start(config.clone()).await.stop().await;
    for (unmarked, is_crash) in [(dir.path().join("added"), false), (data, true)] {
        std::fs::remove_file(unmarked.join(".kafka_cleanshutdown")).unwrap();
        let running = testing::start(config.clone()).await;
        assert_eq!(has_crashed(&running.broker), is_crash, "{}", unmarked.display());
        running.stop().await;
    }
}
