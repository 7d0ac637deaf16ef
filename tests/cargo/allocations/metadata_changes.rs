//! One metadata change among 1,000 entries of its kind, and among 10,000.

use std::collections::BTreeMap;
use std::sync::Arc;

use jackdaw_broker_core::config::Config;
use jackdaw_broker_core::controller::testing::command;
use jackdaw_broker_core::metadata::access::{AccessChange, DelegationToken, Limit, ScramCredential};
use jackdaw_broker_core::metadata::growth;
use jackdaw_broker_core::metadata::image::{Configs, Image};
use jackdaw_broker_core::metadata::machine::{CommandResult, MetadataMachine, result_of};
use jackdaw_broker_core::metadata::record::{PartitionState, Record};
use jackdaw_broker_core::quota::Quotas;
use jackdaw_quorum::{At, Machine};
use jackdaw_security::Principal;
use jackdaw_security::acl::{Acl, Operation, PatternType, Permission, ResourceType};
use uuid::Uuid;

use crate::Cost;

/// The changes that one measurement adds up, so that the split of a node does not decide it.
const CHANGES: usize = 20;

/// A node's state machine, with the readers that keep its previous state alive.
pub(crate) struct Node {
    machine: MetadataMachine,
    pub(crate) published: Image,
    quotas: Quotas,
    config: Config,
}

impl Node {
    pub(crate) fn with(records: impl Iterator<Item = Record>) -> Node {
        let (machine, mut config) = (MetadataMachine::new(Arc::default()), Config::default());
        config.memory.metadata_bytes_per_type = usize::MAX;
        let mut node = Node { machine, published: Image::default(), quotas: Quotas::new(&config), config };
        node.commit(&records.collect::<Vec<_>>());
        node
    }

    /// Checks, applies and publishes one command.
    pub(crate) fn commit(&mut self, records: &[Record]) {
        let decided_on = self.machine.catalog();
        growth::check(decided_on.image(), records, &self.config.memory).unwrap();
        let reply = self.machine.apply(At::default(), command(decided_on.image().version, records));
        assert!(matches!(result_of(&reply), CommandResult::Applied(_)));
        let image = self.machine.catalog().image().clone();
        self.quotas.follow(&image.access.quotas);
        assert!(image.topics_removed_since(&self.published).count() <= records.len());
        self.published = image;
    }
}

/// Checks that the commands `change(n)` cost less than twice as much among ten times as many entries `existing(n)`.
#[track_caller]
fn assert_flat(existing: impl Fn(usize) -> Record, change: impl Fn(usize) -> Vec<Record>) {
    let [few, many] = [1_000, 10_000].map(|size| {
        let mut node = Node::with((0..size).map(&existing));
        Cost::of(|| (0..CHANGES).for_each(|n| node.commit(&change(n * 37))))
    });
    assert!(many.count < 2 * few.count && many.bytes < 2 * few.bytes, "{few:?} among 1,000, {many:?} among 10,000");
}

/// The same for adding one more entry.
#[track_caller]
fn assert_adding_is_flat(entry: impl Fn(usize) -> Record) {
    assert_flat(&entry, |n| vec![entry(100_000 + n)]);
}

pub(crate) fn id(n: usize) -> Uuid {
    Uuid::from_u128((n as u128 + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835))
}

fn configs(name: &str, value: usize) -> Configs {
    Configs::from([(name.to_owned(), value.to_string())])
}

fn topic(n: usize) -> Record {
    let (name, configs) = (format!("team.topic_{n}"), configs("max.message.bytes", n));
    Record::TopicCreated { name, id: id(n), assignments: vec![vec![1, 2, 3]; 2], configs }
}

fn shrunk(topic: usize, partition: i32) -> Record {
    let state = PartitionState { replicas: vec![1, 2, 3], isr: vec![1, 2], leader: 1, ..PartitionState::default() };
    Record::PartitionChanged { id: id(topic), partition, state }
}

