use proptest::prelude::*;

use super::*;

const PLACE: Place<'static> = Place { directory: "t-0", base: 5, position: 7, end_offset: 9 };

fn push(frame: &mut Frame, place: Place<'_>, bytes: &[u8]) {
    let read = |to: &mut [u8]| {
        to.copy_from_slice(bytes);
        Ok::<(), ()>(())
    };
    frame.push(place, bytes.len() as u32, read).unwrap();
}

fn decode(frame: &[u8], salt: u64) -> Option<Vec<(Place<'_>, &[u8])>> {
    let (len, crc) = decode_frame_head(frame, salt)?;
    decode_entries(frame.get(FRAME_HEAD..FRAME_HEAD + len)?, crc)
}

#[test]
fn a_frame_is_read_as_it_was_written_and_only_under_its_salt() {
    let mut frame = Frame::with_capacity(0);
    push(&mut frame, PLACE, b"one");
    frame.push(PLACE, 100, |_| Err(())).unwrap_err();
    push(&mut frame, Place { directory: "other-1", ..PLACE }, b"two");
    let mut frame = frame.finish();
    assert_eq!(frame.len(), BLOCK);
    let expected = [(PLACE, &b"one"[..]), (Place { directory: "other-1", ..PLACE }, b"two")];
    assert_eq!(decode(frame.salted(11), 11).unwrap(), expected);
    assert_eq!(decode(frame.salted(11), 12), None);
}

#[test]
fn a_frame_with_any_byte_wrong_is_none() {
    let mut frame = Frame::with_capacity(0);
    push(&mut frame, PLACE, b"records");
    let whole = frame.finish().salted(11).to_vec();
    for at in 0..FRAME_HEAD + PLACE.entry_len(7) {
        let mut torn = whole.clone();
        torn[at] ^= 1;
        assert_eq!(decode(&torn, 11), None, "byte {at}");
    }
}

proptest! {
    #[test]
    fn any_bytes_with_a_right_checksum_give_no_more_than_they_carry(bytes in prop::collection::vec(0..4u8, 0..200)) {
        let entries = decode_entries(&bytes, crc32c(&bytes)).unwrap_or_default();
        prop_assert!(entries.iter().map(|(place, data)| place.entry_len(data.len())).sum::<usize>() <= bytes.len());
    }
}
