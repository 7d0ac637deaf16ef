//! The layers of the broker: a file imports from its own layer and from those before it.

use petgraph::visit::EdgeRef;

use crate::circles::{imports, product_files};
use crate::tree::sources;

/// The top-level modules of `broker/src`, layer by layer. `broker/src/lib.rs` describes them.
const LAYERS: &[&[&str]] = &[
    &["partition", "topics"],
    &[
        "authentication",
        "authorizer",
        "cleaner",
        "clients",
        "cluster",
        "coordinator",
        "metrics",
        "net",
        "peer",
        "share_leader",
        "tiering",
    ],
    &["broker"],
    &["control_plane", "errors", "http", "mirror", "replication", "share_state", "tasks", "transactions"],
    &["api"],
    &["server"],
    &["lib", "start"],
];

/// The layer of a file, if its module is in the list.
fn layer(path: &str) -> Option<usize> {
    let module = path.split(['/', '.']).next().unwrap();
    LAYERS.iter().position(|modules| modules.contains(&module))
}

fn findings(files: &[(&str, &str)]) -> Vec<String> {
    let graph = imports(files);
    let edges = graph.edge_references().map(|edge| (graph[edge.source()], graph[edge.target()]));
    let upward = edges.filter(|(from, to)| layer(from) < layer(to));
    upward
        .map(|(from, to)| {
            format!("broker/src/{from} imports {to}, which is in a later layer: see tests/cargo/tidy/order.rs")
        })
        .collect()
}

#[test]
fn the_broker_imports_one_way() {
    let sources = sources();
    let files = product_files(&sources, "broker");
    let files: Vec<_> = files.iter().map(|(path, text)| (*path, text.as_str())).collect();
    crate::assert_tidy(findings(&files));
    for name in LAYERS.iter().flat_map(|names| names.iter()) {
        assert!(files.iter().any(|(path, _)| path.starts_with(name)), "{name} is in the list, but does not exist");
    }
    for (path, _) in files {
        assert!(layer(path).is_some(), "add the module of broker/src/{path} to a layer");
    }
}

#[test]
fn nothing_else_in_the_core_imports_the_controller() {
    let sources = sources();
    let files = product_files(&sources, "broker/core");
    let files: Vec<_> = files.iter().map(|(path, text)| (*path, text.as_str())).collect();
    let graph = imports(&files);
    let edges = graph.edge_references().map(|edge| (graph[edge.source()], graph[edge.target()]));
    let upward = edges.filter(|(from, to)| !from.starts_with("controller") && to.starts_with("controller"));
    crate::assert_tidy(upward.map(|(from, to)| format!("broker/core/src/{from} imports {to}")).collect());
}

#[test]
fn an_import_from_a_later_layer_is_found() {
    let broker = ("broker.rs", "use crate::coordinator::Groups; use crate::start::start;");
    let files = [broker, ("start.rs", "use crate::broker::Broker;"), ("coordinator.rs", "")];
    assert_eq!(findings(&files).len(), 1);
    assert!(findings(&files)[0].starts_with("broker/src/broker.rs imports start.rs"));
    assert!(layer("metrics.rs") < layer("broker.rs") && layer("http/metrics.rs") > layer("broker.rs"));
}
