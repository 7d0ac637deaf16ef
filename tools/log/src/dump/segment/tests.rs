use super::*;

#[test]
fn bytes_that_are_no_text_are_escaped() {
    assert_eq!(shown(Some("a\n\\é".as_bytes()), Bytes::Text), "a\\n\\\\é");
    assert_eq!(shown(Some(b"k\xff\x00"), Bytes::Text), "k\\xff\\u{0}");
    assert_eq!(shown(Some(b"k\xff"), Bytes::Hex), "6bff");
    assert_eq!(shown(None, Bytes::Text), "null");
}

#[test]
fn the_keys_of_a_scram_credential_in_kafkas_metadata_are_not_shown() {
    use jackdaw_protocol::records::{Batch, BatchBuilder, Codec, records};

    let mut builder = BatchBuilder::new(Codec::None);
    builder.push(0, None, Some(&[1, 11, 0, 2, b'u', 1, 2, b's', 2, b'k', 2, b'k', 0, 0, 16, 0, 0]), &[]);
    let batch = Batch::check(builder.build()).unwrap();
    let records = records(&batch, 100).unwrap();
    let (_, fields) = meaning(Decode::Metadata, &records.iter().next().unwrap().unwrap()).unwrap().unwrap();
    assert_eq!([&fields["name"], &fields["storedKey"], &fields["serverKey"]], ["u", "(not shown)", "(not shown)"]);
}
