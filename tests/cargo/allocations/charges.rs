//! The charges to `metadata.max.bytes.per.type` and `producer.state.max.bytes`, compared with the memory that stays allocated.
//! `tests/cargo/amplification/charges.rs` does the same for groups and transactions.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use jackdaw_broker_core::limits::PRODUCER_ENTRY_BYTES;
use jackdaw_broker_core::metadata::access::{AccessChange, DelegationToken, Limit, ScramCredential};
use jackdaw_broker_core::metadata::growth::usage_by_type;
use jackdaw_broker_core::metadata::image::Configs;
use jackdaw_broker_core::metadata::mirrors::{Mirror, Properties};
use jackdaw_broker_core::metadata::record::Record;
use jackdaw_protocol::records::{Batch, BatchBuilder, Codec};
use jackdaw_security::Principal;
use jackdaw_security::acl::PatternType::{Literal, Prefixed};
use jackdaw_storage::{Append, AppendOptions, LogConfig, LogDir, LogDirOptions, Origin};

use crate::metadata_changes::{Node, access, acl, id};

const ENTRIES: usize = 2_000;
/// The average that the system's allocator adds to an allocation.
const OVERHEAD: i64 = 16;

/// The memory that `work` leaves allocated.
fn retained(work: impl FnOnce()) -> usize {
    let measured = allocation_counter::measure(work);
    usize::try_from(measured.bytes_current + OVERHEAD * measured.count_current).unwrap()
}

fn charged(node: &Node) -> usize {
    usage_by_type(&node.published).iter().map(|(_, bytes)| bytes).sum()
}

/// Each kind of entry must be charged at least its memory, and at most two and a half times as much.
#[track_caller]
fn assert_charges(given: impl Fn() -> Vec<Record>, kinds: &[(&str, &dyn Fn(usize) -> Record)]) {
    let mut wrong = Vec::new();
    for (kind, entry) in kinds {
        let mut node = Node::with(given().into_iter());
        let add = |first: usize| node.commit(&Vec::from_iter((first..first + 100).map(entry)));
        let used = retained(|| (0..ENTRIES).step_by(100).for_each(add)) / ENTRIES;
        let charge = charged(&node) / ENTRIES;
        println!("{kind}: {used} bytes, charged {charge}");
        wrong.extend((!(used..=used * 5 / 2).contains(&charge)).then_some((kind, used, charge)));
    }
    assert!(wrong.is_empty(), "kind, memory and charge: {wrong:?}");
}

fn configs(count: usize) -> Configs {
    (0..count).map(|number| (format!("some.setting.{number}"), "1000000".to_owned())).collect()
}

#[test]
fn acls_are_charged_for_their_principals_patterns_and_hosts() {
    let (any, host) = (|| "*".to_owned(), |n: usize| Ipv4Addr::from(n as u32).to_string());
    // Binary names give a trie the most inner nodes.
    let binary = |n: usize| format!("{n:b}").parse::<usize>().unwrap();
    assert_charges(
        Vec::new,
        &[
            ("two services for each topic", &|n| acl(n, Literal, n / 4, n / 2 % 100, any())),
            ("distinct topics", &|n| acl(n, Literal, n, 0, any())),
            ("binary prefixes", &|n| acl(n, Prefixed, binary(n + 2048), 0, any())),
            ("distinct principals", &|n| acl(n, Literal, 0, n, any())),
            ("distinct hosts", &|n| acl(n, Literal, 0, 0, host(n))),
            ("nothing shared", &|n| acl(n, Literal, n, n, host(n))),
        ],
    );
}

#[test]
fn deleting_acls_returns_their_charge() {
    let entry = |n: usize| acl(n, Literal, n % 7, n % 5, Ipv4Addr::from(n as u32 % 3).to_string());
    let mut node = Node::with((0..100).map(entry));
    node.commit(&Vec::from_iter((0..100).map(|n| access(AccessChange::AclDeleted { id: id(n) }))));
    assert_eq!(charged(&node), 0);
}

