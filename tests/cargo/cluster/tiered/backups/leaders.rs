//! Backups of replicated partitions: clean and unclean elections, and a restore of three nodes.

use jackdaw_test_support::{Cluster, ClusterOptions};

use super::*;
use crate::tiered::restore::restore;
use crate::tiered::support::wait_unfenced;

fn start(options: ClusterOptions) -> Cluster {
    SETTINGS.iter().fold(options, |options, (key, value)| options.set(key, value)).start()
}

fn leader_other_than(cluster: &Cluster, former: i32) -> (i32, Client) {
    let leader = cluster.wait_leader(TABLE, 0, |leader| leader > 0 && leader != former);
    let mut client = cluster.client(leader);
    wait_served(&mut client, TABLE);
    (leader, client)
}

#[test]
fn a_new_leader_continues_the_backup_and_a_restore_brings_back_all_replicas() {
    let (bucket, mut table) = (Bucket::new(), Table::default());
    let mut cluster = start(bucket.cluster(3).set("min.insync.replicas", 2));
    cluster.create_topic(TABLE, 1, 3, COMPACTED);
    let (first, mut client) = leader_other_than(&cluster, 0);
    for key in 0..20 {
        table.put(&mut client, &(key % 15).to_string());
    }
    wait_backed_up(&bucket, &mut client, TABLE);
    cluster.stop(first);
    let before = objects(&bucket, "segment");
    let (second, mut client) = leader_other_than(&cluster, first);
    table.write(&mut client, "3", None, None);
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

#[test]
fn a_replica_that_missed_a_tombstone_downloads_the_backup_in_an_unclean_election() {
    let (bucket, mut table) = (Bucket::new(), Table::default());
    let options = bucket.cluster(1).and_brokers(2).set("log.cleaner.replica.wait.ms", 0);
    let mut cluster = start(options.set("unclean.leader.election.enable", true).set("min.insync.replicas", 1));
    let mut request = requests::create_request(TABLE, -1, COMPACTED);
    request.topics[0].replication_factor = -1;
    request.topics[0].assignments = vec![Default::default()];
    request.topics[0].assignments[0].broker_ids = vec![2.into(), 3.into()];
    (2..=3).for_each(|id| cluster.start_node(id));
    (2..=3).for_each(|id| wait_unfenced(&mut cluster.client(1), id));
    assert_eq!(cluster.client(1).call(5, &request).topics[0].error_code, 0);
    let (_, mut client) = leader_other_than(&cluster, 3);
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
    cluster.start_node(3);
    table.check(&mut leader_other_than(&cluster, 2).1);
}
