//! What the pages list, compared with the code: APIs, metrics, settings, options, Kafka's tools.

use std::collections::BTreeSet;

use jackdaw_broker::api::{Row, TABLE};
use jackdaw_broker_core::config::table;
use jackdaw_test_support::Options;

use super::{code, pages, repository};
use crate::reference::help_texts;
use crate::retention::metrics;

/// The options of commands behind which settings stand.
const GIVE_SETTINGS: &[&str] = &["--override", "--config", "--topic-config", "--set", "--add-config"];

/// Settings that a broker does not list: those of its authorizer, and of clients alone.
const UNLISTED: &[&str] = &["allow.everyone.if.no.acl.found", "super.users", "sasl.mechanism", "security.protocol"];

/// Sentences there name options of the benchmarks.
const ON_BENCHMARKS: &[&str] =
    &["CONTRIBUTING.md", "benches/README.md", "docs/benchmarks.md", "docs/reference/feature-benchmarks.md"];

fn read(path: &str) -> String {
    std::fs::read_to_string(repository().join(path)).unwrap()
}

/// The cells of a table by their rows, without its head.
fn cells<'a>(page: &'a str, head: &str) -> Vec<Vec<&'a str>> {
    let (_, table) = page.split_once(head).unwrap_or_else(|| panic!("there is no table {head:?}"));
    let rows = table.lines().skip(2).take_while(|row| row.starts_with('|'));
    rows.map(|row| row.trim_matches('|').split('|').map(str::trim).collect()).collect()
}

#[test]
fn the_api_reference_has_every_api_with_the_versions_that_are_served() {
    let page = read("docs/reference/apis.md");
    let mut told: Vec<&str> =
        cells(&page, "| for | APIs and versions |").iter().flat_map(|row| row[1].split(", ")).collect();
    let api = |row: &Row| match row.min == row.max {
        true => format!("{} {}", row.name, row.min),
        false => format!("{} {}-{}", row.name, row.min, row.max),
    };
    let mut served: Vec<String> = TABLE.iter().map(api).collect();
    told.sort_unstable();
    served.sort_unstable();
    assert_eq!(told, served);
}

#[test]
fn the_page_on_settings_has_every_default_that_is_not_kafkas() {
    let page = read("docs/settings.md");
    let told: Vec<&str> =
        cells(&page, "| setting | Kafka | Jackdaw | why |").iter().map(|row| row[0].trim_matches('`')).collect();
    // There they are compared with what Kafka's own tool prints.
    let tests = read("broker/core/src/config/describe/tests.rs");
    let (_, differences) = tests.split_once("const DELIBERATE:").unwrap();
    let (differences, _) = differences.split_once("\n];").unwrap();
    let names = differences.lines().filter_map(|line| line.trim().strip_prefix("(\"")?.split('"').next());
    assert_eq!(told, names.collect::<Vec<_>>());
}

/// The names of the metrics that a source file registers with `prometheus_client`, without the `_total` of counters.
fn registered_metrics(source: &str) -> Vec<String> {
    let calls = [".register(", ".register_with_unit("].into_iter().flat_map(|call| source.split(call).skip(1));
    let family = |rest: &str| {
        let (arguments, _) = rest.split_once(");\n")?;
        let name = arguments.split('"').nth(1)?;
        let unit = arguments.split_once("Unit::").and_then(|(_, unit)| unit.split(',').next());
        Some(format!("jackdaw_{name}{}", unit.map(|unit| format!("_{}", unit.to_lowercase())).unwrap_or_default()))
    };
    calls.filter_map(family).collect()
}

