use super::*;

fn topics(leader: i32, in_sync: &[i32]) -> Topics {
    let partition =
        Partition { leader, leader_epoch: 0, replicas: vec![1, 2, 3], in_sync: in_sync.to_vec(), error_code: 0 };
    let partitions = BTreeMap::from([(0, partition)]);
    BTreeMap::from([(
        "t".to_owned(),
        Topic { name: "t".to_owned(), id: uuid::Uuid::nil(), internal: false, partitions },
    )])
}

#[test]
fn a_node_that_was_replaced_is_told_from_one_that_nobody_missed() {
    let before = topics(1, &[1, 2, 3]);
    let found = |now: &Topics, victim| change(&before, now, &[victim]);
    assert_eq!(found(&before, 1), Change::default());
    assert_eq!(found(&topics(2, &[2, 3]), 1), Change { replaced: 1, dropped: 1, led_anew: 1 });
    assert_eq!(found(&topics(2, &[2, 3]), 3), Change { replaced: 0, dropped: 0, led_anew: 1 });
    assert_eq!(found(&topics(1, &[1, 2]), 3), Change { replaced: 0, dropped: 1, led_anew: 0 });
}

#[test]
fn rolling_restart_took_effect_if_every_leader_handed_over_a_partition() {
    let led = |epochs: [i32; 2]| {
        let mut led = topics(1, &[1, 2, 3]);
        for topic in led.values_mut() {
            let first = topic.partitions[&0].clone();
            let of = |(index, leader_epoch)| (index, Partition { leader: index + 1, leader_epoch, ..first.clone() });
            topic.partitions = (0..).zip(epochs).map(of).collect();
        }
        led
    };
    let before = led([0, 0]);
    assert_eq!(handed_over(&before, &led([2, 1])), Ok("2 partitions in a new leader epoch".to_owned()));
    assert_eq!(handed_over(&before, &led([2, 0])), Err("node 2 never gave up leadership".to_owned()));
    assert!(handed_over(&before, &Topics::new()).is_err());
    assert!(handed_over(&Topics::new(), &before).is_err());
}

#[test]
fn who_is_behind_neither_names_the_leader_nor_shows_a_change() {
    let (old, mut new) = (topics(1, &[1, 2, 3]), topics(2, &[2, 3]));
    let partitions = new.values_mut().flat_map(|topic| topic.partitions.values_mut());
    partitions.for_each(|partition| partition.leader_epoch = 1);
    for order in [[&old, &new], [&new, &old]] {
        let mut known = Topics::new();
        order.into_iter().for_each(|seen| learn(&mut known, seen.clone()));
        assert_eq!(known["t"].partitions[&0].leader, 2);
    }
    assert_eq!(change(&new, &old, &[2]), Change::default());
}
