use super::*;

fn drain(mut out: Outgoing, step: usize) -> Vec<u8> {
    let mut all = Vec::new();
    while !out.is_empty() {
        let mut slices = [IoSlice::new(&[]); 3];
        let count = out.slices(&mut slices);
        let next: Vec<u8> = slices[..count].iter().flat_map(|slice| slice.to_vec()).take(step).collect();
        out.advance(next.len());
        all.extend(next);
    }
    all
}

fn sample() -> Outgoing {
    let mut out = Outgoing::default();
    out.frame(1, false, |tail| {
        tail.put_slice(b"first");
        Ok::<_, String>(())
    })
    .unwrap();
    out.frame_of_parts(2, true, [Bytes::from_static(b"records"), Bytes::from_static(b"more")], 11);
    out.frame(3, false, |tail| {
        tail.put_slice(b"last");
        Ok::<_, String>(())
    })
    .unwrap();
    out
}

#[test]
fn answers_leave_whole_and_in_order_however_short_the_writes_are() {
    let expected = b"\0\0\0\x09\0\0\0\x01first\0\0\0\x10\0\0\0\x02\0recordsmore\0\0\0\x08\0\0\0\x03last";
    for step in 1..40 {
        assert_eq!(drain(sample(), step), expected);
    }
}

#[test]
fn an_answer_that_cannot_be_encoded_leaves_nothing_behind() {
    let mut out = Outgoing::default();
    let result = out.frame(1, false, |tail| {
        tail.put_slice(b"half");
        Err("no")
    });
    assert_eq!(result, Err("no"));
    assert!(out.is_empty());
}

#[test]
fn a_prepared_answer_is_appended_behind_the_others() {
    let mut out = sample();
    out.append(sample());
    let mut twice = drain(sample(), 7);
    twice.extend(drain(sample(), 7));
    assert_eq!(drain(out, 5), twice);
}

#[test]
fn a_buffer_counts_until_its_last_byte_is_written_and_shared_records_never_count() {
    let (mut out, large) = (Outgoing::default(), Bytes::from(vec![0; 100_000]));
    let body = |tail: &mut BytesMut| {
        tail.put_slice(&large);
        Ok::<_, String>(())
    };
    out.frame(1, false, body).unwrap();
    out.advance(100_007);
    assert_eq!((out.len(), out.memory()), (1, 100_008));
    out.advance(1);
    assert!(out.memory() == 0 && !out.tail.try_reclaim(UNCOUNTED_BYTES), "an idle connection keeps no large buffer");

    out.frame_of_parts(2, false, [large.slice(..30), large.clone(), large.slice(..2)], 100_032);
    out.advance(100_000);
    assert_eq!(out.memory(), 32);
    out.advance(40);
    assert_eq!(out.memory(), 0);
    out.frame_of_parts(3, false, [large.slice(..30), Bytes::copy_from_slice(&large)], 100_030);
    assert_eq!(out.memory(), 100_038, "copied records count");
}
