//! `jackdaw cluster restore`: a cluster continues from its bucket after all disks are lost.

use std::path::Path;
use std::process::Command;

use jackdaw_protocol::messages::DescribeTieringRequest;
use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::broker::binary;
use jackdaw_test_support::commands::{self, Ended};
use jackdaw_test_support::messages::{GroupId, OffsetFetchRequest};
use jackdaw_test_support::{Broker, Client, Options, requests, transactions};
use jackdaw_tiered::mock::{Fault, MockS3, Op};
use jackdaw_tiered::store_settings;
use serde_json::Value;
use tempfile::TempDir;

use super::support::{
    Bucket, EARLIEST, TIERED, assert_history, fill, listed, tiered_topic, until, wait_local_start, wait_tiered,
    with_store,
};

const CHECKPOINTS: (&str, &str) = ("remote.log.checkpoint.interval.ms", "20");
const LATEST: i64 = -1;
pub(super) const AUTHORIZER: &str = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";

pub(super) fn options(bucket: &Bucket) -> Options {
    bucket.broker().set(CHECKPOINTS.0, CHECKPOINTS.1).set("offsets.topic.num.partitions", 2)
}

pub(super) fn with_acls(options: Options) -> Options {
    let authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    options.set("authorizer.class.name", authorizer).set("super.users", "User:ANONYMOUS")
}

/// Skips the seconds in which the command checks that the owner has stopped.
pub(super) fn restore(bucket: &Bucket, dir: &Path, arguments: &[&str]) -> Ended {
    plain_restore(bucket, dir, &[arguments, &["--fence-running-cluster"]].concat())
}

pub(super) fn plain_restore(bucket: &Bucket, dir: &Path, arguments: &[&str]) -> Ended {
    let mut command = Command::new(binary());
    command.args(["cluster", "restore", "--from", &bucket.url(), "--data-dir"]).arg(dir).args(arguments);
    commands::run(&mut command, "")
}

pub(super) fn jackdaw(broker: &Broker, arguments: &[&str]) -> String {
    attempt(broker, arguments).expect(0).out
}

pub(super) fn attempt(broker: &Broker, arguments: &[&str]) -> Ended {
    commands::run(Command::new(binary()).args(arguments).args(["-b", &broker.address().to_string()]), "")
}

/// Waits until a dry run prints a summary that satisfies `condition`.
pub(crate) fn wait_restorable(bucket: &Bucket, what: &str, condition: impl Fn(&Value) -> bool) -> Value {
    until(&format!("a checkpoint with {what}"), || {
        let ended = restore(bucket, Path::new("unused"), &["--dry-run", "--json"]);
        serde_json::from_str(&ended.out).ok().filter(&condition)
    })
}

/// The end offset that a summary has for partition 0 of a topic.
pub(super) fn end_offset(summary: &Value, topic: &str) -> Option<i64> {
    let found = summary["topics"].as_array()?.iter().find(|it| it["topic"] == topic)?;
    found["partitions"][0]["end_offset"].as_i64()
}

/// Restores into a new directory, starts a broker on it, and waits until that serves `topic`. It continues an unconfirmed restore.
pub(super) fn restored(bucket: &Bucket, options: Options, topic: &str) -> (Broker, TempDir) {
    let dir = TempDir::new().unwrap();
    let mut ended = restore(bucket, dir.path(), &["--yes", "--override", AUTHORIZER]);
    if let Some((_, offered)) = ended.err.split_once("requires a choice: pass --checkpoint ") {
        let newest = offered.split(' ').next().unwrap();
        ended = restore(bucket, dir.path(), &["--yes", "--override", AUTHORIZER, "--checkpoint", newest]);
    }
    ended.expect(0);
    let broker = options.data_dir(dir.path()).start();
    wait_served(&mut broker.client(), topic);
    (broker, dir)
}

/// Waits until partition 0 has a leader that serves it, and returns its end offset.
pub(super) fn wait_served(client: &mut Client, topic: &str) -> i64 {
    until(&format!("a leader of {topic}"), || {
        Some(listed(client, topic, 0, LATEST)).filter(|it| it.error_code == 0).map(|it| it.offset)
    })
}

