#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use super::*;

fn message<'a>() -> Message<'a> {
    Message {
        topic: "orders",
        partition: 3,
        offset: 42,
        timestamp: 1_700_000_000_000,
        log_append_time: false,
        leader_epoch: 0,
        broker: 1,
        key: Some(b"k"),
        value: Some(b"value"),
        headers: vec![(b"a", Some(b"1")), (b"a", None)],
        contents: Default::default(),
    }
}

fn printed(format: &str, message: &Message<'_>) -> String {
    let mut out = Vec::new();
    parse(format).unwrap().print(message, &mut out).unwrap();
    String::from_utf8(out).unwrap()
}

#[test]
fn every_token_of_kcat_is_known() {
    let text = printed(r"%t [%p] %o: %k(%K)=%s(%S) %T %h 100%%\n", &message());
    assert_eq!(text, "orders [3] 42: k(1)=value(5) 1700000000000 a=1,a=NULL 100%\n");
}

#[test]
fn null_has_length_minus_one_and_no_text() {
    let null = Message { key: None, value: None, ..message() };
    assert_eq!(printed("%K,%S,%k%s", &null), "-1,-1,");
    let mut out = Vec::new();
    parse("%R%s").unwrap().print(&message(), &mut out).unwrap();
    assert_eq!(out, b"\0\0\0\x05value");
}

#[test]
fn escapes_stand_for_bytes() {
    assert_eq!(printed(r"\t\x41\\é\r\0", &message()), "\tA\\é\r\0");
    for (format, reason) in [
        ("%q", "unknown token %q"),
        ("50%", "ends after a %"),
        (r"\q", "unknown escape"),
        (r"\x4", "hex"),
        (r"a\", "ends"),
    ] {
        assert!(parse(format).unwrap_err().contains(reason), "{format}");
    }
}

#[test]
fn json_is_the_envelope_of_kcat() {
    let mut out = Vec::new();
    Printer::Json(JsonStyle::default()).print(&message(), &mut out).unwrap();
    assert_eq!(
        String::from_utf8(out).unwrap(),
        concat!(
            r#"{"topic":"orders","partition":3,"offset":42,"tstype":"create","ts":1700000000000,"broker":1,"#,
            r#""headers":["a","1","a",null],"key":"k","payload":"value"}"#,
            "\n"
        )
    );
}

#[test]
fn bytes_that_are_no_text_are_base64_in_json() {
    let mut out = Vec::new();
    let binary = Message { key: None, value: Some(&[0, 255]), headers: vec![], ..message() };
    Printer::Json(JsonStyle::default()).print(&binary, &mut out).unwrap();
    let text = String::from_utf8(out).unwrap();
    assert!(text.ends_with("\"broker\":1,\"key\":null,\"payload_base64\":\"AP8=\"}\n"), "{text}");
}

#[test]
fn nested_json_embeds_only_valid_objects_and_arrays() {
    for (value, expected) in [
        ("{\"price\":\n1.50}\n", r#"{"price": 1.50}"#),
        ("[1]", "[1]"),
        ("42", r#""42""#),
        ("{broken", r#""{broken""#),
        ("[\"a\nb\"]", r#""[\"a\nb\"]""#),
    ] {
        let mut out = Vec::new();
        let printer = Printer::Json(JsonStyle { is_nested: true, has_iso_time: false });
        printer.print(&Message { value: Some(value.as_bytes()), ..message() }, &mut out).unwrap();
        let text = String::from_utf8(out).unwrap();
        assert!(text.ends_with(&format!("\"payload\":{expected}}}\n")), "{text}");
    }
}

#[test]
fn a_timestamp_that_is_no_date_stays_a_number() {
    for (timestamp, expected) in [(0, "1970-01-01T00:00:00.000Z"), (-1, "-1"), (i64::MAX, "9223372036854775807")] {
        let mut out = Vec::new();
        parse("%T").unwrap().with_iso_time().print(&Message { timestamp, ..message() }, &mut out).unwrap();
        assert_eq!(String::from_utf8(out).unwrap(), expected);
    }
}
