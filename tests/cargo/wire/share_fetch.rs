//! ShareFetch and ShareAcknowledge.

mod bad_input;
mod counts;
mod dead_letters;

use std::sync::{Arc, Mutex, Weak};

use jackdaw_protocol::messages as v2;
use jackdaw_test_support::batch::{self, Batch};
use jackdaw_test_support::messages::alter_client_quotas_request::{EntityData, EntryData, OpData};
use jackdaw_test_support::messages::share_fetch_request::ForgottenTopic;
use jackdaw_test_support::messages::{AlterClientQuotasRequest, ShareAcknowledgeRequest, ShareFetchRequest};
use jackdaw_test_support::scrape::{LISTENER, Scrape};
use jackdaw_test_support::share_consumer::{self, ACCEPT, RELEASE, ShareConsumer, WAIT_MS, acquired};
use jackdaw_test_support::wire::Quiet;
use jackdaw_test_support::{Broker, Client, Options, requests, transactions};
use kafka_protocol::protocol::{Decodable, Encodable};

use crate::unique;

const INVALID_REQUEST: i16 = 42;
const INVALID_RECORD_STATE: i16 = 121;
const RENEW: i8 = 4;
/// Longer than any test waits.
const LONG_BACKOFF: (&str, &str) = ("share.redelivery.backoff.ms", "300000");

/// A topic of one partition, and a share group of the same name.
struct Queue {
    broker: Arc<Broker>,
    admin: Client,
    name: String,
}

/// Released records are available at once, unless a test gives its group a backoff.
fn options() -> Options {
    Options::new()
        .set("group.share.redelivery.backoff.ms", 0)
        .set("share.coordinator.state.topic.num.partitions", 1)
        .set("group.share.min.record.lock.duration.ms", 1000)
        .set(transactions::UNVERIFIED.0, transactions::UNVERIFIED.1)
}

impl Queue {
    /// The group starts at offset 0.
    fn new(settings: &[(&str, &str)]) -> Queue {
        Queue::starting_at(0, settings)
    }

    fn starting_at(offset: i64, settings: &[(&str, &str)]) -> Queue {
        static SHARED: Mutex<Weak<Broker>> = Mutex::new(Weak::new());
        Queue::on(Broker::share(&SHARED, || options().start()), offset, settings)
    }

    fn on(broker: Arc<Broker>, offset: i64, settings: &[(&str, &str)]) -> Queue {
        let (mut admin, name) = (broker.client(), unique("queue"));
        requests::create_topic(&mut admin, &name, 1);
        settings.iter().for_each(|(key, value)| share_consumer::set(&mut admin, &name, key, value));
        let mut queue = Queue { broker, admin, name };
        queue.initialize(1, offset);
        queue
    }

    fn initialize(&mut self, state_epoch: i32, offset: i64) {
        let Queue { broker, admin, name } = self;
        broker.wait_for("share state", || share_consumer::try_initialize(admin, name, name, state_epoch, offset));
    }

    /// Produces one batch.
    fn produce(&mut self, records: usize) {
        let batch = Batch::of((0..records).map(|index| format!("record {index}"))).key("key");
        requests::produce(&mut self.admin, &self.name, 0, &batch);
    }

    fn consumer(&self) -> ShareConsumer {
        ShareConsumer::new(self.broker.client(), &self.name, &self.name)
    }

    /// A consumer whose fetch waits, and that fetch's correlation id.
    fn waiting_consumer(&self) -> (ShareConsumer, i32) {
        let mut consumer = self.consumer();
        let sent = consumer.send_fetch(500);
        assert_eq!(consumer.client.quiet(), Quiet::Open);
        (consumer, sent)
    }
}

/// A request of version 1 as the type that has version 2.
fn upgraded<R: Decodable>(request: &impl Encodable) -> R {
    let mut bytes = bytes::BytesMut::new();
    request.encode(&mut bytes, 1).unwrap();
    R::decode(&mut bytes.freeze(), 1).unwrap()
}

