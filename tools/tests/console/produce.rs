//! The form that produces a record, and "Produce again". `tests/scenarios/console-pages/replay.js` has the same with a
//! browser and Confluent's serializers.

use std::collections::BTreeMap;

use base64::prelude::{BASE64_STANDARD, Engine};
use jackdaw_test_support::{Options, ports};
use serde_json::{Value, json};

use super::*;

const SHOP: &str = r#"syntax = "proto3"; package shop;
    message Order { string id = 1; } message Refund { string id = 1; int32 cents = 2; bool paid = 3; }"#;
const V1: &str = r#"{"type":"record","name":"Order","fields":[{"name":"note","type":"string"}]}"#;

/// A page's form, as a browser would submit it.
struct Form<'a> {
    console: &'a Console,
    action: String,
    fields: BTreeMap<String, String>,
    page: String,
}

fn unescaped(html: &str) -> String {
    let mut pieces = html.split("&#");
    let start = pieces.next().unwrap().to_owned();
    pieces
        .map(|piece| piece.split_once(';').unwrap())
        .fold(start, |text, (number, rest)| format!("{text}{}{rest}", char::from_u32(number.parse().unwrap()).unwrap()))
}

impl<'a> Form<'a> {
    /// "Produce again" for `TOPIC/PARTITION/OFFSET`.
    fn again(console: &'a Console, source: &str) -> Form<'a> {
        let topic = source.split('/').next().unwrap();
        Form::of(console, console.page(&format!("/topics/{topic}/produce?source={source}")))
    }

    fn of(console: &'a Console, page: String) -> Form<'a> {
        let form = between(&page, "<form class=\"stack produce\"", "</form>")[0];
        let attribute = |html: &str, name: &str| unescaped(between(html, &format!(" {name}=\""), "\"")[0]);
        let mut fields = BTreeMap::new();
        for input in between(form, "<input", ">") {
            if !input.contains("checkbox") || input.contains(" checked") {
                fields.insert(attribute(input, "name"), attribute(input, "value"));
            }
        }
        for area in between(form, "<textarea", "</textarea>") {
            fields.insert(attribute(area, "name"), unescaped(area.split_once(">\n").unwrap().1).replace('\n', "\r\n"));
        }
        for select in between(form, "<select", "</select>") {
            let selected = between(select, "<option", ">").into_iter().find(|it| it.contains(" selected"));
            fields.insert(attribute(select, "name"), attribute(selected.unwrap(), "value"));
        }
        Form { console, action: attribute(form, "action"), fields, page: page.clone() }
    }

    fn set(mut self, name: &str, value: &str) -> Form<'a> {
        self.fields.insert(name.to_owned(), value.to_owned());
        self
    }

    #[track_caller]
    fn edit(self, name: &str, from: &str, to: &str) -> Form<'a> {
        let text = self.fields[name].clone();
        assert!(text.contains(from), "{name}: {text}");
        self.set(name, &text.replace(from, to))
    }

    fn submit(&self, button: &[(&str, &str)]) -> Response {
        let fields = self.fields.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        self.console.post(&self.action, &Vec::from_iter(fields.chain(button.iter().copied())))
    }

    fn preview(&self) -> Form<'a> {
        Form::of(self.console, self.submit(&[]).assert(200, "<h2>Preview").body.clone())
    }

    /// The rows of the preview that are not unchanged, other than the timestamp.
    fn differences(&self) -> Vec<&str> {
        let rows =
            between(&self.page, "<th scope=\"row\">", "</tr>").into_iter().filter(|it| !it.contains("Unchanged"));
        rows.map(|row| row.split('<').next().unwrap()).filter(|name| *name != "Timestamp").collect()
    }

    fn confirm(&self) -> Response {
        self.submit(&[("digest", between(&self.page, "name=\"digest\" value=\"", "\"")[0])])
    }

    /// Confirms the preview, and returns the written record as `consume --json` prints it.
    fn produce(&self, broker: &Broker) -> Value {
        let response = self.confirm();
        let location = response.assert(303, "").header("location");
        let [topic, partition, offset] =
            [("topics/", "/"), ("partition=", "&"), ("offset=", "&")].map(|it| between(location, it.0, it.1)[0]);
        let printed = run(broker, &["consume", topic, "-p", partition, "-o", offset, "-n1", "--json"], "").out;
        serde_json::from_str(&printed).unwrap()
    }
}