#[test]
fn credentials_and_tokens_are_charged_their_memory() {
    let credential = |n: usize| {
        let key = vec![0; 64];
        let credential = ScramCredential { salt: key.clone(), stored_key: key.clone(), server_key: key, iterations: 1 };
        let (user, mechanism) = (format!("user-{n}"), "SCRAM-SHA-512".to_owned());
        access(AccessChange::ScramCredential { user, mechanism, credential: Some(credential) })
    };
    let token = |n: usize, renewers| {
        let (owner, requester) = (Principal::user(format!("user-{n}")), Principal::user("admin"));
        let renewers = vec![requester.clone(); renewers];
        let token = DelegationToken { owner, requester, renewers, issue_ms: 0, expiry_ms: 1, max_ms: 1 };
        access(AccessChange::DelegationToken { id: id(n).to_string(), token: Some(token) })
    };
    assert_charges(Vec::new, &[("user", &credential), ("token", &|n| token(n, 0)), ("renewers", &|n| token(n, 20))]);
}

#[test]
fn quotas_are_charged_their_memory() {
    const RATES: [&str; 4] =
        ["producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate"];
    let quota = |types: &[&str], name: String, keys: &[&str]| {
        let entity = types.iter().map(|it| ((*it).to_owned(), Some(name.clone()))).collect();
        let limits = BTreeMap::from_iter(keys.iter().map(|key| ((*key).to_owned(), Limit(1e6))));
        access(AccessChange::Quotas { entity, limits })
    };
    assert_charges(
        Vec::new,
        &[
            ("one rate", &|n| quota(&["user"], format!("name-{n}"), &RATES[..1])),
            ("all rates", &|n| quota(&["client-id"], format!("name-{n}"), &RATES)),
            ("user and client", &|n| quota(&["user", "client-id"], format!("name-{n}"), &RATES)),
            ("address", &|n| quota(&["ip"], Ipv4Addr::from(n as u32).to_string(), &["connection_creation_rate"])),
        ],
    );
}

#[test]
fn configs_and_mirrors_are_charged_their_memory() {
    let mirror = |n: usize| {
        let mirror = Mirror {
            bootstrap_servers: vec!["source:9092".to_owned(); 3],
            properties: Properties(configs(3)),
            topic_patterns: vec!["orders*".to_owned(); 10],
            ..Mirror::default()
        };
        Record::MirrorChanged { name: format!("mirror-{n}"), mirror: Some(mirror) }
    };
    let of_group = |n: usize, count| Record::GroupConfigsChanged { group: format!("g{n}"), configs: configs(count) };
    assert_charges(
        Vec::new,
        &[
            ("one group config", &|n| of_group(n, 1)),
            ("many group configs", &|n| of_group(n, 30)),
            ("subscription", &|n| Record::ClientMetricsChanged { name: format!("s{n}"), configs: configs(3) }),
            ("broker config", &|n| Record::BrokerConfigsChanged { broker: Some(n as i32), configs: configs(1) }),
            ("mirror", &mirror),
        ],
    );
    let topic = |n| Record::TopicCreated {
        name: format!("t{n}"),
        id: id(n),
        assignments: vec![vec![1]],
        configs: Configs::new(),
    };
    let configs = Configs::from([("retention.ms".to_owned(), "1000000".to_owned())]);
    assert_charges(
        || (0..ENTRIES).map(topic).collect(),
        &[("topic config", &|n| Record::TopicConfigsChanged { id: id(n), configs: configs.clone() })],
    );
}

#[test]
fn producers_are_charged_their_memory_also_when_their_map_has_just_grown() {
    let temp = tempfile::tempdir().unwrap();
    let dir = LogDir::open(temp.path(), LogDirOptions::new(1), &|_| LogConfig::default(), &|_| {}).unwrap();
    let log = dir.create("orders", id(0), 0, LogConfig::default()).unwrap();
    let append = |producer_id: i64| {
        let mut builder = BatchBuilder::new(Codec::None).producer(producer_id, 0, 0);
        builder.push(1, None, None, &[]);
        let (batch, mut results) = (Batch::check(builder.build()).unwrap(), Vec::new());
        let append = Append { batch: &batch, origin: Origin::Client, leader_epoch: 0 };
        log.append(&[append], AppendOptions::default(), 1, &mut results);
        results.remove(0).unwrap();
    };
    append(0);
    // A hash map doubles when seven eighths of it are used.
    let producers = 4096 * 7 / 8 + 1;
    let used = retained(|| (1..producers).for_each(append)) / producers as usize;
    assert!((used..=2 * used).contains(&PRODUCER_ENTRY_BYTES), "a producer takes {used} bytes");
}
