//! A share partition through failures of its leader and its share coordinator.

use jackdaw_test_support::messages::create_topics_request::CreatableReplicaAssignment;
use jackdaw_test_support::messages::elect_leaders_request::TopicPartitions;
use jackdaw_test_support::messages::{CreateTopicsRequest, ElectLeadersRequest, FindCoordinatorRequest};
use jackdaw_test_support::share_consumer::{self, ACCEPT, REJECT, RELEASE, Range, ShareConsumer};
use jackdaw_test_support::{Broker, Cluster, ClusterOptions, Options, batch, requests, share_group};

use crate::{another, numbered, texts};

const LEADER_NOT_AVAILABLE: i16 = 5;
const NOT_LEADER_OR_FOLLOWER: i16 = 6;
const UNCLEAN_ELECTION: i8 = 1;

fn wait_for_records(cluster: &Cluster, consumer: &mut ShareConsumer) -> Vec<Range> {
    let ranges =
        cluster.wait_for("records", |_| Some(consumer.poll(1000).acquired_records).filter(|it| !it.is_empty()));
    ranges.iter().map(|it| (it.first_offset, it.last_offset, it.delivery_count)).collect()
}

/// Three nodes: the only share coordinator, and the leader and the follower of `jobs`. The `groups` start at offset 0.
fn with_separate_coordinator(groups: &[&str]) -> (Cluster, [i32; 3]) {
    let cluster = ClusterOptions::nodes(3)
        .set("share.coordinator.state.topic.num.partitions", 1)
        .set("share.coordinator.state.topic.replication.factor", 1)
        .set("share.coordinator.state.topic.min.isr", 1)
        .set("offsets.topic.num.partitions", 3)
        .set("offsets.topic.replication.factor", 1)
        .start();
    let initialize = |group: &str, topic: &str| {
        cluster.wait_for("share state", |cluster| {
            let succeeds = |id: &i32| share_consumer::try_initialize(&mut cluster.client(*id), group, topic, 1, 0);
            cluster.ids().into_iter().find(succeeds)
        })
    };
    cluster.create_topic("probe", 1, 3, &[]);
    let coordinator = initialize("g", "probe");
    let replicas: Vec<i32> = cluster.ids().into_iter().filter(|id| *id != coordinator).collect();
    let mut create: CreateTopicsRequest = requests::create_request("jobs", -1, &[("min.insync.replicas", "1")]);
    create.topics[0].replication_factor = -1;
    let broker_ids = replicas.iter().map(|id| (*id).into()).collect();
    create.topics[0].assignments = vec![CreatableReplicaAssignment::default().with_broker_ids(broker_ids)];
    cluster.wait_for("the topic", |cluster| {
        matches!(cluster.ask_any(7, &create)?.topics[0].error_code, 0 | 36).then_some(())
    });
    cluster.wait_leader("jobs", 0, |id| id == replicas[0]);
    for group in groups {
        initialize(group, "jobs");
    }
    (cluster, [coordinator, replicas[0], replicas[1]])
}

fn elect_unclean(cluster: &Cluster, through: i32, leader: i32) {
    let partition = TopicPartitions::default().with_topic(requests::topic("jobs")).with_partitions(vec![0]);
    let elect = ElectLeadersRequest::default().with_election_type(UNCLEAN_ELECTION).with_timeout_ms(5000);
    let elect = elect.with_topic_partitions(Some(vec![partition]));
    cluster.wait_for("an unclean election", |cluster| {
        cluster.ask(through, 2, &elect)?;
        cluster.high_watermark(leader, "jobs", 0)
    });
}

/// Writes offsets 0 to 5 of `jobs`, runs `consume`, and restarts the broker as after a power loss, without 3 to 5.
pub(crate) fn lose_unsynced_records(broker: &mut Broker, consume: impl FnOnce(&Broker)) {
    requests::produce(&mut broker.client(), "jobs", 0, &numbered(0, 3));
    let synced = requests::fetched(&broker.client().call(12, &requests::fetch_request("jobs", 0, 0, 0, 0)));
    broker.client().call(9, &requests::produce_request("jobs", 0, 1, synced.clone()));
    consume(broker);
    broker.kill();
    truncate(broker, synced.len());
    broker.start_again();
}

/// Leaves `bytes` of `jobs` on a stopped broker.
pub(crate) fn truncate(broker: &Broker, bytes: usize) {
    let segment = broker.data_dir().join("jobs-0/00000000000000000000.log");
    std::fs::File::options().write(true).open(segment).unwrap().set_len(bytes as u64).unwrap();
}

