#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use super::*;

fn parse(line: Vec<u8>, layout: &Layout, empty_is_null: bool) -> Result<Input, String> {
    super::parse(line, layout, &RecordOptions { empty_is_null, ..RecordOptions::default() }, Schemas::default())
}

fn from_json(line: &str) -> Result<Input, String> {
    parse(line.as_bytes().to_vec(), &Layout::Json, false)
}

fn bytes(text: &str) -> Option<Vec<u8>> {
    Some(text.as_bytes().to_vec())
}

#[test]
fn a_line_is_a_value_and_may_have_a_key_before_a_delimiter() {
    let parsed = parse(b"k\tv\tw".to_vec(), &Layout::Value, false).unwrap();
    assert_eq!((parsed.key, parsed.value), (None, bytes("k\tv\tw")));
    let keyed = Layout::Keyed("\t".to_owned());
    let parsed = parse(b"k\tv\tw".to_vec(), &keyed, false).unwrap();
    assert_eq!((parsed.key, parsed.value), (bytes("k"), bytes("v\tw")));
    let parsed = parse(b"no key".to_vec(), &keyed, false).unwrap();
    assert_eq!((parsed.key, parsed.value), (None, bytes("no key")));
    let parsed = parse(b"k::v".to_vec(), &Layout::Keyed("::".to_owned()), false).unwrap();
    assert_eq!((parsed.key, parsed.value), (bytes("k"), bytes("v")));
}

#[test]
fn an_empty_value_is_a_tombstone_only_when_asked_for() {
    let keyed = Layout::Keyed(":".to_owned());
    assert_eq!(parse(b"k:".to_vec(), &keyed, false).unwrap().value, bytes(""));
    assert_eq!(parse(b"k:".to_vec(), &keyed, true).unwrap().value, None);
}

