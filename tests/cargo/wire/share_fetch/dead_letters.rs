//! Dead-letter topics (KIP-1191).

use std::sync::Arc;

use jackdaw_protocol::records::{self, Batch};
use jackdaw_test_support::share_consumer::{self, ACCEPT, REJECT, RELEASE};
use jackdaw_test_support::{batch, requests, transactions};

use super::{Queue, options};

const ENABLE: &str = "errors.deadletterqueue.group.enable";
const COPY: (&str, &str) = ("errors.deadletterqueue.copy.record.enable", "true");

/// Gives the group a dead-letter topic, without creating it.
fn name_topic(queue: &mut Queue, prefix: &str) -> String {
    let topic = format!("{prefix}{}", queue.name);
    share_consumer::set(&mut queue.admin, &queue.name, "errors.deadletterqueue.topic.name", &topic);
    topic
}

/// Waits for `count` dead letters. Returns the value of each, followed by its headers.
fn dead_letters(queue: &mut Queue, topic: &str, count: usize) -> Vec<Vec<String>> {
    let (mut letters, text) = (Vec::new(), |bytes: &[u8]| String::from_utf8(bytes.to_vec()).unwrap());
    queue.broker.wait_for("dead letters", || {
        let response = queue.admin.call(12, &requests::fetch_request(topic, 0, letters.len() as i64, 100, 1));
        for batch in Batch::split_all(response.responses[0].partitions[0].records.clone().unwrap_or_default()) {
            for record in records::records(&batch.unwrap(), usize::MAX).unwrap().iter().map(Result::unwrap) {
                let headers = record.headers().map(|it| format!("{}={}", text(it.key), text(it.value.unwrap())));
                letters.push([record.value.map_or("null".to_owned(), text)].into_iter().chain(headers).collect());
            }
        }
        letters.len() >= count
    });
    letters
}

#[test]
fn rejected_and_exhausted_records_are_copied_with_kafkas_headers() {
    let mut queue = Queue::new(&[("share.delivery.count.limit", "2"), COPY]);
    let topic = name_topic(&mut queue, "dlq.");
    requests::create_topic_with(&mut queue.admin, &topic, 1, &[(ENABLE, "true")]);
    queue.produce(3);
    let mut a = queue.consumer();
    assert_eq!(a.fetch(500), [(0, 2, 1)]);
    assert_eq!(a.acknowledge_and_fetch(0, 2, &[ACCEPT, REJECT, RELEASE]), [(2, 2, 2)]);
    // The second record reaches the limit because its connection closes.
    drop(a);
    let name = queue.name.clone();
    let letter = |offset, count, message| {
        vec![
            format!("record {offset}"),
            format!("__dlq.errors.topic={name}"),
            "__dlq.errors.partition=0".to_owned(),
            format!("__dlq.errors.offset={offset}"),
            format!("__dlq.errors.group={name}"),
            format!("__dlq.errors.delivery.count={count}"),
            format!("__dlq.errors.message={message}"),
        ]
    };
    let expected =
        [letter(1, 1, "Offset rejected by client."), letter(2, 2, "Offset delivery count exceeded the threshold.")];
    assert_eq!(dead_letters(&mut queue, &topic, 2), expected);
}

#[test]
fn records_wait_until_their_dead_letter_topic_is_allowed_and_exists() {
    let mut queue = Queue::new(&[("share.partition.max.record.locks", "100")]);
    name_topic(&mut queue, "unprefixed-");
    queue.produce(100);
    queue.produce(1);
    let mut a = queue.consumer();
    assert_eq!(a.fetch(500), [(0, 99, 1)]);
    assert_eq!(a.acknowledge(0, 99, &[REJECT]), 0);
    queue.broker.wait_for_log("does not begin with errors.deadletterqueue.topic.name.prefix=dlq.");
    let topic = name_topic(&mut queue, "dlq.");
    queue.broker.wait_for_log(&format!("topic {topic} does not exist"));
    requests::create_topic(&mut queue.admin, &topic, 1);
    queue.broker.wait_for_log(&format!("topic {topic} does not accept dead letters"));
    assert_eq!(a.poll(0).acquired_records, []);
    requests::alter_topic(&mut queue.admin, &topic, &[(ENABLE, "true"), ("max.message.bytes", "5000")]);
    assert_eq!(a.fetch(500), [(100, 100, 1)]);
    let letters = dead_letters(&mut queue, &topic, 100);
    let found: Vec<_> = letters.iter().map(|letter| format!("{} {}", letter[0], letter[3])).collect();
    assert_eq!(found, Vec::from_iter((0..100).map(|offset| format!("null __dlq.errors.offset={offset}"))));
}

#[test]
fn a_record_that_is_too_large_for_the_topic_leaves_its_headers() {
    let mut queue = Queue::new(&[COPY]);
    let topic = name_topic(&mut queue, "dlq.");
    requests::create_topic_with(&mut queue.admin, &topic, 1, &[(ENABLE, "true"), ("max.message.bytes", "1000")]);
    requests::produce(&mut queue.admin, &queue.name, 0, &batch::Batch::of(["x".repeat(2000), "small".to_owned()]));
    let mut a = queue.consumer();
    assert_eq!(a.fetch(500), [(0, 1, 1)]);
    assert_eq!(a.acknowledge(0, 1, &[REJECT]), 0);
    let letters = dead_letters(&mut queue, &topic, 2);
    assert_eq!([&letters[0][0], &letters[1][0]], ["null", "small"]);
}

#[test]
fn a_missing_topic_is_created_if_that_is_enabled() {
    let broker = options().set("errors.deadletterqueue.auto.create.topics.enable", true).start();
    let mut queue = Queue::on(Arc::new(broker), 0, &[COPY]);
    let topic = name_topic(&mut queue, "dlq.");
    queue.produce(1);
    let mut a = queue.consumer();
    assert_eq!(a.fetch(500), [(0, 0, 1)]);
    assert_eq!(a.acknowledge(0, 0, &[REJECT]), 0);
    assert_eq!(dead_letters(&mut queue, &topic, 1)[0][0], "record 0");
}

#[test]
fn transaction_markers_get_no_dead_letters_and_a_compacted_topic_accepts_the_others() {
    for settings in [&[COPY][..], &[]] {
        let mut queue = Queue::new(settings);
        let topic = name_topic(&mut queue, "dlq.");
        requests::create_topic_with(&mut queue.admin, &topic, 1, &[(ENABLE, "true"), ("cleanup.policy", "compact")]);
        assert_eq!(transactions::write(&mut queue.admin, &queue.name, 7, 0, "committed"), 0);
        assert_eq!(transactions::end(&mut queue.admin, &queue.name, 7, true), 0);
        queue.produce(1);
        let mut a = queue.consumer();
        assert_eq!(a.fetch(500), [(0, 0, 1), (2, 2, 1)]);
        for offset in [0, 2] {
            assert_eq!(a.acknowledge(offset, offset, &[REJECT]), 0);
        }
        let offsets = Vec::from_iter(dead_letters(&mut queue, &topic, 2).into_iter().map(|mut it| it.remove(3)));
        assert_eq!(offsets, ["__dlq.errors.offset=0", "__dlq.errors.offset=2"]);
    }
}
