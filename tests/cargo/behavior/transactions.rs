//! What readers of committed records are told, version by version, while transactions are open, ended, and partly deleted.
//!
//! The broker does not ask for coordinators here: so a transaction is what a producer writes, and a marker ends it.

use std::sync::{Mutex, Weak};

use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::messages::create_partitions_request::CreatePartitionsTopic;
use jackdaw_test_support::messages::describe_producers_request::TopicRequest;
use jackdaw_test_support::messages::txn_offset_commit_request::{
    TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use jackdaw_test_support::messages::write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};
use jackdaw_test_support::messages::{
    CreatePartitionsRequest, DescribeProducersRequest, DescribeTransactionsRequest, EndTxnRequest, FetchRequest,
    GroupId, InitProducerIdRequest, ListOffsetsRequest, ProduceRequest, ProduceResponse, TransactionalId,
    TxnOffsetCommitRequest, WriteTxnMarkersRequest,
};
use jackdaw_test_support::producer::{Producer, Protocol, insist};
use jackdaw_test_support::requests::{self, text, topic};
use jackdaw_test_support::shared::topic_at;
use jackdaw_test_support::transactions::{COMMITTED, UNVERIFIED, aborted, end, fetch, record, texts, write};
use jackdaw_test_support::{Broker, Client, Options};

use crate::unique;

fn options() -> Options {
    Options::new().set(UNVERIFIED.0, UNVERIFIED.1)
}

fn unverified_topic(what: &str) -> (Client, String) {
    static SHARED: Mutex<Weak<Broker>> = Mutex::new(Weak::new());
    let broker = Broker::share(&SHARED, || options().start());
    topic_at(Client::keeping(broker), what, &[])
}

fn latest(client: &mut Client, version: i16, name: &str, isolation: i8) -> i64 {
    let request: ListOffsetsRequest = requests::list_offsets_request(name, 0, -1).with_isolation_level(isolation);
    client.call(version, &request).topics[0].partitions[0].offset
}

#[test]
fn an_open_transaction_bounds_readers_of_committed_records_in_every_version() {
    let (mut client, name) = unverified_topic("open");
    requests::produce(&mut client, &name, 0, &Batch::of(["before"]));
    assert_eq!(write(&mut client, &name, 7, 0, "in doubt"), 0);
    requests::produce(&mut client, &name, 0, &Batch::of(["after"]));
    for version in 4..=18 {
        let committed = fetch(&mut client, version, &name, COMMITTED, 0, 1 << 20);
        assert_eq!((committed.error_code, committed.high_watermark, committed.last_stable_offset), (0, 3, 1));
        assert_eq!((texts(&committed), aborted(&committed)), (vec!["before".to_owned()], Some(vec![])));
        let all = fetch(&mut client, version, &name, 0, 0, 1 << 20);
        assert_eq!((texts(&all).len(), all.last_stable_offset, aborted(&all)), (3, 1, None), "version {version}");
        let beyond = fetch(&mut client, version, &name, COMMITTED, 2, 1 << 20);
        assert_eq!((beyond.error_code, texts(&beyond).len()), (0, 0), "it waits there, and starts nowhere else");
    }
    for version in 2..=10 {
        assert_eq!(latest(&mut client, version, &name, COMMITTED), 1, "version {version}");
        assert_eq!(latest(&mut client, version, &name, 0), 3, "version {version}");
    }
    assert_eq!(end(&mut client, &name, 7, true), 0);
    assert_eq!(latest(&mut client, 10, &name, COMMITTED), 4);
    assert_eq!(texts(&fetch(&mut client, 12, &name, COMMITTED, 0, 1 << 20)).len(), 4, "the marker too");
}

#[test]
fn only_aborted_transactions_among_the_records_that_are_sent_are_told() {
    let (mut client, name) = unverified_topic("aborted");
    for producer in 1..=3 {
        requests::produce(&mut client, &name, 0, &Batch::of(["of nobody"]));
        assert_eq!(write(&mut client, &name, producer, 0, "aborted"), 0);
        assert_eq!(end(&mut client, &name, producer, false), 0);
    }
    for version in 4..=18 {
        let all = fetch(&mut client, version, &name, COMMITTED, 0, 1 << 20);
        assert_eq!(aborted(&all), Some(vec![(1, 1), (2, 4), (3, 7)]), "version {version}");
        let first = fetch(&mut client, version, &name, COMMITTED, 0, 1);
        assert_eq!((texts(&first).len(), aborted(&first)), (1, Some(vec![])), "version {version}");
        let second = fetch(&mut client, version, &name, COMMITTED, 1, 1);
        assert_eq!((texts(&second).len(), aborted(&second)), (1, Some(vec![(1, 1)])), "version {version}");
    }
}