/// The offsets of a group, with their topics and metadata.
pub(super) fn committed(client: &mut Client, group: &str) -> Vec<(String, i64, String)> {
    requests::coordinator(client, group);
    let request = OffsetFetchRequest::default().with_group_id(GroupId(requests::text(group))).with_topics(None);
    let topics = client.call(5, &request).topics;
    let offsets = topics.iter().map(|topic| {
        let partition = &topic.partitions[0];
        (topic.name.to_string(), partition.committed_offset, partition.metadata.as_deref().unwrap_or("").to_owned())
    });
    offsets.collect()
}

#[test]
fn a_restored_broker_has_the_history_settings_acls_and_group_offsets() {
    let bucket = Bucket::new();
    let mut old = with_acls(options(&bucket)).start();
    let client = &mut old.client();
    tiered_topic(client, "orders", 60);
    requests::delete_records(client, "orders", 0, 5);
    requests::create_topic_with(client, "local", 1, &[("retention.ms", "123456789")]);
    fill(client, "local", 0, 0..3);
    for (group, offset) in [("behind", 20), ("current", 60)] {
        requests::coordinator(client, group);
        assert_eq!(requests::commit(client, group, "orders", offset, "note"), 0);
    }
    let (old_producer, _) = requests::producer_id(client);
    let topic_id = requests::topic_id(client, "orders").topic_id;
    let password = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&password, "hunter2").unwrap();
    jackdaw(&old, &["user", "add", "bob", "--password-file", password.path().to_str().unwrap()]);
    jackdaw(&old, &["quota", "set", "--user", "bob", "producer_byte_rate=4711"]);
    jackdaw(&old, &["acl", "add", "--allow-principal", "User:alice", "--operation", "read", "--topic", "orders"]);
    wait_restorable(&bucket, "everything", |it| it["acls"] == 1 && it["groups"].as_array().unwrap().len() == 2);
    old.kill();
    let end = end_offset(&wait_restorable(&bucket, "anything", |_| true), "orders").unwrap();
    assert!((45..60).contains(&end), "{end}");

    let (mut new, dir) = restored(&bucket, with_acls(options(&bucket)), "orders");
    let client = &mut new.client();
    assert_eq!(requests::topic_id(client, "orders").topic_id, topic_id);
    assert_eq!((listed(client, "orders", 0, EARLIEST).offset, wait_served(client, "orders")), (5, end));
    assert_history(client, "orders", 0, 5..end);
    assert_eq!(wait_served(client, "local"), 0);
    assert!(jackdaw(&new, &["topic", "describe", "local"]).contains("123456789"));
    assert!(jackdaw(&new, &["user", "list"]).contains("bob") && jackdaw(&new, &["quota", "list"]).contains("4711"));
    assert!(jackdaw(&new, &["acl", "list"]).contains("User:alice"));
    assert_eq!(committed(client, "behind"), [("orders".to_owned(), 20, "note".to_owned())]);
    assert_eq!(committed(client, "current")[0].1, end);
    assert!(requests::producer_id(client).0 > old_producer + 1_000_000);
    assert!(restore(&bucket, dir.path(), &["--yes"]).expect(1).err.contains("is not empty"));

    // The restored cluster tiers too, and can be restored in turn.
    fill(client, "orders", 0, end..100);
    wait_restorable(&bucket, "the new records", |it| it["owner"] == 1 && end_offset(it, "orders") >= Some(85));
    new.kill();
    let (third, _dir) = restored(&bucket, with_acls(options(&bucket)), "orders");
    assert_history(&mut third.client(), "orders", 0, 5..85);
    assert_eq!(committed(&mut third.client(), "behind")[0].1, 20);
}

