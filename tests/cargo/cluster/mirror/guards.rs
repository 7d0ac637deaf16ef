//! A mirror notices a stale source leader, a log that it cannot compare, and a first copy that compaction has overtaken.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use jackdaw_protocol::messages::{FetchRequest, MetadataRequest};
use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::{Broker, requests};

use super::following::setting;
use super::proxy::Proxy;
use super::records::mirror_of;
use super::scripted::{Scripted, SourceLog, TOPIC, batches_from, stored, ten};
use super::support::{Destination, create_request, options, request};

fn produce_ten(broker: &Broker, partition: i32, value: &str) {
    requests::produce(&mut broker.client(), TOPIC, partition, &Batch::of([value; 10]));
}

/// A primary and its standby that share offsets 0 to 9 of each partition. The primary ends at 20, and the standby at 31.
fn after_failover(partitions: i32) -> (Broker, Broker) {
    let (primary, standby) = (options().start(), options().start());
    requests::create_topic(&mut primary.client(), TOPIC, partitions);
    standby.create_mirror(primary.address(), TOPIC);
    for index in 0..partitions {
        produce_ten(&primary, index, "shared");
        standby.wait_end(TOPIC, index, 10);
    }
    standby.alter(&request("failover"));
    standby.wait_state(TOPIC, "stopped");
    for index in 0..partitions {
        produce_ten(&primary, index, "only copy");
        produce_ten(&standby, index, "new");
        produce_ten(&standby, index, "newer");
    }
    (primary, standby)
}

/// The `diverged_at` of each partition after a dry run of `rewind`.
fn announced(mirror: &Broker) -> Vec<i64> {
    mirror.alter(&request("rewind").with_validate_only(true));
    mirror.mirror_topic(TOPIC).unwrap().partitions.iter().map(|partition| partition.diverged_at).collect()
}

#[test]
fn a_source_leader_that_was_replaced_is_left_although_it_returns_no_error() {
    let source = Scripted::with(&[ten(0, 0)]);
    let mirror = mirror_of(&source, 10);
    let successor = source.another_broker(&[ten(0, 0), ten(10, 1)]);
    let port = successor.address().port();
    source.proxy.edit::<MetadataRequest>(move |_, response| {
        response.brokers[0].port = port.into();
        response.topics.iter_mut().flat_map(|topic| &mut topic.partitions).for_each(|it| it.leader_epoch = 1);
    });
    mirror.wait_end(TOPIC, 0, 20);
}

#[test]
fn a_first_copy_that_outlasts_the_tombstones_fails_also_after_a_restart() {
    for restarts in [false, true] {
        let record = |key, offset| stored(&Batch::of(["value"]).key(key), offset, 0);
        let log = SourceLog { batches: vec![record("deleted", 0)], high_watermark: Some(3), ..SourceLog::default() };
        let source = Scripted::start(log, &[("cleanup.policy", "compact"), ("delete.retention.ms", "1")]);
        let mut mirror = mirror_of(&source, 1);
        if restarts {
            mirror.kill();
            mirror.start_again();
        }
        source.change(|log| log.batches = vec![record("kept", 2)]);
        assert_eq!(mirror.wait_state(TOPIC, "failed").cause.as_deref(), Some("tombstones_expired"));
        let resume = request("resume").with_topics(vec![requests::topic(TOPIC)]);
        assert!(mirror.try_alter(&resume).error_message.unwrap().contains("use `rewind`"));
    }
}

#[test]
fn a_failback_keeps_records_below_the_log_start_of_the_standby_until_the_rewind() {
    for standby_start in [15, 20, 25] {
        let (primary, standby) = after_failover(1);
        let before = batches_from(&mut primary.client(), 0);
        requests::delete_records(&mut standby.client(), TOPIC, 0, standby_start);
        primary.alter(&create_request(standby.address(), TOPIC).with_failback(true));
        assert_eq!(announced(&primary), [0], "the standby starts at {standby_start}");
        assert_eq!(batches_from(&mut primary.client(), 0), before);

        primary.alter(&request("rewind"));
        primary.wait_end(TOPIC, 0, 31);
        let [ours, theirs] = [&primary, &standby].map(|broker| batches_from(&mut broker.client(), standby_start));
        assert_eq!(ours, theirs);
    }
}