#[test]
fn members_get_whole_batches_and_released_records_again() {
    let mut queue = Queue::new(&[]);
    queue.produce(3);
    queue.produce(100);
    let (mut a, mut b) = (queue.consumer(), queue.consumer());
    assert_eq!(a.fetch(1), [(0, 2, 1)]);
    let data = b.poll(WAIT_MS);
    assert_eq!((data.current_leader.leader_id, data.current_leader.leader_epoch), (-1, -1));
    let offsets: Vec<_> = batch::read(data.records.unwrap()).iter().map(|record| record.offset).collect();
    assert_eq!(offsets, Vec::from_iter(3..103));
    assert_eq!(a.acknowledge_and_fetch(0, 2, &[ACCEPT, RELEASE, ACCEPT]), [(1, 1, 2)]);
}

#[test]
fn share_fetches_count_in_the_traffic_of_their_topic() {
    let mut queue = Queue::on(Arc::new(options().set(LISTENER.0, LISTENER.1).start()), 0, &[]);
    queue.produce(3);
    let bytes = queue.consumer().poll(WAIT_MS).records.unwrap().len();
    let scrape = Scrape::of(&queue.broker.said());
    let counts = ["bytesin", "bytesout", "totalfetchrequests"].map(|metric| scrape.of_topic(metric, &queue.name));
    assert_eq!(counts, [bytes, bytes, 1]);
}

#[test]
fn version_2_acquires_an_exact_number_and_renews_locks() {
    let mut queue = Queue::new(&[]);
    queue.produce(10);
    let mut a = queue.consumer();
    let request: v2::ShareFetchRequest = upgraded(&a.request(4, WAIT_MS));
    let response = a.client.call(2, &request.with_share_acquire_mode(1));
    let range = &response.responses[0].partitions[0].acquired_records[0];
    assert_eq!((range.first_offset, range.last_offset, response.acquisition_lock_timeout_ms), (0, 3, 30_000));
    let mut renew = |is_declared| {
        let request: v2::ShareAcknowledgeRequest = upgraded(&a.acknowledgement(0, 3, &[RENEW]));
        a.client.call(2, &request.with_is_renew_ack(is_declared)).responses[0].partitions[0].error_code
    };
    assert_eq!((renew(true), renew(false)), (0, INVALID_REQUEST));
    share_consumer::set(&mut queue.admin, &queue.name, "share.renew.acknowledge.enable", "false");
    assert_eq!(renew(true), INVALID_RECORD_STATE);
    let request: v2::ShareFetchRequest = upgraded(&a.request(4, 0));
    assert_eq!(a.client.call(2, &request.with_is_renew_ack(true)).error_code, INVALID_REQUEST);
}

#[test]
fn waiting_members_take_turns() {
    let mut queue = Queue::new(&[]);
    let mut waiting = [queue.waiting_consumer(), queue.waiting_consumer(), queue.waiting_consumer()];
    for offset in 0..6 {
        queue.produce(1);
        let (consumer, sent) = &mut waiting[offset as usize % 3];
        assert_eq!(consumer.receive(*sent), [(offset, offset, 1)]);
        *sent = consumer.send_fetch(500);
        assert_eq!(consumer.client.quiet(), Quiet::Open);
    }
}

#[test]
fn a_full_window_wakes_a_waiting_member_when_it_moves() {
    let mut queue = Queue::new(&[("share.partition.max.record.locks", "100")]);
    queue.produce(100);
    queue.produce(5);
    let mut a = queue.consumer();
    assert_eq!(a.fetch(500), [(0, 99, 1)]);
    let (mut b, sent) = queue.waiting_consumer();
    assert_eq!(a.acknowledge(0, 99, &[ACCEPT]), 0);
    assert_eq!(b.receive(sent), [(100, 104, 1)]);
}

#[test]
fn a_fetch_acquires_nothing_until_it_has_its_minimum_of_bytes() {
    let mut queue = Queue::new(&[]);
    queue.produce(1);
    let mut a = queue.consumer();
    let request = a.request(500, WAIT_MS).with_min_bytes(1000);
    let sent = a.client.send(1, &request);
    assert_eq!(a.client.quiet(), Quiet::Open);
    queue.produce(100);
    assert_eq!(a.receive(sent), [(0, 100, 1)]);
}

