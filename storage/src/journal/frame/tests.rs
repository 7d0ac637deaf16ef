use proptest::prelude::*;

use super::*;

const LOCATION: Location<'static> = Location { directory: "t-0", base: 5, position: 7, end_offset: 9 };

fn decode(frame: &[u8], salt: u64) -> Option<Vec<Entry<'_>>> {
    let (len, crc) = decode_frame_head(frame, salt)?;
    decode_entries(frame.get(FRAME_HEAD..FRAME_HEAD + len)?, crc)
}

#[test]
fn a_frame_is_read_as_it_was_written_and_only_under_its_salt() {
    let expected = [
        Entry::Create("t-0", Creation { topic_id: Uuid::from_u128(7), copy_id: 3 }),
        Entry::Records(LOCATION, b"one"),
        Entry::Forget("other-1"),
    ];
    let mut frame = Frame::with_capacity(0);
    for entry in expected {
        frame.push(entry);
        let failed = frame.push_all(|frame| Err(frame.push_blank(LOCATION, 100).len()));
        assert_eq!(failed, Err(100));
    }
    let mut frame = frame.finish();
    assert_eq!(frame.len(), BLOCK);
    assert_eq!(decode(frame.salted(11), 11).unwrap(), expected);
    assert_eq!(decode(frame.salted(11), 12), None);
}

#[test]
fn a_frame_with_any_byte_wrong_is_none() {
    let mut frame = Frame::with_capacity(0);
    frame.push(Entry::Records(LOCATION, b"records"));
    let whole = frame.finish().salted(11).to_vec();
    for at in 0..FRAME_HEAD + LOCATION.entry_len(7) {
        let mut torn = whole.clone();
        torn[at] ^= 1;
        assert_eq!(decode(&torn, 11), None, "byte {at}");
    }
}

proptest! {
    #[test]
    fn any_bytes_with_a_right_checksum_give_no_more_than_they_carry(bytes in prop::collection::vec(0..4u8, 0..200)) {
        let entries = decode_entries(&bytes, crc32c(&bytes)).unwrap_or_default();
        prop_assert!(entries.iter().map(Entry::len).sum::<usize>() <= bytes.len());
    }
}
