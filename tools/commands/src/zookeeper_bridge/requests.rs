//! Finds the changes that Kafka's tools have requested by writing to ZooKeeper. Pure.

use std::collections::BTreeMap;

use jackdaw_admin::retention::PROTECTION;
use uuid::Uuid;

use super::tree::{Tree, Znode};
use super::view::{Topic, View};
use super::znodes::{self, Configs, DELETE_TOPICS, TOPICS};

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Request {
    Create {
        assignment: Vec<Vec<i32>>,
        configs: Configs,
    },
    /// `assignment` has the replicas of the new partitions only.
    AddPartitions {
        total: usize,
        assignment: Vec<Vec<i32>>,
    },
    /// A config without a value is reset to its default.
    AlterConfigs(BTreeMap<String, Option<String>>),
    Delete(Uuid),
    /// A request that cannot be executed, with the reason.
    Invalid(String),
}

/// The requests in the tree, each with the name of its topic. `configs` are those of the cluster's topics.
pub(super) fn find(tree: &Tree, view: &View, configs: &BTreeMap<String, Configs>) -> Vec<(String, Request)> {
    let mut requests = Vec::new();
    for (name, node) in tree.children(TOPICS).filter(|(name, _)| !view.uncertain.contains(*name)) {
        let mut found = |request: Result<Option<Request>, String>| {
            let request = request.unwrap_or_else(|reason| Some(Request::Invalid(reason)));
            requests.extend(request.map(|request| (name.to_owned(), request)));
        };
        if znodes::published_id(tree, name).is_none() {
            found(creation(tree, name, node, view.topics.get(name)));
        } else if let Some(topic) = view.topics.get(name).filter(|topic| znodes::is_published(tree, name, topic)) {
            found(added_partitions(tree, name, node, topic));
            found(altered_configs(tree, name, configs.get(name)));
            found(deletion(tree, name, topic));
        }
    }
    requests
}

fn creation(tree: &Tree, name: &str, node: &Znode, existing: Option<&Topic>) -> Result<Option<Request>, String> {
    let assignment = znodes::parse_assignment(node)?;
    if let Some(topic) = existing {
        let as_requested = topic.partitions.iter().map(|partition| &partition.replicas).eq(&assignment);
        return if as_requested { Ok(None) } else { Err("it already exists, with another assignment".to_owned()) };
    }
    let configs = tree.get(&znodes::config_path(name)).map(znodes::parse_configs).transpose()?;
    Ok(Some(Request::Create { assignment, configs: configs.unwrap_or_default() }))
}

fn added_partitions(tree: &Tree, name: &str, node: &Znode, topic: &Topic) -> Result<Option<Request>, String> {
    // A bridge writes this while it removes a large topic.
    if node.data == znodes::EMPTY_ASSIGNMENT.as_bytes() {
        return Ok(None);
    }
    let mut assignment = znodes::parse_assignment(node)?;
    let (total, existing) = (assignment.len(), topic.partitions.len());
    // Partitions that have a state were published from a more recent view.
    let is_request = total > existing && total > tree.children(&znodes::partitions_path(name)).count();
    Ok(is_request.then(|| Request::AddPartitions { total, assignment: assignment.split_off(existing) }))
}

fn altered_configs(tree: &Tree, name: &str, current: Option<&Configs>) -> Result<Option<Request>, String> {
    let node = tree.get(&znodes::config_path(name)).filter(|node| !znodes::is_from_bridge(node));
    let (Some(node), Some(current)) = (node, current) else { return Ok(None) };
    let wanted = znodes::parse_configs(node)?;
    // The znode replaces all configs, and its writer may not know of this one.
    if current.get(PROTECTION).is_some_and(|value| value == "true") && !wanted.contains_key(PROTECTION) {
        return Err(format!(
            "it omits {PROTECTION}=true. To remove the protection: jackdaw topic alter {name} --delete-config {PROTECTION}"
        ));
    }
    let keys = wanted.keys().chain(current.keys()).filter(|key| wanted.get(*key) != current.get(*key));
    let changes: BTreeMap<_, _> = keys.map(|key| (key.clone(), wanted.get(key).cloned())).collect();
    Ok((!changes.is_empty()).then_some(Request::AlterConfigs(changes)))
}

fn deletion(tree: &Tree, name: &str, topic: &Topic) -> Result<Option<Request>, String> {
    match tree.get(&format!("{DELETE_TOPICS}/{name}")) {
        Some(_) if topic.internal => Err("an internal topic cannot be deleted".to_owned()),
        marker => Ok(marker.map(|_| Request::Delete(topic.id))),
    }
}

#[cfg(test)]
mod tests;
