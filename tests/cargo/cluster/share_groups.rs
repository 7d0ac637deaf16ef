//! Share groups whose group coordinator and share coordinators fail.

use std::process::Command;

use jackdaw_protocol::messages::delete_share_group_offsets_request::DeleteShareGroupOffsetsRequestTopic;
use jackdaw_protocol::messages::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup;
use jackdaw_protocol::messages::{
    DeleteGroupsRequest, DeleteShareGroupOffsetsRequest, DescribeShareGroupOffsetsRequest, FindCoordinatorRequest,
    GroupId,
};
use jackdaw_test_support::batch::{Batch, now_ms};
use jackdaw_test_support::requests::{list_offsets_request, text};
use jackdaw_test_support::share_group::{alter_offsets, assigned, heartbeat};
use jackdaw_test_support::wire::Request;
use jackdaw_test_support::{Cluster, ClusterOptions, broker, commands};

const GROUP: &str = "workers";
const TOPIC: &str = "jobs";
const PARTITIONS: i32 = 6;

fn coordinator(cluster: &Cluster) -> Option<i32> {
    let found = cluster.ask_any(3, &FindCoordinatorRequest::default().with_key(text(GROUP)))?;
    (found.error_code == 0).then_some(found.node_id.0)
}

/// Repeats a request to the group coordinator until its response `is_final`.
fn call<R: Request>(
    cluster: &Cluster,
    version: i16,
    request: &R,
    is_final: impl Fn(&R::Response) -> bool,
) -> R::Response {
    cluster.wait_for("the group coordinator's response", |cluster| {
        cluster.ask(coordinator(cluster)?, version, request).filter(&is_final)
    })
}

/// The start offset and the lag of each partition, once every leader and share coordinator responds.
fn offsets(cluster: &Cluster) -> Vec<(i64, i64)> {
    let group = DescribeShareGroupOffsetsRequestGroup::default().with_group_id(GroupId(text(GROUP))).with_topics(None);
    let request = DescribeShareGroupOffsetsRequest::default().with_groups(vec![group]);
    let response = call(cluster, 1, &request, |response| {
        let mut partitions = response.groups[0].topics.iter().flat_map(|topic| &topic.partitions);
        response.groups[0].error_code == 0
            && partitions.all(|it| it.error_code == 0 && (it.lag >= 0 || it.start_offset < 0))
    });
    let partitions = response.groups[0].topics.iter().flat_map(|topic| &topic.partitions);
    partitions.map(|partition| (partition.start_offset, partition.lag)).collect()
}

#[test]
fn a_share_group_keeps_its_members_and_its_state_through_failovers() {
    let mut cluster = ClusterOptions::nodes(3)
        .set("share.coordinator.state.topic.num.partitions", 3)
        .set("share.coordinator.state.topic.replication.factor", 3)
        .set("share.coordinator.state.topic.min.isr", 2)
        .set("log.retention.check.interval.ms", 200)
        .set("log.retention.arrival.time.enable", false)
        .start();
    let configs = [("retention.ms", "3600000"), ("internal.segment.bytes", "300"), ("retention.hold.groups", GROUP)];
    cluster.create_topic(TOPIC, PARTITIONS, 3, &configs);
    for (partition, hours) in (0..PARTITIONS).flat_map(|partition| [(partition, 2), (partition, 0)]) {
        cluster.produce(TOPIC, partition, &Batch::of(["job"; 10]).timestamp(now_ms() - hours * 3_600_000));
    }
    call(&cluster, 0, &alter_offsets(GROUP, TOPIC, &[11, 12, 13, 14, 15]), |response| {
        response.error_code == 0 && response.responses[0].partitions.iter().all(|it| it.error_code == 0)
    });
    // Each leader learns the start offset, whichever broker coordinates the group.
    for partition in 0..5 {
        cluster.wait_for("retention of the consumed segment", |cluster| {
            let response =
                cluster.ask(cluster.leader(TOPIC, partition), 7, &list_offsets_request(TOPIC, partition, -2))?;
            (response.topics[0].partitions[0].offset == 10).then_some(())
        });
    }
    let joined = call(&cluster, 1, &heartbeat(GROUP, "a", 0, &[TOPIC]), |response| assigned(response) == 6);

    let expected = [(11, 9), (12, 8), (13, 7), (14, 6), (15, 5), (0, 20)];
    for _ in 0..2 {
        let failed = cluster.wait_for("the group coordinator", coordinator);
        cluster.kill(failed);
        let request = heartbeat(GROUP, "a", joined.member_epoch, &[TOPIC]);
        let response = call(&cluster, 1, &request, |response| !(14..=16).contains(&response.error_code));
        assert_eq!((response.error_code, response.member_epoch, assigned(&response)), (0, joined.member_epoch, 6));
        assert_eq!(offsets(&cluster), expected);
        cluster.start_node(failed);
        for (topic, count) in [("__share_group_state", 3), ("__consumer_offsets", 3), (TOPIC, PARTITIONS)] {
            (0..count).for_each(|partition| cluster.wait_isr(topic, partition, &cluster.ids()));
        }
    }

    call(&cluster, 1, &heartbeat(GROUP, "a", -1, &[]), |response| response.error_code == 0);
    let delete = DeleteGroupsRequest::default().with_groups_names(vec![GroupId(text(GROUP))]);
    call(&cluster, 2, &delete, |response| response.results[0].error_code == 0);
    call(&cluster, 1, &heartbeat(GROUP, "b", 0, &[TOPIC]), |response| assigned(response) == 6);
    assert_eq!(offsets(&cluster), [(-1, -1); 6]);
}

