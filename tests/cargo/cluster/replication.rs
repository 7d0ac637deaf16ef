//! What an acknowledgement of all replicas means.

use std::time::Duration;

use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::messages::ApiVersionsRequest;
use jackdaw_test_support::scrape::{LISTENER, Scrape};
use jackdaw_test_support::{Client, Cluster, ClusterOptions, requests};

use crate::{Producer, expected, numbered, texts};

const OFFSET_OUT_OF_RANGE: i16 = 1;
const REQUEST_TIMED_OUT: i16 = 7;
const NOT_ENOUGH_REPLICAS: i16 = 19;

#[test]
fn below_the_minimum_of_replicas_in_sync_nothing_is_acknowledged_until_they_are_back() {
    let mut cluster = ClusterOptions::nodes(3)
        .set("broker.session.timeout.ms", 2000)
        .set("broker.heartbeat.interval.ms", 500)
        .start();
    cluster.create_topic("careful", 1, 3, &[("min.insync.replicas", "3")]);
    let producer = Producer::new(&cluster);
    cluster.produce("careful", 0, &producer.batch(0, 10));
    let leader = cluster.leader("careful", 0);
    let follower = crate::another(&cluster, leader);
    cluster.kill(follower);
    cluster.wait_for("the refusal of a write with too few replicas", |cluster| {
        let answer = cluster.try_produce("careful", 0, -1, &numbered(900, 1))?;
        (answer.error_code == NOT_ENOUGH_REPLICAS).then_some(())
    });
    cluster.start_node(follower);
    cluster.wait_isr("careful", 0, &[1, 2, 3]);
    cluster.produce("careful", 0, &producer.batch(10, 10));
    // A write that waited while the follower went may have been appended, and not acknowledged.
    let found: Vec<String> =
        texts(&cluster.read_all("careful", 0)).into_iter().filter(|text| text != "record 900").collect();
    assert_eq!(found, expected(20));
}

#[test]
fn large_records_are_acknowledged_without_waiting_for_the_end_of_a_long_poll() {
    let cluster = ClusterOptions::nodes(3)
        .set("replica.fetch.wait.max.ms", 600_000)
        .set("replica.socket.timeout.ms", 1_200_000)
        .set("replica.lag.time.max.ms", 1_200_000)
        .set("replica.stall.time.max.ms", 1_200_000)
        .start();
    cluster.create_topic("large", 1, 3, &[]);
    cluster.produce("large", 0, &numbered(0, 1));
    let mut leader = cluster.client(cluster.leader("large", 0));
    // The topic moves to a stream of its own meanwhile.
    for _ in 0..20 {
        let batch = Batch::of([vec![b'x'; 900_000]]);
        assert_eq!(requests::produce_bytes(&mut leader, "large", 0, batch.bytes()).error_code, 0);
    }
    assert_eq!(cluster.read_all("large", 0).len(), 21);
}

#[test]
fn the_leader_does_not_accept_a_batch_whose_predecessor_went_to_another_broker() {
    let cluster = Cluster::start(2);
    cluster.create_topic("ordered", 1, 2, &[]);
    cluster.produce("ordered", 0, &numbered(900, 1));
    let (producer, leader) = (Producer::new(&cluster), cluster.leader("ordered", 0));
    let send = |node, from| {
        requests::produce_bytes(&mut cluster.client(node), "ordered", 0, producer.batch(from, 1).bytes()).error_code
    };
    assert_ne!(send(crate::another(&cluster, leader), 0), 0);
    assert_eq!(send(leader, 1), NOT_ENOUGH_REPLICAS, "the first batch was overtaken");
    assert_eq!([send(leader, 0), send(leader, 1)], [0, 0]);
}

