//! Imports of a crate that go round in a circle: its files can only be read together. Few may.

use std::collections::HashMap;

use petgraph::algo::tarjan_scc;
use petgraph::graph::{DiGraph, NodeIndex};
use syn::{Item, UseTree};

use crate::tree::{Source, sources, top};

/// Crate, and the most files of it that may stand in one circle.
const CRATES: &[(&str, usize)] = &[
    ("protocol", 10),
    ("security", 10),
    ("security/kerberos", 10),
    ("security/oauth", 10),
    ("storage", 10),
    ("broker/quorum", 10),
    ("storage/tiered", 10),
    ("broker/balancer", 10),
    ("schemas", 10),
    ("broker", 10),
    ("broker/core", 10),
    ("tools", 10),
    ("tools/admin", 10),
    ("tools/bench", 10),
    ("tools/chaos", 10),
    ("tools/checker", 10),
    ("tools/client", 10),
    ("tools/commands", 10),
    ("tools/console", 10),
    ("tools/kafka", 10),
    ("tools/log", 10),
    ("tools/records", 10),
    ("tools/terminal", 10),
];

/// The place of a file in its crate: `a/b/mod.rs` and `a/b.rs` are both `[a, b]`.
fn module(path: &str) -> Vec<String> {
    let mut parts: Vec<String> = path.trim_end_matches(".rs").split('/').map(str::to_owned).collect();
    if matches!(parts.last().map(String::as_str), Some("mod" | "lib" | "main")) {
        parts.pop();
    }
    parts
}

/// Every path that a `use` names, word by word.
fn paths(tree: &UseTree, before: &[String], found: &mut Vec<Vec<String>>) {
    let with = |word: &dyn ToString| before.iter().cloned().chain([word.to_string()]).collect::<Vec<_>>();
    match tree {
        UseTree::Path(path) => paths(&path.tree, &with(&path.ident), found),
        UseTree::Name(name) => found.push(with(&name.ident)),
        UseTree::Rename(name) => found.push(with(&name.ident)),
        UseTree::Glob(_) => found.push(before.to_vec()),
        UseTree::Group(group) => group.items.iter().for_each(|tree| paths(tree, before, found)),
    }
}

/// Which file of a crate imports which. `files`: where they stand in their crate, and their text.
pub(crate) fn imports<'a>(files: &[(&'a str, &str)]) -> DiGraph<&'a str, ()> {
    let mut graph = DiGraph::new();
    let nodes: HashMap<Vec<String>, NodeIndex> =
        files.iter().map(|(path, _)| (module(path), graph.add_node(*path))).collect();
    for (path, text) in files {
        let own = module(path);
        let parsed = syn::parse_file(text).unwrap_or_else(|error| panic!("{path}: {error}"));
        let mut uses = Vec::new();
        for item in &parsed.items {
            if let Item::Use(item) = item {
                paths(&item.tree, &[], &mut uses);
            }
        }
        for used in uses.into_iter().filter(|used| !used.iter().any(|word| word == "compat")) {
            if let Some(to) = file_of(&own, &used, &nodes).filter(|to| *to != nodes[&own]) {
                graph.update_edge(nodes[&own], to, ());
            }
        }
    }
    graph
}

/// Circles of more than one file, the largest first.
fn circles(files: &[(&str, &str)]) -> Vec<Vec<String>> {
    let graph = imports(files);
    let together = tarjan_scc(&graph).into_iter().filter(|circle| circle.len() > 1);
    let mut found: Vec<Vec<String>> =
        together.map(|circle| circle.into_iter().map(|node| graph[node].to_owned()).collect()).collect();
    found.iter_mut().for_each(|circle| circle.sort_unstable());
    found.sort_by_key(|circle| std::cmp::Reverse(circle.len()));
    found
}

/// The file of this crate that a path leads to from the module `own`; `None` for a path into another crate.
fn file_of(own: &[String], used: &[String], nodes: &HashMap<Vec<String>, NodeIndex>) -> Option<NodeIndex> {
    let supers = used.iter().take_while(|word| *word == "super").count();
    let mut whole = match used.first()?.as_str() {
        "crate" => used[1..].to_vec(),
        "self" => [own, &used[1..]].concat(),
        "super" => [&own[..own.len().saturating_sub(supers)], &used[supers..]].concat(),
        // A module below this one, or another crate.
        child => {
            nodes.get(&[own, &[child.to_owned()]].concat())?;
            [own, used].concat()
        }
    };
    // The item that the last words name stands in the file of the words before.
    while !whole.is_empty() && !nodes.contains_key(&whole) {
        whole.pop();
    }
    nodes.get(&whole).copied()
}

pub(crate) fn product_files<'a>(sources: &'a [Source], folder: &str) -> Vec<(&'a str, String)> {
    let inside = |source: &'a Source| source.path.strip_prefix(folder)?.strip_prefix("/src/");
    // `compat` only re-exports, and is re-exported in turn.
    let product =
        sources.iter().filter(|source| !source.product_code().is_empty() && !source.path.contains("/src/compat"));
    product
        .filter_map(inside)
        .map(|path| (path, std::fs::read_to_string(top().join(folder).join("src").join(path)).unwrap()))
        .collect()
}

/// Run with `--nocapture`, it lists them.
#[test]
fn few_files_import_each_other_in_a_circle() {
    let sources = sources();
    let mut all = Vec::new();
    for (folder, most) in CRATES {
        let files = product_files(&sources, folder);
        let files: Vec<_> = files.iter().map(|(path, text)| (*path, text.as_str())).collect();
        assert!(files.len() > 2, "{folder} has no source");
        let found = circles(&files);
        for circle in &found {
            println!("{folder}: {} files in a circle: {}", circle.len(), circle.join(", "));
        }
        all.extend(found.first().filter(|largest| largest.len() > *most).map(|largest| {
            format!(
                "{folder}: {} files import each other in a circle, {most} may: {}",
                largest.len(),
                largest.join(", ")
            )
        }));
    }
    crate::assert_tidy(all);
}

#[test]
fn a_circle_is_found_whichever_way_its_imports_are_written() {
    let files = [
        ("lib.rs", "mod a; mod b; pub use b::B;"),
        ("a/mod.rs", "mod inner; use crate::b::{self, B}; use std::fmt;"),
        ("a/inner.rs", "use super::super::b; #[cfg(test)] mod tests { use crate::c::C; }"),
        ("b.rs", "use super::a::inner::Inner;"),
        ("c.rs", "use crate::{a::inner, b::B as Other};"),
    ];
    assert_eq!(circles(&files), [["a/inner.rs", "b.rs"]]);
    assert!(circles(&files[..3]).is_empty());
}
