//! `doctor`, `cluster health` and `client list` on one broker, and lag in seconds.

use jackdaw_test_support::batch::{Batch, now_ms};
use jackdaw_test_support::{Options, requests};

use super::*;

const HOUR: i64 = 3_600_000;

fn own_broker(options: Options) -> Cli {
    Cli { broker: Arc::new(options.start()) }
}

fn parsed(text: &str) -> Value {
    serde_json::from_str(text).unwrap()
}

/// Runs the command of the only finding in a shell.
fn apply_fix(cli: &Cli, kind: &str, options: &str) {
    let findings = parsed(&cli.run(&["doctor", "--json"]).expect(1).out)["findings"].take();
    assert!(findings[0]["kind"] == kind && findings[1].is_null(), "{findings:#}");
    let command = findings[0]["command"].as_str().unwrap().strip_prefix("jackdaw ").unwrap();
    let command = format!("\"$0\" {}", command.replacen(" --", &format!(" {options} --"), 1));
    let mut shell = Command::new("bash");
    shell.args(["-c", &command]).arg(jackdaw_test_support::broker::binary());
    commands::run(shell.env("JACKDAW_BOOTSTRAP_SERVER", cli.broker.address().to_string()), "").expect(0);
}

#[test]
fn the_commands_of_doctor_fix_the_lag_that_it_finds() {
    let (cli, group) = (own_broker(Options::new()), "it's $(a) group");
    let mut client = cli.broker.client();
    cli.ok(&["topic", "create", "orders", "-p", "1", "-c", "retention.ms=10h"]);
    for age in [9 * HOUR, 9 * HOUR, HOUR, 0] {
        requests::produce(&mut client, "orders", 0, &Batch::of(["order"]).timestamp(now_ms() - age));
    }
    cli.ok(&["group", "reset", group, "orders", "--offset", "2", "--yes"]);
    assert_eq!(cli.ok(&["doctor"]), "no findings; 33 of 33 checks passed\n");
    assert!(cli.ok(&["cluster", "health"]).starts_with("healthy: 1 nodes"));

    cli.ok(&["group", "reset", group, "--offset", "1", "--yes"]);
    assert_eq!(cli.ok(&["doctor"]), "no findings; 33 of 33 checks passed\n", "the records have just arrived");
    cli.ok(&["topic", "alter", "orders", "-c", "retention.arrival.time.enable=false"]);
    apply_fix(&cli, "lag-near-retention", "");
    cli.ok(&["topic", "trim", "orders", "--offset", "3", "--yes"]);
    apply_fix(&cli, "lag-beyond-retention", "--yes");
    cli.ok(&["doctor"]);
}

#[test]
fn groups_in_one_partition_each_have_their_lag_in_seconds() {
    let cli = Cli::new();
    let mut client = cli.broker.client();
    requests::create_topic(&mut client, "aged", 1);
    for hours in (1..=20).rev() {
        requests::produce(&mut client, "aged", 0, &Batch::of(["record"]).timestamp(now_ms() - hours * HOUR));
    }
    let groups: Vec<String> = (0..=20).map(|offset| format!("aged-{offset}")).collect();
    for (offset, group) in (0..).zip(&groups) {
        requests::coordinator(&mut client, group);
        assert_eq!(requests::commit(&mut client, group, "aged", offset, ""), 0);
    }
    let command: Vec<&str> =
        ["group", "describe", "--json"].into_iter().chain(groups.iter().map(String::as_str)).collect();
    let described = parsed(&cli.ok(&command));
    for (index, lag) in (0..=20).rev().enumerate() {
        let partition = &described[index]["offsets"][0];
        let hours = partition["lag_seconds"].as_f64().unwrap() / 3600.0;
        assert!(partition["lag"] == lag && (hours - f64::from(lag)).abs() < 0.1, "{partition}");
    }
}

