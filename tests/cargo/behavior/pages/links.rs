//! Every relative link in the repository's Markdown files points to an existing file and heading.

use std::path::{Path, PathBuf};

use super::repository;

/// Directories with files that are not ours. Hidden directories are skipped too.
const GENERATED: &[&str] = &["target", "node_modules"];

fn markdown_files(directory: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(directory).unwrap().map(Result::unwrap) {
        let (path, name) = (entry.path(), entry.file_name().to_string_lossy().into_owned());
        if entry.file_type().unwrap().is_dir() {
            if !name.starts_with('.') && !GENERATED.contains(&name.as_str()) {
                found.extend(markdown_files(&path));
            }
        } else if path.extension().is_some_and(|extension| extension == "md") {
            found.push(path);
        }
    }
    found
}

/// The targets of a page's relative links. Code spans and fenced blocks are ignored.
fn links(page: &str) -> Vec<String> {
    let prose: String = page.split('`').step_by(2).collect();
    let targets = prose.split("](").skip(1).filter_map(|rest| Some(rest.split_once(')')?.0));
    targets.filter(|target| !target.contains("://")).map(str::to_owned).collect()
}

/// The anchors that GitHub derives from a page's headings.
fn anchors(page: &str) -> Vec<String> {
    let anchor = |heading: &str| {
        let text = heading.trim_start_matches('#').trim().to_lowercase();
        text.replace(|c: char| !c.is_alphanumeric() && !" -_".contains(c), "").replace(' ', "-")
    };
    page.split("```").step_by(2).flat_map(str::lines).filter(|line| line.starts_with('#')).map(anchor).collect()
}

fn resolves(page: &Path, link: &str) -> bool {
    let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
    let target = if file.is_empty() { page.to_owned() } else { page.parent().unwrap().join(file) };
    let has_anchor = || anchors(&std::fs::read_to_string(&target).unwrap()).iter().any(|other| other == anchor);
    target.exists() && (anchor.is_empty() || has_anchor())
}

#[test]
fn relative_links_resolve() {
    let pages = markdown_files(repository());
    assert!(pages.iter().any(|page| page.ends_with("docs/cluster.md")), "{pages:?}");
    let mut broken = Vec::new();
    for page in pages {
        let all = links(&std::fs::read_to_string(&page).unwrap());
        broken
            .extend(all.iter().filter(|link| !resolves(&page, link)).map(|link| format!("{}: {link}", page.display())));
    }
    assert!(broken.is_empty(), "broken links:\n{}", broken.join("\n"));
}

#[test]
fn missing_files_and_headings_are_detected() {
    let text = "# One, `two`\n```\n# comment\n```\n[`a`](#one-two) `[b](code)` [c](https://example.com) [d](gone.md)\n";
    assert_eq!(links(text), ["#one-two", "gone.md"]);
    let directory = tempfile::tempdir().unwrap();
    let page = directory.path().join("page.md");
    std::fs::write(&page, text).unwrap();
    assert!(resolves(&page, "#one-two") && resolves(&page, "page.md#one-two"));
    assert!(!resolves(&page, "gone.md") && !resolves(&page, "#comment"));
}
