//! The crates that a release build does not optimize slow down no other crate, and the `dist` profile optimizes them.

use std::collections::BTreeSet;
use std::process::Command;

use crate::tree::top;

/// The packages to which a profile gives this `opt-level`.
fn packages_at(profile: &str, level: &str) -> BTreeSet<String> {
    let manifest = std::fs::read_to_string(top().join("Cargo.toml")).unwrap();
    let section = manifest.lines().skip_while(|line| *line != format!("[profile.{profile}.package]")).skip(1);
    let levels = section.take_while(|line| !line.starts_with('[')).filter_map(|line| line.split_once(".opt-level = "));
    let packages: BTreeSet<_> =
        levels.filter(|(_, it)| it.starts_with(level)).map(|(name, _)| name.to_owned()).collect();
    assert!(!packages.is_empty(), "profile {profile} has no package at level {level}");
    packages
}

/// The packages at level "s" that depend on one of these.
fn size_optimized_dependents(packages: impl IntoIterator<Item = String>) -> Vec<String> {
    let mut cargo = Command::new(env!("CARGO"));
    cargo.args(["tree", "--locked", "--package=jackdaw", "--edges=normal", "--prefix=none"]);
    cargo.args(packages.into_iter().map(|package| format!("--invert={package}")));
    let output = cargo.current_dir(top()).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let tree = String::from_utf8(output.stdout).unwrap();
    let is_dependent = |package: &String| tree.lines().any(|line| line.starts_with(&format!("{package} ")));
    packages_at("release", "\"s\"").into_iter().filter(is_dependent).collect()
}

#[test]
fn no_size_optimized_crate_depends_on_an_unoptimized_one() {
    assert_eq!(size_optimized_dependents(packages_at("release", "0")), [""; 0]);
    assert!(size_optimized_dependents(["jackdaw-protocol".to_owned()]).contains(&"jackdaw-records".to_owned()));
}

#[test]
fn the_dist_profile_optimizes_every_crate() {
    assert_eq!(packages_at("dist", "\"s\""), packages_at("release", "0"));
}
