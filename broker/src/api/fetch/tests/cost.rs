//! A fetch reads only the partitions that have changed, and misses no change.

use std::pin::Pin;

use futures_util::FutureExt;
use jackdaw_broker_core::controller::testing::{far_epoch, registered, registration};
use jackdaw_broker_core::metadata::record::PartitionState;
use jackdaw_protocol::messages::BrokerId;
use jackdaw_protocol::messages::fetch_request::{ForgottenTopic, ReplicaState};
use jackdaw_protocol::records::{Batch, BatchBuilder, Codec};
use jackdaw_security::Principal;
use jackdaw_security::acl::{Acl, PatternType, Permission, WILDCARD};

use super::*;
use crate::partition::retained_sets::PARTITIONS_PER_CONNECTION;
use crate::peer::{Peer, PeerConfig};
use crate::testing::{self, until};

const TOPIC: Uuid = Uuid::from_u128(7_000);
const PARTITIONS: i32 = 40;
const FOLLOWER: i32 = 11;
const LONG_MS: i32 = 60_000;

/// A broker that leads all partitions of the topic `t`, with or without a follower.
async fn leader(is_replicated: bool) -> TestBroker {
    leader_with(is_replicated, &[]).await
}

async fn leader_with(is_replicated: bool, settings: &[(&str, &str)]) -> TestBroker {
    let test = TestBroker::start(settings).await;
    let mut replicas = vec![test.broker().node_id()];
    let mut records = Vec::new();
    if is_replicated {
        replicas.push(FOLLOWER);
        records.extend(registered(FOLLOWER, registration(FOLLOWER, far_epoch(FOLLOWER))));
    }
    let assignments = vec![replicas; PARTITIONS as usize];
    records.push(Record::TopicCreated { name: "t".to_owned(), id: TOPIC, assignments, configs: Configs::new() });
    test.broker().topics.change(|_| (records, ())).unwrap();
    test
}

fn partition(test: &TestBroker, index: i32) -> Arc<Partition> {
    test.broker().topics.find("t", index).unwrap()
}

/// Appends one record, and returns the size of its batch.
fn append(test: &TestBroker, index: i32) -> i32 {
    let mut builder = BatchBuilder::new(Codec::None);
    builder.push(1, None, Some(b"v"), &[]);
    let batch = Batch::check(builder.build()).unwrap();
    let size = batch.bytes().len() as i32;
    partition(test, index).append(testing::from_client(&[batch]), None, 1, &mut Vec::new());
    size
}

fn all_at_start() -> Vec<(i32, i64)> {
    (0..PARTITIONS).map(|index| (index, 0)).collect()
}

/// A consumer's request without a session, for these partitions and offsets. It does not wait.
fn request(offsets: &[(i32, i64)]) -> FetchRequest {
    let partition = |&(index, offset): &(i32, i64)| {
        let partition = FetchPartition::default().with_partition(index).with_fetch_offset(offset);
        partition.with_log_start_offset(0).with_partition_max_bytes(1 << 20)
    };
    let topic = FetchTopic::default().with_topic_id(TOPIC).with_partitions(offsets.iter().map(partition).collect());
    FetchRequest::default().with_min_bytes(1).with_max_bytes(1 << 20).with_topics(vec![topic])
}

/// The index of each partition of a response, and whether it has records.
fn listed(response: &FetchResponse) -> Vec<(i32, bool)> {
    let partitions = response.responses.iter().flat_map(|topic| &topic.partitions);
    partitions.map(|data| (data.partition_index, !data.records.as_ref().unwrap().is_empty())).collect()
}

/// The fetch set that the test's connection has retained.
fn retained(test: &TestBroker) -> SharedSet {
    let (sets, id) = (&test.broker().retained_fetches, test.context(17).connection.id);
    let set = sets.take(id).unwrap();
    sets.put(id, set.clone(), 0, u64::MAX);
    set
}

/// The number of partitions that were read since the last call.
fn reads(set: &SharedSet) -> u64 {
    std::mem::take(&mut set.lock().reads)
}

fn waiting(test: &TestBroker, request: FetchRequest) -> Pin<Box<dyn Future<Output = FetchResponse> + Send>> {
    match request.with_max_wait_ms(LONG_MS).handle(&test.context(17)) {
        Reply::Later(response) => response,
        _ => panic!("the fetch does not wait"),
    }
}

