//! Topics that reject records without a registered schema.

use jackdaw_protocol::records::{BatchBuilder, Codec};
use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::message_set::{self, Message};
use jackdaw_test_support::messages::ProduceRequest;
use jackdaw_test_support::registry::{LISTENER, Registry, avro, framed};
use jackdaw_test_support::scrape::{self, Scrape};
use jackdaw_test_support::{Broker, ClusterOptions, requests};

use super::{options, registry};

const VALUES: (&str, &str) = ("confluent.value.schema.validation", "true");
const PAYLOAD: (&str, &str) = ("schema.validation.level", "payload");
const INVALID_RECORD: i16 = 87;
/// A record of [`avro`].
const VALID: &[u8] = b"\x04ok";

/// Has the topic `orders`, id 1 in `orders-value`, and id 2 in `Other`.
fn start(configs: &[(&str, &str)]) -> Broker {
    let broker = options().set(scrape::LISTENER.0, scrape::LISTENER.1).start();
    let registry = Registry::of(&broker.said());
    assert_eq!(registry.register("orders-value", &avro("Order")), Ok(1));
    assert_eq!(registry.register("Other", &avro("Other")), Ok(2));
    requests::create_topic_with(&mut broker.client(), "orders", 1, configs);
    broker
}

/// The indexes of the rejected records, with the reasons.
fn rejected(broker: &Broker, batch: bytes::Bytes) -> (Vec<i32>, Vec<String>) {
    let response = requests::produce_bytes(&mut broker.client(), "orders", 0, batch);
    assert_eq!(response.error_code, if response.record_errors.is_empty() { 0 } else { INVALID_RECORD });
    let errors = response.record_errors.into_iter();
    errors.map(|it| (it.batch_index, it.batch_index_error_message.unwrap().to_string())).unzip()
}

fn mixed() -> Batch {
    Batch::of([framed(1, VALID), framed(2, VALID), b"text".to_vec(), framed(1, b"\x08ok"), framed(9, VALID)])
}

#[test]
fn each_bad_record_is_named_and_nothing_of_its_batch_is_stored() {
    let broker = start(&[VALUES]);
    let (indexes, reasons) = rejected(&broker, mixed().bytes());
    assert_eq!(indexes, [1, 2, 4]);
    assert!(reasons[0].contains("id 2, which is not registered in subject orders-value"), "{reasons:?}");
    requests::alter_topic(&mut broker.client(), "orders", &[PAYLOAD]);
    let (indexes, reasons) = rejected(&broker, mixed().bytes());
    assert_eq!(indexes, [1, 2, 3, 4]);
    assert!(reasons[2].contains("text"), "{reasons:?}");
    assert_eq!(requests::produce(&mut broker.client(), "orders", 0, &Batch::tombstone("key")), 0);
}

#[test]
fn the_action_log_counts_bad_records_and_stores_them() {
    let broker = start(&[VALUES, ("schema.validation.action", "log")]);
    requests::produce(&mut broker.client(), "orders", 0, &mixed());
    assert_eq!(requests::read_all(&mut broker.client(), "orders", 0).len(), 5);
    broker.wait_for_log("the value of record 1 has the schema id 2");
    assert_eq!(Scrape::of(&broker.said()).all("jackdaw_schema_invalid_records_total"), [3.0]);
}

#[test]
fn the_strategies_name_the_subjects_of_keys_and_values() {
    let broker = start(&[
        VALUES,
        ("confluent.key.schema.validation", "true"),
        ("confluent.key.subject.name.strategy", "io.confluent.kafka.serializers.subject.RecordNameStrategy"),
        ("confluent.value.subject.name.strategy", "TopicRecordNameStrategy"),
    ]);
    let batch = |key| Batch::of([framed(1, VALID)]).key(str::from_utf8(&framed(key, VALID)).unwrap()).bytes();
    assert!(rejected(&broker, batch(2)).1[0].starts_with("the value"));
    assert_eq!(Registry::of(&broker.said()).register("orders-Order", &avro("Order")), Ok(1));
    assert!(rejected(&broker, batch(2)).0.is_empty());
    assert!(rejected(&broker, batch(1)).1[0].starts_with("the key"));
    assert!(rejected(&broker, Batch::tombstone("no id").bytes()).0.is_empty());
}

