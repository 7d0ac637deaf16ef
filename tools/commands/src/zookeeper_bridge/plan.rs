//! Computes the writes that make the tree match the cluster. Pure.

use std::collections::{BTreeMap, BTreeSet};

use jackdaw_admin::topics::id_text;

use super::tree::{Tree, Write};
use super::view::{Topic, View};
use super::znodes::{self, BROKERS, CONFIG_CHANGES, Configs, DELETE_TOPICS, Registration, TOPICS};

// ZooKeeper drops the connection at a request above 1 MiB. These three limits keep a transaction below that.
const PARTITIONS_PER_TRANSACTION: usize = 500;
const DELETES_PER_TRANSACTION: usize = 1000;
const MAX_ASSIGNMENT_BYTES: usize = 500_000;

/// Requests of Kafka's tools that the bridge does not execute, with the command to use instead.
const UNSUPPORTED: [(&str, &str); 2] = [
    ("/admin/reassign_partitions", "jackdaw topic reassign"),
    ("/admin/preferred_replica_election", "jackdaw topic elect"),
];

#[derive(Debug, Default)]
pub(super) struct Plan {
    /// In order. After each, every published partition has a state, and its leader is registered.
    pub(super) transactions: Vec<Vec<Write>>,
    /// Log lines for when the transactions have succeeded.
    pub(super) changes: Vec<String>,
    pub(super) warnings: Vec<String>,
}

/// `pending` topics have a request in flight and are left unchanged. Every other request in the tree has been executed or
/// rejected, and is removed.
pub(super) fn plan(
    tree: &Tree,
    view: &View,
    configs: &BTreeMap<String, Configs>,
    pending: &BTreeSet<String>,
    registration: &Registration,
) -> Plan {
    let mut plan = Plan::default();
    let mut base: Vec<Write> = znodes::DIRECTORIES.iter().filter_map(|path| tree.ensure(path)).collect();
    base.extend(tree.put(znodes::CLUSTER_ID, znodes::cluster_id(&view.cluster_id)));
    base.extend(tree.put(znodes::CONTROLLER, znodes::controller(view.controller, registration)));
    plan.push(base);
    plan.register_brokers(tree, view, registration);

    let is_settled = |name: &str| !pending.contains(name) && !view.uncertain.contains(name);
    for (name, _) in tree.children(DELETE_TOPICS).filter(|(name, _)| is_settled(name)) {
        // The deletion of a topic that is about to be published waits for that. So does one that a partial view lacks.
        let waits = tree.get(&znodes::topic_path(name)).is_some()
            && match view.topics.get(name) {
                Some(_) => znodes::published_id(tree, name).is_none(),
                None => !view.complete,
            };
        if !waits {
            plan.push(tree.delete(&format!("{DELETE_TOPICS}/{name}")));
        }
    }
    for (name, topic) in view.topics.iter().filter(|(name, _)| is_settled(name)) {
        plan.update_topic(tree, name, topic, configs.get(name), view.complete);
    }
    for (name, _) in tree.children(TOPICS).filter(|(name, _)| is_settled(name) && !view.topics.contains_key(*name)) {
        if view.complete || znodes::published_id(tree, name).is_none() {
            plan.remove_topic(tree, name);
        }
    }

    for (id, _) in tree.children(BROKERS).filter(|(id, _)| !id.parse().is_ok_and(|id| view.brokers.contains_key(&id))) {
        plan.push(tree.delete(&format!("{BROKERS}/{id}")));
        plan.changes.push(format!("unregistered broker {id}"));
    }
    plan.remove_notifications(tree);
    plan
}

impl Plan {
    fn push(&mut self, transaction: Vec<Write>) {
        if !transaction.is_empty() {
            self.transactions.push(transaction);
        }
    }

    fn register_brokers(&mut self, tree: &Tree, view: &View, registration: &Registration) {
        for (id, broker) in &view.brokers {
            let (path, data) = (format!("{BROKERS}/{id}"), znodes::broker(broker, registration));
            if tree.get(&path).is_some_and(|node| node.owner == registration.session && node.data == data.as_bytes()) {
                continue;
            }
            // Clients watch the list of brokers, not their data, so a changed node is recreated.
            let mut writes = tree.delete(&path);
            writes.push(Write::Create { path, data, ephemeral: true });
            self.push(writes);
            self.changes.push(format!("registered broker {id} at {}", broker.address()));
        }
    }

