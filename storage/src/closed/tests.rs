use super::*;

fn log(partition: i32) -> ClosedLog<'static> {
    ClosedLog {
        partition,
        dir: Stamp { inode: 7, changed_ns: -3, len: 4096 },
        data: Stamp { inode: 8, changed_ns: i64::MAX, len: 77 },
        start: 3,
        high_watermark: 30,
        sealed: vec![
            ClosedSegment { base: 0, size: 1000, has_txns: false },
            ClosedSegment { base: 9, size: 12, has_txns: true },
        ],
        base: 20,
        end: End { offset: 30, size: 77 },
        since_index: 5,
        first_timestamp: Some(-1),
        index: &[1, 2],
        times: &[],
        epochs: b"0\n0\n",
        producers: &[9; BLOB_MAX],
    }
}

fn file() -> Vec<u8> {
    let mut writer = ClosedWriter::new(Stamp { inode: 1, changed_ns: 2, len: 3 });
    writer.push("a", Uuid::from_u128(1), &log(0));
    writer.push("a", Uuid::from_u128(1), &log(1));
    writer.push("b", Uuid::from_u128(2), &log(0));
    writer.finish()
}

#[test]
fn what_was_written_is_read() {
    let bytes = file();
    let (mark, topics) = decode_closed(&bytes).unwrap();
    assert_eq!(mark, Stamp { inode: 1, changed_ns: 2, len: 3 });
    assert_eq!(topics.len(), 2);
    assert_eq!((topics[0].name, topics[0].id), ("a", Uuid::from_u128(1)));
    assert_eq!(topics[0].logs, [log(0), log(1)]);
    assert_eq!(topics[1].logs, [log(0)]);
}

#[test]
fn no_other_bytes_are_believed() {
    let bytes = file();
    for len in 0..bytes.len() {
        assert!(decode_closed(&bytes[..len]).is_none(), "{len}");
    }
    for at in 0..bytes.len() {
        let mut flipped = bytes.clone();
        flipped[at] ^= 1;
        assert!(decode_closed(&flipped).is_none(), "{at}");
    }
}

#[test]
fn counts_that_the_bytes_do_not_hold_reserve_nothing() {
    let mut bytes = file();
    for count in [u32::MAX, 3] {
        let at = BODY_AT + 24;
        bytes[at..at + 4].copy_from_slice(&count.to_be_bytes());
        let crc = jackdaw_protocol::crc::crc32c(&bytes[BODY_AT..]);
        bytes[CRC_AT..BODY_AT].copy_from_slice(&crc.to_be_bytes());
        assert!(decode_closed(&bytes).is_none());
    }
}
