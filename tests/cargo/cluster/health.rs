//! `cluster health`, `cluster status` and `doctor` on three nodes.

use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};

use jackdaw_test_support::{Cluster, ClusterOptions, Options, broker};
use serde_json::Value;

use crate::{another, numbered};

/// The JSON document of a command that fails.
fn failed(cluster: &Cluster, command: &[&str]) -> Value {
    let output = cluster.try_jackdaw(&[command, &["--json"]].concat()).unwrap_err();
    serde_json::from_str(&output).unwrap_or_else(|error| panic!("{error}: {output}"))
}

fn kinds(list: &Value) -> Vec<&str> {
    list.as_array().unwrap().iter().map(|entry| entry["kind"].as_str().unwrap()).collect()
}

#[test]
fn a_dead_node_is_reported_until_it_is_back_in_sync() {
    let mut cluster = Cluster::start(3);
    cluster.create_topic("orders", 3, 3, &[("min.insync.replicas", "2")]);
    cluster.produce("orders", 0, &numbered(0, 10));
    cluster.jackdaw(&["group", "reset", "readers", "orders", "--offset", "beginning", "--yes"]);
    assert_eq!(cluster.jackdaw(&["cluster", "health", "--wait", "30s"]), "healthy: 3 nodes, 6 partitions\n");
    assert_eq!(cluster.jackdaw(&["doctor"]), "no findings; 33 of 33 checks passed\n");
    let status: Value = serde_json::from_str(&cluster.jackdaw(&["cluster", "status", "--json"])).unwrap();
    for node in status["nodes"].as_array().unwrap() {
        assert_eq!(node["version"], env!("CARGO_PKG_VERSION"));
        assert!(node["disks"][0]["log_bytes"].as_u64().unwrap() > 0 && node["disks"][0]["total_bytes"].is_u64());
    }

    cluster.create_topic("strict", 1, 3, &[("min.insync.replicas", "3")]);
    let dead = another(&cluster, cluster.controller());
    cluster.kill(dead);
    let health = cluster.wait_for("the ISR to shrink", |cluster| {
        Some(failed(cluster, &["cluster", "health"])).filter(|health| kinds(&health["problems"]).len() == 3)
    });
    assert_eq!(kinds(&health["problems"]), ["dead-node", "under-min-isr", "under-replicated"]);
    assert_eq!((&health["healthy"], &health["problems"][0]["node"]), (&false.into(), &dead.into()));
    let diagnosis = failed(&cluster, &["doctor"]);
    assert_eq!(diagnosis["findings"][0]["summary"], format!("node {dead} is down"));
    let disks = diagnosis["checks"].as_array().unwrap().iter().find(|check| check["name"] == "disks").unwrap();
    assert_eq!(disks["outcome"], "unknown");
    let timed_out = cluster.try_jackdaw(&["cluster", "health", "--wait", "100ms"]).unwrap_err();
    assert!(timed_out.contains(&format!("unhealthy: broker {dead} is ")), "{timed_out}");
    cluster.jackdaw(&["cluster", "status"]);

    cluster.launch(dead);
    assert_eq!(cluster.jackdaw(&["cluster", "health", "--wait", "1m"]), "healthy: 3 nodes, 7 partitions\n");
}

#[test]
fn health_waits_for_a_node_that_is_not_running_yet() {
    let mut cluster = Cluster::start(1);
    cluster.kill(1);
    assert!(cluster.try_jackdaw(&["cluster", "health"]).unwrap_err().contains("cannot connect"));
    let mut command = Command::new(broker::binary());
    command.args(["cluster", "health", "--wait", "1m", "-b", &cluster.bootstrap()]);
    let mut waiting = command.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
    let mut progress = BufReader::new(waiting.stderr.take().unwrap()).lines();
    let first = progress.next();
    cluster.launch(1);
    assert!(waiting.wait().unwrap().success());
    assert!(first.unwrap().unwrap().starts_with("jackdaw: waiting: cannot connect"));
}

#[test]
fn doctor_reports_an_address_that_reaches_another_broker_until_it_is_corrected() {
    let mut cluster = ClusterOptions::nodes(3).separate_listeners().start();
    let other_cluster = Options::new().start();
    let advertise = |cluster: &mut Cluster, address: String| {
        let internal = cluster.internal_address(3);
        cluster.stop(3);
        cluster.configure(3, "advertised.listeners", format!("PLAINTEXT://{address},INTERNAL://{internal}"));
        cluster.start_node(3);
    };
    // With another name, the address is no duplicate.
    let wrong = [(cluster.address(2).port(), "broker 2"), (other_cluster.port(), "a broker of cluster")];
    for (port, reached) in wrong {
        advertise(&mut cluster, format!("localhost:{port}"));
        let summary = format!("the address of broker 3 reaches {reached}");
        cluster.wait_for(&summary, |it| it.try_jackdaw(&["doctor"]).err().filter(|it| it.contains(&summary)));
    }
    let own = cluster.address(3).to_string();
    advertise(&mut cluster, own);
    cluster.wait_for("the doctor to pass", |it| it.try_jackdaw(&["doctor"]).ok());
}