fn bytes(record: &Value, field: &str) -> Vec<u8> {
    match record[format!("{field}_base64")].as_str() {
        Some(base64) => BASE64_STANDARD.decode(base64).unwrap(),
        None => record[field].as_str().unwrap().into(),
    }
}

/// A console, and a new topic of six partitions with these records.
fn with_records(broker: &Broker, topic: &str, records: &[Value]) -> Console {
    run(broker, &["topic", "create", topic, "-p", "6"], "");
    run(
        broker,
        &["produce", topic, "--json", "-p", "5"],
        &String::from_iter(records.iter().map(|it| format!("{it}\n"))),
    );
    Console::start(broker, &[])
}

/// A broker whose registry has these subjects and schemas, with ids from 1, and its console.
fn with_schemas(schemas: &[(&str, &str, &str)]) -> (Broker, Console, String) {
    let url = format!("http://127.0.0.1:{}", ports::reserve());
    let broker = Options::new().set("schema.registry.listener", &url).start();
    for (subject, format, schema) in schemas {
        run(&broker, &["schema", "register", subject, "-", "--type", format, "--schema-registry", &url], schema);
    }
    run(&broker, &["topic", "create", "orders", "dlq", "-p", "1"], "");
    let console = Console::start(&broker, &["--schema-registry", &url]);
    (broker, console, url)
}

#[test]
fn the_form_produces_each_part_in_its_own_format_and_rejects_invalid_input() {
    let broker = Broker::shared();
    run(&broker, &["topic", "create", "console-form"], "");
    let console = Console::start(&broker, &[]);
    let post = |form: &[(&str, &str)]| console.post("/topics/console-form/produce", form);
    let first = [("header_0_name", "one"), ("header_0_value", "31"), ("header_0_encoding", "hex")];
    post(&[&first[..], &[("add_header", "true")]].concat()).assert(200, "header_1_name");
    post(&[&first[..], &[("value", "a\r\nb"), ("header_1_name", "two"), ("header_1_value", "x:y")]].concat())
        .assert(303, "");
    post(&[("key", "6b"), ("key_encoding", "hex"), ("value", "68")]).assert(303, "");
    post(&[("key", "k"), ("value", "ignored"), ("tombstone", "true")]).assert(303, "");
    post(&[("value", "{"), ("encoding", "json")]).assert(400, "Value: invalid JSON");
    post(&[("header_0_name", ""), ("header_0_value", "x")]).assert(400, "Header 1: the name is empty");
    let consumed = run(&broker, &["consume", "console-form", "--from-beginning", "--exit", "-f", "%k|%S|%s|%h;"], "");
    assert_eq!(consumed.out, "|3|a\nb|one=1,two=x:y;k|2|68|;k|-1||;");
}

#[test]
fn an_unedited_record_keeps_all_bytes_and_its_partition() {
    let broker = Broker::shared();
    let headers = json!(["a:b\n", "AP8=", "n", null, "", "", " trace ", "YQ0KYgo="]);
    let records = [
        json!({"key": "", "payload": "\na\r\nb", "headers_base64": headers}),
        json!({"key": "a\nb", "payload": null}),
        json!({"key": null, "payload": "{\"a\":\t1}\r"}),
    ];
    let console = with_records(&broker, "replay-same", &records);
    for (offset, original) in records.iter().enumerate() {
        let preview = Form::again(&console, &format!("replay-same/5/{offset}")).preview();
        assert_eq!(preview.differences(), [""; 0]);
        let copy = preview.produce(&broker);
        assert!(original.as_object().unwrap().iter().all(|(name, value)| copy[name] == *value), "{copy}");
        assert_eq!(copy["partition"], 5);
    }
}

