//! Decides whether a bridge may write to a tree. Pure.
//!
//! Bridges elect the active one as Kafka's controllers did: it holds the ephemeral `/controller` and has incremented
//! `/controller_epoch`, whose version each of its transactions checks.

use super::tree::{Tree, Write};
use super::view::View;
use super::znodes::{self, BROKERS, CLUSTER_ID, CONTROLLER, CONTROLLER_EPOCH, Registration, TOPICS};

/// The holder of `/controller`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Owner {
    Vacant,
    ThisBridge,
    OtherBridge,
}

/// Fails with the reason if the tree belongs to Apache Kafka or to another cluster.
pub(super) fn owner(tree: &Tree, cluster_id: &str, session: i64) -> Result<Owner, String> {
    let controller = tree.get(CONTROLLER);
    let brokers = tree.children(BROKERS).map(|(id, node)| (format!("{BROKERS}/{id}"), node));
    let mut registered = controller.map(|node| (CONTROLLER.to_owned(), node)).into_iter().chain(brokers);
    if let Some((path, _)) = registered.find(|(_, node)| node.owner != session && !znodes::is_from_bridge(node)) {
        return Err(format!("it belongs to a running Kafka cluster, which has registered {path}"));
    }
    if let Some(node) = tree.get(CLUSTER_ID) {
        let id = znodes::field(node, "id");
        if id != cluster_id {
            return Err(format!("it belongs to another cluster: {CLUSTER_ID} has the id {id}, not \"{cluster_id}\""));
        }
        if !znodes::is_from_bridge(node) {
            return Err(format!("it holds the metadata of a Kafka cluster, which wrote {CLUSTER_ID}"));
        }
    }
    // Kafka had no cluster id before 0.10.1.
    let is_kafkas = |name: &str| znodes::published_id(tree, name).is_some_and(<[u8]>::is_empty);
    if let Some((name, _)) = tree.children(TOPICS).find(|(name, _)| is_kafkas(name)) {
        return Err(format!("it holds the metadata of a Kafka cluster, which wrote {}", znodes::partitions_path(name)));
    }
    Ok(match controller {
        None => Owner::Vacant,
        Some(node) if node.owner == session => Owner::ThisBridge,
        Some(_) => Owner::OtherBridge,
    })
}

/// The transaction that makes this bridge the active one in a vacant tree.
pub(super) fn claim(tree: &Tree, view: &View, registration: &Registration) -> Vec<Write> {
    let epoch = tree.get(CONTROLLER_EPOCH).and_then(|node| str::from_utf8(&node.data).ok()?.parse::<i32>().ok());
    let epoch = epoch.and_then(|epoch| epoch.checked_add(1)).unwrap_or(1);
    let data = znodes::controller(view.controller, registration);
    let mut writes = vec![Write::Create { path: CONTROLLER.to_owned(), data, ephemeral: true }];
    writes.extend(tree.put(CONTROLLER_EPOCH, epoch.to_string()));
    writes.extend(tree.ensure("/cluster"));
    writes.extend(tree.put(CLUSTER_ID, znodes::cluster_id(&view.cluster_id)));
    writes
}

#[cfg(test)]
mod tests;
