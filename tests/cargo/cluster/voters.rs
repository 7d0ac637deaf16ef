//! The requests that change the controllers of a cluster, as Kafka's tools send them.

use jackdaw_protocol::messages::add_raft_voter_request::Listener;
use jackdaw_protocol::messages::describe_quorum_request::{PartitionData, TopicData};
use jackdaw_protocol::messages::{
    AddRaftVoterRequest, DescribeQuorumRequest, ResponseError, UnregisterControllerRequest,
};
use jackdaw_test_support::requests::{text, topic};
use jackdaw_test_support::{Cluster, ClusterOptions};

pub(crate) fn describe_quorum() -> DescribeQuorumRequest {
    let metadata = TopicData::default().with_topic_name(topic("__cluster_metadata"));
    DescribeQuorumRequest::default().with_topics(vec![metadata.with_partitions(vec![PartitionData::default()])])
}

fn voters(cluster: &Cluster) -> Option<usize> {
    Some(cluster.ask_any(2, &describe_quorum())?.topics.first()?.partitions.first()?.current_voters.len())
}

#[test]
fn an_observer_has_caught_up_from_the_heartbeat_that_unfences_it() {
    // No later heartbeat arrives during the test. An earlier one may precede the observer's own registration record.
    let options = ClusterOptions::nodes(1).and_brokers(1);
    let mut cluster =
        options.set("broker.heartbeat.interval.ms", 600_000).set("broker.session.timeout.ms", 1_800_000).start();
    cluster.launch(2);
    cluster.wait_for("an observer that has caught up", |cluster| {
        let observer = cluster.ask(1, 2, &describe_quorum())?.topics.pop()?.partitions.pop()?.observers.pop()?;
        (observer.last_caught_up_timestamp != -1).then_some(())
    });
}

#[test]
fn a_removed_voter_is_unregistered_and_added_again_without_waiting_for_the_commit() {
    let cluster = Cluster::start(3);
    let controller = cluster.controller();
    let node = cluster.ids().into_iter().find(|id| *id != controller).unwrap();
    // Sent to a node that has to forward it.
    let unregister =
        |id| cluster.client(node).call(0, &UnregisterControllerRequest::default().with_controller_id(id)).error_code;
    assert_eq!(unregister(node), ResponseError::InvalidRequest.code(), "it is a voter");
    assert_eq!([-1, 77].map(unregister), [ResponseError::ControllerIdNotRegistered.code(); 2]);
    cluster.jackdaw(&["cluster", "remove-voter", &node.to_string(), "--yes"]);
    assert_eq!([node, node].map(unregister), [0, ResponseError::ControllerIdNotRegistered.code()]);
    assert_eq!(voters(&cluster), Some(2));

    let address = cluster.controller_address(node);
    let listener = Listener::default().with_name(text("CONTROLLER")).with_host(text(&address.ip().to_string()));
    let add = AddRaftVoterRequest::default()
        .with_cluster_id(None)
        .with_voter_id(node)
        .with_listeners(vec![listener.with_port(address.port())])
        .with_ack_when_committed(false);
    // It fails while the node is being made a learner.
    cluster
        .wait_for("the voter to be added", |cluster| (cluster.ask(controller, 1, &add)?.error_code == 0).then_some(()));
    cluster.wait_for("three voters", |cluster| (voters(cluster)? == 3).then_some(()));
    assert_eq!(unregister(node), ResponseError::InvalidRequest.code());
}
