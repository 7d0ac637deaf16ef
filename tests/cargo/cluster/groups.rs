//! Groups whose coordinator dies.

use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::messages::join_group_request::JoinGroupRequestProtocol;
use jackdaw_test_support::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use jackdaw_test_support::messages::sync_group_request::SyncGroupRequestAssignment;
use jackdaw_test_support::messages::{
    ConsumerGroupHeartbeatRequest, DescribeGroupsRequest, FindCoordinatorRequest, GroupId, HeartbeatRequest,
    JoinGroupRequest, LeaveGroupRequest, OffsetCommitRequest, OffsetFetchRequest, SyncGroupRequest,
};
use jackdaw_test_support::requests::{self, text, topic};
use jackdaw_test_support::{Cluster, ClusterOptions};

const GROUP: &str = "readers";
/// COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE, NOT_COORDINATOR: ask again, perhaps elsewhere.
const ASK_AGAIN: [i16; 3] = [14, 15, 16];

fn id() -> GroupId {
    GroupId(text(GROUP))
}

fn find(cluster: &Cluster) -> Option<i32> {
    let found = cluster.ask_any(3, &FindCoordinatorRequest::default().with_key(text(GROUP)))?;
    (found.error_code == 0).then_some(found.node_id.0)
}

/// What the coordinator answers, once there is one; `code` finds the error in an answer.
fn call<R>(cluster: &Cluster, version: i16, request: &R, code: impl Fn(&R::Response) -> i16) -> R::Response
where
    R: jackdaw_test_support::wire::Request,
{
    cluster.wait_for("an answer of the group's coordinator", |cluster| {
        let answer = cluster.ask(find(cluster)?, version, request)?;
        (!ASK_AGAIN.contains(&code(&answer))).then_some(answer)
    })
}

fn join(cluster: &Cluster, member: &str) -> (i16, String, i32) {
    let protocol = JoinGroupRequestProtocol::default().with_name(text("range")).with_metadata(vec![0, 1, 2].into());
    let request = JoinGroupRequest::default()
        .with_group_id(id())
        .with_session_timeout_ms(60_000)
        .with_rebalance_timeout_ms(60_000)
        .with_member_id(text(member))
        .with_protocol_type(text("consumer"))
        .with_protocols(vec![protocol]);
    let answer = call(cluster, 5, &request, |answer| answer.error_code);
    (answer.error_code, answer.member_id.to_string(), answer.generation_id)
}

fn commit_request(member: &str, generation: i32, offset: i64) -> OffsetCommitRequest {
    let partition =
        OffsetCommitRequestPartition::default().with_committed_offset(offset).with_committed_leader_epoch(-1);
    let wanted = OffsetCommitRequestTopic::default().with_name(topic("read")).with_partitions(vec![partition]);
    OffsetCommitRequest::default()
        .with_group_id(id())
        .with_generation_id_or_member_epoch(generation)
        .with_member_id(text(member))
        .with_topics(vec![wanted])
}

fn commit(cluster: &Cluster, member: &str, generation: i32, offset: i64) -> i16 {
    let request = commit_request(member, generation, offset);
    let code =
        |answer: &jackdaw_test_support::messages::OffsetCommitResponse| answer.topics[0].partitions[0].error_code;
    code(&call(cluster, 7, &request, code))
}

fn fetch() -> OffsetFetchRequest {
    OffsetFetchRequest::default().with_group_id(id()).with_topics(None)
}

fn committed(cluster: &Cluster) -> i64 {
    let answer = call(cluster, 5, &fetch(), |answer| answer.error_code);
    answer.topics[0].partitions[0].committed_offset
}

fn beat(cluster: &Cluster, member: &str, generation: i32) -> i16 {
    let request =
        HeartbeatRequest::default().with_group_id(id()).with_member_id(text(member)).with_generation_id(generation);
    call(cluster, 3, &request, |answer| answer.error_code).error_code
}