    fn update_topic(&mut self, tree: &Tree, name: &str, topic: &Topic, configs: Option<&Configs>, complete: bool) {
        let partitions_path = znodes::partitions_path(name);
        let is_new = znodes::published_id(tree, name).is_none();
        let (count, published) = (topic.partitions.len(), tree.children(&partitions_path).count());
        if !is_new && (!znodes::is_published(tree, name, topic) || published > count) {
            // The topic was recreated. The next round publishes it.
            if complete {
                self.remove_topic(tree, name);
            }
            return;
        }
        let mut assignment = znodes::assignment(topic, count);
        if assignment.len() > MAX_ASSIGNMENT_BYTES {
            self.warnings.push(format!("cannot publish topic {name}: its {count} partitions do not fit into a znode"));
            return;
        }

        let path = znodes::topic_path(name);
        let node = tree.get(&path);
        let is_current = node.is_some_and(|node| node.data == assignment.as_bytes());
        let listed = match node {
            Some(_) if is_current => count,
            Some(node) => znodes::parse_assignment(node).map_or(0, |assignment| assignment.len()),
            None => 0,
        };
        let mut version = node.map(|node| node.version);
        let mut writes = Vec::new();
        writes.extend(configs.and_then(|configs| tree.put(&znodes::config_path(name), znodes::configs(configs))));
        // A large topic grows in steps, because its partitions do not fit into one transaction.
        for start in (0..count).step_by(PARTITIONS_PER_TRANSACTION) {
            let end = count.min(start + PARTITIONS_PER_TRANSACTION);
            if !is_current && (end == count || end > listed) {
                let data = if end == count { std::mem::take(&mut assignment) } else { znodes::assignment(topic, end) };
                writes.push(match version {
                    Some(version) => Write::Set { path: path.clone(), data, version },
                    None => Write::Create { path: path.clone(), data, ephemeral: false },
                });
                version = Some(version.map_or(0, |version| version.wrapping_add(1)));
            }
            if is_new && start == 0 {
                writes.extend(tree.put(&partitions_path, id_text(topic.id)));
            }
            for (index, partition) in (start..end).zip(&topic.partitions[start..end]) {
                writes.extend(tree.ensure(&format!("{partitions_path}/{index}")));
                let path = format!("{partitions_path}/{index}/state");
                // Only a complete view lowers a leader epoch, as after a restore from a backup.
                let published_epoch = || znodes::field(tree.get(&path)?, "leader_epoch").as_i64();
                if complete || published_epoch() <= Some(partition.leader_epoch.into()) {
                    writes.extend(tree.put(&path, znodes::state(partition)));
                }
            }
            self.push(std::mem::take(&mut writes));
        }
        if published < count {
            self.changes.push(format!("published topic {name} with partition count {count}"));
        }
    }

    /// The topic's node and its `partitions` node are deleted together, because the first alone would be a request.
    fn remove_topic(&mut self, tree: &Tree, name: &str) {
        let mut deletes = tree.delete(&znodes::topic_path(name));
        if deletes.len() > DELETES_PER_TRANSACTION
            && let Some(Write::Delete { path, version }) = deletes.last_mut()
        {
            let data = znodes::EMPTY_ASSIGNMENT.to_owned();
            self.push(vec![Write::Set { path: path.clone(), data, version: *version }]);
            *version = version.wrapping_add(1);
        }
        self.transactions.extend(deletes.rchunks(DELETES_PER_TRANSACTION).rev().map(<[Write]>::to_vec));
        if let Some(last) = self.transactions.last_mut() {
            last.extend(tree.delete(&znodes::config_path(name)));
        }
        self.changes.push(format!("removed topic {name} from ZooKeeper"));
    }

    fn remove_notifications(&mut self, tree: &Tree) {
        for (name, node) in tree.children(CONFIG_CHANGES) {
            // Version 2 has a path, version 1 a type, and Kafka 0.8 wrote only a topic's name.
            let (path, kind) = (znodes::field(node, "entity_path"), znodes::field(node, "entity_type"));
            let entity = path.as_str().or(kind.as_str()).unwrap_or("topics");
            if entity.split('/').next() != Some("topics") {
                let commands = "`jackdaw config`, `jackdaw quota` or `jackdaw user`";
                self.warnings.push(format!("rejected the change of /config/{entity}: use {commands}"));
            }
            self.push(tree.delete(&format!("{CONFIG_CHANGES}/{name}")));
        }
        for (path, command) in UNSUPPORTED.into_iter().filter(|(path, _)| tree.get(path).is_some()) {
            self.warnings.push(format!("rejected the request in {path}: use `{command}`"));
            self.push(tree.delete(path));
        }
    }
}

#[cfg(test)]
mod tests;
