//! Searches in records that have a schema, or only seem to.

use base64::prelude::{BASE64_STANDARD, Engine};
use jackdaw_test_support::{Options, ports};

use super::*;

const ORDER: &str = r#"{"type":"record","name":"Order","fields":[{"name":"seq","type":"int"},
    {"name":"created","type":{"type":"long","logicalType":"timestamp-millis"}}]}"#;

/// A broker whose registry has one schema, and its console.
fn with_schema(format: &str, schema: &str) -> (Broker, Console) {
    let url = format!("http://127.0.0.1:{}", ports::reserve());
    let broker = Options::new().set("schema.registry.listener", &url).start();
    run(&broker, &["schema", "register", "s", "-", "--type", format, "--schema-registry", &url], schema);
    let console = Console::start(&broker, &["--schema-registry", &url]);
    (broker, console)
}

/// Each record has the same bytes as its key and its value.
fn produce(broker: &Broker, records: impl Iterator<Item = Vec<u8>>) {
    let line = |data| format!("{{\"key_base64\":\"{data}\",\"value_base64\":\"{data}\"}}\n");
    let lines: String = records.map(|data| line(BASE64_STANDARD.encode(data))).collect();
    run(broker, &["produce", "t", "-p", "0", "--json"], &lines);
}

/// An order that was created at the start of 1970.
fn order(id: u8, seq: u8) -> Vec<u8> {
    vec![0, 0, 0, 0, id, 2 * seq, 0]
}

fn offsets(page: &str) -> Vec<&str> {
    between(page, "data-label=\"offset\">", "<")
}

#[test]
fn a_filter_matches_the_same_records_in_every_view() {
    let (broker, console) = with_schema("avro", ORDER);
    produce(&broker, (0..3).map(|seq| order(1, seq)));
    for view in ["auto", "text", "json", "hex", "integer", "schema"] {
        let page = console.page(&format!("/topics/t/messages?view={view}&filter=value.seq%3D1&columns=value.created"));
        assert!(offsets(&page) == ["1"] && page.contains(">1970-01-01T00:00:00Z<"), "{view}: {page}");
    }
}

#[test]
fn records_that_cannot_be_decoded_are_counted_and_fail_a_download() {
    let (broker, console) = with_schema("avro", ORDER);
    produce(&broker, (0..20).map(|seq| order(if seq % 10 == 0 { 99 } else { 1 }, seq)));
    let page = console.page("/topics/t/messages?filter=value.seq%3C3");
    assert!(offsets(&page) == ["2", "1"] && page.contains("2 records could not be decoded"), "{page}");
    console.get("/topics/t/messages.jsonl?filter=value.seq%3C3").assert(400, "schema 99");
    let rejected = format!("/topics/t/messages.jsonl?filter={}", encoded("value.seq < 3 and headers.a exists"));
    assert_eq!(console.get(&rejected).status, 200);

    let page = Console::start(&broker, &[]).page("/topics/t/messages?filter=value.seq%3C3");
    assert!(page.contains("20 records could not be decoded") && page.contains("has no Schema Registry"), "{page}");
}

#[test]
fn binary_data_that_begins_like_a_schema_id_is_searched_and_downloaded() {
    let (broker, console) = with_schema("avro", ORDER);
    let data = |index: u32| {
        let random = u128::from(index).wrapping_mul(0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835).to_be_bytes();
        [&[(index % 4) as u8], &random[..]].concat()
    };
    produce(&broker, (0..1000).map(data).chain([order(99, 0)]));
    let key: String = data(8).iter().map(|byte| format!("{byte:02x}")).collect();
    for (query, matches) in [(&*format!("key={key}"), 1), ("key=a", 0), ("term=needle", 0), ("filter=value.seq%3D1", 0)]
    {
        let page = console.page(&format!("/topics/t/messages?{query}"));
        assert!(offsets(&page).len() == matches && !page.contains(" decoded"), "{query}: {page}");
        assert_eq!(console.page(&format!("/topics/t/messages.jsonl?{query}")).matches("\"offset\"").count(), matches);
    }
}

#[test]
fn a_protobuf_record_shows_its_message_and_suggests_fields_with_defaults() {
    let schema = r#"syntax = "proto3"; package shop; message Order {} message Refund { bool is_paid = 1; }"#;
    let (broker, console) = with_schema("protobuf", schema);
    produce(&broker, [vec![0, 0, 0, 0, 1, 2, 2]].into_iter());
    assert!(console.page("/topics/t/messages/0/0").contains("schema 1 · shop.Refund"));
    assert!(console.page("/topics/t/messages").contains(">value.is_paid</a>"));
}
