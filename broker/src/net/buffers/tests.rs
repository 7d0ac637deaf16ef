use super::*;

#[test]
fn a_buffer_given_back_is_used_again() {
    // A size that no other test requests from the shared pool.
    const SIZE: usize = 3 * limits::READ_BUFFER_BYTES;
    let mut first = BytesMut::new();
    make_room(&mut first, SIZE);
    let address = first.as_ptr();
    first.extend_from_slice(&[7; 1000]);
    drop(first.split_to(900).freeze());
    give(first);
    let mut second = BytesMut::new();
    make_room(&mut second, SIZE);
    assert_eq!(second.as_ptr(), address);
    assert!(second.is_empty());
}

#[test]
fn who_has_not_logged_in_fills_little_more_than_he_has_sent_and_never_more_than_his_request() {
    let (mut input, whole) = (BytesMut::new(), 4 + limits::LOGIN_BYTES);
    while input.len() < whole {
        let frame_bytes = if input.len() < 4 { 0 } else { whole };
        let room = room_before_login(&mut input, frame_bytes);
        assert!(room > 0 && input.capacity() <= whole.min(input.len() + 4096), "{}", input.capacity());
        input.extend_from_slice(&vec![0; room.min(700)]);
    }
    assert_eq!(input.capacity(), whole);
}

#[test]
fn a_buffer_whose_frame_is_still_held_is_not_written_over() {
    let mut buffer = BytesMut::new();
    make_room(&mut buffer, 1);
    buffer.extend_from_slice(b"frame");
    let frame = buffer.split().freeze();
    give(buffer);
    let mut other = BytesMut::new();
    make_room(&mut other, 5);
    other.extend_from_slice(b"other");
    assert_eq!(&frame[..], b"frame");
}

#[test]
fn a_large_frame_that_comes_in_small_pieces_is_moved_only_where_its_buffer_is_full() {
    const FRAME: usize = 40 * limits::READ_BUFFER_BYTES;
    let (mut buffer, mut moved) = (BytesMut::new(), 0);
    while buffer.len() < FRAME {
        let before = buffer.as_ptr();
        let at_most = room_for_frame(&mut buffer, FRAME);
        moved += usize::from(buffer.as_ptr() != before);
        let room = (buffer.capacity() - buffer.len()).min(at_most);
        assert!(room > 0 && buffer.capacity() <= (4 * buffer.len()).max(FRAME));
        buffer.extend_from_slice(&vec![7; room.min(1_400)]);
    }
    assert!(moved <= 5, "{moved} times");
}

#[test]
fn many_frames_through_one_buffer_do_not_make_it_grow() {
    let frame = limits::READ_BUFFER_BYTES / 3;
    let mut buffer = BytesMut::new();
    for _ in 0..10_000 {
        let wanted = buffer.len() + frame;
        make_room(&mut buffer, wanted);
        buffer.extend_from_slice(&vec![0; frame / 2 + frame / 4]);
        if buffer.len() >= frame {
            drop(buffer.split_to(frame).freeze());
        }
    }
    // The pool may have supplied a large buffer from another test. A buffer that kept doubling would be ten times as large.
    assert!(buffer.capacity() <= 200 * limits::READ_BUFFER_BYTES);
}

#[test]
fn pooled_bytes_grow_with_the_cores_and_not_with_the_threads() {
    for (cores, expected) in [(1, 1), (2, 1), (64, 32)] {
        let pools = Pools::for_cores(cores);
        for _thread in 0..200 {
            let mut pool = pools.assign().lock();
            pool.give(BytesMut::with_capacity(limits::POOLED_BUFFER_BYTES / 2));
        }
        let pooled: usize = pools.pools.iter().map(|pool| pool.0.lock().bytes).sum();
        assert_eq!(pooled, expected * limits::POOLED_BUFFER_BYTES, "{cores} cores");
    }
}
