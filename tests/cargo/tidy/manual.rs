//! The manual stays readable: no task page is very long, and the index lists every page.

use crate::tree::{files, top};

const INDEX: &str = "README.md";

/// The most words of a page in `docs`, as `wc -w` counts them. A page in `docs/reference` has no limit.
const MAX_WORDS: usize = 2_500;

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

fn too_long(page: &str, text: &str) -> Option<String> {
    let words = text.split_whitespace().count();
    let fix = "split the page, or leave out what a user does not need, but keep its sentences whole";
    (words > MAX_WORDS && !page.starts_with("reference/"))
        .then(|| format!("docs/{page} has {words} words, but the limit is {MAX_WORDS}: {fix}"))
}

fn unlisted(page: &str, index: &str) -> Option<String> {
    (page != INDEX && !index.contains(&format!("]({page})"))).then(|| format!("docs/{INDEX} needs a link to {page}"))
}

#[test]
fn task_pages_stay_within_the_limit_of_words() {
    crate::assert_tidy(pages().iter().filter_map(|page| too_long(page, &read(page))).collect());
}

#[test]
fn a_task_page_that_exceeds_the_limit_is_found() {
    let words = |count| "word\n".repeat(count);
    assert_eq!(too_long("top.md", &words(2_500)), None);
    assert!(too_long("top.md", &words(2_501)).unwrap().contains("2501 words, but the limit is 2500"));
    assert_eq!(too_long("reference/top.md", &words(2_501)), None);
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
