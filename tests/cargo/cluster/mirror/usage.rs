//! Clients that still use the source before and after a promotion.

use std::process::Command;

use jackdaw_test_support::commands::{self, Ended};
use jackdaw_test_support::{Broker, broker, requests};

use super::forwarding::forwarding;
use super::moving_groups::{JOIN, LEAVE, heartbeat};
use super::offsets::{commit, source, wait_not_ready};
use super::promotion::run;
use super::support::{Destination, options, request};
use crate::numbered;

fn jackdaw(broker: &Broker, line: &str) -> Ended {
    let mut command = Command::new(broker::binary());
    commands::run(command.args(line.split(' ')).args(["-b", &broker.address().to_string()]), "password")
}

fn wait_for_finding(target: &Broker, name: &str) {
    target.wait_for(name, || jackdaw(target, "doctor").out.contains(name));
}

#[test]
fn a_direct_write_among_forwarded_ones_delays_the_promotion() {
    let source = source();
    let target = forwarding(source.address());
    requests::produce(&mut source.client(), "t", 0, &numbered(10, 1));
    requests::produce(&mut target.client(), "t", 0, &numbered(11, 1));
    let (_, errors) = run(&target, "check old --quiet 1h", 1);
    let response = target.try_alter(&request("promote").with_quiet_ms(3_600_000));
    assert!(response.error_message.unwrap().contains("a producer wrote to the source"), "{errors}");
    assert!(run(&target, "describe old", 0).0.contains("t: at the source, in the last minute"));
    run(&target, "check old --quiet 0s", 0);
}

#[test]
fn a_group_with_members_at_the_source_prevents_the_promotion_until_it_stops() {
    let (source, target) = (source(), options().start());
    commit(source.address(), "g", 4, -1);
    assert_eq!(heartbeat(&source, JOIN), None);
    target.create_mirror(source.address(), "t");
    wait_not_ready(&target, "group \"g\" has members at the source");
    assert_eq!(heartbeat(&target, JOIN), None);
    wait_for_finding(&target, "mirror-group-in-both");
    assert_eq!(heartbeat(&source, LEAVE), None);
    target.alter(&request("promote"));
}

#[test]
fn a_write_to_the_source_after_the_promotion_is_reported() {
    let (source, target) = (source(), options().start());
    target.create_mirror(source.address(), "t");
    target.alter(&request("promote"));
    target.wait_state("t", "stopped");
    requests::produce(&mut source.client(), "t", 0, &numbered(10, 1));
    wait_for_finding(&target, "ended at offset 10, and later at 11");
}

#[test]
fn a_matching_topic_is_created_at_the_source_unless_a_pattern_leaves_it_out() {
    let (source, target) = (source(), options().start());
    jackdaw(&source, "topic create test-1").expect(0);
    run(&target, &format!("create old --from {} --topics t*,!test-* --forward", source.address()), 0);
    assert_eq!(target.mirror().unwrap().topics.len(), 1);
    assert!(jackdaw(&target, "topic create taxes").expect(1).err.contains("create it at the source"));
    assert!(jackdaw(&target, "topic create t").expect(1).err.contains("TOPIC_ALREADY_EXISTS"));
    jackdaw(&target, "topic create test-2").expect(0);
    assert!(run(&target, "alter old --topics !test-*", 1).1.contains("only leave topics out"));
}

#[test]
fn the_check_fails_for_a_missing_user_or_permission_and_is_undecided_about_a_denial() {
    let authorizer = ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer");
    let [source, target] =
        [(); 2].map(|()| options().set(authorizer.0, authorizer.1).set("super.users", "User:ANONYMOUS").start());
    let allow = "acl add --allow-principal User:shop --operation write --topic *";
    for line in [
        "topic create t",
        "user add shop --mechanism SCRAM-SHA-256",
        allow,
        "acl add --deny-principal User:shop --operation write --topic t",
    ] {
        jackdaw(&source, line).expect(0);
    }
    target.create_mirror(source.address(), "t");
    let (report, _) = run(&target, "check old --quiet 0s", 1);
    assert!(
        report.contains("user shop") && report.contains("ALLOW WRITE User:shop *: run `jackdaw acl add`"),
        "{report}"
    );
    for line in ["user add shop --mechanism SCRAM-SHA-512", allow] {
        jackdaw(&target, line).expect(0);
    }
    assert!(run(&target, "check old --quiet 0s", 1).0.contains("user shop, with a mechanism"));
    jackdaw(&target, "user add shop --mechanism SCRAM-SHA-256").expect(0);
    let (report, _) = run(&target, "check old --quiet 0s", 3);
    assert!(report.contains("unless it fences the source"), "{report}");
}
