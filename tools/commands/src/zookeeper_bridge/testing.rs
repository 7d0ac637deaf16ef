//! Views for tests, and a model of ZooKeeper that applies plans to a tree.

use std::collections::{BTreeMap, BTreeSet};

use uuid::Uuid;

use super::plan::{Plan, plan};
use super::tree::{Tree, Write, Znode};
use super::view::{Broker, Partition, Topic, View};
use super::znodes::{self, Configs, Registration};

pub(super) const SESSION: Registration = Registration { session: 7, protocol: "PLAINTEXT", timestamp_ms: 1000 };

pub(super) fn topic(id: u128, partitions: usize) -> Topic {
    let partition = Partition { leader: 1, leader_epoch: 0, replicas: vec![1, 2], isr: vec![1, 2] };
    Topic { id: Uuid::from_u128(id), internal: false, partitions: vec![partition; partitions] }
}

pub(super) fn view(brokers: &[i32], topics: &[(&str, Topic)]) -> View {
    let broker = |id: &i32| (*id, Broker { host: format!("host{id}"), port: 9092, rack: None });
    View {
        cluster_id: "ours".to_owned(),
        controller: 1,
        brokers: brokers.iter().map(broker).collect(),
        topics: topics.iter().map(|(name, topic)| ((*name).to_owned(), topic.clone())).collect(),
        uncertain: BTreeSet::new(),
        complete: true,
    }
}

pub(super) fn no_configs(view: &View) -> BTreeMap<String, Configs> {
    view.topics.keys().map(|name| (name.clone(), Configs::new())).collect()
}

/// Creates or changes a persistent node, as another client would.
pub(super) fn put(tree: &mut Tree, path: &str, data: &str) {
    let version = tree.get(path).map_or(0, |node| node.version + 1);
    tree.update(path, Some(Znode { data: data.into(), version, owner: 0 }));
}

pub(super) fn data<'a>(tree: &'a Tree, path: &str) -> &'a str {
    str::from_utf8(&tree.get(path).unwrap_or_else(|| panic!("{path} is missing")).data).unwrap()
}

/// Panics where ZooKeeper would reject the transaction.
pub(super) fn commit(tree: &mut Tree, transaction: &[Write]) {
    assert!(transaction.iter().map(|write| write.size() + 100).sum::<usize>() < 1 << 20);
    for write in transaction {
        let path = write.path();
        let node = match write {
            Write::Create { data, ephemeral, .. } => {
                let (parent, _) = path.rsplit_once('/').unwrap();
                assert!(tree.get(path).is_none() && (parent.is_empty() || tree.get(parent).is_some()), "{write:?}");
                let owner = if *ephemeral { SESSION.session } else { 0 };
                Some(Znode { data: data.clone().into(), version: 0, owner })
            }
            Write::Set { data, version, .. } => {
                let node = tree.get(path).unwrap();
                assert_eq!(node.version, *version, "{write:?}");
                Some(Znode { data: data.clone().into(), version: version + 1, owner: node.owner })
            }
            Write::Delete { version, .. } => {
                assert_eq!(tree.get(path).map(|node| node.version), Some(*version), "{write:?}");
                assert_eq!(tree.descendants(path).count(), 0, "{write:?}");
                None
            }
        };
        tree.update(path, node);
    }
}

pub(super) fn plan_for(tree: &Tree, view: &View) -> Plan {
    plan(tree, view, &no_configs(view), &BTreeSet::new(), &SESSION)
}

/// Applies plans until nothing is due, and checks what a watcher sees after each transaction. Returns the paths written.
pub(super) fn converge(tree: &mut Tree, view: &View) -> Vec<String> {
    let is_request = |tree: &Tree, name: &str| znodes::published_id(tree, name).is_none();
    let requests: Vec<String> =
        tree.children(znodes::TOPICS).filter(|(name, _)| is_request(tree, name)).map(|(name, _)| name.into()).collect();
    let mut written = Vec::new();
    for _ in 0..3 {
        for transaction in plan_for(tree, view).transactions {
            commit(tree, &transaction);
            written.extend(transaction.iter().map(|write| write.path().to_owned()));
            for (name, node) in tree.children(znodes::TOPICS).filter(|(name, _)| !requests.iter().any(|r| r == name)) {
                assert!(!is_request(tree, name), "{name} would be taken for a request");
                let touched = transaction.iter().any(|write| write.path().starts_with(&znodes::topic_path(name)));
                let listed = znodes::parse_assignment(node).map_or(0, |assignment| assignment.len());
                for index in (0..listed).filter(|_| touched) {
                    let state = tree.get(&format!("{}/{index}/state", znodes::partitions_path(name))).unwrap();
                    let leader = znodes::field(state, "leader");
                    assert!(leader == -1 || tree.get(&format!("{}/{leader}", znodes::BROKERS)).is_some());
                }
            }
        }
    }
    assert_eq!(plan_for(tree, view).transactions, Vec::<Vec<Write>>::new());
    written
}

/// A tree in which `view` is published.
pub(super) fn published(view: &View) -> Tree {
    let mut tree = Tree::default();
    let claim = super::ownership::claim(&tree, view, &SESSION);
    commit(&mut tree, &claim);
    converge(&mut tree, view);
    tree
}
