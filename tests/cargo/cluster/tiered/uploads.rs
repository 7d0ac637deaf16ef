//! The leader's uploads, retention over both tiers, DeleteRecords, and the settings that disable tiering.

use jackdaw_protocol::messages::{DescribeTieringRequest, FindCoordinatorRequest};
use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::producer::{Producer, Protocol};
use jackdaw_test_support::scrape::{LISTENER, Scrape};
use jackdaw_test_support::{Broker, Client, Medium, Options, requests, segments, transactions};
use jackdaw_tiered::mock::{Fault, MockS3, Op};

use super::support::*;

const TOPIC: i8 = 2;
const BROKER: i8 = 4;
const SET: i8 = 0;
const INVALID_CONFIG: i16 = 40;

/// A broker that tiers to the mock, and gives up on a request quickly.
fn broker_of(s3: &MockS3) -> Broker {
    let options =
        with_store(Options::new(), s3).set("remote.log.storage.request.timeout.ms", 500).set(LISTENER.0, LISTENER.1);
    QUICK.iter().fold(options, |options, (key, value)| options.set(key, value)).start()
}

fn metric(broker: &Broker, prefix: &str) -> usize {
    Scrape::of(&broker.said()).all(prefix).iter().sum::<f64>() as usize
}

fn wait_for_failures(broker: &Broker, more: usize) {
    let failures = || metric(broker, "jackdaw_tiered_upload_errors_total");
    let wanted = failures() + more;
    broker.wait_for("uploads to fail", || failures() >= wanted);
}

fn segment_objects(s3: &MockS3) -> usize {
    s3.keys().iter().filter(|key| key.ends_with(".segment")).count()
}

fn log_start(client: &mut Client) -> i64 {
    listed(client, "t", 0, EARLIEST).offset
}

fn tiered_end(client: &mut Client) -> i64 {
    listed(client, "t", 0, LATEST_TIERED).offset + 1
}

fn wait_log_start(client: &mut Client, offset: i64) -> i64 {
    until(&format!("the log start offset to reach {offset}"), || Some(log_start(client)).filter(|it| *it >= offset))
}

/// The size of that many records of the known history.
fn bytes_of(records: usize) -> String {
    (record(0).bytes().len() * records).to_string()
}

#[test]
fn a_failed_upload_is_never_passed_and_its_segment_stays_on_the_disk() {
    let s3 = MockS3::start().unwrap();
    let broker = broker_of(&s3);
    let mut client = broker.client();
    tiered_topic(&mut client, "t", 30);
    s3.inject(Op::Put, ".segment", Fault::Down);
    fill(&mut client, "t", 0, 30..80);
    broker.wait_for_log("cannot upload to tiered storage");
    let end = tiered_end(&mut client);
    assert!(end <= 30 && listed(&mut client, "t", 0, EARLIEST_LOCAL).offset <= end, "{end}");
    assert!(metric(&broker, "jackdaw_tiered_upload_lag_bytes") > 0);

    s3.heal();
    s3.inject_times(Op::Put, "topics/", Fault::LoseResponse, 2);
    wait_local_start(&mut client, "t", 0, 65);
    assert_history(&mut client, "t", 0, 0..80);
    broker.wait_for("the lag to end", || metric(&broker, "jackdaw_tiered_upload_lag_bytes") == 0);
}

#[test]
fn uploads_continue_at_the_log_start_after_the_next_records_to_upload_were_deleted() {
    let s3 = MockS3::start().unwrap();
    let broker = broker_of(&s3);
    let mut client = broker.client();
    tiered_topic(&mut client, "t", 30);
    s3.inject(Op::Any, "", Fault::Down);
    fill(&mut client, "t", 0, 30..90);
    requests::delete_records(&mut client, "t", 0, 53);
    s3.heal();
    wait_local_start(&mut client, "t", 0, 75);
    assert_eq!(log_start(&mut client), 53);
    assert_history(&mut client, "t", 0, 53..90);
}