#[test]
fn records_that_reuse_offsets_after_the_first_power_loss_are_delivered() {
    let mut broker = Options::new().set("share.coordinator.state.topic.num.partitions", 1).start();
    requests::create_topic(&mut broker.client(), "jobs", 1);
    for (group, offset) in [("finished", 0), ("reset", 6)] {
        broker
            .wait_for("share state", || share_consumer::try_initialize(&mut broker.client(), group, "jobs", 1, offset));
    }
    lose_unsynced_records(&mut broker, |broker| {
        let mut consumer = ShareConsumer::new(broker.client(), "finished", "jobs");
        assert_eq!(consumer.fetch(500), [(0, 5, 1)]);
        assert_eq!(consumer.acknowledge(0, 5, &[ACCEPT]), 0);
    });
    assert_eq!(requests::produce(&mut broker.client(), "jobs", 0, &numbered(6, 5)), 3);
    for group in ["finished", "reset"] {
        assert_eq!(ShareConsumer::new(broker.client(), group, "jobs").fetch(500), [(3, 7, 1)], "{group}");
    }
}

/// Gives the epoch histories in a stopped broker's share state an unknown tag.
pub(crate) fn hide_histories(broker: &Broker) {
    const TAG: [u8; 3] = [0xc4, 0x94, 0x01];
    let segment = broker.data_dir().join("__share_group_state-0/00000000000000000000.log");
    let mut bytes = std::fs::read(&segment).unwrap();
    while let Some(position) = bytes.windows(TAG.len()).position(|window| window == TAG) {
        bytes[position] += 1;
    }
    let mut rest = &mut bytes[..];
    while !rest.is_empty() {
        let size = 12 + u32::from_be_bytes(rest[8..12].try_into().unwrap()) as usize;
        let (first, later) = rest.split_at_mut(size);
        batch::seal(first);
        rest = later;
    }
    std::fs::write(segment, bytes).unwrap();
}

#[test]
fn state_of_an_earlier_release_is_rewound_to_the_first_lost_offset() {
    let mut broker = Options::new().set("share.coordinator.state.topic.num.partitions", 1).start();
    requests::create_topic(&mut broker.client(), "jobs", 1);
    for (group, offset) in [("early", 0), ("late", 0), ("reset", 6)] {
        broker
            .wait_for("share state", || share_consumer::try_initialize(&mut broker.client(), group, "jobs", 1, offset));
    }
    lose_unsynced_records(&mut broker, |broker| {
        for group in ["early", "late"] {
            let mut consumer = ShareConsumer::new(broker.client(), group, "jobs");
            assert_eq!(consumer.fetch(500), [(0, 5, 1)]);
            assert_eq!(consumer.acknowledge(0, 5, &[ACCEPT]), 0);
        }
    });
    assert!(broker.stop().success());
    hide_histories(&broker);
    broker.start_again();
    let fetch = |group: &str| ShareConsumer::new(broker.client(), group, "jobs").fetch(500);
    assert_eq!(requests::produce(&mut broker.client(), "jobs", 0, &numbered(6, 2)), 3);
    assert_eq!(fetch("early"), [(3, 4, 1)]);
    // Now the log is longer than before the loss.
    requests::produce(&mut broker.client(), "jobs", 0, &numbered(8, 3));
    assert_eq!(["late", "reset"].map(fetch), [[(3, 7, 1)]; 2]);
}

#[test]
fn state_of_an_earlier_release_is_kept_through_restarts_that_lose_nothing() {
    let mut broker = Options::new().set("share.coordinator.state.topic.num.partitions", 1).start();
    requests::create_topic(&mut broker.client(), "jobs", 1);
    for _ in 0..2 {
        requests::produce(&mut broker.client(), "jobs", 0, &numbered(0, 3));
        assert!(broker.stop().success());
        broker.start_again();
    }
    let groups = ["loaded", "reset", "loaded-2", "reset-2"];
    let fetch = |broker: &Broker, group: &str| ShareConsumer::new(broker.client(), group, "jobs").fetch(500)[0].0;
    for group in groups {
        broker.wait_for("share state", || share_consumer::try_initialize(&mut broker.client(), group, "jobs", 1, 5));
        if group.starts_with("loaded") {
            assert_eq!(fetch(&broker, group), 5);
        }
    }
    assert!(broker.stop().success());
    hide_histories(&broker);
    for pair in groups.chunks(2) {
        broker.start_again();
        pair.iter().for_each(|group| assert_eq!(fetch(&broker, group), 5, "{group}"));
        broker.kill();
    }
}

