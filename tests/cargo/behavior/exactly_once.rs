//! Transactions from end to end: committed records count once and everywhere, aborted ones never, whoever fails.

use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::messages::offset_fetch_request::OffsetFetchRequestTopic;
use jackdaw_test_support::messages::update_features_request::FeatureUpdateKey;
use jackdaw_test_support::messages::{ApiVersionsRequest, GroupId, OffsetFetchRequest, UpdateFeaturesRequest};
use jackdaw_test_support::producer::{Producer, Protocol, insist};
use jackdaw_test_support::requests::{self, text, topic};
use jackdaw_test_support::transactions::{COMMITTED, fetch, texts};
use jackdaw_test_support::{Broker, Client, Options};

use crate::{unique, with_topic};

const BOTH: [Protocol; 2] = [Protocol::Old, Protocol::New];
const MINUTE: i32 = 60_000;
const INVALID_PRODUCER_EPOCH: i16 = 47;
const INVALID_TXN_STATE: i16 = 48;
const PRODUCER_FENCED: i16 = 90;

/// What a reader of committed records sees, once no transaction is open. The values of markers begin with their version, 0.
fn committed(client: &mut Client, name: &str) -> Vec<String> {
    let read = |client: &mut Client| fetch(client, 12, name, COMMITTED, 0, 1 << 20);
    let data = loop {
        let data = read(client);
        if data.last_stable_offset == data.high_watermark {
            break data;
        }
    };
    let aborted: Vec<i64> = data.aborted_transactions.iter().flatten().map(|txn| txn.producer_id.0).collect();
    assert!(aborted.is_empty(), "the test reads topics without aborted records only");
    texts(&data).into_iter().filter(|text| !text.starts_with('\0')).collect()
}

fn offset(client: &mut Client, group: &str, name: &str) -> i64 {
    let asked = OffsetFetchRequestTopic::default().with_name(topic(name)).with_partition_indexes(vec![0]);
    let request = OffsetFetchRequest::default().with_group_id(GroupId(text(group))).with_topics(Some(vec![asked]));
    let answer = insist(
        || client.call(7, &request.clone().with_require_stable(true)),
        |answer| {
            let unstable = answer.topics.iter().flat_map(|topic| &topic.partitions).map(|it| it.error_code).max();
            // UNSTABLE_OFFSET_COMMIT: the markers are on their way.
            if unstable == Some(88) { 14 } else { answer.error_code }
        },
    );
    let of = answer.topics.iter().find(|topic| topic.name.as_str() == name);
    of.map_or(-1, |topic| topic.partitions[0].committed_offset)
}

#[test]
fn a_transaction_over_several_topics_and_a_group_is_there_whole_or_not_at_all() {
    for protocol in BOTH {
        let (mut client, from) = with_topic("from");
        let (_, to) = with_topic("to");
        let (_, never) = with_topic("never");
        let group = unique("group");
        requests::coordinator(&mut client, &group);
        let mut producer = Producer::begin(&mut client, &unique("txn"), protocol, MINUTE);
        assert_eq!(producer.write(&mut client, &never, "aborted"), 0);
        assert_eq!(producer.commit_offset(&mut client, &group, &from, 7), 0);
        assert_eq!(producer.end(&mut client, false), 0);
        assert_eq!(offset(&mut client, &group, &from), -1, "{protocol:?}");
        for (round, value) in ["first", "second", "third"].into_iter().enumerate() {
            assert_eq!(producer.write(&mut client, &from, value), 0);
            assert_eq!(producer.write(&mut client, &to, value), 0);
            assert_eq!(producer.commit_offset(&mut client, &group, &from, round as i64), 0);
            assert_eq!(producer.end(&mut client, true), 0);
            assert_eq!(offset(&mut client, &group, &from), round as i64, "{protocol:?}");
        }
        for name in [&from, &to] {
            assert_eq!(committed(&mut client, name), ["first", "second", "third"], "{protocol:?}");
        }
        let data = fetch(&mut client, 12, &never, COMMITTED, 0, 1 << 20);
        assert_eq!(data.aborted_transactions.map(|aborted| aborted.len()), Some(1));
    }
}

#[test]
fn who_takes_over_a_transactional_id_aborts_what_is_open_and_fences_its_producer() {
    for protocol in BOTH {
        let (mut client, name) = with_topic("fenced");
        let id = unique("txn");
        let mut zombie = Producer::begin(&mut client, &id, protocol, MINUTE);
        assert_eq!(zombie.write(&mut client, &name, "of the zombie"), 0);
        let mut next = Producer::begin(&mut client, &id, protocol, MINUTE);
        assert!(next.identity > zombie.identity);
        let fenced = [INVALID_PRODUCER_EPOCH, PRODUCER_FENCED];
        assert!(fenced.contains(&zombie.write(&mut client, &name, "too late")), "{protocol:?}");
        assert!(fenced.contains(&zombie.end(&mut client, true)), "{protocol:?}");
        assert_eq!(next.write(&mut client, &name, "of the next"), 0);
        assert_eq!(next.end(&mut client, true), 0);
        let data = fetch(&mut client, 12, &name, COMMITTED, 0, 1 << 20);
        assert_eq!(data.aborted_transactions.map(|aborted| aborted.len()), Some(1), "{protocol:?}");
    }
}