#[test]
fn objects_of_failed_uploads_do_not_count_towards_retention() {
    let s3 = MockS3::start().unwrap();
    let broker = broker_of(&s3);
    let mut client = broker.client();
    tiered_topic(&mut client, "t", 30);
    requests::alter_topic(&mut client, "t", &[("retention.bytes", &bytes_of(70))]);
    let committed = segment_objects(&s3);
    s3.inject(Op::Put, ".segment", Fault::LoseResponse);
    fill(&mut client, "t", 0, 30..60);
    broker.wait_for("copies of one segment", || segment_objects(&s3) >= committed + 3);
    s3.heal();
    wait_local_start(&mut client, "t", 0, 45);
    assert_eq!(log_start(&mut client), 0);

    fill(&mut client, "t", 0, 60..120);
    let start = wait_log_start(&mut client, 35);
    assert!(start <= 50, "{start}");
    assert_history(&mut client, "t", 0, 50..120);
}

#[test]
fn segments_are_not_uploaded_again_while_their_manifest_fails() {
    let s3 = MockS3::start().unwrap();
    let broker = broker_of(&s3);
    let mut client = broker.client();
    s3.inject(Op::Put, ".manifest", Fault::Down);
    requests::create_topic_with(&mut client, "t", 1, TIERED);
    fill(&mut client, "t", 0, 0..15);
    broker.wait_for("a manifest", || s3.faults_applied() > 0);
    let uploaded = segment_objects(&s3);
    wait_for_failures(&broker, 2);
    assert_eq!(segment_objects(&s3), uploaded);
    s3.heal();
    wait_local_start(&mut client, "t", 0, 1);
    assert_history(&mut client, "t", 0, 0..15);
}

#[test]
fn records_that_are_not_uploaded_outlive_their_retention() {
    let s3 = MockS3::start().unwrap();
    let broker = broker_of(&s3);
    let mut client = broker.client();
    s3.inject(Op::Put, ".segment", Fault::Down);
    requests::create_topic_with(&mut client, "t", 1, &[TIERED[0], TIERED[1], ("retention.ms", "1")]);
    fill(&mut client, "t", 0, 0..30);
    broker.wait_for("an upload", || s3.faults_applied() > 0);
    wait_for_failures(&broker, 1);
    assert_history(&mut client, "t", 0, 0..30);
    s3.heal();
    assert_eq!(wait_log_start(&mut client, 30), 30);
}

#[test]
fn a_hold_keeps_tiered_records_and_other_groups_are_warned_of_their_loss() {
    let bucket = Bucket::new();
    let broker = bucket.broker().set("offsets.topic.num.partitions", 1).start();
    let mut client = broker.client();
    tiered_topic(&mut client, "t", 60);
    for (group, offset) in [("held", 35), ("slow", 2)] {
        requests::coordinator(&mut client, group);
        assert_eq!(requests::commit(&mut client, group, "t", offset, ""), 0);
    }
    assert!(!broker.said().contains("had not consumed"), "{}", broker.said());
    let forever = i64::MAX.to_string();
    let settings = [("retention.ms", "1000"), ("retention.hold.groups", "held"), ("retention.hold.max.ms", &forever)];
    requests::alter_topic(&mut client, "t", &settings);
    broker.wait_for_log("retention deleted records that the group had not consumed");
    broker.wait_for_log("they are held for it");
    let start = wait_log_start(&mut client, 21);
    assert!(start <= 35, "{start}");
    assert_history(&mut client, "t", 0, 35..60);
    assert_eq!(requests::commit(&mut client, "held", "t", 60, ""), 0);
    wait_log_start(&mut client, 45);
}

#[test]
fn a_commit_marker_that_is_only_in_the_store_holds_nothing() {
    let bucket = Bucket::new();
    let broker = bucket.broker().set("offsets.topic.num.partitions", 1).start();
    let mut client = broker.client();
    requests::create_topic_with(&mut client, "t", 1, TIERED);
    let mut producer = Producer::begin(&mut client, "writer", Protocol::New, 60_000);
    assert_eq!((producer.write(&mut client, "t", "only"), producer.end(&mut client, true)), (0, 0));
    broker.wait_for("the marker", || requests::list_offset(&mut client, "t", 0, -1) == 2);
    requests::coordinator(&mut client, "held");
    assert_eq!(requests::commit(&mut client, "held", "t", 1, ""), 0);
    requests::alter_topic(&mut client, "t", &[("local.retention.ms", "1")]);
    wait_local_start(&mut client, "t", 0, 2);
    requests::alter_topic(&mut client, "t", &[("retention.ms", "1"), ("retention.hold.groups", "held")]);
    assert_eq!(wait_log_start(&mut client, 2), 2);
}

