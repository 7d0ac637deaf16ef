//! A gap in the source's offsets neither exposes aborted records nor skips any.

use bytes::Bytes;
use jackdaw_protocol::messages::{DescribeMirrorsRequest, TransactionalId};
use jackdaw_protocol::records::{EndTransactionMarker, Header};
use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::transactions::{self, COMMITTED, UNVERIFIED};
use jackdaw_test_support::{Broker, ClusterOptions, requests};

use super::following::setting;
use super::guards::failure_before;
use super::records::mirror_of;
use super::scripted::{Scripted, SourceLog, TOPIC, batches_from, fetch, stored, ten};
use super::support::{Destination, create_request, options, request};

const PRODUCER: i64 = 7;

fn record(key: &str, epoch: i16, offset: i64) -> Bytes {
    stored(&Batch::of(["value"]).key(key).producer(PRODUCER, epoch, 0).transactional(), offset, 0)
}

fn plain(key: &str, offset: i64) -> Bytes {
    stored(&Batch::of(["value"]).key(key), offset, 0)
}

fn commit(producer_epoch: i16, offset: i64) -> Bytes {
    commit_of(PRODUCER, producer_epoch, offset)
}

fn commit_of(producer_id: i64, producer_epoch: i16, offset: i64) -> Bytes {
    marker(true, producer_id, producer_epoch, offset)
}

fn marker(committed: bool, producer_id: i64, producer_epoch: i16, offset: i64) -> Bytes {
    let marker = EndTransactionMarker { committed, producer_id, producer_epoch, coordinator_epoch: 0 };
    let mut bytes = marker.to_batch(0).to_vec();
    bytes[..8].copy_from_slice(&offset.to_be_bytes());
    bytes[12..16].fill(0);
    bytes.into()
}

/// The header that a cleaner leaves of a batch.
fn emptied(batch: &[u8]) -> Bytes {
    Bytes::copy_from_slice(&Header::parse(batch).unwrap().emptied())
}

fn compacted(batches: Vec<Bytes>) -> Scripted {
    Scripted::start(SourceLog { batches, ..SourceLog::default() }, &[("cleanup.policy", "compact")])
}

/// The last stable offset, and the first offsets of the aborted transactions that a consumer gets from `offset` on.
fn decided(mirror: &Broker, offset: i64) -> (i64, Vec<i64>) {
    let data = transactions::fetch(&mut mirror.client(), 12, TOPIC, COMMITTED, offset, 1 << 20);
    (data.last_stable_offset, transactions::aborted(&data).into_iter().flatten().map(|(_, first)| first).collect())
}

#[test]
fn a_transaction_whose_abort_marker_has_expired_stays_aborted() {
    for after_compaction in [
        vec![record("a", 0, 2), commit(0, 3)],
        vec![record("a", 1, 2), commit(2, 3)],
        vec![emptied(&commit(0, 1)), record("a", 0, 2), commit(0, 3)],
        vec![plain("b", 3)],
    ] {
        let source = compacted(vec![record("a", 0, 0)]);
        let mut mirror = mirror_of(&source, 1);
        source.change(|log| log.batches = after_compaction);
        assert_eq!(failure_before(&mirror, 4), None);
        assert_eq!(decided(&mirror, 0), (4, vec![0]));
        mirror.kill();
        mirror.start_again();
        mirror.wait_end(TOPIC, 0, 4);
        assert_eq!([0, 3].map(|offset| decided(&mirror, offset)), [(4, vec![0]), (4, vec![])]);
    }
}

#[test]
fn without_the_settings_of_the_source_a_transaction_is_committed_across_a_gap() {
    let copied = vec![record("a", 0, 0), plain("b", 1), record("c", 0, 2)];
    // The search for the transaction needs a second fetch.
    let source = compacted(copied.clone());
    source.deny_settings();
    let mirror = mirror_of(&source, 3);
    let rest = [record("a", 0, 4), commit(0, 5)];
    source.change(|log| (log.batches, log.second_segment) = ([&copied[1..], &rest[..]].concat(), Some(1)));
    assert_eq!(failure_before(&mirror, 6), None);
    assert_eq!(batches_from(&mut mirror.client(), 0), [&copied[..], &rest[..]].concat());
    assert_eq!(decided(&mirror, 0), (6, vec![]));
    mirror.alter(&request("promote"));
}

