//! Unknown is not zero, and green means working.

use jackdaw_test_support::messages::alter_partition_reassignments_request::{ReassignablePartition, ReassignableTopic};
use jackdaw_test_support::messages::{AlterPartitionReassignmentsRequest, BrokerId};
use jackdaw_test_support::{Cluster, ClusterOptions, Options, requests};

use super::*;

/// The texts of a page's figures with this name.
pub(super) fn figures(page: &str, name: &str) -> Vec<String> {
    let elements = between(page, &format!("data-figure=\"{name}\""), "</span>");
    elements.iter().map(|element| element.split_once('>').unwrap().1.replace('\u{a0}', " ")).collect()
}

fn verdict(console: &Console) -> String {
    between(&console.page("/"), "data-verdict=\"", "\"").concat()
}

fn console_of(cluster: &Cluster) -> Console {
    let arguments = ["console", "--listen", "127.0.0.1:0", "-b", &cluster.bootstrap()];
    Console::spawn(Command::new(broker::binary()).args(arguments))
}

#[test]
fn a_partition_without_a_commit_makes_the_lag_a_bound_on_every_page() {
    let broker = Broker::start();
    run(&broker, &["topic", "create", "orders", "-p", "2"], "");
    run(&broker, &["produce", "orders", "-p", "1"], &"a\n".repeat(5000));
    run(&broker, &["group", "reset", "audit", "orders", "--offset", "-7", "--yes"], "");
    assert_eq!(requests::commit(&mut broker.client(), "stuck", "orders", 0, ""), 0);
    assert!(run(&broker, &["group", "list"], "").out.contains("<=5000"));
    let console = Console::start(&broker, &[]);
    for path in ["/", "/groups?sort=lag", "/topics/orders"] {
        let page = console.page(path);
        assert_eq!(figures(&page, "lag"), ["≤ 5,000", "7"], "{path}");
        assert_eq!(figures(&page, "lag-seconds")[0], "–", "{path}");
    }
    let page = console.page("/groups/detail?name=stuck");
    assert_eq!(figures(&page, "lag"), ["≤ 5,000", "≤ 5,000", "0"]);
    assert!(page.contains("no committed offset in 1 partition"));
}

#[test]
fn a_mirror_is_green_and_has_no_lag_only_while_it_copies() {
    let (mut source, broker) = (Broker::start(), Broker::start());
    run(&source, &["topic", "create", "orders", "refunds"], "");
    run(&broker, &["mirror", "create", "old", "--from", &source.address().to_string(), "--topics", "*"], "");
    let console = Console::start(&broker, &[]);
    let wait_for = |badges: [&str; 3], lags: [&str; 3]| {
        broker.wait_for(&format!("{badges:?} with {lags:?}"), || {
            let page = console.page("/mirrors/detail?name=old&sort=topic");
            between(&page, "badge dot ", "<") == badges && figures(&page, "lag") == lags
        });
        assert_eq!(figures(&console.page("/mirrors"), "lag"), lags[..1]);
    };
    let (green, unreachable) = ("good\">Mirroring", "bad\">Source unreachable");
    wait_for([green; 3], ["0"; 3]);

    run(&broker, &["mirror", "pause", "old", "orders"], "");
    wait_for(["warn\">Partly paused", "warn\">Paused", green], ["–", "–", "0"]);

    run(&broker, &["mirror", "resume", "old", "orders"], "");
    source.kill();
    wait_for([unreachable; 3], ["–"; 3]);
    assert!(console.page("/topics/orders").contains(unreachable));
    let listed = run(&broker, &["mirror", "list"], "").out;
    assert_eq!(listed.lines().nth(1).unwrap().split_whitespace().nth(3), Some("-"), "{listed}");
    broker.wait_for("the doctor's verdict", || verdict(&console) == "critical");
    assert!(console.page("/").contains("data-finding=\"mirror-source-unreachable\""));
}

#[test]
fn the_overview_and_the_commands_count_under_replicated_partitions_alike_until_the_quorum_is_lost() {
    let mut cluster = ClusterOptions::nodes(3).set("broker.session.timeout.ms", 3000).start();
    cluster.jackdaw(&["topic", "create", "orders", "-p", "6", "--replication-factor", "3"]);
    cluster.jackdaw(&["topic", "create", "single", "-p", "3", "--replication-factor", "1"]);
    cluster.jackdaw(&["group", "reset", "billing", "orders", "--offset", "0", "--yes"]);
    let console = console_of(&cluster);
    cluster.kill(3);
    let page = cluster.wait_for("the fenced broker", |_| {
        Some(console.page("/"))
            .filter(|page| figures(page, "under-replicated") == ["9"] && page.contains("\"critical\""))
    });
    assert!(page.contains("9 partitions are under-replicated: orders[0]"), "{page}");
    assert_eq!(figures(&page, "offline"), ["1"]);
    assert!(cluster.jackdaw(&["cluster", "status"]).contains("1 without leader, 9 under-replicated"));

    cluster.kill(2);
    cluster.wait_for("the stale count", |_| {
        (figures(&console.page("/"), "under-replicated") == ["9 (stale)"]).then_some(())
    });
    assert_eq!(figures(&console.page("/topics"), "unreachable"), ["6", "1"]);
    let groups = console.page("/groups");
    assert!(groups.contains("Groups may be missing") && !groups.contains("No groups yet"), "{groups}");
    assert_ne!(figures(&groups, "groups"), ["0 groups"]);
}

