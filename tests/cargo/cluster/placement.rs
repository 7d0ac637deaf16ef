//! Which brokers get the replicas of a new topic, and whose defaults apply.

use jackdaw_test_support::messages::MetadataRequest;
use jackdaw_test_support::messages::metadata_request::MetadataRequestTopic;
use jackdaw_test_support::{Client, Cluster, ClusterOptions, requests};

const INVALID_REPLICATION_FACTOR: i16 = 38;

/// Starts node 1, which is the controller, and broker 2.
fn start(options: ClusterOptions) -> Cluster {
    let mut cluster = options.and_brokers(1).start();
    cluster.start_node(2);
    cluster.wait_for("two brokers", |cluster| (cluster.metadata_of(1, None)?.brokers.len() == 2).then_some(()));
    cluster
}

/// Creates a topic with two replicas, and returns the error code.
fn create(cluster: &Cluster, name: &str) -> i16 {
    let mut request = requests::create_request(name, 1, &[]);
    request.topics[0].replication_factor = 2;
    cluster.client(1).call(7, &request).topics[0].error_code
}

#[test]
fn topic_is_created_while_a_broker_that_it_needs_is_shut_down() {
    let mut cluster = start(ClusterOptions::nodes(1));
    cluster.stop(2);
    assert_eq!(create(&cluster, "orders"), 0);
    cluster.wait_isr("orders", 0, &[1]);
    cluster.start_node(2);
    cluster.wait_isr("orders", 0, &[1, 2]);
}

#[test]
fn cordon_applies_without_a_heartbeat() {
    const BROKER: i8 = 4;
    const SET: i8 = 0;
    const DELETE: i8 = 1;
    let mut cluster = start(ClusterOptions::nodes(1));
    cluster.kill(2);
    let mut controller = Client::connect(cluster.controller_address(1));
    let cases = [
        (SET, Some("*"), INVALID_REPLICATION_FACTOR),
        (SET, Some(""), 0),
        (SET, cluster.data_dir(2).to_str(), INVALID_REPLICATION_FACTOR),
        (DELETE, None, 0),
    ];
    for (number, (operation, value, expected)) in cases.into_iter().enumerate() {
        let request = requests::alter_request(BROKER, "2", "cordoned.log.dirs", operation, value);
        assert_eq!(requests::alter(&mut controller, &request).0, 0, "{value:?}");
        assert_eq!(create(&cluster, &format!("orders-{number}")), expected, "{value:?}");
    }
}

#[test]
fn auto_creation_uses_the_controllers_default_unless_the_broker_sets_one() {
    let options = ClusterOptions::nodes(1).set("auto.create.topics.enable", true).set_of(1, "num.partitions", 3);
    let cluster = start(options.set_of(1, "default.replication.factor", 1).set_of(2, "default.replication.factor", 2));
    let topic = MetadataRequestTopic::default().with_name(Some(requests::topic("orders")));
    let request = MetadataRequest::default().with_topics(Some(vec![topic])).with_allow_auto_topic_creation(true);
    let partitions = cluster.wait_for("the topic", |cluster| {
        Some(cluster.ask(2, 12, &request)?.topics.remove(0).partitions).filter(|partitions| !partitions.is_empty())
    });
    assert_eq!((partitions.len(), partitions[0].replica_nodes.len()), (3, 2));
}
