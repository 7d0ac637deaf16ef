//! `consume`, `group`, `config` and `bench` with share groups.

use std::collections::BTreeSet;
use std::process::Child;

use jackdaw_test_support::{ClusterOptions, Options, transactions};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::json;

use super::*;

const EARLIEST: &str = "share.auto.offset.reset=earliest";

impl Cli {
    /// Waits, because a lag of zero may be reported a moment after the last acknowledgement.
    fn wait_for_lag(&self, group: &str, lag: i64) {
        self.broker.wait_for("the lag", || self.json(&["group", "describe", group])[0]["offsets"][0]["lag"] == lag);
    }
}

fn interrupt(child: Child) -> Ended {
    kill_process(Pid::from_child(&child), Signal::INT).unwrap();
    finish(child, "")
}

#[test]
fn a_share_group_gets_each_record_once_and_a_limit_costs_the_other_records_no_delivery_attempt() {
    let cli = Cli::new();
    cli.numbered("queue", 9);
    cli.ok(&["config", "set", EARLIEST, "share.delivery.count.limit=2", "--group", "workers"]);
    for expected in ["1\n2\n", "3\n4\n", "5\n6\n"] {
        let ended = cli.run(&["consume", "queue", "--share-group", "workers", "-n", "2"]).expect(0);
        assert_eq!((ended.out.as_str(), ended.err.as_str()), (expected, ""));
    }
    cli.wait_for_lag("workers", 3);
    assert_eq!(cli.ok(&["consume", "queue", "--share-group", "workers", "--exit"]), "7\n8\n9\n");
    assert_eq!(cli.ok(&["consume", "queue", "--share-group", "workers", "--exit"]), "");
}

#[test]
fn records_that_could_not_be_written_are_released() {
    let cli = Cli::new();
    cli.numbered("unwritten", 3);
    cli.ok(&["config", "set", EARLIEST, "--group", "full-disk"]);
    let consume = ["consume", "unwritten", "--share-group", "full-disk", "--exit"];
    let full = std::fs::File::options().write(true).open("/dev/full").unwrap();
    let failed = finish(cli.command(&consume).stdout(full).spawn().unwrap(), "").expect(1);
    assert!(failed.err.contains("standard output"), "{}", failed.err);
    assert_eq!(cli.ok(&consume), "1\n2\n3\n");
}

#[test]
fn rejected_records_go_to_the_dead_letter_topic() {
    let cli = Cli::new();
    cli.numbered("poisoned", 2);
    cli.ok(&["topic", "create", "dlq.poisoned", "-p", "1", "-c", "errors.deadletterqueue.group.enable=true"]);
    let configs = ["errors.deadletterqueue.topic.name=dlq.poisoned", "errors.deadletterqueue.copy.record.enable=true"];
    cli.ok(&["config", "set", EARLIEST, configs[0], configs[1], "--group", "picky"]);
    assert_eq!(cli.ok(&["consume", "poisoned", "--share-group", "picky", "--reject", "-n", "1"]), "1\n");
    assert_eq!(cli.ok(&["consume", "poisoned", "--share-group", "picky", "--exit"]), "2\n");
    cli.broker.wait_for("the dead letter", || cli.ok(&["consume", "dlq.poisoned", "--exit"]) == "1\n");
}

#[test]
fn a_new_share_group_starts_at_the_end_with_a_hint_and_can_be_reset() {
    let cli = Cli::new();
    cli.numbered("backlog", 3);
    let consume = ["consume", "backlog", "--share-group", "latecomer", "--exit"];
    let first = cli.run(&consume).expect(0);
    assert_eq!(first.out, "");
    assert!(first.err.contains(&format!("`jackdaw config set {EARLIEST} --group=latecomer`")), "{}", first.err);
    let reset = cli.json(&["group", "reset", "latecomer", "backlog", "--offset", "1", "--yes"]);
    assert_eq!((&reset[0]["after"], &reset[0]["lag"]), (&json!(1), &json!(2)));
    let second = cli.run(&consume).expect(0);
    assert_eq!((second.out.as_str(), second.err.as_str()), ("2\n3\n", ""));
}

