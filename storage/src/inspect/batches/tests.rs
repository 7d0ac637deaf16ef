use jackdaw_protocol::records::{BatchBuilder, Codec, patched_head};

use super::*;

fn batch(offset: i64, value: &[u8]) -> Vec<u8> {
    let mut builder = BatchBuilder::new(Codec::None);
    builder.push(1000, None, Some(value), &[]);
    let mut bytes = builder.build().to_vec();
    let head = patched_head(&Header::parse(&bytes).unwrap(), offset, 0);
    bytes[..head.len()].copy_from_slice(&head);
    bytes
}

/// Each item as a letter and its position.
fn items(bytes: &[u8]) -> Vec<(char, u64)> {
    let mut reader = SegmentReader::new(bytes, bytes.len() as u64, 0);
    let mut found = Vec::new();
    while let Some(item) = reader.next().unwrap() {
        found.push(match item {
            Item::Batch(batch) if matches!(batch.check, Check::Whole(_)) => ('b', batch.position),
            Item::Batch(batch) => ('x', batch.position),
            Item::Legacy(message) => ('o', message.position),
            Item::Damage(damage) => ('d', damage.position),
        });
    }
    found
}

#[test]
fn reading_goes_on_behind_a_batch_whose_checksum_is_wrong() {
    let mut file = [batch(0, b"one"), batch(1, b"two"), batch(5, b"three")].concat();
    let len = batch(0, b"one").len() as u64;
    assert_eq!(items(&file), [('b', 0), ('b', len), ('b', 2 * len)]);
    file[len as usize + 70] ^= 1;
    assert_eq!(items(&file), [('b', 0), ('x', len), ('b', 2 * len)]);
}

#[test]
fn reading_goes_on_behind_a_batch_whose_length_is_wrong() {
    let len = batch(0, b"one").len();
    for length in [1u8, 60, 77, 200] {
        let mut file = [batch(0, b"one"), batch(1, b"two"), batch(2, b"six")].concat();
        file[len + 11] = length;
        assert_eq!(items(&file), [('b', 0), ('d', len as u64), ('b', 2 * len as u64)], "{length}");
    }
}

#[test]
fn a_torn_end_is_damage_up_to_the_end_of_the_file() {
    let whole = [batch(0, b"one"), batch(1, b"two")].concat();
    let len = batch(0, b"one").len();
    for cut in len + 1..whole.len() {
        assert_eq!(items(&whole[..cut]), [('b', 0), ('d', len as u64)], "{cut}");
    }
    let preallocated = [&whole[..], &[0; 300_000]].concat();
    assert_eq!(items(&preallocated), [('b', 0), ('b', len as u64), ('d', 2 * len as u64)]);
}

#[test]
fn offsets_that_fall_are_damage() {
    let file = [batch(4, b"one"), batch(3, b"two"), batch(9, b"three")].concat();
    let found: Vec<char> = items(&file).into_iter().map(|(kind, _)| kind).collect();
    assert_eq!(found, ['b', 'd', 'b']);
}

#[test]
fn old_messages_stand_beside_batches() {
    let old = legacy::tests::message(0, 1, b"old");
    let file = [old.clone(), legacy::tests::message(1, 0, b"old"), batch(2, b"new")].concat();
    let found: Vec<char> = items(&file).into_iter().map(|(kind, _)| kind).collect();
    assert_eq!(found, ['o', 'o', 'b']);
}

#[test]
fn no_bytes_make_the_reader_panic_or_stand_still() {
    let whole = [batch(0, b"one"), legacy::tests::message(1, 1, b"old"), batch(2, b"two")].concat();
    for at in 0..whole.len() {
        for value in [0, 1, 2, 0x7f, 0xff] {
            let mut file = whole.clone();
            file[at] = value;
            let found = items(&file);
            assert!(found.windows(2).all(|pair| pair[0].1 < pair[1].1), "byte {at} = {value}: {found:?}");
        }
    }
}
