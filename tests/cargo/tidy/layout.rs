//! The file conventions of modules and unit tests, and the map of them in ARCHITECTURE.md.

use crate::tree::{Source, files, sources, top};

fn convention_findings(source: &Source) -> Vec<String> {
    let path = &source.path;
    let in_src = path.contains("/src/");
    let rules = [
        (path.ends_with("/mod.rs"), "a module is foo.rs, beside foo/"),
        (source.code.contains("#[path"), "a module's file has the module's name"),
        (
            path.ends_with("_tests.rs") || in_src && source.code.contains("mod tests {"),
            "unit tests go into foo/tests.rs",
        ),
    ];
    rules.into_iter().filter(|(broken, _)| *broken).map(|(_, rule)| format!("{path}: {rule}")).collect()
}

/// The files and directories in backticks that `page` names and `files` lacks. A path may omit its first directories.
fn missing_paths(page: &str, files: &[String]) -> Vec<String> {
    let is_path = |text: &&str| text.ends_with(".rs") || text.ends_with('/') || text.contains("/src/");
    let exists = |path: &str| {
        let directory = format!("/{}/", path.trim_end_matches('/'));
        files.iter().any(|file| format!("/{file}/").contains(&directory))
    };
    page.split('`').skip(1).step_by(2).filter(is_path).filter(|path| !exists(path)).map(str::to_owned).collect()
}

fn architecture() -> String {
    std::fs::read_to_string(top().join("ARCHITECTURE.md")).unwrap()
}

#[test]
fn modules_and_unit_tests_follow_one_convention() {
    crate::assert_tidy(sources().iter().flat_map(convention_findings).collect());
}

#[test]
fn another_convention_is_found() {
    for (path, code) in [
        ("a/src/b/mod.rs", ""),
        ("a/src/b_tests.rs", ""),
        ("a/src/b.rs", "mod tests {}"),
        ("a/src/b.rs", "#[path = \"c.rs\"] mod b;"),
    ] {
        assert_eq!(convention_findings(&Source::new(path, code)).len(), 1, "{path}: {code}");
    }
}

#[test]
fn every_path_in_the_architecture_exists() {
    let files = files();
    assert_eq!(missing_paths("`broker/src/api/`, `api/fetch.rs` and `api/gone.rs`", &files), ["api/gone.rs"]);
    assert_eq!(missing_paths(&architecture(), &files), [""; 0]);
}

#[test]
fn every_source_path_in_a_module_header_exists() {
    let (files, mut findings) = (files(), Vec::new());
    for path in files.iter().filter(|path| path.contains("/src/") && path.ends_with(".rs")) {
        let text = std::fs::read_to_string(top().join(path)).unwrap();
        let header: String = text.lines().filter(|line| line.starts_with("//!")).collect();
        // Headers also name the directories of a broker's data.
        let missing =
            missing_paths(&header, &files).into_iter().filter(|it| !it.ends_with('/') || it.contains("/src/"));
        findings.extend(missing.map(|missing| format!("{path} names {missing}, which does not exist")));
    }
    crate::assert_tidy(findings);
}

#[test]
fn the_architecture_names_every_module_of_the_broker() {
    let page = architecture();
    let files = files();
    let modules = files.iter().filter_map(|path| path.strip_prefix("broker/src/")?.strip_suffix(".rs"));
    let top_level = modules.filter(|module| !module.contains('/') && !["lib", "testing"].contains(module));
    assert_eq!(top_level.filter(|module| !page.contains(&format!("`{module}`"))).collect::<Vec<_>>(), [""; 0]);
}

fn has_doctest(text: &str) -> bool {
    let comments = text.lines().map(str::trim).filter_map(|line| line.strip_prefix("///").or(line.strip_prefix("//!")));
    comments.filter_map(|line| line.trim().strip_prefix("```")).step_by(2).any(|language| language != "text")
}

#[test]
fn there_is_no_doctest_because_no_tier_would_run_it() {
    assert!(has_doctest("/// ```\n/// a();\n/// ```") && !has_doctest("//! ```text\n//! a\n//! ```"));
    let paths = sources().into_iter().map(|source| source.path);
    let found = paths.filter(|path| has_doctest(&std::fs::read_to_string(top().join(path)).unwrap()));
    crate::assert_tidy(found.map(|path| format!("{path}: mark the block as `text`, or write a unit test")).collect());
}
