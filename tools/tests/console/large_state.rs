//! What one client stores cannot exhaust the memory of the commands or the console, or hide other groups.

use jackdaw_protocol::messages::ConsumerGroupHeartbeatRequest;
use jackdaw_protocol::records::{BatchBuilder, Codec};
use jackdaw_test_support::batch::{Batch, now_ms};
use jackdaw_test_support::messages::join_group_request::JoinGroupRequestProtocol;
use jackdaw_test_support::messages::sync_group_request::SyncGroupRequestAssignment;
use jackdaw_test_support::messages::{GroupId, JoinGroupRequest, SyncGroupRequest};
use jackdaw_test_support::{Options, requests};
use serde_json::Value;

use super::*;

/// A broker on which the group `healthy` has a lag of 2.
pub(super) fn start(options: Options) -> Broker {
    let broker = options.set("group.initial.rebalance.delay.ms", 0).set("offsets.topic.num.partitions", 1).start();
    let mut client = broker.client();
    requests::create_topic(&mut client, "orders", 1);
    requests::produce(&mut client, "orders", 0, &Batch::of(["a", "b", "c"]));
    requests::coordinator(&mut client, "healthy");
    assert_eq!(requests::commit(&mut client, "healthy", "orders", 1, ""), 0);
    broker
}

/// Joins as the only member, and assigns the first partitions of these topics.
pub(super) fn assign(broker: &Broker, group: &str, topics: &[(String, i32)]) {
    let mut bytes = [&[0, 0][..], &(topics.len() as i32).to_be_bytes()].concat();
    for (name, count) in topics {
        bytes.extend([&(name.len() as i16).to_be_bytes()[..], name.as_bytes(), &count.to_be_bytes()].concat());
        bytes.extend((0..*count).flat_map(i32::to_be_bytes));
    }
    bytes.extend([0; 4]);
    let join = JoinGroupRequest::default()
        .with_group_id(GroupId(requests::text(group)))
        .with_session_timeout_ms(300_000)
        .with_rebalance_timeout_ms(300_000)
        .with_protocol_type(requests::text("consumer"))
        .with_protocols(vec![JoinGroupRequestProtocol::default().with_name(requests::text("range"))]);
    let mut client = broker.client();
    let joined = client.call(3, &join);
    assert_eq!(joined.error_code, 0);
    let assignment = SyncGroupRequestAssignment::default().with_member_id(joined.member_id.clone());
    let sync = SyncGroupRequest::default()
        .with_group_id(join.group_id)
        .with_generation_id(joined.generation_id)
        .with_member_id(joined.member_id)
        .with_assignments(vec![assignment.with_assignment(bytes.into())]);
    assert_eq!(client.call(3, &sync).error_code, 0);
}

/// A command that aborts if it allocates more than this.
fn limited(broker: &Broker, mib: usize, arguments: &str) -> Command {
    let mut command = Command::new("sh");
    command.arg("-c").arg(format!("ulimit -c 0; ulimit -d {}; exec \"$0\" \"$@\"", mib << 10)).arg(broker::binary());
    command.args(arguments.split(' ')).arg("--bootstrap-server").arg(broker.address().to_string());
    command
}

fn tool(broker: &Broker, arguments: &str) -> Ended {
    let ended = commands::run(&mut limited(broker, 128, arguments), "");
    assert!(ended.out.len() < 16 << 20, "{arguments} printed {} bytes", ended.out.len());
    ended
}

/// Returns the warnings of `group list`.
fn assert_healthy_group_is_listed(broker: &Broker) -> String {
    let listed = tool(broker, "group list --json").expect(0);
    let groups: Vec<Value> = serde_json::from_str(&listed.out).unwrap();
    assert_eq!(groups.iter().find(|it| it["group"] == "healthy").unwrap()["lag"], 2);
    listed.err
}