#[test]
fn a_failback_into_an_emptied_log_copies_all_records_of_the_standby() {
    let (mut primary, standby) = after_failover(1);
    requests::delete_records(&mut primary.client(), TOPIC, 0, 20);
    primary.kill();
    primary.start_again();
    primary.alter(&create_request(standby.address(), TOPIC).with_failback(true));
    primary.alter(&request("rewind"));
    primary.wait_end(TOPIC, 0, 31);
    assert_eq!(batches_from(&mut primary.client(), 0), batches_from(&mut standby.client(), 0));
}

#[test]
fn a_partition_that_is_compared_after_its_topic_has_failed_reports_its_divergence() {
    let (primary, standby) = after_failover(2);
    let (proxy, is_withheld) = (Proxy::to(standby.address()), Arc::new(AtomicBool::new(true)));
    let withholds = is_withheld.clone();
    proxy.edit::<FetchRequest>(move |_, response| {
        for topic in &mut response.responses {
            topic.partitions.retain(|it| it.partition_index == 0 || !withholds.load(Ordering::SeqCst));
        }
    });
    primary.alter(&create_request(proxy.address(), TOPIC).with_failback(true));
    primary.wait_state(TOPIC, "failed");
    is_withheld.store(false, Ordering::SeqCst);
    assert_eq!(announced(&primary), [10, 10]);
}

#[test]
fn a_rewind_deletes_only_the_offsets_that_it_has_announced() {
    let source = Scripted::with(&[ten(0, 1), ten(10, 1), ten(20, 1), ten(30, 3)]);
    let (mirror, before) = (mirror_of(&source, 40), source.batches());
    // The first response shows only that leader epoch 3 has diverged.
    source.change(|log| (log.leader_epoch, log.batches) = (4, [&before[..2], &[ten(20, 2), ten(30, 4)]].concat()));
    mirror.wait_state(TOPIC, "failed");
    assert_eq!(announced(&mirror), [20]);

    source.change(|log| (log.leader_epoch, log.batches) = (5, vec![before[0].clone(), ten(10, 5)]));
    mirror.alter(&request("rewind"));
    mirror.wait_state(TOPIC, "failed");
    assert_eq!(announced(&mirror), [10]);
    assert_eq!(batches_from(&mut mirror.client(), 0), before);
    mirror.alter(&request("rewind"));
    mirror.until("the source's records", || (batches_from(&mut mirror.client(), 0) == source.batches()).then_some(()));
}

#[test]
fn a_higher_delete_retention_counts_only_once_the_mirror_has_caught_up() {
    for (lags, restarts) in [(true, false), (true, true), (false, false)] {
        let record = |key, offset| stored(&Batch::of(["value"]).key(key), offset, 0);
        let log = SourceLog {
            batches: vec![record("deleted", 0)],
            high_watermark: lags.then_some(5),
            ..SourceLog::default()
        };
        let source = Scripted::start(log, &[("cleanup.policy", "compact"), ("delete.retention.ms", "1")]);
        let mut mirror = mirror_of(&source, 1);
        requests::alter_topic(&mut source.broker.client(), TOPIC, &[("delete.retention.ms", "3600000")]);
        mirror.until("the setting", || setting(&mirror, TOPIC, "delete.retention.ms").filter(|it| it != "1"));
        if restarts {
            mirror.kill();
            mirror.start_again();
        }
        for offset in [1, 2] {
            source.change(|log| log.batches.push(record("kept", offset)));
            mirror.wait_end(TOPIC, 0, offset + 1);
        }
        source.change(|log| log.batches = vec![record("kept", 4)]);
        if lags {
            assert_eq!(mirror.wait_state(TOPIC, "failed").cause.as_deref(), Some("tombstones_expired"));
            mirror.alter(&request("rewind"));
        }
        mirror.wait_end(TOPIC, 0, 5);
    }
}

#[test]
fn a_delete_retention_that_was_lowered_during_a_pause_counts_for_the_first_fetch() {
    let record = |key, offset| stored(&Batch::of(["value"]).key(key), offset, 0);
    let log = SourceLog { batches: vec![record("deleted", 0)], ..SourceLog::default() };
    let source = Scripted::start(log, &[("cleanup.policy", "compact")]);
    let mirror = mirror_of(&source, 1);
    mirror.alter(&request("pause"));
    mirror.wait_state(TOPIC, "paused");
    requests::alter_topic(&mut source.broker.client(), TOPIC, &[("delete.retention.ms", "1")]);
    source.change(|log| log.batches = vec![record("kept", 2)]);
    mirror.alter(&request("resume"));
    assert_eq!(mirror.wait_state(TOPIC, "failed").cause.as_deref(), Some("tombstones_expired"));
}