#[test]
fn objects_of_successive_leaders_do_not_overlap_and_all_expire() {
    let bucket = Bucket::new();
    let mut cluster = bucket.cluster(3).set(LISTENER.0, LISTENER.1).start();
    cluster.create_topic("t", 1, 3, TIERED);
    let first = cluster.wait_leader("t", 0, |_| true);
    fill(&mut cluster.client(first), "t", 0, 0..35);
    wait_tiered(&mut cluster.client(first), "t", 0, 20);
    requests::delete_records(&mut cluster.client(first), "t", 0, 5);
    cluster.stop(first);

    let second = cluster.wait_leader("t", 0, |leader| leader != first);
    (35..70).for_each(|offset| assert_eq!(cluster.produce("t", 0, &record(offset)), offset));
    let mut client = cluster.client(second);
    wait_local_start(&mut client, "t", 0, 55);
    assert_eq!(log_start(&mut client), 5);
    assert_history(&mut client, "t", 0, 5..70);

    let remote_bytes = || Scrape::of(&cluster.said(second)).all("jackdaw_tiered_remote_bytes").iter().sum::<f64>();
    assert!(remote_bytes() > 0.0);
    requests::alter_topic(&mut client, "t", &[("retention.ms", "1")]);
    assert_eq!(wait_log_start(&mut client, 70), 70);
    until("the remote size to be zero", || (remote_bytes() < 1.0).then_some(()));
}

#[test]
fn the_copy_quota_delays_uploads_until_it_is_raised() {
    const QUOTA: &str = "remote.log.manager.copy.max.bytes.per.second";
    let bucket = Bucket::new();
    let broker = bucket.broker().set(QUOTA, 1).set(LISTENER.0, LISTENER.1).start();
    let mut client = broker.client();
    requests::create_topic_with(&mut client, "t", 1, TIERED);
    fill(&mut client, "t", 0, 0..60);
    wait_local_start(&mut client, "t", 0, 1);
    broker.wait_for("a lag", || metric(&broker, "jackdaw_tiered_upload_lag_bytes") > 5000);
    assert_eq!(metric(&broker, "jackdaw_tiered_uploaded_segments_total"), 1);
    assert_eq!(requests::alter(&mut client, &requests::alter_request(BROKER, "", QUOTA, SET, Some("9000000"))).0, 0);
    wait_local_start(&mut client, "t", 0, 45);
}

#[test]
fn with_copying_disabled_both_tiers_stay_readable_and_expire() {
    let bucket = Bucket::new();
    let broker = bucket.broker().start();
    let mut client = broker.client();
    tiered_topic(&mut client, "t", 30);
    requests::alter_topic(&mut client, "t", &[("remote.log.copy.disable", "true"), ("local.retention.bytes", "-2")]);
    fill(&mut client, "t", 0, 30..90);
    assert_history(&mut client, "t", 0, 0..90);
    assert!(tiered_end(&mut client) <= 30);
    requests::alter_topic(&mut client, "t", &[("retention.bytes", &bytes_of(20))]);
    assert!(wait_log_start(&mut client, 55) <= 70);
    assert_history(&mut client, "t", 0, 70..90);
}

#[test]
fn disabling_needs_consent_drops_the_remote_part_and_can_be_undone() {
    let bucket = Bucket::new();
    let broker = bucket.broker().start();
    let mut client = broker.client();
    let local_start = tiered_topic(&mut client, "t", 40);
    let disable = requests::alter_request(TOPIC, "t", "remote.storage.enable", SET, Some("false"));
    let (code, message) = requests::alter(&mut client, &disable);
    assert!(code == INVALID_CONFIG && message.contains("remote.log.delete.on.disable=true"), "{code}: {message}");
    assert_history(&mut client, "t", 0, 0..40);

    requests::alter_topic(&mut client, "t", &[("remote.log.delete.on.disable", "true")]);
    assert_eq!(requests::alter(&mut client, &disable).0, 0);
    wait_log_start(&mut client, local_start);
    requests::alter_topic(&mut client, "t", &[("remote.storage.enable", "true")]);
    fill(&mut client, "t", 0, 40..80);
    wait_local_start(&mut client, "t", 0, 65);
    let start = log_start(&mut client);
    assert!(start <= 40, "{start}");
    assert_history(&mut client, "t", 0, start..80);
}

