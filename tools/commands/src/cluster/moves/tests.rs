use super::*;

#[test]
fn a_move_has_arrived_only_if_the_partition_has_the_replicas_it_was_to_have() {
    let step = Move {
        topic: "t".into(),
        index: 0,
        from: vec![1, 2],
        to: vec![3, 2],
        bytes: Some(1),
        reason: jackdaw_balancer::plan::Reason::Requested,
    };
    assert_eq!(end_of(&step, Some(&[2, 3]), false), Some(MOVED));
    for (replicas, end) in [(Some(&[1, 2][..]), GIVEN_UP), (Some(&[3, 2, 1]), GIVEN_UP), (None, TOPIC_DELETED)] {
        assert_eq!((end_of(&step, replicas, false), end_of(&step, replicas, true)), (None, Some(end)));
    }
}
