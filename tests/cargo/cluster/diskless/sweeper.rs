//! Shared objects are deleted by their age.

use jackdaw_test_support::requests;
use jackdaw_tiered::mock::{Fault, Op};

use super::support::{Fixture, SHARED, TOPIC, acknowledged, send};

const SHORT_GRACE: (&str, &str) = ("remote.log.sweep.grace.ms", "2000");

fn wait_for_objects(fixture: &Fixture, keys: &[String]) {
    fixture.cluster.wait_for("the sweeper", |_| (fixture.objects() == keys).then_some(()));
}

/// Redpanda 31110, 31345 and 30200.
#[test]
fn an_upload_that_ends_after_a_sweep_is_read_and_is_swept_although_no_topic_is_left() {
    let fixture = Fixture::start(&[SHORT_GRACE]);
    let mut client = fixture.client();
    fixture.s3.inject(Op::Put, SHARED, Fault::Hang);
    let late = send(&mut client, TOPIC, -1, [fixture.next()]);
    wait_for_objects(&fixture, &[]);
    fixture.s3.heal();
    acknowledged(&mut client, late);
    assert_eq!((fixture.objects().len(), fixture.count("download_errors")), (1, 0));
    fixture.assert_replicas();

    let uploaded = fixture.count("uploaded_objects");
    requests::delete_topic(&mut client, TOPIC);
    wait_for_objects(&fixture, &[]);
    assert_eq!(fixture.count("uploaded_objects"), uploaded, "an idle broker uploads nothing");
}

#[test]
fn an_undeleted_topic_needs_none_of_its_objects_and_uses_the_store_again() {
    let fixture = Fixture::start(&[SHORT_GRACE]);
    requests::delete_topic(&mut fixture.client(), TOPIC);
    wait_for_objects(&fixture, &[]);
    fixture.cluster.jackdaw(&["topic", "undelete", TOPIC]);
    fixture.wait_for_pointers();
    fixture.assert_replicas();
}

/// Inkless 715.
#[test]
fn a_throttled_deletion_delays_no_other_and_is_retried() {
    let fixture = Fixture::start(&[SHORT_GRACE, ("remote.log.storage.request.timeout.ms", "1000")]);
    let mut kept = vec![fixture.objects().remove(0)];
    fixture.s3.inject(Op::Delete, &kept[0], Fault::Throttle);
    kept.push(format!("{}.not-ours", kept[0]));
    fixture.s3.set_object(&kept[1], Some("text".into()));
    (0..10).for_each(|_| fixture.produce());
    wait_for_objects(&fixture, &kept);
    fixture.cluster.wait_for("the error", |_| (fixture.count("sweep_errors") > 0).then_some(()));
    fixture.s3.heal();
    wait_for_objects(&fixture, &kept[1..]);
}
