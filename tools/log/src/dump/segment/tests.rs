use super::*;

#[test]
fn bytes_that_are_no_text_are_escaped() {
    assert_eq!(shown(Some("a\n\\é".as_bytes()), Bytes::Text), "a\\n\\\\é");
    assert_eq!(shown(Some(b"k\xff\x00"), Bytes::Text), "k\\xff\\u{0}");
    assert_eq!(shown(Some(b"k\xff"), Bytes::Hex), "6bff");
    assert_eq!(shown(None, Bytes::Text), "null");
}
