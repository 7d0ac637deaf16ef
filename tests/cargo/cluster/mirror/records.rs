//! What a mirror copies, and what it does when the source's log is not a plain sequence of batches.

use std::sync::Arc;
use std::sync::atomic::{AtomicI32, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use bytes::Bytes;
use jackdaw_protocol::messages::FetchRequest;
use jackdaw_protocol::records::filler;
use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::transactions::{self, COMMITTED, UNVERIFIED};
use jackdaw_test_support::{Broker, requests};

use super::proxy::Proxy;
use super::scripted::{Scripted, SourceLog, TOPIC, batches_from, fetch, stored, ten};
use super::support::{Destination, create_request, options, request};

/// A broker that has copied the source up to `end`.
pub(crate) fn mirror_of(source: &Scripted, end: i64) -> Broker {
    let mirror = options().set(UNVERIFIED.0, UNVERIFIED.1).start();
    mirror.create_mirror(source.proxy.address(), TOPIC);
    mirror.wait_end(TOPIC, 0, end);
    mirror
}

fn wait_failure(mirror: &Broker, cause: &str) -> String {
    let topic = mirror.wait_state(TOPIC, "failed");
    assert_eq!(topic.cause.as_deref(), Some(cause));
    topic.reason.unwrap().to_string()
}

#[test]
fn batches_and_transactions_arrive_unchanged_and_idle_partitions_are_not_named() {
    for is_old in [false, true] {
        let (source, mirror) = (options().set(UNVERIFIED.0, UNVERIFIED.1).start(), options().start());
        let (proxy, mut client) = (Proxy::to(source.address()), source.client());
        if is_old {
            proxy.act_as_kafka_2_8();
        }
        requests::create_topic(&mut client, TOPIC, 8);
        requests::produce(&mut client, TOPIC, 0, &Batch::of(["plain", "old"]).timestamp(1234));
        for (producer, is_committed) in [(1, false), (2, true)] {
            assert_eq!(transactions::write(&mut client, TOPIC, producer, 0, "ended"), 0);
            assert_eq!(transactions::end(&mut client, TOPIC, producer, is_committed), 0);
        }
        mirror.create_mirror(proxy.address(), TOPIC);
        mirror.until("every partition to be caught up", || {
            let partitions = mirror.mirror_topic(TOPIC)?.partitions;
            (partitions.iter().filter(|partition| partition.lag_ms == 0).count() == 8).then_some(())
        });

        let named = Arc::new(AtomicUsize::new(0));
        let most = named.clone();
        assert_eq!(transactions::write(&mut client, TOPIC, 3, 0, "open"), 0);
        mirror.wait_end(TOPIC, 0, 7);
        proxy.edit::<FetchRequest>(move |request, _| {
            most.fetch_max(request.topics.iter().map(|topic| topic.partitions.len()).sum(), Ordering::SeqCst);
        });
        assert_eq!(transactions::write(&mut client, TOPIC, 3, 1, "still open"), 0);
        mirror.wait_end(TOPIC, 0, 8);
        assert_eq!(named.load(Ordering::SeqCst), 1);

        assert_eq!(batches_from(&mut mirror.client(), 0), batches_from(&mut client, 0));
        // The old batch has a segment of its own, and a response ends with its segment.
        let committed = transactions::fetch(&mut mirror.client(), 12, TOPIC, COMMITTED, 2, 1 << 20);
        assert_eq!((committed.last_stable_offset, transactions::aborted(&committed)), (6, Some(vec![(1, 2)])));
        assert_eq!(proxy.requests::<FetchRequest>()[0].0 == 12, is_old);
    }
}

#[test]
fn gaps_and_empty_batches_keep_their_offsets_through_a_crash() {
    let empty = Bytes::copy_from_slice(&filler(500, 599, 2));
    let source = Scripted::with(&[ten(40, 1), ten(300, 2), empty, ten(3_000_000, 2)]);
    let mut mirror = mirror_of(&source, 3_000_010);
    mirror.kill();
    mirror.start_again();
    source.change(|log| log.batches.push(ten(3_000_010, 2)));
    mirror.wait_end(TOPIC, 0, 3_000_020);
    assert_eq!(batches_from(&mut mirror.client(), 0), source.batches());
}

#[test]
fn a_mirror_that_the_sources_retention_has_passed_restarts_there_and_reports_the_loss() {
    let source = Scripted::with(&[ten(0, 0)]);
    let mirror = mirror_of(&source, 10);
    source.change(|log| (log.start, log.batches) = (50, vec![ten(50, 0)]));
    mirror.wait_end(TOPIC, 0, 60);
    assert_eq!(requests::list_offset(&mut mirror.client(), TOPIC, 0, -2), 50);
    mirror.until("the loss", || (mirror.mirror_topic(TOPIC)?.partitions[0].lost_offsets == 40).then_some(()));
    mirror.wait_for_log("the source deleted records before they were mirrored");
}

#[test]
fn a_new_source_leader_with_a_lower_high_watermark_truncates_nothing() {
    let source = Scripted::with(&[ten(0, 3), ten(10, 3)]);
    let mirror = mirror_of(&source, 20);
    source.change(|log| (log.leader_epoch, log.high_watermark) = (4, Some(10)));
    mirror.until("the lower high watermark", || {
        (mirror.mirror_topic(TOPIC)?.partitions[0].source_high_watermark == 10).then_some(())
    });
    assert_eq!(batches_from(&mut mirror.client(), 0), source.batches());
    source.change(|log| {
        log.high_watermark = None;
        log.batches.push(ten(20, 4));
    });
    mirror.wait_end(TOPIC, 0, 30);
    mirror.wait_state(TOPIC, "mirroring");
}

#[test]
fn a_truncated_or_corrupt_batch_is_fetched_again_and_an_old_format_fails_the_topic() {
    let source = Scripted::with(&[ten(0, 0)]);
    let mirror = mirror_of(&source, 10);
    let truncate: fn(&mut Vec<u8>) = |records| records.truncate(records.len() - 5);
    let flip: fn(&mut Vec<u8>) = |records| records[70] ^= 1;
    let move_far: fn(&mut Vec<u8>) = |records| records[4] ^= 1;
    for (damage, end) in [(truncate, 10), (flip, 30), (move_far, 50)] {
        source.change(|log| {
            log.batches.extend([ten(end, 0), ten(end + 10, 0)]);
            log.damage = Some(damage);
        });
        mirror.wait_end(TOPIC, 0, end + 20);
    }
    assert_eq!(batches_from(&mut mirror.client(), 0), source.batches());

    source.change(|log| {
        log.batches.push(ten(70, 0));
        log.damage = Some(|records| records[16] = 1);
    });
    assert!(wait_failure(&mirror, "bad_batch").contains("offset 70 in message format v1"));
}

#[test]
fn a_batch_that_stays_corrupt_fails_the_topic_after_the_batches_before_it() {
    let mut corrupt = ten(10, 0).to_vec();
    corrupt[70] ^= 1;
    let source = Scripted::with(&[ten(0, 0), corrupt.into(), ten(20, 0)]);
    let mirror = mirror_of(&source, 10);
    assert!(wait_failure(&mirror, "bad_batch").contains("offset 10 is corrupt"));
    source.change(|log| log.batches[1] = ten(10, 0));
    mirror.alter(&request("resume"));
    mirror.wait_end(TOPIC, 0, 30);
}

#[test]
fn a_compacted_topic_that_may_have_missed_a_tombstone_fails_and_rewind_copies_it_again() {
    let record = |key, offset| stored(&Batch::of(["value"]).key(key), offset, 0);
    let log = SourceLog { batches: vec![record("deleted", 0)], ..SourceLog::default() };
    let source = Scripted::start(log, &[("cleanup.policy", "compact"), ("delete.retention.ms", "1")]);
    let mirror = mirror_of(&source, 1);
    mirror.alter(&request("pause"));
    mirror.wait_state(TOPIC, "paused");
    // The tombstone at offset 1 has expired, and the record that it deleted is gone too.
    source.change(|log| log.batches = vec![record("kept", 2)]);
    mirror.alter(&request("resume"));
    assert!(wait_failure(&mirror, "tombstones_expired").contains("delete.retention.ms"));
    assert_eq!(fetch(&mut mirror.client(), 0).high_watermark, 1);

    mirror.alter(&request("rewind"));
    mirror.wait_end(TOPIC, 0, 3);
    assert_eq!(batches_from(&mut mirror.client(), 0), source.batches());
    let is_kept = |line: &str| line.contains("mirror-recreated") && line.contains("kept_in");
    assert!(mirror.said().lines().any(is_kept), "the replaced topic is not set aside");
}

#[test]
fn a_rewind_restores_a_value_that_a_diverged_record_has_replaced_in_compaction() {
    let record =
        |key, offset, epoch| stored(&Batch::of(["value"]).key(key).timestamp(1000 * (offset + 1)), offset, epoch);
    let batches = vec![record("key", 0, 0), record("key", 1, 0), record("last", 2, 0)];
    let configs = [("cleanup.policy", "compact"), ("segment.ms", "1")];
    let source = Scripted::start(SourceLog { batches, ..SourceLog::default() }, &configs);
    let mirror = options().set("log.cleaner.backoff.ms", 10).start();
    mirror.create_mirror(source.proxy.address(), TOPIC);
    mirror.wait_end(TOPIC, 0, 3);
    mirror.wait_for("compaction", || !batches_from(&mut mirror.client(), 0).contains(&source.batches()[0]));

    source.change(|log| {
        log.batches[1..].clone_from_slice(&[record("second", 1, 1), record("third", 2, 1)]);
        log.leader_epoch = 1;
    });
    mirror.until("the source's records", || {
        if mirror.mirror_topic(TOPIC)?.state.as_str() == "failed" {
            mirror.try_alter(&request("rewind"));
        }
        (batches_from(&mut mirror.client(), 0) == source.batches()).then_some(())
    });
}

#[test]
fn local_retention_begins_only_with_the_stop() {
    let old = |offset| stored(&Batch::of(["old"]).timestamp(1000 * (offset + 1)), offset, 0);
    let log = SourceLog { batches: vec![old(0), old(1), old(2)], ..SourceLog::default() };
    let source = Scripted::start(log, &[("retention.ms", "1"), ("segment.ms", "1")]);
    let mirror = options().set("log.retention.check.interval.ms", 10).set("log.initial.task.delay.ms", 0).start();
    mirror.create_mirror(source.proxy.address(), TOPIC);
    mirror.wait_end(TOPIC, 0, 3);
    // Once a later local topic has lost its records, retention has also visited the mirror.
    let mut client = mirror.client();
    requests::create_topic_with(&mut client, "local", 1, &[("retention.ms", "1")]);
    requests::produce(&mut client, "local", 0, &Batch::of(["old"]).timestamp(1000));
    mirror.wait_for("retention", || requests::list_offset(&mut client, "local", 0, -2) == 1);
    assert_eq!(batches_from(&mut client, 0), source.batches());

    mirror.alter(&request("failover"));
    mirror.wait_for("retention after the stop", || requests::list_offset(&mut client, TOPIC, 0, -2) >= 3);
}

/// A source with `count` batches of 100 KB.
fn bulky_source(count: usize) -> Broker {
    let source = options().set("write.caching", true).start();
    let (mut client, batch) = (source.client(), Batch::of([vec![b'x'; 100_000]]).bytes());
    requests::create_topic(&mut client, TOPIC, 1);
    for _ in 0..count {
        assert_eq!(requests::produce_bytes(&mut client, TOPIC, 0, batch.clone()).error_code, 0);
    }
    source
}

#[test]
fn the_throttle_limits_the_rate_and_can_be_lifted() {
    let (source, mirror) = (bulky_source(40), options().start());
    let began = Instant::now();
    mirror.alter(&create_request(source.address(), TOPIC).with_throttle_bytes_per_second(200_000));
    let copied = mirror.until("some records", || {
        Some(mirror.mirror_topic(TOPIC)?.partitions.first()?.end_offset).filter(|end| *end >= 4)
    });
    // A second's worth at once, and one batch beyond the limit.
    let allowed = 2.0 * (began.elapsed().as_secs_f64() + 1.0) + 1.0;
    assert!(copied as f64 <= allowed, "{copied} batches in {:?}", began.elapsed());
    mirror.alter(&request("alter").with_throttle_bytes_per_second(0));
    mirror.wait_end(TOPIC, 0, 40);
}

#[test]
fn responses_grow_for_a_distant_source() {
    let (source, mirror) = (bulky_source(40), options().start());
    let (proxy, largest) = (Proxy::to(source.address()), Arc::new(AtomicI32::new(0)));
    let seen = largest.clone();
    proxy.edit::<FetchRequest>(move |request, _| {
        seen.fetch_max(request.max_bytes, Ordering::SeqCst);
        std::thread::sleep(Duration::from_millis(50));
    });
    mirror.create_mirror(proxy.address(), TOPIC);
    mirror.wait_end(TOPIC, 0, 40);
    assert!(largest.load(Ordering::SeqCst) >= 2 << 20);
}

#[test]
fn responses_shrink_to_fit_the_quota_of_the_source_and_grow_again() {
    const WINDOW_BYTES: i32 = 200_000;
    let (source, mirror) = (bulky_source(40), options().start());
    let (proxy, last) = (Proxy::to(source.address()), Arc::new(AtomicI32::new(0)));
    let seen = last.clone();
    // The quota is lifted after the first response that fits it.
    proxy.edit::<FetchRequest>(move |request, response| {
        if seen.load(Ordering::SeqCst) == 0 && request.max_bytes > WINDOW_BYTES {
            (response.throttle_time_ms, response.session_id) = (1, 0);
            response.responses.clear();
        } else {
            seen.store(request.max_bytes, Ordering::SeqCst);
        }
    });
    mirror.create_mirror(proxy.address(), TOPIC);
    mirror.wait_end(TOPIC, 0, 40);
    assert!(last.load(Ordering::SeqCst) > 2 * WINDOW_BYTES);
}

#[test]
fn the_history_of_a_mirror_counts_from_its_timestamps_and_later_records_from_their_arrival() {
    let source = options().start();
    let old = Batch::of(["old"]).timestamp(1000);
    requests::create_topic(&mut source.client(), TOPIC, 1);
    requests::produce(&mut source.client(), TOPIC, 0, &old);
    let mirror = options().set("log.retention.check.interval.ms", 10).start();
    mirror.create_mirror(source.address(), TOPIC);
    mirror.wait_end(TOPIC, 0, 1);
    mirror.until("the mirror to catch up", || {
        let topic = mirror.mirror_topic(TOPIC)?;
        (topic.partitions.first()?.source_high_watermark == 1).then_some(())
    });
    requests::produce(&mut source.client(), TOPIC, 0, &old);
    mirror.wait_end(TOPIC, 0, 2);

    mirror.alter(&request("failover"));
    mirror.wait_for_log("retention deleted segments");
    assert_eq!(requests::list_offset(&mut mirror.client(), TOPIC, 0, -2), 1);
}
