//! The layers of the broker: a file imports from its own layer and from those before it.

use std::iter::successors;

use petgraph::visit::EdgeRef;

use crate::imports::{imports, product_files};

/// The modules of `broker/src`, layer by layer, as in ARCHITECTURE.md. A module that is not listed is in its parent's layer.
const LAYERS: &[&[&str]] = &[
    &[
        "diskless/leader",
        "diskless/queue",
        "diskless/windows",
        "mirror/replica",
        "mirror/state",
        "partition",
        "spawn",
        "tiering/backup",
        "tiering/head_check",
        "tiering/catch_up",
        "tiering/reads",
        "tiering/replica",
        "tiering/reader",
        "tiering/state",
        "topics",
    ],
    &[
        "authentication",
        "authorizer",
        "cleaner",
        "clients",
        "cluster",
        "coordinator",
        "diskless",
        "loggers",
        "metrics",
        "mirror/holds",
        "mirror/routes",
        "mirror/source",
        "mirror/status",
        "net",
        "peer",
        "schemas/state",
        "share/calls",
        "share/coordinator",
        "share/leader",
        "tiering",
    ],
    &["broker"],
    &[
        "control_plane",
        "diskless/follower",
        "diskless/sweeper",
        "diskless/uploader",
        "errors",
        "http",
        "balancer",
        "budgets",
        "mirror",
        "replication",
        "schemas",
        "share",
        "tasks",
        "tiering/coverage",
        "tiering/heads",
        "tiering/disabling",
        "tiering/tasks",
        "transactions",
    ],
    &["api"],
    &["server"],
    &["lib", "start"],
];

/// The layer of a file, if its module or an ancestor is in the list. The nearest one decides.
fn layer(path: &str) -> Option<usize> {
    let mut ancestors = successors(path.strip_suffix(".rs"), |module| Some(module.rsplit_once('/')?.0));
    ancestors.find_map(|module| LAYERS.iter().position(|modules| modules.contains(&module)))
}

fn findings<T: AsRef<str>>(files: &[(T, T)]) -> Vec<String> {
    let graph = imports(files);
    let edges = graph.edge_references().map(|edge| (graph[edge.source()], graph[edge.target()]));
    let upward = edges.filter(|(from, to)| layer(from) < layer(to));
    let mut found: Vec<_> = upward
        .map(|(from, to)| {
            format!("broker/src/{from} imports {to}, which is in a later layer: see tests/cargo/tidy/order.rs")
        })
        .collect();
    found.sort_unstable();
    found
}

#[test]
fn the_broker_imports_one_way() {
    let files = product_files("broker");
    crate::assert_tidy(findings(&files));
    for name in LAYERS.iter().flat_map(|names| names.iter()) {
        assert!(
            files.iter().any(|(path, _)| *path == format!("{name}.rs")),
            "{name} is in the list, but does not exist"
        );
    }
    for (path, _) in &files {
        assert!(layer(path).is_some(), "add the module of broker/src/{path} to a layer");
    }
}

#[test]
fn nothing_else_in_the_core_imports_the_controller() {
    let files = product_files("broker/core");
    let graph = imports(&files);
    let edges = graph.edge_references().map(|edge| (graph[edge.source()], graph[edge.target()]));
    let upward = edges.filter(|(from, to)| !from.starts_with("controller") && to.starts_with("controller"));
    crate::assert_tidy(upward.map(|(from, to)| format!("broker/core/src/{from} imports {to}")).collect());
}

#[test]
fn an_import_from_a_later_layer_is_found() {
    let broker = ("broker.rs", "use crate::coordinator::Groups;\nuse crate::start::start;\npub struct Broker;");
    let start = ("start.rs", "use crate::broker::Broker;\npub fn start() {}");
    let files = [broker, start, ("coordinator.rs", "pub struct Groups;")];
    assert_eq!(findings(&files).len(), 1);
    assert!(findings(&files)[0].starts_with("broker/src/broker.rs imports start.rs"));
    assert!(layer("metrics.rs") < layer("broker.rs") && layer("http/metrics.rs") > layer("broker.rs"));
}

#[test]
fn an_import_from_a_later_layer_of_the_same_feature_is_found() {
    let files = [
        ("tiering.rs", "use reads::download::Download;\npub struct Tiering;"),
        ("tiering/reads.rs", ""),
        ("tiering/tasks.rs", ""),
        ("tiering/reads/download.rs", "use crate::tiering::Tiering;\npub struct Download;"),
        ("tiering/progress.rs", "use super::tasks::upload::run;\npub struct Progress;"),
        ("tiering/tasks/upload.rs", "use crate::tiering::progress::Progress;\npub fn run() {}"),
    ];
    let found = findings(&files);
    assert_eq!(found.len(), 2, "{found:?}");
    assert!(found[1].starts_with("broker/src/tiering/reads/download.rs imports tiering.rs"));
    assert!(found[0].starts_with("broker/src/tiering/progress.rs imports tiering/tasks/upload.rs"));
    assert_eq!(layer("share/leader_task.rs"), layer("share.rs"), "only whole names match");
}
