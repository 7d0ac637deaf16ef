//! The manual stays readable: each task page has a word budget, as do all of them and the reference together, and the index lists every page.

use crate::tree::{files, top};

const INDEX: &str = "README.md";

/// The most words of each page in `docs`, as `wc -w` counts them. A page in `docs/reference` has none of its own.
const BUDGETS: &[(usize, &[&str])] = &[
    (1800, &["benchmarks", "cluster", "security"]),
    (1600, &["durability", "mirroring", "troubleshooting"]),
    (1200, &["deploy", "migrate", "monitoring", "restore", "tiered-storage", "upgrade"]),
    (1000, &["console", "group-protocols", "kafka", "kubernetes", "schemas", "settings", "share-groups"]),
    (800, &["README", "balancer", "commands", "disaster-recovery", "diskless", "images", "kerberos", "topics"]),
    (600, &["backup", "chaos", "client-monitoring", "consumer-groups", "load-testing", "old-clients", "transactions"]),
    (
        500,
        &[
            "compaction",
            "isolation",
            "kafka-tools",
            "secure-a-broker",
            "testing",
            "top",
            "topic-backups",
            "zookeeper-bridge",
        ],
    ),
    (400, &["profiles"]),
];

const TASK_PAGES_TOTAL: usize = 34_000;
const REFERENCE_TOTAL: usize = 28_000;
/// The reference pages that list what the code defines. They count for no total.
const GENERATED: &[&str] = &["commands.md", "metrics.md", "protocol-extensions.md", "settings.md"];
const FIX: &str =
    "keep the symptom, the command, the limit and the possible loss, and remove what only repeats the code";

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
    (words > *budget).then(|| format!("docs/{page} has {words} words, but its budget is {budget}: {FIX}"))
}

/// `pages` has the name and the text of each page.
fn over_totals(pages: &[(String, String)]) -> Vec<String> {
    let (mut tasks, mut reference) = (0, 0);
    for (page, text) in pages {
        match page.strip_prefix("reference/") {
            None => tasks += text.split_whitespace().count(),
            Some(name) if GENERATED.contains(&name) => {}
            Some(_) => reference += text.split_whitespace().count(),
        }
    }
    let totals =
        [("task pages", tasks, TASK_PAGES_TOTAL), ("hand-written reference pages", reference, REFERENCE_TOTAL)];
    let over = totals.into_iter().filter(|(_, words, budget)| words > budget);
    over.map(|(kind, words, budget)| format!("the {kind} have {words} words, but their budget is {budget}: {FIX}"))
        .collect()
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
fn the_task_pages_and_the_reference_stay_within_their_totals() {
    crate::assert_tidy(over_totals(&Vec::from_iter(pages().into_iter().map(|page| (page.clone(), read(&page))))));
}

#[test]
fn text_that_moves_to_another_page_still_counts() {
    let findings = |names: [&str; 2], words| over_totals(&names.map(|name| (name.to_owned(), "word\n".repeat(words))));
    assert!(findings(["a.md", "b.md"], 17_000).is_empty());
    assert!(findings(["a.md", "b.md"], 17_001)[0].contains("task pages have 34002 words"));
    assert!(findings(["reference/a.md", "reference/b.md"], 15_001)[0].contains("reference pages have 30002 words"));
    assert!(findings(["reference/a.md", "reference/settings.md"], 15_001).is_empty());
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

#[test]
fn the_example_for_mirror_maker_excludes_every_topic_config_that_kafka_lacks() {
    let example = std::fs::read_to_string(top().join("examples/mirror-maker.properties")).unwrap();
    let excluded = Vec::from_iter(example.split_once("#config.properties.exclude=").unwrap().1.split([',', ' ', '\n']));
    let is_excluded = |name: &&str| {
        excluded.iter().any(|it| it == name || it.strip_suffix(".*").is_some_and(|prefix| name.starts_with(prefix)))
    };
    let settings = read("reference/settings.md");
    let rows = settings.split("\n## ").find(|section| section.starts_with("Topic settings\n")).unwrap().lines();
    let own = Vec::from_iter(rows.filter(|row| row.contains("Jackdaw only")).filter_map(|row| row.split('`').nth(1)));
    assert!(own.contains(&"deletion.protection.enable"), "{own:?}");
    assert_eq!(Vec::from_iter(own.into_iter().filter(|name| !is_excluded(name))), [""; 0]);
}
