//! The message browser.

use jackdaw_protocol::records::{BatchBuilder, Codec};
use jackdaw_test_support::batch::now_ms;
use jackdaw_test_support::requests;

use super::*;

/// The values on a page of the browser.
pub(super) fn values(page: &str) -> Vec<String> {
    between(page, "<h3>Value", "</code>").iter().map(|rest| between(rest, "<code>", " ")[0].to_owned()).collect()
}

/// The values of all pages from this one on.
fn all_values(console: &Console, topic: &str, query: &str) -> Vec<String> {
    let (mut all, mut query) = (Vec::new(), query.to_owned());
    loop {
        let page = console.page(&format!("/topics/{topic}/messages{query}"));
        all.extend(values(&page));
        let Some(next) = between(&page, "rel=\"next\" href=\"", "\"").pop() else { return all };
        query = next.replace("&#38;", "&");
    }
}

pub(super) fn numbered(numbers: impl Iterator<Item = usize>) -> Vec<String> {
    numbers.map(|number| format!("v{number:03}")).collect()
}

#[test]
fn pages_neither_skip_nor_repeat_records_in_either_direction() {
    let broker = Broker::shared();
    run(&broker, &["topic", "create", "console-pages", "-p", "3"], "");
    let lines: String = (0..300).map(|number| format!("k{}:v{number:03}\n", number % 7)).collect();
    run(&broker, &["produce", "console-pages", "-K:", "-z", "lz4", "--batch-bytes", "500"], &lines);
    let console = Console::start(&broker, &[]);
    for query in ["", "?from=beginning", "?from=time&time=-1h"] {
        let mut all = all_values(&console, "console-pages", query);
        all.sort();
        assert_eq!(all, numbered(0..300), "{query}");
    }
    assert_eq!(all_values(&console, "console-pages", "?key=k3&from=beginning"), numbered((3..300).step_by(7)));
    assert_eq!(all_values(&console, "console-pages", "?key=k0"), numbered((0..300).step_by(7).rev()));
    for query in ["?term=V1", "?term=v1&from=beginning"] {
        let mut all = all_values(&console, "console-pages", query);
        all.sort();
        assert_eq!(all, numbered(100..200), "{query}");
    }
    assert!(all_values(&console, "console-pages", "?key=k").is_empty());
    assert!(console.page("/topics/console-pages/messages?from=time&time=soon").contains("Time: neither a time"));
}

#[test]
fn an_empty_offset_is_zero_and_a_missing_partition_keeps_the_form() {
    let broker = Broker::shared();
    run(&broker, &["topic", "create", "console-fields", "-p", "3"], "");
    run(&broker, &["produce", "console-fields"], "first\n");
    let console = Console::start(&broker, &[]);
    assert_eq!(all_values(&console, "console-fields", "?from=offset&offset="), ["first"]);
    let page = console.page("/topics/console-fields/messages?partition=3&key=k1");
    assert!(page.contains("the topic has partitions 0 to 2, not 3") && page.contains("value=\"k1\""), "{page}");
    assert_eq!(console.get("/topics/console-absent/messages?partition=3").status, 404);
}

#[test]
fn columns_are_suggested_for_a_large_value_until_there_are_eight() {
    let broker = Broker::shared();
    run(&broker, &["produce", "console-suggested"], &format!("{{\"padding\":\"{}\",\"id\":1}}\n", "x".repeat(50_000)));
    let console = Console::start(&broker, &[]);
    let suggests_id = |columns: usize| {
        let columns = encoded(&vec!["value.padding"; columns].join(","));
        console.page(&format!("/topics/console-suggested/messages?columns={columns}")).contains(">value.id</a>")
    };
    assert_eq!([0, 7, 8].map(suggests_id), [true, true, false]);
}

#[test]
fn large_records_are_truncated_in_pages_and_complete_in_downloads() {
    let broker = Broker::shared();
    let padding = "x".repeat(700_000);
    let lines: String = (0..8).map(|number| format!("v{number:03} {padding}\n")).collect();
    run(&broker, &["produce", "console-large", "-p", "0"], &lines);
    let console = Console::start(&broker, &[]);
    assert_eq!(all_values(&console, "console-large", ""), numbered((0..8).rev()));
    assert_eq!(all_values(&console, "console-large", "?from=offset&offset=5"), numbered(5..8));
    let page = console.page("/topics/console-large/messages");
    assert!(page.len() < 100_000 && page.contains("the first 4.0 KiB of 684 KiB"));
    assert_eq!(console.page("/topics/console-large/messages/0/2/value"), format!("v002 {padding}"));
    assert_eq!(console.get("/topics/console-large/messages/0/8").status, 404);
}