#[test]
fn the_metrics_reference_lists_every_metric() {
    const HEAD: &str = "| metric | type | labels | meaning |";
    let page = read("docs/reference/metrics.md");
    let mut listed = BTreeSet::new();
    for row in page.match_indices(HEAD).flat_map(|(at, _)| cells(&page[at..], HEAD)) {
        let name = row[0].trim_matches('`');
        assert_eq!(name.ends_with("_total"), row[1] == "counter", "{name}");
        assert!(listed.insert(name.trim_end_matches("_total").to_owned()), "{name} is listed twice");
    }
    // The library omits the families that have no series, so their names come from the source.
    let mut exported: BTreeSet<String> = registered_metrics(&read("broker/src/metrics.rs")).into_iter().collect();
    let scrape = metrics(&Options::new().set("metrics.listener", "127.0.0.1:0").start());
    for family in scrape.lines().filter_map(|line| line.strip_prefix("# TYPE ")) {
        let (name, kind) = family.split_once(' ').unwrap();
        let suffix = if kind == "counter" { "_total" } else { "" };
        assert!(page.contains(&format!("| `{name}{suffix}` | {kind} |")), "the metrics reference lacks {family}");
        exported.insert(name.to_owned());
    }
    assert_eq!(listed.symmetric_difference(&exported).collect::<Vec<_>>(), Vec::<&String>::new());
}

#[test]
fn the_manual_lists_every_alert_and_every_metric_that_one_uses() {
    let (page, rules) = (read("docs/reference/alerts.md"), read("packaging/monitoring/alerts.yml"));
    let rows = cells(&page, "| alert | severity | fires when | what to do |");
    let listed: Vec<_> = rows.iter().map(|row| (row[0].trim_matches('`'), row[1])).collect();
    let values = |key: &'static str| rules.lines().filter_map(move |line| line.trim().strip_prefix(key));
    assert_eq!(listed, values("- alert: ").zip(values("severity: ")).collect::<Vec<_>>());
    let words = values("expr: ").flat_map(|query| query.split(|c: char| !c.is_ascii_alphanumeric() && c != '_'));
    let reference = read("docs/reference/metrics.md");
    for name in words.filter(|word| ["jackdaw_", "kafka_", "process_"].iter().any(|prefix| word.starts_with(prefix))) {
        assert!(reference.contains(&format!("| `{name}` |")), "an alert uses {name}, which is no metric");
    }
}

#[test]
fn no_page_claims_a_sustained_rate_above_one_that_missed_the_latency_limit() {
    let saved: serde_json::Value = serde_json::from_str(&read("benches/sustained.json")).unwrap();
    for page in ["README.md", "docs/benchmarks.md"] {
        let text = read(page);
        // Only a search for the limit supports such a claim, and the README shows none.
        if page == "README.md" || saved["found"].as_object().unwrap().is_empty() {
            assert!(!text.contains("under 50 ms"), "{page} claims a rate within the latency limit");
            continue;
        }
        let row = cells(&text, "| Jackdaw, durable | Jackdaw, unsynced |").remove(0);
        assert!(row[0].starts_with("highest rate") && row[0].contains("under 50 ms"), "{page}: {row:?}");
        for (system, claim) in ["durable", "unsynced", "kafka"].into_iter().zip(&row[1..]) {
            let claim: u32 = claim.replace([',', '*'], "").parse().unwrap();
            let steps = saved["found"][system].as_object().unwrap();
            for (rate, step) in steps.iter().filter(|(rate, _)| rate.parse::<u32>().unwrap() <= claim) {
                let rounds = step["p99_ms"].as_array().unwrap();
                let misses = rounds.iter().filter(|ms| ms.as_f64().unwrap() >= 50.0).count();
                assert!(2 * misses <= rounds.len(), "{page} claims {claim} for {system}, but {rate} has {rounds:?}");
            }
        }
    }
}

#[test]
fn the_readme_has_no_empty_cell_and_its_highest_rates_were_measured() {
    let saved: serde_json::Value = serde_json::from_str(&read("benches/sustained.json")).unwrap();
    let text = read("README.md");
    let (one_broker, ratios) =
        (cells(&text, "| one warm broker |"), cells(&text, "| three replicas, records with keys |"));
    for (rows, width) in [(&one_broker, 3), (&ratios, 2)] {
        for row in rows {
            assert!(row.len() == width && row.iter().all(|cell| !cell.is_empty() && *cell != "-"), "{row:?}");
        }
    }
    let case = format!("/franz-go-keys/{}", saved["disks"][0].as_str().unwrap());
    let suffix = if saved["workloads"][0] == "franz-go-keys" { "" } else { case.as_str() };
    let median = |system: &str| {
        let rounds = saved["equal"][format!("{system}{suffix}")]["0"]["delivered"].as_array().unwrap();
        let mut rates: Vec<f64> = rounds.iter().map(|rate| rate.as_f64().unwrap()).collect();
        rates.sort_by(f64::total_cmp);
        rates[(rates.len() - 1) / 2].midpoint(rates[rates.len() / 2])
    };
    assert_eq!(
        ratios[0],
        ["highest rate with 100 partitions", &format!("{:.2}", median("durable") / median("unsynced"))]
    );
    let benchmarks = read("docs/benchmarks.md");
    let published = format!("| {} on own disks, against unsynced | {}", ratios[1][0], ratios[1][1]);
    assert!(benchmarks.contains(&published), "docs/benchmarks.md lacks {published:?}");
}