#[test]
fn a_broker_without_the_url_keeps_the_records_of_a_tiered_topic_and_logs_the_fix() {
    let bucket = Bucket::new();
    let mut broker = bucket.broker().start();
    requests::create_topic_with(&mut broker.client(), "t", 1, TIERED);
    broker.stop();
    broker.start_again_with(Options::new().set("log.retention.check.interval.ms", 20));
    let mut client = broker.client();
    until("the leader", || (listed(&mut client, "t", 0, -1).error_code == 0).then_some(()));
    fill(&mut client, "t", 0, 0..40);
    broker.wait_for_log("set remote.log.storage.url, and restart the broker");
    assert_history(&mut client, "t", 0, 0..40);
}

#[test]
fn segments_that_a_returning_mount_hides_are_uploaded_again() {
    let (bucket, unmounted) = (Bucket::new(), Bucket::new());
    let broker = bucket.broker().start();
    let mut client = broker.client();
    tiered_topic(&mut client, "t", 30);
    let (mount, aside) = (bucket.cluster_dir(), unmounted.path().join("cluster"));
    std::fs::rename(&mount, &aside).unwrap();
    fill(&mut client, "t", 0, 30..60);
    broker.wait_for_log("check that the store's directory is mounted");
    until("the mount to return", || {
        // A retry may create the directory again in between.
        let _ = std::fs::remove_dir_all(&mount);
        std::fs::rename(&aside, &mount).ok()
    });
    wait_local_start(&mut client, "t", 0, 45);
    assert_history(&mut client, "t", 0, 0..60);
}

#[test]
fn segments_that_vanish_during_the_rebuild_of_a_manifest_are_uploaded_again() {
    let s3 = MockS3::start().unwrap();
    let mut broker = broker_of(&s3);
    tiered_topic(&mut broker.client(), "t", 30);
    broker.stop();
    let old_keys = s3.keys();
    old_keys.iter().filter(|key| key.ends_with(".manifest")).for_each(|key| s3.set_object(key, None));
    s3.inject(Op::List, "topics/", Fault::Hang);
    broker.start_again();
    let mut client = broker.client();
    until("the leader", || (listed(&mut client, "t", 0, -1).error_code == 0).then_some(()));
    fill(&mut client, "t", 0, 30..60);
    broker.wait_for_log("cannot upload to tiered storage");
    let listings = s3.faults_applied();
    until("the rebuild to list the objects", || (s3.faults_applied() > listings).then_some(()));
    for key in s3.keys().iter().filter(|key| key.ends_with(".segment") && !old_keys.contains(key)) {
        s3.set_object(key, None);
    }
    s3.heal();
    wait_local_start(&mut client, "t", 0, 45);
    assert_history(&mut client, "t", 0, 0..60);
}

#[test]
fn a_broker_that_is_not_the_controller_reports_failed_uploads_of_group_offsets() {
    let bucket = Bucket::new();
    let cluster = bucket.cluster(3).set(LISTENER.0, LISTENER.1).set("remote.log.checkpoint.interval.ms", 20).start();
    until("the claim", || bucket.objects().pop());
    // A file in place of the directory fails these uploads alone.
    std::fs::write(bucket.cluster_dir().join("offsets"), "").unwrap();
    let find = FindCoordinatorRequest::default().with_key(requests::text("group"));
    until("a coordinator", || (cluster.client(1).call(3, &find).error_code == 0).then_some(()));
    // Each node leads a partition of `__consumer_offsets`.
    let node = cluster.controller() % 3 + 1;
    let failing = || Scrape::of(&cluster.said(node)).all("jackdaw_tiered_checkpoint_failing").iter().sum::<f64>();
    until("the metric", || (failing() > 0.0).then_some(()));
    let response = cluster.client(node).call(0, &DescribeTieringRequest::default());
    assert!(response.checkpoint_error.unwrap().starts_with("cannot upload group offsets"));
}

#[test]
fn an_https_store_fails_startup_with_the_fix_on_a_machine_without_ca_certificates() {
    let (s3, empty) = (MockS3::start().unwrap(), tempfile::tempdir().unwrap());
    let bundle = empty.path().join("bundle.pem");
    std::fs::write(&bundle, "").unwrap();
    let output = with_store(Options::new(), &s3)
        .set("remote.log.storage.endpoint", s3.endpoint().replace("http:", "https:"))
        .environment("SSL_CERT_FILE", bundle.to_str().unwrap())
        .environment("SSL_CERT_DIR", empty.path().to_str().unwrap())
        .refused();
    let error = String::from_utf8_lossy(&output.stderr);
    assert!(error.contains("No CA certificates") && error.contains("SSL_CERT_FILE"), "{error}");
}

