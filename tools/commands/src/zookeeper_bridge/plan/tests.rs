use serde_json::json;

use super::*;
use crate::zookeeper_bridge::testing::{
    SESSION, commit, converge, data, no_configs, plan_for, published, put, topic, view,
};

const STATE: &str = "/brokers/topics/orders/partitions/1/state";

fn orders() -> View {
    view(&[1, 2], &[("orders", topic(1, 2))])
}

#[test]
fn nodes_have_the_formats_of_kafka() {
    let tree = published(&orders());
    let field = |path: &str, name: &str| znodes::field(tree.get(path).unwrap(), name);
    assert_eq!(data(&tree, STATE), r#"{"controller_epoch":1,"leader":1,"version":1,"leader_epoch":0,"isr":[1,2]}"#);
    assert_eq!(field("/brokers/topics/orders", "partitions"), json!({"0": [1, 2], "1": [1, 2]}));
    assert_eq!((field("/brokers/ids/2", "host"), field("/brokers/ids/2", "port")), (json!("host2"), json!(9092)));
    assert_eq!(field("/brokers/ids/2", "endpoints"), json!(["PLAINTEXT://host2:9092"]));
    assert_eq!(tree.get("/brokers/ids/2").unwrap().owner, SESSION.session);
    assert_eq!((field("/controller", "brokerid"), field("/cluster/id", "id")), (json!(1), json!("ours")));
    assert_eq!(field("/config/topics/orders", "config"), json!({}));
}

#[test]
fn a_secured_listener_is_not_published_as_plaintext() {
    let data = znodes::broker(&orders().brokers[&1], &Registration { protocol: "SASL_SSL", ..SESSION });
    assert!(data.contains(r#""host":null,"port":-1,"endpoints":["SASL_SSL://host1:9092"]"#), "{data}");
}

#[test]
fn a_failover_writes_the_new_leader_before_it_unregisters_the_old_one() {
    let mut tree = published(&orders());
    let mut after = view(&[1], &[("orders", topic(1, 2))]);
    after.topics.get_mut("orders").unwrap().partitions[1].isr = vec![1];
    assert_eq!(converge(&mut tree, &after), [STATE, "/brokers/ids/2"]);
}

#[test]
fn ten_thousand_partitions_are_published_changed_and_removed_in_bounded_transactions() {
    let name = "n".repeat(249);
    let mut large = view(&[1, 2], &[(&name, topic(1, 10_000))]);
    let mut tree = published(&large);
    assert_eq!(tree.children(&znodes::partitions_path(&name)).count(), 10_000);
    large.topics.get_mut(&name).unwrap().partitions[4711].leader = 2;
    assert_eq!(converge(&mut tree, &large), [format!("/brokers/topics/{name}/partitions/4711/state")]);
    let empty = view(&[1, 2], &[]);
    converge(&mut tree, &empty);
    assert_eq!(tree, published(&empty));
}

#[test]
fn a_topic_too_large_for_a_znode_is_reported_and_the_others_are_published() {
    let both = view(&[1, 2], &[("huge", topic(2, 40_000)), ("orders", topic(1, 2))]);
    let tree = published(&both);
    assert_eq!(tree, published(&orders()));
    assert!(plan_for(&tree, &both).warnings[0].starts_with("cannot publish topic huge"));
}

#[test]
fn added_partitions_and_recreated_topics_are_followed() {
    let mut tree = published(&orders());
    assert_eq!(converge(&mut tree, &view(&[1, 2], &[("orders", topic(1, 3))])).len(), 3);
    let recreated = view(&[1, 2], &[("orders", topic(2, 1))]);
    converge(&mut tree, &recreated);
    assert_eq!(tree, published(&recreated));
}

#[test]
fn a_partial_view_or_a_topic_error_removes_nothing() {
    let mut current = orders();
    current.topics.get_mut("orders").unwrap().partitions[1].leader_epoch = 5;
    let mut tree = published(&current);
    for topics in [&[][..], &[("orders", topic(1, 1))], &[("orders", topic(1, 2))], &[("orders", topic(9, 2))]] {
        assert_eq!(converge(&mut tree, &View { complete: false, ..view(&[1, 2], topics) }), [""; 0]);
    }
    assert_eq!(converge(&mut tree, &View { uncertain: ["orders".to_owned()].into(), ..view(&[1, 2], &[]) }), [""; 0]);
}

#[test]
fn overwritten_and_deleted_nodes_are_repaired() {
    let mut tree = published(&orders());
    tree.update(STATE, None);
    put(&mut tree, "/brokers/topics/orders", "garbage");
    tree.update("/brokers/ids/1", None);
    assert_eq!(converge(&mut tree, &orders()), ["/brokers/ids/1", "/brokers/topics/orders", STATE]);
}

#[test]
fn a_request_stays_while_it_is_pending_and_is_removed_once_rejected() {
    let mut tree = published(&orders());
    put(&mut tree, "/config/topics/new", r#"{"version":1,"config":{}}"#);
    // Kafka's tools write the configs first.
    assert_eq!(converge(&mut tree, &orders()), [""; 0]);
    put(&mut tree, "/brokers/topics/new", r#"{"version":1,"partitions":{"0":[9]}}"#);
    put(&mut tree, "/admin/delete_topics/orders", "");
    let pending = ["new".to_owned(), "orders".to_owned()].into();
    assert!(plan(&tree, &orders(), &no_configs(&orders()), &pending, &SESSION).transactions.is_empty());
    converge(&mut tree, &orders());
    assert_eq!(tree, published(&orders()));
}

#[test]
fn unsupported_requests_are_reported_and_removed() {
    let mut tree = published(&orders());
    put(&mut tree, "/admin/reassign_partitions", "{}");
    put(&mut tree, "/config/changes/config_change_1", r#"{"version":2,"entity_path":"clients/app"}"#);
    put(&mut tree, "/config/changes/config_change_2", r#"{"version":2,"entity_path":"topics/orders"}"#);
    put(&mut tree, "/config/changes/config_change_3", r#""orders""#);
    let plan = plan_for(&tree, &orders());
    assert!(matches!(&plan.warnings[..], [a, b] if a.contains("clients/app") && b.contains("jackdaw topic reassign")));
    plan.transactions.iter().for_each(|transaction| commit(&mut tree, transaction));
    assert_eq!(tree, published(&orders()));
}
