//! Kafka's console producer and consumer and its performance tests, as this binary emulates them.

use std::io::{BufRead, BufReader};
use std::process::{Child, Command};
use std::sync::Arc;

use jackdaw_test_support::Broker;
use jackdaw_test_support::broker::Options;
use jackdaw_test_support::commands::{self, Ended, finish};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tokio::net::TcpSocket;

use super::{Cli, sorted};

impl Cli {
    /// A tool with its arguments, which are separated by spaces.
    fn record_tool(&self, line: &str) -> Command {
        let mut command = self.command(&line.split(' ').collect::<Vec<_>>());
        command.args(["--bootstrap-server", &self.broker.address().to_string()]);
        command
    }

    fn run_record_tool(&self, line: &str, input: &str) -> Ended {
        commands::run(&mut self.record_tool(line), input)
    }
}

/// Reads the next lines that a running consumer prints. It must print no others meanwhile.
fn next_lines(consumer: &mut Child, count: usize) -> Vec<String> {
    BufReader::new(consumer.stdout.as_mut().unwrap()).lines().take(count).map(Result::unwrap).collect()
}

/// Reads standard error until a line has this text.
fn wait_for_warning(consumer: &mut Child, text: &str) {
    let mut lines = BufReader::new(consumer.stderr.as_mut().unwrap()).lines();
    assert!(lines.any(|line| line.unwrap().contains(text)), "it exited without {text:?}");
}

fn terminate(consumer: Child) -> Ended {
    kill_process(Pid::from_child(&consumer), Signal::TERM).unwrap();
    finish(consumer, "").expect(0)
}

#[test]
fn keys_headers_and_nulls_pass_from_the_console_producer_to_the_console_consumer() {
    let cli = Cli::new();
    let producer = "kafka-console-producer.sh --topic console-fields --property parse.key=true --property \
                    parse.headers=true --property key.separator== --property null.marker=NIL --compression-codec";
    cli.run_record_tool(producer, "a:1,b:NIL\tk=v=w\r\nNIL\tNIL=NIL\n").expect(0);
    let consumer = "kafka-console-consumer --topic console-fields --from-beginning --max-messages 2 --property \
                    print.key=true --property print.headers=true --property print.offset=true";
    let ended = cli.run_record_tool(consumer, "").expect(0);
    assert_eq!(ended.out, "Offset:0\ta:1,b:null\tk\tv=w\nOffset:1\tNO_HEADERS\tnull\tnull\n");
    assert_eq!(ended.err, "Processed a total of 2 messages\n");
}

#[test]
fn the_console_producer_writes_the_lines_before_an_invalid_one() {
    let cli = Cli::new();
    let producer = "kafka-console-producer --topic console-invalid --reader-property parse.key=true";
    let ended = cli.run_record_tool(producer, "k\tone\nno key\nk\tthree\n").expect(1);
    assert_eq!(ended.err, "No key separator found on line number 2: 'no key'\n");
    assert_eq!(cli.ok(&["consume", "console-invalid", "--exit"]), "one\n");
}

#[test]
fn the_synchronous_console_producer_stops_at_a_rejected_record() {
    let cli = Cli::new();
    cli.ok(&["topic", "create", "console-sync", "-p", "1", "-c", "max.message.bytes=200"]);
    let input = format!("one\n{}\nthree\n", "x".repeat(300));
    let ended = cli.run_record_tool("kafka-console-producer --topic console-sync --sync", &input).expect(1);
    assert!(ended.err.contains("line 2 not written"), "{}", ended.err);
    assert_eq!(cli.ok(&["consume", "console-sync", "--exit"]), "one\n");
}

