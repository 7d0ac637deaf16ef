use super::*;
use crate::zookeeper_bridge::testing::{SESSION, commit, data, published, put, topic, view};

#[test]
fn one_bridge_is_active_and_its_successor_increments_the_epoch() {
    let view = view(&[1], &[("orders", topic(1, 1))]);
    assert_eq!(owner(&Tree::default(), "ours", 8), Ok(Owner::Vacant));
    let mut tree = published(&view);
    assert_eq!(owner(&tree, "ours", SESSION.session), Ok(Owner::ThisBridge));
    assert_eq!(owner(&tree, "ours", 8), Ok(Owner::OtherBridge));
    tree.update(CONTROLLER, None);
    assert_eq!(owner(&tree, "ours", 8), Ok(Owner::Vacant));
    let claim = claim(&tree, &view, &SESSION);
    commit(&mut tree, &claim);
    assert_eq!(data(&tree, CONTROLLER_EPOCH), "2");
}

#[test]
fn the_tree_of_another_cluster_is_refused() {
    let refusal = owner(&published(&view(&[1], &[])), "theirs", 8).unwrap_err();
    assert!(refusal.contains("another cluster") && refusal.contains("\"ours\""), "{refusal}");
}

#[test]
fn the_tree_of_a_running_or_stopped_kafka_is_refused() {
    for (path, data) in [
        ("/controller", r#"{"version":1,"brokerid":0}"#),
        ("/brokers/ids/0", r#"{"version":1,"host":"kafka","port":9092}"#),
        ("/cluster/id", r#"{"version":"1","id":"ours"}"#),
        ("/brokers/topics/orders/partitions", ""),
    ] {
        let mut tree = Tree::default();
        put(&mut tree, "/brokers/topics/orders", r#"{"version":1,"partitions":{"0":[0]}}"#);
        assert_eq!(owner(&tree, "ours", 8), Ok(Owner::Vacant));
        put(&mut tree, path, data);
        let refusal = owner(&tree, "ours", 8).unwrap_err();
        assert!(refusal.contains("Kafka cluster") && refusal.contains(path), "{refusal}");
    }
}
