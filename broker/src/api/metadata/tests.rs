#![allow(clippy::disallowed_methods, reason = "a test moves a log directory away")]

use bytes::BytesMut;
use jackdaw_broker_core::controller::testing::{DEFAULTS, far_epoch, registered, registration};
use jackdaw_broker_core::metadata::image::Configs;
use jackdaw_broker_core::metadata::record::{Endpoint, PartitionState, Record, Registration};
use jackdaw_protocol::messages::metadata_request::MetadataRequestTopic;
use jackdaw_protocol::messages::{DescribeTopicPartitionsRequest, Encodable, ResponseError};
use jackdaw_storage::Operation;
use proptest::prelude::*;
use proptest::sample::subsequence;
use proptest::test_runner::TestRunner;
use uuid::Uuid;

use super::*;
use crate::testing::{TestBroker, topic, until};

/// Brokers 11 and 12 have the client's listener, 13 lacks it, and 14 is not registered.
const OTHERS: [i32; 4] = [11, 12, 13, 14];
const NAMES: [&str; 3] = ["a", "b", "__share_group_state"];
const THROTTLE_MS: i32 = 7;

async fn start() -> TestBroker {
    let test = TestBroker::start(&[("broker.session.timeout.ms", "600000")]).await;
    let own = test.context(0).connection.listener.to_string();
    for (id, name) in [(11, own.clone()), (12, own), (13, "OTHER".to_owned())] {
        let listeners =
            vec![Endpoint { name, host: "127.0.0.1".to_owned(), port: test.port() as u16, security_protocol: 0 }];
        commit(&test, registered(id, Registration { listeners, ..registration(id, far_epoch(id)) }).into());
    }
    test
}

fn commit(test: &TestBroker, records: Vec<Record>) {
    test.broker().topics.change(|_| (records, ())).unwrap();
}

fn created(name: &str, assignments: Vec<Vec<i32>>) -> Record {
    Record::TopicCreated { name: name.to_owned(), id: Uuid::new_v4(), assignments, configs: Configs::new() }
}

fn request(names: Option<&[&str]>) -> MetadataRequest {
    let named = |name: &&str| MetadataRequestTopic::default().with_name(Some(topic(name)));
    MetadataRequest::default().with_topics(names.map(|names| names.iter().map(named).collect()))
}

/// Checks that the pieces of a response add up to the codec's frame.
fn assert_pieces_match_codec(request: &MetadataRequest, ctx: &Context<'_>) {
    // Both are built from one state, although the controller can change the metadata at any time.
    let listing = Listing::of(request, ctx);
    let (mut from_pieces, mut from_codec) = (Outgoing::default(), Outgoing::default());
    let pieces = Pieces::of(&listing, ctx).unwrap();
    let message = response::message(listing, ctx);
    assert_eq!(pieces.bytes(), message.compute_size(ctx.api_version).unwrap());
    pieces.write(THROTTLE_MS, 1, &mut from_pieces).unwrap();
    crate::api::shared::handler::write::<MetadataRequest>(message, THROTTLE_MS, 1, ctx.api_version, &mut from_codec)
        .unwrap();
    assert_eq!(from_pieces.take_pause(), from_codec.take_pause());
    assert_eq!(from_pieces.into_bytes(), from_codec.into_bytes(), "version {}", ctx.api_version);
}

