//! Compaction continues during uploads and outages, and the backup stays right and small.

use jackdaw_tiered::mock::{Fault, MockS3, Op};

use super::*;
use crate::tiered::restore::jackdaw;
use crate::tiered::support::with_store;

fn wait_no_loss(broker: &Broker) {
    until("the backup", || jackdaw(broker, &["topic", "describe", TABLE]).contains("would lose nothing").then_some(()));
}

/// A bucket in a directory with the objects of the mock.
fn download(s3: &MockS3) -> Bucket {
    let (bucket, keys) = (Bucket::new(), s3.keys());
    let (cluster_dir, _) = keys.iter().find_map(|key| key.split_once("/owners/")).unwrap();
    let prefix = cluster_dir.rfind('/').map_or(0, |at| at + 1);
    for (key, bytes) in keys.iter().filter_map(|key| Some((key, s3.object(key)?))) {
        let path = bucket.path().join(&key[prefix..]);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, bytes).unwrap();
    }
    bucket
}

#[test]
fn a_key_stays_deleted_if_its_tombstone_is_removed_between_two_uploads() {
    let bucket = Bucket::new();
    let (mut old, mut client, mut table) = start_with_table(options(&bucket));
    // Enough that the next upload merges nothing.
    for key in 0..10 {
        table.put(&mut client, &key.to_string());
    }
    wait_backed_up(&bucket, &mut client, TABLE);
    requests::alter_topic(&mut client, TABLE, &[(INTERVAL, PAUSED)]);
    let tombstone = table.write(&mut client, "0", None, None);
    table.compact_away(&mut client, tombstone);
    assert!(jackdaw(&old, &["topic", "describe", TABLE]).contains("would lose the last "));
    requests::alter_topic(&mut client, TABLE, &[(INTERVAL, "1")]);
    wait_backed_up(&bucket, &mut client, TABLE);
    old.kill();
    assert_restored(&bucket, &table);
}

#[test]
fn compaction_during_a_long_copy_neither_revives_nor_loses_a_key() {
    let s3 = MockS3::start().unwrap();
    let (mut old, mut client, mut table) = start_with_table(with_store(options(&Bucket::new()), &s3));
    requests::alter_topic(&mut client, TABLE, &[(ENABLE, "false"), (INTERVAL, PAUSED)]);
    // More segments than one object takes.
    for key in 0..50 {
        table.put(&mut client, &key.to_string());
    }
    s3.inject(Op::Put, "-backup/", Fault::Hang);
    requests::alter_topic(&mut client, TABLE, &[(ENABLE, "true")]);
    until("the first object", || (s3.faults_applied() > 0).then_some(()));
    table.write(&mut client, "0", None, None);
    table.put(&mut client, "45");
    for _ in 0..3 {
        let filler = table.put(&mut client, "filler");
        table.compact_away(&mut client, filler);
    }
    s3.heal();
    let bucket = until("the backup", || {
        let bucket = download(&s3);
        table_end(&bucket).filter(|end| *end > 0).map(|_| bucket)
    });
    old.kill();
    table.truncate(table_end(&bucket).unwrap());
    assert_restored(&bucket, &table);
}

fn table_end(bucket: &Bucket) -> Option<i64> {
    end_offset(&wait_restorable(bucket, "anything", |_| true), TABLE)
}

#[test]
fn an_outage_is_reported_and_records_are_safe_only_with_their_checkpoint() {
    let s3 = MockS3::start().unwrap();
    let options = with_store(options(&Bucket::new()), &s3).set("remote.log.storage.request.timeout.ms", 500);
    let (old, mut client, mut table) = start_with_table(options);
    let first = table.put(&mut client, "filler");
    wait_no_loss(&old);
    s3.inject(Op::Put, "-backup/", Fault::Down);
    table.compact_away(&mut client, first);
    wait_error(&mut client, "cannot transfer a backup: table-0");
    s3.heal();
    wait_no_loss(&old);

    s3.inject(Op::Put, "checkpoints/", Fault::Down);
    table.put(&mut client, "late");
    wait_error(&mut client, "cannot upload a checkpoint");
    let lists = s3.requests(Op::List);
    until("the commit of the backup", || (s3.requests(Op::List) > lists + 20).then_some(()));
    assert!(jackdaw(&old, &["topic", "describe", TABLE]).contains("would lose the last "));
    s3.heal();
    wait_no_loss(&old);

    let (faults, lists) = (s3.faults_applied(), s3.requests(Op::List));
    s3.inject(Op::Any, "-backup", Fault::Down);
    until("some idle rounds", || (s3.requests(Op::List) > lists + 20).then_some(()));
    assert_eq!(s3.faults_applied(), faults, "an idle partition sent a request");
}

#[test]
fn the_backup_shrinks_with_its_log_and_is_swept_when_it_is_disabled() {
    let bucket = Bucket::new();
    let (_broker, mut client, mut table) = start_with_table(options(&bucket).set("remote.log.sweep.grace.ms", 20));
    let size =
        || objects(&bucket, "segment").iter().filter_map(|it| it.metadata().ok()).map(|it| it.len()).sum::<u64>();
    requests::alter_topic(&mut client, TABLE, &[("cleanup.policy", "delete")]);
    for _ in 0..100 {
        table.put(&mut client, "key");
    }
    until("the whole log", || (size() > 45_000).then_some(()));
    requests::alter_topic(&mut client, TABLE, &[("cleanup.policy", "compact")]);
    until("the compacted log", || (1..25_000).contains(&size()).then_some(()));
    requests::alter_topic(&mut client, TABLE, &[(ENABLE, "false")]);
    until("the sweeper", || (size() == 0 && objects(&bucket, "manifest").is_empty()).then_some(()));
}