#[test]
fn records_deleted_past_an_open_transaction_send_no_reader_back() {
    let mut broker = options().start();
    let mut client = broker.client();
    requests::create_topic(&mut client, "deleted", 1);
    assert_eq!(write(&mut client, "deleted", 7, 0, "in doubt"), 0);
    requests::produce(&mut client, "deleted", 0, &Batch::of(["a", "b", "c"]));
    requests::delete_records(&mut client, "deleted", 0, 3);
    for is_restarted in [false, true] {
        if is_restarted {
            broker.stop();
            broker.start_again();
            client = broker.client();
            while requests::list_offset(&mut client, "deleted", 0, -1) < 4 {}
        }
        let data = fetch(&mut client, 12, "deleted", COMMITTED, 3, 1 << 20);
        assert_eq!((data.error_code, data.log_start_offset, data.last_stable_offset), (0, 3, 3));
        assert_eq!(latest(&mut client, 10, "deleted", COMMITTED), 3);
    }
    assert_eq!(write(&mut client, "deleted", 7, 1, "goes on"), 0);
    assert_eq!(end(&mut client, "deleted", 7, false), 0);
    let data = fetch(&mut client, 12, "deleted", COMMITTED, 3, 1 << 20);
    assert_eq!((data.last_stable_offset, aborted(&data)), (6, Some(vec![(7, 0)])));
}

#[test]
fn a_hanging_transaction_is_found_by_its_producer_and_ended() {
    let (mut client, name) = unverified_topic("hanging");
    let producers = |client: &mut Client| {
        let asked = TopicRequest::default().with_name(topic(&name)).with_partition_indexes(vec![0]);
        let answer = client.call(0, &DescribeProducersRequest::default().with_topics(vec![asked]));
        let producers = answer.topics[0].partitions[0].active_producers.iter();
        producers.map(|it| (it.producer_id.0, it.last_sequence, it.current_txn_start_offset)).collect::<Vec<_>>()
    };
    requests::produce(&mut client, &name, 0, &Batch::of(["before"]));
    assert_eq!(write(&mut client, &name, 9, 0, "hangs"), 0);
    assert_eq!(producers(&mut client), [(9, 0, 1)]);
    assert_eq!(end(&mut client, &name, 9, false), 0);
    assert_eq!(producers(&mut client), [(9, 0, -1)]);
}

#[test]
fn a_transaction_without_its_coordinator_is_not_begun_and_what_comes_behind_it_is_written_after() {
    let broker = Broker::start();
    let mut client = broker.client();
    requests::create_topic(&mut client, "asked", 1);
    const NOT_ENOUGH_REPLICAS: i16 = 19; // every producer tries again after it
    assert_eq!(write(&mut client, "asked", 7, 0, "nobody knows it"), NOT_ENOUGH_REPLICAS);
    let batch = Batch::of(["nobody knows it"]).producer(7, 0, 0).transactional();
    let begun = requests::produce_request("asked", 0, -1, batch.bytes());
    let nameless = client.call(11, &begun).responses[0].partition_responses[0].error_code;
    assert_eq!(nameless, 53, "without a transactional id");
    let begun = begun.with_transactional_id(Some(TransactionalId(text("a producer"))));
    let first = client.send(11, &begun);
    let plain: Vec<i32> = (0..20)
        .map(|i| client.send(11, &requests::produce_request("asked", 0, -1, Batch::of([i.to_string()]).bytes())))
        .collect();
    let code = |answer: ProduceResponse| {
        let answer = &answer.responses[0].partition_responses[0];
        (answer.error_code, answer.base_offset)
    };
    let refused = client.recv::<ProduceRequest>(11, first);
    assert_eq!(code(refused), (NOT_ENOUGH_REPLICAS, -1));
    for (offset, sent) in plain.into_iter().enumerate() {
        let answer = client.recv::<ProduceRequest>(11, sent);
        assert_eq!(code(answer), (0, offset as i64));
    }
}

#[test]
fn a_write_that_comes_after_the_end_of_its_transaction_begins_none() {
    let (mut client, name) = crate::with_topic("late");
    let id = unique("txn");
    for (protocol, version, refusal) in [(Protocol::Old, 10, 48), (Protocol::Old, 11, 120), (Protocol::New, 12, 47)] {
        let mut producer = Producer::begin(&mut client, &id, protocol, 60_000);
        assert_eq!(producer.write(&mut client, &name, "in time"), 0);
        let late = record(&id, producer.identity, 1, &name, "too late");
        assert_eq!(producer.end(&mut client, true), 0);
        // Until its marker is there the transaction is open, and takes what comes.
        while latest(&mut client, 10, &name, COMMITTED) < latest(&mut client, 10, &name, 0) {}
        // Its coordinator may still be writing down that it is complete; producers are told to try again.
        let code = loop {
            let code = client.call(version, &late).responses[0].partition_responses[0].error_code;
            if code != 19 {
                break code;
            }
        };
        assert_eq!(code, refusal, "version {version}");
        let end = latest(&mut client, 10, &name, 0);
        assert_eq!(latest(&mut client, 10, &name, COMMITTED), end, "nothing was begun");
    }
}

