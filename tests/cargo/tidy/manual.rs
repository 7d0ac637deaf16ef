//! The manual stays readable: each task page has a word budget, and the index lists every page.

use crate::tree::{files, top};

const INDEX: &str = "README.md";

/// The most words of each page in `docs`, as `wc -w` counts them. The pages in `docs/reference` have no limit.
const BUDGETS: &[(usize, &[&str])] = &[
    (2000, &["benchmarks", "security"]),
    (1600, &["cluster", "durability", "mirroring", "troubleshooting"]),
    (1200, &["deploy", "migrate", "monitoring", "restore", "tiered-storage", "upgrade"]),
    (1000, &["console", "group-protocols", "kafka", "kubernetes", "schemas", "settings", "share-groups"]),
    (800, &["README", "balancer", "commands", "disaster-recovery", "diskless", "images", "kerberos", "topics"]),
    (600, &["chaos", "client-monitoring", "consumer-groups", "load-testing", "old-clients", "transactions"]),
    (500, &["backup", "kafka-tools", "secure-a-broker", "testing", "top", "topic-backups", "zookeeper-bridge"]),
    (400, &["profiles"]),
];

/// The manual's pages, relative to `docs`.
fn pages() -> Vec<String> {
    let page = |path: &String| Some(format!("{}.md", path.strip_prefix("docs/")?.strip_suffix(".md")?));
    let pages: Vec<String> = files().iter().filter_map(page).collect();
    assert!(pages.iter().any(|page| page == INDEX), "{pages:?}");
    pages
}

fn read(page: &str) -> String {
    std::fs::read_to_string(top().join("docs").join(page)).unwrap()
}

fn over_budget(page: &str, text: &str) -> Option<String> {
    if page.starts_with("reference/") {
        return None;
    }
    let Some((budget, _)) = BUDGETS.iter().find(|(_, names)| names.contains(&page.trim_end_matches(".md"))) else {
        return Some(format!("docs/{page} has no word budget: add it to BUDGETS in {}", file!()));
    };
    let words = text.split_whitespace().count();
    let fix = "move look-up tables to docs/reference, and what only developers need to module headers";
    (words > *budget).then(|| format!("docs/{page} has {words} words, but its budget is {budget}: {fix}"))
}

fn unlisted(page: &str, index: &str) -> Option<String> {
    (page != INDEX && !index.contains(&format!("]({page})"))).then(|| format!("docs/{INDEX} needs a link to {page}"))
}

#[test]
fn task_pages_stay_within_their_word_budgets() {
    crate::assert_tidy(pages().iter().filter_map(|page| over_budget(page, &read(page))).collect());
}

#[test]
fn a_page_that_exceeds_or_lacks_a_budget_is_found() {
    let words = |count| "word\n".repeat(count);
    assert_eq!(over_budget("top.md", &words(500)), None);
    assert!(over_budget("top.md", &words(501)).unwrap().contains("501 words, but its budget is 500"));
    assert!(over_budget("new.md", "").unwrap().contains("no word budget"));
    assert_eq!(over_budget("reference/top.md", &words(501)), None);
}

#[test]
fn the_index_lists_every_page() {
    let index = read(INDEX);
    crate::assert_tidy(pages().iter().filter_map(|page| unlisted(page, &index)).collect());
}

#[test]
fn a_page_that_the_index_lacks_is_found() {
    assert_eq!(unlisted("top.md", "[top](top.md)"), None);
    assert!(unlisted("top.md", "[top](reference/top.md)").is_some());
}
