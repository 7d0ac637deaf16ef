//! Idempotent producers: a batch sent twice is kept once, a gap or an old epoch is refused, and a restart forgets nothing.

use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::messages::describe_producers_request::TopicRequest;
use jackdaw_test_support::messages::{DescribeProducersRequest, InitProducerIdRequest, ProduceRequest};
use jackdaw_test_support::producer::{Producer, Protocol, insist};
use jackdaw_test_support::requests::{self, produce_bytes, producer_id, texts, topic};
use jackdaw_test_support::{Broker, Client, Cluster, Options, transactions, wire};

use crate::retention::until;
use crate::{client, unique, with_topic};

const OUT_OF_ORDER: i16 = 45;
const INVALID_EPOCH: i16 = 47;
const CORRUPT_MESSAGE: i16 = 2;
const UNKNOWN_TOPIC: i16 = 3;
const MESSAGE_TOO_LARGE: i16 = 10;
/// NOT_ENOUGH_REPLICAS
const POSTPONED: i16 = 19;

/// Error code and base offset of producing a batch of `count` records with this sequence.
fn send(client: &mut Client, name: &str, producer: (i64, i16), sequence: i32, count: i32) -> (i16, i64) {
    let values = (sequence..sequence + count).map(|i| i.to_string());
    let batch = Batch::of(values).producer(producer.0, producer.1, sequence);
    let answer = produce_bytes(client, name, 0, batch.bytes());
    (answer.error_code, answer.base_offset)
}

#[test]
fn every_producer_gets_an_id_of_its_own() {
    let mut client = client();
    let mut ids: Vec<i64> = (0..100).map(|_| producer_id(&mut client).0).collect();
    ids.sort_unstable();
    ids.dedup();
    assert_eq!(ids.len(), 100);
}

#[test]
fn every_version_gives_an_id() {
    let mut client = client();
    for version in 0..=5 {
        let request = InitProducerIdRequest::default().with_transactional_id(None).with_transaction_timeout_ms(1000);
        let response = client.call(version, &request);
        assert_eq!((response.error_code, response.producer_epoch), (0, 0), "version {version}");
        assert!(response.producer_id.0 >= 0);
    }
}

#[test]
fn a_batch_sent_again_is_acknowledged_with_its_first_offset_and_kept_once() {
    let (mut client, name) = with_topic("again");
    let me = producer_id(&mut client);
    for i in 0..5 {
        assert_eq!(send(&mut client, &name, me, i * 2, 2), (0, i64::from(i) * 2));
    }
    for i in 0..5 {
        assert_eq!(send(&mut client, &name, me, i * 2, 2), (0, i64::from(i) * 2), "one of the last five");
    }
    assert_eq!(texts(&mut client, &name, 0), (0..10).map(|i| i.to_string()).collect::<Vec<_>>());
}

#[test]
fn a_gap_or_a_batch_from_long_ago_is_out_of_order() {
    let (mut client, name) = with_topic("gap");
    let me = producer_id(&mut client);
    for i in 0..7 {
        assert_eq!(send(&mut client, &name, me, i, 1).0, 0);
    }
    assert_eq!(send(&mut client, &name, me, 9, 1).0, OUT_OF_ORDER);
    assert_ne!(send(&mut client, &name, me, 0, 1).0, 0, "older than the last five batches");
    assert_eq!(send(&mut client, &name, me, 7, 1), (0, 7), "what is refused changes nothing");
}

#[test]
fn a_higher_epoch_starts_over_and_fences_the_lower_one() {
    let (mut client, name) = with_topic("epoch");
    let (id, epoch) = producer_id(&mut client);
    assert_eq!(send(&mut client, &name, (id, epoch), 0, 3).0, 0);
    assert_eq!(send(&mut client, &name, (id, epoch + 1), 3, 1).0, OUT_OF_ORDER, "a new epoch begins at sequence 0");
    assert_eq!(send(&mut client, &name, (id, epoch + 1), 0, 1), (0, 3));
    assert_eq!(send(&mut client, &name, (id, epoch), 3, 1).0, INVALID_EPOCH);
}

#[test]
fn a_producer_bumps_its_own_epoch_when_it_asks_again() {
    let mut client = client();
    let (id, epoch) = producer_id(&mut client);
    let request = InitProducerIdRequest::default()
        .with_transactional_id(None)
        .with_producer_id(id.into())
        .with_producer_epoch(epoch);
    let response = client.call(4, &request.with_transaction_timeout_ms(1000));
    assert_eq!(response.error_code, 0);
    let bumped = (response.producer_id.0, response.producer_epoch);
    assert!(bumped == (id, epoch + 1) || bumped.0 != id, "{bumped:?}");
}

#[test]
fn sequences_wrap_around_after_the_largest() {
    let (mut client, name) = with_topic("wrap");
    let (id, epoch) = producer_id(&mut client);
    let mut at = |sequence: i32, count: usize| {
        let batch = Batch::of(vec!["x"; count]).producer(id, epoch, sequence);
        produce_bytes(&mut client, &name, 0, batch.bytes()).error_code
    };
    assert_eq!([at(i32::MAX - 1, 1), at(i32::MAX - 1, 1), at(i32::MAX, 1)], [POSTPONED, 0, 0]);
    assert_eq!(at(0, 1), 0, "the sequence after 2147483647 is 0");
}

