//! Groups that move between a source and a mirror that forwards.

use jackdaw_protocol::messages::join_group_request::JoinGroupRequestProtocol;
use jackdaw_protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use jackdaw_protocol::messages::{
    ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, DeleteGroupsRequest, GroupId, HeartbeatRequest,
    JoinGroupRequest, JoinGroupResponse, OffsetCommitRequest, ResponseError,
};
use jackdaw_test_support::Broker;
use jackdaw_test_support::requests::{self, text, topic};

use super::forwarding::forwarding;
use super::offsets::{commit, committed, source, wait_committed, wait_not_ready};
use super::promotion::run;
use super::support::{Destination, options, request};

pub(super) const JOIN: i32 = 0;
pub(super) const LEAVE: i32 = -1;

/// Sends a heartbeat of a consumer of `t` in group `g`, and returns its error.
pub(super) fn heartbeat(broker: &Broker, epoch: i32) -> Option<ResponseError> {
    ResponseError::try_from_code(send_heartbeat(broker, epoch).error_code)
}

/// The epoch of that consumer.
fn epoch(broker: &Broker) -> i32 {
    send_heartbeat(broker, JOIN).member_epoch
}

fn send_heartbeat(broker: &Broker, epoch: i32) -> ConsumerGroupHeartbeatResponse {
    requests::coordinator(&mut broker.client(), "g");
    let request = ConsumerGroupHeartbeatRequest::default()
        .with_group_id(GroupId(text("g")))
        .with_member_id(text("member"))
        .with_member_epoch(epoch)
        .with_rebalance_timeout_ms(30_000)
        .with_subscribed_topic_names(Some(vec![topic("t")]))
        .with_topic_partitions(Some(Vec::new()));
    broker.client().call(1, &request)
}

fn join_classic(broker: &Broker, group: &str) -> JoinGroupResponse {
    join_with(broker, group, b"")
}

fn join_with(broker: &Broker, group: &str, subscription: &'static [u8]) -> JoinGroupResponse {
    let protocol = JoinGroupRequestProtocol::default().with_name(text("range")).with_metadata(subscription.into());
    requests::coordinator(&mut broker.client(), group);
    let request = JoinGroupRequest::default()
        .with_group_id(GroupId(text(group)))
        .with_session_timeout_ms(300_000)
        .with_rebalance_timeout_ms(300_000)
        .with_protocol_type(text("consumer"))
        .with_protocols(vec![protocol]);
    broker.client().call(3, &request)
}

/// A source at which group `g` has offset 4, and a mirror that has copied it.
fn clusters() -> (Broker, Broker) {
    let source = source();
    commit(source.address(), "g", 4, -1);
    let target = forwarding(source.address());
    wait_committed(&target, "g", 4);
    (source, target)
}

#[test]
fn a_group_starts_here_with_its_last_offsets_once_it_is_empty_at_the_source() {
    let (source, target) = clusters();
    assert_eq!(heartbeat(&source, JOIN), None);
    assert_eq!(join_classic(&target, "g").error_code, ResponseError::UnknownMemberId.code());
    target.until("an unrelated group to start", || (join_classic(&target, "new").error_code == 0).then_some(()));
    assert_eq!(heartbeat(&target, JOIN), Some(ResponseError::CoordinatorLoadInProgress));
    target.alter(&request("pause"));
    assert_eq!(join_classic(&target, "g").error_code, ResponseError::UnknownMemberId.code());
    target.alter(&request("resume"));

    let last =
        OffsetCommitRequestPartition::default().with_committed_offset(7).with_committed_metadata(Some(text("note")));
    let last = OffsetCommitRequest::default()
        .with_group_id(GroupId(text("g")))
        .with_member_id(text("member"))
        .with_generation_id_or_member_epoch(epoch(&source))
        .with_topics(vec![OffsetCommitRequestTopic::default().with_name(topic("t")).with_partitions(vec![last])]);
    assert_eq!(source.client().call(9, &last).topics[0].partitions[0].error_code, 0);
    assert_eq!(heartbeat(&source, LEAVE), None);
    target.until("the group to start", || (heartbeat(&target, JOIN).is_none()).then_some(()));
    assert_eq!(committed(&target, "g"), Some((7, -1)));
}

#[test]
fn a_group_that_has_just_run_here_waits_for_a_new_reading_of_the_source() {
    let (source, target) = clusters();
    target.until("the group to start", || (heartbeat(&target, JOIN).is_none()).then_some(()));
    assert_eq!(heartbeat(&target, LEAVE), None);
    assert_eq!(heartbeat(&source, JOIN), None);
    assert_eq!(heartbeat(&target, JOIN), Some(ResponseError::CoordinatorLoadInProgress));
}

#[test]
fn local_commits_reach_the_source_in_both_directions_and_again_when_it_lacks_them() {
    let (source, target) = clusters();
    for offset in [8, 2] {
        commit(target.address(), "g", offset, 0);
        wait_committed(&source, "g", offset);
        assert_eq!(committed(&source, "g"), Some((offset, -1)));
    }
    target.until("the group to start", || (heartbeat(&target, JOIN).is_none()).then_some(()));
    source.client().call(2, &DeleteGroupsRequest::default().with_groups_names(vec![GroupId(text("g"))]));
    wait_committed(&source, "g", 2);
}

#[test]
fn the_commits_of_a_group_that_began_here_reach_the_source() {
    let (source, target) = clusters();
    commit(target.address(), "new", 8, 0);
    wait_committed(&source, "new", 8);
}