#[test]
fn more_replaced_transactions_than_a_gap_has_offsets_do_not_fail_the_topic() {
    let other = stored(&Batch::of(["value"]).key("a").producer(8, 0, 0).transactional(), 1, 0);
    let source = compacted(vec![record("a", 0, 0), other]);
    let mirror = mirror_of(&source, 2);
    source.change(|log| log.batches = vec![commit(0, 3), commit_of(8, 0, 4), plain("a", 5)]);
    assert_eq!(failure_before(&mirror, 6), None);
    assert_eq!(decided(&mirror, 0), (6, vec![0, 1]));
}

#[test]
fn a_commit_marker_is_confirmed_after_a_restart_that_follows_a_gap() {
    let source = compacted(vec![record("a", 0, 0), plain("b", 2)]);
    let mut mirror = mirror_of(&source, 3);
    mirror.kill();
    source.change(|log| log.batches = vec![plain("b", 2), commit(0, 3)]);
    mirror.start_again();
    mirror.wait_end(TOPIC, 0, 4);
    assert_eq!(decided(&mirror, 0), (4, vec![0]));
}

/// A mirror whose log ends after a gap with an open transaction, as a partial append leaves it. It restarts when the
/// source's next leader has `replica`.
fn restarted_after_gap(replica: Vec<Bytes>) -> (Scripted, Broker) {
    let source = compacted(vec![record("a", 0, 0), plain("b", 2)]);
    let mut mirror = mirror_of(&source, 3);
    mirror.kill();
    source.change(|log| (log.leader_epoch, log.batches) = (1, replica));
    mirror.start_again();
    (source, mirror)
}

#[test]
fn a_transaction_whose_marker_was_in_a_passed_gap_is_not_committed_with_the_next_one() {
    let aborted = vec![record("a", 0, 0), marker(false, PRODUCER, 0, 1)];
    for (kept, finding) in [(aborted, "marker for it at offset 1"), (vec![], "has removed the records")] {
        let (_source, mirror) =
            restarted_after_gap([kept, vec![plain("b", 2), record("a", 0, 3), commit(0, 4)]].concat());
        let reason = failure_before(&mirror, 5);
        assert_eq!(decided(&mirror, 0), (0, vec![]));
        assert!(reason.unwrap().contains(finding));
        mirror.alter(&request("rewind"));
        mirror.wait_end(TOPIC, 0, 5);
    }
}

#[test]
fn a_transaction_that_is_open_across_a_gap_in_both_logs_is_committed_after_a_restart() {
    let (_source, mirror) = restarted_after_gap(vec![record("a", 0, 0), plain("b", 1), plain("b", 2), commit(0, 3)]);
    assert_eq!(failure_before(&mirror, 4), None);
    assert_eq!(decided(&mirror, 0), (4, vec![]));
}

#[test]
fn a_failback_fails_if_it_leaves_a_transaction_open_that_the_standby_never_had() {
    for is_id_reused in [true, false] {
        let start = || options().set(UNVERIFIED.0, UNVERIFIED.1).start();
        let (primary, standby) = (start(), start());
        requests::create_topic_with(&mut primary.client(), TOPIC, 1, &[("cleanup.policy", "compact")]);
        let produce = |broker: &Broker, batch: &Batch| {
            let request = requests::produce_request(TOPIC, 0, -1, batch.bytes());
            let request = request.with_transactional_id(Some(TransactionalId(requests::text("id"))));
            assert_eq!(broker.client().call(11, &request).responses[0].partition_responses[0].error_code, 0);
        };
        let transactional = Batch::of(["value"]).key("a").producer(PRODUCER, 0, 0).transactional();
        produce(&primary, &transactional);
        produce(&primary, &Batch::of(["value"]).key("b"));
        // The standby copies a replica whose cleaner has removed the transaction.
        let cleaned = Scripted::replica_of(&primary, &batches_from(&mut primary.client(), 1));
        standby.create_mirror(cleaned.address(), TOPIC);
        standby.wait_end(TOPIC, 0, 2);
        standby.alter(&request("failover"));
        standby.wait_state(TOPIC, "stopped");
        if is_id_reused {
            produce(&standby, &transactional);
        }
        let end = 3 + i64::from(is_id_reused);
        primary.alter(&create_request(standby.address(), TOPIC).with_failback(true));
        assert!(failure_before(&primary, end).unwrap().contains("transaction at offset 0"));
        primary.alter(&request("rewind"));
        primary.wait_end(TOPIC, 0, end);
        assert_eq!(decided(&primary, 0), (3, vec![]));
    }
}

