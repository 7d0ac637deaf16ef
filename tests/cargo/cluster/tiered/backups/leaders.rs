//! Backups of replicated partitions: clean and unclean elections, and a restore of three nodes.

use std::fs::File;
use std::os::unix::fs::FileExt;

use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::{Cluster, ClusterOptions};

use super::*;
use crate::tiered::restore::restore;
use crate::tiered::support::{assert_history, fill, read, wait_tiered, wait_unfenced};

pub(super) fn start(options: ClusterOptions) -> Cluster {
    let options = options.set("offsets.topic.num.partitions", 1);
    SETTINGS.iter().fold(options, |options, (key, value)| options.set(key, value)).start()
}

pub(super) fn leader_other_than(cluster: &Cluster, former: i32) -> (i32, Client) {
    let leader = cluster.wait_leader(TABLE, 0, |leader| leader > 0 && leader != former);
    let mut client = cluster.client(leader);
    wait_served(&mut client, TABLE);
    (leader, client)
}

#[test]
fn a_new_leader_continues_the_backup_and_a_restore_brings_back_all_replicas() {
    let (bucket, mut table) = (Bucket::new(), Table::default());
    let mut cluster = start(bucket.cluster(3).set("min.insync.replicas", 2));
    let configs = Vec::from_iter(COMPACTED.iter().copied().filter(|(name, _)| *name != ENABLE));
    cluster.create_topic(TABLE, 1, 3, &configs);
    for write in 0..20 {
        table.produce(&cluster, &(write % 15).to_string(), Some(&format!("{write:<400}")));
    }
    let (first, mut client) = leader_other_than(&cluster, 0);
    // The backup begins as one object. If it had several small ones, the next update could merge them, and upload them again.
    requests::alter_topic(&mut client, TABLE, &[(ENABLE, "true")]);
    wait_backed_up(&bucket, &mut client, TABLE);
    cluster.stop(first);
    let before = objects(&bucket, "segment");
    let (second, mut client) = leader_other_than(&cluster, first);
    table.produce(&cluster, "3", None);
    let end = wait_backed_up(&bucket, &mut client, TABLE);
    let added = objects(&bucket, "segment").into_iter().filter(|path| !before.contains(path));
    assert!(added.map(|path| path.metadata().unwrap().len()).sum::<u64>() < 1000);

    cluster.kill_all(&[second, 6 - first - second]);
    (1..=3).for_each(|id| cluster.wipe(id));
    restore(&bucket, cluster.data_dir(2), &["--config", cluster.config(2).to_str().unwrap(), "--yes"]).expect(0);
    (1..=3).for_each(|id| cluster.launch(id));
    (1..=3).for_each(|id| cluster.wait_ready(id));
    cluster.wait_isr(TABLE, 0, &[1, 2, 3]);
    let leader = cluster.leader(TABLE, 0);
    cluster.stop(leader);
    let (_, mut client) = leader_other_than(&cluster, leader);
    assert_eq!(wait_served(&mut client, TABLE), end);
    table.check(&mut client);
}

/// Broker 2 leads the table, and broker 3 follows and may be elected uncleanly.
pub(super) fn two_replicas(bucket: &Bucket, configs: &[(&str, &str)]) -> (Cluster, Client) {
    let options = bucket.cluster(1).and_brokers(2).set("log.cleaner.replica.wait.ms", 0);
    let mut cluster = start(options.set("unclean.leader.election.enable", true).set("min.insync.replicas", 1));
    let mut request = requests::create_request(TABLE, -1, configs);
    request.topics[0].replication_factor = -1;
    request.topics[0].assignments = vec![Default::default()];
    request.topics[0].assignments[0].broker_ids = vec![2.into(), 3.into()];
    (2..=3).for_each(|id| cluster.start_node(id));
    (2..=3).for_each(|id| wait_unfenced(&mut cluster.client(1), id));
    assert_eq!(cluster.client(1).call(5, &request).topics[0].error_code, 0);
    let (_, client) = leader_other_than(&cluster, 3);
    (cluster, client)
}

#[test]
fn a_leader_with_a_corrupt_batch_in_a_later_segment_steps_down_and_an_intact_replica_continues_the_backup() {
    let bucket = Bucket::new();
    let (mut cluster, mut client) =
        two_replicas(&bucket, &[("internal.segment.bytes", "1024"), ("retention.ms", "-1")]);
    fill(&mut client, TABLE, 0, 0..12);
    cluster.wait_isr(TABLE, 0, &[2, 3]);
    let segment = cluster.data_dir(2).join(format!("{TABLE}-0/{:020}.log", 5));
    File::options().write(true).open(segment).unwrap().write_all_at(b"?", 100).unwrap();
    cluster.jackdaw(&["config", "set", "--topic", TABLE, "remote.backup.enable=true"]);

    wait_backed_up(&bucket, &mut leader_other_than(&cluster, 2).1, TABLE);
    cluster.kill_all(&[1, 2, 3]);
    let dir = tempfile::TempDir::new().unwrap();
    restore(&bucket, dir.path(), &["--yes", "--brokers", "1"]).expect(0);
    let broker = options(&bucket).data_dir(dir.path()).start();
    wait_served(&mut broker.client(), TABLE);
    assert_history(&mut broker.client(), TABLE, 0, 0..12);
}