#[test]
fn three_empty_nodes_continue_from_the_bucket() {
    let bucket = Bucket::new();
    let options = bucket.cluster(3).set(CHECKPOINTS.0, CHECKPOINTS.1).set("offsets.topic.num.partitions", 2);
    let mut cluster = options.start();
    cluster.create_topic("orders", 1, 3, TIERED);
    let leader = cluster.wait_leader("orders", 0, |leader| leader > 0);
    fill(&mut cluster.client(leader), "orders", 0, 0..50);
    cluster.jackdaw(&["consume", "orders", "--group", "readers", "--from-beginning", "-n", "20"]);
    wait_restorable(&bucket, "the records and the group", |it| {
        end_offset(it, "orders") >= Some(35) && it["groups"][0]["offsets"][0]["offset"] == 20
    });
    cluster.kill_all(&[1, 2, 3]);
    [1, 2, 3].into_iter().for_each(|id| cluster.wipe(id));

    let config = cluster.config(2).to_str().unwrap().to_owned();
    let as_broker = ["--config", &config, "--override", "process.roles=broker", "--yes"];
    restore(&bucket, cluster.data_dir(2), &as_broker).expect(2);
    restore(&bucket, cluster.data_dir(2), &["--config", &config, "--yes"]).expect(0);
    [1, 2, 3].into_iter().for_each(|id| cluster.launch(id));
    [1, 2, 3].into_iter().for_each(|id| cluster.wait_ready(id));
    cluster.wait_isr("orders", 0, &[1, 2, 3]);
    (0..2).for_each(|partition| cluster.wait_isr("__consumer_offsets", partition, &[1, 2, 3]));
    let rest = cluster.jackdaw(&["consume", "orders", "--group", "readers", "-n", "1"]);
    assert!(rest.starts_with("record 20 "), "{rest}");
    let leader = cluster.leader("orders", 0);
    let end = wait_served(&mut cluster.client(leader), "orders");
    fill(&mut cluster.client(leader), "orders", 0, end..end + 5);
    cluster.kill(leader);
    let next = cluster.wait_leader("orders", 0, |next| next > 0 && next != leader);
    wait_served(&mut cluster.client(next), "orders");
    assert!(end >= 35);
    assert_history(&mut cluster.client(next), "orders", 0, 0..end + 5);
}

#[test]
fn transactions_that_are_open_at_the_tiered_end_keep_their_outcome() {
    let bucket = Bucket::new();
    let mut old = options(&bucket).set(transactions::UNVERIFIED.0, transactions::UNVERIFIED.1).start();
    let client = &mut old.client();
    requests::create_topic_with(client, "orders", 1, TIERED);
    assert_eq!(transactions::write(client, "orders", 7, 0, "committed"), 0);
    assert_eq!(transactions::write(client, "orders", 8, 0, "aborted"), 0);
    // This fills a segment, so the markers are in the active one, which is lost.
    requests::produce(client, "orders", 0, &Batch::of(["x".repeat(1950)]));
    assert_eq!((transactions::end(client, "orders", 7, true), transactions::end(client, "orders", 8, false)), (0, 0));
    wait_restorable(&bucket, "both transactions", |summary| end_offset(summary, "orders") == Some(3));
    old.kill();

    let (new, _dir) = restored(&bucket, options(&bucket), "orders");
    until("both markers to be stable", || {
        let data = transactions::fetch(&mut new.client(), 12, "orders", transactions::COMMITTED, 3, 1 << 20);
        (data.last_stable_offset == 5).then_some(())
    });
    let read = jackdaw(&new, &["consume", "orders", "--from-beginning", "--exit"]);
    assert_eq!(read.lines().collect::<Vec<_>>(), ["committed", "x".repeat(1950).as_str()]);
}

#[test]
fn a_restore_fences_the_old_cluster_which_keeps_its_new_records_locally() {
    let bucket = Bucket::new();
    let old = options(&bucket).start();
    let client = &mut old.client();
    tiered_topic(client, "orders", 30);
    wait_restorable(&bucket, "the records", |summary| end_offset(summary, "orders") >= Some(15));
    let (new, _dir) = restored(&bucket, options(&bucket), "orders");
    old.wait_for_log("this cluster is fenced");
    let tiered_end = wait_tiered(client, "orders", 0, 15);
    fill(client, "orders", 0, 30..70);

    // The new cluster uploads as many records in the meantime.
    let end = wait_served(&mut new.client(), "orders");
    fill(&mut new.client(), "orders", 0, end..70);
    wait_restorable(&bucket, "the new records", |it| it["owner"] == 1 && end_offset(it, "orders") >= Some(55));
    assert_eq!(wait_tiered(client, "orders", 0, 15), tiered_end);
    assert_history(client, "orders", 0, 0..70);
}

