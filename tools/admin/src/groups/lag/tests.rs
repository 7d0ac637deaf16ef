use super::*;

#[test]
fn an_unknown_lag_is_never_counted_as_zero() {
    let lags = [(Some(5), None, Some(12)), (None, Some(4), Some(4)), (None, Some(1), Some(4)), (Some(9), None, None)];
    let lags = lags.map(|(committed, start, end)| PartitionLag::new(("t".into(), 0), committed, start, end));
    assert_eq!(lags.each_ref().map(|partition| partition.lag), [Some(7), Some(0), None, None]);
    assert_eq!(total(&lags[..2]), "7");
    assert_eq!(total(&lags[..3]), "7, and unknown for 1 partitions; at most 10 in total");
    assert_eq!(total(&lags), "7, and unknown for 2 partitions");
    assert_eq!(total(&lags[2..]), "unknown (2 partitions)");
    assert_eq!(total(&[]), "unknown (no committed offsets)");
}

#[test]
fn the_lag_of_a_share_group_is_the_one_that_the_broker_reports() {
    let lag = |start, reported| {
        let partition = PartitionLag::new(("t".into(), 0), start, Some(0), Some(10)).in_share_group(reported);
        (partition.lag, partition.max_lag)
    };
    assert_eq!(lag(Some(2), Some(3)), (Some(3), Some(3)));
    assert_eq!(lag(Some(2), None), (None, Some(8)));
    assert_eq!(lag(Some(10), None), (Some(0), Some(0)));
    assert_eq!(lag(None, None), (None, Some(10)));
}

#[test]
fn an_offset_beyond_the_end_leaves_the_lag_of_its_group_unknown() {
    let at = |offset| PartitionLag::new(("t".into(), 0), Some(offset), Some(0), Some(10));
    let group =
        GroupLag { offsets: vec![PartitionLag { lag_seconds: Some(0.0), ..at(10) }, at(11)], ..GroupLag::default() };
    assert_eq!((group.lag(), group.lag_seconds(), group.offsets[1].max_lag), (Figure::Unknown, Figure::Unknown, None));
    assert_eq!(total(&group.offsets), "unknown (1 partitions beyond the log end); at least 0");
    assert_eq!(at(11).in_share_group(Some(0)).lag, None);
}

#[test]
fn the_lag_of_some_partitions_is_only_a_bound_of_their_group() {
    let lag = |other: (Option<i64>, Option<i64>), is_partial| {
        let at = |(committed, end)| PartitionLag::new(("t".into(), 0), committed, Some(0), end);
        GroupLag { offsets: vec![at((Some(3), Some(10))), at(other)], is_partial, ..GroupLag::default() }.lag()
    };
    assert_eq!(lag((Some(1), Some(2)), false), Figure::Exact(8));
    assert_eq!(lag((Some(1), Some(2)), true), Figure::AtLeast(8));
    assert_eq!(lag((None, Some(5000)), false), Figure::Between(7, 5007));
    assert_eq!(lag((Some(1), None), false), Figure::AtLeast(7));
}