/// The next coordinator reads what the last one has written: who is a member, which generation it is, what was committed.
#[test]
fn a_group_goes_on_in_its_generation_with_all_its_offsets_when_its_coordinator_dies() {
    let mut cluster = ClusterOptions::nodes(3).start();
    cluster.create_topic("read", 1, 3, &[]);
    let (code, member, _) = join(&cluster, "");
    assert_eq!(code, 79, "MEMBER_ID_REQUIRED");
    let (code, member, generation) = join(&cluster, &member);
    assert_eq!(code, 0);
    let assignment =
        SyncGroupRequestAssignment::default().with_member_id(text(&member)).with_assignment(vec![7; 9].into());
    let request = SyncGroupRequest::default()
        .with_group_id(id())
        .with_generation_id(generation)
        .with_member_id(text(&member))
        .with_assignments(vec![assignment]);
    assert_eq!(call(&cluster, 3, &request, |answer| answer.error_code).error_code, 0);
    for index in 0..3 {
        cluster.wait_isr("__consumer_offsets", index, &[1, 2, 3]);
    }
    let mut offset = 0;
    // Each in turn: the second coordinator has loaded what the first had written, and written more.
    for _ in 0..3 {
        for _ in 0..5 {
            offset += 1;
            assert_eq!(commit(&cluster, &member, generation, offset), 0);
        }
        let coordinator = find(&cluster).unwrap();
        cluster.kill(coordinator);
        cluster.wait_for("another coordinator", |cluster| find(cluster).filter(|now| *now != coordinator));
        assert_eq!(beat(&cluster, &member, generation), 0, "its generation is what it was");
        assert_eq!(committed(&cluster), offset);
        offset += 1;
        assert_eq!(commit(&cluster, &member, generation, offset), 0);
        cluster.start_node(coordinator);
        for index in 0..3 {
            cluster.wait_isr("__consumer_offsets", index, &[1, 2, 3]);
        }
    }
    assert_eq!(committed(&cluster), offset);
}

#[test]
fn a_consumer_group_keeps_its_epochs_and_a_pending_revocation_through_a_failover() {
    let mut cluster = ClusterOptions::nodes(3).start();
    cluster.create_topic("read", 2, 3, &[]);
    // Returns the epoch and the number of assigned partitions. A heartbeat that `confirms` owns nothing.
    let beat = |cluster: &Cluster, member: &str, epoch: i32, confirms: bool| {
        let request = ConsumerGroupHeartbeatRequest::default()
            .with_group_id(id())
            .with_member_id(text(member))
            .with_member_epoch(epoch)
            .with_rebalance_timeout_ms(60_000)
            .with_subscribed_topic_names(Some(vec![topic("read")]))
            .with_topic_partitions(confirms.then(Vec::new));
        let response = call(cluster, 1, &request, |response| response.error_code);
        assert_eq!(response.error_code, 0, "{response:?}");
        let topics = response.assignment.into_iter().flat_map(|assignment| assignment.topic_partitions);
        (response.member_epoch, topics.map(|topic| topic.partitions.len()).sum::<usize>())
    };
    let (first, count) = beat(&cluster, "a", 0, true);
    assert_eq!(count, 2);
    for index in 0..3 {
        cluster.wait_isr("__consumer_offsets", index, &[1, 2, 3]);
    }
    let (second, count) = beat(&cluster, "b", 0, true);
    assert_eq!((second, count), (first + 1, 0));
    assert_eq!(beat(&cluster, "a", first, false), (first, 1));

    let coordinator = find(&cluster).unwrap();
    cluster.kill(coordinator);
    cluster.wait_for("another coordinator", |cluster| find(cluster).filter(|now| *now != coordinator));
    assert_eq!(beat(&cluster, "b", second, true), (second, 0), "a has not confirmed its revocation");
    assert_eq!(beat(&cluster, "a", first, true), (second, 1));
    assert_eq!(beat(&cluster, "b", second, true), (second, 1));
}

/// Found by `jackdaw chaos`: a consumer that started just then read again what it had committed as read.
#[test]
fn a_coordinator_that_was_frozen_tells_no_offsets_that_were_overtaken_meanwhile() {
    let cluster = ClusterOptions::nodes(3)
        .set("broker.session.timeout.ms", 2000)
        .set("broker.heartbeat.interval.ms", 500)
        .start();
    cluster.create_topic("read", 1, 3, &[]);
    assert_eq!(commit(&cluster, "", -1, 1), 0);
    for index in 0..3 {
        cluster.wait_isr("__consumer_offsets", index, &[1, 2, 3]);
    }
    let frozen = find(&cluster).unwrap();
    cluster.pause(frozen);
    cluster.wait_for("another coordinator", |cluster| find(cluster).filter(|now| *now != frozen));
    assert_eq!(commit(&cluster, "", -1, 2), 0);
    cluster.resume(frozen);
    cluster.wait_for("the woken node to know that it coordinates no more", |cluster| {
        let answer = cluster.ask(frozen, 5, &fetch())?;
        let told = answer.topics.first().map(|topic| topic.partitions[0].committed_offset);
        assert!(matches!((answer.error_code, told), (0, Some(2)) | (14..=16, None)), "{answer:?}");
        let found = cluster.ask(frozen, 3, &FindCoordinatorRequest::default().with_key(text(GROUP)))?;
        (found.error_code == 0 && found.node_id.0 != frozen).then_some(())
    });
    assert_eq!(committed(&cluster), 2);
}