#[test]
fn a_reset_is_rejected_while_the_leader_is_unreachable() {
    let (mut cluster, [coordinator, leader, follower]) = with_separate_coordinator(&[]);
    let find = FindCoordinatorRequest::default().with_key(requests::text("g"));
    cluster.wait_for("the group coordinators", |cluster| cluster.ask_any(3, &find).filter(|it| it.error_code == 0));
    let reset = |cluster: &Cluster, group: &str, offset: i64| {
        let response = cluster.ask(coordinator, 0, &share_group::alter_offsets(group, "jobs", &[offset]))?;
        Some(response.responses.first()?.partitions[0].error_code)
    };
    let group = cluster.wait_for("a reset", |cluster| {
        ["r0", "r1", "r2"].into_iter().find(|group| reset(cluster, group, 1) == Some(0))
    });
    cluster.kill(follower);
    cluster.kill(leader);
    assert_eq!(reset(&cluster, group, 2), Some(LEADER_NOT_AVAILABLE));
}

#[test]
fn records_that_return_with_a_second_unclean_election_are_delivered() {
    let (mut cluster, [coordinator, a, b]) = with_separate_coordinator(&["g"]);
    let find = FindCoordinatorRequest::default().with_key(requests::text("g"));
    cluster.wait_for("the group coordinators", |cluster| cluster.ask_any(3, &find).filter(|it| it.error_code == 0));
    cluster.produce("jobs", 0, &numbered(0, 3));
    cluster.stop(b);
    cluster.wait_isr("jobs", 0, &[a]);
    cluster.produce("jobs", 0, &numbered(3, 5));
    cluster.kill(a);
    cluster.start_node(b);
    elect_unclean(&cluster, coordinator, b);
    assert_eq!(cluster.produce("jobs", 0, &numbered(8, 3)), 3);
    let mut consumer = ShareConsumer::new(cluster.client(b), "g", "jobs");
    assert_eq!(wait_for_records(&cluster, &mut consumer), [(0, 5, 1)]);
    assert_eq!(consumer.acknowledge(0, 5, &[ACCEPT]), 0);
    // Each node coordinates one of these groups, and only one of the nodes has the log.
    let [local, remote] = [b, coordinator].map(|node| {
        cluster.wait_for("a reset", |cluster| {
            ["r0", "r1", "r2"].into_iter().find(|group| {
                let response = cluster.ask(node, 0, &share_group::alter_offsets(group, "jobs", &[6]));
                response.is_some_and(|it| it.error_code == 0 && it.responses[0].partitions[0].error_code == 0)
            })
        })
    });
    // This state has no epochs of the log until a leader loads it.
    assert!(share_consumer::try_initialize(&mut cluster.client(coordinator), "loaded", "jobs", 1, 5));
    assert_eq!(wait_for_records(&cluster, &mut ShareConsumer::new(cluster.client(b), "loaded", "jobs")), [(5, 5, 1)]);
    assert!(share_consumer::try_initialize(&mut cluster.client(coordinator), "unloaded", "jobs", 1, 5));
    cluster.kill(b);
    cluster.start_node(a);
    elect_unclean(&cluster, coordinator, a);
    for group in ["g", local, remote, "loaded"] {
        let mut consumer = ShareConsumer::new(cluster.client(a), group, "jobs");
        assert_eq!(wait_for_records(&cluster, &mut consumer), [(3, 7, 1)], "{group}");
    }
    let mut consumer = ShareConsumer::new(cluster.client(a), "unloaded", "jobs");
    assert_eq!(wait_for_records(&cluster, &mut consumer), [(0, 7, 1)]);
}

#[test]
fn accepted_records_stay_finished_through_leader_epochs_with_and_without_records() {
    let (mut cluster, [_, mut leader, mut follower]) = with_separate_coordinator(&["g"]);
    for offset in 0..4 {
        if offset % 2 == 0 {
            (0..2).for_each(|next| assert_eq!(cluster.produce("jobs", 0, &numbered(0, 1)), offset + next));
        }
        let mut consumer = ShareConsumer::new(cluster.client(leader), "g", "jobs");
        assert_eq!(wait_for_records(&cluster, &mut consumer)[0].0, offset);
        assert_eq!(consumer.acknowledge(offset, offset, &[ACCEPT]), 0);
        cluster.wait_isr("jobs", 0, &[leader.min(follower), leader.max(follower)]);
        cluster.stop(leader);
        cluster.wait_leader("jobs", 0, |id| id == follower);
        cluster.start_node(leader);
        (leader, follower) = (follower, leader);
    }
}