#[test]
fn a_check_without_permission_is_unknown() {
    let authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    let cli = own_broker(Options::new().set("authorizer.class.name", authorizer).set("super.users", "User:admin"));
    let printed = cli.run(&["doctor"]).expect(3).out;
    for check in ["nodes", "disks", "certificates", "client misuse"] {
        let line = printed.lines().find(|line| line.starts_with(&format!("unknown: {check}: ")));
        assert!(line.is_some_and(|line| line.contains("CLUSTER_AUTHORIZATION_FAILED")), "{check}: {printed}");
    }
    assert_eq!(parsed(&cli.run(&["cluster", "health", "--wait", "--json"]).expect(3).out)["healthy"], Value::Null);
    let denied = cli.run(&["client", "list", "--json"]).expect(1);
    assert!(denied.out.is_empty() && denied.err.contains("CLUSTER_AUTHORIZATION_FAILED"), "{denied:?}");
}

#[test]
fn the_permission_for_the_memory_check_is_optional() {
    let authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    let cli =
        own_broker(Options::new().set("authorizer.class.name", authorizer).set("allow.everyone.if.no.acl.found", true));
    cli.line("acl add --allow-principal User:ANONYMOUS --operation describe --cluster").expect(0);
    assert!(cli.ok(&["doctor"]).contains("unknown: memory budgets: cannot determine the configs of broker 1"));
}

#[test]
fn clients_are_summed_filtered_and_sorted() {
    let cli = own_broker(Options::new());
    let mut clients = [cli.broker.client(), cli.broker.client()];
    requests::create_topic(&mut clients[0], "busy", 1);
    let list = |options: &[&str]| parsed(&cli.ok(&[&["client", "list", "--json"], options].concat()));
    cli.broker.wait_for("the producer to have a rate", || {
        for client in &mut clients {
            requests::produce(client, "busy", 0, &Batch::of(["x".repeat(100_000)]));
        }
        list(&["--sort", "bytes-in"])[0]["bytes_in_per_second"].as_f64().unwrap() > 10_000.0
    });
    let busiest = list(&["--sort", "bytes-in"])[0].take();
    assert!(busiest["connections"] == 2 && busiest["principal"] == "User:ANONYMOUS", "{busiest}");
    let each = list(&["--connections", "--client-id", busiest["client_id"].as_str().unwrap()]);
    assert_eq!(each.as_array().unwrap().len(), 2, "{each}");
    let own = list(&["--software", "jackdaw", "--address", "127.*"]);
    assert!(own[0]["software_version"] == env!("CARGO_PKG_VERSION") && own[1].is_null(), "{own}");
    assert_eq!(list(&["--principal", "User:alice"]), serde_json::json!([]));
    assert!(cli.ok(&["client", "list"]).contains(concat!(" jackdaw/", env!("CARGO_PKG_VERSION"))));
    assert!(cli.run(&["client", "list", "--broker", "77"]).expect(1).err.contains("broker 77"));
}

#[test]
fn an_offset_beyond_the_end_is_reported_and_the_command_of_doctor_fixes_it() {
    let cli = own_broker(Options::new());
    let mut client = cli.broker.client();
    cli.ok(&["topic", "create", "orders", "-p", "1"]);
    cli.write(&["produce", "orders"], "a\nb\n");
    requests::coordinator(&mut client, "billing");
    assert_eq!(requests::commit(&mut client, "billing", "orders", 3, ""), 0);
    for command in ["group describe billing", "group list"] {
        let warning = cli.line(command).expect(0).err;
        assert!(warning.contains("offset 3 of group billing in orders[0] is beyond the log end 2"), "{warning}");
    }
    assert!(cli.ok(&["group", "describe", "billing"]).contains("lag       unknown (1 partitions beyond the log end)"));
    let partition = &cli.entries("group describe billing")[0]["offsets"][0];
    assert!(partition["beyond_end"] == true && partition["lag"].is_null() && partition["lag_seconds"].is_null());
    assert!(cli.entries("group list")[0]["max_lag"].is_null());

    apply_fix(&cli, "offset-beyond-end", "--yes");
    assert_eq!(cli.entries("group list")[0]["lag"], 2);
    cli.ok(&["doctor"]);
}