#[test]
fn an_edit_of_json_or_a_header_leaves_a_binary_key_and_the_other_characters_alone() {
    let broker = Broker::shared();
    let json = "{\r\n\t\"name\": \"\u{200f}א\", \"path\": \"\\\\u200e\u{2028}\", \"total\": -1.50\r\n}";
    let headers = json!(["attempt", "AAAAAw==", "error", "eA==", "null", null]);
    let record = json!({"key_base64": "AAAAAAAAAAg=", "payload": json, "headers_base64": headers});
    let console = with_records(&broker, "replay-edit", &[record]);
    let form = || Form::again(&console, "replay-edit/5/0");
    form().edit("value", "-1.50", "1,50").submit(&[]).assert(400, "Value: invalid JSON");

    let edited =
        form().edit("value", "-1.50", "1.50").edit("header_0_value", "03", "00").set("header_1_remove", "true");
    let preview = edited.preview();
    assert_eq!(preview.differences(), ["Value", "Headers"]);
    assert!(preview.page.contains("+attempt (Hex): 00 00 00 00") && preview.page.contains("-error (Text): x"));
    let copy = preview.produce(&broker);
    assert_eq!(bytes(&copy, "key"), 8_i64.to_be_bytes());
    assert_eq!(copy["payload"], json.replace("-1.50", "1.50"));
    assert_eq!(copy["headers"], json!(["attempt", "\0\0\0\0", "null", null]));
}

#[test]
fn only_the_previewed_record_is_produced_and_only_once() {
    let broker = Broker::shared();
    let console = with_records(&broker, "replay-once", &[json!({"payload": "{\"broken\""})]);
    let preview = Form::again(&console, "replay-once/5/0").set("value", "{\"still\"").preview();
    assert!(preview.page.contains("begins like JSON, but is invalid"));
    let outdated = preview.set("value", "{}").confirm();
    let preview = Form::of(&console, outdated.assert(400, "out of date").body.clone());
    assert_eq!(preview.produce(&broker), preview.produce(&broker));
    assert_eq!(run(&broker, &["consume", "replay-once", "--exit"], "").out, "{\"broken\"\n{}\n");
}

#[test]
fn in_another_topic_the_preview_names_the_partition_of_each_hash() {
    let broker = Broker::shared();
    run(&broker, &["topic", "create", "replay-other", "-p", "6"], "");
    let console = with_records(&broker, "replay-hash", &[json!({"key": "ORD-000008", "payload": "a"})]);
    let form = || Form::again(&console, "replay-hash/5/0").set("topic", "replay-other");
    let preview = form().preview();
    assert_eq!(preview.differences(), ["Topic", "Partition"]);
    assert!(preview.page.contains("murmur2 hash</b>") && preview.page.contains("partitioner in partition 5"));
    assert_eq!(preview.produce(&broker)["partition"], 2);
    assert_eq!(form().set("partition", "5").preview().produce(&broker)["partition"], 5);
    form().set("partition", "6").submit(&[]).assert(404, "partitions 0 to 5");
}