#[test]
fn the_live_tail_returns_only_new_records() {
    let broker = Broker::shared();
    run(&broker, &["produce", "console-tail"], "old\n");
    let console = Console::start(&broker, &[]);
    let first = console.page("/topics/console-tail/messages");
    let tail = format!("/topics/console-tail/messages{}", paging::link(&first, "data-tail").unwrap());
    assert!(values(&console.page(&tail)).is_empty());
    run(&broker, &["produce", "console-tail"], "new\n");
    assert_eq!(values(&console.page(&tail)), ["new"]);
}

#[test]
fn pages_keep_the_order_of_each_partition_if_timestamps_do_not_ascend() {
    let broker = Broker::shared();
    let (mut client, now) = (broker.client(), now_ms());
    requests::create_topic(&mut client, "console-unordered", 3);
    for partition in 0..3 {
        let mut batch = BatchBuilder::new(Codec::None);
        for number in partition * 100..partition * 100 + 100 {
            batch.push(now - i64::from(number * 37 % 101), None, Some(format!("v{number:03}").as_bytes()), &[]);
        }
        assert_eq!(requests::produce_bytes(&mut client, "console-unordered", partition, batch.build()).error_code, 0);
    }
    let console = Console::start(&broker, &[]);
    let mut backward = all_values(&console, "console-unordered", "");
    backward.reverse();
    for mut all in [backward, all_values(&console, "console-unordered", "?from=beginning")] {
        // The first digit is the partition.
        all.sort_by_key(|value| value.as_bytes()[1]);
        assert_eq!(all, numbered(0..300));
    }
}

#[test]
fn a_search_finds_any_part_of_a_value_or_a_header() {
    let broker = Broker::shared();
    run(&broker, &["produce", "console-search"], &format!("long {}Äpfel\n", "x".repeat(50_000)));
    let console = Console::start(&broker, &[]);
    console.post(
        "/topics/console-search/produce",
        &[("key", "k1"), ("value", "short"), ("header_0_name", "trace"), ("header_0_value", "a7f")],
    );
    for (term, expected) in [("äPFEL", "long"), ("trace", "short"), ("7f", "short"), ("o", "shortlong"), ("k1", "")] {
        assert_eq!(all_values(&console, "console-search", &format!("?term={}", encoded(term))).concat(), expected);
    }
    assert_eq!(all_values(&console, "console-search", "?term=o&key=k1"), ["short"]);
    assert_eq!(all_values(&console, "console-search", "?term=c3+84&view=hex").len(), 1);
    assert!(console.page("/topics/console-search/messages?term=z&view=hex").contains("not a hex digit"));
}

#[test]
fn a_search_reports_its_progress_and_continues_after_its_limit() {
    let broker = Broker::shared();
    let (mut client, mut batch) = (broker.client(), BatchBuilder::new(Codec::Zstd));
    run(&broker, &["produce", "console-bound"], "needle\n");
    batch.push(now_ms(), None, Some(&vec![b'x'; 1 << 20]), &[]);
    let batch = batch.build();
    for _ in 0..70 {
        assert_eq!(requests::produce_bytes(&mut client, "console-bound", 0, batch.clone()).error_code, 0);
    }
    let (console, path) = (Console::start(&broker, &[]), "/topics/console-bound/messages");
    let mut page = console.page(&format!("{path}?term=needle"));
    let scanned: u32 = between(&page, "Searched ", " of 71 offsets")[0].parse().unwrap();
    assert!((1..=64).contains(&scanned) && page.contains("Continue the search"), "{page}");
    while let Some(next) = between(&page, "rel=\"next\" href=\"", "\"").pop() {
        page = console.page(&format!("{path}{}", next.replace("&#38;", "&")));
    }
    assert!(values(&page) == ["needle"] && page.contains("Searched 71 of 71 offsets"), "{page}");
}

/// The offsets that a search finds in a topic with one partition, the oldest first.
pub(super) fn found(console: &Console, topic: &str, view: &str, field: &str, text: &str) -> String {
    let page = console.page(&format!("/topics/{topic}/messages?from=beginning&view={view}&{field}={}", encoded(text)));
    between(&page, "data-label=\"offset\">", "<").join(" ")
}

