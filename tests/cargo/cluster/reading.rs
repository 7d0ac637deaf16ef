//! Consumers that read from a replica near them (KIP-392).

use jackdaw_test_support::messages::describe_producers_request::TopicRequest;
use jackdaw_test_support::messages::fetch_response::PartitionData;
use jackdaw_test_support::messages::{DescribeProducersRequest, FetchRequest};
use jackdaw_test_support::requests::{self, text};
use jackdaw_test_support::{Cluster, ClusterOptions, batch};

use crate::{Producer, another, expected, texts};

const NOT_LEADER_OR_FOLLOWER: i16 = 6;
const OFFSET_NOT_AVAILABLE: i16 = 78;

fn fetch(cluster: &Cluster, asked: i32, rack: &str, offset: i64) -> Option<PartitionData> {
    let request: FetchRequest = requests::fetch_request("near", 0, offset, 200, 1).with_rack_id(text(rack));
    cluster.ask(asked, requests::FETCH, &request)?.responses.pop()?.partitions.pop()
}

#[test]
fn a_consumer_is_sent_to_the_replica_of_its_rack_and_reads_there_what_is_committed() {
    let mut cluster = ClusterOptions::nodes(3)
        .set("replica.selector.class", "org.apache.kafka.common.replica.RackAwareReplicaSelector")
        .set_of(1, "broker.rack", "rack-1")
        .set_of(2, "broker.rack", "rack-2")
        .set_of(3, "broker.rack", "rack-3")
        .start();
    cluster.create_topic("near", 1, 3, &[]);
    let producer = Producer::new(&cluster);
    cluster.produce("near", 0, &producer.batch(0, 10));
    let leader = cluster.leader("near", 0);
    let near = another(&cluster, leader);
    let rack = format!("rack-{near}");
    cluster.wait_for("the leader to name the replica of that rack", |cluster| {
        let answer = fetch(cluster, leader, &rack, 0)?;
        assert_eq!(answer.error_code, 0);
        let is_sent_on = answer.preferred_read_replica.0 == near;
        assert!(!is_sent_on || answer.records.is_none_or(|records| records.is_empty()), "either, not both");
        is_sent_on.then_some(())
    });
    // There, all of it can be read as soon as the replica knows that it is committed.
    let read = cluster.wait_for("the records at the replica", |cluster| {
        let answer = fetch(cluster, near, &rack, 0)?;
        assert_eq!((answer.error_code, answer.preferred_read_replica.0), (0, -1));
        let records = batch::read(answer.records.unwrap_or_default());
        (records.len() == 10).then_some(records)
    });
    assert_eq!(texts(&read), expected(10));
    // One that has read further elsewhere waits for it, and does not begin again.
    assert_eq!(fetch(&cluster, near, &rack, 11).unwrap().error_code, OFFSET_NOT_AVAILABLE);
    // At the leader, by who is in no rack, in its own, or in one where nobody is.
    for rack in ["", &format!("rack-{leader}"), "rack-9"] {
        let answer = fetch(&cluster, leader, rack, 0).unwrap();
        assert_eq!((answer.error_code, answer.preferred_read_replica.0), (0, -1), "{rack}");
        assert_eq!(texts(&batch::read(answer.records.unwrap())), expected(10));
    }
    // Gone, it is named no more.
    cluster.kill(near);
    cluster.wait_for("the leader to answer itself", |cluster| {
        let answer = fetch(cluster, leader, &rack, 0)?;
        (answer.preferred_read_replica.0 == -1).then_some(())
    });
}

#[test]
fn a_follower_outside_the_isr_serves_tools_but_no_consumer() {
    let mut cluster = ClusterOptions::nodes(3).set("replica.recovery.max.bytes.per.second", 1024).start();
    cluster.create_topic_on("near", &[1, 2, 3], &[]);
    assert!(cluster.stop(3).success());
    for _ in 0..20 {
        cluster.produce("near", 0, &batch::Batch::of([vec![b'x'; 1_000_000]]));
    }
    cluster.start_node(3);
    let of_tool = requests::fetch_request("near", 0, 0, 200, 1).with_replica_id((-2).into());
    cluster.wait_for("the first copied record", |cluster| {
        let data = cluster.ask(3, 12, &of_tool)?.responses.pop()?.partitions.pop()?;
        data.records.filter(|it| !it.is_empty())
    });
    assert_eq!(fetch(&cluster, 3, "", 0).unwrap().error_code, NOT_LEADER_OR_FOLLOWER);
}

#[test]
fn an_isolated_follower_serves_its_records_and_then_sends_the_consumer_elsewhere() {
    let cluster = Cluster::start(3);
    let follower = another(&cluster, cluster.controller());
    let others: Vec<i32> = cluster.ids().into_iter().filter(|id| *id != follower).collect();
    cluster.create_topic_on("near", &[others[0], others[1], follower], &[]);
    cluster.produce("near", 0, &batch::Batch::of(["only"]));
    let has_record = |cluster: &Cluster| fetch(cluster, follower, "", 0)?.records.filter(|it| !it.is_empty());
    cluster.wait_for("the record at the follower", has_record);
    others.iter().for_each(|id| cluster.pause(*id));
    cluster.wait_for("an error at the end of the log", |cluster| {
        fetch(cluster, follower, "", 1).filter(|it| it.error_code == NOT_LEADER_OR_FOLLOWER)
    });
    assert!(has_record(&cluster).is_some());
    others.iter().for_each(|id| cluster.resume(*id));
}

#[test]
fn follower_reports_its_producers_and_its_log_end_to_tools() {
    let cluster = Cluster::start(2);
    cluster.create_topic("orders", 1, 2, &[("min.insync.replicas", "2")]);
    cluster.produce("orders", 0, &Producer::new(&cluster).batch(0, 3));
    let mut follower = cluster.client(another(&cluster, cluster.leader("orders", 0)));
    let topic = TopicRequest::default().with_name(requests::topic("orders")).with_partition_indexes(vec![0]);
    let described = follower.call(0, &DescribeProducersRequest::default().with_topics(vec![topic]));
    assert_eq!(described.topics[0].partitions[0].active_producers[0].last_sequence, 2);
    let (consumer, debugging, not_leader) = (-1, -2, 6);
    for (replica, expected) in [(consumer, (not_leader, -1)), (debugging, (0, 3))] {
        let request = requests::list_offsets_request("orders", 0, -1).with_replica_id(replica.into());
        let listed = follower.call(7, &request).topics.remove(0).partitions.remove(0);
        assert_eq!((listed.error_code, listed.offset), expected);
    }
}
