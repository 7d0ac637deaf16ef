use jackdaw_client::{Partition, text};
use jackdaw_protocol::store_report::PartitionLoss;

use super::*;

/// The loss of a topic with two partitions, after these reports of a partition and its loss.
fn loss(reports: &[(i32, i64)]) -> String {
    let partition = Partition { leader: 1, leader_epoch: 0, in_sync: vec![1], replicas: vec![1], error_code: 0 };
    let partitions = [(0, partition.clone()), (1, partition)].into();
    let mut coverage = Coverage::default();
    for &(index, ms) in reports {
        let partition = PartitionLoss::default().with_index(index).with_loss_ms(ms);
        coverage.add(&TopicReport::default().with_name(text("t")).with_partitions(vec![partition]));
    }
    coverage.of(&Topic { name: "t".to_owned(), id: uuid::Uuid::nil(), internal: false, partitions }).to_string()
}

#[test]
fn a_topic_has_the_loss_of_its_worst_partition() {
    assert_eq!(loss(&[(0, 0), (1, 0)]), "nothing");
    assert_eq!(loss(&[(0, 1), (1, 0)]), "the last 1s");
    assert_eq!(loss(&[(0, 5000), (1, 90_000), (1, 0)]), "the last 1m 30s");
    assert_eq!(loss(&[(0, LOSES_EVERYTHING)]), "everything");
}

#[test]
fn a_partition_without_a_report_is_unknown() {
    for reports in [&[][..], &[(0, 0), (0, 0)], &[(0, 5000), (1, -1)]] {
        assert_eq!(loss(reports), "an unknown part");
    }
}