#[test]
fn an_expired_lock_passes_to_another_member() {
    let mut queue = Queue::new(&[("share.record.lock.duration.ms", "1000")]);
    queue.produce(2);
    let (mut a, mut b) = (queue.consumer(), queue.consumer());
    assert_eq!(a.fetch(500), [(0, 1, 1)]);
    assert_eq!(b.fetch(500), [(0, 1, 2)]);
    assert_eq!(a.acknowledge(0, 1, &[ACCEPT]), INVALID_RECORD_STATE);
}

/// KAFKA-19972.
#[test]
fn a_closed_connection_releases_records_up_to_the_delivery_limit() {
    let mut queue = Queue::new(&[("share.delivery.count.limit", "3")]);
    queue.produce(1);
    queue.produce(1);
    let mut holder = queue.consumer();
    assert_eq!(holder.fetch(1), [(0, 0, 1)]);
    for count in 1..=3 {
        assert_eq!(queue.consumer().fetch(1), [(1, 1, count)]);
    }
    queue.produce(1);
    assert_eq!(holder.fetch(500), [(2, 2, 1)]);
}

/// KAFKA-19950.
#[test]
fn a_session_keeps_its_locks_when_it_is_reopened_on_another_connection() {
    let mut queue = Queue::new(&[]);
    queue.produce(1);
    let mut a = queue.consumer();
    assert_eq!(a.fetch(500), [(0, 0, 1)]);
    let first = std::mem::replace(&mut a.client, queue.broker.client());
    a.epoch = 0;
    assert_eq!(a.poll(0).acquired_records, []);
    drop(first);
    let _still_waits = queue.waiting_consumer();
    assert_eq!(a.acknowledge(0, 0, &[ACCEPT]), 0);
}

#[test]
fn closing_a_session_ends_its_waiting_fetch_and_releases_its_records_without_a_backoff() {
    let mut queue = Queue::new(&[LONG_BACKOFF]);
    queue.produce(3);
    let mut a = queue.consumer();
    assert_eq!(a.fetch(500), [(0, 2, 1)]);
    let fetch = a.send_fetch(500);
    let request = a.acknowledgement(0, 1, &[ACCEPT, RELEASE]).with_share_session_epoch(-1);
    let close = a.client.send(1, &request);
    assert_eq!(a.receive(fetch), []);
    assert_eq!(a.client.recv::<ShareAcknowledgeRequest>(1, close).responses[0].partitions[0].error_code, 0);
    assert_eq!(queue.consumer().fetch(500), [(1, 2, 2)]);
}

#[test]
fn a_closed_connection_releases_the_records_of_a_forgotten_partition() {
    let mut queue = Queue::new(&[]);
    queue.produce(3);
    let mut a = queue.consumer();
    assert_eq!(a.fetch(500), [(0, 2, 1)]);
    let mut request = a.request(500, WAIT_MS);
    let forgotten = ForgottenTopic::default().with_topic_id(request.topics.remove(0).topic_id).with_partitions(vec![0]);
    assert_eq!(a.client.call(1, &request.with_forgotten_topics_data(vec![forgotten])).responses, []);
    let (mut b, sent) = queue.waiting_consumer();
    drop(a);
    assert_eq!(b.receive(sent), [(0, 2, 2)]);
}

#[test]
fn a_new_group_starts_where_its_reset_strategy_says() {
    for (strategy, first) in [("earliest", 0), ("by_duration:PT1H", 1), ("latest", 2)] {
        let mut queue = Queue::starting_at(-1, &[("share.auto.offset.reset", strategy)]);
        for age_ms in [7_200_000, 0] {
            requests::produce(
                &mut queue.admin,
                &queue.name,
                0,
                &Batch::of(["old"]).timestamp(batch::now_ms() - age_ms),
            );
        }
        let (mut a, broker, mut ranges) = (queue.consumer(), queue.broker.clone(), Vec::new());
        broker.wait_for("a record", || {
            ranges = a.poll(200).acquired_records;
            queue.produce(1);
            !ranges.is_empty()
        });
        // The start is chosen at some time after the first fetch has arrived.
        assert!(ranges[0].first_offset == first || first == 2 && ranges[0].first_offset > 2, "{strategy}: {ranges:?}");
    }
}

