//! The requests of a command do not grow with the number of topics, groups or transactional ids.

use std::ops::Range;

use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::messages::{FindCoordinatorRequest, InitProducerIdRequest};
use jackdaw_test_support::scrape::{LISTENER, Scrape};
use jackdaw_test_support::{Options, requests};

use super::*;

const FEW: usize = 3;
const MANY: usize = 20;
const REQUESTS: &str = "jackdaw_requests_total{";
const METADATA_BYTES: &str = "jackdaw_response_bytes_total{api=\"Metadata\"}";

fn names(count: usize) -> String {
    (0..count).map(|index| format!("item-{index}")).collect::<Vec<_>>().join(" ")
}

impl Cli {
    fn with_metrics(options: Options) -> Cli {
        Cli { broker: Arc::new(options.set(LISTENER.0, LISTENER.1).start()) }
    }

    /// For each index, creates a topic with two records, a group that has read one of them, and a transactional id.
    fn add_items(&self, indexes: Range<usize>) {
        let mut client = self.broker.client();
        for name in indexes.map(|index| format!("item-{index}")) {
            requests::create_topic(&mut client, &name, 2);
            requests::produce(&mut client, &name, 0, &Batch::of(["a", "b"]));
            requests::coordinator(&mut client, &name);
            assert_eq!(requests::commit(&mut client, &name, &name, 1, ""), 0);
            let find = FindCoordinatorRequest::default().with_key_type(1).with_key(requests::text(&name));
            let init = InitProducerIdRequest::default()
                .with_transactional_id(Some(requests::text(&name).into()))
                .with_transaction_timeout_ms(60_000);
            self.broker.wait_for("a producer id", || {
                client.call(3, &find).error_code == 0 && client.call(1, &init).error_code == 0
            });
        }
    }

    /// How much a successful command adds to the counters with this prefix.
    fn cost(&self, counters: &str, line: &str) -> usize {
        let total = || Scrape::of(&self.broker.said()).all(counters).iter().sum::<f64>() as usize;
        let before = total();
        self.line(line).expect(0);
        total() - before
    }
}

/// Checks that no command costs more with more items. `ALL` stands for their names.
fn assert_constant(counters: &str, lines: &[&str]) {
    let cli = Cli::with_metrics(Options::new());
    let server = format!("--bootstrap-server {}", cli.broker.address());
    let [few, many] = [0..FEW, FEW..MANY].map(|added| {
        let names = names(added.end);
        cli.add_items(added);
        let cost = |line: &&str| cli.cost(counters, &format!("{} {server}", line.replace("ALL", &names)));
        lines.iter().map(cost).collect::<Vec<_>>()
    });
    assert!(!few.contains(&0), "{few:?}");
    let costs = lines.iter().zip(few.into_iter().zip(many));
    let grown: Vec<_> = costs.filter(|(_, (few, many))| many > few).collect();
    assert!(grown.is_empty(), "{grown:?}");
}

#[test]
fn commands_describe_many_items_with_as_many_requests_as_few() {
    let lines = [
        "topic describe ALL",
        "topic describe item-*",
        "group describe ALL",
        "txn describe ALL",
        "kafka-topics --describe",
        "kafka-configs --describe --entity-type topics",
        "kafka-get-offsets",
        "kafka-consumer-groups --describe --all-groups",
        "kafka-consumer-groups --describe --all-groups --state",
        "kafka-consumer-groups --describe --all-groups --members",
    ];
    assert_constant(REQUESTS, &lines);
}

#[test]
fn commands_about_one_topic_do_not_list_the_others() {
    let lines = ["topic delete item-0 --dry-run", "topic elect item-0", "kafka-topics --describe --topic item-0"];
    assert_constant(METADATA_BYTES, &lines);
}

#[test]
fn mirror_verify_compares_many_small_topics_with_as_many_requests_as_few() {
    let (source, local) = (Cli::with_metrics(Options::new()), Cli::with_metrics(Options::new()));
    source.add_items(0..MANY);
    local.line(&format!("mirror create old --from {} --topics item-* --no-groups", source.broker.address())).expect(0);
    local.broker.wait_for("the records to be copied", || {
        let verified = local.line("mirror verify old --json");
        verified.code == 0 && verified.out.matches("\"batches\": 1").count() == MANY
    });
    let [few, many] = [FEW, MANY].map(|count| local.cost(REQUESTS, &format!("mirror verify old {}", names(count))));
    assert_eq!(few, many);
}

#[test]
fn an_item_that_fails_does_not_affect_the_others_of_its_request() {
    let cli = Cli::with_metrics(Options::new());
    cli.add_items(0..2);
    for (command, field) in [("topic", "name"), ("group", "group"), ("txn", "transactional_id")] {
        let ended = cli.line(&format!("{command} describe item-1 absent item-0 item-1 --json")).expect(1);
        let described: Vec<Value> = serde_json::from_str(&ended.out).unwrap();
        assert_eq!(described.iter().map(|it| &it[field]).collect::<Vec<_>>(), ["item-1", "item-0", "item-1"]);
        assert!(ended.err.lines().count() == 1 && ended.err.contains("absent"), "{}", ended.err);
    }
}

#[test]
fn mirror_verify_continues_a_partition_that_exceeds_its_part_of_the_shared_fetch() {
    let (source, local) = (Cli::with_metrics(Options::new()), Cli::with_metrics(Options::new()));
    source.add_items(0..2);
    let mut client = source.broker.client();
    for size in [20_000, 20_000, 100_000, 20_000] {
        requests::produce(&mut client, "item-1", 1, &Batch::of(["x".repeat(size)]));
    }
    local.line(&format!("mirror create old --from {} --topics item-* --no-groups", source.broker.address())).expect(0);
    local.broker.wait_for("all batches to be compared", || {
        let verified = local.line("mirror verify old --json");
        let partitions: Vec<Value> = serde_json::from_str(&verified.out).unwrap_or_default();
        verified.code == 0 && partitions.iter().map(|it| &it["batches"]).collect::<Vec<_>>() == [1, 0, 1, 4]
    });
}

#[test]
fn configs_that_do_not_fit_into_a_shared_response_are_requested_alone() {
    let cli = Cli::with_metrics(Options::new().set("admin.response.max.bytes", 65_536));
    let setting = format!("leader.replication.throttled.replicas={}", ["0:1"; 1_000].join(","));
    cli.line(&format!("topic create {} -c {setting}", names(60))).expect(0);
    assert_eq!(cli.entries("topic describe item-*").len(), 60);
    let rejected = Scrape::of(&cli.broker.said()).all("jackdaw_request_errors_total{api=\"DescribeConfigs\"");
    assert!(!rejected.is_empty());
}