#[test]
fn a_reassignment_is_no_fault() {
    let cluster = ClusterOptions::nodes(3).set("replica.recovery.max.bytes.per.second", 100_000).start();
    cluster.create_topic_on("clicks", &[1, 2], &[]);
    let mut produce = Command::new(broker::binary());
    produce.args(["produce", "clicks", "--compression", "none", "-b", &cluster.bootstrap()]);
    commands::run(&mut produce, &format!("{}\n", "x".repeat(100_000)).repeat(200)).expect(0);
    let partition = ReassignablePartition::default().with_replicas(Some(vec![BrokerId(1), BrokerId(3)]));
    let topic = ReassignableTopic::default().with_name(requests::topic("clicks")).with_partitions(vec![partition]);
    let request = AlterPartitionReassignmentsRequest::default().with_timeout_ms(30_000).with_topics(vec![topic]);
    assert_eq!(cluster.client(1).call(0, &request).error_code, 0);
    let console = console_of(&cluster);
    for path in ["/topics/clicks", "/topics"] {
        let page =
            cluster.wait_for("the move", |_| Some(console.page(path)).filter(|it| figures(it, "moving") == ["1"]));
        assert_eq!(figures(&page, "replication-factor"), ["2"], "{path}");
        assert!(!page.to_lowercase().contains("under-replicated"), "{page}");
    }
    let overview = console.page("/");
    assert_eq!(figures(&overview, "under-replicated"), ["0"]);
    assert!(!overview.contains("Out of sync"), "{overview}");
    assert!(cluster.jackdaw(&["topic", "list", "--json"]).contains("\"replication_factor\": 2"));
}

#[test]
fn refreshes_do_not_repeat_denied_requests() {
    let broker = Options::new()
        .set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer")
        .set("allow.everyone.if.no.acl.found", "true")
        .start();
    run(&broker, &["produce", "news"], "public\n");
    run(&broker, &["group", "reset", "readers", "news", "--offset", "0", "--yes"], "");
    let deny =
        |arguments: &[&str]| run(&broker, &[&["acl", "add", "--deny-principal", "User:*"], arguments].concat(), "");
    deny(&["--operation", "all", "--topic", "__consumer_offsets"]);
    run(&broker, &["acl", "add", "--allow-principal", "User:*", "--operation", "read", "--topic", "news"], "");
    deny(&["--operation", "all", "--cluster"]);
    let console = Console::start(&broker, &[]);
    let refresh =
        |path: &str| console.send("GET", path, &[&format!("Host: {}", console.address), "X-Refresh: 1"], "").body;
    let denials_after_samples = |samples: usize| {
        broker.wait_for("the samples", || {
            let history: serde_json::Value = serde_json::from_str(&refresh("/history")).unwrap();
            history["time"].as_array().unwrap().len() >= samples
        });
        for path in ["/", "/topics", "/topics/news", "/groups/detail?name=readers", "/clients", "/mirrors", "/doctor"] {
            refresh(path);
        }
        // The audit log is in order, so this line follows those of the refreshes.
        let marker = format!("marker-{samples}");
        run(&broker, &["topic", "create", &marker], "");
        broker.wait_for_log(&marker);
        broker.said().lines().filter(|line| line.contains(" is Denied ")).count()
    };
    let first = denials_after_samples(1);
    assert!(first > 0);
    assert_eq!(denials_after_samples(4), first, "{}", broker.said());
}

#[test]
fn a_reset_to_a_future_time_has_a_warning() {
    let broker = Broker::start();
    run(&broker, &["produce", "orders"], "a\n");
    let reset = |time| run(&broker, &["group", "reset", "billing", "orders", "--timestamp", time, "--yes"], "").err;
    assert!(reset("2999-01-01").contains("is in the future") && !reset("-5m").contains("is in the future"));
    let form = [("to", "time"), ("time", "2999-01-01 00:00")];
    assert!(Console::start(&broker, &[]).post("/groups/reset?name=billing", &form).body.contains("is in the future"));
}