#[test]
fn what_comes_late_of_one_transaction_does_nothing_to_the_next() {
    const FENCED: [i16; 2] = [47, 90]; // INVALID_PRODUCER_EPOCH, PRODUCER_FENCED
    let (mut client, name) = crate::with_topic("late");
    let id = unique("txn");
    let mut producer = Producer::begin(&mut client, &id, Protocol::New, 60_000);
    let before = producer.identity;
    assert_eq!(producer.write(&mut client, &name, "of the first"), 0);
    assert_eq!(producer.end(&mut client, true), 0);
    assert_eq!(producer.write(&mut client, &name, "of the second"), 0);
    let late = record(&id, before, 1, &name, "too late");
    let code = client.call(12, &late).responses[0].partition_responses[0].error_code;
    assert!(FENCED.contains(&code), "a write: {code}");
    let abort = EndTxnRequest::default()
        .with_transactional_id(TransactionalId(text(&id)))
        .with_producer_id(before.0.into())
        .with_producer_epoch(before.1);
    let code = client.call(5, &abort).error_code;
    assert!(FENCED.contains(&code), "an abort: {code}");
    assert_eq!(producer.end(&mut client, true), 0);
    while latest(&mut client, 10, &name, COMMITTED) < 4 {}
    let data = fetch(&mut client, 12, &name, COMMITTED, 0, 1 << 20);
    assert_eq!((data.high_watermark, aborted(&data).unwrap_or_default()), (4, Vec::new()));
}

#[test]
fn writes_behind_the_first_of_a_transaction_that_do_not_wait_for_it_keep_their_order() {
    let (mut client, name) = crate::with_topic("pipelined");
    let id = unique("txn");
    let mut producer = Producer::begin(&mut client, &id, Protocol::New, 60_000);
    let sent: Vec<i32> = (0..20)
        .map(|number| client.send(12, &record(&id, producer.identity, number, &name, &number.to_string())))
        .collect();
    for (offset, sent) in sent.into_iter().enumerate() {
        let answer = client.recv::<ProduceRequest>(12, sent);
        let answer = &answer.responses[0].partition_responses[0];
        assert_eq!((answer.error_code, answer.base_offset), (0, offset as i64));
    }
    assert_eq!(producer.end(&mut client, true), 0);
    while latest(&mut client, 10, &name, COMMITTED) < 21 {}
}

#[test]
fn transactions_that_follow_one_another_at_once_are_not_disturbed_by_the_markers_of_those_before() {
    for protocol in [Protocol::Old, Protocol::New] {
        let (mut client, name) = crate::with_topic("quick");
        let mut producer = Producer::begin(&mut client, &unique("txn"), protocol, 60_000);
        for round in 0..100 {
            assert_eq!(producer.write(&mut client, &name, "x"), 0, "{protocol:?}, round {round}");
            assert_eq!(producer.end(&mut client, round % 3 > 0), 0, "{protocol:?}, round {round}");
        }
        while latest(&mut client, 10, &name, COMMITTED) < 200 {}
    }
}

/// Leaves a transaction of the old protocol in PrepareAbort, with its marker written to `open` but rejected by `fenced`.
fn stuck_in_abort(client: &mut Client, id: &str) -> Producer {
    ["open", "fenced"].iter().for_each(|name| requests::create_topic(client, name, 1));
    let mut producer = Producer::begin(client, id, Protocol::Old, 600_000);
    assert_eq!((producer.write(client, "open", "in time"), producer.add(client, "fenced")), (0, 0));
    let fenced = WritableTxnMarkerTopic::default().with_name(topic("fenced")).with_partition_indexes(vec![0]);
    let marker = WritableTxnMarker::default()
        .with_producer_id(producer.identity.0.into())
        .with_producer_epoch(producer.identity.1)
        .with_coordinator_epoch(1_000)
        // An abort marker would abort the live transaction.
        .with_transaction_result(true)
        .with_topics(vec![fenced]);
    client.call(1, &WriteTxnMarkersRequest::default().with_markers(vec![marker]));
    assert_eq!(producer.end(client, false), 0);
    while latest(client, 10, "open", COMMITTED) < 2 {}
    producer
}

