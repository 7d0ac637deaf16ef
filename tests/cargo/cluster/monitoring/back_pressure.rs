//! A producer that is faster than the disk is slowed, and the operator can see that.

use std::process::Command;

use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::broker::repository;
use jackdaw_test_support::scrape::{LISTENER, Scrape};
use jackdaw_test_support::{Cluster, ClusterOptions, PATIENCE, requests};
use serde_json::Value;
use tempfile::TempDir;

/// Each sync of the nodes that start from now on takes 30 ms.
pub(super) fn slow_down_syncs(cluster: &mut Cluster, scratch: &TempDir) {
    let library = scratch.path().join("slow_syncs.so");
    let source = repository().join("tests/cargo/cluster/monitoring/slow_syncs.c");
    assert!(Command::new("cc").args(["-shared", "-fPIC", "-o"]).arg(&library).arg(source).status().unwrap().success());
    cluster.environment("LD_PRELOAD", library.to_str().unwrap());
}

/// One node with slow syncs, and with so little memory that a burst ends after 3 MiB.
fn node_with_slow_disk(scratch: &TempDir) -> Cluster {
    let mut cluster = ClusterOptions::nodes(1).set(LISTENER.0, LISTENER.1).set("node.memory.bytes", 64 << 20).prepare();
    slow_down_syncs(&mut cluster, scratch);
    cluster.start_node(1);
    cluster
}

/// The row of `rows` whose `key` is `name`.
fn find(rows: &Value, key: &str, name: &str) -> Option<Value> {
    rows.as_array()?.iter().find(|row| row[key] == name).cloned()
}

#[test]
fn the_slowed_producer_and_its_topic_are_named_and_the_doctor_passes() {
    let scratch = TempDir::new().unwrap();
    let cluster = node_with_slow_disk(&scratch);
    ["import", "orders"].iter().for_each(|name| cluster.create_topic(name, 1, 1, &[]));
    let mut importer = cluster.client(1);
    let request = requests::produce_request("import", 0, 1, Batch::of([vec![0_u8; 500_000]]).bytes());
    // It ends when the node does.
    std::thread::spawn(move || while importer.try_call(9, &request, PATIENCE).is_some() {});

    let json = |arguments: &[&str]| serde_json::from_str::<Value>(&cluster.jackdaw(arguments)).unwrap();
    let advice = cluster.wait_for("the doctor's advice", |cluster| {
        cluster.produce("orders", 0, &Batch::of(["quiet"]));
        find(&json(&["doctor", "--json"])["advice"], "kind", "back-pressure")
    });
    assert_eq!(advice["summary"], "client test is slowed by back-pressure on topic import");

    let top = json(&["top", "--json", "--interval", "500ms"]);
    let share = |tab: &str, key, name| find(&top[tab], key, name).unwrap()["disk_wait_share"].as_f64().unwrap();
    assert!(share("topics", "name", "import") > 0.0 && share("clients", "client_id", "test") > 0.0, "{top:#}");
    assert_eq!(share("topics", "name", "orders"), 0.0);

    let scrape = Scrape::of(&cluster.said(1));
    let held_back = |topic: &str| scrape.get(&format!("jackdaw_topic_backpressure_seconds_total{{topic=\"{topic}\"}}"));
    assert!(held_back("import") > Some(0.0) && held_back("orders") == Some(0.0), "{}", scrape.0);
    assert!(scrape.all("jackdaw_bulk_io_bytes_total{").iter().sum::<f64>() > 0.0, "{}", scrape.0);
    assert_eq!(scrape.all("jackdaw_bulk_io_wait_seconds_total{").len(), 3);
    assert!(scrape.all("jackdaw_bulk_io_window_bytes{")[0] > 0.0);
}

#[test]
fn an_importer_with_acks_all_is_named_and_a_quiet_producer_is_not() {
    let scratch = TempDir::new().unwrap();
    let cluster = node_with_slow_disk(&scratch);
    ["import", "orders"].iter().for_each(|name| cluster.create_topic(name, 1, 1, &[]));
    // One request at a time may fit the window, and then only waits for the disk.
    for _ in 0..5 {
        let mut importer = cluster.client(1);
        let request = requests::produce_request("import", 0, -1, Batch::of([vec![0_u8; 1_000_000]]).bytes());
        std::thread::spawn(move || while importer.try_call(9, &request, PATIENCE).is_some() {});
    }
    let mut quiet = cluster.client(1);
    let request = requests::produce_request("orders", 0, -1, Batch::of(["quiet"]).bytes());
    std::thread::spawn(move || while quiet.try_call(9, &request, PATIENCE).is_some() {});

    let slowed = cluster.wait_for("the doctor's advice", |cluster| {
        let report: Value = serde_json::from_str(&cluster.jackdaw(&["doctor", "--json"])).unwrap();
        let advice = report["advice"].as_array()?.iter().filter(|it| it["kind"] == "back-pressure");
        Some(Vec::from_iter(advice.map(|it| it["summary"].clone()))).filter(|it| !it.is_empty())
    });
    assert_eq!(slowed, ["client test is slowed by back-pressure on topic import"]);
}

#[test]
fn window_of_an_idle_disk_is_small_unless_pacing_is_disabled() {
    for (is_enabled, window) in [(true, 128 << 10), (false, 64 << 20)] {
        let options = ClusterOptions::nodes(1).set(LISTENER.0, LISTENER.1);
        let cluster = options.set("log.io.pacing.enable", is_enabled).start();
        assert_eq!(Scrape::of(&cluster.said(1)).all("jackdaw_bulk_io_window_bytes{"), [f64::from(window)]);
    }
}
