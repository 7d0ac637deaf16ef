//! Clients that still use the source before and after a promotion.

use jackdaw_test_support::Broker;
use jackdaw_test_support::requests;

use super::forwarding::forwarding;
use super::moving_groups::{JOIN, LEAVE, heartbeat};
use super::offsets::{commit, source, wait_not_ready};
use super::promotion::run;
use super::support::{Destination, options, request};
use crate::numbered;

fn wait_for_finding(target: &Broker, name: &str) {
    let mut doctor = std::process::Command::new(jackdaw_test_support::broker::binary());
    doctor.args(["doctor", "-b", &target.address().to_string()]);
    target.wait_for(name, || String::from_utf8_lossy(&doctor.output().unwrap().stdout).contains(name));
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