fn offset_commit(id: &str, (producer, epoch): (i64, i16), group: &str, name: &str) -> TxnOffsetCommitRequest {
    let partitions = vec![TxnOffsetCommitRequestPartition::default()];
    TxnOffsetCommitRequest::default()
        .with_transactional_id(TransactionalId(text(id)))
        .with_group_id(GroupId(text(group)))
        .with_producer_id(producer.into())
        .with_producer_epoch(epoch)
        .with_topics(vec![TxnOffsetCommitRequestTopic::default().with_name(topic(name)).with_partitions(partitions)])
}

#[test]
fn late_write_of_the_old_protocol_is_rejected_without_waiting_for_the_next_transaction() {
    let broker = Options::new().set("add.partitions.to.txn.retry.backoff.max.ms", 600_000).start();
    let mut client = broker.client();
    requests::coordinator(&mut client, "group");
    let producer = stuck_in_abort(&mut client, "late");
    let write = client.call(11, &record("late", producer.identity, 1, "open", "too late"));
    assert_eq!(write.responses[0].partition_responses[0].error_code, 19, "NOT_ENOUGH_REPLICAS");
    let commit = client.call(4, &offset_commit("late", producer.identity, "group", "open"));
    assert_eq!(commit.topics[0].partitions[0].error_code, 14, "COORDINATOR_LOAD_IN_PROGRESS");
}

#[test]
fn fenced_coordinator_logs_why_the_transaction_does_not_complete() {
    let broker = Broker::start();
    stuck_in_abort(&mut broker.client(), "stuck");
    broker.wait_for_log("transaction marker rejected with TRANSACTION_COORDINATOR_FENCED");
}

#[test]
fn txn_offset_commit_returns_transaction_abortable_only_from_version_4() {
    let (mut client, name) = crate::with_topic("abortable");
    let (id, group) = (unique("txn"), unique("group"));
    requests::coordinator(&mut client, &group);
    let producer = Producer::begin(&mut client, &id, Protocol::Old, 60_000);
    let without_add_offsets = offset_commit(&id, producer.identity, &group, &name);
    let code = |version| {
        insist(|| client.call(version, &without_add_offsets).topics[0].partitions[0].error_code, |code| *code)
    };
    assert_eq!([0, 1, 2, 3, 4].map(code), [48, 48, 48, 48, 120]);
}

#[test]
fn pipelined_requests_do_not_overtake_transactional_requests() {
    let (mut client, name) = crate::with_topic("order");
    let (id, group) = (unique("txn"), unique("group"));
    requests::coordinator(&mut client, &group);
    let producer = Producer::begin(&mut client, &id, Protocol::New, 60_000);
    let id = TransactionalId(text(&id));
    // Sends a request between a long poll and DescribeTransactions; returns the state and the epoch that follow it.
    macro_rules! state_after {
        ($version:expr, $kind:ty, $request:expr) => {{
            let poll = client.send(12, &requests::fetch_request(&name, 0, 0, 200, 1));
            let request = client.send($version, &$request);
            let describe =
                client.send(0, &DescribeTransactionsRequest::default().with_transactional_ids(vec![id.clone()]));
            client.recv::<FetchRequest>(12, poll);
            client.recv::<$kind>($version, request);
            let described = client.recv::<DescribeTransactionsRequest>(0, describe).transaction_states.remove(0);
            (described.transaction_state.to_string(), described.producer_epoch)
        }};
    }
    let (producer_id, epoch) = producer.identity;
    let init =
        InitProducerIdRequest::default().with_transactional_id(Some(id.clone())).with_transaction_timeout_ms(60_000);
    assert_eq!(state_after!(4, InitProducerIdRequest, init).1, epoch + 1);
    let commit = offset_commit(&id, (producer_id, epoch + 1), &group, &name);
    assert_eq!(state_after!(5, TxnOffsetCommitRequest, commit).0, "Ongoing");
    let abort = EndTxnRequest::default()
        .with_transactional_id(id.clone())
        .with_producer_id(producer_id.into())
        .with_producer_epoch(epoch + 1);
    assert!(state_after!(5, EndTxnRequest, abort).0.ends_with("Abort"));
}

#[test]
fn partition_count_of_internal_topics_cannot_change() {
    let broker = Broker::start();
    let mut client = broker.client();
    requests::coordinator(&mut client, "group");
    Producer::begin(&mut client, "txn", Protocol::New, 60_000);
    for name in ["__consumer_offsets", "__transaction_state"] {
        let before = requests::topic_id(&mut client, name).partitions.len();
        let more = CreatePartitionsTopic::default().with_name(topic(name)).with_count(51).with_assignments(None);
        let result = client.call(3, &CreatePartitionsRequest::default().with_topics(vec![more])).results.remove(0);
        assert_eq!(result.error_code, 17, "INVALID_TOPIC_EXCEPTION");
        assert!(result.error_message.unwrap().contains(name));
        assert_eq!(requests::topic_id(&mut client, name).partitions.len(), before);
    }
}