#[test]
fn forwarding_needs_a_confirmation_if_earlier_local_commits_would_reach_the_source() {
    let (source, target) = (source(), options().start());
    commit(source.address(), "g", 4, -1);
    target.create_mirror(source.address(), "t");
    wait_committed(&target, "g", 4);
    commit(target.address(), "g", 9, 0);
    target.until("the group to be skipped", || target.mirror()?.skipped_groups.pop());
    let (_, errors) = run(&target, "alter old --forward", 2);
    assert!(errors.contains("its offsets here will replace the source's"), "{errors}");
    assert!(!target.mirror().unwrap().forward);
    run(&target, "alter old --forward --yes", 0);
    wait_committed(&source, "g", 9);
}

#[test]
fn a_group_needs_no_source_once_all_topics_are_promoted_by_name() {
    let (mut source, target) = clusters();
    target.alter(&request("promote").with_topics(vec![topic("t")]));
    target.wait_state("t", "stopped");
    source.kill();
    assert_eq!(heartbeat(&target, JOIN), None);
}

#[test]
fn forwarding_names_each_group_that_has_committed_here_also_if_the_source_lacks_it_or_the_mirror_is_paused() {
    let (source, target) = (source(), options().start());
    commit(source.address(), "copied", 4, -1);
    target.create_mirror(source.address(), "t");
    wait_committed(&target, "copied", 4);
    commit(target.address(), "test-1", 9, 0);
    run(&target, "pause old", 0);
    let (_, errors) = run(&target, "alter old --forward", 2);
    assert!(errors.contains("group test-1: its offsets here") && !errors.contains("group copied"), "{errors}");

    run(&target, "resume old", 0);
    run(&target, "alter old --forward --groups *,!test-*", 0);
    commit(target.address(), "copied", 6, 0);
    wait_committed(&source, "copied", 6);
    assert_eq!(committed(&source, "test-1"), None);
    let (_, errors) = run(&target, "alter old --groups *", 2);
    assert!(errors.contains("group test-1: its offsets here") && !errors.contains("group copied"), "{errors}");
}

#[test]
fn a_held_member_that_has_lost_its_id_and_kept_its_partitions_gets_another_error() {
    let (source, target) = clusters();
    assert_eq!(heartbeat(&source, JOIN), None);
    // Version 1, topic `t`, no user data, and then the owned partitions.
    let owning = b"\0\x01\0\0\0\x01\0\x01t\xff\xff\xff\xff\0\0\0\x01\0\x01t\0\0\0\x01\0\0\0\0";
    let released = b"\0\x01\0\0\0\x01\0\x01t\xff\xff\xff\xff\0\0\0\0";
    assert_eq!(join_with(&target, "g", owning).error_code, ResponseError::RebalanceInProgress.code());
    assert_eq!(join_with(&target, "g", released).error_code, ResponseError::UnknownMemberId.code());
}

#[test]
fn a_long_wait_is_logged() {
    let (source, target) = clusters();
    let shorten = requests::alter_request(4, "", "internal.mirror.hold.warning.max.ms", 0, Some("1000"));
    assert_eq!(requests::alter(&mut target.client(), &shorten), (0, String::new()));
    assert_eq!(heartbeat(&source, JOIN), None);
    target.until("the warning", || {
        assert_eq!(heartbeat(&target, JOIN), Some(ResponseError::CoordinatorLoadInProgress));
        target.said().contains("a member waits").then_some(())
    });
}

#[test]
fn a_group_without_any_offset_is_held_and_prevents_the_promotion() {
    let source = source();
    requests::coordinator(&mut source.client(), "g");
    assert_eq!(heartbeat(&source, JOIN), None);
    let target = forwarding(source.address());
    wait_not_ready(&target, "group \"g\" has members at the source (a group without offsets");
    assert_eq!(join_classic(&target, "g").error_code, ResponseError::UnknownMemberId.code());
    assert_eq!(heartbeat(&source, LEAVE), None);
    target.alter(&request("promote"));
}

#[test]
fn a_reset_at_the_source_replaces_a_commit_that_was_forwarded() {
    let (source, target) = clusters();
    commit(target.address(), "g", 8, 0);
    wait_committed(&source, "g", 8);
    target.until("the commit to count as a copy", || committed(&target, "g").filter(|it| *it == (8, -1)));
    commit(source.address(), "g", 1, -1);
    wait_committed(&target, "g", 1);
}

#[test]
fn the_local_members_are_removed_when_members_return_to_the_source() {
    let (source, target) = clusters();
    let joined =
        target.until("the group to start", || Some(join_classic(&target, "g")).filter(|it| it.error_code == 0));
    assert_eq!(heartbeat(&source, JOIN), None);
    let beat = HeartbeatRequest::default().with_group_id(GroupId(text("g"))).with_member_id(joined.member_id);
    let is_removed = || target.client().call(3, &beat).error_code == ResponseError::UnknownMemberId.code();
    target.until("the removal of the classic member", || is_removed().then_some(()));

    assert_eq!(heartbeat(&source, LEAVE), None);
    target.until("the group to start again", || (heartbeat(&target, JOIN).is_none()).then_some(()));
    assert_eq!(heartbeat(&source, JOIN), None);
    // A join is held only while the group has no members.
    target.until("the removal of the consumer", || heartbeat(&target, JOIN));

    target.alter(&request("promote").with_left_groups(vec![text("g")]));
    assert_eq!(heartbeat(&target, JOIN), None);
}