#[test]
fn a_transaction_that_takes_too_long_is_aborted_and_readers_go_on() {
    for protocol in BOTH {
        let (mut client, name) = with_topic("late");
        let mut producer = Producer::begin(&mut client, &unique("txn"), protocol, 100);
        // On a busy machine the time may be over before the write.
        while producer.write(&mut client, &name, "in doubt") != 0 {
            assert_eq!(producer.take_over(&mut client, 100), 0);
        }
        requests::produce(&mut client, &name, 0, &Batch::of(["behind it"]));
        let is_open = |client: &mut Client| {
            let data = fetch(client, 12, &name, COMMITTED, 0, 1 << 20);
            data.last_stable_offset < data.high_watermark
        };
        while is_open(&mut client) {}
        assert_ne!(producer.end(&mut client, true), 0, "{protocol:?}: it was aborted");
        assert_eq!(producer.take_over(&mut client, MINUTE), 0, "{protocol:?}: it may go on");
        assert_eq!(producer.write(&mut client, &name, "again"), 0);
        assert_eq!(producer.end(&mut client, true), 0);
    }
}

#[test]
fn a_transaction_goes_on_after_the_broker_was_killed_and_its_end_reaches_every_partition() {
    for protocol in BOTH {
        let mut broker = Options::new().set("group.initial.rebalance.delay.ms", 0).start();
        let mut client = broker.client();
        for name in ["one", "two"] {
            requests::create_topic(&mut client, name, 1);
        }
        requests::coordinator(&mut client, "g");
        let mut producer = Producer::begin(&mut client, "txn", protocol, MINUTE);
        assert_eq!(producer.write(&mut client, "one", "before"), 0);
        assert_eq!(producer.commit_offset(&mut client, "g", "one", 5), 0);
        broker.kill();
        broker.start_again();
        let mut client = broker.client();
        assert_eq!(producer.write(&mut client, "two", "after"), 0, "{protocol:?}");
        assert_eq!(producer.end(&mut client, true), 0, "{protocol:?}");
        // The decision stands; the markers may still be missing.
        broker.kill();
        broker.start_again();
        let mut client = broker.client();
        assert_eq!(committed(&mut client, "one"), ["before"], "{protocol:?}");
        assert_eq!(committed(&mut client, "two"), ["after"], "{protocol:?}");
        assert_eq!(offset(&mut client, "g", "one"), 5, "{protocol:?}");
    }
}

#[test]
fn an_end_without_a_transaction_and_one_that_comes_again_have_their_codes() {
    let (mut client, name) = with_topic("ends");
    let mut old = Producer::begin(&mut client, &unique("txn"), Protocol::Old, MINUTE);
    assert_eq!(old.end(&mut client, true), INVALID_TXN_STATE);
    assert_eq!(old.write(&mut client, &name, "x"), 0);
    assert_eq!((old.end(&mut client, true), old.end(&mut client, true)), (0, 0), "an answer may get lost");
    assert_eq!(old.end(&mut client, false), INVALID_TXN_STATE);
    let mut new = Producer::begin(&mut client, &unique("txn"), Protocol::New, MINUTE);
    assert_eq!(new.end(&mut client, true), INVALID_TXN_STATE);
    assert_eq!(new.write(&mut client, &name, "y"), 0);
    let before = new.identity;
    assert_eq!(new.end(&mut client, true), 0);
    let after = std::mem::replace(&mut new.identity, before);
    assert_eq!(new.end(&mut client, true), 0, "an answer may get lost");
    assert_eq!(new.identity, after);
}

#[test]
fn the_version_of_transactions_can_be_set_back_and_stays_so() {
    let mut broker = Broker::start();
    let level = |client: &mut Client| {
        let asked = ApiVersionsRequest::default()
            .with_client_software_name(text("test"))
            .with_client_software_version(text("1"));
        let features = client.call(4, &asked).finalized_features;
        features.iter().find(|feature| feature.name.as_str() == "transaction.version").map(|it| it.max_version_level)
    };
    let set = |client: &mut Client, level, kind| {
        let update = FeatureUpdateKey::default()
            .with_feature(text("transaction.version"))
            .with_max_version_level(level)
            .with_upgrade_type(kind);
        client.call(1, &UpdateFeaturesRequest::default().with_feature_updates(vec![update])).error_code
    };
    let mut client = broker.client();
    assert_eq!(level(&mut client), Some(2));
    assert_eq!(set(&mut client, 1, 1), 95, "a downgrade must be called one");
    assert_eq!((set(&mut client, 1, 2), level(&mut client)), (0, Some(1)));
    broker.stop();
    broker.start_again();
    let mut client = broker.client();
    assert_eq!(level(&mut client), Some(1));
    assert_eq!((set(&mut client, 2, 1), level(&mut client)), (0, Some(2)));
}
