//! The records of the coordinators' topics. The parts of an input are keys and values in turn; an empty value is null.
//!
//! The records are loaded into a shard, which then handles requests and timeouts.

use std::sync::{Arc, LazyLock};

use bytes::Bytes;
use jackdaw_broker_core::controller::testing::Cluster;
use jackdaw_broker_core::group::records::{GroupValue, MemberValue, OffsetValue, Record};
use jackdaw_broker_core::group::shard::Shard;
use jackdaw_broker_core::group::streams::topology::{CopartitionGroup, InternalTopic, Subtopology, Topology};
use jackdaw_broker_core::group::{Effects, GroupConfig, GroupType, Step, Token, consumer, share, streams};
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::share::coordinator::{self as share_state, Command, StateConfig};
use jackdaw_broker_core::share::state::{DeliveryState, ShareKey, StateBatch, StateWrite};
use jackdaw_broker_core::{TopicPartition, metadata, txn};
use uuid::Uuid;

use crate::input::{join, split};

const CONSUMER_OFFSETS: u8 = 0;
const TRANSACTION_STATE: u8 = 1;
const SHARE_GROUP_STATE: u8 = 2;

const GROUP: &str = "g";
const NOW_MS: i64 = 1_000_000;

static CONFIG: LazyLock<GroupConfig> = LazyLock::new(|| {
    let mut config = GroupConfig::default();
    config.environment.image = Arc::new(image());
    config
});

pub(crate) fn image() -> Image {
    let mut cluster = Cluster::of(2);
    // The corpus contains the topic ids, so they must be the same in every process.
    for (name, id) in [("t", 101), ("changelog", 102), ("repartition", 103)] {
        cluster.apply(&metadata::record::Record::TopicCreated {
            name: name.into(),
            id: Uuid::from_u128(id),
            assignments: vec![vec![1, 2], vec![2, 1]],
            configs: Default::default(),
        });
    }
    cluster.configure("t", "max.message.bytes", "1000");
    cluster.fence(2);
    cluster.image().clone()
}

fn topic_id() -> Uuid {
    CONFIG.environment.image.topic("t").expect("the image has the topic").id
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let seed = |mode, log: Vec<(Vec<u8>, Option<Vec<u8>>)>| {
        assert!(!log.is_empty(), "the requests for a seed were rejected");
        join(mode, &log.into_iter().flat_map(|(key, value)| [key, value.unwrap_or_default()]).collect::<Vec<_>>())
    };
    let encoded = |log: &[Record]| log.iter().map(|record| (record.key(), record.value())).collect();
    let mut seeds = vec![seed(CONSUMER_OFFSETS, encoded(&classic_records()))];
    for group_type in [GroupType::Consumer, GroupType::Share, GroupType::Streams] {
        let (mut shard, mut effects) = (Shard::default(), Effects::default());
        for (member, now_ms) in [("a", 0), ("a", 10_000), ("b", 20_000)] {
            join_group(&mut shard, group_type, member, &mut Step { now_ms, config: &CONFIG, effects: &mut effects });
            seeds.push(seed(CONSUMER_OFFSETS, encoded(&effects.records)));
        }
    }
    let transactions = [false, true].map(transaction_record);
    seeds.extend(transactions.map(|record| seed(TRANSACTION_STATE, vec![(record.key(), record.value())])));
    let log = write_share_state(&mut share_state::Shard::written_up_to(0));
    seeds.push(seed(SHARE_GROUP_STATE, log.iter().map(|record| record.encode()).collect()));
    seeds
}

pub(crate) fn run(input: &[u8]) {
    let (mode, parts) = split(input);
    let log = parts.as_chunks().0.iter().map(|&[key, value]| (key, Some(value).filter(|value| !value.is_empty())));
    match mode {
        CONSUMER_OFFSETS => load_groups(log),
        TRANSACTION_STATE => load_transactions(log),
        SHARE_GROUP_STATE => load_share_state(log),
        _ => {}
    }
}

type Stored<'a> = (&'a [u8], Option<&'a [u8]>);