/// The settings that a page gives values to: in blocks of properties, and behind the options of commands.
fn settings(page: &str) -> Vec<&str> {
    let mut in_properties = false;
    let mut found = Vec::new();
    for line in page.lines().map(str::trim) {
        if let Some(language) = line.strip_prefix("```") {
            in_properties = language == "properties";
        } else if in_properties {
            found.extend(line.split_once('=').map(|(name, _)| name));
        } else {
            let words: Vec<&str> = line.split_whitespace().map(|word| word.trim_matches('`')).collect();
            let given = words.windows(2).filter(|pair| GIVE_SETTINGS.contains(&pair[0]));
            let names = given.flat_map(|pair| pair[1].split(',')).filter_map(|part| part.split_once('='));
            found.extend(names.map(|(name, _)| name).filter(|name| name.contains('.')));
        }
    }
    found
}

/// Whether a broker or a topic has this setting, perhaps for one listener.
fn is_setting(name: &str) -> bool {
    let is_known = |name: &str| {
        table::broker().contains_key(name) || table::topic().contains_key(name) || UNLISTED.contains(&name)
    };
    let is_of_listener = name.starts_with("listener.name.");
    let is_of_provider = name.strip_prefix("config.providers.").is_some_and(|rest| rest.ends_with(".class"));
    is_known(name)
        || is_of_provider
        || is_of_listener && name.match_indices('.').any(|(at, _)| is_known(&name[at + 1..]))
}

#[test]
fn settings_on_the_pages_exist() {
    for page in pages() {
        let text = read(&page);
        let unknown: Vec<&str> = settings(&text).into_iter().filter(|name| !is_setting(name)).collect();
        assert_eq!(unknown, [""; 0], "{page}");
    }
}

#[test]
fn settings_are_found_in_blocks_and_behind_options() {
    let page = "`a --override b.c=1 --set KEY=V`\n```properties\nlistener.name.x.ssl.client.auth=none\n```\n";
    assert_eq!(settings(page), ["b.c", "listener.name.x.ssl.client.auth"]);
    assert!(is_setting("listener.name.x.ssl.client.auth") && !is_setting("b.c"));
}

#[test]
fn options_that_sentences_name_exist() {
    let help: String = help_texts(&[]).into_iter().map(|(_, text)| text).collect();
    let known: BTreeSet<&str> = help.split(|c: char| !c.is_ascii_alphanumeric() && c != '-').collect();
    assert!(known.contains("--data-dir") && known.contains("--overlap"), "{known:?}");
    // Two pages name the options of Kafka's tools, including unsupported ones.
    let is_on_jackdaw = |page: &String| !ON_BENCHMARKS.contains(&page.as_str()) && !page.ends_with("/kafka-tools.md");
    for page in pages().into_iter().filter(is_on_jackdaw) {
        let text = read(&page);
        for (line, option) in code(&text).into_iter().filter(|(_, text)| text.starts_with("--")) {
            let name = option.split(' ').next().unwrap_or_default();
            assert!(known.contains(name), "{page}:{line}: no command has {name}");
        }
    }
}

#[test]
fn tools_of_kafka_on_the_pages_exist() {
    let tools = read("benches/peers/kafka");
    for page in pages() {
        let text = read(&page);
        let named = text.split("kafka-").skip(1).filter_map(|rest| rest.split_once(".sh"));
        for (name, _) in named.filter(|(name, _)| name.chars().all(|c| c.is_ascii_lowercase() || c == '-')) {
            assert!(tools.contains(&format!("[{name}]=")), "{page}: there is no kafka-{name}.sh");
        }
    }
}
