//! `jackdaw cluster restore --drill`: a cluster that only reads the bucket.

use std::process::Command;

use jackdaw_test_support::broker::{binary, repository};
use jackdaw_test_support::registry::{Registry, avro};
use jackdaw_test_support::{commands, requests};
use jackdaw_tiered::mock::{MockS3, Op};
use jackdaw_tiered::store_settings;
use tempfile::TempDir;

use super::handovers::{SAVED, extend, is_complete, options, populate, production};
use super::ownership::copy_dir;
use super::restore::{
    AUTHORIZER, attempt, committed, end_offset, jackdaw, plain_restore, wait_restorable, wait_served, with_acls,
};
use super::support::{Bucket, assert_history, fill, tiered_topic, until, with_store};

#[test]
fn a_drill_serves_everything_and_sends_no_write_whatever_its_operator_does() {
    let (s3, dir) = (MockS3::start().unwrap(), TempDir::new().unwrap());
    let options = || with_store(options(&Bucket::new()), &s3);
    let restore = |flag: &str| {
        let mut command = Command::new(binary());
        command.args(["cluster", "restore", "--json", flag, "--from", &s3.config().url, "--data-dir"]).arg(dir.path());
        commands::run(command.args(store_settings::lines(&s3.config()).iter().map(|it| format!("--override={it}"))), "")
    };
    let mut live = populate(options());
    let wait = |condition: fn(&serde_json::Value) -> bool| {
        until("the uploads", || serde_json::from_str(&restore("--dry-run").out).ok().filter(condition));
    };
    wait(is_complete);
    tiered_topic(&mut live.client(), "orders", 30);
    wait(|it| end_offset(it, "orders") >= Some(15));
    live.kill();
    wait(is_complete);
    let writes = || [Op::Put, Op::Delete].map(|op| s3.requests(op));
    let before = writes();

    restore("--drill").expect(0);
    let mut drill = options().set("remote.log.sweep.grace.ms", 10).data_dir(dir.path()).start();
    drill.wait_for_log("it only reads the bucket");
    let client = &mut drill.client();
    for (topic, least) in [(SAVED, 10), ("orders", 15)] {
        let end = wait_served(client, topic);
        assert_history(client, topic, 0, 0..least);
        fill(client, topic, 0, end..60);
    }
    assert_eq!(committed(client, "readers")[0].1, 5);
    let registry = Registry::of(&drill.said());
    assert_eq!(registry.schema(1), Ok(avro("First")));
    registry.register("drill", &avro("Drill")).unwrap();
    let report = attempt(&drill, &["doctor"]).out;
    assert!(
        report.contains("[restore-drill]") && !report.contains("[tiering") && !report.contains("confirm-restore"),
        "{report}"
    );
    assert!(attempt(&drill, &["cluster", "confirm-restore", "--yes"]).expect(1).err.contains("drill"));
    jackdaw(&drill, &["config", "set", "--all-brokers", "log.deletion.hold.until.ms=0", "--yes"]);
    jackdaw(&drill, &["topic", "delete", "orders", "--purge", "--yes"]);
    drill.kill();
    drill.start_again();
    assert!(jackdaw(&drill, &["cluster", "status"]).contains("restore drill"));
    assert!(drill.stop().success());
    assert_eq!(writes(), before);
}

#[test]
fn a_drill_on_three_nodes_brings_a_deleted_topic_back_into_production() {
    let bucket = Bucket::new();
    let live = production(&bucket);
    let checkpoint = extend(&live, &bucket, 10..20);
    jackdaw(&live, &["topic", "delete", SAVED, "--yes"]);
    wait_restorable(&bucket, "the deletion", |it| end_offset(it, SAVED).is_none());
    let status: serde_json::Value = serde_json::from_str(&jackdaw(&live, &["cluster", "status", "--json"])).unwrap();
    assert_eq!(status["drill"], false);
    let mut drill = bucket.cluster(3).start();
    drill.kill_all(&[1, 2, 3]);
    [1, 2, 3].into_iter().for_each(|id| drill.wipe(id));
    let (config, id) = (drill.config(1).to_str().unwrap().to_owned(), status["cluster_id"].as_str().unwrap());
    let arguments =
        ["--drill", "--cluster-id", id, "--config", &config, "--brokers", "2,3,1", "--checkpoint", &checkpoint];
    plain_restore(&bucket, drill.data_dir(1), &arguments).expect(0);
    [1, 2, 3].into_iter().for_each(|id| drill.launch(id));
    [1, 2, 3].into_iter().for_each(|id| drill.wait_ready(id));
    for id in [1, 2, 3] {
        let request = jackdaw_protocol::messages::DescribeTieringRequest::default();
        assert!(!drill.client(id).call(0, &request).is_enabled, "node {id} has a handle that writes");
    }
    wait_served(&mut drill.client(2), SAVED);

    let records = drill.jackdaw(&["consume", SAVED, "--from-beginning", "--exit", "--json"]);
    requests::create_topic_with(&mut live.client(), SAVED, 1, &[("retention.ms", "-1")]);
    let produce = ["produce", SAVED, "--json", "-b", &live.address().to_string()];
    commands::run(Command::new(binary()).args(produce), &records).expect(0);
    assert_history(&mut live.client(), SAVED, 0, 0..20);
    assert!(!live.said().contains("this cluster is fenced"));
}