async fn soon<T>(future: impl Future<Output = T>) -> T {
    tokio::time::timeout(Duration::from_secs(20), future).await.expect("the fetch was not woken")
}

/// A client with a session over all partitions.
struct InSession<'a> {
    test: &'a TestBroker,
    replica: ReplicaState,
    id: i32,
    epoch: i32,
    set: SharedSet,
}

impl InSession<'_> {
    async fn open(test: &TestBroker, is_follower: bool) -> InSession<'_> {
        let follower =
            ReplicaState::default().with_replica_id(BrokerId(FOLLOWER)).with_replica_epoch(far_epoch(FOLLOWER));
        let replica = if is_follower { follower } else { ReplicaState::default() };
        // The new session takes over this retained fetch set, so the test can count its reads.
        let set = SharedSet::default();
        test.broker().retained_fetches.put(test.context(17).connection.id, set.clone(), 0, u64::MAX);
        let mut client = InSession { test, replica, id: NO_SESSION, epoch: INITIAL_EPOCH, set };
        client.id = client.fetch(&all_at_start()).await.session_id;
        assert_eq!(reads(&client.set), PARTITIONS as u64);
        client
    }

    fn request(&mut self, offsets: &[(i32, i64)]) -> FetchRequest {
        self.epoch += 1;
        let request = request(offsets).with_replica_state(self.replica.clone());
        request.with_session_id(self.id).with_session_epoch(self.epoch - 1)
    }

    async fn fetch(&mut self, offsets: &[(i32, i64)]) -> FetchResponse {
        self.test.serve(17, self.request(offsets)).await
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_session_reads_only_the_partitions_that_changed() {
    for is_follower in [false, true] {
        let test = leader(is_follower).await;
        let mut client = InSession::open(&test, is_follower).await;
        assert_eq!((listed(&client.fetch(&[]).await), reads(&client.set)), (vec![], 0));
        let response = waiting(&test, client.request(&[]));
        append(&test, 7);
        assert_eq!((listed(&soon(response).await), reads(&client.set)), (vec![(7, true)], 1));
        client.fetch(&[(7, 1)]).await;
        assert_eq!((reads(&client.set), partition(&test, 7).log().high_watermark()), (1, 1));
        assert_eq!((listed(&client.fetch(&[]).await), reads(&client.set)), (vec![], 0));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_session_serves_partitions_with_records_left_in_turn() {
    let test = leader(false).await;
    let mut client = InSession::open(&test, false).await;
    for index in [3, 3, 5, 9] {
        append(&test, index);
    }
    let mut offsets = Vec::new();
    for expected in [3, 5, 9, 3] {
        let response = test.serve(17, client.request(&offsets).with_max_bytes(1)).await;
        let served: Vec<_> = listed(&response).into_iter().filter(|(_, has_records)| *has_records).collect();
        assert_eq!(served, [(expected, true)]);
        offsets = vec![(expected, 1)];
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_idle_session_learns_of_a_deleted_topic_and_a_closed_one_is_unregistered() {
    let test = leader(false).await;
    let closed = InSession::open(&test, false).await.id;
    assert_eq!(partition(&test, 0).armed_fetches(), 1);
    test.serve(17, request(&[]).with_session_id(closed)).await;
    assert_eq!(partition(&test, 0).armed_fetches(), 0);

    let mut client = InSession::open(&test, false).await;
    let response = waiting(&test, client.request(&[]));
    tokio::task::block_in_place(|| test.broker().topics.delete(&[TOPIC])).remove(0).unwrap();
    assert_ne!(soon(response).await.responses[0].partitions[0].error_code, 0);
    let response = client.fetch(&[]).await;
    assert_eq!(listed(&response).len(), PARTITIONS as usize);
    assert_eq!(response.responses[0].partitions[0].error_code, ResponseError::UnknownTopicId.code());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_that_overtakes_a_waiting_one_is_woken() {
    let test = leader(false).await;
    let mut client = InSession::open(&test, false).await;
    let (mut first, second) = (waiting(&test, client.request(&[])), waiting(&test, client.request(&[])));
    assert!((&mut first).now_or_never().is_none());
    append(&test, 1);
    assert_eq!(soon(first).await.error_code, ResponseError::InvalidFetchSessionEpoch.code());
    assert_eq!(listed(&soon(second).await), [(1, true)]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_ends_its_poll_and_keeps_its_session() {
    let test = leader(true).await;
    let mut client = InSession::open(&test, true).await;
    let poll = waiting(&test, client.request(&[]));
    drop(request(&[]).with_replica_state(client.replica.clone()).handle(&test.context(17)));
    let response = soon(poll).await;
    assert_eq!((response.error_code, response.session_id), (0, client.id));
    assert!(waiting(&test, client.request(&[])).now_or_never().is_none(), "the next poll waits again");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_followers_session_counts_for_idle_partitions_until_it_forgets_them() {
    let test = leader(true).await;
    let mut follower = InSession::open(&test, true).await;
    let forgotten = ForgottenTopic::default().with_topic_id(TOPIC).with_partitions(vec![1]);
    test.serve(17, follower.request(&[]).with_forgotten_topics_data(vec![forgotten])).await;
    let since = test.broker().clock.monotonic();
    for _ in 0..2 {
        follower.fetch(&[]).await;
    }
    let counts = |index| {
        let partition = partition(&test, index);
        partition
            .with_leader(|state| (state.is_followed_since(since), state.followers()[0].caught_up_at() >= Some(since)))
    };
    assert_eq!((counts(0), counts(1)), (Some((true, true)), Some((false, false))));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_followers_session_still_counts_after_a_late_request_that_it_abandoned() {
    let test = leader(true).await;
    let mut current = InSession::open(&test, true).await;
    let _abandoned = InSession::open(&test, true).await;
    let since = test.broker().clock.monotonic();
    for _ in 0..2 {
        current.fetch(&[]).await;
    }
    let counts = partition(&test, 0)
        .with_leader(|state| (state.is_followed_since(since), state.followers()[0].caught_up_at() >= Some(since)));
    assert_eq!(counts, Some((true, true)));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_followers_session_ends_with_its_connection_and_a_consumers_does_not() {
    let test = leader(true).await;
    let on_new_connection = async |request: FetchRequest| {
        let peer = Peer::new("127.0.0.1".to_owned(), test.port() as u16, PeerConfig::new("test"));
        peer.call(&request, 17, Duration::from_secs(20)).await.unwrap()
    };
    let full = request(&all_at_start()).with_session_epoch(INITIAL_EPOCH);
    let consumers = on_new_connection(full.clone()).await.session_id;
    let follower = ReplicaState::default().with_replica_id(BrokerId(FOLLOWER)).with_replica_epoch(far_epoch(FOLLOWER));
    assert_ne!(on_new_connection(full.with_replica_state(follower)).await.session_id, NO_SESSION);

    until("only one session is left", || test.broker().fetch_sessions.len() == 1).await;
    assert_eq!(on_new_connection(request(&[]).with_session_id(consumers).with_session_epoch(1)).await.error_code, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_rejoins_the_isr_of_an_idle_partition() {
    let test = leader(true).await;
    let mut follower = InSession::open(&test, true).await;
    let node = test.broker().node_id();
    let (replicas, isr) = (vec![node, FOLLOWER], vec![node]);
    let state = PartitionState { replicas, isr, leader: node, partition_epoch: 1, ..PartitionState::default() };
    test.broker().topics.change(|_| (vec![Record::PartitionChanged { id: TOPIC, partition: 2, state }], ())).unwrap();
    follower.fetch(&[]).await;
    let joins = partition(&test, 2).with_leader(|state| state.proposed().is_some() || state.isr().contains(&FOLLOWER));
    assert_eq!(joins, Some(true));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_fetch_that_waits_for_min_bytes_of_replicated_partitions_reads_nothing_until_they_are_committed() {
    let test = leader(true).await;
    let mut follower = InSession::open(&test, true).await;
    test.serve(17, request(&all_at_start())).await;
    let (set, size) = (retained(&test), append(&test, 0));
    let mut response = waiting(&test, request(&all_at_start()).with_min_bytes(10 * size));
    reads(&set);
    for index in 0..9 {
        follower.fetch(&[(index, 1)]).await;
        append(&test, index + 1);
        assert!((&mut response).now_or_never().is_none());
    }
    assert_eq!(reads(&set), 0);
    follower.fetch(&[(9, 1)]).await;
    assert_eq!(listed(&soon(response).await).iter().filter(|(_, has_records)| *has_records).count(), 10);
    assert_eq!(reads(&set), 10);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_without_a_session_gets_all_partitions_but_only_changed_ones_are_read() {
    let test = leader(false).await;
    let mut offsets = all_at_start();
    append(&test, 4);
    offsets[4].1 = 1;
    let first = test.serve(17, request(&offsets).with_isolation_level(READ_COMMITTED)).await;
    let set = retained(&test);
    assert_eq!(reads(&set), PARTITIONS as u64);
    assert_eq!(test.serve(17, request(&offsets).with_isolation_level(READ_COMMITTED)).await, first);
    assert_eq!(reads(&set), 0);
    // librdkafka rotates its partitions.
    offsets.rotate_left(1);
    append(&test, 7);
    let response = test.serve(17, request(&offsets).with_isolation_level(READ_COMMITTED)).await;
    assert_eq!(listed(&response), offsets.iter().map(|(index, _)| (*index, *index == 7)).collect::<Vec<_>>());
    assert_eq!(reads(&set), 1);
    // An append to a partition that the client no longer requests does not end the long poll.
    let mut response = waiting(&test, request(&[(0, 0)]));
    append(&test, 8);
    assert!((&mut response).now_or_never().is_none());
    assert_eq!(partition(&test, 9).armed_fetches(), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_session_is_authorized_again_for_another_principal_and_after_an_acl_change() {
    let authorizer = ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer");
    let test = leader_with(false, &[authorizer, ("allow.everyone.if.no.acl.found", "true")]).await;
    let add_acl = |permission| {
        let acl = Acl {
            resource_type: ResourceType::Topic,
            resource: "t".to_owned(),
            pattern: PatternType::Literal,
            principal: Principal::anonymous(),
            host: WILDCARD.to_owned(),
            operation: Operation::Read,
            permission,
        };
        let change = AccessChange::AclCreated { id: Uuid::new_v4(), acl };
        test.broker().topics.change(|_| (vec![Record::AccessChanged { change }], ())).unwrap();
    };
    let errors = |response: &FetchResponse| {
        response.responses.iter().flat_map(|topic| &topic.partitions).filter(|data| data.error_code != 0).count()
    };
    add_acl(Permission::Allow);
    let mut client = InSession::open(&test, false).await;
    let (own, authenticated) =
        (test.context(17), crate::api::Authenticated { principal: Principal::user("other"), by_token: false });
    let connection = Arc::new(ConnectionInfo {
        id: 2,
        listener: own.connection.listener.clone(),
        authenticated: authenticated.into(),
        login: None,
        worked: Default::default(),
        ..**own.connection
    });
    let Reply::Now(response) = client.request(&[]).handle(&Context { connection: &connection, ..own }) else {
        panic!("the fetch waits");
    };
    assert_eq!(errors(&response), PARTITIONS as usize);
    assert_eq!(errors(&client.fetch(&[]).await), 0);
    add_acl(Permission::Deny);
    assert_eq!(errors(&client.fetch(&[]).await), PARTITIONS as usize);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_metadata_change_of_another_topic_leaves_partitions_idle() {
    for is_follower in [false, true] {
        let test = leader(is_follower).await;
        let mut client = InSession::open(&test, is_follower).await;
        let (id, assignments) = (Uuid::new_v4(), vec![vec![test.broker().node_id()]]);
        let created = Record::TopicCreated { name: "other".to_owned(), id, assignments, configs: Configs::new() };
        test.broker().topics.change(|_| (vec![created], ())).unwrap();
        assert_eq!((listed(&client.fetch(&[]).await), reads(&client.set)), (vec![], 0));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_metadata_change_resolves_only_its_partitions() {
    let test = leader(true).await;
    test.create("other", 1, &[]);
    // For a client with a rack, each partition that is resolved again is also read, so the reads count the resolutions.
    let in_rack = || request(&all_at_start()).with_rack_id(StrBytes::from_static_str("a"));
    test.serve(17, in_rack()).await;
    let (set, node) = (retained(&test), test.broker().node_id());
    assert_eq!(reads(&set), PARTITIONS as u64);
    let other = test.broker().topics.find("other", 0).unwrap().topic_id();
    tokio::task::block_in_place(|| test.broker().topics.delete(&[other])).remove(0).unwrap();
    let (replicas, isr) = (vec![node, FOLLOWER], vec![node]);
    let state = PartitionState { replicas, isr, leader: node, partition_epoch: 1, ..PartitionState::default() };
    test.broker().topics.change(|_| (vec![Record::PartitionChanged { id: TOPIC, partition: 2, state }], ())).unwrap();
    test.serve(17, in_rack()).await;
    assert_eq!(reads(&set), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_idle_fetch_by_name_reads_the_topic_that_has_replaced_its_own() {
    let test = leader(false).await;
    test.create("other", 1, &[]);
    let by_name = || {
        let mut request = request(&all_at_start());
        request.topics.push(request.topics[0].clone().with_topic(topic("other")));
        request.topics[0].topic = topic("t");
        request.topics[1].partitions.truncate(1);
        request
    };
    test.serve(12, by_name()).await;
    let other = test.broker().topics.find("other", 0).unwrap().topic_id();
    tokio::task::block_in_place(|| test.broker().topics.delete(&[other])).remove(0).unwrap();
    test.create("other", 1, &[]);
    test.append("other", &[1]);
    assert_eq!(listed(&test.serve(12, by_name()).await).last(), Some(&(0, true)));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_set_of_mostly_rejected_partitions_is_not_retained() {
    let test = leader(false).await;
    for (indexes, is_retained) in [([0, 1, PARTITIONS], true), ([0, PARTITIONS, PARTITIONS + 1], false)] {
        test.serve(17, request(&indexes.map(|index| (index, 0)))).await;
        assert_eq!(test.broker().retained_fetches.take(test.context(17).connection.id).is_some(), is_retained);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_whose_set_cannot_be_kept_does_not_poll() {
    let test = leader(true).await;
    let sets = &test.broker().retained_fetches;
    assert!((100..110).all(|id| sets.put(id, SharedSet::default(), PARTITIONS_PER_CONNECTION, u64::MAX)));
    let replica = ReplicaState::default().with_replica_id(BrokerId(FOLLOWER)).with_replica_epoch(far_epoch(FOLLOWER));
    let request = request(&all_at_start()).with_replica_state(replica);
    test.serve(17, request.clone()).await;
    let mut next = Request::from_codec(17, request.with_max_wait_ms(LONG_MS));
    let ControlFlow::Continue((_, Awaited::Records(progress))) =
        fetch(&mut next, Default::default(), &test.context(17))
    else {
        panic!("the fetch does not wait")
    };
    assert!(!progress.is_complete(Wakeup::Pause, 1));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cold_partition_is_loaded_while_a_warm_one_is_served_from_a_set_that_is_not_retained() {
    let settings = [("log.retention.ms", "-1")];
    let test = leader_with(false, &settings).await;
    // The second timestamp is more than `segment.ms` later, so the log rolls.
    test.append("t", &[1]);
    test.append("t", &[1 << 40]);
    // After a restart, a sealed segment counts as cold (not cached) until its indexes are validated.
    let test = test.restart(&settings).await;
    append(&test, 1);
    let is_cold = || partition(&test, 0).log().probably_cold(0, 1 << 20);
    assert!(is_cold());
    let offsets = [0, 1, PARTITIONS, PARTITIONS + 1, PARTITIONS + 2].map(|index| (index, 0));
    assert_eq!(listed(&test.serve(17, request(&offsets)).await)[..2], [(0, false), (1, true)]);
    until("the cold partition is loaded", || !is_cold()).await;
    assert_eq!(listed(&test.serve(17, request(&offsets)).await)[..2], [(0, true), (1, true)]);
}

#[tokio::test(flavor = "multi_thread")]
async fn one_fetch_loads_all_cold_partitions_that_fit_into_its_response() {
    let settings = [("log.retention.ms", "-1")];
    let test = leader_with(false, &settings).await;
    for (index, timestamp) in (0..PARTITIONS).flat_map(|index| [(index, 1), (index, 1 << 40)]) {
        let (batches, now_ms) = ([testing::batch(&[timestamp])], test.broker().clock.now_ms());
        partition(&test, index).append(testing::from_client(&batches), None, now_ms, &mut Vec::new());
    }
    let test = test.restart(&settings).await;
    let cold = || (0..PARTITIONS).filter(|index| partition(&test, *index).log().probably_cold(0, 1 << 20)).count();
    assert_eq!(cold(), PARTITIONS as usize);
    // The limit of each partition is as large as that of the response.
    test.serve(17, request(&all_at_start())).await;
    until("all partitions are loaded", || cold() == 0).await;
}
