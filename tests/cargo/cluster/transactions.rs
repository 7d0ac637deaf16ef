//! Transactions of a partition whose leader goes.

use jackdaw_test_support::messages::{EndTxnRequest, FindCoordinatorRequest, ProduceResponse, TransactionalId};
use jackdaw_test_support::producer::{Producer, Protocol, insist};
use jackdaw_test_support::transactions::{COMMITTED, UNVERIFIED, aborted, end, fetch, record, write};
use jackdaw_test_support::{Cluster, ClusterOptions, requests};

use crate::numbered;

#[test]
fn a_new_leader_knows_which_transactions_are_open_and_which_were_aborted() {
    let mut cluster = ClusterOptions::nodes(3).set("min.insync.replicas", 2).set(UNVERIFIED.0, UNVERIFIED.1).start();
    cluster.create_topic("taken-over", 1, 3, &[]);
    let leader = cluster.leader("taken-over", 0);
    let mut client = cluster.client(leader);
    assert_eq!(write(&mut client, "taken-over", 1, 0, "aborted"), 0);
    assert_eq!(end(&mut client, "taken-over", 1, false), 0);
    assert_eq!(write(&mut client, "taken-over", 2, 0, "in doubt"), 0);
    cluster.produce("taken-over", 0, &numbered(0, 1));
    cluster.kill(leader);
    let next = cluster.wait_leader("taken-over", 0, |id| id != leader);
    let mut client = cluster.client(next);
    let data = fetch(&mut client, 12, "taken-over", COMMITTED, 0, 1 << 20);
    assert_eq!((data.error_code, data.high_watermark, data.last_stable_offset), (0, 4, 2));
    assert_eq!(aborted(&data), Some(vec![(1, 0)]));
    assert_eq!(write(&mut client, "taken-over", 2, 1, "goes on"), 0);
    assert_eq!(end(&mut client, "taken-over", 2, false), 0);
    let data = fetch(&mut client, 12, "taken-over", COMMITTED, 0, 1 << 20);
    assert_eq!((data.last_stable_offset, aborted(&data)), (6, Some(vec![(1, 0), (2, 2)])));
    // Followers know it too, and the others say who leads.
    let other = cluster.ids().into_iter().find(|id| *id != leader && *id != next).unwrap();
    assert_eq!(end(&mut cluster.client(other), "taken-over", 2, false), 6, "not the leader");
    cluster.wait_for("the follower to know what is stable", |cluster| {
        let data = fetch(&mut cluster.client(other), 12, "taken-over", COMMITTED, 0, 1 << 20);
        (data.last_stable_offset == 6 && aborted(&data) == Some(vec![(1, 0), (2, 2)])).then_some(())
    });
}

#[test]
fn leaders_ask_the_coordinator_on_another_broker_and_get_its_markers() {
    let cluster = ClusterOptions::nodes(3).set("min.insync.replicas", 2).start();
    let topics = ["t0", "t1", "t2", "t3", "t4", "t5"];
    topics.iter().for_each(|name| cluster.create_topic(name, 1, 3, &[]));
    for (protocol, version) in [(Protocol::Old, 11), (Protocol::New, 12)] {
        let id = format!("{protocol:?}");
        let mut coordinator = cluster.client(coordinator(&cluster, &id));
        let mut producer = Producer::begin(&mut coordinator, &id, protocol, 60_000);
        for committed in [true, false, true] {
            for name in topics {
                if protocol == Protocol::Old {
                    assert_eq!(producer.add(&mut coordinator, name), 0);
                }
                let first = if protocol == Protocol::Old { sequence(&cluster, name) } else { 0 };
                let mut leader = cluster.client(cluster.leader(name, 0));
                let write = record(&id, producer.identity, first, name, "x");
                let code = |answer: &ProduceResponse| answer.responses[0].partition_responses[0].error_code;
                assert_eq!(code(&insist(|| leader.call(version, &write), code)), 0, "{protocol:?} to {name}");
            }
            assert_eq!(producer.end(&mut coordinator, committed), 0);
        }
    }
    for name in topics {
        cluster.wait_for("the markers of all transactions", |cluster| {
            let request = requests::list_offsets_request(name, 0, -1).with_isolation_level(COMMITTED);
            let answer = cluster.ask(cluster.leader(name, 0), 6, &request)?;
            // A record and a marker for each of six.
            (answer.topics[0].partitions[0].offset == 12).then_some(())
        });
    }
}

/// That of the next record of the one producer that wrote so far: half of what is there are markers.
fn sequence(cluster: &Cluster, name: &str) -> i32 {
    i32::try_from(requests::list_offset(&mut cluster.client(cluster.leader(name, 0)), name, 0, -1) / 2).unwrap()
}

