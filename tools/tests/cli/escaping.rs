//! Text that clients chose never reaches the operator raw, and record data reaches a pipe unchanged.

use std::io::Read;
use std::net::TcpStream;

use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::messages::join_group_request::JoinGroupRequestProtocol;
use jackdaw_test_support::messages::sync_group_request::SyncGroupRequestAssignment;
use jackdaw_test_support::messages::{GroupId, JoinGroupRequest, SyncGroupRequest};
use jackdaw_test_support::{Options, requests};

use super::*;

const HOSTILE: &str = "a\u{1b}[31m\r\nstate     FORGED\u{9b}\u{202e}";
const ESCAPED: &str = r"a\u{1b}[31m\r\nstate     FORGED\u{9b}\u{202e}";

#[track_caller]
fn assert_safe(text: &str) {
    assert!(!text.contains(['\u{1b}', '\r', '\u{9b}', '\u{202e}']), "{text:?}");
    assert!(!text.lines().any(|line| line.trim_start().starts_with("state     FORGED")), "{text:?}");
}

/// A string as Kafka's protocol encodes it.
fn wire_string(text: &str) -> Vec<u8> {
    [&(text.len() as i16).to_be_bytes(), text.as_bytes()].concat()
}

#[test]
fn a_member_cannot_forge_lines_of_group_describe() {
    let cli = Cli::new();
    let (mut client, group) = (cli.broker.client(), GroupId(requests::text("forger")));
    requests::coordinator(&mut client, "forger");
    let join = JoinGroupRequest::default()
        .with_group_id(group.clone())
        .with_session_timeout_ms(120_000)
        .with_rebalance_timeout_ms(120_000)
        .with_protocol_type(requests::text("consumer"))
        .with_protocols(vec![JoinGroupRequestProtocol::default().with_name(requests::text(HOSTILE))]);
    let joined = client.call(3, &join);
    // Version 0, one topic, partition 0 of it, and no user data.
    let assigned = [&[0, 0, 0, 0, 0, 1][..], &wire_string(HOSTILE), &[0, 0, 0, 1, 0, 0, 0, 0], &[0xff; 4]].concat();
    let assignment =
        SyncGroupRequestAssignment::default().with_member_id(joined.member_id.clone()).with_assignment(assigned.into());
    let sync = SyncGroupRequest::default()
        .with_group_id(group)
        .with_generation_id(joined.generation_id)
        .with_member_id(joined.member_id)
        .with_assignments(vec![assignment]);
    assert_eq!(client.call(2, &sync).error_code, 0);

    let described = cli.run(&["group", "describe", "forger"]);
    assert!(described.out.contains(&format!("protocol  {ESCAPED}\n")), "{described:?}");
    assert!(described.err.contains(&format!("topic {ESCAPED}: INVALID_TOPIC_EXCEPTION")), "{described:?}");
    assert_safe(&(described.out + &described.err));
    let json = cli.run(&["group", "describe", "forger", "--json"]).out;
    assert_safe(&json);
    assert_eq!(serde_json::from_str::<Value>(&json).unwrap()[0]["protocol"], HOSTILE);
}

#[test]
fn names_are_escaped_in_results_and_errors() {
    let cli = Cli::new();
    let hold = format!("retention.hold.groups={HOSTILE}");
    for command in [
        &["topic", "create", "escaped"][..],
        &["topic", "alter", "escaped", "-c", &hold],
        &["topic", "describe", "escaped"],
        &["group", "reset", HOSTILE, "escaped", "--offset", "0", "--yes"],
        &["group", "list"],
        &["group", "delete", HOSTILE, "--yes"],
        &["group", "describe", HOSTILE],
        &["txn", "describe", HOSTILE],
    ] {
        let outcome = cli.run(command);
        let printed = outcome.out + &outcome.err;
        assert_safe(&printed);
        assert!(command[1] == "create" || printed.contains(ESCAPED), "{command:?}: {printed:?}");
    }
}

