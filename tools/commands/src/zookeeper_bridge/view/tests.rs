use jackdaw_client::topic_name;
use jackdaw_protocol::messages::metadata_response::MetadataResponseTopic;

use super::*;
use crate::zookeeper_bridge::testing::{topic, view};

fn merge<const N: usize>(views: [(i32, View); N]) -> Option<View> {
    View::merge(views.into_iter().map(|(id, view)| (format!("host{id}:9092"), view)).collect())
}

#[test]
fn a_lagging_broker_hides_no_topic_partition_or_leader() {
    let mut grown = topic(1, 3);
    grown.partitions[0] = Partition { leader: 2, leader_epoch: 1, replicas: vec![1, 2], isr: vec![2] };
    let current = view(&[1, 2], &[("new", topic(2, 1)), ("orders", grown)]);
    let lagging = view(&[1, 2], &[("orders", topic(1, 2))]);
    assert_eq!(merge([(1, lagging.clone()), (2, current.clone())]), Some(current.clone()));
    assert_eq!(merge([(1, current.clone()), (2, lagging)]), Some(current));
}

#[test]
fn a_fenced_broker_that_still_responds_is_ignored() {
    let (current, isolated) = (view(&[2, 3], &[]), view(&[1, 2, 3], &[("deleted", topic(1, 1))]));
    assert_eq!(merge([(1, isolated), (2, current.clone()), (3, current.clone())]), Some(current));
}

#[test]
fn a_view_is_complete_only_with_every_live_broker() {
    assert!(!merge([(1, view(&[1, 2], &[]))]).unwrap().complete);
    assert_eq!(merge([(1, view(&[2], &[]))]), None);
    assert_eq!(merge([]), None);
}

#[test]
fn a_view_is_incomplete_while_a_starting_broker_does_not_list_itself() {
    let merged = merge([(1, view(&[1, 2], &[])), (2, view(&[1], &[]))]).unwrap();
    assert_eq!(merged, View { complete: false, ..view(&[1], &[]) });
}

#[test]
fn a_topic_with_an_error_or_with_two_ids_is_uncertain() {
    let failed = MetadataResponseTopic::default().with_name(Some(topic_name("orders"))).with_error_code(5);
    let with_id = |id| view(&[1, 2], &[("orders", topic(id, 1))]);
    let merged = merge([(1, with_id(1)), (2, with_id(2))]).unwrap();
    for view in [View::of(MetadataResponse::default().with_topics(vec![failed])), merged] {
        assert!(view.topics.is_empty() && view.uncertain.contains("orders"));
    }
}