/// librdkafka leaves a partition unread after other codes than "load in progress", and Java's poll() throws.
#[test]
fn every_coordinator_tells_committed_offsets_at_once_whoever_is_the_controller() {
    let cluster = ClusterOptions::nodes(3).set("max.incremental.fetch.session.cache.slots", 0).start();
    cluster.create_topic("read", 1, 3, &[]);
    assert_eq!(commit(&cluster, "", -1, 1), 0);
    let mut coordinators = std::collections::BTreeSet::new();
    for group in (0..).map(|at| format!("group-{at}")) {
        let find = FindCoordinatorRequest::default().with_key(text(&group));
        let at = cluster.wait_for("its coordinator", |cluster| {
            cluster.ask_any(3, &find).filter(|found| found.error_code == 0).map(|found| found.node_id.0)
        });
        let answer = cluster.wait_for("an answer", |cluster| {
            cluster.ask(at, 5, &OffsetFetchRequest::default().with_group_id(GroupId(text(&group))).with_topics(None))
        });
        assert_eq!(answer.error_code, 0, "node {at}, while node {} is the controller", cluster.controller());
        coordinators.insert(at);
        if coordinators.len() == 3 {
            break;
        }
    }
}

#[test]
fn a_stable_group_goes_on_below_the_minimum_of_replicas_and_only_commits_fail() {
    let mut cluster = ClusterOptions::nodes(3).set("min.insync.replicas", 3).start();
    cluster.create_topic("read", 1, 3, &[]);
    let (_, member, _) = join(&cluster, "");
    let (code, member, generation) = join(&cluster, &member);
    assert_eq!(code, 0);
    let assignment =
        SyncGroupRequestAssignment::default().with_member_id(text(&member)).with_assignment(vec![7; 9].into());
    let request =
        SyncGroupRequest::default().with_group_id(id()).with_generation_id(generation).with_member_id(text(&member));
    let leads = request.clone().with_assignments(vec![assignment]);
    assert_eq!(call(&cluster, 3, &leads, |answer| answer.error_code).error_code, 0);
    assert_eq!(commit(&cluster, &member, generation, 7), 0);
    let coordinator = find(&cluster).unwrap();
    let others: Vec<i32> = [1, 2, 3].into_iter().filter(|node| *node != coordinator).collect();
    let controller = cluster.controller();
    let victim = others.iter().copied().find(|node| *node != controller).unwrap();
    cluster.kill(victim);
    // Until it knows, it appends the commit, and LeaveGroup waits for that record.
    cluster.wait_for("the coordinator to know the smaller ISRs", |cluster| {
        let partitions = cluster.metadata_of(coordinator, Some("__consumer_offsets"))?.topics.pop()?.partitions;
        partitions.iter().all(|partition| partition.isr_nodes.len() == 2).then_some(())
    });
    let commit = OffsetCommitRequest::default()
        .with_group_id(id())
        .with_generation_id_or_member_epoch(generation)
        .with_member_id(text(&member))
        .with_topics(vec![
            OffsetCommitRequestTopic::default()
                .with_name(topic("read"))
                .with_partitions(vec![OffsetCommitRequestPartition::default().with_committed_offset(8)]),
        ]);
    cluster.wait_for("a refused commit", |cluster| {
        let answer = cluster.ask(coordinator, 7, &commit)?;
        (answer.topics[0].partitions[0].error_code != 0).then_some(())
    });
    let beat =
        HeartbeatRequest::default().with_group_id(id()).with_member_id(text(&member)).with_generation_id(generation);
    assert_eq!(cluster.ask(coordinator, 3, &beat).unwrap().error_code, 0);
    let again = cluster.ask(coordinator, 3, &request).unwrap();
    assert_eq!((again.error_code, &*again.assignment), (0, &[7; 9][..]));
    let told = cluster.ask(coordinator, 5, &fetch()).unwrap();
    assert_eq!((told.error_code, told.topics[0].partitions[0].committed_offset), (0, 7));
    let described = cluster.ask(coordinator, 5, &DescribeGroupsRequest::default().with_groups(vec![id()])).unwrap();
    assert_eq!((described.groups[0].error_code, &*described.groups[0].group_state), (0, "Stable"));
    let stranger = LeaveGroupRequest::default().with_group_id(id()).with_member_id(text("nobody"));
    assert_eq!(cluster.ask(coordinator, 2, &stranger).unwrap().error_code, 25, "UNKNOWN_MEMBER_ID: it was looked at");
}