#[test]
fn read_committed_skips_aborted_records_and_waits_for_open_transactions() {
    let mut queue = Queue::new(&[("share.isolation.level", "read_committed")]);
    let Queue { admin, name, .. } = &mut queue;
    assert_eq!(transactions::write(admin, name, 1, 0, "aborted"), 0);
    assert_eq!(transactions::write(admin, name, 2, 0, "committed"), 0);
    assert_eq!(transactions::end(admin, name, 1, false), 0);
    let (mut a, sent) = queue.waiting_consumer();
    assert_eq!(transactions::end(&mut queue.admin, &queue.name, 2, true), 0);
    assert_eq!(a.receive(sent), [(1, 1, 1)]);
}

#[test]
fn a_transaction_marker_needs_no_acknowledgement() {
    let mut queue = Queue::new(&[("share.partition.max.record.locks", "100")]);
    let mut a = queue.consumer();
    assert_eq!(transactions::write(&mut queue.admin, &queue.name, 1, 0, "aborted"), 0);
    assert_eq!(a.fetch(500), [(0, 0, 1)], "the group reads uncommitted records");
    assert_eq!(a.acknowledge(0, 0, &[ACCEPT]), 0);
    assert_eq!(transactions::end(&mut queue.admin, &queue.name, 1, false), 0);
    assert_eq!(a.poll(0).acquired_records, []);
    queue.produce(100);
    queue.produce(1);
    assert_eq!(a.fetch(500), [(2, 101, 1)]);
    assert_eq!(a.acknowledge_and_fetch(2, 101, &[ACCEPT]), [(102, 102, 1)]);
}

#[test]
fn a_batch_that_compaction_has_emptied_is_not_delivered() {
    let mut queue = Queue::on(Arc::new(options().set("log.cleaner.backoff.ms", 20).start()), 0, &[]);
    let Queue { broker, admin, name } = &mut queue;
    let configs = [("cleanup.policy", "compact"), ("min.cleanable.dirty.ratio", "0"), ("segment.ms", "1")];
    requests::alter_topic(admin, name, &configs);
    // The last batch of an idempotent producer keeps its header.
    let (id, epoch) = requests::producer_id(admin);
    requests::produce(admin, name, 0, &Batch::of(["replaced"]).key("key").producer(id, epoch, 0));
    broker.wait_for("compaction", || {
        requests::produce(admin, name, 0, &Batch::of(["later"]).key("key"));
        requests::fetch(admin, name, 0, 0).first().is_none_or(|record| record.offset > 0)
    });
    assert!(queue.consumer().fetch(1)[0].0 > 0);
}

#[test]
fn a_fetch_of_no_bytes_acquires_nothing_and_one_byte_gets_a_batch() {
    let mut queue = Queue::new(&[]);
    queue.produce(5);
    let mut a = queue.consumer();
    for (max_bytes, expected) in [(0, vec![]), (1, vec![(0, 4, 1)])] {
        let request = a.request(500, WAIT_MS).with_max_bytes(max_bytes);
        assert_eq!(acquired(&a.client.call(1, &request)), expected);
    }
}

#[test]
fn deleted_records_are_skipped() {
    let mut queue = Queue::new(&[]);
    queue.produce(5);
    queue.produce(5);
    let mut a = queue.consumer();
    assert_eq!(a.fetch(1), [(0, 4, 1)]);
    requests::delete_records(&mut queue.admin, &queue.name, 0, 7);
    assert_eq!(a.acknowledge_and_fetch(0, 4, &[RELEASE]), [(7, 9, 1)]);
}

#[test]
fn a_new_session_sees_altered_offsets_although_an_old_one_is_open() {
    let mut queue = Queue::new(&[]);
    queue.produce(5);
    let mut old = queue.consumer();
    assert_eq!(old.fetch(500), [(0, 4, 1)]);
    assert_eq!(old.acknowledge(0, 4, &[ACCEPT]), 0);
    queue.initialize(2, 3);
    assert_eq!(queue.consumer().fetch(500), [(3, 4, 1)]);
}