#[test]
fn names_are_quoted_in_suggested_commands() {
    let cli = Cli::new();
    let group = "a b; echo PASTED";
    cli.ok(&["topic", "create", "quoted"]);
    cli.ok(&["group", "reset", group, "quoted", "--offset", "0", "--yes"]);
    let error = cli.run(&["group", "delete-offsets", group, "other", "--yes"]).expect(1).err;
    assert!(error.contains("`jackdaw group describe 'a b; echo PASTED'`"), "{error}");
    let error = cli.run(&["consume", "-e", "--", "-missing"]).expect(1).err;
    assert!(error.contains("`jackdaw topic create -- -missing`"), "{error}");
}

#[test]
fn record_data_is_exact_in_a_pipe_and_escaped_on_a_terminal() {
    let cli = Cli::new();
    cli.ok(&["topic", "create", "raw", "-p", "1"]);
    requests::produce(&mut cli.broker.client(), "raw", 0, &Batch::of([HOSTILE]));
    assert_eq!(cli.ok(&["consume", "raw", "-e"]), format!("{HOSTILE}\n"));
    assert!(cli.ok(&["consume", "raw", "-e", "--json"]).contains("FORGED\u{9b}\u{202e}"));

    let shown = cli.on_terminal(r"consume raw -e -f '\x1b[1m%s'", "").expect(0).out;
    assert_eq!(shown, "\u{1b}[1ma\\u{1b}[31m\\r\r\nstate     FORGED\\u{9b}\\u{202e}");
    let shown = cli.on_terminal("consume raw -e --json", "").expect(0).out;
    assert_safe(shown.trim_end());
    assert_eq!(serde_json::from_str::<Value>(&shown).unwrap()["payload"], HOSTILE);

    let segment = cli.broker.data_dir().join("raw-0/00000000000000000000.log");
    for format in ["table", "json"] {
        let dumped = cli.ok(&["log", "dump", segment.to_str().unwrap(), "--records", "--format", format]);
        assert!(dumped.contains("FORGED"), "{dumped}");
        assert_safe(&dumped);
    }
}

#[test]
fn metric_labels_have_no_control_characters() {
    let options = Options::new().set("metrics.listener", "127.0.0.1:0").set("log.retention.check.interval.ms", 10);
    let cli = Cli { broker: Arc::new(options.start()) };
    let log = cli.broker.said();
    let address = log.lines().find(|line| line.contains("serving Prometheus metrics")).unwrap();
    let address = address.split("address=").nth(1).unwrap().split_whitespace().next().unwrap();
    let scrape = || {
        let (mut stream, mut text) = (TcpStream::connect(address).unwrap(), String::new());
        write!(stream, "GET /metrics HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n\r\n").unwrap();
        stream.read_to_string(&mut text).unwrap();
        text.split_once("\r\n\r\n").unwrap().1.to_owned()
    };
    cli.ok(&["quota", "set", "--default-client-id", "request_percentage=1000"]);
    cli.ok(&["topic", "create", "expired", "-p", "1", "-c", "retention.ms=1"]);
    cli.ok(&["group", "reset", HOSTILE, "expired", "--offset", "0", "--yes"]);
    let mut client = cli.broker.client();
    requests::produce(&mut client, "expired", 0, &Batch::of(["old"]).timestamp(1));
    cli.broker.wait_for("series with the client id and the group", || {
        // ListGroups version 0, with correlation id 1.
        client.send_frame(&[&[0, 16, 0, 0, 0, 0, 0, 1][..], &wire_string(HOSTILE)].concat());
        client.recv_frame();
        let text = scrape();
        text.contains("client_id=\"a") && text.contains("group=\"a")
    });
    let text = scrape();
    assert_safe(&text);
    assert!(text.contains(&format!("client_id=\"{}\"", ESCAPED.replace('\\', r"\\"))), "{text}");
}