#[test]
fn a_wiped_broker_with_the_same_cluster_id_leaves_the_bucket_alone() {
    let bucket = Bucket::new();
    let same_id = || options(&bucket).environment("CLUSTER_ID", "MkU3OEVBNTcwNTJENDM2Qg");
    let mut old = same_id().start();
    tiered_topic(&mut old.client(), "orders", 30);
    wait_restorable(&bucket, "the records", |summary| end_offset(summary, "orders") >= Some(15));
    old.kill();
    let objects = bucket.objects();

    let mut wiped = same_id().set("remote.log.sweep.grace.ms", 10).start();
    wiped.wait_for_log("the bucket belongs to another cluster with the same cluster id");
    requests::create_topic(&mut wiped.client(), "other", 1);
    assert!(wiped.stop().success());
    assert_eq!(bucket.objects(), objects);
}

#[test]
fn a_corrupt_checkpoint_is_reported_and_an_earlier_one_can_be_restored() {
    let (bucket, dir) = (Bucket::new(), TempDir::new().unwrap());
    assert!(restore(&bucket, dir.path(), &["--yes"]).expect(1).err.contains("contains no checkpoint"));
    let mut old = options(&bucket).start();
    requests::create_topic(&mut old.client(), "first", 1);
    let earlier = wait_restorable(&bucket, "the first topic", |summary| end_offset(summary, "first").is_some());
    requests::create_topic(&mut old.client(), "second", 1);
    wait_restorable(&bucket, "the second topic", |summary| end_offset(summary, "second").is_some());
    old.kill();
    let newest = wait_restorable(&bucket, "anything", |_| true);
    let file =
        bucket.objects().into_iter().find(|path| path.ends_with(newest["checkpoint"].as_str().unwrap())).unwrap();
    let mut bytes = std::fs::read(&file).unwrap();
    bytes[40] ^= 1;
    std::fs::write(&file, bytes).unwrap();

    let (objects, earlier) = (bucket.objects(), earlier["checkpoint"].as_str().unwrap());
    let error = restore(&bucket, dir.path(), &["--yes"]).expect(1).err;
    assert!(error.contains("cannot read checkpoint") && error.contains(earlier), "{error}");
    restore(&bucket, dir.path(), &["--checkpoint", earlier]).expect(2);
    assert_eq!(bucket.objects(), objects, "a restore that failed or was not confirmed has fenced the cluster");
    let output = restore(&bucket, dir.path(), &["--checkpoint", earlier, "--yes"]).expect(0).out;
    assert!(output.contains("first") && !output.contains("second"), "{output}");
}

#[test]
fn a_store_that_has_lost_the_records_is_not_claimed_again() {
    let (bucket, elsewhere) = (Bucket::new(), Bucket::new());
    let mut broker = options(&bucket).start();
    tiered_topic(&mut broker.client(), "orders", 30);
    assert!(broker.stop().success());
    broker.start_again_with(options(&elsewhere));
    broker.wait_for_log("the store lacks the object owners/");
    broker.wait_for("the doctor to report the cause", || {
        let mut doctor = Command::new(binary());
        doctor.args(["doctor", "--json", "-b", &broker.address().to_string()]);
        let report = commands::run(&mut doctor, "").out;
        report.contains("fenced from the object store") && report.contains("the store lacks the object owners/")
    });
    fill(&mut broker.client(), "orders", 0, 30..60);
    assert!(broker.stop().success());
    assert!(!elsewhere.objects().iter().any(|path| path.ends_with("owners/0000000000")));

    broker.start_again_with(options(&bucket));
    wait_tiered(&mut broker.client(), "orders", 0, 45);
    assert_history(&mut broker.client(), "orders", 0, 0..60);
}

