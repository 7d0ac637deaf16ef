//! The commands that look after topics, groups and settings.

use jackdaw_test_support::broker::Options;
use serde_json::json;

use super::*;

impl Cli {
    pub(super) fn json(&self, arguments: &[&str]) -> Value {
        let out = self.ok(&[arguments, &["--json"]].concat());
        serde_json::from_str(&out).unwrap_or_else(|error| panic!("{arguments:?} --json: {error}: {out:?}"))
    }

    /// A command that must fail; what it complained of.
    pub(super) fn refused(&self, code: i32, arguments: &[&str]) -> String {
        let outcome = self.run(arguments);
        assert_eq!(outcome.code, code, "{arguments:?}: {}{}", outcome.out, outcome.err);
        outcome.err
    }

    /// A topic of one partition with the values 1 to `count`, whose times are as many seconds.
    pub(super) fn numbered(&self, topic: &str, count: i32) {
        self.ok(&["topic", "create", topic, "-p", "1"]);
        let line = |n: i32| format!("{{\"value\":\"{n}\",\"timestamp\":{}}}\n", 1000 * n);
        self.write(&["produce", topic, "--json", "--keep-timestamps"], &(1..=count).map(line).collect::<String>());
    }
}

#[test]
fn a_group_goes_on_where_it_is_told_to() {
    let cli = Cli::new();
    cli.numbered("told", 9);
    let read = ["consume", "told", "-g", "resettable", "--from-beginning", "-e"];
    assert_eq!(cli.ok(&read).lines().count(), 9);

    let reset = |place: &[&str]| cli.json(&[&["group", "reset", "resettable", "--yes"], place].concat());
    let planned = cli.ok(&["group", "reset", "resettable", "--offset", "beginning", "--dry-run"]);
    assert!(planned.contains("BEFORE  AFTER") && planned.contains("would reset 1 partitions"), "{planned}");
    assert_eq!(cli.ok(&read), "", "a dry run changes nothing");
    let told = reset(&["--offset", "-2"]);
    let expected = json!([{"group": "resettable", "topic": "told", "partition": 0, "before": 9, "after": 7, "lag": 2, "result": "reset"}]);
    assert_eq!(told, expected);
    assert_eq!(cli.ok(&read), "8\n9\n");
    for (place, after) in [
        (["--offset", "beginning"], 0),
        (["--offset", "4"], 4),
        (["--offset", "end"], 9),
        (["--timestamp", "1970-01-01T00:00:08Z"], 7),
        (["--timestamp", "1970-01-01"], 0),
        (["--timestamp", "-5m"], 9),
    ] {
        assert_eq!(reset(&place)[0]["after"], after, "{place:?}");
    }
    let unread = cli.json(&["group", "reset", "never-read", "told", "--offset", "3", "--yes"]);
    assert_eq!((&unread[0]["before"], &unread[0]["after"]), (&Value::Null, &3.into()));
    assert!(cli.refused(2, &["group", "reset", "resettable", "--offset", "end"]).contains("--yes"));
    cli.refused(2, &["group", "reset", "resettable"]);
}

#[test]
fn a_group_with_members_is_neither_reset_nor_deleted_and_the_reason_is_said() {
    let cli = Cli::new();
    cli.numbered("busy", 1);
    let mut child = cli.command(&["consume", "busy", "-g", "at-work", "--from-beginning"]).spawn().unwrap();
    let mut line = String::new();
    BufReader::new(child.stdout.take().unwrap()).read_line(&mut line).unwrap();
    for command in
        [&["group", "reset", "at-work", "--offset", "end", "--yes"][..], &["group", "delete", "at-work", "--yes"]]
    {
        let reason = cli.refused(1, command);
        assert!(
            reason.contains("group at-work has 1 active members") && reason.contains("stop them first"),
            "{reason}"
        );
    }
    child.kill().unwrap();
    child.wait().unwrap();
}

#[test]
fn groups_and_their_offsets_are_deleted() {
    let cli = Cli::new();
    for topic in ["left", "kept"] {
        cli.numbered(topic, 3);
        cli.ok(&["consume", topic, "-g", "leaver", "--from-beginning", "-e"]);
    }
    let forgotten = cli.ok(&["group", "delete-offsets", "leaver", "left", "--yes"]);
    assert_eq!(forgotten, "deleted the offset of left[0]\n");
    let described = cli.json(&["group", "describe", "leaver"]);
    let topics: Vec<&Value> = described[0]["offsets"].as_array().unwrap().iter().map(|it| &it["topic"]).collect();
    assert_eq!(topics, ["kept"]);
    assert!(cli.refused(1, &["group", "delete-offsets", "leaver", "left", "--yes"]).contains("no such offsets"));

    assert!(cli.refused(2, &["group", "delete", "leaver"]).contains("--yes"));
    assert_eq!(cli.ok(&["group", "delete", "leaver", "--yes"]), "deleted group leaver\n");
    assert!(cli.refused(1, &["group", "delete", "leaver", "--yes"]).contains("GROUP_ID_NOT_FOUND"));
}

