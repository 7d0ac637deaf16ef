#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use jackdaw_protocol::records::{BatchBuilder, Codec};
use jackdaw_storage::AppendOptions;
use jackdaw_storage::Origin;

use super::*;
use crate::testing::{self, TestBroker};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn idle_producers_are_evicted_first_and_active_ones_only_from_copied_logs() {
    let test = TestBroker::start(&[]).await;
    test.create("t", 2, &[]);
    let now_ms = test.broker().clock.now_ms();
    let partitions = [0, 1].map(|index| test.broker().topics.find("t", index).unwrap());
    let write = |index: usize, ids: std::ops::Range<i64>, ago_ms: i64| {
        for id in ids {
            let mut batch = BatchBuilder::new(Codec::None).producer(id, 0, 0);
            batch.push(now_ms - ago_ms, None, Some(b"v"), &[]);
            let batch = jackdaw_protocol::records::Batch::check(batch.build()).unwrap();
            partitions[index].append(testing::from_client(&[batch]), None, now_ms - ago_ms, &mut Vec::new());
        }
    };
    let logs = [0, 1].map(|index| partitions[index].log());
    let (led, copied): (&Log, &Log) = (&logs[0], &logs[1]);

    write(0, 0..10, ACTIVE_MS);
    write(0, 10..70, ACTIVE_MS - 1);
    write(1, 0..10, 0);
    assert_eq!(enforce(&[led], &[copied], 80, now_ms, true).entries, 80, "none is idle just after startup");
    write(1, 10..15, 0);
    let usage = enforce(&[led], &[copied], 80, now_ms, false);
    assert_eq!((usage.entries, usage.capacity.free, usage.evicted_idle, usage.evicted_active), (75, 0, 10, 0));

    write(1, 15..100, 0);
    let usage = enforce(&[led], &[copied], 80, now_ms, false);
    assert_eq!((usage.entries, usage.capacity.free, usage.evicted_idle, usage.evicted_active), (80, 0, 0, 80));
    assert!((10..70).all(|id| led.producers().iter().any(|producer| producer.producer_id == id)));

    write(1, 100..200, 0);
    assert_eq!(enforce(&[led], &[copied], 80, now_ms + 1, false).capacity.free, 17, "copied logs leave a quarter");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_scan_does_not_wait_for_a_hung_append() {
    let test = TestBroker::start(&[]).await;
    test.create("t", 1, &[]);
    let (log, now_ms) = (test.broker().topics.find("t", 0).unwrap().log(), test.broker().clock.now_ms());
    let mut batch = BatchBuilder::new(Codec::None).producer(7, 0, 0);
    batch.push(now_ms, None, Some(b"v"), &[]);
    let batch = jackdaw_protocol::records::Batch::check(batch.build()).unwrap();
    let (log, mut results): (&Log, _) = (&log, Vec::new());
    // The gate runs under the append lock.
    let gate = |_: &jackdaw_protocol::records::Header<'_>, _, _| {
        assert_eq!(enforce(&[log], &[], 80, now_ms, false).capacity.free, 70);
        Ok(())
    };
    let append = jackdaw_storage::Append { batch: &batch, leader_epoch: 100, origin: Origin::Client };
    log.append(&[append], AppendOptions { gate: Some(&gate), ..AppendOptions::default() }, now_ms, &mut results);
    assert!(results[0].is_ok());
}

#[test]
fn a_principal_regains_the_reserve_when_its_producers_become_idle() {
    let producers = crate::partition::new_producers::NewProducers::default();
    let admit = || producers.admit(Some(&jackdaw_security::Principal::anonymous()), &"t".into(), 1);
    assert!((0..100).all(|_| admit()));
    let full = Capacity { free: 0, with_reserve: 10, reserved_per_log: 0, limit: 100 };
    producers.update(100, full, &[("t", 100)].into());
    assert!(!admit());
    producers.update(100, full, &[("t", 2), ("other", 98)].into());
    assert_eq!((0..10).filter(|_| admit()).count(), 4);
}
