//! What clients of Kafka 0.8 need from a cluster.

use jackdaw_test_support::Cluster;
use jackdaw_test_support::fields::{Field::*, call, encode};
use jackdaw_test_support::messages::MetadataRequest;

#[test]
fn any_broker_commits_and_fetches_version_0_offsets_and_lists_only_live_replicas() {
    let mut cluster = Cluster::start(3);
    cluster.create_topic("t", 1, 3, &[]);
    let ids = cluster.ids();
    for &id in &ids {
        cluster.wait_for("the topic on every broker", |cluster| {
            cluster.metadata_of(id, Some("t")).filter(|metadata| metadata.topics[0].error_code == 0)
        });
    }
    let partition = [I32(1), Text("t"), I32(1), I32(0)];
    let group = [&[Text("g")], &partition[..]].concat();
    let response = |fields: &[_]| encode(&[&partition[..], fields].concat());
    // The first request creates __consumer_offsets.
    assert_eq!(call(&mut cluster.client(ids[0]), 9, 0, &group), response(&[I64(-1), Text(""), I16(3)]));
    for &committer in &ids {
        let offset = [I64(committer.into()), Text("m")];
        assert_eq!(call(&mut cluster.client(committer), 8, 0, &[&group[..], &offset].concat()), response(&[I16(0)]));
        for &reader in &ids {
            assert_eq!(call(&mut cluster.client(reader), 9, 0, &group), response(&[offset[0], offset[1], I16(0)]));
        }
    }

    cluster.stop(ids[2]);
    let metadata = cluster.wait_for("two brokers", |cluster| {
        cluster.ask(ids[0], 0, &MetadataRequest::default()).filter(|metadata| metadata.brokers.len() == 2)
    });
    for partition in metadata.topics.iter().flat_map(|topic| &topic.partitions) {
        assert!(partition.replica_nodes.iter().chain(&partition.isr_nodes).all(|id| id.0 != ids[2]), "{partition:?}");
    }
}
