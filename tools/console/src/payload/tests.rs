use super::*;

fn shown(bytes: &[u8], encoding: Encoding) -> (&'static str, String) {
    let payload = Payload::new(Some(&Field { start: bytes.to_vec(), size: bytes.len() }), encoding);
    (payload.encoding, payload.text)
}

#[test]
fn json_is_indented_without_changing_its_tokens() {
    let json = br#"{"a":[1e400, {}],"a":"\"},:\\","b":12345678901234567890123}"#;
    let expected =
        "{\n  \"a\": [\n    1e400,\n    {}\n  ],\n  \"a\": \"\\\"},:\\\\\",\n  \"b\": 12345678901234567890123\n}";
    assert_eq!(shown(json, Encoding::Auto), ("json", expected.to_owned()));
}

#[test]
fn binary_data_is_hex_unless_text_is_requested() {
    assert_eq!(shown(b"a\xff", Encoding::Auto), ("hex", format!("000000  {:47}  a.\n", "61 ff")));
    assert_eq!(shown(b"a\xff", Encoding::Text), ("text", "a\\xff".to_owned()));
    assert_eq!(shown(b"{", Encoding::Json), ("text", "{".to_owned()));
}

#[test]
fn hex_input_needs_whole_bytes() {
    assert_eq!(parse("00 Ff\n10", Encoding::Hex), Ok(vec![0, 255, 16]));
    assert!(parse("0", Encoding::Hex).is_err() && parse("0g", Encoding::Hex).is_err());
}
