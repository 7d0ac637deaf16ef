//! Cargo compiles a library again for each set of features. The commands in CONTRIBUTING.md all use one set.

use std::collections::BTreeSet;
use std::process::Command;

use crate::tree::top;

const WITH_TESTS: &str = "normal,build,dev";

/// Each package that these packages need, with its features.
fn features(selection: &str, edges: &str) -> BTreeSet<String> {
    let mut cargo = Command::new(env!("CARGO"));
    cargo.args(["tree", "--locked", "--edges", edges, "--prefix", "none", "--format", "{p} {f}", selection]);
    let output = cargo.current_dir(top()).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap().lines().map(|line| line.trim_end_matches(" (*)").to_owned()).collect()
}

#[test]
fn the_root_package_enables_the_features_of_the_whole_workspace() {
    let workspace = features("--workspace", WITH_TESTS);
    let root = features("--package=jackdaw-tests", WITH_TESTS);
    let fix = "has fewer features than in the workspace: add them to [dev-dependencies] in the root Cargo.toml";
    crate::assert_tidy(root.difference(&workspace).map(|package| format!("{package} {fix}")).collect());
    assert!(
        !features("--package=jackdaw-storage", WITH_TESTS).is_subset(&workspace),
        "the comparison finds no difference"
    );
}

#[test]
fn the_tests_reuse_every_library_of_the_binary() {
    // Without a selection, cargo takes the default members.
    let (binary, workspace) = (features("--quiet", "normal,build"), features("--workspace", WITH_TESTS));
    let fix = "has fewer features than in the tests: add them to tests/cargo/features/Cargo.toml";
    crate::assert_tidy(binary.difference(&workspace).map(|package| format!("{package} {fix}")).collect());
}
