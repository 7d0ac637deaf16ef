//! The paths and JSON formats of Kafka's znodes. Each format has the oldest version that all releases can read. Pure.

use std::collections::BTreeMap;

use jackdaw_admin::topics::id_text;
use serde::Deserialize;
use serde_json::{Value, json};

use super::tree::{Tree, Znode};
use super::view::{Broker, Partition, Topic};

pub(super) const CLUSTER_ID: &str = "/cluster/id";
pub(super) const CONTROLLER: &str = "/controller";
pub(super) const CONTROLLER_EPOCH: &str = "/controller_epoch";
pub(super) const BROKERS: &str = "/brokers/ids";
pub(super) const TOPICS: &str = "/brokers/topics";
pub(super) const TOPIC_CONFIGS: &str = "/config/topics";
pub(super) const CONFIG_CHANGES: &str = "/config/changes";
pub(super) const DELETE_TOPICS: &str = "/admin/delete_topics";
/// Created once, and never read or changed.
pub(super) const CONSUMERS: &str = "/consumers";

/// The subtrees that the bridge reads and watches.
pub(super) const ROOTS: [&str; 6] = ["/cluster", CONTROLLER, CONTROLLER_EPOCH, "/brokers", "/config", "/admin"];

/// The empty nodes that Kafka's tools expect, parents first.
pub(super) const DIRECTORIES: [&str; 12] = [
    "/cluster",
    "/brokers",
    BROKERS,
    TOPICS,
    "/config",
    TOPIC_CONFIGS,
    CONFIG_CHANGES,
    "/config/brokers",
    "/config/clients",
    "/config/users",
    "/admin",
    DELETE_TOPICS,
];

/// A JSON field that marks data as written by a bridge. Kafka's readers ignore it, and its writers drop it.
const MARK: &str = "jackdaw_bridge";

/// The configs that are set on one topic.
pub(super) type Configs = BTreeMap<String, String>;

/// What the ephemeral nodes of one session have in common.
#[derive(Debug)]
pub(super) struct Registration {
    pub(super) session: i64,
    pub(super) protocol: &'static str,
    pub(super) timestamp_ms: i64,
}

pub(super) fn topic_path(name: &str) -> String {
    format!("{TOPICS}/{name}")
}

pub(super) fn partitions_path(name: &str) -> String {
    format!("{TOPICS}/{name}/partitions")
}

pub(super) fn config_path(name: &str) -> String {
    format!("{TOPIC_CONFIGS}/{name}")
}

pub(super) fn cluster_id(id: &str) -> String {
    json!({"version": "1", "id": id, MARK: true}).to_string()
}

pub(super) fn controller(id: i32, registration: &Registration) -> String {
    json!({"version": 1, "brokerid": id, "timestamp": registration.timestamp_ms.to_string(), MARK: true}).to_string()
}

/// Kafka 0.9.0.0 rejects versions above 2, and later releases read their fields in any version.
pub(super) fn broker(broker: &Broker, registration: &Registration) -> String {
    let protocol = registration.protocol;
    // Clients that read these two fields connect without TLS or SASL.
    let (host, port) = if protocol == "PLAINTEXT" { (Some(&broker.host), broker.port) } else { (None, -1) };
    let mut data = json!({
        "version": 2,
        "host": host,
        "port": port,
        "endpoints": [format!("{protocol}://{}", broker.address())],
        "listener_security_protocol_map": {protocol: protocol},
        "jmx_port": -1,
        "timestamp": registration.timestamp_ms.to_string(),
        MARK: true,
    });
    if let Some(rack) = &broker.rack {
        data["rack"] = json!(rack);
    }
    data.to_string()
}

/// The assignment of a topic's first `count` partitions.
pub(super) fn assignment(topic: &Topic, count: usize) -> String {
    let partitions = topic.partitions.iter().take(count).enumerate();
    let partitions: serde_json::Map<String, Value> =
        partitions.map(|(index, partition)| (index.to_string(), json!(partition.replicas))).collect();
    json!({"version": 1, "topic_id": id_text(topic.id), "partitions": partitions}).to_string()
}

pub(super) const EMPTY_ASSIGNMENT: &str = r#"{"version":1,"partitions":{}}"#;

/// The controller epoch is constant, so that a failover of the bridge rewrites no partition.
pub(super) fn state(partition: &Partition) -> String {
    let Partition { leader, leader_epoch, isr, .. } = partition;
    json!({"controller_epoch": 1, "leader": leader, "version": 1, "leader_epoch": leader_epoch, "isr": isr}).to_string()
}

pub(super) fn configs(configs: &Configs) -> String {
    json!({"version": 1, "config": configs, MARK: true}).to_string()
}

/// One field of a node's JSON object; null if it is missing.
pub(super) fn field(node: &Znode, name: &str) -> Value {
    let object = serde_json::from_slice::<Value>(&node.data).ok();
    object.and_then(|mut object| object.get_mut(name).map(Value::take)).unwrap_or_default()
}

pub(super) fn is_from_bridge(node: &Znode) -> bool {
    field(node, MARK) == true
}

/// The id of the topic that is published under this name. A bridge stores it in the `partitions` node, which Kafka's
/// tools never write. So a topic without it is a request, and a topic with it has existed in the cluster.
pub(super) fn published_id<'a>(tree: &'a Tree, name: &str) -> Option<&'a [u8]> {
    tree.get(&partitions_path(name)).map(|node| node.data.as_slice())
}

/// Whether this very topic is published, and not an earlier one of the same name.
pub(super) fn is_published(tree: &Tree, name: &str, topic: &Topic) -> bool {
    published_id(tree, name) == Some(id_text(topic.id).as_bytes())
}

/// The replicas of each partition in a topic's node.
pub(super) fn parse_assignment(node: &Znode) -> Result<Vec<Vec<i32>>, String> {
    #[derive(Deserialize)]
    struct Assignment {
        partitions: BTreeMap<usize, Vec<i32>>,
    }
    let Assignment { partitions } =
        serde_json::from_slice(&node.data).map_err(|error| format!("its assignment is malformed: {error}"))?;
    if partitions.is_empty() || !partitions.keys().copied().eq(0..partitions.len()) {
        return Err("its partitions must be numbered from 0 without gaps".to_owned());
    }
    Ok(partitions.into_values().collect())
}

pub(super) fn parse_configs(node: &Znode) -> Result<Configs, String> {
    #[derive(Deserialize)]
    struct Entity {
        config: Configs,
    }
    let entity = serde_json::from_slice::<Entity>(&node.data);
    entity.map(|entity| entity.config).map_err(|error| format!("its configs are malformed: {error}"))
}
