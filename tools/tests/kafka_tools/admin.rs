//! What the admin tools do with files and flags that would change more, or less, than their user means.

use jackdaw_test_support::broker::{Broker, Options};

use super::{Tools, assert_has};

/// A topic `orders` with five records in each of two partitions.
fn with_records() -> (Broker, Tools) {
    let broker = Options::new().set("offsets.topic.num.partitions", 1).start();
    let tools = Tools::new(broker.address());
    tools.ok("kafka-topics --create --topic orders --partitions 2");
    for partition in 0..2 {
        tools.feed(&format!("produce orders -p {partition}"), "1\n2\n3\n4\n5\n").expect(0);
    }
    (broker, tools)
}

fn utf_16(text: &str) -> Vec<u8> {
    format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect()
}

const DELETE: &str = "kafka-delete-records --offset-json-file file";

fn offsets_file(second: &str) -> String {
    format!(
        "{{\"partitions\":[\r\n{{\"topic\":\"orders\",\"partition\":0,\"offset\":2}},\r\n{{\"topic\":\"orders\",{second}}}]}}"
    )
}

#[test]
fn an_invalid_entry_prevents_every_deletion() {
    let (_broker, tools) = with_records();
    for (second, reason) in [
        (r#""partition":1"#, "missing field `offset` at line 3"),
        (r#""partition":1,"offset":"3""#, "string \"3\", expected a whole number"),
        (r#""partition":1,"offset":1.5"#, "`1.5`, expected a whole number"),
        (r#""partition":1,"offset":18446744073709551615"#, "`18446744073709551615`, expected a whole number"),
        (r#""partition":4294967297,"offset":1"#, "`4294967297`, expected a whole number"),
        (r#""partition":1,"offset":1,"offset":-1"#, "duplicate field `offset`"),
        (r#""partition":1,"offset":1,"dry_run":true"#, "unknown field `dry_run`"),
        (r#""partition":1,"offset":-2"#, "the offset -2 of orders-1 is invalid"),
        (r#""partition":-1,"offset":1"#, "partition -1 cannot exist"),
        (r#""partition":0,"offset":3"#, "duplicate topic partition orders-0"),
    ] {
        tools.write("file", offsets_file(second));
        assert_has(&tools.run(DELETE).expect(1).err, reason);
    }
    assert_eq!(tools.ok("kafka-get-offsets --time earliest"), "orders:0:0\norders:1:0\n");
}

#[test]
fn a_deletion_that_fails_for_one_partition_reports_both_and_fails() {
    let (_broker, tools) = with_records();
    tools.write("file", utf_16(&offsets_file(r#""partition":7,"offset":1"#)));
    let out = tools.run(DELETE).expect(1).out;
    assert_has(&out, "partition: orders-0\tlow_watermark: 2\n");
    assert_has(&out, "partition: orders-7\terror: org.apache.kafka.common.errors.UnknownTopicOrPartitionException");
    tools.write("file", format!("\u{feff}{}", offsets_file(r#""partition":1,"offset":-1"#)));
    tools.ok(DELETE);
    assert_eq!(tools.ok("kafka-get-offsets --time earliest"), "orders:0:2\norders:1:5\n");
}

#[test]
fn a_deletion_from_a_missing_topic_does_not_advise_creating_it() {
    let (_broker, tools) = with_records();
    tools.write("file", r#"{"partitions":[{"topic":"ordres","partition":0,"offset":1}]}"#);
    let out = tools.run(DELETE).expect(1).out;
    assert_has(&out, "UnknownTopicOrPartitionException: This server does not host this topic-partition.\n");
}

#[test]
fn a_wrong_row_of_one_group_resets_no_group() {
    let (_broker, tools) = with_records();
    let reset = "kafka-consumer-groups --reset-offsets --from-file file --execute --group a --group b";
    for (second, reason) in [
        ("b,orders,1,\"1,250\"", "\"1,250\" is not a whole number"),
        ("orders,1,2", "names no group"),
        ("b,missing,0,1", "UnknownTopicOrPartitionException"),
    ] {
        tools.write("file", format!("a,orders,0,1\n{second}\n"));
        assert_has(&tools.run(reset).expect(1).err, reason);
    }
    assert_eq!(tools.ok("kafka-consumer-groups --list"), "");
    tools.write("file", utf_16("a;orders;0;1\r\nb;orders;1;2\r\n"));
    let all = tools.run("kafka-consumer-groups --reset-offsets --from-file file --execute --all-groups").expect(1);
    assert_has(&all.err, "skipped 2 rows that name another group: a, b");
    tools.ok(reset);
    assert_eq!([tools.ok("group export a"), tools.ok("group export b")], ["orders,0,1\n", "orders,1,2\n"]);
}

#[test]
fn a_removal_without_confirmation_or_principal_keeps_the_acls() {
    let broker = Options::new()
        .set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer")
        .set("super.users", "User:ANONYMOUS")
        .start();
    let tools = Tools::new(broker.address());
    tools.ok("kafka-acls --add --topic orders --allow-principal User:alice --operation Write");
    let listed = tools.ok("kafka-acls --list");
    assert_has(&listed, "\t(principal=User:alice, host=*, operation=WRITE, permissionType=ALLOW)\n");
    assert_has(&tools.feed("kafka-acls --remove --topic orders", "y\n").expect(1).out, "pass --force");
    for line in [
        "--remove --topic orders --operation Read --force",
        "--remove --topic orders --allow-host 10.0.0.1 --force",
        "--add --topic orders --cluster --resource-pattern-type prefixed --allow-principal User:bob",
    ] {
        tools.run(&format!("kafka-acls {line}")).expect(1);
    }
    assert_eq!(tools.ok("kafka-acls --list"), listed);
    tools.ok("kafka-acls --remove --topic orders --force");
    assert_eq!(tools.ok("kafka-acls --list"), "");
}
