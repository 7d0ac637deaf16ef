//! What it costs to ask the access rules, with ten thousand of them.

#![allow(clippy::unwrap_used, reason = "a benchmark that cannot be set up must stop")]

use std::net::IpAddr;

use divan::{Bencher, black_box};
use jackdaw_broker::Broker;
use jackdaw_broker::authorizer::{Action, Requester};
use jackdaw_broker::start::StartOptions;
use jackdaw_broker_core::config::{Config, ConfigSources};
use jackdaw_broker_core::metadata::access::AccessChange;
use jackdaw_broker_core::metadata::record::Record;
use jackdaw_security::Principal;
use jackdaw_security::acl::{Acl, Index, Operation, PatternType, Permission, ResourceType, WILDCARD};
use tokio::runtime::Runtime;
use uuid::Uuid;

const RULES: usize = 10_000;

fn main() {
    divan::main();
}

/// Rule `at` of so many users: for a topic of its own, or for every topic of a team.
fn rule(at: usize, users: usize) -> Acl {
    let pattern = if at.is_multiple_of(4) { PatternType::Prefixed } else { PatternType::Literal };
    Acl {
        resource_type: ResourceType::Topic,
        resource: format!("team-{:04}.orders", at / users),
        pattern,
        principal: if at.is_multiple_of(100) {
            Principal::user(WILDCARD)
        } else {
            Principal::user(format!("user-{}", at % users))
        },
        host: if at.is_multiple_of(10) { "10.0.0.1".to_owned() } else { WILDCARD.to_owned() },
        operation: if at.is_multiple_of(3) { Operation::Write } else { Operation::Read },
        permission: if at.is_multiple_of(50) { Permission::Deny } else { Permission::Allow },
    }
}

fn ask(bencher: Bencher, users: usize, topic: &str) {
    let rules: Vec<Acl> = (0..RULES).map(|at| rule(at, users)).collect();
    let index = Index::new(&rules);
    let (principal, host): (_, IpAddr) = (Principal::user("user-7"), "10.0.0.1".parse().unwrap());
    bencher.bench(|| {
        let rights = index.rights(black_box(&principal), host, ResourceType::Topic, black_box(topic));
        rights.allows(Operation::Read)
    });
}

/// By how many users share the rules.
#[divan::bench(args = [10, 1000])]
fn a_topic_with_rules(bencher: Bencher, users: usize) {
    ask(bencher, users, "team-0005.orders");
}

#[divan::bench(args = [10, 1000])]
fn a_topic_without_rules(bencher: Bencher, users: usize) {
    ask(bencher, users, "team-0005.payments");
}

/// What a request waits for: the answer of a broker with ten super users.
#[divan::bench(args = [10, 1000])]
fn the_check_of_a_request(bencher: Bencher, users: usize) {
    let (runtime, dir) = (Runtime::new().unwrap(), tempfile::tempdir().unwrap());
    let super_users = (0..10).map(|at| format!("User:admin-{at}")).collect::<Vec<_>>().join(";");
    let settings = [
        ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
        ("super.users", super_users.as_str()),
    ];
    let sources = ConfigSources {
        overrides: settings.map(|(key, value)| (key.to_owned(), value.to_owned())).into(),
        data_dir: Some(dir.path().join("data")),
        listen: vec!["127.0.0.1:0".to_owned()],
        ..ConfigSources::default()
    };
    let running =
        runtime.block_on(Broker::start(Config::load(&sources).unwrap().config, StartOptions::default())).unwrap();
    let broker = running.broker.clone();
    let create = |at| AccessChange::AclCreated { id: Uuid::new_v4(), acl: rule(at, users) };
    let records: Vec<Record> = (0..RULES).map(|at| Record::AccessChanged { change: create(at) }).collect();
    runtime.block_on(async { broker.topics.change(|_| (records, ())) }).unwrap();
    let (authorizer, principal) = (broker.authorizer.as_ref().unwrap(), Principal::user("user-7"));
    let requester = Requester { principal: &principal, host: "10.0.0.2".parse().unwrap(), api_key: 0 };
    let action = Action { operation: Operation::Write, resource_type: ResourceType::Topic, name: "team-0005.orders" };
    assert!(authorizer.is_allowed(&broker.topics, requester, action));
    bencher.bench(|| authorizer.is_allowed(&broker.topics, black_box(requester), black_box(action)));
    runtime.block_on(running.stop());
}

/// What a change of the rules costs each broker, once.
#[divan::bench]
fn arrange(bencher: Bencher) {
    let rules: Vec<Acl> = (0..RULES).map(|at| rule(at, 1000)).collect();
    bencher.bench(|| Index::new(black_box(&rules)));
}
