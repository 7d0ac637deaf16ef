use jackdaw_admin::members::named;
use jackdaw_client::topic_name;
use jackdaw_protocol::messages::list_partition_reassignments_response::{
    OngoingPartitionReassignment, OngoingTopicReassignment,
};

use super::*;

#[test]
fn a_partition_that_is_moving_counts_as_arrived() {
    let ids = |ids: &[i32]| ids.iter().copied().map(BrokerId).collect();
    let partition = OngoingPartitionReassignment::default()
        .with_partition_index(1)
        .with_replicas(ids(&[4, 1, 3]))
        .with_adding_replicas(ids(&[4]))
        .with_removing_replicas(ids(&[3]));
    let topic = OngoingTopicReassignment::default().with_name(topic_name("t")).with_partitions(vec![partition.clone()]);
    let ongoing = ListPartitionReassignmentsResponse::default().with_topics(vec![topic]);
    let part = |index, replicas: &[i32]| Part {
        topic: "t".into(),
        index,
        replicas: replicas.to_vec(),
        bytes: Some(7),
        ..Part::default()
    };
    let mut parts = [part(0, &[1, 3]), part(1, &[4, 1, 3])];
    let moving = arrive(&mut parts, &ongoing);
    assert_eq!(parts, [part(0, &[1, 3]), part(1, &[4, 1])]);
    assert_eq!(
        moving,
        [Move {
            topic: "t".into(),
            index: 1,
            from: vec![1, 3],
            to: vec![4, 1],
            bytes: Some(7),
            reason: Reason::Requested
        }]
    );
    assert_eq!(named(&ongoing).collect::<Vec<_>>(), [("t".to_owned(), 1)]);
}
