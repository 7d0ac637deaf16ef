//! A replica that has never had a log has lost nothing.

use jackdaw_test_support::Cluster;

use super::{create_topic, leader, start_cluster};

fn assert_broker_3_leads_alone(mut cluster: Cluster) {
    cluster.wait_for("no leader", |cluster| (leader(cluster)? == -1).then_some(()));
    cluster.start_node(3);
    cluster.wait_for("broker 3 to lead", |cluster| (leader(cluster)? == 3).then_some(()));
    cluster.start_node(2);
    cluster.wait_isr("orders", 0, &[2, 3]);
    assert!([2, 3].iter().all(|id| !cluster.data_dir(*id).join("possible-loss.json").exists()));
}

#[test]
fn replica_that_crashes_before_it_creates_its_log_stays_eligible() {
    let mut cluster = start_cluster();
    // A shutdown completes the background work of the first startup.
    for id in [2, 3] {
        cluster.stop(id);
        cluster.start_node(id);
    }
    cluster.wait_for("three brokers", |cluster| (cluster.metadata_of(1, None)?.brokers.len() == 3).then_some(()));
    [2, 3].into_iter().for_each(|id| cluster.pause(id));
    create_topic(&cluster);
    [2, 3].into_iter().for_each(|id| cluster.kill(id));
    assert_broker_3_leads_alone(cluster);
}

#[test]
fn replica_that_is_down_at_the_creation_is_eligible_until_a_record_can_be_committed() {
    let mut cluster = start_cluster();
    cluster.stop(3);
    create_topic(&cluster);
    cluster.kill(2);
    assert_broker_3_leads_alone(cluster);
}

#[test]
fn replica_that_has_lost_the_copy_id_of_an_unsynced_log_stays_eligible() {
    let mut cluster = start_cluster();
    cluster.stop(3);
    create_topic(&cluster);
    cluster.start_node(3);
    cluster.wait_isr("orders", 0, &[2, 3]);
    [3, 2].into_iter().for_each(|id| cluster.kill(id));
    // What a power failure leaves before the first flush.
    std::fs::remove_file(cluster.data_dir(3).join("orders-0/copy-id")).unwrap();
    std::fs::write(cluster.data_dir(3).join("synced-logs"), "0\n").unwrap();
    assert_broker_3_leads_alone(cluster);
}