#[test]
fn a_recovered_quorum_is_fenced_until_the_owner_object_is_deleted() {
    let bucket = Bucket::new();
    let mut broker = options(&bucket).start();
    tiered_topic(&mut broker.client(), "orders", 30);
    assert!(broker.stop().success());
    let mut recover = Command::new(binary());
    recover.args(["cluster", "recover", "--yes", "--force", "--data-dir"]).arg(broker.data_dir());
    assert!(commands::run(&mut recover, "").expect(0).out.contains("owners/0000000000"));
    broker.start_again();
    broker.wait_for_log("before `jackdaw cluster recover`");

    std::fs::remove_file(bucket.objects().iter().find(|path| path.ends_with("owners/0000000000")).unwrap()).unwrap();
    let client = &mut broker.client();
    wait_served(client, "orders");
    fill(client, "orders", 0, 30..60);
    wait_tiered(client, "orders", 0, 45);
    assert_history(client, "orders", 0, 0..60);
}

#[test]
fn a_recovered_head_below_the_local_start_names_the_trim_that_resumes_uploads() {
    let (bucket, backup) = (Bucket::new(), TempDir::new().unwrap());
    let mut broker = options(&bucket).start();
    tiered_topic(&mut broker.client(), "orders", 30);
    assert!(broker.stop().success());
    let (quorum, older) = (broker.data_dir().join("quorum"), backup.path().join("quorum"));
    commands::run(Command::new("cp").arg("-R").arg(&quorum).arg(&older), "").expect(0);
    broker.start_again();
    wait_served(&mut broker.client(), "orders");
    fill(&mut broker.client(), "orders", 0, 30..70);
    wait_local_start(&mut broker.client(), "orders", 0, 55);
    assert!(broker.stop().success());

    std::fs::remove_dir_all(&quorum).unwrap();
    std::fs::rename(older, quorum).unwrap();
    let mut recover = Command::new(binary());
    recover.args(["cluster", "recover", "--yes", "--force", "--data-dir"]).arg(broker.data_dir());
    assert!(commands::run(&mut recover, "").expect(0).out.contains("restore instead"));
    broker.start_again();
    broker.wait_for_log("before `jackdaw cluster recover`");
    std::fs::remove_file(bucket.cluster_dir().join("owners/0000000000")).unwrap();
    let client = &mut broker.client();
    wait_served(client, "orders");
    let local_start = wait_local_start(client, "orders", 0, 55);
    fill(client, "orders", 0, 70..100);
    let advice = format!("`jackdaw topic trim` up to offset {local_start},");
    broker.wait_for("the advice to trim", || {
        let response = client.call(0, &DescribeTieringRequest::default());
        let mut partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
        partitions.any(|partition| partition.error.as_ref().is_some_and(|error| error.contains(advice.as_str())))
    });

    requests::delete_records(client, "orders", 0, local_start);
    wait_local_start(client, "orders", 0, 85);
    assert_history(client, "orders", 0, local_start..100);
}

#[test]
fn throttling_by_the_store_does_not_end_a_restore() {
    let s3 = MockS3::start().unwrap();
    let mut old = with_store(options(&Bucket::new()), &s3).start();
    old.wait_for("a checkpoint", || s3.keys().iter().any(|key| key.contains("checkpoints/")));
    old.kill();
    // More responses than a broker's request has attempts.
    s3.inject_times(Op::Get, "checkpoints/", Fault::Throttle, 8);
    let (mut command, dir) = (Command::new(binary()), TempDir::new().unwrap());
    command.args(["cluster", "restore", "--yes", "--fence-running-cluster", "--from", &s3.config().url]);
    command.args(store_settings::lines(&s3.config()).iter().map(|it| format!("--override={it}")));
    commands::run(command.arg("--data-dir").arg(dir.path()), "").expect(0);
    assert_eq!(s3.faults_applied(), 8);
}
