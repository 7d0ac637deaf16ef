//! A store that is down, slow or wrong costs traffic between the brokers, and nothing else.

use jackdaw_tiered::mock::{Fault, Op};

use super::support::{Fixture, NODES, SHARED, TOPIC, acknowledged, send};

/// Checks that each fault delays no write for good, changes no ISR, and leaves no trace once it is healed.
fn survives(fixture: &Fixture, faults: &[(Op, Fault)]) {
    let shrinks = || fixture.sum("kafka_server_replicamanager_isrshrinks_total");
    for &(op, fault) in faults {
        let errors = if op == Op::Get { "download_errors" } else { "upload_errors" };
        let before = (shrinks(), fixture.count("fallback_bytes"), fixture.count(errors));
        fixture.s3.inject(op, SHARED, fault);
        (0..3).for_each(|_| fixture.produce());
        assert!(fixture.count("fallback_bytes") > before.1 && fixture.count(errors) > before.2, "{op:?} {fault:?}");
        fixture.s3.heal();
        fixture.wait_for_pointers();
        assert_eq!(shrinks(), before.0, "{op:?} {fault:?}");
    }
    fixture.assert_replicas();
}

/// AutoMQ 3601.
#[test]
fn a_store_that_hangs_for_longer_than_a_follower_may_lag_changes_no_isr_and_is_used_again_when_it_recovers() {
    let times =
        [("diskless.fallback.ms", "3500"), ("replica.stall.time.max.ms", "2000"), ("replica.lag.time.max.ms", "2000")];
    survives(&Fixture::start(&times), &[(Op::Any, Fault::Hang), (Op::Get, Fault::Hang)]);
}

#[test]
fn followers_fetch_directly_what_the_store_rejects_loses_or_corrupts() {
    let faults = [(Op::Put, Fault::Down), (Op::Get, Fault::Missing), (Op::Get, Fault::Corrupt)];
    survives(&Fixture::start(&[("diskless.fallback.ms", "500")]), &faults);
}

/// Inkless 218.
#[test]
fn an_upload_whose_response_is_lost_is_repeated_and_read() {
    let fixture = Fixture::start(&[]);
    let (objects, direct) = (fixture.objects().len(), fixture.count("fallback_bytes"));
    fixture.s3.inject_times(Op::Put, SHARED, Fault::LoseResponse, 2);
    fixture.produce();
    assert_eq!((fixture.s3.faults_applied(), fixture.objects().len()), (2, objects + 1));
    assert_eq!(fixture.count("fallback_bytes"), direct);
    fixture.assert_replicas();
}

/// AutoMQ 3177.
#[test]
fn brokers_start_and_replicate_while_the_store_throttles_every_request() {
    let mut fixture = Fixture::start(&[("diskless.fallback.ms", "500")]);
    fixture.s3.inject(Op::Any, "", Fault::Throttle);
    fixture.cluster.kill_all(&NODES);
    NODES.into_iter().for_each(|node| fixture.cluster.launch(node));
    NODES.into_iter().for_each(|node| fixture.cluster.wait_ready(node));
    fixture.produce();
    fixture.assert_replicas();
    fixture.s3.heal();
    fixture.wait_for_pointers();
}

#[test]
fn a_frozen_follower_still_leaves_the_isr_and_returns() {
    let fixture = Fixture::start(&[("replica.stall.time.max.ms", "1200")]);
    let (leader, controller) = (fixture.leader(), fixture.cluster.controller());
    let frozen = NODES.into_iter().find(|id| ![leader, controller].contains(id)).unwrap();
    let mut client = fixture.client();
    fixture.cluster.pause(frozen);
    let id = send(&mut client, TOPIC, -1, [fixture.next()]);
    acknowledged(&mut client, id);
    fixture
        .cluster
        .wait_for("the warning", |it| it.said(leader).contains("a follower sends no requests").then_some(()));
    fixture.cluster.resume(frozen);
    fixture.wait_for_pointers();
    fixture.assert_replicas();
}
