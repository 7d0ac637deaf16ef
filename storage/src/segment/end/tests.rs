use super::*;

#[test]
fn an_end_is_what_it_was_however_far_it_lies_from_the_base() {
    for base in [0, 7, 1 << 40] {
        for span in [0, 1, (1 << 32) - 2, (1 << 32) - 1, 1 << 32, (1 << 32) + 1, 1 << 50] {
            let end = End { offset: base + span, size: u32::MAX - 1 };
            let published = AtomicEnd::new(base, End { offset: base, size: 0 });
            published.store(base, end);
            assert_eq!(published.load(base), end);
            assert_eq!(AtomicEnd::new(base, end).load(base), end);
        }
    }
}