#[test]
fn an_assignment_of_partitions_that_do_not_exist_affects_only_its_group() {
    let broker = start(Options::new());
    assign(&broker, "a-long-topic", &[("t".repeat(32_000), 100_000)]);
    assign(&broker, "b-many-partitions", &[("orders".to_owned(), 50_000)]);
    assign(&broker, "c-many-topics", &Vec::from_iter((0..2_000).map(|it| (format!("t/{it}"), 1))));
    let note = "the whole assignment of group a-long-topic";
    assert!(assert_healthy_group_is_listed(&broker).contains(note));
    for command in ["doctor --json", "top --json"] {
        assert!(tool(&broker, command).out.contains(note), "{command}");
    }
    for command in
        ["group describe a-long-topic b-many-partitions healthy", "kafka-consumer-groups --describe --all-groups"]
    {
        let Ended { out, err, .. } = tool(&broker, command).expect(1);
        assert!(out.contains("healthy") && err.contains(note) && err.contains("10,000 partitions"), "{command}: {err}");
    }
    let console = Console::spawn(&mut limited(&broker, 128, "console --listen 127.0.0.1:0"));
    for path in ["/", "/groups", "/topics/orders"] {
        assert!(console.page(path).contains("name=healthy"), "{path}");
    }
    assert!(console.page("/groups/detail?name=a-long-topic").contains(note));
}

#[test]
fn long_ids_are_not_repeated_for_each_partition() {
    let broker = start(Options::new());
    let (mut client, group, member) = (broker.client(), "g".repeat(30_000), "i".repeat(30_000));
    requests::create_topic(&mut client, "wide", 50);
    let mut heartbeat = ConsumerGroupHeartbeatRequest::default()
        .with_group_id(GroupId(requests::text(&group)))
        .with_member_id(requests::text(&member))
        .with_rebalance_timeout_ms(300_000)
        .with_subscribed_topic_names(Some(vec![requests::topic("wide")]))
        .with_topic_partitions(Some(Vec::new()));
    broker.wait_for("an assignment", || {
        let response = client.call(1, &heartbeat);
        assert_eq!(response.error_code, 0);
        heartbeat.member_epoch = response.member_epoch;
        response.assignment.is_some_and(|assignment| !assignment.topic_partitions.is_empty())
    });
    assert_eq!(assert_healthy_group_is_listed(&broker), "");
    for command in ["group describe", "group describe --json", "kafka-consumer-groups --describe --group"] {
        let out = tool(&broker, &format!("{command} {group}")).expect(0).out;
        assert_eq!(out.matches("i…i").count(), 50, "{command}");
        assert!(out.len() < 100_000, "{command} printed {} bytes", out.len());
        assert_eq!(out.contains(&member), command.starts_with("group"), "{command}");
    }
}

#[test]
fn a_list_omits_the_uncommitted_partitions_of_the_largest_groups() {
    let broker = start(Options::new());
    for index in 0..27 {
        assign(&broker, &format!("g{index:02}"), &[("deleted".to_owned(), 10_000 - index)]);
    }
    let warning = assert_healthy_group_is_listed(&broker);
    assert!(warning.contains("group g00 in partitions without an offset") && warning.contains("1 more"), "{warning}");
    assert_eq!(tool(&broker, "group describe g00").expect(0).out.matches("deleted").count(), 10_000);
}

#[test]
fn a_group_that_exceeds_the_response_limit_does_not_hide_the_groups_after_it() {
    let broker = start(Options::new().set("admin.response.max.bytes", 1 << 20));
    for group in ["a", "b"] {
        assign(&broker, group, &[("t".repeat(250), 150_000)]);
    }
    assert_healthy_group_is_listed(&broker);
}

#[test]
fn a_wide_cell_does_not_pad_the_other_rows() {
    let broker = start(Options::new());
    assert_eq!(requests::commit(&mut broker.client(), &"\u{1b}".repeat(11_000), "orders", 0, ""), 0);
    for command in ["group list", "top --once", "kafka-consumer-groups --list --state"] {
        let out = tool(&broker, command).expect(0).out;
        assert!(out.contains(&r"\u{1b}".repeat(11_000)), "{command}");
        assert!(out.lines().find(|line| line.starts_with("healthy")).unwrap().len() < 100, "{command}");
    }
}

#[test]
fn a_page_of_records_needs_no_memory_for_the_records_that_it_does_not_show() {
    let broker = Options::new().set("log.write.caching", true).start();
    let (mut client, mut batch) = (broker.client(), BatchBuilder::new(Codec::None));
    requests::create_topic(&mut client, "headers", 200);
    for _ in 0..50 {
        batch.push(now_ms(), None, Some(b"value".as_slice()), &[("k", Some(b"v".as_slice())); 62]);
    }
    let batch = batch.build();
    for partition in 0..200 {
        assert_eq!(requests::produce_bytes(&mut client, "headers", partition, batch.clone()).error_code, 0);
    }
    let console = Console::spawn(&mut limited(&broker, 48, "console --listen 127.0.0.1:0"));
    assert_eq!(console.page("/topics/headers/messages").matches("<h3>Value").count(), 50);
}
