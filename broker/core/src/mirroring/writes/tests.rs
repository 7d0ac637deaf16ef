use super::*;

fn quiet(writes: &Writes, at_ms: i64) -> Option<(i64, bool)> {
    writes.quiet(at_ms).map(|it| (it.for_ms, it.has_direct_write))
}

#[test]
fn the_quiet_time_begins_with_each_growth_of_the_source() {
    let mut writes = Writes::default();
    assert_eq!(quiet(&writes, 0), None);
    writes.observe(0, 100);
    assert_eq!(quiet(&writes, 200), Some((i64::MAX, false)));
    writes.observe(5, 300);
    writes.observe(5, 400);
    assert_eq!(quiet(&writes, 500), Some((200, true)));
}

#[test]
fn a_new_leader_cannot_date_the_records_that_it_finds() {
    let mut writes = Writes::default();
    writes.observe(5, 100);
    assert_eq!(quiet(&writes, 300), Some((200, false)));
    writes.lead(1);
    assert_eq!(quiet(&writes, 400), None);
    writes.observe(5, 500);
    assert_eq!(quiet(&writes, 600), Some((500, false)));
    writes.lead(2);
    writes.observe(6, 700);
    assert_eq!(quiet(&writes, 800), Some((100, false)));
}

#[test]
fn forwarded_batches_keep_the_source_quiet_even_if_their_copy_overtakes_the_response() {
    let mut writes = Writes::default();
    writes.observe(5, 100);
    let (first, second) = (writes.begin(), writes.begin());
    writes.observe(10, 200);
    writes.end(second, [8..9, 9..10]);
    writes.end(first, [5..7, 7..8]);
    assert!(!writes.is_forwarding());
    assert_eq!(quiet(&writes, 300), Some((200, false)));
}

#[test]
fn a_direct_write_is_found_between_forwarded_batches_that_never_pause() {
    let mut writes = Writes::default();
    writes.observe(0, 100);
    let first = writes.begin();
    writes.observe(3, 200);
    let _second = writes.begin();
    writes.end(first, [0..1, 2..3]);
    assert_eq!(quiet(&writes, 250), Some((50, true)));
}
