//! Which file of a crate uses which, by `use` declarations and by paths in the code.
//!
//! A name leads to the file that defines it, through any re-exports. A file that only re-exports a name does not use it.

use std::collections::{HashMap, HashSet};

use petgraph::graph::{DiGraph, NodeIndex};
use syn::{ItemUse, UseTree, Visibility};

use crate::tree::{Source, sources};

/// The words of a path, such as `[crate, log, Log]`.
type Path = Vec<String>;

/// One name of a `use` declaration.
struct Use {
    /// `None` for a glob.
    name: Option<String>,
    path: Path,
    is_export: bool,
}

/// The product code of one file.
struct Module {
    node: NodeIndex,
    uses: Vec<Use>,
    /// The paths outside `use` declarations, including those of one word.
    paths: HashSet<Path>,
    /// The names of its items.
    defined: HashSet<String>,
}

/// The files of the crate in `directory`, relative to its `src`, each with its product code.
pub(crate) fn product_files(directory: &str) -> Vec<(String, String)> {
    let file = |source: &Source| {
        let path = source.path.strip_prefix(directory)?.strip_prefix("/src/")?;
        (!source.product_code().is_empty()).then(|| (path.to_owned(), source.product_code().to_owned()))
    };
    sources().iter().filter_map(file).collect()
}

/// A graph with an edge from each file to the files that it uses. `files` has the path in the crate and the code of each.
pub(crate) fn imports<T: AsRef<str>>(files: &[(T, T)]) -> DiGraph<&str, ()> {
    let mut graph = DiGraph::new();
    let modules: HashMap<Path, Module> = files
        .iter()
        .map(|(path, code)| (module_path(path.as_ref()), Module::parse(graph.add_node(path.as_ref()), code.as_ref())))
        .collect();
    for (own, module) in &modules {
        let imported = module.uses.iter().filter(|used| !used.is_export).map(|used| &used.path);
        for path in imported.chain(&module.paths) {
            if let Some((target, true)) = resolve(&modules, own, path, MAX_DEPTH)
                && target != *own
            {
                graph.update_edge(module.node, modules[&target].node, ());
            }
        }
    }
    graph
}

/// How many `use` declarations a name is followed through. Globs can refer to each other.
const MAX_DEPTH: usize = 6;

/// The module that `path` leads to from the module `from`, and whether it names an item there instead of the module itself.
/// `None` for another crate, a local variable or the like.
fn resolve(modules: &HashMap<Path, Module>, from: &[String], path: &[String], depth: usize) -> Option<(Path, bool)> {
    let Some((word, rest)) = path.split_first() else { return Some((from.to_vec(), false)) };
    let child = [from, std::slice::from_ref(word)].concat();
    match word.as_str() {
        "crate" => return resolve(modules, &[], rest, depth),
        "self" => return resolve(modules, from, rest, depth),
        "super" => return resolve(modules, from.split_last()?.1, rest, depth),
        _ if !rest.is_empty() && modules.contains_key(&child) => return resolve(modules, &child, rest, depth),
        _ => {}
    }
    let (module, depth) = (modules.get(from)?, depth.checked_sub(1)?);
    let through = |used: &Use, rest: &[String]| resolve(modules, from, &[&used.path, rest].concat(), depth);
    if let Some(used) = module.uses.iter().find(|used| used.name.as_ref() == Some(word)) {
        through(used, rest)
    } else if modules.contains_key(&child) {
        Some((child, false))
    } else if module.defined.contains(word) {
        Some((from.to_vec(), true))
    } else {
        module.uses.iter().filter(|used| used.name.is_none()).find_map(|glob| through(glob, path))
    }
}

/// The module of a file: `a/b.rs` is `[a, b]`, and `lib.rs` is `[]`.
fn module_path(file: &str) -> Path {
    let words = file.trim_end_matches(".rs").split('/');
    words.filter(|word| !matches!(*word, "lib" | "main")).map(str::to_owned).collect()
}