#[test]
fn a_replica_that_missed_a_tombstone_downloads_the_backup_in_an_unclean_election_and_keeps_its_log_until_it_can() {
    let (bucket, mut table) = (Bucket::new(), Table::default());
    let (mut cluster, mut client) = two_replicas(&bucket, COMPACTED);
    table.put(&mut client, "deleted");
    table.put(&mut client, "kept");
    cluster.stop(3);
    cluster.wait_isr(TABLE, 0, &[2]);
    let tombstone = table.write(&mut client, "deleted", None, None);
    table.compact_away(&mut client, tombstone);
    // The new backup has no tombstone.
    requests::alter_topic(&mut cluster.client(1), TABLE, &[(ENABLE, "false")]);
    table.put(&mut client, "last");
    wait_restorable(&bucket, "no backup", |it| end_offset(it, TABLE) == Some(0));
    requests::alter_topic(&mut cluster.client(1), TABLE, &[(ENABLE, "true")]);
    wait_backed_up(&bucket, &mut client, TABLE);

    cluster.stop(2);
    let last = objects(&bucket, "segment").pop().unwrap();
    let intact = std::fs::read(&last).unwrap();
    // In the trailer, so that the batches can be compared with the log.
    let mut corrupt = intact.clone();
    *corrupt.last_mut().unwrap() ^= 1;
    std::fs::write(&last, corrupt).unwrap();
    cluster.start_node(3);
    wait_error(&mut cluster.client(3), "start the former leader");
    let log = std::fs::read(cluster.data_dir(3).join(format!("{TABLE}-0/{:020}.log", 0))).unwrap();
    assert!(log.windows(7).any(|key| key == b"deleted"));
    std::fs::write(&last, intact).unwrap();
    table.check(&mut leader_other_than(&cluster, 2).1);
}

#[test]
fn a_backup_that_an_unclean_election_of_a_tiered_partition_has_outdated_replaces_no_record() {
    let bucket = Bucket::new();
    let configs = [(ENABLE, "true"), ("retention.ms", "-1"), ("internal.segment.bytes", "2048")];
    let (mut cluster, mut client) = two_replicas(&bucket, &configs);
    fill(&mut client, TABLE, 0, 0..12);
    cluster.stop(3);
    fill(&mut client, TABLE, 0, 12..18);
    wait_backed_up(&bucket, &mut client, TABLE);
    requests::alter_topic(&mut client, TABLE, &[("remote.storage.enable", "true")]);
    let tiered_end = wait_tiered(&mut client, TABLE, 0, 1);
    cluster.stop(2);
    cluster.start_node(3);
    let (_, mut client) = leader_other_than(&cluster, 2);
    assert_eq!(requests::produce(&mut client, TABLE, 0, &Batch::of(["acknowledged"])), 12);
    requests::delete_records(&mut client, TABLE, 0, tiered_end);

    cluster.stop(3);
    cluster.start_node(3);
    let (_, mut client) = leader_other_than(&cluster, 2);
    assert_eq!(read(&mut client, TABLE, 0, 12..13)[0].text(), "acknowledged");
}

#[test]
fn a_replica_that_was_down_when_the_backup_was_deleted_aborts_its_transactions() {
    elect_short_replica_after_deletion(Some(7));
}

#[test]
fn the_replicas_agree_on_the_gap_that_a_deleted_backup_leaves() {
    elect_short_replica_after_deletion(None);
}

/// `producer` writes the replica's last record.
fn elect_short_replica_after_deletion(producer: Option<i64>) {
    let (bucket, mut table) = (Bucket::new(), Table::default());
    let (mut cluster, mut client) = two_replicas(&bucket, &[(ENABLE, "true"), ("retention.ms", "-1")]);
    table.put(&mut client, "kept");
    table.write(&mut client, "last", Some("value"), producer);
    cluster.stop(3);
    if let Some(id) = producer {
        table.end(&mut client, id, false);
    }
    for key in ["lost", "also lost"] {
        table.put(&mut client, key);
    }
    let end = wait_backed_up(&bucket, &mut client, TABLE);
    cluster.stop(2);
    requests::alter_topic(&mut cluster.client(1), TABLE, &[(ENABLE, "false")]);
    table.truncate(2);

    cluster.start_node(3);
    let (_, mut client) = leader_other_than(&cluster, 2);
    assert_eq!(table.put(&mut client, "new"), end);
    table.check(&mut client);
    cluster.start_node(2);
    cluster.wait_isr(TABLE, 0, &[2, 3]);
    cluster.stop(3);
    table.check(&mut leader_other_than(&cluster, 3).1);
}

#[test]
fn a_restored_partition_needs_only_its_first_replica_and_no_empty_one_succeeds_it() {
    let (bucket, mut table) = (Bucket::new(), Table::default());
    let (mut cluster, mut client) = two_replicas(&bucket, COMPACTED);
    table.put(&mut client, "key");
    wait_backed_up(&bucket, &mut client, TABLE);
    cluster.kill_all(&[1, 2, 3]);
    (1..=3).for_each(|id| cluster.wipe(id));
    restore(&bucket, cluster.data_dir(1), &["--config", cluster.config(1).to_str().unwrap(), "--yes"]).expect(0);
    cluster.start_node(1);
    let clean = [("unclean.leader.election.enable", "false"), ("min.insync.replicas", "2")];
    requests::alter_topic(&mut cluster.client(1), TABLE, &clean);
    cluster.start_node(2);
    table.check(&mut leader_other_than(&cluster, 3).1);

    // Broker 2 now has the only copy.
    requests::alter_topic(&mut cluster.client(1), TABLE, &[(ENABLE, "false")]);
    cluster.stop(2);
    cluster.start_node(3);
    wait_unfenced(&mut cluster.client(1), 3);
    cluster.start_node(2);
    cluster.wait_isr(TABLE, 0, &[2, 3]);
    table.check(&mut leader_other_than(&cluster, 0).1);
    assert!((1..=3).all(|id| !cluster.data_dir(id).join("possible-loss.json").exists()));
}