#[test]
fn json_gives_every_part_of_a_record() {
    let parsed =
        from_json(r#"{"key":"k\u00e9","value":{"a": 1.50},"headers":{"h":"1","n":null},"partition":3,"timestamp":17}"#);
    let expected = Input {
        key: bytes("ké"),
        value: bytes(r#"{"a": 1.50}"#),
        headers: vec![("h".to_owned(), bytes("1")), ("n".to_owned(), None)],
        partition: Some(3),
        timestamp: Some(17),
    };
    assert_eq!(parsed, Ok(expected));
    assert_eq!(from_json("{}"), Ok(Input::default()));
    assert_eq!(from_json(r#"{"key":null,"value":null}"#), Ok(Input::default()));
    assert_eq!(from_json(r#"{"value":42}"#).unwrap().value, bytes("42"));
    assert_eq!(from_json(r#"{"key_base64":"AP8="}"#).unwrap().key, Some(vec![0, 255]));
}

#[test]
fn what_consume_prints_can_be_produced_again() {
    let line = r#"{"topic":"t","partition":0,"offset":9,"tstype":"create","ts":5,"broker":1,"headers":["a","1","a","2"],"key":"k","payload":"v"}"#;
    let parsed = from_json(line).unwrap();
    assert_eq!((parsed.key, parsed.value, parsed.timestamp), (bytes("k"), bytes("v"), Some(5)));
    assert_eq!(parsed.headers, [("a".to_owned(), bytes("1")), ("a".to_owned(), bytes("2"))]);
}

#[test]
fn headers_come_in_four_forms() {
    let expected = Ok(vec![("a".to_owned(), bytes("1"))]);
    for form in [r#"{"a":"1"}"#, r#"[["a","1"]]"#, r#"[{"key":"a","value":"1"}]"#, r#"["a","1"]"#] {
        assert_eq!(headers(serde_json::from_str(form).unwrap()), expected, "{form}");
    }
    for form in ["7", r#"["a"]"#, r#"[["a"]]"#, "[1]", r#"[{"value":"1"}]"#] {
        assert!(headers(serde_json::from_str(form).unwrap()).is_err(), "{form}");
    }
}

#[test]
fn a_bad_line_says_what_is_wrong() {
    assert!(from_json("nonsense").unwrap_err().contains("not a JSON record"));
    assert!(from_json(r#"{"vlaue":"typo"}"#).unwrap_err().contains("vlaue"));
    assert!(from_json(r#"{"partition":-1}"#).unwrap_err().contains("negative"));
    assert!(from_json(r#"{"key_base64":"*"}"#).unwrap_err().contains("base64"));
    for list in [r#"["a"]"#, r#"[null,"AA=="]"#, r#"["a","*"]"#] {
        assert!(from_json(&format!("{{\"headers_base64\":{list}}}")).unwrap_err().contains("base64"), "{list}");
    }
}

/// What comes out for an input: values, and the error at its end.
fn read(input: impl io::Read, layout: &Layout) -> (Vec<Vec<u8>>, Option<String>) {
    let (sender, mut receiver) = mpsc::channel(16);
    read_lines(input, layout, &RecordOptions::default(), Schemas::default(), &sender);
    drop(sender);
    let (mut values, mut error) = (Vec::new(), None);
    while let Some(chunk) = receiver.blocking_recv() {
        match chunk {
            Ok(chunk) => values.extend(chunk.lines.into_iter().map(|line| line.parsed.unwrap().value.unwrap())),
            Err(failed) => error = Some(failed.to_string()),
        }
    }
    (values, error)
}

#[test]
fn lines_before_a_read_error_are_taken() {
    struct Broken;
    impl io::Read for Broken {
        fn read(&mut self, _: &mut [u8]) -> io::Result<usize> {
            Err(io::Error::other("a bad sector"))
        }
    }
    let (values, error) = read(io::Read::chain(&b"a\nb\n"[..], Broken), &Layout::Value);
    assert_eq!((values, error.as_deref()), (vec![b"a".to_vec(), b"b".to_vec()], Some("a bad sector")));
}

#[test]
fn files_are_read_as_editors_save_them() {
    assert_eq!(read(&b"\xef\xbb\xbfa\nb\n"[..], &Layout::Value).0, [b"a", b"b"]);
    assert_eq!(read(&b"{\"value\":1}\r\n\r\n  \n{\"value\":2}\n"[..], &Layout::Json).0, [b"1", b"2"]);
    assert_eq!(read(&b"\xff\xfea\0\n\0b\0"[..], &Layout::Value).0, [b"a", b"b"]);
}

fn utf_16(text: &str, order: fn(u16) -> [u8; 2]) -> Vec<u8> {
    "\u{feff}".encode_utf16().chain(text.encode_utf16()).flat_map(order).collect()
}

#[test]
fn utf_16_of_both_orders_becomes_utf_8() {
    let text = "Grüße, 世界 🦜".repeat(20_000);
    for order in [u16::to_le_bytes, u16::to_be_bytes] {
        let bytes = utf_16(&text, order);
        let in_two_reads = bytes[..1].chain(&bytes[1..]);
        assert_eq!(read(in_two_reads, &Layout::Value), (vec![text.clone().into_bytes()], None));
    }
}

#[test]
fn binary_input_is_unchanged() {
    for bytes in [&b"\xff"[..], b"\xff\x00\xfe", b"a\0b\0", b"caf\xe9", "\u{fffd}".as_bytes()] {
        assert_eq!(read(bytes, &Layout::Value), (vec![bytes.to_vec()], None));
        assert_eq!(read(b"\xef\xbb\xbf".chain(bytes), &Layout::Value), (vec![bytes.to_vec()], None));
    }
}

#[test]
fn invalid_utf_16_is_an_error_after_the_valid_lines() {
    for end in [&b"\x00\xd8a\0\n\0"[..], b"a"] {
        let (values, error) = read(utf_16("ab\n", u16::to_le_bytes).as_slice().chain(end), &Layout::Value);
        assert_eq!(values, [b"ab"]);
        assert!(error.unwrap().starts_with("line 2 is not valid UTF-16"));
    }
}

#[test]
fn a_short_first_line_does_not_wait_for_more_input() {
    let (input, mut pipe) = io::pipe().unwrap();
    let (sender, mut receiver) = mpsc::channel(16);
    std::thread::spawn(move || {
        read_lines(input, &Layout::Value, &RecordOptions::default(), Schemas::default(), &sender)
    });
    io::Write::write_all(&mut pipe, b"a\n").unwrap();
    assert_eq!(receiver.blocking_recv().unwrap().unwrap().lines.len(), 1);
}

#[test]
fn lines_are_numbered_and_the_last_may_lack_its_end() {
    let (sender, mut receiver) = mpsc::channel(16);
    read_lines(&b"a\n\nc"[..], &Layout::Value, &RecordOptions::default(), Schemas::default(), &sender);
    drop(sender);
    let mut values = Vec::new();
    let mut end = 0;
    while let Some(chunk) = receiver.blocking_recv() {
        let chunk = chunk.unwrap();
        end = chunk.position;
        values.extend(chunk.lines.into_iter().map(|line| (line.number, line.parsed.unwrap().value.unwrap())));
    }
    assert_eq!(values, [(1, b"a".to_vec()), (2, vec![]), (3, b"c".to_vec())]);
    assert_eq!(end, 4);
}

#[test]
fn an_error_names_the_field_and_its_value() {
    for (line, expected) in [
        (r#"{"partition":"3"}"#, r#"field "partition" with value "3": expected a partition number"#),
        (r#"{"ts":1.5}"#, r#"field "ts" with value 1.5: expected milliseconds"#),
        (r#"{"vlaue":"v"}"#, r#"field "vlaue" with value "v": unknown field; use key, value"#),
        (r#"{"headers":7}"#, r#"field "headers" with value 7: headers must be an object"#),
        (r#"{"value":1,"payload":2}"#, r#"field "payload" with value 2: it repeats the field "value""#),
        (r#"{"key":"k""#, "not a JSON record: EOF while parsing an object at column 10"),
    ] {
        let error = from_json(line).unwrap_err();
        assert!(error.starts_with(expected), "{error}");
    }
    assert!(from_json(&format!(r#"{{"partition":"{}"}}"#, "é".repeat(1000))).unwrap_err().len() < 300);
}

#[test]
fn keyed_input_skips_blank_lines_without_the_delimiter() {
    let values = read(&b"k\tv\n\n \r\n\t\nw\n"[..], &Layout::Keyed("\t".to_owned())).0;
    assert_eq!(values, [&b"v"[..], b"", b"w"]);
}
