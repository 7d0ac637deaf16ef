use super::*;

fn log(batches: i64) -> Vec<u8> {
    let shape = BatchShape { record_size: 100, batch_size: Some(1_000), codec: "none".to_owned() };
    let (batch, records) = batch::build(&shape).unwrap();
    let mut out = Vec::new();
    for at in 0..batches {
        let start = out.len();
        out.extend_from_slice(&batch);
        out[start..start + 8].copy_from_slice(&(at * i64::try_from(records).unwrap()).to_be_bytes());
    }
    out
}

#[test]
fn every_way_of_checking_finds_the_same_whole_batches() {
    let bytes = log(5);
    let expected = whole_batches(&bytes, 3, Verify::Crc).unwrap();
    assert_eq!((expected.next % 5, expected.bytes), (0, bytes.len()));
    assert_eq!(whole_batches(&bytes, 3, Verify::Headers).unwrap(), expected);
    assert_eq!(whole_batches(&bytes, 3, Verify::Nothing).unwrap(), expected);
}

#[test]
fn a_batch_that_is_cut_off_counts_in_the_answer_that_has_it_whole() {
    let bytes = log(5);
    let batch = bytes.len() / 5;
    for verify in [Verify::Crc, Verify::Headers, Verify::Nothing] {
        let all = whole_batches(&bytes, 0, verify).unwrap();
        for cut in [1, batch - 1] {
            let found = whole_batches(&bytes[..bytes.len() - cut], 0, verify).unwrap();
            assert_eq!(found, Whole { next: all.next / 5 * 4, bytes: 4 * batch }, "{verify:?}");
        }
    }
}

#[test]
fn a_changed_byte_a_gap_and_an_empty_answer_are_found() {
    let mut bytes = log(3);
    assert!(whole_batches(&[], 0, Verify::Crc).is_err());
    let batch = bytes.len() / 3;
    let gap = [&bytes[..batch], &bytes[2 * batch..]].concat();
    assert!(whole_batches(&gap, 0, Verify::Headers).unwrap_err().to_string().contains("expected offset"));
    let last = bytes.len() - 1;
    bytes[last] ^= 1;
    assert!(whole_batches(&bytes, 0, Verify::Headers).is_ok());
    assert!(whole_batches(&bytes, 0, Verify::Crc).unwrap_err().to_string().contains("is corrupt"));
}

#[test]
fn a_batch_that_ends_at_the_largest_offset_is_corrupt() {
    let mut bytes = log(1);
    let base = i64::MAX - Header::parse(&bytes).unwrap().last_offset();
    bytes[..8].copy_from_slice(&base.to_be_bytes());
    assert!(whole_batches(&bytes, base, Verify::Headers).unwrap_err().to_string().contains("out of range"));
}
