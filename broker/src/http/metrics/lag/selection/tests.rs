use super::*;

/// The lags that keep a series, and their sum, for each group that keeps its topic. Each group has members if its flag is set.
fn selected(groups: &[(bool, &[i64])], limit: usize) -> Vec<(usize, Vec<i64>, Option<i64>)> {
    let progress = |(group, (has_members, lags)): (usize, &(bool, &[i64]))| {
        let offset =
            |(index, lag): (i32, &i64)| Offset { index, offset: 1, records: Some(*lag).filter(|lag| *lag >= 0) };
        Progress {
            group,
            has_members: *has_members,
            topic: Uuid::nil(),
            partitions: (0..).zip(*lags).map(offset).collect(),
        }
    };
    let kept = select(groups.iter().enumerate().map(progress).collect(), limit).into_iter();
    kept.map(|(it, sums)| (it.group, it.partitions.iter().map(rank).collect(), sums.records)).collect()
}

#[test]
fn everything_is_kept_up_to_the_limit() {
    assert_eq!(selected(&[(true, &[0, -1]), (true, &[3, 4])], 4), [(1, vec![3, 4], Some(7)), (0, vec![0, -1], None)]);
}

#[test]
fn partitions_without_lag_are_dropped_first_and_every_group_keeps_its_sum() {
    let kept = selected(&[(true, &[0, 0]), (true, &[0, 0]), (false, &[1, 0, 2])], 3);
    assert_eq!(kept, [(2, vec![1, 0, 2], Some(3)), (0, vec![], Some(0)), (1, vec![], Some(0))]);
}

#[test]
fn a_group_that_lags_in_many_partitions_does_not_displace_the_worst_partition_of_another() {
    let kept = selected(&[(true, &[700, 900, 800]), (true, &[1, 2, 0])], 3);
    assert_eq!(kept, [(0, vec![900, 800], Some(2_400)), (1, vec![2], Some(3))]);
}

#[test]
fn a_stopped_group_keeps_its_lag_among_more_lagging_groups_than_fit() {
    let kept = selected(&[(false, &[0]), (true, &[50]), (true, &[60]), (false, &[1])], 2);
    assert_eq!(kept, [(3, vec![1], Some(1)), (2, vec![60], Some(60))]);
}
