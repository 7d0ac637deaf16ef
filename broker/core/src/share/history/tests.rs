use super::EpochHistory;

/// A log from offset 0 with these epochs and their end offsets.
fn log(ends: &'static [(i32, i64)]) -> impl Fn(i32) -> Option<(i32, i64)> {
    move |epoch| (epoch >= 0).then(|| ends.iter().copied().rfind(|it| it.0 <= epoch).unwrap_or((epoch, 0)))
}

#[test]
fn a_stored_history_agrees_with_a_log_up_to_their_divergence() {
    let history = EpochHistory::of_log(5, 0, &log(&[(1, 10), (3, 20)]));
    let history = EpochHistory::from_tags(&EpochHistory::to_tags(Some(&history))).unwrap();
    let common = |ends| history.common_end(Some(6), &log(ends));
    assert_eq!(common(&[(1, 10), (3, 20), (5, 30), (6, 90)]), Some(30));
    assert_eq!(common(&[(1, 10), (3, 15), (6, 90)]), Some(15));
    assert_eq!(common(&[(1, 10), (3, 50), (6, 90)]), Some(20));
    assert_eq!(common(&[(1, 12), (2, 40), (4, 50), (6, 90)]), Some(10));
    assert_eq!(common(&[(0, 40), (6, 90)]), Some(0));
}

#[test]
fn one_epoch_that_the_log_lacks_proves_nothing_after_an_unclean_election() {
    let common = |unclean_epoch, ends| EpochHistory::ending_in(5).common_end(unclean_epoch, &log(ends));
    assert_eq!(common(None, &[(3, 20), (6, 90)]), Some(20));
    assert_eq!(common(Some(5), &[(3, 20), (6, 90)]), Some(20));
    assert_eq!(common(Some(6), &[(3, 20), (6, 90)]), Some(0));
    assert_eq!(common(Some(6), &[(3, 20), (5, 30), (6, 90)]), Some(30));
}