#[test]
fn the_age_of_records_that_an_open_transaction_holds_back_is_exported() {
    let bucket = Bucket::new();
    let options = bucket.broker().set("transaction.partition.verification.enable", false);
    let broker = options.set(LISTENER.0, LISTENER.1).start();
    let mut client = broker.client();
    requests::create_topic_with(&mut client, "t", 1, &[TIERED, &[("remote.upload.max.age.ms", "1000")]].concat());
    assert_eq!(transactions::write(&mut client, "t", 77, 0, "open"), 0);
    let age = || metric(&broker, "jackdaw_tiered_not_uploaded_age_seconds");
    broker.wait_for("the age to exceed the upload age", || age() >= 2);
    assert_eq!(transactions::end(&mut client, "t", 77, true), 0);
    broker.wait_for("the upload", || age() == 0);
}

#[test]
fn retention_downloads_no_page_that_it_has_not_reached() {
    let s3 = MockS3::start().unwrap();
    let mut broker = broker_of(&s3);
    let mut client = broker.client();
    requests::create_topic_with(&mut client, "t", 1, TIERED);
    // Each batch is an object, and a page lists 256.
    let batch = Batch::of(["x".repeat(1500)]);
    for _ in 0..520 {
        requests::produce_bytes(&mut client, "t", 0, batch.bytes());
    }
    wait_local_start(&mut client, "t", 0, 519);
    let generation =
        |key: &String| jackdaw_tiered::parse_key(&key[key.find("topics/").unwrap()..]).unwrap().2.generation;
    let second = s3.keys().into_iter().filter(|key| key.ends_with(".page")).max_by_key(generation).unwrap();
    s3.inject(Op::Get, &second, Fault::Missing);
    broker.stop();
    broker.start_again();

    let mut client = broker.client();
    for kept in [510, 100] {
        requests::alter_topic(&mut client, "t", &[("retention.bytes", &(kept * batch.bytes().len()).to_string())]);
        let start = 520 - kept as i64;
        assert_eq!(wait_log_start(&mut client, start), start);
        s3.heal();
    }
}

#[test]
fn tiered_records_with_old_timestamps_expire_by_their_arrival_and_still_leave_the_disk() {
    let bucket = Bucket::new();
    let broker = bucket.broker().start();
    let mut client = broker.client();
    let configs = [TIERED[0], TIERED[1], ("local.retention.ms", "3600000")];
    requests::create_topic_with(&mut client, "backfill", 1, &configs);
    fill(&mut client, "backfill", 0, 0..30);
    wait_local_start(&mut client, "backfill", 0, 30);
    // The round that expires a later topic has also checked the first one.
    requests::create_topic_with(&mut client, "t", 1, &[TIERED[0], TIERED[1], ("retention.ms", "1")]);
    fill(&mut client, "t", 0, 0..5);
    wait_log_start(&mut client, 5);
    assert_history(&mut client, "backfill", 0, 0..30);
}

#[test]
fn a_mistyped_retention_of_a_tiered_topic_sets_its_local_segments_aside() {
    let bucket = Bucket::new();
    let broker = bucket.broker().medium(Medium::Memory).start();
    let mut client = broker.client();
    requests::create_topic_with(&mut client, "t", 1, &TIERED[..3]);
    fill(&mut client, "t", 0, 0..30);
    wait_tiered(&mut client, "t", 0, 15);
    requests::alter_topic(&mut client, "t", &[("retention.ms", "7")]);
    wait_log_start(&mut client, 30);
    assert_eq!(segments::discarded_offsets(broker.data_dir(), "t"), Vec::from_iter(0..30));
}

#[test]
fn a_leader_keeps_the_tiered_records_that_only_its_own_default_would_delete() {
    let bucket = Bucket::new();
    let cluster = bucket.cluster(2).set_of(1, "log.retention.ms", 1).start();
    cluster.create_topic_on("t", &[1], &TIERED[..2]);
    let mut client = cluster.client(1);
    fill(&mut client, "t", 0, 0..30);
    cluster.wait_for("the warning", |it| it.said(1).contains("retention is suspended").then_some(()));
    assert_history(&mut client, "t", 0, 0..30);
}