/// Apache Kafka 4.3.1, asked the same (librdkafka; three nodes, one frozen, broker.session.timeout.ms=2000): the write that waits
/// ends with REQUEST_TIMED_OUT, as the high watermark stays where it is below the minimum; the next one is refused with
/// NOT_ENOUGH_REPLICAS; neither is read before the frozen replica is back, and then the first one is.
#[test]
fn a_write_that_waits_when_replicas_go_below_the_minimum_is_not_acknowledged_and_not_read_until_they_are_back() {
    let cluster = ClusterOptions::nodes(3)
        .set("broker.session.timeout.ms", 2000)
        .set("broker.heartbeat.interval.ms", 500)
        .start();
    cluster.create_topic("waits", 1, 3, &[("min.insync.replicas", "3")]);
    let producer = Producer::new(&cluster);
    cluster.produce("waits", 0, &producer.batch(0, 10));
    let leader = cluster.leader("waits", 0);
    let frozen = crate::another(&cluster, leader);
    cluster.pause(frozen);
    // Appended while the frozen replica still counts as one in sync.
    let request = requests::produce_request("waits", 0, -1, producer.batch(10, 10).bytes()).with_timeout_ms(4000);
    let answer = cluster.client(leader).call(requests::PRODUCE, &request);
    let code = answer.responses[0].partition_responses[0].error_code;
    assert_eq!(code, REQUEST_TIMED_OUT);
    // Without the frozen one there are too few: nothing more is appended, and what was is not read.
    let isr: Vec<i32> = cluster.ids().into_iter().filter(|id| *id != frozen).collect();
    cluster.wait_for("the frozen replica to be out of sync", |cluster| {
        let topic = cluster.metadata_of(leader, Some("waits"))?.topics.pop()?;
        let mut now: Vec<i32> = topic.partitions.first()?.isr_nodes.iter().map(|node| node.0).collect();
        now.sort_unstable();
        (now == isr).then_some(())
    });
    let refused = requests::produce_bytes(&mut cluster.client(leader), "waits", 0, numbered(900, 1).bytes());
    assert_eq!(refused.error_code, NOT_ENOUGH_REPLICAS);
    assert_eq!(cluster.high_watermark(leader, "waits", 0), Some(10));
    let read = cluster.client(leader).call(requests::FETCH, &requests::fetch_request("waits", 0, 10, 100, 1));
    assert!(requests::fetched(&read).is_empty(), "what is not committed is not read");
    cluster.resume(frozen);
    cluster.wait_isr("waits", 0, &[1, 2, 3]);
    // Sent again, as a producer does: it is there once.
    cluster.produce("waits", 0, &producer.batch(10, 10));
    assert_eq!(texts(&cluster.read_all("waits", 0)), expected(20));
}

#[test]
fn an_emptied_replica_gets_everything_again() {
    let mut cluster = ClusterOptions::nodes(3).set("min.insync.replicas", 2).start();
    cluster.create_topic("copied", 2, 3, &[]);
    let producer = Producer::new(&cluster);
    for from in 0..20 {
        cluster.produce("copied", 0, &producer.batch(from * 10, 10));
    }
    let leader = cluster.leader("copied", 0);
    let emptied = crate::another(&cluster, leader);
    cluster.kill(emptied);
    cluster.wait_for("the killed node to be out of sync", |cluster| {
        let isr = cluster.partition("copied", 0)?.isr_nodes;
        (!isr.iter().any(|node| node.0 == emptied)).then_some(())
    });
    cluster.replace_disk(emptied);
    cluster.wait_isr("copied", 0, &[1, 2, 3]);
    let others: Vec<i32> = cluster.ids().into_iter().filter(|id| *id != emptied).collect();
    cluster.wait_isr("copied", 1, &[1, 2, 3]);
    // The log that it leads now is the copy that it was given.
    cluster.kill(others[0]);
    cluster.wait_leader("copied", 0, |id| id != others[0]);
    assert_eq!(texts(&cluster.read_all("copied", 0)), expected(200));
}

#[test]
fn records_that_were_deleted_stay_deleted_when_another_broker_leads_right_afterwards() {
    let mut cluster = ClusterOptions::nodes(3).set("min.insync.replicas", 2).start();
    cluster.create_topic("forgotten", 1, 3, &[]);
    let producer = Producer::new(&cluster);
    cluster.produce("forgotten", 0, &producer.batch(0, 10));
    cluster.produce("forgotten", 0, &producer.batch(10, 10));
    let leader = cluster.leader("forgotten", 0);
    requests::delete_records(&mut cluster.client(leader), "forgotten", 0, 10);
    cluster.kill(leader);
    let next = cluster.wait_leader("forgotten", 0, |id| id != leader);
    let read = cluster.client(next).call(requests::FETCH, &requests::fetch_request("forgotten", 0, 0, 100, 1));
    assert_eq!(read.responses[0].partitions[0].error_code, OFFSET_OUT_OF_RANGE);
}

