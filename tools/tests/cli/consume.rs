//! `consume` with several topics, an end, a key filter and other formats.

use serde_json::{Value, json};

use super::{Cli, sorted};

#[test]
fn several_topics_and_patterns_are_consumed_alone_and_in_a_group() {
    let cli = Cli::new();
    for topic in ["several-a", "several-b", "one-more"] {
        cli.ok(&["topic", "create", topic, "-p", "2"]);
        cli.write(&["produce", topic], "1\n");
    }
    let alone = ["consume", "several-*", "one-more", "several-a", "--exit", "-f", "%t %s\\n"];
    let all = ["one-more 1", "several-a 1", "several-b 1"];
    assert_eq!(sorted(&cli.ok(&alone)), all);
    let in_group = [&alone[..], &["--group", "several"]].concat();
    assert_eq!(sorted(&cli.ok(&in_group)), all);
    cli.write(&["produce", "several-b"], "2\n");
    assert_eq!(cli.ok(&in_group), "several-b 2\n");

    let unmatched = cli.run(&["consume", "several-a", "sevral-*", "--exit"]);
    assert_eq!((unmatched.code, unmatched.out.as_str()), (1, ""));
    assert!(unmatched.err.contains("no topic matches sevral-*"), "{}", unmatched.err);
}

#[test]
fn an_end_offset_or_time_stops_within_a_batch() {
    let cli = Cli::new();
    cli.ok(&["topic", "create", "bounded", "-p", "1", "-c", "retention.ms=-1"]);
    let line =
        |index: u32| format!("{}\n", json!({"value": index, "timestamp": format!("2020-01-01T00:00:0{index}Z")}));
    cli.write(&["produce", "bounded", "--json"], &(0..5).map(line).collect::<String>());
    let consume = |options: &[&str]| cli.ok(&[&["consume", "bounded", "-f", "%s"], options].concat());
    assert_eq!(consume(&["--offset", "1", "--end-offset", "3"]), "12");
    assert_eq!(consume(&["--end-offset", "-1"]), "0123");
    assert_eq!(consume(&["--end-offset", "99"]), "01234");
    assert_eq!(consume(&["--end-timestamp", "2020-01-01T00:00:02Z"]), "01");
    assert_eq!(consume(&["--end-timestamp", "2021-01-01"]), "01234");

    assert_eq!(consume(&["--group", "bounded", "--end-offset", "3"]), "012");
    // An end before the committed offset does not move it back.
    assert_eq!(consume(&["--group", "bounded", "--end-offset", "1"]), "");
    assert_eq!(consume(&["--group", "bounded", "--exit"]), "34");
}

#[test]
fn a_key_filter_selects_records_and_blank_keyed_lines_are_skipped() {
    let cli = Cli::new();
    cli.ok(&["topic", "create", "filtered", "-p", "1"]);
    cli.write(&["produce", "filtered", "-K:"], "a:1\n\nb:2\nab:3\n  \na:4\nc:5\n\n");
    let consume = |options: &[&str]| cli.ok(&[&["consume", "filtered", "--exit", "-f", "%o=%s "], options].concat());
    assert_eq!(consume(&[]), "0=1 1=2 2=3 3=4 4=5 ");
    assert_eq!(consume(&["--key", "a", "--key", "c"]), "0=1 3=4 4=5 ");
    assert_eq!(consume(&["--key", "a", "-n", "2"]), "0=1 3=4 ");
    assert_eq!(cli.run(&["consume", "filtered", "--key", "a", "--group", "filtered"]).code, 2);
}

#[test]
fn nested_json_with_readable_times_can_be_produced_again() {
    let cli = Cli::new();
    for topic in ["nested", "nested-copy"] {
        cli.ok(&["topic", "create", topic, "-p", "1", "-c", "retention.ms=-1"]);
    }
    cli.write(&["produce", "nested", "--json"], r#"{"key":"7","value":{"price": 1.50},"timestamp":1700000000120}"#);
    let printed = cli.ok(&["consume", "nested", "--exit", "--nested-json", "--iso-time"]);
    let record: Value = serde_json::from_str(&printed).unwrap();
    assert_eq!((&record["key"], &record["payload"]["price"]), (&json!("7"), &json!(1.5)));
    assert_eq!(record["ts"], "2023-11-14T22:13:20.120Z");
    cli.write(&["produce", "nested-copy", "--json"], &printed);
    assert_eq!(cli.ok(&["consume", "nested-copy", "--exit", "-f", "%T %k %s"]), r#"1700000000120 7 {"price": 1.50}"#);
}

#[test]
fn the_format_json_prints_json_and_the_name_of_another_format_commits_nothing() {
    let cli = Cli::new();
    cli.ok(&["topic", "create", "named-format", "-p", "1"]);
    cli.write(&["produce", "named-format"], "tea\ncoffee\n");
    let consume = |options: &str| cli.line(&format!("consume named-format --exit {options}")).expect(0).out;
    assert_eq!(consume("--format json --iso-time"), consume("--json --iso-time"));
    cli.fails("consume named-format --exit --group named-format --format table", 2, "no format table: use json");
    assert_eq!(consume("--group named-format --format json"), consume("--json"));
}

#[test]
fn a_wrong_json_field_is_reported_with_its_line_and_value() {
    let cli = Cli::new();
    cli.ok(&["topic", "create", "mistyped", "-p", "1"]);
    let ended = cli.feed(&["produce", "mistyped", "--json"], "{\"value\":1}\n\n{\"partition\":\"first\"}\n");
    assert_eq!(ended.code, 1);
    assert!(ended.err.contains(r#"line 3 not written: field "partition" with value "first""#), "{}", ended.err);
    assert_eq!(cli.ok(&["consume", "mistyped", "--exit"]), "1\n");
}

#[test]
fn a_filter_selects_records_by_their_fields() {
    let cli = Cli::new();
    cli.ok(&["topic", "create", "by-fields", "-p", "1"]);
    let line = |id: u32| {
        format!(
            "{}\n",
            json!({"key": id, "value": {"order": {"total": id * 5}}, "headers": {"odd": (id % 2).to_string()}})
        )
    };
    cli.write(&["produce", "by-fields", "--json"], &(0..8).map(line).collect::<String>());
    let consume = |filter| ["consume", "by-fields", "--exit", "-f", "%k", "-n", "2", "--filter", filter];
    assert_eq!(cli.ok(&consume("value.order.total > 5 and headers.odd = 1")), "35");
    let invalid = cli.run(&consume("value.order.total 5"));
    assert!(invalid.code == 2 && invalid.err.contains("at character 19: expected ="), "{}", invalid.err);
}