#[test]
fn a_new_session_does_not_pause_the_others_while_the_share_coordinator_is_unreachable() {
    let (cluster, [coordinator, leader, _]) = with_separate_coordinator(&["g"]);
    let [mut old, mut new] = [(); 2].map(|()| ShareConsumer::new(cluster.client(leader), "g", "jobs"));
    (0..3).for_each(|offset| assert_eq!(cluster.produce("jobs", 0, &numbered(0, 1)), offset));
    assert_eq!(old.fetch(1), [(0, 0, 1)]);

    cluster.pause(coordinator);
    assert!(new.poll(0).acquired_records.is_empty());
    // Shorter than the 10 s after which the call to the coordinator fails.
    let request = old.request(1, 5000);
    assert_eq!(share_consumer::acquired(&old.client.call(1, &request)), [(1, 1, 1)]);
    cluster.resume(coordinator);
    assert_eq!(wait_for_records(&cluster, &mut new), [(2, 2, 1)]);
}

#[test]
fn records_that_reuse_offsets_after_an_unclean_election_are_delivered() {
    // The first leader stops, so the groups fetch in a later leader epoch than 0.
    let (mut cluster, [coordinator, follower, leader]) = with_separate_coordinator(&["finished", "gap"]);
    cluster.produce("jobs", 0, &numbered(0, 3));
    cluster.stop(follower);
    cluster.wait_isr("jobs", 0, &[leader]);
    cluster.produce("jobs", 0, &numbered(3, 3));
    for (group, first) in [("finished", 0), ("gap", 1)] {
        let mut consumer = ShareConsumer::new(cluster.client(leader), group, "jobs");
        assert_eq!(wait_for_records(&cluster, &mut consumer), [(0, 5, 1)]);
        assert_eq!(consumer.acknowledge(first, 5, &[ACCEPT]), 0);
    }
    cluster.kill(leader);
    cluster.start_node(follower);
    elect_unclean(&cluster, coordinator, follower);
    // The log is longer than before when the groups return.
    assert_eq!(cluster.produce("jobs", 0, &numbered(6, 4)), 3);

    let delivered = |group: &str| -> Vec<i64> {
        let ranges = wait_for_records(&cluster, &mut ShareConsumer::new(cluster.client(follower), group, "jobs"));
        ranges.into_iter().flat_map(|(first, last, _)| first..=last).collect()
    };
    assert_eq!(delivered("finished"), [3, 4, 5, 6]);
    assert_eq!(delivered("gap"), [0, 3, 4, 5, 6]);
}

#[test]
fn the_next_leader_delivers_unfinished_records_and_writes_pending_dead_letters() {
    let mut cluster = ClusterOptions::nodes(3).set("share.coordinator.state.topic.num.partitions", 1).start();
    cluster.create_topic("jobs", 1, 3, &[]);
    cluster.produce("jobs", 0, &numbered(0, 6));
    let leader = cluster.leader("jobs", 0);
    share_consumer::set(&mut cluster.client(leader), "g", "errors.deadletterqueue.topic.name", "dlq.jobs");
    share_consumer::set(&mut cluster.client(leader), "g", "errors.deadletterqueue.copy.record.enable", "true");
    cluster.wait_for("share state", |cluster| {
        cluster.ids().into_iter().find(|id| share_consumer::try_initialize(&mut cluster.client(*id), "g", "jobs", 1, 0))
    });
    let misdirected = ShareConsumer::new(cluster.client(another(&cluster, leader)), "g", "jobs").poll(0);
    assert_eq!((misdirected.error_code, misdirected.current_leader.leader_id), (NOT_LEADER_OR_FOLLOWER, leader));

    let mut consumer = ShareConsumer::new(cluster.client(leader), "g", "jobs");
    assert_eq!(consumer.fetch(500), [(0, 5, 1)]);
    assert_eq!(consumer.acknowledge(0, 4, &[ACCEPT, REJECT, RELEASE, ACCEPT, ACCEPT]), 0);
    cluster.kill(leader);
    let next = cluster.wait_leader("jobs", 0, |id| id != leader);

    let mut consumer = ShareConsumer::new(cluster.client(next), "g", "jobs");
    assert_eq!(wait_for_records(&cluster, &mut consumer), [(2, 2, 2), (5, 5, 1)]);

    // The dead-letter topic appears only now, on the other surviving broker.
    let third = cluster.ids().into_iter().find(|id| ![leader, next].contains(id)).unwrap();
    let mut create: CreateTopicsRequest =
        requests::create_request("dlq.jobs", -1, &[("errors.deadletterqueue.group.enable", "true")]);
    create.topics[0].replication_factor = -1;
    create.topics[0].assignments = vec![CreatableReplicaAssignment::default().with_broker_ids(vec![third.into()])];
    cluster.wait_for("the dead-letter topic", |cluster| {
        matches!(cluster.ask(next, 7, &create)?.topics[0].error_code, 0 | 36).then_some(())
    });
    cluster.wait_for("the dead letter", |cluster| cluster.high_watermark(third, "dlq.jobs", 0).filter(|end| *end > 0));
    assert_eq!(texts(&cluster.read_all("dlq.jobs", 0))[0], "record 1");
}