#[test]
fn console_consumers_of_one_group_share_the_partitions_and_commit() {
    let cli = Cli::new();
    cli.ok(&["topic", "create", "console-shared", "-p", "2"]);
    let line = "kafka-console-consumer --topic console-shared --group console-shared --from-beginning";
    let produce = |partition: &str, value: &str| cli.write(&["produce", "console-shared", "-p", partition], value);
    let mut first = cli.record_tool(line).spawn().unwrap();
    produce("0", "before\n");
    assert_eq!(next_lines(&mut first, 1), ["before"]);
    let mut second = cli.record_tool(line).spawn().unwrap();
    cli.broker.wait_for("two members with the console consumer's client id", || {
        let groups: Value = serde_json::from_str(&cli.ok(&["group", "describe", "console-shared", "--json"])).unwrap();
        let members = groups[0]["members"].as_array().unwrap();
        groups[0]["state"] == "Stable" && members.iter().filter(|it| it["client"] == "console-consumer").count() == 2
    });
    produce("0", "zero\n");
    produce("1", "one\n");
    let mut printed = [next_lines(&mut first, 1), next_lines(&mut second, 1)].concat();
    printed.sort();
    assert_eq!(printed, ["one", "zero"]);
    assert_eq!(terminate(first).err, "Processed a total of 2 messages\n");
    assert_eq!(terminate(second).err, "Processed a total of 1 messages\n");

    produce("1", "a\nb\n");
    let next = |options: &str| cli.run_record_tool(&format!("{line} --max-messages 1{options}"), "").expect(0).out;
    assert_eq!(next(" --consumer-property enable.auto.commit=false"), "a\n");
    assert_eq!([next(""), next("")], ["a\n", "b\n"]);
}

#[test]
fn the_console_consumer_waits_for_matching_topics_until_its_timeout() {
    let cli = Cli::new();
    let line = "kafka-console-consumer --include console-late-[ab] --from-beginning";
    let idle = cli.run_record_tool(&format!("{line} --timeout-ms 50"), "").expect(0);
    assert!(idle.err.contains("TimeoutException") && idle.err.ends_with("a total of 0 messages\n"), "{}", idle.err);
    let consumer = cli.record_tool(&format!("{line} --max-messages 1")).spawn().unwrap();
    for topic in ["console-late-ab", "console-late-b"] {
        cli.run_record_tool(&format!("kafka-console-producer --topic {topic}"), topic).expect(0);
    }
    assert_eq!(finish(consumer, "").expect(0).out, "console-late-b\n");
}

#[test]
fn the_console_consumer_warns_of_an_outage_and_continues_after_it() {
    let mut cli = Cli { broker: Arc::new(Broker::start()) };
    cli.run_record_tool("kafka-console-producer --topic outage", "before\n").expect(0);
    let line = "kafka-console-consumer --topic outage --from-beginning --max-messages 2";
    let mut consumer = cli.record_tool(line).spawn().unwrap();
    assert_eq!(next_lines(&mut consumer, 1), ["before"]);
    let broker = Arc::get_mut(&mut cli.broker).unwrap();
    broker.kill();
    // Keeps other tests from taking the port.
    let reserved = TcpSocket::new_v4().unwrap();
    reserved.set_reuseaddr(true).unwrap();
    reserved.bind(broker.address()).unwrap();
    wait_for_warning(&mut consumer, "cannot read outage[0], retrying");
    let address = broker.address();
    broker.start_again_with(Options::new().argument("--listen").argument(address));
    cli.write(&["produce", "outage"], "after\n");
    assert_eq!(finish(consumer, "").expect(0).out, "after\n");
}

#[test]
fn a_recreated_topic_is_consumed_from_its_beginning() {
    let cli = Cli::new();
    let create = |lines: &str| {
        cli.ok(&["topic", "create", "console-recreated", "-p", "1"]);
        cli.write(&["produce", "console-recreated"], lines);
    };
    create("old\n");
    let mut consumers = [
        "kafka-console-consumer --topic console-recreated --from-beginning --max-messages 2",
        "consume console-recreate? --from-beginning --max-messages 2",
    ]
    .map(|line| cli.record_tool(line).spawn().unwrap());
    for consumer in &mut consumers {
        assert_eq!(next_lines(consumer, 1), ["old"]);
    }
    cli.ok(&["topic", "delete", "console-recreated", "--yes"]);
    for consumer in &mut consumers {
        wait_for_warning(consumer, "console-recreated[0] was deleted");
    }
    create("first\nsecond\n");
    assert_eq!(consumers.map(|consumer| finish(consumer, "").expect(0).out), ["first\n", "first\n"]);
}

