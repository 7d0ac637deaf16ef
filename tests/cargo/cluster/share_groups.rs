//! Share groups whose group coordinator and share coordinators fail.

use jackdaw_protocol::messages::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup;
use jackdaw_protocol::messages::{
    DeleteGroupsRequest, DescribeShareGroupOffsetsRequest, FindCoordinatorRequest, GroupId,
};
use jackdaw_test_support::batch::{Batch, now_ms};
use jackdaw_test_support::requests::{list_offsets_request, text};
use jackdaw_test_support::share_group::{alter_offsets, assigned, heartbeat};
use jackdaw_test_support::wire::Request;
use jackdaw_test_support::{Cluster, ClusterOptions, DATA_LOSS};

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

    let expected = [(11, 9), (12, 8), (13, 7), (14, 6), (15, 5), (-1, -1)];
    for _ in 0..2 {
        let failed = cluster.wait_for("the group coordinator", coordinator);
        cluster.kill(failed);
        let request = heartbeat(GROUP, "a", joined.member_epoch, &[TOPIC]);
        let response = call(&cluster, 1, &request, |response| !(14..=16).contains(&response.error_code));
        assert_eq!((response.error_code, response.member_epoch, assigned(&response)), (0, joined.member_epoch, 6));
        assert_eq!(offsets(&cluster), expected, "{DATA_LOSS}");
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
