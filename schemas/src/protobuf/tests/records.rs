//! Tests of checking, decoding and encoding.

use prost_reflect::DynamicMessage;

use super::*;

pub(super) const ORDER_JSON: &str = concat!(
    r#"{"order_id":"-9223372036854775808","items":[{"name":"é\"","price":0.1},{}],"flags":{"-1":false},"count":0,"#,
    r#""cash":{"units":"3"},"states":["PAID","LOST",7],"parent":{"token":"/+8="},"by_name":{"a":{"price":1e300}},"#,
    r#""at":"2024-05-17T09:30:00.250Z","ttl":"-0.500s","extra":{"a":[null,1.5,"x",true,{}]},"#,
    r#""any":[{"@type":"type.googleapis.com/shop.v1.Order.Item","name":"n"},"#,
    r#"{"@type":"type.googleapis.com/google.protobuf.Duration","value":"1s"}],"#,
    r#""boxed":0,"mask":"byName,parent.orderId","ratios":[0.1,"-Infinity"]}"#
);
pub(super) const LEGACY_JSON: &str =
    r#"{"id":-1,"line":[{"text":""}],"a":{},"packed":["18446744073709551615"],"[old.Legacy.extra]":{"on":false}}"#;

#[test]
fn records_round_trip_and_agree_with_another_implementation() {
    for (text, json) in [(ORDER, ORDER_JSON), (LEGACY, LEGACY_JSON)] {
        let (schema, oracle) = (parse(text), oracle(text));
        let payload = schema.encode(&[0], json).unwrap();
        check(&schema, &payload).unwrap();
        assert_eq!(decode(&schema, &payload).unwrap(), json);
        let expected = DynamicMessage::deserialize(oracle.clone(), &mut serde_json::Deserializer::from_str(json));
        assert_eq!(DynamicMessage::decode(oracle, &*payload).unwrap(), expected.unwrap());
    }
}

#[test]
fn encoding_orders_fields_omits_defaults_and_follows_the_packed_option() {
    let schema = proto3(
        "message M { int32 z_z = 1; repeated bool b = 2; repeated bool a = 3 [packed = false]; bool c = 4; M d = 5; }",
    );
    let payload = schema.encode(&[0], r#" {"a": [true], "b": [true], "c": false, "d": null, "zZ": 1e1} "#);
    assert_eq!(payload.unwrap(), [8, 10, 18, 1, 1, 24, 1]);
}

#[test]
fn an_any_of_an_unknown_type_keeps_its_bytes() {
    let (schema, json) = (parse(ORDER), r#"{"any":[{"@type":"x/Other","@value":"CAE="},{}]}"#);
    assert_eq!(decode(&schema, &schema.encode(&[0], json).unwrap()).unwrap(), json);
}

#[test]
fn concatenated_records_merge() {
    let schema = parse(ORDER);
    let parts = [
        r#"{"flags":{"1":true},"count":1,"token":"","parent":{"count":1}}"#,
        r#"{"flags":{"1":false},"count":2,"cash":{},"parent":{"boxed":2}}"#,
    ];
    let merged = decode(&schema, &parts.map(|it| schema.encode(&[0], it).unwrap()).concat());
    assert_eq!(merged.unwrap(), r#"{"flags":{"1":false},"count":2,"cash":{},"parent":{"count":1,"boxed":2}}"#);
}

#[test]
fn encoding_errors_name_the_field() {
    let schema = parse(ORDER);
    for (json, error) in [
        (r#"{"items":[{},{},{"price":"x"}]}"#, r#"items[2].price: expected a value of double, found "x""#),
        (r#"{"by_name":{"k":{"cost":1}}}"#, "by_name[k].cost: shop.v1.Order.Item has no such field"),
        (r#"{"count":-1}"#, "count: expected a value of uint32"),
        (r#"{"count":1,"n":1}"#, "n: the field is also set"),
        (r#"{"ratios":[1e39]}"#, "ratios[0]: expected"),
        (r#"{"states":["OLD"]}"#, "states[0]: expected a value of shop.v1.State"),
        (r#"{"cash":{},"token":""}"#, "token: cash is in the same oneof"),
        (r#"{"at":5}"#, "at: expected a string like"),
        ("{} {}", "not JSON"),
    ] {
        assert_fails(schema.encode(&[0], json), error);
    }
    assert_fails(parse(LEGACY).encode(&[0], r#"{"id":1,"line":[{}]}"#), "line[0].text: the required field is missing");
}

#[test]
fn errors_in_payloads_name_the_field() {
    let schema = parse(ORDER);
    for (payload, error) in [
        (&[18, 0, 18, 0, 18, 2, 16, 1][..], "items[2].price: the wire type is 0, and double needs 1"),
        (&[18, 3, 10, 1, 255], "items[0].name: the string is not valid UTF-8"),
        (&[58, 128, 128, 128, 128, 8], "states: the value needs 2147483648 bytes, and only 0 remain"),
        (&[58, 1, 128], "states: a varint is malformed"),
        (&[0], "tag"),
    ] {
        assert_fails(check(&schema, payload), error);
        assert_fails(decode(&schema, payload), error);
    }
}

#[test]
fn unknown_fields_fail_the_check_outside_extension_ranges() {
    let schema = parse("message M { extensions 2; }");
    check(&schema, &[16, 1]).unwrap();
    assert_fails(check(&schema, &[24, 1]), "M has no field with the number 3");
    assert_eq!(decode(&schema, &[24, 1, 34, 1, 0]).unwrap(), r#"{"@3":[1],"@4":["AA=="]}"#);
}

#[test]
fn repeating_one_required_field_does_not_replace_another() {
    let schema = parse(&format!("message M {{ {} }}", numbered(70, |it| format!("required bytes f{it} = {it};"))));
    let payload = |last| (1..70).chain([last]).flat_map(|it| delimited(it, b"")).collect::<Vec<u8>>();
    check(&schema, &payload(70)).unwrap();
    assert_fails(check(&schema, &payload(6)), "f70: the required field is missing");
}