#[test]
fn a_record_that_cannot_be_deserialized_stops_the_console_consumer_unless_it_is_skipped() {
    let cli = Cli::new();
    cli.run_record_tool("kafka-console-producer --topic console-numbers", "skipped\n\0\0\0*\nshort\n\0\0\0+\n")
        .expect(0);
    let line = "kafka-console-consumer --topic console-numbers --partition 0 --offset 1 --max-messages 3 \
                --value-deserializer org.apache.kafka.common.serialization.IntegerDeserializer";
    let stopped = cli.run_record_tool(line, "").expect(1);
    assert_eq!(stopped.out, "42\n");
    assert!(stopped.err.contains("at offset 2: IntegerDeserializer needs 4 bytes, but got 5"), "{}", stopped.err);
    assert_eq!(cli.run_record_tool(&format!("{line} --skip-message-on-error"), "").expect(0).out, "42\n43\n");
}

#[test]
fn the_performance_tests_count_every_record() {
    let cli = Cli::new();
    cli.ok(&["topic", "create", "performance", "-p", "3"]);
    let producer = "kafka-producer-perf-test --topic performance --num-records 1024 --record-size 1024 --throughput -1 \
                    --producer-props acks=1 linger.ms=1";
    let summary = cli.run_record_tool(producer, "").expect(0).out;
    assert!(summary.lines().last().unwrap().starts_with("1024 records sent, "), "{summary}");
    let consumer = "kafka-consumer-perf-test --topic performance --messages 1024 --hide-header --date-format 'at'yy%";
    let summary = cli.run_record_tool(consumer, "").expect(0).out;
    let columns: Vec<&str> = summary.split(", ").collect();
    assert_eq!((columns.len(), columns[0].len(), columns[2], columns[4]), (10, "at26%".len(), "1.0000", "1024"));
}

#[test]
fn the_producer_performance_test_keeps_its_rate() {
    let cli = Cli::new();
    let producer = "kafka-producer-perf-test --topic throttled --num-records 3 --payload-monotonic --throughput 10";
    let summary = cli.run_record_tool(producer, "").expect(0).out;
    let rate: f64 = summary.lines().last().unwrap().split(' ').nth(3).unwrap().parse().unwrap();
    // The third record is due after 200 ms.
    assert!(rate <= 15.0, "{summary}");
    assert_eq!(sorted(&cli.ok(&["consume", "throttled", "--exit"])), ["0", "1", "2"]);
}

#[test]
fn the_producer_performance_test_commits_its_transactions_and_aborts_a_failed_one() {
    let cli = Cli::new();
    cli.ok(&["topic", "create", "perf-transactions", "-p", "1", "-c", "max.message.bytes=200"]);
    let line = "kafka-producer-perf-test --topic perf-transactions --transaction-duration-ms 1 --throughput 20";
    let failed = cli.run_record_tool(&format!("{line} --num-records 2 --record-size 300"), "").expect(1);
    assert!(failed.err.contains("the transaction was not committed"), "{}", failed.err);
    cli.run_record_tool(&format!("{line} --num-records 4 --payload-monotonic"), "").expect(0);
    let committed = ["consume", "perf-transactions", "--exit"];
    cli.broker.wait_for("the last commit marker", || cli.ok(&committed) == "0\n1\n2\n3\n");
    let described: Value =
        serde_json::from_str(&cli.ok(&["topic", "describe", "perf-transactions", "--json"])).unwrap();
    assert!(described[0]["partitions"][0]["end_offset"].as_i64().unwrap() > 4, "no marker: {described}");
}

#[test]
fn unsupported_flags_classes_and_properties_are_named() {
    let cli = Cli::new();
    for (line, named) in [
        ("kafka-console-consumer --topic t --formatter com.example.Avro", "com.example.Avro"),
        ("kafka-console-consumer --topic t --value-deserializer com.example.Avro", "com.example.Avro"),
        ("kafka-console-consumer --topic t --consumer-property group.instance.id=a", "group.instance.id"),
        ("kafka-console-consumer --topic t --group a --consumer-property group.id=b", "do not match"),
        ("kafka-console-producer --topic t --producer-property acks=2", "Invalid value 2 for configuration acks"),
        ("kafka-console-producer --topic t --property parse.key=true --property key.separator=", "key.separator"),
        ("kafka-producer-perf-test --print-metrics", "--print-metrics"),
        ("kafka-consumer-perf-test --topic t --num-records 1 --date-format GG", "GG"),
    ] {
        let ended = cli.run_record_tool(line, "").expect(1);
        assert!(ended.err.contains(named), "{line}: {}", ended.err);
    }
}
