//! Import cycles within a crate stay small, because the files of a cycle can only be read together.

use petgraph::algo::tarjan_scc;

use crate::imports::{imports, product_files};
use crate::tree::files;

/// The most files of one cycle.
const MAX_FILES: usize = 10;

/// The cycles of more than one file, the largest first.
fn cycles<T: AsRef<str>>(files: &[(T, T)]) -> Vec<Vec<&str>> {
    let graph = imports(files);
    let components = tarjan_scc(&graph).into_iter().filter(|cycle| cycle.len() > 1);
    let mut found: Vec<Vec<&str>> =
        components.map(|cycle| cycle.into_iter().map(|node| graph[node]).collect()).collect();
    found.iter_mut().for_each(|cycle| cycle.sort_unstable());
    found.sort_by_key(|cycle| std::cmp::Reverse(cycle.len()));
    found
}

/// With `--nocapture`, this lists all cycles.
#[test]
fn an_import_cycle_has_few_files() {
    let files = files();
    let crates =
        files.iter().filter_map(|path| path.strip_suffix("/src/lib.rs")).filter(|path| !path.starts_with("tests/"));
    let crates = Vec::from_iter(crates);
    assert!(crates.contains(&"broker/core"), "{crates:?}");
    let mut findings = Vec::new();
    for directory in crates {
        for cycle in cycles(&product_files(directory)) {
            let found = format!("{directory}: a cycle of {} files: {}", cycle.len(), cycle.join(", "));
            println!("{found}");
            if cycle.len() > MAX_FILES {
                findings.push(format!("{found}; the limit is {MAX_FILES}"));
            }
        }
    }
    crate::assert_tidy(findings);
}

#[test]
fn a_cycle_is_found_however_its_imports_are_written() {
    let files = [
        ("lib.rs", "pub use b::B;"),
        ("a.rs", "use crate::b::{self, B};"),
        ("a/inner.rs", "pub struct Inner(crate::B);"),
        ("c.rs", "use crate::{a::inner::Inner, b::B as Other};"),
        ("b.rs", "use super::a::inner::Inner;\npub struct B;"),
    ];
    assert_eq!(cycles(&files), [["a/inner.rs", "b.rs"]]);
    assert!(cycles(&files[..4]).is_empty());
}
