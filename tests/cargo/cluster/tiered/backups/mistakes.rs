//! Steps of a restore that are interrupted, repeated or taken too early.

use std::process::Command;

use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::broker::binary;
use jackdaw_test_support::commands::{self, Ended};
use tempfile::TempDir;

use super::restore_points::{objects_in, start_with_group};
use super::restores::orders;
use super::*;
use crate::tiered::restore::{jackdaw, restore};

fn run(broker: &Broker, arguments: &[&str]) -> Ended {
    commands::run(Command::new(binary()).args(arguments).args(["-b", &broker.address().to_string()]), "")
}

#[test]
fn no_node_starts_on_the_directory_of_an_interrupted_restore() {
    let (bucket, dir) = (Bucket::new(), TempDir::new().unwrap());
    let (mut old, mut client, table) = start_with_group(&bucket, options(&bucket));
    wait_backed_up(&bucket, &mut client, TABLE);
    old.kill();
    // This fails an upload after the takeover.
    std::fs::create_dir(objects_in(&bucket, "/offsets/")[0].with_file_name("1-0-0")).unwrap();
    assert!(restore(&bucket, dir.path(), &["--yes"]).expect(1).err.contains("already fenced"));
    let refused = options(&bucket).data_dir(dir.path()).refused();
    assert!(String::from_utf8_lossy(&refused.stderr).contains("repeat that `jackdaw cluster restore`"));
    let other = TempDir::new().unwrap();
    let both = format!("log.dirs={},{}", dir.path().display(), other.path().display());
    let serve = ["serve", "--override", &both, "--override", "listeners=PLAINTEXT://127.0.0.1:0"];
    assert!(commands::run(Command::new(binary()).args(serve), "").err.contains("was interrupted"));
    assert!(!other.path().join("meta.properties").exists());

    let written = dir.path().join("meta.properties");
    std::fs::write(&written, "").unwrap();
    assert!(restore(&bucket, dir.path(), &["--yes"]).expect(1).err.contains("delete its contents"));
    std::fs::remove_file(written).unwrap();
    restore(&bucket, dir.path(), &["--yes"]).expect(0);
    table.check(&mut options(&bucket).data_dir(dir.path()).start().client());
}

#[test]
fn the_cluster_of_a_superseded_restore_compacts_no_restored_record_and_would_keep_the_backups() {
    let (bucket, dirs) = (Bucket::new(), [(); 2].map(|()| TempDir::new().unwrap()));
    let (mut old, mut client, mut table) = start_with_table(options(&bucket));
    table.put(&mut client, "key");
    wait_backed_up(&bucket, &mut client, TABLE);
    old.kill();
    dirs.iter().for_each(|dir| drop(restore(&bucket, dir.path(), &["--yes"]).expect(0)));
    let fenced = options(&bucket).data_dir(dirs[0].path()).start();
    fenced.wait_for_log("run `jackdaw cluster restore` again");
    let client = &mut fenced.client();
    wait_served(client, TABLE);
    for _ in 0..6 {
        table.put(client, "key");
    }
    requests::create_topic_with(client, "witness", 1, COMPACTED);
    until("the cleaner", || {
        requests::produce(client, "witness", 0, &Batch::of(["x".repeat(400)]).key("key"));
        (requests::fetch(client, "witness", 0, 0).first()?.offset > 0).then_some(())
    });
    assert_eq!(requests::read_all(client, TABLE, 0).len(), 7);

    assert!(run(&fenced, &["cluster", "confirm-restore", "--dry-run"]).err.contains("this cluster is fenced"));
    let log = fenced.said();
    let advice = log.split('`').find_map(|part| part.strip_prefix("jackdaw cluster abandon-bucket ")).unwrap();
    let arguments = Vec::from_iter(["cluster", "abandon-bucket", "--dry-run"].into_iter().chain(advice.split(' ')));
    assert!(jackdaw(&fenced, &arguments).contains("the new owner keeps 1 offsets of table"));
    let json: serde_json::Value = jackdaw(&fenced, &[&arguments[..], &["--json"]].concat()).parse().unwrap();
    assert_eq!(json["topics"][0]["kept_offsets"], 1);
}

#[test]
fn a_restore_is_not_confirmed_while_a_download_fails() {
    let (bucket, dir) = (Bucket::new(), TempDir::new().unwrap());
    orders(&bucket, &[3]).kill();
    restore(&bucket, dir.path(), &["--yes"]).expect(0);
    std::fs::remove_file(&objects(&bucket, "segment")[0]).unwrap();
    let new = options(&bucket).data_dir(dir.path()).start();
    wait_error(&mut new.client(), "offline until its backup is downloaded");
    let confirm = || run(&new, &["cluster", "confirm-restore", "--yes"]);
    assert!(confirm().expect(1).err.contains("the restore is incomplete"));
    let findings = run(&new, &["doctor", "--json"]).out;
    assert!(findings.contains("backup-download-failing") && !findings.contains("tiering-checkpoint-failing"));

    let disable = ["topic", "alter", "orders", "-c", "remote.backup.enable=false"];
    assert!(run(&new, &disable).expect(2).err.contains("may delete existing backups"));
    assert!(jackdaw(&new, &[&disable[..], &["--yes"]].concat()).contains("deletes any backups"));
    wait_served(&mut new.client(), "orders");
    confirm().expect(0);
}

#[test]
fn missing_voters_and_brokers_are_reported() {
    let (bucket, dir) = (Bucket::new(), TempDir::new().unwrap());
    let mut old = orders(&bucket, &[3]);
    requests::add_partitions(&mut old.client(), "orders", 2);
    wait_restorable(&bucket, "both partitions", |it| it["topics"][0]["partitions"][1].is_object());
    old.kill();
    let cluster = bucket.cluster(3).prepare();
    let config = cluster.config(1).to_str().unwrap();
    assert!(
        restore(&bucket, dir.path(), &["--dry-run", "--brokers", "1", "--config", config])
            .out
            .contains("including 2, 3")
    );
    restore(&bucket, dir.path(), &["--yes", "--brokers", "1,2"]).expect(0);
    let new = options(&bucket).data_dir(dir.path()).start();
    assert!(
        run(&new, &["cluster", "confirm-restore", "--dry-run"]).err.contains("partitions of orders have no leader")
    );
}

#[test]
fn a_cluster_that_was_started_before_the_restore_can_be_distinguished_from_the_lost_one() {
    let (bucket, dir) = (Bucket::new(), TempDir::new().unwrap());
    orders(&bucket, &[3]).kill();
    let _empty = options(&bucket).start();
    let error = until("two clusters", || {
        Some(restore(&bucket, dir.path(), &["--dry-run"]).err).filter(|it| it.contains("several"))
    });
    assert!(error.contains("(topics: 1;") && error.contains("(topics: 0;"), "{error}");
}

#[test]
fn the_doctor_reports_backups_without_a_store() {
    let broker = Options::new().set("log.remote.backup.enable", true).start();
    assert!(run(&broker, &["doctor", "--json"]).out.contains("backup-without-store"));
}