/// Apache Kafka answers from what is committed, too.
#[test]
fn a_commit_that_waits_for_replicas_hides_nothing_that_was_committed_before_it() {
    let cluster = ClusterOptions::nodes(3)
        .set("min.insync.replicas", 3)
        .set("broker.session.timeout.ms", 2000)
        .set("broker.heartbeat.interval.ms", 500)
        .set("offsets.commit.timeout.ms", 1000)
        .start();
    cluster.create_topic("read", 1, 3, &[]);
    assert_eq!(commit(&cluster, "", -1, 7), 0);
    let (coordinator, controller) = (find(&cluster).unwrap(), cluster.controller());
    let frozen = cluster.ids().into_iter().find(|id| ![coordinator, controller].contains(id)).unwrap();
    cluster.pause(frozen);
    // Written while the frozen replica still counts as one in sync.
    let answer = cluster.ask(coordinator, 7, &commit_request("", -1, 8)).unwrap();
    assert_ne!(answer.topics[0].partitions[0].error_code, 0);
    let told = cluster.wait_for("what is committed", |cluster| {
        cluster.ask(coordinator, 5, &fetch()).filter(|answer| answer.error_code == 0)
    });
    assert_eq!(told.topics[0].partitions[0].committed_offset, 7);
    let described = cluster.ask(coordinator, 5, &DescribeGroupsRequest::default().with_groups(vec![id()])).unwrap();
    assert_eq!((described.groups[0].error_code, &*described.groups[0].group_state), (0, "Empty"));
    cluster.resume(frozen);
    // It was written, and counts as soon as all have it.
    cluster.wait_for("the later commit", |cluster| (committed(cluster) == 8).then_some(()));
}

/// Commits an offset of `name` whose retention has passed at once.
fn commit_overdue(cluster: &Cluster, name: &str, offset: i64) {
    let mut request = commit_request("", -1, offset).with_retention_time_ms(0);
    request.topics[0].name = topic(name);
    let response = call(cluster, 4, &request, |response| response.topics[0].partitions[0].error_code);
    assert_eq!(response.topics[0].partitions[0].error_code, 0);
}

fn has_offset(cluster: &Cluster, name: &str) -> bool {
    let response = call(cluster, 5, &fetch(), |response| response.error_code);
    response.topics.iter().any(|it| it.name == topic(name))
}

/// Returns after a check for expired offsets that began later than this call.
fn await_expiry_check(cluster: &Cluster) {
    for _ in 0..2 {
        commit_overdue(cluster, "empty", 0);
        cluster.wait_for("the offset without unread records to expire", |it| (!has_offset(it, "empty")).then_some(()));
    }
}

#[test]
fn an_old_offset_is_kept_while_another_broker_has_its_record_or_is_down() {
    let mut cluster = ClusterOptions::nodes(3).set("offsets.retention.check.interval.ms", 50).start();
    let coordinator = cluster.wait_for("a coordinator", find);
    let leader = cluster.ids().into_iter().find(|id| *id != coordinator).unwrap();
    cluster.create_topic_on("empty", &[coordinator], &[]);
    cluster.create_topic_on("read", &[leader], &[]);
    requests::produce(&mut cluster.client(leader), "read", 0, &Batch::of(["unread"]));
    commit_overdue(&cluster, "read", 0);
    await_expiry_check(&cluster);
    assert!(has_offset(&cluster, "read"));

    cluster.stop(leader);
    await_expiry_check(&cluster);
    commit_overdue(&cluster, "read", 1);
    await_expiry_check(&cluster);
    assert!(has_offset(&cluster, "read"), "the log's offsets are unknown");

    cluster.start_node(leader);
    cluster.wait_for("the offset at the log end to expire", |it| (!has_offset(it, "read")).then_some(()));
}