#[test]
fn transaction_markers_do_not_hold_a_share_group_back() {
    let (key, value) = transactions::UNVERIFIED;
    let cli = Cli { broker: Arc::new(Options::new().set(key, value).start()) };
    cli.ok(&["topic", "create", "marked", "-p", "1"]);
    let mut client = cli.broker.client();
    for (producer, value, commit) in [(1, "first", true), (2, "aborted", false), (3, "last", true)] {
        assert_eq!(transactions::write(&mut client, "marked", producer, 0, value), 0);
        assert_eq!(transactions::end(&mut client, "marked", producer, commit), 0);
    }
    cli.ok(&["config", "set", EARLIEST, "share.isolation.level=read_committed", "--group", "g"]);
    assert_eq!(cli.ok(&["consume", "marked", "--share-group", "g", "--exit"]), "first\nlast\n");
    cli.wait_for_lag("g", 0);
}

#[test]
fn a_share_group_is_listed_described_and_deleted() {
    let cli = Cli::new();
    cli.numbered("tasks", 3);
    cli.ok(&["group", "reset", "crew", "tasks", "--share", "--offset", "2", "--yes"]);
    let mut child = cli.command(&["consume", "tasks", "--share-group", "crew"]).spawn().unwrap();
    let mut out = BufReader::new(child.stdout.take().unwrap()).lines();
    assert_eq!(out.next().unwrap().unwrap(), "3");
    cli.wait_for_lag("crew", 0);
    let group = &cli.json(&["group", "describe", "crew"])[0];
    assert_eq!((&group["type"], &group["state"]), (&json!("share"), &json!("Stable")));
    assert_eq!(group["members"][0]["partitions"], json!({"tasks": [0]}));
    assert_eq!(group["members"][0]["epoch"], group["group_epoch"]);
    let shown = cli.ok(&["group", "describe", "crew"]);
    assert!(["type      share", "START-OFFSET", "tasks:0"].iter().all(|text| shown.contains(text)), "{shown}");
    assert!(cli.ok(&["group", "list", "--type", "share"]).contains("\ncrew "));
    assert!(!cli.ok(&["group", "list", "--type", "classic"]).contains("\ncrew "));
    for command in [
        &["group", "reset", "crew", "--offset", "0", "--yes"][..],
        &["group", "delete-offsets", "crew", "tasks", "--yes"],
        &["group", "delete", "crew", "--yes"],
    ] {
        assert!(cli.refused(1, command).contains("1 active members"));
    }

    interrupt(child).expect(0);
    assert!(cli.refused(2, &["group", "delete-offsets", "crew", "tasks", "-p", "0", "--yes"]).contains("whole topics"));
    assert_eq!(cli.ok(&["group", "delete-offsets", "crew", "tasks", "--yes"]), "deleted the offset of tasks[0]\n");
    assert!(cli.ok(&["group", "describe", "crew"]).contains("lag       unknown"));
    assert_eq!(cli.ok(&["group", "delete", "crew", "--yes"]), "deleted group crew\n");
    assert!(cli.refused(1, &["group", "describe", "crew"]).contains("GROUP_ID_NOT_FOUND"));
}

#[test]
fn options_and_groups_that_do_not_fit_a_share_group_are_rejected_with_the_alternative() {
    let cli = Cli::new();
    for (option, alternative) in [
        ("--from-beginning", EARLIEST),
        ("--offset=3", "jackdaw group reset"),
        ("--timestamp=-5m", "jackdaw group reset"),
        ("--partition=0", "the coordinator assigns"),
        ("--isolation=committed", "share.isolation.level=read_committed"),
        ("--group=other", "cannot be used with"),
    ] {
        let error = cli.refused(2, &["consume", "t", "--share-group", "g", option]);
        assert!(error.contains(alternative), "{error}");
    }
    cli.numbered("mixed-up", 1);
    cli.ok(&["group", "reset", "classical", "mixed-up", "--offset", "0", "--yes"]);
    let error = cli.refused(1, &["consume", "mixed-up", "--share-group", "classical", "--exit"]);
    assert!(error.contains("share group classical: GROUP_ID_NOT_FOUND"), "{error}");
    let error = cli.refused(1, &["group", "reset", "classical", "--share", "--offset", "0", "--yes"]);
    assert!(error.contains("is a classic group"), "{error}");
}