fn load_groups<'a>(log: impl Iterator<Item = Stored<'a>>) {
    let (mut shard, mut effects) = (Shard::default(), Effects::default());
    let recoded = |record: &Record| {
        Record::decode(&record.key(), record.value().as_deref()).ok().flatten().expect("a written record is readable")
    };
    for (key, value) in log {
        let Ok(Some(record)) = Record::decode(key, value) else { continue };
        assert_eq!(recoded(&record).value(), record.value());
        _ = shard.replay_stored(record, value);
    }
    let step = &mut Step { now_ms: NOW_MS, config: &CONFIG, effects: &mut effects };
    shard.resume(step);
    for listed in shard.list() {
        _ = shard.describe(&listed.group);
        _ = shard.describe_consumer_group(&listed.group, &CONFIG.environment.broker.consumer_groups);
        _ = shard.describe_share_group(&listed.group);
        _ = shard.describe_streams_group(&listed.group);
        _ = shard.fetch_all(&listed.group, true);
    }
    if let Some(group_type) = shard.group_type(GROUP) {
        join_group(&mut shard, group_type, "b", step);
    }
    step.now_ms *= 2;
    for timer in std::mem::take(&mut step.effects.timers).iter().filter(|timer| timer.after_ms.is_some()) {
        shard.timer_fired(&timer.key, step);
    }
    shard.expire(None, 100, step);
    let mut successor = Shard::default();
    for record in &effects.records {
        successor.replay(recoded(record)).expect("a written record can be loaded");
    }
}

fn load_transactions<'a>(log: impl Iterator<Item = Stored<'a>>) {
    let (mut shard, mut effects) = (txn::Shard::written_up_to(0), txn::Effects::default());
    for record in log.filter_map(|(key, value)| txn::Record::decode(key, value).ok()?) {
        let recoded = txn::Record::decode(&record.key(), record.value().as_deref());
        assert_eq!(recoded.ok().flatten().map(|recoded| recoded.value()), Some(record.value()));
        shard.apply(record);
    }
    let step = &mut txn::Step { now_ms: NOW_MS, config: &txn::TxnConfig::default(), effects: &mut effects };
    shard.resume(step);
    for listed in shard.list().collect::<Vec<_>>() {
        shard.timer_fired(&listed.id, step);
    }
    shard.expire(None, 100, step);
}

fn load_share_state<'a>(log: impl Iterator<Item = Stored<'a>>) {
    use share_state::records::Record;
    let mut shard = share_state::Shard::written_up_to(0);
    for (record, offset) in log.filter_map(|(key, value)| Record::decode(key, value).ok()?).zip(0..) {
        let (key, value) = record.encode();
        assert_eq!(Record::decode(&key, value.as_deref()), Ok(Some(record.clone())));
        shard.replay(record, offset);
    }
    write_share_state(&mut shard);
}

/// Sends a member's first heartbeat, which converts a classic group to a consumer group.
fn join_group(shard: &mut Shard, group_type: GroupType, member: &str, step: &mut Step) {
    let topics: Option<Arc<[Arc<str>]>> = Some(["t".into()].into());
    match group_type {
        GroupType::Classic | GroupType::Consumer => {
            let request = consumer::Heartbeat {
                member_id: member,
                instance_id: Some(member),
                rebalance_timeout_ms: Some(1_000),
                topics,
                regex: Some("c.*"),
                owned: Some(Vec::new()),
                ..Default::default()
            };
            _ = shard.consumer_heartbeat(GROUP, &request, &|| Box::new(|_| true), step);
        }
        GroupType::Share => {
            let request = share::Heartbeat {
                token: Token(1),
                member_id: member.into(),
                member_epoch: 0,
                rack_id: None,
                client_id: "c".into(),
                client_host: "h".into(),
                topics,
            };
            _ = shard.share_heartbeat(GROUP, request, step);
            if let Ok(plan) = shard.begin_share_job(GROUP, Token(1), &share::Job::Initialize, step) {
                let outcome =
                    share::JobOutcome { deleted: plan.delete, initialized: plan.initialize, is_complete: true };
                _ = shard.finish_share_job(GROUP, Token(1), &outcome, step);
            }
        }
        GroupType::Streams => {
            let request = streams::heartbeat::Heartbeat {
                member_id: member.into(),
                process_id: Some(member.into()),
                rebalance_timeout_ms: Some(1_000),
                topology: Some(topology()),
                owned: Some(Default::default()),
                ..Default::default()
            };
            _ = shard.streams_heartbeat(GROUP, request, step);
        }
    }
    while let Some(job) = step.effects.jobs.pop() {
        shard.job_done(job.run(), step);
    }
}