impl Module {
    /// Reads words instead of a syntax tree, so that it also finds the paths in macros.
    fn parse(node: NodeIndex, code: &str) -> Module {
        let mut module = Module { node, uses: Vec::new(), paths: HashSet::new(), defined: HashSet::new() };
        let mut lines = code.lines().map(str::trim);
        while let Some(line) = lines.next() {
            let is_for_tests = line == "#[cfg(test)]";
            let Some(line) = (if is_for_tests { lines.next() } else { Some(line) }) else { break };
            if !line.split(' ').take(2).any(|word| word == "use") {
                module.add_words(line);
                continue;
            }
            let mut declaration = line.to_owned();
            while !declaration.ends_with(';') {
                declaration += lines.next().unwrap();
            }
            // A declaration in a macro's definition does not parse.
            if !is_for_tests && let Ok(item) = syn::parse_str::<ItemUse>(&declaration) {
                module.add_uses(&item.tree, &[], !matches!(item.vis, Visibility::Inherited));
            }
        }
        module
    }

    fn add_words(&mut self, line: &str) {
        let mut previous = "";
        for path in line.split(|c: char| !(c.is_alphanumeric() || c == '_' || c == ':')).filter(|path| !path.is_empty())
        {
            let path = path.trim_end_matches(':');
            if matches!(previous, "const" | "enum" | "fn" | "macro_rules" | "static" | "struct" | "trait" | "type") {
                self.defined.insert(path.to_owned());
            }
            self.paths.insert(path.split("::").map(str::to_owned).collect());
            previous = path;
        }
    }

    fn add_uses(&mut self, tree: &UseTree, before: &[String], is_export: bool) {
        let with = |word: &dyn ToString| [before, &[word.to_string()]].concat();
        let (name, path) = match tree {
            UseTree::Path(path) => return self.add_uses(&path.tree, &with(&path.ident), is_export),
            UseTree::Group(group) => return group.items.iter().for_each(|tree| self.add_uses(tree, before, is_export)),
            UseTree::Name(name) if name.ident == "self" => (before.last().cloned(), before.to_vec()),
            UseTree::Name(name) => (Some(name.ident.to_string()), with(&name.ident)),
            UseTree::Rename(name) => (Some(name.rename.to_string()), with(&name.ident)),
            UseTree::Glob(_) => (None, before.to_vec()),
        };
        self.uses.push(Use { name, path, is_export });
    }
}

fn edges(files: &[(&str, &str)]) -> Vec<String> {
    let graph = imports(files);
    let mut edges: Vec<_> =
        graph.raw_edges().iter().map(|edge| format!("{} -> {}", graph[edge.source()], graph[edge.target()])).collect();
    edges.sort_unstable();
    edges
}

#[test]
fn a_name_leads_through_re_exports_to_the_file_that_defines_it() {
    let files = [
        ("lib.rs", "pub use a::*;"),
        ("a.rs", "pub use inner::{\nInner as Outer,\n};"),
        ("a/inner.rs", "pub struct Inner;"),
        ("b.rs", "use crate::Outer;"),
    ];
    assert_eq!(edges(&files), ["b.rs -> a/inner.rs"]);
}

#[test]
fn paths_in_code_and_in_macros_count_as_imports() {
    let files = [
        ("lib.rs", ""),
        ("a.rs", "pub const A: u8 = inner::INNER;"),
        ("a/inner.rs", "pub const INNER: u8 = super::super::b::B;"),
        ("b.rs", "use crate::a::{self};\npub const B: u8 = 1;\nfn log() { warn!(limit = a::A); }"),
    ];
    assert_eq!(edges(&files), ["a.rs -> a/inner.rs", "a/inner.rs -> b.rs", "b.rs -> a.rs"]);
}

#[test]
fn other_crates_and_the_imports_of_tests_do_not_count() {
    let files = [
        ("lib.rs", ""),
        ("fmt.rs", "pub struct Debug;"),
        ("a.rs", "use std::fmt::Debug;\n#[cfg(test)]\nuse crate::fmt::Debug as D;"),
    ];
    assert_eq!(edges(&files), [""; 0]);
}
