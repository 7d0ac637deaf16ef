//! The Schema Registry on real nodes: its ids through failovers, and its topic.

mod validation;

use std::collections::BTreeMap;
use std::process::Command;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};

use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::broker::binary;
use jackdaw_test_support::commands::{self, Ended};
use jackdaw_test_support::registry::{LISTENER, Registry, avro};
use jackdaw_test_support::{Broker, Cluster, ClusterOptions, Options, requests};
use serde_json::json;

use crate::configs::{self, BROKER};

const TOPIC: &str = "_schemas";

fn options() -> Options {
    Options::new().set(LISTENER.0, LISTENER.1)
}

fn registry(cluster: &Cluster, node: i32) -> Registry {
    Registry::of(&cluster.said(node))
}

fn jackdaw(broker: &Broker, line: &str) -> Ended {
    commands::run(Command::new(binary()).args(line.split(' ')).args(["-b", &broker.address().to_string()]), "")
}

/// A broker without the listener, to whose `_schemas` another registry has written id 41.
fn with_another_registry() -> Broker {
    let broker = Broker::start();
    requests::create_topic(&mut broker.client(), TOPIC, 1);
    let value = json!({ "subject": "old", "version": 1, "id": 41, "schema": avro("Old"), "deleted": false });
    let batch = Batch::of([value.to_string()]).key(r#"{"keytype":"SCHEMA","subject":"old","version":1,"magic":1}"#);
    requests::produce(&mut broker.client(), TOPIC, 0, &batch);
    broker
}

/// karapace 876
#[test]
fn concurrent_writers_get_distinct_ids_through_a_failover() {
    let mut cluster = ClusterOptions::nodes(3).set(LISTENER.0, LISTENER.1).start();
    let (assigned, is_over) = (Mutex::new(BTreeMap::new()), AtomicBool::new(false));
    let write = |node: i32, registry: Registry| {
        for name in (0..).map(|n| format!("n{node}_{n}")).take_while(|_| !is_over.load(Ordering::Relaxed)) {
            let body = json!({ "schema": avro(&name) }).to_string();
            let Ok(response) = registry.try_call(&format!("POST /subjects/{name}/versions"), &body) else { return };
            if let Some(id) = response.ok().and_then(|it| it["id"].as_i64()) {
                assert_eq!(assigned.lock().unwrap().insert(id, (node, name)), None, "id {id}");
            }
        }
    };
    let wait_for_writes = |cluster: &Cluster, node: i32| {
        let count = || assigned.lock().unwrap().values().filter(|it| it.0 == node).count();
        let before = count();
        cluster.wait_for("more registrations", |_| (count() >= before + 5).then_some(()));
    };
    // The scope owns the cluster, so that a failure ends the writers.
    let (mut cluster, leader) = std::thread::scope(|scope| {
        for node in 1..=3 {
            let registry = registry(&cluster, node);
            scope.spawn(move || write(node, registry));
        }
        (1..=3).for_each(|node| wait_for_writes(&cluster, node));
        let leader = cluster.leader(TOPIC, 0);
        cluster.kill(leader);
        (1..=3).filter(|node| *node != leader).for_each(|node| wait_for_writes(&cluster, node));
        is_over.store(true, Ordering::Relaxed);
        (cluster, leader)
    });
    cluster.start_node(leader);
    for registry in (1..=3).map(|node| registry(&cluster, node)) {
        for (id, (_, name)) in assigned.lock().unwrap().iter() {
            assert_eq!(registry.schema(*id), Ok(avro(name)), "id {id}");
        }
    }
}

#[test]
fn every_node_knows_a_change_at_once_and_serves_known_schemas_without_a_leader() {
    let mut cluster = ClusterOptions::nodes(3).set(LISTENER.0, LISTENER.1).start();
    let nodes = [1, 2, 3].map(|node| registry(&cluster, node));
    for round in 0..6 {
        let name = format!("s{round}");
        let id = nodes[round % 3].register(&name, &avro(&name)).unwrap();
        assert_eq!(nodes[(round + 1) % 3].schema(id), Ok(avro(&name)));
        assert_eq!(nodes[(round + 2) % 3].call("GET /subjects").unwrap()[round], name);
    }
    let leader = cluster.leader(TOPIC, 0);
    let shorten = ("internal.schema.registry.read.max.ms", "1000");
    assert_eq!(configs::set(&cluster, (leader + 1) % 3 + 1, BROKER, "", shorten), (0, String::new()));
    cluster.kill_all(&[leader, leader % 3 + 1]);
    let survivor = &nodes[(leader as usize + 1) % 3];
    assert_eq!(survivor.schema(1), Ok(avro("s0")));
    assert_eq!(survivor.register("s1", &avro("s1")), Ok(2));
    assert_eq!(survivor.schema(7), Err(50001), "an error is not \"not found\"");
}

/// schema-registry 299, 1075
#[test]
fn the_topic_of_another_registry_is_adopted_protected_and_released() {
    let mut broker = with_another_registry();
    broker.stop();
    broker.start_again_with(options());
    broker.wait_for_log("has adopted _schemas");
    let registry = Registry::of(&broker.said());
    assert_eq!(registry.schema(41), Ok(avro("Old")));
    assert_eq!(registry.register("new", &avro("New")), Ok(42));

    broker.stop();
    broker.start_again_with(Options::new());
    for line in [
        "config set --topic _schemas cleanup.policy=compact,delete",
        "config set --topic _schemas cleanup.policy=delete schema.registry.managed=false",
        "config set --topic _schemas unclean.leader.election.enable=true",
        "topic delete _schemas --yes",
        "topic alter _schemas --partitions 2",
    ] {
        assert!(jackdaw(&broker, line).expect(1).err.contains("built-in Schema Registry"), "{line}");
    }
    let produce = || requests::produce_bytes(&mut broker.client(), TOPIC, 0, Batch::tombstone("k").bytes()).error_code;
    assert_eq!(produce(), 17);
    jackdaw(&broker, "config set --topic _schemas schema.registry.managed=false").expect(0);
    assert_eq!(produce(), 0);
}

#[test]
fn doctor_counts_the_stored_schemas_that_do_not_parse() {
    let mut broker = with_another_registry();
    let batch = Batch::of([json!({ "id": 42, "schema": "\"Undefined\"" }).to_string()]);
    requests::produce(
        &mut broker.client(),
        TOPIC,
        0,
        &batch.key(r#"{"keytype":"SCHEMA","subject":"bad","version":3}"#),
    );
    broker.stop();
    broker.start_again_with(options());
    broker.wait_for_log("has adopted _schemas");
    let report = jackdaw(&broker, "doctor").expect(1).out;
    assert!(["1 stored schema does not parse", "bad:3", "Undefined"].iter().all(|it| report.contains(it)), "{report}");
    Registry::of(&broker.said()).call("DELETE /subjects/bad").unwrap();
    jackdaw(&broker, "doctor").expect(0);
}

#[test]
fn only_old_java_clients_get_responses_without_the_newer_members() {
    let broker = options().start();
    let (registry, body) = (Registry::of(&broker.said()), json!({ "schema": avro("A") }).to_string());
    let members = |agent: &str, request: &str| {
        let client = Registry { headers: format!("User-Agent: {agent}\r\n"), ..registry.clone() };
        let response = client.try_call(request, &body).unwrap().unwrap();
        Vec::from_iter(response.as_object().unwrap().keys().cloned()).join(" ")
    };
    for (request, old, new) in [
        ("POST /subjects/a/versions", "id", "id guid subject version"),
        ("POST /subjects/a", "subject version id schema", "subject version id guid schema ts"),
        ("GET /subjects/a/versions/latest", "subject version id schema", "subject version id guid schema ts"),
        ("GET /schemas/ids/1?fetchMaxId=false", "schema", "subject version guid schema ts deleted"),
    ] {
        assert_eq!(["Java/1.8.0_292", "shop Java/11.0.2"].map(|agent| members(agent, request)), [old; 2]);
        let others = ["curl/8.0", "Java-http-client/17", "Java/17\r\nConfluent-Accept-Unknown-Properties: true"];
        assert_eq!(others.map(|agent| members(agent, request)), [new; 3]);
    }
    assert_eq!(members("Java/17", "POST /subjects/a/versions?normalize=false"), "id guid subject version");
    let rules = json!({ "ruleSet": { "domainRules": [{ "type": "ENCRYPT" }] } }).to_string();
    registry.try_call("POST /subjects/a/versions", &rules).unwrap().unwrap();
    assert_eq!(members("Java/17", "GET /subjects/a/versions/latest"), "subject version id ruleSet schema");
}

#[test]
fn a_mirror_brings_a_registry_along_which_is_read_only_until_the_promotion() {
    let (source, target) = (with_another_registry(), options().start());
    let registry = Registry::of(&target.said());
    assert_eq!(registry.call("GET /subjects"), Ok(json!([])));
    jackdaw(&target, &format!("mirror create old --topics * --from {}", source.address())).expect(0);
    target.wait_for("the copied schema", || registry.schema(41) == Ok(avro("Old")));
    assert_eq!(registry.register("old", &avro("Old")), Ok(41));
    assert_eq!(registry.register("new", &avro("New")), Err(42205));
    jackdaw(&target, "mirror promote old --quiet 0s --yes").expect(0);
    let [first, second] = ["New", "Newer"].map(|name| registry.register(name, &avro(name)).unwrap());
    assert!(first > 1_000_000 && second == first + 1, "the source may have assigned further ids: {first} {second}");
}

#[test]
fn the_ids_of_a_lost_single_replica_are_not_assigned_again() {
    let mut broker = options().start();
    assert_eq!(Registry::of(&broker.said()).register("a", &avro("A")), Ok(1));
    broker.stop();
    std::fs::remove_dir_all(broker.data_dir().join("_schemas-0")).unwrap();
    broker.start_again();
    assert!(Registry::of(&broker.said()).register("b", &avro("B")).unwrap() > 1_000_000);
}

#[test]
fn an_id_that_an_unclean_election_has_lost_is_not_assigned_again() {
    let options = ClusterOptions::nodes(1).and_brokers(2).set("offsets.topic.replication.factor", 1);
    let mut cluster = options.set_of(2, LISTENER.0, LISTENER.1).set_of(3, LISTENER.0, LISTENER.1).start();
    (2..=3).for_each(|node| cluster.start_node(node));
    assert_eq!(registry(&cluster, 2).register("a", &avro("A")), Ok(1));
    cluster.jackdaw(&["topic", "reassign", TOPIC, "--replicas", "2,3", "--yes"]);
    cluster.stop(3);
    assert_eq!(registry(&cluster, 2).register("b", &avro("B")), Ok(2));
    cluster.stop(2);
    cluster.start_node(3);
    cluster.wait_for("the election", |it| it.try_jackdaw(&["topic", "elect", TOPIC, "--unclean", "--yes"]).ok());
    let [first, second] = ["C", "D"].map(|name| registry(&cluster, 3).register(name, &avro(name)).unwrap());
    assert!(first > 2 && second == first + 1, "{first} {second}");
}

/// karapace PR 375
#[test]
fn a_deleted_id_is_not_assigned_again_after_compaction_and_a_crash() {
    let mut broker = options().set("log.cleaner.backoff.ms", 20).start();
    let registry = Registry::of(&broker.said());
    assert_eq!(registry.register("first", &avro("First")), Ok(1));
    let eager = [("segment.ms", "1"), ("delete.retention.ms", "0"), ("min.cleanable.dirty.ratio", "0")];
    requests::alter_topic(&mut broker.client(), TOPIC, &eager);
    registry.call("DELETE /subjects/first").unwrap();
    registry.call("DELETE /subjects/first?permanent=true").unwrap();
    broker.wait_for("the compaction", || {
        registry.try_call("PUT /config", r#"{"compatibility":"FULL"}"#).unwrap().unwrap();
        let values = requests::read_all(&mut broker.client(), TOPIC, 0).into_iter().filter_map(|it| it.value);
        !values.into_iter().any(|it| String::from_utf8_lossy(&it).contains("First"))
    });
    broker.kill();
    broker.start_again();
    assert_eq!(Registry::of(&broker.said()).register("second", &avro("Second")), Ok(2));
}

#[test]
fn forms_of_web_pages_and_schemas_beyond_the_limit_are_rejected() {
    let broker = options().set("schema.registry.max.bytes", 1_000).start();
    let registry = Registry::of(&broker.said());
    for headers in ["Content-Type: text/plain\r\n", "Origin: http://example.org\r\n"] {
        assert_eq!(Registry { headers: headers.to_owned(), ..registry.clone() }.register("a", &avro("A")), Err(415));
    }
    assert_eq!(registry.register("a", &avro("A")), Ok(1));
    assert_eq!(registry.register("b", &avro("B")), Err(42209));
}

#[test]
fn a_wrong_listener_setting_fails_startup() {
    for (name, value, advice) in [
        ("schema.registry.listener", "8081", "HOST:PORT"),
        ("schema.registry.listener", "https://127.0.0.1:0", "listener PLAINTEXT is PLAINTEXT"),
        ("schema.registry.security.listener", "OTHER", "one of PLAINTEXT"),
    ] {
        let error = String::from_utf8(options().set(name, value).refused().stderr).unwrap();
        assert!(error.contains(name) && error.contains(advice), "{error}");
    }
}
