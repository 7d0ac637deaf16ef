//! What ApiVersions 5, ListOffsets 11, WriteTxnMarkers 2, DescribeLogDirs 5 and DeleteGroups 3 add.

use jackdaw_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use jackdaw_protocol::messages::write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};
use jackdaw_protocol::messages::*;
use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::producer::{Producer, Protocol};
use jackdaw_test_support::requests::{self, text, topic};
use jackdaw_test_support::{Broker, transactions};

use crate::{client, unique, with_group, with_topic};

#[test]
fn api_versions_rejects_a_client_that_expects_another_cluster_or_node() {
    let mut client = client();
    let metadata = client.call(12, &MetadataRequest::default());
    let (cluster, node) = (metadata.cluster_id.unwrap(), metadata.brokers[0].node_id.0);
    let (invalid, rebootstrap) = (ResponseError::InvalidRequest.code(), ResponseError::RebootstrapRequired.code());
    for (cluster, node, expected) in [
        (None, -1, 0),
        (Some(cluster.as_str()), node, 0),
        (Some(cluster.as_str()), node + 1, rebootstrap),
        (Some("another"), node, rebootstrap),
        (Some(cluster.as_str()), -1, invalid),
        (None, node, invalid),
    ] {
        let request = ApiVersionsRequest::default().with_cluster_id(cluster.map(text)).with_node_id(node);
        let request = request.with_client_software_name(text("test")).with_client_software_version(text("1"));
        let response = client.call(5, &request);
        assert_eq!(
            (response.error_code, response.api_keys.is_empty()),
            (expected, expected != 0),
            "{cluster:?} {node}"
        );
    }
}

#[test]
fn no_offset_is_pending_upload() {
    let (mut client, name) = with_topic("pending-upload");
    requests::produce(&mut client, &name, 0, &Batch::of(["a"]));
    let partitions = vec![ListOffsetsPartition::default().with_timestamp(-6)];
    let topics = vec![ListOffsetsTopic::default().with_name(topic(&name)).with_partitions(partitions)];
    let request = ListOffsetsRequest::default().with_replica_id(BrokerId(-1)).with_topics(topics);
    let found = client.call(11, &request).topics.remove(0).partitions.remove(0);
    assert_eq!((found.error_code, found.offset, found.timestamp, found.leader_epoch), (0, -1, -1, -1));
}

#[test]
fn a_marker_of_transaction_version_2_must_raise_the_epoch() {
    let (mut client, name) = with_topic("marker-epoch");
    let mut producer = Producer::begin(&mut client, &unique("marker-epoch"), Protocol::New, 60_000);
    assert_eq!(producer.write(&mut client, &name, "a"), 0);
    let (id, epoch) = producer.identity;
    let mut commit = |epoch| {
        let topics = vec![WritableTxnMarkerTopic::default().with_name(topic(&name)).with_partition_indexes(vec![0])];
        let marker = WritableTxnMarker::default().with_producer_id(id.into()).with_producer_epoch(epoch);
        let marker = marker.with_transaction_result(true).with_transaction_version(2).with_topics(topics);
        let response = client.call(2, &WriteTxnMarkersRequest::default().with_markers(vec![marker]));
        let stable = transactions::fetch(&mut client, 12, &name, transactions::COMMITTED, 0, 1024).last_stable_offset;
        (response.markers[0].topics[0].partitions[0].error_code, stable)
    };
    assert_eq!(
        commit(epoch),
        (ResponseError::InvalidProducerEpoch.code(), 0),
        "a late marker of the previous transaction"
    );
    assert_eq!(commit(epoch + 1), (0, 2));
    assert_eq!(commit(epoch + 1).0, 0, "a retry");
}

#[test]
fn describe_log_dirs_reports_a_cordoned_directory() {
    let broker = Broker::start();
    let mut client = broker.client();
    let request = DescribeLogDirsRequest::default();
    assert!(!client.call(5, &request).results[0].is_cordoned);
    let (broker_resource, set) = (4, 0);
    let cordon = requests::alter_request(broker_resource, "1", "cordoned.log.dirs", set, Some("*"));
    assert_eq!(requests::alter(&mut client, &cordon).0, 0);
    assert!(client.call(5, &request).results[0].is_cordoned);
    assert_eq!(client.call(4, &request).results[0].error_code, 0);
}

#[test]
fn delete_groups_has_a_message_only_if_the_code_does_not_state_the_cause() {
    let delete = |group: &str| DeleteGroupsRequest::default().with_groups_names(vec![text(group).into()]);
    let (mut client, group) = with_group("never-created");
    let missing = client.call(3, &delete(&group)).results.remove(0);
    assert_eq!((missing.error_code, missing.error_message), (ResponseError::GroupIdNotFound.code(), None));
    // A new broker has no offsets topic, and so no coordinator.
    let broker = Broker::start();
    let failed = broker.client().call(3, &delete(&group)).results.remove(0);
    assert!(failed.error_code != 0 && failed.error_message.is_some(), "{failed:?}");
}