pub(crate) fn access(change: AccessChange) -> Record {
    Record::AccessChanged { change }
}

pub(crate) fn acl(n: usize, pattern: PatternType, resource: usize, user: usize, host: String) -> Record {
    let acl = Acl {
        resource_type: ResourceType::Topic,
        resource: format!("topic-{resource}"),
        pattern,
        principal: Principal::user(format!("user-{user}")),
        host,
        operation: Operation::Read,
        permission: Permission::Allow,
    };
    access(AccessChange::AclCreated { id: id(n), acl })
}

#[test]
fn a_change_of_one_topic_does_not_copy_the_others() {
    assert_flat(topic, |n| vec![Record::TopicConfigsChanged { id: id(n), configs: configs("retention.ms", 1 << 60) }]);
    assert_flat(topic, |n| vec![shrunk(n, 0), shrunk(n + 1, 1)]);
    assert_flat(topic, |n| vec![Record::TopicRemoved { id: id(n) }, topic(100_000 + n)]);
    assert_flat(topic, |n| vec![Record::ProducerIdsAllocated { broker: 1, next: n as i64 }]);
}

#[test]
fn a_command_copies_a_large_topic_once() {
    let assignments = vec![vec![1, 2, 3]; 10_000];
    let wide = Record::TopicCreated { name: "wide".to_owned(), id: id(0), assignments, configs: Configs::new() };
    let mut node = Node::with([wide].into_iter());
    let [one, ten] = [1, 10].map(|count| Cost::of(|| node.commit(&Vec::from_iter((0..count).map(|n| shrunk(0, n))))));
    assert!(ten.bytes < one.bytes * 3 / 2, "{one:?} for one partition, {ten:?} for ten");
}

#[test]
fn one_more_acl_does_not_copy_the_others_or_rebuild_their_index() {
    let anywhere = || "*".to_owned();
    assert_adding_is_flat(|n| acl(n, PatternType::Literal, n, 0, anywhere()));
    assert_adding_is_flat(|n| acl(n, PatternType::Prefixed, n, 0, anywhere()));
    assert_adding_is_flat(|n| acl(n, PatternType::Literal, 0, n, anywhere()));
    assert_adding_is_flat(|n| acl(n, PatternType::Literal, 0, 0, std::net::Ipv4Addr::from(n as u32).to_string()));
    assert_flat(
        |n| acl(n, PatternType::Literal, n, n, anywhere()),
        |n| vec![access(AccessChange::AclDeleted { id: id(n) })],
    );
}

#[test]
fn one_more_user_quota_token_or_group_config_does_not_copy_the_others() {
    assert_adding_is_flat(|n| {
        let key = vec![0; 32];
        let credential =
            ScramCredential { salt: key.clone(), stored_key: key.clone(), server_key: key, iterations: 4096 };
        let (user, mechanism) = (format!("user-{n}"), "SCRAM-SHA-256".to_owned());
        access(AccessChange::ScramCredential { user, mechanism, credential: Some(credential) })
    });
    for kind in ["user", "client-id"] {
        assert_adding_is_flat(|n| {
            let limits = BTreeMap::from([("producer_byte_rate".to_owned(), Limit(1e6))]);
            access(AccessChange::Quotas { entity: vec![(kind.to_owned(), Some(format!("name-{n}")))], limits })
        });
    }
    assert_adding_is_flat(|n| {
        let (owner, requester) = (Principal::user(format!("user-{n}")), Principal::user("admin"));
        let token = DelegationToken { owner, requester, renewers: Vec::new(), issue_ms: 0, expiry_ms: 1, max_ms: 1 };
        access(AccessChange::DelegationToken { id: id(n).to_string(), token: Some(token) })
    });
    assert_adding_is_flat(|n| Record::GroupConfigsChanged { group: format!("g{n}"), configs: configs("key", n) });
}
