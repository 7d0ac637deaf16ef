use jackdaw_client::{Partition, Topic};

use super::*;

/// One view of a topic whose partitions have these nodes in sync.
fn view(in_sync: &[&[i32]]) -> Topics {
    let partition = |ids: &&[i32]| Partition {
        leader: ids[0],
        leader_epoch: 0,
        replicas: vec![1, 2, 3],
        in_sync: ids.to_vec(),
        error_code: 0,
    };
    let partitions = (0..).zip(in_sync.iter().map(partition)).collect();
    let topic = Topic { name: "t".to_owned(), id: uuid::Uuid::nil(), internal: false, partitions };
    BTreeMap::from([(topic.name.clone(), topic)])
}

#[test]
fn the_last_replicas_are_those_of_the_partition_with_the_fewest_that_are_in_order() {
    let lists = [vec![1, 2, 3], vec![3, 1], vec![2]];
    assert_eq!(fewest(&lists, &[]), [2]);
    assert_eq!(fewest(&lists, &[2]), [1, 3]);
    assert_eq!(fewest(&lists, &[1, 2]), [3]);
    assert_eq!(fewest(&lists, &[1, 2, 3]), Vec::<usize>::new());
}

#[test]
fn a_disk_can_go_only_if_every_partition_is_complete_on_another_node_that_is_in_order() {
    let whole = view(&[&[1, 2, 3], &[2, 3, 1]]);
    let can_go = |beside: &[usize], views: &[Topics]| -> Vec<usize> {
        (1..=5).filter(|node| can_lose(*node, beside, 5, views, &Eligible::new())).collect()
    };
    assert_eq!(can_go(&[], std::slice::from_ref(&whole)), [1, 2, 3, 4, 5]);
    // What only node 2 has would be lost with its disk.
    assert_eq!(can_go(&[], &[view(&[&[1, 2, 3], &[2]])]), [1, 3, 4, 5]);
    // What node 1 has does not count while a fault is done to it.
    assert_eq!(can_go(&[1], &[view(&[&[1, 2], &[2, 3]])]), [1, 3, 4, 5]);
    // Somebody has heard that of one partition only node 1 is in sync now.
    assert_eq!(can_go(&[], &[whole.clone(), view(&[&[1], &[2, 1]])]), [2, 3, 4, 5]);
    assert_eq!(can_go(&[], &[]), Vec::<usize>::new(), "nobody said anything");
}

#[test]
fn the_disk_of_the_last_one_in_sync_can_go_if_another_one_in_order_is_eligible() {
    let views = [view(&[&[1, 2, 3], &[2]])];
    let can_go = |beside: &[usize], eligible: &[i32]| {
        can_lose(2, beside, 5, &views, &Eligible::from([(("t".to_owned(), 1), eligible.to_vec())]))
    };
    assert!(can_go(&[], &[3]) && can_go(&[1], &[1, 3]));
    assert!(!can_go(&[], &[2]) && !can_go(&[3], &[3]));
}

#[test]
fn a_disk_can_go_only_if_most_of_the_other_voters_are_in_order() {
    let whole = [view(&[&[1, 2, 3]])];
    let can_go = |beside: &[usize], nodes: usize| -> Vec<usize> {
        (1..=nodes).filter(|node| can_lose(*node, beside, nodes, &whole, &Eligible::new())).collect()
    };
    assert_eq!(can_go(&[], 3), [1, 2, 3]);
    assert_eq!(can_go(&[1], 3), [1], "its own disk only");
    assert_eq!(can_go(&[1], 5), [1, 2, 3, 4, 5]);
    assert_eq!(can_go(&[1, 4], 5), [1, 4]);
}