#[test]
fn a_new_log_does_not_accept_the_second_batch_before_the_first() {
    let (mut client, name) = with_topic("second");
    let me = producer_id(&mut client);
    let errors = [1, 2, 0, 1, 2].map(|sequence| send(&mut client, &name, me, sequence, 1).0);
    assert_eq!(errors, [POSTPONED, POSTPONED, 0, 0, 0], "the first batch was overtaken");
    assert_eq!(texts(&mut client, &name, 0), ["0", "1", "2"]);
}

#[test]
fn a_running_producer_continues_in_a_new_log_with_its_oldest_batch() {
    for reconnects in [false, true] {
        let (mut connection, name) = with_topic("continues");
        let me = producer_id(&mut connection);
        assert_eq!([70, 71].map(|sequence| send(&mut connection, &name, me, sequence, 1).0), [POSTPONED; 2]);
        if reconnects {
            connection = client();
        }
        assert_eq!([70, 71].map(|sequence| send(&mut connection, &name, me, sequence, 1).0), [0; 2]);
    }
}

#[test]
fn a_transaction_continues_in_a_new_log_without_an_error_that_aborts_it() {
    let broker = Options::new().set("transaction.state.log.num.partitions", 1).start();
    let mut client = broker.client();
    requests::create_topic(&mut client, "new", 1);
    let producer = Producer::begin(&mut client, "running", Protocol::Old, 600_000);
    assert_eq!(producer.add(&mut client, "new"), 0);
    let errors = [70, 71, 70, 71].map(|sequence| {
        let request = transactions::record("running", producer.identity, sequence, "new", "value");
        client.call(9, &request).responses[0].partition_responses[0].error_code
    });
    assert_eq!(errors, [POSTPONED, POSTPONED, 0, 0]);
}

#[test]
fn a_batch_does_not_overtake_one_that_was_rejected_before_the_topic_existed() {
    let (mut client, name) = (client(), unique("late"));
    let me = producer_id(&mut client);
    assert_eq!([5, 6].map(|sequence| send(&mut client, &name, me, sequence, 1).0), [UNKNOWN_TOPIC; 2]);
    assert_eq!(send(&mut client, &name, me, 5, 1).0, UNKNOWN_TOPIC);
    requests::create_topic(&mut client, &name, 1);
    requests::produce(&mut client, &name, 0, &Batch::of(["other"]));
    let errors = [6, 5, 6].map(|sequence| send(&mut client, &name, me, sequence, 1).0);
    assert_eq!(errors, [POSTPONED, 0, 0], "the rejected batch was overtaken");
}

#[test]
fn pipelined_batches_wait_for_one_that_is_split_and_not_for_one_that_is_dropped() {
    let (mut client, name) = (client(), unique("split"));
    requests::create_topic_with(&mut client, &name, 1, &[("max.message.bytes", "1000")]);
    requests::produce(&mut client, &name, 0, &Batch::of(["other"]));
    // Sends a batch that is too large together with the two after it.
    let mut pipeline = |(id, epoch), records: i32| {
        let large = Batch::of((0..records).map(|_| [0; 1000])).producer(id, epoch, 0);
        let batches =
            [large, Batch::of(["a"]).producer(id, epoch, records), Batch::of(["b"]).producer(id, epoch, records + 1)];
        let frames = batches.map(|batch| wire::encode(9, 1, &requests::produce_request(&name, 0, -1, batch.bytes())));
        client.send_bytes(&frames.map(|frame| wire::framed(&frame)).concat());
        [(); 3].map(|()| client.recv::<ProduceRequest>(9, 1).responses[0].partition_responses[0].error_code)
    };
    assert_eq!(pipeline((900_001, 0), 1), [MESSAGE_TOO_LARGE, 0, 0]);
    for id in [900_002, 900_003] {
        assert_eq!(pipeline((id, 0), 2), [MESSAGE_TOO_LARGE, POSTPONED, POSTPONED], "it was overtaken");
    }
    assert_eq!([0, 1, 2, 3].map(|sequence| send(&mut client, &name, (900_002, 0), sequence, 1).0), [0; 4]);
    assert_eq!([2, 3].map(|sequence| send(&mut client, &name, (900_003, 0), sequence, 1).0), [0; 2], "it gave up");
    assert_eq!(send(&mut client, &name, (900_004, 0), 70, 1).0, 0, "nothing of this producer was rejected");
}