#[test]
fn a_reset_is_lost_only_in_an_unclean_election_that_a_command_has_announced() {
    const STATE: &str = "__share_group_state";
    let mut cluster = ClusterOptions::nodes(1)
        .and_brokers(2)
        .set("share.coordinator.state.topic.num.partitions", 1)
        .set("share.coordinator.state.topic.replication.factor", 2)
        .set("share.coordinator.state.topic.min.isr", 1)
        .set("offsets.topic.replication.factor", 3)
        .set("min.insync.replicas", 1)
        .set("unclean.leader.election.enable", true)
        .set("unclean.leader.election.wait.ms", 0)
        .start();
    cluster.start_node(2);
    cluster.start_node(3);
    cluster.create_topic(TOPIC, 1, 3, &[]);
    cluster.create_topic("witness", 1, 3, &[]);
    cluster.produce(TOPIC, 0, &Batch::of(["job"; 10]));
    let reset = |cluster: &Cluster, offset: i64| {
        call(cluster, 0, &alter_offsets(GROUP, TOPIC, &[offset]), |response| {
            response.error_code == 0 && response.responses[0].partitions[0].error_code == 0
        });
    };
    reset(&cluster, 10);
    for topic in [STATE, "witness"] {
        cluster.jackdaw(&["topic", "reassign", topic, "--replicas", "2,3", "--yes"]);
        cluster.wait_isr(topic, 0, &[2, 3]);
    }
    cluster.stop(3);
    cluster.wait_isr(STATE, 0, &[2]);
    reset(&cluster, 4);
    cluster.kill(2);
    cluster.start_node(3);
    cluster.wait_leader("witness", 0, |id| id == 3);
    let leader = cluster.wait_for("the metadata", |cluster| cluster.partition(STATE, 0)).leader_id.0;
    assert_eq!(leader, -1, "the group was reset to 4, and is at {:?}", offsets(&cluster));

    for flag in ["--dry-run", "--yes"] {
        let mut elect = Command::new(broker::binary());
        elect.args(["topic", "elect", "--unclean", "--json", flag, "-b", &cluster.address(1).to_string()]);
        let warnings = commands::run(&mut elect, "").expect(0).err;
        assert!(warnings.contains("share groups may skip records"), "{warnings}");
    }
    assert_eq!(offsets(&cluster), [(10, 0)]);
    reset(&cluster, 4);
    assert_eq!(offsets(&cluster), [(4, 6)]);
}

#[test]
fn a_deletion_of_offsets_reports_rejected_topics_without_a_share_coordinator() {
    let cluster = ClusterOptions::nodes(3).set("share.coordinator.state.topic.replication.factor", 4).start();
    cluster.create_topic(TOPIC, 1, 3, &[]);
    let missing = DeleteShareGroupOffsetsRequestTopic::default().with_topic_name(text("missing").into());
    let request =
        DeleteShareGroupOffsetsRequest::default().with_group_id(GroupId(text(GROUP))).with_topics(vec![missing]);
    call(&cluster, 1, &heartbeat(GROUP, "a", 0, &[TOPIC]), |response| response.error_code == 0);
    assert_eq!(call(&cluster, 0, &request, |_| true).error_code, 68, "NON_EMPTY_GROUP");
    call(&cluster, 1, &heartbeat(GROUP, "a", -1, &[]), |response| response.error_code == 0);
    let response = call(&cluster, 0, &request, |_| true);
    assert_eq!(response.error_code, 0, "{response:?}");
    assert_eq!(response.responses[0].error_code, 3, "UNKNOWN_TOPIC_OR_PARTITION");
}