#[test]
fn a_throttled_fetch_acquires_nothing() {
    let mut queue = Queue::on(Arc::new(options().start()), 0, &[]);
    let set_quota = |remove| {
        let entity = EntityData::default().with_entity_type(requests::text("user")).with_entity_name(None);
        let rate = OpData::default().with_key(requests::text("consumer_byte_rate")).with_value(100.0);
        let entry = EntryData::default().with_entity(vec![entity]).with_ops(vec![rate.with_remove(remove)]);
        let response = queue.broker.client().call(1, &AlterClientQuotasRequest::default().with_entries(vec![entry]));
        assert_eq!(response.entries[0].error_code, 0);
    };
    set_quota(false);
    for _ in 0..2 {
        requests::produce(&mut queue.admin, &queue.name, 0, &Batch::of(["x".repeat(5000)]));
    }
    let mut a = queue.consumer();
    assert_eq!(a.fetch(1), [(0, 0, 1)]);
    let sent = a.send_fetch(1);
    let throttled = a.client.recv::<ShareFetchRequest>(1, sent);
    assert!(throttled.throttle_time_ms > 0 && acquired(&throttled).is_empty(), "{throttled:?}");
    set_quota(true);
    assert_eq!(queue.consumer().fetch(1), [(1, 1, 1)]);
}

#[test]
fn a_waiting_fetch_gets_a_released_record_after_its_backoff() {
    let mut queue = Queue::new(&[("share.redelivery.backoff.ms", "300")]);
    queue.produce(1);
    let mut consumer = queue.consumer();
    assert_eq!(consumer.fetch(1), [(0, 0, 1)]);
    for (count, pause_ms) in [(2, 300), (3, 600)] {
        let released = std::time::Instant::now();
        assert_eq!(consumer.acknowledge(0, 0, &[RELEASE]), 0);
        // The pause outlasts the group's only session.
        drop(consumer);
        consumer = queue.consumer();
        assert_eq!(consumer.fetch(1), [(0, 0, count)]);
        let elapsed_ms = released.elapsed().as_millis() as i32;
        assert!((pause_ms - 1..WAIT_MS).contains(&elapsed_ms), "{elapsed_ms} ms");
    }
}

#[test]
fn by_default_a_released_record_is_paused_and_later_ones_are_delivered() {
    let broker = Options::new().set("share.coordinator.state.topic.num.partitions", 1).start();
    let mut queue = Queue::on(Arc::new(broker), 0, &[]);
    queue.produce(1);
    let mut a = queue.consumer();
    assert_eq!(a.fetch(500), [(0, 0, 1)]);
    queue.produce(1);
    let released = std::time::Instant::now();
    let next = a.acknowledge_and_fetch(0, 0, &[RELEASE]);
    assert!(next == [(1, 1, 1)] || released.elapsed().as_secs() >= 10, "{next:?}");
}

#[test]
fn a_lost_connection_starts_the_backoff_of_its_records() {
    let mut queue = Queue::new(&[("share.redelivery.backoff.ms", "500")]);
    queue.produce(1);
    let mut a = queue.consumer();
    assert_eq!(a.fetch(500), [(0, 0, 1)]);
    let lost = std::time::Instant::now();
    drop(a);
    assert_eq!(queue.consumer().fetch(500), [(0, 0, 2)]);
    assert!(lost.elapsed().as_millis() >= 499);
}

#[test]
fn a_waiting_member_gets_the_records_far_after_a_paused_one() {
    let mut queue = Queue::new(&[LONG_BACKOFF, ("share.partition.max.record.locks", "100")]);
    for records in [100, 100, 5] {
        queue.produce(records);
    }
    let mut a = queue.consumer();
    assert_eq!(a.fetch(500), [(0, 99, 1)]);
    assert_eq!(a.acknowledge(0, 0, &[RELEASE]), 0);
    assert_eq!(a.acknowledge(1, 99, &[ACCEPT]), 0);
    assert_eq!(a.fetch(500), [(100, 199, 1)]);
    let (mut b, sent) = queue.waiting_consumer();
    assert_eq!(a.acknowledge(100, 199, &[ACCEPT]), 0);
    assert_eq!(b.receive(sent), [(200, 204, 1)]);
}