#[test]
fn a_batch_after_a_rejected_one_is_out_of_order_only_when_it_is_retried_as_the_oldest() {
    let (mut client, name) = with_topic("after-rejected");
    let me = producer_id(&mut client);
    let corrupt = |client: &mut Client, sequence| {
        let mut bytes = Batch::of(["x"]).producer(me.0, me.1, sequence).bytes().to_vec();
        *bytes.last_mut().unwrap() ^= 1;
        assert_eq!(produce_bytes(client, &name, 0, bytes.into()).error_code, CORRUPT_MESSAGE);
    };
    assert_eq!(send(&mut client, &name, me, 0, 1).0, 0);
    corrupt(&mut client, 1);
    let errors = [2, 3, 1, 2, 3].map(|sequence| send(&mut client, &name, me, sequence, 1).0);
    assert_eq!(errors, [POSTPONED, POSTPONED, 0, 0, 0]);
    corrupt(&mut client, 4);
    let errors = [5, 6, 5, 6].map(|sequence| send(&mut client, &name, me, sequence, 1).0);
    assert_eq!(errors, [POSTPONED, POSTPONED, OUT_OF_ORDER, OUT_OF_ORDER], "batch 4 is never retried");
    assert_eq!(texts(&mut client, &name, 0), ["0", "1", "2", "3"]);
}

#[test]
fn a_batch_whose_predecessor_may_have_gone_to_another_broker_is_postponed_once() {
    let cluster = Cluster::start(3);
    cluster.create_topic("elsewhere", 1, 1, &[("min.insync.replicas", "1")]);
    let mut client = cluster.client(cluster.leader("elsewhere", 0));
    let mut error = |sequence| send(&mut client, "elsewhere", (7, 0), sequence, 1).0;
    assert_eq!(insist(|| error(0), |code| *code), 0);
    assert_eq!([2, 1, 2].map(&mut error), [POSTPONED, 0, 0]);
    assert_eq!([4, 4].map(&mut error), [POSTPONED, OUT_OF_ORDER]);
}

#[test]
fn producers_do_not_disturb_each_other() {
    let (mut client, name) = with_topic("two");
    let (one, two) = (producer_id(&mut client), producer_id(&mut client));
    for i in 0..10 {
        assert_eq!(send(&mut client, &name, one, i, 1).0, 0);
        assert_eq!(send(&mut client, &name, two, i, 1).0, 0);
        assert_eq!(send(&mut client, &name, one, i, 1).0, 0);
    }
    assert_eq!(texts(&mut client, &name, 0).len(), 20);
}

#[test]
fn producers_are_described() {
    let (mut client, name) = with_topic("described");
    let (id, epoch) = producer_id(&mut client);
    send(&mut client, &name, (id, epoch), 0, 5);
    let wanted = TopicRequest::default().with_name(topic(&name)).with_partition_indexes(vec![0, 7]);
    let response = client.call(0, &DescribeProducersRequest::default().with_topics(vec![wanted]));
    let partitions = &response.topics[0].partitions;
    assert_eq!(partitions[0].active_producers.len(), 1);
    let found = &partitions[0].active_producers[0];
    assert_eq!((found.producer_id.0, found.producer_epoch, found.last_sequence), (id, i32::from(epoch), 4));
    assert_eq!(found.current_txn_start_offset, -1);
    assert_eq!(partitions[1].error_code, 3);
}

#[test]
fn a_producer_that_writes_no_more_is_forgotten() {
    let settings = [("producer.id.expiration.ms", 400), ("producer.id.expiration.check.interval.ms", 20)];
    let broker = settings.iter().fold(Options::new(), |options, (key, value)| options.set(key, value)).start();
    let mut client = broker.client();
    requests::create_topic(&mut client, "short-lived", 1);
    for _ in 0..5 {
        let me = producer_id(&mut client);
        assert_eq!(send(&mut client, "short-lived", me, 0, 1).0, 0);
    }
    let wanted = TopicRequest::default().with_name(topic("short-lived")).with_partition_indexes(vec![0]);
    let request = DescribeProducersRequest::default().with_topics(vec![wanted]);
    until("nobody is known", || client.call(0, &request).topics[0].partitions[0].active_producers.is_empty());
    assert_eq!(texts(&mut client, "short-lived", 0).len(), 5);
}

#[test]
fn duplicates_are_known_after_a_clean_stop_and_after_a_kill() {
    let mut broker = Broker::start();
    let name = unique("restart");
    let mut client = broker.client();
    requests::create_topic(&mut client, &name, 1);
    let me = producer_id(&mut client);
    for i in 0..3 {
        send(&mut client, &name, me, i, 1);
    }
    broker.kill();
    broker.start_again();
    let mut client = broker.client();
    assert_eq!(send(&mut client, &name, me, 2, 1), (0, 2), "known after a kill");
    assert_eq!(send(&mut client, &name, me, 3, 1), (0, 3));
    broker.stop();
    broker.start_again();
    let mut client = broker.client();
    for i in 0..4 {
        assert_eq!(
            send(&mut client, &name, me, i, 1),
            (0, i64::from(i)),
            "all that were in flight, after a clean stop"
        );
    }
    assert_eq!(send(&mut client, &name, me, 5, 1).0, OUT_OF_ORDER);
    assert_eq!(texts(&mut client, &name, 0), ["0", "1", "2", "3"]);
    assert_ne!(producer_id(&mut client).0, me.0, "ids are not given twice");
}