#[test]
fn a_search_finds_escaped_strings_and_keys_as_they_are_shown() {
    let broker = Broker::shared();
    let records = [
        r#"{"key":{"name":"K\u00e4se"},"value":{"name":"K\u00e4se \ud83e\uddc0","path":"a\/b"}}"#,
        r#"{"key_base64":"AP8=","value":"C:\\users"}"#,
        r#"{"key":"100000000000000000000001","value":"a"}"#,
    ];
    run(&broker, &["produce", "console-shown", "-p", "0", "--json"], &records.join("\n"));
    let console = Console::start(&broker, &[]);
    for (view, field, text, offsets) in [
        ("auto", "term", r#""name": "käse 🧀""#, "0"),
        ("auto", "term", r"K\u00e4se", "0"),
        ("auto", "term", "a/b", "0"),
        ("auto", "term", r"C:\users", "1"),
        ("auto", "key", r#"{ "name": "Käse" }"#, "0"),
        ("auto", "key", "Käse", ""),
        ("auto", "key", "00 ff", "1"),
        ("hex", "key", "00ff", "1"),
        ("text", "key", r"\u{0}\xff", "1"),
        ("auto", "key", "100000000000000000000002", ""),
    ] {
        assert_eq!(found(&console, "console-shown", view, field, text), offsets, "{view} {field} {text}");
    }
}

#[test]
fn the_integer_view_shows_and_finds_numbers_and_keeps_text() {
    let broker = Broker::shared();
    let records = [r#"{"key":"word","value_base64":"AAAAAAAABNI="}"#, r#"{"key_base64":"/////g==","value":"other"}"#];
    run(&broker, &["produce", "console-counts", "-p", "0", "--json"], &records.join("\n"));
    let console = Console::start(&broker, &[]);
    let page = console.page("/topics/console-counts/messages?from=beginning&view=integer");
    assert_eq!(between(&page, " mono\">", "<"), ["word", "1234", "-2", "other"]);
    assert_eq!(found(&console, "console-counts", "integer", "key", "-2"), "1");
    assert_eq!(found(&console, "console-counts", "integer", "term", "123"), "0");
}

/// The body of a chunked response.
fn joined(mut chunks: &str) -> String {
    let mut body = String::new();
    loop {
        let (size, rest) = chunks.split_once("\r\n").expect("the response is complete");
        let (chunk, rest) = rest.split_at(usize::from_str_radix(size, 16).unwrap());
        if chunk.is_empty() {
            return body;
        }
        body += chunk;
        chunks = &rest[2..];
    }
}

#[test]
fn a_match_and_a_column_are_shown_from_beyond_the_listed_part_of_a_value() {
    let broker = Broker::shared();
    let line = |id: usize| {
        format!("{{\"padding\":\"{}\",\"<i>\":{{\"id\":{id},\"city\":\"Bad Köln {id}\"}}}}\n", "x".repeat(9000))
    };
    run(&broker, &["produce", "console-deep", "-p", "0"], &(0..3).map(line).collect::<String>());
    let console = Console::start(&broker, &[]);
    let page = |query: &[(&str, &str)]| {
        let query = Vec::from_iter(query.iter().map(|(name, value)| format!("{name}={}", encoded(value))));
        console.page(&format!("/topics/console-deep/messages?{}", query.join("&")))
    };
    assert_eq!(between(&page(&[("term", "köln 1")]), "Bad <mark>", "</mark>"), ["Köln 1"]);
    assert_eq!(between(&page(&[("term", "6e 20 32"), ("view", "hex")]), "6c <mark>", "</mark>"), ["6e 20 32"]);
    let found = page(&[("filter", "value['<i>'].id > 0"), ("columns", "value['<i>'].city, key.id")]);
    assert_eq!(between(&found, "<mark>", "</mark>"), ["2", "1"]);
    assert_eq!(between(&found, ".city\">Bad ", "<"), ["Köln 2", "Köln 1"]);
    assert!(
        found.contains("Searched 3 of 3 offsets") && found.contains("key.id\">–") && !found.contains("<i>"),
        "{found}"
    );
    assert!(page(&[("filter", "value.id 5")]).contains("Filter, at character 10: expected"));
}

#[test]
fn a_download_has_all_matches_in_order_and_can_be_produced_again() {
    let broker = Broker::shared();
    let line = |id: usize| {
        format!("{{\"key_base64\":\"/w==\",\"value\":{{\"id\":{id}}},\"headers\":{{\"h\":null}},\"partition\":0}}\n")
    };
    run(&broker, &["produce", "console-export", "--json"], &(0..300).map(line).collect::<String>());
    let console = Console::start(&broker, &["--read-only"]);
    let query = format!("?filter={}", encoded("value.id >= 100"));
    let page = console.page(&format!("/topics/console-export/messages{query}"));
    let lines = joined(&console.page(&format!("/topics/console-export/messages.jsonl{query}")));
    run(&broker, &["produce", "console-import", "--json"], &lines);
    let read = |topic, offset| run(&broker, &["consume", topic, "-e", "-o", offset, "-f", "%K %s %h %T\\n"], "").out;
    assert_eq!((lines.lines().count(), read("console-import", "0")), (200, read("console-export", "100")));
    assert!(!page.contains("Produce again"));
    assert_eq!(console.get("/topics/console-export/messages.jsonl?filter=id").status, 400);
}