#[test]
fn no_partition_hears_of_an_end_that_could_still_be_lost() {
    const ID: &str = "in doubt";
    let options = ClusterOptions::nodes(3).set("transaction.state.log.num.partitions", 1);
    let mut cluster = options.set("min.insync.replicas", 2).set("replica.fetch.wait.max.ms", 50).start();
    let coordinator = coordinator(&cluster, ID);
    cluster.wait_isr("__transaction_state", 0, &[1, 2, 3]);
    // Its coordinator holds the partition alone: a marker would be there at once.
    let name = (0..).map(|at| format!("alone-{at}")).find(|name| {
        cluster.create_topic(name, 1, 1, &[("min.insync.replicas", "1")]);
        cluster.leader(name, 0) == coordinator
    });
    let name = name.unwrap();
    let mut client = cluster.client(coordinator);
    let mut producer = Producer::begin(&mut client, ID, Protocol::New, 600_000);
    assert_eq!(producer.write(&mut client, &name, "x"), 0);
    let others: Vec<i32> = cluster.ids().into_iter().filter(|id| *id != coordinator).collect();
    others.iter().for_each(|id| cluster.pause(*id));
    // Earlier requests of the others are answered when this is: the decision finds no way to them.
    client.call(12, &requests::fetch_request(&name, 0, 1, 200, 1));
    let commit = EndTxnRequest::default()
        .with_transactional_id(TransactionalId(requests::text(ID)))
        .with_producer_id(producer.identity.0.into())
        .with_producer_epoch(producer.identity.1)
        .with_committed(true);
    cluster.client(coordinator).send(5, &commit);
    for _ in 0..200 {
        let data = fetch(&mut client, 12, &name, COMMITTED, 0, 1 << 20);
        assert_eq!((data.last_stable_offset, data.high_watermark), (0, 1), "nobody else knows of the decision");
    }
    cluster.kill(coordinator);
    others.iter().for_each(|id| cluster.resume(*id));
    let next = cluster.wait_leader("__transaction_state", 0, |id| id != coordinator);
    assert_eq!(producer.end(&mut cluster.client(next), false), 0, "it is still open there");
    cluster.start_node(coordinator);
    cluster.wait_for("the marker of the abort", |cluster| {
        let end = cluster.high_watermark(coordinator, &name, 0)?;
        (end == 2).then_some(())
    });
    let data = fetch(&mut cluster.client(coordinator), 12, &name, COMMITTED, 0, 1 << 20);
    assert_eq!(aborted(&data).map(|aborted| aborted.len()), Some(1));
}

/// Who coordinates the transactions of an id.
fn coordinator(cluster: &Cluster, id: &str) -> i32 {
    let find = FindCoordinatorRequest::default().with_key_type(1).with_key(requests::text(id));
    insist(|| cluster.client(1).call(3, &find), |found| found.error_code).node_id.0
}

/// A topic whose partition another broker leads, and that broker.
fn led_elsewhere(cluster: &Cluster, than: i32) -> (String, i32) {
    let topics = (0..).map(|at| format!("elsewhere-{at}"));
    let mut led = topics.map(|name| {
        cluster.create_topic(&name, 1, 3, &[]);
        let leader = cluster.leader(&name, 0);
        (name, leader)
    });
    led.find(|(_, leader)| *leader != than).unwrap()
}

/// Brokers that would wait for each other's answers longer than any test does.
fn patient() -> ClusterOptions {
    let options = ClusterOptions::nodes(3).set("transaction.state.log.num.partitions", 1);
    options.set("min.insync.replicas", 2).set("request.timeout.ms", 600_000)
}

#[test]
fn a_frozen_coordinator_holds_up_writes_only_until_another_one_has_taken_over() {
    const ID: &str = "asked in vain";
    let cluster = patient().start();
    let frozen = coordinator(&cluster, ID);
    let (name, leader) = led_elsewhere(&cluster, frozen);
    let mut producer = Producer::begin(&mut cluster.client(frozen), ID, Protocol::New, 600_000);
    cluster.pause(frozen);
    assert_eq!(producer.write(&mut cluster.client(leader), &name, "x"), 0);
    let next = cluster.wait_leader("__transaction_state", 0, |id| id != frozen);
    assert_eq!(producer.end(&mut cluster.client(next), true), 0);
    cluster.resume(frozen);
}

#[test]
fn a_frozen_leader_holds_up_the_end_of_a_transaction_only_until_another_one_leads() {
    const ID: &str = "told in vain";
    let options = patient().set("transaction.state.log.replication.factor", 1);
    let cluster = options.set("transaction.state.log.min.isr", 1).start();
    let coordinator = coordinator(&cluster, ID);
    let (name, frozen) = led_elsewhere(&cluster, coordinator);
    let mut producer = Producer::begin(&mut cluster.client(coordinator), ID, Protocol::New, 600_000);
    assert_eq!(producer.write(&mut cluster.client(frozen), &name, "x"), 0);
    cluster.pause(frozen);
    assert_eq!(producer.end(&mut cluster.client(coordinator), true), 0);
    let next = cluster.wait_leader(&name, 0, |id| id != frozen);
    cluster.wait_for("the marker", |cluster| {
        let data = fetch(&mut cluster.client(next), 12, &name, COMMITTED, 0, 1 << 20);
        (data.last_stable_offset == 2).then_some(())
    });
    cluster.resume(frozen);
}