#[test]
fn configs_are_set_and_unset() {
    let cli = Cli { broker: Arc::new(Options::new().start()) };
    cli.ok(&["topic", "create", "tuned"]);
    for (resource, key, written, value) in [
        ("--group=tuned", "share.record.lock.duration.ms", "45s", "45000"),
        ("--topic=tuned", "retention.ms", "1h", "3600000"),
        ("--broker=1", "log.retention.ms", "2h", "7200000"),
        ("--all-brokers", "log.retention.ms", "3h", "10800000"),
    ] {
        let shown_for = if resource == "--all-brokers" { "--broker=1" } else { resource };
        let is_set = || cli.json(&["config", "get", key, shown_for])[0]["value"] == value;
        let setting = format!("{key}={written}");
        assert!(cli.ok(&["config", "set", &setting, resource, "--dry-run"]).starts_with("would set"));
        assert!(!is_set());
        assert_eq!(cli.json(&["config", "set", &setting, resource])[0]["value"], value);
        cli.broker.wait_for("the new value", is_set);
        cli.ok(&["config", "unset", key, resource]);
        cli.broker.wait_for("the default", || !is_set());
    }
    assert!(cli.refused(1, &["config", "set", "share.auto.offset.reset=soon", "-g", "tuned"]).contains("soon"));
    cli.refused(2, &["config", "set", EARLIEST]);
}

#[test]
fn the_share_benchmark_accepts_every_record_and_cleans_up() {
    let cli = Cli { broker: Arc::new(Options::new().start()) };
    let file = tempfile::NamedTempFile::new().unwrap();
    let (address, pid) = (cli.broker.address().to_string(), cli.broker.pid().to_string());
    let work = ["bench", "share", "--records=3000", "--batch-size=1", "--partitions=3", "--max-records=100"];
    let target = ["--bootstrap-server", &address, "--broker-pid", &pid, "--json", file.path().to_str().unwrap()];
    cli.ok(&[&work[..], &target[..]].concat());
    let report: Value = serde_json::from_slice(&std::fs::read(file.path()).unwrap()).unwrap();
    assert_eq!((&report["records"], &report["redelivered_records"]), (&json!(3000), &json!(0)));
    assert_eq!(report["settings"]["consumers"], 10);
    assert!(report["broker"]["cpu_seconds"].is_number());
    assert_eq!(cli.json(&["group", "list"]), json!([]));
}

#[test]
fn a_share_consumer_follows_leaders_and_coordinators_through_a_rolling_restart() {
    let topics = ["offsets.topic.num.partitions", "share.coordinator.state.topic.num.partitions"];
    let mut cluster = topics.iter().fold(ClusterOptions::nodes(3), |options, key| options.set(key, 1)).start();
    cluster.jackdaw(&["topic", "create", "moving", "-p", "3", "--replication-factor", "3"]);
    cluster.jackdaw(&["config", "set", EARLIEST, "--group", "followers"]);
    let bootstrap = cluster.bootstrap();
    let command = |arguments: &[&str]| {
        let mut command = Command::new(jackdaw_test_support::broker::binary());
        command.args(arguments).args(["-b", &bootstrap]).stdout(Stdio::piped()).stderr(Stdio::piped());
        command
    };
    let mut child = command(&["consume", "moving", "--share-group", "followers"]).spawn().unwrap();
    let (sender, lines) = std::sync::mpsc::channel();
    let out = BufReader::new(child.stdout.take().unwrap());
    std::thread::spawn(move || out.lines().try_for_each(|line| sender.send(line.unwrap())));
    for node in 0..=3 {
        if node > 0 {
            cluster.restart(node);
        }
        let mut missing = BTreeSet::new();
        for partition in ["0", "1", "2"] {
            let value = format!("{node}-{partition}");
            commands::run(&mut command(&["produce", "moving", "-p", partition]), &format!("{value}\n")).expect(0);
            missing.insert(value);
        }
        while !missing.is_empty() {
            let Ok(line) = lines.recv_timeout(jackdaw_test_support::PATIENCE) else {
                child.kill().unwrap();
                panic!(
                    "{missing:?} were not delivered: {}",
                    String::from_utf8_lossy(&child.wait_with_output().unwrap().stderr)
                );
            };
            missing.remove(&line);
        }
    }
    interrupt(child);
}
