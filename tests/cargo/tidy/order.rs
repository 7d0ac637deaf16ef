//! The layers of the broker: a file imports from its own layer and from those before it.

use petgraph::visit::EdgeRef;

use crate::circles::{imports, product_files};
use crate::tree::sources;

/// Files and folders of `broker/src`, layer by layer; the longest name that fits a file counts. `broker/src/lib.rs` says what they are.
const LAYERS: &[&[&str]] = &[
    &["dirs", "partition", "topics"],
    &[
        "authentication",
        "authorizer",
        "cleaner",
        "cluster/channel",
        "cluster/fit",
        "cluster/mod",
        "cluster/state",
        "coordinator",
        "metrics",
        "net",
        "verification/state",
    ],
    &["broker"],
    &[
        "",
        "authentication/key_refresh",
        "authentication/upkeep",
        "coordinator/transactions/marker",
        "coordinator/transactions/markers",
        "metrics/text",
    ],
    &["api"],
    &["net/connection", "net/early", "net/entry", "net/listener", "net/metrics"],
    &["lib", "start"],
];

/// The layer of a file. One that no name fits works with the whole broker.
fn layer(path: &str) -> usize {
    let path = path.trim_end_matches(".rs");
    let fits = |name: &str| {
        name.is_empty() || path.strip_prefix(name).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
    };
    let named = LAYERS.iter().enumerate().flat_map(|(layer, names)| names.iter().map(move |name| (name, layer)));
    named.filter(|(name, _)| fits(name)).max_by_key(|(name, _)| name.len()).map_or(0, |(_, layer)| layer)
}

fn findings(files: &[(&str, &str)]) -> Vec<String> {
    let graph = imports(files);
    let edges = graph.edge_references().map(|edge| (graph[edge.source()], graph[edge.target()]));
    let upward = edges.filter(|(from, to)| layer(from) < layer(to));
    upward
        .map(|(from, to)| {
            format!("broker/src/{from} imports {to}, which stands above it: see tests/cargo/tidy/order.rs")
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
        assert!(files.iter().any(|(path, _)| path.starts_with(name)), "{name} is in the list, but gone");
    }
}

#[test]
fn nothing_else_in_the_core_imports_the_controller() {
    let sources = sources();
    let files = product_files(&sources, "broker/core");
    let files: Vec<_> = files.iter().map(|(path, text)| (*path, text.as_str())).collect();
    let graph = imports(&files);
    let edges = graph.edge_references().map(|edge| (graph[edge.source()], graph[edge.target()]));
    let upward = edges.filter(|(from, to)| !from.starts_with("controller/") && to.starts_with("controller/"));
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
