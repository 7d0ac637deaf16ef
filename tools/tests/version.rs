//! The version and the commit: how a build gets them, and where they are shown.

use std::fs;
use std::path::Path;
use std::process::Command;

use jackdaw_test_support::broker::{binary, repository};
use jackdaw_test_support::scrape::Scrape;
use jackdaw_test_support::{Options, commands};
use serde_json::Value;

use crate::console::Console;

const RELEASE: &str = env!("CARGO_PKG_VERSION");

#[test]
fn status_console_and_metric_show_the_version_and_commit_of_the_binary() {
    let run = |arguments: &[&str]| commands::run(Command::new(binary()).args(arguments), "").expect(0).out;
    let printed = run(&["--version"]);
    let rest = printed.strip_prefix(&format!("jackdaw {RELEASE}")).unwrap();
    let commit = rest.strip_prefix(" (").and_then(|rest| rest.strip_suffix(")\n"));
    assert!(commit.is_some() || rest == "\n" && !repository().join(".git").exists(), "{printed}");
    let full = commit.map_or(RELEASE.to_owned(), |commit| format!("{RELEASE}+{commit}"));

    let broker = Options::new().set("metrics.listener", "127.0.0.1:0").argument("--console=127.0.0.1:0").start();
    let (address, log) = (broker.address().to_string(), broker.said());
    assert!(run(&["cluster", "status", "-b", &address]).contains(&format!(" {full} ")));
    let status: Value = serde_json::from_str(&run(&["cluster", "status", "--json", "-b", &address])).unwrap();
    assert!(status["nodes"][0]["version"] == RELEASE && status["nodes"][0]["commit"].as_str() == commit, "{status}");
    let series = format!("jackdaw_build_info{{version=\"{RELEASE}\",commit=\"{}\"}}", commit.unwrap_or_default());
    assert_eq!(Scrape::of(&log).count(&series), 1);
    assert!(Console::of(&broker).page("/brokers").contains(&format!(">{full}<")));
}

fn git(directory: &Path, arguments: &str) -> String {
    let mut git = Command::new("git");
    git.env_clear().env("PATH", std::env::var_os("PATH").unwrap()).current_dir(directory);
    git.args(["-c", "user.name=test", "-c", "user.email=test@example.com"]).args(arguments.split(' '));
    commands::run(&mut git, "").expect(0).out
}

/// Builds a package with the layout of `tools`, whose binary prints its commit.
#[test]
fn a_new_commit_recompiles_only_the_binary() {
    let outer = tempfile::tempdir().unwrap();
    let (root, package) = (outer.path().join("source"), outer.path().join("source/tools"));
    fs::create_dir_all(package.join("src")).unwrap();
    let manifest = format!(
        "package = {{ name = 'probe', edition = '2024' }}\ndependencies.jackdaw-commit.path = '{}'\n[workspace]",
        repository().join("tools/commit").display()
    );
    let main = r#"fn main() { print!("{}", jackdaw_commit::commit!().unwrap_or("unknown")) }"#;
    for (file, text) in [("Cargo.toml", manifest.as_str()), ("src/lib.rs", ""), ("src/main.rs", main)] {
        fs::write(package.join(file), text).unwrap();
    }
    let run = |variable: &str| {
        let mut cargo = Command::new(env!("CARGO"));
        cargo.args(["run", "--offline", "--verbose", "--target-dir", "target"]).current_dir(&package);
        commands::run(cargo.env("JACKDAW_COMMIT", variable), "")
    };
    git(outer.path(), "init");
    git(outer.path(), "commit --allow-empty -m foreign");
    assert_eq!(run("").expect(0).out, "unknown");

    git(&root, "init");
    git(&root, "commit --allow-empty -m first");
    git(&root, "pack-refs --all");
    assert!(run("a b").expect(101).err.contains("JACKDAW_COMMIT=\"a b\" is not a commit"));
    assert_eq!(run(&"0123456789".repeat(4)).expect(0).out, "01234567");
    for (step, compiled) in [("status", 1), ("commit --allow-empty -m second", 1), ("checkout HEAD~", 1), ("status", 0)]
    {
        git(&root, step);
        let ended = run("").expect(0);
        assert_eq!(ended.out, git(&root, "rev-parse HEAD")[..8], "{step}");
        assert_eq!(ended.err.matches("--crate-name").count(), compiled, "{step}: {}", ended.err);
    }
}