#[test]
fn the_oldest_records_of_a_topic_are_trimmed() {
    let cli = Cli::new();
    cli.numbered("trimmed", 9);
    let trim = |place: &[&str]| cli.ok(&[&["topic", "trim", "trimmed", "--yes"], place].concat());
    assert!(cli.ok(&["topic", "trim", "trimmed", "--offset", "-2", "--dry-run"]).contains("would delete"));
    assert_eq!(cli.ok(&["consume", "trimmed", "-e"]).lines().count(), 9);
    assert!(trim(&["--timestamp", "1970-01-01T00:00:04Z"]).contains("deleted the records of 3 offsets"));
    assert_eq!(cli.ok(&["consume", "trimmed", "-e"]), "4\n5\n6\n7\n8\n9\n");
    trim(&["--offset", "-2"]);
    assert_eq!(cli.ok(&["consume", "trimmed", "-e"]), "8\n9\n");
    assert!(trim(&["--offset", "0"]).contains("has no records before that position"));
    assert!(cli.refused(2, &["topic", "trim", "trimmed", "--offset", "end"]).contains("--yes"));
}

#[test]
fn a_pattern_means_several_topics() {
    let cli = Cli::new();
    cli.ok(&["topic", "create", "wild-a", "wild-b", "wilder", "-p", "1"]);
    let names = |listed: Value| -> Vec<String> {
        listed.as_array().unwrap().iter().map(|topic| topic["name"].as_str().unwrap().to_owned()).collect()
    };
    assert_eq!(names(cli.json(&["topic", "list", "wild-*"])), ["wild-a", "wild-b"]);
    assert_eq!(names(cli.json(&["topic", "describe", "wild-?", "wilder"])), ["wild-a", "wild-b", "wilder"]);
    assert!(cli.refused(1, &["topic", "describe", "wildest*"]).contains("no topic matches"));
    assert!(cli.refused(2, &["topic", "delete", "wild-*"]).contains("--yes"));
    assert_eq!(cli.ok(&["topic", "delete", "wild-*", "--yes"]), "deleted topic wild-a\ndeleted topic wild-b\n");
    assert_eq!(names(cli.json(&["topic", "list", "wild*"])), ["wilder"]);
}

#[test]
fn a_setting_is_shown_with_its_value_source_and_meaning() {
    let cli = Cli::new();
    cli.ok(&["topic", "create", "set", "-c", "retention.ms=7d", "-c", "segment.bytes=64MiB"]);
    let described = cli.json(&["topic", "describe", "set"]);
    assert_eq!(described[0]["configs"], json!({"retention.ms": "604800000", "segment.bytes": "67108864"}));
    let shown = cli.ok(&["config", "get", "retention.ms", "--topic", "set"]);
    assert!(shown.contains("value    604800000 (7d)\nsource   topic\nmeaning  "), "{shown}");
    let settings = cli.json(&["config", "get", "retention.*", "max.message.bytes", "--topic", "set"]);
    let keys: Vec<&str> = settings.as_array().unwrap().iter().map(|it| it["key"].as_str().unwrap()).collect();
    assert!(keys.starts_with(&["max.message.bytes", "retention.arrival.time.enable", "retention.bytes"]), "{keys:?}");
    assert_eq!(settings[0]["source"], "DEFAULT_CONFIG");
    assert!(settings[0]["meaning"].as_str().is_some_and(|text| !text.is_empty()));
    assert!(cli.ok(&["config", "get"]).lines().any(|line| line.starts_with("log.retention.hours ")));
    assert!(
        cli.refused(1, &["config", "get", "retention.mss", "--topic", "set"]).contains("unknown config retention.mss")
    );
}

