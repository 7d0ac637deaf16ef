use super::*;
use crate::zookeeper_bridge::testing::{no_configs, published, put, topic, view};

const THREE_PARTITIONS: &str = r#"{"version":1,"partitions":{"2":[2,1],"0":[1,2],"1":[1,2]}}"#;

fn orders() -> View {
    view(&[1, 2], &[("orders", topic(1, 2))])
}

/// The requests after a tool has written `nodes` into the tree of `orders()`, when the cluster has become `view`.
fn requests(nodes: &[(&str, &str)], view: &View) -> Vec<Request> {
    let mut tree = published(&orders());
    nodes.iter().for_each(|(path, data)| put(&mut tree, path, data));
    find(&tree, view, &no_configs(view)).into_iter().map(|(_, request)| request).collect()
}

#[test]
fn a_new_topic_node_requests_its_assignment_and_configs() {
    let nodes =
        [("/config/topics/new", r#"{"config":{"retention.ms":"5"}}"#), ("/brokers/topics/new", THREE_PARTITIONS)];
    let assignment = vec![vec![1, 2], vec![1, 2], vec![2, 1]];
    let configs = [("retention.ms".to_owned(), "5".to_owned())].into();
    assert_eq!(requests(&nodes, &orders()), [Request::Create { assignment, configs }]);
}

#[test]
fn a_published_topic_that_was_deleted_in_the_cluster_is_not_recreated() {
    assert_eq!(requests(&[], &view(&[1, 2], &[])), []);
    assert_eq!(requests(&[("/brokers/topics/orders", THREE_PARTITIONS)], &view(&[1, 2], &[])), []);
}

#[test]
fn requests_for_an_earlier_topic_of_the_same_name_are_ignored() {
    let nodes = [("/brokers/topics/orders", THREE_PARTITIONS), ("/admin/delete_topics/orders", "")];
    assert_eq!(requests(&nodes, &view(&[1, 2], &[("orders", topic(2, 1))])), []);
    let added = Request::AddPartitions { total: 3, assignment: vec![vec![2, 1]] };
    assert_eq!(requests(&nodes, &orders()), [added, Request::Delete(Uuid::from_u128(1))]);
}

#[test]
fn a_stale_view_does_not_turn_published_partitions_into_a_request() {
    assert_eq!(requests(&[], &view(&[1, 2], &[("orders", topic(1, 1))])), []);
}

#[test]
fn only_configs_that_a_tool_has_written_are_a_request() {
    let mut tree = published(&orders());
    let configs = [("orders".to_owned(), [("a".to_owned(), "1".to_owned())].into())].into();
    assert_eq!(find(&tree, &orders(), &configs), []);
    put(&mut tree, "/config/topics/orders", r#"{"version":1,"config":{"b":"2"}}"#);
    let changes = [("a".to_owned(), None), ("b".to_owned(), Some("2".to_owned()))].into();
    assert_eq!(find(&tree, &orders(), &configs), [("orders".to_owned(), Request::AlterConfigs(changes))]);
}

#[test]
fn malformed_requests_and_the_deletion_of_internal_topics_are_invalid() {
    for data in ["", "[]", r#"{"partitions":{}}"#, r#"{"partitions":{"1":[1]}}"#, r#"{"partitions":{"-1":[1]}}"#] {
        assert!(matches!(requests(&[("/brokers/topics/new", data)], &orders())[..], [Request::Invalid(_)]), "{data}");
    }
    let nodes = [("/config/topics/new", "{"), ("/brokers/topics/new", THREE_PARTITIONS)];
    assert!(matches!(requests(&nodes, &orders())[..], [Request::Invalid(_)]));
    let internal = view(&[1, 2], &[("orders", Topic { internal: true, ..topic(1, 2) })]);
    assert!(matches!(requests(&[("/admin/delete_topics/orders", "")], &internal)[..], [Request::Invalid(_)]));
}

#[test]
fn configs_that_omit_the_deletion_protection_are_invalid() {
    let mut tree = published(&orders());
    let configs = [("orders".to_owned(), [(PROTECTION.to_owned(), "true".to_owned())].into())].into();
    put(&mut tree, "/config/topics/orders", r#"{"version":1,"config":{}}"#);
    assert!(matches!(find(&tree, &orders(), &configs)[..], [(_, Request::Invalid(_))]));
    put(&mut tree, "/config/topics/orders", r#"{"version":1,"config":{"deletion.protection.enable":"false"}}"#);
    assert!(matches!(find(&tree, &orders(), &configs)[..], [(_, Request::AlterConfigs(_))]));
}