#[test]
fn a_drill_omits_an_incomplete_partition_only_with_consent() {
    let (bucket, dir) = (Bucket::new(), TempDir::new().unwrap());
    let mut live = production(&bucket);
    tiered_topic(&mut live.client(), "orders", 60);
    wait_restorable(&bucket, "the records", |it| end_offset(it, "orders") >= Some(45));
    live.kill();
    let is_tiered = |path: &str| path.ends_with(".segment") && !path.contains("-backup/");
    std::fs::remove_file(bucket.objects().iter().find(|it| is_tiered(it.to_str().unwrap())).unwrap()).unwrap();
    let objects = bucket.objects();
    assert!(plain_restore(&bucket, dir.path(), &["--drill"]).expect(1).out.contains("only in a drill"));
    plain_restore(&bucket, dir.path(), &["--drill", "--accept-data-loss"]).expect(0);
    let drill = options(&bucket).data_dir(dir.path()).start();
    assert_eq!([SAVED, "orders"].map(|topic| wait_served(&mut drill.client(), topic)), [10, 0]);
    assert_eq!(bucket.objects(), objects);
}

/// Each archive in `drills/` has a bucket and a drill's directory, and is named after its level of `jackdaw.restore.drill`.
/// `JACKDAW_FIXTURES` names a new one, without its extension.
#[test]
fn a_stored_drill_stays_a_drill() {
    let tar = |command: &mut Command| drop(commands::run(command, "").expect(0));
    if let Ok(name) = std::env::var("JACKDAW_FIXTURES") {
        let (bucket, scratch) = (Bucket::new(), TempDir::new().unwrap());
        production(&bucket).kill();
        plain_restore(&bucket, &scratch.path().join("data"), &["--drill"]).expect(0);
        copy_dir(bucket.path(), &scratch.path().join("bucket"));
        tar(Command::new("tar")
            .args(["--sparse", "-czf", &format!("{name}.tar.gz"), "-C"])
            .arg(scratch.path())
            .arg("."));
    }
    for archive in std::fs::read_dir(repository().join("tests/cargo/cluster/tiered/drills")).unwrap() {
        let (bucket, scratch) = (Bucket::new(), TempDir::new().unwrap());
        tar(Command::new("tar").arg("-xzf").arg(archive.unwrap().path()).arg("-C").arg(scratch.path()));
        copy_dir(&scratch.path().join("bucket"), bucket.path());
        let drill = options(&bucket).data_dir(&scratch.path().join("data")).start();
        drill.wait_for_log("it only reads the bucket");
        wait_served(&mut drill.client(), SAVED);
        assert_history(&mut drill.client(), SAVED, 0, 0..10);
    }
}

#[test]
fn a_drill_with_the_address_or_the_voters_of_production_is_rejected() {
    let (bucket, dir) = (Bucket::new(), TempDir::new().unwrap());
    let live = production(&bucket);
    let advertised = format!("--override=advertised.listeners=PLAINTEXT://{}", live.address());
    let arguments = ["--drill", "--override=listeners=PLAINTEXT://127.0.0.1:0", &advertised];
    assert!(plain_restore(&bucket, dir.path(), &arguments).expect(1).err.contains("production's address"));
    let voters = format!("--override=controller.quorum.voters=1@127.0.0.1:19093,2@{}", live.address());
    let listeners = "--override=listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:19093";
    let arguments =
        ["--drill", "--override=controller.listener.names=CONTROLLER", "--override=node.id=1", listeners, &voters];
    assert!(plain_restore(&bucket, dir.path(), &arguments).expect(1).err.contains("other controllers"));
}

#[test]
fn a_super_user_can_read_a_drill_that_has_acls() {
    let (bucket, dir) = (Bucket::new(), TempDir::new().unwrap());
    let live = populate(with_acls(options(&bucket)));
    jackdaw(&live, &["acl", "add", "--allow-principal", "User:alice", "--operation", "read", "--topic", SAVED]);
    wait_restorable(&bucket, "the ACL", |it| is_complete(it) && it["acls"] == 1);
    plain_restore(&bucket, dir.path(), &["--drill", "--override", AUTHORIZER]).expect(0);
    let (key, value) = AUTHORIZER.split_once('=').unwrap();
    let drill = options(&bucket).set(key, value).set("super.users", "User:ANONYMOUS").data_dir(dir.path()).start();
    wait_served(&mut drill.client(), SAVED);
    assert_history(&mut drill.client(), SAVED, 0, 0..10);
}