#[test]
fn a_recheck_survives_a_restart_after_the_topic_is_no_longer_compacted() {
    let source = compacted(vec![plain("a", 0)]);
    let mut mirror = mirror_of(&source, 1);
    source.change(|log| (log.batches, log.high_watermark) = (vec![plain("b", 2)], Some(4)));
    mirror.wait_end(TOPIC, 0, 3);
    requests::alter_topic(&mut source.broker.client(), TOPIC, &[("cleanup.policy", "delete")]);
    mirror.until("the setting", || setting(&mirror, TOPIC, "cleanup.policy").filter(|it| it == "delete"));
    mirror.kill();
    source.change(|log| log.batches.push(plain("c", 3)));
    mirror.start_again();
    assert!(recheck_failure(&mirror, 4).unwrap().contains("deleted the key of offset 0"));
}

#[test]
fn the_offsets_of_a_gap_are_reported_as_lost_unless_the_topic_is_compacted() {
    for (policy, expected) in [("delete", [5, 15, 17]), ("compact", [0; 3])] {
        let source = Scripted::start(SourceLog::default(), &[("cleanup.policy", policy)]);
        let mut mirror = mirror_of(&source, 0);
        for (offset, lost) in [5, 25, 37].into_iter().zip(expected) {
            if offset == 37 {
                mirror.kill();
                mirror.start_again();
            }
            source.change(|log| log.batches.push(ten(offset, 0)));
            mirror.wait_end(TOPIC, 0, offset + 10);
            assert_eq!(mirror.mirror_topic(TOPIC).unwrap().partitions[0].lost_offsets, lost);
        }
    }
}

#[test]
fn lost_offsets_are_reported_although_their_leader_crashes_during_a_controller_outage() {
    for (start, batches) in [(50, vec![ten(50, 0)]), (0, vec![ten(0, 0), ten(50, 0)])] {
        let source = Scripted::with(&[ten(0, 0)]);
        let options = ClusterOptions::nodes(1).and_brokers(1).set("default.replication.factor", 1);
        let mut cluster = options.set("min.insync.replicas", 1).start();
        cluster.start_node(2);
        cluster.create_mirror(source.proxy.address(), TOPIC);
        cluster.wait_end(TOPIC, 0, 10);
        cluster.jackdaw(&["topic", "reassign", TOPIC, "--replicas", "2", "--yes"]);
        cluster.wait_isr(TOPIC, 0, &[2]);
        cluster.until("the new leader", || {
            let described = cluster.client(2).call(0, &DescribeMirrorsRequest::default());
            described.mirrors[0].topics[0].partitions.first().map(drop)
        });
        cluster.kill(1);
        source.change(|log| (log.start, log.batches) = (start, batches));
        cluster.until("the leader to reach the missing offsets", || {
            let is_waiting = cluster.said(2).contains("waiting for the controller to store");
            (is_waiting || fetch(&mut cluster.client(2), 50).high_watermark == 60).then_some(())
        });
        cluster.kill(2);
        cluster.launch(1);
        cluster.start_node(2);
        cluster.wait_ready(1);
        cluster.wait_end(TOPIC, 0, 60);
        assert_eq!(cluster.mirror_topic(TOPIC).unwrap().partitions[0].lost_offsets, 40);
    }
}

#[test]
fn a_hanging_transaction_stays_open_under_the_next_leader() {
    let source = options().set(UNVERIFIED.0, UNVERIFIED.1).start();
    requests::create_topic_with(&mut source.client(), TOPIC, 1, &[("cleanup.policy", "compact")]);
    let hanging = requests::produce_request(TOPIC, 0, -1, record("a", 0, 0));
    source.client().call(11, &hanging.with_transactional_id(Some(TransactionalId(requests::text("id")))));
    let produce = |count| requests::produce(&mut source.client(), TOPIC, 0, &Batch::of(vec!["v"; count]).key("b"));
    produce(10_000);
    let mut cluster = ClusterOptions::nodes(3).set("default.replication.factor", 3).start();
    cluster.create_mirror(source.address(), TOPIC);
    cluster.wait_end(TOPIC, 0, 10_001);
    cluster.wait_isr(TOPIC, 0, &[1, 2, 3]);
    let first = cluster.leader(TOPIC, 0);
    cluster.stop(first);
    let next = cluster.wait_leader(TOPIC, 0, |id| id != first);
    produce(1);
    cluster.wait_end(TOPIC, 0, 10_002);
    assert_eq!(fetch(&mut cluster.client(next), 0).last_stable_offset, 0);
}

