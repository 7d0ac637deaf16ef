use super::*;

#[test]
fn buffers_take_no_memory_until_they_are_written_to() {
    let mut scratch = Scratch::default();
    assert!(scratch.staged.is_empty() && scratch.0.is_none());
    scratch.staged.reserve(1);
    scratch.clear();
    assert!(scratch.staged.capacity() > 0, "they are kept");
}
