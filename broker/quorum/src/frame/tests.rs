use super::*;

fn file(syncs: &[(u64, &str)]) -> Vec<u8> {
    let mut bytes = Vec::new();
    syncs.iter().for_each(|(sync, text)| encode(*sync, text.as_bytes(), &mut bytes));
    bytes
}

#[test]
fn a_tail_torn_at_any_byte_leaves_the_frames_before_it() {
    let bytes = file(&[(1, "a"), (2, "bb"), (2, "ccc"), (3, "")]);
    let ends = [0, 21, 43, 66, 86];
    assert_eq!(bytes.len(), 86);
    for length in 0..=bytes.len() {
        let scan = scan(&bytes[..length]).unwrap();
        let whole = ends.iter().filter(|end| **end <= length).count() - 1;
        assert_eq!((scan.frames.len(), scan.intact), (whole, ends[whole]), "truncated to {length}");
    }
}

#[test]
fn flipped_bit_is_a_torn_tail_in_the_last_write_and_corruption_in_an_earlier_one() {
    let bytes = file(&[(1, "a"), (2, "bb"), (3, "ccc"), (3, "d")]);
    for at in 0..bytes.len() {
        let mut bytes = bytes.clone();
        bytes[at] ^= 0x10;
        match at {
            // A later sync proves that the writes of syncs 1 and 2 had completed, so only the write of sync 3 can be
            // torn.
            0..21 => assert_eq!(scan(&bytes).unwrap_err().at, 0, "bit at {at}"),
            21..43 => assert_eq!(scan(&bytes).unwrap_err(), Corruption { at: 21, proof: 43 }, "bit at {at}"),
            43..66 => assert_eq!(scan(&bytes).unwrap().intact, 43, "bit at {at}"),
            _ => assert_eq!(scan(&bytes).unwrap().intact, 66, "bit at {at}"),
        }
    }
}

#[test]
fn bytes_without_a_valid_length_or_magic_are_not_a_frame() {
    let mut bytes = file(&[(1, "a")]);
    bytes[4..8].copy_from_slice(&u32::MAX.to_le_bytes());
    assert_eq!(scan(&bytes).unwrap().intact, 0);
    assert_eq!(scan(&[]).unwrap().intact, 0);
    assert_eq!(scan(&[0; 4096]).unwrap().intact, 0);
}
