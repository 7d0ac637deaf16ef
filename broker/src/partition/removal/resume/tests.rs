#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use jackdaw_protocol::extensions::fields::{COPY_SOURCE, Packed};

use super::*;

fn source(cleaned_offset: i64, kept_from: Option<i64>, epochs: &[(i32, i64)]) -> Source {
    COPY_SOURCE.decode(&Source { cleaned_offset, kept_from, epochs: epochs.to_vec() }.to_packed()).unwrap()
}

/// A copy of offsets 0 to 10 from a log that is compacted below offset 80.
fn copied() -> CopyState {
    CopyState::extend(None, 0..0, source(80, None, &[(1, 100), (0, 30)]), 10).unwrap()
}

#[test]
fn a_copy_continues_only_where_the_leader_has_removed_no_tombstone_that_it_needs() {
    let next = source(90, Some(10), &[(2, 110), (1, 100), (0, 30)]);
    assert_eq!(copied().resume(0..10, None, &next, 80), Resume::Continue);
    assert_eq!(copied().resume(0..10, None, &next, 81), Resume::StartOver);
    assert_eq!(copied().resume(0..11, None, &next, 80), Resume::StartOver, "a record has another source");

    let less_cleaned = CopyState::extend(Some(&copied()), 0..10, source(50, None, &[(1, 100)]), 20).unwrap();
    assert_eq!(less_cleaned.resume(0..20, None, &next, 51), Resume::StartOver);
    let after_unclean_election = source(90, Some(10), &[(2, 110), (0, 40)]);
    assert_eq!(copied().resume(0..10, None, &after_unclean_election, 30), Resume::Continue);
    assert_eq!(copied().resume(0..10, None, &after_unclean_election, 31), Resume::StartOver);
}

#[test]
fn an_open_transaction_from_another_leader_is_copied_again() {
    let resume =
        |first_open, kept_from| copied().resume(0..10, Some(first_open), &source(90, kept_from, &[(1, 100)]), 50);
    assert_eq!(resume(7, Some(7)), Resume::Continue);
    assert_eq!(resume(7, Some(10)), Resume::Truncate(7));
    assert_eq!((resume(0, Some(10)), resume(7, None)), (Resume::StartOver, Resume::StartOver));
}
