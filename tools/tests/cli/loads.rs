//! `produce --json` checks partitions and timestamps against the topic before it writes.

use jackdaw_test_support::Options;
use jackdaw_test_support::batch::now_ms;
use serde_json::json;

use super::*;

const TEN_MINUTES: &str = "retention.ms=600000";
const BY_TIMESTAMPS: &str = "retention.arrival.time.enable=false";

/// One line for each partition and age in minutes.
fn lines(records: &[(i32, i64)]) -> String {
    let line = |(partition, age): &(i32, i64)| json!({"partition": partition, "ts": now_ms() - age * 60_000});
    records.iter().map(|record| format!("{}\n", line(record))).collect()
}

impl Cli {
    fn load_file(&self, topic: &str, options: &[&str], lines: &str) -> Ended {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, lines).unwrap();
        self.run(&[&["produce", topic, "--json", "-f", file.path().to_str().unwrap()], options].concat())
    }

    fn timestamps(&self, topic: &str) -> Vec<i64> {
        self.ok(&["consume", topic, "-e", "-f", "%T\\n"]).lines().map(|line| line.parse().unwrap()).collect()
    }
}

#[test]
fn a_missing_partition_at_the_end_of_a_long_file_prevents_all_writes() {
    let cli = Cli::new();
    cli.ok(&["topic", "create", "load-file", "-p", "2"]);
    let error = cli.load_file("load-file", &[], &("{}\n".repeat(200_000) + &lines(&[(3, 0), (5, 0)]))).expect(1).err;
    for text in ["nothing was written: line 200002 names partition 5", "--ignore-partitions", "--partitions 6"] {
        assert!(error.contains(text), "{error}");
    }
    assert!(cli.timestamps("load-file").is_empty());
    cli.load_file("load-file", &["-p", "1"], &lines(&[(3, 0), (5, 0)])).expect(0);
    assert_eq!(cli.timestamps("load-file").len(), 2);
}

#[test]
fn a_pipe_stops_before_a_missing_partition_and_names_the_last_written_line() {
    let cli = Cli::new();
    cli.ok(&["topic", "create", "load-pipe", "-p", "1"]);
    let produce = ["produce", "load-pipe", "--json"];
    let error = cli.feed(&produce, &lines(&[(0, 0), (1, 0)])).expect(1).err;
    assert!(error.contains("nothing was written") && cli.timestamps("load-pipe").is_empty(), "{error}");

    let error = cli.feed(&produce, &("{}\n".repeat(300_000) + &lines(&[(1, 0), (0, 0)]))).expect(1).err;
    let written = cli.timestamps("load-pipe").len();
    assert!(error.contains(&format!("stopped after line {written},")) && error.contains("line 300001"), "{error}");
}

#[test]
fn ignored_partitions_are_selected_by_key() {
    let cli = Cli::new();
    cli.ok(&["topic", "create", "load-by-key", "load-keyed", "-p", "3"]);
    let json = String::from_iter((0..20).map(|key| format!("{{\"key\":{key},\"partition\":{key}}}\n")));
    cli.write(&["produce", "load-by-key", "--json", "--ignore-partitions"], &json);
    cli.write(&["produce", "load-keyed", "-K:"], &String::from_iter((0..20).map(|key| format!("{key}:\n"))));
    let [loaded, keyed] = ["load-by-key", "load-keyed"].map(|it| cli.ok(&["consume", it, "-e", "-f", "%k %p\\n"]));
    assert_eq!(sorted(&loaded), sorted(&keyed));
}

#[test]
fn records_that_retention_would_delete_at_once_need_an_option() {
    let cli = Cli::new();
    cli.ok(&["topic", "create", "load-old", "-p", "2", "-c", TEN_MINUTES, "-c", BY_TIMESTAMPS]);
    let (old, started) = (lines(&[(0, 70), (0, 20)]), now_ms());
    let (in_other_partition, in_other_segment) = (lines(&[(0, 20), (1, 0)]), lines(&[(0, 20_000), (0, 0)]));
    for input in [&old, &in_other_partition, &in_other_segment] {
        for ended in [cli.load_file("load-old", &[], input), cli.feed(&["produce", "load-old", "--json"], input)] {
            let error = ended.expect(1).err;
            assert!(error.contains("nothing was written: line 1") && error.contains("--renew-timestamps"), "{error}");
        }
    }
    assert_eq!(cli.load_file("load-old", &["--renew-timestamps"], &old).expect(0).err, "");
    assert!(matches!(cli.timestamps("load-old")[..], [first, second] if first.min(second) >= started));
    cli.write(&["produce", "load-old", "--json", "--keep-timestamps"], &old);
}

#[test]
fn a_long_pipe_of_expired_records_fails_at_its_end() {
    let cli = Cli::new();
    cli.ok(&["topic", "create", "load-long", "-p", "1", "-c", TEN_MINUTES, "-c", BY_TIMESTAMPS]);
    let error = cli.feed(&["produce", "load-long", "--json"], &lines(&[(0, 20)]).repeat(120_000)).expect(1).err;
    assert!(error.contains("all lines were sent, but line 1"), "{error}");
}

#[test]
fn expired_records_that_an_equal_topic_retains_are_copied_with_a_warning() {
    let cli = Cli::new();
    cli.ok(&["topic", "create", "load-from", "load-to", "-p", "1", "-c", TEN_MINUTES, "-c", BY_TIMESTAMPS]);
    cli.write(&["produce", "load-from", "--json", "--keep-timestamps"], &lines(&[(0, 70), (0, 20), (0, 1)]));
    let copied = cli.feed(&["produce", "load-to", "--json"], &cli.ok(&["consume", "load-from", "-e", "--json"]));
    assert!(copied.expect(0).err.contains("older than the retention.ms"));
    assert_eq!(cli.timestamps("load-to"), cli.timestamps("load-from"));
}

#[test]
fn old_timestamps_are_accepted_if_retention_ignores_them() {
    let cli = Cli::new();
    for config in ["retention.ms=-1", "cleanup.policy=compact", "message.timestamp.type=LogAppendTime"] {
        let topic = format!("load-{}", config.replace('=', "-"));
        cli.ok(&["topic", "create", &topic, "-p", "1", "-c", config, "-c", BY_TIMESTAMPS]);
        cli.write(&["produce", &topic, "--json", "-k", "key"], &lines(&[(0, 100_000)]));
    }
    cli.ok(&["topic", "create", "load-default", "-p", "1"]);
    assert_eq!(cli.feed(&["produce", "load-default", "--json"], &lines(&[(0, 100_000)])).expect(0).err, "");
}

#[test]
fn a_principal_that_may_not_describe_configs_can_load_records() {
    let options = Options::new()
        .set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer")
        .set("allow.everyone.if.no.acl.found", "true");
    let cli = Cli { broker: Arc::new(options.start()) };
    cli.ok(&["topic", "create", "t", "-p", "1"]);
    cli.line("acl add --allow-principal User:ANONYMOUS --topic t --operation write").expect(0);
    cli.write(&["produce", "t", "--json"], &lines(&[(0, 0)]));
    let ended = cli.feed(&["produce", "t", "--json"], &lines(&[(0, 100_000)])).expect(0);
    assert!(ended.err.contains("cannot check whether retention"), "{}", ended.err);
}
