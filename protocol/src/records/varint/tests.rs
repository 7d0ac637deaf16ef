use super::*;
use proptest::prelude::*;

proptest! {
    #[test]
    fn what_is_written_is_read_back(narrow: i32, wide: i64) {
        let mut out = Vec::new();
        write_i32(&mut out, narrow);
        prop_assert_eq!(out.len(), len_i32(narrow));
        write_i64(&mut out, wide);
        prop_assert_eq!(out.len(), len_i32(narrow) + len_i64(wide));
        let mut rest = out.as_slice();
        prop_assert_eq!(read_i32(&mut rest), Some(narrow));
        prop_assert_eq!(read_i64(&mut rest), Some(wide));
        prop_assert!(rest.is_empty());
    }
}

#[test]
fn small_numbers_take_the_bytes_kafka_gives_them() {
    for (value, bytes) in
        [(0, vec![0]), (-1, vec![1]), (1, vec![2]), (63, vec![0x7e]), (-64, vec![0x7f]), (64, vec![0x80, 1])]
    {
        let mut out = Vec::new();
        write_i32(&mut out, value);
        assert_eq!(out, bytes, "{value}");
    }
}

#[test]
fn a_varint_without_end_is_refused() {
    assert_eq!(read_i32(&mut [0xff; 5].as_slice()), None);
    assert_eq!(read_i64(&mut [0xff; 10].as_slice()), None);
    assert_eq!(read_i32(&mut [0x80, 0x80].as_slice()), None);
    assert_eq!(read_i32(&mut [].as_slice()), None);
}