#[test]
fn an_edit_keeps_the_protobuf_message_also_if_the_id_is_in_a_header() {
    let (broker, console, _) = with_schemas(&[("orders-value", "protobuf", SHOP)]);
    let id = "\0\0\0\0\x01\x02\x02";
    let records = [
        json!({"payload": format!("{id}\x0a\x01r\x10\x05")}),
        json!({"payload": "\x0a\x01r\x10\x05", "headers": ["__value_schema_id", id]}),
    ];
    run(&broker, &["produce", "dlq", "--json"], &format!("{}\n{}", records[0], records[1]));
    for (offset, original) in records.iter().enumerate() {
        let form = || Form::again(&console, &format!("dlq/0/{offset}")).set("topic", "orders");
        let preview = form().edit("value", "5", "7").preview();
        assert_eq!(preview.differences(), ["Topic", "Partition", "Value"]);
        assert!(preview.page.contains("Id 1, message shop.Refund"));
        let copy = preview.produce(&broker);
        assert_eq!(copy["payload"], original["payload"].as_str().unwrap().replace('\x05', "\x07"));
        assert_eq!(copy["headers"], original["headers"]);

        let order = form().set("value", r#"{"id":"r"}"#).set("value_message", "Order");
        order.submit(&[]).assert(400, "enter its subject too");
        let copy = order.set("value_schema", "orders-value").preview().produce(&broker);
        assert_eq!((&copy["payload"], &copy["headers"]), (&json!("\0\0\0\0\x01\0\x0a\x01r"), &Value::Null));
    }
}

#[test]
fn an_edited_dead_letter_keeps_its_schema_version_unless_a_subject_is_entered() {
    let v2 = V1.replace("}]", r#"},{"name":"channel","type":"string","default":"web"}]"#);
    let (broker, console, _) = with_schemas(&[("orders-value", "avro", V1), ("orders-value", "avro", &v2)]);
    run(&broker, &["produce", "dlq", "-K:"], "\0\0\0\0\x01\x02k:\0\0\0\0\x01\x02a\n");
    let form = || Form::again(&console, "dlq/0/0").set("topic", "orders");
    let copy = form().edit("key", "\"k\"", "\"l\"").edit("value", "\"a\"", "\"b\"").preview().produce(&broker);
    assert_eq!([bytes(&copy, "key"), bytes(&copy, "payload")], [b"\0\0\0\0\x01\x02l", b"\0\0\0\0\x01\x02b"]);

    let upgraded = form().set("value_schema", "orders-value").preview();
    assert_eq!(upgraded.differences(), ["Topic", "Partition", "Value", "Value schema"]);
    assert!(between(&upgraded.page, "<code class=\"good\">", "<").concat().contains("channel"));
}

#[test]
fn the_preview_warns_of_a_schema_that_the_destination_does_not_have() {
    let (broker, console, _) = with_schemas(&[("orders-value", "avro", V1), ("payments-value", "avro", r#""long""#)]);
    run(&broker, &["topic", "create", "payments"], "");
    run(&broker, &["produce", "dlq"], "\0\0\0\0\x01\x02a\ntext\n");
    for (source, topic, is_warned) in
        [("0", "orders", false), ("0", "payments", true), ("1", "orders", true), ("1", "dlq", false)]
    {
        let page = Form::again(&console, &format!("dlq/0/{source}")).set("topic", topic).preview().page;
        assert_eq!(page.contains("it has no schema of the subject"), is_warned, "{source} to {topic}");
    }
}

#[test]
fn decoded_defaults_and_logical_types_encode_to_the_same_bytes() {
    let avro = r#"{"type":"record","name":"R","fields":[
        {"name":"at","type":{"type":"long","logicalType":"timestamp-micros"}},
        {"name":"day","type":["null","string",{"type":"int","logicalType":"date"}]},
        {"name":"total","type":{"type":"bytes","logicalType":"decimal","precision":30,"scale":2}}]}"#;
    let proto = r#"syntax = "proto3"; enum Status { NEW = 0; }
        message M { int64 id = 1; Status status = 2; optional bool paid = 3; repeated M items = 4; optional int32 n = 5; }"#;
    let (broker, console, url) = with_schemas(&[("a", "avro", avro), ("p", "protobuf", proto)]);
    let values = [
        ("a", r#"{"at":1798762834000001,"day":20000,"total":"123456789012345678901234.50"}"#),
        ("p", r#"{"id":"9007199254740993","paid":false,"items":[{},{"n":0}]}"#),
    ];
    for (offset, (subject, value)) in values.into_iter().enumerate() {
        let (registry, offset) = (["--schema-registry", &url], offset.to_string());
        let command =
            |line: &str, input| run(&broker, &[&Vec::from_iter(line.split(' '))[..], &registry].concat(), input);
        command(&format!("produce dlq --value-schema {subject}"), value);
        let decoded = command(&format!("consume dlq -o {offset} -n1 --decode value --json"), "").out;
        command(&format!("produce orders --json --value-schema {subject}"), &decoded);
        let [original, copy] =
            ["dlq", "orders"].map(|it| command(&format!("consume {it} -o {offset} -n1 --json"), "").out);
        assert_eq!(copy.replace("orders", "dlq"), original);

        let respaced = Form::again(&console, &format!("dlq/0/{offset}")).edit("value", "{", "{ ");
        assert_eq!(respaced.preview().differences(), [""; 0]);
    }
}