#[test]
fn every_command_prints_json_when_it_is_asked_to() {
    let cli = Cli::new();
    cli.ok(&["topic", "create", "jsonic", "-p", "1"]);
    for (arguments, expected) in [
        (
            &["topic", "create", "fresh", "-p", "2"][..],
            json!([{"topic": "fresh", "partitions": 2, "replication_factor": 1, "result": "created"}]),
        ),
        (&["topic", "create", "fresh", "--if-not-exists"], json!([{"topic": "fresh", "result": "exists"}])),
        (
            &["topic", "alter", "fresh", "-c", "retention.ms=1h", "--dry-run"],
            json!([{"topic": "fresh", "config": "retention.ms", "value": "3600000", "result": "would set"}]),
        ),
        (&["topic", "alter", "fresh", "-p", "3"], json!([{"topic": "fresh", "partitions": 3, "result": "set"}])),
        (&["topic", "delete", "fresh", "--yes"], json!([{"topic": "fresh", "result": "deleted"}])),
        (
            &["topic", "delete", "fresh", "--yes", "--if-exists"],
            json!([{"topic": "fresh", "result": "does not exist"}]),
        ),
        (&["topic", "elect"], json!([])),
        (&["topic", "reassign", "jsonic", "-r", "1"], json!([])),
        (&["topic", "reassign", "jsonic", "--cancel"], json!([])),
        (&["topic", "trim", "jsonic", "--offset", "end"], json!([])),
        (&["cluster", "rebalance"], json!([])),
        (&["cluster", "rebalance", "--cancel"], json!([])),
    ] {
        assert_eq!(cli.json(arguments), expected, "{arguments:?}");
    }
    let failed = cli.run(&["topic", "create", "jsonic", "--json"]);
    assert_eq!((failed.code, failed.out.trim()), (1, "[]"), "{}", failed.err);
}

#[test]
fn an_address_that_nobody_can_reach_is_named_as_the_brokers_own() {
    let broker = Options::new().set("advertised.listeners", "PLAINTEXT://127.0.0.1:1").start();
    let cli = Cli { broker: Arc::new(broker) };
    cli.ok(&["topic", "create", "unreachable", "-p", "1"]);
    for command in [&["cluster", "status"][..], &["broker", "list"], &["topic", "describe", "unreachable"]] {
        let outcome = cli.run(command);
        let said = format!("{}{}", outcome.out, outcome.err);
        assert!(said.contains("127.0.0.1:1") && said.contains("advertised.listeners"), "{command:?}: {said}");
    }
}

#[test]
fn reset_and_trim_reject_an_ambiguous_time_and_print_the_date() {
    let cli = Cli::new();
    cli.numbered("dated", 3);
    for command in [&["group", "reset", "dater", "dated"][..], &["topic", "trim", "dated"]] {
        for (number, literal, other) in [
            ("1700000000", "1970-01-20T16:13:20Z", "2023-11-14T22:13:20Z"),
            ("20261218", "1970-01-01T05:37:41.218Z", "2026-12-18T00:00:00Z"),
        ] {
            let error = cli.refused(2, &[command, &["--yes", "--timestamp", number]].concat());
            assert!([literal, other].iter().all(|date| error.contains(&format!("`--timestamp {date}`"))), "{error}");
        }
        let accepted = cli.run(&[command, &["--yes", "--json", "--timestamp", "1000"]].concat()).expect(0);
        assert_eq!(accepted.err, "jackdaw: --timestamp is 1970-01-01T00:00:01Z\n");
    }
    assert_eq!(cli.ok(&["consume", "dated", "-e"]), "1\n2\n3\n");
}

#[test]
fn produce_and_consume_warn_once_about_a_time_in_seconds() {
    let cli = Cli::new();
    cli.ok(&["topic", "create", "seconds", "-p", "1", "-c", "retention.ms=-1"]);
    let produced = cli.feed(&["produce", "seconds", "--json"], &"{\"timestamp\":1700000000}\n".repeat(2)).expect(0);
    assert!(produced.err.lines().count() == 1 && produced.err.contains("1700000000000"), "{}", produced.err);
    let consumed = cli.run(&["consume", "seconds", "-e", "-f", "%T\\n", "--timestamp", "1700000000"]).expect(0);
    assert_eq!(consumed.out, "1700000000\n".repeat(2));
    assert!(consumed.err.contains("as seconds it is 2023-11-14T22:13:20Z"), "{}", consumed.err);
}

#[test]
fn partitions_without_a_committed_offset_are_reported() {
    let cli = Cli::new();
    cli.ok(&["topic", "create", "partly", "-p", "3"]);
    for partition in ["0", "1"] {
        cli.write(&["produce", "partly", "-p", partition], &"x\n".repeat(100));
    }
    cli.ok(&["group", "reset", "partial", "partly", "-p", "0", "--offset", "90", "--yes"]);
    let shown = cli.ok(&["group", "describe", "partial"]);
    assert!(shown.contains("lag       10, and unknown for 1 partitions; at most 110 in total\n"), "{shown}");
    let described = cli.json(&["group", "describe", "partial"]);
    let columns = |it: &Value| json!([it["current_offset"], it["log_end_offset"], it["lag"], it["max_lag"]]);
    let rows: Value = described[0]["offsets"].as_array().unwrap().iter().map(columns).collect();
    assert_eq!(rows, json!([[90, 100, 10, 10], [null, 100, null, 100], [null, 0, 0, 0]]));

    let reset = cli.run(&["group", "reset", "partial", "--offset", "beginning", "--yes"]).expect(0);
    assert!(reset.err.contains("2 partitions of topic partly have no committed offset"), "{}", reset.err);
}