#[test]
fn a_gap_after_a_pause_is_passed_only_if_the_source_accounts_for_every_committed_key() {
    let value = |key| Batch::of(["value"]).key(key);
    let open = value("a").producer(7, 0, 0).transactional();
    for (first, is_kept, last, finding) in [
        (&value("a"), false, value("b"), Some("deleted the key of offset 0")),
        (&open, false, value("b"), None),
        (&open, true, value("b"), None),
        (&value("a"), false, Batch::tombstone("a"), None),
    ] {
        let log = SourceLog { batches: vec![stored(first, 0, 0)], ..SourceLog::default() };
        let source = Scripted::start(log, &[("cleanup.policy", "compact")]);
        let mirror = mirror_of(&source, 1);
        mirror.alter(&request("pause"));
        mirror.wait_state(TOPIC, "paused");
        // The source's delete.retention.ms is lowered for one run of its cleaner.
        source.change(|log| {
            log.batches.truncate(usize::from(is_kept));
            log.batches.push(stored(&last, 2, 0));
        });
        mirror.alter(&request("resume"));
        match (failure_before(&mirror, 3), finding) {
            (Some(reason), Some(finding)) => assert!(reason.contains(finding), "{reason}"),
            (reason, finding) => assert_eq!(reason.as_deref(), finding),
        }
    }
}

#[test]
fn without_the_settings_of_the_source_a_gap_that_may_hide_a_tombstone_fails_the_topic() {
    let source = Scripted::with(&[stored(&Batch::of(["value"]).key("deleted"), 0, 0)]);
    source.deny_settings();
    let mirror = options().start();
    let warning = mirror.create_mirror(source.proxy.address(), TOPIC).topics.remove(0).error_message.unwrap();
    assert!(warning.contains("DescribeConfigs"), "{warning}");
    mirror.wait_end(TOPIC, 0, 1);
    source.change(|log| log.batches = vec![ten(2, 0)]);
    assert!(failure_before(&mirror, 12).unwrap().contains("deleted the key of offset 0"));
}

/// The reason why the topic fails, or `None` once it is copied up to `end`.
pub(crate) fn failure_before(mirror: &Broker, end: i64) -> Option<String> {
    let topic = mirror.until("a failure or the end", || {
        let topic = mirror.mirror_topic(TOPIC)?;
        (topic.cause.is_some() || topic.partitions.first()?.end_offset == end).then_some(topic)
    });
    topic.cause.and(topic.reason).map(|reason| reason.to_string())
}

#[test]
fn a_mirror_resumes_after_the_source_has_compacted_values_that_it_has_and_lacks() {
    let (source, mirror) = (options().set("log.cleaner.backoff.ms", 10).start(), options().start());
    let configs = [("cleanup.policy", "compact"), ("segment.ms", "1"), ("min.cleanable.dirty.ratio", "0")];
    requests::create_topic_with(&mut source.client(), TOPIC, 1, &configs);
    let write = |key, second: i64| {
        requests::produce(&mut source.client(), TOPIC, 0, &Batch::of(["value"]).key(key).timestamp(1000 * second));
    };
    write("kept", 1);
    write("replaced", 2);
    mirror.create_mirror(source.address(), TOPIC);
    mirror.wait_end(TOPIC, 0, 2);
    mirror.alter(&request("pause"));
    mirror.wait_state(TOPIC, "paused");
    (3..=5).for_each(|second| write("replaced", second));
    source.wait_for("compaction", || requests::texts(&mut source.client(), TOPIC, 0).len() <= 3);
    mirror.alter(&request("resume"));
    assert_eq!(failure_before(&mirror, 5), None);
}

#[test]
fn without_the_settings_of_the_source_an_intact_compacted_topic_is_copied_and_promoted() {
    let record = |key, offset| stored(&Batch::of(["value"]).key(key), offset, 0);
    let source = Scripted::with(&[record("a", 0)]);
    source.deny_settings();
    let mirror = mirror_of(&source, 1);
    source.change(|log| log.batches.push(record("b", 2)));
    assert_eq!(failure_before(&mirror, 3), None);
    mirror.alter(&request("promote"));
}

