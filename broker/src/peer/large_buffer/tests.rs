use super::*;

/// Returns a kept buffer, and the large frame that still references its memory.
fn after_a_large_frame() -> (LargeBuffer, BytesMut) {
    let (mut large, mut input) = (LargeBuffer::default(), BytesMut::zeroed(LARGE_BYTES));
    let frame = input.split();
    assert!(large.keep(input, LARGE_BYTES).is_none());
    (large, frame)
}

#[test]
fn next_large_frame_gets_the_memory_of_the_last_unless_that_is_in_use() {
    let (mut large, frame) = after_a_large_frame();
    let (address, mut input) = (frame.as_ptr(), BytesMut::from("start"));
    drop(frame);
    assert!(large.reuse(&mut input, LARGE_BYTES).is_some());
    assert_eq!((input.as_ptr(), &input[..]), (address, &b"start"[..]));
    let (mut large, _in_use) = after_a_large_frame();
    assert!(large.reuse(&mut input, LARGE_BYTES).is_none());
}

#[test]
fn small_responses_release_the_memory() {
    let (mut large, _) = after_a_large_frame();
    assert_eq!((1..).find(|_| large.keep(BytesMut::new(), 100).is_some() && !large.is_kept()), Some(UNUSED_MAX));
}