#[test]
fn a_missed_tombstone_is_found_although_the_next_leader_of_the_source_still_has_it() {
    for has_value in [false, true] {
        let source = compacted(vec![plain("a", 0)]);
        let mirror = mirror_of(&source, 1);
        source.change(|log| (log.batches, log.high_watermark) = (vec![plain("b", 2)], Some(4)));
        mirror.wait_end(TOPIC, 0, 3);
        let replica = [plain("a", 0), stored(&Batch::tombstone("a"), 1, 0), plain("b", 2), plain("c", 3)];
        source.change(|log| (log.leader_epoch, log.batches) = (1, replica[usize::from(!has_value)..].to_vec()));
        assert!(recheck_failure(&mirror, 4).unwrap().contains("deleted the key of offset 0"));
    }
}

#[test]
fn a_value_in_a_gap_is_reported_once_the_source_has_lost_its_replacement() {
    let source = compacted(vec![plain("b", 1), plain("a", 2)]);
    let mirror = mirror_of(&source, 3);
    let replica = vec![plain("a", 0), plain("b", 1), ten(2, 1)];
    source.change(|log| (log.leader_epoch, log.batches) = (1, replica));
    mirror.wait_state(TOPIC, "failed");
    mirror.alter(&request("rewind"));
    mirror.wait_end(TOPIC, 0, 12);
    assert!(recheck_failure(&mirror, 12).unwrap().contains("current value at offset 0"));
}

/// The reason why the topic fails, or `None` once it is copied up to `end` and has no warning.
fn recheck_failure(mirror: &Broker, end: i64) -> Option<String> {
    mirror.until("the recheck", || {
        let topic = mirror.mirror_topic(TOPIC)?;
        let is_done = topic.cause.is_some() || (topic.reason.is_none() && topic.partitions.first()?.end_offset == end);
        is_done.then_some(topic.reason.map(|reason| reason.to_string()))
    })
}

#[test]
fn a_base_offset_that_is_raised_in_a_response_of_one_batch_skips_no_records() {
    let source = Scripted::with(&[ten(0, 0)]);
    let mirror = mirror_of(&source, 10);
    // The first gap is only appended after a comparison, and so fetched twice.
    source.change(|log| log.batches.push(ten(20, 0)));
    mirror.wait_end(TOPIC, 0, 30);
    mirror.until("the recheck", || mirror.mirror_topic(TOPIC).filter(|topic| topic.reason.is_none()));
    source.change(|log| {
        log.batches.extend([ten(30, 0), ten(40, 0), ten(50, 0)]);
        log.damage = Some(|records| {
            records.truncate(records.len() / 3);
            records[7] = 40;
        });
    });
    mirror.wait_end(TOPIC, 0, 60);
    assert_eq!(batches_from(&mut mirror.client(), 0), source.batches());
}

/// The batch of offset 2 is the last of its segment, and is stored with another base offset.
fn assert_fails_with_base_offset(wrong: i64) {
    let batch = |(index, offset): (usize, i64)| stored(&Batch::of([index.to_string()]), offset, 0);
    let batches: Vec<Bytes> = [0, 1, wrong, 3, 4, 5].into_iter().enumerate().map(batch).collect();
    let source = Scripted::with(&batches[..2]);
    let mirror = mirror_of(&source, 2);
    source.change(|log| (log.batches, log.second_segment) = (batches.clone(), Some(3)));
    let reason = failure_before(&mirror, 6).unwrap();
    assert!(reason.contains("offset 2 is corrupt"), "{reason}");
    assert_eq!(batches_from(&mut mirror.client(), 0), batches[..2]);
}

#[test]
fn a_stored_base_offset_that_is_too_high_fails_the_topic() {
    assert_fails_with_base_offset(4);
}

#[test]
fn a_stored_base_offset_that_is_too_low_fails_the_topic() {
    assert_fails_with_base_offset(0);
}