#[test]
fn a_tombstone_that_expires_between_two_readings_of_the_setting_fails_the_topic() {
    let record = |key, offset| stored(&Batch::of(["value"]).key(key), offset, 0);
    let log = SourceLog { batches: vec![record("deleted", 0)], ..SourceLog::default() };
    let source = Scripted::start(log, &[("cleanup.policy", "compact")]);
    let mirror = mirror_of(&source, 1);
    source.change(|log| log.batches = vec![record("kept", 2)]);
    assert!(mirror.wait_state(TOPIC, "failed").reason.unwrap().contains("deleted the key of offset 0"));
}

#[test]
fn a_topic_has_a_warning_until_its_gaps_are_rechecked_also_after_a_pause() {
    let record = |key, offset| stored(&Batch::of(["value"]).key(key), offset, 0);
    let log = SourceLog { batches: vec![record("a", 0)], high_watermark: Some(4), ..SourceLog::default() };
    let source = Scripted::start(log, &[("cleanup.policy", "compact")]);
    let mirror = mirror_of(&source, 1);
    source.change(|log| log.batches.push(record("b", 2)));
    mirror.wait_end(TOPIC, 0, 3);
    mirror.alter(&request("pause"));
    assert!(mirror.wait_state(TOPIC, "paused").reason.unwrap().contains("missing tombstones"));
    source.change(|log| log.batches.push(record("c", 3)));
    mirror.alter(&request("resume"));
    mirror.until("the recheck", || mirror.mirror_topic(TOPIC).filter(|topic| topic.reason.is_none()));
}

#[test]
fn a_raised_base_offset_at_the_end_of_a_response_skips_no_records() {
    let batches = vec![ten(0, 0), ten(10, 0), ten(20, 0), ten(30, 0)];
    let raise: fn(&mut Vec<u8>) = |records| {
        let size = records.len() / 4;
        records.truncate(2 * size);
        records[size + 7] = 20;
    };
    let source = Scripted::start(SourceLog { batches, damage: Some(raise), ..SourceLog::default() }, &[]);
    let mirror = mirror_of(&source, 40);
    assert_eq!(batches_from(&mut mirror.client(), 0), source.batches());
}

#[test]
fn a_recheck_that_was_pending_at_a_restart_runs_once_the_topic_has_caught_up() {
    let record = |key, offset| stored(&Batch::of(["value"]).key(key), offset, 0);
    for (has_settings, is_intact) in [(false, false), (true, false), (true, true)] {
        let log = SourceLog { batches: vec![record("a", 0)], high_watermark: Some(4), ..SourceLog::default() };
        let source = Scripted::start(log, &[("cleanup.policy", "compact")]);
        if !has_settings {
            source.deny_settings();
        }
        let mut mirror = mirror_of(&source, 1);
        let is_pending = |mirror: &Broker| {
            mirror.mirror_topic(TOPIC).unwrap().reason.is_some_and(|it| it.contains("missing tombstones"))
        };
        assert!(!is_pending(&mirror));
        source.change(|log| log.batches.push(record("b", 2)));
        mirror.wait_end(TOPIC, 0, 3);
        mirror.kill();
        mirror.start_again();
        mirror.wait_end(TOPIC, 0, 3);
        assert!(is_pending(&mirror));
        source.change(|log| {
            log.batches.drain(..usize::from(!is_intact));
            log.batches.push(record("c", 3));
        });
        if is_intact {
            mirror.alter(&request("promote"));
        } else {
            assert!(mirror.wait_state(TOPIC, "failed").reason.unwrap().contains("deleted the key of offset 0"));
        }
    }
}

#[test]
fn a_promotion_waits_for_the_recheck_which_reads_the_source_only_for_a_log_with_a_gap() {
    for (second, has_gap) in [(10, false), (20, true)] {
        let log = SourceLog { batches: vec![ten(0, 0), ten(second, 0)], ..SourceLog::default() };
        let source = Scripted::start(log, &[("cleanup.policy", "compact")]);
        let mut mirror = mirror_of(&source, second + 10);
        mirror.kill();
        // A recheck cannot read this batch.
        let mut corrupt = ten(0, 0).to_vec();
        corrupt[70] ^= 1;
        source.change(|log| log.batches[0] = corrupt.into());
        mirror.start_again();
        if has_gap {
            mirror.wait_for_log("cannot compare a mirror partition with its source");
            mirror.until("the rejection", || {
                let response = mirror.try_alter(&request("promote"));
                response.topics.first()?.error_message.as_ref()?.contains("missing tombstones").then_some(())
            });
        } else {
            mirror.alter(&request("promote"));
        }
    }
}
