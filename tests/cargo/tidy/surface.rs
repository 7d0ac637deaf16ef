//! The public surface of the released crates keeps every released name and signature, and grows only by what `compat/added.rs` lists.
//!
//! It does not compare trait implementations. Crates with `publish = false` are internal, and count
//! only where a released crate re-exports them.

mod definitions;
mod exports;
mod list;
mod macros;
mod signatures;
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::process::Command;

use crate::tree::{files, top};
use definitions::Definitions;
use exports::Export;
use list::List;

const RELEASED: &str = "tests/cargo/compat/released.rs";
const ADDED: &str = "tests/cargo/compat/added.rs";
const SIGNATURES: &str = "tests/cargo/compat/signatures.txt";

/// The text of each file, by its path in the repository.
type Files = BTreeMap<String, String>;

/// The value of a key in the `[package]` table of a manifest.
fn package_value<'a>(manifest: &'a str, key: &str) -> Option<&'a str> {
    let table = manifest.lines().skip_while(|line| *line != "[package]").skip(1);
    let mut pairs = table.take_while(|line| !line.starts_with('[')).filter_map(|line| line.split_once('='));
    let (_, value) = pairs.find(|(found, _)| found.trim() == key)?;
    Some(value.split('#').next()?.trim().trim_matches('"'))
}

/// The surface of the crates that `released` names, and the findings about their manifests and macros.
fn read_surface(files: &Files, released: &List) -> (Surface, Vec<String>) {
    let crates: BTreeSet<&str> = released.keys().filter_map(|path| path.split("::").next()).collect();
    let (mut findings, mut sources) = (Vec::new(), BTreeMap::new());
    for (path, text) in files {
        let Some(directory) = path.strip_suffix("Cargo.toml") else { continue };
        let Some(name) = package_value(text, "name").map(|name| name.replace('-', "_")) else { continue };
        if !crates.contains(name.as_str()) && package_value(text, "publish") != Some("false") {
            findings.push(format!("{path}: a new crate is internal: add `publish = false`"));
        }
        sources.insert(name, format!("{directory}src"));
    }
    let definitions = Definitions::read(files, &sources, &crates);
    let paths = definitions.public_paths(&crates);
    findings.extend(
        definitions.unknown_macros.iter().map(|name| {
            format!("{name}!: may define public items: describe them in tests/cargo/tidy/surface/macros.rs")
        }),
    );
    (Surface { definitions, paths }, findings)
}

fn findings(files: &Files) -> Vec<String> {
    let (released, added) = (list::parse(&files[RELEASED]), list::parse(&files[ADDED]));
    let (surface, mut findings) = read_surface(files, &released);
    let gone = |list| surface.missing(list).into_iter();
    findings.extend(gone(&released).map(|name| format!("{name}: released, but missing: keep it in `compat`")));
    findings.extend(gone(&added).map(|name| format!("{name}: missing: remove it from {ADDED}")));
    findings.extend(surface.changed_signatures(&files[SIGNATURES]));
    findings.extend(surface.unlisted(&released, &added));
    findings.extend(surface.new_exhaustive_types(&released, &added));
    findings
}

struct Surface {
    definitions: Definitions,
    /// A path can name several items, such as a module and a function.
    paths: BTreeMap<String, Vec<Export>>,
}

impl Surface {
    /// Our own definitions that a path names, through type aliases.
    fn targets(&self, path: &str) -> impl Iterator<Item = definitions::Id> {
        let exports = self.paths.get(path).into_iter().flatten();
        exports.filter_map(|export| Some(self.definitions.unaliased(export.target?)))
    }

    fn missing(&self, list: &List) -> Vec<String> {
        let mut missing = Vec::new();
        for (path, members) in list {
            if !self.paths.contains_key(path) {
                missing.push(path.clone());
                continue;
            }
            let exists = |name: &str| self.targets(path).any(|id| self.definitions.all[id].members.contains_key(name));
            missing.extend(members.iter().filter(|name| !exists(name)).map(|name| format!("{path}({name})")));
        }
        missing
    }

    fn unlisted(&self, released: &List, added: &List) -> Vec<String> {
        let hide = format!("not listed: make it pub(crate) or #[doc(hidden)], or list it in {ADDED}");
        let avoid = format!("breaks programs, even if hidden: avoid it, or list it in {ADDED} and docs/upgrade.md");
        // The members of a type are listed under only one of its paths.
        let mut known = BTreeSet::new();
        for (path, members) in released.iter().chain(added) {
            known.extend(self.targets(path).flat_map(|id| members.iter().map(move |name| (id, name))));
        }
        let mut findings = Vec::new();
        for (path, exports) in &self.paths {
            let (is_documented, is_released) = (exports.iter().any(|it| !it.is_hidden), released.contains_key(path));
            if !is_released && !added.contains_key(path) {
                findings.extend(is_documented.then(|| format!("{path}: {hide}")));
                continue;
            }
            for id in self.targets(path) {
                for (name, member) in &self.definitions.all[id].members {
                    let breaks = is_released && member.is_required;
                    if (breaks || is_documented && !member.is_hidden) && known.insert((id, name)) {
                        findings.push(format!("{path}({name}): {}", if breaks { &avoid } else { &hide }));
                    }
                }
            }
        }
        findings
    }

    fn new_exhaustive_types(&self, released: &List, added: &List) -> Vec<String> {
        let frozen: BTreeSet<_> = released.keys().flat_map(|path| self.targets(path)).collect();
        let is_wrong = |id| !frozen.contains(&id) && self.definitions.all[id].is_exhaustive;
        let wrong = added.keys().filter(|path| self.targets(path).any(is_wrong));
        wrong.map(|path| format!("{path}: a new public type needs #[non_exhaustive]")).collect()
    }
}

fn read_files(root: &Path, paths: impl Iterator<Item = String>) -> Files {
    let paths = paths.filter(|path| path.ends_with(".rs") || path.ends_with("Cargo.toml") || path == SIGNATURES);
    paths.map(|path| (path.clone(), std::fs::read_to_string(root.join(path)).unwrap())).collect()
}

/// Writes the signatures that the released names have in a checkout of the release.
fn record_signatures(checkout: &Path) {
    let listed = Command::new("git").arg("-C").arg(checkout).arg("ls-files").output().unwrap();
    assert!(listed.status.success(), "{} is not a Git checkout", checkout.display());
    let files = read_files(checkout, String::from_utf8(listed.stdout).unwrap().lines().map(str::to_owned));
    let released = list::parse(&std::fs::read_to_string(top().join(RELEASED)).unwrap());
    let lines = read_surface(&files, &released).0.signatures(&released);
    std::fs::write(top().join(SIGNATURES), Vec::from_iter(lines).join("\n") + "\n").unwrap();
}

#[test]
fn the_public_surface_is_the_listed_one() {
    if let Some(checkout) = std::env::var_os("JACKDAW_RELEASE_CHECKOUT") {
        record_signatures(Path::new(&checkout));
    }
    crate::assert_tidy(findings(&read_files(&top(), files().into_iter())));
}