#[derive(Clone, Debug)]
enum Change {
    Recreate(&'static str, usize, Vec<i32>),
    Elect(&'static str, Vec<i32>, i32),
    Fence(i32, bool),
}

fn change() -> impl Strategy<Value = Change> {
    let (name, brokers) = (|| proptest::sample::select(&NAMES[..]), || subsequence(&OTHERS[..], 1..=4).prop_shuffle());
    prop_oneof![
        // 127 partitions and more need a second byte for their count.
        (name(), prop_oneof![4 => 1..4usize, 1 => 126..129usize], brokers())
            .prop_map(|(name, count, replicas)| Change::Recreate(name, count, replicas)),
        (name(), brokers(), 0..99).prop_map(|(name, isr, epoch)| Change::Elect(name, isr, epoch)),
        (11..=13, any::<bool>()).prop_map(|(broker, is_fenced)| Change::Fence(broker, is_fenced)),
    ]
}

fn records(test: &TestBroker, change: Change) -> Vec<Record> {
    let id = |name| test.broker().topics.image().topic(name).map(|topic| topic.id);
    match change {
        Change::Recreate(name, count, replicas) => {
            let removed = id(name).map(|id| Record::TopicRemoved { id });
            removed.into_iter().chain([created(name, vec![replicas; count])]).collect()
        }
        Change::Elect(name, isr, leader_epoch) => {
            let state =
                PartitionState { replicas: OTHERS.into(), leader: isr[0], isr, leader_epoch, ..Default::default() };
            id(name).map(|id| Record::PartitionChanged { id, partition: 0, state }).into_iter().collect()
        }
        Change::Fence(broker, true) => {
            vec![Record::BrokerFenced { broker, epoch: far_epoch(broker), defaults: DEFAULTS }]
        }
        Change::Fence(broker, false) => {
            vec![Record::BrokerUnfenced { broker, epoch: far_epoch(broker), defaults: DEFAULTS }]
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn cached_pieces_equal_the_codecs_encoding_at_every_version_after_every_change() {
    let test = start().await;
    test.create("here", 2, &[]);
    let usual = test.context(0).connection.clone();
    let other = Arc::new(ConnectionInfo {
        listener: "OTHER".into(),
        authenticated: Default::default(),
        login: None,
        worked: Default::default(),
        ..*usual
    });
    let names = proptest::option::of(subsequence(vec!["a", "b", NAMES[2], "here", "missing", "in valid"], 0..=6));
    // The cache lives through all cases, so each case finds the entries of the states before it.
    let mut runner = TestRunner::new(ProptestConfig { cases: 100, failure_persistence: None, ..Default::default() });
    let result = runner.run(&(change(), names, any::<bool>()), |(change, names, wants_operations)| {
        commit(&test, records(&test, change));
        for (connection, version) in
            [&usual, &other].into_iter().flat_map(|one| (0..=13).map(move |version| (one, version)))
        {
            let request = request(names.as_deref())
                .with_allow_auto_topic_creation(false)
                .with_include_topic_authorized_operations(wants_operations && version >= 8 && version % 2 == 0)
                .with_include_cluster_authorized_operations(wants_operations);
            assert_pieces_match_codec(&request, &Context { connection, ..test.context(version) });
        }
        Ok(())
    });
    result.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_log_directory_shows_in_a_response_that_was_cached() {
    let test = TestBroker::start(&[]).await;
    test.create("here", CACHED_FROM_PARTITIONS as i32, &[]);
    let offline = async || test.serve(12, request(None)).await.topics[0].partitions[0].offline_replicas.len();
    assert_eq!(offline().await, 0);
    std::fs::rename(test.data_dir(), test.data_dir().with_extension("moved")).unwrap();
    test.broker().topics.dirs()[0].dir().check_place();
    assert_eq!(offline().await, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn only_very_large_responses_are_built_off_the_request_worker() {
    let test = start().await;
    commit(&test, vec![created("small", vec![vec![13]; 100]), created("wide", vec![vec![11]; INLINE_PARTITIONS + 1])]);
    for (names, is_deferred) in [(Some(&["small"][..]), false), (Some(&["wide", "small"][..]), true), (None, true)] {
        let mut body = BytesMut::new();
        request(names).encode(&mut body, 12).unwrap();
        let served = serve(&test.context(12), 1, body.freeze(), &mut Outgoing::default());
        assert_eq!(matches!(served, Served::Later(_)), is_deferred, "{names:?}");
        let response = test.serve(12, request(names)).await;
        assert_eq!(response, test.ask(12, request(names)).await);
        let small = response.topics.iter().find(|found| found.name == Some(topic("small"))).unwrap();
        assert_eq!(small.partitions[0].error_code, ResponseError::ListenerNotFound.code());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_metadata_withholds_the_leader_while_its_log_is_created() {
    let (test, hang) = TestBroker::with_two_dirs(&[]).await;
    let this = test.broker().node_id();
    hang.begin(Operation::Create, "new-0");
    test.publish(vec![created("new", vec![vec![this]])]).await;
    hang.reached().await;
    let for_producers = async || {
        let partition = test.serve(12, request(None)).await.topics.remove(0).partitions.remove(0);
        (partition.error_code, partition.leader_id.0)
    };
    assert_eq!(for_producers().await, (ResponseError::LeaderNotAvailable.code(), -1));
    let described = test.serve(0, DescribeTopicPartitionsRequest::default()).await;
    assert_eq!(described.topics[0].partitions[0].leader_id.0, this);
    hang.resume();
    until("the log is created", || test.broker().topics.find("new", 0).is_ok()).await;
    assert_eq!(for_producers().await, (0, this));
}