fn topology() -> Topology {
    let internal = |name: &str| vec![InternalTopic::default().with_name(name.into())];
    let reading = |id: &str| Subtopology::default().with_id(id.into()).with_source_topics(vec!["t".into()]);
    let copartitioned = CopartitionGroup::default().with_source_topics(vec![0]).with_repartition_source_topics(vec![0]);
    Topology::default().with_subtopologies(vec![
        reading("0").with_repartition_sink_topics(vec!["repartition".into()]),
        reading("1")
            .with_repartition_source_topics(internal("repartition"))
            .with_changelog_topics(internal("changelog"))
            .with_copartition_groups(vec![copartitioned]),
    ])
}

pub(crate) fn classic_records() -> Vec<Record> {
    let member = MemberValue {
        member_id: "a".into(),
        instance_id: Some("a".into()),
        client_id: "c".into(),
        client_host: "h".into(),
        rebalance_timeout_ms: 1_000,
        session_timeout_ms: 10_000,
        // Version 0 of the consumer protocol, with the topic `t` and its partition 0.
        subscription: Bytes::from_static(b"\0\0\0\0\0\x01\0\x01t\0\0\0\0"),
        assignment: Bytes::from_static(b"\0\0\0\0\0\x01\0\x01t\0\0\0\x01\0\0\0\0\0\0\0\0"),
    };
    let group = GroupValue {
        protocol_type: "consumer".into(),
        generation: 1,
        protocol: Some("range".into()),
        leader: Some("a".into()),
        state_since_ms: Some(1),
        members: vec![member],
    };
    let offset = |expire_timestamp_ms| {
        let (metadata, topic_id) = ("m".into(), topic_id());
        let value =
            OffsetValue { offset: 5, leader_epoch: 1, metadata, commit_timestamp_ms: 1, expire_timestamp_ms, topic_id };
        Record::Offset { group: GROUP.into(), topic: "t".into(), partition: 0, value: Some(value) }
    };
    vec![Record::Group { group: GROUP.into(), value: Some(group) }, offset(Some(2)), offset(None)]
}

fn transaction_record(is_flexible: bool) -> txn::Record {
    let value = txn::records::TransactionValue {
        producer_id: 2,
        previous_producer_id: 1,
        next_producer_id: 3,
        producer_epoch: 4,
        timeout_ms: 1_000,
        state: txn::State::Ongoing,
        partitions: vec![TopicPartition::new("t", 0), TopicPartition::new("t", 1)],
        updated_ms: 2,
        started_ms: 1,
        client_version: txn::TxnVersion::V2,
        is_flexible,
    };
    txn::Record { id: "id".into(), value: Some(value) }
}

/// Updates a share partition, initializes it, and updates it again. Returns the records.
fn write_share_state(shard: &mut share_state::Shard) -> Vec<share_state::records::Record> {
    let image = CONFIG.environment.image.clone();
    let (config, mut records) = (StateConfig { updates_per_snapshot: 2, max_record_bytes: 1 << 20, image }, Vec::new());
    let step = &mut share_state::Step { now_ms: NOW_MS, config: &config, records: &mut records };
    let key = ShareKey { group: GROUP.into(), topic_id: topic_id(), partition: 0 };
    let write = |first_offset, state| {
        let batches = vec![StateBatch { first_offset, last_offset: first_offset + 9, state, delivery_count: 1 }];
        Command::Write(StateWrite {
            state_epoch: 1,
            leader_epoch: 1,
            start_offset: 2,
            delivery_complete_count: 0,
            batches,
        })
    };
    shard.resume(step);
    for command in [
        write(3, DeliveryState::Archived),
        Command::Initialize { state_epoch: 1, start_offset: 0 },
        write(5, DeliveryState::Available),
        write(9, DeliveryState::Acknowledged),
    ] {
        _ = shard.execute(&key, command, None, step);
    }
    records
}