/// Clients of one node that do nothing, until no other is taken.
fn take_all_places(cluster: &Cluster, node: i32, held: &mut Vec<Client>) {
    loop {
        let mut client = cluster.client(node);
        if client.try_call(0, &ApiVersionsRequest::default(), Duration::from_secs(20)).is_none() {
            return;
        }
        held.push(client);
    }
}

#[test]
fn clients_that_hold_all_places_of_the_listener_that_brokers_share_with_them_keep_no_follower_out() {
    for limit in ["max.connections", "max.connections.per.ip", "listener.name.plaintext.max.connections"] {
        let mut cluster = ClusterOptions::nodes(3).set(limit, 40).start();
        cluster.create_topic("crowded", 1, 3, &[]);
        cluster.produce("crowded", 0, &numbered(0, 10));
        let leader = cluster.leader("crowded", 0);
        let follower = crate::another(&cluster, leader);
        let mut clients = Vec::new();
        take_all_places(&cluster, leader, &mut clients);
        assert!(clients.len() > 5, "{limit}");
        cluster.kill(follower);
        take_all_places(&cluster, leader, &mut clients);
        cluster.start_node(follower);
        cluster.wait_isr("crowded", 0, &[1, 2, 3]);
    }
}

#[test]
fn replication_is_counted_apart_from_clients_and_forwarded_errors_where_the_client_gets_them() {
    let cluster = ClusterOptions::nodes(3).set(LISTENER.0, LISTENER.1).start();
    cluster.create_topic("counted", 1, 3, &[("min.insync.replicas", "3")]);
    let batch = numbered(0, 10);
    cluster.produce("counted", 0, &batch);
    let (leader, bytes) = (cluster.leader("counted", 0), batch.bytes().len());
    for id in cluster.ids() {
        let scrape = Scrape::of(&cluster.said(id));
        let counts = ["bytesin", "bytesout", "replicationbytesin", "replicationbytesout"];
        let expected = if id == leader { [bytes, 0, 0, 2 * bytes] } else { [0, 0, bytes, 0] };
        assert_eq!(counts.map(|metric| scrape.of_topic(metric, "counted")), expected, "node {id}");
    }
    let forwarder = crate::another(&cluster, cluster.controller());
    cluster.client(forwarder).call(7, &requests::create_request("counted", 0, &[]).with_validate_only(true));
    let scrape = Scrape::of(&cluster.said(forwarder));
    assert!(scrape.0.contains("jackdaw_request_errors_total{api=\"CreateTopics\","), "{}", scrape.0);
}

#[test]
fn heavy_topic_moves_to_its_own_connections_without_a_gap_or_a_change_of_the_isr() {
    let cluster = ClusterOptions::nodes(3).set(LISTENER.0, LISTENER.1).start();
    cluster.create_topic("quiet", 3, 3, &[("min.insync.replicas", "3")]);
    (0..3).for_each(|partition| _ = cluster.produce("quiet", partition, &numbered(0, 1)));
    cluster.create_topic("heavy", 1, 3, &[("min.insync.replicas", "3")]);
    let (producer, leader) = (Producer::new(&cluster), cluster.leader("heavy", 0));
    cluster.produce("heavy", 0, &producer.batch(0, 1));
    let metric = |name| Scrape::of(&cluster.said(leader)).all(name).iter().sum::<f64>();
    let sessions = "kafka_server_fetchsessioncache_numincrementalfetchsessions";
    let before = metric(sessions);
    // Only a sustained rate moves a topic.
    let mut written = expected(1);
    cluster.wait_for("a second session of each follower", |cluster| {
        for _ in 0..5 {
            written.push(format!("{}{}", written.len(), "x".repeat(900_000)));
            cluster.produce("heavy", 0, &Batch::of(written.last().cloned()));
        }
        (metric(sessions) >= before + 2.0).then_some(())
    });
    assert_eq!(metric("kafka_server_replicamanager_isrshrinks_total"), 0.0);
    assert!(texts(&cluster.read_all("heavy", 0)) == written);
}