#[test]
fn a_header_overrides_the_prefix_in_compressed_batches_too() {
    let broker = start(&[VALUES]);
    let [own, other] = [1, 2].map(|id| {
        let schema = Registry::of(&broker.said()).call(&format!("GET /schemas/ids/{id}")).unwrap();
        [&[1][..], schema["guid"].as_str().unwrap().parse::<uuid::Uuid>().unwrap().as_bytes()].concat()
    });
    let [own, other] = [&own, &other].map(|it| ("__value_schema_id", Some(&it[..])));
    let mut batch = BatchBuilder::new(Codec::Zstd);
    batch.push(1, None, Some(&framed(1, VALID)), &[]);
    batch.push(1, None, Some(&framed(1, VALID)), &[other]);
    batch.push(1, None, Some(VALID), &[own]);
    batch.push(1, None, Some(VALID), &[own, other]);
    assert_eq!(rejected(&broker, batch.build()).0, [1, 3]);
}

#[test]
fn message_sets_of_old_producers_are_validated() {
    let broker = start(&[VALUES]);
    let produce =
        |id| message_set::produce(&mut broker.client(), 0, "orders", &Message::of(0, 0, framed(id, VALID)).bytes());
    assert_eq!([produce(2).0, produce(1).0], [2, 0]);
}

#[test]
fn pipelined_batches_keep_their_order_around_rejected_ones() {
    let broker = start(&[VALUES, PAYLOAD]);
    let mut client = broker.client();
    let values = Vec::from_iter((0..60).map(|n| framed(if n % 3 == 1 { 2 } else { 1 }, &[2, n])));
    let request = |value| requests::produce_request("orders", 0, -1, Batch::of([value]).bytes());
    let sent = Vec::from_iter(values.iter().map(|value| (client.send(9, &request(value)), value)));
    let mut accepted = Vec::new();
    for (correlation_id, value) in sent {
        let response =
            client.recv::<ProduceRequest>(9, correlation_id).responses.remove(0).partition_responses.remove(0);
        assert_eq!(response.error_code, if value[4] == 1 { 0 } else { INVALID_RECORD });
        accepted.extend((response.error_code == 0).then(|| (response.base_offset, value.clone())));
    }
    let stored = requests::read_all(&mut client, "orders", 0).into_iter();
    assert_eq!(Vec::from_iter(stored.map(|it| (it.offset, it.value.unwrap().to_vec()))), accepted);
}

#[test]
fn brokers_without_the_listener_accept_an_id_as_soon_as_it_is_assigned() {
    let cluster = ClusterOptions::nodes(3).set_of(1, LISTENER.0, LISTENER.1).start();
    cluster.create_topic("orders", 3, 1, &[VALUES, ("confluent.value.subject.name.strategy", "RecordNameStrategy")]);
    for round in 0..9 {
        let (name, partition) = (format!("Type{round}"), round % 3);
        cluster.produce("orders", partition, &Batch::tombstone("the leader is ready"));
        let id = registry(&cluster, 1).register(&name, &avro(&name)).unwrap();
        let produce = |id| cluster.try_produce("orders", partition, 1, &Batch::of([framed(id, VALID)])).unwrap();
        assert_eq!([produce(id).error_code, produce(id + 1).error_code], [0, INVALID_RECORD]);
    }
}

#[test]
fn without_the_log_known_ids_pass_and_others_are_retriable() {
    let options = ClusterOptions::nodes(1).and_brokers(1).set("offsets.topic.replication.factor", 1);
    let mut cluster = options.set(scrape::LISTENER.0, scrape::LISTENER.1).set_of(2, LISTENER.0, LISTENER.1).start();
    cluster.create_topic("orders", 1, 1, &[VALUES]);
    cluster.start_node(2);
    registry(&cluster, 2).register("orders-value", &avro("Order")).unwrap();
    cluster.jackdaw(&["topic", "reassign", super::TOPIC, "--replicas", "2", "--yes"]);
    cluster.wait_for("the copy", |it| {
        Scrape::of(&it.said(1)).get("jackdaw_schema_registry_versions").filter(|it| *it > 0.0)
    });
    cluster.stop(2);
    let produce =
        |id| requests::produce_bytes(&mut cluster.client(1), "orders", 0, Batch::of([framed(id, VALID)]).bytes());
    assert_eq!([produce(1).error_code, produce(2).error_code], [0, 19]);
}
